//! Starts and serves mounts.

mod removal;

use super::{Running, report};
use crate::{args::MountOptions, saying::confirm};
use holdfast_client_api::{Account, Api};
use holdfast_client_daemon::{
    control,
    database::Database,
    folders,
    home::Home,
    mounts::{self, Mount},
};
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_client_mount as fuse;
pub use holdfast_client_mount::{hurry, set_pinned};
use holdfast_client_platform::{fs as private, process};
pub use removal::{remove_leftover, stopped_changes, unmount};
use std::{
    fs::{self, File, TryLockError},
    io::{BufRead, BufReader, ErrorKind, Read, Seek, SeekFrom, Write},
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::Stdio,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};

const CACHE_BYTES_DEFAULT: u64 = 10 << 30;

/// Longer than a connection attempt over all transports, so that the mount's own error comes first.
const START_TIMEOUT: Duration = Duration::from_secs(120);
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// A process that was just stopped or killed holds its lock for a moment.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);
const LOCK_POLL: Duration = Duration::from_millis(20);

/// How often a mount checks its limits, that it is still remembered and that the login is the same.
const SETTINGS_POLL: Duration = Duration::from_secs(1);

pub async fn mount(home: &Home, directory: &Path, space: Option<&str>, options: &MountOptions) -> Result<()> {
    let (account, directory) = (home.account()?, folders::resolve(directory)?);
    refuse_place(home, &directory)?;
    let mut known = mounts::list(home)?.into_iter().find(|known| known.directory == directory);
    if known.take_if(|known| !known.belongs_to(&account)).is_some() {
        report(&unmount(home, &directory, true).await?);
    }
    let remembered = match &known {
        Some(known) => known.clone(),
        None => default_settings(&account, directory, space)?,
    };
    let mount = with_options(remembered, options);
    let (shown, state) = (mount.directory.display(), mounts::state_directory(home, &mount.directory));
    if let Some(known) = &known {
        if known.space.as_deref() != space {
            let same = known.space.as_ref().map(|space| format!(" {space}")).unwrap_or_default();
            return plain(format!(
                "{shown} is the mount of {}: start it with \"hf mount {shown}{same}\", or run \"hf unmount\" first",
                known.contents()
            ));
        }
        if fuse::is_mounted(&mount.directory) && matches!(fuse::status(&state), Ok(Some(_))) {
            if options.foreground {
                return plain(format!("{shown} is already mounted: run \"hf unmount\" first"));
            } else if *known != mount {
                return restart(home, known, &mount).await;
            }
            confirm!("{shown} is already mounted{}", access(&mount));
            return Ok(());
        }
    } else if fuse::is_mounted(&mount.directory) {
        return plain(format!(
            "{shown} is mounted with another HF_HOME: unmount it there, or choose another folder"
        ));
    } else {
        // It may hold the cached files and the changes of another account.
        report(&remove_leftover(home, &state).await?);
        if mounts::may_hold_unsent(&state) {
            return plain(format!(
                "an earlier mount at {shown} is not removed yet: run \"hf unmount\" first"
            ));
        }
    }
    private::create_private_directory(&state).map_err(at(&state))?;
    if options.foreground {
        return serve(home, &account, &mount, known.as_ref()).await;
    }
    start(home, &mount).await?;
    let uploads = if mount.read_only {
        ""
    } else if mounts::pause_marker(home).exists() && !mount.fsync_to_server {
        ". Uploads are paused until \"hf sync resume\""
    } else {
        ", and changes are uploaded in the background"
    };
    confirm!(
        "Mounted {} at {shown}{}. Files are downloaded when they are read{uploads}",
        mount.contents(),
        access(&mount)
    );
    Ok(())
}

fn default_settings(account: &Account, directory: PathBuf, space: Option<&str>) -> Result<Mount> {
    Ok(Mount {
        directory,
        space: space.map(str::to_owned),
        cache_bytes: CACHE_BYTES_DEFAULT,
        read_only: false,
        allow_other: false,
        fsync_to_server: false,
        user: account.user.clone(),
        fingerprint: account.fingerprint()?.to_string(),
    })
}

/// An option that is not given keeps its value.
fn with_options(mount: Mount, options: &MountOptions) -> Mount {
    Mount {
        cache_bytes: options.cache_size.unwrap_or(mount.cache_bytes),
        read_only: options.read_only || mount.read_only && !options.read_write,
        allow_other: options.allow_other || mount.allow_other && !options.no_allow_other,
        fsync_to_server: options.fsync.as_deref().map_or(mount.fsync_to_server, |place| place == "server"),
        ..mount
    }
}

fn access(mount: &Mount) -> &'static str {
    if mount.read_only { ", read-only" } else { "" }
}

/// Replaces the process of a running mount. The state directory stays, with the cache and the unsent changes.
async fn restart(home: &Home, known: &Mount, mount: &Mount) -> Result<()> {
    let shown = mount.directory.display();
    fuse::unmount(&mount.directory, false)
        .or_else(|error| plain(format!("cannot restart the mount with the new options: {error}")))?;
    if take_over(&mounts::state_directory(home, &mount.directory), STOP_TIMEOUT).await?.is_none() {
        return plain(format!("the process of {shown} has not ended yet: repeat the command"));
    }
    if let Err(error) = start(home, mount).await {
        return match start(home, known).await {
            Ok(()) => plain(format!("{error}. The mount runs with its earlier options")),
            Err(_) => Err(error),
        };
    }
    confirm!("Restarted the mount at {shown} with the new options{}", access(mount));
    Ok(())
}

fn refuse_place(home: &Home, directory: &Path) -> Result<()> {
    let shown = directory.display();
    if directory.to_str().is_none() {
        return plain(format!("cannot mount at {shown}: the path is not UTF-8 text. Choose another folder"));
    }
    let mut taken = vec![("hf's state directory (HF_HOME)", folders::resolve(home.first().path())?)];
    for account in home.all() {
        for root in Database::open(&account)?.roots()? {
            taken.extend([root.real_directory(), root.directory].map(|path| ("the synced folder", path)));
        }
        let is_other = |other: &Mount| other.directory != directory || account.path() != home.path();
        taken.extend(
            mounts::list(&account)?.into_iter().filter(is_other).map(|other| ("the mount", other.directory)),
        );
    }
    for (kind, path) in taken {
        if let Some(relation) = mounts::overlap(directory, &path) {
            return plain(format!(
                "cannot mount at {shown}: it {relation} {kind} {}. Choose another folder",
                path.display()
            ));
        }
    }
    Ok(())
}

/// Runs the mount in a detached process, and waits until it answers or fails.
async fn start(home: &Home, mount: &Mount) -> Result<()> {
    let path = mounts::state_directory(home, &mount.directory).join("mount.log");
    let log = control::open_log(&path)?;
    // Opened now, because a first mount that fails removes its state directory.
    let mut messages = File::open(&path).map_err(at(&path))?;
    messages.seek(SeekFrom::End(0)).map_err(at(&path))?;
    let mut command = mount.command(home, true)?;
    let mut child =
        process::detach(command.stdout(Stdio::piped()).stderr(log)).spawn().map_err(at("cannot run hf"))?;
    let is_ready = spawn_blocking(move || {
        let mut lines = child.stdout.take().into_iter().flat_map(|output| BufReader::new(output).lines());
        let is_ready = matches!(lines.next(), Some(Ok(line)) if line == "ready");
        if !is_ready {
            let _the_log_has_the_reason = child.wait();
        }
        is_ready
    });
    match timeout(START_TIMEOUT, is_ready).await {
        Ok(Ok(true)) => Ok(()),
        Ok(Ok(false) | Err(_)) => {
            let mut text = Vec::new();
            messages.read_to_end(&mut text).map_err(at(&path))?;
            let text = String::from_utf8_lossy(&text);
            plain(mounts::failure_in(&text).unwrap_or("the mount did not start: add --foreground to see why"))
        }
        Err(_) => plain(format!("the mount does not answer yet: see \"hf status\" and {}", path.display())),
    }
}

/// Serves the mount in this process. If it does not start, its settings go back to the `known` ones.
async fn serve(home: &Home, account: &Account, mount: &Mount, known: Option<&Mount>) -> Result<()> {
    let state = mounts::state_directory(home, &mount.directory);
    let Some(_lock) = take_over(&state, LOCK_TIMEOUT).await? else {
        return plain(format!(
            "another hf process is serving {}: see \"hf status\"",
            mount.directory.display()
        ));
    };
    let is_missing =
        |path: &&Path| path.symlink_metadata().is_err_and(|error| error.kind() == ErrorKind::NotFound);
    let created: Vec<&Path> = mount.directory.ancestors().take_while(is_missing).collect();
    let was_ready = AtomicBool::new(false);
    let result = run(home, account, mount, &was_ready).await;
    let is_remembered = mounts::settings_path(home, &mount.directory).exists();
    if !was_ready.load(Ordering::Relaxed) {
        for directory in created {
            let _may_be_missing_or_in_use = fs::remove_dir(directory);
        }
        match known {
            None => {
                return result.and(removal::remove_state(home, &state).await.map(|removal| report(&removal)));
            }
            Some(known) if known != mount && is_remembered => return result.and(known.save(home)),
            Some(_) => {}
        }
    }
    result?;
    let is_new_login = home.account().is_ok_and(|now| now.device != account.device && mount.belongs_to(&now));
    if is_new_login && is_remembered {
        // The earlier login may be revoked, so start again with the new one.
        return Err(at("cannot restart the mount")(mount.command(home, true)?.exec()));
    }
    Ok(())
}

async fn run(home: &Home, account: &Account, mount: &Mount, was_ready: &AtomicBool) -> Result<()> {
    let directory = &mount.directory;
    // Saved before any file appears, so that "hf sync add" already refuses the folder.
    mount.save(home)?;
    let signal = process::stop_signal().map_err(at("cannot handle signals"))?;
    let stop = async {
        tokio::select! {
            () = signal => {}
            () = until_outdated(home, account, directory) => {}
        }
    };
    let ready = || {
        was_ready.store(true, Ordering::Relaxed);
        // The reader may have gone.
        let _unread = writeln!(std::io::stdout(), "ready");
        confirm!("Serving {} at {}{}", mount.contents(), directory.display(), access(mount));
    };
    let options = fuse::Options {
        directory: directory.clone(),
        space: mount.space.clone(),
        state: mounts::state_directory(home, directory),
        cache_bytes: mount.cache_bytes,
        read_only: mount.read_only,
        allow_other: mount.allow_other,
        fsync_to_server: mount.fsync_to_server,
        unsent: mounts::unsent_directory(home),
        pause: fuse::Pause(mounts::pause_marker(home)),
    };
    let api = crate::connect(home, false)?.api;
    tokio::spawn(follow_limits(Database::open(home)?, api.clone()));
    fuse::run(api, options, ready, stop).await
}

/// Applies the changes that `hf sync limit` makes. Never returns.
async fn follow_limits(database: Database, api: Api) {
    loop {
        sleep(SETTINGS_POLL).await;
        if let Ok(rates) = database.limits() {
            api.limits().set(&rates);
        }
    }
}

/// Ends when the mount is no longer remembered, or the device has logged out or in again.
async fn until_outdated(home: &Home, account: &Account, directory: &Path) {
    let settings = mounts::settings_path(home, directory);
    let is_other = |now: Account| !now.has_secret() || now.device != account.device;
    // A file that cannot be read for a moment is no reason to unmount.
    while settings.try_exists().unwrap_or(true) && !home.last_account().ok().flatten().is_some_and(is_other) {
        sleep(SETTINGS_POLL).await;
    }
}

/// Like [`lock`], but ends a process that only finishes its uploads.
async fn take_over(state: &Path, limit: Duration) -> Result<Option<File>> {
    let deadline = Instant::now() + limit;
    loop {
        let taken = lock(state, LOCK_POLL).await?;
        if taken.is_some() || Instant::now() > deadline {
            return Ok(taken);
        }
        fuse::hand_over(state);
    }
}

/// Takes the lock that a mount's process holds. `None` if it is not released within `limit`.
async fn lock(state: &Path, limit: Duration) -> Result<Option<File>> {
    let (path, deadline) = (state.join(mounts::PROCESS_LOCK), Instant::now() + limit);
    let file = File::options().create(true).truncate(false).write(true).open(&path).map_err(at(&path))?;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(Some(file)),
            Err(TryLockError::WouldBlock) if Instant::now() > deadline => return Ok(None),
            Err(TryLockError::WouldBlock) => sleep(LOCK_POLL).await,
            Err(TryLockError::Error(error)) => return Err(at(&path)(error)),
        }
    }
}

pub fn state_of(path: &Path) -> Result<String> {
    fuse::state_of(path).map(|state| state.to_string())
}

pub(super) fn status(state: &Path) -> Result<Option<Running>> {
    Ok(fuse::status(state)?.map(|status| Running {
        online: status.online,
        paused: status.paused,
        is_unmounted: status.is_unmounted,
        cached_bytes: status.cached_bytes,
        pinned_bytes: status.pinned_bytes,
        pending_pins: status.pending_pins,
        pending_changes: status.pending_changes,
        pending_bytes: status.pending_bytes,
        refused_changes: status.refused_changes,
        pending: status.pending.into_iter().map(|change| (change.path, change.error)).collect(),
        problem: status.problem,
        copies: status.copies,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::{AnyCommand, Args, Command, MountCommand};
    use clap::Parser;
    use std::ffi::OsStr;

    fn options<'a>(arguments: impl IntoIterator<Item = &'a OsStr>) -> MountOptions {
        let parsed = Args::parse_from([OsStr::new("hf")].into_iter().chain(arguments)).command;
        let AnyCommand::Client(Command::Mounts(MountCommand::Mount { options, .. })) = parsed else {
            panic!("not a mount command");
        };
        options
    }

    #[test]
    fn options_are_remembered_and_passed_on_at_a_restart() {
        let directory = tempfile::tempdir().unwrap();
        let home = Home::open(Some(directory.path().to_owned())).unwrap();
        let settings = |on: bool| Mount {
            directory: "/cloud".into(),
            space: None,
            cache_bytes: if on { 1 << 30 } else { 2 << 30 },
            read_only: on,
            allow_other: on,
            fsync_to_server: on,
            user: String::new(),
            fingerprint: String::new(),
        };
        for on in [false, true] {
            assert_eq!(
                with_options(settings(on), &options(["mount", "/cloud"].map(OsStr::new))),
                settings(on)
            );
            let command = settings(on).command(&home, true).unwrap();
            assert_eq!(with_options(settings(!on), &options(command.get_args())), settings(on));
        }
    }
}
