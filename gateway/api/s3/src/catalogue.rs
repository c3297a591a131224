//! Configurations of services that Amazon has beside S3, and this has not: they are kept and shown, and nothing follows from them.

use super::{
    S3Door,
    access::scene,
    documents::{malformed, set, to_xml},
    error,
};
use crate::http::Status;
use holdfast_gateway_bucket::xml::from_xml;
use hyper::StatusCode;
use s3s::{
    S3Request, S3Response, S3Result,
    dto::{
        AnalyticsConfiguration, BucketAccelerateStatus, DeleteBucketAnalyticsConfigurationInput,
        DeleteBucketAnalyticsConfigurationOutput, DeleteBucketIntelligentTieringConfigurationInput,
        DeleteBucketIntelligentTieringConfigurationOutput, DeleteBucketInventoryConfigurationInput,
        DeleteBucketInventoryConfigurationOutput, DeleteBucketMetricsConfigurationInput,
        DeleteBucketMetricsConfigurationOutput, GetBucketAccelerateConfigurationInput,
        GetBucketAccelerateConfigurationOutput, GetBucketAnalyticsConfigurationInput,
        GetBucketAnalyticsConfigurationOutput, GetBucketIntelligentTieringConfigurationInput,
        GetBucketIntelligentTieringConfigurationOutput, GetBucketInventoryConfigurationInput,
        GetBucketInventoryConfigurationOutput, GetBucketMetricsConfigurationInput,
        GetBucketMetricsConfigurationOutput, IntelligentTieringConfiguration, InventoryConfiguration,
        ListBucketAnalyticsConfigurationsInput, ListBucketAnalyticsConfigurationsOutput,
        ListBucketIntelligentTieringConfigurationsInput, ListBucketIntelligentTieringConfigurationsOutput,
        ListBucketInventoryConfigurationsInput, ListBucketInventoryConfigurationsOutput,
        ListBucketMetricsConfigurationsInput, ListBucketMetricsConfigurationsOutput, MetricsConfiguration,
        PutBucketAccelerateConfigurationInput, PutBucketAccelerateConfigurationOutput,
        PutBucketAnalyticsConfigurationInput, PutBucketAnalyticsConfigurationOutput,
        PutBucketIntelligentTieringConfigurationInput, PutBucketIntelligentTieringConfigurationOutput,
        PutBucketInventoryConfigurationInput, PutBucketInventoryConfigurationOutput,
        PutBucketMetricsConfigurationInput, PutBucketMetricsConfigurationOutput,
    },
    s3_error,
};
use std::ops::Bound;

/// Configurations of one kind that a bucket may have, as in S3.
const OF_A_KIND_MAX: usize = 1000;

/// Configurations that are listed at once, as in S3.
const LISTED_MAX: usize = 100;

/// Bytes of the name of one, as in S3.
const ID_MAX: usize = 64;

fn missing() -> s3s::S3Error {
    let message = "The specified configuration does not exist.";
    error::custom("NoSuchConfiguration", StatusCode::NOT_FOUND, message)
}

/// What a configuration may be.
trait Configuration {
    /// # Errors
    /// Where it is not what S3 takes, or not for `id`.
    fn check(&self, id: &str) -> S3Result<()>;
}

macro_rules! only_named {
    ($($type:ty),*) => {
        $(impl Configuration for $type {
            fn check(&self, id: &str) -> S3Result<()> {
                if self.id == id { Ok(()) } else { Err(malformed()) }
            }
        })*
    };
}

only_named!(AnalyticsConfiguration, IntelligentTieringConfiguration, MetricsConfiguration);

impl Configuration for InventoryConfiguration {
    fn check(&self, id: &str) -> S3Result<()> {
        let bad = |code, message| Err(error::custom(code, StatusCode::BAD_REQUEST, message));
        if self.id != id {
            return bad("IdMismatch", "Document ID does not match the specified configuration ID.");
        }
        let to = &self.destination.s3_bucket_destination;
        let known = ["CSV", "ORC", "Parquet"].contains(&to.format.as_str())
            && ["Daily", "Weekly"].contains(&self.schedule.frequency.as_str())
            && ["All", "Current"].contains(&self.included_object_versions.as_str())
            && self.optional_fields.iter().flatten().all(|field| FIELDS.contains(&field.as_str()));
        if !known {
            return Err(malformed());
        }
        match to.bucket.split(':').collect::<Vec<_>>()[..] {
            ["arn", _, "s3", "", "", name] if !name.is_empty() => Ok(()),
            _ => bad("InvalidS3DestinationBucket", "Invalid bucket ARN."),
        }
    }
}

/// What an inventory may say of each object beside its key.
const FIELDS: [&str; 15] = [
    "Size",
    "LastModifiedDate",
    "StorageClass",
    "ETag",
    "IsMultipartUploaded",
    "ReplicationStatus",
    "EncryptionStatus",
    "ObjectLockRetainUntilDate",
    "ObjectLockMode",
    "ObjectLockLegalHoldStatus",
    "IntelligentTieringAccessTier",
    "BucketKeyStatus",
    "ChecksumAlgorithm",
    "ObjectAccessControlList",
    "ObjectOwner",
];

/// The four operations of each kind.
macro_rules! kinds {
    ($($kind:literal, $field:ident, $list:ident, $type:ident:
        $put:ident $put_in:ident $put_out:ident, $get:ident $get_in:ident $get_out:ident,
        $all:ident $all_in:ident $all_out:ident, $delete:ident $delete_in:ident $delete_out:ident;)*) => {
        $(
            pub async fn $put(door: &S3Door, request: S3Request<$put_in>) -> S3Result<S3Response<$put_out>> {
                let scene = scene(&request)?;
                let bucket = scene.bucket()?;
                let $put_in { id, $field: config, .. } = request.input;
                config.check(&id)?;
                if id.is_empty() || id.len() > ID_MAX {
                    return Err(malformed());
                }
                let name = format!("{}/{id}", $kind);
                let kept = &bucket.config.documents;
                let others = kept.keys().filter(|other| other.starts_with(concat!($kind, "/")) && **other != name);
                if others.count() >= OF_A_KIND_MAX {
                    let message = "You are attempting to create a new configuration but have already reached the limit.";
                    return Err(error::custom("TooManyConfigurations", StatusCode::BAD_REQUEST, message));
                }
                set(door, bucket, &name, Some(to_xml::<$type>(&config)?)).await?;
                let mut response = S3Response::new($put_out::default());
                response.extensions.insert(Status(StatusCode::NO_CONTENT));
                Ok(response)
            }

            pub fn $get(_door: &S3Door, request: S3Request<$get_in>) -> S3Result<S3Response<$get_out>> {
                let scene = scene(&request)?;
                let name = format!("{}/{}", $kind, request.input.id);
                let text = scene.bucket()?.config.documents.get(&name).ok_or_else(missing)?;
                Ok(S3Response::new($get_out { $field: from_xml(text) }))
            }

            pub fn $all(_door: &S3Door, request: S3Request<$all_in>) -> S3Result<S3Response<$all_out>> {
                let scene = scene(&request)?;
                let kind = concat!($kind, "/");
                // A page goes on after the configuration that the one before ended with.
                let token = request.input.continuation_token;
                let after = format!("{kind}{}", token.as_deref().unwrap_or_default());
                let kept = scene.bucket()?.config.documents.range::<str, _>((Bound::Excluded(&*after), Bound::Unbounded));
                let mut kept = kept.take_while(|(name, _)| name.starts_with(kind));
                let page: Vec<_> = kept.by_ref().take(LISTED_MAX).collect();
                let next = kept.next().and(page.last()).map(|(name, _)| name[kind.len()..].to_owned());
                let list: Vec<$type> = page.iter().filter_map(|(_, text)| from_xml(text)).collect();
                Ok(S3Response::new($all_out {
                    $list: Some(list).filter(|list| !list.is_empty()),
                    is_truncated: Some(next.is_some()),
                    continuation_token: token,
                    next_continuation_token: next,
                }))
            }

            pub async fn $delete(door: &S3Door, request: S3Request<$delete_in>) -> S3Result<S3Response<$delete_out>> {
                let scene = scene(&request)?;
                let bucket = scene.bucket()?;
                let name = format!("{}/{}", $kind, request.input.id);
                bucket.config.documents.get(&name).ok_or_else(missing)?;
                set(door, bucket, &name, None).await?;
                Ok(S3Response::new($delete_out::default()))
            }
        )*
    };
}

kinds! {
    "analytics", analytics_configuration, analytics_configuration_list, AnalyticsConfiguration:
        put_bucket_analytics_configuration PutBucketAnalyticsConfigurationInput PutBucketAnalyticsConfigurationOutput,
        get_bucket_analytics_configuration GetBucketAnalyticsConfigurationInput GetBucketAnalyticsConfigurationOutput,
        list_bucket_analytics_configurations ListBucketAnalyticsConfigurationsInput ListBucketAnalyticsConfigurationsOutput,
        delete_bucket_analytics_configuration DeleteBucketAnalyticsConfigurationInput DeleteBucketAnalyticsConfigurationOutput;
    "tiering", intelligent_tiering_configuration, intelligent_tiering_configuration_list, IntelligentTieringConfiguration:
        put_bucket_intelligent_tiering_configuration PutBucketIntelligentTieringConfigurationInput PutBucketIntelligentTieringConfigurationOutput,
        get_bucket_intelligent_tiering_configuration GetBucketIntelligentTieringConfigurationInput GetBucketIntelligentTieringConfigurationOutput,
        list_bucket_intelligent_tiering_configurations ListBucketIntelligentTieringConfigurationsInput ListBucketIntelligentTieringConfigurationsOutput,
        delete_bucket_intelligent_tiering_configuration DeleteBucketIntelligentTieringConfigurationInput DeleteBucketIntelligentTieringConfigurationOutput;
    "inventory", inventory_configuration, inventory_configuration_list, InventoryConfiguration:
        put_bucket_inventory_configuration PutBucketInventoryConfigurationInput PutBucketInventoryConfigurationOutput,
        get_bucket_inventory_configuration GetBucketInventoryConfigurationInput GetBucketInventoryConfigurationOutput,
        list_bucket_inventory_configurations ListBucketInventoryConfigurationsInput ListBucketInventoryConfigurationsOutput,
        delete_bucket_inventory_configuration DeleteBucketInventoryConfigurationInput DeleteBucketInventoryConfigurationOutput;
    "metrics", metrics_configuration, metrics_configuration_list, MetricsConfiguration:
        put_bucket_metrics_configuration PutBucketMetricsConfigurationInput PutBucketMetricsConfigurationOutput,
        get_bucket_metrics_configuration GetBucketMetricsConfigurationInput GetBucketMetricsConfigurationOutput,
        list_bucket_metrics_configurations ListBucketMetricsConfigurationsInput ListBucketMetricsConfigurationsOutput,
        delete_bucket_metrics_configuration DeleteBucketMetricsConfigurationInput DeleteBucketMetricsConfigurationOutput;
}

pub fn get_bucket_accelerate_configuration(
    _door: &S3Door,
    request: S3Request<GetBucketAccelerateConfigurationInput>,
) -> S3Result<S3Response<GetBucketAccelerateConfigurationOutput>> {
    let scene = scene(&request)?;
    // A bucket that was never asked to hurry says nothing.
    let kept = scene.bucket()?.config.documents.get("accelerate");
    let status = kept.map(|text| BucketAccelerateStatus::from(text.clone()));
    Ok(S3Response::new(GetBucketAccelerateConfigurationOutput { status, ..Default::default() }))
}

pub async fn put_bucket_accelerate_configuration(
    door: &S3Door,
    request: S3Request<PutBucketAccelerateConfigurationInput>,
) -> S3Result<S3Response<PutBucketAccelerateConfigurationOutput>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    let status = request.input.accelerate_configuration.status.ok_or_else(malformed)?;
    if ![BucketAccelerateStatus::ENABLED, BucketAccelerateStatus::SUSPENDED].contains(&status.as_str()) {
        return Err(malformed());
    }
    if bucket.bucket.name.contains('.') {
        return Err(s3_error!(
            InvalidRequest,
            "S3 Transfer Acceleration is not supported for buckets with periods (.) in their names"
        ));
    }
    set(door, bucket, "accelerate", Some(status.as_str().to_owned())).await?;
    Ok(S3Response::new(PutBucketAccelerateConfigurationOutput::default()))
}
