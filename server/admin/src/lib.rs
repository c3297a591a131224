//! Administration of a cluster: the [`Admin`] service, its HTTP API, and the client of the command line.
//!
//! The service makes every decision and fails with an [`AdminError`]. [`http`] authenticates, records requests in the audit log
//! and translates. [`client`] reaches those routes through the admin socket, over HTTPS or with the operator identity.

pub mod access;
pub mod apply;
pub mod audit;
pub mod audit_export;
pub mod backup;
pub mod buckets;
pub mod client;
pub mod contents;
pub mod delivery;
mod durability;
pub mod erasure;
mod error;
pub mod events;
pub mod file_log;
pub mod groups;
pub mod guests;
pub mod hand_over;
pub mod health;
pub mod history;
pub mod hosts;
pub mod http;
pub mod import;
pub mod inspect;
mod key_use;
pub mod kms;
mod leaving;
pub mod limits;
pub mod links;
pub mod mail;
pub mod minio;
pub mod object_requests;
pub mod objects;
mod orders;
pub mod overview;
pub mod partitions;
pub mod people;
pub mod pools;
pub mod protection;
pub mod purging;
pub mod quotas;
pub mod recorder;
pub mod remotes;
pub mod search;
pub mod settings;
pub mod shares;
pub mod sign_on;
pub mod target_checks;
pub mod team_spaces;
pub mod teams;
pub mod tokens;
pub mod users;
mod view;

pub use error::{AdminError, Code, ErrorKind};

use holdfast_gateway_backup::restore::Browser;
use holdfast_gateway_server::LocalS3;
use holdfast_meta_raft_machine::{
    ask::Topology,
    command::{Command, Request},
};
use holdfast_meta_raft_server::{Meta, MetaHandle, RemoteMeta, Survey};
use holdfast_net::Tls;
use holdfast_server_config::host_identity::HostIdentity;
use std::{
    path::PathBuf,
    sync::{Arc, OnceLock},
};

/// The admin service. It runs on each metadata member, and in a command that has the operator identity. Cheap to clone.
#[derive(Clone)]
pub struct Admin {
    meta: RemoteMeta,
    tls: Tls,
    cluster: String,
    /// The members' addresses in the identity file.
    seeds: Arc<[String]>,
    /// The metadata member in this process.
    member: Option<MetaHandle>,
    /// The data directory of that member.
    data_dir: Option<PathBuf>,
    backup_browser: Option<Browser>,
    /// Set on a member once the cluster has a pool.
    s3: Arc<OnceLock<LocalS3>>,
    /// The caller has the operator identity or a member's data directory, and not only a token or a console role.
    has_local_access: bool,
    /// The credential that a long change checks again before each step.
    caller: Option<tokens::CallerCredential>,
    connections: inspect::Connections,
}

impl Admin {
    /// The service for `identity`, whose connections use `tls`.
    pub fn new(meta: RemoteMeta, identity: &HostIdentity, tls: Tls) -> Self {
        Self {
            meta,
            tls,
            cluster: identity.cluster.clone(),
            seeds: identity.members.as_slice().into(),
            member: None,
            data_dir: None,
            backup_browser: None,
            s3: Arc::default(),
            has_local_access: false,
            caller: None,
            connections: Arc::default(),
        }
    }

    /// Adds what only a metadata member can do: checking admin tokens, and bucket settings.
    #[must_use]
    pub fn on_member(self, member: MetaHandle, s3: Arc<OnceLock<LocalS3>>) -> Self {
        Self { member: Some(member), s3, ..self }
    }

    /// Names the member's data directory, which must not hold the backup, and the recovery points that are open in it.
    #[must_use]
    pub fn with_data_dir(self, dir: PathBuf, browser: Browser) -> Self {
        Self { data_dir: Some(dir), backup_browser: Some(browser), ..self }
    }

    /// Makes `apply` and imports stop when `caller` is revoked.
    #[must_use]
    pub fn acting_for(self, caller: Option<tokens::CallerCredential>) -> Self {
        Self { caller, ..self }
    }

    fn with_local_access(self) -> Self {
        Self { has_local_access: true, ..self }
    }

    fn metadata(&self) -> Meta {
        Meta::Remote(self.meta.clone())
    }

    /// Reads the current topology, for the operations on devices, hosts, pools and jobs.
    ///
    /// # Errors
    /// If the metadata cannot be reached.
    pub async fn look(&self) -> Result<Cluster, AdminError> {
        Cluster::look(self.meta.clone(), self.cluster.clone()).await
    }
}

/// A cluster, as it was when it was looked at.
pub struct Cluster {
    pub meta: RemoteMeta,
    /// What it calls itself.
    pub name: String,
    /// With the placement groups of all partitions.
    pub topology: Topology,
    pub partitions: Survey,
}

impl Cluster {
    /// Looks at the cluster.
    ///
    /// # Errors
    /// Where its metadata cannot be reached.
    pub async fn look(meta: RemoteMeta, name: String) -> Result<Self, AdminError> {
        let mut topology = Topology::clone(&*meta.refresh().await?);
        let partitions = Meta::Remote(meta.clone()).survey(&mut topology).await?;
        Ok(Self { meta, name, topology, partitions })
    }

    fn metadata(&self) -> Meta {
        Meta::Remote(self.meta.clone())
    }

    async fn order(&self, command: Command) -> Result<(), AdminError> {
        submit(&self.metadata(), command).await
    }
}

/// Submits one command to the metadata.
///
/// # Errors
/// If the metadata service fails or rejects the command.
pub async fn submit(meta: &Meta, command: Command) -> Result<(), AdminError> {
    submit_all(meta, vec![Request::idempotent(command)]).await
}

/// Submits requests to the metadata in order.
///
/// # Errors
/// If the metadata service fails, or with the first rejection.
pub async fn submit_all(meta: &Meta, requests: Vec<Request>) -> Result<(), AdminError> {
    for outcome in meta.submit(requests).await? {
        outcome.accepted()?;
    }
    Ok(())
}
