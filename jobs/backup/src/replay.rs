//! Rebuilds the metadata from a backup, and checks that the backup has its packs.

use crate::{BackupError, Repository};
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use holdfast_boxed::boxed;
use holdfast_core::{ids::PackId, kv::View};
use holdfast_meta_raft_archive::{
    Piece,
    backup::{CheckpointName, Name, OVERHEAD, PACKS},
};
use holdfast_meta_raft_machine::{
    backup::PACKS_MAX,
    command::LogEntry,
    query,
    records::{BackupStream, Checkpoint, Generation, Pack},
};
use holdfast_meta_raft_server::Restore;
use std::ops::Range;

/// Pieces that are downloaded at the same time. Each takes a few megabytes.
const PIECES_AT_ONCE: usize = 16;

/// Missing packs that a [`PackCheck`] names.
const NAMED_MAX: usize = 10;

/// The times that a backup can restore.
#[derive(Debug, Default)]
pub struct Catalog {
    /// The last readable checkpoint of each snapshot, oldest first.
    pub checkpoints: Vec<Checkpoint>,
    /// Damaged checkpoints that are newer than their snapshot's last readable one.
    pub damaged: Vec<CheckpointName>,
}

/// How far a replay went.
#[derive(Debug, Clone, Copy)]
pub struct Replayed {
    pub index: u64,
    /// Every change that was acknowledged before this time is restored.
    pub time_ms: u64,
}

/// The packs that a restored state needs, compared with the target's listing.
#[derive(Debug, Default)]
pub struct PackCheck {
    pub packs: u64,
    pub bytes: u64,
    /// Absent, or of the wrong size.
    pub missing: u64,
    pub first_missing: Vec<PackId>,
}

/// Walks the target's packs beside the cluster's, which come in the same order.
pub(crate) struct PackListing<'a> {
    listed: BoxStream<'a, Result<(Name, u64), BackupError>>,
    /// An object that was read ahead.
    ahead: Option<(PackId, u64)>,
}

impl<'a> PackListing<'a> {
    pub fn new(repository: &'a Repository) -> Self {
        Self { listed: repository.list(PACKS).fuse().boxed(), ahead: None }
    }

    /// The next listed pack below `end`, or below no bound.
    pub async fn next_below(&mut self, end: Option<PackId>) -> Result<Option<PackId>, BackupError> {
        while self.ahead.is_none() {
            let Some((name, bytes)) = self.listed.try_next().await? else { return Ok(None) };
            if let Name::Pack(id) = name {
                self.ahead = Some((id, bytes));
            }
        }
        Ok(self.ahead.take_if(|(id, _)| end.is_none_or(|end| *id < end)).map(|(id, _)| id))
    }

    /// Whether the pack is listed with the right size. [`Self::next_below`] must have returned `None` for it.
    pub fn take(&mut self, id: PackId, pack: &Pack) -> bool {
        let listed = self.ahead.take_if(|(listed, _)| *listed == id);
        listed.is_some_and(|(_, bytes)| bytes == pack.bytes_without_parity() + OVERHEAD)
    }
}

impl Repository {
    /// # Errors
    /// If the target fails.
    #[boxed]
    pub async fn catalog(&self) -> Result<Catalog, BackupError> {
        let (mut catalog, names) = (Catalog::default(), self.checkpoint_names().await?);
        for chain in Vec::from_iter(names.chunk_by(CheckpointName::shares_snapshot)) {
            for name in chain.iter().rev() {
                match self.checkpoint(*name).await {
                    Ok(checkpoint) => {
                        catalog.checkpoints.push(checkpoint);
                        break;
                    }
                    // It has expired since the listing.
                    Err(BackupError::Missing(_)) => {}
                    Err(BackupError::Damaged(_)) => catalog.damaged.push(*name),
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(catalog)
    }

    fn pieces(
        &self,
        generation: Generation,
        stream: BackupStream,
        numbers: Range<u64>,
    ) -> BoxStream<'_, Result<Piece, BackupError>> {
        let pieces = futures::stream::iter(numbers)
            .map(move |number| self.read_piece(Name::Piece(generation, stream, number)));
        pieces.buffered(PIECES_AT_ONCE).boxed()
    }

    /// Replays the checkpoint's snapshot, and its log up to the time `at` or to its end.
    ///
    /// # Errors
    /// If a piece is missing or damaged, or the result is not the state that was backed up. `restore` must be discarded then.
    #[boxed]
    pub async fn replay(
        &self,
        checkpoint: &Checkpoint,
        at: Option<u64>,
        restore: &mut Restore,
    ) -> Result<Replayed, BackupError> {
        let Checkpoint { generation, snapshot, mark, .. } = *checkpoint;
        let inconsistent = |text: String| Err(BackupError::Inconsistent(text));
        let mut pieces = self.pieces(generation, snapshot.stream, 0..snapshot.pieces);
        while let Some(piece) = pieces.try_next().await? {
            let Piece::State(records) = piece else {
                return inconsistent("the snapshot has log entries".into());
            };
            restore.records(records)?;
        }
        if restore.settle()? != snapshot.index {
            return inconsistent(format!("the snapshot does not end at entry {}", snapshot.index));
        }
        restore.saw_term(checkpoint.term);
        // A whole checkpoint is restored by index, so a wrong clock in one entry cannot end it early.
        let at = at.filter(|at| *at < mark.time_ms);
        for run in &checkpoint.logs {
            let mut pieces = self.pieces(generation, run.stream, run.first_piece..run.end_piece);
            while restore.applied() < run.last_index {
                let Some(Piece::Log(entries)) = pieces.try_next().await? else {
                    return inconsistent(format!("the log ends after entry {}", restore.applied()));
                };
                for entry in entries.into_iter().filter(|entry| entry.index <= run.last_index) {
                    if let Some(time_ms) = at.filter(|_| entry.index > snapshot.index)
                        && LogEntry::from_bytes(&entry.data).is_ok_and(|entry| entry.stamp_ms > time_ms)
                    {
                        return Ok(Replayed { index: restore.applied(), time_ms });
                    }
                    if !restore.entry(entry.index, entry.term, &entry.data)? {
                        return inconsistent(format!("the log has a gap after entry {}", restore.applied()));
                    }
                }
            }
        }
        let header = query::header(restore.state())?.unwrap_or_default();
        if (header.applied_index, header.state_hash) != (mark.index, mark.state_hash) {
            return inconsistent(format!("the replay does not give the state that entry {} had", mark.index));
        }
        Ok(Replayed { index: mark.index, time_ms: at.unwrap_or(mark.time_ms) })
    }

    /// Compares the packs that `state` needs with the target's listing.
    ///
    /// # Errors
    /// If the target fails, or the state cannot be read.
    #[boxed]
    pub async fn check_packs(&self, state: &(dyn View + Sync)) -> Result<PackCheck, BackupError> {
        let (mut check, mut listing, mut after) = (PackCheck::default(), PackListing::new(self), None);
        loop {
            let page = query::packs(state, None, after, PACKS_MAX)?;
            let Some((last, _)) = page.last() else { return Ok(check) };
            after = Some(*last);
            for (id, pack) in page {
                if !pack.needs_backup() {
                    continue;
                }
                while listing.next_below(Some(id)).await?.is_some() {}
                check.packs += 1;
                check.bytes += pack.bytes_without_parity();
                if !listing.take(id, &pack) {
                    check.missing += 1;
                    check.first_missing.extend((check.first_missing.len() < NAMED_MAX).then_some(id));
                }
            }
        }
    }
}
