//! The daemon: watches directories and spaces, and has the engines work when something changes.

use crate::{
    api::Api,
    database::{Database, Root},
    home::{Account, Home},
    hub::{Found, Hub, Tasks, Work},
    watching::{Heard, Watching},
};
use futures::future::join_all;
use holdfast_client_engine::{
    engine::{self, Called, Dirty, Engine, Keep, Passed},
    error::{Error, Result, at, plain},
    linux::Linux,
    server::Server,
    store::{Left, Store},
    system::Names,
};
use holdfast_client_link::traffic;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, HashMap},
    fs::{File, TryLockError},
    io::Write,
    path::{Path, PathBuf},
    pin::pin,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::{UnixListener, UnixStream},
    sync::watch,
    task::JoinHandle,
    time::{Instant, interval, sleep, timeout},
};

/// How long a directory must be quiet before it is looked at, and how long it is waited for at most.
const SETTLE: Duration = Duration::from_millis(40);
const SETTLE_MAX: Duration = Duration::from_millis(400);

/// How long the server is asked to wait for a change.
const LISTEN: Duration = Duration::from_secs(25);

/// Pauses after what failed.
const PAUSE_MIN: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Passes without a pause that find that something changed meanwhile.
const AGAIN_MAX: u32 = 8;

/// How often a directory is looked at in whole, whatever was heard of it.
const WHOLE: Duration = Duration::from_secs(10 * 60);

/// How long a worker may take to end.
const ENDING: Duration = Duration::from_secs(5);

/// What a directory is doing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shown {
    pub space: String,
    pub directory: String,
    /// synced, syncing, problems, paused, offline, stopped
    pub state: String,
    /// Why it is not synced, or may not be.
    pub reason: Option<String>,
    /// Somebody has to say whether so many files are to be deleted.
    #[serde(default)]
    pub asks: bool,
    /// Files that are not synced, and why; of very many, some.
    pub problems: BTreeMap<String, String>,
    pub files: usize,
    /// Files, directories and links that are not synced yet, and bytes that have to come or go for them, at most.
    pub files_left: u64,
    pub bytes_left: u64,
    /// Bytes that the daemon has sent and received since it was started, for all directories.
    pub sent: u64,
    pub received: u64,
    /// Directories of the space that are not kept here.
    pub unselected: Vec<String>,
    /// Where that was asked for: files that both sides changed and somebody decides about, and conflicted copies.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conflicts: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<String>,
    /// How often somebody asked for a look, and up to which of these it is answered.
    pub asked: u64,
    pub answered: u64,
}

/// What is asked of a daemon.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Order {
    Status,
    /// Directories were added, removed, paused.
    Reload,
    /// Looks at everything now.
    Look,
    /// So much may be deleted; or nothing, and what is missing on one side comes back. Of the directory that asks, or one of
    /// them.
    Confirm {
        directory: Option<PathBuf>,
        undo: bool,
    },
    /// [`Shown`] with conflicts.
    Conflicts,
    /// Decides about a file that both sides changed.
    Resolve {
        directory: PathBuf,
        path: Names,
        keep: Keep,
    },
    /// Has a directory of the space be kept here, or not.
    Select {
        directory: PathBuf,
        path: Names,
        selected: bool,
    },
}

/// What the daemon says to an order.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Said {
    Shown(Vec<Shown>),
    Refused(String),
}

/// A directory at work, as the daemon holds it.
struct Worker {
    shown: watch::Receiver<Shown>,
    hub: Arc<Hub>,
    task: JoinHandle<()>,
    paused: bool,
    turn: Turn,
}

/// Held by whoever works on a directory: one that was told to end may still have something to finish.
type Turn = Arc<tokio::sync::Mutex<()>>;

/// Runs until the process is told to stop.
///
/// # Errors
/// Where another daemon runs, or there is no account.
pub async fn run(home: &Home) -> Result<()> {
    let lock = std::fs::File::create(home.lock()).map_err(at(home.lock()))?;
    if rustix::fs::flock(&lock, rustix::fs::FlockOperation::NonBlockingLockExclusive).is_err() {
        return plain("another daemon runs already");
    }
    let account = home.account()?;
    let (api, database) = (Api::lasting(account.clone(), Database::open(home)?), Database::open(home)?);
    database.keep_temporary_files_at_home()?;
    let mut daemon = Daemon { home: home.clone(), account, api, database, workers: HashMap::new() };
    // What is left of a daemon that was killed.
    let _none = std::fs::remove_file(home.socket());
    let listener = UnixListener::bind(&*home.reach_socket()?).map_err(at(home.socket()))?;
    daemon.reload()?;
    // Nobody may listen.
    let _unheard = writeln!(std::io::stdout(), "ready");
    let mut terminate =
        tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate()).map_err(at("signals"))?;
    let mut ticks = interval(PAUSE_MAX);
    loop {
        tokio::select! {
            _ = ticks.tick() => {
                // Whoever panicked is begun anew.
                if daemon.workers.values().any(|worker| worker.task.is_finished())
                    && let Err(error) = daemon.reload()
                {
                    tracing::error!(%error, "a directory is not synced any more");
                }
            }
            accepted = listener.accept() => match accepted {
                Ok((stream, _)) => {
                    if let Err(error) = daemon.answer(stream).await {
                        tracing::debug!(%error, "an order was not answered");
                    }
                }
                Err(error) => tracing::warn!(%error, "an order was not taken"),
            },
            _ = terminate.recv() => break,
            _ = tokio::signal::ctrl_c() => break,
        }
    }
    // A pass that is under way is as if it were killed, but that nobody takes its work for the user's.
    daemon.workers.values().for_each(|worker| worker.task.abort());
    for root in daemon.database.roots()? {
        if let Some(worker) = daemon.workers.get(&root.directory) {
            put_down(&root, &worker.turn).await;
        }
    }
    let _gone = std::fs::remove_file(home.socket());
    drop(lock);
    Ok(())
}

/// All that a daemon works with.
struct Daemon {
    home: Home,
    account: Account,
    api: Api,
    database: Database,
    workers: HashMap<PathBuf, Worker>,
}

impl Daemon {
    /// Starts what is new, and stops what is gone or paused; all of it, where somebody has logged in again.
    fn reload(&mut self) -> Result<()> {
        let (account, roots) = (self.home.account()?, self.database.roots()?);
        let is_same = account == self.account;
        if !is_same {
            (self.api, self.account) = (Api::lasting(account.clone(), Database::open(&self.home)?), account);
        }
        self.api.limits().set(&self.database.limits()?);
        let goes = |directory: &PathBuf, worker: &mut Worker| {
            let is_as_it_was =
                |root: &Root| root.directory == *directory && root.paused == worker.paused && is_same;
            !roots.iter().any(is_as_it_was) || worker.task.is_finished()
        };
        let mut gone: HashMap<PathBuf, Worker> = self.workers.extract_if(goes).collect();
        gone.values().for_each(|worker| worker.task.abort());
        for root in roots {
            self.workers.entry(root.directory.clone()).or_insert_with(|| {
                let turn = gone.remove(&root.directory).map(|worker| worker.turn).unwrap_or_default();
                start(root, self.api.clone(), turn)
            });
        }
        Ok(())
    }
}

fn start(root: Root, api: Api, turn: Turn) -> Worker {
    let paused = root.paused;
    let shown = Shown {
        space: root.synced.space.clone(),
        directory: root.directory.display().to_string(),
        state: if paused { "paused" } else { "syncing" }.to_owned(),
        ..Shown::default()
    };
    let (show, shown) = watch::channel(shown);
    let (hub, tasks) = Hub::new();
    let task = match paused {
        true => {
            let turn = turn.clone();
            tokio::spawn(async move {
                put_down(&root, &turn).await;
                // Its state is shown as long as it is paused.
                show.closed().await;
            })
        }
        false => {
            let (work, turn) = (work(root, api, hub.clone(), tasks, show), turn.clone());
            tokio::spawn(async move {
                let _turn = turn.lock().await;
                work.await;
            })
        }
    };
    Worker { shown, hub, task, paused, turn }
}

/// Writes down what a worker has done that was told to end, once it has.
async fn put_down(root: &Root, turn: &Turn) {
    let Ok(_turn) = timeout(ENDING, turn.lock()).await else { return };
    let done = hold(&root.directory).and_then(|_held| {
        let linux = Linux::open(&root.directory).map_err(at(&root.directory))?;
        engine::put_down(&root.synced, Arc::new(linux))
    });
    if let Err(error) = done {
        tracing::warn!(directory = %root.directory.display(), %error, "what was under way is looked at later");
    }
}

async fn work(root: Root, api: Api, hub: Arc<Hub>, mut tasks: Tasks, show: watch::Sender<Shown>) {
    let mut pause = PAUSE_MIN;
    loop {
        let mut asked = hub.asked.load(Ordering::Acquire);
        let ended = keep_in_sync(&root, &api, (&hub, &mut tasks), &show, &mut pause).await;
        let Err(error) = ended else { return };
        let mut goes_on = error.is_passing();
        if error.is_of_damaged_database() {
            tracing::error!(path = %root.synced.trees.display(), "the database is damaged: it is begun anew");
            match Store::set_aside(&root.synced.trees) {
                Ok(_) => goes_on = true,
                Err(error) => tracing::error!(%error, "the damaged database is in the way"),
            }
        }
        tell(&error, &root, &show);
        loop {
            if !goes_on {
                // That is the answer, for whoever waits.
                show.send_modify(|shown| shown.answered = shown.answered.max(asked));
            }
            while let Ok(task) = tasks.try_recv() {
                let _gone = task.done.send(Err(error.to_string()));
            }
            rest(&hub, &mut pause).await;
            // An engine that began anew would ask about the deletions again, and nobody would learn why.
            if !matches!(error, Error::OutOfMemory) {
                break;
            }
            asked = hub.asked.load(Ordering::Acquire);
        }
    }
}

/// Says why a directory is not synced for now.
fn tell(error: &Error, root: &Root, show: &watch::Sender<Shown>) {
    tracing::warn!(directory = %root.directory.display(), %error, "not synced for now");
    show.send_modify(|shown| {
        shown.state = if error.is_passing() { "offline" } else { "stopped" }.to_owned();
        shown.reason = Some(error.to_string());
        shown.asks = matches!(error, Error::Unconfirmed(_));
    });
}

/// Waits after what failed, longer each time, and not as long where something happens.
async fn rest(hub: &Hub, pause: &mut Duration) {
    let asked = hub.asked.load(Ordering::Acquire);
    if timeout(*pause, hub.wake.notified()).await.is_ok() {
        settle(hub).await;
    }
    // Nor where somebody waits for it.
    let is_waited_for = hub.asked.load(Ordering::Acquire) != asked;
    *pause = if is_waited_for { PAUSE_MIN } else { (*pause * 2).min(PAUSE_MAX) };
}

/// Has a directory for this program alone, until the file is dropped: two that sync it would undo each other's work. `None` of
/// one that nobody syncs, or whose disk is not there.
///
/// # Errors
/// Where another one has it.
pub fn hold(directory: &Path) -> Result<Option<File>> {
    let internal = directory.join(".holdfast");
    if !internal.exists() {
        return Ok(None);
    }
    let path = internal.join("lock");
    let file = File::options().create(true).truncate(false).write(true).open(&path).map_err(at(&path))?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => {
            plain(format!("another hf syncs {}: see where it runs, and have it stop", directory.display()))
        }
        Err(TryLockError::Error(error)) => Err(at(&path)(error)),
    }
}

/// Works until something fails that is no single file's matter.
async fn keep_in_sync(
    root: &Root,
    api: &Api,
    (hub, tasks): (&Arc<Hub>, &mut Tasks),
    show: &watch::Sender<Shown>,
    pause: &mut Duration,
) -> Result<()> {
    // For as long as it works here; the engine begins with tidying up.
    let _held = hold(&root.directory)?;
    let linux = Linux::open(&root.directory).map_err(at(&root.directory))?;
    let mut engine = Engine::open(root.synced.clone(), Arc::new(linux), Arc::new(api.clone()))?;
    engine.limit_memory(memory_mib()?)?;
    let heard = hub.clone();
    let mut watching = Watching::new(engine.path(), move |what| match what {
        Heard::Changed(names) => heard.touch(names),
        Heard::Anything => heard.all(),
    });
    engine.called = hub.called.clone();
    let listening = listen(api.clone(), root.synced.space.clone(), engine.heard(), hub.clone());
    let _listener = Aborted(tokio::spawn(listening));
    let _teller = Aborted(tokio::spawn(tell_left(engine.left(), show.clone())));
    let (mut looked, mut tried) = (Instant::now(), Instant::now());
    let (mut again, mut answered, mut retried, mut is_offline) = (0, 0, 0, false);
    let mut done = false;
    loop {
        let (dirty, asked) = hub.take();
        if dirty != Dirty::Nothing {
            watching.catch_up();
        }
        // Where a file system cannot be watched, or so much of it, it is looked at again and again.
        let look_every = if watching.is_whole() { WHOLE } else { between_looks(engine.files()) };
        engine.dirty.join(dirty);
        // While large files are on their way, too; what was never tried has its turn before that.
        let is_idle = done || engine.waits;
        if is_idle && tried.elapsed() >= PAUSE_MAX {
            engine.retry(false)?;
            tried = Instant::now();
        }
        if is_idle && looked.elapsed() >= look_every {
            engine.dirty = Dirty::All;
            looked = Instant::now();
            if !watching.is_whole() {
                watching.start_over();
            }
        }
        if asked > retried {
            // Whoever asks wants to know how it is now.
            engine.retry(true)?;
            retried = asked;
        }
        let mut goes_on = !is_offline && !show.borrow().asks && engine.dirty != Dirty::Nothing;
        while let Ok(task) = tasks.try_recv() {
            goes_on |= task.run(&mut engine);
        }
        if is_offline {
            let mut life = pin!(api.life());
            let life = loop {
                tokio::select! {
                    life = &mut life => break life,
                    // Whoever has something done here need not wait for the server.
                    Some(task) = tasks.recv() => goes_on |= task.run(&mut engine),
                }
            };
            match life {
                Ok(_) => goes_on = true,
                Err(error) if error.is_passing() && engine.dirty == Dirty::Nothing => {
                    tell(&error, root, show);
                    rest(hub, pause).await;
                    continue;
                }
                // What has changed here is written down, and anything else is said.
                Err(_) => {}
            }
        }
        if goes_on {
            show.send_modify(|shown| {
                (shown.state, shown.reason, shown.asks) = ("syncing".to_owned(), None, false);
            });
        }
        let began = Instant::now();
        let passed = match engine.pass().await {
            Ok(passed) => passed,
            // What is known and what is watched stays good.
            Err(error) if error.is_waited_for() => {
                is_offline = error.is_passing();
                tell(&error, root, show);
                if !is_offline {
                    // What is missing may have come back unheard. Whoever waits has this for an answer.
                    (engine.dirty, answered) = (Dirty::All, asked);
                    show.send_modify(|shown| shown.answered = asked);
                }
                rest(hub, pause).await;
                continue;
            }
            Err(error) => return Err(error),
        };
        (*pause, is_offline) = (PAUSE_MIN, false);
        let (count, problems) = engine.problems()?;
        let unselected = engine.unselected()?;
        done = passed == Passed::Done && engine.dirty == Dirty::Nothing;
        show.send_modify(|shown| {
            (shown.files, shown.asks) = (engine.files(), false);
            shown.unselected = unselected.clone();
            if done {
                (shown.answered, answered) = (asked, asked);
            }
            shown.state = match (done, count) {
                (true, 0) => "synced",
                (true, _) => "problems",
                (false, _) => "syncing",
            }
            .to_owned();
            shown.reason = match (done, count) {
                (true, 0) if !watching.is_whole() => Some(format!(
                    "as of the last look: changes here are not all noticed, and looked for every {} s",
                    between_looks(engine.files()).as_secs()
                )),
                (true, 1) => Some("1 file is not synced".to_owned()),
                (true, 2..) => Some(format!("{count} files are not synced")),
                _ => None,
            };
            shown.problems = problems.clone();
        });
        if !done {
            // Who works does not run in a circle.
            again = if began.elapsed() > PAUSE_MIN { 0 } else { again + 1 };
            if again > AGAIN_MAX {
                sleep(PAUSE_MIN).await;
            }
            continue;
        }
        again = 0;
        // What is young is to be older soon than a copy that somebody may put back.
        let retry = if count == 0 && !engine.is_young { look_every } else { PAUSE_MAX };
        tokio::select! {
            () = hub.wake.notified() => settle(hub).await,
            // What has changed elsewhere may take long to come.
            () = hub.hears.notified() => show.send_modify(|shown| shown.state = "syncing".to_owned()),
            () = tokio::time::sleep_until((looked + look_every).min(Instant::now() + retry)) => {}
        }
    }
}

/// MiB that one directory may take: half of the machine's, unless somebody has said otherwise.
fn memory_mib() -> Result<u32> {
    let Ok(said) = std::env::var("HF_MEMORY_MIB") else {
        let machine = rustix::system::sysinfo();
        let mib = (machine.totalram as u64 * u64::from(machine.mem_unit)) >> 20;
        return Ok(u32::try_from(mib / 2).unwrap_or(u32::MAX).max(engine::LEAST_MIB));
    };
    said.parse().or_else(|_| plain("HF_MEMORY_MIB is a number of MiB, such as 1024"))
}

/// How often a directory is looked at that is not watched: a large one not so often that one look follows the other.
fn between_looks(files: usize) -> Duration {
    const FILES_PER_PAUSE: usize = 200_000;
    (PAUSE_MAX * (1 + files / FILES_PER_PAUSE) as u32).min(WHOLE)
}

/// Ends a task with whoever started it.
struct Aborted(JoinHandle<()>);

impl Drop for Aborted {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Waits until nothing more happens for a moment.
async fn settle(hub: &Hub) {
    let until = Instant::now() + SETTLE_MAX;
    while Instant::now() < until && timeout(SETTLE, hub.wake.notified()).await.is_ok() {}
}

/// Shows how much is left to be synced.
async fn tell_left(mut left: watch::Receiver<Left>, show: watch::Sender<Shown>) {
    while left.changed().await.is_ok() {
        let Left { nodes, bytes } = *left.borrow_and_update();
        show.send_modify(|shown| (shown.files_left, shown.bytes_left) = (nodes, bytes));
    }
}

/// Waits until a cursor is before `known`, or there is none: it is another journal's.
async fn gone_back(cursor: &mut watch::Receiver<Option<u64>>, known: u64) {
    if cursor.wait_for(|now| now.is_none_or(|now| now < known)).await.is_err() {
        // Nobody moves it any more, and who listens is about to be ended.
        std::future::pending().await
    }
}

/// Says when the space has changed. It is a hint: what has changed is read by whoever hears it.
async fn listen(api: Api, space: String, mut cursor: watch::Receiver<Option<u64>>, hub: Arc<Hub>) {
    loop {
        let Some(known) = *cursor.borrow_and_update() else {
            if cursor.changed().await.is_err() {
                return;
            }
            continue;
        };
        // Where the journal has moved, the server says so at once, whoever moved it: the call is never given up for that.
        let heard = tokio::select! {
            page = api.changes_within(&space, (known, 0), LISTEN) => page,
            () = gone_back(&mut cursor, known) => continue,
        };
        match heard {
            Ok(page) if cursor.borrow().is_some_and(|now| now > known && now >= page.head) => {}
            // Whoever waits for large files alone looks whether anything else can be done by now.
            Ok(page) if page.head == known => hub.call(Called::ForSome),
            Ok(_) => {
                hub.hear();
                // The next question is from where that was read to.
                if timeout(LISTEN, cursor.changed()).await.is_ok_and(|moved| moved.is_err()) {
                    return;
                }
            }
            Err(_) => {
                hub.hear();
                // Whoever hears it finds out when the server answers again.
                if cursor.changed().await.is_err() {
                    return;
                }
            }
        }
    }
}

impl Daemon {
    async fn answer(&mut self, stream: UnixStream) -> Result<()> {
        let mut stream = BufReader::new(stream);
        let mut line = String::new();
        let read = timeout(Duration::from_secs(1), stream.read_line(&mut line)).await;
        if !matches!(read, Ok(Ok(_))) {
            return plain("nothing was asked");
        }
        let order: Order = serde_json::from_str(&line).or_else(|_| plain("an order that is none"))?;
        match order {
            Order::Status => {}
            Order::Reload => self.reload()?,
            Order::Look => self.workers.values().for_each(|worker| worker.hub.ask()),
            order @ (Order::Conflicts
            | Order::Confirm { .. }
            | Order::Resolve { .. }
            | Order::Select { .. }) => {
                // An engine may be busy with a pass for a while: meanwhile others are answered.
                let hubs = self.hubs(&order);
                tokio::spawn(async move { say(&mut stream, &have(hubs, &order).await).await });
                return Ok(());
            }
        }
        let show = |worker: &Worker| {
            let asked = worker.hub.asked.load(Ordering::Acquire);
            let (sent, received) = traffic();
            let mut shown = Shown { asked, sent, received, ..worker.shown.borrow().clone() };
            if shown.state == "synced" && worker.hub.is_dirty() {
                shown.state = "syncing".to_owned();
            }
            shown
        };
        let mut shown: Vec<Shown> = self.workers.values().map(show).collect();
        shown.sort_by(|a, b| a.directory.cmp(&b.directory));
        say(&mut stream, &Said::Shown(shown)).await
    }

    /// Whom an order is for.
    fn hubs(&self, order: &Order) -> Vec<(PathBuf, Arc<Hub>)> {
        let is_meant = |directory: &PathBuf, worker: &Worker| match order {
            Order::Conflicts => true,
            Order::Confirm { directory: wanted, .. } => {
                worker.shown.borrow().asks && wanted.as_ref().is_none_or(|wanted| wanted == directory)
            }
            Order::Resolve { directory: wanted, .. } | Order::Select { directory: wanted, .. } => {
                wanted == directory
            }
            Order::Status | Order::Reload | Order::Look => false,
        };
        let meant =
            self.workers.iter().filter(|(directory, worker)| !worker.paused && is_meant(directory, worker));
        meant.map(|(directory, worker)| (directory.clone(), worker.hub.clone())).collect()
    }
}

async fn say(stream: &mut BufReader<UnixStream>, said: &Said) -> Result<()> {
    let text = serde_json::to_string(said).or_else(|error| plain(error.to_string()))?;
    stream.write_all(format!("{text}\n").as_bytes()).await.map_err(at("the daemon's socket"))
}

/// Has engines do what was ordered.
async fn have(hubs: Vec<(PathBuf, Arc<Hub>)>, order: &Order) -> Said {
    let refused = match (order, hubs.len()) {
        (Order::Confirm { .. }, 0) => Some("nothing is to be confirmed"),
        (Order::Confirm { .. }, 2..) => Some("more than one directory asks: say which one is meant"),
        (Order::Resolve { .. } | Order::Select { .. }, 0) => Some("the directory is not synced, or paused"),
        _ => None,
    };
    if let Some(why) = refused {
        return Said::Refused(why.to_owned());
    }
    let each = hubs.iter().map(async |(directory, hub)| {
        let work = match order {
            Order::Resolve { path, keep, .. } => Work::Resolve(path.clone(), *keep),
            Order::Select { path, selected, .. } => Work::Select(path.clone(), *selected),
            Order::Confirm { undo, .. } => Work::Confirm { undo: *undo },
            Order::Conflicts | Order::Status | Order::Reload | Order::Look => Work::Conflicts,
        };
        let directory = directory.display().to_string();
        match hub.have(work).await {
            Ok(Found { conflicts, copies }) => Ok(Shown { directory, conflicts, copies, ..Shown::default() }),
            Err(why) => Err(format!("{directory}: {why}")),
        }
    });
    let done: std::result::Result<_, _> = join_all(each).await.into_iter().collect();
    done.map_or_else(Said::Refused, Said::Shown)
}

/// Gives an order to the daemon; `None` where none runs.
///
/// # Errors
/// Where it does not answer, or refuses.
pub async fn order(home: &Home, order: &Order) -> Result<Option<Vec<Shown>>> {
    let Ok(stream) = UnixStream::connect(&*home.reach_socket()?).await else { return Ok(None) };
    let mut stream = BufReader::new(stream);
    let text = serde_json::to_string(order).or_else(|error| plain(error.to_string()))?;
    stream.write_all(format!("{text}\n").as_bytes()).await.map_err(at("the daemon's socket"))?;
    let mut line = String::new();
    stream.read_line(&mut line).await.map_err(at("the daemon's socket"))?;
    match serde_json::from_str(&line) {
        Ok(Said::Shown(shown)) => Ok(Some(shown)),
        Ok(Said::Refused(why)) => plain(why),
        Err(_) => plain("the daemon's answer is none"),
    }
}
