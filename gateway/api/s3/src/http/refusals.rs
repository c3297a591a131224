//! What is refused before s3s has read it, as S3 says it, and answers of ours that are changed on their way out.

use super::{READ_BUFFER, scope, unsigned, version_2};
use crate::{
    Query, XML_BYTES_MAX,
    error::{Detailed, argument, custom},
};
use bytes::Bytes;
use holdfast_gateway_bucket::replication::{REPLICA, STATUS_HEADER};
use holdfast_gateway_common::{clock::unix_ms, text::escaped};
use http_body_util::{BodyExt, Limited};
use hyper::{HeaderMap, Method, Request, Response, StatusCode, header};
use percent_encoding::percent_decode_str;
use std::borrow::Cow;

/// The bytes of an answer of ours that is known to be small.
pub async fn small(body: s3s::Body) -> Bytes {
    let all = Limited::new(body, READ_BUFFER).collect().await;
    all.map_or_else(|_| Bytes::new(), |all| all.to_bytes())
}

/// A small answer with another text.
pub async fn rewritten(
    answer: Response<s3s::Body>,
    edit: impl FnOnce(&str) -> String,
) -> Response<s3s::Body> {
    let (mut head, body) = answer.into_parts();
    let bytes = small(body).await;
    let text = edit(&String::from_utf8_lossy(&bytes));
    head.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(head, s3s::Body::from(text))
}

/// A document in which names stay what they are: readers of XML take a carriage return for a new line (XML 1.0, 2.11), and s3s
/// writes control characters as they are.
pub fn with_references(answer: Response<s3s::Body>) -> Response<s3s::Body> {
    // What an object holds is nobody's to change.
    let is_document =
        answer.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == "application/xml")
            && !answer.headers().contains_key(header::ACCEPT_RANGES);
    let is_control = |byte: &u8| *byte < b' ' && *byte != b'\n' && *byte != b'\t';
    if !is_document {
        return answer;
    }
    let Some(bytes) = answer.body().bytes() else { return answer };
    // All of it at once, without a branch for each byte.
    if !bytes.iter().fold(false, |found, byte| found | is_control(byte)) {
        return answer;
    }
    let mut text = Vec::with_capacity(bytes.len() + 64);
    for byte in &bytes {
        match is_control(byte) {
            true => text.extend_from_slice(format!("&#{byte};").as_bytes()),
            false => text.push(*byte),
        }
    }
    let (mut head, _) = answer.into_parts();
    head.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(head, s3s::Body::from(text))
}

/// An error that says what is wrong: s3s leaves that to its code.
pub fn with_message<'a>(text: &'a str, code: &str) -> Cow<'a, str> {
    let message = match code {
        _ if text.contains("<Message>") => return text.into(),
        "AccessDenied" => "Access Denied",
        "EntityTooLarge" => "Your proposed upload exceeds the maximum allowed object size.",
        "IncompleteBody" => {
            "You did not provide the number of bytes specified by the Content-Length HTTP header"
        }
        "InvalidBucketName" => "The specified bucket is not valid.",
        "InvalidRange" => "The requested range is not satisfiable",
        "InvalidURI" => "Couldn't parse the specified URI.",
        "KeyTooLongError" => "Your key is too long",
        "MalformedPOSTRequest" => "The body of your POST request is not well-formed multipart/form-data.",
        "MalformedXML" => {
            "The XML you provided was not well-formed or did not validate against our published schema"
        }
        "MaxMessageLengthExceeded" => "Your request was too big.",
        "MethodNotAllowed" => "The specified method is not allowed against this resource.",
        "MissingContentLength" => "You must provide the Content-Length HTTP header.",
        "NotImplemented" => "A header you provided implies functionality that is not implemented",
        "SignatureDoesNotMatch" => {
            "The request signature we calculated does not match the signature you provided. Check your key and signing method."
        }
        _ => "The request failed. See the error code, or give the request ID to the server's administrator.",
    };
    text.replacen("</Code>", &format!("</Code><Message>{message}</Message>"), 1).into()
}

/// Whoever asks is to come again in a second.
pub fn slow_down() -> Response<s3s::Body> {
    let mut refused = refuse(StatusCode::SERVICE_UNAVAILABLE, "SlowDown", "Please reduce your request rate");
    refused.headers_mut().insert(header::RETRY_AFTER, header::HeaderValue::from_static("1"));
    refused
}

/// Why a copy's source names no object, as `BUCKET/KEY`.
fn fault_of_source(source: &[u8]) -> Option<&'static str> {
    let source = source.strip_prefix(b"/").unwrap_or(source);
    let mut parts = source.splitn(2, |byte| *byte == b'/');
    let has_key = parts.nth(1).is_some_and(|key| !key.is_empty() && !key.starts_with(b"?"));
    let is_escape =
        |rest: &[u8]| matches!(rest, [a, b, ..] if a.is_ascii_hexdigit() && b.is_ascii_hexdigit());
    let is_encoded = source.split(|byte| *byte == b'%').skip(1).all(is_escape);
    match (has_key || source.to_ascii_lowercase().windows(3).any(|part| part == b"%2f"), is_encoded) {
        (_, false) => Some("Invalid copy source encoding"),
        (false, true) => Some("Invalid copy source object key"),
        (true, true) => None,
    }
}

/// Requests whose query fits no operation, and would be taken for another one.
fn refused_route<B>(request: &Request<B>, query: &Query, of_object: bool) -> Option<Response<s3s::Body>> {
    let (method, has) = (request.method(), |name: &str| query.get(name).is_some());
    let bad = |code: &str, message: &str| Some(refuse(StatusCode::BAD_REQUEST, code, message));
    let is_read = method == Method::GET || method == Method::HEAD;
    if let Some(source) = request.headers().get("x-amz-copy-source") {
        let wrong = match method == Method::PUT {
            true => fault_of_source(source.as_bytes()),
            false => Some("You can only specify a copy source header for copy requests."),
        };
        if let Some(message) = wrong {
            let refused = argument("x-amz-copy-source", message);
            return Some(refusal_of(
                &refused.detail("ArgumentValue", String::from_utf8_lossy(source.as_bytes())),
            ));
        }
    }
    if method == Method::PUT
        && !has("uploadId")
        && let Some(number) = query.get("partNumber")
    {
        let refused = argument("partNumber", "This operation does not accept partNumber without uploadId");
        return Some(refusal_of(&refused.detail("ArgumentValue", number)));
    }
    if of_object && is_read && has("uploads") {
        return bad("InvalidRequest", "Key is not expected for the GET method ?uploads subresource");
    }
    if of_object && is_read && has("versions") {
        return bad("InvalidRequest", "There is no such thing as the ?versions sub-resource for a key");
    }
    let is_root = request.uri().path().trim_matches('/').is_empty();
    if !of_object && !is_root && method == Method::POST && query.pairs().next().is_none() {
        return Some(refuse(
            StatusCode::PRECONDITION_FAILED,
            "PreconditionFailed",
            "At least one of the pre-conditions you specified did not hold",
        ));
    }
    let is_known = [Method::GET, Method::HEAD, Method::PUT, Method::POST, Method::DELETE].contains(method);
    let half = method == Method::PUT && of_object && has("uploadId") && !has("partNumber");
    let misplaced = has("restore") && (method != Method::POST || !of_object);
    let of_s3 = !request.headers().contains_key("x-amz-account-id");
    let bare = of_s3
        && method == Method::POST
        && !["delete", "restore", "uploads", "uploadId"].iter().any(|name| has(name));
    (half || misplaced || bare || !is_known).then(not_allowed)
}

/// Nothing can be done so.
pub fn not_allowed() -> Response<s3s::Body> {
    let message = "The specified method is not allowed against this resource.";
    refuse(StatusCode::METHOD_NOT_ALLOWED, "MethodNotAllowed", message)
}

/// A body that is a document, and not an object's bytes.
pub fn brings_document(method: &Method, query: &Query, of_object: bool) -> bool {
    const OF_OBJECTS: [&str; 4] = ["acl", "tagging", "retention", "legal-hold"];
    !of_object || method == Method::POST || OF_OBJECTS.iter().any(|name| query.get(name).is_some())
}

/// Subresources of S3 that are not implemented: s3s does not know all of them, and would answer for something else.
const NOT_IMPLEMENTED: [&str; 12] = [
    "abac",
    "annotation",
    "default-storage-class",
    "metadataAnnotationTable",
    "metadataConfiguration",
    "metadataInventoryTable",
    "metadataJournalTable",
    "metadataTable",
    "part",
    "select",
    "session",
    "torrent",
];

/// Bytes of headers that a request may have, as in S3: some of them are kept with what is written, and policies judge others.
const HEADERS_MAX: usize = 8 << 10;

/// The same of copies of another cluster's objects, which bring all that those have got by and by: tags and grants, at most.
const HEADERS_OF_COPY_MAX: usize = 64 << 10;

/// What refuses more headers than a request may have.
pub fn oversized(headers: &HeaderMap) -> Option<s3s::S3Error> {
    let is_copy = headers.get(STATUS_HEADER).is_some_and(|status| status == REPLICA);
    let most = if is_copy { HEADERS_OF_COPY_MAX } else { HEADERS_MAX };
    // Cookies are a browser's for all of a domain.
    let sizes = headers.iter().filter(|(name, _)| *name != header::COOKIE);
    let bytes: usize = sizes.map(|(name, value)| name.as_str().len() + value.len()).sum();
    let text = "Your request header section exceeds the maximum allowed size.";
    (bytes > most).then(|| custom("RequestHeaderSectionTooLarge", StatusCode::BAD_REQUEST, text))
}

/// What is refused before anybody looks closer.
pub fn refused_at_once<B>(
    request: &Request<B>,
    query: &Query,
    of_object: bool,
) -> Option<Response<s3s::Body>> {
    let headers = request.headers();
    if let Some(refused) = scope::refused(headers, query) {
        return Some(refused);
    }
    if let Some(refused) = version_2::refused(headers, (unix_ms() / 1000) as i64) {
        return Some(refused);
    }
    if let Some(refused) = version_2::refused_in_part(query) {
        return Some(refused);
    }
    if let Some(refused) = unsigned::refused(request, query) {
        return Some(refused);
    }
    if let Some(refused) = oversized(headers) {
        return Some(refusal_of(&refused));
    }
    // What is judged must be what is carried out.
    if query.pairs().filter(|(name, _)| *name == "versionId").count() > 1 {
        let text = "The versionId parameter must not be repeated";
        return Some(refuse(StatusCode::BAD_REQUEST, "InvalidArgument", text));
    }
    let beyond_latin =
        |(name, value): &(&str, &str)| name.starts_with("response-") && value.chars().any(|c| c > '\u{ff}');
    if let Some((name, value)) = query.pairs().find(beyond_latin) {
        let refused = argument(name, "Header value cannot be represented using ISO-8859-1.");
        return Some(refusal_of(&refused.detail("ArgumentValue", value)));
    }
    let is_empty = |name: &str| headers.get(name).is_some_and(|value| value.is_empty());
    let bad = |code: &str, message: &str| Some(refuse(StatusCode::BAD_REQUEST, code, message));
    if is_empty("authorization") {
        return Some(refuse(StatusCode::FORBIDDEN, "AccessDenied", "Access Denied"));
    }
    if is_empty("content-md5") {
        return bad("InvalidDigest", "The Content-MD5 you specified was invalid.");
    }
    if let Some(name) = NOT_IMPLEMENTED.iter().find(|name| query.get(name).is_some()) {
        let text = format!("The subresource {name} is not implemented");
        return Some(refuse(StatusCode::NOT_IMPLEMENTED, "NotImplemented", &text));
    }
    if let Some(refused) = refused_route(request, query, of_object) {
        return Some(refused);
    }
    let is_number = |value: &header::HeaderValue| value.as_bytes().iter().all(u8::is_ascii_digit);
    if headers.get("x-amz-decoded-content-length").is_some_and(|value| !is_number(value)) {
        let text = "You must provide the Content-Length HTTP header.";
        return Some(refuse(StatusCode::LENGTH_REQUIRED, "MissingContentLength", text));
    }
    let in_chunks = |value: &header::HeaderValue| value.as_bytes().starts_with(b"STREAMING-");
    if headers.get("x-amz-content-sha256").is_some_and(in_chunks)
        && brings_document(request.method(), query, of_object)
    {
        return bad("InvalidRequest", "The value of x-amz-content-sha256 header is invalid.");
    }
    if percent_decode_str(request.uri().path()).decode_utf8().is_err() {
        return bad("InvalidURI", "Couldn't parse the specified URI.");
    }
    let length =
        headers.get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse::<usize>().ok());
    if length.is_some_and(|length| length > XML_BYTES_MAX)
        && brings_document(request.method(), query, of_object)
    {
        return bad("MaxMessageLengthExceeded", "Your request was too big.");
    }
    None
}

/// An error of ours where s3s does not speak for us.
pub fn refusal_of(refused: &s3s::S3Error) -> Response<s3s::Body> {
    let (code, message) = (refused.code().as_str(), refused.message().unwrap_or_default());
    let status = refused.status_code().unwrap_or(StatusCode::BAD_REQUEST);
    let mut response = refuse(status, code, &escaped(message));
    response.headers_mut().extend(refused.headers().cloned().unwrap_or_default());
    response
}

/// A refusal as S3 says it.
pub fn refuse(status: StatusCode, code: &str, message: &str) -> Response<s3s::Body> {
    refusal(status, format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>"))
}

/// An answer to a request whose body is not read.
pub fn refusal(status: StatusCode, text: String) -> Response<s3s::Body> {
    let mut response = Response::new(s3s::Body::from(text));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, header::HeaderValue::from_static("application/xml"));
    headers.insert(header::CONNECTION, header::HeaderValue::from_static("close"));
    response
}
