//! Checksums, and uploads in chunks that the client names.

use crate::support::{Service, kind, names, write};
use bytes::Bytes;
use futures::{Stream, TryStreamExt, future::join_all, stream};
use holdfast_gateway_files::{
    Change, Checksum, ChunkedUpload, ErrorKind, NewSpace, NewUpload, OnConflict, Placement, Properties,
    Result, Role, Space, WriteOptions,
};
use holdfast_gateway_identity::groups;
use holdfast_gateway_pipeline::upload::BoxError;
use holdfast_meta_raft_machine::command::Command;

const TEXT: &str = "hello world";
const SHA1: &str = "SHA1:2aae6c35c94fcfb415dbe95f408b9ce91ee846ed";
const REPLACE: Placement =
    Placement { on_conflict: OnConflict::Replace, create_parents: false, expected: None };

fn body(text: &str) -> impl Stream<Item = Result<Bytes, BoxError>> + Send + Unpin + use<> {
    stream::iter([Ok(Bytes::from(text.to_owned()))])
}

fn checked() -> WriteOptions {
    WriteOptions { placement: REPLACE, checksum: Checksum::parse(SHA1), ..WriteOptions::default() }
}

async fn content(space: &Space, path: &str) -> String {
    let file = space.open_file(path.as_bytes(), None).await.expect("the file");
    let pieces: Vec<Bytes> =
        file.read(0..u64::MAX).await.expect("a stream").try_collect().await.expect("bytes");
    String::from_utf8(pieces.concat()).expect("text")
}

async fn checksum_of(space: &Space, path: &str) -> Option<String> {
    let entry = space.stat(path.as_bytes()).await.expect("an answer").expect("the entry");
    entry.file.expect("a file").properties.checksum.map(|checksum| checksum.to_string())
}

async fn new_space(service: &Service, name: &str, encrypted: bool) -> Space {
    let (alice, new) = (Service::caller("alice"), NewSpace { encrypted, ..NewSpace::named(name.to_owned()) });
    service.files.create_named_space(&alice, new, "").await.expect("the space is created");
    service.files.open(&alice, name).await.expect("the space opens")
}

async fn send(upload: &ChunkedUpload, name: &str, text: &str) -> Result<()> {
    upload.write_chunk(name, Some(text.len() as u64), body(text)).await
}

/// An upload of `user` that holds [`TEXT`].
async fn staged(service: &Service, user: &str, space: &Space, name: &str) -> ChunkedUpload {
    space.start_chunked_upload(name, None, None).await.expect("the upload starts");
    let upload = service.files.open_chunked_upload(&Service::caller(user), name).await.expect("the upload");
    send(&upload, "2", " world").await.expect("a chunk");
    send(&upload, "1", "hello").await.expect("a chunk");
    upload
}

#[tokio::test]
async fn an_upload_follows_its_folder() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let make = || docs.apply(vec![Change::MakeDirectory { path: "client/".into() }]);
    let node = make().await.expect("a folder")[0].node;
    let file = NewUpload { bytes: TEXT.len() as u64, mtime_ns: None, on_conflict: OnConflict::KeepBoth };
    let upload = docs.start_upload(b"client/offer", file).await.expect("an upload");
    upload.write_piece(1, None, body(TEXT)).await.expect("a piece");
    docs.apply(vec![Change::Move { node, from: "client/".into(), to: "acme/".into() }])
        .await
        .expect("a move");
    make().await.expect("another folder of that name");
    upload.complete().await.expect("the file");
    assert_eq!(content(&docs, "acme/offer").await, TEXT);
    assert!(docs.stat(b"client/offer").await.expect("an answer").is_none());
}

#[tokio::test]
async fn a_checksum_is_verified_and_stays_only_with_its_plain_content() {
    let service = Service::start().await;
    let (docs, vault) = (service.docs().await, new_space(&service, "vault", true).await);
    assert_eq!(kind(docs.write_file(b"a", checked(), body("hello w0rld")).await), ErrorKind::Malformed);
    assert!(names(&docs, "").await.is_empty());

    let entry = docs.write_file(b"a", checked(), body(TEXT)).await.expect("a file").entry;
    let (path, on) = (b"a".to_vec(), (entry.node, entry.file.expect("a file").version));
    let properties = Properties { executable: true, ..Properties::default() };
    docs.apply(vec![Change::SetProperties { path: path.clone(), on, properties }]).await.expect("a mode");
    docs.apply(vec![Change::SetFileTime { path, on, mtime_ns: 7 }]).await.expect("a time");
    docs.copy_to(b"a", &docs, b"copy", REPLACE).await.expect("a copy");
    docs.copy_to(b"a", &vault, b"copy", REPLACE).await.expect("an encrypted copy");
    vault.write_file(b"a", checked(), body(TEXT)).await.expect("an encrypted file");
    for path in ["a", "copy"] {
        assert_eq!(checksum_of(&docs, path).await.as_deref(), Some(SHA1));
        assert_eq!(checksum_of(&vault, path).await, None);
    }

    let unchecked = WriteOptions { checksum: None, ..checked() };
    docs.write_file(b"a", unchecked, body("other")).await.expect("a new version");
    write(&docs, "copy.tmp", "other").await.expect("a temporary file");
    docs.move_to(b"copy.tmp", &docs, b"copy", REPLACE).await.expect("a save");
    for path in ["a", "copy"] {
        assert_eq!(checksum_of(&docs, path).await, None);
    }
}

#[tokio::test]
async fn chunks_arrive_in_parallel_and_a_gap_or_a_wrong_length_is_refused() {
    let service = Service::start().await;
    let (docs, alice) = (service.docs().await, Service::caller("alice"));
    docs.start_chunked_upload("u", Some(b"f".as_slice()), Some(11)).await.expect("the upload starts");
    assert_eq!(kind(docs.start_chunked_upload("u", None, None).await), ErrorKind::Exists);
    assert_eq!(
        kind(service.files.open_chunked_upload(&Service::caller("bob"), "u").await),
        ErrorKind::NotFound
    );
    let upload = service.files.open_chunked_upload(&alice, "u").await.expect("the upload");
    let numbers: Vec<String> = (1..=TEXT.len()).map(|number| number.to_string()).collect();
    let sends = numbers.iter().enumerate().rev().map(|(at, name)| send(&upload, name, &TEXT[at..=at]));
    assert!(join_all(sends).await.iter().all(|sent| sent.is_ok()));
    let chunks = upload.chunks().await.expect("the chunks");
    assert_eq!(Vec::from_iter(chunks.into_iter().map(|chunk| chunk.name)), numbers);
    assert_eq!(kind(send(&upload, "last", "x").await), ErrorKind::Invalid);

    // The web API must not complete it as an upload in pieces.
    let listed = docs.unfinished_uploads(None).await.expect("the uploads").remove(0);
    assert_eq!((listed.path.as_slice(), listed.bytes), (b"f".as_slice(), 11));
    assert_eq!(kind(service.files.open_upload(&alice, &listed.id).await), ErrorKind::NotFound);

    upload.delete_chunk("5").await.expect("the chunk is deleted");
    assert_eq!(kind(upload.delete_chunk("5").await), ErrorKind::NotFound);
    assert_eq!(kind(upload.finish(&docs, b"f", checked()).await), ErrorKind::Conflict);
    send(&upload, "5", "oo").await.expect("a wrong chunk");
    let options = WriteOptions { length: Some(11), ..checked() };
    assert_eq!(kind(upload.finish(&docs, b"f", options).await), ErrorKind::Conflict);
    upload.write_chunk("5", None, body("o")).await.expect("the chunk is replaced");
    upload.finish(&docs, b"f", options).await.expect("the file");
    assert_eq!(checksum_of(&docs, "f").await.as_deref(), Some(SHA1));

    let repeated = upload.finish(&docs, b"f", WriteOptions { checksum: None, ..checked() }).await;
    assert_eq!(kind(repeated), ErrorKind::NotFound);
    assert_eq!(kind(service.files.open_chunked_upload(&alice, "u").await), ErrorKind::NotFound);
    assert_eq!(content(&docs, "f").await, TEXT);
    assert!(docs.unfinished_uploads(None).await.expect("the uploads").is_empty());
}

#[tokio::test]
async fn a_wrong_checksum_saves_nothing_and_ends_the_upload() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let upload = staged(&service, "alice", &docs, "u").await;
    send(&upload, "1", "jello").await.expect("a chunk");
    assert_eq!(kind(upload.finish(&docs, b"f", checked()).await), ErrorKind::Malformed);
    assert!(names(&docs, "").await.is_empty());
    assert!(docs.unfinished_uploads(None).await.expect("the uploads").is_empty());
}

#[tokio::test]
async fn an_upload_takes_its_destinations_encryption_and_needs_the_quota_once() {
    let service = Service::start().await;
    let (docs, other) = (service.docs().await, new_space(&service, "other", false).await);
    let vault = new_space(&service, "vault", true).await;
    let routes =
        [(&docs, &docs, false), (&docs, &other, false), (&docs, &vault, true), (&vault, &docs, false)];
    for (count, (from, to, is_encrypted)) in (1_u64..).zip(routes) {
        let quota = Command::SetQuota { owner: "alice".to_owned(), bytes: Some(count * 11) };
        service.files.gateway().engine.run(quota).await.expect("a quota");
        let (upload, path) = (staged(&service, "alice", from, "u").await, count.to_string());
        assert_eq!(kind(send(&upload, "3", "!").await), ErrorKind::Quota);
        send(&upload, "1", "hello").await.expect("a chunk that is sent again needs no room");
        upload.finish(to, path.as_bytes(), checked()).await.expect("the file");
        assert_eq!(content(to, &path).await, TEXT);
        assert_eq!(to.open_file(path.as_bytes(), None).await.expect("the file").is_encrypted(), is_encrypted);
        assert!(from.unfinished_uploads(None).await.expect("the uploads").is_empty());
    }
}

#[tokio::test]
async fn a_former_editors_upload_is_cancelled() {
    let service = Service::start().await;
    let (docs, bob) = (service.docs().await, Service::caller("bob"));
    docs.share(b"", "bob", Role::Editor).await.expect("a share");
    let shared = service.files.open(&bob, "docs").await.expect("the share");
    let upload = staged(&service, "bob", &shared, "u").await;
    docs.share(b"", "bob", Role::Viewer).await.expect("a read-only share");
    assert_eq!(kind(upload.finish(&shared, b"f", checked()).await), ErrorKind::NotFound);
    assert!(names(&docs, "").await.is_empty());
    assert!(docs.unfinished_uploads(None).await.expect("the uploads").is_empty());
}

#[tokio::test]
async fn an_upload_cannot_finish_after_its_user_has_left_the_editors_group() {
    let service = Service::start().await;
    let (docs, meta) = (service.docs().await, service.files.gateway().meta());
    groups::create(meta, "staff").await.expect("a group");
    groups::add_member(meta, "staff", "bob").await.expect("a member");
    let docs = docs.reopen().await.expect("the space");
    for (guest, role) in [("bob", Role::Viewer), ("group:staff", Role::Editor)] {
        docs.share(b"", guest, role).await.expect("a share");
    }
    let shared = service.files.open(&Service::caller("bob"), "docs").await.expect("the share");
    let upload = staged(&service, "bob", &shared, "u").await;
    groups::remove_member(meta, "staff", "bob").await.expect("bob leaves");
    assert_eq!(kind(upload.finish(&shared, b"f", checked()).await), ErrorKind::Denied);
    assert!(names(&docs, "").await.is_empty());
}

#[tokio::test]
async fn abandoned_and_cancelled_uploads_never_block_a_new_one() {
    let service = Service::start().await;
    let (docs, alice) = (service.docs().await, Service::caller("alice"));
    for number in 0..=64 {
        docs.start_chunked_upload(&format!("{number:02}"), None, None).await.expect("the upload starts");
    }
    assert_eq!(kind(service.files.open_chunked_upload(&alice, "00").await), ErrorKind::NotFound);
    let listed = docs.unfinished_uploads(None).await.expect("the uploads");
    assert_eq!(listed.len(), 64);
    service.files.cancel_upload(&alice, &listed[0].id).await.expect("it is cancelled");
    assert_eq!(kind(service.files.open_chunked_upload(&alice, "01").await), ErrorKind::NotFound);
    docs.start_chunked_upload("01", None, None).await.expect("the name is free again");
}
