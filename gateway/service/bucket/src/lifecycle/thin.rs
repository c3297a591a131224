//! Which versions go of a file that is saved often: those that are missed least.

use holdfast_core::ids::VersionId;
use holdfast_meta_raft_machine::list::VersionShown;
use std::collections::BTreeSet;

/// Whether a version is what was there last, though it may have been deleted since.
fn is_last(history: &[VersionShown], at: usize) -> bool {
    !history[at].marker && history[..at].iter().all(|newer| newer.marker)
}

/// Which versions are nearer than `spacing_ms` to one before them that stays, and were replaced as soon: of a program's that saves
/// every second, all but a few. What was there last is not among them, nor what is `pinned`.
pub fn crowded(history: &[VersionShown], spacing_ms: u64, pinned: &BTreeSet<VersionId>) -> BTreeSet<usize> {
    let (mut crowded, mut before) = (BTreeSet::new(), None);
    for (at, version) in history.iter().enumerate().skip(1).rev() {
        // After a clock was corrected, a version can have an earlier time than the one before it.
        let is_near = before.is_some_and(|before| version.modified_ms.abs_diff(before) < spacing_ms);
        let stood = history[at - 1].modified_ms.abs_diff(version.modified_ms) >= spacing_ms;
        let stays = stood || version.marker || is_last(history, at) || pinned.contains(&version.id);
        if is_near && !stays {
            crowded.insert(at);
        } else {
            before = Some(version.modified_ms);
        }
    }
    crowded
}

/// Which of the `older` versions go, where more than `kept` are there: one after another, the one without which the least time
/// is missing, for its age. So a day of work takes its share of the places and no more, and leaves some of last week's and of last
/// year's. The eldest stays.
pub fn outnumbered(
    history: &[VersionShown],
    older: BTreeSet<usize>,
    kept: usize,
    now_ms: u64,
    may_go: impl Fn(usize) -> bool,
) -> BTreeSet<usize> {
    let mut left = older;
    // How long it would be between its neighbours, in millionths of its age.
    let gap = |left: &BTreeSet<usize>, at: usize| {
        let Some(before) = left.range(at + 1..).next() else { return u64::MAX };
        let next = left.range(..at).next_back().copied().unwrap_or_default();
        let gap = history[next].modified_ms.abs_diff(history[*before].modified_ms);
        gap.saturating_mul(1_000_000) / now_ms.saturating_sub(history[at].modified_ms).max(1)
    };
    let may_go = left.iter().copied().filter(|at| !is_last(history, *at) && may_go(*at));
    let mut smallest: BTreeSet<(u64, usize)> = may_go.map(|at| (gap(&left, at), at)).collect();
    let mut gone = BTreeSet::new();
    while left.len() > kept {
        let Some((_, at)) = smallest.pop_first() else { break };
        let beside = [left.range(..at).next_back(), left.range(at + 1..).next()];
        let mut beside: Vec<usize> = beside.into_iter().flatten().copied().collect();
        beside.retain(|other| smallest.remove(&(gap(&left, *other), *other)));
        left.remove(&at);
        gone.insert(at);
        smallest.extend(beside.into_iter().map(|other| (gap(&left, other), other)));
    }
    gone
}
