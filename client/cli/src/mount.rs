//! `hf mount`, `unmount`, `pin`, `unpin` and `state`, and the mounts in `hf status`.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(not(target_os = "linux"))]
mod unsupported;

use crate::{
    args::MountCommand,
    listing::Listing,
    place::whole,
    saying::{confirm, count, size},
};
use holdfast_client_daemon::{
    home::Home,
    mounts::{self, Mount},
};
use holdfast_client_engine::error::{Result, plain};
#[cfg(target_os = "linux")]
use linux as os;
use serde_json::{Value, json};
#[cfg(not(target_os = "linux"))]
use unsupported as os;

const NEEDS_LINUX: &str = "mounts need Linux. On this system, use \"hf sync add\" with --without, or WebDAV";

/// What the process of a mount reports.
#[derive(Default)]
struct Running {
    online: bool,
    cached_bytes: u64,
    pinned_bytes: u64,
    pending_pins: u64,
    problem: Option<String>,
}

/// One mount in a listing.
pub struct Row {
    pub text: String,
    pub json: Value,
}

pub async fn run(home: &Home, command: MountCommand) -> Result<()> {
    if !cfg!(target_os = "linux") {
        return plain(NEEDS_LINUX);
    }
    match command {
        MountCommand::Mount { directory: None, json, .. } => {
            let mut listing = Listing::new(json, "");
            rows(home)?.into_iter().for_each(|row| listing.row(&row.text, row.json));
            listing.finish("Nothing is mounted. Mount your files with \"hf mount LOCAL_FOLDER\"");
        }
        MountCommand::Mount { directory: Some(directory), space, cache_size, foreground, .. } => {
            os::mount(home, &directory, space.as_deref().map(whole), cache_size, foreground).await?;
        }
        MountCommand::Unmount { directory, force } => {
            os::unmount(home, &directory, force).await?;
            confirm!("Unmounted {} and removed its cache. The files stay on the server", directory.display());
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
        MountCommand::State { paths, json } => {
            let states = paths.iter().map(|path| os::state_of(path)).collect::<Result<Vec<_>>>()?;
            let mut listing = Listing::new(json, "STATE   PATH");
            for (path, state) in paths.iter().zip(states) {
                let path = path.display().to_string();
                listing.row(&format!("{state:<6}  {path}"), json!({ "path": path, "state": state }));
            }
            listing.finish("No path was given");
        }
    }
    Ok(())
}

/// The remembered mounts with their states. It needs no daemon.
pub fn rows(home: &Home) -> Result<Vec<Row>> {
    Ok(mounts::list(home)?.iter().map(|mount| row(home, mount)).collect())
}

fn row(home: &Home, mount: &Mount) -> Row {
    let directory = mount.directory.display().to_string();
    let (state, running) = match os::status(&mounts::state_directory(home, &mount.directory)) {
        Ok(Some(running)) => (if running.online { "online" } else { "offline" }, running),
        Ok(None) => ("stopped", Running::default()),
        Err(error) => ("stopped", Running { problem: Some(error.to_string()), ..Running::default() }),
    };
    let mut text = format!("{directory} -> {} mount {state}", contents(mount));
    let is_running = state != "stopped";
    if is_running {
        let [cached, limit, pinned] =
            [running.cached_bytes, mount.cache_bytes, running.pinned_bytes].map(size);
        text += &format!(", read-only, {cached} of {limit} cached, {pinned} pinned");
    } else {
        let space = mount.space.as_ref().map(|space| format!(" {space}")).unwrap_or_default();
        text += &format!(" (\"hf mount {directory}{space}\")");
    }
    if running.pending_pins > 0 {
        text += &format!(", {} to download", count(running.pending_pins, "pinned item"));
    }
    if let Some(problem) = &running.problem {
        text += &format!(": {problem}");
    }
    let json = json!({
        "directory": directory, "space": mount.space, "state": state, "read_only": true,
        "cache_limit": mount.cache_bytes, "cached_bytes": is_running.then_some(running.cached_bytes),
        "pinned_bytes": is_running.then_some(running.pinned_bytes),
        "pending_pins": is_running.then_some(running.pending_pins), "problem": running.problem,
    });
    Row { text, json }
}

fn contents(mount: &Mount) -> &str {
    mount.space.as_deref().unwrap_or("all spaces")
}
