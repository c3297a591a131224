//! The S3 door: the protocol is s3s's, what it means is here.
//!
//! s3s parses and authenticates a request once; authorization and execution read its one result. Each operation is a
//! function of the modules below; the trait's methods only name them.

mod access;
mod acl;
mod addressing;
mod amended;
mod append;
mod attributes;
mod audit;
mod aws_chunked;
mod buckets;
mod caching;
mod catalogue;
mod classes;
mod conditions;
mod control;
mod copy;
mod cors;
mod deletes;
mod digest;
mod documents;
mod empty_folders;
mod encryption;
mod error;
mod extras;
mod forms;
mod grants;
mod http;
mod import;
mod inspect;
mod lifecycle;
mod listing;
mod locks;
mod logging;
mod minio;
mod multipart;
mod newer_checksums;
mod notification;
mod objects;
mod old_version_ids;
mod owners;
mod preconditions;
mod query;
mod rename;
mod replication;
mod restores;
mod tagging;
mod upload_checksums;
mod versions;
mod website;
mod xml;

pub use addressing::Domains;
pub use http::{
    ExtraRoutes, Front, READ_BUFFER, RequestBody, method_label, read_whole, refuse, sender, slow_down,
};
pub use logging::FLUSH_EVERY;
pub use xml::XML_BYTES_MAX;

use access::{Guard, Query, Scene};
use addressing::Hosts;
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::{AuthContext, restricted};
use holdfast_gateway_bucket::{
    BucketView, Gateway,
    access_log::AccessLog,
    encryption::Encryption,
    write::{NewVersion, PreparedVersion, Writer},
};
use holdfast_gateway_common::RequestIds;
use holdfast_meta_raft_machine::restrictions::Limited;
use holdfast_meta_raft_machine::{
    ask::{LookedUp, Question},
    command::{Command, Outcome},
    records::{Extra, IMPORT, VersionName},
};
use minio::snowball;
use s3s::{
    S3, S3Request, S3Response, S3Result,
    config::{S3Config, StaticConfigProvider},
    dto,
    service::{S3Service, S3ServiceBuilder},
};
use std::{ops::Deref, sync::Arc, time::Duration};

/// How far clients' clocks may be from this one.
const SKEW: Duration = Duration::from_secs(15 * 60);

/// The S3 operations of one gateway. Its methods return the service layer's errors as S3 errors.
#[derive(Clone)]
struct S3Door {
    gateway: Gateway,
    /// Lines of access logs that wait to be written.
    log: AccessLog,
}

impl Deref for S3Door {
    type Target = Gateway;

    fn deref(&self) -> &Gateway {
        &self.gateway
    }
}

impl S3Door {
    /// The protocol in front of the door: for requests as they come, and for those whose sender is known already.
    pub fn services(&self, domains: Domains) -> (S3Service, S3Service) {
        let plain = self.builder(domains.clone()).build();
        let mut builder = self.builder(domains);
        builder.set_route(amended::Routes { control: control::Control(self.clone()), plain: plain.clone() });
        (builder.build(), plain)
    }

    fn builder(&self, domains: Domains) -> S3ServiceBuilder {
        let guard = Guard(self.clone());
        let mut builder = S3ServiceBuilder::new(self.clone());
        builder.set_host(Hosts(domains));
        builder.set_auth(guard.clone());
        builder.set_access(guard);
        builder.set_validation(buckets::BucketNames);
        let mut config = S3Config::default();
        config.presigned_url_max_skew_time_secs = SKEW.as_secs() as u32;
        config.xml_max_body_size = XML_BYTES_MAX;
        builder.set_config(Arc::new(StaticConfigProvider::new(Arc::new(config))));
        builder
    }

    /// Whether the cluster is not yet of `version`.
    async fn is_before(&self, version: u32) -> S3Result<bool> {
        self.gateway.is_before(version).await.map_err(error::gateway)
    }

    /// [`Gateway::lookup`].
    async fn look(
        &self,
        bucket: &str,
        key: Option<(Vec<u8>, Option<VersionName>)>,
    ) -> S3Result<(Option<Arc<BucketView>>, LookedUp)> {
        self.gateway.lookup(bucket, key).await.map_err(error::gateway)
    }

    /// [`Gateway::prepare_version`] for an authorized request, which events report as `operation`.
    async fn prepare(
        &self,
        scene: &Scene,
        key: &str,
        (operation, request_ids): (&str, Option<&RequestIds>),
        encryption: Option<&Encryption>,
        mut extra: Extra,
    ) -> S3Result<PreparedVersion> {
        extra.documents.extend(import::of_write(scene)?.map(|import| (IMPORT.to_owned(), import)));
        let new = NewVersion {
            bucket: scene.bucket()?,
            key: key.as_bytes(),
            writer: Writer::Client { auth: scene, operation, request_ids },
            extra,
            encryption,
            replica: replication::replica_of(scene.headers())?,
        };
        self.gateway.prepare_version(new).await.map_err(error::gateway)
    }

    async fn run(&self, command: Command) -> S3Result<Outcome> {
        self.engine.run(command).await.map_err(error::engine)
    }

    /// The answer of the metadata to a question.
    async fn ask<Q: Question>(&self, question: Q) -> S3Result<Q::Answer> {
        self.engine.meta().ask(question).await.map_err(|failed| error::engine(failed.into()))
    }

    /// Asks for a listing without the folders that are closed to the caller.
    async fn ask_as<Q: Limited>(&self, caller: &AuthContext, question: Q) -> S3Result<Q::Answer> {
        let answer = restricted::ask_as(self.engine.meta(), caller.clearance(), question).await;
        answer.map_err(|failed| error::engine(failed.into()))
    }

    /// Asks a bucket's partition a query that does not name the bucket.
    async fn ask_in<Q: Question>(&self, bucket: BucketId, question: Q) -> S3Result<Q::Answer> {
        self.engine.meta().of(bucket).ask(question).await.map_err(|failed| error::engine(failed.into()))
    }
}

/// s3s takes all of these operations for PutObject.
async fn put_object(
    door: &S3Door,
    request: S3Request<dto::PutObjectInput>,
) -> S3Result<S3Response<dto::PutObjectOutput>> {
    if rename::is_wanted(access::scene(&request)?.query()) {
        rename::rename_object(door, request).await
    } else if request.input.write_offset_bytes.is_some() {
        append::append_object(door, request).await
    } else if snowball::is_wanted(&request.headers) {
        snowball::unpack(door, request).await
    } else {
        objects::put_object(door, request).await
    }
}

/// Trait methods that are functions of the same name elsewhere.
macro_rules! operations {
    (
        $($module:ident :: $name:ident: $input:ident => $output:ident;)*
        ; at once
        $($module_now:ident :: $name_now:ident: $input_now:ident => $output_now:ident;)*
    ) => {
        #[async_trait::async_trait]
        impl S3 for S3Door {
            $(
                // Written without `async_trait`, under whose bounds the body would be slow to compile.
                fn $name<'door: 'future, 'future>(
                    &'door self,
                    request: S3Request<dto::$input>,
                ) -> futures::future::BoxFuture<'future, S3Result<S3Response<dto::$output>>> {
                    #[holdfast_boxed::boxed]
                    async fn run(door: &S3Door, request: S3Request<dto::$input>) -> S3Result<S3Response<dto::$output>> {
                        digest::verify_body(&request)?;
                        $module::$name(door, request).await
                    }
                    run(self, request)
                }
            )*
            $(
                async fn $name_now(
                    &self,
                    request: S3Request<dto::$input_now>,
                ) -> S3Result<S3Response<dto::$output_now>> {
                    $module_now::$name_now(self, request)
                }
            )*
        }
    };
}

operations! {
    buckets::create_bucket: CreateBucketInput => CreateBucketOutput;
    buckets::delete_bucket: DeleteBucketInput => DeleteBucketOutput;
    buckets::list_buckets: ListBucketsInput => ListBucketsOutput;
    versions::put_bucket_versioning: PutBucketVersioningInput => PutBucketVersioningOutput;
    versions::list_object_versions: ListObjectVersionsInput => ListObjectVersionsOutput;
    documents::put_bucket_policy: PutBucketPolicyInput => PutBucketPolicyOutput;
    documents::delete_bucket_policy: DeleteBucketPolicyInput => DeleteBucketPolicyOutput;
    lifecycle::put_bucket_lifecycle_configuration: PutBucketLifecycleConfigurationInput => PutBucketLifecycleConfigurationOutput;
    lifecycle::delete_bucket_lifecycle: DeleteBucketLifecycleInput => DeleteBucketLifecycleOutput;
    documents::put_bucket_cors: PutBucketCorsInput => PutBucketCorsOutput;
    documents::delete_bucket_cors: DeleteBucketCorsInput => DeleteBucketCorsOutput;
    website::put_bucket_website: PutBucketWebsiteInput => PutBucketWebsiteOutput;
    documents::delete_bucket_website: DeleteBucketWebsiteInput => DeleteBucketWebsiteOutput;
    notification::put_bucket_notification_configuration: PutBucketNotificationConfigurationInput => PutBucketNotificationConfigurationOutput;
    catalogue::put_bucket_analytics_configuration: PutBucketAnalyticsConfigurationInput => PutBucketAnalyticsConfigurationOutput;
    catalogue::delete_bucket_analytics_configuration: DeleteBucketAnalyticsConfigurationInput => DeleteBucketAnalyticsConfigurationOutput;
    catalogue::put_bucket_intelligent_tiering_configuration: PutBucketIntelligentTieringConfigurationInput => PutBucketIntelligentTieringConfigurationOutput;
    catalogue::delete_bucket_intelligent_tiering_configuration: DeleteBucketIntelligentTieringConfigurationInput => DeleteBucketIntelligentTieringConfigurationOutput;
    catalogue::put_bucket_inventory_configuration: PutBucketInventoryConfigurationInput => PutBucketInventoryConfigurationOutput;
    catalogue::delete_bucket_inventory_configuration: DeleteBucketInventoryConfigurationInput => DeleteBucketInventoryConfigurationOutput;
    catalogue::put_bucket_metrics_configuration: PutBucketMetricsConfigurationInput => PutBucketMetricsConfigurationOutput;
    catalogue::delete_bucket_metrics_configuration: DeleteBucketMetricsConfigurationInput => DeleteBucketMetricsConfigurationOutput;
    catalogue::put_bucket_accelerate_configuration: PutBucketAccelerateConfigurationInput => PutBucketAccelerateConfigurationOutput;
    logging::put_bucket_logging: PutBucketLoggingInput => PutBucketLoggingOutput;
    replication::put_bucket_replication: PutBucketReplicationInput => PutBucketReplicationOutput;
    replication::delete_bucket_replication: DeleteBucketReplicationInput => DeleteBucketReplicationOutput;
    encryption::put_bucket_encryption: PutBucketEncryptionInput => PutBucketEncryptionOutput;
    documents::delete_bucket_encryption: DeleteBucketEncryptionInput => DeleteBucketEncryptionOutput;
    documents::put_public_access_block: PutPublicAccessBlockInput => PutPublicAccessBlockOutput;
    documents::delete_public_access_block: DeletePublicAccessBlockInput => DeletePublicAccessBlockOutput;
    documents::put_bucket_ownership_controls: PutBucketOwnershipControlsInput => PutBucketOwnershipControlsOutput;
    documents::delete_bucket_ownership_controls: DeleteBucketOwnershipControlsInput => DeleteBucketOwnershipControlsOutput;
    documents::put_bucket_request_payment: PutBucketRequestPaymentInput => PutBucketRequestPaymentOutput;
    tagging::put_bucket_tagging: PutBucketTaggingInput => PutBucketTaggingOutput;
    tagging::delete_bucket_tagging: DeleteBucketTaggingInput => DeleteBucketTaggingOutput;
    tagging::put_object_tagging: PutObjectTaggingInput => PutObjectTaggingOutput;
    tagging::delete_object_tagging: DeleteObjectTaggingInput => DeleteObjectTaggingOutput;
    grants::put_bucket_acl: PutBucketAclInput => PutBucketAclOutput;
    grants::put_object_acl: PutObjectAclInput => PutObjectAclOutput;
    locks::put_object_lock_configuration: PutObjectLockConfigurationInput => PutObjectLockConfigurationOutput;
    locks::put_object_retention: PutObjectRetentionInput => PutObjectRetentionOutput;
    locks::put_object_legal_hold: PutObjectLegalHoldInput => PutObjectLegalHoldOutput;
    self::put_object: PutObjectInput => PutObjectOutput;
    objects::get_object: GetObjectInput => GetObjectOutput;
    objects::head_object: HeadObjectInput => HeadObjectOutput;
    restores::restore_object: RestoreObjectInput => RestoreObjectOutput;
    inspect::get_object_attributes: GetObjectAttributesInput => GetObjectAttributesOutput;
    deletes::delete_object: DeleteObjectInput => DeleteObjectOutput;
    deletes::delete_objects: DeleteObjectsInput => DeleteObjectsOutput;
    copy::copy_object: CopyObjectInput => CopyObjectOutput;
    copy::upload_part_copy: UploadPartCopyInput => UploadPartCopyOutput;
    listing::list_objects: ListObjectsInput => ListObjectsOutput;
    listing::list_objects_v2: ListObjectsV2Input => ListObjectsV2Output;
    multipart::create_multipart_upload: CreateMultipartUploadInput => CreateMultipartUploadOutput;
    multipart::upload_part: UploadPartInput => UploadPartOutput;
    multipart::list_parts: ListPartsInput => ListPartsOutput;
    multipart::list_multipart_uploads: ListMultipartUploadsInput => ListMultipartUploadsOutput;
    multipart::complete_multipart_upload: CompleteMultipartUploadInput => CompleteMultipartUploadOutput;
    multipart::abort_multipart_upload: AbortMultipartUploadInput => AbortMultipartUploadOutput;
    // What the request's scene answers alone.
    ; at once
    lifecycle::get_bucket_lifecycle_configuration: GetBucketLifecycleConfigurationInput => GetBucketLifecycleConfigurationOutput;
    grants::get_object_acl: GetObjectAclInput => GetObjectAclOutput;
    grants::get_bucket_acl: GetBucketAclInput => GetBucketAclOutput;
    buckets::head_bucket: HeadBucketInput => HeadBucketOutput;
    buckets::get_bucket_location: GetBucketLocationInput => GetBucketLocationOutput;
    versions::get_bucket_versioning: GetBucketVersioningInput => GetBucketVersioningOutput;
    documents::get_bucket_policy: GetBucketPolicyInput => GetBucketPolicyOutput;
    documents::get_bucket_policy_status: GetBucketPolicyStatusInput => GetBucketPolicyStatusOutput;
    documents::get_bucket_cors: GetBucketCorsInput => GetBucketCorsOutput;
    website::get_bucket_website: GetBucketWebsiteInput => GetBucketWebsiteOutput;
    notification::get_bucket_notification_configuration: GetBucketNotificationConfigurationInput => GetBucketNotificationConfigurationOutput;
    catalogue::get_bucket_analytics_configuration: GetBucketAnalyticsConfigurationInput => GetBucketAnalyticsConfigurationOutput;
    catalogue::list_bucket_analytics_configurations: ListBucketAnalyticsConfigurationsInput => ListBucketAnalyticsConfigurationsOutput;
    catalogue::get_bucket_intelligent_tiering_configuration: GetBucketIntelligentTieringConfigurationInput => GetBucketIntelligentTieringConfigurationOutput;
    catalogue::list_bucket_intelligent_tiering_configurations: ListBucketIntelligentTieringConfigurationsInput => ListBucketIntelligentTieringConfigurationsOutput;
    catalogue::get_bucket_inventory_configuration: GetBucketInventoryConfigurationInput => GetBucketInventoryConfigurationOutput;
    catalogue::list_bucket_inventory_configurations: ListBucketInventoryConfigurationsInput => ListBucketInventoryConfigurationsOutput;
    catalogue::get_bucket_metrics_configuration: GetBucketMetricsConfigurationInput => GetBucketMetricsConfigurationOutput;
    catalogue::list_bucket_metrics_configurations: ListBucketMetricsConfigurationsInput => ListBucketMetricsConfigurationsOutput;
    logging::get_bucket_logging: GetBucketLoggingInput => GetBucketLoggingOutput;
    encryption::get_bucket_encryption: GetBucketEncryptionInput => GetBucketEncryptionOutput;
    replication::get_bucket_replication: GetBucketReplicationInput => GetBucketReplicationOutput;
    documents::get_public_access_block: GetPublicAccessBlockInput => GetPublicAccessBlockOutput;
    documents::get_bucket_ownership_controls: GetBucketOwnershipControlsInput => GetBucketOwnershipControlsOutput;
    documents::get_bucket_request_payment: GetBucketRequestPaymentInput => GetBucketRequestPaymentOutput;
    catalogue::get_bucket_accelerate_configuration: GetBucketAccelerateConfigurationInput => GetBucketAccelerateConfigurationOutput;
    tagging::get_bucket_tagging: GetBucketTaggingInput => GetBucketTaggingOutput;
    tagging::get_object_tagging: GetObjectTaggingInput => GetObjectTaggingOutput;
    locks::get_object_lock_configuration: GetObjectLockConfigurationInput => GetObjectLockConfigurationOutput;
    locks::get_object_retention: GetObjectRetentionInput => GetObjectRetentionOutput;
    locks::get_object_legal_hold: GetObjectLegalHoldInput => GetObjectLegalHoldOutput;
}
