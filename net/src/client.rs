//! Calls to one other process.

use crate::{
    NetError, Target, Tls,
    dial::{self, Lookup},
    frame::{self, Frame, Kind, Limits},
    trace::Span,
    transport::explain,
};
use bytes::Bytes;
use holdfast_core::buffer::BufferPool;
use holdfast_net_timers::Backoff;
use holdfast_proto::{Call, Message, Reply, call::Method, reply};
use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader, BufWriter},
    runtime::Handle,
    sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc, oneshot},
    time::timeout,
};

/// After a failure nothing is tried for so long, and longer after each further one.
const BACKOFF_MIN: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(2);

/// Frames that wait for the connection; more wait at their senders.
const QUEUE: usize = 256;

/// Bytes of payload on their way to one process, at most, in KiB.
const IN_FLIGHT_KIB: usize = 64 << 10;

type Waiting = HashMap<u64, oneshot::Sender<(Reply, Bytes)>>;

/// Another process, connected to when it is first called, and again when the connection breaks. Cheap to clone.
#[derive(Clone)]
pub struct Remote {
    inner: Arc<Inner>,
}

struct Inner {
    tls: Tls,
    target: Target,
    address: String,
    pool: BufferPool,
    connection: tokio::sync::Mutex<Slot>,
    in_flight: Arc<Semaphore>,
    contact: Arc<Contact>,
    /// Threads outside of the runtime tell things too.
    runtime: Handle,
}

#[derive(Default)]
struct Contact {
    /// The last attempt to reach it failed.
    down: AtomicBool,
    /// Counts the frames that came from it.
    heard: AtomicU64,
}

#[derive(Default)]
struct Slot {
    lookup: Lookup,
    open: Option<Arc<Connection>>,
    failures: u32,
    retry_at: Option<Instant>,
    /// Why the last attempt failed.
    reason: String,
}

struct Connection {
    frames: mpsc::Sender<Frame>,
    waiting: Mutex<Waiting>,
    next: AtomicU64,
    broken: AtomicBool,
    /// In TLS 1.3, the first read tells a client that its certificate was refused.
    refusal: OnceLock<String>,
}

impl Connection {
    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn fail(&self) {
        self.broken.store(true, Ordering::Release);
        self.waiting().clear();
    }

    /// The error for a call on this connection after it has failed.
    fn error(&self, address: &str) -> NetError {
        match self.refusal.get() {
            Some(reason) => NetError::Unreachable { address: address.to_owned(), reason: reason.clone() },
            None => NetError::Broken(address.to_owned()),
        }
    }
}

/// QUIC passes on the errors of TLS only as text.
fn is_about_certificate(reason: &str) -> bool {
    reason.to_ascii_lowercase().contains("certificate")
}

/// A call that was sent. Dropping it cancels it.
pub struct Pending {
    connection: Arc<Connection>,
    call: u64,
    answer: oneshot::Receiver<(Reply, Bytes)>,
    patience: Duration,
    address: String,
    done: bool,
    _permit: OwnedSemaphorePermit,
}

impl Drop for Pending {
    fn drop(&mut self) {
        if !self.done && self.connection.waiting().remove(&self.call).is_some() {
            let cancel =
                Frame { kind: Kind::Cancel, call: self.call, head: Bytes::new(), payload: Bytes::new() };
            // Where the queue is full the callee's own deadline ends the call.
            let _full = self.connection.frames.try_send(cancel);
        }
    }
}

impl Pending {
    /// The answer.
    ///
    /// # Errors
    /// The other side's failure, or why none came.
    pub async fn answer(mut self) -> Result<(reply::Result, Bytes), NetError> {
        let answer = timeout(self.patience, &mut self.answer).await;
        match answer {
            Err(_) => Err(NetError::Deadline(self.address.clone())),
            Ok(Err(_)) => {
                self.done = true;
                Err(self.connection.error(&self.address))
            }
            Ok(Ok((reply, payload))) => {
                self.done = true;
                match reply.result {
                    Some(reply::Result::Failure(failure)) => Err(failure.into()),
                    Some(result) => Ok((result, payload)),
                    None => Err(NetError::Protocol(self.address.clone())),
                }
            }
        }
    }
}

impl Remote {
    /// Must be called within a runtime.
    pub fn new(tls: Tls, target: Target, address: String, pool: BufferPool) -> Self {
        let inner = Inner {
            tls,
            target,
            address,
            pool,
            connection: tokio::sync::Mutex::default(),
            in_flight: Arc::new(Semaphore::new(IN_FLIGHT_KIB)),
            contact: Arc::default(),
            runtime: Handle::current(),
        };
        Self { inner: Arc::new(inner) }
    }

    pub fn address(&self) -> &str {
        &self.inner.address
    }

    /// Whether the last attempt to reach it failed.
    pub fn is_down(&self) -> bool {
        self.inner.contact.down.load(Ordering::Acquire)
    }

    /// Calls, and waits for the answer.
    ///
    /// # Errors
    /// As [`Remote::start`] and [`Pending::answer`].
    pub async fn call(
        &self,
        method: Method,
        payload: Bytes,
        patience: Duration,
    ) -> Result<(reply::Result, Bytes), NetError> {
        self.start(method, payload, patience).await?.answer().await
    }

    /// Calls only to update [`Remote::is_down`]. Any answer is a sign of life, also a refusal or one to another call.
    ///
    /// A tunnel or proxy can stall while the connection stays open, so silence counts as down until something arrives.
    pub async fn probe(&self, method: Method, padding: Bytes, patience: Duration) {
        let contact = &self.inner.contact;
        let before = contact.heard.load(Ordering::Acquire);
        let answer = self.call(method, padding, patience).await;
        if matches!(answer, Err(NetError::Deadline(_))) && contact.heard.load(Ordering::Acquire) == before {
            contact.down.store(true, Ordering::Release);
        }
    }

    /// Sends a call. Calls arrive in the order in which this returned.
    ///
    /// # Errors
    /// Where the process cannot be reached.
    pub async fn start(
        &self,
        method: Method,
        payload: Bytes,
        patience: Duration,
    ) -> Result<Pending, NetError> {
        let deadline = tokio::time::Instant::now() + patience;
        let late = |_| NetError::Deadline(self.inner.address.clone());
        let kib = payload.len().div_ceil(1024).clamp(1, IN_FLIGHT_KIB) as u32;
        let permit = self.inner.in_flight.clone().acquire_many_owned(kib);
        let permit = tokio::time::timeout_at(deadline, permit).await.map_err(late)?;
        let permit = permit.map_err(|_| NetError::Broken(self.inner.address.clone()))?;
        let connection = tokio::time::timeout_at(deadline, self.connection()).await.map_err(late)??;
        let call = connection.next.fetch_add(1, Ordering::Relaxed);
        let (sender, answer) = oneshot::channel();
        connection.waiting().insert(call, sender);
        let pending = Pending {
            connection: connection.clone(),
            call,
            answer,
            patience: deadline.saturating_duration_since(tokio::time::Instant::now()),
            address: self.inner.address.clone(),
            done: false,
            _permit: permit,
        };
        let timeout_ms = pending.patience.as_millis().clamp(1, u128::from(u32::MAX)) as u32;
        let traceparent = Span::current().traceparent();
        let history_epoch = self.inner.tls.fence.epoch();
        let head =
            Call { timeout_ms, traceparent, history_epoch, method: Some(method) }.encode_to_vec().into();
        let frame = Frame { kind: Kind::Call, call, head, payload };
        let sent = tokio::time::timeout_at(deadline, connection.frames.send(frame)).await.map_err(late)?;
        if sent.is_err() || connection.broken.load(Ordering::Acquire) {
            connection.fail();
            return Err(connection.error(&self.inner.address));
        }
        Ok(pending)
    }

    /// Sends a message that nobody answers, if it can be sent at once; the connection is made in the background.
    pub fn tell(&self, method: Method, payload: Bytes) {
        let Ok(slot) = self.inner.connection.try_lock() else { return };
        match slot.open.as_ref().filter(|open| !open.broken.load(Ordering::Acquire)) {
            Some(connection) => {
                let call = connection.next.fetch_add(1, Ordering::Relaxed);
                let head = Call { method: Some(method), ..Call::default() }.encode_to_vec().into();
                // What does not fit is lost, as on a network.
                let _lost = connection.frames.try_send(Frame { kind: Kind::Call, call, head, payload });
            }
            None => {
                drop(slot);
                let this = self.clone();
                self.inner.runtime.spawn(async move {
                    if this.connection().await.is_ok() {
                        this.tell(method, payload);
                    }
                });
            }
        }
    }

    async fn connection(&self) -> Result<Arc<Connection>, NetError> {
        let mut slot = self.inner.connection.lock().await;
        if let Some(open) = slot.open.as_ref().filter(|open| !open.broken.load(Ordering::Acquire)) {
            return Ok(open.clone());
        }
        slot.open = None;
        let unreachable =
            |reason: String| NetError::Unreachable { address: self.inner.address.clone(), reason };
        if slot.retry_at.is_some_and(|at| at > Instant::now()) {
            return Err(unreachable(slot.reason.clone()));
        }
        // The socket and its tasks serve every caller, so they belong to the client's runtime and not to this caller's.
        let mut connecting = Box::pin(self.connect(&mut slot.lookup));
        let connected = std::future::poll_fn(move |context| {
            let _entered = self.inner.runtime.enter();
            connecting.as_mut().poll(context)
        });
        match connected.await {
            Ok(connection) => {
                *slot = Slot { open: Some(connection.clone()), ..Slot::default() };
                self.inner.contact.down.store(false, Ordering::Release);
                Ok(connection)
            }
            Err(reason) => {
                let pause = Backoff::new(BACKOFF_MIN, BACKOFF_MAX).pause(slot.failures);
                // Heartbeats and Raft messages have no caller that would report it.
                if reason != slot.reason && is_about_certificate(&reason) {
                    tracing::warn!(address = self.inner.address, %reason, "TLS handshake with another host failed");
                }
                slot.reason.clone_from(&reason);
                slot.failures += 1;
                slot.retry_at = Some(Instant::now() + pause);
                self.inner.contact.down.store(true, Ordering::Release);
                Err(unreachable(reason))
            }
        }
    }

    async fn connect(&self, lookup: &mut Lookup) -> Result<Arc<Connection>, String> {
        let inner = &self.inner;
        let addresses = lookup.resolve(&inner.address, &inner.contact.down).await?;
        let replaced = inner.tls.until_replaced();
        let (source, sink) = dial::first_to_answer(&inner.tls, inner.target, addresses).await?;
        let (frames, outgoing) = mpsc::channel(QUEUE);
        let connection = Arc::new(Connection {
            frames,
            waiting: Mutex::default(),
            next: AtomicU64::new(1),
            broken: AtomicBool::new(false),
            refusal: OnceLock::new(),
        });
        // The tasks do not keep the connection: it owns the way to the writer, which ends when nobody can send any more.
        let (reading, writing) = (Arc::downgrade(&connection), Arc::downgrade(&connection));
        let (pool, contact) = (inner.pool.clone(), inner.contact.clone());
        let ended = Arc::new(Notify::new());
        let end = ended.clone();
        let reader = tokio::spawn(async move {
            let mut source = BufReader::with_capacity(frame::READ_BUFFER, source);
            if let Err(reason) = source.fill_buf().await.map_err(|error| explain(&error))
                && is_about_certificate(&reason)
                && let Some(connection) = reading.upgrade()
            {
                connection.refusal.get_or_init(|| reason);
            }
            while let Ok(Some(frame)) = frame::read(&mut source, &pool, Limits::HOST).await {
                let (Ok(reply), Some(connection)) = (Reply::decode(frame.head), reading.upgrade()) else {
                    break;
                };
                contact.heard.fetch_add(1, Ordering::Release);
                contact.down.store(false, Ordering::Release);
                if let Some(waiting) = connection.waiting().remove(&frame.call) {
                    // Whoever asked may have gone.
                    let _gone = waiting.send((reply, frame.payload));
                }
            }
            reading.upgrade().iter().for_each(|connection| connection.fail());
            end.notify_one();
        });
        tokio::spawn(async move {
            tokio::select! {
                // The reader may be about to learn why the write failed.
                () = write_frames(sink, outgoing) => drop(timeout(BACKOFF_MIN, ended.notified()).await),
                () = ended.notified() => {}
                () = replaced => {}
            }
            writing.upgrade().iter().for_each(|connection| connection.fail());
            reader.abort();
        });
        Ok(connection)
    }
}

/// Writes frames until there are no more senders or the connection fails.
pub(crate) async fn write_frames(
    sink: impl tokio::io::AsyncWrite + Unpin,
    mut frames: mpsc::Receiver<Frame>,
) {
    // Small frames share a TLS record and a system call. Large payloads bypass the buffer.
    let mut sink = BufWriter::with_capacity(16 << 10, sink);
    while let Some(frame) = frames.recv().await {
        if frame::write(&mut sink, &frame).await.is_err() {
            return;
        }
        // What waits goes out with the same flush.
        while let Ok(frame) = frames.try_recv() {
            if frame::write(&mut sink, &frame).await.is_err() {
                return;
            }
        }
        if sink.flush().await.is_err() {
            return;
        }
    }
    // The other side sees the end, whether or not it hears of it.
    let _gone = sink.shutdown().await;
}
