//! The routes for remote clusters.

use super::{Answer, Problem};
use crate::{
    Admin,
    remotes::{RemoteOrder, RemoteShown},
};
use axum::{
    Json,
    extract::{Path, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new().routes(routes!(remotes, create_remote)).routes(routes!(delete_remote))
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
    responses((status = 200), (status = 404, body = Problem)))]
async fn delete_remote(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<()> {
    admin.delete_remote(name).await.map(Json)
}
