//! Starts, serves and removes mounts.

use super::{Running, contents};
use crate::saying::confirm;
use holdfast_client_api::Account;
use holdfast_client_daemon::{
    control,
    database::Database,
    folders,
    home::Home,
    mounts::{self, Mount},
};
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_client_mount as fuse;
pub use holdfast_client_mount::set_pinned;
use holdfast_client_platform::{fs as private, process};
use std::{
    fs::{self, File, TryLockError},
    io::{BufRead, BufReader, ErrorKind, Read, Seek, SeekFrom, Write},
    os::unix::process::CommandExt,
    path::Path,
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

/// How often a mount checks that it is still remembered and that the login is the same.
const SETTINGS_POLL: Duration = Duration::from_secs(1);

pub async fn mount(
    home: &Home,
    directory: &Path,
    space: Option<&str>,
    cache_bytes: Option<u64>,
    foreground: bool,
) -> Result<()> {
    let (account, directory) = (home.account()?, folders::resolve(directory)?);
    refuse_place(home, &directory)?;
    let mut known = mounts::list(home)?.into_iter().find(|known| known.directory == directory);
    if known.take_if(|known| !known.belongs_to(&account)).is_some() {
        unmount(home, &directory, true).await?;
    }
    let mount = Mount {
        directory,
        space: space.map(str::to_owned),
        cache_bytes: cache_bytes
            .or(known.as_ref().map(|known| known.cache_bytes))
            .unwrap_or(CACHE_BYTES_DEFAULT),
        user: account.user.clone(),
        fingerprint: account.fingerprint()?.to_string(),
    };
    let (shown, state) = (mount.directory.display(), mounts::state_directory(home, &mount.directory));
    if let Some(known) = &known {
        if known.space != mount.space {
            return plain(format!("{shown} is the mount of {}: run \"hf unmount\" first", contents(known)));
        }
        if fuse::is_mounted(&mount.directory) && matches!(fuse::status(&state), Ok(Some(_))) {
            if *known != mount || foreground {
                return plain(format!("{shown} is already mounted: run \"hf unmount\" first"));
            }
            confirm!("{shown} is already mounted, read-only");
            return Ok(());
        }
    } else if fuse::is_mounted(&mount.directory) {
        return plain(format!(
            "{shown} is mounted with another HF_HOME: unmount it there, or choose another folder"
        ));
    } else {
        // It may hold the cached files of another account.
        mounts::remove_leftover(&state)?;
    }
    private::create_private_directory(&state).map_err(at(&state))?;
    if foreground {
        return serve(home, &account, &mount, known.is_some()).await;
    }
    start(home, &mount).await?;
    confirm!(
        "Mounted {} at {shown}. The mount is read-only, and files are downloaded when they are read",
        contents(&mount)
    );
    Ok(())
}

fn refuse_place(home: &Home, directory: &Path) -> Result<()> {
    let shown = directory.display();
    if directory.to_str().is_none() {
        return plain(format!("cannot mount at {shown}: the path is not UTF-8 text. Choose another folder"));
    }
    let mut taken = vec![("hf's state directory (HF_HOME)", folders::resolve(home.path())?)];
    for root in Database::open(home)?.roots()? {
        taken.extend([root.real_directory(), root.directory].map(|path| ("the synced folder", path)));
    }
    let others = mounts::list(home)?.into_iter().filter(|other| other.directory != directory);
    taken.extend(others.map(|other| ("the mount", other.directory)));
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
            let reason = text.lines().rev().find_map(|line| line.strip_prefix("hf: "));
            plain(reason.unwrap_or("the mount did not start: add --foreground to see why"))
        }
        Err(_) => plain(format!("the mount does not answer yet: see \"hf status\" and {}", path.display())),
    }
}

/// Serves the mount in this process.
async fn serve(home: &Home, account: &Account, mount: &Mount, was_remembered: bool) -> Result<()> {
    let state = mounts::state_directory(home, &mount.directory);
    let Some(_lock) = lock(&state, LOCK_TIMEOUT).await? else {
        return plain(format!(
            "another hf process is serving {}: see \"hf status\"",
            mount.directory.display()
        ));
    };
    let was_ready = AtomicBool::new(false);
    let result = run(home, account, mount, &was_ready).await;
    if !was_remembered && !was_ready.load(Ordering::Relaxed) {
        let removed = fs::remove_dir_all(&state).map_err(at(&state));
        return result.and(removed);
    }
    result?;
    let is_new_login = home.account().is_ok_and(|now| now.device != account.device && mount.belongs_to(&now));
    if is_new_login && mounts::settings_path(home, &mount.directory).exists() {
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
        confirm!("Serving {} at {}, read-only", contents(mount), directory.display());
    };
    let options = fuse::Options {
        directory: directory.clone(),
        space: mount.space.clone(),
        state: mounts::state_directory(home, directory),
        cache_bytes: mount.cache_bytes,
    };
    let api = crate::connect(home, false)?.api;
    fuse::run(api, options, ready, stop).await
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

/// Unmounts, waits for the mount's process to end, and removes the state directory.
pub async fn unmount(home: &Home, directory: &Path, force: bool) -> Result<()> {
    // A remembered path may lead elsewhere by now, if a folder above it was replaced by a link.
    let is_remembered = mounts::state_directory(home, directory).exists();
    let directory = if is_remembered { directory.to_owned() } else { folders::resolve(directory)? };
    let state = mounts::state_directory(home, &directory);
    if !state.exists() {
        return plain(format!("{} is not a mount: \"hf mount\" lists them", directory.display()));
    }
    // The process may unmount by itself at the same time.
    if let Err(error) = fuse::unmount(&directory, force)
        && fuse::is_mounted(&directory)
    {
        return Err(error);
    }
    let settings = mounts::settings_path(home, &directory);
    if let Err(error) = fs::remove_file(&settings)
        && error.kind() != ErrorKind::NotFound
    {
        return Err(at(&settings)(error));
    }
    let Some(_lock) = lock(&state, STOP_TIMEOUT).await? else {
        return plain(format!(
            "the process of {} has not ended, so its cache is still there: run \"hf unmount\" again",
            directory.display()
        ));
    };
    fs::remove_dir_all(&state).map_err(at(&state))?;
    state.parent().map_or(Ok(()), private::sync_directory).map_err(at(&state))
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
        cached_bytes: status.cached_bytes,
        pinned_bytes: status.pinned_bytes,
        pending_pins: status.pending_pins,
        problem: status.problem,
    }))
}
