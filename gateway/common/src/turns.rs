//! Turns at what all share: nobody by itself has all of them.

use std::{
    collections::HashMap,
    hash::Hash,
    sync::{Arc, Mutex, PoisonError, Weak},
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Turns, some for each one: who finds none free waits for one of its own.
pub struct Turns<K> {
    most: usize,
    of: Mutex<HashMap<K, Weak<Semaphore>>>,
}

impl<K: Eq + Hash> Turns<K> {
    pub fn new(most: usize) -> Self {
        Self { most, of: Mutex::default() }
    }

    /// A turn that lasts until it is dropped. There always is one in the end.
    pub async fn take(&self, one: K) -> Option<OwnedSemaphorePermit> {
        let own = {
            let mut of = self.of.lock().unwrap_or_else(PoisonError::into_inner);
            match of.get(&one).and_then(Weak::upgrade) {
                Some(own) => own,
                None => {
                    if of.len() == of.capacity() {
                        of.retain(|_, own| own.strong_count() > 0);
                    }
                    let own = Arc::new(Semaphore::new(self.most));
                    of.insert(one, Arc::downgrade(&own));
                    own
                }
            }
        };
        own.acquire_owned().await.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn who_has_all_turns_that_one_may_have_waits_and_no_other() {
        let turns = Turns::new(1);
        let held = turns.take(1).await.expect("a turn");
        assert!(turns.take(2).await.is_some());
        let mut next = Box::pin(turns.take(1));
        assert!(futures::poll!(&mut next).is_pending());
        drop(held);
        assert!(next.await.is_some());
        for one in 10..1000 {
            assert!(turns.take(one).await.is_some());
        }
        assert!(turns.of.lock().expect("nobody failed").len() < 100, "who is gone is forgotten");
    }
}
