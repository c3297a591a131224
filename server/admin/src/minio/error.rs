//! Errors in the form that MinIO's admin clients read. Scripts test the codes, so they are MinIO's.

use crate::{AdminError, Code, ErrorKind};
use holdfast_gateway_identity::IdentityError;
use holdfast_meta_raft_server::MetaError;
use hyper::StatusCode;

#[derive(Debug)]
pub(super) struct Error {
    pub status: StatusCode,
    pub code: &'static str,
    pub message: String,
}

impl Error {
    pub fn new(status: StatusCode, code: &'static str, message: impl Into<String>) -> Self {
        Self { status, code, message: message.into() }
    }

    pub fn refused(code: &'static str, message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, code, message)
    }

    pub fn invalid(message: impl Into<String>) -> Self {
        Self::refused("XMinioAdminInvalidArgument", message)
    }

    pub fn missing(code: &'static str, kind: &str, name: &str) -> Self {
        Self::new(StatusCode::NOT_FOUND, code, format!("The specified {kind} does not exist: {name}"))
    }

    pub fn internal(message: impl Into<String>) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, "InternalError", message)
    }
}

impl From<AdminError> for Error {
    fn from(error: AdminError) -> Self {
        let (status, code) = match error.kind() {
            ErrorKind::NotFound if error.code() == Code::BucketNotFound => {
                (StatusCode::NOT_FOUND, "NoSuchBucket")
            }
            ErrorKind::Invalid | ErrorKind::NotFound | ErrorKind::Conflict | ErrorKind::TooLarge => {
                return Self::invalid(error.to_string());
            }
            ErrorKind::Unauthenticated | ErrorKind::Forbidden => (StatusCode::FORBIDDEN, "AccessDenied"),
            ErrorKind::Unavailable => (StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailable"),
            ErrorKind::Internal => return Self::internal(error.to_string()),
        };
        Self::new(status, code, error.to_string())
    }
}

impl From<IdentityError> for Error {
    fn from(error: IdentityError) -> Self {
        AdminError::from(error).into()
    }
}

impl From<MetaError> for Error {
    fn from(error: MetaError) -> Self {
        AdminError::from(error).into()
    }
}
