//! An administrator's view of a space on a legal hold, as it was at an earlier time.

use super::{
    content::{Binary, archive_seat, last_name},
    error::{ApiError, ApiResult},
    extract::{Json, Query, User},
    model::{EntryKind, path_text},
};
use crate::{
    app::App,
    download::{attachment_headers, media_type},
    zip,
};
use axum::{
    body::Body,
    extract::State,
    http::{HeaderValue, header},
    response::{IntoResponse, Response},
};
use futures::StreamExt;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::admission::Work;
use holdfast_gateway_files::{Snapshot, SnapshotItem};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(list_held_folder))
        .routes(routes!(download_held_file))
        .routes(routes!(download_held_zip))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct HeldQuery {
    /// The bucket's name.
    space: String,
    at_ms: u64,
    /// From /holds/files. The root by default.
    id: Option<String>,
}

impl HeldQuery {
    async fn open(&self, user: &User) -> ApiResult<(Snapshot, NodeId)> {
        let snapshot = user.files.snapshot(&user.caller, &self.space, self.at_ms).await?;
        let id = self.id.as_deref().map_or(Ok(NodeId::ROOT), |id| id.parse().map(NodeId));
        Ok((snapshot, id.map_err(|_| ApiError::invalid("the id must be a number that /holds/files lists"))?))
    }
}

#[derive(Serialize, ToSchema)]
struct HeldEntry {
    id: String,
    name: String,
    kind: EntryKind,
    bytes: u64,
    /// Absent for a folder, and for a file whose content was no longer kept when the hold began.
    #[serde(skip_serializing_if = "Option::is_none")]
    saved_ms: Option<u64>,
}

#[derive(Serialize, ToSchema)]
struct HeldFolder {
    /// The folder's path at that time.
    path: String,
    entries: Vec<HeldEntry>,
}

/// List a folder of a space on a legal hold as it was at an earlier time
///
/// Only administrators can use the routes below /holds, and each use is audited.
#[utoipa::path(get, path = "/holds/files", params(HeldQuery), responses((status = 200, body = HeldFolder)))]
async fn list_held_folder(user: User, Query(query): Query<HeldQuery>) -> ApiResult<Json<HeldFolder>> {
    let _turn = user.reserve(Work::Listing).await?;
    let (snapshot, folder) = query.open(&user).await?;
    let (key, items) = snapshot.list(folder).await?;
    let convert = |item: SnapshotItem| HeldEntry {
        id: item.node.to_string(),
        kind: if item.key.ends_with(b"/") { EntryKind::Folder } else { EntryKind::File },
        name: last_name(&path_text(item.key)).to_owned(),
        bytes: item.bytes,
        saved_ms: item.version.map(|_| item.modified_ms),
    };
    Ok(Json(HeldFolder { path: path_text(key), entries: items.into_iter().map(convert).collect() }))
}

/// Download a file of a space on a legal hold as it was at an earlier time
#[utoipa::path(get, path = "/holds/content", params(HeldQuery),
    responses((status = 200, body = inline(Binary), content_type = "application/octet-stream")))]
async fn download_held_file(user: User, Query(query): Query<HeldQuery>) -> ApiResult<Response> {
    let (snapshot, id) = query.open(&user).await?;
    let (key, file) = snapshot.open_file(id).await?;
    let (path, bytes) = (path_text(key), file.version.bytes);
    let mut headers = attachment_headers(last_name(&path).as_bytes(), media_type(&path));
    headers.insert(header::CONTENT_LENGTH, HeaderValue::from(bytes));
    user.admit(Work::Download(bytes)).await?;
    Ok((headers, Body::from_stream(file.read(0..bytes).await?)).into_response())
}

/// Download a folder of a space on a legal hold as a ZIP archive of an earlier time
#[utoipa::path(get, path = "/holds/zip", params(HeldQuery),
    responses((status = 200, body = inline(Binary), content_type = "application/octet-stream")))]
async fn download_held_zip(
    State(app): State<App>,
    user: User,
    Query(query): Query<HeldQuery>,
) -> ApiResult<Response> {
    let (snapshot, folder) = query.open(&user).await?;
    let seat = archive_seat(&app, &user)?;
    user.admit(Work::Download(u64::MAX)).await?;
    let (key, items) = snapshot.archive(folder).await?;
    let path = path_text(key);
    let title = if path.is_empty() { &query.space } else { last_name(&path) };
    let headers = attachment_headers(format!("{title}.zip").as_bytes(), "application/zip");
    let archive = zip::stream(items).inspect(move |_| {
        let _held_until_the_end = &seat;
    });
    Ok((headers, Body::from_stream(archive)).into_response())
}
