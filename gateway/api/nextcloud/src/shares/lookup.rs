//! The shares that a person may see, their ids, and their form in an answer.
//!
//! Holdfast's shares have no number, and the Android app needs one of 31 bits. So an id is a hash of what identifies the
//! share, and a lookup compares it with every share that the caller may see.

use super::parameters::{CREATE, PASSWORD_PLACEHOLDER, READ, role_bits};
use crate::{
    Session,
    error::{Failure, Result, fail},
    item::{Item, hash},
    mounts::MountKind,
    propfind::{GROUP, LINK, USER},
    tree::{Branch, Place, Tree},
};
use futures::future::try_join_all;
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::rates::Payer;
use holdfast_gateway_common::clock::rfc3339_s;
use holdfast_gateway_files::{LinkDetails, LinkKind, Role, check_path};
use holdfast_gateway_identity::{attached::Attached, groups, shown};
use hyper::StatusCode;
use serde_json::{Value, json};
use std::sync::Arc;

/// Shares and links that one request reads. Each costs a lookup of its file or folder.
const SHARES_MAX: usize = 5000;

const LOOKUPS_AT_ONCE: usize = 16;

/// The user's record of [`KeptIds`].
const KEPT_IDS: &str = "app-link-ids";

/// An older link gets its own id, which an app learns from its next list of shares.
const KEPT_IDS_MAX: usize = 200;

/// The names of links that have replaced another link, with the ids that they took over. Newest first.
type KeptIds = Vec<(String, u32)>;

pub(super) enum Grant {
    /// With a user or a `group:NAME`.
    Person {
        subject: String,
        role: Role,
        issuer: String,
    },
    Link(Box<LinkDetails>),
    /// A mount that another owner has shared with the caller.
    Received,
}

pub(super) struct Share {
    pub id: u32,
    pub item: Item,
    pub grant: Grant,
}

/// Which paths of the tree a list covers.
#[derive(Clone, Copy)]
pub(super) enum Scope<'a> {
    All,
    At(&'a str),
    Children(&'a str),
    Above(&'a str),
}

impl Scope<'_> {
    fn covers(self, path: &str) -> bool {
        match self {
            Self::All => true,
            Self::At(wanted) => path == wanted,
            Self::Children(folder) => {
                !path.is_empty() && path.rsplit_once('/').map_or("", |(parent, _)| parent) == folder
            }
            Self::Above(below) => below
                .strip_prefix(path)
                .is_some_and(|rest| rest.starts_with('/') || path.is_empty() && !rest.is_empty()),
        }
    }
}

pub(super) fn no_such_share() -> Failure {
    Failure::new(StatusCode::NOT_FOUND, "the share does not exist, or you have no access to it")
}

pub(super) async fn all_branches(tree: &mut Tree) -> Result<Vec<Arc<Branch>>> {
    let mut branches = tree.mounted().await?;
    branches.extend(tree.personal().cloned());
    Ok(branches)
}

/// The share with this id. The request counts towards its space's rate limit.
#[boxed]
pub(super) async fn find(session: &Session, id: &str) -> Result<Share> {
    let id: u32 = id.parse().map_err(|_| no_such_share())?;
    let mut tree = Tree::open(session).await?;
    let branches = all_branches(&mut tree).await?;
    let mut shares = given(session, &tree, &branches, Scope::All).await?;
    shares.extend(received(&tree, &branches, Scope::All).await?);
    let share = only_match(shares, id, |share| share.id)?;
    session.files.gateway().charge(Payer::Bucket(&share.item.place.space().bucket().bucket.name)).await?;
    Ok(share)
}

fn only_match<T>(mut shares: Vec<T>, id: u32, id_of: fn(&T) -> u32) -> Result<T> {
    shares.retain(|share| id_of(share) == id);
    if shares.len() > 1 {
        return fail(
            StatusCode::CONFLICT,
            "two shares have the same number in this app: use the web app for them",
        );
    }
    shares.pop().ok_or_else(no_such_share)
}

/// The shares and links that are in force in the spaces that the caller owns, alone or in a team.
pub(super) async fn given(
    session: &Session,
    tree: &Tree,
    branches: &[Arc<Branch>],
    scope: Scope<'_>,
) -> Result<Vec<Share>> {
    let mut found = Vec::new();
    for branch in branches {
        // A team's member can also have a share of the team's folder. Its shares must be found only once.
        let is_repeated = branches.len() > 1 && branch.kind() == MountKind::Shared;
        if is_repeated || !branch.space.may_share() {
            continue;
        }
        for (path, grant) in grants_in(branch).await? {
            let name = path.strip_suffix(b"/").unwrap_or(&path);
            let is_folder = path.is_empty() || name.len() < path.len();
            let place = tree.place_in(branch, name).filter(|place| scope.covers(&place.shown));
            // An S3 key can be a path that the tree cannot show.
            found.extend(place.filter(|_| check_path(name).is_ok()).map(|place| (place, is_folder, grant)));
        }
        if found.len() > SHARES_MAX {
            let message =
                format!("your spaces have more than {SHARES_MAX} shares and links: use the web app");
            return fail(StatusCode::BAD_REQUEST, message);
        }
    }
    let (mut shares, kept) = (with_items(found).await?, kept_ids(session).await?);
    for share in &mut shares {
        if let Grant::Link(link) = &share.grant
            && let Some((_, id)) = kept.iter().find(|(name, _)| *name == link.info.name)
        {
            share.id = *id;
        }
    }
    Ok(shares)
}

/// Each with its path in the space. A folder's ends with a slash.
#[boxed]
async fn grants_in(branch: &Branch) -> Result<Vec<(Vec<u8>, Grant)>> {
    let (shares, links) = futures::try_join!(branch.space.list_shares(), branch.space.describe_links())?;
    let shares = shares.into_iter().filter(|share| !share.suspended);
    let shares = shares.map(|share| {
        (share.path, Grant::Person { subject: share.user, role: share.role, issuer: share.issuer })
    });
    let links = links.into_iter().filter(|link| link.info.active && !link.info.in_trash);
    Ok(shares.chain(links.map(|link| (link.info.path.clone(), Grant::Link(Box::new(link))))).collect())
}

/// The mounts that others have shared with the caller.
pub(super) async fn received(tree: &Tree, branches: &[Arc<Branch>], scope: Scope<'_>) -> Result<Vec<Share>> {
    let found: Vec<_> = branches
        .iter()
        .filter(|branch| branch.kind() == MountKind::Shared)
        .filter_map(|branch| tree.place_in(branch, b""))
        .filter(|place| scope.covers(&place.shown))
        .map(|place| (place, true, Grant::Received))
        .collect();
    with_items(found).await
}

/// Leaves out the shares of deleted files. The flag is set for the share of a folder.
async fn with_items(found: Vec<(Place, bool, Grant)>) -> Result<Vec<Share>> {
    let mut items = Vec::new();
    for some in found.chunks(LOOKUPS_AT_ONCE) {
        let lookups: Vec<_> = some.iter().map(|(place, is_folder, _)| item_at(place, *is_folder)).collect();
        items.extend(try_join_all(lookups).await?);
    }
    Ok(items
        .into_iter()
        .zip(found)
        .filter_map(|(item, (_, _, grant))| Some(Share::new(item?, grant)))
        .collect())
}

#[boxed]
async fn item_at(place: &Place, is_folder: bool) -> Result<Option<Item>> {
    let (space, path) = (place.space(), &place.path);
    let entry = if is_folder { space.stat_preferring_folder(path).await? } else { space.stat(path).await? };
    Ok(entry.map(|entry| Item { place: place.clone(), entry }).filter(|item| item.is_folder() == is_folder))
}

fn records(session: &Session) -> Attached {
    Attached::of_user(session.files.gateway().meta(), &session.caller.user)
}

async fn kept_ids(session: &Session) -> Result<KeptIds> {
    Ok(records(session).get::<KeptIds>(KEPT_IDS).await?.unwrap_or_default())
}

/// Gives a link the id of the link that it has replaced, because the apps go on using that id.
#[boxed]
pub(super) async fn keep_id(session: &Session, link: &str, id: u32) -> Result<()> {
    let update = |stored: &mut Option<KeptIds>| -> holdfast_gateway_files::Result<()> {
        let kept = stored.get_or_insert_default();
        kept.retain(|(_, other)| *other != id);
        kept.insert(0, (link.to_owned(), id));
        kept.truncate(KEPT_IDS_MAX);
        Ok(())
    };
    Ok(records(session).update(KEPT_IDS, update).await?)
}

impl Share {
    /// The id stays the same when the item is renamed or moved, and when the role changes.
    pub fn new(item: Item, grant: Grant) -> Self {
        let (kind, number, name) = match &grant {
            Grant::Person { subject, .. } => ("person", item.entry.node.0, subject.as_str()),
            Grant::Link(link) => ("link", 0, link.info.name.as_str()),
            Grant::Received => ("received", item.file_id(), ""),
        };
        let (bucket, number) = (item.place.space().bucket().bucket.id.0.to_le_bytes(), number.to_le_bytes());
        let id = (hash(&[kind.as_bytes(), &bucket, &number, name.as_bytes()]) >> 33) as u32;
        Self { id: id.max(1), item, grant }
    }

    pub fn to_json(&self, session: &Session) -> Value {
        let (item, user) = (&self.item, session.caller.user.as_str());
        let (space, identities) = (item.place.space(), session.files.gateway().identities.directory.now());
        let owner = shown(&space.bucket().config.owner);
        let (subject, permissions, issuer) = match &self.grant {
            Grant::Person { subject, role, issuer } => {
                (Some(subject.as_str()), role_bits(*role, item.is_folder()), issuer.as_str())
            }
            Grant::Link(link) => (
                None,
                if link.info.kind == LinkKind::Upload { CREATE } else { READ },
                link.info.creator.as_str(),
            ),
            Grant::Received => {
                let role = if space.is_read_only() { Role::Viewer } else { Role::Editor };
                (Some(user), role_bits(role, !space.is_file()), owner)
            }
        };
        let group = subject.and_then(groups::name_of);
        let share_type = subject.map_or(LINK, |_| if group.is_some() { GROUP } else { USER });
        let can_edit = match &self.grant {
            Grant::Person { .. } => true,
            Grant::Link(_) => issuer == user,
            Grant::Received => false,
        };
        let item_type = if item.is_folder() { "folder" } else { "file" };
        let path = format!("/{}", item.place.shown);
        // The Android app needs `id` before `token` and `url`.
        let mut share = json!({
            "id": self.id.to_string(),
            "share_type": share_type,
            "share_with": group.or(subject),
            "share_with_displayname": subject.map(|subject| identities.display_name(subject)),
            "permissions": permissions,
            "can_edit": can_edit,
            "can_delete": true,
            "uid_owner": issuer,
            "displayname_owner": identities.display_name(issuer),
            "uid_file_owner": owner,
            "displayname_file_owner": identities.display_name(owner),
            "path": path,
            "file_target": path,
            "item_type": item_type,
            "item_source": item.file_id(),
            "file_source": item.file_id(),
            "mimetype": item.media_type(),
            "has_preview": !item.is_folder() && session.previews.has_thumbnail(item.name(), item.bytes()),
            "stime": 0,
            "expiration": null,
            "label": "",
            "note": "",
            "hide_download": 0,
        });
        if let Grant::Link(link) = &self.grant {
            add_link_fields(&mut share, link, &session.request.origin());
        }
        share
    }
}

fn add_link_fields(share: &mut Value, link: &LinkDetails, origin: &str) {
    let password = link.info.has_password.then_some(PASSWORD_PLACEHOLDER);
    share["password"] = json!(password);
    // Older apps take this field as the sign of a password.
    share["share_with"] = json!(password);
    share["stime"] = json!(link.created_ms / 1000);
    share["label"] = json!(link.settings.label.as_deref().unwrap_or_default());
    share["expiration"] =
        json!(link.info.until_ms.map(|ms| rfc3339_s(ms).replace('T', " ").replace('Z', "")));
    if let Some(path) = link.address.url_path() {
        share["token"] = json!(link.info.name);
        share["url"] = json!(format!("{origin}{path}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_that_two_shares_have_selects_neither() {
        let find = |id| only_match(vec![(1, 'a'), (2, 'b'), (1, 'c')], id, |share| share.0);
        let found =
            [1, 2, 3].map(|id| find(id).map(|share| share.1).map_err(|failure| failure.status.as_u16()));
        assert_eq!(found, [Err(409), Ok('b'), Err(404)]);
    }

    #[test]
    fn a_scope_compares_whole_names() {
        let covered = |scope: Scope<'_>| {
            ["", "a", "ab", "a/b", "a/b/c"].into_iter().filter(|path| scope.covers(path)).collect::<Vec<_>>()
        };
        assert_eq!(covered(Scope::Children("")), ["a", "ab"]);
        assert_eq!(covered(Scope::Children("a")), ["a/b"]);
        assert_eq!(covered(Scope::Above("a/b")), ["", "a"]);
        assert_eq!(covered(Scope::Above("ab")), [""]);
        assert!(covered(Scope::Above("")).is_empty());
    }
}
