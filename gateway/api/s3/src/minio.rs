//! MinIO's extensions of S3. One that changes a request's meaning is carried out or refused, and never ignored.

pub mod force_delete;
pub mod leading_slash;
pub mod listen;
pub mod listing;
pub mod snowball;

use crate::{Query, replication::replica_of};
use holdfast_gateway_common::IMPORT_HEADER;
use hyper::{HeaderMap, Method, header::HeaderName};
use s3s::{S3Error, s3_error};

/// Query parameters that select an operation of MinIO's. s3s would take the request for another operation.
const PARAMETERS: [&str; 9] = [
    "lambdaArn",
    "minio-inventory",
    "qos",
    "qos-metrics",
    "replication-check",
    "replication-metrics",
    "replication-reset",
    "replication-reset-cancel",
    "replication-reset-status",
];

/// XML elements that s3s would drop, each with the advice for its sender.
const ELEMENTS: [(&str, &str); 7] = [
    ("AllVersionsExpiration", "Use Expiration and NoncurrentVersionExpiration"),
    ("DelMarkerExpiration", "Use NoncurrentVersionExpiration and ExpiredObjectDeleteMarker"),
    ("DeleteReplication", "Deleted versions stay in the destination"),
    ("ExcludeFolders", "Version the whole bucket"),
    (
        "ExcludedPrefixes",
        "Version the whole bucket, and expire old versions below the prefix with a lifecycle rule",
    ),
    ("ExpiredObjectAllVersions", "Use Expiration and NoncurrentVersionExpiration"),
    ("PurgeOnDelete", "Expire old versions with a lifecycle rule"),
];

fn unsupported(what: std::fmt::Arguments<'_>) -> S3Error {
    let message = format!("Holdfast does not support MinIO's {what}");
    let mut error = s3_error!(NotImplemented, "{message}");
    // MinIO's clients show this for a HEAD request, whose response has no body.
    error.set_headers(
        message
            .parse()
            .into_iter()
            .map(|text| (HeaderName::from_static("x-minio-error-desc"), text))
            .collect(),
    );
    error
}

fn is_true(headers: &HeaderMap, name: &str) -> bool {
    headers.get(name).is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"true"))
}

/// Whether a migration or a replication sends the request. It must store the object as it is.
pub fn is_copied(headers: &HeaderMap) -> bool {
    headers.contains_key(IMPORT_HEADER) || matches!(replica_of(headers), Ok(Some(_)))
}

/// The refusal of a request whose head has an extension that no operation carries out.
pub fn refused(method: &Method, headers: &HeaderMap, query: &Query, is_of_bucket: bool) -> Option<S3Error> {
    for (name, value) in headers.iter().filter(|(name, _)| name.as_str().starts_with("x-minio-")) {
        let is_carried_out =
            name == force_delete::HEADER && method == Method::DELETE && is_true(headers, name.as_str());
        if !is_carried_out && !value.as_bytes().eq_ignore_ascii_case(b"false") {
            return Some(unsupported(format_args!("header {name} in this request")));
        }
    }
    if let Some(name) = PARAMETERS.iter().find(|name| query.get(name).is_some()) {
        return Some(unsupported(format_args!("parameter {name}")));
    }
    let listens = listen::is_wanted(query);
    // A policy can make the right to list depend on these, and a listener would not keep to them.
    let is_listing = || ["list-type", "delimiter", "max-keys"].iter().any(|name| query.get(name).is_some());
    if listens && (!is_of_bucket || method != Method::GET || is_listing()) {
        return Some(unsupported(format_args!("listening for events, except on one bucket and a prefix")));
    }
    // Version 2 does not sign these parameters, so the holder of a presigned listing could add them.
    let is_unsigned = (listens || listing::is_wanted(query)) && query.get("Signature").is_some();
    is_unsigned.then(|| unsupported(format_args!("parameters in a URL with signature version 2")))
}

/// The refusal of a normalized XML document that has one of MinIO's [`ELEMENTS`] with an effect.
pub fn refused_element(document: &str) -> Option<S3Error> {
    let has_effect = |name: &str| {
        let (start, end) = (format!("<{name}>"), format!("</{name}>"));
        let contents = document.split(&start).skip(1).filter_map(|rest| rest.split(&end).next());
        let mut contents = contents.map(|content| content.split_whitespace().collect::<String>());
        contents.any(|content| {
            !["", "false", "<Status></Status>", "<Status>Disabled</Status>"].contains(&content.as_str())
        })
    };
    let (name, advice) = ELEMENTS.iter().find(|(name, _)| has_effect(name))?;
    Some(unsupported(format_args!("element {name}. {advice}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_element_is_refused_only_if_it_has_an_effect() {
        for (document, is_refused) in [
            ("<V><Status>Enabled</Status></V>", false),
            ("<V><ExcludeFolders>false</ExcludeFolders><Status>Enabled</Status></V>", false),
            ("<R><DeleteReplication><Status>Disabled</Status></DeleteReplication><ID>a</ID></R>", false),
            ("<D><Key>&lt;ExcludeFolders&gt;true</Key></D>", false),
            ("<V><ExcludeFolders>true</ExcludeFolders></V>", true),
            (
                "<V><ExcludedPrefixes></ExcludedPrefixes><ExcludedPrefixes><Prefix>tmp/</Prefix></ExcludedPrefixes></V>",
                true,
            ),
            ("<V><ExcludedPrefixes><Prefix>0</Prefix></ExcludedPrefixes></V>", true),
            ("<R><DelMarkerExpiration><Days>3</Days></DelMarkerExpiration></R>", true),
        ] {
            assert_eq!(refused_element(document).is_some(), is_refused, "{document}");
        }
    }
}
