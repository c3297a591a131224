//! Shows and breaks the locks of WebDAV clients.

use super::{
    error::ApiResult,
    extract::{Query, User},
    model::AtPath,
};
use crate::app::App;
use axum::http::StatusCode;
use holdfast_gateway_files::Locks;
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(break_lock))
}

/// A program has the file open, and changes to it are refused.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct FileLock {
    user: String,
    /// When the lock ends, unless the program extends it.
    until_ms: u64,
}

impl FileLock {
    /// The lock on a path, or on a folder that contains it.
    pub fn on(locks: &Locks, path: &str) -> Option<Self> {
        locks.holder(path.as_bytes()).map(|lock| Self { user: lock.user.clone(), until_ms: lock.until_ms })
    }

    /// The lock on an entry of a folder.
    pub fn in_folder(locks: &Locks, folder: &str, name: &str) -> Option<Self> {
        if folder.is_empty() { Self::on(locks, name) } else { Self::on(locks, &format!("{folder}/{name}")) }
    }
}

/// Break the lock on a file or folder
///
/// The owner of the space can break any lock, and other users their own.
#[utoipa::path(delete, path = "/locks", params(AtPath), responses((status = 204)))]
async fn break_lock(user: User, Query(at): Query<AtPath>) -> ApiResult<StatusCode> {
    user.open(&at.space).await?.break_locks(at.path.as_bytes()).await?;
    Ok(StatusCode::NO_CONTENT)
}
