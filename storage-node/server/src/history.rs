//! A disk's [marks](holdfast_core::history). They are in a file beside the shards, because the index can be on another disk.

use crate::{Device, notes};
use holdfast_core::{codec, history::Marks};
use holdfast_storage_node_store::ShardError;
use std::{path::Path, sync::PoisonError};

impl Device {
    /// The marks in a device's directory. A disk without a readable file is no witness. Blocks.
    pub fn marks_in(dir: &Path) -> Marks {
        let note = notes::read(dir, notes::HISTORY);
        note.and_then(|(_, bytes)| codec::decode("a disk's marks", &bytes).ok()).unwrap_or_default()
    }

    /// The newest changes of the metadata that this disk has seen.
    pub fn marks(&self) -> Marks {
        self.marks.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Replaces the marks durably. Blocks.
    ///
    /// # Errors
    /// If the disk is full or fails.
    pub fn keep_marks(&self, marks: Marks) -> Result<(), ShardError> {
        let _alone = self.rooting.lock().unwrap_or_else(PoisonError::into_inner);
        self.write_note(notes::HISTORY, (0, 0), &codec::encode(&marks))?;
        *self.marks.lock().unwrap_or_else(PoisonError::into_inner) = marks;
        Ok(())
    }
}
