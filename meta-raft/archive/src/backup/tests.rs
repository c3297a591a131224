//! The backup's names, encryption and retention. The simulator tests the tracker.

use super::*;
use crate::{ArchiveKey, LoggedEntry, RecoveryKey};
use holdfast_core::ids::PackId;
use holdfast_meta_raft_machine::{
    command::LogEntry,
    records::{BackupKey, BackupSnapshot, BackupStream, Checkpoint, Generation, Keyring, LogMark, LogRun},
};
use proptest::prelude::*;
use std::collections::BTreeMap;

fn any_name() -> impl Strategy<Value = Name> {
    (0..10, any::<u32>(), any::<[u64; 4]>(), any::<[u8; 16]>()).prop_map(
        |(kind, number, [site, a, b, c], id)| {
            let generation = Generation { number, site };
            match kind {
                0 => Name::Keys(a),
                1 => Name::Generation(generation),
                2 => {
                    Name::Checkpoint(CheckpointName { generation, snapshot_index: a, index: b, clock_ms: c })
                }
                3 => Name::Piece(generation, BackupStream { began: a, random: b }, c),
                4 => Name::Floor(generation),
                5 => Name::Mark(generation, holdfast_core::history::LogPosition { term: a, index: b }, c),
                6 => Name::Withdrawal(a),
                7 => Name::Standby(a),
                8 => Name::Offer(a),
                _ => Name::Pack(PackId(id)),
            }
        },
    )
}

proptest! {
    #[test]
    fn points_parse_back(text in "[0-9]{1,11}:[0-9]{1,21}(,(-|[0-9]:[0-9]{1,3}|.)){0,3}") {
        if let Ok(point) = text.parse::<Point>() {
            prop_assert_eq!(point.to_string().parse(), Ok(point));
        }
    }

    /// Each stretch has its length, and the days by which its clock is wrong. No two are wrong by the same amount.
    #[test]
    fn a_time_gives_all_that_came_before_it_whatever_the_clock_did(
        stretches in prop::collection::vec((1..6usize, -1..=1i64), 1..8), snapshot_every in 2..30usize,
    ) {
        let mut errors = vec![0];
        for (number, (length, sign)) in (1..).zip(stretches) {
            errors.extend(vec![sign * number * 86_400_000; length]);
        }
        errors.push(0);
        let true_ms = |index: usize| (1 << 40) + 1000 * index as u64;
        let stamps = Vec::from_iter((0..errors.len()).map(|index| true_ms(index).saturating_add_signed(errors[index])));
        for index in 0..errors.len() {
            let place = locate(&stamps, snapshot_every, true_ms(index) + 500).expect("the first stamp is earlier");
            let wrong_after = errors[index + 1..].iter().take_while(|error| **error != 0).count();
            prop_assert_eq!(place.index as usize, index + wrong_after);
            // A time after the recovery point may give that point.
            let labelled = locate(&stamps, snapshot_every, stamps[index]).expect("it has a stamp").index as usize;
            prop_assert!(labelled == index || (errors[index] > 0 && labelled == errors.len() - 1));
        }
        prop_assert_eq!(locate(&stamps, snapshot_every, 1), None);
    }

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
        let ((head, body), from) = (sealed.split_at(HEAD_BYTES as usize), flip.index(plain.len() + 1));
        prop_assert_eq!(decrypt_part(&key, name, head, from as u32, &body[from..plain.len()]), Some(plain[from..].to_vec()));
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
    assert!(Envelope::holds(&sealed, &keys));
    for at in 0..sealed.len() {
        let mut damaged = sealed.clone();
        damaged[at] ^= 1;
        assert!(!Envelope::holds(&damaged, &keys), "byte {at}");
    }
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

/// Searches a log that has one entry each second, and one entry in each piece.
fn locate(stamps: &[u64], snapshot_every: usize, at_ms: u64) -> Option<Place> {
    let chain = |from: usize| {
        let to = (from + snapshot_every).min(stamps.len() - 1);
        let mut last = checkpoint(1, from as u64, to as u64);
        (last.snapshot.time_ms, last.mark.time_ms) = (stamps[from], stamps[to]);
        last
    };
    let all = chains((0..stamps.len()).step_by(snapshot_every).map(chain).collect(), &BTreeMap::new());
    let mut search = Search::new(&all, at_ms);
    let found = all.iter().enumerate().rev().try_for_each(|(number, chain)| {
        search.enter(number)?;
        for index in (chain.first_index..=chain.end().index).rev() {
            let data = LogEntry { stamp_ms: stamps[index as usize], elapsed_ms: 1000, requests: Vec::new() }
                .to_bytes();
            search.piece(&[LoggedEntry { index, term: 1, data }], u64::MAX)?;
        }
        search.leave()
    });
    found.break_value().or_else(|| search.finish())
}

#[test]
fn packs_expire_within_a_snapshot_although_the_recovery_point_stands_still() {
    let mut names = Vec::from_iter((10..100).map(|to| CheckpointName::of(&checkpoint(1, 10, to))));
    let current = names[89];
    for (clock_ms, floor) in [(100, 19), (135, 50), (1000, 99)] {
        let expiry = plan_expiry(names.clone(), current, clock_ms, 80);
        assert_eq!((expiry.packs_upto, expiry.retained), (Some(floor), vec![current]));
        names.retain(|name| !expiry.checkpoints.contains(name));
        assert!(names.len() < 20 && expiry.floor.is_some_and(|floor| names.contains(&floor)));
    }
}

#[test]
fn retention_keeps_what_restorable_times_need() {
    let all = [checkpoint(1, 10, 22), checkpoint(2, 20, 30), checkpoint(2, 28, 50), checkpoint(2, 48, 60)];
    let names: Vec<_> = all.iter().map(CheckpointName::of).collect();
    for (retention, expired, packs_upto) in
        [(40, 0, None), (30, 1, Some(20)), (29, 2, Some(28)), (0, 3, Some(48))]
    {
        let expiry = plan_expiry(names.clone(), names[3], 60, retention);
        let (checkpoints, retained) = (names[..expired].to_vec(), names[expired..].to_vec());
        assert_eq!(expiry, Expiry { checkpoints, retained, floor: None, packs_upto });
    }
    assert_eq!(plan_expiry(names[..3].to_vec(), names[3], 60, 0), Expiry::default(), "another target");
    let needed = |of: &Checkpoint, stream, number| is_piece_needed(&all[2..], of.generation, stream, number);
    let snapshots: Vec<_> = all.iter().map(|of| needed(of, of.snapshot.stream, 0)).collect();
    assert_eq!(snapshots, [false, false, true, true]);
    assert_eq!(
        [27, 28, 99].map(|number| needed(&all[2], all[2].logs[0].stream, number)),
        [false, true, true]
    );
}
