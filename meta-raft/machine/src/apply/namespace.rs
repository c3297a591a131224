//! Buckets: what they are set to, and what they hold.

use super::{Step, Tx};
use crate::{
    cluster_version,
    command::{ConfigChange, Outcome, Rejection, UPLOADS_ENDED_MAX},
    keys,
    records::{Bucket, BucketConfig, BucketUsage, DeletedBucket, READERS, SegmentRef, Versioning},
};
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{BucketId, DomainId, NodeId},
    kv::{View, scan_prefix},
    limits::KEY_BYTES_MAX,
};

/// Empty directories that go with their bucket. Somebody who made more removes them first.
const EMPTY_DIRECTORIES_MAX: usize = 1000;

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn create_bucket(
        &mut self,
        name: String,
        domain: DomainId,
        chunker: ChunkerProfile,
        mut config: Option<BucketConfig>,
    ) -> Step<Outcome> {
        let name_key = keys::bucket_name(&name);
        if self.kv.get(&name_key)?.is_some() {
            return Err(Rejection::BucketExists.into());
        }
        self.count_new_bucket(config.as_ref().map_or("", |config| config.owner.as_str()))?;
        let (id, journal_next) =
            self.undelete_bucket(&mut config)?.unwrap_or((BucketId(self.header.next_bucket), 0));
        self.header.next_bucket += 1;
        let bucket = Bucket { id, name, created_ms: self.wall_ms, domain, chunker };
        self.write(name_key, &bucket);
        self.kv.put(keys::bucket(id), bucket.name.clone().into_bytes());
        self.write(keys::bucket_usage(id), &BucketUsage { journal_next, ..BucketUsage::default() });
        self.index_bucket(&bucket.name, None, Some(config.as_ref().unwrap_or(&BucketConfig::default())));
        if let Some(config) = config {
            self.write(keys::bucket_config(id), &BucketConfig { number: self.config_number(), ..config });
        }
        self.adopt_period(id)?;
        Ok(Outcome::Bucket(id))
    }

    pub(super) fn delete_bucket(&mut self, name: &str) -> Step<Outcome> {
        let bucket: Bucket = self.read(&keys::bucket_name(name))?.ok_or(Rejection::NoSuchBucket)?;
        let usage = self.usage(bucket.id)?;
        let directories = scan_prefix(&self.kv, &keys::dirs_of(bucket.id), EMPTY_DIRECTORIES_MAX + 1)?;
        let uploads_max = if self.header.cluster_version >= cluster_version::BUCKET_DELETE_ABORTS_UPLOADS {
            UPLOADS_ENDED_MAX
        } else {
            0
        };
        if usage.objects > 0 || usage.uploads > uploads_max || directories.len() > EMPTY_DIRECTORIES_MAX {
            return Err(Rejection::BucketNotEmpty.into());
        }
        // Emptying the trash purges deleted folders in batches.
        if self.trash_exceeds(bucket.id, EMPTY_DIRECTORIES_MAX)? {
            return Err(Rejection::BucketNotEmpty.into());
        }
        // Uploads in progress are no objects: they go with the bucket, and only with it.
        self.abort_all_uploads(bucket.id)?;
        self.move_counts(bucket.id, None)?;
        // Nothing is in any of them.
        directories.into_iter().for_each(|(key, _)| self.kv.delete(key));
        self.kv.delete(keys::bucket_name(name));
        self.kv.delete(keys::bucket(bucket.id));
        self.kv.delete(keys::bucket_usage(bucket.id));
        let config = self.config(bucket.id)?;
        self.index_bucket(name, Some(&config), None);
        self.remove(keys::bucket_config(bucket.id))?;
        self.forget_shares(bucket.id)?;
        self.forget_links(bucket.id)?;
        self.forget_trash(bucket.id)?;
        // The protection period can bring the folders back.
        match self.undo_log(bucket.id).state()? {
            Some(_) => self.check_restrictions_later(bucket.id, b""),
            None => self.forget_restrictions(bucket.id)?,
        }
        for (key, _) in scan_prefix(&self.kv, &keys::cursors_of(bucket.id), usize::MAX)? {
            self.kv.delete(key);
        }
        self.kv.put(keys::old_journal(bucket.id), Vec::new());
        self.keep_deleted_bucket(DeletedBucket { bucket, config, journal_next: usage.journal_next })?;
        Ok(Outcome::Done)
    }

    pub(super) fn remove_bucket(&mut self, bucket: BucketId) -> Step<Outcome> {
        let name = self.kv.get(&keys::bucket(bucket))?.ok_or(Rejection::NoSuchBucket)?;
        self.delete_bucket(&String::from_utf8_lossy(&name))
    }

    pub(super) fn config(&self, bucket: BucketId) -> Step<BucketConfig> {
        Ok(self.read(&keys::bucket_config(bucket))?.unwrap_or_default())
    }

    pub(super) fn configure_bucket(&mut self, bucket: BucketId, change: ConfigChange) -> Step<Outcome> {
        self.usage(bucket)?;
        let mut config = self.config(bucket)?;
        let before = config.clone();
        match change {
            // Locked versions must not be overwritten, nor can a history be taken back.
            ConfigChange::Versioning(versioning) => {
                let backwards = versioning == Versioning::Off && config.versioning != Versioning::Off;
                if backwards || (config.object_lock && versioning != Versioning::Enabled) {
                    return Err(Rejection::BucketState.into());
                }
                config.versioning = versioning;
            }
            ConfigChange::ObjectLock => {
                if config.versioning != Versioning::Enabled {
                    return Err(Rejection::BucketState.into());
                }
                config.object_lock = true;
            }
            ConfigChange::DefaultRetention(_) if !config.object_lock => {
                return Err(Rejection::BucketState.into());
            }
            ConfigChange::DefaultRetention(retention) => config.default_retention = retention,
            ConfigChange::Owner(owner) => {
                let bytes = self.usage(bucket)?.bytes + self.uploaded(bucket)?;
                self.charge(bucket, bytes, 0)?;
                self.move_counts(bucket, Some(&owner))?;
                config.owner = owner;
                self.write(keys::bucket_config(bucket), &config);
                self.charge(bucket, 0, bytes)?;
            }
            ConfigChange::Document(name, text) => {
                if name == READERS {
                    self.trim_journal_later(bucket);
                }
                match text {
                    Some(text) => drop(config.documents.insert(name, text)),
                    None => drop(config.documents.remove(&name)),
                }
            }
        }
        if let Some(name) = self.kv.get(&keys::bucket(bucket))? {
            self.index_bucket(&String::from_utf8_lossy(&name), Some(&before), Some(&config));
        }
        config.number = self.config_number();
        self.write(keys::bucket_config(bucket), &config);
        self.adopt_period(bucket)?;
        Ok(Outcome::Done)
    }

    pub(super) fn usage(&self, bucket: BucketId) -> Step<BucketUsage> {
        Ok(self.read(&keys::bucket_usage(bucket))?.ok_or(Rejection::NoSuchBucket)?)
    }

    pub(super) fn next_node(&mut self) -> NodeId {
        let node = NodeId(self.header.next_node);
        self.header.next_node += 1;
        node
    }

    /// Gives up references at the end of the readers' grace.
    pub(super) fn release_later(&mut self, segments: &[SegmentRef]) {
        for segment in segments {
            let key = keys::release(self.now(), self.header.next_release, segment.id);
            self.header.next_release += 1;
            self.kv.put(key, Vec::new());
        }
    }
}

pub(super) fn check_key(key: &[u8]) -> Step<()> {
    if key.is_empty() || key.len() > KEY_BYTES_MAX { Err(Rejection::BadKey.into()) } else { Ok(()) }
}
