//! Tests of the backup's health reasons.

use crate::{Code, Facts, Level, assess, tests::cluster};
use holdfast_core::topology::FailureDomain;
use holdfast_meta_raft_machine::{
    backup_report::BackupReport,
    records::{
        BackupLimits, BackupPhase, BackupProblem, BackupProgress, BackupSnapshot, BackupStream, BackupTotals,
        Checkpoint, Duty, Generation, LogMark, Verification,
    },
};

const DAY_S: u64 = 24 * 60 * 60;
const NOW_MS: u64 = 1000 * DAY_S * 1000;

fn ago(seconds: u64) -> u64 {
    NOW_MS - seconds * 1000
}

fn checkpoint(age_s: u64) -> Option<Checkpoint> {
    let (stream, time_ms) = (BackupStream { began: 1, random: 1 }, ago(age_s));
    Some(Checkpoint {
        generation: Generation { number: 1, site: 1 },
        snapshot: BackupSnapshot { stream, pieces: 1, bytes: 1, index: 1, time_ms, clock_ms: 0 },
        logs: Vec::new(),
        log_bytes: 0,
        mark: LogMark { index: 1, time_ms, clock_ms: 0, state_hash: [0; 32] },
        term: 1,
        written_ms: time_ms,
    })
}

fn problem(age_s: u64) -> Option<BackupProblem> {
    Some(BackupProblem { at_ms: ago(age_s), text: "connection refused".to_owned() })
}

fn verified(age_s: u64, packs_missing: u64) -> Option<Verification> {
    Some(Verification { ended_ms: ago(age_s), packs_missing, ..Verification::default() })
}

/// A healthy cluster whose backup has worked for ten days, after `change`.
fn facts_with(change: Change) -> Facts {
    let mut report = BackupReport {
        partitions: Vec::new(),
        standbys: Vec::new(),
        phase: BackupPhase::Following { since: 1 },
        limits: BackupLimits::default(),
        changed_ms: ago(10 * DAY_S),
        refilling: false,
        jobs_paused: false,
        totals: BackupTotals::default(),
        progress: BackupProgress {
            checkpoint: checkpoint(10),
            verification: verified(DAY_S, 0),
            ..BackupProgress::default()
        },
        applied_index: 1,
    };
    change(&mut report);
    Facts { backup: Some(report), now_ms: NOW_MS, ..cluster(1, 6, "4+2", FailureDomain::Device) }
}

fn seeding(report: &mut BackupReport, shipped_age_s: u64) {
    (report.phase, report.progress) = (BackupPhase::Seeding, BackupProgress::default());
    report.totals.shipped_ms = ago(shipped_age_s);
}

fn codes(facts: &Facts) -> Vec<Code> {
    assess(facts).reasons.iter().map(|reason| reason.code).collect()
}

type Change = fn(&mut BackupReport);

#[test]
fn a_stalled_backup_is_one_message_and_damage_is_another() {
    let mut facts = facts_with(|report| {
        report.progress.problem = problem(1);
        (report.progress.checkpoint, report.progress.verification) =
            (checkpoint(4 * DAY_S), verified(4 * DAY_S, 0));
    });
    let titles = |facts: &Facts| Vec::from_iter(assess(facts).faults.into_iter().map(|fault| fault.title));
    assert_eq!(codes(&facts), [Code::BackupFailing, Code::BackupBehind, Code::BackupUnverified]);
    assert_eq!(titles(&facts), ["The backup has stopped working."]);
    facts.backup.as_mut().unwrap().progress.verification = verified(DAY_S, 1);
    assert_eq!(titles(&facts)[1..], ["Parts of the backup are missing or damaged."]);
}

#[test]
fn each_fault_is_one_warning_that_blocks_no_restart() {
    let cases: [(&str, Change, Option<Code>); 17] = [
        ("working", |_| {}, None),
        ("off", |b| (b.phase, b.progress) = (BackupPhase::Off, BackupProgress::default()), None),
        ("a brief failure", |b| b.progress.problem = problem(1), None),
        (
            "a lasting failure",
            |b| (b.progress.problem, b.progress.checkpoint) = (problem(1), checkpoint(40)),
            Some(Code::BackupFailing),
        ),
        (
            "an ended failure",
            |b| (b.progress.problem, b.progress.checkpoint) = (problem(130), checkpoint(200)),
            None,
        ),
        ("an old recovery point", |b| b.progress.checkpoint = checkpoint(301), Some(Code::BackupBehind)),
        ("a long seeding", |b| seeding(b, 5), None),
        ("a stalled seeding", |b| seeding(b, 301), Some(Code::BackupBehind)),
        ("seeding again", |b| b.phase = BackupPhase::Seeding, Some(Code::BackupReseeding)),
        ("a missing pack", |b| b.progress.verification = verified(1, 1), Some(Code::BackupDamaged)),
        ("a pack that is queued again", |b| b.progress.requeued = Some(2), Some(Code::BackupDamaged)),
        (
            "an old verification",
            |b| b.progress.verification = verified(4 * DAY_S, 0),
            Some(Code::BackupUnverified),
        ),
        ("no verification", |b| b.progress.verification = None, Some(Code::BackupUnverified)),
        ("a lost pack", |b| b.totals.lost_packs = 1, Some(Code::BackupPacksLost)),
        (
            "no deletion",
            |b| b.progress.prune_problem = Some("denied".to_owned()),
            Some(Code::BackupNotPruned),
        ),
        ("a copy", |b| (b.phase, b.jobs_paused) = (BackupPhase::ReadOnly, true), None),
        ("paused jobs", |b| b.jobs_paused = true, Some(Code::BackupJobsPaused)),
    ];
    for (case, change, expected) in cases {
        let facts = facts_with(change);
        assert_eq!(codes(&facts), Vec::from_iter(expected), "{case}");
        assert!(assess(&facts).problems().is_empty(), "{case}");
    }
}

#[test]
fn a_superseded_site_is_critical() {
    let facts =
        facts_with(|b| (b.phase, b.progress.checkpoint) = (BackupPhase::Superseded, checkpoint(DAY_S)));
    assert_eq!((codes(&facts), assess(&facts).level), (vec![Code::BackupSuperseded], Level::Critical));
}

#[test]
fn a_refill_excuses_removed_devices_and_no_others() {
    for (refilling, removed, unreadable) in [(true, true, false), (false, true, true), (true, false, true)] {
        let mut facts = facts_with(|_| {});
        facts.backup.as_mut().unwrap().refilling = refilling;
        facts.heartbeats.devices.clear();
        for (_, device) in facts.topology.devices.iter_mut().filter(|_| removed) {
            device.duty = Duty::Removed;
        }
        let codes = codes(&facts);
        assert_eq!(codes.contains(&Code::GroupsUnreadable), unreadable, "{codes:?}");
        assert_eq!(codes.contains(&Code::BackupRefilling), refilling, "{codes:?}");
        assert_eq!(facts.liveness().refill_progress().groups_left, if refilling && removed { 32 } else { 0 });
    }
}
