//! Data written by a released version opens with today's binaries.
//!
//! `fixtures/generate.py` makes the archives and describes their layout. Each has a manifest of what must be readable.

mod partitioned;
mod protected;
mod teams;

use crate::common::{
    self, Client, Server,
    client::{Response, exchange},
    cluster::Cluster,
    devices::{Device, feed},
    noise,
};
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    process::Command,
};

/// The space that the fixture's client syncs.
const SPACE: &str = "docs";

/// The key that the tests add to every bucket.
const NEW_KEY: &str = "written-today";

#[derive(Deserialize)]
struct Manifest {
    users: BTreeMap<String, User>,
    buckets: Vec<Bucket>,
    access: Vec<Access>,
    shares: Vec<Share>,
    links: Vec<Link>,
    /// The synced folder after the client has caught up, in the format of [`folder_contents`].
    folder: BTreeSet<String>,
    /// Absent before cluster version 22.
    teams: Option<teams::Teams>,
    /// Absent before cluster version 28.
    partitioned: Option<partitioned::Partitioned>,
    /// Absent before cluster version 29.
    protected: Option<protected::Protected>,
}

#[derive(Deserialize)]
struct User {
    access_key: String,
    secret_key: String,
    password: Option<String>,
    #[serde(default)]
    disabled: bool,
}

#[derive(Deserialize)]
struct Bucket {
    name: String,
    owner: String,
    policy: Option<Value>,
    /// The result of `ListObjectsV2`.
    keys: Vec<String>,
    versions: Vec<Version>,
}

#[derive(Deserialize)]
struct Version {
    key: String,
    id: String,
    latest: bool,
    /// A delete marker has none.
    content: Option<Content>,
}

#[derive(Deserialize)]
struct Content {
    sha256: String,
    /// The customer's key of an SSE-C object.
    request_headers: BTreeMap<String, String>,
    response_headers: BTreeMap<String, String>,
    tags: BTreeMap<String, String>,
}

/// The status that a user's GET request must get.
#[derive(Deserialize)]
struct Access {
    user: String,
    path: String,
    status: u16,
}

#[derive(Deserialize)]
struct Share {
    guest: String,
    file: String,
    sha256: String,
    /// A file of the same space outside the shared folder.
    hidden: String,
}

#[derive(Deserialize)]
struct Link {
    /// The link's URL without scheme and host.
    path: String,
    file: String,
    sha256: String,
    password: Option<String>,
}

/// Defines the tests of one released cluster version.
macro_rules! release {
    ($module:ident, $version:literal) => {
        mod $module {
            #[test]
            fn a_single_process_serves_released_data() {
                super::check_single(&super::Fixture::unpack($version, "single"));
            }

            #[test]
            fn a_released_client_state_resumes_syncing() {
                super::check_client($version);
            }

            #[test]
            fn a_cluster_serves_released_data() {
                super::check_cluster($version);
            }
        }
    };
}

release!(version_20, 20);
release!(version_22, 22);
release!(version_28, 28);
release!(version_29, 29);

fn check_single(fixture: &Fixture) {
    let sync = common::free_address();
    let server = fixture.start_single(&sync);
    // It fails for a setting or a record that is not declared.
    server.order(&["cluster", "check-settings"]);
    fixture.check_listings(&server.s3);
    fixture.check_contents(&server.s3);
    fixture.check_access(&server.s3);
    fixture.check_links(&server.s3);
    fixture.check_teams(&server.s3, || server.web.clone().expect("a web port"));
    fixture
        .check_partitions_and_comments(|args| server.order(args), || server.web.clone().expect("a web port"));
    let operator = server.data.join("operator");
    fixture.check_protected(&operator, &server.s3, || server.web.clone().expect("a web port"));
    fixture.check_logins_and_shares(&sync);
    fixture.write_new_objects(&server.s3);
    assert_eq!(server.stop(), Some(0));

    let server = fixture.start_single(&sync);
    fixture.check_contents(&server.s3);
    fixture.check_new_objects(&server.s3);
    fixture.check_rewound(&server.s3);
}

fn check_client(version: u32) {
    let fixture = Fixture::unpack(version, "single");
    let sync = common::free_address();
    let server = fixture.start_single(&sync);
    fixture.check_client_resumes(&server.s3, &sync);
}

/// The clusters' hosts have fixed addresses in 127.20.0.0/24, so only one can run on a machine at a time.
fn lock_addresses() -> fs::File {
    let lock =
        fs::File::create(std::env::temp_dir().join("holdfast-released-data.lock")).expect("a lock file");
    lock.lock().expect("the lock");
    lock
}

fn check_cluster(version: u32) {
    let _lock = lock_addresses();
    let fixture = Fixture::unpack(version, "cluster");
    let mut cluster = fixture.start_cluster();
    assert_eq!(cluster.gateways.len(), 3);
    cluster.order(&["cluster", "check-settings"]);
    for s3 in &cluster.gateways {
        fixture.check_listings(s3);
        fixture.check_contents(s3);
        fixture.check_access(s3);
        fixture.check_links(s3);
    }
    fixture.check_client_resumes(&cluster.gateways[0], &cluster.sync("gateway-1"));
    fixture.check_teams(&cluster.gateways[0], || cluster.web("gateway-3"));
    fixture.check_partitions_and_comments(|args| cluster.order(args), || cluster.web("gateway-2"));
    fixture.check_protected(&cluster.operator(), &cluster.gateways[1], || cluster.web("gateway-1"));
    fixture.check_logins_and_shares(&cluster.sync("gateway-2"));
    fixture.write_new_objects(&cluster.gateways[2]);

    cluster.script("down", &[]);
    cluster.restart(&[]);
    cluster.until_healthy();
    if version >= 29 {
        common::eventually("every group is on all four hosts", || is_spread(|args| cluster.order(args)));
    }
    fixture.check_new_objects(&cluster.gateways[0]);
    // Without one host, reads need the parity shards that the release wrote.
    cluster.script("kill", &["gateway-1"]);
    cluster.until("a report of the lost host", |status| status["healthy"] == false);
    fixture.check_contents(&cluster.gateways[1]);
    fixture.check_rewound(&cluster.gateways[1]);
}

/// Whether every placement group rests, and has shards on every host.
fn is_spread(order: impl Fn(&[&str]) -> String) -> bool {
    let [devices, groups] = ["device", "pg"].map(|what| {
        serde_json::from_str::<Vec<serde_json::Value>>(&order(&[what, "list", "--json"])).expect("a list")
    });
    groups.iter().all(|group| {
        let shards = group["devices"].as_array().expect("a list");
        let is_used = |host: &serde_json::Value| {
            devices.iter().any(|of| of["host"] == *host && shards.contains(&of["device"]))
        };
        group["state"] == "clean" && devices.iter().all(|device| is_used(&device["host"]))
    })
}

/// An unpacked archive.
struct Fixture {
    manifest: Manifest,
    /// Last, so that it is removed after the processes that write to it have ended.
    dir: tempfile::TempDir,
}

impl Fixture {
    fn unpack(version: u32, kind: &str) -> Self {
        let name = &format!("data-of-cluster-version-{version}-{kind}.tar.xz");
        let dir = tempfile::tempdir().expect("a temporary directory");
        let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures").join(name);
        let mut tar = Command::new("tar");
        tar.args(["--no-same-owner", "-xJf"]).arg(&archive).arg("-C").arg(dir.path());
        assert!(tar.status().expect("tar runs").success(), "{name} cannot be unpacked");
        let text = fs::read_to_string(dir.path().join("manifest.json")).expect("a manifest");
        let manifest: Manifest = serde_json::from_str(&text).expect("a valid manifest");
        assert_eq!(manifest.teams.is_some(), version >= 22);
        assert_eq!(manifest.partitioned.is_some(), version >= 28);
        assert_eq!(manifest.protected.is_some(), version >= 29);
        Self { dir, manifest }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn start_single(&self, sync: &str) -> Server {
        let data = self.path("data");
        let options = ["--devices", "3", "--ec", "2+1", "--sync", sync, "--web", "127.0.0.1:0"];
        let mut command = common::command(&data, &options);
        // The owner's keys must come from the data directory.
        command.env_remove("HOLDFAST_ACCESS_KEY").env_remove("HOLDFAST_SECRET_KEY");
        Server::spawn(command, &data)
    }

    fn start_cluster(&self) -> Cluster {
        let root = self.dir.path().display().to_string();
        let entries = fs::read_dir(self.path("cluster")).expect("a directory").flatten();
        for config in entries.map(|entry| entry.path().join("config.toml")).filter(|config| config.exists()) {
            let text = fs::read_to_string(&config).expect("a configuration");
            fs::write(&config, text.replace("@ROOT@", &root)).expect("the configuration is written");
        }
        let cluster = Cluster::up(&self.path("cluster"), &[]);
        cluster.until_healthy();
        cluster
    }

    fn client(&self, s3: &str, user: &str) -> Client {
        let user = &self.manifest.users[user];
        Client::with_keys(s3, &user.access_key, &user.secret_key)
    }

    /// The header lines of a user's signed-in browser.
    fn sign_in(&self, web: &str, user: &str) -> String {
        let password = self.manifest.users[user].password.clone().expect("a password");
        teams::cookie_of(&teams::sign_in(web, &teams::Login { name: user.into(), password }, None))
    }

    fn device(&self, name: &str) -> Device {
        Device {
            home: self.path(&format!("{name}-home")),
            root: self.path(name),
            daemon: None,
            transport: None,
        }
    }

    /// Every bucket has exactly the keys, versions and delete markers of the manifest.
    fn check_listings(&self, s3: &str) {
        for bucket in &self.manifest.buckets {
            let client = self.client(s3, &bucket.owner);
            assert_eq!(client.list(&bucket.name, ""), bucket.keys, "{}", bucket.name);
            let listing = get(&client, &format!("/{}", bucket.name), &[("versions", "")], &[]);
            let [keys, ids, latest] = ["Key", "VersionId", "IsLatest"].map(|name| listing.elements(name));
            let mut listed: Vec<_> = keys
                .iter()
                .zip(&ids)
                .zip(&latest)
                .map(|((key, id), latest)| (key, id, latest == "true"))
                .collect();
            let mut expected: Vec<_> =
                bucket.versions.iter().map(|version| (&version.key, &version.id, version.latest)).collect();
            listed.sort_unstable();
            expected.sort_unstable();
            assert_eq!(listed, expected, "{}", bucket.name);
            let markers = bucket.versions.iter().filter(|version| version.content.is_none()).count();
            assert_eq!(listing.elements("DeleteMarker").len(), markers, "{}", bucket.name);
        }
    }

    /// Every version has its bytes, headers and tags.
    fn check_contents(&self, s3: &str) {
        for bucket in &self.manifest.buckets {
            let client = self.client(s3, &bucket.owner);
            for version in &bucket.versions {
                let Some(content) = &version.content else { continue };
                let (path, id) = (format!("/{}/{}", bucket.name, version.key), version.id.as_str());
                let headers: Vec<(&str, &str)> = content
                    .request_headers
                    .iter()
                    .map(|(name, value)| (name.as_str(), value.as_str()))
                    .collect();
                let object = get(&client, &path, &[("versionId", id)], &headers);
                assert_eq!(sha256(&object.body), content.sha256, "{path} {id}");
                for (name, value) in &content.response_headers {
                    assert_eq!(object.headers.get(name), Some(value), "{name} of {path} {id}");
                }
                let tagging = get(&client, &path, &[("tagging", ""), ("versionId", id)], &[]);
                let tags: BTreeMap<String, String> =
                    tagging.elements("Key").into_iter().zip(tagging.elements("Value")).collect();
                assert_eq!(tags, content.tags, "{path} {id}");
            }
        }
    }

    /// Bucket policies, user policies and disabled users still apply.
    fn check_access(&self, s3: &str) {
        for bucket in &self.manifest.buckets {
            let Some(expected) = &bucket.policy else { continue };
            let client = self.client(s3, &bucket.owner);
            let response = get(&client, &format!("/{}", bucket.name), &[("policy", "")], &[]);
            let policy: Value = serde_json::from_slice(&response.body).expect("a policy is JSON");
            assert_eq!(&policy, expected, "{}", bucket.name);
        }
        for Access { user, path, status } in &self.manifest.access {
            let response = self.client(s3, user).request("GET", path, &[], b"");
            assert_eq!(response.status, *status, "{user} reads {path}");
        }
    }

    fn check_links(&self, s3: &str) {
        for link in &self.manifest.links {
            let download = format!("GET {}/{}", link.path, link.file);
            let mut cookie = String::new();
            if let Some(password) = &link.password {
                assert_eq!(browse(s3, &download, "", "").status, 403, "{download} needs a password");
                let login = browse(s3, &format!("POST {}", link.path), "", &format!("password={password}"));
                assert_eq!(login.status, 303, "{}", login.text());
                let value = login.headers["set-cookie"].split(';').next().expect("a cookie");
                cookie = format!("cookie: {value}\r\n");
            }
            let file = browse(s3, &download, &cookie, "");
            assert_eq!(file.status, 200, "{download}: {}", file.text());
            assert_eq!(sha256(&file.body), link.sha256, "{download}");
        }
    }

    /// Each user pairs a new device by password. A guest reads and writes in the shared folder and nowhere else.
    fn check_logins_and_shares(&self, sync: &str) {
        for (name, user) in &self.manifest.users {
            let Some(password) = &user.password else { continue };
            let login = ["login", sync, "--user", name, "--device", "phone", "--password-stdin"];
            let output = feed(self.device(name).command(&login), password);
            let error = String::from_utf8_lossy(&output.stderr);
            assert_eq!(output.status.success(), !user.disabled, "login of {name}: {error}");
        }
        for share in &self.manifest.shares {
            let guest = self.device(&share.guest);
            assert_eq!(sha256(guest.run(&["cat", &share.file]).as_bytes()), share.sha256);
            guest.refused(&["cat", &share.hidden]);
            let reply = format!("{}.reply", share.file);
            let output = feed(guest.command(&["cp", "-", &reply.replacen('/', ":", 1)]), "from the guest");
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            assert_eq!(guest.run(&["cat", &reply]), "from the guest\n");
        }
    }

    fn write_new_objects(&self, s3: &str) {
        for bucket in &self.manifest.buckets {
            self.client(s3, &bucket.owner).put(&format!("/{}/{NEW_KEY}", bucket.name), &new_body());
        }
    }

    fn check_new_objects(&self, s3: &str) {
        for bucket in &self.manifest.buckets {
            let body = self.client(s3, &bucket.owner).get(&format!("/{}/{NEW_KEY}", bucket.name));
            assert_eq!(sha256(&body), sha256(&new_body()), "{}", bucket.name);
        }
    }

    /// The daemon applies the changes that it missed, uploads nothing, and then syncs new edits both ways.
    fn check_client_resumes(&self, s3: &str, sync: &str) {
        let mut laptop = self.device("laptop");
        relocate(&laptop, sync);
        laptop.start();
        laptop.wait();
        assert_eq!(folder_contents(&laptop), self.manifest.folder, "{}", laptop.log());
        self.check_listings(s3);

        laptop.write("notes.txt", "edited today");
        laptop.wait();
        let alice = self.client(s3, "alice");
        assert_eq!(alice.get(&format!("/{SPACE}/notes.txt")), b"edited today");
        alice.put(&format!("/{SPACE}/photos/new.txt"), b"uploaded today");
        laptop.wait();
        assert_eq!(laptop.read("photos/new.txt"), "uploaded today");
        assert_eq!(laptop.tree().len(), self.manifest.folder.len() + 1, "{:?}", laptop.tree());
        // Shares and links belong to folders and files, so they would end if the client had replaced those.
        self.check_links(s3);
    }
}

/// Points an unpacked client at its folder and at the server. This edits the formats of the release, not today's.
fn relocate(device: &Device, sync: &str) {
    let database = rusqlite::Connection::open(device.home.join("sync.db")).expect("the client's database");
    let folder = device.root.as_os_str().as_encoded_bytes();
    assert_eq!(database.execute("UPDATE roots SET directory = ?", [folder]), Ok(1));
    set_field(&device.home.join("account.json"), "server", sync);
}

fn set_field(file: &Path, name: &str, value: &str) {
    let mut object: Value = serde_json::from_slice(&fs::read(file).expect("the file is read")).expect("JSON");
    object[name] = Value::from(value);
    fs::write(file, object.to_string()).expect("the file is written");
}

/// The lines of [`Device::tree`], with the SHA-256 of each file: `folder/`, `link>target`, `file=HASH`, `program=HASH*`.
fn folder_contents(device: &Device) -> BTreeSet<String> {
    let rehash = |line: String| {
        let Some((path, _)) = line.split_once('=') else { return line };
        let hash = sha256(&fs::read(device.root.join(path)).expect("the file is readable"));
        format!("{path}={hash}{}", if line.ends_with('*') { "*" } else { "" })
    };
    device.tree().into_iter().map(rehash).collect()
}

/// A signed GET request that must succeed.
fn get(client: &Client, path: &str, query: &[(&str, &str)], headers: &[(&str, &str)]) -> Response {
    let response = client.try_request("GET", path, query, headers, b"").expect("the server answers");
    assert_eq!(response.status, 200, "{path} {query:?}: {}", response.text());
    response
}

/// An unsigned request, as from a browser. `request` is the method and the path.
pub fn browse(address: &str, request: &str, header_lines: &str, body: &str) -> Response {
    let length = body.len();
    let head = format!(
        "{request} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n{header_lines}content-length: {length}\r\n\r\n"
    );
    exchange(address, head.as_bytes(), body.as_bytes(), false).expect("the server answers")
}

fn new_body() -> Vec<u8> {
    noise(20, 2 << 20)
}

fn sha256(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}
