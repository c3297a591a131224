//! A user's language, and the notifications that the user wants.

use crate::{Event, Language};
use holdfast_gateway_identity::{IdentityError, attached::Attached};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};

const RECORD: &str = "preferences";

/// Where a user gets one kind of notification. Both are on by default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Channels {
    pub app: bool,
    pub mail: bool,
}

impl Default for Channels {
    fn default() -> Self {
        Self { app: true, mail: true }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Preferences {
    /// With `None`, the app follows the browser and mail is in English.
    pub language: Option<Language>,
    pub shares: Channels,
    pub mentions: Channels,
    pub comments: Channels,
    pub uploads: Channels,
    pub quota: Channels,
    /// For administrators. Only `mail` has an effect, because the console always shows the cluster's health.
    pub health: Channels,
}

impl Preferences {
    pub(crate) fn channels(&self, event: &Event) -> Channels {
        match event {
            Event::Shared { .. } => self.shares,
            Event::Mentioned { .. } => self.mentions,
            Event::Commented { .. } => self.comments,
            Event::Uploaded { .. } | Event::NewFiles { .. } => self.uploads,
            Event::QuotaNearlyFull { .. } => self.quota,
            // A stolen credential must not be able to turn this off.
            Event::UnusualChanges { .. } => Channels::default(),
        }
    }
}

/// # Errors
/// If the metadata service does not answer.
pub async fn preferences(meta: &Meta, user: &str) -> Result<Preferences, IdentityError> {
    Ok(Attached::of_user(meta, user).get::<Preferences>(RECORD).await?.unwrap_or_default())
}

/// Lets `change` edit a user's preferences, and returns the result.
///
/// # Errors
/// If the metadata service does not answer, or during a rolling upgrade.
pub async fn set_preferences(
    meta: &Meta,
    user: &str,
    change: impl Fn(&mut Preferences) + Send + Sync,
) -> Result<Preferences, IdentityError> {
    let edit = |stored: &mut Option<Preferences>| {
        let stored = stored.get_or_insert_default();
        change(stored);
        Ok::<_, IdentityError>(*stored)
    };
    Attached::of_user(meta, user).update(RECORD, edit).await
}
