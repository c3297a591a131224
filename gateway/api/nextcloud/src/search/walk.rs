//! Searches a scope by reading every entry in it.

use super::{Scope, is_listed, query::Depth, results::Results};
use crate::{
    Session,
    error::{Result, fail, if_found},
    item::Item,
    listing::list_whole_folder,
    propfind::mount_items,
    tree::Tree,
};
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_files::{Entry, EntryChange, is_space};
use hyper::StatusCode;
use std::time::{Duration, Instant};

const PAGE: u32 = 1000;

/// Files and folders that one search reads, and the time that it may take.
const ENTRIES_MAX: u64 = 500_000;
const TIME_MAX: Duration = Duration::from_secs(60);

/// Files and folders of plain S3 buckets that a search of the root includes, smallest bucket first. A person may own huge
/// buckets, which must not make every search fail. A search within a bucket always reads it.
const PLAIN_ENTRIES_MAX: u64 = 50_000;

/// Pages of changes, and changed results among them, that are read before a space counts as too busy.
const CHANGE_PAGES_MAX: usize = 50;
const CHANGED_RESULTS_MAX: usize = 200;

/// Patterns can be slow to match, so other requests get a turn after so many entries.
const ENTRIES_PER_TURN: u64 = 16;

struct Walk<'a> {
    session: &'a Session,
    tree: &'a mut Tree,
    scope: &'a Scope,
    results: &'a mut Results,
    entries: u64,
    started: Instant,
}

/// Offers everything in the scope to `results`. A folder is not found in itself, unless the depth is 0.
#[boxed]
pub(super) async fn search(
    session: &Session,
    tree: &mut Tree,
    scope: &Scope,
    results: &mut Results,
) -> Result<()> {
    let mut folders = match &scope.start {
        Some(start) => vec![start.clone()],
        None => tops(tree).await?,
    };
    for item in &folders {
        let is_mount = scope.start.is_none() && item.place.branch.mount.is_some();
        if scope.contains(item) && (is_mount || !item.is_folder() || scope.depth == Depth::Zero) {
            results.prepare(session, item.place.space(), vec![&item.entry]).await?;
            results.offer(item.clone());
        }
    }
    folders.retain(|item| match scope.depth {
        Depth::Zero => false,
        Depth::One => item.is_folder() && (scope.start.is_some() || item.place.branch.mount.is_none()),
        Depth::Infinity => item.is_folder(),
    });
    if scope.depth == Depth::Infinity {
        if scope.start.is_none() {
            drop_large_buckets(&mut folders);
        }
        check_entries(folders.iter().map(entries_in).sum())?;
    }
    let mut walk = Walk { session, tree, scope, results, entries: 0, started: Instant::now() };
    for folder in &folders {
        if walk.results.is_settled() {
            break;
        }
        if scope.depth == Depth::One || folder.place.space().is_file() {
            walk.read_children(folder).await?;
        } else {
            walk.read_descendants(folder).await?;
        }
    }
    Ok(())
}

/// The top folders of the personal space and of all mounts.
async fn tops(tree: &mut Tree) -> Result<Vec<Item>> {
    let mut items = mount_items(tree).await?;
    if tree.personal().is_some() {
        items.push(tree.place("").await?.existing_item().await?);
    }
    Ok(items)
}

/// 0 while the totals are not known. The walk counts again.
fn entries_in(folder: &Item) -> u64 {
    folder.entry.folder.map_or(0, |totals| totals.files + totals.folders)
}

fn drop_large_buckets(tops: &mut Vec<Item>) {
    tops.sort_by_key(entries_in);
    let mut entries = 0;
    tops.retain(|top| {
        if top.place.branch.mount.is_none() || is_space(&top.place.space().bucket().config) {
            return true;
        }
        entries += entries_in(top);
        entries <= PLAIN_ENTRIES_MAX
    });
}

fn check_entries(entries: u64) -> Result<()> {
    if entries <= ENTRIES_MAX {
        return Ok(());
    }
    let message = format!(
        "an app can search at most {ENTRIES_MAX} files and folders at once: search in a smaller folder, \
         or in the web app"
    );
    fail(StatusCode::FORBIDDEN, message)
}

fn changing<T>() -> Result<T> {
    fail(StatusCode::SERVICE_UNAVAILABLE, "files were moved while they were being searched: try again")
}

/// The start of the paths in a folder.
fn prefix_of(folder: &Item) -> Vec<u8> {
    let mut prefix = folder.place.path.clone();
    prefix.extend((!folder.place.is_top()).then_some(b'/'));
    prefix
}

impl Walk<'_> {
    async fn count(&mut self, entries: usize) -> Result<()> {
        self.entries += entries as u64;
        if self.entries.is_multiple_of(ENTRIES_PER_TURN) {
            tokio::task::yield_now().await;
        }
        if self.started.elapsed() > TIME_MAX {
            let message = format!(
                "the search took more than {} seconds: search in a smaller folder, or in the web app",
                TIME_MAX.as_secs()
            );
            return fail(StatusCode::SERVICE_UNAVAILABLE, message);
        }
        check_entries(self.entries)
    }

    fn item_at(&self, folder: &Item, path: &[u8], entry: Entry) -> Option<Item> {
        let place = self.tree.place_in(&folder.place.branch, path).filter(|place| !place.is_top())?;
        Some(Item { place, entry }).filter(is_listed)
    }

    fn offer(&mut self, folder: &Item, path: &[u8], entry: Entry) {
        if let Some(item) = self.item_at(folder, path, entry) {
            self.results.offer(item);
        }
    }

    #[boxed]
    async fn read_children(&mut self, folder: &Item) -> Result<()> {
        let (prefix, entries) = (prefix_of(folder), list_whole_folder(self.session, &folder.place).await?);
        self.results.prepare(self.session, folder.place.space(), entries.iter().collect()).await?;
        for entry in entries {
            self.count(1).await?;
            self.offer(folder, &[prefix.as_slice(), &entry.name].concat(), entry);
        }
        Ok(())
    }

    #[boxed]
    async fn read_descendants(&mut self, folder: &Item) -> Result<()> {
        let (space, prefix) = (folder.place.space(), prefix_of(folder));
        let mut after = Some(space.to_key(&prefix));
        // The folders around the last entry, outermost first, named as `Entry::parent` names them.
        let mut open = vec![((!folder.place.is_top()).then_some(folder.entry.node), prefix)];
        let (mut first, mut has_changed) = (None, false);
        while let Some(start) = after {
            let Some(mut page) = if_found(space.list_tree(start, PAGE).await)? else { return changing() };
            let (directory, cursor) = *first.get_or_insert((page.directory, page.cursor));
            if page.directory != directory {
                return changing();
            }
            has_changed |= page.cursor != cursor;
            space.add_totals_to_results(page.entries.iter_mut().collect()).await?;
            self.results.prepare(self.session, space, page.entries.iter().collect()).await?;
            after = page.after;
            for entry in page.entries {
                // Otherwise the walk has left the folder, or a change has interrupted it, which `catch_up` detects.
                let Some(depth) = open.iter().rposition(|(node, _)| *node == entry.parent) else {
                    after = None;
                    break;
                };
                self.count(1).await?;
                open.truncate(depth + 1);
                let path = [open[depth].1.as_slice(), &entry.name].concat();
                if entry.file.is_none() {
                    open.push((Some(entry.node), [path.as_slice(), b"/"].concat()));
                }
                self.offer(folder, &path, entry);
            }
            if self.results.is_settled() {
                break;
            }
        }
        let open: Vec<NodeId> = open.into_iter().filter_map(|(node, _)| node).collect();
        match first {
            Some((_, cursor)) if has_changed => self.catch_up(folder, cursor, &open).await,
            _ => Ok(()),
        }
    }

    /// Adds the results that were saved or moved behind the walk. Fails if a folder was moved, or if one was removed that was
    /// `open` when the walk ended: the walk can then have missed any number of entries.
    #[boxed]
    async fn catch_up(&mut self, folder: &Item, mut cursor: u64, open: &[NodeId]) -> Result<()> {
        let mut lookups = 0;
        for _ in 0..CHANGE_PAGES_MAX {
            let page = folder.place.space().changes(cursor, PAGE).await?;
            if page.lost {
                break;
            }
            self.count(page.changes.len()).await?;
            for change in page.changes {
                let entry = match change {
                    EntryChange::Updated(entry) => entry,
                    EntryChange::Removed(node) if !open.contains(&node) => continue,
                    EntryChange::Removed(_)
                    | EntryChange::Moved(_)
                    | EntryChange::MovedAgain(_)
                    | EntryChange::Left(_) => return changing(),
                };
                self.results.prepare(self.session, folder.place.space(), vec![&entry]).await?;
                // A change has no path, and no condition needs one.
                let (node, name) = (entry.node, entry.name.clone());
                let unplaced = self.item_at(folder, &name, entry);
                if unplaced.is_none_or(|item| !self.results.accepts(&item) || self.results.has(&item)) {
                    continue;
                }
                lookups += 1;
                if lookups > CHANGED_RESULTS_MAX {
                    return changing();
                }
                if let Some(item) = self.tree.item_with_id(node.0).await?
                    && self.scope.contains(&item)
                    && is_listed(&item)
                    && !self.results.has(&item)
                {
                    self.results.offer(item);
                }
            }
            if page.next >= page.head {
                return Ok(());
            }
            cursor = page.next;
        }
        changing()
    }
}
