//! Shares and links through the OCS API.

use super::{App, children, expect, personal_space, text_of};
use crate::client::{Web, each, ok, url};
use holdfast_e2e::devices::World;
use serde_json::{Value, json};
use xmltree::Element;

const SHARES: &str = "/ocs/v2.php/apps/files_sharing/api/v1/shares";
const SHAREES: &str = "/ocs/v2.php/apps/files_sharing/api/v1/sharees";

struct Person {
    browser: Web,
    app: App,
    space: String,
}

impl Person {
    fn new(world: &World, user: &str) -> Self {
        let browser = Web::new_user(world, user);
        Self { space: personal_space(&browser), app: App::new(&browser, user), browser }
    }

    /// ada, who has `plans/plan.txt`.
    fn owner(world: &World) -> Self {
        let ada = Self::new(world, "ada");
        ada.browser.put(&ada.space, "plans/plan.txt", b"the plan");
        ada
    }

    /// The web API's list of shares or links.
    fn in_web_app(&self, route: &str) -> Value {
        ok(self.browser.get(route, &[("space", &self.space)]))
    }

    #[track_caller]
    fn share(&self, form: &[(&str, &str)]) -> Value {
        self.app.ocs_data("POST", SHARES, form)
    }

    #[track_caller]
    fn paths(&self, query: &[(&str, &str)]) -> Vec<String> {
        each(&self.app.ocs_data("GET", &url(SHARES, query), &[]), "path")
    }

    /// The status and the `ocs` element of a request as the Android app sends it.
    fn android(&self, method: &str, target: &str, body: &str) -> (u16, Element) {
        let agent = "Mozilla/5.0 (Android) Nextcloud-android/3.33.0";
        let headers = [("ocs-apirequest", "true"), ("user-agent", agent)];
        let response = self.app.request(method, target, &headers, body.as_bytes());
        (response.status, Element::parse(response.body.as_slice()).expect("XML"))
    }
}

fn route_of(share: &Value) -> String {
    format!("{SHARES}/{}", share["id"].as_str().expect("an id"))
}

#[track_caller]
fn child<'a>(element: &'a Element, path: &[&str]) -> &'a Element {
    path.iter().fold(element, |parent, name| parent.get_child(*name).expect(name))
}

/// The status that a visitor gets for a path below a link.
fn visit(world: &World, link: &Value, path: &str) -> u16 {
    let address = link["url"].as_str().expect("a URL");
    let target = address.strip_prefix(&format!("http://{}", world.web())).expect("the web port");
    Web::stranger(world.web()).raw("GET", &format!("{target}{path}"), b"").status
}

#[test]
fn a_share_is_created_changed_and_declined_as_in_the_web_app() {
    let world = World::new();
    let (ada, bob) = (Person::owner(&world), Person::new(&world, "bob"));
    let with_bob = [("path", "/plans/"), ("shareType", "0"), ("shareWith", "bob")];
    for refused in [
        ("permissions", "7"),
        ("permissions", "32"),
        ("expireDate", "2099-01-01"),
        ("password", "a long secret"),
        ("hideDownload", "true"),
        ("attributes", r#"[{"scope":"permissions","key":"download","value":false}]"#),
        ("shareType", "4"),
        ("shareType", "6"),
        ("shareWith", "group:sales"),
        ("path", "/"),
    ] {
        let form = [[refused].as_slice(), with_bob.as_slice()].concat();
        assert_eq!(ada.app.ocs("POST", SHARES, &form).0, 400, "{refused:?}");
    }
    assert_eq!(ada.in_web_app("/shares"), json!([]));

    let share = ada.share(&with_bob);
    let route = route_of(&share);
    assert_eq!(
        json!([share["path"], share["permissions"], share["item_type"]]),
        json!(["/plans", 1, "folder"])
    );
    assert_eq!(each(&ada.in_web_app("/shares"), "role"), ["viewer"]);
    assert_eq!(ada.paths(&[("path", "/"), ("subfiles", "true")]), ["/plans"]);
    assert!(ada.paths(&[("path", "/plans/plan.txt")]).is_empty());
    let inherited = ada.app.ocs_data("GET", &format!("{SHARES}/inherited?path=plans/plan.txt"), &[]);
    assert_eq!(inherited, json!([share]));

    let from_ios = [("permissions", "31"), ("password", ""), ("expireDate", ""), ("hideDownload", "false")];
    assert_eq!(ada.app.ocs_data("PUT", &route, &from_ios)["permissions"], 15);
    assert_eq!(each(&ada.in_web_app("/shares"), "role"), ["editor"]);

    let received = bob.app.ocs_data("GET", &url(SHARES, &[("shared_with_me", "true")]), &[]);
    assert_eq!([each(&received, "path"), each(&received, "uid_owner")], [["/plans (ada)"], ["ada"]]);
    let destination = ada.app.target("files", "ideas");
    expect(201, ada.app.file("MOVE", "plans", &[("destination", &destination)], b""));
    assert_eq!(each(&ada.app.ocs_data("GET", &route, &[]), "path"), ["/ideas"]);

    bob.app.ocs_data("DELETE", &route_of(&received[0]), &[]);
    assert_eq!(ada.in_web_app("/shares"), json!([]));
    assert_eq!(ada.app.ocs("GET", &route, &[]).0, 404);
    assert_eq!(ada.app.read("ideas/plan.txt"), b"the plan");
}

#[test]
fn guests_and_strangers_can_neither_see_nor_change_the_shares_of_others() {
    let world = World::new();
    let (ada, bob, eve) = (Person::owner(&world), Person::new(&world, "bob"), Person::new(&world, "eve"));
    let share =
        ada.share(&[("path", "plans"), ("shareType", "0"), ("shareWith", "bob"), ("permissions", "15")]);
    let link = ada.share(&[("path", "plans"), ("shareType", "3")]);
    let before = (ada.in_web_app("/shares"), ada.in_web_app("/links"));
    for other in [&bob, &eve] {
        assert!(other.paths(&[("reshares", "true")]).is_empty());
        for (method, target) in
            ["GET", "PUT", "DELETE"].into_iter().flat_map(|it| [(it, &share), (it, &link)])
        {
            assert_eq!(other.app.ocs(method, &route_of(target), &[("permissions", "1")]).0, 404, "{method}");
        }
    }
    assert!(bob.paths(&[("path", "plans (ada)"), ("reshares", "true")]).is_empty());
    assert!(eve.paths(&[("shared_with_me", "true")]).is_empty());
    for share_type in ["0", "3"] {
        let form = [("path", "plans (ada)"), ("shareType", share_type), ("shareWith", "eve")];
        assert_eq!((bob.app.ocs("POST", SHARES, &form).0, eve.app.ocs("POST", SHARES, &form).0), (403, 404));
    }
    let received = bob.app.ocs_data("GET", &url(SHARES, &[("shared_with_me", "true")]), &[]);
    assert_eq!(bob.app.ocs("PUT", &route_of(&received[0]), &[("permissions", "31")]).0, 403);
    assert_eq!((ada.in_web_app("/shares"), ada.in_web_app("/links")), before);
}

#[test]
fn the_android_app_finds_a_group_and_shares_a_file_in_xml() {
    let world = World::new();
    let (ada, admin) = (Person::owner(&world), Web::administrator(&world));
    ok(admin.admin("POST", "/user-groups", json!({ "name": "sales" })));
    let search = |text: &str| ada.app.ocs_data("GET", &url(SHAREES, &[("search", text), ("page", "1")]), &[]);
    assert_eq!(search("sal")["groups"][0]["value"], json!({ "shareType": 1, "shareWith": "sales" }));
    assert_eq!(search("adm")["users"][0]["value"], json!({ "shareType": 0, "shareWith": "admin" }));
    ok(admin.admin("PUT", "/discovery", json!({ "mode": "exact" })));
    assert_eq!(search("adm")["users"], json!([]));
    assert_eq!(search("admin")["exact"]["users"][0]["value"]["shareWith"], "admin");

    let (status, created) =
        ada.android("POST", SHARES, "path=/plans/plan.txt&shareType=1&shareWith=sales&note=");
    assert_eq!(status, 200, "{}", text_of(&created));
    let id: i32 = text_of(child(&created, &["data", "id"])).parse().expect("a 32-bit id");
    let route = format!("{SHARES}/{id}");
    assert_eq!(ada.android("PUT", &route, r#"{"permissions":"19"}"#).0, 200);
    let (_, listed) = ada.android("GET", &route, "");
    let share = child(&listed, &["data", "element"]);
    let fields =
        ["share_type", "share_with", "permissions", "item_type"].map(|it| text_of(child(share, &[it])));
    assert_eq!(fields, ["1", "sales", "3", "file"]);
    assert!(share.get_child("url").is_none());
    let in_web_app = ada.in_web_app("/shares");
    assert_eq!([each(&in_web_app, "user"), each(&in_web_app, "role")], [["group:sales"], ["editor"]]);
    assert_eq!(ada.android("DELETE", &route, "").0, 200);
    assert_eq!(ada.in_web_app("/shares"), json!([]));

    let (status, refusal) = ada.android("POST", SHARES, "path=/plans&shareType=3&publicUpload=true");
    assert_eq!(status, 403);
    assert!(text_of(child(&refusal, &["meta", "message"])).contains("share with a user"));
    let (_, link) = ada.android("POST", SHARES, "path=/plans&shareType=3&shareWith=");
    let names = children(child(&link, &["data"])).map(|field| field.name.as_str());
    assert_eq!(
        names.filter(|name| ["id", "token", "url"].contains(name)).collect::<Vec<_>>(),
        ["id", "token", "url"]
    );
}

#[test]
fn a_new_link_becomes_an_upload_link_under_the_same_id() {
    let world = World::new();
    let ada = Person::owner(&world);
    let download = ada.share(&[("path", "plans"), ("shareType", "3"), ("label", "Scans")]);
    let route = route_of(&download);
    assert_eq!(ada.app.ocs("PUT", &route, &[("permissions", "15")]).0, 400);
    let upload = ada.app.ocs_data("PUT", &route, &[("permissions", "4")]);
    assert_eq!(ada.app.ocs_data("GET", &route, &[]), json!([upload]));
    let links = ada.in_web_app("/links");
    assert_eq!([each(&links, "kind"), each(&links, "label")], [["upload"], ["Scans"]]);
    assert_eq!((visit(&world, &download, ""), visit(&world, &upload, "")), (404, 200));
    assert_ne!(visit(&world, &upload, "/plan.txt"), 200);
    ada.app.ocs_data("DELETE", &route, &[]);
    assert_eq!(visit(&world, &upload, ""), 404);

    let used = ada.share(&[("path", "plans"), ("shareType", "3")]);
    assert_eq!(visit(&world, &used, "/plan.txt"), 200);
    assert_eq!(ada.app.ocs("PUT", &route_of(&used), &[("permissions", "4")]).0, 400);
    assert_eq!(each(&ada.in_web_app("/links"), "kind"), ["download"]);
}

#[test]
fn links_obey_the_policy_and_never_show_their_password() {
    let world = World::new();
    let ada = Person::owner(&world);
    let set_policy = |mut policy: Value| {
        policy["space"] = json!(ada.space);
        ok(ada.browser.json("PUT", "/link-policy", policy));
        let mut all = ada.app.ocs_data("GET", "/ocs/v1.php/cloud/capabilities", &[]);
        all["capabilities"]["files_sharing"]["public"].take()
    };
    let public = set_policy(json!({ "require_password": true, "max_lifetime_seconds": 7 * 86_400 }));
    assert_eq!(public["password"]["enforced"], true);
    assert_eq!(public["expire_date"], json!({ "enabled": true, "enforced": true, "days": 7 }));

    let form =
        [("path", "plans"), ("shareType", "3"), ("password", "a long secret"), ("expireDate", "2099-01-01")];
    assert_eq!(ada.app.ocs("POST", SHARES, &form[..2]).0, 400);
    assert_eq!(ada.app.ocs("POST", SHARES, &form).0, 400);
    let link = ada.share(&form[..3]);
    let (route, before) = (route_of(&link), ada.in_web_app("/links"));
    assert_eq!(link["password"], "********");
    assert!(!link.to_string().contains("a long secret"));

    let expiry = link["expiration"].as_str().expect("the longest lifetime");
    let echo = [("permissions", "1"), ("password", "********"), ("expireDate", expiry), ("label", "Press")];
    assert_eq!(ada.app.ocs_data("PUT", &route, &echo)["label"], "Press");
    for refused in
        [("password", ""), ("expireDate", "2099-01-01"), ("hideDownload", "true"), ("permissions", "4")]
    {
        assert_eq!(ada.app.ocs("PUT", &route, &[refused]).0, 400, "{refused:?}");
    }
    let after = ada.in_web_app("/links");
    assert_eq!(
        json!([after[0]["expires_ms"], after[0]["has_password"]]),
        json!([before[0]["expires_ms"], true])
    );
    let target = format!("{}/plan.txt", after[0]["url_path"].as_str().expect("an address"));
    assert_eq!(Web::basic(world.web(), "", "a long secret").raw("GET", &target, b"").text(), "the plan");
    assert_ne!(visit(&world, &link, "/plan.txt"), 200);

    assert_eq!(set_policy(json!({ "enabled": false }))["enabled"], false);
    assert_eq!(ada.app.ocs("POST", SHARES, &form[..3]).0, 403);
    assert!(ada.paths(&[]).is_empty());
}
