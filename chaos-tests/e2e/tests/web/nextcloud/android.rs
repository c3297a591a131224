//! Replays the requests of Nextcloud's Android app, and checks the answers against what its parsers need.
//!
//! The app is not run. The requests and the checks follow its source: nextcloud/android at
//! 36277a102205708553c5f274d265f7e83da43596, and nextcloud/android-library at 5a9da0c5f8e694459b5fec937b930dc795ae0d92.

use super::{App, Entry, NAMESPACES, children, entries, expect, personal_space, text_of};
use crate::client::{Web, ok, url};
use holdfast_e2e::{
    client::Response,
    devices::{PASSWORD, World},
    noise,
};
use serde_json::{Value, json};
use std::{
    io::Write,
    net::TcpStream,
    time::{Duration, SystemTime},
};
use xmltree::Element;

pub const AGENT: &str = "Mozilla/5.0 (Android) Nextcloud-android/3.35.0";

/// Identity providers often give names like this one.
const USER: &str = "ada@example.org";

/// The app does not encode the `@`.
const FILES: &str = "/remote.php/dav/files/ada@example.org";
const UPLOADS: &str = "/remote.php/dav/uploads/ada@example.org";
const SHARES: &str = "/ocs/v2.php/apps/files_sharing/api/v1/shares";

const FORM: (&str, &str) = ("content-type", "application/x-www-form-urlencoded");
const OCS: (&str, &str) = ("ocs-apirequest", "true");
const TIMES: [(&str, &str); 2] = [("x-oc-mtime", "1700000000"), ("x-oc-ctime", "1699999990")];
const MODIFIED: &str = "Tue, 14 Nov 2023 22:13:20 GMT";

/// The size of a chunk on a mobile network.
const CHUNK_BYTES: usize = 10_240_000;

/// The MD5 of `VID_0001.mp4`, `1700000000123` and `20481000`: a name, a time in milliseconds and a length.
const UPLOAD_ID: &str = "a2b5f6ea646f1dd6425cc38dcf35a38c";

/// A listing fails if one of these is present and empty.
const NEVER_EMPTY: &str = "d:getcontentlength d:getlastmodified d:getetag oc:id oc:fileid oc:size oc:favorite \
    oc:owner-id oc:owner-display-name oc:comments-unread nc:is-encrypted nc:has-preview nc:hidden nc:creation_time \
    nc:upload_time";

/// The other properties that a listing asks for.
const MAY_BE_EMPTY: &str = "d:displayname d:getcontenttype d:resourcetype d:creationdate oc:permissions nc:mount-type \
    nc:note nc:sharees nc:rich-workspace nc:lock nc:lock-owner nc:lock-owner-type nc:lock-owner-displayname \
    nc:lock-owner-editor nc:lock-time nc:lock-timeout nc:lock-token nc:system-tags nc:color nc:file-metadata-size \
    nc:file-metadata-gps nc:metadata-photos-size nc:metadata-photos-gps nc:metadata-files-live-photo \
    nc:share-download-limits";

/// Blocks of the capabilities, and the keys that a block must have if it is present.
const REQUIRED_KEYS: [(&str, &[&str]); 10] = [
    ("/version", &["major", "minor", "micro", "string", "edition"]),
    ("/capabilities/core", &["pollinterval"]),
    ("/capabilities/files", &["bigfilechunking"]),
    ("/capabilities/files_sharing", &["resharing"]),
    ("/capabilities/files_sharing/public", &["enabled"]),
    ("/capabilities/files_sharing/public/password", &["enforced"]),
    ("/capabilities/files_sharing/public/expire_date", &["enabled"]),
    ("/capabilities/files_sharing/user", &["send_mail"]),
    ("/capabilities/files_sharing/federation", &["outgoing", "incoming"]),
    ("/capabilities/theming", &["name", "slogan", "color"]),
];

/// The browser of a new user.
fn browser(world: &World) -> Web {
    let browser = Web::new_user(world, USER);
    personal_space(&browser);
    browser
}

fn with_agent(app: App) -> App {
    App { web: app.web.with("user-agent", AGENT), ..app }
}

fn form(fields: &[(&str, &str)]) -> Vec<u8> {
    form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish().into_bytes()
}

/// `path` is encoded, and has no slash at its start.
fn file(app: &App, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Response {
    app.request(method, &format!("{FILES}/{path}"), headers, body)
}

/// A PROPFIND for names that are separated by spaces. Every `href` must contain `root` as it is spelled.
#[track_caller]
fn propfind(app: &App, root: &str, path: &str, depth: &str, names: &str) -> Vec<Entry> {
    let namespaces = NAMESPACES.map(|(prefix, uri)| format!(" xmlns:{prefix}=\"{uri}\"")).concat();
    let names: Vec<String> = names.split(' ').map(|name| format!("<{name}/>")).collect();
    let body = format!(
        "<?xml version=\"1.0\"?><d:propfind{namespaces}><d:prop>{}</d:prop></d:propfind>",
        names.concat()
    );
    let headers = [("depth", depth), ("content-type", "text/xml; charset=UTF-8")];
    let answer = expect(207, app.request("PROPFIND", &format!("{root}/{path}"), &headers, body.as_bytes()));
    for response in children(&Element::parse(answer.body.as_slice()).expect("XML")) {
        let href = text(response, "href");
        assert!(href.contains(root), "{href}");
        // The app reads the properties of one status: the first, or the second after a 404.
        let propstats = children(response).filter(|child| child.name == "propstat");
        let statuses: Vec<String> = propstats.map(|propstat| text(propstat, "status")).collect();
        assert_eq!(statuses[usize::from(statuses[0].contains("404"))], "HTTP/1.1 200 OK", "{href}");
    }
    entries(&answer)
}

/// The folder or file, and with depth 1 the entries in it.
#[track_caller]
fn listing(app: &App, path: &str, depth: &str) -> Vec<Entry> {
    let all = propfind(app, FILES, path, depth, &format!("{NEVER_EMPTY} {MAY_BE_EMPTY}"));
    for entry in &all {
        for name in NEVER_EMPTY.split(' ') {
            assert_ne!(entry.get(name).as_deref(), Some(""), "{name} of {}", entry.href);
        }
        for name in ["oc:fileid", "oc:size"] {
            assert!(entry.text(name).parse::<i64>().is_ok_and(|number| number >= 0), "{name}: {entry:?}");
        }
        assert!(!entry.text("oc:id").is_empty() && !entry.text("d:getetag").starts_with("W/"), "{entry:?}");
        httpdate::parse_http_date(&entry.text("d:getlastmodified")).expect("an HTTP date");
        // Any content, even a space, makes a folder.
        assert_eq!(entry.properties["d:resourcetype"].children.is_empty(), !entry.href.ends_with('/'));
        if !entry.is_folder() {
            assert_eq!(entry.text("d:getcontentlength"), entry.text("oc:size"));
            // A missing value counts as true, and `1` as false.
            assert!(matches!(entry.text("nc:has-preview").as_str(), "true" | "false"), "{entry:?}");
        }
    }
    all
}

#[track_caller]
fn text(parent: &Element, name: &str) -> String {
    text_of(parent.get_child(name).unwrap_or_else(|| panic!("{} has no {name}", parent.name)))
}

#[track_caller]
fn ocs_json(app: &App, method: &str, target: &str) -> Value {
    let mut ocs = ok(expect(200, app.request(method, target, &[OCS], b"")))["ocs"].take();
    assert!(ocs["meta"]["status"] == "ok" && ocs["meta"]["message"].is_string(), "{ocs}");
    ocs["data"].take()
}

fn check_server(anonymous: &Web) {
    let status = ok(anonymous.raw("GET", "/status.php", b""));
    assert!(status["installed"] == true && status.get("extendedSupport").is_none_or(Value::is_boolean));
    let version = status["version"].as_str().expect("a version").split('.');
    let version: Vec<u8> = version.map(|number| number.parse().expect("a number below 256")).collect();
    assert!(version.len() <= 4 && version[0] > 30, "{version:?} is outdated");
    let challenge = expect(401, anonymous.raw("HEAD", "/remote.php/dav", b""));
    assert!(challenge.headers["www-authenticate"].to_lowercase().contains("basic"));
    assert!(expect(204, anonymous.raw("GET", "/index.php/204", b"")).body.is_empty());
}

fn check_account(app: &App) {
    let user = ocs_json(app, "GET", "/ocs/v2.php/cloud/user?format=json");
    assert!(user["id"] == USER && user["enabled"] == true && user["groups"].is_array(), "{user}");
    assert!(user["display-name"].is_string() || user["displayname"].is_string(), "{user}");
    let quota = &user["quota"];
    assert!(["free", "used", "total", "quota"].iter().all(|key| quota[*key].is_i64()), "{quota}");
    assert!(quota["relative"].is_number() && quota["quota"] == -3, "{quota}");
    expect(200, file(app, "HEAD", "", &[], b""));

    let data = ocs_json(app, "GET", "/ocs/v2.php/cloud/capabilities?format=json");
    for (pointer, keys) in REQUIRED_KEYS {
        let is_complete = |block: &Value| keys.iter().all(|key| !block[*key].is_null());
        assert!(data.pointer(pointer).is_none_or(is_complete), "{pointer} needs {keys:?}: {data}");
    }
    assert!(["major", "minor", "micro"].iter().all(|key| data["version"][*key].is_i64()), "{data}");
    let capabilities = &data["capabilities"];
    assert_eq!(capabilities["files_sharing"]["api_enabled"], true);
    // Each of these turns on a feature of the app.
    for block in
        ["activity", "richdocuments", "governance", "user_status", "notifications", "end-to-end-encryption"]
    {
        assert!(capabilities.get(block).is_none(), "{block}");
    }
    let statuses = "/ocs/v2.php/apps/user_status/api/v1/predefined_statuses?format=json";
    expect(404, app.request("GET", statuses, &[OCS], b""));
}

#[test]
fn signs_in_lists_and_signs_out() {
    let world = World::new();
    let (browser, origin) = (browser(&world), format!("http://{}", world.web()));
    let anonymous = Web { address: world.web().to_owned(), headers: Vec::new() }.with("user-agent", AGENT);
    check_server(&anonymous);

    let flow = ok(anonymous.raw("POST", "/index.php/login/v2", b""));
    let [login, endpoint, token] = [&flow["login"], &flow["poll"]["endpoint"], &flow["poll"]["token"]]
        .map(|field| field.as_str().expect("text"));
    let endpoint = endpoint.strip_prefix(&origin).expect("this server");
    let poll = || anonymous.with(FORM.0, FORM.1).raw("POST", endpoint, &form(&[("token", token)]));
    assert!(expect(404, poll()).body.is_empty(), "any body ends the polling");
    let approval = json!({ "flow": login.split_once("flow=").expect("a flow").1 });
    ok(browser.json("POST", "/account/app-login", approval));
    let account = ok(expect(200, poll()));
    assert_eq!(account["server"], origin);
    let [name, password] = ["loginName", "appPassword"].map(|key| account[key].as_str().expect("text"));
    let app = with_agent(App::with_password(world.web(), name, password));
    check_account(&app);
    check_listing(&world, &app);

    ocs_json(&app, "DELETE", "/ocs/v2.php/core/apppassword?format=json");
    expect(401, file(&app, "HEAD", "", &[], b""));
    let wipe_check = "/index.php/core/wipe/check?format=json";
    expect(404, anonymous.with(FORM.0, FORM.1).raw("POST", wipe_check, &form(&[("token", password)])));
}

fn check_listing(world: &World, app: &App) {
    let alice = Web::sign_in(world.web(), "alice");
    let space = personal_space(&alice);
    alice.put(&space, "trip/map.txt", b"north");
    ok(alice.json(
        "PUT",
        "/shares",
        json!({ "space": space, "path": "trip", "user": USER, "role": "viewer" }),
    ));
    let tag = listing(app, "", "0").remove(0).text("d:getetag");
    expect(201, app.file("MKCOL", "Café & 100%", &[], b""));
    app.put("Café & 100%/a+b #1.txt", b"text");
    app.put("empty", b"");

    let root = listing(app, "", "1");
    assert_eq!(root[0].href, format!("{FILES}/"));
    assert_ne!(root[0].text("d:getetag"), tag);
    assert!(root[0].text("oc:permissions").contains("CK"));
    assert_eq!(
        root[1..].iter().map(Entry::name).collect::<Vec<_>>(),
        ["Café & 100%", "empty", "trip (alice)"]
    );
    let folder = listing(app, "Caf%C3%A9%20%26%20100%25/", "1");
    assert_eq!(folder.iter().map(Entry::name).collect::<Vec<_>>(), ["Café & 100%", "a+b #1.txt"]);
    assert_eq!(["d:getcontenttype", "oc:owner-id"].map(|name| folder[1].text(name)), ["text/plain", USER]);
    let shared = listing(app, "trip%20(alice)/", "1").remove(1);
    assert_eq!(shared.text("oc:owner-id"), "alice");
    let letters = shared.text("oc:permissions");
    assert!(letters.contains('S') && letters.contains('G') && !letters.contains(['W', 'D']), "{letters}");

    let query = [("space", space.as_str()), ("path", "trip"), ("user", USER)];
    ok(alice.send("DELETE", &url("/shares", &query), b""));
    assert_eq!(listing(app, "", "1").len(), root.len(), "the app deletes what a listing lacks");
    // The app takes 403 for an existing file. It then skips the upload as done, or tries new names without end.
    expect(404, file(app, "HEAD", "trip%20(alice)/IMG_0001.jpg", &[], b""));
}

#[test]
fn uploads_a_photo_and_resumes_a_video() {
    let world = World::new();
    let app = with_agent(App::new(&browser(&world), USER));
    let folder = "InstantUpload/Camera/";
    expect(404, file(&app, "HEAD", folder, &[], b""));
    expect(409, file(&app, "MKCOL", folder, &[], b""));
    expect(201, file(&app, "MKCOL", "InstantUpload/", &[], b""));
    let created = expect(201, file(&app, "MKCOL", folder, &[], b""));
    assert_eq!(created.headers["oc-fileid"], listing(&app, folder, "0")[0].text("oc:id"));
    expect(405, file(&app, "MKCOL", folder, &[], b""));
    expect(200, file(&app, "HEAD", folder, &[], b""));
    upload_photo(&app, "InstantUpload/Camera/IMG_0001.jpg");
    upload_video(&app, "InstantUpload/Camera/VID_0001.mp4");
}

fn upload_photo(app: &App, path: &str) {
    let photo = noise(1, 200_000);
    let headers = [TIMES[0], TIMES[1], ("oc-total-length", "200000"), ("content-type", "image/jpeg")];
    expect(404, file(app, "HEAD", path, &[], b""));
    let tag = expect(201, file(app, "PUT", path, &headers, &photo)).headers["etag"].clone();
    let listed = listing(app, path, "0").remove(0);
    assert_eq!(
        ["d:getetag", "d:getlastmodified", "oc:size", "d:getcontenttype"].map(|name| listed.text(name)),
        [tag.as_str(), MODIFIED, "200000", "image/jpeg"]
    );
    expect(200, file(app, "HEAD", path, &[], b""));
    assert!(app.read(path) == photo);

    let with_tag = [headers.as_slice(), &[("if-match", tag.as_str())]].concat();
    expect(204, file(app, "PUT", path, &with_tag, &noise(2, 200_000)));
    expect(412, file(app, "PUT", path, &with_tag, &photo));
}

fn upload_video(app: &App, path: &str) {
    let video = noise(3, 2 * CHUNK_BYTES + 1000);
    let url = format!("http://{}{FILES}/{path}", app.web.address);
    let (folder, destination) = (format!("{UPLOADS}/{UPLOAD_ID}"), ("destination", url.as_str()));
    // Each attempt begins like this. Returns the offset and the number of the next chunk.
    let begin = || {
        app.request("MKCOL", &folder, &[destination], b"");
        let listed =
            propfind(app, UPLOADS, UPLOAD_ID, "1", "d:getcontenttype d:resourcetype d:getcontentlength");
        listed.iter().filter(|entry| !entry.is_folder()).fold((0, 1), |(offset, next), chunk| {
            assert!(chunk.name().len() <= 6 && chunk.get("d:displayname").is_none(), "{chunk:?}");
            let number: usize = chunk.name().parse().expect("a number");
            let bytes: usize = chunk.text("d:getcontentlength").parse().expect("a length");
            (offset + bytes, usize::max(next, number + 1))
        })
    };
    let chunk_target = |number: usize| format!("{folder}/{number:06}");
    expect(404, file(app, "HEAD", path, &[], b""));
    assert_eq!(begin(), (0, 1));
    expect(201, app.request("PUT", &chunk_target(1), &[destination], &video[..CHUNK_BYTES]));

    // The phone loses its network in the second chunk.
    let head = app.web.with(destination.0, destination.1).head("PUT", &chunk_target(2), CHUNK_BYTES);
    let mut connection = TcpStream::connect(&app.web.address).expect("a connection");
    connection.write_all(&[head.as_bytes(), &video[CHUNK_BYTES..][..100_000]].concat()).expect("it is sent");
    drop(connection);

    expect(404, file(app, "HEAD", path, &[], b""));
    assert_eq!(begin(), (CHUNK_BYTES, 2));
    for (index, chunk) in video[CHUNK_BYTES..].chunks(CHUNK_BYTES).enumerate() {
        expect(201, app.request("PUT", &chunk_target(index + 2), &[destination], chunk));
    }
    let headers = [destination, ("overwrite", "T"), TIMES[0], TIMES[1]];
    expect(201, app.request("MOVE", &format!("{folder}/.file"), &headers, b""));
    let listed = listing(app, path, "0").remove(0);
    assert_eq!(["d:getlastmodified", "oc:size"].map(|name| listed.text(name)), [MODIFIED, "20481000"]);
    assert!(app.read(path) == video);
}

/// The `meta` and the `data` of an answer in XML. The app asks for no format when it shares.
#[track_caller]
fn envelope(response: &Response) -> [Element; 2] {
    let mut ocs = Element::parse(response.body.as_slice()).expect("XML");
    assert_eq!(ocs.name, "ocs");
    ["meta", "data"].map(|name| ocs.take_child(name).expect("a part of the envelope"))
}

#[track_caller]
fn share_data(app: &App, method: &str, rest: &str, content_type: (&str, &str), body: &[u8]) -> Element {
    let response = expect(200, app.request(method, &format!("{SHARES}{rest}"), &[OCS, content_type], body));
    let [meta, data] = envelope(&response);
    assert!(matches!(text(&meta, "statuscode").as_str(), "100" | "200"), "{}", response.text());
    data
}

#[track_caller]
fn shares(app: &App, rest: &str) -> Vec<Element> {
    let all: Vec<Element> = children(&share_data(app, "GET", rest, FORM, b"")).cloned().collect();
    for share in &all {
        assert_eq!(share.name, "element");
        for name in ["id", "share_type", "permissions"] {
            assert!(text(share, name).parse::<i32>().is_ok(), "{name}: {share:?}");
        }
        for name in ["item_source", "file_source", "stime"] {
            assert!(text(share, name).parse::<i64>().is_ok(), "{name}: {share:?}");
        }
        // Even an empty `url` makes the share a link.
        assert_eq!(share.get_child("url").is_some(), text(share, "share_type") == "3", "{share:?}");
        assert!(share.get_child("attributes").is_none_or(|attributes| children(attributes).next().is_none()));
    }
    all
}

/// Creates a share, and returns its id.
#[track_caller]
fn create_share(app: &App, fields: &[(&str, &str)]) -> String {
    let data = share_data(app, "POST", "", FORM, &form(fields));
    let names = children(&data).map(|child| child.name.as_str());
    let read: Vec<&str> = names.filter(|name| ["id", "url", "token"].contains(name)).collect();
    assert_eq!(read.first(), Some(&"id"));
    assert_eq!(read.contains(&"url"), fields.contains(&("shareType", "3")), "{data:?}");
    text(&data, "id").parse::<i32>().expect("a 32-bit id").to_string()
}

/// Changes a share, and returns it as it is listed afterwards.
#[track_caller]
fn update_share(app: &App, id: &str, fields: Value) -> Element {
    let rest = format!("/{id}");
    let data =
        share_data(app, "PUT", &rest, ("content-type", "application/json"), fields.to_string().as_bytes());
    assert_eq!(text(data.get_child("element").unwrap_or(&data), "id"), id);
    shares(app, &rest).remove(0)
}

#[test]
fn shares_with_a_person_and_by_link() {
    let world = World::new();
    let app = with_agent(App::new(&browser(&world), USER));
    let alice = App::new(&Web::sign_in(world.web(), "alice"), "alice");
    expect(201, app.file("MKCOL", "R&D", &[], b""));
    app.put("R&D/plan.txt", b"the plan");
    share_with_a_person(&app, &alice);
    share_by_link(&app);
    assert!(shares(&app, "?include_tags=true").is_empty());

    let missing = form(&[("path", "/missing"), ("shareType", "3"), ("shareWith", "")]);
    let [meta, _] = envelope(&app.request("POST", SHARES, &[OCS, FORM], &missing));
    assert!(text(&meta, "statuscode") == "404" && !text(&meta, "message").is_empty(), "{meta:?}");
}

fn share_with_a_person(app: &App, alice: &App) {
    let search = "/ocs/v2.php/apps/files_sharing/api/v1/sharees\
                  ?format=json&itemType=file&search=alice&page=1&perPage=50&lookup=false";
    let found = ocs_json(app, "GET", search);
    for kind in ["users", "groups", "remotes", "remote_groups"] {
        assert!(found[kind].is_array() && found["exact"][kind].is_array(), "{kind}: {found}");
    }
    assert!(found["exact"]["emails"].is_array(), "{found}");
    let person = found["exact"]["users"].get(0).or(found["users"].get(0)).expect("alice");
    assert!(person["label"].is_string() && person["value"]["shareType"] == 0, "{person}");
    let name = person["value"]["shareWith"].as_str().expect("a name");

    let of_folder = url("", &[("path", "/R&D/"), ("reshares", "true"), ("subfiles", "false")]);
    assert!(shares(app, &of_folder).is_empty());
    let id = create_share(
        app,
        &[("path", "/R&D/"), ("shareType", "0"), ("shareWith", name), ("permissions", "31")],
    );
    let share = shares(app, &of_folder).remove(0);
    assert_eq!(
        ["id", "share_type", "item_type", "share_with", "uid_owner"].map(|name| text(&share, name)),
        [id.as_str(), "0", "folder", "alice", USER]
    );
    assert_eq!(text(&share, "path").trim_end_matches('/'), "/R&D");
    assert_eq!(shares(app, "?path=%2F&reshares=true&subfiles=true").len(), 1);
    let folder = listing(app, "", "1").remove(1);
    assert_eq!(text(&share, "file_source"), folder.text("oc:fileid"));
    assert!(folder.text("oc:permissions").contains('R'));
    let badge = children(&folder.properties["nc:sharees"]).next().expect("a sharee");
    assert_eq!(["id", "display-name", "type"].map(|name| text(badge, name)), ["alice", "alice", "0"]);
    let received = format!("{}/new.txt", alice.names("")[0]);
    alice.put(&received, b"alice's");

    let share = update_share(app, &id, json!({ "permissions": "17" }));
    assert_eq!(text(&share, "permissions").parse::<u8>().expect("bits") & 15, 1);
    expect(403, alice.file("PUT", &received, &[], b"again"));
    share_data(app, "DELETE", &format!("/{id}"), FORM, b"");
    assert!(alice.names("").is_empty());
}

fn share_by_link(app: &App) {
    let visitor = Web::stranger(&app.web.address);
    let can_download = |share: &Element| {
        let url = text(share, "url");
        let path = url.strip_prefix(&format!("http://{}", visitor.address)).expect("this server");
        visitor.raw("GET", &format!("{path}/plan.txt"), b"").body == b"the plan"
    };
    let id = create_share(app, &[("path", "/R&D/plan.txt"), ("shareType", "3"), ("shareWith", "")]);
    let link = shares(app, &format!("/{id}")).remove(0);
    assert!(can_download(&link) && text(&link, "item_type") == "file" && !text(&link, "token").is_empty());
    let optional = |share: &Element, name: &str| share.get_child(name).map(text_of).unwrap_or_default();
    assert_eq!(optional(&link, "password"), "");

    let soon = humantime::format_rfc3339(SystemTime::now() + Duration::from_secs(3 * 86_400)).to_string();
    let expiration = text(&update_share(app, &id, json!({ "expireDate": &soon[..10] })), "expiration");
    assert!(
        expiration.starts_with(&soon[..10]) && expiration.len() == "2030-01-01 00:00:00".len(),
        "{expiration}"
    );
    assert_eq!(text(&update_share(app, &id, json!({ "label": "<for> R&D" })), "label"), "<for> R&D");
    let link = update_share(app, &id, json!({ "password": PASSWORD }));
    assert!(!["", PASSWORD].contains(&text(&link, "password").as_str()) && !can_download(&link));
    assert_eq!(text(&link, "expiration"), expiration, "a field that is not sent stays");
    let link = update_share(app, &id, json!({ "password": "", "expireDate": "" }));
    assert!(optional(&link, "expiration").is_empty() && can_download(&link));
    share_data(app, "DELETE", &format!("/{id}"), FORM, b"");
    assert!(!can_download(&link));
}
