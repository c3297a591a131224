//! Lets concurrent requests for one key share one result.

use crate::key::Key;
use std::{
    collections::HashMap,
    sync::{Arc, Mutex, PoisonError, Weak},
};
use tokio::sync::OnceCell;

pub(crate) struct SingleFlight<T>(Mutex<HashMap<Key, Weak<OnceCell<T>>>>);

impl<T> SingleFlight<T> {
    pub(crate) fn new() -> Self {
        Self(Mutex::default())
    }

    /// The cell that all running requests for `key` share. If the request that fills it is dropped, another one takes over.
    pub(crate) fn join(&self, key: Key) -> Arc<OnceCell<T>> {
        let mut flights = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(flight) = flights.get(&key).and_then(Weak::upgrade) {
            return flight;
        }
        if flights.len() == flights.capacity() {
            flights.retain(|_, flight| flight.strong_count() > 0);
        }
        let flight = Arc::new(OnceCell::new());
        flights.insert(key, Arc::downgrade(&flight));
        flight
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_result_is_shared_only_while_its_requests_run() {
        let flights = SingleFlight::new();
        let (first, second) = (flights.join(Key::sample(1)), flights.join(Key::sample(1)));
        first.set(7).unwrap();
        assert_eq!((second.get(), flights.join(Key::sample(2)).get()), (Some(&7), None));
        drop((first, second));
        assert_eq!(flights.join(Key::sample(1)).get(), None);
    }
}
