//! Waits, without a timer, until a space or a caller's access to it may have changed.

use crate::Space;
use futures::future::select_all;
use holdfast_core::ids::BucketId;
use std::time::Duration;
use tokio::{
    sync::watch,
    time::{Instant, timeout_at},
};

/// The least time between two wake-ups that leave the journal as it is. Every part of an upload causes one.
const RECHECK_PAUSE: Duration = Duration::from_secs(1);

/// Only says when to look. To miss nothing, open the space again after [`Space::watch`] and after each [`Self::changed`].
pub struct SpaceWatch {
    bucket: BucketId,
    head: watch::Receiver<Option<u64>>,
    slots: Vec<usize>,
    /// One for each of `slots`, which are never empty.
    users: Vec<watch::Receiver<()>>,
    woken: Option<Instant>,
}

impl Space {
    /// Starts to watch the bucket, and the users on whom the caller's access depends.
    pub async fn watch(&self) -> SpaceWatch {
        let (heads, bucket) = (&self.files.0.heads, self.bucket.bucket.id);
        let mut head = heads.follow(bucket);
        let _never_closed = head.wait_for(Option::is_some).await.is_err();
        let slots = self.user_slots();
        let users = slots.iter().map(|slot| heads.identities.subscribe(*slot)).collect();
        SpaceWatch { bucket, head, slots, users, woken: None }
    }

    fn user_slots(&self) -> Vec<usize> {
        let users = self.issuers.users().chain([&self.caller.user, &self.bucket.config.owner]);
        let mut slots: Vec<usize> = users.map(|user| self.files.0.heads.identities.slot_of(user)).collect();
        slots.sort_unstable();
        slots.dedup();
        slots
    }
}

impl SpaceWatch {
    /// False if the space's name now refers to another bucket.
    pub fn is_of(&self, space: &Space) -> bool {
        self.bucket == space.bucket.bucket.id
    }

    /// False if the access now depends on other users, and so needs a new watch.
    pub fn covers(&self, space: &Space) -> bool {
        self.slots == space.user_slots()
    }

    /// Returns when the journal may no longer end at `cursor`, or the access may have changed.
    pub async fn changed(&mut self, cursor: u64) {
        let users = select_all(self.users.iter_mut().map(|user| Box::pin(user.changed())));
        tokio::select! {
            _ = self.head.changed() => {}
            _ = users => {}
        }
        if let Some(woken) = self.woken {
            let moved = self.head.wait_for(|head| *head != Some(cursor));
            let _has_not_moved = timeout_at(woken + RECHECK_PAUSE, moved).await.is_err();
        }
        self.woken = Some(Instant::now());
        self.head.mark_unchanged();
        self.users.iter_mut().for_each(watch::Receiver::mark_unchanged);
    }
}
