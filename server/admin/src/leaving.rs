//! Checks before devices are drained, removed or replaced. They ask `what-if`.

use crate::{AdminError, Cluster, Code, error::fail};
use bytesize::ByteSize;
use holdfast_core::ids::DeviceId;
use holdfast_meta_raft_machine::records::Device;
use holdfast_server_health::{
    Facts,
    impact::{Impact, Loss},
};

/// How devices leave.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Leaving {
    /// They serve their shards until others have them.
    Drain,
    Removal,
    /// An empty disk takes the device's place.
    Replacement,
}

impl Cluster {
    /// Refuses if the devices have the last copies of some data, or if the others cannot take their shards or new ones.
    pub(crate) async fn check_leaving(
        &self,
        name: &str,
        devices: &[DeviceId],
        how: Leaving,
    ) -> Result<(), AdminError> {
        let mut loss = Loss::default();
        loss.devices.extend(devices.iter().filter(|id| self.holds_shards(**id)));
        if loss.devices.is_empty() {
            return Ok(());
        }
        let mut facts = self.facts().await?;
        let takes_writes = Impact::of(&facts, &Loss::default()).writes;
        // Replacing a disk that is down starts its rebuild, which protects the data of the other replacements.
        let is_repair = how == Leaving::Replacement && !devices.iter().any(|id| facts.liveness().is_up(*id));
        let impact = self.impact(&mut facts, &loss).await?;
        if how != Leaving::Drain {
            self.check_last_copies(name, facts, &loss, is_repair).await?;
        }
        if how == Leaving::Removal && takes_writes && !impact.writes {
            return fail(
                Code::Conflict,
                format!(
                    "writes would stop without {name}, because too few devices would take them. First add disks, or \
                     bring back those that are down. To go on regardless, pass --skip-checks"
                ),
            );
        }
        // The rebuild of a device that is out has begun, whatever this command does.
        let is_present =
            |(id, device): &(DeviceId, Device)| loss.devices.contains(id) && !device.duty.is_gone();
        if how != Leaving::Replacement
            && impact.missing_room > 0
            && self.topology.devices.iter().any(is_present)
        {
            return fail(
                Code::Conflict,
                format!(
                    "the other devices lack {} for the shards of {name}, so writes could stop. First add disks, bring back \
                     those that are down, or delete data. To go on regardless, pass --skip-checks",
                    ByteSize(impact.missing_room)
                ),
            );
        }
        Ok(())
    }

    /// `loss` has been applied to `facts`.
    async fn check_last_copies(
        &self,
        name: &str,
        mut facts: Facts,
        loss: &Loss,
        is_repair: bool,
    ) -> Result<(), AdminError> {
        // The disks of devices that await their replacement can be pulled at any moment.
        let mut awaited = Loss::default();
        let replaceable = self.topology.devices.iter().filter(|(_, device)| device.replaceable);
        awaited.devices.extend(replaceable.map(|(id, _)| *id));
        if !awaited.devices.is_empty() && !is_repair {
            self.impact(&mut facts, &awaited).await?;
        }
        let message = if facts.packs.blocked > 0 || loss.is_in_unreadable_groups(&facts) {
            format!(
                "{name} may have the last copies of some data, which is unreadable without it. Bring back the devices \
                 that are down, finish other replacements, and wait for the rebuild: see \"holdfast status\". If the \
                 data is lost already, pass --skip-checks"
            )
        } else if let Some(partition) = facts.partitions.silent.iter().next() {
            format!(
                "{name} may have the last copies of data in partition {partition}, which does not answer. Bring that \
                 back first: see \"holdfast status\". To go on regardless, pass --skip-checks"
            )
        } else {
            return Ok(());
        };
        fail(Code::Conflict, message)
    }
}
