//! Lists, creates and removes spaces.

use super::{
    error::ApiResult,
    extract::{Json, Query, User},
    model::{EntryKind, InSpace},
    sharing::Role,
};
use crate::app::App;
use axum::http::StatusCode;
use holdfast_gateway_files::{self as files, SpaceOverview};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(list_spaces, create_space, remove_space))
}

/// A space of the user's own, or a folder or file that is shared with the user.
#[derive(Serialize, ToSchema)]
struct Space {
    /// The `space` parameter of other routes.
    id: String,
    name: String,
    owner: String,
    role: Role,
    /// The root of a shared file's space holds only that file.
    kind: EntryKind,
    /// It belongs to somebody else.
    shared: bool,
    /// 0 for a shared folder, like `files`.
    bytes: u64,
    files: u64,
    /// The space's own quota. Versions, the trash and unfinished uploads count towards it.
    quota_bytes: Option<u64>,
    quota_files: Option<u64>,
}

impl From<SpaceOverview> for Space {
    fn from(SpaceOverview { id, name, owner, role, is_file, bytes, files, quota }: SpaceOverview) -> Self {
        let kind = if is_file { EntryKind::File } else { EntryKind::Folder };
        let (shared, quota_bytes, quota_files) = (role != files::Role::Owner, quota.bytes, quota.objects);
        Self { id, name, owner, role: role.into(), kind, shared, bytes, files, quota_bytes, quota_files }
    }
}

/// List the user's spaces, and what is shared with the user
#[utoipa::path(get, path = "/spaces", responses((status = 200, body = [Space])))]
async fn list_spaces(user: User) -> ApiResult<Json<Vec<Space>>> {
    Ok(Json(user.files.space_overview(&user.caller).await?.into_iter().map(Space::from).collect()))
}

#[derive(Deserialize, ToSchema)]
struct NewSpace {
    /// 3 to 63 lower-case letters, digits, hyphens and dots. All users share one set of names.
    name: String,
}

/// Create a space
#[utoipa::path(post, path = "/spaces", request_body = NewSpace, responses((status = 200, body = Space)))]
async fn create_space(user: User, Json(NewSpace { name }): Json<NewSpace>) -> ApiResult<Json<Space>> {
    user.files.create_space(&user.caller, files::NewSpace::named(name.clone())).await?;
    let (id, owner, kind) = (name.clone(), user.caller.user, EntryKind::Folder);
    let (role, quota_bytes, quota_files) = (Role::Owner, None, None);
    Ok(Json(Space {
        id,
        name,
        owner,
        role,
        kind,
        shared: false,
        bytes: 0,
        files: 0,
        quota_bytes,
        quota_files,
    }))
}

/// Remove a space
///
/// The space and its trash must be empty.
#[utoipa::path(delete, path = "/spaces", params(InSpace), responses((status = 204)))]
async fn remove_space(user: User, Query(at): Query<InSpace>) -> ApiResult<StatusCode> {
    user.open(&at.space).await?.remove().await?;
    Ok(StatusCode::NO_CONTENT)
}
