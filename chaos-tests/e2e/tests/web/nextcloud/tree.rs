//! The tree that apps see: its tags, ids, mounts, permissions and listings.

use super::{App, Entry, android, entries, expect, ios, personal_space};
use crate::client::{Web, ok, url};
use holdfast_e2e::{
    client::Response,
    devices::{PASSWORD, World},
};
use serde_json::json;
use std::thread;

/// Alice's folder `plans`, as bob sees it.
const PLANS: &str = "plans (alice)";

/// Of `hello world`.
const CHECKSUMS: [&str; 3] = [
    "MD5:5eb63bbbe01eeed093cb22bb8f5acdc3",
    "SHA1:2aae6c35c94fcfb415dbe95f408b9ce91ee846ed",
    "SHA256:b94d27b9934d3e08a52e52d7da7dabfac484efe37a5380ee9088f7ace2efcde9",
];

const LOCK: &[u8] =
    b"<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>";

/// Bob's app. Alice has shared `plans` with him as an editor, which holds `2030/a.txt`.
struct Setup {
    world: World,
    alice: Web,
    bob: Web,
    app: App,
}

impl Setup {
    fn new() -> Self {
        let world = World::new();
        let (alice, bob) = (Web::sign_in(world.web(), "alice"), Web::new_user(&world, "bob"));
        assert_eq!([&alice, &bob].map(personal_space), ["alice", "bob"]);
        alice.put("alice", "plans/2030/a.txt", b"alice's");
        let setup = Self { app: App::new(&bob, "bob"), world, alice, bob };
        setup.share("plans", "editor");
        setup
    }

    fn share(&self, path: &str, role: &str) {
        let share = json!({ "space": "alice", "path": path, "user": "bob", "role": role });
        ok(self.alice.json("PUT", "/shares", share));
    }

    fn unshare(&self, path: &str) {
        let query = [("space", "alice"), ("path", path), ("user", "bob")];
        ok(self.alice.send("DELETE", &url("/shares", &query), b""));
    }

    fn rename_as_alice(&self, from: &str, to: &str) {
        ok(self.alice.json("POST", "/files/move", json!({ "space": "alice", "from": from, "to": to })));
    }

    fn phones(&self) -> [App; 2] {
        [android::AGENT, ios::AGENT]
            .map(|agent| App { web: self.app.web.with("user-agent", agent), ..self.app.clone() })
    }

    /// Creates the team space `drafts` with bob and an administrator, and returns the administrator's app.
    fn add_team(&self) -> App {
        let admin = Web::administrator(&self.world);
        ok(admin.admin("POST", "/user-groups", json!({ "name": "design" })));
        ok(admin.admin("POST", "/buckets", json!({ "name": "drafts", "owner": "group:design" })));
        for user in ["admin", "bob"] {
            ok(admin.admin("POST", "/user-groups/design/add-member", json!({ "user": user })));
        }
        App::new(&admin, "admin")
    }
}

/// A COPY or a MOVE.
fn transfer(app: &App, method: &str, from: &str, to: &str) -> Response {
    let destination = app.target("files", to);
    app.file(method, from, &[("destination", destination.as_str())], b"")
}

fn set_properties(app: &App, path: &str, properties: &str) -> Response {
    let body = format!(
        "<d:propertyupdate xmlns:d='DAV:' xmlns:oc='http://owncloud.org/ns'>\
         <d:set><d:prop>{properties}</d:prop></d:set></d:propertyupdate>"
    );
    app.file("PROPPATCH", path, &[], body.as_bytes())
}

/// Runs `check` so many times, while an entry changes between its two names.
fn while_renaming(names: [&str; 2], rename: impl Fn(&str, &str), rounds: usize, check: impl Fn() + Send) {
    thread::scope(|scope| {
        let checker = scope.spawn(move || (0..rounds).for_each(|_| check()));
        while !checker.is_finished() {
            rename(names[0], names[1]);
            rename(names[1], names[0]);
        }
    });
}

#[test]
fn tags_change_with_content_and_rights_and_ids_last() {
    let setup = Setup::new();
    let (app, s3) = (&setup.app, setup.world.client());
    for key in ["/bob/work/deep/a.txt", "/bob/other/b.txt"] {
        s3.put(key, b"one");
    }
    let (shared_folder, shared_file) = ("plans (alice)/2030", "plans (alice)/2030/a.txt");
    let paths = ["", "work", "work/deep", "other", PLANS, shared_folder, shared_file];
    let tags = || paths.map(|path| app.stat(path).text("d:getetag"));
    let changed_by = |action: &dyn Fn()| -> Vec<&str> {
        let before = tags();
        action();
        let after = tags();
        (0..paths.len()).filter(|index| before[*index] != after[*index]).map(|index| paths[index]).collect()
    };
    let nothing: [&str; 0] = [];
    assert_eq!(changed_by(&|| drop((app.list(""), app.read(shared_file)))), nothing);
    assert_eq!(changed_by(&|| s3.put("/alice/private/c.txt", b"one")), nothing);
    assert_eq!(changed_by(&|| s3.put("/bob/work/deep/a.txt", b"two")), ["", "work", "work/deep"]);
    assert_eq!(changed_by(&|| s3.put("/alice/plans/2030/b.txt", b"one")), ["", PLANS, shared_folder]);
    assert_eq!(changed_by(&|| s3.delete("/alice/plans/2030/b.txt")), ["", PLANS, shared_folder]);
    // The desktop app reads new permissions only in folders whose tag has changed.
    assert_eq!(changed_by(&|| setup.share("plans", "viewer")), ["", PLANS, shared_folder]);
    for entry in app.list("") {
        let alone = app.stat(entry.name());
        for property in ["d:getetag", "oc:id", "oc:permissions", "oc:size"] {
            assert_eq!(entry.text(property), alone.text(property), "{property} of {}", entry.href);
        }
    }
    let root = tags()[0].clone();
    setup.share("private", "viewer");
    let with_share = tags()[0].clone();
    setup.unshare("private");
    assert!(root != with_share && with_share != tags()[0]);

    let id = |path: &str| app.stat(path).text("oc:id");
    let (folder, file) = (id("work/deep"), app.stat("work/deep/a.txt"));
    expect(201, transfer(app, "MOVE", "work/deep/a.txt", "work/deep/renamed.txt"));
    expect(201, transfer(app, "MOVE", "work/deep", "other/deep"));
    expect(404, app.file("PROPFIND", "work/deep", &[("depth", "0")], b""));
    let path = "other/deep/renamed.txt";
    assert_eq!([id("other/deep"), id(path)], [folder, file.text("oc:id")]);
    assert_eq!(app.stat(path).text("d:getetag"), file.text("d:getetag"));
    assert_eq!(app.put(path, b"three").headers["oc-fileid"], file.text("oc:id"));
    let copy = expect(201, transfer(app, "COPY", path, "copy.txt"));
    assert_eq!(copy.headers["oc-fileid"], id("copy.txt"));
    assert_ne!(id("copy.txt"), id(path));

    setup.share("plans/2030", "viewer");
    assert_ne!(id("2030 (alice)/a.txt"), id(shared_file), "two shares show one file");
}

#[test]
fn mounts_have_stable_names_that_never_collide() {
    let setup = Setup::new();
    let (app, s3, colleague) = (&setup.app, setup.world.client(), setup.add_team());
    assert_eq!(app.names(""), ["drafts (team)", PLANS]);
    ok(setup.bob.json("POST", "/spaces", json!({ "name": "photos" })));
    s3.put("/bob/taken (alice)/mine.txt", b"bob's");
    for (file, shared) in
        [("note.txt", "note.txt"), ("old/plans/b.txt", "old/plans"), ("taken/c.txt", "taken")]
    {
        setup.alice.put("alice", file, file.as_bytes());
        setup.share(shared, "viewer");
    }
    let names = [
        "drafts (team)",
        "note.txt (alice)",
        "photos (space)",
        PLANS,
        "plans (alice, 2)",
        "taken (alice)",
        "taken (alice, 2)",
    ];
    assert_eq!(app.names(""), names);
    assert!(app.list("").iter().all(Entry::is_folder));
    assert_eq!(app.names("note.txt (alice)"), ["note.txt"]);
    assert_eq!(app.read("plans (alice, 2)/b.txt"), b"old/plans/b.txt");
    assert_eq!(app.names("taken (alice)"), ["mine.txt"]);

    let id = |path: &str| app.stat(path).text("oc:id");
    let (plans, team) = (id(PLANS), id("drafts (team)"));
    setup.rename_as_alice("plans", "ideas");
    setup.rename_as_alice("note.txt", "memo.txt");
    ok(setup.bob.json("PATCH", "/spaces", json!({ "space": "drafts", "display_name": "Studio" })));
    assert_eq!(app.names(""), names);
    assert_eq!(id(PLANS), plans);
    assert_eq!(app.read("plans (alice)/2030/a.txt"), b"alice's");
    assert_eq!(app.read("note.txt (alice)/memo.txt"), b"note.txt");

    app.put("drafts (team)/logo.txt", b"the team's");
    for taken in ["PLANS (alice)", "taken (alice)"] {
        expect(412, transfer(app, "MOVE", "drafts (team)", taken));
    }
    expect(201, transfer(app, "MOVE", "drafts (team)", "Design"));
    assert_eq!(id("Design"), team);
    assert_eq!(app.read("Design/logo.txt"), b"the team's");
    expect(404, app.file("PROPFIND", "drafts (team)", &[("depth", "0")], b""));
    assert_eq!(colleague.names(""), ["Studio (team)"]);

    s3.put("/bob/Design/mine.txt", b"bob's");
    assert_eq!(app.names("")[..2], ["Design", "Design [personal]"]);
    assert_eq!(app.names("Design"), ["logo.txt"]);
    app.put("Design [personal]/new.txt", b"new");
    assert_eq!(s3.list("bob", "Design/"), ["Design/mine.txt", "Design/new.txt"]);

    // The desktop app uploads its unsynced files into a folder that has vanished.
    setup.unshare("ideas");
    expect(201, app.file("MKCOL", PLANS, &[], b""));
    app.put("plans (alice)/unsynced.txt", b"unsynced");
    assert_eq!(s3.get("/bob/plans (alice)/unsynced.txt"), b"unsynced");
    assert_ne!(id(PLANS), plans);
    setup.share("ideas", "editor");
    assert_eq!(app.names("ideas (alice)"), ["2030"]);
    assert_eq!(app.names(PLANS), ["unsynced.txt"]);
}

#[test]
fn a_mount_cannot_be_deleted_or_replaced() {
    let setup = Setup::new();
    let app = &setup.app;
    setup.add_team();
    app.put("drafts (team)/logo.txt", b"the team's");
    setup.world.client().put("/bob/mine/a.txt", b"bob's");
    for mount in ["drafts (team)", PLANS, ""] {
        assert!(!app.stat(mount).text("oc:permissions").contains('D'), "{mount}");
        expect(403, app.file("DELETE", mount, &[], b""));
        expect(405, app.file("PUT", mount, &[], b"a file"));
        expect(405, app.file("MKCOL", mount, &[], b""));
        for method in ["MOVE", "COPY"] {
            expect(403, transfer(app, method, "mine", mount));
            expect(403, transfer(app, method, mount, "mine/inside"));
        }
    }
    assert_eq!(app.names(""), ["drafts (team)", "mine", PLANS]);
    assert_eq!(app.names("mine"), ["a.txt"]);
    assert_eq!(app.read("drafts (team)/logo.txt"), b"the team's");
    assert_eq!(app.read("plans (alice)/2030/a.txt"), b"alice's");
}

#[test]
fn no_app_is_told_to_delete_unsynced_work_in_a_read_only_or_lost_share() {
    let setup = Setup::new();
    let (desktop, phones) = (&setup.app, setup.phones());
    let (folder, file, new) = ("plans (alice)/2030", "plans (alice)/2030/a.txt", "plans (alice)/2030/new");
    let letters = |app: &App, path: &str| app.stat(path).text("oc:permissions");
    for app in phones.iter().chain([desktop]) {
        assert_eq!([PLANS, folder, file].map(|path| letters(app, path)), ["SGNVCK", "SGDNVCK", "SGDNVW"]);
    }

    setup.share("plans", "viewer");
    assert_eq!([PLANS, folder, file].map(|path| letters(desktop, path)), ["SGNVCK", "SGCK", "SG"]);
    assert_eq!(desktop.list(PLANS)[0].text("oc:permissions"), "SGCK");
    for phone in &phones {
        assert_eq!([PLANS, folder, file].map(|path| letters(phone, path)), ["SGNV", "SG", "SG"]);
    }
    for app in phones.iter().chain([desktop]) {
        let (upload, destination) = (app.target("uploads", "1"), app.target("files", new));
        for refusal in [
            app.file("PUT", file, &[], b"bob's"),
            app.file("PUT", new, &[], b"bob's"),
            app.file("MKCOL", new, &[], b""),
            app.file("DELETE", file, &[], b""),
            transfer(app, "MOVE", file, new),
            set_properties(app, file, "<d:lastmodified>1700000000</d:lastmodified>"),
            app.request("MKCOL", &upload, &[("destination", destination.as_str())], b""),
        ] {
            assert!(!expect(403, refusal).elements("s:message")[0].is_empty());
        }
    }
    assert_eq!(desktop.names(folder), ["a.txt"]);
    assert_eq!(desktop.read(file), b"alice's");

    let id = desktop.stat(PLANS).text("oc:id");
    setup.unshare("plans");
    for phone in &phones {
        assert_eq!(phone.names(""), [PLANS]);
        let lost = phone.list("").remove(0);
        assert!(lost.is_folder() && lost.text("oc:id") == id, "{lost:?}");
        // The Android app deletes its copy after a 404.
        for path in [PLANS, folder, file] {
            expect(403, phone.file("PROPFIND", path, &[("depth", "1")], b""));
        }
        expect(403, phone.file("GET", file, &[], b""));
        expect(403, phone.file("PUT", file, &[], b"bob's"));
    }
    assert!(desktop.names("").is_empty());

    let tag = phones[0].stat("").text("d:getetag");
    expect(204, phones[0].file("DELETE", PLANS, &[], b""));
    assert!(phones[0].names("").is_empty());
    assert_ne!(phones[0].stat("").text("d:getetag"), tag);
    assert_eq!(setup.world.client().get("/alice/plans/2030/a.txt"), b"alice's");
    setup.share("plans", "viewer");
    assert_eq!(phones[0].names(""), [PLANS]);
    assert_eq!(phones[0].read(file), b"alice's");
}

#[test]
fn a_phone_keeps_a_lost_share_beside_the_folder_that_the_desktop_has_rescued() {
    let setup = Setup::new();
    let (desktop, [phone, _]) = (&setup.app, setup.phones());
    assert_eq!(phone.names(""), [PLANS]);
    setup.unshare("plans");
    expect(201, desktop.file("MKCOL", PLANS, &[], b""));
    desktop.put("plans (alice)/unsynced.txt", b"unsynced");
    assert_eq!(phone.names(""), [PLANS, "plans (alice) [personal]"]);
    expect(403, phone.file("PROPFIND", PLANS, &[("depth", "1")], b""));
    assert_eq!(phone.names("plans (alice) [personal]"), ["unsynced.txt"]);
}

#[test]
fn a_share_stays_listed_and_closed_while_its_owner_is_disabled() {
    let setup = Setup::new();
    let app = &setup.app;
    expect(201, transfer(app, "MOVE", PLANS, "Work"));
    let id = app.stat("Work").text("oc:id");
    setup.world.operate(&["user", "disable", "alice"]);
    let closed = app.list("").remove(0);
    assert_eq!([closed.text("oc:id"), closed.text("oc:permissions")], [id, "GDCK".to_owned()]);
    for (method, path) in
        [("PROPFIND", "Work"), ("GET", "Work/2030/a.txt"), ("MKCOL", "Work"), ("PUT", "Work/b")]
    {
        expect(403, app.file(method, path, &[], b""));
    }
    expect(204, app.file("DELETE", "Work", &[], b""));
    assert!(app.names("").is_empty());
    setup.world.operate(&["user", "enable", "alice"]);
    assert_eq!(app.read("Work/2030/a.txt"), b"alice's");
}

#[test]
fn a_new_bucket_with_a_deleted_ones_name_is_another_folder() {
    let setup = Setup::new();
    ok(setup.bob.json("POST", "/spaces", json!({ "name": "photos" })));
    assert_eq!(setup.app.names(""), ["photos (space)", PLANS]);
    ok(setup.bob.send("DELETE", &url("/spaces", &[("space", "photos")]), b""));
    ok(setup.alice.json("POST", "/spaces", json!({ "name": "photos" })));
    ok(setup.alice.json(
        "PUT",
        "/shares",
        json!({ "space": "photos", "path": "", "user": "bob", "role": "editor" }),
    ));
    expect(409, setup.app.file("PUT", "photos (space)/private.jpg", &[], b"bob's"));
    assert_eq!(setup.app.names(""), ["photos (alice)", PLANS]);
}

#[test]
fn a_move_replaces_neither_a_folder_unasked_nor_another_spelling() {
    let setup = Setup::new();
    let (app, s3) = (&setup.app, setup.world.client());
    for key in ["/bob/draft/a", "/bob/final/b", "/bob/caf\u{e9}", "/bob/other"] {
        s3.put(key, b"bob's");
    }
    expect(412, transfer(app, "MOVE", "draft", "final"));
    expect(409, transfer(app, "MOVE", "other", "cafe\u{301}"));
    expect(201, transfer(app, "MOVE", "caf\u{e9}", "cafe\u{301}"));
    assert_eq!(s3.list("bob", ""), ["cafe\u{301}", "draft/a", "final/b", "other"]);
}

#[test]
fn a_listing_of_several_pages_has_a_file_that_is_being_renamed_once() {
    const WRITERS: usize = 16;
    const FILES_PER_WRITER: usize = 64;
    let setup = Setup::new();
    let (app, s3) = (&setup.app, &setup.world.client());
    thread::scope(|scope| {
        for writer in 0..WRITERS {
            scope.spawn(move || {
                (0..FILES_PER_WRITER).for_each(|n| s3.put(&format!("/bob/many/m{writer}-{n}"), b""))
            });
        }
    });
    // One name is on the first page, and the other is on the last.
    let names = ["many/a", "many/z"];
    app.put(names[0], b"moving");
    let rename = |from: &str, to: &str| drop(expect(201, transfer(app, "MOVE", from, to)));
    while_renaming(names, rename, 20, || {
        let hrefs = expect(207, app.file("PROPFIND", "many", &[("depth", "1")], b"")).elements("d:href");
        let moving = hrefs.iter().filter(|href| names.iter().any(|name| href.ends_with(*name)));
        assert_eq!(moving.count(), 1);
        assert_eq!(hrefs.len(), WRITERS * FILES_PER_WRITER + 2);
    });
}

#[test]
fn a_share_never_looks_deleted_while_its_owner_renames_it() {
    let setup = Setup::new();
    let app = &setup.app;
    assert_eq!(app.names(""), [PLANS]);
    let listings = [("", PLANS), (PLANS, "2030"), ("plans (alice)/2030", "a.txt")];
    for round in 0..60 {
        let (path, name) = listings[round % 3];
        let names = if round % 2 == 0 { ["plans", "ideas"] } else { ["ideas", "plans"] };
        let response = thread::scope(|scope| {
            let listing = scope.spawn(|| app.file("PROPFIND", path, &[("depth", "1")], b""));
            setup.rename_as_alice(names[0], names[1]);
            listing.join().unwrap()
        });
        if response.status != 503 {
            assert!(entries(&response)[1..].iter().any(|entry| entry.name() == name), "{}", response.text());
        }
    }
    assert_eq!(app.names(PLANS), ["2030"]);
}

#[test]
fn transfers_honour_conditions_checksums_ranges_and_locks() {
    let setup = Setup::new();
    check_conditions(&setup.app);
    check_checksums_and_ranges(&setup.app);
    check_properties(&setup.app);
    check_lock(&setup.app);
}

fn check_conditions(app: &App) {
    let old = app.put("c.txt", b"one").headers["etag"].clone();
    let new =
        expect(204, app.file("PUT", "c.txt", &[("if-match", old.as_str())], b"two")).headers["etag"].clone();
    assert_eq!(app.stat("c.txt").text("d:getetag"), new);
    let destination = app.target("files", "moved.txt");
    let outdated = [("if-match", old.as_str()), ("destination", destination.as_str())];
    for method in ["PUT", "GET", "MOVE", "DELETE"] {
        expect(412, app.file(method, "c.txt", &outdated, b""));
    }
    for tag in [new.as_str(), "*", "\"nonsense\""] {
        expect(412, app.file("PUT", "missing.txt", &[("if-match", tag)], b"three"));
    }
    expect(412, app.file("PUT", "c.txt", &[("if-none-match", "*")], b"three"));
    expect(304, app.file("GET", "c.txt", &[("if-none-match", new.as_str())], b""));
    app.put("moved.txt", b"other");
    expect(412, app.file("MOVE", "c.txt", &[("destination", destination.as_str()), ("overwrite", "F")], b""));
    // The first chunk of the oldest chunking dialect must not become the file.
    expect(400, app.file("PUT", "c.txt", &[("oc-chunked", "1")], b"th"));
    assert_eq!(app.read("c.txt"), b"two");
    expect(204, app.file("DELETE", "c.txt", &[("if-match", new.as_str())], b""));
    expect(404, app.file("DELETE", "c.txt", &[], b""));
}

fn check_checksums_and_ranges(app: &App) {
    let path = "hello.txt";
    assert_eq!(app.put(path, b"no checksum").status, 201);
    for checksum in CHECKSUMS {
        expect(204, app.file("PUT", path, &[("oc-checksum", checksum)], b"hello world"));
        expect(400, app.file("PUT", path, &[("oc-checksum", checksum)], b"hello w0rld"));
        assert_eq!(app.stat(path).text("oc:checksums"), checksum);
        let download = expect(200, app.file("GET", path, &[], b""));
        assert_eq!(download.headers["oc-checksum"], checksum);
        assert_eq!(download.body, b"hello world");
    }
    let tag = app.stat(path).text("d:getetag");
    for (range, covered, text) in [("6-", "6-10", "world"), ("0-4", "0-4", "hello"), ("-2", "9-10", "ld")] {
        let range = format!("bytes={range}");
        let part = expect(206, app.file("GET", path, &[("range", range.as_str())], b""));
        assert_eq!(part.headers["content-range"], format!("bytes {covered}/11"));
        assert_eq!(part.headers["etag"], tag);
        assert_eq!(part.text(), text);
    }
    expect(416, app.file("GET", path, &[("range", "bytes=11-")], b""));

    app.put(path, b"a new version");
    assert_eq!(app.stat(path).get("oc:checksums"), None);
    let resumed = app.file("GET", path, &[("range", "bytes=6-"), ("if-range", tag.as_str())], b"");
    assert_eq!(expect(200, resumed).text(), "a new version");
}

fn check_properties(app: &App) {
    let path = "p.txt";
    app.put(path, b"text");
    let state = || {
        let file =
            app.propfind(&app.target("files", path), 0, &["d:getlastmodified", "oc:favorite"]).remove(0);
        [file.text("d:getlastmodified"), file.text("oc:favorite")]
    };
    let statuses = |properties: &str| expect(207, set_properties(app, path, properties)).elements("d:status");
    let both = "<d:lastmodified>1700000000</d:lastmodified><oc:favorite>1</oc:favorite>";
    assert_eq!(statuses(both), ["HTTP/1.1 200 OK"]);
    assert_eq!(state(), ["Tue, 14 Nov 2023 22:13:20 GMT", "1"]);
    let partly_unknown = "<oc:favorite>0</oc:favorite><oc:permissions>W</oc:permissions>";
    assert_eq!(statuses(partly_unknown), ["HTTP/1.1 403 Forbidden", "HTTP/1.1 424 Failed Dependency"]);
    assert_eq!(state()[1], "1");
    assert_eq!(statuses("<oc:favorite>0</oc:favorite>"), ["HTTP/1.1 200 OK"]);
    assert_eq!(state()[1], "0");
    expect(400, set_properties(app, path, "<unclosed>"));
}

fn check_lock(app: &App) {
    let (path, by_webdav) = ("locked.txt", "/dav/bob/locked.txt");
    app.put(path, b"one");
    app.put("other.txt", b"other");
    let token = expect(200, app.request("LOCK", by_webdav, &[], LOCK)).headers["lock-token"].clone();
    expect(423, app.file("PUT", path, &[], b"two"));
    expect(423, app.file("DELETE", path, &[], b""));
    expect(423, transfer(app, "MOVE", path, "away.txt"));
    expect(423, transfer(app, "COPY", "other.txt", path));
    assert_eq!(app.read(path), b"one");
    expect(204, app.request("UNLOCK", by_webdav, &[("lock-token", token.as_str())], b""));
    app.put(path, b"two");
}

#[test]
fn a_folder_hides_a_file_of_its_name_and_neither_is_deleted() {
    let setup = Setup::new();
    let (app, s3) = (&setup.app, setup.world.client());
    let keys = ["both", "both/inside.txt"];
    for key in keys {
        s3.put(&format!("/bob/{key}"), b"text");
    }
    assert_eq!(app.names(""), ["both", PLANS]);
    assert!(app.list("").iter().all(Entry::is_folder) && app.stat("both").is_folder());
    assert_eq!(app.names("both"), ["inside.txt"]);
    assert_eq!(app.read("both/inside.txt"), b"text");
    expect(405, app.file("GET", "both", &[], b""));
    assert!(!expect(200, app.file("HEAD", "both", &[], b"")).headers.contains_key("etag"));
    expect(409, app.file("DELETE", "both", &[], b""));
    expect(409, transfer(app, "MOVE", "both", "renamed"));
    assert_eq!(s3.list("bob", ""), keys);
}

#[test]
fn a_move_that_the_quota_refuses_leaves_no_empty_folder() {
    let setup = Setup::new();
    let app = &setup.app;
    expect(201, app.file("MKCOL", "videos", &[], b""));
    app.put("videos/large", &[7; 50_000]);
    setup.world.operate(&["quota", "bucket", "alice", "--size", "10kB"]);
    expect(507, transfer(app, "MOVE", "videos", &format!("{PLANS}/videos")));
    assert_eq!(app.names(PLANS), ["2030"]);
    assert_eq!(app.names("videos"), ["large"]);
}

#[test]
fn only_an_app_password_opens_a_tree_and_only_its_own() {
    let setup = Setup::new();
    let (app, alice) = (&setup.app, App::new(&setup.alice, "alice"));
    app.put("a.txt", b"bob's");
    let foreign = alice.target("files", "plans/2030/a.txt");
    for method in ["PROPFIND", "GET", "PUT", "DELETE"] {
        expect(403, app.request(method, &foreign, &[], b""));
    }
    for collection in ["uploads", "trashbin", "versions"] {
        expect(403, app.request("PROPFIND", &alice.target(collection, "1"), &[], b""));
    }
    expect(403, app.file("COPY", "a.txt", &[("destination", foreign.as_str())], b""));
    expect(400, app.file("GET", "plans (alice)/../plans/2030/a.txt", &[], b""));
    assert_eq!(alice.read("plans/2030/a.txt"), b"alice's");

    let with_real_password = Web::basic(setup.world.web(), "bob", PASSWORD);
    for web in [&setup.bob, &with_real_password] {
        for target in
            ["/remote.php/dav/files/bob/a.txt", "/remote.php/webdav/a.txt", "/ocs/v2.php/cloud/user"]
        {
            expect(401, web.raw("GET", target, b""));
        }
    }
    assert_eq!(expect(200, app.request("GET", "/remote.php/webdav/a.txt", &[], b"")).body, b"bob's");
}

#[test]
fn apps_work_under_a_path() {
    let world = World::with(&["--web-path", "/cloud/"]);
    let (app, stranger) =
        (App::new(&Web::sign_in(world.web(), "alice"), "alice"), Web::stranger(world.web()));
    let (origin, root) = (format!("http://{}/cloud", world.web()), "/cloud/remote.php/dav/files/alice/");
    assert_eq!(ok(stranger.raw("GET", "/cloud/status.php", b""))["installed"], true);
    let flow = ok(stranger.raw("POST", "/cloud/index.php/login/v2", b""));
    assert_eq!(flow["poll"]["endpoint"], format!("{origin}/index.php/login/v2/poll"));
    assert!(flow["login"].as_str().expect("a URL").starts_with(&format!("{origin}/connect?")), "{flow}");
    assert_eq!(
        ok(app.request("GET", "/cloud/ocs/v2.php/cloud/user?format=json", &[], b""))["ocs"]["data"]["id"],
        "alice"
    );

    let (first, destination) = (format!("{root}a.txt"), format!("{origin}/remote.php/dav/files/alice/b.txt"));
    expect(201, app.request("PUT", &first, &[], b"text"));
    expect(201, app.request("MOVE", &first, &[("destination", destination.as_str())], b""));
    // A proxy may remove the path before it passes a request on.
    for response in [
        app.request("PROPFIND", root, &[("depth", "1")], b""),
        app.file("PROPFIND", "", &[("depth", "1"), ("x-forwarded-proto", "http")], b""),
    ] {
        assert_eq!(expect(207, response).elements("d:href"), [root.to_owned(), format!("{root}b.txt")]);
    }
    let id = app.stat("b.txt").text("oc:fileid");
    let link = expect(302, stranger.raw("GET", &format!("/cloud/index.php/f/{id}"), b""));
    assert_eq!(link.headers["location"], format!("/cloud/files?id={id}"));
}

#[test]
fn the_sync_engine_replaces_no_file_that_it_has_not_seen() {
    let world = World::new();
    let app = App::new(&Web::sign_in(world.web(), "alice"), "alice");
    ["minutes", "other"].iter().for_each(|name| drop(app.put(name, b"theirs")));
    let [agent, id] = [("user-agent", "Mozilla/5.0 (Linux) mirall/3.16.7"), ("x-request-id", "1")];
    expect(412, app.file("PUT", "minutes", &[agent, id], b"mine"));
    expect(
        412,
        app.file("MOVE", "other", &[agent, id, ("destination", &app.target("files", "minutes"))], b""),
    );
    expect(
        204,
        app.file(
            "PUT",
            "minutes",
            &[agent, id, ("if-match", &app.stat("minutes").text("d:getetag"))],
            b"mine",
        ),
    );
}

#[test]
fn the_pages_of_a_listing_are_complete_or_fail() {
    let world = World::new();
    let app = App::new(&Web::sign_in(world.web(), "alice"), "alice");
    ["a", "b", "c", "d"].iter().for_each(|name| drop(app.put(name, b"text")));
    // Another body misses the kept pages, as a request to another gateway does.
    let page = |offset: &str, token: &str, body: &[u8]| {
        let position = [("x-nc-paginate-offset", offset), ("x-nc-paginate-token", token)];
        app.file(
            "PROPFIND",
            "",
            &[[("x-nc-paginate", "true"), ("x-nc-paginate-count", "2")], position].concat(),
            body,
        )
    };
    let names = |page: Response| entries(&page).iter().map(Entry::name).collect::<Vec<_>>().join(" ");
    let first = page("0", "", b"");
    let token = first.headers["x-nc-paginate-token"].clone();
    assert_eq!(first.headers["x-nc-paginate-total"], "5");
    assert_eq!([first, page("2", &token, b" "), page("9", &token, b"")].map(names), ["alice a", "b c", ""]);
    let cursor_of_a_mac = json!({ "token": token, "index": 1, "total": 5 }).to_string();
    assert_eq!(names(page("2", &cursor_of_a_mac, b"   ")), "b c");
    expect(204, app.file("DELETE", "a", &[], b""));
    assert_eq!(names(page("4", &token, b"")), "d");
    expect(503, page("4", &token, b"  "));
}
