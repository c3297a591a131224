//! Reads and changes reach the file log, and refused changes do not.

use crate::support::{Service, write};
use holdfast_gateway_files::Change;
use holdfast_meta_raft_machine::{ask::FileLogEntries, file_log::FileLogFilter};
use std::sync::atomic::{AtomicUsize, Ordering};

#[tokio::test]
async fn the_life_of_a_file_is_logged() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let (node, _) = write(&docs, "a", "text").await.expect("a write");
    let file = docs.open_file(b"a", None).await.expect("the file opens");
    for range in [0..2, 2..4] {
        drop(file.read(range).await.expect("a read"));
    }
    docs.version_to_read(b"a", None).await.expect("a version");
    docs.apply(vec![Change::Move { node, from: b"a".to_vec(), to: b"b".to_vec() }]).await.expect("a move");
    assert!(docs.apply(vec![Change::MakeDirectory { path: b"b/".to_vec() }]).await.is_err());
    docs.delete(&[b"b".to_vec()]).await.expect("a deletion");
    docs.restore_version(b"b", None).await.expect("a restore");
    docs.delete(&[b"b".to_vec()]).await.expect("a deletion");
    docs.empty_trash(Vec::new()).await.expect("a purge");

    let forwarded = AtomicUsize::new(0);
    service
        .files
        .flush_log(|_, batch| {
            forwarded.fetch_add(batch.events.len(), Ordering::Relaxed);
        })
        .await;
    let filter = FileLogFilter { user: Some("alice".to_owned()), ..FileLogFilter::default() };
    let question = FileLogEntries { filter, before: None, limit: 100 };
    let page = service.files.gateway().meta().ask(question).await.expect("a page");
    let mut logged = Vec::new();
    for (origin, event) in page.entries.iter().rev() {
        assert_eq!((&*origin.bucket, &*origin.source, event.confirmed), ("docs", "127.0.0.1", true));
        logged.push(format!("{} {}", event.action.name(), String::from_utf8_lossy(&event.key)));
    }
    assert_eq!(logged, ["write a", "read a", "move a", "delete b", "restore b", "delete b", "purge b"]);
    assert_eq!(forwarded.into_inner(), logged.len());
}

#[tokio::test]
async fn an_abandoned_change_is_logged_as_unconfirmed() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let change =
        docs.authorize_change(Change::MakeDirectory { path: b"d/".to_vec() }).await.expect("a change");
    drop(docs.pending_events(&docs.batch(vec![change.into()]).await.expect("a command")));
    service.files.flush_log(|_, _| ()).await;
    let question = FileLogEntries { filter: FileLogFilter::default(), before: None, limit: 100 };
    let page = service.files.gateway().meta().ask(question).await.expect("a page");
    assert_eq!(Vec::from_iter(page.entries.iter().map(|(_, event)| event.confirmed)), [false]);
}
