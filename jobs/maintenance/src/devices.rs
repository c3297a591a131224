//! Devices that fail, vanish, come back, or are replaced.

use super::{Maintenance, reconcile::Extent};
use holdfast_core::ids::{DeviceId, Incarnation};
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::{
    cluster_version::REPLACEMENTS_EXPIRE,
    command::{Command, Request},
};
use holdfast_storage_node_server::{Device, DeviceError};
use std::{
    collections::BTreeSet,
    sync::{Arc, PoisonError},
    time::Instant,
};

/// Opens the device of a slot, and logs why it cannot.
pub type OpenDevice = Arc<dyn Fn(DeviceId) -> Result<Device, DeviceError> + Send + Sync>;

impl Maintenance {
    /// Takes a device out of service that is no longer what it was, and puts it back when it can be opened.
    pub(super) async fn watch_device(self, slot: DeviceId) -> Result<(), EngineError> {
        let slots = self.engine.devices();
        let is_in_place = match slots.local(slot) {
            Some(device) => {
                let checked = tokio::task::spawn_blocking(move || {
                    let is_in_place = device.is_in_place();
                    if is_in_place && let Err(error) = device.follow_up_faults() {
                        tracing::debug!(device = %slot, %error, "cannot write to a sick disk");
                    }
                    is_in_place
                });
                let checked = checked.await;
                Some(checked.map_err(|_| EngineError::ShuttingDown)?)
            }
            None => None,
        };
        if is_in_place == Some(false) {
            tracing::error!(device = %slot, "device out of service: its directory was emptied or replaced");
        }
        if is_in_place != Some(true) {
            slots.set(slot, None);
            self.note_out(slot, true);
            if is_in_place.is_some() || !self.put_back(slot).await? {
                return Ok(());
            }
        }
        self.note_out(slot, false);
        Ok(())
    }

    fn note_out(&self, slot: DeviceId, is_out: bool) {
        let mut out = self.out.lock().unwrap_or_else(PoisonError::into_inner);
        if is_out {
            out.insert(slot)
        } else {
            out.remove(&slot)
        };
        self.engine.metrics().devices_out.set(out.len() as i64);
    }

    async fn put_back(&self, slot: DeviceId) -> Result<bool, EngineError> {
        let open = self.config.open_device.clone();
        let opened =
            tokio::task::spawn_blocking(move || open(slot)).await.map_err(|_| EngineError::ShuttingDown)?;
        let Ok(device) = opened else { return Ok(false) };
        if !self.engine.meta().includes(&device.marks()).await? || !self.admit(&device).await? {
            return Ok(false);
        }
        self.engine.shared.placement.devices.set(slot, Some(device.clone()));
        tracing::warn!(device = %slot, "device back in service: missing shards will be rebuilt");
        self.reconcile(&Arc::new(device), Extent::Whole).await?;
        Ok(true)
    }

    /// Tells the metadata if another disk stands in the slot; whether it may.
    async fn admit(&self, device: &Device) -> Result<bool, EngineError> {
        let known = self.engine.meta().shared_topology().await?;
        let (slot, incarnation) = (device.slot(), device.incarnation());
        let replaced =
            known.devices.iter().any(|(id, record)| *id == slot && record.incarnation != incarnation);
        if replaced {
            tracing::warn!(device = %slot, %incarnation, "disk replaced: rebuilding the shards of the old disk");
            let command = Command::ReplaceDevice { id: slot, incarnation };
            if let Err(rejection) = self.engine.meta().request(Request::idempotent(command)).await?.accepted()
            {
                tracing::error!(device = %slot, %rejection, "the metadata service rejected the replacement disk for this device: the disk will not be used");
                return Ok(false);
            }
            self.engine.shared.placement.refresh().await?;
        }
        Ok(true)
    }

    /// Ends the permission to replace a device whose old disk stays in service. It would otherwise last until the day
    /// on which the disk is not mounted, and the empty mount point would be formatted.
    pub(super) async fn expire_replacements(&self) -> Result<(), EngineError> {
        let waiting = self.unreplaced().await?;
        let expired = {
            let mut since = self.unreplaced_since.lock().unwrap_or_else(PoisonError::into_inner);
            since.retain(|disk, _| waiting.contains(disk));
            let is_due = |disk: &_| {
                since.entry(*disk).or_insert_with(Instant::now).elapsed() >= self.config.replacement_period
            };
            Vec::from_iter(waiting.into_iter().filter(is_due))
        };
        if expired.is_empty() || !self.engine.meta().has_version(REPLACEMENTS_EXPIRE).await? {
            return Ok(());
        }
        for (id, incarnation) in expired {
            tracing::warn!(device = %id, "the disk was not swapped: its replacement must be confirmed again");
            self.engine
                .meta()
                .request(Request::idempotent(Command::ReplaceDevice { id, incarnation }))
                .await?;
        }
        Ok(())
    }

    /// This host's devices that are replaceable, and in service with their old disk.
    async fn unreplaced(&self) -> Result<BTreeSet<(DeviceId, Incarnation)>, EngineError> {
        let known = self.engine.meta().shared_topology().await?;
        let replaceable = known.devices.iter().filter(|(_, record)| record.replaceable);
        Ok(replaceable
            .map(|(id, record)| (*id, record.incarnation))
            .filter(|(id, old)| {
                self.engine.devices().local(*id).is_some_and(|disk| disk.incarnation() == *old)
            })
            .collect())
    }

    /// Admits the devices that a process starts with.
    ///
    /// # Errors
    /// Where the metadata service fails.
    pub async fn admit_all(&self) -> Result<(), EngineError> {
        for device in self.engine.shared.placement.devices.in_service() {
            if !self.admit(&device).await? {
                self.engine.shared.placement.devices.set(device.slot(), None);
            }
        }
        Ok(())
    }
}
