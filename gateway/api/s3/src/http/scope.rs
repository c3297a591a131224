//! How a signature of version 4 is written: what is malformed is told before anybody computes one.

use super::refusals::{refusal_of, refuse};
use crate::{
    Query,
    error::{Detailed, argument, custom},
};
use holdfast_gateway_common::{REGION, text::escaped};
use hyper::{HeaderMap, Response, StatusCode, header};
use time::{
    OffsetDateTime, PrimitiveDateTime,
    format_description::{parse_borrowed, well_known::Rfc2822},
};

type Refused = Option<Response<s3s::Body>>;

pub const ALGORITHM: &str = "AWS4-HMAC-SHA256";

/// How dates of signatures are written.
const DATE: &str = "[year][month][day]T[hour][minute][second]Z";

/// The header that says what a body is.
const CONTENT: &str = "x-amz-content-sha256";

/// What of a credential is wrong.
pub fn fault_of(credential: &str) -> Option<String> {
    let parts: Vec<&str> = credential.split('/').collect();
    let [_, date, region, service, terminal] = parts.as_slice() else {
        let form =
            "the Credential is mal-formed; expecting \"<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request\".";
        return Some(form.to_owned());
    };
    let named = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    if *terminal != "aws4_request" {
        return Some(format!("incorrect terminal \"{terminal}\". This endpoint uses \"aws4_request\"."));
    }
    if *service != "s3" {
        return Some(format!("incorrect service \"{service}\". This endpoint belongs to \"s3\"."));
    }
    // Any region will do that could be one: s3cmd begins with `US`, and signs anew once it is told the region.
    if !region.bytes().all(named) {
        return Some(format!("the region \"{region}\" is wrong; expecting \"{REGION}\""));
    }
    (date.len() != 8 || !date.bytes().all(|byte| byte.is_ascii_digit())).then(|| {
        format!("incorrect date format \"{date}\". This date in the credential must be in the format \"yyyyMMdd\".")
    })
}

fn day_of(credential: &str) -> &str {
    credential.split('/').nth(1).unwrap_or_default()
}

fn malformed(fault: &str) -> Refused {
    let message = format!("The authorization header is malformed; {fault}");
    let refused = custom("AuthorizationHeaderMalformed", StatusCode::BAD_REQUEST, &message);
    // Clients sign anew where they are told the region.
    Some(refusal_of(&if fault.starts_with("the region") {
        refused.detail("Region", REGION)
    } else {
        refused
    }))
}

fn undated() -> Refused {
    let text = "AWS authentication requires a valid Date or x-amz-date header.";
    Some(refuse(StatusCode::FORBIDDEN, "AccessDenied", text))
}

/// Whether it is `20260131T235959Z`.
pub fn is_date(text: &str) -> bool {
    let pattern = b"ddddddddTddddddZ";
    text.len() == pattern.len()
        && text.bytes().zip(pattern).all(|(byte, wanted)| match wanted {
            b'd' => byte.is_ascii_digit(),
            other => byte == *other,
        })
}

/// The moment that such a text names.
pub fn date_of(text: &str) -> Option<OffsetDateTime> {
    let format = parse_borrowed::<2>(DATE).ok()?;
    PrimitiveDateTime::parse(text, &format).ok().map(PrimitiveDateTime::assume_utc)
}

/// Whether it can say what a body is: a digest, or how it comes.
fn is_content(text: &[u8]) -> bool {
    text == b"UNSIGNED-PAYLOAD"
        || text.starts_with(b"STREAMING-")
        || (text.len() == 64 && text.iter().all(u8::is_ascii_hexdigit))
}

fn refused_header(value: &str, headers: &HeaderMap) -> Refused {
    // What follows it may be a secret.
    let kind = value.split_once(' ').map_or("", |(kind, _)| kind);
    let invalid =
        |text: &str| Some(refusal_of(&argument("Authorization", text).detail("ArgumentValue", kind)));
    let Some((algorithm, rest)) = value.split_once(' ') else {
        return invalid("Authorization header is invalid -- one and only one ' ' (space) required.");
    };
    if algorithm == "AWS" {
        return None;
    }
    if algorithm != ALGORITHM {
        return invalid("Unsupported Authorization Type");
    }
    let mut components = Vec::new();
    for component in rest.split(',').map(str::trim) {
        match component.split_once('=') {
            Some(pair) => components.push(pair),
            None => return malformed(&format!("the authorization component \"{component}\" is malformed.")),
        }
    }
    if components.len() != 3 {
        let three =
            "the authorization header requires three components: Credential, SignedHeaders, and Signature.";
        return malformed(three);
    }
    let component = |name: &str| components.iter().find(|(other, _)| *other == name).map(|(_, value)| *value);
    for name in ["Credential", "SignedHeaders", "Signature"] {
        if component(name).is_none() {
            return malformed(&format!("missing {name}."));
        }
    }
    if let Some(content) = headers.get(CONTENT).filter(|content| !is_content(content.as_bytes())) {
        let text = "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-UNSIGNED-PAYLOAD-TRAILER, STREAMING-AWS4-HMAC-SHA256-PAYLOAD, STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER, STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD, STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD-TRAILER or a valid sha256 value.";
        let value = String::from_utf8_lossy(content.as_bytes());
        return Some(refusal_of(&argument(CONTENT, text).detail("ArgumentValue", value)));
    }
    let credential = component("Credential").unwrap_or_default();
    if let Some(fault) = fault_of(credential) {
        return malformed(&fault);
    }
    match headers.get("x-amz-date").map(|date| date.to_str().unwrap_or_default()) {
        Some(date) if !is_date(date) => undated(),
        None if !headers.contains_key(header::DATE) => undated(),
        Some(date) if !date.starts_with(day_of(credential)) => {
            malformed("Invalid credential date. Date is not the same as X-Amz-Date.")
        }
        Some(_) | None => None,
    }
}

fn refused_query(query: &Query) -> Refused {
    const NEEDED: [&str; 6] = [
        "X-Amz-Algorithm",
        "X-Amz-Credential",
        "X-Amz-Signature",
        "X-Amz-Date",
        "X-Amz-SignedHeaders",
        "X-Amz-Expires",
    ];
    if NEEDED.iter().all(|name| query.get(name).is_none()) {
        return None;
    }
    let wrong = |text: &str| {
        Some(refuse(StatusCode::BAD_REQUEST, "AuthorizationQueryParametersError", &escaped(text)))
    };
    if NEEDED.iter().any(|name| query.get(name).is_none()) {
        return wrong(
            "Query-string authentication version 4 requires the X-Amz-Algorithm, X-Amz-Credential, X-Amz-Signature, X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters.",
        );
    }
    let value = |name: &str| query.get(name).unwrap_or_default();
    if value("X-Amz-Algorithm") != ALGORITHM {
        return wrong("X-Amz-Algorithm only supports \"AWS4-HMAC-SHA256\"");
    }
    let (credential, date) = (value("X-Amz-Credential"), value("X-Amz-Date"));
    if let Some(fault) = fault_of(credential) {
        return wrong(&format!("Error parsing the X-Amz-Credential parameter; {fault}"));
    }
    if !is_date(date) {
        return wrong("X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\"");
    }
    if !date.starts_with(day_of(credential)) {
        let (day, other) = (day_of(credential), &date[..8]);
        return wrong(&format!(
            "Invalid credential date \"{day}\". This date is not the same as X-Amz-Date: \"{other}\"."
        ));
    }
    match value("X-Amz-Expires").parse::<i64>() {
        Err(_) => wrong("X-Amz-Expires should be a number"),
        Ok(..0) => wrong("X-Amz-Expires must be non-negative"),
        Ok(604_801..) => wrong(
            "X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires must be less than 604800 seconds",
        ),
        Ok(_) => None,
    }
}

/// What is refused for the way in which it says who signed it, when, and for what.
pub fn refused(headers: &HeaderMap, query: &Query) -> Refused {
    let header = headers.get(header::AUTHORIZATION).map(|value| String::from_utf8_lossy(value.as_bytes()));
    match header.filter(|value| !value.is_empty()) {
        Some(value) => refused_header(&value, headers),
        None => refused_query(query),
    }
}

/// Says in headers what a client may leave out and s3s does not: the date as AWS writes it, where there is a plain one, and
/// that no trailers follow. Neither can change what was signed.
pub fn complete(headers: &mut HeaderMap) {
    let by_version_4 =
        headers.get(header::AUTHORIZATION).is_some_and(|value| value.as_bytes().starts_with(b"AWS4"));
    if by_version_4
        && !headers.contains_key("x-amz-date")
        && let Some(date) = headers.get(header::DATE).and_then(|date| date.to_str().ok())
        && let Ok(date) = OffsetDateTime::parse(date, &Rfc2822)
        && let Ok(format) = parse_borrowed::<2>(DATE)
        && let Some(Ok(date)) = date.format(&format).ok().map(|date| date.parse())
    {
        headers.insert("x-amz-date", date);
    }
    // What is said of an object in several headers of a name is one, and is signed as one.
    let repeated: Vec<header::HeaderName> = headers
        .keys()
        .filter(|name| name.as_str().starts_with("x-amz-meta-") && headers.get_all(*name).iter().count() > 1)
        .cloned()
        .collect();
    for name in repeated {
        let all: Vec<&[u8]> = headers.get_all(&name).iter().map(|value| value.as_bytes()).collect();
        if let Ok(whole) = header::HeaderValue::from_bytes(&all.join(&b',')) {
            headers.insert(name, whole);
        }
    }
    let content = headers.get(CONTENT).map(|value| value.as_bytes());
    if content.is_some_and(|content| content.ends_with(b"-TRAILER")) && !headers.contains_key("x-amz-trailer")
    {
        headers.insert("x-amz-trailer", header::HeaderValue::from_static(""));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signatures_are_written_as_s3_wants_them() {
        let refused = |authorization: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("x-amz-date", header::HeaderValue::from_static("20260131T235959Z"));
            headers.insert("authorization", authorization.parse().expect("a header"));
            refused(&headers, &Query::default()).is_some()
        };
        let whole = |credential: &str| {
            format!("AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders=host, Signature=ab")
        };
        assert!(!refused(&whole("key/20260131/eu-west-1/s3/aws4_request")));
        for credential in [
            "key/20260130/eu-west-1/s3/aws4_request",
            "key/2026/eu-west-1/s3/aws4_request",
            "key/20260131/US/s3/aws4_request",
            "key/20260131/us-east-1/iam/aws4_request",
            "key/20260131/us-east-1/s3/aws5_request",
            "key/20260131",
            "",
        ] {
            assert!(refused(&whole(credential)), "{credential}");
        }
        assert!(refused("Bearer abc"));
        assert!(refused("nothing"));
        assert!(refused("AWS4-HMAC-SHA256 Credential=key/20260131/us-east-1/s3/aws4_request, Signature=ab"));
    }
}
