//! Serves thumbnails. They are rendered for each request, and only browsers cache them.

use super::{
    content::{Binary, open, tag},
    error::{ApiError, ApiResult},
    extract::{Query, User},
};
use crate::{
    app::App,
    download::attachment_headers,
    thumbnail::{Refusal, Thumbnail, render},
};
use axum::{
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use futures::TryStreamExt;
use holdfast_gateway_files::OpenFile;
use serde::Deserialize;
use std::time::Duration;
use tokio::{sync::Semaphore, task::spawn_blocking, time::timeout};
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

const SIZES: [u32; 2] = [256, 1600];
const FILE_BYTES_MAX: u64 = 50_000_000;

/// Images that the process decodes at once. Each takes a core, and can take some hundreds of megabytes.
static RENDERS: Semaphore = Semaphore::const_new(2);
const WAIT_MAX: Duration = Duration::from_secs(30);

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
    let Thumbnail { bytes, media_type } = thumbnail_of(&file, size).await?;
    headers.extend(attachment_headers(media_type.replace("image/", "thumbnail.").as_bytes(), media_type));
    Ok((headers, bytes).into_response())
}

async fn thumbnail_of(file: &OpenFile, size: u32) -> ApiResult<Thumbnail> {
    let too_large = || ApiError::invalid("the image is too large for a thumbnail: download it instead");
    if file.version.bytes > FILE_BYTES_MAX {
        return Err(too_large());
    }
    let Ok(Ok(permit)) = timeout(WAIT_MAX, RENDERS.acquire()).await else {
        let message = "the server is busy with other thumbnails: try again in a moment";
        return Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "busy", message));
    };
    let mut source = Vec::with_capacity(file.version.bytes as usize);
    let mut content = file.read(0..file.version.bytes).await?;
    while let Some(piece) = content.try_next().await? {
        source.extend_from_slice(&piece);
    }
    let rendered = spawn_blocking(move || {
        // The work goes on even if the client has left.
        let _permit = permit;
        render(&source, size)
    });
    match rendered.await {
        Ok(Ok(thumbnail)) => Ok(thumbnail),
        Ok(Err(Refusal::TooLarge)) => Err(too_large()),
        Ok(Err(Refusal::Unreadable)) | Err(_) => {
            Err(ApiError::invalid("the file is not a readable JPEG, PNG, GIF or WebP image"))
        }
    }
}
