//! A client's connection to a gateway: over QUIC, and where that does not come through, over TLS and TCP.

use crate::{
    Fingerprint, LinkError, PathStats, Stream,
    dial::{Dial, NEXT_ADDRESS, resolve},
    liveness::{Monitor, Side},
    quic,
    route::no_web_address,
    tcp::Connections,
};
use holdfast_proto::sync::Call;
use quinn::VarInt;
use std::{io, net::SocketAddr, str::FromStr, sync::Arc, time::Duration};
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

/// How long QUIC is waited for until TCP is tried beside it.
const HEAD_START: Duration = Duration::from_millis(700);

/// How long QUIC is waited for still after TCP was refused.
const AFTER_REFUSAL: Duration = Duration::from_secs(4);

/// What frames go over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transport {
    Quic,
    /// WebSocket over TLS.
    Tcp,
    /// The same as `Tcp`, inside a WebSocket connection to the web port. It needs a [`crate::Route`].
    Web,
}

impl FromStr for Transport {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "quic" => Ok(Self::Quic),
            "tcp" => Ok(Self::Tcp),
            "web" => Ok(Self::Web),
            other => Err(format!("must be quic, tcp or web, not {other}")),
        }
    }
}

/// A client's connection to a gateway. Cheap to clone.
#[derive(Clone)]
pub struct Connection {
    way: Way,
    /// The certificate that the gateway showed.
    pub fingerprint: Fingerprint,
}

#[derive(Clone)]
enum Way {
    Quic(quinn::Connection, Arc<Monitor>),
    Tcp(Arc<Connections>),
}

fn is_refused(error: &LinkError) -> bool {
    matches!(error, LinkError::Io(error) if error.kind() == io::ErrorKind::ConnectionRefused)
}

/// Which of two failures says more: a server that is another than is known, and not one that cannot be reached.
fn worse(one: LinkError, other: LinkError) -> LinkError {
    if matches!(one, LinkError::Io(_) | LinkError::BadAddress(_)) { other } else { one }
}

impl Connection {
    /// Connects to `address`, as HOST:PORT, whose certificate is `known`, or has never been seen: by what is asked for, or
    /// else by QUIC, and by TCP where that takes its time or fails.
    ///
    /// # Errors
    /// Where nobody answers there, or another than is known.
    pub async fn open(
        address: &str,
        known: Option<Fingerprint>,
        by: Option<Transport>,
    ) -> Result<Self, LinkError> {
        let found = resolve(address).await?;
        let mut attempts = JoinSet::new();
        for (number, to) in (0..).zip(found) {
            attempts.spawn(async move {
                sleep(NEXT_ADDRESS * number).await;
                match by {
                    Some(Transport::Quic) => Self::by_quic(to, known).await,
                    Some(Transport::Tcp) => Self::by_tcp(to, known).await,
                    Some(Transport::Web) => Err(no_web_address()),
                    None => Self::by_either(to, known).await,
                }
            });
        }
        let mut failed = LinkError::BadAddress(address.to_owned());
        while let Some(attempt) = attempts.join_next().await {
            match attempt.map_err(io::Error::other)? {
                Ok(connection) => return Ok(connection),
                Err(error) => failed = worse(failed, error),
            }
        }
        Err(failed)
    }

    async fn by_quic(to: SocketAddr, known: Option<Fingerprint>) -> Result<Self, LinkError> {
        let (connection, fingerprint) = quic::connect(to, known).await?;
        let monitor = Monitor::start(&connection, Side::Client);
        Ok(Self { way: Way::Quic(connection, monitor), fingerprint })
    }

    async fn by_tcp(to: SocketAddr, known: Option<Fingerprint>) -> Result<Self, LinkError> {
        Self::by_dial(Dial::Sync(to), known).await
    }

    pub(crate) async fn by_dial(to: Dial, known: Option<Fingerprint>) -> Result<Self, LinkError> {
        let (connections, fingerprint) = Connections::open(to, known).await?;
        Ok(Self { way: Way::Tcp(Arc::new(connections)), fingerprint })
    }

    async fn by_either(to: SocketAddr, known: Option<Fingerprint>) -> Result<Self, LinkError> {
        let mut quic = std::pin::pin!(Self::by_quic(to, known));
        tokio::select! {
            connected = &mut quic => match connected {
                Err(LinkError::Io(error)) => {
                    tracing::debug!(%error, "QUIC failed; trying TCP");
                    return Self::by_tcp(to, known).await;
                }
                done => return done,
            },
            () = sleep(HEAD_START) => {}
        }
        let mut tcp = std::pin::pin!(Self::by_tcp(to, known));
        // Whichever comes through first; where one fails, it depends on the other. What answers by TCP may be somebody in between.
        let (error, other) = tokio::select! {
            connected = &mut quic => match connected {
                Err(error) => (error, tcp.await),
                connected => return connected,
            },
            connected = &mut tcp => match connected {
                Err(error) => {
                    // Where nobody listens, nobody does by UDP either, most likely.
                    let patience = if is_refused(&error) { AFTER_REFUSAL } else { Duration::MAX };
                    let late = |_| Err(LinkError::Io(quic::late(to)));
                    (error, timeout(patience, quic).await.unwrap_or_else(late))
                }
                connected => return connected,
            },
        };
        other.map_err(|second| worse(error, second))
    }

    /// A connection over TCP to the same address and certificate: a new one, unless this is one.
    ///
    /// # Errors
    /// As [`Connection::open`].
    pub async fn over_tcp(&self) -> Result<Self, LinkError> {
        match &self.way {
            Way::Quic(connection, _) => {
                Self::by_tcp(connection.remote_address(), Some(self.fingerprint)).await
            }
            Way::Tcp(_) => Ok(self.clone()),
        }
    }

    /// What QUIC has measured on the path; `None` over TCP.
    pub fn path_stats(&self) -> Option<PathStats> {
        let Way::Quic(connection, _) = &self.way else { return None };
        let path = connection.stats().path;
        Some(PathStats {
            min_rtt: path.min_rtt,
            sent_packets: path.sent_packets,
            lost_packets: path.lost_packets,
        })
    }

    /// What frames go over.
    pub fn transport(&self) -> Transport {
        match &self.way {
            Way::Quic(..) => Transport::Quic,
            Way::Tcp(connections) if matches!(connections.to, Dial::Web(..)) => Transport::Web,
            Way::Tcp(_) => Transport::Tcp,
        }
    }

    /// Says what every connection begins with that is made for this one's calls. The caller has said it on this one.
    /// They lead to `gateway`, which answered that call, for as long as it can be reached.
    pub fn greet(&self, call: Call, gateway: Option<u64>) {
        if let Way::Tcp(connections) = &self.way {
            connections.greet(call, gateway);
        }
    }

    /// A stream for a call.
    ///
    /// # Errors
    /// Where the connection has ended.
    pub async fn stream(&self) -> Result<Stream, LinkError> {
        match &self.way {
            Way::Quic(connection, monitor) => quic::stream(connection, monitor).await,
            Way::Tcp(connections) => connections.stream().await,
        }
    }

    /// Ends the connection, when all that was sent has arrived or been given up.
    pub fn close(&self) {
        if let Way::Quic(connection, _) = &self.way {
            connection.close(VarInt::from_u32(0), b"");
        }
    }
}
