//! The routes for remotes, replication and delivery backlogs.

use super::{Answer, Problem};
use crate::{
    Admin,
    delivery::{BucketBacklog, DeliveryBacklogs, DestinationStatus, MissingReplica},
    remotes::{RemoteOrder, RemoteShown},
    target_checks::{RemoteTest, TargetTestResult},
};
use axum::{
    Json,
    extract::{Path, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(remotes, create_remote))
        .routes(routes!(delete_remote))
        .routes(routes!(delivery_backlogs))
        .routes(routes!(replication_status))
        .routes(routes!(copy_existing))
        .routes(routes!(missing_replicas))
        .routes(routes!(clear_missing_replicas))
        .routes(routes!(test_remote))
        .routes(routes!(bucket_backlogs))
}

/// Other clusters.
#[utoipa::path(get, path = "/v1/remotes", responses((status = 200, body = Vec<RemoteShown>)))]
async fn remotes(State(admin): State<Admin>) -> Answer<Vec<RemoteShown>> {
    admin.remotes().await.map(Json)
}

/// Makes another cluster known, or changes how it is reached.
#[utoipa::path(post, path = "/v1/remotes", request_body = RemoteOrder,
    responses((status = 200, body = RemoteShown), (status = 400, body = Problem)))]
async fn create_remote(State(admin): State<Admin>, Json(order): Json<RemoteOrder>) -> Answer<RemoteShown> {
    admin.create_remote(order).await.map(Json)
}

/// Forgets another cluster. What is to be copied there waits until there is one of that name again.
#[utoipa::path(delete, path = "/v1/remotes/{name}", params(("name" = String, Path)),
    responses((status = 200), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn delete_remote(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<()> {
    admin.delete_remote(name).await.map(Json)
}

/// The replication destinations, webhooks and brokers that fail or lag.
#[utoipa::path(get, path = "/v1/backlogs", responses((status = 200, body = DeliveryBacklogs)))]
async fn delivery_backlogs(State(admin): State<Admin>) -> Answer<DeliveryBacklogs> {
    admin.delivery_backlogs().await.map(Json)
}

/// The state of each replication destination of a bucket.
#[utoipa::path(get, path = "/v1/buckets/{bucket}/replication", params(("bucket" = String, Path)),
    responses((status = 200, body = Vec<DestinationStatus>), (status = 404, body = Problem)))]
async fn replication_status(
    State(admin): State<Admin>,
    Path(name): Path<String>,
) -> Answer<Vec<DestinationStatus>> {
    admin.replication_status(name).await.map(Json)
}

/// Starts or repeats the copy of a bucket's existing objects, under all of its replication rules.
#[utoipa::path(post, path = "/v1/buckets/{bucket}/copy-existing", params(("bucket" = String, Path)),
    responses((status = 200, body = Vec<DestinationStatus>), (status = 400, body = Problem), (status = 404, body = Problem),
        (status = 409, body = Problem)))]
async fn copy_existing(
    State(admin): State<Admin>,
    Path(name): Path<String>,
) -> Answer<Vec<DestinationStatus>> {
    admin.copy_existing(name).await.map(Json)
}

/// Checks that a remote accepts its keys for a bucket. Nothing is written.
#[utoipa::path(post, path = "/v1/remotes/{name}/test", params(("name" = String, Path)), request_body = RemoteTest,
    responses((status = 200, body = TargetTestResult), (status = 404, body = Problem)))]
async fn test_remote(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(test): Json<RemoteTest>,
) -> Answer<TargetTestResult> {
    admin.test_remote(name, test).await.map(Json)
}

/// The backlog of each replication destination and event rule of a bucket, including the healthy ones.
#[utoipa::path(get, path = "/v1/buckets/{bucket}/backlogs", params(("bucket" = String, Path)),
    responses((status = 200, body = Vec<BucketBacklog>), (status = 404, body = Problem)))]
async fn bucket_backlogs(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<Vec<BucketBacklog>> {
    admin.bucket_backlogs(name).await.map(Json)
}

/// Lists up to 200 failed or skipped objects for each destination. It shows file names, so it is audited.
#[utoipa::path(post, path = "/v1/buckets/{bucket}/missing-replicas", params(("bucket" = String, Path)),
    responses((status = 200, body = Vec<MissingReplica>), (status = 404, body = Problem)))]
async fn missing_replicas(
    State(admin): State<Admin>,
    Path(name): Path<String>,
) -> Answer<Vec<MissingReplica>> {
    admin.missing_replicas(name, false).await.map(Json)
}

/// Returns that list and clears it, which ends the health warning.
#[utoipa::path(post, path = "/v1/buckets/{bucket}/clear-missing-replicas", params(("bucket" = String, Path)),
    responses((status = 200, body = Vec<MissingReplica>), (status = 404, body = Problem)))]
async fn clear_missing_replicas(
    State(admin): State<Admin>,
    Path(name): Path<String>,
) -> Answer<Vec<MissingReplica>> {
    admin.missing_replicas(name, true).await.map(Json)
}
