//! Transfers take turns by bytes, so that a small change passes any backlog.
//!
//! A pass waits for about one turn of bytes before it looks for newer changes. A larger file travels beside the passes. The
//! length of a turn follows the measured speed of the line.

use super::{Engine, Pace};
use crate::error::Result;
use holdfast_client_sync::{Id, Side};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// How long a turn should take.
pub(super) const TURN_NS: u64 = 2_000_000_000;

/// After this time, a laptop may be on another line.
const MEASURED_NS: u64 = 60_000_000_000;

/// A turn has at most this many times the bytes of the transfer that was measured. Short ones overstate the speed.
const GROWTH_MAX: u64 = 16;

/// A smaller transfer shows the round trip time rather than the speed.
const TELLING_BYTES: u64 = 128 << 10;

/// The speed of one direction.
#[derive(Default)]
pub(super) struct Line(Mutex<Option<Measured>>);

#[derive(Clone, Copy)]
struct Measured {
    turn_bytes: u64,
    at_ns: i64,
}

impl Line {
    fn measured(&self, now_ns: i64) -> MutexGuard<'_, Option<Measured>> {
        let mut measured = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        measured.take_if(|last| now_ns.abs_diff(last.at_ns) > MEASURED_NS);
        measured
    }

    /// Notes that `bytes` have travelled between two times.
    pub fn record(&self, bytes: u64, began_ns: i64, now_ns: i64) {
        if bytes < TELLING_BYTES {
            return;
        }
        let took_ns = now_ns.abs_diff(began_ns).max(1);
        let fitting =
            u64::try_from(u128::from(bytes) * u128::from(TURN_NS) / u128::from(took_ns)).unwrap_or(u64::MAX);
        let mut measured = self.measured(now_ns);
        let before = measured.map_or(0, |last| last.turn_bytes);
        let turn_bytes = if took_ns > TURN_NS {
            fitting
        } else {
            fitting.min(bytes.saturating_mul(GROWTH_MAX)).max(before)
        };
        *measured = Some(Measured { turn_bytes, at_ns: now_ns });
    }

    /// The bytes of a turn, if the line was measured lately.
    fn turn_bytes(&self, now_ns: i64, pace: &Pace) -> Option<u64> {
        self.measured(now_ns).map(|last| last.turn_bytes.max(pace.first_turn_bytes / 2))
    }
}

impl Engine {
    /// The line that brings changes to a side.
    fn line_to(&self, side: Side) -> &Line {
        if side == Side::Remote { &self.means.up } else { &self.means.down }
    }

    /// The bytes that go to a side before the pass looks for newer changes.
    pub(super) fn turn_bytes(&self, side: Side) -> u64 {
        self.line_to(side)
            .turn_bytes(self.means.disk.now_ns(), &self.pace)
            .unwrap_or(self.pace.first_turn_bytes)
    }

    /// The size from which a file travels to a side beside the passes.
    pub(super) fn large_bytes(&self, side: Side) -> u64 {
        self.turn_bytes(side).min(self.pace.large_bytes)
    }

    /// Notes that the first file of so many bytes has started beside the passes. If it went there only because the speed is
    /// unknown, the pass waits for it: on a fast line, the files after it travel better together.
    pub(super) fn start_probe(&mut self, side: Side, bytes: u64) {
        let is_unknown = self.line_to(side).turn_bytes(self.means.disk.now_ns(), &self.pace).is_none();
        self.pass.is_probing |= is_unknown && bytes < self.pace.large_bytes;
    }

    /// The newest changes, if they would otherwise wait for a backlog. They are merged first.
    pub(super) fn newest_changes(&self, pass: i64) -> Result<Vec<Id>> {
        // A direction that was not used lately has no backlog.
        let measured = [Side::Remote, Side::Local]
            .map(|side| self.line_to(side).turn_bytes(self.means.disk.now_ns(), &self.pace));
        let turn = measured.into_iter().flatten().min().unwrap_or(self.pace.first_turn_bytes);
        let (left, mut newest, mut total) = (self.left(), Vec::new(), 0);
        if left.nodes < 2 || left.bytes <= turn {
            // One turn does everything.
            return Ok(newest);
        }
        for (id, bytes) in self.store.recently_marked(pass)? {
            // A larger file takes little of the pass's time, because it travels beside it.
            total += if bytes > turn { turn / 4 } else { bytes };
            if total > turn {
                break;
            }
            newest.push(id);
        }
        Ok(newest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_turn_follows_the_speed_of_the_line() {
        const SECOND: i64 = 1_000_000_000;
        let (line, pace) = (Line::default(), Pace::default());
        line.record(100, 0, 1);
        assert_eq!(line.turn_bytes(1, &pace), None, "too small to tell");
        line.record(1 << 20, 0, 1000);
        assert_eq!(line.turn_bytes(1000, &pace), Some(16 << 20), "growth is limited");
        line.record(4_000_000, 0, 16 * SECOND);
        assert_eq!(line.turn_bytes(16 * SECOND, &pace), Some(500_000));
        assert_eq!(line.turn_bytes(100 * SECOND, &pace), None, "the line may be another by now");
    }
}
