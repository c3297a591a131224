//! Lists and empties the trash of a space.

use super::{
    error::{ApiError, ApiResult},
    extract::{Json, Query, User},
    history::split,
    model::{EntryKind, page_token, parse_page_token, text},
};
use crate::app::App;
use holdfast_core::ids::NodeId;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(list_trash))
        .routes(routes!(empty_trash))
        .routes(routes!(list_trash_items))
        .routes(routes!(restore_trash_item))
        .routes(routes!(purge_trash_item))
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

/// A file or folder that somebody deleted.
#[derive(Serialize, ToSchema)]
struct DeletedItem {
    /// The id of the file or folder, which it keeps when it is restored.
    id: String,
    /// Opaque. Together with `id`, it names the item in requests.
    location: String,
    path: String,
    kind: EntryKind,
    deleted_ms: u64,
    /// Unknown for deletions by lifecycle rules.
    #[serde(skip_serializing_if = "Option::is_none")]
    author: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    device: Option<String>,
    files: u64,
    bytes: u64,
}

/// A page can be empty and still have a `next`.
#[derive(Serialize, ToSchema)]
struct DeletedItems {
    items: Vec<DeletedItem>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
    /// The user may delete permanently.
    may_purge: bool,
    /// Only administrators may delete permanently.
    purge_reserved: bool,
    /// The space belongs to a team of the user's, so a purge also removes what colleagues deleted.
    team: bool,
}

/// List the trash, with one item for each deleted file or folder
#[utoipa::path(get, path = "/trash/items", params(TrashQuery), responses((status = 200, body = DeletedItems)))]
async fn list_trash_items(user: User, Query(query): Query<TrashQuery>) -> ApiResult<Json<DeletedItems>> {
    let space = user.open(&query.space).await?;
    let page = space.list_trash_items(&parse_page_token(query.after.as_deref())?).await?;
    let items = page.items.into_iter().map(|item| {
        let (author, device) = split(item.author);
        DeletedItem {
            id: item.node.to_string(),
            location: page_token(Some(item.location)).unwrap_or_default(),
            path: text(item.path),
            kind: if item.is_folder { EntryKind::Folder } else { EntryKind::File },
            deleted_ms: item.deleted_ms,
            author,
            device,
            files: item.files,
            bytes: item.bytes,
        }
    });
    Ok(Json(DeletedItems {
        items: items.collect(),
        next: page_token(page.after),
        may_purge: space.may_purge(),
        purge_reserved: space.is_purge_reserved(),
        team: space.auth().is_team_member(),
    }))
}

#[derive(Deserialize, ToSchema)]
struct DeletedItemRef {
    space: String,
    id: String,
    location: String,
}

impl DeletedItemRef {
    fn parse(&self) -> ApiResult<(NodeId, Vec<u8>)> {
        let parsed = self.id.parse().map(NodeId).ok().zip(parse_page_token(Some(&self.location)).ok());
        parsed.ok_or_else(|| {
            ApiError::invalid("the id and the location must be those of an item that /trash/items lists")
        })
    }
}

#[derive(Serialize, ToSchema)]
struct RestoredItem {
    /// Where it is now. If its name was taken, it has "(restored)" in its name.
    path: String,
    files: u64,
}

/// Restore one item of the trash, with its shares and links
#[utoipa::path(post, path = "/trash/restore", request_body = DeletedItemRef, responses((status = 200, body = RestoredItem)))]
async fn restore_trash_item(user: User, Json(item): Json<DeletedItemRef>) -> ApiResult<Json<RestoredItem>> {
    let (node, location) = item.parse()?;
    let restored = user.open(&item.space).await?.restore_item(node, &location).await?;
    Ok(Json(RestoredItem { path: text(restored.path), files: restored.files }))
}

/// Remove one item of the trash permanently
#[utoipa::path(post, path = "/trash/purge", request_body = DeletedItemRef, responses((status = 200, body = Emptied)))]
async fn purge_trash_item(user: User, Json(item): Json<DeletedItemRef>) -> ApiResult<Json<Emptied>> {
    let (node, location) = item.parse()?;
    let report = user.open(&item.space).await?.purge_item(node, &location).await?;
    Ok(Json(Emptied { removed: u64::from(report.removed), kept: u64::from(report.kept) }))
}
