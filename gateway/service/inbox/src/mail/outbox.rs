//! The durable mail queue: attached records of the cluster, named so that they sort by due time.
//!
//! A gateway claims a mail by moving it to a later time with compare-and-swap. If that gateway crashes, the mail becomes
//! due again.

use super::{check_address, settings};
use crate::{Language, Target, invalid, preferences};
use holdfast_boxed::boxed;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{
    Identities, IdentityError, administrators,
    attached::{Attached, Edit, Expect, Holder, to_text},
    current,
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::Notify;

const PREFIX: &str = "mail/queue/";
const STATUS: &str = "mail/status";

/// Mails that [`status`] counts: one page of attached records.
const COUNTED_MAX: u32 = 1000;

/// Reasons in one health mail, and characters of each. A mail must fit in one record.
const REASONS_MAX: usize = 20;
const REASON_CHARS_MAX: usize = 1500;

/// A mail that is not a notification. `user` is the recipient's user name. It has no `Debug`, because tokens are secrets.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Letter {
    Invitation {
        user: String,
        by: String,
        token: String,
        until_ms: u64,
    },
    PasswordReset {
        user: String,
        token: String,
        until_ms: u64,
    },
    ConfirmAddress {
        user: String,
        token: String,
        until_ms: u64,
    },
    AddressChanged {
        user: String,
        new_address: String,
    },
    Health {
        user: String,
        status: String,
        reasons: Vec<String>,
    },
    /// `link` is the token that sets the first password, with its expiry. `end_ms` is the end of the guest's access.
    GuestInvitation {
        user: String,
        by: String,
        target: Target,
        message: Option<String>,
        link: Option<(String, u64)>,
        end_ms: Option<u64>,
    },
}

impl Letter {
    pub(super) fn user(&self) -> &str {
        match self {
            Self::Invitation { user, .. }
            | Self::PasswordReset { user, .. }
            | Self::ConfirmAddress { user, .. }
            | Self::AddressChanged { user, .. }
            | Self::GuestInvitation { user, .. }
            | Self::Health { user, .. } => user,
        }
    }

    /// When the letter's link expires.
    pub(super) fn until_ms(&self) -> Option<u64> {
        match self {
            Self::Invitation { until_ms, .. }
            | Self::PasswordReset { until_ms, .. }
            | Self::ConfirmAddress { until_ms, .. } => Some(*until_ms),
            Self::GuestInvitation { link, .. } => link.as_ref().map(|(_, until_ms)| *until_ms),
            Self::AddressChanged { .. } | Self::Health { .. } => None,
        }
    }
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Content {
    Letter {
        to: String,
        language: Language,
        letter: Letter,
    },
    /// The user's notifications. They are read when the mail is sent.
    Bundle {
        user: String,
    },
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Job {
    /// Also the Message-ID, so that a mailbox can drop a mail that was sent twice.
    pub id: String,
    pub created_ms: u64,
    pub attempts: u32,
    pub content: Content,
}

/// A job at its place in the queue.
pub(super) struct Queued {
    pub job: Job,
    pub due_ms: u64,
    name: String,
    text: String,
}

impl Queued {
    fn new(job: Job, due_ms: u64) -> Result<Self, IdentityError> {
        // Written through `Value`, so that any release can rebuild the exact text for compare-and-swap.
        let text = to_text(&serde_json::to_value(&job).or_else(|error| invalid(error.to_string()))?)?;
        Ok(Self { name: format!("{PREFIX}{due_ms:020}-{}", job.id), job, due_ms, text })
    }

    fn parse((name, value): (String, Value)) -> Option<Self> {
        let due_ms = name.strip_prefix(PREFIX)?.split_once('-')?.0.parse().ok()?;
        Some(Self { text: to_text(&value).ok()?, job: serde_json::from_value(value).ok()?, due_ms, name })
    }

    fn insertion(&self) -> Edit {
        Edit { name: self.name.clone(), expect: Expect::Any, value: Some(self.text.clone()) }
    }

    fn removal(&self) -> Edit {
        Edit { name: self.name.clone(), expect: Expect::Value(Some(self.text.clone())), value: None }
    }

    /// Counts an attempt and moves the mail to `due_ms`. `None` if another gateway has taken it.
    pub async fn claim(&self, meta: &Meta, due_ms: u64) -> Result<Option<Self>, IdentityError> {
        let job = Job { attempts: self.job.attempts.saturating_add(1), ..self.job.clone() };
        self.replace(meta, Self::new(job, due_ms)?).await
    }

    pub async fn postpone(&self, meta: &Meta, due_ms: u64) -> Result<(), IdentityError> {
        if due_ms != self.due_ms {
            self.replace(meta, Self::new(self.job.clone(), due_ms)?).await?;
        }
        Ok(())
    }

    async fn replace(&self, meta: &Meta, next: Self) -> Result<Option<Self>, IdentityError> {
        Ok(records(meta).edit(vec![self.removal(), next.insertion()]).await?.then_some(next))
    }

    pub async fn remove(&self, meta: &Meta) -> Result<(), IdentityError> {
        records(meta).edit(vec![self.removal()]).await.map(drop)
    }
}

/// Wakes this process's sender.
#[derive(Default)]
pub(super) struct Wake(pub Notify);

pub(super) fn wake_sender(meta: &Meta) {
    meta.shared::<Wake>().0.notify_one();
}

fn records(meta: &Meta) -> Attached {
    Attached::new(meta, Holder::Cluster)
}

/// The mails that are due first.
pub(super) async fn first(meta: &Meta, limit: u32) -> Result<Vec<Queued>, IdentityError> {
    let page = records(meta).page::<Value>(PREFIX, None, limit).await?;
    Ok(page.records.into_iter().filter_map(Queued::parse).collect())
}

pub(super) fn new_id() -> String {
    format!("{:032x}", rand::random::<u128>())
}

async fn push(meta: &Meta, content: Content, due_ms: u64) -> Result<(), IdentityError> {
    let queued = Queued::new(Job { id: new_id(), created_ms: unix_ms(), attempts: 0, content }, due_ms)?;
    records(meta).edit(vec![queued.insertion()]).await?;
    wake_sender(meta);
    Ok(())
}

pub(crate) async fn queue_bundle(meta: &Meta, user: &str, due_ms: u64) -> Result<(), IdentityError> {
    push(meta, Content::Bundle { user: user.to_owned() }, due_ms).await
}

/// Queues a letter to the address `to` durably. Without a `language`, the user's preference applies. A health letter is
/// left out if the user has turned those off.
///
/// # Errors
/// `Invalid` if no mail server is set up or the address is not valid.
#[boxed]
pub async fn queue(
    meta: &Meta,
    to: &str,
    language: Option<Language>,
    letter: Letter,
) -> Result<(), IdentityError> {
    let identities = current(meta).await?;
    if settings(&identities).is_none() {
        return invalid("no mail server is set up: an administrator can set one up in the console");
    }
    let to = check_address(to)?;
    let wanted = preferences(meta, letter.user()).await?;
    let mut letter = letter;
    if let Letter::Health { reasons, .. } = &mut letter {
        if !wanted.health.mail {
            return Ok(());
        }
        *reasons = reasons
            .iter()
            .take(REASONS_MAX)
            .map(|reason| reason.chars().take(REASON_CHARS_MAX).collect())
            .collect();
    }
    let language = language.or(wanted.language).unwrap_or_default();
    push(meta, Content::Letter { to, language, letter }, unix_ms()).await
}

/// The enabled administrators who have an address, each with that address. Health mail is for them.
pub fn administrator_addresses(identities: &Identities) -> Vec<(String, String)> {
    let with_address = |name: String| {
        let address = identities.user(&name)?.user.email.clone()?;
        identities.is_enabled(&name).then_some((name, address))
    };
    administrators::names(&identities.records).filter_map(with_address).collect()
}

/// Tells a user's `old` address of its change. The change is already durable, so a failure is only logged.
pub async fn report_address_change(meta: &Meta, user: &str, old: Option<String>, new: &str) {
    let has_mail = current(meta).await.is_ok_and(|identities| settings(&identities).is_some());
    if let Some(old) = old.filter(|old| has_mail && old != new) {
        let letter = Letter::AddressChanged { user: user.to_owned(), new_address: new.to_owned() };
        if let Err(error) = queue(meta, &old, None, letter).await {
            tracing::warn!(%error, user, "the notice of a changed address could not be queued");
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct QueueStatus {
    /// Queued mails, counted up to 1,000.
    #[serde(skip)]
    pub waiting: u64,
    /// When the oldest of these was queued.
    #[serde(skip)]
    pub oldest_ms: Option<u64>,
    /// The latest failure. It stays after a later success: compare `last_error_ms` with `last_sent_ms`.
    pub last_error: Option<String>,
    pub last_error_ms: Option<u64>,
    pub last_sent_ms: Option<u64>,
    /// Mails that were given up, because the server refused them.
    pub failed: u64,
}

/// # Errors
/// If the metadata service does not answer.
#[boxed]
pub async fn status(meta: &Meta) -> Result<QueueStatus, IdentityError> {
    let stored = records(meta).get::<QueueStatus>(STATUS).await?.unwrap_or_default();
    let waiting = first(meta, COUNTED_MAX).await?;
    let oldest_ms = waiting.iter().map(|queued| queued.job.created_ms).min();
    Ok(QueueStatus { waiting: waiting.len() as u64, oldest_ms, ..stored })
}

/// Adds the results of one round of sending to the stored status.
pub(super) async fn record_round(meta: &Meta, round: &QueueStatus) -> Result<(), IdentityError> {
    let add = |stored: &mut Option<QueueStatus>| {
        let stored = stored.get_or_insert_default();
        stored.failed = stored.failed.saturating_add(round.failed);
        stored.last_sent_ms = stored.last_sent_ms.max(round.last_sent_ms);
        if round.last_error.is_some() {
            stored.last_error.clone_from(&round.last_error);
            stored.last_error_ms = round.last_error_ms;
        }
        Ok::<(), IdentityError>(())
    };
    records(meta).update(STATUS, add).await
}
