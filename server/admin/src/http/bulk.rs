//! The routes that change many records at once: `holdfast apply` and the import of MinIO's users.

use super::{Answer, Problem};
use crate::{
    Admin,
    apply::{Applied, ApplyRequest},
    audit::Origin,
    import::{ImportRequest, Imported},
    tokens::CallerCredential,
};
use axum::{
    Extension, Json,
    extract::{DefaultBodyLimit, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) const BODY_MAX: usize = 64 << 20;

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(apply))
        .routes(routes!(import_users))
        .layer(DefaultBodyLimit::max(BODY_MAX))
}

/// Makes policies, users, access keys and buckets match a declared state. If a change fails, the earlier ones stay.
#[utoipa::path(post, path = "/v1/apply", request_body = ApplyRequest,
    responses((status = 200, body = Applied), (status = 400, body = Problem), (status = 409, body = Problem)))]
async fn apply(
    State(admin): State<Admin>,
    Extension(origin): Extension<Origin>,
    caller: Option<Extension<CallerCredential>>,
    Json(request): Json<ApplyRequest>,
) -> Answer<Applied> {
    admin.acting_for(caller.map(|caller| caller.0)).apply(&origin, request).await.map(Json)
}

/// Imports users, groups, policies and access keys from a MinIO IAM export.
#[utoipa::path(post, path = "/v1/imports", request_body = ImportRequest,
    responses((status = 200, body = Imported), (status = 400, body = Problem)))]
async fn import_users(
    State(admin): State<Admin>,
    Extension(origin): Extension<Origin>,
    caller: Option<Extension<CallerCredential>>,
    Json(request): Json<ImportRequest>,
) -> Answer<Imported> {
    admin.acting_for(caller.map(|caller| caller.0)).import_users(&origin, request).await.map(Json)
}
