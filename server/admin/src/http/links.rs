//! The routes for public links.

use super::{Answer, Problem};
use crate::{
    Admin,
    links::{LinkFilter, LinkPolicyScope, LinkPolicyShown, LinkRulesChange, LinkShown},
    users::Search,
};
use axum::{
    Json,
    extract::{Path, Query, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(public_links))
        .routes(routes!(delete_public_link))
        .routes(routes!(link_policy, change_link_policy))
}

/// Public links, by bucket. The search looks at the bucket, the path and the creator.
#[utoipa::path(get, path = "/v1/links", params(Search, LinkFilter), responses((status = 200, body = Vec<LinkShown>), (status = 400, body = Problem)))]
async fn public_links(
    State(admin): State<Admin>,
    Query(page): Query<Search>,
    Query(only): Query<LinkFilter>,
) -> Answer<Vec<LinkShown>> {
    admin.public_links(page, only).await.map(Json)
}

/// The rules for the public links of the cluster or of a bucket.
#[utoipa::path(get, path = "/v1/link-policy", params(LinkPolicyScope),
    responses((status = 200, body = LinkPolicyShown), (status = 404, body = Problem)))]
async fn link_policy(
    State(admin): State<Admin>,
    Query(scope): Query<LinkPolicyScope>,
) -> Answer<LinkPolicyShown> {
    admin.link_policy(scope).await.map(Json)
}

/// Changes the rules for public links. Existing links that break them end permanently.
#[utoipa::path(patch, path = "/v1/link-policy", params(LinkPolicyScope), request_body = LinkRulesChange,
    responses((status = 200, body = LinkPolicyShown), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn change_link_policy(
    State(admin): State<Admin>,
    Query(scope): Query<LinkPolicyScope>,
    Json(change): Json<LinkRulesChange>,
) -> Answer<LinkPolicyShown> {
    admin.change_link_policy(scope, change).await.map(Json)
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
