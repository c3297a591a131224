//! Restores entries of the trash in place. The same files and folders return, with their ids, shares and links.

use crate::{
    Operation, Properties, Space, fail,
    trash::{delete::BATCH, trash_names::without_slash},
    tree::paths::{explain, lost_race, quoted, split, with_slash},
};
use holdfast_gateway_bucket::{
    ErrorKind, Result,
    lifecycle::aside::{MARK, numbered},
};
use holdfast_meta_raft_machine::{
    cluster_version::RESTORE_EVENTS,
    command::{Changed, TreeChange},
    records::{ENCRYPTION, Extra, FILE, REPLICATION},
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
            let (key, files_before) = (self.entry_key(path)?, files);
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
            if entry.is_none()
                && files == files_before
                && let Some(entry) = self.folder_that_gave_way(&key, since).await?
            {
                files += Box::pin(self.restore_item(entry.node, &self.to_path(entry.key))).await?.files;
            }
        }
        Ok(files)
    }

    /// The last of the selected folders that were deleted at `key`, and have given way to a new one of that name.
    async fn folder_that_gave_way(&self, key: &[u8], selection: Selection) -> Result<Option<TrashEntry>> {
        let (parent, start) = (&key[..key.len() - split(key).1.len()], [key, MARK].concat());
        let (mut after, mut found) = (start.clone(), Vec::new());
        loop {
            let page = self.trash_entries(parent, after).await?;
            let is_folder = |entry: &TrashEntry| {
                entry
                    .key
                    .strip_prefix(start.as_slice())
                    .and_then(numbered)
                    .is_some_and(|(_, rest)| rest == b"/")
            };
            found.extend(
                page.entries.into_iter().filter(|entry| is_folder(entry) && selection.contains(entry)),
            );
            match page.after.filter(|next| next.starts_with(&start)) {
                Some(next) => after = next,
                None => return Ok(found.into_iter().max_by_key(|entry| entry.deleted_ms)),
            }
        }
    }

    /// Restores the selected entries at and below the key `root`. Returns the number of files.
    pub(crate) async fn undelete_below(&self, root: &[u8], selection: Selection) -> Result<u64> {
        let (mut space, mut files, mut after) = (self.clone(), 0, Vec::new());
        loop {
            let (page, mut wanted) = (space.trash_entries(root, after).await?, Vec::new());
            for entry in page.entries.into_iter().filter(|entry| selection.contains(entry)) {
                if entry.key == root || !space.is_stale_log(&entry).await? {
                    wanted.push(entry);
                }
            }
            for batch in wanted.chunks(BATCH) {
                files += space.undelete_batch(batch).await?;
            }
            let Some(next) = page.after else { return Ok(files) };
            (after, space) = (next, self.reopen_in_place().await?);
        }
    }

    /// Whether a file is an SQLite log that was deleted before its database, which has later changes. It would undo those.
    async fn is_stale_log(&self, log: &TrashEntry) -> Result<bool> {
        let Some(key) = log.key.strip_suffix(b"-wal").filter(|key| !split(key).1.is_empty()) else {
            return Ok(false);
        };
        let mtime = |extra: &Extra| Properties::parse(extra.documents.get(FILE).map(String::as_str)).mtime_ns;
        let database_ns = match self.trash_entry(key).await? {
            Some(database) => mtime(&database.extra).filter(|_| database.deleted_ms > log.deleted_ms),
            None => self.look_up(key).await?.current().and_then(|database| mtime(&database.extra)),
        };
        Ok(database_ns.zip(mtime(&log.extra)).is_some_and(|(database_ns, log_ns)| database_ns > log_ns))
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
                        let path = quoted(without_slash(&self.to_path(entry.key.clone())));
                        let advice = match self.bucket.config.object_lock {
                            // Nothing can be renamed there.
                            true => {
                                "delete what has taken its place, or give its restricted folder the list that it had"
                            }
                            false => "rename what has taken its place",
                        };
                        return fail(ErrorKind::Conflict, format!("{path} cannot be restored: {advice}"));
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

    /// Gives the restored file at `key` a new version where one is needed: for those who follow the bucket, or because a space
    /// that has begun to encrypt stores its current files encrypted.
    /// The file stays restored if that is refused.
    pub(crate) async fn renew_restored(&self, key: &[u8], entry: &TrashEntry) -> Result<Option<Changed>> {
        let is_unsealed = self.bucket.encryption.is_some() && !entry.extra.documents.contains_key(ENCRYPTION);
        if entry.marker.is_none() || !(is_unsealed || self.restores_need_versions().await?) {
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

    /// Whether a follower could miss a restore without a new version. Replication skips versions that are older than its rule.
    pub(crate) async fn restores_need_versions(&self) -> Result<bool> {
        Ok(self.bucket.config.documents.contains_key(REPLICATION)
            || self.bucket.has_event_readers() && self.gateway().is_before(RESTORE_EVENTS).await?)
    }
}
