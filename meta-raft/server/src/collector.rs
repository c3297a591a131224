//! Garbage collection's clock, and the auditor that may stop it.

use crate::{MetaError, MetaHandle, backfill, paced::Paced};
use holdfast_boxed::boxed;
use holdfast_core::limits::COLLECT_STEPS_MAX;
use holdfast_meta_raft_machine::{
    audit::audit,
    command::{Command, Outcome, Request},
};
use std::time::Duration;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

/// The pause after an audit is this many times its duration, so a large state is not audited all the time.
const AUDIT_PAUSE_FACTOR: u32 = 30;

/// How often a follower looks whether it has become the leader, who audits.
const LEADER_PACE: Duration = Duration::from_secs(10);

/// The longest pause between audits.
const AUDIT_PAUSE_MAX: Duration = Duration::from_secs(7 * 24 * 60 * 60);

#[derive(Debug, Clone, Copy)]
pub struct CollectorConfig {
    /// How long what was removed stays, from removal to reuse.
    pub grace: Duration,
    /// The shortest pause between audits.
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

    /// Collects and audits for ever. The first audit begins as soon as the member leads. It also completes the node index,
    /// and settles clock jumps.
    ///
    /// # Errors
    /// Where the metadata service stops, or its store is damaged.
    #[boxed]
    pub async fn run(self) -> Result<(), MetaError> {
        let pace = (self.config.grace / 8).clamp(Duration::from_millis(200), Duration::from_secs(60));
        let collecting = async {
            let mut ticks = ticks(pace);
            loop {
                ticks.tick().await;
                passing(self.collect().await)?;
                passing(self.meta.settle_time().await)?;
            }
        };
        // An audit of much metadata takes hours, and has a view of its own: nothing waits for it.
        let auditing = async {
            loop {
                while !self.meta.leads() {
                    tokio::time::sleep(LEADER_PACE).await;
                }
                let began = Instant::now();
                passing(self.audit().await)?;
                let pause = (began.elapsed() * AUDIT_PAUSE_FACTOR).min(AUDIT_PAUSE_MAX);
                tokio::time::sleep(pause.max(self.config.audit_every)).await;
            }
        };
        tokio::select! {
            ended = collecting => ended,
            ended = auditing => ended,
            // The other two go on when this one has finished.
            Err(error) = backfill::index_nodes(&self.meta) => Err(error),
        }
    }

    /// Does all garbage collection that is due.
    async fn collect(&self) -> Result<(), MetaError> {
        let steps = COLLECT_STEPS_MAX;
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
            if done.steps < steps {
                return Ok(());
            }
        }
    }

    /// Counts all references on one view, off the runtime's threads.
    async fn audit(&self) -> Result<(), MetaError> {
        // The scan ends if this future is dropped.
        let (state, (_running, stop)) = (self.meta.state(), crossbeam_channel::bounded(0));
        let result =
            tokio::task::spawn_blocking(move || audit(&Paced { view: state.uncached_snapshot(), stop }));
        match result.await.map_err(|_| MetaError::Stopped)?? {
            Ok(audited) => {
                self.meta.metrics().audits.inc();
                tracing::debug!(?audited, "reference audit passed");
            }
            Err(mismatch) => {
                let reason = mismatch.0;
                tracing::error!(%reason, "reference audit found a wrong counter: garbage collection is stopped");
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
