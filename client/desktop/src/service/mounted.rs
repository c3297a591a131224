//! Asks a mount's process, and puts its answers into the terms of synced folders. Every function blocks.

use super::{
    Item, Place,
    monitor::{Cache, Fix, Folder},
    states::State,
};
use holdfast_client_daemon::{Shown, mounts};
use holdfast_client_engine::{
    error::{Result, plain},
    store::view::{Direction, Known, Transfer},
};
use holdfast_client_mount::{self as mount, FileState, Status};

impl Place {
    fn state_directory(&self) -> std::path::PathBuf {
        mounts::state_directory(&self.home, &self.directory)
    }
}

/// While `may_be_starting`, a mount without a process does not count as stopped.
pub fn folder(place: Place, may_be_starting: bool) -> Folder {
    let mut folder = Folder::new(place, Shown::default());
    match mount::status(&folder.place.state_directory()) {
        Ok(Some(status)) if !status.is_unmounted => describe(&mut folder, status),
        Ok(None) | Err(_) if may_be_starting => "syncing".clone_into(&mut folder.shown.state),
        Ok(_) | Err(_) => {
            "stopped".clone_into(&mut folder.shown.state);
            folder.shown.reason =
                Some("it is not mounted, and may have files that are not uploaded".to_owned());
            folder.fix = Some(Fix::Mount);
        }
    }
    folder.shown.directory = folder.place.directory.display().to_string();
    folder.shown.space.clone_from(&folder.shown.directory);
    folder
}

fn describe(folder: &mut Folder, status: Status) {
    let files_left = status.pending_changes + status.pending_pins;
    let state = if status.paused {
        "paused"
    } else if !status.online {
        // Offline with a problem means that the server answers but rejects the device.
        if status.problem.is_some() { "stopped" } else { "offline" }
    } else if files_left > status.refused_changes {
        "syncing"
    } else if status.refused_changes > 0 || status.problem.is_some() {
        "problems"
    } else {
        "synced"
    };
    let (refused, waiting): (Vec<_>, Vec<_>) =
        status.pending.into_iter().partition(|change| change.error.is_some());
    let upload = |path| Transfer { path, direction: Direction::Upload, bytes: None };
    folder.transfers = waiting.into_iter().map(|change| upload(change.path)).collect();
    let Status { cached_bytes, pinned_bytes, cache_limit: limit_bytes, .. } = status;
    folder.cache = Some(Cache { cached_bytes, pinned_bytes, limit_bytes });
    folder.shown = Shown {
        state: state.to_owned(),
        problems: refused.into_iter().filter_map(|change| Some((change.path, change.error?))).collect(),
        reason: status.problem,
        files_left,
        bytes_left: status.pending_bytes,
        sent: status.traffic.0,
        received: status.traffic.1,
        copies: status.copies,
        ..Shown::default()
    };
}

fn convert(state: FileState) -> State {
    match state {
        FileState::Online => State::Online,
        FileState::Cached => State::Cached,
        FileState::Pinned => State::Pinned,
        FileState::Uploading => State::Uploading,
    }
}

/// The mount point of a stopped mount is an ordinary folder.
fn running(item: &Item) -> Result<std::path::PathBuf> {
    match mount::is_mounted(&item.place.directory) {
        true => Ok(item.place.state_directory()),
        false => plain(format!("{} is not mounted: see \"hf status\"", item.place.directory.display())),
    }
}

pub fn state(item: &Item) -> Result<State> {
    running(item).and_then(|_| mount::state_of(&item.path())).map(convert)
}

/// The name of each entry, whether it is a folder, and its state.
pub fn children(folder: &Item) -> Result<Vec<(String, bool, State)>> {
    let children = mount::children(&running(folder)?, &folder.path())?;
    Ok(children.into_iter().map(|child| (child.name, child.is_folder, convert(child.state))).collect())
}

pub fn revision(folder: &Item) -> Result<u64> {
    mount::revision(&running(folder)?, &folder.path())
}

pub fn on_server(item: &Item) -> Result<Option<(String, Known)>> {
    mount::on_server(&running(item)?, &item.path())
}

pub fn keep_offline(item: &Item, keeps: bool) -> Result<()> {
    let (state, path) = (running(item)?, item.path());
    if keeps { mount::set_pinned(&path, true) } else { mount::free_space(&state, &path) }
}

pub fn retry(place: &Place) {
    mount::hurry(&place.state_directory());
}
