//! Signing in and out, and creating the first administrator.

use super::{
    auth::{authenticate, session_cookie},
    error::ApiResult,
    extract::{Json, User},
};
use crate::app::App;
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
};
use holdfast_gateway_common::Peer;
use holdfast_gateway_files::{Files, NewPerson};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

/// The only routes that need no signed-in user.
pub(super) fn public_routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(get_session, sign_in)).routes(routes!(set_up))
}

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(sign_out))
}

#[derive(Serialize, ToSchema)]
struct Session {
    /// Missing if nobody is signed in.
    #[serde(skip_serializing_if = "Option::is_none")]
    user: Option<Profile>,
    /// The system has no administrator yet.
    setup_needed: bool,
}

#[derive(Serialize, ToSchema)]
struct Profile {
    name: String,
    display_name: String,
    administrator: bool,
}

#[derive(Deserialize, ToSchema)]
struct Login {
    user: String,
    password: String,
}

#[derive(Deserialize, ToSchema)]
struct Setup {
    /// From the link that the server prints when it starts.
    token: String,
    user: String,
    display_name: Option<String>,
    password: String,
}

async fn session_of(files: &Files, user: Option<&str>) -> ApiResult<Json<Session>> {
    let person = match user {
        Some(user) => Some(files.person(user).await?),
        None => None,
    };
    let user = person.map(|person| Profile {
        name: person.name,
        display_name: person.display_name,
        administrator: person.administrator,
    });
    Ok(Json(Session { user, setup_needed: files.needs_setup().await? }))
}

/// A name for a session in the list of devices, such as "Firefox on Linux".
fn browser_name(headers: &HeaderMap) -> String {
    // Each browser also names those that it imitates, so the order matters.
    const BROWSERS: [(&str, &str); 7] = [
        ("Edg", "Edge"),
        ("OPR/", "Opera"),
        ("Firefox/", "Firefox"),
        ("FxiOS/", "Firefox"),
        ("Chrome/", "Chrome"),
        ("CriOS/", "Chrome"),
        ("Safari/", "Safari"),
    ];
    const SYSTEMS: [(&str, &str); 7] = [
        ("Android", "Android"),
        ("iPhone", "iPhone"),
        ("iPad", "iPad"),
        ("Windows", "Windows"),
        ("Macintosh", "macOS"),
        ("CrOS", "ChromeOS"),
        ("Linux", "Linux"),
    ];
    let agent = headers.get(header::USER_AGENT).and_then(|agent| agent.to_str().ok()).unwrap_or_default();
    let find = |names: [(&str, &'static str); 7]| names.iter().find(|it| agent.contains(it.0)).map(|it| it.1);
    let browser = find(BROWSERS).unwrap_or("Browser");
    find(SYSTEMS).map_or_else(|| browser.to_owned(), |system| format!("{browser} on {system}"))
}

/// Show who is signed in
#[utoipa::path(get, path = "/session", security(()), responses((status = 200, body = Session)))]
async fn get_session(
    State(app): State<App>,
    Extension(peer): Extension<Peer>,
    headers: HeaderMap,
) -> ApiResult<Json<Session>> {
    match authenticate(&app.files, &headers, peer).await {
        Ok(caller) => session_of(&app.files, Some(&caller.user)).await,
        Err(error) if error.is_unauthenticated() => session_of(&app.files, None).await,
        Err(error) => Err(error),
    }
}

/// Sign in with a password
#[utoipa::path(post, path = "/session", security(()), request_body = Login,
    responses((status = 200, body = Session)))]
async fn sign_in(
    State(app): State<App>,
    Extension(peer): Extension<Peer>,
    headers: HeaderMap,
    Json(login): Json<Login>,
) -> ApiResult<Response> {
    let user = login.user.trim();
    let secret = app.files.sign_in(user, &login.password, &browser_name(&headers), peer).await?;
    let cookie = [(header::SET_COOKIE, session_cookie(Some(&secret), peer))];
    Ok((cookie, session_of(&app.files, Some(user)).await?).into_response())
}

/// Create the first administrator, and sign in
#[utoipa::path(post, path = "/setup", security(()), request_body = Setup,
    responses((status = 200, body = Session)))]
async fn set_up(
    State(app): State<App>,
    Extension(peer): Extension<Peer>,
    headers: HeaderMap,
    Json(setup): Json<Setup>,
) -> ApiResult<Response> {
    let user = setup.user.trim();
    let new = NewPerson { name: user.to_owned(), display_name: setup.display_name, password: setup.password };
    let secret = app.files.set_up(setup.token.trim(), new, &browser_name(&headers), peer).await?;
    let cookie = [(header::SET_COOKIE, session_cookie(Some(&secret), peer))];
    Ok((cookie, session_of(&app.files, Some(user)).await?).into_response())
}

/// Sign out
#[utoipa::path(delete, path = "/session", responses((status = 204)))]
async fn sign_out(User { files, caller }: User) -> ApiResult<Response> {
    files.revoke_credential(&caller, caller.device.as_deref().unwrap_or_default()).await?;
    Ok((StatusCode::NO_CONTENT, [(header::SET_COOKIE, session_cookie(None, caller.peer))]).into_response())
}
