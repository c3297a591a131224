//! Creating and deleting buckets.

use crate::support::{Service, code, parse};
use holdfast_server_admin::Code;
use serde_json::json;

#[tokio::test]
async fn a_bucket_gets_its_owner_and_settings() {
    let service = Service::start().await;
    let admin = &service.admin;
    admin.create_user(parse(json!({ "name": "alice" }))).await.expect("a user");
    for (request, expected) in [
        (json!({ "name": "plain" }), ("holdfast", "off", false, "standard")),
        (json!({ "name": "locked", "object_lock": true }), ("holdfast", "enabled", true, "standard")),
        (
            json!({ "name": "videos", "owner": "alice", "chunk_size": "large" }),
            ("alice", "off", false, "large"),
        ),
        (json!({ "name": "docs", "owner": "alice", "space": true }), ("alice", "enabled", false, "standard")),
    ] {
        let bucket = admin.create_bucket(parse(request)).await.expect("a bucket");
        assert_eq!((&*bucket.owner, bucket.versioning, bucket.object_lock, bucket.chunk_size), expected);
    }
    admin.delete_bucket("plain".to_owned()).await.expect("an empty bucket is deleted");
    assert_eq!(code(admin.bucket("plain".to_owned()).await), Code::BucketNotFound);
}

#[tokio::test]
async fn a_refused_bucket_is_not_created() {
    let service = Service::start().await;
    let admin = &service.admin;
    admin.create_bucket(parse(json!({ "name": "taken" }))).await.expect("a bucket");
    for (request, expected) in [
        (json!({ "name": "taken", "versioning": true }), Code::AlreadyExists),
        (json!({ "name": "Upper" }), Code::InvalidRequest),
        (json!({ "name": "orphan", "owner": "nobody" }), Code::InvalidRequest),
        (json!({ "name": "odd", "chunk_size": "huge" }), Code::InvalidRequest),
    ] {
        assert_eq!(code(admin.create_bucket(parse(request.clone())).await), expected, "{request}");
    }
    let buckets = admin.list_buckets(parse(json!({})), parse(json!({}))).await.expect("a list");
    assert_eq!(
        Vec::from_iter(buckets.iter().map(|bucket| (&*bucket.name, bucket.versioning))),
        [("taken", "off")]
    );
}
