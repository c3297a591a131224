//! The way from one tree to another, step by step.

use crate::{
    part::Side,
    tree::{Content, Id, Kind, Node, Place, Tree, TreeError},
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A change that can be carried out when its turn comes: every step before it done, it leaves a tree.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    Create {
        id: Id,
        node: Node,
    },
    /// To its place, or [aside](Place::is_aside) for a while.
    Move {
        id: Id,
        to: Place,
    },
    Edit {
        id: Id,
        kind: Kind,
    },
    /// Makes a file one that may be run, or one that may not.
    Mark {
        id: Id,
        executable: bool,
    },
    /// Of a file or link, or of a directory with nothing in it.
    Remove {
        id: Id,
    },
}

impl Step {
    /// The file or link that comes with it, and what that holds.
    pub fn brings(&self) -> Option<(Id, Content)> {
        let (Self::Create { id, node: Node { kind, .. } } | Self::Edit { id, kind }) = self else {
            return None;
        };
        Some((*id, kind.content()?))
    }

    /// Changes a tree so.
    ///
    /// # Errors
    /// Where it is not this step's turn.
    pub fn carry_out(&self, tree: &mut Tree) -> Result<(), TreeError> {
        match self.clone() {
            Self::Create { id, node } => tree.insert(id, node),
            Self::Move { id, to } => tree.relocate(id, to),
            Self::Edit { id, kind } => tree.edit(id, kind),
            Self::Mark { id, executable } => tree.mark(id, executable),
            Self::Remove { id } => tree.remove(id).map(drop),
        }
    }
}

impl Place {
    /// A place outside all names, for what is in another's way until that other has moved too. It says what the name was:
    /// whoever is stopped in the middle finds it by that.
    #[must_use]
    pub fn aside(&self, side: Side, number: usize) -> Self {
        // On the server it stays in its directory, and so in that one's history; a disk has one place for all of it.
        let parent = if side == Side::Remote { self.parent } else { Id::Root };
        let name = self.as_aside().map_or(self.name.as_slice(), |(_, name)| name);
        Self { parent, name: [format!("\0{number}\0").as_bytes(), name].concat() }
    }

    /// Of a place aside: the digits of its number, and the name that it is instead of.
    pub fn as_aside(&self) -> Option<(&[u8], &[u8])> {
        let mut parts = self.name.strip_prefix(b"\0")?.splitn(2, |byte| *byte == 0);
        Some((parts.next()?, parts.next().unwrap_or_default()))
    }

    /// Whether it is no place of the space's: what is there goes on to another.
    pub fn is_aside(&self) -> bool {
        self.name.first() == Some(&0)
    }
}

/// The steps from the tree of one side to another. What is `held` is not edited.
///
/// Nodes take their places from the root downwards, each as soon as its parent is there and its name free; what is removed
/// goes last, deepest first: until then it is nowhere else, perhaps.
///
/// On the server, what is aside goes on as soon as it can: all steps until then are one commit.
pub fn steps(side: Side, from: &Tree, to: &Tree, held: &BTreeSet<Id>) -> Vec<Step> {
    let mut way = Way {
        side,
        now: from.clone(),
        to,
        steps: Vec::new(),
        queue: VecDeque::new(),
        for_place: BTreeMap::new(),
        for_parent: BTreeMap::new(),
        inside_itself: Vec::new(),
        aside: 0,
    };
    way.line_up();
    way.walk();
    way.remove_rest(Id::Root);
    for (id, node) in to.iter() {
        let Some(was) = from.get(id) else { continue };
        if was.kind != node.kind && !held.contains(&id) {
            way.steps.push(Step::Edit { id, kind: node.kind.clone() });
        }
        if was.executable != node.executable {
            way.steps.push(Step::Mark { id, executable: node.executable });
        }
    }
    way.steps
}

struct Way<'a> {
    side: Side,
    now: Tree,
    to: &'a Tree,
    steps: Vec<Step>,
    /// Nodes to be made or moved.
    queue: VecDeque<Id>,
    /// Those whose name another has, by their place.
    for_place: BTreeMap<Place, Id>,
    /// Those whose parent is not there.
    for_parent: BTreeMap<Id, Vec<Id>>,
    /// Those whose parent is still inside them.
    inside_itself: Vec<Id>,
    aside: usize,
}

impl Way<'_> {
    /// All that is to be made or moved, parents before what is in them.
    fn line_up(&mut self) {
        let mut open = VecDeque::from([Id::Root]);
        while let Some(parent) = open.pop_front() {
            for (_, id) in self.to.children(parent) {
                if self.to.is_directory(id) {
                    open.push_back(id);
                }
                if self.now.get(id).map(|node| &node.place) != self.to.get(id).map(|node| &node.place) {
                    self.queue.push_back(id);
                }
            }
        }
    }

    fn walk(&mut self) {
        loop {
            while let Some(id) = self.queue.pop_front() {
                self.settle(id);
            }
            let Some((place, id)) = self.for_place.pop_first() else { break };
            match (self.now.at(&place), self.side) {
                (Some(holder), Side::Remote) => self.replace(holder, id),
                (holder, _) => {
                    holder.into_iter().for_each(|holder| self.put_aside(holder));
                    self.queue.push_back(id);
                }
            }
        }
        let stuck = self.for_parent.len() + self.inside_itself.len();
        assert!(stuck == 0, "every node of a tree comes to its place");
    }

    /// Takes a node to its place, or has it wait for what is in its way.
    fn settle(&mut self, id: Id) {
        let Some(node) = self.to.get(id) else { return };
        let before = self.now.get(id).map(|node| node.place.clone());
        if before.as_ref() == Some(&node.place) {
            return;
        }
        let outcome = match &before {
            Some(_) => self.now.relocate(id, node.place.clone()),
            None => self.now.insert(id, node.clone()),
        };
        match outcome {
            Ok(()) => {
                self.steps.push(match before {
                    Some(_) => Step::Move { id, to: node.place.clone() },
                    None => Step::Create { id, node: node.clone() },
                });
                self.queue.extend(before.and_then(|place| self.for_place.remove(&place)));
                self.queue.extend(self.for_parent.remove(&id).unwrap_or_default());
                self.queue.extend(std::mem::take(&mut self.inside_itself));
            }
            Err(TreeError::Taken) => drop(self.for_place.insert(node.place.clone(), id)),
            Err(TreeError::NoParent) => self.for_parent.entry(node.place.parent).or_default().push(id),
            Err(TreeError::Cycle) => self.inside_itself.push(id),
            Err(
                other
                @ (TreeError::Exists | TreeError::Missing | TreeError::NotEmpty | TreeError::OtherClass),
            ) => {
                unreachable!("a node has one place in each tree: {other}")
            }
        }
    }

    /// Gives a node the place of its `holder`, which is aside for as few steps as may be.
    fn replace(&mut self, holder: Id, id: Id) {
        let goes = !self.to.contains(holder);
        if goes {
            self.remove_rest(holder);
        }
        self.put_aside(holder);
        self.settle(id);
        if !goes {
            let way: Vec<Id> = std::iter::once(holder).chain(self.to.above(holder)).collect();
            return way.into_iter().rev().for_each(|id| self.settle(id));
        }
        self.remove_rest(holder);
        if self.now.children(holder).next().is_none() {
            self.remove(holder);
        }
    }

    /// Gets the place of a node free that waits for another itself, or is to go.
    fn put_aside(&mut self, id: Id) {
        let Some(before) = self.now.get(id).map(|node| node.place.clone()) else { return };
        let place = loop {
            self.aside += 1;
            let place = before.aside(self.side, self.aside);
            // Whoever was stopped in the middle left something there.
            if self.now.at(&place).is_none() {
                break place;
            }
        };
        let moved = self.now.relocate(id, place.clone());
        assert!(moved.is_ok(), "there is room aside: {moved:?}");
        self.steps.push(Step::Move { id, to: place });
        self.queue.extend(self.for_place.remove(&before));
    }

    fn remove(&mut self, id: Id) {
        assert!(!self.to.contains(id), "a plan removes nothing that the target tree has");
        let removed = self.now.remove(id);
        assert!(removed.is_ok(), "what is removed is empty by then: {removed:?}");
        self.steps.push(Step::Remove { id });
    }

    /// Removes what is to go of a directory, but for directories with something in them that is still to leave.
    fn remove_rest(&mut self, directory: Id) {
        let (mut open, mut goes) = (vec![directory], Vec::new());
        while let Some(id) = open.pop() {
            if id != directory && !self.to.contains(id) {
                goes.push(id);
            }
            // What stays in a directory that goes has its turn with all the rest.
            let inside = self.now.children(id).map(|(_, id)| id);
            open.extend(inside.filter(|id| directory == Id::Root || !self.to.contains(*id)));
        }
        for id in goes.into_iter().rev() {
            if self.now.children(id).next().is_none() {
                self.remove(id);
            }
        }
    }
}
