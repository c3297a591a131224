//! Changes of the backup to a second site.

use crate::{
    cluster_version,
    records::{
        BackupKey, BackupLimits, BackupTarget, Checkpoint, Generation, OfferedHistory, RemoteAccess,
        Verification,
    },
};
use holdfast_core::ids::PackId;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupChange {
    /// Rejected while the backup ships. `key` and `site` are used only the first time, and after [`Self::RetireKey`].
    Enable {
        target: BackupTarget,
        access: Option<RemoteAccess>,
        limits: BackupLimits,
        key: BackupKey,
        site: u64,
    },
    Disable,
    SetLimits(BackupLimits),
    RequestVerification {
        read_all: bool,
    },
    /// Makes a checkpoint due as soon as it can include this entry.
    RequestCheckpoint,
    ResumeJobs,
    /// Storage hosts report packs on the target of the run `run`, each with the index under which it was queued.
    Shipped {
        run: u64,
        packs: Vec<(PackId, u64, Shipment)>,
    },
    /// Any host reports a failure.
    Problem(String),
    /// Follows a restore. A `read_only` copy has written no marker.
    Restored {
        target: BackupTarget,
        access: Option<RemoteAccess>,
        key: BackupKey,
        generation: Generation,
        read_only: bool,
    },
    /// The leader's step in the backup's run `run`.
    Step {
        run: u64,
        step: BackupStep,
    },
    History(HistoryChange),
    /// Replaces the record of a restore into the running site, if it is still `was`.
    SetRestore {
        id: u64,
        was: Option<String>,
        now: Option<String>,
    },
    /// Nothing is written under the current key any more. The target stays readable.
    RetireKey,
    /// See [`crate::records::BackupPhase::Diverged`].
    Diverged,
    /// Begins a [hand-over](crate::records::HandOver), unless this one has begun. It also requests a checkpoint.
    HandOver {
        id: u64,
    },
    CancelHandOver {
        id: u64,
    },
    /// Accepts changes again. The root's leader sends it only after it has made sure that no other site has taken over.
    EndHandOver {
        id: u64,
    },
}

impl BackupChange {
    pub(super) fn since_version(&self) -> u32 {
        if *self == Self::Diverged {
            return cluster_version::HISTORY;
        }
        if matches!(self, Self::HandOver { .. } | Self::CancelHandOver { .. } | Self::EndHandOver { .. }) {
            return cluster_version::HAND_OVER;
        }
        let is_new = matches!(
            self,
            Self::History(_)
                | Self::RetireKey
                | Self::SetRestore { .. }
                | Self::Step { step: BackupStep::Found(_), .. }
        );
        if is_new { cluster_version::BACKUP_HISTORY } else { cluster_version::BACKUP }
    }
}

/// An operator's change of the [`crate::records::BackupHistory`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum HistoryChange {
    /// Keeps this retention for a while, whatever the limits say.
    Hold {
        retention_ms: u64,
        for_ms: u64,
    },
    SetDrillInterval {
        every_ms: u64,
    },
    AcknowledgeLoss,
    /// Starts a run that first deletes all history from the target, if that is still the [disk](OfferedHistory::disk).
    Clear {
        disk: Option<Generation>,
    },
}

/// What the leader has found on the target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Finding {
    Offered(OfferedHistory),
    Lost(String),
    Drilled { fault: Option<String> },
}

impl From<BackupChange> for super::Command {
    fn from(change: BackupChange) -> Self {
        Self::Backup(Box::new(change))
    }
}

/// How a pack left the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Shipment {
    Uploaded,
    AlreadyThere,
    Lost,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupStep {
    /// The remote's region or key has changed.
    SetAccess(RemoteAccess),
    /// The marker of this generation number is on the target.
    Claimed(u32),
    /// Queues the next existing packs.
    Scan {
        limit: u32,
    },
    /// From seeding to following.
    Follow,
    /// From following to seeding, so that queued packs can be deleted.
    Release,
    /// The target has lost objects, so every pack is queued again.
    Restart,
    Superseded,
    Refilled,
    Checkpoint(Box<Checkpoint>),
    /// Queues packs whose copies are missing or damaged.
    Requeue(Vec<PackId>),
    /// Records as deleted the packs on the target that the cluster does not have.
    Orphans(Vec<PackId>),
    /// The copies of these deleted packs are gone.
    Forget(Vec<PackId>),
    /// The earliest restorable time after a deletion of expired objects, or why it failed.
    Pruned(Result<u64, String>),
    /// `request` is the index of the request that it answers.
    Verified {
        result: Verification,
        request: Option<u64>,
    },
    Found(Finding),
}
