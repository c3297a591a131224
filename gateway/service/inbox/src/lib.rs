//! Notifications for people, and the mail that the server sends.
//!
//! This crate checks no permission. Callers name only recipients who may know about an event.

mod event;
mod language;
mod list;
pub mod mail;
mod notify;
mod preferences;
mod quota;
mod unusual;

pub use event::{COMMENT_PREFIX, Event, Target};
pub use language::Language;
pub use list::{Notification, mark_read, notifications, unread_count};
pub use notify::notify;
pub use preferences::{Channels, Preferences, preferences, set_preferences};

use holdfast_gateway_identity::IdentityError;

const MINUTE_MS: u64 = 60 * 1000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;

fn invalid<T>(text: impl Into<String>) -> Result<T, IdentityError> {
    Err(IdentityError::Invalid(text.into()))
}
