//! Lists pictures and videos by the date taken.

use super::{
    error::ApiResult,
    extract::{Json, Query, User},
    model::{Entry, text},
};
use crate::app::App;
use axum::extract::State;
use holdfast_gateway_search::{self as search, PhotoIndex, PhotoRequest};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(list_photos))
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum PhotoOrder {
    Newest,
    Oldest,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct PhotoQuery {
    /// The id of a space.
    space: String,
    /// A folder, whose subfolders are included. Empty for the whole space.
    path: String,
    /// Which photos come first: `newest` by default.
    #[param(inline)]
    order: Option<PhotoOrder>,
    /// With `newest`, the list has the photos taken before this time. With `oldest`, it has the others.
    from_ms: Option<i64>,
    /// The `next` of the page before, which overrides `from_ms`.
    after: Option<String>,
    /// 200 by default, and at most 500.
    limit: Option<u32>,
}

#[derive(Serialize, ToSchema)]
struct Photo {
    path: String,
    entry: Entry,
    /// The date in the file's content, or else its modification time. It has whole seconds.
    taken_ms: i64,
    can_edit: bool,
}

/// While `indexing`, photos can be missing or lack their date. An `unindexed` space has no list.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum PhotoState {
    Complete,
    Indexing,
    Unindexed,
}

#[derive(Serialize, ToSchema)]
struct PhotoPage {
    photos: Vec<Photo>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
    state: PhotoState,
}

/// List the pictures and videos of a space or a folder by the date taken
#[utoipa::path(get, path = "/photos", params(PhotoQuery), responses((status = 200, body = PhotoPage)))]
async fn list_photos(
    State(app): State<App>,
    user: User,
    Query(query): Query<PhotoQuery>,
) -> ApiResult<Json<PhotoPage>> {
    let PhotoQuery { space, path, order, from_ms, after, limit } = query;
    let is_oldest_first = matches!(order, Some(PhotoOrder::Oldest));
    let after = after.filter(|token| !token.is_empty());
    let request = PhotoRequest { space, folder: path.into_bytes(), is_oldest_first, from_ms, after, limit };
    let page = app.search.photos(&user.caller, request).await?;
    let photo = |search::Photo { path, entry, taken_ms, can_edit }| Photo {
        path: text(path),
        entry: entry.into(),
        taken_ms,
        can_edit,
    };
    let state = match page.index {
        PhotoIndex::Complete => PhotoState::Complete,
        PhotoIndex::Behind => PhotoState::Indexing,
        PhotoIndex::Off => PhotoState::Unindexed,
    };
    Ok(Json(PhotoPage { photos: page.photos.into_iter().map(photo).collect(), next: page.next, state }))
}
