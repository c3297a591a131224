//! The backup's names, encryption and retention. The simulator tests the tracker.

use super::*;
use crate::{ArchiveKey, RecoveryKey};
use holdfast_core::ids::PackId;
use holdfast_meta_raft_machine::records::{
    BackupKey, BackupSnapshot, BackupStream, Checkpoint, Generation, Keyring, LogMark, LogRun,
};
use proptest::prelude::*;

fn any_name() -> impl Strategy<Value = Name> {
    (0..5, any::<u32>(), any::<[u64; 4]>(), any::<[u8; 16]>()).prop_map(
        |(kind, number, [site, a, b, c], id)| {
            let generation = Generation { number, site };
            match kind {
                0 => Name::Keys(a),
                1 => Name::Generation(generation),
                2 => {
                    Name::Checkpoint(CheckpointName { generation, snapshot_index: a, index: b, clock_ms: c })
                }
                3 => Name::Piece(generation, BackupStream { began: a, random: b }, c),
                _ => Name::Pack(PackId(id)),
            }
        },
    )
}

proptest! {
    #[test]
    fn names_parse_back_and_sort_as_their_values(name in any_name(), other in any_name(), text: String) {
        prop_assert_eq!(Name::parse(&name.to_string()), Some(name));
        prop_assert_eq!(Name::parse(&format!("{name}.tmp")), None);
        prop_assert_eq!(Name::parse(&text), None);
        if std::mem::discriminant(&name) == std::mem::discriminant(&other) {
            prop_assert_eq!(name.cmp(&other), name.to_string().cmp(&other.to_string()));
        }
    }

    #[test]
    fn an_object_opens_only_whole_and_under_its_name(
        name in any_name(), other in any_name(), plain: Vec<u8>, flip: prop::sample::Index,
    ) {
        let key = BackupKey([1; 32]);
        let mut sealed = seal(&key, name, [2; 12], &plain);
        prop_assert_eq!(sealed.len() as u64, plain.len() as u64 + OVERHEAD);
        prop_assert_eq!(open(&key, name, &sealed), Ok(plain));
        prop_assert!(open(&key, other, &sealed).is_err() && open(&key.for_packs(), name, &sealed).is_err());
        let at = flip.index(sealed.len());
        prop_assert!(open(&key, name, &sealed[..at]).is_err());
        sealed[at] ^= 1;
        prop_assert!(open(&key, name, &sealed).is_err());
    }
}

#[test]
fn the_recovery_key_opens_the_envelope() {
    let (recovery, archive) = (RecoveryKey::new([1; 32]), ArchiveKey::new([2; 32]));
    let keyring = Keyring { archive: *archive.as_bytes(), wrapped: archive.wrap(&recovery, [3; 12]) };
    let keys = OpenedKeys { key: BackupKey([4; 32]), cluster: "c".into(), keyring };
    let sealed = Envelope::seal(&keys, [5; 12]);
    assert_eq!(Envelope::open(&sealed, &recovery), Ok(keys));
    assert!(Envelope::open(&sealed, &RecoveryKey::new([6; 32])).is_err());
}

/// Indexes and times are the same numbers.
fn checkpoint(number: u32, from: u64, to: u64) -> Checkpoint {
    let stream = BackupStream { began: from, random: 0 };
    let log = BackupStream { began: 0, random: 1 };
    Checkpoint {
        generation: Generation { number, site: 7 },
        snapshot: BackupSnapshot { stream, pieces: 1, bytes: 1, index: from, time_ms: from, clock_ms: from },
        logs: vec![LogRun { stream: log, first_piece: from, end_piece: to, last_index: to }],
        log_bytes: 0,
        mark: LogMark { index: to, time_ms: to, clock_ms: to, state_hash: [0; 32] },
        term: 1,
        written_ms: to,
    }
}

#[test]
fn a_restore_takes_the_checkpoint_that_covers_its_time_or_the_last_before() {
    let all = [checkpoint(1, 10, 22), checkpoint(1, 20, 30), checkpoint(2, 50, 60)];
    for (at, wanted) in [(5, None), (10, Some(0)), (21, Some(1)), (40, Some(1)), (50, Some(2)), (99, Some(2))]
    {
        assert_eq!(choose(&all, Some(at)), wanted.map(|at: usize| &all[at]), "{at}");
    }
    assert_eq!(choose(&all, None), Some(&all[2]));
}

#[test]
fn retention_keeps_what_restorable_times_need() {
    let all = [checkpoint(1, 10, 22), checkpoint(2, 20, 30), checkpoint(2, 28, 50), checkpoint(2, 48, 60)];
    let names: Vec<_> = all.iter().map(CheckpointName::of).collect();
    for (retention, expired, packs_upto) in
        [(40, 0, None), (30, 1, Some(20)), (29, 2, Some(28)), (0, 3, Some(48))]
    {
        let expiry = plan_expiry(names.clone(), names[3], retention);
        let (checkpoints, retained) = (names[..expired].to_vec(), names[expired..].to_vec());
        assert_eq!(expiry, Expiry { checkpoints, retained, packs_upto });
    }
    assert_eq!(plan_expiry(names[..3].to_vec(), names[3], 0), Expiry::default(), "another target");
    let needed = |of: &Checkpoint, stream, number| is_piece_needed(&all[2..], of.generation, stream, number);
    let snapshots: Vec<_> = all.iter().map(|of| needed(of, of.snapshot.stream, 0)).collect();
    assert_eq!(snapshots, [false, false, true, true]);
    assert_eq!(
        [27, 28, 99].map(|number| needed(&all[2], all[2].logs[0].stream, number)),
        [false, true, true]
    );
}
