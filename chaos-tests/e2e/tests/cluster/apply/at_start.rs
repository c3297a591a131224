//! The state file that a host applies at each start. Leaving out an entry must give nobody access that the whole file denies.

use super::apply;
use crate::common::{
    ACCESS_KEY, Client, SECRET_KEY, Server, backup::reported_within, holdfast, promised, resource_settings,
};
use std::{fs, path::Path, process::Command};

const SECRET: &str = "the-first-secret";

fn start(dir: &Path, state: &str) -> Server {
    let (data, file) = (dir.join("data"), dir.join("at-start.toml"));
    fs::write(&file, state).expect("a file");
    let mut command = Command::new(holdfast());
    command.args(["server", "--env"]).envs(resource_settings());
    command.env("HOLDFAST_ACCESS_KEY", ACCESS_KEY).env("HOLDFAST_SECRET_KEY", SECRET_KEY);
    command.env("HOLDFAST_APPLY", &file).env("HOLDFAST_DATA", &data);
    command.envs(["S3", "METRICS", "SYNC", "WEB"].map(|port| (format!("HOLDFAST_{port}"), "127.0.0.1:0")));
    Server::spawn(command, &data)
}

fn key(dir: &Path, user: &str, secret: &str) -> String {
    let name = user.trim_start_matches("holdfast:");
    fs::write(dir.join(secret), secret).expect("a file");
    format!("[[key]]\nuser = '{user}'\naccess_key = '{name}-key'\nsecret_key_file = '{secret}'\n")
}

fn works(server: &Server, user: &str, secret: &str) -> bool {
    let status =
        || Client::with_keys(&server.s3, &format!("{user}-key"), secret).request("GET", "/", &[], b"").status;
    // A gateway that has just learned a new secret asks the client to repeat.
    Some(status()).filter(|status| *status != 503).unwrap_or_else(status) == 200
}

#[test]
fn a_deleted_key_stays_deleted_and_a_bad_entry_is_only_a_warning() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let people = "[[user]]\nname = 'shop'\n[[user]]\nname = 'leaked'\n[[user]]\nname = 'leaver'\n";
    let first = [people, &key(dir, "leaked", SECRET), &key(dir, "leaver", SECRET)].concat();
    let group = "[[group]]\nname = 'staff'\nmembers = ['leaver', 'leaked']\n";
    let server = start(dir, &[&first, group, &key(dir, "shop", SECRET)].concat());
    assert!(works(&server, "leaked", SECRET));
    server.order(&["key", "delete", "leaked-key"]);
    server.order(&["user", "delete", "leaver"]);
    server.stop();

    let more = "[[group]]\nname = 'staff'\nmembers = ['leaver', 'shop']\n[[user]]\nname = 'typo'\npolices = ['none']\n\
        [[bucket]]\nname = 'refused'\ncors = '<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin>\
        <AllowedMethod>FETCH</AllowedMethod></CORSRule></CORSConfiguration>'\ncontent_search = false\n[[user]]\nname = 'new'\n";
    let keys = [key(dir, "typo", SECRET), key(dir, "new", SECRET), key(dir, "shop", "the-second-secret")];
    let server = start(dir, &[&first, more, &keys.concat()].concat());
    assert!(works(&server, "shop", "the-second-secret") && works(&server, "new", SECRET));
    assert!(["shop", "leaked", "leaver", "typo"].iter().all(|user| !works(&server, user, SECRET)));
    let members = server.order(&["group", "members", "staff"]);
    assert!(members.contains("shop") && !members.contains("leaked"), "{members}");
    assert!(server.order(&["bucket", "show", "refused"]).contains("content_search: false"));
    let warning = reported_within(promised(5), &server, "state_file_not_applied");
    assert!(warning.contains("did you mean `policies`?") && warning.contains("more)"), "{warning}");
}

#[test]
fn a_skipped_restriction_takes_its_grants_with_it() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let allow = r#"document = '{"Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": "*"}}'"#;
    let broken = r#"document = '{"Statement": {"Effect": "Deny", "Action": "s3:*", "Resource": "box/*"}}'"#;
    let teams =
        "[[group]]\nname = 'hr'\n[[group]]\nname = 'sales'\n[[user]]\nname = 'ann'\n[[user]]\nname = 'eve'\n";
    let plans = "[[bucket]]\nname = 'plans'\nowner = 'group:hr'\neditors = ['ann']\n";
    start(
        dir,
        &format!("{teams}{plans}[[policy]]\nname = 'p'\n{allow}\n[[user]]\nname = 'old'\npolicies = ['p']\n"),
    )
    .stop();

    let carl = "[[iam_user]]\nname = 'carl'\npolicies = ['readwrite']\n";
    let in_group = "name = 'contractors'\nmembers = ['carl']\npolicies = ['deny']\n";
    for (user, entries) in [
        (
            "holdfast:carl",
            format!("{carl}[[iam_policy]]\nname = 'deny'\n{broken}\n[[iam_group]]\n{in_group}"),
        ),
        ("holdfast:carl", format!("{carl}[[iam_group]]\n{in_group}")),
        ("holdfast:carl", format!("{carl}[[iam_gruop]]\n{in_group}")),
        ("old", "[[user]]\nname = 'old'\npolices = ['read']\n".to_owned()),
        ("old", "[[user]]\nnmae = 'old'\npolicies = ['read']\n".to_owned()),
        ("old", format!("[[policy]]\nname = 'p'\n{broken}\n[[user]]\nname = 'old'\npolicies = ['p']\n")),
        ("twice", "[[user]]\nname = 'twice'\n[[user]]\nname = 'twice'\npolicies = ['p']\n".to_owned()),
    ] {
        let server = start(dir, &(entries.clone() + &key(dir, user, SECRET)));
        assert!(!server.order(&["key", "list"]).replace(ACCESS_KEY, "").contains("-key"), "{entries}");
        reported_within(promised(5), &server, "state_file_not_applied");
        server.stop();
    }

    let server = start(dir, &format!("{teams}{}", plans.replace("hr", "sales").replace("ann", "eve")));
    let members = server.order(&["team", "list", "plans"]);
    assert!(members.contains("ann") && !members.contains("eve"), "{members}");
}

#[test]
fn no_file_brings_back_a_disabled_key_or_a_former_secret_of_a_deleted_one() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let server = start(dir, "");
    let run = |secret: Option<&str>| {
        let keys = secret.map(|secret| key(dir, "app", secret)).unwrap_or_default();
        let (succeeded, output) =
            apply(&server, dir, &format!("[[user]]\nname = 'app'\n{keys}"), &["--prune", "keys"]);
        assert!(succeeded, "{output}");
        secret.is_some_and(|secret| works(&server, "app", secret))
    };
    // A change of the secret can be rolled back.
    assert!(run(Some("secret-one")) && run(Some("secret-two")) && run(Some("secret-one")));
    server.order(&["key", "delete", "app-key"]);
    assert!(!run(Some("secret-one")) && !run(Some("secret-two")) && run(Some("secret-three")));
    server.order(&["key", "disable", "app-key"]);
    assert!(!run(Some("secret-four")) && !run(None) && !run(Some("secret-four")));
}

#[test]
fn only_an_operator_shortens_a_protection_period() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let state = "[[bucket]]\nname = 'plans'\nversioning = true\nprotection = '30d'\n";
    let server = start(dir, state);
    server.order(&["protection", "set", "plans", "--days", "90"]);
    server.stop();

    let server = start(dir, &format!("{state}purge_reserved = true\n"));
    let shown = server.order(&["bucket", "show", "plans"]);
    assert!(shown.contains("protection: 90d") && shown.contains("purge_reserved: true"), "{shown}");
    let warning = reported_within(promised(5), &server, "state_file_not_applied");
    assert!(warning.contains("would erase versions"), "{warning}");
    let (succeeded, output) = apply(&server, dir, state, &[]);
    assert!(succeeded && output.contains("protection 30d"), "{output}");
}
