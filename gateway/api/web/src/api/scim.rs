//! The SCIM 2.0 endpoint, which an identity provider calls with a bearer token. It follows RFC 7644, not this API's conventions.

use crate::app::App;
use axum::{
    Extension,
    body::to_bytes,
    extract::{Request, State},
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use holdfast_gateway_common::Peer;
use holdfast_gateway_files::{ErrorKind, GatewayError, scim_error_body};
use holdfast_gateway_identity::sign_on::SCIM_PATH;
use serde_json::Value;
use std::time::Duration;
use tokio::sync::Semaphore;

/// Enough for a group of about 40,000 members in one request.
const BODY_MAX: usize = 4 << 20;

const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// Bounds the memory for bodies. Changes run one at a time anyway.
static REQUESTS: Semaphore = Semaphore::const_new(4);

fn problem(status: u16, detail: &str) -> (u16, Value) {
    (status, scim_error_body(status, detail))
}

fn refusal(error: &GatewayError) -> (u16, Value) {
    if matches!(error, GatewayError::Request { kind: ErrorKind::Unauthenticated, .. }) {
        problem(401, &error.to_string())
    } else {
        problem(503, "the server cannot answer now: try again later")
    }
}

async fn serve(app: App, peer: Peer, request: Request) -> (u16, Value) {
    let (head, body) = request.into_parts();
    let given =
        head.headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
    let Some((_, secret)) = given.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer")) else {
        return problem(401, "send a SCIM token in the header \"Authorization: Bearer TOKEN\"");
    };
    // A stranger's body is not read. The token is checked again after the body.
    if let Err(error) = app.files.accounts().authenticate_scim(secret.trim(), peer).await {
        return refusal(&error);
    }
    let _permit = REQUESTS.acquire().await;
    let body = match tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, BODY_MAX)).await {
        Ok(Ok(body)) => body,
        Ok(Err(_)) => return problem(413, "the request body is incomplete or larger than 4 MiB"),
        Err(_) => return problem(408, "the request body did not arrive within 30 seconds"),
    };
    let target = head
        .uri
        .path_and_query()
        .and_then(|target| target.as_str().strip_prefix(SCIM_PATH))
        .unwrap_or_default();
    let served =
        app.files.accounts().serve_scim(secret.trim(), head.method.as_str(), target, &body, peer).await;
    served.unwrap_or_else(|error| refusal(&error))
}

pub(super) async fn answer(
    State(app): State<App>,
    Extension(peer): Extension<Peer>,
    request: Request,
) -> Response {
    let (status, body) = serve(app, peer, request).await;
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    if body.is_null() {
        return status.into_response();
    }
    let mut response =
        (status, [(header::CONTENT_TYPE, "application/scim+json")], body.to_string()).into_response();
    let location = body["meta"]["location"].as_str().and_then(|url| HeaderValue::from_str(url).ok());
    if let Some(location) = location.filter(|_| status == StatusCode::CREATED) {
        response.headers_mut().insert(header::LOCATION, location);
    }
    if status == StatusCode::UNAUTHORIZED {
        response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    }
    response
}
