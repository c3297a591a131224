//! The two redirects of a sign-in through OpenID Connect. Browsers follow them; programs do not call them.

use super::{
    auth::{cookies, session_cookie},
    extract::Query,
    session::browser_name,
};
use crate::app::App;
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, header},
    response::{AppendHeaders, IntoResponse, Redirect, Response},
};
use holdfast_gateway_common::{BasePath, Peer};
use holdfast_gateway_files::{Callback, SsoError};
use serde::Deserialize;

const COOKIE: &str = "holdfast_sso";

/// How long a person may take at the provider.
const ATTEMPT_SECONDS: u32 = 15 * 60;

#[derive(Deserialize)]
pub(super) struct Returned {
    #[serde(default)]
    state: String,
    code: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
}

/// `Lax`, because the browser comes back from the provider's site.
fn attempt_cookie(secret: Option<&str>, peer: Peer, base: &BasePath) -> String {
    let (value, seconds) = secret.map_or(("", 0), |secret| (secret, ATTEMPT_SECONDS));
    let secure = if peer.is_secure() { "; Secure" } else { "" };
    format!("{COOKIE}={value}; Path={base}/api/v1/sso/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}")
}

/// The page shows its own text for each code, so a link cannot make it show another.
fn failure(error: SsoError, base: &BasePath) -> Response {
    let code = match error {
        SsoError::Unavailable => "unavailable",
        SsoError::Denied => "denied",
        SsoError::Expired => "expired",
        SsoError::Disabled => "disabled",
        SsoError::Unmapped => "unmapped",
    };
    Redirect::to(&format!("{base}/?sso_error={code}")).into_response()
}

pub(super) async fn start(
    State(app): State<App>,
    Extension(peer): Extension<Peer>,
    Extension(base): Extension<BasePath>,
) -> Response {
    match app.files.accounts().start_sso(peer).await {
        Ok((url, secret)) => {
            ([(header::SET_COOKIE, attempt_cookie(Some(&secret), peer, &base))], Redirect::to(&url))
                .into_response()
        }
        Err(error) => failure(error, &base),
    }
}

pub(super) async fn callback(
    State(app): State<App>,
    Extension(peer): Extension<Peer>,
    Extension(base): Extension<BasePath>,
    headers: HeaderMap,
    Query(returned): Query<Returned>,
) -> Response {
    let attempt = cookies(&headers, COOKIE).next();
    let callback = Callback {
        attempt,
        state: &returned.state,
        code: returned.code.as_deref(),
        error: returned.error.as_deref(),
        error_description: returned.error_description.as_deref(),
    };
    match app.files.accounts().finish_sso(&callback, &browser_name(&headers), peer).await {
        Ok(secret) => {
            let cookies = [session_cookie(Some(&secret), peer, &base), attempt_cookie(None, peer, &base)];
            (
                AppendHeaders(cookies.map(|cookie| (header::SET_COOKIE, cookie))),
                Redirect::to(&format!("{base}/")),
            )
                .into_response()
        }
        Err(error) => failure(error, &base),
    }
}
