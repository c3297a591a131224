//! Lasting faults: wrong clocks, sick disks and a full pool. Each stays until the health names it. Meanwhile the cluster
//! must serve, `ok-to-stop` must be right, and the advised step must help.

use crate::{
    Lab,
    disk::DiskFault::{self, Hung, Slow, Unreadable},
    harness::clock::DAY,
    lab::{Role, run, until, within},
    load::Load,
    nemesis::empty,
    retention::{KEPT_DAYS, put},
    workload::{object_body, stamped},
};
use rand::{RngExt, rngs::StdRng, seq::IteratorRandom};
use serde_json::Value;
use std::{
    fs,
    path::PathBuf,
    thread,
    time::{Duration, Instant},
};

type Inject = fn(&mut Scenario<'_>) -> Result<(), String>;

/// The faults, by their names for `--faults`.
pub const LASTING: [(&str, Inject); 10] = [
    ("leader-clock", |it| it.clocks(|it| Ok(vec![it.leader()?]))),
    ("slow-disk", |it| it.data_disk(Slow, "device_slow")),
    ("hung-meta-disk", |it| it.metadata_disk(Hung, &["member_stalled"])),
    ("all-clocks", |it| it.clocks(|it| Ok((0..it.lab.hosts.len()).collect()))),
    ("unreadable-disk", |it| it.data_disk(Unreadable, "device_read_errors")),
    ("slow-meta-disk", |it| it.metadata_disk(Slow, &["metadata_disk_slow"])),
    ("minority-clocks", |it| it.clocks(Scenario::minority)),
    ("hung-disk", |it| it.data_disk(Hung, "device_hung")),
    ("unreadable-meta-disk", |it| it.metadata_disk(Unreadable, &["host_down", "member_stopped"])),
    ("full-pool", |it| it.full_pool()),
];

/// How long the cluster may take to name a fault, or to serve despite it.
pub const REACTION: Duration = Duration::from_secs(60);

/// Long enough for several lifecycle passes, heartbeats and checks of the certificates.
pub const HOLD: Duration = Duration::from_secs(5);

/// The pause before a look at the health, each of which starts a process.
pub const POLL: Duration = Duration::from_millis(700);

/// The room for clients that a small disk has beyond the data of the load.
const HEADROOM: f64 = 28e6;

/// Objects of one pack each. A disk's quarter of them exceeds [`HEADROOM`] and what a rebuild may take of the reserve.
const BALLAST_OBJECTS: u64 = 96;
const BALLAST_BYTES: usize = 3_600_000;

/// The start of each such object is also stored under another key, so only compaction can free its pack.
const SHARED_BYTES: usize = 300_000;

pub struct Scenario<'a> {
    pub lab: &'a mut Lab,
    pub load: &'a Load,
    pub random: &'a mut StdRng,
    /// The faults and their observed effects, for the report.
    pub steps: Vec<String>,
}

impl Scenario<'_> {
    pub fn note(&mut self, step: String) {
        eprintln!("{:6.1} s    {step}", self.load.elapsed().as_secs_f64());
        self.steps.push(step);
    }

    /// Records a broken promise after which the run can go on.
    pub fn check<T>(&self, result: Result<T, String>) -> Option<T> {
        let step = self.steps.last().map_or(String::new(), |step| format!("after \"{step}\": "));
        result.map_err(|error| self.load.record().violations.push(format!("{step}{error}"))).ok()
    }

    pub fn name(&self, at: usize) -> String {
        self.lab.hosts[at].name.clone()
    }

    pub fn pick(&mut self, role: Role, except: Option<usize>) -> usize {
        let hosts = &self.lab.hosts;
        (0..hosts.len())
            .filter(|at| hosts[*at].role.has(role) && Some(*at) != except)
            .choose(self.random)
            .unwrap_or(0)
    }

    pub fn leader(&self) -> Result<usize, String> {
        let members = self.lab.order_json(&["meta", "members"])?;
        let members = members.as_array().ok_or("`meta members` printed no list")?;
        let leads = |name: &str| members.iter().any(|it| it["leads"] == true && it["name"] == name);
        self.lab.hosts.iter().position(|host| leads(&host.name)).ok_or_else(|| "no member leads".to_owned())
    }

    /// A follower, a storage node and a gateway.
    fn minority(&mut self) -> Result<Vec<usize>, String> {
        let leader = self.leader()?;
        Ok([Role::Meta, Role::Storage, Role::Gateway].map(|role| self.pick(role, Some(leader))).to_vec())
    }

    fn reasons(&self) -> Option<Vec<Value>> {
        thread::park_timeout(POLL);
        self.lab.status()?["health"]["reasons"].as_array().cloned()
    }

    /// Waits until the health has had one of `codes` for all of `hosts` during [`HOLD`], and returns its advice.
    pub fn until_named(&mut self, codes: &[&str], hosts: &[usize]) -> Result<String, String> {
        let (mut found, mut since) = (Vec::new(), Instant::now());
        within(REACTION + HOLD, &format!("the health to report {codes:?}"), || {
            found = self.reasons().unwrap_or_default();
            found.retain(|reason| codes.iter().any(|code| reason["code"] == *code));
            if found.is_empty() || !hosts.iter().all(|at| found.iter().any(|it| it["host"] == self.name(*at)))
            {
                since = Instant::now();
            }
            !found.is_empty() && since.elapsed() > HOLD
        })
        .map_err(|error| self.with_health(&error))?;
        self.note(format!("health: {}", found[0]["message"].as_str().unwrap_or_default()));
        Ok(found[0]["action"].as_str().unwrap_or_default().to_owned())
    }

    pub fn with_health(&self, error: &str) -> String {
        format!("{error}; the status is:\n{}", self.lab.order(&["status"]).unwrap_or_else(|error| error))
    }

    /// Waits until the cluster is healthy, reports none of `codes`, and serves.
    pub fn until_recovered(&mut self, codes: &[&str]) -> Result<(), String> {
        let is_left = |reason: &Value| codes.iter().any(|code| reason["code"] == *code);
        until("recovery after the fault", || {
            self.reasons().is_some_and(|reasons| !reasons.iter().any(is_left)) && self.lab.is_healthy()
        })
        .map_err(|error| self.with_health(&error))?;
        self.note("recovered".to_owned());
        self.until_serving()
    }

    /// Waits until each running gateway stores a locked version and an object with shards, and reads the object.
    pub fn until_serving(&self) -> Result<(), String> {
        self.lab.gateways_on(|host| host.server.process().is_some()).into_iter().try_for_each(|gateway| {
            within(REACTION, "reads and writes", || self.load.probe(self.lab, gateway))
                .map_err(|error| self.with_health(&error))
        })
    }

    /// Checks that the cluster serves, also without another host of the faulty one's role if `ok-to-stop` approves.
    fn check_service(&mut self, faulty: usize) -> Result<(), String> {
        self.check(self.until_serving());
        let other = self.pick(self.lab.hosts[faulty].role, Some(faulty));
        let name = self.name(other);
        let approved = self.lab.order(&["ok-to-stop", &name]).is_ok();
        self.note(format!("ok-to-stop {name}: {}", if approved { "yes, so it is stopped" } else { "no" }));
        if approved {
            self.lab.stop(other);
            self.check(self.until_serving());
            self.lab.start(other)?;
        }
        Ok(())
    }

    /// Moves some clocks by months in one direction and corrects them, then does the same in the other.
    fn clocks(&mut self, choose: fn(&mut Self) -> Result<Vec<usize>, String>) -> Result<(), String> {
        for sign in if self.random.random() { [1, -1] } else { [-1, 1] } {
            let (hosts, days) = (choose(self)?, sign * self.random.random_range(2 * KEPT_DAYS..400));
            let all = hosts.len() == self.lab.hosts.len();
            let names: Vec<String> = hosts.iter().map(|at| self.name(*at)).collect();
            self.load.paused(|| self.lab.set_clocks(&hosts, days * DAY))?;
            self.note(format!(
                "{days:+} days on {}",
                if all { "all hosts".to_owned() } else { names.join(", ") }
            ));
            let named = match all {
                true => self.until_named(&["clock_jump"], &[]),
                false => self.until_named(&["clock_skew"], &hosts),
            };
            self.check(named);
            self.check_service(hosts[0])?;
            self.load.paused(|| self.lab.set_clocks(&hosts, 0))?;
            self.until_recovered(&["clock_skew", "clock_jump", "certificate_expired"])?;
            // Open connections would hide a certificate from the wrong time.
            self.lab.restart(hosts[0])?;
        }
        Ok(())
    }

    fn break_disk(&mut self, at: usize, fault: DiskFault) -> Result<(), String> {
        let disk = self.lab.faulty_disk(at)?;
        disk.set(Some(fault));
        if fault == Unreadable && self.lab.hosts[at].role == Role::Meta {
            // A running member has all of this little metadata in memory.
            self.lab.kill(at);
            let dir = self.lab.disk(at).join("meta").display().to_string();
            run("find", &[&dir, "-type", "f", "-exec", "dd", "if={}", "iflag=nocache", "count=0", ";"])?;
            self.lab.start(at)?;
        } else if fault == Unreadable {
            self.lab.order(&["scrub", "start"])?;
        }
        until("the fault to reach a disk request", || disk.was_hit())?;
        self.note(format!("the disk of {} is {fault:?}", self.name(at)).to_lowercase());
        Ok(())
    }

    fn data_disk(&mut self, fault: DiskFault, code: &str) -> Result<(), String> {
        let at = self.pick(Role::Storage, None);
        self.break_disk(at, fault)?;
        // A write that must read first fails too, and takes an unreadable disk out of service.
        let codes: &[&str] = if fault == Unreadable { &[code, "device_down", "device_out"] } else { &[code] };
        let named = self.until_named(codes, &[at]);
        let advice = self.check(named);
        self.check_service(at)?;
        match advice {
            _ if fault == Unreadable => {
                self.lab.faulty_disk(at)?.set(None);
                // The errors stay in the health until they are acknowledged.
                let advice = self.until_named(&[code], &[at])?;
                self.follow(&advice, "device acknowledge", "")?;
            }
            Some(advice) => self.retire_disk(at, &advice)?,
            None => self.lab.faulty_disk(at)?.set(None),
        }
        self.until_recovered(&[code])
    }

    /// Drains a sick disk, to a new one if that is advised. Then repairs it and moves the shards back, for later faults.
    fn retire_disk(&mut self, at: usize, advice: &str) -> Result<(), String> {
        let old = self.lab.device(at).ok_or("the host has no device")?["device"].to_string();
        let spare = self.lab.disk(at).with_file_name(format!("spare-{}", self.random.random::<u32>()));
        let needs_spare = advice.contains("device add");
        if needs_spare {
            fs::create_dir(&spare).map_err(|error| error.to_string())?;
            self.follow(advice, "device add", &spare.display().to_string())?;
        }
        self.follow(advice, "device drain", "")?;
        until("the sick disk to be empty", || self.lab.device(at).is_some_and(|it| it["groups"] == 0))
            .map_err(|error| self.with_health(&error))?;
        self.until_serving()?;
        self.note("the disk is drained".to_owned());
        self.lab.faulty_disk(at)?.set(None);
        self.lab.order(&["device", "serve", &old])?;
        if !needs_spare {
            return Ok(());
        }
        let new = self.lab.devices(at).into_iter().find(|it| it["path"].as_str() == spare.to_str());
        let new = new.ok_or("the new disk is not listed")?["device"].to_string();
        self.lab.order(&["device", "drain", &new])?;
        until("the shards to move back", || self.lab.order(&["device", "remove", &new]).is_ok())
    }

    /// Runs the command in `advice` that starts with `verb`, with `dir` for DIR.
    pub fn follow(&mut self, advice: &str, verb: &str, dir: &str) -> Result<(), String> {
        let mut commands = advice.split('`').filter_map(|part| part.strip_prefix("holdfast "));
        let command = commands
            .find(|it| it.starts_with(verb))
            .ok_or_else(|| format!("the advice lacks `{verb}`: {advice}"))?;
        self.note(format!("as advised: {command}"));
        self.lab
            .order(&command.split(' ').map(|word| if word == "DIR" { dir } else { word }).collect::<Vec<_>>())
            .map(drop)
    }

    /// Breaks the leader's disk.
    fn metadata_disk(&mut self, fault: DiskFault, codes: &[&str]) -> Result<(), String> {
        let at = self.leader()?;
        self.break_disk(at, fault)?;
        let named = self.until_named(codes, &[at]);
        self.check(named);
        self.check_service(at)?;
        self.lab.faulty_disk(at)?.set(None);
        if fault == Unreadable {
            self.lab.hosts[at].server.accept_exit_with_error("Input/output error");
            self.lab.restart(at)?;
        }
        self.until_recovered(codes)
    }

    /// Replaces two disks with ones that are too small, so that their rebuild stops all writes. Then deletes data.
    fn full_pool(&mut self) -> Result<(), String> {
        let first = self.pick(Role::Storage, None);
        let hosts = [first, self.pick(Role::Storage, Some(first))];
        let (client, base) = (self.lab.client(0), u64::from(self.random.random::<u32>()) << 32);
        let ballast =
            || (base..base + BALLAST_OBJECTS).map(|seed| (seed, format!("/objects-0/ballast-{seed}")));
        let noise = object_body(base, BALLAST_BYTES);
        let body = |seed| stamped(&noise, seed);
        // A write that is acknowledged with five shards would not survive the loss of two.
        let fillers: Vec<PathBuf> = self.load.paused(|| {
            let devices = hosts.map(|at| self.lab.device(at).unwrap_or_default());
            for (seed, key) in ballast() {
                let body = body(seed);
                put(&client, &key, &[], &[], &body)?;
                put(&client, &format!("{key}-start"), &[], &[], &body[..SHARED_BYTES])?;
            }
            self.lab.until_healthy()?;
            hosts.iter().for_each(|at| self.lab.kill(*at));
            hosts
                .iter()
                .zip(&devices)
                .map(|(at, device)| self.shrink_disk(*at, device))
                .collect::<Result<_, _>>()
        })?;
        self.until_named(&["device_full"], &hosts)?;
        let mut last = None;
        until("the rebuild to stop for lack of room", || {
            thread::park_timeout(HOLD / 2);
            let now = Some(hosts.map(|at| self.lab.device(at).and_then(|device| device["live"].as_u64())));
            std::mem::replace(&mut last, now) == now
        })?;
        let advice = self.until_named(&["writes_refused"], &[])?;
        let is_rebuilding = self.lab.status().is_some_and(|it| it["degraded_packs"].as_u64() > Some(0));
        if !is_rebuilding || self.load.probe(self.lab, 0) || !advice.contains("delete data") {
            return Err(self.with_health(
                "expected an unfinished rebuild, refused writes and the advice to delete data",
            ));
        }
        for (_, key) in ballast() {
            until("a deletion", || {
                client.try_request("DELETE", &key, &[], &[], b"").is_ok_and(|it| it.status == 204)
            })?;
        }
        self.note("as advised: delete data".to_owned());
        // The load would use up the freed room.
        self.load.paused(|| self.until_recovered(&["writes_refused", "packs_degraded"]))?;
        for (seed, key) in ballast() {
            let answer = client.try_request("GET", &format!("{key}-start"), &[], &[], b"");
            if !answer.is_ok_and(|answer| answer.body == body(seed)[..SHARED_BYTES]) {
                return Err(format!("{key}-start cannot be read after the compaction"));
            }
        }
        fillers.iter().try_for_each(fs::remove_file).map_err(|error| error.to_string())
    }

    /// Gives a stopped host an empty disk that fits what `device` held, and [`HEADROOM`] more. Returns the file that takes the rest.
    fn shrink_disk(&mut self, at: usize, device: &Value) -> Result<PathBuf, String> {
        let size = device["usable_total"].as_f64().zip(device["fill"].as_f64());
        let (total, fill) = size.ok_or("a device does not report its size")?;
        // A disk with a file of any other name would not count as empty.
        let (bytes, filler) = (total * (1.0 - fill) - HEADROOM, self.lab.disk(at).join("lost+found"));
        empty(&self.lab.disk(at))?;
        run("sync", &["-f", &self.lab.disk(at).display().to_string()])?;
        run("fallocate", &["-l", &format!("{bytes:.0}"), &filler.display().to_string()])?;
        self.lab.order(&["device", "replace", &device["device"].to_string()])?;
        self.note(format!("{} gets a disk that is too small", self.name(at)));
        self.lab.start(at).map(|()| filler)
    }
}
