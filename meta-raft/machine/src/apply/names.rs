//! Changes of sync clients: each leans on the nodes that the client saw, and a command's changes are made all or none.

use super::{
    Step, Tx,
    namespace::check_key,
    quotas::property_bytes,
    tree::{Walk, split},
};
use crate::{
    cluster_version,
    command::{Changed, Condition, Guarded, Outcome, Precondition, Rejection, TreeChange, Within},
    keys::{self, Tree},
    query,
    records::{Change, DirEntry, Extra, FILE, REPLICATION, Record, Versioning},
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::{View, prefix_end},
    limits::KEY_BYTES_MAX,
};
use std::ops::ControlFlow;

/// Components of all paths of a command: each may be a directory that is made.
const COMPONENTS_MAX: usize = 20_000;

/// Names below directories that are looked at when a command moves them.
pub(super) const BELOW_MAX: usize = 200_000;

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn change_tree(
        &mut self,
        bucket: BucketId,
        owner: &str,
        changes: Vec<Guarded>,
    ) -> Step<Outcome> {
        let slashes = |path: &[u8]| path.iter().filter(|byte| **byte == b'/').count() + 1;
        let components = |change: &TreeChange| match change {
            TreeChange::Move { from, to, .. } => slashes(from) + slashes(to),
            other @ TreeChange::MakeDirectory { .. }
            | other @ TreeChange::Put { .. }
            | other @ TreeChange::Describe { .. }
            | other @ TreeChange::Redescribe { .. }
            | other @ TreeChange::TouchDirectory { .. }
            | other @ TreeChange::RemoveFile { .. }
            | other @ TreeChange::Undelete { .. }
            | other @ TreeChange::Discard { .. }
            | other @ TreeChange::RestoreDirectory { .. }
            | other @ TreeChange::PurgeDirectory { .. }
            | other @ TreeChange::SetAsideDirectory { .. }
            | other @ TreeChange::Transfer { .. }
            | other @ TreeChange::RemoveDirectory { .. } => slashes(other.path()),
        };
        if changes.iter().map(|guarded| components(&guarded.change)).sum::<usize>() > COMPONENTS_MAX {
            return Err(Rejection::TooLarge.into());
        }
        let mut done = Vec::with_capacity(changes.len());
        let mut looks = BELOW_MAX;
        for (at, Guarded { change, within }) in changes.into_iter().enumerate() {
            if let Some(within) = within {
                self.check_within(bucket, change.path(), within, at as u32)?;
            }
            self.set_restoring(matches!(
                change,
                TreeChange::Undelete { .. } | TreeChange::RestoreDirectory { .. }
            ));
            done.push(self.change_name(bucket, owner, change, at as u32, &mut looks)?);
        }
        Ok(Outcome::Changed(done))
    }

    /// Refuses to make a name where its directory is not there, or is another by now.
    pub(super) fn check_within(&self, bucket: BucketId, path: &[u8], within: Within, at: u32) -> Step<()> {
        let (parent, _) = split(path);
        let found = self.walk(Tree::Live, bucket, parent)?.directory(parent);
        let is_so = match (found, within) {
            (Some(_), Within::There) => true,
            (Some((node, _)), Within::Node(wanted)) => node == wanted,
            (None, _) => false,
        };
        if is_so { Ok(()) } else { Err(Rejection::Overtaken { at }.into()) }
    }

    /// Has the directory stay that a name is taken from: on devices it is there until somebody removes it.
    pub(super) fn keep_above(&mut self, bucket: BucketId, path: &[u8]) -> Step<()> {
        let (parent, _) = split(path);
        let walk = self.walk(Tree::Live, bucket, parent)?;
        if walk.is_implicit(parent) { self.keep_directory(bucket, parent) } else { Ok(()) }
    }

    pub(super) fn change_name(
        &mut self,
        bucket: BucketId,
        owner: &str,
        change: TreeChange,
        at: u32,
        looks: &mut usize,
    ) -> Step<Changed> {
        let overtaken = Rejection::Overtaken { at };
        // What S3 says of an object, it says of any key.
        let any = matches!(change, TreeChange::Describe { .. })
            && self.header.cluster_version >= cluster_version::DESCRIBE_ANY_KEY;
        if any {
            check_key(change.path())?
        } else {
            check_name(change.path())?
        }
        match change {
            TreeChange::MakeDirectory { path } => {
                if !path.ends_with(b"/") || self.is_taken(bucket, &path)? || self.is_barred(bucket, &path)? {
                    return Err(overtaken.into());
                }
                let node = match self.continue_restricted(bucket, &path)? {
                    Some(node) => node,
                    None => {
                        // What was deleted here was in another directory.
                        self.clear_name(bucket, &path, looks)?;
                        self.next_node()
                    }
                };
                let entry = DirEntry::Kept { node, children: 0 };
                let parent = self.attach(bucket, Tree::Live, &path, &entry)?;
                self.journal_rename(bucket, Change::Make, (node, VersionId(0)), parent, (None, &path))?;
                Ok(Changed { node, version: None })
            }
            TreeChange::Put { path, on, object, extra } => {
                let walk = self.walk(Tree::Live, bucket, &path)?;
                let seen = walk.file.as_ref().map(|(node, current)| (*node, current.version));
                let is_new = on.is_none();
                let taken = is_new && (self.is_taken(bucket, &path)? || self.is_barred(bucket, &path)?);
                if path.ends_with(b"/") || seen != on || taken {
                    return Err(overtaken.into());
                }
                let extra = Extra { owner: owner.to_owned(), ..extra };
                let Outcome::Committed(done) =
                    self.put_object(bucket, &path, Condition::Always, *object, extra)?
                else {
                    return Err(Rejection::Malformed.into());
                };
                Ok(Changed { node: done.node, version: Some(done.version) })
            }
            TreeChange::Move { node, from, to } => {
                let moved = self.move_name(bucket, node, (&from, &to), looks)?;
                moved.ok_or_else(|| overtaken.into())
            }
            TreeChange::Describe { path, on, name, text } => {
                let walk = self.walk(Tree::Live, bucket, &path)?;
                self.check_on(&walk, on, overtaken)?;
                let key = keys::extra(bucket, on.0, on.1);
                let mut extra = self.read::<Extra>(&key)?.unwrap_or_default();
                let before = property_bytes(&extra);
                match text {
                    Some(text) => drop(extra.documents.insert(name, text)),
                    None => drop(extra.documents.remove(&name)),
                }
                if property_bytes(&extra) != before {
                    let baseline = self.baseline(bucket)?;
                    self.count_properties(bucket, before, property_bytes(&extra))?;
                    self.check_growth(bucket, baseline)?;
                }
                self.write(key, &extra);
                self.cause.described.push(keys::dir_entry(
                    Tree::Live,
                    bucket,
                    walk.last(),
                    super::leaf(&path).1,
                ));
                self.journal(bucket, Change::Describe, on, walk.last(), &path)?;
                Ok(Changed { node: on.0, version: Some(on.1) })
            }
            TreeChange::Redescribe { path, on, was, text } => {
                if query::extra(&self.kv, bucket, on.0, on.1)?.documents.remove(FILE) != was {
                    return Err(overtaken.into());
                }
                let describe = TreeChange::Describe { path, on, name: FILE.to_owned(), text };
                self.change_name(bucket, owner, describe, at, looks)
            }
            TreeChange::TouchDirectory { node, path, mtime_ns } => {
                match self.touch_directory(bucket, node, &path, mtime_ns)? {
                    true => Ok(Changed { node, version: None }),
                    false => Err(overtaken.into()),
                }
            }
            TreeChange::RemoveFile { path, on } => {
                let walk = self.walk(Tree::Live, bucket, &path)?;
                self.check_on(&walk, on, overtaken)?;
                self.keep_above(bucket, &path)?;
                self.delete_object(
                    bucket,
                    &path,
                    Precondition::default(),
                    (owner.to_owned(), None),
                    Change::Delete,
                    None,
                )?;
                self.count_deleted(bucket, &path, 1, walk.file.map_or(0, |(_, current)| current.bytes))?;
                Ok(Changed { node: on.0, version: None })
            }
            TreeChange::Discard { path, on, kept } => {
                self.check_on(&self.walk(Tree::Live, bucket, &path)?, on, overtaken)?;
                if self.discard(bucket, &path, on.0, &kept)? {
                    return Ok(Changed { node: on.0, version: None });
                }
                self.change_name(bucket, owner, TreeChange::RemoveFile { path, on }, at, looks)
            }
            TreeChange::Undelete { path, node } => {
                let version = self.undelete(bucket, &path, node)?.ok_or(overtaken)?;
                Ok(Changed { node, version: Some(version) })
            }
            TreeChange::RestoreDirectory { path, node } => {
                let deleted = self.deleted_folder(bucket, &path)?.filter(|(_, folder)| folder.node == node);
                let Some((_, folder)) = deleted else { return Err(overtaken.into()) };
                if !self.restore_folders(bucket, &path, folder.next_version)? {
                    return Err(overtaken.into());
                }
                // The record is still there if another folder has the name.
                self.drop_folder(bucket, &path)?;
                Ok(Changed { node: self.walk(Tree::Live, bucket, &path)?.last(), version: None })
            }
            TreeChange::SetAsideDirectory { path, node, to } => {
                match self.set_aside(bucket, node, (&path, &to), looks)? {
                    true => Ok(Changed { node, version: None }),
                    false => Err(overtaken.into()),
                }
            }
            TreeChange::Transfer { path, step } => {
                self.transfer(bucket, &path, step, looks)?.ok_or_else(|| overtaken.into())
            }
            TreeChange::PurgeDirectory { path, node } => {
                // It may have gone with its last file.
                if self.deleted_folder(bucket, &path)?.is_some_and(|(_, folder)| folder.node == node) {
                    self.drop_folder(bucket, &path)?;
                }
                Ok(Changed { node, version: None })
            }
            TreeChange::RemoveDirectory { node, path } => {
                self.remove_directory(bucket, node, &path, overtaken)?;
                Ok(Changed { node, version: None })
            }
        }
    }

    fn check_on(&self, walk: &Walk, on: (NodeId, VersionId), overtaken: Rejection) -> Step<()> {
        let seen = walk.file.as_ref().map(|(node, current)| (*node, current.version));
        if seen == Some(on) { Ok(()) } else { Err(overtaken.into()) }
    }

    /// Whether a file or a directory has the name.
    pub(super) fn is_taken(&self, bucket: BucketId, path: &[u8]) -> Step<bool> {
        let bare = path.strip_suffix(b"/").unwrap_or(path);
        let file = self.walk(Tree::Live, bucket, bare)?.file.is_some();
        let directory = self.walk(Tree::Live, bucket, &[bare, b"/"].concat())?;
        Ok(file || directory.is_whole(&[bare, b"/"].concat()))
    }

    /// Whether a file has the name of a directory that would have to be made on the way: no directory of a device can hold
    /// both.
    pub(super) fn is_barred(&self, bucket: BucketId, path: &[u8]) -> Step<bool> {
        let (parent, _) = split(path);
        let walk = self.walk(Tree::Live, bucket, parent)?;
        let mut missing = parent.split_inclusive(|byte| *byte == b'/').skip(walk.depth());
        let Some(name) = missing.next() else { return Ok(false) };
        let bare = name.strip_suffix(b"/").unwrap_or(name);
        let entry = self.read::<DirEntry>(&keys::dir_entry(Tree::Live, bucket, walk.last(), bare))?;
        Ok(matches!(entry, Some(DirEntry::File { .. })))
    }

    pub(super) fn remove_directory(
        &mut self,
        bucket: BucketId,
        node: NodeId,
        path: &[u8],
        overtaken: Rejection,
    ) -> Step<()> {
        // Without its slash the path names a file in the trash. Only a command with an actor writes there.
        if self.acting.is_some() && !path.ends_with(b"/") {
            return Err(Rejection::BadKey.into());
        }
        let walk = self.walk(Tree::Live, bucket, path)?;
        let Some((_, children)) = walk.directory(path).filter(|(found, _)| *found == node) else {
            return Err(overtaken.into());
        };
        if children != u64::from(walk.file.is_some()) {
            return Err(overtaken.into());
        }
        let leaves_alone = self.header.cluster_version >= cluster_version::TREE_CHANGE_GUARDS;
        if leaves_alone {
            self.keep_above(bucket, path)?;
        }
        // An S3 client's marker is no file of anybody's: it goes with the directory, which may go with it.
        if walk.file.is_some() {
            self.delete_object(
                bucket,
                path,
                Precondition::default(),
                (String::new(), None),
                Change::Delete,
                None,
            )?;
        }
        let Some((name, _)) = self.entry_in(Tree::Live, bucket, path)? else {
            return if leaves_alone { self.trash_folder(bucket, path, &walk) } else { Ok(()) };
        };
        self.detach(bucket, Tree::Live, path, &name)?;
        self.trash_folder(bucket, path, &walk)?;
        self.journal_rename(bucket, Change::Vanish, (node, VersionId(0)), NodeId::ROOT, (None, path))
    }

    /// Gives a name to what has another; `None` where it has not, or the name is taken.
    pub(super) fn move_name(
        &mut self,
        bucket: BucketId,
        node: NodeId,
        (from, to): (&[u8], &[u8]),
        looks: &mut usize,
    ) -> Step<Option<Changed>> {
        let is_directory = from.ends_with(b"/");
        let inside = is_directory && to.starts_with(from);
        // A rewind has checked its key, and may return to a name that S3 gave to both a file and a folder.
        let taken =
            self.cause.rewound.is_none() && (self.is_taken(bucket, to)? || self.is_barred(bucket, to)?);
        if to.ends_with(b"/") != is_directory || inside || taken {
            return Ok(None);
        }
        // What is locked stays where it is known.
        let config = self.config(bucket)?;
        if config.object_lock && !self.cause.is_privileged {
            return Err(Rejection::BucketState.into());
        }
        let found = self.entry_in(Tree::Live, bucket, from)?;
        let Some((name, entry)) = found.filter(|(_, entry)| entry.node() == node) else { return Ok(None) };
        if is_directory
            && to.len() > from.len()
            && !self.fits_below(Tree::Live, bucket, node, to.len(), looks)?
        {
            return Err(Rejection::BadKey.into());
        }
        self.clear_name(bucket, to, looks)?;
        if is_directory
            && self.header.cluster_version >= cluster_version::MOVE_COLLISION_CHECK
            && self.entry_in(Tree::Hidden, bucket, to)?.is_some()
            && self.walk(Tree::Live, bucket, from)?.directory(from).is_some_and(|(_, children)| children > 0)
        {
            // What stays there may have the same keys as what would come.
            return Err(Rejection::BadKey.into());
        }
        self.keep_above(bucket, from)?;
        let left = self.walk(Tree::Live, bucket, split(from).0)?;
        self.moved.note(node, &left);
        self.detach(bucket, Tree::Live, from, &name)?;
        let parent = self.attach(bucket, Tree::Live, to, &entry)?;
        let version = match &entry {
            DirEntry::File { current, .. } => {
                self.record_file_move(bucket, (node, current.version), parent, (from, to))?;
                Some(current.version)
            }
            DirEntry::Directory { .. } | DirEntry::Kept { .. } | DirEntry::Touched { .. } => {
                self.move_restrictions(bucket, Tree::Live, from, to)?;
                self.move_hidden(bucket, from, to, looks)?;
                self.move_readers(bucket, from, Some(to))?;
                let tells_others = self.header.cluster_version >= cluster_version::DIRECTORY_RENAME_EVENTS;
                if self.tells_aside(&config, REPLICATION) || tells_others && self.records_events(&config) {
                    self.journal(bucket, Change::Leave, (node, VersionId(0)), parent, from)?;
                }
                self.journal_rename(bucket, Change::Move, (node, VersionId(0)), parent, (Some(from), to))?;
                None
            }
        };
        Ok(Some(Changed { node, version }))
    }

    /// Journals that a file has moved into the directory `parent`, and lets its links and shares follow.
    pub(super) fn record_file_move(
        &mut self,
        bucket: BucketId,
        file: (NodeId, VersionId),
        parent: NodeId,
        (from, to): (&[u8], &[u8]),
    ) -> Step<()> {
        // Readers of keys see one go and another come.
        self.journal(bucket, Change::Delete, file, parent, from)?;
        self.journal_rename(bucket, Change::Move, file, parent, (Some(from), to))?;
        self.move_links(bucket, from, Some(to))
    }

    /// Renames a deleted folder within the trash. False if it is not at `from`, or `to` is taken.
    pub(super) fn set_aside(
        &mut self,
        bucket: BucketId,
        node: NodeId,
        (from, to): (&[u8], &[u8]),
        looks: &mut usize,
    ) -> Step<bool> {
        check_name(to)?;
        if !to.ends_with(b"/") || split(to).0 != split(from).0 {
            return Err(Rejection::BadKey.into());
        }
        if self.config(bucket)?.object_lock {
            return Err(Rejection::BucketState.into());
        }
        let is_there = self.deleted_folder(bucket, from)?.is_some_and(|(_, folder)| folder.node == node);
        if !is_there || self.is_taken(bucket, to)? || self.entry_in(Tree::Hidden, bucket, to)?.is_some() {
            return Ok(false);
        }
        let Some((name, entry)) = self.entry_in(Tree::Hidden, bucket, from)? else { return Ok(false) };
        if !self.fits_below(Tree::Hidden, bucket, entry.node(), to.len(), looks)? {
            return Err(Rejection::BadKey.into());
        }
        self.detach(bucket, Tree::Hidden, from, &name)?;
        self.attach(bucket, Tree::Hidden, to, &entry)?;
        self.move_restrictions(bucket, Tree::Hidden, from, to)?;
        if !matches!(entry, DirEntry::Kept { children: 0, .. }) {
            let hidden = (entry.node(), VersionId(0));
            self.journal_rename(bucket, Change::GiveWay, hidden, NodeId::ROOT, (Some(from), to))?;
        }
        self.move_links_of_deleted(bucket, from, to)?;
        Ok(true)
    }

    /// Has what was deleted from a directory go with it, if there is a place for it.
    fn move_hidden(&mut self, bucket: BucketId, from: &[u8], to: &[u8], looks: &mut usize) -> Step<()> {
        if self.config(bucket)?.versioning == Versioning::Off {
            return Ok(());
        }
        let Some((name, entry)) = self.entry_in(Tree::Hidden, bucket, from)? else { return Ok(()) };
        if self.header.cluster_version >= cluster_version::TREE_CHANGE_GUARDS {
            // Of what is so large that nobody looks at all of it, it is not known.
            let fits = to.len() <= from.len()
                || *looks == 0
                || self.fits_below(Tree::Hidden, bucket, entry.node(), to.len(), looks)?;
            if !fits || self.entry_in(Tree::Hidden, bucket, to)?.is_some() {
                return Ok(());
            }
        }
        self.detach(bucket, Tree::Hidden, from, &name)?;
        self.attach(bucket, Tree::Hidden, to, &entry)?;
        self.move_restrictions(bucket, Tree::Hidden, from, to)
    }

    /// Whether no key in a directory would be too long if its path had `length` bytes. Of very large ones only a part is
    /// looked at: a rename must not take longer than others can wait, and nor must many of one command, which share what is
    /// left of `looks`.
    fn fits_below(
        &self,
        tree: Tree,
        bucket: BucketId,
        directory: NodeId,
        length: usize,
        looks: &mut usize,
    ) -> Step<bool> {
        if *looks == 0 {
            return Err(Rejection::TooLarge.into());
        }
        let mut open = vec![(directory, length)];
        while let Some((node, above)) = open.pop() {
            let base = keys::dir(tree, bucket, node);
            let (end, mut too_long, mut failed) = (prefix_end(&base), false, None);
            self.kv.scan(&base, &end, &mut |key, value| {
                *looks -= 1;
                let length = above + key.len() - keys::DIR_PREFIX_LEN;
                too_long |= length > KEY_BYTES_MAX;
                match DirEntry::from_bytes(value) {
                    Ok(entry) => open.extend(entry.is_directory().then_some((entry.node(), length))),
                    Err(error) => failed = Some(error),
                }
                let go_on = !too_long && failed.is_none() && *looks > 0;
                if go_on { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            })?;
            if let Some(error) = failed {
                return Err(error.into());
            }
            if too_long {
                return Ok(false);
            }
            if *looks == 0 {
                break;
            }
        }
        Ok(true)
    }

    /// The last component of a path, and the entry that is there.
    pub(super) fn entry_in(
        &self,
        tree: Tree,
        bucket: BucketId,
        path: &[u8],
    ) -> Step<Option<(Vec<u8>, DirEntry)>> {
        let (parent, name) = split(path);
        let walk = self.walk(tree, bucket, parent)?;
        let Some((above, _)) = walk.directory(parent) else { return Ok(None) };
        let entry = self.read::<DirEntry>(&keys::dir_entry(tree, bucket, above, name))?;
        Ok(entry.map(|entry| (name.to_vec(), entry)))
    }

    /// Takes a name from its directory, and removes the directories that this leaves empty.
    pub(super) fn detach(&mut self, bucket: BucketId, tree: Tree, path: &[u8], name: &[u8]) -> Step<()> {
        let (parent, _) = split(path);
        let walk = self.walk(tree, bucket, parent)?;
        let Some((above, _)) = walk.directory(parent) else { return Ok(()) };
        self.kv.delete(keys::dir_entry(tree, bucket, above, name));
        self.shrink(bucket, &walk)
    }

    /// Puts an entry where no name is, and makes the directories that lead there.
    pub(super) fn attach(
        &mut self,
        bucket: BucketId,
        tree: Tree,
        path: &[u8],
        entry: &DirEntry,
    ) -> Step<NodeId> {
        let (parent, name) = split(path);
        let walk = self.walk(tree, bucket, parent)?;
        let above = self.grow(bucket, parent, &walk)?;
        self.write(keys::dir_entry(tree, bucket, above, name), entry);
        Ok(above)
    }

    /// Has what was deleted give way to what gets its name, be that a file or a directory: no restore could put the one back
    /// while the other is there.
    pub(super) fn clear_name(&mut self, bucket: BucketId, path: &[u8], looks: &mut usize) -> Step<()> {
        let other = path.strip_suffix(b"/").map_or_else(|| [path, b"/"].concat(), <[u8]>::to_vec);
        if self.header.cluster_version >= cluster_version::RENAME_HISTORY
            && self.entry_in(Tree::Hidden, bucket, &other)?.is_some()
        {
            self.clear_hidden(bucket, &other, looks)?;
        }
        self.clear_hidden(bucket, path, looks)
    }

    /// Moves the histories of deleted names out of the way of what gets the name now: to a name that says so.
    pub(super) fn clear_hidden(&mut self, bucket: BucketId, path: &[u8], looks: &mut usize) -> Step<()> {
        let config = self.config(bucket)?;
        let minds = self.header.cluster_version >= cluster_version::TREE_CHANGE_GUARDS;
        let follow = self.header.cluster_version >= cluster_version::LINKS_FOLLOW_DELETED;
        // What is locked stays where it is known.
        let stays =
            config.versioning == Versioning::Off || minds && config.object_lock && !self.cause.is_privileged;
        let hidden = if stays { None } else { self.entry_in(Tree::Hidden, bucket, path)? };
        let Some((name, entry)) = hidden else {
            // Links to what is gone for good lead to nothing else.
            return if follow { self.move_links(bucket, path, None) } else { Ok(()) };
        };
        let (parent, bare) = split(path);
        let bare = bare.strip_suffix(b"/").unwrap_or(bare);
        let slash: &[u8] = if path.ends_with(b"/") { b"/" } else { b"" };
        let aside = loop {
            let number = self.header.next_version;
            self.header.next_version += 1;
            let mark = format!(" (deleted {number})").into_bytes();
            let room = KEY_BYTES_MAX.saturating_sub(parent.len() + mark.len() + slash.len());
            let aside = [parent, &bare[..bare.len().min(room)], &mark, slash].concat();
            // Somebody may have called something so.
            let hidden = self.entry_in(Tree::Hidden, bucket, &aside)?;
            if hidden.is_none() && self.entry_in(Tree::Live, bucket, &aside)?.is_none() {
                break aside;
            }
        };
        if minds
            && slash == b"/"
            && aside.len() > path.len()
            && *looks > 0
            && !self.cause.is_privileged
            && !self.fits_below(Tree::Hidden, bucket, entry.node(), aside.len(), looks)?
        {
            // They stay, and what is deleted later joins them.
            return Ok(());
        }
        self.detach(bucket, Tree::Hidden, path, &name)?;
        self.attach(bucket, Tree::Hidden, &aside, &entry)?;
        if entry.is_directory() {
            self.move_restrictions(bucket, Tree::Hidden, path, &aside)?;
        }
        // An empty folder has no files that a restore to an earlier time must find.
        let is_empty = matches!(entry, DirEntry::Kept { children: 0, .. });
        if self.header.cluster_version >= cluster_version::RENAME_HISTORY && !is_empty {
            let node = (entry.node(), VersionId(0));
            self.journal_rename(bucket, Change::GiveWay, node, NodeId::ROOT, (Some(path), &aside))?;
        }
        if follow { self.move_links(bucket, path, Some(&aside)) } else { Ok(()) }
    }
}

/// Names of sync clients are those of file systems.
fn check_name(path: &[u8]) -> Step<()> {
    check_key(path)?;
    let bare = path.strip_suffix(b"/").unwrap_or(path);
    let odd = |name: &[u8]| name.is_empty() || name == b"." || name == b".." || name.contains(&0);
    if bare.split(|byte| *byte == b'/').any(odd) { Err(Rejection::BadKey.into()) } else { Ok(()) }
}
