//! A command that is applied together with its entry in the audit log.

use super::{Command, Rejection};
use crate::records::AuditEvent;
use holdfast_core::codec;
use serde::{Deserialize, Serialize};

/// An event for the audit log, and the command that it describes. Both take effect, or neither does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Audited {
    pub event: AuditEvent,
    /// Encoded, so that decoding a request never recurses.
    command: Option<Vec<u8>>,
}

impl Audited {
    /// The command; `None` for an action that changes nothing in the metadata, such as a failed one.
    ///
    /// # Errors
    /// If the command cannot be decoded, or is itself audited.
    pub fn command(&self) -> Result<Option<Command>, Rejection> {
        match self
            .command
            .as_deref()
            .map(|bytes| codec::decode("the metadata change that belongs to an audit log entry", bytes))
        {
            None => Ok(None),
            Some(Ok(Command::Audited(_)) | Err(_)) => Err(Rejection::Malformed),
            Some(Ok(command)) => Ok(Some(command)),
        }
    }
}

impl Command {
    /// The command that applies `command`, if there is one, and records `event`.
    pub fn audited(mut event: AuditEvent, command: Option<&Self>) -> Self {
        event.truncate();
        Self::Audited(Box::new(Audited { event, command: command.map(codec::encode) }))
    }
}
