//! The routes for webhooks and a bucket's journal.

use super::{Answer, Problem};
use crate::{
    Admin,
    events::{Changes, JournalQuery, WebhookOrder, WebhookShown},
    target_checks::TargetTestResult,
};
use axum::{
    Json,
    extract::{Path, Query, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(webhooks, create_webhook))
        .routes(routes!(delete_webhook))
        .routes(routes!(test_webhook))
        .routes(routes!(changes))
}

/// Webhooks.
#[utoipa::path(get, path = "/v1/webhooks", responses((status = 200, body = Vec<WebhookShown>)))]
async fn webhooks(State(admin): State<Admin>) -> Answer<Vec<WebhookShown>> {
    admin.webhooks().await.map(Json)
}

/// Makes a webhook, or gives one another address.
#[utoipa::path(post, path = "/v1/webhooks", request_body = WebhookOrder,
    responses((status = 200, body = WebhookShown), (status = 400, body = Problem)))]
async fn create_webhook(State(admin): State<Admin>, Json(order): Json<WebhookOrder>) -> Answer<WebhookShown> {
    admin.create_webhook(order).await.map(Json)
}

/// Removes a webhook. Events of buckets that name it wait until there is one again.
#[utoipa::path(delete, path = "/v1/webhooks/{name}", params(("name" = String, Path)),
    responses((status = 200), (status = 404, body = Problem)))]
async fn delete_webhook(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<()> {
    admin.delete_webhook(name).await.map(Json)
}

/// The changes of a bucket, in the order in which they were committed.
#[utoipa::path(get, path = "/v1/buckets/{bucket}/changes", params(("bucket" = String, Path), JournalQuery),
    responses((status = 200, body = Changes), (status = 404, body = Problem)))]
async fn changes(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Query(wanted): Query<JournalQuery>,
) -> Answer<Changes> {
    admin.changes(name, wanted).await.map(Json)
}

/// Sends a test event to a webhook or a broker.
#[utoipa::path(post, path = "/v1/webhooks/{name}/test", params(("name" = String, Path)),
    responses((status = 200, body = TargetTestResult), (status = 404, body = Problem)))]
async fn test_webhook(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<TargetTestResult> {
    admin.test_webhook(name).await.map(Json)
}
