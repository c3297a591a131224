//! The routes for the search index.

use super::{Answer, Problem, SignedIn};
use crate::{
    Admin,
    search::{ContentSearchChange, ContentSearchShown, FileNames, SearchStatus},
};
use axum::{
    Extension, Json,
    extract::{Path, State},
};
use holdfast_server_health::model::Said;
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(search_status))
        .routes(routes!(inspect_search))
        .routes(routes!(rebuild_search))
        .routes(routes!(content_search, set_content_search))
}

/// The index of each gateway, and the files that could not be read. A console session does not get their keys.
#[utoipa::path(get, path = "/v1/search", responses((status = 200, body = SearchStatus)))]
async fn search_status(
    State(admin): State<Admin>,
    session: Option<Extension<SignedIn>>,
) -> Answer<SearchStatus> {
    let names = if session.is_some() { FileNames::Hidden } else { FileNames::Shown };
    admin.search_status(names).await.map(Json)
}

/// The status with the files' keys. It is audited, and read-only administrators are refused.
#[utoipa::path(post, path = "/v1/search/inspect", responses((status = 200, body = SearchStatus)))]
async fn inspect_search(State(admin): State<Admin>) -> Answer<SearchStatus> {
    admin.search_status(FileNames::Shown).await.map(Json)
}

/// Discards the index on all gateways, and builds it again. Names are still searched meanwhile.
#[utoipa::path(post, path = "/v1/search/rebuild", responses((status = 200, body = Said), (status = 409, body = Problem)))]
async fn rebuild_search(State(admin): State<Admin>) -> Answer<Said> {
    admin.rebuild_search().await.map(Json)
}

/// Whether the contents of a bucket's files are searched.
#[utoipa::path(get, path = "/v1/content-search/{bucket}", params(("bucket" = String, Path)),
    responses((status = 200, body = ContentSearchShown), (status = 404, body = Problem)))]
async fn content_search(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<ContentSearchShown> {
    admin.content_search(name).await.map(Json)
}

/// Turns a bucket's content search on or off, or returns it to the default.
#[utoipa::path(put, path = "/v1/content-search/{bucket}", params(("bucket" = String, Path)), request_body = ContentSearchChange,
    responses((status = 200, body = ContentSearchShown), (status = 404, body = Problem), (status = 409, body = Problem)))]
async fn set_content_search(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(change): Json<ContentSearchChange>,
) -> Answer<ContentSearchShown> {
    admin.set_content_search(name, change).await.map(Json)
}
