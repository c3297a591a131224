//! The evidence that a node was moved: an observed rename, its birth time, or else its contents.

use super::Scan;
use crate::{
    chunks::{called, cut},
    disk::Disk,
    error::Result,
    state::{Info, Local},
    store::Store,
    system::{Class, Names, Stat, read_exact_at},
};
use holdfast_client_sync::{Content, Id};
use holdfast_core::{ids::ChunkId, manifest::content_of};
use std::cmp::Ordering;

/// A directory's files are compared by size and time, and up to this many of them, or this many bytes, by content.
const SAMPLE_FILES: usize = 256;
const SAMPLE_BYTES: u64 = 64 << 20;

const END_BYTES: u64 = 4096;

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

/// A hash of the first and the last bytes of a file that still has the size and the time of `info`.
pub(crate) fn ends_of(disk: &Disk, names: &[Vec<u8>], info: &Info) -> Option<[u8; 32]> {
    let (file, _) = disk.read(names).ok()?;
    let length = info.size.min(END_BYTES);
    let mut ends = vec![0; 2 * length as usize];
    let (first, last) = ends.split_at_mut(length as usize);
    read_exact_at(&*file, first, 0).and_then(|()| read_exact_at(&*file, last, info.size - length)).ok()?;
    file.stat()
        .is_ok_and(|stat| (stat.size, stat.mtime_ns) == (info.size, info.mtime_ns))
        .then(|| ChunkId::of(&ends).0)
}

impl Scan<'_> {
    /// Whether a node has gone from `before` to `path`, where something looks like it.
    pub(super) fn was_moved(
        &self,
        (id, local): (Id, &Local),
        before: &Names,
        (path, stat): (&[Vec<u8>], &Stat),
    ) -> Result<bool> {
        if let Some(is_same) = self.has_same_birth(local, path, stat) {
            return Ok(is_same);
        } else if self.was_seen_moving(before, path) {
            return Ok(true);
        }
        // Most of a folder must be there: a few equal files, such as templates, are found in many folders.
        let found = self.share_at(id, local, path)?;
        // Equal contents in both places say nothing about a move.
        Ok(found >= 0.5 && found > self.share_at(id, local, before)?)
    }

    /// Whether the renames that the system has reported lead from one path to the other.
    pub(super) fn was_seen_moving(&self, before: &Names, path: &[Vec<u8>]) -> bool {
        let follow = |at: Names, (from, to): &(Names, Names)| match at.strip_prefix(from.as_slice()) {
            Some(inside) => [to, inside].concat(),
            None => at,
        };
        before != path && self.seen.renames.iter().fold(before.clone(), follow) == path
    }

    /// Whether the birth time shows that it is the node's file, or that it is a later one. `None` if it shows neither.
    pub(super) fn has_same_birth(&self, local: &Local, path: &[Vec<u8>], stat: &Stat) -> Option<bool> {
        if stat.class == Class::Directory {
            return (self.disk.has_lasting_inodes() && stat.born_ns != 0)
                .then_some(stat.born_ns == local.info.mtime_ns);
        }
        // After the clock was set back, a new file would seem old.
        let tells = self.disk.has_lasting_inodes()
            && !local.info.is_unknown()
            && stat.ctime_ns >= local.info.ctime_ns;
        match self.disk.birth_of(path).filter(|_| tells)?.cmp(&local.info.ctime_ns) {
            Ordering::Less => Some(true),
            // A file that was seen within a tick of its last change may have been replaced within that tick.
            Ordering::Equal => (!local.unread && !local.info.racy).then_some(true),
            Ordering::Greater => Some(false),
        }
    }

    /// The fraction of a node's known files that a path has, unchanged. Without any known content, it is 0.
    fn share_at(&self, id: Id, local: &Local, path: &[Vec<u8>]) -> Result<f64> {
        let is_at = |path: &[Vec<u8>], content| has_content(self.store, self.disk, path, content);
        if local.class != Class::Directory {
            let is_there =
                self.like(local, path).is_some() && local.content.is_some_and(|content| is_at(path, content));
            return Ok(f64::from(is_there));
        }
        let (mut open, mut sample, mut bytes) = (vec![(id, path.to_vec())], Vec::new(), 0);
        let (mut known, mut alike) = (0.0, 0.0);
        while let Some((directory, above)) = open.pop() {
            let mut page = self.store.local_behind(directory, b"")?;
            while let Some(last) = page.last().map(|(_, last)| last.place.name.clone()) {
                for (id, inside) in page {
                    let path = [above.as_slice(), std::slice::from_ref(&inside.place.name)].concat();
                    if inside.class == Class::Directory {
                        open.push((id, path));
                        continue;
                    }
                    // An empty file, or one whose record is out of date, tells nothing either way.
                    let tells = inside.info.size > 0 && !inside.unread && !self.ignored.has(&path, false);
                    let Some(content) = inside.content.filter(|_| tells) else { continue };
                    known += 1.0;
                    // Moving a folder does not touch its files, but a copy of them has new change times.
                    let is_untouched =
                        |stat: Stat| !self.disk.has_change_times() || stat.ctime_ns == inside.info.ctime_ns;
                    if self.like(&inside, &path).is_some_and(is_untouched) {
                        alike += 1.0;
                        if sample.len() < SAMPLE_FILES && bytes < SAMPLE_BYTES {
                            bytes += inside.info.size;
                            sample.push((path, content));
                        }
                    }
                }
                page = self.store.local_behind(directory, &last)?;
            }
        }
        let equal = sample.iter().filter(|(path, content)| is_at(path, *content)).count();
        Ok(if equal == 0 { 0.0 } else { alike / known * equal as f64 / sample.len() as f64 })
    }

    /// Whether a file may be another one with the same size and time, which has taken its name while the disk was away. Where
    /// inode numbers are made up, nothing but the bytes shows that.
    pub(super) fn may_be_swapped(&self, local: &Local, path: impl FnOnce() -> Names) -> Result<bool> {
        let is_doubted = self.seen.is_first
            && local.class == Class::File
            && !local.unread
            && !self.disk.has_lasting_inodes();
        let Some(content) = local.content.filter(|_| is_doubted) else { return Ok(false) };
        let known = self.store.ends(content)?;
        Ok(known.is_none() || known != ends_of(self.disk, &path(), &local.info))
    }

    /// The entry at a path, if it has a node's size and time.
    fn like(&self, local: &Local, path: &[Vec<u8>]) -> Option<Stat> {
        let known = (local.class, local.info.size, local.info.mtime_ns);
        self.disk.stat(path).ok()?.filter(|stat| (stat.class, stat.size, stat.mtime_ns) == known)
    }
}
