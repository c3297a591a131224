//! Several sync clients, each the production engine over a simulated disk, and the production metadata machine behind them.
//!
//! People work on all devices at once, also between any two steps of an engine. Engines are killed at any step, the gateway
//! is, questions and answers get lost, notifications too, clocks differ. When that ends, all devices and the server come to
//! hold the same, another look changes nothing, and every content that nobody took away is in a version, on a device or in a
//! local trash.

pub mod alone;
mod cluster;
mod files;
mod hints;
pub mod letters;
pub mod moments;
pub mod mysteries;
mod paces;
mod people;
pub mod returns;
pub mod saves;
pub mod trust;
pub mod upheavals;

use crate::Rng;
use cluster::{Cluster, Door};
use files::{Body, Files, Killed};
use futures::{FutureExt, future::LocalBoxFuture, task::noop_waker};
use hints::{Bell, Hints};
use holdfast_client_engine::{
    Dirty, Engine, Keep, Pace, Passed, Root,
    disk::{Disk, INTERNAL},
    error::{Error, Result},
    state::shown,
    strategy,
    system::Names,
};
use holdfast_client_platform::sqlite;
use holdfast_client_sync::are_zones_apart;
use paces::{is_cramped, pace_of};
use people::{People, Story};
use std::{
    collections::BTreeSet,
    io::ErrorKind,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll},
};

const DEVICES: [&str; 3] = ["laptop", "desk", "phone"];

/// What happens in a run, and turns that each device may need at most to settle.
const EVENTS: u64 = 4000;
const ROUNDS_MAX: usize = 60;
const TURNS_MAX: usize = 20_000;

/// How far clocks are set back.
const SET_BACK_NS: i64 = 7_777_777_777_777;

const MARK: &str = "mark";
const UNSELECTED: &str = ".holdfast/unselected";

/// The names of a path.
fn names(path: &str) -> Names {
    path.split('/').map(|name| name.as_bytes().to_vec()).collect()
}

/// How a tree is not the one that is `wanted`.
fn difference(tree: &[String], wanted: &[String]) -> String {
    let lacks: Vec<_> = wanted.iter().filter(|line| !tree.contains(line)).collect();
    let more: Vec<_> = tree.iter().filter(|line| !wanted.contains(line)).collect();
    format!("lacks {lacks:?} and has {more:?}")
}

/// A bug that a run plants, to see that the oracles would find it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Planted {
    Nothing,
    /// The server says of some commits that they were made, and makes them not.
    AcknowledgedUnmade,
    /// Some changes are left out of what is heard of the journal.
    UnheardChanges,
    /// Disks never say that a file was changed.
    TimesThatStand,
}

/// What a run saw: equal for equal seeds.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Report {
    pub trace: String,
    pub deeds: usize,
    pub commits: usize,
    pub steps: u64,
    pub kills: usize,
    pub restarts: usize,
    pub lost_answers: usize,
    pub cuts: usize,
    /// How often a disk had no room.
    pub full: usize,
    pub upheavals: usize,
    /// Notifications of the server that were lost, and that came out of order or twice.
    pub lost_hints: usize,
    pub stale_hints: usize,
    /// The first oracle that was violated.
    pub violation: Option<String>,
}

type Pass = LocalBoxFuture<'static, (Engine, Result<Passed>)>;

struct Device {
    files: Files,
    door: Door,
    root: Root,
    /// The file of its database.
    trees: PathBuf,
    engine: Option<Engine>,
    pass: Option<Pass>,
    is_up: bool,
    /// Somebody has said that so much may be deleted.
    confirmed: bool,
    /// Somebody says so whenever that is asked.
    confirms: bool,
    pace: Pace,
    /// Without any, it asks the server all the time.
    hints: Option<Hints>,
    /// Tells the pass that is under way of a hint.
    bell: Arc<Bell>,
    /// The database as it was some time ago, in files: it is not synced each time that something is written down.
    older: Vec<(PathBuf, Vec<u8>)>,
}

/// How a turn of a device ended.
enum Turn {
    Goes,
    Passed(Result<Passed>),
    Killed,
}

impl Device {
    /// Does some work.
    fn turn(&mut self) -> Turn {
        self.unless_killed(Self::work).unwrap_or(Turn::Killed)
    }

    fn unless_killed<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> Option<T> {
        match catch_unwind(AssertUnwindSafe(|| work(self))) {
            Ok(done) => Some(done),
            Err(payload) if payload.is::<Killed>() => {
                self.kill();
                None
            }
            Err(payload) => resume_unwind(payload),
        }
    }

    fn open(&self) -> Result<Engine> {
        let (files, door) = (Arc::new(self.files.clone()), Arc::new(self.door.clone()));
        Engine::open(self.root.clone(), files, sqlite::open(&self.trees)?, door, self.bell.clone())
    }

    fn work(&mut self) -> Turn {
        if self.pass.is_none() {
            let mut engine = match self.engine.take().map_or_else(|| self.open(), Ok) {
                Ok(engine) => engine,
                Err(error) => return Turn::Passed(Err(error)),
            };
            if std::mem::take(&mut self.confirmed) {
                engine.confirm();
            }
            engine.pace = self.pace;
            self.bell.set(false);
            self.pass = Some(
                async move {
                    let passed = engine.pass().await;
                    let passed = passed.and_then(|passed| engine.check_thoroughly(passed).map(|()| passed));
                    (engine, passed)
                }
                .boxed_local(),
            );
        }
        let waker = noop_waker();
        let mut context = Context::from_waker(&waker);
        let Some(pass) = &mut self.pass else { return Turn::Goes };
        match pass.as_mut().poll(&mut context) {
            Poll::Pending => Turn::Goes,
            Poll::Ready((engine, passed)) => {
                self.pass = None;
                // After anything else an engine begins anew, as the daemon has it.
                self.engine = passed.as_ref().err().is_none_or(Error::is_waited_for).then_some(engine);
                match passed {
                    Err(Error::Unconfirmed(_)) if self.confirms => {
                        self.confirmed = true;
                        Turn::Goes
                    }
                    passed => Turn::Passed(passed),
                }
            }
        }
    }

    /// Hears what the server may have said, whose journal ends at `head`. Whether there is a reason to work.
    fn listen(&mut self, head: u64) -> bool {
        let Some(hints) = &mut self.hints else { return true };
        if hints.tick(head) {
            self.bell.set(true);
        }
        !hints.is_asleep() || self.engine.as_ref().is_none_or(|engine| engine.dirty != Dirty::Nothing)
    }

    /// Tells the engine what was touched, where it is between two passes.
    fn notify(&mut self, dirty: Dirty) {
        if let Some(engine) = &mut self.engine {
            engine.dirty.join(dirty);
        }
    }

    /// Decides about the conflicts that wait for that.
    fn keep_both(&mut self) {
        let Some(engine) = &mut self.engine else { return };
        for path in engine.conflicts().expect("the database") {
            engine.resolve(&names(&path), Keep::Both).expect("nobody else is at work");
        }
    }

    fn kill(&mut self) {
        // Whatever it drops must not stop at the same fuse.
        self.files.state().weather.fuse = None;
        (self.pass, self.engine, self.is_up) = (None, None, false);
    }

    /// The files of the database.
    fn database(&self) -> [PathBuf; 2] {
        [self.trees.clone(), self.trees.with_extension("db-wal")]
    }

    /// Remembers the database as it is now, between two passes.
    fn remember(&mut self) {
        let read = |path: PathBuf| std::fs::read(&path).ok().map(|bytes| (path, bytes));
        self.older = self.database().into_iter().filter_map(read).collect();
    }

    /// The machine loses power, and comes back perhaps with an older database.
    fn cut_power(&mut self, older: bool) {
        self.kill();
        self.files.state().cut_power();
        if older && !self.older.is_empty() {
            for path in self.database() {
                let _absent = std::fs::remove_file(path);
            }
            let _absent = std::fs::remove_file(self.trees.with_extension("db-shm"));
            for (path, bytes) in &self.older {
                std::fs::write(path, bytes).expect("it is written");
            }
        }
    }

    fn tree(&self) -> Vec<String> {
        people::tree(&mut self.files.state())
    }
}

struct World {
    rng: Rng,
    people: Arc<Mutex<People>>,
    cluster: Arc<Mutex<Cluster>>,
    devices: Vec<Device>,
    /// Power is cut now and then.
    powerless: bool,
    /// Devices may have times that the server did not take from them.
    keeps_times: bool,
    story: Story,
    report: Report,
    _databases: tempfile::TempDir,
}

impl World {
    fn new(seed: u64, conflicts: &str) -> Self {
        let (mut rng, story) = (Rng::new(seed), Story::default());
        let people = Arc::new(Mutex::new(People::new(rng.fork(), story.clone(), is_cramped(seed))));
        let cluster = Arc::new(Mutex::new(Cluster::new(rng.fork(), story.clone())));
        // In memory, where there is such a directory: a disk would take most of the time.
        let databases = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir());
        let databases = databases.expect("a directory for databases");
        // Times as on ext4, on network file systems, on memory cards.
        let tick_ns = [4_000_000, 1, 1_000_000_000, 2_000_000_000][rng.below(4) as usize];
        let knows_births = rng.below(4) > 0;
        let pace = pace_of(seed);
        cluster.lock().unwrap_or_else(PoisonError::into_inner).changes_max = pace.commit_max;
        let mut devices = Vec::new();
        for name in DEVICES {
            let skew_ns = (rng.below(7_200_000_000_000) as i64) - 3_600_000_000_000;
            let files = Files::new(name, rng.fork(), tick_ns, people.clone(), story.clone());
            files.state().sleep(skew_ns);
            files.state().knows_births = knows_births;
            Disk::new(Arc::new(files.clone())).prepare(MARK).expect("a disk");
            let root = Root {
                space: "docs".to_owned(),
                mark: MARK.to_owned(),
                conflicts: Some(strategy(conflicts).expect("a strategy")),
            };
            let door = Door { cluster: cluster.clone(), device: name.to_owned(), files: files.clone() };
            devices.push(Device {
                bell: Arc::new(Bell::new(files.clone())),
                files,
                door,
                root,
                trees: databases.path().join(format!("{name}.db")),
                engine: None,
                pass: None,
                is_up: true,
                confirmed: false,
                confirms: true,
                pace,
                hints: None,
                older: Vec::new(),
            });
        }
        Self {
            rng,
            people,
            cluster,
            devices,
            powerless: false,
            keeps_times: false,
            story,
            report: Report::default(),
            _databases: databases,
        }
    }

    fn cluster(&self) -> MutexGuard<'_, Cluster> {
        self.cluster.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn people(&self) -> MutexGuard<'_, People> {
        self.people.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn let_power_be_cut(&mut self) {
        self.powerless = true;
        self.devices.iter().for_each(|device| device.files.state().power_may_be_cut());
    }

    fn pick(&mut self) -> usize {
        self.rng.below(self.devices.len() as u64) as usize
    }

    fn violate(&mut self, what: String) {
        self.report.violation.get_or_insert(what);
    }

    /// What the watcher of a device's file system says of what happened there: not all of it, and sometimes that it lost
    /// count.
    fn deliver(&mut self, at: usize) {
        let device = &mut self.devices[at];
        if device.engine.is_none() || self.rng.chance(40) {
            return;
        }
        let touched: Vec<Names> = std::mem::take(&mut device.files.state().touched).into_iter().collect();
        let mut dirty = if self.rng.chance(5) { Dirty::All } else { Dirty::Nothing };
        for names in touched {
            if !self.rng.chance(5) {
                dirty.add(names);
            }
        }
        device.notify(dirty);
    }

    fn turn(&mut self, at: usize) {
        let head = self.cluster().head();
        if !self.devices[at].listen(head) {
            return;
        }
        match self.devices[at].turn() {
            Turn::Goes => {}
            Turn::Passed(Ok(Passed::Done)) => self.devices[at].hints.iter_mut().for_each(Hints::fall_asleep),
            Turn::Killed => {
                self.story.tell(DEVICES[at], "is killed");
                self.report.kills += 1;
            }
            Turn::Passed(passed) => {
                // Who cannot write down what is not selected says so, and begins anew when there is room.
                let has_unselected = self.devices[at].files.state().look(&names(UNSELECTED)).is_some();
                let is_full = |error: &Error| matches!(error, Error::File(_, why) if why.kind() == ErrorKind::StorageFull);
                if let Err(error) = passed
                    && !error.is_passing()
                    && !(has_unselected && is_full(&error))
                {
                    self.violate(format!("{} stopped: {error}", DEVICES[at]));
                }
            }
        }
    }

    /// Something happens.
    fn event(&mut self) {
        let at = self.pick();
        match self.rng.below(100) {
            0..=14 => {
                let mut state = self.devices[at].files.state();
                self.people().act(&mut state);
            }
            15 => {
                self.cluster().restart();
                self.report.restarts += 1;
            }
            16 => {
                let nap = self.rng.below(3_000_000_000) as i64;
                self.devices.iter().for_each(|device| device.files.state().sleep(nap));
            }
            17 if self.devices[at].is_up => {
                self.devices[at].files.state().weather.fuse = Some(self.rng.below(400));
            }
            18 if self.devices[at].is_up => {
                self.devices[at].kill();
                self.report.kills += 1;
            }
            19 if self.powerless => {
                let older = self.rng.chance(50);
                self.devices[at].cut_power(older);
                self.report.cuts += 1;
            }
            20 if self.devices[at].engine.is_some() => self.devices[at].remember(),
            21 => {
                let room = self.rng.chance(30).then(|| self.rng.below(200));
                self.devices[at].files.state().weather.room = room;
                self.report.full += usize::from(room.is_some());
            }
            // By more than a run lasts: a change at the very time of an earlier one is beyond any engine.
            31 if self.rng.chance(20) => self.devices[at].files.state().sleep(-SET_BACK_NS),
            // Somebody answers before it is asked.
            32 if self.rng.chance(50) => self.devices[at].confirmed = true,
            22..=25 => self.devices[at].is_up = true,
            26..=30 => self.deliver(at),
            _ if self.devices[at].is_up => self.turn(at),
            _ => {}
        }
    }

    /// Mostly there are faults from now on, and people work between the steps of engines.
    fn change_weather(&mut self) {
        let stormy = self.rng.chance(80);
        self.cluster().loss = if stormy { 2 } else { 0 };
        let visits = if stormy { 2 + self.rng.below(20) } else { 0 };
        self.devices.iter().for_each(|device| device.files.state().weather.visits = visits);
    }

    /// So much happens, unless something is violated.
    fn have_events(&mut self, events: u64) {
        for _ in 0..events {
            let before = self.moved();
            self.event();
            if self.moved() != before {
                self.check_safety();
            }
            if self.report.violation.is_some() {
                return;
            }
        }
    }

    /// No more faults, and nobody works.
    fn end_faults(&mut self) {
        self.cluster().loss = 0;
        for device in &mut self.devices {
            device.files.state().weather = files::Weather::default();
            device.is_up = true;
        }
    }

    /// From then on all engines look until nothing changes any more.
    fn settle(&mut self) {
        self.end_faults();
        for round in 0..ROUNDS_MAX {
            let before = self.moved();
            for at in 0..self.devices.len() {
                if !self.look(at) {
                    return;
                }
            }
            // The first may end transfers that were damaged before.
            if self.moved() == before && round > 0 {
                return;
            }
        }
        self.violate("it never ends".to_owned());
    }

    /// How much was changed anywhere.
    fn moved(&self) -> (u64, u64) {
        let steps = self.devices.iter().map(|device| device.files.state().changes).sum();
        (steps, self.cluster().head())
    }

    /// Has a device look at everything, until it has done what it can.
    fn look(&mut self, at: usize) -> bool {
        let device = &mut self.devices[at];
        device.files.state().sleep(5_000_000_000);
        let mut asked = false;
        for _ in 0..TURNS_MAX {
            match device.turn() {
                Turn::Goes => {}
                Turn::Killed => return true,
                Turn::Passed(Err(error)) if error.is_passing() => {}
                Turn::Passed(Err(error)) => {
                    self.violate(format!("{} stopped: {error}", DEVICES[at]));
                    return false;
                }
                Turn::Passed(Ok(passed)) => {
                    let quiet = device.engine.as_ref().is_some_and(|engine| engine.dirty == Dirty::Nothing);
                    if asked && quiet && passed == Passed::Done {
                        device.keep_both();
                        return true;
                    }
                    if !asked {
                        asked = true;
                        if let Some(engine) = &mut device.engine {
                            engine.dirty = Dirty::All;
                            engine.retry(true).expect("the database");
                        }
                    }
                }
            }
        }
        self.violate(format!("{} is never done", DEVICES[at]));
        false
    }

    /// Everything that must be so in the end.
    fn check(&mut self) {
        let server = self.cluster().tree();
        for (at, name) in DEVICES.iter().enumerate() {
            let tree = self.devices[at].tree();
            if tree != server {
                self.violate(format!("{name} differs from the server: it {}", difference(&tree, &server)));
            }
            let times = if self.keeps_times { Vec::new() } else { self.cluster().times() };
            for (path, there) in times {
                let here = self.devices[at].files.state().modified_ns(&names(&path)).unwrap_or(there);
                // A disk of whole seconds may be FAT, whose times follow the zone.
                let is_coarse = here % 1_000_000_000 == 0;
                if here != there && !(is_coarse && are_zones_apart(here, there)) {
                    self.violate(format!("{name} has {path} of {here}, and the server of {there}"));
                }
            }
            let problems =
                self.devices[at].engine.as_ref().map(|engine| engine.problems().expect("the database"));
            match problems {
                Some(problems) if problems.count == 0 && problems.notes.is_empty() => {}
                problems => self.violate(format!("{name} has problems: {problems:?}")),
            }
            let state = self.devices[at].files.state();
            let left: Vec<String> = [&b"aside"[..], b"tmp"]
                .iter()
                .flat_map(|dir| state.below(&[INTERNAL.to_vec(), dir.to_vec()]))
                .map(|(names, body)| format!("{}: {body:?}", String::from_utf8_lossy(&names.join(&b'/'))))
                .collect();
            drop(state);
            if !left.is_empty() {
                self.violate(format!("{name} has left something aside or half-written: {left:?}"));
            }
        }
        // Power cuts bring old bytes back by themselves, and people who have two files change places.
        let again = std::mem::take(&mut self.cluster().again);
        let shifted = self.people().shifted.clone();
        let again = again.into_iter().find(|(bytes, _)| !self.powerless && !shifted.contains(bytes));
        if let Some((bytes, node)) = again {
            self.violate(format!("{node:?} has {} again", String::from_utf8_lossy(&bytes)));
        }
        self.check_owed();
    }

    /// All files on all disks, also those that engines keep for themselves.
    fn files(&self) -> Vec<(Names, Vec<u8>)> {
        let all = self.devices.iter().flat_map(|device| device.files.state().below(&[]));
        all.filter_map(|(names, body)| if let Body::File(bytes) = body { Some((names, bytes)) } else { None })
            .collect()
    }

    /// Every content that nobody took away is somewhere.
    fn check_owed(&mut self) {
        let mut owed: BTreeSet<_> =
            self.people().owed.difference(&self.cluster().contents).cloned().collect();
        for (_, bytes) in self.files() {
            owed.remove(&bytes);
        }
        if let Some(lost) = owed.first() {
            self.violate(format!("lost: {}", String::from_utf8_lossy(lost)));
        }
    }

    /// What must be so at every instant: nothing is lost, and people see whole contents alone.
    fn check_safety(&mut self) {
        self.check_owed();
        // A power cut leaves empty what people did not sync.
        let is_good = |bytes: &[u8]| people::is_whole(bytes) || self.powerless && bytes.is_empty();
        let torn = self.files().into_iter().find(|(names, bytes)| names[0] != INTERNAL && !is_good(bytes));
        if let Some((names, bytes)) = torn {
            self.violate(format!("{} holds {bytes:?}", shown(&names)));
        }
    }

    fn report(mut self) -> Report {
        let (commits, lost_answers) = {
            let cluster = self.cluster();
            (cluster.commits, cluster.lost_answers)
        };
        let deeds = self.people().deeds;
        self.report = Report { commits, lost_answers, deeds, ..self.report };
        for hints in self.devices.iter().filter_map(|device| device.hints.as_ref()) {
            self.report.lost_hints += hints.lost;
            self.report.stale_hints += hints.stale;
        }
        self.report.trace = self.story.text();
        self.report.steps = self.devices.iter().map(|device| device.files.state().changes).sum();
        self.report
    }
}

/// Runs one seed.
pub fn run(seed: u64, planted: Planted) -> Report {
    let conflicts = match seed {
        _ if seed.is_multiple_of(4) => "last-writer",
        _ if seed.is_multiple_of(5) => "manual",
        _ => "copy",
    };
    let mut world = World::new(seed, conflicts);
    world.cluster().planted = planted;
    for device in &mut world.devices {
        device.hints = (seed % 7 < 4).then(|| Hints::new(world.rng.fork()));
        device.files.state().times_stand = planted == Planted::TimesThatStand;
    }
    if seed % 3 == 1 {
        world.let_power_be_cut();
    }
    for _ in 0..3 {
        world.change_weather();
        world.have_events(EVENTS / 3);
        if world.report.violation.is_some() {
            break;
        }
        world.settle();
        if world.report.violation.is_none() {
            world.check();
        }
        if world.report.violation.is_some() {
            break;
        }
    }
    world.report()
}
