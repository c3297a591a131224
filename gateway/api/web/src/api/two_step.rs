//! A user's own two-step verification.

use super::{
    error::{ApiError, ApiResult},
    extract::{Json, User},
};
use crate::app::App;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(get_two_step, begin_two_step))
        .routes(routes!(confirm_two_step))
        .routes(routes!(end_two_step))
}

#[derive(Serialize, ToSchema)]
struct TwoStep {
    enabled: bool,
    /// An administrator requires it.
    required: bool,
    recovery_codes_left: usize,
}

#[derive(Deserialize, ToSchema)]
struct CurrentPassword {
    password: String,
}

#[derive(Serialize, ToSchema)]
struct TwoStepSecret {
    /// In base 32, for an authenticator app: SHA-1, 6 digits, 30 seconds.
    secret: String,
}

#[derive(Deserialize, ToSchema)]
struct OneTimeCode {
    code: String,
}

#[derive(Serialize, ToSchema)]
struct RecoveryCodes {
    /// Each works once in place of a code. They are shown only now.
    recovery_codes: Vec<String>,
}

/// Show whether two-step verification is on
#[utoipa::path(get, path = "/account/two-step", responses((status = 200, body = TwoStep)))]
async fn get_two_step(user: User) -> ApiResult<Json<TwoStep>> {
    let holdfast_gateway_files::TwoStep { enabled, required, recovery_codes_left } =
        user.files.accounts().two_step(&user.caller).await?;
    Ok(Json(TwoStep { enabled, required, recovery_codes_left }))
}

/// Create a secret for an authenticator app
#[utoipa::path(post, path = "/account/two-step", request_body = CurrentPassword, responses((status = 200, body = TwoStepSecret)))]
async fn begin_two_step(user: User, Json(given): Json<CurrentPassword>) -> ApiResult<Json<TwoStepSecret>> {
    let secret = user
        .files
        .accounts()
        .begin_two_step(&user.caller, &given.password)
        .await
        .map_err(ApiError::of_confirmation)?;
    Ok(Json(TwoStepSecret { secret }))
}

/// Turn two-step verification on with the app's first code, and end the other browser sessions
#[utoipa::path(post, path = "/account/two-step/confirm", request_body = OneTimeCode, responses((status = 200, body = RecoveryCodes)))]
async fn confirm_two_step(user: User, Json(given): Json<OneTimeCode>) -> ApiResult<Json<RecoveryCodes>> {
    Ok(Json(RecoveryCodes {
        recovery_codes: user.files.accounts().confirm_two_step(&user.caller, &given.code).await?,
    }))
}

/// Turn two-step verification off
#[utoipa::path(post, path = "/account/two-step/disable", request_body = CurrentPassword, responses((status = 204)))]
async fn end_two_step(user: User, Json(given): Json<CurrentPassword>) -> ApiResult<StatusCode> {
    user.files
        .accounts()
        .end_two_step(&user.caller, &given.password)
        .await
        .map_err(ApiError::of_confirmation)?;
    Ok(StatusCode::NO_CONTENT)
}
