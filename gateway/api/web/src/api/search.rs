//! Searches names and contents, and turns a space's content search on or off.

use super::{
    error::{ApiError, ApiResult},
    extract::{Json, Query, User},
    model::{Entry, InSpace, text},
};
use crate::app::App;
use axum::extract::State;
use holdfast_gateway_files::Space;
use holdfast_gateway_search::{Kind, SearchRequest, SearchResult, SortOrder, mode};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(search_files)).routes(routes!(get_content_search, set_content_search))
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum SearchOrder {
    Relevance,
    Newest,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct FileSearchQuery {
    /// Words, "phrases", -words, patterns such as `*.pdf`, and filters such as `type:pdf`. Case and accents are ignored.
    q: Option<String>,
    /// The id of a space. Without it, everything that you may read is searched.
    space: Option<String>,
    /// A folder in `space`.
    folder: Option<String>,
    /// Any of folder, document, spreadsheet, presentation, pdf, text, mail, image, video, audio, archive and other,
    /// separated by commas.
    kinds: Option<String>,
    /// All bounds are inclusive.
    modified_from_ms: Option<i64>,
    modified_to_ms: Option<i64>,
    bytes_min: Option<u64>,
    bytes_max: Option<u64>,
    /// The person who saved the current version: a user name, a full name, an address, or `me`.
    person: Option<String>,
    /// `relevance` by default.
    #[param(inline)]
    order: Option<SearchOrder>,
    /// The time zone of the dates in `q`, in minutes east of UTC.
    utc_offset_minutes: Option<i32>,
    /// The `next` of the page before. The other parameters must stay the same.
    after: Option<String>,
    /// 30 by default, and at most 100.
    limit: Option<u32>,
}

impl FileSearchQuery {
    /// An empty text counts as absent, because forms send all their fields.
    fn into_request(self) -> ApiResult<SearchRequest> {
        let given = |value: Option<String>| value.filter(|value| !value.is_empty());
        let names = self.kinds.unwrap_or_default();
        let kinds = names.split(',').map(str::trim).filter(|name| !name.is_empty()).map(str::parse::<Kind>);
        Ok(SearchRequest {
            text: self.q.unwrap_or_default(),
            space: given(self.space),
            folder: self.folder.unwrap_or_default().into_bytes(),
            kinds: kinds.collect::<Result<_, String>>().map_err(ApiError::invalid)?,
            modified_from_ms: self.modified_from_ms,
            modified_to_ms: self.modified_to_ms,
            bytes_min: self.bytes_min,
            bytes_max: self.bytes_max,
            person: given(self.person),
            order: match self.order {
                Some(SearchOrder::Relevance) | None => SortOrder::Relevance,
                Some(SearchOrder::Newest) => SortOrder::Newest,
            },
            adds_near: true,
            utc_offset_minutes: self.utc_offset_minutes.unwrap_or(0),
            after: given(self.after),
            limit: self.limit,
        })
    }
}

#[derive(Serialize, ToSchema)]
struct PassagePart {
    /// Plain text.
    text: String,
    is_match: bool,
}

#[derive(Serialize, ToSchema)]
struct FileSearchResult {
    /// The id of one of your spaces.
    space: String,
    space_name: String,
    /// Empty for a shared folder itself.
    path: String,
    entry: Entry,
    can_edit: bool,
    /// It matches only with other forms of the words, or with the names of its folders. Such results follow the exact ones.
    is_near: bool,
    /// The text around a match in the content. Empty if only the name matches.
    passage: Vec<PassagePart>,
}

impl From<SearchResult> for FileSearchResult {
    fn from(result: SearchResult) -> Self {
        let SearchResult { space, space_name, path, entry, can_edit, is_near, passage } = result;
        let passage = passage
            .into_iter()
            .map(|part| PassagePart { text: part.text, is_match: part.is_match })
            .collect();
        Self { space, space_name, path: text(path), entry: entry.into(), can_edit, is_near, passage }
    }
}

/// A page can be empty and still have a `next`.
#[derive(Serialize, ToSchema)]
struct FileSearchPage {
    results: Vec<FileSearchResult>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
    /// Files may be missing from the results, because the index is not up to date.
    incomplete: bool,
}

/// Search the names and contents of everything that you may read
#[utoipa::path(get, path = "/search/files", params(FileSearchQuery), responses((status = 200, body = FileSearchPage)))]
async fn search_files(
    State(app): State<App>,
    user: User,
    Query(query): Query<FileSearchQuery>,
) -> ApiResult<Json<FileSearchPage>> {
    let request = query.into_request()?;
    let page = app.search.find(&user.caller, request).await?;
    let results = page.results.into_iter().map(FileSearchResult::from).collect();
    Ok(Json(FileSearchPage { results, next: page.next, incomplete: page.incomplete }))
}

#[derive(Serialize, ToSchema)]
struct SpaceContentSearch {
    /// Search finds words inside the space's files. Names are always searched.
    enabled: bool,
    /// The owner has not turned it on or off.
    is_default: bool,
    /// The space encrypts its files. The index holds their text unencrypted.
    is_encrypted: bool,
    /// Whether you may change the setting.
    may_change: bool,
}

impl SpaceContentSearch {
    fn new(space: &Space, setting: mode::Setting) -> Self {
        let mode::Setting { enabled, is_default, is_encrypted } = setting;
        Self { enabled, is_default, is_encrypted, may_change: space.may_configure() }
    }
}

/// Show whether the contents of a space's files are searched
#[utoipa::path(get, path = "/content-search", params(InSpace), responses((status = 200, body = SpaceContentSearch)))]
async fn get_content_search(user: User, Query(at): Query<InSpace>) -> ApiResult<Json<SpaceContentSearch>> {
    let space = user.open(&at.space).await?;
    Ok(Json(SpaceContentSearch::new(&space, mode::setting(space.bucket()))))
}

#[derive(Deserialize, ToSchema)]
struct SpaceContentSearchChange {
    space: String,
    /// Without it, the space returns to its default.
    enabled: Option<bool>,
}

/// Turn a space's content search on or off
///
/// Only its owner or a manager of its team may. By default it is on for spaces, and off for plain and for encrypted buckets.
#[utoipa::path(put, path = "/content-search", request_body = SpaceContentSearchChange, responses((status = 200, body = SpaceContentSearch)))]
async fn set_content_search(
    user: User,
    Json(change): Json<SpaceContentSearchChange>,
) -> ApiResult<Json<SpaceContentSearch>> {
    let space = user.open(&change.space).await?;
    let setting = mode::set_for_space(&space, change.enabled).await?;
    Ok(Json(SpaceContentSearch::new(&space, setting)))
}
