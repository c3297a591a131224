//! Holds a partition's checkpoints back until the root's backup has the users and encryption keys that they can refer to.
//! The newest checkpoints of all partitions thus form a recovery point, without a comparison of clocks.

use crate::BackupError;
use holdfast_core::ids::PartitionId;
use holdfast_meta_raft_machine::{
    ask::{BackupStateNow, LookAt},
    command::{BackupChange, Rejection, Request},
};
use holdfast_meta_raft_server::{Meta, MetaHandle};
use std::collections::VecDeque;

/// Beyond this, the newest changes are merged.
const WAITING_MAX: usize = 1024;

#[derive(Default)]
pub(super) struct RootGate {
    /// The number of the identities' last change, and the partition's log index, at the last look.
    seen: Option<(u64, u64)>,
    /// The partition's entries from the first index on wait for the root's entry with the second.
    waiting: VecDeque<(u64, u64)>,
}

impl RootGate {
    /// The first entry that no checkpoint may include yet. `applied` was read before the call.
    pub async fn held_from(&mut self, root: &MetaHandle, applied: u64) -> Result<Option<u64>, BackupError> {
        let identities = root.ask(LookAt::identities()).await?.identities;
        let state =
            root.glance(&BackupStateNow { queued_from: u64::MAX })?.ok_or(Rejection::PreconditionFailed)?;
        let checkpoint = state.progress.checkpoint.filter(|last| state.backup.continues(last));
        Ok(self.observe(
            identities,
            applied,
            state.header.applied_index,
            checkpoint.map(|last| last.mark.index),
        ))
    }

    fn observe(
        &mut self,
        identities: u64,
        applied: u64,
        root_applied: u64,
        root_saved: Option<u64>,
    ) -> Option<u64> {
        let before = self.seen.replace((identities, applied));
        if before.is_none_or(|(known, _)| known != identities) {
            let merged = if self.waiting.len() < WAITING_MAX { None } else { self.waiting.pop_back() };
            let from = merged.map_or(before.map_or(0, |(_, index)| index + 1), |(from, _)| from);
            self.waiting.push_back((from, root_applied));
        }
        self.waiting.retain(|(_, needed)| Some(*needed) > root_saved);
        self.waiting.front().map(|(from, _)| *from)
    }
}

/// Asks the root for a checkpoint, unless one is requested.
pub(super) async fn hurry(root: &MetaHandle, meta: &Meta) -> Result<(), BackupError> {
    let state = root.glance(&BackupStateNow { queued_from: u64::MAX })?;
    if state.is_some_and(|state| state.progress.checkpoint_request.is_none()) {
        let request = Request::idempotent(BackupChange::RequestCheckpoint.into());
        meta.partition(PartitionId::ROOT).request(request).await?.accepted()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_entries_after_a_change_of_identities_wait_for_the_root() {
        let mut gate = RootGate::default();
        for (identities, applied, root_applied, root_saved, held) in [
            (1, 10, 100, None, Some(0)),
            (1, 20, 110, Some(100), None),
            (2, 30, 120, Some(100), Some(21)),
            (3, 40, 130, Some(119), Some(21)),
            (3, 50, 140, Some(120), Some(31)),
            (3, 60, 150, Some(130), None),
        ] {
            assert_eq!(gate.observe(identities, applied, root_applied, root_saved), held, "{applied}");
        }
    }
}
