//! What three trees come to, said as plainly as it can be and with nothing of the planner.
//!
//! Names may be taken twice here: what a conflicted copy is called is left out on both sides of the comparison.

use holdfast_client_sync::{Conflicts, Id, Node, Side, Tree};
use std::collections::{BTreeMap, BTreeSet};

/// Paths, with the byte that a file or link of these tests is made of, and whether it may be run.
pub type Paths = BTreeSet<(String, Option<u8>, bool)>;

/// What one side has changed is taken over; where both have, or nobody knows who has, the server's stands.
fn three_way<T: PartialEq + Clone>(base: Option<&T>, here: &T, there: &T) -> T {
    if Some(there) == base { here } else { there }.clone()
}

/// A node that stays, and the one side that has it, if the other has not and it was not moved.
type Kept = (Node, Option<Side>);

/// What the server comes to have. `None` where directories were moved into each other, one id is of two kinds of node, or it
/// depends on who gets a conflicted name whether two files meet.
pub fn merged(base: &Tree, local: &Tree, remote: &Tree, conflicts: Conflicts) -> Option<Paths> {
    let is_two_kinds = |(id, node): (Id, &Node)| {
        [local, remote].iter().filter_map(|tree| tree.get(id)).any(|other| !other.kind.same_class(&node.kind))
    };
    if base.iter().chain(local.iter()).any(is_two_kinds) {
        return None;
    }
    let (mut nodes, mut kept) = (BTreeMap::new(), Vec::new());
    for (which, side, other) in [(Side::Local, local, remote), (Side::Remote, remote, local)] {
        let is_changed = |id: Id| {
            let both = base.get(id).zip(side.get(id));
            both.is_none_or(|(was, is)| (&was.place, &was.kind) != (&is.place, &is.kind))
        };
        for (id, node) in side.iter().filter(|(id, _)| !other.contains(*id)) {
            nodes.insert(id, node.clone());
            // An edit or a move counts more than a deletion, and what a moved directory holds goes with it.
            if is_changed(id) || side.above(id).take_while(|id| !other.contains(*id)).any(is_changed) {
                kept.push((
                    node.clone(),
                    base.get(id).is_none_or(|was| was.place == node.place).then_some(which),
                ));
            }
        }
    }
    for (id, here) in local.iter() {
        let (was, Some(there)) = (base.get(id), remote.get(id)) else { continue };
        let place = three_way(was.map(|was| &was.place), &here.place, &there.place);
        let mut kind = three_way(was.map(|was| &was.kind), &here.kind, &there.kind);
        let both_have_edited = here.kind != kind && was.is_none_or(|was| was.kind != here.kind);
        match conflicts {
            _ if !both_have_edited => {}
            // Until somebody decides, it stays.
            Conflicts::Manual => {}
            // Whoever merges commits last.
            Conflicts::LastWriter if was.is_some() => kind = here.kind.clone(),
            // These are two files, each where its side has it.
            Conflicts::Copy | Conflicts::LastWriter => {
                kept.extend([(here.clone(), None), (there.clone(), None)]);
                continue;
            }
        }
        let executable = three_way(was.map(|was| &was.executable), &here.executable, &there.executable);
        let node = Node { place, kind, executable };
        kept.push((node.clone(), None));
        nodes.insert(id, node);
    }
    for (mine, theirs) in made_twice(&nodes, &kept, remote, conflicts)? {
        if conflicts == Conflicts::LastWriter {
            kept[theirs].0.kind = kept[mine].0.kind.clone();
        }
        kept[mine] = kept[theirs].clone();
    }
    paths(&nodes, kept.iter().map(|(node, _)| node))
}

/// Where each side has a file of its own at one path, a strategy takes them for one: which of the `kept` these are.
fn made_twice(
    nodes: &BTreeMap<Id, Node>,
    kept: &[Kept],
    remote: &Tree,
    conflicts: Conflicts,
) -> Option<Vec<(usize, usize)>> {
    let path = |node| Some(way(nodes, node)?.iter().map(|node| node.place.name.clone()).collect::<Vec<_>>());
    let own = |side| {
        let is_own = move |(_, (node, of)): &(usize, &Kept)| *of == Some(side) && !node.kind.is_directory();
        kept.iter().enumerate().filter(is_own).map(|(at, (node, _))| (at, node))
    };
    let mut pairs = Vec::new();
    for (theirs, there) in own(Side::Remote).filter(|_| conflicts != Conflicts::Copy) {
        let at = path(there)?;
        let meets = |(_, here): &(usize, &Node)| here.kind.same_class(&there.kind);
        let met: Vec<_> =
            own(Side::Local).filter(meets).filter(|(_, here)| path(here).as_ref() == Some(&at)).collect();
        let Some((mine, _)) = met.first() else { continue };
        // Directories of one name are one, unless the server has two of them, or a file wants the name as well.
        let is_contested = |length: usize| {
            let is_there = |node| path(node).is_some_and(|path| path == at[..length]);
            let known = nodes.iter().filter(|(id, node)| remote.is_directory(**id) && is_there(node));
            known.count() > 1 || kept.iter().any(|(node, _)| !node.kind.is_directory() && is_there(node))
        };
        if met.len() > 1 || (1..at.len()).any(is_contested) {
            return None;
        }
        pairs.push((*mine, theirs));
    }
    Some(pairs)
}

/// The nodes from the root down to one; `None` where there is no such way.
fn way<'a>(nodes: &'a BTreeMap<Id, Node>, node: &'a Node) -> Option<Vec<&'a Node>> {
    let up = std::iter::successors(Some(node), |node| nodes.get(&node.place.parent));
    let mut way: Vec<&Node> = up.take(nodes.len() + 2).collect();
    way.reverse();
    (way.len() <= nodes.len() + 1).then_some(way)
}

/// A tree in the same form.
pub fn shown(tree: &Tree) -> Paths {
    let nodes: BTreeMap<Id, Node> = tree.iter().map(|(id, node)| (id, node.clone())).collect();
    paths(&nodes, nodes.values()).expect("a tree has no cycles")
}

/// The paths of what is kept, and of the directories above.
fn paths<'a>(nodes: &'a BTreeMap<Id, Node>, kept: impl IntoIterator<Item = &'a Node>) -> Option<Paths> {
    let mut paths = Paths::new();
    for node in kept {
        let mut path = String::new();
        for node in way(nodes, node)? {
            // The names of these tests are told apart by their first letters.
            path.extend(['/', char::from(node.place.name[0])]);
            paths.insert((path.clone(), node.kind.content().map(|content| content.0[0]), node.executable));
        }
    }
    Some(paths)
}
