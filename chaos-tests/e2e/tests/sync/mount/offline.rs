//! Edits without the server, the conflicts that follow, and `--fsync server`.

use super::harness::{MIB, Mount, contents, errno, has_fuse, proxied_device};
use crate::common::{devices::World, eventually, noise};
use rustix::io::Errno;
use std::{fs::File, io::Write};

#[test]
fn offline_edits_survive_a_kill_and_are_uploaded_later() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let [desk] = world.devices(["desk"]);
    let (s3, mut large) = (world.client(), noise(1, 5 * MIB));
    let texts = ["cached", "deleted", "moved", "replaced", "uncached"];
    texts.iter().for_each(|name| s3.put(&format!("/docs/{name}"), b"old"));
    s3.put("/docs/large", &large);
    let (laptop, proxy) = proxied_device(&world, "alice", "laptop");
    let mut mount = Mount::at(&laptop, "cloud");
    mount.start_in_foreground(&["docs"]);
    assert_eq!(mount.names("").len(), texts.len() + 1);
    assert_eq!(mount.text("cached").as_deref(), Some("old"));

    proxy.disconnect();
    eventually("the mount is offline", || mount.status()["state"] == "offline");
    mount.shell(
        "printf er >> cached; printf er >> uncached; printf new > replaced; rm deleted
        mkdir folder; mv moved folder/; printf new > folder/new
        printf x | dd of=large bs=1 seek=3000000 conv=notrunc status=none",
    );
    large[3_000_000] = b'x';
    let check_pending = |mount: &Mount<'_>| {
        assert_eq!(mount.names(""), ["cached", "folder", "large", "replaced", "uncached"]);
        assert_eq!(mount.names("folder"), ["moved", "new"]);
        assert_eq!(mount.shell("cat cached replaced folder/new"), "oldernewnew");
        assert_eq!([mount.state("cached"), mount.attribute("cached")], ["uploading"; 2]);
        let status = mount.status();
        assert!(status["pending_changes"].as_u64() >= Some(7), "{status}");
        assert!(status["pending_bytes"].as_u64() > Some(0) && status["refused_changes"] == 0, "{status}");
        let mut pending = status["pending"].as_array().into_iter().flatten();
        assert!(pending.any(|change| change["path"] == "folder/new"), "{status}");
    };
    check_pending(&mount);
    mount.kill();
    mount.start(&["docs"]);
    check_pending(&mount);
    assert_eq!(s3.get("/docs/cached"), b"old");

    proxy.restore();
    mount.assert_replicated(&world, &desk);
    assert_eq!(desk.shell("cat cached uncached replaced folder/*"), "olderoldernewoldnew");
    assert!(!desk.has("deleted") && !desk.has("moved"));
    assert!(s3.get("/docs/large") == large);
    assert_eq!(mount.state("cached"), "cached");
}

/// Replaces the variable part of a conflicted copy's name.
fn without_label(line: String) -> String {
    match line.find(" (conflicted copy, alice on laptop ").zip(line.find(')')) {
        Some((from, to)) => format!("{} (copy{}", &line[..from], &line[to..]),
        None => line,
    }
}

#[test]
fn conflicts_lose_no_edit() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let [desk] = world.devices(["desk"]);
    let s3 = world.client();
    for path in ["both.txt", "equal", "deleted-here", "deleted-there", "gone/edited", "gone/unchanged"] {
        s3.put(&format!("/docs/{path}"), b"old");
    }
    let (laptop, proxy) = proxied_device(&world, "alice", "laptop");
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&["docs"]);
    assert_eq!(mount.tree().len(), 7);

    proxy.disconnect();
    mount.shell("rm deleted-here; mkdir merged; printf same > equal; printf +local >> both.txt");
    for path in ["deleted-there", "new", "gone/edited", "gone/added", "merged/local"] {
        mount.write(path, "local");
    }
    for path in ["both.txt", "deleted-here", "new", "merged/remote"] {
        s3.put(&format!("/docs/{path}"), b"remote");
    }
    s3.put("/docs/equal", b"same");
    s3.delete("/docs/deleted-there");
    desk.run(&["rm", "-r", "docs/gone"]);

    proxy.restore();
    mount.wait_until_uploaded();
    desk.wait();
    let expected = [
        "both (copy).txt=old+local",
        "both.txt=remote",
        "deleted-here=remote",
        "deleted-there=local",
        "equal=same",
        "gone/",
        "gone/added=local",
        "gone/edited=local",
        "merged/",
        "merged/local=local",
        "merged/remote=remote",
        "new (copy)=local",
        "new=remote",
    ];
    assert_eq!(desk.tree().into_iter().map(without_label).collect::<Vec<_>>(), expected);
    let synced = contents(&desk.root).expect("the synced folder is read");
    eventually("the mount shows the result", || contents(&mount.path("")).is_ok_and(|now| now == synced));
    mount.assert_replicated(&world, &desk);
}

#[test]
fn fsync_can_wait_for_the_server() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let (laptop, proxy) = proxied_device(&world, "alice", "laptop");
    laptop.run(&["spaces", "create", "docs"]);
    let (s3, mount) = (world.client(), Mount::at(&laptop, "cloud"));
    mount.start(&["docs", "--fsync", "server"]);
    assert_eq!(mount.status()["fsync"], "server");

    let mut file = File::create(mount.path("log")).expect("the file is created");
    for (text, expected) in [("one", "one"), (" two", "one two")] {
        file.write_all(text.as_bytes()).expect("the text is written");
        file.sync_all().expect("the file is synced");
        assert_eq!(s3.get("/docs/log"), expected.as_bytes());
    }
    mount.rename("log", "renamed");
    File::open(&mount.top).and_then(|folder| folder.sync_all()).expect("the folder is synced");
    assert_eq!(s3.list("docs", ""), ["renamed"]);

    proxy.disconnect();
    file.write_all(b" three").expect("the text is written offline");
    assert_eq!(errno(file.sync_all()), Some(Errno::NETDOWN));
    drop(file);
    proxy.restore();
    mount.wait_until_uploaded();
    assert_eq!(s3.get("/docs/renamed"), b"one two three");
}
