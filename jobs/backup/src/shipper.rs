//! Uploads the queued packs of this host's placement groups.

use crate::{
    BackupError, Packs,
    pacer::{PACE, Pacer, QUICK_PACE},
    problems::Problems,
};
use futures::StreamExt;
use holdfast_boxed::boxed;
use holdfast_core::ids::{PackId, PartitionId, PgId};
use holdfast_gateway_pipeline::engine::{Engine, EngineError};
use holdfast_meta_raft_archive::backup::{CheckpointName, Name};
use holdfast_meta_raft_machine::{
    ask::{BackupPackAccess, BackupQueue, BackupReportNow, PackOf},
    backup::PackAccess,
    command::{BackupChange, Rejection, Request, Shipment},
    records::{BackupTarget, QueuedPack},
};
use holdfast_net_timers::next_tick;
use std::{collections::BTreeSet, time::Duration};
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep},
};

/// Packs in one page of the queue.
const PAGE: u32 = 512;

/// Uploads at once, and their size together in MiB. An upload holds its pack twice in memory.
const UPLOADS_MAX: usize = 24;
const UPLOADING_MIB_MAX: u32 = 40;

/// After this time the queue is read from its start again, so that a pack that failed does not wait for all later ones.
const PASS_MAX: Duration = Duration::from_secs(10);

/// Runs on every storage host.
#[derive(Clone)]
pub struct Shipper {
    engine: Engine,
    host: String,
    pacer: Pacer,
}

/// Ships under one version of the settings, and one set of placement groups.
struct Shipping<'a> {
    engine: &'a Engine,
    run: u64,
    packs: Packs,
    host: &'a str,
    /// The target's path, if it is one that each host mounts.
    directory: Option<&'a str>,
    groups: BTreeSet<PgId>,
    pacer: Pacer,
    memory: Semaphore,
}

impl Shipper {
    /// `host` is this host's name.
    pub fn new(engine: Engine, host: String) -> Self {
        Self { engine, host, pacer: Pacer::new(0) }
    }

    /// The shipper of another partition. It takes turns with this one under the bandwidth limit.
    #[must_use]
    pub fn in_partition(&self, id: PartitionId) -> Self {
        Self { engine: self.engine.in_partition(id), ..self.clone() }
    }

    /// Ships until the future is dropped.
    #[boxed]
    pub async fn run(self) {
        let (mut problems, mut run, mut pause) = (Problems::default(), None, PACE * 2);
        loop {
            let access = self.access().await.ok().flatten();
            // The leader claims the target within a moment after a run begins.
            let known = std::mem::replace(&mut run, access.as_ref().map(|access| access.run));
            pause = if known == run { (pause * 2).min(PACE * 2) } else { QUICK_PACE };
            let Some(access) = access.filter(|access| access.ships) else {
                next_tick(pause).await;
                continue;
            };
            let groups = self.engine.shared.placement.my_groups();
            let shipped = tokio::select! {
                shipped = self.ship(&access, groups.clone(), &mut problems) => shipped,
                () = self.changed(&access, &groups) => Ok(()),
            };
            if let Err(error) = shipped {
                sleep(problems.failed(self.engine.meta(), &error).await).await;
            }
        }
    }

    async fn access(&self) -> Result<Option<PackAccess>, BackupError> {
        Ok(self.engine.meta().ask(BackupPackAccess {}).await?)
    }

    /// Waits until the settings or this host's groups are different.
    async fn changed(&self, access: &PackAccess, groups: &BTreeSet<PgId>) {
        loop {
            next_tick(PACE).await;
            if self.access().await.is_ok_and(|now| now.as_ref() != Some(access))
                || self.engine.shared.placement.my_groups() != *groups
            {
                return;
            }
        }
    }

    /// Returns only if the target's address is not valid.
    async fn ship(
        &self,
        access: &PackAccess,
        groups: BTreeSet<PgId>,
        problems: &mut Problems,
    ) -> Result<(), BackupError> {
        // Hosts share the limit as they share the groups.
        let all = self.engine.shared.placement.table().len().max(1) as u64;
        let share = (access.bytes_per_s / all).saturating_mul(groups.len() as u64);
        let shipping = Shipping {
            engine: &self.engine,
            run: access.run,
            packs: Packs::of(access, self.engine.partition())?,
            host: &self.host,
            directory: match &access.target {
                BackupTarget::Directory { path } => Some(path),
                BackupTarget::S3 { .. } => None,
            },
            groups,
            pacer: self.pacer.at_rate(if access.bytes_per_s == 0 { 0 } else { share.max(1) }),
            memory: Semaphore::new(UPLOADING_MIB_MAX as usize),
        };
        // The scan may queue its first packs just after the first pass.
        let (mut floor, mut pause) = (0, QUICK_PACE);
        loop {
            match shipping.pass(&mut floor).await {
                Ok(is_busy) => {
                    problems.succeeded();
                    sleep(if is_busy { Duration::ZERO } else { pause }).await;
                    pause = (pause * 2).min(PACE);
                }
                Err(error) => sleep(problems.failed(self.engine.meta(), &error).await).await,
            }
        }
    }
}

impl Shipping<'_> {
    /// Goes through the queue from `floor`, below which it is empty. Returns whether more is waiting.
    async fn pass(&self, floor: &mut u64) -> Result<bool, BackupError> {
        let (start, began) = ((*floor, PackId([0; 16])), Instant::now());
        let (mut from, mut unreadable, mut shipped) = (start, None, 0);
        loop {
            let question = BackupQueue { groups: Some(self.groups.clone()), from, limit: PAGE };
            let page = self.engine.meta().ask(question).await?;
            if from == start {
                *floor = page.floor;
            }
            shipped += self.ship_page(page.packs, &mut unreadable).await?;
            match page.next {
                Some(_) if shipped > 0 && began.elapsed() > PASS_MAX => return Ok(true),
                Some(next) => from = next,
                None => return unreadable.map_or(Ok(shipped > 0 && began.elapsed() > PACE), Err),
            }
        }
    }

    /// Returns how many packs left the queue. A pack that cannot be read now holds up no other, and sets `unreadable`.
    async fn ship_page(
        &self,
        packs: Vec<QueuedPack>,
        unreadable: &mut Option<BackupError>,
    ) -> Result<usize, BackupError> {
        let uploads =
            futures::stream::iter(packs).map(|queued| async move { (queued, self.ship_pack(queued).await) });
        let mut uploads = uploads.buffer_unordered(UPLOADS_MAX);
        let (mut done, mut count, mut failure) = (Vec::new(), 0, None);
        let mut report_at = Instant::now() + PACE;
        loop {
            let has_ended = tokio::select! {
                next = uploads.next() => {
                    let has_ended = next.is_none();
                    match next {
                        Some((queued, Ok(shipment))) => done.push((queued.id, queued.index, shipment)),
                        Some((_, Err(error @ BackupError::Engine(_)))) => *unreadable = Some(error),
                        Some((_, Err(error))) => failure = Some(error),
                        None => {}
                    }
                    has_ended || failure.is_some()
                }
                () = tokio::time::sleep_until(report_at) => false,
            };
            if !has_ended && Instant::now() < report_at {
                continue;
            }
            if !done.is_empty() {
                self.check_mount().await?;
                count += done.len();
                let shipped = BackupChange::Shipped { run: self.run, packs: std::mem::take(&mut done) };
                let report = Request::idempotent(shipped.into());
                self.engine.meta().request(report).await?.accepted()?;
            }
            if has_ended {
                return failure.map_or(Ok(count), Err);
            }
            report_at = Instant::now() + PACE;
        }
    }

    /// Refuses to report packs that went to an outdated copy of the backup's directory.
    async fn check_mount(&self) -> Result<(), BackupError> {
        let Some(path) = self.directory else { return Ok(()) };
        let newest = async || {
            let report = self.engine.meta().ask(BackupReportNow {}).await?;
            Ok::<_, BackupError>(
                report.and_then(|report| report.progress.checkpoint).as_ref().map(CheckpointName::of),
            )
        };
        let Some(name) = newest().await? else { return Ok(()) };
        if self.packs.sees(Name::Checkpoint(name)).await? {
            return Ok(());
        }
        // The leader deletes a checkpoint after it has written the next.
        if newest().await? != Some(name) {
            return Err(Rejection::PreconditionFailed.into());
        }
        Err(BackupError::Refused(format!(
            "{path} on host {} lacks the newest checkpoint: check that every host mounts the same directory there",
            self.host
        )))
    }

    async fn ship_pack(&self, queued: QueuedPack) -> Result<Shipment, BackupError> {
        let QueuedPack { id, bytes, may_exist, .. } = queued;
        if may_exist && self.packs.has(id, bytes).await? {
            return Ok(Shipment::AlreadyThere);
        }
        let mib = (bytes.div_ceil(1 << 20) as u32).min(UPLOADING_MIB_MAX);
        let _memory = self.memory.acquire_many(mib).await.map_err(|_| EngineError::ShuttingDown)?;
        self.pacer.admit(bytes).await;
        // A pack that was deleted meanwhile is no longer in the queue, so its report changes nothing.
        let Some(pack) = self.engine.meta().ask(PackOf { id }).await? else {
            return Ok(Shipment::AlreadyThere);
        };
        match self.engine.shared.read_pack(id, &pack).await {
            Ok((data, _)) => self.packs.put(id, data).await.map(|()| Shipment::Uploaded),
            Err(EngineError::Unreadable(_))
                if pack.is_lost() && !self.engine.shared.placement.awaits_devices() =>
            {
                tracing::error!(pack = %id, "a pack was lost before it could be backed up");
                Ok(Shipment::Lost)
            }
            Err(error) => Err(error.into()),
        }
    }
}
