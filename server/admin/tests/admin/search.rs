//! The search status, rebuilds, and content search for each bucket. No indexer runs here.

use crate::support::{Caller, Service};
use holdfast_core::{
    ids::{HostId, NodeId},
    roles::{Role, Roles},
};
use holdfast_gateway_convert::{Capabilities, Program, Refusal};
use holdfast_gateway_identity::attached::{Attached, Holder};
use holdfast_gateway_search::status::{IndexState, IndexStatus};
use holdfast_meta_raft_machine::{
    ask::{BucketNamed, CurrentVersion},
    command::{Command, Condition, NewContent, NewObject},
    records::{AccessKey, Attributes, Authority, Etag, Host},
};
use holdfast_meta_raft_server::Meta;
use holdfast_server_admin::submit;
use serde_json::{Value, json};

async fn ok(service: &Service, route: &str, body: Value) -> Value {
    let (status, answer) = service.call(Caller::Socket, route, body).await;
    assert_eq!(status, 200, "{route}: {answer}");
    answer
}

/// Records the first host as a gateway.
async fn add_gateway(service: &Service) -> Meta {
    let meta = Meta::Remote(service.admin.look().await.expect("the cluster").meta);
    let host = Host {
        name: "gateway-1".to_owned(),
        roles: Roles::NONE.with(Role::Meta).with(Role::Gateway),
        address: "127.0.0.1:1".to_owned(),
        place: "z/r/n".parse().expect("a place"),
        revoked: false,
    };
    let authority = Authority { cluster: "test".to_owned(), certificate: Vec::new(), key: Vec::new() };
    let key = AccessKey { access: "root".to_owned(), secret: "a-long-secret".to_owned() };
    submit(&meta, Command::FoundCluster { authority, host, key }).await.expect("a host");
    service.admin.look().await.expect("the new topology");
    meta
}

async fn put_file(meta: &Meta, bucket: &str, key: &str) -> NodeId {
    let bucket =
        meta.ask(BucketNamed { name: bucket.to_owned() }).await.expect("an answer").expect("a bucket").id;
    let object = NewObject {
        bytes: 1,
        etag: Etag::Md5([0; 16]),
        content: NewContent::Inline(vec![0]),
        attributes: Attributes::default(),
        checksum: None,
        parts: Vec::new(),
    };
    let key = key.as_bytes().to_vec();
    let put = Command::PutObject { bucket, key: key.clone(), condition: Condition::Always, object };
    submit(meta, put).await.expect("a file");
    meta.ask(CurrentVersion { bucket, key }).await.expect("an answer").expect("a version").node
}

#[tokio::test]
async fn the_console_gets_the_names_of_unreadable_files_only_with_an_audit_entry() {
    let service = Service::start().await;
    assert_eq!(
        ok(&service, "GET /v1/search", Value::Null).await,
        json!({ "gateways": [], "unreadable": [] })
    );
    ok(&service, "POST /v1/buckets", json!({ "name": "docs" })).await;
    let meta = add_gateway(&service).await;
    let (file, missing) = (put_file(&meta, "docs", "plans/merger.pdf").await, NodeId(1 << 40));
    let report = IndexStatus {
        host: "gateway-1".to_owned(),
        state: IndexState::UpToDate,
        unreadable: vec![(missing, Refusal::Damaged), (file, Refusal::Protected), (file, Refusal::Protected)],
        capabilities: Capabilities { missing: vec![Program::Poppler], sandbox_problem: None },
        ..IndexStatus::default()
    };
    let record = format!("search/{}", HostId::LOCAL);
    Attached::new(&meta, Holder::Cluster).put(&record, &report).await.expect("a report");

    let status = ok(&service, "GET /v1/search", Value::Null).await;
    assert_eq!(status["gateways"][0]["state"], "up_to_date");
    assert_eq!(status["gateways"][0]["missing_programs"][0]["debian_package"], "poppler-utils");
    let listed = |key: Option<&str>| json!([{ "bucket": "docs", "key": key, "code": "protected", "reason": Refusal::Protected.to_string() }]);
    assert_eq!(status["unreadable"], listed(Some("plans/merger.pdf")));
    for (read_only, route, expected) in [
        (true, "GET /v1/search", (200, listed(None))),
        (false, "GET /v1/search", (200, listed(None))),
        (true, "POST /v1/search/inspect", (403, Value::Null)),
        (false, "POST /v1/search/inspect", (200, listed(Some("plans/merger.pdf")))),
    ] {
        let (code, answer) =
            service.call(Caller::Console { user: "ada", read_only }, route, Value::Null).await;
        assert_eq!((code, answer["unreadable"].clone()), expected, "{route}, read-only: {read_only}");
    }
    let log = service.audit_log().await;
    assert!(log.iter().any(|entry| entry["action"] == "search.inspect" && entry["actor"] == "user:ada"));
}

#[tokio::test]
async fn each_rebuild_is_a_new_request_for_the_gateways() {
    let service = Service::start().await;
    let meta = Meta::Remote(service.admin.look().await.expect("the cluster").meta);
    let mut last = None;
    for _ in 0..2 {
        ok(&service, "POST /v1/search/rebuild", Value::Null).await;
        let number =
            Attached::new(&meta, Holder::Cluster).get::<u64>("search-rebuild").await.expect("a record");
        assert!(number > last, "{number:?} after {last:?}");
        last = number;
    }
}

#[tokio::test]
async fn content_search_is_on_for_spaces_until_it_is_set() {
    let service = Service::start().await;
    ok(&service, "POST /v1/users", json!({ "name": "ann" })).await;
    for (name, space) in [("plain", false), ("space", true)] {
        let created =
            ok(&service, "POST /v1/buckets", json!({ "name": name, "owner": "ann", "space": space })).await;
        assert_eq!(
            created["content_search"],
            json!({ "mode": "default", "enabled": space, "encrypted": false })
        );
        for (mode, enabled) in [("on", true), ("off", false), ("default", space)] {
            let expected = json!({ "mode": mode, "enabled": enabled, "encrypted": false });
            assert_eq!(
                ok(&service, &format!("PUT /v1/content-search/{name}"), json!({ "mode": mode })).await,
                expected
            );
            assert_eq!(ok(&service, &format!("GET /v1/content-search/{name}"), Value::Null).await, expected);
        }
    }
    for (route, mode, expected) in
        [("PUT /v1/content-search/nothing", "on", 404), ("PUT /v1/content-search/plain", "yes", 422)]
    {
        assert_eq!(service.call(Caller::Socket, route, json!({ "mode": mode })).await.0, expected, "{route}");
    }
}
