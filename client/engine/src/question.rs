//! Questions that the user must answer before a folder is synced further.

use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum QuestionKind {
    /// Many files would be deleted.
    MassDeletion,
    /// The name of the synced space now belongs to another space.
    SpaceReplaced,
    /// Access was lost and has returned, and the folder has local changes.
    AccessRestored,
    /// A restricted folder is gone on one side, and its files may be uploaded into an open one.
    RestrictedFolderGone,
    /// A folder with local changes was deleted on the server, and a shared one has its name.
    FolderReplaced,
}

impl QuestionKind {
    /// Whether the answer is to send all local changes, or to take them back.
    pub fn is_about_sending(self) -> bool {
        matches!(self, Self::AccessRestored | Self::RestrictedFolderGone | Self::FolderReplaced)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Question {
    pub kind: QuestionKind,
    /// What happened.
    pub summary: String,
    /// How to answer on the command line.
    pub advice: String,
}

impl fmt::Display for Question {
    /// The tray icon of an older `hf` shows the text before the first colon.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.summary, self.advice)
    }
}
