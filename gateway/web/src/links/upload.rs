//! Upload links: the form, its multipart body, and `curl -T`. No answer depends on what the folder holds.

use super::{
    Links, Overloaded, Reply, Visit,
    html::{self, Icon},
};
use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt, stream};
use holdfast_core::seats::address_of;
use holdfast_gateway_files::{ErrorKind, GatewayError};
use holdfast_gateway_pipeline::upload::BoxError;
use hyper::{
    HeaderMap, Method, Response, StatusCode,
    header::{self, HeaderValue},
};
use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};
use tokio::time::timeout;

/// Fields in one form.
const FILES_MAX: usize = 1000;

/// Bytes that the multipart parser may take without producing anything. It keeps them in memory.
const UNPARSED_BYTES_MAX: usize = 4 << 20;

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
    text: String,
}

impl Refusal {
    fn bad_request(text: impl Into<String>) -> Self {
        Self { status: StatusCode::BAD_REQUEST, text: text.into() }
    }
}

impl From<GatewayError> for Refusal {
    fn from(error: GatewayError) -> Self {
        let (status, text) = match error.kind() {
            ErrorKind::Malformed | ErrorKind::Invalid => return Self::bad_request(error.to_string()),
            ErrorKind::Locked => (StatusCode::LOCKED, "the folder is in use: send the file again later"),
            ErrorKind::Quota | ErrorKind::Full => (
                StatusCode::INSUFFICIENT_STORAGE,
                "the recipient does not have enough storage left: ask them to make room, then send it again",
            ),
            ErrorKind::NotFound | ErrorKind::Unauthenticated | ErrorKind::Denied => {
                (StatusCode::FORBIDDEN, "this link no longer takes files: ask the recipient for a new one")
            }
            ErrorKind::Exists
            | ErrorKind::Conflict
            | ErrorKind::ChunksGone
            | ErrorKind::Busy
            | ErrorKind::Internal => {
                tracing::warn!(%error, "cannot save a file sent to an upload link");
                (StatusCode::SERVICE_UNAVAILABLE, "the server is temporarily unavailable: send it again")
            }
        };
        Self { status, text: text.to_owned() }
    }
}

/// The form, below the result of the last upload. `notices` is HTML.
fn form(visit: &Visit, status: StatusCode, notices: &str) -> Reply {
    let body = format!(
        r#"{}{notices}
<form method="post" action="{}" enctype="multipart/form-data"><label for="files">Files</label>
<input id="files" type="file" name="file" multiple required>
<button class="button">{}Upload</button></form>
<p class="note">Keep this page open until it confirms the upload. This link does not show what anybody has sent.</p>"#,
        html::facts(&visit.found),
        html::text(&visit.address.page),
        html::icon(Icon::Upload),
    );
    html::card(status, Icon::Upload, &format!("Send files to {}", visit.name_at(b"")), &body)
}

/// The result of a form, with the names as the sender gave them.
fn receipt(visit: &Visit, saved: &[String], refusal: Option<Refusal>) -> Reply {
    let mut notices = Vec::new();
    if !saved.is_empty() {
        let names: Vec<_> =
            saved.iter().map(|name| format!("<li><bdi>{}</bdi></li>", html::name(name))).collect();
        let count =
            if saved.len() == 1 { "1 file was".to_owned() } else { format!("{} files were", saved.len()) };
        notices.push(format!(
            r#"<div class="notice" role="status"><p>{count} received.</p><ul>{}</ul></div>"#,
            names.concat()
        ));
    }
    if let Some(Refusal { text, .. }) = &refusal {
        notices
            .push(format!(r#"<div class="notice failed" role="alert"><p>{}.</p></div>"#, html::name(text)));
    }
    form(visit, refusal.map_or(StatusCode::OK, |refusal| refusal.status), &notices.concat())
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
async fn save_form(visit: &Visit, body: &mut s3s::Body, saved: &mut Vec<String>) -> Result<(), Refusal> {
    let broken = |_| Refusal::bad_request("The upload was cut off: send the remaining files again");
    let boundary = boundary(&visit.head.headers);
    let boundary =
        boundary.ok_or_else(|| Refusal::bad_request("Choose the files in this form, and upload them"))?;
    let unparsed = AtomicUsize::new(0);
    let mut form = multer::Multipart::new(paced(body, &unparsed), boundary);
    let mut fields = 0;
    while let Some(field) = form.next_field().await.map_err(broken)? {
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
        if let Err(error) = visit.found.upload(&name, None, content.boxed()).await {
            let (Refusal { status, text }, name) = (error.into(), name.chars().take(100).collect::<String>());
            return Err(Refusal {
                status,
                text: format!("“{name}” and any files after it were not saved, because {text}"),
            });
        }
        saved.push(name);
    }
    if saved.is_empty() { Err(Refusal::bad_request("Choose at least one file")) } else { Ok(()) }
}

async fn save_body(visit: &Visit, body: s3s::Body) -> Result<(), Refusal> {
    if visit.address.rest.is_empty() {
        return Err(Refusal::bad_request(
            "the file needs a name: end the URL with a slash, as in curl -T FILE URL/",
        ));
    }
    let length =
        visit.head.headers.get(header::CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse().ok());
    Ok(visit.found.upload(&String::from_utf8_lossy(&visit.address.rest), length, body).await?)
}

impl Links {
    pub(super) async fn receive(&self, visit: &Visit, mut body: s3s::Body) -> Result<Reply, Overloaded> {
        let method = &visit.head.method;
        if method != Method::PUT && !visit.address.rest.is_empty() {
            return Ok(html::not_found());
        }
        if visit.is_read() {
            return Ok(form(visit, StatusCode::OK, ""));
        }
        if ![Method::PUT, Method::POST].contains(method) {
            return Ok(html::not_allowed("GET, HEAD, POST, PUT", "This link only receives files."));
        }
        let _seat = self.uploads.take(address_of(visit.peer.address)).ok_or(Overloaded)?;
        if method == Method::PUT {
            return Ok(match save_body(visit, body).await {
                Ok(()) => plain(StatusCode::CREATED, "The file was received."),
                Err(Refusal { status, text }) => {
                    plain(status, &format!("The file was not saved, because {text}."))
                }
            });
        }
        let mut saved = Vec::new();
        let refusal = save_form(visit, &mut body, &mut saved).await.err();
        let drain = async { while let Some(Ok(_)) = body.next().await {} };
        let _timed_out = timeout(DRAIN_TIMEOUT, drain).await.is_err();
        Ok(receipt(visit, &saved, refusal))
    }
}
