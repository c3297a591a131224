//! `hf mount`, `unmount`, `pin` and `unpin`, and the mounts in `hf status`.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(not(target_os = "linux"))]
mod unsupported;

use crate::{
    args::MountCommand,
    listing::Listing,
    place::whole,
    saying::{confirm, count, say, size},
};
use holdfast_client_daemon::{
    home::Home,
    mounts::{self, Mount, Removal},
};
use holdfast_client_engine::error::{Result, plain};
use holdfast_core::text::in_one_line;
#[cfg(target_os = "linux")]
use linux as os;
use serde_json::{Value, json};
use std::{path::Path, time::Duration};
use tokio::time::{Instant, sleep};
#[cfg(not(target_os = "linux"))]
use unsupported as os;

const NEEDS_LINUX: &str = "mounts need Linux. On this system, use \"hf sync add\" with --without, or WebDAV";

/// How long a listing waits for the lock of a stopped mount, which another listing may hold.
const LISTING_LOCK_TIMEOUT: Duration = Duration::from_millis(500);

/// How often `hf sync wait` asks a mount, and how long the mount gets to retry refused changes.
const UPLOAD_POLL: Duration = Duration::from_millis(50);
const RETRY_TIMEOUT: Duration = Duration::from_secs(2);

/// What the process of a mount reports.
struct Running {
    online: bool,
    paused: bool,
    /// It only finishes its uploads.
    is_unmounted: bool,
    cached_bytes: u64,
    pinned_bytes: u64,
    pending_pins: u64,
    pending_changes: u64,
    pending_bytes: u64,
    refused_changes: u64,
    /// The first changes: the path, and the reason if the server refused it.
    pending: Vec<(String, Option<String>)>,
    problem: Option<String>,
    copies: Vec<String>,
}

/// One mount in a listing.
pub struct Row {
    /// The mount, and then its refused changes.
    pub lines: Vec<String>,
    pub json: Value,
    pub needs_attention: bool,
}

pub async fn run(home: &Home, command: MountCommand) -> Result<()> {
    if !cfg!(target_os = "linux") {
        return plain(NEEDS_LINUX);
    }
    match command {
        MountCommand::Mount { directory: None, json, .. } => {
            let mut listing = Listing::new(json, "");
            for row in rows(home).await? {
                if json {
                    listing.row("", row.json);
                } else {
                    row.lines.iter().for_each(|line| listing.row(line, Value::Null));
                }
            }
            listing.finish("Nothing is mounted. Mount your files with \"hf mount LOCAL_FOLDER\"");
            if !json {
                show_unsent(home);
            }
        }
        MountCommand::Mount { directory: Some(directory), space, options, .. } => {
            os::mount(home, &directory, space.as_deref().map(whole), &options).await?;
        }
        MountCommand::Unmount { directory, force, leftover, json } => {
            let removal = match leftover {
                true => os::remove_leftover(home, &directory).await?,
                false => os::unmount(home, &directory, force).await?,
            };
            if json {
                say!("{:#}", json!(removal));
            } else {
                confirm!(
                    "Unmounted {} and removed its cache. The files stay on the server",
                    directory.display()
                );
                report(&removal);
            }
        }
        MountCommand::Pin { paths } => {
            for path in paths {
                os::set_pinned(&path, true)?;
                confirm!("Pinned {}. It is downloaded in the background: see \"hf status\"", path.display());
            }
        }
        MountCommand::Unpin { paths } => {
            for path in paths {
                os::set_pinned(&path, false)?;
                confirm!("{} is no longer pinned", path.display());
            }
        }
    }
    Ok(())
}

/// The state of a path in any mount, also one of another state directory.
pub fn state_of(path: &Path) -> Result<String> {
    os::state_of(path)
}

fn report(removal: &Removal) {
    if let Some(notice) = removal.notice() {
        confirm!("{notice}");
    }
}

/// The folder with files that could not be uploaded, while it is not empty.
pub fn unsent(home: &Home) -> Option<String> {
    mounts::unsent_files(home).map(|directory| directory.display().to_string())
}

pub fn show_unsent(home: &Home) {
    if let Some(directory) = unsent(home) {
        say!(
            "Files that a mount could not upload are in {}. Copy what you need, and delete the rest",
            in_one_line(&directory)
        );
    }
}

/// The remembered mounts with their states. It needs no daemon.
pub async fn rows(home: &Home) -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    for (mount, state) in covered(home)? {
        rows.push(match os::status(&state) {
            Ok(Some(running)) => running_row(&mount, &running),
            Ok(None) => stopped_row(&mount, os::stopped_changes(&state, LISTING_LOCK_TIMEOUT).await),
            Err(error) => stopped_row(&mount, Err(error)),
        });
    }
    Ok(rows)
}

/// The mounts that a command covers, with their state directories.
fn covered(home: &Home) -> Result<Vec<(Mount, std::path::PathBuf)>> {
    let mut all = Vec::new();
    for home in home.covered() {
        let state = |mount: &Mount| mounts::state_directory(&home, &mount.directory);
        all.extend(mounts::list(&home)?.into_iter().map(|mount| (mount.clone(), state(&mount))));
    }
    Ok(all)
}

/// Waits until every mount has uploaded its changes. Returns whether there is any mount.
pub async fn wait_for_uploads(home: &Home, until: Instant) -> Result<bool> {
    let mounts = covered(home)?;
    for (mount, state) in &mounts {
        if let Some((changes, why)) = unsent_after_waiting(state, until).await? {
            let (shown, changes) = (mount.directory.display(), count(changes, "change"));
            return plain(format!("{shown} has {changes} not uploaded: {why}"));
        }
    }
    Ok(!mounts.is_empty())
}

/// The changes that a mount does not upload, and why.
async fn unsent_after_waiting(state: &Path, until: Instant) -> Result<Option<(u64, &'static str)>> {
    let (started, mut is_hurried) = (Instant::now(), false);
    loop {
        let (changes, why) = match os::status(state)? {
            None => match os::stopped_changes(state, LISTING_LOCK_TIMEOUT).await? {
                Some(changes) => (changes, Some("the mount is stopped. Start it with \"hf mount\"")),
                // It is starting or ending.
                None => (1, None),
            },
            Some(running) if running.paused => {
                (running.pending_changes, Some("syncing is paused: run \"hf sync resume\""))
            }
            Some(running) => {
                if running.pending_changes > 0 && !std::mem::replace(&mut is_hurried, true) {
                    os::hurry(state);
                }
                let is_stuck =
                    running.refused_changes >= running.pending_changes && started.elapsed() > RETRY_TIMEOUT;
                (
                    running.pending_changes,
                    is_stuck.then_some("the server refused the upload: see \"hf status\""),
                )
            }
        };
        let why = why.or((Instant::now() > until)
            .then_some("the time is up. Wait longer with --timeout, or see \"hf status\""));
        if changes == 0 || why.is_some() {
            return Ok(why.filter(|_| changes > 0).map(|why| (changes, why)));
        }
        sleep(UPLOAD_POLL).await;
    }
}

fn running_row(mount: &Mount, running: &Running) -> Row {
    let state = match (running.is_unmounted, running.online) {
        (true, _) => "stopped",
        (false, true) => "online",
        (false, false) => "offline",
    };
    let mut text = heading(mount, state);
    if running.is_unmounted {
        text += ", finishing its uploads";
    }
    if running.paused {
        text += ", paused until \"hf sync resume\"";
    }
    let [cached, limit, pinned] = [running.cached_bytes, mount.cache_bytes, running.pinned_bytes].map(size);
    text += &format!(", {cached} of {limit} cached, {pinned} pinned");
    if running.pending_pins > 0 {
        text += &format!(", {} to download", count(running.pending_pins, "pinned item"));
    }
    if running.pending_changes > 0 {
        let (changes, bytes) = (count(running.pending_changes, "change"), size(running.pending_bytes));
        text += &format!(", {changes} not uploaded yet ({bytes})");
    }
    if let Some(problem) = &running.problem {
        text += &format!(": {problem}");
    }
    let refused =
        running.pending.iter().filter_map(|(path, error)| Some(format!("    {path}: {}", error.as_ref()?)));
    let mut lines: Vec<String> = [text].into_iter().chain(refused).collect();
    if let more @ 1.. = running.refused_changes.saturating_sub(lines.len() as u64 - 1) {
        lines.push(format!("    and {}", count(more, "more refused change")));
    }
    if let copies @ 1.. = running.copies.len() as u64 {
        lines.push(format!("    {}: see \"hf conflicts\"", count(copies, "conflict")));
    }
    Row {
        lines,
        json: to_json(mount, state, Some(running), Some(running.pending_changes), running.problem.as_deref()),
        // Offline with a problem means that the server answers but rejects the device.
        needs_attention: running.is_unmounted
            || running.refused_changes > 0
            || !running.online && running.problem.is_some(),
    }
}

fn stopped_row(mount: &Mount, changes: Result<Option<u64>>) -> Row {
    let (changes, problem) = match changes {
        Ok(changes) => (changes, None),
        Err(error) => (None, Some(error.to_string())),
    };
    let mut text = heading(mount, "stopped");
    if let Some(changes @ 1..) = changes {
        text += &format!(", {} not uploaded yet", count(changes, "change"));
    }
    let space = mount.space.as_ref().map(|space| format!(" {space}")).unwrap_or_default();
    text += &format!(" (\"hf mount {}{space}\")", mount.directory.display());
    if let Some(problem) = &problem {
        text += &format!(": {problem}");
    }
    let json = to_json(mount, "stopped", None, changes, problem.as_deref());
    Row { lines: vec![text], json, needs_attention: true }
}

fn heading(mount: &Mount, state: &str) -> String {
    let options = [
        (mount.read_only, ", read-only"),
        (mount.allow_other, ", open to other users"),
        (mount.fsync_to_server, ", fsync to the server"),
    ];
    let options: String = options.into_iter().filter_map(|(is_set, text)| is_set.then_some(text)).collect();
    format!("{} -> {} mount {state}{options}", mount.directory.display(), mount.contents())
}

fn to_json(
    mount: &Mount,
    state: &str,
    running: Option<&Running>,
    pending_changes: Option<u64>,
    problem: Option<&str>,
) -> Value {
    let pending = running.into_iter().flat_map(|running| &running.pending);
    let pending: Vec<Value> = pending.map(|(path, error)| json!({ "path": path, "error": error })).collect();
    json!({
        "directory": mount.directory.display().to_string(), "space": mount.space, "state": state,
        "read_only": mount.read_only, "allow_other": mount.allow_other, "fsync": mount.fsync(),
        "cache_limit": mount.cache_bytes, "cached_bytes": running.map(|running| running.cached_bytes),
        "pinned_bytes": running.map(|running| running.pinned_bytes),
        "pending_pins": running.map(|running| running.pending_pins), "pending_changes": pending_changes,
        "pending_bytes": running.map(|running| running.pending_bytes),
        "refused_changes": running.map(|running| running.refused_changes), "pending": pending,
        "paused": running.map(|running| running.paused), "problem": problem,
        "copies": running.map(|running| &running.copies),
    })
}
