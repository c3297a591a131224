//! Replacing the disk of a device.

use super::*;
use crate::cluster_version::REPLACEMENTS_EXPIRE;

fn with_device(version: u32) -> Machine {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version });
    let host = Host {
        name: "meta-1".into(),
        roles: Roles::NONE.with(Role::Meta),
        address: "h:1".into(),
        place: "z/r/n".parse().expect("a place"),
        revoked: false,
    };
    let authority = Authority { cluster: "c".into(), certificate: vec![1], key: vec![2] };
    let key = AccessKey { access: "a".into(), secret: "s".into() };
    machine.run(0, Command::FoundCluster { authority, host: host.clone(), key });
    let device = DeviceSpec { incarnation: Incarnation([1; 16]), place: host.place, weight: 1 };
    machine.run(0, Command::AddDevice { id: DeviceId(3), host: HostId(1), device });
    machine
}

fn replace(life: u8) -> Command {
    Command::ReplaceDevice { id: DeviceId(3), incarnation: Incarnation([life; 16]) }
}

#[test]
fn a_stale_gateway_and_a_replaced_device_commit_nothing_together() {
    let mut machine = with_device(2);
    // The gateway has written its shards, one of them on the disk that is about to go, and is cut off.
    let pack = machine.pack(PoolId::FIRST, &[(1, None)]);
    assert_eq!(machine.run(0, replace(2)), Outcome::Rejected(Rejection::NotReplaceable));
    machine.run(0, Command::AllowReplacement { id: DeviceId(3) });
    assert_eq!(machine.run(0, replace(2)), Outcome::Done);
    let late = machine.run(0, Command::RegisterPack(pack));
    assert!(matches!(late, Outcome::Rejected(Rejection::StaleEpoch { .. })), "{late:?}");
    // The old disk cannot come back by itself either.
    assert_eq!(machine.run(0, replace(1)), Outcome::Rejected(Rejection::NotReplaceable));
}

#[test]
fn a_report_of_the_old_disk_ends_the_replacement_only_after_the_upgrade() {
    let refused = Outcome::Rejected(Rejection::NotReplaceable);
    for (version, expected) in [(REPLACEMENTS_EXPIRE - 1, Outcome::Done), (REPLACEMENTS_EXPIRE, refused)] {
        let mut machine = with_device(version);
        machine.run(0, Command::AllowReplacement { id: DeviceId(3) });
        assert_eq!(machine.run(0, replace(1)), Outcome::Done);
        assert_eq!(machine.run(0, replace(2)), expected, "version {version}");
    }
}
