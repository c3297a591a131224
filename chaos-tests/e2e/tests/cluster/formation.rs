//! Servers that are configured by the environment, and clusters that form themselves from a shared secret.

mod rolling;
mod rotation;

use crate::common::{
    ACCESS_KEY, Client, SECRET_KEY, SOON, free_address, holdfast,
    hosts::{Operator, length},
    resource_settings,
};
use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::{Child, Command},
    time::{Duration, Instant},
};

const SECRET: &str = "0123456789abcdef0123456789abcdef";

/// A `holdfast server --env` process. It is killed when it is dropped.
struct Node {
    dir: PathBuf,
    variables: BTreeMap<&'static str, String>,
    process: Option<Child>,
}

impl Node {
    fn single(dir: PathBuf) -> Self {
        fs::create_dir_all(&dir).expect("a directory");
        let data = dir.join("data").display().to_string();
        let addresses = ["S3", "METRICS", "WEB", "SYNC"].map(|key| (key, free_address()));
        Self { dir, variables: addresses.into_iter().chain([("DATA", data)]).collect(), process: None }
    }

    /// `count` hosts, of which the first `members` keep the metadata.
    fn cluster(root: &Path, count: usize, members: usize) -> Vec<Self> {
        let addresses: Vec<String> = (0..count).map(|_| free_address()).collect();
        let host = |(number, address): (usize, &String)| {
            let mut node = Self::single(root.join(format!("h{number}")));
            node.variables.extend([
                ("NAME", format!("h{number}")),
                ("ROLES", "meta,storage,gateway".into()),
                ("LISTEN", address.clone()),
                ("MEMBERS", addresses[..members].join(",")),
                ("INITIAL_HOSTS", count.to_string()),
                ("DEVICES", format!("{0}/disks/1,{0}/disks/2", node.dir.display())),
                ("CLUSTER_SECRET", SECRET.into()),
                ("ACCESS_KEY", ACCESS_KEY.into()),
                ("SECRET_KEY", SECRET_KEY.into()),
            ]);
            node
        };
        addresses.iter().enumerate().map(host).collect()
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(holdfast());
        command.args(args).envs(resource_settings());
        command.envs(self.variables.iter().map(|(key, value)| (format!("HOLDFAST_{key}"), value)));
        command
    }

    fn start(&mut self) {
        self.kill();
        let output = |name| fs::File::create(self.dir.join(name)).expect("a file");
        self.process = Some(
            self.command(&["server", "--env"])
                .stdout(output("out"))
                .stderr(output("log"))
                .spawn()
                .expect("it starts"),
        );
    }

    fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _already_ended = process.kill();
            process.wait().expect("it ends");
        }
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.dir.join(name)).unwrap_or_default()
    }

    fn is_ready(&self) -> bool {
        self.command(&["ready"]).output().expect("it runs").status.success()
    }

    fn until(&mut self, wanted: impl Fn(&Self) -> bool) {
        let start = Instant::now();
        while !wanted(self) {
            let ended = self.process.as_mut().expect("it was started").try_wait().expect("its state");
            assert!(ended.is_none() && start.elapsed() < SOON, "{}", self.read("log"));
            std::thread::park_timeout(Duration::from_millis(100));
        }
    }

    fn until_logged(&mut self, text: &str) {
        self.until(|node| node.read("log").contains(text));
    }

    fn has_operator(&self) -> bool {
        self.dir.join("data/operator/identity.toml").exists()
    }

    fn operator(&self) -> Operator {
        Operator { dir: self.dir.join("data"), access_key: ACCESS_KEY.into(), secret_key: SECRET_KEY.into() }
    }

    fn client(&self) -> Client {
        Client::with_keys(&self.variables["S3"], ACCESS_KEY, SECRET_KEY)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill();
    }
}

fn start_all(nodes: &mut [Node]) {
    nodes.iter_mut().rev().for_each(Node::start);
    nodes.iter_mut().for_each(|node| node.until(Node::is_ready));
}

#[test]
fn a_single_host_starts_from_the_environment_and_logs_json_without_secrets() {
    let root = tempfile::tempdir().unwrap();
    let mut node = Node::single(root.path().to_owned());
    node.variables.insert("LOG_FORMAT", "json".into());
    node.variables.insert("LOG", "debug".into());
    assert!(!node.is_ready());
    node.start();
    node.until(Node::is_ready);
    let (log, keys, link) =
        (node.read("log"), node.read("data/credentials.toml"), node.read("data/setup-link"));
    assert!(log.lines().count() > 1);
    for line in log.lines() {
        let entry: serde_json::Value = serde_json::from_str(line).expect(line);
        assert!(["timestamp", "level", "message"].iter().all(|field| entry[field].is_string()), "{line}");
    }
    let secrets = [keys.split('"').nth(3).unwrap(), link.trim().split_once("/setup#").unwrap().1];
    let output = log + &node.read("out");
    assert!(secrets.iter().all(|secret| secret.len() > 20 && !output.contains(secret)), "{output}");
    node.operator().until_healthy();
}

#[test]
fn hosts_form_a_cluster_and_apply_the_declared_state() {
    let root = tempfile::tempdir().unwrap();
    let state = root.path().join("state.toml");
    fs::write(&state, "[[user]]\nname = 'app'\n[[bucket]]\nname = 'declared'\n").unwrap();
    let mut nodes = Node::cluster(root.path(), 4, 3);
    for node in &mut nodes {
        node.variables.insert("APPLY", state.display().to_string());
    }
    start_all(&mut nodes);
    nodes[3].client().put("/declared/key", b"value");
    // Every member has an operator identity, and the fourth host has not taken the role meta.
    nodes[2].operator().until("three voters and eight devices", |status| {
        length(&status["voters"]) == 3 && length(&status["learners"]) == 0 && length(&status["devices"]) == 8
    });
    nodes[1].until(Node::has_operator);
    let listed = nodes[1].command(&["node", "list"]).current_dir(&nodes[1].dir).output().unwrap();
    assert!(listed.status.success(), "./data is the default: {listed:?}");
    start_all(&mut nodes);
    assert_eq!(nodes[1].client().get("/declared/key"), b"value");
    for node in &nodes {
        let output = node.read("log") + &node.read("out");
        assert!([SECRET, SECRET_KEY, "is not applied"].iter().all(|text| !output.contains(text)), "{output}");
    }
}

#[test]
fn a_first_member_that_lost_its_data_creates_no_second_cluster() {
    let root = tempfile::tempdir().unwrap();
    let mut nodes = Node::cluster(root.path(), 3, 3);
    start_all(&mut nodes);
    nodes[1].until(Node::has_operator);
    let operator = nodes[1].operator();
    assert_eq!(length(&operator.json(&["status"])["voters"]), 3, "no host is ready before all members vote");
    nodes[0].client().create_bucket("bucket");
    nodes[0].client().put("/bucket/key", &[7; 100_000]);
    nodes.iter_mut().for_each(Node::kill);

    // With nothing left on it, and the others down or up.
    fs::remove_dir_all(nodes[0].dir.join("data")).unwrap();
    fs::rename(nodes[0].dir.join("disks"), nodes[0].dir.join("kept")).unwrap();
    nodes[0].start();
    nodes[0].until_logged("waiting for the cluster");
    start_all(&mut nodes[1..]);
    nodes[0].until_logged("holdfast node rejoin h0");
    assert!(!nodes[0].dir.join("data/meta").exists() && !nodes[0].is_ready());

    nodes[0].kill();
    fs::rename(nodes[0].dir.join("kept"), nodes[0].dir.join("disks")).unwrap();
    nodes[0].start();
    operator.until_shown("the rejoin is allowed", &["node", "rejoin", "h0"], |answer| {
        answer["token"].is_string()
    });
    nodes[0].until(Node::is_ready);
    assert_eq!(nodes[0].client().get("/bucket/key"), [7; 100_000]);

    // Without any metadata, the disks of another member still prevent a new cluster.
    for node in &mut nodes {
        node.kill();
        fs::remove_dir_all(node.dir.join("data")).unwrap();
    }
    fs::remove_dir_all(nodes[0].dir.join("disks")).unwrap();
    nodes.iter_mut().for_each(Node::start);
    nodes[0].until_logged("on h2 holds data of an existing cluster");
    assert!(!nodes[0].dir.join("data/meta").exists());
}

#[test]
fn a_host_cannot_answer_for_another_member() {
    let root = tempfile::tempdir().unwrap();
    let mut node = Node::cluster(root.path(), 1, 1).remove(0);
    let own = node.variables["LISTEN"].clone();
    node.variables.insert("MEMBERS", format!("{own},{}", own.replace("127.0.0.1", "localhost")));
    node.start();
    node.until_logged("the host at this address is configured differently: its `advertise`");
    assert!(!node.dir.join("data/meta").exists());
}

#[test]
fn a_host_with_another_secret_is_not_admitted() {
    let root = tempfile::tempdir().unwrap();
    let mut nodes = Node::cluster(root.path(), 2, 1);
    nodes[1].variables.insert("CLUSTER_SECRET", SECRET.replace('0', "x"));
    nodes[0].start();
    nodes[0].until_logged("1 of 2 hosts have joined");
    nodes[1].start();
    nodes[1].until_logged("the hosts have different cluster secrets");
    assert_eq!(length(&nodes[0].operator().json(&["node", "list"])), 1);

    nodes[1].variables.insert("CLUSTER_SECRET", "short".into());
    let checked = nodes[1].command(&["config", "check", "--env"]).output().unwrap();
    let error = String::from_utf8_lossy(&checked.stderr);
    assert!(
        error.contains("HOLDFAST_CLUSTER_SECRET: the cluster secret must have at least 32 characters"),
        "{error}"
    );

    nodes[1].variables.insert("CLUSTER_SECRET", SECRET.into());
    nodes[1].start();
    nodes[1].until(Node::is_ready);
}
