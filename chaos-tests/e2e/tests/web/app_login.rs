//! An app signs in through the browser, and gets an app password.

use crate::client::{Web, each, ok, refused};
use holdfast_e2e::{client::Response, devices::World};
use serde_json::{Value, json};

const AGENT: &str = "Mozilla/5.0 (iOS) Nextcloud-iOS/7.1.0";
const APP_NAME: &str = "Nextcloud-iOS/7.1.0";

/// An app that has started a flow.
struct Flow {
    app: Web,
    poll_token: String,
    browser_token: String,
}

impl Flow {
    fn start(world: &World) -> Self {
        let app = Web { address: world.web().to_owned(), headers: Vec::new() }.with("user-agent", AGENT);
        let started = ok(app.raw("POST", "/index.php/login/v2", b""));
        let origin = format!("http://{}", world.web());
        assert_eq!(started["poll"]["endpoint"], format!("{origin}/index.php/login/v2/poll"));
        let login = started["login"].as_str().expect("a URL");
        let browser_token =
            login.strip_prefix(&format!("{origin}/connect?flow=")).expect("the page").to_owned();
        let poll_token = started["poll"]["token"].as_str().expect("a token").to_owned();
        Self { app, poll_token, browser_token }
    }

    fn describe(&self, browser: &Web) -> Response {
        browser.get("/account/app-login", &[("flow", self.browser_token.as_str())])
    }

    fn approve(&self, browser: &Web) -> Response {
        browser.json("POST", "/account/app-login", json!({ "flow": self.browser_token }))
    }

    fn poll(&self) -> Response {
        self.app.raw("POST", "/index.php/login/v2/poll", format!("token={}", self.poll_token).as_bytes())
    }

    #[track_caller]
    fn assert_yields_nothing(&self) {
        let response = self.poll();
        assert!(
            response.status == 404 && response.body.is_empty(),
            "{}: {}",
            response.status,
            response.text()
        );
    }
}

fn client_of(world: &World, login: &Value) -> Web {
    let [user, password] = ["loginName", "appPassword"].map(|field| login[field].as_str().expect("text"));
    Web::basic(world.web(), user, password).with("ocs-apirequest", "true")
}

fn app_passwords(browser: &Web) -> Value {
    let all = ok(browser.get("/account/credentials", &[]));
    all.as_array().expect("an array").iter().filter(|it| it["kind"] == "app_password").cloned().collect()
}

#[test]
fn an_approved_app_gets_one_password_that_can_be_revoked() {
    let world = World::new();
    let (alice, admin) = (Web::alice(&world), Web::administrator(&world));
    assert_eq!(ok(alice.get("/account", &[]))["nextcloud_apps"], true);
    let flow = Flow::start(&world);
    let shown = ok(flow.describe(&alice));
    assert_eq!(shown["app"], APP_NAME);
    assert_eq!(shown["address"], "127.0.0.1");
    flow.assert_yields_nothing();

    ok(flow.approve(&alice));
    refused(flow.approve(&admin), 404);
    Flow { app: flow.app.clone(), poll_token: flow.browser_token.clone(), browser_token: String::new() }
        .assert_yields_nothing();
    let mut polls: Vec<Response> = std::thread::scope(|scope| {
        let threads = [(); 4].map(|()| scope.spawn(|| flow.poll()));
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    });
    polls.sort_by_key(|response| response.status);
    assert_eq!(polls.iter().map(|response| response.status).collect::<Vec<_>>(), [200, 404, 404, 404]);
    let login = ok(polls.remove(0));
    assert_eq!(login["server"], format!("http://{}", world.web()));
    assert_eq!(login["loginName"], "alice");
    refused(flow.describe(&alice), 404);
    refused(flow.approve(&alice), 404);
    flow.assert_yields_nothing();

    let phone = client_of(&world, &login);
    assert_eq!(phone.raw("GET", "/ocs/v2.php/cloud/user", b"").status, 200);
    assert_eq!(phone.raw("GET", "/ocs/v2.php/core/getapppassword", b"").status, 403);
    let listed = app_passwords(&alice);
    assert_eq!(each(&listed, "name"), [APP_NAME]);
    ok(alice.send("DELETE", &format!("/account/credentials/{}", each(&listed, "id")[0]), b""));
    assert_eq!(phone.raw("GET", "/ocs/v2.php/cloud/user", b"").status, 401);
    let password = login["appPassword"].as_str().unwrap();
    let wipe = flow.app.raw("POST", "/index.php/core/wipe/check", format!("token={password}").as_bytes());
    assert_eq!(wipe.status, 404);

    // The iOS app sends the token in the query, and revokes its password when the account is removed.
    let flow = Flow::start(&world);
    ok(flow.approve(&alice));
    let target = format!("/index.php/login/v2/poll?token={}", flow.poll_token);
    let phone = client_of(&world, &ok(flow.app.raw("POST", &target, b"")));
    let other = alice.program("alice");
    assert_eq!(phone.raw("DELETE", "/ocs/v2.php/core/apppassword", b"").status, 200);
    refused(phone.get("/spaces", &[]), 401);
    ok(other.get("/spaces", &[]));

    let audit = ok(admin.admin("GET", "/audit", Value::Null)).to_string();
    for action in ["app_password.approve", "app_password.create", "app_password.revoke"] {
        assert!(audit.contains(action), "{action}: {audit}");
    }
    let logs = audit + world.server.as_ref().unwrap().log().as_str();
    assert!(!logs.contains(password) && !logs.contains(&flow.poll_token));
}

#[test]
fn only_a_live_browser_session_lets_an_app_in() {
    let world = World::new();
    let alice = Web::sign_in(world.web(), "alice");
    let flow = Flow::start(&world);
    let mut without_csrf_header = alice.clone();
    without_csrf_header.headers.retain(|(name, _)| name == "cookie");
    refused(flow.approve(&Web::stranger(world.web())), 401);
    refused(flow.approve(&without_csrf_header), 403);
    refused(flow.approve(&alice.program("alice")), 403);
    for changed in [format!("{}AAAA", flow.browser_token), format!("9{}", flow.browser_token), "-".to_owned()]
    {
        refused(alice.json("POST", "/account/app-login", json!({ "flow": changed })), 404);
    }
    flow.assert_yields_nothing();

    let signed_out = Web::sign_in(world.web(), "alice");
    ok(flow.approve(&signed_out));
    ok(signed_out.send("DELETE", "/session", b""));
    flow.assert_yields_nothing();
    assert_eq!(each(&app_passwords(&alice), "name"), ["script"]);

    let flow = Flow::start(&world);
    ok(flow.approve(&alice));
    world.operate(&["user", "disable", "alice"]);
    flow.assert_yields_nothing();
    world.operate(&["user", "enable", "alice"]);
    flow.assert_yields_nothing();
}

#[test]
fn approvals_and_app_passwords_are_limited() {
    let world = World::new();
    let alice = Web::sign_in(world.web(), "alice");
    let bob = Web::new_user(&world, "bob");
    for _ in 0..50 {
        alice.program("alice");
    }
    assert!(refused(Flow::start(&world).approve(&alice), 400).contains("at most 50 app passwords"));
    let refusal = (0..30).map(|_| Flow::start(&world).approve(&bob)).find(|response| response.status != 204);
    assert!(refused(refusal.expect("a limit"), 400).contains("too many apps"));
}

#[test]
fn the_protocol_can_be_turned_off() {
    let world = World::with(&["--no-nextcloud-apps"]);
    let alice = Web::sign_in(world.web(), "alice");
    assert_eq!(ok(alice.get("/account", &[]))["nextcloud_apps"], false);
    assert_eq!(Web::stranger(world.web()).raw("POST", "/index.php/login/v2", b"").status, 404);
    assert_eq!(Web::stranger(world.web()).raw("PROPFIND", "/remote.php/webdav/", b"").status, 503);
    refused(alice.get("/account/app-login", &[("flow", "0-any")]), 403);
    let approval = alice.json("POST", "/account/app-login", json!({ "flow": "0-any" }));
    assert!(refused(approval, 403).contains("does not accept"));
}
