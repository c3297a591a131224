//! Which renames save a file, and which replace it.

use super::harness::{MIB, Mount, errno, has_fuse, in_mount, proxied_device};
use crate::common::{
    devices::{Device, World},
    eventually, noise,
};
use rustix::io::Errno;
use std::{fs, io::Write};

fn versions(device: &Device, name: &str) -> usize {
    device.json(&["versions", &format!("docs/{name}"), "--all"]).as_array().expect("a list").len()
}

#[test]
fn a_save_with_a_backup_keeps_the_history_and_an_unrelated_file_does_not_get_it() {
    in_mount(&[], |world, mount, desk| {
        mount.shell(
            "for f in kept bak slow kept.draft; do printf 1 > $f; done; touch -d yesterday kept.draft",
        );
        mount.wait_until_uploaded();
        for text in ["2", "3"] {
            mount.shell(&format!(
                "mv kept kept~; printf {text} > kept
                printf {text} > bak.tmp; mv bak bak.bak; mv bak.tmp bak
                mv slow slow~; sleep .5; printf {text} > slow; sleep .5; rm slow~"
            ));
            mount.wait_until_uploaded();
        }
        let s3 = world.client();
        for name in ["kept", "bak", "slow"] {
            assert_eq!(
                (versions(desk, name), s3.get(&format!("/docs/{name}"))),
                (3, b"3".to_vec()),
                "{name}"
            );
        }
        assert_eq!([s3.get("/docs/kept~"), s3.get("/docs/bak.bak")], [b"2"; 2]);

        mount.rename("kept.draft", "kept");
        mount.wait_until_uploaded();
        assert_eq!((versions(desk, "kept"), s3.get("/docs/kept")), (1, b"1".to_vec()));
        assert_eq!(errno(fs::create_dir(mount.path(".Trash-1000"))), Some(Errno::PERM));
    });
}

#[test]
fn offline_saves_of_uncached_files_lose_nothing() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let (laptop, proxy) = proxied_device(&world, "alice", "laptop");
    laptop.run(&["spaces", "create", "docs"]);
    let (s3, large) = (world.client(), noise(1, 5 * MIB));
    s3.put("/docs/replaced", &large);
    s3.put("/docs/both", b"old");
    s3.put("/docs/other", b"other");
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&["docs"]);
    assert_eq!(mount.names("").len(), 3);

    proxy.disconnect();
    mount.shell("printf more >> replaced; mv both both~; printf mine > both");
    s3.put("/docs/both", b"theirs");
    let desk = world.device("desk");
    desk.run(&["rm", "docs/replaced"]);
    desk.run(&["mv", "docs/other", "docs/replaced"]);
    proxy.restore();
    mount.wait_until_uploaded();
    assert_eq!(mount.shell("cat both both~ both*conflicted* replaced"), "theirsoldmineother");
    let copy =
        mount.names("").into_iter().find(|name| name.starts_with("replaced (")).expect("a conflicted copy");
    assert!(mount.bytes(&copy) == [&large[..], b"more"].concat());
}

#[test]
fn a_backup_that_stays_open_or_exceeds_the_quota_does_not_hold_up_the_new_file() {
    in_mount(&[], |world, mount, _| {
        let (s3, large) = (world.client(), noise(1, 600_000));
        world.operate(&["user", "quota", "alice", "1000000"]);
        fs::write(mount.path("large"), &large).expect("the file is written");
        mount.write("log", "old");
        mount.wait_until_uploaded();
        mount.shell("mv large large.bak; printf new > large");
        mount.wait_until_uploaded();
        assert!(s3.get("/docs/large.bak") == large && s3.get("/docs/large") == b"new");

        let mut log = fs::File::options().append(true).open(mount.path("log")).expect("the log opens");
        log.write_all(b"line").expect("a line is written");
        mount.rename("log", "log.bak");
        mount.write("log", "new");
        eventually("the new log is uploaded", || {
            log.write_all(b"line").expect("a line is written");
            mount.attribute("log") != "uploading"
        });
        assert_eq!(s3.get("/docs/log"), b"new");
    });
}
