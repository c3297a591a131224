//! Separates the idle timeout of an HTTP/1 connection from the time limit for a request's headers.
//!
//! hyper runs one timer from the end of a response to the end of the next request's headers. [`HeadTimer`] starts it with the
//! idle timeout, and restarts it with the header timeout when the first byte of the request arrives.

use hyper::rt::{Sleep, Timer};
use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
    time::{Duration, Instant},
};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The default of `idle_timeout`. A load balancer must close first, and most do so after 60 or 90 seconds.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(120);

/// The timer of one connection. Give hyper the idle timeout as its `header_read_timeout`.
pub struct HeadTimer {
    header_timeout: Duration,
    /// Whether the next wait is an idle one. The first is not, unless the peer may open connections ahead of need.
    may_idle: AtomicBool,
    received: Arc<AtomicBool>,
}

impl HeadTimer {
    /// The timer, and the stream that tells it when bytes arrive.
    pub fn over<I>(stream: I, header_timeout: Duration, may_begin_idle: bool) -> (Self, Watched<I>) {
        let received = Arc::<AtomicBool>::default();
        let watched = Watched { stream, received: received.clone() };
        (Self { header_timeout, may_idle: may_begin_idle.into(), received }, watched)
    }
}

impl Timer for HeadTimer {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Sleep>> {
        self.sleep_until(Instant::now() + duration)
    }

    fn sleep_until(&self, idle_until: Instant) -> Pin<Box<dyn Sleep>> {
        self.received.store(false, Ordering::Relaxed);
        let is_idle = self.may_idle.swap(true, Ordering::Relaxed);
        let deadline = if is_idle { idle_until } else { Instant::now() + self.header_timeout };
        Box::pin(HeadSleep {
            sleep: Box::pin(tokio::time::sleep_until(deadline.into())),
            header_timeout: self.header_timeout,
            idle_until_set: is_idle.then(|| self.received.clone()),
        })
    }
}

struct HeadSleep {
    sleep: Pin<Box<tokio::time::Sleep>>,
    header_timeout: Duration,
    /// `None` once the header timeout runs.
    idle_until_set: Option<Arc<AtomicBool>>,
}

impl Sleep for HeadSleep {}

impl Future for HeadSleep {
    type Output = ();

    // hyper polls this after each read that leaves the headers incomplete.
    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        if self.idle_until_set.take_if(|received| received.load(Ordering::Relaxed)).is_some() {
            let deadline = Instant::now() + self.header_timeout;
            self.sleep.as_mut().reset(deadline.into());
        }
        self.sleep.as_mut().poll(context)
    }
}

/// A stream that notes when it has received bytes.
pub struct Watched<I> {
    stream: I,
    received: Arc<AtomicBool>,
}

impl<I: AsyncRead + Unpin> AsyncRead for Watched<I> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let polled = Pin::new(&mut self.stream).poll_read(context, buffer);
        if buffer.filled().len() > before {
            self.received.store(true, Ordering::Relaxed);
        }
        polled
    }
}

impl<I: AsyncWrite + Unpin> AsyncWrite for Watched<I> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
