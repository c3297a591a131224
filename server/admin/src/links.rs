//! The public links of all users.

use super::{
    buckets::find,
    http::{Answer, Api, Problem, Refused},
    users::Search,
};
use axum::{
    Json,
    extract::{Path, Query, State},
    http::StatusCode,
};
use holdfast_meta_raft_machine::{
    ask::LinksAfter,
    command::{Command, Request},
    people::PublicLink,
};
use holdfast_meta_raft_server::Meta;
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::new().routes(routes!(public_links)).routes(routes!(delete_public_link))
}

/// A link without its secret, which is not stored.
#[derive(Serialize, ToSchema)]
struct LinkShown {
    /// Pass the last one as `after` to continue.
    position: String,
    id: String,
    bucket: String,
    path: String,
    /// `download` or `upload`.
    kind: &'static str,
    creator: String,
    created_ms: u64,
    expires_ms: Option<u64>,
    has_password: bool,
    downloads_left: Option<u64>,
}

impl From<PublicLink> for LinkShown {
    fn from(PublicLink { position, bucket, id, is_upload, link }: PublicLink) -> Self {
        Self {
            position: hex::encode(position),
            id: hex::encode(id),
            bucket,
            path: String::from_utf8_lossy(&link.path).into_owned(),
            kind: if is_upload { "upload" } else { "download" },
            creator: link.creator,
            created_ms: link.created_ms,
            expires_ms: link.until_ms,
            has_password: link.password.is_some(),
            downloads_left: link.downloads,
        }
    }
}

/// Public links, by bucket. The search looks at the bucket, the path and the creator.
#[utoipa::path(get, path = "/v1/links", params(Search), responses((status = 200, body = Vec<LinkShown>), (status = 400, body = Problem)))]
async fn public_links(State(meta): State<Meta>, Query(page): Query<Search>) -> Answer<Vec<LinkShown>> {
    let after = hex::decode(page.after.as_deref().unwrap_or_default());
    let mut after = after.map_err(|_| Refused::invalid("`after` must be the position of a link"))?;
    let (matches, mut links, mut more) = (page.matcher(), Vec::new(), true);
    while more && links.len() < page.limit() {
        let found;
        (found, more) = meta.ask(LinksAfter { after }).await?;
        after = found.last().map(|link| link.position.clone()).unwrap_or_default();
        let shown = found.into_iter().map(LinkShown::from);
        links.extend(
            shown.filter(|link| [&link.bucket, &link.path, &link.creator].iter().any(|text| matches(text))),
        );
    }
    links.truncate(page.limit());
    Ok(Json(links))
}

/// Revokes a public link.
#[utoipa::path(delete, path = "/v1/links/{bucket}/{id}", params(("bucket" = String, Path), ("id" = String, Path)),
    responses((status = 200), (status = 404, body = Problem)))]
async fn delete_public_link(
    State(meta): State<Meta>,
    Path((bucket, id)): Path<(String, String)>,
) -> Answer<()> {
    let missing = || Refused(StatusCode::NOT_FOUND, "there is no such link".to_owned());
    let id = hex::decode(id).ok().and_then(|id| id.try_into().ok()).ok_or_else(missing)?;
    let remove = Command::RemoveLink { bucket: find(&meta, &bucket).await?.bucket.id, id };
    meta.request(Request::idempotent(remove)).await?.accepted().map(|_| Json(())).map_err(|_| missing())
}
