//! Opens the byte stream below a sync connection's TLS: to the sync port or the web port, directly or through a proxy.

use crate::{
    LinkError, TRANSIT,
    congestion::tune_tcp,
    proxy::Via,
    tunnel::Tunnel,
    web_tls,
    websocket::{Duplex, prepare},
};
use futures::{StreamExt, stream::FuturesUnordered};
use std::{
    fmt, io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};
use tokio::{
    net::{TcpStream, lookup_host},
    time::{Instant, sleep, timeout},
};
use tokio_tungstenite::tungstenite::http::Uri;

/// How long an address of several is waited for until the next one is tried beside it (RFC 8305, 5).
pub(crate) const NEXT_ADDRESS: Duration = Duration::from_millis(250);

/// Addresses that are tried.
const ADDRESSES: usize = 8;

/// Long enough for a resolver to give up on two name servers and ask a third.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(20);

/// The addresses of HOST:PORT.
pub(crate) async fn resolve(address: &str) -> Result<Vec<SocketAddr>, LinkError> {
    let found = timeout(LOOKUP_TIMEOUT, lookup_host(address)).await;
    match found.unwrap_or_else(|late| Err(late.into())) {
        Ok(found) => Ok(found.take(ADDRESSES).collect()),
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
            Err(LinkError::BadAddress(address.to_owned()))
        }
        // The network is away, perhaps, and who knows names with it.
        Err(error) => {
            tracing::debug!(%error, address, "DNS lookup failed");
            let text =
                format!("cannot find {address} in DNS: check the host name and your network connection");
            Err(LinkError::Io(io::Error::new(error.kind(), text)))
        }
    }
}

async fn connect_after(delay: Duration, to: SocketAddr) -> io::Result<TcpStream> {
    if !delay.is_zero() {
        sleep(delay).await;
    }
    let began = Instant::now();
    let socket = TcpStream::connect(to).await?;
    tune_tcp(&socket, began.elapsed());
    prepare(&socket)?;
    Ok(socket)
}

/// The scheme, host and port of a server or a proxy.
#[derive(Clone)]
pub(crate) struct Origin {
    pub uri: Uri,
    host: String,
    port: u16,
    is_https: bool,
    certificate: Option<web_tls::ClientCertificate>,
}

impl Origin {
    pub fn parse(url: &str) -> Result<Self, LinkError> {
        url.parse::<Uri>().ok().and_then(Self::from_uri).ok_or_else(|| LinkError::BadAddress(url.to_owned()))
    }

    pub fn with_certificate(self, certificate: Option<web_tls::ClientCertificate>) -> Self {
        Self { certificate, ..self }
    }

    pub fn from_uri(uri: Uri) -> Option<Self> {
        let (is_https, default_port) = match uri.scheme_str()? {
            "https" => (true, 443),
            "http" => (false, 80),
            _ => return None,
        };
        let host = uri.host().filter(|host| !host.is_empty())?.to_owned();
        Some(Self { host, port: uri.port_u16().unwrap_or(default_port), is_https, uri, certificate: None })
    }

    /// HOST:PORT
    pub fn address(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }

    /// The value of a `Host` header, which has a port only if the URL has one.
    fn authority(&self) -> String {
        if self.uri.port_u16().is_some() { self.address() } else { self.host.clone() }
    }

    /// The host without the brackets of an IPv6 address.
    fn name(&self) -> &str {
        self.host.trim_matches(['[', ']'])
    }

    pub fn is_loopback(&self) -> bool {
        self.host.eq_ignore_ascii_case("localhost")
            || self.name().parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
    }

    /// Connects to the first of the host's addresses that answers.
    pub async fn connect(&self) -> io::Result<TcpStream> {
        let addresses = match resolve(&self.address()).await {
            Ok(addresses) => addresses,
            Err(LinkError::Io(error)) => return Err(error),
            Err(error) => return Err(io::Error::other(error.to_string())),
        };
        let mut attempts = FuturesUnordered::new();
        attempts.extend((0u32..).zip(addresses).map(|(number, to)| connect_after(NEXT_ADDRESS * number, to)));
        let mut failed = io::Error::from(io::ErrorKind::AddrNotAvailable);
        while let Some(attempt) = attempts.next().await {
            match attempt {
                Ok(socket) => return Ok(socket),
                Err(error) => failed = error,
            }
        }
        Err(failed)
    }

    /// Adds TLS with the system's trusted certificates, if the scheme asks for it.
    pub async fn secure(&self, stream: Box<dyn Duplex>) -> io::Result<Box<dyn Duplex>> {
        match self.is_https {
            true => web_tls::connect(self.name(), &self.to_string(), self.certificate.as_ref(), stream).await,
            false => Ok(stream),
        }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", if self.is_https { "https" } else { "http" }, self.authority())
    }
}

/// What follows the text of a failed connection. macOS reports a missing permission for the local network as a missing route.
pub fn local_network_hint(kind: io::ErrorKind) -> &'static str {
    match cfg!(target_os = "macos") && kind == io::ErrorKind::HostUnreachable {
        true => {
            ". If the server is on your local network, macOS may be blocking it: allow hf, or your terminal, in System \
             Settings > Privacy & Security > Local Network"
        }
        false => "",
    }
}

/// One way to reach a gateway over TCP.
#[derive(Clone)]
pub(crate) enum Dial {
    Sync(SocketAddr),
    ProxiedSync(Origin, Via),
    Web(Origin, Option<Via>),
}

impl fmt::Display for Dial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sync(to) => write!(f, "{to} (TCP)"),
            Self::ProxiedSync(to, _) => write!(f, "{} (through the proxy)", to.address()),
            Self::Web(to, None) => write!(f, "{to} (web port)"),
            Self::Web(to, Some(_)) => write!(f, "{to} (web port, through the proxy)"),
        }
    }
}

impl Dial {
    /// The time for connecting and for all handshakes. Proxies and the web port add round trips.
    pub fn timeout(&self) -> Duration {
        match self {
            Self::Sync(_) => TRANSIT,
            Self::ProxiedSync(..) | Self::Web(..) => 2 * TRANSIT,
        }
    }

    pub async fn open(&self) -> io::Result<Box<dyn Duplex>> {
        self.try_open().await.map_err(|error| {
            let hint = local_network_hint(error.kind());
            io::Error::new(error.kind(), format!("{self}: {error}{hint}"))
        })
    }

    async fn try_open(&self) -> io::Result<Box<dyn Duplex>> {
        let stream: Box<dyn Duplex> = match self {
            Self::Sync(to) => Box::new(connect_after(Duration::ZERO, *to).await?),
            Self::Web(to, None) => Box::new(to.connect().await?),
            Self::ProxiedSync(to, via) | Self::Web(to, Some(via)) => via.connect(to).await?,
        };
        let Self::Web(to, _) = self else { return Ok(stream) };
        let stream = to.secure(stream).await?;
        let web = to.authority() + to.uri.path().trim_end_matches('/');
        let tunnel = Tunnel::connect(Box::new(stream), &web).await?;
        Ok(Box::new(tunnel))
    }
}
