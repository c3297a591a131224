//! The routes that say who may delete permanently in a bucket.

use super::{Answer, Problem};
use crate::{Admin, purging::PurgePolicy};
use axum::{
    Json,
    extract::{Path, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new().routes(routes!(purge_policy, set_purge_policy))
}

/// Who may delete permanently in a bucket.
#[utoipa::path(get, path = "/v1/purge-policies/{bucket}", params(("bucket" = String, Path)),
    responses((status = 200, body = PurgePolicy), (status = 404, body = Problem)))]
async fn purge_policy(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<PurgePolicy> {
    admin.purge_policy(name).await.map(Json)
}

/// Reserves permanent deletion in a bucket for administrators, or lifts that.
#[utoipa::path(put, path = "/v1/purge-policies/{bucket}", params(("bucket" = String, Path)), request_body = PurgePolicy,
    responses((status = 200, body = PurgePolicy), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn set_purge_policy(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(policy): Json<PurgePolicy>,
) -> Answer<PurgePolicy> {
    admin.set_purge_policy(name, policy).await.map(Json)
}
