//! Replays the requests of Nextcloud's iOS app, and checks the answers against what its parsers need.
//!
//! The app is not run. The requests and the checks follow its library, nextcloud/NextcloudKit at
//! 6d21f1258d1fb67b510c3b66129e73d86114fe14. Their order follows single files of nextcloud/ios, from older commits:
//! `NCLogin` at 002b4d9e, `NCService` at 26a003ef, `NCNetworking+Upload` at 574ab7e3, `NCNetworking+WebDAV` at 1a8aeeed and
//! `NCNetworking+ServerError` at cd687fb6. The app's share screens and its File Provider extension were not read.

use super::{App, Entry, NAMESPACES, children, expect, personal_space, text_of};
use crate::client::{Web, ok, url};
use holdfast_e2e::{
    client::Response,
    devices::{PASSWORD, World},
    noise,
};
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use std::time::{Duration, SystemTime};
use xmltree::Element;

pub const AGENT: &str = "Mozilla/5.0 (iOS) Nextcloud-iOS/7.1.0";

const SHARES: &str = "/ocs/v2.php/apps/files_sharing/api/v1/shares";

const TIMES: [(&str, &str); 2] = [("x-oc-mtime", "1700000000.123456"), ("x-oc-ctime", "1699999990.0")];
const MODIFIED: &str = "Tue, 14 Nov 2023 22:13:20 GMT";

/// The size of a chunk on a mobile network.
const CHUNK_BYTES: usize = 10_000_000;

/// What a listing asks for.
const PROPERTIES: &str = "d:displayname d:getlastmodified d:getetag d:getcontenttype d:resourcetype d:getcontentlength \
    d:quota-available-bytes d:quota-used-bytes oc:permissions oc:id oc:fileid oc:size oc:favorite oc:share-types \
    oc:owner-id oc:owner-display-name oc:comments-unread oc:checksums oc:downloadURL oc:data-fingerprint \
    nc:creation_time nc:upload_time nc:is-encrypted nc:has-preview nc:mount-type nc:rich-workspace nc:note nc:lock \
    nc:lock-owner nc:lock-time nc:system-tags nc:hidden nc:metadata-photos-size nc:metadata-files-live-photo \
    ocs:share-permissions ocm:share-permissions";

type HasType = fn(&Value) -> bool;

/// One capability of another type makes the app discard all of them.
const TYPES: [(HasType, &str); 4] = [
    (
        Value::is_object,
        "files files_sharing theming files_sharing/public files_sharing/public/password \
         files_sharing/public/expire_date",
    ),
    (
        Value::is_boolean,
        "files/undelete files/versioning files/comments files/bigfilechunking files/windows_compatible_filenames \
         files/api-feature-lock-type files_sharing/api_enabled files_sharing/resharing files_sharing/group_sharing \
         files_sharing/public/enabled files_sharing/public/upload files_sharing/public/password/enforced \
         files_sharing/public/expire_date/enforced",
    ),
    (Value::is_i64, "files_sharing/default_permissions files_sharing/public/expire_date/days"),
    (
        Value::is_string,
        "files/locking theming/name theming/slogan theming/color theming/color-text theming/color-element",
    ),
];

fn with_headers(app: App) -> App {
    App { web: app.web.with("user-agent", AGENT).with("ocs-apirequest", "true"), ..app }
}

fn phone(world: &World) -> App {
    with_headers(App::new(&Web::sign_in(world.web(), "alice"), "alice"))
}

/// The app declares each property's namespace on the property.
fn prop() -> String {
    let element = |name: &str| {
        let (prefix, name) = name.split_once(':').expect("a prefix");
        let namespace = NAMESPACES.iter().find(|known| known.0 == prefix).expect("a namespace").1;
        format!("<{name} xmlns=\"{namespace}\"/>")
    };
    format!("<d:prop>{}</d:prop>", PROPERTIES.split(' ').map(element).collect::<String>())
}

fn literal_name(element: &Element) -> String {
    format!("{}:{}", element.prefix.as_deref().unwrap_or_default(), element.name)
}

#[track_caller]
fn first<'a>(parent: &'a Element, name: &str) -> &'a Element {
    children(parent)
        .find(|child| literal_name(child) == name)
        .unwrap_or_else(|| panic!("no {name} in {parent:?}"))
}

/// Reads a multistatus as the app does: by literal prefixes, and only the first `propstat` of a response.
#[track_caller]
fn parse(response: Response) -> Vec<Entry> {
    let root = Element::parse(expect(207, response).body.as_slice()).expect("XML");
    assert_eq!(literal_name(&root), "d:multistatus");
    let entry = |response: &Element| {
        assert_eq!(literal_name(response), "d:response");
        let href = text_of(first(response, "d:href"));
        assert!(
            href.starts_with("/remote.php/dav/files/") && href.is_ascii() && !href.contains([' ', '#', '?'])
        );
        let properties = children(first(first(response, "d:propstat"), "d:prop"));
        Entry {
            href: percent_decode_str(&href).decode_utf8().expect("UTF-8").into_owned(),
            properties: properties.map(|property| (literal_name(property), property.clone())).collect(),
        }
    };
    let entries: Vec<Entry> = children(&root).map(entry).collect();
    for entry in &entries {
        // The id names a directory of the cache, and the app takes the file id from its start.
        let id = entry.text("oc:id");
        let number = id.split_once("oc").expect("a suffix").0.parse::<i64>().expect("a number");
        assert!(!id.contains('/') && number.to_string() == entry.text("oc:fileid"), "{entry:?}");
        assert!(
            entry.text("oc:size").parse::<i64>().is_ok() && !entry.text("d:getetag").is_empty(),
            "{entry:?}"
        );
        httpdate::parse_http_date(&entry.text("d:getlastmodified")).expect("an HTTP date");
        for name in
            ["d:quota-available-bytes", "d:quota-used-bytes", "nc:upload_time", "x1:share-permissions"]
        {
            assert!(entry.get(name).is_none_or(|text| text.parse::<i64>().is_ok()), "{name}: {entry:?}");
        }
        if entry.is_folder() {
            first(&entry.properties["d:resourcetype"], "d:collection");
        }
    }
    entries
}

fn propfind(app: &App, target: &str, depth: &str) -> Response {
    let body = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<d:propfind xmlns:d=\"DAV:\">{}</d:propfind>",
        prop()
    );
    let headers = [("depth", depth), ("content-type", "application/xml")];
    app.request("PROPFIND", target.trim_end_matches('/'), &headers, body.as_bytes())
}

#[track_caller]
fn listing(app: &App, path: &str, depth: &str) -> Vec<Entry> {
    parse(propfind(app, &app.target("files", path), depth))
}

#[track_caller]
fn favourites(app: &App) -> Vec<String> {
    let body = format!(
        "<oc:filter-files xmlns:d=\"DAV:\" xmlns:oc=\"http://owncloud.org/ns\">{}\
         <oc:filter-rules><oc:favorite>1</oc:favorite></oc:filter-rules></oc:filter-files>",
        prop()
    );
    let found = parse(app.request("REPORT", "/remote.php/dav/files/alice", &[], body.as_bytes()));
    found.iter().map(|entry| entry.name().to_owned()).collect()
}

/// The app asks for JSON only in a header.
fn ocs(app: &App, method: &str, target: &str, form: &[(&str, &str)]) -> (u16, Value) {
    let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
    let headers = [("accept", "application/json"), ("content-type", "application/x-www-form-urlencoded")];
    let response = app.request(method, target, &headers, body.as_bytes());
    let mut document: Value = serde_json::from_slice(&response.body).expect("JSON");
    (response.status, document["ocs"].take())
}

#[track_caller]
fn data(app: &App, method: &str, target: &str, form: &[(&str, &str)]) -> Value {
    let (status, mut ocs) = ocs(app, method, target, form);
    assert!(status == 200 && ocs["meta"]["statuscode"] == 200, "{method} {target}: {status} {ocs}");
    ocs["data"].take()
}

#[test]
fn signs_in_lists_and_signs_out() {
    let world = World::new();
    let (browser, origin) = (Web::sign_in(world.web(), "alice"), format!("http://{}", world.web()));
    let anonymous = Web { address: world.web().to_owned(), headers: Vec::new() }.with("user-agent", AGENT);
    let status = ok(anonymous.raw("GET", "/status.php", b""));
    assert!(status["installed"] == true && status["maintenance"] == false && status["version"].is_string());
    assert!(!status["productname"].as_str().expect("a name").to_lowercase().contains("owncloud"));

    let flow = ok(anonymous.raw("POST", "/index.php/login/v2", b""));
    let [login, endpoint, token] = [&flow["login"], &flow["poll"]["endpoint"], &flow["poll"]["token"]]
        .map(|field| field.as_str().expect("text"));
    let poll = format!("{}?token={token}", endpoint.strip_prefix(&origin).expect("this server"));
    expect(404, anonymous.raw("POST", &poll, b""));
    let approval = json!({ "flow": login.split_once("flow=").expect("a flow").1 });
    ok(browser.json("POST", "/account/app-login", approval));
    let account = ok(anonymous.raw("POST", &poll, b""));
    assert_eq!(account["server"], origin);
    let [name, password] = ["loginName", "appPassword"].map(|key| account[key].as_str().expect("text"));
    let app = with_headers(App::with_password(world.web(), name, password));
    check_start(&app);
    check_listing(&app);

    assert!(!expect(200, app.request("DELETE", "/ocs/v2.php/core/apppassword", &[], b"")).body.is_empty());
    expect(401, propfind(&app, &app.target("files", ""), "0"));
    expect(404, anonymous.raw("POST", "/index.php/core/wipe/check", format!("token={password}").as_bytes()));
}

fn check_start(app: &App) {
    let user = data(app, "GET", "/ocs/v2.php/cloud/user", &[]);
    // The app recognizes the root by the login name, and builds its URLs from the id.
    assert!(user["id"] == app.user && user["display-name"].is_string(), "{user}");
    assert!(["free", "used", "total", "quota"].iter().all(|key| user["quota"][*key].is_i64()), "{user}");

    let (status, answer) = ocs(app, "GET", "/ocs/v1.php/cloud/capabilities", &[]);
    assert!(status == 200 && answer["meta"].is_object(), "{answer}");
    let (version, capabilities) = (&answer["data"]["version"], &answer["data"]["capabilities"]);
    assert!(
        version["string"].is_string() && ["major", "minor", "micro"].iter().all(|key| version[*key].is_i64())
    );
    for (has_type, paths) in TYPES {
        for path in paths.split(' ') {
            assert!(capabilities.pointer(&format!("/{path}")).is_none_or(has_type), "{path}: {capabilities}");
        }
    }
    // A missing capability is off.
    for path in ["/files/undelete", "/files_sharing/api_enabled", "/files_sharing/public/enabled"] {
        assert_eq!(capabilities.pointer(path), Some(&json!(true)), "{path}");
    }
    for block in ["activity", "external", "governance", "notifications", "richdocuments", "terms_of_service"]
    {
        assert!(capabilities.get(block).is_none(), "{block}");
    }

    // One 401 removes the account from the phone, and one 503 blocks it.
    for (method, target) in [
        ("GET", "/ocs/v2.php/apps/files/api/v1/directEditing"),
        ("POST", "/ocs/v2.php/apps/notifications/api/v2/push"),
    ] {
        let (status, answer) = ocs(app, method, target, &[]);
        assert!(status == 404 && answer["meta"]["statuscode"] == 404, "{target}: {status} {answer}");
    }
    assert!(matches!(app.request("GET", "/index.php/avatar/alice/128", &[], b"").status, 200 | 404));
    assert!(favourites(app).is_empty(), "offline files sync only after this request");
}

fn check_listing(app: &App) {
    let (folder, file) = ("Café & 100%", "Café & 100%/a+b #1.txt");
    expect(201, app.file("MKCOL", folder, &[], b""));
    app.put(file, b"text");
    let root = listing(app, "", "1");
    assert_eq!(root[0].href, "/remote.php/dav/files/alice/");
    assert!(root.len() == 2 && root.iter().all(|entry| entry.is_folder() && entry.text("oc:size") == "4"));
    assert_eq!(root[0].text("d:quota-available-bytes"), "-3");
    assert_ne!(root[0].text("oc:id"), root[1].text("oc:id"));

    let entries = listing(app, folder, "1");
    assert_eq!(entries.iter().map(Entry::name).collect::<Vec<_>>(), [folder, "a+b #1.txt"]);
    assert!(
        entries[0].text("oc:permissions").contains("CK") && entries[1].text("oc:permissions").contains('W')
    );
    assert_eq!(entries[0].text("x1:share-permissions"), "31");
    let names = ["oc:size", "d:getcontenttype", "oc:favorite", "oc:owner-id", "x1:share-permissions"];
    assert_eq!(names.map(|name| entries[1].text(name)), ["4", "text/plain", "0", "alice", "19"]);

    let mark = b"<d:propertyupdate xmlns:d=\"DAV:\" xmlns:oc=\"http://owncloud.org/ns\">\
        <d:set><d:prop><oc:favorite>1</oc:favorite></d:prop></d:set></d:propertyupdate>";
    expect(207, app.file("PROPPATCH", file, &[], mark));
    assert_eq!(favourites(app), ["a+b #1.txt"]);
}

/// An upload counts as failed without these headers.
#[track_caller]
fn check_uploaded(app: &App, path: &str, response: Response, content: &[u8]) {
    let (headers, listed) = (expect(201, response).headers, listing(app, path, "0").remove(0));
    assert_eq!(headers["oc-fileid"], listed.text("oc:id"));
    for name in ["etag", "oc-etag"] {
        assert_eq!(headers[name], listed.text("d:getetag"));
    }
    httpdate::parse_http_date(&headers["date"]).expect("an HTTP date");
    assert_eq!(listed.text("d:getlastmodified"), MODIFIED);
    assert_eq!(listed.text("oc:size"), content.len().to_string());
    assert!(app.read(path) == content);
}

#[test]
fn uploads_a_photo_and_resumes_a_video() {
    let world = World::new();
    let app = phone(&world);
    expect(404, propfind(&app, &app.target("files", "Photos"), "0"));
    let created = expect(201, app.file("MKCOL", "Photos", &[], b""));
    assert_eq!(created.headers["oc-fileid"], listing(&app, "Photos", "0")[0].text("oc:id"));

    let (path, photo) = ("Photos/2023/11/23-11-14 22-13-20 0001.heic", noise(1, 200_000));
    expect(404, propfind(&app, &app.target("files", path), "0"));
    let headers = [TIMES[0], TIMES[1], ("content-type", "application/octet-stream"), ("overwrite", "true")];
    // After 400 or 415, the app would discard the upload.
    expect(409, app.file("PUT", path, &headers, b"no folder"));
    expect(422, app.file("PUT", &format!("Photos/{}.heic", "x".repeat(300)), &headers, b"a long name"));
    let headers = [headers.as_slice(), &[("x-nc-webdav-auto-mkcol", "1")]].concat();
    check_uploaded(&app, path, app.file("PUT", path, &headers, &photo), &photo);
    upload_video(&app, "Photos/2023/11/23-11-14 22-13-20 0002.mov");
}

fn upload_video(app: &App, path: &str) {
    let video = noise(2, CHUNK_BYTES + 1000);
    let (chunks, total): (Vec<&[u8]>, _) = (video.chunks(CHUNK_BYTES).collect(), video.len().to_string());
    let destination = format!("http://{}{}", app.web.address, app.target("files", path));
    let web = app.web.with("destination", &destination).with("oc-total-length", &total);
    let (uploader, folder) =
        (App { web, ..app.clone() }, app.target("uploads", "3F2504E0-4F89-41D3-9A0C-0305E82C3301"));
    // Each attempt begins like this. Returns whether the server still had the folder.
    let begin = || {
        let probe = propfind(&uploader, &folder, "0");
        if probe.status == 404 {
            expect(201, uploader.request("MKCOL", &folder, &[], b""));
            return false;
        }
        expect(207, probe);
        true
    };
    let send = |number: usize| {
        expect(201, uploader.request("PUT", &format!("{folder}/{number}"), &[], chunks[number - 1]));
    };
    let finish = || {
        uploader.request("MOVE", &format!("{folder}/.file"), &[TIMES[0], TIMES[1], ("overwrite", "T")], b"")
    };

    // The app resumes by its own list of chunks, even if the server has dropped the upload meanwhile.
    assert!(!begin());
    send(1);
    expect(204, app.request("DELETE", &folder, &[], b""));
    assert!(!begin());
    send(2);
    expect(409, finish());
    expect(404, propfind(app, &app.target("files", path), "0"));
    expect(204, app.request("DELETE", &folder, &[], b""));

    assert!(!begin());
    send(1);
    assert!(begin());
    send(2);
    check_uploaded(app, path, finish(), &video);
}

/// The URL path of a share. The app reads its id as a number.
#[track_caller]
fn target_of(share: &Value) -> String {
    let id = share["id"].as_i64().or_else(|| share["id"].as_str()?.parse().ok()).expect("a numeric id");
    assert!(["share_type", "permissions", "stime"].iter().all(|key| share[*key].is_i64()), "{share}");
    format!("{SHARES}/{id}")
}

#[track_caller]
fn shares(app: &App, with_me: &str, path: Option<&str>) -> Vec<Value> {
    let mut query = vec![("reshares", "false"), ("subfiles", "false"), ("shared_with_me", with_me)];
    query.extend(path.map(|path| ("path", path)));
    data(app, "GET", &url(SHARES, &query), &[]).as_array().expect("an array").clone()
}

#[test]
fn shares_with_a_person_and_by_link() {
    let world = World::new();
    let (app, bob) = (phone(&world), Web::new_user(&world, "bob"));
    personal_space(&bob);
    expect(201, app.file("MKCOL", "R&D", &[], b""));
    app.put("R&D/plan.txt", b"the plan");
    share_with_a_person(&app, &with_headers(App::new(&bob, "bob")));
    share_by_link(&app);
    assert!(shares(&app, "false", None).is_empty());

    let (status, answer) =
        ocs(&app, "POST", SHARES, &[("path", "/missing"), ("shareType", "3"), ("permissions", "1")]);
    assert!(status == 404 && answer["meta"]["statuscode"] == 404 && answer["meta"]["message"].is_string());
}

fn share_with_a_person(app: &App, bob: &App) {
    let search = "/ocs/v2.php/apps/files_sharing/api/v1/sharees?search=bob&page=1&perPage=200&itemType=file&lookup=false";
    let found = data(app, "GET", search, &[]);
    let person = found["exact"]["users"].get(0).or(found["users"].get(0)).expect("bob");
    assert!(person["label"].is_string() && person["value"]["shareType"] == 0, "{person}");
    let name = person["value"]["shareWith"].as_str().expect("a name");

    let fields = [("path", "/R&D"), ("shareType", "0"), ("shareWith", name), ("permissions", "1")];
    let share = data(app, "POST", SHARES, &fields);
    let target = target_of(&share);
    assert_eq!(
        json!(["path", "item_type", "share_with", "uid_owner", "permissions"].map(|key| &share[key])),
        json!(["/R&D", "folder", "bob", "alice", 1])
    );
    assert_eq!(
        shares(app, "false", Some("/R&D")).iter().map(target_of).collect::<Vec<_>>(),
        [target.as_str()]
    );
    assert_eq!(
        text_of(first(&listing(app, "R&D", "0")[0].properties["oc:share-types"], "oc:share-type")),
        "0"
    );
    let received = shares(bob, "true", None);
    assert!(received.len() == 1 && received[0]["uid_owner"] == "alice", "{received:?}");
    let file = "R&D (alice)/plan.txt";
    expect(403, bob.file("PUT", file, &[], b"bob's"));

    // The app always sends the password and the date, which a share with a person does not have.
    let share = data(app, "PUT", &target, &[("permissions", "31"), ("password", ""), ("expireDate", "")]);
    assert_eq!(share["permissions"].as_i64().expect("bits") & 15, 15);
    assert!(listing(bob, file, "0")[0].text("oc:permissions").contains('W'));
    bob.put(file, b"the plan");
    data(app, "DELETE", &target, &[]);
    assert!(shares(bob, "true", None).is_empty());
    expect(403, bob.file("GET", file, &[], b""));
}

fn share_by_link(app: &App) {
    let visitor = Web::stranger(&app.web.address);
    let can_download = |share: &Value| {
        let url = share["url"].as_str().expect("a URL");
        let path = url.strip_prefix(&format!("http://{}", visitor.address)).expect("this server");
        visitor.raw("GET", &format!("{path}/plan.txt"), b"").body == b"the plan"
    };
    let link =
        data(app, "POST", SHARES, &[("path", "/R&D/plan.txt"), ("shareType", "3"), ("permissions", "1")]);
    let target = target_of(&link);
    assert!(link["share_type"] == 3 && link["item_type"] == "file" && can_download(&link), "{link}");
    let update = |password: &str, date: &str| {
        data(app, "PUT", &target, &[("permissions", "1"), ("password", password), ("expireDate", date)])
    };
    let link = update(PASSWORD, "");
    let placeholder = link["password"].as_str().expect("a placeholder");
    assert!(!["", PASSWORD].contains(&placeholder) && !can_download(&link));

    // The app sends back the password that it was given when another field changes.
    let soon = humantime::format_rfc3339(SystemTime::now() + Duration::from_secs(3 * 86_400)).to_string();
    let link = update(placeholder, &format!("{} 00:00:00", &soon[..10]));
    let expiration = link["expiration"].as_str().expect("a date");
    assert!(
        expiration.starts_with(&soon[..10]) && expiration.len() == "2030-01-01 00:00:00".len(),
        "{expiration}"
    );
    assert!(!can_download(&link));
    let link = update("", "");
    assert!(link["expiration"].as_str().is_none_or(str::is_empty) && can_download(&link), "{link}");
    data(app, "DELETE", &target, &[]);
    assert!(!can_download(&link));
}
