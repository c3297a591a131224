//! Rearranges entries where a local change meets another one. No function here loses unsent content.

use super::{DELETED, Entry, Kind, Listed, Store, change};
use holdfast_client_engine::{error::Result, params, state::shown, store::LISTED_MAX};
use holdfast_client_sync::conflicted;

impl Store {
    /// The paths of the conflicted copies in the folders that were opened, as far as lists go.
    pub fn copies(&self) -> Result<Vec<String>> {
        let marked = "INDEXED BY copies WHERE instr(name, CAST(' (conflicted copy, ' AS BLOB))
            AND parent <> ? AND detached IS NULL LIMIT ?";
        let copies = self.all(marked, params![DELETED, LISTED_MAX])?;
        copies.iter().map(|copy| Ok(shown(&self.shown_names(copy.id)?))).collect()
    }

    /// Undoes the given kinds of local changes, so that the entry shows the server's state.
    pub fn revert(&mut self, entry: &Entry, changes: i64) -> Result<()> {
        self.forget_move(entry)?;
        let loses_content = entry.is_deleted() || changes & change::CONTENT != 0;
        if entry.server.is_none() {
            return if loses_content { self.delete(entry) } else { Ok(()) };
        }
        if loses_content {
            self.drop_layers(entry.id, |_| true)?;
        }
        let reverted = self.update(entry, |entry| {
            entry.changes &= !changes;
            if let Some(server) =
                entry.server.as_ref().filter(|server| loses_content && server.kind.has_content())
            {
                // Handles that are still open keep the old inode, and its content.
                entry.revision += 1;
                (entry.kind, entry.bytes, entry.base_version) = (server.kind, server.bytes, server.version);
                (entry.source, entry.source_path, entry.sent) = (server.source(), None, None);
                entry.mtime_ns = server.mtime_ns.unwrap_or(entry.mtime_ns);
            }
        })?;
        let shown = self.follow_server(&reverted)?;
        self.touch(shown.parent)
    }

    /// Makes an edited file a new one. The server's version gets an entry of its own.
    pub(super) fn split_off(&mut self, entry: &Entry) -> Result<Entry> {
        let local = self.update(entry, |entry| {
            (entry.server, entry.sent) = (None, None);
            entry.changes |= change::PLACE;
        })?;
        if let Some((space, server)) = entry.space.zip(entry.server.clone()) {
            let theirs = self.insert_remote(space, server)?;
            self.update(&theirs, |theirs| (theirs.pinned, theirs.posix) = (entry.pinned, entry.posix))?;
        }
        Ok(local)
    }

    /// Gives an entry the first free name of a conflicted copy.
    pub(super) fn rename_to_copy(&mut self, entry: &Entry, label: &str) -> Result<Entry> {
        let mut number = 1;
        let name = loop {
            let name = conflicted(&entry.name, entry.kind == Kind::Folder, label, number);
            if self.child(entry.parent, &name)?.is_none()
                && self.on_server_at(entry.parent, &name)?.is_empty()
            {
                break name;
            }
            number += 1;
        };
        tracing::info!(name = %String::from_utf8_lossy(&name), "keeping a conflicted copy");
        self.touch(entry.parent)?;
        self.update(entry, |entry| {
            entry.name = name;
            entry.changes |= change::PLACE;
        })
    }

    /// Keeps an edit that may not replace the server's file as a conflicted copy.
    pub fn keep_as_copy(&mut self, entry: &Entry, label: &str) -> Result<()> {
        let local = self.split_off(entry)?;
        self.rename_to_copy(&local, label).map(drop)
    }

    /// Makes a local entry the same as the server's entry `twin`. The local one stays, because the kernel knows its inode.
    pub(super) fn merge(&mut self, local: &Entry, twin: &Entry) -> Result<Entry> {
        self.delete(twin)?;
        self.db.execute("UPDATE entries SET parent = ? WHERE parent = ?", params![local.id, twin.id])?;
        self.db.execute(
            "UPDATE entries SET server_parent = ? WHERE server_parent = ?",
            params![local.id, twin.id],
        )?;
        self.update(local, |entry| {
            (entry.server, entry.seen, entry.base_version) =
                (twin.server.clone(), twin.seen, twin.base_version);
            entry.pinned |= twin.pinned;
            entry.changes |= change::PLACE;
            if entry.kind == Kind::Folder {
                entry.listed = Listed::Stale;
            } else if !entry.is_deleted() {
                entry.changes |= change::EXECUTABLE;
            }
        })
    }

    /// Makes `heir` the next version of the deleted file whose name it has, so that a save by renaming keeps the file's
    /// history and shares. If the server has `heir` under another name, that file is deleted instead.
    pub(super) fn inherit(&mut self, heir: &Entry, deleted: &Entry) -> Result<()> {
        self.forget_move(deleted)?;
        let vacated = self.update(deleted, |entry| (entry.server, entry.sent) = (None, None))?;
        self.update(heir, |entry| {
            (entry.server, entry.seen, entry.base_version) =
                (deleted.server.clone(), deleted.seen, deleted.base_version);
            entry.pinned |= deleted.pinned;
            if !entry.has(change::CONTENT) {
                entry.due_ms = 0;
            }
            entry.changes |= change::CONTENT | change::EXECUTABLE;
        })?;
        if heir.server.is_none() {
            return self.delete(&vacated);
        }
        let exchanged = self.update(&vacated, |entry| {
            (entry.server, entry.seen, entry.base_version) =
                (heir.server.clone(), heir.seen, heir.base_version);
            entry.pinned = false;
        });
        exchanged.map(drop)
    }

    /// Recognizes a state from the server as the result of a commit whose reply was lost. Returns the entry that has it.
    pub(super) fn recognize_sent(&mut self, reported: Entry, is_new: bool) -> Result<Entry> {
        let Some(server) = reported.server.clone() else { return Ok(reported) };
        let is_result = |entry: &Entry| {
            let is_same_type = (entry.kind == Kind::Folder) == (server.kind == Kind::Folder);
            is_same_type && entry.sent.as_ref().is_some_and(|sent| sent.content == server.content)
        };
        let sender = if is_new {
            let same_place = "WHERE sent_parent = ? AND sent_name = ? AND node IS NULL";
            let sender = self.first(same_place, params![server.parent, server.name])?.filter(is_result);
            sender.map(|sender| self.merge(&sender, &reported)).transpose()?
        } else {
            Some(reported.clone()).filter(is_result)
        };
        let Some(sender) = sender else { return Ok(reported) };
        self.update(&sender, |entry| {
            (entry.base_version, entry.sent) = (server.version, None);
            // Writing the layers again over their own result changes nothing, so that result can be the source.
            if !entry.is_deleted() {
                (entry.source, entry.source_path) = (server.source(), None);
            }
        })
    }

    /// Drops every unsent change of a space, and gives each file a new inode.
    pub fn discard_changes(&mut self, space: u64) -> Result<()> {
        for entry in self.unsent(space)? {
            self.invalidate_name(&entry);
            self.drop_layers(entry.id, |_| true)?;
        }
        self.db.execute("DELETE FROM entries WHERE space = ? AND node IS NULL", params![space as i64])?;
        self.db.execute(
            "UPDATE entries SET parent = server_parent, name = server_name, kind = server_kind, bytes = server_bytes,
                mtime_ns = coalesce(server_mtime_ns, mtime_ns), revision = revision + (kind <> 0), base_version = version,
                source_node = iif(kind = 0, NULL, node), source_version = version, source_bytes = server_bytes,
                source_path = NULL, sent_parent = NULL, changes = 0
             WHERE space = ? AND node <> 0",
            params![space as i64],
        )?;
        Ok(())
    }
}
