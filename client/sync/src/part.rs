//! A part of the trees that is merged by itself, so that what a change costs does not depend on how much there is.
//!
//! It holds what is asked for and all that its merge could depend on: what is above each node, whatever has a name that is
//! wanted, all that is in a directory that goes. Whether something is missing is seen by the merge's result: then it is
//! taken in, and merged again.

use crate::{
    bundles::{BUNDLE_NODES_MAX, backups},
    databases::beside,
    merge::{Base, Conflicts, Label, Merged, Trees, merge},
    names::start_of_copies,
    tree::{Id, Node, Place, Tree, TreeError},
};
use holdfast_core::file_names::{JOURNALS, database_of};
use std::collections::{BTreeMap, BTreeSet};

/// Which of the two trees that are trees.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    Local,
    Remote,
}

const SIDES: [Side; 2] = [Side::Local, Side::Remote];

/// Whole trees, wherever they are kept.
pub trait Forest {
    type Error;

    /// A node of a tree.
    ///
    /// # Errors
    /// Where it cannot be read, here and below.
    fn node(&self, side: Side, id: Id) -> Result<Option<Node>, Self::Error>;

    /// What both sides had alike of a node.
    fn base(&self, id: Id) -> Result<Option<Base>, Self::Error>;

    /// The node at a place.
    fn at(&self, side: Side, place: &Place) -> Result<Option<Id>, Self::Error>;

    /// The nodes in a directory whose names begin so.
    fn inside(&self, side: Side, parent: Id, prefix: &[u8]) -> Result<Vec<Id>, Self::Error>;

    /// Whether something has a place that is in neither tree.
    fn is_reserved(&self, place: &Place) -> Result<bool, Self::Error>;

    /// Whether a local file was written before the two sides were linked.
    fn is_brought_along(&self, id: Id) -> Result<bool, Self::Error>;

    /// The local directories of those files among `ids` that are yet to be read.
    fn unread_directories(&self, ids: &BTreeSet<Id>) -> Result<BTreeSet<Id>, Self::Error>;
}

/// A part of the trees, merged.
#[derive(Debug, Clone)]
pub struct Part {
    /// The part as it was.
    pub before: Trees,
    /// The nodes that are in it, on whichever side.
    pub ids: BTreeSet<Id>,
    pub merged: Merged,
}

/// Merges the part of the trees that some nodes belong to. `next_fresh` is above all numbers of fresh nodes anywhere.
///
/// # Errors
/// Where the trees cannot be read.
pub fn merge_part<F: Forest>(
    forest: &F,
    seeds: impl IntoIterator<Item = Id>,
    conflicts: Conflicts,
    label: Label<'_>,
    next_fresh: u64,
) -> Result<Part, F::Error> {
    let (ids, nodes, synced, reserved, brought_along) = Default::default();
    let mut gathered = Gathered { forest, conflicts, ids, nodes, synced, reserved, brought_along };
    gathered.take(seeds.into_iter().collect())?;
    // What is aside already is in nobody's way.
    gathered.take(forest.inside(Side::Local, Id::Root, b"\0")?)?;
    loop {
        let mut before = gathered.trees();
        if backups(&before, &before.remote).next().is_some() {
            before.unread = forest.unread_directories(&gathered.ids)?;
        }
        let merged = merge(before.clone(), conflicts, label, next_fresh);
        let missing = gathered.missing(&before, &merged)?;
        if !gathered.reserve(&merged)? && missing.is_empty() {
            return Ok(Part { before, ids: gathered.ids, merged });
        }
        gathered.take(missing)?;
    }
}

/// What was taken in so far.
struct Gathered<'a, F> {
    forest: &'a F,
    conflicts: Conflicts,
    ids: BTreeSet<Id>,
    nodes: BTreeMap<(Side, Id), Node>,
    synced: BTreeMap<Id, Base>,
    reserved: BTreeSet<Place>,
    brought_along: BTreeSet<Id>,
}

impl<F: Forest> Gathered<'_, F> {
    /// Takes nodes in, and all that is above them.
    fn take(&mut self, mut open: Vec<Id>) -> Result<(), F::Error> {
        while let Some(id) = open.pop() {
            if id == Id::Root || !self.ids.insert(id) {
                continue;
            }
            for side in SIDES {
                if let Some(node) = self.forest.node(side, id)? {
                    open.push(node.place.parent);
                    self.nodes.insert((side, id), node);
                }
            }
            let may_win =
                self.conflicts == Conflicts::LastWriter && !self.nodes.contains_key(&(Side::Remote, id));
            if may_win && self.forest.is_brought_along(id)? {
                self.brought_along.insert(id);
            }
            if let Some(base) = self.forest.base(id)? {
                open.extend(base.place.as_ref().map(|place| place.parent));
                self.synced.insert(id, base);
            }
        }
        Ok(())
    }

    fn trees(&self) -> Trees {
        let tree = |wanted: Side| {
            let nodes = self.nodes.iter().filter(|((side, _), _)| *side == wanted);
            // A node that was displaced by another has no parent in the store, and is left out.
            Tree::grow(nodes.map(|((_, id), node)| (*id, node.clone())).collect()).0
        };
        let (synced, reserved) = (self.synced.clone(), self.reserved.clone());
        Trees {
            remote: tree(Side::Remote),
            local: tree(Side::Local),
            synced,
            reserved,
            brought_along: self.brought_along.clone(),
            unread: BTreeSet::new(),
        }
    }

    /// Takes note of reserved places that a merge has given to copies. Whether there were any.
    fn reserve(&mut self, merged: &Merged) -> Result<bool, F::Error> {
        let known = self.reserved.len();
        let crowded: BTreeSet<Id> = merged.crowded.iter().map(|place| place.parent).collect();
        for (_, node) in merged.tree.iter().filter(|(_, node)| crowded.contains(&node.place.parent)) {
            if self.forest.is_reserved(&node.place)? {
                self.reserved.insert(node.place.clone());
            }
        }
        Ok(self.reserved.len() > known)
    }

    /// What has to be taken in, too, before the merge can be held to be that of the whole trees.
    fn missing(&self, before: &Trees, merged: &Merged) -> Result<Vec<Id>, F::Error> {
        let mut missing = BTreeSet::new();
        // What each was called before, by what it is called now.
        let mut was: BTreeMap<Id, Id> = BTreeMap::new();
        for (from, to) in &merged.renumbered {
            let before = was.remove(from).unwrap_or(*from);
            was.insert(*to, before);
        }
        let named: BTreeMap<Id, Id> = was.iter().map(|(now, before)| (*before, *now)).collect();
        // Where the whole trees have a place: they do not know the new names yet.
        let of_whole = |side: Side, place: &Place| {
            let parent = was.get(&place.parent).filter(|_| side == Side::Local);
            Place { parent: *parent.unwrap_or(&place.parent), name: place.name.clone() }
        };
        let databases = databases_in_question(before, merged);
        for (side, tree) in [(Side::Local, &before.local), (Side::Remote, &before.remote)] {
            for place in &databases {
                for suffix in JOURNALS.into_iter().chain([&b""[..]]) {
                    missing.extend(self.forest.at(side, &of_whole(side, &beside(place, suffix)))?);
                }
            }
            for (id, node) in tree.iter().filter(|(_, node)| node.kind.is_directory()) {
                let now = *named.get(&id).filter(|_| side == Side::Local).unwrap_or(&id);
                // One that is not what the server has under its name takes with it what is in it.
                let is_another = now != id && matches!(id, Id::Known(_));
                // So does one that comes back because it was moved there: once it is here, all else in it would look deleted.
                let was_at = before.synced.get(&id).and_then(|base| base.place.as_ref());
                let comes_back =
                    !before.local.contains(id) && was_at.is_some_and(|place| *place != node.place);
                if is_another || comes_back || !merged.tree.contains(now) {
                    self.all_in(side, id, &mut missing, usize::MAX)?;
                }
            }
            for (id, left) in backups(before, tree) {
                let Some(replacement) = self.forest.at(side, left)? else { continue };
                let (other, mut inside) =
                    (if side == Side::Local { Side::Remote } else { Side::Local }, BTreeSet::new());
                self.all_in(other, id, &mut inside, BUNDLE_NODES_MAX)?;
                missing.extend(inside.into_iter().take(BUNDLE_NODES_MAX).chain([replacement]));
            }
            for (id, node) in merged.tree.iter() {
                let before = *was.get(&id).filter(|_| side == Side::Local).unwrap_or(&id);
                let there = tree.get(before).map(|node| &node.place);
                let wanted = of_whole(side, &node.place);
                if there != Some(&wanted) {
                    missing.extend(self.forest.at(side, &wanted)?);
                }
            }
            // Whatever gets the name of a file that leaves it is to come at once.
            for (id, node) in tree.iter().filter(|(_, node)| side == Side::Local && !node.kind.is_directory())
            {
                let now = *named.get(&id).unwrap_or(&id);
                if merged.tree.get(now).is_none_or(|merged| merged.place != node.place) {
                    missing.extend(self.forest.at(Side::Remote, &node.place)?);
                }
            }
            for place in &merged.crowded {
                let wanted = of_whole(side, place);
                for is_directory in [false, true] {
                    let start = start_of_copies(&wanted.name, is_directory);
                    missing.extend(self.forest.inside(side, wanted.parent, &start)?);
                }
            }
        }
        Ok(missing.into_iter().filter(|id| !self.ids.contains(id)).collect())
    }

    /// Adds what is in a directory to `found`, and stops early once that has `enough` nodes.
    fn all_in(
        &self,
        side: Side,
        directory: Id,
        found: &mut BTreeSet<Id>,
        enough: usize,
    ) -> Result<(), F::Error> {
        let mut open = vec![directory];
        while let Some(id) = open.pop().filter(|_| found.len() < enough) {
            for inside in self.forest.inside(side, id, b"")? {
                if found.insert(inside) {
                    open.push(inside);
                }
            }
        }
        Ok(())
    }
}

/// The places at which a database and its journals must be merged together. Files that only one side has ever had are left
/// out, so that a first sync needs no more lookups.
fn databases_in_question(before: &Trees, merged: &Merged) -> BTreeSet<Place> {
    let mut places = merged.crowded.clone();
    for tree in [&merged.trees.local, &merged.trees.remote, &merged.tree] {
        for (id, Node { place, .. }) in tree.iter().filter(|(_, node)| !node.kind.is_directory()) {
            match database_of(&place.name) {
                Some(name) => places.extend([Place { parent: place.parent, name: name.to_vec() }]),
                None => places.extend(before.synced.contains_key(&id).then(|| place.clone())),
            }
        }
    }
    places
}

/// Trees in memory.
impl Forest for Trees {
    type Error = TreeError;

    fn node(&self, side: Side, id: Id) -> Result<Option<Node>, TreeError> {
        Ok(self.side(side).get(id).cloned())
    }

    fn base(&self, id: Id) -> Result<Option<Base>, TreeError> {
        Ok(self.synced.get(&id).cloned())
    }

    fn at(&self, side: Side, place: &Place) -> Result<Option<Id>, TreeError> {
        Ok(self.side(side).at(place))
    }

    fn inside(&self, side: Side, parent: Id, prefix: &[u8]) -> Result<Vec<Id>, TreeError> {
        let inside = self.side(side).children(parent).filter(|(name, _)| name.starts_with(prefix));
        Ok(inside.map(|(_, id)| id).collect())
    }

    fn is_reserved(&self, place: &Place) -> Result<bool, TreeError> {
        Ok(self.reserved.contains(place))
    }

    fn is_brought_along(&self, id: Id) -> Result<bool, TreeError> {
        Ok(self.brought_along.contains(&id))
    }

    fn unread_directories(&self, ids: &BTreeSet<Id>) -> Result<BTreeSet<Id>, TreeError> {
        Ok(&self.unread & ids)
    }
}

impl Trees {
    fn side(&self, side: Side) -> &Tree {
        match side {
            Side::Local => &self.local,
            Side::Remote => &self.remote,
        }
    }
}
