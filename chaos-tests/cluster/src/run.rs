//! One run: load, faults, and what is left.

use crate::{
    Lab, Layout,
    lab::until,
    lasting::{LASTING, Scenario},
    load::Load,
    nemesis::{BRIEF, Fault},
    outages, retention,
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{
    collections::BTreeSet,
    fmt::Write as _,
    path::Path,
    thread,
    time::{Duration, Instant},
};

/// The words with which a host's log begins its advice on a conflict of histories.
pub const CONFLICT_ADVICE: &str = "What to do:";

/// What a run does.
#[derive(Debug)]
pub struct Plan {
    /// The cluster grows to this many partitions.
    pub partitions: u32,
    pub seed: u64,
    /// Some of [`fault_names`]. If empty, the brief faults run in a fixed order.
    pub faults: Vec<String>,
    /// Faults start until there were this many, and `duration` has passed.
    pub at_least: usize,
    pub duration: Duration,
}

/// Each kind of fault with its group.
fn kinds() -> impl Iterator<Item = (&'static str, &'static str)> {
    BRIEF.map(|name| (name, "brief")).into_iter().chain(LASTING.map(|(name, _)| (name, "lasting")))
}

/// The groups and kinds of faults that a plan can select.
pub fn fault_names() -> Vec<&'static str> {
    ["brief", "lasting"].into_iter().chain(kinds().map(|(name, _)| name)).collect()
}

impl Plan {
    /// The selected faults, as positions in [`kinds`]. The seed chooses the first, so consecutive seeds cover all.
    fn order(&self) -> Vec<usize> {
        let selected = kinds()
            .enumerate()
            .filter(|(_, (name, group))| self.faults.iter().any(|it| it == name || it == group));
        let mut order: Vec<usize> = selected.map(|(kind, _)| kind).collect();
        match self.seed.checked_rem(order.len() as u64) {
            Some(first) => order.rotate_left(first as usize),
            None => order.extend(0..BRIEF.len()),
        }
        order
    }
}

/// What a run came to.
#[derive(Debug, Default)]
pub struct Report {
    /// Every fault, with when it began and ended, in seconds.
    pub faults: Vec<(f64, f64, String)>,
    pub operations: u64,
    pub refused: u64,
    pub unknown: u64,
    pub registers: usize,
    /// Those that succeeded, and were checked for linearizability.
    pub appends: usize,
    pub renames: usize,
    pub objects: usize,
    pub locked: usize,
    /// Seconds from the last fault's end until the cluster was well.
    pub healed_after: f64,
    pub violations: Vec<String>,
}

impl Report {
    /// The report as text.
    pub fn text(&self, seed: u64) -> String {
        let mut text = format!("# Chaos, seed {seed}\n\n| began | ended | fault |\n|---|---|---|\n");
        for (began, ended, fault) in &self.faults {
            let _infallible = writeln!(text, "| {began:.1} s | {ended:.1} s | {fault} |");
        }
        let _infallible = writeln!(
            text,
            "\n{} operations answered, {} refused (503), {} unknown; {} registers checked for \
             linearizability; {} acknowledged objects read back; healthy {:.1} s after the last fault.\n",
            self.operations, self.refused, self.unknown, self.registers, self.objects, self.healed_after
        );
        if self.appends > 0 {
            let _infallible =
                writeln!(text, "{} appends and {} renames checked.\n", self.appends, self.renames);
        }
        if self.locked > 0 {
            let _infallible = writeln!(text, "{} locked versions checked.\n", self.locked);
        }
        let mut shown = BTreeSet::new();
        match self.violations.as_slice() {
            [] => text.push_str("No violation.\n"),
            violations => violations.iter().filter(|one| shown.insert(*one)).for_each(|one| {
                let _infallible = writeln!(text, "VIOLATION: {one}");
            }),
        }
        text
    }
}

/// Runs a cluster of `program` in `dir` under the faults of `plan`. With a
/// `previous` version's binary, it begins as a cluster of that, and is upgraded host by host among the faults. It grows to
/// `partitions` under load, as soon as no host is old, and each partition gets a share of the load.
///
/// # Errors
/// Where the lab cannot be built, or a fault could not be done.
pub fn run(dir: &Path, program: &Path, previous: Option<&Path>, plan: &Plan) -> Result<Report, String> {
    let lasting = plan.order().iter().any(|kind| *kind >= BRIEF.len());
    run_layout(if lasting { Layout::FaultyRacks } else { Layout::Racks }, dir, program, previous, plan)
}

/// As [`run`], on the given hosts. Eight hosts and two sites have outages of their own, and use only the seed and the
/// partitions of `plan`.
///
/// # Errors
/// Where the lab cannot be built, or a fault could not be done.
pub fn run_layout(
    layout: Layout,
    dir: &Path,
    program: &Path,
    previous: Option<&Path>,
    plan: &Plan,
) -> Result<Report, String> {
    let mut lab = Lab::up(dir, program, previous, layout)?;
    create_buckets(&lab, 0)?;
    let mut random = StdRng::seed_from_u64(plan.seed);
    let mut report = Report::default();
    let (load, began) = (Load::start(&lab, plan.seed), Instant::now());
    let inject = if layout.has_outages() { run_outages } else { torment };
    let result = inject(&mut lab, &load, plan, &mut random, &mut report);
    let healed = Instant::now();
    let result = result.and_then(|()| lab.until_healthy());
    report.healed_after = healed.elapsed().as_secs_f64();
    let record = if result.is_ok() { load.finish(&lab) } else { load.stop() };
    (report.operations, report.refused, report.unknown) = (record.done, record.refused, record.unknown);
    report.violations.clone_from(&record.violations);
    if layout.has_outages() && record.no_space > 0 {
        report.violations.push(format!("{} writes got 507", record.no_space));
    }
    result.map_err(|error| format!("{error}\n{}{}", report.text(plan.seed), lab.logs()))?;
    if layout.is_lasting() {
        // This comes first, so that the rules have run with the correct time before the objects are read.
        let client = lab.client(0);
        report
            .violations
            .extend((0..plan.partitions).filter_map(|at| retention::check_expiry(&client, at).err()));
        // Always refusing would pass the checks during the faults.
        let approves = || ["meta-1", "storage-1"].iter().all(|host| lab.order(&["ok-to-stop", host]).is_ok());
        report.violations.extend(until("ok-to-stop to approve in a healthy cluster", approves).err());
    }
    report.violations.extend(record.verify(&lab));
    report.violations.extend(lab.crashes());
    // No fault reverts or clones a host, so every conflict of histories is a false alarm.
    report.violations.extend(lab.logged(CONFLICT_ADVICE));
    (report.registers, report.objects, report.locked) =
        (record.histories.len(), record.objects.len(), record.locked.len());
    [report.appends, report.renames] = record.log_changes();
    // Too little traffic, or no fault, is no test. Lasting faults and outages slow the load, and check the service themselves.
    if layout == Layout::Racks && report.operations < 10 * began.elapsed().as_secs() {
        report.violations.push(format!("only {} operations were answered", report.operations));
    }
    if report.faults.is_empty() {
        report.violations.push("no fault was injected".to_owned());
    }
    if !report.violations.is_empty() {
        report.violations.push(lab.logs());
    }
    Ok(report)
}

fn run_outages(
    lab: &mut Lab,
    load: &Load,
    plan: &Plan,
    random: &mut StdRng,
    report: &mut Report,
) -> Result<(), String> {
    for &(name, stage) in outages::stages(lab.layout) {
        let start = load.elapsed().as_secs_f64();
        eprintln!("{start:6.1} s  {name}");
        let mut scenario = Scenario { lab, load, random, steps: Vec::new() };
        let result = stage(&mut scenario, plan);
        report.faults.push((
            start,
            load.elapsed().as_secs_f64(),
            format!("{name}: {}", scenario.steps.join("; ")),
        ));
        result?;
    }
    Ok(())
}

fn torment(
    lab: &mut Lab,
    load: &Load,
    plan: &Plan,
    random: &mut StdRng,
    report: &mut Report,
) -> Result<(), String> {
    let Plan { partitions, at_least, duration, .. } = *plan;
    let (began, order) = (Instant::now(), plan.order());
    let mut number = 0;
    while began.elapsed() < duration || number < at_least || load.partitions() < partitions {
        // Between two upgrades is every kind of fault.
        let old = (0..lab.hosts.len()).any(|at| lab.is_old(at));
        if !old && load.partitions() < partitions {
            let start = began.elapsed().as_secs_f64();
            add_partitions(lab, load, partitions)?;
            report.faults.push((
                start,
                began.elapsed().as_secs_f64(),
                format!("grow to {partitions} partitions"),
            ));
        }
        let kind = order[number % order.len()];
        let fault = if old
            && (number % (BRIEF.len() + 1) == 0 || (partitions > 1 && began.elapsed() > duration / 4))
        {
            Fault::Upgrade
        } else if let Some((name, inject)) = kind.checked_sub(BRIEF.len()).map(|at| LASTING[at]) {
            // An older release does not withstand these faults.
            for at in 0..lab.hosts.len() {
                if lab.is_old(at) {
                    lab.upgrade(at)?;
                }
            }
            lab.until_healthy()?;
            let start = began.elapsed().as_secs_f64();
            eprintln!("{start:6.1} s  {name}");
            let mut scenario = Scenario { lab, load, random, steps: Vec::new() };
            let result = scenario.until_serving().and_then(|()| inject(&mut scenario));
            report.faults.push((
                start,
                began.elapsed().as_secs_f64(),
                format!("{name}: {}", scenario.steps.join("; ")),
            ));
            result?;
            number += 1;
            continue;
        } else {
            Fault::choose(kind, lab, random)
        };
        number += 1;
        if fault.costs_shards() || fault.is_planned() {
            lab.until_healthy()?;
        }
        let start = began.elapsed().as_secs_f64();
        eprintln!("{start:6.1} s  {}", fault.describe(lab));
        load.expect_little(fault.is_planned());
        fault.begin(lab, random).map_err(|error| format!("{}: {error}", fault.describe(lab)))?;
        load.expect_little(false);
        // Some faults outlast the time after which a device is given up.
        thread::park_timeout(Duration::from_millis(random.random_range(2_000..6_000)));
        fault.end(lab)?;
        report.faults.push((start, began.elapsed().as_secs_f64(), fault.describe(lab)));
        // What clients do between the faults shows what the fault left behind.
        let (before, since) = (load.done(), Instant::now());
        while load.done() < before + 50 && since.elapsed() < Duration::from_secs(60) {
            thread::park_timeout(Duration::from_millis(50));
        }
        if load.done() < before + 50 {
            return Err(format!("the workload made no progress after this fault: {}", fault.describe(lab)));
        }
    }
    Ok(())
}

pub(crate) fn create_buckets(lab: &Lab, partition: u32) -> Result<(), String> {
    for kind in ["registers", "objects"] {
        lab.client(0).create_bucket(&format!("{kind}-{partition}"));
    }
    if lab.is_lasting() { retention::configure(&lab.client(0), partition) } else { Ok(()) }
}

pub(crate) fn add_partitions(lab: &Lab, load: &Load, partitions: u32) -> Result<(), String> {
    lab.until_healthy()?;
    for partition in load.partitions()..partitions {
        lab.order(&["partition", "add"])?;
        lab.order(&["partition", "close", &(partition - 1).to_string()])?;
        create_buckets(lab, partition)?;
        load.add_partition();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ten_seeds_start_with_every_lasting_fault() {
        let order = |seed, faults: &[&str]| {
            let faults = faults.iter().map(ToString::to_string).collect();
            let plan = Plan { partitions: 1, seed, faults, at_least: 1, duration: Duration::ZERO };
            plan.order().into_iter().map(|kind| kinds().nth(kind).unwrap().0).collect::<Vec<_>>()
        };
        for (name, _) in LASTING {
            assert!((1..=10).any(|seed| order(seed, &["lasting"])[0] == name), "{name}");
        }
        assert_eq!(order(7, &[]), BRIEF);
        assert_eq!(order(1, &["wipe", "full-pool"]), ["full-pool", "wipe"]);
    }
}
