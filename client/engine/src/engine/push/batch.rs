//! The changes of one commit.

use holdfast_client_sync::{Id, Step, Tree};
use holdfast_proto::sync::NameChange;
use std::collections::BTreeSet;

/// Changes that are committed together.
#[derive(Default)]
pub(super) struct Batch {
    pub steps: Vec<Step>,
    pub changes: Vec<NameChange>,
    pub bytes: u64,
    /// Those of the bytes that the server may lack.
    pub sent_bytes: u64,
    /// How many names are aside.
    pub aside: BTreeSet<Id>,
}

impl Batch {
    /// What can be committed part by part, in one commit.
    pub fn of(parts: Vec<Self>) -> Self {
        let mut all = Self::default();
        for part in parts {
            all.steps.extend(part.steps);
            all.changes.extend(part.changes);
            all.aside.extend(part.aside);
        }
        all
    }

    /// Whether the `rest` of the steps takes on all that is aside in a tree: some that it waits for may have been left out.
    pub fn goes_on(&self, tree: &Tree, rest: &[Step]) -> bool {
        let mut tree = tree.clone();
        for step in rest {
            let _left_out = step.carry_out(&mut tree);
        }
        self.aside.iter().all(|id| tree.get(*id).is_none_or(|node| !node.place.is_aside()))
    }

    pub fn add(&mut self, step: Step, change: NameChange) {
        match &step {
            Step::Move { id, to } if to.is_aside() => drop(self.aside.insert(*id)),
            Step::Move { id, .. } | Step::Remove { id } => drop(self.aside.remove(id)),
            Step::Create { .. } | Step::Edit { .. } | Step::Mark { .. } => {}
        }
        self.steps.push(step);
        self.changes.push(change);
    }
}

/// Changes that can be made one without the other: those that take something aside go with those that take it on.
pub(super) fn apart(steps: Vec<Step>, changes: Vec<NameChange>) -> Vec<Batch> {
    let (mut parts, mut part) = (Vec::new(), Batch::default());
    for (step, change) in steps.into_iter().zip(changes) {
        part.add(step, change);
        if part.aside.is_empty() {
            parts.push(std::mem::take(&mut part));
        }
    }
    if !part.steps.is_empty() {
        parts.push(part);
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_client_sync::Place;
    use holdfast_core::ids::NodeId;

    #[test]
    fn what_is_taken_aside_is_never_left_there() {
        let place = |name: &str| Place { parent: Id::Root, name: name.as_bytes().to_vec() };
        let moved = |id, name: &str| Step::Move { id: Id::Known(NodeId(id)), to: place(name) };
        let removed = |id| Step::Remove { id: Id::Known(NodeId(id)) };
        let steps = [
            moved(1, "a"),
            moved(2, "\0-1-b"),
            moved(3, "b"),
            moved(2, "c"),
            moved(4, "\0-2-d"),
            removed(4),
            removed(5),
        ];
        assert!(place("\0-1-b").is_aside());
        let changes = steps.iter().map(|_| NameChange::default()).collect();
        let parts: Vec<usize> = apart(steps.to_vec(), changes).iter().map(|part| part.steps.len()).collect();
        assert_eq!(parts, [1, 3, 2, 1]);
    }
}
