//! Checks that the serving metadata includes all that this host has seen, and keeps the marks on its disks current.

use super::{History, advice};
use crate::{cluster::watch::Watch, system::SystemError};
use futures::future::join_all;
use holdfast_core::{history::Marks, ids::PartitionId, roles::Role};
use holdfast_meta_raft_server::{Compared, Meta, MetaError};
use holdfast_net_timers::next_tick;
use holdfast_storage_node_server::{Device, DeviceSet};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::timeout;

/// The time between comparisons. A revert that loses only the changes of this period can go unnoticed.
const PACE: Duration = Duration::from_secs(1);

/// How long a comparison waits for a disk to take its marks.
const WRITE_WAIT: Duration = Duration::from_secs(1);

/// How long a stop waits for the last marks.
const STOP_WAIT: Duration = Duration::from_millis(700);

enum Outcome {
    Agreed(Compared),
    /// Only disks differ, and a recovery on another host may need to read them.
    DisksDiffer(SystemError),
    MustStop(SystemError),
}

impl History {
    /// Waits until the metadata includes what the disks have seen. Meanwhile they are not in service.
    ///
    /// # Errors
    /// If waiting cannot help.
    pub async fn until_agreed(&self, watch: &Watch) -> Result<(), SystemError> {
        loop {
            match self.compare(watch).await {
                Ok(Outcome::Agreed(_)) => return Ok(()),
                Ok(Outcome::DisksDiffer(_)) if watch.shelf.slots().is_none() => self.read_disks().await?,
                Ok(Outcome::DisksDiffer(error) | Outcome::MustStop(error)) => {
                    return stop(watch, error).await;
                }
                Err(error) if error.is_passing() => {}
                Err(error) => return Err(error.into()),
            }
            if self.state().halt.is_some() {
                watch.say_hello();
            }
            next_tick(PACE).await;
        }
    }

    /// Compares and marks until the future is dropped.
    ///
    /// # Errors
    /// If the histories differ. The host must stop.
    pub async fn follow(self: Arc<Self>, watch: Arc<Watch>) -> Result<(), SystemError> {
        for turn in 0.. {
            match self.compare(&watch).await {
                Ok(Outcome::Agreed(compared)) => mark(watch.shelf.all(), &compared, turn).await,
                Ok(Outcome::DisksDiffer(error) | Outcome::MustStop(error)) => {
                    return stop(&watch, error).await;
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot compare the history with the metadata; will retry")
                }
            }
            next_tick(PACE).await;
        }
        Ok(())
    }

    /// Marks the changes of the last moments before a stop, if the metadata still answers.
    pub async fn finish(&self, watch: &Watch) {
        let last = async {
            if let Ok(Outcome::Agreed(compared)) = self.compare(watch).await {
                mark(watch.shelf.all(), &compared, 0).await;
            }
        };
        let _no_quorum = timeout(STOP_WAIT, last).await;
    }

    async fn compare(&self, watch: &Watch) -> Result<Outcome, MetaError> {
        let (mut paths, in_service) =
            (watch.shelf.paths(), watch.shelf.slots().map(|slots| slots.in_service()));
        let disks = {
            let mut state = self.state();
            let open = in_service
                .iter()
                .flatten()
                .filter_map(|device| Some((paths.remove(&device.slot())?, device.marks())));
            state.disks.extend(open);
            state.disks.clone()
        };
        let members = self.member_marks()?;
        let all = disks.values().cloned().chain([members.clone()]).collect();
        let compared = Meta::Remote(watch.meta.clone()).compare_marks(all).await?;

        let in_member = compared.missing(&members);
        let in_disks = disks
            .iter()
            .filter_map(|(dir, marks)| Some((compared.missing(marks)?, dir.display().to_string())));
        let differing: Vec<_> =
            in_member.map(|seen| (seen, "its own metadata".to_owned())).into_iter().chain(in_disks).collect();
        let Some(seen) = differing.iter().map(|(seen, _)| *seen).max_by_key(|(_, mark)| mark.time_ms) else {
            let epoch = compared.current().epoch;
            // A pure gateway compares only at its start, so after a recovery it would send an old epoch.
            if self.config.roles.has(Role::Meta) || self.config.roles.has(Role::Storage) {
                watch.tls.fence.set_epoch(epoch);
            }
            self.publish(|state| (state.halt, state.agreed) = (None, Some((epoch, Instant::now()))));
            return Ok(Outcome::Agreed(compared));
        };
        let is_alone = watch.seen.load().hosts.iter().all(|(id, host)| *id == self.host || host.revoked);
        let conflict = if is_alone {
            advice::behind(&self.config, seen.0, ("", seen.1), true)
        } else {
            let parts = Vec::from_iter(differing.into_iter().map(|(_, part)| part)).join(", ");
            advice::forked(&self.config, seen, &parts, in_member.is_some())
        };
        let error = advice::refusal(&conflict);
        self.publish(|state| state.halt = Some(conflict));
        Ok(if is_alone || in_member.is_some() {
            Outcome::MustStop(error)
        } else {
            Outcome::DisksDiffer(error)
        })
    }
}

/// The last heartbeat carries the conflict, so that the status names it while the host is down.
async fn stop(watch: &Watch, error: SystemError) -> Result<(), SystemError> {
    watch.say_goodbye().await;
    Err(error)
}

/// Any one disk is enough as a witness, so they take turns. All get a new branch or epoch at once.
async fn mark(devices: Vec<Arc<Device>>, compared: &Compared, turn: usize) {
    let current = compared.current();
    let branches = |marks: &Marks| -> (u64, Vec<(PartitionId, u64)>) {
        (marks.epoch, marks.partitions.iter().map(|(id, mark)| (*id, mark.branch)).collect())
    };
    let (count, mut writes) = (devices.len(), Vec::new());
    for (number, device) in devices.into_iter().enumerate() {
        let known = device.marks();
        let next = known.advanced_to(&current);
        // A disk that has entered service during the comparison was not part of it.
        if next != known
            && compared.includes(&known)
            && (number == turn % count || branches(&next) != branches(&known))
        {
            writes.push(async move {
                if let Ok(Err(error)) = timeout(WRITE_WAIT, device.blocking(|device| device.keep_marks(next))).await {
                    tracing::debug!(device = %device.slot(), %error, "cannot save the history's marks; will retry");
                }
            });
        }
    }
    join_all(writes).await;
}
