//! What keeps one directory in sync: it watches and listens, has the engine work, and shows how that stands.

use super::Shown;
use crate::{
    activity::{Log, Pending},
    database::{Database, Root},
    home::Home,
    hub::{Hub, Tasks},
    incoming::{Incoming, prefetch},
    ownership::{self, Grip},
};
use async_trait::async_trait;
use holdfast_client_api::Api;
use holdfast_client_engine::{
    driver::{Activity, Driver},
    engine::{self, Called, Dirty, Engine, Passed, Problems},
    error::{Error, Result, at, plain},
    server::Server,
    store::{Left, Store},
};
use holdfast_client_platform::{
    Folder, process, sqlite,
    watching::{Echo, Heard, Watching},
};
use holdfast_net_timers::Backoff;
use std::{
    io::ErrorKind,
    path::Path,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::watch,
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};

/// How long a directory must be quiet before it is looked at, and how long it is waited for at most.
const SETTLE: Duration = Duration::from_millis(40);
const SETTLE_MAX: Duration = Duration::from_millis(400);

/// How long a server without subscriptions is asked to wait for a change.
const LISTEN: Duration = Duration::from_secs(25);

/// Pauses after what failed.
const PAUSE_MIN: Duration = Duration::from_millis(250);
pub const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Passes without a pause that find that something changed meanwhile.
const AGAIN_MAX: u32 = 8;

/// How often a directory is looked at in whole, whatever was heard of it.
const WHOLE: Duration = Duration::from_secs(10 * 60);

/// How often an idle folder reads the server's changes although the listener has reported none.
const JOURNAL_CHECK_PERIOD: Duration = Duration::from_secs(60 * 60);

/// Works until it is aborted, and begins anew after what failed.
pub async fn work(
    root: Root,
    api: Api,
    home: Home,
    hub: Arc<Hub>,
    mut tasks: Tasks,
    show: watch::Sender<Shown>,
) {
    let (mut pause, activity) =
        (Backoff::new(PAUSE_MIN, PAUSE_MAX), Arc::new(Pending::new(Log::open(&home).ok(), &root.directory)));
    loop {
        let mut asked = hub.asked.load(Ordering::Acquire);
        let ended =
            keep_in_sync(&root, &api, &home, (&hub, &mut tasks), (&show, &activity), &mut pause).await;
        let Err(error) = ended else { continue };
        let mut goes_on = error.is_passing();
        if error.is_of_damaged_database() {
            tracing::error!(path = %root.trees.display(), "sync database damaged; rebuilding it");
            match begin_anew(&root.trees) {
                Ok(()) => goes_on = true,
                Err(error) => tracing::error!(%error, "cannot replace the damaged sync database"),
            }
        }
        tell(&error, &root, &show, &activity);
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

/// Has a new database take the place of a damaged one.
fn begin_anew(trees: &Path) -> Result<()> {
    let unselected = sqlite::open(trees).and_then(Store::salvage);
    sqlite::set_aside(trees).map_err(at(trees))?;
    let store = Store::open(sqlite::open(trees)?)?;
    let lost = |error: &Error| tracing::error!(%error, "selective sync settings were lost; all folders will be downloaded");
    unselected.inspect_err(lost).iter().flatten().try_for_each(|path| store.unselect_unseen(path, None))
}

/// What an engine has of the daemon while it works.
struct Attending {
    hub: Arc<Hub>,
    echo: Echo,
    cursor: watch::Sender<Option<u64>>,
    show: watch::Sender<Shown>,
    activity: Arc<Pending>,
    home: Home,
    /// The mark of the synced folder.
    mark: String,
    /// The role that the engine has heard of last.
    is_read_only: AtomicBool,
}

#[async_trait]
impl Driver for Attending {
    fn called(&self) -> Called {
        *self.hub.called.borrow()
    }

    async fn until_called(&self) {
        let mut called = self.hub.called.subscribe();
        let _never_closed = called.wait_for(|called| *called != Called::No).await.is_err();
    }

    fn touched(&self) -> Dirty {
        self.echo.wait();
        self.hub.dirty()
    }

    fn heard(&self, cursor: Option<u64>) {
        self.cursor.send_replace(cursor);
    }

    fn left(&self, Left { nodes, bytes }: Left) {
        self.show.send_modify(|shown| (shown.files_left, shown.bytes_left) = (nodes, bytes));
    }

    fn pending(&self, path: Option<String>) {
        self.show.send_modify(|shown| shown.pending_file = path);
    }

    fn space_renamed(&self, space: &str) {
        self.show.send_modify(|shown| space.clone_into(&mut shown.space));
        // With the old name, the next daemon finds the folder by its id again.
        if let Err(error) =
            Database::open(&self.home).and_then(|database| database.set_space(&self.mark, space))
        {
            tracing::warn!(%error, "cannot record the new name of a synced folder");
        }
    }

    fn heard_role(&self, is_read_only: bool) {
        self.is_read_only.store(is_read_only, Ordering::Relaxed);
    }

    fn report(&self, activity: Activity) {
        self.activity.add(&activity);
    }
}

/// Says why a directory is not synced for now.
fn tell(error: &Error, root: &Root, show: &watch::Sender<Shown>, activity: &Pending) {
    tracing::warn!(directory = %root.directory.display(), %error, "folder sync interrupted");
    activity.add_failure(error);
    show.send_modify(|shown| {
        shown.state = if error.is_passing() { "offline" } else { "stopped" }.to_owned();
        shown.reason = Some(error.to_string());
        shown.set_question(if let Error::Unconfirmed(question) = error { Some(question) } else { None });
    });
}

/// Waits after what failed, longer each time, and not as long where something happens.
async fn rest(hub: &Hub, pause: &mut Backoff) {
    let asked = hub.asked.load(Ordering::Acquire);
    if timeout(pause.next_pause(), hub.wake.notified()).await.is_ok() {
        settle(hub).await;
    }
    // Nor where somebody waits for it.
    let is_waited_for = hub.asked.load(Ordering::Acquire) != asked;
    if is_waited_for {
        pause.reset();
    }
}

/// Works until something fails that is no single file's matter, or until the folder goes and must be opened again.
async fn keep_in_sync(
    root: &Root,
    api: &Api,
    home: &Home,
    (hub, tasks): (&Arc<Hub>, &mut Tasks),
    (show, activity): (&watch::Sender<Shown>, &Arc<Pending>),
    pause: &mut Backoff,
) -> Result<()> {
    let folder = Folder::open(&root.directory).or_else(|error| match error.kind() == ErrorKind::NotFound {
        true => plain(format!(
            "the folder is missing. Nothing was deleted on the server. Mount its disk; or, if you moved it, run \
             \"hf sync move '{}' NEW_FOLDER\"",
            root.directory.display()
        )),
        false => Err(at(&root.directory)(error)),
    })?;
    let folder = Arc::new(folder);
    // Before the engine, which begins with tidying up.
    let mut grip = Grip::new(home, &root.directory, folder.clone())?;
    let (cursor, read_to) = watch::channel(None);
    let echo = Echo::new(&root.directory);
    let driver = Arc::new(Attending {
        hub: hub.clone(),
        echo: echo.clone(),
        cursor,
        show: show.clone(),
        activity: activity.clone(),
        home: home.clone(),
        mark: root.synced.mark.clone(),
        is_read_only: AtomicBool::new(false),
    });
    let (trees, server) = (sqlite::open(&root.trees)?, Arc::new(api.clone()));
    // The space may have been renamed since the worker started.
    let synced = engine::Root { space: show.borrow().space.clone(), ..root.synced.clone() };
    let mut engine = Engine::open(synced, folder, trees, server, driver.clone())?;
    ownership::claim(home, &root.directory);
    engine.limit_memory(memory_mib()?)?;
    let (heard, probe, needs_writes) = (hub.clone(), echo.clone(), engine.needs_reported_writes());
    let mut watching = Watching::new(engine.path(), engine.ignore_rules(), move |what| match what {
        Heard::Written(names) if needs_writes => heard.note_written(names),
        Heard::Written(_) => {}
        Heard::Renamed(from, to) => heard.note_renamed(from, to),
        Heard::Changed(names) => heard.touch(names),
        Heard::Anything => heard.all(),
        Heard::Echo => echo.hear(),
    });
    let (incoming, offered) = watch::channel(Incoming::default());
    let _prefetcher = Aborted(tokio::spawn(prefetch(engine.prefetch(), offered)));
    let listening = listen(api.clone(), driver, read_to, hub.clone(), incoming);
    let _listener = Aborted(tokio::spawn(listening));
    let (mut looked, mut tried) = (Instant::now(), Instant::now());
    let (mut again, mut answered, mut retried, mut is_offline) = (0, 0, 0, false);
    let mut done = false;
    let (mut journal_read, mut woke_for_scan) = (Instant::now(), false);
    loop {
        if watching.is_gone() {
            return Ok(());
        }
        grip.take()?;
        let (dirty, asked) = hub.take();
        hub.report_to(&mut engine);
        let is_periodic_scan = std::mem::take(&mut woke_for_scan)
            && asked == answered
            && tasks.is_empty()
            && journal_read.elapsed() < JOURNAL_CHECK_PERIOD;
        if dirty != Dirty::Nothing {
            watching.catch_up();
        }
        // Where a file system cannot be watched, or so much of it, it is looked at again and again.
        let is_watched = watching.is_whole() && !watching.may_have_missed();
        let look_every = if is_watched { WHOLE } else { between_looks(engine.files()) };
        engine.dirty.join(dirty);
        // While large files are on their way, too; what was never tried has its turn before that.
        let is_idle = done || engine.waits || engine.question().is_some();
        let mut has_lost_watch = false;
        if is_idle && tried.elapsed() >= PAUSE_MAX {
            has_lost_watch = Watching::IS_FRAGILE && is_watched && !probe.wait();
            engine.retry(false)?;
            tried = Instant::now();
        }
        if has_lost_watch || is_idle && looked.elapsed() >= look_every {
            engine.dirty = Dirty::All;
            looked = Instant::now();
            watching.begin_full_scan();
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
                    tell(&error, root, show, activity);
                    grip.release();
                    rest(hub, pause).await;
                    continue;
                }
                // What has changed here is written down, and anything else is said.
                Err(_) => {}
            }
        }
        if goes_on {
            show.send_modify(|shown| {
                (shown.state, shown.reason) = ("syncing".to_owned(), None);
                shown.set_question(None);
            });
        }
        let began = Instant::now();
        let passed = if is_periodic_scan {
            engine.rescan().await
        } else {
            journal_read = began;
            engine.pass().await
        };
        activity.write();
        if watching.follow(engine.ignore_rules()) {
            engine.dirty = Dirty::All;
        }
        let passed = match passed {
            Ok(passed) => passed,
            // What is known and what is watched stays good.
            Err(error) if error.is_waited_for() => {
                is_offline = error.is_passing();
                tell(&error, root, show, activity);
                if !is_offline {
                    // Whoever waits has this for an answer.
                    let Problems { listed, notes, held, .. } = engine.problems()?;
                    answered = asked;
                    show.send_modify(|shown| {
                        (shown.answered, shown.problems, shown.notes, shown.held) =
                            (asked, listed, notes, held);
                    });
                }
                grip.release();
                tokio::select! {
                    () = rest(hub, pause) => {}
                    // Changes on the server are synced while a question waits.
                    () = hub.hears.notified(), if !is_offline => continue,
                }
                if !is_offline {
                    // A missing directory may have returned without a watcher event.
                    engine.dirty = Dirty::All;
                }
                continue;
            }
            Err(error) => return Err(error),
        };
        pause.reset();
        is_offline = false;
        activity.clear_failure(engine.question().is_some());
        let Problems { count, listed, notes, held } = engine.problems()?;
        let unselected = engine.unselected()?;
        done = passed == Passed::Done && engine.dirty == Dirty::Nothing;
        show.send_modify(|shown| {
            shown.files = engine.files();
            shown.set_question(engine.question());
            shown.unselected = unselected.clone();
            if done {
                (shown.answered, answered, shown.pending_file) = (asked, asked, None);
            }
            shown.state = match (done, count) {
                (true, 0) => "synced",
                (true, _) => "problems",
                (false, _) => "syncing",
            }
            .to_owned();
            shown.reason = match (done, count) {
                (true, 0) if !watching.is_whole() => Some(format!(
                    "as of the last scan; some local changes are found only by a scan every {} s",
                    between_looks(engine.files()).as_secs()
                )),
                (true, 1) => Some("1 file is not synced".to_owned()),
                (true, 2..) => Some(format!("{count} files are not synced")),
                _ => engine.question().map(ToString::to_string),
            };
            (shown.problems, shown.notes, shown.held) = (listed, notes, held);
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
        grip.release();
        // What is young is to be older soon than a copy that somebody may put back.
        let is_settled = count == 0 && !engine.is_young;
        let retry = if is_settled && !Watching::IS_FRAGILE { look_every } else { PAUSE_MAX };
        loop {
            tokio::select! {
                () = hub.wake.notified() => break settle(hub).await,
                // Show the state at once, because a remote change can take long to download.
                () = hub.hears.notified() => break show.send_modify(|shown| shown.state = "syncing".to_owned()),
                () = tokio::time::sleep_until((looked + look_every).min(Instant::now() + retry)) => {}
            }
            // A fragile watch that still works needs no pass, which would call the server.
            let is_due = !is_settled || looked.elapsed() >= look_every;
            if is_due
                || !Watching::IS_FRAGILE
                || !watching.is_whole()
                || watching.may_have_missed()
                || !probe.wait()
            {
                woke_for_scan = is_settled;
                break;
            }
        }
    }
}

/// MiB that one directory may take: half of the machine's, unless somebody has said otherwise.
fn memory_mib() -> Result<u32> {
    let Ok(said) = std::env::var("HF_MEMORY_MIB") else {
        let mib = process::memory_bytes().unwrap_or_default() >> 20;
        return Ok(u32::try_from(mib / 2).unwrap_or(u32::MAX).max(engine::LEAST_MIB));
    };
    let mib = holdfast_core::size::parse_in(&said, holdfast_core::size::MIB).ok();
    let mib = mib.and_then(|mib| u32::try_from(mib).ok());
    mib.map_or_else(|| plain("HF_MEMORY_MIB must be a number of MiB or a size, such as 1024 or 2GiB"), Ok)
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

/// Waits until a cursor is before `known`, or there is none: it is another journal's.
async fn gone_back(cursor: &mut watch::Receiver<Option<u64>>, known: u64) {
    if cursor.wait_for(|now| now.is_none_or(|now| now < known)).await.is_err() {
        // Nobody moves it any more, and who listens is about to be ended.
        std::future::pending().await
    }
}

/// The server's answer to a wait for changes.
struct News {
    /// The end of the journal.
    head: u64,
    read_only: bool,
    /// The shares that give access have changed.
    has_other_grants: bool,
}

/// Waits for a change after `cursor`.
async fn next_change(
    api: &Api,
    space: &str,
    cursor: u64,
    read_only: bool,
    incoming: &watch::Sender<Incoming>,
) -> Result<News> {
    let known = incoming.borrow().mark;
    if let Some(notice) = api.watch(space, cursor, Some(read_only), Some(known)).await? {
        incoming.send_replace(Incoming {
            space: space.to_owned(),
            files: notice.incoming,
            mark: notice.incoming_mark,
        });
        // Release 0.2.0 reports changed shares only by a notice with no other cause.
        let has_other_grants = notice
            .has_other_grants
            .unwrap_or((notice.head, notice.read_only, notice.incoming_mark) == (cursor, read_only, known));
        return Ok(News { head: notice.head, read_only: notice.read_only, has_other_grants });
    }
    let page = api.changes_within(space, (cursor, 0), LISTEN).await?;
    Ok(News { head: page.head, read_only: page.read_only, has_other_grants: false })
}

/// Makes a pass that only waits for large files look for other work now and then. Returns if the engine has learned another role.
async fn nudge_while_role_is(is_read_only: bool, driver: &Attending) {
    while driver.is_read_only.load(Ordering::Relaxed) == is_read_only {
        sleep(LISTEN).await;
        driver.hub.call(Called::ForSome);
    }
}

/// Says when the space has changed. It is a hint: what has changed is read by whoever hears it.
async fn listen(
    api: Api,
    driver: Arc<Attending>,
    mut cursor: watch::Receiver<Option<u64>>,
    hub: Arc<Hub>,
    incoming: watch::Sender<Incoming>,
) {
    loop {
        let Some(known) = *cursor.borrow_and_update() else {
            if cursor.changed().await.is_err() {
                return;
            }
            continue;
        };
        let space = driver.show.borrow().space.clone();
        let role = driver.is_read_only.load(Ordering::Relaxed);
        // Where the journal has moved, the server says so at once, whoever moved it: the call is never given up for that.
        let heard = tokio::select! {
            heard = next_change(&api, &space, known, role, &incoming) => heard,
            () = gone_back(&mut cursor, known) => continue,
            () = nudge_while_role_is(role, &driver) => continue,
        };
        // A change of role is not in the journal.
        let is_same = |read_only: bool| read_only == driver.is_read_only.load(Ordering::Relaxed);
        match heard {
            Ok(News { head, read_only, has_other_grants: false })
                if is_same(read_only) && cursor.borrow().is_some_and(|now| now > known && now >= head) => {}
            Ok(News { head, read_only, has_other_grants: false }) if is_same(read_only) && head == known => {
                hub.call(Called::ForSome)
            }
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
