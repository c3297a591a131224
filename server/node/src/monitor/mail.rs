//! A gateway reports the mail queue in its heartbeats, and mails changes of health to administrators.

use super::{Monitor, PACE, Phase};
use crate::system::SystemError;
use holdfast_gateway_identity::{
    Identities, IdentityError,
    attached::{Attached, Holder},
    current,
    pause::are_jobs_paused,
};
use holdfast_gateway_inbox::mail::{self, Letter, Settings};
use holdfast_meta_raft_server::Meta;
use holdfast_net_timers::next_tick;
use holdfast_proto::{HostFacts, MailQueue};
use holdfast_server_health::{
    Fault, Health,
    changes::{History, Settled},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};

/// The cluster's attached record of the last announcement.
const RECORD: &str = "health";

/// A reason must last for the time in which notifications are bundled, within these bounds. The lower one covers the
/// first heartbeats after a start.
const HOLD_SECONDS_MIN: u64 = 5;
const HOLD_SECONDS_MAX: u64 = 60;

/// How often the queue is counted, which reads up to 1,000 records.
const QUEUE_PACE: Duration = Duration::from_secs(10);

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Announced {
    codes: BTreeSet<String>,
    /// The time of the assessment. An older one on another gateway does not replace it.
    assessed_ms: u64,
}

#[derive(Default)]
struct Watcher {
    /// `None` until the first assessment, and after a time without metadata.
    history: Option<History>,
    /// Letters of this gateway's last announcement that are not yet in the queue, with their addresses.
    unqueued: Vec<(String, Letter)>,
    counted: Option<Instant>,
}

impl Monitor {
    /// Runs on every gateway until the future is dropped.
    pub async fn watch_mail(self: Arc<Self>, meta: Meta) -> Result<(), SystemError> {
        let mut watcher = Watcher::default();
        loop {
            next_tick(PACE).await;
            if let Err(error) = Box::pin(watcher.step(&self, &meta)).await {
                tracing::debug!(%error, "cannot check for health mail");
            }
        }
    }

    fn report_mail(&self, queue: Option<&MailQueue>) {
        self.own.rcu(|own| HostFacts { mail: queue.cloned(), ..HostFacts::clone(own) });
    }
}

impl Watcher {
    async fn step(&mut self, monitor: &Monitor, meta: &Meta) -> Result<(), IdentityError> {
        // A host that is stopping would report its own disks as lost.
        let snapshot = monitor.snapshot.load_full().filter(|_| monitor.phase() == Phase::Serving);
        let assessed = snapshot.as_ref().and_then(|last| Some((&last.health, last.facts.as_ref()?.now_ms)));
        let Some((health, now_ms)) = assessed else {
            self.history = None;
            return Ok(());
        };
        let identities = current(meta).await?;
        let mut settings = mail::settings(&identities);
        // A paused queue is not failing, and a restored copy's health is no news for the original's administrators.
        if settings.is_some() && are_jobs_paused(meta).await? {
            settings = None;
        }
        let Some(settings) = settings else {
            *self = Self::default();
            monitor.report_mail(None);
            return Ok(());
        };
        let history = self.history.get_or_insert_with(|| History::new(now_ms));
        history.observe(health, now_ms);
        if self.unqueued.is_empty()
            && let Some(news) = claim_news(meta, history, &settings, now_ms).await?
        {
            self.unqueued = letters(&identities, health, &news);
        }
        while let Some((to, letter)) = self.unqueued.last() {
            match mail::queue(meta, to, None, letter.clone()).await {
                Ok(()) => {}
                Err(IdentityError::Invalid(cause)) => {
                    tracing::warn!(%cause, "cannot mail a change of health to an administrator");
                }
                Err(error) => return Err(error),
            }
            self.unqueued.pop();
        }
        if self.counted.is_none_or(|counted| counted.elapsed() >= QUEUE_PACE) {
            let queue = read_queue(meta, &settings, now_ms).await?;
            monitor.report_mail(Some(&queue));
            self.counted = Some(Instant::now());
        }
        Ok(())
    }
}

/// Records the settled reasons. Compare-and-swap gives each change to one gateway only.
async fn claim_news(
    meta: &Meta,
    history: &History,
    settings: &Settings,
    assessed_ms: u64,
) -> Result<Option<Settled>, IdentityError> {
    let hold_ms = settings.bundle_seconds.clamp(HOLD_SECONDS_MIN, HOLD_SECONDS_MAX) * 1000;
    let settle = |record: &mut Option<Announced>| -> Result<Option<Settled>, IdentityError> {
        let old = record.get_or_insert_default();
        let settled = history.settle(&old.codes, hold_ms);
        // A time far ahead comes from a wrong clock, and must not block announcements.
        let is_outdated = (assessed_ms..assessed_ms + HOLD_SECONDS_MAX * 1000).contains(&old.assessed_ms);
        if is_outdated || settled.codes == old.codes {
            return Ok(None);
        }
        *old = Announced { codes: settled.codes.clone(), assessed_ms };
        Ok(settled.is_news.then_some(settled))
    };
    Attached::new(meta, Holder::Cluster).update(RECORD, settle).await
}

/// One letter for each enabled administrator with an address. The queue leaves out those who opted out.
fn letters(identities: &Identities, health: &Health, news: &Settled) -> Vec<(String, Letter)> {
    let is_settled = |at: &usize| news.codes.contains(health.reasons[*at].code.name());
    let settled = health.faults.iter().filter(|fault| fault.reasons.iter().any(is_settled));
    let reasons: Vec<String> = settled.map(Fault::text).collect();
    let letter = |(user, to)| {
        (to, Letter::Health { user, status: news.level.name().to_owned(), reasons: reasons.clone() })
    };
    mail::administrator_addresses(identities).into_iter().map(letter).collect()
}

async fn read_queue(meta: &Meta, settings: &Settings, now_ms: u64) -> Result<MailQueue, IdentityError> {
    let status = mail::status(meta).await?;
    let is_failing = status.last_error_ms > status.last_sent_ms && status.last_error_ms >= status.oldest_ms;
    Ok(MailQueue {
        waiting: status.waiting,
        oldest_age_ms: status.oldest_ms.map_or(0, |oldest_ms| now_ms.saturating_sub(oldest_ms)),
        bundle_ms: settings.bundle_seconds.saturating_mul(1000),
        error: status.last_error.filter(|_| is_failing).unwrap_or_default(),
    })
}
