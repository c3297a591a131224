//! Applies the steps that [a rewind's plan](crate::protection::rewind) consists of.

use super::{Step, Stop, Tx, names::BELOW_MAX, namespace::check_key, versions::Draft};
use crate::{
    cluster_version::PRIVATE_HISTORY,
    command::{Condition, Precondition, Rejection, RewindAction, RewindStep, TreeChange, Within},
    keys::{self, Tree},
    protection::Section,
    query,
    records::{Change, DirEntry, Extra, FILE, FILE_SINCE, HeldVersion, REPLICATION, RESTORES},
    trash,
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::{View, scan_prefix},
};

const OUTDATED: Rejection = Rejection::Overtaken { at: 0 };

/// A plan changes one node fewer times than this.
const CHANGES_MAX: usize = 8;

fn require(condition: bool) -> Step<()> {
    if condition { Ok(()) } else { Err(OUTDATED.into()) }
}

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn rewind(&mut self, bucket: BucketId, step: RewindStep) -> Step<()> {
        let RewindStep { node, expected, planned_at, key, parent, action } = step;
        let log = self.undo_log(bucket);
        require(log.active()?.is_some_and(|state| (state.floor..=state.next).contains(&planned_at)))?;
        let changes = log.positions_of(node, planned_at, CHANGES_MAX)?;
        if let Some(last) = changes.last() {
            require(changes.len() < CHANGES_MAX && log.record(*last)?.after == expected)?;
        }
        check_key(&key)?;
        self.check_within(bucket, &key, Within::Node(parent), 0)?;
        let entry = self.entry_in(Tree::Live, bucket, &key)?.map(|(_, entry)| entry);
        let is_in_place = expected.is_some() && !matches!(action, RewindAction::Move { .. });
        require(entry.as_ref().map(DirEntry::node) == is_in_place.then_some(node))?;
        let current = if let Some(DirEntry::File { current, .. }) = entry { Some(current) } else { None };
        self.cause.rewound = Some(node);
        self.set_restoring(expected.is_none());
        match (action, current) {
            (RewindAction::Remove, None) => self.remove_directory(bucket, node, &key, OUTDATED),
            (RewindAction::Remove, Some(current)) => {
                self.keep_above(bucket, &key)?;
                let by = (self.config(bucket)?.owner, None);
                self.delete_object(bucket, &key, Precondition::default(), by, Change::Delete, None)?;
                self.count_deleted(bucket, &key, 1, current.bytes)
            }
            (RewindAction::Move { from }, _) => {
                require(self.move_name(bucket, node, (&from, &key), &mut { BELOW_MAX })?.is_some())
            }
            (RewindAction::RestoreFolder, _) => {
                require(!is_in_place && key.ends_with(b"/"))?;
                self.restore_folder(bucket, &key, node)
            }
            (RewindAction::RestoreFile { version, extra, may_replace_original }, current) => {
                require(!key.ends_with(b"/"))?;
                let current = match current {
                    Some(current) => Some(current.version),
                    None => {
                        // Its last version ended where it was deleted, which may be a place with other readers.
                        self.cause.keeps_end = self.header.cluster_version >= PRIVATE_HISTORY;
                        self.take_from_trash(bucket, &key, node)?
                    }
                };
                // Replicas and subscribers hear only of new versions.
                let config = self.config(bucket)?;
                if current != Some(version)
                    || config.documents.contains_key(REPLICATION)
                    || self.records_events(&config)
                {
                    return self.repeat_version(bucket, &key, (node, version), extra, may_replace_original);
                }
                let text = extra.documents.get(FILE).cloned();
                if query::extra(&self.kv, bucket, node, version)?.documents.remove(FILE) != text {
                    let describe =
                        TreeChange::Describe { path: key, on: (node, version), name: FILE.to_owned(), text };
                    self.change_name(bucket, "", describe, 0, &mut 0)?;
                }
                Ok(())
            }
        }
    }

    fn restore_folder(&mut self, bucket: BucketId, key: &[u8], node: NodeId) -> Step<()> {
        let in_trash = self.undo_log(bucket).trash_key(node)?;
        // The trash must not bring the same node back a second time. The record goes first, or `drop_folder` would end
        // the folder's shares.
        if let Some(path) = in_trash
            && let Some((hidden, _)) =
                self.deleted_folder(bucket, &path)?.filter(|(_, folder)| folder.node == node)
        {
            self.kv.delete(trash::folder_key(bucket, hidden));
            self.kv.delete(Section::Trash.key(&[bucket.0, node.0]));
            self.drop_folder(bucket, &path)?;
        }
        if self.deleted_folder(bucket, key)?.is_some() {
            self.clear_hidden(bucket, key, &mut { BELOW_MAX })?;
        }
        self.revive_folder(bucket, key, node)
    }

    /// Brings a deleted file's history to `key` and removes its delete markers. Returns the version below them, if any is left.
    fn take_from_trash(&mut self, bucket: BucketId, key: &[u8], node: NodeId) -> Step<Option<VersionId>> {
        let occupant =
            |tx: &Self| tx.walk(Tree::Hidden, bucket, key).map(|walk| walk.file.map(|(node, _)| node));
        if occupant(self)? != Some(node) {
            self.clear_hidden(bucket, key, &mut 0)?;
            require(occupant(self)?.is_none())?;
            if scan_prefix(&self.kv, &keys::versions_of(bucket, node), 1)?.is_empty() {
                return Ok(None);
            }
            let from = self.undo_log(bucket).trash_key(node)?.ok_or(OUTDATED)?;
            let found = self.entry_in(Tree::Hidden, bucket, &from)?.filter(|(_, entry)| entry.node() == node);
            let (name, entry) = found.ok_or(OUTDATED)?;
            self.detach(bucket, Tree::Hidden, &from, &name)?;
            self.attach(bucket, Tree::Hidden, key, &entry)?;
            self.journal_rename(
                bucket,
                Change::GiveWay,
                (node, VersionId(0)),
                NodeId::ROOT,
                (Some(&from), key),
            )?;
            self.move_links(bucket, &from, Some(key))?;
        }
        let (markers, Some((below, _))) = trash::under_markers(&self.kv, bucket, node)? else {
            return Ok(None);
        };
        self.delete_versions(bucket, key, &markers)?;
        Ok(Some(below.id))
    }

    /// Adds a version with the content of an earlier one.
    fn repeat_version(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        (node, id): (NodeId, VersionId),
        mut extra: Extra,
        may_replace_original: bool,
    ) -> Step<()> {
        let original = self.undo_log(bucket).content(node, id)?.ok_or(Rejection::NoSuchVersion)?;
        self.reference(original.segments())?;
        let HeldVersion { version, inline, extra: mut of_original } = original;
        if self.header.cluster_version >= PRIVATE_HISTORY {
            let file = of_original.documents.remove(FILE_SINCE).unwrap_or_default();
            extra.documents.insert(RESTORES.to_owned(), file);
            self.end_later_links(bucket, key, (node, id))?;
        }
        let draft = Draft::repeating(version, inline, extra);
        let baseline = self.baseline(bucket)?;
        self.commit(bucket, key, Condition::Always, draft)?;
        match self.check_quota(bucket).and_then(|()| self.check_growth(bucket, baseline)) {
            Err(Stop::Rejected(_)) => {
                let original = query::version(&self.kv, bucket, node, id)?;
                let spare = original
                    .filter(|(_, extra)| may_replace_original && !extra.is_locked(self.expiry_ms, false));
                self.delete_versions(bucket, key, spare.as_slice())
            }
            within_quota => within_quota,
        }
    }
}
