//! Failures, as HTTP statuses with the XML from which the apps show a message.

use crate::{
    multistatus::{XML, escape},
    set_header, with_body,
};
use holdfast_gateway_bucket::admission::Throttled;
use holdfast_gateway_common::webdav::Refusal;
use holdfast_gateway_files::{ErrorKind, GatewayError};
use holdfast_gateway_identity::IdentityError;
use hyper::{Response, StatusCode};

pub(crate) type Result<T> = std::result::Result<T, Failure>;
pub(crate) type Answer = Result<Response<s3s::Body>>;

#[derive(Debug)]
pub(crate) struct Failure {
    pub status: StatusCode,
    pub message: String,
}

pub(crate) fn fail<T>(status: StatusCode, message: impl Into<String>) -> Result<T> {
    Err(Failure::new(status, message))
}

pub(crate) fn unknown_route<T>() -> Result<T> {
    fail(StatusCode::NOT_FOUND, "Holdfast does not have this feature")
}

pub(crate) fn not_found<T>() -> Result<T> {
    fail(StatusCode::NOT_FOUND, "the file or folder does not exist, or is no longer shared with you")
}

pub(crate) fn wrong_method<T>() -> Result<T> {
    fail(StatusCode::METHOD_NOT_ALLOWED, "this method is not supported at this address")
}

impl From<GatewayError> for Failure {
    fn from(error: GatewayError) -> Self {
        let (status, message) = error.webdav_status();
        Self { status: StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR), message }
    }
}

impl From<IdentityError> for Failure {
    fn from(error: IdentityError) -> Self {
        GatewayError::from(error).into()
    }
}

impl From<Refusal> for Failure {
    fn from((status, message): Refusal) -> Self {
        Self { status, message }
    }
}

impl From<Throttled> for Failure {
    fn from(throttled: Throttled) -> Self {
        Self::new(StatusCode::TOO_MANY_REQUESTS, throttled.to_string())
    }
}

/// Turns `NotFound` into `None`. Every other error must reach the app, which would take a missing entry for a deleted one.
pub(crate) fn if_found<T>(result: holdfast_gateway_files::Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => Ok(Some(other?)),
    }
}

impl Failure {
    pub fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into() }
    }

    /// Adds the headers that the status calls for.
    pub fn add_headers(&self, response: &mut Response<s3s::Body>) {
        match self.status {
            StatusCode::UNAUTHORIZED => {
                set_header(response, "www-authenticate", "Basic realm=\"Holdfast\", charset=\"UTF-8\"");
            }
            StatusCode::METHOD_NOT_ALLOWED => set_header(response, "allow", crate::dav::METHODS),
            StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS => {
                set_header(response, "retry-after", "1");
            }
            _ => {}
        }
    }

    pub fn into_response(self) -> Response<s3s::Body> {
        let body = format!(
            "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<d:error xmlns:d=\"DAV:\" xmlns:s=\"http://sabredav.org/ns\">\
             <s:exception>{}</s:exception><s:message>{}</s:message></d:error>\n",
            escape(self.status.canonical_reason().unwrap_or_default()),
            escape(&self.message)
        );
        let mut response = with_body(self.status, XML, body);
        self.add_headers(&mut response);
        response
    }
}
