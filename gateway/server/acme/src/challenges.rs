//! The pending challenges, as any gateway sees them. Unauthenticated clients cause these reads, so they are rate limited.

use crate::state::Challenge;
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::Mutex,
    time::{Instant, sleep_until, timeout},
};

/// The least time between two reads of the metadata.
const READ_INTERVAL: Duration = Duration::from_millis(200);
const READ_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(crate) struct ChallengeCache(Mutex<Cached>);

#[derive(Default)]
struct Cached {
    challenges: Arc<[Challenge]>,
    /// When the read of `challenges` started.
    read_at: Option<Instant>,
    /// When the last read started, even if it was cancelled.
    attempted_at: Option<Instant>,
}

impl ChallengeCache {
    /// The result of a read that started after this call, so it has every challenge that the CA may be validating.
    /// Concurrent calls share one read. `read` returns `None` if it fails.
    pub async fn current(&self, read: impl Future<Output = Option<Vec<Challenge>>>) -> Arc<[Challenge]> {
        let arrived = Instant::now();
        let mut cached = self.0.lock().await;
        if cached.read_at.is_none_or(|read_at| read_at <= arrived) {
            if let Some(last) = cached.attempted_at {
                sleep_until(last + READ_INTERVAL).await;
            }
            let started = Instant::now();
            cached.attempted_at = Some(started);
            if let Ok(Some(challenges)) = timeout(READ_TIMEOUT, read).await {
                cached.challenges = challenges.into();
            }
            cached.read_at = Some(started);
        }
        cached.challenges.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};

    /// Each read finds one more challenge.
    async fn count(cache: Arc<ChallengeCache>, reads: Arc<AtomicUsize>) -> usize {
        let challenge =
            Challenge { domain: String::new(), token: String::new(), key_authorization: String::new() };
        let read = async { Some(vec![challenge; reads.fetch_add(1, Ordering::Relaxed) + 1]) };
        cache.current(read).await.len()
    }

    #[tokio::test]
    async fn a_burst_of_requests_shares_fresh_reads() {
        let (cache, reads) = (Arc::new(ChallengeCache::default()), Arc::new(AtomicUsize::new(0)));
        let start = Instant::now();
        assert_eq!(count(cache.clone(), reads.clone()).await, 1);
        let mut burst = tokio::task::JoinSet::new();
        for _ in 0..200 {
            burst.spawn(count(cache.clone(), reads.clone()));
        }
        assert!(burst.join_all().await.iter().all(|found| *found > 1));
        let reads = reads.load(Ordering::Relaxed);
        assert!(reads < 20 && start.elapsed() >= READ_INTERVAL * (reads as u32 - 1), "{reads}");
    }
}
