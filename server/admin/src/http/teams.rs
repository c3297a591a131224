//! The routes for team spaces and their members, and for guests.

use super::{Answer, Problem};
use crate::{
    Admin,
    guests::{GuestEnd, GuestShown, Hired, Hiring},
    team_spaces::{NewTeamSpace, TeamSpace},
    teams::{MembersAdded, NewMembers, TeamMember},
    users::Search,
};
use axum::{
    Json,
    extract::{Path, Query, State},
};
use holdfast_gateway_identity::guests::GuestPolicy;
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(team_spaces, create_team_space))
        .routes(routes!(team_space))
        .routes(routes!(team_members))
        .routes(routes!(add_team_members))
        .routes(routes!(set_team_member))
        .routes(routes!(guests))
        .routes(routes!(set_guest_end))
        .routes(routes!(hire_guest))
        .routes(routes!(anonymize_user))
        .routes(routes!(guest_policy, set_guest_policy))
}

/// Team spaces with their members, usage and quota, by the bucket's name.
#[utoipa::path(get, path = "/v1/team-spaces", params(Search), responses((status = 200, body = Vec<TeamSpace>)))]
async fn team_spaces(State(admin): State<Admin>, Query(page): Query<Search>) -> Answer<Vec<TeamSpace>> {
    admin.team_spaces(page).await.map(Json)
}

/// Creates a team space. The names of its bucket and its group are derived from the display name.
#[utoipa::path(post, path = "/v1/team-spaces", request_body = NewTeamSpace,
    responses((status = 200, body = TeamSpace), (status = 400, body = Problem), (status = 409, body = Problem)))]
async fn create_team_space(State(admin): State<Admin>, Json(new): Json<NewTeamSpace>) -> Answer<TeamSpace> {
    admin.create_team_space(new).await.map(Json)
}

/// One team space, with all members.
#[utoipa::path(get, path = "/v1/team-spaces/{bucket}", params(("bucket" = String, Path)),
    responses((status = 200, body = TeamSpace), (status = 404, body = Problem)))]
async fn team_space(State(admin): State<Admin>, Path(bucket): Path<String>) -> Answer<TeamSpace> {
    admin.team_space(&bucket).await.map(Json)
}

/// Adds users and groups to a team space. Returns who was added, and who was not.
#[utoipa::path(post, path = "/v1/buckets/{bucket}/add-members", params(("bucket" = String, Path)), request_body = NewMembers,
    responses((status = 200, body = MembersAdded), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn add_team_members(
    State(admin): State<Admin>,
    Path(bucket): Path<String>,
    Json(new): Json<NewMembers>,
) -> Answer<MembersAdded> {
    admin.add_team_members(&bucket, new).await.map(Json)
}

/// The users and groups of a team space, with their roles. Any other bucket has none.
#[utoipa::path(get, path = "/v1/buckets/{bucket}/members", params(("bucket" = String, Path)),
    responses((status = 200, body = Vec<TeamMember>), (status = 404, body = Problem)))]
async fn team_members(State(admin): State<Admin>, Path(bucket): Path<String>) -> Answer<Vec<TeamMember>> {
    admin.team_members(&bucket).await.map(Json)
}

/// Gives a user or a group a role in a team space, or removes it. Returns all members.
#[utoipa::path(post, path = "/v1/buckets/{bucket}/set-member", params(("bucket" = String, Path)), request_body = TeamMember,
    responses((status = 200, body = Vec<TeamMember>), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn set_team_member(
    State(admin): State<Admin>,
    Path(bucket): Path<String>,
    Json(member): Json<TeamMember>,
) -> Answer<Vec<TeamMember>> {
    admin.set_team_member(&bucket, member).await.map(Json)
}

/// The people whom users have invited from outside, by name. They are users too, and are disabled and deleted as such.
#[utoipa::path(get, path = "/v1/guests", params(Search), responses((status = 200, body = Vec<GuestShown>)))]
async fn guests(State(admin): State<Admin>, Query(page): Query<Search>) -> Answer<Vec<GuestShown>> {
    admin.guests(page).await.map(Json)
}

/// Sets or removes a guest's end date.
#[utoipa::path(patch, path = "/v1/guests/{user}", params(("user" = String, Path)), request_body = GuestEnd,
    responses((status = 200, body = GuestShown), (status = 404, body = Problem)))]
async fn set_guest_end(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(end): Json<GuestEnd>,
) -> Answer<GuestShown> {
    admin.set_guest_end(&name, end).await.map(Json)
}

/// Makes a guest a full user, or gives the guest's shares to one.
#[utoipa::path(post, path = "/v1/guests/{user}/hire", params(("user" = String, Path)), request_body = Hiring,
    responses((status = 200, body = Hired), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn hire_guest(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(hiring): Json<Hiring>,
) -> Answer<Hired> {
    admin.hire_guest(&name, hiring).await.map(Json)
}

/// Hides the name of a deleted user from other users. Returns the name that they see instead.
#[utoipa::path(post, path = "/v1/users/{user}/anonymize", params(("user" = String, Path)),
    responses((status = 200, body = String, content_type = "application/json"), (status = 400, body = Problem)))]
async fn anonymize_user(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<String> {
    admin.anonymize_user(&name).await.map(Json)
}

/// Whether users can invite guests, and from which domains.
#[utoipa::path(get, path = "/v1/guest-policy", responses((status = 200, body = GuestPolicy)))]
async fn guest_policy(State(admin): State<Admin>) -> Answer<GuestPolicy> {
    admin.guest_policy().await.map(Json)
}

/// Replaces the guest policy. Existing guests have no access while it forbids them.
#[utoipa::path(put, path = "/v1/guest-policy", request_body = GuestPolicy,
    responses((status = 200, body = GuestPolicy), (status = 400, body = Problem)))]
async fn set_guest_policy(
    State(admin): State<Admin>,
    Json(policy): Json<GuestPolicy>,
) -> Answer<GuestPolicy> {
    admin.set_guest_policy(policy).await.map(Json)
}
