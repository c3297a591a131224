//! Opens a host's devices, each once.
//!
//! Devices are opened before the metadata is reachable, because a recovery of the metadata reads them. They are put into
//! service as they are, once the metadata has confirmed them.

use super::disk_map::{absolute, dirs_of};
use crate::system::SystemError;
use futures::{
    FutureExt,
    future::{BoxFuture, Shared, join_all},
};
use holdfast_core::ids::{DeviceId, Incarnation};
use holdfast_server_config::{host::HostConfig, resources::Budgets};
use holdfast_storage_node_server::{
    Device, DeviceError, DeviceSeries, DiskMonitor, IndexOptions, Superblock,
};
use prometheus::Registry;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

/// How long the host's other roles wait for the devices.
const EARLY_WAIT: Duration = Duration::from_secs(5);

/// A device that is opened before the metadata is reachable.
struct Early {
    opening: Shared<BoxFuture<'static, ()>>,
    device: Option<Device>,
}

pub struct Opener {
    cluster: String,
    series: DeviceSeries,
    index: IndexOptions,
    /// By absolute directory.
    early: Mutex<BTreeMap<PathBuf, Early>>,
}

impl Opener {
    /// # Errors
    /// If the host's lists of directories cannot be read, or the devices' metrics exist already.
    pub fn new(
        config: &HostConfig,
        budgets: &Budgets,
        cluster: &str,
        registry: &Registry,
    ) -> Result<Self, SystemError> {
        let cache_bytes = budgets.index_cache as usize / dirs_of(config)?.len().max(1);
        let index = IndexOptions { dir: budgets.index_dir.clone(), cache_bytes };
        Ok(Self {
            cluster: cluster.to_owned(),
            series: DeviceSeries::new(registry)?,
            index,
            early: Mutex::default(),
        })
    }

    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    pub fn monitor(&self, slot: DeviceId) -> Arc<DiskMonitor> {
        self.series.monitor(slot)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<PathBuf, Early>> {
        self.early.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Opens the device in `dir`, and formats an empty directory. Blocks.
    ///
    /// # Errors
    /// As [`Device::open`].
    pub fn open(&self, dir: &Path, slot: DeviceId) -> Result<Device, DeviceError> {
        let (fresh, metrics) = (Incarnation(rand::random()), self.series.of(slot));
        let (device, found) = Device::open_with(dir, &self.cluster, slot, fresh, metrics, &self.index)?;
        tracing::debug!(
            device = %slot, shards = found.shards, reindexed = found.reindexed, recounted = found.recounted,
            "device opened"
        );
        Ok(device)
    }

    /// Begins to open all formatted devices of this cluster at the same time, and waits a moment for them.
    ///
    /// # Errors
    /// If the host's lists of directories cannot be read.
    pub async fn open_early(self: &Arc<Self>, config: &HostConfig) -> Result<(), SystemError> {
        let mut openings = Vec::new();
        for dir in dirs_of(config)? {
            // Locked until the entry exists, which the task fills.
            let mut early = self.lock();
            let (this, key) = (self.clone(), absolute(&dir));
            if early.contains_key(&key) {
                continue;
            }
            let task = tokio::task::spawn_blocking(move || this.open_formatted(&dir));
            let opening = task.map(drop).boxed().shared();
            openings.push(opening.clone());
            early.insert(key, Early { opening, device: None });
        }
        let _still_opening = tokio::time::timeout(EARLY_WAIT, join_all(openings)).await;
        Ok(())
    }

    fn open_formatted(&self, dir: &Path) {
        let found = Superblock::read(dir).ok().flatten();
        let Some(found) = found.filter(|found| found.cluster == self.cluster) else { return };
        match self.open(dir, found.slot) {
            Ok(device) => {
                if let Some(early) = self.lock().get_mut(&absolute(dir)) {
                    early.device = Some(device);
                }
            }
            Err(error) => tracing::error!(device = %found.slot, %error, "cannot open device"),
        }
    }

    /// The devices that were opened early and not taken yet.
    pub fn early(&self) -> Vec<Device> {
        self.lock().values().filter_map(|early| early.device.clone()).collect()
    }

    /// Waits until the early attempt to open `dir` has ended, if there is one.
    pub async fn wait_for_early(&self, dir: &Path) {
        let opening = self.lock().get(&absolute(dir)).map(|early| early.opening.clone());
        if let Some(opening) = opening {
            opening.await;
        }
    }

    pub fn take_early(&self, dir: &Path) -> Option<Device> {
        self.lock().get_mut(&absolute(dir))?.device.take()
    }

    /// Closes the devices that were not taken. Those that are still being opened are closed when that ends.
    pub fn close_early(&self) {
        self.lock().clear();
    }
}
