//! Removes mounts. A state directory may hold the only copy of a user's work, so only [`remove_state`] deletes one.

use super::{LOCK_TIMEOUT, STOP_TIMEOUT, lock};
use crate::saying::{confirm, count, size};
use holdfast_client_daemon::{
    folders,
    home::Home,
    mounts::{self, Removal},
};
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_client_mount as fuse;
use holdfast_client_platform::fs as private;
use holdfast_core::text::in_one_line;
use std::{fs, io::ErrorKind, path::Path, time::Duration};
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep},
};

const UPLOAD_POLL: Duration = Duration::from_millis(100);

/// The time that a mount gets to reconnect, or to retry refused changes.
const STALL_TIMEOUT: Duration = Duration::from_secs(2);

/// How long `--force` waits for uploads. A logout waits this long for each mount.
const FORCED_UPLOAD_TIMEOUT: Duration = Duration::from_secs(20);

/// Uploads what is left, unmounts, waits for the mount's process to end, and removes the state directory.
pub async fn unmount(home: &Home, directory: &Path, force: bool) -> Result<Removal> {
    // A remembered path may lead elsewhere by now, if a folder above it was replaced by a link.
    let is_remembered = mounts::state_directory(home, directory).exists();
    let directory = if is_remembered { directory.to_owned() } else { folders::resolve(directory)? };
    let state = mounts::state_directory(home, &directory);
    if !state.exists() {
        return plain(format!("{} is not a mount: \"hf mount\" lists them", directory.display()));
    }
    if let Err(error) = finish_uploads(&state, &directory, force).await
        && !force
    {
        return Err(error);
    }
    // The process may unmount by itself at the same time.
    if let Err(error) = fuse::unmount(&directory, force)
        && fuse::is_mounted(&directory)
    {
        return Err(error);
    }
    // Renamed and not deleted, so that the settings can be put back on a full disk.
    let settings = mounts::settings_path(home, &directory);
    let removed_settings = settings.with_extension("json.removed");
    if let Err(error) = fs::rename(&settings, &removed_settings)
        && error.kind() != ErrorKind::NotFound
    {
        return Err(at(&settings)(error));
    }
    let result = match lock(&state, STOP_TIMEOUT).await {
        Ok(Some(_lock)) => remove_state(home, &state).await,
        Ok(None) => plain(format!(
            "the process of {} has not ended, so its cache is still there: run \"hf unmount\" again",
            directory.display()
        )),
        Err(error) => Err(error),
    };
    if result.is_err() && mounts::may_hold_unsent(&state) {
        // The mount stays in "hf status", where its changes are counted.
        let _may_have_had_none = fs::rename(&removed_settings, &settings);
    }
    result
}

/// Waits until the server has all changes. Fails if they cannot be uploaded now.
async fn finish_uploads(state: &Path, directory: &Path, force: bool) -> Result<()> {
    let (shown, started) = (directory.display(), Instant::now());
    let (mut last_active, mut is_announced, mut may_be_in_use) = (started, false, !force);
    let mut reported = fuse::upload_now(state)?;
    while let Some(status) = reported {
        if status.has_unsaved_files && !force {
            return plain(format!(
                "{shown} is still saving files that the restored server lacks: see \"hf status\", and try again"
            ));
        }
        let is_done = status.pending_changes == 0 && !status.has_unsaved_files;
        if is_done || force && started.elapsed() > FORCED_UPLOAD_TIMEOUT {
            return Ok(());
        }
        if status.online && status.refused_changes < status.pending_changes {
            last_active = Instant::now();
            if !std::mem::replace(&mut is_announced, true) {
                let (changes, bytes) = (count(status.pending_changes, "change"), size(status.pending_bytes));
                confirm!("Uploading {changes} ({bytes}) before unmounting. Press Ctrl+C to keep the mount");
            }
        } else if last_active.elapsed() > STALL_TIMEOUT && !status.has_unsaved_files {
            return refuse(directory, status.pending_changes, &stall_reason(&status));
        }
        // A file that stays open for writing would keep this loop waiting without end.
        if started.elapsed() > STALL_TIMEOUT
            && std::mem::take(&mut may_be_in_use)
            && has_open_files(directory)
        {
            return plain(format!(
                "{shown} is in use: close the programs that use it, or unmount with --force"
            ));
        }
        // The demand overrides a pause only briefly, so that the pause holds again after Ctrl+C.
        sleep(if status.paused { UPLOAD_POLL * 10 } else { UPLOAD_POLL }).await;
        reported = if status.paused { fuse::upload_now(state)? } else { fuse::status(state)? };
    }
    match stopped_changes(state, LOCK_TIMEOUT).await? {
        Some(0) => Ok(()),
        Some(changes) => refuse(directory, changes, "the mount is stopped. Start it with \"hf mount\""),
        None => {
            plain(format!("the mount {shown} is starting or stopping: try again, or unmount with --force"))
        }
    }
}

fn stall_reason(status: &fuse::Status) -> String {
    if !status.online {
        let problem = status.problem.as_ref().map(|problem| format!(" ({problem})")).unwrap_or_default();
        return format!("the mount is offline{problem}. Try again when it is online");
    }
    let first = status.pending.iter().find_map(|change| Some((&change.path, change.error.as_ref()?)));
    let example = first.map(|(path, error)| format!(" ({path}: {error})")).unwrap_or_default();
    format!("the server refused the upload{example}. Fix the causes that \"hf status\" lists")
}

fn refuse(directory: &Path, changes: u64, reason: &str) -> Result<()> {
    plain(in_one_line(&format!(
        "{} has {} not uploaded: {reason}, or unmount with --force, which saves the changed files on this computer",
        directory.display(),
        count(changes, "change")
    )))
}

/// Whether a process that this user may inspect has a file open below `directory`.
fn has_open_files(directory: &Path) -> bool {
    let entries = |path: &Path| fs::read_dir(path).into_iter().flatten().flatten();
    entries(Path::new("/proc"))
        .flat_map(|process| entries(&process.path().join("fd")))
        .any(|descriptor| fs::read_link(descriptor.path()).is_ok_and(|file| file.starts_with(directory)))
}

/// The changes that a stopped mount has not uploaded. `None` if a process still has its lock after `limit`.
pub async fn stopped_changes(state: &Path, limit: Duration) -> Result<Option<u64>> {
    if !mounts::may_hold_unsent(state) {
        return Ok(Some(0));
    }
    let Some(_lock) = lock(state, limit).await? else { return Ok(None) };
    count_changes(state).await.map(Some)
}

async fn count_changes(state: &Path) -> Result<u64> {
    let state = state.to_owned();
    spawn_blocking(move || fuse::pending_changes(&state))
        .await
        .unwrap_or_else(|error| plain(error.to_string()))
}

/// Removes a state directory if it has no valid settings and no process.
pub async fn remove_leftover(home: &Home, state: &Path) -> Result<Removal> {
    let Some(_lock) = mounts::lock_leftover(state) else { return Ok(Removal::default()) };
    remove_state(home, state).await
}

/// Saves the unsent files, and then deletes the state directory. The caller holds the process lock, so no write can follow.
pub async fn remove_state(home: &Home, state: &Path) -> Result<Removal> {
    // The count is only for the message, so a failure must not prevent saving.
    let unsent_changes = count_changes(state).await.unwrap_or_default();
    let saved = fuse::save_unsent(state, &mounts::unsent_directory(home)).await.or_else(|error| {
        plain(format!("cannot save the files that are not uploaded, so {} is kept: {error}", state.display()))
    })?;
    fs::remove_dir_all(state).map_err(at(state))?;
    state.parent().map_or(Ok(()), private::sync_directory).map_err(at(state))?;
    Ok(Removal { unsent_changes, saved_in: saved.map(|folder| folder.display().to_string()) })
}
