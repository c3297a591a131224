//! Shares with other users, and public links. Only a space's owner can give and list them.

use super::{
    error::ApiResult,
    extract::{Json, Path, Query, User},
    model::{EntryKind, InSpace, path_text},
};
use crate::app::App;
use axum::http::StatusCode;
use holdfast_gateway_files::{self as files, LinkInfo, ShareInfo};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(find_groups))
        .routes(routes!(list_shares, share, unshare))
        .routes(routes!(list_links, create_link))
        .routes(routes!(remove_link))
        .routes(routes!(adopt_share))
        .routes(routes!(decline_share))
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
    /// The share gives nothing: it is `in_trash`, or its issuer has left, or is disabled or deleted, and nobody has adopted it.
    suspended: bool,
    /// Its folder is in the trash, and `path` begins with `[in trash] `. The share returns when the folder is restored.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    in_trash: bool,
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
        suspended: share.suspended,
        in_trash: share.in_trash,
    };
    Ok(Json(user.open(&at.space).await?.list_shares().await?.into_iter().map(convert).collect()))
}

#[derive(Deserialize, ToSchema)]
struct NewShare {
    space: String,
    /// A folder or a file; empty for the whole space.
    path: String,
    user: String,
    /// `viewer` or `editor`.
    role: Role,
}

/// Share a folder or a file with a user, or change the user's role
#[utoipa::path(put, path = "/shares", request_body = NewShare, responses((status = 204)))]
async fn share(user: User, Json(new): Json<NewShare>) -> ApiResult<StatusCode> {
    let space = user.open(&new.space).await?;
    space.require_unambiguous(new.path.as_bytes()).await?;
    space.share_entry(new.path.as_bytes(), &new.user, new.role.into()).await?;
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

#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum LinkKind {
    Download,
    Upload,
}

#[derive(Serialize, ToSchema)]
struct Link {
    id: String,
    path: String,
    kind: LinkKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    expires_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    downloads_left: Option<u64>,
    has_password: bool,
    creator: String,
    /// False if the link policy has ended the link, or its creator can no longer share the space.
    active: bool,
    /// Its folder is in the trash, and `path` begins with `[in trash] `. The link is inactive until the folder is restored.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    in_trash: bool,
}

impl From<LinkInfo> for Link {
    fn from(
        LinkInfo { name, path, kind, until_ms, downloads, has_password, creator, active, in_trash }: LinkInfo,
    ) -> Self {
        let kind = match kind {
            files::LinkKind::Download => LinkKind::Download,
            files::LinkKind::Upload => LinkKind::Upload,
        };
        let path = path_text(path);
        Self {
            id: name,
            path,
            kind,
            expires_ms: until_ms,
            downloads_left: downloads,
            has_password,
            creator,
            active,
            in_trash,
        }
    }
}

/// List the links of a space that have not expired
#[utoipa::path(get, path = "/links", params(InSpace), responses((status = 200, body = [Link])))]
async fn list_links(user: User, Query(at): Query<InSpace>) -> ApiResult<Json<Vec<Link>>> {
    Ok(Json(user.open(&at.space).await?.list_links().await?.into_iter().map(Link::from).collect()))
}

#[derive(Deserialize, ToSchema)]
struct NewLink {
    space: String,
    /// Empty for the whole space. An upload link needs a folder.
    path: String,
    kind: LinkKind,
    password: Option<String>,
    /// When the link expires.
    expires_ms: Option<u64>,
    /// How often a download link can be used.
    downloads: Option<u64>,
}

#[derive(Serialize, ToSchema)]
struct CreatedLink {
    id: String,
    /// The link's URL without its origin. It holds the link's secret, and cannot be shown again.
    url_path: String,
}

/// Create a link for people without an account
#[utoipa::path(post, path = "/links", request_body = NewLink, responses((status = 200, body = CreatedLink)))]
async fn create_link(user: User, Json(new): Json<NewLink>) -> ApiResult<Json<CreatedLink>> {
    let NewLink { space, path, kind, password, expires_ms, downloads } = new;
    let kind = match kind {
        LinkKind::Download => files::LinkKind::Download,
        LinkKind::Upload => files::LinkKind::Upload,
    };
    let new = files::NewLink { path: path.into_bytes(), kind, password, until_ms: expires_ms, downloads };
    let space = user.open(&space).await?;
    space.require_unambiguous(&new.path).await?;
    let created = space.create_link(new).await?;
    Ok(Json(CreatedLink { url_path: created.url_path().to_owned(), id: created.name }))
}

/// Remove a link
#[utoipa::path(delete, path = "/links/{id}", params(("id" = String, Path), InSpace), responses((status = 204)))]
async fn remove_link(user: User, Path(id): Path<String>, Query(at): Query<InSpace>) -> ApiResult<StatusCode> {
    user.open(&at.space).await?.remove_link(&id).await?;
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
