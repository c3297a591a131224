//! Operations by path: validation, lookup, new folders, and the choice of a destination when a name is taken.
//!
//! A path here has no slash at either end, also for a folder. The empty path is the root of the space.

use crate::{Entry, FileInfo, Operation, Properties, Space, VersionRef, fail};
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result};
use holdfast_meta_raft_machine::{
    ask::{LookedUp, Object},
    command::{Changed, Guarded, Outcome, Rejection, TreeChange, Within},
    records::FILE,
};

/// Bytes of a new name: what the file systems of synced devices can hold.
const NAME_BYTES_MAX: usize = 255;

/// The highest number that [`OnConflict::KeepBoth`] tries.
pub(crate) const COPIES_MAX: u32 = 1000;

/// Attempts at a change that loses races with other changes.
pub(crate) const ATTEMPTS: usize = 16;

/// What to do if the destination exists.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum OnConflict {
    #[default]
    Fail,
    /// A file over a file becomes its new version.
    Replace,
    /// Takes the first free name of the form `name (2).ext`.
    KeepBoth,
}

/// How a file or folder gets its place.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Placement {
    pub on_conflict: OnConflict,
    pub create_parents: bool,
    /// The destination must be this version of a file.
    pub expected: Option<VersionRef>,
}

impl Placement {
    pub(crate) fn guard(self, change: TreeChange) -> Guarded {
        Guarded { change, within: (!self.create_parents).then_some(Within::There) }
    }
}

/// Where a file or folder ended up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placed {
    pub path: Vec<u8>,
    pub entry: Entry,
    pub replaced: bool,
}

/// What is at a path.
pub(crate) enum Node {
    File(Box<Object>),
    Folder(NodeId),
}

impl Node {
    pub(crate) fn id(&self) -> NodeId {
        match self {
            Self::File(file) => file.version.node,
            Self::Folder(node) => *node,
        }
    }

    pub(crate) fn entry(&self, path: &[u8]) -> Entry {
        let (node, file) = match self {
            Self::Folder(node) => (*node, None),
            Self::File(object) => {
                let Object { version, extra, .. } = &**object;
                let file = FileInfo {
                    version: version.id,
                    bytes: version.bytes,
                    modified_ms: version.modified_ms,
                    content: None,
                    properties: Properties::parse(extra.documents.get(FILE).map(String::as_str)),
                };
                (version.node, Some(file))
            }
        };
        Entry { node, parent: None, name: split(path).1.to_vec(), file, mtime_ns: None, folder: None }
    }
}

/// A path that the caller may write.
pub(crate) struct Destination {
    pub path: Vec<u8>,
    pub key: Vec<u8>,
    /// Only with [`OnConflict::Replace`].
    pub existing: Option<Node>,
    /// The path of the outermost folder that the commit would create on the way.
    pub missing_folder: Option<Vec<u8>>,
}

impl Destination {
    /// The file that a new file would replace.
    pub(crate) fn replaced_file(&self) -> Result<Option<&Object>> {
        match &self.existing {
            None => Ok(None),
            Some(Node::File(object)) => Ok(Some(object)),
            Some(Node::Folder(_)) => {
                fail(ErrorKind::Exists, format!("{} is a folder: choose another name", quoted(&self.path)))
            }
        }
    }
}

/// Checks that a path consists of ordinary names. The empty path is valid.
///
/// # Errors
/// `Invalid`, with the reason.
pub fn check_path(path: &[u8]) -> Result<()> {
    for name in path.split(|byte| *byte == b'/').filter(|_| !path.is_empty()) {
        let problem = match name {
            b"" => "a path cannot start or end with a slash, or have two slashes in a row",
            b"." | b".." => "\".\" and \"..\" cannot be used as names",
            _ if name.contains(&0) => "a name cannot contain a NUL character",
            _ => continue,
        };
        return fail(ErrorKind::Invalid, problem);
    }
    Ok(())
}

/// Refuses a new name that synced devices could not store.
pub(crate) fn check_name_length(name: &[u8]) -> Result<()> {
    if name.len() > NAME_BYTES_MAX {
        let message = format!(
            "a name must be at most {NAME_BYTES_MAX} bytes long, and this one has {}: shorten it (letters \
             outside ASCII take 2 to 4 bytes each)",
            name.len()
        );
        return fail(ErrorKind::Invalid, message);
    }
    Ok(())
}

/// The parent's path and the last name.
pub(crate) fn split(path: &[u8]) -> (&[u8], &[u8]) {
    match path.iter().rposition(|byte| *byte == b'/') {
        Some(slash) => (&path[..slash], &path[slash + 1..]),
        None => (&[], path),
    }
}

pub(crate) fn join(folder: &[u8], name: &[u8]) -> Vec<u8> {
    if folder.is_empty() { name.to_vec() } else { [folder, b"/", name].concat() }
}

pub(crate) fn with_slash(key: &[u8]) -> Vec<u8> {
    [key, b"/"].concat()
}

/// The last name of a path, for a message.
pub(crate) fn quoted(path: &[u8]) -> String {
    format!("{:?}", String::from_utf8_lossy(split(path).1))
}

pub(crate) fn not_found(path: &[u8]) -> GatewayError {
    GatewayError::new(ErrorKind::NotFound, format!("{} does not exist", quoted(path)))
}

pub(crate) fn kept_changing() -> GatewayError {
    GatewayError::new(ErrorKind::Conflict, "another user or device is changing the same files: try again")
}

/// Whether another change came first, so that a new attempt can succeed.
pub(crate) fn lost_race(error: &GatewayError) -> bool {
    matches!(error.rejection(), Some(Rejection::Overtaken { .. }))
}

pub(crate) fn quota_exceeded() -> GatewayError {
    let message = "the space's owner does not have enough storage quota left: empty the trash, or ask an \
         administrator for more";
    GatewayError::new(ErrorKind::Quota, message)
}

/// Words the metadata's rejections for people who work with files.
pub(crate) fn explain(error: GatewayError) -> GatewayError {
    let (kind, message) = match error.rejection() {
        Some(Rejection::OverQuota) => return quota_exceeded(),
        Some(Rejection::OverLimit(limit)) => return GatewayError::new(ErrorKind::Quota, limit.to_string()),
        Some(Rejection::Overtaken { .. } | Rejection::SegmentGone) => return kept_changing(),
        Some(Rejection::NoSuchUpload) => (ErrorKind::NotFound, "the upload has finished or expired"),
        Some(Rejection::BadKey) => (
            ErrorKind::Invalid,
            "a file in this folder would get too long a path, or has an S3 key that is not a valid file name: use a shorter name, or rename that file with an S3 client",
        ),
        Some(Rejection::BucketState) => {
            (ErrorKind::Invalid, "nothing can be moved or renamed in a space with object lock")
        }
        _ => return error,
    };
    GatewayError::new(kind, message)
}

/// `a/report.pdf` becomes `a/report (LABEL).pdf`. A long name is shortened to make room.
pub(crate) fn labelled(path: &[u8], label: impl std::fmt::Display, is_folder: bool) -> Vec<u8> {
    let (parent, name) = split(path);
    join(parent, &holdfast_core::file_names::labelled(name, label, is_folder))
}

impl Space {
    /// The file or folder at a path, without its parent, its content hash or a folder's time.
    ///
    /// # Errors
    /// If the path is invalid.
    pub async fn stat(&self, path: &[u8]) -> Result<Option<Entry>> {
        let path = &self.resolve(path).await?;
        Ok(self.node_at(path).await?.map(|node| node.entry(path)))
    }

    /// Creates an empty folder.
    ///
    /// # Errors
    /// `Exists` if the name is taken, and `Conflict` if the parent is missing or is a file.
    pub async fn create_folder(&self, path: &[u8], create_parents: bool) -> Result<Entry> {
        let placement = Placement { create_parents, ..Placement::default() };
        Ok(self.place_folder(path, placement).await?.entry)
    }

    /// Creates a folder. It never replaces anything.
    pub(crate) async fn place_folder(&self, path: &[u8], placement: Placement) -> Result<Placed> {
        for _ in 0..ATTEMPTS {
            let destination = self.destination(path, placement, true).await?;
            self.replace_deleted_folder(&destination).await?;
            let Destination { path, key, .. } = destination;
            let change = TreeChange::MakeDirectory { path: with_slash(&key) };
            match self.commit_guarded(vec![placement.guard(change)]).await {
                Ok(changed) => {
                    return Ok(Placed {
                        entry: Node::Folder(changed.node).entry(&path),
                        path,
                        replaced: false,
                    });
                }
                Err(error) if lost_race(&error) => {}
                Err(error) => return Err(explain(error)),
            }
        }
        Err(kept_changing())
    }

    /// Applies authorized changes atomically, and returns the result of the first.
    pub(crate) async fn commit_guarded(&self, changes: Vec<Guarded>) -> Result<Changed> {
        let command = self.batch(changes).await?;
        first_change(self.run_logged(self.pending_events(&command), command).await?)
    }

    /// The key of a valid path other than the root.
    pub(crate) fn entry_key(&self, path: &[u8]) -> Result<Vec<u8>> {
        check_path(path)?;
        if path.is_empty() {
            return fail(ErrorKind::Invalid, "the path is empty: name a file or folder in the space");
        }
        self.checked_key(path)
    }

    pub(crate) async fn node_at(&self, path: &[u8]) -> Result<Option<Node>> {
        if path.is_empty() {
            return Ok(self.directory_at(&self.base).await?.map(Node::Folder));
        }
        let key = self.entry_key(path)?;
        if let LookedUp::Found(object) = self.look_up(&key).await?
            && !object.extra.marker
        {
            return Ok(Some(Node::File(object)));
        }
        Ok(self.directory_at(&with_slash(&key)).await?.map(Node::Folder))
    }

    /// # Errors
    /// `Conflict` if the path names both a file and a folder, which S3 clients can create.
    pub async fn require_unambiguous(&self, path: &[u8]) -> Result<()> {
        if matches!(self.node_at(path).await?, Some(Node::File(_)))
            && self.directory_at(&with_slash(&self.to_key(path))).await?.is_some()
        {
            let text = format!("{} is both a file and a folder: rename one with an S3 client", quoted(path));
            return fail(ErrorKind::Conflict, text);
        }
        Ok(())
    }

    /// Whether a link's holder would write over a deleted file, and so take it out of the trash.
    async fn would_hide_trash(&self, key: &[u8]) -> Result<bool> {
        if self.link.is_none() {
            return Ok(false);
        }
        Ok(matches!(self.look_up(key).await?, LookedUp::Found(_)))
    }

    /// Chooses and authorizes the path for a new file or folder. The commit must still check that it is unchanged.
    pub(crate) async fn destination(
        &self,
        path: &[u8],
        placement: Placement,
        is_folder: bool,
    ) -> Result<Destination> {
        let (mut candidate, mut missing_folder) = (path.to_vec(), None);
        for number in 2..=COPIES_MAX {
            candidate = self.resolve(&candidate).await?;
            let key = self.entry_key(&candidate)?;
            let written = if is_folder { with_slash(&key) } else { key.clone() };
            self.require(Operation::Write, Some(&written))?;
            self.require_no_denied_spelling(&written)?;
            let existing = self.node_at(&candidate).await?;
            let is_expected = |expected| matches!(&existing, Some(Node::File(file)) if (file.version.node, file.version.id) == expected);
            if !placement.expected.is_none_or(is_expected) {
                return fail(
                    ErrorKind::Conflict,
                    format!("{} has changed since you opened it: reload it and try again", quoted(path)),
                );
            }
            if self.would_hide_trash(&key).await? {
                candidate = labelled(path, number, is_folder);
                continue;
            }
            match (&existing, placement.on_conflict) {
                (None, _) => {
                    self.require_no_locked_spelling(&key).await?;
                    missing_folder =
                        self.check_new(&candidate, placement.create_parents).await?.map(<[u8]>::to_vec);
                }
                (Some(_), OnConflict::Replace) => {}
                (Some(_), OnConflict::Fail) => break,
                (Some(_), OnConflict::KeepBoth) => {
                    candidate = labelled(path, number, is_folder);
                    continue;
                }
            }
            return Ok(Destination { path: candidate, key, existing, missing_folder });
        }
        fail(ErrorKind::Exists, format!("{} already exists: choose another name", quoted(path)))
    }

    /// Checks the names that a new path would add, and that it has a folder to go into. Returns the outermost missing folder.
    async fn check_new<'a>(&self, mut path: &'a [u8], create_parents: bool) -> Result<Option<&'a [u8]>> {
        let mut missing = None;
        loop {
            let (parent, name) = split(path);
            check_name_length(name)?;
            if parent.is_empty() || self.directory_at(&with_slash(&self.to_key(parent))).await?.is_some() {
                return Ok(missing);
            }
            let problem = match self.node_at(parent).await? {
                Some(Node::Folder(_)) => return Ok(missing),
                Some(Node::File(_)) => "is a file, not a folder",
                None if !create_parents => "does not exist: create that folder first",
                None => {
                    (path, missing) = (parent, Some(parent));
                    continue;
                }
            };
            return fail(ErrorKind::Conflict, format!("{} {problem}", quoted(parent)));
        }
    }
}

pub(crate) fn first_change(outcome: Outcome) -> Result<Changed> {
    if let Outcome::Changed(changed) = outcome
        && let Some(first) = changed.first()
    {
        return Ok(*first);
    }
    fail(ErrorKind::Internal, "the metadata service gave an unexpected answer")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbered_names_keep_their_extension_and_fit() {
        assert_eq!(labelled(b"a.b/report.pdf", 2, false), b"a.b/report (2).pdf");
        assert_eq!(labelled(b".profile", 3, false), b".profile (3)");
        assert_eq!(labelled(b"v1.0", 2, true), b"v1.0 (2)");
        let long = labelled(format!("{}.txt", "é".repeat(125)).as_bytes(), 2, false);
        assert_eq!(long, format!("{} (2).txt", "é".repeat(123)).as_bytes());
    }
}
