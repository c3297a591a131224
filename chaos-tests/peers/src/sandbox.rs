//! Runs the benchmark in its own network and PID namespaces.
//!
//! The network namespace has only the loopback interface, so no peer can reach another machine and no port is taken.
//! The kernel kills every process of the PID namespace when the benchmark ends, however it ends.

use crate::systems::SEAWEED_SOCKETS;
use std::{
    env, io,
    os::unix::{fs::MetadataExt, process::CommandExt},
    process::{Command, ExitCode, Stdio},
};

/// A second address of the loopback interface in the sandbox. A MinIO cluster refuses 127.0.0.1 in a container.
pub const LOOPBACK_ALIAS: &str = "10.77.0.1";

/// Process 1 of the sandbox. It does not `exec`, because it has to reap the cluster's orphaned processes.
const INIT: &str =
    r#"PATH=$PATH:/usr/sbin:/sbin; ip link set lo up && ip addr add "$0/32" dev lo && "$@"; exit $?"#;

/// Runs this program again in the sandbox, with the same arguments and a new temporary directory.
pub fn run_self() -> io::Result<ExitCode> {
    let mut unshare = vec!["--net", "--pid", "--fork", "--kill-child", "--mount-proc"];
    if std::fs::metadata("/proc/self")?.uid() != 0 {
        unshare.push("--map-root-user");
    }
    crate::process::output(Command::new("unshare").args(&unshare).arg("true")).map_err(|error| {
        io::Error::other(format!("cannot create namespaces; run as root or allow user namespaces: {error}"))
    })?;
    let scratch = tempfile::Builder::new().prefix("holdfast-bench-peers.").tempdir()?;
    // The outer shell removes the temporary files, because it outlives this process if that is killed.
    let run_then_clean_up = format!(r#""$@"; status=$?; rm -rf -- "$0" {SEAWEED_SOCKETS}; exit $status"#);
    let mut command = Command::new("sh");
    command.args(["-c", &run_then_clean_up]).arg(scratch.path());
    command.arg("unshare").args(unshare).args(["sh", "-c", INIT, LOOPBACK_ALIAS]);
    command.arg(env::current_exe()?).args(env::args_os().skip(1)).arg("--sandbox").arg(scratch.path());
    // The sandbox has no route to a proxy, and programs bypass one only for 127.0.0.1.
    for name in ["http_proxy", "https_proxy", "all_proxy"] {
        command.env_remove(name).env_remove(name.to_uppercase());
    }
    // In its own process group, the shell does not get Ctrl-C. The sandbox sees its stdin close instead.
    let mut child = command.process_group(0).stdin(Stdio::piped()).spawn()?;
    let _keep_open = child.stdin.take();
    Ok(if child.wait()?.success() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Whether this is the machine's root user. Root of a user namespace, as in the sandbox, cannot use loop devices.
pub fn is_root() -> bool {
    let is_mapped = |map: String| !map.split_whitespace().eq(["0", "0", "4294967295"]);
    std::fs::metadata("/proc/self").is_ok_and(|process| process.uid() == 0)
        && !std::fs::read_to_string("/proc/self/uid_map").is_ok_and(is_mapped)
}

/// Ends this process, and with it the sandbox, when the process that called [`run_self`] ends.
pub fn exit_with_parent() {
    std::thread::spawn(|| {
        let _closed = io::copy(&mut io::stdin(), &mut io::sink());
        std::process::exit(1);
    });
}
