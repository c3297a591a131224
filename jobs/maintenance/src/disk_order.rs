//! Sorts the packs of a placement group as their shards lie on the disks.
//!
//! Pack ids are random. Disks append shards as they arrive, so all disks of a group have its packs in the order of their
//! writing, and those of one large upload side by side.

use holdfast_core::ids::PackId;
use holdfast_storage_node_server::DeviceAccess;
use holdfast_storage_node_store::ShardId;

const INVENTORY_PAGE: u32 = 4096;

/// Asks `device` when it got each of `packs`, which are sorted by id. Those that it does not report come first.
pub(super) async fn in_disk_order(device: &DeviceAccess, packs: Vec<PackId>) -> Vec<PackId> {
    let mut timed: Vec<(u64, PackId)> = packs.into_iter().map(|id| (0, id)).collect();
    let Some((&(_, first), &(_, last))) = timed.first().zip(timed.last()) else { return Vec::new() };
    let mut after = first.before().map(|pack| ShardId { pack, index: u8::MAX });
    while let Ok(page) = device.inventory(after, INVENTORY_PAGE).await {
        for shard in &page {
            if let Ok(at) = timed.binary_search_by_key(&shard.id.pack, |(_, id)| *id) {
                timed[at].0 = shard.written_ms;
            }
        }
        after = page.get(INVENTORY_PAGE as usize - 1).map(|shard| shard.id);
        if after.is_none_or(|shard| shard.pack >= last) {
            break;
        }
    }
    timed.sort_unstable();
    timed.into_iter().map(|(_, id)| id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::ids::{DeviceId, Epoch, Incarnation, PgId};
    use holdfast_storage_node_server::{Device, DeviceSeries, Flush};
    use holdfast_storage_node_store::{PutShard, WriteClass};

    #[tokio::test]
    async fn packs_come_in_the_order_of_their_writing() {
        let (dir, slot) = (tempfile::tempdir().expect("a directory"), DeviceId(1));
        let metrics = DeviceSeries::new(&prometheus::Registry::new()).expect("metrics").of(slot);
        let (device, _) =
            Device::open(dir.path(), "test", slot, Incarnation([1; 16]), metrics).expect("a disk");
        let pack = |number| PackId::new(PgId(1), [number; 12]);
        // More than a disk's queue holds, which background writes wait for.
        let puts = (1..=200).map(|number| {
            let (id, now_ms) = (ShardId { pack: pack(number), index: 0 }, 1000 - u64::from(number));
            let shard =
                PutShard { id, epoch: Epoch(1), class: WriteClass::Maintenance, now_ms, payload: "x".into() };
            device.put(shard, Flush::Deferred)
        });
        futures::future::try_join_all(puts).await.expect("all shards are stored");
        let device = DeviceAccess::Local(device.into());
        assert_eq!(in_disk_order(&device, [2, 7, 9, 250].map(pack).into()).await, [250, 9, 7, 2].map(pack));
    }
}
