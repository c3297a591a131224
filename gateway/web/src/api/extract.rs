//! Extractors that refuse bad requests with an [`ApiError`].

use super::error::{ApiError, ApiResult};
use crate::app::App;
use axum::{
    extract::{FromRequest, FromRequestParts, Request},
    http::{StatusCode, request::Parts},
    response::{IntoResponse, Response},
};
use holdfast_gateway_files::{Caller, Files, Space};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use serde::{Serialize, de::DeserializeOwned};
use std::time::Duration;

/// Bytes of a JSON request from a signed-in user, and from anybody else.
const JSON_MAX: usize = 1 << 20;
const PUBLIC_JSON_MAX: usize = 16 << 10;

const JSON_TIMEOUT: Duration = Duration::from_secs(30);

/// The signed-in user.
pub(crate) struct User {
    pub files: Files,
    pub caller: Caller,
}

impl User {
    pub async fn open(&self, space: &str) -> ApiResult<Space> {
        Ok(self.files.open(&self.caller, space).await?)
    }
}

impl FromRequestParts<App> for User {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> ApiResult<Self> {
        let caller =
            parts.extensions.get::<Caller>().ok_or_else(|| ApiError::unauthenticated("sign in first"))?;
        Ok(Self { files: app.files.clone(), caller: caller.clone() })
    }
}

/// A JSON request or response body.
pub(crate) struct Json<T>(pub T);

impl<T: DeserializeOwned> FromRequest<App> for Json<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, _: &App) -> ApiResult<Self> {
        let limit = if request.extensions().get::<Caller>().is_some() { JSON_MAX } else { PUBLIC_JSON_MAX };
        let read = tokio::time::timeout(JSON_TIMEOUT, Limited::new(request.into_body(), limit).collect());
        let bytes = match read.await {
            Ok(Ok(body)) => body.to_bytes(),
            Ok(Err(error)) if error.is::<LengthLimitError>() => {
                let text = format!("a JSON request must not exceed {limit} bytes");
                return Err(ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, "too_large", text));
            }
            Ok(Err(_)) | Err(_) => {
                return Err(ApiError::invalid("the request was cut off: try again"));
            }
        };
        let text = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes);
        let invalid = |error| ApiError::invalid(format!("the request is not the expected JSON: {error}"));
        serde_json::from_slice(text).map(Self).map_err(invalid)
    }
}

impl<T: Serialize> IntoResponse for Json<T> {
    fn into_response(self) -> Response {
        axum::Json(self.0).into_response()
    }
}

/// The parameters in a URL's query.
pub(crate) struct Query<T>(pub T);

impl<T: DeserializeOwned> FromRequestParts<App> for Query<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &App) -> ApiResult<Self> {
        match axum::extract::Query::try_from_uri(&parts.uri) {
            Ok(query) => Ok(Self(query.0)),
            Err(error) => Err(ApiError::invalid(error.body_text())),
        }
    }
}

/// The parameters in a URL's path.
pub(crate) struct Path<T>(pub T);

impl<T: DeserializeOwned + Send> FromRequestParts<App> for Path<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> ApiResult<Self> {
        match axum::extract::Path::from_request_parts(parts, app).await {
            Ok(path) => Ok(Self(path.0)),
            Err(error) => Err(ApiError::invalid(error.body_text())),
        }
    }
}
