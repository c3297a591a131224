//! Removes the entries that the server no longer has, except those that unsent work depends on.

use super::{Detached, Entry, Kind, Store, change};
use holdfast_client_engine::{error::Result, params};
use std::collections::HashSet;

impl Store {
    /// Whether a pin or an unsent change is below an entry that moved to an unknown folder.
    pub fn has_misplaced_work(&self, space: u64) -> Result<bool> {
        let misplaced = "INDEXED BY detached WHERE detached AND space = ? AND detached = ?";
        if self.first(misplaced, params![space as i64, Detached::Misplaced as i64])?.is_none() {
            return Ok(false);
        }
        let mut wanted = HashSet::new();
        for entry in self.pins()?.into_iter().chain(self.unsent(space)?) {
            // A folder's time is not worth reading the whole tree for.
            if entry.space == Some(space) && (entry.changes != change::TIME || entry.pinned) {
                wanted.extend([entry.id, entry.parent]);
            }
        }
        let is_misplaced = |entry: &Entry| {
            entry.server.as_ref().is_some_and(|server| server.detached == Some(Detached::Misplaced))
        };
        for id in wanted {
            let on_server = self.ancestry(id)?.into_iter().find(|above| above.server.is_some());
            if let Some(entry) = on_server
                && self.server_ancestry(entry.id)?.iter().any(is_misplaced)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Removes the detached entries, and returns whether there were any. Call it only at the end of the journal.
    pub fn sweep(&mut self, space: u64) -> Result<bool> {
        let detached = "SELECT id FROM entries INDEXED BY detached WHERE detached AND space = ?";
        let ids: Vec<i64> = self.db.all(detached, params![space as i64], |row| row.get(0))?;
        if !ids.is_empty() {
            self.remove_from_server(space, &ids)?;
        }
        self.remove_leftovers(space)?;
        Ok(!ids.is_empty())
    }

    /// Records that the server no longer has these entries and all below them.
    ///
    /// An edit wins over a deletion: an edited, renamed or open file stays, and so do the folders above unsent work. They lose
    /// their server side, so the uploader creates them again if it needs them.
    pub(super) fn remove_from_server(&mut self, space: u64, tops: &[i64]) -> Result<()> {
        let (mut gone, mut queue) = (HashSet::new(), tops.to_vec());
        while let Some(id) = queue.pop() {
            if gone.insert(id) {
                let children = "SELECT id FROM entries WHERE server_parent = ?";
                queue.extend(self.db.all(children, params![id], |row| row.get::<i64>(0))?);
            }
        }
        let mut kept = HashSet::new();
        for entry in self.unsent(space)?.into_iter().filter(|entry| !entry.is_deleted()) {
            let is_in_use = entry.kind.has_content() && entry.has(change::CONTENT | change::PLACE)
                || self.is_being_written(entry.id);
            if is_in_use
                && let Some(source) = entry.source
                && self.by_node(space, source.node)?.is_some_and(|holder| gone.contains(&holder.id))
            {
                let path = self.path_of_node(space, source.node)?;
                self.update(&entry, |entry| entry.source_path = path)?;
            }
            if is_in_use || entry.has(change::PLACE) && !gone.contains(&entry.id) {
                let mut next = Some(entry);
                while let Some(entry) = next.filter(|entry| kept.insert(entry.id)) {
                    next = self.entry(entry.parent)?;
                }
            }
        }
        let mut folders = HashSet::new();
        for &id in &gone {
            let Some(entry) = self.entry(id)? else { continue };
            if kept.contains(&id) {
                self.update(&entry, |entry| (entry.server, entry.sent) = (None, None))?;
            } else {
                self.delete_shown(&entry)?;
                folders.insert(entry.parent);
            }
        }
        for folder in folders.difference(&gone) {
            self.touch(*folder)?;
        }
        Ok(())
    }

    /// The folders around these entries that the server has deleted, each with the path at which it would be created again.
    pub fn deleted_folders_around(&self, ids: &[i64]) -> Result<Vec<(i64, Vec<u8>)>> {
        let (mut seen, mut found) = (HashSet::new(), Vec::new());
        for &id in ids {
            let Some(entry) = self.entry(id)?.filter(|entry| seen.insert(entry.parent)) else { continue };
            let chain = self.ancestry(entry.parent)?;
            let Some(known) =
                chain.iter().position(|above| above.server.is_some()).filter(|known| *known > 0)
            else {
                continue;
            };
            let Some((_, mut path)) = self.locate(chain[known].id)? else { continue };
            path.extend((!path.is_empty()).then_some(b'/'));
            // A folder that was created or renamed here goes where the user has put it.
            for folder in chain[..known].iter().rev().take_while(|folder| !folder.has(change::PLACE)) {
                path.extend(folder.name.iter().chain(b"/"));
                found.push((folder.id, path.clone()));
            }
        }
        found.sort_unstable();
        found.dedup();
        Ok(found)
    }

    /// Deletes an entry with what exists only on this computer below it.
    fn delete_shown(&mut self, top: &Entry) -> Result<()> {
        let mut queue = vec![top.clone()];
        while let Some(entry) = queue.pop() {
            if entry.kind == Kind::Folder {
                queue.extend(self.all("WHERE parent = ? AND node IS NULL", params![entry.id])?);
            }
            self.delete(&entry)?;
        }
        Ok(())
    }

    /// Deletes the entries that outlasted a deletion on the server and are no longer needed.
    pub(super) fn remove_leftovers(&mut self, space: u64) -> Result<()> {
        loop {
            let mut leftovers = self.all(
                "INDEXED BY local WHERE space = ? AND node IS NULL AND changes = 0 AND kind <= ?
                 AND NOT EXISTS (SELECT 1 FROM entries child WHERE child.parent = entries.id)",
                params![space as i64, Kind::Link as i64],
            )?;
            leftovers.retain(|entry| !self.is_being_written(entry.id));
            if leftovers.is_empty() {
                return Ok(());
            }
            leftovers.iter().try_for_each(|entry| self.delete(entry))?;
        }
    }
}
