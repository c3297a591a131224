//! Serves thumbnails. They are rendered for each request, and only browsers cache them.

use super::{
    content::{Binary, open, tag},
    error::{ApiError, ApiResult},
    extract::{Query, User},
};
use crate::{
    app::App,
    thumbnail::{Failure, Refusal, SIDES, of_file},
};
use axum::{
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use holdfast_gateway_bucket::admission::Party;
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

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
    let size = query.size.unwrap_or(SIDES[0]);
    if !SIDES.contains(&size) {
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
    let party = Party::User(user.caller.user.clone());
    let thumbnail = of_file(user.files.gateway(), &party, &file, size).await.map_err(refused)?;
    headers.extend(thumbnail.headers());
    Ok((headers, thumbnail.bytes).into_response())
}

fn refused(failure: Failure) -> ApiError {
    match failure {
        Failure::Refused(Refusal::TooLarge) => {
            ApiError::invalid("the image is too large for a thumbnail: download it instead")
        }
        Failure::Refused(Refusal::Unreadable) => {
            ApiError::invalid("the file is not a readable JPEG, PNG, GIF or WebP image")
        }
        Failure::Throttled(throttled) => throttled.into(),
        Failure::Read(error) => error.into(),
    }
}
