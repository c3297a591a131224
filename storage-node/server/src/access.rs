//! A device as its users see it: in this process or behind the network.

use crate::{Device, Flush, RemoteDevice, background::PRELOAD_PATIENCE};
use bytes::Bytes;
use holdfast_core::ids::PartitionId;
use holdfast_net::{
    timing::Wait,
    trace::{Span, SpanKind},
};
use holdfast_storage_node_store::{Inventory, PutShard, ReadOptions, ShardError, ShardId};
use std::sync::Arc;
use tokio::time::timeout;

/// A device in service.
#[derive(Clone)]
pub enum DeviceAccess {
    Local(Arc<Device>),
    Remote(RemoteDevice),
}

impl DeviceAccess {
    fn span(&self, name: &'static str) -> Span {
        let id = match self {
            Self::Local(device) => device.slot,
            Self::Remote(device) => device.id,
        };
        Span::child(name, SpanKind::Client).waiting_for(Wait::Disk(id.0))
    }

    /// Stores a shard; durable when this returns.
    ///
    /// # Errors
    /// As the shard store's, and where the device cannot be reached.
    pub async fn put(&self, shard: PutShard, flush: Flush) -> Result<(), ShardError> {
        let span = self.span("shard write");
        span.set("holdfast.bytes", shard.payload.len() as i64);
        match self {
            Self::Local(device) => span.wrap(device.put(shard, flush)).await,
            Self::Remote(device) => span.wrap(device.put(shard, flush)).await,
        }
    }

    /// Reads and verifies a range of a shard.
    ///
    /// # Errors
    /// As the shard store's, and where the device cannot be reached.
    pub async fn read(&self, id: ShardId, offset: u32, len: u32) -> Result<Bytes, ShardError> {
        self.read_with(id, offset, len, ReadOptions::VERIFIED).await
    }

    /// As [`DeviceAccess::read`], but the caller chooses whether the bytes are verified.
    ///
    /// # Errors
    /// As [`DeviceAccess::read`].
    pub async fn read_with(
        &self,
        id: ShardId,
        offset: u32,
        len: u32,
        options: ReadOptions,
    ) -> Result<Bytes, ShardError> {
        let span = self.span("shard read");
        span.set("holdfast.bytes", i64::from(len));
        match self {
            Self::Local(device) => {
                span.wrap(device.blocking(move |device| device.read(id, offset, len, options))).await
            }
            Self::Remote(device) => span.wrap(device.read(id, offset, len, options)).await,
        }
    }

    /// Has the device load shards into its cache. This only affects speed, so it cannot fail, and older hosts refuse it.
    pub async fn preload(&self, shards: Vec<ShardId>) {
        let _only_advice = match self {
            Self::Local(device) => timeout(PRELOAD_PATIENCE, device.preload(shards)).await,
            Self::Remote(device) => timeout(PRELOAD_PATIENCE, device.preload(&shards)).await,
        };
    }

    /// Deletes shards, those that are there.
    ///
    /// # Errors
    /// As the shard store's, and where the device cannot be reached.
    pub async fn delete(&self, shards: Vec<ShardId>) -> Result<(), ShardError> {
        match self {
            Self::Local(device) => device.blocking(move |device| device.delete(&shards)).await,
            Self::Remote(device) => device.delete(shards).await,
        }
    }

    /// Up to `limit` shards behind one, in the order of packs.
    ///
    /// # Errors
    /// As the shard store's, and where the device cannot be reached.
    pub async fn inventory(&self, after: Option<ShardId>, limit: u32) -> Result<Vec<Inventory>, ShardError> {
        match self {
            Self::Local(device) => {
                device.blocking(move |device| device.inventory(after, limit as usize)).await
            }
            Self::Remote(device) => device.inventory(after, limit).await,
        }
    }

    /// Keeps a root of the metadata's archive, if it is newer than the device's; durable when this returns.
    ///
    /// # Errors
    /// Where the device cannot write it, or cannot be reached.
    pub async fn write_root(
        &self,
        partition: PartitionId,
        version: (u64, u64),
        root: Bytes,
    ) -> Result<(), ShardError> {
        match self {
            Self::Local(device) => {
                device.blocking(move |device| device.write_root(partition, version, &root)).await
            }
            Self::Remote(device) => device.write_root(partition, version, root).await,
        }
    }

    /// The root record of a partition's archive. Another host answers with the newest on any of its devices.
    ///
    /// # Errors
    /// If the device cannot be reached.
    pub async fn read_root(&self, partition: PartitionId) -> Result<Option<Bytes>, ShardError> {
        match self {
            Self::Local(device) => {
                device.blocking(move |device| Ok(device.root(partition).map(|(_, root)| root))).await
            }
            Self::Remote(device) => device.read_root(partition).await,
        }
    }

    /// Whether new data would be refused for want of room.
    pub fn nearly_full(&self) -> bool {
        match self {
            Self::Local(device) => device.nearly_full(),
            Self::Remote(device) => device.nearly_full(),
        }
    }

    /// Whether so much waits for the disk that more would be refused.
    pub fn is_backed_up(&self) -> bool {
        match self {
            Self::Local(device) => device.is_backed_up(),
            Self::Remote(device) => device.is_backed_up(),
        }
    }
}
