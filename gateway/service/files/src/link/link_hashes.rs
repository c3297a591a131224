//! Hashing the passwords of new links, apart from sign-ins so that it cannot delay them.

use crate::fail;
use holdfast_core::seats::Seats;
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_gateway_common::budget::Budget;
use holdfast_gateway_identity::devices;
use holdfast_gateway_pipeline::EngineError;
use tokio::sync::Semaphore;

/// Passwords that wait to be hashed, of one user and of all. Each takes tens of milliseconds.
const QUEUED_PER_USER: usize = 16;
const QUEUED: usize = 256;

/// Hashes one password at a time. Users take turns.
pub(crate) struct LinkHashes {
    queued_by_user: Seats<String>,
    queued: Semaphore,
    hashing: Budget<String>,
}

impl LinkHashes {
    pub(crate) fn new() -> Self {
        Self {
            queued_by_user: Seats::new(QUEUED_PER_USER),
            queued: Semaphore::new(QUEUED),
            hashing: Budget::new(1, Some(1)),
        }
    }

    /// Hashes the password of a link that `user` creates.
    pub(crate) async fn hash(&self, user: &str, password: String) -> Result<String> {
        let Some(_queued) = self.queued_by_user.take(user.to_owned()).zip(self.queued.try_acquire().ok())
        else {
            return fail(
                ErrorKind::Busy,
                "too many links with passwords are being created: try again in a moment",
            );
        };
        // The reservation moves into the task, which goes on even if the caller disconnects.
        let turn = self.hashing.reserve(&user.to_owned(), 1).await;
        let hash = move || {
            let _turn = turn;
            devices::hash(&password)
        };
        Ok(tokio::task::spawn_blocking(hash).await.map_err(|_| EngineError::ShuttingDown)??)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_full_queue_refuses_only_its_user() {
        let hashes = LinkHashes::new();
        let users = std::iter::repeat_n("greedy", QUEUED_PER_USER + 3).chain(["other"]);
        let all = users.map(|user| hashes.hash(user, "a long enough password".to_owned()));
        let results = futures::future::join_all(all).await;
        let refused = results
            .iter()
            .filter(|result| result.as_ref().is_err_and(|error| error.kind() == ErrorKind::Busy));
        assert_eq!(refused.count(), 3);
        assert!(results.last().is_some_and(Result::is_ok));
    }
}
