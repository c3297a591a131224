//! The size, item counts, time and tag of folders, from the node index.
//!
//! Totals need no permission check of their own: a user who can open a space may list everything below its root, and
//! folders above that root are never read.

use crate::{
    Entry, Space,
    share::file_share::file_name,
    tree::paths::{Node, with_slash},
};
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::{Result, policy};
use holdfast_meta_raft_machine::{
    ask::FolderStatsOf,
    cluster_version::NODE_INDEX,
    nodes::{FolderStats, Totals},
};
use std::collections::BTreeMap;

/// The totals of a folder at any depth, without earlier versions and the trash.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FolderInfo {
    pub bytes: u64,
    pub files: u64,
    pub folders: u64,
    /// When content or names below the folder last changed.
    pub changed_ms: u64,
    /// Changes whenever anything below the folder changes. Compare it for equality only.
    pub tag: u64,
}

impl FolderInfo {
    /// The tag as the web API and WebDAV show it.
    pub fn tag_text(&self) -> String {
        format!("{:016x}", self.tag)
    }
}

/// Hashes a folder's id and change counters, so that a new folder at the same path gets another tag and guests do not
/// see the counters.
fn tag(numbers: [u64; 4], name: &[u8]) -> u64 {
    let mut hasher = blake3::Hasher::new();
    for number in numbers {
        hasher.update(&number.to_le_bytes());
    }
    let mut tag = [0; 8];
    hasher.update(name).finalize_xof().fill(&mut tag);
    u64::from_le_bytes(tag)
}

/// For each folder, the modification time that a device has set (nanoseconds since 1970) and the totals.
pub(crate) type Folders = BTreeMap<NodeId, (Option<i64>, Option<FolderInfo>)>;

impl Entry {
    /// The time to show: the one that a device has set, or else that of the last change on the server.
    pub fn modified_ms(&self) -> Option<i64> {
        let (mtime_ns, changed_ms) = match &self.file {
            Some(file) => (file.properties.mtime_ns, Some(file.modified_ms)),
            None => (self.mtime_ns, self.folder.map(|folder| folder.changed_ms)),
        };
        mtime_ns.map(|ns| ns.div_euclid(1_000_000)).or(changed_ms.map(u64::cast_signed))
    }
}

impl Space {
    /// [`stat`](Self::stat) with a folder's time and totals. The empty path is the root of the space.
    ///
    /// # Errors
    /// If the path is invalid.
    #[boxed]
    pub async fn stat_with_totals(&self, path: &[u8]) -> Result<Option<Entry>> {
        if let Some(share) = self.file.as_ref().filter(|_| path.is_empty()) {
            return Ok(self.stat(file_name(share)).await?.and_then(|file| self.root_around(&file)));
        }
        let mut entry = self.stat(path).await?;
        self.add_totals(entry.iter_mut().collect()).await?;
        Ok(entry)
    }

    /// [`stat_with_totals`](Self::stat_with_totals), but a folder wins over a file of the same name, which S3 allows.
    ///
    /// # Errors
    /// If the path is invalid.
    pub async fn stat_preferring_folder(&self, path: &[u8]) -> Result<Option<Entry>> {
        let path = &self.resolve(path).await?;
        let mut entry = self.stat_with_totals(path).await?;
        if entry.as_ref().is_some_and(|entry| entry.file.is_some())
            && let Some(node) = self.directory_at(&with_slash(&self.to_key(path))).await?
        {
            self.add_totals(vec![entry.insert(Node::Folder(node).entry(path))]).await?;
        }
        Ok(entry)
    }

    /// Changes with the caller's role in the space, the shares that give it, and the bucket's policy.
    pub fn access_tag(&self) -> u64 {
        let mut grants =
            self.bucket.config.documents.get(policy::DOCUMENT).cloned().unwrap_or_default().into_bytes();
        for share in &self.shares {
            grants.extend([share.path.as_slice(), &[0, u8::from(share.writes)]].concat());
        }
        tag([self.is_read_only().into(), self.is_owned_by_caller().into(), 0, 0], &grants)
    }

    /// The root of a single shared file's space.
    fn root_around(&self, entry: &Entry) -> Option<Entry> {
        let file = entry.file.as_ref()?;
        let mtime_ns = file.properties.mtime_ns.unwrap_or_default().cast_unsigned();
        let tag = tag([self.bucket.bucket.id.0, entry.node.0, file.version.0, mtime_ns], &entry.name);
        let folder =
            FolderInfo { bytes: file.bytes, files: 1, folders: 0, changed_ms: file.modified_ms, tag };
        Some(Entry { folder: Some(folder), ..Node::Folder(NodeId::ROOT).entry(b"") })
    }

    /// Completes the folders among `entries`, which must be in this space, with one query.
    pub(crate) async fn add_totals(&self, mut entries: Vec<&mut Entry>) -> Result<()> {
        entries.retain(|entry| entry.file.is_none());
        let nodes = entries.iter().map(|entry| entry.node).collect();
        let folders = self.indexed_folders(nodes).await?.unwrap_or_default();
        for entry in entries {
            if let Some((mtime_ns, folder)) = folders.get(&entry.node) {
                (entry.mtime_ns, entry.folder) = (*mtime_ns, *folder);
            }
        }
        Ok(())
    }

    /// `None` until the bucket is indexed.
    pub(crate) async fn indexed_folders(&self, nodes: Vec<NodeId>) -> Result<Option<Folders>> {
        if nodes.is_empty() {
            return Ok(Some(Folders::new()));
        }
        if self.gateway().is_before(NODE_INDEX).await? {
            return Ok(None);
        }
        let bucket = &self.bucket.bucket;
        let found = self.meta().ask(FolderStatsOf { bucket: bucket.id, nodes: nodes.clone() }).await?;
        let convert = |(node, stats): (NodeId, Option<FolderStats>)| {
            let FolderStats { totals: Totals { bytes, files, folders }, changed_ms, changed_index, mtime_ns } =
                stats?;
            // Log indexes can repeat after a recovery from the archive, so the tag includes the time.
            let tag = tag([bucket.id.0, node.0, changed_index, changed_ms], b"");
            let changed_ms = if changed_ms == 0 { bucket.created_ms } else { changed_ms };
            Some((node, (mtime_ns, Some(FolderInfo { bytes, files, folders, changed_ms, tag }))))
        };
        Ok(found.map(|found| nodes.into_iter().zip(found).filter_map(convert).collect()))
    }
}
