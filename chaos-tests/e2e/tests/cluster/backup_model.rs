//! A seeded history of writes and faults. Every point that the backup confirmed must restore the acknowledged writes.

use crate::common::{
    Client, Server,
    backup::{self, Offsite},
    can, command, eventually, files,
    harness::clock::{Clock, DAY},
    mounted::Mounted,
    noise,
    random::{Rng, number},
};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::Write,
    path::PathBuf,
};

const OPTIONS: [&str; 6] = ["--ec", "2+1", "--devices", "3", "--gc-grace", "1s"];

/// The seed and the size of each object, by its path.
type Objects = BTreeMap<String, (u64, usize)>;

#[derive(Debug, Clone, Copy)]
enum Event {
    Partition,
    WrongClock,
    Compaction,
    Rotation,
    FullTarget,
    Crash,
}

const EVENTS: [Event; 6] = [
    Event::Partition,
    Event::WrongClock,
    Event::Compaction,
    Event::Rotation,
    Event::FullTarget,
    Event::Crash,
];

/// A state that `backup wait` confirmed.
#[derive(Clone)]
struct Confirmed {
    disk: usize,
    time: String,
    objects: Objects,
}

struct Site {
    server: Option<Server>,
    rng: Rng,
    clock: Clock,
    wrong_clocks: i64,
    buckets: usize,
    /// The mounted one of two disks.
    disk: usize,
    objects: Objects,
    confirmed: Vec<Confirmed>,
    _volume: Mounted,
    dir: tempfile::TempDir,
}

impl Site {
    fn new(seed: u64) -> Option<Self> {
        let dir = tempfile::tempdir().expect("a temporary directory");
        fs::create_dir(dir.path().join("volume")).expect("a directory");
        let volume = Mounted::small(dir.path().join("volume"), 128);
        can("mounting a file system", || volume.is_some());
        let mut site = Self {
            server: None,
            rng: Rng::new(seed),
            clock: Clock::new(dir.path(), "host").expect("a clock"),
            wrong_clocks: 0,
            buckets: 1,
            disk: 0,
            objects: Objects::new(),
            confirmed: Vec::new(),
            _volume: volume?,
            dir,
        };
        site.start(0);
        site.client().create_bucket("box-0");
        backup::enable(site.server(), &site.path("volume/target"), &[]);
        Some(site)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn server(&self) -> &Server {
        self.server.as_ref().expect("it runs")
    }

    fn client(&self) -> Client {
        self.server().client().with_clock(self.clock.offset.clone())
    }

    /// Kills the server, and starts it with a clock that is off by so many seconds.
    fn start(&mut self, offset: i64) {
        self.server = None;
        self.clock.set(offset).expect("the clock is set");
        let mut command = command(&self.path("data"), &OPTIONS);
        command.envs(self.clock.environment());
        self.server = Some(Server::spawn(command, &self.path("data")));
    }

    fn put(&mut self, path: String, size: usize) {
        let seed = self.rng.bits();
        self.client().put(&path, &noise(seed, size));
        self.objects.insert(path, (seed, size));
    }

    fn delete(&mut self, path: &str) {
        self.client().delete(path);
        self.objects.remove(path);
    }

    fn write(&mut self) {
        for bucket in 0..self.buckets {
            let [deleted, small, large] = [(); 3].map(|()| format!("/box-{bucket}/{}", self.rng.below(8)));
            self.delete(&deleted);
            self.put(small, 200);
            self.put(large, 80_000);
        }
    }

    fn confirm(&mut self) {
        self.write();
        let time = backup::now(self.server());
        backup::wait(self.server());
        self.confirmed.push(Confirmed { disk: self.disk, time, objects: self.objects.clone() });
    }

    fn unplug(&self) {
        fs::rename(self.path("volume/target"), self.path(&format!("volume/disk-{}", self.disk)))
            .expect("a move");
    }

    fn apply(&mut self, event: Event) {
        match event {
            Event::Partition => {
                backup::add_partition(self.server(), self.buckets - 1);
                self.client().create_bucket(&format!("box-{}", self.buckets));
                self.buckets += 1;
            }
            Event::WrongClock => {
                self.wrong_clocks += 1;
                let sign = [1, 1, -1][self.rng.below(3)];
                self.start(sign * self.wrong_clocks * DAY);
                self.write();
                backup::wait(self.server());
                self.start(0);
            }
            Event::Compaction => {
                // The new object shares a part of the old one's pack, so the rest of that pack becomes garbage.
                let (path, before) =
                    (format!("/box-{}/large", self.buckets - 1), self.server().metric(COMPACTED));
                self.put(path.clone(), 3_500_000);
                self.confirm();
                let (seed, _) = self.objects[&path];
                self.client().put(&path, &noise(seed, 1_300_000));
                self.objects.insert(path, (seed, 1_300_000));
                eventually("a pack is compacted", || self.server().metric(COMPACTED) > before);
            }
            Event::Rotation => {
                self.unplug();
                self.write();
                self.disk = 1 - self.disk;
                let target = self.path("volume/target");
                if fs::rename(self.path(&format!("volume/disk-{}", self.disk)), &target).is_err() {
                    backup::enable(self.server(), &target, &["--force"]);
                }
                backup::wait(self.server());
            }
            Event::FullTarget => {
                let mut filler = File::create(self.path("volume/filler")).expect("a file");
                while filler.write_all(&[0; 1 << 16]).is_ok() {}
                self.write();
                eventually("the target is full", || {
                    backup::status(self.server())["problem"].to_string().contains("no space")
                });
                filler.set_len(0).expect("space is freed");
            }
            Event::Crash => {
                self.write();
                self.start(0);
            }
        }
        self.confirm();
    }

    /// Damages any object but a pack, which has no second copy.
    fn damage(&mut self) {
        let mut objects = files(&self.path(&format!("volume/disk-{}", self.disk)));
        objects.retain(|path| {
            !path.iter().any(|name| name == "packs") && path.iter().all(|name| name != ".tmp")
        });
        objects.sort();
        let object = self.rng.pick(&objects).expect("an object");
        println!("damaging {}", object.display());
        if self.rng.below(2) == 0 {
            backup::flip(object)
        } else {
            fs::remove_file(object).expect("a removal")
        }
    }

    fn check(&self, point: &Confirmed, args: &[&str]) {
        let url = self.path(&format!("volume/disk-{}", point.disk)).display().to_string();
        let dir = tempfile::tempdir().expect("a temporary directory");
        let data = dir.path().join("data");
        let said = Offsite { url, key: self.path("data/recovery.key") }
            .recover(&data, &[args, &["--copy"]].concat());
        let copy = Server::start(&data, &OPTIONS);
        let (client, mut found) = (copy.client(), Vec::new());
        for bucket in client.request("GET", "/", &[], b"").elements("Name") {
            found.extend(client.list(&bucket, "").iter().map(|key| format!("/{bucket}/{key}")));
        }
        assert_eq!(found, Vec::from_iter(point.objects.keys().cloned()), "{args:?}: {said}");
        for (path, (seed, size)) in &point.objects {
            assert!(
                client.get(path) == noise(*seed, *size),
                "{args:?} gives other content for {path}: {said}"
            );
        }
    }
}

const COMPACTED: &str = "holdfast_compacted_packs_total";

fn run(seed: u64, events: &[Event]) {
    println!("seed {seed}: {events:?}");
    let Some(mut site) = Site::new(seed) else { return };
    site.confirm();
    events.iter().for_each(|event| site.apply(*event));
    assert!(backup::status(site.server())["history_lost"].is_null(), "{:#}", backup::status(site.server()));
    site.server = None;
    site.unplug();
    site.damage();
    for disk in 0..2 {
        site.confirmed.iter().rfind(|point| point.disk == disk).inspect(|newest| site.check(newest, &[]));
    }
    for _ in 0..events.len().div_ceil(2) {
        let point = site.confirmed.remove(site.rng.below(site.confirmed.len()));
        site.check(&point, &["--at", &point.time]);
    }
}

#[test]
fn confirmed_points_survive_a_wrong_clock_and_rotated_disks() {
    run(1, &[Event::Partition, Event::WrongClock, Event::Rotation, Event::Rotation]);
}

mod long {
    use super::*;

    /// Runs every fifth seed. `HOLDFAST_BACKUP_SEEDS` sets their number, and `HOLDFAST_BACKUP_START` the first.
    fn seeds(share: usize) {
        let all = (number("HOLDFAST_BACKUP_START", 1)..).take(number("HOLDFAST_BACKUP_SEEDS", 30) as usize);
        for seed in all.skip(share).step_by(5) {
            let mut rng = Rng::new(!seed);
            run(seed, &[(); 6].map(|()| EVENTS[rng.below(EVENTS.len())]));
        }
    }

    #[test]
    fn random_histories_restore_0() {
        seeds(0);
    }

    #[test]
    fn random_histories_restore_1() {
        seeds(1);
    }

    #[test]
    fn random_histories_restore_2() {
        seeds(2);
    }

    #[test]
    fn random_histories_restore_3() {
        seeds(3);
    }

    #[test]
    fn random_histories_restore_4() {
        seeds(4);
    }
}
