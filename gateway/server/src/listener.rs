//! Taking connections.

use std::{net::SocketAddr, time::Duration};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

/// How long a listener waits after it could not take a connection.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The kernel lowers this to `net.core.somaxconn`.
const BACKLOG: u32 = 65_535;

/// Unsent bytes that the kernel keeps for a connection. With its default of megabytes, a slow client seems to have stopped.
#[cfg(target_os = "linux")]
const UNSENT_BYTES: u32 = 256 << 10;

/// A listener with a long queue. The usual 128 overflow when a program opens its
/// pool, and each connection beyond them waits a second for its SYN to be sent again.
///
/// # Errors
/// Where the address is taken, or not this host's.
pub fn listen(address: SocketAddr) -> std::io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    // Accepted connections inherit it.
    #[cfg(target_os = "linux")]
    let _unsupported = socket2::SockRef::from(&socket).set_tcp_notsent_lowat(UNSENT_BYTES);
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// A connection with small answers sent at once; `None` where there is none after all.
pub async fn usable(accepted: std::io::Result<(TcpStream, SocketAddr)>) -> Option<(TcpStream, SocketAddr)> {
    use std::io::ErrorKind::{ConnectionAborted, ConnectionReset, Interrupted};
    match accepted {
        Ok((stream, address)) => stream.set_nodelay(true).is_ok().then_some((stream, address)),
        Err(error) if matches!(error.kind(), ConnectionAborted | ConnectionReset | Interrupted) => None,
        // Out of descriptors or memory, or the network's own trouble: it passes.
        Err(error) => {
            let is_full = matches!(error.raw_os_error(), Some(23 | 24));
            let hint = if is_full { ": raise the open file limit (ulimit -n)" } else { "" };
            tracing::warn!(%error, "cannot accept connections{hint}");
            tokio::time::sleep(ACCEPT_PAUSE).await;
            None
        }
    }
}
