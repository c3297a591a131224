//! Tests of the backup's part in the estimate, of the steps to eleven nines, and of the table in the sizing guide.

use super::{
    DurabilityStepKind as Kind, Figures, LostWithSite,
    steps::{PROFILES, fits},
    tests::filled,
};
use holdfast_core::{profile::Profile, topology::FailureDomain};
use holdfast_meta_raft_machine::{
    backup::BackupState,
    records::{
        Backup, BackupKey, BackupLimits, BackupPhase, BackupProgress, BackupSnapshot, BackupStream,
        BackupTarget, BackupTotals, Checkpoint, Generation, Header, LogMark, Verification,
    },
};
use holdfast_meta_raft_planner::durability::TARGET_NINES;

const NOW_MS: u64 = 1_000_000_000;

/// 4+2 over nodes, with 1 TB on each disk and every host a voter.
fn figures(hosts: u32, disks: u32, inputs: &str) -> Figures {
    Figures::of(&filled(hosts, disks, FailureDomain::Node), &[]).unwrap().supposing(inputs).unwrap()
}

/// A backup to S3 with a recovery point of 20 seconds ago and a clean verification.
fn verified() -> BackupState {
    let generation = Generation { number: 1, site: 1 };
    let stream = BackupStream { began: 5, random: 1 };
    let checkpoint = Checkpoint {
        generation,
        snapshot: BackupSnapshot { stream, pieces: 1, bytes: 1, index: 5, time_ms: 0, clock_ms: 0 },
        logs: Vec::new(),
        log_bytes: 0,
        mark: LogMark { index: 5, time_ms: NOW_MS - 20_000, clock_ms: 0, state_hash: [0; 32] },
        term: 1,
        written_ms: NOW_MS - 20_000,
    };
    let verification =
        Verification { began_ms: NOW_MS - 2000, ended_ms: NOW_MS - 1000, ..Verification::default() };
    BackupState {
        backup: Backup {
            target: BackupTarget::S3 { remote: "far".into(), bucket: "box".into(), prefix: String::new() },
            access: None,
            key: BackupKey([0; 32]),
            limits: BackupLimits::default(),
            phase: BackupPhase::Following { since: 5 },
            changed_ms: 0,
            run: 1,
            generation,
            is_claimed: true,
            refilling: false,
            jobs_paused: false,
        },
        totals: BackupTotals::default(),
        progress: BackupProgress {
            checkpoint: Some(checkpoint),
            verification: Some(verification),
            ..BackupProgress::default()
        },
        header: Header::default(),
        oldest_queued: None,
    }
}

fn backed_up(change: Change) -> Figures {
    let (mut state, mut figures) = (verified(), figures(3, 2, ""));
    change(&mut state);
    figures.observe_backup(&state, NOW_MS);
    figures
}

type Change = fn(&mut BackupState);

#[test]
fn only_a_current_and_verified_backup_counts() {
    let (without, with) = (figures(3, 2, "").report(), backed_up(|_| ()).report());
    assert_eq!((without.nines_with_backup, with.nines), (None, without.nines));
    // Five minutes are a 105,120th of a year, and the target adds a millionth.
    assert!((with.nines_with_backup.unwrap() - with.nines - 4.98).abs() < 0.01, "{with:?}");
    assert!(backed_up(|state| state.backup.phase = BackupPhase::Off).report().backup.is_none());
    let faults: [(Change, &str); 10] = [
        (|state| state.backup.phase = BackupPhase::Seeding, "still copying"),
        (|state| state.backup.phase = BackupPhase::Superseded, "taken it over"),
        (|state| state.backup.phase = BackupPhase::Following { since: 6 }, "no current recovery point"),
        (|state| state.backup.refilling = true, "only in the backup"),
        (|state| state.progress.checkpoint.as_mut().unwrap().mark.time_ms -= 300_000, "seconds old"),
        (|state| state.progress.verification = None, "not been verified"),
        (|state| state.backup.changed_ms = NOW_MS, "not been verified"),
        (|state| state.progress.verification = Some(Verification::default()), "hours old"),
        (|state| state.progress.verification.as_mut().unwrap().packs_damaged = 1, "damaged"),
        (|state| state.totals.lost_packs = 1, "no good copy"),
    ];
    for (change, why) in faults {
        let report = backed_up(change).report();
        assert!(report.nines_with_backup.is_none() && report.text().contains(why), "{why}: {report:?}");
    }
}

#[test]
fn the_target_and_the_window_limit_what_a_backup_adds() {
    let gain = |inputs: &str| {
        let report = figures(3, 2, inputs).report();
        ((report.nines_with_backup.unwrap() - report.nines) * 10.0).round()
    };
    let inputs = [
        "backup=directory",
        "backup_nines=3,backup=s3",
        "backup=s3,backup_nines=20",
        "backup=s3,backup_nines=0",
    ];
    assert_eq!(inputs.map(gain), [18.0, 30.0, 50.0, 0.0]);
    assert!(figures(3, 2, "").suppose("backup=tape").unwrap_err().contains("s3, directory or none"));
}

#[test]
fn the_loss_of_the_site_is_stated_separately() {
    let loss = |figures: Figures| {
        let loss = figures.site_loss();
        (loss.loses, loss.seconds)
    };
    assert_eq!(loss(figures(3, 2, "")), (LostWithSite::Everything, None));
    assert_eq!(loss(backed_up(|_| ())), (LostWithSite::RecentChanges, Some(20)));
    assert_eq!(loss(backed_up(|state| state.progress.checkpoint = None)), (LostWithSite::Everything, None));
    let mut facts = filled(3, 2, FailureDomain::Node);
    facts.topology.devices.iter_mut().for_each(|(_, device)| device.place.zone = device.place.node.clone());
    assert_eq!(
        loss(Figures::of(&facts, &[]).unwrap()).0,
        LostWithSite::Everything,
        "the voters share a zone"
    );
    facts.topology.hosts.iter_mut().for_each(|(_, host)| host.place.zone = host.name.clone());
    assert_eq!(loss(Figures::of(&facts, &[]).unwrap()).0, LostWithSite::Nothing);
}

#[test]
fn the_cheapest_step_fits_the_cluster_and_can_be_reproduced() {
    let one_host = Figures::of(&filled(1, 6, FailureDomain::Device), &[]).unwrap();
    for (cluster, kind, command) in [
        (figures(3, 2, ""), Kind::Backup, "backup enable"),
        (backed_up(|state| state.progress.verification = None), Kind::Backup, "backup verify"),
        (figures(12, 1, ""), Kind::Redundancy, "pool set --profile 6+3 --domain node"),
        (figures(12, 1, "profile=6+3,disks=1,voters=3"), Kind::FasterRepair, "within 4 hours"),
        (one_host, Kind::Backup, "meta add"),
    ] {
        let found = cluster.eleven_nines();
        assert!(!found.reached && found.steps[0].kind == kind, "{found:#?}");
        assert!(found.text(false).contains(command), "{found:#?}");
        for step in &found.steps {
            let after = cluster.supposing(&step.what_if).unwrap();
            assert!(after.eleven_nines().reached && after.steady_nines() == step.nines, "{step:#?}");
        }
    }
}

#[test]
fn a_supposed_number_of_disks_gives_the_figure_of_such_a_cluster() {
    for (hosts, disks) in [(3, 2), (3, 3), (6, 1), (8, 1)] {
        let supposed = figures(3, 2, &format!("disks={disks},hosts={hosts}")).report();
        assert_eq!(
            supposed.object_nines,
            figures(hosts, disks, "").report().object_nines,
            "{hosts} x {disks}"
        );
    }
}

/// The table row of the set-up with the fewest hosts of twelve full 16 TB disks that takes at most `space` bytes for each byte.
fn smallest(backup: &str, label: &str, space: f64) -> Option<String> {
    let base = figures(3, 2, &format!("live=16,rate=50,backup={backup}"));
    for (hosts, disks) in (1..=20).map(|hosts| (hosts, 12)) {
        for (k, m) in PROFILES {
            let (profile, overhead) = (Profile::new(k, m).unwrap(), (k + m) as f64 / k as f64);
            for voters in [3, 5] {
                if voters > hosts || overhead > space || !fits(profile, hosts, disks) {
                    continue;
                }
                let inputs = format!("profile={profile},hosts={hosts},disks={disks},voters={voters}");
                let figures = base.supposing(&inputs).unwrap();
                if figures.steady_metadata_nines() < TARGET_NINES {
                    continue;
                }
                let nines = figures.steady_nines();
                if nines >= TARGET_NINES {
                    return Some(format!(
                        "| {label} | {hosts} | {profile} | {overhead:.2} | {voters} | {nines:.1} |\n"
                    ));
                }
            }
        }
    }
    None
}

#[test]
fn the_reference_in_the_sizing_guide_lists_the_smallest_set_ups() {
    const HEAD: &str = "| Backup | Hosts | Profile | Disk space for each byte | Metadata members | Nines |\n\
                        |---|---|---|---|---|---|\n";
    let mut rows = Vec::new();
    for (backup, label) in [("none", "None"), ("directory", "Directory"), ("s3", "S3 store")] {
        rows.extend([2.0, 1.75, 1.5].into_iter().filter_map(|space| smallest(backup, label, space)));
    }
    rows.dedup();
    xtask::check_table("operations/sizing.md", &(HEAD.to_owned() + &rows.concat()));
}
