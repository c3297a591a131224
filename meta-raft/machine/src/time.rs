//! Trusted time: the one source of time for decisions that cannot be undone.
//!
//! Two rules guard against wrong clocks:
//!
//! - The leader stamps entries with the time of the [`majority`] of hosts.
//! - That time is compared with the *running time*, which is the last accepted time plus what monotonic clocks have counted
//!   since. If they differ, there is a [`Jump`], and the true time is only known to lie in a [`TimeRange`].
//!
//! A jump ends when the clocks return, when an operator confirms them, or after [`SETTLING_MS`]. Monotonic clocks do not
//! count while the cluster is stopped, so a long stop is a jump too.

use crate::{
    cluster_version::TRUSTED_TIME,
    keys, query,
    records::{Header, Jump, Record, TimeState},
};
use holdfast_core::kv::{KvError, View};
use serde::{Deserialize, Serialize};

/// Clocks that are this close agree. One-time codes fail from about here, and delayed heartbeats stay far below it.
pub const AGREEMENT_MS: u64 = 30_000;

/// A smaller difference from the running time is no jump. This covers a reboot, and the minute between an idle log's entries.
pub const TOLERANCE_MS: u64 = 5 * 60_000;

/// The running time after which a jump is accepted. It is longer than a weekend, so that an operator sees the warning first.
pub const SETTLING_MS: u64 = 3 * DAY_MS;

/// A longer gap is more likely a wrong clock than a stop.
pub const USUAL_STOP_MS: u64 = 35 * DAY_MS;

const DAY_MS: u64 = 24 * 3_600_000;

pub fn agree(a_ms: u64, b_ms: u64) -> bool {
    a_ms.abs_diff(b_ms) <= AGREEMENT_MS
}

/// The time on which more than half of `hosts` hosts agree. Hosts without a reading count against it.
pub fn majority(readings: &[u64], hosts: usize) -> Option<u64> {
    let median = median(readings)?;
    (2 * readings.iter().filter(|reading| agree(**reading, median)).count() > hosts).then_some(median)
}

/// The middle reading, or the later of the two in the middle.
pub fn median(readings: &[u64]) -> Option<u64> {
    (!readings.is_empty()).then(|| *readings.to_vec().select_nth_unstable(readings.len() / 2).1)
}

/// Bounds on the true time, in milliseconds since 1970. They are equal unless the clocks have jumped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimeRange {
    /// Decides whether data may be deleted, and whether a lock has ended.
    pub earliest_ms: u64,
    /// Dates new data and starts locks.
    pub latest_ms: u64,
}

/// A partition's knowledge of the time at one entry of its log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TrustedTime {
    /// See [`Header::clock_ms`].
    clock_ms: u64,
    /// `None` before cluster version [`TRUSTED_TIME`], when every clock is believed.
    pub(crate) state: Option<TimeState>,
}

impl TrustedTime {
    /// # Errors
    /// If the state cannot be read.
    pub fn read(view: &dyn View) -> Result<Self, KvError> {
        Self::at(view, &query::header(view)?.unwrap_or_default())
    }

    pub(crate) fn at(view: &(impl View + ?Sized), header: &Header) -> Result<Self, KvError> {
        if header.cluster_version < TRUSTED_TIME {
            return Ok(Self { clock_ms: header.clock_ms, state: None });
        }
        let stored = view.get(&keys::time())?.map(|bytes| TimeState::from_bytes(&bytes)).transpose()?;
        Ok(Self { clock_ms: header.clock_ms, state: Some(stored.unwrap_or_default()) })
    }

    /// The last accepted time, plus the time that the cluster has run since.
    pub fn running_ms(self) -> u64 {
        self.clock_ms.saturating_add_signed(self.state.unwrap_or_default().offset_ms)
    }

    /// The stamp of a leader's next entry. `readings` are the clocks of the hosts that it hears, including `own_ms`.
    pub fn stamp(self, own_ms: u64, readings: &[u64], hosts: usize) -> u64 {
        // Without a majority, the running time breaks the tie. Failing that, a late stamp does the least harm.
        let is_expected = |reading: &u64| reading.abs_diff(self.running_ms()) <= TOLERANCE_MS;
        let fallback = || readings.iter().copied().max_by_key(|reading| (is_expected(reading), *reading));
        majority(readings, hosts).or_else(fallback).filter(|time| !agree(*time, own_ms)).unwrap_or(own_ms)
    }

    /// The jump, given that a clock reads `wall_ms`.
    fn jump(self, wall_ms: u64) -> Option<Jump> {
        let (before, by_ms) = (self.state?.jump, difference(wall_ms, self.running_ms()));
        if by_ms.unsigned_abs() <= TOLERANCE_MS {
            return None;
        }
        // A gap that shrinks is either a correction or a new error. In doubt the larger one counts, unless a wrong time
        // zone explains the difference.
        let known_ms = before.map_or(0, |jump| jump.ahead_ms);
        let is_believed = |ahead_ms: &u64| ahead_ms + DAY_MS > known_ms || known_ms > USUAL_STOP_MS;
        let ahead_ms = u64::try_from(by_ms).ok().filter(is_believed).unwrap_or(known_ms);
        Some(match before.filter(|jump| jump.held_ms.signum() == by_ms.signum()) {
            Some(jump) if jump.held_ms.unsigned_abs() <= by_ms.unsigned_abs() => Jump { ahead_ms, ..jump },
            Some(jump) => Jump { held_ms: by_ms, ahead_ms, ..jump },
            None => Jump { since_ms: self.clock_ms, held_ms: by_ms, ahead_ms },
        })
    }

    /// What the time can be, given that a clock reads `wall_ms`. Any host's clock will do, because a wrong one only widens the range.
    pub fn range(self, wall_ms: u64) -> TimeRange {
        let Some(jump) = self.jump(wall_ms) else {
            return TimeRange { earliest_ms: wall_ms, latest_ms: wall_ms };
        };
        let later_ms = self.running_ms().saturating_add(jump.ahead_ms);
        // The running time lacks the stops within the tolerance.
        let latest_ms = if later_ms > wall_ms { later_ms.saturating_add(TOLERANCE_MS) } else { wall_ms };
        TimeRange { earliest_ms: wall_ms.min(self.running_ms()), latest_ms }
    }

    /// The running time until the jump to `wall_ms` settles, in whole or in part. `None` if there is no jump.
    pub fn settles_in_ms(self, wall_ms: u64) -> Option<u64> {
        self.jump(wall_ms).map(|jump| (jump.since_ms + SETTLING_MS).saturating_sub(self.clock_ms))
    }

    /// Starts the running time. It lacks all earlier stops, so it is ahead only if the cluster was founded with a wrong clock.
    pub(crate) fn begin(self, wall_ms: u64) -> Self {
        self.accept(wall_ms.min(self.running_ms()))
    }

    /// Takes the stamp of an entry.
    pub(crate) fn observe(self, wall_ms: u64) -> Self {
        Self { state: self.state.map(|state| TimeState { jump: self.jump(wall_ms), ..state }), ..self }
    }

    /// Accepts the part of the jump that has lasted for the whole settling time. The rest is a new jump.
    pub(crate) fn settle(self, wall_ms: u64) -> Self {
        match self.jump(wall_ms).filter(|_| self.settles_in_ms(wall_ms) == Some(0)) {
            Some(jump) => self.accept(self.running_ms().saturating_add_signed(jump.held_ms)).observe(wall_ms),
            None => self,
        }
    }

    /// Makes `wall_ms` the running time.
    pub(crate) fn accept(self, wall_ms: u64) -> Self {
        Self { state: Some(TimeState { offset_ms: difference(wall_ms, self.clock_ms), jump: None }), ..self }
    }
}

fn difference(a_ms: u64, b_ms: u64) -> i64 {
    a_ms.wrapping_sub(b_ms).cast_signed()
}

#[cfg(test)]
mod tests;
