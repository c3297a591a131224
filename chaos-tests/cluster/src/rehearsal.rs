//! `holdfast-chaos rehearse`: an organization's year, with the real programs.
//!
//! Eight hosts start on an earlier release, and are upgraded while programs and people use them through a load balancer.
//! The other events follow in a random order. After each, the cluster must become healthy by itself, and every computer
//! must have exactly the files that people saved.

mod balancer;
mod hardware;
mod office;
mod people;
mod programs;
mod report;
mod restricted;
mod site;
mod snapshots;
mod standby;

use crate::{
    Client, Lab,
    lab::{S3, until},
    lasting::{LASTING, Scenario},
    layout::Layout,
    load::Load,
    outages, paths, retention,
    run::{add_partitions, create_buckets},
};
use clap::builder::PossibleValuesParser;
use office::SharedOffice;
use programs::Programs;
use rand::{
    SeedableRng,
    rngs::StdRng,
    seq::{IndexedRandom, SliceRandom},
};
use report::{Entry, Report};
use std::{fs, path::PathBuf};

const PARTITIONS: u32 = 2;

/// A server that exceeds these limits fails the run.
const MEMORY_MAX_MIB: u64 = 2048;
const OPEN_FILES_MAX: usize = 2048;

/// Failed saves and app runs that one event may have. The app does not retry when its gateway stops.
const OFFICE_FAILURES_MAX: u64 = 1;

type Event = fn(&mut Year) -> Result<(), String>;

/// What happens after the upgrade.
const EVENTS: [(&str, Event); 17] = [
    ("sick-disk", |year| year.lasting_fault(&["slow-disk", "hung-disk", "unreadable-disk"])),
    ("damage", hardware::damage),
    ("replace-disk", hardware::replace_disk),
    ("full-pool", hardware::fill_pool),
    ("crash", hardware::crash),
    ("absent-host", hardware::absent_host),
    ("revert", snapshots::revert),
    ("clone", snapshots::clone),
    ("add-host", hardware::add_host),
    ("one-clock", |year| year.lasting_fault(&["leader-clock"])),
    ("all-clocks", |year| year.lasting_fault(&["all-clocks"])),
    ("join", people::join),
    ("leave", people::leave),
    ("infection", people::infection),
    ("replace-keys", site::replace_keys),
    ("lose-site", site::lose),
    ("standby", standby::move_there_and_back),
];

/// Requests may fail during these.
const OUTAGES: [&str; 3] = ["full-pool", "lose-site", "standby"];

#[derive(Debug, clap::Args)]
pub struct Options {
    /// Directory with the holdfast and hf to test
    #[arg(long, default_value = "target/release")]
    programs: PathBuf,
    /// The holdfast of the release to start on
    #[arg(long)]
    previous: PathBuf,
    /// The hf of that release
    #[arg(long)]
    previous_hf: PathBuf,
    /// Random seed that selects the order of the events, and what they hit
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Run only these events after the upgrade, in this order, separated by commas
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(EVENTS.map(|(name, _)| name)))]
    events: Vec<String>,
    /// Directory for the cluster; must be new, empty, or left by an earlier run, whose data is deleted
    #[arg(long, default_value = "rehearsal-data")]
    dir: PathBuf,
    /// File to write the report to
    #[arg(long, default_value = "rehearsal-report.md")]
    report: PathBuf,
}

/// Runs the rehearsal. Returns the exit code: 1 if it failed, and 2 if it cannot run here.
pub fn main(options: &Options) -> u8 {
    let ready = paths::prepare_run(&options.dir, &options.report, report::TITLE);
    let year = match ready.and_then(|()| Year::start(options)) {
        Ok(year) => year,
        Err(error) => {
            eprintln!("holdfast-chaos: {error}");
            return 2;
        }
    };
    let report = year.run(options);
    print!("{report}");
    if let Err(error) = fs::write(&options.report, report.to_string()) {
        eprintln!("holdfast-chaos: {}: {error}", options.report.display());
        return 1;
    }
    u8::from(!report.has_passed())
}

/// The organization. The fields are dropped in order, so the clients end before the cluster.
struct Year {
    office: SharedOffice,
    programs: Programs,
    /// Checks linearizability, acknowledged writes and locks. It goes to the gateways directly, and never retries.
    load: Load,
    _balancer: crate::harness::process::Daemon,
    lab: Lab,
    random: StdRng,
    hf: PathBuf,
    /// The directory of the current backup.
    backup: PathBuf,
    /// Keys that must never work again, each with its description.
    revoked: Vec<(&'static str, Client)>,
    restricted: Option<restricted::Folder>,
    /// The current event's actions and observations, for the report.
    steps: Vec<String>,
    report: Report,
}

/// Creates an access key, and returns it with its secret.
fn create_key(lab: &Lab, user: &str) -> Result<(String, String), String> {
    let key = lab.order_json(&["key", "create", "--user", user])?;
    let text = |field: &str| key[field].as_str().map(str::to_owned);
    text("access_key").zip(text("secret_key")).ok_or_else(|| "`key create` printed no key".to_owned())
}

/// A client of the load balancer, which reaches whichever site serves.
fn balanced_client(lab: &Lab, access: &str, secret: &str) -> Client {
    Client::with_keys(&format!("{}:{S3}", lab.own_address()), access, secret)
}

impl Year {
    fn start(options: &Options) -> Result<Self, String> {
        let find =
            |path: &PathBuf| fs::canonicalize(path).map_err(|error| format!("{}: {error}", path.display()));
        let (dir, previous_hf) = (find(&options.dir)?, find(&options.previous_hf)?);
        let (server, hf) = (find(&options.programs.join("holdfast"))?, find(&options.programs.join("hf"))?);
        let mut lab = Lab::up(&dir, &server, Some(&find(&options.previous)?), Layout::Office)?;
        let balancer = balancer::start(&lab)?;
        lab.order(&["user", "create", "jobs"])?;
        lab.key = create_key(&lab, "jobs")?;
        create_buckets(&lab, 0)?;
        site::encrypt(&lab, "objects-0")?;
        let backup = site::enable_backup(&lab, "backup")?;
        let programs = Programs::start(&lab)?;
        let load = Load::start(&lab, options.seed);
        add_partitions(&lab, &load, PARTITIONS)?;
        Ok(Self {
            office: people::open_office(&lab, &previous_hf, options.seed)?,
            programs,
            load,
            _balancer: balancer,
            lab,
            random: StdRng::seed_from_u64(options.seed),
            hf,
            backup,
            revoked: Vec::new(),
            restricted: None,
            steps: Vec::new(),
            report: Report { seed: options.seed, ..Report::default() },
        })
    }

    fn run(mut self, options: &Options) -> Report {
        let mut events = EVENTS.to_vec();
        events.shuffle(&mut self.random);
        if !options.events.is_empty() {
            events =
                options.events.iter().filter_map(|name| EVENTS.into_iter().find(|it| it.0 == name)).collect();
        }
        let first: [(&str, Event); 3] =
            [("start", |_| Ok(())), ("upgrade", site::upgrade), ("restrict", restricted::set_up)];
        let all = first.into_iter().chain(events).chain([("end", Self::check_cleanup as Event)]);
        let result = all.into_iter().try_for_each(|(name, event)| self.happen(name, event));
        let Self { office, programs, load, lab, mut report, .. } = self;
        drop((office, programs));
        let record = if result.is_ok() { load.finish(&lab) } else { load.stop() };
        report.violations.extend(record.violations.iter().cloned().chain(lab.crashes()));
        match result {
            Ok(()) => {
                report.violations.extend(record.verify(&lab));
                report.count_checked(&record);
            }
            Err(error) => report.violations.push(error),
        }
        report
    }

    fn happen(&mut self, name: &'static str, event: Event) -> Result<(), String> {
        let began = self.load.elapsed();
        eprintln!("{:6.1} s  {name}", began.as_secs_f64());
        let result = event(self).and_then(|()| self.check());
        let (mut requests, violations) = self.programs.take_requests();
        let in_office = self.office.lock().take_requests();
        // The office's requests are too few for a share of their own, and would vanish among the programs'.
        if !OUTAGES.contains(&name) && in_office.failed() > OFFICE_FAILURES_MAX {
            self.report
                .violations
                .push(format!("{name}: {} saves or runs of the app failed", in_office.failed()));
        }
        requests.add(in_office);
        self.report.violations.extend(violations.into_iter().map(|violation| format!("{name}: {violation}")));
        let (steps, is_outage) = (std::mem::take(&mut self.steps), OUTAGES.contains(&name));
        self.report.timeline.push(Entry {
            name,
            began,
            ended: self.load.elapsed(),
            steps,
            requests,
            is_outage,
        });
        result.map_err(|error| format!("{name}: {}", self.scenario(|it| it.with_health(&error))))
    }

    /// What must hold after every event.
    fn check(&mut self) -> Result<(), String> {
        self.lab.until_healthy()?;
        self.scenario(|it| it.until_serving())?;
        let before = self.load.done();
        until("the load to make progress", || self.load.done() > before + 5)?;
        self.report.files = self.office.lock().settle()?;
        check_access(&self.revoked, self.restricted.as_ref())?;
        for host in &self.lab.hosts {
            let (memory_mib, files) = resources(host.server.pid()).ok_or_else(|| host.server.log_tail())?;
            self.report.memory_mib = self.report.memory_mib.max(memory_mib);
            self.report.open_files = self.report.open_files.max(files);
            if memory_mib > MEMORY_MAX_MIB || files > OPEN_FILES_MAX {
                return Err(format!("{} took {memory_mib} MiB, and has {files} open files", host.name));
            }
        }
        Ok(())
    }

    /// A cluster that never deleted, and a backup that nobody restored, would pass the other checks.
    fn check_cleanup(&mut self) -> Result<(), String> {
        (0..PARTITIONS).try_for_each(|partition| retention::check_expiry(&self.lab.client(0), partition))?;
        self.note("objects expire, and locks end");
        self.lab.order(&["backup", "wait", "--timeout", "3m"])?;
        self.lab.order(&["backup", "verify"])?;
        site::drill(self)?;
        self.scenario(outages::settle)
    }

    /// Uses the steps that the lasting faults are made of.
    fn scenario<T>(&mut self, work: impl FnOnce(&mut Scenario<'_>) -> T) -> T {
        let steps = std::mem::take(&mut self.steps);
        let mut scenario = Scenario { lab: &mut self.lab, load: &self.load, random: &mut self.random, steps };
        let result = work(&mut scenario);
        self.steps = scenario.steps;
        result
    }

    fn note(&mut self, step: impl Into<String>) {
        self.scenario(|it| it.note(step.into()));
    }

    fn lasting_fault(&mut self, names: &[&str]) -> Result<(), String> {
        let name = names.choose(&mut self.random);
        let (_, inject) = LASTING.iter().find(|(known, _)| Some(known) == name).ok_or("no such fault")?;
        self.scenario(inject)
    }
}

/// Revoked keys are refused, and the restricted folder is closed.
fn check_access(revoked: &[(&str, Client)], restricted: Option<&restricted::Folder>) -> Result<(), String> {
    for (what, client) in revoked {
        let status = client.try_request("GET", "/", &[], &[], b"").map(|response| response.status);
        if !matches!(status, Ok(403)) {
            return Err(format!("{what} must be refused, but got {status:?}"));
        }
    }
    restricted.into_iter().try_for_each(restricted::Folder::check)
}

/// The peak memory in MiB and the open files of a process, if it runs.
fn resources(pid: u32) -> Option<(u64, usize)> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    let kib: u64 = peak.split_whitespace().next()?.parse().ok()?;
    Some((kib / 1024, fs::read_dir(format!("/proc/{pid}/fd")).ok()?.count()))
}
