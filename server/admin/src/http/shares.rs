//! The routes for shares.

use super::{Answer, Problem};
use crate::{
    Admin,
    shares::{ShareAdoption, ShareName, ShareSearch, ShareShown},
};
use axum::{
    Json,
    extract::{Query, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(list_shares))
        .routes(routes!(adopt_share))
        .routes(routes!(remove_share))
}

/// Shares of folders and files, by bucket, guest and path.
#[utoipa::path(get, path = "/v1/shares", params(ShareSearch),
    responses((status = 200, body = Vec<ShareShown>), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn list_shares(
    State(admin): State<Admin>,
    Query(search): Query<ShareSearch>,
) -> Answer<Vec<ShareShown>> {
    admin.list_shares(search).await.map(Json)
}

/// Gives a share a new issuer, which ends its suspension.
#[utoipa::path(post, path = "/v1/shares/adopt", request_body = ShareAdoption,
    responses((status = 200), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn adopt_share(State(admin): State<Admin>, Json(share): Json<ShareAdoption>) -> Answer<()> {
    admin.adopt_share(share).await.map(Json)
}

/// Removes a share.
#[utoipa::path(post, path = "/v1/shares/remove", request_body = ShareName, responses((status = 200), (status = 404, body = Problem)))]
async fn remove_share(State(admin): State<Admin>, Json(share): Json<ShareName>) -> Answer<()> {
    admin.remove_share(share).await.map(Json)
}
