//! Bodies of requests that are answered before they were read: some were never asked for (`Expect: 100-continue`), others are on
//! their way.

use holdfast_gateway_common::meter::{BodyDeadline, Meter, Paced};
use hyper::{
    HeaderMap, Version,
    body::{Body, Frame, Incoming, SizeHint},
    header,
};
use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::{runtime::Handle, time::timeout};

/// Of a body that nobody reads so much is taken all the same, and for so long: a connection that was closed before would take the
/// answer with it, and the client's next request. Whoever has more to send is told that the connection ends.
const UNREAD_MAX: u64 = 64 << 20;
const UNREAD_TIMEOUT: Duration = Duration::from_secs(20);

/// The body of a request, which notes what becomes of it.
pub struct RequestBody {
    /// `None` once it was dropped.
    body: Option<Paced<Timed>>,
    rest: Rest,
    /// HTTP/2 says by itself that no more is wanted.
    is_alone: bool,
}

/// A body that fails if its client sends it too slowly.
struct Timed {
    body: Incoming,
    deadline: BodyDeadline,
}

impl Body for Timed {
    type Data = <Incoming as Body>::Data;
    type Error = io::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Self::Data>>>> {
        let this = self.get_mut();
        let Poll::Ready(frame) = Pin::new(&mut this.body).poll_frame(context) else {
            return this.deadline.poll_expired(context).map(|error| Some(Err(error)));
        };
        if let Some(Ok(frame)) = &frame {
            this.deadline.received(frame.data_ref().map_or(0, |data| data.len()));
        }
        Poll::Ready(frame.map(|frame| frame.map_err(io::Error::other)))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// What is left of a request's body.
#[derive(Clone)]
pub struct Rest {
    /// `None` where there is no body, and none is waited for.
    read: Option<Arc<Read>>,
    /// The client waits to be asked for it.
    waits: bool,
    is_large: bool,
}

#[derive(Default)]
struct Read {
    begun: AtomicBool,
    ended: AtomicBool,
}

impl RequestBody {
    /// The body, and what tells how much of it was read.
    pub fn of(body: Incoming, version: Version, headers: &HeaderMap) -> (Self, Rest) {
        let waits = version == Version::HTTP_11 && headers.contains_key(header::EXPECT);
        let rest = Rest {
            read: (waits || !body.is_end_stream()).then(Arc::default),
            waits,
            is_large: body.size_hint().lower() > UNREAD_MAX,
        };
        let body = Paced::request(Timed { body, deadline: BodyDeadline::default() }, Meter::current());
        (Self { body: Some(body), rest: rest.clone(), is_alone: version <= Version::HTTP_11 }, rest)
    }
}

impl Rest {
    /// Whether a connection must end with the answer. A client that was never asked for its body may send the next request in its
    /// place (botocore does), and nobody can tell the one from the other any more.
    pub fn ends_connection(&self) -> bool {
        let Some(read) = &self.read else { return false };
        self.is_unasked() || (self.is_large && !read.ended.load(Ordering::Acquire))
    }

    fn is_unasked(&self) -> bool {
        self.waits && self.read.as_ref().is_some_and(|read| !read.begun.load(Ordering::Acquire))
    }
}

impl Body for RequestBody {
    type Data = <Incoming as Body>::Data;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Self::Data>, Self::Error>>> {
        // An empty body is never asked for, however often it is read.
        if let Some(read) = self.rest.read.as_ref().filter(|_| !self.is_end_stream()) {
            read.begun.store(true, Ordering::Release);
        }
        let Some(body) = &mut self.body else { return Poll::Ready(None) };
        let frame = ready!(Pin::new(body).poll_frame(context));
        if let Some(read) = &self.rest.read
            && !matches!(frame, Some(Ok(_)))
        {
            read.ended.store(true, Ordering::Release);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map(Body::size_hint).unwrap_or_default()
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        let is_left = self.rest.read.as_ref().is_some_and(|read| !read.ended.load(Ordering::Acquire));
        let is_coming = is_left && !self.rest.is_unasked() && !self.is_end_stream();
        if self.is_alone
            && is_coming
            && let (Some(body), Ok(runtime)) = (self.body.take(), Handle::try_current())
        {
            runtime.spawn(timeout(UNREAD_TIMEOUT, take(body.into_inner().body)));
        }
    }
}

/// Takes what comes of a body, up to a point, and forgets it.
async fn take(mut body: Incoming) {
    let mut left = UNREAD_MAX;
    while let Some(Ok(frame)) = std::future::poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await
    {
        let bytes = frame.data_ref().map_or(0, |data| data.len() as u64);
        let Some(rest) = left.checked_sub(bytes) else { break };
        left = rest;
    }
}
