//! Notes about the index's content, such as how far it was compared with the metadata. They are dropped when the index is
//! rebuilt or recounted.

use super::{ShardError, ShardStore};
use crate::disk::Disk;
use holdfast_core::kv::{Batch, Durability, Store};

pub(super) const NOTES: &[u8] = b"n";

impl<D: Disk, S: Store> ShardStore<D, S> {
    /// # Errors
    /// If the index fails.
    pub fn note(&self, name: &str) -> Result<Option<Vec<u8>>, ShardError> {
        Ok(self.index.get(&[NOTES, name.as_bytes()].concat())?)
    }

    /// Replaces or removes a note. A crash can undo this, but only together with all later changes.
    ///
    /// # Errors
    /// If the index fails.
    pub fn set_note(&self, name: &str, value: Option<Vec<u8>>) -> Result<(), ShardError> {
        self.allocator().check_in_service()?;
        // An idle disk is not written to.
        if self.note(name)? == value {
            return Ok(());
        }
        let (key, mut batch) = ([NOTES, name.as_bytes()].concat(), Batch::default());
        match value {
            Some(value) => batch.put(key, value),
            None => batch.delete(key),
        }
        Ok(self.index.write(&batch, Durability::Buffered)?)
    }
}
