//! Commands that are not proposed: those that members of an older version could not even read, and those that there is no
//! room for.

use crate::{audit_log::Scope, room::Room};
use holdfast_meta_raft_machine::{
    cluster_version,
    command::{Outcome, Rejection, Request},
};
use std::sync::Arc;

/// What of a submission may be proposed, and what is answered without.
pub struct Gated {
    pub allowed: Vec<Request>,
    /// By place in the submission; `None` where the group answers.
    answers: Vec<Option<Outcome>>,
    /// The audited action that submits the requests.
    action: Option<Arc<Scope>>,
}

impl Gated {
    /// Sorts out what needs a newer cluster than one of `version`, where 0 is not known and lets everything through; and what
    /// there is no `room` for. Every submission passes here, so this also attaches the current audited action.
    pub fn new(mut requests: Vec<Request>, version: u32, room: Room) -> Self {
        let action = Scope::attach(&mut requests);
        let room = if version >= cluster_version::METADATA_FULL_REJECTION { room } else { Room::All };
        let mut gated = Self { allowed: Vec::with_capacity(requests.len()), answers: Vec::new(), action };
        for request in requests {
            let since = request.command.since_version();
            let refused = match () {
                () if version != 0 && since > version => Some(Rejection::NeedsClusterVersion(since)),
                () if !room.is_for(&request.command) => Some(Rejection::Full),
                () => None,
            };
            if refused.is_none() {
                gated.allowed.push(request);
            }
            gated.answers.push(refused.map(Outcome::Rejected));
        }
        gated
    }

    /// All outcomes, in the submission's order.
    pub fn merge(self, outcomes: Vec<Outcome>) -> Vec<Outcome> {
        if let Some(action) = &self.action {
            action.observe(&outcomes);
        }
        let mut outcomes = outcomes.into_iter();
        self.answers.into_iter().filter_map(|answer| answer.or_else(|| outcomes.next())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_meta_raft_machine::{command::Command, records::Archive};

    #[test]
    fn what_is_too_new_is_refused_in_its_place() {
        let (old, new) = (Command::ResumeCollection, Command::NoteArchive { archive: Archive::default() });
        let requests: Vec<_> = [new.clone(), old.clone(), new, old].map(Request::idempotent).to_vec();
        let gated = Gated::new(requests.clone(), 2, Room::Removing);
        assert_eq!(gated.allowed.len(), 2);
        let refused = Outcome::Rejected(Rejection::NeedsClusterVersion(3));
        let merged = gated.merge(vec![Outcome::Done, Outcome::Done]);
        assert_eq!(merged, [refused.clone(), Outcome::Done, refused, Outcome::Done]);
        assert_eq!(Gated::new(requests.clone(), 3, Room::All).allowed.len(), 4);
        assert_eq!(Gated::new(requests, 0, Room::All).allowed.len(), 4);
    }
}
