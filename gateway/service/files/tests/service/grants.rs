//! Shares, links and transfers never allow more than their issuer may do now.

use crate::support::{PEER, Service, kind, read, write};
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_files::{
    ErrorKind, LinkKind, LinkPolicyChange, LinkVisit, NewLink, Placement, Role, Space, WriteOptions,
};
use holdfast_gateway_identity::{
    change::{NewUser, create_user},
    groups, link_policy,
};
use holdfast_gateway_pipeline::upload::BoxError;
use holdfast_meta_raft_machine::command::{Command, ConfigChange};
use serde_json::json;

async fn open(service: &Service, user: &str, name: &str) -> holdfast_gateway_files::Result<Space> {
    service.files.open(&Service::caller(user), name).await
}

async fn configure(service: &Service, space: &Space, change: ConfigChange) {
    let command = Command::ConfigureBucket { bucket: space.bucket().bucket.id, change };
    service.files.gateway().engine.run(command).await.expect("the bucket is changed");
}

/// Sets a policy that denies one action in `docs`: to `user`, or to everybody.
async fn deny(service: &Service, space: &Space, action: &str, resource: &str, user: Option<&str>) {
    let mut statement = json!({ "Effect": "Deny", "Principal": "*", "Action": action, "Resource": format!("arn:aws:s3:::{resource}") });
    if let Some(user) = user {
        statement["Condition"] = json!({ "StringEquals": { "aws:username": user } });
    }
    let policy = json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string();
    configure(service, space, ConfigChange::Document("policy".to_owned(), Some(policy))).await;
}

/// `docs` as a space of a team with alice and carol, as alice opens it. Bob is no member.
async fn team_space(service: &Service) -> Space {
    let (docs, meta) = (service.docs().await, service.files.gateway().meta());
    create_user(meta, &NewUser { name: "carol".to_owned(), ..NewUser::default() }).await.expect("a user");
    groups::create(meta, "team").await.expect("a group");
    for user in ["alice", "carol"] {
        groups::add_member(meta, "team", user).await.expect("a member");
    }
    configure(service, &docs, ConfigChange::Owner(groups::subject("team"))).await;
    let docs = docs.reopen().await.expect("the team's space");
    for path in ["d/open", "d/secret"] {
        write(&docs, path, "text").await.expect("a file");
    }
    docs
}

async fn link(space: &Space, kind: LinkKind) -> [u8; 16] {
    let created = space.create_link(NewLink { path: "d/".into(), kind, ..NewLink::default() }).await;
    let url = created.expect("a link").url;
    let secret = BASE64_URL_SAFE_NO_PAD.decode(url.rsplit('/').next().expect("a secret"));
    secret.expect("base64").try_into().expect("16 bytes")
}

async fn visit(service: &Service, secret: &[u8; 16]) -> Option<LinkVisit> {
    service.files.visit_link("docs", secret, PEER, unix_ms()).await.expect("an answer")
}

fn body(mebibytes: usize) -> stream::BoxStream<'static, Result<Bytes, BoxError>> {
    stream::repeat(Bytes::from(vec![7; 1 << 20])).take(mebibytes).map(Ok).boxed()
}

#[tokio::test]
async fn a_share_keeps_its_number_until_access_is_interrupted() {
    let service = Service::start().await;
    let docs = service.docs().await;
    write(&docs, "d/file", "text").await.expect("a file");
    let grants = async |name: &str| {
        // The numbers are times in milliseconds.
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
        open(&service, "bob", name).await.expect("the share opens").grants()
    };
    docs.share(b"d", "bob", Role::Viewer).await.expect("a share");
    let first = grants("docs/d").await;
    assert_eq!(first.len(), 1);
    assert!(docs.reopen().await.expect("the owner's space").grants().is_empty());

    docs.share(b"d", "bob", Role::Editor).await.expect("a promotion");
    docs.adopt_share(b"d", "bob").await.expect("an adoption");
    docs.delete(&[b"d".to_vec()]).await.expect("the share is suspended");
    let item = docs.list_trash_items(b"").await.expect("the trash").items.remove(0);
    docs.restore_item(item.node, &item.location).await.expect("a restore");
    assert_eq!(grants("docs/d").await, first);

    docs.share(b"", "bob", Role::Viewer).await.expect("a second share");
    let both = grants("docs/d").await;
    assert!(both.len() == 2 && both.contains(&first[0]), "{both:?}");
    docs.unshare(b"", "bob").await.expect("the second share ends");

    docs.share(b"d", "bob", Role::Viewer).await.expect("a demotion");
    let demoted = grants("docs/d").await;
    assert_ne!(demoted, first);
    docs.unshare(b"d", "bob").await.expect("the share ends");
    docs.share(b"d", "bob", Role::Viewer).await.expect("a new share");
    assert_ne!(grants("docs/d").await, demoted);
}

#[tokio::test]
async fn a_share_is_bounded_by_its_issuer_and_can_be_adopted_and_declined() {
    let service = Service::start().await;
    let docs = team_space(&service).await;
    assert_eq!(kind(docs.share(b"d", "alice", Role::Editor).await), ErrorKind::Invalid);
    docs.share(b"d", "bob", Role::Editor).await.expect("a folder share");
    docs.share_entry(b"d/secret", "bob", Role::Editor).await.expect("a file share");
    let bob = Service::caller("bob");
    let listed = service.files.space_overview(&bob).await.expect("bob's spaces");
    let file = &listed.iter().find(|space| space.is_file).expect("the shared file").id;

    deny(&service, &docs, "s3:*", "docs/d/secret", Some("alice")).await;
    for name in ["docs/d", file.as_str()] {
        let guest = open(&service, "bob", name).await.expect("the share opens");
        assert_eq!(kind(read(&guest, "secret").await), ErrorKind::Denied, "{name}");
        assert_eq!(kind(write(&guest, "secret", "new").await), ErrorKind::Denied, "{name}");
    }
    let guest = open(&service, "bob", "docs/d").await.expect("the share opens");
    read(&guest, "open").await.expect("other files stay readable");
    let refusal = write(&guest, "secret", "new").await.expect_err("it is denied").to_string();
    assert!(refusal.contains("a policy denies") && !refusal.contains("editor role"), "{refusal}");

    let secret = link(&docs, LinkKind::Download).await;
    let begun = visit(&service, &secret).await.expect("the link works");
    let carol = open(&service, "carol", "docs").await.expect("the team's space");
    carol.share(b"", "group:team", Role::Viewer).await.expect("a share");
    groups::remove_member(service.files.gateway().meta(), "team", "alice").await.expect("alice leaves");
    assert!(visit(&service, &secret).await.is_none() && begun.archive(b"").await.is_err());
    let listed = service.files.space_overview(&bob).await.expect("bob's spaces");
    assert_eq!(Vec::from_iter(listed.iter().map(|space| space.id.as_str())), ["bob"]);
    for name in ["docs/d", file.as_str()] {
        assert_eq!(kind(open(&service, "bob", name).await), ErrorKind::NotFound, "{name}");
    }
    let shares = carol.list_shares().await.expect("the shares");
    let suspended = shares.iter().filter(|share| share.suspended).map(|share| share.issuer.as_str());
    assert_eq!(Vec::from_iter(suspended), ["alice", "alice"]);

    for (path, name) in [("d", "docs/d"), ("d/secret", file.as_str())] {
        carol.adopt_share(path.as_bytes(), "bob").await.expect("carol adopts it");
        let guest = open(&service, "bob", name).await.expect("the share is back");
        read(&guest, "secret").await.expect("carol may read it");
        guest.decline_share(b"").await.expect("bob declines it");
        assert_eq!(kind(guest.reopen().await), ErrorKind::NotFound, "{name}");
        assert_eq!(kind(carol.adopt_share(path.as_bytes(), "bob").await), ErrorKind::NotFound);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_still_follows_the_issuer_of_a_suspended_share() {
    let service = Service::start().await;
    team_space(&service).await.share(b"d", "bob", Role::Editor).await.expect("alice's share");
    let carol = open(&service, "carol", "docs").await.expect("the team's space");
    carol.share(b"", "bob", Role::Viewer).await.expect("carol's share");
    let editor = open(&service, "bob", "docs/d").await.expect("the share opens");
    let watch = editor.watch().await;

    groups::remove_member(service.files.gateway().meta(), "team", "alice").await.expect("alice leaves");
    let viewer = editor.reopen().await.expect("carol's share is left");
    assert!(viewer.is_read_only() && watch.covers(&viewer));
}

/// The names of the operations that are refused in `docs/d`.
async fn refused(service: &Service, download: &[u8; 16], upload: &[u8; 16]) -> Vec<&'static str> {
    let (download, upload) =
        (visit(service, download).await.expect("a link"), visit(service, upload).await.expect("a link"));
    let mut results = vec![
        ("link page", download.list(b"", b"", 10).await.expect("an answer").is_some()),
        ("link file", download.file(b"open").await.expect("an answer").is_some()),
        ("link upload", upload.upload("sent", None, body(0)).await.is_ok()),
    ];
    match open(service, "bob", "docs/d").await {
        Ok(space) => results.extend([
            ("read", space.open_file(b"open", None).await.is_ok()),
            ("write", write(&space, "sent", "text").await.is_ok()),
            ("search", space.search("open", b"").await.is_ok()),
            ("trash", space.list_trash(Vec::new()).await.is_ok()),
            ("versions", space.list_versions(b"open").await.is_ok()),
            ("activity", space.activity(None).await.is_ok()),
        ]),
        Err(_) => results.push(("open", false)),
    }
    results.into_iter().filter(|(_, works)| !works).map(|(name, _)| name).collect()
}

#[tokio::test]
async fn a_deny_holds_in_every_operation_that_needs_its_action() {
    let service = Service::start().await;
    let docs = team_space(&service).await;
    docs.share(b"d", "bob", Role::Editor).await.expect("a share");
    let (download, upload) = (link(&docs, LinkKind::Download).await, link(&docs, LinkKind::Upload).await);
    let table: [(&str, &str, &[&str]); 5] = [
        ("s3:GetBucketTagging", "docs", &[]),
        ("s3:ListBucket", "docs", &["link page", "link upload", "open"]),
        ("s3:ListBucketVersions", "docs", &["trash", "versions", "activity"]),
        ("s3:GetObject", "docs/d/open", &["link file", "read", "versions"]),
        ("s3:PutObject", "docs/d/sent*", &["link upload", "write"]),
    ];
    for (action, resource, expected) in table {
        // A Deny for the issuer alone must hold for her guest too.
        for user in [None, Some("alice")] {
            deny(&service, &docs, action, resource, user).await;
            assert_eq!(refused(&service, &download, &upload).await, expected, "{action} for {user:?}");
        }
    }
}

#[tokio::test]
async fn existing_and_new_links_obey_the_link_policy() {
    let service = Service::start().await;
    let (docs, meta) = (service.docs().await, service.files.gateway().meta());
    write(&docs, "d/a", "text").await.expect("a file");
    let (secret, keep) = (link(&docs, LinkKind::Download).await, LinkPolicyChange::default());

    docs.change_link_policy(LinkPolicyChange { max_lifetime_seconds: Some(3600), ..keep })
        .await
        .expect("a limit");
    let until = visit(&service, &secret).await.expect("the link works").link.until_ms;
    assert!(until.is_some_and(|until| until <= unix_ms() + 3_600_000), "{until:?}");
    let docs = docs.reopen().await.expect("the space");
    let late = NewLink { until_ms: Some(unix_ms() + 7_200_000), ..NewLink::default() };
    assert_eq!(kind(docs.create_link(late).await), ErrorKind::Invalid);

    for (change, refusal) in [
        (LinkPolicyChange { require_password: Some(true), ..keep }, ErrorKind::Invalid),
        (LinkPolicyChange { enabled: Some(false), require_password: Some(false), ..keep }, ErrorKind::Denied),
    ] {
        link_policy::change_cluster(meta, change, unix_ms()).await.expect("the policy changes");
        assert!(visit(&service, &secret).await.is_none());
        let docs = docs.reopen().await.expect("the space");
        assert_eq!(kind(docs.create_link(NewLink::default()).await), refusal);
    }
}

#[tokio::test]
async fn transfers_end_with_the_share() {
    let service = Service::start().await;
    let docs = service.docs().await;
    docs.write_file(b"0", WriteOptions::default(), body(3)).await.expect("a file");
    write(&docs, "d/0", "text").await.expect("a folder");
    for number in 1..=10 {
        docs.copy_to(b"0", &docs, format!("d/{number}").as_bytes(), Placement::default())
            .await
            .expect("a copy");
    }
    docs.share(b"d", "bob", Role::Editor).await.expect("a share");
    let guest = open(&service, "bob", "docs/d").await.expect("the share opens");
    let mut items = guest.archive(b"", Vec::new()).await.expect("an archive");
    let mut next = items.next().await;
    docs.unshare(b"d", "bob").await.expect("the share ends");

    let mut received = 0;
    'archive: while let Ok(item) = next.expect("the archive does not reach its end") {
        let file = item.file.expect("a file");
        let mut content = file.read(0..file.version.bytes).await.expect("its content");
        loop {
            match content.try_next().await {
                Ok(Some(piece)) => received += piece.len(),
                Ok(None) => break,
                Err(_) => break 'archive,
            }
        }
        next = items.next().await;
    }
    assert!(received <= 16 << 20, "{received}");

    let late = guest.write_file(b"late", WriteOptions::default(), body(1)).await;
    assert_eq!(kind(late), ErrorKind::NotFound);
}
