//! Recognizes a success that does not come from the store, such as a proxy's sign-in page.

use super::{Request, header};
use reqwest::{Method, StatusCode, header::HeaderMap};

/// Whether the headers of a success can be the store's. If the result is in the body, its reader checks that.
pub(super) fn is_from_store(
    method: &Method,
    request: &Request<'_>,
    status: StatusCode,
    headers: &HeaderMap,
) -> bool {
    let is_copy = request.headers.iter().any(|(name, _)| name == "x-amz-copy-source");
    if method == Method::GET || method == Method::POST || is_copy {
        return true;
    }
    let is_upload = method == Method::PUT
        && !request.key.is_empty()
        && request.query.iter().all(|(name, _)| ["partNumber", "uploadId"].contains(name));
    let is_empty = match header(headers, "content-length") {
        Some(length) => length == "0",
        None => status == StatusCode::NO_CONTENT || !headers.contains_key("content-type"),
    };
    let is_plausible = is_empty || headers.contains_key("x-amz-request-id");
    let has_etag = headers.contains_key("etag");
    if is_upload { is_plausible && has_etag } else { is_plausible || method == Method::HEAD && has_etag }
}

pub(super) fn is_web_page(body: &[u8]) -> bool {
    let body = body.trim_ascii_start();
    let starts_with =
        |start: &[u8]| body.get(..start.len()).is_some_and(|own| own.eq_ignore_ascii_case(start));
    starts_with(b"<html") || starts_with(b"<!doctype html")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_web_page_confirms_no_write_and_an_upload_needs_an_etag() {
        let (html, etag) = (("content-type", "text/html"), ("etag", "1"));
        // The results are for an upload, new tags, a deletion and a HEAD.
        for (headers, expected) in [
            (&[html][..], [false; 4]),
            (&[html, ("content-length", "90")], [false; 4]),
            (&[html, ("content-length", "90"), etag], [false, false, false, true]),
            (&[html, ("content-length", "0"), etag], [true; 4]),
            (&[html, ("x-amz-request-id", "1")], [false, true, true, true]),
            (&[], [false, true, true, true]),
        ] {
            let map =
                headers.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect();
            let (object, tags) =
                (Request::new("box", "key"), Request::new("box", "key").query("tagging", ""));
            let requests = [
                (Method::PUT, &object),
                (Method::PUT, &tags),
                (Method::DELETE, &object),
                (Method::HEAD, &object),
            ];
            let found =
                requests.map(|(method, request)| is_from_store(&method, request, StatusCode::OK, &map));
            assert_eq!(found, expected, "{headers:?}");
        }
        assert!(is_web_page(b"\n<!DOCTYPE HTML><p>") && is_web_page(b"<html>") && !is_web_page(b"<Result/>"));
    }
}
