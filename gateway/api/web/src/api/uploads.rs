//! Resumable uploads.

use super::{
    content::{Binary, incoming, nanoseconds},
    error::ApiResult,
    extract::{Json, Path, Query, User},
    files::{OnConflict, placement},
    model::Found,
};
use crate::app::App;
use axum::{
    body::Body,
    http::{HeaderMap, StatusCode},
};
use holdfast_gateway_bucket::{admission::Work, rates::Payer};
use holdfast_gateway_files as files;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(start_upload, list_uploads))
        .routes(routes!(get_upload, cancel_upload))
        .routes(routes!(upload_piece))
        .routes(routes!(complete_upload))
}

#[derive(Deserialize, ToSchema)]
struct NewUpload {
    space: String,
    /// Missing parents are created.
    path: String,
    bytes: u64,
    modified_ms: Option<i64>,
    on_conflict: Option<OnConflict>,
}

/// An unfinished upload. It expires after seven days.
#[derive(Serialize, ToSchema)]
struct Upload {
    /// Works through any gateway, and only for the user who started the upload.
    id: String,
    /// The size of every piece but the last.
    piece_bytes: u64,
    /// The numbers of the pieces that are stored.
    received: Vec<u16>,
}

/// Start a resumable upload
#[utoipa::path(post, path = "/uploads", request_body = NewUpload, responses((status = 200, body = Upload)))]
async fn start_upload(user: User, Json(new): Json<NewUpload>) -> ApiResult<Json<Upload>> {
    let (mtime_ns, on_conflict) = (nanoseconds(new.modified_ms)?, placement(new.on_conflict).on_conflict);
    let file = files::NewUpload { bytes: new.bytes, mtime_ns, on_conflict };
    let upload = user.open(&new.space).await?.start_upload(new.path.as_bytes(), file).await?;
    Ok(Json(Upload { id: upload.id(), piece_bytes: upload.piece_bytes(), received: Vec::new() }))
}

#[derive(Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
struct UploadPage {
    space: String,
    /// The `id` of the previous page's last upload.
    after: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct UnfinishedUpload {
    id: String,
    path: String,
    /// The user who started it, or the ARN of an S3 client if that is known.
    user: Option<String>,
    created_ms: u64,
    /// The bytes that have arrived. They count towards the quota.
    bytes: u64,
}

/// List the unfinished uploads of all users in a space
///
/// For the owner, and the members of the space's team. A page has at most 100, and an empty page is the last.
#[utoipa::path(get, path = "/uploads", params(UploadPage), responses((status = 200, body = [UnfinishedUpload])))]
async fn list_uploads(user: User, Query(page): Query<UploadPage>) -> ApiResult<Json<Vec<UnfinishedUpload>>> {
    let uploads = user.open(&page.space).await?.unfinished_uploads(page.after.as_deref()).await?;
    let shown = |files::UnfinishedUpload { id, path, user, created_ms, bytes }: files::UnfinishedUpload| {
        UnfinishedUpload { id, path: String::from_utf8_lossy(&path).into_owned(), user, created_ms, bytes }
    };
    Ok(Json(uploads.into_iter().map(shown).collect()))
}

/// See which pieces have arrived
#[utoipa::path(get, path = "/uploads/{id}", params(("id" = String, Path)), responses((status = 200, body = Upload)))]
async fn get_upload(user: User, Path(id): Path<String>) -> ApiResult<Json<Upload>> {
    let upload = user.files.open_upload(&user.caller, &id).await?;
    Ok(Json(Upload { id, piece_bytes: upload.piece_bytes(), received: upload.received().await? }))
}

/// Send a piece
///
/// Pieces are numbered from 1. They can be sent in parallel, and again.
#[utoipa::path(put, path = "/uploads/{id}/pieces/{number}", params(("id" = String, Path), ("number" = u16, Path)),
    request_body(content = inline(Binary), content_type = "application/octet-stream"), responses((status = 204)))]
async fn upload_piece(
    user: User,
    Path((id, number)): Path<(String, u16)>,
    headers: HeaderMap,
    body: Body,
) -> ApiResult<StatusCode> {
    let (length, body) = incoming(&headers, body);
    user.admit(Work::Upload(length.unwrap_or(u64::MAX))).await?;
    let upload = user.files.open_upload(&user.caller, &id).await?;
    user.files.gateway().charge(Payer::Bucket(upload.bucket_name())).await?;
    upload.write_piece(number, length, body).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Create the file from its pieces
#[utoipa::path(post, path = "/uploads/{id}/complete", params(("id" = String, Path)),
    responses((status = 200, body = Found)))]
async fn complete_upload(user: User, Path(id): Path<String>) -> ApiResult<Json<Found>> {
    Ok(Json(user.files.open_upload(&user.caller, &id).await?.complete().await?.into()))
}

/// Cancel an upload
///
/// The owner of a space, and the members of its team, can cancel every upload in it.
#[utoipa::path(delete, path = "/uploads/{id}", params(("id" = String, Path)), responses((status = 204)))]
async fn cancel_upload(user: User, Path(id): Path<String>) -> ApiResult<StatusCode> {
    user.files.cancel_upload(&user.caller, &id).await?;
    Ok(StatusCode::NO_CONTENT)
}
