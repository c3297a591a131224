//! RenameObject.

use crate::{
    append::{said, user_with},
    common::{Client, Server, devices::World, eventually, is_unharmed, noise, with_secret},
    notifications::{self, told},
    replication::{configure, keep_versions, remember, versions},
};
use serde_json::{Value, json};
use std::{fs, os::unix::fs::MetadataExt};

fn head(client: &Client, path: &str, name: &str) -> String {
    client.request("HEAD", path, &[], b"").headers[name].clone()
}

#[test]
fn a_history_moves_to_a_free_key_and_stays_if_the_key_is_taken() {
    let (_dir, server) = with_secret();
    let client = server.client();
    keep_versions(&client, "docs");
    let first = client.with_headers("PUT", "/docs/in/a b+\u{e9}", &[], b"first");
    let (content, attributes) = (noise(1, 300_000), [("x-amz-meta-by", "till"), ("x-amz-tagging", "a=b")]);
    let etag =
        client.with_headers("PUT", "/docs/in/a b+\u{e9}", &attributes, &content).headers["etag"].clone();
    // A move needs no quota.
    server.order(&["quota", "bucket", "docs", "--size", "400kB"]);
    assert_eq!(said(&client.rename("in/a%20b%2B%C3%A9", "/docs/in/b", &[])), "200");
    assert_eq!((client.list("docs", ""), versions(&client, "docs")), (vec!["in/b".to_owned()], (2, 0)));
    let version = [("versionId", first.headers["x-amz-version-id"].as_str())];
    assert_eq!(client.request("GET", "/docs/in/b", &version, b"").text(), "first");

    client.put("/docs/taken", b"earlier");
    assert!(client.rename("/docs/in/b", "/docs/taken", &[]).text().contains("uota"));
    server.order(&["quota", "bucket", "docs", "--size", "1MB"]);
    assert_eq!(said(&client.rename("/docs/in/b", "/docs/taken", &[])), "200");
    assert_eq!((client.list("docs", ""), versions(&client, "docs")), (vec!["taken".to_owned()], (4, 1)));
    assert!(client.get("/docs/taken") == content);
    let kept =
        ["etag", "x-amz-meta-by", "x-amz-tagging-count"].map(|name| head(&client, "/docs/taken", name));
    assert_eq!(kept, [&etag, "till", "1"]);
    assert_eq!(said(&client.rename("in/b", "/docs/again", &[])), "404 NoSuchKey");
}

#[test]
fn an_objects_age_starts_again_under_a_rule_that_expires_it_sooner() {
    let (_dir, server) = with_secret();
    let client = server.client();
    let rule = "<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter><Prefix>bin/</Prefix></Filter>\
                <Expiration><Days>5</Days></Expiration></Rule></LifecycleConfiguration>";
    assert_eq!(said(&client.request("PUT", "/box", &[("lifecycle", "")], rule.as_bytes())), "200");
    let time_of = |key: &str| client.request("GET", "/box", &[("prefix", key)], b"").elements("LastModified");
    let written = time_of("secret");
    eventually("the clock has moved on", || {
        client.put("/box/later", b"");
        time_of("later") > written
    });
    assert_eq!(said(&client.rename("secret", "/box/kept/a", &[])), "200");
    assert_eq!(time_of("kept/a"), written);
    assert_eq!(said(&client.rename("kept/a", "/box/bin/a", &[])), "200");
    assert!(time_of("bin/a") > written);
}

#[test]
fn a_refused_rename_changes_nothing() {
    let (_dir, server) = with_secret();
    let client = server.client();
    let etag = head(&client, "/box/secret", "etag");
    let (past, written) = ("Sat, 01 Jan 2000 00:00:00 GMT", head(&client, "/box/secret", "last-modified"));
    for (source, path, headers, status) in [
        ("secret", "/box/new", vec![("x-amz-rename-source-if-match", "\"0123\"")], 412),
        ("secret", "/box/new", vec![("x-amz-rename-source-if-none-match", etag.as_str())], 412),
        ("secret", "/box/new", vec![("x-amz-rename-source-if-unmodified-since", past)], 412),
        ("secret", "/box/new", vec![("x-amz-rename-source-if-modified-since", written.as_str())], 412),
        ("secret", "/box/new", vec![("if-match", etag.as_str())], 412),
        ("secret", "/box/new", vec![("x-amz-meta-by", "me")], 400),
        ("secret", "/box/secret", vec![], 400),
        ("secret", "/box/folder/", vec![], 400),
        ("/other/secret", "/box/new", vec![], 404),
        ("%FF", "/box/new", vec![], 400),
        ("missing", "/box/secret", vec![], 404),
    ] {
        assert_eq!(client.rename(source, path, &headers).status, status, "{source} {path} {headers:?}");
    }
    is_unharmed(&server);
    client.put("/box//secret", b"another");
    assert_eq!(said(&client.rename("/secret", "/box/new", &[])), "400 InvalidArgument");
    client.with_headers("PUT", "/vault", &[("x-amz-bucket-object-lock-enabled", "true")], b"");
    client.put("/vault/record", b"record");
    assert!(client.rename("record", "/vault/moved", &[]).text().contains("Object Lock"));
    assert_eq!(client.list("vault", ""), ["record"]);
}

#[test]
fn a_retry_with_the_token_does_not_rename_again_after_a_kill() {
    let (dir, server) = with_secret();
    let token = [("x-amz-client-token", "one")];
    assert_eq!(said(&server.client().rename("secret", "/box/moved", &token)), "200");
    server.client().put("/box/secret", b"newer");
    server.kill();
    let server = Server::start(&dir.path().join("data"), &[]);
    let client = server.client();
    assert_eq!(said(&client.rename("secret", "/box/moved", &token)), "200");
    assert_eq!(said(&client.rename("secret", "/box/other", &token)), "400 IdempotencyParameterMismatch");
    assert_eq!([client.get("/box/secret"), client.get("/box/moved")], [&b"newer"[..], b"secret"]);
}

#[test]
fn a_rename_needs_the_rights_of_a_copy_and_a_deletion_and_opens_no_history() {
    let (dir, server) = with_secret();
    let rule = |effect: &str, action: &str, prefix: &str| json!({"Effect": effect, "Action": action, "Resource": format!("arn:aws:s3:::box/{prefix}*")});
    let denied = [("s3:GetObject", "unread/"), ("s3:DeleteObject", "kept/")];
    let mut rules = vec![rule("Allow", "s3:*", ""), rule("Deny", "s3:PutObject", "closed/")];
    rules.extend(denied.map(|(action, prefix)| rule("Deny", action, prefix)));
    let when = |mut rule: Value, key: &str, value: &str| {
        rule["Condition"] = json!({"StringEquals": {key: value}});
        rule
    };
    rules.push(rule("Deny", "s3:DeleteObjectVersion", "audit/"));
    rules.push(when(rule("Deny", "s3:GetObjectVersion", "staff/"), "s3:ExistingObjectTag/class", "secret"));
    rules.push(when(rule("Deny", "s3:PutObject", "private/"), "s3:x-amz-acl", "public-read"));
    let worker = user_with(&server, &dir.path().join("data"), &rules);
    for (_, prefix) in denied {
        server.client().put(&format!("/box/{prefix}a"), b"a");
        assert_eq!(
            said(&worker.rename(&format!("{prefix}a"), "/box/mine", &[])),
            "403 AccessDenied",
            "{prefix}"
        );
    }
    assert_eq!(said(&worker.rename("secret", "/box/closed/a", &[])), "403 AccessDenied");
    assert_eq!(said(&worker.rename("secret", "/box/mine", &[])), "200");

    let owner = server.client();
    owner.request("DELETE", "/box", &[("ownershipControls", "")], b"");
    assert_eq!(said(&worker.with_headers("PUT", "/box/open", &[("x-amz-acl", "public-read")], b"a")), "200");
    assert_eq!(said(&worker.rename("open", "/box/private/a", &[])), "403 AccessDenied");

    keep_versions(&owner, "box");
    let versions_of =
        |key: &str| owner.request("GET", "/box", &[("prefix", key), ("versions", "")], b"").elements("Size");
    // Another user's own policy may open or erase versions at the new key, so equal rules for both keys are not enough.
    for (from, to, stays) in [
        ("audit/a", "out/a", true),
        ("staff/a", "out/b", true),
        ("audit/b", "audit/c", true),
        ("staff/b", "staff/c", true),
        ("free/a", "out/c", true),
        ("free/b", "free/c", false),
    ] {
        owner.with_headers("PUT", &format!("/box/{from}"), &[("x-amz-tagging", "class=secret")], b"draft");
        owner.put(&format!("/box/{from}"), b"text");
        assert_eq!(said(&worker.rename(from, &format!("/box/{to}"), &[])), "200");
        let expected = if stays { [&["4", "5"][..], &["4"]] } else { [&[][..], &["4", "5"]] };
        assert_eq!([versions_of(from), versions_of(to)], expected, "{from}");
    }
}

#[test]
fn events_and_replicas_follow_appends_and_renames() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (_server, hook, client) = told(dir.path(), &[]);
    let far = Server::start(&dir.path().join("far"), &[]);
    [&client, &far.client()].into_iter().for_each(|client| keep_versions(client, "news"));
    remember(&dir.path().join("data"), "far", &far, &[]);
    assert_eq!(configure(&client, "news", "arn:aws:s3:far::news", "", "").status, 200);
    let events = "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>";
    assert_eq!(notifications::configure(&client, "news", "hook", events), 200);
    let has_only = |key: &str, content: &[u8]| {
        eventually(&format!("the replica has only {key}"), || {
            far.client().list("news", "") == [key] && far.client().get(&format!("/news/{key}")) == content
        });
    };
    client.put("/news/a", b"one");
    has_only("a", b"one");
    client.append("/news/a", 3, &[], b"two");
    has_only("a", b"onetwo");
    client.rename("a", "/news/b", &[]);
    has_only("b", b"onetwo");
    client.put("/news/c", b"three");
    client.rename("c", "/news/b", &[]);
    has_only("b", b"three");
    eventually("the events came", || hook.events().len() >= 7);
    let of = |key: &str| {
        Vec::from_iter(hook.events().into_iter().filter(|event| event.1 == key).map(|event| event.0))
    };
    assert_eq!(of("a")[..2], ["ObjectCreated:Put"; 2]);
    assert_eq!(of("b"), ["ObjectCreated:Copy"; 2]);
    assert!(of("a")[2].starts_with("ObjectRemoved:") && of("c")[1].starts_with("ObjectRemoved:"));
}

#[test]
fn a_synced_folder_renames_its_copy() {
    let world = World::new();
    let [laptop] = world.devices(["laptop"]);
    laptop.write("in/plan", "text");
    laptop.wait();
    let inode = |path: &str| fs::metadata(laptop.path(path)).expect("the file").ino();
    let before = inode("in/plan");
    assert_eq!(said(&world.client().rename("in/plan", "/docs/out/plan", &[])), "200");
    eventually("the file has moved", || laptop.has("out/plan") && !laptop.has("in/plan"));
    assert_eq!((inode("out/plan"), laptop.read("out/plan").as_str()), (before, "text"));
}
