//! The rate limits of a host's background jobs, and what the jobs have done.

use crate::RebuildTimer;
use arc_swap::ArcSwap;
use holdfast_meta_raft_machine::records::{Job, Settings};
use holdfast_meta_raft_planner::budget::{Budget, Host, Work};
use holdfast_storage_node_server::Foreground;
use std::{
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    time::Instant,
};

/// What each job has done since the process began, in bytes.
#[derive(Debug, Default)]
pub struct Done {
    pub rebuilt: AtomicU64,
    pub moved: AtomicU64,
    pub scrubbed: AtomicU64,
    pub compacted: AtomicU64,
    pub rebuild_timer: RebuildTimer,
}

impl Done {
    pub fn of(&self, job: Job) -> &AtomicU64 {
        match job {
            Job::Rebuild => &self.rebuilt,
            Job::Rebalance => &self.moved,
            Job::Scrub => &self.scrubbed,
            Job::Compaction => &self.compacted,
        }
    }
}

/// The budget of one node. Cheap to clone.
#[derive(Clone)]
pub struct Upkeep {
    settings: Arc<ArcSwap<Settings>>,
    has_settings: Arc<AtomicBool>,
    budget: Arc<Mutex<Budget>>,
    disks: Arc<AtomicUsize>,
    started: Instant,
    foreground: Foreground,
    pub done: Arc<Done>,
}

impl Upkeep {
    /// A budget that yields to what `foreground` counts.
    pub fn new(foreground: Foreground) -> Self {
        let (settings, budget, disks, done) = Default::default();
        Self {
            has_settings: Arc::default(),
            settings,
            budget,
            disks,
            started: Instant::now(),
            foreground,
            done,
        }
    }

    /// Follows what operators set.
    pub fn set(&self, settings: Settings) {
        self.settings.store(Arc::new(settings));
        self.has_settings.store(true, Ordering::Release);
    }

    pub(crate) fn has_settings(&self) -> bool {
        self.has_settings.load(Ordering::Acquire)
    }

    pub fn settings(&self) -> Arc<Settings> {
        self.settings.load_full()
    }

    /// The host's disks in service. Devices on the same disk count once.
    pub(crate) fn disks(&self) -> usize {
        self.disks.load(Ordering::Relaxed)
    }

    pub(crate) fn set_disks(&self, disks: usize) {
        self.disks.store(disks, Ordering::Relaxed);
    }

    pub fn is_paused(&self, job: Job) -> bool {
        self.settings.load().is_paused(job)
    }

    /// Waits until `bytes` may be read or written.
    pub async fn admit(&self, bytes: u64, work: Work) {
        loop {
            let limit = self.settings.load().upkeep_bytes_per_s;
            let host = Host { limit, disks: self.disks(), served: self.foreground.count() };
            let wait = {
                let mut budget = self.budget.lock().unwrap_or_else(PoisonError::into_inner);
                budget.take(self.started.elapsed(), host, work, bytes)
            };
            if wait.is_zero() {
                return;
            }
            tokio::time::sleep(wait).await;
        }
    }

    /// Waits until `bytes` may be moved to rebuild a pack that can lose `spare` more shards.
    pub async fn admit_rebuild(&self, bytes: u64, spare: usize) {
        self.admit(bytes, if spare == 0 { Work::Urgent } else { Work::Rebuild }).await;
    }

    /// Waits until `bytes` may be written to refill the devices from the backup. Only an operator's limit applies.
    pub(crate) async fn admit_refill(&self, bytes: u64) {
        if self.settings().upkeep_bytes_per_s != 0 {
            self.admit(bytes, Work::Urgent).await;
        }
    }

    /// Counts rebuilt shards, and the time since their rebuild `began`.
    pub fn count_rebuild(&self, bytes: u64, began: Instant) {
        self.count(Job::Rebuild, bytes);
        self.done.rebuild_timer.record(bytes, began, Instant::now());
    }

    /// Counts what a job has done.
    pub fn count(&self, job: Job, bytes: u64) {
        self.done.of(job).fetch_add(bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jobs_are_paused_and_go_on() {
        let upkeep = Upkeep::new(Foreground::default());
        let mut settings = Settings::default();
        settings.set_paused(Job::Scrub, true);
        upkeep.set(settings.clone());
        assert!(upkeep.is_paused(Job::Scrub) && !upkeep.is_paused(Job::Rebuild));
        settings.set_paused(Job::Scrub, false);
        upkeep.set(settings);
        assert!(!upkeep.is_paused(Job::Scrub));
    }
}
