//! The spaces in the store, their top-level names and their journal positions.

use super::{Entry, Listed, NAME_BYTES_MAX, ROOT, Remote, Store, is_valid_name, now_ns};
use holdfast_client_engine::{error::Result, params, sql::Row};
use holdfast_proto::sync::Changes;

/// A journal cursor and the server's mark for it.
pub type Position = (u64, u64);

/// A space or share as the server offers it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// The `space` number of its replies.
    pub id: u64,
    /// Its name in calls.
    pub remote: String,
    /// The name that its folder gets if that is free.
    pub label: String,
    pub owner: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Space {
    pub id: u64,
    pub remote: String,
    label: String,
    pub root: i64,
    /// Changes when the listings become stale. Replies to calls of an earlier generation must be dropped.
    pub generation: i64,
    /// Whether a folder was ever opened, so that the journal is read.
    pub followed: bool,
    pub position: Option<Position>,
    pub read_only: bool,
    /// Whether an edit replaces a conflicting version, which stays in the history.
    pub last_writer: bool,
}

const SELECT: &str =
    "SELECT id, remote, label, root, generation, followed, cursor, mark, read_only, last_writer FROM spaces";

fn read(row: Row<'_>) -> Result<Space> {
    let mark = row.get::<i64>(7)? as u64;
    Ok(Space {
        id: row.get::<i64>(0)? as u64,
        remote: row.get(1)?,
        label: row.get(2)?,
        root: row.get(3)?,
        generation: row.get(4)?,
        followed: row.get(5)?,
        position: row.get::<Option<i64>>(6)?.map(|cursor| (cursor as u64, mark)),
        read_only: row.get(8)?,
        last_writer: row.get(9)?,
    })
}

impl Store {
    pub fn spaces(&self) -> Result<Vec<Space>> {
        self.db.all(SELECT, params![], read)
    }

    pub fn space(&self, id: u64) -> Result<Option<Space>> {
        self.db.first(&format!("{SELECT} WHERE id = ?"), params![id as i64], read)
    }

    /// The space as it is now, unless it was removed or reset since `earlier` was read.
    pub fn same_generation(&self, earlier: &Space) -> Result<Option<Space>> {
        Ok(self.space(earlier.id)?.filter(|now| now.generation == earlier.generation))
    }

    pub fn set_position(&self, space: u64, (cursor, mark): Position) -> Result<()> {
        self.db.execute(
            "UPDATE spaces SET followed = 1, cursor = ?, mark = ? WHERE id = ?",
            params![cursor as i64, mark as i64, space as i64],
        )?;
        Ok(())
    }

    /// Takes the user's role and the conflict strategy from a reply.
    pub fn set_rules(&mut self, space: u64, changes: &Changes) -> Result<()> {
        self.db.execute(
            "UPDATE spaces SET last_writer = ?1 WHERE id = ?2 AND last_writer <> ?1",
            params![changes.versioned && changes.conflicts == "last-writer", space as i64],
        )?;
        self.set_read_only(space, changes.read_only)
    }

    pub fn set_read_only(&mut self, space: u64, read_only: bool) -> Result<()> {
        let update = "UPDATE spaces SET read_only = ?1 WHERE id = ?2 AND read_only <> ?1";
        self.db.execute(update, params![read_only, space as i64])?;
        if read_only {
            self.read_only.insert(space);
        } else {
            self.read_only.remove(&space);
        }
        Ok(())
    }

    /// Makes a space the mount's top folder.
    pub fn set_top_space(&mut self, target: &Target) -> Result<()> {
        if self.space(target.id)?.is_some() {
            return Ok(());
        }
        if let Some(top) = self.entry(ROOT)? {
            self.update(&top, |top| {
                (top.space, top.server, top.listed) =
                    (Some(target.id), Some(Remote::default()), Listed::Never);
            })?;
        }
        self.insert_space(target, ROOT)
    }

    /// Gives each space a folder in the top folder. A folder keeps its name until its space is renamed.
    /// Returns whether anything changed.
    pub fn add_spaces(&mut self, targets: &[Target]) -> Result<bool> {
        let mut changed = false;
        for target in targets {
            let known = self.space(target.id)?;
            if known
                .as_ref()
                .is_some_and(|known| known.label == target.label && known.remote == target.remote)
            {
                continue;
            }
            changed = true;
            let Some(known) = known else {
                let name = self.free_name(target, None)?;
                let (space, server, mtime_ns) = (Some(target.id), Some(Remote::default()), now_ns());
                let root =
                    self.insert(Entry { space, parent: ROOT, name, mtime_ns, server, ..Entry::default() })?;
                self.insert_space(target, root.id)?;
                continue;
            };
            self.db.execute(
                "UPDATE spaces SET remote = ?, label = ? WHERE id = ?",
                params![target.remote, target.label, target.id as i64],
            )?;
            if known.label != target.label
                && let Some(root) = self.entry(known.root)?
            {
                let name = self.free_name(target, Some(root.id))?;
                self.update(&root, |root| root.name = name)?;
            }
        }
        if changed {
            self.touch(ROOT)?;
        }
        self.db.execute("UPDATE entries SET listed = 1 WHERE id = ? AND listed <> 1", params![ROOT])?;
        Ok(changed)
    }

    /// Deletes a space with all its names, pins and unsent changes.
    pub fn remove_space(&mut self, id: u64) -> Result<()> {
        let Some(space) = self.space(id)? else { return Ok(()) };
        for entry in self.unsent(id)? {
            self.drop_layers(entry.id, |_| true)?;
        }
        self.read_only.remove(&id);
        for entry in self.all("WHERE parent = ? AND +space = ? LIMIT 1000", params![ROOT, id as i64])? {
            self.invalidate_name(&entry);
        }
        if space.root == ROOT {
            self.db.execute(
                "UPDATE entries SET space = NULL, node = NULL, pinned = 0 WHERE id = ?",
                params![ROOT],
            )?;
        }
        self.db.execute("DELETE FROM entries WHERE space = ?", params![id as i64])?;
        self.db.execute("DELETE FROM spaces WHERE id = ?", params![id as i64])?;
        self.touch(ROOT)
    }

    /// Has every folder of a space listed again, and its journal read from a new position.
    pub fn mark_stale(&mut self, space: u64) -> Result<()> {
        let generation = self.tick()?;
        self.db.execute(
            "UPDATE spaces SET generation = ?, cursor = NULL WHERE id = ?",
            params![generation, space as i64],
        )?;
        self.db.execute(
            "UPDATE entries SET listed = 2 WHERE space = ? AND listed = 1 AND node IS NOT NULL",
            params![space as i64],
        )?;
        Ok(())
    }

    fn insert_space(&self, target: &Target, root: i64) -> Result<()> {
        let generation = self.tick()?;
        self.db.execute(
            "INSERT INTO spaces (id, remote, label, root, generation) VALUES (?, ?, ?, ?, ?)",
            params![target.id as i64, target.remote, target.label, root, generation],
        )?;
        Ok(())
    }

    /// The first free one of `LABEL`, `LABEL (OWNER)`, `LABEL (OWNER 2)` and so on.
    fn free_name(&self, target: &Target, own: Option<i64>) -> Result<Vec<u8>> {
        let owner = clean(&target.owner, 64);
        let mut attempt = 0_u32;
        loop {
            let suffix = match attempt {
                0 => String::new(),
                1 => format!(" ({owner})"),
                _ => format!(" ({owner} {attempt})"),
            };
            let name = (clean(&target.label, NAME_BYTES_MAX - suffix.len()) + suffix.as_str()).into_bytes();
            if is_valid_name(&name) && self.child(ROOT, &name)?.is_none_or(|other| Some(other.id) == own) {
                return Ok(name);
            }
            attempt += 1;
        }
    }
}

fn clean(text: &str, bytes_max: usize) -> String {
    text[..text.floor_char_boundary(bytes_max)].replace(['/', '\0'], "_")
}
