//! The routes for public links.

use super::{Answer, Problem};
use crate::{Admin, links::LinkShown, users::Search};
use axum::{
    Json,
    extract::{Path, Query, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new().routes(routes!(public_links)).routes(routes!(delete_public_link))
}

/// Public links, by bucket. The search looks at the bucket, the path and the creator.
#[utoipa::path(get, path = "/v1/links", params(Search), responses((status = 200, body = Vec<LinkShown>), (status = 400, body = Problem)))]
async fn public_links(State(admin): State<Admin>, Query(page): Query<Search>) -> Answer<Vec<LinkShown>> {
    admin.public_links(page).await.map(Json)
}

/// Revokes a public link.
#[utoipa::path(delete, path = "/v1/links/{bucket}/{id}", params(("bucket" = String, Path), ("id" = String, Path)),
    responses((status = 200), (status = 404, body = Problem)))]
async fn delete_public_link(
    State(admin): State<Admin>,
    Path((bucket, id)): Path<(String, String)>,
) -> Answer<()> {
    admin.delete_public_link(bucket, id).await.map(Json)
}
