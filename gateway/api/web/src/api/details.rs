//! Routes for the access list of a file or folder, and for the marks of a folder's list.

use super::{
    comments::Collaborator,
    error::ApiResult,
    extract::{Json, Query, User},
    model::{AtPath, path_text, text},
};
use crate::app::App;
use holdfast_gateway_bucket::admission::Work;
use holdfast_gateway_identity::guests::Guest;
use holdfast_gateway_teamwork::{self as teamwork, Reason};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(get_access)).routes(routes!(get_marks))
}

/// `share` is a share of the item itself, and `folder_share` one of a folder above it. `restriction` is the list of its
/// restricted folder.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum AccessReason {
    Owner,
    Team,
    Share,
    FolderShare,
    Restriction,
}

#[derive(Serialize, ToSchema)]
struct AccessGrant {
    who: Collaborator,
    /// `owner`, `editor` or `viewer`. A manager of a team space has `owner`.
    role: String,
    reason: AccessReason,
    /// The path of the shared folder above, if it is in the space. It is empty for the root.
    #[serde(skip_serializing_if = "Option::is_none")]
    folder: Option<String>,
    /// The grant gives no access at present.
    suspended: bool,
    /// The grant is yours, or that of one of your groups.
    includes_you: bool,
    /// Present if it is that of a guest from outside.
    #[serde(skip_serializing_if = "Option::is_none")]
    guest: Option<Guest>,
}

impl From<teamwork::Grant> for AccessGrant {
    fn from(grant: teamwork::Grant) -> Self {
        let (reason, folder) = match grant.reason {
            Reason::Owner => (AccessReason::Owner, None),
            Reason::Team => (AccessReason::Team, None),
            Reason::Restriction => (AccessReason::Restriction, None),
            Reason::Share => (AccessReason::Share, None),
            Reason::FolderShare(path) => (AccessReason::FolderShare, path.map(path_text)),
        };
        let (who, role) = (grant.who.into(), grant.role.name().to_owned());
        Self {
            who,
            role,
            reason,
            folder,
            suspended: grant.suspended,
            includes_you: grant.includes_caller,
            guest: grant.guest,
        }
    }
}

#[derive(Serialize, ToSchema)]
struct ItemAccess {
    /// The owner comes first.
    grants: Vec<AccessGrant>,
    /// There are more than the 1,000 grants listed.
    has_more: bool,
    /// Active links to the item. Only owners get the counts of links.
    #[serde(skip_serializing_if = "Option::is_none")]
    links: Option<u64>,
    /// Active links to folders above it.
    #[serde(skip_serializing_if = "Option::is_none")]
    links_above: Option<u64>,
    /// The paths of those folders, if they are in the space. The root's is empty.
    linked_folders: Vec<String>,
    /// The unverified name of the visitor who sent the file through an upload link. It is empty if the visitor gave none.
    #[serde(skip_serializing_if = "Option::is_none")]
    sender: Option<String>,
    /// A bucket policy or an ACL may give or deny further access.
    has_other_rules: bool,
}

/// List who has access to a file or folder, and why
#[utoipa::path(get, path = "/files/access", params(AtPath), responses((status = 200, body = ItemAccess)))]
async fn get_access(user: User, Query(at): Query<AtPath>) -> ApiResult<Json<ItemAccess>> {
    let _turn = user.reserve(Work::Listing).await?;
    let space = user.open(&at.space).await?;
    let access = teamwork::access(&user.files, &user.caller, &space, at.path.as_bytes()).await?;
    let (links, links_above) = access.links.unzip();
    let grants = access.grants.into_iter().map(AccessGrant::from).collect();
    let (has_more, has_other_rules) = (access.has_more, access.has_other_rules);
    let (linked_folders, sender) =
        (access.linked_folders.into_iter().map(path_text).collect(), access.sender);
    Ok(Json(ItemAccess { grants, has_more, links, links_above, linked_folders, sender, has_other_rules }))
}

#[derive(Deserialize, ToSchema)]
struct MarksRequest {
    space: String,
    /// The folder.
    path: String,
    /// Up to 200 files in the folder, whose comments are counted.
    names: Option<Vec<String>>,
}

#[derive(Serialize, ToSchema)]
struct CommentCount {
    name: String,
    count: u64,
}

#[derive(Serialize, ToSchema)]
struct FolderMarks {
    /// The names of the children that have a share of their own.
    shared: Vec<String>,
    /// The names of the children that have an active link. Empty for guests.
    linked: Vec<String>,
    /// The folder or one above it is shared, which reaches every child.
    all_shared: bool,
    /// The same for an active link.
    all_linked: bool,
    /// The ids of all your favourites, in any folder.
    favourites: Vec<String>,
    /// Files without comments are left out.
    comments: Vec<CommentCount>,
}

/// Get the marks of a folder's children
#[utoipa::path(post, path = "/files/marks", request_body = MarksRequest, responses((status = 200, body = FolderMarks)))]
async fn get_marks(user: User, Json(request): Json<MarksRequest>) -> ApiResult<Json<FolderMarks>> {
    user.admit(Work::Listing).await?;
    let (space, names) = (user.open(&request.space).await?, request.names.unwrap_or_default());
    let marks = teamwork::marks(&user.files, &user.caller, &space, request.path.as_bytes(), &names).await?;
    Ok(Json(FolderMarks {
        all_shared: marks.is_all_shared,
        all_linked: marks.is_all_linked,
        shared: marks.shared.into_iter().map(text).collect(),
        linked: marks.linked.into_iter().map(text).collect(),
        favourites: marks.favourites.iter().map(ToString::to_string).collect(),
        comments: marks.comments.into_iter().map(|(name, count)| CommentCount { name, count }).collect(),
    }))
}
