//! Storage classes of the versions in a listing.
//!
//! A version's class is a document of its own, which listings do not read unless the bucket says that it has some.

use super::{S3Door, error};
use holdfast_gateway_bucket::{
    BucketView,
    classes::{HAS_CLASSES, STANDARD, STORAGE_CLASS},
};
use holdfast_meta_raft_machine::{ask::DocumentsOf, records::VersionName};
use holdfast_meta_raft_server::MetaError;
use s3s::S3Result;

/// The classes of versions in the order asked, by key, and by name where it is not the current one.
///
/// # Errors
/// Where the metadata cannot be read.
pub async fn classes_of(
    door: &S3Door,
    bucket: &BucketView,
    versions: impl Iterator<Item = (Vec<u8>, Option<VersionName>)>,
) -> S3Result<Classes> {
    Ok(Classes(documents_of(door, bucket, STORAGE_CLASS, versions).await?.into_iter()))
}

/// What versions that have classes, perhaps, say under a name, in the order asked; nothing where none in the bucket has one.
///
/// # Errors
/// Where the metadata cannot be read.
pub async fn documents_of(
    door: &S3Door,
    bucket: &BucketView,
    name: &str,
    versions: impl Iterator<Item = (Vec<u8>, Option<VersionName>)>,
) -> S3Result<Vec<Option<String>>> {
    if !bucket.config.documents.contains_key(HAS_CLASSES) {
        return Ok(Vec::new());
    }
    let question =
        DocumentsOf { bucket: bucket.bucket.id, wanted: versions.collect(), name: name.to_owned() };
    match door.engine.meta().ask(question).await {
        // A member of the version before knew of no pools, and showed no classes.
        Err(MetaError::Refused(_)) => Ok(Vec::new()),
        Err(failed) => Err(error::engine(failed.into())),
        Ok(known) => Ok(known),
    }
}

/// Classes of versions, one after another.
pub struct Classes(std::vec::IntoIter<Option<String>>);

impl Classes {
    /// The next version's.
    pub fn take(&mut self) -> String {
        self.0.next().flatten().unwrap_or_else(|| STANDARD.to_owned())
    }
}
