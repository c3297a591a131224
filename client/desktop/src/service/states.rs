//! The state of single files and folders, their icons, and what can be done with them. Every function blocks.
//!
//! A file is never shown as synced unless the server has its present content.

use super::{
    Item, Kind,
    actions::Action,
    monitor::{Fix, Folder},
    mounted, view,
};
use holdfast_client_daemon::{database::Root, folders::open_disk};
use holdfast_client_engine::{
    error::{Result, at, plain},
    state::shown,
    store::view::Status,
    system::{Class, Stat},
};
use holdfast_client_sync::is_marked;
use serde::Serialize;
use std::collections::{BTreeMap, HashSet};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Synced,
    Syncing,
    /// It is not synced, or may not be, and syncing is paused, offline or stopped.
    Waiting,
    Problem,
    Ignored,
    // The states in a mount.
    Online,
    Cached,
    Pinned,
    Uploading,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Description {
    pub state: State,
    pub emblem: Option<&'static str>,
    pub actions: Vec<Action>,
}

/// The entries of one folder that have trouble or unsent changes, in themselves or further down.
struct Marks<'a> {
    folder: &'a Folder,
    /// The folder's path with a slash, or nothing.
    prefix: String,
    problems: HashSet<&'a str>,
    copies: HashSet<&'a str>,
    uploads: HashSet<&'a str>,
}

impl<'a> Marks<'a> {
    fn new(folder: &'a Folder, names: &[Vec<u8>]) -> Self {
        let prefix = if names.is_empty() { String::new() } else { shown(names) + "/" };
        let first = |path: &'a String| path.strip_prefix(&prefix)?.split('/').next();
        let problems = folder.shown.problems.keys().filter_map(first).collect();
        let copies = folder.shown.copies.iter().filter_map(first).collect();
        let uploads = folder.transfers.iter().filter_map(|transfer| first(&transfer.path)).collect();
        Self { folder, prefix, problems, copies, uploads }
    }

    fn is_working(&self) -> bool {
        ["synced", "syncing", "problems"].contains(&self.folder.shown.state.as_str())
    }

    fn synced_state(&self, name: &str, is_folder: bool, status: Status) -> State {
        // After any other stop, the server may have lost the space.
        let is_resting = ["paused", "offline"].contains(&self.folder.shown.state.as_str())
            || self.folder.fix == Some(Fix::Start);
        match status {
            _ if self.problems.contains(name) => State::Problem,
            Status::Ignored => State::Ignored,
            // Only a working daemon records a change deep inside a folder.
            Status::Synced if self.is_working() || is_resting && !is_folder => State::Synced,
            Status::Unsynced if self.is_working() => State::Syncing,
            Status::Synced | Status::Unsynced => State::Waiting,
        }
    }

    fn describe(&self, name: &str, is_folder: bool, state: State) -> Description {
        let is_conflict = is_marked(name.as_bytes())
            || state == State::Problem && self.folder.shown.is_held(&format!("{}{name}", self.prefix));
        let has_trouble = is_conflict || self.problems.contains(name) || self.copies.contains(name);
        let is_uploading = state == State::Uploading
            || [State::Online, State::Pinned].contains(&state) && self.uploads.contains(name);
        let look = match (has_trouble && state != State::Ignored, is_uploading) {
            (true, _) => State::Problem,
            (false, true) if self.is_working() => State::Uploading,
            (false, true) => State::Waiting,
            (false, false) => state,
        };
        let mut actions = actions(self.folder, is_folder, state);
        actions.extend((is_conflict && state != State::Ignored).then_some(Action::Resolve));
        Description { state, emblem: emblem(look), actions }
    }
}

fn emblem(state: State) -> Option<&'static str> {
    Some(match state {
        State::Synced => "holdfast-synced",
        State::Syncing | State::Uploading => "holdfast-syncing",
        State::Waiting => "holdfast-waiting",
        State::Problem => "holdfast-problem",
        State::Online => "holdfast-online",
        State::Cached => "holdfast-cached",
        State::Pinned => "holdfast-pinned",
        State::Ignored => return None,
    })
}

fn actions(folder: &Folder, is_folder: bool, state: State) -> Vec<Action> {
    let (is_shared, is_mount) = (state != State::Ignored, matches!(folder.place.kind, Kind::Mount(_)));
    let offered = [
        (Action::CopyLink, is_shared),
        (Action::Share, is_shared),
        (Action::Versions, is_shared && !is_folder),
        (Action::Open, is_shared),
        (Action::KeepOffline, is_mount && state != State::Pinned),
        (Action::FreeSpace, is_mount && (is_folder || [State::Cached, State::Pinned].contains(&state))),
    ];
    offered.into_iter().filter_map(|(action, is_offered)| is_offered.then_some(action)).collect()
}

/// The synced folder or the mount point itself.
pub fn of_top(folder: &Folder) -> Description {
    let look = match folder.shown.state.as_str() {
        "synced" if !folder.shown.asks => State::Synced,
        "syncing" if !folder.shown.asks => State::Syncing,
        "paused" | "offline" => State::Waiting,
        _ if folder.fix == Some(Fix::Start) => State::Waiting,
        _ => State::Problem,
    };
    let state = match &folder.place.kind {
        Kind::Synced(_) => look,
        Kind::Mount(_) => {
            mounted::state(&Item { place: folder.place.clone(), names: Vec::new() }).unwrap_or(look)
        }
    };
    let mut actions = actions(folder, true, state);
    if matches!(&folder.place.kind, Kind::Mount(mount) if mount.space.is_none()) {
        actions.retain(|action| [Action::KeepOffline, Action::FreeSpace].contains(action));
    }
    let look = if look == State::Synced { state } else { look };
    Description {
        state,
        emblem: emblem(if folder.shown.copies.is_empty() { look } else { State::Problem }),
        actions,
    }
}

fn of_synced(
    root: &Root,
    marks: &Marks<'_>,
    above: &[Vec<u8>],
    entries: &[(Vec<u8>, Stat)],
) -> BTreeMap<String, Description> {
    // A folder that was just added has no database yet.
    let statuses = view(root).and_then(|view| view.statuses(above, entries)).unwrap_or_else(|error| {
        tracing::debug!(%error, "cannot read a folder's database");
        vec![Status::Unsynced; entries.len()]
    });
    let describe = |((name, stat), status): (&(Vec<u8>, Stat), Status)| {
        let (name, is_folder) = (String::from_utf8_lossy(name).into_owned(), stat.class == Class::Directory);
        let description = marks.describe(&name, is_folder, marks.synced_state(&name, is_folder, status));
        (name, description)
    };
    entries.iter().zip(statuses).map(describe).collect()
}

/// The entries of the subfolder `names`, except those whose names are not UTF-8.
///
/// # Errors
/// If it cannot be listed.
pub fn of_children(folder: &Folder, names: &[Vec<u8>]) -> Result<BTreeMap<String, Description>> {
    let marks = Marks::new(folder, names);
    let Kind::Synced(root) = &folder.place.kind else {
        let children = mounted::children(&Item { place: folder.place.clone(), names: names.to_vec() })?;
        let describe = |(name, is_folder, state): (String, _, _)| {
            (name.clone(), marks.describe(&name, is_folder, state))
        };
        return Ok(children.into_iter().map(describe).collect());
    };
    if is_internal(names) {
        return Ok(BTreeMap::new());
    }
    let entries = open_disk(&root.directory)?.entries(names).map_err(at(shown(names)))?;
    let entries: Vec<_> = entries.flatten().filter(|(name, _)| str::from_utf8(name).is_ok()).collect();
    Ok(of_synced(root, &marks, names, &entries))
}

fn is_internal(names: &[Vec<u8>]) -> bool {
    names.first().is_some_and(|first| first == holdfast_client_engine::disk::INTERNAL)
}

/// # Errors
/// If the item does not exist, or its mount is not running.
pub fn of_item(folder: &Folder, item: &Item) -> Result<Description> {
    let Some((name, above)) = item.names.split_last() else { return Ok(of_top(folder)) };
    let (marks, text) = (Marks::new(folder, above), String::from_utf8_lossy(name));
    let Kind::Synced(root) = &folder.place.kind else {
        return Ok(marks.describe(&text, item.path().is_dir(), mounted::state(item)?));
    };
    if is_internal(&item.names) {
        return Ok(marks.describe(&text, true, State::Ignored));
    }
    let stat = open_disk(&root.directory)?.stat(&item.names).map_err(at(item.path()))?;
    let found =
        stat.and_then(|stat| of_synced(root, &marks, above, &[(name.clone(), stat)]).into_values().next());
    found.map_or_else(|| plain(format!("{} does not exist", item.path().display())), Ok)
}
