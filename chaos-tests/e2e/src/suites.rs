//! Suites of boto3 between users, and the operator's commands that they need.

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
    process::Command,
};

/// Each stands alone, and shares users with the others.
const SUITES: [&str; 6] = [
    "access_suite.py",
    "actions_suite.py",
    "encryption_suite.py",
    "iam_suite.py",
    "web_suite.py",
    "services_suite.py",
];

/// Runs a client, and gives back what it printed.
pub fn run(mut command: Command) -> String {
    let output = command.output().expect("the client is installed: make test does that");
    let text =
        String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}:\n{text}");
    text
}

/// An operator's command about users; `way` says of which system.
pub fn order(way: &[&str], args: &[&str]) -> String {
    let mut command = Command::new(super::holdfast());
    command.args(args).args(way);
    run(command)
}

/// Makes a user of a running system, and a key pair for it.
pub fn make_user(way: &[&str], name: &str, more: &[&str]) -> (String, String) {
    let order = |args: &[&str]| -> serde_json::Value {
        serde_json::from_str(&order(way, &[args, &["--json"]].concat())).expect("JSON")
    };
    let user = order(&[&["user", "create", name], more].concat());
    assert_eq!(user["id"], name);
    let key = order(&["key", "create", "--user", name]);
    let text = |field: &str| key[field].as_str().expect("a text").to_owned();
    (text("access_key"), text("secret_key"))
}

/// Where `make test` puts clients that Debian does not have.
pub fn clients() -> PathBuf {
    let home = || std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".cache"));
    let cache = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from).or_else(home).unwrap_or_default();
    cache.join("holdfast/clients")
}

/// With these variables, those clients and their libraries are found.
pub fn libraries() -> [(&'static str, OsString); 3] {
    let clients = clients();
    let path = std::env::var_os("PATH").unwrap_or_default();
    let programs = std::iter::once(clients.join("terraform/bin")).chain(std::env::split_paths(&path));
    [
        ("PYTHONPATH", clients.join("python").into()),
        ("NODE_PATH", clients.join("node_modules").into()),
        ("PATH", std::env::join_paths(programs).expect("they were joined before")),
    ]
}

/// Runs the suites between the system's owner and two users, who are made for it.
pub fn suites(way: &[&str], endpoint: &str, owner: (&str, &str)) -> [(String, String); 2] {
    let alice = make_user(way, "alice", &[]);
    let bob = make_user(way, "bob", &["--email", "bob@example.org"]);
    for key in ["ledger", "archive"] {
        order(way, &["kms", "key", "create", key]);
    }
    let url = format!("http://{endpoint}");
    let itself =
        ["remote", "create", "itself", "--url", &url, "--access-key", owner.0, "--secret-key", owner.1];
    order(way, &[&itself[..], &["--user", "alice"]].concat());
    for suite in SUITES {
        let mut python = Command::new("python3");
        python.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("clients").join(suite));
        python.args([&url, owner.0, owner.1, &alice.0, &alice.1, &bob.0, &bob.1]);
        python.envs(libraries()).env("PYTHONDONTWRITEBYTECODE", "1");
        println!("{}", run(python));
    }
    [alice, bob]
}
