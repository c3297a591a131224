//! Starts, stops and queries the daemon from another process.

use crate::{Order, Shown, accounts, database::Database, home::Home, mounts, order};
use holdfast_client_api::limits::Rate;
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_client_platform::{autostart, process};
use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::Duration,
};
use tokio::time::{Instant, sleep};

pub const NO_DAEMON: &str = "the daemon is not running: start it with \"hf daemon start\"";

pub(crate) const SEVERAL_ASK: &str =
    "several folders are waiting for confirmation: name one, as in \"hf sync confirm FOLDER\"";

const TIMEOUT: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(50);

/// A larger log is set aside when its program starts again.
const LOG_BYTES_MAX: u64 = 1 << 20;

fn log_path(home: &Home, command: &str) -> PathBuf {
    home.path().join(format!("{command}.log"))
}

/// Opens the log of a background process for appending.
///
/// # Errors
/// If it cannot be opened.
pub fn open_log(path: &Path) -> Result<File> {
    if fs::metadata(path).is_ok_and(|log| log.len() > LOG_BYTES_MAX) {
        let _may_be_in_use = fs::rename(path, path.with_extension("log.old"));
    }
    File::options().create(true).append(true).open(path).map_err(at(path))
}

/// Runs an `hf` command in the background. Its messages go to `COMMAND.log` in the state directory.
///
/// # Errors
/// If it cannot be started.
pub fn spawn(home: &Home, command: &str, options: &[&str]) -> Result<Child> {
    let (program, log) = (home.program()?, open_log(&log_path(home, command))?);
    let mut child = Command::new(&program.executable);
    child.arg("--home").arg(home.path()).arg(command).args(options).current_dir(home.path());
    child.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
    process::detach(&mut child).spawn().map_err(at(&program.executable))
}

/// Starts the daemon in the background, and waits until it answers. Returns false if it was running.
///
/// # Errors
/// If the user is not logged in, or the daemon does not start.
pub async fn start(home: &Home) -> Result<bool> {
    accounts::require_login(home)?;
    if order(home, &Order::Status).await?.is_some() {
        return Ok(false);
    }
    let is_service = autostart::start_service(&home.program()?);
    let mut child = if is_service { None } else { Some(spawn(home, "daemon", &[])?) };
    let deadline = Instant::now() + TIMEOUT;
    while order(home, &Order::Status).await?.is_none() {
        let has_ended = child.as_mut().is_some_and(|child| !matches!(child.try_wait(), Ok(None)));
        // Another process may have started a daemon first.
        if Instant::now() > deadline || has_ended && home.lock("daemon")?.is_some() {
            return plain("the daemon did not start: run \"hf daemon\" to see why");
        }
        sleep(POLL).await;
    }
    Ok(true)
}

/// Stops the daemons of the covered accounts, and waits until they have ended. Returns false if none was running.
///
/// # Errors
/// If one does not end.
pub async fn stop(home: &Home) -> Result<bool> {
    let mut was_running = false;
    for home in home.covered() {
        if order(&home, &Order::Stop).await?.is_some() {
            wait_for_end(&home, "daemon").await?;
            was_running = true;
        }
    }
    Ok(was_running)
}

/// Waits until the `daemon` or the `tray` has released its lock.
///
/// # Errors
/// If that takes too long.
pub async fn wait_for_end(home: &Home, role: &str) -> Result<()> {
    let deadline = Instant::now() + TIMEOUT;
    while home.lock(role)?.is_none() {
        if Instant::now() > deadline {
            return plain(format!(
                "the {role} has not stopped yet: try again, or end the hf process yourself"
            ));
        }
        sleep(POLL).await;
    }
    Ok(())
}

/// Makes a running daemon read its settings again. Returns whether one runs.
///
/// # Errors
/// If it does not answer.
pub async fn reload(home: &Home) -> Result<bool> {
    Ok(order(home, &Order::Reload).await?.is_some())
}

/// Sends an order that only a daemon can carry out, to each covered account that it concerns.
///
/// # Errors
/// If none runs, or it refuses.
pub async fn demand(home: &Home, wanted: &Order) -> Result<Vec<Shown>> {
    accounts::require_login(home)?;
    let mut homes: Vec<Home> = accounts::logged_in(home).into_iter().map(|(home, _)| home).collect();
    if let Order::Confirm { directory, .. } = wanted {
        let asks = |folder: &Shown| {
            folder.asks && directory.as_ref().is_none_or(|wanted| *wanted == Path::new(&folder.directory))
        };
        let asking: Vec<Shown> = status(home).await?.folders.into_iter().filter(asks).collect();
        if asking.len() > 1 {
            return plain(SEVERAL_ASK);
        }
        let owner = asking.first().and_then(|folder| accounts::of_path(home, Path::new(&folder.directory)));
        homes = owner.into_iter().chain(homes).take(1).collect();
    }
    let mut shown = Vec::new();
    for home in homes {
        shown.extend(order(&home, wanted).await?.map_or_else(|| plain(NO_DAEMON), Ok)?);
    }
    Ok(shown)
}

/// Pauses or resumes all folders and mounts. Returns whether a daemon runs.
///
/// # Errors
/// If the setting cannot be stored.
pub async fn pause(home: &Home, paused: bool) -> Result<bool> {
    let mut is_running = false;
    for home in home.covered() {
        Database::open(&home)?.pause(paused)?;
        mounts::pause(&home, paused)?;
        is_running |= reload(&home).await?;
    }
    Ok(is_running)
}

/// Sets the given limits for all covered accounts.
///
/// # Errors
/// If they cannot be stored.
pub async fn limit(home: &Home, up: Option<Rate>, down: Option<Rate>) -> Result<()> {
    for home in home.covered().iter().filter(|_| up.is_some() || down.is_some()) {
        let database = Database::open(home)?;
        up.map_or(Ok(()), |rate| database.limit("up", rate))?;
        down.map_or(Ok(()), |rate| database.limit("down", rate))?;
        reload(home).await?;
    }
    Ok(())
}

/// The state of all synced folders.
pub struct Status {
    pub is_running: bool,
    pub folders: Vec<Shown>,
}

/// # Errors
/// If the daemon does not answer, or the database cannot be read.
pub async fn status(home: &Home) -> Result<Status> {
    let (mut status, logged_in) =
        (Status { is_running: false, folders: Vec::new() }, accounts::logged_in(home));
    let stopped = |root: crate::database::Root| Shown {
        space: root.synced.space,
        directory: root.directory.display().to_string(),
        state: "stopped".to_owned(),
        reason: Some(NO_DAEMON.to_owned()),
        ..Shown::default()
    };
    let name = |account| (home.all().len() > 1).then(|| accounts::name(account));
    let mut homes: Vec<_> = logged_in.iter().map(|(home, account)| (home, name(account))).collect();
    if homes.is_empty() {
        homes.push((home, None));
    }
    for (home, account) in homes {
        let shown = order(home, &Order::Status).await?;
        status.is_running |= shown.is_some();
        let folders = match shown {
            Some(folders) => folders,
            None => Database::open(home)?.roots()?.into_iter().map(stopped).collect(),
        };
        status.folders.extend(folders.into_iter().map(|folder| Shown {
            space: crate::folders::without_pin(&folder.space).to_owned(),
            account: account.clone(),
            ..folder
        }));
    }
    Ok(status)
}
