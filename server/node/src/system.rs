//! What the host and the commands share: the error type, the data directory's lock, and signals.

use holdfast_client_link::LinkError;
use holdfast_gateway_pipeline::EngineError;
use holdfast_kv::durable::{self, DirLock};
use holdfast_meta_raft_server::MetaError;
use holdfast_server_admin::AdminError;
use holdfast_server_config::identity::IdentityError;
use holdfast_storage_node_server::DeviceError;
use std::{io, path::Path};
use thiserror::Error;
use tokio::signal::unix::{SignalKind, signal};

/// Why the system does not run.
#[derive(Debug, Error)]
pub enum SystemError {
    #[error("{0}: {1}")]
    Io(String, #[source] io::Error),
    #[error("{0} is not the data directory of a server: pass the right one with --data")]
    NoSystem(String),
    #[error("{0} is in use by another process")]
    InUse(String),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error(transparent)]
    Meta(#[from] MetaError),
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Metrics(#[from] prometheus::Error),
    #[error("the erasure coding profile does not fit the available devices: {0}")]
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
    #[error("cannot set up event notifications: {0}")]
    Webhooks(#[from] holdfast_gateway_workers::notify::ClientError),
    #[error("cannot load the TLS certificate for S3: {0}")]
    DoorTls(#[from] holdfast_gateway_server::TlsError),
    #[error("cannot start automatic HTTPS: {0}")]
    Acme(#[from] holdfast_gateway_acme::KeyError),
    #[error("cannot start the sync service: {0}")]
    Sync(#[from] LinkError),
    #[error(transparent)]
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

pub fn io_at(path: impl AsRef<std::path::Path>) -> impl FnOnce(io::Error) -> SystemError {
    move |error| SystemError::Io(path.as_ref().display().to_string(), error)
}

/// Takes a data directory for this process, and makes it where it is not there.
///
/// # Errors
/// Where another process has it.
pub fn lock(data: &Path) -> Result<DirLock, SystemError> {
    holdfast_server_config::minio::refuse_data([data]).map_err(SystemError::Cluster)?;
    let explain = |error: io::Error| match error.kind() == io::ErrorKind::PermissionDenied {
        true => SystemError::Cluster(format!(
            "{}: {error}. Make it writable for the server's user, which is 10001 in the container image",
            data.display()
        )),
        false => io_at(data)(error),
    };
    durable::create_dir(data).map_err(explain)?;
    let lock = DirLock::acquire(data).map_err(explain)?;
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
    SystemError::Io("an internal task failed".to_owned(), io::Error::other(error))
}

/// Ends when the process is told to stop. Signals are received from the call on, not from the first wait: whoever reads
/// "ready" may stop the process at once.
pub fn told_to_stop() -> impl Future<Output = ()> {
    let signals = (signal(SignalKind::terminate()), signal(SignalKind::interrupt()));
    async move {
        let (Ok(mut terminate), Ok(mut interrupt)) = signals else {
            tracing::error!("cannot install signal handlers: stopping");
            return;
        };
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    }
}
