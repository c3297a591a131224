//! Keeps ids unique across a recovery. The lost history issued ids that gateways and clients still remember.
//!
//! A constant skip would repeat ids when one state is restored twice, so the counters continue from the wall clock.
//! Journal positions must have no gaps: the sync epoch covers them instead.

use super::{Step, Tx};
use crate::{audit_log, cluster_version, keys, query};
use holdfast_core::kv::View;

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

impl<V: View + ?Sized> Tx<'_, V> {
    /// Moves the counters past every value that the lost history can have used.
    pub(super) fn skip_counters(&mut self) -> Step<()> {
        if self.header.cluster_version < cluster_version::UNIQUE_IDS_AFTER_RECOVERY {
            return Ok(());
        }
        let (wall_ms, header) = (self.wall_ms, &mut self.header);
        // File shares take their numbers from the version counter.
        for counter in [&mut header.next_bucket, &mut header.next_node, &mut header.next_version] {
            *counter = skipped(*counter, wall_ms);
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
