//! Errors of the API, and how they are sent.

use axum::{
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use holdfast_gateway_bucket::admission::Throttled;
use holdfast_gateway_common::guesses::too_many;
use holdfast_gateway_files::{ErrorKind, GatewayError, LoginError};
use serde::Serialize;
use utoipa::ToSchema;

pub(crate) type ApiResult<T> = Result<T, ApiError>;

/// The body of every error response.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Problem {
    /// One of unauthenticated, denied, not_found, exists, conflict, locked, no_trash, invalid, too_large, quota,
    /// too_many_attempts, busy (try again) and internal.
    #[schema(value_type = String)]
    code: &'static str,
    /// A sentence for people.
    message: String,
}

#[derive(Debug)]
pub(crate) struct ApiError {
    status: StatusCode,
    problem: Problem,
    retry_after_seconds: Option<u64>,
}

impl ApiError {
    pub fn new(status: StatusCode, code: &'static str, message: impl Into<String>) -> Self {
        let retry_after_seconds = (status == StatusCode::SERVICE_UNAVAILABLE).then_some(1);
        Self { status, problem: Problem { code, message: sentence(message.into()) }, retry_after_seconds }
    }

    pub fn invalid(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "invalid", message)
    }

    pub fn denied(message: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, "denied", message)
    }

    pub fn unauthenticated(message: impl Into<String>) -> Self {
        Self::new(StatusCode::UNAUTHORIZED, "unauthenticated", message)
    }

    pub fn rate_limited(message: impl Into<String>, retry_after_seconds: u64) -> Self {
        Self {
            retry_after_seconds: Some(retry_after_seconds),
            ..Self::new(StatusCode::TOO_MANY_REQUESTS, "busy", message)
        }
    }

    /// For a signed-in user who is asked for the password again. Not 401, because the session is still valid.
    pub fn of_confirmation(error: LoginError) -> Self {
        if matches!(error, LoginError::Wrong) {
            Self::denied("the current password is wrong")
        } else {
            error.into()
        }
    }

    pub fn is_unauthenticated(&self) -> bool {
        self.status == StatusCode::UNAUTHORIZED
    }
}

/// Adds a capital and a full stop.
fn sentence(mut text: String) -> String {
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    if !text.ends_with(['.', '?']) {
        text.push('.');
    }
    text
}

impl From<GatewayError> for ApiError {
    fn from(error: GatewayError) -> Self {
        let is_ours = matches!(error, GatewayError::Request { .. }) || error.is_from_key_service();
        let own_or = |text: &str| if is_ours { error.to_string() } else { text.to_owned() };
        let (status, code, message) = match error.kind() {
            ErrorKind::Malformed | ErrorKind::Invalid => {
                (StatusCode::BAD_REQUEST, "invalid", error.to_string())
            }
            ErrorKind::Unauthenticated => (StatusCode::UNAUTHORIZED, "unauthenticated", error.to_string()),
            ErrorKind::Denied => (StatusCode::FORBIDDEN, "denied", error.to_string()),
            ErrorKind::NotFound => (StatusCode::NOT_FOUND, "not_found", error.to_string()),
            ErrorKind::Exists => (StatusCode::CONFLICT, "exists", error.to_string()),
            ErrorKind::Conflict | ErrorKind::ChunksGone => (
                StatusCode::CONFLICT,
                "conflict",
                own_or("the file or folder was just changed by another user or device: try again"),
            ),
            ErrorKind::Locked => (StatusCode::LOCKED, "locked", error.to_string()),
            ErrorKind::Quota => {
                let text =
                    "the quota is used up: delete files and empty the trash, or ask for a larger quota";
                (StatusCode::INSUFFICIENT_STORAGE, "quota", own_or(text))
            }
            ErrorKind::Full => {
                let text = "the server's disks are full: tell your administrator";
                (StatusCode::INSUFFICIENT_STORAGE, "quota", own_or(text))
            }
            ErrorKind::Busy => {
                tracing::debug!(%error, "web request failed with a temporary error");
                (StatusCode::SERVICE_UNAVAILABLE, "busy", own_or("the server is busy: try again in a moment"))
            }
            ErrorKind::Internal => {
                tracing::error!(%error, "web request failed");
                let text =
                    "the server had an internal error: your administrator can find the cause in its log";
                (StatusCode::INTERNAL_SERVER_ERROR, "internal", text.to_owned())
            }
        };
        Self::new(status, code, message)
    }
}

impl From<Throttled> for ApiError {
    fn from(throttled: Throttled) -> Self {
        Self {
            retry_after_seconds: Some(Throttled::RETRY_SECONDS),
            ..Self::new(StatusCode::TOO_MANY_REQUESTS, "busy", throttled.to_string())
        }
    }
}

impl From<LoginError> for ApiError {
    fn from(error: LoginError) -> Self {
        match error {
            LoginError::Wrong => Self::unauthenticated("wrong user name or password"),
            LoginError::WrongCode => {
                Self::unauthenticated("the code is wrong or was used already: enter the next one")
            }
            LoginError::TooManyAttempts(wait) => Self {
                retry_after_seconds: Some(wait.as_secs() + 1),
                ..Self::new(StatusCode::TOO_MANY_REQUESTS, "too_many_attempts", too_many(wait))
            },
            LoginError::Other(error) => error.into(),
        }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let mut response = (self.status, axum::Json(self.problem)).into_response();
        if let Some(seconds) = self.retry_after_seconds {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        response
    }
}
