//! Garbage collection's clock, and the auditor that may stop it.

use crate::{MetaError, MetaHandle};
use async_recursion::async_recursion as boxed;
use holdfast_core::limits::COLLECT_STEPS_MAX;
use holdfast_meta_raft_machine::{
    audit::audit,
    command::{Command, Outcome, Request},
};
use std::time::Duration;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

/// Records that one pass of the auditor holds in memory, roughly.
const AUDIT_RECORDS_A_PASS: u64 = 1 << 20;

#[derive(Debug, Clone, Copy)]
pub struct CollectorConfig {
    /// How long what was removed stays, from removal to reuse.
    pub grace: Duration,
    /// How often all references are counted again.
    pub audit_every: Duration,
}

/// Runs collection and audits until its future is dropped.
pub struct Collector {
    meta: MetaHandle,
    config: CollectorConfig,
}

impl Collector {
    pub fn new(meta: MetaHandle, config: CollectorConfig) -> Self {
        Self { meta, config }
    }

    /// Audits once, then collects and audits for ever.
    ///
    /// # Errors
    /// Where the metadata service stops, or its store is damaged.
    #[boxed]
    pub async fn run(self) -> Result<(), MetaError> {
        let pace = (self.config.grace / 8).clamp(Duration::from_millis(200), Duration::from_secs(60));
        // Nothing is deleted before that has ended. Meanwhile the metadata's clock must go on, by which requests are named.
        let keeping_time = async {
            let mut ticks = ticks(pace);
            loop {
                ticks.tick().await;
                passing(self.collect(0).await)?;
            }
        };
        tokio::select! {
            audited = self.audit() => passing(audited)?,
            ended = keeping_time => return ended,
        }
        let collecting = async {
            let mut ticks = ticks(pace);
            loop {
                ticks.tick().await;
                passing(self.collect(COLLECT_STEPS_MAX).await)?;
            }
        };
        // An audit of much metadata takes hours, and has a view of its own: nothing waits for it.
        let auditing = async {
            let mut ticks = ticks(self.config.audit_every);
            loop {
                ticks.tick().await;
                passing(self.audit().await)?;
            }
        };
        tokio::select! {
            ended = collecting => ended,
            ended = auditing => ended,
        }
    }

    /// Does all garbage collection that is due, in commands of so many steps.
    async fn collect(&self, steps: u32) -> Result<(), MetaError> {
        loop {
            let grace_ms = self.config.grace.as_millis() as u64;
            let command = Command::Collect { grace_ms, steps };
            if !self.meta.leads() {
                return Ok(());
            }
            let outcome = self.meta.request(Request::idempotent(command)).await?;
            // Rejected where collection is stopped.
            let Outcome::Collected(done) = outcome else { return Ok(()) };
            self.meta.metrics().chunks_condemned.inc_by(u64::from(done.chunks_condemned));
            if steps == 0 || done.steps < steps {
                return Ok(());
            }
        }
    }

    /// Counts all references on one view, off the runtime's threads.
    async fn audit(&self) -> Result<(), MetaError> {
        if !self.meta.leads() {
            return Ok(());
        }
        let meta = self.meta.clone();
        let result = tokio::task::spawn_blocking(move || {
            // Every byte of the store is read and verified on the way.
            meta.database().verify()?;
            let passes = meta.database().table_bytes() / (64 * AUDIT_RECORDS_A_PASS) + 1;
            audit(&meta.state().snapshot(), u16::try_from(passes).unwrap_or(u16::MAX))
        });
        match result.await.map_err(|_| MetaError::Stopped)?? {
            Ok(audited) => {
                self.meta.metrics().audits.inc();
                tracing::info!(?audited, "every reference counter is right");
            }
            Err(mismatch) => {
                let reason = mismatch.0;
                tracing::error!(%reason, "a reference counter is wrong: garbage collection is stopped, nothing more is deleted");
                self.meta.request(Request::idempotent(Command::StopCollection { reason })).await?;
            }
        }
        Ok(())
    }
}

fn ticks(period: Duration) -> Interval {
    let mut ticks = interval_at(Instant::now() + period, period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}

/// Lets an overload pass: what was not done now is done with the next tick.
fn passing(result: Result<(), MetaError>) -> Result<(), MetaError> {
    match result {
        Err(error) if error.is_passing() => Ok(()),
        other => other,
    }
}
