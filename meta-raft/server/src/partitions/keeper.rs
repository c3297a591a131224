//! The root leader's care for partitions: their phases, members and weights, owners' allowances, and the audit log.

use crate::{Beats, MetaError, MetaHandle, RemoteMeta};
use holdfast_boxed::boxed;
use holdfast_core::{
    ids::{HostId, PartitionId},
    topology::Place,
};
use holdfast_meta_raft_machine::{
    ask::{ArchiveNow, BackupNow, BackupReportNow, PartitionsNow},
    command::{DirectoryChange, Request},
    partitions::Partitions,
    records::{Partition, PartitionPhase},
};
use holdfast_meta_raft_planner::partitions::{Candidates, FULL_BYTES, weight};
use holdfast_meta_raft_router::{Groups, Router};
use holdfast_net_timers::next_tick;
use holdfast_proto::PartitionMember;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

const PACE: Duration = Duration::from_millis(500);

/// An owner with buckets in several partitions can exceed its limits by what it writes elsewhere in this time.
const ALLOWANCE_PACE: Duration = Duration::from_secs(5);

/// Runs on every metadata host, and works on the root's leader.
pub struct DirectoryKeeper {
    pub root: MetaHandle,
    pub beats: Beats,
    pub remote: RemoteMeta,
}

impl DirectoryKeeper {
    /// Works until the future is dropped.
    #[boxed]
    pub async fn run(self) {
        let router = Router(&*self.remote.all);
        tokio::join!(
            self.every(PACE, || self.update_records()),
            self.every(PACE, || router.import_audit()),
            self.every(ALLOWANCE_PACE, || router.refresh_unsettled()),
        );
    }

    async fn every<F: Future<Output = Result<(), MetaError>>>(&self, pace: Duration, work: impl Fn() -> F) {
        loop {
            next_tick(pace).await;
            if self.root.leads()
                && !self.remote.known_partitions().is_empty()
                && let Err(error) = work().await
            {
                tracing::debug!(%error, "partition housekeeping failed; will retry");
            }
        }
    }

    async fn update_records(&self) -> Result<(), MetaError> {
        let mut all = self.root.ask(PartitionsNow {}).await?;
        let places: BTreeMap<HostId, Place> =
            self.root.local_topology()?.members().map(|(id, host)| (id, host.place.clone())).collect();
        for (id, was) in all.clone() {
            let (mut now, leader) = (was.clone(), self.beats.leader_of(id));
            if !id.is_root() {
                now.members = self.members(id, &all, &places);
                now.phase = self.phase(id, &now, leader.as_ref()).await?;
            }
            if (was.phase, now.phase) == (PartitionPhase::Founding, PartitionPhase::Joining) {
                now.enrolled.clone_from(&now.members);
            }
            now.full = leader.as_ref().map_or(was.full, |leader| leader.bytes >= FULL_BYTES);
            now.weight = leader.map_or(0, |leader| weight(leader.bytes, leader.busy_percent));
            if (now.phase, &now.members) != (was.phase, &was.members) {
                tracing::info!(partition = %id, phase = ?now.phase, members = ?now.members, "updating partition");
            }
            if now != was {
                all.insert(id, now.clone());
                self.root
                    .request(Request::idempotent(DirectoryChange::Update { id, was, now }.into()))
                    .await?;
            }
        }
        Ok(())
    }

    fn members(
        &self,
        id: PartitionId,
        all: &Partitions,
        places: &BTreeMap<HostId, Place>,
    ) -> BTreeSet<HostId> {
        let is_lost = |host: &HostId| self.beats.member(*host, id).is_some_and(|member| member.lost);
        let usable = places
            .keys()
            .filter(|host| self.beats.member(**host, PartitionId::ROOT).is_some() && !is_lost(host));
        let mut candidates = Candidates { places, usable: usable.copied().collect(), load: BTreeMap::new() };
        for host in all.iter().filter(|(other, _)| **other != id).flat_map(|(_, other)| &other.members) {
            *candidates.load.entry(*host).or_default() += 1;
        }
        let kept = all[&id]
            .members
            .iter()
            .filter(|host| places.contains_key(host) && !is_lost(host))
            .copied()
            .collect();
        match all[&id].phase {
            PartitionPhase::Planned => candidates.filled(kept, Some(1)),
            PartitionPhase::Founding => kept,
            PartitionPhase::Joining | PartitionPhase::Ready => {
                let members = candidates.filled(kept, all[&id].size);
                // A move copies a whole partition, so one runs at a time, and none while anything else is amiss.
                let mut running = all.iter().filter(|(id, record)| !id.is_root() && record.is_running());
                let may_move =
                    members == all[&id].members && running.all(|(id, record)| self.is_settled(*id, record));
                may_move.then(|| candidates.improved(&members)).flatten().unwrap_or(members)
            }
            PartitionPhase::Abandoned => BTreeSet::new(),
        }
    }

    /// Whether exactly the wanted members vote, and all of them run.
    fn is_settled(&self, id: PartitionId, record: &Partition) -> bool {
        let voters = self.beats.leader_of(id).into_iter().flat_map(|leader| leader.voters).map(HostId);
        voters.collect::<BTreeSet<_>>() == record.members
            && record.enrolled == record.members
            && record.members.iter().all(|host| self.beats.runs(*host, id))
    }

    async fn phase(
        &self,
        id: PartitionId,
        record: &Partition,
        leader: Option<&PartitionMember>,
    ) -> Result<PartitionPhase, MetaError> {
        use PartitionPhase::{Abandoned, Founding, Joining, Planned, Ready};
        let is_archived = self.root.known_archived_until() != 0
            && self.root.glance(&ArchiveNow {})?.upto >= record.phase_index;
        let is_recoverable = is_archived && leader.is_some_and(|leader| leader.archived_until_ms != 0);
        Ok(match record.phase {
            Planned if is_archived && !record.members.is_empty() => Founding,
            Founding if record.members.is_empty() => Abandoned,
            Founding if leader.is_some() => Joining,
            Joining if is_recoverable && self.is_settled(id, record) && self.is_backed_up(id).await? => Ready,
            Planned | Founding | Joining | Ready | Abandoned => record.phase,
        })
    }

    /// A restore needs every ready partition, so a new one must not take the backup's recovery point away.
    async fn is_backed_up(&self, id: PartitionId) -> Result<bool, MetaError> {
        if self.root.glance(&BackupNow {})?.is_none_or(|backup| !backup.phase.ships()) {
            return Ok(true);
        }
        let report = self.remote.all.ask_if_up(id, BackupReportNow {}).await?.flatten();
        Ok(report.is_some_and(|report| report.recovery_point_ms().is_some()))
    }
}
