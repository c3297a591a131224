//! The members of a team space.

use super::{
    comments::Collaborator,
    error::ApiResult,
    extract::{Json, Query, User},
    model::InSpace,
};
use crate::app::App;
use axum::http::StatusCode;
use holdfast_gateway_identity::teams::TeamRole;
use holdfast_gateway_teamwork::Named;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(list_members, set_member, remove_member))
}

#[derive(Serialize, ToSchema)]
struct Member {
    who: Collaborator,
    role: TeamRole,
    /// The group that owns the space. It cannot be removed.
    is_owner: bool,
}

/// List the users and groups of a team space. The list is empty unless you are a member
#[utoipa::path(get, path = "/members", params(InSpace), responses((status = 200, body = [Member])))]
async fn list_members(user: User, Query(at): Query<InSpace>) -> ApiResult<Json<Vec<Member>>> {
    let (space, identities) = (user.open(&at.space).await?, user.files.gateway().identities.directory.now());
    let convert = |(subject, role): (String, TeamRole)| Member {
        is_owner: subject == space.bucket().config.owner,
        who: Named::new(&identities, &subject).into(),
        role,
    };
    Ok(Json(space.members().into_iter().map(convert).collect()))
}

#[derive(Deserialize, ToSchema)]
struct MemberChange {
    space: String,
    /// A login, an address or `group:NAME`.
    user: String,
    role: TeamRole,
}

/// Add a member to a team space, or change a member's role
#[utoipa::path(put, path = "/members", request_body = MemberChange, responses((status = 204)))]
async fn set_member(user: User, Json(change): Json<MemberChange>) -> ApiResult<StatusCode> {
    user.open(&change.space).await?.set_member(&change.user, Some(change.role)).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct MemberQuery {
    space: String,
    user: String,
}

/// Remove a member from a team space, or leave it
#[utoipa::path(delete, path = "/members", params(MemberQuery), responses((status = 204)))]
async fn remove_member(user: User, Query(member): Query<MemberQuery>) -> ApiResult<StatusCode> {
    user.open(&member.space).await?.set_member(&member.user, None).await?;
    Ok(StatusCode::NO_CONTENT)
}
