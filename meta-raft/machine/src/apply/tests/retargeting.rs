//! Giving a moving group other devices.

use super::*;
use crate::{cluster_version::EVEN_SPREAD, records::GENERATIONS_MAX};

const MOVING: Outcome = Outcome::Rejected(Rejection::PgMoving(PgId(0)));

/// Group 0 has two packs, and has begun to move its last slot from device 5 to device 9.
fn moving(version: u32) -> Machine {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version });
    (0..2).for_each(|key| machine.happen(Event::Put { key, chunks: vec![key] }));
    for id in [5, 9] {
        let device = DeviceSpec {
            incarnation: Incarnation([9; 16]),
            place: "z/r/n".parse().expect("a place"),
            weight: 1,
        };
        machine.run(0, Command::PutDevice { id: DeviceId(id), device });
    }
    assert_eq!(machine.run(0, reassign(1, 9)), Outcome::Done);
    machine
}

fn reassign(epoch: u64, last: u32) -> Command {
    Command::ReassignPg {
        pg: PgId(0),
        epoch: Epoch(epoch),
        devices: [0, 1, 2, 3, 4, last].map(DeviceId).into(),
    }
}

fn place(pack: PackId, from: u64, to: u64) -> Command {
    Command::PlacePack { pack, was: (Epoch(from), 0), epoch: Epoch(to), missing: 0 }
}

#[test]
fn a_group_that_goes_back_settles_once_the_packs_that_left_have_returned() {
    assert_eq!(moving(EVEN_SPREAD - 1).run(0, reassign(2, 5)), MOVING);
    let mut machine = moving(EVEN_SPREAD);
    let packs = query::packs(&machine.store, Some(PgId(0)), None, 9).expect("memory reads");
    assert_eq!(machine.run(0, place(packs[1].0, 1, 2)), Outcome::Done);
    assert_eq!(machine.run(0, reassign(2, 5)), Outcome::Done);
    let settle = Command::SettlePg { pg: PgId(0), epoch: Epoch(3), after: None, steps: 9 };
    assert_eq!(machine.run(0, settle.clone()), MOVING, "one pack is on device 9");
    assert_eq!(machine.run(0, place(packs[1].0, 2, 3)), Outcome::Done);
    assert_eq!(machine.run(0, settle), Outcome::Settling { after: None });
    let pg = query::pg(&machine.store, PgId(0)).expect("memory reads").expect("the group exists");
    assert_eq!((pg.devices_at(packs[0].1.epoch)[5], pg.previous.is_none()), (DeviceId(5), true));
}

#[test]
fn a_record_never_forgets_a_serving_device() {
    let mut machine = moving(EVEN_SPREAD);
    for epoch in 2..2 + GENERATIONS_MAX as u64 {
        assert_eq!(machine.run(0, reassign(epoch, if epoch % 2 == 0 { 5 } else { 9 })), Outcome::Done);
    }
    assert_eq!(machine.run(0, reassign(2 + GENERATIONS_MAX as u64, 5)), MOVING);
}
