//! Starts six Holdfast hosts that each have all roles and one disk, and serve S3 over TLS.

use crate::{
    systems::{System, Tuning},
    tls::Certificate,
};
use holdfast_e2e::{
    free_address,
    harness::{Host, Result},
    hosts::{ALL_ROLES, length},
};
use std::path::Path;
use tempfile::TempDir;

const HOSTS: usize = 6;

pub fn start(bin: &Path, tuning: Tuning, dir: TempDir) -> Result<System> {
    let certificate = Certificate::create(dir.path())?;
    let s3: Vec<_> = (0..HOSTS).map(|_| free_address()).collect();
    let mut hosts: Vec<Host> = Vec::new();
    for (number, s3) in s3.iter().enumerate() {
        let mut host = Host::new(&bin.join("holdfast"), dir.path(), &format!("host-{number}"));
        let settings = format!(
            "{}s3 = '{s3}'\nmetrics = '127.0.0.1:0'\ntls_cert = '{}'\ntls_key = '{}'",
            host.membership(ALL_ROLES, "local/rack", &free_address()),
            certificate.dir.join(Certificate::CHAIN_FILE).display(),
            certificate.dir.join(Certificate::KEY_FILE).display(),
        );
        host.configure(&settings, &host.dir, 1)?;
        host.set_environment(tuning.environment());
        match hosts.first() {
            None => host.init_cluster()?,
            Some(first) => host.join(first, ALL_ROLES)?,
        }
        host.wait_for_status("a new voter", |status| length(&status["voters"]) > number)?;
        hosts.push(host);
    }
    hosts[0].create_pool(HOSTS as u64, &["--profile", "4+2", "--domain", "node"])?;
    hosts.iter_mut().try_for_each(Host::wait_until_ready)?;

    let root_key = hosts[0].root_key()?;
    let mut system = System::new(s3, hosts.into_iter().filter_map(Host::into_process).collect(), dir);
    (system.endpoint.access_key, system.endpoint.secret_key) = root_key;
    system.endpoint.tls = Some(certificate.client);
    Ok(system)
}
