//! The limit on a gateway's signed-in connections.

use crate::Refused;
use holdfast_client_link::failure;
use holdfast_proto::sync::failure::Code;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Counts the signed-in connections of one gateway. Clones share the count.
#[derive(Clone)]
pub struct ConnectionLimit {
    max: u32,
    free: Arc<Semaphore>,
}

impl ConnectionLimit {
    pub fn new(max: u32) -> Self {
        Self { max, free: Arc::new(Semaphore::new(max as usize)) }
    }

    pub fn max(&self) -> u32 {
        self.max
    }

    /// The connections that are signed in now.
    pub fn used(&self) -> u32 {
        self.max - self.free.available_permits() as u32
    }

    /// The connections of one user, who leaves a quarter for others.
    pub(crate) fn of_user(&self) -> usize {
        (self.max - self.max / 4) as usize
    }

    /// Counts a connection until the permit is dropped. The error is one that devices retry.
    pub(crate) fn admit(&self) -> Result<OwnedSemaphorePermit, Refused> {
        self.free.clone().try_acquire_owned().map_err(|_| {
            let text = format!(
                "the server has reached its limit of {} sync connections: try again later, or ask its operator to raise \
                 `sync_connections`",
                self.max
            );
            Refused(failure(Code::Busy, text))
        })
    }
}
