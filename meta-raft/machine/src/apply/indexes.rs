//! Keeps the indexes of buckets by owner, of buckets that grant access to other accounts, and of shares by guest.

use super::{Step, Tx};
use crate::{
    cluster_version,
    keys::{self, LinkKey, Table},
    people, query,
    records::{ACL, BucketConfig, FileShare, Record},
};
use holdfast_core::kv::{KvError, View};

/// The documents of a bucket that can let other accounts in.
const GRANTING_DOCUMENTS: [&str; 2] = ["policy", ACL];

fn bucket_keys(name: &str, config: &BucketConfig) -> Vec<Vec<u8>> {
    let grants = GRANTING_DOCUMENTS.iter().any(|document| config.documents.contains_key(*document));
    let granting = grants.then(|| keys::granting_bucket(name));
    granting.into_iter().chain([keys::owned_bucket(&config.owner, name)]).collect()
}

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn has_indexes(&self) -> bool {
        self.header.cluster_version >= cluster_version::BUCKET_INDEXES
    }

    /// Fills the indexes when the cluster reaches their version.
    pub(super) fn build_indexes(&mut self) -> Step<()> {
        for bucket in query::buckets(&self.kv)? {
            let config = self.config(bucket.id)?;
            self.index_bucket(&bucket.name, None, Some(&config));
        }
        for (bucket, user, _) in people::shares(&self.kv, None, None)? {
            self.kv.put(keys::guest_share(&user, bucket, None), Vec::new());
        }
        for (bucket, number, share) in people::file_shares(&self.kv, None, None)? {
            self.kv.put(keys::guest_share(&share.user, bucket, Some(number)), Vec::new());
        }
        Ok(())
    }

    /// Follows a bucket that is created, configured or deleted.
    pub(super) fn index_bucket(
        &mut self,
        name: &str,
        old: Option<&BucketConfig>,
        new: Option<&BucketConfig>,
    ) {
        if !self.has_indexes() {
            return;
        }
        let [old, new] =
            [old, new].map(|config| config.map(|config| bucket_keys(name, config)).unwrap_or_default());
        old.iter().filter(|key| !new.contains(key)).for_each(|key| self.kv.delete(key.clone()));
        new.iter().filter(|key| !old.contains(key)).for_each(|key| self.kv.put(key.clone(), Vec::new()));
    }

    /// Follows the shares that an entry wrote or deleted. Renames and deletions change shares in many places, so this works
    /// from the entry's writes. `before` is the state without them.
    pub(super) fn index_shares(&mut self, before: &V) -> Result<(), KvError> {
        if !self.has_indexes() {
            return Ok(());
        }
        let mut changes: Vec<(Vec<u8>, bool)> = Vec::new();
        for (key, value) in self.kv.writes() {
            if keys::is_in(Table::Share, key)
                && let Some((bucket, user)) = keys::parse_share(key)
            {
                changes.push((keys::guest_share(&user, bucket, None), value.is_some()));
            } else if keys::is_in(Table::Link, key)
                && let Some((bucket, LinkKey::FileShare(number))) = keys::parse_link(key)
            {
                for (record, exists) in [(before.get(key)?.as_deref(), false), (value, true)] {
                    if let Some(share) = record.map(FileShare::from_bytes).transpose()? {
                        changes.push((keys::guest_share(&share.user, bucket, Some(number)), exists));
                    }
                }
            }
        }
        for (key, exists) in changes {
            if exists { self.kv.put(key, Vec::new()) } else { self.kv.delete(key) }
        }
        Ok(())
    }
}
