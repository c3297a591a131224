//! The stall timeout of a TCP connection, which both sides agree on in the WebSocket handshake.
//!
//! A relay can acknowledge packets and drop them, so the kernel's timeouts are not enough. Silence alone is no sign either: a
//! gateway is silent during a long poll or under a bandwidth limit. Each side therefore sends heartbeats during a call.
//! An older peer does not send the header, and gets neither heartbeats nor this timeout.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio_tungstenite::tungstenite::{
    handshake::server::{Callback, ErrorResponse, Request, Response},
    http::{HeaderMap, HeaderValue},
};

const HEADER: &str = "holdfast-stall-seconds";

/// A message of 16 KiB arrives in this time even at a third of the slowest supported rate.
const DEFAULT_SECONDS: u64 = 45;

/// The range keeps a peer from asking for a flood of heartbeats, or for an overflowing deadline.
const SECONDS_MIN: u64 = 2;
const SECONDS_MAX: u64 = 3600;

/// Heartbeats within one timeout, so that a late one does not end the call.
pub(crate) const HEARTBEATS: u32 = 4;

/// The same for an idle call, whose heartbeats wait behind no data.
pub(crate) const IDLE_HEARTBEATS: u32 = 2;

fn parse(seconds: &str) -> Option<Duration> {
    Some(Duration::from_secs(seconds.parse::<u64>().ok()?.clamp(SECONDS_MIN, SECONDS_MAX)))
}

/// The timeout that a client asks for.
pub(crate) fn wanted() -> Duration {
    let set = std::env::var("HF_STALL_SECONDS").ok();
    set.as_deref().and_then(parse).unwrap_or(Duration::from_secs(DEFAULT_SECONDS))
}

pub(crate) fn read(headers: &HeaderMap) -> Option<Duration> {
    parse(headers.get(HEADER)?.to_str().ok()?)
}

pub(crate) fn write(headers: &mut HeaderMap, timeout: Duration) {
    headers.insert(HEADER, HeaderValue::from(timeout.as_secs()));
}

/// Confirms a client's timeout in the handshake's response, and keeps it.
#[derive(Clone, Default)]
pub(crate) struct Agreement(pub Arc<OnceLock<Duration>>);

impl Callback for Agreement {
    fn on_request(self, request: &Request, mut response: Response) -> Result<Response, ErrorResponse> {
        if let Some(timeout) = read(request.headers()) {
            write(response.headers_mut(), *self.0.get_or_init(|| timeout));
        }
        Ok(response)
    }
}
