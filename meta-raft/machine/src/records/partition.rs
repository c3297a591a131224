//! The records of partitions: the root's directory, and what the other partitions copy from the root.

use super::{AuditRetention, Caps, Device, Header, OwnerCounts, Record};
use crate::records::Duty;
use holdfast_core::{
    codec,
    ids::{BucketId, DeviceId, HostId, PartitionId},
    kv::KvError,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The stages of a partition's life, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum PartitionPhase {
    /// It waits until the root's archive contains it, so that no recovery can issue its number again.
    #[default]
    Planned,
    /// Its first member creates the raft group.
    Founding,
    /// The other members join, and it writes its first archive and backup.
    Joining,
    /// It can have buckets.
    Ready,
    /// It was given up before it had a bucket. Its number is not used again.
    Abandoned,
}

/// The root's record of a partition. The root has one for itself too, without members, once there is a second partition.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Partition {
    /// Random. It separates the backups of two partitions that got one number in different histories.
    pub nonce: u64,
    /// The root's log entry that last changed the phase.
    pub phase_index: u64,
    pub phase: PartitionPhase,
    /// The number of members that the operator asked for. `None` follows the number of metadata hosts.
    pub size: Option<u8>,
    /// The hosts that should be members.
    pub members: BTreeSet<HostId>,
    /// The hosts that may be in the raft configuration. They must keep their copy, and must not start with an empty one.
    pub enrolled: BTreeSet<HostId>,
    /// The operator has closed it for new buckets.
    pub closed: bool,
    /// It is too large for new buckets.
    pub full: bool,
    /// Its share of new owners. It is 0 while the partition has no leader, or a saturated one.
    pub weight: u32,
}
record!(Partition, "a partition");

impl Partition {
    pub fn is_ready(&self) -> bool {
        self.phase == PartitionPhase::Ready
    }

    #[must_use]
    pub fn abandoned(&self) -> Self {
        Self { phase: PartitionPhase::Abandoned, nonce: self.nonce, ..Self::default() }
    }

    /// Whether its raft group exists.
    pub fn is_running(&self) -> bool {
        matches!(self.phase, PartitionPhase::Joining | PartitionPhase::Ready)
    }

    /// Whether the operator lets it take new buckets.
    pub fn is_open(&self) -> bool {
        self.is_ready() && !self.closed
    }
}

/// The only partition that may have a bucket with some name. A name without a route belongs to the root.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketRoute {
    pub partition: PartitionId,
    /// Later routes have higher tickets. The partition creates a bucket only with a ticket that it has not barred.
    pub ticket: u64,
}
record!(BucketRoute, "a bucket's route");

/// Where a user or a group may have buckets and shares, besides the root. It is written before them, and only grows.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Presence {
    /// Where its new buckets go.
    pub home: Option<PartitionId>,
    pub owner_in: BTreeSet<PartitionId>,
    pub guest_in: BTreeSet<PartitionId>,
}
record!(Presence, "the partitions of a user");

/// What counts towards an owner's quota and caps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct OwnerUse {
    /// Counted only for an owner with a quota.
    pub bytes: u64,
    pub counts: OwnerCounts,
}
record!(OwnerUse, "an owner's use of other partitions");

impl std::iter::Sum for OwnerUse {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |sum, next| Self {
            bytes: sum.bytes.saturating_add(next.bytes),
            counts: sum.counts.combine(next.counts, u64::saturating_add),
        })
    }
}

/// An owner's limits as one partition enforces them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Allowance {
    pub quota: Option<u64>,
    pub caps: Caps,
    /// The owner's use of the other partitions.
    pub elsewhere: OwnerUse,
}

/// The root's records that a partition needs to apply its own commands.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mirror {
    pub devices: Vec<(DeviceId, Device)>,
    pub device_classes: Vec<(DeviceId, String)>,
    pub audit_retention: AuditRetention,
}

impl Header {
    /// The partition whose state this is.
    pub fn partition(&self) -> PartitionId {
        BucketId(self.next_bucket).partition()
    }
}

impl Mirror {
    /// Whether this copy needs no update from `root`. It may keep removed devices that a recovered root has forgotten.
    pub fn follows(&self, root: &Self) -> bool {
        let counts = |(id, device): &&(DeviceId, Device)| {
            device.duty != Duty::Removed || root.devices.binary_search_by_key(id, |(id, _)| *id).is_ok()
        };
        self.devices.iter().filter(counts).eq(&root.devices)
            && (&self.device_classes, self.audit_retention) == (&root.device_classes, root.audit_retention)
    }
}
