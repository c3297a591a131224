//! Bodies that clients do not take, or hardly.
//!
//! A client of HTTP/2 can leave one answer unread while its connection is as lively as any, and whoever reads a few bytes now and
//! then is as good as one who reads none: the time that a socket may block says nothing of either. A body that nobody asks for
//! its next piece gives up what it holds; and so does one that is taken slowly while others wait for the memory.

use bytes::Bytes;
use holdfast_gateway_common::SMALL_BODY;
use hyper::body::{Body, Frame, SizeHint};
use std::{
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, Waker},
    time::{Duration, Instant},
};

/// How often it is looked how much was taken, and the bytes a second that whoever keeps others waiting must take at least.
const LOOK_EVERY: Duration = Duration::from_secs(10);
const RATE_MIN: u64 = 64 << 10;

struct State {
    /// `None` once it was given up.
    body: Option<s3s::Body>,
    /// Over HTTP/2, pieces are cut: the connection keeps the one that a client does not take, whatever becomes of the answer.
    cuts: bool,
    /// What of a piece is still to come.
    rest: Bytes,
    polls: u64,
    /// Bytes that were taken since it was looked last.
    bytes: u64,
    /// Since when it was asked and has nothing yet, and how long that was so before: that is not its client's fault.
    waiting: Option<Instant>,
    waited: Duration,
    done: bool,
    waker: Option<Waker>,
}

/// A body that is given up when it is not asked for so long.
struct Patient(Arc<Mutex<State>>);

/// The next part of a piece, by itself.
fn cut(rest: &mut Bytes) -> Bytes {
    Bytes::copy_from_slice(&rest.split_to(rest.len().min(SMALL_BODY)))
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Body for Patient {
    type Data = Bytes;
    type Error = Box<dyn std::error::Error + Send + Sync>;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let state = &mut *lock(&self.0);
        state.polls += 1;
        let Some(body) = &mut state.body else {
            return Poll::Ready(Some(Err("the client read the response too slowly".into())));
        };
        if !state.rest.is_empty() {
            let piece = cut(&mut state.rest);
            state.bytes += piece.len() as u64;
            return Poll::Ready(Some(Ok(Frame::data(piece))));
        }
        let mut polled = Pin::new(body).poll_frame(context);
        if state.cuts
            && let Poll::Ready(Some(Ok(frame))) = &mut polled
            && let Some(data) = frame.data_mut()
            && data.len() > SMALL_BODY
        {
            state.rest = std::mem::take(data);
            *data = cut(&mut state.rest);
        }
        if let Poll::Ready(Some(Ok(frame))) = &polled {
            state.bytes += frame.data_ref().map_or(0, Bytes::len) as u64;
        }
        match polled.is_pending() {
            true => drop(state.waiting.get_or_insert_with(Instant::now)),
            false => state.waited += state.waiting.take().map_or(Duration::ZERO, |since| since.elapsed()),
        }
        state.done = matches!(polled, Poll::Ready(None));
        state.waker = Some(context.waker().clone());
        polled
    }

    fn size_hint(&self) -> SizeHint {
        let state = lock(&self.0);
        let Some(body) = &state.body else { return SizeHint::default() };
        let (mut hint, rest) = (body.size_hint(), state.rest.len() as u64);
        if let Some(upper) = hint.upper() {
            hint.set_upper(upper + rest);
        }
        hint.set_lower(hint.lower() + rest);
        hint
    }

    fn is_end_stream(&self) -> bool {
        let state = lock(&self.0);
        state.rest.is_empty() && state.body.as_ref().is_some_and(Body::is_end_stream)
    }
}

impl State {
    /// Whether too little was taken in the time `since` it was looked last; counts anew.
    fn is_slow(&mut self, since: Duration) -> bool {
        let waiting = self.waiting.as_mut().map(|since| std::mem::replace(since, Instant::now()).elapsed());
        let here = std::mem::take(&mut self.waited) + waiting.unwrap_or_default();
        let theirs = since.saturating_sub(here);
        let bytes = std::mem::take(&mut self.bytes);
        theirs >= since / 2 && bytes < theirs.as_secs() * RATE_MIN
    }

    fn give_up(&mut self) {
        (self.body, self.rest) = (None, Bytes::new());
        self.waker.take().into_iter().for_each(Waker::wake);
    }
}

/// The body, which gives up after nobody asked for a piece of it for `patience`, and where it is taken slowly while `others_wait`.
/// Its pieces are cut where that is asked for.
pub fn patient(
    body: s3s::Body,
    patience: Duration,
    others_wait: impl Fn() -> bool + Send + 'static,
    cuts: bool,
) -> s3s::Body {
    if body.size_hint().upper().is_some_and(|bytes| bytes <= SMALL_BODY as u64) {
        return body;
    }
    let state = Arc::new(Mutex::new(State {
        body: Some(body),
        cuts,
        rest: Bytes::new(),
        polls: 0,
        bytes: 0,
        waiting: None,
        waited: Duration::ZERO,
        done: false,
        waker: None,
    }));
    let watched = Arc::downgrade(&state);
    let pause = patience.min(LOOK_EVERY);
    tokio::spawn(async move {
        let (mut seen, mut quiet) = (0, Duration::ZERO);
        loop {
            tokio::time::sleep(pause).await;
            let Some(state) = watched.upgrade() else { return };
            let mut state = lock(&state);
            if state.done {
                return;
            }
            let is_quiet = state.polls == seen && state.waiting.is_none();
            quiet = if is_quiet { quiet + pause } else { Duration::ZERO };
            if state.is_slow(pause) && others_wait() || quiet >= patience {
                return state.give_up();
            }
            seen = state.polls;
        }
    });
    s3s::Body::http_body_unsync(Patient(state))
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::StreamExt;
    use http_body_util::{BodyExt, StreamBody};

    /// A body of many pieces, which holds something.
    fn body(held: &Arc<()>) -> s3s::Body {
        let held = held.clone();
        let pieces = futures::stream::iter(0..100).map(move |_| {
            let _holds = &held;
            Ok::<_, std::io::Error>(Frame::data(Bytes::from(vec![7; 10_000])))
        });
        s3s::Body::http_body_unsync(StreamBody::new(pieces))
    }

    #[tokio::test]
    async fn what_is_not_taken_is_given_up() {
        let held = Arc::new(());
        let mut slow = patient(body(&held), Duration::from_millis(20), || false, false);
        assert!(slow.frame().await.is_some_and(|frame| frame.is_ok()));
        let given_up = async {
            while Arc::strong_count(&held) > 1 {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(Duration::from_secs(60), given_up).await.expect("it gives up what it holds");
        assert!(slow.frame().await.is_some_and(|frame| frame.is_err()));
    }

    #[tokio::test]
    async fn what_is_taken_comes_whole() {
        let held = Arc::new(());
        let whole = patient(body(&held), Duration::from_secs(60), || false, false);
        let taken = BodyExt::collect(whole).await.expect("a body");
        assert_eq!(taken.to_bytes().len(), 1_000_000);
        let numbers: Vec<u8> = (0..SMALL_BODY * 3).map(|at| (at / 1000) as u8).collect();
        let mut cut = patient(s3s::Body::from(numbers.clone()), Duration::from_secs(60), || false, true);
        let mut taken = Vec::new();
        while !cut.is_end_stream() {
            assert_eq!(cut.size_hint().exact(), Some((numbers.len() - taken.len()) as u64));
            let frame = cut.frame().await.expect("there is more").expect("it comes");
            let piece = frame.into_data().expect("a piece");
            assert!(piece.len() <= SMALL_BODY);
            taken.extend(piece);
        }
        assert!(taken == numbers);
    }
}
