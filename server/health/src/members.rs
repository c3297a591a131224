//! Names the metadata members that run but are not fully in service: they have no vote yet, their log does not advance,
//! or their disk is slow.

use crate::{Code, Facts, Liveness, Reason, some_of};
use holdfast_core::ids::{HostId, PartitionId};
use holdfast_meta_raft_planner::leadership::VOTERS_MAX;
use holdfast_proto::HealthNow;

pub(super) fn check(facts: &Facts, live: &Liveness<'_>) -> Vec<Reason> {
    let hosts = facts.topology.hosts.iter().filter(|(_, host)| !host.revoked);
    let mut reasons: Vec<Reason> = hosts.filter_map(|(id, _)| check_host(*id, live)).collect();
    let HealthNow { voters, learners, .. } = &facts.heartbeats;
    let is_standby = |id: &HostId| voters.len() >= VOTERS_MAX && learners.contains(&id.0);
    let is_joining = |id: &HostId| live.is_host_up(*id) && !voters.contains(&id.0) && !is_standby(id);
    for id in facts.topology.members().map(|(id, _)| id).filter(is_joining) {
        let name = live.host_name(id);
        let message = format!("host {name} is a metadata member, but does not vote yet");
        let action = format!(
            "wait until it has copied the metadata; if this lasts, check its log, its `roles`, and that the \
             leader can connect to it, or run `holdfast meta remove {name}`"
        );
        reasons.push(Reason::new(Code::MemberJoining, message, action).on_host(&name));
    }
    // A third member that is joining has its own reason.
    if voters.len() == 2 && facts.topology.members().count() == 2 {
        let names = some_of(voters.iter().map(|id| live.host_name(HostId(*id))));
        let message = format!("the metadata has 2 voters ({names}): if either stops, all requests fail");
        let action = "give a third host the role meta: stop it, run `holdfast node rejoin NAME --meta`, and start it with the printed \
                      options. For a new host, run `holdfast meta add`";
        reasons.push(Reason::new(Code::TwoVoters, message, action));
    }
    // A sole voter answers reads from memory while its disk hangs.
    if let [only] = facts.heartbeats.voters[..]
        && live.is_stalled(HostId(only), PartitionId::ROOT)
    {
        let message = "no quorum: the log of the only metadata member does not advance";
        reasons.push(Reason::new(Code::NoQuorum, message, "check its metadata disk and the kernel log"));
    }
    reasons
}

fn check_host(id: HostId, live: &Liveness<'_>) -> Option<Reason> {
    let (name, path) = (live.host_name(id), &live.host_facts(id)?.meta_path);
    let members = PartitionId::all().filter_map(|partition| Some((partition, live.member(id, partition)?)));
    let voting: Vec<_> = members.filter(|(_, member)| member.voters.contains(&id.0)).collect();
    let stalled: Vec<_> = voting.iter().filter(|(partition, _)| live.is_stalled(id, *partition)).collect();
    let replace = match voting.iter().all(|(_, member)| member.voters.len() > 2) {
        true => format!("to replace the disk, stop the host and run `holdfast node rejoin {name}`"),
        false => "to replace the disk, stop the host and copy its data directory".to_owned(),
    };
    let check_disk = format!("check the disk, its other load and the kernel log; {replace}");
    let stall = |cause: &str, action: &str| {
        let partitions = some_of(stalled.iter().map(|(partition, _)| partition.to_string()));
        let message = format!("host {name} does not count as a voter in partition {partitions}: {cause}");
        Reason::new(Code::MemberStalled, message, action)
    };
    let reason = if stalled.iter().any(|(_, member)| member.hung) {
        stall(&format!("its metadata disk ({name}:{path}) does not answer"), &check_disk)
    } else if !stalled.is_empty() {
        stall(
            "its log does not keep up with the leader's",
            "after a start, wait until it has caught up; otherwise check its metadata disk, and that the leader can connect to the host",
        )
    } else if voting.iter().any(|(_, member)| member.slow_disk) {
        Reason::new(Code::MetadataDiskSlow, format!("the metadata disk {name}:{path} is slow"), check_disk)
    } else {
        return None;
    };
    Some(Reason { path: (!path.is_empty()).then(|| path.clone()), ..reason.on_host(&name) })
}

#[cfg(test)]
mod tests {
    use crate::{
        Code, assess,
        impact::{Impact, Loss},
        tests::cluster,
    };
    use holdfast_core::{
        ids::{HostId, PartitionId},
        topology::FailureDomain,
    };
    use holdfast_meta_raft_machine::records::{Partition, PartitionPhase};
    use holdfast_proto::PartitionMember;
    use std::sync::Arc;

    #[test]
    fn a_member_without_a_vote_is_a_problem() {
        let mut facts = cluster(3, 2, "2+1", FailureDomain::Node);
        assert_eq!(assess(&facts).find(Code::MemberJoining), None);
        // The leader first makes it a learner.
        for learners in [vec![], vec![3]] {
            (facts.heartbeats.voters, facts.heartbeats.learners) = (vec![1, 2], learners);
            let health = assess(&facts);
            let reason = health.find(Code::MemberJoining).expect("a reason");
            assert_eq!((reason.host.as_deref(), reason.is_problem), (Some("h3"), true));
        }
        facts.topology.devices.retain(|(_, device)| device.host != HostId(3));
        facts.heartbeats.hosts[2].silent_ms = None;
        assert!(assess(&facts).find(Code::HostDown).expect("a reason").is_problem);
    }

    #[test]
    fn a_sick_voter_of_any_partition_is_named_and_only_it_may_stop() {
        for (sick, fault) in ["hung", "behind", "slow"].into_iter().flat_map(|fault| [(0, fault), (1, fault)])
        {
            let mut facts = cluster(3, 2, "2+1", FailureDomain::Node);
            let ready = Partition { phase: PartitionPhase::Ready, ..Partition::default() };
            facts.partitions.records =
                Arc::new(PartitionId::all().take(2).map(|id| (id, ready.clone())).collect());
            facts.heartbeats.voters = vec![1, 2, 3];
            for host in &mut facts.heartbeats.hosts {
                let member = |partition| {
                    let has = |kind| host.host == 3 && partition == sick && fault == kind;
                    PartitionMember {
                        partition,
                        voters: vec![1, 2, 3],
                        leads: host.host == 1,
                        behind: has("behind"),
                        hung: has("hung"),
                        slow_disk: has("slow"),
                        ..PartitionMember::default()
                    }
                };
                host.facts.get_or_insert_default().partitions = vec![member(0), member(1)];
            }
            let health = assess(&facts);
            let code = if fault == "slow" { Code::MetadataDiskSlow } else { Code::MemberStalled };
            assert_eq!(health.find(code).and_then(|reason| reason.host.as_deref()), Some("h3"));
            let keeps_quorum = [1, 2, 3].map(|host| {
                let (mut facts, mut loss) = (facts.clone(), Loss::default());
                loss.add_host(&facts.topology, HostId(host));
                loss.apply(&mut facts);
                Impact::of(&facts, &loss).quorum
            });
            assert_eq!(keeps_quorum, [false, false, true], "partition {sick}, {fault}");
        }
    }
}
