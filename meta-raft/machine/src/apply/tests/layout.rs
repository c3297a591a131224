//! Changes of a pool's profile and number of placement groups.

use super::*;
use crate::{
    ask::{Question, Topology, TopologyNow},
    cluster_version::POOL_CHANGES,
    command::PoolChange,
    layout,
    records::{Keyring, Layout, Pool},
};
use holdfast_core::topology::FailureDomain;

fn change(change: PoolChange) -> Command {
    Command::ChangePool { id: PoolId::FIRST, change }
}

fn set(after: u64, profile: &str, pg_count: u32, added: usize) -> Command {
    let profile: Profile = profile.parse().expect("a profile");
    let group = PgSpec { epoch: Epoch(1), devices: (0..profile.total() as u32).map(DeviceId).collect() };
    let pool = Pool { profile, pg_count, domain: FailureDomain::Device };
    change(PoolChange::Set { after, pool, groups: vec![group; added], devices: 12 })
}

impl Machine {
    fn at_version(version: u32) -> Self {
        let mut machine = Self::new();
        machine.run(0, Command::RaiseClusterVersion { version });
        machine
    }

    fn first_layout(&self) -> Layout {
        layout::of(&self.store, PoolId::FIRST).expect("memory reads")
    }

    fn whole_topology(&self) -> Topology {
        TopologyNow {}.answer(&self.store).expect("memory reads")
    }
}

#[test]
fn a_pool_does_not_change_during_a_rolling_upgrade() {
    let mut machine = Machine::at_version(POOL_CHANGES - 1);
    let before = machine.whole_topology();
    assert_eq!(
        machine.run(0, set(0, "8+4", 2, 2)),
        Outcome::Rejected(Rejection::NeedsClusterVersion(POOL_CHANGES))
    );
    assert_eq!(machine.whole_topology(), before);
}

#[test]
fn retired_groups_serve_until_they_are_empty_and_the_archive_knows_the_new_ones() {
    let mut machine = Machine::at_version(POOL_CHANGES);
    machine.run(0, Command::SetKeyring { keyring: Keyring { archive: [1; 32], wrapped: Vec::new() } });
    assert_eq!(machine.run(0, set(0, "8+4", 2, 2)), Outcome::Done);
    let changed_at = machine.index;

    // A gateway that does not know of the change still writes to the retired group.
    let old = machine.pack(PoolId::FIRST, &[(1, None)]);
    assert_eq!(machine.run(0, Command::RegisterPack(old.clone())), Outcome::Registered { adopted: 1 });
    let drop_retired = || change(PoolChange::DropRetired { first: 0 });
    assert_eq!(machine.run(0, drop_retired()), Outcome::Rejected(Rejection::PackInUse));
    let left = layout::rewrite(&machine.store, PoolId::FIRST, 10).expect("memory reads");
    assert_eq!((left.groups_left, left.packs_left, left.bytes_left), (1, 1, u64::from(STORED)));

    let moved = machine.pack(PoolId::FIRST, &[(1, Some(old.id))]);
    let moved = NewPack { id: PackId::new(PgId(2), [7; 12]), ..moved };
    assert_eq!(machine.run(0, Command::RegisterPack(moved.clone())), Outcome::Rejected(Rejection::Malformed));
    let moved = NewPack { profile: "8+4".parse().expect("a profile"), ..moved };
    assert_eq!(machine.run(0, Command::RegisterPack(moved.clone())), Outcome::Registered { adopted: 1 });

    let delete = || Command::DeletePacks { packs: vec![old.id] };
    machine.run(0, change(PoolChange::Archived { changed_at: changed_at - 1 }));
    assert_eq!(machine.run(0, delete()), Outcome::Rejected(Rejection::PackInUse));
    machine.run(0, change(PoolChange::Archived { changed_at }));
    assert_eq!(machine.run(0, delete()), Outcome::Done);
    assert_eq!(machine.run(0, drop_retired()), Outcome::Done);

    let groups: Vec<u32> = machine.whole_topology().pgs.iter().map(|(id, _)| id.0).collect();
    assert_eq!((groups, machine.pack_of(1)), (vec![1, 2], moved.id));
    let late = machine.pack(PoolId::FIRST, &[(2, None)]);
    assert_eq!(machine.run(0, Command::RegisterPack(late)), Outcome::Rejected(Rejection::NoSuchPg));
    machine.check(0).expect("the counters are right");
}

#[test]
fn changes_follow_each_other_and_more_groups_retire_nothing() {
    let mut machine = Machine::at_version(POOL_CHANGES);
    assert_eq!(machine.run(0, set(0, "4+2", 4, 4)), Outcome::Rejected(Rejection::Malformed));
    assert_eq!(machine.run(0, set(0, "4+2", 4, 3)), Outcome::Done);
    let grown = machine.first_layout();
    assert_eq!((grown.first, grown.retired.len()), (0, 0));
    assert_eq!(machine.run(0, set(0, "4+2", 4, 3)), Outcome::Done, "a retry");
    assert_eq!(machine.run(0, set(0, "2+2", 1, 1)), Outcome::Rejected(Rejection::PreconditionFailed));
    assert_eq!(machine.first_layout(), grown);

    assert_eq!(machine.run(0, set(grown.changed_at, "2+2", 2, 2)), Outcome::Done);
    assert_eq!(machine.run(0, set(machine.index, "8+4", 1, 1)), Outcome::Done);
    let topology = machine.whole_topology();
    let profile = |(id, _): &(PgId, _)| topology.profile_of_group(*id).expect("a profile").to_string();
    let profiles: Vec<String> = topology.pgs.iter().map(profile).collect();
    assert_eq!(profiles, ["4+2", "4+2", "4+2", "4+2", "2+2", "2+2", "8+4"]);
    let sizes = topology.pools().chain(topology.retired_pools()).map(|pool| pool.groups.len());
    assert_eq!(sizes.collect::<Vec<_>>(), [1, 4, 2]);
}
