//! Public links, as the owner of a space creates, lists, edits and removes them.

use super::{
    error::ApiResult,
    extract::{Json, Path, Query, User},
    model::{InSpace, path_text},
};
use crate::app::App;
use axum::{Extension, http::StatusCode};
use holdfast_gateway_common::BasePath;
use holdfast_gateway_files::{self as files, LinkAddress, LinkDetails, LinkInfo, LinkSettings};
use serde::{Deserialize, Deserializer, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(list_links, create_link))
        .routes(routes!(edit_link, remove_link))
        .routes(routes!(adopt_link))
}

#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum LinkKind {
    Download,
    Upload,
}

/// Why a link's address cannot be shown.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum LinkHidden {
    NotStored,
    KeyUnavailable,
    NotCreator,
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
    /// Its creator has left, and adopting the link makes it work again.
    adoptable: bool,
    /// Its folder is in the trash, and `path` begins with `[in trash] `. The link is inactive until the folder is restored.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    in_trash: bool,
    created_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    label: Option<String>,
    /// The link's URL without its origin. If it is absent, `hidden` gives the reason.
    #[serde(skip_serializing_if = "Option::is_none")]
    url_path: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    hidden: Option<LinkHidden>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_file_bytes: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_total_bytes: Option<u64>,
    views: u64,
    downloads: u64,
    received_files: u64,
    received_bytes: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_used_ms: Option<u64>,
}

impl Link {
    fn new(base: &BasePath, LinkDetails { info, created_ms, settings, usage, address }: LinkDetails) -> Self {
        let LinkInfo {
            name,
            path,
            kind,
            until_ms,
            downloads,
            has_password,
            creator,
            active,
            adoptable,
            in_trash,
        } = info;
        let hidden = match address {
            LinkAddress::Url(_) => None,
            LinkAddress::NotStored => Some(LinkHidden::NotStored),
            LinkAddress::KeyUnavailable => Some(LinkHidden::KeyUnavailable),
            LinkAddress::NotCreator => Some(LinkHidden::NotCreator),
        };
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
            adoptable,
            in_trash,
            created_ms,
            label: settings.label,
            url_path: address.url_path().map(|path| format!("{base}{path}")),
            hidden,
            max_file_bytes: settings.max_file_bytes,
            max_total_bytes: settings.max_total_bytes,
            views: usage.views,
            downloads: usage.downloads,
            received_files: usage.files,
            received_bytes: usage.bytes,
            last_used_ms: usage.last_used_ms,
        }
    }
}

/// List the links of a space that have not expired
#[utoipa::path(get, path = "/links", params(InSpace), responses((status = 200, body = [Link])))]
async fn list_links(
    Extension(base): Extension<BasePath>,
    user: User,
    Query(at): Query<InSpace>,
) -> ApiResult<Json<Vec<Link>>> {
    Ok(Json(
        user.open(&at.space)
            .await?
            .describe_links()
            .await?
            .into_iter()
            .map(|link| Link::new(&base, link))
            .collect(),
    ))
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
    /// Visitors do not see it.
    label: Option<String>,
    /// The largest file that an upload link takes.
    max_file_bytes: Option<u64>,
    /// The most that an upload link takes in all.
    max_total_bytes: Option<u64>,
}

#[derive(Serialize, ToSchema)]
struct CreatedLink {
    id: String,
    /// The link's URL without its origin. It holds the link's secret.
    url_path: String,
}

/// Create a link for people without an account
#[utoipa::path(post, path = "/links", request_body = NewLink, responses((status = 200, body = CreatedLink)))]
async fn create_link(
    Extension(base): Extension<BasePath>,
    user: User,
    Json(new): Json<NewLink>,
) -> ApiResult<Json<CreatedLink>> {
    let NewLink {
        space,
        path,
        kind,
        password,
        expires_ms,
        downloads,
        label,
        max_file_bytes,
        max_total_bytes,
    } = new;
    let settings = LinkSettings { label, max_file_bytes, max_total_bytes };
    let kind = match kind {
        LinkKind::Download => files::LinkKind::Download,
        LinkKind::Upload => files::LinkKind::Upload,
    };
    let new =
        files::NewLink { path: path.into_bytes(), kind, password, until_ms: expires_ms, downloads, settings };
    let space = user.open(&space).await?;
    space.require_unambiguous(&new.path).await?;
    let created = space.create_link(new).await?;
    Ok(Json(CreatedLink { url_path: format!("{base}{}", created.url_path()), id: created.name }))
}

/// Tells a field that is null from one that is omitted.
fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(field: D) -> Result<Option<T>, D::Error> {
    T::deserialize(field).map(Some)
}

/// An omitted field keeps its value, and null removes it.
#[derive(Deserialize, ToSchema)]
struct LinkChange {
    space: String,
    #[serde(default, deserialize_with = "present")]
    #[schema(value_type = Option<String>)]
    label: Option<Option<String>>,
    /// After a change, visitors must enter the new password.
    #[serde(default, deserialize_with = "present")]
    #[schema(value_type = Option<String>)]
    password: Option<Option<String>>,
    /// Null gives the longest lifetime that the link policy allows.
    #[serde(default, deserialize_with = "present")]
    #[schema(value_type = Option<u64>)]
    expires_ms: Option<Option<u64>>,
    /// The downloads that are left from now on.
    #[serde(default, deserialize_with = "present")]
    #[schema(value_type = Option<u64>)]
    downloads: Option<Option<u64>>,
    #[serde(default, deserialize_with = "present")]
    #[schema(value_type = Option<u64>)]
    max_file_bytes: Option<Option<u64>>,
    #[serde(default, deserialize_with = "present")]
    #[schema(value_type = Option<u64>)]
    max_total_bytes: Option<Option<u64>>,
}

/// Change a link, which keeps its address
#[utoipa::path(patch, path = "/links/{id}", params(("id" = String, Path)), request_body = LinkChange, responses((status = 204)))]
async fn edit_link(
    user: User,
    Path(id): Path<String>,
    Json(change): Json<LinkChange>,
) -> ApiResult<StatusCode> {
    let LinkChange { space, label, password, expires_ms, downloads, max_file_bytes, max_total_bytes } =
        change;
    let change = files::LinkChange {
        label,
        password,
        until_ms: expires_ms,
        downloads,
        max_file_bytes,
        max_total_bytes,
    };
    user.open(&space).await?.edit_link(&id, change).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, ToSchema)]
struct AdoptLink {
    space: String,
}

/// Become the creator of a link whose creator has left. It keeps its address
#[utoipa::path(post, path = "/links/{id}/adopt", params(("id" = String, Path)), request_body = AdoptLink, responses((status = 204)))]
async fn adopt_link(
    user: User,
    Path(id): Path<String>,
    Json(link): Json<AdoptLink>,
) -> ApiResult<StatusCode> {
    user.open(&link.space).await?.adopt_link(&id).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Remove a link
#[utoipa::path(delete, path = "/links/{id}", params(("id" = String, Path), InSpace), responses((status = 204)))]
async fn remove_link(user: User, Path(id): Path<String>, Query(at): Query<InSpace>) -> ApiResult<StatusCode> {
    user.open(&at.space).await?.remove_link(&id).await?;
    Ok(StatusCode::NO_CONTENT)
}
