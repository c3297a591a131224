//! Checks requests before dav-server parses them. It recurses into XML without a limit, and panics on some malformed headers.

use crate::error::{Result, fail};
use bytes::Bytes;
use futures::StreamExt;
use hyper::{
    HeaderMap, StatusCode,
    header::{self, HeaderValue},
};
use std::time::Duration;

const XML_BYTES_MAX: usize = 64 << 10;
const XML_ELEMENTS_MAX: usize = 256;
const XML_NAMESPACES_MAX: usize = 128;
const XML_TIMEOUT: Duration = Duration::from_secs(30);
/// The parser and the response repeat a namespace for every element.
const NAMESPACE_BYTES_MAX: usize = 256;
const IF_BYTES_MAX: usize = 8 << 10;

pub(crate) fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

/// The body of any request but a PUT.
pub(crate) async fn read_xml(mut body: s3s::Body) -> Result<Bytes> {
    let mut xml = Vec::new();
    let deadline = tokio::time::Instant::now() + XML_TIMEOUT;
    loop {
        match tokio::time::timeout_at(deadline, body.next()).await {
            Ok(None) => return check_xml(&xml).map(|()| xml.into()),
            Ok(Some(Ok(piece))) if xml.len() + piece.len() <= XML_BYTES_MAX => xml.extend_from_slice(&piece),
            Ok(Some(Ok(_))) => {
                let message = format!("the request's XML must not exceed {XML_BYTES_MAX} bytes");
                return fail(StatusCode::PAYLOAD_TOO_LARGE, message);
            }
            Ok(Some(Err(_))) | Err(_) => return fail(StatusCode::BAD_REQUEST, "the request was cut off"),
        }
    }
}

fn check_xml(xml: &[u8]) -> Result<()> {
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

pub(crate) fn check_conditions(headers: &HeaderMap) -> Result<()> {
    let is_bad_if = |value: &HeaderValue| value.len() > IF_BYTES_MAX || !brackets_close(value.as_bytes());
    let has_open_quote = |value: &HeaderValue| {
        let mut tags = value.as_bytes().split(|byte| *byte == b',');
        tags.any(|tag| tag.iter().filter(|byte| **byte == b'"').count() % 2 == 1)
    };
    let tagged = [header::IF_MATCH, header::IF_NONE_MATCH, header::IF_RANGE];
    if headers.get_all("if").iter().any(is_bad_if)
        || tagged.iter().any(|name| headers.get_all(name).iter().any(has_open_quote))
    {
        return fail(StatusCode::BAD_REQUEST, "a conditional header is malformed or too long");
    }
    Ok(())
}

/// The lock tokens that a request presents. The URLs of the If header are among them, and match no lock.
pub(crate) fn lock_tokens(headers: &HeaderMap) -> Vec<String> {
    let values = headers.get_all("if").iter().filter_map(|value| value.to_str().ok());
    let bracketed = values.flat_map(|value| value.split('<').skip(1)).filter_map(|rest| rest.split_once('>'));
    bracketed.map(|(token, _)| token.to_owned()).collect()
}

/// Whether each `<` and `[` of an If header has its closing bracket outside quotes.
fn brackets_close(value: &[u8]) -> bool {
    let (mut closer, mut quoted) = (None, false);
    for byte in value {
        match (closer, *byte) {
            (None, b'<') => closer = Some(b'>'),
            (None, b'[') => closer = Some(b']'),
            (Some(_), b'"') => quoted = !quoted,
            (Some(wanted), byte) if byte == wanted && !quoted => closer = None,
            _ => {}
        }
    }
    closer.is_none()
}

/// Leaves at most one range in the request, and returns where it ends. Several ranges get the whole file.
pub(crate) fn single_range(headers: &mut HeaderMap) -> Option<u64> {
    let range = headers.remove(header::RANGE)?;
    let (first, last) = range.to_str().ok()?.strip_prefix("bytes=")?.trim().split_once('-')?;
    let number = |text: &str| text.parse::<u64>().ok().map(|number| number.min(u64::MAX / 2));
    let (range, end) = match (number(first), number(last)) {
        (Some(first), Some(last)) => (format!("bytes={first}-{last}"), Some(last + 1)),
        (Some(first), None) if last.is_empty() => (format!("bytes={first}-"), None),
        (None, Some(length)) if first.is_empty() => (format!("bytes=-{length}"), None),
        _ => return None,
    };
    headers.insert(header::RANGE, range.try_into().ok()?);
    end
}
