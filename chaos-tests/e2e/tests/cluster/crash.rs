//! What was acknowledged is there, whatever happens to the process, the machine or the disks.

use crate::common;
use common::{Client, Server, can, command, mounted::Image, noise, possible, succeeds, under_strace};
use std::{
    collections::BTreeMap,
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

/// Rounds of killing; more with `HOLDFAST_CRASH_ROUNDS`.
fn rounds() -> u64 {
    std::env::var("HOLDFAST_CRASH_ROUNDS").ok().and_then(|rounds| rounds.parse().ok()).unwrap_or(6)
}

fn size(n: u64) -> usize {
    [300, 5_000, 70_000, 400_000, 3_000_000][n as usize % 5]
}

/// Objects by number: what the server acknowledged for each.
type Acknowledged = Mutex<BTreeMap<u64, bool>>;

/// Puts and deletes until the server is gone. Every acknowledgement is noted when it has come, and no sooner.
fn write_until_dead(client: &Client, next: &AtomicU64, acknowledged: &Acknowledged, stop: &AtomicBool) {
    while !stop.load(Ordering::Relaxed) {
        let n = next.fetch_add(1, Ordering::Relaxed);
        let path = format!("/box/{n:06}");
        match client.try_request("PUT", &path, &[], &[], &noise(n, size(n))) {
            Ok(response) if response.status == 200 => {
                acknowledged.lock().expect("no panic").insert(n, true);
            }
            Ok(_) | Err(_) => continue,
        }
        if n % 7 == 3 {
            // Until the answer comes, it is unknown whether the object is there.
            acknowledged.lock().expect("no panic").remove(&n);
            if let Ok(response) = client.try_request("DELETE", &path, &[], &[], b"")
                && response.status == 204
            {
                acknowledged.lock().expect("no panic").insert(n, false);
            }
        }
    }
}

fn check(client: &Client, acknowledged: &Acknowledged) {
    let listed: std::collections::BTreeSet<String> = client.list("box", "").into_iter().collect();
    for (&n, &there) in acknowledged.lock().expect("no panic").iter() {
        let (path, name) = (format!("/box/{n:06}"), format!("{n:06}"));
        assert_eq!(listed.contains(&name), there, "object {n} in the listing");
        let response = client.request("GET", &path, &[], b"");
        if there {
            assert_eq!(response.status, 200, "acknowledged object {n} is lost: {}", response.text());
            assert!(response.body == noise(n, size(n)), "object {n} has wrong bytes");
        } else {
            assert_eq!(response.status, 404, "deleted object {n} is back");
        }
    }
}

#[test]
fn kill_9_under_load_loses_nothing() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let (next, acknowledged) = (AtomicU64::new(0), Acknowledged::default());
    Server::start(&data, &["--gc-grace", "3s"]).client().create_bucket("box");
    for round in 0..rounds() {
        let server = Server::start(&data, &["--gc-grace", "3s"]);
        check(&server.client(), &acknowledged);
        let stop = AtomicBool::new(false);
        std::thread::scope(|scope| {
            for _ in 0..6 {
                let client = server.client();
                scope.spawn(|| {
                    let client = client;
                    write_until_dead(&client, &next, &acknowledged, &stop);
                });
            }
            // The moment of the kill is the test's random choice.
            std::thread::park_timeout(Duration::from_millis(300 + 137 * (round * 7 % 11)));
            server.kill();
            stop.store(true, Ordering::Relaxed);
        });
    }
    let server = Server::start(&data, &["--gc-grace", "3s"]);
    check(&server.client(), &acknowledged);
    assert!(acknowledged.lock().expect("no panic").len() > 50, "too little traffic got through");
    assert_eq!(server.metric("holdfast_collection_stopped"), 0.0, "{}", server.log());
}

#[test]
fn a_power_cut_loses_nothing_that_was_acknowledged() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let Some(image) = possible("making a disk", Image::ext4(dir.path().join("mount"), 3 << 10)) else {
        return;
    };
    let mut disk = image.mount();
    if !can("a power cut by EXT4_IOC_SHUTDOWN on a loop device", || disk.is_some()) {
        return;
    }
    let data = image.path.join("data");
    let (next, acknowledged) = (AtomicU64::new(0), Acknowledged::default());
    for round in 0..rounds().div_ceil(2) {
        let server = Server::spawn(command(&data, &[]), &dir.path().join("server"));
        if round == 0 {
            server.client().create_bucket("box");
        }
        check(&server.client(), &acknowledged);
        let stop = AtomicBool::new(false);
        std::thread::scope(|scope| {
            for _ in 0..6 {
                let client = server.client();
                scope.spawn(|| {
                    let client = client;
                    write_until_dead(&client, &next, &acknowledged, &stop);
                });
            }
            std::thread::park_timeout(Duration::from_millis(700 + 211 * (round * 5 % 7)));
            assert!(disk.as_ref().expect("a disk").cut_power(), "the power cannot be cut");
            stop.store(true, Ordering::Relaxed);
        });
        server.kill();
        drop(disk.take());
        disk = image.mount();
        assert!(disk.is_some(), "the disk cannot be mounted again");
    }
    let server = Server::spawn(command(&data, &[]), &dir.path().join("server"));
    check(&server.client(), &acknowledged);
    assert!(acknowledged.lock().expect("no panic").len() > 20, "too little traffic got through");
    drop(server);
}

/// Cuts the power of the data disks right after an upload of several packs, and tells whether it is still there. strace applies
/// `fault` to each flush of a segment. The metadata is elsewhere, because its flushes would also save the shards.
fn survives_a_power_cut(fault: &str) -> Option<bool> {
    can("changing flushes with strace", || succeeds("strace", &["-qq", "true"])).then_some(())?;
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let image = possible("making a disk", Image::ext4(data.join("devices"), 1 << 10))?;
    let disk = possible("mounting a disk", image.mount())?;
    let segments = (0..6).map(|n| format!("-P{}/dev-{n}/segments/segment-00000000", image.path.display()));
    let options: Vec<_> =
        segments.chain(["-etrace=fdatasync".into(), format!("-einject=fdatasync:{fault}")]).collect();
    let traced = under_strace(&command(&data, &[]), &options.iter().map(String::as_str).collect::<Vec<_>>());
    let (server, body) = (Server::spawn(traced, &data), noise(1, 18 << 20));
    server.client().create_bucket("box");
    server.client().put("/box/large", &body);
    server.kill();
    assert!(disk.cut_power(), "the power cannot be cut");
    drop(disk);
    let _disk = image.mount().expect("the disk mounts again");
    let server = Server::start(&data, &[]);
    Some(server.client().try_request("GET", "/box/large", &[], &[], b"").is_ok_and(|read| read.body == body))
}

#[test]
fn an_upload_is_acknowledged_only_after_its_last_flush() {
    assert_ne!(survives_a_power_cut("delay_enter=500ms"), Some(false));
    // The planted bug: the commit does not wait for a flush. By chance, the file system may have saved the shards anyway.
    assert!((0..5).any(|_| survives_a_power_cut("retval=0") != Some(true)), "the test misses a lost flush");
}

#[test]
fn a_full_disk_refuses_new_data_and_can_be_emptied_again() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mount = dir.path().join("mount");
    let disk = Image::ext4(mount.clone(), 700).and_then(|image| image.mount());
    if !can("a small disk on a loop device", || disk.is_some()) {
        return;
    }
    let server =
        Server::spawn(command(&mount.join("data"), &["--gc-grace", "1s"]), &dir.path().join("server"));
    let client = server.client();
    client.create_bucket("box");
    let body = |n: u64| noise(n, 4 << 20);
    let mut stored = 0;
    let refused = loop {
        let response = client.request("PUT", &format!("/box/{stored}"), &[], &body(stored));
        if response.status != 200 {
            break response;
        }
        stored += 1;
        assert!(stored < 200, "the disk never fills");
    };
    assert_eq!(refused.status, 507, "{}", refused.text());
    assert!(stored > 40, "only {stored} objects fit");
    // The least ones are in the metadata, which must not take the room that deleting them needs.
    let refused = AtomicU64::new(0);
    std::thread::scope(|scope| {
        for writer in 0..16 {
            let (server, refused) = (&server, &refused);
            scope.spawn(move || {
                let client = server.client();
                for n in 0.. {
                    let path = format!("/box/small/{writer}/{n}");
                    let status = client.request("PUT", &path, &[], &noise(n, 1000)).status;
                    if status != 200 {
                        refused.store(u64::from(status), Ordering::Relaxed);
                    }
                    if refused.load(Ordering::Relaxed) != 0 {
                        return;
                    }
                    assert!(n < 20_000, "the disk never fills");
                }
            });
        }
    });
    assert_eq!(refused.into_inner(), 507);
    (0..stored).for_each(|n| assert!(client.get(&format!("/box/{n}")) == body(n), "object {n} differs"));
    (0..stored).for_each(|n| client.delete(&format!("/box/{n}")));
    common::eventually("there is room again", || {
        client.request("PUT", "/box/again", &[], &body(1000)).status == 200
    });
    assert!(client.get("/box/again") == body(1000));
    drop(server);
    drop(disk);
}
