//! The operations that read and set the target of a bucket's access log.

use crate::{
    S3Door,
    access::{Scene, scene},
    documents::{malformed, set, to_xml},
    error,
    extras::lists_unsupported,
};
use holdfast_gateway_bucket::{BucketView, acl::To, logging::DOCUMENT, settings::Ownership, xml::from_xml};
use holdfast_meta_raft_machine::ask::LookedUp;
use hyper::StatusCode;
use s3s::{
    S3Request, S3Response, S3Result,
    dto::{
        BucketLoggingStatus, GetBucketLoggingInput, GetBucketLoggingOutput, LoggingEnabled,
        PartitionDateSource, PutBucketLoggingInput, PutBucketLoggingOutput,
    },
    s3_error,
};

const PREFIX_BYTES_MAX: usize = 512;

pub fn get_bucket_logging(
    _door: &S3Door,
    request: S3Request<GetBucketLoggingInput>,
) -> S3Result<S3Response<GetBucketLoggingOutput>> {
    let scene = scene(&request)?;
    let kept = scene.bucket()?.config.documents.get(DOCUMENT);
    let logging_enabled = kept.and_then(|text| from_xml::<BucketLoggingStatus>(text)?.logging_enabled);
    Ok(S3Response::new(GetBucketLoggingOutput { logging_enabled }))
}

/// Whether what is written into a bucket cannot be removed for a while.
pub fn locks(bucket: &BucketView) -> bool {
    bucket.config.object_lock && bucket.config.default_retention.is_some()
}

/// Leaves out of what is wanted what is so anyway, and says what is.
///
/// # Errors
/// Where it names nobody, or a form that there is not.
fn complete(door: &S3Door, owner: &str, wanted: &mut LoggingEnabled) -> S3Result<()> {
    let identities = door.identities.directory.now();
    let mut others = Vec::new();
    for grant in wanted.target_grants.take().unwrap_or_default() {
        let acl = crate::acl::of_log(std::slice::from_ref(&grant), &identities)?;
        if acl.grants.iter().any(|grant| grant.to != To::User(owner.to_owned())) {
            others.push(grant);
        }
    }
    wanted.target_grants = Some(others).filter(|others| !others.is_empty());
    let Some(format) = &wanted.target_object_key_format else { return Ok(()) };
    let source = format.partitioned_prefix.as_ref().map(|parted| parted.partition_date_source.as_ref());
    let known = [PartitionDateSource::EVENT_TIME, PartitionDateSource::DELIVERY_TIME];
    match source {
        Some(_) if format.simple_prefix.is_some() => Err(malformed()),
        Some(Some(source)) if !known.contains(&source.as_str()) => Err(malformed()),
        Some(_) | None => Ok(()),
    }
}

/// # Errors
/// Where the log cannot go there.
async fn check(door: &S3Door, scene: &Scene, bucket: &BucketView, wanted: &LoggingEnabled) -> S3Result<()> {
    if wanted.target_prefix.len() > PREFIX_BYTES_MAX {
        return Err(malformed());
    }
    let (target, _) = door.look(&wanted.target_bucket, None).await?;
    let owned = target.filter(|target| target.config.owner == bucket.config.owner);
    let Some(target) = owned else {
        return Err(error::custom(
            "InvalidTargetBucketForLogging",
            StatusCode::BAD_REQUEST,
            "The target bucket for logging does not exist, is not owned by you, or does not have the appropriate grants for the log-delivery group.",
        ));
    };
    let of_target = scene.about(target.clone(), LookedUp::NotAsked);
    if !of_target.may_write(&wanted.target_prefix) {
        return Err(error::denied());
    }
    if locks(&target) {
        return Err(s3_error!(
            InvalidRequest,
            "A bucket with Object Lock cannot be the target bucket for logging"
        ));
    }
    let Some(grants) = &wanted.target_grants else { return Ok(()) };
    let is_public = crate::acl::of_log(grants, &door.identities.directory.now())?.is_public();
    match target.ownership {
        Ownership::BucketOwnerEnforced => Err(lists_unsupported()),
        _ if is_public && target.block.block_public_acls => {
            Err(error::denied_by("the public access block forbids a public ACL"))
        }
        Ownership::ObjectWriter | Ownership::BucketOwnerPreferred => Ok(()),
    }
}

pub async fn put_bucket_logging(
    door: &S3Door,
    request: S3Request<PutBucketLoggingInput>,
) -> S3Result<S3Response<PutBucketLoggingOutput>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    let mut status = request.input.bucket_logging_status;
    let text = match &mut status.logging_enabled {
        Some(wanted) => {
            complete(door, &bucket.config.owner, wanted)?;
            check(door, &scene, bucket, wanted).await?;
            Some(to_xml(&status)?)
        }
        None => None,
    };
    set(door, bucket, DOCUMENT, text).await?;
    Ok(S3Response::new(PutBucketLoggingOutput::default()))
}
