//! The home page: favourites, recent files, and recent shares. Only ids are stored, and each request authorizes them.

use crate::readers::{LOOKUPS_AT_ONCE, Named, if_reachable};
use futures::future::try_join_all;
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_files::{
    Caller, Entry, ErrorKind, EventKind, Files, GatewayError, Located, Result, UPLOAD_LINK_DEVICE,
};
use holdfast_gateway_identity::attached::Attached;
use serde::{Deserialize, Serialize};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

const FAVOURITE_PREFIX: &str = "favourite/";
const RECENT: &str = "recent";

/// Favourites of a user. They are listed in one response, and each costs a lookup.
const FAVOURITES_MAX: u32 = 500;

/// Recent files that are kept and listed.
const RECENT_MAX: usize = 30;

/// Spaces whose newest activity is searched for the user's own changes. There is no index of changes by user.
const SEARCHED_SPACES_MAX: usize = 5;

/// Recent shares of folders that are listed, and as many of files.
const SHARES_MAX: usize = 10;

#[derive(Serialize, Deserialize)]
struct Favourite {
    added_ms: u64,
}

#[derive(Serialize, Deserialize)]
struct Opened {
    node: u64,
    at_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HomeItem {
    pub located: Located,
    /// When it became a favourite, was opened or changed, or was shared.
    pub at_ms: Option<u64>,
    pub shared_by: Option<Named>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HomeList {
    pub items: Vec<HomeItem>,
    /// The ids that the caller cannot reach now.
    pub unavailable: Vec<NodeId>,
}

fn records(files: &Files, caller: &Caller) -> Attached {
    Attached::of_user(files.gateway().meta(), &caller.user)
}

#[boxed]
async fn reach(files: &Files, caller: &Caller, node: NodeId) -> Result<Option<Located>> {
    if_reachable(files.locate(caller, node).await)
}

async fn reach_all(files: &Files, caller: &Caller, wanted: &[(NodeId, u64)]) -> Result<HomeList> {
    let mut list = HomeList::default();
    for some in wanted.chunks(LOOKUPS_AT_ONCE) {
        let lookups: Vec<_> = some.iter().map(|(node, _)| reach(files, caller, *node)).collect();
        let found = try_join_all(lookups).await?;
        for (&(node, at_ms), located) in some.iter().zip(found) {
            match located {
                Some(located) => list.items.push(HomeItem { located, at_ms: Some(at_ms), shared_by: None }),
                None => list.unavailable.push(node),
            }
        }
    }
    Ok(list)
}

/// The record name, the time and the present id of each favourite.
async fn stored_favourites(files: &Files, caller: &Caller) -> Result<Vec<((String, u64), NodeId)>> {
    // Concurrent requests can exceed the limit by a few.
    let page = records(files, caller).page::<Favourite>(FAVOURITE_PREFIX, None, 2 * FAVOURITES_MAX).await?;
    let (mut stored, mut ids) = (Vec::new(), Vec::new());
    for (name, favourite) in page.records {
        if let Some(id) = name.strip_prefix(FAVOURITE_PREFIX).and_then(|id| id.parse().ok()) {
            ids.push(NodeId(id));
            stored.push((name, favourite.added_ms));
        }
    }
    Ok(stored.into_iter().zip(files.present_ids(ids).await?).collect())
}

/// The caller's favourites with the times when they were added, newest first.
pub async fn favourite_ids(files: &Files, caller: &Caller) -> Result<Vec<(NodeId, u64)>> {
    let stored = stored_favourites(files, caller).await?.into_iter();
    let mut ids = Vec::from_iter(BTreeMap::from_iter(stored.map(|((_, added_ms), id)| (id, added_ms))));
    ids.sort_by_key(|(_, added_ms)| Reverse(*added_ms));
    Ok(ids)
}

/// The caller's favourites, newest first.
///
/// # Errors
/// If the metadata service does not answer.
#[boxed]
pub async fn favourites(files: &Files, caller: &Caller) -> Result<HomeList> {
    reach_all(files, caller, &favourite_ids(files, caller).await?).await
}

/// # Errors
/// If the caller cannot reach the file or folder, or has too many favourites.
#[boxed]
pub async fn add_favourite(files: &Files, caller: &Caller, node: NodeId) -> Result<()> {
    let node = files.locate(caller, node).await?.entry.node;
    let known = stored_favourites(files, caller).await?;
    if known.iter().any(|(_, id)| *id == node) {
        return Ok(());
    }
    if known.len() >= FAVOURITES_MAX as usize {
        let message = format!("you can have at most {FAVOURITES_MAX} favourites: remove some");
        return Err(GatewayError::new(ErrorKind::Invalid, message));
    }
    let name = format!("{FAVOURITE_PREFIX}{node}");
    Ok(records(files, caller).put(&name, &Favourite { added_ms: unix_ms() }).await?)
}

/// Removes a favourite, even one that the caller cannot reach.
///
/// # Errors
/// If the metadata service does not answer.
#[boxed]
pub async fn remove_favourite(files: &Files, caller: &Caller, node: NodeId) -> Result<()> {
    let present = files.present_ids(vec![node]).await?;
    for ((name, _), id) in stored_favourites(files, caller).await? {
        if present.contains(&id) || name == format!("{FAVOURITE_PREFIX}{node}") {
            records(files, caller).remove(&name).await?;
        }
    }
    Ok(())
}

/// Records that the caller has opened a file.
///
/// # Errors
/// If the caller cannot reach it, or it is a folder.
#[boxed]
pub async fn record_opened(files: &Files, caller: &Caller, node: NodeId) -> Result<()> {
    if files.locate(caller, node).await?.entry.file.is_none() {
        return Err(GatewayError::new(
            ErrorKind::Invalid,
            "this is a folder: only files are listed as recent",
        ));
    }
    let add = |record: &mut Option<Vec<Opened>>| -> Result<()> {
        let opened = record.get_or_insert_with(Vec::new);
        opened.retain(|known| known.node != node.0);
        opened.insert(0, Opened { node: node.0, at_ms: unix_ms() });
        opened.truncate(RECENT_MAX);
        Ok(())
    };
    records(files, caller).update(RECENT, add).await
}

/// The files that the caller has saved, in the newest page of a space's activity.
#[boxed]
async fn changed_in(files: &Files, caller: &Caller, space: String) -> Result<Vec<(NodeId, u64)>> {
    let Some(space) = if_reachable(files.open(caller, &space).await)? else { return Ok(Vec::new()) };
    let Some(page) = if_reachable(space.activity(None).await)? else { return Ok(Vec::new()) };
    let own = page.events.into_iter().filter(|event| {
        event.kind == EventKind::Saved
            && event.author.as_ref().is_some_and(|author| {
                author.user == caller.user && !author.device.starts_with(UPLOAD_LINK_DEVICE)
            })
    });
    Ok(own.filter_map(|event| event.node.zip(event.at_ms)).collect())
}

/// The files that the caller has opened, or has lately changed in one of the caller's first spaces, newest first.
///
/// # Errors
/// If the metadata service does not answer.
#[boxed]
pub async fn recent_files(files: &Files, caller: &Caller) -> Result<Vec<HomeItem>> {
    let opened = records(files, caller).get::<Vec<Opened>>(RECENT).await?.unwrap_or_default();
    let mut wanted: Vec<_> = opened.into_iter().map(|file| (NodeId(file.node), file.at_ms)).collect();
    let mut searches = Vec::new();
    for space in files.space_overview(caller).await? {
        if !space.is_file && searches.len() < SEARCHED_SPACES_MAX {
            searches.push(changed_in(files, caller, space.id));
        }
    }
    let changed = try_join_all(searches).await?;
    wanted.extend(changed.into_iter().flatten());
    wanted.sort_by_key(|(_, at_ms)| Reverse(*at_ms));
    let mut seen = BTreeSet::new();
    wanted.retain(|(node, _)| seen.insert(node.0));
    // Some may have been deleted since.
    wanted.truncate(2 * RECENT_MAX);
    let mut items = reach_all(files, caller, &wanted).await?.items;
    // A file that was moved to another space is listed under both its ids.
    seen.clear();
    items.retain(|item| seen.insert(item.located.entry.node.0));
    items.truncate(RECENT_MAX);
    Ok(items)
}

/// The root of a whole space has no id to locate.
#[boxed]
async fn reach_shared(
    files: &Files,
    caller: &Caller,
    bucket: String,
    node: NodeId,
) -> Result<Option<Located>> {
    if node != NodeId::ROOT {
        return reach(files, caller, node).await;
    }
    let is_open = if_reachable(files.open(caller, &bucket).await)?.is_some();
    let entry = Entry {
        node,
        parent: None,
        name: bucket.clone().into_bytes(),
        file: None,
        mtime_ns: None,
        folder: None,
    };
    Ok(is_open.then_some(Located { space: bucket, path: Vec::new(), entry }))
}

/// The folders that were last shared with the caller, newest first, and then the files.
///
/// # Errors
/// If the metadata service does not answer.
#[boxed]
pub async fn recent_shares(files: &Files, caller: &Caller) -> Result<Vec<HomeItem>> {
    let (mut shares, mut seen) = (files.received_shares(caller, SHARES_MAX).await?, BTreeSet::new());
    shares.retain(|share| seen.insert((share.bucket.clone(), share.node.0)));
    let lookups: Vec<_> =
        shares.iter().map(|share| reach_shared(files, caller, share.bucket.clone(), share.node)).collect();
    let found = try_join_all(lookups).await?;
    let identities = files.gateway().identities.directory.now();
    let items = shares.into_iter().zip(found).filter_map(|(share, located)| {
        let shared_by = Some(Named::new(&identities, &share.issuer));
        Some(HomeItem { located: located?, at_ms: share.at_ms, shared_by })
    });
    Ok(items.collect())
}
