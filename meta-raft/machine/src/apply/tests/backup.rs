//! The backup's phases and its queue of packs.

use super::*;
use crate::{
    backup::{self as queries, BackupState, PACKS_MAX, PackState},
    cluster_version::BACKUP,
    command::{BackupChange, BackupStep, Shipment},
    records::{
        ARCHIVE_BUCKET, ARCHIVE_DOMAIN, BackupKey, BackupLimits, BackupPhase, BackupSnapshot, BackupStream,
        BackupTarget, Checkpoint, LogMark, QueuedPack,
    },
};

const REFUSED: Outcome = Outcome::Rejected(Rejection::PreconditionFailed);

fn at_version(version: u32) -> Machine {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version });
    machine
}

fn enable(machine: &mut Machine) -> Outcome {
    let target = BackupTarget::Directory { path: "/backup".into() };
    let (limits, key) = (BackupLimits::default(), BackupKey([1; 32]));
    machine.run(0, BackupChange::Enable { target, access: None, limits, key, site: 7 }.into())
}

fn current(machine: &Machine) -> BackupState {
    queries::state(&machine.store, 0).expect("memory reads").expect("a backup")
}

fn step(machine: &mut Machine, step: BackupStep) -> Outcome {
    let run = current(machine).backup.run;
    machine.run(0, BackupChange::Step { run, step }.into())
}

fn following() -> Machine {
    let mut machine = at_version(BACKUP);
    assert_eq!(enable(&mut machine), Outcome::Done);
    for next in [BackupStep::Claimed(1), BackupStep::Scan { limit: 10 }, BackupStep::Follow] {
        assert_eq!(step(&mut machine, next), Outcome::Done);
    }
    machine
}

/// Registers a pack with one chunk. With `moved_from`, that pack becomes empty.
fn register(machine: &mut Machine, chunk: u8, moved_from: Option<PackId>) -> PackId {
    let pack = machine.pack(PoolId::FIRST, &[(chunk, moved_from)]);
    let id = pack.id;
    assert!(matches!(machine.run(0, Command::RegisterPack(pack)), Outcome::Registered { .. }));
    id
}

fn delete(machine: &mut Machine, id: PackId) -> Outcome {
    machine.run(0, Command::DeletePacks { packs: vec![id] })
}

fn queued(machine: &Machine) -> Vec<QueuedPack> {
    queries::queue(&machine.store, None, (0, PackId([0; 16])), PACKS_MAX).expect("memory reads").packs
}

fn state_of(machine: &Machine, id: PackId) -> PackState {
    queries::pack_states(&machine.store, &[id]).expect("memory reads")[0]
}

fn ship(machine: &mut Machine, pack: QueuedPack, shipment: Shipment) {
    let shipped = BackupChange::Shipped {
        run: current(machine).backup.run,
        packs: vec![(pack.id, pack.index, shipment)],
    };
    assert_eq!(machine.run(0, shipped.into()), Outcome::Done);
}

/// A checkpoint whose snapshot is the present state.
fn checkpoint(machine: &Machine) -> BackupStep {
    let index = machine.index;
    let stream = BackupStream { began: index, random: 0 };
    BackupStep::Checkpoint(Box::new(Checkpoint {
        generation: current(machine).backup.generation,
        snapshot: BackupSnapshot { stream, pieces: 1, bytes: 1, index, time_ms: 1, clock_ms: 1 },
        logs: Vec::new(),
        log_bytes: 0,
        mark: LogMark { index, time_ms: 1, clock_ms: 1, state_hash: [0; 32] },
        term: 1,
        written_ms: 1,
    }))
}

#[test]
fn the_backup_needs_its_cluster_version_and_writes_nothing_until_it_is_enabled() {
    let [mut old, mut new] = [BACKUP - 1, BACKUP].map(at_version);
    let hashes = [&mut old, &mut new].map(|machine| {
        let first = register(machine, 1, None);
        register(machine, 1, Some(first));
        assert_eq!(delete(machine, first), Outcome::Done);
        assert_eq!(queries::state(&machine.store, 0).expect("memory reads"), None);
        query::header(&machine.store).expect("memory reads").expect("a header").state_hash
    });
    assert_eq!(hashes[0], hashes[1]);
    assert_eq!(enable(&mut old), Outcome::Rejected(Rejection::NeedsClusterVersion(BACKUP)));
    assert_eq!(enable(&mut new), Outcome::Done);
    assert_eq!(enable(&mut new), REFUSED);
}

#[test]
fn only_a_following_backup_holds_a_queued_pack() {
    let held = Outcome::Rejected(Rejection::PackInUse);
    for (next, before, outcome, after) in [
        (None, PackState::Held, held, PackState::Held),
        (Some(BackupStep::Release), PackState::Queued, Outcome::Done, PackState::Deleted),
        (Some(BackupStep::Restart), PackState::Queued, Outcome::Done, PackState::Deleted),
        (Some(BackupStep::Superseded), PackState::Queued, Outcome::Done, PackState::Unknown),
    ] {
        let mut machine = following();
        let id = register(&mut machine, 1, None);
        register(&mut machine, 1, Some(id));
        if let Some(next) = next.clone() {
            assert_eq!(step(&mut machine, next), Outcome::Done);
        }
        assert_eq!(state_of(&machine, id), before, "{next:?}");
        assert_eq!(delete(&mut machine, id), outcome, "{next:?}");
        assert_eq!(state_of(&machine, id), after, "{next:?}");
    }
}

#[test]
fn a_shipped_pack_can_be_deleted_and_its_deletion_is_recorded() {
    let mut machine = following();
    let id = register(&mut machine, 1, None);
    register(&mut machine, 1, Some(id));
    let first = queued(&machine)[0];
    ship(&mut machine, first, Shipment::Uploaded);
    assert_eq!(delete(&mut machine, id), Outcome::Done);
    let deleted = |upto| queries::deleted(&machine.store, None, upto).expect("memory reads").0;
    assert_eq!([machine.index - 1, machine.index].map(deleted), [vec![], vec![id]]);
    assert_eq!(step(&mut machine, BackupStep::Forget(vec![id])), Outcome::Done);
    assert_eq!(state_of(&machine, id), PackState::Unknown);
}

#[test]
fn a_scan_queues_existing_packs_that_have_live_chunks() {
    let mut machine = at_version(BACKUP);
    let empty = register(&mut machine, 0, None);
    let mut live = vec![register(&mut machine, 0, Some(empty))];
    live.extend((1..5).map(|chunk| register(&mut machine, chunk, None)));
    enable(&mut machine);
    assert_eq!(step(&mut machine, BackupStep::Follow), REFUSED);
    while step(&mut machine, BackupStep::Scan { limit: 2 }) == Outcome::Done {}
    assert_eq!(current(&machine).backup.phase, BackupPhase::Seeding);
    live.sort_unstable();
    assert_eq!(queued(&machine).iter().map(|pack| pack.id).collect::<Vec<_>>(), live);
}

#[test]
fn a_late_report_does_not_remove_a_pack_that_was_queued_again() {
    let mut machine = following();
    let id = register(&mut machine, 1, None);
    let early = queued(&machine)[0];
    assert_eq!(step(&mut machine, BackupStep::Requeue(vec![id])), Outcome::Done);
    ship(&mut machine, early, Shipment::Uploaded);
    assert_eq!(state_of(&machine, id), PackState::Held);
    let again = queued(&machine)[0];
    for _ in 0..2 {
        ship(&mut machine, again, Shipment::Uploaded);
    }
    assert_eq!((state_of(&machine, id), current(&machine).totals.shipped_packs), (PackState::Shipped, 1));
}

#[test]
fn nothing_is_shipped_to_an_earlier_or_unclaimed_target() {
    let mut machine = following();
    let id = register(&mut machine, 1, None);
    let run = current(&machine).backup.run;
    assert_eq!(machine.run(0, BackupChange::Disable.into()), Outcome::Done);
    assert_eq!(enable(&mut machine), Outcome::Done);
    assert_eq!(step(&mut machine, BackupStep::Scan { limit: 10 }), Outcome::Done);
    let packs = vec![(id, queued(&machine)[0].index, Shipment::AlreadyThere)];
    assert_eq!(machine.run(0, BackupChange::Shipped { run, packs }.into()), REFUSED);
    assert_eq!(state_of(&machine, id), PackState::Queued);

    let ships = |machine: &Machine| {
        queries::pack_access(&machine.store).expect("memory reads").expect("a backup").ships
    };
    assert!(!ships(&machine));
    assert_eq!(step(&mut machine, BackupStep::Claimed(2)), Outcome::Done);
    assert!(ships(&machine));
}

#[test]
fn only_a_later_checkpoint_answers_a_request_or_completes_the_recovery_point() {
    let mut machine = following();
    let id = register(&mut machine, 1, None);
    let early = checkpoint(&machine);
    assert_eq!(step(&mut machine, BackupStep::Requeue(vec![id])), Outcome::Done);
    assert_eq!(machine.run(0, BackupChange::RequestCheckpoint.into()), Outcome::Done);
    for (next, is_pending) in [(early, true), (checkpoint(&machine), false)] {
        assert_eq!(step(&mut machine, next), Outcome::Done);
        let progress = current(&machine).progress;
        assert_eq!([progress.requeued.is_some(), progress.checkpoint_request.is_some()], [is_pending; 2]);
    }
}

#[test]
fn steps_of_an_earlier_run_or_phase_are_rejected() {
    let mut machine = following();
    let (run, early) = (current(&machine).backup.run, checkpoint(&machine));
    assert_eq!(step(&mut machine, early.clone()), Outcome::Done);
    assert_eq!(step(&mut machine, BackupStep::Claimed(2)), REFUSED);
    for next in [BackupStep::Release, BackupStep::Follow] {
        assert_eq!(step(&mut machine, next), Outcome::Done);
        assert_eq!(step(&mut machine, early.clone()), REFUSED);
    }
    assert_eq!(step(&mut machine, BackupStep::Restart), Outcome::Done);
    assert_eq!(current(&machine).progress.checkpoint, None);
    assert_eq!(machine.run(0, BackupChange::Step { run, step: BackupStep::Claimed(2) }.into()), REFUSED);
    assert_eq!(step(&mut machine, BackupStep::Claimed(2)), Outcome::Done);
}

#[test]
fn a_superseded_site_refuses_changes_of_objects_but_keeps_its_archive() {
    let mut machine = following();
    let (name, chunker) = (ARCHIVE_BUCKET.into(), ChunkerProfile::V1);
    machine.run(0, Command::CreateBucket { name, domain: ARCHIVE_DOMAIN, chunker });
    let archive = query::bucket(&machine.store, ARCHIVE_BUCKET).expect("memory reads").expect("a bucket").id;
    assert_eq!(step(&mut machine, BackupStep::Superseded), Outcome::Done);
    let changes = |bucket| {
        let (key, object) = (b"k".to_vec(), Machine::object(Vec::new()));
        let put = Command::PutObject { bucket, key: key.clone(), condition: Condition::Always, object };
        [put, Command::DeleteObject { bucket, key, condition: Condition::Always }]
    };
    for command in changes(BUCKET) {
        assert_eq!(machine.run(0, command), Outcome::Rejected(Rejection::Superseded));
    }
    for command in changes(archive) {
        let outcome = machine.run(0, command);
        assert!(!matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
    }
    assert_eq!(step(&mut machine, BackupStep::Restart), REFUSED);
}

#[test]
fn a_recovery_needs_a_new_generation_and_a_new_snapshot() {
    let mut machine = following();
    let id = register(&mut machine, 1, None);
    let (run, early) = (current(&machine).backup.run, checkpoint(&machine));
    let place = "z/r/h".parse().expect("a place");
    let host = Host { name: "h".into(), roles: Roles::NONE, address: String::new(), place, revoked: false };
    machine.run(0, Command::TakeOver { id: HostId::LOCAL, host, skip_epochs: 1 });
    assert_eq!(current(&machine).backup.phase, BackupPhase::Following { since: machine.index });
    assert_eq!(state_of(&machine, id), PackState::Held);
    let unclaimed = checkpoint(&machine);
    assert_eq!(step(&mut machine, unclaimed.clone()), REFUSED);
    assert_eq!(machine.run(0, BackupChange::Step { run, step: BackupStep::Claimed(2) }.into()), REFUSED);
    assert_eq!(step(&mut machine, BackupStep::Claimed(1)), REFUSED);
    assert_eq!(step(&mut machine, BackupStep::Claimed(2)), Outcome::Done);
    let fresh = checkpoint(&machine);
    let outcomes = [early, unclaimed, fresh].map(|next| step(&mut machine, next));
    assert_eq!(outcomes, [REFUSED, REFUSED, Outcome::Done]);
}

proptest! {
    #[test]
    fn the_totals_equal_the_queue(actions in prop::collection::vec((0u8..10, 0u8..6), 0..60)) {
        let (mut machine, mut packs) = (following(), Vec::new());
        for (kind, nth) in actions {
            let pack: Option<PackId> = packs.get(usize::from(nth) % packs.len().max(1)).copied();
            let waiting = queued(&machine).get(usize::from(nth) / 2).copied();
            let next = match (kind, pack, waiting) {
                (0 | 1, ..) => {
                    let found = query::chunks(&machine.store, DOMAIN, [ChunkId([nth; 32])]).expect("memory reads");
                    packs.push(register(&mut machine, nth, found[0].map(|chunk| chunk.pack)));
                    None
                }
                (2, Some(id), _) => {
                    delete(&mut machine, id);
                    None
                }
                (3, _, Some(pack)) => {
                    let shipments = [Shipment::Uploaded, Shipment::AlreadyThere, Shipment::Lost];
                    ship(&mut machine, pack, shipments[usize::from(nth) % 3]);
                    None
                }
                (4, Some(id), _) => Some(BackupStep::Requeue(vec![id, id])),
                (5, ..) => Some(BackupStep::Release),
                (6, ..) => Some(BackupStep::Follow),
                (7, ..) => Some(BackupStep::Restart),
                (..) => Some(BackupStep::Scan { limit: u32::from(nth) }),
            };
            if let Some(next) = next {
                step(&mut machine, next);
            }
            let (state, queue) = (current(&machine), queued(&machine));
            prop_assert_eq!(state.totals.queued_packs, queue.len() as u64);
            prop_assert_eq!(state.totals.queued_bytes, queue.iter().map(|pack| pack.bytes).sum::<u64>());
            prop_assert_eq!(state.oldest_queued, queue.iter().map(|pack| pack.index).min());
        }
    }
}
