//! The admin API of a system in one process, or of a member of the metadata: a socket in its data directory, which is for whoever may read that.

use super::{Answer, problem, recording};
use crate::{
    Admin,
    audit::Origin,
    tokens::{AdminTokenInfo, AdminTokenSecret, KeyCopy, NewAdminToken, NewKeyring},
};
use axum::{
    Extension, Json, Router,
    extract::{self, State},
    middleware,
    routing::{delete, get, put},
};
use holdfast_server_health::model::Said;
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

const NAME: &str = "admin.sock";

/// The API for the socket and for the operator identity. It also has the routes that admin tokens and the console must not
/// reach: with them, a caller could keep access after its own has expired.
pub fn router(admin: Admin) -> Router {
    let admin = admin.with_local_access();
    Router::from(super::routes())
        .route("/v1/admin-tokens", get(admin_tokens).post(create_admin_token))
        .route("/v1/admin-tokens/{id}", delete(revoke_admin_token))
        .route("/v1/keyring", put(set_keyring))
        .route("/v1/keyring/check", axum::routing::post(check_recovery_key))
        .layer(middleware::from_fn_with_state(admin.metadata(), recording::layer))
        .layer(middleware::map_response(problem::ensure))
        .with_state(admin)
}

async fn admin_tokens(State(admin): State<Admin>) -> Answer<Vec<AdminTokenInfo>> {
    admin.admin_tokens().await.map(Json)
}

async fn create_admin_token(
    State(admin): State<Admin>,
    Json(new): Json<NewAdminToken>,
) -> Answer<AdminTokenSecret> {
    admin.create_admin_token(new).await.map(Json)
}

async fn revoke_admin_token(
    State(admin): State<Admin>,
    extract::Path(id): extract::Path<String>,
) -> Answer<Said> {
    Ok(Json(Said { message: admin.revoke_admin_token(&id).await? }))
}

async fn set_keyring(State(admin): State<Admin>, Json(new): Json<NewKeyring>) -> Answer<()> {
    admin.set_keyring(new).await.map(Json)
}

async fn check_recovery_key(State(admin): State<Admin>, Json(copy): Json<KeyCopy>) -> Answer<Said> {
    Ok(Json(Said { message: admin.check_recovery_key(copy).await? }))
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
                tracing::warn!(%error, "cannot accept a connection to the admin socket");
                tokio::time::sleep(PAUSE).await;
                continue;
            }
        };
        let actor =
            stream.peer_cred().map_or_else(|_| "uid".to_owned(), |peer| format!("uid:{}", peer.uid()));
        let origin = Origin { actor, source: NAME.to_owned() };
        let service = TowerToHyperService::new(router.clone().layer(Extension(origin)));
        tokio::spawn(async move {
            if let Err(error) = http1::Builder::new().serve_connection(TokioIo::new(stream), service).await {
                tracing::debug!(%error, "admin socket connection failed");
            }
        });
    }
}
