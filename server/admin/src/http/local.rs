//! The admin API of a system in one process, or of a member of the metadata: a socket in its data directory, which is for whoever may read that.

use super::{audit, audit_export, events, groups, kms, people, remotes, sign_on, users};
use axum::{Extension, Router, middleware};
use holdfast_meta_raft_server::Meta;
use hyper::server::conn::http1;
use hyper_util::{rt::TokioIo, service::TowerToHyperService};
use std::{
    fs::{File, Permissions},
    io,
    os::{
        fd::AsRawFd,
        unix::fs::{MetadataExt, PermissionsExt},
    },
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::net::{UnixListener, UnixStream};
use utoipa_axum::router::OpenApiRouter;

const NAME: &str = "admin.sock";

/// The routes that need only the metadata.
pub(super) fn routes() -> OpenApiRouter<Meta> {
    users::routes()
        .merge(people::routes())
        .merge(groups::routes())
        .merge(sign_on::routes())
        .merge(kms::routes())
        .merge(events::routes())
        .merge(remotes::routes())
        .merge(audit::routes())
        .merge(audit_export::routes())
}

pub fn router(meta: Meta) -> Router {
    routes()
        .split_for_parts()
        .0
        .layer(middleware::from_fn_with_state(meta.clone(), audit::layer))
        .with_state(meta)
}

/// Whether a directory is that of a system which this user has started: nobody else's is given a password unasked.
pub fn is_ours(data: &Path) -> bool {
    data.join(NAME).symlink_metadata().is_ok_and(|socket| socket.uid() == rustix::process::geteuid().as_raw())
}

/// A socket's path through an open directory: sockets have short names only.
fn path_through(dir: &File) -> PathBuf {
    Path::new("/proc/self/fd").join(dir.as_raw_fd().to_string()).join(NAME)
}

/// Makes the socket. One that another process left is replaced: the data directory is locked.
///
/// # Errors
/// Where it cannot be made.
pub fn bind(data: &Path) -> io::Result<UnixListener> {
    let dir = File::open(data)?;
    match std::fs::remove_file(data.join(NAME)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(()) | Err(_) => {}
    }
    let listener = UnixListener::bind(path_through(&dir))?;
    std::fs::set_permissions(data.join(NAME), Permissions::from_mode(0o600))?;
    Ok(listener)
}

/// Reaches the system that has a data directory.
///
/// # Errors
/// Where none runs there.
pub async fn connect(data: &Path) -> io::Result<UnixStream> {
    let dir = File::open(data)?;
    UnixStream::connect(path_through(&dir)).await
}

/// How long it waits for descriptors to come free before it looks again.
const PAUSE: Duration = Duration::from_millis(100);

/// Serves until the future is dropped.
pub async fn serve(listener: UnixListener, router: Router) {
    loop {
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                tracing::warn!(%error, "a connection to the admin socket could not be taken");
                tokio::time::sleep(PAUSE).await;
                continue;
            }
        };
        let actor =
            stream.peer_cred().map_or_else(|_| "uid".to_owned(), |peer| format!("uid:{}", peer.uid()));
        let origin = audit::Origin { actor, source: NAME.to_owned() };
        let service = TowerToHyperService::new(router.clone().layer(Extension(origin)));
        tokio::spawn(async move {
            if let Err(error) = http1::Builder::new().serve_connection(TokioIo::new(stream), service).await {
                tracing::debug!(%error, "a connection to the admin socket ended");
            }
        });
    }
}
