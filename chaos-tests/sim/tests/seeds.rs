//! Seeds: each runs twice, sees every rare event across the set, and finds the planted bugs.

use holdfast_chaos_tests_sim::{backup, devices, metadata, objects, partitions, placement};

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
    let (mut clock_jumps, mut locks_ended) = (0, 0);
    for seed in seeds(200) {
        let report = metadata::run(seed, metadata::Planted::Nothing);
        assert_eq!(report.violation, None, "seed {seed}:\n{}", report.trace);
        assert_eq!(
            report,
            metadata::run(seed, metadata::Planted::Nothing),
            "seed {seed} is not deterministic"
        );
        acknowledged += report.acknowledged;
        crashes += report.crashes;
        elections += report.elections;
        snapshots += report.snapshots;
        clock_jumps += report.clock_jumps;
        locks_ended += report.locks_ended;
    }
    // What never happened was not tested.
    println!(
        "{acknowledged} acknowledged, {crashes} crashes, {elections} elections, {snapshots} snapshots installed"
    );
    assert_coverage(acknowledged > 1000 && crashes > 50 && elections > 100 && snapshots > 0);
    assert_coverage(clock_jumps > 1000 && locks_ended > 1000);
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
    let mut sums = [0; 9];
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
        ];
        sums.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
    }
    let [acknowledged, refused, reads, moved, rebuilt, compacted, swept, wiped, healed] = sums;
    println!(
        "{acknowledged} acknowledged, {refused} refused, {reads} reads, {moved} packs moved, {rebuilt} shards rebuilt, {compacted} \
         packs compacted, {swept} shards swept, {wiped} devices wiped, {healed} runs became whole"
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

fn caught(name: &str, first: u64, mut violated: impl FnMut(u64) -> bool) {
    // The seed that is known to find it; where the simulator has changed, another may.
    let seed = std::iter::once(first).chain(0..200).find(|&seed| violated(seed));
    println!("{name} is caught by seed {seed:?}");
    assert!(seed.is_some(), "{name} is not caught by any seed");
}

/// Whether a run ends badly: an oracle speaks, or production code refuses to go on, which is as good.
fn ends_badly(run: impl FnOnce() -> bool + std::panic::UnwindSafe) -> bool {
    std::panic::catch_unwind(run).unwrap_or(true)
}

#[test]
fn planted_bugs_are_caught() {
    use backup::Planted as InBackup;
    use devices::Planted as InDevices;
    use metadata::Planted as InMetadata;
    use objects::Planted as InObjects;
    use placement::Planted as InPlacement;
    for (planted, seed) in [
        (InMetadata::SkippedSync, 0),
        (InMetadata::EarlyAcknowledgement, 1),
        (InMetadata::AppliedTwice, 0),
        (InMetadata::LeaderClockTrusted, 0),
        (InMetadata::JumpAccepted, 0),
    ] {
        caught(&format!("{planted:?}"), seed, |seed| {
            ends_badly(|| metadata::run(seed, planted).violation.is_some())
        });
    }
    for (planted, seed) in [
        (InPlacement::EpochAtCommit, 0),
        (InPlacement::RefusalIgnored, 0),
        (InPlacement::PlacedBeforeCopied, 0),
        (InPlacement::SweptWhileMoving, 108),
        (InPlacement::RepairedBlindly, 6),
        (InPlacement::DeletedThoughRefused, 3),
        (InPlacement::OrphansSweptAtOnce, 1),
        (InPlacement::ReplacementUnnoticed, 2),
        (InPlacement::RepairedFromAnything, 0),
    ] {
        caught(&format!("{planted:?}"), seed, |seed| {
            ends_badly(|| placement::run(seed, planted).violation.is_some())
        });
    }
    for planted in [InBackup::EarlyCheckpoint, InBackup::EarlyRemoteDeletion, InBackup::DeletedQueuedPack] {
        caught(&format!("{planted:?}"), 0, |seed| backup::run(seed, planted).violation.is_some());
    }
    for (planted, seed) in
        [(InDevices::AcknowledgedUnmade, 0), (InDevices::UnheardChanges, 4), (InDevices::TimesThatStand, 0)]
    {
        caught(&format!("{planted:?}"), seed, |seed| {
            ends_badly(|| devices::run(seed, planted).violation.is_some())
        });
    }
    for (planted, seed) in [(InObjects::LyingDisks, 0), (InObjects::NoQuorum, 2)] {
        caught(&format!("{planted:?}"), seed, |seed| {
            ends_badly(|| objects::run(seed, planted).violation.is_some())
        });
    }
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
