//! The first administrator, signing in, and what users manage for themselves.

use crate::client::{Web, each, ok, refused};
use holdfast_e2e::{
    Client, Server,
    devices::{PASSWORD, World},
    hosts::{Host, Operator},
};
use serde_json::{Value, json};
use std::net::TcpListener;

#[test]
fn the_setup_link_creates_one_administrator() {
    let mut world = World::new();
    let token = world.server.as_ref().and_then(|server| server.setup_token.clone()).expect("a setup link");
    let stranger = Web::stranger(world.web());
    assert_eq!(ok(stranger.get("/session", &[])), json!({ "setup_needed": true }));
    let set_up = |token: &str, user: &str, password: &str| {
        stranger.json("POST", "/setup", json!({ "token": token, "user": user, "password": password }))
    };
    refused(set_up("guess", "admin", PASSWORD), 403);
    refused(set_up(&token, "admin", "short"), 400);
    refused(set_up(&token, "alice", PASSWORD), 409);
    let response = set_up(&token, "admin", PASSWORD);
    assert!(response.headers["set-cookie"].contains("; HttpOnly; SameSite=Strict"));
    let admin = stranger.with_cookie_of(response);
    assert!(refused(set_up(&token, "second", PASSWORD), 403).contains("has been used"));
    assert_eq!(each(&ok(admin.get("/spaces", &[])), "name"), ["admin"]);

    ok(admin.admin("POST", "/users", json!({ "name": "bob", "password": PASSWORD })));
    let bob = Web::sign_in(world.web(), "bob");
    assert_eq!(ok(bob.get("/session", &[]))["user"]["role"], Value::Null);
    refused(bob.admin("PATCH", "/users/bob", json!({ "role": "administrator" })), 403);
    refused(admin.admin("PATCH", "/users/admin", json!({ "disabled": true })), 409);
    ok(admin.admin("PATCH", "/users/bob", json!({ "disabled": true })));
    refused(bob.get("/spaces", &[]), 401);

    let server = world.server.take().expect("it runs");
    assert!(!server.log().contains(&token) && !server.log().contains("critical"), "{}", server.log());
    server.stop();
    world.start();
    assert_eq!(world.server.as_ref().expect("it runs").setup_token, None);
    let admin = Web { address: world.web().to_owned(), ..admin };
    assert_eq!(each(&ok(admin.admin("GET", "/users", Value::Null)), "name"), ["admin", "alice", "bob"]);
}

#[test]
fn an_invitation_sets_a_password_once() {
    let world = World::new();
    let (admin, stranger) = (Web::administrator(&world), Web::stranger(world.web()));
    ok(admin.admin("POST", "/users", json!({ "name": "bob", "space": true })));
    let [replaced, link] = [(); 2].map(|()| ok(admin.admin("POST", "/users/bob/invite", Value::Null)));
    let accept = |link: &Value, password: &str| {
        let token = link["path"].as_str().unwrap().strip_prefix("/invitation#").unwrap();
        stranger.json("POST", "/invitation", json!({ "token": token, "password": password }))
    };
    refused(accept(&replaced, PASSWORD), 403);
    refused(accept(&link, "short"), 400);
    assert_eq!(ok(accept(&link, PASSWORD))["user"], "bob");
    refused(accept(&link, "another long password"), 403);
    assert_eq!(each(&ok(Web::sign_in(world.web(), "bob").get("/spaces", &[])), "name"), ["bob"]);
}

#[test]
fn users_manage_their_own_credentials() {
    let world = World::new();
    let (alice, other) = (Web::alice(&world), Web::sign_in(world.web(), "alice"));
    let (program, device) = (alice.program("alice"), world.device("laptop"));
    ok(program.json("POST", "/files/folder", json!({ "space": "docs", "path": "made" })));
    refused(program.json("POST", "/account/app-passwords", json!({ "name": "more" })), 403);
    refused(Web::basic(world.web(), "alice", PASSWORD).get("/spaces", &[]), 401);

    let key = ok(alice.send("POST", "/account/keys", b""));
    let (access, secret) = (key["access_key"].as_str().unwrap(), key["secret_key"].as_str().unwrap());
    let account = ok(alice.get("/account", &[]));
    assert_eq!(account["sync_address"], world.sync);
    let s3 =
        Client::with_keys(account["s3_url"].as_str().unwrap().trim_start_matches("http://"), access, secret);
    s3.put("/docs/by-key", b"x");
    let bob = Web::new_user(&world, "bob");
    refused(bob.send("DELETE", &format!("/account/keys/{access}"), b""), 404);
    ok(alice.send("DELETE", &format!("/account/keys/{access}"), b""));
    assert_eq!(s3.request("GET", "/docs/by-key", &[], b"").status, 403);

    let change = |current| json!({ "current": current, "new": "another long password" });
    refused(alice.json("PUT", "/account/password", change("wrong password")), 403);
    ok(alice.json("PUT", "/account/password", change(PASSWORD)));
    refused(other.get("/spaces", &[]), 401);

    let credentials = ok(alice.get("/account/credentials", &[]));
    assert_eq!(each(&credentials, "kind"), ["device", "app_password", "browser"]);
    for id in &each(&credentials, "id")[..2] {
        refused(bob.send("DELETE", &format!("/account/credentials/{id}"), b""), 404);
        ok(alice.send("DELETE", &format!("/account/credentials/{id}"), b""));
    }
    refused(program.get("/spaces", &[]), 401);
    device.refused(&["spaces"]);
}

#[test]
fn sessions_and_login_limits_hold_across_gateways() {
    let dir = tempfile::tempdir().unwrap();
    let settings = "web = \"127.0.0.1:0\"\ntrusted_proxies = [\"127.0.0.1\"]";
    let (_operator, hosts) = Operator::of_three_hosts(dir.path(), settings);
    let printed = |host: &Host, before: &str| {
        let after = || Some(host.log().rsplit_once(before)?.1.split_whitespace().next()?.to_owned());
        holdfast_e2e::eventually("the gateway is ready", || after().is_some());
        after().unwrap()
    };
    let [one, two] = [0, 1].map(|at| Web::stranger(&printed(&hosts[at], " web=http://")));
    // Every gateway prints a link of its own, and each link works through any of them.
    let setup = json!({ "token": printed(&hosts[0], "/setup#"), "user": "alice", "password": PASSWORD });
    let alice = one.with_cookie_of(two.json("POST", "/setup", setup));
    assert_eq!(ok(alice.get("/session", &[]))["user"]["name"], "alice");

    let attempt = |web: &Web, from: &str, password: &str| {
        web.with("x-forwarded-for", from).json(
            "POST",
            "/session",
            json!({ "user": "alice", "password": password }),
        )
    };
    for web in [&one, &two].repeat(5) {
        refused(attempt(web, "192.0.2.1", "wrong password"), 401);
    }
    let blocked = attempt(&one, "192.0.2.1", PASSWORD);
    assert!(blocked.headers.contains_key("retry-after"));
    refused(blocked, 429);
    ok(attempt(&two, "192.0.2.2", PASSWORD));
}

#[test]
fn a_default_web_port_in_use_is_only_a_warning() {
    let dir = tempfile::tempdir().unwrap();
    let (s3, taken) = std::iter::repeat_with(holdfast_e2e::free_address)
        .find_map(|s3| {
            let port = s3.rsplit_once(':')?.1.parse::<u16>().ok()? + 3;
            Some((s3, TcpListener::bind(("127.0.0.1", port)).ok()?))
        })
        .unwrap();
    let data = dir.path().join("data");
    let dev = || {
        let mut command = std::process::Command::new(holdfast_e2e::holdfast());
        command
            .args(["dev", "--s3", &s3, "--metrics", "127.0.0.1:0", "--sync", "127.0.0.1:0", "--data"])
            .arg(&data);
        command
    };
    let asked = dev().args(["--web", &taken.local_addr().unwrap().to_string()]).output().unwrap();
    assert!(!asked.status.success() && String::from_utf8_lossy(&asked.stderr).contains("--web"));
    let server = Server::spawn(dev(), &data);
    assert_eq!(server.web, None);
    assert!(server.log().contains("the web app is off"));
}

#[test]
fn users_can_download_the_client_packages_and_no_other_file_of_the_host() {
    let world = World::new();
    let (alice, folder) = (Web::alice(&world), world.data().join("client-packages"));
    assert_eq!(ok(alice.get("/client-packages", &[])), json!({ "packages": [] }));
    let package = holdfast_e2e::noise(1, 200_000);
    std::fs::create_dir_all(folder.join("old")).expect("a folder");
    std::fs::write(folder.join("hf 1.deb"), &package).expect("a package");
    std::fs::write(world.data().join("secret"), "secret").expect("a file");
    std::os::unix::fs::symlink("../secret", folder.join("link")).expect("a link");
    let listed = ok(alice.get("/client-packages", &[]));
    assert_eq!(listed, json!({ "packages": [{ "name": "hf 1.deb", "bytes": 200_000 }] }));
    assert!(alice.get("/client-packages/hf%201.deb", &[]).body == package);
    for name in ["link", "old", "..%2Fsecret"] {
        assert_eq!(alice.get(&format!("/client-packages/{name}"), &[]).status, 404, "{name}");
    }
    assert_eq!(Web::stranger(world.web()).get("/client-packages/hf%201.deb", &[]).status, 401);
}
