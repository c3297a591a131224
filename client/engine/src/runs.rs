//! A file's chunks as runs of those that the version before it has, and of new ones.

use holdfast_core::ids::ChunkId;
use std::collections::BTreeMap;

type Chunk = (ChunkId, u32);

/// Some of a file's chunks, one behind another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Run {
    /// Where they are among the chunks before; `None` of new ones.
    pub first: Option<usize>,
    pub count: usize,
}

pub fn runs(old: &[Chunk], new: &[Chunk]) -> Vec<Run> {
    let mut places: BTreeMap<Chunk, usize> = BTreeMap::new();
    for (at, chunk) in old.iter().enumerate() {
        places.entry(*chunk).or_insert(at);
    }
    let mut runs = Vec::new();
    let (mut next, mut at) = (0, 0);
    while at < new.len() {
        let found = |at: usize| match old.get(next) == Some(&new[at]) {
            true => Some(next),
            false => places.get(&new[at]).copied(),
        };
        if let Some(first) = found(at) {
            let same = old[first..].iter().zip(&new[at..]).take_while(|(a, b)| a == b).count();
            runs.push(Run { first: Some(first), count: same });
            (next, at) = (first + same, at + same);
            continue;
        }
        let count = (at..new.len()).take_while(|at| found(*at).is_none()).count();
        runs.push(Run { first: None, count });
        at += count;
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn chunks(numbers: &[u8]) -> Vec<Chunk> {
        numbers.iter().map(|number| (ChunkId::of(&[*number]), u32::from(*number))).collect()
    }

    proptest! {
        #[test]
        fn runs_are_the_file(old in proptest::collection::vec(0u8..20, 0..60), new in proptest::collection::vec(0u8..20, 0..60)) {
            let (old, new) = (chunks(&old), chunks(&new));
            let runs = runs(&old, &new);
            let mut again = Vec::new();
            for run in runs {
                let from = run.first.map_or(&new[again.len()..], |first| &old[first..]);
                prop_assert!(run.count > 0 && run.count <= from.len());
                again.extend_from_slice(&from[..run.count]);
            }
            prop_assert_eq!(again, new);
        }
    }
}
