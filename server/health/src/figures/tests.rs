//! Tests of the durability estimate on made-up clusters.

use super::{DurabilityReport, Figures, Source};
use crate::{Facts, tests::cluster};
use holdfast_core::{ids::HostId, topology::FailureDomain};
use holdfast_meta_raft_machine::records::{Job, Maintenance};
use holdfast_proto::{DeviceBeat, HostFacts};

const TB: u64 = 1_000_000_000_000;
const DAY_MS: u64 = 86_400_000;

fn what_if(facts: &Facts, inputs: &[&str]) -> DurabilityReport {
    let mut figures = Figures::of(facts, &[]).unwrap();
    inputs.iter().for_each(|input| figures.suppose(input).unwrap());
    figures.report()
}

fn beats(facts: &mut Facts) -> impl Iterator<Item = &mut DeviceBeat> {
    facts.heartbeats.devices.iter_mut().filter_map(|device| device.beat.as_mut())
}

fn first_host(facts: &mut Facts) -> &mut HostFacts {
    facts.heartbeats.hosts[0].facts.as_mut().unwrap()
}

/// 4+2 on hosts whose disks hold 1 of 8 TB.
pub(super) fn filled(hosts: u32, disks: u32, domain: FailureDomain) -> Facts {
    let mut facts = cluster(hosts, disks, "4+2", domain);
    beats(&mut facts).for_each(|beat| (beat.live, beat.free, beat.total) = (TB, 7 * TB, 8 * TB));
    facts
}

#[test]
fn the_layout_decides() {
    let mut one_host = filled(1, 8, FailureDomain::Device);
    let report = what_if(&one_host, &[]);
    assert!((report.object_nines - 3.0).abs() < 0.01 && report.line().contains("losing one host"));
    assert_eq!(what_if(&one_host, &["host_afr=0", "latent=0"]).object_nines.floor(), 10.0);
    beats(&mut one_host).for_each(|beat| beat.disks = vec![7]);
    assert!(what_if(&one_host, &[]).object_nines < 2.0);

    let (tight, roomy) = (filled(3, 2, FailureDomain::Node), filled(3, 3, FailureDomain::Node));
    let wide = what_if(&tight, &["profile=8+4", "hosts=12", "voters=5"]);
    let (tight, roomy) = (what_if(&tight, &[]), what_if(&roomy, &[]));
    assert_eq!((tight.window_hours.round(), roomy.window_hours.round()), (30.0, 6.0));
    assert!((5.0..8.0).contains(&roomy.object_nines) && roomy.nines_when_full < roomy.nines);
    assert!(wide.nines > 11.0 && wide.advice.is_empty(), "{wide:?}");
}

#[test]
fn a_larger_cluster_rebuilds_faster_as_far_as_its_disks_allow() {
    let facts = filled(3, 3, FailureDomain::Node);
    let rate = |inputs: &[&str]| (what_if(&facts, inputs).rebuild_bytes_per_second / 1e6).round();
    assert_eq!(rate(&[]), 50.0);
    assert_eq!(rate(&["profile=8+4", "disks=12", "hosts=5"]), 89.0);
    assert_eq!(rate(&["profile=8+4", "disks=12", "hosts=50"]), 300.0);
    assert_eq!(rate(&["profile=8+4", "disks=12", "hosts=50", "groups=4"]), 50.0);
    assert_eq!(rate(&["profile=8+4", "disks=1", "hosts=41"]), 60.0);
    assert_eq!(rate(&["profile=8+4", "disks=12", "hosts=50", "rate=70"]), 70.0);
}

#[test]
fn devices_that_share_any_disk_fail_together_and_unknown_disks_are_named() {
    let report = |change: fn(&mut DeviceBeat, u64)| {
        let mut facts = filled(1, 6, FailureDomain::Device);
        beats(&mut facts).zip(1..).for_each(|(beat, n)| change(beat, n));
        let report = what_if(&facts, &[]);
        let is_named = report.text().contains("are unknown: 10, 11,");
        assert_eq!(is_named, report.sources["layout"] == Source::Assumed);
        (report.most_shards_on_a_disk, is_named)
    };
    assert_eq!(report(|beat, n| (beat.file_system, beat.disks) = (n, vec![n])), (1, false));
    assert_eq!(report(|beat, n| (beat.file_system, beat.disks) = (n, vec![n % 2])), (3, false));
    assert_eq!(report(|beat, n| (beat.file_system, beat.disks) = (n, vec![n + 1, n])), (6, false));
    assert_eq!(report(|beat, n| (beat.file_system, beat.disks) = (1 + n % 3, vec![])), (2, true));
}

#[test]
fn settings_and_measured_rates_count() {
    let facts = filled(8, 1, FailureDomain::Node);
    let before = what_if(&facts, &[]);
    assert_eq!(["detect", "scrub", "rate"].map(|name| before.sources[name]), [Source::Assumed; 3]);
    let worse = |name: &str, source, change: fn(&mut Facts)| {
        let mut facts = facts.clone();
        change(&mut facts);
        let after = what_if(&facts, &[]);
        assert!(after.object_nines < before.object_nines && after.sources[name] == source, "{after:?}");
        after
    };
    let late = worse("detect", Source::Configured, |facts| first_host(facts).out_after_ms = 7 * DAY_MS);
    assert_eq!(late.object_nines, what_if(&facts, &["detect=7d"]).object_nines);
    worse("scrub", Source::Configured, |facts| first_host(facts).scrub_period_ms = 365 * DAY_MS);
    let behind = worse("scrub", Source::Measured, |facts| {
        let began = facts.now_ms - 10 * DAY_MS;
        beats(facts)
            .for_each(|beat| (beat.scrub_began_ms, beat.scrub_done, beat.scrub_total) = (began, 1, 10));
    });
    assert_eq!(behind.scrub_hours, 2400.0);
    let slow = worse("rate", Source::Measured, |facts| {
        (first_host(facts).rebuilt_bytes, first_host(facts).rebuild_ms) = (20_000_000, 4000);
    });
    // Four of the eight hosts count.
    assert_eq!(slow.rebuild_bytes_per_second, 4.0 * 5e6);
    worse("rate", Source::Configured, |facts| facts.settings.upkeep_bytes_per_s = 1 << 20);
    worse("rate", Source::Assumed, |facts| facts.settings.set_paused(Job::Rebuild, true));
    worse("scrub", Source::Assumed, |facts| facts.settings.set_paused(Job::Scrub, true));
}

#[test]
fn damage_lowers_the_figure_to_zero() {
    let mut facts = filled(6, 1, FailureDomain::Node);
    let (whole, mut lost) = (what_if(&facts, &[]), facts.clone());
    let mut last = what_if(&facts, &[]);
    for host in 0..3 {
        facts.heartbeats.devices[host].stopped = true;
        facts.heartbeats.hosts[host].stopped = true;
        let now = what_if(&facts, &[]);
        assert!(now.object_nines < last.object_nines && now.nines_when_repaired == whole.nines, "{now:?}");
        let mut held = facts.clone();
        held.maintenance
            .push((HostId(1), Maintenance { until_ms: facts.now_ms + 7 * DAY_MS, reason: String::new() }));
        assert!(host == 2 || what_if(&held, &[]).object_nines < now.object_nines);
        last = now;
    }
    assert!(last.line().starts_with("0.0 nines") && last.metadata_nines < whole.metadata_nines, "{last:?}");
    lost.packs.lost = 1;
    assert_eq!(what_if(&lost, &[]).nines, 0.0);
}

#[test]
fn mistakes_are_named_and_extremes_stay_numbers() {
    let facts = filled(3, 2, FailureDomain::Node);
    let mut figures = Figures::of(&facts, &[]).unwrap();
    for (text, mistake) in [
        ("colour=red", "is not an input of the estimate"),
        ("afr=NaN", "is not a number"),
        ("voters", "NAME=VALUE"),
        ("voters=4000000000", "at most"),
    ] {
        assert!(figures.suppose(text).unwrap_err().contains(mistake), "{text}");
    }
    for inputs in
        [["detect=0s", "live=0", "replace=0s", "latent=0"], ["afr=100", "latent=1", "rate=0", "live=1e30"]]
    {
        assert!((0.0..=99.0).contains(&what_if(&facts, &inputs).nines), "{inputs:?}");
    }
}
