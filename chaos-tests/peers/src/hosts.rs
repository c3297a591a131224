//! Starts six Holdfast hosts that each have all roles and one disk, and serve S3 over TLS.

use crate::{
    process::{self, Daemon},
    systems::{POLL_INTERVAL, System, Tuning},
    tls::Certificate,
};
use holdfast_e2e::{
    free_address,
    hosts::{Operator, length},
};
use serde_json::Value;
use std::{fs, io, path::Path, process::Command};
use tempfile::TempDir;

const HOSTS: usize = 6;

pub fn start(bin: &Path, tuning: Tuning, dir: TempDir) -> io::Result<System> {
    let root = dir.path();
    let certificate = Certificate::create(root)?;
    let listen: Vec<_> = (0..HOSTS).map(|_| free_address()).collect();
    let s3: Vec<_> = (0..HOSTS).map(|_| free_address()).collect();
    let config = |host: usize| root.join(format!("host-{host}.toml"));
    for (host, (listen, s3)) in listen.iter().zip(&s3).enumerate() {
        let name = format!("host-{host}");
        fs::create_dir(root.join(&name))?;
        fs::write(config(host), config_text(root, &name, listen, s3, &certificate))?;
    }
    let operator = |arguments: &[&str]| {
        let mut command = Command::new(bin.join("holdfast"));
        command.arg("--operator").arg(root.join("operator")).args(arguments);
        command
    };
    let spawn = |host: usize, arguments: &[&str]| {
        let mut command = Command::new(bin.join("holdfast"));
        command.args(["server", "--config"]).arg(config(host)).args(arguments);
        tuning.apply(&mut command);
        Daemon::spawn(&mut command, root.join(format!("host-{host}.log")))
    };
    // The status command fails while the cluster is unhealthy, but still prints the status.
    let have_joined = |count: usize| {
        let stdout = operator(&["status", "--json"]).output().map(|output| output.stdout).unwrap_or_default();
        let status: Value = serde_json::from_slice(&stdout).unwrap_or_default();
        length(&status["devices"]) == count && length(&status["voters"]) == count
    };

    let printed = process::output(operator(&["cluster", "init", "--config"]).arg(config(0)))?;
    let keys = Operator::new(root.join("operator"), &printed);
    let mut daemons = vec![spawn(0, &[])?];
    process::wait_until("the first host", POLL_INTERVAL, &mut daemons, || have_joined(1))?;
    for host in 1..HOSTS {
        let token = process::output(&mut operator(&[
            "cluster",
            "token",
            "create",
            "--role",
            "meta,storage,gateway",
        ]))?;
        daemons.push(spawn(host, &["--join", &listen[0], "--token", token.trim()])?);
        process::wait_until("a host to join", POLL_INTERVAL, &mut daemons, || have_joined(host + 1))?;
    }
    process::output(&mut operator(&["pool", "create", "--profile", "4+2", "--domain", "node"]))?;
    daemons.iter_mut().try_for_each(Daemon::wait_until_ready)?;

    let mut system = System::new(s3, daemons, dir);
    system.endpoint.access_key = keys.access_key;
    system.endpoint.secret_key = keys.secret_key;
    system.endpoint.tls = Some(certificate.client);
    Ok(system)
}

fn config_text(root: &Path, name: &str, listen: &str, s3: &str, certificate: &Certificate) -> String {
    // A JSON string is also a TOML string.
    let quoted = |dir: &Path, file: &str| Value::from(dir.join(file).display().to_string());
    format!(
        r#"name = "{name}"
roles = ["meta", "storage", "gateway"]
place = "local/rack/{name}"
data = {data}
listen = "{listen}"
s3 = "{s3}"
metrics = "127.0.0.1:0"
tls_cert = {chain}
tls_key = {key}

[[device]]
dir = {disk}
"#,
        data = quoted(&root.join(name), "data"),
        disk = quoted(&root.join(name), "disk"),
        chain = quoted(&certificate.dir, Certificate::CHAIN_FILE),
        key = quoted(&certificate.dir, Certificate::KEY_FILE),
    )
}
