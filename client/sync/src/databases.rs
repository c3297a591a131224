//! An SQLite database and its journals make sense only together, so a merge never combines those of the two sides.
//!
//! They are recognized by their names. Other files with such names get a needless conflicted copy at worst.

use crate::{
    merge::Merged,
    tree::{Content, Id, Kind, Place, Tree},
};
use holdfast_core::{
    file_names::{JOURNALS, database_of},
    manifest::content_of,
};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const SUFFIX_MAX: usize = JOURNALS[1].len();

/// A database's file and its journals, by what follows the database's name.
pub(crate) type Files = BTreeMap<&'static [u8], (Id, Content)>;

pub(crate) fn has_journals(tree: &Tree) -> bool {
    tree.iter().any(|(_, node)| database_of(&node.place.name).is_some())
}

pub(crate) fn beside(place: &Place, suffix: &[u8]) -> Place {
    Place { parent: place.parent, name: [&place.name, suffix].concat() }
}

/// The files of the database at `place`. There are none if no file is there.
pub(crate) fn files_at(tree: &Tree, place: &Place) -> Files {
    let file = |suffix: &'static [u8]| {
        let id = tree.at(&beside(place, suffix))?;
        let Kind::File { content } = tree.get(id)?.kind else { return None };
        Some((suffix, (id, content)))
    };
    let Some(database) = file(b"") else { return Files::new() };
    JOURNALS.into_iter().filter_map(file).chain([database]).collect()
}

/// Every file that is no journal counts as a database here. An empty journal counts as none.
fn databases(tree: &Tree) -> Vec<Files> {
    let places = tree.iter().map(|(_, node)| &node.place).filter(|place| database_of(&place.name).is_none());
    let empty = Content(content_of([]));
    let without_empty = |mut files: Files| {
        files.retain(|suffix, (_, content)| suffix.is_empty() || *content != empty);
        files
    };
    places.map(|place| without_empty(files_at(tree, place))).filter(|files| !files.is_empty()).collect()
}

fn contents(files: &Files) -> Vec<(&'static [u8], Content)> {
    files.iter().map(|(suffix, (_, content))| (*suffix, *content)).collect()
}

/// The databases that `merged` mixes from both sides, or of which it drops a journal that a change needs.
/// Each is given by the id that its file had before the merge.
pub(crate) fn mixed(merged: &Merged) -> BTreeSet<Id> {
    let trees = &merged.trees;
    let [local, remote, wanted] = [&trees.local, &trees.remote, &merged.tree].map(databases);
    let whole: BTreeSet<_> = local.iter().chain(&remote).map(contents).collect();
    let kept: BTreeSet<_> = wanted.iter().map(contents).collect();
    let in_mixtures: BTreeSet<Id> = (wanted.iter().filter(|files| !whole.contains(&contents(files))))
        .flat_map(|files| files.values().map(|(id, _)| *id))
        .collect();
    let loses_change = |files: &Files, other: &Tree| {
        let is_news = |(id, content): &(Id, Content)| {
            let synced = trees.synced.get(id).and_then(|base| base.kind.as_ref()?.content());
            ![synced, other.get(*id).and_then(|node| node.kind.content())].contains(&Some(*content))
        };
        files.len() > 1 && files.values().any(is_news) && !kept.contains(&contents(files))
    };
    let is_mixed = |files: &Files| files.values().any(|(id, _)| in_mixtures.contains(id));
    let id_of = |files: &Files| files.values().next().map(|(id, _)| *id);
    let before = |id| merged.renumbered.iter().rfold(id, |id, (from, to)| if *to == id { *from } else { id });
    let here = local.iter().filter(|files| is_mixed(files) || loses_change(files, &trees.remote));
    let there = remote.iter().filter(|files| loses_change(files, &trees.local));
    here.filter_map(id_of).map(before).chain(there.filter_map(id_of)).collect()
}
