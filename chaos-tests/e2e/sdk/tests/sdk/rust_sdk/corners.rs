//! What programs need less often: conditions of reads, checksums of parts, the null version, hosts as buckets.

use super::sdk::{code, put};
use aws_sdk_s3::{
    Client,
    config::{ConfigBag, Intercept, RuntimeComponents, interceptors::BeforeTransmitInterceptorContextMut},
    error::{BoxError, SdkError},
    primitives::{ByteStream, DateTime},
    types::{
        AccelerateConfiguration, AnalyticsConfiguration, BucketAccelerateStatus, BucketVersioningStatus,
        ChecksumAlgorithm, ChecksumType, CompletedMultipartUpload, CompletedPart,
        IntelligentTieringAccessTier, IntelligentTieringConfiguration, IntelligentTieringStatus,
        MetricsConfiguration, ObjectLockMode, Payer, RequestPaymentConfiguration, StorageClassAnalysis,
        Tiering, VersioningConfiguration,
    },
};
use base64::{Engine, prelude::BASE64_STANDARD};
use sha2::{Digest, Sha256};
use std::time::{Duration, SystemTime};

/// The status of an answer, also of one that has no body to name an error in.
fn status<T, E>(answer: Result<T, SdkError<E>>) -> u16 {
    answer.map_or_else(|error| error.raw_response().expect("an answer").status().as_u16(), |_| 200)
}

/// Each condition on GET, on HEAD and on the source of a copy.
pub async fn conditions_of_reads(s3: &Client) {
    put(s3, "asked", b"about").await;
    let head = s3.head_object().bucket("box").key("asked").send().await.expect("it is there");
    let (tag, other) = (head.e_tag().map(str::to_owned), Some(format!("\"{}\"", "0".repeat(32))));
    let (then, before) = (head.last_modified().copied(), Some(DateTime::from_secs(1_000_000_000)));
    for (wanted, (is, is_not, since, not_since)) in [
        (200, (tag.clone(), other.clone(), before, then)),
        (412, (other, None, None, None)),
        (304, (None, tag, None, None)),
        (304, (None, None, then, None)),
        (412, (None, None, None, before)),
    ] {
        let get = s3.get_object().bucket("box").key("asked").set_if_match(is.clone());
        let get = get.set_if_none_match(is_not.clone()).set_if_modified_since(since);
        assert_eq!(status(get.set_if_unmodified_since(not_since).send().await), wanted);
        let head = s3.head_object().bucket("box").key("asked").set_if_match(is.clone());
        let head = head.set_if_none_match(is_not.clone()).set_if_modified_since(since);
        assert_eq!(status(head.set_if_unmodified_since(not_since).send().await), wanted);
        let copy = s3.copy_object().bucket("box").key("asked for").copy_source("box/asked");
        let copy = copy.set_copy_source_if_match(is).set_copy_source_if_none_match(is_not);
        let copy =
            copy.set_copy_source_if_modified_since(since).set_copy_source_if_unmodified_since(not_since);
        assert_eq!(status(copy.send().await), if wanted == 200 { 200 } else { 412 });
    }
}

/// The checksum of an upload in parts is that of its parts' checksums.
pub async fn composite_checksum(s3: &Client) {
    let begun = s3.create_multipart_upload().bucket("box").key("composite");
    let begun = begun.checksum_algorithm(ChecksumAlgorithm::Sha256).checksum_type(ChecksumType::Composite);
    let id = begun.send().await.expect("an upload").upload_id;
    let part = s3.upload_part().bucket("box").key("composite").set_upload_id(id.clone()).part_number(1);
    let part = part.checksum_algorithm(ChecksumAlgorithm::Sha256).body(ByteStream::from_static(b"part"));
    let part = part.send().await.expect("a part");
    let part = CompletedPart::builder()
        .part_number(1)
        .set_e_tag(part.e_tag)
        .set_checksum_sha256(part.checksum_sha256);
    let complete = s3.complete_multipart_upload().bucket("box").key("composite").set_upload_id(id);
    let complete = complete.multipart_upload(CompletedMultipartUpload::builder().parts(part.build()).build());
    let done = complete.send().await.expect("a completion");
    let wanted = BASE64_STANDARD.encode(Sha256::digest(Sha256::digest(b"part"))) + "-1";
    assert_eq!((done.checksum_sha256, done.checksum_type), (Some(wanted), Some(ChecksumType::Composite)));
}

/// A write to a suspended bucket replaces the null version alone, and both markers page through what is left.
pub async fn null_version(s3: &Client) {
    s3.create_bucket().bucket("suspended").send().await.expect("a bucket");
    let write = || s3.put_object().bucket("suspended").key("k").send();
    let set = |status| {
        let versioning = VersioningConfiguration::builder().status(status).build();
        s3.put_bucket_versioning().bucket("suspended").versioning_configuration(versioning).send()
    };
    write().await.expect("a put");
    set(BucketVersioningStatus::Enabled).await.expect("versions");
    let named = write().await.expect("a put").version_id.expect("a version");
    set(BucketVersioningStatus::Suspended).await.expect("no more versions");
    assert_eq!(write().await.expect("a put").version_id, None);
    let list = || s3.list_object_versions().bucket("suspended").max_keys(1);
    let first = list().send().await.expect("a page");
    assert_eq!((first.versions()[0].version_id(), first.is_truncated), (Some("null"), Some(true)));
    let next =
        list().set_key_marker(first.next_key_marker).set_version_id_marker(first.next_version_id_marker);
    let next = next.send().await.expect("a page");
    assert_eq!((next.versions()[0].version_id(), next.is_truncated), (Some(&*named), Some(false)));
}

/// `kept` is a bucket with Object Lock.
pub async fn governance_is_bypassed(s3: &Client) {
    let until = SystemTime::now() + Duration::from_secs(3600);
    let put = s3.put_object().bucket("kept").key("governed").object_lock_mode(ObjectLockMode::Governance);
    let version = put.object_lock_retain_until_date(until.into()).send().await.expect("a put").version_id;
    let delete = s3.delete_object().bucket("kept").key("governed").set_version_id(version);
    assert_eq!(code(delete.clone().send().await), "AccessDenied");
    delete.bypass_governance_retention(true).send().await.expect("it may go around it");
}

/// Configurations from which nothing follows come back as they were put.
pub async fn what_is_only_kept(s3: &Client) {
    let payment = RequestPaymentConfiguration::builder().payer(Payer::Requester).build().expect("a payer");
    let put = s3.put_bucket_request_payment().bucket("box").request_payment_configuration(payment);
    put.send().await.expect("it is kept");
    let kept = s3.get_bucket_request_payment().bucket("box").send().await.expect("it is there");
    assert_eq!(kept.payer, Some(Payer::Requester));

    let faster = AccelerateConfiguration::builder().status(BucketAccelerateStatus::Enabled).build();
    let put = s3.put_bucket_accelerate_configuration().bucket("box").accelerate_configuration(faster);
    put.send().await.expect("it is kept");
    let kept = s3.get_bucket_accelerate_configuration().bucket("box").send().await.expect("it is there");
    assert_eq!(kept.status, Some(BucketAccelerateStatus::Enabled));

    let metrics = MetricsConfiguration::builder().id("all").build().expect("metrics");
    let put = s3.put_bucket_metrics_configuration().bucket("box").id("all");
    put.metrics_configuration(metrics.clone()).send().await.expect("it is kept");
    let kept = s3.list_bucket_metrics_configurations().bucket("box").send().await.expect("it is there");
    assert_eq!(kept.metrics_configuration_list(), [metrics]);

    let analytics = AnalyticsConfiguration::builder().id("all");
    let analytics = analytics.storage_class_analysis(StorageClassAnalysis::builder().build());
    let analytics = analytics.build().expect("analytics");
    let put = s3.put_bucket_analytics_configuration().bucket("box").id("all");
    put.analytics_configuration(analytics.clone()).send().await.expect("it is kept");
    let kept = s3.list_bucket_analytics_configurations().bucket("box").send().await.expect("it is there");
    assert_eq!(kept.analytics_configuration_list(), [analytics]);

    let tier = Tiering::builder().days(90).access_tier(IntelligentTieringAccessTier::ArchiveAccess);
    let tiering =
        IntelligentTieringConfiguration::builder().id("all").status(IntelligentTieringStatus::Enabled);
    let tiering = tiering.tierings(tier.build().expect("a tier")).build().expect("tiers");
    let put = s3.put_bucket_intelligent_tiering_configuration().bucket("box").id("all");
    put.intelligent_tiering_configuration(tiering.clone()).send().await.expect("it is kept");
    let kept = s3.list_bucket_intelligent_tiering_configurations().bucket("box").send().await;
    assert_eq!(kept.expect("it is there").intelligent_tiering_configuration_list(), [tiering]);
}

/// Stands in for a name server: requests for `box.localhost` go to this machine's address.
#[derive(Debug)]
struct Resolved;

impl Intercept for Resolved {
    fn name(&self) -> &'static str {
        "Resolved"
    }

    fn modify_before_transmit(
        &self,
        context: &mut BeforeTransmitInterceptorContextMut<'_>,
        _: &RuntimeComponents,
        _: &mut ConfigBag,
    ) -> Result<(), BoxError> {
        let request = context.request_mut();
        let rest = request.uri().strip_prefix("http://box.localhost:").ok_or("the host names no bucket")?;
        let (port, _) = rest.split_once('/').ok_or("no path")?;
        let (host, uri) = (format!("box.localhost:{port}"), format!("http://127.0.0.1:{rest}"));
        request.headers_mut().insert("host", host);
        Ok(request.set_uri(uri)?)
    }
}

pub async fn virtual_hosted(s3: &Client, address: &str) {
    let endpoint = format!("http://{}", address.replace("127.0.0.1", "localhost"));
    let config =
        s3.config().to_builder().endpoint_url(endpoint).force_path_style(false).interceptor(Resolved);
    put(&Client::from_conf(config.build()), "by/host", b"there").await;
    let found = s3.head_object().bucket("box").key("by/host").send().await.expect("it is there by its path");
    assert_eq!(found.content_length(), Some(5));
}
