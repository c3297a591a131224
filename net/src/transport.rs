//! How connections are made: TLS over TCP, or QUIC. What is said on them is the same.
//!
//! A connection is a pair of byte streams, one each way, between two hosts that know who they are. docs/adr/0005 has the
//! measurements by which TCP is the default.

use crate::{Caller, Target, Tls};
use futures::future::BoxFuture;
use socket2::{SockRef, TcpKeepalive};
use std::{io, net::SocketAddr, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncWrite, BufReader},
    net::{TcpListener, TcpStream},
    time::timeout,
};

pub(crate) mod quic;

pub use quic::Quic;

/// How long a handshake may take.
pub(crate) const HANDSHAKE: Duration = Duration::from_secs(5);

/// What comes in.
pub type Source = Box<dyn AsyncRead + Send + Unpin>;

/// What goes out.
pub type Sink = Box<dyn AsyncWrite + Send + Unpin>;

/// A connection that somebody made, once it is known who.
pub type Arrival = BoxFuture<'static, io::Result<(Source, Sink, Caller)>>;

/// A way of connecting hosts.
pub trait Transport: Send + Sync + 'static {
    /// Connects to the host that `target` names. [`crate::Remote`] resolves names and calls this for each address.
    fn dial<'a>(
        &'a self,
        tls: &'a Tls,
        target: Target,
        address: &'a str,
    ) -> BoxFuture<'a, Result<(Source, Sink), String>>;

    /// Listens for others.
    fn listen<'a>(
        &'a self,
        address: SocketAddr,
        tls: &'a Tls,
    ) -> BoxFuture<'a, io::Result<Box<dyn Acceptor>>>;
}

/// A bound listener.
pub trait Acceptor: Send + Sync + 'static {
    /// The next connection and where it comes from. Its handshake is carried out by whoever awaits it.
    fn accept(&self) -> BoxFuture<'_, io::Result<(SocketAddr, Arrival)>>;

    /// # Errors
    /// Where the system does not tell.
    fn address(&self) -> io::Result<SocketAddr>;
}

/// A host that does not take what it was sent for so long is gone, or the way to it: another connection is made. The system by
/// itself sends again ever more rarely, and would find out long after the way is there again.
const GONE_AFTER: Duration = Duration::from_secs(20);

fn prepare(stream: &TcpStream) -> io::Result<()> {
    let keepalive =
        TcpKeepalive::new().with_time(GONE_AFTER / 2).with_interval(GONE_AFTER / 4).with_retries(2);
    let socket = SockRef::from(stream);
    socket.set_tcp_keepalive(&keepalive)?;
    #[cfg(target_os = "linux")]
    socket.set_tcp_user_timeout(Some(GONE_AFTER))?;
    stream.set_nodelay(true)
}

/// The TLS library reads a few KiB at a time. This buffer turns that into few system calls.
fn buffered(stream: TcpStream) -> BufReader<TcpStream> {
    BufReader::with_capacity(128 << 10, stream)
}

/// Encrypted bytes that a connection gathers for one system call. The TLS library's default is 64 KiB. Each write also ends
/// in a short packet and wakes the peer. Only a connection that is sending holds this memory.
const WRITE_BYTES: usize = 256 << 10;

pub(crate) const FOREIGN: &str = "its certificate was not issued by this cluster, or one side has an identity from before \"holdfast cluster rotate-keys\"";

/// Explains a failed connection or TLS handshake to an operator.
pub(crate) fn explain(error: &io::Error) -> String {
    use rustls::CertificateError::{
        BadSignature, Expired, ExpiredContext, NotValidForName, NotValidForNameContext, NotValidYet,
        NotValidYetContext, UnknownIssuer,
    };
    if error.kind() == io::ErrorKind::ConnectionRefused {
        return "connection refused: check that Holdfast is running there".to_owned();
    }
    let text = match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
        Some(rustls::Error::General(text)) => text.as_str(),
        Some(rustls::Error::InvalidCertificate(UnknownIssuer | BadSignature)) => FOREIGN,
        Some(rustls::Error::InvalidCertificate(
            Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. },
        )) => "its certificate has expired or is not valid yet: check the clocks of both hosts",
        Some(rustls::Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. })) => {
            "its certificate is for another host or role: check the address"
        }
        Some(rustls::Error::AlertReceived(rustls::AlertDescription::CertificateExpired)) => {
            "it rejects this host's certificate as expired or not valid yet: check the clocks of both hosts, and upgrade it"
        }
        Some(rustls::Error::InvalidMessage(_)) => "the response is not TLS: check the port",
        Some(_) => return error.to_string(),
        None => {
            return std::error::Error::source(error)
                .map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"));
        }
    };
    text.to_owned()
}

/// TLS over TCP.
pub struct Tcp;

impl Transport for Tcp {
    fn dial<'a>(
        &'a self,
        tls: &'a Tls,
        target: Target,
        address: &'a str,
    ) -> BoxFuture<'a, Result<(Source, Sink), String>> {
        Box::pin(async move {
            let say = |error: io::Error| explain(&error);
            let stream = TcpStream::connect(address).await.map_err(say)?;
            prepare(&stream).map_err(say)?;
            let (connector, name) = tls.connector(target).map_err(|error| error.to_string())?;
            let mut stream = connector.connect(name, buffered(stream)).await.map_err(say)?;
            stream.get_mut().1.set_buffer_limit(Some(WRITE_BYTES));
            let (source, sink) = tokio::io::split(stream);
            Ok((Box::new(source) as Source, Box::new(sink) as Sink))
        })
    }

    fn listen<'a>(
        &'a self,
        address: SocketAddr,
        tls: &'a Tls,
    ) -> BoxFuture<'a, io::Result<Box<dyn Acceptor>>> {
        Box::pin(async move {
            let listener = TcpListener::bind(address).await?;
            Ok(Box::new(TcpAcceptor { listener, tls: tls.clone() }) as Box<dyn Acceptor>)
        })
    }
}

struct TcpAcceptor {
    listener: TcpListener,
    tls: Tls,
}

impl Acceptor for TcpAcceptor {
    fn accept(&self) -> BoxFuture<'_, io::Result<(SocketAddr, Arrival)>> {
        Box::pin(async move {
            let (stream, address) = self.listener.accept().await?;
            let tls = self.tls.clone();
            let arrival: Arrival = Box::pin(async move {
                let acceptor = tokio_rustls::TlsAcceptor::from(tls.configs().server.clone());
                prepare(&stream)?;
                let shaken = timeout(HANDSHAKE, acceptor.accept(buffered(stream))).await;
                let mut stream = shaken.map_err(io::Error::other)??;
                stream.get_mut().1.set_buffer_limit(Some(WRITE_BYTES));
                let caller = caller_of(stream.get_ref().1.peer_certificates())?;
                let (source, sink) = tokio::io::split(stream);
                Ok((Box::new(source) as Source, Box::new(sink) as Sink, caller))
            });
            Ok((address, arrival))
        })
    }

    fn address(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

/// Who calls, by the certificates that were shown.
pub(crate) fn caller_of(
    certificates: Option<&[rustls::pki_types::CertificateDer<'static>]>,
) -> io::Result<Caller> {
    match certificates {
        Some([certificate, ..]) => Caller::of(certificate)
            .ok_or_else(|| io::Error::other("the peer's certificate names no host or operator")),
        Some([]) | None => Ok(Caller::Stranger),
    }
}

/// The transport of a name, as configurations write it.
///
/// # Errors
/// Where there is none of that name.
pub fn named(name: &str) -> Result<Arc<dyn Transport>, String> {
    match name {
        "tcp" => Ok(Arc::new(Tcp)),
        "quic" => Ok(Arc::new(Quic::default())),
        _ => Err(format!("{name:?} is not a transport: use tcp or quic")),
    }
}
