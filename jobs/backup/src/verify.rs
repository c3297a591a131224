//! Compares the target with the cluster, and has missing or damaged objects uploaded again.

mod drill;

use crate::{BackupError, Catalog, coordinator::Steps, history::Listing, pack_listing::PackListing};
use futures::{StreamExt, TryStreamExt};
use holdfast_boxed::boxed;
use holdfast_core::ids::PackId;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_archive::backup::{Chain, CheckpointName, FLOORS, METADATA, Name};
use holdfast_meta_raft_machine::{
    ask::{BackupPackStates, Packs},
    backup::{PACKS_MAX, PackState},
    command::{BackupStep, Finding},
    records::{Checkpoint, Verification, VerifyRequest},
};
use std::collections::{BTreeMap, BTreeSet};

/// Packs that are downloaded, unless all are asked for. So are as many pieces of the metadata, except in a drill.
const SAMPLE: usize = 100;

const READS_AT_ONCE: usize = 8;

struct Verifier<'a> {
    steps: &'a Steps,
    read_all: bool,
    result: Verification,
    sample: Vec<PackId>,
    /// The recovery point.
    current: CheckpointName,
    /// The faults that cannot be repaired, and whether the recovery point has each.
    losses: BTreeMap<String, bool>,
    repaired: Option<BackupError>,
}

/// Verifies the backup and records the result. `current` is the recovery point. A drill also replays the metadata.
#[boxed]
pub(crate) async fn run(
    steps: Steps,
    current: Checkpoint,
    request: Option<VerifyRequest>,
    drills: bool,
) -> Result<(), BackupError> {
    let read_all = request.is_some_and(|request| request.read_all);
    let mut verifier = Verifier {
        steps: &steps,
        read_all,
        result: Verification { began_ms: unix_ms(), ..Verification::default() },
        sample: Vec::new(),
        current: CheckpointName::of(&current),
        losses: BTreeMap::new(),
        repaired: None,
    };
    steps.check_generation().await?;
    Listing::read(&steps).await?;
    let (catalog, drills) = (steps.repository.catalog().await?, drills || read_all);
    verifier.check_metadata(&catalog, drills).await?;
    verifier.check_packs().await?;
    let obstacle = if drills { verifier.drill(&catalog).await? } else { None };
    // On an exchanged disk, everything would seem lost.
    steps.check_generation().await?;
    if let Some(first) = verifier.losses.keys().next() {
        steps.report(Finding::Lost(format!("{first} (faults in all: {})", verifier.losses.len()))).await?;
    }
    let result = verifier.finish();
    if drills {
        let fault = obstacle.or(result.first_fault.clone().filter(|_| !result.is_clean()));
        steps.report(Finding::Drilled { fault }).await?;
    }
    match &result.first_fault {
        Some(fault) => tracing::warn!(%fault, "the verification of the backup found faults"),
        None => tracing::info!(packs = result.packs, read = result.packs_read, "backup verified"),
    }
    steps.submit(BackupStep::Verified { result, request: request.map(|request| request.index) }).await
}

impl Verifier<'_> {
    fn fault(&mut self, error: &BackupError) {
        self.result.first_fault.get_or_insert_with(|| error.to_string());
    }

    /// Records damage that nothing repairs, and passes other errors on.
    fn lose(&mut self, error: BackupError, is_current: bool) -> Result<(), BackupError> {
        if !error.is_damage() {
            return Err(error);
        }
        self.fault(&error);
        *self.losses.entry(error.to_string()).or_default() |= is_current;
        Ok(())
    }

    fn is_current(&self, chain: &Chain) -> bool {
        let name = CheckpointName::of(&chain.checkpoint);
        name > self.current || name.shares_snapshot(&self.current)
    }

    fn finish(self) -> Verification {
        let metadata_damaged = self.losses.values().filter(|is_current| **is_current).count() as u64;
        let repaired = self.repaired.map(|fault| format!("one of two copies was repaired: {fault}"));
        Verification {
            ended_ms: unix_ms(),
            metadata_damaged,
            history_damaged: self.losses.len() as u64 - metadata_damaged,
            first_fault: self.result.first_fault.or(repaired),
            ..self.result
        }
    }

    /// Both copies of every piece of every chain must be listed. The other objects and a sample of the pieces are also read.
    #[boxed]
    async fn check_metadata(&mut self, catalog: &Catalog, read_all: bool) -> Result<(), BackupError> {
        let repository = &self.steps.repository;
        self.repaired = self.steps.keep_keys().await?;
        self.steps.whole.keep_marker().await?;
        let listed = repository.list_copies(METADATA).await?;
        let stride = if read_all { 1 } else { listed[0].len().div_ceil(SAMPLE).max(1) };
        let is_chosen = |name: &Name| {
            rand::random_range(0..stride) == 0 || !listed.iter().all(|copy| copy.contains(name))
        };
        let mut needed =
            BTreeMap::from_iter(catalog.damaged.iter().map(|name| (Name::Checkpoint(*name), false)));
        for chain in &catalog.chains {
            let pieces = chain.log_pieces().into_iter().map(|(name, _)| name).chain(chain.snapshot_pieces());
            let names =
                pieces.filter(is_chosen).chain([Name::Checkpoint(CheckpointName::of(&chain.checkpoint))]);
            needed.extend(names.map(|name| (name, self.is_current(chain))));
        }
        needed.insert(Name::Checkpoint(self.current), true);
        // A restore can do without these.
        let mut names = BTreeSet::from_iter(repository.names(FLOORS).await?);
        names.extend(repository.generations().await?.into_iter().map(Name::Generation));
        names.extend(needed.keys());
        let repairs =
            futures::stream::iter(names).map(|name| async move { (name, repository.repair(name).await) });
        let mut repairs = repairs.buffer_unordered(READS_AT_ONCE);
        while let Some((name, result)) = repairs.next().await {
            match (result, needed.get(&name)) {
                (Ok(fault), _) => self.repaired = self.repaired.take().or(fault),
                (Err(error), None) if error.is_damage() => {}
                (Err(error), is_current) => self.lose(error, is_current == Some(&true))?,
            }
        }
        Ok(())
    }

    #[boxed]
    async fn check_packs(&mut self) -> Result<(), BackupError> {
        let steps = self.steps;
        let (mut listing, mut after) = (PackListing::new(&steps.repository), None);
        loop {
            let page = steps.meta.ask(Packs { pg: None, after, limit: PACKS_MAX as u32 }).await?;
            let Some((last, _)) = page.last() else { break };
            after = Some(*last);
            let (mut found, mut absent, mut extra) = (Vec::new(), Vec::new(), Vec::new());
            for (id, pack) in page {
                self.take_extra(&mut listing, Some(id), &mut extra).await?;
                match (listing.take(id, &pack), pack.needs_backup()) {
                    (true, true) => found.push(id),
                    (false, true) => absent.push((id, pack.bytes_without_parity())),
                    (_, false) => {}
                }
            }
            self.note_orphans(extra).await?;
            self.check_absent(absent).await?;
            self.check_found(found).await?;
        }
        let mut extra = Vec::new();
        self.take_extra(&mut listing, None, &mut extra).await?;
        self.note_orphans(extra).await?;
        let sample = std::mem::take(&mut self.sample);
        self.read(sample).await
    }

    /// Collects the listed packs below `end`, which the cluster did not have.
    async fn take_extra(
        &self,
        listing: &mut PackListing<'_>,
        end: Option<PackId>,
        extra: &mut Vec<PackId>,
    ) -> Result<(), BackupError> {
        while let Some(id) = listing.next_below(end).await? {
            extra.push(id);
            if extra.len() == PACKS_MAX {
                self.note_orphans(std::mem::take(extra)).await?;
            }
        }
        Ok(())
    }

    async fn in_state(&self, ids: Vec<PackId>, wanted: PackState) -> Result<Vec<PackId>, BackupError> {
        if ids.is_empty() {
            return Ok(ids);
        }
        let states = self.steps.meta.ask(BackupPackStates { ids: ids.clone() }).await?;
        Ok(ids.into_iter().zip(states).filter(|(_, state)| *state == wanted).map(|(id, _)| id).collect())
    }

    async fn note_orphans(&self, extra: Vec<PackId>) -> Result<(), BackupError> {
        let orphans = self.in_state(extra, PackState::Unknown).await?;
        if orphans.is_empty() { Ok(()) } else { self.steps.submit(BackupStep::Orphans(orphans)).await }
    }

    /// A pack that the listing lacks may be queued, or may have been shipped since.
    async fn check_absent(&mut self, absent: Vec<(PackId, u64)>) -> Result<(), BackupError> {
        let shipped = self.in_state(absent.iter().map(|(id, _)| *id).collect(), PackState::Shipped).await?;
        let packs = &self.steps.repository.packs();
        let absent: Vec<_> = absent.into_iter().filter(|(id, _)| shipped.binary_search(id).is_ok()).collect();
        let looks = futures::stream::iter(absent)
            .map(|(id, bytes)| async move { packs.has(id, bytes).await.map(|has| (!has).then_some(id)) });
        let missing: Vec<Option<PackId>> = looks.buffer_unordered(READS_AT_ONCE).try_collect().await?;
        let missing: Vec<PackId> = missing.into_iter().flatten().collect();
        let Some(first) = missing.first() else { return Ok(()) };
        self.fault(&BackupError::Missing(Name::Pack(*first)));
        self.result.packs_missing += missing.len() as u64;
        self.steps.submit(BackupStep::Requeue(missing)).await
    }

    /// Reads the packs, or keeps a uniform sample of them for the end.
    async fn check_found(&mut self, found: Vec<PackId>) -> Result<(), BackupError> {
        if self.read_all {
            self.result.packs += found.len() as u64;
            return self.read(found).await;
        }
        for id in found {
            self.result.packs += 1;
            if self.sample.len() < SAMPLE {
                self.sample.push(id);
            } else if let Some(slot) = self.sample.get_mut(rand::random_range(0..self.result.packs) as usize)
            {
                *slot = id;
            }
        }
        Ok(())
    }

    async fn read(&mut self, ids: Vec<PackId>) -> Result<(), BackupError> {
        let packs = &self.steps.repository.packs();
        let reads = futures::stream::iter(ids).map(|id| async move { (id, packs.get(id).await.map(drop)) });
        let (mut reads, mut damaged) = (reads.buffer_unordered(READS_AT_ONCE), Vec::new());
        while let Some((id, read)) = reads.next().await {
            self.result.packs_read += 1;
            match read {
                Ok(()) => {}
                Err(error) if error.is_damage() => {
                    self.fault(&error);
                    damaged.push(id);
                }
                Err(error) => return Err(error),
            }
        }
        self.result.packs_damaged += damaged.len() as u64;
        if damaged.is_empty() { Ok(()) } else { self.steps.submit(BackupStep::Requeue(damaged)).await }
    }
}
