//! Keeps hosts that follow different metadata from changing each other's disks.
//!
//! A recovered copy of a member has the certificates of the cluster that it was copied from. If that cluster still runs, each
//! would delete the other's shards, and replace its archive.

use holdfast_proto::{Call, call::Method};
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

/// The [epoch](holdfast_core::history) of the metadata that a host follows. Its calls carry it, and its server compares it.
#[derive(Clone, Default)]
pub struct Fence {
    /// One more than the epoch, or 0 while that is unknown.
    known: Arc<AtomicU64>,
}

impl Fence {
    pub fn set_epoch(&self, epoch: u64) {
        self.known.store(epoch.saturating_add(1), Ordering::Relaxed);
    }

    pub fn epoch(&self) -> Option<u64> {
        self.known.load(Ordering::Relaxed).checked_sub(1)
    }

    /// Older releases, pure gateways and recoveries send no epoch, and pass.
    pub(crate) fn refuses(&self, call: &Call) -> bool {
        let changes_disk = matches!(
            call.method,
            Some(
                Method::PutShard(_)
                    | Method::DeleteShards(_)
                    | Method::WriteRoot(_)
                    | Method::WritePartitionRoot(_)
            )
        );
        changes_disk && call.history_epoch.zip(self.epoch()).is_some_and(|(callers, own)| callers != own)
    }
}
