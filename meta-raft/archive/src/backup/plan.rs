//! Chooses the objects that have expired.

use super::CheckpointName;
use holdfast_meta_raft_machine::records::{BackupStream, Checkpoint, Generation};

/// Checkpoints that are kept for each snapshot. Only the last is needed; the others replace it if it is damaged.
const SPARE_CHECKPOINTS: usize = 6;

/// One checkpoint is also kept for each such time, or each eighth of the retention. Packs expire in these steps.
const STEP_MAX_MS: u64 = 60 * 60 * 1000;

/// The result of applying the retention to a target's checkpoints.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Expiry {
    /// These must be gone before anything else is deleted.
    pub checkpoints: Vec<CheckpointName>,
    /// The last checkpoint of each snapshot that stays, oldest first.
    pub retained: Vec<CheckpointName>,
    /// The times before this checkpoint have expired, although their snapshot stays.
    pub floor: Option<CheckpointName>,
    /// Packs that were deleted at or before this log entry are no longer needed.
    pub packs_upto: Option<u64>,
}

/// Keeps the snapshot of `current`, which is the recovery point, and each one that has a checkpoint within the retention.
/// Ages count from `clock_ms`, the metadata's clock, so a full target is freed although its recovery point stands still.
pub fn plan_expiry(
    mut names: Vec<CheckpointName>,
    current: CheckpointName,
    clock_ms: u64,
    retention_ms: u64,
) -> Expiry {
    let mut expiry = Expiry::default();
    if !names.contains(&current) {
        return expiry;
    }
    names.sort_unstable();
    let has_expired = |name: &CheckpointName| name.clock_ms.saturating_add(retention_ms) < clock_ms;
    let step = |name: &CheckpointName| name.clock_ms / (retention_ms / 8).clamp(1, STEP_MAX_MS);
    let mut floor = None;
    for chain in names.chunk_by(CheckpointName::shares_snapshot) {
        let Some(&last) = chain.last() else { continue };
        if last < current && has_expired(&last) {
            expiry.checkpoints.extend(chain);
            continue;
        }
        if expiry.retained.is_empty() {
            floor = chain.iter().copied().rfind(|name| name.index <= current.index && has_expired(name));
        }
        expiry.retained.push(last);
        let steps =
            chain[..chain.len().saturating_sub(SPARE_CHECKPOINTS)].chunk_by(|a, b| step(a) == step(b));
        let outdated = steps.flat_map(|names| &names[1..]);
        expiry.checkpoints.extend(outdated.filter(|name| **name < current && Some(**name) != floor));
    }
    // Indexes of different generations cannot be compared, so packs wait until the earlier generations have expired.
    if expiry.retained.iter().all(|name| name.generation == current.generation) {
        expiry.floor = floor;
        expiry.packs_upto =
            floor.map(|name| name.index).or(expiry.retained.first().map(|name| name.snapshot_index));
    }
    expiry.assert_keeps(current);
    expiry
}

impl Expiry {
    /// Asserts that nothing expires which the recovery point `current` needs.
    fn assert_keeps(&self, current: CheckpointName) {
        assert!(
            self.checkpoints.iter().all(|name| *name < current),
            "only checkpoints before the recovery point expire"
        );
        assert!(
            self.retained.iter().any(|name| name.shares_snapshot(&current)),
            "the snapshot of the recovery point is retained"
        );
        assert!(
            self.floor.is_none_or(|floor| !self.checkpoints.contains(&floor)),
            "the checkpoint of the earliest restorable time is kept"
        );
        assert!(
            self.packs_upto.is_none_or(|upto| upto <= current.index.max(current.snapshot_index)),
            "packs that were deleted after the recovery point are kept"
        );
    }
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
