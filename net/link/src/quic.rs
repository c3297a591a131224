//! QUIC: one connection, a stream for each call, and the connection goes on where a laptop changes networks.

use crate::{Fingerprint, Identity, LinkError, Stream, TRANSIT, congestion, liveness::Monitor, tls::Pinned};
use aws_lc_rs::hmac;
use holdfast_core::limits::DATAGRAM_BYTES_MAX;
use quinn::{
    ClientConfig, Endpoint, EndpointConfig, MtuDiscoveryConfig, ServerConfig, TransportConfig, VarInt,
    crypto::rustls::{QuicClientConfig, QuicServerConfig},
};
use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    sync::Arc,
    time::Duration,
};
use tokio::time::timeout;

/// Bytes in flight in one stream. A lost packet holds the window for a second round trip, so a lossy path needs twice its
/// bandwidth-delay product. The rest of the connection's window keeps other calls going while one stream is not read.
const STREAM_WINDOW: u32 = 12 << 20;

/// Bytes in flight in one connection, which bounds its memory.
const WINDOW: u32 = 16 << 20;

/// Bytes on their way from whoever has not said who it is.
const STRANGE_WINDOW: u32 = 64 << 10;

/// Calls that a client has going on at once: one waits for news of each directory that a device syncs.
const CALLS_MAX: u32 = 2048;

/// Calls of whoever has not said who it is.
const STRANGE_CALLS_MAX: u32 = 64;

/// Bytes of the socket's buffers, as far as the system allows.
const SOCKET: usize = 4 << 20;

/// Ends a quiet connection whose client has stopped answering. [`Monitor`] ends any other dead connection sooner.
const IDLE: Duration = Duration::from_secs(60);

/// Room for the [`Monitor`]'s probes. The oldest are dropped.
const PROBE_BUFFER_BYTES: usize = 128;

/// The assumed round-trip time before the first sample. A lost handshake packet is sent again after three times this, which
/// must be before the client falls back to TCP.
const INITIAL_RTT: Duration = Duration::from_millis(100);

fn transport(calls: u32, window: u32) -> Arc<TransportConfig> {
    let (mut config, mut datagrams) = (TransportConfig::default(), MtuDiscoveryConfig::default());
    datagrams.upper_bound(DATAGRAM_BYTES_MAX);
    config
        .congestion_controller_factory(congestion::quic_controller())
        .initial_rtt(INITIAL_RTT)
        .mtu_discovery_config(Some(datagrams))
        .stream_receive_window(VarInt::from_u32(STREAM_WINDOW))
        .receive_window(VarInt::from_u32(window))
        .send_window(u64::from(WINDOW))
        .max_concurrent_uni_streams(VarInt::from_u32(0))
        .max_concurrent_bidi_streams(VarInt::from_u32(calls))
        .datagram_receive_buffer_size(Some(PROBE_BUFFER_BYTES))
        .max_idle_timeout(IDLE.try_into().ok());
    Arc::new(config)
}

fn endpoint(
    socket: UdpSocket,
    server: Option<ServerConfig>,
    mut config: EndpointConfig,
) -> io::Result<Endpoint> {
    let with_buffers = socket2::SockRef::from(&socket);
    // The system may give less: then more is lost, and sent again.
    let _less = with_buffers.set_recv_buffer_size(SOCKET);
    let _less = with_buffers.set_send_buffer_size(SOCKET);
    config.max_udp_payload_size(DATAGRAM_BYTES_MAX).map_err(io::Error::other)?;
    Endpoint::new(config, server, socket, Arc::new(quinn::TokioRuntime))
}

/// Connects to a gateway whose certificate is `known`, or has never been seen.
///
/// # Errors
/// Where nobody answers there, or another than is known.
pub(crate) async fn connect(
    to: SocketAddr,
    known: Option<Fingerprint>,
) -> Result<(quinn::Connection, Fingerprint), LinkError> {
    let any: SocketAddr = match to {
        SocketAddr::V4(_) => (Ipv4Addr::UNSPECIFIED, 0).into(),
        SocketAddr::V6(_) => (Ipv6Addr::UNSPECIFIED, 0).into(),
    };
    let pinned = Pinned::new(known);
    let crypto = QuicClientConfig::try_from(pinned.client(crate::tls::PROTOCOL)?);
    let mut config = ClientConfig::new(Arc::new(crypto.map_err(|error| LinkError::Tls(error.to_string()))?));
    config.transport_config(transport(0, WINDOW));
    let connecting = endpoint(UdpSocket::bind(any)?, None, EndpointConfig::default())?
        .connect_with(config, to, "holdfast");
    let connecting = connecting.map_err(io::Error::other)?;
    let connected = timeout(TRANSIT, connecting).await.map_err(|_| late(to))?;
    let failed = |error: quinn::ConnectionError| io::Error::other(format!("{to} (UDP): {error}"));
    let connection = connected.map_err(|error| pinned.explain(failed(error)))?;
    let shown = pinned.shown.get().copied();
    shown.map(|shown| (connection, shown)).ok_or(LinkError::Malformed("the server sent no certificate"))
}

pub(crate) fn late(to: SocketAddr) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("no answer from {to} (UDP)"))
}

pub(crate) async fn stream(
    connection: &quinn::Connection,
    monitor: &Arc<Monitor>,
) -> Result<Stream, LinkError> {
    let activity = monitor.begin_call();
    let opened = timeout(crate::PATIENCE, connection.open_bi()).await.map_err(|_| crate::stalled())?;
    let (sink, source) = opened.map_err(io::Error::from)?;
    Ok(Stream::new(tokio::io::join(source, sink), activity))
}

/// Listens on a socket, which is bound.
///
/// # Errors
/// Where the identity is damaged.
pub(crate) fn listen(socket: UdpSocket, identity: &Identity) -> Result<Endpoint, LinkError> {
    let crypto = QuicServerConfig::try_from(identity.server(crate::tls::PROTOCOL)?);
    let crypto = crypto.map_err(|error| LinkError::Tls(error.to_string()))?;
    let mut config = ServerConfig::with_crypto(Arc::new(crypto));
    config.transport_config(transport(STRANGE_CALLS_MAX, STRANGE_WINDOW)).migration(true);
    // A gateway that was started again tells whoever still speaks to the one before: all of a cluster have this key.
    let secret = blake3::derive_key("holdfast 2026-11 QUIC stateless reset", &identity.key);
    let reset = hmac::Key::new(hmac::HMAC_SHA256, &secret);
    Ok(endpoint(socket, Some(config), EndpointConfig::new(Arc::new(reset)))?)
}

/// Raises a known client's limit of streams once it uses half of the first limit. quinn allocates for every allowed stream,
/// so an idle device would otherwise cost several times the memory.
pub(crate) fn allow_streams(connection: &quinn::Connection, open: usize) {
    if open >= STRANGE_CALLS_MAX as usize / 2 {
        connection.set_max_concurrent_bi_streams(VarInt::from_u32(CALLS_MAX));
    }
}

/// Gives a known client the full window.
pub(crate) fn trust(connection: &quinn::Connection) {
    connection.set_receive_window(VarInt::from_u32(WINDOW));
}

/// Shakes hands with a client.
///
/// # Errors
/// Where it does not come through with it.
pub(crate) async fn shake(incoming: quinn::Incoming) -> Result<quinn::Connection, LinkError> {
    let connection = timeout(TRANSIT, incoming).await;
    let connection = connection.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?;
    Ok(connection.map_err(io::Error::from)?)
}
