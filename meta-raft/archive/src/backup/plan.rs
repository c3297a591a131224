//! Chooses the checkpoint to restore, and the objects that have expired.

use super::CheckpointName;
use holdfast_meta_raft_machine::records::{BackupStream, Checkpoint, Generation};

/// Checkpoints that are kept for each snapshot. Only the last is needed; the others replace it if it is damaged.
const SPARE_CHECKPOINTS: usize = 6;

/// The checkpoint for a restore to the time `at`, or to the newest time. `checkpoints` has the last one of each snapshot.
///
/// If no checkpoint covers `at`, this is the newest one that ends before it.
pub fn choose(checkpoints: &[Checkpoint], at: Option<u64>) -> Option<&Checkpoint> {
    let Some(at) = at else {
        return checkpoints
            .iter()
            .max_by_key(|found| (found.generation, found.mark.index, found.snapshot.index));
    };
    let begun = checkpoints.iter().filter(|found| found.snapshot.time_ms <= at);
    begun.max_by_key(|found| (found.mark.time_ms.min(at), found.generation, found.snapshot.index))
}

/// The result of applying the retention to a target's checkpoints.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Expiry {
    /// These must be gone before anything else is deleted.
    pub checkpoints: Vec<CheckpointName>,
    /// The last checkpoint of each snapshot that stays, oldest first.
    pub retained: Vec<CheckpointName>,
    /// Packs that were deleted at or before this log entry are no longer needed.
    pub packs_upto: Option<u64>,
}

/// Keeps the snapshot of `current`, which is the recovery point, and each one that has a checkpoint within the retention.
pub fn plan_expiry(mut names: Vec<CheckpointName>, current: CheckpointName, retention_ms: u64) -> Expiry {
    let mut expiry = Expiry::default();
    if !names.contains(&current) {
        return expiry;
    }
    names.sort_unstable();
    for chain in names.chunk_by(CheckpointName::shares_snapshot) {
        let Some(&last) = chain.last() else { continue };
        let stays = last >= current || last.clock_ms.saturating_add(retention_ms) >= current.clock_ms;
        let spare = if stays { SPARE_CHECKPOINTS } else { 0 };
        let outdated = &chain[..chain.len().saturating_sub(spare)];
        expiry.checkpoints.extend(outdated.iter().filter(|name| **name < current));
        expiry.retained.extend(stays.then_some(last));
    }
    // Indexes of different generations cannot be compared, so packs wait until the earlier generations have expired.
    if expiry.retained.iter().all(|name| name.generation == current.generation) {
        expiry.packs_upto = expiry.retained.first().map(|name| name.snapshot_index);
    }
    expiry
}

/// Whether a retained checkpoint, or a later one, can need a piece. `retained` has those of [`Expiry::retained`].
pub fn is_piece_needed(
    retained: &[Checkpoint],
    generation: Generation,
    stream: BackupStream,
    number: u64,
) -> bool {
    let is_latest = retained.iter().all(|checkpoint| checkpoint.generation < generation);
    is_latest
        || retained.iter().filter(|checkpoint| checkpoint.generation == generation).any(|checkpoint| {
            stream.began >= checkpoint.snapshot.stream.began
                || checkpoint.logs.iter().any(|run| run.stream == stream && number >= run.first_piece)
        })
}
