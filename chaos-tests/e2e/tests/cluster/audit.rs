//! The audit log records admin, IAM, login and sharing actions, and no secrets.

use crate::{
    admin::{curl, json},
    common,
};
use common::{
    Client,
    cluster::Cluster,
    devices::{Device, PASSWORD, feed},
    suites::{make_user, order},
};
use serde_json::Value;
use std::process::Command;

/// The text of an XML element.
pub fn element(xml: &str, name: &str) -> String {
    let (_, rest) = xml.split_once(&format!("<{name}>")).unwrap_or_else(|| panic!("no {name} in {xml}"));
    rest.split('<').next().unwrap_or_default().to_owned()
}

fn entries(cluster: &Cluster, filters: &[&str]) -> Vec<Value> {
    let page = json(cluster, &[&["audit", "list"], filters].concat());
    page["entries"].as_array().expect("a list").clone()
}

#[test]
fn actions_from_every_interface_are_recorded_without_secrets() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let options = ["--meta", "1", "--storage", "3", "--gateways", "1", "--profile", "2+1"];
    let cluster = Cluster::up(&dir.path().join("c"), &options);
    let before = entries(&cluster, &[]).len();

    // Operator commands over RPC, the admin API and the admin socket. Reads leave no entry.
    let token = cluster.order(&["admin", "create", "robot"]).trim().to_owned();
    cluster.order(&["job", "pause", "scrub"]);
    cluster.order(&["job", "list"]);
    cluster.refused(&["device", "drain", "99999"]);
    let mut create = Command::new(common::holdfast());
    create.args(["user", "create", "alice", "--password-stdin", "--operator"]).arg(cluster.operator());
    assert!(feed(create, PASSWORD).status.success());
    let hook = r#"{"name":"hook","url":"http://127.0.0.1:9/url-secret","token":"hook-secret"}"#;
    assert_eq!(curl(&cluster, Some(&token), "POST", "/v1/webhooks", Some(hook)).0, 200);
    assert_eq!(curl(&cluster, Some(&token), "DELETE", "/v1/users/nobody", None).0, 404);
    let member = cluster.dir("meta-1").join("data").display().to_string();
    let (access, secret) = make_user(&["--data", &member], "bob", &[]);

    // IAM and STS.
    let bob = Client::with_keys(&cluster.gateways[0], &access, &secret);
    assert_eq!(cluster.client(0).query("iam", "Action=CreateUser&UserName=carol").status, 200);
    assert_eq!(bob.query("iam", "Action=ListUsers").status, 200);
    let session = bob.query("sts", "Action=GetSessionToken").text();

    // Logins and sharing.
    let laptop = Device {
        home: dir.path().join("home"),
        root: dir.path().join("laptop"),
        daemon: None,
        transport: None,
    };
    let sync = cluster.sync("gateway-1");
    let login = laptop.command(&["login", &sync, "--user", "alice", "--password-stdin"]);
    assert!(!feed(login, "a-wrong-password").status.success());
    laptop.login(&sync, "alice", "laptop");
    laptop.run(&["spaces", "create", "docs"]);
    laptop.run(&["share", "docs", "bob", "--role", "editor"]);
    laptop.run(&["unshare", "docs", "bob"]);
    let url = laptop.run(&["link", "create", "docs"]);
    let url = url.split_whitespace().find(|word| word.starts_with("http")).expect("a URL");
    let link = entries(&cluster, &["--action", "link"]).remove(0);
    laptop.run(&["link", "remove", "docs", link["details"]["link"].as_str().expect("the link's id")]);

    let mut all = entries(&cluster, &[]);
    all.reverse();
    let all = &all[before..];
    let summary = |entry: &Value| {
        let text = |field: &str| entry[field].as_str().expect("a text");
        let kind = text("actor").split(':').next().unwrap_or_default();
        let source = if text("source").starts_with("127.") { "ip" } else { text("source") };
        format!("{kind} {source} {} {}", text("action"), text("result"))
    };
    let expected = [
        "operator ip admin.create ok",
        "operator ip job.pause ok",
        "operator ip device.drain failed",
        "operator ip user.create ok",
        "token ip webhook.create ok",
        "token ip user.delete failed",
        "uid admin.sock user.create ok",
        "uid admin.sock key.create ok",
        "root ip iam.CreateUser ok",
        "user ip sts.GetSessionToken ok",
        "user ip sync.login failed",
        "user ip sync.login ok",
        "user ip share.set ok",
        "user ip share.remove ok",
        "user ip link.create ok",
        "user ip link.remove ok",
    ];
    assert_eq!(all.iter().map(summary).collect::<Vec<_>>(), expected);
    assert_eq!(all[1]["details"]["job"], "scrub");
    assert_eq!(all[2]["error"], "there is no device 99999");
    assert_eq!(all[7]["details"]["access_key"], access.as_str());
    assert_eq!(all[9]["details"]["access_key"], element(&session, "AccessKeyId").as_str());
    assert!(cluster.has_logged("action=\"share.set\""), "{}", cluster.logs());
    let (stored, session_secret) = (cluster.order(&["audit", "list"]), element(&session, "SecretAccessKey"));
    let link_secret = url.trim_end_matches('/').rsplit('/').next().expect("a path");
    assert!(stored.contains("name=hook"), "{stored}");
    for secret in [&*token, &secret, &session_secret, link_secret, PASSWORD, "a-wrong-password", "-secret"] {
        assert!(!stored.contains(secret) && !cluster.has_logged(secret), "{secret} was recorded");
    }

    // Filters and pages.
    assert_eq!(entries(&cluster, &["--actor", "alice", "--since", "1h"]).len(), 6);
    assert!(entries(&cluster, &["--until", "2020-01-01"]).is_empty());
    let (_, first) = curl(&cluster, Some(&token), "GET", "/v1/audit?action=share&limit=1", None);
    let second = entries(&cluster, &["--action", "share", "--before", &first["next"].to_string()]);
    assert_eq!((&first["entries"][0], &second[..]), (&all[13], &all[12..13]));

    // Failed logins are rate limited.
    for _ in 0..12 {
        assert_eq!(curl(&cluster, Some("hfa1.00"), "GET", "/v1/audit", None).0, 401);
    }
    assert_eq!(entries(&cluster, &["--action", "admin.login"]).len(), 5);

    assert!(cluster.refused(&["audit", "retention", "--max-age", "1s"]).contains("at least one day"));
    order(&["--data", &member], &["audit", "retention", "--max-entries", "5000"]);
    let retention = json(&cluster, &["audit", "retention"]);
    assert_eq!(
        (&retention["max_entries"], &retention["max_age_seconds"]),
        (&5000.into(), &(365 * 86_400).into())
    );

    // Access rules that are set through S3.
    bob.create_bucket("shown");
    let policy = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::shown/*"}]}"#;
    assert!(bob.request("PUT", "/shown", &[("policy", "")], policy.as_bytes()).status < 300);
    assert!(bob.request("DELETE", "/shown", &[("policy", "")], b"").status < 300);
    let rules = entries(&cluster, &["--action", "s3", "--actor", "bob"]);
    let actions = Vec::from_iter(rules.iter().map(|entry| entry["action"].clone()));
    assert_eq!(actions, ["s3.DeleteBucketPolicy", "s3.PutBucketPolicy"]);
    assert_eq!(rules[1]["details"]["public"], "true");

    // The file log's settings. A search is itself recorded.
    assert_eq!(json(&cluster, &["audit", "file-retention", "--max-size", "2MiB"])["max_bytes"], 2 << 20);
    assert!(cluster.refused(&["audit", "file-retention", "--max-age", "1s"]).contains("at least one day"));
    assert_eq!(json(&cluster, &["audit", "files", "docs", "absent"])["entries"], Value::Array(Vec::new()));
    assert_eq!(entries(&cluster, &["--action", "file-log.search"]).len(), 1);
}
