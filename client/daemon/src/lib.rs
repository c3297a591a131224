//! The daemon: watches directories and spaces, and has the engines work when something changes.

use futures::future::{AbortHandle, Abortable, Aborted};
use holdfast_client_api::{Account, Api};
use holdfast_client_engine::{
    engine,
    error::{Result, at, plain},
};
use holdfast_client_platform::{Folder, ipc::Listener, process, sqlite, upgrade};
use std::{
    collections::HashMap, io::Write, ops::ControlFlow, path::PathBuf, pin::pin, sync::Arc, time::Duration,
};
use tokio::{
    runtime::Handle,
    sync::watch,
    task::{JoinHandle, spawn_blocking},
    time::{interval, sleep, timeout},
};

pub mod accounts;
pub mod activity;
pub mod control;
pub mod database;
pub mod folders;
pub mod home;
mod hub;
mod incoming;
pub mod mounts;
mod moved;
mod orders;
mod ownership;
mod paused;
mod work;

use database::{Database, Root};
use home::Home;
use hub::Hub;
pub use orders::{Order, Shown, order};
pub use ownership::hold;
use work::{PAUSE_MAX, work};

/// How often the daemon checks whether a synced folder was moved.
const MOVE_CHECK: Duration = Duration::from_secs(5);

/// How long a worker may take to end.
const ENDING: Duration = Duration::from_secs(5);

/// A directory at work, as the daemon holds it.
struct Worker {
    /// It is closed as soon as the worker has let go of its directory.
    shown: watch::Receiver<Shown>,
    hub: Arc<Hub>,
    task: JoinHandle<std::result::Result<(), Aborted>>,
    stop: AbortHandle,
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
    let mut lock = home.lock("daemon")?;
    if lock.is_none() {
        // A command that checks for a daemon holds the lock for a moment.
        sleep(Duration::from_millis(200)).await;
        lock = home.lock("daemon")?;
    }
    let Some(lock) = lock else {
        return plain(
            "another daemon is already running: see \"hf status\", or stop it with \"hf daemon stop\"",
        );
    };
    accounts::require_login(home)?;
    // Each folder takes several descriptors.
    process::raise_file_limit();
    let database = Database::open(home)?;
    database.keep_temporary_files_at_home()?;
    let mut daemon = Daemon { home: home.clone(), login: None, database, workers: HashMap::new() };
    let mut stop = pin!(process::stop_signal().map_err(at("cannot handle signals"))?);
    let mut listener = Listener::bind(home.path()).map_err(at(home.path()))?;
    let _none_ends = daemon.reload()?;
    mounts::restore(home);
    accounts::start_daemons(home).await;
    // Nobody may listen.
    let _unheard = writeln!(std::io::stdout(), "ready");
    let (mut ticks, mut move_checks) = (interval(PAUSE_MAX), interval(MOVE_CHECK));
    let (mut finder, mut successor) = (moved::Finder::default(), None);
    loop {
        tokio::select! {
            _ = ticks.tick() => {
                // The first daemon restarts those of the other accounts.
                successor = (!home.is_alone()).then(upgrade::successor).flatten();
                if successor.is_some() {
                    break;
                }
                accounts::start_daemons(home).await;
                // Whoever panicked is begun anew.
                if daemon.workers.values().any(|worker| worker.task.is_finished())
                    && let Err(error) = daemon.reload()
                {
                    tracing::error!(%error, "cannot restart syncing of a folder");
                }
            }
            _ = move_checks.tick() => {
                if let Err(error) = daemon.follow_moved_folders(&mut finder).await {
                    tracing::warn!(%error, "cannot follow a moved folder");
                }
            }
            accepted = listener.accept() => match accepted {
                Ok(stream) => match daemon.answer(stream).await {
                    Ok(ControlFlow::Break(())) => break,
                    Ok(ControlFlow::Continue(())) => {}
                    Err(error) => tracing::debug!(%error, "cannot answer a command"),
                },
                Err(error) => tracing::warn!(%error, "cannot accept a connection from an hf command"),
            },
            () = &mut stop => break,
        }
    }
    // A pass that is under way is as if it were killed, but that nobody takes its work for the user's.
    daemon.workers.values().for_each(|worker| worker.stop.abort());
    for root in daemon.database.roots()? {
        if let Some(worker) = daemon.workers.get(&root.directory) {
            put_down(&root, &worker.turn).await;
        }
    }
    accounts::stop_daemons(home).await;
    drop(listener);
    drop(lock);
    successor.map_or(Ok(()), |program| {
        Err(at(&program)(upgrade::become_successor(&program, std::env::args_os().skip(1))))
    })
}

/// All that a daemon works with.
struct Daemon {
    home: Home,
    /// `None` if only further accounts are logged in.
    login: Option<(Account, Api)>,
    database: Database,
    workers: HashMap<PathBuf, Worker>,
}

impl Daemon {
    /// Starts what is new, and stops what is gone or paused; all of it, where somebody has logged in again. Who waits for
    /// what it returns knows that nothing touches the directories any more that are not to be synced.
    fn reload(&mut self) -> Result<impl Future<Output = ()> + use<>> {
        let account = self.home.last_account()?.filter(Account::has_secret);
        let is_same = account.as_ref() == self.login.as_ref().map(|(known, _)| known);
        if !is_same {
            let receipts = Box::new(Database::open(&self.home)?);
            self.login = account.map(|account| (account.clone(), Api::lasting(account, receipts)));
        }
        let mut roots = Vec::new();
        if let Some((_, api)) = &self.login {
            api.limits().set(&self.database.limits()?);
            roots = self.database.roots()?;
        }
        let goes = |directory: &PathBuf, worker: &mut Worker| {
            let is_as_it_was =
                |root: &Root| root.directory == *directory && root.paused == worker.paused && is_same;
            !roots.iter().any(is_as_it_was) || worker.task.is_finished()
        };
        let mut gone: HashMap<PathBuf, Worker> = self.workers.extract_if(goes).collect();
        gone.values().for_each(|worker| worker.stop.abort());
        let mut ending: Vec<_> = gone.values().map(|worker| worker.shown.clone()).collect();
        for root in roots {
            let Some((_, api)) = &self.login else { break };
            self.workers.entry(root.directory.clone()).or_insert_with(|| {
                let turn = gone.remove(&root.directory).map(|worker| worker.turn).unwrap_or_default();
                start(root, api.clone(), self.home.clone(), turn)
            });
        }
        ending
            .extend(self.workers.values().filter(|worker| worker.paused).map(|worker| worker.shown.clone()));
        Ok(async move {
            for mut shown in ending {
                while shown.changed().await.is_ok() {}
            }
        })
    }
}

fn start(root: Root, api: Api, home: Home, turn: Turn) -> Worker {
    let paused = root.paused;
    let shown = Shown {
        space: root.synced.space.clone(),
        directory: root.directory.display().to_string(),
        state: if paused { "paused" } else { "syncing" }.to_owned(),
        ..Shown::default()
    };
    let (show, shown) = watch::channel(shown);
    let (hub, tasks) = Hub::new();
    let ((stop, stopped), own_turn) = (AbortHandle::new_pair(), turn.clone());
    let task = match paused {
        true => {
            let rest = async move {
                // However long it takes until the one before has ended.
                drop(own_turn.lock().await);
                put_down(&root, &own_turn).await;
                drop(show);
                if let Err(error) = paused::watch_access(&root, &api, &own_turn).await {
                    tracing::warn!(%error, "cannot watch the access of a paused folder");
                }
                // One that has ended would be begun anew.
                std::future::pending().await
            };
            tokio::spawn(Abortable::new(rest, stopped))
        }
        false => {
            let work = work(root, api, home, hub.clone(), tasks, show);
            let work = async move {
                let _turn = own_turn.lock().await;
                work.await;
            };
            // An engine waits for its disk, which no other task is to wait for: it has a thread of its own.
            spawn_blocking(move || Handle::current().block_on(Abortable::new(work, stopped)))
        }
    };
    Worker { shown, hub, task, stop, paused, turn }
}

/// Writes down what a worker has done that was told to end, once it has.
async fn put_down(root: &Root, turn: &Turn) {
    let Ok(_turn) = timeout(ENDING, turn.lock()).await else { return };
    if !root.trees.exists() {
        return;
    }
    let done = hold(&root.directory).and_then(|_held| {
        let folder = Folder::open(&root.directory).map_err(at(&root.directory))?;
        engine::put_down(&root.synced, Arc::new(folder), sqlite::open(&root.trees)?)
    });
    if let Err(error) = done {
        tracing::warn!(directory = %root.directory.display(), %error, "cannot clean up interrupted changes; \
            retrying when the folder next syncs");
    }
}
