//! Tests of trusted time, against a true time that the module never sees.

use super::*;
use proptest::prelude::*;

const HOUR: u64 = 3_600_000;
const DAY: u64 = 24 * HOUR;
const START: u64 = 20_000 * DAY;

fn fresh() -> TrustedTime {
    TrustedTime { clock_ms: START, state: Some(TimeState::default()) }
}

/// Runs for `hours`, with clocks that are `ahead_ms` ahead of the metadata's clock. Returns the last range.
fn run(time: &mut TrustedTime, hours: u64, ahead_ms: i64) -> TimeRange {
    for _ in 0..hours {
        time.clock_ms += HOUR;
        let wall_ms = time.clock_ms.saturating_add_signed(ahead_ms);
        *time = time.observe(wall_ms).settle(wall_ms);
    }
    time.range(time.clock_ms.saturating_add_signed(ahead_ms))
}

fn days(count: i64) -> i64 {
    count * DAY.cast_signed()
}

#[test]
fn a_leader_stamps_with_the_time_of_the_majority() {
    let (early, right, late) = (START - 40 * DAY, START, START + 40 * DAY);
    // The leader's clock is the first.
    let cases: [(&[u64], usize, u64); 7] = [
        (&[late], 1, late),
        (&[right + 9, right, right], 3, right + 9),
        (&[late, right, right], 3, right),
        (&[early, right, right], 3, right),
        (&[late, right], 3, right),
        (&[late, late, right], 5, right),
        (&[early, late], 3, late),
    ];
    for (readings, hosts, expected) in cases {
        assert_eq!(fresh().stamp(readings[0], readings, hosts), expected, "{readings:?} of {hosts}");
    }
}

#[test]
fn a_stop_of_a_month_settles_and_a_later_jump_does_not_settle_with_it() {
    let mut time = fresh();
    assert_eq!(run(&mut time, 72, days(30)).earliest_ms, time.clock_ms);
    assert_eq!(run(&mut time, 1, days(400)).earliest_ms, time.clock_ms + 30 * DAY);
    let range = run(&mut time, 1, days(30));
    assert_eq!([range.earliest_ms, range.latest_ms], [time.clock_ms + 30 * DAY; 2]);
}

#[test]
fn a_server_that_is_off_every_night_does_not_fall_ever_further_behind() {
    let mut time = fresh();
    for night in 1..200 {
        let range = run(&mut time, 12, days(night) / 2);
        assert!(range.latest_ms - range.earliest_ms <= 2 * SETTLING_MS, "night {night}");
    }
}

#[test]
fn a_clock_that_falls_back_after_a_stop_dates_nothing_early() {
    for ahead in [-100, 10] {
        let mut time = fresh();
        run(&mut time, 1, days(30));
        assert!(run(&mut time, 2, days(ahead)).latest_ms >= time.clock_ms + 30 * DAY);
    }
}

#[test]
fn a_clock_that_is_corrected_after_a_start_dates_nothing_late() {
    for wrong_ms in [days(10) + days(1) / 2, days(4000)] {
        let mut time = fresh();
        run(&mut time, 1, wrong_ms);
        assert_eq!(run(&mut time, 1, days(10)).latest_ms, time.clock_ms + 10 * DAY);
    }
}

#[test]
fn the_upgrade_does_not_revive_the_wrong_clock_that_founded_the_cluster() {
    use crate::command::{Command, LogEntry, Request};
    use holdfast_core::kv::{Durability, MemStore, Store};
    let store = MemStore::default();
    let steps = [(START + 365 * DAY, TRUSTED_TIME - 1), (START, TRUSTED_TIME - 1), (START, TRUSTED_TIME)];
    for (index, (stamp_ms, version)) in (1..).zip(steps) {
        assert_eq!(
            store.get(&keys::time()).expect("memory works"),
            None,
            "older members write no such record"
        );
        let requests = vec![Request::idempotent(Command::RaiseClusterVersion { version })];
        let applied = crate::apply(&store, index, Some(LogEntry { stamp_ms, elapsed_ms: 0, requests }))
            .expect("memory works");
        store.write(&applied.batch, Durability::Buffered).expect("memory works");
    }
    assert_eq!(TrustedTime::read(&store).expect("memory works").range(START).latest_ms, START);
}

#[test]
fn small_steps_do_not_add_up() {
    let mut time = fresh();
    for step in 0..70 {
        assert!(run(&mut time, 1, step * 60_000).earliest_ms <= time.clock_ms + TOLERANCE_MS);
    }
}

proptest! {
    #[test]
    fn the_range_holds_the_true_time_and_closes_after_the_correction(
        faults in prop::collection::vec(prop::collection::vec((1..18u64, -9000..9000i64), 1..5), 1..6),
    ) {
        let mut time = fresh();
        for jumps in faults {
            for (hours, ahead) in jumps {
                let range = run(&mut time, hours, days(ahead));
                prop_assert!((range.earliest_ms..=range.latest_ms).contains(&time.clock_ms));
            }
            run(&mut time, 1, 0);
            prop_assert_eq!(time.state, fresh().state);
        }
    }
}
