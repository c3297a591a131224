//! The routes for groups of users.

use super::{Answer, Problem};
use crate::{
    Admin,
    groups::{GroupMember, GroupQuota, Membership, NewUserGroup, UserGroup},
    users::Search,
};
use axum::{
    Json,
    extract::{Path, Query, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(user_groups, create_user_group))
        .routes(routes!(user_group, change_user_group, delete_user_group))
        .routes(routes!(group_members))
        .routes(routes!(add_group_member))
        .routes(routes!(remove_group_member))
}

/// Groups of users, by name.
#[utoipa::path(get, path = "/v1/user-groups", params(Search), responses((status = 200, body = Vec<UserGroup>)))]
async fn user_groups(State(admin): State<Admin>, Query(page): Query<Search>) -> Answer<Vec<UserGroup>> {
    admin.user_groups(page).await.map(Json)
}

/// One group.
#[utoipa::path(get, path = "/v1/user-groups/{group}", params(("group" = String, Path)),
    responses((status = 200, body = UserGroup), (status = 404, body = Problem)))]
async fn user_group(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<UserGroup> {
    admin.user_group(name).await.map(Json)
}

/// Creates a group.
#[utoipa::path(post, path = "/v1/user-groups", request_body = NewUserGroup,
    responses((status = 200, body = UserGroup), (status = 409, body = Problem)))]
async fn create_user_group(State(admin): State<Admin>, Json(new): Json<NewUserGroup>) -> Answer<UserGroup> {
    admin.create_user_group(new).await.map(Json)
}

/// Sets the quota of a group's team spaces.
#[utoipa::path(patch, path = "/v1/user-groups/{group}", params(("group" = String, Path)), request_body = GroupQuota,
    responses((status = 200, body = UserGroup), (status = 404, body = Problem)))]
async fn change_user_group(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(change): Json<GroupQuota>,
) -> Answer<UserGroup> {
    admin.change_user_group(name, change).await.map(Json)
}

/// Deletes a group that owns no space. Its members lose what was shared with it.
#[utoipa::path(delete, path = "/v1/user-groups/{group}", params(("group" = String, Path)),
    responses((status = 200), (status = 409, body = Problem)))]
async fn delete_user_group(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<()> {
    admin.delete_user_group(name).await.map(Json)
}

/// A group's members, by name.
#[utoipa::path(get, path = "/v1/user-groups/{group}/members", params(("group" = String, Path), Search),
    responses((status = 200, body = Vec<GroupMember>)))]
async fn group_members(
    State(admin): State<Admin>,
    Path(group): Path<String>,
    Query(page): Query<Search>,
) -> Answer<Vec<GroupMember>> {
    admin.group_members(group, page).await.map(Json)
}

/// Adds a user to a group.
#[utoipa::path(post, path = "/v1/user-groups/{group}/add-member", params(("group" = String, Path)), request_body = Membership,
    responses((status = 200), (status = 404, body = Problem)))]
async fn add_group_member(
    State(admin): State<Admin>,
    Path(group): Path<String>,
    Json(member): Json<Membership>,
) -> Answer<()> {
    admin.add_group_member(group, member).await.map(Json)
}

/// Removes a user from a group. The user's next request finds the group's spaces and shares gone.
#[utoipa::path(post, path = "/v1/user-groups/{group}/remove-member", params(("group" = String, Path)), request_body = Membership,
    responses((status = 200), (status = 404, body = Problem)))]
async fn remove_group_member(
    State(admin): State<Admin>,
    Path(group): Path<String>,
    Json(member): Json<Membership>,
) -> Answer<()> {
    admin.remove_group_member(group, member).await.map(Json)
}
