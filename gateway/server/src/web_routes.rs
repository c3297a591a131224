//! The front ends that share the web port: the web app, WebDAV, Nextcloud's apps, share links and the sync tunnel.

use crate::sync_tunnel;
use holdfast_boxed::boxed;
use holdfast_client_link::TunnelSender;
use holdfast_gateway_common::{BasePath, LINK_PREFIX, Operation, Peer};
use holdfast_gateway_dav::Dav;
use holdfast_gateway_nextcloud::{self as nextcloud, Nextcloud};
use holdfast_gateway_s3::{RequestBody, slow_down};
use holdfast_gateway_web::{Links, Overloaded, WebApp};
use hyper::{
    Method, Request, Response, StatusCode, Uri,
    body::Incoming,
    header::{self, HeaderValue},
};
use tokio::sync::watch;

/// A request with one of these came through a proxy.
const FORWARDING_HEADERS: [&str; 5] =
    ["forwarded", "x-forwarded-for", "x-forwarded-host", "x-forwarded-prefix", "x-forwarded-proto"];

/// `uri` without the base, or `None` if its path does not begin with it.
fn without_base(base: &BasePath, uri: &Uri) -> Option<Uri> {
    if base.as_str().is_empty() {
        return None;
    }
    let path = Some(base.strip(uri.path())?).filter(|rest| !rest.is_empty()).unwrap_or("/");
    let target = uri.query().map_or_else(|| path.to_owned(), |query| format!("{path}?{query}"));
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(target.parse().ok()?);
    Uri::from_parts(parts).ok()
}

/// Redirects `/holdfast` to `/holdfast/`. With a query it may be a page of the app, such as `/files?id=1`, from a
/// proxy that has removed the base `/files` already.
fn add_slash(base: &BasePath, request: &Request<Incoming>) -> Option<Response<s3s::Body>> {
    let (uri, reads) = (request.uri(), [Method::GET, Method::HEAD].contains(request.method()));
    if !reads || base.as_str().is_empty() || uri.path() != base.as_str() || uri.query().is_some() {
        return None;
    }
    let mut response = Response::new(s3s::Body::empty());
    *response.status_mut() = StatusCode::FOUND;
    response.headers_mut().insert(header::LOCATION, HeaderValue::try_from(format!("{base}/")).ok()?);
    Some(response)
}

pub struct WebRoutes {
    pub base: BasePath,
    pub app: WebApp,
    pub dav: Dav,
    /// `None` if it is turned off.
    pub nextcloud: Option<Nextcloud>,
    pub links: Links,
    /// `None` if the sync service is off.
    pub sync: Option<TunnelSender>,
    /// Its sender is dropped when the shutdown begins.
    pub draining: watch::Receiver<()>,
}

impl WebRoutes {
    #[boxed]
    pub async fn answer(&self, peer: Peer, mut request: Request<Incoming>) -> Response<s3s::Body> {
        if let Some(redirect) = add_slash(&self.base, &request) {
            Operation::set(request.extensions(), "Web");
            return redirect;
        }
        let stripped = without_base(&self.base, request.uri());
        let uses_base =
            stripped.is_some() || FORWARDING_HEADERS.iter().any(|name| request.headers().contains_key(*name));
        if let Some(uri) = stripped {
            *request.uri_mut() = uri;
        }
        if sync_tunnel::is_for_tunnel(&request) {
            Operation::set(request.extensions(), "Web");
            return sync_tunnel::answer(self.sync.as_ref(), peer, request);
        }
        let (mut head, body) = request.into_parts();
        head.extensions.insert(peer);
        head.extensions.insert(self.base.clone());
        let (body, rest) = RequestBody::of(body, head.version, &head.headers);
        let (method, uri) = (head.method.clone(), head.uri.clone());
        let request = Request::from_parts(head, s3s::Body::http_body_unsync(body));
        let path = uri.path();
        // Windows asks the root what it supports before it opens a path below it.
        let is_dav =
            path == "/dav" || path.starts_with("/dav/") || (method == Method::OPTIONS && path == "/");
        // WebDAV clients ignore entries outside the URL that they asked for.
        let base = if uses_base { self.base.clone() } else { BasePath::default() };
        let mut response = if path.starts_with(LINK_PREFIX) {
            Operation::set(request.extensions(), "Link");
            self.links.answer(request).await.unwrap_or_else(|Overloaded| slow_down())
        } else if is_dav {
            Operation::set(request.extensions(), "WebDAV");
            self.dav.answer(peer, base, request).await
        } else if nextcloud::is_for_apps(path) {
            Operation::set(request.extensions(), "Nextcloud");
            match &self.nextcloud {
                Some(apps) => apps.answer(peer, base, request).await,
                None => nextcloud::turned_off(path),
            }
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
