//! What is not tried again for a while, and when a pass has gone on for long enough.

use super::{Called, Engine, Pace};
use crate::error::Error;
use holdfast_client_sync::{Content, Id, Place, Step};
use holdfast_proto::sync::failure::Code;
use std::{collections::BTreeMap, io::ErrorKind};

/// The changes that one side has refused.
pub(super) type Vain = BTreeMap<(Goes, Brought), Refusal>;

pub(super) struct Refusal {
    at_ns: i64,
    /// The time until the next attempt.
    pause_ns: u64,
    why: String,
}

/// What a step brings: to which file, where, and what it holds then.
type Brought = (Id, Option<Place>, Content);

/// To which side something was to go.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Goes {
    There,
    Here,
}

/// The pause after a refusal doubles from the first to the second. A permission or a quota may be corrected at any time.
const PAUSE_MIN_NS: u64 = 10 * 1_000_000_000;
const PAUSE_MAX_NS: u64 = 120 * 1_000_000_000;

/// Each attempt reads or fetches the file, so a large one waits longer: a second for each megabyte, and an hour at most.
const PAUSE_NS_PER_BYTE: u64 = 1000;
const PAUSE_LARGE_MAX_NS: u64 = 3600 * 1_000_000_000;

/// A pass that is called away to look at everything works for so many times as long as it took to do that before.
const LOOKING_SHARE: u64 = 2;

/// A pass lasts so many times as long as it took to count what is open, at least.
const COUNTING_SHARE: u64 = 5;

impl Engine {
    fn brought(&self, step: &Step) -> Option<Brought> {
        let (id, content) = step.brings()?;
        let place = if let Step::Create { node, .. } = step {
            Some(node.place.clone())
        } else {
            self.state.trees.local.get(id).map(|node| node.place.clone())
        };
        Some((id, place, content))
    }

    /// Whether it is known that a step would be in vain. It is listed as not synced, then.
    pub(super) fn is_in_vain(&mut self, goes: Goes, step: &Step) -> bool {
        let Some(brought) = self.brought(step) else { return false };
        let (id, now) = (brought.0, self.means.disk.now_ns());
        let known = self
            .retries
            .vain
            .get(&(goes, brought))
            .filter(|known| now.abs_diff(known.at_ns) < known.pause_ns);
        let Some(Refusal { why, .. }) = known else { return false };
        self.state.problems.insert(id, why.clone());
        true
    }

    /// Takes note of what keeps a step from being carried out, where that does not pass by itself.
    pub(super) fn give_up(&mut self, goes: Goes, step: &Step, error: &Error) {
        let lasts = if let Error::File(_, why) = error {
            let kinds = [
                ErrorKind::FileTooLarge,
                ErrorKind::InvalidFilename,
                ErrorKind::QuotaExceeded,
                ErrorKind::PermissionDenied,
                ErrorKind::ReadOnlyFilesystem,
            ];
            kinds.contains(&why.kind())
        } else {
            matches!(error.code(), Some(Code::Quota | Code::Malformed | Code::Invalid))
        };
        if lasts && let Some(brought) = self.brought(step) {
            let bytes = match goes {
                Goes::There => self.state.infos.get(&brought.0).map(|info| info.size),
                Goes::Here => self.state.file(brought.0).map(|file| file.bytes),
            };
            let for_size =
                bytes.unwrap_or_default().saturating_mul(PAUSE_NS_PER_BYTE).min(PAUSE_LARGE_MAX_NS);
            let key = (goes, brought);
            let doubled = self
                .retries
                .vain
                .get(&key)
                .map_or(PAUSE_MIN_NS, |last| (last.pause_ns * 2).min(PAUSE_MAX_NS));
            let (at_ns, pause_ns) = (self.means.disk.now_ns(), doubled.max(for_size));
            self.retries.vain.insert(key, Refusal { at_ns, pause_ns, why: error.to_string() });
        }
    }

    /// Whether it is time to hear and to look again, though not all is done.
    pub(super) fn is_late(&self) -> bool {
        // What is aside is on its way to somewhere.
        let is_aside = || self.state.trees.local.iter().any(|(_, node)| node.place.is_aside());
        let worked_ns = self.means.disk.now_ns().abs_diff(self.pass.began_ns);
        let allowed_ns =
            self.pace.allowed_ns(self.driver.called(), self.pass.looked_ns, self.pass.counted_ns);
        !self.guard.confirmed && (self.pass.is_probing || worked_ns > allowed_ns) && !is_aside()
    }
}

impl Pace {
    /// How long a pass may go on that took so long to look at the directory, and to count what is open.
    fn allowed_ns(&self, called: Called, looked_ns: u64, counted_ns: u64) -> u64 {
        // Each pass counts all that is open: with slices of one length, a backlog would cost its square.
        let slice_ns = self.slice_ns.max(counted_ns.saturating_mul(COUNTING_SHARE));
        self.pass_ns.min(match called {
            Called::No => u64::MAX,
            Called::ForSome => slice_ns,
            // Most of the time is for work, however long it takes to look.
            Called::ForMuch => slice_ns.max(looked_ns.saturating_mul(LOOKING_SHARE)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backlog_is_worked_off_in_linear_time_however_often_the_pass_is_called_away() {
        // What one node costs in this model.
        const COUNTING_NS: u64 = 3_000;
        const SETTLING_NS: u64 = 300_000;
        for backlog in [10_000, 100_000, 1_000_000, 3_000_000] {
            let (mut open, mut counting_ns) = (backlog, 0);
            while open > 0 {
                let counted_ns = open * COUNTING_NS;
                let allowed_ns = Pace::default().allowed_ns(Called::ForSome, 0, counted_ns);
                let settled =
                    (allowed_ns.saturating_sub(counted_ns) / SETTLING_NS).max(Pace::default().part as u64);
                open = open.saturating_sub(settled);
                counting_ns += counted_ns;
            }
            assert!(
                counting_ns <= backlog * SETTLING_NS / 3,
                "{backlog} nodes: {counting_ns} ns of counting"
            );
        }
    }
}
