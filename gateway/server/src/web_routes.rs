//! The front ends that share the web port: the web app, WebDAV, share links and the sync tunnel.

use crate::sync_tunnel;
use async_recursion::async_recursion as boxed;
use holdfast_client_link::TunnelSender;
use holdfast_gateway_common::{LINK_PREFIX, Operation, Peer};
use holdfast_gateway_dav::Dav;
use holdfast_gateway_s3::{RequestBody, slow_down};
use holdfast_gateway_web::{Links, Overloaded, WebApp};
use hyper::{
    Method, Request, Response,
    body::Incoming,
    header::{self, HeaderValue},
};
use tokio::sync::watch;

pub struct WebRoutes {
    pub app: WebApp,
    pub dav: Dav,
    pub links: Links,
    /// `None` if the sync service is off.
    pub sync: Option<TunnelSender>,
    /// Its sender is dropped when the shutdown begins.
    pub draining: watch::Receiver<()>,
}

impl WebRoutes {
    #[boxed]
    pub async fn answer(&self, peer: Peer, request: Request<Incoming>) -> Response<s3s::Body> {
        if sync_tunnel::is_for_tunnel(&request) {
            Operation::set(request.extensions(), "Web");
            return sync_tunnel::answer(self.sync.as_ref(), peer, request);
        }
        let (mut head, body) = request.into_parts();
        head.extensions.insert(peer);
        let (body, rest) = RequestBody::of(body, head.version, &head.headers);
        let (method, uri) = (head.method.clone(), head.uri.clone());
        let request = Request::from_parts(head, s3s::Body::http_body_unsync(body));
        let path = uri.path();
        // Windows asks the root what it supports before it opens a path below it.
        let is_dav =
            path == "/dav" || path.starts_with("/dav/") || (method == Method::OPTIONS && path == "/");
        let mut response = if path.starts_with(LINK_PREFIX) {
            Operation::set(request.extensions(), "Link");
            self.links.answer(request).await.unwrap_or_else(|Overloaded| slow_down())
        } else if is_dav {
            Operation::set(request.extensions(), "WebDAV");
            self.dav.answer(peer, request).await
        } else {
            Operation::set(request.extensions(), "Web");
            self.app.answer(peer, request).await
        };
        if rest.ends_connection() {
            response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        // HTTP/2 would send the body.
        if method == Method::HEAD && !response.status().is_success() {
            *response.body_mut() = s3s::Body::empty();
        }
        response
    }
}
