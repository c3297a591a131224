//! Actors and actions: who makes a handle's changes, and which changes belong together.

use crate::{Space, Via};
use holdfast_meta_raft_machine::command::Actor;

impl Space {
    /// Whether the cluster had version 24 when the handle was opened, so that changes are recorded as actions and
    /// deleted files and folders are restored in place.
    pub(crate) fn has_restorable_deletes(&self) -> bool {
        self.action.is_some()
    }

    /// Who makes this handle's changes. The metadata groups a sync client's commits into actions.
    pub(crate) fn actor(&self) -> Option<Actor> {
        let action = (self.caller.via != Via::Sync).then_some(self.action?);
        Some(Actor { author: self.auth.author().to_document(), action })
    }

    /// The same handle, for changes that do not belong with its earlier ones.
    pub(crate) fn new_action(&self) -> Self {
        Self { action: self.action.map(|_| rand::random()), ..self.clone() }
    }
}
