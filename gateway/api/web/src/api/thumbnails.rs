//! Serves thumbnails and other previews.

use super::{
    content::{Binary, last_name, open, tag},
    error::{ApiError, ApiResult},
    extract::{Query, User},
};
use crate::{app::App, download::preview_headers};
use axum::{
    body::Body,
    extract::State,
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use holdfast_gateway_bucket::admission::Party;
use holdfast_gateway_preview::{Failure, Preview, PreviewData, Previews, REVISION, Refusal, SIDES};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(get_thumbnail))
        .routes(routes!(get_preview))
        .routes(routes!(get_preview_data))
        .routes(routes!(get_attachment))
}

/// The extensions that have previews on this gateway, in lower case and without the dot.
#[derive(Serialize, ToSchema)]
pub(super) struct PreviewExtensions {
    /// For /thumbnail.
    thumbnail: Vec<String>,
    /// For /preview.
    pdf: Vec<String>,
}

impl PreviewExtensions {
    pub(super) fn of(previews: &Previews) -> Self {
        let owned = |list: Vec<&str>| -> Vec<String> { list.into_iter().map(str::to_owned).collect() };
        let found = previews.extensions();
        Self { thumbnail: owned(found.thumbnail), pdf: owned(found.pdf) }
    }
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct ThumbnailQuery {
    space: String,
    path: String,
    /// With a version, the browser can keep the thumbnail without asking again.
    version: Option<String>,
    /// Pixels of the longer side: 256 (the default) or 1600.
    size: Option<u32>,
}

/// Get a thumbnail of a picture, a video or a document
///
/// The answer is a JPEG or a PNG. The session lists the extensions. Errors are those of /preview.
#[utoipa::path(get, path = "/thumbnail", params(ThumbnailQuery),
    responses((status = 200, body = inline(Binary), content_type = "application/octet-stream")))]
async fn get_thumbnail(
    State(app): State<App>,
    user: User,
    Query(query): Query<ThumbnailQuery>,
    request: HeaderMap,
) -> ApiResult<Response> {
    let size = query.size.unwrap_or(SIDES[0]);
    if !SIDES.contains(&size) {
        return Err(ApiError::invalid("the thumbnail size must be 256 or 1600"));
    }
    let file = open(&user, &query.space, &query.path, query.version.as_deref()).await?;
    let mut headers = cache_headers(query.version.is_some());
    if tag(&mut headers, &request, &format!("{}-{size}-{REVISION}", file.version.etag)) {
        return Ok((StatusCode::NOT_MODIFIED, headers).into_response());
    }
    let (party, name) = (Party::User(user.caller.user.clone()), last_name(&query.path));
    let thumbnail = app.previews.thumbnail(&party, &file, name, size).await.map_err(refused)?;
    Ok(send(headers, "thumbnail", thumbnail))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct PreviewQuery {
    space: String,
    path: String,
    /// With a version, the browser can keep the preview without asking again.
    version: Option<String>,
}

/// Get an Office or TIFF file as a PDF
///
/// The session lists the extensions. The first request waits for the conversion. The response is an attachment, and has no ranges.
/// A file without a preview gives 400 with one of the codes unsupported, missing_program, outdated_program, no_sandbox,
/// too_large, too_slow, protected and damaged. A fault of the server gives 503 with the code failed.
#[utoipa::path(get, path = "/preview", params(PreviewQuery),
    responses((status = 200, body = inline(Binary), content_type = "application/pdf")))]
async fn get_preview(
    State(app): State<App>,
    user: User,
    Query(query): Query<PreviewQuery>,
    request: HeaderMap,
) -> ApiResult<Response> {
    let file = open(&user, &query.space, &query.path, query.version.as_deref()).await?;
    let mut headers = cache_headers(query.version.is_some());
    if tag(&mut headers, &request, &format!("{}-pdf-{REVISION}", file.version.etag)) {
        return Ok((StatusCode::NOT_MODIFIED, headers).into_response());
    }
    let (party, name) = (Party::User(user.caller.user.clone()), last_name(&query.path));
    let pdf = app.previews.pdf(&party, &file, name).await.map_err(refused)?;
    Ok(send(headers, name, pdf))
}

/// Get the cells of a spreadsheet, the messages of a mail file, or the encoding of any other file
///
/// Errors are those of /preview.
#[utoipa::path(get, path = "/preview/data", params(PreviewQuery), responses((status = 200, body = PreviewData)))]
async fn get_preview_data(
    State(app): State<App>,
    user: User,
    Query(query): Query<PreviewQuery>,
    request: HeaderMap,
) -> ApiResult<Response> {
    let file = open(&user, &query.space, &query.path, query.version.as_deref()).await?;
    let mut headers = cache_headers(query.version.is_some());
    if tag(&mut headers, &request, &format!("{}-data-{REVISION}", file.version.etag)) {
        return Ok((StatusCode::NOT_MODIFIED, headers).into_response());
    }
    let (party, name) = (Party::User(user.caller.user.clone()), last_name(&query.path));
    let data = app.previews.data(&party, &file, name).await.map_err(refused)?;
    Ok(send(headers, name, data))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct AttachmentQuery {
    space: String,
    path: String,
    version: Option<String>,
    /// The message's position in the answer of /preview/data. The default is the first, 0.
    #[serde(default)]
    message: u16,
    /// The position among that message's attachments. The default is the first, 0.
    #[serde(default)]
    attachment: u16,
}

/// Get an attachment of a mail file
///
/// It can have up to 64 MiB. Its name is in the answer of /preview/data. Errors are those of /preview, and 400 with the code
/// no_attachment.
#[utoipa::path(get, path = "/preview/attachment", params(AttachmentQuery),
    responses((status = 200, body = inline(Binary), content_type = "application/octet-stream")))]
async fn get_attachment(
    State(app): State<App>,
    user: User,
    Query(query): Query<AttachmentQuery>,
) -> ApiResult<Response> {
    let file = open(&user, &query.space, &query.path, query.version.as_deref()).await?;
    let (party, name) = (Party::User(user.caller.user.clone()), last_name(&query.path));
    let content = app.previews.attachment(&party, &file, name, query.message, query.attachment).await;
    Ok(send(cache_headers(query.version.is_some()), "attachment", content.map_err(refused)?))
}

fn cache_headers(has_version: bool) -> HeaderMap {
    let lifetime = if has_version { "private, max-age=604800, immutable" } else { "private, no-cache" };
    HeaderMap::from_iter([
        (header::CACHE_CONTROL, HeaderValue::from_static(lifetime)),
        // The next user of the browser must not get it from the cache.
        (header::VARY, HeaderValue::from_static("Cookie, Authorization")),
    ])
}

fn send(mut headers: HeaderMap, name: &str, preview: Preview) -> Response {
    headers.extend(preview_headers(name, &preview));
    (headers, Body::from_stream(preview.content)).into_response()
}

fn refused(failure: Failure) -> ApiError {
    match failure {
        Failure::Refused(refusal) => {
            if matches!(refusal, Refusal::Failed(_)) {
                // The cause can name the server's paths. The log has it.
                let message = "The server could not make the preview. Try again later.";
                return ApiError::new(StatusCode::SERVICE_UNAVAILABLE, refusal.code(), message);
            }
            ApiError::new(StatusCode::BAD_REQUEST, refusal.code(), refusal.to_string())
        }
        Failure::Throttled(throttled) => throttled.into(),
        Failure::Read(error) => error.into(),
    }
}
