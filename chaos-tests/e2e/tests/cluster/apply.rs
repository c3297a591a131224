//! `holdfast apply`.

mod at_start;

use crate::common::{Client, Server, hosts::operate};
use std::{fs, path::Path};

const STATE: &str = r#"
[[policy]]
name = "objects"
document = '{"Statement": [{"Effect": "Allow", "Action": ["s3:GetObject", "s3:PutObject"], "Resource": "*"}]}'

[[user]]
name = "app"
quota = "1 MB"
policies = ["objects"]
password_file = "secret"
administrator = true

[[key]]
user = "app"
access_key = "app-key"
secret_key_file = "secret"

[[bucket]]
name = "assets"
owner = "app"
versioning = true
policy = '{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::assets/*"}]}'
"#;

/// Saves the file as Windows does, and applies it.
fn apply(server: &Server, dir: &Path, text: &str, flags: &[&str]) -> (bool, String) {
    let file = dir.join("state.toml");
    let text = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    fs::write(&file, text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()).expect("a file");
    operate(&server.data, &[&["apply", "-f", file.to_str().expect("UTF-8")], flags].concat())
}

fn started(dir: &Path) -> Server {
    fs::write(dir.join("secret"), "the-first-secret\r\n").expect("a file");
    Server::start(&dir.join("data"), &[])
}

#[test]
fn a_bucket_gets_its_chunk_size_when_it_is_created() {
    let dir = tempfile::tempdir().unwrap();
    let server = started(dir.path());
    let run = |size| {
        apply(&server, dir.path(), &format!("[[bucket]]\nname = 'videos'\nchunk_size = '{size}'"), &[])
    };
    let (succeeded, output) = run("large");
    assert!(succeeded && output.contains("large chunks"), "{output}");
    assert_eq!(run("large"), (true, "Nothing to change.\n".to_owned()));
    let (succeeded, output) = run("standard");
    assert!(!succeeded && output.contains("its chunk size is large, and cannot be changed"), "{output}");
}

#[test]
fn the_cluster_follows_the_file_and_a_second_run_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let server = started(dir.path());
    let run = |text: &str, flags: &[&str]| {
        let (succeeded, output) = apply(&server, dir.path(), text, flags);
        assert!(succeeded && !output.contains("-secret"), "{output}");
        output
    };
    let planned = run(STATE, &["--dry-run"]);
    assert!(planned.contains("create bucket assets (owner app, versioning, public policy)"), "{planned}");
    assert_eq!(server.client().request("GET", "/assets", &[], b"").status, 404);
    assert_eq!(run(STATE, &[]), planned.replace("Dry run. Changes to make", "Changes made"));
    assert_eq!(run(STATE, &[]), "Nothing to change.\n");
    assert!(server.order(&["audit", "list"]).contains("bucket.create"));

    let app = Client::with_keys(&server.s3, "app-key", "the-first-secret");
    app.put("/assets/a", b"public");
    assert_eq!(app.request("PUT", "/other", &[], b"").status, 403, "the policy allows no new bucket");
    assert_eq!(app.request("PUT", "/assets/large", &[], &[1; 2_000_000]).status, 403, "the quota holds");
    assert_eq!(crate::common::client::fetch(&server.s3, "/assets/a"), "public");

    fs::write(dir.path().join("secret"), "the-second-secret").unwrap();
    let changed = "[[user]]\nname = 'app'\nquota = 'none'\npolicies = []\npassword_file = 'secret'\n\
                   [[key]]\nuser = 'app'\naccess_key = 'app-key'\nsecret_key_file = 'secret'\n\
                   [[bucket]]\nname = 'assets'\nobject_lock = true\npolicy = ''";
    let output = run(changed, &[]);
    assert!(output.ends_with("Changes made: 5\n"), "{output}");
    assert_eq!(run(changed, &[]), "Nothing to change.\n");
    assert_eq!(app.request("GET", "/assets/a", &[], b"").status, 403);
    let app = Client::with_keys(&server.s3, "app-key", "the-second-secret");
    app.put("/assets/large", &[1; 2_000_000]);
    assert_eq!(app.request("GET", "/assets", &[("object-lock", "")], b"").status, 200);
    assert_eq!(app.request("GET", "/assets", &[("policy", "")], b"").status, 404);
}

#[test]
fn nothing_is_deleted_unless_asked_and_a_conflict_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let server = started(dir.path());
    let run = |text: &str, flags: &[&str]| apply(&server, dir.path(), text, flags);
    assert!(run(STATE, &[]).0);
    assert_eq!(run("", &[]), (true, "Nothing to change.\n".to_owned()));

    let conflicting =
        "[[user]]\nname = 'new'\npolicies = ['missing']\n[[bucket]]\nname = 'assets'\nowner = 'new'";
    for (text, flags, expected) in [
        (
            conflicting,
            &[][..],
            &["the policy \"missing\" is unknown", "bucket assets: it belongs to app"][..],
        ),
        ("", &["--prune", "users"], &["would delete all of them"]),
        ("", &["--prune", "policies"], &["app has it attached"]),
    ] {
        let (succeeded, output) = run(text, flags);
        assert!(!succeeded && expected.iter().all(|part| output.contains(part)), "{output}");
    }
    assert!(!server.order(&["user", "list"]).contains("new"));

    let (_, output) = run("[[user]]\nname = 'app'\npolicies = []", &["--prune", "keys,policies"]);
    assert!(output.contains("delete key app-key") && output.contains("delete policy objects"), "{output}");
    let (_, output) = run("[[user]]\nname = 'next'", &["--prune", "users"]);
    assert!(output.contains("delete user app"), "{output}");
    assert_eq!(
        Client::with_keys(&server.s3, "app-key", "the-first-secret")
            .request("GET", "/assets", &[], b"")
            .status,
        403
    );
    assert_eq!(server.client().request("GET", "/assets", &[], b"").status, 200);
}

#[test]
fn a_user_policy_for_a_bucket_of_another_owner_gets_a_warning() {
    let dir = tempfile::tempdir().unwrap();
    let server = started(dir.path());
    let state = "[[policy]]\nname = 'p'\n\
        document = '{\"Statement\": [{\"Effect\": \"Allow\", \"Action\": \"s3:*\", \"Resource\": \"arn:aws:s3:::photos/*\"}]}'\n\
        [[user]]\nname = 'app'\npolicies = ['p']\n[[bucket]]\nname = 'photos'\n";
    for (owner, warns) in [("", true), ("owner = 'app'", false)] {
        fs::write(dir.path().join("state.toml"), format!("{state}{owner}")).unwrap();
        let mut command = std::process::Command::new(crate::common::holdfast());
        command
            .current_dir(dir.path())
            .args(["apply", "-f", "state.toml", "--dry-run", "--operator"])
            .arg(&server.data);
        let output = command.output().unwrap();
        let warnings = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{warnings}");
        assert_eq!(warnings.contains("so it grants nothing there"), warns, "{warnings}");
    }
}

#[test]
fn a_key_that_a_sign_out_ended_returns_only_with_a_new_secret() {
    let dir = tempfile::tempdir().expect("a directory");
    let (server, file) = (Server::start(&dir.path().join("data"), &[]), dir.path().join("state.toml"));
    let key = |user, access| {
        format!("[[key]]\nuser = '{user}'\naccess_key = '{access}'\nsecret_key_file = 'secret'\n")
    };
    let users = "[[user]]\nname = 'ann'\n[[iam_user]]\nname = 'bot'\n";
    fs::write(&file, [users, &key("ann", "key-ann"), &key("holdfast:bot", "key-bot")].concat())
        .expect("written");
    let keys_after_apply = |secret: &str| {
        fs::write(dir.path().join("secret"), secret).expect("written");
        server.order(&["apply", "-f", &file.to_string_lossy()]);
        let list = server.order(&["key", "list"]);
        ["key-ann", "key-bot"].map(|access| list.contains(access))
    };
    assert_eq!(keys_after_apply("the-stolen-secret"), [true; 2]);
    server.order(&["user", "sign-out", "ann"]);
    server.order(&["user", "sign-out", "holdfast:bot"]);
    assert_eq!(keys_after_apply("the-stolen-secret"), [false; 2]);
    assert_eq!(keys_after_apply("a-fresh-new-secret"), [true; 2]);
}

#[test]
fn every_setting_and_the_roles_of_a_team_can_be_declared_and_removed() {
    let dir = tempfile::tempdir().unwrap();
    let server = started(dir.path());
    server.order(&["webhook", "create", "hook", "http://127.0.0.1:1/"]);
    let far = Server::start(&dir.path().join("far"), &[]);
    far.order(&["bucket", "create", "copy", "--versioning"]);
    let keys = ["--access-key", crate::common::ACCESS_KEY, "--secret-key", crate::common::SECRET_KEY];
    server.order(&[&["remote", "create", "far", "--url", &format!("http://{}", far.s3)], &keys[..]].concat());
    let documents = [
        (
            "public_access_block",
            "<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy></PublicAccessBlockConfiguration>",
        ),
        (
            "ownership",
            "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>",
        ),
        (
            "default_retention",
            "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
             <Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>",
        ),
        (
            "encryption",
            "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>\
             </ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>",
        ),
        (
            "lifecycle",
            "<LifecycleConfiguration>\n <Rule><Status>Enabled</Status><Filter/><Expiration><Days>9</Days></Expiration></Rule>\n</LifecycleConfiguration>",
        ),
        (
            "replication",
            "<ReplicationConfiguration><Role/><Rule><Status>Enabled</Status><Prefix/><Destination>\
             <Bucket>arn:aws:s3:far::copy</Bucket></Destination></Rule></ReplicationConfiguration>",
        ),
        (
            "notification",
            "<NotificationConfiguration><QueueConfiguration><Queue>arn:aws:sqs:us-east-1:000000000000:hook</Queue><Event>s3:ObjectCreated:*</Event>\
             </QueueConfiguration></NotificationConfiguration>",
        ),
        (
            "logging",
            "<BucketLoggingStatus><LoggingEnabled><TargetBucket>records</TargetBucket><TargetPrefix>a/</TargetPrefix></LoggingEnabled></BucketLoggingStatus>",
        ),
        (
            "cors",
            "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>",
        ),
        (
            "website",
            "<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument></WebsiteConfiguration>",
        ),
        (
            "tagging",
            "<Tagging><TagSet><Tag><Key>z</Key><Value>1</Value></Tag><Tag><Key>a</Key><Value/></Tag></TagSet></Tagging>",
        ),
    ];
    let run = |text: &str| {
        let (succeeded, output) = apply(&server, dir.path(), text, &[]);
        assert!(succeeded, "{output}");
        assert_eq!(apply(&server, dir.path(), text, &[]).1.lines().next(), Some("Nothing to change."));
    };
    let mut state = "[[bucket]]\nname = 'records'\npolicy = '{\"Statement\": {\"Effect\": \"Allow\", \"Principal\": \
        {\"Service\": \"logging.s3.amazonaws.com\"}, \"Action\": \"s3:PutObject\", \"Resource\": \"arn:aws:s3:::records/*\"}}'\n\
        [[bucket]]\nname = 'project'\nobject_lock = true\nprotection = '90d, 2TB'\npurge_reserved = true\n\
        policy = '{\"Statement\": {\"Effect\": \"Deny\", \"Principal\": \"*\", \"Action\": \"s3:Put*\", \
        \"Resource\": \"arn:aws:s3:::project\"}}'\n\
        content_search = false\nminio_defaults = true\ndisplay_name = 'The Project'\nconflicts = 'manual'\n"
        .to_owned();
    for (name, document) in documents {
        fs::write(dir.path().join(name), document).unwrap();
        state += &format!("{name}_file = '{name}'\n");
    }
    run(&state);
    let shown = server.order(&["bucket", "show", "project"]);
    let values = [
        "protection: 90d, 2000000000000B",
        "purge_reserved: true",
        "content_search: false",
        "display_name: The Project",
    ];
    assert!(values.iter().all(|line| shown.contains(line)), "{shown}");
    let start = |name: &str| format!("\n{name}: {}", if name == "notification" { "(hidden)" } else { "<" });
    assert!(documents.iter().all(|(name, _)| shown.contains(&start(name))), "{shown}");
    assert!(server.order(&["audit", "list"]).contains("<Days>9</Days>"));
    for (entry, cause) in [
        (
            format!("public_access_block = '{}'", documents[0].1.replace("Policy>", "Policey>")),
            "not a valid document",
        ),
        ("default_retention_file = 'default_retention'".to_owned(), "needs `object_lock = true`"),
    ] {
        let (succeeded, output) =
            apply(&server, dir.path(), &format!("[[bucket]]\nname = 'other'\n{entry}"), &[]);
        assert!(!succeeded && output.contains(cause), "{output}");
    }
    assert!(server.client().request("GET", "/project", &[("encryption", "")], b"").text().contains("AES256"));
    server.order(&["cluster", "check-settings"]);
    run(&documents
        .iter()
        .fold("[[bucket]]\nname = 'project'\n".to_owned(), |text, (name, _)| text + name + " = ''\n"));
    assert!(!server.order(&["bucket", "show", "project"]).contains("Rule"));

    let team = "[[user]]\nname = 'ann'\n[[user]]\nname = 'bob'\n[[group]]\nname = 'design'\n[[bucket]]\nname = 'team'\nowner = 'group:design'\n";
    for (roles, expected) in [
        (
            "managers = ['ann']\nviewers = ['bob', 'group:design']",
            ["set-member bucket team (manager ann)", "(viewer group:design)"],
        ),
        ("viewers = []\neditors = ['ann']", ["(editor ann)", "(remove bob)"]),
    ] {
        let planned = apply(&server, dir.path(), &format!("{team}{roles}"), &["--dry-run"]).1;
        assert!(expected.iter().all(|part| planned.contains(part)), "{planned}");
        run(&format!("{team}{roles}"));
    }
}

#[test]
fn every_way_in_refuses_a_deny_that_could_never_match() {
    let dir = tempfile::tempdir().unwrap();
    let (server, file) = (started(dir.path()), dir.path().join("policy.json"));
    for resource in ["box/Salaries/*", "s3://box/Salaries/*", "arn:aws:s3::box/Salaries/*"] {
        let policy =
            format!(r#"{{"Statement":{{"Effect":"Deny","Action":"s3:*","Resource":"{resource}"}}}}"#);
        fs::write(&file, &policy).unwrap();
        let form = form_urlencoded::Serializer::new("Action=CreatePolicy&PolicyName=p".to_owned())
            .append_pair("PolicyDocument", &policy)
            .finish();
        let refusals = [
            operate(&server.data, &["policy", "put", "p", file.to_str().expect("UTF-8")]).1,
            apply(&server, dir.path(), &format!("[[policy]]\nname = 'p'\ndocument = '{policy}'"), &[]).1,
            apply(&server, dir.path(), &format!("[[iam_policy]]\nname = 'p'\ndocument = '{policy}'"), &[]).1,
            server.client().query("iam", &form).text(),
        ];
        assert!(refusals.iter().all(|text| text.contains("must be in ARN format")), "{refusals:?}");
    }
}
