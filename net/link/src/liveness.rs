//! Notices a dead QUIC connection: soon while calls run, and cheaply while only a subscription is open.
//!
//! QUIC's own keep-alive interval and idle timeout are fixed in the handshake, so each side sends probes instead.
//! See "Liveness" in docs/formats/sync-protocol.md.

use bytes::Bytes;
use quinn::{Connection, VarInt};
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::watch,
    task::AbortHandle,
    time::{Instant, sleep, sleep_until, timeout, timeout_at},
};

/// Silence after which the peer is probed. An older peer sends its keep-alives sooner.
const SILENCE: Duration = Duration::from_secs(4);

/// The connection is closed when this many probes, this far apart, have no answer.
const PROBES: u32 = 3;
const PROBE_PAUSE: Duration = Duration::from_secs(2);

/// The longest pause between a client's probes of a quiet connection. Many NATs forget a UDP flow after 30 s.
const QUIET_PAUSE_MAX: Duration = Duration::from_secs(28);

/// The gateway's pause is shorter, so a client normally only acknowledges.
const GATEWAY_PAUSE: Duration = Duration::from_secs(25);

/// A gateway sends its probes in batches this far apart. Waking up costs it several times as much as a probe.
const BATCH_PERIOD: Duration = Duration::from_millis(500);

/// Datagrams of a call or two, such as a daemon's periodic check for changes.
const BRIEF_USE: u64 = 8;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    Client,
    /// Leaves it to QUIC's idle timeout to close a quiet connection.
    Gateway,
}

impl Side {
    /// When a timer for `wanted` fires. A gateway's fire in batches.
    fn due(self, wanted: Instant) -> Instant {
        match self {
            Self::Client => wanted,
            Self::Gateway => holdfast_net_timers::round_up(wanted, BATCH_PERIOD),
        }
    }
}

/// The open streams of a connection.
#[derive(Default)]
struct Streams {
    calls: usize,
    idle: usize,
}

impl Streams {
    fn is_quiet(&self) -> bool {
        self.calls == 0 && self.idle > 0
    }
}

/// Watches one connection. Its task would keep the connection open, so it ends with the last handle.
pub(crate) struct Monitor {
    streams: watch::Sender<Streams>,
    task: AbortHandle,
}

impl Monitor {
    pub fn start(connection: &Connection, side: Side) -> Arc<Self> {
        let (streams, receiver) = watch::channel(Streams::default());
        let task = tokio::spawn(close_when_dead(connection.clone(), receiver, side)).abort_handle();
        Arc::new(Self { streams, task })
    }

    pub fn open_streams(&self) -> usize {
        let streams = self.streams.borrow();
        streams.calls + streams.idle
    }

    pub fn begin_call(self: &Arc<Self>) -> Activity {
        self.streams.send_modify(|streams| streams.calls += 1);
        Activity::Quic { monitor: self.clone(), is_idle: false }
    }
}

impl Drop for Monitor {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Tells a stream's transport whether the stream is idle.
pub(crate) enum Activity {
    Quic { monitor: Arc<Monitor>, is_idle: bool },
    Tcp { is_idle: Arc<AtomicBool> },
}

impl Activity {
    pub fn set_idle(&mut self) {
        match self {
            Self::Quic { is_idle: true, .. } => {}
            Self::Quic { monitor, is_idle } => {
                *is_idle = true;
                monitor.streams.send_modify(|streams| {
                    streams.calls -= 1;
                    streams.idle += 1;
                });
            }
            Self::Tcp { is_idle } => is_idle.store(true, Ordering::Relaxed),
        }
    }
}

impl Drop for Activity {
    fn drop(&mut self) {
        match self {
            Self::Quic { monitor, is_idle: true } => monitor.streams.send_modify(|streams| streams.idle -= 1),
            Self::Quic { monitor, is_idle: false } => {
                monitor.streams.send_modify(|streams| streams.calls -= 1)
            }
            Self::Tcp { .. } => {}
        }
    }
}

fn received(connection: &Connection) -> u64 {
    connection.stats().udp_rx.datagrams
}

async fn close_when_dead(connection: Connection, mut streams: watch::Receiver<Streams>, side: Side) {
    let mut pause = SILENCE;
    loop {
        let (began, before) = (Instant::now(), received(&connection));
        sleep_until(side.due(began + SILENCE)).await;
        let is_quiet = streams.borrow_and_update().is_quiet();
        if !is_quiet || received(&connection) - before > BRIEF_USE {
            pause = SILENCE;
        }
        let is_alive = if is_quiet {
            tokio::select! {
                changed = streams.changed() => changed.is_ok(),
                () = probe_until_dead(&connection, began, &mut pause), if side == Side::Client => false,
                () = keep_alive(&connection, began), if side == Side::Gateway => false,
            }
        } else {
            received(&connection) != before || answers(&connection).await
        };
        if !is_alive {
            tracing::debug!(peer = %connection.remote_address(), "sync connection is silent; closing it");
            return connection.close(VarInt::from_u32(0), b"timed out");
        }
    }
}

/// The pause doubles, so a connection that was just in use is checked sooner. A probe from the gateway replaces the client's.
async fn probe_until_dead(connection: &Connection, used: Instant, pause: &mut Duration) {
    // The gateway's probes from while calls were running are stale.
    while let Ok(Ok(_)) = timeout(Duration::ZERO, connection.read_datagram()).await {}
    let mut due = (Instant::now() + *pause).min(used + QUIET_PAUSE_MAX);
    loop {
        let was_probed = matches!(timeout_at(due, connection.read_datagram()).await, Ok(Ok(_)));
        *pause = (*pause * 2).min(QUIET_PAUSE_MAX);
        due = Instant::now() + *pause;
        if !was_probed && !answers(connection).await {
            return;
        }
    }
}

/// The client's acknowledgements keep its NAT's mapping.
async fn keep_alive(connection: &Connection, used: Instant) {
    let mut due = used;
    loop {
        due = Side::Gateway.due((due + GATEWAY_PAUSE).max(Instant::now()));
        sleep_until(due).await;
        send_probe(connection);
    }
}

/// The peer's QUIC acknowledges a datagram, whether or not anything reads it there.
fn send_probe(connection: &Connection) {
    let _has_closed = connection.send_datagram(Bytes::from_static(&[0])).is_err();
}

async fn answers(connection: &Connection) -> bool {
    let before = received(connection);
    for _ in 0..PROBES {
        send_probe(connection);
        sleep(PROBE_PAUSE.max(connection.rtt())).await;
        if received(connection) != before {
            return true;
        }
    }
    false
}
