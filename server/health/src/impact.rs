//! What would happen if hosts or devices were lost now.

use super::{Code, Facts, GroupState, Level, Reason, assess, some_of};
use crate::model::Groups;
use holdfast_core::ids::{DeviceId, HostId};
use holdfast_meta_raft_machine::{ask::Topology, records::Duty};
use holdfast_meta_raft_planner::room::missing_room;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use utoipa::ToSchema;

/// Hosts and devices that are assumed to be down.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Loss {
    pub hosts: BTreeSet<HostId>,
    pub devices: BTreeSet<DeviceId>,
    /// Those of `devices` that are only slow.
    slow: BTreeSet<DeviceId>,
}

impl Loss {
    /// Adds a host with its devices.
    pub fn add_host(&mut self, topology: &Topology, host: HostId) {
        self.hosts.insert(host);
        let devices = topology.devices.iter();
        let devices = devices.filter(|(_, device)| device.host == host && device.duty != Duty::Removed);
        self.devices.extend(devices.map(|(id, _)| *id));
    }

    /// Adds what `name` stands for: a host, a device ID, or a zone, rack or node by name or path.
    ///
    /// # Errors
    /// If the name is unknown or ambiguous.
    pub fn add_named(&mut self, topology: &Topology, name: &str) -> Result<(), String> {
        let hosts = || topology.hosts.iter().filter(|(_, host)| !host.revoked);
        if let Some((id, _)) = hosts().find(|(_, host)| host.name == name) {
            self.add_host(topology, *id);
            return Ok(());
        }
        if let Some((id, _)) = topology.devices.iter().find(|(id, _)| name.parse() == Ok(id.0)) {
            self.devices.insert(*id);
            return Ok(());
        }
        let mut paths = BTreeSet::new();
        let mut found = Vec::new();
        for (id, host) in hosts() {
            let place = &host.place;
            let rack = format!("{}/{}", place.zone, place.rack);
            let levels =
                [(place.zone.clone(), &place.zone), (rack, &place.rack), (place.to_string(), &place.node)];
            if let Some((path, _)) = levels.into_iter().find(|(path, short)| path == name || *short == name) {
                paths.insert(path);
                found.push(*id);
            }
        }
        match paths.len() {
            0 => Err(format!(
                "{name:?} is not a host, device, rack or zone: see `holdfast node list` and `holdfast device list`"
            )),
            1 => {
                found.into_iter().for_each(|id| self.add_host(topology, id));
                Ok(())
            }
            _ => Err(format!("{name:?} is ambiguous: use one of {}", some_of(paths))),
        }
    }

    /// Adds the slow devices, if others are lost. Requests would have to wait for them, and can time out.
    pub fn add_slow_devices(&mut self, facts: &Facts) {
        if self.devices.is_empty() {
            return;
        }
        let live = facts.liveness();
        for &(id, _) in &facts.topology.devices {
            let is_slow = live.is_up(id) && live.beat(id).is_some_and(|beat| beat.slow);
            if is_slow && self.devices.insert(id) {
                self.slow.insert(id);
            }
        }
    }

    /// Whether a group that cannot be read has shards on the lost devices. The loss has been applied to `facts`.
    pub fn is_in_unreadable_groups(&self, facts: &Facts) -> bool {
        let live = facts.liveness();
        let mut unreadable =
            facts.topology.pgs.iter().filter(|(id, pg)| live.group_state(*id, pg) == GroupState::Unreadable);
        unreadable.any(|(_, pg)| self.devices.iter().any(|id| pg.uses(*id)))
    }

    /// Marks the hosts and devices as stopped. The caller must count the damaged packs again.
    pub fn apply(&self, facts: &mut Facts) {
        for host in &mut facts.heartbeats.hosts {
            host.stopped |= self.hosts.contains(&HostId(host.host));
            // A slow sync outlasts the election timeout, so a quorum that needs this voter keeps no leader.
            for member in host.facts.iter_mut().flat_map(|facts| &mut facts.partitions) {
                member.hung |= member.slow_disk && member.voters.len() > 1;
            }
        }
        for device in &mut facts.heartbeats.devices {
            device.stopped |=
                device.beat.as_ref().is_some_and(|beat| self.devices.contains(&DeviceId(beat.device)));
        }
    }
}

/// The cluster right after a loss, before anything is rebuilt. Whatever is down already stays down.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Impact {
    /// Quorum, reads and writes would all continue.
    pub ok: bool,
    pub quorum: bool,
    /// Everything that is not already lost could be read.
    pub reads: bool,
    pub writes: bool,
    /// The hosts that are assumed to be down.
    pub hosts: Vec<String>,
    pub devices: Vec<u32>,
    pub groups: Groups,
    /// The bytes that the other devices lack for a rebuild; 0 if it fits.
    #[serde(default)]
    pub missing_room: u64,
    /// What would fail.
    pub reasons: Vec<Reason>,
}

impl Impact {
    /// Judges `facts`, to which `loss` has been applied.
    pub fn of(facts: &Facts, loss: &Loss) -> Self {
        let live = facts.liveness();
        let mut reasons = assess(facts).reasons;
        // Stopping a host does not make these worse.
        reasons.retain(|reason| {
            reason.level == Level::Critical
                && !matches!(
                    reason.code,
                    Code::DataLost | Code::CertificateExpired | Code::AcmeOverdue | Code::BackupSuperseded
                )
        });
        let voters = &facts.heartbeats.voters;
        let down = voters.iter().map(|id| HostId(*id)).filter(|id| !live.is_member_up(*id));
        let down: Vec<String> = down.map(|id| live.host_name(id)).collect();
        let up = Vec::from_iter(voters.iter().map(|id| HostId(*id)).filter(|id| live.is_member_up(*id)));
        let quorum = live.can_elect(&up, voters.len());
        if !quorum && 2 * up.len() > voters.len() {
            let names = some_of(up.iter().map(|id| live.host_name(*id)));
            let message =
                format!("no quorum: the metadata voters that are up cannot reach each other: {names}");
            reasons.insert(0, Reason::new(Code::NoQuorum, message, "check the network between them"));
        } else if !quorum {
            let (up, all) = (voters.len() - down.len(), voters.len());
            let message = format!("no quorum: {up} of {all} metadata voters are up; down: {}", some_of(down));
            reasons.insert(0, Reason::new(Code::NoQuorum, message, "see `holdfast meta members`"));
        }
        let none_of = |codes: &[Code]| !reasons.iter().any(|reason| codes.contains(&reason.code));
        let serves = none_of(&[Code::NoQuorum, Code::PartitionUnavailable, Code::NoGateway]);
        let reads = serves && none_of(&[Code::GroupsUnreadable, Code::PacksUnreadable]);
        let writes = serves && none_of(&[Code::WritesRefused, Code::MetadataFull, Code::NoPool]);
        let (ok, quorum) = (reads && writes, quorum && none_of(&[Code::PartitionUnavailable]));
        reasons.extend(loss.slow.iter().filter(|_| !ok).map(|id| {
            let message =
                format!("device {id} is slow and counts as down: requests that need it can time out");
            Reason { device: Some(id.0), ..Reason::new(Code::DeviceSlow, message, "see `holdfast status`") }
        }));
        Self {
            ok,
            quorum,
            reads,
            writes,
            hosts: loss.hosts.iter().map(|id| live.host_name(*id)).collect(),
            devices: loss.devices.iter().map(|id| id.0).collect(),
            groups: live.groups(),
            missing_room: missing_room(
                &facts.topology,
                &facts.spaces(),
                &live.unreachable().into_iter().collect(),
            ),
            reasons,
        }
    }
}
