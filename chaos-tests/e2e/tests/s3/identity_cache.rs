//! Identities that have outgrown a gateway's memory, and are read from its temporary file.

use holdfast_e2e::{Client, Server};
use serde_json::{Value, json};
use std::{
    fs,
    path::{Path, PathBuf},
};

/// The server's open file in `data` that has no name.
fn cache_file(server: &Server, data: &Path) -> PathBuf {
    let is_cache =
        |target: PathBuf| target.parent() == Some(data) && target.to_string_lossy().ends_with("(deleted)");
    let mut open = fs::read_dir(format!("/proc/{}/fd", server.pid()))
        .expect("its files")
        .flatten()
        .map(|entry| entry.path());
    open.find(|link| fs::read_link(link).is_ok_and(is_cache)).expect("the identity cache")
}

#[test]
fn identities_on_disk_are_revoked_at_once_and_damage_stops_the_server() {
    let dir = tempfile::tempdir().expect("a directory");
    let (data, file) = (dir.path().join("data"), dir.path().join("state.toml"));
    let server = Server::start(&data, &[]);
    let keys = ["ann", "bob", "eve"].map(|user| {
        server.order(&["user", "create", user]);
        let key: Value =
            serde_json::from_str(&server.order(&["key", "create", "--user", user, "--json"])).expect("JSON");
        ["access_key", "secret_key"].map(|field| key[field].as_str().expect("text").to_owned())
    });
    let statuses = |server: &Server| {
        keys.each_ref().map(|[access, secret]| {
            Client::with_keys(&server.s3, access, secret).request("GET", "/", &[], b"").status
        })
    };
    let policy = json!({"Statement": {"Sid": "x".repeat(16_000), "Effect": "Deny", "Action": "s3:*", "Resource": "*"}});
    fs::write(dir.path().join("policy.json"), policy.to_string()).expect("written");
    for batch in 0..10 {
        let entry =
            |number| format!("[[policy]]\nname = 'p{batch}{number}'\ndocument_file = 'policy.json'\n");
        fs::write(&file, (0..30).map(entry).collect::<String>()).expect("written");
        server.order(&["apply", "-f", &file.to_string_lossy()]);
    }
    assert_eq!(statuses(&server), [200; 3]);
    let cached = fs::read(cache_file(&server, &data)).expect("read");
    assert!(cached.len() > 3 << 20 && !String::from_utf8_lossy(&cached).contains(&keys[0][1]));

    server.order(&["key", "delete", &keys[0][0]]);
    server.order(&["policy", "attach", "p11", "--user", "bob"]);
    assert_eq!(statuses(&server), [403, 403, 200]);

    fs::write(cache_file(&server, &data), vec![0; cached.len()]).expect("damaged");
    let mut list = std::process::Command::new(holdfast_e2e::command(&data, &[]).get_program());
    assert!(!list.args(["policy", "list", "--data"]).arg(&data).output().expect("it runs").status.success());
    assert!(!server.wait().success());
    assert!(holdfast_e2e::log_of(&data).contains("cannot read the identity cache"));
    assert_eq!(statuses(&Server::start(&data, &[])), [403, 403, 200]);
}
