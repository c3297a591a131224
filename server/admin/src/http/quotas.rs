//! The routes for bucket quotas and owners' caps.

use super::{Answer, Problem};
use crate::{
    Admin,
    quotas::{BucketQuotaChange, BucketQuotaShown, CapsChange, CapsShown},
};
use axum::{
    Json,
    extract::{Path, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new().routes(routes!(bucket_quota, change_bucket_quota)).routes(routes!(caps, change_caps))
}

/// A bucket's quota, and what counts towards it.
#[utoipa::path(get, path = "/v1/bucket-quotas/{bucket}", params(("bucket" = String, Path)),
    responses((status = 200, body = BucketQuotaShown), (status = 404, body = Problem)))]
async fn bucket_quota(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<BucketQuotaShown> {
    admin.bucket_quota(name).await.map(Json)
}

/// Changes a bucket's quota. What the bucket holds above it stays readable and can be deleted.
#[utoipa::path(patch, path = "/v1/bucket-quotas/{bucket}", params(("bucket" = String, Path)), request_body = BucketQuotaChange,
    responses((status = 200, body = BucketQuotaShown), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn change_bucket_quota(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(change): Json<BucketQuotaChange>,
) -> Answer<BucketQuotaShown> {
    admin.change_bucket_quota(name, change).await.map(Json)
}

/// The caps of a user or `group:NAME`, and what counts towards them.
#[utoipa::path(get, path = "/v1/caps/{owner}", params(("owner" = String, Path)),
    responses((status = 200, body = CapsShown), (status = 400, body = Problem)))]
async fn caps(State(admin): State<Admin>, Path(owner): Path<String>) -> Answer<CapsShown> {
    admin.caps(owner).await.map(Json)
}

/// Changes the caps of a user or `group:NAME`.
#[utoipa::path(patch, path = "/v1/caps/{owner}", params(("owner" = String, Path)), request_body = CapsChange,
    responses((status = 200, body = CapsShown), (status = 400, body = Problem)))]
async fn change_caps(
    State(admin): State<Admin>,
    Path(owner): Path<String>,
    Json(change): Json<CapsChange>,
) -> Answer<CapsShown> {
    admin.change_caps(owner, change).await.map(Json)
}
