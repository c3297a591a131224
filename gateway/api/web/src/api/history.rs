//! Version history and the activity feed.

use super::{
    error::ApiResult,
    extract::{Json, Query, User},
    model::{AtPath, parse_version, path_text},
};
use crate::app::App;
use axum::http::StatusCode;
use holdfast_gateway_files::{Author, EventKind, VersionInfo};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(list_versions))
        .routes(routes!(restore_version))
        .routes(routes!(name_version))
        .routes(routes!(list_activity))
}

/// The user and the device, where they are known.
pub(super) fn split(author: Option<Author>) -> (Option<String>, Option<String>) {
    let known = |text: String| Some(text).filter(|text| !text.is_empty());
    author.map_or((None, None), |author| (known(author.user), known(author.device)))
}

#[derive(Serialize, ToSchema)]
struct Version {
    id: String,
    bytes: u64,
    /// When the server stored it.
    modified_ms: u64,
    /// This entry records a deletion.
    deleted: bool,
    latest: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    author: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    device: Option<String>,
}

impl From<VersionInfo> for Version {
    fn from(info: VersionInfo) -> Self {
        let VersionInfo { version, bytes, modified_ms, deleted, latest, name, author, .. } = info;
        let (author, device) = split(author);
        Self { id: version.to_string(), bytes, modified_ms, deleted, latest, name, author, device }
    }
}

/// List the versions of a file, newest first
#[utoipa::path(get, path = "/versions", params(AtPath), responses((status = 200, body = [Version])))]
async fn list_versions(user: User, Query(at): Query<AtPath>) -> ApiResult<Json<Vec<Version>>> {
    let versions = user.open(&at.space).await?.list_versions(at.path.as_bytes()).await?;
    Ok(Json(versions.into_iter().map(Version::from).collect()))
}

#[derive(Deserialize, ToSchema)]
struct VersionRestore {
    space: String,
    path: String,
    version: String,
}

/// Make an old version the newest
#[utoipa::path(post, path = "/versions/restore", request_body = VersionRestore, responses((status = 204)))]
async fn restore_version(user: User, Json(request): Json<VersionRestore>) -> ApiResult<StatusCode> {
    let space = user.open(&request.space).await?;
    space.restore_version(request.path.as_bytes(), Some(parse_version(&request.version)?)).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, ToSchema)]
struct VersionName {
    space: String,
    path: String,
    version: String,
    /// An empty name removes the name.
    name: String,
}

/// Name a version, which keeps it from being pruned
#[utoipa::path(put, path = "/versions/name", request_body = VersionName, responses((status = 204)))]
async fn name_version(user: User, Json(request): Json<VersionName>) -> ApiResult<StatusCode> {
    let space = user.open(&request.space).await?;
    space
        .name_version(request.path.as_bytes(), parse_version(&request.version)?, request.name.trim())
        .await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct ActivityQuery {
    space: String,
    /// Only the changes of this file, or in this folder.
    path: Option<String>,
    /// The `next` of the page before.
    #[param(value_type = Option<String>)]
    before: Option<u64>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum ActivityKind {
    Saved,
    Deleted,
    Moved,
    FolderCreated,
    FolderRemoved,
}

#[derive(Serialize, ToSchema)]
struct Activity {
    id: String,
    kind: ActivityKind,
    path: String,
    /// The id of the file or folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    entry_id: Option<String>,
    /// The earlier path of a move, if that is in the space. /files/move/undo takes the move back.
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<String>,
    /// The saved file or created folder came back from the trash.
    #[serde(skip_serializing_if = "Option::is_none")]
    restored: Option<bool>,
    /// The files that were added, restored or deleted with the folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    files: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    at_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    author: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    device: Option<String>,
}

/// A page can be empty and still have a `next`.
#[derive(Serialize, ToSchema)]
struct ActivityPage {
    items: Vec<Activity>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

/// List the recent changes of a space, newest first
#[utoipa::path(get, path = "/activity", params(ActivityQuery), responses((status = 200, body = ActivityPage)))]
async fn list_activity(user: User, Query(query): Query<ActivityQuery>) -> ApiResult<Json<ActivityPage>> {
    let path = query.path.unwrap_or_default();
    let page = user.open(&query.space).await?.activity_at(path.as_bytes(), query.before).await?;
    let items = page.events.into_iter().map(|event| {
        let kind = match event.kind {
            EventKind::Saved => ActivityKind::Saved,
            EventKind::Deleted => ActivityKind::Deleted,
            EventKind::Moved => ActivityKind::Moved,
            EventKind::DirectoryCreated => ActivityKind::FolderCreated,
            EventKind::DirectoryRemoved => ActivityKind::FolderRemoved,
        };
        let (author, device) = split(event.author);
        Activity {
            id: event.number.to_string(),
            kind,
            path: path_text(event.path),
            entry_id: event.node.map(|node| node.to_string()),
            from: event.from.map(path_text),
            restored: event.restored.then_some(true),
            files: Some(event.files).filter(|files| *files > 0),
            at_ms: event.at_ms,
            author,
            device,
        }
    });
    Ok(Json(ActivityPage { items: items.collect(), next: page.before.map(|number| number.to_string()) }))
}
