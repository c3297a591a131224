//! Shares with other users, and the policy for public links. A space's owner or managers give and list them, and its editors if
//! the space allows that.

use super::{
    error::ApiResult,
    extract::{Json, Query, User},
    model::{EntryKind, InSpace, path_text},
};
use crate::app::App;
use axum::http::StatusCode;
use holdfast_gateway_files::{self as files, ShareInfo};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(find_groups))
        .routes(routes!(list_shares, share, unshare))
        .routes(routes!(adopt_share))
        .routes(routes!(decline_share))
        .routes(routes!(sharing_rule, change_sharing_rule))
        .routes(routes!(link_policy, change_link_policy))
}

#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Role {
    Owner,
    Editor,
    Viewer,
}

impl From<files::Role> for Role {
    fn from(role: files::Role) -> Self {
        match role {
            files::Role::Owner => Self::Owner,
            files::Role::Editor => Self::Editor,
            files::Role::Viewer => Self::Viewer,
        }
    }
}

impl From<Role> for files::Role {
    fn from(role: Role) -> Self {
        match role {
            Role::Owner => Self::Owner,
            Role::Editor => Self::Editor,
            Role::Viewer => Self::Viewer,
        }
    }
}

#[derive(Serialize, ToSchema)]
struct Share {
    path: String,
    kind: EntryKind,
    user: String,
    display_name: String,
    role: Role,
    /// Who gave the share: a user, or `group:NAME` for a team.
    issuer: String,
    issuer_display_name: String,
    /// The share gives nothing: one of the next three fields says why, or else its issuer has left and nobody has adopted it.
    suspended: bool,
    /// Its folder is in the trash, and `path` begins with `[in trash] `. The share returns when the folder is restored.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    in_trash: bool,
    /// The recipient is disabled or has left, and cannot use it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    recipient_disabled: bool,
    /// A restricted folder does not list the recipient.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    restricted: bool,
}

/// List the shares of a space
#[utoipa::path(get, path = "/shares", params(InSpace), responses((status = 200, body = [Share])))]
async fn list_shares(user: User, Query(at): Query<InSpace>) -> ApiResult<Json<Vec<Share>>> {
    let identities = user.files.gateway().identities.directory.now();
    let convert = |share: ShareInfo| Share {
        display_name: identities.display_name(&share.user),
        issuer_display_name: identities.display_name(&share.issuer),
        kind: if share.is_file() { EntryKind::File } else { EntryKind::Folder },
        path: path_text(share.path),
        user: share.user,
        role: share.role.into(),
        issuer: share.issuer,
        suspended: share.suspended || share.recipient_disabled || share.is_restricted,
        in_trash: share.in_trash,
        recipient_disabled: share.recipient_disabled,
        restricted: share.is_restricted,
    };
    Ok(Json(user.open(&at.space).await?.list_shares().await?.into_iter().map(convert).collect()))
}

#[derive(Deserialize, ToSchema)]
struct NewShare {
    space: String,
    /// A folder or a file; empty for the whole space.
    path: String,
    /// A login, an address or `group:NAME`. An outside address gets an invitation, if guests are allowed.
    user: String,
    /// `viewer` or `editor`.
    role: Role,
    /// For the mail to a guest.
    message: Option<String>,
    /// When all of a guest's access ends. Only the user who first invited the guest can change it.
    until_ms: Option<u64>,
}

/// Share a folder or a file with a user, or change the user's role
#[utoipa::path(put, path = "/shares", request_body = NewShare, responses((status = 204)))]
async fn share(user: User, Json(new): Json<NewShare>) -> ApiResult<StatusCode> {
    let space = user.open(&new.space).await?;
    space.require_unambiguous(new.path.as_bytes()).await?;
    let invitation = files::Invitation { message: new.message, until_ms: new.until_ms };
    space.invite(new.path.as_bytes(), &new.user, new.role.into(), invitation).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct ShareQuery {
    space: String,
    path: String,
    user: String,
}

/// Stop sharing a folder or a file with a user
#[utoipa::path(delete, path = "/shares", params(ShareQuery), responses((status = 204)))]
async fn unshare(user: User, Query(share): Query<ShareQuery>) -> ApiResult<StatusCode> {
    user.open(&share.space).await?.unshare(share.path.as_bytes(), &share.user).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, ToSchema)]
struct AdoptShare {
    space: String,
    path: String,
    user: String,
}

/// Become the issuer of a share, which ends its suspension
#[utoipa::path(post, path = "/shares/adopt", request_body = AdoptShare, responses((status = 204)))]
async fn adopt_share(user: User, Json(share): Json<AdoptShare>) -> ApiResult<StatusCode> {
    user.open(&share.space).await?.adopt_share(share.path.as_bytes(), &share.user).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, ToSchema)]
struct DeclineShare {
    /// The id of the shared space, folder or file in the list of spaces.
    space: String,
}

/// Decline a share that you were given
#[utoipa::path(post, path = "/shares/decline", request_body = DeclineShare, responses((status = 204)))]
async fn decline_share(user: User, Json(share): Json<DeclineShare>) -> ApiResult<StatusCode> {
    user.open(&share.space).await?.decline_share(b"").await?;
    Ok(StatusCode::NO_CONTENT)
}

/// `personal`: managers share in their own name. `team`: they share in the team's name, so the shares and links outlast
/// them. `editors`: editors do so too.
#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum Sharing {
    Personal,
    Team,
    Editors,
}

#[derive(Serialize, ToSchema)]
struct SharingRule {
    /// Absent unless it is a team space.
    #[serde(skip_serializing_if = "Option::is_none")]
    sharing: Option<Sharing>,
    /// Whether you may create shares and links.
    may_share: bool,
}

/// Show who may share in a space
#[utoipa::path(get, path = "/sharing-rule", params(InSpace), responses((status = 200, body = SharingRule)))]
async fn sharing_rule(user: User, Query(at): Query<InSpace>) -> ApiResult<Json<SharingRule>> {
    let space = user.open(&at.space).await?;
    let sharing = space.sharing().map(|sharing| match sharing {
        files::Sharing::Personal => Sharing::Personal,
        files::Sharing::Team => Sharing::Team,
        files::Sharing::Editors => Sharing::Editors,
    });
    Ok(Json(SharingRule { sharing, may_share: space.may_share() }))
}

#[derive(Deserialize, ToSchema)]
struct SharingRuleChange {
    space: String,
    sharing: Sharing,
}

/// Change who may share in a team space
///
/// Existing shares and links keep their issuers. Adopting one gives it to the team.
#[utoipa::path(put, path = "/sharing-rule", request_body = SharingRuleChange, responses((status = 204)))]
async fn change_sharing_rule(user: User, Json(change): Json<SharingRuleChange>) -> ApiResult<StatusCode> {
    let sharing = match change.sharing {
        Sharing::Personal => files::Sharing::Personal,
        Sharing::Team => files::Sharing::Team,
        Sharing::Editors => files::Sharing::Editors,
    };
    user.open(&change.space).await?.set_sharing(sharing).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Serialize, ToSchema)]
struct LinkRules {
    enabled: bool,
    require_password: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_lifetime_seconds: Option<u64>,
}

impl From<files::LinkPolicy> for LinkRules {
    fn from(policy: files::LinkPolicy) -> Self {
        Self {
            enabled: !policy.disabled,
            require_password: policy.require_password,
            max_lifetime_seconds: policy.max_lifetime_seconds,
        }
    }
}

#[derive(Serialize, ToSchema)]
struct LinkPolicy {
    /// What links must obey: both of the others.
    effective: LinkRules,
    /// What administrators have set for the cluster and for this space.
    administrators: LinkRules,
    owner: LinkRules,
    /// Whether you may change the owner's rules.
    may_change: bool,
}

/// Show what a space allows for public links
#[utoipa::path(get, path = "/link-policy", params(InSpace), responses((status = 200, body = LinkPolicy)))]
async fn link_policy(user: User, Query(at): Query<InSpace>) -> ApiResult<Json<LinkPolicy>> {
    let files::LinkPolicies { effective, administrators, owner, may_change } =
        user.open(&at.space).await?.link_policies()?;
    Ok(Json(LinkPolicy {
        effective: effective.into(),
        administrators: administrators.into(),
        owner: owner.into(),
        may_change,
    }))
}

#[derive(Deserialize, ToSchema)]
struct LinkRulesChange {
    space: String,
    enabled: Option<bool>,
    require_password: Option<bool>,
    /// 0 removes the limit.
    max_lifetime_seconds: Option<u64>,
}

/// Change the owner's rules for public links
///
/// Omitted fields keep their values. Existing links that break the rules end permanently.
#[utoipa::path(put, path = "/link-policy", request_body = LinkRulesChange, responses((status = 204)))]
async fn change_link_policy(user: User, Json(change): Json<LinkRulesChange>) -> ApiResult<StatusCode> {
    let LinkRulesChange { space, enabled, require_password, max_lifetime_seconds } = change;
    let change = files::LinkPolicyChange { enabled, require_password, max_lifetime_seconds };
    user.open(&space).await?.change_link_policy(change).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct GroupSearch {
    /// A part of the name.
    search: Option<String>,
}

/// List up to 50 groups. To share with one, give `group:NAME` as the user
#[utoipa::path(get, path = "/groups", params(GroupSearch), responses((status = 200, body = [String])))]
async fn find_groups(user: User, Query(wanted): Query<GroupSearch>) -> ApiResult<Json<Vec<String>>> {
    Ok(Json(user.files.find_groups(&user.caller, &wanted.search.unwrap_or_default()).await?))
}
