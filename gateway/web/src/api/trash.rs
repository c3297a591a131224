//! Lists and empties the trash of a space.

use super::{
    error::ApiResult,
    extract::{Json, Query, User},
    model::{page_token, parse_page_token, text},
};
use crate::app::App;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(list_trash)).routes(routes!(empty_trash))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct TrashQuery {
    space: String,
    /// The `next` of the page before.
    after: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct TrashItem {
    path: String,
    deleted_ms: u64,
}

/// A page can be empty and still have a `next`.
#[derive(Serialize, ToSchema)]
struct TrashPage {
    items: Vec<TrashItem>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

/// List deleted files
#[utoipa::path(get, path = "/trash", params(TrashQuery), responses((status = 200, body = TrashPage)))]
async fn list_trash(user: User, Query(query): Query<TrashQuery>) -> ApiResult<Json<TrashPage>> {
    let space = user.open(&query.space).await?;
    // The token holds a path, because a key would show a guest the names above a shared folder.
    let root = space.to_key(b"");
    let after = match query.after {
        Some(token) => space.to_key(&parse_page_token(Some(&token))?),
        None => Vec::new(),
    };
    let page = space.list_trash(after).await?;
    let next = page.after.map(|key| key.strip_prefix(root.as_slice()).unwrap_or_default().to_vec());
    let items =
        page.deleted.into_iter().map(|file| TrashItem { path: text(file.path), deleted_ms: file.deleted_ms });
    Ok(Json(TrashPage { items: items.collect(), next: page_token(next) }))
}

#[derive(Deserialize, ToSchema)]
struct SpaceRef {
    space: String,
}

#[derive(Default, Serialize, ToSchema)]
struct Emptied {
    /// Versions that were removed.
    removed: u64,
    /// Versions that stay, because they are locked or were restored meanwhile.
    kept: u64,
}

/// Remove all deleted files permanently
#[utoipa::path(post, path = "/trash/empty", request_body = SpaceRef, responses((status = 200, body = Emptied)))]
async fn empty_trash(user: User, Json(request): Json<SpaceRef>) -> ApiResult<Json<Emptied>> {
    let (mut emptied, mut next) = (Emptied::default(), Some(Vec::new()));
    while let Some(after) = next {
        let report = user.open(&request.space).await?.empty_trash(after).await?;
        emptied.removed += u64::from(report.removed);
        emptied.kept += u64::from(report.kept);
        next = report.after;
    }
    Ok(Json(emptied))
}
