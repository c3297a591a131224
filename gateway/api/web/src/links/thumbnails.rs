//! Thumbnails and other previews of the files behind a download link.
//!
//! A thumbnail counts neither as a view nor as a download. A PDF is the whole content, so it counts against a download limit.

use super::{
    Links, Reply, Target, Visit,
    files::{PDF_POLICY, body_of, count},
    html::{self, Icon},
};
use crate::{
    api::content::tag,
    download::{attachment_headers, preview_headers},
};
use futures::TryStreamExt;
use holdfast_gateway_bucket::admission::Party;
use holdfast_gateway_files::{GatewayError, OpenFile};
use holdfast_gateway_preview::{Failure, Preview, REVISION, Refusal, SIDES};
use hyper::{
    Method, Response, StatusCode,
    header::{self, HeaderValue},
};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use std::io;

/// Tells the page's script why a file has no preview, with the codes of the API.
const ERROR_HEADER: &str = "x-holdfast-preview-error";

impl Links {
    pub(super) async fn send_thumbnail(
        &self,
        visit: &Visit,
        file: &OpenFile,
        size: &[u8],
    ) -> Result<Reply, GatewayError> {
        let (site, texts) = (&visit.site, visit.site.texts);
        let refuse =
            |status: StatusCode, why: &str| html::message(site, status, Icon::Alert, texts.no_thumbnail, why);
        if !visit.allows_previews() {
            return Ok(refuse(StatusCode::FORBIDDEN, texts.limited));
        }
        let side = match size {
            b"" | b"small" => SIDES[0],
            b"large" => SIDES[1],
            _ => return Ok(refuse(StatusCode::BAD_REQUEST, texts.thumbnail_sizes)),
        };
        let mut response = Response::new(s3s::Body::empty());
        html::protect(response.headers_mut());
        // The browser asks each time, so its copy ends with the link.
        response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
        let etag = format!("{}-{side}-{REVISION}", file.version.etag);
        if tag(response.headers_mut(), &visit.head.headers, &etag) {
            *response.status_mut() = StatusCode::NOT_MODIFIED;
            return Ok(response);
        }
        let (party, name) = (Party::anonymous(visit.peer), visit.name_at(&visit.address.rest));
        match self.previews.thumbnail(&party, file, &name, side).await {
            Ok(thumbnail) => Ok(with_content(response, visit, "thumbnail", thumbnail)),
            Err(failure) => failed(visit, texts.no_thumbnail, failure),
        }
    }

    /// The data of a preview, or a mail's attachment. Neither is counted, so a link with a download limit has neither.
    pub(super) async fn send_parsed(
        &self,
        visit: &Visit,
        file: &OpenFile,
        target: &Target,
    ) -> Result<Reply, GatewayError> {
        let (site, texts) = (&visit.site, visit.site.texts);
        if !visit.allows_previews() {
            return Ok(html::message(site, StatusCode::FORBIDDEN, Icon::Alert, texts.no_pdf, texts.limited));
        }
        let mut response = Response::new(s3s::Body::empty());
        html::protect(response.headers_mut());
        let (party, name) = (Party::anonymous(visit.peer), visit.name_at(&visit.address.rest));
        let position =
            |name| visit.parameter(name).map_or(Some(0), |text| str::from_utf8(&text).ok()?.parse().ok());
        let (name, parsed) = match (target, position("message").zip(position("attachment"))) {
            (Target::Data, _) => (name.as_str(), self.previews.data(&party, file, &name).await),
            (_, Some((message, attachment))) => {
                ("attachment", self.previews.attachment(&party, file, &name, message, attachment).await)
            }
            (_, None) => return failed(visit, texts.no_pdf, Refusal::NoAttachment.into()),
        };
        match parsed {
            Ok(parsed) => Ok(with_content(response, visit, name, parsed)),
            Err(failure) => failed(visit, texts.no_pdf, failure),
        }
    }

    pub(super) async fn send_pdf(&self, visit: &Visit, file: &OpenFile) -> Result<Reply, GatewayError> {
        let limit = visit.found.link.downloads;
        if limit == Some(0) {
            return Ok(html::used_up(&visit.site, StatusCode::GONE));
        }
        let (party, name) = (Party::anonymous(visit.peer), visit.name_at(&visit.address.rest));
        // HEAD is not counted, so under a limit it must not start a conversion. Its response has no length.
        if limit.is_some()
            && visit.head.method == Method::HEAD
            && self.previews.has_pdf(&name, file.version.bytes)
        {
            let mut response = Response::new(s3s::Body::empty());
            *response.headers_mut() = attachment_headers(name.as_bytes(), "application/pdf");
            return Ok(as_inline_pdf(response, &name));
        }
        let pdf = match self.previews.pdf(&party, file, &name).await {
            Ok(pdf) => pdf,
            Err(failure) => return failed(visit, visit.site.texts.no_pdf, failure),
        };
        // Without a limit, the count is a statistic, which leaves out previews.
        if limit.is_some()
            && let Some(refusal) = count(visit).await?
        {
            return Ok(refusal);
        }
        Ok(as_inline_pdf(with_content(Response::new(s3s::Body::empty()), visit, &name, pdf), &name))
    }
}

fn as_inline_pdf(mut response: Reply, name: &str) -> Reply {
    let headers = response.headers_mut();
    html::protect(headers);
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(PDF_POLICY));
    let inline = format!("inline; filename*=UTF-8''{}.pdf", utf8_percent_encode(name, NON_ALPHANUMERIC));
    if let Ok(inline) = HeaderValue::try_from(inline) {
        headers.insert(header::CONTENT_DISPOSITION, inline);
    }
    response
}

fn with_content(mut response: Reply, visit: &Visit, name: &str, preview: Preview) -> Reply {
    response.headers_mut().extend(preview_headers(name, &preview));
    if visit.head.method != Method::HEAD {
        *response.body_mut() = body_of(preview.content.map_err(io::Error::other));
    }
    response
}

fn failed(visit: &Visit, title: &str, failure: Failure) -> Result<Reply, GatewayError> {
    let (site, texts) = (&visit.site, visit.site.texts);
    let refusal = match failure {
        Failure::Refused(refusal) => refusal,
        Failure::Throttled(_) => return Ok(html::throttled(site)),
        Failure::Read(error) => return Err(error),
    };
    let (status, why) = match &refusal {
        Refusal::Unsupported
        | Refusal::MissingProgram(_)
        | Refusal::OutdatedProgram(_)
        | Refusal::NoAttachment
        | Refusal::NoSandbox => (StatusCode::BAD_REQUEST, texts.preview_unsupported),
        Refusal::TooLarge | Refusal::TooSlow => (StatusCode::BAD_REQUEST, texts.preview_too_large),
        Refusal::Protected => (StatusCode::BAD_REQUEST, texts.preview_protected),
        Refusal::Damaged => (StatusCode::BAD_REQUEST, texts.preview_damaged),
        Refusal::Failed(_) => (StatusCode::SERVICE_UNAVAILABLE, texts.in_a_moment),
    };
    let mut response = html::message(site, status, Icon::Alert, title, why);
    response.headers_mut().insert(ERROR_HEADER, HeaderValue::from_static(refusal.code()));
    Ok(response)
}
