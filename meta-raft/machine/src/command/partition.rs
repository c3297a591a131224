//! The commands that connect partitions. No command changes more than one of them.

use super::Command;
use crate::records::{Allowance, AuditEntry, BucketConfig, BucketRoute, Mirror, Partition};
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{BucketId, PartitionId},
};
use serde::{Deserialize, Serialize};

/// A change of the root's directory. Sent by position: append new variants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DirectoryChange {
    /// Plans the partition with the next number.
    Add {
        id: PartitionId,
        nonce: u64,
        size: Option<u8>,
    },
    /// Replaces a partition's record, if it is as it `was`.
    Update {
        id: PartitionId,
        was: Partition,
        now: Partition,
    },
    /// Closes a partition for new buckets, or opens it. The last open one cannot be closed. One that is not ready is abandoned.
    Close {
        id: PartitionId,
        closed: bool,
    },
    /// Answers the name's route. A name without one gets a route to its owner's home, which `random` may choose.
    Reserve {
        name: String,
        owner: String,
        random: u64,
    },
    /// Frees a name. Its partition must have barred the ticket first.
    DropRoute {
        name: String,
        ticket: u64,
    },
    /// Gives a route to a bucket that a recovery has found.
    RestoreRoute {
        name: String,
        partition: PartitionId,
    },
    NoteOwner {
        owner: String,
        partition: PartitionId,
    },
    NoteGuest {
        guest: String,
        partition: PartitionId,
    },
    /// The owner's partition has the limits of this `stamp`.
    Settled {
        owner: String,
        stamp: u64,
    },
    /// Appends the entries of a partition's audit log that follow its entry `after`.
    ImportAudit {
        partition: PartitionId,
        after: u64,
        entries: Vec<AuditEntry>,
    },
    /// [`Reserve`](Self::Reserve) for a deleted bucket, which can only return in its own partition.
    ReserveIn {
        name: String,
        partition: PartitionId,
    },
}

/// A change of the partition that applies it. Sent by position: append new variants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PartitionChange {
    /// Makes an empty state that of a partition.
    Found(PartitionId),
    /// Copies the root's records. The sender reads `revision` before them, so an old copy never replaces a newer one.
    Mirror {
        revision: u64,
        mirror: Mirror,
    },
    MakeBucket {
        route: BucketRoute,
        name: String,
        chunker: ChunkerProfile,
        config: Option<BucketConfig>,
    },
    /// Bars all tickets up to this one, unless a bucket has the name.
    Bar {
        name: String,
        ticket: u64,
    },
    /// After a recovery, bars exactly the tickets up to this one.
    ResetBar {
        ticket: u64,
    },
    /// After a recovery, renames a bucket whose name a newer one has.
    RenameBucket {
        bucket: BucketId,
        name: String,
    },
    /// Replaces an owner's allowance, if it is as it `was`.
    Allow {
        owner: String,
        was: Box<Allowance>,
        now: Box<Allowance>,
    },
}

impl From<DirectoryChange> for Command {
    fn from(change: DirectoryChange) -> Self {
        Self::Directory(Box::new(change))
    }
}

impl From<PartitionChange> for Command {
    fn from(change: PartitionChange) -> Self {
        Self::Partition(Box::new(change))
    }
}

impl PartitionChange {
    pub(super) fn makes_bucket(&self) -> bool {
        matches!(self, Self::MakeBucket { .. })
    }
}

impl Command {
    /// Whether it only prepares or follows a change, which has its own entry in the audit log.
    pub fn is_routing_step(&self) -> bool {
        matches!(self, Self::Partition(change) if !change.makes_bucket())
            || matches!(self, Self::Directory(change) if !matches!(**change, DirectoryChange::Add { .. } | DirectoryChange::Close { .. }))
    }
}
