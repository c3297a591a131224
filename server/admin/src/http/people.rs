//! The routes for one user's credentials, invitations and spaces.

use super::{Answer, Problem};
use crate::{
    Admin, AdminError,
    audit::Origin,
    people::{CredentialShown, DiscoverySetting, HandOver, InvitationOrder, InvitationShown, Revocation},
    users::{PolicyShown, UserShown},
};
use axum::{
    Extension, Json,
    body::Bytes,
    extract::{Path, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(user))
        .routes(routes!(user_policies))
        .routes(routes!(user_credentials))
        .routes(routes!(revoke_credential))
        .routes(routes!(invite_user))
        .routes(routes!(discovery, set_discovery))
        .routes(routes!(reset_totp))
        .routes(routes!(hand_over))
}

/// One user.
#[utoipa::path(get, path = "/v1/users/{user}", params(("user" = String, Path)),
    responses((status = 200, body = UserShown), (status = 404, body = Problem)))]
async fn user(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<UserShown> {
    admin.user(name).await.map(Json)
}

/// A user's own policies.
#[utoipa::path(get, path = "/v1/users/{user}/policies", params(("user" = String, Path)),
    responses((status = 200, body = Vec<PolicyShown>), (status = 404, body = Problem)))]
async fn user_policies(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<Vec<PolicyShown>> {
    admin.user_policies(name).await.map(Json)
}

/// A user's sync devices, browser sessions and app passwords, newest first.
#[utoipa::path(get, path = "/v1/users/{user}/credentials", params(("user" = String, Path)),
    responses((status = 200, body = Vec<CredentialShown>)))]
async fn user_credentials(
    State(admin): State<Admin>,
    Path(name): Path<String>,
) -> Answer<Vec<CredentialShown>> {
    admin.user_credentials(name).await.map(Json)
}

/// Revokes a device, a session or an app password.
#[utoipa::path(post, path = "/v1/users/{user}/revoke", params(("user" = String, Path)), request_body = Revocation,
    responses((status = 200), (status = 404, body = Problem)))]
async fn revoke_credential(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(revocation): Json<Revocation>,
) -> Answer<()> {
    admin.revoke_credential(name, revocation).await.map(Json)
}

/// Makes a link with which the user sets a password, once. It replaces an earlier link.
#[utoipa::path(post, path = "/v1/users/{user}/invite", params(("user" = String, Path)),
    request_body = Option<InvitationOrder>,
    responses((status = 200, body = InvitationShown), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn invite_user(
    State(admin): State<Admin>,
    Extension(origin): Extension<Origin>,
    Path(name): Path<String>,
    body: Bytes,
) -> Answer<InvitationShown> {
    // `Json` refuses an empty body, which is valid here.
    let order: Option<InvitationOrder> = match body.is_empty() {
        true => None,
        false => serde_json::from_slice(&body).map_err(|_| {
            AdminError::invalid(r#"the request body must be empty or like {"send_mail": true}"#)
        })?,
    };
    admin.invite_user(&origin, name, order.unwrap_or_default()).await.map(Json)
}

/// Whom users can find when they share.
#[utoipa::path(get, path = "/v1/discovery", responses((status = 200, body = DiscoverySetting)))]
async fn discovery(State(admin): State<Admin>) -> Answer<DiscoverySetting> {
    admin.discovery().await.map(Json)
}

/// Sets whom users can find when they share.
#[utoipa::path(put, path = "/v1/discovery", request_body = DiscoverySetting,
    responses((status = 200, body = DiscoverySetting)))]
async fn set_discovery(
    State(admin): State<Admin>,
    Json(setting): Json<DiscoverySetting>,
) -> Answer<DiscoverySetting> {
    admin.set_discovery(setting).await.map(Json)
}

/// Turns a user's two-step verification off, as after the loss of a phone.
#[utoipa::path(post, path = "/v1/users/{user}/reset-totp", params(("user" = String, Path)),
    responses((status = 200), (status = 400, body = Problem)))]
async fn reset_totp(
    State(admin): State<Admin>,
    Extension(origin): Extension<Origin>,
    Path(name): Path<String>,
) -> Answer<()> {
    admin.reset_totp(origin, name).await.map(Json)
}

/// Gives all buckets of a user, who may be deleted already, to a new owner. Returns their names.
#[utoipa::path(post, path = "/v1/users/{user}/hand-over", params(("user" = String, Path)), request_body = HandOver,
    responses((status = 200, body = Vec<String>), (status = 400, body = Problem)))]
async fn hand_over(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(order): Json<HandOver>,
) -> Answer<Vec<String>> {
    admin.hand_over(name, order).await.map(Json)
}
