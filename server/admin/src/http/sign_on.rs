//! The routes for the sign-on settings.

use super::{Answer, Problem};
use crate::{Admin, sign_on::SignOnTest};
use axum::{Json, extract::State};
use holdfast_gateway_identity::sign_on::SignOn;
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new().routes(routes!(sign_on_settings, set_sign_on)).routes(routes!(test_sign_on))
}

/// The sign-on settings, without their secrets.
#[utoipa::path(get, path = "/v1/sign-on", responses((status = 200, body = SignOn)))]
async fn sign_on_settings(State(admin): State<Admin>) -> Answer<SignOn> {
    admin.sign_on_settings().await.map(Json)
}

/// Replaces the sign-on settings. Requiring one-time codes ends the browser sessions of local users who have none.
#[utoipa::path(put, path = "/v1/sign-on", request_body = SignOn,
    responses((status = 200, body = SignOn), (status = 400, body = Problem)))]
async fn set_sign_on(State(admin): State<Admin>, Json(settings): Json<SignOn>) -> Answer<SignOn> {
    admin.set_sign_on(settings).await.map(Json)
}

/// Tries settings from a metadata member, without saving them.
#[utoipa::path(post, path = "/v1/sign-on/test", request_body = SignOn,
    responses((status = 200, body = SignOnTest), (status = 400, body = Problem)))]
async fn test_sign_on(State(admin): State<Admin>, Json(settings): Json<SignOn>) -> Answer<SignOnTest> {
    admin.test_sign_on(settings).await.map(Json)
}
