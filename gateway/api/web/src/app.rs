//! The web app as one HTTP service: its JSON API and its files.

use crate::{api, assets};
use axum::Router;
use bytes::Bytes;
use futures::future::BoxFuture;
use holdfast_core::seats::Seats;
use holdfast_gateway_common::Peer;
use holdfast_gateway_files::Files;
use holdfast_gateway_preview::Previews;
use holdfast_gateway_search::Search;
use hyper::{Method, Request, Response, StatusCode, header::HeaderValue};
use std::{net::SocketAddr, sync::Arc};
use tokio::sync::watch;
use tower::ServiceExt;

/// Event streams that one user can have open on a gateway.
const STREAMS_PER_USER: usize = 64;

/// ZIP downloads that one user can run on a gateway. Each keeps an index of its entries in memory.
const ARCHIVES_PER_USER: usize = 4;

/// Headers of every response that does not set them itself.
const DEFAULT_HEADERS: [(&str, &str); 6] = [
    ("cache-control", "no-store"),
    ("content-security-policy", "sandbox; default-src 'none'; frame-ancestors 'none'"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("referrer-policy", "no-referrer"),
    ("x-content-type-options", "nosniff"),
];

/// The gateway's other services, which the Account page shows.
#[derive(Debug, Clone)]
pub struct Endpoints {
    pub s3_url: String,
    /// The sync port and the fingerprint of its certificate.
    pub sync: Option<(SocketAddr, String)>,
    /// HOST:PORT at which clients reach the sync port, if the operator has set it.
    pub public_sync_address: Option<String>,
    /// The web port speaks the protocol of Nextcloud's apps.
    pub nextcloud_apps: bool,
    /// The directory with the installers that the account page offers. It need not exist.
    pub client_packages: std::path::PathBuf,
}

/// A request to the admin API from a signed-in administrator.
pub struct AdminCall {
    pub method: Method,
    /// With its query.
    pub path: String,
    pub body: Bytes,
    pub user: String,
    pub client: SocketAddr,
    pub read_only: bool,
}

type JsonHandler = dyn Fn(AdminCall) -> BoxFuture<'static, (StatusCode, Bytes)> + Send + Sync;
type ContentHandler = dyn Fn(AdminCall, hyper::HeaderMap, axum::body::Body) -> BoxFuture<'static, axum::response::Response>
    + Send
    + Sync;

/// The console's way to the admin API.
#[derive(Clone)]
pub struct AdminApi {
    /// Answers with a status and a JSON body.
    pub call: Arc<JsonHandler>,
    /// Streams an object's bytes. It takes the request's headers and body, and trusts that the caller is authorized.
    pub content: Arc<ContentHandler>,
}

/// The state of the API's handlers.
#[derive(Clone)]
pub(crate) struct App {
    pub files: Files,
    pub search: Search,
    pub previews: Previews,
    pub endpoints: Arc<Endpoints>,
    pub admin: AdminApi,
    /// Open event streams and running restores, by user.
    pub streams: Seats<String>,
    pub restores: Seats<String>,
    /// Running ZIP downloads, by user.
    pub archives: Seats<String>,
    /// Becomes true when the server stops, which ends the event streams.
    pub stopped: watch::Receiver<bool>,
}

/// Serves the web app. Cheap to clone.
#[derive(Clone)]
pub struct WebApp(Router);

impl WebApp {
    pub fn new(
        files: Files,
        search: Search,
        previews: Previews,
        endpoints: Endpoints,
        admin: AdminApi,
        stopped: watch::Receiver<bool>,
    ) -> Self {
        let app = App {
            files,
            search,
            previews,
            endpoints: Arc::new(endpoints),
            admin,
            streams: Seats::new(STREAMS_PER_USER),
            restores: Seats::new(1),
            archives: Seats::new(ARCHIVES_PER_USER),
            stopped,
        };
        Self(api::router(&app).fallback(assets::serve).with_state(app))
    }

    pub async fn answer(&self, peer: Peer, mut request: Request<s3s::Body>) -> Response<s3s::Body> {
        request.extensions_mut().insert(peer);
        let Ok(mut response) = self.0.clone().oneshot(request).await;
        for (name, value) in DEFAULT_HEADERS {
            response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
        }
        response.map(s3s::Body::http_body_unsync)
    }
}
