//! Which entries have unsent changes, and when the uploader looks at them.

use super::{Entry, Kind, Store, change};
use holdfast_client_engine::{error::Result, params};
use std::{sync::LazyLock, time::Instant};

/// The due time of an entry that waits for an event.
pub const PARKED: i64 = i64::MAX;

/// How long a change rests before it is uploaded. The steps of a save follow each other faster, and so go together.
const SETTLE_MS: i64 = 100;

/// How long the upload of a file that is open, or that keeps changing, is put off.
const DELAY_MAX_MS: i64 = 5000;

/// Milliseconds since an arbitrary moment of this process. Stored values are reset at every start.
pub fn clock_ms() -> i64 {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    START.elapsed().as_millis() as i64
}

impl Entry {
    /// Adds changes, and schedules their upload.
    pub(super) fn mark(&mut self, changes: i64, is_being_written: bool) {
        if self.kind.is_special() {
            return;
        }
        let now = clock_ms();
        if self.changes == 0 {
            self.since_ms = now;
        }
        self.changes |= changes;
        let latest = self.since_ms + DELAY_MAX_MS;
        self.due_ms =
            if is_being_written && !self.is_deleted() { latest } else { latest.min(now + SETTLE_MS) };
    }
}

impl Store {
    /// The due entries, either with or without new content, oldest first.
    pub fn due(&self, has_content: bool, limit: usize) -> Result<Vec<Entry>> {
        let bit = if has_content { change::CONTENT } else { 0 };
        let due =
            "INDEXED BY changed WHERE changes AND changes & 2 = ? AND due_ms <= ? ORDER BY due_ms LIMIT ?";
        self.all(due, params![bit, clock_ms(), limit])
    }

    /// The entries with new content that became due last.
    pub fn newest_due(&self, limit: usize) -> Result<Vec<Entry>> {
        let due = "INDEXED BY changed WHERE changes AND changes & 2 = ? AND due_ms <= ? ORDER BY due_ms DESC LIMIT ?";
        self.all(due, params![change::CONTENT, clock_ms(), limit])
    }

    /// When the next entry with or without new content is due.
    pub fn next_due(&self, has_content: bool) -> Result<i64> {
        let bit = if has_content { change::CONTENT } else { 0 };
        let next =
            "SELECT due_ms FROM entries INDEXED BY changed WHERE changes AND changes & 2 = ? ORDER BY due_ms";
        Ok(self.db.first(next, params![bit], |row| row.get(0))?.unwrap_or(PARKED))
    }

    pub fn set_due(&self, id: i64, due_ms: i64) -> Result<()> {
        self.db.execute("UPDATE entries SET due_ms = ? WHERE id = ?", params![due_ms, id]).map(drop)
    }

    pub fn unpark(&self, id: i64, due_ms: i64) -> Result<()> {
        self.db
            .execute("UPDATE entries SET due_ms = min(due_ms, ?) WHERE id = ?", params![due_ms, id])
            .map(drop)
    }

    pub fn make_all_due(&self) -> Result<()> {
        let all = "UPDATE entries INDEXED BY changed SET due_ms = 0, since_ms = 0 WHERE changes";
        self.db.execute(all, params![]).map(drop)
    }

    /// The number of entries with unsent changes, and the written bytes among them.
    pub fn pending(&self) -> Result<(u64, u64)> {
        let entries: i64 =
            self.db.value("SELECT count(*) FROM entries INDEXED BY changed WHERE changes", params![])?;
        let bytes: i64 = self.db.value("SELECT coalesce(sum(written), 0) FROM layers", params![])?;
        Ok((entries as u64, bytes as u64))
    }

    pub fn first_pending(&self, limit: usize) -> Result<Vec<i64>> {
        let first = "SELECT id FROM entries INDEXED BY changed WHERE changes LIMIT ?";
        self.db.all(first, params![limit], |row| row.get(0))
    }

    /// The entries that were created in a folder, moved into or out of it, or deleted from it.
    pub fn moved_children(&self, folder: i64) -> Result<Vec<Entry>> {
        self.all("WHERE (parent = ?1 OR server_parent = ?1) AND changes & 1", params![folder])
    }

    /// A space's entries that have unsent changes or are open for writing.
    pub fn unsent(&self, space: u64) -> Result<Vec<Entry>> {
        let mut entries =
            self.all("INDEXED BY changed WHERE changes AND space = ?", params![space as i64])?;
        for id in self.writers.keys() {
            entries.extend(self.entry(*id)?.filter(|entry| entry.changes == 0 && entry.space == Some(space)));
        }
        Ok(entries)
    }

    pub fn is_being_written(&self, id: i64) -> bool {
        self.writers.contains_key(&id)
    }

    pub fn add_writer(&mut self, id: i64) {
        *self.writers.entry(id).or_default() += 1;
    }

    /// After the last writer, changes are uploaded soon, and an unchanged file follows the server again.
    pub fn remove_writer(&mut self, id: i64) -> Result<()> {
        match self.writers.get_mut(&id) {
            Some(count) if *count > 1 => {
                *count -= 1;
                return Ok(());
            }
            Some(_) | None => self.writers.remove(&id),
        };
        let Some(mut entry) = self.entry(id)? else { return Ok(()) };
        if entry.changes != 0 {
            entry = self.update(&entry, |entry| entry.mark(0, false))?;
        } else if let (None, Some(space)) = (&entry.server, entry.space) {
            return self.remove_leftovers(space);
        }
        self.follow_server(&entry).map(drop)
    }

    /// Completes what the end of the last process interrupted.
    pub(super) fn recover(&mut self) -> Result<()> {
        self.make_all_due()?;
        let without_target = "INDEXED BY changed WHERE changes AND kind = ? AND bytes = 0 AND node IS NULL";
        for link in self.all(without_target, params![Kind::Link as i64])? {
            self.delete(&link)?;
        }
        self.spaces()?.iter().try_for_each(|space| self.remove_leftovers(space.id))
    }
}
