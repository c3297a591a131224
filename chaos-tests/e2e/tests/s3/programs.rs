//! Programs that people use, by their normal commands: against one process, and against a cluster. `make test` installs them.

use crate::common;
use common::{
    ACCESS_KEY, Client, SECRET_KEY, Server,
    cluster::Cluster,
    noise,
    suites::{clients, libraries, run},
};
use std::{
    path::{Path, PathBuf},
    process::Command,
    time::Instant,
};

/// A store as programs are told of it, and a place for their files.
struct Store<'a> {
    /// Host and port.
    s3: &'a str,
    access: &'a str,
    secret: &'a str,
    dir: &'a Path,
}

impl Store<'_> {
    fn client(&self) -> Client {
        Client::with_keys(self.s3, self.access, self.secret)
    }

    fn url(&self) -> String {
        format!("http://{}", self.s3)
    }

    /// A program that takes its keys from AWS's variables.
    fn program(&self, name: &str) -> Command {
        let mut command = Command::new(name);
        command.env("AWS_ACCESS_KEY_ID", self.access).env("AWS_SECRET_ACCESS_KEY", self.secret);
        command.env("AWS_DEFAULT_REGION", "us-east-1").env("AWS_EC2_METADATA_DISABLED", "true");
        command.env_remove("AWS_CA_BUNDLE");
        command
    }

    /// Directories of a program's own: the first has files of many sizes.
    fn places(&self, program: &str) -> (PathBuf, PathBuf) {
        let (source, back) = (self.dir.join(program).join("source"), self.dir.join(program).join("back"));
        std::fs::create_dir_all(source.join("deep/er")).expect("directories");
        std::fs::create_dir_all(&back).expect("a directory");
        for (name, len) in [("a", 10), ("deep/b c", 100_000), ("deep/er/d.bin", 20 << 20), ("empty", 0)] {
            std::fs::write(source.join(name), noise(len as u64, len)).expect("a file");
        }
        (source, back)
    }
}

fn same(one: &Path, other: &Path) {
    assert!(Command::new("diff").arg("-r").args([one, other]).status().expect("diff runs").success());
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

/// Whether a client is installed. A missing client fails the test when `CI` is set.
fn has(program: &str, args: &[&str]) -> bool {
    let mut command = Command::new(program);
    // Only these run with the downloaded libraries, which can conflict with those of the aws CLI and s3cmd.
    if ["python3", "node", "terraform"].contains(&program) {
        command.envs(libraries());
    }
    let output = command.args(args).output();
    let found = output.as_ref().is_ok_and(|output| output.status.success());
    if !found {
        assert!(
            std::env::var_os("CI").is_none(),
            "{program} {args:?} must work when CI is set. Run `deploy/packages.sh test`. {output:?}"
        );
        println!("SKIPPED: {program} {args:?} says that it is not installed");
    }
    found
}

fn aws(store: &Store<'_>) {
    let aws = |args: &[&str]| {
        let mut command = store.program("aws");
        command.args(["--endpoint-url", &store.url()]).args(args);
        run(command)
    };
    let (source, back) = store.places("aws");
    aws(&["s3", "mb", "s3://aws"]);
    aws(&["s3", "sync", &text(&source), "s3://aws/dir"]);
    assert!(aws(&["s3", "ls", "s3://aws/dir/"]).contains("PRE deep/"));
    aws(&["s3", "cp", "--recursive", "s3://aws/dir", "s3://aws/other"]);
    aws(&["s3", "sync", "s3://aws/other", &text(&back)]);
    same(&source, &back);
    aws(&["s3", "rb", "--force", "s3://aws"]);
    assert!(!aws(&["s3", "ls"]).contains("aws"));
}

fn rclone(store: &Store<'_>) {
    let remote = format!(
        ":s3,provider=Other,access_key_id={},secret_access_key={},endpoint='{}':rclone",
        store.access,
        store.secret,
        store.url()
    );
    let rclone = |args: &[&str]| {
        let mut command = store.program("rclone");
        command.args(args.iter().map(|arg| arg.replace("REMOTE", &remote)));
        command.env("RCLONE_CONFIG", "/dev/null");
        run(command)
    };
    let (source, back) = store.places("rclone");
    rclone(&["mkdir", "REMOTE"]);
    rclone(&["copy", &text(&source), "REMOTE/dir"]);
    rclone(&["check", "--download", &text(&source), "REMOTE/dir"]);
    rclone(&["sync", "REMOTE/dir", &text(&back)]);
    same(&source, &back);
    rclone(&["purge", "REMOTE/dir"]);
    assert_eq!(store.client().list("rclone", "").len(), 0);
}

fn s3cmd(store: &Store<'_>) {
    let s3cmd = |args: &[&str]| {
        let mut command = store.program("s3cmd");
        command.args(["--config", "/dev/null", "--no-ssl", "--no-check-certificate"]);
        command.args([&format!("--host={}", store.s3), &format!("--host-bucket={}", store.s3)]);
        command.args([&format!("--access_key={}", store.access), &format!("--secret_key={}", store.secret)]);
        command.args(args);
        run(command)
    };
    let (source, back) = store.places("s3cmd");
    s3cmd(&["mb", "s3://s3cmd"]);
    s3cmd(&["sync", &format!("{}/", text(&source)), "s3://s3cmd/dir/"]);
    s3cmd(&["sync", "s3://s3cmd/dir/", &format!("{}/", text(&back))]);
    same(&source, &back);
    s3cmd(&["rb", "--recursive", "--force", "s3://s3cmd"]);
    assert!(!s3cmd(&["ls"]).contains("s3cmd"));
}

fn restic(store: &Store<'_>) {
    let restic = |args: &[&str]| {
        let mut command = store.program("restic");
        command.args(["--no-cache", "-r", &format!("s3:{}/restic", store.url())]).args(args);
        command.env("RESTIC_PASSWORD", "a password");
        run(command)
    };
    let (source, back) = store.places("restic");
    restic(&["init"]);
    restic(&["backup", &text(&source)]);
    restic(&["check", "--read-data"]);
    restic(&["restore", "latest", "--target", &text(&back)]);
    same(&source, &back.join(source.strip_prefix("/").expect("an absolute path")));
}

/// Runs a script that uses a library of MinIO's.
fn by_library(store: &Store<'_>, program: &str, script: &str, address: &[&str]) {
    let mut command = store.program(program);
    command.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("clients").join(script));
    command.args(address).args([store.access, store.secret]).envs(libraries());
    run(command);
    assert!(!store.client().request("GET", "/", &[], b"").elements("Name").contains(&"shelf".to_owned()));
}

fn minio_for_python(store: &Store<'_>) {
    by_library(store, "python3", "minio_client.py", &[store.s3]);
}

fn minio_for_javascript(store: &Store<'_>) {
    let (host, port) = store.s3.split_once(':').expect("a port");
    by_library(store, "node", "minio_client.js", &[host, port]);
}

fn s3fs(store: &Store<'_>) {
    let (source, mount) = store.places("s3fs");
    store.client().create_bucket("s3fs");
    let keys = store.dir.join("s3fs/keys");
    std::fs::write(&keys, format!("{}:{}", store.access, store.secret)).expect("a file");
    std::fs::set_permissions(&keys, std::os::unix::fs::PermissionsExt::from_mode(0o600))
        .expect("permissions");
    let mut s3fs = store.program("s3fs");
    s3fs.arg("s3fs").arg(&mount).args(["-o", &format!("passwd_file={}", text(&keys))]);
    s3fs.args(["-o", &format!("url={}", store.url()), "-o", "use_path_request_style"]);
    run(s3fs);
    let mounted = || {
        let mounts = std::fs::read_to_string("/proc/mounts").expect("Linux says it");
        mounts.contains(&text(&mount))
    };
    common::eventually("the bucket is mounted", mounted);
    let used = std::panic::catch_unwind(|| {
        let target = mount.join("dir");
        let mut copy = Command::new("cp");
        copy.arg("-r").arg(&source).arg(&target);
        run(copy);
        same(&source, &target);
        std::fs::rename(target.join("a"), target.join("moved")).expect("a rename");
        assert_eq!(store.client().get("/s3fs/dir/moved").len(), 10);
        std::fs::remove_dir_all(&target).expect("it is removed");
        assert_eq!(store.client().list("s3fs", "").len(), 0);
    });
    let mut unmount = Command::new("umount");
    unmount.arg(&mount);
    run(unmount);
    used.expect("the mounted bucket is a file system");
}

/// Everything that Terraform manages is made as `terraform.tf` wants it, stays so, is changed, and goes.
fn terraform(store: &Store<'_>) {
    store.client().create_bucket("state");
    let dir = store.dir.join("terraform");
    std::fs::create_dir_all(&dir).expect("a directory");
    let wanted = Path::new(env!("CARGO_MANIFEST_DIR")).join("clients/terraform.tf");
    std::fs::copy(wanted, dir.join("main.tf")).expect("a copy");
    let terraform = |args: &[&str]| {
        let mut command = store.program("terraform");
        command.args(args).arg("-no-color").current_dir(&dir).envs(libraries());
        command.env("AWS_ENDPOINT_URL", store.url().replace("127.0.0.1", "localhost"));
        // S3 Control's host begins with the account's id: a name that is found nowhere here.
        command.env("HTTP_PROXY", store.url()).env("AWS_REGION", "us-east-1").env("CHECKPOINT_DISABLE", "1");
        run(command)
    };
    terraform(&["init", &format!("-plugin-dir={}", text(&clients().join("terraform/plugins")))]);
    for word in ["one", "another"] {
        let with = format!("-var=word={word}");
        let done = terraform(&["apply", "-auto-approve", &with]);
        assert!(done.contains(&format!("hello {word}")), "{done}");
        let left = terraform(&["plan", &with]);
        assert!(left.contains("No changes."), "{left}");
    }
    terraform(&["destroy", "-auto-approve"]);
    let left = store.client().request("GET", "/", &[], b"").elements("Name");
    assert!(!left.iter().any(|name| name.starts_with("tf-")), "{left:?}");
}

/// How a program is asked whether it is there, and what it does with a store.
type Program = (&'static str, &'static [&'static str], fn(&Store<'_>));

const PROGRAMS: [Program; 8] = [
    ("aws", &["--version"], aws),
    ("rclone", &["version"], rclone),
    ("s3cmd", &["--version"], s3cmd),
    ("restic", &["version"], restic),
    ("python3", &["-c", "import minio"], minio_for_python),
    ("node", &["-e", "require('minio')"], minio_for_javascript),
    ("s3fs", &["--version"], s3fs),
    ("terraform", &["version"], terraform),
];

/// Runs the installed programs that `is_chosen` selects by their command, one after another.
fn use_store(store: &Store<'_>, is_chosen: impl Fn(&str) -> bool) {
    for (program, args, with) in PROGRAMS.into_iter().filter(|(program, ..)| is_chosen(program)) {
        let can = program != "s3fs" || common::can("/dev/fuse", || Path::new("/dev/fuse").exists());
        if can && has(program, args) {
            let start = Instant::now();
            with(store);
            println!("{program} {args:?} passed in {:.0?}", start.elapsed());
        }
    }
}

fn use_one_process(is_chosen: impl Fn(&str) -> bool) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    use_store(&Store { s3: &server.s3, access: ACCESS_KEY, secret: SECRET_KEY, dir: dir.path() }, is_chosen);
}

#[test]
fn programs_that_people_use_work_with_one_process() {
    use_one_process(|program| program != "terraform");
}

#[test]
fn terraform_works_with_one_process() {
    use_one_process(|program| program == "terraform");
}

#[test]
fn programs_that_people_use_work_with_a_cluster() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let cluster = Cluster::up(&dir.path().join("c"), &["--gateways", "1"]);
    let (access, secret) = cluster.keys();
    use_store(&Store { s3: &cluster.gateways[0], access, secret, dir: dir.path() }, |_| true);
}
