//! Replaced keys, a protection period, team roles and guests, as `fixtures/protected.py` wrote them.

use super::{
    Fixture, browse, lock_addresses, sha256,
    teams::{Login, cookie_of, json_of, sign_in},
};
use crate::common::{Client, free_address, hosts::operate};
use serde::Deserialize;
use serde_json::{Value, json};
use std::{collections::BTreeMap, fs, path::Path};

/// The SHA-256 of each file in a space.
type Files = BTreeMap<String, String>;

#[derive(Deserialize)]
pub struct Protected {
    revoked: Revoked,
    history: History,
    team: Team,
    /// A viewer of the folder that has the team's `shared_file`.
    guest: Login,
    /// The same, but with an end date that has passed.
    ended_guest: Login,
}

/// What worked before the keys were replaced.
#[derive(Deserialize)]
struct Revoked {
    keys: Vec<Key>,
    /// The path of a download through a public link.
    link: String,
    /// The name of an admin token.
    token: String,
}

#[derive(Deserialize)]
struct Key {
    access_key: String,
    secret_key: String,
}

/// One of Alice's spaces. After `at_ms`, she added, moved, replaced and purged files.
#[derive(Deserialize)]
struct History {
    space: String,
    days: u64,
    at_ms: u64,
    before: Files,
    after: Files,
}

#[derive(Deserialize)]
struct Team {
    space: String,
    /// The role of each user.
    roles: BTreeMap<String, String>,
    shared_file: String,
    shared_sha256: String,
    hidden_file: String,
}

impl Fixture {
    /// This adds files and rewinds a space, so it can run only once, after the listings were compared.
    pub(super) fn check_protected(&self, operator: &Path, s3: &str, web: impl FnOnce() -> String) {
        let Some(protected) = &self.manifest.protected else { return };
        let web = &web();
        self.check_revoked(&protected.revoked, operator, s3);
        self.check_roles(&protected.team, s3);
        check_guests(protected, web);
        self.rewind(&protected.history, operator, web, s3);
    }

    /// The space has the files from before the changes that [`Self::check_protected`] undid.
    pub(super) fn check_rewound(&self, s3: &str) {
        let Some(Protected { history, .. }) = &self.manifest.protected else { return };
        assert_eq!(files_of(&self.client(s3, "alice"), &history.space), history.before);
    }

    fn check_revoked(&self, revoked: &Revoked, operator: &Path, s3: &str) {
        for Key { access_key, secret_key } in &revoked.keys {
            let response = Client::with_keys(s3, access_key, secret_key).request("GET", "/", &[], b"");
            assert_eq!(response.elements("Code"), ["InvalidAccessKeyId"], "{access_key}");
        }
        assert_eq!(browse(s3, &format!("GET {}", revoked.link), "", "").status, 404);
        assert!(!order(operator, &["admin", "list"]).contains(&revoked.token));
    }

    /// The command retries for 20 seconds before it fails, so this is not part of [`Self::check_protected`].
    fn check_old_operator(&self, operator: &Path) {
        order(operator, &["user", "list"]);
        // With the current addresses and authority, the old identity trusts the server. So the server must refuse it.
        let old = self.path("old-operator");
        let [old_text, new_text] = [&old, operator]
            .map(|dir| fs::read_to_string(dir.join("identity.toml")).expect("an operator identity"));
        let is_public = |line: &&str| line.starts_with("authority") || line.starts_with("members");
        let lines =
            old_text.lines().filter(|line| !is_public(line)).chain(new_text.lines().filter(is_public));
        fs::write(old.join("identity.toml"), Vec::from_iter(lines).join("\n")).expect("the file is written");
        let (succeeded, said) = operate(&old, &["user", "list"]);
        assert!(!succeeded && said.contains("cannot be reached"), "{said}");
    }

    /// Every member reads, editors also write, and only managers delete permanently.
    fn check_roles(&self, team: &Team, s3: &str) {
        for (user, role) in &team.roles {
            let client = self.client(s3, user);
            let path = format!("/{}/by-{user}", team.space);
            let statuses = [
                client.request("GET", &format!("/{}/{}", team.space, team.hidden_file), &[], b"").status,
                client.request("PUT", &path, &[], b"text").status,
                client.request("DELETE", &path, &[("versionId", "null")], b"").status,
            ];
            let expected = match role.as_str() {
                "viewer" => [200, 403, 403],
                "editor" => [200, 200, 403],
                "manager" => [200, 200, 204],
                other => panic!("unknown role {other}"),
            };
            assert_eq!(statuses, expected, "{user} as {role}");
        }
    }

    fn rewind(&self, history: &History, operator: &Path, web: &str, s3: &str) {
        // From now on, the period counts the years in which the servers were stopped.
        order(operator, &["time", "confirm"]);
        let periods = order(operator, &["protection", "list", "--json"]);
        let periods: Vec<Value> = serde_json::from_str(&periods).expect("a list");
        let period = periods.iter().find(|period| period["bucket"] == history.space).expect("a period");
        assert_eq!(period["days"], history.days);
        assert_eq!(files_of(&self.client(s3, "alice"), &history.space), history.after);

        let request = json!({ "space": history.space, "path": "", "at_ms": history.at_ms });
        let cookie = self.sign_in(web, "alice");
        let result = json_of(&browse(web, "POST /api/v1/rewind", &cookie, &request.to_string()));
        assert_eq!(result["failures"], json!([]), "{result}");
        self.check_rewound(s3);
    }
}

#[test]
fn a_single_process_refuses_the_replaced_operator_identity() {
    let fixture = Fixture::unpack(29, "single");
    let server = fixture.start_single(&free_address());
    fixture.check_old_operator(&server.data.join("operator"));
}

#[test]
fn a_cluster_refuses_the_replaced_operator_identity() {
    let _lock = lock_addresses();
    let fixture = Fixture::unpack(29, "cluster");
    let cluster = fixture.start_cluster();
    fixture.check_old_operator(&cluster.operator());
}

/// A guest reads the shared folder and nothing else, and only until the end date.
fn check_guests(protected: &Protected, web: &str) {
    let team = &protected.team;
    let cookie = cookie_of(&sign_in(web, &protected.guest, None));
    let request = |method: &str, space: &str, path: &str| {
        browse(web, &format!("{method} /api/v1/content?space={space}&path={path}"), &cookie, "")
    };
    let (folder, file) = team.shared_file.split_once('/').expect("a file in a folder");
    let share = &format!("{}/{folder}", team.space);
    assert_eq!(sha256(&request("GET", share, file).body), team.shared_sha256);
    assert_eq!(request("PUT", share, "reply.txt").status, 403);
    assert_eq!(request("GET", &team.space, &team.hidden_file).status, 404);
    // Unlike a user, a guest cannot own a space.
    assert_eq!(browse(web, "POST /api/v1/spaces", &cookie, r#"{"name": "of-a-guest"}"#).status, 403);
    let ended = sign_in(web, &protected.ended_guest, None);
    assert!(ended.status == 403 && ended.text().contains("has ended"), "{}", ended.text());
}

fn files_of(client: &Client, space: &str) -> Files {
    let keys = client.list(space, "").into_iter().filter(|key| !key.ends_with('/'));
    keys.map(|key| (key.clone(), sha256(&client.get(&format!("/{space}/{key}"))))).collect()
}

/// An operator's command that must succeed.
fn order(operator: &Path, args: &[&str]) -> String {
    let (succeeded, said) = operate(operator, args);
    assert!(succeeded, "{args:?}: {said}");
    said
}
