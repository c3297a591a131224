//! Walks every route of the OpenAPI document as users who must be refused.

use crate::{
    client::{Web, each, ok, refused, url},
    teams::{allow_guests, invite},
};
use holdfast_e2e::{client::Response, devices::World, possible, smtp::Smtp, workspace_root};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const SECRET: &str = "the secret text";

/// Valid values for parameters and fields, by name. They name things of alice.
struct Samples(Value);

impl Samples {
    /// The value of `name` in `route`. A new parameter needs a sample, so that no request fails just for being malformed.
    fn of(&self, route: &str, name: &str) -> Value {
        let value = self.0.get(format!("{route} {name}")).or(self.0.get(name));
        value.unwrap_or_else(|| panic!("no sample of {name} in {route}")).clone()
    }

    fn call(&self, web: &Web, document: &Value, method: &str, route: &str) -> Response {
        let operation = &document["paths"][format!("/api/v1{route}")][method.to_lowercase()];
        let (mut path, mut query) = (route.to_owned(), Vec::new());
        for parameter in
            operation["parameters"].as_array().into_iter().flatten().filter(|it| it["required"] == true)
        {
            let name = parameter["name"].as_str().expect("a name");
            let value = self.of(route, name);
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            match parameter["in"] == "path" {
                true => path = path.replace(&format!("{{{name}}}"), &value),
                false => query.push((name, value)),
            }
        }
        let reference = operation["requestBody"]["content"]["application/json"]["schema"]["$ref"].as_str();
        let body = match reference.and_then(|reference| document.pointer(&reference[1..])) {
            Some(schema) => {
                let names = schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
                Value::from_iter(names.map(|name| (name, self.of(route, name)))).to_string()
            }
            None => operation.get("requestBody").map_or("", |_| "bytes").to_owned(),
        };
        let query: Vec<(&str, &str)> = query.iter().map(|(name, value)| (*name, value.as_str())).collect();
        web.send(method, &url(&path, &query), body.as_bytes())
    }
}

fn routes(document: &Value) -> Vec<(String, String)> {
    let paths = document["paths"].as_object().expect("paths").iter();
    let of_path = |(path, methods): (&String, &Value)| -> Vec<_> {
        let methods = methods.as_object().expect("methods").keys();
        methods.map(|method| (method.to_uppercase(), path["/api/v1".len()..].to_owned())).collect()
    };
    paths.flat_map(of_path).collect()
}

#[test]
fn every_route_refuses_who_has_no_right() {
    walk_all_routes(false);
}

#[test]
fn every_route_obeys_the_roles_of_a_team_and_refuses_guests() {
    walk_all_routes(true);
}

/// The space `docs` is alice's own, or a team space that she manages.
fn walk_all_routes(is_team: bool) {
    let world = World::new();
    let (alice, admin) = (Web::alice(&world), Web::administrator(&world));
    if is_team {
        ok(admin.admin("POST", "/user-groups", json!({ "name": "design" })));
        ok(admin.admin("POST", "/user-groups/design/add-member", json!({ "user": "alice" })));
        ok(admin.admin("POST", "/buckets/docs/hand-over", json!({ "to": "group:design" })));
    }
    let version = alice.put("docs", "plans/a.png", SECRET.as_bytes())["entry"]["version"].clone();
    let file_id = alice.put("docs", "plans/a.png", SECRET.as_bytes())["entry"]["id"].clone();
    alice.put("docs", "plans/gone.txt", b"gone");
    world.client().delete("/docs/plans/gone.txt");
    let new_upload = json!({ "space": "docs", "path": "plans/new.txt", "bytes": 5 });
    let upload = ok(alice.json("POST", "/uploads", new_upload))["id"].clone();
    let link =
        ok(alice.json("POST", "/links", json!({ "space": "docs", "path": "plans", "kind": "download" })));
    let [viewer, outsider, former, disabled] =
        ["viewer", "outsider", "former", "disabled"].map(|user| Web::new_user(&world, user));
    let giving = if is_team { "/members" } else { "/shares" };
    for (user, role) in [("viewer", "viewer"), ("former", "editor"), ("disabled", "editor")] {
        ok(alice.json("PUT", giving, json!({ "space": "docs", "path": "", "user": user, "role": role })));
    }
    ok(alice.send("DELETE", &format!("{giving}?space=docs&path=&user=former"), b""));
    let guests = is_team.then(|| possible("aiosmtpd", Smtp::start())).flatten().map(|smtp| {
        allow_guests(&admin, &smtp);
        let share = |user: &str| json!({ "space": "docs", "path": "", "user": user, "role": "viewer" });
        let guests = ["kim@example.net", "lee@example.net"].map(|user| invite(&alice, &smtp, share(user)));
        world.operate(&["guest", "end", "lee@example.net", "--at", "2020-01-01"]);
        guests
    });
    world.operate(&["user", "disable", "disabled"]);
    let signed_out = Web::sign_in(world.web(), "alice");
    ok(signed_out.send("DELETE", "/session", b""));
    let credentials = each(&ok(alice.get("/account/credentials", &[])), "id");
    let samples = Samples(json!({
        "space": "docs", "path": "plans/a.png", "from": "plans/a.png", "to": "plans/b.png", "paths": ["plans/a.png"],
        "version": version, "name": "viewer", "q": "a", "cursor": 0, "bytes": 5, "number": 1, "user": "outsider",
        "role": "editor", "kind": "download", "password": "a long password", "current": "wrong password",
        "new": "a long password", "token": "guess", "code": "000000", "id": upload, "/links/{id} id": link["id"],
        "access_key": ok(alice.send("POST", "/account/keys", b""))["access_key"],
        "/account/credentials/{id} id": credentials[0], "/files path": "plans", "/zip path": "plans", "/photos path": "plans",
        "/rewind path": "plans", "/files/folder path": "plans/new", "/uploads path": "plans/new.txt",
        "/files/undelete paths": ["plans/gone.txt"],
        "/comments text": "a comment", "/comments id": "missing", "/favourites id": file_id, "/recent id": file_id,
        "/files/move/undo id": "1", "/trash/restore id": "1", "/trash/purge id": "1", "location": "eA",
        "/files/by-id id": ok(alice.get("/files/entry", &[("space", "docs"), ("path", "plans/a.png")]))["id"],
        "address": "new@example.org", "/account/iam/{kind} kind": "users", "disabled": true, "flow": "0-guess",
        "following": true, "/files/follow path": "plans", "/links/{id}/adopt id": link["id"], "start_ms": 0, "slot_ms": 1_u64 << 40, "device": "laptop",
        "members": [], "/restrictions path": "plans", "sharing": "editors", "/files/access/preview to": "plans",
        "at_ms": ok(alice.get("/versions", &[("space", "docs"), ("path", "plans/a.png")]))[1]["modified_ms"],
    }));
    let document = ok(alice.get("/openapi.json", &[]));
    let state = || {
        ["/activity", "/shares", "/links", "/trash", "/members", "/restrictions"]
            .map(|route| ok(alice.get(route, &[("space", "docs")])))
    };
    let before = state();

    // The routes that do not refuse a client with one of these statuses.
    let open_to = |web: &Web, statuses: &[u16]| -> BTreeSet<String> {
        let mut open = BTreeSet::new();
        // Signing out comes last, and a viewer's event stream would never end.
        let mut all = routes(&document);
        all.sort_by_key(|(method, route)| method == "DELETE" && route == "/session");
        all.sort_by_key(|(_, route)| route == "/account/sign-out-everywhere");
        let mut readers = [&viewer].into_iter().chain(guests.as_ref().map(|[guest, _]| guest));
        let reads = readers.any(|reader| reader.headers == web.headers);
        all.retain(|(_, route)| route != "/events" || !reads);
        // A viewer may decline the share, which the other routes still need.
        all.retain(|(_, route)| route != "/shares/decline" || !reads);
        for (method, route) in all {
            let response = samples.call(web, &document, &method, &route);
            assert!(response.status < 500, "{method} {route}: {}", response.text());
            if !statuses.contains(&response.status) {
                open.insert(format!("{method} {route}"));
            }
        }
        open
    };
    let set = |routes: &[&[&str]]| routes.concat().into_iter().map(str::to_owned).collect::<BTreeSet<_>>();
    let ended = guests.as_ref().map(|[_, ended]| ended);
    for web in [&Web::stranger(world.web()), &signed_out, &disabled].into_iter().chain(ended) {
        assert_eq!(
            open_to(web, &[401]),
            set(&[
                &["GET /session", "GET /sync", "POST /setup", "POST /invitation"],
                &["POST /confirm-address", "POST /password-reset"]
            ])
        );
    }
    let own_account: &[&str] = &[
        "GET /session",
        "POST /session",
        "DELETE /session",
        "GET /account",
        "GET /sync",
        "GET /account/credentials",
        "POST /account/app-passwords",
        "POST /account/pairing-code",
        "GET /account/keys",
        "POST /account/keys",
        "GET /account/iam/{kind}",
        "POST /account/sign-out-everywhere",
        "GET /account/preferences",
        "PUT /account/preferences",
        "GET /notifications",
        "GET /notifications/unread",
        "POST /notifications/read",
        "GET /account/two-step",
        "POST /account/two-step/confirm",
        "PUT /account/display-name",
        "DELETE /account/pending-address",
        "POST /password-reset",
        "GET /people",
        "GET /favourites",
        "DELETE /favourites",
        "GET /recent",
        "GET /recent/shares",
        "GET /search/files",
        "GET /groups",
        "GET /client-packages",
        "GET /spaces",
        "POST /spaces",
    ];
    let reading: &[&str] = &[
        "GET /files",
        "GET /files/entry",
        "GET /files/by-id",
        "GET /files/access",
        "POST /files/marks",
        "GET /comments",
        "POST /comments",
        "GET /comments/people",
        "PUT /favourites",
        "POST /recent",
        "GET /content",
        "GET /content/digest",
        "GET /photos",
        "GET /thumbnail",
        "GET /preview",
        "GET /preview/data",
        "GET /preview/attachment",
        "GET /zip",
        "GET /search",
        "GET /content-search",
        "GET /versions",
        "GET /trash",
        "GET /trash/items",
        "POST /files/sharing-counts",
        "GET /activity",
        "GET /changes",
        "GET /members",
        "GET /sharing-rule",
        "GET /files/follow",
        "PUT /files/follow",
    ];
    assert_eq!(open_to(&outsider, &[403, 404]), set(&[own_account]));
    assert_eq!(open_to(&former, &[403, 404]), set(&[own_account]));
    assert_eq!(open_to(&viewer, &[403, 404]), set(&[own_account, reading]));
    if let Some([guest, _]) = &guests {
        let mut expected = set(&[own_account, reading]);
        expected.retain(|route| !["POST /spaces", "PUT /account/display-name"].contains(&route.as_str()));
        assert_eq!(open_to(guest, &[403, 404]), expected);
    }
    assert_eq!(state(), before);

    // An editor to whom the folder is closed can use only the routes about the whole space, and the folder's own name.
    let excluded = Web::new_user(&world, "excluded");
    ok(alice.json(
        "PUT",
        giving,
        json!({ "space": "docs", "path": "", "user": "excluded", "role": "editor" }),
    ));
    ok(alice.json("PUT", "/restrictions", json!({ "space": "docs", "path": "plans", "members": [] })));
    // The list of members shows this name, which the walk sets again.
    samples.call(&excluded, &document, "PUT", "/account/display-name");
    let (before, mut open) = (state(), BTreeSet::new());
    let skipped = ["/events", "/shares/decline", "/session", "/account/sign-out-everywhere"];
    for (method, route) in
        routes(&document).into_iter().filter(|(_, route)| !skipped.contains(&route.as_str()))
    {
        let response = samples.call(&excluded, &document, &method, &route);
        let text = response.text();
        assert!(response.status < 500, "{method} {route}: {text}");
        let tells = text.contains(SECRET)
            || text.contains("gone.txt")
            || (response.status < 300 && text.contains("a.png"));
        assert!(!tells, "{method} {route}: {text}");
        open.extend((response.status < 300).then(|| format!("{method} {route}")));
    }
    let of_space: &[&str] = &[
        "GET /files",
        "GET /photos",
        "GET /zip",
        "GET /search",
        "GET /content-search",
        "GET /trash",
        "GET /trash/items",
        "GET /activity",
        "GET /changes",
        "GET /members",
        "GET /sharing-rule",
        "GET /files/follow",
        "PUT /files/follow",
        "POST /files/marks",
        "POST /files/sharing-counts",
        // These find nothing to do.
        "DELETE /locks",
        "POST /files/undelete",
    ];
    assert_eq!(&open - &set(&[own_account]), set(&[of_space]));
    assert_eq!(state(), before);
    assert_eq!(world.client().get("/docs/plans/a.png"), SECRET.as_bytes());
}

#[test]
fn other_sites_cannot_use_a_session() {
    let world = World::new();
    let alice = Web::alice(&world);
    let folder = json!({ "space": "docs", "path": "forged" });
    let mut form = alice.clone();
    form.headers.retain(|(name, _)| name == "cookie");
    for forged in
        [form.clone(), form.with("authorization", "Basic eDp5"), alice.with("sec-fetch-site", "same-site")]
    {
        refused(forged.json("POST", "/files/folder", folder.clone()), 403);
    }
    let remembered = alice.program("alice").with("origin", "http://localhost:9000");
    refused(remembered.json("POST", "/files/folder", folder), 403);
    refused(alice.with("sec-fetch-site", "cross-site").get("/spaces", &[]), 403);
    refused(alice.with("cookie", "holdfast_session=planted").get("/spaces", &[]), 403);
    let preflight = alice.with("origin", "http://localhost:9000").send("OPTIONS", "/files/folder", b"");
    assert!(!preflight.headers.contains_key("access-control-allow-origin"));
    assert!(alice.names("docs", "").is_empty());
}

#[test]
fn the_app_and_its_api_description_are_served() {
    let world = World::new();
    let stranger = Web::stranger(world.web());
    let page = stranger.raw("GET", "/files?space=docs", b"");
    assert!(page.status == 200 && page.text().contains("<title>Holdfast"), "{}", page.text());
    assert!(page.headers["content-security-policy"].starts_with("default-src 'none'; script-src 'self'"));
    let gzipped = stranger.with("accept-encoding", "br, gzip").raw("GET", "/sw.js", b"");
    assert_eq!(
        (gzipped.headers["content-encoding"].as_str(), &gzipped.body[..2]),
        ("gzip", &[0x1f, 0x8b][..])
    );
    assert_eq!(stranger.raw("GET", "/assets/missing.js", b"").status, 404);
    refused(stranger.get("/missing", &[]), 404);
    refused(stranger.send("PUT", "/setup", b""), 405);
    assert!(refused(stranger.send("POST", "/session", b"{\"user\": 1}"), 400).contains("JSON"));
    refused(stranger.send("POST", "/session", &[b' '; 20_000]), 413);

    let documented = std::fs::read(workspace_root().join("docs/reference/web-api.json")).unwrap();
    assert!(
        stranger.get("/openapi.json", &[]).body == documented,
        "the API changed: save /api/v1/openapi.json of a running server as docs/reference/web-api.json"
    );
}
