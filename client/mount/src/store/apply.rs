//! Applies the server's listings and changes to the store.

use super::{Detached, Entry, Kind, Remote, Store, change, is_valid_name, now_ns};
use crate::cache::ChunkCache;
use holdfast_client_engine::{error::Result, params};
use holdfast_proto::{
    LinkError,
    sync::{self, Name, change::Change},
};

impl Store {
    /// Adds a page of a folder's listing.
    pub fn add_page(&mut self, space: u64, folder: i64, names: &[Name]) -> Result<()> {
        if self.entry(folder)?.is_some_and(|folder| folder.server.is_some()) {
            for name in names {
                self.put(space, Some(folder), name)?;
            }
        }
        Ok(())
    }

    /// Completes a listing that began at the [`tick`](Self::tick) `started`. Returns whether it lacked known children.
    pub fn finish_listing(&mut self, folder: i64, started: i64) -> Result<bool> {
        let missing = self.db.execute(
            "UPDATE entries SET detached = ? WHERE server_parent = ? AND seen < ? AND detached IS NULL",
            params![Detached::Misplaced as i64, folder, started],
        )?;
        self.db.execute("UPDATE entries SET listed = 1 WHERE id = ?", params![folder])?;
        Ok(missing > 0)
    }

    /// Has a folder listed again.
    pub fn distrust_listing(&self, folder: i64) -> Result<()> {
        let distrust = "UPDATE entries SET listed = 2 WHERE id = ? AND listed = 1 AND node IS NOT NULL";
        self.db.execute(distrust, params![folder]).map(drop)
    }

    pub fn apply_changes(&mut self, space: u64, changes: &[sync::Change]) -> Result<()> {
        for change in changes.iter().filter_map(|change| change.change.as_ref()) {
            match change {
                Change::Is(name) | Change::Moved(name) => {
                    let parent = self.folder_by_node(space, name.parent)?;
                    for folder in self.put(space, parent, name)? {
                        self.touch(folder)?;
                    }
                }
                Change::Gone(node) => self.detach_node(space, *node, Detached::Removed)?,
                Change::Passed(node) => self.detach_node(space, *node, Detached::Misplaced)?,
                Change::Left(node) => {
                    // Changes outside the space are not reported, so its listings are outdated if it returns.
                    self.db.execute(
                        "WITH RECURSIVE below (id) AS (
                            SELECT id FROM entries WHERE space = ? AND node = ? AND node <> 0
                            UNION SELECT entries.id FROM entries JOIN below ON entries.server_parent = below.id
                        ) UPDATE entries SET listed = 2 WHERE listed = 1 AND id IN below",
                        params![space as i64, *node as i64],
                    )?;
                    self.detach_node(space, *node, Detached::Removed)?;
                }
            }
        }
        Ok(())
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

    /// Records the present state of a node. `parent` is `None` if its folder is unknown.
    /// Returns the folders that gained or lost the name.
    fn put(&mut self, space: u64, parent: Option<i64>, name: &Name) -> Result<Vec<i64>> {
        if name.node == 0 {
            return Ok(Vec::new());
        }
        let is_valid = is_valid_name(&name.name);
        let Some(parent) = parent.filter(|_| is_valid) else {
            let why = if is_valid { Detached::Misplaced } else { Detached::Removed };
            return self.detach_node(space, name.node, why).map(|()| Vec::new());
        };
        let server = remote(parent, name);
        let is_folder = server.kind == Kind::Folder;
        let mut old = self.by_node(space, name.node)?;
        // A restored server can give a node's number to something else.
        if let Some(other) = old.take_if(|old| (old.kind == Kind::Folder) != is_folder) {
            self.remove_from_server(space, &[other.id])?;
        }
        for other in self.on_server_at(parent, &name.name)? {
            if old.as_ref().is_some_and(|old| old.id == other.id) {
                continue;
            }
            self.invalidate_name(&other);
            if (other.kind == Kind::Folder) == is_folder {
                self.detach(&other, Detached::Misplaced)?;
            }
        }
        let Some(mut old) = old else {
            let new = self.insert_remote(space, server)?;
            return self.recognize_sent(new, true).map(|_| vec![parent]);
        };
        if is_folder && old.server.as_ref().is_some_and(|known| known.parent != parent) {
            self.prevent_cycle(space, old.id, parent)?;
            old = self.entry(old.id)?.unwrap_or(old);
        }
        let seen = self.clock()?;
        let stored = self.update(&old, |entry| (entry.server, entry.seen) = (Some(server), seen))?;
        let stored = self.recognize_sent(stored, false)?;
        let new = self.follow_server(&stored)?;
        Ok(if (old.parent, &old.name) == (new.parent, &new.name) {
            Vec::new()
        } else {
            vec![old.parent, new.parent]
        })
    }

    pub(super) fn insert_remote(&self, space: u64, server: Remote) -> Result<Entry> {
        self.insert(Entry {
            space: Some(space),
            parent: server.parent,
            name: server.name.clone(),
            kind: server.kind,
            bytes: server.bytes,
            mtime_ns: server.mtime_ns.unwrap_or_else(now_ns),
            seen: self.clock()?,
            source: server.source(),
            base_version: server.version,
            server: Some(server),
            ..Entry::default()
        })
    }

    /// Lets pins hold back new versions, and shows the versions that nothing holds back any more.
    pub fn attach_cache(&mut self, cache: ChunkCache) -> Result<()> {
        self.cache = Some(cache);
        let held_back = "WHERE kind <> 0 AND NOT changes & 2 AND node IS NOT NULL
            AND (source_node <> node OR source_version <> version OR mtime_ns <> server_mtime_ns)";
        self.all(held_back, params![])?.iter().try_for_each(|entry| self.follow_server(entry).map(drop))
    }

    /// A pinned version stays until the next one is pinned too, so that the file always opens offline.
    fn is_held_by_pin(&self, entry: &Entry) -> bool {
        let (Some(cache), Some(shown), Some(next)) = (&self.cache, entry.file(), entry.next_file()) else {
            return false;
        };
        cache.is_pinned(shown) && !cache.is_pinned(next)
    }

    /// Shows the entry as the server has it, except for what was changed here.
    pub fn follow_server(&mut self, entry: &Entry) -> Result<Entry> {
        let Some(server) = entry.server.as_ref().filter(|_| !entry.is_root()) else {
            return Ok(entry.clone());
        };
        if entry.kind == Kind::Folder && !entry.has(change::PLACE) && entry.parent != server.parent {
            self.undo_moves_into(entry, server.parent)?;
        }
        let is_in_use = entry.has(change::CONTENT) || self.is_being_written(entry.id);
        let keeps_content = is_in_use
            || entry.is_deleted() && entry.has(change::PLACE)
            || entry.is_backup()
            || self.is_held_by_pin(entry);
        let is_other_type = (entry.kind == Kind::Link) != (server.kind == Kind::Link);
        self.update(entry, |entry| {
            if !entry.has(change::PLACE) {
                (entry.parent, entry.name) = (server.parent, server.name.clone());
            }
            if !keeps_content && (entry.source != server.source() || is_other_type) {
                (entry.source, entry.source_path) = (server.source(), None);
                (entry.bytes, entry.base_version) = (server.bytes, server.version);
                entry.revision += 1;
                entry.changes &= !change::TIME;
                if is_other_type {
                    (entry.kind, entry.changes) = (server.kind, entry.changes & !change::EXECUTABLE);
                }
                entry.posix.ctime_ns = None;
            }
            if !entry.has(change::EXECUTABLE) && !is_other_type {
                entry.kind = server.kind;
            }
            if !keeps_content && !entry.has(change::TIME) {
                entry.mtime_ns = server.mtime_ns.unwrap_or(entry.mtime_ns);
            }
        })
    }

    /// Makes room for showing `folder` in `parent`: local moves that put `parent` inside it are undone.
    fn undo_moves_into(&mut self, folder: &Entry, parent: i64) -> Result<()> {
        loop {
            let chain = self.ancestry(parent)?;
            let Some(depth) = chain.iter().position(|above| above.id == folder.id) else { return Ok(()) };
            let is_local = |entry: &&Entry| entry.has(change::PLACE) || entry.server.is_none();
            let Some(moved) = chain[..depth].iter().find(is_local).or(chain[..depth].last()) else {
                return Ok(());
            };
            // The folder's old parent is outside of it, and so is a safe place if the server has none to offer.
            let home = match &moved.server {
                Some(server) if !self.ancestry(server.parent)?.iter().any(|above| above.id == folder.id) => {
                    Some(server.clone())
                }
                Some(_) | None => None,
            };
            let outside = match folder.space.map(|space| self.space(space)).transpose()?.flatten() {
                Some(space) if folder.is_deleted() => space.root,
                Some(_) | None => folder.parent,
            };
            let home = home.filter(|server| {
                self.ancestry(server.parent).is_ok_and(|chain| chain.iter().all(|above| above.id != moved.id))
            });
            self.update(moved, |entry| match home {
                Some(server) => {
                    (entry.parent, entry.name) = (server.parent, server.name);
                    entry.changes &= !change::PLACE;
                }
                None => {
                    entry.parent = outside;
                    entry.changes |= change::PLACE;
                }
            })?;
        }
    }

    /// A folder can seem to move below itself if the move that took its new parent out of it has not arrived yet.
    fn prevent_cycle(&mut self, space: u64, folder: i64, new_parent: i64) -> Result<()> {
        if folder == new_parent {
            return Err(LinkError::Malformed("a folder is listed inside itself").into());
        }
        let is_child = |above: &Entry| above.server.as_ref().is_some_and(|server| server.parent == folder);
        let child = self.server_ancestry(new_parent)?.into_iter().find(is_child);
        let Some((child, space)) = child.zip(self.space(space)?) else { return Ok(()) };
        let child = self.update(&child, |child| {
            if let Some(server) = &mut child.server {
                (server.parent, server.detached) = (space.root, Some(Detached::Misplaced));
            }
        })?;
        self.follow_server(&child).map(drop)
    }

    /// Node 0 is the space's root.
    fn folder_by_node(&self, space: u64, node: u64) -> Result<Option<i64>> {
        let find = "SELECT id FROM entries WHERE space = ? AND node = ? AND kind = 0";
        self.db.first(find, params![space as i64, node as i64], |row| row.get(0))
    }

    fn detach_node(&mut self, space: u64, node: u64, why: Detached) -> Result<()> {
        self.by_node(space, node)?.map_or(Ok(()), |entry| self.detach(&entry, why))
    }

    fn detach(&mut self, entry: &Entry, why: Detached) -> Result<()> {
        self.db
            .execute("UPDATE entries SET detached = ? WHERE id = ?", params![why as i64, entry.id])
            .map(drop)
    }
}

fn remote(parent: i64, name: &Name) -> Remote {
    let folder = Remote {
        node: name.node,
        parent,
        name: name.name.clone(),
        mtime_ns: name.mtime_ns,
        ..Remote::default()
    };
    let Some(file) = &name.file else { return folder };
    let kind = match (file.link, file.executable) {
        (true, _) => Kind::Link,
        (false, true) => Kind::Executable,
        (false, false) => Kind::File,
    };
    let stored_ns = (file.modified_ms as i64).saturating_mul(1_000_000);
    Remote {
        kind,
        version: file.version,
        bytes: file.bytes,
        mtime_ns: Some(file.mtime_ns.unwrap_or(stored_ns)),
        content: file.content.as_deref().and_then(|hash| hash.try_into().ok()),
        ..folder
    }
}
