//! A concurrent cache with a limit in bytes.

use quick_cache::{Weighter, sync::Cache};
use std::hash::Hash;

/// The number of shards follows from this estimate. With few shards, each has room for the largest record.
const ESTIMATED_ITEMS: usize = 256;

#[derive(Clone)]
struct ByBytes;

impl<K, V> Weighter<K, (V, usize)> for ByBytes {
    fn weight(&self, _: &K, (_, bytes): &(V, usize)) -> u64 {
        *bytes as u64
    }
}

pub(crate) struct BoundedCache<K, V, const BYTES: u64>(Cache<K, (V, usize), ByBytes>);

impl<K: Hash + Eq, V: Clone, const BYTES: u64> Default for BoundedCache<K, V, BYTES> {
    fn default() -> Self {
        Self(Cache::with_weighter(ESTIMATED_ITEMS, BYTES, ByBytes))
    }
}

impl<K: Hash + Eq, V: Clone, const BYTES: u64> BoundedCache<K, V, BYTES> {
    /// `load` returns the value and its size. A key must always have the same value, because nothing is invalidated.
    pub fn get_or_load(&self, key: K, load: impl FnOnce() -> (V, usize)) -> V {
        if let Some((value, _)) = self.0.get(&key) {
            return value;
        }
        let (value, bytes) = load();
        self.0.insert(key, (value.clone(), bytes));
        value
    }
}
