//! Hosts as a hypervisor has them: each disk can be copied and put back.

use crate::common::{
    eventually,
    harness::process::pause,
    hosts::{Host, Operator, operate},
    succeeds,
};
use std::{
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

/// A host's system disk and its data disks.
pub const PARTS: [&str; 3] = ["data", "disk-0", "disk-1"];

/// One in each partition.
pub const BUCKETS: [&str; 2] = ["box-0", "box-1"];

/// Orphans are deleted at once, so that a wrong deletion shows.
const SETTINGS: &str = "gc_grace = '2s'\n";

pub struct Site {
    pub hosts: Vec<Host>,
    pub operator: Operator,
    dir: tempfile::TempDir,
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to.parent().expect("a parent")).expect("a directory");
    if to.exists() {
        fs::remove_dir_all(to).expect("a removal");
    }
    let [from, to] = [from, to].map(|path| path.display().to_string());
    assert!(succeeds("cp", &["-a", "--sparse=always", &from, &to]), "cannot copy {from}");
}

pub fn is_running(host: &mut Host) -> bool {
    host.process().is_some() && host.poll(Instant::now(), |_| false).is_ok()
}

fn configure_single(host: &Host) {
    host.configure_single(&format!("ec = '1+1'\n{SETTINGS}"), 2);
}

impl Site {
    /// Starts a single host, or a cluster of three.
    pub fn new(count: usize) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (operator, hosts) = if count == 1 {
            let mut host = Host::new(dir.path(), "h1", "");
            configure_single(&host);
            host.start(&[]);
            (Operator::new(host.data(), &host.log()), vec![host])
        } else {
            let (operator, hosts) = Operator::of_three_hosts(dir.path(), SETTINGS);
            (operator, hosts.into())
        };
        let site = Self { hosts, operator, dir };
        let (operator, client) = (&site.operator, site.operator.client(&site.hosts[0]));
        fs::copy(operator.dir.join("recovery.key"), site.path("recovery.key")).expect("a recovery key");
        client.create_bucket(BUCKETS[0]);
        operator.order(&["partition", "add"]);
        eventually("the partition opens", || operate(&operator.dir, &["partition", "close", "0"]).0);
        client.create_bucket(BUCKETS[1]);
        operator.order(&["user", "create", "leaver"]);
        fs::create_dir(site.path("backup")).expect("a directory");
        let [target, data] = [site.path("backup"), site.hosts[0].data()].map(|dir| dir.display().to_string());
        operator.order(&["backup", "enable", "--dir", &target, "--data", &data]);
        operator.order(&["backup", "wait", "--timeout", "1m"]);
        site
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn saved(&self, host: usize, part: &str, snapshot: usize) -> PathBuf {
        self.path(&format!("snapshots/{snapshot}/{host}/{part}"))
    }

    /// Copies the disks of each running host in turn, as a power cut would leave them.
    pub fn snapshot(&self, snapshot: usize) {
        for (number, host) in self.hosts.iter().enumerate() {
            let process = host.process().expect("it runs");
            process.signal("STOP").expect("it pauses");
            let threads = format!("/proc/{}/task", process.pid());
            eventually("all threads have paused", || {
                let mut threads = fs::read_dir(&threads).expect("threads").flatten();
                threads.all(|thread| {
                    fs::read_to_string(thread.path().join("stat")).map_or(true, |stat| stat.contains(") T "))
                })
            });
            PARTS.iter().for_each(|part| copy(&host.path(part), &self.saved(number, part, snapshot)));
            process.signal("CONT").expect("it continues");
        }
    }

    pub fn revert(&self, host: usize, part: &str, snapshot: usize) {
        copy(&self.saved(host, part, snapshot), &self.hosts[host].path(part));
    }

    /// A stopped copy of a host, at other addresses.
    pub fn clone_of(&self, host: usize, snapshot: usize) -> Host {
        let clone = Host::new(&self.path("clones"), &self.hosts[host].name, SETTINGS);
        if self.hosts.len() == 1 {
            configure_single(&clone);
        }
        PARTS.iter().for_each(|part| copy(&self.saved(host, part, snapshot), &clone.path(part)));
        clone
    }

    /// Waits until the archive, the backup and every disk have seen all changes so far.
    pub fn until_witnessed(&self) {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("a clock").as_millis() as u64;
        self.operator.until("archived metadata", |status| status["archived_until_ms"].as_u64() > Some(now));
        self.operator.order(&["backup", "wait", "--timeout", "1m"]);
        // The two disks of a host take turns, one each second. No command shows their marks.
        pause(Duration::from_secs(4));
    }

    pub fn kill_all(&mut self) {
        self.hosts.iter_mut().for_each(|host| host.kill());
    }

    /// Gives the started hosts time to serve without the others. They may also stop, or find no leader.
    pub fn until_started(&mut self) {
        let deadline = Instant::now() + Duration::from_secs(15);
        for host in self.hosts.iter_mut().filter(|host| host.process().is_some()) {
            drop(host.poll(deadline, |host| host.is_ready()));
        }
    }

    /// Recovers and starts one member while all other hosts are off.
    pub fn recover_survivor(&mut self, host: usize) {
        let config = self.hosts[host].config();
        println!(
            "{}",
            self.operator.order(&["recover", "--force-survivor", "--accept-missing", "--config", &config])
        );
        self.hosts[host].spawn(&[]);
        eventually("the survivor leads", || operate(&self.operator.dir, &["node", "list"]).0);
    }

    /// Restores the backup to a new single host. Returns whether that succeeded, and the output.
    pub fn restore(&self, host: &Host, more: &[&str]) -> (bool, String) {
        host.configure_single("", 4);
        let [backup, key] = ["backup", "recovery.key"].map(|name| self.path(name).display().to_string());
        let args = ["recover", "--from-backup", &backup, "--key", &key, "--config", &host.config()];
        operate(&host.data(), &[&args[..], &["--domain", "device"], more].concat())
    }
}
