//! The trees of names in a bucket: a key `a/b/c` is the file `c` in the directory `b/` in `a/`.
//!
//! Directories come with their first child and go with their last, but for those that somebody made.

use super::{Step, Tx};
use crate::{
    cluster_version,
    command::Rejection,
    keys::{self, Tree},
    records::{Change, DirEntry, Location, Summary},
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::{KvError, View},
};

/// The directory that a key's file is in, and its name there: `a/` is the nameless file in `a/`.
pub fn leaf(key: &[u8]) -> (&[u8], &[u8]) {
    key.split_at(key.iter().rposition(|byte| *byte == b'/').map_or(0, |at| at + 1))
}

/// The directory that a path is in, and its name there, which may be a directory's.
pub fn split(path: &[u8]) -> (&[u8], &[u8]) {
    let (above, _) = leaf(path.strip_suffix(b"/").unwrap_or(path));
    path.split_at(above.len())
}

/// The components of a key: `a/b` is `a/` and `b`; `a/` is `a/` and an empty name.
pub fn components(key: &[u8]) -> impl Iterator<Item = &[u8]> {
    let ends_open = key.ends_with(b"/");
    key.split_inclusive(|&byte| byte == b'/').chain(ends_open.then_some(&key[..0]))
}

/// A directory on the way to a key.
#[derive(Clone)]
pub(super) struct Above {
    parent: NodeId,
    component: Vec<u8>,
    node: NodeId,
    children: u64,
    kept: bool,
    mtime_ns: Option<i64>,
}

impl Above {
    /// `None` of a file.
    fn of(parent: NodeId, component: &[u8], entry: &DirEntry) -> Option<Self> {
        let (children, kept, mtime_ns) = match *entry {
            DirEntry::File { .. } => return None,
            DirEntry::Directory { children, .. } => (children, false, None),
            DirEntry::Kept { children, .. } => (children, true, None),
            DirEntry::Touched { children, kept, mtime_ns, .. } => (children, kept, Some(mtime_ns)),
        };
        Some(Self { parent, component: component.to_vec(), node: entry.node(), children, kept, mtime_ns })
    }

    fn entry(&self) -> DirEntry {
        let Self { node, children, kept, .. } = *self;
        match (self.mtime_ns, kept) {
            (Some(mtime_ns), _) => DirEntry::Touched { node, children, kept, mtime_ns },
            (None, true) => DirEntry::Kept { node, children },
            (None, false) => DirEntry::Directory { node, children },
        }
    }
}

/// A key's place in the tree: the directories on the way that exist, and the file's entry where it does.
pub(super) struct Walk {
    tree: Tree,
    directories: Vec<Above>,
    pub file: Option<(NodeId, Summary)>,
}

impl Walk {
    /// The way to a key in an empty tree.
    pub(super) fn nowhere(tree: Tree) -> Self {
        Self { tree, directories: Vec::new(), file: None }
    }

    /// The last directory on the way that exists.
    pub(super) fn last(&self) -> NodeId {
        self.directories.last().map_or(NodeId::ROOT, |above| above.node)
    }

    /// The directories on the way that exist, from the outermost on.
    pub(super) fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.directories.iter().map(|above| above.node)
    }

    /// The same with their locations.
    pub(super) fn locations(&self) -> impl Iterator<Item = (NodeId, Location)> {
        self.directories
            .iter()
            .map(|above| (above.node, Location { parent: above.parent, name: above.component.clone() }))
    }

    /// The path of a directory on the way.
    fn path_to(&self, at: usize) -> Vec<u8> {
        self.directories[..=at].iter().flat_map(|above| above.component.clone()).collect()
    }

    /// How many directories on the way exist.
    pub(super) fn depth(&self) -> usize {
        self.directories.len()
    }

    /// Whether all directories on the way to `key` exist.
    pub(super) fn is_whole(&self, key: &[u8]) -> bool {
        self.directories.len() == key.iter().filter(|byte| **byte == b'/').count()
    }

    /// Whether `path` is a directory that goes when nothing is in it any more.
    pub(super) fn is_implicit(&self, path: &[u8]) -> bool {
        self.is_whole(path) && self.directories.last().is_some_and(|last| !last.kept)
    }

    /// The directory that `path` names, which ends in `/` or is empty, and how many names are in it.
    pub(super) fn directory(&self, path: &[u8]) -> Option<(NodeId, u64)> {
        let last = self.directories.last().map_or((NodeId::ROOT, 0), |above| (above.node, above.children));
        self.is_whole(path).then_some(last)
    }
}

impl<V: View + ?Sized> Tx<'_, V> {
    /// Follows `key` as far as it exists.
    pub(super) fn walk(&self, tree: Tree, bucket: BucketId, key: &[u8]) -> Result<Walk, KvError> {
        let mut walk = Walk::nowhere(tree);
        let mut parent = NodeId::ROOT;
        for component in components(key) {
            let found = self.read::<DirEntry>(&keys::dir_entry(tree, bucket, parent, component))?;
            match (found, component.ends_with(b"/")) {
                (Some(entry), true) => {
                    let Some(above) = Above::of(parent, component, &entry) else { break };
                    parent = above.node;
                    walk.directories.push(above);
                }
                (Some(DirEntry::File { node, current }), false) => walk.file = Some((node, current)),
                _ => break,
            }
        }
        Ok(walk)
    }

    /// Writes the file's entry, and the directories on its way that are not there yet. Answers its directory.
    pub(super) fn place(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        walk: &Walk,
        file: &DirEntry,
    ) -> Step<NodeId> {
        let name = components(key).last().unwrap_or_default();
        let parent = match walk.file {
            Some(_) => walk.last(),
            None => self.grow(bucket, key, walk)?,
        };
        self.write(keys::dir_entry(walk.tree, bucket, parent, name), file);
        Ok(parent)
    }

    /// Adds a line on a directory to the journal, where it is one that is there.
    fn tell(
        &mut self,
        walk: &Walk,
        bucket: BucketId,
        change: Change,
        of: (NodeId, NodeId),
        path: &[u8],
    ) -> Step<()> {
        if walk.tree == Tree::Hidden || self.header.cluster_version < cluster_version::DIRECTORY_JOURNAL {
            return Ok(());
        }
        self.journal(bucket, change, (of.1, VersionId(0)), of.0, path)
    }

    /// Changes a directory on the way, and tells where it has another time by that.
    fn change_above(
        &mut self,
        bucket: BucketId,
        walk: &Walk,
        at: usize,
        change: impl FnOnce(&mut Above),
    ) -> Step<()> {
        let (before, mut now) = (&walk.directories[at], walk.directories[at].clone());
        change(&mut now);
        self.write(keys::dir_entry(walk.tree, bucket, now.parent, &now.component), &now.entry());
        if now.mtime_ns == before.mtime_ns {
            return Ok(());
        }
        self.tell(walk, bucket, Change::TouchDirectory, (now.parent, now.node), &walk.path_to(at))
    }

    /// Takes note of how many names are in a directory on the way by now. When it was modified is not known any more.
    fn count_children(&mut self, bucket: BucketId, walk: &Walk, at: usize, children: u64) -> Step<()> {
        self.change_above(bucket, walk, at, |above| (above.children, above.mtime_ns) = (children, None))
    }

    /// Says when a directory was modified. Whether it has this path.
    pub(super) fn touch_directory(
        &mut self,
        bucket: BucketId,
        node: NodeId,
        path: &[u8],
        mtime_ns: i64,
    ) -> Step<bool> {
        let walk = self.walk(Tree::Live, bucket, path)?;
        let is_it = path.ends_with(b"/") && walk.is_whole(path) && walk.last() == node;
        let Some(at) = walk.depth().checked_sub(1).filter(|_| is_it) else { return Ok(false) };
        self.change_above(bucket, &walk, at, |above| above.mtime_ns = Some(mtime_ns)).map(|()| true)
    }

    /// Makes room for a new name at the end of a walk: the directories that are not there yet. Answers its directory.
    pub(super) fn grow(&mut self, bucket: BucketId, path: &[u8], walk: &Walk) -> Step<NodeId> {
        if walk.tree == Tree::Hidden {
            self.index_trash(bucket, walk.locations())?;
        }
        if let Some(above) = walk.directories.last() {
            self.count_children(bucket, walk, walk.depth() - 1, above.children + 1)?;
        }
        let on_the_way = components(path).filter(|component| component.ends_with(b"/"));
        let (mut parent, mut end) = (walk.last(), 0);
        for (at, component) in on_the_way.enumerate() {
            end += component.len();
            if at < walk.directories.len() {
                continue;
            }
            let continued = match walk.tree {
                Tree::Live => self.continue_restricted(bucket, &path[..end])?,
                Tree::Hidden => None,
            };
            let entry = match continued {
                Some(node) => DirEntry::Kept { node, children: 1 },
                None => DirEntry::Directory { node: self.next_node(), children: 1 },
            };
            let node = entry.node();
            self.write(keys::dir_entry(walk.tree, bucket, parent, component), &entry);
            self.tell(walk, bucket, Change::Make, (parent, node), &path[..end])?;
            parent = node;
        }
        Ok(parent)
    }

    /// Removes the file's entry, and the directories that it leaves empty.
    pub(super) fn unplace(&mut self, bucket: BucketId, key: &[u8], walk: &Walk) -> Step<()> {
        let name = components(key).last().unwrap_or_default();
        self.kv.delete(keys::dir_entry(walk.tree, bucket, walk.last(), name));
        self.shrink(bucket, walk)
    }

    /// Has a directory be there, whatever is deleted from it.
    pub(super) fn keep_directory(&mut self, bucket: BucketId, path: &[u8]) -> Step<()> {
        let walk = self.walk(Tree::Live, bucket, path)?;
        let at = walk.depth().checked_sub(1).filter(|_| walk.is_whole(path)).ok_or(Rejection::NoSuchKey)?;
        self.change_above(bucket, &walk, at, |above| above.kept = true)
    }

    /// Takes note that a name at the end of a walk is gone: the directories that this leaves empty go, too.
    pub(super) fn shrink(&mut self, bucket: BucketId, walk: &Walk) -> Step<()> {
        for (at, above) in walk.directories.iter().enumerate().rev() {
            if above.children > 1 || above.kept {
                return self.count_children(bucket, walk, at, above.children - 1);
            }
            self.kv.delete(keys::dir_entry(walk.tree, bucket, above.parent, &above.component));
            if walk.tree == Tree::Hidden {
                self.forget_folder(bucket, above.node)?;
                self.check_restrictions_later(bucket, &walk.path_to(at));
            }
            self.tell(walk, bucket, Change::Vanish, (above.parent, above.node), &walk.path_to(at))?;
        }
        Ok(())
    }
}
