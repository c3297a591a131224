//! Warnings before a cluster reaches a limit, and the refusal of hosts and devices beyond it.

use super::{Code, Facts, Liveness, Reason};
use bytesize::ByteSize;
use holdfast_core::{
    ids::HostId,
    limits::{DEVICES_MAX, HOSTS_MAX},
};
use holdfast_meta_raft_machine::{ask::Topology, records::Duty};
use holdfast_meta_raft_server::Room;
use holdfast_proto::HostFacts;

/// A limit is reported from this share of it on.
const NEAR_PERCENT: u64 = 80;

/// The metadata that one raft group is designed for. It is not enforced.
const METADATA_BYTES_MAX: u64 = 2_000_000_000_000;

/// A metadata disk is nearly full when the metadata cannot grow by a quarter, or by this many bytes, above the disk's reserve.
/// A tenth of the disk is always enough.
const GROWTH_MIN: u64 = 1 << 30;

fn is_near(used: u64, max: u64) -> bool {
    max > 0 && used.saturating_mul(100) >= max * NEAR_PERCENT
}

fn hosts(topology: &Topology) -> impl Iterator<Item = HostId> {
    topology.hosts.iter().filter(|(_, host)| !host.revoked).map(|(id, _)| *id)
}

fn count_devices(topology: &Topology) -> usize {
    topology.devices.iter().filter(|(_, device)| device.duty != Duty::Removed).count()
}

/// # Errors
/// With a message for the operator, if the cluster takes no further host.
pub fn check_new_host(topology: &Topology) -> Result<(), String> {
    if hosts(topology).count() < HOSTS_MAX {
        return Ok(());
    }
    Err(format!(
        "the cluster has reached its limit of {HOSTS_MAX} hosts: remove one, or start another cluster"
    ))
}

/// # Errors
/// With a message for the operator, if the cluster takes no further device.
pub fn check_new_device(topology: &Topology) -> Result<(), String> {
    if count_devices(topology) < DEVICES_MAX {
        return Ok(());
    }
    Err(format!(
        "the cluster has reached its limit of {DEVICES_MAX} devices: remove one, or start another cluster"
    ))
}

pub(super) fn check(facts: &Facts, live: &Liveness<'_>) -> Vec<Reason> {
    let topology = &facts.topology;
    let mut reasons = Vec::new();
    for (code, what, count, max) in [
        (Code::HostsNearLimit, "hosts", hosts(topology).count(), HOSTS_MAX),
        (Code::DevicesNearLimit, "devices", count_devices(topology), DEVICES_MAX),
    ] {
        if is_near(count as u64, max as u64) {
            let message = format!("the cluster has {count} of at most {max} {what}");
            reasons.push(Reason::new(
                code,
                message,
                format!("grow with larger {what}, or plan another cluster"),
            ));
        }
    }
    let mut metadata_bytes = 0;
    for id in hosts(topology).filter(|id| live.is_host_up(*id)) {
        let Some(own) = live.host_facts(id) else { continue };
        let name = live.host_name(id);
        // A disk that is full has its own reason.
        let has_room = live.host(id).is_some_and(|host| Room::from(host.meta_room) == Room::All);
        let found =
            [metadata_disk(&name, own).filter(|_| has_room), sync_connections(&name, own), spool(&name, own)];
        reasons.extend(found.into_iter().flatten().map(|reason| reason.on_host(&name)));
        metadata_bytes = own
            .partitions
            .iter()
            .map(|member| member.bytes)
            .fold(metadata_bytes.max(own.meta_bytes), u64::max);
    }
    if is_near(metadata_bytes, METADATA_BYTES_MAX) {
        let [size, max] = [metadata_bytes, METADATA_BYTES_MAX].map(ByteSize);
        let message = format!("the metadata takes {size}, and one Raft group is designed for {max}");
        let action = "expire old versions, create buckets of large objects with large chunks, or copy buckets to another partition";
        reasons.push(Reason::new(Code::MetadataNearLimit, message, action));
    }
    reasons
}

fn metadata_disk(name: &str, own: &HostFacts) -> Option<Reason> {
    let (total, free) = (own.meta_disk_total, own.meta_disk_free);
    let bytes = own.meta_bytes.max(own.partitions.iter().map(|member| member.bytes).sum());
    let margin = (bytes / 4).max(GROWTH_MIN).min(total / 10);
    (total > 0 && Room::on(total, free.saturating_sub(margin)) != Room::All).then(|| {
        let (free, total) = (ByteSize(free), ByteSize(total));
        let message = format!("the metadata disk of {name} is nearly full: {free} of {total} free");
        Reason::new(
            Code::MetadataDiskNearlyFull,
            message,
            "free space on the file system of its data directory",
        )
    })
}

fn sync_connections(name: &str, own: &HostFacts) -> Option<Reason> {
    let (used, max) = (own.sync_connections, own.sync_connections_max);
    is_near(used.into(), max.into()).then(|| {
        let message = format!("gateway {name} has {used} of at most {max} sync connections");
        Reason::new(Code::SyncConnectionsNearLimit, message, "raise its `sync_connections`, or add a gateway")
    })
}

fn spool(name: &str, own: &HostFacts) -> Option<Reason> {
    own.spool_full.then(|| {
        let message = format!("the spool of gateway {name} is full, so slow uploads can be cut off");
        Reason::new(Code::SpoolFull, message, "free space on the file system of its data directory")
    })
}
