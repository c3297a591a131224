//! Whose objects are, in listings. Those read no object's owner unless the bucket says that others have written to it.

use super::{S3Door, error};
use holdfast_gateway_bucket::{BucketView, settings::Ownership, write::HAS_OWNERS};
use holdfast_meta_raft_machine::ask::OwnersOf;
use holdfast_meta_raft_server::MetaError;
use s3s::{S3Result, dto::Owner};

/// The owners of objects, in the order asked.
///
/// # Errors
/// Where the metadata cannot be read.
pub async fn owners_of(
    door: &S3Door,
    bucket: &BucketView,
    keys: impl Iterator<Item = Vec<u8>>,
) -> S3Result<impl Iterator<Item = Owner>> {
    let mut known = Vec::new();
    if bucket.config.documents.contains_key(HAS_OWNERS) && bucket.ownership != Ownership::BucketOwnerEnforced
    {
        known = match door.meta().ask(OwnersOf { bucket: bucket.bucket.id, keys: keys.collect() }).await {
            // A member of the version before does not say.
            Err(MetaError::Refused(_)) => Vec::new(),
            other => other.map_err(|failed| error::engine(failed.into()))?,
        };
    }
    let shown = |owner: Option<String>| door.shown_owner(owner.as_ref().unwrap_or(&bucket.config.owner));
    Ok(known.into_iter().map(shown).chain(std::iter::repeat(shown(None))))
}
