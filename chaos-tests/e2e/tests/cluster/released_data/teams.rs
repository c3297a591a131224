//! Groups, team spaces, two-step verification, app passwords, upload links and large chunks, as `fixtures/teams.py` wrote them.

use super::{Fixture, browse};
use crate::common::{client::Response, suites::run};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::Deserialize;
use serde_json::{Value, json};
use std::process::Command;

const CSRF: &str = "x-holdfast-csrf: 1\r\n";

#[derive(Deserialize)]
pub struct Teams {
    administrator: Login,
    group: Group,
    /// The name of a bucket.
    large_chunks: String,
    upload_link: UploadLink,
    /// A member of the group.
    two_step_user: TwoStepUser,
}

#[derive(Deserialize)]
pub struct Login {
    pub name: String,
    pub password: String,
}

#[derive(Deserialize)]
struct Group {
    name: String,
    quota: u64,
    used: u64,
    members: Vec<String>,
    team_space: String,
    /// A folder that is shared with the group for viewing, and the file in it.
    shared_folder: String,
    shared_file: String,
    shared_text: String,
}

#[derive(Deserialize)]
struct UploadLink {
    path: String,
    password: String,
    owner: String,
    /// The S3 path of the folder.
    folder: String,
    /// A file in the folder.
    hidden: String,
}

#[derive(Deserialize)]
struct TwoStepUser {
    #[serde(flatten)]
    login: Login,
    secret: String,
    used_recovery_code: String,
    recovery_code: String,
    app_password: String,
}

impl Fixture {
    /// This adds a file and uses up one-time codes, so it can run only once, after the listings were compared.
    pub(super) fn check_teams(&self, s3: &str, web: impl FnOnce() -> String) {
        let Some(teams) = &self.manifest.teams else { return };
        let web = &web();
        check_as_administrator(web, teams);
        check_two_step(web, &teams.two_step_user);
        check_as_member(web, &teams.two_step_user, &teams.group);

        let link = &teams.upload_link;
        let upload = format!("PUT {}/received.txt", link.path);
        let password = basic("", &link.password);
        assert_eq!(browse(web, &upload, "", "refused").status, 403);
        assert_eq!(browse(web, &upload, &password, "received").status, 201);
        let owner = self.client(s3, &link.owner);
        assert_eq!(owner.get(&format!("{}/received.txt", link.folder)), b"received");
        let hidden = owner.get(&format!("{}/{}", link.folder, link.hidden));
        let download = browse(web, &format!("GET {}/{}", link.path, link.hidden), &password, "");
        assert_ne!(download.body, hidden, "an upload link gives no file");
    }
}

fn check_as_administrator(web: &str, teams: &Teams) {
    let cookie = cookie_of(&sign_in(web, &teams.administrator, None));
    let get = |path: String| json_of(&browse(web, &format!("GET /api/admin/v1{path}"), &cookie, ""));
    let group = &teams.group;
    let stored = get(format!("/user-groups/{}", group.name));
    assert_eq!((&stored["quota"], &stored["used"]), (&json!(group.quota), &json!(group.used)));
    let members = get(format!("/user-groups/{}/members", group.name));
    let members: Vec<_> = members.as_array().expect("a list").iter().map(|member| &member["name"]).collect();
    assert_eq!(json!(members), json!(group.members));
    assert_eq!(get(format!("/buckets/{}", group.team_space))["owner"], format!("group:{}", group.name));
    assert_eq!(get(format!("/buckets/{}", teams.large_chunks))["chunk_size"], "large");
}

fn check_two_step(web: &str, user: &TwoStepUser) {
    let asked = sign_in(web, &user.login, None);
    assert!(json_of(&asked)["code_needed"] == true && !asked.headers.contains_key("set-cookie"));
    let mut oathtool = Command::new("oathtool");
    oathtool.args(["--totp", "--base32", &user.secret]);
    for code in [run(oathtool).trim(), &user.recovery_code] {
        assert_eq!(json_of(&sign_in(web, &user.login, Some(code)))["user"]["name"], user.login.name);
    }
    assert_eq!(sign_in(web, &user.login, Some(&user.used_recovery_code)).status, 401);
}

/// An app password opens the team space over WebDAV, and the group's share through the web API.
fn check_as_member(web: &str, user: &TwoStepUser, group: &Group) {
    let authorization = basic(&user.login.name, &user.app_password);
    let request = |line: &str| browse(web, line, &authorization, "");
    let listing = format!("PROPFIND /dav/{}/", group.team_space);
    assert_eq!(browse(web, &listing, &format!("{authorization}depth: 1\r\n"), "").status, 207);

    let spaces = json_of(&request("GET /api/v1/spaces"));
    let shared = spaces.as_array().expect("a list").iter().find(|space| space["name"] == group.shared_folder);
    let id = shared.and_then(|space| space["id"].as_str()).unwrap_or_else(|| panic!("no share in {spaces}"));
    let content = |path: &str| {
        let mut query = form_urlencoded::Serializer::new(String::new());
        format!("/api/v1/content?{}", query.extend_pairs([("space", id), ("path", path)]).finish())
    };
    assert_eq!(request(&format!("GET {}", content(&group.shared_file))).text(), group.shared_text);
    assert_eq!(request(&format!("PUT {}", content("new.txt"))).status, 403);
}

pub fn sign_in(web: &str, login: &Login, code: Option<&str>) -> Response {
    let body = json!({ "user": login.name, "password": login.password, "code": code });
    browse(web, "POST /api/v1/session", CSRF, &body.to_string())
}

/// The header lines of a signed-in browser.
pub fn cookie_of(response: &Response) -> String {
    assert_eq!(response.status, 200, "{}", response.text());
    format!("{CSRF}cookie: {}\r\n", response.headers["set-cookie"].split(';').next().expect("a cookie"))
}

fn basic(user: &str, password: &str) -> String {
    format!("authorization: Basic {}\r\n", BASE64_STANDARD.encode(format!("{user}:{password}")))
}

#[track_caller]
pub fn json_of(response: &Response) -> Value {
    assert_eq!(response.status, 200, "{}", response.text());
    serde_json::from_slice(&response.body).expect("JSON")
}
