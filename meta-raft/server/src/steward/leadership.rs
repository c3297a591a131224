//! Hands the leadership of a partition to another voter if that would serve better.

use super::PACE;
use crate::{Beats, MetaHandle};
use holdfast_core::ids::{HostId, PartitionId};
use holdfast_meta_raft_machine::ask::Topology;
use holdfast_meta_raft_planner::leadership::leading_zones;
use holdfast_meta_raft_pump::MemberId;
use holdfast_net_timers::next_tick;
use std::{
    convert::Infallible,
    time::{Duration, Instant},
};

/// A leader stays in the wrong zone for this long. Requests have then recovered from its election, and a link that only
/// stalled is back.
const MISPLACED_FOR: Duration = Duration::from_secs(5);

/// Judges the voters of one partition.
#[derive(Clone)]
pub(super) struct Leadership {
    pub meta: MetaHandle,
    pub beats: Beats,
}

impl Leadership {
    /// Whether a member is up and keeps up with the log. Older hosts report only the former.
    pub fn works(&self, host: HostId) -> bool {
        let partition = self.meta.partition();
        match self.beats.member(host, partition) {
            Some(member) => !member.lost && !member.behind,
            None => partition.is_root() && self.beats.is_up(host),
        }
    }

    /// Why a member should not lead, wherever it is.
    fn fault(&self, host: HostId) -> Option<&'static str> {
        let partition = self.meta.partition();
        let is_cut_off = || self.beats.member(host, PartitionId::ROOT).is_some_and(|member| member.behind);
        if self.meta.has_wrong_clock(host) {
            Some("this host has a wrong clock")
        } else if self.beats.member(host, partition).is_some_and(|member| member.slow_disk) {
            Some("this host has a slow metadata disk")
        } else {
            (!partition.is_root() && is_cut_off()).then_some("this host has lost the leader of partition 0")
        }
    }

    /// The voters that may lead, the best first: those in the best zones, or all sound ones if none is there.
    fn candidates(&self, topology: &Topology) -> Vec<HostId> {
        let voters = self.meta.status().voters.into_iter().map(HostId);
        let mut sound: Vec<HostId> =
            voters.filter(|id| self.works(*id) && self.fault(*id).is_none()).collect();
        let zones = leading_zones(topology, &self.beats.unreachable());
        let rank = |id: &HostId| {
            zones.iter().position(|zone| topology.host(*id).is_some_and(|of| of.place.zone == *zone))
        };
        if sound.iter().any(|id| rank(id).is_some()) {
            sound.retain(|id| rank(id).is_some());
            sound.sort_by_key(rank);
        }
        sound
    }

    pub fn may_lead(&self, host: HostId) -> bool {
        self.meta.root().local_topology().is_ok_and(|topology| self.candidates(&topology).contains(&host))
    }

    /// Runs beside the leader's other work, which can wait for a partition that has no quorum.
    pub async fn run(self) -> Infallible {
        let mut placed_at = Instant::now();
        loop {
            next_tick(PACE).await;
            let status = self.meta.status();
            let (Some(me), Ok(topology)) = (
                status
                    .leader
                    .filter(|_| status.leads && status.voters.len() > 1)
                    .map(|leader| HostId(leader.0)),
                self.meta.root().local_topology(),
            ) else {
                placed_at = Instant::now();
                continue;
            };
            let candidates = self.candidates(&topology);
            if candidates.contains(&me) || !self.works(me) {
                placed_at = Instant::now();
            }
            let misplaced = (placed_at.elapsed() > MISPLACED_FOR)
                .then_some("this host's zone has no disks, or two other zones cannot reach each other");
            if let Some((why, successor)) = self.fault(me).or(misplaced).zip(candidates.first()) {
                tracing::warn!(partition = %self.meta.partition(), successor = successor.0, "{why}: transferring leadership");
                let _ends_with_the_member = self.meta.transfer_leader(MemberId(successor.0));
            }
        }
    }
}
