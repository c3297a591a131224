//! Signing in through the browser (login flow v2), and signing out.

use crate::{
    Session, empty,
    error::{Answer, Failure, Result, fail, unknown_route, wrong_method},
    json,
    request::Incoming,
    set_header,
};
use holdfast_gateway_files::Files;
use hyper::{Response, StatusCode, header};
use serde_json::{Value, json};

/// Serves the routes that need no credentials. `names` follow `/index.php/`.
pub(crate) async fn answer(files: &Files, request: &Incoming, names: &[&str]) -> Answer {
    let mut response = match (request.method(), names) {
        ("POST", ["login", "v2"]) => start(files, request).await?,
        ("POST", ["login", "v2", "poll"]) => poll(files, request).await,
        // An app asks this after a 401. Any answer but `{"wipe": true}` leaves its files alone.
        ("POST", ["core", "wipe", "check"]) => empty(StatusCode::NOT_FOUND),
        (_, ["login", "v2"] | ["login", "v2", "poll"]) => return wrong_method(),
        _ => return unknown_route(),
    };
    set_header(&mut response, "cache-control", "no-store");
    Ok(response)
}

async fn start(files: &Files, request: &Incoming) -> Answer {
    // The header has the name of the device, which need not be ASCII.
    let agent = request.head.headers.get(header::USER_AGENT).map(|agent| agent.as_bytes());
    let agent = String::from_utf8_lossy(agent.unwrap_or_default());
    let tokens = files.accounts().start_login_flow(&agent, request.peer).await?;
    let origin = request.origin();
    Ok(json(&json!({
        "poll": { "token": tokens.poll, "endpoint": format!("{origin}/index.php/login/v2/poll") },
        "login": format!("{origin}/connect?flow={}", tokens.browser),
    })))
}

/// The Android app stops polling at the first answer that has a body, so only a success has one.
async fn poll(files: &Files, request: &Incoming) -> Response<s3s::Body> {
    let Some(token) = request.parameter("token") else { return empty(StatusCode::NOT_FOUND) };
    match files.accounts().poll_login_flow(&token, request.peer).await {
        Ok(Some(login)) => json(
            &json!({ "server": request.origin(), "loginName": login.user, "appPassword": login.password }),
        ),
        Ok(None) => empty(StatusCode::NOT_FOUND),
        Err(error) => {
            let failure = Failure::from(error);
            let mut response = empty(failure.status);
            failure.add_headers(&mut response);
            response
        }
    }
}

/// Serves `core/apppassword` and `core/getapppassword` of the OCS API.
pub(crate) async fn app_password(session: &Session, names: &[&str]) -> Result<Value> {
    match (session.request.method(), names) {
        ("DELETE", ["core", "apppassword"]) => {
            session.files.accounts().revoke_own_app_password(&session.caller).await?;
            Ok(json!([]))
        }
        // Apps take this status to mean that they can keep the password that they have.
        ("GET", ["core", "getapppassword"]) => {
            fail(StatusCode::FORBIDDEN, "this request already uses an app password")
        }
        _ => wrong_method(),
    }
}
