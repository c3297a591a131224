//! The header with which `holdfast migrate` writes versions that keep their modification time.

use crate::{S3Door, access::Scene, error, extras::header};
use holdfast_gateway_common::IMPORT_HEADER;
use holdfast_gateway_identity::Who;
use holdfast_meta_raft_machine::{
    cluster_version::IMPORTS,
    records::{Extra, IMPORTED, Import},
};
use hyper::{HeaderMap, header::HeaderValue};
use s3s::{S3Result, s3_error};

/// An import can backdate a version and replace a null version, so no policy can grant it.
pub fn may_import(who: &Who) -> bool {
    matches!(who, Who::Owner) || matches!(who, Who::User(principal) if !principal.is_restricted())
}

/// The import that a write declares, as the metadata takes it.
///
/// # Errors
/// If the header is malformed, or the caller is not the bucket's owner.
pub fn of_write(scene: &Scene) -> S3Result<Option<String>> {
    let Some(text) = header(scene.headers(), IMPORT_HEADER)? else { return Ok(None) };
    if !may_import(&scene.who) || !scene.bucket()?.is_own_account(&scene.who) {
        return Err(s3_error!(AccessDenied, "Only the bucket's owner can import versions"));
    }
    let malformed = || {
        error::argument(
            IMPORT_HEADER,
            "The import header must contain, separated by spaces: the modification time in milliseconds, the word named or null, the version ID, and optionally the ID of the preceding version",
        )
    };
    Ok(Some(Import::parse(text).ok_or_else(malformed)?.to_string()))
}

/// Adds the id of an imported version to a response.
pub fn show(extra: &Extra, headers: &mut HeaderMap) {
    if let Some(Ok(id)) = extra.documents.get(IMPORTED).map(|id| HeaderValue::from_str(id)) {
        headers.insert(IMPORT_HEADER, id);
    }
}

/// Tells a `ListBuckets` request that has the header whether its caller can import.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn readiness(door: &S3Door, scene: &Scene) -> S3Result<HeaderMap> {
    let mut headers = HeaderMap::new();
    if scene.headers().contains_key(IMPORT_HEADER) {
        let answer = match may_import(&scene.who) {
            true if door.is_before(IMPORTS).await? => "upgrading",
            true => "ready",
            false => "denied",
        };
        headers.insert(IMPORT_HEADER, HeaderValue::from_static(answer));
    }
    Ok(headers)
}
