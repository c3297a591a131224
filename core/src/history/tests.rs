use super::*;
use proptest::prelude::*;

const ROOT: PartitionId = PartitionId::ROOT;

fn mark(term: u64, branch: u64, index: u64) -> Mark {
    Mark { position: LogPosition { term, index }, branch, hash: 0, time_ms: 0 }
}

fn marks(epoch: u64, mark: Mark) -> Marks {
    Marks { epoch, partitions: BTreeMap::from([(ROOT, mark)]) }
}

/// The last change of each branch.
type History = Vec<Mark>;

fn contains(history: &History, mark: &Mark) -> bool {
    history.iter().any(|end| end.covers(mark))
}

/// A host with one disk. An empty history means that it has no member.
fn report(host: u64, history: &History, disk: Mark, caller: &History) -> Report {
    let member = history.last().map(|last| MemberReport {
        mark: Some(*last),
        log_end: last.position,
        has_leader: false,
        contains_caller: caller.last().is_none_or(|mark| contains(history, mark)),
    });
    Report {
        host: HostId(host),
        name: format!("h{host}"),
        start: 1,
        epoch: 0,
        members: member.map(|member| (ROOT, member)).into_iter().collect(),
        disks: marks(0, disk),
        is_halted: false,
        follows: None,
    }
}

/// The verdict of host 1, one of three voters.
fn judge(own: &History, reports: &[Report]) -> Verdict {
    let last = own.last().copied();
    let log_end = last.unwrap_or_default().position;
    let member = Member { partition: ROOT, epoch: 0, mark: last, log_end, voters: &[1, 2, 3], devices: 3 };
    let witnesses =
        Vec::from_iter(reports.iter().map(|report| Witness { report, is_current: true, devices: 1 }));
    member.judge(&witnesses, |mark| contains(own, mark))
}

#[test]
fn a_reverted_majority_waits_for_the_member_that_has_more() {
    let (old, new) = (vec![mark(1, 7, 10)], vec![mark(1, 7, 20)]);
    let mut reports =
        vec![report(1, &old, old[0], &old), report(2, &old, old[0], &old), report(3, &new, new[0], &old)];
    assert_eq!(judge(&old, &reports), Verdict { floor: new[0].position, conflict: None });
    // Only its disk is left.
    reports[2].members.clear();
    assert_eq!(judge(&old, &reports).conflict, Some(Conflict::Behind { witness: "h3".into(), mark: new[0] }));
    // A minority proves nothing.
    reports.remove(1);
    assert_eq!(judge(&old, &reports), Verdict { floor: new[0].position, conflict: None });
}

#[test]
fn a_fork_stops_only_if_most_disks_belong_to_another_history() {
    let (fork, lost) = (vec![mark(1, 7, 10), mark(2, 8, 15)], mark(1, 7, 20));
    let mut reports = [1, 2, 3].map(|host| report(host, &fork, fork[1], &fork));
    reports[2].disks = marks(0, lost);
    assert_eq!(judge(&fork, &reports), Verdict { floor: fork[1].position, conflict: None });
    reports[1].disks = marks(0, lost);
    assert_eq!(judge(&fork, &reports).floor, LogPosition::MAX);
}

#[test]
fn a_host_that_returns_with_a_later_history_does_not_stop_a_leader() {
    let (fork, lost) = (vec![mark(1, 7, 10), mark(2, 8, 15)], vec![mark(1, 7, 20), mark(3, 9, 30)]);
    let mut reports = [
        report(1, &fork, fork[1], &fork),
        report(2, &fork, fork[1], &fork),
        report(3, &lost, lost[1], &fork),
    ];
    assert!(!reports[2].members[&ROOT].shares_history(|mark| contains(&fork, mark)));
    assert!(matches!(judge(&fork, &reports).conflict, Some(Conflict::Behind { .. })));
    reports[1].members.values_mut().for_each(|member| member.has_leader = true);
    assert_eq!(judge(&fork, &reports), Verdict { floor: fork[1].position, conflict: None });
}

#[test]
fn a_recovery_supersedes_members_and_explains_what_disks_have_seen() {
    let old = vec![mark(1, 7, 10)];
    let mut reports = [1, 2].map(|host| report(host, &old, old[0], &old));
    reports[1].disks.epoch = 1;
    assert_eq!(judge(&old, &reports).conflict, Some(Conflict::Superseded { witness: "h2".into() }));
    let disk = marks(1, old[0]);
    let missing = [(0, true), (1, true), (1, false), (2, false)]
        .map(|(epoch, has)| disk.missing_from(epoch, |_, _| has));
    assert_eq!(missing.map(|mark| mark.is_some()), [true, false, true, false]);
}

#[test]
fn a_disk_forgets_the_marks_of_an_earlier_epoch() {
    let other = PartitionId::new(1).expect("a partition");
    let both =
        |epoch, index| Marks { epoch, partitions: [ROOT, other].map(|id| (id, mark(1, 7, index))).into() };
    assert_eq!(both(0, 20).advanced_to(&both(1, 10)), marks(1, mark(1, 7, 10)));
    assert_eq!(both(1, 20).advanced_to(&marks(1, mark(1, 7, 30))).partitions[&other], mark(1, 7, 20));
}

#[test]
fn equal_positions_with_different_hashes_are_different_changes() {
    let [a, b] = [1, 2].map(|hash| Mark { hash, ..mark(1, 7, 10) });
    assert!(a.covers(&a) && a.covers(&mark(1, 7, 10)) && !a.covers(&b));
}

proptest! {
    /// Members and disks lag by any amount, but a majority has every change.
    #[test]
    fn parts_that_are_merely_behind_raise_no_alarm(
        ends in prop::collection::vec(1..5u64, 1..5),
        lags in prop::collection::vec((0..20usize, 0..20usize), 3),
        laggard in 0..3usize,
        down in 1..4u64,
    ) {
        let changes: Vec<Mark> = (1..).zip(&ends).flat_map(|(term, count)| (0..*count).map(move |_| term))
            .zip(1..).map(|(term, index)| mark(term, term + 100, index)).collect();
        let upto = |lag: usize| changes[..changes.len().saturating_sub(lag).max(1)].to_vec();
        let history = |at: usize| upto(if at == laggard { lags[at].0 } else { 0 });
        let disk = |at: usize| *upto(lags[at].1).last().expect("a change");
        let reports = (0..3).map(|at| report(at as u64 + 1, &history(at), disk(at), &history(0)));
        let reports: Vec<Report> = reports.filter(|report| report.host.0 != down + 1).collect();
        let verdict = judge(&history(0), &reports);
        prop_assert_eq!(verdict.conflict, None);
        prop_assert!(verdict.floor <= changes[changes.len() - 1].position);
    }
}
