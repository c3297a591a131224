//! Rebuilds lost shards of a pack from the remaining ones, and writes them to disks.

use crate::engine::{EngineError, Shared};
use bytes::Bytes;
use futures::future::join_all;
use holdfast_core::ids::{Epoch, PackId};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::records::Pack;
use holdfast_storage_node_server::DeviceAccess;
use holdfast_storage_node_server::Flush;
use holdfast_storage_node_store::{PutShard, ShardError, ShardId, WriteClass};
use std::sync::Arc;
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
        let (data, _) = self.read_pack(id, pack).await?;
        let (k, shard_len) = (pack.profile.data(), pack.shard_len as usize);
        let mut parity = vec![vec![0; shard_len]; pack.profile.parity()];
        let inputs: Vec<&[u8]> = data.chunks_exact(shard_len).collect();
        let mut outputs: Vec<&mut [u8]> = parity.iter_mut().map(Vec::as_mut_slice).collect();
        let pool = self.placement.pool_of(id.pg()).ok_or(EngineError::Unreadable(id))?;
        pool.code.encode(&inputs, &mut outputs).map_err(|_| EngineError::Unreadable(id))?;
        let mut writes = Vec::new();
        for (index, device) in targets {
            let payload = match index.checked_sub(k) {
                None => data.slice(index * shard_len..(index + 1) * shard_len),
                Some(row) => Bytes::from(std::mem::take(&mut parity[row])),
            };
            let shard = ShardId { pack: id, index: index as u8 };
            writes.push(async move { u32::from(self.rewrite(device, shard, epoch, payload).await) << index });
        }
        Ok(join_all(writes).await.into_iter().fold(0, |mask, shard| mask | shard))
    }

    /// Writes a shard, also where the device has another one of that name whose checksums are right; whether it is durable.
    pub async fn rewrite(&self, device: DeviceAccess, id: ShardId, epoch: Epoch, payload: Bytes) -> bool {
        let put = PutShard { id, epoch, class: WriteClass::Maintenance, now_ms: unix_ms(), payload };
        match timeout(self.config.write_timeout, device.put(put, Flush::Now)).await {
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
