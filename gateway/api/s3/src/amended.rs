//! What S3 takes and s3s refuses: entity tags that no object has, dates that are none, ranges that are several, texts beyond
//! ASCII, and checksums of parts that it does not know.
//!
//! What is signed must reach s3s as it came. So it checks such a request first, and hands it on instead of carrying it out;
//! then it gets it once more, as S3 reads it. Both times it is judged by what was sent.

use super::{
    Query, XML_BYTES_MAX, attributes::METADATA, control::Control, digest::refuse_sections,
    documents::plain_xml, error, newer_checksums::pack_document,
};
use crate::{
    http::{RawBody, read_whole, sender},
    minio::{leading_slash::TrimmedPath, listen},
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use hyper::{
    HeaderMap, Method, Request, Uri,
    header::{self, HeaderName, HeaderValue},
    http::Extensions,
};
use percent_encoding::percent_decode_str;
use s3s::{
    Body, S3Request, S3Response, S3Result, TrailingHeaders,
    auth::Credentials,
    dto::{ETagCondition, Range, Timestamp, TimestampFormat},
    route::S3Route,
    s3_error,
    service::S3Service,
};
use std::{net::IpAddr, sync::Arc};
use tokio::time::error::Elapsed;

/// What a request is judged by: as it came, and as it was signed.
pub struct Original {
    pub uri: Uri,
    pub headers: HeaderMap,
    /// Whose signature was found to be right.
    pub credentials: Option<Credentials>,
    pub trailing_headers: Option<TrailingHeaders>,
}

impl Original {
    /// The request that s3s gets, which whoever signed it is known for.
    pub fn again(self, method: Method, body: Body, mut extensions: Extensions) -> Request<Body> {
        let mut headers = self.headers.clone();
        amend(&mut headers);
        headers.remove(header::AUTHORIZATION);
        let mut again = Request::new(body);
        let uri = unsigned(&self.uri).unwrap_or_else(|| self.uri.clone());
        *again.uri_mut() = extensions.get::<TrimmedPath>().and_then(|path| path.apply(&uri)).unwrap_or(uri);
        extensions.insert(Arc::new(self));
        (*again.method_mut(), *again.headers_mut(), *again.extensions_mut()) = (method, headers, extensions);
        again
    }
}

/// What a header says, as far as s3s reads it.
enum Kind {
    Tag,
    Date,
    Range,
    /// A key and its bucket.
    Source,
    /// What is kept with the object, in any alphabet.
    Text,
}

const READ: [(&str, Kind); 15] = [
    ("if-match", Kind::Tag),
    ("if-none-match", Kind::Tag),
    ("x-amz-copy-source-if-match", Kind::Tag),
    ("x-amz-copy-source-if-none-match", Kind::Tag),
    ("if-modified-since", Kind::Date),
    ("if-unmodified-since", Kind::Date),
    ("x-amz-copy-source-if-modified-since", Kind::Date),
    ("x-amz-copy-source-if-unmodified-since", Kind::Date),
    ("expires", Kind::Date),
    ("range", Kind::Range),
    ("x-amz-copy-source", Kind::Source),
    ("cache-control", Kind::Text),
    ("content-disposition", Kind::Text),
    ("content-encoding", Kind::Text),
    ("content-language", Kind::Text),
];

/// Programs send these empty if a variable is. Others stay errors: an empty key must not store an object unencrypted.
const ABSENT_IF_EMPTY: [&str; 5] = [
    "x-amz-acl",
    "x-amz-checksum-algorithm",
    "x-amz-object-ownership",
    "x-amz-storage-class",
    "x-amz-website-redirect-location",
];

fn empty_headers(headers: &HeaderMap) -> Vec<&'static str> {
    let is_empty =
        |name: &&str| headers.contains_key(*name) && headers.get_all(*name).iter().all(HeaderValue::is_empty);
    ABSENT_IF_EMPTY.into_iter().filter(is_empty).collect()
}

impl Kind {
    fn is_read(&self, value: &HeaderValue) -> bool {
        let text = || value.to_str().unwrap_or_default();
        match self {
            Self::Tag => ETagCondition::parse_http_header(value.as_bytes()).is_ok(),
            Self::Date => Timestamp::parse(TimestampFormat::HttpDate, text()).is_ok(),
            // One that ends nowhere does not begin anywhere either.
            Self::Range => text() != "bytes=-" && Range::parse(text()).is_ok(),
            Self::Source => !value.as_bytes().contains(&b'+'),
            Self::Text => value.to_str().is_ok(),
        }
    }

    /// What S3 makes of a value that is not read: a tag is compared all the same, and the rest does not count.
    fn amended(&self, value: &HeaderValue) -> Option<HeaderValue> {
        match self {
            Self::Tag => {
                let text = String::from_utf8_lossy(value.as_bytes()).replace('"', "");
                let text: String = text.chars().filter(char::is_ascii_graphic).collect();
                HeaderValue::from_str(&format!("\"{text}\"")).ok()
            }
            // Whoever keeps a text reads it off the request as it came.
            Self::Date | Self::Range | Self::Text => None,
            // As forms write it.
            Self::Source => {
                let pieces: Vec<&[u8]> = value.as_bytes().split(|byte| *byte == b'+').collect();
                HeaderValue::from_bytes(&pieces.join(&b"%20"[..])).ok()
            }
        }
    }
}

/// Whether what looks like encoded words is some ("Encoded-word syntax", RFC 2047, 2). What is none is a text like any other.
fn are_words(text: &str) -> bool {
    let is_word = |word: &str| {
        let parts: Vec<&str> = word.split('?').collect();
        let ["=", _, "B" | "b" | "Q" | "q", text, "="] = parts[..] else { return false };
        let decoded = match parts[2] {
            "B" | "b" => BASE64_STANDARD.decode(text).ok(),
            _ => Some(percent_decode_str(&text.replace('%', "=25").replace('=', "%")).collect())
                .filter(|decoded: &Vec<u8>| decoded.len() + 2 * text.matches('=').count() == text.len()),
        };
        decoded.is_some_and(|decoded| String::from_utf8(decoded).is_ok())
    };
    text.split_whitespace().all(is_word)
}

/// Whether it is metadata that only looks like encoded words.
fn is_odd_metadata(name: &HeaderName, value: &HeaderValue) -> bool {
    let text = || value.to_str().map(str::trim).unwrap_or_default();
    name.as_str().starts_with(METADATA)
        && value.as_bytes().starts_with(b"=?")
        && text().ends_with("?=")
        && !are_words(text())
}

fn is_odd(headers: &HeaderMap) -> bool {
    READ.iter().any(|(name, kind)| headers.get(*name).is_some_and(|value| !kind.is_read(value)))
        || headers.iter().any(|(name, value)| is_odd_metadata(name, value))
}

/// Whether a request completes an upload: its document may name checksums.
fn is_completion(method: &Method, uri: &Uri) -> bool {
    method == Method::POST && Query::parse(uri.query().unwrap_or_default()).get("uploadId").is_some()
}

fn needs_normalizing(extensions: &Extensions) -> bool {
    extensions.get::<RawBody>().is_some_and(RawBody::needs_normalizing)
}

/// A document as s3s reads it, and its length.
async fn amended_document(document: Body, from: Option<IpAddr>) -> S3Result<(Body, usize)> {
    let read = read_whole(document, XML_BYTES_MAX, from).await;
    let bytes = read.map_err(|failed| match failed.is::<Elapsed>() {
        true => error::incomplete(),
        false => error::body(&*failed),
    })?;
    let text = plain_xml(&bytes)?;
    refuse_sections(text.as_bytes())?;
    let text = pack_document(&text);
    let length = text.len();
    Ok((Body::from(text), length))
}

/// Leaves out of a request what s3s would refuse, and S3 takes.
fn amend(headers: &mut HeaderMap) {
    for (name, kind) in &READ {
        let Some(value) = headers.get(*name).filter(|value| !kind.is_read(value)) else { continue };
        match kind.amended(value) {
            Some(value) => _ = headers.insert(*name, value),
            None => _ = headers.remove(*name),
        }
    }
    let odd: Vec<HeaderName> = headers
        .iter()
        .filter(|(name, value)| is_odd_metadata(name, value))
        .map(|(name, _)| name.clone())
        .collect();
    odd.iter().for_each(|name| drop(headers.remove(name)));
}

/// What is as if nobody had said it where it is said to be nothing.
const EMPTY: [&str; 5] = ["versionId", "part-number-marker", "max-keys", "max-parts", "max-uploads"];

fn is_nothing((name, value): (&str, &str)) -> bool {
    value.is_empty() && EMPTY.contains(&name)
}

/// Whether s3s would refuse a parameter: an empty one, or the one that listens for events.
fn has_odd_parameter(uri: &Uri) -> bool {
    let query = Query::parse(uri.query().unwrap_or_default());
    listen::is_wanted(&query) || query.pairs().any(is_nothing)
}

/// The same address without what makes it a presigned one, and without the parameters that s3s would refuse.
fn unsigned(uri: &Uri) -> Option<Uri> {
    let is_left_out = |pair: &&str| {
        let query = Query::parse(pair);
        query.pairs().any(|(name, value)| {
            ["X-Amz-Signature", "Signature", "events"].contains(&name) || is_nothing((name, value))
        })
    };
    let query: Vec<&str> = uri.query()?.split('&').filter(|pair| !is_left_out(pair)).collect();
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(format!("{}?{}", uri.path(), query.join("&")).parse().ok()?);
    Uri::from_parts(parts).ok()
}

/// What follows a body: of a request that is carried out the second time, what came with it the first time.
pub fn trailing(found: Option<TrailingHeaders>, extensions: &Extensions) -> Option<TrailingHeaders> {
    found.or_else(|| extensions.get::<Arc<Original>>()?.trailing_headers.clone())
}

/// Requests that s3s does not carry out itself.
pub struct Routes {
    pub control: Control,
    /// The same door, without these.
    pub plain: S3Service,
}

impl Routes {
    fn is_of_control(&self, request: &mut S3Request<Body>) -> bool {
        let S3Request { method, uri, headers, extensions, .. } = request;
        self.control.is_match(method, uri, headers, extensions)
    }
}

#[async_trait::async_trait]
impl S3Route for Routes {
    fn is_match(&self, method: &Method, uri: &Uri, headers: &HeaderMap, extensions: &mut Extensions) -> bool {
        self.control.is_match(method, uri, headers, extensions)
            || is_odd(headers)
            || !empty_headers(headers).is_empty()
            || is_completion(method, uri)
            || has_odd_parameter(uri)
            || needs_normalizing(extensions)
            || extensions.get::<TrimmedPath>().is_some()
    }

    /// Whatever is asked for is judged where it is carried out; S3 Control is for nobody in particular.
    async fn check_access(&self, request: &mut S3Request<Body>) -> S3Result<()> {
        if self.is_of_control(request) {
            holdfast_gateway_common::Operation::set(&request.extensions, "S3Control");
            return self.control.check_access(request).await;
        }
        // A completion is read before it is judged, and nobody may complete anything.
        match request.credentials.is_none() && is_completion(&request.method, &request.uri) {
            true => Err(error::denied()),
            false => Ok(()),
        }
    }

    async fn call(&self, mut request: S3Request<Body>) -> S3Result<S3Response<Body>> {
        if self.is_of_control(&mut request) {
            return self.control.call(request).await;
        }
        let S3Request { input, method, uri, mut headers, extensions, credentials, trailing_headers, .. } =
            request;
        // Policies must not see them either.
        empty_headers(&headers).into_iter().for_each(|name| drop(headers.remove(name)));
        let rewrites_body = is_completion(&method, &uri) || needs_normalizing(&extensions);
        let original = Original { uri, headers, credentials, trailing_headers };
        let mut again = original.again(method, input, extensions);
        if rewrites_body {
            let from = sender(again.extensions());
            let (document, length) = amended_document(std::mem::take(again.body_mut()), from).await?;
            *again.body_mut() = document;
            again.headers_mut().insert(header::CONTENT_LENGTH, length.into());
        }
        let answer = self.plain.call(again).await.map_err(|_| s3_error!(InternalError))?;
        let (head, body) = answer.into_parts();
        let mut response = S3Response::new(body);
        (response.status, response.headers, response.extensions) =
            (Some(head.status), head.headers, head.extensions);
        Ok(response)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn odd_headers_are_read_as_s3_reads_them() {
        let read = |name: &'static str, value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(name, value.parse().expect("a header"));
            let odd = is_odd(&headers);
            amend(&mut headers);
            assert!(!is_odd(&headers), "{name}: {value}");
            let value = headers.get(name).map(|value| value.to_str().expect("text").to_owned());
            odd.then(|| value.unwrap_or_default())
        };
        assert_eq!(read("if-match", "*"), None);
        assert_eq!(read("if-match", "\"0a\""), None);
        assert_eq!(read("if-match", "no_such_tag").as_deref(), Some("\"no_such_tag\""));
        assert_eq!(read("if-none-match", "\"half").as_deref(), Some("\"half\""));
        assert_eq!(read("range", "bytes=0-1"), None);
        assert_eq!(read("range", "bytes=0-1,4-5").as_deref(), Some(""));
        assert_eq!(read("x-amz-copy-source", "b/a+b%2B").as_deref(), Some("b/a%20b%2B"));
        assert_eq!(read("expires", "Tue, 29 Apr 2014 18:30:38 GMT"), None);
        assert_eq!(read("expires", "0").as_deref(), Some(""));
    }

    #[test]
    fn metadata_is_a_text_where_it_is_no_encoded_word() {
        for words in ["=?UTF-8?B?w7w=?=", "=?utf-8?q?a_=C3=BC%?=", "=?UTF-8?B?w7w=?= =?UTF-8?B?w7w=?="] {
            assert!(are_words(words), "{words}");
        }
        for text in
            ["=?UTF-8?B?=GGG?=", "=?UTF-8?B?/w==?=", "=?UTF-8?Q?a=G0?=", "=?a?=", "=?UTF-8?B?w7w=?= b ?="]
        {
            assert!(!are_words(text), "{text}");
            let mut headers = HeaderMap::new();
            headers.insert("x-amz-meta-a", text.parse().expect("a header"));
            assert!(is_odd(&headers));
            amend(&mut headers);
            assert!(headers.is_empty());
        }
    }

    #[test]
    fn a_presigned_address_loses_its_signature_alone() {
        let uri = |text: &str| text.parse::<Uri>().expect("an address");
        let signed = uri("/b/k%20y?versionId=3&X-Amz-Signature=ab&X-Amz%2DSignature=ab&X-Amz-Expires=60");
        assert_eq!(unsigned(&signed), Some(uri("/b/k%20y?versionId=3&X-Amz-Expires=60")));
        assert_eq!(unsigned(&uri("/b/k")), None);
        assert!(has_odd_parameter(&uri("/b/k?tagging&versionId=")) && !has_odd_parameter(&signed));
        assert_eq!(unsigned(&uri("/b/k?tagging&versionId=")), Some(uri("/b/k?tagging")));
    }
}
