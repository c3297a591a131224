//! SEARCH, the report of favourites, and the search of the OCS API.

use super::{App, entries, expect, personal_space};
use crate::client::{Web, each, ok};
use holdfast_e2e::{client::Response, devices::World};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

const NAMESPACES: &str = r#"xmlns:d="DAV:" xmlns:oc="http://owncloud.org/ns""#;

/// The Android app asks for `has-preview` in this wrong namespace.
const PROPERTIES: &str = "<d:prop><d:resourcetype/><oc:id/><oc:size/><oc:has-preview/></d:prop>";

const NEWEST_TWO: &str = "<d:orderby><d:order><d:prop><d:getlastmodified/></d:prop><d:descending/></d:order>\
                          <d:order><d:prop><d:displayname/></d:prop><d:descending/></d:order></d:orderby>\
                          <d:limit><d:nresults>2</d:nresults></d:limit>";

/// A new user's browser, personal space and app.
fn user(world: &World, name: &str) -> (Web, String, App) {
    let browser = Web::new_user(world, name);
    let (space, app) = (personal_space(&browser), App::new(&browser, name));
    (browser, space, app)
}

fn compare(operator: &str, property: &str, literal: &str) -> String {
    format!("<d:{operator}><d:prop><{property}/></d:prop><d:literal>{literal}</d:literal></d:{operator}>")
}

fn send(app: &App, scope: &str, depth: &str, condition: &str, rest: &str) -> Response {
    let body = format!(
        "<d:searchrequest {NAMESPACES}><d:basicsearch><d:select>{PROPERTIES}</d:select><d:from><d:scope>\
         <d:href>{scope}</d:href><d:depth>{depth}</d:depth></d:scope></d:from>\
         <d:where>{condition}</d:where>{rest}</d:basicsearch></d:searchrequest>"
    );
    app.request("SEARCH", "/remote.php/dav", &[("content-type", "text/xml")], body.as_bytes())
}

/// The paths of the results, in their order.
#[track_caller]
fn paths(app: &App, response: &Response) -> Vec<String> {
    let root = format!("/remote.php/dav/files/{}/", app.user);
    entries(response).iter().map(|entry| entry.href.strip_prefix(&root).expect("a file").to_owned()).collect()
}

/// The sorted paths that meet a condition anywhere in a folder.
#[track_caller]
fn find(app: &App, folder: &str, condition: &str) -> Vec<String> {
    let scope = format!("/files/{}/{folder}", app.user);
    let mut found = paths(app, &send(app, &scope, "infinity", condition, "<d:orderby/>"));
    found.sort();
    found
}

#[track_caller]
fn report(app: &App, folder: &str, rule: &str) -> Vec<String> {
    let body = format!(
        "<oc:filter-files {NAMESPACES}>{PROPERTIES}<oc:filter-rules>{rule}</oc:filter-rules></oc:filter-files>"
    );
    let mut found = paths(app, &app.file("REPORT", folder, &[], body.as_bytes()));
    found.sort();
    found
}

#[track_caller]
fn add_favourite(app: &App, path: &str) {
    let body = format!(
        "<d:propertyupdate {NAMESPACES}><d:set><d:prop><oc:favorite>1</oc:favorite></d:prop></d:set>\
         </d:propertyupdate>"
    );
    expect(207, app.file("PROPPATCH", path, &[], body.as_bytes()));
}

#[track_caller]
fn create_folders(app: &App, paths: &[&str]) {
    for path in paths {
        expect(201, app.file("MKCOL", path, &[], b""));
    }
}

#[track_caller]
fn unified(app: &App, query: &str) -> Value {
    app.ocs_data("GET", &format!("/ocs/v2.php/search/providers/files/search?{query}"), &[])
}

/// Waits until the index has this many results for a term.
#[track_caller]
fn wait_for_results(app: &App, term: &str, count: usize) {
    let start = Instant::now();
    loop {
        let page = unified(app, &format!("term={term}&limit=50"));
        if each(&page["entries"], "title").len() == count {
            return;
        }
        assert!(start.elapsed() < Duration::from_secs(60), "expected {count} results: {page}");
        std::thread::park_timeout(Duration::from_millis(50));
    }
}

#[test]
fn the_gallery_gets_every_photo_in_order_even_if_times_tie_at_the_limit() {
    let world = World::new();
    let (browser, _, app) = user(&world, "bob");
    ok(browser.json("POST", "/spaces", json!({ "name": "trips" })));
    create_folders(&app, &["camera", "camera/old"]);
    for (path, time) in [
        ("camera/a.jpg", "1700000400"),
        ("camera/b.jpg", "1700000300.9"),
        ("camera/old/c.mp4", "1700000300.1"),
        ("trips (space)/d.PNG", "1700000300"),
        ("e.jpg", "1700000200"),
        ("notes.txt", "1700000350"),
    ] {
        expect(201, app.file("PUT", path, &[("x-oc-mtime", time)], b"x"));
    }
    let page = |end: &str| {
        let types = ["image/%", "video/%"].map(|kind| compare("like", "d:getcontenttype", kind)).concat();
        let times = compare("lt", "d:getlastmodified", end) + &compare("gt", "d:getlastmodified", "0");
        send(
            &app,
            "/files/bob",
            "infinity",
            &format!("<d:and>{times}<d:or>{types}</d:or></d:and>"),
            NEWEST_TWO,
        )
    };
    let first = page("4001-01-01T00:00:00Z");
    assert_eq!(
        paths(&app, &first),
        ["camera/a.jpg", "trips (space)/d.PNG", "camera/old/c.mp4", "camera/b.jpg"]
    );
    assert!(entries(&first)[0].get("nc:has-preview").is_some());
    for end in ["1700000300", "2023-11-14T23:18:20+01:00"] {
        assert_eq!(paths(&app, &page(end)), ["e.jpg"]);
    }
    assert!(paths(&app, &page("1700000200")).is_empty());
}

#[test]
fn conditions_scopes_ids_and_favourites_select_the_right_files() {
    let world = World::new();
    let (_, _, app) = user(&world, "bob");
    create_folders(&app, &["plans", "plans/old", "plans2"]);
    for (path, text) in [("plans/Plan Ä.txt", "12345"), ("plans/old/plan.md", "1"), ("plans2/plan.txt", "12")]
    {
        app.put(path, text.as_bytes());
    }
    let named = compare("like", "d:displayname", "%PLAN%");
    assert_eq!(find(&app, "plans", &named), ["plans/Plan Ä.txt", "plans/old/plan.md"]);
    assert_eq!(paths(&app, &send(&app, "/files/bob/plans", "1", &named, "")), ["plans/Plan Ä.txt"]);
    assert_eq!(find(&app, "", &compare("like", "d:displayname", "%a\u{308}%")), ["plans/Plan Ä.txt"]);
    assert_eq!(find(&app, "", &format!("<d:and><d:is-collection/>{named}</d:and>")), ["plans/", "plans2/"]);
    let large = compare("gte", "oc:size", "5");
    assert_eq!(find(&app, "", &large), ["plans/", "plans/Plan Ä.txt"]);
    let large_file = format!("<d:and>{large}<d:not><d:is-collection/></d:not></d:and>");
    assert_eq!(find(&app, "", &large_file), ["plans/Plan Ä.txt"]);

    let file = app.stat("plans2/plan.txt");
    for property in ["oc:fileid", "oc:id"] {
        let with_id = compare("eq", "oc:fileid", &file.text(property));
        assert_eq!(find(&app, "", &with_id), ["plans2/plan.txt"]);
        assert!(find(&app, "plans", &with_id).is_empty());
    }
    add_favourite(&app, "plans/old");
    add_favourite(&app, "plans2/plan.txt");
    assert_eq!(find(&app, "", &compare("eq", "oc:favorite", "yes")), ["plans/old/", "plans2/plan.txt"]);
    assert_eq!(report(&app, "", "<oc:favorite>1</oc:favorite>"), ["plans/old/", "plans2/plan.txt"]);
    assert_eq!(report(&app, "plans", "<oc:favorite>1</oc:favorite>"), ["plans/old/"]);
    assert!(report(&app, "", "<oc:systemtag>1</oc:systemtag>").is_empty());

    expect(404, send(&app, "/files/bob/missing", "infinity", &named, ""));
    expect(400, send(&app, "/files/bob/plans/..", "infinity", &named, ""));
    expect(400, send(&app, "/files/bob", "infinity", &compare("gt", "d:getlastmodified", "soon"), ""));
    expect(400, app.request("SEARCH", "/remote.php/dav", &[], b""));
}

#[test]
fn no_search_finds_what_is_not_shared() {
    let world = World::new();
    let (owner, space, ada) = user(&world, "ada");
    let (_, _, bob) = user(&world, "bob");
    create_folders(&ada, &["open", "open2"]);
    for path in ["open/one.txt", "open2/secret.txt", "single.txt"] {
        ada.put(path, b"the walrus sleeps");
    }
    for path in ["open", "single.txt"] {
        ok(owner.json(
            "PUT",
            "/shares",
            json!({ "space": space, "path": path, "user": "bob", "role": "viewer" }),
        ));
    }
    let texts = compare("like", "d:displayname", "%.txt");
    let with_id = |path: &str| compare("eq", "oc:fileid", &ada.stat(path).text("oc:fileid"));
    assert_eq!(find(&bob, "", &texts), ["open (ada)/one.txt", "single.txt (ada)/single.txt"]);
    assert_eq!(find(&bob, "", &with_id("open/one.txt")), ["open (ada)/one.txt"]);
    assert!(find(&bob, "", &with_id("open2/secret.txt")).is_empty());
    expect(403, send(&bob, "/files/ada", "infinity", &texts, ""));
    add_favourite(&bob, "open (ada)/one.txt");
    assert_eq!(report(&bob, "", "<oc:favorite>1</oc:favorite>"), ["open (ada)/one.txt"]);

    assert_eq!(each(&bob.ocs_data("GET", "/ocs/v2.php/search/providers", &[]), "id"), ["files"]);
    wait_for_results(&ada, "walrus", 3);
    let first = unified(&bob, "term=walrus&limit=1");
    assert_eq!((&first["isPaginated"], &first["cursor"]), (&json!(true), &json!(1)));
    let second = unified(&bob, "term=walrus&limit=5&cursor=1");
    assert_eq!((&second["isPaginated"], &second["cursor"]), (&json!(false), &json!(2)));
    let mut found = [&first, &second].map(|page| page["entries"][0]["attributes"].clone());
    found.sort_by_key(|attributes| attributes["path"].to_string());
    let id = ada.stat("open/one.txt").text("oc:fileid");
    assert_eq!(found[0], json!({ "fileId": id, "path": "/open (ada)/one.txt" }));
    assert_eq!(found[1]["path"], "/single.txt (ada)/single.txt");

    ok(owner.send("DELETE", &format!("/shares?space={space}&path=open&user=bob"), b""));
    assert_eq!(find(&bob, "", &texts), ["single.txt (ada)/single.txt"]);
    assert!(find(&bob, "", &with_id("open/one.txt")).is_empty());
    assert!(report(&bob, "", "<oc:favorite>1</oc:favorite>").is_empty());
    assert_eq!(each(&unified(&bob, "term=walrus")["entries"], "title"), ["single.txt"]);
}
