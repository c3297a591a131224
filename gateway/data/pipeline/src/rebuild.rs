//! Rebuilds lost shards of a pack from the remaining ones, and writes them to disks.

use crate::engine::{EngineError, Shared};
use bytes::Bytes;
use futures::future::join_all;
use holdfast_core::ids::{DeviceId, Epoch, PackId};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::records::Pack;
use holdfast_storage_node_server::DeviceAccess;
use holdfast_storage_node_server::Flush;
use holdfast_storage_node_store::{PutShard, ShardError, ShardId, WriteClass};
use std::{collections::BTreeMap, sync::Arc};
use tokio::time::timeout;

impl Shared {
    /// Makes shards of a pack anew and writes them to devices, under `epoch`; the mask of those that are durable.
    pub async fn rebuild(
        self: &Arc<Self>,
        id: PackId,
        pack: &Pack,
        targets: Vec<(usize, DeviceAccess)>,
        epoch: Epoch,
    ) -> Result<u32, EngineError> {
        let wanted = targets.iter().fold(0, |mask, (index, _)| mask | 1 << index);
        let mut shards = self.compute_shards(id, pack, wanted, pack.profile.mask()).await?;
        let writes =
            targets.into_iter().filter_map(|(index, device)| {
                let (shard, payload) = (ShardId { pack: id, index: index as u8 }, shards.remove(&index)?);
                Some(async move {
                    u32::from(self.rewrite(device, shard, epoch, payload, Flush::Now).await) << index
                })
            });
        Ok(join_all(writes.collect::<Vec<_>>()).await.into_iter().fold(0, |mask, shard| mask | shard))
    }

    /// The mask of the `k` shards that a rebuild should read from `devices`. It takes sick, late and `spared` devices last.
    pub fn choose_sources(&self, pack: &Pack, devices: &[DeviceId], spared: &[DeviceId]) -> u32 {
        let is_readable = |index: &usize| {
            pack.missing >> index & 1 == 0 && self.placement.devices.get(devices[*index]).is_some()
        };
        let mut readable: Vec<usize> = (0..devices.len()).filter(is_readable).collect();
        readable.sort_by_cached_key(|index| {
            let device = devices[*index];
            (self.placement.is_sick(device), self.stragglers.contains(device), spared.contains(&device))
        });
        readable.iter().take(pack.profile.data()).fold(0, |mask, index| mask | 1 << index)
    }

    /// Computes the `wanted` shards of a pack from its verified content, by index. Shards other than the `sources` are read only
    /// if those fail or are late.
    pub async fn compute_shards(
        self: &Arc<Self>,
        id: PackId,
        pack: &Pack,
        wanted: u32,
        sources: u32,
    ) -> Result<BTreeMap<usize, Bytes>, EngineError> {
        let (data, _) = self.read_pack_sparing(id, pack, pack.profile.mask() & !sources).await?;
        let (k, shard_len) = (pack.profile.data(), pack.shard_len as usize);
        let inputs: Vec<&[u8]> = data.chunks_exact(shard_len).collect();
        let mut parity = Vec::new();
        if wanted >> k != 0 {
            parity = vec![vec![0; shard_len]; pack.profile.parity()];
            let mut outputs: Vec<&mut [u8]> = parity.iter_mut().map(Vec::as_mut_slice).collect();
            let pool = self.placement.pool_of(id.pg()).ok_or(EngineError::Unreadable(id))?;
            pool.code.encode(&inputs, &mut outputs).map_err(|_| EngineError::Unreadable(id))?;
        }
        let shard = |index: usize| match index.checked_sub(k) {
            // A slice would keep the whole pack in memory.
            None if wanted.count_ones() < k as u32 => Bytes::copy_from_slice(inputs[index]),
            None => data.slice_ref(inputs[index]),
            Some(row) => Bytes::from(std::mem::take(&mut parity[row])),
        };
        let indexes = (0..pack.profile.total()).filter(|index| wanted >> index & 1 == 1);
        Ok(indexes.clone().zip(indexes.map(shard)).collect())
    }

    /// Writes a shard, also where the device has another one of that name whose checksums are right; whether it is durable.
    pub async fn rewrite(
        &self,
        device: DeviceAccess,
        id: ShardId,
        epoch: Epoch,
        payload: Bytes,
        flush: Flush,
    ) -> bool {
        let put = PutShard { id, epoch, class: WriteClass::Maintenance, now_ms: unix_ms(), payload };
        match timeout(self.config.write_timeout, device.put(put, flush)).await {
            Ok(Ok(())) => return true,
            Ok(Err(error @ ShardError::StaleEpoch { .. })) => {
                tracing::debug!(pack = %id.pack, index = id.index, %error, "shard repair rejected: placement changed");
                if let Err(error) = self.placement.refresh().await {
                    tracing::debug!(%error, "cannot refresh the placement table");
                }
            }
            // The health names the disk. A warning for each shard and each retry would flood the log.
            Ok(Err(error @ ShardError::Full { .. })) => {
                tracing::debug!(pack = %id.pack, index = id.index, %error, "shard repair waits for space");
            }
            Ok(Err(error)) => {
                tracing::warn!(pack = %id.pack, index = id.index, %error, "shard repair failed");
            }
            Err(_) => {
                tracing::warn!(pack = %id.pack, index = id.index, "shard repair timed out");
            }
        }
        false
    }
}
