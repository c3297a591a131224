//! Tells the driver which files a pass has changed, for the activity log.

use super::{Engine, push::remote::id_of};
use crate::{
    driver::{Activity, ActivityKind},
    error::Error,
    state::names_of,
};
use holdfast_client_sync::{Place, Side, Step, is_marked};

impl Engine {
    /// Reports a step that was carried out on a side, before that side's tree has taken it.
    pub(super) fn report(&self, side: Side, step: &Step) {
        let is_here = side == Side::Local;
        let tree = if is_here { &self.state.trees.local } else { &self.state.trees.remote };
        let before = || names_of(tree, id_of(step));
        let at = |place: &Place| [names_of(tree, place.parent), vec![place.name.clone()]].concat();
        let transferred = if is_here { ActivityKind::Downloaded } else { ActivityKind::Uploaded };
        let (kind, path) = match step {
            Step::Create { node, .. } if node.kind.is_directory() => return,
            Step::Mark { .. } => return,
            Step::Move { to, .. } if to.is_aside() => return,
            Step::Create { node, .. } if is_here && is_marked(&node.place.name) => {
                (ActivityKind::Conflict, at(&node.place))
            }
            Step::Move { to, .. } if is_here && is_marked(&to.name) => (ActivityKind::Conflict, at(to)),
            Step::Create { node, .. } => (transferred, at(&node.place)),
            Step::Edit { .. } => (transferred, before()),
            Step::Move { to, .. } if is_here => (ActivityKind::MovedHere, at(to)),
            Step::Move { to, .. } => (ActivityKind::MovedOnServer, at(to)),
            Step::Remove { .. } if is_here => (ActivityKind::DeletedHere, before()),
            Step::Remove { .. } => (ActivityKind::DeletedOnServer, before()),
        };
        self.driver.report(Activity { kind, path, locked_by: None });
    }

    /// Reports what became of a refused change, if a lock was the cause.
    pub(super) fn report_lock(&self, kind: ActivityKind, path: &[Vec<u8>], refusal: &Error) {
        if let Some(user) = refusal.locked_by() {
            self.driver.report(Activity { kind, path: path.to_vec(), locked_by: Some(user.to_owned()) });
        }
    }
}
