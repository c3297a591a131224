//! The records of the layers that hold unsent content.

use super::{Entry, Store, change};
use holdfast_client_engine::{error::Result, params};
use std::collections::HashSet;

/// The stored form of a [`Layer`](crate::draft::Layer).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedLayer {
    pub number: u64,
    pub size: u64,
    pub kept: u64,
    /// The bytes in `extents`.
    pub written: u64,
    pub extents: Vec<u8>,
    /// `None` if the data is in a file.
    pub data: Option<Vec<u8>>,
}

impl Store {
    /// A file's layers, lowest first.
    pub fn layers(&self, id: i64) -> Result<Vec<SavedLayer>> {
        let select =
            "SELECT number, size, kept, written, extents, data FROM layers WHERE entry = ? ORDER BY number";
        self.db.all(select, params![id], |row| {
            let number = |column| row.get::<i64>(column).map(|number| number as u64);
            Ok(SavedLayer {
                number: number(0)?,
                size: number(1)?,
                kept: number(2)?,
                written: number(3)?,
                extents: row.get(4)?,
                data: row.get(5)?,
            })
        })
    }

    pub fn layer_numbers(&self, id: i64) -> Result<Vec<u64>> {
        let select = "SELECT number FROM layers WHERE entry = ?";
        self.db.all(select, params![id], |row| row.get::<i64>(0).map(|number| number as u64))
    }

    /// The highest number of any layer, and the layers that are in files.
    pub fn layer_files(&self) -> Result<(u64, HashSet<u64>)> {
        let highest: i64 = self.db.value("SELECT coalesce(max(number), 0) FROM layers", params![])?;
        let select = "SELECT number FROM layers WHERE data IS NULL";
        let files = self.db.all(select, params![], |row| row.get::<i64>(0).map(|number| number as u64))?;
        Ok((highest as u64, files.into_iter().collect()))
    }

    /// Makes `top` the content of a file, over the layer `below` if there is one. Returns `None` if the file was deleted.
    pub fn save_layer(
        &mut self,
        inode: u64,
        top: &SavedLayer,
        below: Option<u64>,
        mtime_ns: Option<i64>,
    ) -> Result<Option<Entry>> {
        let Some(entry) = self.by_inode(inode)?.filter(|entry| !entry.is_deleted()) else { return Ok(None) };
        self.drop_layers(entry.id, |number| number != top.number && Some(number) != below)?;
        let [number, size, kept, written] =
            [top.number, top.size, top.kept, top.written].map(|value| value as i64);
        self.db.execute(
            "INSERT OR REPLACE INTO layers VALUES (?, ?, ?, ?, ?, ?, ?)",
            params![number, entry.id, size, kept, written, top.extents, top.data],
        )?;
        let is_being_written = self.is_being_written(entry.id);
        let saved = self.update(&entry, |entry| {
            entry.bytes = top.size;
            if let Some(mtime_ns) = mtime_ns {
                entry.set_write_time(mtime_ns);
                entry.mark(change::CONTENT, is_being_written);
            }
        });
        saved.map(Some)
    }

    /// Drops the file's layers whose numbers match. Returns whether others remain.
    pub(super) fn drop_layers(&mut self, id: i64, is_dropped: impl Fn(u64) -> bool) -> Result<bool> {
        let mut has_others = false;
        let select = "SELECT number, data IS NULL FROM layers WHERE entry = ?";
        for (number, is_file) in
            self.db.all(select, params![id], |row| Ok((row.get::<i64>(0)?, row.get::<bool>(1)?)))?
        {
            if is_dropped(number as u64) {
                self.db.execute("DELETE FROM layers WHERE number = ?", params![number])?;
                self.effects.dropped_layers.extend(is_file.then_some(number as u64));
            } else {
                has_others = true;
            }
        }
        Ok(has_others)
    }
}
