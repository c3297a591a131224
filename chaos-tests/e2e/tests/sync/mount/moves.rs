//! Moves between spaces.

use super::harness::{Mount, has_fuse, proxied_device};
use crate::common::{devices::World, eventually, noise};

#[test]
fn a_moved_file_stays_on_the_server_until_its_copy_is_stored() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    let (s3, bob) = (world.client(), world.device_of("bob", "bobs"));
    let (laptop, proxy) = proxied_device(&world, "alice", "laptop");
    laptop.run(&["spaces", "create", "docs"]);
    bob.run(&["spaces", "create", "team"]);
    bob.run(&["share", "team", "alice", "--role", "editor"]);
    s3.put("/team/taken", b"old");
    world.operate(&["user", "quota", "bob", "1000"]);
    let scan = noise(1, 200_000);
    s3.put("/docs/in/scan", &scan);
    s3.put("/docs/other", b"other");
    let edited = ["appended", "saved", "taken"];
    for (name, extra) in edited.into_iter().zip(1..) {
        s3.put(&format!("/docs/{name}"), &scan[extra..]);
    }
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&[]);

    laptop.run(&["sync", "pause"]);
    mount.shell(
        "mv docs/in docs/appended docs/saved docs/taken team/; mkdir docs/in; printf new > docs/taken
        echo more >> team/appended; sed -i 1d team/saved; rm docs/other",
    );
    laptop.run(&["sync", "resume"]);
    eventually("the deletion shares the copy's refusal", || {
        mount.status()["refused_changes"].as_u64() >= Some(8)
    });
    eventually("another deletion is not held up", || {
        s3.list("docs", "") == ["appended", "in/scan", "saved", "taken"]
    });
    assert!(s3.get("/docs/taken") == scan[3..]);
    world.operate(&["user", "quota", "bob", "9000000"]);
    laptop.run(&["unmount", &mount.top]);
    assert!(s3.list("docs", "") == ["taken"] && s3.get("/team/in/scan") == scan);

    mount.start(&[]);
    mount.shell("printf first > docs/file; printf second > team/file");
    mount.wait_until_uploaded();
    proxy.disconnect();
    mount.shell("mv docs/file team/swap; mv team/file docs/file; mv team/swap team/file");
    proxy.restore();
    mount.wait_until_uploaded();
    assert_eq!([s3.get("/docs/file"), s3.get("/team/file")], [&b"second"[..], b"first"]);

    proxy.disconnect();
    mount.shell("mv docs/file team/away; mv team/away docs/file");
    proxy.restore();
    mount.wait_until_uploaded();

    proxy.disconnect();
    mount.shell("mv docs/file team/renamed");
    bob.run(&["unshare", "team", "alice"]);
    proxy.restore();
    eventually("the move is undone", || mount.text("docs/file").as_deref() == Some("second"));
    mount.wait_until_uploaded();
    assert_eq!(s3.get("/docs/file"), b"second");
}

#[test]
fn moved_files_of_one_size_and_time_each_wait_for_their_own_copy() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let (s3, laptop) = (world.client(), world.device("laptop"));
    ["docs", "team"].iter().for_each(|name| drop(laptop.run(&["spaces", "create", name])));
    let policy = br#"{"Statement": [
        {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::team/b"}]}"#;
    assert_eq!(s3.request("PUT", "/team", &[("policy", "")], policy).status, 204);
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&[]);
    mount.shell("for name in a b c; do echo $name > docs/$name; touch -d 2020-01-01 docs/$name; done");
    mount.wait_until_uploaded();
    laptop.run(&["sync", "pause"]);
    mount.shell("mv docs/a docs/b docs/c team/");
    laptop.run(&["sync", "resume"]);
    eventually("only the refused move waits", || mount.status()["pending_changes"].as_u64() <= Some(2));
    assert_eq!(s3.list("docs", ""), ["b"]);
}
