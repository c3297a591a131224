//! Seeds: each runs twice, sees every rare event across the set, and finds the planted bugs.

use holdfast_chaos_tests_sim::{backup, coverage, devices, metadata, objects, partitions, placement};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Whether this is `make test`, which runs a twentieth of the seeds.
fn is_short_run() -> bool {
    std::env::var("NEXTEST_PROFILE").is_ok_and(|profile| profile == "default")
}

/// A full run must reach every rare event often enough. A short run has too few seeds for that.
#[track_caller]
fn assert_coverage(is_reached: bool) {
    assert!(is_reached || is_short_run(), "the seeds did not reach every rare event");
}

/// The devices' runs are slow, so a short run repeats only the first seed.
#[track_caller]
fn assert_deterministic<R: PartialEq + std::fmt::Debug>(seed: u64, report: &R, run: impl FnOnce() -> R) {
    if seed == 0 || !is_short_run() {
        assert_eq!(*report, run(), "seed {seed} is not deterministic");
    }
}

fn seeds(default: u64) -> std::ops::Range<u64> {
    let default = if is_short_run() { default.div_ceil(20) } else { default };
    let number = |name: &str| std::env::var(name).ok().and_then(|value| value.parse::<u64>().ok());
    let start = number("HOLDFAST_SIM_START").unwrap_or(0);
    start..start + number("HOLDFAST_SIM_SEEDS").unwrap_or(default)
}

#[test]
fn metadata_members_keep_every_acknowledged_write() {
    let (mut acknowledged, mut crashes, mut elections, mut snapshots) = (0, 0, 0, 0);
    let (mut clock_jumps, mut locks_ended, mut healed, mut halted, mut reads) = (0, 0, 0, 0, 0);
    for seed in seeds(200) {
        let report = metadata::run(seed, metadata::Planted::Nothing);
        assert_eq!(report.violation, None, "seed {seed}:\n{}", report.trace);
        assert_eq!(
            report,
            metadata::run(seed, metadata::Planted::Nothing),
            "seed {seed} is not deterministic"
        );
        acknowledged += report.acknowledged;
        reads += report.reads;
        crashes += report.crashes;
        elections += report.elections;
        snapshots += report.snapshots;
        clock_jumps += report.clock_jumps;
        locks_ended += report.locks_ended;
        healed += if report.is_halted { 0 } else { report.reverts };
        halted += usize::from(report.is_halted);
    }
    // What never happened was not tested.
    println!(
        "{acknowledged} acknowledged, {crashes} crashes, {elections} elections, {snapshots} snapshots installed"
    );
    assert_coverage(acknowledged > 1000 && crashes > 50 && elections > 100 && snapshots > 0);
    assert_coverage(clock_jumps > 1000 && locks_ended > 1000 && reads > 1000);
    println!("{healed} reverted members caught up, {halted} groups halted");
    assert_coverage(healed > 20 && halted > 3);
}

#[test]
fn object_sessions_return_what_was_acknowledged() {
    let (mut acknowledged, mut reads, mut rebuilt, mut crashes) = (0, 0, 0, 0);
    for seed in seeds(200) {
        let report = objects::run(seed, objects::Planted::Nothing);
        assert_eq!(report.violation, None, "seed {seed}:\n{}", report.trace);
        assert_eq!(report, objects::run(seed, objects::Planted::Nothing), "seed {seed} is not deterministic");
        acknowledged += report.acknowledged;
        reads += report.reads;
        rebuilt += report.rebuilt;
        crashes += report.crashes;
    }
    println!("{acknowledged} packs, {reads} reads, {rebuilt} shards rebuilt, {crashes} power cuts");
    assert_coverage(acknowledged > 500 && reads > 5000 && rebuilt > 500 && crashes > 200);
}

#[test]
fn data_stays_readable_while_devices_come_and_go() {
    let mut sums = [0; 10];
    for seed in seeds(200) {
        let report = placement::run(seed, placement::Planted::Nothing);
        assert_eq!(report.violation, None, "seed {seed}:\n{}", report.trace);
        let again = placement::run(seed, placement::Planted::Nothing);
        assert_eq!(report, again, "seed {seed} is not deterministic");
        let counts = [
            report.acknowledged,
            report.refused,
            report.reads,
            report.moved,
            report.rebuilt,
            report.compacted,
            report.swept,
            report.wiped,
            report.healed,
            report.returned,
        ];
        sums.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
    }
    let [acknowledged, refused, reads, moved, rebuilt, compacted, swept, wiped, healed, returned] = sums;
    println!(
        "{acknowledged} acknowledged, {refused} refused, {reads} reads, {moved} packs moved, {rebuilt} shards rebuilt, {compacted} \
         packs compacted, {swept} shards swept, {wiped} devices wiped, {healed} runs became whole, {returned} groups went back"
    );
    // What never happened was not tested.
    assert_coverage(sums.iter().all(|sum| *sum > 20));
}

#[test]
fn a_destroyed_site_is_restored_to_its_reported_recovery_point() {
    let mut sums = backup::EVENTS.map(|event| (event, 0));
    for seed in seeds(200) {
        let report = backup::run(seed, backup::Planted::Nothing);
        assert_eq!(report.violation, None, "seed {seed}:\n{}", report.trace);
        assert_eq!(report, backup::run(seed, backup::Planted::Nothing), "seed {seed} is not deterministic");
        for (event, sum) in &mut sums {
            *sum += report.counts.get(*event).copied().unwrap_or(0);
        }
    }
    println!("{sums:?}");
    assert_coverage(sums.iter().all(|(_, sum)| *sum > 10));
}

#[test]
fn devices_come_to_agree_and_nothing_is_lost() {
    // What engines say, for whoever looks at one seed: HOLDFAST_SIM_LOG=debug.
    if let Ok(level) = std::env::var("HOLDFAST_SIM_LOG") {
        tracing_subscriber::fmt().with_env_filter(level).with_writer(std::io::stderr).init();
    }
    let mut sums = [0; 10];
    for seed in seeds(60) {
        let report = devices::run(seed, devices::Planted::Nothing);
        assert_eq!(report.violation, None, "seed {seed}:\n{}", report.trace);
        assert_deterministic(seed, &report, || devices::run(seed, devices::Planted::Nothing));
        let counts = [
            report.deeds,
            report.commits,
            report.steps as usize,
            report.kills,
            report.restarts,
            report.lost_answers,
            report.cuts,
            report.full,
            report.lost_hints,
            report.stale_hints,
        ];
        sums.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
    }
    let [deeds, commits, steps, kills, restarts, lost, cuts, full, unsaid, stale] = sums;
    println!(
        "{deeds} deeds, {commits} commits, {steps} steps on disks, {kills} engines killed, {restarts} gateways restarted, {lost} \
         questions or answers lost, {cuts} power cuts, {full} times no room, {unsaid} hints lost, {stale} stale"
    );
    // What never happened was not tested.
    assert_coverage(sums.iter().all(|sum| *sum > 100));
}

#[test]
fn unselecting_refusals_backups_and_emptied_directories_lose_nothing() {
    let mut upheavals = [0; devices::upheavals::KINDS];
    // Those beyond have each found a fault that the others did not.
    for seed in seeds(60).chain([384, 629, 647, 2753]) {
        let report = devices::upheavals::run(seed);
        assert_eq!(report.violation, None, "seed {seed}:\n{}", report.trace);
        assert_deterministic(seed, &report, || devices::upheavals::run(seed));
        upheavals[seed as usize % devices::upheavals::KINDS] += report.upheavals;
    }
    println!(
        "{upheavals:?} changes of selection, quota and rights, servers set back, directories emptied, and of all"
    );
    assert_coverage(upheavals.iter().all(|count| *count > 5));
}

#[test]
fn devices_that_only_follow_change_nothing_and_directories_keep_their_nodes() {
    let (mut kills, mut upheavals) = (0, 0);
    // The fixed seeds have found faults in unselecting, and in scans that renames overtake.
    for seed in seeds(60).chain([217, 254, 335, 450, 768, 898]) {
        let report = devices::alone::run(seed);
        assert_eq!(report.violation, None, "seed {seed}:\n{}", report.trace);
        assert_deterministic(seed, &report, || devices::alone::run(seed));
        (kills, upheavals) = (kills + report.kills, upheavals + report.upheavals);
    }
    println!("{kills} engines killed, {upheavals} changes of selection");
    assert_coverage(kills > 100 && upheavals > 10);
}

#[test]
fn renewed_shares_ask_first_and_restored_folders_bring_nothing_back() {
    let kinds = devices::returns::KINDS;
    for seed in seeds(30).flat_map(|seed| seed * kinds..(seed + 1) * kinds) {
        let report = devices::returns::run(seed);
        assert_eq!(report.violation, None, "seed {seed}:\n{}", report.trace);
        assert_deterministic(seed, &report, || devices::returns::run(seed));
    }
}

#[test]
fn what_is_seen_of_a_file_can_be_explained() {
    let mut kills = 0;
    for seed in seeds(150) {
        let report = devices::mysteries::run(seed);
        assert_eq!(report.violation, None, "seed {seed}:\n{}", report.trace);
        assert_deterministic(seed, &report, || devices::mysteries::run(seed));
        kills += report.kills;
    }
    println!("{kills} engines killed");
    assert_coverage(kills > 10);
}

#[test]
fn names_that_a_disk_does_not_tell_apart_are_not_mixed_up() {
    for seed in seeds(50) {
        let report = devices::letters::run(seed);
        assert_deterministic(seed, &report, || devices::letters::run(seed));
        assert_eq!(report.violation, None, "seed {seed}:\n{}", report.trace);
    }
}

const DISK_FAULTS: [(devices::trust::Fault, &str); 4] = [
    (devices::trust::Fault::ReusedNumbers, "mistaken"),
    (devices::trust::Fault::UnstableNumbers, "mistaken"),
    (devices::trust::Fault::NoChangeTimes, "lost"),
    (devices::trust::Fault::OpenFiles, "lost"),
];

#[test]
fn no_node_passes_to_another_file_and_no_write_is_lost_on_untrustworthy_disks() {
    for seed in seeds(25) {
        for (fault, _) in DISK_FAULTS {
            let report = devices::trust::run(seed, fault, false);
            assert_deterministic(seed, &report, || devices::trust::run(seed, fault, false));
            assert_eq!(report.violation, None, "seed {seed}, {fault:?}:\n{}", report.trace);
        }
    }
}

#[test]
fn planted_trust_in_a_disk_is_caught() {
    for (fault, oracle) in DISK_FAULTS {
        let mut violations = (0..25).filter_map(|seed| devices::trust::run(seed, fault, true).violation);
        assert!(
            violations.any(|violation| violation.starts_with(oracle)),
            "{fault:?} is not caught as {oracle}"
        );
    }
}

#[test]
fn slow_saves_keep_a_files_history() {
    for seed in seeds(50) {
        let report = devices::saves::run(seed);
        assert_deterministic(seed, &report, || devices::saves::run(seed));
        assert_eq!(report.violation, None, "seed {seed}:\n{}", report.trace);
    }
}

#[test]
fn what_is_done_at_the_worst_moment_keeps_its_history_and_its_secrets() {
    for seed in seeds(396) {
        let report = devices::moments::run(seed);
        assert_deterministic(seed, &report, || devices::moments::run(seed));
        assert_eq!(report.violation, None, "seed {seed}:\n{}", report.trace);
    }
}

/// Fails unless each of the `commands` is accepted in some seed.
#[track_caller]
fn assert_reached<R>(commands: &str, run: impl Fn(u64) -> R) {
    let mut missing: Vec<&str> = commands.split_whitespace().collect();
    let is_complete = (0..20).any(|seed| {
        let accepted = coverage::accepted_during(|| drop(run(seed)));
        missing.retain(|name| !accepted.contains(*name));
        missing.is_empty()
    });
    assert!(is_complete, "no seed reaches {missing:?}");
}

/// When a command gets a successor, change it here and in the simulator.
#[test]
fn the_simulators_reach_the_commands_that_servers_send() {
    let commands = "MakeBucket PutVersion DeleteVersion SettleTime";
    assert_reached(commands, |seed| metadata::run(seed, metadata::Planted::Nothing));
    let commands = "RegisterPack RegisterSegment PutObject DeleteObject Collect DeletePacks TombstonePacks \
        ReportMissing RestoreShards ReassignPg PlacePack SettlePg ChangeDuty RestoreDevice ReplaceDevice";
    assert_reached(commands, |seed| placement::run(seed, placement::Planted::Nothing));
    assert_reached("Backup TakeOver DeletePacks", |seed| backup::run(seed, backup::Planted::Nothing));
    let commands =
        "MakeBucket RemoveBucket ConfigureBucket ChangeShares ChangeIdentities Directory Partition";
    assert_reached(commands, |seed| partitions::run(seed, partitions::Planted::Nothing));
    let commands = "ChangeTreeAs Put Move MakeDirectory RemoveFile RemoveDirectory Describe TouchDirectory";
    assert_reached(commands, |seed| devices::run(seed, devices::Planted::Nothing));
}

/// Each case is a bug, a seed that is known to find it, and text from the check that is meant to catch it.
/// Neither another check nor a panic counts.
#[track_caller]
fn assert_caught<P: Copy + std::fmt::Debug>(cases: &[(P, u64, &str)], run: fn(u64, P) -> Option<String>) {
    let mut missed = Vec::new();
    for &(planted, first, check) in cases {
        let mut others = Vec::new();
        let seed = std::iter::once(first).chain(0..200).find(|&seed| {
            let violation = catch_unwind(AssertUnwindSafe(|| run(seed, planted))).ok().flatten();
            others.extend(violation.clone().filter(|_| others.len() < 5));
            violation.is_some_and(|text| text.contains(check))
        });
        match seed {
            Some(seed) => println!("{planted:?} is caught by seed {seed}"),
            None => missed.push(format!("{planted:?} is not caught by {check:?}, only by {others:#?}")),
        }
    }
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

#[test]
fn planted_bugs_in_metadata_are_caught() {
    use metadata::Planted;
    let cases = [
        (Planted::SkippedSync, 10, "differs from others"),
        (Planted::EarlyAcknowledgement, 1, "was acknowledged"),
        (Planted::AppliedTwice, 0, "differs from others"),
        (Planted::LeaderClockTrusted, 1, "is dated"),
        (Planted::JumpAccepted, 2, "a locked version"),
        (Planted::RevertedMajorityTrusted, 0, "differs from others"),
        (Planted::ReadWithoutQuorum, 0, "a read is stale"),
    ];
    assert_caught(&cases, |seed, planted| metadata::run(seed, planted).violation);
}

#[test]
fn planted_bugs_in_placement_are_caught() {
    use placement::Planted;
    let cases = [
        (Planted::EpochAtCommit, 1, "and nobody knows"),
        (Planted::RefusalIgnored, 1, "cannot be read"),
        (Planted::PlacedBeforeCopied, 0, "and nobody knows"),
        (Planted::SweptWhileMoving, 108, "and nobody knows"),
        (Planted::RepairedBlindly, 6, "and nobody knows"),
        (Planted::DeletedThoughRefused, 4, "cannot be read"),
        (Planted::OrphansSweptAtOnce, 1, "and nobody knows"),
        (Planted::ReplacementUnnoticed, 2, "and nobody knows"),
        (Planted::RepairedFromAnything, 0, "cannot be read"),
    ];
    assert_caught(&cases, |seed, planted| placement::run(seed, planted).violation);
}

#[test]
fn planted_bugs_in_backup_are_caught() {
    use backup::Planted;
    let cases = [
        (Planted::EarlyCheckpoint, 0, "is missing for"),
        (Planted::EarlyRemoteDeletion, 0, "is missing for"),
        (Planted::DeletedQueuedPack, 0, "is missing for"),
        (Planted::UncheckedCancellation, 0, "both sites accept writes"),
        (Planted::FollowedAcrossGenerations, 0, "the follower fails"),
    ];
    assert_caught(&cases, |seed, planted| backup::run(seed, planted).violation);
}

#[test]
fn planted_bugs_in_devices_are_caught() {
    use devices::Planted;
    let cases = [
        (Planted::AcknowledgedUnmade, 4, "differs from the server"),
        (Planted::UnheardChanges, 4, "differs from the server"),
        (Planted::TimesThatStand, 1, "differs from the server"),
    ];
    assert_caught(&cases, |seed, planted| devices::run(seed, planted).violation);
}

#[test]
fn planted_bugs_in_objects_are_caught() {
    use objects::Planted;
    let cases = [
        (Planted::LyingDisks, 0, "cannot be read"),
        (Planted::NoQuorum, 2, "cannot be read"),
        (Planted::CommitBeforeFlush, 0, "cannot be read"),
    ];
    assert_caught(&cases, |seed, planted| objects::run(seed, planted).violation);
}

#[test]
fn partitions_act_as_one_metadata_service() {
    let (mut finished, mut crashes, mut recoveries, mut renamed) = (0, 0, 0, 0);
    for seed in seeds(600) {
        let report = partitions::run(seed, partitions::Planted::Nothing);
        assert_eq!(report.violation, None, "seed {seed}");
        assert_deterministic(seed, &report, || partitions::run(seed, partitions::Planted::Nothing));
        finished += report.finished;
        crashes += report.crashes;
        recoveries += report.recoveries;
        renamed += report.renamed;
    }
    println!("{finished} operations, {crashes} crashes, {recoveries} recoveries, {renamed} buckets renamed");
    assert_coverage(finished > 50_000 && crashes > 5000 && recoveries > 500 && renamed > 20);
}

#[test]
fn planted_bugs_between_partitions_are_found() {
    use partitions::Planted;
    for (planted, violation) in [
        (Planted::ForeignTombstone, "the shards of a live pack were deleted"),
        (Planted::RouteDroppedUnbarred, "a bucket cannot be found by its name"),
        (Planted::ShareBeforePresence, "a guest's listing is short"),
        (Planted::ReusedIdentityRead, "a request missed a revocation"),
    ] {
        let found = (0..200).find_map(|seed| partitions::run(seed, planted).violation);
        assert_eq!(found.as_deref(), Some(violation), "{planted:?}");
    }
}

#[test]
fn a_viewers_edit_outlasts_the_rename_that_is_taken_back() {
    devices::upheavals::edit_after_refused_rename();
}
