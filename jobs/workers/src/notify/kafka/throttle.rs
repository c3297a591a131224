//! The pause that a Kafka broker requests when a client exceeds its quota.
//!
//! The broker reads nothing from the connection during the pause. A request that timed out then would be sent twice.

use std::{
    pin::pin,
    sync::{Mutex, PoisonError},
    time::Duration,
};
use tokio::time::{Instant, sleep_until, timeout_at};

/// The longest pause that one reply can cause, so that a wrong value does not stop delivery.
const PAUSE_MAX: Duration = Duration::from_secs(300);

pub struct Throttle {
    until: Mutex<Instant>,
}

impl Throttle {
    pub fn new() -> Self {
        Self { until: Mutex::new(Instant::now()) }
    }

    /// Records the throttle time of a reply.
    pub fn extend(&self, pause_ms: i32) {
        let Ok(pause_ms @ 1..) = u64::try_from(pause_ms) else { return };
        let mut until = self.until.lock().unwrap_or_else(PoisonError::into_inner);
        *until = (*until).max(Instant::now() + Duration::from_millis(pause_ms).min(PAUSE_MAX));
    }

    /// Waits for the end of the current pause.
    pub async fn wait(&self) {
        let until = self.until();
        if until > Instant::now() {
            sleep_until(until).await;
        }
    }

    /// Runs `work`. Returns `None` when `limit` has passed since both its start and the end of the last pause.
    pub async fn run<T>(&self, limit: Duration, work: impl Future<Output = T>) -> Option<T> {
        let mut work = pin!(work);
        let mut deadline = Instant::now() + limit;
        loop {
            if let Ok(output) = timeout_at(deadline, work.as_mut()).await {
                return Some(output);
            }
            let extended = self.until() + limit;
            if extended <= deadline {
                return None;
            }
            deadline = extended;
        }
    }

    fn until(&self) -> Instant {
        *self.until.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
