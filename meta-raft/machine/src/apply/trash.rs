//! Puts folders into the trash, and takes files and folders out of it. See [`crate::trash`].

use super::{
    Step, Tx,
    tree::{Walk, split},
};
use crate::{
    command::{Actor, Demand, Precondition, Rejection},
    keys::{self, Tree},
    protection::Section,
    query,
    records::{
        AUTHOR, Acted, Change, DeletedFolder, DeletedTotals, DirEntry, Extra, LastAction, Location,
        REPLICATION, Record, Version, VersionName, Versioning,
    },
    trash::{self, ACTION, Stored},
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::{View, scan_prefix},
};

/// A sync client deletes a large folder in several commits. Those that follow each other within this time are one action.
const ACTION_GAP_MS: u64 = 10_000;

/// Versions that are compared to discard a temporary file. One with more goes to the trash.
const COMPARED_MAX: usize = 32;

/// Versions with content that can stand in for a temporary file: the saved one, and the one that it replaced. Older ones
/// may be about to expire.
const COPIES_MAX: usize = 2;

fn hidden_entries_of(bucket: BucketId) -> Vec<u8> {
    [keys::table(keys::Table::HiddenEntry).as_slice(), &bucket.0.to_be_bytes()].concat()
}

fn name_of((version, extra): &Stored) -> VersionName {
    if extra.named { VersionName::Id(version.id) } else { VersionName::Null }
}

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn begin_action(&mut self, bucket: BucketId, Actor { author, action }: Actor) -> Step<()> {
        self.usage(bucket)?;
        let (at_ms, key) = (self.wall_ms, trash::action_key(bucket, &author));
        let action = match action {
            Some(action) => action,
            None => {
                let last =
                    self.read::<LastAction>(&key)?.filter(|last| at_ms.abs_diff(last.at_ms) < ACTION_GAP_MS);
                // Two devices can begin in the same raft entry.
                let first = blake3::Hasher::new().update(&key).update(&self.index.to_be_bytes()).finalize();
                let first = first.as_bytes().first_chunk().copied().map_or(0, u64::from_be_bytes);
                let action = last.map_or(first, |last| last.action);
                self.write(key, &LastAction { action, at_ms });
                action
            }
        };
        self.acting = Some(Acted { author, action, at_ms, restores: false });
        Ok(())
    }

    /// Says whether the journal records that follow are those of a restore.
    pub(super) fn set_restoring(&mut self, restores: bool) {
        if let Some(acting) = &mut self.acting {
            acting.restores = restores;
        }
    }

    /// The documents in which a delete marker names its actor.
    pub(super) fn actor_documents(&self) -> Vec<(String, String)> {
        let Some(acting) = &self.acting else { return Vec::new() };
        vec![(AUTHOR.to_owned(), acting.author.clone()), (ACTION.to_owned(), acting.action.to_string())]
    }

    fn hidden_directory(&self, bucket: BucketId, path: &[u8]) -> Step<Option<NodeId>> {
        let found = self.walk(Tree::Hidden, bucket, path)?.directory(path);
        Ok(found.map(|(node, _)| node).filter(|_| path.ends_with(b"/")))
    }

    /// The deleted folder at `path`, with the node of its hidden directory.
    pub(super) fn deleted_folder(
        &self,
        bucket: BucketId,
        path: &[u8],
    ) -> Step<Option<(NodeId, DeletedFolder)>> {
        let Some(hidden) = self.hidden_directory(bucket, path)? else { return Ok(None) };
        Ok(self.read::<DeletedFolder>(&trash::folder_key(bucket, hidden))?.map(|folder| (hidden, folder)))
    }

    /// What `action` has deleted below a hidden directory.
    fn deleted_totals(&self, bucket: BucketId, hidden: NodeId, action: u64) -> Step<DeletedTotals> {
        let known = self.read::<DeletedTotals>(&trash::totals_key(bucket, hidden))?;
        Ok(known.filter(|known| known.action == action).unwrap_or(DeletedTotals {
            action,
            files: 0,
            bytes: 0,
        }))
    }

    /// Adds what was just deleted at `path` to the totals of its folder.
    pub(super) fn count_deleted(
        &mut self,
        bucket: BucketId,
        path: &[u8],
        files: u64,
        bytes: u64,
    ) -> Step<()> {
        let Some(action) = self.acting.as_ref().map(|acting| acting.action) else { return Ok(()) };
        let Some(hidden) = self.hidden_directory(bucket, split(path).0)? else { return Ok(()) };
        let mut totals = self.deleted_totals(bucket, hidden, action)?;
        totals.files += files;
        totals.bytes = totals.bytes.saturating_add(bytes);
        self.write(trash::totals_key(bucket, hidden), &totals);
        Ok(())
    }

    /// Puts the folder that `live` led to into the trash, and suspends its shares and links. They end if the bucket has
    /// no trash, or the command names no actor.
    pub(super) fn trash_folder(&mut self, bucket: BucketId, path: &[u8], live: &Walk) -> Step<()> {
        self.trash_restriction(bucket, path)?;
        let has_trash = self.config(bucket)?.versioning == Versioning::Enabled;
        let Some(Acted { author, action, at_ms, .. }) = self.acting.clone().filter(|_| has_trash) else {
            // An earlier folder of this name must not return around this one's files.
            if self.deleted_folder(bucket, path)?.is_some() {
                self.drop_folder(bucket, path)?;
            }
            return self.move_readers(bucket, path, None);
        };
        let hidden = match self.hidden_directory(bucket, path)? {
            Some(hidden) => hidden,
            None => {
                let node = self.next_node();
                self.attach(bucket, Tree::Hidden, path, &DirEntry::Kept { node, children: 0 })?;
                node
            }
        };
        let (node, totals) = (live.last(), self.deleted_totals(bucket, hidden, action)?);
        // An earlier folder of this name.
        self.forget_folder(bucket, hidden)?;
        let above: Vec<String> =
            live.nodes().filter(|above| *above != node).map(|above| above.0.to_string()).collect();
        let (ended_in, next_version) = (above.join(" "), VersionId(self.header.next_version));
        self.write(
            trash::folder_key(bucket, hidden),
            &DeletedFolder { node, author, at_ms, totals, ended_in, next_version },
        );
        let (walk, own) =
            (self.walk(Tree::Hidden, bucket, path)?, Location { parent: hidden, name: Vec::new() });
        self.index_trash(bucket, walk.locations().chain([(node, own)]))?;
        self.count_deleted(bucket, path, totals.files, totals.bytes)?;
        let suspended = [trash::suspended_prefix(node).as_slice(), path].concat();
        // Links and shares of the files in it stay with the deleted files.
        self.rewrite_folder_readers(bucket, &|known| (known == path).then(|| suspended.clone()))
    }

    /// Drops the records of a hidden directory, and ends the shares and links that are still suspended with it.
    pub(super) fn forget_folder(&mut self, bucket: BucketId, hidden: NodeId) -> Step<()> {
        self.remove(trash::totals_key(bucket, hidden))?;
        let key = trash::folder_key(bucket, hidden);
        let Some(folder) = self.read::<DeletedFolder>(&key)? else { return Ok(()) };
        self.kv.delete(key);
        self.remove(Section::Trash.key(&[bucket.0, folder.node.0]))?;
        self.move_readers(bucket, &trash::suspended_prefix(folder.node), None)
    }

    /// Removes the deleted folder at `path` from the trash. Its hidden directory stays while it holds anything.
    pub(super) fn drop_folder(&mut self, bucket: BucketId, path: &[u8]) -> Step<()> {
        let Some((name, entry)) = self.entry_in(Tree::Hidden, bucket, path)? else { return Ok(()) };
        self.forget_folder(bucket, entry.node())?;
        self.check_restrictions_later(bucket, path);
        match entry {
            DirEntry::Kept { children: 0, .. } => self.detach(bucket, Tree::Hidden, path, &name),
            DirEntry::Kept { node, children } => {
                let parent = self.walk(Tree::Hidden, bucket, split(path).0)?.last();
                self.write(
                    keys::dir_entry(Tree::Hidden, bucket, parent, &name),
                    &DirEntry::Directory { node, children },
                );
                Ok(())
            }
            DirEntry::File { .. } | DirEntry::Directory { .. } | DirEntry::Touched { .. } => Ok(()),
        }
    }

    /// Brings back the deleted folders on the way to `path`, and `path` itself if it is one. False if a file is in the way.
    /// `next_version` is the first version after the deletion of `path`.
    pub(super) fn restore_folders(
        &mut self,
        bucket: BucketId,
        path: &[u8],
        next_version: VersionId,
    ) -> Step<bool> {
        if self.restore_would_open(bucket, path, next_version)? {
            return Ok(false);
        }
        let present = self.walk(Tree::Live, bucket, path)?.depth();
        for end in (0..path.len()).filter(|end| path[*end] == b'/').skip(present) {
            let path = &path[..=end];
            if self.is_taken(bucket, path)? {
                return Ok(false);
            }
            let Some((_, folder)) = self.deleted_folder(bucket, path)? else { continue };
            // What was deleted after the folder was in a later one of that name, which never had these shares and links.
            if next_version > folder.next_version {
                self.drop_folder(bucket, path)?;
                continue;
            }
            self.revive_folder(bucket, path, folder.node)?;
            self.drop_folder(bucket, path)?;
        }
        Ok(true)
    }

    /// Puts a deleted folder at a free path, and resumes its shares and links.
    pub(super) fn revive_folder(&mut self, bucket: BucketId, path: &[u8], node: NodeId) -> Step<()> {
        let parent = self.attach(bucket, Tree::Live, path, &DirEntry::Kept { node, children: 0 })?;
        self.journal_rename(bucket, Change::Make, (node, VersionId(0)), parent, (None, path))?;
        self.revive_restriction(bucket, path, node)?;
        let suspended = trash::suspended_prefix(node);
        self.rewrite_folder_readers(bucket, &|known| known.starts_with(&suspended).then(|| path.to_vec()))
    }

    /// The version that is back; `None` if the file is not in the trash at `path`, or its name is taken.
    pub(super) fn undelete(
        &mut self,
        bucket: BucketId,
        path: &[u8],
        node: NodeId,
    ) -> Step<Option<VersionId>> {
        let hidden = self.walk(Tree::Hidden, bucket, path)?.file;
        if path.ends_with(b"/")
            || hidden.is_none_or(|(found, _)| found != node)
            || self.is_taken(bucket, path)?
        {
            return Ok(None);
        }
        let (markers, Some((version, _))) = trash::under_markers(&self.kv, bucket, node)? else {
            return Ok(None);
        };
        let deletion = markers.last().map_or(version.id, |(marker, _)| marker.id);
        if !self.restore_folders(bucket, path, VersionId(deletion.0 + 1))? {
            return Ok(None);
        }
        self.delete_versions(bucket, path, &markers)?;
        Ok(Some(version.id))
    }

    /// Removes all versions of the temporary file `node`, if the file `kept` has their content. Whether it did.
    pub(super) fn discard(&mut self, bucket: BucketId, path: &[u8], node: NodeId, kept: &[u8]) -> Step<bool> {
        // A replica learns of a deletion only from a delete marker, and would keep the temporary file.
        if self.config(bucket)?.documents.contains_key(REPLICATION) {
            return Ok(false);
        }
        let Some((other, _)) = self.walk(Tree::Live, bucket, kept)?.file.filter(|(other, _)| *other != node)
        else {
            return Ok(false);
        };
        let (versions, copies) = (self.newest_versions(bucket, node)?, self.newest_versions(bucket, other)?);
        let copies: Vec<Stored> =
            copies.into_iter().filter(|(copy, _)| copy.bytes > 0).take(COPIES_MAX).collect();
        let is_spare = |(version, extra): &Stored| {
            let is_copy = |(copy, _): &Stored| (copy.etag, copy.bytes) == (version.etag, version.bytes);
            !extra.is_locked(self.expiry_ms, false) && (version.bytes == 0 || copies.iter().any(is_copy))
        };
        if versions.len() > COMPARED_MAX || !versions.iter().all(is_spare) {
            return Ok(false);
        }
        self.keep_above(bucket, path)?;
        self.delete_versions(bucket, path, &versions)?;
        Ok(true)
    }

    fn newest_versions(&self, bucket: BucketId, node: NodeId) -> Step<Vec<Stored>> {
        let mut found = Vec::new();
        for (_, value) in scan_prefix(&self.kv, &keys::versions_of(bucket, node), COMPARED_MAX + 1)? {
            let version = Version::from_bytes(&value)?;
            let extra: Extra = query::extra(&self.kv, bucket, node, version.id)?;
            found.push((version, extra));
        }
        Ok(found)
    }

    /// Removes versions that are listed newest first. The newest goes last, so the key changes only once.
    pub(super) fn delete_versions(&mut self, bucket: BucketId, key: &[u8], versions: &[Stored]) -> Step<()> {
        for version in versions.iter().rev() {
            let removed = self.delete_version(
                bucket,
                key,
                name_of(version),
                Precondition::default(),
                false,
                Demand::None,
            )?;
            if !removed.existed {
                return Err(Rejection::NoSuchVersion.into());
            }
        }
        Ok(())
    }

    /// Whether the trash holds more than `limit` names.
    pub(super) fn trash_exceeds(&self, bucket: BucketId, limit: usize) -> Step<bool> {
        Ok(scan_prefix(&self.kv, &hidden_entries_of(bucket), limit + 1)?.len() > limit)
    }

    /// Removes what is left of the trash of a bucket without objects.
    pub(super) fn forget_trash(&mut self, bucket: BucketId) -> Step<()> {
        for prefix in [hidden_entries_of(bucket), trash::records_of(bucket)] {
            for (key, _) in scan_prefix(&self.kv, &prefix, usize::MAX)? {
                self.kv.delete(key);
            }
        }
        Ok(())
    }
}
