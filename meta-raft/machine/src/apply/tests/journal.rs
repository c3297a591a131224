//! Journals keep what their readers have not read, and no more than is worth it.

use super::{BUCKET, Event, GRACE_MS, Machine};
use crate::{
    CLUSTER_VERSION, cluster_version,
    command::{Command, ConfigChange, FORGOTTEN, Outcome},
    keys, query,
    records::{BucketUsage, READERS, Record},
};
use holdfast_core::{
    kv::{Batch, Durability, Store},
    limits::{JOURNAL_HELD_MAX, JOURNAL_RECORDS_MAX},
};

/// Lines that are written before the journal goes on from a much higher number, as if there were as many.
const LINES: u64 = 2000;

/// More than one round of trimming.
const MORE: u64 = 300;

impl Machine {
    fn write_lines(&mut self, count: u64) {
        let key = |number: u64| (number % 200) as u8;
        (0..count).for_each(|number| self.happen(Event::Put { key: key(number), chunks: vec![1] }));
    }

    /// Has the journal go on from `next`, after it had as many lines as journals keep.
    fn skip_to(&mut self, next: u64) {
        if next > JOURNAL_RECORDS_MAX {
            self.skip_to(JOURNAL_RECORDS_MAX);
            self.write_lines(MORE);
        }
        let usage = query::usage(&self.store, BUCKET).expect("memory reads").expect("a bucket");
        let mut batch = Batch::default();
        batch.put(keys::bucket_usage(BUCKET), BucketUsage { journal_next: next, ..usage }.to_bytes());
        self.store.write(&batch, Durability::Buffered).expect("memory writes");
    }

    fn name_readers(&mut self, names: Option<&str>) {
        let change = ConfigChange::Document(READERS.to_owned(), names.map(str::to_owned));
        assert_eq!(self.run(0, Command::ConfigureBucket { bucket: BUCKET, change }), Outcome::Done);
    }

    fn read_to(&mut self, name: &str, position: u64) {
        let note = Command::NoteCursor { bucket: BUCKET, name: name.to_owned(), position };
        assert_eq!(self.run(0, note), Outcome::Done);
    }

    /// The first of the lines that were written at first, and how many of them there are.
    fn early_lines(&self) -> (Option<u64>, usize) {
        let page = query::journal(&self.store, BUCKET, 0, LINES as usize).expect("memory reads");
        let early: Vec<u64> = page.records.iter().map(|(number, _)| *number).filter(|n| *n < LINES).collect();
        (early.first().copied(), early.len())
    }
}

fn machine() -> Machine {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version: CLUSTER_VERSION });
    machine.write_lines(LINES);
    machine
}

#[test]
fn who_is_forgotten_begins_anew() {
    let mut machine = machine();
    let cursor = |machine: &Machine| query::cursor(&machine.store, BUCKET, "reader").expect("memory reads");
    machine.read_to("reader", 100);
    assert_eq!(cursor(&machine), Some(100));
    machine.read_to("reader", FORGOTTEN);
    assert_eq!(cursor(&machine), None);
    machine.read_to("reader", 7);
    assert_eq!(cursor(&machine), Some(7));
}

#[test]
fn a_device_that_is_further_behind_than_the_journal_goes_is_told_so() {
    let mut machine = machine();
    let is_lost = |machine: &Machine, from| {
        crate::names::changes(&machine.store, BUCKET, b"", from, 10).expect("memory reads").lost
    };
    assert!(!is_lost(&machine, 0));
    machine.skip_to(JOURNAL_RECORDS_MAX);
    machine.write_lines(MORE);
    assert!(is_lost(&machine, 0) && !is_lost(&machine, JOURNAL_RECORDS_MAX));
}

#[test]
fn a_journal_keeps_what_its_slowest_reader_has_not_read() {
    let mut machine = machine();
    machine.name_readers(Some("fast\nslow"));
    machine.read_to("fast", 1500);
    machine.read_to("slow", 100);
    machine.read_to("gone", 3);
    machine.skip_to(JOURNAL_RECORDS_MAX + LINES);
    (0..4).for_each(|_| machine.write_lines(MORE));
    assert_eq!(machine.early_lines(), (Some(100), 1900));
    machine.read_to("slow", 1800);
    (0..4).for_each(|_| machine.write_lines(MORE));
    assert_eq!(machine.early_lines(), (Some(1500), 500));
    machine.name_readers(None);
    machine.write_lines(MORE);
    assert_eq!(machine.early_lines(), (None, 0));
}

#[test]
fn a_reader_that_has_not_begun_needs_all() {
    let mut machine = machine();
    machine.name_readers(Some("new"));
    machine.skip_to(JOURNAL_RECORDS_MAX + LINES);
    machine.write_lines(MORE);
    assert_eq!(machine.early_lines(), (Some(0), LINES as usize));
}

#[test]
fn a_reader_that_nobody_mends_does_not_fill_the_metadata() {
    let mut machine = machine();
    machine.name_readers(Some("dead"));
    machine.read_to("dead", 10);
    machine.skip_to(JOURNAL_RECORDS_MAX + LINES);
    machine.write_lines(MORE);
    assert_eq!(machine.early_lines(), (Some(10), 1990));
    machine.skip_to(JOURNAL_HELD_MAX + 500);
    (0..4).for_each(|_| machine.write_lines(MORE));
    let (first, _) = machine.early_lines();
    assert!(first.is_some_and(|first| (1000..=1700).contains(&first)), "{first:?}");
}

#[test]
fn a_journal_that_was_trimmed_line_by_line_goes_on_without_holes() {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version: cluster_version::JOURNAL_RETAINS_UNREAD - 1 });
    machine.write_lines(LINES);
    machine.skip_to(JOURNAL_RECORDS_MAX);
    machine.write_lines(1000);
    assert_eq!(machine.early_lines(), (Some(1000), 1000));
    machine.run(0, Command::RaiseClusterVersion { version: CLUSTER_VERSION });
    machine.name_readers(Some("slow"));
    machine.read_to("slow", 1100);
    machine.write_lines(MORE);
    assert_eq!(machine.early_lines(), (Some(1100), 900));
}

#[test]
fn what_nobody_waits_for_any_more_goes_though_nothing_is_written() {
    let mut machine = machine();
    machine.name_readers(Some("slow"));
    machine.skip_to(JOURNAL_RECORDS_MAX + LINES);
    assert_eq!(machine.early_lines(), (Some(0), LINES as usize));
    machine.name_readers(None);
    (0..3).for_each(|_| drop(machine.run(0, Command::Collect { grace_ms: GRACE_MS, steps: 1000 })));
    assert_eq!(machine.early_lines(), (None, 0));
}

#[test]
fn a_journal_that_nobody_reads_keeps_a_million_lines() {
    let mut machine = machine();
    machine.skip_to(JOURNAL_RECORDS_MAX);
    machine.write_lines(MORE);
    let (first, count) = machine.early_lines();
    let first = first.expect("lines");
    assert!((1..=MORE).contains(&first) && count as u64 == LINES - first, "{first} {count}");
}
