//! Restores entries of the trash in place. The same files and folders return, with their ids, shares and links.

use crate::{
    Operation, Space, fail,
    trash::delete::BATCH,
    tree::paths::{explain, lost_race, quoted, with_slash},
};
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_meta_raft_machine::{
    command::{Changed, TreeChange},
    records::{ENCRYPTION, REPLICATION},
    trash::TrashEntry,
};

/// Which entries of the trash a restore brings back.
#[derive(Clone, Copy)]
pub(crate) enum Selection {
    /// Those that this action deleted.
    Action(u64),
    /// Those that were deleted at or after this time.
    Since(u64),
}

impl Selection {
    fn contains(self, entry: &TrashEntry) -> bool {
        match self {
            Self::Action(action) => entry.action == Some(action),
            Self::Since(since_ms) => entry.deleted_ms >= since_ms,
        }
    }
}

impl Space {
    pub(crate) async fn undelete_paths(&self, paths: &[Vec<u8>], since_ms: Option<u64>) -> Result<u64> {
        let mut files = 0;
        for path in paths {
            let key = self.entry_key(path)?;
            let (folder, since) = (with_slash(&key), Selection::Since(since_ms.unwrap_or(0)));
            let entry = self.trash_entry(&folder).await?.filter(|entry| since.contains(entry));
            let action = entry.as_ref().and_then(|entry| entry.action).filter(|_| since_ms.is_none());
            files += self.undelete_below(&key, since).await?;
            if let Some(entry) = &entry
                && self.is_displaced(entry).await?
            {
                files += Box::pin(self.restore_item(entry.node, &with_slash(path))).await?.files;
                continue;
            }
            files += self.undelete_below(&folder, action.map_or(since, Selection::Action)).await?;
        }
        Ok(files)
    }

    /// Restores the selected entries at and below the key `root`. Returns the number of files.
    pub(crate) async fn undelete_below(&self, root: &[u8], selection: Selection) -> Result<u64> {
        let (mut space, mut files, mut after) = (self.clone(), 0, Vec::new());
        loop {
            let mut page = space.trash_entries(root, after).await?;
            page.entries.retain(|entry| selection.contains(entry));
            for batch in page.entries.chunks(BATCH) {
                files += space.undelete_batch(batch).await?;
            }
            let Some(next) = page.after else { return Ok(files) };
            (after, space) = (next, self.reopen_in_place().await?);
        }
    }

    /// Skips entries that somebody else has restored or purged meanwhile.
    async fn undelete_batch(&self, batch: &[TrashEntry]) -> Result<u64> {
        match self.undelete_entries(batch).await {
            Ok(_) => return Ok(batch.iter().filter(|entry| entry.marker.is_some()).count() as u64),
            Err(error) if lost_race(&error) => {}
            Err(error) => return Err(explain(error)),
        }
        let mut files = 0;
        for entry in batch {
            match self.undelete_entries(std::slice::from_ref(entry)).await {
                Ok(_) => files += u64::from(entry.marker.is_some()),
                Err(error) if !lost_race(&error) => return Err(explain(error)),
                Err(_) => {
                    if self.trash_entry(&entry.key).await?.is_some() {
                        let path = quoted(&self.to_path(entry.key.clone()));
                        return fail(
                            ErrorKind::Conflict,
                            format!("{path} cannot be restored: rename what has taken its place"),
                        );
                    }
                }
            }
        }
        Ok(files)
    }

    /// Authorizes the restore of one entry. It makes an earlier version readable as the current one.
    pub(crate) fn authorize_undelete(&self, entry: &TrashEntry) -> Result<TreeChange> {
        let (path, node) = (entry.key.clone(), entry.node);
        self.require(Operation::Write, Some(&path))?;
        if entry.marker.is_none() {
            return Ok(TreeChange::RestoreDirectory { path, node });
        }
        self.require(Operation::Read, Some(&path))?;
        self.require_on_object(Operation::ReadVersion, &path, &entry.extra)?;
        Ok(TreeChange::Undelete { path, node })
    }

    /// Restores entries in one commit.
    pub(crate) async fn undelete_entries(&self, entries: &[TrashEntry]) -> Result<Vec<Changed>> {
        let changes =
            entries.iter().map(|entry| self.authorize_undelete(entry)).collect::<Result<Vec<_>>>()?;
        let mut changed = self.change_all(changes).await?;
        for (entry, changed) in entries.iter().zip(&mut changed) {
            if let Some(newer) = self.renew_restored(&entry.key, entry).await? {
                *changed = newer;
            }
        }
        Ok(changed)
    }

    /// Gives the restored file at `key` a new version where one is needed: a replica keeps its delete marker, subscribers
    /// hear only that a marker was removed, and a space that has begun to encrypt stores its current files encrypted.
    /// The file stays restored if that is refused.
    pub(crate) async fn renew_restored(&self, key: &[u8], entry: &TrashEntry) -> Result<Option<Changed>> {
        let is_unsealed = self.bucket.encryption.is_some() && !entry.extra.documents.contains_key(ENCRYPTION);
        if entry.marker.is_none() || !(is_unsealed || self.is_followed()) {
            return Ok(None);
        }
        match self.rewrite_current(key).await {
            Ok(mut changed) => Ok(changed.pop()),
            Err(error)
                if matches!(error.kind(), ErrorKind::Quota | ErrorKind::Invalid | ErrorKind::Conflict) =>
            {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// Whether a replica or a subscriber follows the bucket's new versions.
    pub(crate) fn is_followed(&self) -> bool {
        self.bucket.config.documents.contains_key(REPLICATION) || self.bucket.has_event_readers()
    }
}
