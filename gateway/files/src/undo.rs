//! Takes back deletions and moves. The same files and folders return, with their ids, shares and links.

use crate::{
    Change, Operation, Space, Via,
    delete::BATCH,
    fail,
    paths::{Node, explain, lost_race, quoted, with_slash},
};
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_meta_raft_machine::{
    ask::RenamesSince,
    command::{Actor, Changed, Command, TreeChange},
    records::{ENCRYPTION, NOTIFICATION, REPLICATION},
    renames::Rename,
    trash::TrashEntry,
};

/// Pages of the journal in which an undo looks for its move: about 100,000 records.
const JOURNAL_PAGES_MAX: usize = 25;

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
    /// Who makes this handle's changes. The metadata groups a sync client's commits into actions.
    pub(crate) fn actor(&self) -> Option<Actor> {
        let action = Some(self.action?).filter(|_| self.caller.via != Via::Sync);
        Some(Actor { author: self.auth.author().to_document(), action })
    }

    /// The same handle, for changes that do not belong with its earlier ones.
    pub(crate) fn new_action(&self) -> Self {
        Self { action: self.action.map(|_| rand::random()), ..self.clone() }
    }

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
        [REPLICATION, NOTIFICATION].iter().any(|name| self.bucket.config.documents.contains_key(*name))
    }

    /// Whether the journal records that `node` was moved away from the key `from`, which has no slash at its end.
    async fn was_moved_from(&self, node: NodeId, from: &[u8]) -> Result<bool> {
        if self.gateway().is_before(Command::DATES_RENAMES_SINCE).await? {
            return Ok(false);
        }
        let plain = |key: &[u8]| crate::composed(String::from_utf8_lossy(key).trim_end_matches('/'));
        let (wanted, mut before) = (plain(from), None);
        for _ in 0..JOURNAL_PAGES_MAX {
            let page =
                self.meta().ask(RenamesSince { bucket: self.bucket.bucket.id, since_ms: 0, before }).await?;
            let is_it = |rename: &Rename| matches!(rename, Rename::Moved { node: moved, from, .. } if *moved == node && plain(from) == wanted);
            if page.renames.iter().any(is_it) {
                return Ok(true);
            }
            before = page.before;
            if before.is_none() {
                break;
            }
        }
        Ok(false)
    }

    /// Takes back the move of the file or folder `node` from the path `from` to the path `to`.
    ///
    /// # Errors
    /// `Conflict` if it is no longer at `to`, did not come from `from`, or `from` is taken; or if the caller may not move it.
    pub async fn undo_move(&self, node: NodeId, from: &[u8], to: &[u8]) -> Result<()> {
        self.require(Operation::Write, Some(&self.entry_key(from)?))?;
        self.entry_key(to)?;
        let change = match self.node_at(to).await? {
            Some(Node::File(file)) if file.version.node == node => {
                Change::Move { node, from: to.to_vec(), to: from.to_vec() }
            }
            Some(Node::Folder(found)) if found == node => {
                Change::Move { node, from: with_slash(to), to: with_slash(from) }
            }
            Some(_) | None => {
                return fail(
                    ErrorKind::Conflict,
                    format!("the move cannot be undone: {} has been moved or deleted since", quoted(to)),
                );
            }
        };
        if !self.was_moved_from(node, &self.to_key(from)).await? {
            return fail(
                ErrorKind::Conflict,
                format!(
                    "the move cannot be undone: {} was not recently moved from {}",
                    quoted(to),
                    quoted(from)
                ),
            );
        }
        match self.apply(vec![change]).await {
            Err(error) if lost_race(&error) => fail(
                ErrorKind::Conflict,
                format!("the move cannot be undone: rename what has taken the place of {}", quoted(from)),
            ),
            done => done.map(drop).map_err(explain),
        }
    }
}
