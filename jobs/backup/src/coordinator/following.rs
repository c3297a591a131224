//! Ships the log, writes checkpoints, and starts snapshots, verifications and deletions.

use super::Steps;
use crate::{BackupError, prune, snapshot, verify};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_archive::{
    LoggedEntry, Piece,
    backup::{CheckpointName, Name, Tracker},
};
use holdfast_meta_raft_machine::{
    ask::BackupHistoryNow,
    backup::BackupState,
    command::BackupStep,
    records::{BackupSnapshot, Checkpoint},
};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// The time between checkpoints, and between those of a cluster in which nothing changes.
const CHECKPOINT_EVERY: Duration = Duration::from_secs(10);
const IDLE_CHECKPOINT_EVERY: Duration = Duration::from_secs(30);

/// The least time between checkpoints when one is requested.
const REQUESTED_CHECKPOINT_EVERY: Duration = Duration::from_secs(1);

/// The log is shipped this often while checkpoints wait for packs, so that it is not compacted away first.
const LOG_EVERY: Duration = Duration::from_secs(20);

/// The time between verifications.
const VERIFY_EVERY_MS: u64 = 24 * 60 * 60 * 1000;

/// The time after a verification that found faults.
const VERIFY_AGAIN_MS: u64 = 10 * 60 * 1000;

/// The time after a verification whose packs have mostly been replaced.
const VERIFY_OUTDATED_MS: u64 = 60 * 60 * 1000;

/// The time after a failed drill.
const DRILL_AGAIN_MS: u64 = 60 * 60 * 1000;

/// Expired objects are deleted eight times within the retention, but at least this often.
const PRUNE_EVERY_MAX_MS: u64 = 60 * 60 * 1000;

/// The pause after a verification that could not finish.
const RETRY_AFTER: Duration = Duration::from_secs(30);

pub(super) struct Following {
    steps: Steps,
    tracker: Tracker,
    /// These sets hold one task at most, and abort it when dropped.
    snapshot: JoinSet<Result<BackupSnapshot, BackupError>>,
    /// A verification or a deletion. They never overlap, so a verification does not miss what has just expired.
    upkeep: JoinSet<Result<(), BackupError>>,
    upkeep_failed: Option<Instant>,
    /// The total of shipped packs when the last verification began, or when this leader did.
    shipped_when_verified: u64,
    /// When the last deletion began, and its retention.
    pruned: Option<(Instant, u64)>,
    pruned_last: bool,
    log_shipped: Instant,
    checkpointed: Option<Instant>,
}

impl Following {
    /// `None` unless the backup is following. `state` and `time_ms` are as in [`Tracker::observe`].
    pub fn new(
        steps: Steps,
        state: &BackupState,
        term: u64,
        time_ms: u64,
    ) -> Result<Option<Self>, BackupError> {
        let resume = match &state.progress.checkpoint {
            Some(last) if state.backup.continues(last) => steps.meta.entries(last.mark.index, 0)?.is_some(),
            Some(_) | None => false,
        };
        let Some(mut tracker) = Tracker::new(state, term, rand::random(), resume) else { return Ok(None) };
        Ok(tracker.observe(state, time_ms).then(|| Self {
            steps,
            tracker,
            snapshot: JoinSet::new(),
            upkeep: JoinSet::new(),
            upkeep_failed: None,
            shipped_when_verified: state.totals.shipped_packs,
            pruned: None,
            pruned_last: false,
            log_shipped: Instant::now(),
            checkpointed: None,
        }))
    }

    /// See [`Tracker::observe`].
    pub fn observe(&mut self, state: &BackupState, time_ms: u64) -> bool {
        self.tracker.observe(state, time_ms)
    }

    /// Returns false if the backup must continue in a new stream: this one is full, or the log has a gap.
    pub async fn step(&mut self, state: &BackupState) -> Result<bool, BackupError> {
        let last = state.progress.checkpoint.as_ref().filter(|last| state.backup.continues(last));
        if last.is_none() {
            self.steps.meta.backed_up(self.tracker.needs_log_after());
        }
        // A checkpoint's own entry follows its mark.
        let is_idle = last.is_some_and(|last| state.header.applied_index <= last.mark.index + 1);
        let request = state.progress.checkpoint_request;
        let every = if request.is_some() && self.tracker.ready_index() >= request {
            REQUESTED_CHECKPOINT_EVERY
        } else if is_idle {
            IDLE_CHECKPOINT_EVERY
        } else {
            CHECKPOINT_EVERY
        };
        let is_due =
            self.tracker.has_new_snapshot() || self.checkpointed.is_none_or(|at| at.elapsed() >= every);
        let ready = self
            .tracker
            .ready_index()
            .filter(|_| is_due && (last.is_some() || self.tracker.has_new_snapshot()));
        if ready.is_some() || (!is_idle && self.log_shipped.elapsed() > LOG_EVERY) {
            if !self.ship_log(state.header.applied_index).await? {
                tracing::warn!(
                    "metadata log entries were deleted before they were backed up; taking a new snapshot"
                );
                return Ok(false);
            }
            if ready.is_some() {
                self.write_checkpoints(last, request.is_some()).await?;
                if self.tracker.is_stream_full() && self.upkeep.is_empty() {
                    return Ok(false);
                }
            }
        }
        self.tend_snapshot(state).map(|()| true)
    }

    /// Ships the log up to `index` at least, unless it has a gap.
    async fn ship_log(&mut self, index: u64) -> Result<bool, BackupError> {
        while self.tracker.shipped() < index {
            let Some(entries) = self.steps.meta.entries(self.tracker.shipped(), snapshot::PIECE_BYTES)?
            else {
                return Ok(false);
            };
            let Some(last) = entries.last().map(|entry| entry.index) else { break };
            let last = self.tracker.piece_end(last);
            let entries = Vec::from_iter(entries.into_iter().filter(|entry| entry.index <= last));
            let bytes = entries.iter().map(|entry| entry.data.len() as u64).sum();
            let entries = entries.into_iter().map(|entry| LoggedEntry {
                index: entry.index,
                term: entry.term,
                data: entry.data,
            });
            let (stream, number) = self.tracker.next_piece();
            let name = Name::Piece(self.tracker.generation(), stream, number);
            self.steps.check_run()?;
            self.steps.repository.put_piece(name, Piece::Log(entries.collect())).await?;
            self.tracker.piece_shipped(last, bytes);
        }
        self.log_shipped = Instant::now();
        Ok(true)
    }

    async fn write_checkpoints(
        &mut self,
        previous: Option<&Checkpoint>,
        is_awaited: bool,
    ) -> Result<(), BackupError> {
        let mut checkpoints = self.tracker.checkpoints();
        if checkpoints.is_empty() {
            return Ok(());
        }
        let marks = self.steps.check_generation().await?;
        if let Some(previous) = previous
            && !self.steps.repository.exists(Name::Checkpoint(CheckpointName::of(previous))).await?
        {
            return self.steps.restart().await;
        }
        self.steps
            .advance_mark(checkpoints.iter().map(|of| of.mark.index).max().unwrap_or(0), &marks)
            .await?;
        for checkpoint in &checkpoints {
            assert!(
                (checkpoint.snapshot.index..=self.tracker.shipped()).contains(&checkpoint.mark.index),
                "a checkpoint lies between its snapshot and the end of the uploaded log"
            );
            self.steps.repository.put_checkpoint(checkpoint).await?;
        }
        if let Some(newest) = checkpoints.pop() {
            // Whoever waits is told only what a restore would find.
            if is_awaited {
                let found = self.steps.repository.catalog().await?.chains.pop().map(|chain| chain.checkpoint);
                if found.is_none_or(|found| {
                    found.generation != newest.generation || found.mark.index < newest.mark.index
                }) {
                    return self.steps.restart().await;
                }
            }
            self.steps.submit(BackupStep::Checkpoint(Box::new(newest.clone()))).await?;
            self.tracker.checkpoint_written(&newest);
            self.checkpointed = Some(Instant::now());
        }
        Ok(())
    }

    fn tend_snapshot(&mut self, state: &BackupState) -> Result<(), BackupError> {
        if let Some(ended) = self.snapshot.try_join_next() {
            let ended = ended.map_err(BackupError::from).and_then(|result| result);
            self.tracker.snapshot_ended(ended.as_ref().ok().copied());
            ended?;
        }
        let limits = state.backup.limits;
        if self.tracker.start_snapshot(state.header.clock_ms, limits.retention_ms) {
            self.snapshot.spawn(snapshot::upload(
                self.steps.clone(),
                state.header.clone(),
                limits.bytes_per_s,
            ));
        }
        Ok(())
    }

    fn is_drill_due(&self) -> Result<bool, BackupError> {
        let every_ms = self.steps.meta.root().glance(&BackupHistoryNow {})?.0.drill_interval_ms();
        let (history, clock_ms) = self.steps.meta.glance(&BackupHistoryNow {})?;
        let is_due = history.drill.as_ref().is_none_or(|last| {
            history.drill_age_ms(clock_ms)
                > if last.fault.is_some() { every_ms.min(DRILL_AGAIN_MS) } else { every_ms }
        });
        Ok(is_due && every_ms > 0 && self.steps.records_findings())
    }

    /// Starts a deletion or a verification if one is due, or returns the result of the last.
    pub fn tend_upkeep(&mut self, state: &BackupState) -> Result<(), BackupError> {
        let Some(last) = state.progress.checkpoint.as_ref().filter(|last| state.backup.continues(last))
        else {
            return Ok(());
        };
        if let Some(ended) = self.upkeep.try_join_next() {
            // `state` may be older than the task's result.
            let ended = ended.map_err(BackupError::from).and_then(|result| result);
            self.upkeep_failed = ended.is_err().then(Instant::now);
            return ended;
        }
        if !self.upkeep.is_empty() || self.upkeep_failed.is_some_and(|at| at.elapsed() < RETRY_AFTER) {
            return Ok(());
        }
        let (progress, retention_ms) = (&state.progress, prune::retention_ms(self.steps.meta.root())?);
        let is_unverified = progress.verification.as_ref().is_none_or(|verified| {
            // A change of a pool's profile, for example, replaces most packs.
            let shipped = state.totals.shipped_packs.saturating_sub(self.shipped_when_verified);
            let is_outdated = shipped > verified.packs / 2 && state.totals.queued_packs == 0;
            let every_ms = match (verified.is_clean(), is_outdated) {
                (false, _) => VERIFY_AGAIN_MS,
                (true, true) => VERIFY_OUTDATED_MS,
                (true, false) => VERIFY_EVERY_MS,
            };
            unix_ms().abs_diff(verified.ended_ms) > every_ms
        });
        let prune_every = Duration::from_millis((retention_ms / 8).min(PRUNE_EVERY_MAX_MS));
        let drills = self.is_drill_due()?;
        let wants_verification = progress.verify_request.is_some() || is_unverified || drills;
        let wants_deletion =
            self.pruned.is_none_or(|(at, known)| at.elapsed() > prune_every || known != retention_ms);
        // They take turns, so that neither starves the other.
        if wants_deletion && !(wants_verification && self.pruned_last) {
            (self.pruned, self.pruned_last) = (Some((Instant::now(), retention_ms)), true);
            self.upkeep.spawn(prune::run(self.steps.clone(), last.clone(), state.header.clock_ms));
        } else if wants_verification {
            (self.shipped_when_verified, self.pruned_last) = (state.totals.shipped_packs, false);
            self.upkeep.spawn(verify::run(self.steps.clone(), last.clone(), progress.verify_request, drills));
        }
        Ok(())
    }
}
