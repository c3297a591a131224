//! The search of the OCS API, with one provider: the search service, for names and contents.

use super::is_listed;
use crate::{
    Session,
    error::{Result, fail, unknown_route},
    item::{Item, web_app_path},
    tree::Tree,
};
use holdfast_boxed::boxed;
use holdfast_gateway_files::Located;
use holdfast_gateway_search::{SearchRequest, SearchResult};
use hyper::StatusCode;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

const NAME: &str = "Files";

/// Entries of one page, unless the request says otherwise, and at most.
const LIMIT_DEFAULT: usize = 5;
const LIMIT_MAX: usize = 100;

/// A scan of names that the index lacks can return many empty pages. No further one is requested after this time.
const TIME_MAX: Duration = Duration::from_secs(10);

/// `names` follow `/ocs/vN.php/search/providers`.
#[boxed]
pub(crate) async fn unified(session: &Session, names: &[&str]) -> Result<Value> {
    match names {
        [] => Ok(json!([{ "id": "files", "appId": "files", "name": NAME, "order": 5 }])),
        ["files", "search"] => page(session).await,
        _ => unknown_route(),
    }
}

async fn page(session: &Session) -> Result<Value> {
    let limit = number(session, "limit")?.unwrap_or(LIMIT_DEFAULT).clamp(1, LIMIT_MAX);
    // The apps need a number as the cursor, so it counts the results of earlier pages.
    let shown = number(session, "cursor")?.unwrap_or(0);
    let term = session.request.query("term").unwrap_or_default();
    let (found, has_more) =
        if term.trim().is_empty() { (Vec::new(), false) } else { find(session, term, shown, limit).await? };
    let cursor = shown + found.len();
    let (mut tree, mut entries) = (Tree::open(session).await?, Vec::new());
    for SearchResult { space, path, entry, .. } in found {
        let item = tree.item_of(Located { space, path, entry }).await?;
        entries.extend(item.filter(is_listed).map(|item| describe(session, &item)));
    }
    Ok(json!({ "name": NAME, "isPaginated": has_more, "cursor": cursor, "entries": entries }))
}

fn number(session: &Session, name: &str) -> Result<Option<usize>> {
    match session.request.query(name).filter(|text| !text.is_empty()).map(|text| text.parse::<u32>()) {
        None => Ok(None),
        Some(Ok(number)) => Ok(Some(number as usize)),
        Some(Err(_)) => fail(StatusCode::BAD_REQUEST, format!("the parameter {name} must be a whole number")),
    }
}

/// Up to `limit` results after the first `shown`, and whether there may be more. The search service does its own admission,
/// and ends after a bounded number of results.
async fn find(
    session: &Session,
    text: String,
    shown: usize,
    limit: usize,
) -> Result<(Vec<SearchResult>, bool)> {
    let (started, end) = (Instant::now(), shown + limit);
    let (mut request, mut found) = (SearchRequest { text, ..SearchRequest::default() }, Vec::new());
    loop {
        request.limit = Some((end - found.len()).min(LIMIT_MAX) as u32);
        let page = session.search.find(&session.caller, request.clone()).await?;
        found.extend(page.results);
        request.after = page.next;
        let is_late = started.elapsed() > TIME_MAX;
        if request.after.is_none() || found.len() >= end || (is_late && found.len() > shown) {
            return Ok((found.into_iter().skip(shown).take(limit).collect(), request.after.is_some()));
        }
        if is_late {
            return fail(
                StatusCode::GATEWAY_TIMEOUT,
                "the search took too long: use the web app, which can continue it",
            );
        }
    }
}

/// The iOS app drops an entry that lacks a field, or has one of another type.
fn describe(session: &Session, item: &Item) -> Value {
    let (origin, id, path) = (session.request.origin(), item.file_id(), &item.place.shown);
    let thumbnail = if !item.is_folder() && session.previews.has_thumbnail(item.name(), item.bytes()) {
        format!("{origin}/index.php/core/preview?fileId={id}&x=64&y=64&a=1")
    } else {
        String::new()
    };
    let icon = if item.is_folder() { "icon-folder" } else { "" };
    json!({
        "thumbnailUrl": thumbnail,
        "title": item.name(),
        "subline": path.rsplit_once('/').map_or("", |(folder, _)| folder),
        "resourceUrl": format!("{origin}{}", web_app_path(id)),
        "icon": icon,
        "rounded": false,
        "attributes": { "fileId": id.to_string(), "path": format!("/{path}") },
    })
}
