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
    /// The same of the share that it is in: what happened in it elsewhere is no business of a guest's.
    share: Vec<u8>,
    /// From the last to the first.
    steps: Vec<Step>,
    /// Directories that were made and removed again, as they would be called before the line that was read last. They take no
    /// step; but files that were restored meanwhile have brought them back, of which no line tells.
    passing: BTreeSet<Vec<u8>>,
}

/// Takes a directory, and what is in it, from a set of paths.
fn take_inside(paths: &mut BTreeSet<Vec<u8>>, directory: &[u8]) -> Vec<Vec<u8>> {
    let inside = paths.range(directory.to_vec()..).take_while(|path| path.starts_with(directory));
    let inside: Vec<_> = inside.cloned().collect();
    for path in &inside {
        paths.remove(path);
    }
    inside
}

/// Calls those as they were before their directory came `from` one path `to` another.
fn move_back(paths: &mut BTreeSet<Vec<u8>>, from: &[u8], to: &[u8]) {
    for path in take_inside(paths, to) {
        paths.insert([from, &path[to.len()..]].concat());
    }
}

/// What removes directories that are given in order, from the innermost on.
fn removals(directories: Vec<Vec<u8>>) -> impl Iterator<Item = Step> {
    directories.into_iter().rev().map(Rename::Made).map(Step::Undo)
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
    pub fn new(share: Vec<u8>, path: Vec<u8>) -> Self {
        Self { now: path.clone(), then: path, share, steps: Vec::new(), passing: BTreeSet::new() }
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
                if let Some(rest) = self.share.strip_prefix(to.as_slice()) {
                    self.share = [&from, rest].concat();
                }
                if !self.then.starts_with(&self.share) {
                    return ControlFlow::Break(());
                }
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
        step.into_iter().for_each(|step| self.add(step));
        ControlFlow::Continue(())
    }

    /// All steps in the order in which they are taken. What has come and gone goes last.
    pub fn into_steps(self) -> impl Iterator<Item = Step> {
        self.steps.into_iter().chain(removals(self.passing.into_iter().collect()))
    }

    fn add(&mut self, step: Step) {
        match &step {
            Step::Undo(Rename::Moved { from, to, .. }) if to.ends_with(b"/") => {
                take_inside(&mut self.passing, from);
                move_back(&mut self.passing, from, to);
            }
            Step::Crossed(path) => drop(take_inside(&mut self.passing, path)),
            Step::Undo(Rename::Removed(path)) => drop(self.passing.remove(path)),
            Step::Undo(Rename::Moved { .. } | Rename::Made(_)) => {}
        }
        match (self.steps.last(), step) {
            (Some(Step::Undo(later)), Step::Undo(earlier)) if is_inverse(later, &earlier) => {
                self.steps.pop();
                if let Rename::Made(path) = earlier {
                    self.passing.insert(path);
                }
            }
            (_, step) => {
                // A directory goes when nothing is left in it.
                if let Step::Undo(Rename::Made(path)) = &step {
                    let inside = take_inside(&mut self.passing, path);
                    self.steps.extend(removals(inside));
                }
                self.steps.push(step);
            }
        }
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
        match is_undone {
            true => move_back(&mut self.0, from, to),
            false => self.0.extend([from.to_vec(), to.to_vec()]),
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
        let (mut scope, mut astray) = (Scope::new(Vec::new(), path.into()), Astray::default());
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
    fn directories_came_and_went_unless_one_was_there_before() {
        let (made, removed) =
            (|path: &str| Rename::Made(path.into()), |path: &str| Rename::Removed(path.into()));
        let renames = [
            moved("old/", "new/"),
            removed("again/"),
            moved("left/", "elsewhere/"),
            made("again/"),
            removed("again/"),
            made("left/"),
            removed("left/"),
            made("new/d/"),
            removed("new/d/"),
        ];
        let mut scope = Scope::new(Vec::new(), Vec::new());
        assert!(renames.into_iter().rev().all(|rename| scope.step_back(rename).is_continue()));
        assert_eq!(scope.passing, BTreeSet::from([b"old/d/".to_vec()]));
    }

    #[test]
    fn a_guest_follows_a_directory_back_as_long_as_it_was_in_the_share() {
        let renames = [
            moved("own/fire bob", "own/a"),
            moved("own/", "old/d/"),
            moved("old/d/a", "old/d/b"),
            moved("old/", "team/"),
        ];
        let mut scope = Scope::new("team/".into(), "team/d/".into());
        assert!(renames.into_iter().rev().any(|rename| scope.step_back(rename).is_break()));
        assert_eq!(scope.steps, [Step::Undo(moved("team/d/a", "team/d/b"))]);
    }

    #[test]
    fn what_was_taken_back_is_not_done_again() {
        let there = [moved("a", "b"), Rename::Made(b"d/".to_vec()), moved("b", "d/c")];
        let back = [moved("d/c", "b"), Rename::Removed(b"d/".to_vec()), moved("b", "a")];
        assert_eq!(undone("", &[there, back].concat()), []);
    }
}
