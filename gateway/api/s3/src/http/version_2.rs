//! Requests whose headers are signed by version 2, as old programs sign them: what s3s does not look at is looked at here.

use super::refusals::refuse;
use crate::Query;
use hyper::{HeaderMap, Request, Response, StatusCode, Uri, header};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use std::collections::BTreeSet;
use time::{OffsetDateTime, format_description::well_known::Rfc2822};

/// How far a request's date may be from now, in seconds, as in S3.
const SKEW_S: i64 = 15 * 60;

fn is_signed_so(headers: &HeaderMap) -> bool {
    headers.get(header::AUTHORIZATION).is_some_and(|value| value.as_bytes().starts_with(b"AWS "))
}

/// What is refused for its date: whoever has heard a request must not be able to send it for ever.
pub fn refused(headers: &HeaderMap, now_s: i64) -> Option<Response<s3s::Body>> {
    if !is_signed_so(headers) {
        return None;
    }
    let date = headers.get("x-amz-date").or_else(|| headers.get(header::DATE));
    let date = date.and_then(|date| OffsetDateTime::parse(date.to_str().ok()?, &Rfc2822).ok());
    match date.map(OffsetDateTime::unix_timestamp).filter(|at| *at >= 0) {
        None => Some(refuse(
            StatusCode::FORBIDDEN,
            "AccessDenied",
            "AWS authentication requires a valid Date or x-amz-date header",
        )),
        Some(at) if at.abs_diff(now_s) > SKEW_S as u64 => Some(refuse(
            StatusCode::FORBIDDEN,
            "RequestTimeTooSkewed",
            "The difference between the request time and the current time is too large.",
        )),
        Some(_) => None,
    }
}

/// What is refused for saying only some of what signs a URL.
pub fn refused_in_part(query: &Query) -> Option<Response<s3s::Body>> {
    let said = ["Signature", "Expires", "AWSAccessKeyId"].map(|name| query.get(name).is_some());
    (said != [true; 3] && (said[0] || said[2])).then(|| {
        refuse(
            StatusCode::FORBIDDEN,
            "AccessDenied",
            "Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters",
        )
    })
}

/// What a presigned URL says of an object in its query, SDKs sign as if it were said in headers, and S3 reads it so.
fn is_said_in_query(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    name.starts_with("x-amz-") || ["content-type", "content-md5"].contains(&name.as_str())
}

/// Makes headers of what a presigned URL says in its query. The signature covers them there: who adds one breaks it.
fn hoist<B>(request: &mut Request<B>, query: &Query) {
    let (said, rest): (Vec<_>, Vec<_>) = query.pairs().partition(|(name, _)| is_said_in_query(name));
    let is_presigned = ["AWSAccessKeyId", "Signature"].iter().all(|name| query.get(name).is_some());
    let names: BTreeSet<String> = said.iter().map(|(name, _)| name.to_ascii_lowercase()).collect();
    // What is said twice is left for those who refuse it.
    if said.is_empty() || !is_presigned || names.len() < said.len() {
        return;
    }
    for (name, value) in said {
        let name = header::HeaderName::from_bytes(name.as_bytes());
        let (Ok(name), Ok(value)) = (name, header::HeaderValue::from_str(value)) else { return };
        request.headers_mut().entry(name).or_insert(value);
    }
    let encode = |text: &str| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
    let pairs = rest.into_iter().map(|(name, value)| format!("{}={}", encode(name), encode(value)));
    let path = format!("{}?{}", request.uri().path(), pairs.collect::<Vec<_>>().join("&"));
    let mut parts = request.uri().clone().into_parts();
    parts.path_and_query = path.parse().ok();
    if let Ok(uri) = Uri::from_parts(parts) {
        *request.uri_mut() = uri;
    }
}

/// Gives a request the path that was signed: that of a bucket ends with a slash, whether it was sent or not.
pub fn as_signed<B>(request: &mut Request<B>, query: &Query, by_host: bool) {
    hoist(request, query);
    let path = request.uri().path();
    let of_bucket = !by_host && path.len() > 1 && !path[1..].contains('/');
    if !of_bucket || !(is_signed_so(request.headers()) || query.get("Signature").is_some()) {
        return;
    }
    let mut parts = request.uri().clone().into_parts();
    let query = request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
    if let Ok(path) = format!("{path}/{query}").parse() {
        parts.path_and_query = Some(path);
    }
    if let Ok(uri) = Uri::from_parts(parts) {
        *request.uri_mut() = uri;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_of_now() {
        let refused = |name: &'static str, date: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("authorization", header::HeaderValue::from_static("AWS key:signature"));
            headers.insert(name, date.parse().expect("a header"));
            refused(&headers, 1_175_024_202).is_some()
        };
        assert!(!refused("date", "Tue, 27 Mar 2007 19:36:42 +0000"));
        assert!(!refused("x-amz-date", "Tue, 27 Mar 2007 19:50:42 GMT"));
        for date in ["Tue, 27 Mar 2007 19:51:43 GMT", "Mon, 27 Mar 1950 19:36:42 GMT", "", "yesterday"] {
            assert!(refused("date", date), "{date}");
        }
    }

    #[test]
    fn what_a_presigned_url_says_in_its_query_is_said_in_headers() {
        let read = |uri: &str| {
            let mut request = Request::builder().uri(uri).body(()).expect("a request");
            let query = Query::parse(request.uri().query().unwrap_or_default());
            as_signed(&mut request, &query, false);
            let header = |name: &str| {
                request.headers().get(name).map(|value| value.to_str().expect("text").to_owned())
            };
            (
                request.uri().query().expect("a query").to_owned(),
                header("x-amz-meta-a"),
                header("content-type"),
            )
        };
        let signed = "AWSAccessKeyId=key&Signature=a%2Bb%3D&Expires=9";
        let (query, meta, kind) =
            read(&format!("/b/k?x-amz-meta-a=1%202&content-type=text%2Fplain&{signed}"));
        assert_eq!((meta.as_deref(), kind.as_deref()), (Some("1 2"), Some("text/plain")));
        assert_eq!(query, signed);
        for odd in [format!("x-amz-meta-a=1&X-Amz-Meta-A=2&{signed}"), "x-amz-meta-a=1&Expires=9".to_owned()]
        {
            assert_eq!(read(&format!("/b/k?{odd}")), (odd, None, None));
        }
    }

    #[test]
    fn a_buckets_path_is_signed_with_its_slash() {
        let path = |uri: &str, by_host| {
            let request = Request::builder().uri(uri).header("authorization", "AWS key:signature");
            let mut request = request.body(()).expect("a request");
            as_signed(&mut request, &Query::default(), by_host);
            request.uri().to_string()
        };
        assert_eq!(path("/box?acl", false), "/box/?acl");
        assert_eq!(path("/", false), "/");
        assert_eq!(path("/box/key", false), "/box/key");
        assert_eq!(path("/key", true), "/key");
    }
}
