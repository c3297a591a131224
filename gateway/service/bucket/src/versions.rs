//! Version ids as clients see them, and conditions on a version.

use crate::xml::unix_ms_of;
use holdfast_core::ids::VersionId;
use holdfast_meta_raft_machine::records::{Extra, Version, VersionName};
use s3s::dto::{self, Timestamp, TimestampFormat};
use std::ops::Range;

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

/// The bytes that a download asks for.
#[derive(Debug, PartialEq, Eq)]
pub enum WantedBytes {
    All,
    Part(Range<u64>),
    /// The range is outside the file.
    Unsatisfiable,
}

impl WantedBytes {
    /// Applies a `Range` header to a file. A header that is not one range of bytes is ignored (RFC 9110, 14.2).
    pub fn of(header: Option<&str>, size: u64) -> Self {
        let Some(range) = header.and_then(|text| dto::Range::parse(text).ok()) else { return Self::All };
        range.check(size).ok().filter(|part| !part.is_empty()).map_or(Self::Unsatisfiable, Self::Part)
    }

    /// The response's `Content-Range`, if it needs one.
    pub fn content_range(&self, size: u64) -> Option<String> {
        match self {
            Self::All => None,
            Self::Part(part) => Some(format!("bytes {}-{}/{size}", part.start, part.end - 1)),
            Self::Unsatisfiable => Some(format!("bytes */{size}")),
        }
    }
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
