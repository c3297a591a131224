//! The browser's part of an app's sign-in: showing which app asks, and approving it.

use super::{
    error::{ApiError, ApiResult},
    extract::{Json, Query, User},
};
use crate::app::App;
use axum::{extract::State, http::StatusCode};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(get_app_login, approve_app_login))
}

#[derive(Deserialize, ToSchema)]
struct AppLoginToken {
    /// From the URL that the app has opened in the browser.
    flow: String,
}

#[derive(Serialize, ToSchema)]
struct AppLogin {
    /// As the app calls itself. It is not verified.
    app: String,
    /// The IP address from which the app has asked.
    address: String,
    started_ms: u64,
}

fn require_enabled(app: &App) -> ApiResult<()> {
    if app.endpoints.nextcloud_apps {
        return Ok(());
    }
    Err(ApiError::denied("this server does not accept Nextcloud apps: ask your administrator"))
}

/// Show which app asks to sign in
#[utoipa::path(get, path = "/account/app-login", params(("flow" = String, Query)),
    responses((status = 200, body = AppLogin)))]
async fn get_app_login(
    State(app): State<App>,
    user: User,
    Query(token): Query<AppLoginToken>,
) -> ApiResult<Json<AppLogin>> {
    require_enabled(&app)?;
    let flow = user.files.accounts().describe_login_flow(&user.caller, &token.flow).await?;
    Ok(Json(AppLogin { app: flow.app, address: flow.address.to_string(), started_ms: flow.started_ms }))
}

/// Approve an app's sign-in, which gives it an app password
#[utoipa::path(post, path = "/account/app-login", request_body = AppLoginToken, responses((status = 204)))]
async fn approve_app_login(
    State(app): State<App>,
    user: User,
    Json(token): Json<AppLoginToken>,
) -> ApiResult<StatusCode> {
    require_enabled(&app)?;
    user.files.accounts().approve_login_flow(&user.caller, &token.flow).await?;
    Ok(StatusCode::NO_CONTENT)
}
