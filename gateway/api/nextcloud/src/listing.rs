//! Reads a whole folder, so that no entry is missed that was there the whole time.

use crate::{
    Session,
    error::{Result, fail},
    tree::Place,
};
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::admission::Work;
use holdfast_gateway_files::{Entry, EntryChange, Listing, Space};
use hyper::StatusCode;
use std::collections::HashMap;

const PAGE: u32 = 1000;

/// Entries of one folder. They are held in memory until the response is sent.
const ENTRIES_MAX: usize = 250_000;

/// The memory of an entry, besides the two copies of its folder's path.
const ENTRY_BYTES: u64 = 400;

/// Pages of changes that are read before the space counts as too busy.
const CHANGE_PAGES_MAX: usize = 200;

/// The entries of a folder, by name. If a file and a folder have the same name, which S3 allows, it has only the folder.
pub(crate) async fn list_whole_folder(session: &Session, folder: &Place) -> Result<Vec<Entry>> {
    let (space, path) = (folder.space(), folder.path.as_slice());
    let Listing { mut entries, mut after, cursor, directory } =
        space.list_directory(path, Vec::new(), PAGE).await?;
    let is_one_read = after.is_none();
    if !is_one_read {
        let totals = folder.space().stat_preferring_folder(path).await?.and_then(|entry| entry.folder);
        let count = totals.map_or(u64::MAX, |totals| totals.files + totals.folders).min(ENTRIES_MAX as u64);
        session.admit(Work::Memory(count * (ENTRY_BYTES + 2 * folder.shown.len() as u64))).await?;
    }
    while let Some(start) = after {
        let page = space.list_directory(path, start, PAGE).await?;
        if page.directory != directory {
            return changing();
        }
        entries.extend(page.entries);
        if entries.len() > ENTRIES_MAX {
            let message = format!(
                "an app can list at most {ENTRIES_MAX} entries in a folder: move some into subfolders"
            );
            return fail(StatusCode::FORBIDDEN, message);
        }
        after = page.after;
    }
    if !is_one_read {
        entries = catch_up(space, directory, entries, cursor).await?;
    }
    entries.sort_by(|one, other| (&one.name, one.file.is_some()).cmp(&(&other.name, other.file.is_some())));
    entries.dedup_by(|later, first| later.name == first.name);
    Ok(entries)
}

/// Applies the changes since the first page. An entry that was renamed meanwhile can be on no page, or on two.
async fn catch_up(
    space: &Space,
    directory: NodeId,
    entries: Vec<Entry>,
    mut cursor: u64,
) -> Result<Vec<Entry>> {
    let mut entries: HashMap<NodeId, Entry> = entries.into_iter().map(|entry| (entry.node, entry)).collect();
    for _ in 0..CHANGE_PAGES_MAX {
        let page = space.changes(cursor, PAGE).await?;
        if page.lost {
            break;
        }
        for change in page.changes {
            match change {
                EntryChange::Updated(entry) | EntryChange::Moved(entry) => {
                    match entry.parent.or(page.root) == Some(directory) {
                        true => entries.insert(entry.node, entry),
                        false => entries.remove(&entry.node),
                    };
                }
                EntryChange::Removed(node) | EntryChange::Left(node) => drop(entries.remove(&node)),
                // A later change says where it is.
                EntryChange::MovedAgain(_) => {}
            }
        }
        if page.next >= page.head {
            return Ok(entries.into_values().collect());
        }
        cursor = page.next;
    }
    changing()
}

fn changing<T>() -> Result<T> {
    fail(StatusCode::SERVICE_UNAVAILABLE, "the folder changed while it was being listed: try again")
}
