//! Members go back to snapshots of their system disks. A data disk keeps the newest mark, and is every member's witness.

use super::{Group, MEMBERS, Planted};
use crate::Rng;
use holdfast_core::{
    history::{self, LogPosition, Mark, Marks, MemberReport, Report, Witness},
    ids::{HostId, PartitionId},
};
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    command::{Command, LogEntry, Request},
    history::{contains, head},
};
use holdfast_meta_raft_pump::Pump;
use std::collections::BTreeMap;

type Records = BTreeMap<Vec<u8>, Vec<u8>>;

/// A revert takes longer than a message is under way.
const REVERT_TICKS: u64 = 8;

pub(super) struct Reverts {
    /// Separate, so that the other faults of a seed do not depend on it.
    rng: Rng,
    is_enabled: bool,
    /// The log and the state of each member.
    snapshots: Option<Vec<[Records; 2]>>,
    reverted_at: Option<u64>,
    disk: Option<Mark>,
    /// The last applied entry, which need not have a mark.
    applied: u64,
    branch_term: u64,
}

impl Reverts {
    pub fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed ^ 0x7e7e);
        let is_enabled = rng.chance(40);
        Self { rng, is_enabled, snapshots: None, reverted_at: None, disk: None, applied: 0, branch_term: 0 }
    }

    pub fn may_start(&self, now: u64) -> bool {
        self.reverted_at.is_none_or(|at| now > at + REVERT_TICKS)
    }
}

impl Group {
    /// As a server's leader does with its first entry.
    pub(super) fn begin_branch(&mut self, leader: usize, entry: &mut LogEntry) {
        let term = self.members[leader].pump.as_ref().map_or(0, Pump::term);
        let own = head(&self.members[leader].state).expect("memory reads");
        if own.is_none_or(|own| own.mark.position.term != term)
            && self.reverts.is_enabled
            && self.reverts.branch_term != term
        {
            self.reverts.branch_term = term;
            let begin = Command::BeginBranch { term, branch: self.reverts.rng.bits() };
            let commands = [Command::RaiseClusterVersion { version: CLUSTER_VERSION }, begin];
            entry.requests.splice(0..0, commands.map(Request::idempotent));
        }
    }

    pub(super) fn mark_disk(&mut self, member: usize, index: u64) {
        let mark = head(&self.members[member].state).expect("memory reads").map(|head| head.mark);
        self.reverts.disk = self.reverts.disk.max(mark);
        self.reverts.applied = self.reverts.applied.max(index);
    }

    pub(super) fn snapshot_or_revert(&mut self) {
        match self.reverts.rng.below(200) {
            0 if self.reverts.is_enabled => {
                let copy = |member: &super::Member| [member.log.store.dump(), member.state.dump()];
                self.reverts.snapshots = Some(self.members.iter().map(copy).collect());
            }
            1 | 2 if self.is_settled() => self.revert(),
            _ => {}
        }
    }

    /// A member that forgets a vote during the election itself can vote twice, which no witness prevents.
    fn is_settled(&self) -> bool {
        let Some(disk) = self.reverts.disk.filter(|disk| disk.position.index == self.reverts.applied) else {
            return false;
        };
        self.members
            .iter()
            .all(|member| member.pump.as_ref().is_some_and(|pump| pump.term() <= disk.position.term))
    }

    fn revert(&mut self) {
        let Some(snapshots) = self.reverts.snapshots.take() else { return };
        // Mostly one or two members, because the run ends when all have lost an entry.
        let spared = self.reverts.rng.below(MEMBERS.len() as u64 + 1) as usize;
        for (i, [log, state]) in snapshots.into_iter().enumerate() {
            if i != spared && self.reverts.rng.chance(70) {
                self.note(&format!("revert {}", i + 1));
                let member = &mut self.members[i];
                member.pump = None;
                member.log.store.restore(log);
                member.state.restore(state);
                self.report.reverts += 1;
                self.reverts.reverted_at = Some(self.now);
            }
        }
    }

    /// The report of each running member to the member `caller`, and that of the disk.
    fn reports(&self, caller: usize) -> Vec<Report> {
        let mark_of = |i: usize| head(&self.members[i].state).expect("memory reads").map(|head| head.mark);
        let disk = Report {
            host: HostId(0),
            name: "disk".to_owned(),
            start: 0,
            epoch: 0,
            members: Default::default(),
            disks: Marks {
                epoch: 0,
                partitions: self.reverts.disk.map(|mark| (PartitionId::ROOT, mark)).into_iter().collect(),
            },
            is_halted: false,
            follows: None,
        };
        let is_reached =
            |i: usize| i == caller || !self.cut.contains(&MEMBERS[i]) && !self.cut.contains(&MEMBERS[caller]);
        let members = (0..MEMBERS.len()).filter(|i| is_reached(*i)).filter_map(|i| {
            let pump = self.members[i].pump.as_ref()?;
            let member = MemberReport {
                mark: mark_of(i),
                log_end: pump.log_end(),
                has_leader: pump.leader().is_some(),
                contains_caller: mark_of(caller)
                    .is_none_or(|mark| contains(&self.members[i].state, &mark).expect("memory reads")),
            };
            let members = [(PartitionId::ROOT, member)].into();
            Some(Report { host: HostId(MEMBERS[i].0), members, disks: Marks::default(), ..disk.clone() })
        });
        members.chain([disk.clone()]).collect()
    }

    fn verdict(&self, i: usize) -> Option<history::Verdict> {
        let (member, reports) = (&self.members[i], self.reports(i));
        let witnesses =
            Vec::from_iter(reports.iter().map(|report| Witness { report, is_current: true, devices: 0 }));
        let judged = history::Member {
            partition: PartitionId::ROOT,
            epoch: 0,
            mark: head(&member.state).expect("memory reads").map(|head| head.mark),
            log_end: member.pump.as_ref()?.log_end(),
            voters: &MEMBERS.map(|id| id.0),
            devices: 1,
        };
        Some(judged.judge(&witnesses, |mark| contains(&member.state, mark).expect("memory reads")))
    }

    pub(super) fn set_floors(&mut self) {
        for i in 0..self.members.len() {
            let is_judged = self.reverts.is_enabled && self.planted != Planted::RevertedMajorityTrusted;
            let verdict = is_judged.then(|| self.verdict(i)).flatten();
            if verdict.as_ref().is_some_and(|verdict| verdict.conflict.is_some()) && self.report.reverts == 0
            {
                self.violate(format!("member {} raises a false alarm", i + 1));
            }
            if let Some(pump) = &mut self.members[i].pump {
                pump.set_floor(verdict.map_or_else(LogPosition::default, |verdict| verdict.floor))
                    .expect("a floor");
            }
        }
    }

    /// Whether no log has the disk's mark. Every member must then say so.
    pub(super) fn check_halt(&mut self) -> bool {
        let seen = self.reverts.disk.unwrap_or_default().position;
        let pumps = self.members.iter().filter_map(|member| member.pump.as_ref());
        self.report.is_halted = pumps.map(Pump::log_end).all(|end| end < seen);
        let names_it = |i| self.verdict(i).is_some_and(|verdict| verdict.conflict.is_some());
        if self.report.is_halted && !(0..self.members.len()).all(names_it) {
            self.violate("committed entries are gone, and a member does not say so".to_owned());
        }
        self.report.is_halted
    }
}
