//! Outages of whole hosts and sites, for `--layout`. Before and after each, the shards must be evenly spread.

mod hosts;
mod sites;

use crate::{
    Layout,
    harness::process::pause,
    lab::within,
    lasting::{POLL, Scenario},
    load::Size,
    nemesis::Fault,
    run::{Plan, add_partitions},
    spread::Spread,
};
use serde_json::Value;
use std::time::Duration;

pub type Stage = fn(&mut Scenario<'_>, &Plan) -> Result<(), String>;

/// Objects that are written first. Losing a twentieth of the groups then makes some of them unreadable in 999 of 1000 runs.
const FIRST_OBJECTS: usize = 140;

/// How long a rebuild or a rebalancing may take. A debug build on a busy machine needs minutes.
const PATIENCE: Duration = Duration::from_secs(600);

/// The stages of a run in their order, with their names for the report.
pub fn stages(layout: Layout) -> &'static [(&'static str, Stage)] {
    if layout == Layout::TwoSites {
        &[
            ("prepare", prepare),
            ("lose-site", |it, plan| sites::lose(it, plan.seed)),
            // The other site, in the other way.
            ("lose-site", |it, plan| sites::lose(it, plan.seed ^ 0b11)),
            ("cut-link", sites::cut_link),
            ("witness", sites::make_witness_lead),
        ]
    } else {
        &[("prepare", prepare), ("stop-hosts", hosts::stop_several), ("absent-host", hosts::keep_one_away)]
    }
}

/// Stores data, upgrades the old hosts, and adds the partitions.
fn prepare(it: &mut Scenario<'_>, plan: &Plan) -> Result<(), String> {
    it.load.write_objects(it.lab, FIRST_OBJECTS, Size::Medium)?;
    if it.lab.is_old(0) {
        let before = Spread::read(it.lab)?.check_even().err();
        it.note(format!("before the upgrade: {}", before.as_deref().unwrap_or("evenly spread")));
        it.lab.until_healthy()?;
        it.load.expect_little(true);
        while (0..it.lab.hosts.len()).any(|at| it.lab.is_old(at)) {
            Fault::Upgrade.begin(it.lab, it.random)?;
        }
        it.load.expect_little(false);
        // The plan for the old cluster version is empty too.
        until_seen(it, "the cluster version to rise", |it| {
            let version = it.lab.status()?["cluster_version"].take();
            let hosts = it.lab.order_json(&["node", "list"]).ok()?;
            Some(hosts.as_array()?.iter().all(|host| host["cluster_version"] == version))
        })?;
        it.note("all hosts are upgraded".to_owned());
    }
    add_partitions(it.lab, it.load, plan.partitions)?;
    settle(it)
}

/// Waits until `look` is true. It gives `None` if a command has failed.
pub fn until_seen(
    it: &Scenario<'_>,
    what: &str,
    look: impl Fn(&Scenario<'_>) -> Option<bool>,
) -> Result<(), String> {
    let seen = within(PATIENCE, what, || {
        pause(POLL);
        look(it) == Some(true)
    });
    seen.map_err(|error| it.with_health(&error))
}

/// Whether all groups are clean, and no pack awaits a repair.
pub fn is_clean(status: &Value) -> Option<bool> {
    let mut groups = status["groups"].as_object()?.iter();
    Some(groups.all(|(state, count)| state == "clean" || count == 0) && status["degraded_packs"] == 0)
}

/// Waits until all disks serve and nothing is left to move, and checks the spread.
pub fn settle(it: &mut Scenario<'_>) -> Result<(), String> {
    until_seen(it, "all disks to serve, clean groups and an empty repair plan", |it| {
        let is_at_rest = || {
            let status = it.lab.status()?;
            let serves = |disk: &Value| disk["up"] == true && disk["duty"] == "serving";
            // A restore of the site leaves the records of the lost disks.
            let mut disks = status["devices"].as_array()?.iter().filter(|disk| disk["duty"] != "removed");
            Some(disks.all(serves) && is_clean(&status)?)
        };
        let is_planned =
            || Some(it.lab.order_json(&["repair", "plan"]).ok()?["changes"].as_array()?.is_empty());
        // The leader may start the last moves between the first two commands.
        Some(is_at_rest()? && is_planned()? && is_at_rest()?)
    })?;
    it.note("all groups are clean".to_owned());
    if it.check(Spread::read(it.lab)?.check_even()).is_some() {
        it.note("evenly spread".to_owned());
    }
    Ok(())
}

/// Checks that the `gateways` return every object that has been acknowledged so far.
fn read_back(it: &mut Scenario<'_>, gateways: &[usize]) {
    if let Some(count) = it.check(it.load.read_objects(it.lab, gateways)) {
        it.note(format!("all {count} objects are readable"));
    }
}
