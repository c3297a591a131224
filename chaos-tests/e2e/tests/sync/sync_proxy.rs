//! The sync port behind a TCP proxy that speaks the PROXY protocol.

use crate::common::{
    devices::PASSWORD,
    door::{Door, call, pair},
};
use holdfast_client_link::{Connection, Transport};
use holdfast_proto::sync::{Pair, call::Call};
use tokio::{
    io::{AsyncWriteExt, copy_bidirectional},
    net::{TcpListener, TcpStream},
};

/// Connects through a new proxy that reports `client` as the source.
async fn connect_as(door: &Door, client: &str) -> Connection {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    let (gateway, header) = (door.address.clone(), format!("PROXY TCP4 {client} 127.0.0.1 5 9002\r\n"));
    tokio::spawn(async move {
        while let Ok((mut near, _)) = listener.accept().await {
            let mut far = TcpStream::connect(&gateway).await.expect("it listens");
            far.write_all(header.as_bytes()).await.expect("it is open");
            tokio::spawn(async move { copy_bidirectional(&mut near, &mut far).await });
        }
    });
    Connection::open(&address, None, Some(Transport::Tcp)).await.expect("it answers")
}

#[tokio::test]
async fn logins_are_limited_by_the_address_that_the_proxy_reports() {
    let door = Door::open_with(&["alice"], &["--trusted-proxy", "127.0.0.1", "--sync-proxy-protocol"]);
    let refusal = async |password: &str| {
        let (user, device) = ("alice".into(), "a device".into());
        let login = Call::Pair(Pair { user, device, password: password.into(), ..Pair::default() });
        call(&connect_as(&door, "192.0.2.1").await, login).await.expect_err("it is refused").to_string()
    };
    for _ in 0..10 {
        refusal("a wrong guess").await;
    }
    assert!(refusal(PASSWORD).await.contains("too many wrong passwords"));
    pair(&connect_as(&door, "192.0.2.2").await, "alice").await;
    // QUIC has no such header.
    pair(&door.connect_by(Some(Transport::Quic)).await, "alice").await;
}
