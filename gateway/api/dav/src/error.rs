//! Failures, as HTTP statuses with a line of plain text.

use holdfast_gateway_bucket::admission::Throttled;
use holdfast_gateway_common::webdav::Refusal;
use holdfast_gateway_files::GatewayError;
use hyper::{
    Response, StatusCode,
    header::{self, HeaderValue},
};

pub(crate) type Result<T> = std::result::Result<T, Failure>;

#[derive(Debug)]
pub(crate) struct Failure {
    pub status: StatusCode,
    pub message: String,
}

pub(crate) fn fail<T>(status: StatusCode, message: impl Into<String>) -> Result<T> {
    Err(Failure { status, message: message.into() })
}

impl From<GatewayError> for Failure {
    fn from(error: GatewayError) -> Self {
        let (status, message) = error.webdav_status();
        Self { status: StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR), message }
    }
}

impl From<Refusal> for Failure {
    fn from((status, message): Refusal) -> Self {
        Self { status, message }
    }
}

impl From<Throttled> for Failure {
    fn from(throttled: Throttled) -> Self {
        Self { status: StatusCode::TOO_MANY_REQUESTS, message: throttled.to_string() }
    }
}

impl Failure {
    pub fn into_response(self) -> Response<s3s::Body> {
        let mut response = Response::new(s3s::Body::from(format!("{}\n", self.message)));
        *response.status_mut() = self.status;
        let mut set = |name, value| response.headers_mut().insert(name, HeaderValue::from_static(value));
        set(header::CONTENT_TYPE, "text/plain; charset=utf-8");
        match self.status {
            StatusCode::UNAUTHORIZED => {
                set(header::WWW_AUTHENTICATE, "Basic realm=\"Holdfast\", charset=\"UTF-8\"")
            }
            StatusCode::METHOD_NOT_ALLOWED => set(header::ALLOW, crate::METHODS),
            StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS => set(header::RETRY_AFTER, "1"),
            _ => None,
        };
        response
    }
}
