//! Opening, adding and adopting the devices of a storage node.

use super::{
    disk_map::{Added, DiskMap, absolute, assign, dirs_of, numbers_of, owned_by, owner_elsewhere},
    opener::Opener,
};
use crate::system::{SystemError, io_at, panicked, refuse};
use arc_swap::ArcSwap;
use futures::future::join_all;
use holdfast_core::ids::{DeviceId, HostId};
use holdfast_gateway_pipeline::DeviceSlots;
use holdfast_meta_raft_machine::{
    ask::Topology,
    command::{Command, Request},
    records::{DeviceSpec, Duty},
};
use holdfast_meta_raft_server::{Meta, RemoteMeta};
use holdfast_proto::DevicePath;
use holdfast_server_admin::submit;
use holdfast_server_config::host::HostConfig;
use holdfast_storage_node_server::{Device, DeviceError, DeviceSet, Superblock, ask_disks};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
    time::Duration,
};

/// How long the start waits for a known device. A slower one, such as one that rebuilds its index, joins when it is open.
const OPEN_WAIT: Duration = Duration::from_secs(45);

/// How often the start checks whether the disk that it waits for is hung.
const HUNG_POLL: Duration = Duration::from_millis(250);

/// The topology as it was last read.
pub type Seen = Arc<ArcSwap<Topology>>;

/// The host's devices as others reach them.
pub struct Shelf {
    slots: OnceLock<DeviceSlots>,
    disks: OnceLock<Arc<Disks>>,
    pub opener: Arc<Opener>,
}

impl Shelf {
    pub fn new(opener: Opener) -> Self {
        Self { slots: OnceLock::new(), disks: OnceLock::new(), opener: Arc::new(opener) }
    }

    /// The devices in service, once there are some.
    pub fn slots(&self) -> Option<&DeviceSlots> {
        self.slots.get()
    }

    /// The directory of each device, in service or not.
    pub fn paths(&self) -> BTreeMap<DeviceId, PathBuf> {
        self.disks.get().map(|disks| disks.dirs().clone()).unwrap_or_default()
    }

    /// Whether the disk of a device does not answer, be the device open or not.
    pub fn is_hung(&self, id: DeviceId) -> bool {
        self.opener.monitor(id).is_hung() || self.find(id, false).is_some_and(|device| device.hangs())
    }

    /// Why the last attempt to open a device failed, as heartbeats report it.
    pub fn open_error(&self, id: DeviceId) -> Option<DevicePath> {
        self.disks.get()?.open_errors().get(&id).cloned()
    }

    /// From now on these are in service.
    pub fn serve(&self, slots: DeviceSlots, disks: Arc<Disks>) {
        let _served_before = self.slots.set(slots);
        let _set_before = self.disks.set(disks);
    }

    /// See [`Disks::add`].
    ///
    /// # Errors
    /// As that, and where the host is not that far yet.
    pub async fn add_disk(&self, dir: &Path) -> Result<DeviceId, SystemError> {
        let (Some(disks), Some(slots)) = (self.disks.get().cloned(), self.slots.get().cloned()) else {
            return Err(SystemError::Cluster("the host is starting: try again".to_owned()));
        };
        // To its end, whether or not the operator waits for it.
        let dir = dir.to_owned();
        let added = tokio::spawn(async move { disks.add(&dir, &slots).await }).await;
        added.map_err(|error| SystemError::Cluster(error.to_string()))?
    }
}

impl DeviceSet for Shelf {
    fn find(&self, id: DeviceId, for_member: bool) -> Option<Arc<Device>> {
        match self.slots.get() {
            Some(slots) => slots.local(id),
            None if for_member => {
                self.opener.early().into_iter().find(|device| device.slot() == id).map(Arc::new)
            }
            None => None,
        }
    }

    fn all(&self) -> Vec<Arc<Device>> {
        match self.slots.get() {
            Some(slots) => {
                slots.in_service().into_iter().filter(|device| !self.is_hung(device.slot())).collect()
            }
            None => self.opener.early().into_iter().map(Arc::new).collect(),
        }
    }
}

/// The disks of a host: which directory is which device.
pub struct Disks {
    config: Arc<HostConfig>,
    host: HostId,
    meta: RemoteMeta,
    seen: Seen,
    opener: Arc<Opener>,
    dirs: Mutex<BTreeMap<DeviceId, PathBuf>>,
    open_errors: Mutex<BTreeMap<DeviceId, DevicePath>>,
    /// Held while a disk is added.
    adding: tokio::sync::Mutex<()>,
}

impl Disks {
    /// Finds out which directory is which device.
    ///
    /// # Errors
    /// If the host's lists of directories cannot be read.
    pub fn new(
        config: Arc<HostConfig>,
        host: HostId,
        meta: RemoteMeta,
        seen: Seen,
        opener: Arc<Opener>,
    ) -> Result<Self, SystemError> {
        let dirs = Mutex::new(assign(&config, opener.cluster(), host, &seen.load())?);
        let (open_errors, adding) = Default::default();
        Ok(Self { config, host, meta, seen, opener, dirs, open_errors, adding })
    }

    fn open_errors(&self) -> MutexGuard<'_, BTreeMap<DeviceId, DevicePath>> {
        self.open_errors.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn dirs(&self) -> MutexGuard<'_, BTreeMap<DeviceId, PathBuf>> {
        self.dirs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Opens the device of a slot, if the disk there is the one that is known.
    ///
    /// # Errors
    /// Where it is another, or cannot be opened.
    pub fn open(&self, slot: DeviceId) -> Result<Device, DeviceError> {
        let device = self.open_known(slot).inspect_err(|error| self.report(slot, error))?;
        self.open_errors().remove(&slot);
        Ok(device)
    }

    /// Keeps the error for the status. Opening is tried every second, so only a new error is logged.
    fn report(&self, slot: DeviceId, error: &DeviceError) {
        let misplaced = if let DeviceError::Misplaced { slot, .. } = error { Some(slot.0) } else { None };
        let report = DevicePath { error: error.to_string(), misplaced, ..DevicePath::default() };
        if self.open_errors().insert(slot, report.clone()) != Some(report) {
            tracing::error!(device = %slot, %error, "device out of service");
        }
    }

    fn open_known(&self, slot: DeviceId) -> Result<Device, DeviceError> {
        let dir = self.dirs().get(&slot).cloned().unwrap_or_default();
        let early = self.opener.take_early(&dir);
        let topology = self.seen.load();
        let record = topology.devices.iter().find(|(id, _)| *id == slot).map(|(_, device)| device);
        let found = self.opener.monitor(slot).track(|| Superblock::read(&dir))?;
        // An empty directory in the place of a known device may be a disk that is not mounted.
        if record.is_some_and(|record| !record.replaceable || record.duty == Duty::Removed) && found.is_none()
        {
            return Err(DeviceError::Empty { path: dir, slot });
        }
        if record.is_some()
            && found.is_none()
            && DiskMap::read(&self.config.data).is_ok_and(|map| map.is_unmounted(&self.config.data, &dir))
        {
            return Err(DeviceError::OnSystemDisk { path: dir, slot });
        }
        if let Some(found) = &found
            && let Some(host) = owner_elsewhere(self.host, &topology, found)
        {
            return Err(DeviceError::Misplaced { path: dir, slot: found.slot, host });
        }
        // A disk that was replaced, and comes back, is not the one that is known.
        if let (Some(record), Some(found)) = (record, found)
            && record.incarnation != found.incarnation
            && !record.replaceable
        {
            return Err(DeviceError::Another { path: dir, slot });
        }
        match early.filter(|device| device.slot() == slot && device.is_in_place() && !device.has_failed()) {
            Some(device) => Ok(device),
            None => self.opener.open(&dir, slot),
        }
    }

    /// Orders the replacement of every device whose directory is empty.
    ///
    /// # Errors
    /// If the metadata service fails.
    pub async fn replace_empty(&self) -> Result<(), SystemError> {
        let is_empty = |dir: &Path| Superblock::read(dir).is_ok_and(|found| found.is_none());
        let (ids, dirs): (Vec<_>, Vec<_>) = self.dirs().clone().into_iter().unzip();
        let empty = ids.into_iter().zip(ask_disks(&dirs, is_empty)).filter(|(_, empty)| *empty == Some(true));
        let orders = empty.map(|(id, _)| Request::idempotent(Command::AllowReplacement { id }));
        // A new device has no record yet, and needs no order.
        self.meta.submit(orders.collect()).await?;
        self.seen.store(self.meta.topology().await?);
        Ok(())
    }

    /// Takes over the devices that this host had before a reinstallation, also those that are missing now.
    async fn adopt_own_devices(&self) -> Result<(), SystemError> {
        let topology = self.seen.load_full();
        let own: BTreeSet<DeviceId> = owned_by(self.host, &topology)
            .filter(|(_, duty)| *duty != Duty::Removed)
            .map(|(id, _)| id)
            .collect();
        for (id, old) in topology.devices.iter().filter(|(id, old)| own.contains(id) && old.host != self.host)
        {
            let device =
                DeviceSpec { incarnation: old.incarnation, place: old.place.clone(), weight: old.weight };
            let adopt = Command::AddDevice { id: *id, host: self.host, device };
            self.meta.submit(vec![Request::idempotent(adopt)]).await?;
        }
        Ok(())
    }

    /// Opens all devices at the same time, and tells the metadata of new ones.
    ///
    /// # Errors
    /// Where the metadata refuses.
    pub async fn open_all(self: &Arc<Self>) -> Result<DeviceSlots, SystemError> {
        self.adopt_own_devices().await?;
        let seen = self.seen.load_full();
        let mine = seen.devices.iter().filter(|(_, device)| device.host == self.host);
        let known: BTreeSet<DeviceId> = mine.map(|(id, _)| *id).collect();
        let ids: Vec<DeviceId> = self.dirs().keys().copied().collect();
        let open = async |slot: &DeviceId| {
            let hung = async {
                while !self.opener.monitor(*slot).is_hung() {
                    tokio::time::sleep(HUNG_POLL).await;
                }
            };
            // A new device cannot join later, so it gets more time.
            let is_known = known.contains(slot);
            let opened = tokio::select! {
                opened = self.open_blocking(*slot) => opened,
                () = async {
                    if is_known {
                        let _hung_or_late = tokio::time::timeout(OPEN_WAIT, hung).await;
                    } else {
                        tokio::time::sleep(OPEN_WAIT).await;
                        hung.await;
                    }
                } => {
                    tracing::warn!(device = %slot, "device is slow to open: starting without it");
                    return Ok(None);
                }
            };
            Ok::<_, SystemError>(opened?.ok())
        };
        let opened = join_all(ids.iter().map(open)).await;
        self.opener.close_early();
        let mut slots = Vec::new();
        for (slot, device) in ids.into_iter().zip(opened) {
            let device = device?;
            let record = seen.devices.iter().find(|(id, _)| *id == slot).map(|(_, record)| record);
            let introduced = match &device {
                // A new disk for a device that was just adopted is admitted as any replacement is.
                Some(device) if record.is_some_and(|old| old.incarnation != device.incarnation()) => Ok(()),
                Some(device) if !known.contains(&slot) => self.introduce(device).await,
                None if record.is_none() => {
                    refuse("the new disk cannot be opened: fix it and restart the host")
                }
                Some(_) | None => Ok(()),
            };
            match introduced {
                Ok(()) => slots.push((slot, device)),
                Err(SystemError::Meta(error)) => return Err(error.into()),
                Err(error) => {
                    let path = self.dirs().remove(&slot).unwrap_or_default();
                    tracing::error!(device = %slot, path = %path.display(), %error, "ignoring a disk that cannot be added");
                }
            }
        }
        let open = slots.iter().filter_map(|(_, device)| device.as_ref());
        if let Err(error) = DiskMap::record(&self.config.data, &self.dirs(), open) {
            tracing::warn!(%error, "cannot save the list of device directories");
        }
        Ok(DeviceSlots::new(slots))
    }

    async fn open_blocking(
        self: &Arc<Self>,
        slot: DeviceId,
    ) -> Result<Result<Device, DeviceError>, SystemError> {
        let dir = self.dirs().get(&slot).cloned().unwrap_or_default();
        let (this, runtime) = (self.clone(), tokio::runtime::Handle::current());
        let opened = tokio::task::spawn_blocking(move || {
            // The early attempt may hang in this same read, before it knows which device to report.
            let read = this.opener.monitor(slot).track(|| Superblock::read(&dir));
            read.map_err(DeviceError::from).inspect_err(|error| this.report(slot, error))?;
            runtime.block_on(this.opener.wait_for_early(&dir));
            this.open(slot)
        })
        .await;
        opened.map_err(|error| SystemError::Cluster(error.to_string()))
    }

    /// Takes an empty directory for another device, and remembers it.
    ///
    /// # Errors
    /// Where it is not empty, is a device already, or cannot be used.
    pub async fn add(self: &Arc<Self>, dir: &Path, slots: &DeviceSlots) -> Result<DeviceId, SystemError> {
        let _alone = self.adding.lock().await;
        let shown = dir.display();
        if !dir.is_absolute() || !dir.is_dir() {
            return refuse(format!(
                "{shown} is not a directory on this host: give the absolute path of an existing directory"
            ));
        }
        let known = self.seen.load().devices.iter().map(|(id, _)| *id).collect::<BTreeSet<_>>();
        // What an earlier try has formatted, and the metadata was not told of, is gone on with.
        let begun = Superblock::read(dir).map_err(DeviceError::from)?;
        // So is a disk of this host whose directory was forgotten in a reinstallation.
        let forgotten = |id| {
            owned_by(self.host, &self.seen.load()).any(|(own, _)| own == id) && slots.local(id).is_none()
        };
        let ours = |found: &Superblock| {
            found.cluster == self.opener.cluster() && (!known.contains(&found.slot) || forgotten(found.slot))
        };
        if begun.as_ref().is_some_and(|found| !ours(found)) {
            return refuse(format!("{shown} is already a device: choose an empty directory"));
        }
        let mut taken = known.clone();
        let mut others = dirs_of(&self.config)?;
        others.retain(|other| other != dir);
        let found = tokio::task::spawn_blocking(move || ask_disks(&others, Superblock::read));
        taken.extend(found.await.map_err(panicked)?.into_iter().filter_map(|found| Some(found?.ok()??.slot)));
        let slot = {
            let mut dirs = self.dirs();
            let topology = self.seen.load();
            let is_removed = |id| owned_by(self.host, &topology).any(|device| device == (id, Duty::Removed));
            // A new disk may be mounted where a removed one was.
            dirs.retain(|id, other| absolute(other) != dir || !is_removed(*id));
            if let Some((id, _)) = dirs.iter().find(|(_, other)| absolute(other) == dir) {
                return refuse(format!(
                    "{shown} is already in the host's configuration as device {id}. If its disk is new, \
                     run \"holdfast device replace {id}\""
                ));
            }
            let free = || numbers_of(self.host).find(|id| !taken.contains(id) && !dirs.contains_key(id));
            let slot = begun.map(|found| found.slot).or_else(free);
            let Some(slot) = slot else {
                return refuse(
                    "the host has reached its limit of devices: add the disk to another host".to_owned(),
                );
            };
            dirs.insert(slot, dir.to_owned());
            slot
        };
        let added = async {
            let device = self.open_blocking(slot).await??;
            if !Meta::Remote(self.meta.clone()).includes(&device.marks()).await? {
                return refuse(format!(
                    "{shown} has seen changes that the metadata lacks: see docs/operations/virtual-machines.md, or empty it"
                ));
            }
            Added::insert(&self.config.data, dir)?;
            DiskMap::record(&self.config.data, &BTreeMap::from([(slot, dir.to_owned())]), [&device])?;
            self.introduce(&device).await?;
            Ok(device)
        };
        match added.await {
            Ok(device) => {
                slots.set(slot, Some(device));
                Ok(slot)
            }
            Err(error) => {
                self.dirs().remove(&slot);
                Err(error)
            }
        }
    }

    /// Tells the metadata of a new device.
    async fn introduce(&self, device: &Device) -> Result<(), SystemError> {
        let topology = self.seen.load_full();
        if topology.devices.iter().all(|(id, _)| *id != device.slot()) {
            holdfast_server_health::limits::check_new_device(&topology).map_err(SystemError::Cluster)?;
        }
        let space = device.space().map_err(io_at("reading the size of a device"))?;
        let spec = DeviceSpec {
            incarnation: device.incarnation(),
            place: self.config.place.clone(),
            // In GiB: a few bytes more or less move nothing.
            weight: (space.total >> 30).max(1),
        };
        let command = Command::AddDevice { id: device.slot(), host: self.host, device: spec };
        submit(&Meta::Remote(self.meta.clone()), command).await?;
        tracing::info!(device = %device.slot(), "device added to the cluster");
        Ok(())
    }
}
