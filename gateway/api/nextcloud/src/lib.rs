//! The protocol of Nextcloud's desktop and phone apps, on the file service.
//!
//! Files are WebDAV with further properties below `/remote.php/`. Everything else is the OCS API below `/ocs/`, or a
//! single route below `/index.php/`. Only app passwords are accepted, never cookies.

mod capabilities;
mod change;
mod dates_taken;
mod dav;
mod download;
mod error;
mod item;
mod listing;
mod login;
mod mounts;
mod multistatus;
mod ocs;
mod paging;
mod previews;
mod propfind;
mod proppatch;
mod request;
mod search;
mod shares;
mod trash;
mod tree;
mod uploads;
mod versions;

use bytes::Bytes;
use error::{Answer, Failure, Result, fail};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{
    admission::{Party, Work},
    rates::Payer,
};
use holdfast_gateway_common::{
    BasePath, Peer,
    meter::PROMPT_BODY,
    webdav::{SAFETY_HEADERS, basic_credentials, read_body},
};
use holdfast_gateway_files::{Caller, Files};
use holdfast_gateway_preview::Previews;
use holdfast_gateway_search::Search;
use hyper::{
    Method, Request, Response, StatusCode,
    header::{self, HeaderValue},
};
use request::Incoming;
use std::time::Instant;

/// Whether a path of the web port belongs to this front end.
pub fn is_for_apps(path: &str) -> bool {
    path == "/status.php"
        || ["/remote.php/", "/ocs/", "/index.php/"].iter().any(|start| path.starts_with(start))
}

/// The answer to every request while the protocol is turned off. After a 404 for a folder, the Android app would delete its
/// copy.
pub fn turned_off(path: &str) -> Response<s3s::Body> {
    let is_for_files = path.starts_with("/remote.php/");
    let status = if is_for_files { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::NOT_FOUND };
    let message =
        "this server does not accept Nextcloud apps: an administrator can set nextcloud_apps = true";
    Failure::new(status, message).into_response()
}

/// The front end. Cheap to clone.
#[derive(Clone)]
pub struct Nextcloud {
    files: Files,
    previews: Previews,
    search: Search,
    pages: paging::Pages,
}

/// An authenticated request.
pub(crate) struct Session {
    pub files: Files,
    pub previews: Previews,
    pub search: Search,
    pub pages: paging::Pages,
    pub caller: Caller,
    pub request: Incoming,
}

impl Session {
    pub fn party(&self) -> Party {
        Party::User(self.caller.user.clone())
    }

    /// Reserves work until the response is sent. Call it in the order of the variants of [`Work`].
    pub async fn admit(&self, work: Work) -> Result<()> {
        Ok(self.files.gateway().admit(&self.party(), work).await?)
    }
}

impl Nextcloud {
    pub fn new(files: Files, previews: Previews, search: Search) -> Self {
        Self { files, previews, search, pages: paging::Pages::default() }
    }

    /// `base` comes before the path in the client's URLs. The request's URI does not have it.
    pub async fn answer(
        &self,
        peer: Peer,
        base: BasePath,
        request: Request<s3s::Body>,
    ) -> Response<s3s::Body> {
        let (head, body) = request.into_parts();
        let request = Incoming { head, peer, base, body: Bytes::new() };
        let dialect = ocs::Dialect::of(&request);
        let is_phone_upload = request.is_phone() && matches!(request.method(), "PUT" | "MOVE" | "MKCOL");
        let mut response = self.route(request, body).await.unwrap_or_else(|failure| match dialect {
            Some(dialect) => dialect.failure(&failure),
            // The iOS app takes these statuses for a virus, and discards the file that it has queued.
            None if is_phone_upload && matches!(failure.status.as_u16(), 400 | 415) => {
                Failure { status: StatusCode::UNPROCESSABLE_ENTITY, ..failure }.into_response()
            }
            None => failure.into_response(),
        });
        for (name, value) in SAFETY_HEADERS {
            response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
        }
        response
    }

    #[boxed]
    async fn route(&self, mut request: Incoming, body: s3s::Body) -> Answer {
        let names = request.names()?;
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let has_credentials = request.head.headers.contains_key(header::AUTHORIZATION);
        match (request.method(), names.as_slice()) {
            ("GET" | "HEAD", ["status.php"]) => return Ok(capabilities::status()),
            ("GET" | "HEAD", ["index.php", "204"]) => return Ok(empty(StatusCode::NO_CONTENT)),
            ("GET", ["index.php", "f", id]) => return item::redirect_to_web_app(&request, id),
            ("GET", ["ocs", _, "cloud", "capabilities"]) if !has_credentials => {
                return ocs::reply(&request, &capabilities::for_anybody());
            }
            (_, ["index.php", "login", ..] | ["index.php", "core", "wipe", ..]) => {
                request.body = read_body(body).await?;
                return login::answer(&self.files, &request, &names[1..]).await;
            }
            _ => {}
        }
        let caller = self.authenticate(&request).await?;
        self.files.gateway().charge(Payer::User(&caller.user)).await?;
        let mut upload = body;
        if request.head.method != Method::PUT || names.first() != Some(&"remote.php") {
            let start = Instant::now();
            request.body = read_body(std::mem::take(&mut upload)).await?;
            // The app password may have been revoked while the body was arriving.
            if start.elapsed() > PROMPT_BODY {
                self.authenticate(&request).await?;
            }
        }
        let Self { files, previews, search, pages } = self.clone();
        let session = Session { files, previews, search, pages, caller, request };
        match names.as_slice() {
            ["remote.php", rest @ ..] => dav::answer(&session, rest, upload).await,
            ["ocs", "v1.php" | "v2.php", rest @ ..] => ocs::answer(&session, rest).await,
            ["index.php", rest @ ..] => previews::answer(&session, rest).await,
            _ => error::unknown_route(),
        }
    }

    async fn authenticate(&self, request: &Incoming) -> Result<Caller> {
        let Some((user, password)) = basic_credentials(&request.head.headers) else {
            let message =
                "sign in through the app, or with an app password from the Account page of the web app";
            return fail(StatusCode::UNAUTHORIZED, message);
        };
        Ok(self.files.accounts().authenticate_app_password(&user, &password, request.peer).await?)
    }
}

fn empty(status: StatusCode) -> Response<s3s::Body> {
    let mut response = Response::new(s3s::Body::empty());
    *response.status_mut() = status;
    response
}

fn with_body(
    status: StatusCode,
    media_type: &'static str,
    body: impl Into<s3s::Body>,
) -> Response<s3s::Body> {
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
    response
}

fn json(value: &serde_json::Value) -> Response<s3s::Body> {
    with_body(StatusCode::OK, "application/json; charset=utf-8", value.to_string())
}

/// Leaves the header out if the value cannot be sent.
fn set_header(response: &mut Response<s3s::Body>, name: &'static str, value: &str) {
    if let Ok(value) = HeaderValue::try_from(value) {
        response.headers_mut().insert(name, value);
    }
}
