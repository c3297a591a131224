//! The root key is rotated while the gateways run.

use crate::{admin::json, audit::element, common};
use common::{Client, cluster::Cluster, eventually};
use serde_json::Value;

type Key = (String, String);

fn rotate(cluster: &Cluster, options: &[&str]) -> Key {
    let key = json(cluster, &[&["key", "rotate-root"], options].concat());
    let text = |field: &str| key[field].as_str().expect("a text").to_owned();
    (text("access_key"), text("secret_key"))
}

/// Whether all gateways accept a key. They must agree.
fn works(cluster: &Cluster, (access, secret): &Key, headers: &[(&str, &str)]) -> bool {
    let status = |gateway: &String| {
        Client::with_keys(gateway, access, secret).with_headers("GET", "/", headers, b"").status
    };
    let accepted: Vec<bool> = cluster.gateways.iter().map(|gateway| status(gateway) == 200).collect();
    assert!(accepted.iter().all(|one| *one == accepted[0]), "{access}: {accepted:?}");
    accepted[0]
}

/// Starts a session with a key, and returns the check whether the session works.
fn session(cluster: &Cluster, (access, secret): &Key) -> impl Fn(&Cluster) -> bool + use<> {
    let xml =
        Client::with_keys(&cluster.gateways[0], access, secret).query("sts", "Action=GetSessionToken").text();
    let (key, token) =
        ((element(&xml, "AccessKeyId"), element(&xml, "SecretAccessKey")), element(&xml, "SessionToken"));
    move |cluster| works(cluster, &key, &[("x-amz-security-token", &token)])
}

#[test]
fn all_gateways_follow_a_rotation_and_data_stays_readable() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let options = ["--meta", "1", "--storage", "3", "--gateways", "2", "--profile", "2+1"];
    let cluster = Cluster::up(&dir.path().join("c"), &options);
    let first = (cluster.keys().0.to_owned(), cluster.keys().1.to_owned());
    let listed = || -> Vec<Value> {
        let keys = json(&cluster, &["key", "list"]);
        keys.as_array().expect("a list").iter().map(|key| key["access_key"].clone()).collect()
    };
    assert_eq!(listed(), [&*first.0]);
    assert!(cluster.refused(&["key", "delete", &first.0]).contains("rotate-root"));
    cluster.client(0).create_bucket("kept");
    let encrypted = [("x-amz-server-side-encryption", "AES256")];
    assert_eq!(cluster.client(0).with_headers("PUT", "/kept/file", &encrypted, b"contents").status, 200);
    let first_session = session(&cluster, &first);

    // With an overlap both keys work, until the old one is deleted.
    let second = rotate(&cluster, &["--overlap", "1h"]);
    assert!(works(&cluster, &second, &[]) && works(&cluster, &first, &[]) && first_session(&cluster));
    assert_eq!(listed(), [&*first.0, &*second.0]);
    let second_session = session(&cluster, &second);
    cluster.order(&["key", "delete", &first.0]);
    assert!(!works(&cluster, &first, &[]) && !first_session(&cluster) && second_session(&cluster));

    // Without an overlap the old key and its sessions end at once.
    let third = rotate(&cluster, &[]);
    assert!(!works(&cluster, &second, &[]) && !second_session(&cluster) && works(&cluster, &third, &[]));

    // An overlap ends by itself, and a restart brings no old key back.
    let fourth = rotate(&cluster, &["--overlap", "1s"]);
    eventually("the overlap ends", || listed() == [&*fourth.0]);
    cluster.script("kill", &["gateway-1"]);
    cluster.script("start", &["gateway-1"]);
    assert!([&first, &second, &third].iter().all(|key| !works(&cluster, key, &[])));
    let root = Client::with_keys(&cluster.gateways[0], &fourth.0, &fourth.1);
    assert_eq!(root.get("/kept/file"), b"contents");

    cluster.order(&["user", "create", "alice"]);
    let import =
        ["key", "create", "--user", "alice", "--access-key", &fourth.0, "--secret-key", "a-long-secret"];
    assert!(cluster.refused(&import).contains("already"));
    let log = cluster.order(&["audit", "list", "--action", "root-key.rotate"]);
    assert!(log.contains(&fourth.0) && !log.contains(&fourth.1) && !cluster.has_logged(&fourth.1), "{log}");
}
