//! Groups of users. `/v1/groups` are placement groups.

use super::{
    http::{Answer, Problem, Refused},
    users::{Search, used},
};
use crate::system::submit;
use axum::{
    Json,
    extract::{Path, Query, State},
    http::StatusCode,
};
use holdfast_gateway_identity::{Identities, IdentityError, current, groups};
use holdfast_meta_raft_machine::{ask::AccountOf, command::Command};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Meta> {
    OpenApiRouter::new()
        .routes(routes!(user_groups, create_user_group))
        .routes(routes!(user_group, change_user_group, delete_user_group))
        .routes(routes!(group_members))
        .routes(routes!(add_group_member))
        .routes(routes!(remove_group_member))
}

#[derive(Serialize, ToSchema)]
struct UserGroup {
    /// As an owner or in a share, the group is `group:NAME`.
    name: String,
    members: usize,
    /// Bytes that the group's team spaces may hold together.
    quota: Option<u64>,
    /// In a list, it is 0 for groups without a quota.
    used: u64,
}

async fn show(meta: &Meta, identities: &Identities, name: &str) -> Result<UserGroup, Refused> {
    if !groups::exists(&identities.records, name) {
        return Err(IdentityError::Unknown("group").into());
    }
    let account = meta.ask(AccountOf { owner: groups::subject(name) }).await?;
    let (quota, used) = (account.map(|account| account.quota), account.map_or(0, |account| account.used));
    Ok(UserGroup { name: name.to_owned(), members: identities.members_of(name, None).count(), quota, used })
}

/// Groups of users, by name.
#[utoipa::path(get, path = "/v1/user-groups", params(Search), responses((status = 200, body = Vec<UserGroup>)))]
async fn user_groups(State(meta): State<Meta>, Query(page): Query<Search>) -> Answer<Vec<UserGroup>> {
    let (identities, matches) = (current(&meta).await?, page.matcher());
    let names = identities.records.page("group/", page.after.as_deref()).filter(|(name, _)| matches(name));
    let reads: Vec<_> = names.take(page.limit()).map(|(name, _)| show(&meta, &identities, name)).collect();
    Ok(Json(futures::future::try_join_all(reads).await?))
}

/// One group.
#[utoipa::path(get, path = "/v1/user-groups/{group}", params(("group" = String, Path)),
    responses((status = 200, body = UserGroup), (status = 404, body = Problem)))]
async fn user_group(State(meta): State<Meta>, Path(name): Path<String>) -> Answer<UserGroup> {
    let mut group = show(&meta, &*current(&meta).await?, &name).await?;
    if group.quota.is_none() {
        group.used = used(&meta).await?.remove(&groups::subject(&name)).unwrap_or_default();
    }
    Ok(Json(group))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewUserGroup {
    name: String,
}

/// Creates a group.
#[utoipa::path(post, path = "/v1/user-groups", request_body = NewUserGroup,
    responses((status = 200, body = UserGroup), (status = 409, body = Problem)))]
async fn create_user_group(State(meta): State<Meta>, Json(new): Json<NewUserGroup>) -> Answer<UserGroup> {
    groups::create(&meta, &new.name).await?;
    Ok(Json(show(&meta, &*current(&meta).await?, &new.name).await?))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct GroupQuota {
    /// Null for no limit.
    quota: Option<u64>,
}

/// Sets the quota of a group's team spaces.
#[utoipa::path(patch, path = "/v1/user-groups/{group}", params(("group" = String, Path)), request_body = GroupQuota,
    responses((status = 200, body = UserGroup), (status = 404, body = Problem)))]
async fn change_user_group(
    State(meta): State<Meta>,
    Path(name): Path<String>,
    Json(change): Json<GroupQuota>,
) -> Answer<UserGroup> {
    show(&meta, &*current(&meta).await?, &name).await?;
    submit(&meta, Command::SetQuota { owner: groups::subject(&name), bytes: change.quota }).await?;
    user_group(State(meta), Path(name)).await
}

/// Deletes a group that owns no space. Its members lose what was shared with it.
#[utoipa::path(delete, path = "/v1/user-groups/{group}", params(("group" = String, Path)),
    responses((status = 200), (status = 409, body = Problem)))]
async fn delete_user_group(State(meta): State<Meta>, Path(name): Path<String>) -> Answer<()> {
    if let Some((bucket, _)) = meta.buckets(Some(&groups::subject(&name))).await?.first() {
        let text = format!("the group owns the space {}: hand it over or delete it first", bucket.name);
        return Err(Refused(StatusCode::CONFLICT, text));
    }
    Ok(Json(groups::delete(&meta, &name).await?))
}

#[derive(Serialize, ToSchema)]
struct GroupMember {
    name: String,
    display_name: String,
    /// The membership comes from a provider's group, and each sign-in renews or ends it.
    mapped: bool,
}

/// A group's members, by name.
#[utoipa::path(get, path = "/v1/user-groups/{group}/members", params(("group" = String, Path), Search),
    responses((status = 200, body = Vec<GroupMember>)))]
async fn group_members(
    State(meta): State<Meta>,
    Path(group): Path<String>,
    Query(page): Query<Search>,
) -> Answer<Vec<GroupMember>> {
    let (identities, matches) = (current(&meta).await?, page.matcher());
    let users = identities
        .members_of(&group, page.after.as_deref())
        .filter_map(|name| Some(&identities.users.get(name)?.user));
    let shown =
        users.filter(|user| matches(&user.name) || matches(&user.display_name)).map(|user| GroupMember {
            name: user.name.clone(),
            display_name: user.display_name.clone(),
            mapped: groups::is_mapped(&identities.records, &group, &user.name),
        });
    Ok(Json(shown.take(page.limit()).collect()))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct Membership {
    user: String,
}

/// Adds a user to a group.
#[utoipa::path(post, path = "/v1/user-groups/{group}/add-member", params(("group" = String, Path)), request_body = Membership,
    responses((status = 200), (status = 404, body = Problem)))]
async fn add_group_member(
    State(meta): State<Meta>,
    Path(group): Path<String>,
    Json(member): Json<Membership>,
) -> Answer<()> {
    Ok(Json(groups::add_member(&meta, &group, &member.user).await?))
}

/// Removes a user from a group. The user's next request finds the group's spaces and shares gone.
#[utoipa::path(post, path = "/v1/user-groups/{group}/remove-member", params(("group" = String, Path)), request_body = Membership,
    responses((status = 200), (status = 404, body = Problem)))]
async fn remove_group_member(
    State(meta): State<Meta>,
    Path(group): Path<String>,
    Json(member): Json<Membership>,
) -> Answer<()> {
    Ok(Json(groups::remove_member(&meta, &group, &member.user).await?))
}
