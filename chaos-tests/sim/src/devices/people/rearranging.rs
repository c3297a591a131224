//! What scripts do to directories, in several steps and faster than an engine looks.

use super::{Body, NAMES, Names, People, State, seen};

/// Where something is between two steps.
const BETWEEN: &[u8] = b"between";

fn inside(directory: &[Vec<u8>], name: &str) -> Names {
    [directory, &[name.into()]].concat()
}

impl People {
    pub(super) fn rearrange(&mut self, state: &mut State) {
        let mut all = seen(state);
        let other = self.pick(&all).map(|(names, _)| names.clone());
        all.retain(|(_, body)| matches!(body, Body::Directory(_)));
        let (Some((directory, _)), Some(other)) = (self.pick(&all), other) else { return };
        let between: Names = vec![BETWEEN.to_vec()];
        if state.look(&between).is_some() {
            return self.shift(state, &between, &inside(directory, "d"));
        }
        match self.rng.below(6) {
            0 => self.fill(state, directory),
            // It is made anew.
            1 => {
                self.remove(state, directory);
                self.make_directory(state, directory);
                self.fill(state, directory);
            }
            // Another is built beside it, and takes its name.
            2 => {
                self.make_directory(state, &between);
                self.fill(state, &between);
                self.remove(state, directory);
                self.shift(state, &between, directory);
            }
            // It goes into another, which takes its name.
            3 => {
                self.make_directory(state, &between);
                self.shift(state, directory, &inside(&between, "a"));
                self.shift(state, &between, directory);
            }
            // It takes the place of the one that it is in.
            4 if directory.len() > 1 => {
                let above = &directory[..directory.len() - 1];
                self.shift(state, directory, &between);
                self.remove(state, above);
                self.shift(state, &between, above);
            }
            _ => {
                self.shift(state, directory, &between);
                self.shift(state, &other, directory);
                self.shift(state, &between, &other);
            }
        }
    }

    fn fill(&mut self, state: &mut State, directory: &[Vec<u8>]) {
        for name in NAMES {
            if self.rng.chance(60) {
                self.write(state, &inside(directory, name));
            }
        }
    }
}
