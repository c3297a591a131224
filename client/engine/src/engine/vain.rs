//! What is not tried again for a while, and when a pass has gone on for long enough.

use super::{Called, Engine};
use crate::error::Error;
use holdfast_client_sync::{Content, Id, Place, Step};
use holdfast_proto::sync::failure::Code;
use std::{collections::HashMap, io::ErrorKind};

/// What one side did not take, when, and why.
pub(super) type Vain = HashMap<(Goes, Brought), (i64, String)>;

/// What a step brings: to which file, where, and what it holds then.
type Brought = (Id, Option<Place>, Content);

/// To which side something was to go.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Goes {
    There,
    Here,
}

/// For how long. To read all of it, or to send it, only to be refused again, costs more than to wait.
const AGAIN_NS: u64 = 3600 * 1_000_000_000;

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
        let known = self.vain.get(&(goes, brought)).filter(|(since, _)| now.abs_diff(*since) < AGAIN_NS);
        let Some((_, why)) = known else { return false };
        self.state.problems.insert(id, why.clone());
        true
    }

    /// Takes note of what keeps a step from being carried out, where that does not pass by itself.
    pub(super) fn give_up(&mut self, goes: Goes, step: &Step, error: &Error) {
        let lasts = if let Error::File(_, why) = error {
            let kinds = [
                ErrorKind::FileTooLarge,
                ErrorKind::QuotaExceeded,
                ErrorKind::PermissionDenied,
                ErrorKind::ReadOnlyFilesystem,
            ];
            kinds.contains(&why.kind())
        } else {
            matches!(error.code(), Some(Code::Quota | Code::Malformed | Code::Invalid))
        };
        if lasts && let Some(brought) = self.brought(step) {
            self.vain.insert((goes, brought), (self.means.disk.now_ns(), error.to_string()));
        }
    }

    /// Whether it is time to hear and to look again, though not all is done.
    pub(super) fn is_late(&self) -> bool {
        // What is aside is on its way to somewhere.
        let is_aside = || self.state.trees.local.iter().any(|(_, node)| node.place.is_aside());
        let worked_ns = self.means.disk.now_ns().abs_diff(self.began_ns);
        // Each pass counts all that is open: with slices of one length, a backlog would cost its square.
        let slice_ns = self.pace.slice_ns.max(self.counted_ns.saturating_mul(COUNTING_SHARE));
        let is_called = match *self.called.borrow() {
            Called::No => false,
            Called::ForSome => worked_ns > slice_ns,
            // Most of the time is for work, however long it takes to look.
            Called::ForMuch => worked_ns > slice_ns.max(self.looked_ns.saturating_mul(LOOKING_SHARE)),
        };
        !self.confirmed && (worked_ns > self.pace.pass_ns || is_called) && !is_aside()
    }
}
