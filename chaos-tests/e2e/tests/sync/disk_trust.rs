//! No file is taken for another, and no write is lost, whatever the disk and other programs do.

use crate::common::{
    devices::{Device, World, agree},
    eventually,
    mounted::{Image, Mounted},
    possible, succeeds,
};
use std::{fs::File, io::Write};

/// A device whose folder is on a disk of its own. It ends before that is unmounted.
struct OnDisk {
    device: Device,
    mounted: Option<Mounted>,
    image: Image,
}

fn on_disk(world: &World, make: fn(std::path::PathBuf, u64) -> Option<Image>) -> Option<OnDisk> {
    let image = possible("making a disk", make(world.dir.path().join("disk"), 64))?;
    let mounted = Some(possible("mounting a disk", image.mount())?);
    let mut device = world.device("laptop");
    device.root = image.path.join("docs");
    device.run(&["sync", "add", "docs", &device.path("")]);
    device.start();
    Some(OnDisk { device, mounted, image })
}

#[test]
fn a_link_follows_a_rename_but_not_a_reused_inode_and_an_idle_disk_can_be_ejected() {
    let world = World::new();
    let [desk] = world.devices(["desk"]);
    let Some(mut disk) = on_disk(&world, Image::ext4) else { return };
    let laptop = &mut disk.device;
    laptop.shell("echo Bob earns 3000 > draft; touch -d @1700000000 draft");
    laptop.wait();
    laptop.run(&["link", "create", "docs/draft"]);
    laptop.kill();
    let inode = laptop.shell("echo edited >> draft; mv draft bob; stat -c %i bob");
    laptop.start();
    laptop.wait();
    assert!(laptop.run(&["link", "list"]).contains("bob"));
    laptop.kill();
    assert_eq!(laptop.shell("cp -p bob ../form; rm bob; cp -p ../form eve; stat -c %i eve"), inode);
    laptop.start();
    agree(&[laptop, &desk]);
    assert!(!laptop.run(&["link", "list"]).contains("docs/eve"));

    let path = disk.image.path.display().to_string();
    eventually("the disk is ejected", || succeeds("umount", &[&path]));
    disk.mounted = None;
    desk.shell("rm eve; echo text > new");
    desk.wait();
    disk.mounted = disk.image.mount();
    agree(&[&disk.device, &desk]);
    assert_eq!(desk.tree(), ["new=text\n"]);
    disk.device.write("watched", "text");
    eventually("the disk is watched again", || desk.has("watched"));
}

#[test]
fn an_edit_that_keeps_size_and_time_is_found_without_change_times() {
    let world = World::new();
    let [desk] = world.devices(["desk"]);
    let Some(disk) = on_disk(&world, Image::exfat) else { return };
    for text in ["first", "later"] {
        disk.device.shell(&format!("printf {text} 1<> vault; touch -d @1700000000 vault"));
        eventually("the edit arrives", || desk.has("vault") && desk.read("vault") == text);
        disk.device.wait();
    }
}

#[test]
fn without_lasting_inodes_a_renamed_folder_keeps_its_link_and_swapped_twins_are_noticed() {
    let world = World::new();
    let [desk] = world.devices(["desk"]);
    let Some(mut disk) = on_disk(&world, Image::exfat) else { return };
    let laptop = &mut disk.device;
    laptop.shell("mkdir hr; for n in a b c; do echo $n$n > hr/$n; done; echo A > a; echo B > b; touch -d @1700000000 a b");
    laptop.wait();
    laptop.run(&["link", "create", "docs/hr"]);
    laptop.run(&["sync", "pause"]);
    laptop.shell("rm hr/a; mv hr people");
    laptop.run(&["sync", "resume"]);
    laptop.wait();
    assert!(laptop.run(&["link", "list"]).contains("docs/people"), "most of its files are the evidence");
    let pid = laptop.daemon.as_ref().expect("it runs").id();
    laptop.shell(&format!(
        "kill -STOP {pid}; rm people/b; echo other > people/c; mv people staff; kill -CONT {pid}"
    ));
    eventually("the observed rename is the evidence", || {
        laptop.run(&["link", "list"]).contains("docs/staff")
    });
    laptop.wait();

    laptop.kill();
    laptop.shell("mv a c; mv b a; mv c b");
    disk.mounted = None;
    disk.mounted = disk.image.mount();
    disk.device.start();
    disk.device.wait();
    desk.wait();
    assert_eq!([desk.read("a"), desk.read("b")], ["B\n", "A\n"]);
}

#[test]
fn links_follow_their_files_through_renames_on_another_computer() {
    let world = World::new();
    let [_desk] = world.devices(["desk"]);
    let Some(mut disk) = on_disk(&world, Image::exfat) else { return };
    disk.device.shell(
        "mkdir -p public private/2026 plan; echo menu > public/menu; echo salaries > private/2026/pay; echo draft > plan/text
        echo Bob earns 3000 > bob; echo Eve earns 50000 > eve",
    );
    disk.device.wait();
    for path in ["public", "plan", "bob"] {
        disk.device.run(&["link", "create", &format!("docs/{path}")]);
    }
    disk.device.kill();
    disk.device.shell(
        "mv public old; mv private public; mv bob swap; mv eve bob; mv swap eve
        mkdir copy; cp -p plan/text copy; echo the final text > plan/text; touch -r eve plan/text",
    );
    disk.mounted = None;
    disk.mounted = disk.image.mount();
    // The disk numbers its files in the order in which they are first seen.
    disk.device.shell("touch ../{1..20}; ls -lR");
    disk.device.start();
    disk.device.wait();
    let links = disk.device.run(&["link", "list"]);
    for (path, has_link) in
        [("old", true), ("public", false), ("eve", true), ("bob", false), ("plan", true), ("copy", false)]
    {
        assert_eq!(links.contains(&format!("docs/{path}")), has_link, "{path}: {links}");
    }
}

#[test]
fn a_file_that_is_open_for_writing_is_neither_replaced_nor_deleted() {
    let world = World::new();
    let [laptop, desk] = world.devices(["laptop", "desk"]);
    let names = ["corrected", "old/deleted", "idle"];
    names.iter().for_each(|name| laptop.write(name, "head\n"));
    agree(&[&laptop, &desk]);
    let mut logs = names.map(|name| File::options().append(true).open(laptop.path(name)).expect("it opens"));
    desk.shell("echo HEAD > corrected; echo HEAD > idle; rm -r old");
    desk.wait();
    assert!(laptop.refused(&["sync", "wait"]).contains("4 files are not synced"));
    assert_eq!(laptop.run(&["sync", "status"]).matches("open for writing").count(), 4);
    logs[..2].iter_mut().for_each(|log| log.write_all(b"row\n").expect("it is written"));
    drop(logs);
    eventually("the closing is noticed", || laptop.read("idle") == "HEAD\n");
    agree(&[&laptop, &desk]);
    assert_eq!(laptop.shell("find .holdfast/trash -type f"), "", "the server has every version");
    assert_eq!(
        desk.tree().iter().filter(|line| line.ends_with("head\nrow\n")).count(),
        2,
        "{:?}",
        desk.tree()
    );
}
