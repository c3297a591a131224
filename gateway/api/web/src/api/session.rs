//! Signing in and out, creating the first administrator, and setting a password from a link.

use super::{
    auth::{authenticate, session_cookie, session_secret},
    error::ApiResult,
    extract::{Json, User},
    thumbnails::PreviewExtensions,
};
use crate::app::App;
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
};
use holdfast_gateway_common::{BasePath, Peer};
use holdfast_gateway_files::{AdminRole, Files, NewPerson, Person, SignIn};
use holdfast_gateway_identity::guests::Guest;
use holdfast_gateway_teamwork::password_reset;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

/// The only routes that need no signed-in user.
pub(super) fn public_routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(get_session, sign_in))
        .routes(routes!(set_up))
        .routes(routes!(accept_invitation))
}

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(sign_out))
}

#[derive(Default, Serialize, ToSchema)]
struct Session {
    /// Missing if nobody is signed in.
    #[serde(skip_serializing_if = "Option::is_none")]
    user: Option<Profile>,
    /// The system has no administrator yet.
    setup_needed: bool,
    /// The name of the OpenID Connect provider. Browsers sign in with it at /api/v1/sso/start.
    #[serde(skip_serializing_if = "Option::is_none")]
    sso_label: Option<String>,
    /// The password was right. Sign in again with `code`.
    #[serde(skip_serializing_if = "Option::is_none")]
    code_needed: Option<bool>,
    /// With `code_needed`: the user must first add this base 32 secret to an authenticator app.
    #[serde(skip_serializing_if = "Option::is_none")]
    two_step_secret: Option<String>,
    /// This sign-in has turned two-step verification on. The codes are shown only now.
    #[serde(skip_serializing_if = "Option::is_none")]
    recovery_codes: Option<Vec<String>>,
    /// The metadata service does not answer. Only the console's health page works.
    #[serde(skip_serializing_if = "Option::is_none")]
    outage: Option<bool>,
    /// The sign-in page should offer to mail a link for a forgotten password.
    #[serde(skip_serializing_if = "Option::is_none")]
    password_reset: Option<bool>,
    /// Missing if nobody is signed in.
    #[serde(skip_serializing_if = "Option::is_none")]
    previews: Option<PreviewExtensions>,
}

#[derive(Serialize, ToSchema)]
struct Profile {
    name: String,
    display_name: String,
    /// Present for those who can open the console.
    #[serde(skip_serializing_if = "Option::is_none")]
    role: Option<AdminRole>,
    /// The user signs in through a provider, and has no password here.
    external: bool,
    /// Present for a guest from outside, who has only what is shared.
    #[serde(skip_serializing_if = "Option::is_none")]
    guest: Option<Guest>,
}

impl From<Person> for Profile {
    fn from(Person { name, display_name, role, is_external, guest }: Person) -> Self {
        Self { name, display_name, role, external: is_external, guest }
    }
}

#[derive(Deserialize, ToSchema)]
struct Login {
    user: String,
    password: String,
    /// A one-time code or a recovery code.
    code: Option<String>,
}

#[derive(Deserialize, ToSchema)]
struct Invitation {
    /// The part of the link after `#`.
    token: String,
    password: String,
}

#[derive(Serialize, ToSchema)]
struct Invited {
    user: String,
}

#[derive(Deserialize, ToSchema)]
struct Setup {
    /// From the link that the server prints when it starts.
    token: String,
    user: String,
    display_name: Option<String>,
    /// The address for alerts and password resets.
    email: Option<String>,
    password: String,
}

async fn session_of(files: &Files, user: Option<&str>) -> ApiResult<Session> {
    let user = match user {
        Some(user) => Some(files.person(user).await?.into()),
        None => None,
    };
    Ok(Session {
        user,
        setup_needed: files.needs_setup().await?,
        sso_label: files.accounts().sso_label(),
        password_reset: password_reset::is_offered(files).then_some(true),
        ..Session::default()
    })
}

async fn signed_in(app: &App, user: &str) -> ApiResult<Session> {
    let session = session_of(&app.files, Some(user)).await?;
    Ok(Session { previews: Some(PreviewExtensions::of(&app.previews)), ..session })
}

/// A name for a session in the list of devices, such as "Firefox on Linux".
pub(super) fn browser_name(headers: &HeaderMap) -> String {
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
    let known = session_secret(&headers).ok().and_then(|secret| app.files.last_known_person(secret, peer));
    if let Some(administrator) = known.filter(|person| person.role.is_some())
        && !app.files.is_metadata_up().await
    {
        return Ok(Json(Session {
            user: Some(administrator.into()),
            outage: Some(true),
            ..Session::default()
        }));
    }
    match authenticate(&app.files, &headers, peer).await {
        Ok(caller) => signed_in(&app, &caller.user).await.map(Json),
        Err(error) if error.is_unauthenticated() => session_of(&app.files, None).await.map(Json),
        Err(error) => Err(error),
    }
}

/// Sign in with a password
#[utoipa::path(post, path = "/session", security(()), request_body = Login,
    responses((status = 200, body = Session)))]
async fn sign_in(
    State(app): State<App>,
    Extension(peer): Extension<Peer>,
    Extension(base): Extension<BasePath>,
    headers: HeaderMap,
    Json(login): Json<Login>,
) -> ApiResult<Response> {
    let code = login.code.filter(|code| !code.trim().is_empty());
    let needs_code = async |two_step_secret| {
        let session =
            Session { code_needed: Some(true), two_step_secret, ..session_of(&app.files, None).await? };
        Ok(Json(session).into_response())
    };
    match app
        .files
        .accounts()
        .sign_in(login.user.trim(), &login.password, code, &browser_name(&headers), peer)
        .await?
    {
        SignIn::Session { user, secret, recovery_codes } => {
            let session = Session { recovery_codes, ..signed_in(&app, &user).await? };
            let cookie = [(header::SET_COOKIE, session_cookie(Some(&secret), peer, &base))];
            Ok((cookie, Json(session)).into_response())
        }
        SignIn::NeedsCode => needs_code(None).await,
        SignIn::NeedsEnrollment(secret) => needs_code(Some(secret)).await,
    }
}

/// Set a password with an invitation or a reset link
#[utoipa::path(post, path = "/invitation", security(()), request_body = Invitation,
    responses((status = 200, body = Invited)))]
async fn accept_invitation(
    State(app): State<App>,
    Extension(peer): Extension<Peer>,
    Json(given): Json<Invitation>,
) -> ApiResult<Json<Invited>> {
    Ok(Json(Invited { user: app.files.accept_invitation(given.token.trim(), given.password, peer).await? }))
}

/// Create the first administrator, and sign in
#[utoipa::path(post, path = "/setup", security(()), request_body = Setup,
    responses((status = 200, body = Session)))]
async fn set_up(
    State(app): State<App>,
    Extension(peer): Extension<Peer>,
    Extension(base): Extension<BasePath>,
    headers: HeaderMap,
    Json(setup): Json<Setup>,
) -> ApiResult<Response> {
    let user = setup.user.trim();
    let new = NewPerson {
        name: user.to_owned(),
        display_name: setup.display_name,
        email: setup.email,
        password: setup.password,
    };
    let secret = app.files.set_up(setup.token.trim(), new, &browser_name(&headers), peer).await?;
    let cookie = [(header::SET_COOKIE, session_cookie(Some(&secret), peer, &base))];
    Ok((cookie, Json(signed_in(&app, user).await?)).into_response())
}

/// Sign out
#[utoipa::path(delete, path = "/session", responses((status = 204)))]
async fn sign_out(Extension(base): Extension<BasePath>, User { files, caller }: User) -> ApiResult<Response> {
    files.accounts().revoke_credential(&caller, caller.device.as_deref().unwrap_or_default()).await?;
    let cookie = [(header::SET_COOKIE, session_cookie(None, caller.peer, &base))];
    Ok((StatusCode::NO_CONTENT, cookie).into_response())
}
