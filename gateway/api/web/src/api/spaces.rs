//! Lists, creates, renames and removes spaces.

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
    OpenApiRouter::new().routes(routes!(list_spaces, create_space, rename_space, remove_space))
}

/// `private` is any space of the user's own besides the personal one. `shared` belongs to somebody else.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum SpaceKind {
    Personal,
    Private,
    Team,
    Shared,
}

impl From<files::SpaceKind> for SpaceKind {
    fn from(kind: files::SpaceKind) -> Self {
        match kind {
            files::SpaceKind::Personal => Self::Personal,
            files::SpaceKind::Private => Self::Private,
            files::SpaceKind::Team => Self::Team,
            files::SpaceKind::Shared => Self::Shared,
        }
    }
}

/// A space of the user's own, or a folder or file that is shared with the user.
#[derive(Serialize, ToSchema)]
struct Space {
    /// The `space` parameter of other routes.
    id: String,
    name: String,
    /// The same as `name`, unless the space was given a display name.
    display_name: String,
    space_kind: SpaceKind,
    /// A team, a share, a link or a policy lets somebody else see the space or a part of it.
    visible_to_others: bool,
    /// A user, or `group:NAME`.
    owner: String,
    /// A manager of a team space has `owner`.
    role: Role,
    /// The root of a shared file's space holds only that file.
    kind: EntryKind,
    /// It belongs to somebody else.
    shared: bool,
    /// 0 for a shared folder, like `files`.
    bytes: u64,
    files: u64,
    /// The space's own quota. Versions, the trash and unfinished uploads count towards it.
    #[schema(required)]
    quota_bytes: Option<u64>,
    #[schema(required)]
    quota_files: Option<u64>,
}

impl Space {
    fn new(space: SpaceOverview, visible_to_others: bool) -> Self {
        let SpaceOverview { id, name, owner, role, is_file, bytes, files, quota, label } = space;
        Self {
            id,
            name,
            display_name: label.display_name,
            space_kind: label.kind.into(),
            visible_to_others,
            owner,
            shared: label.kind == files::SpaceKind::Shared,
            role: role.into(),
            kind: if is_file { EntryKind::File } else { EntryKind::Folder },
            bytes,
            files,
            quota_bytes: quota.bytes,
            quota_files: quota.objects,
        }
    }
}

/// List the user's spaces, and what is shared with the user
///
/// The personal space comes first. It is created if the user has none.
#[utoipa::path(get, path = "/spaces", responses((status = 200, body = [Space])))]
async fn list_spaces(user: User) -> ApiResult<Json<Vec<Space>>> {
    let mut spaces = Vec::new();
    for space in user.files.space_overview(&user.caller).await? {
        let is_visible = user.files.is_visible_to_others(&space.label).await?;
        spaces.push(Space::new(space, is_visible));
    }
    Ok(Json(spaces))
}

#[derive(Deserialize, ToSchema)]
struct NewSpace {
    /// 3 to 63 lower-case letters, digits, hyphens and dots. All users share one set of names. Without it, a free name is
    /// derived from `display_name`.
    name: Option<String>,
    /// One line of at most 60 characters.
    display_name: Option<String>,
}

/// Create a space
#[utoipa::path(post, path = "/spaces", request_body = NewSpace, responses((status = 200, body = Space)))]
async fn create_space(user: User, Json(new): Json<NewSpace>) -> ApiResult<Json<Space>> {
    let settings = files::NewSpace::named(new.name.unwrap_or_default());
    let display_name = new.display_name.unwrap_or_default();
    let name = user.files.create_named_space(&user.caller, settings, &display_name).await?;
    Ok(Json(Space {
        id: name.clone(),
        display_name: files::parse_display_name(&display_name)?.unwrap_or_else(|| name.clone()),
        name,
        space_kind: SpaceKind::Private,
        visible_to_others: false,
        owner: user.caller.user,
        role: Role::Owner,
        kind: EntryKind::Folder,
        shared: false,
        bytes: 0,
        files: 0,
        quota_bytes: None,
        quota_files: None,
    }))
}

#[derive(Deserialize, ToSchema)]
struct SpaceRename {
    space: String,
    /// One line of at most 60 characters. Null or blank removes the display name.
    display_name: Option<String>,
}

/// Change a space's display name
///
/// Its id, its bucket name and its URLs stay the same.
#[utoipa::path(patch, path = "/spaces", request_body = SpaceRename, responses((status = 204)))]
async fn rename_space(user: User, Json(rename): Json<SpaceRename>) -> ApiResult<StatusCode> {
    let display_name = rename.display_name.unwrap_or_default();
    user.open(&rename.space).await?.set_display_name(&display_name).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Remove a space
///
/// The space and its trash must be empty.
#[utoipa::path(delete, path = "/spaces", params(InSpace), responses((status = 204)))]
async fn remove_space(user: User, Query(at): Query<InSpace>) -> ApiResult<StatusCode> {
    user.open(&at.space).await?.remove().await?;
    Ok(StatusCode::NO_CONTENT)
}
