//! Clients that listen for a bucket's events.

use crate::common::{ACCESS_KEY, Client, SECRET_KEY, Server, devices::World, eventually, minio::Mc};
use serde_json::{Value, json};
use std::{
    fs::{self, File},
    path::Path,
    process::Child,
};

const ROOT: (&str, &str) = (ACCESS_KEY, SECRET_KEY);

struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

/// Starts `mc`, and writes the key `ready` until its output has that.
fn start(mc: &Mc, command: &str, log: &Path, write: impl Fn(&str)) -> Running {
    let output = File::create(log).expect("a file");
    let running =
        Running(mc.shell(&format!("exec mc --json {command}")).stdout(output).spawn().expect("mc starts"));
    eventually("mc listens", || {
        write("ready");
        assert!(!fs::read_to_string(log).expect("a log").contains("Unable to watch"), "mc has given up");
        fs::read_to_string(log).expect("a log").matches("/ready\"").count() > 4
    });
    running
}

#[test]
fn a_watching_mirror_follows_awkward_names_renamed_folders_and_restores() {
    let world = World::new();
    let ([laptop], client) = (world.devices(["laptop"]), world.client());
    let Some(mc) = Mc::new(&world.server.as_ref().expect("it runs").s3, ROOT) else { return };
    let (mirror, log) = (world.dir.path().join("mirror"), world.dir.path().join("mc.log"));
    fs::create_dir(&mirror).expect("a directory");
    let put = |key: &str| client.put(&format!("/docs/{key}"), key.as_bytes());
    let _mirror =
        start(&mc, &format!("mirror --watch --remove --overwrite s/docs {}", mirror.display()), &log, put);
    let has = |present: &[&str], absent: &[&str]| {
        eventually(&format!("the mirror has {present:?}, and not {absent:?}"), || {
            present.iter().all(|key| mirror.join(key).exists())
                && !absent.iter().any(|key| mirror.join(key).exists())
        });
    };
    let keys = ["a b.txt", "a+b.txt", "in/caf\u{e9}.txt"];
    keys.into_iter().for_each(put);
    has(&keys, &[]);
    client.delete("/docs/a b.txt");
    has(&["a+b.txt"], &["a b.txt"]);
    laptop.wait();
    laptop.shell("mv in out");
    has(&["out/caf\u{e9}.txt"], &["in/caf\u{e9}.txt"]);
    laptop.run(&["mv", "docs/out", "docs/on"]);
    client.delete("/docs/on/caf\u{e9}.txt");
    has(&[], &["out/caf\u{e9}.txt", "on/caf\u{e9}.txt"]);
    laptop.run(&["restore", "docs/a b.txt"]);
    has(&["a b.txt"], &[]);
}

#[test]
fn the_right_to_listen_suffices_and_replaced_objects_keep_their_details() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    let (client, log) = (server.client(), dir.path().join("mc.log"));
    let Some(root) = Mc::new(&server.s3, ROOT) else { return };
    client.create_bucket("box");
    let add_user = |name: &str, statements: &[(&str, &str)]| {
        let statements = statements.iter().map(
            |(effect, action)| json!({"Effect": effect, "Action": action, "Resource": "arn:aws:s3:::box"}),
        );
        let policy = dir.path().join(name);
        fs::write(
            &policy,
            json!({"Version": "2012-10-17", "Statement": Vec::from_iter(statements)}).to_string(),
        )
        .expect("a file");
        root.run(&format!(
            "mc admin policy create s {name} {} && mc admin user add s {name} a-long-secret && mc admin policy attach s {name} --user {name}",
            policy.display()
        ));
    };
    add_user("worker", &[("Allow", "s3:ListenBucketNotification"), ("Allow", "s3:GetBucketLocation")]);
    add_user("barred", &[("Allow", "s3:*"), ("Deny", "s3:ListBucket")]);
    let status = |user, query| {
        Client::with_keys(&server.s3, user, "a-long-secret").request("GET", "/box", query, b"").status
    };
    assert_eq!([status("worker", &[]), status("barred", &[("events", "s3:ObjectCreated:*")])], [403; 2]);

    // A limit that allows only one of the two rights does not deny the other.
    root.run(&format!(
        "mc admin user svcacct add s worker --access-key job --secret-key a-long-secret --policy {}",
        dir.path().join("worker").display()
    ));
    let worker = Mc::new(&server.s3, ("job", "a-long-secret")).expect("mc");
    let _watch = start(&worker, "watch s/box", &log, |key| client.put(&format!("/box/{key}"), b""));
    (1..=3).for_each(|size| client.put("/box/status", &vec![b'x'; size]));
    client.with_headers("PUT", "/box/status", &[("x-amz-copy-source", "/box/ready")], b"");
    let heard = || {
        let text = fs::read_to_string(&log).expect("a log");
        let lines = text
            .lines()
            .filter(|line| line.contains("/status"))
            .filter_map(|line| serde_json::from_str::<Value>(line).ok());
        Vec::from_iter(lines.map(|line| {
            format!("{} {}", line["events"]["type"].as_str().unwrap_or_default(), line["events"]["size"])
        }))
    };
    eventually("four events arrive", || heard().len() == 4);
    assert_eq!(
        heard(),
        ["Put 1", "Put 2", "Put 3", "Copy 0"].map(|event| format!("s3:ObjectCreated:{event}"))
    );
}

#[test]
fn a_listener_hears_no_deletion_when_earlier_versions_expire() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &["--lifecycle-day", "1"]);
    let (client, log) = (server.client(), dir.path().join("mc.log"));
    let Some(mc) = Mc::new(&server.s3, ROOT) else { return };
    mc.run(
        "mc mb --with-versioning s/box && mc ilm rule add --prefix report --noncurrent-expire-days 1 s/box",
    );
    let _watch = start(&mc, "watch s/box", &log, |key| client.put(&format!("/box/{key}"), b""));
    (0..2).for_each(|_| client.put("/box/report", b"text"));
    let versions =
        || client.request("GET", "/box", &[("prefix", "report"), ("versions", "")], b"").elements("Key");
    eventually("the earlier version expires", || versions().len() == 1);
    client.put("/box/last", b"");
    eventually("the last event arrives", || fs::read_to_string(&log).expect("a log").contains("box/last"));
    assert!(!fs::read_to_string(&log).expect("a log").contains("ObjectRemoved"));
}
