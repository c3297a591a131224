//! Compares the target with the cluster, and has missing or damaged objects uploaded again.

use crate::{BackupError, coordinator::Steps, replay::PackListing};
use futures::{StreamExt, TryStreamExt};
use holdfast_core::ids::PackId;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_archive::backup::{CheckpointName, METADATA, Name};
use holdfast_meta_raft_machine::{
    ask::{BackupPackStates, Packs},
    backup::{PACKS_MAX, PackState},
    command::BackupStep,
    records::{BackupStream, Checkpoint, Verification, VerifyRequest},
};
use std::{collections::BTreeSet, ops::Range};

/// Packs that are downloaded, unless all are asked for. Of the recovery point's metadata, as many pieces are.
const SAMPLE: usize = 100;

const READS_AT_ONCE: usize = 8;

struct Verifier<'a> {
    steps: &'a Steps,
    read_all: bool,
    result: Verification,
    sample: Vec<PackId>,
}

/// Verifies the backup and records the result. `current` is the recovery point.
pub(crate) async fn run(
    steps: Steps,
    current: Checkpoint,
    request: Option<VerifyRequest>,
) -> Result<(), BackupError> {
    let mut verifier = Verifier {
        steps: &steps,
        read_all: request.is_some_and(|request| request.read_all),
        result: Verification { began_ms: unix_ms(), ..Verification::default() },
        sample: Vec::new(),
    };
    verifier.check_metadata(&current).await?;
    verifier.check_packs().await?;
    let result = Verification { ended_ms: unix_ms(), ..verifier.result };
    match &result.first_fault {
        Some(fault) => tracing::warn!(%fault, "the verification of the backup found faults"),
        None => tracing::info!(packs = result.packs, read = result.packs_read, "backup verified"),
    }
    steps.submit(BackupStep::Verified { result, request: request.map(|request| request.index) }).await
}

/// The streams of a checkpoint's snapshot and log, each with its pieces.
fn pieces_of(checkpoint: &Checkpoint) -> Vec<(BackupStream, Range<u64>)> {
    let logs = checkpoint.logs.iter().map(|run| (run.stream, run.first_piece..run.end_piece));
    std::iter::once((checkpoint.snapshot.stream, 0..checkpoint.snapshot.pieces)).chain(logs).collect()
}

fn names_of(checkpoint: &Checkpoint) -> Vec<Name> {
    let mut names = Vec::new();
    for (stream, numbers) in pieces_of(checkpoint) {
        names.extend(numbers.map(|number| Name::Piece(checkpoint.generation, stream, number)));
    }
    names
}

impl Verifier<'_> {
    fn fault(&mut self, error: &BackupError) {
        self.result.first_fault.get_or_insert_with(|| error.to_string());
    }

    /// Every piece of every retained snapshot and its log must be listed. Those of the recovery point are also read.
    async fn check_metadata(&mut self, current: &Checkpoint) -> Result<(), BackupError> {
        let repository = &self.steps.repository;
        let (catalog, name) = (repository.catalog().await?, CheckpointName::of(current));
        let listed: BTreeSet<Name> = repository.list(METADATA).map_ok(|(name, _)| name).try_collect().await?;
        let needed = names_of(current);
        let stride = if self.read_all { 1 } else { needed.len().div_ceil(SAMPLE).max(1) };
        let chosen = needed.iter().copied().skip(rand::random_range(0..stride)).step_by(stride);
        let reads = futures::stream::iter(Vec::from_iter(chosen)).map(|name| repository.read_piece(name));
        let mut results: Vec<_> =
            reads.buffer_unordered(READS_AT_ONCE).map(|read| read.map(drop)).collect().await;
        results.retain(|result| !matches!(result, Err(BackupError::Missing(_))));
        results.extend(
            needed.iter().filter(|name| !listed.contains(name)).map(|name| Err(BackupError::Missing(*name))),
        );
        results.push(repository.checkpoint(name).await.map(drop));
        for error in results.into_iter().filter_map(Result::err) {
            if !error.is_damage() {
                return Err(error);
            }
            self.result.metadata_damaged += 1;
            self.fault(&error);
        }
        let mut faults: Vec<_> =
            catalog.damaged.iter().map(|name| BackupError::Damaged(Name::Checkpoint(*name))).collect();
        for earlier in
            catalog.checkpoints.iter().filter(|other| !CheckpointName::of(other).shares_snapshot(&name))
        {
            faults.extend(
                names_of(earlier).into_iter().filter(|name| !listed.contains(name)).map(BackupError::Missing),
            );
        }
        self.result.history_damaged = faults.len() as u64;
        faults.iter().for_each(|error| self.fault(error));
        Ok(())
    }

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
