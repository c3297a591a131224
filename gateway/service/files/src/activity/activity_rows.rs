//! Turns journal events into the rows of the activity feed: one for a save, and one for an action on a folder.

use holdfast_core::file_names::{is_program_litter, is_temporary};
use holdfast_meta_raft_machine::activity::{DetailedEvent, EventKind};
use std::collections::{HashMap, HashSet};

pub(crate) struct Row {
    pub(crate) of: DetailedEvent,
    /// The files that a folder's row stands for.
    pub(crate) files: u64,
}

/// What an action does to a folder and to its content alike.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Effect {
    Adds,
    Restores,
    Deletes,
}

/// An action, its effect and a folder's key.
type Group<'a> = (u64, Effect, &'a [u8]);

fn effect(of: &DetailedEvent) -> Option<Effect> {
    match of.event.kind {
        EventKind::Saved | EventKind::DirectoryCreated => {
            Some(if of.restores { Effect::Restores } else { Effect::Adds })
        }
        EventKind::Deleted | EventKind::DirectoryRemoved => Some(Effect::Deletes),
        EventKind::Moved => None,
    }
}

fn is_folder(of: &DetailedEvent) -> bool {
    of.event.key.ends_with(b"/")
}

/// Empty for a folder.
fn file_name(key: &[u8]) -> &[u8] {
    key.rsplit(|byte| *byte == b'/').next().unwrap_or_default()
}

/// Whether a file has a name that a program uses for itself.
fn is_scratch(key: &[u8]) -> bool {
    let name = file_name(key);
    !name.is_empty() && (is_program_litter(name) || is_temporary(name))
}

/// Leaves out the steps by which programs save a file. Events are newest first.
fn without_save_steps(events: &[DetailedEvent]) -> Vec<&DetailedEvent> {
    // Files that a commit ends by saving, and files that later came back from a temporary name.
    let (mut saved, mut returned, mut kept) = (HashSet::new(), HashSet::new(), Vec::new());
    for of in events {
        let (node, to_scratch) = (of.node.0, is_scratch(&of.event.key));
        let is_saved = of.action.is_some() && saved.contains(&(of.index, node));
        let is_step = match of.event.kind {
            EventKind::Saved if !of.restores => {
                saved.insert((of.index, node));
                to_scratch
            }
            EventKind::Saved if is_saved => {
                returned.insert(node);
                true
            }
            EventKind::Saved => to_scratch,
            EventKind::Deleted => returned.remove(&node) || to_scratch,
            EventKind::Moved if of.from.as_deref().is_some_and(is_scratch) => {
                if is_saved {
                    returned.insert(node);
                }
                is_saved || to_scratch
            }
            EventKind::Moved => to_scratch && returned.remove(&node),
            EventKind::DirectoryCreated | EventKind::DirectoryRemoved => false,
        };
        if !is_step {
            kept.push(of);
        }
    }
    kept
}

/// The outermost folder, at or above an event's key, to which the same action did the same.
fn group_of<'a>(of: &'a DetailedEvent, folders: &HashSet<Group<'a>>) -> Option<Group<'a>> {
    let (action, effect, key) = (of.action?, effect(of)?, of.event.key.as_slice());
    let mut above = (0..key.len()).filter(|end| key[*end] == b'/').map(|end| (action, effect, &key[..=end]));
    above.find(|group| folders.contains(group))
}

/// The rows for events, both newest first.
pub(crate) fn rows(events: &[DetailedEvent]) -> Vec<Row> {
    let events = without_save_steps(events);
    let folders = events.iter().copied().filter(|of| is_folder(of));
    let folders: HashSet<Group<'_>> =
        folders.filter_map(|of| Some((of.action?, effect(of)?, of.event.key.as_slice()))).collect();
    let mut files = HashMap::<Group<'_>, HashSet<u64>>::new();
    for of in events.iter().copied().filter(|of| !is_folder(of)) {
        if let Some(group) = group_of(of, &folders) {
            files.entry(group).or_default().insert(of.node.0);
        }
    }
    let row = |of: &DetailedEvent, files: usize| Row { of: of.clone(), files: files as u64 };
    let mut rows = Vec::new();
    for of in events.iter().copied() {
        match group_of(of, &folders).map(|group| (group, files.get(&group).map_or(0, HashSet::len))) {
            // One file that is uploaded together with its folders is still named.
            None | Some(((_, Effect::Adds, _), 1)) => rows.push(row(of, 0)),
            Some(((_, _, folder), count)) if folder == of.event.key.as_slice() => rows.push(row(of, count)),
            Some(_) => {}
        }
    }
    rows
}
