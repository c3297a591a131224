//! Delivers an event to the lists of its recipients, and queues their mail.

use crate::{Event, list, mail, preferences};
use futures::{StreamExt, stream};
use holdfast_boxed::boxed;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{Identities, IdentityError, attached::is_available, groups};
use holdfast_meta_raft_server::{Meta, audit_log::outside_action};
use std::{
    collections::{BTreeSet, HashMap},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::sync::Semaphore;

/// Recipients of one event. Each costs a metadata write. A larger group's first members by name are notified.
const RECIPIENTS_MAX: usize = 1000;

/// Lists that are written at once. An event with more recipients is delivered in the background.
const CONCURRENCY: usize = 16;

/// Deliveries in the background. Beyond this, the request waits for its own.
const BACKGROUND_MAX: usize = 32;

/// Senders whose uploads are being counted in memory. Beyond this, each upload is written at once.
const BURSTS_MAX: usize = 1000;

/// How often the count of a burst of uploads is written. A crash loses the count since then, and no file.
const BURST_PAUSE: Duration = Duration::from_secs(3);

/// A link's id and a sender's name.
type BurstKey = (String, Option<String>);

/// The state of one process.
struct Deliveries {
    background: Arc<Semaphore>,
    /// The files that are not yet written.
    bursts: Mutex<HashMap<BurstKey, u64>>,
}

impl Default for Deliveries {
    fn default() -> Self {
        Self { background: Arc::new(Semaphore::new(BACKGROUND_MAX)), bursts: Mutex::default() }
    }
}

impl Deliveries {
    fn bursts(&self) -> MutexGuard<'_, HashMap<BurstKey, u64>> {
        self.bursts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the count of a burst. A burst without new files ends.
    fn take_burst(&self, key: &BurstKey) -> Option<u64> {
        let mut bursts = self.bursts();
        let files = bursts.get_mut(key).map(std::mem::take).filter(|files| *files > 0);
        if files.is_none() {
            bursts.remove(key);
        }
        files
    }
}

#[derive(Clone)]
struct Delivery {
    meta: Meta,
    event: Event,
    /// Each user, and whether mail can reach that user.
    recipients: Vec<(String, bool)>,
    bundle_ms: u64,
}

impl Delivery {
    #[boxed]
    async fn run(&self) {
        let each = stream::iter(0..self.recipients.len());
        each.for_each_concurrent(CONCURRENCY, |index| async move {
            let (user, has_mail) = &self.recipients[index];
            if let Err(error) = self.deliver(user, *has_mail).await {
                tracing::warn!(%user, %error, "cannot store a notification");
            }
        })
        .await;
    }

    async fn deliver(&self, user: &str, has_mail: bool) -> Result<(), IdentityError> {
        let mut channels = preferences(&self.meta, user).await?.channels(&self.event);
        channels.mail &= has_mail;
        if !channels.app && !channels.mail {
            return Ok(());
        }
        let add = |list: &mut list::List| list.add(&self.event, channels, unix_ms(), self.bundle_ms);
        match list::update(&self.meta, user, add).await? {
            Some(due_ms) => mail::queue_bundle(&self.meta, user, due_ms).await,
            None => Ok(()),
        }
    }

    /// Whether the event is an upload that a running burst has counted. The first upload starts a burst.
    fn joins_burst(&self, state: &Arc<Deliveries>) -> bool {
        let Event::Uploaded { link, sender, files, .. } = &self.event else { return false };
        let key = (link.clone(), sender.clone());
        let mut bursts = state.bursts();
        if let Some(count) = bursts.get_mut(&key) {
            *count = count.saturating_add(*files);
            return true;
        }
        if bursts.len() < BURSTS_MAX {
            bursts.insert(key.clone(), 0);
            tokio::spawn(self.clone().follow_burst(state.clone(), key));
        }
        false
    }

    async fn follow_burst(mut self, state: Arc<Deliveries>, key: BurstKey) {
        loop {
            tokio::time::sleep(BURST_PAUSE).await;
            let Some(count) = state.take_burst(&key) else { return };
            if let Event::Uploaded { files, .. } = &mut self.event {
                *files = count;
            }
            self.run().await;
        }
    }
}

fn recipients(
    identities: &Identities,
    to: &[String],
    actor: Option<&str>,
    has_mail: bool,
) -> Vec<(String, bool)> {
    let mut users = BTreeSet::new();
    for subject in to {
        let room = RECIPIENTS_MAX - users.len();
        let is_wanted = |user: &String| {
            Some(user.as_str()) != actor && identities.has_user(user) && identities.is_enabled(user)
        };
        match groups::name_of(subject) {
            Some(group) => users.extend(identities.members_of(group, None).filter(is_wanted).take(room)),
            None => users.extend(std::iter::once(subject.clone()).filter(is_wanted).take(room)),
        }
    }
    let has_address = |user: &str| identities.user(user).is_some_and(|known| known.user.email.is_some());
    users.into_iter().map(|user| (user.clone(), has_mail && has_address(&user))).collect()
}

/// Notifies the users and the members of each `group:NAME` in `to`, except the actor and disabled users.
///
/// A failure is logged, because the action itself has succeeded. It does nothing during the upgrade to attached records.
#[boxed]
pub async fn notify(meta: &Meta, identities: &Identities, to: &[String], event: Event) {
    let mut event = event;
    event.shorten();
    let bundle_ms = mail::settings(identities).map(|settings| settings.bundle_seconds.saturating_mul(1000));
    let recipients = recipients(identities, to, event.actor(), bundle_ms.is_some());
    if recipients.is_empty() || matches!(is_available(meta).await, Ok(false)) {
        return;
    }
    let delivery = Delivery { meta: meta.clone(), event, recipients, bundle_ms: bundle_ms.unwrap_or(0) };
    let state = meta.shared::<Deliveries>();
    if delivery.joins_burst(&state) {
        return;
    }
    if delivery.recipients.len() > CONCURRENCY
        && let Ok(permit) = state.background.clone().try_acquire_owned()
    {
        tokio::spawn(async move {
            delivery.run().await;
            drop(permit);
        });
        return;
    }
    outside_action(delivery.run()).await;
}
