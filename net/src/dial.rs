//! Name lookup and connection attempts, each with its own time limit.

use crate::{
    Target, Tls,
    transport::{Sink, Source},
};
use std::{
    net::SocketAddr,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};
use tokio::{
    net::lookup_host,
    task::{JoinHandle, JoinSet},
    time::{sleep, timeout},
};

/// The limit for connecting and the TLS handshake, over all addresses of a host.
const CONNECT: Duration = Duration::from_secs(3);

/// The limit for a name lookup. The system resolver waits 5 s for each of up to three name servers.
const LOOKUP: Duration = Duration::from_secs(20);

/// The next address is tried when the previous one has not answered for this long (RFC 8305).
const NEXT_ADDRESS: Duration = Duration::from_millis(250);

/// A name lookup that outlives its caller. The next caller takes over, so short deadlines do not restart a slow lookup.
#[derive(Default)]
pub(crate) struct Lookup {
    running: Option<JoinHandle<Result<Vec<SocketAddr>, String>>>,
}

impl Lookup {
    /// Resolves `address`. Sets `down` once the lookup has taken as long as connecting may, and keeps waiting.
    pub(crate) async fn resolve(
        &mut self,
        address: &str,
        down: &AtomicBool,
    ) -> Result<Vec<SocketAddr>, String> {
        if let Ok(literal) = address.parse() {
            return Ok(vec![literal]);
        }
        let running = self.running.get_or_insert_with(|| tokio::spawn(look_up(address.to_owned())));
        let result = if let Ok(result) = timeout(CONNECT, &mut *running).await {
            result
        } else {
            down.store(true, Ordering::Release);
            running.await
        };
        self.running = None;
        result.map_err(|error| error.to_string())?
    }
}

async fn look_up(address: String) -> Result<Vec<SocketAddr>, String> {
    let found = timeout(LOOKUP, lookup_host(address)).await.map_err(|_| "the name lookup timed out")?;
    Ok(found.map_err(|error| lookup_failure(&error))?.collect())
}

fn lookup_failure(error: &std::io::Error) -> String {
    let text = error.to_string();
    let cause = text.trim_start_matches("failed to lookup address information: ");
    format!("the name cannot be resolved ({cause})")
}

/// Tries the addresses in order, with overlapping attempts, and returns the first connection.
pub(crate) async fn first_to_answer(
    tls: &Tls,
    target: Target,
    addresses: Vec<SocketAddr>,
) -> Result<(Source, Sink), String> {
    let racing = async move {
        // Dropping the set cancels the remaining attempts.
        let mut attempts = JoinSet::new();
        let mut addresses = addresses.into_iter();
        let mut reason = "the name has no address".to_owned();
        loop {
            if let Some(address) = addresses.next() {
                let (tls, address) = (tls.clone(), address.to_string());
                attempts.spawn(async move { tls.transport.dial(&tls, target, &address).await });
            }
            tokio::select! {
                finished = attempts.join_next() => match finished {
                    Some(Ok(Ok(connection))) => return Ok(connection),
                    Some(Ok(Err(error))) => reason = error,
                    Some(Err(error)) => reason = error.to_string(),
                    None => return Err(reason),
                },
                () = sleep(NEXT_ADDRESS), if !addresses.as_slice().is_empty() => {}
            }
        }
    };
    timeout(CONNECT, racing).await.map_err(|_| "the connection timed out")?
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{authority, transport};
    use holdfast_core::{
        ids::HostId,
        roles::{Role, Roles},
    };

    #[tokio::test]
    async fn a_slow_lookup_marks_the_host_down_and_outlives_its_caller() {
        let (finish, finished) = tokio::sync::oneshot::channel();
        let slow = tokio::spawn(async move { Ok(finished.await.expect("addresses")) });
        let (mut lookup, down) = (Lookup { running: Some(slow) }, AtomicBool::new(false));
        let patience = CONNECT + Duration::from_millis(500);
        assert!(timeout(patience, lookup.resolve("localhost:1", &down)).await.is_err());
        assert!(down.load(Ordering::Acquire));
        let addresses = vec![SocketAddr::from(([127, 0, 0, 1], 2))];
        finish.send(addresses.clone()).expect("the lookup is still running");
        assert_eq!(lookup.resolve("localhost:1", &down).await, Ok(addresses));
        assert!(lookup.running.is_none());
    }

    #[tokio::test]
    async fn quic_tries_the_next_address_when_the_first_is_silent() {
        let root = authority::make("c").expect("an authority");
        let (key, request) = authority::request().expect("a request");
        let roles = Roles::NONE.with(Role::Storage);
        let certificate =
            authority::sign(&root, &request, HostId(7), roles, authority::HOST_LIFE).expect("a certificate");
        let tls = Tls::new(&key, &certificate, &root.certificate).expect("an identity");
        let tls = tls.over(transport::named("quic").expect("a transport"));
        let silent = std::net::UdpSocket::bind("127.0.0.1:0").expect("a socket");
        let acceptor = tls.transport.listen(([127, 0, 0, 1], 0).into(), &tls).await.expect("a listener");
        let addresses =
            vec![silent.local_addr().expect("an address"), acceptor.address().expect("an address")];
        tokio::spawn(async move { acceptor.accept().await.expect("a connection").1.await.is_ok() });
        assert_eq!(first_to_answer(&tls, Target::Host(HostId(7)), addresses).await.err(), None);
    }
}
