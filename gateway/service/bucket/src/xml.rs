//! The XML documents in which bucket settings are stored, and the text forms of values that S3 defines.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use holdfast_meta_raft_machine::records::{Checksum, LockMode};
use s3s::{
    dto::{ObjectLockRetentionMode, Tag, Tagging, Timestamp},
    xml::{Deserialize, Deserializer, SerError, Serialize, Serializer},
};

/// Reads a document that is kept as XML.
pub fn from_xml<T: for<'xml> Deserialize<'xml>>(text: &str) -> Option<T> {
    let mut reader = Deserializer::new(text.as_bytes());
    T::deserialize(&mut reader).ok()
}

/// Writes a document as XML.
///
/// # Errors
/// If the document cannot be serialized.
pub fn to_xml<T: Serialize>(value: &T) -> Result<String, SerError> {
    let mut bytes = Vec::new();
    value.serialize(&mut Serializer::new(&mut bytes))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Milliseconds since 1970; 0 for what was before.
pub fn unix_ms_of(at: &Timestamp) -> u64 {
    let nanos = time::OffsetDateTime::from(at.clone()).unix_timestamp_nanos();
    u64::try_from(nanos / 1_000_000).unwrap_or(0)
}

/// A stored checksum as S3 prints it: base64, and the number of parts where it is one of parts.
pub fn checksum_text(checksum: &Checksum) -> String {
    let value = BASE64_STANDARD.encode(&checksum.value);
    match checksum.composite_parts {
        Some(parts) => format!("{value}-{parts}"),
        None => value,
    }
}

pub fn show_mode(mode: LockMode) -> &'static str {
    match mode {
        LockMode::Governance => ObjectLockRetentionMode::GOVERNANCE,
        LockMode::Compliance => ObjectLockRetentionMode::COMPLIANCE,
    }
}

pub fn tag_set(tags: &[(String, String)]) -> Vec<Tag> {
    tags.iter().map(|(key, value)| Tag { key: Some(key.clone()), value: Some(value.clone()) }).collect()
}

/// Tags as S3 writes them.
///
/// # Errors
/// Where they cannot be written.
pub fn tagging_text(tags: &[(String, String)]) -> Result<String, SerError> {
    to_xml(&Tagging { tag_set: tag_set(tags) })
}
