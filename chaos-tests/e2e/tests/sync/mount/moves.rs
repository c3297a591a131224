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
    world.operate(&["user", "quota", "bob", "1000"]);
    let scan = noise(1, 200_000);
    s3.put("/docs/in/scan", &scan);
    s3.put("/docs/other", b"other");
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&[]);

    mount.shell("mv docs/in team/; mkdir docs/in; rm docs/other");
    eventually("the deletion shares the copy's refusal", || {
        mount.status()["refused_changes"].as_u64() >= Some(2)
    });
    eventually("another deletion is not held up", || s3.list("docs", "") == ["in/scan"]);
    world.operate(&["user", "quota", "bob", "1000000"]);
    laptop.run(&["unmount", &mount.top]);
    assert!(s3.list("docs", "").is_empty() && s3.get("/team/in/scan") == scan);

    mount.start(&[]);
    mount.shell("printf first > docs/file; printf second > team/file");
    mount.wait_until_uploaded();
    proxy.disconnect();
    mount.shell("mv docs/file team/swap; mv team/file docs/file; mv team/swap team/file");
    proxy.restore();
    mount.wait_until_uploaded();
    assert_eq!([s3.get("/docs/file"), s3.get("/team/file")], [&b"second"[..], b"first"]);

    proxy.disconnect();
    mount.shell("mv docs/file team/renamed");
    bob.run(&["unshare", "team", "alice"]);
    proxy.restore();
    eventually("the move is undone", || mount.text("docs/file").as_deref() == Some("second"));
    mount.wait_until_uploaded();
    assert_eq!(s3.get("/docs/file"), b"second");
}
