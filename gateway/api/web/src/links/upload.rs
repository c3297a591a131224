//! Upload links: the form, `curl -T`, and the protocol for scripts. No answer depends on what the folder holds.
//!
//! | Request below the link's URL | Effect |
//! |---|---|
//! | `POST` | Saves the files of a multipart form |
//! | `PUT PATH` | Saves a file; with `?folder=TOKEN`, in a received folder |
//! | `POST ?folders` | Creates a folder, and returns its token |
//! | `POST ?uploads` | Starts a resumable upload |
//! | `GET`, `POST`, `DELETE ?upload=ID` | Lists its pieces, completes it, cancels it. A completed one is `"done": true` |
//! | `PUT ?upload=ID&piece=NUMBER` | Stores a piece |

use super::{
    Links, Overloaded, Reply, Visit, html,
    upload_page::{self, Limits},
};
use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt, future::BoxFuture, stream};
use holdfast_core::seats::address_of;
use holdfast_gateway_files::{ErrorKind, GatewayError, LinkLimit, LinkVisit, Upload};
use holdfast_gateway_pipeline::upload::BoxError;
use http_body_util::{BodyExt, Limited};
use hyper::{
    HeaderMap, Method, Response, StatusCode,
    header::{self, HeaderValue},
};
use percent_encoding::percent_decode;
use serde::Deserialize;
use serde_json::{Value, json};
use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};
use tokio::{runtime::Handle, time::timeout};

/// Fields in one form.
const FILES_MAX: usize = 1000;

/// Bytes that the multipart parser may take without producing anything. It keeps them in memory.
const UNPARSED_BYTES_MAX: usize = 4 << 20;

/// Bytes of a JSON request, and of the sender's name in a form.
const TEXT_BYTES_MAX: usize = 16 << 10;

const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// How long the rest of a refused form is read. Browsers show no response until they have sent everything.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);

/// The boundary of a multipart form.
pub(super) fn boundary(headers: &HeaderMap) -> Option<String> {
    multer::parse_boundary(headers.get(header::CONTENT_TYPE)?.to_str().ok()?).ok()
}

/// Why a file was not saved.
struct Refusal {
    status: StatusCode,
    code: &'static str,
    text: String,
}

impl Refusal {
    fn bad_request(text: impl Into<String>) -> Self {
        Self { status: StatusCode::BAD_REQUEST, code: "invalid", text: text.into() }
    }

    /// For a request that names an upload, which may have ended.
    fn of_upload(error: GatewayError) -> Self {
        if error.kind() != ErrorKind::NotFound {
            return error.into();
        }
        let text = "the upload has ended: send the file again".to_owned();
        Self { status: StatusCode::NOT_FOUND, code: "not_found", text }
    }

    fn to_json(&self) -> Reply {
        json_reply(self.status, &json!({ "code": self.code, "message": self.text }))
    }
}

impl From<GatewayError> for Refusal {
    fn from(error: GatewayError) -> Self {
        if let GatewayError::LinkLimit(limit) = &error {
            let (status, code) = match limit {
                LinkLimit::FileSize => (StatusCode::PAYLOAD_TOO_LARGE, "file_too_large"),
                LinkLimit::TotalSize => (StatusCode::PAYLOAD_TOO_LARGE, "link_full"),
                LinkLimit::OpenUploads => (StatusCode::TOO_MANY_REQUESTS, "too_many_uploads"),
            };
            return Self { status, code, text: error.to_string() };
        }
        let (status, code, text) = match error.kind() {
            ErrorKind::Malformed | ErrorKind::Invalid => return Self::bad_request(error.to_string()),
            ErrorKind::Locked => {
                (StatusCode::LOCKED, "locked", "the folder is in use: send the file again later")
            }
            ErrorKind::Quota | ErrorKind::Full => (
                StatusCode::INSUFFICIENT_STORAGE,
                "quota",
                "the recipient does not have enough storage left: ask them to make room, then send it again",
            ),
            ErrorKind::Unauthenticated => {
                (StatusCode::FORBIDDEN, "password_required", "this link needs its password")
            }
            ErrorKind::NotFound | ErrorKind::Denied => (
                StatusCode::FORBIDDEN,
                "link_ended",
                "this link no longer takes files: ask the recipient for a new one",
            ),
            ErrorKind::Exists
            | ErrorKind::Conflict
            | ErrorKind::ChunksGone
            | ErrorKind::Busy
            | ErrorKind::Internal => {
                tracing::warn!(%error, "cannot save a file sent to an upload link");
                (
                    StatusCode::SERVICE_UNAVAILABLE,
                    "busy",
                    "the server is temporarily unavailable: send it again",
                )
            }
        };
        Self { status, code, text: text.to_owned() }
    }
}

fn text_parameter(visit: &Visit, name: &str) -> Option<String> {
    visit.parameter(name).map(|value| String::from_utf8_lossy(&value).into_owned())
}

/// The link with the sender's name from `?sender=` or from a header. Both are percent-encoded.
fn with_sender(visit: &Visit) -> LinkVisit {
    let in_header = || {
        let value = visit.head.headers.get("x-holdfast-sender")?;
        Some(percent_decode(value.as_bytes()).decode_utf8_lossy().into_owned())
    };
    visit.found.clone().sent_by(&text_parameter(visit, "sender").or_else(in_header).unwrap_or_default())
}

fn content_length(visit: &Visit) -> Option<u64> {
    visit.head.headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

fn accepts_json(headers: &HeaderMap) -> bool {
    let accept = headers.get(header::ACCEPT).and_then(|value| value.to_str().ok());
    accept.is_some_and(|accept| accept.contains("application/json"))
}

async fn limits(visit: &Visit) -> Result<Limits, GatewayError> {
    let limits = visit.found.limits().await?;
    Ok(Limits { file_bytes_max: limits.max_file_bytes, bytes_left: limits.bytes_left })
}

fn json_reply(status: StatusCode, value: &Value) -> Reply {
    let mut response = plain(status, &value.to_string());
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}

/// Replaces a page that refuses a visit with an error in JSON, if the request asks for that.
pub(super) fn for_scripts(request: &HeaderMap, page: Reply) -> Reply {
    let (code, text) = match page.status() {
        _ if !accepts_json(request) => return page,
        StatusCode::FORBIDDEN => ("password_required", "this link needs its password"),
        StatusCode::NOT_FOUND | StatusCode::GONE => {
            ("link_ended", "this link does not exist or has ended: ask for a new one")
        }
        StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => {
            ("busy", "there are too many requests: try again later")
        }
        _ => return page,
    };
    let mut reply = Refusal { status: page.status(), code, text: text.to_owned() }.to_json();
    if let Some(wait) = page.headers().get(header::RETRY_AFTER) {
        reply.headers_mut().insert(header::RETRY_AFTER, wait.clone());
    }
    reply
}

/// A line of text for a program.
fn plain(status: StatusCode, text: &str) -> Reply {
    let mut response = Response::new(s3s::Body::from(format!("{text}\n")));
    *response.status_mut() = status;
    response
        .headers_mut()
        .insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    html::protect(response.headers_mut());
    response
}

/// Feeds the multipart parser, which buffers whatever is ready and whatever it cannot parse yet.
fn paced<'a>(
    body: &'a mut s3s::Body,
    unparsed: &'a AtomicUsize,
) -> impl Stream<Item = Result<Bytes, BoxError>> + Send + 'a {
    stream::try_unfold(body, move |body| async move {
        tokio::task::yield_now().await;
        let Some(piece) = timeout(IDLE_TIMEOUT, body.try_next()).await?? else { return Ok(None) };
        if unparsed.fetch_add(piece.len(), Ordering::Relaxed) > UNPARSED_BYTES_MAX {
            return Err(BoxError::from("the form is malformed"));
        }
        Ok(Some((piece, body)))
    })
}

/// Saves the files of a form in order, until one fails.
async fn save_form(
    visit: &Visit,
    body: &mut s3s::Body,
    saved: &mut Vec<String>,
    sender: &mut Option<String>,
) -> Result<(), Refusal> {
    let broken = |_| Refusal::bad_request("The upload was cut off: send the remaining files again");
    let boundary = boundary(&visit.head.headers);
    let boundary =
        boundary.ok_or_else(|| Refusal::bad_request("Choose the files in this form, and upload them"))?;
    let unparsed = AtomicUsize::new(0);
    let mut form = multer::Multipart::new(paced(body, &unparsed), boundary);
    let (mut fields, mut link) = (0, with_sender(visit));
    while let Some(field) = form.next_field().await.map_err(broken)? {
        if sender.is_none() && field.name() == Some("sender") && field.file_name().is_none() {
            let bytes = field.bytes().await.map_err(broken)?;
            let name = String::from_utf8_lossy(&bytes[..bytes.len().min(TEXT_BYTES_MAX)]).into_owned();
            if !name.is_empty() {
                link = link.sent_by(&name);
            }
            *sender = Some(name);
            continue;
        }
        fields += 1;
        if fields > FILES_MAX {
            return Err(Refusal::bad_request(format!(
                "An upload must have at most {FILES_MAX} files: send the rest again"
            )));
        }
        let Some(name) = field.file_name().filter(|name| !name.is_empty()) else { continue };
        // Some browsers send the file's whole path, and all send a quotation mark as %22.
        let name = name.rsplit(['/', '\\']).next().unwrap_or_default().replace("%22", "\"");
        unparsed.store(0, Ordering::Relaxed);
        let content = field.map_err(BoxError::from).inspect_ok(|_| unparsed.store(0, Ordering::Relaxed));
        if let Err(error) = link.upload(&name, None, content.boxed()).await {
            let (Refusal { status, code, text }, name) =
                (error.into(), name.chars().take(100).collect::<String>());
            return Err(Refusal {
                status,
                code,
                text: format!("“{name}” and any files after it were not saved, because {text}"),
            });
        }
        saved.push(name);
    }
    if saved.is_empty() { Err(Refusal::bad_request("Choose at least one file")) } else { Ok(()) }
}

/// An upload that runs to its end if its request is dropped. A sender who disconnects after the last byte has been
/// charged, so the file must be stored or refunded.
struct RunningUpload(Option<BoxFuture<'static, Result<(), GatewayError>>>);

impl Drop for RunningUpload {
    fn drop(&mut self) {
        if let (Some(upload), Ok(runtime)) = (self.0.take(), Handle::try_current()) {
            runtime.spawn(upload);
        }
    }
}

async fn save_body(visit: &Visit, mut body: s3s::Body) -> Result<(), Refusal> {
    if visit.address.rest.is_empty() {
        return Err(Refusal::bad_request(
            "the file needs a name: end the URL with a slash, as in curl -T FILE URL/",
        ));
    }
    let (link, folder) = (with_sender(visit), text_parameter(visit, "folder"));
    let (path, length) = (String::from_utf8_lossy(&visit.address.rest).into_owned(), content_length(visit));
    let save = async move { Box::pin(link.upload_to(folder.as_deref(), &path, length, &mut body)).await };
    let mut running = RunningUpload(None);
    let saved = running.0.insert(Box::pin(save)).await;
    running.0 = None;
    Ok(saved?)
}

/// The body of `?folders` and `?uploads`.
#[derive(Deserialize)]
struct NewEntry {
    path: String,
    /// The token of the received folder that `path` is in.
    folder: Option<String>,
    bytes: Option<u64>,
}

async fn read_entry(body: &mut s3s::Body) -> Result<NewEntry, Refusal> {
    let invalid = || Refusal::bad_request("the request must be a JSON object with a \"path\"");
    let Ok(Ok(text)) = timeout(IDLE_TIMEOUT, Limited::new(body, TEXT_BYTES_MAX).collect()).await else {
        return Err(invalid());
    };
    serde_json::from_slice(&text.to_bytes()).map_err(|_| invalid())
}

async fn create_folder(visit: &Visit, body: &mut s3s::Body) -> Result<Value, Refusal> {
    let NewEntry { path, folder, .. } = read_entry(body).await?;
    let token = with_sender(visit).create_folder(folder.as_deref(), &path).await?;
    Ok(json!({ "folder": token }))
}

fn describe(id: &str, upload: &Upload, received: &[u16]) -> Value {
    json!({ "id": id, "piece_bytes": upload.piece_bytes(), "received": received })
}

async fn start_upload(visit: &Visit, body: &mut s3s::Body) -> Result<Value, Refusal> {
    let NewEntry { path, folder, bytes } = read_entry(body).await?;
    let bytes = bytes.ok_or_else(|| Refusal::bad_request("give the file's size as \"bytes\""))?;
    let (id, upload) = with_sender(visit).start_upload(folder.as_deref(), &path, bytes).await?;
    Ok(describe(&id, &upload, &[]))
}

async fn continue_upload(visit: &Visit, id: &str, body: s3s::Body) -> Result<Value, Refusal> {
    let (link, method) = (&visit.found, &visit.head.method);
    if method == Method::DELETE {
        link.cancel_upload(id).await.map_err(Refusal::of_upload)?;
        return Ok(json!({}));
    }
    let done = json!({ "id": id, "done": true });
    let Some(upload) = link.open_upload(id).await.map_err(Refusal::of_upload)? else { return Ok(done) };
    if method == Method::PUT {
        let number = text_parameter(visit, "piece").and_then(|number| number.parse::<u16>().ok());
        let number =
            number.ok_or_else(|| Refusal::bad_request("give the piece's number as &piece=NUMBER"))?;
        Box::pin(upload.write_piece(number, content_length(visit), body))
            .await
            .map_err(Refusal::of_upload)?;
        return Ok(json!({}));
    }
    let received = upload.received().await?;
    if method != Method::POST {
        return Ok(describe(id, &upload, &received));
    }
    if received.len() as u64 != upload.pieces() {
        let text = format!(
            "only {} of {} pieces have arrived: send the others first",
            received.len(),
            upload.pieces()
        );
        return Err(Refusal { status: StatusCode::CONFLICT, code: "incomplete", text });
    }
    link.complete_upload(id).await.map_err(Refusal::of_upload)?;
    Ok(done)
}

async fn answer_form(visit: &Visit, body: &mut s3s::Body) -> Reply {
    let (mut saved, mut sender) = (Vec::new(), None);
    let refusal = save_form(visit, body, &mut saved, &mut sender).await.err();
    let drain = async { while let Some(Ok(_)) = body.next().await {} };
    let _timed_out = timeout(DRAIN_TIMEOUT, drain).await.is_err();
    if accepts_json(&visit.head.headers) {
        return refusal.map_or_else(|| json_reply(StatusCode::OK, &json!({})), |refusal| refusal.to_json());
    }
    // The receipt matters more than the limits beside it.
    let limits = limits(visit).await.unwrap_or_default();
    let status = refusal.as_ref().map_or(StatusCode::OK, |refusal| refusal.status);
    let text = refusal.as_ref().map(|refusal| refusal.text.as_str());
    upload_page::receipt(visit, limits, status, sender.as_deref(), &saved, text)
}

impl Links {
    pub(super) async fn receive(&self, visit: &Visit, mut body: s3s::Body) -> Result<Reply, Overloaded> {
        let (method, upload) = (&visit.head.method, text_parameter(visit, "upload"));
        if method != Method::PUT && !visit.address.rest.is_empty() {
            return Ok(html::not_found(&visit.site));
        }
        if visit.is_read() && upload.is_none() {
            return Ok(upload_page::form(visit, limits(visit).await?));
        }
        let is_for_upload = upload.is_some() && (visit.is_read() || method == Method::DELETE);
        if !is_for_upload && ![Method::PUT, Method::POST].contains(method) {
            return Ok(upload_page::not_allowed(visit));
        }
        let _seat = self.uploads.take(address_of(visit.peer.address)).ok_or(Overloaded)?;
        let answer = if let Some(id) = upload {
            continue_upload(visit, &id, body).await
        } else if method == Method::PUT {
            return Ok(match (save_body(visit, body).await, accepts_json(&visit.head.headers)) {
                (Ok(()), true) => json_reply(StatusCode::CREATED, &json!({})),
                (Ok(()), false) => plain(StatusCode::CREATED, "The file was received."),
                (Err(refusal), true) => refusal.to_json(),
                (Err(Refusal { status, text, .. }), false) => {
                    plain(status, &format!("The file was not saved, because {text}."))
                }
            });
        } else if visit.parameter("folders").is_some() {
            create_folder(visit, &mut body).await
        } else if visit.parameter("uploads").is_some() {
            start_upload(visit, &mut body).await
        } else {
            return Ok(answer_form(visit, &mut body).await);
        };
        Ok(answer.map_or_else(|refusal| refusal.to_json(), |value| json_reply(StatusCode::OK, &value)))
    }
}
