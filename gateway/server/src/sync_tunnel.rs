//! Answers the WebSocket handshake of a sync client on the web port, and hands the connection to the sync service.

use holdfast_client_link::{TunnelSender, Upgrade, Wire};
use holdfast_gateway_common::Peer;
use hyper::{
    Method, Request, Response, StatusCode, Version,
    body::Incoming,
    header::{self, HeaderName, HeaderValue},
    upgrade::OnUpgrade,
};
use hyper_util::rt::TokioIo;
use std::io;

fn refusal(status: StatusCode, text: &str) -> Response<s3s::Body> {
    let mut response = Response::new(s3s::Body::from(format!("{text}\n")));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain"));
    response
}

fn is_handshake(request: &Request<Incoming>) -> bool {
    let has = |name: HeaderName, token: &str| {
        let values = request.headers().get_all(name).into_iter().filter_map(|value| value.to_str().ok());
        values.flat_map(|value| value.split(',')).any(|found| found.trim().eq_ignore_ascii_case(token))
    };
    request.version() == Version::HTTP_11
        && has(header::CONNECTION, "upgrade")
        && has(header::UPGRADE, "websocket")
        && has(header::SEC_WEBSOCKET_VERSION, "13")
}

/// Whether the request is for the tunnel.
pub fn is_for_tunnel(request: &Request<Incoming>) -> bool {
    request.method() == Method::GET && request.uri().path() == holdfast_client_link::TUNNEL_PATH
}

async fn upgraded(upgrade: OnUpgrade) -> io::Result<Box<dyn Wire>> {
    let stream = upgrade.await.map_err(io::Error::other)?;
    Ok(Box::new(TokioIo::new(stream)))
}

/// After the upgrade, the sync service's limits, timeouts and shutdown apply to the connection.
pub fn answer(
    sync: Option<&TunnelSender>,
    peer: Peer,
    mut request: Request<Incoming>,
) -> Response<s3s::Body> {
    let Some(sync) = sync else {
        return refusal(StatusCode::NOT_FOUND, "This server does not offer syncing.");
    };
    // Otherwise any web page could reach the sync service from its visitors' addresses.
    if request.headers().contains_key(header::ORIGIN) {
        return refusal(StatusCode::FORBIDDEN, "This address is for hf, not for browsers.");
    }
    let key = request.headers().get(header::SEC_WEBSOCKET_KEY).cloned();
    let Some(key) = key.filter(|_| is_handshake(&request)) else {
        let text = "This address needs a WebSocket handshake. A reverse proxy must use HTTP/1.1 and pass on the \
            Upgrade and Connection headers.";
        return refusal(StatusCode::BAD_REQUEST, text);
    };
    let upgrade: Upgrade = Box::pin(upgraded(hyper::upgrade::on(&mut request)));
    let accept = sync.send(peer.address, key.as_bytes(), upgrade);
    let Some(accept) = accept.and_then(|accept| HeaderValue::try_from(accept).ok()) else {
        return refusal(StatusCode::SERVICE_UNAVAILABLE, "The sync service is busy or stopping. Try again.");
    };
    let mut response = Response::new(s3s::Body::empty());
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    headers.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
    headers.insert(header::UPGRADE, HeaderValue::from_static("websocket"));
    headers.insert(header::SEC_WEBSOCKET_ACCEPT, accept);
    response
}
