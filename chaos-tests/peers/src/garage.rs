//! Starts Garage: one process that stores one copy, with fsync for data and metadata.

use crate::{
    process::{self, Daemon},
    systems::{POLL_INTERVAL, System},
};
use std::{fs, io, path::Path, process::Command};
use tempfile::TempDir;

const S3_ADDRESS: &str = "127.0.0.1:7020";
const RPC_ADDRESS: &str = "127.0.0.1:7021";

pub fn start(bin: &Path, dir: TempDir) -> io::Result<System> {
    let (root, config) = (dir.path().display(), dir.path().join("garage.toml"));
    // Garage takes only keys of these forms. They never leave the sandbox's network.
    let (access_key, secret) = (format!("GK{}", "1".repeat(24)), "2".repeat(64));
    let settings = format!(
        "metadata_dir = '{root}/meta'\ndata_dir = '{root}/data'\nreplication_factor = 1\n\
         metadata_fsync = true\ndata_fsync = true\n\
         rpc_bind_addr = '{RPC_ADDRESS}'\nrpc_public_addr = '{RPC_ADDRESS}'\nrpc_secret = '{secret}'\n\
         [s3_api]\ns3_region = 'us-east-1'\napi_bind_addr = '{S3_ADDRESS}'\n"
    );
    fs::write(&config, settings)?;
    let garage = |arguments: &[&str]| {
        let mut command = Command::new(bin.join("garage"));
        command.arg("--config").arg(&config).args(arguments).env("RUST_LOG", "warn");
        command
    };
    let mut daemons = vec![Daemon::spawn(&mut garage(&["server"]), dir.path().join("garage.log"))?];
    let run = |arguments: &[&str]| process::output(&mut garage(arguments));
    process::wait_until("Garage", POLL_INTERVAL, &mut daemons, || run(&["status"]).is_ok())?;
    let node = run(&["node", "id", "--quiet"])?;
    run(&["layout", "assign", "--zone", "z", "--capacity", "100G", node.get(..16).unwrap_or_default()])?;
    run(&["layout", "apply", "--version", "1"])?;
    run(&["key", "import", "--yes", &access_key, &secret])?;
    run(&["key", "allow", "--create-bucket", &access_key])?;
    let mut system = System::new(vec![S3_ADDRESS.to_owned()], daemons, dir);
    (system.endpoint.access_key, system.endpoint.secret_key) = (access_key, secret);
    Ok(system)
}
