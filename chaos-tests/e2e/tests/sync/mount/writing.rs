//! Ordinary file operations, and what they send to the server.

use super::harness::{MIB, Mount, device_via, errno, has_fuse, read_at, with_root};
use crate::common::{devices::World, network::Network, noise, random::Rng};
use rustix::{
    fs::{CWD, FileType, Mode, RenameFlags, XattrFlags},
    io::Errno,
};
use std::{
    fs::{self, File},
    io::ErrorKind,
    os::unix::fs::{FileExt, MetadataExt},
    path::Path,
    sync::atomic::Ordering,
};

/// Each script is uploaded before the next one runs. `small` and `large` are on the server from the start.
const SCRIPTS: [&str; 3] = [
    r"mkdir -p a/b empty gone; echo one > a/one; echo two > a/b/two; echo three > three; echo x > gone/x
    : > blank; seq 100000 > numbers; echo text > 'größe und maß.txt'
    ln -s a/one link; ln -s missing dangling
    printf '#!/bin/sh\necho ran\n' > script; chmod +x script; ./script
    echo brief > brief; mv brief renamed; rm renamed
    echo more >> small; printf x | dd of=large bs=1 seek=3000000 conv=notrunc status=none",
    r#"echo more >> a/one; truncate -s 1000 numbers; truncate -s 300000 numbers
    mv three swap; mv a/b/two three; mv swap a/b/two
    rm -r gone; ln -sfn three link; chmod +x small; fallocate -l 5000 reserved
    python3 -c 'if True:
        import mmap
        with open("large", "r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
            memory[4090:4100] = b"0123456789"
            memory.flush()
            memory[-3:] = b"end"'"#,
    r"mv a swap; mv empty a; mv swap empty; mv empty/b b; echo new > b/new
    rm blank; mkdir blank; rmdir a; echo file > a; mv numbers b/two
    truncate -s 4500000 large; echo end >> large; cp small copy
    chmod -x script; echo old > old; touch -d @1000000000 old three",
];

fn write_randomly(path: &Path) {
    let (file, mut rng) = (File::options().write(true).open(path).expect("the file opens"), Rng::new(1));
    for _ in 0..50 {
        let bytes = noise(rng.bits(), 1 + rng.below(20_000));
        file.write_all_at(&bytes, rng.below(5 * MIB) as u64).expect("the range is written");
    }
}

#[test]
fn ordinary_operations_give_the_same_result_as_on_a_local_disk() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let [desk] = world.devices(["desk"]);
    let laptop = world.device("laptop");
    let local = with_root(&laptop, world.dir.path().join("local"));
    fs::create_dir(&local.root).expect("the folder is made");
    for (name, bytes) in [("small", noise(1, 10_000)), ("large", noise(2, 5 * MIB))] {
        world.client().put(&format!("/docs/{name}"), &bytes);
        fs::write(local.root.join(name), bytes).expect("the file is written");
    }
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&["docs"]);
    assert_eq!(mount.status()["read_only"], false);

    for script in SCRIPTS {
        assert_eq!(mount.shell(script), local.shell(script));
        assert_eq!(mount.tree(), local.tree(), "{script}");
        mount.wait_until_uploaded();
    }
    write_randomly(&mount.path("large"));
    write_randomly(&local.root.join("large"));

    let open = File::options().read(true).write(true).open(mount.path("a")).expect("the file opens");
    for path in [mount.path("a"), local.root.join("a")] {
        fs::remove_file(path).expect("the file is removed");
    }
    open.write_all_at(b"still open", 5).expect("a deleted file is written");
    open.sync_all().expect("a deleted file is synced");
    assert_eq!(read_at(&open, 0, 15), b"file\nstill open");
    assert_eq!(mount.tree(), local.tree());
    drop(open);

    mount.assert_replicated(&world, &desk);
    assert_eq!(desk.tree(), local.tree());
    for path in ["old", "three"].into_iter().flat_map(|name| [mount.path(name), desk.root.join(name)]) {
        assert_eq!(fs::metadata(&path).expect("the file exists").mtime(), 1_000_000_000, "{path:?}");
    }
}

#[test]
fn unsupported_operations_fail_with_the_documented_errors() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let laptop = world.device("laptop");
    laptop.run(&["spaces", "create", "docs"]);
    laptop.run(&["spaces", "create", "music"]);
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&[]);
    mount.shell("mkdir docs/folder; printf one > docs/folder/one; printf two > docs/two");
    let [one, two, new] = ["docs/folder/one", "docs/two", "docs/new"].map(|path| mount.path(path));

    assert_eq!(errno(fs::hard_link(&one, &new)), Some(Errno::PERM));
    assert_eq!(rustix::fs::mknodat(CWD, &new, FileType::CharacterDevice, Mode::RUSR, 1), Err(Errno::PERM));
    assert_eq!(rustix::fs::setxattr(&one, "user.own", b"value", XattrFlags::empty()), Err(Errno::NOTSUP));
    assert_eq!(rustix::fs::renameat_with(CWD, &one, CWD, &two, RenameFlags::EXCHANGE), Err(Errno::INVAL));
    assert_eq!(errno(fs::remove_dir(mount.path("docs/folder"))), Some(Errno::NOTEMPTY));
    assert_eq!(errno(fs::rename(&two, mount.path("music/two"))), Some(Errno::XDEV));
    for change in [fs::create_dir(mount.path("space")), fs::remove_dir(mount.path("music"))] {
        assert_eq!(change.map_err(|error| error.kind()), Err(ErrorKind::PermissionDenied));
    }

    mount.shell("mv docs/two music/");
    mount.wait_until_uploaded();
    assert_eq!(world.client().list("docs", ""), ["folder/one"]);
    assert_eq!(world.client().get("/music/two"), b"two");
}

#[test]
fn saving_by_rename_keeps_history_and_links() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let laptop = world.device("laptop");
    laptop.run(&["spaces", "create", "docs"]);
    world.client().put("/docs/plan", b"1");
    laptop.run(&["link", "create", "docs/plan"]);
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&["docs"]);

    mount.write("plan.new", "22");
    mount.rename("plan.new", "plan");
    mount.wait_until_uploaded();

    // The temporary file reaches the server before it is renamed.
    mount.write("plan.slow", "333");
    mount.wait_until_uploaded();
    mount.rename("plan.slow", "plan");
    mount.wait_until_uploaded();

    mount.rename("plan", "plan.old");
    mount.write("plan", "4444");
    fs::remove_file(mount.path("plan.old")).expect("the file is removed");
    mount.wait_until_uploaded();

    let versions = laptop.json(&["versions", "docs/plan", "--all"]);
    let kept = versions.as_array().into_iter().flatten().filter(|version| version["deleted"] == false);
    assert_eq!(kept.map(|version| version["bytes"].clone()).collect::<Vec<_>>(), [4, 3, 2, 1]);
    assert_eq!(laptop.json(&["link", "list", "docs"])[0]["path"], "plan");
    assert_eq!(world.client().list("docs", ""), ["plan"]);
    assert_eq!(world.client().get("/docs/plan"), b"4444");
}

#[test]
fn a_small_edit_of_a_large_file_transfers_little() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let network = Network::to(&world.sync);
    let laptop = device_via(&world, "alice", "laptop", &network.address, "quic");
    laptop.run(&["spaces", "create", "docs"]);
    let mut large = noise(3, 32 * MIB);
    world.client().put("/docs/large", &large);
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&["docs"]);
    let transferred_by = |script: &str| {
        let before = network.habits.carried_bytes.load(Ordering::Relaxed);
        mount.shell(script);
        mount.wait_until_uploaded();
        network.habits.carried_bytes.load(Ordering::Relaxed) - before
    };

    // A chunk has up to 2 MiB, and the counter includes both directions.
    let bytes = transferred_by("dd if=/dev/zero of=large bs=4K seek=5000 count=1 conv=notrunc status=none");
    assert!((1..8 << 20).contains(&bytes), "{bytes} bytes for a write of 4 KiB");
    large[5000 * 4096..][..4096].fill(0);
    let bytes = transferred_by("printf end >> large");
    assert!(bytes < 8 << 20, "{bytes} bytes for an append");
    large.extend(b"end");
    let bytes = transferred_by("mv large moved; chmod +x moved");
    assert!(bytes < 256 << 10, "{bytes} bytes for a new name and mode");
    assert!(world.client().get("/docs/moved") == large);
}
