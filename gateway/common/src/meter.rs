//! What one request is charged to and what it has reserved, and the bodies that are paced by that.
//!
//! A listener runs each request in the [`Meter::scope`] of a new meter. The service layer adds to it once it knows the
//! caller.

use crate::{
    budget::{Reservation, Share},
    facts::Facts,
    priority::Running,
};
use bytes::Bytes;
use hyper::body::{Body, Frame, SizeHint};
use std::{
    io,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::time::{Instant, Sleep, sleep};

/// A paced body moves in pieces of at most this size, so that it flows evenly.
const PIECE_BYTES: usize = 32 << 10;

/// Pacing never slows one transfer below this rate, at which clients would give up.
const PACED_BYTES_PER_SECOND_MIN: f64 = 1024.0;

/// How far a request's body may fall behind the least rate. The front ends have shorter limits for silence.
const BODY_GRACE: Duration = Duration::from_secs(120);
const BODY_BYTES_PER_SECOND_MIN: f64 = 500.0;

/// A request whose body took longer than this is authorized again. A body that came with its head does not.
pub const PROMPT_BODY: Duration = Duration::from_millis(5);

/// Counts bytes against a bandwidth limit, and returns how long they must wait.
pub type Pacer = Box<dyn Fn(usize) -> Duration + Send + Sync>;

tokio::task_local! {
    static CURRENT: Meter;
}

#[derive(Default)]
struct State {
    charged: Vec<String>,
    /// `Some(None)` for the visitor of a link.
    caller: Option<Option<String>>,
    pacers: Vec<Pacer>,
    reservations: Vec<Reservation>,
    /// The caller's shares of the download memory: without a bandwidth limit, and with one.
    download_shares: Option<(Share, Share)>,
    upload_share: Option<Share>,
    body_bytes: Option<u64>,
    counted: Option<Arc<Running>>,
    facts: Facts,
}

/// Clones are the same meter.
#[derive(Clone, Default)]
pub struct Meter(Arc<Mutex<State>>);

impl Meter {
    /// The meter of the running request. Outside a request, it is a new one.
    pub fn current() -> Self {
        CURRENT.try_with(Self::clone).unwrap_or_default()
    }

    pub fn scope<F: Future>(&self, request: F) -> impl Future<Output = F::Output> + use<F> {
        CURRENT.scope(self.clone(), request)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads or changes the request's facts. `edit` must not use the meter.
    pub fn facts<T>(&self, edit: impl FnOnce(&mut Facts) -> T) -> T {
        edit(&mut self.state().facts)
    }

    /// [`Self::facts`] of the running request. Outside a request it does nothing.
    pub fn note<T>(edit: impl FnOnce(&mut Facts) -> T) -> Option<T> {
        CURRENT.try_with(|meter| meter.facts(edit)).ok()
    }

    /// Whether the request is charged to `name` for the first time.
    pub fn is_first(&self, name: &str) -> bool {
        let mut state = self.state();
        let is_first = !state.charged.iter().any(|charged| charged == name);
        if is_first {
            state.charged.push(name.to_owned());
        }
        is_first
    }

    /// Names the user who sends the request, or with `None` says that it is the visitor of a link.
    pub fn set_caller(&self, user: Option<&str>) {
        self.state().caller = Some(user.map(str::to_owned));
    }

    /// `None` until [`Self::set_caller`].
    pub fn caller(&self) -> Option<Option<String>> {
        self.state().caller.clone()
    }

    pub fn take_reservations(&self) -> Vec<Reservation> {
        std::mem::take(&mut self.state().reservations)
    }

    pub(crate) fn is_counted(&self) -> bool {
        self.state().counted.is_some()
    }

    pub(crate) fn set_counted(&self, request: Option<Arc<Running>>) {
        self.state().counted = request;
    }

    /// Marks a request that has ended. It no longer makes its caller busy.
    pub fn set_idle(&self) {
        self.set_counted(None);
    }

    /// Marks a request that only waits for changes from now on.
    pub fn set_waiting(&self) {
        self.facts(|facts| facts.is_waiting = true);
        self.set_idle();
    }

    pub fn add_pacer(&self, pacer: Pacer) {
        self.state().pacers.push(pacer);
    }

    /// Keeps a reservation until the response has been sent.
    pub fn hold(&self, reservation: Reservation) {
        self.state().reservations.push(reservation);
    }

    /// Makes the request's upload take a unit of `share` while it holds buffers.
    pub fn set_upload_share(&self, share: Share) {
        self.state().upload_share = Some(share);
    }

    pub fn upload_share(&self) -> Option<Share> {
        self.state().upload_share.clone()
    }

    /// The bytes of the request's body that have arrived, before any decoding. `None` if no more are expected.
    pub fn body_bytes(&self) -> Option<u64> {
        self.state().body_bytes
    }

    /// Makes the request's downloads take their memory from `share`, or from `paced` under a bandwidth limit.
    pub fn set_download_shares(&self, share: Share, paced: Share) {
        self.state().download_shares = Some((share, paced));
    }

    /// The share from which the request's downloads take their memory, in MiB.
    pub fn download_share(&self) -> Option<Share> {
        let state = self.state();
        let (share, paced) = state.download_shares.as_ref()?;
        Some(if state.pacers.is_empty() { share.clone() } else { paced.clone() })
    }

    pub fn is_paced(&self) -> bool {
        !self.state().pacers.is_empty()
    }

    /// Whether the response needs a [`Paced::response`].
    pub fn is_used(&self) -> bool {
        let state = self.state();
        !state.pacers.is_empty() || !state.reservations.is_empty() || state.download_shares.is_some()
    }

    /// Counts transferred bytes, and returns how long they must wait.
    pub fn delay(&self, bytes: usize) -> Duration {
        let mut state = self.state();
        let delay = state.pacers.iter().map(|pacer| pacer(bytes)).max().map_or(Duration::ZERO, |delay| {
            delay.min(Duration::from_secs_f64(bytes as f64 / PACED_BYTES_PER_SECOND_MIN))
        });
        state.facts.rate_limit_wait += delay;
        delay
    }
}

/// Ends a request when its response is dropped. Timers can keep clones of the meter for much longer.
struct Sending {
    meter: Meter,
    _reservations: Vec<Reservation>,
}

impl Drop for Sending {
    fn drop(&mut self) {
        self.meter.set_idle();
    }
}

/// A body that obeys the bandwidth limits of its request.
pub struct Paced<B> {
    body: B,
    meter: Meter,
    /// Bytes that were read and not passed on, and the wait of their first piece.
    rest: Bytes,
    wait: Option<Pin<Box<Sleep>>>,
    sending: Option<Sending>,
}

impl<B> Paced<B> {
    fn new(body: B, meter: Meter) -> Self {
        Self { body, meter, rest: Bytes::new(), wait: None, sending: None }
    }

    /// A body that also keeps the request's reservations until it is dropped.
    pub fn response(body: B, meter: Meter) -> Self {
        let sending = Sending { meter: meter.clone(), _reservations: meter.take_reservations() };
        Self { sending: Some(sending), ..Self::new(body, meter) }
    }

    pub fn into_inner(self) -> B {
        self.body
    }
}

impl<B: Body<Data = Bytes> + Unpin> Paced<B> {
    /// A body that also counts its [bytes](Meter::body_bytes).
    pub fn request(body: B, meter: Meter) -> Self {
        meter.state().body_bytes = (!body.is_end_stream()).then_some(0);
        Self::new(body, meter)
    }

    fn poll_paced(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        if self.rest.is_empty() {
            // A body such as a ZIP archive starts downloads while it is sent.
            let polled =
                CURRENT.sync_scope(self.meter.clone(), || Pin::new(&mut self.body).poll_frame(context));
            match ready!(polled) {
                Some(Ok(frame)) if self.meter.is_paced() => match frame.into_data() {
                    Ok(data) => self.rest = data,
                    Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
                },
                other => return Poll::Ready(other),
            }
        }
        let bytes = self.rest.len().min(PIECE_BYTES);
        if self.wait.is_none() {
            let delay = self.meter.delay(bytes);
            self.wait = (!delay.is_zero()).then(|| Box::pin(sleep(delay)));
        }
        if let Some(wait) = &mut self.wait {
            ready!(wait.as_mut().poll(context));
        }
        self.wait = None;
        Poll::Ready(Some(Ok(Frame::data(self.rest.split_to(bytes)))))
    }
}

impl<B: Body<Data = Bytes> + Unpin> Body for Paced<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let frame = ready!(self.poll_paced(context));
        if self.sending.is_some() {
            return Poll::Ready(frame);
        }
        let bytes = frame.as_ref().and_then(|frame| Some(frame.as_ref().ok()?.data_ref()?.len() as u64));
        let (has_ended, mut state) = (self.is_end_stream(), self.meter.state());
        state.facts.bytes_in += bytes.unwrap_or(0);
        state.body_bytes =
            state.body_bytes.zip(bytes).filter(|_| !has_ended).map(|(count, bytes)| count + bytes);
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let (mut hint, rest) = (self.body.size_hint(), self.rest.len() as u64);
        if let Some(upper) = hint.upper() {
            hint.set_upper(upper.saturating_add(rest));
        }
        hint.set_lower(hint.lower().saturating_add(rest));
        hint
    }
}

/// Enforces the least rate of a request's body. Only the time spent waiting for the client counts.
pub struct BodyDeadline {
    credit: Duration,
    waiting_since: Option<Instant>,
    timer: Option<Pin<Box<Sleep>>>,
}

impl Default for BodyDeadline {
    fn default() -> Self {
        Self { credit: BODY_GRACE, waiting_since: None, timer: None }
    }
}

impl BodyDeadline {
    /// Call this when the client has sent nothing more. It is ready when the client is too slow.
    pub fn poll_expired(&mut self, context: &mut Context<'_>) -> Poll<io::Error> {
        let deadline = *self.waiting_since.get_or_insert_with(Instant::now) + self.credit;
        let timer = self.timer.get_or_insert_with(|| Box::pin(sleep(BODY_GRACE)));
        timer.as_mut().reset(deadline);
        ready!(timer.as_mut().poll(context));
        Poll::Ready(io::Error::new(io::ErrorKind::TimedOut, "the request body arrived too slowly"))
    }

    pub fn received(&mut self, bytes: usize) {
        let waited = self.waiting_since.take().map_or(Duration::ZERO, |since| since.elapsed());
        let earned = Duration::from_secs_f64(bytes as f64 / BODY_BYTES_PER_SECOND_MIN);
        self.credit = (self.credit.saturating_sub(waited) + earned).min(BODY_GRACE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;

    #[tokio::test]
    async fn a_body_that_trickles_runs_out_of_time() {
        let mut deadline = BodyDeadline { credit: Duration::from_millis(20), ..BodyDeadline::default() };
        deadline.received(1);
        assert!(deadline.credit < Duration::from_millis(30));
        assert_eq!(poll_fn(|context| deadline.poll_expired(context)).await.kind(), io::ErrorKind::TimedOut);
        deadline.received(1 << 20);
        assert_eq!(deadline.credit, BODY_GRACE);
    }

    #[tokio::test]
    async fn paced_downloads_and_other_users_leave_a_users_download_memory_free() {
        use crate::budget::Budget;
        let is_used_up = |meter: &Meter| meter.download_share().is_some_and(|share| share.is_used_up());
        let (plain, paced) = (Budget::new(12, None), Budget::new(4, Some(8)));
        let users = [("ann", true), ("bob", true), ("eve", true), ("joe", false), ("kim", false)];
        let meters = users.map(|(user, is_limited)| {
            let meter = Meter::default();
            meter.set_download_shares(plain.share_of(&user), paced.share_of(&user));
            if is_limited {
                meter.add_pacer(Box::new(|_| Duration::ZERO));
            }
            meter
        });
        let mut held = Vec::new();
        for busy in [0, 1, 3] {
            held.push(meters[busy].download_share().expect("a share").reserve(100).await);
        }
        assert_eq!(meters.each_ref().map(is_used_up), [true, true, true, true, false]);
        drop(held);
        assert!(!meters.iter().any(is_used_up));
    }
}
