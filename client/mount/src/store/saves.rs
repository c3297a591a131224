//! Tells the renames by which programs save a file from other renames. A save keeps the file's history, shares and links.

use super::{DELETED, Entry, Store, change, now_ns};
use holdfast_client_engine::{error::Result, params};
use holdfast_core::{
    file_changes::{is_save_over, makes_backup},
    file_names::{RECREATE_WITHIN_MS, SAVE_WITHIN_MS, is_temporary},
};

const NS_PER_MS: u64 = 1_000_000;

impl Entry {
    /// Whether the file was renamed here as programs do to keep a backup, and the server still has the old name.
    pub(super) fn is_backup(&self) -> bool {
        self.kind.has_content()
            && self.has(change::PLACE)
            && !self.is_deleted()
            && self.server.as_ref().is_some_and(|server| makes_backup(&server.name, &self.name))
    }

    /// Whether it is a backup so recent that the new content may still come. Changes up to `hurried_ns` do not wait.
    pub(super) fn is_recent_backup(&self, hurried_ns: i64) -> bool {
        let is_recent = |at: i64| at > hurried_ns && now_ns().abs_diff(at) < RECREATE_WITHIN_MS * NS_PER_MS;
        self.is_backup() && self.posix.ctime_ns.is_some_and(is_recent)
    }

    /// Whether the file was written to replace the one that had its name. An unrelated file must not get that one's links.
    pub(super) fn is_new_content(&self) -> bool {
        let Some(server) = &self.server else { return true };
        let age_ns = self.posix.ctime_ns.unwrap_or_else(now_ns).abs_diff(self.mtime_ns);
        !self.is_backup() && is_save_over(&server.name, &self.name, age_ns < SAVE_WITHIN_MS * NS_PER_MS)
    }

    /// Whether its unchanged parts are read from another file on the server.
    pub fn is_built_on_other(&self) -> bool {
        self.source.is_some_and(|source| self.server.as_ref().is_none_or(|server| server.node != source.node))
    }
}

impl Store {
    /// A backup that is still being written, such as a rotated log, would hold up the new file.
    pub(super) fn can_copy_backup(&self, entry: &Entry) -> bool {
        entry.is_backup() && !self.is_being_written(entry.id) && !self.refused_backups.contains(&entry.id)
    }

    /// Makes a backup a new file, and `heir` the next version of the original. If the original has changed on the server,
    /// it stays, and `heir` becomes a conflict.
    pub(super) fn complete_save(&mut self, backup: &Entry, heir: &Entry) -> Result<()> {
        let Some((space, server)) = backup.space.zip(backup.server.as_ref()) else { return Ok(()) };
        let copy = self.split_off(backup)?;
        self.update(&copy, |copy| {
            copy.changes |= change::CONTENT;
            (copy.pinned, copy.due_ms) = (false, 0);
        })?;
        let original = self.by_node(space, server.node)?.filter(|_| server.version == backup.base_version);
        let Some(original) = original else { return Ok(()) };
        self.take_over(heir, &original)
    }

    /// Undoes [`complete_save`](Self::complete_save) after the server refused the copy. A rename needs no quota.
    /// Returns false if the entry is no such copy.
    pub fn rename_instead_of_copy(&mut self, id: i64) -> Result<bool> {
        let is_copy =
            |copy: &Entry| is_temporary(&copy.name) && copy.is_built_on_other() && !copy.is_deleted();
        let Some(copy) = self.entry(id)?.filter(is_copy) else { return Ok(false) };
        let Some(file) = copy.file() else { return Ok(false) };
        let is_heir = |heir: &Entry| {
            heir.has(change::CONTENT)
                && heir.source != copy.source
                && heir
                    .server
                    .as_ref()
                    .is_some_and(|server| server.source() == copy.source && server.detached.is_none())
        };
        let Some(heir) = self.by_node(file.space_id, file.node)?.filter(is_heir) else { return Ok(false) };
        self.split_off(&heir)?;
        if let Some(original) = self.by_node(file.space_id, file.node)? {
            self.take_over(&copy, &original)?;
        }
        let sent = if self.layer_numbers(id)?.is_empty() { change::CONTENT } else { 0 };
        let rename =
            "UPDATE entries SET changes = (changes | 1) & ~?, due_ms = 0, sent_parent = NULL WHERE id = ?";
        self.db.execute(rename, params![sent, id])?;
        self.refused_backups.insert(id);
        Ok(true)
    }

    fn take_over(&mut self, heir: &Entry, original: &Entry) -> Result<()> {
        let deleted = self.update(original, |original| {
            original.parent = DELETED;
            original.mark(change::PLACE, false);
        })?;
        self.inherit(heir, &deleted)
    }

    /// The other unsent files that are built on a version of this one.
    pub(super) fn dependents(&self, entry: &Entry) -> Result<Vec<Entry>> {
        let Some((space, server)) = entry.space.zip(entry.server.as_ref()) else { return Ok(Vec::new()) };
        let built_on =
            "INDEXED BY by_source WHERE changes & 2 AND source_node = ? AND +space = ? AND id <> ?";
        self.all(built_on, params![server.node as i64, space as i64, entry.id])
    }
}
