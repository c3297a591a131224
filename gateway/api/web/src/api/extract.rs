//! Extractors that refuse bad requests with an [`ApiError`].

use super::{
    auth::authenticate,
    error::{ApiError, ApiResult},
};
use crate::app::App;
use axum::{
    body::HttpBody,
    extract::{FromRequest, FromRequestParts, Request},
    http::{StatusCode, request::Parts},
    response::{IntoResponse, Response},
};
use holdfast_gateway_bucket::{
    admission::{Party, Work},
    rates::Payer,
};
use holdfast_gateway_common::{budget::Reservation, meter::PROMPT_BODY};
use holdfast_gateway_files::{Caller, Files, Space};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use serde::{Serialize, de::DeserializeOwned};
use std::time::{Duration, Instant};

/// Bytes of a JSON request from a signed-in user, and from anybody else.
const JSON_MAX: usize = 1 << 20;
const PUBLIC_JSON_MAX: usize = 16 << 10;

/// Parsed JSON takes up to this many times the memory of its text.
const JSON_EXPANSION: u64 = 8;

const JSON_TIMEOUT: Duration = Duration::from_secs(30);

/// The signed-in user.
pub(crate) struct User {
    pub files: Files,
    pub caller: Caller,
}

impl User {
    pub async fn open(&self, space: &str) -> ApiResult<Space> {
        let space = self.files.open(&self.caller, space).await?;
        self.files.gateway().charge(Payer::Bucket(&space.bucket().bucket.name)).await?;
        Ok(space)
    }

    pub async fn rewinder(&self, space: &str) -> ApiResult<holdfast_gateway_files::Rewinder> {
        let rewinder = self.files.rewinder(&self.caller, space).await?;
        self.files.gateway().charge(Payer::Bucket(rewinder.bucket_name())).await?;
        Ok(rewinder)
    }

    /// Waits for a part of the user's share.
    pub async fn reserve(&self, work: Work) -> ApiResult<Reservation> {
        Ok(self.files.gateway().reserve(&Party::User(self.caller.user.clone()), work).await?)
    }

    /// [`Self::reserve`] until the response has been sent.
    pub async fn admit(&self, work: Work) -> ApiResult<()> {
        Ok(self.files.gateway().admit(&Party::User(self.caller.user.clone()), work).await?)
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

    async fn from_request(request: Request, app: &App) -> ApiResult<Self> {
        let (head, body) = request.into_parts();
        let (start, caller) = (Instant::now(), head.extensions.get::<Caller>());
        let limit = if caller.is_some() { JSON_MAX } else { PUBLIC_JSON_MAX };
        if let Some(caller) = caller {
            let length = body.size_hint().upper().unwrap_or(u64::MAX).min(limit as u64);
            let (party, work) = (Party::User(caller.user.clone()), Work::Memory(length * JSON_EXPANSION));
            app.files.gateway().admit(&party, work).await?;
        }
        let read = tokio::time::timeout(JSON_TIMEOUT, Limited::new(body, limit).collect());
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
        // The session may have ended while the body was arriving.
        if let Some(caller) = caller.filter(|_| start.elapsed() > PROMPT_BODY) {
            authenticate(&app.files, &head.headers, caller.peer).await?;
        }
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
