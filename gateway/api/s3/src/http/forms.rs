//! Browsers' forms.

use super::{
    FORM_TIMEOUT, Front,
    asked::RequestBody,
    refusals::{not_allowed, refusal_of, refuse, with_references},
};
use crate::{
    forms::{Form, upload},
    newer_checksums,
};
use hyper::{Method, Request, Response, StatusCode, header};
use tokio::time::timeout;

/// Whether a request has the type of a browser's form.
pub fn is_like_form<B>(request: &Request<B>) -> bool {
    let kind = request.headers().get(header::CONTENT_TYPE).map(|kind| kind.as_bytes().to_ascii_lowercase());
    request.method() == Method::POST && kind.is_some_and(|kind| kind.starts_with(b"multipart/form-data"))
}

/// Has s3s take no request for a form whose type says so, and is that of an object or means nothing. Signatures do not count the
/// blanks around a header's value.
pub fn hide_type<B>(request: &mut Request<B>) {
    let headers = request.headers_mut();
    let kind = headers.get(header::CONTENT_TYPE).map(|kind| [b" ", kind.as_bytes()].concat());
    if let Some(Ok(kind)) = kind.map(|kind| header::HeaderValue::from_bytes(&kind)) {
        headers.insert(header::CONTENT_TYPE, kind);
    }
}

impl Front {
    pub(super) async fn take_form(
        &self,
        request: Request<RequestBody>,
        bucket: &str,
    ) -> Result<Response<s3s::Body>, s3s::HttpError> {
        if bucket.is_empty() {
            return Ok(not_allowed());
        }
        let (head, body) = request.into_parts();
        let kind = head.headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
        let Ok(read) = timeout(FORM_TIMEOUT, Form::read(kind.unwrap_or_default(), body)).await else {
            let text = "Your form's fields were not received within the timeout period.";
            return Ok(refuse(StatusCode::BAD_REQUEST, "RequestTimeout", text));
        };
        let upload = match read {
            Ok(form) => upload(form, &self.door, bucket, head).await,
            Err(refused) => Err(refused),
        };
        let (upload, reply) = match upload {
            Ok(upload) => upload,
            Err(refused) => return Ok(refusal_of(&refused)),
        };
        let mut answer = self.plain.call(upload).await?;
        newer_checksums::unpack_header(answer.headers_mut());
        Ok(with_references(reply.to(answer)))
    }
}
