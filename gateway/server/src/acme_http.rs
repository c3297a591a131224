//! The plain HTTP port of ACME. It answers HTTP-01 challenges, and redirects all other requests to HTTPS.

use crate::listener::usable;
use bytes::Bytes;
use holdfast_boxed::boxed;
use holdfast_core::seats::{Seats, address_of};
use holdfast_gateway_acme::Acme;
use holdfast_gateway_common::proxy::{Proxies, read_proxy_header};
use http_body_util::Full;
use hyper::{
    Request, Response, StatusCode, Uri,
    body::Incoming,
    header::{CONTENT_TYPE, HeaderValue, LOCATION},
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::TokioIo;
use std::{convert::Infallible, net::SocketAddr, sync::Arc, time::Duration};
use tokio::{
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::timeout,
};

const CHALLENGE_PATH: &str = "/.well-known/acme-challenge/";

/// Further connections wait in the listener's queue.
const CONNECTIONS_MAX: usize = 256;
const CONNECTIONS_PER_ADDRESS: usize = 32;

/// A connection carries one request.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);
const HEAD_BYTES_MAX: usize = 16 << 10;

/// Serves until the future is dropped. Redirects lead to `https_url`, never to the request's `Host`.
#[boxed]
pub async fn serve_acme_http(listener: TcpListener, acme: Acme, https_url: String, proxies: Proxies) {
    let (https_url, per_address) = (Arc::<str>::from(https_url), Seats::new(CONNECTIONS_PER_ADDRESS));
    let mut tasks = JoinSet::new();
    loop {
        while tasks.try_join_next().is_some() {}
        if tasks.len() >= CONNECTIONS_MAX {
            tasks.join_next().await;
        }
        let Some((stream, address)) = usable(listener.accept().await).await else { continue };
        let is_proxy = proxies.trusts(address.ip());
        let seat = (!is_proxy).then(|| per_address.take(address_of(address)));
        if matches!(seat, Some(None)) {
            continue;
        }
        let proxy = (is_proxy && proxies.protocol).then_some(address);
        let connection = serve_connection(stream, proxy, acme.clone(), https_url.clone());
        tasks.spawn(async move {
            let _either = timeout(CONNECTION_TIMEOUT, connection).await;
            drop(seat);
        });
    }
}

/// `proxy` is set if the connection begins with a PROXY protocol header.
async fn serve_connection(mut stream: TcpStream, proxy: Option<SocketAddr>, acme: Acme, https_url: Arc<str>) {
    if let Some(proxy) = proxy
        && read_proxy_header(&mut stream, proxy).await.is_err()
    {
        return;
    }
    let service = service_fn(move |request: Request<Incoming>| {
        answer(request.uri().clone(), acme.clone(), https_url.clone())
    });
    let mut server = http1::Builder::new();
    server.keep_alive(false).max_buf_size(HEAD_BYTES_MAX);
    if let Err(error) = server.serve_connection(TokioIo::new(stream), service).await {
        tracing::debug!(%error, "ACME connection closed with an error");
    }
}

async fn answer(uri: Uri, acme: Acme, https_url: Arc<str>) -> Result<Response<Full<Bytes>>, Infallible> {
    let Some(token) = uri.path().strip_prefix(CHALLENGE_PATH) else { return Ok(redirect(&https_url, &uri)) };
    Ok(match acme.http_challenge(token).await {
        Some(key_authorization) => text(StatusCode::OK, key_authorization),
        None => text(StatusCode::NOT_FOUND, "no such challenge\n".to_owned()),
    })
}

fn text(status: StatusCode, body: String) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(Bytes::from(body)));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain"));
    response
}

fn redirect(https_url: &str, uri: &Uri) -> Response<Full<Bytes>> {
    let path = uri.path_and_query().map(|path| path.as_str()).filter(|path| path.starts_with('/'));
    let Ok(location) = HeaderValue::try_from(format!("{https_url}{}", path.unwrap_or("/"))) else {
        return text(StatusCode::BAD_REQUEST, "use HTTPS\n".to_owned());
    };
    let mut response = text(StatusCode::PERMANENT_REDIRECT, "use HTTPS\n".to_owned());
    response.headers_mut().insert(LOCATION, location);
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_keeps_the_path_and_never_leaves_the_configured_host() {
        for (target, location) in [
            ("/a?b=c", "https://files.test/a?b=c"),
            ("http://other.test/a", "https://files.test/a"),
            ("//other.test", "https://files.test//other.test"),
            ("*", "https://files.test/"),
        ] {
            let response = redirect("https://files.test", &Uri::from_static(target));
            assert_eq!(response.headers()[LOCATION], location);
        }
    }
}
