//! Pages of buckets: all, one owner's, or those that grant access to other accounts.

use crate::{
    cluster_version,
    keys::{self, Table},
    query,
    records::{Bucket, BucketConfig},
};
use holdfast_core::{
    codec,
    ids::BucketId,
    kv::{KvError, View, prefix_end},
};
use std::ops::ControlFlow;

/// Bytes of configurations after which a page ends: a bucket may have megabytes, and an answer must fit a frame.
const PAGE_BYTES: usize = 2 << 20;

/// Buckets after which a page ends.
const PAGE_BUCKETS: usize = 1000;

/// Buckets with their configurations by name, and whether more follow.
pub type BucketPage = (Vec<(Bucket, BucketConfig)>, bool);

pub(crate) fn has_indexes(view: &(impl View + ?Sized)) -> Result<bool, KvError> {
    Ok(query::header(view)?.is_some_and(|header| header.cluster_version >= cluster_version::BUCKET_INDEXES))
}

/// The buckets after the name `after`: all, or those of one owner.
///
/// # Errors
/// Like every query here: if the state cannot be read.
pub fn page(view: &dyn View, owner: Option<&str>, after: &str) -> Result<BucketPage, KvError> {
    let prefix = match owner {
        Some(owner) if has_indexes(view)? => keys::owned_bucket(owner, ""),
        Some(_) | None => keys::table(Table::BucketName),
    };
    read_page(view, &prefix, after, |config| owner.is_none_or(|owner| config.owner == owner))
}

/// The buckets after `after` that have a policy or an access control list. Without the indexes, all buckets.
pub fn granting(view: &dyn View, after: &str) -> Result<BucketPage, KvError> {
    let table = if has_indexes(view)? { Table::GrantingBucket } else { Table::BucketName };
    read_page(view, &keys::table(table), after, |_| true)
}

/// Reads the buckets whose names follow `prefix` in keys.
fn read_page(
    view: &dyn View,
    prefix: &[u8],
    after: &str,
    is_wanted: impl Fn(&BucketConfig) -> bool,
) -> Result<BucketPage, KvError> {
    let (mut found, mut bytes, mut after) = (Vec::new(), 0, after.to_owned());
    loop {
        let mut names = Vec::new();
        view.scan(&[prefix, after.as_bytes(), &[0]].concat(), &prefix_end(prefix), &mut |key, _| {
            names.push(String::from_utf8_lossy(&key[prefix.len()..]).into_owned());
            if names.len() < PAGE_BUCKETS { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        let is_last = names.len() < PAGE_BUCKETS;
        for name in names {
            if bytes > PAGE_BYTES || found.len() == PAGE_BUCKETS {
                return Ok((found, true));
            }
            let bucket = query::bucket(view, &name)?;
            after = name;
            let Some(bucket) = bucket else { continue };
            let config = query::bucket_config(view, bucket.id)?;
            if is_wanted(&config) {
                bytes += codec::encoded_len(&config);
                found.push((bucket, config));
            }
        }
        if is_last {
            return Ok((found, false));
        }
    }
}

/// A bucket with its configuration, by id.
pub fn by_id(view: &dyn View, id: BucketId) -> Result<Option<(Bucket, BucketConfig)>, KvError> {
    let Some(name) = view.get(&keys::bucket(id))? else { return Ok(None) };
    let Some(bucket) = query::bucket(view, &String::from_utf8_lossy(&name))? else { return Ok(None) };
    Ok(Some((bucket, query::bucket_config(view, id)?)))
}
