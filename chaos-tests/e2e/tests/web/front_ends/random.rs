//! Random work through all front ends at once, with a hostile device, passing days and a restore of the server. A rewind
//! to any recorded moment must give the recorded tree.
//!
//! `HOLDFAST_REWIND_SEEDS` and `HOLDFAST_REWIND_START` choose the seeds.

use super::{
    Clients,
    actions::{
        Front::{self, Apps, Commands, Dav, Folder, Mount, S3, WebApi},
        Step,
    },
    text,
};
use crate::client::{Web, ok};
use holdfast_e2e::{
    devices::{Device, World},
    eventually,
    harness::clock::{Clock, DAY},
    mounted::has_fuse,
    noise,
    random::{Rng, number},
};
use serde_json::json;
use std::{collections::BTreeMap, fs, thread, time::Duration};

const FOLDERS: [&str; 4] = ["a", "b", "a/c", "b/d"];
const FILES: [&str; 8] = ["one", "two", "a/one", "a/two", "b/one", "b/two", "a/c/one", "b/d/two"];
const ROUNDS: i64 = 6;

/// The id of everything by its path, with the hash of a file's content.
type Tree = BTreeMap<String, (String, Option<String>)>;

fn tree(web: &Web) -> Tree {
    let (mut tree, mut open) = (Tree::new(), vec![String::new()]);
    while let Some(folder) = open.pop() {
        let listing = ok(web.get("/files", &[("space", "docs"), ("path", folder.trim_end_matches('/'))]));
        for entry in listing["entries"].as_array().expect("entries") {
            let (mut path, mut hash) = (folder.clone() + &text(&entry["name"]), None);
            if entry["kind"] == "folder" {
                path.push('/');
                open.push(path.clone());
            } else {
                let response = web.get("/content", &[("space", "docs"), ("path", &path)]);
                assert_eq!(response.status, 200, "{path}: {}", response.text());
                hash = Some(holdfast_core::ids::ChunkId::of(&response.body).to_string());
            }
            tree.insert(path, (text(&entry["id"]), hash));
        }
    }
    tree
}

impl Clients {
    /// Returns the number of steps that succeeded. The others met a missing file or a colleague's change.
    fn work(&self, front: Front, mut rng: Rng) -> usize {
        let step = |_: &usize| {
            let (verb, paths): (_, &[&str]) = match rng.below(if front == S3 { 7 } else { 12 }) {
                0..6 => ("put", &FILES),
                6 => ("rm", &FILES),
                7..10 => ("mv", &FILES),
                10 => ("mv", &FOLDERS),
                _ => ("rm", &FOLDERS),
            };
            let [path, to] = [0, 1].map(|_| paths[rng.below(paths.len())]);
            let content = noise(rng.bits(), [100, 200_000][rng.below(2)]);
            self.step(front, Step { verb, path, to, content: &content }).is_ok()
        };
        (0..4).filter(step).count()
    }

    /// Does what ransomware could with a device and an S3 key.
    fn attack(&self, hostile: &Device, known: &Tree, rng: &mut Rng) {
        let status = ["Enabled", "Suspended"][rng.below(2)];
        let versioning =
            format!("<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>");
        assert_eq!(self.s3.request("PUT", "/docs", &[("versioning", "")], versioning.as_bytes()).status, 200);
        for path in known.keys().filter(|path| !path.ends_with('/')) {
            let (place, key) = (format!("docs/{path}"), format!("/docs/{path}"));
            match rng.below(5) {
                0 => drop(hostile.output(&["mv", &place, &format!("{place}.locked")])),
                1 => drop(hostile.output(&["rm", &place])),
                2 => self.s3.put(&key, &noise(rng.bits(), 100)),
                3 => {
                    for id in self.s3_versions(path).elements("VersionId") {
                        self.s3.request("DELETE", &key, &[("versionId", &id)], b"");
                    }
                }
                _ => {}
            }
        }
        hostile.run(&["trash", "docs", "--empty", "--yes"]);
    }

    /// Waits until no device has anything to send, and confirms the daemon's questions.
    fn come_to_rest(&self) {
        eventually("the devices are in sync", || {
            self.settle().inspect(|_| drop(self.hf(&["sync", "confirm"]))).is_none()
        });
    }

    fn check_rewind(&self, (at_ms, recorded): &(u64, Tree)) {
        for _twice in 0..2 {
            let result =
                ok(self.web.json("POST", "/rewind", json!({ "space": "docs", "path": "", "at_ms": at_ms })));
            assert!(result["complete"] == true && result["exact"] == true, "{result}");
            assert_eq!(tree(&self.web), *recorded);
        }
        self.come_to_rest();
    }
}

fn restore_server(world: &mut World) {
    let [backup, lost, key] =
        ["backup", "lost", "lost/recovery.key"].map(|name| world.dir.path().join(name).display().to_string());
    world.operate(&["backup", "enable", "--dir", &backup]);
    world.operate(&["backup", "wait", "--timeout", "5m"]);
    world.server = None;
    fs::rename(world.data(), lost).expect("the data is set aside");
    world.operate(&["recover", "--from-backup", &backup, "--key", &key, "--force"]);
    world.start();
}

fn run(seed: u64) {
    let (mut world, mut rng) = (World::new(), Rng::new(seed));
    (world.server, world.clock) = (None, Some(Clock::new(world.dir.path(), "server").expect("a clock")));
    world.start();
    let (mut clients, hostile) = (Clients::new(&world), world.device("infected"));
    // A restart is noticed at once over TCP.
    (clients.device.transport, clients.mounted.transport) = (Some("tcp"), Some("tcp"));
    FILES.iter().for_each(|path| drop(clients.web.put("docs", path, &noise(rng.bits(), 100))));
    clients.start_devices();
    clients.come_to_rest();
    let (mut moments, restored_in) = (vec![(world.moment(), tree(&clients.web))], 2 + rng.below(3) as i64);
    for round in 1..=ROUNDS {
        let done: usize = thread::scope(|scope| {
            let workers = [WebApi, Dav, Apps, Folder, Mount, Commands, S3].map(|front| {
                let (clients, rng) = (&clients, Rng::new(rng.bits()));
                scope.spawn(move || clients.work(front, rng))
            });
            clients.attack(&hostile, &moments[moments.len() - 1].1, &mut rng);
            workers.into_iter().map(|worker| worker.join().expect("the worker ends")).sum()
        });
        assert!(done > 0, "no step succeeded");
        clients.come_to_rest();
        moments.push((world.moment(), tree(&clients.web)));
        if round == restored_in {
            restore_server(&mut world);
        } else if round % 4 == 1 {
            world.clock.as_ref().expect("a clock").set(round * 5 * DAY).expect("days pass");
            eventually("the new time is confirmed", || {
                thread::park_timeout(Duration::from_secs(2));
                world.try_operate(&["time", "confirm"]).status.success()
            });
        }
        (clients.web, clients.s3) = (Web::sign_in(world.web(), "alice"), world.client());
        clients.dav.address = world.web().to_owned();
        clients.come_to_rest();
        clients.check_rewind(&moments[rng.below(moments.len())]);
        moments.push((world.moment(), tree(&clients.web)));
    }
    moments.iter().rev().for_each(|moment| clients.check_rewind(moment));
    let line = |(path, (_, hash)): (&String, &(String, Option<String>))| {
        hash.as_ref().map_or(path.clone(), |hash| format!("{path}={hash}"))
    };
    assert_eq!(
        clients.device.tree(),
        Vec::from_iter(moments[0].1.iter().map(line)),
        "the synced folder follows"
    );
}

#[test]
fn a_rewind_gives_the_recorded_tree_whatever_all_front_ends_have_done() {
    if !has_fuse() {
        return;
    }
    let start = number("HOLDFAST_REWIND_START", 0);
    for seed in start..start + number("HOLDFAST_REWIND_SEEDS", 1) {
        println!("seed {seed}");
        run(seed);
    }
}
