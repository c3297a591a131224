//! Metrics, on a port of their own.

use crate::listener::usable;
use bytes::Bytes;
use http_body_util::Full;
use hyper::{
    Request, Response, StatusCode, body::Incoming, header, server::conn::http1, service::service_fn,
};
use hyper_util::rt::{TokioIo, TokioTimer};
use prometheus::{Encoder as _, Registry, TextEncoder};
use std::{convert::Infallible, future::Future, sync::Arc, time::Duration};
use tokio::net::TcpListener;

/// How long a scraper may take to send the head of a request.
const HEADER_TIMEOUT: Duration = Duration::from_secs(30);

/// What a readiness request asks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Probe {
    /// `/health/ready`: this host can serve requests.
    Ready,
    /// `/health/cluster`: this host is ready, and the cluster's health is not critical.
    Cluster,
}

/// Answers a probe without waiting: whether it passes, and a JSON body.
pub type Probes = Arc<dyn Fn(Probe) -> (bool, String) + Send + Sync>;

/// Serves `/metrics` and the health probes until `stop` ends.
pub async fn serve_metrics(
    listener: TcpListener,
    registry: Registry,
    probes: Probes,
    stop: impl Future<Output = ()>,
) {
    let mut stop = std::pin::pin!(stop);
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = &mut stop => return,
        };
        let Some((stream, _)) = usable(accepted).await else { continue };
        let (registry, probes) = (registry.clone(), probes.clone());
        let answer = service_fn(move |request: Request<Incoming>| {
            let response = match request.uri().path() {
                "/health/ready" => probe_page(probes(Probe::Ready)),
                "/health/cluster" => probe_page(probes(Probe::Cluster)),
                path => metrics_page(&registry, path),
            };
            std::future::ready(Ok::<_, Infallible>(response))
        });
        tokio::spawn(async move {
            let mut server = http1::Builder::new();
            server.timer(TokioTimer::new()).header_read_timeout(HEADER_TIMEOUT);
            if let Err(error) = server.serve_connection(TokioIo::new(stream), answer).await {
                tracing::debug!(%error, "metrics connection closed with an error");
            }
        });
    }
}

fn probe_page((passes, body): (bool, String)) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(Bytes::from(body)));
    *response.status_mut() = if passes { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, header::HeaderValue::from_static("application/json"));
    headers.insert(header::CACHE_CONTROL, header::HeaderValue::from_static("no-store"));
    response
}

fn metrics_page(registry: &Registry, path: &str) -> Response<Full<Bytes>> {
    let page = |status, text: Vec<u8>| {
        let mut response = Response::new(Full::new(Bytes::from(text)));
        *response.status_mut() = status;
        response
            .headers_mut()
            .insert(header::CONTENT_TYPE, header::HeaderValue::from_static("text/plain; version=0.0.4"));
        response
    };
    match path {
        "/metrics" => {
            let mut text = Vec::new();
            match TextEncoder::new().encode(&registry.gather(), &mut text) {
                Ok(()) => page(StatusCode::OK, text),
                Err(error) => page(StatusCode::INTERNAL_SERVER_ERROR, error.to_string().into_bytes()),
            }
        }
        "/health" | "/health/live" => page(StatusCode::OK, b"ok\n".to_vec()),
        _ => {
            page(StatusCode::NOT_FOUND, b"not found: try /metrics, /health/live or /health/ready\n".to_vec())
        }
    }
}
