//! Checks before devices are drained, removed or replaced. They ask `what-if`.

use crate::{AdminError, Cluster, Code, error::fail, view::COUNTED};
use bytesize::ByteSize;
use holdfast_core::ids::DeviceId;
use holdfast_server_health::{Facts, impact::Loss};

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
    /// Refuses if the devices have the last copies of some data, or if the others have no room for their shards.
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
        let impact = self.impact(&mut facts, &loss).await?;
        if how != Leaving::Drain && self.has_last_copies(&facts, &loss).await? {
            return fail(
                Code::Conflict,
                format!(
                    "{name} has the last copies of some data, which would be lost with it. Bring back the devices that \
                     are down, and wait for the rebuild: see \"holdfast status\". If the data is lost already, pass \
                     --skip-checks"
                ),
            );
        }
        // The rebuild of a device that is out has begun, whatever this command does.
        let is_present = |(id, device): &(DeviceId, holdfast_meta_raft_machine::records::Device)| {
            loss.devices.contains(id) && !device.duty.is_gone()
        };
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

    /// Whether data that is unreadable after the loss has shards on the lost devices.
    async fn has_last_copies(&self, after: &Facts, loss: &Loss) -> Result<bool, AdminError> {
        let (has_groups, mut others) = (loss.is_in_unreadable_groups(after), after.liveness().unreachable());
        if has_groups || after.packs.blocked == 0 {
            return Ok(has_groups);
        }
        others.retain(|id| !loss.devices.contains(id));
        Ok(Facts::count_packs(&self.metadata(), others, COUNTED).await?.blocked < after.packs.blocked)
    }
}
