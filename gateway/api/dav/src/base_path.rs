//! Converts between this crate's paths, which begin with `/dav/`, and the URLs of a client behind a proxy.
//!
//! dav-server gets the client's form, because it reads the URLs in `If` headers and writes those in responses.

use crate::{
    error::{Result, fail},
    input::text,
};
use holdfast_gateway_common::BasePath;
use hyper::{HeaderMap, StatusCode, Uri, header::HeaderValue, http::request::Parts};

/// Proxies leave the base in the `Destination` header, even if they remove it from the request's path.
pub(crate) fn strip_destination(base: &BasePath, headers: &mut HeaderMap) {
    let url = text(headers, "destination").and_then(|url| url.parse::<Uri>().ok());
    if let Some(path) = url.and_then(|url| HeaderValue::from_str(base.strip(url.path())?).ok()) {
        headers.insert("destination", path);
    }
}

/// Puts the base before the request's path and its destination.
pub(crate) fn restore(base: &BasePath, head: &mut Parts) -> Result<()> {
    if base.as_str().is_empty() {
        return Ok(());
    }
    let Ok(uri) = format!("{base}{}", head.uri.path()).parse::<Uri>() else {
        return fail(StatusCode::URI_TOO_LONG, "the path is too long");
    };
    head.uri = uri;
    let destination = text(&head.headers, "destination").map(|path| format!("{base}{path}"));
    if let Some(path) = destination.and_then(|path| HeaderValue::try_from(path).ok()) {
        head.headers.insert("destination", path);
    }
    Ok(())
}
