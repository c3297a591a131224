//! The settings of single sign-on and two-step verification.

use super::http::{Answer, Problem};
use axum::{Json, extract::State};
use holdfast_gateway_identity::{
    current,
    sign_on::{self, SignOn},
};
use holdfast_gateway_signon::{code_flow, ldap};
use holdfast_meta_raft_server::Meta;
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Meta> {
    OpenApiRouter::new().routes(routes!(sign_on_settings, set_sign_on)).routes(routes!(test_sign_on))
}

/// The sign-on settings, without their secrets.
#[utoipa::path(get, path = "/v1/sign-on", responses((status = 200, body = SignOn)))]
async fn sign_on_settings(State(meta): State<Meta>) -> Answer<SignOn> {
    Ok(Json(SignOn::clone(&current(&meta).await?.sign_on).without_secrets()))
}

/// Replaces the sign-on settings. Requiring one-time codes ends the browser sessions of local users who have none.
#[utoipa::path(put, path = "/v1/sign-on", request_body = SignOn,
    responses((status = 200, body = SignOn), (status = 400, body = Problem)))]
async fn set_sign_on(State(meta): State<Meta>, Json(settings): Json<SignOn>) -> Answer<SignOn> {
    Ok(Json(sign_on::configure(&meta, &settings).await?.without_secrets()))
}

#[derive(Default, Serialize, ToSchema)]
struct SignOnTest {
    /// Null if the provider publishes its endpoints and keys, or none is set. Only a sign-in tests the client's secret.
    oidc_error: Option<String>,
    /// Null if connecting, binding and searching work, or no directory is set.
    ldap_error: Option<String>,
}

/// Tries settings from a metadata member, without saving them.
#[utoipa::path(post, path = "/v1/sign-on/test", request_body = SignOn,
    responses((status = 200, body = SignOnTest), (status = 400, body = Problem)))]
async fn test_sign_on(State(meta): State<Meta>, Json(settings): Json<SignOn>) -> Answer<SignOnTest> {
    let (settings, mut result) = (settings.complete(&*current(&meta).await?)?, SignOnTest::default());
    if let Some(oidc) = &settings.oidc {
        result.oidc_error = code_flow::test(oidc).await.err().map(|error| error.to_string());
    }
    if let Some(directory) = &settings.ldap {
        result.ldap_error = ldap::test(directory).await.err().map(|error| error.to_string());
    }
    Ok(Json(result))
}
