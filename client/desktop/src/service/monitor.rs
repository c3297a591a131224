//! Follows the state of all synced folders, mounts and accounts.

use super::{Kind, Place, mounted, places, server_check::ServerCheck, view};
use holdfast_client_api::Account;
use holdfast_client_daemon::{
    Order, Shown, accounts,
    activity::{Entry, Log},
    control::{self, NO_DAEMON},
    database::Root,
    home::Home,
    mounts,
};
use holdfast_client_engine::{
    error::{Result, plain},
    store::view::Transfer,
};
use holdfast_proto::sync::Space;
use serde::Serialize;
use std::{
    collections::HashMap,
    path::{Path, PathBuf},
    time::{Duration, Instant, SystemTime},
};
use tokio::{task::block_in_place, time::timeout};

const TRANSFERS_MAX: usize = 20;
const DAEMON_PATIENCE: Duration = Duration::from_secs(4);

/// Reading a large folder's database again waits this many times as long as the last reading took.
pub(super) const REST_FACTOR: u32 = 10;

/// What gets a folder going again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fix {
    Start,
    Mount,
    Retry,
    SignIn,
    Locate,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Cache {
    pub cached_bytes: u64,
    pub pinned_bytes: u64,
    pub limit_bytes: u64,
}

/// A place and its state.
pub struct Folder {
    pub place: Place,
    pub shown: Shown,
    pub fix: Option<Fix>,
    pub transfers: Vec<Transfer>,
    pub cache: Option<Cache>,
    /// False while the list of conflicted copies may be outdated.
    pub are_copies_current: bool,
}

impl Folder {
    pub(super) fn new(place: Place, shown: Shown) -> Self {
        Self { place, shown, fix: None, transfers: Vec::new(), cache: None, are_copies_current: true }
    }
}

/// An account, and what its server has said.
pub struct Login {
    pub home: Home,
    pub account: Account,
    pub is_signed_out: bool,
    /// The newer version of `hf` that the server offers.
    pub update: Option<String>,
    /// The user's spaces, if they were listed since the last call.
    pub spaces: Option<Vec<Space>>,
}

impl Login {
    pub fn download_page(&self) -> Option<String> {
        self.account.web.as_ref().map(|web| format!("{web}/account?tab=apps"))
    }
}

/// The times and sizes of a database's files, which change with every commit.
pub(super) type Stamp = [Option<(SystemTime, u64)>; 2];

pub(super) fn stamp(root: &Root) -> Stamp {
    [root.trees.clone(), root.trees.with_extension("db-wal")].map(|path| file_stamp(&path))
}

pub(super) fn file_stamp(path: &Path) -> Option<(SystemTime, u64)> {
    path.metadata().ok().and_then(|found| Some((found.modified().ok()?, found.len())))
}

/// The lists that were last read from a folder's database.
struct Reading {
    stamp: Stamp,
    not_before: Instant,
    copies: Vec<String>,
    transfers: Vec<Transfer>,
}

async fn daemon_reports(home: &Home) -> Result<Vec<Shown>> {
    match timeout(DAEMON_PATIENCE, control::status(home)).await {
        Ok(status) => Ok(status?.folders),
        Err(_) => plain("the daemon does not answer. If that lasts, log in to this computer again"),
    }
}

/// The daemon's and the mounts' own reports, without what takes reading a database.
///
/// # Errors
/// If the folders cannot be listed.
pub async fn reported(home: &Home, may_be_starting: bool) -> Result<Vec<Folder>> {
    let reports = match daemon_reports(home).await {
        // A daemon that is just ending drops the connection.
        Err(_) => daemon_reports(home).await,
        reports => reports,
    };
    let describe = |place: Place| {
        if matches!(place.kind, Kind::Mount(_)) {
            return mounted::folder(place, may_be_starting);
        }
        let directory = place.directory.display().to_string();
        let unreported = |state: &str, reason| Shown {
            directory: directory.clone(),
            state: state.to_owned(),
            reason,
            ..Shown::default()
        };
        let mut shown = match &reports {
            Ok(reports) => {
                let report = reports.iter().find(|shown| shown.directory == directory).cloned();
                // The daemon has not heard of a new folder yet.
                report.unwrap_or_else(|| unreported("syncing", None))
            }
            Err(error) => unreported("stopped", Some(error.to_string())),
        };
        shown.conflicts = shown.problems.keys().filter(|path| shown.is_held(path)).cloned().collect();
        let fix = match shown.state.as_str() {
            "stopped" if shown.reason.as_deref() == Some(NO_DAEMON) => Some(Fix::Start),
            "stopped" if !place.directory.join(".holdfast").exists() => Some(Fix::Locate),
            "stopped" | "offline" if !shown.asks => Some(Fix::Retry),
            _ => None,
        };
        Folder { fix, ..Folder::new(place, shown) }
    };
    block_in_place(|| Ok(places(home)?.into_iter().map(describe).collect()))
}

/// Starts what a place needs, and makes it try again at once.
///
/// # Errors
/// If the daemon or the mount does not start.
pub async fn revive(place: &Place) -> Result<()> {
    match &place.kind {
        Kind::Mount(mount) => {
            mounts::start(&place.home, mount).await?;
            block_in_place(|| mounted::retry(place));
            Ok(())
        }
        Kind::Synced(_) => {
            control::start(&place.home.first()).await?;
            control::start(&place.home).await?;
            control::demand(&place.home, &Order::Look).await.map(drop)
        }
    }
}

pub struct Monitor {
    home: Home,
    /// Until then, the daemon may still be restoring the mounts.
    mounts_due: Instant,
    readings: HashMap<PathBuf, Reading>,
    servers: HashMap<PathBuf, ServerCheck>,
    logs: HashMap<PathBuf, Log>,
}

impl Monitor {
    pub fn new(home: &Home, mount_start: Duration) -> Self {
        let (readings, servers, logs) = Default::default();
        Self { home: home.clone(), mounts_due: Instant::now() + mount_start, readings, servers, logs }
    }

    /// # Errors
    /// If the folders cannot be listed.
    pub async fn folders(&mut self) -> Result<Vec<Folder>> {
        let mut folders = reported(&self.home, Instant::now() < self.mounts_due).await?;
        for folder in &mut folders {
            let check = self.servers.get(folder.place.home.path());
            if check.is_some_and(|check| check.is_signed_out) && folder.shown.state == "stopped" {
                folder.fix = Some(Fix::SignIn);
            }
            let Kind::Synced(root) = &folder.place.kind else { continue };
            let (now, known) = (stamp(root), self.readings.get(&root.trees));
            if known.is_none_or(|known| known.stamp != now && Instant::now() >= known.not_before) {
                let started = Instant::now();
                match block_in_place(|| {
                    view(root).and_then(|view| Ok((view.copies()?, view.transfers(TRANSFERS_MAX)?)))
                }) {
                    Ok((copies, transfers)) => {
                        let not_before = Instant::now() + started.elapsed() * REST_FACTOR;
                        self.readings.insert(
                            root.trees.clone(),
                            Reading { stamp: now, not_before, copies, transfers },
                        );
                    }
                    Err(error) => tracing::debug!(%error, "cannot read a folder's database"),
                }
            }
            let reading = self.readings.get(&root.trees);
            folder.are_copies_current = reading.is_some_and(|reading| reading.stamp == now);
            if let Some(reading) = reading {
                folder.shown.copies.clone_from(&reading.copies);
                folder.transfers.clone_from(&reading.transfers);
            }
        }
        Ok(folders)
    }

    /// The accounts that are logged in. Their servers are asked in the background.
    pub async fn logins(&mut self, folders: &[Folder]) -> Vec<Login> {
        let mut logins = Vec::new();
        for (home, account) in accounts::logged_in(&self.home) {
            let own = folders.iter().filter(|folder| folder.place.home.path() == home.path());
            let states: Vec<&str> = own.map(|folder| folder.shown.state.as_str()).collect();
            let is_paused = !states.is_empty() && states.iter().all(|state| *state == "paused");
            let check = self
                .servers
                .entry(home.path().to_owned())
                .or_insert_with(|| ServerCheck::new(account.clone()));
            if check.account != account {
                *check = ServerCheck::new(account.clone());
            }
            let spaces = check.poll(is_paused, states.contains(&"stopped")).await;
            logins.push(Login {
                home,
                account,
                is_signed_out: check.is_signed_out,
                update: check.update.clone(),
                spaces,
            });
        }
        logins
    }

    /// The newest entries in the activity log of an account, newest first. A log that cannot be read has none.
    pub fn activity(&mut self, home: &Home, count: usize) -> Vec<Entry> {
        if !self.logs.contains_key(home.path()) {
            self.logs.extend(Log::open(home).map(|log| (home.path().to_owned(), log)));
        }
        self.logs.get(home.path()).and_then(|log| log.newest(count).ok()).unwrap_or_default()
    }
}
