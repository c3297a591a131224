//! rclone and the Python library nc-py-api.

use super::{App, personal_space, proxy::Proxy};
use crate::client::Web;
use holdfast_e2e::{
    can,
    devices::World,
    eventually, noise, succeeds,
    suites::{clients, run},
};
use serde_json::Value;
use std::{
    fs,
    path::Path,
    process::Command,
    time::{Duration, UNIX_EPOCH},
};

/// rclone uploads a file of more than 10 MiB in chunks.
const LARGE_BYTES: usize = 11 << 20;

/// Chunked uploads and changing a file's time came with rclone 1.63.
fn check_rclone(program: &str, is_current: bool) {
    if !can(program, || succeeds(program, &["version"])) {
        return;
    }
    let world = World::new();
    let (dir, app) = (world.dir.path(), App::new(&Web::sign_in(world.web(), "alice"), "alice"));
    let proxy = Proxy::to(world.web());
    let url = format!("http://{}{}", proxy.address, app.target("files", ""));
    let mut obscure = Command::new(program);
    obscure.args(["obscure", "--config", "", "--", &app.password]);
    let password = format!("--webdav-pass={}", run(obscure).trim());
    let rclone = |args: &[&str]| {
        let mut command = Command::new(program);
        command.args(args).args(["--quiet", "--config", "", "--retries", "1", "--low-level-retries", "1"]);
        command.args(["--webdav-vendor", "nextcloud", "--webdav-url", &url]);
        command.args(["--webdav-user", "alice", &password]).current_dir(dir);
        run(command)
    };

    let (source, modified) = (dir.join("source"), UNIX_EPOCH + Duration::from_secs(1_600_000_000));
    fs::create_dir_all(source.join("a/ü #1")).expect("a directory");
    let samples = [("empty", 0), ("a/ü #1/100% + more?.txt", 1000), ("large", LARGE_BYTES)];
    for (path, bytes) in samples {
        fs::write(source.join(path), noise(1, bytes)).expect("a write");
        fs::File::open(source.join(path)).and_then(|file| file.set_modified(modified)).expect("a time");
    }
    rclone(&["copy", "source", ":webdav:first"]);
    if is_current {
        assert_eq!(proxy.count("PUT /remote.php/dav/uploads/"), 2, "{:#?}", proxy.requests());
    }
    rclone(&["moveto", ":webdav:first", ":webdav:tree"]);
    assert_eq!(app.names(""), ["tree"]);

    // `check` also passes when the server has no hashes.
    rclone(&["check", "source", ":webdav:tree"]);
    let hashes = |place: &str| {
        let mut lines: Vec<String> = rclone(&["sha1sum", place]).lines().map(str::to_owned).collect();
        lines.sort();
        lines
    };
    assert_eq!(hashes(":webdav:tree"), hashes("source"));

    rclone(&["copyto", ":webdav:tree/large", ":webdav:copy"]);
    assert!(app.read("copy") == noise(1, LARGE_BYTES));
    if is_current {
        rclone(&["touch", "--timestamp", "2021-02-03T04:05:06", ":webdav:copy"]);
        assert_eq!(app.stat("copy").text("d:getlastmodified"), "Wed, 03 Feb 2021 04:05:06 GMT");
    }
    rclone(&["copy", ":webdav:tree", "back"]);
    for (path, bytes) in samples {
        let back = dir.join("back").join(path);
        assert!(fs::read(&back).expect("a file") == noise(1, bytes), "{path}");
        assert_eq!(
            fs::metadata(back).and_then(|found| found.modified()).expect("a time"),
            modified,
            "{path}"
        );
    }

    eventually("rclone shows the used space", || {
        let about: Value = serde_json::from_str(&rclone(&["about", "--json", ":webdav:"])).expect("JSON");
        about["used"].as_u64().expect("a number") >= LARGE_BYTES as u64
    });
    rclone(&["purge", ":webdav:tree"]);
    assert_eq!(app.names(""), ["copy"]);
}

#[test]
fn rclone_of_debian_copies_checks_and_purges() {
    check_rclone("rclone", false);
}

#[test]
fn current_rclone_also_uploads_in_chunks_and_sets_times() {
    check_rclone(&clients().join("rclone/bin/rclone").display().to_string(), true);
}

#[test]
fn nc_py_api_manages_files_shares_trash_and_versions() {
    let library = clients().join("nc-py-api");
    if !can("nc-py-api", || library.join("nc_py_api").is_dir()) {
        return;
    }
    let world = World::new();
    let browsers = [("alice", Web::sign_in(world.web(), "alice")), ("bob", Web::new_user(&world, "bob"))];
    let passwords = browsers.map(|(user, browser)| {
        personal_space(&browser);
        App::new(&browser, user).password
    });
    let mut python = Command::new("python3");
    python.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/nextcloud_calls.py"));
    python.arg(format!("http://{}", world.web())).args(passwords);
    python.env("PYTHONPATH", library).env("PYTHONDONTWRITEBYTECODE", "1").current_dir(world.dir.path());
    println!("{}", run(python));
}
