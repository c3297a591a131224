//! A single file that is shared with a user. The user opens it as a space that holds only this file.
//!
//! The root of such a space is a directory that cannot exist, and only the file's name maps to a real key. An
//! operation that knows nothing about file shares therefore finds nothing beside the file.

use crate::{ChangePage, Entry, EntryChange, Files, Listing, Space, fail, tree::paths::split};
use holdfast_core::ids::{BucketId, NodeId};
use holdfast_gateway_bucket::{Action, ErrorKind, Result};
use holdfast_meta_raft_machine::{
    ask::{FileShareOf, FileSharesOf, IssuedFileShareOf, IssuedFileSharesOf, JournalHeads, LookedUp},
    cluster_version::{FILE_SHARES, SHARE_ISSUERS},
    records::FileShare,
};

/// The root of a shared file's space. S3 keys are UTF-8, and all other names are free of NUL.
pub(crate) const NO_DIRECTORY: &[u8] = b"\xff\0/";

/// The node that stands for that root.
const ROOT: NodeId = NodeId(0);

/// The name by which [`Files::open`] opens a shared file. No bucket's name has an `@`.
pub(crate) fn space_name(bucket: &str, number: u64) -> String {
    format!("{bucket}@{number}")
}

/// The bucket and the share's number in a [`space_name`].
pub(crate) fn parse_space_name(name: &str) -> Option<(&str, u64)> {
    let (bucket, number) = name.split_once('@').filter(|(bucket, _)| !bucket.contains('/'))?;
    Some((bucket, number.parse().ok()?))
}

pub(crate) fn file_name(share: &FileShare) -> &[u8] {
    split(&share.path).1
}

/// Whether the share allows `action` on `key`, or on the space itself. An editor cannot delete or rename the file.
pub(crate) fn covers(share: &FileShare, action: Action, key: Option<&[u8]>) -> bool {
    match key {
        None => action == Action::ListBucket,
        Some(key) => {
            key == share.path && (action.reads_files() || action == Action::PutObject && share.writes)
        }
    }
}

impl Files {
    /// The file shares of one bucket or of all, with one user or with all.
    pub(crate) async fn file_shares(
        &self,
        bucket: Option<BucketId>,
        user: Option<&str>,
    ) -> Result<Vec<(BucketId, u64, FileShare)>> {
        if self.gateway().is_before(FILE_SHARES).await? {
            return Ok(Vec::new());
        }
        let (meta, user) = (self.gateway().meta(), user.map(str::to_owned));
        if self.gateway().is_before(SHARE_ISSUERS).await? {
            return Ok(meta.ask(FileSharesOf { bucket, user }).await?);
        }
        let found = meta.ask(IssuedFileSharesOf { bucket, user }).await?;
        Ok(found.into_iter().map(|(bucket, number, share)| (bucket, number, share.into())).collect())
    }

    /// The share with this number, if it is the user's and its file is not deleted.
    pub(crate) async fn file_share(
        &self,
        (bucket, name): (BucketId, &str),
        number: u64,
        user: &str,
    ) -> Result<Option<FileShare>> {
        if self.gateway().is_before(FILE_SHARES).await? {
            return Ok(None);
        }
        let subjects = self.gateway().identities.directory.now().subjects_of(user);
        let share = if self.gateway().is_before(SHARE_ISSUERS).await? {
            self.gateway().meta().ask(FileShareOf { bucket, number }).await?
        } else {
            self.gateway().meta().ask(IssuedFileShareOf { bucket, number }).await?.map(FileShare::from)
        };
        let Some(share) = share.filter(|share| subjects.contains(&share.user)) else { return Ok(None) };
        Ok(self.shared_file_size(name, &share).await?.map(|_| share))
    }

    /// `None` while the file is deleted.
    pub(crate) async fn shared_file_size(&self, bucket: &str, share: &FileShare) -> Result<Option<u64>> {
        Ok(match self.gateway().lookup(bucket, Some((share.path.clone(), None))).await?.1 {
            LookedUp::Found(object) if !object.extra.marker => Some(object.version.bytes),
            LookedUp::Found(_) | LookedUp::NotAsked | LookedUp::NoKey | LookedUp::NoVersion => None,
        })
    }
}

impl Space {
    /// Whether the space is a single shared file.
    pub fn is_file(&self) -> bool {
        self.file.is_some()
    }

    pub(crate) async fn list_shared_file(&self, share: &FileShare) -> Result<Listing> {
        let (cursor, entry) = self.shared_file_now(share).await?;
        Ok(Listing { entries: vec![entry], after: None, cursor, directory: ROOT })
    }

    /// Repeats the file's state after any change in the bucket.
    pub(crate) async fn shared_file_changes(&self, share: &FileShare, cursor: u64) -> Result<ChangePage> {
        let (head, entry) = self.shared_file_now(share).await?;
        let changes = (head != cursor).then_some(EntryChange::Updated(entry)).into_iter().collect();
        Ok(ChangePage { changes, next: head, head, lost: false, root: Some(ROOT) })
    }

    /// The end of the journal, and the file at that point or later.
    async fn shared_file_now(&self, share: &FileShare) -> Result<(u64, Entry)> {
        let heads = self.meta().ask(JournalHeads { buckets: vec![self.bucket.bucket.id] }).await?;
        let entry = self.stat(file_name(share)).await?.filter(|entry| entry.file.is_some());
        match heads.into_iter().next().flatten().zip(entry) {
            Some(found) => Ok(found),
            None => fail(ErrorKind::NotFound, "the shared file was moved or deleted"),
        }
    }
}
