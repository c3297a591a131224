//! Serves thumbnails. They are rendered for each request, and only browsers cache them.

use super::{
    content::{Binary, open, tag},
    error::{ApiError, ApiResult},
    extract::{Query, User},
};
use crate::{
    app::App,
    download::attachment_headers,
    thumbnail::{Refusal, Thumbnail, estimate, render},
};
use axum::{
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use futures::TryStreamExt;
use holdfast_gateway_bucket::admission::Work;
use holdfast_gateway_files::OpenFile;
use serde::Deserialize;
use tokio::task::spawn_blocking;
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

const SIZES: [u32; 2] = [256, 1600];
const FILE_BYTES_MAX: u64 = 50_000_000;

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(get_thumbnail))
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

/// Get a thumbnail of a JPEG, PNG, GIF or WebP image
#[utoipa::path(get, path = "/thumbnail", params(ThumbnailQuery),
    responses((status = 200, body = inline(Binary), content_type = "application/octet-stream")))]
async fn get_thumbnail(
    user: User,
    Query(query): Query<ThumbnailQuery>,
    request: HeaderMap,
) -> ApiResult<Response> {
    let size = query.size.unwrap_or(SIZES[0]);
    if !SIZES.contains(&size) {
        return Err(ApiError::invalid("the thumbnail size must be 256 or 1600"));
    }
    let file = open(&user, &query.space, &query.path, query.version.as_deref()).await?;
    let lifetime =
        if query.version.is_some() { "private, max-age=604800, immutable" } else { "private, no-cache" };
    let mut headers = HeaderMap::new();
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static(lifetime));
    // The next user of the browser must not get it from the cache.
    headers.insert(header::VARY, HeaderValue::from_static("Cookie, Authorization"));
    if tag(&mut headers, &request, &format!("{}-{size}", file.version.etag)) {
        return Ok((StatusCode::NOT_MODIFIED, headers).into_response());
    }
    let Thumbnail { bytes, media_type } = thumbnail_of(&user, &file, size).await?;
    headers.extend(attachment_headers(media_type.replace("image/", "thumbnail.").as_bytes(), media_type));
    Ok((headers, bytes).into_response())
}

fn refused(refusal: Refusal) -> ApiError {
    ApiError::invalid(match refusal {
        Refusal::TooLarge => "the image is too large for a thumbnail: download it instead",
        Refusal::Unreadable => "the file is not a readable JPEG, PNG, GIF or WebP image",
    })
}

async fn thumbnail_of(user: &User, file: &OpenFile, size: u32) -> ApiResult<Thumbnail> {
    if file.version.bytes > FILE_BYTES_MAX {
        return Err(refused(Refusal::TooLarge));
    }
    let turn = user.reserve(Work::Thumbnail).await?;
    let source_memory = user.reserve(Work::Memory(file.version.bytes)).await?;
    let mut source = Vec::with_capacity(file.version.bytes as usize);
    let mut content = file.read(0..file.version.bytes).await?;
    while let Some(piece) = content.try_next().await? {
        source.extend_from_slice(&piece);
    }
    // Blocking work goes on even if the client has left, so it owns the reservations.
    let held = (turn, source_memory, user.reserve(Work::Core).await?);
    let estimated = spawn_blocking(move || estimate(&source, size).map(|bytes| (bytes, source, held)));
    let (bytes, source, held) = estimated.await.unwrap_or(Err(Refusal::Unreadable)).map_err(refused)?;
    if bytes > user.files.gateway().image_bytes_max() {
        return Err(refused(Refusal::TooLarge));
    }
    let image_memory = user.reserve(Work::Image(bytes)).await?;
    let rendered = spawn_blocking(move || {
        let _held = (held, image_memory);
        render(&source, size, bytes)
    });
    rendered.await.unwrap_or(Err(Refusal::Unreadable)).map_err(refused)
}
