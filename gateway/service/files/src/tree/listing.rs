//! Lists the names in a space, and follows their changes through the journal.

use crate::{FolderInfo, Properties, Space, fail, tree::folder_info::Folders};
use holdfast_boxed::boxed;
use holdfast_core::ids::{NodeId, VersionId};
use holdfast_gateway_bucket::kinds::CONFLICTS;
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_gateway_common::meter::Meter;
use holdfast_meta_raft_machine::{
    ask::{DirectoryTimes, JournalFrom, NamesAfter, NamesChanged, NamesIn},
    names::{FileShown, NameChange, Named, NamesPage},
    records::JournalRecord,
};
use std::time::Duration;
use tokio::time::timeout;

/// Names or changes in one page.
const PAGE_MAX: u32 = 1000;

/// The longest wait for a change.
const WAIT_MAX: Duration = Duration::from_secs(30);

const DIRECTORY_GONE: &str =
    "the folder does not exist on the server: it may have been renamed, moved or deleted";

/// A file or a directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The id that [`Files::locate`](crate::Files::locate) takes. Stays the same when the entry is renamed or moved.
    pub node: NodeId,
    /// `None` if the entry is directly in the listed directory.
    pub parent: Option<NodeId>,
    pub name: Vec<u8>,
    /// `None` for a directory.
    pub file: Option<FileInfo>,
    /// A directory's modification time in nanoseconds since 1970, if a device has set one.
    pub mtime_ns: Option<i64>,
    /// A directory's totals and tag. `None` until its bucket is indexed, from [`Space::stat`], and in listings for syncing.
    pub folder: Option<FolderInfo>,
}

/// A version of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileInfo {
    pub version: VersionId,
    pub bytes: u64,
    /// When the server stored the version.
    pub modified_ms: u64,
    /// The hash of the chunk list, if it is known.
    pub content: Option<[u8; 32]>,
    pub properties: Properties,
}

impl From<FileShown> for FileInfo {
    fn from(file: FileShown) -> Self {
        let FileShown { version, bytes, modified_ms, content, described } = file;
        Self { version, bytes, modified_ms, content, properties: Properties::parse(described.as_deref()) }
    }
}

/// One page of a listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listing {
    pub entries: Vec<Entry>,
    /// Where the next page starts; `None` on the last page.
    pub after: Option<Vec<u8>>,
    /// The end of the journal when the page was read.
    pub cursor: u64,
    /// The listed directory.
    pub directory: NodeId,
}

/// The current state of a name that changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EntryChange {
    Updated(Entry),
    Removed(NodeId),
    /// A directory moved with all its content. A full listing that ran meanwhile may have missed that content.
    Moved(Entry),
    /// A directory moved, and has moved again since.
    MovedAgain(NodeId),
    /// A directory moved out of the space.
    Left(NodeId),
}

/// One page of the journal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangePage {
    pub changes: Vec<EntryChange>,
    /// The cursor for the next page.
    pub next: u64,
    /// The end of the journal.
    pub head: u64,
    /// The journal does not cover the cursor, so the caller must list everything again.
    pub lost: bool,
    /// The space's root directory.
    pub root: Option<NodeId>,
}

/// Whether a listing reads the totals of its folders.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Totals {
    Read,
    Skip,
}

pub(crate) fn entry(named: Named, listed: Option<NodeId>, folders: &Folders) -> Entry {
    let Named { node, parent, name, file } = named;
    let parent = Some(parent).filter(|parent| Some(*parent) != listed);
    let (mtime_ns, folder) = folders.get(&node).copied().unwrap_or_default();
    Entry { node, parent, name, file: file.map(FileInfo::from), mtime_ns, folder }
}

impl Space {
    /// An id that tells this space from every other, given its root directory. Nodes are unique across buckets.
    pub fn id(&self, root: Option<NodeId>) -> u64 {
        if self.base.is_empty() { self.bucket.bucket.id.0 } else { root.map_or(0, |node| node.0) | 1 << 63 }
    }

    /// The default conflict strategy of the space; empty means `copy`.
    pub fn conflict_strategy(&self) -> &str {
        self.bucket.config.documents.get(CONFLICTS).map_or("", String::as_str)
    }

    /// The entries directly in a directory. `path` has no slash at its end, and is empty for the root.
    ///
    /// # Errors
    /// If the directory does not exist.
    #[boxed]
    pub async fn list_directory(&self, path: &[u8], after: Vec<u8>, limit: u32) -> Result<Listing> {
        let path: &[u8] = &self.resolve(path).await?;
        if let Some(share) = &self.file {
            return match path {
                [] => self.list_shared_file(share).await,
                _ => fail(ErrorKind::NotFound, "the folder does not exist"),
            };
        }
        let mut base = self.to_key(path);
        if !path.is_empty() {
            base.push(b'/');
        }
        let query = NamesIn { bucket: self.bucket.bucket.id, base, after, limit: limit.clamp(1, PAGE_MAX) };
        self.listing(self.ask(query).await?, Totals::Read, "the folder does not exist").await
    }

    /// All entries of the space at any depth, in the order of their paths. Folders have no totals.
    ///
    /// # Errors
    /// If the space's directory no longer exists.
    pub async fn list_tree(&self, after: Vec<u8>, limit: u32) -> Result<Listing> {
        let (bucket, base) = (self.bucket.bucket.id, self.base.clone());
        let query = NamesAfter { bucket, base, after, limit: limit.clamp(1, PAGE_MAX) };
        self.listing(self.ask(query).await?, Totals::Skip, DIRECTORY_GONE).await
    }

    /// Waits until the journal no longer ends at `cursor`, for 30 seconds at most. Reopen the space afterwards.
    pub async fn wait_for_change(&self, cursor: u64, wait: Duration) {
        Meter::current().set_waiting();
        let mut head = self.files.0.heads.follow(self.bucket.bucket.id);
        let has_moved = |head: &Option<u64>| head.is_some_and(|head| head != cursor);
        let _timed_out = timeout(wait.min(WAIT_MAX), head.wait_for(has_moved)).await.is_err();
    }

    /// The changes since `cursor`.
    ///
    /// # Errors
    /// If the space's directory no longer exists.
    pub async fn changes(&self, cursor: u64, limit: u32) -> Result<ChangePage> {
        self.change_page(cursor, limit, Totals::Read).await
    }

    /// [`changes`](Self::changes) for syncing, which needs no totals of folders.
    ///
    /// # Errors
    /// If the space's directory no longer exists.
    pub async fn changes_without_totals(&self, cursor: u64, limit: u32) -> Result<ChangePage> {
        self.change_page(cursor, limit, Totals::Skip).await
    }

    async fn change_page(&self, cursor: u64, limit: u32, totals: Totals) -> Result<ChangePage> {
        if let Some(share) = &self.file {
            return self.shared_file_changes(share, cursor).await;
        }
        let (bucket, base) = (self.bucket.bucket.id, self.base.clone());
        let query = NamesChanged { bucket, base, from: cursor, limit: limit.clamp(1, PAGE_MAX) };
        let page = self.ask(query).await?;
        if page.base.is_none() && !self.base.is_empty() {
            return fail(ErrorKind::NotFound, DIRECTORY_GONE);
        }
        let named = page.changes.iter().filter_map(|change| match change {
            NameChange::Is(named) | NameChange::Moved(named) => Some(named),
            NameChange::Gone(_) | NameChange::Passed(_) | NameChange::Left(_) => None,
        });
        let folders = self.folders_among(named.collect(), totals).await?;
        let convert = |change| match change {
            NameChange::Is(named) => EntryChange::Updated(entry(named, page.base, &folders)),
            NameChange::Gone(node) => EntryChange::Removed(node),
            NameChange::Moved(named) => EntryChange::Moved(entry(named, page.base, &folders)),
            NameChange::Passed(node) => EntryChange::MovedAgain(node),
            NameChange::Left(node) => EntryChange::Left(node),
        };
        let changes = page.changes.into_iter().map(convert).collect();
        Ok(ChangePage { changes, next: page.next, head: page.head, lost: page.lost, root: page.base })
    }

    /// The journal record just before `cursor`, if the journal has it. The record can be about a key outside the
    /// space, so callers may only be shown a keyed hash of it.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn record_before(&self, cursor: u64) -> Result<Option<JournalRecord>> {
        let Some(last) = cursor.checked_sub(1) else { return Ok(None) };
        let page =
            self.meta().ask(JournalFrom { bucket: self.bucket.bucket.id, from: last, limit: 1 }).await?;
        Ok(page.records.into_iter().next().filter(|(number, _)| *number == last).map(|(_, record)| record))
    }

    async fn listing(&self, page: NamesPage, totals: Totals, if_missing: &str) -> Result<Listing> {
        let Some(directory) = page.base else { return fail(ErrorKind::NotFound, if_missing) };
        let folders = self.folders_among(page.names.iter().collect(), totals).await?;
        let entries = page.names.into_iter().map(|named| entry(named, page.base, &folders)).collect();
        Ok(Listing { entries, after: page.after, cursor: page.journal, directory })
    }

    /// The times and totals of the directories among `names`. A time can be newer than the names; the journal then repeats it.
    async fn folders_among(&self, names: Vec<&Named>, totals: Totals) -> Result<Folders> {
        let wanted: Vec<Named> = names.into_iter().filter(|named| named.file.is_none()).cloned().collect();
        let nodes: Vec<NodeId> = wanted.iter().map(|named| named.node).collect();
        if totals == Totals::Read
            && let Some(folders) = self.indexed_folders(nodes.clone()).await?
        {
            return Ok(folders);
        }
        if nodes.is_empty() {
            return Ok(Folders::new());
        }
        let times = self.meta().ask(DirectoryTimes { bucket: self.bucket.bucket.id, wanted }).await?;
        let is_open =
            |node: NodeId| self.auth.clearance().is_none_or(|clearance| !clearance.closes_any([node]));
        Ok(nodes
            .into_iter()
            .zip(times)
            .map(|(node, time)| (node, (time.filter(|_| is_open(node)), None)))
            .collect())
    }
}
