//! Applies the server's listings and changes to the store.

use super::{Entry, Invalidation, Kind, MISPLACED, REMOVED, ROOT, Store, is_valid_name, now_ns};
use holdfast_client_engine::{error::Result, params};
use holdfast_proto::sync::{Change, Name, change};

impl Store {
    /// Adds a page of a folder's listing.
    pub fn add_page(&mut self, space: u64, folder: i64, names: &[Name]) -> Result<()> {
        if self.entry(folder)?.is_some() {
            for name in names {
                self.put(space, Some(folder), name)?;
            }
        }
        Ok(())
    }

    /// Completes a listing that began at the [`tick`](Self::tick) `started`. Returns whether it lacked known children.
    pub fn finish_listing(&mut self, folder: i64, started: i64) -> Result<bool> {
        for missing in self.all("parent = ? AND seen < ? LIMIT 1000", params![folder, started])? {
            self.invalidate_name(&missing);
        }
        let missing = self.db.execute(
            "UPDATE entries SET parent = ? WHERE parent = ? AND seen < ?",
            params![MISPLACED, folder, started],
        )?;
        self.db.execute("UPDATE entries SET listed = 1 WHERE id = ?", params![folder])?;
        Ok(missing > 0)
    }

    pub fn apply_changes(&mut self, space: u64, changes: &[Change]) -> Result<()> {
        for change in changes.iter().filter_map(|change| change.change.as_ref()) {
            match change {
                change::Change::Is(name) | change::Change::Moved(name) => {
                    let old = self.by_node(space, name.node)?;
                    let parent = self.folder_by_node(space, name.parent)?;
                    self.put(space, parent, name)?;
                    if !old.as_ref().is_some_and(|old| Some(old.parent) == parent && old.name == name.name) {
                        for folder in old.map(|old| old.parent).into_iter().chain(parent) {
                            self.touch(folder)?;
                        }
                    }
                }
                change::Change::Gone(node) => self.detach_node(space, *node, REMOVED)?,
                change::Change::Passed(node) => self.detach_node(space, *node, MISPLACED)?,
                // Changes outside the space are not reported, so nothing of the folder can be reused if it returns.
                change::Change::Left(node) => {
                    if let Some(entry) = self.by_node(space, *node)? {
                        self.delete(&entry)?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Whether a pin was moved to an unknown folder.
    pub fn has_misplaced_pins(&self, space: u64) -> Result<bool> {
        if self.first("parent = ? AND +space = ?", params![MISPLACED, space as i64])?.is_none() {
            return Ok(false);
        }
        for pin in self.pins()?.iter().filter(|pin| pin.space == Some(space)) {
            if self.ancestry(pin.id)?.last().is_some_and(|top| top.parent == MISPLACED) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Takes the folders and the known files from a page of the whole tree, which attaches misplaced entries.
    pub fn add_tree_page(&mut self, space: u64, names: &[Name]) -> Result<()> {
        for name in names {
            if name.file.is_none() || self.by_node(space, name.node)?.is_some() {
                let parent = self.folder_by_node(space, name.parent)?;
                self.put(space, parent, name)?;
            }
        }
        Ok(())
    }

    /// Deletes the detached entries, and returns whether there were any. Call it only at the end of the journal.
    pub fn sweep(&mut self, space: u64) -> Result<bool> {
        let deleted = self.db.execute(
            "WITH RECURSIVE below (id) AS (
                SELECT id FROM entries WHERE parent IN (?, ?) AND +space = ?
                UNION ALL SELECT entries.id FROM entries JOIN below ON entries.parent = below.id
            ) DELETE FROM entries WHERE id IN below",
            params![REMOVED, MISPLACED, space as i64],
        )?;
        Ok(deleted > 0)
    }

    /// Records the present state of a node. `parent` is `None` if its folder is unknown.
    fn put(&mut self, space: u64, parent: Option<i64>, name: &Name) -> Result<()> {
        if name.node == 0 {
            return Ok(());
        }
        if !is_valid_name(&name.name) {
            return self.detach_node(space, name.node, REMOVED);
        }
        let Some(parent) = parent else { return self.detach_node(space, name.node, MISPLACED) };
        let (kind, version, bytes, mtime_ns) = describe(name);
        let is_folder = kind == Kind::Folder;
        let mut old = self.by_node(space, name.node)?;
        // A restored server can give a node's number to something else.
        if let Some(other) = old.take_if(|old| (old.kind == Kind::Folder) != is_folder) {
            self.delete(&other)?;
        }
        for other in self.all("parent = ? AND name = ?", params![parent, name.name])? {
            if other.node == name.node {
                continue;
            }
            if (other.kind == Kind::Folder) == is_folder {
                self.detach(&other, MISPLACED)?;
            } else if is_folder {
                self.invalidate_name(&other);
            }
        }
        let seen = self.clock()?;
        let Some(old) = old else {
            let (space, node, mtime_ns) = (space as i64, name.node as i64, mtime_ns.unwrap_or_else(now_ns));
            self.db.execute(
                "INSERT INTO entries (space, node, parent, name, kind, version, bytes, mtime_ns, seen)
                 VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)",
                params![
                    space,
                    node,
                    parent,
                    name.name,
                    kind as i64,
                    version as i64,
                    bytes as i64,
                    mtime_ns,
                    seen
                ],
            )?;
            return Ok(());
        };
        if is_folder && old.parent != parent {
            self.prevent_cycle(old.id, parent)?;
        }
        let is_new =
            old.version != version || old.bytes != bytes || (old.kind == Kind::Link) != (kind == Kind::Link);
        let mtime_ns = mtime_ns.unwrap_or(old.mtime_ns);
        if is_new || old.parent != parent || old.name != name.name {
            self.invalidate_name(&old);
        }
        if !is_new && (old.kind != kind || old.mtime_ns != mtime_ns) {
            self.invalidate(Invalidation::Attributes(old.inode()));
        }
        self.db.execute(
            "UPDATE entries SET parent = ?, name = ?, kind = ?, version = ?, bytes = ?, mtime_ns = ?, seen = ?,
             revision = revision + ? WHERE id = ?",
            params![parent, name.name, kind as i64, version as i64, bytes as i64, mtime_ns, seen, is_new, old.id],
        )?;
        Ok(())
    }

    /// A folder can seem to move below itself if the move that took its new parent out of it has not arrived yet.
    fn prevent_cycle(&mut self, folder: i64, new_parent: i64) -> Result<()> {
        if folder == new_parent {
            return Err(holdfast_proto::LinkError::Malformed("a folder is listed inside itself").into());
        }
        match self.ancestry(new_parent)?.iter().find(|above| above.parent == folder) {
            Some(child) => self.detach(child, MISPLACED),
            None => Ok(()),
        }
    }

    /// Programs notice new and removed names by the folder's modification time.
    pub(super) fn touch(&mut self, folder: i64) -> Result<()> {
        if folder >= ROOT {
            self.db.execute("UPDATE entries SET mtime_ns = ? WHERE id = ?", params![now_ns(), folder])?;
            self.invalidate(Invalidation::Attributes(folder as u64));
        }
        Ok(())
    }

    fn by_node(&self, space: u64, node: u64) -> Result<Option<Entry>> {
        self.first("space = ?1 AND node = ?2 AND ?2 <> 0", params![space as i64, node as i64])
    }

    /// Node 0 is the space's root.
    fn folder_by_node(&self, space: u64, node: u64) -> Result<Option<i64>> {
        let folder = self.first("space = ? AND node = ? AND kind = 0", params![space as i64, node as i64])?;
        Ok(folder.map(|folder| folder.id))
    }

    fn detach_node(&mut self, space: u64, node: u64, reason: i64) -> Result<()> {
        let Some(entry) = self.by_node(space, node)? else { return Ok(()) };
        self.touch(entry.parent)?;
        self.detach(&entry, reason)
    }

    fn detach(&mut self, entry: &Entry, reason: i64) -> Result<()> {
        self.invalidate_name(entry);
        self.db.execute("UPDATE entries SET parent = ? WHERE id = ?", params![reason, entry.id]).map(drop)
    }

    fn delete(&mut self, entry: &Entry) -> Result<()> {
        self.invalidate_name(entry);
        self.db.execute(
            "WITH RECURSIVE below (id) AS (
                SELECT ? UNION ALL SELECT entries.id FROM entries JOIN below ON entries.parent = below.id
            ) DELETE FROM entries WHERE id IN below",
            params![entry.id],
        )?;
        self.touch(entry.parent)
    }
}

/// The kind, version, size and modification time.
fn describe(name: &Name) -> (Kind, u64, u64, Option<i64>) {
    let Some(file) = &name.file else { return (Kind::Folder, 0, 0, name.mtime_ns) };
    let kind = match (file.link, file.executable) {
        (true, _) => Kind::Link,
        (false, true) => Kind::Executable,
        (false, false) => Kind::File,
    };
    let stored_ns = (file.modified_ms as i64).saturating_mul(1_000_000);
    (kind, file.version, file.bytes, Some(file.mtime_ns.unwrap_or(stored_ns)))
}
