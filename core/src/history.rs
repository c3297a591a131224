//! Tells whether the parts of a cluster share one history.
//!
//! A virtual machine can come back as an older copy of itself, or run twice. So metadata members, data disks and the backup
//! each keep a [`Mark`] of the newest change that they have seen, and are each other's witnesses. Only committed changes are
//! marked, so the true metadata contains every mark. A recovery gives up changes on purpose, and raises the *epoch* to say so.

use crate::ids::{HostId, PartitionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A restored copy raises the epoch by this much. It runs beside its original, and does not replace it.
pub const COPY_EPOCHS: u64 = 1 << 32;

/// Whether two epochs are of one site, and not of a site and its copy.
pub fn is_same_site(epoch: u64, other: u64) -> bool {
    epoch / COPY_EPOCHS == other / COPY_EPOCHS
}

/// An entry of a Raft log, in the order by which elections compare logs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LogPosition {
    pub term: u64,
    pub index: u64,
}

impl LogPosition {
    /// No log reaches it.
    pub const MAX: Self = Self { term: u64::MAX, index: u64::MAX };
}

/// A committed change of one partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Mark {
    pub position: LogPosition,
    /// Drawn by the leader of the term. Two copies of a host reach the same term, but draw different branches.
    pub branch: u64,
    /// Of all changes up to this one, or 0 if unknown. It tells copies apart that were resumed from one image of their memory.
    pub hash: u64,
    /// When the last change other than an election was made, in milliseconds since 1970. It orders nothing.
    pub time_ms: u64,
}

impl Mark {
    /// Whether `other` is this change, or an earlier one of its branch.
    pub fn covers(&self, other: &Self) -> bool {
        let (own, at) = (self.position, other.position);
        (own.term, self.branch) == (at.term, other.branch)
            && (at.index < own.index || at.index == own.index && [0, self.hash].contains(&other.hash))
    }
}

/// What a disk, or a host's members, have seen.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks {
    /// The number of recoveries, which the root partition counts.
    pub epoch: u64,
    pub partitions: BTreeMap<PartitionId, Mark>,
}

impl Marks {
    /// The newest of each partition's marks in the newest epoch.
    pub fn newest<'a>(all: impl IntoIterator<Item = &'a Self>) -> Self {
        let mut newest = Self::default();
        for marks in all {
            if marks.epoch > newest.epoch {
                newest = marks.clone();
            }
            for (id, mark) in marks.partitions.iter().filter(|_| marks.epoch == newest.epoch) {
                let known = newest.partitions.entry(*id).or_insert(*mark);
                *known = *mark.max(known);
            }
        }
        newest
    }

    /// A mark that shows that metadata of `epoch` is not newer than these, if there is one.
    pub fn missing_from(
        &self,
        epoch: u64,
        contains: impl Fn(PartitionId, &Mark) -> bool,
    ) -> Option<(PartitionId, Mark)> {
        let mut marks = self.partitions.iter().filter(|_| self.epoch >= epoch);
        marks.find(|(id, mark)| self.epoch > epoch || !contains(**id, mark)).map(|(id, mark)| (*id, *mark))
    }

    /// What a disk with these marks keeps after it was compared with metadata that is at `current`.
    #[must_use]
    pub fn advanced_to(&self, current: &Self) -> Self {
        let mut next = Self::newest([self, current]);
        // The other partitions may have answered before the recovery that the root already knows.
        if self.epoch < current.epoch {
            next.partitions.retain(|id, _| id.is_root());
        }
        next
    }
}

/// A host's answer when another compares histories with it. This is a wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub host: HostId,
    pub name: String,
    /// Random for each start of the host.
    pub start: u64,
    /// The epoch of its members.
    pub epoch: u64,
    pub members: BTreeMap<PartitionId, MemberReport>,
    /// The newest marks on its disks.
    pub disks: Marks,
    /// It has found that the serving metadata lacks what its disks have seen.
    pub is_halted: bool,
    /// The epoch of the serving metadata, if it has just compared with that.
    pub follows: Option<u64>,
}

impl Report {
    /// The newest epoch that the host knows.
    pub fn newest_epoch(&self) -> u64 {
        self.epoch.max(self.disks.epoch)
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberReport {
    /// Its last applied change.
    pub mark: Option<Mark>,
    pub log_end: LogPosition,
    pub has_leader: bool,
    /// Whether it contains the caller's mark. True if the caller sent none.
    pub contains_caller: bool,
}

impl MemberReport {
    /// Whether one of this member and the caller is merely behind the other. `contains` is the caller's.
    pub fn shares_history(&self, contains: impl Fn(&Mark) -> bool) -> bool {
        self.contains_caller || self.mark.as_ref().is_none_or(contains)
    }
}

/// A host's last report, as a member weighs it.
#[derive(Debug, Clone, Copy)]
pub struct Witness<'a> {
    pub report: &'a Report,
    /// It has answered since the member last had a leader, or answers still.
    pub is_current: bool,
    pub devices: usize,
}

/// A member of a partition that judges whether it may take part in elections.
#[derive(Debug, Clone, Copy)]
pub struct Member<'a> {
    pub partition: PartitionId,
    pub epoch: u64,
    pub mark: Option<Mark>,
    pub log_end: LogPosition,
    pub voters: &'a [u64],
    /// The devices of all hosts.
    pub devices: usize,
}

/// Why a member's partition cannot serve.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Conflict {
    /// A recovery has replaced this metadata, and the named host knows it.
    Superseded { witness: String },
    /// The named host has seen a change that the members lack.
    Behind { witness: String, mark: Mark },
    /// The named host follows members from before this metadata's recovery, which have not learned of it.
    Rivalled { witness: String },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// Only a member whose log reaches this position may be elected.
    pub floor: LogPosition,
    pub conflict: Option<Conflict>,
}

impl Member<'_> {
    /// `witnesses` include the member's own host, and `contains` looks a mark up in the member's state.
    ///
    /// Raft elects only a member that has every committed entry, so the floor never delays a cluster whose disks were not
    /// reverted.
    pub fn judge(&self, witnesses: &[Witness<'_>], contains: impl Fn(&Mark) -> bool) -> Verdict {
        let stop = |conflict| Verdict { floor: LogPosition::MAX, conflict: Some(conflict) };
        let behind =
            |(mark, of): (Mark, &Witness<'_>)| Conflict::Behind { witness: of.report.name.clone(), mark };
        if let Some(newer) = witnesses.iter().find(|of| of.report.newest_epoch() > self.epoch) {
            return stop(Conflict::Superseded { witness: newer.report.name.clone() });
        }
        let member_of = |of: &Witness<'_>| {
            of.report.members.get(&self.partition).copied().filter(|_| of.report.epoch == self.epoch)
        };
        let disks_of = |of: &Witness<'_>| {
            of.report
                .disks
                .partitions
                .get(&self.partition)
                .copied()
                .filter(|_| of.report.disks.epoch == self.epoch)
        };
        let current = || witnesses.iter().filter(|of| of.is_current);

        // A few hosts with another history stay out by themselves. If they have most disks, this metadata is the odd one.
        let has_passed = |mark: &Mark| self.mark.is_some_and(|own| mark.position <= own.position);
        let disputed = current().filter_map(|of| {
            let mark =
                disks_of(of).filter(|mark| (of.report.is_halted || has_passed(mark)) && !contains(mark))?;
            Some((mark, of))
        });
        let disputed: Vec<_> = disputed.collect();
        if 2 * disputed.iter().map(|(_, of)| of.devices).sum::<usize>() > self.devices
            && let Some(newest) = disputed.into_iter().max_by_key(|(mark, _)| *mark)
        {
            return stop(behind(newest));
        }

        let peers = witnesses.iter().filter_map(|of| Some((member_of(of)?, of)));
        let peers: Vec<_> = peers.filter(|(peer, _)| peer.shares_history(&contains)).collect();
        let mut marks: Vec<_> = peers.iter().filter_map(|(peer, of)| Some((peer.mark?, *of))).collect();
        let has_leader = peers.iter().any(|(peer, of)| of.is_current && peer.has_leader);
        for of in current().filter(|of| !has_leader && !of.report.is_halted) {
            let seen = disks_of(of).into_iter().chain(member_of(of).and_then(|member| member.mark));
            marks.extend(seen.map(|mark| (mark, of)));
        }
        let rival = current().find(|of| of.report.follows.is_some_and(|epoch| epoch < self.epoch));
        let rival = rival.map(|of| Conflict::Rivalled { witness: of.report.name.clone() });
        let Some(newest) = marks.into_iter().max_by_key(|(mark, _)| *mark) else {
            return Verdict { floor: LogPosition::default(), conflict: rival };
        };

        // Every majority has a member with all committed entries, unless some were reverted.
        let floor = newest.0.position;
        let answered =
            current().filter(|of| self.voters.contains(&of.report.host.0) && member_of(of).is_some());
        let is_held =
            self.log_end >= floor || peers.iter().any(|(peer, of)| of.is_current && peer.log_end >= floor);
        let is_lost = !has_leader && !is_held && 2 * answered.count() > self.voters.len();
        Verdict { floor, conflict: is_lost.then(|| behind(newest)).or(rival) }
    }
}

#[cfg(test)]
mod tests;
