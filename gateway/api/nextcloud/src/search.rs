//! WebDAV's SEARCH, the report of favourites, and the search of the OCS API.
//!
//! The Android app deletes its copy of any photo that a SEARCH should have found. So an answer is complete and in order up
//! to its limit, or the request fails. The search index lags, so only [`unified`] finds
//! files in it.

mod like;
mod query;
mod results;
mod unified;
mod walk;

pub(crate) use unified::unified;

use crate::{
    Session,
    error::{Answer, Failure, Result, fail, not_found},
    item::Item,
    multistatus::{Wanted, children},
    propfind::{DEFAULT_PROPERTIES, describe},
    tree::Tree,
};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::admission::Work;
use holdfast_gateway_files::check_path;
use holdfast_gateway_teamwork::{favourite_ids, favourites};
use hyper::StatusCode;
use percent_encoding::percent_decode_str;
use query::{Depth, Field, Lookup, Query, is_yes, text_of};
use results::Results;
use std::collections::BTreeSet;
use xmltree::{Element, XMLNode};

/// Answers a SEARCH with a `d:basicsearch` (RFC 5323).
#[boxed]
pub(crate) async fn basic(session: &Session) -> Answer {
    let Some(mut search) = session.request.xml()?.and_then(|mut root| root.take_child("basicsearch")) else {
        return fail(StatusCode::BAD_REQUEST, "send a d:searchrequest with a d:basicsearch");
    };
    let query = Query::parse(&search).map_err(|message| Failure::new(StatusCode::BAD_REQUEST, message))?;
    let wanted = selected(search.take_child("select"));
    // The parsed XML is large, and the request may have to wait.
    drop(search);
    let path = scope_path(&query.href, &session.caller.user)?;
    let lookup = query.condition.lookup();
    match &lookup {
        None => session.admit(Work::Search).await?,
        Some(lookup) if lookup.has_favourites => session.admit(Work::Listing).await?,
        Some(_) => {}
    }
    let mut tree = Tree::open(session).await?;
    let scope = Scope::open(&mut tree, &path, query.depth).await?;
    let mut favourites = BTreeSet::new();
    if query.uses(Field::Favourite) {
        let ids = favourite_ids(&session.files, &session.caller).await?;
        favourites.extend(ids.into_iter().map(|(id, _)| id));
    }
    let mut results = Results::new(query, favourites);
    match lookup {
        Some(lookup) => {
            for item in look_up(session, &mut tree, &scope, lookup).await? {
                results.prepare(session, item.place.space(), vec![&item.entry]).await?;
                results.offer(item);
            }
        }
        None => walk::search(session, &mut tree, &scope, &mut results).await?,
    }
    describe(session, wanted, results.finish()?).await
}

/// Answers a REPORT with an `oc:filter-files`. Holdfast has no tags, so only the rule for favourites matches anything.
#[boxed]
pub(crate) async fn report(session: &Session, path: &str) -> Answer {
    let Some(filter) = session.request.xml()?.filter(|root| root.name == "filter-files") else {
        return fail(StatusCode::BAD_REQUEST, "the only supported report is oc:filter-files");
    };
    let has_favourites = filter.get_child("filter-rules").is_some_and(|rules| {
        children(rules).next().is_some()
            && children(rules).all(|rule| rule.name == "favorite" && is_yes(&text_of(rule)))
    });
    let wanted = Wanted::within(Some(&filter), DEFAULT_PROPERTIES);
    drop(filter);
    session.admit(Work::Listing).await?;
    let mut tree = Tree::open(session).await?;
    let scope = Scope::open(&mut tree, path, Depth::Infinity).await?;
    let items = look_up(session, &mut tree, &scope, Lookup { ids: Vec::new(), has_favourites }).await?;
    describe(session, wanted, items).await
}

/// The properties of a `d:select`. The Android app asks for some in other namespaces than those in which it reads them.
fn selected(mut select: Option<Element>) -> Wanted {
    if let Some(prop) = select.as_mut().and_then(|select| select.get_mut_child("prop")) {
        for property in prop.children.iter_mut().filter_map(XMLNode::as_mut_element) {
            if property.name == "has-preview" {
                property.namespace = Some("http://nextcloud.org/ns".to_owned());
            } else if property.namespace.as_deref() == Some("http://nextcloud.com/ns") {
                property.namespace = Some("http://owncloud.org/ns".to_owned());
            }
        }
    }
    Wanted::within(select.as_ref(), DEFAULT_PROPERTIES)
}

/// The path in the tree for a scope's `/files/USER/PATH`. The apps do not percent-encode the path.
fn scope_path(href: &str, own: &str) -> Result<String> {
    let names: Vec<&str> = href.split('/').filter(|name| !name.is_empty()).collect();
    let (["files", user, path @ ..] | ["remote.php", "dav", "files", user, path @ ..]) = names.as_slice()
    else {
        return fail(StatusCode::BAD_REQUEST, format!("the scope must be /files/{own} or a folder in it"));
    };
    if *user != own && percent_decode_str(user).decode_utf8_lossy() != own {
        return fail(StatusCode::FORBIDDEN, format!("the scope must have your own user name, {own}"));
    }
    let path = path.join("/");
    check_path(path.as_bytes())?;
    Ok(path)
}

/// The part of the tree that is searched.
struct Scope {
    /// `None` for the root, which includes the mounts.
    start: Option<Item>,
    depth: Depth,
}

impl Scope {
    #[boxed]
    async fn open(tree: &mut Tree, path: &str, depth: Depth) -> Result<Self> {
        if path.is_empty() {
            return Ok(Self { start: None, depth });
        }
        let named = tree.place(path).await?;
        let stored = named.space().resolve(&named.path).await?;
        let entry = named.space().stat_preferring_folder(&stored).await?;
        let (Some(place), Some(entry)) = (tree.place_in(&named.branch, &stored), entry) else {
            return not_found();
        };
        Ok(Self { start: Some(Item { place, entry }), depth })
    }

    fn contains(&self, item: &Item) -> bool {
        let (start, path) = (self.start.as_ref().map_or("", |start| &start.place.shown), &item.place.shown);
        let below = match path.strip_prefix(start) {
            Some("") => return true,
            Some(rest) if start.is_empty() => Some(rest),
            rest => rest.and_then(|rest| rest.strip_prefix('/')),
        };
        below.is_some_and(|below| match self.depth {
            Depth::Zero => false,
            Depth::One => !below.contains('/'),
            Depth::Infinity => true,
        })
    }
}

/// The items of a lookup that are in the scope, each once.
#[boxed]
async fn look_up(session: &Session, tree: &mut Tree, scope: &Scope, lookup: Lookup) -> Result<Vec<Item>> {
    let mut items: Vec<Item> = Vec::new();
    for id in lookup.ids {
        items.extend(tree.item_with_id(id).await?);
    }
    if lookup.has_favourites {
        for favourite in favourites(&session.files, &session.caller).await?.items {
            items.extend(tree.item_of(favourite.located).await?);
        }
    }
    let mut seen = BTreeSet::new();
    items.retain(|item| scope.contains(item) && is_listed(item) && seen.insert(item.unique_id()));
    Ok(items)
}

/// False for a path that only S3 can express, which no listing shows.
fn is_listed(item: &Item) -> bool {
    check_path(&item.place.path).is_ok()
}
