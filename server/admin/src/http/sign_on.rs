//! The routes for the sign-on settings.

use super::{Answer, Problem};
use crate::{
    Admin,
    audit::Origin,
    sign_on::{CheckDirectory, CreatedScimToken, NewScimToken, SignOnTest},
};
use axum::{
    Extension, Json,
    extract::{Path, State},
};
use holdfast_gateway_identity::sign_on::{SignOn, directory_check::DirectoryCheck, scim_tokens::ScimToken};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(sign_on_settings, set_sign_on))
        .routes(routes!(test_sign_on))
        .routes(routes!(check_directory))
        .routes(routes!(scim_tokens, create_scim_token))
        .routes(routes!(revoke_scim_token))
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

/// Checks all directory users now. Those who are gone, disabled or no longer mapped lose their access.
#[utoipa::path(post, path = "/v1/sign-on/check", request_body = CheckDirectory,
    responses((status = 200, body = DirectoryCheck), (status = 400, body = Problem)))]
async fn check_directory(
    State(admin): State<Admin>,
    Extension(origin): Extension<Origin>,
    Json(request): Json<CheckDirectory>,
) -> Answer<DirectoryCheck> {
    admin.check_directory(request, &origin).await.map(Json)
}

/// The SCIM tokens, without their secrets.
#[utoipa::path(get, path = "/v1/scim-tokens", responses((status = 200, body = Vec<ScimToken>)))]
async fn scim_tokens(State(admin): State<Admin>) -> Answer<Vec<ScimToken>> {
    admin.scim_tokens().await.map(Json)
}

/// Creates a token for the provider's SCIM client. An admin token cannot do this.
#[utoipa::path(post, path = "/v1/scim-tokens", request_body = NewScimToken,
    responses((status = 200, body = CreatedScimToken), (status = 400, body = Problem), (status = 409, body = Problem)))]
async fn create_scim_token(
    State(admin): State<Admin>,
    Extension(origin): Extension<Origin>,
    Json(new): Json<NewScimToken>,
) -> Answer<CreatedScimToken> {
    admin.create_scim_token(new, &origin).await.map(Json)
}

/// Revokes a SCIM token, and returns the others.
#[utoipa::path(delete, path = "/v1/scim-tokens/{name}", params(("name" = String, Path)),
    responses((status = 200, body = Vec<ScimToken>), (status = 404, body = Problem)))]
async fn revoke_scim_token(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<Vec<ScimToken>> {
    admin.revoke_scim_token(name).await.map(Json)
}
