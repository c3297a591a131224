//! Authenticates requests by session cookie or app password, and refuses cross-site requests.

use super::error::{ApiError, ApiResult};
use crate::app::App;
use axum::{
    Extension,
    extract::{Request, State},
    http::{HeaderMap, header},
    middleware::Next,
    response::Response,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use holdfast_gateway_bucket::rates::Payer;
use holdfast_gateway_common::{BasePath, Peer, meter::Meter};
use holdfast_gateway_files::{Caller, Files, SESSION_SECONDS};

pub(super) const COOKIE: &str = "holdfast_session";

/// Another origin cannot send this header without a CORS preflight, and the API grants none.
const CSRF_HEADER: &str = "x-holdfast-csrf";

/// The `Set-Cookie` value that stores a session's secret, or removes it.
pub(super) fn session_cookie(secret: Option<&str>, peer: Peer, base: &BasePath) -> String {
    let (value, seconds) = secret.map_or(("", 0), |secret| (secret, SESSION_SECONDS));
    let secure = if peer.is_secure() { "; Secure" } else { "" };
    format!("{COOKIE}={value}; Path={base}/api/; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}")
}

/// The values of all cookies with this name.
pub(super) fn cookies<'a>(headers: &'a HeaderMap, name: &'a str) -> impl Iterator<Item = &'a str> {
    let pairs =
        headers.get_all(header::COOKIE).iter().flat_map(|value| value.as_bytes().split(|byte| *byte == b';'));
    pairs.filter_map(move |pair| str::from_utf8(pair).ok()?.trim().strip_prefix(name)?.strip_prefix('='))
}

pub(super) fn session_secret(headers: &HeaderMap) -> ApiResult<&str> {
    let mut secrets = cookies(headers, COOKIE);
    let secret = secrets.next().ok_or_else(|| ApiError::unauthenticated("sign in first"))?;
    // A page on another port or subdomain can add a cookie of the same name.
    if secrets.any(|other| other != secret) {
        return Err(ApiError::denied("the browser sent two sessions: clear this site's cookies"));
    }
    Ok(secret)
}

/// The user and password of a Basic `Authorization` header.
fn basic_credentials(headers: &HeaderMap) -> Option<(String, String)> {
    let (scheme, encoded) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let text = String::from_utf8(BASE64_STANDARD.decode(encoded.trim()).ok()?).ok()?;
    let (user, password) = text.split_once(':').filter(|_| scheme.eq_ignore_ascii_case("basic"))?;
    Some((user.to_owned(), password.to_owned()))
}

/// The session cookie comes first, so that the app also works behind a proxy that asks for a password of its own.
pub(super) async fn authenticate(files: &Files, headers: &HeaderMap, peer: Peer) -> ApiResult<Caller> {
    match (session_secret(headers), basic_credentials(headers)) {
        (Ok(secret), _) => Ok(files.accounts().authenticate_session(secret, peer).await?),
        (Err(_), Some((user, password))) => {
            let mut caller = files.accounts().authenticate_app_password(&user, &password, peer).await?;
            caller.via = holdfast_gateway_files::Via::Web;
            Ok(caller)
        }
        (Err(error), None) => Err(error),
    }
}

/// Middleware that adds the [`Caller`] to a request, or refuses it.
pub(super) async fn require_user(
    State(app): State<App>,
    Extension(peer): Extension<Peer>,
    mut request: Request,
    next: Next,
) -> ApiResult<Response> {
    if let Some(route) = request.extensions().get::<axum::extract::MatchedPath>() {
        Meter::note(|facts| facts.operation = format!("{} {}", request.method(), route.as_str()));
    }
    let caller = authenticate(&app.files, request.headers(), peer).await?;
    // Signing out must work at any limit.
    if !["/session", "/account/sign-out-everywhere"]
        .contains(&request.uri().path().trim_start_matches(super::PREFIX))
    {
        app.files.gateway().charge(Payer::User(&caller.user)).await?;
    }
    request.extensions_mut().insert(caller);
    Ok(next.run(request).await)
}

/// Middleware against cross-site request forgery. `SameSite` alone is not enough: pages in a bucket are served from
/// the S3 port, which is the same site.
pub(super) async fn refuse_cross_site(request: Request, next: Next) -> ApiResult<Response> {
    let headers = request.headers();
    if headers.get("sec-fetch-site").is_some_and(|site| site != "same-origin" && site != "none") {
        return Err(ApiError::denied("the API does not take requests from other sites"));
    }
    // Browsers remember Basic credentials too, but they name the origin of every change.
    let is_program = headers.contains_key(header::AUTHORIZATION)
        && !headers.contains_key(header::COOKIE)
        && !headers.contains_key(header::ORIGIN);
    if !request.method().is_safe() && !is_program && !headers.contains_key(CSRF_HEADER) {
        return Err(ApiError::denied("add the header \"X-Holdfast-CSRF: 1\", or use an app password"));
    }
    Ok(next.run(request).await)
}
