//! Streams of HTTP/2, counted until the last byte of their answers has left.
//!
//! A connection keeps the piece of an answer that its client does not take, whatever becomes of the request. So each piece owns
//! its stream's place: what lies unsent in all connections together is bounded by the number of places. Where those are
//! short, a connection ends that has long left an answer untaken.

use bytes::Bytes;
use holdfast_core::seats::{Seat, Seats};
use hyper::body::{Body, Frame, SizeHint};
use std::{
    net::IpAddr,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
    task::{Context, Poll},
    time::{Duration, Instant},
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A slow client can have megabytes of a response in its buffers. It gets time to read them at this rate, up to a limit.
const SLOWEST_BYTES_PER_SECOND: u32 = 4 << 10;
pub const BACKLOG_TIME_MAX: Duration = Duration::from_secs(30 * 60);

/// The places that streams have.
#[derive(Clone)]
pub struct Streams {
    all: Arc<Semaphore>,
    count: usize,
    of_address: Seats<IpAddr>,
}

/// One stream's place, until this and all of its answer are dropped.
pub struct Place {
    _of_all: OwnedSemaphorePermit,
    _of_address: Seat<IpAddr>,
    /// Since when it is the client's turn to take something.
    offered: Mutex<Option<Instant>>,
    busy: Arc<BusyUntil>,
}

/// The streams of one connection.
pub struct OfConnection {
    streams: Streams,
    address: IpAddr,
    places: Mutex<Vec<Weak<Place>>>,
    busy: Arc<BusyUntil>,
}

/// When even a slow client has read all that its connection was sent.
struct BusyUntil(Mutex<Instant>);

impl BusyUntil {
    fn extend(&self, bytes: usize) {
        let (now, mut until) = (Instant::now(), lock(&self.0));
        let reading = Duration::from_secs(bytes as u64) / SLOWEST_BYTES_PER_SECOND;
        *until = (now.max(*until) + reading).min(now + BACKLOG_TIME_MAX);
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.busy.extend(0);
    }
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Streams {
    /// Each of `count` streams can hold about 256 KiB that its client has not read. An address may have more of them than requests.
    pub fn new(count: usize) -> Self {
        Self { all: Arc::new(Semaphore::new(count)), count, of_address: Seats::new(count / 8 * 3) }
    }

    pub fn of_connection(&self, address: IpAddr) -> Arc<OfConnection> {
        let busy = Arc::new(BusyUntil(Mutex::new(Instant::now())));
        Arc::new(OfConnection { streams: self.clone(), address, places: Mutex::default(), busy })
    }
}

impl OfConnection {
    pub fn take(&self) -> Option<Arc<Place>> {
        let _of_address = self.streams.of_address.take(self.address)?;
        let _of_all = self.streams.all.clone().try_acquire_owned().ok()?;
        let place =
            Arc::new(Place { _of_all, _of_address, offered: Mutex::default(), busy: self.busy.clone() });
        let mut places = lock(&self.places);
        places.retain(|place| place.strong_count() > 0);
        places.push(Arc::downgrade(&place));
        Some(place)
    }

    /// Returns when the connection has had no stream and no unread response for this time.
    pub async fn is_idle_for(&self, time: Duration) {
        loop {
            tokio::time::sleep(time / 8).await;
            let has_streams = lock(&self.places).iter().any(|place| place.strong_count() > 0);
            if !has_streams && lock(&self.busy.0).elapsed() >= time {
                return;
            }
        }
    }

    /// Returns when an answer has lain untaken for `patience`, and its address has no place left or half of all are taken.
    pub async fn is_in_the_way(&self, patience: Duration) {
        let is_stalled =
            |place: Arc<Place>| lock(&place.offered).is_some_and(|since| since.elapsed() > patience);
        loop {
            tokio::time::sleep(patience / 8).await;
            let has_stalled = lock(&self.places).iter().filter_map(Weak::upgrade).any(is_stalled);
            if has_stalled
                && (self.streams.all.available_permits() < self.streams.count / 2 || self.take().is_none())
            {
                return;
            }
        }
    }
}

impl Place {
    /// The same body, whose pieces keep the place.
    pub fn until_sent(self: Arc<Self>, body: s3s::Body) -> s3s::Body {
        *lock(&self.offered) = Some(Instant::now());
        s3s::Body::http_body_unsync(Placed { inner: body, place: self })
    }
}

/// A body, or a piece of one.
struct Placed<T> {
    inner: T,
    place: Arc<Place>,
}

impl AsRef<[u8]> for Placed<Bytes> {
    fn as_ref(&self) -> &[u8] {
        &self.inner
    }
}

impl Body for Placed<s3s::Body> {
    type Data = Bytes;
    type Error = <s3s::Body as Body>::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let polled = Pin::new(&mut self.inner).poll_frame(context);
        *lock(&self.place.offered) = polled.is_ready().then(Instant::now);
        let placed = |inner: Bytes| {
            self.place.busy.extend(inner.len());
            Bytes::from_owner(Placed { inner, place: self.place.clone() })
        };
        polled.map_ok(|frame| frame.map_data(placed))
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }
}
