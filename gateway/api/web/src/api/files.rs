//! Looks up, creates, moves, copies and deletes files and folders.

use super::{
    error::{ApiError, ApiResult},
    extract::{Json, Query, User},
    locks::FileLock,
    model::{AtPath, Entry, Found, text},
};
use crate::app::App;
use axum::http::StatusCode;
use holdfast_gateway_files::{self as files, ErrorKind, GatewayError, Placed, Placement, Space};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(get_entry))
        .routes(routes!(create_folder))
        .routes(routes!(move_entry))
        .routes(routes!(undo_move))
        .routes(routes!(count_sharing))
        .routes(routes!(copy_entry))
        .routes(routes!(delete_entries))
        .routes(routes!(undelete_entries))
}

/// What to do if the name is taken. `replace` makes a new version of a file, and `keep_both` picks "name (2).ext".
#[derive(Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum OnConflict {
    Fail,
    Replace,
    KeepBoth,
}

/// Missing parents are always created, and a taken name fails unless the request says otherwise.
pub(super) fn placement(on_conflict: Option<OnConflict>) -> Placement {
    let on_conflict = match on_conflict {
        None | Some(OnConflict::Fail) => files::OnConflict::Fail,
        Some(OnConflict::Replace) => files::OnConflict::Replace,
        Some(OnConflict::KeepBoth) => files::OnConflict::KeepBoth,
    };
    Placement { on_conflict, create_parents: true, expected: None }
}

impl From<Placed> for Found {
    fn from(placed: Placed) -> Self {
        Self { path: text(placed.path), entry: placed.entry.into() }
    }
}

/// Look up a file or folder
#[utoipa::path(get, path = "/files/entry", params(AtPath), responses((status = 200, body = Entry)))]
async fn get_entry(user: User, Query(at): Query<AtPath>) -> ApiResult<Json<Entry>> {
    let space = user.open(&at.space).await?;
    let lock = FileLock::on(&space.locks().await?, &at.path);
    let entry = space.stat_with_totals(at.path.as_bytes()).await?;
    let missing = || GatewayError::new(ErrorKind::NotFound, "there is no such file or folder");
    Ok(Json(Entry { lock, ..Entry::from(entry.ok_or_else(missing)?) }))
}

#[derive(Deserialize, ToSchema)]
struct NewFolder {
    space: String,
    path: String,
}

/// Create a folder and its missing parents
#[utoipa::path(post, path = "/files/folder", request_body = NewFolder, responses((status = 200, body = Entry)))]
async fn create_folder(user: User, Json(new): Json<NewFolder>) -> ApiResult<Json<Entry>> {
    Ok(Json(user.open(&new.space).await?.create_folder(new.path.as_bytes(), true).await?.into()))
}

#[derive(Deserialize, ToSchema)]
struct Transfer {
    space: String,
    from: String,
    /// The full new path.
    to: String,
    /// The space of `to`, if it is another one.
    to_space: Option<String>,
    on_conflict: Option<OnConflict>,
}

impl Transfer {
    async fn spaces(&self, user: &User) -> ApiResult<(Space, Space)> {
        let source = user.open(&self.space).await?;
        let target = match &self.to_space {
            Some(target) => user.open(target).await?,
            None => source.clone(),
        };
        if matches!(self.on_conflict, Some(OnConflict::Replace))
            && let Some(from) = source.stat(self.from.as_bytes()).await?
            && let Some(to) = target.stat(self.to.as_bytes()).await?
            && (from.file.is_none() || to.file.is_none())
        {
            return Err(ApiError::invalid("only a file can replace a file: delete the destination first"));
        }
        Ok((source, target))
    }
}

/// Move or rename a file or folder
#[utoipa::path(post, path = "/files/move", request_body = Transfer, responses((status = 200, body = Found)))]
async fn move_entry(user: User, Json(transfer): Json<Transfer>) -> ApiResult<Json<Found>> {
    let (source, target) = transfer.spaces(&user).await?;
    let (from, to) = (transfer.from.as_bytes(), transfer.to.as_bytes());
    Ok(Json(source.move_to(from, &target, to, placement(transfer.on_conflict)).await?.into()))
}

#[derive(Deserialize, ToSchema)]
struct MoveUndo {
    space: String,
    /// The id of the file or folder that was moved.
    id: String,
    /// Its path before the move.
    from: String,
    /// Its path after the move.
    to: String,
    /// The space of `to` and `id`, if it is another one.
    to_space: Option<String>,
}

/// Undo a move or rename
#[utoipa::path(post, path = "/files/move/undo", request_body = MoveUndo, responses((status = 204)))]
async fn undo_move(user: User, Json(undo): Json<MoveUndo>) -> ApiResult<StatusCode> {
    let node = undo
        .id
        .parse()
        .map(holdfast_core::ids::NodeId)
        .map_err(|_| ApiError::invalid("the id must be that of a file or folder"))?;
    let (source, target) =
        (user.open(&undo.space).await?, user.open(undo.to_space.as_ref().unwrap_or(&undo.space)).await?);
    source.undo_move_to(undo.from.as_bytes(), &target, undo.to.as_bytes(), node).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, ToSchema)]
struct SharingQuery {
    space: String,
    /// At most 1,000 files or folders.
    paths: Vec<String>,
}

/// Both are 0 for guests, who cannot see shares and links.
#[derive(Serialize, ToSchema)]
struct SharingCounts {
    shares: u64,
    links: u64,
}

/// Count the shares and links that deleting files and folders would suspend
#[utoipa::path(post, path = "/files/sharing-counts", request_body = SharingQuery, responses((status = 200, body = SharingCounts)))]
async fn count_sharing(user: User, Json(query): Json<SharingQuery>) -> ApiResult<Json<SharingCounts>> {
    let paths: Vec<_> = query.paths.into_iter().map(String::into_bytes).collect();
    let files::SharingCounts { shares, links } = user.open(&query.space).await?.count_sharing(&paths).await?;
    Ok(Json(SharingCounts { shares, links }))
}

/// Copy a file or folder
#[utoipa::path(post, path = "/files/copy", request_body = Transfer, responses((status = 200, body = Found)))]
async fn copy_entry(user: User, Json(transfer): Json<Transfer>) -> ApiResult<Json<Found>> {
    let (source, target) = transfer.spaces(&user).await?;
    let (from, to) = (transfer.from.as_bytes(), transfer.to.as_bytes());
    Ok(Json(source.copy_to(from, &target, to, placement(transfer.on_conflict)).await?.into()))
}

#[derive(Deserialize, ToSchema)]
struct Selection {
    space: String,
    /// At most 1,000 files or folders. Missing ones are skipped.
    paths: Vec<String>,
    /// Needed in a space that keeps no versions, and so has no trash.
    allow_permanent: Option<bool>,
}

#[derive(Serialize, ToSchema)]
struct Deleted {
    files: u64,
    /// Pass it to /files/undelete as `since_ms` to undo the deletion.
    deleted_ms: u64,
}

/// Move files and folders to the trash
#[utoipa::path(post, path = "/files/delete", request_body = Selection, responses((status = 200, body = Deleted)))]
async fn delete_entries(user: User, Json(selection): Json<Selection>) -> ApiResult<Json<Deleted>> {
    let paths: Vec<_> = selection.paths.into_iter().map(String::into_bytes).collect();
    let space = user.open(&selection.space).await?;
    if !space.keeps_versions() && selection.allow_permanent != Some(true) {
        let text = "this space keeps no versions, so a deletion would be permanent";
        return Err(ApiError::new(StatusCode::CONFLICT, "no_trash", text));
    }
    let files::Deleted { files, deleted_ms } = space.delete(&paths).await?;
    Ok(Json(Deleted { files, deleted_ms }))
}

#[derive(Deserialize, ToSchema)]
struct Undelete {
    space: String,
    /// At most 1,000 files or folders.
    paths: Vec<String>,
    /// Restores only what was deleted at or after this time.
    since_ms: Option<u64>,
}

#[derive(Serialize, ToSchema)]
struct Undeleted {
    files: u64,
}

/// Restore files and folders from the trash
#[utoipa::path(post, path = "/files/undelete", request_body = Undelete, responses((status = 200, body = Undeleted)))]
async fn undelete_entries(user: User, Json(undelete): Json<Undelete>) -> ApiResult<Json<Undeleted>> {
    let paths: Vec<_> = undelete.paths.into_iter().map(String::into_bytes).collect();
    let files = user.open(&undelete.space).await?.undelete(&paths, undelete.since_ms).await?;
    Ok(Json(Undeleted { files }))
}
