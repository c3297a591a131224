//! Stolen and revoked credentials stay useless after a rotation of the keys and after a restore.

use crate::client::{Web, each, ok};
use holdfast_e2e::{
    Client, Server,
    backup::{self, Offsite},
    devices::World,
    files,
    hosts::{Operator, operate},
    noise, succeeds, workspace_root,
};
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    fs,
    path::Path,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    thread,
};

const DISKS: [&str; 4] = ["--ec", "2+1", "--devices", "3"];

fn text(value: &Value) -> &str {
    value.as_str().expect("a text")
}

fn web(server: &Server) -> &str {
    server.web.as_ref().expect("it serves the web app")
}

fn order(server: &Server, line: &str) -> Value {
    serde_json::from_str(&server.order(&Vec::from_iter(line.split(' ').chain(["--json"])))).expect("JSON")
}

fn client(server: &Server, key: &Value) -> Client {
    Client::with_keys(&server.s3, text(&key["access_key"]), text(&key["secret_key"]))
}

/// One of each kind of credential. The link and the public bucket are in partition 1.
struct Held {
    session: Web,
    app: Web,
    key: Value,
    link: Value,
}

impl Held {
    fn create(world: &World, server: &Server) -> Self {
        backup::add_partition(server, 0);
        let session = Web::new_user(world, "eve");
        ok(session.json("POST", "/spaces", json!({ "name": "eves" })));
        session.put("eves", "plan", &noise(1, 100_000));
        order(server, "admin create robot");
        server.client().create_bucket("open");
        let policy = br#"{"Version": "2012-10-17", "Statement": [
            {"Effect": "Allow", "Principal": "*", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::open"}]}"#;
        assert!(server.client().request("PUT", "/open", &[("policy", "")], policy).status < 300);
        Self {
            app: session.program("eve"),
            key: order(server, "key create --user eve"),
            link: ok(session.json(
                "POST",
                "/links",
                json!({ "space": "eves", "path": "", "kind": "download" }),
            )),
            session,
        }
    }

    /// The names of those that work.
    fn working(&self, server: &Server) -> String {
        let at = |held: &Web| {
            Web { address: web(server).to_owned(), headers: held.headers.clone() }.get("/spaces", &[])
        };
        let answers = [
            ("session", at(&self.session)),
            ("app", at(&self.app)),
            ("key", client(server, &self.key).request("GET", "/", &[], b"")),
            ("root", server.client().request("GET", "/", &[], b"")),
            (
                "link",
                Web::stranger(web(server)).raw("GET", &format!("{}/plan", text(&self.link["url_path"])), b""),
            ),
            ("policy", Web::stranger(&server.s3).raw("GET", "/open", b"")),
        ];
        assert!(answers.iter().all(|(_, answer)| answer.status < 500));
        let names = answers.iter().filter(|(_, answer)| answer.status == 200).map(|(name, _)| *name);
        Vec::from_iter(names.chain(server.order(&["admin", "list"]).contains("robot").then_some("token")))
            .join(" ")
    }
}

const ALL: &str = "session app key root link policy token";

/// Tries a stolen operator identity, with the new site's address and public CA certificate.
fn assert_locked_out(stolen: &Path, server: &Server) {
    let [old, new] = [stolen, &server.data.join("operator")]
        .map(|dir| fs::read_to_string(dir.join("identity.toml")).expect("a file"));
    let is_public = |line: &&str| line.starts_with("authority") || line.starts_with("members");
    let lines = old.lines().filter(|line| !is_public(line)).chain(new.lines().filter(is_public));
    fs::write(stolen.join("identity.toml"), Vec::from_iter(lines).join("\n")).expect("a write");
    let (succeeded, said) = operate(stolen, &["user", "create", "thief"]);
    assert!(!succeeded && !said.contains("damaged"), "{said}");
    assert!(operate(&server.data, &["user", "create", "thief"]).0);
}

fn contents(dir: &Path) -> BTreeMap<std::path::PathBuf, Vec<u8>> {
    files(dir).into_iter().map(|path| (path.clone(), fs::read(path).expect("a file"))).collect()
}

/// The old recovery key must not open the new backup, even with the old backup's wrapped key.
fn assert_new_backup_is_closed(server: &Server, old: &Offsite, target: &Path) {
    let scratch = tempfile::tempdir().expect("a temporary directory");
    let new = Offsite::of(server, target);
    new.recover(scratch.path(), &["--drill", "--read-all"]);
    let stolen = Offsite { url: scratch.path().join("copy").display().to_string(), key: old.key.clone() };
    succeeds("cp", &["-r", &new.url, &stolen.url]);
    stolen.refused(scratch.path(), &["--drill"], "does not open this backup");
    assert!(succeeds("cp", &["-r", &format!("{}/keys", old.url), &stolen.url]));
    stolen.refused(scratch.path(), &["--drill"], "checkpoint");
}

#[test]
fn the_manual_locks_out_a_copied_data_directory_and_so_does_a_restore() {
    let world = World::new();
    let (server, root) = (world.server.as_ref().expect("it runs"), world.dir.path());
    let [first, second, third] = ["first", "second", "third"].map(|name| root.join(name));
    let held = Held::create(&world, server);
    backup::enable(server, &first, &[]);
    for name in ["operator", "recovery.key"] {
        assert!(succeeds(
            "cp",
            &["-r", &server.data.join(name).display().to_string(), &root.display().to_string()]
        ));
    }
    let stolen = Offsite { url: first.display().to_string(), key: root.join("recovery.key") };

    let manual =
        fs::read_to_string(workspace_root().join("docs/operations/compromise.md")).expect("the manual");
    let mut commands = manual.lines().filter_map(|line| line.trim().strip_prefix("holdfast "));
    let mut next =
        || commands.next().expect("a command").replace("/mnt/nas/holdfast-2", &second.display().to_string());
    let run =
        |line: String| server.order(&Vec::from_iter(line.split(' ').take_while(|word| *word != "--data")));
    let (succeeded, said) = operate(&server.data, &Vec::from_iter(next().split(' ')));
    assert!(!succeeded && said.contains("nothing was changed"), "{said}");
    assert_eq!(held.working(server), ALL);
    let operator = Operator::new(server.data.clone(), &run(next()));
    assert_eq!(held.working(server), "app policy");
    assert_locked_out(&root.join("operator"), server);
    backup::until_reported(server, "backup_stopped");
    Client::with_keys(&server.s3, &operator.access_key, &operator.secret_key)
        .put("/open/later", &noise(2, 100_000));
    assert!(server.order(&["audit", "list"]).contains("cluster.rotate-keys"));
    assert!(server.order(&["backup", "ls", "eves"]).contains("plan"), "the old backup is still readable");
    run(next());
    run(next());
    assert_new_backup_is_closed(server, &stolen, &second);

    stolen.refused(&root.join("restored"), &["--force"], "add --rotate-keys");
    stolen.recover(&root.join("restored"), &["--force", "--rotate-keys", "--keep", "access-keys"]);
    let untouched = contents(&first);
    let restored = Server::start(&root.join("restored"), &DISKS);
    assert_eq!(held.working(&restored), "app key policy");
    assert_locked_out(&root.join("operator"), &restored);
    assert!(client(&restored, &held.key).get("/eves/plan") == noise(1, 100_000));
    assert_eq!(backup::order(&restored, &["resume-jobs"])["state"], "stopped");
    backup::until_refilled(&restored);
    backup::enable(&restored, &third, &[]);
    assert_new_backup_is_closed(&restored, &stolen, &third);
    assert!(contents(&first) == untouched, "something was written under the stolen key");
}

#[test]
fn a_restore_to_an_earlier_time_repeats_the_later_revocations() {
    let mut world = World::new();
    let (server, root) = (world.server.as_ref().expect("it runs"), world.dir.path().to_owned());
    backup::enable(server, &root.join("target"), &[]);
    let (alice, bob) = (Web::alice(&world), Web::new_user(&world, "bob"));
    let too_early = backup::now(server);
    let held = Held::create(&world, server);
    let share =
        |path: &str, role: &str| json!({ "space": "docs", "path": path, "user": "bob", "role": role });
    for path in ["lowered", "moved", "revoked", "trashed"] {
        alice.put("docs", &format!("{path}/file"), b"text");
        ok(alice.json("PUT", "/shares", share(path, "editor")));
    }
    backup::wait(server);
    let then = backup::now(server);

    ok(alice.json("PUT", "/shares", share("lowered", "viewer")));
    let moved =
        alice.program("alice").with("destination", "/dav/docs/elsewhere").raw("MOVE", "/dav/docs/moved", b"");
    assert_eq!(moved.status, 201);
    ok(alice.send("DELETE", "/shares?space=docs&path=revoked&user=bob", b""));
    ok(alice.json("POST", "/files/delete", json!({ "space": "docs", "paths": ["trashed"] })));
    ok(held.session.send("DELETE", &format!("/links/{}?space=eves", text(&held.link["id"])), b""));
    assert_eq!(server.client().request("DELETE", "/open", &[("policy", "")], b"").status, 204);
    order(server, &format!("admin revoke {}", text(&order(server, "admin list")[0]["id"])));
    order(server, "user sign-out eve");
    order(server, "key rotate-root --overlap 0s");
    backup::wait(server);
    let offsite = Offsite::of(server, root.join("target"));
    world.server.take().expect("it runs").kill();

    let restore = |name: &str, args: &[&str]| {
        let said = offsite.recover(&root.join(name), args);
        (Server::start(&root.join(name), &DISKS), said)
    };
    let (copy, said) = restore("skipped", &["--copy", "--at", &then, "--skip-revocations"]);
    assert!(
        said.contains(text(&held.key["access_key"])) && !said.contains(text(&held.key["secret_key"])),
        "{said}"
    );
    assert_eq!(held.working(&copy), ALL);
    copy.kill();

    // What a mistaken restore never had is not revoked, but its own revocations count.
    let (mistaken, _) = restore("mistaken", &["--force", "--at", &too_early]);
    backup::wait(&mistaken);
    order(&mistaken, "user disable bob");
    backup::wait(&mistaken);
    mistaken.kill();

    let (restored, said) = restore("restored", &["--force", "--at", &then]);
    assert_eq!(held.working(&restored), "", "{said}");
    assert!(said.contains("user bob was disabled"), "{said}");
    assert!(said.contains("by an earlier restore or just after it: user eve was deleted"), "{said}");
    assert_eq!(Web { address: web(&restored).to_owned(), ..bob }.get("/spaces", &[]).status, 401);
    Web::sign_in(web(&restored), "eve");
    let shares = ok(Web::sign_in(web(&restored), "alice").get("/shares", &[("space", "docs")]));
    let mut shares = Vec::from_iter(
        each(&shares, "path")
            .iter()
            .zip(each(&shares, "role"))
            .map(|(path, role)| format!("{} {role}", path.trim_end_matches('/'))),
    );
    shares.sort();
    assert_eq!(shares, ["lowered viewer", "moved editor", "trashed editor"]);
}

#[test]
fn a_key_that_keeps_creating_keys_leaves_none_behind() {
    let world = World::new();
    let server = world.server.as_ref().expect("it runs");
    let pair = order(server, "key create --user alice");
    let (s3, running, began) = (&server.s3, std::sync::Barrier::new(5), std::time::Instant::now());
    let create = |thread: u32| {
        let key = Client::with_keys(s3, text(&pair["access_key"]), text(&pair["secret_key"]));
        let mut last = None;
        for number in 0.. {
            assert!(began.elapsed().as_secs() < 120, "the key holds up the rotation");
            if number == 1 {
                running.wait();
            }
            let call =
                |action: &str| key.query("iam", &format!("Action={action}&UserName=u{thread}-{number}"));
            call("CreateUser");
            match call("CreateAccessKey") {
                answer if answer.status == 403 => break,
                answer => {
                    last = answer
                        .elements("AccessKeyId")
                        .pop()
                        .zip(answer.elements("SecretAccessKey").pop())
                        .or(last)
                }
            }
        }
        last.expect("a key was created")
    };
    let created = std::thread::scope(|scope| {
        let threads = [0, 1, 2, 3].map(|thread| scope.spawn(move || create(thread)));
        running.wait();
        server.order(&["cluster", "rotate-keys", "--yes"]);
        threads.map(|thread| thread.join().expect("it ends"))
    });
    for (access, secret) in created {
        assert_eq!(
            Client::with_keys(s3, &access, &secret).request("GET", "/", &[], b"").elements("Code"),
            ["InvalidAccessKeyId"]
        );
    }
}

#[test]
fn a_stream_of_identity_changes_does_not_starve_the_other_hosts() {
    let dir = tempfile::tempdir().unwrap();
    let (operator, hosts) = Operator::of_three_hosts(dir.path(), "");
    let create = |host: usize, name: String| {
        operator
            .client(&hosts[host])
            .query("iam", &format!("Action=CreateUser&Version=2010-05-08&UserName={name}"))
    };
    let is_done = AtomicBool::new(false);
    let statuses = thread::scope(|scope| {
        for writer in 0..4 {
            let numbers = (0..1000).take_while(|_| !is_done.load(Relaxed));
            scope.spawn(move || {
                numbers.for_each(|number| drop(create(0, format!("flood-{writer}-{number}"))))
            });
        }
        let statuses: [u16; 16] =
            std::array::from_fn(|number| create(1 + number % 2, format!("user-{number}")).status);
        is_done.store(true, Relaxed);
        statuses
    });
    assert_eq!(statuses, [200; 16]);
}

#[test]
fn a_restore_to_an_earlier_time_repeats_or_lists_the_later_settings() {
    let dir = tempfile::tempdir().expect("a directory");
    let (server, target) = (Server::start(&dir.path().join("data"), &DISKS), dir.path().join("target"));
    backup::enable(&server, &target, &[]);
    order(&server, "bucket create box --space");
    backup::wait(&server);
    let then = backup::now(&server);
    order(&server, "purge-policy box --administrators-only true");
    order(&server, "protection set box --days 90");
    let put = |name: &str, xml: &str| {
        assert_eq!(server.client().request("PUT", "/box", &[(name, "")], xml.as_bytes()).status, 200)
    };
    put(
        "encryption",
        "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>\
         </ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>",
    );
    put(
        "object-lock",
        "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>",
    );
    assert_eq!(server.client().request("DELETE", "/box", &[("lifecycle", "")], b"").status, 204);
    backup::wait(&server);
    let offsite = Offsite::of(&server, target);
    server.kill();

    let said = offsite.recover(&dir.path().join("restored"), &["--force", "--at", &then]);
    let restored = Server::start(&dir.path().join("restored"), &DISKS);
    assert_eq!(order(&restored, "purge-policy box")[0]["administrators_only"], true, "{said}");
    assert_eq!(order(&restored, "protection list")[0]["days"], 90, "{said}");
    restored.client().put("/box/new", b"text");
    let head = restored.client().request("HEAD", "/box/new", &[], b"");
    assert_eq!(head.headers["x-amz-server-side-encryption"], "AES256");
    for listed in ["bucket box had Object Lock turned on", "the setting lifecycle of bucket box was changed"]
    {
        assert!(said.contains(listed), "{said}");
    }
}
