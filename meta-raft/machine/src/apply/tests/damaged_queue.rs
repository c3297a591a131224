//! Garbage collection with a damaged queue.

use super::*;
use crate::records::{Record, SegmentUse};

#[test]
fn collection_stops_at_a_queued_segment_that_has_references() {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version: crate::CLUSTER_VERSION });
    let pack = machine.pack(PoolId::FIRST, &[(1, None)]);
    machine.run(0, Command::RegisterPack(pack));
    let (segment, register) = machine.segment(PoolId::FIRST, &[1]);
    machine.entry(0, vec![register]);
    let mut damage = holdfast_core::kv::Batch::default();
    damage.put(crate::keys::segment_use(segment.id), SegmentUse { refs: 1, zero_since_ms: None }.to_bytes());
    machine.store.write(&damage, Durability::Buffered).expect("memory writes");
    let outcome = machine.run(10 * GRACE_MS, Command::Collect { grace_ms: GRACE_MS, steps: 100 });
    assert!(format!("{outcome:?}").contains("queued and referenced"), "{outcome:?}");
    assert!(machine.store.get(&crate::keys::segment(segment.id)).expect("memory reads").is_some());
}
