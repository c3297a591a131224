//! Starts the role `storage`: opens the disks, and runs their maintenance.

use super::Host;
use crate::{cluster::storage::Disks, system::SystemError};
use holdfast_gateway_pipeline::Engine;
use holdfast_net_timers::Ticker;
use holdfast_storage_node_maintenance::{Maintenance, MaintenanceConfig, OpenDevice};
use std::{sync::Arc, time::Duration};

/// A host whose disks are not open this long after its start sends heartbeats without them. Until then the others could take
/// its disks' last heartbeats for recent ones.
const EARLY_HEARTBEATS_AFTER: Duration = Duration::from_secs(5);

const RECONCILE_EVERY: Duration = Duration::from_secs(10 * 60);

impl Host {
    /// Opens the disks and serves their shards. The result opens a disk again after a failure.
    pub(super) async fn open_disks(&self) -> Result<OpenDevice, SystemError> {
        let (config, seen) = (self.config.clone(), self.watch.seen.clone());
        let (remote, disk_opener) = (self.remote.clone(), self.shelf.opener.clone());
        let disks = Arc::new(Disks::new(config, self.id, remote, seen, disk_opener)?);
        if self.single.as_ref().is_some_and(|single| single.accepts_lost()) {
            disks.replace_empty().await?;
        }
        let slots = tokio::select! {
            opened = disks.open_all() => opened?,
            never = self.watch.beat_from(self.started + EARLY_HEARTBEATS_AFTER) => match never {},
        };
        self.shelf.serve(slots, disks.clone());
        let open_device: OpenDevice = Arc::new(move |slot| disks.open(slot));
        Ok(open_device)
    }

    /// Looks after the host's devices and their packs.
    pub(super) async fn maintain(self, engine: Engine, open_device: OpenDevice) -> Result<(), SystemError> {
        let (history, shelf) = (self.history.clone(), self.shelf.clone());
        // A disk that is newer than the metadata stays out of service. The next comparison then stops the host, and says why.
        let open_device: OpenDevice = Arc::new(move |slot| {
            let device = open_device(slot)?;
            shelf.paths().remove(&slot).into_iter().for_each(|dir| history.note_disk(dir, device.marks()));
            Ok(device)
        });
        let config = MaintenanceConfig {
            open_device,
            scrub_period: self.config.scrub_period,
            reconcile_every: RECONCILE_EVERY,
            replacement_period: holdfast_core::limits::REPLACEMENT_PERIOD,
        };
        let maintenance = Maintenance::new(engine, config);
        let _set_before = self.watch.upkeep.set(maintenance.upkeep().clone());
        let mut ticks = Ticker::new(Duration::from_secs(1));
        while let Err(error) = maintenance.admit_all().await {
            tracing::warn!(%error, "cannot put the devices into service yet; will retry");
            ticks.tick().await;
        }
        self.maintenance.get_or_init(|| maintenance.clone());
        maintenance.run().await.map_err(SystemError::from)
    }
}
