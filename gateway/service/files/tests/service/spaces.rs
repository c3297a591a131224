//! Personal spaces, display names, and names that differ only in Unicode form.

use crate::support::{Service, kind, names, read, write};
use bytes::Bytes;
use futures::stream;
use holdfast_gateway_files::{
    ErrorKind, NewSpace, OnConflict, Placed, Placement, Result, Role, Space, WriteOptions,
    remove_empty_personal_space,
};
use holdfast_gateway_pipeline::upload::BoxError;
use holdfast_meta_raft_machine::{
    command::{Command, ConfigChange},
    records::Caps,
};
use serde_json::json;

const NFC: &str = "caf\u{e9}";
const NFD: &str = "cafe\u{301}";

/// Each space as `ID KIND DISPLAY-NAME`, with `visible` at the end if others can see it.
async fn listed(service: &Service, user: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for space in service.files.space_overview(&Service::caller(user)).await.expect("a list") {
        let is_visible = service.files.is_visible_to_others(&space.label).await.expect("an answer");
        let end = if is_visible { " visible" } else { "" };
        lines.push(format!("{} {} {}{end}", space.id, space.label.kind.name(), space.label.display_name));
    }
    lines
}

async fn run(service: &Service, command: Command) {
    service.files.gateway().engine.run(command).await.expect("the command is applied");
}

async fn put(space: &Space, path: &str, text: &'static str) -> Result<Placed> {
    let placement = Placement { on_conflict: OnConflict::Replace, create_parents: true, expected: None };
    let options = WriteOptions { length: Some(text.len() as u64), placement, ..WriteOptions::default() };
    let body = stream::iter([Ok::<_, BoxError>(Bytes::from_static(text.as_bytes()))]);
    space.write_file(path.as_bytes(), options, body).await
}

#[tokio::test]
async fn racing_requests_make_one_personal_space_under_a_free_name() {
    let service = Service::start().await;
    let taken = NewSpace::named("bob".to_owned());
    service.files.create_named_space(&Service::caller("alice"), taken, "").await.expect("a space");
    let lists = futures::future::join_all((0..4).map(|_| listed(&service, "bob"))).await;
    for list in lists {
        assert_eq!(list, ["bob-files personal bob-files"]);
    }
}

#[tokio::test]
async fn only_a_space_that_nobody_else_can_see_is_adopted() {
    let service = Service::start().await;
    let docs = service.docs().await;
    docs.share(b"", "bob", Role::Viewer).await.expect("a share");
    assert_eq!(listed(&service, "alice").await, ["alice personal alice", "docs private docs visible"]);

    let own = NewSpace::named("notes".to_owned());
    service.files.create_named_space(&Service::caller("bob"), own, "").await.expect("a space");
    assert_eq!(listed(&service, "bob").await, ["notes personal notes", "docs shared docs visible"]);
}

#[tokio::test]
async fn a_cap_is_respected_and_a_space_that_was_handed_over_is_not_personal() {
    let service = Service::start().await;
    let cap =
        |buckets| Command::SetCaps { owner: "bob".to_owned(), caps: Caps { buckets, ..Caps::default() } };
    run(&service, cap(Some(0))).await;
    assert!(listed(&service, "bob").await.is_empty());
    run(&service, cap(None)).await;
    assert_eq!(listed(&service, "bob").await, ["bob personal bob"]);

    let space = service.files.open(&Service::caller("bob"), "bob").await.expect("the space");
    let change = ConfigChange::Owner("alice".to_owned());
    run(&service, Command::ConfigureBucket { bucket: space.bucket().bucket.id, change }).await;
    assert_eq!(listed(&service, "alice").await, ["alice personal alice", "bob private bob"]);
    assert_eq!(listed(&service, "bob").await, ["bob-files personal bob-files"]);

    let alice = service.files.open(&Service::caller("alice"), "alice").await.expect("the space");
    write(&alice, "kept", "text").await.expect("a file");
    let meta = service.files.gateway().meta();
    for (user, left) in [("alice", 2), ("bob", 0)] {
        remove_empty_personal_space(meta, user).await;
        assert_eq!(meta.buckets(Some(user)).await.expect("the buckets").len(), left, "{user}");
    }
}

#[tokio::test]
async fn a_display_name_gives_a_bucket_name_and_only_the_owner_changes_it() {
    let service = Service::start().await;
    let alice = Service::caller("alice");
    for expected in ["marketing-team", "marketing-team-2"] {
        let name =
            service.files.create_named_space(&alice, NewSpace::named(String::new()), "Marketing Team").await;
        assert_eq!(name.expect("a space"), expected);
    }
    let space = service.files.open(&alice, "marketing-team").await.expect("the space");
    space.share(b"", "bob", Role::Editor).await.expect("a share");
    let guest = service.files.open(&Service::caller("bob"), "marketing-team").await.expect("the share");
    assert_eq!(kind(guest.set_display_name("Mine").await), ErrorKind::Denied);
    assert_eq!(listed(&service, "bob").await[1], "marketing-team shared Marketing Team visible");
    space.set_display_name("営業").await.expect("the owner renames it");
    assert_eq!(listed(&service, "bob").await[1], "marketing-team shared 営業 visible");
}

#[tokio::test]
async fn either_form_of_a_name_leads_to_one_file() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let stored = format!("{NFD}/{NFC}");
    let node = put(&docs, &stored, "first").await.expect("a file").entry.node;
    for path in [format!("{NFC}/{NFC}"), format!("{NFC}/{NFD}"), format!("{NFD}/{NFD}")] {
        let placed = put(&docs, &path, "next").await.expect("a version");
        assert_eq!((placed.entry.node, placed.path), (node, stored.clone().into_bytes()));
        assert!(docs.open_file(path.as_bytes(), None).await.is_ok(), "{path}");
        assert!(docs.list_versions(path.as_bytes()).await.expect("its versions").len() > 1);
    }
    assert_eq!(kind(docs.create_folder(NFC.as_bytes(), false).await), ErrorKind::Exists);
    assert_eq!(names(&docs, NFC).await, [NFC]);

    docs.move_to(NFD.as_bytes(), &docs, NFC.as_bytes(), Placement::default()).await.expect("a rename");
    assert_eq!(names(&docs, "").await, [NFC]);
    assert_eq!(docs.delete(&[format!("{NFD}/{NFD}").into_bytes()]).await.expect("a deletion").files, 1);
}

#[tokio::test]
async fn twins_stay_apart_and_a_deny_holds_for_every_spelling() {
    let service = Service::start().await;
    let docs = service.docs().await;
    for name in [NFC, NFD] {
        write(&docs, name, "twin").await.expect("an exact write");
    }
    put(&docs, NFD, "changed").await.expect("a version");
    for (name, text) in [(NFC, "twin"), (NFD, "changed")] {
        assert_eq!(read(&docs, name).await.expect("its content"), text);
    }

    write(&docs, &format!("d/{NFC}"), "secret").await.expect("a file");
    let resources = [format!("arn:aws:s3:::docs/d/{NFC}"), format!("arn:aws:s3:::docs/new/{NFC}")];
    let statement = json!({ "Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": resources });
    let policy = json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string();
    let change = ConfigChange::Document("policy".to_owned(), Some(policy));
    run(&service, Command::ConfigureBucket { bucket: docs.bucket().bucket.id, change }).await;
    let docs = docs.reopen().await.expect("the space");
    assert_eq!(kind(docs.open_file(format!("d/{NFD}").as_bytes(), None).await), ErrorKind::Denied);
    for folder in ["d", "new"] {
        assert_eq!(kind(put(&docs, &format!("{folder}/{NFD}"), "text").await), ErrorKind::Denied, "{folder}");
    }
    assert_eq!(kind(put(&docs, &"\u{e9}".repeat(128), "text").await), ErrorKind::Invalid);
}

#[tokio::test]
async fn changing_the_form_of_a_name_does_not_escape_a_deny() {
    let service = Service::start().await;
    let docs = service.docs().await;
    write(&docs, &format!("{NFC}/a"), "text").await.expect("a file");
    let resource = format!("arn:aws:s3:::docs/{NFC}/*");
    let statement =
        json!({ "Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": resource });
    let policy = json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string();
    let change = ConfigChange::Document("policy".to_owned(), Some(policy));
    run(&service, Command::ConfigureBucket { bucket: docs.bucket().bucket.id, change }).await;
    let docs = docs.reopen().await.expect("the space");
    let moved = docs.move_to(NFC.as_bytes(), &docs, NFD.as_bytes(), Placement::default()).await;
    assert_eq!(kind(moved), ErrorKind::Denied);
    assert_eq!(names(&docs, "").await, [NFC]);
}
