//! Lets requests that become ready together share one call.

use tokio::{sync::mpsc::Receiver, task::yield_now};

const YIELDS_MAX: usize = 4;

/// Yields to other runnable tasks for as long as they add to `queue`. It never waits for I/O or a timer.
///
/// One answer often wakes many requests. Without this, the first of them would make its next call alone.
pub(super) async fn gather<T>(queue: &Receiver<T>) {
    for _ in 0..YIELDS_MAX {
        let before = queue.len();
        yield_now().await;
        if queue.len() == before {
            return;
        }
    }
}
