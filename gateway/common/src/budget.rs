//! A budget of memory or turns, of which one owner can hold only a share.

use std::{
    collections::HashMap,
    hash::{BuildHasher, Hash, RandomState},
    sync::{
        Arc, Mutex, PoisonError, Weak,
        atomic::{AtomicUsize, Ordering},
    },
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The table of owners is split, so that different owners rarely take the same lock.
const SHARDS: usize = 16;

/// Requests wait in order, first for their owner's share and then for the whole. So a long queue of one owner delays
/// no other owner.
pub struct Budget<K> {
    whole: Option<Arc<Semaphore>>,
    share: u32,
    owners: [Mutex<HashMap<K, Weak<Semaphore>>>; SHARDS],
    hasher: RandomState,
    waiting: AtomicUsize,
}

/// A part of a [`Budget`], which is returned when this is dropped.
#[derive(Default)]
pub struct Reservation {
    _own: Option<OwnedSemaphorePermit>,
    _whole: Option<OwnedSemaphorePermit>,
}

struct Waiting<'a>(&'a AtomicUsize);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl<K: Clone + Eq + Hash> Budget<K> {
    /// Each owner can hold `share` units, and all together `whole`, if that is given.
    pub fn new(share: u32, whole: Option<u32>) -> Self {
        Self {
            whole: whole.map(|whole| Arc::new(Semaphore::new(whole.max(share).max(1) as usize))),
            share: share.max(1),
            owners: std::array::from_fn(|_| Mutex::default()),
            hasher: RandomState::new(),
            waiting: AtomicUsize::new(0),
        }
    }

    pub fn share(&self) -> u32 {
        self.share
    }

    /// Whether a request waits for its owner's share.
    pub fn has_queue(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > 0
    }

    fn share_of(&self, owner: &K) -> Arc<Semaphore> {
        let shard = &self.owners[self.hasher.hash_one(owner) as usize % SHARDS];
        let mut owners = shard.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(own) = owners.get(owner).and_then(Weak::upgrade) {
            return own;
        }
        if owners.len() == owners.capacity() {
            owners.retain(|_, own| own.strong_count() > 0);
        }
        let own = Arc::new(Semaphore::new(self.share as usize));
        owners.insert(owner.clone(), Arc::downgrade(&own));
        own
    }

    /// Waits for `units`, or for the whole share if that is less.
    pub async fn reserve(&self, owner: &K, units: u64) -> Reservation {
        let (share, units) = (self.share_of(owner), units.min(u64::from(self.share)) as u32);
        let own = match share.clone().try_acquire_many_owned(units) {
            Ok(own) => Some(own),
            Err(_) => {
                self.waiting.fetch_add(1, Ordering::Relaxed);
                let _waiting = Waiting(&self.waiting);
                share.acquire_many_owned(units).await.ok()
            }
        };
        let whole = match &self.whole {
            Some(whole) => whole.clone().acquire_many_owned(units).await.ok(),
            None => None,
        };
        Reservation { _own: own, _whole: whole }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_queue_of_one_owner_delays_no_other() {
        let budget = Budget::new(4, Some(8));
        let held = budget.reserve(&"ann", 100).await;
        let mut queued = Box::pin(budget.reserve(&"ann", 1));
        assert!(futures::poll!(&mut queued).is_pending());
        assert!(budget.has_queue());
        let other = budget.reserve(&"bob", 4).await;
        let mut third = Box::pin(budget.reserve(&"eve", 1));
        assert!(futures::poll!(&mut third).is_pending(), "the whole is used up");
        drop((held, other));
        queued.await;
        third.await;
        assert!(!budget.has_queue());
    }
}
