//! What the uploader shares with requests: failures, the wish to hurry, and news of commits.

use crate::{
    PendingChange,
    cache::lock,
    shared_store::SharedStore,
    store::{Store, clock_ms, now_ns},
};
use holdfast_client_engine::error::{Error, Result};
use holdfast_net_timers::Backoff;
use holdfast_proto::sync::failure::Code;
use std::{
    collections::{HashMap, HashSet},
    sync::{
        Mutex,
        atomic::{AtomicI64, Ordering::SeqCst},
    },
    time::Duration,
};
use tokio::sync::{Notify, watch};

/// The pause after a refusal. It doubles with every further one.
const RETRY: Backoff = Backoff::new(Duration::from_secs(15), Duration::from_secs(60));

/// How long `hf status` reports a change that was undone or saved elsewhere.
const NOTICE_MS: i64 = 3_600_000;

/// How long a demand to upload everything overrides a pause.
const DEMAND_MS: i64 = 5000;

const LISTED_MAX: usize = 20;

#[derive(Clone)]
pub struct Failure {
    pub message: String,
    /// For a program that waits in `fsync`.
    pub errno: i32,
    /// When it happened, by [`clock_ms`].
    pub at_ms: i64,
    retry_ms: i64,
    count: u32,
}

#[derive(Default)]
pub struct Uploads {
    failures: Mutex<HashMap<i64, Failure>>,
    /// Consecutive setbacks of entries that may pass by themselves.
    attempts: Mutex<HashMap<i64, u32>>,
    /// The bytes that were sent of the entries that are being uploaded.
    sent: Mutex<HashMap<i64, u64>>,
    /// What keeps the uploader from working at all.
    fault: Mutex<Option<String>>,
    /// The time and the text of the last notice, and how many came shortly before it.
    notice: Mutex<Option<(i64, String, u64)>>,
    /// Changes up to this time have no delay, in nanoseconds since 1970.
    hurried_ns: AtomicI64,
    /// By [`clock_ms`].
    demanded_until_ms: AtomicI64,
    hurry: Notify,
    progress: watch::Sender<()>,
}

impl Uploads {
    /// Uploads every change now, also the refused ones, and during a pause.
    pub fn hurry_all(&self, store: &SharedStore) -> Result<()> {
        self.demanded_until_ms.store(clock_ms() + DEMAND_MS, SeqCst);
        self.end_delays(store)
    }

    /// Makes every change due, also the refused ones.
    pub fn end_delays(&self, store: &SharedStore) -> Result<()> {
        lock(&self.failures).values_mut().for_each(|failure| failure.retry_ms = 0);
        self.hurried_ns.store(now_ns(), SeqCst);
        store.write(|store| store.make_all_due())?;
        self.hurry.notify_one();
        Ok(())
    }

    /// Uploads the changes of these entries now.
    pub fn hurry(&self, store: &SharedStore, ids: &[i64]) -> Result<()> {
        for id in ids {
            lock(&self.failures).entry(*id).and_modify(|failure| failure.retry_ms = 0);
        }
        self.hurried_ns.store(now_ns(), SeqCst);
        store.write(|store| ids.iter().try_for_each(|id| store.set_due(*id, 0)))?;
        self.hurry.notify_one();
        Ok(())
    }

    pub(super) async fn hurried(&self) {
        self.hurry.notified().await;
    }

    pub(super) fn hurried_ns(&self) -> i64 {
        self.hurried_ns.load(SeqCst)
    }

    pub(super) fn count_sent(&self, id: i64, bytes: usize) {
        *lock(&self.sent).entry(id).or_default() += bytes as u64;
    }

    pub(super) fn keep_sent(&self, is_under_way: impl Fn(&i64) -> bool) {
        lock(&self.sent).retain(|id, _| is_under_way(id));
    }

    pub fn sent_bytes(&self) -> u64 {
        lock(&self.sent).values().sum()
    }

    pub fn is_demanded(&self) -> bool {
        clock_ms() < self.demanded_until_ms.load(SeqCst)
    }

    /// Signals every commit and every failure.
    pub fn subscribe(&self) -> watch::Receiver<()> {
        self.progress.subscribe()
    }

    pub fn announce_progress(&self) {
        self.progress.send_replace(());
    }

    pub fn failure(&self, id: i64) -> Option<Failure> {
        lock(&self.failures).get(&id).cloned()
    }

    pub(super) fn has_failed(&self, id: i64) -> bool {
        lock(&self.failures).contains_key(&id)
    }

    /// When a refused entry is tried again, if that is in the future.
    pub(super) fn retry_time(&self, id: i64) -> Option<i64> {
        lock(&self.failures)
            .get(&id)
            .map(|failure| failure.retry_ms)
            .filter(|retry_ms| *retry_ms > clock_ms())
    }

    /// The entries that are not to be tried yet.
    pub(super) fn refused(&self) -> HashSet<i64> {
        let now = clock_ms();
        lock(&self.failures).iter().filter(|(_, failure)| failure.retry_ms > now).map(|(id, _)| *id).collect()
    }

    /// Records a refusal. Returns when to try again.
    pub(super) fn fail(&self, id: i64, error: &Error) -> i64 {
        let errno = match error.code() {
            Some(Code::Quota) => libc::EDQUOT,
            Some(Code::Full) => libc::ENOSPC,
            Some(_) | None => libc::EIO,
        };
        let count = self.failure(id).map_or(0, |failure| failure.count + 1);
        let (message, at_ms) = (error.to_string(), clock_ms());
        let retry_ms = at_ms + RETRY.pause(count).as_millis() as i64;
        lock(&self.failures).insert(id, Failure { message, errno, at_ms, retry_ms, count });
        self.announce_progress();
        retry_ms
    }

    /// Has an entry share the fate of the refused one that it waits for. Returns when to try again.
    pub(super) fn fail_with(&self, id: i64, cause: i64) -> Option<i64> {
        let failure = Failure { at_ms: clock_ms(), ..self.failure(cause)? };
        let retry_ms = failure.retry_ms;
        lock(&self.failures).insert(id, failure);
        self.announce_progress();
        Some(retry_ms)
    }

    /// Counts a setback, and returns how many came in a row.
    pub(super) fn count_attempt(&self, id: i64) -> u32 {
        *lock(&self.attempts).entry(id).and_modify(|count| *count += 1).or_insert(1)
    }

    /// Lets a refused entry's next change be tried at once.
    pub(super) fn lift_delay(&self, id: i64) {
        lock(&self.failures).entry(id).and_modify(|failure| failure.retry_ms = 0);
        lock(&self.attempts).remove(&id);
    }

    pub(super) fn succeed(&self, id: i64) {
        lock(&self.failures).remove(&id);
        lock(&self.attempts).remove(&id);
    }

    pub(super) fn set_fault(&self, fault: Option<String>) {
        *lock(&self.fault) = fault;
    }

    /// Tells the user of something that needs no retry.
    pub fn report(&self, notice: String) {
        tracing::warn!("{notice}");
        let (mut last, now) = (lock(&self.notice), clock_ms());
        let earlier = last.take().filter(|last| now < last.0 + NOTICE_MS).map_or(0, |last| last.2 + 1);
        *last = Some((now, notice, earlier));
    }

    pub fn problem(&self) -> Option<String> {
        let notice = lock(&self.notice).clone().filter(|(at_ms, ..)| clock_ms() < at_ms + NOTICE_MS);
        let describe = |(at_ms, text, earlier): (i64, String, u64)| {
            let more =
                if earlier == 0 { String::new() } else { format!("; {earlier} more in the mount's log") };
            format!("{text} ({} min ago{more})", (clock_ms() - at_ms) / 60_000)
        };
        lock(&self.fault).clone().or(notice.map(describe))
    }

    /// The first pending changes, and the number of refused ones.
    pub fn describe(&self, store: &SharedStore) -> Result<(Vec<PendingChange>, u64)> {
        let failed: Vec<i64> = lock(&self.failures).keys().copied().collect();
        store.read(|store| {
            let mut ids = Vec::new();
            for id in failed {
                ids.extend(store.entry(id)?.filter(|entry| entry.changes != 0).map(|_| id));
            }
            ids.sort_unstable();
            let refused = ids.len();
            ids.truncate(LISTED_MAX);
            let others: Vec<i64> =
                store.first_pending(LISTED_MAX)?.into_iter().filter(|id| !ids.contains(id)).collect();
            let describe = |id: i64| {
                Ok(PendingChange {
                    path: shown_path(store, id)?,
                    error: self.failure(id).map(|failure| failure.message),
                })
            };
            let pending =
                ids.into_iter().chain(others).take(LISTED_MAX).map(describe).collect::<Result<_>>()?;
            Ok((pending, refused as u64))
        })
    }
}

/// An entry's path below the mount point, for messages.
pub fn shown_path(store: &Store, id: i64) -> Result<String> {
    Ok(String::from_utf8_lossy(&store.shown_names(id)?.join(&b'/')).into_owned())
}
