//! The state of the metadata's partitions, and the advice to add one.

use crate::{Code, Facts, Liveness, Reason, faults::Part, some_of};
use bytesize::ByteSize;
use holdfast_core::ids::{HostId, PartitionId};
use holdfast_meta_raft_machine::records::{Partition, PartitionPhase};
use holdfast_meta_raft_planner::partitions::{FULL_BYTES, SATURATED_PERCENT};
use holdfast_meta_raft_server::Survey;
use holdfast_proto::{HealthNow, PartitionMember};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// Another partition is advised when every open one has reached this share of its size or its load.
const ADVISED_PERCENT: u64 = 80;

/// A partition of the metadata.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PartitionStatus {
    pub partition: u32,
    /// `starting`, `open`, `closed`, `full`, `unavailable` or `abandoned`. Only an open partition gets new buckets.
    pub state: String,
    /// What a partition that is `starting` needs next, as text for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting_for: Option<String>,
    pub leader: Option<String>,
    /// The hosts that vote.
    pub members: Vec<String>,
    /// Those of them whose member does not run.
    pub down: Vec<String>,
    /// The size of the leader's table files.
    pub bytes: Option<u64>,
    /// The share of the last minute that the leader spent applying commands.
    pub busy_percent: Option<u32>,
}

impl PartitionStatus {
    pub fn is_unavailable(&self) -> bool {
        self.state == "unavailable"
    }
}

/// The host that knows most about a partition, which is its last leader if there was one, and what it said.
fn newest(heartbeats: &HealthNow, id: PartitionId) -> Option<(HostId, &PartitionMember)> {
    let members = heartbeats.hosts.iter().filter_map(|host| {
        Some((
            HostId(host.host),
            host.facts.as_ref()?.partitions.iter().find(|member| member.partition == id.number())?,
        ))
    });
    members
        .filter(|(_, member)| !member.voters.is_empty())
        .max_by_key(|(_, member)| (member.term, member.leads))
}

/// The time before which every partition's changes are archived; 0 if that is unknown.
pub(super) fn archived_until_ms(survey: &Survey, heartbeats: &HealthNow) -> u64 {
    let others = survey.records.iter().filter(|(id, record)| !id.is_root() && record.is_ready());
    let times =
        others.map(|(id, _)| newest(heartbeats, *id).map_or(0, |(_, member)| member.archived_until_ms));
    times.fold(heartbeats.archived_until_ms, u64::min)
}

/// A partition's voters, each with whether it counts towards the quorum.
pub fn voters(
    id: PartitionId,
    record: &Partition,
    heartbeats: &HealthNow,
    live: &Liveness<'_>,
) -> BTreeMap<HostId, bool> {
    let hosts = match newest(heartbeats, id) {
        _ if id.is_root() => heartbeats.voters.iter().copied().map(HostId).collect(),
        Some((_, member)) => member.voters.iter().copied().map(HostId).collect(),
        None => record.enrolled.clone(),
    };
    hosts.into_iter().map(|host| (host, live.counts_in(host, id))).collect()
}

fn waiting_for(phase: PartitionPhase, has_members: bool, is_archived: bool) -> Option<&'static str> {
    Some(match phase {
        PartitionPhase::Planned => "the archive of partition 0",
        PartitionPhase::Founding => "its first member",
        PartitionPhase::Joining if !has_members => "its members",
        PartitionPhase::Joining if !is_archived => "its archive",
        PartitionPhase::Joining => "its backup, or the archive of partition 0",
        PartitionPhase::Ready | PartitionPhase::Abandoned => return None,
    })
}

/// All partitions. A cluster that never added one has only the root.
pub fn list(survey: &Survey, heartbeats: &HealthNow, live: &Liveness<'_>) -> Vec<PartitionStatus> {
    let status = |(id, record): (&PartitionId, &Partition)| {
        let voters = voters(*id, record, heartbeats, live);
        let down: Vec<String> =
            voters.iter().filter(|(_, runs)| !**runs).map(|(host, _)| live.host_name(*host)).collect();
        let up = Vec::from_iter(voters.iter().filter(|(_, runs)| **runs).map(|(host, _)| *host));
        let leader =
            newest(heartbeats, *id).filter(|(host, member)| member.leads && live.counts_in(*host, *id));
        let state = match record.phase {
            PartitionPhase::Planned | PartitionPhase::Founding | PartitionPhase::Joining => "starting",
            PartitionPhase::Abandoned => "abandoned",
            PartitionPhase::Ready
                if !id.is_root() && (survey.silent.contains(id) || !live.can_elect(&up, voters.len())) =>
            {
                "unavailable"
            }
            PartitionPhase::Ready if record.closed => "closed",
            PartitionPhase::Ready if record.full => "full",
            PartitionPhase::Ready => "open",
        };
        let has_members = down.is_empty() && voters.keys().eq(&record.members);
        let is_archived = leader.is_some_and(|(_, member)| member.archived_until_ms != 0);
        PartitionStatus {
            partition: id.number(),
            waiting_for: waiting_for(record.phase, has_members, is_archived).map(str::to_owned),
            state: state.to_owned(),
            leader: leader.map(|(host, _)| live.host_name(host)),
            members: voters.keys().map(|host| live.host_name(*host)).collect(),
            down,
            bytes: leader.map(|(_, member)| member.bytes),
            busy_percent: leader.map(|(_, member)| member.busy_percent),
        }
    };
    if survey.records.is_empty() {
        return vec![status((
            &PartitionId::ROOT,
            &Partition { phase: PartitionPhase::Ready, ..Partition::default() },
        ))];
    }
    survey.records.iter().map(status).collect()
}

pub(super) fn check(facts: &Facts, live: &Liveness<'_>) -> Vec<Reason> {
    let (all, mut reasons) = (list(&facts.partitions, &facts.heartbeats, live), Vec::new());
    for (status, record) in all.iter().zip(facts.partitions.records.values()).skip(1) {
        let (id, down) = (status.partition, some_of(status.down.iter().cloned()));
        if status.is_unavailable() {
            let cause = if down.is_empty() {
                "does not answer".to_owned()
            } else {
                format!("has no quorum (down: {down})")
            };
            let message = format!(
                "partition {id} {cause}: its buckets are unavailable, and the state of their data is unknown"
            );
            let action = "start its members, or check the network between them; see `holdfast partition list`. If most of its copies are \
                 lost, see `holdfast recover --help`";
            reasons.push(Reason::new(Code::PartitionUnavailable, message, action));
        } else if record.is_ready() && !down.is_empty() {
            let action = "start the host. If it runs, find the cause in its log";
            let reason = Reason::new(
                Code::PartitionDegraded,
                format!("partition {id} has members down: {down}"),
                action,
            );
            reasons.push(reason.due_to(status.down.iter().cloned().map(Part::Host)));
        } else if record.is_ready() && status.members.len() < record.members.len() {
            let message = format!("partition {id} is being copied to a new member");
            reasons.push(Reason::new(
                Code::PartitionDegraded,
                message,
                "wait; `holdfast partition list` shows the members",
            ));
        }
    }
    reasons.extend(advice(&all));
    reasons
}

fn advice(all: &[PartitionStatus]) -> Option<Reason> {
    let is_near =
        |used: Option<u64>, limit: u64| used.is_some_and(|used| used >= limit * ADVISED_PERCENT / 100);
    let is_large = |status: &PartitionStatus| status.state == "full" || is_near(status.bytes, FULL_BYTES);
    let is_busy =
        |status: &PartitionStatus| is_near(status.busy_percent.map(u64::from), SATURATED_PERCENT.into());
    let usable = || all.iter().filter(|status| !["closed", "abandoned"].contains(&status.state.as_str()));
    (all.len() < PartitionId::COUNT && usable().all(|status| is_large(status) || is_busy(status))).then(
        || {
            let message = match usable().any(is_large) {
                true => format!(
                    "the metadata is near {}, from which new buckets should go to another Raft group",
                    ByteSize(FULL_BYTES)
                ),
                false => {
                    "the metadata leader is nearly saturated, so new buckets should go to another Raft group"
                        .to_owned()
                }
            };
            Reason::new(Code::PartitionAdvised, message, "run `holdfast partition add`")
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_is_advised_before_the_last_one_with_room_is_full_or_saturated() {
        let status = |state: &str, gigabytes: u64, busy| PartitionStatus {
            partition: 0,
            state: state.to_owned(),
            waiting_for: None,
            leader: None,
            members: Vec::new(),
            down: Vec::new(),
            bytes: Some(gigabytes * 1_000_000_000),
            busy_percent: Some(busy),
        };
        assert!(advice(&[status("open", 399, 47)]).is_none());
        assert!(advice(&[status("open", 400, 0)]).is_some());
        assert!(advice(&[status("closed", 0, 0), status("open", 0, 48)]).is_some());
        assert!(advice(&[status("full", 600, 0), status("starting", 0, 0)]).is_none());
    }
}
