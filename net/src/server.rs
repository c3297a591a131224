//! Answering calls.

use crate::{
    Caller, Tls,
    client::write_frames,
    fence::Fence,
    frame::{self, Frame, Kind, Limits, PAYLOAD_MAX},
    trace::Span,
    transport::{Acceptor, HANDSHAKE, Sink, Source},
};
use bytes::Bytes;
use futures::future::BoxFuture;
use holdfast_core::{
    buffer::BufferPool,
    seats::{Seats, address_of},
};
use holdfast_proto::{Call, Failure, Message, Reply, call::Method, failure::Code, reply};
use std::{
    collections::HashMap,
    io,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};
use tokio::{
    io::BufReader,
    net::TcpStream,
    sync::{Semaphore, mpsc},
    task::{AbortHandle, JoinSet},
    time::timeout,
};

/// Connections that are served at once.
const CONNECTIONS_MAX: usize = 1024;
const _: () = assert!(3 * holdfast_core::limits::HOSTS_MAX < CONNECTIONS_MAX, "all hosts can connect");

/// Connections of one address whose handshake is not over: whoever is silent keeps no hosts out.
const SHAKING_OF_ONE: usize = CONNECTIONS_MAX / 4;

/// Connections without a certificate that are served at once, and how long each may last.
const STRANGERS_MAX: usize = 32;
const STRANGER_LIFE: Duration = Duration::from_secs(30);

/// The longest that a call may be carried out.
const PATIENCE_MAX: Duration = Duration::from_secs(120);

/// Calls of one connection that are carried out at once; more wait in the connection.
const CALLS_MAX: usize = 512;

/// Answers that wait for a connection.
const QUEUE: usize = 64;

/// How long a listener waits after it could not take a connection.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// What a call came to: a message, and bytes beside it.
pub type Answer = Result<(reply::Result, Bytes), Failure>;

/// What a process does when it is called.
pub trait Handler: Send + Sync + 'static {
    /// Takes a call. Calls of one connection come here in their order; what is returned runs beside others, and is
    /// dropped where the caller cancels, goes away, or waits no longer.
    fn call(&self, from: Caller, method: Method, payload: Bytes) -> BoxFuture<'static, Answer>;
}

tokio::task_local! {
    static CALLER_ADDRESS: std::net::SocketAddr;
}

/// The address of the current caller. Known inside [`Handler::call`], and not in the future that it returns.
pub fn caller_address() -> Option<std::net::SocketAddr> {
    CALLER_ADDRESS.try_with(|address| *address).ok()
}

/// A bound listener.
pub struct Listener {
    acceptor: Box<dyn Acceptor>,
    tls: Tls,
}

impl Listener {
    /// # Errors
    /// Where the address cannot be bound.
    pub async fn bind(address: std::net::SocketAddr, tls: Tls) -> io::Result<Self> {
        let acceptor = tls.transport.listen(address, &tls).await?;
        Ok(Self { acceptor, tls })
    }

    /// # Errors
    /// Where the system does not tell.
    pub fn address(&self) -> io::Result<std::net::SocketAddr> {
        self.acceptor.address()
    }
}

/// Serves until the future is dropped: what keeps a listener from taking connections passes.
pub async fn serve(listener: Listener, handler: Arc<dyn Handler>, pool: BufferPool) {
    let Listener { acceptor, tls } = listener;
    let connections = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let strangers = Arc::new(Semaphore::new(STRANGERS_MAX));
    let shaking = Seats::new(SHAKING_OF_ONE);
    let mut tasks = JoinSet::new();
    loop {
        while tasks.try_join_next().is_some() {}
        let Ok(permit) = connections.clone().acquire_owned().await else { return };
        let (address, arrival) = match acceptor.accept().await {
            Ok(arrived) => arrived,
            Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => continue,
            // Out of descriptors or memory, or the network's own trouble: it passes.
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection on the cluster port; will retry");
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let Some(seat) = shaking.take(address_of(address)) else { continue };
        let (handler, pool, strangers) = (handler.clone(), pool.clone(), strangers.clone());
        let (replaced, fence) = (tls.until_replaced(), tls.fence.clone());
        tasks.spawn(async move {
            let served = async {
                let (source, sink, caller) = arrival.await?;
                drop(seat);
                if caller != Caller::Stranger {
                    return connection((source, sink), caller, handler, pool, fence).await;
                }
                // Few, and not for long: hosts must not wait for them.
                let Ok(_few) = strangers.try_acquire() else { return Ok(()) };
                let served = connection((source, sink), caller, handler, pool, fence);
                timeout(STRANGER_LIFE, served).await.unwrap_or(Ok(()))
            };
            tokio::select! {
                biased;
                () = replaced => {}
                result = CALLER_ADDRESS.scope(address, served) => if let Err(error) = result {
                    tracing::debug!(%error, "peer connection closed");
                }
            }
            drop(permit);
        });
    }
}

/// Takes a connection as this host, whoever calls, and without asking who it is.
///
/// # Errors
/// Where the handshake fails or takes too long.
pub async fn accept_anybody(stream: TcpStream, tls: &Tls) -> io::Result<Stream> {
    stream.set_nodelay(true)?;
    let acceptor = tokio_rustls::TlsAcceptor::from(tls.configs().anybody.clone());
    timeout(HANDSHAKE, acceptor.accept(stream)).await.map_err(io::Error::other)?
}

/// An encrypted connection.
pub type Stream = tokio_rustls::server::TlsStream<TcpStream>;

async fn connection(
    (source, sink): (Source, Sink),
    caller: Caller,
    handler: Arc<dyn Handler>,
    pool: BufferPool,
    fence: Fence,
) -> io::Result<()> {
    let mut source = BufReader::with_capacity(frame::READ_BUFFER, source);
    let (answers, outgoing) = mpsc::channel(QUEUE);
    let mut tasks = JoinSet::new();
    tasks.spawn(write_frames(sink, outgoing));
    let calls = Arc::new(Semaphore::new(CALLS_MAX));
    let running: Arc<Mutex<HashMap<u64, AbortHandle>>> = Arc::default();
    let limits = if caller == Caller::Stranger { Limits::STRANGER } else { Limits::HOST };
    while let Some(frame) = frame::read(&mut source, &pool, limits).await? {
        while tasks.try_join_next().is_some() {}
        match frame.kind {
            Kind::Call => {}
            Kind::Cancel => {
                let aborted = running.lock().unwrap_or_else(PoisonError::into_inner).remove(&frame.call);
                aborted.iter().for_each(AbortHandle::abort);
                continue;
            }
            Kind::Reply => return Err(io::Error::other("the peer sent a reply instead of a request")),
        }
        let Ok(permit) = calls.clone().acquire_owned().await else { return Ok(()) };
        let call = Call::decode(frame.head).map_err(io::Error::other)?;
        let (id, answers, done) = (frame.call, answers.clone(), running.clone());
        let span = match &call.method {
            Some(method) if caller != Caller::Stranger => Span::of_call(span_name(method), &call.traceparent),
            Some(_) | None => Span::default(),
        };
        let is_fenced = fence.refuses(&call);
        let work = match call.method {
            Some(Method::Join(join)) => handler.call(caller, Method::Join(join), frame.payload),
            // Checked here, so that no handler can forget it.
            Some(_) if caller == Caller::Stranger => {
                refuse(Code::Denied, "this request needs a host or operator certificate")
            }
            Some(_) if is_fenced => {
                refuse(Code::NoDevice, "this host follows metadata from the other side of a recovery")
            }
            Some(method) => handler.call(caller, method, frame.payload),
            None => refuse(Code::Unimplemented, "this host does not support the request: upgrade it"),
        };
        let patience = Duration::from_millis(u64::from(call.timeout_ms)).min(PATIENCE_MAX);
        let task = async move {
            let answer = if patience.is_zero() {
                // Nobody waits; it may still take no more than a moment.
                let _unheard = timeout(HANDSHAKE, work).await;
                None
            } else {
                let late = Err(Failure::new(Code::Deadline, "the request timed out"));
                Some(timeout(patience, work).await.unwrap_or(late))
            };
            done.lock().unwrap_or_else(PoisonError::into_inner).remove(&id);
            if let Some(answer) = answer {
                let (result, payload) = match answer.and_then(check_size) {
                    Ok((result, payload)) => (Ok(result), payload),
                    Err(failure) => (Err(failure), Bytes::new()),
                };
                let head = Reply::from(result).encode_to_vec().into();
                // The connection may be gone.
                let _gone = answers.send(Frame { kind: Kind::Reply, call: id, head, payload }).await;
            }
            drop(permit);
        };
        let mut running = running.lock().unwrap_or_else(PoisonError::into_inner);
        running.insert(id, tasks.spawn(span.wrap(task)));
    }
    Ok(())
}

#[expect(clippy::wildcard_enum_match_arm, reason = "clients' requests make no other calls")]
fn span_name(method: &Method) -> &'static str {
    match method {
        Method::PutShard(_) => "storage PutShard",
        Method::ReadShard(_) => "storage ReadShard",
        Method::Submit(_) => "metadata Submit",
        Method::Ask(_) => "metadata Ask",
        Method::Partition(_) => "metadata partition",
        _ => "cluster call",
    }
}

/// Refuses an answer that the caller would take for no frame: its connection would end, with all that others wait for.
fn check_size((result, payload): (reply::Result, Bytes)) -> Answer {
    match payload.len() > PAYLOAD_MAX {
        true => {
            Err(Failure::new(Code::Range, "the response exceeds the frame size limit: request less data"))
        }
        false => Ok((result, payload)),
    }
}

/// An answer that needs no work.
pub fn at_once(answer: Answer) -> BoxFuture<'static, Answer> {
    Box::pin(std::future::ready(answer))
}

fn refuse(code: Code, message: &str) -> BoxFuture<'static, Answer> {
    at_once(Err(Failure::new(code, message)))
}
