//! Events of buckets reach webhooks, whatever fails in between; and the journal as a feed.

use crate::common;
use common::{
    Client, Server, backup, cluster::Cluster, devices::World, eventually, hook::Hook, suites::order,
};
use serde_json::Value;
use std::{path::Path, sync::atomic::Ordering};

pub fn configure(client: &Client, bucket: &str, name: &str, rules: &str) -> u16 {
    configure_as(client, bucket, name, "i", rules)
}

fn configure_as(client: &Client, bucket: &str, name: &str, id: &str, rules: &str) -> u16 {
    let xml = format!(
        "<NotificationConfiguration><QueueConfiguration><Id>{id}</Id><Queue>arn:aws:sqs:us-east-1:000000000000:{name}</Queue>{rules}</QueueConfiguration></NotificationConfiguration>"
    );
    client.request("PUT", &format!("/{bucket}"), &[("notification", "")], xml.as_bytes()).status
}

fn pair(name: &str, key: &str) -> (String, String) {
    (name.to_owned(), key.to_owned())
}

/// A system with a bucket called "news", and a webhook that may be told of it.
pub fn told(dir: &Path, arguments: &[&str]) -> (Server, Hook, Client) {
    let data = dir.join("data");
    let server = Server::start(&data, arguments);
    let hook = Hook::start("127.0.0.1:0");
    let url = format!("http://{}", hook.address);
    order(&["--data", &data.display().to_string()], &["webhook", "create", "hook", &url]);
    let client = server.client();
    client.create_bucket("news");
    (server, hook, client)
}

#[test]
fn a_renamed_rule_keeps_its_waiting_events() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (_server, hook, client) = told(dir.path(), &[]);
    let rule = |id| configure_as(&client, "news", "hook", id, "<Event>s3:ObjectCreated:*</Event>");
    assert_eq!(rule("first"), 200);
    hook.refuses.store(u32::MAX, std::sync::atomic::Ordering::SeqCst);
    client.put("/news/a", b"x");
    assert_eq!(rule("second"), 200);
    hook.refuses.store(0, std::sync::atomic::Ordering::SeqCst);
    eventually("the event came", || hook.events().contains(&pair("ObjectCreated:Put", "a")));
}

#[test]
fn a_new_bucket_of_the_same_name_has_another_journal() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (server, _hook, client) = told(dir.path(), &[]);
    let journal = || {
        let page = server.order(&["webhook", "changes", "news", "--json"]);
        serde_json::from_str::<serde_json::Value>(&page).expect("JSON")["journal"].clone()
    };
    let first = journal();
    assert_eq!(journal(), first);
    assert_eq!(client.request("DELETE", "/news", &[], b"").status, 204);
    client.create_bucket("news");
    assert_ne!(journal(), first);
}

#[test]
fn the_last_events_of_a_deleted_bucket_arrive_and_its_namesake_has_higher_sequencers() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (server, hook, client) = told(dir.path(), &[]);
    for round in 1..=2 {
        let rules = "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>";
        assert_eq!(configure(&client, "news", "hook", rules), 200);
        client.put("/news/key", b"x");
        eventually("the upload is told", || hook.events().len() == 2 * round - 1);
        // The event then waits for its second attempt.
        hook.refuses.store(1, Ordering::SeqCst);
        client.delete("/news/key");
        if round == 1 {
            assert_eq!(client.request("DELETE", "/news", &[], b"").status, 204);
        } else {
            server.order(&["bucket", "delete", "news"]);
        }
        assert_eq!(hook.events().len(), 2 * round);
        client.create_bucket("news");
    }
    assert_sequencers_grow(&hook);
}

#[test]
fn sequencers_keep_growing_after_a_restore_of_the_site() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let ((server, hook, client), target) = (told(dir.path(), &[]), dir.path().join("target"));
    assert_eq!(configure(&client, "news", "hook", "<Event>s3:ObjectCreated:*</Event>"), 200);
    backup::enable(&server, &target, &[]);
    let (offsite, then) = (backup::Offsite::of(&server, &target), backup::now(&server));
    for _ in 0..3 {
        client.put("/news/key", b"lost");
    }
    eventually("the uploads are told", || hook.events().len() == 3);
    backup::wait(&server);
    server.kill();

    offsite.recover(&dir.path().join("restored"), &["--force", "--at", &then]);
    let restored = Server::start(&dir.path().join("restored"), &[]);
    backup::order(&restored, &["resume-jobs"]);
    restored.client().put("/news/key", b"new");
    eventually("the next upload is told", || hook.events().len() == 4);
    assert_sequencers_grow(&hook);
}

fn assert_sequencers_grow(hook: &Hook) {
    let taken = hook.taken.lock().expect("a lock");
    let sequencers = Vec::from_iter(
        taken.iter().map(|(_, event)| event["Records"][0]["s3"]["object"]["sequencer"].to_string()),
    );
    assert!(sequencers.is_sorted_by(|earlier, later| earlier < later), "{sequencers:?}");
}

#[test]
fn a_restore_at_the_quota_is_an_event_and_the_feed_names_the_source_of_a_move() {
    let (world, hook) = (World::new(), Hook::start("127.0.0.1:0"));
    let (laptop, client) = (world.device("laptop"), world.client());
    laptop.run(&["spaces", "create", "docs"]);
    world.operate(&["webhook", "create", "hook", &format!("http://{}/", hook.address)]);
    assert_eq!(configure(&client, "docs", "hook", "<Event>s3:ObjectCreated:*</Event>"), 200);
    world.operate(&["quota", "bucket", "docs", "--size", "6000"]);
    client.put("/docs/old/a", &[7; 5000]);
    laptop.run(&["rm", "docs/old/a"]);
    laptop.run(&["restore", "docs/old/a"]);
    eventually("the restore is told", || hook.events() == [0; 2].map(|_| pair("ObjectCreated:Put", "old/a")));

    laptop.run(&["mv", "docs/old", "docs/new"]);
    let page = world.try_operate(&["webhook", "changes", "docs", "--json"]).stdout;
    let page: serde_json::Value = serde_json::from_slice(&page).expect("JSON");
    let last = page["changes"].as_array().and_then(|changes| changes.last()).expect("a change");
    assert_eq!([&last["from"], &last["key"]], ["old/", "new/"]);
}

#[test]
fn a_password_in_a_targets_url_is_sent_and_never_shown() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (server, hook, client) = told(dir.path(), &[]);
    let created =
        server.order(&["webhook", "create", "hook", &format!("http://app:hidden@{}", hook.address)]);
    let shown = created + &server.order(&["webhook", "list", "--json"]);
    assert!(shown.contains("app:***@") && !shown.contains("hidden"), "{shown}");
    assert_eq!(configure(&client, "news", "hook", "<Event>s3:ObjectCreated:*</Event>"), 200);
    client.put("/news/a", b"x");
    eventually("the event came", || !hook.taken.lock().expect("a lock").is_empty());
    assert_eq!(hook.taken.lock().expect("a lock")[0].0, "Basic YXBwOmhpZGRlbg==");
}

#[test]
fn a_target_can_get_minios_format() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (server, hook, client) = told(dir.path(), &[]);
    let url = format!("http://{}", hook.address);
    server.order(&["webhook", "create", "hook", &url, "--format", "minio", "--secret", "Basic abc"]);
    assert_eq!(configure(&client, "news", "hook", "<Event>s3:ObjectCreated:*</Event>"), 200);
    client.with_headers("PUT", "/news/scans/a", &[("x-amz-meta-order", "7")], b"x");
    eventually("the event came", || !hook.taken.lock().expect("a lock").is_empty());
    let (token, event) = hook.taken.lock().expect("a lock")[0].clone();
    assert_eq!(token, "Basic abc");
    assert_eq!(event["EventName"], "s3:ObjectCreated:Put");
    assert_eq!(event["Key"], "news/scans/a");
    assert_eq!(event["Records"][0]["s3"]["object"]["userMetadata"]["X-Amz-Meta-Order"], "7");
}

#[test]
fn events_are_told_in_order_until_they_are_taken() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let server = Server::start(&data, &[]);
    let way = ["--data", &data.display().to_string()];
    let hook = Hook::start("127.0.0.1:0");
    let url = format!("http://{}/events", hook.address);
    order(&way, &["webhook", "create", "hook", &url, "--secret", "the-hooks-secret"]);
    let client = server.client();
    client.create_bucket("news");
    client.put("/news/before", b"nobody is told");
    let all = "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>";
    assert_eq!(configure(&client, "news", "nobody", all), 400);
    assert_eq!(configure(&client, "news", "hook", "<Event>s3:Nonsense:*</Event>"), 400);
    assert_eq!(configure(&client, "news", "hook", all), 200);
    let kept = client.request("GET", "/news", &[("notification", "")], b"");
    assert_eq!(kept.elements("Event"), ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"]);
    client.put("/news/a b", b"four");
    client.with_headers("PUT", "/news/copy", &[("x-amz-copy-source", "/news/a%20b")], b"");
    client.delete("/news/a b");
    eventually("three events came", || hook.events().len() >= 3);
    let mut events = hook.events();
    events.sort();
    assert_eq!(
        events,
        [
            pair("ObjectCreated:Copy", "copy"),
            pair("ObjectCreated:Put", "a+b"),
            pair("ObjectRemoved:Delete", "a+b")
        ]
    );
    let (token, first) = hook.taken.lock().expect("a lock")[0].clone();
    assert_eq!(token, "Bearer the-hooks-secret");
    let record = &first["Records"][0];
    assert_eq!((&record["eventSource"], &record["s3"]["bucket"]["name"]), (&"aws:s3".into(), &"news".into()));
    let created = hook
        .taken
        .lock()
        .expect("a lock")
        .iter()
        .any(|(_, event)| event["Records"][0]["s3"]["object"]["size"] == 4);
    assert!(created);

    // A webhook that is down, and a server that is killed: nothing is lost, and the order of each key stays.
    hook.taken.lock().expect("a lock").clear();
    hook.refuses.store(3, Ordering::SeqCst);
    for round in 0..20 {
        client.put(&format!("/news/k{}", round % 4), format!("{round}").as_bytes());
    }
    server.kill();
    let server = Server::start(&data, &[]);
    let client = server.client();
    for key in 0..4 {
        client.delete(&format!("/news/k{key}"));
    }
    eventually("all keys are told to be gone", || {
        // What came before may be told again.
        let gone = hook.events().into_iter();
        let gone = gone.filter(|(name, key)| name == "ObjectRemoved:Delete" && key.starts_with('k'));
        gone.map(|(_, key)| key).collect::<std::collections::BTreeSet<_>>().len() == 4
    });
    let events = hook.events();
    for key in 0..4 {
        let of_key: Vec<&str> = events
            .iter()
            .filter(|(_, name)| *name == format!("k{key}"))
            .map(|(name, _)| name.as_str())
            .collect();
        assert!(of_key.len() >= 6 && of_key.last() == Some(&"ObjectRemoved:Delete"), "{of_key:?}");
    }
    let sequence: Vec<String> = hook
        .taken
        .lock()
        .expect("a lock")
        .iter()
        .filter_map(|(_, event)| {
            let object = &event["Records"][0]["s3"]["object"];
            (object["key"] == "k1").then(|| object["sequencer"].as_str().expect("a text").to_owned())
        })
        .collect();
    let mut distinct = sequence.clone();
    distinct.dedup();
    let last_start = distinct.iter().rposition(|number| *number == distinct[0]).expect("it is there");
    assert!(distinct[last_start..].is_sorted(), "{sequence:?}");
    assert!(!server.log().contains("the-hooks-secret"));
}

#[test]
fn what_is_gone_when_it_is_told_is_told_as_it_was() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (_server, hook, client) = told(dir.path(), &[]);
    let rules = "<Event>s3:ObjectCreated:Put</Event><Event>s3:ObjectCreated:Copy</Event>";
    assert_eq!(configure(&client, "news", "hook", rules), 200);
    // Nothing is taken before all of it was replaced.
    hook.refuses.store(2, Ordering::SeqCst);
    client.put("/news/k", b"first");
    client.put("/news/source", b"second one");
    client.with_headers("PUT", "/news/k", &[("x-amz-copy-source", "/news/source")], b"");
    let begun = client.request("POST", "/news/k", &[("uploads", "")], b"");
    let id = begun.elements("UploadId").remove(0);
    let part = client.request("PUT", "/news/k", &[("partNumber", "1"), ("uploadId", &id)], b"third");
    let list = format!(
        "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{}</ETag></Part></CompleteMultipartUpload>",
        part.headers["etag"]
    );
    assert_eq!(client.request("POST", "/news/k", &[("uploadId", &id)], list.as_bytes()).status, 200);
    client.delete("/news/k");
    eventually("all events came", || hook.events().iter().filter(|(_, key)| key == "k").count() >= 2);
    let told = hook.taken.lock().expect("a lock");
    let objects = told.iter().map(|(_, event)| &event["Records"][0]);
    let of_k: Vec<(&str, u64)> = objects
        .filter(|record| record["s3"]["object"]["key"] == "k")
        .map(|record| {
            let time = record["eventTime"].as_str().expect("a time");
            assert_eq!((time.len(), &time[19..20]), (24, "."), "{time}");
            let size = record["s3"]["object"]["size"].as_u64().expect("a size");
            (record["eventName"].as_str().expect("a name"), size)
        })
        .collect();
    // Nobody asked for what parts become.
    assert_eq!(of_k, [("ObjectCreated:Put", 5), ("ObjectCreated:Copy", 10)]);
}

#[test]
fn an_event_that_is_refused_for_ever_holds_up_no_others() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (server, hook, client) = told(dir.path(), &[]);
    *hook.poison.lock().expect("a lock") = "poison".to_owned();
    assert_eq!(configure(&client, "news", "hook", "<Event>s3:ObjectCreated:*</Event>"), 200);
    client.put("/news/poison", b"x");
    // More than are read at once.
    for number in 0..400 {
        client.put(&format!("/news/{number}"), b"x");
    }
    eventually("all others came", || hook.events().len() == 400);
    eventually("it is said", || server.log().contains("event dropped: the webhook rejected it"));
}

#[test]
fn how_far_a_webhook_is_behind_can_be_watched() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (server, hook, client) = told(dir.path(), &[]);
    hook.refuses.store(u32::MAX, Ordering::SeqCst);
    assert_eq!(configure(&client, "news", "hook", "<Event>s3:ObjectCreated:*</Event>"), 200);
    (0..20).for_each(|number| client.put(&format!("/news/{number}"), b"x"));
    let unread = || server.metric("holdfast_journal_unread_changes");
    eventually("all changes wait", || unread() == 20.0);
    hook.refuses.store(0, Ordering::SeqCst);
    eventually("all are taken", || hook.events().len() == 20);
    eventually("none waits", || unread() == 0.0);
    let nobody = client.request("PUT", "/news", &[("notification", "")], b"<NotificationConfiguration/>");
    assert_eq!(nobody.status, 200);
    eventually("nobody is waited for", || {
        !server.metrics_page().contains("holdfast_journal_unread_changes{")
    });
}

#[test]
fn events_survive_their_leader() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let cluster = Cluster::up(&dir.path().join("c"), &["--gateways", "1"]);
    let hook = Hook::start("127.0.0.1:0");
    cluster.order(&["webhook", "create", "hook", &format!("http://{}", hook.address)]);
    let client = cluster.client(0);
    client.create_bucket("news");
    assert_eq!(configure(&client, "news", "hook", "<Event>s3:ObjectCreated:*</Event>"), 200);
    let put = |keys: std::ops::Range<u32>| keys.for_each(|key| client.put(&format!("/news/{key}"), b"x"));
    put(0..50);
    cluster.script("kill", &[&cluster.leader()]);
    put(50..100);
    eventually("all were told", || {
        let told: std::collections::BTreeSet<String> =
            hook.events().into_iter().map(|(_, key)| key).collect();
        told.len() == 100
    });
}

#[test]
fn filters_markers_and_the_feed() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (_server, hook, client) = told(dir.path(), &[]);
    let data = dir.path().join("data");
    let way = ["--data", &data.display().to_string()];
    let versions = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    assert_eq!(client.request("PUT", "/news", &[("versioning", "")], versions).status, 200);
    let rules = "<Event>s3:ObjectRemoved:DeleteMarkerCreated</Event><Event>s3:ObjectCreated:Put</Event><Filter><S3Key>\
        <FilterRule><Name>prefix</Name><Value>in/</Value></FilterRule><FilterRule><Name>suffix</Name><Value>.jpg</Value></FilterRule></S3Key></Filter>";
    assert_eq!(configure(&client, "news", "hook", rules), 200);
    for key in ["out/a.jpg", "in/a.png", "in/a.jpg"] {
        client.put(&format!("/news/{key}"), b"x");
        client.delete(&format!("/news/{key}"));
    }
    eventually("two events came", || hook.events().len() >= 2);
    assert_eq!(
        hook.events(),
        [pair("ObjectCreated:Put", "in/a.jpg"), pair("ObjectRemoved:DeleteMarkerCreated", "in/a.jpg")]
    );
    // A version that goes for good uncovers the one below it, which nobody made just now.
    let rules = "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>";
    client.put("/news/stack", b"below");
    let above = client.with_headers("PUT", "/news/stack", &[], b"above");
    let above = above.headers.get("x-amz-version-id").expect("a version").clone();
    hook.taken.lock().expect("a lock").clear();
    assert_eq!(configure_as(&client, "news", "hook", "other", rules), 200);
    assert_eq!(client.request("DELETE", "/news/stack", &[("versionId", &above)], b"").status, 204);
    eventually("the removal came", || !hook.events().is_empty());
    assert_eq!(hook.events(), [pair("ObjectRemoved:Delete", "stack")]);
    let told = hook.taken.lock().expect("a lock")[0].1["Records"][0]["s3"]["object"]["versionId"].clone();
    assert_eq!(told.as_str(), Some(above.as_str()));
    let made = client.with_headers("PUT", "/news/stack", &[], b"again");
    eventually("the creation came", || hook.events().len() == 2);
    let told = hook.taken.lock().expect("a lock")[1].1["Records"][0]["s3"]["object"]["versionId"].clone();
    assert_eq!(told.as_str(), made.headers.get("x-amz-version-id").map(String::as_str));
    let feed: Value =
        serde_json::from_str(&order(&way, &["webhook", "changes", "news", "--json"])).expect("JSON");
    let lines: Vec<_> = feed["changes"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|change| (change["change"].as_str().expect("a text"), change["key"].as_str().expect("a text")))
        .collect();
    assert_eq!(
        lines[..6],
        [
            ("put", "out/a.jpg"),
            ("delete", "out/a.jpg"),
            ("put", "in/a.png"),
            ("delete", "in/a.png"),
            ("put", "in/a.jpg"),
            ("delete", "in/a.jpg")
        ]
    );
    assert_eq!((&feed["gap"], lines.len()), (&false.into(), 10));
    let numbers: Vec<u64> =
        feed["changes"].as_array().expect("a list").iter().filter_map(|c| c["number"].as_u64()).collect();
    assert!(numbers.is_sorted() && feed["next"].as_u64() > numbers.last().copied(), "{numbers:?}");
    // Who waits is told at once.
    let (data_of, next) = (data.display().to_string(), feed["next"].to_string());
    let waiting = std::thread::spawn(move || {
        order(
            &["--data", &data_of],
            &["webhook", "changes", "news", "--from", &next, "--wait", "60", "--json"],
        )
    });
    client.put("/news/late", b"x");
    let late: Value = serde_json::from_str(&waiting.join().expect("an answer")).expect("JSON");
    assert_eq!(late["changes"][0]["key"], "late");
}

#[test]
fn what_befalls_versions_is_told_too() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (_server, hook, client) = told(dir.path(), &["--lifecycle-day", "1"]);
    let set = |what: &str, xml: &str| {
        let answer = client.request("PUT", "/news", &[(what, "")], xml.as_bytes());
        assert_eq!(answer.status, 200, "{}", answer.text());
    };
    set("versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
    let owners =
        "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>";
    set("ownershipControls", owners);
    let all = [
        "ObjectRemoved:*",
        "ObjectTagging:*",
        "ObjectAcl:Put",
        "LifecycleExpiration:*",
        "LifecycleTransition",
    ]
    .map(|event| format!("<Event>s3:{event}</Event>"))
    .concat();
    assert_eq!(configure(&client, "news", "hook", &all), 200);

    let tags = b"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>";
    let tag = |key: &str| client.request("PUT", &format!("/news/{key}"), &[("tagging", "")], tags).status;
    client.put("/news/first", b"x");
    eventually("a system that has just begun tells of this too", || {
        tag("first") == 200 && !hook.events().is_empty()
    });
    client.delete("/news/first");
    let events = || -> Vec<_> { hook.events().into_iter().filter(|(_, key)| key == "key").collect() };

    let below = client.with_headers("PUT", "/news/key", &[], b"below");
    let below = below.headers.get("x-amz-version-id").expect("a version").clone();
    client.put("/news/key", b"above");
    assert_eq!(tag("key"), 200);
    assert_eq!(client.request("DELETE", "/news/key", &[("tagging", "")], b"").status, 204);
    let grants = client.request("GET", "/news/key", &[("acl", "")], b"");
    assert_eq!(client.request("PUT", "/news/key", &[("acl", "")], &grants.body).status, 200);
    assert_eq!(client.request("DELETE", "/news/key", &[("versionId", &below)], b"").status, 204);
    eventually("four events came", || events().len() >= 4);
    let names = ["ObjectTagging:Put", "ObjectTagging:Delete", "ObjectAcl:Put", "ObjectRemoved:Delete"];
    assert_eq!(events(), names.map(|name| pair(name, "key")));
    let told = hook.taken.lock().expect("a lock").last().expect("an event").1["Records"][0].clone();
    assert_eq!(told["s3"]["object"]["versionId"], below);

    // What a rule does has names of its own.
    hook.taken.lock().expect("a lock").clear();
    let rule = |what: &str| {
        set(
            "lifecycle",
            &format!(
                "<LifecycleConfiguration><Rule><ID>r</ID><Filter></Filter><Status>Enabled</Status>{what}</Rule></LifecycleConfiguration>"
            ),
        );
    };
    rule("<Transition><Days>1</Days><StorageClass>STANDARD_IA</StorageClass></Transition>");
    eventually("the transition is told", || events().len() == 1);
    rule(
        "<Expiration><Days>1</Days></Expiration>\
         <NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>",
    );
    eventually("the expirations are told", || events().len() == 3);
    let names =
        ["LifecycleTransition", "LifecycleExpiration:DeleteMarkerCreated", "LifecycleExpiration:Delete"];
    assert_eq!(events(), names.map(|name| pair(name, "key")));
}

#[test]
fn what_is_in_a_renamed_directory_has_other_keys() {
    let world = World::new();
    let device = world.device("laptop");
    device.run(&["spaces", "create", "box"]);
    let hook = Hook::start("127.0.0.1:0");
    world.operate(&["webhook", "create", "hook", &format!("http://{}", hook.address)]);
    let client = world.client();
    for key in ["in/a/1", "in/a/b/2", "in/gone", "else"] {
        client.put(&format!("/box/{key}"), b"x");
    }
    client.delete("/box/in/gone");
    let rules = "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>";
    assert_eq!(configure(&client, "box", "hook", rules), 200);
    hook.refuses.store(3, Ordering::SeqCst);
    device.run(&["mv", "box/in", "box/out"]);
    device.run(&["mv", "box/out/a", "box/a"]);
    client.put("/box/last", b"x");
    let last = pair("ObjectCreated:Put", "last");
    eventually("the last event came", || hook.events().contains(&last));
    let events = hook.events();
    let (gone, come) = ("ObjectRemoved:Delete", "ObjectCreated:Copy");
    for (file, names) in [("1", ["in/a/1", "out/a/1", "a/1"]), ("2", ["in/a/b/2", "out/a/b/2", "a/b/2"])] {
        let of_file: Vec<_> = events.iter().filter(|(_, key)| key.ends_with(&format!("/{file}"))).collect();
        let position = |event| of_file.iter().rposition(|told| **told == event);
        let left = position(pair(gone, names[0])).expect("the first name is gone");
        let arrived = position(pair(come, names[2])).expect("it has the last name");
        assert!(left < arrived, "{of_file:?}");
        let between =
            position(pair(come, names[1])).is_none_or(|come| Some(come) < position(pair(gone, names[1])));
        assert!(between, "{of_file:?}");
    }
    assert!(!events.iter().any(|(_, key)| key.ends_with("gone") || key == "else"), "{events:?}");
}

#[test]
fn an_event_says_which_request_made_an_object_though_that_is_gone() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (_server, hook, client) = told(dir.path(), &[]);
    let all = "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>";
    assert_eq!(configure(&client, "news", "hook", all), 200);
    hook.refuses.store(2, Ordering::SeqCst);
    let answer = client.request("PUT", "/news/brief", &[], b"x");
    client.delete("/news/brief");
    eventually("both events came", || hook.events().len() >= 2);
    let taken = hook.taken.lock().expect("a lock");
    let [made, removed] = [0, 1].map(|at| &taken[at].1["Records"][0]);
    assert_eq!(made["requestParameters"]["sourceIPAddress"], "127.0.0.1");
    assert_eq!(made["userIdentity"], made["s3"]["bucket"]["ownerIdentity"]);
    assert_eq!(removed["requestParameters"]["sourceIPAddress"], "0.0.0.0");
    for name in ["x-amz-request-id", "x-amz-id-2"] {
        assert_eq!(made["responseElements"][name], answer.headers[name]);
        assert_eq!(removed["responseElements"][name], "");
    }
}

#[test]
fn a_host_without_ca_certificates_starts_and_explains_https_failures() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let mut command = common::command(&data, &[]);
    command.env("SSL_CERT_FILE", "/dev/null").env("SSL_CERT_DIR", "/nonexistent");
    let server = Server::spawn(command, &data);
    let (hook, client) = (Hook::start("127.0.0.1:0"), server.client());
    for (name, url) in
        [("plain", format!("http://{}", hook.address)), ("secure", format!("https://{}", server.metrics))]
    {
        order(&["--data", &data.display().to_string()], &["webhook", "create", name, &url]);
        client.create_bucket(name);
        assert_eq!(configure(&client, name, name, "<Event>s3:ObjectCreated:*</Event>"), 200);
        client.put(&format!("/{name}/key"), b"bytes");
    }
    eventually("the http webhook has its event", || hook.events() == [pair("ObjectCreated:Put", "key")]);
    eventually("the log names the fix", || server.log().contains("Install the ca-certificates package"));
}
