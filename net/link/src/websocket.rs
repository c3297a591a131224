//! WebSocket over TLS and TCP, for networks that let no UDP through: the same frames. A connection carries one call after
//! another, and there are as many connections as calls go on at once.
//!
//! A call's bytes go in binary messages, however they are cut; an empty one says that a side has said all.

use crate::{
    LinkError, Stream, TRANSIT,
    call::Call,
    stall::{self, Agreement},
};
use bytes::Bytes;
use futures::{FutureExt, StreamExt};
use socket2::{SockRef, TcpKeepalive};
use std::{io, sync::Mutex, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    sync::mpsc,
    time::{Instant, timeout},
};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{self, Message, client::IntoClientRequest, protocol::WebSocketConfig},
};

/// Bytes in one message. Nobody has us hold more before it is known what they are.
pub(crate) const MESSAGE: usize = 16 << 10;

/// Bytes that are gathered until they are written. Only a connection that has sent a large frame holds this much.
const BUFFERED: usize = 128 << 10;

/// Encrypted bytes for one system call: all that was gathered, with the TLS records' overhead.
pub(crate) const TLS_WRITE_BYTES: usize = BUFFERED + 3 * MESSAGE;

/// How long a connection may be idle until another call; clients let go of one sooner, and before a reverse proxy's usual 60 s.
const IDLE: Duration = Duration::from_secs(120);
const IDLE_CLIENT: Duration = Duration::from_secs(50);

/// What a side still sends that is told no already: it is read, so that the other hears why.
const DRAINED: usize = 160 << 20;

/// How long the end of an answer may take that nobody reads on.
const END: Duration = Duration::from_secs(1);

pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Duplex for T {}

pub(crate) type Socket = WebSocketStream<Box<dyn Duplex>>;

pub(crate) fn config() -> WebSocketConfig {
    WebSocketConfig::default()
        .max_message_size(Some(MESSAGE))
        .max_frame_size(Some(MESSAGE))
        .read_buffer_size(MESSAGE)
        .write_buffer_size(BUFFERED)
        .max_write_buffer_size(BUFFERED + 2 * MESSAGE)
}

pub(crate) fn failed(error: tungstenite::Error) -> io::Error {
    match error {
        tungstenite::Error::Io(error) => error,
        other @ tungstenite::Error::ConnectionClosed
        | other @ tungstenite::Error::AlreadyClosed
        | other @ tungstenite::Error::Tls(_)
        | other @ tungstenite::Error::Capacity(_)
        | other @ tungstenite::Error::Protocol(_)
        | other @ tungstenite::Error::WriteBufferFull(_)
        | other @ tungstenite::Error::Utf8(_)
        | other @ tungstenite::Error::AttackAttempt
        | other @ tungstenite::Error::Url(_)
        | other @ tungstenite::Error::Http(_)
        | other @ tungstenite::Error::HttpFormat(_) => io::Error::other(other),
    }
}

/// Has the system notice soon that the other side is gone.
pub(crate) fn prepare(socket: &TcpStream) -> io::Result<()> {
    let keepalive = TcpKeepalive::new().with_time(TRANSIT).with_interval(TRANSIT);
    let known = SockRef::from(socket);
    // Older versions of Windows, and Wine, have a fixed number of probes.
    known
        .set_tcp_keepalive(&keepalive.clone().with_retries(2))
        .or_else(|_| known.set_tcp_keepalive(&keepalive))?;
    known.set_tcp_nodelay(true)?;
    #[cfg(target_os = "linux")]
    known.set_tcp_user_timeout(Some(3 * TRANSIT))?;
    Ok(())
}

/// A connection between two calls.
pub(crate) struct Between {
    pub socket: Socket,
    /// `None` if the other side sends no heartbeats.
    pub stall_timeout: Option<Duration>,
    /// Whether the other side's end of the last call was read.
    pub heard_all: bool,
    pub since: Instant,
}

impl Between {
    pub fn new(socket: Socket, stall_timeout: Option<Duration>) -> Self {
        Self { socket, stall_timeout, heard_all: true, since: Instant::now() }
    }

    /// Reads what is left of the last call. Whether that was little, and soon.
    async fn clear(&mut self, most: usize, patience: Duration) -> bool {
        let until = async {
            let mut read = 0;
            while !self.heard_all && read <= most {
                match self.socket.next().await {
                    Some(Ok(Message::Binary(bytes))) => {
                        read += bytes.len();
                        self.heard_all = bytes.is_empty();
                    }
                    Some(Ok(Message::Ping(_) | Message::Pong(_))) => {}
                    Some(Ok(Message::Text(_) | Message::Close(_) | Message::Frame(_)) | Err(_)) | None => {
                        return;
                    }
                }
            }
        };
        timeout(patience, until).await.is_ok() && self.heard_all
    }
}

/// A gateway's end of one connection.
pub(crate) struct Served {
    home: mpsc::UnboundedSender<Option<Between>>,
    back: tokio::sync::Mutex<mpsc::UnboundedReceiver<Option<Between>>>,
}

impl Served {
    /// # Errors
    /// Where the client does not speak WebSocket.
    pub async fn over(stream: impl Duplex + 'static) -> Result<Self, LinkError> {
        let stream: Box<dyn Duplex> = Box::new(stream);
        let agreed = Agreement::default();
        let shaken = tokio_tungstenite::accept_hdr_async_with_config(stream, agreed.clone(), Some(config()));
        let socket = shaken.await.map_err(failed)?;
        let (home, back) = mpsc::unbounded_channel();
        let _ours = home.send(Some(Between::new(socket, agreed.0.get().copied())));
        Ok(Self { home, back: tokio::sync::Mutex::new(back) })
    }

    /// The next call, when the one before is over.
    pub async fn stream(&self) -> Option<Stream> {
        let mut between = self.back.lock().await.recv().await??;
        if !between.clear(DRAINED, crate::PATIENCE).await {
            return None;
        }
        loop {
            let message = timeout(IDLE, between.socket.next()).await.ok()??;
            return match message {
                Ok(Message::Binary(bytes)) if !bytes.is_empty() => {
                    Some(Call::new(between, bytes, self.home.clone()).into_stream())
                }
                Ok(Message::Ping(_) | Message::Pong(_)) => continue,
                Ok(_) | Err(_) => None,
            };
        }
    }
}

/// Connections of a client that wait for calls.
pub(crate) struct Idle {
    home: mpsc::UnboundedSender<Option<Between>>,
    back: Mutex<mpsc::UnboundedReceiver<Option<Between>>>,
}

/// Where a connection comes back to that is being greeted.
pub(crate) struct Greeted {
    back: mpsc::UnboundedReceiver<Option<Between>>,
}

impl Default for Idle {
    fn default() -> Self {
        let (home, back) = mpsc::unbounded_channel();
        Self { home, back: Mutex::new(back) }
    }
}

impl Idle {
    /// A call on a connection that is there.
    pub async fn stream(&self) -> Option<Stream> {
        let until = Instant::now() + END;
        loop {
            let next = self.back.lock().unwrap_or_else(std::sync::PoisonError::into_inner).try_recv();
            let Some(mut between) = next.ok()? else { continue };
            if Instant::now() > until {
                return None;
            }
            if between.since.elapsed() < IDLE_CLIENT && between.clear(MESSAGE, END).await {
                // What was asked long ago may have been answered long ago, and the connection closed since.
                if between.socket.next().now_or_never().is_none() {
                    return Some(self.call(between));
                }
            }
        }
    }

    fn call(&self, connection: Between) -> Stream {
        Call::new(connection, Bytes::new(), self.home.clone()).into_stream()
    }

    /// A call on a connection that has just been greeted, by another call on it, of which `greeted` is the home.
    pub async fn after(&self, mut greeted: Greeted) -> Option<Stream> {
        let mut between = greeted.back.recv().await??;
        let is_clear = between.clear(MESSAGE, TRANSIT).await;
        is_clear.then(|| self.call(between))
    }

    /// A call on a new connection by which it is greeted.
    ///
    /// # Errors
    /// Where the other side does not speak WebSocket.
    pub async fn greet(stream: impl Duplex + 'static) -> Result<(Stream, Greeted), LinkError> {
        let alone = Self::default();
        let call = alone.over(stream).await?;
        let back = alone.back.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner);
        Ok((call, Greeted { back }))
    }

    /// A call on a new connection.
    ///
    /// # Errors
    /// Where the other side does not speak WebSocket.
    pub async fn over(&self, stream: impl Duplex + 'static) -> Result<Stream, LinkError> {
        let stream: Box<dyn Duplex> = Box::new(stream);
        let mut request = "wss://holdfast/sync".into_client_request().map_err(failed)?;
        stall::write(request.headers_mut(), stall::wanted());
        let shaken = tokio_tungstenite::client_async_with_config(request, stream, Some(config()));
        let (socket, response) = shaken.await.map_err(failed)?;
        Ok(self.call(Between::new(socket, stall::read(response.headers()))))
    }
}
