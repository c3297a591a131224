//! Lifecycle rules and version retention of a bucket. The workers crate carries them out.

pub mod aside;
pub mod rules;
mod thin;

use crate::xml::from_xml;
use holdfast_meta_raft_machine::records::BucketConfig;
use rules::{Rule, Small};
use s3s::dto::BucketLifecycleConfiguration;

/// Versions that a rule may keep of a key, and of which so many of one key are looked at together.
pub const KEPT_MAX: usize = 10_000;

/// The document of a bucket that says how far apart its versions are, in seconds; and that of a version with a name, which
/// no rule takes.
pub const SPACING: &str = "spacing";
pub const VERSION_NAME: &str = "name";

/// The document that marks a multipart upload as a resumable upload of the file service.
pub const RESUMABLE_UPLOAD: &str = "resumable-upload";

/// Days after which such an upload is aborted, whatever the bucket's rules say.
pub const RESUMABLE_UPLOAD_DAYS: u64 = 7;

/// How far apart a bucket's versions are, in milliseconds.
pub fn spacing_ms(config: &BucketConfig) -> Option<u64> {
    let seconds = config.documents.get(SPACING)?.parse::<u64>().ok()?;
    Some(seconds.saturating_mul(1000))
}

/// The bucket's document that says which small objects stay.
pub const SMALL: &str = "lifecycle-small";

/// The rules of a bucket that are enabled. Rules that cannot be read remove nothing.
pub fn lifecycle_of(config: &BucketConfig) -> Vec<Rule> {
    let text = config.documents.get("lifecycle");
    let parsed = text.and_then(|text| from_xml::<BucketLifecycleConfiguration>(text));
    let small = config.documents.get(SMALL).and_then(|name| Small::named(name)).unwrap_or_default();
    parsed.map(|config| Rule::all(&config, small)).unwrap_or_default()
}
