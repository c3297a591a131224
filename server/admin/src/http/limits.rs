//! The routes for limits on requests and bandwidth.

use super::{Answer, Problem};
use crate::{
    Admin,
    limits::{LimitKind, LimitShown, RateLimit},
};
use axum::{
    Json,
    extract::{Path, State},
};
use serde::Deserialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new().routes(routes!(rate_limits)).routes(routes!(set_rate_limit, remove_rate_limit))
}

/// A missing rate is not limited.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewLimit {
    requests_per_second: Option<u64>,
    /// Uploads and downloads together. At least 100,000.
    bytes_per_second: Option<u64>,
}

/// The limits on requests and bandwidth. Each gateway enforces them by itself.
#[utoipa::path(get, path = "/v1/limits", responses((status = 200, body = Vec<LimitShown>)))]
async fn rate_limits(State(admin): State<Admin>) -> Answer<Vec<LimitShown>> {
    admin.rate_limits().await.map(Json)
}

/// Replaces the limit of a user, of a group as a whole, of each member of a group, or of a bucket.
#[utoipa::path(put, path = "/v1/limits/{kind}/{name}", params(("kind" = LimitKind, Path), ("name" = String, Path)),
    request_body = NewLimit,
    responses((status = 200, body = LimitShown), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn set_rate_limit(
    State(admin): State<Admin>,
    Path((kind, name)): Path<(LimitKind, String)>,
    Json(new): Json<NewLimit>,
) -> Answer<LimitShown> {
    let NewLimit { requests_per_second, bytes_per_second } = new;
    admin.set_rate_limit(kind, name, RateLimit { requests_per_second, bytes_per_second }).await.map(Json)
}

/// Removes a limit.
#[utoipa::path(delete, path = "/v1/limits/{kind}/{name}", params(("kind" = LimitKind, Path), ("name" = String, Path)),
    responses((status = 200, body = LimitShown), (status = 404, body = Problem)))]
async fn remove_rate_limit(
    State(admin): State<Admin>,
    Path((kind, name)): Path<(LimitKind, String)>,
) -> Answer<LimitShown> {
    admin.set_rate_limit(kind, name, RateLimit::default()).await.map(Json)
}
