//! Keeps ids unique across a recovery. The lost history issued ids that gateways and clients still remember.
//!
//! A constant skip would repeat ids when one state is restored twice, so the counters continue from the wall clock.
//! Journal positions must have no gaps: the sync epoch covers them instead.

use super::{Step, Tx};
use crate::{audit_log, cluster_version, keys, query};
use holdfast_core::{ids::PartitionId, kv::View};

/// Ids for each millisecond of the wall clock. No counter advances by a million a second, so none overtakes the clock.
const IDS_PER_MS: u64 = 1024;

/// The largest id that a clock gives, in the year 2109. Ids stay below 2^53, which JavaScript represents exactly.
const CLOCK_ID_MAX: u64 = 1 << 52;

/// The least skip if the clock is behind the counter.
const FALLBACK_SKIP: u64 = 1 << 36;

/// The value of `counter` after a recovery at `wall_ms`.
fn skipped(counter: u64, wall_ms: u64) -> u64 {
    let from_clock = wall_ms.saturating_mul(IDS_PER_MS);
    if counter < from_clock && from_clock <= CLOCK_ID_MAX {
        return from_clock;
    }
    // This clock is wrong, or an earlier one was. It still separates two restores of one state.
    counter.saturating_add(FALLBACK_SKIP + from_clock % FALLBACK_SKIP)
}

/// The same for the narrower range of a partition other than the root. From 2026 on, it lasts for more than a century.
fn skipped_in(partition: PartitionId, counter: u64, wall_ms: u64) -> u64 {
    const START_MS: u64 = 1_767_225_600_000;
    const IDS_PER_MS: u64 = 32;
    let (range, elapsed) =
        (partition.counters(), wall_ms.saturating_sub(START_MS).saturating_mul(IDS_PER_MS));
    let from_clock = range.start.saturating_add(elapsed);
    if counter < from_clock && elapsed < (range.end - range.start) / 4 * 3 {
        return from_clock;
    }
    counter + FALLBACK_SKIP + wall_ms.wrapping_mul(IDS_PER_MS) % FALLBACK_SKIP
}

impl<V: View + ?Sized> Tx<'_, V> {
    /// Moves the counters past every value that the lost history can have used.
    pub(super) fn skip_counters(&mut self) -> Step<()> {
        if self.header.cluster_version < cluster_version::UNIQUE_IDS_AFTER_RECOVERY {
            return Ok(());
        }
        let (partition, wall_ms, header) = (self.header.partition(), self.stamp_ms, &mut self.header);
        // File shares take their numbers from the version counter.
        for counter in [&mut header.next_bucket, &mut header.next_node, &mut header.next_version] {
            let next = if partition.is_root() {
                skipped(*counter, wall_ms)
            } else {
                skipped_in(partition, *counter, wall_ms)
            };
            assert!(next >= counter.saturating_add(1), "a recovery skips ids, whatever the clock says");
            *counter = next;
        }
        // The identity log has no entry for this step, so every gateway reads all identities again.
        let identities = skipped(query::identity_number(&self.kv)?, wall_ms);
        self.kv.put(keys::identity_number(), identities.to_be_bytes().to_vec());
        let mut audit = audit_log::state(&self.kv)?;
        audit.last_number = skipped(audit.last_number, wall_ms);
        self.write(keys::audit_state(), &audit);
        Ok(())
    }

    /// The number of a bucket configuration that this entry writes. Gateways validate their cached settings by it.
    /// Raft indexes repeat after a recovery, so the bucket counter is added: it only grows, and a recovery skips it.
    pub(super) fn config_number(&self) -> u64 {
        if self.header.cluster_version < cluster_version::UNIQUE_IDS_AFTER_RECOVERY {
            return self.index;
        }
        self.index.saturating_add(self.header.next_bucket)
    }
}
