//! Ends HTTP/2 responses that their clients no longer read.
//!
//! A client can leave one stream unread while its connection stays busy, so the socket's write timeout does not notice.

use bytes::Bytes;
use holdfast_gateway_common::SMALL_BODY;
use hyper::body::{Body, Frame, SizeHint};
use std::{
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, Waker},
    time::Duration,
};

const LOOK_EVERY: Duration = Duration::from_secs(10);

struct State {
    /// `None` once it was given up.
    body: Option<s3s::Body>,
    /// The rest of a piece. Pieces are cut, because the connection keeps the one that a client does not take.
    rest: Bytes,
    polls: u64,
    /// The client waits for the server.
    is_pending: bool,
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
            return Poll::Ready(Some(Err("the client stopped reading the response".into())));
        };
        if !state.rest.is_empty() {
            return Poll::Ready(Some(Ok(Frame::data(cut(&mut state.rest)))));
        }
        let mut polled = Pin::new(body).poll_frame(context);
        if let Poll::Ready(Some(Ok(frame))) = &mut polled
            && let Some(data) = frame.data_mut()
            && data.len() > SMALL_BODY
        {
            state.rest = std::mem::take(data);
            *data = cut(&mut state.rest);
        }
        state.is_pending = polled.is_pending();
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
    fn give_up(&mut self) {
        (self.body, self.rest) = (None, Bytes::new());
        self.waker.take().into_iter().for_each(Waker::wake);
    }
}

/// The body, which fails after nobody has asked for a piece of it for `patience`.
pub fn patient(body: s3s::Body, patience: Duration) -> s3s::Body {
    if body.size_hint().upper().is_some_and(|bytes| bytes <= SMALL_BODY as u64) {
        return body;
    }
    let state = Arc::new(Mutex::new(State {
        body: Some(body),
        rest: Bytes::new(),
        polls: 0,
        is_pending: false,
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
            let is_quiet = state.polls == seen && !state.is_pending;
            quiet = if is_quiet { quiet + pause } else { Duration::ZERO };
            if quiet >= patience {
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
        let mut slow = patient(body(&held), Duration::from_millis(20));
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
        let whole = patient(body(&held), Duration::from_secs(60));
        let taken = BodyExt::collect(whole).await.expect("a body");
        assert_eq!(taken.to_bytes().len(), 1_000_000);
        let numbers: Vec<u8> = (0..SMALL_BODY * 3).map(|at| (at / 1000) as u8).collect();
        let mut cut = patient(s3s::Body::from(numbers.clone()), Duration::from_secs(60));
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
