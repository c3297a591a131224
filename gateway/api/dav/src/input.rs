//! Checks requests before dav-server parses them. It recurses into XML without a limit, and panics on some malformed headers.

use crate::error::{Result, fail};
use bytes::Bytes;
use holdfast_gateway_common::webdav::{check_xml, read_body};
use hyper::{
    HeaderMap, StatusCode,
    header::{self, HeaderValue},
};

const IF_BYTES_MAX: usize = 8 << 10;

pub(crate) fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

/// The body of any request but a PUT.
pub(crate) async fn read_xml(body: s3s::Body) -> Result<Bytes> {
    let xml = read_body(body).await?;
    check_xml(&xml)?;
    Ok(xml)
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
