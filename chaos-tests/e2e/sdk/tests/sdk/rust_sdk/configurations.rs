//! What buckets are set to, and what objects are beside their bytes.

use super::sdk::code;
use aws_sdk_s3::{
    Client,
    primitives::ByteStream,
    types::{
        BucketLifecycleConfiguration, BucketLoggingStatus, CompletedMultipartUpload, CompletedPart,
        DefaultRetention, ExpirationStatus, IndexDocument, LifecycleExpiration, LifecycleRule,
        LifecycleRuleFilter, LoggingEnabled, ObjectAttributes, ObjectCannedAcl, ObjectLockConfiguration,
        ObjectLockEnabled, ObjectLockMode, ObjectLockRetentionMode, ObjectLockRule, ObjectOwnership,
        OwnershipControls, OwnershipControlsRule, PublicAccessBlockConfiguration, RestoreRequest,
        ServerSideEncryption, ServerSideEncryptionByDefault, ServerSideEncryptionConfiguration,
        ServerSideEncryptionRule, StorageClass, Tag, Tagging, Transition, TransitionStorageClass,
        WebsiteConfiguration,
    },
};

const BUCKET: &str = "set-up";

/// A key of a client's, and its MD5, both as headers have them.
const KEY: [&str; 2] = ["MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=", "hRasmdxgYDKV3nvbahU1MA=="];

/// Policies, ACLs, ownership and the public access block.
pub async fn who_may(s3: &Client) {
    s3.create_bucket().bucket(BUCKET).send().await.expect("a bucket");
    let acl = s3.get_bucket_acl().bucket(BUCKET).send().await.expect("a list");
    assert_eq!(acl.grants().len(), 1);
    let policy = format!(
        r#"{{"Version":"2012-10-17","Statement":[{{"Effect":"Allow","Principal":"*","Action":"s3:GetObject",
        "Resource":"arn:aws:s3:::{BUCKET}/*"}}]}}"#
    );
    s3.put_bucket_policy().bucket(BUCKET).policy(&policy).send().await.expect("a policy");
    let kept = s3.get_bucket_policy().bucket(BUCKET).send().await.expect("a policy");
    assert!(kept.policy().is_some_and(|kept| kept.contains("s3:GetObject")));
    let status = s3.get_bucket_policy_status().bucket(BUCKET).send().await.expect("a status");
    assert_eq!(status.policy_status().and_then(|status| status.is_public()), Some(true));
    let block = PublicAccessBlockConfiguration::builder().block_public_policy(true).build();
    s3.put_public_access_block()
        .bucket(BUCKET)
        .public_access_block_configuration(block)
        .send()
        .await
        .expect("a block");
    let refused = s3.put_bucket_policy().bucket(BUCKET).policy(policy).send().await;
    assert_eq!(code(refused), "AccessDenied");
    s3.delete_bucket_policy().bucket(BUCKET).send().await.expect("it is gone");
    let rule = OwnershipControlsRule::builder().object_ownership(ObjectOwnership::BucketOwnerEnforced);
    let controls = OwnershipControls::builder().rules(rule.build().expect("a rule")).build().expect("rules");
    s3.put_bucket_ownership_controls()
        .bucket(BUCKET)
        .ownership_controls(controls)
        .send()
        .await
        .expect("controls");
    let kept = s3.get_bucket_ownership_controls().bucket(BUCKET).send().await.expect("controls");
    assert_eq!(kept.ownership_controls().map(|controls| controls.rules().len()), Some(1));
}

/// Lifecycle, website, logging and default encryption.
pub async fn of_buckets(s3: &Client) {
    let cooling = Transition::builder().days(1).storage_class(TransitionStorageClass::Glacier).build();
    let rule = LifecycleRule::builder()
        .status(ExpirationStatus::Enabled)
        .filter(LifecycleRuleFilter::builder().prefix("old/").build())
        .transitions(cooling.clone())
        .expiration(LifecycleExpiration::builder().days(7).build());
    let rules = BucketLifecycleConfiguration::builder().rules(rule.build().expect("a rule"));
    s3.put_bucket_lifecycle_configuration()
        .bucket(BUCKET)
        .lifecycle_configuration(rules.build().expect("rules"))
        .send()
        .await
        .expect("rules");
    let old = s3.put_object().bucket(BUCKET).key("old/k").body(ByteStream::from_static(b"x")).send().await;
    assert!(old.expect("a put").expiration().is_some_and(|said| said.contains("expiry-date")));
    let kept = s3.get_bucket_lifecycle_configuration().bucket(BUCKET).send().await.expect("rules");
    assert_eq!(kept.rules().len(), 1);
    assert_eq!(kept.rules()[0].transitions(), [cooling]);

    let index = IndexDocument::builder().suffix("index.html").build().expect("a document");
    let website = WebsiteConfiguration::builder().index_document(index).build();
    s3.put_bucket_website().bucket(BUCKET).website_configuration(website).send().await.expect("a website");
    let kept = s3.get_bucket_website().bucket(BUCKET).send().await.expect("a website");
    assert_eq!(kept.index_document().map(IndexDocument::suffix), Some("index.html"));

    let logs =
        LoggingEnabled::builder().target_bucket(BUCKET).target_prefix("logs/").build().expect("a place");
    let logging = BucketLoggingStatus::builder().logging_enabled(logs).build();
    s3.put_bucket_logging().bucket(BUCKET).bucket_logging_status(logging).send().await.expect("a log");
    let kept = s3.get_bucket_logging().bucket(BUCKET).send().await.expect("a log");
    assert_eq!(kept.logging_enabled().map(LoggingEnabled::target_prefix), Some("logs/"));

    let by_default = ServerSideEncryptionByDefault::builder().sse_algorithm(ServerSideEncryption::Aes256);
    let rule = ServerSideEncryptionRule::builder()
        .apply_server_side_encryption_by_default(by_default.build().expect("a method"));
    let encryption =
        ServerSideEncryptionConfiguration::builder().rules(rule.build()).build().expect("a rule");
    s3.put_bucket_encryption()
        .bucket(BUCKET)
        .server_side_encryption_configuration(encryption)
        .send()
        .await
        .expect("encryption");
    let put = s3.put_object().bucket(BUCKET).key("sealed").body(ByteStream::from_static(b"x")).send().await;
    assert_eq!(put.expect("a put").server_side_encryption(), Some(&ServerSideEncryption::Aes256));
}

/// Keys of clients, attributes, parts that are copied, and what is brought back from an archive.
pub async fn of_objects(s3: &Client) {
    let [key, md5] = KEY;
    let put = s3.put_object().bucket("box").key("mine").body(ByteStream::from_static(b"mine"));
    let put = put.sse_customer_algorithm("AES256").sse_customer_key(key).sse_customer_key_md5(md5);
    put.send().await.expect("a put");
    assert_eq!(code(s3.get_object().bucket("box").key("mine").send().await), "InvalidRequest");
    let get = s3.get_object().bucket("box").key("mine").sse_customer_algorithm("AES256");
    let get = get.sse_customer_key(key).sse_customer_key_md5(md5).send().await.expect("an object");
    assert_eq!(get.body.collect().await.expect("bytes").to_vec(), b"mine");

    let known = s3.get_object_attributes().bucket("box").key("copy");
    let known = known.object_attributes(ObjectAttributes::ObjectSize).send().await.expect("attributes");
    assert_eq!(known.object_size(), Some(5));

    let begun = s3.create_multipart_upload().bucket("box").key("pieced").send().await.expect("an upload");
    let id = begun.upload_id().expect("an id");
    let part = s3.upload_part_copy().bucket("box").key("pieced").upload_id(id).part_number(1);
    let part = part.copy_source("box/copy").copy_source_range("bytes=1-3").send().await.expect("a part");
    let tag = part.copy_part_result().and_then(|part| part.e_tag()).expect("a tag");
    let list = CompletedMultipartUpload::builder()
        .parts(CompletedPart::builder().part_number(1).e_tag(tag).build())
        .build();
    let complete = s3.complete_multipart_upload().bucket("box").key("pieced").upload_id(id);
    complete.multipart_upload(list).send().await.expect("a completion");
    let pieced = s3.get_object().bucket("box").key("pieced").send().await.expect("an object");
    assert_eq!(pieced.body.collect().await.expect("bytes").to_vec(), b"irs");

    let archived = s3.put_object().bucket("box").key("cold").storage_class(StorageClass::Glacier);
    archived.body(ByteStream::from_static(b"cold")).send().await.expect("a put");
    let days = RestoreRequest::builder().days(1).build();
    s3.restore_object().bucket("box").key("cold").restore_request(days).send().await.expect("it is there");
    let cold = s3.head_object().bucket("box").key("cold").send().await.expect("an object");
    assert!(cold.restore().is_some_and(|said| said.contains("ongoing-request=\"false\"")));
}

/// Tags and locks of buckets, lists of grants, keys of the key service, and headers that a reader asks for.
pub async fn of_keepers(s3: &Client) {
    let tag = Tag::builder().key("team").value("red").build().expect("a tag");
    let tags = Tagging::builder().tag_set(tag).build().expect("tags");
    s3.put_bucket_tagging().bucket(BUCKET).tagging(tags).send().await.expect("tags");
    let kept = s3.get_bucket_tagging().bucket(BUCKET).send().await.expect("tags");
    assert_eq!(kept.tag_set().first().map(Tag::value), Some("red"));

    let a_day = DefaultRetention::builder().mode(ObjectLockRetentionMode::Governance).days(1).build();
    let lock = ObjectLockConfiguration::builder()
        .object_lock_enabled(ObjectLockEnabled::Enabled)
        .rule(ObjectLockRule::builder().default_retention(a_day).build());
    let lock = s3.put_object_lock_configuration().bucket("kept").object_lock_configuration(lock.build());
    lock.send().await.expect("a lock");
    let put = s3.put_object().bucket("kept").key("by-default").body(ByteStream::from_static(b"x"));
    put.send().await.expect("a put");
    let head = s3.head_object().bucket("kept").key("by-default").send().await.expect("an object");
    assert_eq!(head.object_lock_mode(), Some(&ObjectLockMode::Governance));

    s3.put_object_acl()
        .bucket("box")
        .key("copy")
        .acl(ObjectCannedAcl::PublicRead)
        .send()
        .await
        .expect("a list");
    let acl = s3.get_object_acl().bucket("box").key("copy").send().await.expect("a list");
    assert_eq!(acl.grants().len(), 2);
    let get = s3.get_object().bucket("box").key("copy").response_content_type("text/x-wanted");
    assert_eq!(get.send().await.expect("an object").content_type(), Some("text/x-wanted"));

    let put = s3.put_object().bucket("box").key("by-kms").body(ByteStream::from_static(b"sealed"));
    let put = put.server_side_encryption(ServerSideEncryption::AwsKms).ssekms_key_id("sdk").send().await;
    assert_eq!(put.expect("a put").ssekms_key_id(), Some("sdk"));
    let get = s3.get_object().bucket("box").key("by-kms").send().await.expect("an object");
    assert_eq!(get.body.collect().await.expect("bytes").to_vec(), b"sealed");
}
