//! The nodes that may have been moved to a path. Whether one was is decided by [evidence](super::evidence).

use super::{Scan, evidence::has_content};
use crate::{
    error::Result,
    state::Local,
    system::{Class, Names, Stat},
};
use holdfast_client_sync::Id;

/// The entries of a directory's tree that are searched for known files.
const ENTRIES_MAX: usize = 32;

impl Scan<'_> {
    /// The nodes that had this inode number. A disk that makes numbers up may have given it another one, so there the nodes
    /// follow whose files have turned up at or below `path`.
    pub(super) fn candidates(&self, stat: &Stat, path: &[Vec<u8>]) -> Result<Vec<(Id, Local)>> {
        let numbered = self.store.by_inode(stat.inode, stat.device)?;
        if self.disk.has_lasting_inodes() {
            return Ok(numbered);
        }
        let mut found = Vec::new();
        for (id, local) in numbered {
            // By chance, a copy can have the number of its original, which was edited since.
            let before = self.store.disk_names(id)?;
            if matches!(self.disk.stat(&before), Ok(None)) || self.was_seen_moving(&before, path) {
                found.push((id, local));
            }
        }
        for (inside, file) in self.sample(stat, path) {
            for (id, local) in self.store.by_size_and_time(file.size, file.mtime_ns)? {
                let before = self.store.disk_names(id)?;
                if !before.ends_with(&inside[path.len()..]) || !self.has_left(&local, &before)? {
                    continue;
                }
                let above = &before[..before.len() - (inside.len() - path.len())];
                if let Some(id) = self.store.local_named(above)?
                    && found.iter().all(|(known, _)| *known != id)
                {
                    found.extend(self.store.local(id)?.map(|local| (id, local)));
                }
            }
        }
        Ok(found)
    }

    /// The first files that are not empty, at or below a path.
    fn sample(&self, stat: &Stat, path: &[Vec<u8>]) -> Vec<(Names, Stat)> {
        let (mut open, mut files, mut room) = (vec![(path.to_vec(), *stat)], Vec::new(), ENTRIES_MAX);
        while let Some((path, stat)) = open.pop() {
            if stat.class == Class::Directory && !self.is_elsewhere(&stat) && !self.ignored.has(&path, true) {
                // Half of the room is left for deeper levels.
                let entries = self.disk.entries(&path).into_iter().flatten().flatten().take(room.div_ceil(2));
                for (name, stat) in entries {
                    open.push(([path.as_slice(), &[name]].concat(), stat));
                    room -= 1;
                }
            } else if stat.class == Class::File && stat.size > 0 {
                files.push((path, stat));
            }
        }
        files
    }

    /// Whether a file's name is free, or another known file has it. The copy of a file that was edited since is not that file.
    fn has_left(&self, local: &Local, before: &Names) -> Result<bool> {
        Ok(match self.disk.stat(before) {
            Ok(None) => true,
            Ok(Some(there)) if local.info.looks_like(&there) => false,
            // Times are coarse here, so an edit can give it the size and time of another file.
            Ok(Some(there)) => (self.store.by_size_and_time(there.size, there.mtime_ns)?.into_iter())
                .filter_map(|(_, other)| other.content)
                .take(ENTRIES_MAX)
                .any(|content| has_content(self.store, self.disk, before, content)),
            Err(_) => false,
        })
    }
}
