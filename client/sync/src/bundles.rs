//! A bundle is a directory that a program treats as one document. To save it, the program renames it to a backup and puts a new
//! one in its place. The next save deletes that backup, so the other side's edits must not follow the rename.

use crate::{
    merge::Trees,
    names::is_copy_of,
    tree::{Id, Node, Place, Tree},
};
use holdfast_core::file_names::is_backup_of;
use std::collections::BTreeSet;

/// Larger directories need not be searched for edits when they become backups, because a merge must fit in memory.
pub(crate) const BUNDLE_NODES_MAX: usize = 2000;

/// The directories that one side has renamed to backups, each with the place that it has left.
pub(crate) fn backups<'a>(trees: &'a Trees, side: &'a Tree) -> impl Iterator<Item = (Id, &'a Place)> {
    side.iter().filter(|(_, node)| node.kind.is_directory()).filter_map(|(id, node)| {
        let left = trees.synced.get(&id)?.place.as_ref()?;
        (left.parent == node.place.parent && is_backup_of(&node.place.name, &left.name)).then_some((id, left))
    })
}

/// The bundles that one side has replaced and the other has edited, each with the place that it has on that other side.
pub(crate) fn conflicting(trees: &Trees) -> Vec<(Id, Place)> {
    let mut found = Vec::new();
    let Trees { local, remote, unread, .. } = trees;
    for (saver, editor, unread) in [(local, remote, &BTreeSet::new()), (remote, local, unread)] {
        let mut edited = None;
        for (id, left) in backups(trees, saver) {
            let Some(place) = editor.get(id).map(|node| &node.place) else { continue };
            // An earlier merge has decided, and was carried out on one side only.
            let is_copy = place.parent == left.parent && is_copy_of(&place.name, &left.name, true);
            let is_replaced = place == left && saver.at(left).is_some_and(|new| saver.is_directory(new));
            if is_copy
                || is_replaced
                    && edited.get_or_insert_with(|| around_edits(trees, editor, unread)).contains(&id)
            {
                found.push((id, place.clone()));
            }
        }
    }
    found
}

/// The directories in which one side has unsynced content or names, or may have.
fn around_edits(trees: &Trees, side: &Tree, unread: &BTreeSet<Id>) -> BTreeSet<Id> {
    let is_synced = |(id, node): &(Id, &Node)| {
        let base = trees.synced.get(id);
        base.is_some_and(|base| {
            base.kind.as_ref() == Some(&node.kind) && base.place.as_ref() == Some(&node.place)
        })
    };
    let changed = side.iter().filter(|entry| !is_synced(entry)).map(|(id, _)| id);
    changed
        .chain(unread.iter().copied())
        .flat_map(|id| side.above(id))
        .chain(unread.iter().copied())
        .collect()
}
