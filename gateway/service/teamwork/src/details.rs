//! Lists the access to a file or folder, and the marks that a folder's list shows.

use crate::{
    comments::count_comments,
    home::favourite_ids,
    readers::{LOOKUPS_AT_ONCE, Named, if_reachable},
};
use futures::future::try_join_all;
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::settings::Ownership;
use holdfast_gateway_files::{
    Author, Caller, ErrorKind, Files, GatewayError, LinkKind, Result, Role, Space, UPLOAD_LINK_DEVICE,
    VisibleShare,
};
use holdfast_gateway_identity::{Identities, groups, guests::Guest};
use holdfast_meta_raft_machine::records::AUTHOR;
use std::collections::BTreeSet;

/// Files whose comments one request counts: more than a screen shows.
const COUNTED_MAX: usize = 200;

/// Entries in one list of who has access. It must fit in one response.
const GRANTS_MAX: usize = 1000;

/// Why a user or group has access.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reason {
    Owner,
    Team,
    /// The item itself is shared.
    Share,
    /// A folder above it is shared. The path is absent if that folder is outside the caller's space.
    FolderShare(Option<Vec<u8>>),
    /// The list of the item's restricted folder, which replaces the team's roles and the shares.
    Restriction,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grant {
    pub who: Named,
    pub role: Role,
    pub reason: Reason,
    pub suspended: bool,
    /// The grant is the caller's own, or that of one of the caller's groups.
    pub includes_caller: bool,
    pub guest: Option<Guest>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Access {
    pub grants: Vec<Grant>,
    /// The list of grants was cut.
    pub has_more: bool,
    /// Active links to the item, and to folders above it. Only owners get them.
    pub links: Option<(u64, u64)>,
    /// The paths of the folders above it that have such links, if they are in the space.
    pub linked_folders: BTreeSet<Vec<u8>>,
    /// Who sent the file's current version through an upload link. It is empty if the visitor gave no name.
    pub sender: Option<String>,
    /// A bucket policy or an ACL may give or deny further access.
    pub has_other_rules: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Marks {
    /// Names of children.
    pub shared: BTreeSet<Vec<u8>>,
    pub linked: BTreeSet<Vec<u8>>,
    /// The folder or one above it is shared, or has a link. That reaches every child.
    pub is_all_shared: bool,
    pub is_all_linked: bool,
    /// All favourites of the caller, in any folder.
    pub favourites: Vec<NodeId>,
    /// The requested names that have comments, with their number.
    pub comments: Vec<(String, u64)>,
}

/// Whether a share or link of `shared` gives access to `key`. A folder's key ends with a slash, or is empty.
pub(crate) fn leads_to(shared: &[u8], key: &[u8]) -> bool {
    shared == key || (shared.is_empty() || shared.ends_with(b"/")) && key.starts_with(shared)
}

fn is_in_force(identities: &Identities, share: &VisibleShare) -> bool {
    !share.suspended && identities.is_enabled(&share.subject)
}

fn folder_path(path: &[u8]) -> Vec<u8> {
    if path.is_empty() { Vec::new() } else { [path, b"/"].concat() }
}

/// The name of `key`, if it is directly in `folder`.
fn child_name(folder: &[u8], key: &[u8]) -> Option<Vec<u8>> {
    let rest = key.strip_prefix(folder)?;
    let name = rest.strip_suffix(b"/").unwrap_or(rest);
    (!name.is_empty() && !name.contains(&b'/')).then(|| name.to_vec())
}

/// The keys of the active links in the caller's bucket, or `None` for a guest. An upload link shows nobody what is below
/// it, so those above `key` are left out.
async fn link_keys(
    files: &Files,
    caller: &Caller,
    space: &Space,
    key: &[u8],
) -> Result<Option<Vec<Vec<u8>>>> {
    if !space.may_share() {
        return Ok(None);
    }
    let links = files.open(caller, &space.bucket().bucket.name).await?.list_links().await?;
    let is_above = |link: &[u8]| link != key && leads_to(link, key);
    let counted = links
        .into_iter()
        .filter(|link| link.active && !(link.kind == LinkKind::Upload && is_above(&link.path)));
    Ok(Some(counted.map(|link| link.path).collect()))
}

/// The name that the visitor of an upload link gave, if the file came through one.
async fn sender_of(space: &Space, path: &[u8]) -> Result<Option<String>> {
    let extra = if_reachable(space.version(path, None).await)?.map(|(_, extra)| extra);
    let author = extra.and_then(|extra| Author::parse(extra.documents.get(AUTHOR)?));
    let rest = author.as_ref().and_then(|author| author.device.strip_prefix(UPLOAD_LINK_DEVICE));
    Ok(rest
        .and_then(|rest| {
            rest.strip_prefix(" (").map_or(rest.is_empty().then_some(""), |name| name.strip_suffix(')'))
        })
        .map(str::to_owned))
}

/// Lists the access to the file or folder at `path`, limited to what the caller may see.
///
/// # Errors
/// If the path does not exist.
#[boxed]
pub async fn access(files: &Files, caller: &Caller, space: &Space, path: &[u8]) -> Result<Access> {
    let path = space.resolve(path).await?;
    let missing = || GatewayError::new(ErrorKind::NotFound, "there is no such file or folder");
    let is_file = space.stat(&path).await?.ok_or_else(missing)?.file.is_some();
    let key = if is_file { space.to_key(&path) } else { space.to_key(&folder_path(&path)) };
    let (identities, bucket) = (files.gateway().identities.directory.now(), space.bucket());
    let (own, root, owner) = (identities.subjects_of(&caller.user), space.to_key(b""), &bucket.config.owner);
    let mut holders: Vec<_> =
        space.members().into_iter().map(|(member, role)| (member, role.into())).collect();
    if holders.is_empty() {
        holders.push((owner.clone(), Role::Owner));
    }
    let holder = |(subject, role): (String, Role)| Grant {
        who: Named::new(&identities, &subject),
        role,
        reason: if groups::name_of(owner).is_some() { Reason::Team } else { Reason::Owner },
        suspended: !identities.is_enabled(&subject),
        includes_caller: own.contains(&subject),
        guest: None,
    };
    let mut grants: Vec<Grant> = holders.into_iter().map(holder).collect();
    let restriction = space.restrictions_around(&key).pop();
    if let Some(restriction) = restriction {
        grants.retain(|grant| grant.role == Role::Owner);
        let is_told = |member: &&String| {
            !space.auth().is_closed(&key) && (!space.auth().is_guest() || own.contains(member))
        };
        let listed = Vec::from_iter(restriction.members.keys().filter(is_told).cloned());
        let with_access = space.with_access(&key, listed.clone()).await?;
        grants.extend(listed.into_iter().map(|member| Grant {
            who: Named::new(&identities, &member),
            role: if restriction.members.get(&member) == Some(&true) { Role::Editor } else { Role::Viewer },
            reason: Reason::Restriction,
            suspended: !with_access.contains(&member),
            includes_caller: own.contains(&member),
            guest: identities.user(&member).and_then(|known| known.user.guest.clone()),
        }));
    }
    for share in space.visible_shares().await? {
        if restriction.is_none() && leads_to(&share.key, &key) {
            let above = share.key.strip_prefix(root.as_slice()).map(<[u8]>::to_vec);
            grants.push(Grant {
                who: Named::new(&identities, &share.subject),
                role: share.role,
                reason: if share.key == key { Reason::Share } else { Reason::FolderShare(above) },
                suspended: !is_in_force(&identities, &share),
                includes_caller: own.contains(&share.subject),
                guest: identities.user(&share.subject).and_then(|known| known.user.guest.clone()),
            });
        }
    }
    let others = grants.len().min(1);
    grants[others..].sort_by_key(|grant| (!grant.includes_caller, grant.reason != Reason::Share));
    let has_more = grants.len() > GRANTS_MAX;
    grants.truncate(GRANTS_MAX);
    let mut links = link_keys(files, caller, space, &key).await?;
    // Only an upload link of a restricted folder itself leads into it.
    links.iter_mut().for_each(|links| links.retain(|link| restriction.is_none() || *link == key));
    let above = links.iter().flatten().filter(|link| **link != key && leads_to(link, &key));
    let linked_folders =
        above.filter_map(|link| link.strip_prefix(root.as_slice())).map(<[u8]>::to_vec).collect();
    let sender = if is_file { sender_of(space, &path).await? } else { None };
    let links = links.map(|links| {
        let direct = links.iter().filter(|link| **link == key).count();
        (direct as u64, (links.iter().filter(|link| leads_to(link, &key)).count() - direct) as u64)
    });
    // Objects can have ACLs of their own unless the bucket's owner owns them all.
    let has_acls = !matches!(bucket.ownership, Ownership::BucketOwnerEnforced);
    Ok(Access {
        grants,
        has_more,
        links,
        linked_folders,
        sender,
        has_other_rules: bucket.policy.is_some() || has_acls,
    })
}

/// The marks of the folder at `path`. Comments are counted for the files with these `names` that the caller may read.
///
/// # Errors
/// If there are too many names, or one is invalid.
#[boxed]
pub async fn marks(
    files: &Files,
    caller: &Caller,
    space: &Space,
    path: &[u8],
    names: &[String],
) -> Result<Marks> {
    if names.len() > COUNTED_MAX {
        let message = format!("comments are counted for at most {COUNTED_MAX} names at once: send fewer");
        return Err(GatewayError::new(ErrorKind::Invalid, message));
    }
    holdfast_gateway_files::check_path(path)?;
    let path = folder_path(&space.resolve(path).await?);
    let folder = space.to_key(&path);
    let (mut shares, identities) =
        (space.visible_shares().await?, files.gateway().identities.directory.now());
    shares.retain(|share| is_in_force(&identities, share));
    // The marks are those of the folder's entries, which an upload link of the folder itself does not show either.
    let links = link_keys(files, caller, space, &[&folder[..], b"/"].concat()).await?.unwrap_or_default();
    let favourites = favourite_ids(files, caller).await?.into_iter().map(|(node, _)| node).collect();
    let mut comments = Vec::new();
    for some in names.chunks(LOOKUPS_AT_ONCE) {
        let mut counts = Vec::new();
        for name in some {
            counts.push(count_comments(files, caller, space, [path.as_slice(), name.as_bytes()].concat()));
        }
        let counts = try_join_all(counts).await?;
        comments.extend(some.iter().cloned().zip(counts).filter(|(_, count)| *count > 0));
    }
    Ok(Marks {
        is_all_shared: shares.iter().any(|share| leads_to(&share.key, &folder)),
        is_all_linked: links.iter().any(|key| leads_to(key, &folder)),
        shared: shares.iter().filter_map(|share| child_name(&folder, &share.key)).collect(),
        linked: links.iter().filter_map(|key| child_name(&folder, key)).collect(),
        favourites,
        comments,
    })
}
