//! Authorizes a running transfer again, by bytes and by time, so that a revocation ends it.

use bytes::Bytes;
use futures::{Stream, StreamExt, future::BoxFuture};
use std::{
    pin::Pin,
    sync::{Arc, Mutex, PoisonError},
    task::{Context, Poll, ready},
    time::{Duration, Instant},
};

/// Bytes that a transfer can move after a revocation.
pub const RECHECK_BYTES: u64 = 16 << 20;

/// The time for which a transfer can move bytes after a revocation.
pub const RECHECK_AFTER: Duration = Duration::from_secs(10);

/// Counts the bytes and the time since a transfer was last authorized. Clones count together, so the files of an archive
/// are one transfer.
#[derive(Clone)]
pub struct Recheck(Arc<Mutex<(u64, Instant)>>);

impl Default for Recheck {
    fn default() -> Self {
        Self(Arc::new(Mutex::new((0, Instant::now()))))
    }
}

impl Recheck {
    /// Counts `bytes`, and says whether the caller must authorize the transfer again before it moves them.
    pub fn is_due(&self, bytes: u64) -> bool {
        self.is_due_at(bytes, Instant::now())
    }

    fn is_due_at(&self, bytes: u64, now: Instant) -> bool {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let total = state.0.saturating_add(bytes);
        let is_due = total > RECHECK_BYTES || now.saturating_duration_since(state.1) >= RECHECK_AFTER;
        *state = if is_due { (bytes, now) } else { (total, state.1) };
        is_due
    }

    /// Passes on the pieces of `stream`, and awaits `authorize` whenever it is due. Its error ends the stream.
    pub fn guard<S, E, F>(&self, stream: S, authorize: F) -> Guarded<S, E, F>
    where
        S: Stream<Item = Result<Bytes, E>> + Unpin,
        F: Fn() -> Authorization<E> + Unpin,
    {
        Guarded { stream, authorize, recheck: self.clone(), held: Mutex::new(None), is_revoked: false }
    }
}

/// One authorization of a running transfer.
pub type Authorization<E> = BoxFuture<'static, Result<(), E>>;

/// The stream of [`Recheck::guard`].
pub struct Guarded<S, E, F> {
    stream: S,
    authorize: F,
    recheck: Recheck,
    /// The piece that waits for an authorization. The mutex only makes the stream `Sync`, and is never locked.
    held: Mutex<Option<(Bytes, Authorization<E>)>>,
    is_revoked: bool,
}

impl<S, E, F> Stream for Guarded<S, E, F>
where
    S: Stream<Item = Result<Bytes, E>> + Unpin,
    F: Fn() -> Authorization<E> + Unpin,
{
    type Item = Result<Bytes, E>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        let held = this.held.get_mut().unwrap_or_else(PoisonError::into_inner);
        while !this.is_revoked {
            if let Some((piece, authorization)) = held.as_mut() {
                let result = ready!(authorization.as_mut().poll(cx)).map(|()| std::mem::take(piece));
                *held = None;
                this.is_revoked = result.is_err();
                return Poll::Ready(Some(result));
            }
            match ready!(this.stream.poll_next_unpin(cx)) {
                Some(Ok(piece)) if this.recheck.is_due(piece.len() as u64) => {
                    *held = Some((piece, (this.authorize)()));
                }
                other => return Poll::Ready(other),
            }
        }
        Poll::Ready(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{FutureExt, future, stream};

    #[test]
    fn a_slow_transfer_is_due_by_time() {
        let recheck = Recheck::default();
        let later = Instant::now() + RECHECK_AFTER;
        assert!(recheck.is_due_at(1, later));
        assert!(!recheck.is_due_at(1, later + RECHECK_AFTER / 2));
        assert!(recheck.is_due_at(0, later + RECHECK_AFTER));
    }

    #[test]
    fn the_files_of_a_transfer_count_together() {
        let recheck = Recheck::default();
        let file = || {
            let pieces = stream::iter(vec![Ok::<_, &str>(Bytes::from(vec![0; 1 << 20])); 10]);
            let guarded = recheck.guard(pieces, || future::ready(Err("revoked")).boxed());
            guarded.map(|piece| piece.is_ok()).collect::<Vec<_>>().now_or_never().expect("nothing waits")
        };
        assert_eq!(file(), [true; 10]);
        assert_eq!(file(), [true, true, true, true, true, true, false]);
    }
}
