//! Restricted folders, and the preview of who gains or loses access by a move.

use super::{
    comments::Collaborator,
    error::ApiResult,
    extract::{Json, Query, User},
    model::{AtPath, InSpace, path_text},
    sharing::Role,
};
use crate::app::App;
use axum::http::StatusCode;
use holdfast_gateway_bucket::admission::Work;
use holdfast_gateway_files::{self as files, RestrictedFolder};
use holdfast_gateway_teamwork::Named;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

/// People that a preview names.
const NAMED_MAX: usize = 20;

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(list_restrictions, restrict, lift_restriction))
        .routes(routes!(preview_access))
}

#[derive(Serialize, ToSchema)]
struct RestrictionMember {
    /// The name to send back in a change.
    user: String,
    display_name: String,
    role: Role,
}

#[derive(Serialize, ToSchema)]
struct Restriction {
    path: String,
    in_trash: bool,
    members: Vec<RestrictionMember>,
}

/// List the restricted folders of a space
///
/// Only the owner and the managers can, and no restriction binds them.
#[utoipa::path(get, path = "/restrictions", params(InSpace), responses((status = 200, body = [Restriction])))]
async fn list_restrictions(user: User, Query(at): Query<InSpace>) -> ApiResult<Json<Vec<Restriction>>> {
    let _turn = user.reserve(Work::Listing).await?;
    let (space, identities) = (user.open(&at.space).await?, user.files.gateway().identities.directory.now());
    let convert = |RestrictedFolder { path, in_trash, members }| {
        let existing = members.into_iter().filter(|(member, _)| identities.is_subject(member));
        let member = |(user, role): (String, files::Role)| RestrictionMember {
            display_name: identities.display_name(&user),
            user,
            role: role.into(),
        };
        Restriction { path: path_text(path), in_trash, members: existing.map(member).collect() }
    };
    Ok(Json(space.list_restrictions()?.into_iter().map(convert).collect()))
}

#[derive(Deserialize, ToSchema)]
struct NewRestrictionMember {
    /// A login, an address or `group:NAME`.
    user: String,
    /// `viewer` or `editor`.
    role: Role,
}

#[derive(Deserialize, ToSchema)]
struct NewRestriction {
    space: String,
    path: String,
    /// The whole list. Each also needs to be a member of the space, or to have a share.
    members: Vec<NewRestrictionMember>,
}

/// Restrict a folder, or replace its list
#[utoipa::path(put, path = "/restrictions", request_body = NewRestriction, responses((status = 204)))]
async fn restrict(user: User, Json(new): Json<NewRestriction>) -> ApiResult<StatusCode> {
    let members = new.members.into_iter().map(|member| (member.user, member.role.into())).collect();
    user.open(&new.space).await?.restrict(new.path.as_bytes(), Some(members)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Lift a folder's restriction, which also opens its history
#[utoipa::path(delete, path = "/restrictions", params(AtPath), responses((status = 204)))]
async fn lift_restriction(user: User, Query(at): Query<AtPath>) -> ApiResult<StatusCode> {
    user.open(&at.space).await?.restrict(at.path.as_bytes(), None).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, ToSchema)]
struct PlannedMove {
    space: String,
    paths: Vec<String>,
    /// The same space by default.
    to_space: Option<String>,
    /// The folder that gets the items.
    to: String,
    copy: Option<bool>,
}

#[derive(Serialize, ToSchema)]
struct AffectedPeople {
    count: u64,
    /// The first 20. Only the members and the owner of a space get names.
    people: Vec<Collaborator>,
    /// So does anyone who has a public link.
    link: bool,
}

#[derive(Serialize, ToSchema)]
struct AccessPreview {
    gains: AffectedPeople,
    loses: AffectedPeople,
}

/// Show who gains or loses access if items enter or leave a restricted folder
///
/// Both lists are empty for any other move or copy.
#[utoipa::path(post, path = "/files/access/preview", request_body = PlannedMove, responses((status = 200, body = AccessPreview)))]
async fn preview_access(user: User, Json(planned): Json<PlannedMove>) -> ApiResult<Json<AccessPreview>> {
    let _turn = user.reserve(Work::Listing).await?;
    let source = user.open(&planned.space).await?;
    let target = user.open(planned.to_space.as_ref().unwrap_or(&planned.space)).await?;
    let paths = Vec::from_iter(planned.paths.into_iter().map(String::into_bytes));
    let change =
        source.access_change(&paths, &target, planned.to.as_bytes(), planned.copy == Some(true)).await?;
    let identities = user.files.gateway().identities.directory.now();
    let affected = |space: &files::Space, users: BTreeSet<String>, link| {
        let named = if space.auth().is_team_member() || space.is_owned_by_caller() { NAMED_MAX } else { 0 };
        let people = users.iter().take(named).map(|user| Named::new(&identities, user).into()).collect();
        AffectedPeople { count: users.len() as u64, people, link }
    };
    Ok(Json(AccessPreview {
        gains: affected(&target, change.gains, change.gains_link),
        loses: affected(&source, change.loses, change.loses_link),
    }))
}
