//! A budget of memory or turns, of which one owner can hold only a share.

use crate::meter::Meter;
use std::{
    collections::HashMap,
    hash::{BuildHasher, Hash, RandomState},
    sync::{Arc, Mutex, PoisonError, Weak},
    time::{Duration, Instant},
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The table of owners is split, so that different owners rarely take the same lock.
const SHARDS: usize = 16;

/// A shorter wait is not added to the request's record.
const NOTED_WAIT: Duration = Duration::from_micros(100);

/// Requests wait in order, first for their owner's share and then for the whole. So a long queue of one owner delays
/// no other owner.
pub struct Budget<K> {
    whole: Option<Arc<Semaphore>>,
    share: u32,
    owners: [Mutex<HashMap<K, Weak<Semaphore>>>; SHARDS],
    hasher: RandomState,
}

/// A part of a [`Budget`], which is returned when this is dropped.
#[derive(Default)]
pub struct Reservation {
    _own: Option<OwnedSemaphorePermit>,
    _whole: Option<OwnedSemaphorePermit>,
}

/// One owner's share of a [`Budget`].
#[derive(Clone)]
pub struct Share {
    own: Arc<Semaphore>,
    whole: Option<Arc<Semaphore>>,
    units: u32,
}

impl Share {
    /// Waits for `units`, or for the whole share if that is less.
    pub async fn reserve(&self, units: u64) -> Reservation {
        let (units, start) = (units.min(u64::from(self.units)) as u32, Instant::now());
        let own = self.own.clone().acquire_many_owned(units).await.ok();
        let whole = match &self.whole {
            Some(whole) => whole.clone().acquire_many_owned(units).await.ok(),
            None => None,
        };
        let waited = start.elapsed();
        if waited > NOTED_WAIT {
            Meter::note(|facts| facts.admission_wait += waited);
        }
        Reservation { _own: own, _whole: whole }
    }

    /// The units that the owner holds.
    pub fn used(&self) -> u32 {
        self.units.saturating_sub(self.own.available_permits() as u32)
    }

    /// Whether the owner's next request would wait.
    pub fn is_used_up(&self) -> bool {
        self.own.available_permits() == 0
            || self.whole.as_ref().is_some_and(|whole| whole.available_permits() == 0)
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
        }
    }

    pub fn share(&self) -> u32 {
        self.share
    }

    pub fn share_of(&self, owner: &K) -> Share {
        Share { own: self.semaphore_of(owner), whole: self.whole.clone(), units: self.share }
    }

    /// [`Self::reserve`], if the units are free now.
    pub fn try_reserve(&self, owner: &K, units: u64) -> Option<Reservation> {
        let units = units.min(u64::from(self.share)) as u32;
        let own = self.semaphore_of(owner).try_acquire_many_owned(units).ok()?;
        let whole = self.whole.clone().map(|whole| whole.try_acquire_many_owned(units)).transpose().ok()?;
        Some(Reservation { _own: Some(own), _whole: whole })
    }

    fn semaphore_of(&self, owner: &K) -> Arc<Semaphore> {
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
        self.share_of(owner).reserve(units).await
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
        assert!(budget.share_of(&"ann").is_used_up() && !budget.share_of(&"bob").is_used_up());
        let other = budget.reserve(&"bob", 4).await;
        let mut third = Box::pin(budget.reserve(&"eve", 1));
        assert!(futures::poll!(&mut third).is_pending(), "the whole is used up");
        drop((held, other));
        queued.await;
        third.await;
        assert!(!budget.share_of(&"ann").is_used_up());
    }
}
