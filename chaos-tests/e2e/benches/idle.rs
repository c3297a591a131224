//! What idle devices cost the server, and how soon all of them learn of a change. Each does what the daemon does for one folder:
//! it holds a subscription, answers probes, and reads the changes once an hour.
//!
//! `HOLDFAST_BENCH_DEVICES` sets their number (10,000), and `HOLDFAST_BENCH_TRANSPORT` the transport (`quic` or `tcp`).

use holdfast_e2e as common;

use common::door::{Door, PATIENCE, call, commit, pair, sign_in, subscribe};
use futures::{StreamExt, future::join_all, stream};
use holdfast_client_link::{Connection, Transport};
use holdfast_proto::sync::{
    MakeDirectory, MakeSpace, ReadChanges, SignIn, Watch, call::Call as Asked, name_change::Change,
    reply::Reply,
};
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

const SPACE: &str = "docs";

/// Connections that one device may have.
const OF_DEVICE: usize = 200;

/// Connections that are made at the same time: who has not said who it is has a place among few.
const AT_ONCE: usize = 64;

/// The pause between a quiet connection's probes. Subscriptions are spread over it, as those of real devices are.
const PROBE_PERIOD: Duration = Duration::from_secs(25);

/// The pause between an idle daemon's reads of the changes.
const JOURNAL_CHECK_PERIOD: Duration = Duration::from_secs(3600);

/// Until all have subscribed, and their probes have slowed down.
const SETTLING: Duration = Duration::from_secs(65);
const MEASURED: Duration = Duration::from_secs(50);

async fn connected(door: &Door, transport: Transport, device: SignIn) -> Connection {
    let connection = door.connect_by(Some(transport)).await;
    sign_in(&connection, device).await;
    connection
}

async fn make_directory(connection: &Connection, path: &[u8]) {
    let change = Change::MakeDirectory(MakeDirectory { path: path.to_vec() });
    call(connection, commit(SPACE, change)).await.expect("it is committed");
}

async fn read_head(connection: &Connection, cursor: u64) -> u64 {
    let read = ReadChanges { space: SPACE.into(), cursor, limit: 10, wait_ms: 0, mark: 0 };
    match call(connection, Asked::ReadChanges(read)).await {
        Ok(Some(Reply::Changes(changes))) => changes.head,
        other => panic!("no answer: {other:?}"),
    }
}

/// Returns when the device has learned of a change. `phase`, from 0 to 1, is its place in the periods.
async fn follow(connection: Connection, cursor: u64, phase: f64) -> Instant {
    let check_at = Instant::now() + PROBE_PERIOD + JOURNAL_CHECK_PERIOD.mul_f64(phase);
    sleep(PROBE_PERIOD.mul_f64(phase)).await;
    let mut stream = subscribe(&connection).await;
    let watch = Watch {
        id: 1,
        space: SPACE.into(),
        cursor,
        read_only: Some(false),
        cancel: Vec::new(),
        incoming_mark: Some(0),
    };
    stream.send(&watch).await.expect("it is sent");
    tokio::select! {
        readable = stream.readable() => readable.expect("the connection lasts"),
        () = sleep_until(check_at) => {
            read_head(&connection, cursor).await;
        }
    }
    match stream.reply(SETTLING + MEASURED + PATIENCE).await {
        Ok(Some(Reply::Notice(notice))) if notice.head > cursor => Instant::now(),
        other => panic!("no notice: {other:?}"),
    }
}

async fn cpu_percent(pid: u32, period: Duration) -> f64 {
    let before = common::cpu_s(pid);
    sleep(period).await;
    (common::cpu_s(pid) - before) / period.as_secs_f64() * 100.0
}

#[tokio::main]
async fn main() {
    let wanted = std::env::var("HOLDFAST_BENCH_DEVICES").ok().and_then(|count| count.parse().ok());
    let wanted: usize = wanted.unwrap_or(10_000);
    let transport = std::env::var("HOLDFAST_BENCH_TRANSPORT")
        .map_or(Transport::Quic, |name| name.parse().expect("a transport"));
    let door = Door::open(&["alice"]);
    let alice = door.signed_in("alice").await;
    let make = MakeSpace { name: SPACE.into(), versions: 3, ..MakeSpace::default() };
    call(&alice, Asked::MakeSpace(make)).await.expect("it is made");
    make_directory(&alice, b"first/").await;
    let cursor = read_head(&alice, 0).await;
    let pid = door.server.pid();
    let before = common::memory_mib(pid, "VmRSS");
    let mut devices = Vec::new();
    for _ in 0..wanted.div_ceil(OF_DEVICE) {
        devices.push(pair(&alice, "alice").await);
    }
    println!("CPU without devices: {:.1} % of a core", cpu_percent(pid, Duration::from_secs(10)).await);

    let begun = Instant::now();
    let each = (0..wanted).map(|number| connected(&door, transport, devices[number / OF_DEVICE].clone()));
    let connections: Vec<Connection> = stream::iter(each).buffer_unordered(AT_ONCE).collect().await;
    println!("{wanted} connections were made in {:.0} s", begun.elapsed().as_secs_f64());
    // The clones keep the connections open until the end, so that closing them does not delay the last notices.
    let start = |(number, connection): (usize, &Connection)| {
        tokio::spawn(follow(connection.clone(), cursor, number as f64 / wanted as f64))
    };
    let followers: Vec<_> = connections.iter().enumerate().map(start).collect();

    sleep(SETTLING).await;
    println!("CPU while nothing happens: {:.1} % of a core; goal: 3", cpu_percent(pid, MEASURED).await);
    println!("memory: {before:.0} MiB before, {:.0} MiB with them", common::memory_mib(pid, "VmRSS"));
    make_directory(&alice, b"new/").await;
    let changed = Instant::now();
    let heard = join_all(followers).await.into_iter().map(|heard| heard.expect("a device failed")).max();
    let took = heard.unwrap_or(changed).duration_since(changed);
    println!("all heard of a change after {:.2} s; goal: 1", took.as_secs_f64());
}
