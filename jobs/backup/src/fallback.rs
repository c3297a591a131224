//! Lets the pipeline read packs from the backup, and tells when a refill is complete.

use crate::{BackupError, Packs};
use futures::future::BoxFuture;
use holdfast_core::ids::{DeviceId, PackId, PartitionId};
use holdfast_gateway_pipeline::{BackupCopy, BackupMode, BackupSource, ReadFuture};
use holdfast_meta_raft_machine::{
    ask::{self, BackupPackAccess},
    backup::PackAccess,
    command::{BackupChange, Request},
    records::Duty,
};
use holdfast_meta_raft_server::{Meta, MetaError};
use std::{
    collections::BTreeSet,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// How long the backup's settings are cached.
const SETTINGS_CACHED_FOR: Duration = Duration::from_secs(3);

/// How often a lasting failure of the target is logged and reported. It is well below `BackupProblem::STALE_AFTER_MS`.
const REPORT_EVERY: Duration = Duration::from_secs(30);

/// Packs that [`is_refilled`] reads at a time.
const PAGE: u32 = 256;

#[derive(Default)]
struct State {
    /// The settings, and when they were read.
    access: Option<(Instant, Option<PackAccess>)>,
    /// The target, and the settings that it was opened with. It keeps its connections while they stay the same.
    opened: Option<(PackAccess, Packs)>,
    reported_at: Option<Instant>,
}

/// The source of packs that the devices cannot supply.
pub struct Fallback {
    meta: Meta,
    states: [Mutex<State>; PartitionId::COUNT],
}

impl Fallback {
    pub fn new(meta: Meta) -> Self {
        Self { meta, states: Default::default() }
    }

    fn state(&self, partition: PartitionId) -> MutexGuard<'_, State> {
        self.states[partition.number() as usize].lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn access(&self, partition: PartitionId) -> Result<Option<PackAccess>, MetaError> {
        let cached = self.state(partition).access.clone();
        if let Some((_, access)) = cached.filter(|(at, _)| at.elapsed() < SETTINGS_CACHED_FOR) {
            return Ok(access);
        }
        let access = match self.meta.partition(partition).ask(BackupPackAccess {}).await {
            // A member of an older release refuses the question, and has no backup.
            Err(MetaError::Refused(_)) => None,
            answer => answer?,
        };
        self.state(partition).access = Some((Instant::now(), access.clone()));
        Ok(access)
    }

    fn open(&self, partition: PartitionId, access: PackAccess) -> Result<Packs, BackupError> {
        let mut state = self.state(partition);
        if let Some((_, packs)) = state.opened.as_ref().filter(|(known, _)| *known == access) {
            return Ok(packs.clone());
        }
        let packs = Packs::of(&access, partition)?;
        state.opened = Some((access, packs.clone()));
        Ok(packs)
    }

    async fn fetch(&self, id: PackId) -> Result<BackupCopy, BackupError> {
        let Some(access) = self.access(id.partition()).await? else { return Ok(BackupCopy::Unavailable) };
        let packs = self.open(id.partition(), access)?;
        Ok(BackupCopy::Found(packs.get(id).await?))
    }

    /// Logs a failure of the target, and shows it in the backup's status.
    fn report(&self, partition: PartitionId, error: &BackupError) {
        let mut state = self.state(partition);
        if state.reported_at.is_some_and(|at| at.elapsed() < REPORT_EVERY) {
            return;
        }
        state.reported_at = Some(Instant::now());
        tracing::warn!(%error, "cannot fetch packs from the backup");
        let problem = BackupChange::Problem(format!("cannot fetch packs from the backup: {error}"));
        let submitted = self.meta.partition(partition).submit(vec![Request::idempotent(problem.into())]);
        tokio::spawn(async move {
            if let Err(error) = submitted.await {
                tracing::debug!(%error, "cannot report the backup's problem");
            }
        });
    }
}

impl BackupSource for Fallback {
    fn mode(&self, partition: PartitionId) -> ReadFuture<'_, Result<BackupMode, MetaError>> {
        Box::pin(async move {
            Ok(match self.access(partition).await? {
                None => BackupMode::Off,
                Some(access) if access.refilling => BackupMode::Refilling,
                Some(_) => BackupMode::On,
            })
        })
    }

    fn get(&self, id: PackId) -> BoxFuture<'_, BackupCopy> {
        Box::pin(async move {
            match self.fetch(id).await {
                Ok(copy) => copy,
                Err(error) if error.is_damage() => {
                    tracing::warn!(pack = %id, %error, "cannot fetch pack from the backup");
                    BackupCopy::Lost
                }
                Err(error) => {
                    if !error.is_routine() {
                        self.report(id.partition(), &error);
                    }
                    BackupCopy::Unavailable
                }
            }
        })
    }
}

/// Whether no pack waits for the refill any more. Retired groups stay on their removed devices for as long as one of
/// them has a lost pack, so only their other packs count.
///
/// # Errors
/// If the metadata does not answer.
pub async fn is_refilled(meta: &Meta) -> Result<bool, MetaError> {
    let topology = meta.shared_topology().await?;
    let removed = topology.devices.iter().filter(|(_, device)| device.duty == Duty::Removed);
    let removed: BTreeSet<DeviceId> = removed.map(|(id, _)| *id).collect();
    for (id, pg) in &topology.pgs {
        if !removed.iter().any(|device| pg.uses(*device)) {
            continue;
        }
        if *id >= id.pool().group(topology.layout(id.pool()).first) {
            return Ok(false);
        }
        let mut after = None;
        loop {
            let page = meta.ask(ask::Packs { pg: Some(*id), after, limit: PAGE }).await?;
            if page.iter().any(|(_, pack)| pack.needs_backup() && !pack.is_lost()) {
                return Ok(false);
            }
            if page.len() < PAGE as usize {
                break;
            }
            after = page.last().map(|(id, _)| *id);
        }
    }
    Ok(true)
}
