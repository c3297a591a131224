//! Passes `/api/admin/PATH` on to the admin API, for a browser session with an administrator's role.

use super::{
    auth::session_secret,
    error::{ApiError, ApiResult},
};
use crate::{
    app::{AdminCall, App},
    download::{attachment_headers, media_type},
};
use axum::{
    Extension,
    body::{Body, Bytes, HttpBody, to_bytes},
    extract::{Request, State},
    http::{HeaderMap, Method, StatusCode, header},
    response::{IntoResponse, Response},
};
use futures::StreamExt;
use holdfast_gateway_common::Peer;
use holdfast_gateway_files::AdminRole;
use std::{
    io,
    time::{Duration, Instant},
};

/// As for the admin API's own listener.
const BODY_MAX: usize = 2 << 20;

/// How long a browser may take to send a request's body.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// How often a running transfer refreshes the identities. Each refresh is a metadata round trip.
const REFRESH_EVERY: Duration = Duration::from_secs(1);

/// The only route that answers while the metadata service does not.
const HEALTH: &str = "/v1/health";

pub(super) async fn forward(
    State(app): State<App>,
    Extension(peer): Extension<Peer>,
    request: Request,
) -> ApiResult<Response> {
    let (head, body) = request.into_parts();
    let secret = session_secret(&head.headers)?;
    let path = head
        .uri
        .path_and_query()
        .and_then(|path| path.as_str().strip_prefix("/api/admin"))
        .unwrap_or_default();
    let is_health = head.method == Method::GET && path == HEALTH;
    // The first check keeps strangers from sending bodies. The role may end while a body arrives.
    let mut caller = authorize(&app, secret, peer, is_health).await?;
    if is_content(path) {
        let (user, role) = caller;
        if role == AdminRole::ReadOnly {
            return Err(ApiError::denied("a read-only administrator cannot read or write objects"));
        }
        let (method, path) = (head.method.clone(), path.to_owned());
        let call =
            AdminCall { method, path, body: Bytes::new(), user, client: peer.address, read_only: false };
        return Ok(transfer(&app, secret, peer, call, head.headers.clone(), body).await);
    }
    let mut content = Bytes::new();
    if !body.is_end_stream() {
        content = read_body(body).await?;
        caller = authorize(&app, secret, peer, is_health).await?;
    }
    let (user, role) = caller;
    let call = AdminCall {
        method: head.method,
        path: path.to_owned(),
        body: content,
        user,
        client: peer.address,
        read_only: role == AdminRole::ReadOnly,
    };
    let (status, body) = (app.admin.call)(call).await;
    Ok((status, [(header::CONTENT_TYPE, "application/json")], body).into_response())
}

/// Whether `path` is `/v1/buckets/BUCKET/content`, with any query.
fn is_content(path: &str) -> bool {
    let path = path.split_once('?').map_or(path, |(path, _)| path);
    let rest = path.strip_prefix("/v1/buckets/").and_then(|rest| rest.split_once('/'));
    rest.is_some_and(|(_, rest)| rest == "content")
}

/// Streams an object's bytes in either direction. A download is sandboxed like one of the files API.
async fn transfer(
    app: &App,
    secret: &str,
    peer: Peer,
    call: AdminCall,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let query = call.path.split_once('?').map_or("", |(_, query)| query);
    let key = form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == "key");
    let key = key.map(|(_, key)| key.into_owned()).unwrap_or_default();
    let is_download = call.method == Method::GET;
    let mut response = (app.admin.content)(call, headers, while_authorized(app, secret, peer, body)).await;
    if !is_download || !response.status().is_success() {
        return response;
    }
    let name = super::content::last_name(&key);
    response.headers_mut().extend(attachment_headers(name.as_bytes(), media_type(name)));
    response.map(|body| while_authorized(app, secret, peer, body))
}

/// Fails `body` once the session or the full administrator's role has ended.
fn while_authorized(app: &App, secret: &str, peer: Peer, body: Body) -> Body {
    let (files, secret, mut refreshed) = (app.files.clone(), secret.to_owned(), Instant::now());
    Body::from_stream(body.into_data_stream().then(move |chunk| {
        let is_fresh = refreshed.elapsed() < REFRESH_EVERY;
        if !is_fresh {
            refreshed = Instant::now();
        }
        let (files, secret) = (files.clone(), secret.clone());
        async move {
            let is_current = is_fresh || files.is_metadata_up().await;
            let role = files.last_known_person(&secret, peer).and_then(|person| person.role);
            match is_current && role.is_some_and(|role| role != AdminRole::ReadOnly) {
                true => chunk.map_err(io::Error::other),
                false => Err(io::Error::other("the administrator is no longer authorized")),
            }
        }
    }))
}

/// The name and the current role of a session's user.
async fn authorize(app: &App, secret: &str, peer: Peer, is_health: bool) -> ApiResult<(String, AdminRole)> {
    let is_up = app.files.is_metadata_up().await;
    let person = app.files.last_known_person(secret, peer);
    if !is_up && (person.is_none() || !is_health) {
        return Err(ApiError::new(
            StatusCode::SERVICE_UNAVAILABLE,
            "busy",
            "the metadata service is unavailable: try again in a moment",
        ));
    }
    let person = person.ok_or_else(|| ApiError::unauthenticated("your session has ended: sign in again"))?;
    let role = person.role.ok_or_else(|| ApiError::denied("only administrators can use the console"))?;
    Ok((person.name, role))
}

async fn read_body(body: Body) -> ApiResult<Bytes> {
    match tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, BODY_MAX)).await {
        Ok(Ok(content)) => Ok(content),
        Ok(Err(_)) => Err(ApiError::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            "too_large",
            "the request is incomplete or larger than 2 MiB",
        )),
        Err(_) => Err(ApiError::new(
            StatusCode::REQUEST_TIMEOUT,
            "timeout",
            "the request body did not arrive within 30 seconds: send the request again",
        )),
    }
}
