//! Finds the log position that a time labels, although the clocks may have been wrong for a while.
//!
//! The search goes from the newest entry back, to the last moment at which the clock ran through the time. A jump across the
//! time does not count. If the clock never showed it, the result lies just before the nearest later stamp.

use super::Chain;
use crate::LoggedEntry;
use holdfast_meta_raft_machine::{command::LogEntry, records::Checkpoint};
use std::ops::ControlFlow;

/// A clock that gains more than this on the monotonic clock between two entries has jumped.
const JUMP_MS: u64 = 5000;

/// A mark is taken at most this long after its last entry.
const MARK_DELAY_MS: u64 = 90_000;

/// A position in a list of chains.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Place {
    pub chain: usize,
    pub index: u64,
    /// Every change that was acknowledged before this time is at or below the position.
    pub time_ms: u64,
}

impl Place {
    /// The end of the last of `chains`.
    pub fn end_of(chains: &[Chain]) -> Option<Self> {
        let mark = chains.last()?.checkpoint.mark;
        Some(Self { chain: chains.len() - 1, index: mark.index, time_ms: mark.time_ms })
    }
}

/// A reading of the clock.
#[derive(Clone, Copy)]
struct Stamp {
    time_ms: u64,
    /// The chain and the index just before it.
    before: (usize, u64),
    /// The running time since the stamp before.
    elapsed_ms: u64,
}

/// For each chain, newest first: call [`Self::enter`], [`Self::piece`] from the last piece to the first, and [`Self::leave`].
pub struct Search<'a> {
    chains: &'a [Chain],
    at_ms: u64,
    chain: usize,
    /// The entries above this index have been seen.
    next_index: u64,
    last: Option<Stamp>,
    /// The earliest stamp after the wanted time.
    nearest_later: Option<Stamp>,
    nearest: Option<Place>,
}

impl<'a> Search<'a> {
    pub fn new(chains: &'a [Chain], at_ms: u64) -> Self {
        Self { chains, at_ms, chain: 0, next_index: 0, last: None, nearest_later: None, nearest: None }
    }

    pub fn enter(&mut self, chain: usize) -> ControlFlow<Place> {
        let ends_earlier = |Chain { checkpoint: Checkpoint { snapshot, mark, .. }, .. }: &Chain| {
            let expected_ms =
                snapshot.time_ms.saturating_add(mark.clock_ms.saturating_sub(snapshot.clock_ms));
            (expected_ms.saturating_sub(MARK_DELAY_MS)..=self.at_ms).contains(&mark.time_ms)
                && snapshot.time_ms > 0
        };
        if let Some(newest) = Place::end_of(self.chains).filter(|_| self.chains.iter().all(ends_earlier)) {
            return ControlFlow::Break(newest);
        }
        let mark = self.chains[chain].checkpoint.mark;
        (self.chain, self.next_index, self.last) = (chain, mark.index, None);
        self.see(
            mark.index,
            Stamp { time_ms: mark.time_ms, before: (chain, mark.index), elapsed_ms: MARK_DELAY_MS },
        )
    }

    /// A piece that cannot be read may be left out. A time within it then gives a position whose replay fails.
    pub fn piece(&mut self, entries: &[LoggedEntry], last_index: u64) -> ControlFlow<Place> {
        let unseen = self.chains[self.chain].first_index + 1..=self.next_index.min(last_index);
        for logged in entries.iter().rev().filter(|logged| unseen.contains(&logged.index)) {
            self.last.take_if(|_| logged.index != self.next_index);
            self.next_index = logged.index - 1;
            // A new leader's first entry is empty.
            if let Ok(LogEntry { stamp_ms, elapsed_ms, .. }) = LogEntry::from_bytes(&logged.data) {
                self.see(
                    logged.index,
                    Stamp { time_ms: stamp_ms, before: (self.chain, self.next_index), elapsed_ms },
                )?;
            }
        }
        ControlFlow::Continue(())
    }

    pub fn leave(&mut self) -> ControlFlow<Place> {
        let Chain { first_index, first_ms, .. } = self.chains[self.chain];
        self.last.take_if(|_| first_index != self.next_index);
        let earlier = Place::end_of(&self.chains[..self.chain]);
        let before = earlier.map_or((self.chain, first_index), |end| (end.chain, end.index));
        self.see(first_index, Stamp { time_ms: first_ms, before, elapsed_ms: 0 })
    }

    /// The result if no call has given one. `None` if all stamps are later than the time.
    pub fn finish(self) -> Option<Place> {
        // The snapshot of a partition that had not opened holds for all earlier times.
        self.nearest
            .map(|place| if place.time_ms == 0 { Place { time_ms: self.at_ms, ..place } } else { place })
    }

    fn see(&mut self, index: u64, stamp: Stamp) -> ControlFlow<Place> {
        let (next, time_ms) = (self.last.replace(stamp), stamp.time_ms);
        if time_ms > self.at_ms {
            self.nearest_later = self.nearest_later.filter(|known| known.time_ms < time_ms).or(Some(stamp));
            return ControlFlow::Continue(());
        }
        let runs_through = |next: Stamp| {
            next.time_ms > self.at_ms && next.time_ms - time_ms <= next.elapsed_ms.saturating_add(JUMP_MS)
        };
        if time_ms == self.at_ms || next.is_some_and(runs_through) {
            return ControlFlow::Break(Place { chain: self.chain, index, time_ms: self.at_ms });
        }
        if self.nearest.is_none_or(|known| known.time_ms < time_ms) {
            let newest = Place::end_of(self.chains).map(|end| (end.chain, end.index));
            let position = self.nearest_later.map(|later| later.before).or(newest);
            self.nearest = position.map(|(chain, index)| Place { chain, index, time_ms });
        }
        ControlFlow::Continue(())
    }
}
