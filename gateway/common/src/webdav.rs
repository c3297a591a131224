//! What the front ends that are built on WebDAV share: credentials, times, small request bodies and response headers.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use futures::{Stream, StreamExt};
use hyper::{HeaderMap, StatusCode, header};
use std::time::Duration;

const BODY_BYTES_MAX: usize = 64 << 10;
const BODY_TIMEOUT: Duration = Duration::from_secs(30);
const XML_ELEMENTS_MAX: usize = 256;
const XML_NAMESPACES_MAX: usize = 128;
/// The parser and the response repeat a namespace for every element.
const NAMESPACE_BYTES_MAX: usize = 256;

/// The parser copies the namespaces into every element, so XML takes up to this many times its size.
pub const XML_EXPANSION: u64 = 400;

/// The web app has the same origin, so nothing that users store may run in a browser.
pub const SAFETY_HEADERS: [(&str, &str); 4] = [
    ("x-content-type-options", "nosniff"),
    ("content-security-policy", "sandbox; default-src 'none'"),
    ("cross-origin-resource-policy", "same-origin"),
    ("cache-control", "private, no-cache"),
];

/// A status, and a message for the client.
pub type Refusal = (StatusCode, String);

fn fail<T>(status: StatusCode, message: impl Into<String>) -> Result<T, Refusal> {
    Err((status, message.into()))
}

/// The user name and the app password of HTTP Basic authentication. A user name can contain a colon.
pub fn basic_credentials(headers: &HeaderMap) -> Option<(String, String)> {
    let (scheme, encoded) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let both = String::from_utf8(BASE64_STANDARD.decode(encoded.trim()).ok()?).ok()?;
    let (user, password) = both.rsplit_once(':').filter(|_| scheme.eq_ignore_ascii_case("basic"))?;
    Some((user.to_owned(), password.to_owned()))
}

/// A modification time in seconds since 1970, of which a fraction is dropped.
pub fn parse_mtime_ns(text: &str) -> Option<i64> {
    text.trim().split('.').next()?.parse::<i64>().ok()?.checked_mul(1_000_000_000)
}

/// The body of any request but an upload.
///
/// # Errors
/// If it is too large, is cut off, or arrives too slowly.
pub async fn read_body<E>(mut body: impl Stream<Item = Result<Bytes, E>> + Unpin) -> Result<Bytes, Refusal> {
    let mut bytes = Vec::new();
    let deadline = tokio::time::Instant::now() + BODY_TIMEOUT;
    loop {
        match tokio::time::timeout_at(deadline, body.next()).await {
            Ok(None) => return Ok(bytes.into()),
            Ok(Some(Ok(piece))) if bytes.len() + piece.len() <= BODY_BYTES_MAX => {
                bytes.extend_from_slice(&piece);
            }
            Ok(Some(Ok(_))) => {
                let message = format!("the request's body must not exceed {BODY_BYTES_MAX} bytes");
                return fail(StatusCode::PAYLOAD_TOO_LARGE, message);
            }
            Ok(Some(Err(_))) | Err(_) => return fail(StatusCode::BAD_REQUEST, "the request was cut off"),
        }
    }
}

/// Checks XML before it is parsed, because the parser recurses without a limit.
///
/// # Errors
/// If it is not UTF-8, has a DOCTYPE, or has too many elements or namespaces.
pub fn check_xml(xml: &[u8]) -> Result<(), Refusal> {
    // UTF-16 would hide its markup from the counts below.
    let Some(xml) = str::from_utf8(xml).ok().filter(|xml| !xml.contains('\0')) else {
        return fail(StatusCode::UNSUPPORTED_MEDIA_TYPE, "send XML in UTF-8");
    };
    if xml.contains("<!DOCTYPE") {
        return fail(StatusCode::BAD_REQUEST, "send XML without a DOCTYPE");
    }
    let elements = xml.matches('<').count() - xml.matches("</").count();
    if elements > XML_ELEMENTS_MAX || xml.matches("xmlns").count() > XML_NAMESPACES_MAX {
        let message = format!(
            "the request's XML must have at most {XML_ELEMENTS_MAX} elements and \
             {XML_NAMESPACES_MAX} namespaces"
        );
        return fail(StatusCode::PAYLOAD_TOO_LARGE, message);
    }
    let is_long = |after_xmlns: &str| {
        let quoted = after_xmlns.find(['"', '\'']).map(|at| after_xmlns[at..].split_at(1));
        quoted.is_some_and(|(quote, rest)| rest.find(quote).is_some_and(|end| end > NAMESPACE_BYTES_MAX))
    };
    if xml.match_indices("xmlns").any(|(at, _)| is_long(&xml[at..])) {
        let message = format!("an XML namespace must be at most {NAMESPACE_BYTES_MAX} bytes long");
        return fail(StatusCode::PAYLOAD_TOO_LARGE, message);
    }
    Ok(())
}
