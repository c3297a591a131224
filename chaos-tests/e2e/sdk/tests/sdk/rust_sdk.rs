//! The AWS SDK for Rust against one process and against a cluster, feature by feature.

mod configurations;
mod corners;
mod identities;
mod services;

use crate::{common, sdk};
use aws_sdk_s3::{
    Client,
    presigning::PresigningConfig,
    primitives::ByteStream,
    types::{
        BucketVersioningStatus, ChecksumMode, ChecksumType, CorsConfiguration, CorsRule, Delete,
        MetadataDirective, ObjectIdentifier, ObjectLockLegalHold, ObjectLockLegalHoldStatus,
        ObjectLockRetention, ObjectLockRetentionMode, ServerSideEncryption, Tag, Tagging,
        VersioningConfiguration,
    },
};
use common::{ACCESS_KEY, SECRET_KEY, Server, client::fetch, cluster::Cluster, noise, suites::order};
use sdk::{begin, client, code, put};
use std::time::Duration;

async fn get(s3: &Client, key: &str) -> Vec<u8> {
    let found = s3.get_object().bucket("box").key(key).checksum_mode(ChecksumMode::Enabled).send().await;
    found.expect("an object").body.collect().await.expect("its bytes").to_vec()
}

async fn objects(s3: &Client) {
    put(s3, "a b/ü", b"first").await;
    assert_eq!(get(s3, "a b/ü").await, b"first");
    let range = s3.get_object().bucket("box").key("a b/ü").range("bytes=1-3").send().await.expect("a range");
    assert_eq!(range.content_range(), Some("bytes 1-3/5"));
    assert_eq!(range.body.collect().await.expect("bytes").to_vec(), b"irs");
    let copy = s3.copy_object().bucket("box").key("copy").copy_source("box/a%20b/%C3%BC");
    let copy = copy.metadata_directive(MetadataDirective::Replace).metadata("colour", "blue");
    copy.send().await.expect("a copy");
    let head = s3.head_object().bucket("box").key("copy").send().await.expect("it is there");
    assert_eq!(head.metadata().and_then(|pairs| pairs.get("colour")).map(String::as_str), Some("blue"));
    for number in 0..25 {
        put(s3, &format!("many/{number:02}"), b"x").await;
    }
    let mut pages = s3.list_objects_v2().bucket("box").prefix("many/").into_paginator().page_size(10).send();
    let mut keys = Vec::new();
    while let Some(page) = pages.next().await {
        keys.extend(page.expect("a page").contents().iter().filter_map(|one| one.key().map(str::to_owned)));
    }
    assert_eq!(keys.len(), 25);
    let grouped = s3.list_objects_v2().bucket("box").delimiter("/").send().await.expect("a list");
    assert_eq!(grouped.common_prefixes().len(), 2);
    let wanted = keys.iter().map(|key| ObjectIdentifier::builder().key(key).build().expect("a key"));
    let wanted = Delete::builder().set_objects(Some(wanted.collect())).build().expect("a list");
    let deleted = s3.delete_objects().bucket("box").delete(wanted).send().await.expect("a deletion");
    assert_eq!((deleted.deleted().len(), deleted.errors().len()), (25, 0));
    assert_eq!(code(s3.get_object().bucket("box").key("many/00").send().await), "NoSuchKey");
}

async fn checksums(s3: &Client) {
    for algorithm in ["CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256"] {
        let body = noise(5, 200_000);
        let put = s3.put_object().bucket("box").key(algorithm).checksum_algorithm(algorithm.into());
        put.body(ByteStream::from(body.clone())).send().await.expect("a put");
        assert_eq!(get(s3, algorithm).await, body);
    }
    let wrong = s3.put_object().bucket("box").key("wrong").checksum_sha256("AAAA".repeat(10) + "AAA=");
    assert_eq!(code(wrong.body(ByteStream::from_static(b"x")).send().await), "BadDigest");
}

async fn multipart(s3: &Client) {
    let parts = [noise(1, 5 << 20), noise(2, 5 << 20), noise(3, 7)];
    let (id, list) = begin(s3, "large", &parts).await;
    let known =
        s3.list_parts().bucket("box").key("large").upload_id(&id).max_parts(2).send().await.expect("a list");
    assert_eq!((known.parts().len(), known.is_truncated()), (2, Some(true)));
    let complete = s3.complete_multipart_upload().bucket("box").key("large").upload_id(&id);
    complete
        .checksum_type(ChecksumType::FullObject)
        .multipart_upload(list)
        .send()
        .await
        .expect("a completion");
    assert_eq!(get(s3, "large").await, parts.concat());
    let part = s3.get_object().bucket("box").key("large").part_number(3).send().await.expect("a part");
    assert_eq!((part.parts_count(), part.content_length()), (Some(3), Some(7)));
    let (id, _) = begin(s3, "never", &parts[2..]).await;
    s3.abort_multipart_upload().bucket("box").key("never").upload_id(&id).send().await.expect("an end");
    let gone = s3.list_parts().bucket("box").key("never").upload_id(&id).send().await;
    assert_eq!(code(gone), "NoSuchUpload");
}

async fn versions_and_locks(s3: &Client) {
    s3.create_bucket().bucket("kept").object_lock_enabled_for_bucket(true).send().await.expect("a bucket");
    let first = s3
        .put_object()
        .bucket("kept")
        .key("k")
        .body(ByteStream::from_static(b"1"))
        .send()
        .await
        .expect("a put");
    let second = s3
        .put_object()
        .bucket("kept")
        .key("k")
        .body(ByteStream::from_static(b"2"))
        .send()
        .await
        .expect("a put");
    let id = first.version_id().expect("a version");
    assert_ne!(first.version_id(), second.version_id());
    let until = std::time::SystemTime::now() + Duration::from_secs(3600);
    let retention = ObjectLockRetention::builder()
        .mode(ObjectLockRetentionMode::Compliance)
        .retain_until_date(until.into())
        .build();
    s3.put_object_retention()
        .bucket("kept")
        .key("k")
        .version_id(id)
        .retention(retention)
        .send()
        .await
        .expect("a lock");
    assert_eq!(code(s3.delete_object().bucket("kept").key("k").version_id(id).send().await), "AccessDenied");
    let hold = |status| ObjectLockLegalHold::builder().status(status).build();
    let held =
        s3.put_object_legal_hold().bucket("kept").key("k").legal_hold(hold(ObjectLockLegalHoldStatus::On));
    held.send().await.expect("a hold");
    let second_id = second.version_id().expect("a version");
    assert_eq!(
        code(s3.delete_object().bucket("kept").key("k").version_id(second_id).send().await),
        "AccessDenied"
    );
    let marker = s3.delete_object().bucket("kept").key("k").send().await.expect("a marker");
    assert_eq!(marker.delete_marker(), Some(true));
    let list = s3.list_object_versions().bucket("kept").send().await.expect("a list");
    assert_eq!((list.versions().len(), list.delete_markers().len()), (2, 1));
    let suspended = VersioningConfiguration::builder().status(BucketVersioningStatus::Suspended).build();
    let suspended =
        s3.put_bucket_versioning().bucket("kept").versioning_configuration(suspended).send().await;
    assert_eq!(code(suspended), "InvalidBucketState");
}

async fn settings(s3: &Client) {
    let tag = Tag::builder().key("k").value("v").build().expect("a tag");
    let tags = Tagging::builder().tag_set(tag).build().expect("tags");
    s3.put_object_tagging().bucket("box").key("copy").tagging(tags).send().await.expect("tags");
    let found = s3.get_object_tagging().bucket("box").key("copy").send().await.expect("tags");
    assert_eq!(found.tag_set().len(), 1);
    let rule = CorsRule::builder().allowed_methods("GET").allowed_origins("*").build().expect("a rule");
    let cors = CorsConfiguration::builder().cors_rules(rule).build().expect("rules");
    s3.put_bucket_cors().bucket("box").cors_configuration(cors).send().await.expect("rules");
    assert_eq!(s3.get_bucket_cors().bucket("box").send().await.expect("rules").cors_rules().len(), 1);
    assert_eq!(code(s3.get_bucket_policy().bucket("box").send().await), "NoSuchBucketPolicy");
    let sealed =
        s3.put_object().bucket("box").key("sealed").server_side_encryption(ServerSideEncryption::Aes256);
    sealed.body(ByteStream::from_static(b"sealed")).send().await.expect("a put");
    let sealed = s3.get_object().bucket("box").key("sealed").send().await.expect("an object");
    assert_eq!(sealed.server_side_encryption(), Some(&ServerSideEncryption::Aes256));
}

async fn presigned(s3: &Client, address: &str) {
    let minute = PresigningConfig::expires_in(Duration::from_secs(60)).expect("a minute");
    let url =
        s3.get_object().bucket("box").key("copy").presigned(minute).await.expect("a URL").uri().to_owned();
    let path = url.split_once(address).expect("this server's").1.to_owned();
    let (address, of) = (address.to_owned(), path.clone());
    let text = tokio::task::spawn_blocking(move || fetch(&address, &of)).await.expect("an answer");
    assert_eq!(text, "first");
}

/// `way` says to operators' commands which system it is.
async fn all(way: &[&str], address: &str, access: &str, secret: &str) {
    let url = format!("http://{address}");
    let itself =
        ["remote", "create", "itself", "--url", &url, "--access-key", access, "--secret-key", secret];
    order(way, &itself);
    let s3 = client(address, access, secret);
    s3.create_bucket().bucket("box").send().await.expect("a bucket");
    objects(&s3).await;
    checksums(&s3).await;
    multipart(&s3).await;
    settings(&s3).await;
    presigned(&s3, address).await;
    versions_and_locks(&s3).await;
    configurations::who_may(&s3).await;
    configurations::of_buckets(&s3).await;
    configurations::of_objects(&s3).await;
    order(way, &["kms", "key", "create", "sdk"]);
    configurations::of_keepers(&s3).await;
    corners::conditions_of_reads(&s3).await;
    corners::composite_checksum(&s3).await;
    corners::null_version(&s3).await;
    corners::governance_is_bypassed(&s3).await;
    corners::what_is_only_kept(&s3).await;
    corners::virtual_hosted(&s3, address).await;
    services::events(&s3).await;
    services::copies(&s3).await;
    identities::users_and_sessions(address, access, secret).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn the_sdk_for_rust_works_with_one_process() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let server = Server::start(&data, &[]);
    all(&["--data", &data.display().to_string()], &server.s3, ACCESS_KEY, SECRET_KEY).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn the_sdk_for_rust_works_with_a_cluster() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let cluster = Cluster::up(&dir.path().join("c"), &["--gateways", "1"]);
    let (access, secret) = cluster.keys();
    let operator = cluster.operator().display().to_string();
    all(&["--operator", &operator], &cluster.gateways[0], access, secret).await;
}
