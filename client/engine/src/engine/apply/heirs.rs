//! Names that go from one file to another: none is free for longer than that takes.

use crate::engine::push::remote::id_of;
use holdfast_client_sync::{Id, Place, Step, Tree};
use std::collections::{BTreeMap, BTreeSet};

/// What happens at the turn of one step, in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Turn {
    /// An heir becomes what it is to be.
    GetsReady,
    Leaves,
    Own,
}

/// Has what takes a file away from its name come right before the step that brings another one there: meanwhile the other is
/// fetched. One that is to go is removed then, and not put aside first. The steps, and of each file that leaves a name so,
/// which one gets it.
pub fn close_up(steps: Vec<Step>, local: &Tree) -> (Vec<Step>, BTreeMap<Id, Id>) {
    let file = |id: Id| local.get(id).filter(|node| !node.kind.is_directory());
    let (mut made, mut moved, mut removed) = (BTreeMap::<&Place, _>::new(), BTreeMap::new(), BTreeSet::new());
    for (at, step) in steps.iter().enumerate() {
        match step {
            Step::Create { id, node } if !node.kind.is_directory() => {
                made.insert(&node.place, (at, *id));
            }
            Step::Move { id, to } if file(*id).is_some() => {
                moved.insert(to, (at, *id));
            }
            Step::Remove { id } => drop(removed.insert(*id)),
            Step::Create { .. } | Step::Move { .. } | Step::Edit { .. } | Step::Mark { .. } => {}
        }
    }
    // One that has an heir of its own is none: its move is postponed.
    moved.retain(|_, (_, id)| file(*id).is_some_and(|node| !made.contains_key(&node.place)));
    // Of each file that leaves a name, which one gets it; and at which step each of those does.
    let (mut heirs, mut turns) = (BTreeMap::new(), BTreeMap::new());
    let mut ordered: Vec<((usize, Turn), Step)> = Vec::with_capacity(steps.len());
    for (at, step) in steps.iter().enumerate() {
        let (id, leaves) = (id_of(step), matches!(step, Step::Remove { .. } | Step::Move { .. }));
        let goes = removed.contains(&id);
        if goes && heirs.contains_key(&id) {
            continue;
        }
        let heir = file(id)
            .filter(|_| leaves)
            .and_then(|node| made.get(&node.place).or_else(|| moved.get(&node.place).filter(|_| goes)));
        if let Some(&(comes_at, heir)) = heir.filter(|(comes_at, _)| *comes_at > at) {
            heirs.insert(id, heir);
            turns.insert(heir, comes_at);
            ordered.push(((comes_at, Turn::Leaves), if goes { Step::Remove { id } } else { step.clone() }));
        } else if let (Step::Edit { .. } | Step::Mark { .. }, Some(comes_at)) = (step, turns.get(&id)) {
            ordered.push(((*comes_at, Turn::GetsReady), step.clone()));
        } else {
            ordered.push(((at, Turn::Own), step.clone()));
        }
    }
    ordered.sort_by_key(|(order, _)| *order);
    (ordered.into_iter().map(|(_, step)| step).collect(), heirs)
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_client_sync::{Content, Kind, Node, Side, steps};
    use std::collections::BTreeSet;

    fn place(name: &str) -> Place {
        Place { parent: Id::Root, name: name.into() }
    }

    fn file(name: &str) -> Node {
        Node { place: place(name), kind: Kind::File { content: Content([0; 32]) }, executable: false }
    }

    fn tree(files: &[(u64, &str)]) -> Tree {
        Tree::grow(files.iter().map(|(number, name)| (Id::Fresh(*number), file(name))).collect()).0
    }

    /// The way between two trees; it leads there.
    fn way(from: &[(u64, &str)], to: &[(u64, &str)]) -> (Vec<Step>, BTreeMap<Id, Id>) {
        let (mut from, to) = (tree(from), tree(to));
        let (steps, heirs) = close_up(steps(Side::Local, &from, &to, &BTreeSet::new()), &from);
        steps.iter().for_each(|step| step.carry_out(&mut from).expect("it is its turn"));
        assert_eq!(from, to);
        (steps, heirs)
    }

    #[test]
    fn a_name_is_left_right_before_it_is_taken() {
        let (steps, heirs) = way(&[(1, "conf"), (2, "other")], &[(3, "between"), (4, "conf")]);
        let [leaves, goes] = [1, 2].map(|number| Step::Remove { id: Id::Fresh(number) });
        let between = Step::Create { id: Id::Fresh(3), node: file("between") };
        let comes = Step::Create { id: Id::Fresh(4), node: file("conf") };
        assert_eq!(steps, [between, leaves, comes, goes]);
        assert_eq!(heirs, BTreeMap::from([(Id::Fresh(1), Id::Fresh(4))]));
    }

    #[test]
    fn what_another_is_moved_over_goes_right_before() {
        let (steps, heirs) = way(&[(1, "conf"), (2, "next")], &[(2, "conf")]);
        let comes = Step::Move { id: Id::Fresh(2), to: place("conf") };
        assert_eq!(steps, [Step::Remove { id: Id::Fresh(1) }, comes]);
        assert_eq!(heirs, BTreeMap::from([(Id::Fresh(1), Id::Fresh(2))]));
    }

    #[test]
    fn logs_are_rotated() {
        way(&[(1, "log.2"), (2, "log.1"), (3, "log")], &[(2, "log.2"), (3, "log.1"), (4, "log")]);
        way(&[(1, "log.1"), (2, "log")], &[(2, "log.1"), (3, "log")]);
    }
}
