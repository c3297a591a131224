//! The routes for buckets.

use super::{Answer, Problem};
use crate::{
    Admin,
    buckets::{
        BucketRename, BucketShown, MinioDefaultsChange, NewBucket, OfOwner, PolicyDraft, PolicyVerdict,
    },
    hand_over::{BucketHandOver, HandOverEffects, HandedOver},
    settings::{self, BucketSetting, SettingFaults},
    users::Search,
};
use axum::{
    Json,
    extract::{Path, Query, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(list_buckets, create_bucket))
        .routes(routes!(bucket, rename_bucket, delete_bucket))
        .routes(routes!(preview_hand_over, hand_bucket_over))
        .routes(routes!(bucket_setting, set_bucket_setting))
        .routes(routes!(check_settings))
        .routes(routes!(set_minio_defaults))
        .routes(routes!(check_policy_text))
}

/// Buckets, by name.
#[utoipa::path(get, path = "/v1/buckets", params(Search, OfOwner), responses((status = 200, body = Vec<BucketShown>)))]
async fn list_buckets(
    State(admin): State<Admin>,
    Query(page): Query<Search>,
    Query(only): Query<OfOwner>,
) -> Answer<Vec<BucketShown>> {
    admin.list_buckets(page, only).await.map(Json)
}

/// One bucket.
#[utoipa::path(get, path = "/v1/buckets/{bucket}", params(("bucket" = String, Path)),
    responses((status = 200, body = BucketShown), (status = 404, body = Problem)))]
async fn bucket(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<BucketShown> {
    admin.bucket(name).await.map(Json)
}

/// Creates a bucket or a space.
#[utoipa::path(post, path = "/v1/buckets", request_body = NewBucket,
    responses((status = 200, body = BucketShown), (status = 400, body = Problem), (status = 409, body = Problem)))]
async fn create_bucket(State(admin): State<Admin>, Json(new): Json<NewBucket>) -> Answer<BucketShown> {
    admin.create_bucket(new).await.map(Json)
}

/// Changes the name that people see. The bucket's name and its URLs stay.
#[utoipa::path(patch, path = "/v1/buckets/{bucket}", params(("bucket" = String, Path)), request_body = BucketRename,
    responses((status = 200, body = BucketShown), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn rename_bucket(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(rename): Json<BucketRename>,
) -> Answer<BucketShown> {
    admin.rename_bucket(name, rename).await.map(Json)
}

/// Deletes a bucket that holds no object and no version.
#[utoipa::path(delete, path = "/v1/buckets/{bucket}", params(("bucket" = String, Path)),
    responses((status = 200), (status = 409, body = Problem)))]
async fn delete_bucket(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<()> {
    admin.delete_bucket(name).await.map(Json)
}

/// A dry run of a hand-over: the access keys that it affects, and the settings that stop working.
#[utoipa::path(get, path = "/v1/buckets/{bucket}/hand-over", params(("bucket" = String, Path), BucketHandOver),
    responses((status = 200, body = HandOverEffects), (status = 400, body = Problem)))]
async fn preview_hand_over(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Query(order): Query<BucketHandOver>,
) -> Answer<HandOverEffects> {
    admin.preview_hand_over(name, order).await.map(Json)
}

/// Gives a bucket and its objects to a new owner. Its ACLs stop working. Its policy and its shares stay.
#[utoipa::path(post, path = "/v1/buckets/{bucket}/hand-over", params(("bucket" = String, Path)), request_body = BucketHandOver,
    responses((status = 200, body = HandedOver), (status = 400, body = Problem)))]
async fn hand_bucket_over(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(order): Json<BucketHandOver>,
) -> Answer<HandedOver> {
    admin.hand_bucket_over(name, order).await.map(Json)
}

/// A setting, by its name in the reference of bucket settings, or by its S3 subresource.
#[utoipa::path(get, path = "/v1/buckets/{bucket}/settings/{setting}", params(("bucket" = String, Path), ("setting" = String, Path)),
    responses((status = 200, body = BucketSetting), (status = 404, body = Problem)))]
async fn bucket_setting(
    State(admin): State<Admin>,
    Path(which): Path<(String, String)>,
) -> Answer<BucketSetting> {
    admin.bucket_setting(which).await.map(Json)
}

/// Replaces a setting, or removes it with null. Returns the stored document.
#[utoipa::path(put, path = "/v1/buckets/{bucket}/settings/{setting}", params(("bucket" = String, Path), ("setting" = String, Path)),
    request_body = BucketSetting, responses((status = 200, body = BucketSetting), (status = 400, body = Problem)))]
async fn set_bucket_setting(
    State(admin): State<Admin>,
    Path(which): Path<(String, String)>,
    Json(new): Json<BucketSetting>,
) -> Answer<BucketSetting> {
    admin.set_bucket_setting(which, new).await.map(Json)
}

/// Reads all stored settings, credentials and policies, and lists those that are damaged or malformed.
#[utoipa::path(get, path = "/v1/setting-faults", responses((status = 200, body = SettingFaults)))]
async fn check_settings(State(admin): State<Admin>) -> Answer<SettingFaults> {
    settings::check(&admin.metadata()).await.map(Json)
}

/// Gives a bucket MinIO's standard behavior, or takes it away.
#[utoipa::path(put, path = "/v1/buckets/{bucket}/minio-defaults", params(("bucket" = String, Path)), request_body = MinioDefaultsChange,
    responses((status = 200, body = BucketShown), (status = 404, body = Problem), (status = 409, body = Problem)))]
async fn set_minio_defaults(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(change): Json<MinioDefaultsChange>,
) -> Answer<BucketShown> {
    admin.set_minio_defaults(&name, change).await.map(Json)
}

/// Checks a policy without storing it. Read-only administrators may call this, and it is not audited.
#[utoipa::path(post, path = "/v1/policy-check", request_body = PolicyDraft, responses((status = 200, body = PolicyVerdict)))]
async fn check_policy_text(Json(draft): Json<PolicyDraft>) -> Json<PolicyVerdict> {
    Json(Admin::check_policy_text(draft))
}
