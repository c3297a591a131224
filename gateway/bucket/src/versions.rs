//! Version ids as clients see them, and conditions on a version.

use crate::xml::unix_ms_of;
use holdfast_core::ids::VersionId;
use holdfast_meta_raft_machine::records::{Extra, Version, VersionName};
use s3s::dto::{Timestamp, TimestampFormat};

/// A version's name as clients see it.
pub fn show(name: VersionName) -> String {
    match name {
        VersionName::Null => "null".to_owned(),
        VersionName::Id(id) => format!("{:016x}", id.0),
    }
}

/// A version's id as clients have it.
pub fn version_id(id: VersionId) -> String {
    show(VersionName::Id(id))
}

/// The name of a version by which it is known to clients.
pub fn name_of(id: VersionId, extra: &Extra) -> VersionName {
    if extra.named { VersionName::Id(id) } else { VersionName::Null }
}

/// Whether a `Range` applies, given the request's `If-Range` value (RFC 9110, 13.1.5). A value that names another
/// version asks for the whole of this one.
pub fn range_applies(if_range: Option<&[u8]>, version: &Version) -> bool {
    let Some(value) = if_range else { return true };
    let Ok(text) = std::str::from_utf8(value) else { return false };
    if text.starts_with('"') {
        return text.trim_matches('"') == version.etag.to_string();
    }
    // Dates must be equal to the second. A weak entity tag never matches.
    Timestamp::parse(TimestampFormat::HttpDate, text)
        .is_ok_and(|at| unix_ms_of(&at) / 1000 == version.modified_ms / 1000)
}
