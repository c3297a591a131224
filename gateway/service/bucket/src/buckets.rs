//! Bucket names, regions and chunk sizes, and the removal of a bucket.

use crate::BucketView;
use holdfast_boxed::boxed;
pub use holdfast_core::bucket_names::is_valid_name;
use holdfast_core::chunker::ChunkerProfile;
use holdfast_gateway_common::REGION;
use holdfast_gateway_pipeline::{Engine, EngineError};
use holdfast_meta_raft_machine::{
    ask::{CursorOf, UploadsAfter, UsageOf},
    cluster_version::LARGE_CHUNKS,
    command::{Command, Request, UPLOADS_ENDED_MAX},
    records::{BucketConfig, BucketUsage, READERS},
};
use holdfast_meta_raft_server::{Meta, MetaError};
use std::time::Duration;

/// The document that says in which region a bucket was asked to be. There is one, under any name: tools hold it against their
/// settings.
pub const LOCATION: &str = "location";

/// Uploads that are given up at once.
const UPLOADS_A_TIME: u32 = 1000;

/// How often, and how many times, the removal of a bucket checks whether its last changes were delivered.
const DELIVERY_PAUSE: Duration = Duration::from_millis(100);
const DELIVERY_POLLS: u32 = 50;

/// Why a bucket is not created if [`supports_chunker`] is false.
pub const LARGE_CHUNKS_NEED_UPGRADE: &str =
    "large chunks need this release on every host: finish the upgrade first";

/// Whether every gateway can serve a new bucket with this profile.
///
/// # Errors
/// If the metadata does not answer.
pub async fn supports_chunker(meta: &Meta, chunker: ChunkerProfile) -> Result<bool, MetaError> {
    Ok(chunker == ChunkerProfile::V1 || meta.has_version(LARGE_CHUNKS).await?)
}

/// Whether a bucket belongs to the system itself. Users cannot create or see such names.
pub fn is_hidden(name: &str) -> bool {
    name.starts_with('.')
}

/// Whether S3 refuses a valid name for a new bucket: it has a prefix or suffix of AWS's own ("General purpose bucket
/// naming rules"), or cannot be part of a host name (RFC 1123).
pub fn is_reserved(name: &str) -> bool {
    let starts = ["xn--", "sthree-", "amzn-s3-demo-"];
    let ends = ["-s3alias", "--ol-s3", ".mrap", "--x-s3", "--table-s3"];
    starts.iter().any(|start| name.starts_with(start))
        || ends.iter().any(|end| name.ends_with(end))
        || name.contains("-.")
        || name.contains(".-")
}

/// The region of a bucket as clients sign for it.
pub fn region_of(config: &BucketConfig) -> String {
    match config.documents.get(LOCATION).map(String::as_str) {
        None => REGION.to_owned(),
        // As it was called when there was one.
        Some("EU") => "eu-west-1".to_owned(),
        Some(asked_for) => asked_for.to_ascii_lowercase(),
    }
}

/// Gives webhooks and replicas a moment to receive the deletions that emptied a bucket. Its journal ends with it.
async fn await_delivery(meta: &Meta, view: &BucketView, usage: BucketUsage) -> Result<(), MetaError> {
    let Some(readers) = view.config.documents.get(READERS) else { return Ok(()) };
    let (bucket, mut polls) = (view.bucket.id, 0..DELIVERY_POLLS);
    for name in readers.lines() {
        while meta.ask(CursorOf { bucket, name: name.to_owned() }).await?.unwrap_or(0) < usage.journal_next {
            if polls.next().is_none() {
                tracing::warn!(
                    bucket = view.bucket.name,
                    cursor = name,
                    "deleting a bucket with undelivered changes"
                );
                break;
            }
            tokio::time::sleep(DELIVERY_PAUSE).await;
        }
    }
    Ok(())
}

/// Ends what would keep an empty bucket from being removed, or would be lost with it. It leaves any other bucket alone.
///
/// # Errors
/// If the metadata service does not answer.
#[boxed]
pub async fn prepare_removal(meta: &Meta, view: &BucketView) -> Result<(), MetaError> {
    let bucket = view.bucket.id;
    while let Some(usage) = meta.ask(UsageOf { bucket }).await?.filter(|usage| usage.objects == 0) {
        // Uploads in progress are no objects: they go with the bucket, or before it where there are many.
        if usage.uploads <= UPLOADS_ENDED_MAX {
            return await_delivery(meta, view, usage).await;
        }
        let uploads = meta.ask(UploadsAfter { bucket, after: None, limit: UPLOADS_A_TIME }).await?;
        let abort = |(key, id, _)| Request::idempotent(Command::AbortUpload { bucket, key, id });
        let aborts: Vec<Request> = uploads.into_iter().map(abort).collect();
        meta.submit(aborts).await?;
    }
    Ok(())
}

/// Removes a bucket in which nothing is.
///
/// # Errors
/// Where something is.
#[boxed]
pub async fn remove(engine: &Engine, view: &BucketView) -> Result<(), EngineError> {
    prepare_removal(engine.meta(), view).await?;
    let removed = engine.run(match view.config.number == 0 {
        // What earlier versions know is said as they understand it.
        true => Command::DeleteBucket { name: view.bucket.name.clone() },
        // The one that was judged, and no other of its name.
        false => Command::RemoveBucket { bucket: view.bucket.id },
    });
    removed.await.map(drop)
}
