//! The limit on a gateway's sync connections.

use crate::common::{
    door::{Door, call, pair},
    eventually,
};
use holdfast_client_link::Transport;
use holdfast_proto::sync::{ListSpaces, call::Call as Asked, failure::Code};
use std::time::{Duration, Instant};

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_warns_of_its_connection_limit_and_tells_a_device_why_it_is_refused() {
    let gateway = Door::open_with(&["alice", "bob"], &["--sync-connections", "1"]);
    let warns = || gateway.server.order(&["status", "--json"]).contains("sync_connections_near_limit");
    assert!(!warns());
    let first = gateway.signed_in_by("alice", Some(Transport::Quic)).await;
    eventually("status warns", warns);

    let second = gateway.connect_by(Some(Transport::Quic)).await;
    let sign_in = Asked::SignIn(pair(&second, "bob").await);
    let error = call(&second, sign_in.clone()).await.expect_err("the gateway is full");
    assert_eq!(error.code(), Some(Code::Busy));
    assert!(error.to_string().contains("its limit of 1 sync connections"), "{error}");
    call(&first, Asked::ListSpaces(ListSpaces::default())).await.expect("the first device is still served");

    first.close();
    let closed = Instant::now();
    while call(&second, sign_in.clone()).await.is_err() {
        assert!(closed.elapsed() < Duration::from_secs(5), "a closed connection still counts");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
