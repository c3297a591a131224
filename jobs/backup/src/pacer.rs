//! Limits the rate of uploads, and sets how often the backup looks for work.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};
use tokio::time::{Instant, sleep_until};

/// The pause between looks at the metadata.
pub(crate) const PACE: Duration = Duration::from_secs(1);

/// The pause while the next step is expected at any moment.
pub(crate) const QUICK_PACE: Duration = Duration::from_millis(100);

/// Clones share one schedule.
#[derive(Clone)]
pub(crate) struct Pacer {
    bytes_per_s: u64,
    /// When the bytes so far have had their time.
    free_at: Arc<Mutex<Instant>>,
}

impl Pacer {
    /// A rate of 0 is unlimited.
    pub fn new(bytes_per_s: u64) -> Self {
        Self { bytes_per_s, free_at: Arc::new(Mutex::new(Instant::now())) }
    }

    /// A clone with another rate. Time that was booked under the old rate is forgiven.
    pub fn at_rate(&self, bytes_per_s: u64) -> Self {
        *self.free_at.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
        Self { bytes_per_s, free_at: self.free_at.clone() }
    }

    /// Waits until earlier uploads have had their time, and books the time for `bytes`.
    pub async fn admit(&self, bytes: u64) {
        if self.bytes_per_s == 0 {
            return;
        }
        let turn = {
            let mut free_at = self.free_at.lock().unwrap_or_else(PoisonError::into_inner);
            let turn = Instant::now().max(*free_at);
            *free_at = turn + Duration::from_secs_f64(bytes as f64 / self.bytes_per_s as f64);
            turn
        };
        sleep_until(turn).await;
    }
}
