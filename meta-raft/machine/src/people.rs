//! What people may have, and what they let others have, as it is asked for.

use crate::{
    buckets,
    keys::{self, LinkKey, Table},
    query,
    records::{Account, BucketUsage, FileShare, Link, Record, Shares},
};
use holdfast_core::{
    ids::BucketId,
    kv::{KvError, View, prefix_end, scan_prefix},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, ops::ControlFlow};

/// What an owner of buckets stores; `None` where that is not limited.
///
/// # Errors
/// Where the state cannot be read.
pub fn account<V: View + ?Sized>(view: &V, owner: &str) -> Result<Option<Account>, KvError> {
    view.get(&keys::account(owner))?.map(|bytes| Account::from_bytes(&bytes)).transpose()
}

/// Bytes that all versions in owners' buckets have, by owner; those who have no bucket are missing.
///
/// # Errors
/// Where the state cannot be read.
pub fn used<V: View + ?Sized>(view: &V) -> Result<BTreeMap<String, u64>, KvError> {
    let prefix = keys::table(Table::BucketUsage);
    let mut used = BTreeMap::new();
    for (key, value) in scan_prefix(view, &prefix, usize::MAX)? {
        let Ok(id) = key[prefix.len()..].try_into().map(u64::from_be_bytes) else { continue };
        let owner = query::bucket_config(view, BucketId(id))?.owner;
        *used.entry(owner).or_default() += BucketUsage::from_bytes(&value)?.bytes;
    }
    Ok(used)
}

/// What of a bucket is shared with a user.
///
/// # Errors
/// Where the state cannot be read.
pub fn shares_for<V: View + ?Sized>(view: &V, bucket: BucketId, user: &str) -> Result<Shares, KvError> {
    let bytes = view.get(&keys::share(bucket, user))?;
    Ok(bytes.map(|bytes| Shares::from_bytes(&bytes)).transpose()?.unwrap_or_default())
}

/// Shares of a bucket, or of all; with a user, or with all.
///
/// # Errors
/// Where the state cannot be read.
pub fn shares<V: View + ?Sized>(
    view: &V,
    bucket: Option<BucketId>,
    user: Option<&str>,
) -> Result<Vec<(BucketId, String, Shares)>, KvError> {
    if let (None, Some(user)) = (bucket, user)
        && buckets::has_indexes(view)?
    {
        let folders = shared_with(view, user)?.into_iter().filter(|(_, file)| file.is_none());
        return folders
            .map(|(bucket, _)| Ok((bucket, user.to_owned(), shares_for(view, bucket, user)?)))
            .collect();
    }
    let all = keys::table(Table::Share);
    let prefix = bucket.map_or_else(|| all.clone(), keys::shares_of);
    let mut found = Vec::new();
    for (key, value) in scan_prefix(view, &prefix, usize::MAX)? {
        let (id, with) = key[all.len()..].split_at(size_of::<u64>().min(key.len() - all.len()));
        let Ok(id) = id.try_into().map(u64::from_be_bytes) else { continue };
        let with = String::from_utf8_lossy(with).into_owned();
        if user.is_none_or(|user| user == with) {
            found.push((BucketId(id), with, Shares::from_bytes(&value)?));
        }
    }
    Ok(found)
}

/// The buckets that share something with a user, from the index. A file share comes with its number.
fn shared_with<V: View + ?Sized>(view: &V, user: &str) -> Result<Vec<(BucketId, Option<u64>)>, KvError> {
    let prefix = keys::guest_shares_of(user);
    let parse = |(key, _): (Vec<u8>, Vec<u8>)| {
        let mut numbers = key[prefix.len()..].as_chunks().0.iter().map(|number| u64::from_be_bytes(*number));
        Some((BucketId(numbers.next()?), numbers.next()))
    };
    Ok(scan_prefix(view, &prefix, usize::MAX)?.into_iter().filter_map(parse).collect())
}

/// A link to what is in a bucket, by the hash of its secret.
///
/// # Errors
/// Where the state cannot be read.
pub fn link<V: View + ?Sized>(view: &V, bucket: BucketId, id: &[u8; 32]) -> Result<Option<Link>, KvError> {
    view.get(&keys::link(bucket, id))?.map(|bytes| Link::from_bytes(&bytes)).transpose()
}

/// All download links to what is in a bucket.
///
/// # Errors
/// Where the state cannot be read.
pub fn links<V: View + ?Sized>(view: &V, bucket: BucketId) -> Result<Vec<([u8; 32], Link)>, KvError> {
    links_where(view, bucket, |key| if let LinkKey::Download(id) = key { Some(id) } else { None })
}

/// An upload link, by the hash of its secret.
///
/// # Errors
/// If the state cannot be read.
pub fn upload_link<V: View + ?Sized>(
    view: &V,
    bucket: BucketId,
    id: &[u8; 32],
) -> Result<Option<Link>, KvError> {
    view.get(&keys::upload_link(bucket, id))?.map(|bytes| Link::from_bytes(&bytes)).transpose()
}

/// All upload links of a bucket.
///
/// # Errors
/// If the state cannot be read.
pub fn upload_links<V: View + ?Sized>(view: &V, bucket: BucketId) -> Result<Vec<([u8; 32], Link)>, KvError> {
    links_where(view, bucket, |key| if let LinkKey::Upload(id) = key { Some(id) } else { None })
}

fn links_where<V: View + ?Sized>(
    view: &V,
    bucket: BucketId,
    id_of: impl Fn(LinkKey) -> Option<[u8; 32]>,
) -> Result<Vec<([u8; 32], Link)>, KvError> {
    let found = scan_prefix(view, &keys::links_of(bucket), usize::MAX)?;
    let links = found.into_iter().filter_map(|(key, value)| Some((id_of(keys::parse_link(&key)?.1)?, value)));
    links.map(|(id, value)| Ok((id, Link::from_bytes(&value)?))).collect()
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublicLink {
    /// Where the next page begins.
    pub position: Vec<u8>,
    pub bucket: String,
    pub id: [u8; 32],
    pub is_upload: bool,
    pub link: Link,
}

impl PublicLink {
    pub fn bucket_id(&self) -> BucketId {
        BucketId(self.position.first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes)))
    }
}

/// One page of the links of all buckets, after a [`PublicLink::position`], and whether more follow.
///
/// # Errors
/// If the state cannot be read.
pub fn all_links<V: View + ?Sized>(view: &V, after: &[u8]) -> Result<(Vec<PublicLink>, bool), KvError> {
    const PAGE: usize = 500;
    let (table, mut found) = (keys::table(Table::Link), Vec::new());
    view.scan(&[&table, after, &[0]].concat(), &prefix_end(&table), &mut |key, value| {
        match keys::parse_link(key) {
            Some((bucket, LinkKey::Download(id))) => {
                found.push((key[table.len()..].to_vec(), bucket, id, false, value.to_vec()))
            }
            Some((bucket, LinkKey::Upload(id))) => {
                found.push((key[table.len()..].to_vec(), bucket, id, true, value.to_vec()))
            }
            Some((_, LinkKey::FileShare(_))) | None => {}
        }
        if found.len() == PAGE { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    let (more, mut links) = (found.len() == PAGE, Vec::new());
    for (position, bucket, id, is_upload, value) in found {
        let bucket =
            String::from_utf8_lossy(&view.get(&keys::bucket(bucket))?.unwrap_or_default()).into_owned();
        links.push(PublicLink { position, bucket, id, is_upload, link: Link::from_bytes(&value)? });
    }
    Ok((links, more))
}

/// A file share, by its number.
///
/// # Errors
/// If the state cannot be read.
pub fn file_share<V: View + ?Sized>(
    view: &V,
    bucket: BucketId,
    number: u64,
) -> Result<Option<FileShare>, KvError> {
    view.get(&keys::file_share(bucket, number))?.map(|bytes| FileShare::from_bytes(&bytes)).transpose()
}

/// The file shares of one bucket or of all, with one user or with all, each with its number.
///
/// # Errors
/// If the state cannot be read.
pub fn file_shares<V: View + ?Sized>(
    view: &V,
    bucket: Option<BucketId>,
    user: Option<&str>,
) -> Result<Vec<(BucketId, u64, FileShare)>, KvError> {
    let mut found = Vec::new();
    if let (None, Some(user)) = (bucket, user)
        && buckets::has_indexes(view)?
    {
        for (bucket, number) in shared_with(view, user)? {
            let Some(number) = number else { continue };
            found.extend(file_share(view, bucket, number)?.map(|share| (bucket, number, share)));
        }
        return Ok(found);
    }
    let prefix = bucket.map_or_else(|| keys::table(Table::Link), keys::links_of);
    for (key, value) in scan_prefix(view, &prefix, usize::MAX)? {
        let Some((bucket, LinkKey::FileShare(number))) = keys::parse_link(&key) else { continue };
        let share = FileShare::from_bytes(&value)?;
        if user.is_none_or(|user| user == share.user) {
            found.push((bucket, number, share));
        }
    }
    Ok(found)
}

/// Selects shares for [`list_shares`]. A field of `None` matches every share.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShareFilter {
    pub bucket: Option<BucketId>,
    pub guest: Option<String>,
    pub issuer: Option<String>,
    /// The [`ListedShare::position`] after which the page begins.
    pub after: Vec<u8>,
    pub limit: u32,
}

/// The share of a directory or of a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedShare {
    pub position: Vec<u8>,
    pub bucket: String,
    pub owner: String,
    pub path: Vec<u8>,
    pub guest: String,
    pub writes: bool,
    /// The bucket's owner, if the share records no issuer.
    pub issuer: String,
}

/// One page of shares, by bucket, guest and path.
///
/// # Errors
/// If the state cannot be read.
pub fn list_shares(view: &dyn View, filter: &ShareFilter) -> Result<Vec<ListedShare>, KvError> {
    let mut by_bucket = BTreeMap::<BucketId, Vec<_>>::new();
    for (id, guest, Shares(found)) in shares(view, filter.bucket, filter.guest.as_deref())? {
        let found = found.into_iter().map(|share| (guest.clone(), share.path, share.writes, share.issuer));
        by_bucket.entry(id).or_default().extend(found);
    }
    for (id, _, share) in file_shares(view, filter.bucket, filter.guest.as_deref())? {
        by_bucket.entry(id).or_default().push((share.user, share.path, share.writes, share.issuer));
    }
    let mut page = Vec::new();
    for (id, mut found) in by_bucket {
        let Some((bucket, config)) = buckets::by_id(view, id)? else { continue };
        found.sort();
        for (guest, path, writes, issuer) in found {
            if page.len() >= filter.limit as usize {
                return Ok(page);
            }
            let position = [id.0.to_be_bytes().as_slice(), guest.as_bytes(), &[0], &path].concat();
            let issuer = issuer.unwrap_or_else(|| config.owner.clone());
            if position > filter.after && filter.issuer.as_ref().is_none_or(|wanted| *wanted == issuer) {
                let (bucket, owner) = (bucket.name.clone(), config.owner.clone());
                let path = crate::trash::labelled_path(&path);
                page.push(ListedShare { position, bucket, owner, path, guest, writes, issuer });
            }
        }
    }
    Ok(page)
}
