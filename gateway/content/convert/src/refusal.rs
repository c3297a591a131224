//! The reasons why a file has no text or no preview.

use crate::Program;

/// The reason why a job gave no result. `Display` is a sentence for users.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Refusal {
    #[error("This type of file is not supported.")]
    Unsupported,
    #[error("This type of file needs {}, which is not installed on the server.", .0.name())]
    MissingProgram(Program),
    #[error("This type of file needs a sandbox, which the server's system does not provide.")]
    NoSandbox,
    #[error("The file is too large to process.")]
    TooLarge,
    #[error("The file takes too long to process.")]
    TooSlow,
    #[error("The file is protected by a password.")]
    Protected,
    #[error("The file is damaged, or its content does not match its extension.")]
    Damaged,
    /// A fault of the server, such as a full disk. The text is the cause, and never comes from the file.
    #[error("The server could not process the file: {0}. Try again later.")]
    Failed(String),
    /// The search index never stores this, because released gateways could not read it.
    #[error("This file needs a newer or more complete {} than the server has.", .0.name())]
    OutdatedProgram(Program),
    #[error("The mail has no such attachment. Open the mail again.")]
    NoAttachment,
}

impl Refusal {
    /// A stable name for APIs and metrics.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Unsupported => "unsupported",
            Self::MissingProgram(_) => "missing_program",
            Self::NoSandbox => "no_sandbox",
            Self::TooLarge => "too_large",
            Self::TooSlow => "too_slow",
            Self::Protected => "protected",
            Self::Damaged => "damaged",
            Self::Failed(_) => "failed",
            Self::OutdatedProgram(_) => "outdated_program",
            Self::NoAttachment => "no_attachment",
        }
    }

    pub(crate) fn failed(error: impl std::fmt::Display) -> Self {
        Self::Failed(error.to_string())
    }
}
