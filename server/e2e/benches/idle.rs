//! Very many devices that wait for changes: ten thousand, or as many as `HOLDFAST_BENCH_DEVICES` says. What they cost, and how
//! soon all of them hear of a change.

use holdfast_e2e as common;

use common::door::{Door, begin, call, pair, sign_in};
use futures::{StreamExt, stream};
use holdfast_client_link::{Connection, Transport};
use holdfast_proto::sync::{
    Commit, MakeDirectory, MakeSpace, NameChange, ReadChanges, SignIn, call::Call as Asked,
    name_change::Change, reply::Reply,
};
use std::time::{Duration, Instant};

/// Connections that one device may have.
const OF_DEVICE: usize = 200;

/// Connections that are made at the same time: who has not said who it is has a place among few.
const AT_ONCE: usize = 64;

/// For how long they are watched while nothing happens. They wait longer than that.
const QUIET: Duration = Duration::from_secs(15);
const WAIT_MS: u32 = 50_000;

async fn connected(door: &Door, device: SignIn) -> Connection {
    let connection = door.connect_by(Some(Transport::Quic)).await;
    sign_in(&connection, device).await;
    connection
}

/// Waits until the space's journal has more than that; where it ends then.
async fn hear(connection: &Connection, cursor: u64) -> u64 {
    loop {
        let asked = ReadChanges { space: "docs".into(), cursor, limit: 10, wait_ms: WAIT_MS, mark: 0 };
        let mut stream = begin(connection, Asked::ReadChanges(asked)).await;
        stream.finish().await.expect("it is sent");
        match stream.reply(2 * Duration::from_millis(WAIT_MS.into())).await {
            Ok(Some(Reply::Changes(changes))) if changes.head > cursor => return changes.head,
            Ok(Some(Reply::Changes(_))) => {}
            other => panic!("no answer: {other:?}"),
        }
    }
}

#[tokio::main]
async fn main() {
    let wanted = std::env::var("HOLDFAST_BENCH_DEVICES").ok().and_then(|count| count.parse().ok());
    let wanted: usize = wanted.unwrap_or(10_000);
    let door = Door::open(&["alice"]);
    let alice = door.signed_in("alice").await;
    let make = MakeSpace { name: "docs".into(), versions: 3, ..MakeSpace::default() };
    call(&alice, Asked::MakeSpace(make)).await.expect("it is made");
    let pid = door.server.pid();
    let before = common::memory_mib(pid, "VmRSS");
    let mut devices = Vec::new();
    for _ in 0..wanted.div_ceil(OF_DEVICE) {
        devices.push(pair(&alice, "alice").await);
    }
    let begun = Instant::now();
    let each = (0..wanted).map(|number| connected(&door, devices[number / OF_DEVICE].clone()));
    let connections: Vec<Connection> = stream::iter(each).buffer_unordered(AT_ONCE).collect().await;
    println!("{wanted} connections were made in {:.0} s", begun.elapsed().as_secs_f64());
    let first = Change::MakeDirectory(MakeDirectory { path: b"first/".to_vec() });
    let commit = |change| Commit {
        space: "docs".into(),
        changes: vec![NameChange { change: Some(change), within: None }],
        more: false,
    };
    call(&alice, Asked::Commit(commit(first))).await.expect("it is committed");
    let cursor = hear(&alice, 0).await;
    let waiting = async {
        let heard = connections.iter().map(|connection| hear(connection, cursor));
        futures::future::join_all(heard).await;
        Instant::now()
    };
    let change = async {
        // So long that all of them wait.
        tokio::time::sleep(QUIET).await;
        let cpu = common::cpu_s(pid);
        tokio::time::sleep(QUIET).await;
        let share = (common::cpu_s(pid) - cpu) / QUIET.as_secs_f64();
        let memory = common::memory_mib(pid, "VmRSS");
        println!("memory: {before:.0} MiB before, {memory:.0} MiB with them");
        println!("CPU while nothing happens: {:.1} % of a core", share * 100.0);
        let made = Change::MakeDirectory(MakeDirectory { path: b"new/".to_vec() });
        call(&alice, Asked::Commit(commit(made))).await.expect("it is committed");
        Instant::now()
    };
    let (heard, changed) = tokio::join!(waiting, change);
    println!("all heard of a change after {:.2} s; goal: 1", heard.duration_since(changed).as_secs_f64());
}
