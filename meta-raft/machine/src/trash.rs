//! The trash: deleted files and folders, and the paths of suspended shares and links.
//!
//! A deleted folder is a directory of the hidden tree with a [`DeletedFolder`] record under that directory's node. So the
//! record moves with the deleted files in it, and ends with the last of them. An empty folder gets a hidden directory
//! that stays until it is restored or purged.

use crate::{
    keys::{self, Table, Tree},
    query,
    records::{AUTHOR, DeletedFolder, DirEntry, ENDED_IN, Extra, Record, Version},
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::{KvError, View, prefix_end},
};
use serde::{Deserialize, Serialize};
use std::ops::ControlFlow;

/// The document of a bucket in which only administrators may delete permanently.
pub const PURGE_RESERVED: &str = "purge-reserved";

/// The document in which a delete marker names its action. The markers of S3 deletes have none.
pub const ACTION: &str = "action";

/// Begins the path of a suspended share or link. No key does: S3 keys are UTF-8, and all other names are free of NUL.
const SUSPENDED: &[u8] = b"\xff\0trash";

/// Names that one query looks at.
const PAGE: usize = 1000;

/// Delete markers under which a file is looked for. S3 clients can delete a key again and again.
const MARKERS_MAX: usize = 256;

/// What begins the paths of the shares and links of the deleted folder `node`. The path that it had follows.
pub(crate) fn suspended_prefix(node: NodeId) -> Vec<u8> {
    [SUSPENDED, format!("{}/", node.0).as_bytes()].concat()
}

/// Whether the share or link with this path belongs to a folder in the trash.
pub fn is_suspended(path: &[u8]) -> bool {
    path.starts_with(SUSPENDED)
}

/// The path that the folder of a suspended share or link had when it was deleted.
pub fn former_path(path: &[u8]) -> Option<&[u8]> {
    path.strip_prefix(SUSPENDED)?.splitn(2, |byte| *byte == b'/').nth(1)
}

/// The path of a share or link as owners and administrators see it.
pub fn labelled_path(path: &[u8]) -> Vec<u8> {
    former_path(path).map_or_else(|| path.to_vec(), |former| [b"[in trash] ".as_slice(), former].concat())
}

/// The prefix of all records of a bucket.
pub(crate) fn records_of(bucket: BucketId) -> Vec<u8> {
    [keys::table(Table::Trash).as_slice(), &bucket.0.to_be_bytes()].concat()
}

pub(crate) fn folder_key(bucket: BucketId, hidden: NodeId) -> Vec<u8> {
    [records_of(bucket).as_slice(), b"f", &hidden.0.to_be_bytes()].concat()
}

pub(crate) fn totals_key(bucket: BucketId, hidden: NodeId) -> Vec<u8> {
    [records_of(bucket).as_slice(), b"t", &hidden.0.to_be_bytes()].concat()
}

pub(crate) fn action_key(bucket: BucketId, author: &str) -> Vec<u8> {
    [records_of(bucket).as_slice(), b"a", author.as_bytes()].concat()
}

/// A deleted file or folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrashEntry {
    /// A folder's ends in `/`.
    pub key: Vec<u8>,
    pub node: NodeId,
    /// The newest delete marker of a file.
    pub marker: Option<VersionId>,
    /// The version that a restore of a file brings back.
    pub version: Option<VersionId>,
    pub deleted_ms: u64,
    /// An [`AUTHOR`] document.
    pub author: Option<String>,
    pub action: Option<u64>,
    /// It was deleted together with the folder that it is in.
    pub is_part: bool,
    /// It is a folder with nothing left in it.
    pub is_empty: bool,
    pub files: u64,
    pub bytes: u64,
    /// The attributes of `version`. Those of a folder hold only [`ENDED_IN`].
    pub extra: Extra,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrashEntries {
    /// In key order, so a folder comes before its content.
    pub entries: Vec<TrashEntry>,
    /// The key after which the next page begins; `None` at the end.
    pub after: Option<Vec<u8>>,
}

/// A hidden directory that is being listed.
struct Open {
    path: Vec<u8>,
    node: NodeId,
    /// The name that was visited last.
    last: Vec<u8>,
    folder: Option<DeletedFolder>,
}

impl Open {
    fn new<V: View + ?Sized>(
        view: &V,
        bucket: BucketId,
        path: Vec<u8>,
        node: NodeId,
    ) -> Result<Self, KvError> {
        let folder = view
            .get(&folder_key(bucket, node))?
            .map(|bytes| DeletedFolder::from_bytes(&bytes))
            .transpose()?;
        Ok(Self { path, node, last: Vec::new(), folder })
    }

    fn action(&self) -> Option<u64> {
        self.folder.as_ref().map(|folder| folder.totals.action)
    }

    fn entry<V: View + ?Sized>(
        &self,
        view: &V,
        bucket: BucketId,
        above: Option<u64>,
    ) -> Result<Option<TrashEntry>, KvError> {
        let Some(folder) = &self.folder else { return Ok(None) };
        Ok(Some(TrashEntry {
            key: self.path.clone(),
            node: folder.node,
            marker: None,
            version: None,
            deleted_ms: folder.at_ms,
            author: Some(folder.author.clone()),
            action: self.action(),
            is_part: above == self.action(),
            is_empty: self.next(view, bucket)?.is_none(),
            files: folder.totals.files,
            bytes: folder.totals.bytes,
            extra: Extra {
                documents: [(ENDED_IN.to_owned(), folder.ended_in.clone())].into(),
                ..Extra::default()
            },
        }))
    }

    /// The name after the last one. The nameless object that S3 clients write for a directory is skipped.
    fn next<V: View + ?Sized>(
        &self,
        view: &V,
        bucket: BucketId,
    ) -> Result<Option<(Vec<u8>, DirEntry)>, KvError> {
        let (all, mut found) = (keys::dir(Tree::Hidden, bucket, self.node), Ok(None));
        view.scan(
            &[all.as_slice(), self.last.as_slice(), &[0]].concat(),
            &prefix_end(&all),
            &mut |key, value| {
                found = DirEntry::from_bytes(value).map(|entry| Some((key[all.len()..].to_vec(), entry)));
                ControlFlow::Break(())
            },
        )?;
        found
    }
}

/// One page of the deleted file `root`, or of the folder `root` and all that was deleted below it.
///
/// # Errors
/// If the state cannot be read.
pub fn entries<V: View + ?Sized>(
    view: &V,
    bucket: BucketId,
    root: &[u8],
    after: &[u8],
) -> Result<TrashEntries, KvError> {
    let mut page = TrashEntries::default();
    let (directory, name) = crate::apply::leaf(root);
    let Some(node) = query::directory(view, Tree::Hidden, bucket, directory)? else { return Ok(page) };
    let child = |parent: NodeId, name: &[u8]| -> Result<Option<DirEntry>, KvError> {
        view.get(&keys::dir_entry(Tree::Hidden, bucket, parent, name))?
            .map(|bytes| DirEntry::from_bytes(&bytes))
            .transpose()
    };
    if !name.is_empty() {
        if let Some(entry) = child(node, name)? {
            page.entries.extend(file_entry(view, bucket, root.to_vec(), entry.node(), None)?);
        }
        return Ok(page);
    }
    let top = Open::new(view, bucket, root.to_vec(), node)?;
    if after.is_empty() {
        page.entries.extend(top.entry(view, bucket, None)?);
    }
    let mut stack = vec![top];
    for name in after.strip_prefix(root).unwrap_or_default().split_inclusive(|byte| *byte == b'/') {
        let Some(open) = stack.last_mut() else { break };
        open.last = name.to_vec();
        let Some(entry) = child(open.node, name)?.filter(DirEntry::is_directory) else { break };
        let path = [open.path.as_slice(), name].concat();
        stack.push(Open::new(view, bucket, path, entry.node())?);
    }
    let mut visited = 0;
    while let Some(open) = stack.last_mut() {
        let Some((name, entry)) = open.next(view, bucket)? else {
            stack.pop();
            continue;
        };
        let (key, above) = ([open.path.as_slice(), name.as_slice()].concat(), open.action());
        open.last = name;
        if entry.is_directory() {
            let below = Open::new(view, bucket, key.clone(), entry.node())?;
            page.entries.extend(below.entry(view, bucket, above)?);
            stack.push(below);
        } else {
            page.entries.extend(file_entry(view, bucket, key.clone(), entry.node(), above)?);
        }
        visited += 1;
        if visited == PAGE {
            page.after = Some(key);
            break;
        }
    }
    Ok(page)
}

/// A version with its attributes.
pub(crate) type Stored = (Version, Extra);

/// A file's delete markers, newest first, and the version under them if there is one.
pub(crate) fn under_markers<V: View + ?Sized>(
    view: &V,
    bucket: BucketId,
    node: NodeId,
) -> Result<(Vec<Stored>, Option<Stored>), KvError> {
    let (all, mut markers) = (keys::versions_of(bucket, node), Vec::new());
    let mut start = all.clone();
    while markers.len() < MARKERS_MAX {
        let mut found = Ok(None);
        view.scan(&start, &prefix_end(&all), &mut |_, value| {
            found = Version::from_bytes(value).map(Some);
            ControlFlow::Break(())
        })?;
        let Some(version) = found? else { break };
        let extra = query::extra(view, bucket, node, version.id)?;
        if !extra.marker {
            return Ok((markers, Some((version, extra))));
        }
        start = keys::version(bucket, node, version.id);
        start.push(0);
        markers.push((version, extra));
    }
    Ok((markers, None))
}

/// `None` if only delete markers are left of the file. `above` is the action that deleted its folder.
fn file_entry<V: View + ?Sized>(
    view: &V,
    bucket: BucketId,
    key: Vec<u8>,
    node: NodeId,
    above: Option<u64>,
) -> Result<Option<TrashEntry>, KvError> {
    let (mut markers, under) = under_markers(view, bucket, node)?;
    let marker = markers.first().map(|(marker, _)| marker.id);
    let (Some((deletion, mut details)), Some((version, extra))) = (markers.pop(), under) else {
        return Ok(None);
    };
    let action = details.documents.get(ACTION).and_then(|text| text.parse::<u64>().ok());
    Ok(Some(TrashEntry {
        key,
        node,
        marker,
        version: Some(version.id),
        deleted_ms: deletion.modified_ms,
        author: details.documents.remove(AUTHOR),
        action,
        is_part: action.is_some() && action == above,
        is_empty: false,
        files: 1,
        bytes: version.bytes,
        extra,
    }))
}
