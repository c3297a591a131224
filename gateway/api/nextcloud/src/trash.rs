//! One trash for all of a person's spaces and shares: lists it, and restores and purges its items.

use crate::{
    Session, empty,
    error::{Answer, Result, fail, unknown_route, wrong_method},
    item::{FOLDER_TYPE, media_type},
    multistatus::{Wanted, escape, http_date, multistatus, seconds, wants_children},
    tree::{Branch, Tree},
};
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::{admission::Work, rates::Payer};
use holdfast_gateway_files::{ErrorKind, OpenFile, Operation, TrashItem};
use holdfast_gateway_preview::Previews;
use hyper::StatusCode;
use std::{cmp::Reverse, collections::BTreeMap, iter::once, sync::Arc};

/// Items of a listing. The apps cannot ask for a second page. The web app shows the rest.
const ITEMS_MAX: usize = 5000;

/// Pages that are read of one space's trash. They are in path order, so a larger trash can have newer items than are listed.
const PAGES_MAX: usize = 50;

/// Pages that one request reads after the first of each space. The first is always read, so that large trashes do not
/// hide a small one.
const FURTHER_PAGES_MAX: usize = 200;

/// The further pages that a request may still read.
struct PageBudget(usize);

impl PageBudget {
    /// Whether a space's next page may be read, after `read` of its pages.
    fn take(&mut self, read: usize) -> bool {
        let is_allowed = read < PAGES_MAX && self.0 > 0;
        self.0 -= usize::from(is_allowed);
        is_allowed
    }
}

const DEFAULT_PROPERTIES: &[&str] = &[
    "d:resourcetype",
    "d:getlastmodified",
    "d:getcontentlength",
    "d:getcontenttype",
    "oc:id",
    "oc:fileid",
    "oc:size",
    "nc:trashbin-filename",
    "nc:trashbin-original-location",
    "nc:trashbin-deletion-time",
];

/// `names` follow `/remote.php/dav/trashbin/USER/`.
#[boxed]
pub(crate) async fn answer(session: &Session, names: &[&str]) -> Answer {
    match (session.request.method(), names) {
        ("PROPFIND", ["trash"]) => list(session).await,
        ("DELETE", ["trash"]) => empty_own_spaces(session).await,
        ("PROPFIND", ["trash", name]) => describe(session, &ItemName::parse(name)?).await,
        ("MOVE", ["trash", name]) => restore(session, &ItemName::parse(name)?).await,
        ("DELETE", ["trash", name]) => purge(session, &ItemName::parse(name)?).await,
        (_, ["trash"] | ["trash", _]) => wrong_method(),
        (_, ["trash", ..]) => not_in_trash(),
        _ => unknown_route(),
    }
}

/// The name of an item in URLs. It has all that the file service needs, so a restore or a purge does not read the whole trash.
#[derive(Debug, PartialEq, Eq)]
struct ItemName {
    top_id: u64,
    node: NodeId,
    location: Vec<u8>,
}

impl ItemName {
    fn parse(name: &str) -> Result<Self> {
        let parse = || {
            let (top_id, rest) = name.split_once('-')?;
            let (node, location) = rest.split_once('-')?;
            Some(Self {
                top_id: top_id.parse().ok()?,
                node: NodeId(node.parse().ok()?),
                location: BASE64_URL_SAFE_NO_PAD.decode(location).ok()?,
            })
        };
        parse().map_or_else(not_in_trash, Ok)
    }

    /// Needs no percent-encoding.
    fn text(&self) -> String {
        format!("{}-{}-{}", self.top_id, self.node.0, BASE64_URL_SAFE_NO_PAD.encode(&self.location))
    }

    async fn branch(&self, session: &Session) -> Result<Arc<Branch>> {
        let all = branches(&mut Tree::open(session).await?).await?;
        let Some(branch) = all.into_iter().find(|branch| branch.top_id() == self.top_id) else {
            return not_in_trash();
        };
        charge(session, &branch).await?;
        Ok(branch)
    }
}

/// An item of the trash, and where it was in the tree.
struct Deleted {
    branch: Arc<Branch>,
    item: TrashItem,
    shown: String,
}

impl Deleted {
    fn name(&self) -> &str {
        self.shown.rsplit('/').next().unwrap_or_default()
    }

    fn response(&self, wanted: &Wanted, trash_href: &str, previews: &Previews) -> String {
        let Self { branch, item, shown } = self;
        let name = ItemName { top_id: branch.top_id(), node: item.node, location: item.location.clone() };
        let href = format!("{trash_href}{}{}", name.text(), if item.is_folder { "/" } else { "" });
        wanted.response(&href, |property| {
            Some(match property {
                "d:resourcetype" => if item.is_folder { "<d:collection/>" } else { "" }.to_owned(),
                "d:getlastmodified" => http_date(item.deleted_ms.cast_signed()),
                "d:getcontentlength" if !item.is_folder => item.bytes.to_string(),
                "d:getcontenttype" => {
                    if item.is_folder { FOLDER_TYPE } else { media_type(self.name()) }.to_owned()
                }
                // The Android app reads `oc:id` as a number here.
                "oc:id" | "oc:fileid" => item.node.0.to_string(),
                "oc:size" => item.bytes.to_string(),
                "nc:has-preview" => {
                    (!item.is_folder && previews.has_thumbnail(self.name(), item.bytes)).to_string()
                }
                "nc:trashbin-filename" => escape(self.name()),
                "nc:trashbin-original-location" => escape(shown),
                "nc:trashbin-deletion-time" => seconds(item.deleted_ms.cast_signed()).to_string(),
                _ => return None,
            })
        })
    }
}

fn not_in_trash<T>() -> Result<T> {
    fail(StatusCode::NOT_FOUND, "this item is not in the trash: list the trash again")
}

/// The personal space and all mounts.
async fn branches(tree: &mut Tree) -> Result<Vec<Arc<Branch>>> {
    let mounted = tree.mounted().await?;
    Ok(tree.personal().cloned().into_iter().chain(mounted).collect())
}

/// Counts the request towards the space's rate limit.
pub(crate) async fn charge(session: &Session, branch: &Branch) -> Result<()> {
    Ok(session.files.gateway().charge(Payer::Bucket(&branch.space.bucket().bucket.name)).await?)
}

/// The items that the caller may see, newest first, or `only` the one with this id.
#[boxed]
async fn read_trash(session: &Session, only: Option<NodeId>) -> Result<Vec<Deleted>> {
    let mut tree = Tree::open(session).await?;
    // Two shares can show the same item. It is listed once.
    let mut found = BTreeMap::new();
    let mut budget = PageBudget(FURTHER_PAGES_MAX);
    for branch in branches(&mut tree).await? {
        if branch.space.require(Operation::ListHistory, None).is_err() {
            continue;
        }
        charge(session, &branch).await?;
        let mut after = Vec::new();
        for read in 1..=PAGES_MAX {
            let page = branch.space.list_trash_items(&after).await?;
            for item in page.items.into_iter().filter(|item| only.is_none_or(|node| node == item.node)) {
                let Some(place) = tree.place_in(&branch, &item.path) else { continue };
                let key = Reverse((item.deleted_ms, item.node));
                let deleted = Deleted { branch: place.branch, item, shown: place.shown };
                if only.is_some() {
                    return Ok(vec![deleted]);
                }
                found.entry(key).or_insert(deleted);
                if found.len() > ITEMS_MAX {
                    found.pop_last();
                }
            }
            let Some(next) = page.after.filter(|_| budget.take(read)) else { break };
            after = next;
        }
    }
    Ok(found.into_values().collect())
}

async fn find(session: &Session, node: NodeId) -> Result<Deleted> {
    let _turn = session.files.gateway().reserve(&session.party(), Work::Listing).await?;
    read_trash(session, Some(node)).await?.pop().map_or_else(not_in_trash, Ok)
}

/// The last version of the deleted file with this id, and its name.
#[boxed]
pub(crate) async fn open_deleted(session: &Session, node: NodeId) -> Result<(OpenFile, String)> {
    let deleted = find(session, node).await?;
    if deleted.item.is_folder {
        return fail(StatusCode::NOT_FOUND, "this is a folder, not a file");
    }
    let (space, path) = (&deleted.branch.space, &deleted.item.location);
    let versions = space.list_versions(path).await?;
    let Some(last) = versions.iter().find(|version| !version.deleted) else { return not_in_trash() };
    Ok((space.open_file(path, Some(last.version)).await?, deleted.name().to_owned()))
}

fn trash_href(session: &Session) -> String {
    format!("{}trash/", session.href_of("trashbin"))
}

async fn list(session: &Session) -> Answer {
    let wanted = Wanted::of(&session.request, DEFAULT_PROPERTIES)?;
    let mut items = Vec::new();
    if wants_children(&session.request)? {
        session.admit(Work::Listing).await?;
        items = read_trash(session, None).await?;
    }
    let (href, previews) = (trash_href(session), session.previews.clone());
    // nc-py-api would take a collection with an id for an item.
    let first =
        wanted.response(&href, |name| (name == "d:resourcetype").then(|| "<d:collection/>".to_owned()));
    let rest = items.into_iter().map(move |deleted| deleted.response(&wanted, &href, &previews));
    Ok(multistatus(once(first).chain(rest)))
}

/// A deleted folder is one item, so it has no entries.
async fn describe(session: &Session, name: &ItemName) -> Answer {
    let wanted = Wanted::of(&session.request, DEFAULT_PROPERTIES)?;
    let deleted = find(session, name.node).await?;
    Ok(multistatus(once(deleted.response(&wanted, &trash_href(session), &session.previews))))
}

/// Fails unless the `Destination` header is below `restore` in the caller's `trashbin` or `versions`. The rest of it is
/// ignored, because an item always returns to its own place.
pub(crate) fn require_restore_destination(session: &Session, collection: &str) -> Result<()> {
    let names = session.request.destination()?.unwrap_or_default();
    let expected = ["remote.php", "dav", collection, session.caller.user.as_str(), "restore"];
    if names.iter().map(String::as_str).take(expected.len()).eq(expected) {
        return Ok(());
    }
    let message =
        format!("to restore this, the destination must be below {}restore/", session.href_of(collection));
    fail(StatusCode::FORBIDDEN, message)
}

#[boxed]
async fn restore(session: &Session, name: &ItemName) -> Answer {
    require_restore_destination(session, "trashbin")?;
    name.branch(session).await?.space.restore_item(name.node, &name.location).await?;
    Ok(empty(StatusCode::CREATED))
}

#[boxed]
async fn purge(session: &Session, name: &ItemName) -> Answer {
    let report = name.branch(session).await?.space.purge_item(name.node, &name.location).await?;
    purged(report.kept > 0)
}

/// The apps do not warn that colleagues use a trash too, so a team's and another person's are left alone.
#[boxed]
async fn empty_own_spaces(session: &Session) -> Answer {
    let all = branches(&mut Tree::open(session).await?).await?;
    let (mut is_some_kept, mut denied) = (false, None);
    for branch in all {
        let (mut space, mut next) = (branch.space.clone(), Some(Vec::new()));
        // The owner decides, because a mount keeps its kind when its space is transferred.
        while let Some(after) = next.take()
            && space.bucket().config.owner == session.caller.user
        {
            charge(session, &branch).await?;
            match space.empty_trash(after).await {
                Ok(report) => {
                    is_some_kept |= report.kept > 0;
                    next = report.after;
                }
                Err(error) if error.kind() == ErrorKind::Denied => denied = Some(error),
                Err(error) => return Err(error.into()),
            }
            if next.is_some() {
                space = space.reopen().await?;
            }
        }
    }
    match denied {
        Some(error) => Err(error.into()),
        None => purged(is_some_kept),
    }
}

fn purged(is_some_kept: bool) -> Answer {
    if is_some_kept {
        let message =
            "some files were kept, because Object Lock protects them or they were restored meanwhile";
        return fail(StatusCode::LOCKED, message);
    }
    Ok(empty(StatusCode::NO_CONTENT))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::encode_path;

    #[test]
    fn the_pages_of_all_spaces_are_limited_together() {
        let mut budget = PageBudget(FURTHER_PAGES_MAX);
        let pages = [(); 7].map(|()| 1 + (1..1000).take_while(|read| budget.take(*read)).count());
        assert_eq!(pages, [50, 50, 50, 50, 5, 1, 1]);
    }

    #[test]
    fn an_item_name_holds_any_location() {
        for length in 0..=u8::MAX {
            let name = ItemName { top_id: u64::MAX, node: NodeId(7), location: (length..=u8::MAX).collect() };
            let text = name.text();
            assert!(encode_path(&text) == text && !text.contains('/'), "{text}");
            assert_eq!(ItemName::parse(&text).expect("a name"), name);
        }
        for text in ["", "1-2", "a-2-YQ", "1--YQ", "1-2-%"] {
            assert!(ItemName::parse(text).is_err(), "{text}");
        }
    }
}
