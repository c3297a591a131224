//! Packs as devices have them, read without any metadata.

use bytes::Bytes;
use holdfast_core::{
    ids::{DeviceId, PackId, PartitionId},
    pack::Contents,
    profile::Profile,
};
use holdfast_erasure::ErasureCode;
use holdfast_gateway_pipeline::pack_io::whole_pack;
use holdfast_storage_node_server::DeviceAccess;
use holdfast_storage_node_store::{Inventory, ShardError, ShardId};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Lines of an inventory that are read at a time.
const PAGE: u32 = 8192;

/// Bytes of a shard, at most: those of a whole pack of one data shard.
const SHARD_MAX: u32 = 2 * holdfast_core::limits::PACK_BYTES as u32;

/// A shard on a device.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LooseShard {
    pub device: DeviceId,
    pub index: u8,
    pub len: u32,
}

/// A pack, and what there is of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoosePack {
    pub id: PackId,
    pub shards: Vec<LooseShard>,
}

/// Devices that can be read.
#[derive(Clone)]
pub struct LooseDevices {
    devices: BTreeMap<DeviceId, DeviceAccess>,
}

impl LooseDevices {
    pub fn new(devices: BTreeMap<DeviceId, DeviceAccess>) -> Self {
        Self { devices }
    }

    /// Leaves out the devices that cannot be asked now, and says which.
    pub async fn leave_out_absent(&mut self) -> Vec<(DeviceId, ShardError)> {
        let ask =
            self.devices.iter().map(async |(device, access)| (*device, access.inventory(None, 1).await));
        let answers = futures::future::join_all(ask).await;
        let absent = answers.into_iter().filter_map(|(device, answer)| Some((device, answer.err()?)));
        let absent: Vec<_> = absent.collect();
        absent.iter().for_each(|(device, _)| drop(self.devices.remove(device)));
        absent
    }

    /// What the devices have of a pack.
    ///
    /// # Errors
    /// Where one cannot be asked: what it has is not known then.
    pub async fn find(&self, id: PackId) -> Result<LoosePack, ShardError> {
        self.find_on(id, |_| true).await
    }

    /// As [`LooseDevices::find`], but asks only the devices that `is_asked` selects.
    ///
    /// # Errors
    /// As that.
    pub async fn find_on(
        &self,
        id: PackId,
        is_asked: impl Fn(DeviceId) -> bool,
    ) -> Result<LoosePack, ShardError> {
        let after = id.before().map(|pack| ShardId { pack, index: u8::MAX });
        let limit = holdfast_core::limits::SHARDS_MAX as u32;
        let ask =
            self.devices.iter().filter(|(device, _)| is_asked(**device)).map(async |(device, access)| {
                let lines = access.inventory(after, limit).await?;
                let mine = lines.into_iter().filter(|line| line.id.pack == id);
                Ok::<_, ShardError>(mine.map(|line| shard_of(*device, &line)).collect::<Vec<_>>())
            });
        Ok(LoosePack { id, shards: futures::future::try_join_all(ask).await?.concat() })
    }

    /// The bytes and the table of a pack with this profile, verified; `None` where too little of it can be read.
    pub async fn read(&self, pack: &LoosePack, profile: Profile) -> Option<(Bytes, Contents)> {
        let k = profile.data();
        // A shard of another length is of another life of the name, or damaged.
        let mut by_len: BTreeMap<u32, Vec<&LooseShard>> = BTreeMap::new();
        pack.shards.iter().for_each(|shard| by_len.entry(shard.len).or_default().push(shard));
        by_len.retain(|len, _| (1..=SHARD_MAX).contains(len));
        let (len, mut shards) = by_len.into_iter().max_by_key(|(_, shards)| shards.len())?;
        shards.sort_by_key(|shard| shard.index);
        let mut present: Vec<(usize, Bytes)> = Vec::new();
        while present.len() < k && !shards.is_empty() {
            // As many different shards as are still needed, all at once.
            let mut indexes: BTreeSet<usize> = present.iter().map(|(index, _)| *index).collect();
            shards.retain(|shard| !indexes.contains(&usize::from(shard.index)));
            let next =
                shards.extract_if(.., |shard| indexes.len() < k && indexes.insert(usize::from(shard.index)));
            let reads: Vec<_> = next.map(|shard| self.read_shard(pack.id, *shard)).collect();
            present.extend(futures::future::join_all(reads).await.into_iter().flatten());
        }
        present.sort_by_key(|(index, _)| *index);
        let inputs: Vec<(usize, &[u8])> = present.iter().map(|(index, bytes)| (*index, &bytes[..])).collect();
        let wanted: Vec<usize> = (0..k).collect();
        let mut whole = vec![0; k * len as usize];
        let mut out: Vec<&mut [u8]> = whole.chunks_exact_mut(len as usize).collect();
        ErasureCode::new(profile).reconstruct(&inputs, &wanted, &mut out).ok()?;
        whole_pack(pack.id, vec![Bytes::from(whole)])
    }

    async fn read_shard(
        &self,
        pack: PackId,
        LooseShard { device, index, len }: LooseShard,
    ) -> Option<(usize, Bytes)> {
        let read = self.devices.get(&device)?.read(ShardId { pack, index }, 0, len).await;
        let bytes =
            read.inspect_err(|error| tracing::warn!(%pack, index, %error, "cannot read shard")).ok()?;
        Some((usize::from(index), bytes))
    }

    /// The packs of one partition on all devices, in the order of their names.
    pub fn walk(&self, partition: PartitionId) -> Walk<'_> {
        let inventory = |(device, access)| {
            (device, Pages { access, partition, lines: VecDeque::new(), after: None, ended: false })
        };
        Walk { inventories: self.devices.iter().map(inventory).collect() }
    }

    /// The root records of a partition's archive, as the devices have them.
    ///
    /// # Errors
    /// If a device cannot be asked: it may have the newest.
    pub async fn roots(&self, partition: PartitionId) -> Result<Vec<Bytes>, ShardError> {
        let reads: Vec<_> = self.devices.values().map(|device| device.read_root(partition)).collect();
        Ok(futures::future::try_join_all(reads).await?.into_iter().flatten().collect())
    }

    pub fn ids(&self) -> impl Iterator<Item = DeviceId> {
        self.devices.keys().copied()
    }
}

fn shard_of(device: DeviceId, line: &Inventory) -> LooseShard {
    LooseShard { device, index: line.id.index, len: line.len }
}

/// A device's inventory, page by page.
struct Pages<'a> {
    access: &'a DeviceAccess,
    partition: PartitionId,
    lines: VecDeque<Inventory>,
    after: Option<ShardId>,
    ended: bool,
}

impl Pages<'_> {
    async fn head(&mut self) -> Result<Option<PackId>, ShardError> {
        while self.lines.is_empty() && !self.ended {
            let page = self.access.inventory(self.after, PAGE).await?;
            self.ended = page.len() < PAGE as usize;
            // A page that ends in another partition's group skips the rest of that group.
            let end_of_group =
                |id: ShardId| ShardId { pack: PackId::new(id.pack.pg(), [0xff; 12]), index: u8::MAX };
            let is_own = |line: &Inventory| line.id.pack.partition() == self.partition;
            self.after = page.last().map(|line| if is_own(line) { line.id } else { end_of_group(line.id) });
            self.lines = page.into_iter().filter(is_own).collect();
        }
        Ok(self.lines.front().map(|line| line.id.pack))
    }
}

/// A walk over all packs; see [`LooseDevices::walk`].
pub struct Walk<'a> {
    inventories: Vec<(&'a DeviceId, Pages<'a>)>,
}

impl Walk<'_> {
    /// The next pack.
    ///
    /// # Errors
    /// Where a device's inventory cannot be read: nothing can be said of what is missing then.
    pub async fn next(&mut self) -> Result<Option<LoosePack>, ShardError> {
        let mut least: Option<PackId> = None;
        for (_, pages) in &mut self.inventories {
            if let Some(head) = pages.head().await? {
                least = Some(least.map_or(head, |least| least.min(head)));
            }
        }
        let Some(id) = least else { return Ok(None) };
        let mut shards = Vec::new();
        for (device, pages) in &mut self.inventories {
            while pages.head().await? == Some(id) {
                shards.extend(pages.lines.pop_front().map(|line| shard_of(**device, &line)));
            }
        }
        Ok(Some(LoosePack { id, shards }))
    }
}
