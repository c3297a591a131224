//! Everyday use of the desktop client, beside an `hf` device, S3 writes, a team and a colleague's share.

use super::{Desktop, Release};
use crate::{
    client::{Web, each, ok, url},
    nextcloud::{App, personal_space},
};
use holdfast_e2e::{
    devices::{Device, World, agree},
    noise,
};
use serde_json::json;
use std::{
    fs,
    time::{Duration, UNIX_EPOCH},
};

/// The smallest that version 3.16 accepts is 5 MB.
const CHUNK_BYTES: usize = 5 << 20;

const ODD_NAMES: [&str; 6] =
    ["two  spaces.txt", "100% #1 + more?", "%2F;x=1&y <z>", "nfc caf\u{e9}", "nfd cafe\u{301}", "日本語 😀"];

/// The same name in NFC and NFD.
const TWINS: [&str; 2] = ["r\u{e9}sum\u{e9}", "re\u{301}sume\u{301}"];

/// The client takes a file with the same size and second for unchanged, so every edit here changes the size.
struct Scenario {
    desktop: Desktop,
    laptop: Device,
    browser: Web,
    app: App,
    /// Alice's personal space.
    space: String,
    world: World,
}

pub(super) fn run(release: Release) {
    if !release.is_installed() {
        return;
    }
    let scenario = Scenario::new(release);
    scenario.files_arrive_from_every_side();
    scenario.edits_and_deletions_arrive();
    scenario.renames_keep_ids_and_versions();
    scenario.a_conflict_keeps_both_contents();
    scenario.files_of_equal_size_and_time_are_compared();
    scenario.a_large_file_goes_in_chunks();
    scenario.a_team_folder_survives_local_deletion_and_renaming();
    scenario.unsynced_work_survives_changes_to_a_share();
    scenario.local_names_that_look_alike_both_survive();
}

fn rename(device: &Device, from: &str, to: &str) {
    fs::rename(device.root.join(from), device.root.join(to)).expect("a rename");
}

#[track_caller]
fn content(browser: &Web, space: &str, path: &str) -> String {
    let response = browser.get("/content", &[("space", space), ("path", path)]);
    assert_eq!(response.status, 200, "{path}: {}", response.text());
    response.text()
}

impl Scenario {
    fn new(release: Release) -> Self {
        let world = World::new();
        let browser = Web::sign_in(world.web(), "alice");
        let (space, app) = (personal_space(&browser), App::new(&browser, "alice"));
        let mut laptop = world.device("laptop");
        laptop.run(&["sync", "add", &space, &laptop.root.display().to_string()]);
        laptop.start();
        let mut desktop = Desktop::new(release, world.dir.path(), &app);
        desktop.chunk_bytes = Some(CHUNK_BYTES);
        Self { desktop, laptop, browser, app, space, world }
    }

    fn put_object(&self, path: &str, text: &str) {
        self.world.client().put(&format!("/{}/{path}", self.space), text.as_bytes());
    }

    fn get_object(&self, path: &str) -> Vec<u8> {
        self.world.client().get(&format!("/{}/{path}", self.space))
    }

    /// Syncs both devices, which must then have the same files.
    #[track_caller]
    fn converge(&self) {
        self.laptop.wait();
        self.desktop.sync();
        agree(&[&self.laptop]);
        assert_eq!(self.desktop.tree(), self.laptop.tree(), "{:#?}", self.desktop.proxy.requests());
    }

    fn files_arrive_from_every_side(&self) {
        let disk = &self.desktop.disk;
        disk.write("notes/desktop.txt", "from the desktop");
        disk.write("notes/empty", "");
        disk.write("old.txt", "from long ago");
        disk.age("old.txt");
        fs::create_dir(disk.root.join("empty folder")).expect("a directory");
        self.laptop.write("notes/laptop.txt", "from the laptop");
        self.put_object("deep/er/s3.txt", "from S3");
        for name in ODD_NAMES {
            disk.write(&format!("up #1 %/{name}"), name);
            self.put_object(&format!("down #2 +/{name}"), name);
        }
        for name in TWINS {
            self.put_object(&format!("twins/{name}"), name);
        }
        self.converge();

        assert_eq!(self.get_object("notes/desktop.txt"), b"from the desktop");
        assert_eq!(disk.read("notes/laptop.txt"), "from the laptop");
        assert_eq!(disk.read("deep/er/s3.txt"), "from S3");
        assert!(self.laptop.has("notes/empty") && self.laptop.has("empty folder"));
        for name in ODD_NAMES {
            assert_eq!(self.get_object(&format!("up #1 %/{name}")), name.as_bytes());
            assert_eq!(disk.read(&format!("down #2 +/{name}")), name);
        }
        for name in TWINS {
            assert_eq!(disk.read(&format!("twins/{name}")), name);
        }
        let modified = |device: &Device| {
            fs::metadata(device.root.join("old.txt")).and_then(|found| found.modified()).expect("a time")
        };
        assert_eq!(modified(&self.laptop), modified(disk));
    }

    fn files_of_equal_size_and_time_are_compared(&self) {
        for (name, local) in [("equal/same", "price 250"), ("equal/other", "price 100")] {
            self.desktop.disk.write(name, local);
            let file = fs::File::open(self.desktop.disk.root.join(name)).expect("the file");
            file.set_modified(UNIX_EPOCH + Duration::from_secs(1_700_000_000)).expect("a time");
            let query = [("space", &*self.space), ("path", name), ("modified_ms", "1700000000000")];
            ok(self.browser.send("PUT", &url("/content", &query), b"price 250"));
        }
        self.desktop.sync();
        self.converge();
        assert!(self.desktop.file_with("price 100").display().to_string().contains("conflicted copy"));
        assert_eq!(self.browser.names(&self.space, "equal").len(), 3);

        // The client stores the listed checksum after a remote rename, and must still recognize its own rename.
        let request = json!({ "space": self.space, "from": "equal/same", "to": "equal/remote" });
        let moved = ok(self.browser.json("POST", "/files/move", request));
        self.desktop.sync();
        rename(&self.desktop.disk, "equal/remote", "equal/local");
        self.converge();
        let entry = ok(self.browser.get("/files/entry", &[("space", &self.space), ("path", "equal/local")]));
        assert_eq!(entry["id"], moved["entry"]["id"]);
    }

    fn edits_and_deletions_arrive(&self) {
        let disk = &self.desktop.disk;
        disk.write("notes/laptop.txt", "edited on the desktop");
        self.laptop.write("notes/desktop.txt", "edited on the laptop");
        self.put_object("deep/er/s3.txt", "edited over S3");
        fs::remove_dir_all(disk.root.join("down #2 +")).expect("a removal");
        fs::remove_file(self.laptop.root.join("notes/empty")).expect("a removal");
        self.world.client().delete(&format!("/{}/old.txt", self.space));
        self.converge();

        assert_eq!(self.laptop.read("notes/laptop.txt"), "edited on the desktop");
        assert_eq!(disk.read("notes/desktop.txt"), "edited on the laptop");
        assert_eq!(disk.read("deep/er/s3.txt"), "edited over S3");
        assert!(!self.laptop.has("down #2 +") && !disk.has("notes/empty") && !disk.has("old.txt"));
    }

    fn renames_keep_ids_and_versions(&self) {
        let (disk, proxy) = (&self.desktop.disk, &self.desktop.proxy);
        let identity = |path: &str| {
            let versions = ok(self.browser.get("/versions", &[("space", &self.space), ("path", path)]));
            (self.app.stat(path).text("oc:fileid"), each(&versions, "id"))
        };
        let moves = [
            ("notes/laptop.txt", "moved + renamed.txt"),
            ("deep/er/s3.txt", "shallow/er/s3.txt"),
            ("notes/desktop.txt", "notes/renamed by hf.txt"),
        ];
        let before = moves.map(|(from, _)| identity(from));
        assert!(before.iter().all(|(_, versions)| versions.len() == 2), "{before:?}");
        rename(disk, moves[0].0, moves[0].1);
        rename(disk, "deep", "shallow");
        rename(&self.laptop, moves[2].0, moves[2].1);
        self.converge();

        assert_eq!(moves.map(|(_, to)| identity(to)), before);
        assert!(moves.iter().all(|(from, to)| !disk.has(from) && disk.has(to)), "{:#?}", self.desktop.tree());
        assert_eq!(proxy.count("PUT ") + proxy.count("GET /remote.php/"), 0, "{:#?}", proxy.requests());
    }

    fn a_conflict_keeps_both_contents(&self) {
        let (disk, path) = (&self.desktop.disk, "shallow/er/s3.txt");
        disk.write(path, "the desktop's side of the conflict");
        self.laptop.write(path, "the laptop's side");
        self.laptop.wait();
        self.desktop.sync();
        assert_eq!(disk.read(path), "the laptop's side");

        self.desktop.sync();
        let copy = self.desktop.file_with("the desktop's side of the conflict");
        let copy = copy.strip_prefix(&disk.root).expect("a synced file").display().to_string();
        self.converge();
        assert_eq!(self.laptop.read(path), "the laptop's side");
        assert_eq!(self.laptop.read(&copy), "the desktop's side of the conflict");
    }

    fn a_large_file_goes_in_chunks(&self) {
        let (bytes, proxy) = (noise(1, CHUNK_BYTES + 1), &self.desktop.proxy);
        fs::write(self.desktop.disk.root.join("large.bin"), &bytes).expect("a write");
        self.converge();
        assert_eq!(proxy.count("PUT /remote.php/dav/uploads/"), 2, "{:#?}", proxy.requests());
        assert!(self.get_object("large.bin") == bytes);
    }

    fn a_team_folder_survives_local_deletion_and_renaming(&self) {
        let admin = Web::administrator(&self.world);
        ok(admin.admin("POST", "/user-groups", json!({ "name": "design" })));
        ok(admin.admin("POST", "/buckets", json!({ "name": "drafts", "owner": "group:design" })));
        ok(admin.admin("POST", "/user-groups/design/add-member", json!({ "user": "alice" })));
        self.browser.put("drafts", "logos/one.txt", b"the team's logo");
        let disk = &self.desktop.disk;
        self.desktop.sync();
        disk.write("drafts (team)/two.txt", "for the team");
        self.desktop.sync();
        let assert_intact = || {
            assert_eq!(content(&self.browser, "drafts", "logos/one.txt"), "the team's logo");
            assert_eq!(content(&self.browser, "drafts", "two.txt"), "for the team");
        };
        assert_intact();

        fs::remove_dir_all(disk.root.join("drafts (team)")).expect("a removal");
        self.desktop.sync();
        assert_intact();
        assert_eq!(disk.read("drafts (team)/logos/one.txt"), "the team's logo");

        rename(disk, "drafts (team)", "my drafts");
        disk.write("my drafts/three.txt", "written after the rename");
        self.desktop.sync();
        self.desktop.sync();
        assert_intact();
        assert_eq!(self.app.read("my drafts/three.txt"), b"written after the rename");

        disk.write("draft/four.txt", "first");
        self.desktop.sync();
        disk.write("draft/four.txt", "edited before the move");
        rename(disk, "draft", "my drafts/draft");
        self.desktop.sync();
        self.desktop.sync();
        assert_eq!(content(&self.browser, "drafts", "draft/four.txt"), "edited before the move");
        assert_eq!(self.browser.names("drafts", "draft"), ["four.txt"]);
    }

    fn unsynced_work_survives_changes_to_a_share(&self) {
        let (desktop, disk) = (&self.desktop, &self.desktop.disk);
        let bob = Web::new_user(&self.world, "bob");
        let space = personal_space(&bob);
        for name in ["a", "b", "c", "untouched"] {
            bob.put(&space, &format!("plans/{name}"), b"bob's");
        }
        let share = |role: &str| {
            let share = json!({ "space": space, "path": "plans", "user": "alice", "role": role });
            ok(bob.json("PUT", "/shares", share));
        };
        // Edits a file, adds a file and adds a folder with a file. Returns the three contents.
        let work = |name: &str| {
            [name.to_owned(), format!("{name}.new"), format!("{name}.folder/new")].map(|path| {
                let text = format!("alice's {path}");
                disk.write(&format!("plans (bob)/{path}"), &text);
                text
            })
        };
        // A refused upload fails the run. The second run acts on what the first has recorded.
        let assert_survives = |contents: &[String]| {
            for _ in 0..2 {
                desktop.try_sync();
                for text in contents {
                    desktop.file_with(text);
                }
            }
            assert_eq!(bob.names(&space, "plans").len(), 6);
            assert_eq!(["plans/b", "plans/c"].map(|path| content(&bob, &space, path)), ["bob's"; 2]);
        };

        share("editor");
        desktop.sync();
        assert_eq!(disk.read("plans (bob)/a"), "bob's");
        let accepted = work("a");
        desktop.sync();
        let paths = ["plans/a", "plans/a.new", "plans/a.folder/new"];
        assert_eq!(paths.map(|path| content(&bob, &space, path)), accepted);
        desktop.assert_idle_run_is_cheap();

        // This edit becomes a conflicted copy, in a folder that has nothing else to upload.
        let mut refused = work("b").to_vec();
        refused.push("alice's edit in a subfolder".to_owned());
        disk.write("plans (bob)/a.folder/new", &refused[3]);
        share("viewer");
        assert_survives(&refused);
        assert!(disk.has("plans (bob)/untouched"));

        let orphaned = work("c");
        let query = [("space", space.as_str()), ("path", "plans"), ("user", "alice")];
        ok(bob.send("DELETE", &url("/shares", &query), b""));
        assert_survives(&[refused, orphaned.to_vec()].concat());
        assert!(!disk.has("plans (bob)/untouched"), "{:#?}", desktop.tree());
    }

    /// The server may refuse the second name, but must not store both under one.
    fn local_names_that_look_alike_both_survive(&self) {
        let contents = ["the composed twin", "the decomposed twin"];
        for (name, text) in TWINS.into_iter().zip(contents) {
            self.desktop.disk.write(&format!("notes/{name}"), text);
            self.desktop.try_sync();
        }
        self.desktop.try_sync();
        assert_eq!(TWINS.map(|name| self.desktop.disk.read(&format!("notes/{name}"))), contents);
        assert_eq!(self.get_object(&format!("notes/{}", TWINS[0])), contents[0].as_bytes());

        let paths = TWINS.map(|name| format!("{name}/same.txt"));
        for (path, text) in paths.iter().zip(contents) {
            self.desktop.disk.write(path, text);
            self.desktop.try_sync();
        }
        self.desktop.try_sync();
        assert_eq!(paths.map(|path| self.desktop.disk.read(&path)), contents);
    }
}
