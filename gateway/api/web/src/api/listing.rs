//! Lists a folder, searches a space, and finds a file by its id.

use super::{
    error::{ApiError, ApiResult},
    extract::{Json, Query, User},
    locks::FileLock,
    model::{Entry, FolderAccess, Found, page_token, parse_page_token, path_text, text},
};
use crate::app::App;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::admission::Work;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

const PAGE_DEFAULT: u32 = 1000;
const PAGE_MAX: u32 = 10_000;

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(list_folder)).routes(routes!(search)).routes(routes!(find_by_id))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct ListQuery {
    space: String,
    path: String,
    /// The `next` of the page before.
    after: Option<String>,
    /// 1,000 by default, and at most 10,000.
    limit: Option<u32>,
}

#[derive(Serialize, ToSchema)]
struct Listing {
    /// The id of the listed folder.
    folder: String,
    /// In byte order of their names.
    entries: Vec<Entry>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
    /// Pass the first page's cursor to /events to follow changes.
    cursor: u64,
    /// If false, deleting or replacing a file is permanent.
    keeps_versions: bool,
    /// Present if the folder, or one above it, is restricted. It then replaces your role in the space.
    #[serde(skip_serializing_if = "Option::is_none")]
    restricted: Option<FolderAccess>,
}

/// List a folder
#[utoipa::path(get, path = "/files", params(ListQuery), responses((status = 200, body = Listing)))]
async fn list_folder(user: User, Query(query): Query<ListQuery>) -> ApiResult<Json<Listing>> {
    let _turn = user.reserve(Work::Listing).await?;
    let space = user.open(&query.space).await?;
    let (path, limit) = (query.path.as_bytes(), query.limit.unwrap_or(PAGE_DEFAULT).clamp(1, PAGE_MAX));
    let start = parse_page_token(query.after.as_deref())?;
    let (first, locks) = futures::try_join!(space.list_directory(path, start, limit), space.locks())?;
    let mut entries: Vec<Entry> = first.entries.into_iter().map(Entry::from).collect();
    let mut after = first.after;
    while let Some(from) = after.take_if(|_| entries.len() < limit as usize) {
        let page = space.list_directory(path, from, limit - entries.len() as u32).await?;
        entries.extend(page.entries.into_iter().map(Entry::from));
        after = page.after;
    }
    for entry in &mut entries {
        entry.lock = FileLock::in_folder(&locks, &query.path, &entry.name);
    }
    let folder = first.directory.to_string();
    Ok(Json(Listing {
        folder,
        entries,
        next: page_token(after),
        cursor: first.cursor,
        keeps_versions: space.keeps_versions(),
        restricted: space.folder_access(&space.resolve(path).await?).map(FolderAccess::from),
    }))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct SearchQuery {
    space: String,
    /// Words that a name must all contain. Case is ignored.
    q: String,
    /// The `next` of the page before.
    after: Option<String>,
}

/// A page can be empty and still have a `next`.
#[derive(Serialize, ToSchema)]
struct SearchPage {
    results: Vec<Found>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

/// Search a space by name
#[utoipa::path(get, path = "/search", params(SearchQuery), responses((status = 200, body = SearchPage)))]
async fn search(user: User, Query(query): Query<SearchQuery>) -> ApiResult<Json<SearchPage>> {
    let after = parse_page_token(query.after.as_deref())?;
    let _turn = user.reserve(Work::Search).await?;
    let page = user.open(&query.space).await?.search(&query.q, &after).await?;
    let results =
        page.found.into_iter().map(|(path, entry)| Found { path: path_text(path), entry: entry.into() });
    Ok(Json(SearchPage { results: results.collect(), next: page_token(page.after) }))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct IdQuery {
    /// The `id` of a file or folder.
    id: String,
}

/// Where the signed-in user finds a file or folder.
#[derive(Serialize, ToSchema)]
struct Located {
    /// The id of one of the user's spaces.
    space: String,
    /// Empty for a shared folder itself.
    path: String,
    entry: Entry,
}

/// Find a file or folder by its id
#[utoipa::path(get, path = "/files/by-id", params(IdQuery), responses((status = 200, body = Located)))]
async fn find_by_id(user: User, Query(query): Query<IdQuery>) -> ApiResult<Json<Located>> {
    let invalid =
        |_| ApiError::invalid("the id must be the number that a listing shows for a file or folder");
    let id = query.id.parse().map(NodeId).map_err(invalid)?;
    let _turn = user.reserve(Work::Listing).await?;
    let found = user.files.locate(&user.caller, id).await?;
    Ok(Json(Located { space: found.space, path: text(found.path), entry: found.entry.into() }))
}
