//! Remembers point reads while one raft entry is applied, or one batch of lookups is answered.
//!
//! The requests of a batch read the same few records: a bucket, its configuration, its owner's limits, the backup's state.

use holdfast_core::kv::{KvError, View, Visit};
use std::{cell::RefCell, collections::BTreeMap};

/// These two bound the memory. A full cache is emptied, because a large entry reads its shared records after many others.
const RECORDS_MAX: usize = 512;
const VALUE_BYTES_MAX: usize = 8 << 10;

/// A view that reads a recently used key from its base only once. The base must not change meanwhile.
pub struct CachedView<'a, V: ?Sized> {
    base: &'a V,
    records: RefCell<BTreeMap<Vec<u8>, Option<Vec<u8>>>>,
}

impl<'a, V: View + ?Sized> CachedView<'a, V> {
    pub fn new(base: &'a V) -> Self {
        Self { base, records: RefCell::default() }
    }
}

impl<V: View + ?Sized> View for CachedView<'_, V> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, KvError> {
        let mut records = self.records.borrow_mut();
        if let Some(value) = records.get(key) {
            return Ok(value.clone());
        }
        let value = self.base.get(key)?;
        if value.as_ref().is_none_or(|value| value.len() <= VALUE_BYTES_MAX) {
            if records.len() == RECORDS_MAX {
                records.clear();
            }
            records.insert(key.to_vec(), value.clone());
        }
        Ok(value)
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Result<Vec<Option<Vec<u8>>>, KvError> {
        self.base.get_many(keys)
    }

    fn scan(&self, start: &[u8], end: &[u8], visit: Visit<'_>) -> Result<(), KvError> {
        self.base.scan(start, end, visit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    /// Counts reads. A key's value is as many KiB as the key has bytes, and the empty key has none.
    #[derive(Default)]
    struct Counting(Cell<usize>);

    impl View for Counting {
        fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, KvError> {
            self.0.set(self.0.get() + 1);
            Ok((!key.is_empty()).then(|| vec![7; key.len() << 10]))
        }

        fn scan(&self, _: &[u8], _: &[u8], _: Visit<'_>) -> Result<(), KvError> {
            Ok(())
        }
    }

    #[test]
    fn small_and_absent_records_are_read_once_and_memory_is_bounded() {
        let base = Counting::default();
        let view = CachedView::new(&base);
        let reads_of = |key: &[u8]| {
            let expected = base.get(key).expect("memory reads");
            base.0.set(0);
            for _ in 0..3 {
                assert_eq!(view.get(key).expect("memory reads"), expected);
            }
            base.0.get()
        };
        assert_eq!([reads_of(b""), reads_of(b"a"), reads_of(b"very large")], [1, 1, 3]);
        for number in 0..RECORDS_MAX as u16 {
            reads_of(&number.to_be_bytes());
        }
        assert_eq!([reads_of(b"a"), reads_of(b"late")], [1, 1]);
        assert!(view.records.borrow().len() <= RECORDS_MAX);
    }
}
