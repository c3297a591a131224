//! Deletes files and whole folders, and brings them back from the trash.

use crate::{
    EventKind, Operation, Space,
    activity::ACTIVITY_SINCE,
    fail,
    tree::{
        paths::{ATTEMPTS, Node, explain, kept_changing, lost_race, quoted, split, with_slash},
        spelling::Prefer,
        walk::{Step, Walk},
    },
};
use holdfast_boxed::boxed;
use holdfast_core::file_names::is_safe_save;
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{
    command::TreeChange,
    records::{VersionName, Versioning},
};

/// Paths in one call.
const PATHS_MAX: usize = 1000;

/// Pages of recent activity that an undo searches for the empty folders that were deleted.
const ACTIVITY_PAGES_MAX: usize = 200;

/// Changes in one commit: few enough for the metadata's limit on path components, however deep the paths are.
pub(crate) const BATCH: usize = 36;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Deleted {
    pub files: u64,
    /// When the deletion began. [`Space::undelete`] since this time undoes the call.
    pub deleted_ms: u64,
}

impl Space {
    /// Whether deleted and replaced files can be restored. A bucket that was created through S3 may keep no versions.
    pub fn keeps_versions(&self) -> bool {
        self.bucket.config.versioning == Versioning::Enabled
    }

    /// Deletes files, and folders with all their content. A space that keeps versions keeps them in its trash.
    /// Missing paths are skipped, so a call that failed halfway can be repeated.
    ///
    /// # Errors
    /// If a path is invalid, or the caller may not delete something.
    #[boxed]
    pub async fn delete(&self, paths: &[Vec<u8>]) -> Result<Deleted> {
        self.check_selection(paths)?;
        let mut deleted = Deleted { files: 0, deleted_ms: unix_ms() };
        let space = self.new_action();
        'paths: for path in paths {
            let path = &self.resolve(path).await?;
            for _ in 0..ATTEMPTS {
                match space.delete_one(path, &mut deleted).await {
                    Ok(()) => continue 'paths,
                    Err(error) if lost_race(&error) => {}
                    Err(error) => return Err(explain(error)),
                }
            }
            return Err(kept_changing());
        }
        Ok(deleted)
    }

    async fn delete_one(&self, path: &[u8], deleted: &mut Deleted) -> Result<()> {
        let key = self.entry_key(path)?;
        self.require_unambiguous(path).await?;
        let node = self.node_at(path).await?;
        let is_kept = match &node {
            Some(Node::File(file)) => crate::tree::save::is_kept_backup(&key, file.version.modified_ms),
            Some(Node::Folder(_)) | None => false,
        };
        if !is_kept && let Some(node) = &node {
            let discarded = self.discard_backups(&key, node).await?;
            deleted.files += discarded;
            if discarded > 0 && matches!(node, Node::File(_)) {
                return Ok(());
            }
        }
        match node {
            None => self.require(Operation::Delete, Some(&key)),
            Some(Node::File(file)) => {
                self.remove_steps(vec![Step::File(key, (file.version.node, file.version.id))], deleted).await
            }
            Some(Node::Folder(node)) => {
                self.require_detach(&with_slash(&key))?;
                self.require_unlocked(&key).await?;
                let mut walk = Walk::new(with_slash(&key), node);
                while let Some(steps) = walk.next(self).await? {
                    self.reopen_in_place().await?.remove_steps(steps, deleted).await?;
                }
                // The folder of a save holds nothing to restore once its files are discarded.
                if self.has_restorable_deletes()
                    && is_safe_save(split(&key).1)
                    && let Some(entry) = self.trash_entry(&with_slash(&key)).await?
                    && entry.is_empty
                {
                    self.change_all(vec![TreeChange::PurgeDirectory { path: entry.key, node }]).await?;
                }
                Ok(())
            }
        }
    }

    /// Removes the files of a walk's steps, unless they have changed, and the folders that the steps leave.
    async fn remove_steps(&self, steps: Vec<Step>, deleted: &mut Deleted) -> Result<()> {
        let mut changes = Vec::new();
        for step in steps {
            match step {
                Step::Enter(_) => {}
                Step::File(path, on) => {
                    self.require(Operation::Delete, Some(&path))?;
                    changes.push(TreeChange::RemoveFile { path, on });
                }
                Step::Leave(path, node) => {
                    self.require_detach(&path)?;
                    changes.push(TreeChange::RemoveDirectory { node, path });
                }
            }
        }
        for batch in changes.chunks(BATCH) {
            self.change_all(batch.to_vec()).await?;
            for file in batch.iter().filter(|change| matches!(change, TreeChange::RemoveFile { .. })) {
                // Delete markers carry the time of the metadata leader, whose clock can differ from this one.
                if deleted.files == 0
                    && let Ok(marker) = self.newest(file.path()).await
                    && marker.extra.marker
                {
                    deleted.deleted_ms = deleted.deleted_ms.min(marker.version.modified_ms);
                }
                deleted.files += 1;
            }
        }
        Ok(())
    }

    /// Restores the deleted files at or below the paths, optionally only those deleted since a time. Returns their number.
    /// Without a time, a deleted folder comes back with what was deleted together with it.
    ///
    /// # Errors
    /// If the space has no trash, the caller may not write a file, or something else has taken its place.
    pub async fn undelete(&self, paths: &[Vec<u8>], since_ms: Option<u64>) -> Result<u64> {
        self.check_selection(paths)?;
        let resolved = self.resolve_all(paths, Prefer::Exact).await?;
        let paths = resolved.as_slice();
        if self.bucket.config.versioning == Versioning::Off {
            return fail(
                ErrorKind::Invalid,
                "this space keeps no versions, so deleted files cannot be restored",
            );
        }
        if self.has_restorable_deletes() {
            return self.new_action().undelete_paths(paths, since_ms).await;
        }
        // Before cluster version 24, files come back as new versions and folders as new folders.
        let folders = match since_ms {
            Some(since_ms) if !self.gateway().is_before(ACTIVITY_SINCE).await? => {
                self.folders_removed(paths, since_ms).await?
            }
            Some(_) | None => Vec::new(),
        };
        let mut files = 0;
        for path in paths {
            let key = self.entry_key(path)?;
            files += self.undelete_matching(&key, since_ms.unwrap_or(0)).await?;
            files += self.undelete_matching(&with_slash(&key), since_ms.unwrap_or(0)).await?;
        }
        // Last, because a new folder moves the trash of its name aside.
        for folder in folders {
            match self.create_folder(&folder, true).await {
                Err(error) if error.kind() != ErrorKind::Exists => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        Ok(files)
    }

    /// The folders at or below the paths that were removed since a time.
    async fn folders_removed(&self, paths: &[Vec<u8>], since_ms: u64) -> Result<Vec<Vec<u8>>> {
        let prefixes: Vec<Vec<u8>> = paths.iter().map(|path| with_slash(path)).collect();
        let (mut folders, mut before) = (Vec::new(), None);
        for _ in 0..ACTIVITY_PAGES_MAX {
            let page = self.ungrouped_activity(before).await?;
            for mut event in page.events {
                if event.at_ms.is_some_and(|at_ms| at_ms < since_ms) {
                    return Ok(folders);
                }
                let is_removal = event.kind == EventKind::DirectoryRemoved && event.at_ms.is_some();
                if is_removal && prefixes.iter().any(|prefix| event.path.starts_with(prefix)) {
                    event.path.pop();
                    folders.push(event.path);
                }
            }
            before = page.before;
            if before.is_none() {
                break;
            }
        }
        Ok(folders)
    }

    /// Restores the file with the key `prefix`, or all files below it if it ends with a slash.
    async fn undelete_matching(&self, prefix: &[u8], since_ms: u64) -> Result<u64> {
        let (is_folder, mut space) = (prefix.ends_with(b"/"), self.clone());
        let (mut files, mut after) = (0, Vec::new());
        loop {
            let marker = (!after.is_empty()).then_some(VersionName::BEHIND_ALL);
            let (page, more) = space.seen(prefix, after, marker).await?;
            for shown in &page {
                let matches = if is_folder { !shown.key.ends_with(b"/") } else { shown.key == prefix };
                if matches && shown.latest && shown.marker && shown.modified_ms >= since_ms {
                    files += u64::from(space.undelete_file(&space.to_path(shown.key.clone())).await?);
                }
            }
            let Some(last) = page.last().filter(|_| more && is_folder) else { return Ok(files) };
            (after, space) = (last.key.clone(), self.reopen_in_place().await?);
        }
    }

    /// False if no version of the file is left, or it is back already.
    async fn undelete_file(&self, path: &[u8]) -> Result<bool> {
        match self.restore_version(path, None).await {
            Ok(_) => Ok(true),
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::Exists) => Ok(false),
            Err(error) if lost_race(&error) => {
                let message = format!("{} cannot be restored: rename what has taken its place", quoted(path));
                fail(ErrorKind::Conflict, message)
            }
            Err(error) => Err(explain(error)),
        }
    }

    pub(crate) fn check_selection(&self, paths: &[Vec<u8>]) -> Result<()> {
        if paths.len() > PATHS_MAX {
            return fail(ErrorKind::Invalid, format!("one request can name at most {PATHS_MAX} paths"));
        }
        paths.iter().try_for_each(|path| self.entry_key(path).map(drop))
    }
}
