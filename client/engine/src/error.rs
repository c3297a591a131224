//! What goes wrong, in words that say what to do.

use crate::question::Question;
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
    #[error("{}", describe(.0))]
    Link(#[from] LinkError),
    #[error("cannot use the local sync database: {why}")]
    Database { why: String, is_damaged: bool },
    /// What was planned leans on what is no longer so.
    #[error("{0} changed while it was being synced")]
    Changed(String),
    /// So much would be deleted that somebody has to say that it is meant.
    #[error("{0}")]
    Unconfirmed(Question),
    #[error(
        "merging these changes needs more memory than HF_MEMORY_MIB allows: restart the daemon with a higher value. Nothing is lost"
    )]
    OutOfMemory,
}

impl Error {
    /// What the server says it is about.
    pub fn code(&self) -> Option<Code> {
        if let Self::Link(error) = self { error.code() } else { None }
    }

    /// Whether a failure to read a space's changes means that the user has no access to it.
    pub fn is_lost_access(&self) -> bool {
        matches!(self.code(), Some(Code::NotFound | Code::Denied))
    }

    /// Who holds the lock, if a lock is why the server refused a change.
    pub fn locked_by(&self) -> Option<&str> {
        let Self::Link(LinkError::Refused(failure)) = self else { return None };
        Some(failure.locked_by.as_str()).filter(|user| !user.is_empty())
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

/// A failed call in the user's terms. The libraries' texts for a lost connection name TLS and QUIC details.
fn describe(error: &LinkError) -> String {
    use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, NotConnected, UnexpectedEof};
    let lost = [BrokenPipe, ConnectionAborted, ConnectionReset, NotConnected, UnexpectedEof];
    match error {
        LinkError::Io(cause) if lost.contains(&cause.kind()) => {
            "the connection to the server was lost".to_owned()
        }
        LinkError::OtherServer(expected) => format!(
            "the server's certificate does not have the expected fingerprint {expected}: the server was reinstalled, or \
             the connection is being intercepted. Ask your administrator for the current fingerprint, then run \
             \"hf login SERVER --fingerprint FINGERPRINT\""
        ),
        LinkError::Io(_)
        | LinkError::Malformed(_)
        | LinkError::Refused(_)
        | LinkError::BadAddress(_)
        | LinkError::Tls(_) => error.to_string(),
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
