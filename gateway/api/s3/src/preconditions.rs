//! Rejects a change whose request has a precondition that its operation does not evaluate.

use super::Query;
use crate::error::{Detailed, argument};
use hyper::{HeaderMap, header::HeaderName};
use s3s::{S3Result, s3_error};

fn is_precondition(name: &str) -> bool {
    ["if-match", "if-none-match", "if-modified-since", "if-unmodified-since"].contains(&name)
        || name.starts_with("x-amz-if-")
}

fn evaluated_by(operation: &str) -> &'static [&'static str] {
    match operation {
        "PutObject" | "CopyObject" | "CompleteMultipartUpload" => &["if-match", "if-none-match"],
        "RenameObject" => &["if-match", "if-none-match", "if-modified-since", "if-unmodified-since"],
        "DeleteObject" => &["if-match", "x-amz-if-match-size", "x-amz-if-match-last-modified-time"],
        "AbortMultipartUpload" => &["x-amz-if-match-initiated-time"],
        _ => &[],
    }
}

/// # Errors
/// If `operation`, which changes something, would ignore a precondition.
pub fn check(operation: &str, headers: &HeaderMap, query: &Query) -> S3Result<()> {
    for name in headers.keys().map(HeaderName::as_str).filter(|name| is_precondition(name)) {
        if !evaluated_by(operation).contains(&name) {
            let refused = s3_error!(
                NotImplemented,
                "A header you provided implies functionality that is not implemented: {operation} does not support {name}"
            );
            return Err(refused.detail("Header", name));
        }
        // s3s takes an empty header for an absent one.
        if name.starts_with("x-amz-") && headers[name].is_empty() {
            return Err(argument(name, "A precondition must not be empty"));
        }
    }
    // The preconditions of a URL presigned with version 4 have become headers by now.
    let mut names = query.pairs().map(|(name, _)| name.to_ascii_lowercase());
    match names.find(|name| is_precondition(name) && !headers.contains_key(name)) {
        Some(name) => Err(argument(&name, "This precondition must be sent as a header")),
        None => Ok(()),
    }
}
