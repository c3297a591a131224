//! The records of the audit log: who changed what, when, from where, and with what result.

use super::Record;
use holdfast_core::{codec, kv::KvError};
use serde::{Deserialize, Serialize};

const DAY_MS: u64 = 24 * 60 * 60 * 1000;

/// Who caused an entry. Each class has its own cap, so a flood in one class removes no entry of another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditClass {
    /// Operators, admin tokens and the root key.
    Admin,
    /// Authenticated users.
    User,
    /// Callers who failed to authenticate.
    Anonymous,
}

impl AuditClass {
    pub const ALL: [Self; 3] = [Self::Admin, Self::User, Self::Anonymous];
}

/// An action, as the process that received it describes it. It must contain no secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEvent {
    /// Random. The commands and retries of one action share it, and make one entry.
    pub id: u64,
    pub class: AuditClass,
    pub actor: String,
    /// The client's address.
    pub source: String,
    /// `NOUN.VERB`, such as `user.create`.
    pub action: String,
    /// Names and values of the action's arguments.
    pub details: Vec<(String, String)>,
    /// Why the action failed; `None` if it succeeded.
    pub error: Option<String>,
}

impl AuditEvent {
    /// Bytes of one text, and of all details together.
    const TEXT_MAX: usize = 300;
    const DETAILS_MAX: usize = 1500;

    /// Shortens texts and drops surplus details, so that an entry has a bounded size.
    pub fn truncate(&mut self) {
        let details = self.details.iter_mut().flat_map(|(name, value)| [name, value]);
        let texts = [&mut self.actor, &mut self.source, &mut self.action];
        for text in texts.into_iter().chain(&mut self.error).chain(details) {
            if text.len() > Self::TEXT_MAX {
                let end = (0..=Self::TEXT_MAX - 3).rfind(|end| text.is_char_boundary(*end));
                text.truncate(end.unwrap_or(0));
                text.push_str("...");
            }
        }
        let mut bytes = 0;
        self.details.retain(|(name, value)| {
            bytes += name.len() + value.len() + 2;
            bytes <= Self::DETAILS_MAX
        });
    }
}

/// A stored event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntry {
    /// Counts the entries of all classes, from 1.
    pub number: u64,
    /// The leader's wall clock, in milliseconds since 1970.
    pub time_ms: u64,
    /// The metadata's clock. Retention uses it, so a wrong wall clock removes nothing.
    pub clock_ms: u64,
    pub event: AuditEvent,
}
record!(AuditEntry, "an audit log entry");

/// How long entries are kept, and how many.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditRetention {
    pub max_age_ms: u64,
    /// For each of the classes `Admin` and `User`. `Anonymous` gets a tenth.
    pub max_entries: u64,
}

impl AuditRetention {
    pub const MIN: Self = Self { max_age_ms: DAY_MS, max_entries: 100 };

    pub fn cap(&self, class: AuditClass) -> u64 {
        match class {
            AuditClass::Admin | AuditClass::User => self.max_entries,
            AuditClass::Anonymous => self.max_entries / 10,
        }
    }
}

impl Default for AuditRetention {
    fn default() -> Self {
        Self { max_age_ms: 365 * DAY_MS, max_entries: 250_000 }
    }
}

/// The state of the audit log. Each class is a queue whose entries have consecutive positions.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AuditState {
    pub retention: AuditRetention,
    /// The number of the newest entry.
    pub last_number: u64,
    /// For each class: the position of its oldest entry, and of its next one.
    pub queues: [(u64, u64); 3],
    /// The ids of the newest events.
    pub recent: Vec<u64>,
}
record!(AuditState, "the state of the audit log");

impl AuditState {
    pub fn entries(&self) -> u64 {
        self.queues.iter().map(|(first, next)| next - first).sum()
    }
}
