//! TCP with TLS below WebSocket: who connects, and who listens.

use crate::{
    Fingerprint, Identity, LinkError, Stream, TRANSIT,
    congestion::tune_tcp,
    dial::Dial,
    tls::Pinned,
    tunnel::{Tunnel, Upgrade},
    websocket::{Duplex, Greeted, Idle, Served, TLS_WRITE_BYTES, prepare},
};
use futures::future::BoxFuture;
use holdfast_proto::sync::{Call, reply::Reply};
use std::{
    io,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
};
use tokio::{
    io::BufReader,
    net::{TcpListener, TcpStream},
    time::{Instant, timeout},
};
use tokio_rustls::{TlsAcceptor, TlsConnector, client::TlsStream};

/// The TLS library reads a few KiB at a time. This buffer turns that into few system calls.
fn buffered<S: Duplex>(socket: S) -> BufReader<S> {
    BufReader::with_capacity(64 << 10, socket)
}

/// A client's connections to a gateway, as many as calls go on at once.
pub(crate) struct Connections {
    pub to: Dial,
    pinned: Arc<Pinned>,
    /// The first one, on which nothing was said yet.
    first: Mutex<Option<Stream>>,
    pool: Mutex<Pool>,
    /// What is said first on each, and answered by one reply.
    greeting: OnceLock<Call>,
}

/// The idle connections, which all lead to one gateway. A commit needs the gateway that took the upload, but a load
/// balancer can choose another for each connection.
#[derive(Default)]
struct Pool {
    gateway: Option<u64>,
    idle: Arc<Idle>,
}

/// Connections that are tried to reach the pool's gateway, before the client moves to another.
const ATTEMPTS_MAX: usize = 16;

/// It moves earlier if so many in a row reach the same other gateway, as after a restart.
const REPEATS_MAX: usize = 4;

impl Connections {
    /// Connects once, to see who is there.
    ///
    /// # Errors
    /// Where nobody answers there, or another than is known.
    pub async fn open(to: Dial, known: Option<Fingerprint>) -> Result<(Self, Fingerprint), LinkError> {
        let (pool, greeting) = (Mutex::default(), OnceLock::new());
        let mut opened = Self { to, pinned: Pinned::new(known), first: Mutex::default(), pool, greeting };
        let stream = opened.connect().await?;
        let shown =
            *opened.pinned.shown.get().ok_or(LinkError::Malformed("the server sent no certificate"))?;
        // The others are to be the same one's.
        opened.pinned = Pinned::new(Some(shown));
        opened.first = Mutex::new(Some(stream));
        Ok((opened, shown))
    }

    fn pool(&self) -> MutexGuard<'_, Pool> {
        self.pool.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn connect(&self) -> Result<Stream, LinkError> {
        let idle = self.pool().idle.clone();
        self.in_time(async { idle.over(self.secured().await?).await }).await
    }

    async fn secured(&self) -> Result<TlsStream<BufReader<Box<dyn Duplex>>>, LinkError> {
        // Boxed, because the handshakes of a proxy and the web port would enlarge every call's future.
        let opening: BoxFuture<'_, io::Result<Box<dyn Duplex>>> = Box::pin(self.to.open());
        let socket = opening.await?;
        let connector = TlsConnector::from(Arc::new(self.pinned.client(b"http/1.1")?));
        let name = "holdfast".try_into().map_err(|_| LinkError::Malformed("invalid TLS server name"))?;
        let connected = connector
            .connect_with(name, buffered(socket), |tls| tls.set_buffer_limit(Some(TLS_WRITE_BYTES)))
            .await;
        connected.map_err(|error| self.pinned.explain(self.describe_handshake(error)))
    }

    /// Replaces the TLS library's text for a peer that speaks another protocol.
    fn describe_handshake(&self, error: io::Error) -> io::Error {
        if error.kind() != io::ErrorKind::InvalidData {
            return error;
        }
        tracing::debug!(%error, "TLS handshake failed");
        io::Error::new(error.kind(), format!("{} does not answer as a Holdfast sync port", self.to))
    }

    async fn in_time<T>(
        &self,
        connecting: impl Future<Output = Result<T, LinkError>>,
    ) -> Result<T, LinkError> {
        let late = || io::Error::new(io::ErrorKind::TimedOut, format!("no answer from {}", self.to));
        timeout(self.to.timeout(), connecting).await.map_err(|_| late())?
    }

    /// What is said on each connection from now on before anything else.
    pub fn greet(&self, call: Call, gateway: Option<u64>) {
        self.pool().gateway = gateway;
        let _already = self.greeting.set(call);
    }

    pub async fn stream(&self) -> Result<Stream, LinkError> {
        let first = self.first.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(first) = first {
            return Ok(first);
        }
        let idle = self.pool().idle.clone();
        if let Some(stream) = idle.stream().await {
            return Ok(stream);
        }
        let Some(greeting) = self.greeting.get() else { return self.connect().await };
        let mut missed = Vec::new();
        let (idle, greeted) = loop {
            let (greeted, gateway) = self.connect_and_greet(greeting).await?;
            let mut pool = self.pool();
            if pool.gateway.is_some() && pool.gateway != gateway {
                missed.push(gateway);
                if missed.len() < ATTEMPTS_MAX && !missed.ends_with(&[gateway; REPEATS_MAX]) {
                    continue;
                }
                *pool = Pool { gateway, idle: Arc::default() };
            }
            break (pool.idle.clone(), greeted);
        };
        let ended = || io::Error::from(io::ErrorKind::ConnectionAborted);
        Ok(idle.after(greeted).await.ok_or_else(ended)?)
    }

    /// A new connection, and the gateway that it has reached, if that names itself.
    async fn connect_and_greet(&self, greeting: &Call) -> Result<(Greeted, Option<u64>), LinkError> {
        let connecting = async { Idle::greet(self.secured().await?).await };
        let (mut stream, greeted) = self.in_time(connecting).await?;
        stream.send(greeting).await?;
        stream.finish().await?;
        let Some(Reply::SignedIn(signed)) = stream.reply(TRANSIT).await? else { return Ok((greeted, None)) };
        Ok((greeted, signed.gateway))
    }
}

/// Where a gateway listens.
pub(crate) struct Door {
    listener: TcpListener,
    pub acceptor: TlsAcceptor,
}

impl Door {
    /// # Errors
    /// Where the identity is damaged, or the socket.
    pub fn over(socket: std::net::TcpListener, identity: &Identity) -> Result<Self, LinkError> {
        socket.set_nonblocking(true)?;
        let acceptor = TlsAcceptor::from(Arc::new(identity.server(b"http/1.1")?));
        Ok(Self { listener: TcpListener::from_std(socket)?, acceptor })
    }

    pub async fn accept(&self) -> io::Result<(TcpStream, TlsAcceptor, SocketAddr)> {
        let (socket, address) = self.listener.accept().await?;
        Ok((socket, self.acceptor.clone(), address))
    }
}

/// Shakes hands with a client.
///
/// # Errors
/// Where it does not come through with it.
pub(crate) async fn shake(socket: TcpStream, acceptor: TlsAcceptor) -> Result<Served, LinkError> {
    let shaking = async {
        prepare(&socket)?;
        let began = Instant::now();
        let secured =
            acceptor.accept_with(buffered(socket), |tls| tls.set_buffer_limit(Some(TLS_WRITE_BYTES))).await?;
        tune_tcp(secured.get_ref().0.get_ref(), began.elapsed());
        Served::over(secured).await
    };
    timeout(TRANSIT, shaking).await.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?
}

/// The same for a client of the web port.
///
/// # Errors
/// If the client does not complete the handshakes in time.
pub(crate) async fn shake_tunnel(upgrade: Upgrade, acceptor: TlsAcceptor) -> Result<Served, LinkError> {
    let shaking = async {
        let wire = upgrade.await?;
        let tunnel = Tunnel::accept(wire).await;
        let secured = acceptor.accept(tunnel).await?;
        Served::over(secured).await
    };
    timeout(TRANSIT, Box::pin(shaking)).await.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?
}
