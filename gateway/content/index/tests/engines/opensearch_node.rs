//! A single OpenSearch node for tests. It needs only `tempfile`, so other test programs can include it with `#[path]`.

use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// OpenSearch refuses to run as root, so root starts it as `nobody`.
const NOBODY: u32 = 65534;

/// A JVM on a busy machine starts slowly.
const START_TIMEOUT: Duration = Duration::from_secs(240);

const SETTINGS: &str = "\
discovery.type: single-node
network.host: 127.0.0.1
http.port: 0
transport.port: 0
node.portsfile: true
cluster.routing.allocation.disk.threshold_enabled: false
";

/// Stops when it is dropped.
pub struct OpenSearchNode {
    /// Such as `http://127.0.0.1:40123`.
    pub url: String,
    process: Child,
    _directory: TempDir,
}

impl OpenSearchNode {
    /// Installs OpenSearch if necessary, and waits until it answers. Panics if either fails.
    pub fn start() -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let root = directory.path().to_owned();
        // `nobody` cannot enter root's cache. Hard links cost no space, but need the same file system.
        let (installed, prefix) = (install(), root.join("prefix"));
        assert!(
            copy("-al", &installed, &prefix) || copy("-a", &installed, &prefix),
            "cannot copy OpenSearch"
        );
        let home = prefix.join("libexec/opensearch");
        fs::create_dir_all(home.join("plugins")).expect("a directory for plugins");

        let [config, data, logs, scratch] = ["config", "data", "logs", "tmp"].map(|name| root.join(name));
        let is_root = fs::metadata(&root).expect("the directory's owner").uid() == 0;
        for path in [&root, &config, &data, &logs, &scratch] {
            fs::create_dir_all(path).expect("a directory");
            if is_root {
                chown(path, Some(NOBODY), Some(NOBODY)).expect("a change of owner");
            }
        }
        let read = |name: &str| fs::read_to_string(home.join("config").join(name)).expect("a default file");
        let options = read("jvm.options");
        // The default log of the garbage collector is inside the installation.
        let options: Vec<_> = options.lines().filter(|line| !line.contains("logs/")).collect();
        for (name, content) in [
            ("opensearch.yml", format!("{SETTINGS}path.data: {data:?}\npath.logs: {logs:?}\n")),
            ("jvm.options", options.join("\n")),
            ("log4j2.properties", read("log4j2.properties")),
        ] {
            fs::write(config.join(name), content).expect("a configuration file");
        }

        let output = File::create(root.join("output")).expect("a file for the output");
        let mut command = Command::new(home.join("bin/opensearch"));
        command
            .current_dir(&root)
            .env("OPENSEARCH_JAVA_HOME", prefix.join("lib/jvm"))
            .env("OPENSEARCH_PATH_CONF", &config)
            .env("OPENSEARCH_TMPDIR", &scratch)
            .env("OPENSEARCH_JAVA_OPTS", "-Xms512m -Xmx512m -XX:TieredStopAtLevel=1")
            .stdin(Stdio::null())
            .stderr(output.try_clone().expect("a second handle"))
            .stdout(output);
        if is_root {
            command.uid(NOBODY).gid(NOBODY);
        }
        let process = command.spawn().expect("OpenSearch starts");
        let mut node = Self { url: String::new(), process, _directory: directory };

        let started = Instant::now();
        loop {
            let output = fs::read_to_string(root.join("output")).unwrap_or_default();
            let ports = fs::read_to_string(logs.join("http.ports")).unwrap_or_default();
            // Requests fail until the node has recovered its state.
            if let Some(address) =
                ports.lines().next().filter(|_| output.contains("indices into cluster_state"))
            {
                node.url = format!("http://{address}");
                return node;
            }
            let is_running = matches!(node.process.try_wait(), Ok(None));
            assert!(is_running && started.elapsed() < START_TIMEOUT, "OpenSearch did not start:\n{output}");
            std::thread::sleep(Duration::from_millis(200));
        }
    }
}

impl Drop for OpenSearchNode {
    fn drop(&mut self) {
        let _may_have_exited = self.process.kill();
        let _status = self.process.wait();
    }
}

fn install() -> PathBuf {
    let mut scripts =
        Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().map(|path| path.join("deploy/opensearch.sh"));
    let script = scripts.find(|path| path.exists()).expect("deploy/opensearch.sh");
    let output = Command::new(script).stderr(Stdio::inherit()).output().expect("the script starts");
    assert!(output.status.success(), "deploy/opensearch.sh could not install OpenSearch");
    String::from_utf8_lossy(&output.stdout).trim().into()
}

fn copy(flags: &str, from: &Path, to: &Path) -> bool {
    let status = Command::new("cp").args([flags, "-T"]).args([from, to]).stderr(Stdio::null()).status();
    status.is_ok_and(|status| status.success())
}
