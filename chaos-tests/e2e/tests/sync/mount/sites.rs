//! A site moves to its standby and back, while S3 clients, a synced folder and a mount write.

use super::harness::{Mount, has_fuse};
use crate::common::{
    Client, Server,
    backup::{self, Offsite},
    devices::World,
    eventually, noise,
};
use std::{
    fs,
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

/// Large enough not to be stored in the metadata.
const OBJECT_BYTES: usize = 40_000;

/// The second bucket is in partition 1.
const BUCKETS: [&str; 2] = ["first", "second"];

fn path_of(number: u64) -> String {
    format!("/{}/{number}", BUCKETS[number as usize % 2])
}

/// Writes encrypted objects to whichever site the address names. Returns the acknowledged ones, and the longest pause.
fn write_until(is_done: &AtomicBool, address: &Mutex<Client>) -> (Vec<u64>, Duration) {
    let (mut written, mut last, mut longest) = (Vec::new(), Instant::now(), Duration::ZERO);
    for number in (0..).take_while(|_| !is_done.load(Ordering::Relaxed)) {
        let (client, headers) =
            (address.lock().expect("a lock").clone(), [("x-amz-server-side-encryption", "AES256")]);
        let answer = client.try_request("PUT", &path_of(number), &[], &headers, &noise(number, OBJECT_BYTES));
        if answer.is_ok_and(|answer| answer.status == 200) {
            written.push(number);
            (longest, last) = (longest.max(last.elapsed()), Instant::now());
        }
        thread::park_timeout(Duration::from_millis(100));
    }
    (written, longest)
}

struct SetOnDrop<'a>(&'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Returns the longest pause between acknowledged writes.
fn move_there_and_back(times: usize) -> Duration {
    let mut world = World::new();
    let [laptop] = world.devices(["laptop"]);
    let mut desk = world.device("desk");
    // A QUIC client notices a server that is gone only after its idle timeout.
    desk.transport = Some("tcp");
    let mount = Mount::at(&desk, "cloud");
    mount.start(&["docs"]);
    let mut server = world.server.take().expect("it runs");
    server.client().create_bucket(BUCKETS[0]);
    backup::add_partition(&server, 0);
    server.client().create_bucket(BUCKETS[1]);
    let [target, key, other] = ["target", "key", "other"].map(|name| world.dir.path().join(name));
    backup::enable(&server, &target, &[]);
    fs::copy(world.data().join("recovery.key"), &key).expect("a recovery key");
    let (offsite, sites) = (Offsite { url: target.display().to_string(), key }, [other, world.data()]);
    let (address, is_done) = (Mutex::new(server.client()), AtomicBool::new(false));

    let (server, (written, pause)) = thread::scope(|scope| {
        let (writer, done) = (scope.spawn(|| write_until(&is_done, &address)), SetOnDrop(&is_done));
        for turn in 0..2 * times {
            let (next, user) = (&sites[turn % 2], format!("leaver-{turn}"));
            let (standby, status) = (offsite.follow(next, &[]), backup::wait(&server));
            eventually("the standby catches up", || standby.has(&status));
            let created: serde_json::Value = {
                server.order(&["user", "create", &user]);
                serde_json::from_str(&server.order(&["key", "create", "--user", &user, "--json"]))
                    .expect("JSON")
            };
            let [access, secret] =
                ["access_key", "secret_key"].map(|name| created[name].as_str().expect("a key").to_owned());
            let status_at = |server: &Server| {
                Client::with_keys(&server.s3, &access, &secret).request("GET", "/", &[], b"").status
            };
            assert_eq!(status_at(&server), 200);
            laptop.write(&format!("before-{turn}"), "text");
            server.order(&["user", "disable", &user]);

            backup::order(&server, &["hand-over"]);
            laptop.write(&format!("folder-{turn}"), "text");
            laptop.shell(&format!("rm before-{turn}"));
            mount.write(&format!("mount-{turn}"), "text");
            drop(standby);
            let restored = offsite.recover(next, if turn == 0 { &[] } else { &["--keep-disks"] });
            assert!(
                restored.contains("no change was lost") && restored.contains("used for 2 of 2"),
                "{restored}"
            );
            server.stop();
            server = Server::start(next, &["--ec", "2+1", "--devices", "3", "--sync", &world.sync]);
            *address.lock().expect("a lock") = server.client();

            assert_eq!(status_at(&server), 403, "the revocation holds");
            eventually("the folder's file reaches the mount", || {
                mount.text(&format!("folder-{turn}")).is_some()
            });
            eventually("the mount's file reaches the folder", || laptop.has(&format!("mount-{turn}")));
            backup::until_refilled(&server);
        }
        drop(done);
        (server, writer.join().expect("the writer ends"))
    });

    println!("{} objects, and the longest pause was {pause:?}", written.len());
    // Without the target, the bytes can only come from the disks.
    fs::rename(&target, target.with_extension("away")).expect("a move");
    assert!(written.len() > 2 * times, "too few writes were acknowledged");
    for number in written {
        assert!(
            server.client().get(&path_of(number)) == noise(number, OBJECT_BYTES),
            "object {number} is wrong"
        );
    }
    laptop.wait();
    let mut expected =
        Vec::from_iter((0..2 * times).flat_map(|turn| [format!("folder-{turn}"), format!("mount-{turn}")]));
    expected.sort();
    assert_eq!(server.client().list("docs", ""), expected, "nothing is lost, copied or brought back");
    assert!(!desk.home.join("unsent").exists(), "the mount took the move for a loss");
    pause
}

#[test]
fn a_site_moves_there_and_back_and_loses_nothing() {
    if has_fuse() {
        move_there_and_back(1);
    }
}

mod long {
    #[test]
    fn a_site_moves_there_and_back_five_times() {
        if super::has_fuse() {
            // The pause grows with the disk's flush time, so only the tests of release builds bound it.
            let pause = super::move_there_and_back(5);
            assert!(pause.as_secs() < 60, "writes paused for {pause:?}");
        }
    }
}
