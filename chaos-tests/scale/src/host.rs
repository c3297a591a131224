//! The hosts of a run, and load for them. Configurations use relative paths, so a copy of their directory runs as it is.

pub use holdfast_e2e::harness::{
    Host,
    process::{WAIT_MAX as SETUP_TIMEOUT, pause},
};

use crate::{Result, scenario::Run};
use holdfast_e2e::{client, free_address};
use std::path::Path;

/// Fixed, so that results do not depend on the machine's memory. Without a read cache, every GET reads a disk.
const MEMORY_SETTINGS: [(&str, &str); 4] = [
    ("HOLDFAST_UPLOAD_MEMORY", "256MiB"),
    ("HOLDFAST_DOWNLOAD_MEMORY", "256MiB"),
    ("HOLDFAST_METADATA_CACHE", "256MiB"),
    ("HOLDFAST_READ_CACHE", "0"),
];

/// The audit and the archive log their ends at the debug level.
const LOG_LEVELS: &str =
    "info,holdfast_meta_raft_server::collector=debug,holdfast_storage_node_maintenance::archive=debug";

impl Run {
    /// Writes the configuration of a new host. `roles` are separated by commas.
    pub fn create_host(&self, name: &str, roles: &str, disks: u64, settings: &str) -> Result<Host> {
        let host = self.host(name);
        let ports = if roles.contains("gateway") { &["metrics", "s3", "sync"][..] } else { &["metrics"] };
        let ports: String = ports.iter().map(|key| format!("{key} = '{}'\n", free_address())).collect();
        let membership = host.membership(roles, "z/r", &free_address());
        host.configure(&format!("{membership}{ports}{settings}"), Path::new(""), disks as usize)?;
        Ok(host)
    }

    /// A stopped host that was created earlier.
    pub fn host(&self, name: &str) -> Host {
        let mut host = Host::new(&self.binary, &self.dir, name);
        host.set_environment(MEMORY_SETTINGS);
        host.set_environment([("HOLDFAST_LOG", LOG_LEVELS)]);
        host
    }
}

/// Sends a request on a kept connection. Any status but 200 is an error.
pub fn request(
    connection: &mut client::Connection,
    method: &str,
    path: &str,
    query: &[(&str, &str)],
    body: &[u8],
) -> Result<client::Response> {
    match connection.request(method, path, query, body)? {
        response if response.status == 200 => Ok(response),
        response => Err(format!("{method} {path} returned {}: {}", response.status, response.text()).into()),
    }
}

/// Runs `work` on `count` threads, each with its number, and returns the first error.
pub fn parallel(count: u64, work: impl Fn(u64) -> Result + Sync) -> Result {
    holdfast_e2e::harness::process::parallel(0..count, work).map(drop)
}
