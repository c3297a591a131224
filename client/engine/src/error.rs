//! What goes wrong, in words that say what to do.

use holdfast_proto::{LinkError, sync::failure::Code};
use std::{io, path::Path};
use thiserror::Error;

pub type Result<T, E = Error> = std::result::Result<T, E>;

#[derive(Debug, Error)]
pub enum Error {
    #[error("{0}")]
    Plain(String),
    #[error("{0}: {1}")]
    File(String, #[source] io::Error),
    #[error("{0} is damaged")]
    Damaged(String),
    #[error(transparent)]
    Link(#[from] LinkError),
    #[error("the database of this device: {why}")]
    Database { why: String, is_damaged: bool },
    /// What was planned leans on what is no longer so.
    #[error("{0} was changed meanwhile")]
    Changed(String),
    /// So much would be deleted that somebody has to say that it is meant.
    #[error("{0}")]
    Unconfirmed(String),
    #[error(
        "so many changes depend on each other that to merge them takes more memory than HF_MEMORY_MIB allows: start the \
         daemon with more. Nothing is lost meanwhile"
    )]
    OutOfMemory,
}

impl Error {
    /// What the server says it is about.
    pub fn code(&self) -> Option<Code> {
        if let Self::Link(error) = self { error.code() } else { None }
    }

    /// Whether the database itself is damaged.
    pub fn is_of_damaged_database(&self) -> bool {
        matches!(self, Self::Database { is_damaged: true, .. })
    }

    /// Whether it ends by itself, or when somebody has said what is meant.
    pub fn is_waited_for(&self) -> bool {
        self.is_passing() || matches!(self, Self::Unconfirmed(_))
    }

    /// Whether it is the network, or a server that is busy: the same may go well later.
    pub fn is_passing(&self) -> bool {
        match self {
            Self::Link(LinkError::Io(_)) => true,
            Self::Link(error) => matches!(error.code(), Some(Code::Busy | Code::Full | Code::Internal)),
            Self::Plain(_)
            | Self::File(..)
            | Self::Damaged(_)
            | Self::Database { .. }
            | Self::Changed(_)
            | Self::Unconfirmed(_)
            | Self::OutOfMemory => false,
        }
    }

    /// Whether the connection has failed, and nobody has refused anything.
    pub fn is_broken_link(&self) -> bool {
        matches!(self, Self::Link(LinkError::Io(_)))
    }
}

/// Names the file that something failed with.
pub fn at(path: impl AsRef<Path>) -> impl FnOnce(io::Error) -> Error {
    move |error| Error::File(path.as_ref().display().to_string(), error)
}

/// An error that is words alone.
pub fn plain<T>(text: impl Into<String>) -> Result<T> {
    Err(Error::Plain(text.into()))
}
