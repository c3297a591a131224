//! What is said of a cluster: the JSON of the command line and of the HTTP API.

use crate::{Health, capacity::Capacity};
use holdfast_meta_raft_machine::{ask::Backlog, records::Job};
use holdfast_proto::{HealthNow, JobBytes};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The cluster's health.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, ToSchema)]
pub struct Status {
    /// The cluster's name for itself.
    pub cluster: String,
    /// The level (ok, warning or critical) and its reasons.
    pub health: Health,
    /// There are no problems. Warnings that cost no redundancy, such as mixed versions, leave it true.
    pub healthy: bool,
    pub problems: Vec<String>,
    /// The host that leads the metadata; 0 where there is none.
    pub leader: u64,
    pub voters: Vec<u64>,
    pub learners: Vec<u64>,
    pub members_down: usize,
    /// Any so many more hosts may go down now, and reads, writes and the quorum go on. Null from older servers.
    pub hosts_may_be_down: Option<usize>,
    /// The pool's erasure profile, K+M.
    pub profile: Option<String>,
    /// The failure domain that it survives the loss of one of.
    pub domain: Option<String>,
    pub groups: Groups,
    pub degraded_packs: usize,
    /// Degraded packs that are lost, or that need a device that is down.
    pub unreadable_packs: u64,
    pub capacity: Capacity,
    /// How many more shards the most endangered pack can lose.
    pub worst_spare: Option<u8>,
    /// What the data's durability is computed to be.
    pub durability: Option<String>,
    pub devices: Vec<Device>,
    pub jobs: Vec<JobStatus>,
    /// Bytes of shards.
    pub live: u64,
    /// Bytes free on the devices' file systems.
    pub free: u64,
    /// What was committed before is in the metadata's archive: milliseconds since 1970; 0 where nothing is.
    pub archived_until_ms: u64,
    /// The backup to a second site.
    #[serde(default)]
    pub backup: crate::backup::BackupStatus,
    /// Why garbage collection is stopped, where it is.
    pub collection_stopped: Option<String>,
    pub cluster_version: u32,
}

/// How many placement groups are how.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct Groups {
    pub clean: usize,
    /// Packs are on their way to other devices.
    pub moving: usize,
    /// A device is down or out, and the data can lose another.
    pub degraded: usize,
    /// Not one more device may be lost.
    pub at_risk: usize,
    /// Fewer shards can be reached than reading needs.
    pub unreadable: usize,
}

impl std::fmt::Display for Groups {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { clean, moving, degraded, at_risk, unreadable } = self;
        write!(
            f,
            "{clean} clean, {moving} moving, {degraded} degraded, {at_risk} at risk, {unreadable} unreadable"
        )
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Device {
    pub device: u32,
    pub host: Option<String>,
    /// Its directory on the host, if the host has reported it.
    pub path: Option<String>,
    /// zone/rack/node
    pub place: String,
    /// serving, draining, out or removed
    pub duty: String,
    /// It was heard of a moment ago.
    pub up: bool,
    /// Nothing is on it, and nothing is meant to be: it may be unplugged.
    pub empty: bool,
    pub weight: u64,
    /// Placement groups with shards on it.
    pub groups: usize,
    /// Placement groups that are moving away from it.
    pub leaving: usize,
    /// Bytes of shards.
    pub live: Option<u64>,
    pub free: Option<u64>,
    pub shards: Option<u64>,
    /// How far the scrub's round is, in percent.
    pub scrubbed: Option<f64>,
    /// The size of its file system without the reserve, in bytes.
    pub usable_total: Option<u64>,
    /// The share of `usable_total` in use, from 0 to 1, including other files on the file system.
    pub fill: Option<f64>,
    /// Null while it is down, and on a host of an older release.
    pub load: Option<crate::load::DeviceLoad>,
    /// Of `device_hung`, `device_slow` and `device_read_errors`.
    #[serde(default)]
    pub faults: Vec<String>,
    /// Failed and damaged reads that were not acknowledged.
    pub read_errors: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Node {
    pub host: u64,
    pub name: String,
    /// Null while it is down, and on a host of an older release.
    pub load: Option<crate::load::HostLoad>,
    pub roles: String,
    pub address: String,
    pub place: String,
    pub devices: usize,
    /// up, down or revoked
    pub state: String,
    /// The release of its binary, if the host has reported it.
    pub version: Option<String>,
    /// The newest cluster version that its binary supports.
    pub cluster_version: Option<u32>,
    /// Seconds from its start to its last heartbeat. Null on a host of an older release.
    #[serde(default)]
    pub uptime_s: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Pool {
    pub pool: u8,
    /// The storage class of what is written to it.
    pub class: String,
    /// The class of the devices that it is on, where it names one.
    pub on: Option<String>,
    pub devices: usize,
    pub profile: String,
    pub domain: String,
    pub groups: u32,
    pub survives: String,
    /// With all shards in place, its data can be read and written while any so many hosts are down. Null from older servers.
    pub hosts_may_be_down: Option<usize>,
    /// Present until all data has the pool's profile and failure domain.
    pub change: Option<PoolProgress>,
}

/// What is left to rewrite after a change of a pool.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PoolProgress {
    /// The earlier layouts that data may still have.
    pub from: Vec<String>,
    /// Retired placement groups, and how many of them still hold packs.
    pub groups: u32,
    pub groups_left: u32,
    pub packs_left: u64,
    pub bytes_left: u64,
    /// More packs and bytes are left than were counted.
    pub truncated: bool,
    pub waits_for: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PoolSetOrder {
    /// K+M
    pub profile: Option<String>,
    /// device, node, rack or zone
    pub domain: Option<String>,
    pub groups: Option<u32>,
    /// The storage class of the pool to change; without one it is the first pool.
    pub class: Option<String>,
    /// The device class to move the pool to; empty for the devices without a class.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Group {
    pub group: u32,
    pub epoch: u64,
    /// Shard `i` of its packs belongs on the device at place `i`.
    pub devices: Vec<u32>,
    /// Where older packs still are, while they move.
    pub from: Option<Vec<u32>>,
    pub down: usize,
    /// clean, moving, degraded, at risk or unreadable
    pub state: String,
}

/// A placement group with its packs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct GroupDetail {
    #[serde(flatten)]
    pub group: Group,
    /// Where each shard belongs.
    pub shards: Vec<GroupShard>,
    /// Packs, of which 10 000 are counted at most.
    pub packs: usize,
    /// Of those, how many are still where they were before the group moved.
    pub left_behind: usize,
    pub degraded: usize,
    /// Stored bytes that are alive, and that there are.
    pub live: u64,
    pub data: u64,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct GroupShard {
    pub shard: usize,
    pub device: u32,
    pub place: Option<String>,
    pub duty: Option<String>,
    pub up: bool,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Member {
    pub host: u64,
    pub name: Option<String>,
    pub address: Option<String>,
    /// voter or learner
    pub member: String,
    pub leads: bool,
    pub up: bool,
}

/// Long work of the cluster itself.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct JobStatus {
    /// rebuild, rebalance, scrub or compaction
    pub job: String,
    /// idle, running or paused
    pub state: String,
    /// What is left, in words.
    pub left: String,
    /// Bytes that are left, where that is known.
    pub left_bytes: Option<u64>,
    /// Over the last seconds.
    pub bytes_per_s: u64,
    /// Seconds until it is done, at this rate.
    pub estimate_s: Option<u64>,
}

impl JobStatus {
    /// How a job stands, from what there is to do and how fast it goes.
    pub fn of(job: Job, paused: bool, backlog: &Backlog, rates: &JobBytes, health: &HealthNow) -> Self {
        let more = if backlog.truncated { "more than " } else { "" };
        let beats = health.devices.iter().filter_map(|device| device.beat.as_ref());
        // Shards of the round that are still to be read, and about how many bytes they are.
        let scrub = beats.fold((0u64, 0u64), |(shards, bytes), beat| {
            let left = beat.scrub_total.saturating_sub(beat.scrub_done);
            (shards + left, bytes + beat.live / beat.shards.max(1) * left)
        });
        let (left, left_bytes, rate) = match job {
            Job::Rebuild => (
                format!("{more}{} packs", backlog.degraded_packs),
                Some(backlog.degraded_bytes),
                rates.rebuild,
            ),
            Job::Rebalance => {
                (format!("{more}{} packs", backlog.moving_packs), Some(backlog.moving_bytes), rates.rebalance)
            }
            Job::Scrub => (format!("{} shards in this pass", scrub.0), Some(scrub.1), rates.scrub),
            Job::Compaction => (format!("{more}{} packs", backlog.reclaimable_packs), None, rates.compaction),
        };
        let idle = match job {
            Job::Compaction => backlog.reclaimable_packs == 0,
            Job::Rebuild | Job::Rebalance | Job::Scrub => left_bytes == Some(0),
        };
        let state = match (paused, idle) {
            (true, _) => "paused",
            (false, true) => "idle",
            (false, false) => "running",
        };
        let estimate =
            left_bytes.filter(|_| state == "running" && rate > 0).map(|bytes| bytes.div_ceil(rate));
        Self {
            job: job.to_string(),
            state: state.to_owned(),
            left,
            left_bytes,
            bytes_per_s: rate,
            estimate_s: estimate,
        }
    }
}

/// What the placement planner would change.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Plan {
    pub changes: Vec<PlannedChange>,
    /// Why a group cannot be as it should.
    pub stuck: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PlannedChange {
    pub group: u32,
    pub devices: Vec<u32>,
    pub reason: String,
}

/// What an order came to, in words.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Said {
    pub message: String,
}

/// A device's duty, as ordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum DutyOrder {
    Serving,
    Draining,
    Removed,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DeviceOrder {
    pub duty: Option<DutyOrder>,
    /// How much of the data it should hold, beside others.
    pub weight: Option<u64>,
    /// The class whose pools it serves, as hdd; empty for none.
    pub class: Option<String>,
    /// An empty disk may take its place.
    #[serde(default)]
    pub replaceable: bool,
    /// Withdraws `replaceable`, unless a new disk has taken the place already.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cancel_replacement: bool,
    /// Removes it though shards are on it.
    #[serde(default)]
    pub force: bool,
    /// Goes on although the device has the last copies of some data, or the others have no room for its shards.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skip_checks: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PoolOrder {
    /// K+M; by default the cheapest that reaches eleven nines with full disks.
    pub profile: Option<String>,
    /// device, node, rack or zone
    pub domain: Option<String>,
    pub groups: Option<u32>,
    /// The storage class that it is for; without one it is the first pool.
    pub class: Option<String>,
    /// The class of the devices that it is on.
    pub on: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_says_what_is_left_and_how_long_it_takes() {
        let backlog = Backlog { degraded_packs: 3, degraded_bytes: 3 << 20, ..Backlog::default() };
        let rates = JobBytes { rebuild: 1 << 20, ..JobBytes::default() };
        let health = HealthNow::default();
        let rebuild = JobStatus::of(Job::Rebuild, false, &backlog, &rates, &health);
        assert_eq!((rebuild.state.as_str(), rebuild.estimate_s), ("running", Some(3)));
        let paused = JobStatus::of(Job::Rebuild, true, &backlog, &rates, &health);
        assert_eq!((paused.state.as_str(), paused.estimate_s), ("paused", None));
        let idle = JobStatus::of(Job::Rebalance, false, &backlog, &rates, &health);
        assert_eq!((idle.state.as_str(), idle.estimate_s), ("idle", None));
    }
}
