//! What a signature must cover. s3s checks that it is right; what it does not demand is demanded here.

use super::{Query, facts::Facts};
use crate::error::{self, Detailed};
use holdfast_gateway_common::clock::unix_ms;
use hyper::HeaderMap;
use s3s::{S3Result, s3_error};

/// The longest life of a presigned URL, as in S3.
const PRESIGNED_SECONDS_MAX: u64 = 7 * 24 * 60 * 60;

/// Refuses requests that are signed in a way that leaves out what matters. Whether a signature was `recognized` is given.
///
/// # Errors
/// Why.
pub fn check(facts: &Facts, recognized: bool) -> S3Result<()> {
    let Facts { query, headers, .. } = facts;
    let header = headers.get("authorization").map(|value| String::from_utf8_lossy(value.as_bytes()));
    let presigned = query.get("X-Amz-Signature").is_some();
    let by_version_2 = header.as_ref().is_some_and(|header| header.starts_with("AWS "));
    if by_version_2 || query.get("Signature").is_some() {
        return match recognized && !presigned && by_version_2 == header.is_some() {
            true => check_version_2(query, by_version_2, unix_ms() / 1000),
            false => Err(s3_error!(InvalidArgument, "Only one auth mechanism allowed")),
        };
    }
    let signed = match (&header, presigned) {
        (Some(_), true) => {
            return Err(s3_error!(InvalidArgument, "Only one auth mechanism allowed"));
        }
        (None, true) => query.get("X-Amz-SignedHeaders").map(str::to_owned),
        (Some(header), false) => {
            let list = header.split("SignedHeaders=").nth(1);
            list.and_then(|list| list.split([',', ' ']).next()).map(str::to_owned)
        }
        // A form carried its signature in its fields, and nobody's request has none.
        (None, false) if !recognized || facts.posted.is_some() => return Ok(()),
        (None, false) => None,
    };
    // Whatever says that it is signed, and was not recognized as such, is nobody's request least of all.
    let signed = signed.filter(|_| recognized);
    let signed = signed.ok_or_else(error::denied)?;
    check_signed_headers(headers, &signed, query)
}

/// Parameters of a query that version 2 signs, where they are there once.
const SIGNED_BY_VERSION_2: [&str; 29] = [
    "accelerate",
    "acl",
    "analytics",
    "cors",
    "delete",
    "inventory",
    "lifecycle",
    "location",
    "logging",
    "metrics",
    "notification",
    "object-lock",
    "partNumber",
    "policy",
    "replication",
    "requestPayment",
    "response-cache-control",
    "response-content-disposition",
    "response-content-encoding",
    "response-content-language",
    "response-content-type",
    "response-expires",
    "tagging",
    "uploadId",
    "uploads",
    "versionId",
    "versioning",
    "versions",
    "website",
];

/// Those of presigned URLs that make the signature.
const SIGNATURE_OF_VERSION_2: [&str; 3] = ["AWSAccessKeyId", "Expires", "Signature"];

/// Parameters that say which part of a list is wanted, or nothing. Whoever has a program's request on its way may change them,
/// and whoever was given a URL may not.
const OF_LISTS: [&str; 16] = [
    "continuation-token",
    "delimiter",
    "encoding-type",
    "fetch-owner",
    "key-marker",
    "list-type",
    "marker",
    "max-keys",
    "max-parts",
    "max-uploads",
    "part-number-marker",
    "prefix",
    "start-after",
    "upload-id-marker",
    "version-id-marker",
    "x-id",
];

/// Old programs sign by version 2, and SDKs presign so where nobody names a version. They may ask for nothing that is not
/// signed: everything else in a query could have been added by somebody else.
fn check_version_2(query: &Query, in_header: bool, now_s: u64) -> S3Result<()> {
    let names: Vec<&str> = query.pairs().map(|(name, _)| name).collect();
    let once = |name: &str| names.iter().filter(|other| **other == name).count() == 1;
    let more: &[&str] = if in_header { &OF_LISTS } else { &SIGNATURE_OF_VERSION_2 };
    let known = |name: &str| SIGNED_BY_VERSION_2.contains(&name) || more.contains(&name);
    // Where one value ends and the next name begins is not signed: a value with `&` could be two, or two be one.
    let joined = query.pairs().any(|(name, value)| name != "Signature" && value.contains('&'));
    if joined || !names.iter().all(|name| known(name) && once(name)) {
        return Err(s3_error!(
            AccessDenied,
            "There were parameters in the query which signature version 2 does not sign. Please use AWS4-HMAC-SHA256."
        ));
    }
    let expires = query.get("Expires").and_then(|at| at.parse::<u64>().ok());
    match in_header || expires.is_some_and(|at| at <= now_s + PRESIGNED_SECONDS_MAX) {
        true => Ok(()),
        false => {
            Err(s3_error!(AccessDenied, "Expires must be at most one week (604800 seconds) in the future"))
        }
    }
}

/// Every `x-amz-*` header must be signed: an unsigned one may have been added by anybody on the way.
fn check_signed_headers(headers: &HeaderMap, signed: &str, query: &Query) -> S3Result<()> {
    let signed: Vec<&str> = signed.split(';').collect();
    // A date is part of what is signed, whether its header is or not; a list of trailers that names none says nothing.
    let is_empty = |name: &str| headers.get(name).is_some_and(|value| value.is_empty());
    let free = |name: &str| {
        ["x-amz-content-sha256", "x-amz-date"].contains(&name) || (name == "x-amz-trailer" && is_empty(name))
    };
    let matters = |name: &str| name == "host" || (name.starts_with("x-amz-") && !free(name));
    // What the signed query says too, in the same words, was not added.
    let in_query = |name: &str| {
        let said = query.pairs().find(|(other, _)| other.eq_ignore_ascii_case(name));
        let mut values = headers.get_all(name).iter();
        said.is_some_and(|(_, said)| values.all(|value| value.as_bytes() == said.as_bytes()))
    };
    let names = headers.keys().map(|name| name.as_str());
    let unsigned: Vec<&str> =
        names.filter(|name| matters(name) && !signed.contains(name) && !in_query(name)).collect();
    if !unsigned.is_empty() {
        let refused =
            s3_error!(AccessDenied, "There were headers present in the request which were not signed");
        return Err(refused.detail("HeadersNotSigned", unsigned.join(", ")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_2_asks_only_for_what_it_signs() {
        let check = |query: &str| check_version_2(&Query::parse(query), false, 1_000_000).is_ok();
        let signature = "AWSAccessKeyId=A&Signature=S%3D";
        assert!(check(&format!("{signature}&Expires=1000060")));
        assert!(check(&format!("{signature}&Expires=1000060&versionId=v&response-expires=x")));
        assert!(!check(&format!("{signature}&Expires=1000060&response-expires=x%26versionId%3Dv")));
        for added in
            ["retention", "legal-hold", "x-id=PutObject", "list-type=2", "acl&acl", "x-amz-acl=public-read"]
        {
            assert!(!check(&format!("{signature}&Expires=1000060&{added}")), "{added}");
        }
        assert!(!check(&format!("{signature}&Expires=1604801")));
        assert!(!check(signature));
        let in_header = |query: &str| check_version_2(&Query::parse(query), true, 1_000_000).is_ok();
        assert!(in_header("") && in_header("versionId=v") && in_header("prefix=a&max-keys=10"));
        assert!(!in_header("retention") && !in_header("acl&acl") && !in_header("encryption"));
    }
}
