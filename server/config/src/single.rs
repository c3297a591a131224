//! The settings of a single host as those of a cluster host.

use super::{Config, host::HostConfig, local, local_port};
use holdfast_core::roles::Role;
use std::net::SocketAddr;

/// How other hosts and programs reach a single host. Without these, only its own operator commands do.
#[derive(Debug, Clone, Default)]
pub struct ClusterPorts {
    pub listen: Option<SocketAddr>,
    pub advertise: Option<String>,
    pub admin: Option<SocketAddr>,
}

impl Config {
    /// A host named `local` with all roles.
    pub fn host(&self) -> HostConfig {
        let listen = self.cluster.listen.unwrap_or(local_port(0));
        HostConfig {
            data: self.data.clone(),
            name: "local".to_owned(),
            roles: [Role::Meta, Role::Storage, Role::Gateway].into_iter().collect(),
            place: local(),
            listen,
            advertise: self.cluster.advertise.clone().unwrap_or_else(|| listen.to_string()),
            s3: self.s3,
            door: self.door.clone(),
            metrics: self.metrics,
            admin: self.cluster.admin,
            sync: Some(self.sync),
            web: self.web,
            devices: self.devices.iter().map(|device| device.dir.clone()).collect(),
            gc_grace: self.gc_grace,
            scrub_period: self.scrub_period,
            lifecycle_day: self.lifecycle_day,
            out_after: super::host::OUT_AFTER,
            transport: "tcp".to_owned(),
            members: Vec::new(),
            resources: self.resources.clone(),
            formation: None,
            vault: self.vault.clone(),
            search: self.search.clone(),
            apply: self.apply.clone(),
            from_environment: self.from_environment,
        }
    }
}
