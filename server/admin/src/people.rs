//! One user in detail: devices and sessions, password links, two-step verification, and handing spaces over.

use super::{
    audit::Origin,
    buckets,
    http::{Answer, Problem, Refused},
    users::{PolicyShown, UserShown, now_ms},
};
use axum::{
    Extension, Json,
    extract::{Path, State},
    http::StatusCode,
};
use holdfast_gateway_files::{CredentialKind, credentials_of};
use holdfast_gateway_identity::{IdentityError, current, devices, invitations, logins, totp};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Meta> {
    OpenApiRouter::new()
        .routes(routes!(user))
        .routes(routes!(user_policies))
        .routes(routes!(user_credentials))
        .routes(routes!(revoke_credential))
        .routes(routes!(invite_user))
        .routes(routes!(reset_totp))
        .routes(routes!(hand_over))
}

/// Administrators cannot take away their own access, so the console always keeps one.
pub(super) fn refuse_lockout(origin: &Origin, user: &str) -> Result<(), Refused> {
    match origin.actor.strip_prefix("user:") == Some(user) {
        true => Err(Refused(
            StatusCode::CONFLICT,
            "you cannot do this to your own account: ask another administrator".to_owned(),
        )),
        false => Ok(()),
    }
}

/// One user.
#[utoipa::path(get, path = "/v1/users/{user}", params(("user" = String, Path)),
    responses((status = 200, body = UserShown), (status = 404, body = Problem)))]
async fn user(State(meta): State<Meta>, Path(name): Path<String>) -> Answer<UserShown> {
    let user = current(&meta).await?.users.get(&name).ok_or(IdentityError::Unknown("user"))?.user.clone();
    Ok(Json(UserShown::of(&meta, user).await?))
}

/// A user's own policies.
#[utoipa::path(get, path = "/v1/users/{user}/policies", params(("user" = String, Path)),
    responses((status = 200, body = Vec<PolicyShown>), (status = 404, body = Problem)))]
async fn user_policies(State(meta): State<Meta>, Path(name): Path<String>) -> Answer<Vec<PolicyShown>> {
    let user = current(&meta).await?.users.get(&name).ok_or(IdentityError::Unknown("user"))?.user.clone();
    Ok(Json(user.policies.into_iter().map(|(name, document)| PolicyShown { name, document }).collect()))
}

#[derive(Serialize, ToSchema)]
struct CredentialShown {
    id: String,
    /// `device`, `browser` or `app_password`.
    kind: &'static str,
    name: String,
    created_ms: u64,
}

/// A user's sync devices, browser sessions and app passwords, newest first.
#[utoipa::path(get, path = "/v1/users/{user}/credentials", params(("user" = String, Path)),
    responses((status = 200, body = Vec<CredentialShown>)))]
async fn user_credentials(
    State(meta): State<Meta>,
    Path(name): Path<String>,
) -> Answer<Vec<CredentialShown>> {
    let shown =
        credentials_of(&*current(&meta).await?, &name).into_iter().map(|credential| CredentialShown {
            id: credential.id,
            kind: match credential.kind {
                CredentialKind::SyncDevice => "device",
                CredentialKind::Browser => "browser",
                CredentialKind::AppPassword => "app_password",
            },
            name: credential.name,
            created_ms: credential.created_ms,
        });
    Ok(Json(shown.collect()))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct Revocation {
    id: String,
}

/// Revokes a device, a session or an app password.
#[utoipa::path(post, path = "/v1/users/{user}/revoke", params(("user" = String, Path)), request_body = Revocation,
    responses((status = 200), (status = 404, body = Problem)))]
async fn revoke_credential(
    State(meta): State<Meta>,
    Path(name): Path<String>,
    Json(Revocation { id }): Json<Revocation>,
) -> Answer<()> {
    match current(&meta).await?.devices.contains_key(&id) {
        true => devices::revoke(&meta, &name, &id).await?,
        false => logins::revoke(&meta, &name, &id).await?,
    }
    Ok(Json(()))
}

#[derive(Serialize, ToSchema)]
struct InvitationShown {
    /// Append it to the web app's address.
    path: String,
    expires_ms: u64,
}

/// Makes a link with which the user sets a password, once. It replaces an earlier link.
#[utoipa::path(post, path = "/v1/users/{user}/invite", params(("user" = String, Path)),
    responses((status = 200, body = InvitationShown), (status = 404, body = Problem)))]
async fn invite_user(State(meta): State<Meta>, Path(name): Path<String>) -> Answer<InvitationShown> {
    let now_ms = now_ms();
    let token = invitations::create(&meta, &name, now_ms).await?;
    Ok(Json(InvitationShown {
        path: format!("/invitation#{token}"),
        expires_ms: now_ms + invitations::LIFETIME_MS,
    }))
}

/// Turns a user's two-step verification off, as after the loss of a phone.
#[utoipa::path(post, path = "/v1/users/{user}/reset-totp", params(("user" = String, Path)),
    responses((status = 200), (status = 400, body = Problem)))]
async fn reset_totp(
    State(meta): State<Meta>,
    Extension(origin): Extension<Origin>,
    Path(name): Path<String>,
) -> Answer<()> {
    refuse_lockout(&origin, &name)?;
    Ok(Json(totp::remove(&meta, &name).await?))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct HandOver {
    /// A user, or `group:NAME`.
    pub to: String,
}

/// Gives all buckets of a user, who may be deleted already, to a new owner. Returns their names.
#[utoipa::path(post, path = "/v1/users/{user}/hand-over", params(("user" = String, Path)), request_body = HandOver,
    responses((status = 200, body = Vec<String>), (status = 400, body = Problem)))]
async fn hand_over(
    State(meta): State<Meta>,
    Path(name): Path<String>,
    Json(order): Json<HandOver>,
) -> Answer<Vec<String>> {
    buckets::check_owner(&meta, &order.to).await?;
    let mut names = Vec::new();
    for (bucket, _) in meta.buckets(Some(&name)).await? {
        buckets::change_owner(&meta, bucket.id, &order.to).await?;
        names.push(bucket.name);
    }
    Ok(Json(names))
}
