//! Sends the bytes behind a download link: one file, or a folder as a ZIP archive. Each counts as one download.

use super::{
    Links, Reply, Visit,
    browse::is_pdf,
    html::{self, Icon},
    texts::fill,
};
use crate::{
    download::{OCTET_STREAM, attachment_headers, media_type},
    zip,
};
use bytes::Bytes;
use futures::{Stream, TryStreamExt};
use holdfast_core::seats::address_of;
use holdfast_gateway_bucket::versions::range_applies;
use holdfast_gateway_files::{ErrorKind, GatewayError, OpenFile};
use holdfast_meta_raft_machine::{command::Rejection, records::Version};
use http_body_util::StreamBody;
use hyper::{
    HeaderMap, Method, Response, StatusCode,
    body::Frame,
    header::{self, HeaderValue},
};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use std::{io, ops::Range};

/// The policy of a PDF that the browser shows itself. Its viewer does not start in a sandbox, and needs inline styles.
pub(super) const PDF_POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'";

/// The requested part of a version, or all of it. `None` if the version has no such part.
fn requested_range(headers: &HeaderMap, version: &Version) -> Option<Range<u64>> {
    let text = headers.get(header::RANGE).and_then(|text| text.to_str().ok());
    // A malformed header is ignored (RFC 9110, 14.2).
    let range = text.and_then(|text| s3s::dto::Range::parse(text).ok());
    let range =
        range.filter(|_| range_applies(headers.get(header::IF_RANGE).map(HeaderValue::as_bytes), version));
    range.map_or(Some(0..version.bytes), |range| range.check(version.bytes).ok())
}

/// Counts a download. Returns the refusal if the link does not allow it.
pub(super) async fn count(visit: &Visit) -> Result<Option<Reply>, GatewayError> {
    let Err(error) = visit.found.count_download().await else { return Ok(None) };
    match error.rejection() {
        Some(Rejection::PreconditionFailed) => Ok(Some(html::used_up(&visit.site, StatusCode::GONE))),
        Some(_) => Ok(Some(html::not_found(&visit.site))),
        None => Err(error),
    }
}

fn attachment(name: &str, media_type: &'static str) -> Reply {
    let mut response = Response::new(s3s::Body::empty());
    *response.headers_mut() = attachment_headers(name.as_bytes(), media_type);
    html::protect(response.headers_mut());
    response
}

impl Links {
    /// The requested file, or the page that says why it cannot be read.
    pub(super) async fn open(&self, visit: &Visit) -> Result<Result<OpenFile, Reply>, GatewayError> {
        let Some(object) = visit.found.file(&visit.address.rest).await? else {
            return Ok(Err(html::not_found(&visit.site)));
        };
        match visit.found.open_file(&visit.address.rest, *object).await {
            Ok(file) => Ok(Ok(file)),
            Err(busy) if busy.kind() == ErrorKind::Busy => Err(busy),
            Err(_) => {
                let text = visit.site.texts.encrypted;
                Ok(Err(html::message(
                    &visit.site,
                    StatusCode::FORBIDDEN,
                    Icon::Lock,
                    visit.site.texts.cannot_open,
                    text,
                )))
            }
        }
    }

    pub(super) async fn send_file(&self, visit: &Visit, file: &OpenFile) -> Result<Reply, GatewayError> {
        let (version, name) = (&file.version, visit.name_at(&visit.address.rest));
        // With a limit, every part would count as a download.
        let (all, in_parts) = (0..version.bytes, visit.found.link.downloads.is_none());
        let range = if in_parts { requested_range(&visit.head.headers, version) } else { Some(all.clone()) };
        let Some(range) = range else {
            let status = StatusCode::RANGE_NOT_SATISFIABLE;
            return Ok(html::message(
                &visit.site,
                status,
                Icon::Alert,
                visit.site.texts.bad_range,
                visit.site.texts.outside_file,
            ));
        };
        // A preview is a download with a media type. It counts against a limit like any other.
        let is_preview = visit.parameter("preview").is_some();
        let mut response = attachment(&name, if is_preview { media_type(&name) } else { OCTET_STREAM });
        // With this type and `nosniff`, a browser gives the bytes to its PDF viewer, whatever they are.
        let is_inline = visit.parameter("open").is_some() && is_pdf(&name);
        if is_inline {
            let headers = response.headers_mut();
            headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/pdf"));
            headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(PDF_POLICY));
        }
        let disposition = if is_inline { "inline" } else { "attachment" };
        // Without a limit, the count is a statistic, which leaves out previews and the later parts of a file.
        let counts = !in_parts || (range.start == 0 && !is_preview && !is_inline);
        if visit.head.method != Method::HEAD {
            if counts && let Some(refusal) = count(visit).await? {
                return Ok(refusal);
            }
            let content = file.read(range.clone()).await?.map_err(io::Error::other);
            *response.body_mut() = body_of(content);
        }
        if range != all {
            *response.status_mut() = StatusCode::PARTIAL_CONTENT;
        }
        let part = format!("bytes {}-{}/{}", range.start, range.end.saturating_sub(1), version.bytes);
        let name = utf8_percent_encode(&name, NON_ALPHANUMERIC);
        let headers = [
            (header::CONTENT_LENGTH, (range.end - range.start).to_string()),
            (header::ACCEPT_RANGES, if in_parts { "bytes" } else { "none" }.to_owned()),
            (header::ETAG, format!("\"{}\"", version.etag)),
            (header::CONTENT_DISPOSITION, format!("{disposition}; filename*=UTF-8''{name}")),
        ];
        for (name, value) in
            headers.into_iter().chain((range != all).then_some((header::CONTENT_RANGE, part)))
        {
            if let Ok(value) = value.parse() {
                response.headers_mut().insert(name, value);
            }
        }
        Ok(response)
    }

    pub(super) async fn send_archive(&self, visit: &Visit) -> Result<Reply, GatewayError> {
        let (rest, title) = (&visit.address.rest, visit.site.texts.no_archive);
        if visit.found.link.downloads == Some(0) {
            return Ok(html::used_up(&visit.site, StatusCode::GONE));
        }
        let Some(seat) = self.archives.take(address_of(visit.peer.address)) else {
            let text = visit.site.texts.other_downloads;
            return Ok(html::message(
                &visit.site,
                StatusCode::TOO_MANY_REQUESTS,
                Icon::Clock,
                visit.site.texts.later,
                text,
            ));
        };
        let items = match visit.found.archive(rest.strip_suffix(b"/").unwrap_or(rest)).await {
            Ok(items) => items,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(html::not_found(&visit.site)),
            Err(error) if matches!(error.kind(), ErrorKind::Invalid | ErrorKind::Denied) => {
                let text = fill(visit.site.texts.one_by_one, &error);
                return Ok(html::message(&visit.site, StatusCode::FORBIDDEN, Icon::Alert, title, &text));
            }
            Err(error) => return Err(error),
        };
        let mut response = attachment(&format!("{}.zip", visit.name_at(rest)), "application/zip");
        if visit.head.method != Method::HEAD {
            if let Some(refusal) = count(visit).await? {
                return Ok(refusal);
            }
            let content = zip::stream(items).inspect_ok(move |_| {
                let _held_by_the_stream = &seat;
            });
            *response.body_mut() = body_of(content);
        }
        Ok(response)
    }
}

pub(super) fn body_of(content: impl Stream<Item = io::Result<Bytes>> + Send + 'static) -> s3s::Body {
    s3s::Body::http_body_unsync(StreamBody::new(content.map_ok(Frame::data)))
}
