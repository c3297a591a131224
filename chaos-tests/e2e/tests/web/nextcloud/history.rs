//! The trash, versions and previews, as the apps use them.

use super::{App, Entry, encode, expect, personal_space};
use crate::client::{Web, each, ok, url};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use holdfast_e2e::{client::Response, devices::World};
use serde_json::json;
use std::time::UNIX_EPOCH;

/// Two by two transparent pixels.
const PNG: &str =
    "iVBORw0KGgoAAAANSUhEUgAAAAIAAAACCAYAAABytg0kAAAAC0lEQVR4nGNgQAcAABIAAXfx+gAAAAAASUVORK5CYII=";

const VERSIONING: &[u8] = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

const ORIGIN: &str = "nc:trashbin-original-location";

/// The browser, the Android app and the personal space of a new user.
fn person(world: &World, user: &str) -> (Web, App, String) {
    let browser = Web::new_user(world, user);
    let space = personal_space(&browser);
    let mut app = App::new(&browser, user);
    app.web = app.web.with("user-agent", "Mozilla/5.0 (Android) Nextcloud-android/3.33.0");
    (browser, app, space)
}

fn png() -> Vec<u8> {
    BASE64_STANDARD.decode(PNG).expect("Base64")
}

fn send(app: &App, method: &str, target: &str) -> Response {
    app.request(method, target, &[], b"")
}

#[track_caller]
fn delete(app: &App, path: &str) {
    expect(204, app.file("DELETE", path, &[], b""));
}

#[track_caller]
fn trash(app: &App) -> Vec<Entry> {
    let properties = ["d:resourcetype", "oc:id", "oc:size", "nc:trashbin-filename", ORIGIN];
    let mut entries = app.propfind(&app.target("trashbin", "trash"), 1, &properties);
    assert_eq!(entries.remove(0).get("oc:id"), None);
    entries
}

#[track_caller]
fn origins(app: &App) -> Vec<String> {
    let mut origins: Vec<String> = trash(app).iter().map(|entry| entry.text(ORIGIN)).collect();
    origins.sort();
    origins
}

/// The item that was at `path`, as a path in `trashbin`.
#[track_caller]
fn deleted(app: &App, path: &str) -> String {
    let item = trash(app).into_iter().find(|entry| entry.text(ORIGIN) == path).expect("the item is listed");
    format!("trash/{}", item.name())
}

/// `tree` is `trashbin` or `versions`.
fn restore(app: &App, tree: &str, path: &str) -> Response {
    let destination = app.target(tree, "restore/target");
    app.request("MOVE", &app.target(tree, path), &[("destination", destination.as_str())], b"")
}

#[track_caller]
fn versions(app: &App, id: &str) -> Vec<Entry> {
    let properties = ["d:resourcetype", "d:getetag", "d:getlastmodified", "d:getcontentlength"];
    let mut entries = app.propfind(&app.target("versions", &format!("versions/{id}")), 1, &properties);
    assert_eq!(entries.remove(0).get("d:getetag"), None);
    entries
}

/// The name that the Android app gives a version.
fn listed_time(version: &Entry) -> u64 {
    let time = httpdate::parse_http_date(&version.text("d:getlastmodified")).expect("an HTTP date");
    time.duration_since(UNIX_EPOCH).expect("a time after 1970").as_secs()
}

#[test]
fn items_of_the_trash_are_listed_restored_and_purged() {
    let world = World::new();
    let (_, app, _) = person(&world, "bob");
    expect(201, app.file("MKCOL", "old", &[], b""));
    for path in ["old/inside", "a <&> 100%.txt", "purged"] {
        app.put(path, b"text");
    }
    let id = app.stat("purged").text("oc:fileid");
    for path in ["old", "a <&> 100%.txt", "purged"] {
        delete(&app, path);
    }
    let items = trash(&app);
    let names: Vec<String> = items.iter().map(|item| item.text("nc:trashbin-filename")).collect();
    assert_eq!(names, ["purged", "a <&> 100%.txt", "old"]);
    assert_eq!([items[0].text("oc:id"), items[0].text("oc:size")], [id.as_str(), "4"]);
    assert!(items[2].is_folder() && !items[0].is_folder());
    assert_eq!(app.propfind(&encode(&items[2].href), 1, &["d:resourcetype"]).len(), 1);

    let (folder, purged) = (deleted(&app, "old"), deleted(&app, "purged"));
    let elsewhere = app.target("files", "elsewhere");
    let headers = [("destination", elsewhere.as_str())];
    expect(403, app.request("MOVE", &app.target("trashbin", &folder), &headers, b""));
    expect(201, restore(&app, "trashbin", &folder));
    assert_eq!(app.read("old/inside"), b"text");
    expect(404, send(&app, "DELETE", &app.target("trashbin", &folder)));

    expect(204, send(&app, "DELETE", &app.target("trashbin", &purged)));
    expect(404, restore(&app, "trashbin", &purged));
    expect(404, restore(&app, "trashbin", "trash/nonsense"));
    assert_eq!(origins(&app), ["a <&> 100%.txt"]);
}

#[test]
fn emptying_the_trash_spares_teams_and_shares_and_reserved_purging_holds() {
    let world = World::new();
    let admin = Web::administrator(&world);
    let ((_, app, own), (carol, _, carols)) = (person(&world, "bob"), person(&world, "carol"));
    ok(admin.admin("POST", "/user-groups", json!({ "name": "design" })));
    ok(admin.admin("POST", "/buckets", json!({ "name": "drafts", "owner": "group:design" })));
    ok(admin.admin("POST", "/user-groups/design/add-member", json!({ "user": "bob" })));
    assert_eq!(world.client().request("PUT", "/drafts", &[("versioning", "")], VERSIONING).status, 200);
    carol.put(&carols, "plans/keep", b"text");
    ok(carol.json(
        "PUT",
        "/shares",
        json!({ "space": carols, "path": "plans", "user": "bob", "role": "editor" }),
    ));
    let paths = ["drafts (team)/a", "own", "plans (carol)/b"];
    for path in paths {
        app.put(path, b"text");
        delete(&app, path);
    }
    let reserve = |space: &str, is_reserved: bool| {
        let policy = json!({ "administrators_only": is_reserved });
        ok(admin.admin("PUT", &format!("/purge-policies/{space}"), policy));
    };
    let purge = |path: &str| send(&app, "DELETE", &app.target("trashbin", path));

    reserve(&own, true);
    reserve("drafts", true);
    expect(403, purge("trash"));
    for path in paths {
        expect(403, purge(&deleted(&app, path)));
    }
    assert_eq!(origins(&app), paths);

    reserve(&own, false);
    reserve("drafts", false);
    expect(204, purge("trash"));
    assert_eq!(origins(&app), [paths[0], paths[2]]);
    expect(204, purge(&deleted(&app, paths[0])));
    expect(201, restore(&app, "trashbin", &deleted(&app, paths[2])));
    assert_eq!(carol.names(&carols, "plans"), ["b", "keep"]);
}

#[test]
fn a_listed_time_keeps_naming_its_version() {
    let world = World::new();
    let (browser, app, space) = person(&world, "bob");
    for content in ["1", "22", "333", "4444"] {
        app.put("notes", content.as_bytes());
    }
    let file = app.stat("notes");
    let id = file.text("oc:fileid");
    assert_eq!(versions(&app, &file.text("oc:id")).len(), 3);
    let listed = versions(&app, &id);
    let sizes: Vec<String> = listed.iter().map(|version| version.text("d:getcontentlength")).collect();
    assert_eq!(sizes, ["3", "2", "1"]);
    assert!(listed.windows(2).all(|pair| listed_time(&pair[0]) > listed_time(&pair[1])));
    assert_eq!(expect(200, send(&app, "GET", &encode(&listed[0].href))).body, b"333");

    // The oldest version is removed, and another app lists the rest, before the phone restores one.
    let key = ok(browser.send("POST", "/account/keys", b""));
    let (access, secret) = (key["access_key"].as_str().unwrap(), key["secret_key"].as_str().unwrap());
    let s3 = holdfast_e2e::Client::with_keys(&world.server.as_ref().unwrap().s3, access, secret);
    let stored = s3.request("GET", &format!("/{space}"), &[("prefix", "notes"), ("versions", "")], b"");
    let oldest = stored.elements("VersionId").pop().unwrap();
    expect(204, s3.request("DELETE", &format!("/{space}/notes"), &[("versionId", oldest.as_str())], b""));
    let script = App::new(&browser, "bob");
    assert_eq!(versions(&script, &id).len(), 2);

    let by_time = |index: usize| format!("versions/{id}/{}", listed_time(&listed[index]));
    expect(404, restore(&app, "versions", &by_time(2)));
    expect(404, restore(&script, "versions", &by_time(1)));
    expect(204, restore(&app, "versions", &by_time(1)));
    assert_eq!(app.read("notes"), b"22");
    expect(204, restore(&script, "versions", &format!("versions/{id}/{}", listed[0].name())));
    assert_eq!(app.read("notes"), b"333");
}

#[test]
fn previews_are_served_by_id_by_path_and_from_the_trash() {
    let world = World::new();
    let (_, app, _) = person(&world, "bob");
    app.put("a b.png", &png());
    app.put("text.png", b"not a picture");
    let id = app.stat("a b.png").text("oc:fileid");
    let by_id = format!("/index.php/core/preview?fileId={id}&x=128&y=128&a=1&mode=cover");
    let first = expect(200, send(&app, "GET", &by_id));
    assert!(first.headers["content-type"].starts_with("image/") && !first.body.is_empty());
    for target in [
        "/index.php/core/preview.png?file=/a%20b.png&x=64&y=64",
        "/index.php/apps/files/api/v1/thumbnail/256/256/a%20b.png",
    ] {
        assert_eq!(expect(200, send(&app, "GET", target)).body, first.body);
    }
    let cached = [("if-none-match", first.headers["etag"].as_str())];
    expect(304, app.request("GET", &by_id, &cached, b""));
    expect(200, app.request("GET", &by_id.replace("=128&y", "=1024&y"), &cached, b""));
    expect(404, send(&app, "GET", "/index.php/core/preview.png?file=text.png"));

    delete(&app, "a b.png");
    expect(404, app.request("GET", &by_id, &cached, b""));
    let in_trash = format!("/index.php/apps/files_trashbin/preview?fileId={id}&x=128&y=128");
    assert_eq!(expect(200, send(&app, "GET", &in_trash)).body, first.body);

    let avatar = |user: &str| expect(404, send(&app, "GET", &format!("/index.php/avatar/{user}/64"))).body;
    assert_eq!(avatar("alice"), avatar("no-such-user"));
}

#[test]
fn a_stranger_and_a_former_guest_get_nothing_by_file_id() {
    let world = World::new();
    let (browser, owner, space) = person(&world, "bob");
    let ((_, guest, _), (_, stranger, _)) = (person(&world, "carol"), person(&world, "dave"));
    expect(201, owner.file("MKCOL", "photos", &[], b""));
    ok(browser.json(
        "PUT",
        "/shares",
        json!({ "space": space, "path": "photos", "user": "carol", "role": "editor" }),
    ));
    for path in ["photos/a.png", "photos/a.png", "photos/gone.png"] {
        owner.put(path, &png());
    }
    let [id, gone] = ["photos/a.png", "photos/gone.png"].map(|path| owner.stat(path).text("oc:fileid"));
    delete(&owner, "photos/gone.png");
    let listed = versions(&guest, &id).remove(0);
    let names = [listed.name().to_owned(), listed_time(&listed).to_string()];
    let items = [deleted(&owner, "photos/gone.png"), deleted(&guest, "photos (bob)/gone.png")];
    let reads = |app: &App| {
        [
            send(app, "GET", &format!("/index.php/core/preview?fileId={id}")),
            send(app, "GET", &format!("/index.php/apps/files_trashbin/preview?fileId={gone}")),
            send(app, "PROPFIND", &app.target("versions", &format!("versions/{id}"))),
            send(app, "GET", &app.target("versions", &format!("versions/{id}/{}", names[0]))),
            send(app, "PROPFIND", &app.target("trashbin", &items[1])),
        ]
        .map(|response| response.status)
    };
    assert_eq!(reads(&guest), [200, 200, 207, 200, 207]);

    let share = [("space", space.as_str()), ("path", "photos"), ("user", "carol")];
    ok(browser.send("DELETE", &url("/shares", &share), b""));
    for app in [&guest, &stranger] {
        assert_eq!(reads(app), [404; 5]);
        assert!(trash(app).is_empty());
        for name in &names {
            expect(404, restore(app, "versions", &format!("versions/{id}/{name}")));
        }
        for item in &items {
            expect(404, restore(app, "trashbin", item));
            expect(404, send(app, "DELETE", &app.target("trashbin", item)));
        }
        expect(403, send(app, "PROPFIND", &owner.target("trashbin", "trash")));
    }
    let kept = ok(browser.get("/trash/items", &[("space", space.as_str())]));
    assert_eq!(each(&kept["items"], "path"), ["photos/gone.png"]);
    assert_eq!(versions(&owner, &id).len(), 1);
}
