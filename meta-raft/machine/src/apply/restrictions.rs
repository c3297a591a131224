//! Keeps each [restriction](crate::restrictions) with its folder, through moves, the trash and restores.

use super::{Step, Tx, names::BELOW_MAX};
use crate::{
    cluster_version::RESTRICTED_FOLDERS,
    command::{ConfigChange, Outcome, Rejection, TreeChange},
    keys::{self, Tree},
    nodes, query,
    records::{BucketConfig, Change, Members, Record, Restriction},
    restrictions::{
        FOLDERS_MAX, MEMBERS_MAX, RESERVED_MS, RESTRICTED, at_path, folders_of, node_key, nodes_of, number,
        of_node, opened_key, path_key, records_of,
    },
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::{View, scan_prefix},
};

/// Earlier keys that a record lists. Beyond them, the oldest two become their common prefix, which hides more.
const FORMER_PATHS_MAX: usize = 8;

fn unplaced(node: NodeId, members: Members) -> Restriction {
    Restriction {
        node,
        path: None,
        is_deleted: true,
        members,
        former_paths: Vec::new(),
        reserved_until_ms: None,
    }
}

impl<V: View + ?Sized> Tx<'_, V> {
    /// See [`ShareChange::Restrict`](crate::command::ShareChange::Restrict).
    pub(super) fn restrict(
        &mut self,
        bucket: BucketId,
        path: Vec<u8>,
        expected: Option<NodeId>,
        members: Option<Members>,
    ) -> Step<Outcome> {
        let is_too_long = members.as_ref().is_some_and(|members| members.len() > MEMBERS_MAX);
        if !path.ends_with(b"/") || is_too_long {
            return Err(Rejection::Malformed.into());
        }
        // Readers are judged by the places in the node index.
        if !nodes::is_complete(&self.kv)? {
            return Err(Rejection::BucketState.into());
        }
        let known = at_path(&self.kv, bucket, &path)?.filter(|known| known.reserved_until_ms.is_none());
        let live = self.live_folder(bucket, &path)?;
        if known.as_ref().map(|known| known.node).or(live) != expected {
            return Err(Rejection::PreconditionFailed.into());
        }
        if live.is_some() {
            self.set_restricted_trash_aside(bucket, &path)?;
        }
        let node = match (known, members) {
            (None, None) => return Err(Rejection::NoSuchKey.into()),
            (Some(known), None) => {
                self.remove_restriction(bucket, &known);
                known.node
            }
            (Some(known), Some(members)) => {
                self.write(node_key(bucket, known.node), &Restriction { members, ..known });
                known.node
            }
            (None, Some(members)) => self.add_restriction(bucket, &path, live, members)?,
        };
        // Wakes those who follow the bucket.
        if live.is_some() {
            let parent = self.walk(Tree::Live, bucket, super::split(&path).0)?.last();
            self.journal(bucket, Change::TouchDirectory, (node, VersionId(0)), parent, &path)?;
        }
        self.note_new_members(bucket)
    }

    /// The deleted, restricted folder whose path a write has given to a new one, with its first version after the deletion.
    fn displaced_restriction(&self, bucket: BucketId, path: &[u8]) -> Step<Option<(Restriction, VersionId)>> {
        let Some((_, folder)) = self.deleted_folder(bucket, path)? else { return Ok(None) };
        Ok(of_node(&self.kv, bucket, folder.node)?.map(|record| (record, folder.next_version)))
    }

    /// Runs before a folder's list changes, so that no restore puts the files of its deleted namesake into it.
    fn set_restricted_trash_aside(&mut self, bucket: BucketId, path: &[u8]) -> Step<()> {
        let Some((record, next_version)) = self.displaced_restriction(bucket, path)? else { return Ok(()) };
        if !self.config(bucket)?.object_lock {
            let to = [&path[..path.len() - 1], format!(" (deleted {})/", next_version.0).as_bytes()].concat();
            self.set_aside(bucket, record.node, (path, &to), &mut { BELOW_MAX })?;
        }
        Ok(())
    }

    /// Whether a restore would put what was deleted in a restricted folder into a namesake with another list. That remains
    /// possible under Object Lock, where nothing can be set aside.
    pub(super) fn restore_would_open(
        &self,
        bucket: BucketId,
        path: &[u8],
        next_version: VersionId,
    ) -> Step<bool> {
        if !self.config(bucket)?.documents.contains_key(RESTRICTED) {
            return Ok(false);
        }
        for folder in folders_of(path) {
            if let Some((old, deleted_before)) = self.displaced_restriction(bucket, folder)?
                && next_version <= deleted_before
                && self.live_folder(bucket, folder)?.is_some()
                && self.restriction_at(bucket, folder)?.is_none_or(|new| new.members != old.members)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// See [`ShareChange::RestrictHistory`](crate::command::ShareChange::RestrictHistory).
    pub(super) fn restrict_history(
        &mut self,
        bucket: BucketId,
        node: NodeId,
        members: Members,
    ) -> Step<Outcome> {
        let known = of_node(&self.kv, bucket, node)?;
        self.write(node_key(bucket, node), &known.unwrap_or_else(|| unplaced(node, members)));
        self.note_new_members(bucket)
    }

    fn note_new_members(&mut self, bucket: BucketId) -> Step<Outcome> {
        let has_any = !scan_prefix(&self.kv, &nodes_of(bucket), 1)?.is_empty();
        let text = has_any.then(|| format!("change {}", self.index));
        self.configure_bucket(bucket, ConfigChange::Document(RESTRICTED.to_owned(), text))
    }

    fn add_restriction(
        &mut self,
        bucket: BucketId,
        path: &[u8],
        live: Option<NodeId>,
        members: Members,
    ) -> Step<NodeId> {
        let all = self.all_restrictions(bucket)?;
        if all.iter().filter(|other| other.path.is_some() && other.reserved_until_ms.is_none()).count()
            >= FOLDERS_MAX
        {
            return Err(Rejection::TooLarge.into());
        }
        let create = TreeChange::MakeDirectory { path: path.to_vec() };
        let node = match live {
            Some(node) => node,
            None => self.change_name(bucket, "", create, 0, &mut { BELOW_MAX })?.node,
        };
        self.keep_directory(bucket, path)?;
        self.place_restriction(bucket, unplaced(node, members), Some(path.to_vec()), false).map(|()| node)
    }

    fn all_restrictions(&self, bucket: BucketId) -> Step<Vec<Restriction>> {
        let all = scan_prefix(&self.kv, &nodes_of(bucket), usize::MAX)?;
        Ok(all.iter().map(|(_, value)| Restriction::from_bytes(value)).collect::<Result<_, _>>()?)
    }

    fn remove_restriction(&mut self, bucket: BucketId, record: &Restriction) {
        self.kv.delete(node_key(bucket, record.node));
        record.path.iter().for_each(|path| self.kv.delete(path_key(bucket, path)));
    }

    fn supports_restrictions(&self) -> bool {
        self.header.cluster_version >= RESTRICTED_FOLDERS
    }

    fn live_folder(&self, bucket: BucketId, path: &[u8]) -> Step<Option<NodeId>> {
        Ok(query::directory(&self.kv, Tree::Live, bucket, path)?)
    }

    fn restriction_at(&self, bucket: BucketId, path: &[u8]) -> Step<Option<Restriction>> {
        Ok(if self.supports_restrictions() { at_path(&self.kv, bucket, path)? } else { None })
    }

    /// The restrictions at and below `path`, with their keys.
    fn restrictions_below(&self, bucket: BucketId, path: &[u8]) -> Step<Vec<(Vec<u8>, Restriction)>> {
        let mut found = Vec::new();
        if self.supports_restrictions() {
            for (_, node) in scan_prefix(&self.kv, &path_key(bucket, path), usize::MAX)? {
                let record = of_node(&self.kv, bucket, NodeId(number(&node)?))?;
                found.extend(record.and_then(|record| Some((record.path.clone()?, record))));
            }
        }
        Ok(found)
    }

    /// Stores a record with a new key or state. A deleted folder that had that key loses it.
    fn place_restriction(
        &mut self,
        bucket: BucketId,
        mut record: Restriction,
        path: Option<Vec<u8>>,
        is_deleted: bool,
    ) -> Step<()> {
        if let Some(old) = record.path.take().filter(|old| Some(old) != path.as_ref()) {
            self.kv.delete(path_key(bucket, &old));
            if record.reserved_until_ms.is_none() {
                // The journal records of the change itself follow.
                let next = query::usage(&self.kv, bucket)?.unwrap_or_default().journal_next;
                record.former_paths.push((next, old.clone()));
                self.reserve_path(bucket, old, record.members.clone());
            }
        }
        if record.former_paths.len() > FORMER_PATHS_MAX {
            let (_, oldest) = record.former_paths.remove(0);
            let next = &mut record.former_paths[0].1;
            next.truncate(next.iter().zip(oldest).take_while(|(one, other)| **one == *other).count());
        }
        if let Some(path) = &path {
            if let Some(other) = at_path(&self.kv, bucket, path)?.filter(|other| other.node != record.node) {
                self.take_path_from(bucket, other)?;
            }
            self.kv.put(path_key(bucket, path), record.node.0.to_be_bytes().to_vec());
        }
        self.write(node_key(bucket, record.node), &Restriction { path, is_deleted, ..record });
        self.renumber_config(bucket)
    }

    fn take_path_from(&mut self, bucket: BucketId, record: Restriction) -> Step<()> {
        if record.reserved_until_ms.is_none() {
            return self.place_restriction(bucket, record, None, true);
        }
        self.remove_restriction(bucket, &record);
        self.renumber_config(bucket)
    }

    /// Makes the gateways read the records again.
    fn renumber_config(&mut self, bucket: BucketId) -> Step<()> {
        if let Some(config) = self.read::<BucketConfig>(&keys::bucket_config(bucket))? {
            self.write(keys::bucket_config(bucket), &BucketConfig { number: self.config_number(), ..config });
        }
        Ok(())
    }

    /// Keeps a key restricted that a folder has left. See [`RESERVED_MS`].
    fn reserve_path(&mut self, bucket: BucketId, path: Vec<u8>, members: Members) {
        self.cause.left_paths.push((bucket, path, members));
    }

    /// Follows the move of a folder in one of the trees.
    pub(super) fn move_restrictions(
        &mut self,
        bucket: BucketId,
        tree: Tree,
        from: &[u8],
        to: &[u8],
    ) -> Step<()> {
        let is_deleted = tree == Tree::Hidden;
        for (path, record) in self.restrictions_below(bucket, from)? {
            // A reserved key follows the folder above it, but not that folder's trash.
            let is_in_trash = record.is_deleted && record.reserved_until_ms.is_none();
            if is_in_trash == is_deleted {
                let is_deleted = record.is_deleted;
                self.place_restriction(bucket, record, Some([to, &path[from.len()..]].concat()), is_deleted)?;
            }
        }
        self.check_restrictions_later(bucket, to);
        for above in folders_of(super::split(from).0).filter(|above| !is_deleted && !to.starts_with(above)) {
            if self.restriction_at(bucket, above)?.is_some() {
                self.kv.put(opened_key(bucket), self.usage(bucket)?.journal_next.to_be_bytes().to_vec());
            }
        }
        Ok(())
    }

    /// Follows a folder into the trash.
    pub(super) fn trash_restriction(&mut self, bucket: BucketId, path: &[u8]) -> Step<()> {
        let Some(record) = self.restriction_at(bucket, path)? else { return Ok(()) };
        self.check_restrictions_later(bucket, path);
        self.place_restriction(bucket, record, Some(path.to_vec()), true)
    }

    /// Follows a folder that returns from the trash or the protection period.
    pub(super) fn revive_restriction(&mut self, bucket: BucketId, path: &[u8], node: NodeId) -> Step<()> {
        self.check_restrictions_later(bucket, path);
        let Some(record) = of_node(&self.kv, bucket, node)? else { return Ok(()) };
        self.place_restriction(bucket, record, Some(path.to_vec()), false)
    }

    /// The node for a folder that a rewind creates at `path`, if a restricted one is in the trash there.
    ///
    /// Any other new folder gets its own node, and a copy of the list at the end of the command. A change of that list then
    /// does not open the old folder's history.
    pub(super) fn continue_restricted(&mut self, bucket: BucketId, path: &[u8]) -> Step<Option<NodeId>> {
        let Some(record) = self.restriction_at(bucket, path)?.filter(|record| record.is_deleted) else {
            return Ok(None);
        };
        if record.reserved_until_ms.is_some() || self.cause.rewound.is_none() {
            self.check_restrictions_later(bucket, path);
            return Ok(None);
        }
        if let Some((hidden, _)) = self.deleted_folder(bucket, path)? {
            self.forget_folder(bucket, hidden)?;
        }
        let node = record.node;
        self.place_restriction(bucket, record, Some(path.to_vec()), false).map(|()| Some(node))
    }

    /// A command can empty a directory of the trash and fill it again, so only its end shows what is gone.
    pub(super) fn check_restrictions_later(&mut self, bucket: BucketId, path: &[u8]) {
        if self.supports_restrictions() {
            self.cause.vacated.insert((bucket, path.to_vec()));
        }
    }

    /// Runs after each command. Deleted folders lose their keys if nothing of them is left there, and a folder that has come to
    /// a key that a restricted one has left gets the same members.
    pub(super) fn settle_restrictions(&mut self) -> Step<()> {
        for (bucket, prefix) in std::mem::take(&mut self.cause.vacated) {
            for (path, record) in self.restrictions_below(bucket, &prefix)? {
                let live = self.live_folder(bucket, &path)?;
                let may_stay = record.reserved_until_ms.is_some()
                    || query::directory(&self.kv, Tree::Hidden, bucket, &path)?.is_some();
                if live.map_or(may_stay, |live| live == record.node) {
                    continue;
                }
                if record.reserved_until_ms.is_some_and(|until_ms| self.expiry_ms < until_ms) {
                    self.reserve_path(bucket, path, record.members.clone());
                }
                self.take_path_from(bucket, record)?;
            }
        }
        let left = std::mem::take(&mut self.cause.left_paths);
        let Some(bucket) = left.first().map(|(bucket, ..)| *bucket) else { return Ok(()) };
        for (bucket, path, members) in left {
            if self.restriction_at(bucket, &path)?.is_some() {
                continue;
            }
            match self.live_folder(bucket, &path)? {
                // A rewind repeats an earlier state, in which that folder had the name.
                Some(_) if self.cause.rewound.is_some() => {}
                Some(node) => {
                    self.keep_directory(bucket, &path)?;
                    self.place_restriction(bucket, unplaced(node, members), Some(path), false)?;
                }
                None => {
                    let reserved_until_ms = Some(self.wall_ms + RESERVED_MS);
                    let record = Restriction { reserved_until_ms, ..unplaced(self.next_node(), members) };
                    self.place_restriction(bucket, record, Some(path), true)?;
                }
            }
        }
        // From the newest on.
        let reserved = self
            .all_restrictions(bucket)?
            .into_iter()
            .rev()
            .filter(|record| record.reserved_until_ms.is_some());
        for (newer, record) in reserved.enumerate() {
            if newer >= FOLDERS_MAX || record.reserved_until_ms <= Some(self.expiry_ms) {
                self.take_path_from(bucket, record)?;
            }
        }
        Ok(())
    }

    /// Removes the records of a deleted bucket that cannot return.
    pub(super) fn forget_restrictions(&mut self, bucket: BucketId) -> Step<()> {
        for (key, _) in scan_prefix(&self.kv, &records_of(bucket), usize::MAX)? {
            self.kv.delete(key);
        }
        Ok(())
    }
}
