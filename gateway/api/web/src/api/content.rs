//! Downloads and uploads whole files, and downloads folders as ZIP archives.

use super::{
    error::{ApiError, ApiResult},
    extract::{Json, Query, User},
    files::{OnConflict, placement},
    model::{AtPath, Found, parse_version},
};
use crate::{
    app::App,
    download::{attachment_headers, media_type},
    zip,
};
use axum::{
    body::{Body, HttpBody},
    extract::{RawQuery, State},
    http::{HeaderMap, HeaderValue, Method, StatusCode, header},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt};
use holdfast_core::{ids::NodeId, seats::Seat};
use holdfast_gateway_bucket::admission::Work;
use holdfast_gateway_bucket::versions::{WantedBytes, range_applies};
use holdfast_gateway_files::{OpenFile, Placement, WriteOptions};
use holdfast_gateway_pipeline::upload::BoxError;
use serde::Deserialize;
use utoipa::{
    IntoParams, PartialSchema, ToSchema,
    openapi::{KnownFormat, ObjectBuilder, RefOr, Schema, SchemaFormat, Type},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(download_file, upload_file)).routes(routes!(download_zip))
}

/// Raw bytes, in the OpenAPI document.
pub(super) struct Binary;

impl PartialSchema for Binary {
    fn schema() -> RefOr<Schema> {
        let format = SchemaFormat::KnownFormat(KnownFormat::Binary);
        ObjectBuilder::new().schema_type(Type::String).format(Some(format)).into()
    }
}

impl ToSchema for Binary {}

/// The declared length of a request's body, and its bytes.
pub(super) fn incoming(
    headers: &HeaderMap,
    body: Body,
) -> (Option<u64>, impl Stream<Item = Result<Bytes, BoxError>> + Send + Unpin + use<>) {
    let declared = headers.get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    (declared.or(body.size_hint().exact()), body.into_data_stream().map_err(axum::Error::into_inner))
}

pub(super) fn nanoseconds(modified_ms: Option<i64>) -> ApiResult<Option<i64>> {
    let invalid =
        || ApiError::invalid("\"modified_ms\" must be milliseconds since 1970, before the year 2262");
    modified_ms.map(|ms| ms.checked_mul(1_000_000).ok_or_else(invalid)).transpose()
}

pub(super) fn last_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// Adds an `ETag` to a response's headers, and tells whether the request says that the client has that content.
pub(crate) fn tag(response: &mut HeaderMap, request: &HeaderMap, tag: &str) -> bool {
    let quoted = format!("\"{tag}\"");
    let lists = request.get_all(header::IF_NONE_MATCH).iter().filter_map(|list| list.to_str().ok());
    let mut known = lists.flat_map(|list| list.split(',')).map(|tag| tag.trim().trim_start_matches("W/"));
    let is_known = known.any(|known| known == "*" || known == quoted);
    response.extend(HeaderValue::try_from(quoted).ok().map(|quoted| (header::ETAG, quoted)));
    is_known
}

pub(super) async fn open(user: &User, space: &str, path: &str, version: Option<&str>) -> ApiResult<OpenFile> {
    let version = version.map(parse_version).transpose()?;
    Ok(user.open(space).await?.open_file(path.as_bytes(), version).await?)
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct DownloadQuery {
    space: String,
    path: String,
    /// The current version by default.
    version: Option<String>,
}

/// Download a file
///
/// Supports `HEAD`, a single `Range`, `If-Range` and `If-None-Match`. The response is always an attachment.
#[utoipa::path(get, path = "/content", params(DownloadQuery),
    responses((status = 200, body = inline(Binary), content_type = "application/octet-stream")))]
async fn download_file(
    user: User,
    Query(query): Query<DownloadQuery>,
    method: Method,
    request: HeaderMap,
) -> ApiResult<Response> {
    let file = open(&user, &query.space, &query.path, query.version.as_deref()).await?;
    let (name, size) = (last_name(&query.path), file.version.bytes);
    let mut headers = attachment_headers(name.as_bytes(), media_type(name));
    headers.insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
    if tag(&mut headers, &request, &file.version.etag.to_string()) {
        return Ok((StatusCode::NOT_MODIFIED, headers).into_response());
    }
    let asked = request.get(header::RANGE).and_then(|range| range.to_str().ok());
    let if_range = request.get(header::IF_RANGE).map(HeaderValue::as_bytes);
    let wanted = WantedBytes::of(asked.filter(|_| range_applies(if_range, &file.version)), size);
    let content_range = wanted.content_range(size).and_then(|text| HeaderValue::try_from(text).ok());
    let content_range: HeaderMap =
        content_range.map(|text| (header::CONTENT_RANGE, text)).into_iter().collect();
    let (status, range) = match wanted {
        WantedBytes::All => (StatusCode::OK, 0..size),
        WantedBytes::Part(part) => (StatusCode::PARTIAL_CONTENT, part),
        WantedBytes::Unsatisfiable => {
            let message = format!("the range is outside the file, which has {size} bytes");
            let error = ApiError::new(StatusCode::RANGE_NOT_SATISFIABLE, "invalid", message);
            return Ok((content_range, error).into_response());
        }
    };
    headers.extend(content_range);
    headers.insert(header::CONTENT_LENGTH, HeaderValue::from(range.end - range.start));
    if method != Method::HEAD {
        user.admit(Work::Download(range.end - range.start)).await?;
    }
    let body =
        if method == Method::HEAD { Body::empty() } else { Body::from_stream(file.read(range).await?) };
    Ok((status, headers, body).into_response())
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct UploadQuery {
    space: String,
    path: String,
    /// The file's modification time, which synced devices get too.
    modified_ms: Option<i64>,
    on_conflict: Option<OnConflict>,
    /// Replaces the file only if this is its current version, and fails with `conflict` otherwise. Overrides `on_conflict`.
    if_version: Option<String>,
}

/// Upload a whole file
///
/// Missing parents are created. A request that is cut off changes nothing.
#[utoipa::path(put, path = "/content", params(UploadQuery),
    request_body(content = inline(Binary), content_type = "application/octet-stream"),
    responses((status = 200, body = Found)))]
async fn upload_file(
    user: User,
    Query(query): Query<UploadQuery>,
    headers: HeaderMap,
    body: Body,
) -> ApiResult<Json<Found>> {
    if headers.contains_key(header::CONTENT_RANGE) {
        return Err(ApiError::invalid("this route takes whole files: use /uploads to send pieces"));
    }
    let (length, body) = incoming(&headers, body);
    user.admit(Work::Upload(length.unwrap_or(u64::MAX))).await?;
    let (mtime_ns, space) = (nanoseconds(query.modified_ms)?, user.open(&query.space).await?);
    let placement = match query.if_version.as_deref().map(parse_version).transpose()? {
        None => placement(query.on_conflict),
        Some(version) => {
            // The write checks both numbers. No file has the root's node, so a missing file is a conflict.
            let node = space.stat(query.path.as_bytes()).await?.map_or(NodeId::ROOT, |entry| entry.node);
            Placement { expected: Some((node, version)), ..placement(Some(OnConflict::Replace)) }
        }
    };
    let options = WriteOptions { length, mtime_ns, placement, checksum: None };
    Ok(Json(space.write_file(query.path.as_bytes(), options, body).await?.into()))
}

pub(super) fn archive_seat(app: &App, user: &User) -> ApiResult<Seat<String>> {
    let message = "too many of your ZIP downloads are running: wait until one has finished";
    app.archives
        .take(user.caller.user.clone())
        .ok_or_else(|| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "busy", message))
}

/// Download a folder as a ZIP archive
#[utoipa::path(get, path = "/zip",
    params(AtPath, ("name" = Option<Vec<String>>, Query, description = "Only these children: name=a&name=b.")),
    responses((status = 200, body = inline(Binary), content_type = "application/octet-stream")))]
async fn download_zip(
    State(app): State<App>,
    user: User,
    Query(at): Query<AtPath>,
    RawQuery(query): RawQuery,
) -> ApiResult<Response> {
    let query = query.unwrap_or_default();
    let names = form_urlencoded::parse(query.as_bytes()).filter(|(key, _)| key == "name");
    let names: Vec<String> = names.map(|(_, name)| name.into_owned()).collect();
    let seat = archive_seat(&app, &user)?;
    let title = match names.as_slice() {
        [only] => only,
        // A shared folder's id ends with "@NODE".
        _ if at.path.is_empty() => last_name(at.space.rsplit_once('@').map_or(&at.space, |(name, _)| name)),
        _ => last_name(&at.path),
    };
    let headers = attachment_headers(format!("{title}.zip").as_bytes(), "application/zip");
    let names = names.into_iter().map(String::into_bytes).collect();
    user.admit(Work::Download(u64::MAX)).await?;
    let items = user.open(&at.space).await?.archive(at.path.as_bytes(), names).await?;
    let archive = zip::stream(items).inspect(move |_| {
        let _held_until_the_end = &seat;
    });
    Ok((headers, Body::from_stream(archive)).into_response())
}
