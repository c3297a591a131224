//! The home page: favourites, recent files, and recent shares.

use super::{
    comments::Collaborator,
    error::{ApiError, ApiResult},
    extract::{Json, Query, User},
    model::{Entry, text},
};
use crate::app::App;
use axum::http::StatusCode;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::admission::Work;
use holdfast_gateway_teamwork as teamwork;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(list_favourites, add_favourite, remove_favourite))
        .routes(routes!(list_recent_files, add_recent_file))
        .routes(routes!(list_recent_shares))
}

#[derive(Serialize, ToSchema)]
struct HomeItem {
    space: String,
    path: String,
    entry: Entry,
    /// When it became a favourite, was opened or changed, or was shared. Shares of single files have no time.
    #[serde(skip_serializing_if = "Option::is_none")]
    at_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    shared_by: Option<Collaborator>,
}

fn items(found: Vec<teamwork::HomeItem>) -> Vec<HomeItem> {
    let item = |found: teamwork::HomeItem| HomeItem {
        space: found.located.space,
        path: text(found.located.path),
        entry: found.located.entry.into(),
        at_ms: found.at_ms,
        shared_by: found.shared_by.map(Collaborator::from),
    };
    found.into_iter().map(item).collect()
}

#[derive(Deserialize, IntoParams, ToSchema)]
#[into_params(parameter_in = Query)]
struct EntryId {
    /// The id of a file or folder.
    id: String,
}

impl EntryId {
    fn node(&self) -> ApiResult<NodeId> {
        let invalid =
            |_| ApiError::invalid("the id must be the number that a listing shows for a file or folder");
        self.id.parse().map(NodeId).map_err(invalid)
    }
}

#[derive(Serialize, ToSchema)]
struct Favourites {
    items: Vec<HomeItem>,
    /// The ids of favourites that are deleted or no longer shared with you. They count towards the limit until removed.
    unavailable: Vec<String>,
}

/// List your favourites, newest first
#[utoipa::path(get, path = "/favourites", responses((status = 200, body = Favourites)))]
async fn list_favourites(user: User) -> ApiResult<Json<Favourites>> {
    let _turn = user.reserve(Work::Listing).await?;
    let list = teamwork::favourites(&user.files, &user.caller).await?;
    let unavailable = list.unavailable.iter().map(ToString::to_string).collect();
    Ok(Json(Favourites { items: items(list.items), unavailable }))
}

/// Add a file or folder to your favourites
#[utoipa::path(put, path = "/favourites", request_body = EntryId, responses((status = 204)))]
async fn add_favourite(user: User, Json(entry): Json<EntryId>) -> ApiResult<StatusCode> {
    teamwork::add_favourite(&user.files, &user.caller, entry.node()?).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Remove a favourite
#[utoipa::path(delete, path = "/favourites", params(EntryId), responses((status = 204)))]
async fn remove_favourite(user: User, Query(entry): Query<EntryId>) -> ApiResult<StatusCode> {
    teamwork::remove_favourite(&user.files, &user.caller, entry.node()?).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List the files that you opened or changed lately, newest first
#[utoipa::path(get, path = "/recent", responses((status = 200, body = Vec<HomeItem>)))]
async fn list_recent_files(user: User) -> ApiResult<Json<Vec<HomeItem>>> {
    let _turn = user.reserve(Work::Listing).await?;
    Ok(Json(items(teamwork::recent_files(&user.files, &user.caller).await?)))
}

/// Record that you opened a file
#[utoipa::path(post, path = "/recent", request_body = EntryId, responses((status = 204)))]
async fn add_recent_file(user: User, Json(entry): Json<EntryId>) -> ApiResult<StatusCode> {
    teamwork::record_opened(&user.files, &user.caller, entry.node()?).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List the folders and files that were shared with you lately
#[utoipa::path(get, path = "/recent/shares", responses((status = 200, body = Vec<HomeItem>)))]
async fn list_recent_shares(user: User) -> ApiResult<Json<Vec<HomeItem>>> {
    let _turn = user.reserve(Work::Listing).await?;
    Ok(Json(items(teamwork::recent_shares(&user.files, &user.caller).await?)))
}
