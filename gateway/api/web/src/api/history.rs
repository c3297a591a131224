//! Version history, restores to a point in time, and the activity feed.

use super::{
    error::{ApiError, ApiResult},
    extract::{Json, Query, User},
    model::{AtPath, parse_version, path_text},
};
use crate::app::App;
use axum::{extract::State, http::StatusCode};
use holdfast_gateway_files::{Author, EventKind, RestoreReport, VersionInfo};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

/// Skipped paths that the result of a restore names.
const SKIPPED_MAX: usize = 1000;

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(list_versions))
        .routes(routes!(restore_version))
        .routes(routes!(name_version))
        .routes(routes!(rewind))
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

#[derive(Deserialize, ToSchema)]
struct Rewind {
    space: String,
    path: String,
    at_ms: u64,
}

#[derive(Default, Serialize, ToSchema)]
struct Rewound {
    /// Files that were changed.
    files: u64,
    /// Of these, files that did not exist at that time, and went to the trash.
    removed: u64,
    /// Renames that were undone, and folders that were removed or created again.
    names: u64,
    /// Files whose version of that time is no longer kept.
    unavailable: u64,
    /// Up to 1,000 paths that were left alone, because they changed meanwhile or their name is taken.
    skipped: Vec<String>,
    /// The history of renames may not reach back to that time.
    renames_incomplete: bool,
}

impl Rewound {
    fn add(&mut self, report: RestoreReport) {
        self.files += u64::from(report.files);
        self.removed += u64::from(report.removed);
        self.names += u64::from(report.names);
        self.unavailable += u64::from(report.unknown) + u64::from(report.earlier);
        self.renames_incomplete |= report.is_cut;
        let room = SKIPPED_MAX - self.skipped.len();
        self.skipped.extend(report.taken.into_iter().take(room).map(path_text));
    }
}

async fn run_rewind(user: User, Rewind { space, path, at_ms }: Rewind) -> ApiResult<Json<Rewound>> {
    let (mut result, mut next) = (Rewound::default(), Some(Vec::new()));
    while let Some(after) = next {
        let mut report = user.open(&space).await?.restore_files(path.as_bytes(), at_ms, after).await?;
        next = report.after.take();
        result.add(report);
    }
    let mut names = user.open(&space).await?.restore_names(path.as_bytes(), at_ms).await?;
    while let Some(report) = names.step().await? {
        result.add(report);
    }
    Ok(Json(result))
}

/// Restore a folder to a point in time
///
/// The restore runs to its end even if the client disconnects.
#[utoipa::path(post, path = "/rewind", request_body = Rewind, responses((status = 200, body = Rewound)))]
async fn rewind(State(app): State<App>, user: User, Json(request): Json<Rewind>) -> ApiResult<Json<Rewound>> {
    let busy = |text| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "busy", text);
    let Some(seat) = app.restores.take(user.caller.user.clone()) else {
        return Err(busy("another restore of yours is still running: try again when it has finished"));
    };
    let task = tokio::spawn(async move {
        let _seat = seat;
        run_rewind(user, request).await
    });
    task.await.map_err(|_| busy("the restore was interrupted: run it again"))?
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
