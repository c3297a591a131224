//! Which renames concern a directory that is restored, on the way back through the journal. Decides, and does nothing.

use holdfast_meta_raft_machine::renames::Rename;
use std::{collections::BTreeSet, ops::ControlFlow};

/// What a line of the journal means for the directory. Paths are as that is called now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    Undo(Rename),
    /// A directory left this path for the outside, or came to it from there, and stays where it is.
    Crossed(Vec<u8>),
}

/// The directory that is restored. It keeps its own name.
pub struct Scope {
    now: Vec<u8>,
    /// What it was called before the line that was read last.
    then: Vec<u8>,
    /// From the last to the first.
    pub steps: Vec<Step>,
}

/// Whether `later` has taken back just what `earlier` did, as a restore before this one has.
fn is_inverse(later: &Rename, earlier: &Rename) -> bool {
    match (later, earlier) {
        (Rename::Moved { node, from, to }, Rename::Moved { node: same, from: first, to: second }) => {
            (node, from, to) == (same, second, first)
        }
        // Not the other way round: a directory that was made again is another, and may be shared with others.
        (Rename::Removed(one), Rename::Made(other)) => one == other,
        _ => false,
    }
}

impl Scope {
    pub fn new(path: Vec<u8>) -> Self {
        Self { now: path.clone(), then: path, steps: Vec::new() }
    }

    /// Takes the next older line. It breaks at one before which the directory was not there.
    pub fn step_back(&mut self, rename: Rename) -> ControlFlow<()> {
        let is_above = |path: &[u8]| path.ends_with(b"/") && self.then.starts_with(path);
        let within = |path: &[u8]| {
            let rest = path.strip_prefix(self.then.as_slice()).filter(|rest| !rest.is_empty())?;
            Some([&self.now, rest].concat())
        };
        let step = match rename {
            Rename::Moved { from, to, .. } if is_above(&to) => {
                self.then = [&from, &self.then[to.len()..]].concat();
                None
            }
            Rename::Moved { from: path, .. } | Rename::Made(path) if is_above(&path) => {
                return ControlFlow::Break(());
            }
            Rename::Moved { node, from, to } => match (within(&from), within(&to)) {
                (Some(from), Some(to)) => Some(Step::Undo(Rename::Moved { node, from, to })),
                (from, to) => from.or(to).filter(|path| path.ends_with(b"/")).map(Step::Crossed),
            },
            Rename::Made(path) => within(&path).map(Rename::Made).map(Step::Undo),
            Rename::Removed(path) => within(&path).map(Rename::Removed).map(Step::Undo),
        };
        match (self.steps.last(), step) {
            (Some(Step::Undo(later)), Some(Step::Undo(earlier))) if is_inverse(later, &earlier) => {
                self.steps.pop();
            }
            (_, step) => self.steps.extend(step),
        }
        ControlFlow::Continue(())
    }
}

/// Paths at which is another directory than older lines mean, or none: a move was not taken back.
#[derive(Default)]
pub struct Astray(BTreeSet<Vec<u8>>);

impl Astray {
    fn has(&self, path: &[u8]) -> bool {
        (0..path.len()).any(|end| path[end] == b'/' && self.0.contains(&path[..=end]))
    }

    /// What is to be taken back of a step.
    pub fn admit(&mut self, step: Step) -> Option<Rename> {
        let rename = match step {
            Step::Undo(rename) => rename,
            Step::Crossed(path) => {
                self.0.insert(path);
                return None;
            }
        };
        match &rename {
            Rename::Moved { from, to, .. } if self.has(from) || self.has(to) => self.follow(from, to, false),
            Rename::Made(path) | Rename::Removed(path) if self.has(path) => {}
            Rename::Moved { .. } | Rename::Made(_) | Rename::Removed(_) => return Some(rename),
        }
        None
    }

    /// Takes note of whether what had come `from` one path `to` another has gone back.
    pub fn follow(&mut self, from: &[u8], to: &[u8], is_undone: bool) {
        if !to.ends_with(b"/") {
            return;
        }
        if !is_undone {
            self.0.extend([from.to_vec(), to.to_vec()]);
            return;
        }
        let inside = self.0.range(to.to_vec()..).take_while(|path| path.starts_with(to));
        for path in inside.cloned().collect::<Vec<_>>() {
            self.0.remove(&path);
            self.0.insert([from, &path[to.len()..]].concat());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::ids::NodeId;

    fn moved(from: &str, to: &str) -> Rename {
        Rename::Moved { node: NodeId(1), from: from.into(), to: to.into() }
    }

    /// What is taken back in a directory, of renames that are given from the first to the last.
    fn undone(path: &str, renames: &[Rename]) -> Vec<Rename> {
        let (mut scope, mut astray) = (Scope::new(path.into()), Astray::default());
        let _has_begun = renames.iter().rev().try_for_each(|rename| scope.step_back(rename.clone()));
        let undo = |step| {
            astray.admit(step).inspect(|rename| {
                if let Rename::Moved { from, to, .. } = rename {
                    astray.follow(from, to, true);
                }
            })
        };
        scope.steps.into_iter().filter_map(undo).collect()
    }

    #[test]
    fn a_directory_is_followed_back_through_its_names_to_its_beginning() {
        let renames = [
            moved("old/team/of", "old/team/another"),
            moved("old/team/", "secret/"),
            moved("old/team/a", "old/team/b"),
            moved("old/te", "old/team"),
            moved("new/team/in", "new/team/another"),
            moved("old/", "new/"),
            moved("new/team/b", "elsewhere"),
        ];
        assert_eq!(undone("new/team/", &renames), [moved("new/team/a", "new/team/b")]);
    }

    #[test]
    fn what_has_left_is_not_told_of_and_what_has_come_is_not_taken_for_it() {
        let renames = [
            moved("p/d/a/x", "p/x"),
            Rename::Removed(b"p/d/a/secret/".to_vec()),
            moved("p/d/a/", "p/d/b/"),
            moved("p/d/", "p/e/"),
            moved("p/e/b/", "out/"),
            moved("c/", "p/e/b/"),
        ];
        assert_eq!(undone("p/", &renames), [moved("p/d/", "p/e/")]);
    }

    #[test]
    fn what_was_taken_back_is_not_done_again() {
        let there = [moved("a", "b"), Rename::Made(b"d/".to_vec()), moved("b", "d/c")];
        let back = [moved("d/c", "b"), Rename::Removed(b"d/".to_vec()), moved("b", "a")];
        assert_eq!(undone("", &[there, back].concat()), []);
    }
}
