//! What all commands of the binary share: the error type, the data directory's lock, and signals.

use holdfast_client_link::LinkError;
use holdfast_core::ids::{DeviceId, PgId, PoolId};
use holdfast_gateway_pipeline::EngineError;
use holdfast_kv::durable::{self, DirLock};
use holdfast_meta_raft_machine::{
    command::{Command, Request},
    records::{Device as DeviceRecord, PgSpec, Pool},
};
use holdfast_meta_raft_planner::{first_table, lint};
use holdfast_meta_raft_server::{Meta, MetaError};
use holdfast_server_config::identity::IdentityError;
use holdfast_storage_node_server::DeviceError;
use std::{collections::BTreeMap, io, path::Path};
use thiserror::Error;
use tokio::signal::unix::{SignalKind, signal};

/// Why the system does not run.
#[derive(Debug, Error)]
pub enum SystemError {
    #[error("{0}: {1}")]
    Io(String, #[source] io::Error),
    #[error("{0} holds no system: name its data directory with --data")]
    NoSystem(String),
    #[error("{0} is in use by another process")]
    InUse(String),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Meta(#[from] MetaError),
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Metrics(#[from] prometheus::Error),
    #[error("the devices cannot carry the profile: {0}")]
    Plan(String),
    #[error("{0}")]
    Cluster(String),
    /// The command has printed its result, and ends with this exit code.
    #[error("exit code {0}")]
    Exit(u8),
    #[error(transparent)]
    HostIdentity(#[from] holdfast_server_config::host_identity::IdentityError),
    #[error(transparent)]
    Tls(#[from] holdfast_net::TlsError),
    #[error("webhooks: {0}")]
    Webhooks(#[from] holdfast_gateway_workers::notify::ClientError),
    #[error("TLS of S3: {0}")]
    DoorTls(#[from] holdfast_gateway_server::TlsError),
    #[error("the sync door: {0}")]
    Sync(#[from] LinkError),
    #[error("the sync door: {0}")]
    SyncIdentity(#[from] holdfast_gateway_identity::IdentityError),
    #[error(transparent)]
    Device(#[from] DeviceError),
}

/// An answer to an operator that is no.
///
/// # Errors
/// Always.
pub fn refuse<T>(text: impl Into<String>) -> Result<T, SystemError> {
    Err(SystemError::Cluster(text.into()))
}

/// Submits one command to the metadata.
///
/// # Errors
/// If the metadata service fails or rejects the command.
pub async fn submit(meta: &Meta, command: Command) -> Result<(), SystemError> {
    let outcome = meta.request(Request::idempotent(command)).await?;
    outcome.accepted().map(drop).map_err(|rejection| SystemError::Cluster(rejection.to_string()))
}

pub fn io_at(path: impl AsRef<std::path::Path>) -> impl FnOnce(io::Error) -> SystemError {
    move |error| SystemError::Io(path.as_ref().display().to_string(), error)
}

/// Takes a data directory for this process, and makes it where it is not there.
///
/// # Errors
/// Where another process has it.
pub fn lock(data: &Path) -> Result<DirLock, SystemError> {
    durable::create_dir(data).map_err(io_at(data))?;
    let lock = DirLock::acquire(data).map_err(io_at(data))?;
    lock.ok_or_else(|| SystemError::InUse(data.display().to_string()))
}

pub fn flatten<E: Into<SystemError>>(
    result: Result<Result<(), E>, tokio::task::JoinError>,
) -> Result<(), SystemError> {
    match result {
        Ok(result) => result.map_err(Into::into),
        Err(error) => Err(panicked(error)),
    }
}

pub fn panicked(error: tokio::task::JoinError) -> SystemError {
    SystemError::Io("a task panicked".to_owned(), io::Error::other(error))
}

/// Ends when the process is told to stop. Signals are received from the call on, not from the first wait: whoever reads
/// "ready" may stop the process at once.
pub fn told_to_stop() -> impl Future<Output = ()> {
    let signals = (signal(SignalKind::terminate()), signal(SignalKind::interrupt()));
    async move {
        let (Ok(mut terminate), Ok(mut interrupt)) = signals else {
            tracing::error!("signals cannot be received: stopping");
            return;
        };
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    }
}

/// The placement groups of a new pool, held against the rules.
///
/// # Errors
/// Where the devices cannot carry it.
pub fn groups_of(
    id: PoolId,
    pool: &Pool,
    devices: &BTreeMap<DeviceId, DeviceRecord>,
) -> Result<Vec<(PgId, PgSpec)>, SystemError> {
    let Pool { profile, pg_count, domain } = *pool;
    let table = first_table(profile, domain, devices, pg_count);
    let table = table.map_err(|error| SystemError::Plan(error.to_string()))?;
    let breaches = lint(profile, domain, devices, &table);
    if !breaches.is_empty() {
        return Err(SystemError::Plan(breaches.join("; ")));
    }
    Ok(table.into_iter().map(|(pg, record)| (id.group(pg.0), record.spec())).collect())
}
