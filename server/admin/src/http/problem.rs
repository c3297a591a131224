//! Translates between [`AdminError`] and HTTP error responses.

use crate::{AdminError, Code, ErrorKind};
use axum::{
    body::to_bytes,
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use serde::Serialize;
use serde_json::{Value, json};
use utoipa::{
    ToSchema,
    openapi::{Content, OpenApi, Ref, ResponseBuilder},
};

/// The longest explanation of a malformed request that is passed on.
const TEXT_MAX: usize = 64 << 10;

/// Parts of axum's explanations of a malformed request, and what is shown instead.
const AXUM_WORDING: [(&str, &str); 4] = [
    ("Failed to deserialize the JSON body into the target type", "invalid request body"),
    ("Failed to deserialize query string", "invalid query parameter"),
    ("Invalid URL: Cannot parse", "invalid path:"),
    ("to a `u32`", "is not a valid number"),
];

/// The body of every error response.
#[derive(Debug, Serialize, ToSchema)]
pub struct Problem {
    /// For people. The wording can change.
    pub error: String,
    pub code: Code,
}

fn status_of(kind: ErrorKind) -> StatusCode {
    match kind {
        ErrorKind::Invalid => StatusCode::BAD_REQUEST,
        ErrorKind::Unauthenticated => StatusCode::UNAUTHORIZED,
        ErrorKind::Forbidden => StatusCode::FORBIDDEN,
        ErrorKind::NotFound => StatusCode::NOT_FOUND,
        ErrorKind::Conflict => StatusCode::CONFLICT,
        ErrorKind::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
        ErrorKind::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        ErrorKind::Internal => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

/// The code for a response that has none, or one that this release does not know.
fn code_of(status: StatusCode) -> Code {
    match status {
        StatusCode::UNAUTHORIZED => Code::Unauthenticated,
        StatusCode::FORBIDDEN => Code::Forbidden,
        StatusCode::NOT_FOUND => Code::NotFound,
        StatusCode::CONFLICT => Code::Conflict,
        StatusCode::PAYLOAD_TOO_LARGE => Code::TooLarge,
        StatusCode::SERVICE_UNAVAILABLE => Code::Unavailable,
        status if status.is_client_error() => Code::InvalidRequest,
        _ => Code::Internal,
    }
}

/// The status and the body for an error.
pub fn encode(error: &AdminError) -> (StatusCode, Bytes) {
    let problem = Problem { error: error.to_string(), code: error.code() };
    (status_of(error.kind()), json!(problem).to_string().into())
}

/// The error in a response. The body may also be plain text or empty, or lack the code.
pub fn decode(status: StatusCode, body: &[u8]) -> AdminError {
    if body.is_empty() && [StatusCode::NOT_FOUND, StatusCode::METHOD_NOT_ALLOWED].contains(&status) {
        let code = if status == StatusCode::NOT_FOUND { Code::UnknownRoute } else { Code::InvalidRequest };
        return AdminError::new(
            code,
            "the admin API has no such route: check the method and the path. For a server of an earlier release, run the command with --operator",
        );
    }
    let problem: Value = serde_json::from_slice(body).unwrap_or_default();
    let code = serde_json::from_value(problem["code"].clone()).unwrap_or_else(|_| code_of(status));
    match problem["error"].as_str() {
        Some(message) => AdminError::new(code, message),
        None if body.is_empty() => AdminError::new(code, status.to_string()),
        None => AdminError::new(
            code,
            AXUM_WORDING.iter().fold(String::from_utf8_lossy(body).into_owned(), |text, (theirs, ours)| {
                text.replace(theirs, ours)
            }),
        ),
    }
}

/// An error response that keeps `status`, which can be more specific than the error's kind.
pub fn response(status: StatusCode, error: &AdminError) -> Response {
    (status, [(header::CONTENT_TYPE, "application/json")], encode(error).1).into_response()
}

impl IntoResponse for AdminError {
    fn into_response(self) -> Response {
        response(status_of(self.kind()), &self)
    }
}

/// Turns axum's own errors into a [`Problem`]. It explains a malformed request in plain text, and an unknown route not at all.
pub async fn ensure(original: Response) -> Response {
    let status = original.status();
    let is_json = original.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == "application/json");
    if status.is_success() || is_json {
        return original;
    }
    let body = to_bytes(original.into_body(), TEXT_MAX).await.unwrap_or_default();
    response(status, &decode(status, &body))
}

/// Declares that every operation can fail with a [`Problem`].
pub fn document(api: &mut OpenApi) {
    let body = Content::new(Some(Ref::from_schema_name("Problem")));
    let failure = ResponseBuilder::new().description("An error").content("application/json", body).build();
    for path in api.paths.paths.values_mut() {
        let operations = [&mut path.get, &mut path.post, &mut path.put, &mut path.patch, &mut path.delete];
        for operation in operations.into_iter().flatten() {
            // OpenAPI 3.1 demands a description, and utoipa leaves an empty one out.
            for (status, response) in &mut operation.responses.responses {
                if let utoipa::openapi::RefOr::T(response) = response
                    && response.description.is_empty()
                {
                    response.description =
                        if status.starts_with('2') { "Success" } else { "An error" }.to_owned();
                }
            }
            operation.responses.responses.insert("default".to_owned(), failure.clone().into());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_keeps_its_code_and_message() {
        let error = AdminError::new(Code::DeviceNotFound, "there is no device 7");
        let (status, body) = encode(&error);
        assert_eq!((status, decode(status, &body)), (StatusCode::NOT_FOUND, error));
    }

    #[test]
    fn a_missing_or_unknown_code_is_derived_from_the_status() {
        for body in [r#"{"error":"taken"}"#, r#"{"error":"taken","code":"from_a_later_release"}"#, "taken"] {
            assert_eq!(
                decode(StatusCode::CONFLICT, body.as_bytes()),
                AdminError::new(Code::Conflict, "taken")
            );
        }
    }
}
