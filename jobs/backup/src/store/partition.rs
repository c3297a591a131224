//! Each partition other than the root has a whole backup of its own, in a directory of the root's.

use super::{Listed, Store, StoreError};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use holdfast_core::ids::PartitionId;
use holdfast_meta_raft_archive::backup::COPIES;
use holdfast_meta_raft_machine::records::BackupKey;
use std::{ops::Range, sync::Arc, time::Duration};

pub(super) const PARTITIONS: &str = "partitions/";

const DIRECTORY_NAME: &str = "holdfast 2026 the directory of a partition in a backup";

/// A partition's part of a target. The directory's name depends on the key, so two histories never share one.
pub(crate) fn part_of(store: Arc<dyn Store>, partition: PartitionId, pack_key: BackupKey) -> Arc<dyn Store> {
    if partition.is_root() {
        return store;
    }
    let tag = hex::encode(&blake3::derive_key(DIRECTORY_NAME, &pack_key.0)[..8]);
    Arc::new(Part { store, prefix: format!("{PARTITIONS}{partition}-{tag}/") })
}

/// The second copies of a partition's objects.
pub(crate) fn copies_of(store: Arc<dyn Store>) -> Arc<dyn Store> {
    Arc::new(Part { store, prefix: COPIES.to_owned() })
}

/// The name of an object or of its second copy within its partition's part.
pub(super) fn inner_name(name: &str) -> &str {
    let name =
        name.strip_prefix(PARTITIONS).and_then(|rest| rest.split_once('/')).map_or(name, |(_, inner)| inner);
    name.strip_prefix(COPIES).unwrap_or(name)
}

struct Part {
    store: Arc<dyn Store>,
    prefix: String,
}

impl Part {
    fn full(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }
}

#[async_trait::async_trait]
impl Store for Part {
    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), StoreError> {
        self.store.put(&self.full(name), bytes).await
    }

    async fn get(&self, name: &str) -> Result<Option<Bytes>, StoreError> {
        self.store.get(&self.full(name)).await
    }

    async fn get_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, StoreError> {
        self.store.get_range(&self.full(name), range).await
    }

    async fn size(&self, name: &str) -> Result<Option<u64>, StoreError> {
        self.store.size(&self.full(name)).await
    }

    async fn age(&self, name: &str) -> Option<Duration> {
        self.store.age(&self.full(name)).await
    }

    fn list<'a>(&'a self, prefix: &str) -> BoxStream<'a, Result<Listed, StoreError>> {
        let inner = |listed: Listed| Listed { name: listed.name.replacen(&self.prefix, "", 1), ..listed };
        self.store.list(&self.full(prefix)).map_ok(inner).boxed()
    }

    async fn delete(&self, name: &str) -> Result<(), StoreError> {
        self.store.delete(&self.full(name)).await
    }
}
