//! Work that is begun before anybody wants its result.
//!
//! A future that nobody polls keeps its place in every queue that it waits in, and the turn that it is given there; and its
//! clocks run on. A download is polled only while its client takes bytes, so that reads which are merely buffered would let
//! clients that take none use up the turns of a device, and have it taken for slow.

use futures::FutureExt;
use holdfast_net::trace::Span;

/// The result of the `nth` piece of work, counted from zero, of a stream whose first item is waited for. All but the first
/// go on by themselves once they are begun, until they are done or dropped.
pub async fn ahead<T: Send + 'static>(nth: usize, work: impl Future<Output = T> + Send + 'static) -> T {
    if nth == 0 {
        return work.await;
    }
    let (work, result) = work.remote_handle();
    tokio::spawn(Span::current().wrap(work));
    result.await
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{StreamExt, stream};
    use std::{sync::Arc, time::Duration};
    use tokio::{sync::Semaphore, time::timeout};

    const SOON: Duration = Duration::from_secs(60);

    #[tokio::test]
    async fn work_that_nobody_waits_for_keeps_no_turn() {
        let turns = Arc::new(Semaphore::new(0));
        let work = |nth| {
            let turns = turns.clone();
            ahead(nth, async move {
                match nth {
                    0 => tokio::task::yield_now().await,
                    _ => drop(turns.acquire().await),
                }
            })
        };
        let mut results = stream::iter(0..4).map(work).buffered(4);
        assert!(results.next().await.is_some());
        turns.add_permits(1);
        assert!(timeout(SOON, turns.acquire()).await.is_ok(), "who comes later has a turn");
        assert_eq!(results.count().await, 3);
    }

    #[tokio::test]
    async fn work_that_is_dropped_ends() {
        let (held, ended) = tokio::sync::oneshot::channel::<()>();
        let mut work = Box::pin(ahead(1, async move {
            let _held = held;
            std::future::pending::<()>().await;
        }));
        assert!(futures::poll!(&mut work).is_pending());
        drop(work);
        assert!(timeout(SOON, ended).await.is_ok());
    }
}
