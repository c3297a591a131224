//! The sync connection through the web port: its TLS bytes travel in binary WebSocket messages.
//!
//! The pinned TLS session runs inside, so a proxy that ends the outer TLS sees no secret and no file.

use crate::websocket::{MESSAGE, config, failed};
use bytes::{Buf, Bytes};
use futures::{SinkExt, StreamExt, future::BoxFuture, ready};
use std::{
    io,
    net::SocketAddr,
    pin::Pin,
    sync::{Mutex, PoisonError},
    task::{Context, Poll},
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    sync::mpsc,
};
use tokio_tungstenite::{
    WebSocketStream, client_async_with_config,
    tungstenite::{self, Message, handshake::derive_accept_key, protocol::Role},
};

/// The path on the web port that upgrades to a sync connection.
pub const TUNNEL_PATH: &str = "/-/sync";

/// Upgraded connections that wait for the sync service's accept loop, like a socket's backlog.
pub(crate) const BACKLOG: usize = 1024;

/// A byte stream below a tunnel.
pub trait Wire: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Wire for T {}

/// Gives an HTTP connection's stream once the response `101` has been sent.
pub type Upgrade = BoxFuture<'static, io::Result<Box<dyn Wire>>>;

/// Hands connections of the web port to a [`crate::Listener`].
#[derive(Clone)]
pub struct TunnelSender(pub(crate) mpsc::Sender<(SocketAddr, Upgrade)>);

impl TunnelSender {
    /// Queues the connection of `client`, whose `Sec-WebSocket-Key` is `key`, and returns the `Sec-WebSocket-Accept`.
    /// `None` if the sync service has stopped or is overloaded.
    pub fn send(&self, client: SocketAddr, key: &[u8], upgrade: Upgrade) -> Option<String> {
        self.0.try_send((client, upgrade)).ok().map(|()| derive_accept_key(key))
    }
}

pub(crate) struct Tunnel {
    /// The mutex is never locked. It makes the tunnel `Sync`, which an upgraded connection is not.
    socket: Mutex<WebSocketStream<Box<dyn Wire>>>,
    rest: Bytes,
}

impl Tunnel {
    /// The gateway's end, after the HTTP server has answered the handshake.
    pub async fn accept(wire: Box<dyn Wire>) -> Self {
        let socket = WebSocketStream::from_raw_socket(wire, Role::Server, Some(config())).await;
        Self { socket: Mutex::new(socket), rest: Bytes::new() }
    }

    /// The client's end. `web` is the value of the `Host` header, followed by the web app's path if it has one.
    pub async fn connect(wire: Box<dyn Wire>, web: &str) -> io::Result<Self> {
        match client_async_with_config(format!("ws://{web}{TUNNEL_PATH}"), wire, Some(config())).await {
            Ok((socket, _)) => Ok(Self { socket: Mutex::new(socket), rest: Bytes::new() }),
            Err(tungstenite::Error::Http(response)) => {
                let status = response.status();
                let advice = match status.is_server_error() {
                    true => "the server is not available at the moment".to_owned(),
                    false => format!(
                        "the server is too old to sync through its web port, or a proxy does not pass on WebSocket \
                         connections to {TUNNEL_PATH}"
                    ),
                };
                Err(io::Error::other(format!("the answer was {status}: {advice}")))
            }
            Err(error) => Err(failed(error)),
        }
    }

    fn socket(&mut self) -> &mut WebSocketStream<Box<dyn Wire>> {
        self.socket.get_mut().unwrap_or_else(PoisonError::into_inner)
    }
}

impl AsyncRead for Tunnel {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.rest.is_empty() {
            let message = ready!(self.socket().poll_next_unpin(context));
            match message {
                Some(Ok(Message::Binary(bytes))) => self.rest = bytes,
                Some(Ok(Message::Ping(_) | Message::Pong(_))) => {}
                Some(Ok(Message::Text(_) | Message::Frame(_))) => {
                    return Poll::Ready(Err(io::ErrorKind::InvalidData.into()));
                }
                Some(Err(tungstenite::Error::Io(error))) => return Poll::Ready(Err(error)),
                Some(Ok(Message::Close(_)) | Err(_)) | None => {
                    return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
                }
            }
        }
        let some = self.rest.len().min(buffer.remaining());
        buffer.put_slice(&self.rest[..some]);
        self.rest.advance(some);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Tunnel {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let (some, socket) = (bytes.len().min(MESSAGE), self.socket());
        ready!(socket.poll_ready_unpin(context)).map_err(failed)?;
        socket.start_send_unpin(Message::Binary(Bytes::copy_from_slice(&bytes[..some]))).map_err(failed)?;
        Poll::Ready(Ok(some))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.socket().poll_flush_unpin(context).map_err(failed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.socket().poll_close_unpin(context).map_err(failed)
    }
}
