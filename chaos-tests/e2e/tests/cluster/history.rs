//! Seeded snapshots, reverts, clones and recoveries of real hosts, with two partitions and a backup.
//!
//! The invariant: while a part that has seen the newest history runs, nobody serves an older one. And if the newest history
//! survives anywhere, the steps that the messages advise bring back every acknowledged write and revocation.

mod operator;
mod record;
mod site;

use crate::common::{
    hosts::{Host, operate},
    random::{Rng, number},
};
use record::Record;
use site::{PARTS, Site};
use std::{fs, time::Duration};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Event {
    /// The system disks of all hosts go back to a snapshot.
    SystemDisks,
    /// Any system disks and data disks do.
    AnyDisks,
    /// The system disks of all hosts do, and the data disks are mounted only after the hosts have served.
    LateDisks,
    /// All hosts but one do, and they serve before that one starts.
    Majority,
    /// Every disk does, and only the backup is newer.
    WholeSite,
    Clone,
    /// A clone is recovered and started while the cluster is off.
    RecoveredClone,
    /// A recovery and a restore are started although the site works.
    NeedlessRecovery,
    /// One member is recovered, and then the others return with their old metadata.
    OldMembers,
}

const EVENTS: [Event; 10] = [
    Event::LateDisks,
    Event::RecoveredClone,
    Event::SystemDisks,
    Event::AnyDisks,
    Event::AnyDisks,
    Event::Majority,
    Event::WholeSite,
    Event::Clone,
    Event::NeedlessRecovery,
    Event::OldMembers,
];

struct Run {
    site: Site,
    record: Record,
    rng: Rng,
    snapshots: usize,
}

impl Run {
    /// Takes a snapshot of every disk, and then makes changes that it lacks.
    fn snapshot_and_change(&mut self) {
        self.record.create_key(&self.site);
        self.site.snapshot(self.snapshots);
        self.snapshots += 1;
        self.record.write(&self.site, &mut self.rng);
        self.record.revoke_key(&self.site);
        self.site.until_witnessed();
    }

    /// Reverts the chosen parts of each host to one of its snapshots. Returns the number of hosts that forgot everything.
    fn revert(&mut self, mut is_chosen: impl FnMut(&mut Rng, usize, &str) -> bool) -> usize {
        self.site.kill_all();
        let (snapshot, mut whole) = (self.rng.below(self.snapshots), 0);
        for host in 0..self.site.hosts.len() {
            let parts = Vec::from_iter(PARTS.into_iter().filter(|part| is_chosen(&mut self.rng, host, part)));
            println!("reverting {parts:?} of host {} to snapshot {snapshot}", host + 1);
            parts.iter().for_each(|part| self.site.revert(host, part, snapshot));
            whole += usize::from(parts.len() == PARTS.len());
        }
        whole
    }

    /// Returns whether every majority of the hosts has a witness of the newest history.
    fn happen(&mut self, event: Event) -> bool {
        let count = self.site.hosts.len();
        let chosen = self.rng.below(count);
        let forgetful = match event {
            Event::SystemDisks => self.revert(|_, _, part| part == "data"),
            Event::AnyDisks => self.revert(|rng, _, part| rng.below(if part == "data" { 3 } else { 2 }) > 0),
            Event::LateDisks => {
                self.revert(|_, _, part| part == "data");
                self.mount_late();
                count
            }
            Event::RecoveredClone if count > 1 => {
                self.recover_clone(chosen);
                0
            }
            Event::WholeSite => self.revert(|_, _, _| true),
            Event::Majority if count > 1 => {
                let forgetful = self.revert(|_, host, _| host != chosen);
                (0..count).filter(|host| *host != chosen).for_each(|host| self.site.hosts[host].spawn(&[]));
                self.site.until_started();
                forgetful
            }
            Event::OldMembers if count > 1 => {
                self.site.kill_all();
                self.site.recover_survivor(chosen);
                0
            }
            Event::Clone | Event::RecoveredClone => {
                self.clone(chosen);
                0
            }
            Event::NeedlessRecovery | Event::Majority | Event::OldMembers => {
                self.recover_needlessly(chosen);
                0
            }
        };
        let first = self.rng.below(count);
        for host in (0..count).map(|turn| (first + turn) % count) {
            if self.site.hosts[host].process().is_none() {
                self.site.hosts[host].spawn(&[]);
            }
        }
        2 * forgetful < count
    }

    /// Runs a copy of a host's last snapshot beside it, while clients write.
    fn clone(&mut self, host: usize) {
        let mut clone = self.site.clone_of(host, self.snapshots - 1);
        clone.spawn(&[]);
        if self.site.hosts.len() > 1 {
            clone.until_logged("runs twice");
        } else {
            clone.until_logged("ready ");
            self.site.operator.client(&clone).put("/box-0/of-the-clone", b"this history is given up");
            let (confirmed, text) = operate(&clone.data(), &["backup", "wait", "--timeout", "5s"]);
            assert!(!confirmed, "the backup has taken the changes of an outdated clone: {text}");
        }
        self.record.write(&self.site, &mut self.rng);
    }

    fn mount_late(&mut self) {
        let mount = |site: &Site, is_mounted: bool| {
            for disk in site.hosts.iter().flat_map(|host| [host.disk(0), host.disk(1)]) {
                let away = disk.with_extension("away");
                let (from, to) = if is_mounted { (away, disk) } else { (disk, away) };
                fs::rename(from, to).expect("a move");
            }
        };
        mount(&self.site, false);
        self.site.hosts.iter_mut().for_each(|host| host.spawn(&[]));
        self.site.until_started();
        // The older history goes on for more entries than the newest has.
        let client = self.site.operator.client(&self.site.hosts[0]).with_patience(Duration::from_secs(2));
        let put = |n| client.try_request("PUT", &format!("/box-0/given-up-{n}"), &[], &[], b"small");
        println!(
            "the older history took {} writes",
            (0..100).take_while(|n| put(*n).is_ok_and(|answer| answer.status == 200)).count()
        );
        mount(&self.site, true);
    }

    fn recover_clone(&mut self, host: usize) {
        self.site.kill_all();
        let mut clone = self.site.clone_of(host, self.snapshots - 1);
        self.site.operator.order(&[
            "recover",
            "--force-survivor",
            "--accept-missing",
            "--config",
            &clone.config(),
        ]);
        clone.start(&[]);
        self.site.hosts.iter_mut().for_each(|host| host.spawn(&[]));
        clone.until_logged("still follows the members");
        self.site.hosts.iter_mut().for_each(|host| host.until_logged("ready "));
        self.record.write(&self.site, &mut self.rng);
    }

    fn recover_needlessly(&mut self, host: usize) {
        let other = Host::new(&self.site.path("needless"), "one", "");
        let (restored, text) = self.site.restore(&other, &[]);
        assert!(!restored, "a restore has taken the backup from a running site: {text}");
        fs::remove_dir_all(&other.dir).expect("a removal");
        if self.site.hosts.len() > 1 {
            self.site.hosts[host].stop();
            self.record.write(&self.site, &mut self.rng);
            let config = self.site.hosts[host].config();
            let text = self.site.operator.refused(&["recover", "--force-survivor", "--config", &config]);
            assert!(text.contains("still has a quorum"), "{text}");
        }
    }
}

fn run(seed: u64, hosts: usize, events: &[Event]) {
    println!("seed {seed}: {hosts} hosts, {events:?}");
    let site = Site::new(hosts);
    let mut run = Run { record: Record::default(), site, rng: Rng::new(seed), snapshots: 0 };
    run.record.write(&run.site, &mut run.rng);
    let mut is_behind_backup = false;
    for event in events {
        run.snapshot_and_change();
        println!("now {event:?}");
        let is_witnessed = run.happen(*event);
        is_behind_backup = operator::follow_advice(&mut run.site, is_witnessed.then_some(&run.record));
        if is_behind_backup {
            break;
        }
        run.site.hosts.iter().for_each(|host| run.record.check(&run.site, host));
    }

    // Whatever has happened, the backup has the newest history.
    if !is_behind_backup {
        run.site.operator.order(&["backup", "wait", "--timeout", "1m"]);
    }
    run.site.kill_all();
    let mut restored = Host::new(&run.site.path("restored"), "one", "");
    let (succeeded, text) = run.site.restore(&restored, &["--force"]);
    assert!(succeeded, "{text}");
    restored.start(&[]);
    run.record.check(&run.site, &restored);
}

#[test]
fn a_single_host_gets_its_newest_history_back() {
    run(1, 1, &[Event::LateDisks, Event::Clone, Event::WholeSite]);
}

#[test]
fn a_cluster_gets_its_newest_history_back() {
    run(1, 3, &[Event::RecoveredClone, Event::SystemDisks]);
}

mod long {
    use super::*;

    #[test]
    fn a_restored_copy_at_a_dead_members_address_stops_nobody() {
        let (mut site, mut record, mut rng) = (Site::new(3), Record::default(), Rng::new(1));
        site.hosts[2].kill();
        let mut copy = Host::new(&site.path("copy"), "one", "");
        assert!(site.restore(&copy, &["--copy"]).0);
        copy.add_setting(&format!("listen = '{}'", site.hosts[2].listen)).expect("a write");
        copy.start(&[]);
        // A starting member asks every address that it knows.
        site.hosts[0].stop();
        site.hosts[0].start(&[]);
        record.write(&site, &mut rng);
        site.hosts[..2].iter().for_each(|host| record.check(&site, host));
    }

    #[test]
    fn system_disks_go_back_to_before_their_hosts_rejoined() {
        run(1, 3, &[Event::NeedlessRecovery, Event::OldMembers, Event::SystemDisks]);
    }

    #[test]
    fn a_majority_goes_back_to_before_the_third_host_rejoined() {
        run(3, 3, &[Event::SystemDisks, Event::Majority]);
    }

    #[test]
    fn a_majority_goes_back_to_before_a_recovery_on_the_third_host() {
        run(17, 3, &[Event::SystemDisks, Event::Majority]);
    }

    #[test]
    fn disks_go_back_twice_across_a_recovery() {
        run(27, 3, &[Event::Clone, Event::AnyDisks, Event::AnyDisks]);
    }

    /// Runs every fifth seed. `HOLDFAST_HISTORY_SEEDS` sets their number, and `HOLDFAST_HISTORY_START` the first.
    fn seeds(share: usize) {
        let all = (number("HOLDFAST_HISTORY_START", 1)..).take(number("HOLDFAST_HISTORY_SEEDS", 30) as usize);
        for seed in all.skip(share).step_by(5) {
            let mut rng = Rng::new(!seed);
            run(seed, if seed % 4 == 0 { 1 } else { 3 }, &[(); 3].map(|()| EVENTS[rng.below(EVENTS.len())]));
        }
    }

    #[test]
    fn random_histories_survive_0() {
        seeds(0);
    }

    #[test]
    fn random_histories_survive_1() {
        seeds(1);
    }

    #[test]
    fn random_histories_survive_2() {
        seeds(2);
    }

    #[test]
    fn random_histories_survive_3() {
        seeds(3);
    }

    #[test]
    fn random_histories_survive_4() {
        seeds(4);
    }
}
