//! One call on a WebSocket connection, as a byte stream, with its heartbeats and its stall timeout.

use crate::{
    Stream,
    liveness::Activity,
    stall::{HEARTBEATS, IDLE_HEARTBEATS},
    websocket::{Between, MESSAGE, Socket, failed},
};
use bytes::{Buf, Bytes, BytesMut};
use futures::{SinkExt, StreamExt, ready};
use std::{
    io,
    pin::Pin,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, Waker},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    sync::mpsc,
    task::AbortHandle,
    time::{Instant, Sleep, sleep},
};
use tokio_tungstenite::tungstenite::Message;

/// The state that a call shares with its heartbeat task.
struct Shared {
    /// `None` after a stall, and after the call.
    socket: Option<Socket>,
    said_all: bool,
    /// The waker of a blocked write. A heartbeat replaces its registration with the socket.
    blocked: Option<Waker>,
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

fn stalled() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "it stalled: nothing arrives from the other side")
}

impl Shared {
    fn socket(&mut self) -> io::Result<&mut Socket> {
        self.socket.as_mut().ok_or_else(stalled)
    }

    fn poll_start(
        &mut self,
        context: &mut Context<'_>,
        message: impl FnOnce() -> Message,
    ) -> Poll<io::Result<()>> {
        let socket = self.socket()?;
        ready!(socket.poll_ready_unpin(context)).map_err(failed)?;
        Poll::Ready(socket.start_send_unpin(message()).map_err(failed))
    }

    fn poll_flush(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.socket()?.poll_flush_unpin(context).map_err(failed)
    }

    /// Sends a heartbeat if the socket takes it at once. Returns whether more are due.
    fn beat(&mut self) -> bool {
        if self.said_all {
            return false;
        }
        let mut context = Context::from_waker(Waker::noop());
        if self.poll_start(&mut context, || Message::Pong(Bytes::new())).is_ready() {
            let _the_call_sees_errors = self.poll_flush(&mut context);
        }
        if let Some(writer) = self.blocked.take() {
            writer.wake();
        }
        true
    }
}

async fn send_heartbeats(shared: Arc<Mutex<Shared>>, timeout: Duration, is_idle: Arc<AtomicBool>) {
    loop {
        sleep(timeout / if is_idle.load(Ordering::Relaxed) { IDLE_HEARTBEATS } else { HEARTBEATS }).await;
        if !lock(&shared).beat() {
            return;
        }
    }
}

/// One call on a connection, which is given back when it is over.
pub(crate) struct Call {
    shared: Arc<Mutex<Shared>>,
    /// Bytes that have arrived and were not read yet.
    rest: Bytes,
    heard_all: bool,
    home: mpsc::UnboundedSender<Option<Between>>,
    stall_timeout: Option<Duration>,
    /// Runs from the first wait after the last message.
    silence: Option<Pin<Box<Sleep>>>,
    heartbeats: Option<AbortHandle>,
    is_idle: Arc<AtomicBool>,
}

impl Call {
    /// Begins a call, of which the bytes `first` have arrived.
    pub fn new(connection: Between, first: Bytes, home: mpsc::UnboundedSender<Option<Between>>) -> Self {
        let Between { socket, stall_timeout, .. } = connection;
        let shared = Arc::new(Mutex::new(Shared { socket: Some(socket), said_all: false, blocked: None }));
        let is_idle = Arc::new(AtomicBool::new(false));
        let heartbeats = stall_timeout.map(|timeout| {
            tokio::spawn(send_heartbeats(shared.clone(), timeout, is_idle.clone())).abort_handle()
        });
        Self {
            shared,
            rest: first,
            heard_all: false,
            home,
            stall_timeout,
            silence: None,
            heartbeats,
            is_idle,
        }
    }

    pub fn into_stream(self) -> Stream {
        let activity = Activity::Tcp { is_idle: self.is_idle.clone() };
        Stream::new(self, activity)
    }

    /// Is ready when the other side has been silent for too long, and closes the connection then.
    fn poll_stalled(&mut self, context: &mut Context<'_>) -> Poll<io::Error> {
        let Some(timeout) = self.stall_timeout else { return Poll::Pending };
        ready!(self.silence.get_or_insert_with(|| Box::pin(sleep(timeout))).as_mut().poll(context));
        tracing::info!(seconds = timeout.as_secs(), "sync connection stalled; closing it");
        lock(&self.shared).socket = None;
        Poll::Ready(stalled())
    }

    /// Receives one message.
    fn poll_receive(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let polled = lock(&self.shared).socket()?.poll_next_unpin(context);
        let Poll::Ready(message) = polled else { return self.poll_stalled(context).map(Err) };
        self.silence = None;
        Poll::Ready(match message {
            Some(Ok(Message::Binary(bytes))) => {
                self.heard_all = bytes.is_empty();
                self.append(bytes);
                Ok(())
            }
            Some(Ok(Message::Ping(_) | Message::Pong(_))) => Ok(()),
            Some(Ok(Message::Text(_) | Message::Frame(_))) => Err(io::ErrorKind::InvalidData.into()),
            Some(Err(error)) => Err(failed(error)),
            Some(Ok(Message::Close(_))) | None => Err(io::ErrorKind::ConnectionAborted.into()),
        })
    }

    fn append(&mut self, bytes: Bytes) {
        if self.rest.is_empty() {
            self.rest = bytes;
        } else {
            let mut joined = BytesMut::from(std::mem::take(&mut self.rest));
            joined.extend_from_slice(&bytes);
            self.rest = joined.freeze();
        }
    }

    /// Runs a write. While it is blocked, this reads a little ahead: heartbeats tell a slow reader from a stall.
    fn poll_send(
        &mut self,
        context: &mut Context<'_>,
        send: impl FnOnce(&mut Shared, &mut Context<'_>) -> Poll<io::Result<()>>,
    ) -> Poll<io::Result<()>> {
        let mut shared = lock(&self.shared);
        let polled = send(&mut shared, context);
        shared.blocked = polled.is_pending().then(|| context.waker().clone());
        drop(shared);
        while polled.is_pending() && !self.heard_all && self.rest.len() < MESSAGE {
            ready!(self.poll_receive(context))?;
        }
        polled
    }
}

impl AsyncRead for Call {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.rest.is_empty() && !self.heard_all {
            ready!(self.poll_receive(context))?;
        }
        let some = self.rest.len().min(buffer.remaining());
        buffer.put_slice(&self.rest[..some]);
        self.rest.advance(some);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Call {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let some = bytes.len().min(MESSAGE);
        if some == 0 {
            return Poll::Ready(Ok(0));
        }
        let message = || Message::Binary(Bytes::copy_from_slice(&bytes[..some]));
        self.poll_send(context, |shared, context| shared.poll_start(context, message)).map_ok(|()| some)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_send(context, |shared, context| shared.poll_flush(context))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_send(context, |shared, context| {
            if !shared.said_all {
                ready!(shared.poll_start(context, || Message::Binary(Bytes::new())))?;
                shared.said_all = true;
            }
            shared.poll_flush(context)
        })
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        if let Some(heartbeats) = &self.heartbeats {
            heartbeats.abort();
        }
        let mut shared = lock(&self.shared);
        let (said_all, heard_all, stall_timeout) = (shared.said_all, self.heard_all, self.stall_timeout);
        let socket = shared.socket.take().filter(|_| said_all);
        // Where nobody takes it back it is closed; whoever waits for it hears of it.
        let back = socket.map(|socket| Between { socket, stall_timeout, heard_all, since: Instant::now() });
        let _closed = self.home.send(back);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::websocket::{Duplex, config};
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex},
        time::timeout,
    };
    use tokio_tungstenite::tungstenite::protocol::Role;

    const STALL: Duration = Duration::from_millis(600);

    async fn call(wire: DuplexStream, role: Role, stall_timeout: Option<Duration>) -> Call {
        let wire: Box<dyn Duplex> = Box::new(wire);
        let socket = Socket::from_raw_socket(wire, role, Some(config())).await;
        Call::new(Between::new(socket, stall_timeout), Bytes::new(), mpsc::unbounded_channel().0)
    }

    #[tokio::test]
    async fn a_silent_read_and_a_blocked_write_time_out() {
        for is_write in [false, true] {
            let (near, _silent) = duplex(1024);
            let mut call = call(near, Role::Client, Some(STALL)).await;
            let result = match is_write {
                true => call.write_all(&vec![7; 1 << 20]).await,
                false => call.read_u8().await.map(drop),
            };
            assert_eq!(result.map_err(|error| error.kind()), Err(io::ErrorKind::TimedOut));
        }
    }

    #[tokio::test]
    async fn a_peer_that_pauses_for_longer_than_the_timeout_is_waited_for() {
        let (near, far) = duplex(1024);
        let mut client = call(near, Role::Client, Some(STALL)).await;
        let mut server = call(far, Role::Server, Some(STALL)).await;
        let sent = vec![7; 200_000];
        let asking = async {
            client.write_all(&sent).await?;
            client.shutdown().await?;
            let mut answer = String::new();
            client.read_to_string(&mut answer).await.map(|_| answer)
        };
        let answering = async {
            server.write_all(b"early, ").await?;
            server.flush().await?;
            sleep(2 * STALL).await;
            let mut received = Vec::new();
            server.read_to_end(&mut received).await?;
            sleep(2 * STALL).await;
            server.write_all(b"late").await?;
            server.shutdown().await.map(|()| received)
        };
        let (answer, received) = tokio::try_join!(asking, answering).expect("no side times out");
        assert_eq!(answer, "early, late");
        assert!(received == sent);
    }

    #[tokio::test]
    async fn an_older_peer_gets_no_heartbeats_and_no_timeout() {
        let (near, mut far) = duplex(1024);
        let mut call = call(near, Role::Server, None).await;
        let (read, heard) = tokio::join!(timeout(STALL, call.read_u8()), timeout(STALL, far.read_u8()));
        assert!(read.is_err() && heard.is_err());
    }
}
