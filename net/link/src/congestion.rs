//! Congestion control of sync connections.
//!
//! CUBIC takes every loss for congestion, and leaves a long path with random loss almost idle. quinn's BBR is no remedy: it takes
//! rate samples from single packets, never lowers its estimate, and its pacing rate is not used. The default therefore runs CUBIC
//! beside a [`DeliveryModel`], and uses the larger window. CUBIC covers local paths, and queues that other flows keep full.

use crate::delivery::DeliveryModel;
use quinn::congestion::{BbrConfig, Controller, ControllerFactory, CubicConfig};
use quinn_proto::RttEstimator;
use std::{
    any::Any,
    sync::{Arc, LazyLock},
    time::{Duration, Instant},
};
use tokio::net::TcpStream;

/// From this round-trip time on, TCP uses BBR. On shorter paths its pacing costs CPU and gains little.
const TCP_BBR_RTT: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Algorithm {
    Hybrid,
    Cubic,
    Bbr,
}

static ALGORITHM: LazyLock<Algorithm> =
    LazyLock::new(|| match std::env::var("HF_CONGESTION").unwrap_or_default().as_str() {
        "" | "hybrid" => Algorithm::Hybrid,
        "cubic" => Algorithm::Cubic,
        "bbr" => Algorithm::Bbr,
        other => {
            tracing::warn!(value = ?other, "HF_CONGESTION must be hybrid, cubic or bbr; using hybrid");
            Algorithm::Hybrid
        }
    });

/// Whether this process keeps its sending rate over QUIC under random loss.
pub fn is_loss_tolerant() -> bool {
    *ALGORITHM != Algorithm::Cubic
}

pub(crate) fn quic_controller() -> Arc<dyn ControllerFactory + Send + Sync> {
    match *ALGORITHM {
        Algorithm::Hybrid => Arc::new(HybridFactory),
        Algorithm::Cubic => Arc::new(CubicConfig::default()),
        Algorithm::Bbr => Arc::new(BbrConfig::default()),
    }
}

/// Asks the kernel for BBR on a long path. `handshake` is the duration of an exchange that took at least one round trip.
pub(crate) fn tune_tcp(socket: &TcpStream, handshake: Duration) {
    if handshake >= TCP_BBR_RTT && is_loss_tolerant() {
        use_bbr(socket);
    }
}

#[cfg(target_os = "linux")]
fn use_bbr(socket: &TcpStream) {
    if let Err(error) = socket2::SockRef::from(socket).set_tcp_congestion(b"bbr") {
        tracing::debug!(%error, "BBR is not available; TCP keeps the system's congestion control");
    }
}

#[cfg(not(target_os = "linux"))]
fn use_bbr(_socket: &TcpStream) {}

struct HybridFactory;

impl ControllerFactory for HybridFactory {
    fn build(self: Arc<Self>, now: Instant, current_mtu: u16) -> Box<dyn Controller> {
        let cubic = Arc::new(CubicConfig::default()).build(now, current_mtu);
        Box::new(Hybrid { cubic, model: DeliveryModel::new(now) })
    }
}

struct Hybrid {
    cubic: Box<dyn Controller>,
    model: DeliveryModel,
}

impl Controller for Hybrid {
    fn on_sent(&mut self, now: Instant, bytes: u64, last_packet_number: u64) {
        self.cubic.on_sent(now, bytes, last_packet_number);
    }

    fn on_ack(&mut self, now: Instant, sent: Instant, bytes: u64, app_limited: bool, rtt: &RttEstimator) {
        self.cubic.on_ack(now, sent, bytes, app_limited, rtt);
        self.model.on_ack(now, sent, bytes);
    }

    fn on_end_acks(&mut self, now: Instant, in_flight: u64, app_limited: bool, largest_acked: Option<u64>) {
        self.cubic.on_end_acks(now, in_flight, app_limited, largest_acked);
        self.model.on_end_acks(now, app_limited);
    }

    fn on_congestion_event(&mut self, now: Instant, sent: Instant, is_persistent: bool, lost_bytes: u64) {
        self.cubic.on_congestion_event(now, sent, is_persistent, lost_bytes);
        if is_persistent {
            // After an outage the path may be another one.
            self.model = DeliveryModel::new(now);
        } else if lost_bytes == 0 {
            // An ECN mark is never random.
            self.model.on_congestion(now, sent);
        } else {
            self.model.on_loss(now, sent, lost_bytes);
        }
    }

    fn on_mtu_update(&mut self, new_mtu: u16) {
        self.cubic.on_mtu_update(new_mtu);
    }

    fn window(&self) -> u64 {
        self.cubic.window().max(self.model.window())
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(Self { cubic: self.cubic.clone_box(), model: self.model.clone() })
    }

    fn initial_window(&self) -> u64 {
        self.cubic.initial_window()
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}
