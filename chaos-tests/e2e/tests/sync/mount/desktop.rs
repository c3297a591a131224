//! Links, conflicts, freeing space and thumbnails in a mount.

use super::harness::{MIB, Mount, has_fuse};
use crate::{
    common::{devices::World, eventually, files, noise},
    path_states::{Service, copy_link, download},
};
use base64::prelude::{BASE64_STANDARD, Engine};
use std::{fs, process::Command};

const PNG: &str =
    "iVBORw0KGgoAAAANSUhEUgAAAAIAAAACCAYAAABytg0kAAAAC0lEQVR4nGNgQAcAABIAAXfx+gAAAAAASUVORK5CYII=";

#[test]
fn commands_and_menus_work_in_every_kind_of_mount() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let laptop = world.device("laptop");
    laptop.run(&["spaces", "create", "docs"]);
    world.client().put("/docs/team/in/plan", b"the plan");
    for (name, options, path) in
        [("all", &[][..], "docs/team/in"), ("one", &["docs"], "team/in"), ("part", &["docs/team"], "in")]
    {
        let mount = Mount::at(&laptop, name);
        mount.start(options);
        let file = format!("{}/{path}/plan", mount.top);
        assert_eq!(download(&laptop.run(&["link", "create", &file]), "plan"), "the plan", "{name}");
        assert_eq!(
            copy_link(&laptop, &file).map(|link| download(&link, "plan")).as_deref(),
            Ok("the plan"),
            "{name}"
        );
        assert_eq!(laptop.json(&["versions", &file]).as_array().map(Vec::len), Some(1));
        laptop.run(&["mkdir", &format!("{}/{path}/{name}/new", mount.top)]);
        assert!(laptop.run(&["ls", &format!("docs/team/in/{name}")]).contains("new"));
        assert_eq!(mount.state(&format!("{path}/plan")), "online");
    }
}

#[test]
fn freeing_space_keeps_unsent_changes_and_other_pins() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let laptop = world.device("laptop");
    laptop.run(&["spaces", "create", "docs"]);
    for (path, seed) in [("in/twin", 1), ("twin", 1), ("in/deep/alone", 2), ("in/edited", 3)] {
        world.client().put(&format!("/docs/{path}"), &noise(seed, MIB));
    }
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&["docs"]);
    let [folder, twin] = ["in", "twin"].map(|path| mount.path(path).display().to_string());
    laptop.run(&["action", "keep-offline", &folder, &twin]);
    mount.wait_until_pinned();
    assert!(laptop.refused(&["action", "free-space", &format!("{folder}/twin")]).contains("pinned folder"));
    laptop.run(&["sync", "pause"]);
    eventually("the mount is paused", || mount.status()["paused"] == true);
    mount.shell("printf more >> in/edited");
    laptop.run(&["action", "free-space", &folder]);
    assert_eq!(
        ["in/deep/alone", "twin", "in/edited"].map(|path| mount.state(path)),
        ["online", "pinned", "uploading"]
    );
    assert!(mount.bytes("in/edited") == [noise(3, MIB), b"more".to_vec()].concat());
    assert!(mount.bytes("in/deep/alone") == noise(2, MIB));
}

#[test]
fn conflicts_in_a_mount_are_listed_and_resolved_without_losing_a_version() {
    if !has_fuse() {
        return;
    }
    let (world, names) = (World::new(), ["original", "copy", "both"]);
    let (laptop, s3) = (world.device("laptop"), world.client());
    laptop.run(&["spaces", "create", "docs"]);
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&["docs"]);
    names.iter().for_each(|name| mount.write(name, "first"));
    mount.wait_until_uploaded();
    laptop.run(&["sync", "pause"]);
    eventually("the mount is paused", || mount.status()["paused"] == true);
    for name in names {
        mount.write(name, "mine");
        s3.put(&format!("/docs/{name}"), b"theirs");
    }
    laptop.run(&["sync", "resume"]);
    eventually("the conflicts are listed", || {
        laptop.json(&["conflicts"]).as_array().map(Vec::len) == Some(3)
    });
    mount.wait_until_uploaded();
    assert!(laptop.run(&["status"]).contains("3 conflicts"));
    Service::watching(&laptop, world.dir.path()).shows("cloud", "problem");
    for keep in names {
        laptop.run(&["conflicts", "resolve", &format!("{}/{keep}", mount.top), "--keep", keep]);
    }
    mount.wait_until_uploaded();
    assert_eq!(names.map(|name| s3.get(&format!("/docs/{name}"))), [&b"theirs"[..], b"mine", b"theirs"]);
    assert_eq!((s3.list("docs", "").len(), laptop.json(&["conflicts"])), (4, serde_json::json!([])));
    assert!(mount.status()["problem"].is_null());
    let earlier = laptop.json(&["versions", "docs/copy"])[1]["version"].to_string();
    assert_eq!(laptop.run(&["cat", "docs/copy", "--version", &earlier]), "theirs");
    assert!(laptop.run(&["trash", "docs"]).contains("original (conflicted copy"));
}

#[test]
fn a_mount_neither_links_to_other_content_nor_drops_an_only_copy() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let laptop = world.device("laptop");
    laptop.run(&["spaces", "create", "docs"]);
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&["docs"]);
    mount.shell("mkdir in; for name in in/edited moved plan 'plan (conflicted copy, bob on desk, 2027-01-01)'; do echo secret > \"$name\"; done");
    mount.wait_until_uploaded();
    laptop.run(&["sync", "pause"]);
    eventually("the mount is paused", || mount.status()["paused"] == true);
    mount.shell("echo redacted > in/edited; mv moved private; echo harmless > moved");
    let path = |name: &str| format!("{}/{name}", mount.top);
    assert!(["in/edited", "in", "moved"].iter().all(|name| copy_link(&laptop, &path(name)).is_err()));
    assert!(laptop.refused(&["link", "create", &path("moved")]).contains("when it is synced"));
    let suspend = b"<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>";
    assert_eq!(world.client().request("PUT", "/docs", &[("versioning", "")], suspend).status, 200);
    assert!(
        laptop
            .refused(&["conflicts", "resolve", &path("plan"), "--keep", "original"])
            .contains("keeps no versions")
    );
}

#[test]
fn a_shown_folder_gets_thumbnails_and_news_and_downloads_nothing() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let (laptop, s3) = (world.device("laptop"), world.client());
    laptop.run(&["spaces", "create", "docs"]);
    for path in ["shown/a.png", "other/b.png"] {
        s3.put(&format!("/docs/{path}"), &BASE64_STANDARD.decode(PNG).expect("Base64"));
    }
    s3.put("/docs/shown/damaged.jpg", b"no picture");
    let (mount, cache) = (Mount::at(&laptop, "cloud"), world.dir.path().join("cache"));
    let started = laptop.command(&["mount", &mount.top, "docs"]).env("XDG_CACHE_HOME", &cache).output();
    assert!(started.expect("it ends").status.success());
    assert_eq!(["shown", "other"].map(|folder| mount.names(folder).len()), [2, 1]);
    let service = Service::watching(&laptop, &mount.path("shown"));
    service.shows("a.png", "online");
    eventually("the thumbnails have come", || service.reloads() == 1);
    s3.put("/docs/shown/new", b"new");
    service.shows("new", "online");
    eventually("the new file is announced", || service.reloads() > 1);

    let thumbnailer = world.dir.path().join("a-thumbnailer");
    std::os::unix::fs::symlink("/bin/cat", &thumbnailer).expect("it is made");
    assert!(
        !Command::new(thumbnailer).arg(mount.path("other/b.png")).output().expect("it ends").status.success()
    );
    for path in ["shown/a.png", "other/b.png"] {
        let uri = format!("Thumb::URI\0file://{}/{path}", mount.top);
        let has_uri = |file: &std::path::PathBuf| {
            String::from_utf8_lossy(&fs::read(file).unwrap_or_default()).contains(&uri)
        };
        eventually("both sizes are there", || files(&cache).into_iter().filter(has_uri).count() == 2);
        assert_eq!(mount.state(path), "online");
    }
}
