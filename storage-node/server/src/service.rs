//! What a storage node answers to others.

use crate::{
    Device, Flush, Foreground,
    remote::{encode_page, failure_of, parse_name},
};
use bytes::Bytes;
use futures::future::BoxFuture;
use holdfast_core::{
    ids::{DeviceId, Epoch, PackId, PartitionId},
    roles::Role,
};
use holdfast_net::{Answer, Caller, Handler, at_once};
use holdfast_proto::{DeviceList, Done, Failure, call::Method, failure::Code, reply};
use holdfast_storage_node_store::{Checksums, PutShard, ReadOptions, ShardError, ShardId, WriteClass};
use std::sync::Arc;

/// Shards that one call lists, at most.
const LIST_MAX: u32 = 16_384;

/// Shards that one call preloads, at most.
const PRELOAD_MAX: usize = 64;

/// The devices of a host that are in service.
pub trait DeviceSet: Send + Sync {
    /// The device in a slot. A metadata member that recovers the cluster may read what is not in service yet.
    fn find(&self, id: DeviceId, for_member: bool) -> Option<Arc<Device>>;

    /// All devices, with those that are not in service yet.
    fn all(&self) -> Vec<Arc<Device>>;
}

/// A storage node's side of the network. It checks roles only: the host refuses revoked callers before it.
pub struct ShardService {
    devices: Arc<dyn DeviceSet>,
    foreground: Foreground,
}

impl ShardService {
    /// A service that counts in `foreground` what it does for clients.
    pub fn new(devices: Arc<dyn DeviceSet>, foreground: Foreground) -> Self {
        Self { devices, foreground }
    }

    fn readable(&self, id: u32, from: Caller) -> Result<Arc<Device>, Failure> {
        self.find(id, from.has(Role::Meta))
    }

    /// A device that is not in service may belong to a newer history than the caller's.
    fn writable(&self, id: u32) -> Result<Arc<Device>, Failure> {
        self.find(id, false)
    }

    fn find(&self, id: u32, for_member: bool) -> Result<Arc<Device>, Failure> {
        let absent = || Failure::new(Code::NoDevice, format!("device {id} is not in service on this host"));
        self.devices.find(DeviceId(id), for_member).ok_or_else(absent)
    }

    fn check(from: Caller, method: &Method) -> Result<(), Failure> {
        let allowed = match method {
            // Members archive the metadata, and find it again.
            Method::PutShard(_) | Method::ReadShard(_) => {
                from.has(Role::Gateway) || from.has(Role::Storage) || from.has(Role::Meta)
            }
            Method::DeleteShards(_) | Method::PreloadShards(_) => from.has(Role::Storage),
            Method::ListShards(_) => from.has(Role::Storage) || from.has(Role::Meta),
            Method::WriteRoot(_) | Method::WritePartitionRoot(_) => from.has(Role::Meta),
            Method::AcknowledgeReadErrors(_) => from.has(Role::Meta) || from.has(Role::Operator),
            // A root says nothing without the recovery key.
            Method::ReadRoot(_) | Method::ListDevices(_) => from.has(Role::Meta) || from.has(Role::Operator),
            Method::AddDisk(_)
            | Method::Admin(_)
            | Method::Inspect(_)
            | Method::CompareHistory(_)
            | Method::Setting(_)
            | Method::ReplaceIdentity(_)
            | Method::Submit(_)
            | Method::Ask(_)
            | Method::Raft(_)
            | Method::Partition(_)
            | Method::SnapshotPage(_)
            | Method::Join(_)
            | Method::Renew(_)
            | Method::Beat(_)
            | Method::Health(_)
            | Method::TransferLeader(_) => true,
        };
        if allowed {
            Ok(())
        } else {
            Err(Failure::new(Code::Denied, "the calling host's roles do not allow this shard request"))
        }
    }

    fn begin(
        &self,
        from: Caller,
        method: Method,
        payload: Bytes,
    ) -> Result<BoxFuture<'static, Answer>, Failure> {
        Self::check(from, &method)?;
        let bad = || Failure::new(Code::BadRequest, "the shard ID is malformed");
        let name = |pack: &[u8], index: u32| {
            let (pack, index) = (PackId::from_slice(pack), u8::try_from(index).ok());
            pack.zip(index).map(|(pack, index)| ShardId { pack, index }).ok_or_else(bad)
        };
        let parse = |shard: &Vec<u8>| parse_name(shard).ok_or_else(bad);
        match method {
            Method::PutShard(put) => {
                let device = self.writable(put.device)?;
                if !put.maintenance {
                    self.foreground.served();
                }
                let class = match (put.maintenance, put.reclaim) {
                    (false, _) => WriteClass::User,
                    (true, false) => WriteClass::Maintenance,
                    (true, true) => WriteClass::Reclaim,
                };
                let id = name(&put.pack, put.index)?;
                let shard = PutShard { id, epoch: Epoch(put.epoch), class, now_ms: put.now_ms, payload };
                let flush = if put.defer_flush { Flush::Deferred } else { Flush::Now };
                Ok(Box::pin(async move {
                    device.put(shard, flush).await.map_err(|error| failure_of(&error))?;
                    Ok((reply::Result::Done(Done {}), Bytes::new()))
                }))
            }
            Method::ReadShard(read) => {
                let device = self.readable(read.device, from)?;
                let id = name(&read.pack, read.index)?;
                // A host that keeps shards too reads them for its own work as well.
                if from.has(Role::Gateway) && !from.has(Role::Storage) {
                    self.foreground.served();
                }
                let checksums = if read.skip_checksums { Checksums::Skip } else { Checksums::Verify };
                let options = ReadOptions { checksums, prefetch: read.prefetch };
                Ok(blocking(device, move |device| device.read(id, read.offset, read.len, options)))
            }
            Method::PreloadShards(preload) => {
                let device = self.readable(preload.device, from)?;
                let shards = preload.shards.iter().take(PRELOAD_MAX).map(parse).collect::<Result<_, _>>()?;
                Ok(Box::pin(async move {
                    device.preload(shards).await.map_err(|error| failure_of(&error))?;
                    Ok((reply::Result::Done(Done {}), Bytes::new()))
                }))
            }
            Method::DeleteShards(delete) => {
                let device = self.writable(delete.device)?;
                let shards = delete.shards.iter().map(parse).collect::<Result<Vec<_>, _>>()?;
                Ok(blocking(device, move |device| device.delete(&shards).map(|()| Bytes::new())))
            }
            Method::AcknowledgeReadErrors(order) => {
                let device = self.writable(order.device)?;
                Ok(blocking(device, |device| device.acknowledge_read_errors().map(|()| Bytes::new())))
            }
            Method::ListDevices(_) => {
                let devices = self.devices.all().iter().map(|device| device.slot().0).collect();
                let list = reply::Result::Devices(DeviceList { devices });
                Ok(at_once(Ok((list, Bytes::new()))))
            }
            Method::ListShards(list) => {
                let device = self.readable(list.device, from)?;
                let after = match list.after.as_slice() {
                    [] => None,
                    name => Some(parse_name(name).ok_or_else(bad)?),
                };
                let limit = list.limit.min(LIST_MAX) as usize;
                Ok(blocking(device, move |device| {
                    device.inventory(after, limit).map(|page| encode_page(&page).into())
                }))
            }
            Method::WriteRoot(write) | Method::WritePartitionRoot(write) => {
                let partition = partition_of(write.partition)?;
                let device = self.writable(write.device)?;
                let version = (write.term, write.counter);
                Ok(blocking(device, move |device| {
                    device.write_root(partition, version, &payload).map(|()| Bytes::new())
                }))
            }
            Method::ReadRoot(read) => {
                let partition = partition_of(read.partition)?;
                let devices = self.devices.all();
                Ok(Box::pin(async move {
                    let newest = move || devices.iter().filter_map(|device| device.root(partition)).max();
                    let newest = tokio::task::spawn_blocking(newest).await;
                    let newest = newest.map_err(|error| Failure::new(Code::Internal, error.to_string()))?;
                    let (_, root) = newest.ok_or_else(|| {
                        Failure::new(
                            Code::NotFound,
                            "no device of this host has the metadata archive's root record",
                        )
                    })?;
                    Ok((reply::Result::Done(Done {}), root))
                }))
            }
            Method::AddDisk(_)
            | Method::Admin(_)
            | Method::Inspect(_)
            | Method::CompareHistory(_)
            | Method::Setting(_)
            | Method::ReplaceIdentity(_)
            | Method::Submit(_)
            | Method::Ask(_)
            | Method::Raft(_)
            | Method::Partition(_)
            | Method::SnapshotPage(_)
            | Method::Join(_)
            | Method::Renew(_)
            | Method::Beat(_)
            | Method::Health(_)
            | Method::TransferLeader(_) => {
                Err(Failure::new(Code::Unimplemented, "a storage node does not serve this request"))
            }
        }
    }
}

/// What a device answers; see [`Device::blocking`].
fn blocking(
    device: Arc<Device>,
    work: impl FnOnce(&Device) -> Result<Bytes, ShardError> + Send + 'static,
) -> BoxFuture<'static, Answer> {
    Box::pin(async move {
        let payload = device.blocking(work).await.map_err(|error| failure_of(&error))?;
        Ok((reply::Result::Done(Done {}), payload))
    })
}

impl Handler for ShardService {
    fn call(&self, from: Caller, method: Method, payload: Bytes) -> BoxFuture<'static, Answer> {
        self.begin(from, method, payload).unwrap_or_else(|failure| at_once(Err(failure)))
    }
}

fn partition_of(number: u32) -> Result<PartitionId, Failure> {
    PartitionId::new(number.into())
        .ok_or_else(|| Failure::new(Code::BadRequest, "there is no such partition"))
}
