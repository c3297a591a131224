//! A pool takes writes while any group has room. After a rebuild has filled it, deletions or more disks bring them back.

use crate::common;
use common::{
    Server, eventually,
    hosts::{Host, Operator},
    mounted::Mounted,
    noise,
};
use std::path::Path;

const OBJECT_BYTES: usize = 200_000;

/// Clients can fill about 150 MiB of each disk. Rebuilding a fourth disk needs more than the 32 MiB that it may add.
const DISK_MIB: u64 = 230;

fn mount(path: &Path) -> Option<Mounted> {
    std::fs::create_dir_all(path).expect("a directory");
    common::possible("a small file system", Mounted::small(path.to_owned(), DISK_MIB))
}

fn free_mib(path: &Path) -> u64 {
    let stat = rustix::fs::statvfs(path).expect("a file system");
    (stat.f_bavail * stat.f_frsize) >> 20
}

fn put(server: &Server, number: u64) -> bool {
    let answer = server.client().request("PUT", &format!("/box/{number}"), &[], &noise(number, OBJECT_BYTES));
    assert!([200, 507].contains(&answer.status), "{}", answer.text());
    answer.status == 200
}

/// Fills four disks and removes one. `remedy` gets the objects' numbers and two spare disks, and must keep the odd objects.
fn recovers_after(remedy: impl FnOnce(&Server, &[u64], [&Path; 2])) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let disks = [0, 1, 2, 3].map(|number| data.join(format!("devices/dev-{number}")));
    let spares = ["a", "b"].map(|name| dir.path().join(name));
    let mounts: Option<Vec<Mounted>> = disks.iter().chain(&spares).map(|path| mount(path)).collect();
    let Some(_mounts) = mounts else { return };
    let server = &Server::start(&data, &["--ec", "2+1", "--devices", "4", "--gc-grace", "1s"]);
    server.client().create_bucket("box");
    // A merged pack takes its space twice until it is collected, so writes would stop before the disks are full.
    server.order(&["job", "pause", "compaction"]);
    // Concurrent uploads share packs, so that only compaction can free their space.
    let stored: Vec<u64> = std::thread::scope(|scope| {
        let fill =
            |lane: u64| (lane..).step_by(32).take_while(|number| put(server, *number)).collect::<Vec<_>>();
        let lanes: Vec<_> = (0..32).map(|lane| scope.spawn(move || fill(lane))).collect();
        lanes.into_iter().flat_map(|lane| lane.join().expect("uploads")).collect()
    });
    server.order(&["job", "resume", "compaction"]);
    let status = || common::hosts::operate(&data, &["status", "--json"]).1;
    eventually("the health warns", || status().contains("\"no_rebuild_room\""));
    server.order(&["device", "remove", "3", "--force", "--skip-checks"]);
    eventually("the rebuild fills a disk", || disks.iter().any(|disk| free_mib(disk) < 36));
    eventually("the rebuild stops", || !status().contains("\"groups_moving\""));
    assert!(disks.iter().all(|disk| free_mib(disk) >= 24), "compaction's reserve was used");
    assert!(!put(server, 1_000_000));

    remedy(server, &stored, [&spares[0], &spares[1]]);
    eventually("the rebuild ends", || !status().contains("\"packs_degraded\""));
    eventually("writes work again", || put(server, 1_000_000));
    for number in stored.into_iter().filter(|number| number % 2 == 1) {
        assert!(
            server.client().get(&format!("/box/{number}")) == noise(number, OBJECT_BYTES),
            "object {number}"
        );
    }
}

#[test]
fn deleting_data_brings_writes_back() {
    recovers_after(|server, stored, _| {
        for number in stored.iter().filter(|number| *number % 2 == 0) {
            server.client().delete(&format!("/box/{number}"));
        }
    });
}

#[test]
fn adding_disks_brings_writes_back() {
    recovers_after(|server, _, spares| {
        for spare in spares {
            server.order(&["device", "add", "local", &spare.display().to_string()]);
        }
    });
}

#[test]
fn a_write_that_finds_a_disk_full_goes_to_another_group() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let hosts = ["h1", "h2", "h3"].map(|name| Host::new(dir.path(), name, ""));
    let disk = hosts[1].disk(0);
    let Some(_mount) = mount(&disk) else { return };
    let (operator, hosts) = Operator::with_profile(dir.path(), hosts, "2+1");
    let clients = hosts.each_ref().map(|host| operator.client(host));
    clients[0].create_bucket("box");
    let bytes = format!("{}M", free_mib(&disk) - 48);
    assert!(common::succeeds("fallocate", &["-l", &bytes, &disk.join("filler").display().to_string()]));
    // These start before a heartbeat reports the disk, on its own host and on others.
    for (number, client) in (0..30).zip(clients.iter().cycle()) {
        client.put(&format!("/box/{number}"), &noise(number, OBJECT_BYTES));
    }
}
