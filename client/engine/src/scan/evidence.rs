//! The evidence that a node was moved: its birth time, or else its contents.

use super::Scan;
use crate::{
    chunks::{called, cut},
    disk::Disk,
    error::Result,
    state::Local,
    store::Store,
    system::{Class, Names, Stat},
};
use holdfast_client_sync::{Content, Id};
use holdfast_core::{ids::ChunkId, manifest::content_of};

/// A directory's files are compared by size and time, and up to this many of them, or this many bytes, by content.
const SAMPLE_FILES: usize = 256;
const SAMPLE_BYTES: u64 = 64 << 20;

/// Whether the file or link at a path holds `content`. One that cannot be read does not.
pub(crate) fn has_content(store: &Store, disk: &Disk, names: &[Vec<u8>], content: [u8; 32]) -> bool {
    if let Ok(target) = disk.read_link(names) {
        return content_of([(ChunkId::of(&target), target.len() as u32)]) == content;
    }
    let Ok((file, stat)) = disk.read(names) else { return false };
    let is_whole =
        |lengths: &Vec<u32>| lengths.iter().map(|length| u64::from(*length)).sum::<u64>() == stat.size;
    let found = match store.cuts(content).ok().flatten().filter(is_whole) {
        Some(lengths) => called(&*file, &lengths),
        None => cut(&*file, stat.size).map(|cut| cut.content),
    };
    found.is_ok_and(|found| found == Content(content))
}

impl Scan<'_> {
    /// Whether a node has gone from `before` to `path`, where something with its inode number looks like it.
    pub(super) fn was_moved(
        &self,
        (id, local): (Id, &Local),
        before: &Names,
        (path, stat): (&[Vec<u8>], &Stat),
    ) -> Result<bool> {
        if self.has_same_birth(local, path, stat) {
            return Ok(true);
        }
        // Equal contents in both places say nothing about a move.
        Ok(self.holds(id, local, path)? && !self.holds(id, local, before)?)
    }

    /// Whether the inode number cannot have been given to another file since the node was last seen.
    fn has_same_birth(&self, local: &Local, path: &[Vec<u8>], stat: &Stat) -> bool {
        if !self.disk.has_lasting_inodes() {
            return false;
        }
        if stat.class == Class::Directory {
            return stat.born_ns != 0 && stat.born_ns == local.info.mtime_ns;
        }
        // A file that was seen within a tick of its last change may have been replaced within that tick.
        let seen_ns = local.info.ctime_ns.saturating_add(i64::from(!local.unread && !local.info.racy));
        // After the clock was set back, a new file would seem old.
        stat.ctime_ns >= local.info.ctime_ns && self.disk.existed_before(path, seen_ns)
    }

    /// Whether a path has the contents that are known of a node. Without any known content there is no evidence.
    fn holds(&self, id: Id, local: &Local, path: &[Vec<u8>]) -> Result<bool> {
        let is_at = |path: &[Vec<u8>], content| has_content(self.store, self.disk, path, content);
        if local.class != Class::Directory {
            return Ok(
                self.looks_like(local, path) && local.content.is_some_and(|content| is_at(path, content))
            );
        }
        let (mut open, mut sample, mut bytes) = (vec![(id, path.to_vec())], Vec::new(), 0);
        while let Some((directory, above)) = open.pop() {
            let mut page = self.store.local_behind(directory, b"")?;
            while let Some(last) = page.last().map(|(_, last)| last.place.name.clone()) {
                for (id, inside) in page {
                    let path = [above.as_slice(), std::slice::from_ref(&inside.place.name)].concat();
                    match inside.content {
                        _ if inside.class == Class::Directory => open.push((id, path)),
                        // Its record is out of date, and tells nothing either way.
                        _ if inside.unread || self.ignored.has(&path, false) => {}
                        _ if !self.looks_like(&inside, &path) => return Ok(false),
                        Some(content)
                            if inside.info.size > 0
                                && sample.len() < SAMPLE_FILES
                                && bytes < SAMPLE_BYTES =>
                        {
                            bytes += inside.info.size;
                            sample.push((path, content));
                        }
                        Some(_) | None => {}
                    }
                }
                page = self.store.local_behind(directory, &last)?;
            }
        }
        Ok(!sample.is_empty() && sample.iter().all(|(path, content)| is_at(path, *content)))
    }

    fn looks_like(&self, local: &Local, path: &[Vec<u8>]) -> bool {
        let known = (local.class, local.info.size, local.info.mtime_ns);
        self.disk
            .stat(path)
            .ok()
            .flatten()
            .is_some_and(|stat| (stat.class, stat.size, stat.mtime_ns) == known)
    }
}
