//! The connection between sync clients and gateways: frames on streams, a stream for each call.
//!
//! A frame is the length of a message in four bytes, little-endian, and the message. See docs/formats/sync-protocol.md.

mod call;
mod congestion;
mod connection;
mod delivery;
mod dial;
mod listener;
mod liveness;
mod path;
mod proxy;
mod quic;
mod route;
mod stall;
mod tcp;
mod tls;
mod tunnel;
mod web_tls;
mod websocket;

pub use congestion::is_loss_tolerant;
pub use connection::{Connection, Transport};
pub use dial::local_network_hint;
pub use holdfast_proto::LinkError;
pub use listener::{Arriving, Bound, Listener, Peer};
pub use path::PathStats;
pub use proxy::{Proxy, describe_proxy_refusal};
pub use route::Route;
pub use tls::{Fingerprint, Identity};
pub use tunnel::{TUNNEL_PATH, TunnelSender, Upgrade, Wire};
pub use web_tls::{CHECK_ADDRESS, ClientCertificate, describe_tls};

use bytes::{BufMut, Bytes, BytesMut};
use futures::{future::poll_fn, poll};
use holdfast_proto::{
    Message,
    sync::{Failure, Reply, failure::Code, reply},
};
use liveness::Activity;
use std::{
    io,
    pin::Pin,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};
use tokio::{
    io::{AsyncBufRead, AsyncReadExt, AsyncWriteExt, BufReader},
    time::{Instant, timeout, timeout_at},
};
use websocket::Duplex;

/// A frame's message at most: a chunk, and what is said of it; or a thousand names.
pub const FRAME_BYTES_MAX: usize = 4 << 20;

/// How long the other side may take to send a frame that it has begun, or to take one.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// Bytes a second that a frame comes in, or goes, at least: several streams share slow lines.
const BYTES_A_SECOND: u64 = 1 << 10;

/// The most bytes of earlier frames that a frame is given time for.
const BACKLOG_MAX: usize = 256 << 10;

/// How long a frame of so many bytes may take.
pub fn patience_for(bytes: usize) -> Duration {
    PATIENCE + Duration::from_secs(bytes as u64 / BYTES_A_SECOND)
}

/// How long a connection may take to be made.
const TRANSIT: Duration = Duration::from_secs(10);

static SENT: AtomicU64 = AtomicU64::new(0);
static RECEIVED: AtomicU64 = AtomicU64::new(0);

/// Bytes of all frames that this process has sent and received, without what carries them.
pub fn traffic() -> (u64, u64) {
    (SENT.load(Ordering::Relaxed), RECEIVED.load(Ordering::Relaxed))
}

/// One call: frames that go and frames that come.
pub struct Stream {
    /// Its buffer holds a frame's length and no more: bodies go around it.
    wire: BufReader<Box<dyn Duplex>>,
    /// Returns how long a frame of so many bytes must wait.
    pace: Option<Box<dyn Fn(usize) -> Duration + Send + Sync>>,
    /// The bytes of the frames that were received, and of those that were sent.
    transferred: (u64, u64),
    activity: Activity,
    /// Sent bytes that may still be in buffers. A small frame waits behind them.
    backlog: usize,
}

fn stalled() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "timed out waiting for the other side")
}

impl Stream {
    fn new(wire: impl Duplex + 'static, activity: Activity) -> Self {
        Self {
            wire: BufReader::with_capacity(size_of::<u32>(), Box::new(wire)),
            pace: None,
            transferred: (0, 0),
            activity,
            backlog: 0,
        }
    }

    /// Marks a call that mostly waits, such as a subscription. Its connection is then checked less often.
    pub fn set_idle(&mut self) {
        self.activity.set_idle();
    }

    /// Delays each frame by what `pace` returns for its size. The delay follows the frame's length, because the other
    /// side then waits for [`patience_for`] that length.
    pub fn set_pace(&mut self, pace: impl Fn(usize) -> Duration + Send + Sync + 'static) {
        self.pace = Some(Box::new(pace));
    }

    /// The bytes that this stream has received and sent.
    pub fn transferred(&self) -> (u64, u64) {
        self.transferred
    }

    fn delay_for(&self, bytes: usize) -> Option<Duration> {
        self.pace.as_ref().map(|pace| pace(bytes)).filter(|delay| !delay.is_zero())
    }

    /// Sends a frame.
    ///
    /// # Errors
    /// Where the connection fails.
    pub async fn send(&mut self, message: &impl Message) -> Result<(), LinkError> {
        let mut frame = BytesMut::with_capacity(4 + message.encoded_len());
        frame.put_u32_le(message.encoded_len() as u32);
        message.encode(&mut frame).map_err(|_| LinkError::Malformed("cannot encode a message"))?;
        let delay = self.delay_for(frame.len());
        let sent = async {
            let mut rest = &frame[..];
            if let Some(delay) = delay {
                let (length, body) = rest.split_at(size_of::<u32>());
                self.wire.write_all(length).await?;
                self.wire.flush().await?;
                tokio::time::sleep(delay).await;
                rest = body;
            }
            self.wire.write_all(rest).await?;
            self.wire.flush().await
        };
        timeout(patience_for(frame.len().max(self.backlog)), sent).await.map_err(|_| stalled())??;
        self.backlog = (self.backlog + frame.len()).min(BACKLOG_MAX);
        SENT.fetch_add(frame.len() as u64, Ordering::Relaxed);
        self.transferred.1 += frame.len() as u64;
        Ok(())
    }

    /// Sends bytes as they are, which are a part of a frame.
    ///
    /// # Errors
    /// Where the connection fails.
    pub async fn send_raw(&mut self, bytes: &[u8]) -> Result<(), LinkError> {
        self.wire.write_all(bytes).await?;
        Ok(self.wire.flush().await?)
    }

    /// Says that nothing more comes.
    ///
    /// # Errors
    /// Where the connection fails.
    pub async fn finish(&mut self) -> Result<(), LinkError> {
        Ok(timeout(PATIENCE, self.wire.shutdown()).await.map_err(|_| stalled())??)
    }

    /// Whether a frame has begun to come, or the other side has said all. It does not wait.
    ///
    /// # Errors
    /// Where the connection has failed.
    pub async fn has_news(&mut self) -> Result<bool, LinkError> {
        let news = poll!(poll_fn(|context| Pin::new(&mut self.wire).poll_fill_buf(context).map_ok(drop)));
        Ok(news?.is_ready())
    }

    /// Waits until [`Stream::has_news`] would be true. Unlike a read, it loses nothing if it is cancelled.
    ///
    /// # Errors
    /// If the connection fails.
    pub async fn readable(&mut self) -> Result<(), LinkError> {
        Ok(poll_fn(|context| Pin::new(&mut self.wire).poll_fill_buf(context).map_ok(drop)).await?)
    }

    /// The next frame; `None` where the other side has said all. It may take `patience` to begin.
    ///
    /// # Errors
    /// Where the connection fails, and what is no frame.
    pub async fn receive_within<M: Message + Default>(
        &mut self,
        patience: Duration,
    ) -> Result<Option<M>, LinkError> {
        match self.length(patience, FRAME_BYTES_MAX).await? {
            Some(length) => self.body(length).await.map(Some),
            None => Ok(None),
        }
    }

    /// The length of the next frame's message, which is at most `max` bytes and comes next; `None` where the other side
    /// has said all. It may take `patience` to begin.
    ///
    /// # Errors
    /// Where the connection fails, and what is no frame.
    pub async fn length(&mut self, patience: Duration, max: usize) -> Result<Option<usize>, LinkError> {
        let mut head = [0; 4];
        let begun = timeout(patience, self.wire.read(&mut head)).await.map_err(|_| stalled())??;
        if begun == 0 {
            return Ok(None);
        }
        timeout(PATIENCE, self.wire.read_exact(&mut head[begun..])).await.map_err(|_| stalled())??;
        let length = u32::from_le_bytes(head) as usize;
        if length <= max { Ok(Some(length)) } else { Err(LinkError::Malformed("a message is too large")) }
    }

    /// The message of a frame whose length is known. All of it comes in time, however slowly it does.
    ///
    /// # Errors
    /// As [`Stream::length`].
    pub async fn body<M: Message + Default>(&mut self, length: usize) -> Result<M, LinkError> {
        decode(self.bytes(length).await?)
    }

    /// The bytes of a frame whose length is known, for [`decode`].
    ///
    /// # Errors
    /// As [`Stream::length`].
    pub async fn bytes(&mut self, length: usize) -> Result<Bytes, LinkError> {
        if let Some(delay) = self.delay_for(length) {
            tokio::time::sleep(delay).await;
        }
        let mut body = BytesMut::with_capacity(length).limit(length);
        let until = Instant::now() + patience_for(length);
        while body.has_remaining_mut() {
            let read = timeout_at(until, self.wire.read_buf(&mut body)).await.map_err(|_| stalled())??;
            if read == 0 {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
            }
        }
        RECEIVED.fetch_add(length as u64 + 4, Ordering::Relaxed);
        self.transferred.0 += length as u64 + 4;
        Ok(body.into_inner().freeze())
    }

    /// [`Stream::receive_within`] the usual patience.
    ///
    /// # Errors
    /// As there.
    pub async fn receive<M: Message + Default>(&mut self) -> Result<Option<M>, LinkError> {
        self.receive_within(PATIENCE).await
    }

    /// The next reply, which is no failure; `None` at the end.
    ///
    /// # Errors
    /// A failure, and as [`Stream::receive`].
    pub async fn reply(&mut self, patience: Duration) -> Result<Option<reply::Reply>, LinkError> {
        match self.receive_within::<Reply>(patience).await?.map(|reply| reply.reply) {
            None => Ok(None),
            Some(None) => Err(LinkError::Malformed("the server's reply is empty")),
            Some(Some(reply::Reply::Failure(failure))) => Err(LinkError::Refused(failure)),
            Some(reply) => Ok(reply),
        }
    }
}

/// The message that a frame is.
///
/// # Errors
/// Where it is none.
pub fn decode<M: Message + Default>(body: Bytes) -> Result<M, LinkError> {
    M::decode(body).map_err(|_| LinkError::Malformed("cannot decode a message"))
}

/// A failure in words.
pub fn failure(code: Code, message: impl Into<String>) -> Failure {
    Failure { code: code.into(), message: message.into(), ..Failure::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sixteen_files_come_at_once_over_half_a_megabit_a_second() {
        let (of_each, frame) = (500_000 / 8 / 16, 1 << 20);
        assert!(patience_for(frame).as_secs() * of_each > frame as u64);
    }
}
