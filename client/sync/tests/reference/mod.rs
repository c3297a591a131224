//! What three trees come to, said as plainly as it can be and with nothing of the planner.
//!
//! Names may be taken twice here: what a conflicted copy is called is left out on both sides of the comparison.

use holdfast_client_sync::{Conflicts, Id, Node, Tree};
use std::collections::{BTreeMap, BTreeSet};

/// Paths, with the byte that a file or link of these tests is made of, and whether it may be run.
pub type Paths = BTreeSet<(String, Option<u8>, bool)>;

/// What one side has changed is taken over; where both have, or nobody knows who has, the server's stands.
fn three_way<T: PartialEq + Clone>(base: Option<&T>, here: &T, there: &T) -> T {
    if Some(there) == base { here } else { there }.clone()
}

/// The local tree, in which what both sides have made at one place has the server's name; and those names.
fn with_twins(base: &Tree, local: &Tree, remote: &Tree) -> (Tree, BTreeSet<Id>) {
    let (mut local, mut twins) = (local.clone(), BTreeSet::new());
    loop {
        let twin = |(id, node): (Id, &Node)| {
            let twin =
                remote.at(&node.place).filter(|twin| !base.contains(*twin) && !local.contains(*twin))?;
            (matches!(id, Id::Fresh(_)) && remote.get(twin)?.kind.same_class(&node.kind))
                .then_some((id, twin))
        };
        let Some((id, twin)) = local.iter().find_map(twin) else { return (local, twins) };
        local.renumber(id, twin).expect("the name is free");
        twins.insert(twin);
    }
}

/// What the server comes to have. `None` where directories were moved into each other, or one id is of two kinds of node.
pub fn merged(base: &Tree, local: &Tree, remote: &Tree, conflicts: Conflicts) -> Option<Paths> {
    let is_two_kinds = |(id, node): (Id, &Node)| {
        [local, remote].iter().filter_map(|tree| tree.get(id)).any(|other| !other.kind.same_class(&node.kind))
    };
    if base.iter().chain(local.iter()).any(is_two_kinds) {
        return None;
    }
    let (local, twins) = &match conflicts {
        Conflicts::Copy => (local.clone(), BTreeSet::new()),
        Conflicts::LastWriter | Conflicts::Manual => with_twins(base, local, remote),
    };
    let (mut nodes, mut kept) = (BTreeMap::new(), Vec::new());
    for (side, other) in [(local, remote), (remote, local)] {
        let is_changed = |id: Id| {
            let both = base.get(id).zip(side.get(id));
            both.is_none_or(|(was, is)| (&was.place, &was.kind) != (&is.place, &is.kind))
        };
        for (id, node) in side.iter().filter(|(id, _)| !other.contains(*id)) {
            nodes.insert(id, node.clone());
            // An edit or a move counts more than a deletion, and what a moved directory holds goes with it.
            if is_changed(id) || side.above(id).take_while(|id| !other.contains(*id)).any(is_changed) {
                kept.push(node.clone());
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
            Conflicts::LastWriter if was.is_some() || twins.contains(&id) => kind = here.kind.clone(),
            // These are two files, each where its side has it.
            Conflicts::Copy | Conflicts::LastWriter => {
                kept.extend([here.clone(), there.clone()]);
                continue;
            }
        }
        let executable = three_way(was.map(|was| &was.executable), &here.executable, &there.executable);
        let node = Node { place, kind, executable };
        kept.push(node.clone());
        nodes.insert(id, node);
    }
    paths(&nodes, &kept)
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
        let way = std::iter::successors(Some(node), |node| nodes.get(&node.place.parent));
        let way: Vec<&Node> = way.take(nodes.len() + 1).collect();
        if way.len() > nodes.len() {
            return None;
        }
        let mut path = String::new();
        for node in way.into_iter().rev() {
            // The names of these tests are told apart by their first letters.
            path.extend(['/', char::from(node.place.name[0])]);
            paths.insert((path.clone(), node.kind.content().map(|content| content.0[0]), node.executable));
        }
    }
    Some(paths)
}
