//! Keeps a sixteenth of the connections for telling clients to try again, also of those that one address may have.

use holdfast_core::seats::{Seat, Seats};
use std::{
    net::IpAddr,
    sync::{Arc, OnceLock},
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// One connection's right to be served.
pub struct Ticket {
    all: Arc<Semaphore>,
    of_address: Seats<IpAddr>,
    held: OnceLock<(OwnedSemaphorePermit, Option<Seat<IpAddr>>)>,
}

fn served(connections: usize) -> usize {
    connections / 16 * 15
}

/// The connections that are served for one address, where a gateway accepts so many.
pub fn served_per_address(connections: usize) -> usize {
    served(connections) / 4 * 3
}

impl Ticket {
    pub fn new(connections: usize) -> Self {
        Self {
            all: Arc::new(Semaphore::new(served(connections))),
            of_address: Seats::new(served_per_address(connections)),
            held: OnceLock::new(),
        }
    }

    /// An unused ticket under the same limits.
    pub fn for_next_connection(&self) -> Self {
        Self { all: self.all.clone(), of_address: self.of_address.clone(), held: OnceLock::new() }
    }

    /// Once this is true, it stays true until the connection ends.
    pub fn is_served(&self, address: Option<IpAddr>) -> bool {
        let take = || {
            let seat = match address {
                Some(address) => Some(self.of_address.take(address)?),
                None => None,
            };
            let permit = self.all.clone().try_acquire_owned().ok()?;
            Some(self.held.get_or_init(|| (permit, seat)))
        };
        self.held.get().or_else(take).is_some()
    }
}
