//! The size, item counts, time and tag of folders, from the node index.
//!
//! The totals leave out the folders that are closed to the caller. Folders above a space's root are never read.

use crate::{
    Entry, FolderAccess, Space,
    share::file_share::file_name,
    tree::paths::{Node, with_slash},
};
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::{Result, policy};
use holdfast_meta_raft_machine::{
    ask::{FolderStatsOf, VisibleStatsOf},
    cluster_version::NODE_INDEX,
    nodes::FolderStats,
    restrictions::RESTRICTED,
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
    /// What the caller may do, if the folder itself is restricted.
    pub restricted: Option<FolderAccess>,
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

    /// Changes with the caller's role in the space, the shares that give it, the bucket's policy and its restricted folders.
    pub fn access_tag(&self) -> u64 {
        let mut grants =
            self.bucket.config.documents.get(policy::DOCUMENT).cloned().unwrap_or_default().into_bytes();
        for share in &self.shares {
            grants.extend([share.path.as_slice(), &[0, u8::from(share.writes)]].concat());
        }
        grants.extend(self.bucket.config.documents.get(RESTRICTED).into_iter().flat_map(|text| text.bytes()));
        tag([self.is_read_only().into(), self.may_share().into(), self.closed_digest().into(), 0], &grants)
    }

    /// The root of a single shared file's space.
    fn root_around(&self, entry: &Entry) -> Option<Entry> {
        let file = entry.file.as_ref()?;
        let mtime_ns = file.properties.mtime_ns.unwrap_or_default().cast_unsigned();
        let tag = tag([self.bucket.bucket.id.0, entry.node.0, file.version.0, mtime_ns], &entry.name);
        let folder = FolderInfo {
            bytes: file.bytes,
            files: 1,
            folders: 0,
            changed_ms: file.modified_ms,
            tag,
            restricted: None,
        };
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

    /// The statistics of folders, with totals that leave out the closed folders in them.
    async fn visible_stats(&self, nodes: &[NodeId]) -> Result<Option<Vec<Option<FolderStats>>>> {
        let (meta, bucket) = (self.meta(), self.bucket.bucket.id);
        let Some(mut found) = meta.ask(FolderStatsOf { bucket, nodes: nodes.to_vec() }).await? else {
            return Ok(None);
        };
        let Some(view) = self.auth.clearance().map(|clearance| clearance.view()) else {
            return Ok(Some(found));
        };
        let stamp_of = |stats: &FolderStats| (stats.changed_index, stats.changed_ms);
        let mut changed = Vec::new();
        for (node, slot) in
            nodes.iter().zip(&mut found).filter(|(node, _)| !view.closed_below(**node).is_empty())
        {
            match (slot.as_mut(), view.totals(*node)) {
                (Some(stats), Some((stamp, totals))) if stamp == stamp_of(stats) => stats.totals = totals,
                _ => changed.push((*node, slot)),
            }
        }
        if changed.is_empty() {
            return Ok(Some(found));
        }
        let folders = changed.iter().map(|(node, _)| (*node, view.closed_below(*node).to_vec())).collect();
        for ((node, slot), visible) in
            changed.into_iter().zip(meta.ask(VisibleStatsOf { bucket, folders }).await?)
        {
            *slot = visible;
            slot.iter().for_each(|stats| view.keep_totals(node, stamp_of(stats), stats.totals));
        }
        Ok(Some(found))
    }

    /// `None` until the bucket is indexed.
    pub(crate) async fn indexed_folders(&self, nodes: Vec<NodeId>) -> Result<Option<Folders>> {
        if nodes.is_empty() {
            return Ok(Some(Folders::new()));
        }
        if self.gateway().is_before(NODE_INDEX).await? {
            return Ok(None);
        }
        let (bucket, clearance) = (&self.bucket.bucket, self.auth.clearance());
        let access = |node: NodeId| {
            let record = self.bucket.restricted.as_ref()?.get(node)?;
            Some(clearance.map_or(FolderAccess::Editor, |clearance| clearance.role_in(record)))
        };
        let (closed, open): (Vec<_>, Vec<_>) =
            nodes.into_iter().partition(|node| access(*node) == Some(FolderAccess::Closed));
        let Some(found) = self.visible_stats(&open).await? else { return Ok(None) };
        let mut folders = Folders::new();
        for (node, stats) in open.into_iter().zip(found) {
            let Some(FolderStats { totals, changed_ms, changed_index, mtime_ns }) = stats else { continue };
            let info = FolderInfo {
                bytes: totals.bytes,
                files: totals.files,
                folders: totals.folders,
                changed_ms: if changed_ms == 0 { bucket.created_ms } else { changed_ms },
                // Log indexes can repeat after a recovery from the archive, so the tag includes the time.
                tag: tag([bucket.id.0, node.0, changed_index, changed_ms], b""),
                restricted: access(node),
            };
            folders.insert(node, (mtime_ns, Some(info)));
        }
        for node in closed {
            let (tag, restricted) = (tag([bucket.id.0, node.0, 0, 0], b"closed"), Some(FolderAccess::Closed));
            let info =
                FolderInfo { bytes: 0, files: 0, folders: 0, changed_ms: bucket.created_ms, tag, restricted };
            folders.insert(node, (None, Some(info)));
        }
        Ok(Some(folders))
    }
}
