//! The console's uploads and downloads. The gateway streams them through its own S3 front end, without a member.

use super::problem;
use crate::{
    AdminError,
    audit::Origin,
    object_requests::{ObjectAddress, S3Object, child_text, document, header_text, internal},
};
use axum::{
    Json,
    body::{Body, to_bytes},
    extract::Query,
    response::{IntoResponse, Response},
};
use holdfast_gateway_server::{AdminCall, LocalS3};
use holdfast_meta_raft_server::Meta;
use hyper::{HeaderMap, Method, StatusCode, Uri, header};
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;

/// Enough for the ETags of S3's 10,000 parts.
const PART_LIST_MAX: usize = 1 << 20;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ContentQuery {
    key: String,
    version_id: Option<String>,
    upload_id: Option<String>,
    part: Option<u16>,
    content_type: Option<String>,
    /// An upload may replace an existing object.
    #[serde(default)]
    replace: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PartList {
    /// In the order of the parts, which are numbered from 1.
    etags: Vec<String>,
}

enum Step {
    Download,
    Upload,
    Start,
    Part { upload: String, number: String },
    Finish { upload: String },
    Cancel { upload: String },
}

impl Step {
    fn of(method: &Method, query: &ContentQuery) -> Result<Self, AdminError> {
        Ok(match (method.as_str(), query.upload_id.clone(), query.part, query.version_id.is_some()) {
            ("GET", None, None, _) => Self::Download,
            ("PUT", None, None, false) => Self::Upload,
            ("POST", None, None, false) => Self::Start,
            ("PUT", Some(upload), Some(part), false) => Self::Part { upload, number: part.to_string() },
            ("POST", Some(upload), None, false) => Self::Finish { upload },
            ("DELETE", Some(upload), None, false) => Self::Cancel { upload },
            _ => {
                return Err(AdminError::invalid(
                    "the method does not fit the parameters: check upload_id, part and version_id",
                ));
            }
        })
    }

    /// The name in the audit log. A part has no entry, because it changes no object until its upload is finished.
    fn action(&self) -> Option<&'static str> {
        match self {
            Self::Download => Some("bucket.download-object"),
            Self::Upload | Self::Finish { .. } => Some("bucket.upload-object"),
            Self::Start => Some("bucket.start-upload"),
            Self::Cancel { .. } => Some("bucket.cancel-upload"),
            Self::Part { .. } => None,
        }
    }
}

/// Serves `/v1/buckets/BUCKET/content` for a full administrator whom the gateway has authorized.
pub(super) async fn serve(
    s3: Arc<LocalS3>,
    meta: Meta,
    call: AdminCall,
    headers: HeaderMap,
    body: Body,
) -> Response {
    // In its own task, so that an upload is recorded even if the browser stops waiting.
    let served = tokio::spawn(recorded(s3, meta, call, headers, body)).await;
    served.unwrap_or_else(|error| Err(internal(error))).into_response()
}

async fn recorded(
    s3: Arc<LocalS3>,
    meta: Meta,
    call: AdminCall,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, AdminError> {
    let uri: Uri = call.path.parse().map_err(|_| AdminError::invalid("the request is malformed"))?;
    let Query(query) = Query::<ContentQuery>::try_from_uri(&uri)
        .map_err(|error| problem::decode(StatusCode::BAD_REQUEST, error.body_text().as_bytes()))?;
    let bucket = uri.path().split('/').nth(3).unwrap_or_default();
    let step = Step::of(&call.method, &query)?;
    let address = ObjectAddress { key: query.key.clone(), version_id: query.version_id.clone() };
    let work = async {
        let object = S3Object::new(&s3, &meta, bucket, &address).await?;
        run(&object, &step, &query, &headers, body).await
    };
    let Some(name) = step.action() else { return work.await };
    let origin =
        Origin { actor: format!("user:{}", call.user), source: call.client.ip().to_canonical().to_string() };
    let mut action = origin.action(name).with("target", bucket.to_owned()).with("key", query.key.clone());
    if let Some(version) = &query.version_id {
        action = action.with("version_id", version.clone());
    }
    meta.audited(action, work, AdminError::to_string).await?
}

async fn run(
    object: &S3Object<'_>,
    step: &Step,
    query: &ContentQuery,
    request: &HeaderMap,
    body: Body,
) -> Result<Response, AdminError> {
    let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    let given = |name: &str| Some(pair(name, request.get(name)?.to_str().ok()?));
    let length =
        given("content-length").ok_or_else(|| AdminError::invalid("an upload needs a Content-Length"));
    let content_type = query.content_type.as_deref().map(|kind| pair("content-type", kind));
    let only_new = (!query.replace).then(|| pair("if-none-match", "*"));
    let stored = |response: Response| {
        let etag = header_text(&response, "etag").unwrap_or_default();
        json!({ "etag": etag.trim_matches('"') })
    };
    let answer = match step {
        Step::Download => {
            let headers: Vec<_> = [given("range"), given("if-range")].into_iter().flatten().collect();
            let (head, content) = object.send(Method::GET, &[], &headers, Body::empty()).await?.into_parts();
            // The object's own headers are its writer's choice, and must not apply on the app's origin.
            let mut response = Response::new(content);
            *response.status_mut() = head.status;
            for name in [header::CONTENT_LENGTH, header::CONTENT_RANGE, header::ACCEPT_RANGES, header::ETAG] {
                if let Some(value) = head.headers.get(&name) {
                    response.headers_mut().insert(name, value.clone());
                }
            }
            return Ok(response);
        }
        Step::Upload => {
            let headers: Vec<_> = [Some(length?), content_type, only_new].into_iter().flatten().collect();
            stored(object.send(Method::PUT, &[], &headers, body).await?)
        }
        Step::Start => {
            let headers = Vec::from_iter(content_type);
            let response = object.send(Method::POST, &[("uploads", "")], &headers, Body::empty()).await?;
            let started = document(response).await?;
            json!({ "upload_id": child_text(&started, "UploadId") })
        }
        Step::Part { upload, number } => {
            let (part, headers) =
                ([("partNumber", number.as_str()), ("uploadId", upload.as_str())], [length?]);
            stored(object.send(Method::PUT, &part, &headers, body).await?)
        }
        Step::Finish { upload } => {
            let list = Body::from(part_list(&to_bytes(body, PART_LIST_MAX).await.unwrap_or_default())?);
            let headers = Vec::from_iter(only_new);
            let response =
                object.send(Method::POST, &[("uploadId", upload.as_str())], &headers, list).await?;
            let etag = child_text(&document(response).await?, "ETag").unwrap_or_default();
            json!({ "etag": etag.trim_matches('"') })
        }
        Step::Cancel { upload } => {
            object.send(Method::DELETE, &[("uploadId", upload.as_str())], &[], Body::empty()).await?;
            json!({})
        }
    };
    Ok(Json(answer).into_response())
}

/// S3's document for a JSON [`PartList`].
fn part_list(body: &[u8]) -> Result<String, AdminError> {
    let is_valid =
        |list: &PartList| list.etags.iter().all(|etag| etag.bytes().all(|b| b.is_ascii_hexdigit()));
    let list = serde_json::from_slice::<PartList>(body).ok().filter(is_valid).ok_or_else(|| {
        AdminError::invalid("the request body must have \"etags\": the ETags of all parts, in order")
    })?;
    let part = |(etag, number): (&String, u32)| {
        format!("<Part><PartNumber>{number}</PartNumber><ETag>\"{etag}\"</ETag></Part>")
    };
    let parts: Vec<String> = list.etags.iter().zip(1..).map(part).collect();
    Ok(format!("<CompleteMultipartUpload>{}</CompleteMultipartUpload>", parts.concat()))
}
