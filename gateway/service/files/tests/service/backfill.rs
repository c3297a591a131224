//! After an upgrade, the metadata leader gives existing folders their totals and makes existing ids resolvable.

use crate::support::{Service, write};
use holdfast_meta_raft_machine::{
    ask::NodesIndexed, cluster_version::NODE_INDEX, command::Command, nodes::BACKFILL_STEP_MAX,
};
use holdfast_meta_raft_server::{Collector, CollectorConfig, Meta};
use std::time::Duration;

/// The folders above each file. They make many entries of few writes.
const DEPTH: u64 = 20;

#[tokio::test]
async fn the_leader_indexes_more_entries_than_one_step_holds() {
    let service = Service::start_at(NODE_INDEX - 1).await;
    let (docs, gateway) = (service.docs().await, service.files.gateway());
    let files = 2 * u64::from(BACKFILL_STEP_MAX) / DEPTH + 1;
    let paths: Vec<String> =
        (0..files).map(|number| format!("{number}/{}file", "d/".repeat(DEPTH as usize - 1))).collect();
    let written = futures::future::try_join_all(paths.iter().map(|path| write(&docs, path, "12345"))).await;
    let written = written.expect("the files are written");
    let root = docs.stat_with_totals(b"").await.expect("an answer").expect("the root");
    assert_eq!(root.folder, None);

    gateway.engine.run(Command::RaiseClusterVersion { version: NODE_INDEX }).await.expect("the upgrade");
    write(&docs, "0/during", "12345").await.expect("a write does not wait for the index");
    let indexed = async {
        while !gateway.meta().ask(NodesIndexed {}).await.expect("an answer") {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let Meta::Local(member) = gateway.meta() else { panic!("the member is in this process") };
    let hour = Duration::from_secs(3600);
    let collector = Collector::new(member.clone(), CollectorConfig { grace: hour, audit_every: hour });
    tokio::select! {
        ended = collector.run() => panic!("the leader's background work ended: {ended:?}"),
        result = tokio::time::timeout(Duration::from_secs(120), indexed) => result.expect("the index is completed"),
    }

    let root = docs.stat_with_totals(b"").await.expect("an answer").expect("the root");
    let totals = root.folder.expect("the totals");
    assert_eq!((totals.bytes, totals.files, totals.folders), (5 * (files + 1), files + 1, files * DEPTH));
    for (path, (node, _)) in paths.iter().zip(written).step_by(10) {
        let found = service.files.locate(&Service::caller("alice"), node).await.expect(path);
        assert_eq!(found.path, path.as_bytes());
    }
}
