//! Finds a client's copy of a file in a bucket's history: as an earlier version, in the trash, or under a later name.

use crate::{
    keys, names, query,
    records::{Extra, Record, Version},
    renames::Rename,
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::{KvError, View, scan_prefix},
};
use serde::{Deserialize, Serialize};
use std::ops::ControlFlow;

/// The newest versions of a file that are compared. Spaces keep fewer by default.
const VERSIONS_MAX: usize = 128;

/// Segments that one query reads to compute content hashes. Each has up to 1,024 chunks.
const SEGMENTS_MAX: usize = 4096;

/// The newest moves that are followed. They are held in memory, and each is compared with every path.
const MOVES_MAX: usize = 8192;

/// Renamed files that are followed for one path. More can have had it, as with rotated logs.
const RENAMED_MAX: usize = 4;

/// A file to look for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sought {
    pub key: Vec<u8>,
    pub bytes: u64,
    /// `None` matches every version of that size.
    pub content: Option<[u8; 32]>,
}

/// The newest version that matches.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Matched {
    pub node: NodeId,
    pub version: VersionId,
    /// It is the file's current version.
    pub is_current: bool,
    /// The file is in the trash.
    pub is_deleted: bool,
    pub extra: Extra,
}

/// The match of each file, in order. A file beyond the limits of this module has none.
///
/// # Errors
/// If the state cannot be read.
pub fn find(view: &dyn View, bucket: BucketId, sought: &[Sought]) -> Result<Vec<Option<Matched>>, KvError> {
    let mut segments = 0;
    sought.iter().map(|one| find_one(view, bucket, one, &mut segments)).collect()
}

fn find_one(
    view: &dyn View,
    bucket: BucketId,
    sought: &Sought,
    segments: &mut usize,
) -> Result<Option<Matched>, KvError> {
    let Some((node, newest)) = query::newest(view, bucket, &sought.key)? else { return Ok(None) };
    for (_, record) in scan_prefix(view, &keys::versions_of(bucket, node), VERSIONS_MAX)? {
        let Version { id, bytes, .. } = Version::from_bytes(&record)?;
        if bytes != sought.bytes {
            continue;
        }
        let extra = query::extra(view, bucket, node, id)?;
        let is_same = !extra.marker
            && (sought.content.is_none()
                || *segments < SEGMENTS_MAX
                    && names::content(view, bucket, (node, id), &extra, segments)? == sought.content);
        if is_same {
            let is_deleted = query::entry(view, bucket, &sought.key)?.is_none();
            return Ok(Some(Matched { node, version: id, is_current: id == newest, is_deleted, extra }));
        }
    }
    Ok(None)
}

/// A path that a file may have now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    pub path: Vec<u8>,
    /// How many of the folders above the file moved together with it, counted from the innermost.
    pub moved_folders: u32,
}

/// The moves inside one directory, collected on the way back through the journal.
pub struct Moves {
    /// The keys of the directory, and of the share around it, before the line that was read last.
    base: Vec<u8>,
    share: Vec<u8>,
    /// Newest first, relative to the directory. A move out of it has no destination.
    moves: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Moves {
    /// Both keys are empty or end in `/`.
    pub fn new(base: Vec<u8>, share: Vec<u8>) -> Self {
        Self { base, share, moves: Vec::new() }
    }

    /// Takes the next older line. Breaks at the limit, and at a line before which the directory was not in the share.
    pub fn step_back(&mut self, rename: Rename) -> ControlFlow<()> {
        let Rename::Moved { from, to, .. } = rename else { return ControlFlow::Continue(()) };
        if to.ends_with(b"/") && self.base.starts_with(&to) {
            for key in [&mut self.base, &mut self.share] {
                if key.starts_with(&to) {
                    *key = [&from[..], &key[to.len()..]].concat();
                }
            }
            if !self.base.starts_with(&self.share) {
                return ControlFlow::Break(());
            }
        } else if from.ends_with(b"/") && self.base.starts_with(&from) {
            // Another directory had the name until then.
            return ControlFlow::Break(());
        } else if let Some(from) = from.strip_prefix(self.base.as_slice()) {
            self.moves.push((from.to_vec(), to.strip_prefix(self.base.as_slice()).map(<[u8]>::to_vec)));
        }
        if self.moves.len() < MOVES_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    /// Where the files are now that once had `path`, the most recently renamed first.
    pub fn follow(&self, path: &[u8]) -> Vec<Candidate> {
        let origin = Candidate { path: path.to_vec(), moved_folders: u32::MAX };
        let mut found: Vec<Candidate> = Vec::new();
        for (from, to) in self.moves.iter().rev() {
            let is_moved =
                |path: &[u8]| path == from.as_slice() || from.ends_with(b"/") && path.starts_with(from);
            if is_moved(path) {
                found.truncate(RENAMED_MAX - 1);
                found.insert(0, origin.clone());
            }
            found.retain_mut(|candidate| {
                if !is_moved(&candidate.path) {
                    return true;
                }
                let Some(to) = to else { return false };
                let rest = &candidate.path[from.len()..];
                let folders = rest.split(|byte| *byte == b'/').filter(|name| !name.is_empty()).count();
                candidate.moved_folders = candidate.moved_folders.min(folders as u32);
                candidate.path = [&to[..], rest].concat();
                true
            });
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The candidates for a path, given the moves from the first to the last.
    fn follow(base: &str, share: &str, moved: &[(&str, &str)], path: &str) -> Vec<String> {
        let mut moves = Moves::new(base.into(), share.into());
        let _ended = moved.iter().rev().try_for_each(|(from, to)| {
            moves.step_back(Rename::Moved { node: NodeId(1), from: (*from).into(), to: (*to).into() })
        });
        let show = |one: Candidate| format!("{} {}", String::from_utf8_lossy(&one.path), one.moved_folders);
        moves.follow(path.as_bytes()).into_iter().map(show).collect()
    }

    #[test]
    fn a_path_is_followed_through_renames_of_the_file_and_its_folders() {
        assert_eq!(follow("", "", &[("a", "b"), ("b", "c")], "a"), ["c 0"]);
        assert_eq!(follow("", "", &[("a", "b"), ("a", "c")], "a"), ["c 0", "b 0"]);
        assert_eq!(follow("", "", &[("d/", "e/")], "d/sub/f"), ["e/sub/f 2"]);
        assert_eq!(follow("", "", &[("d/", "e/"), ("e/f", "g")], "d/f"), ["g 0"]);
        assert!(follow("", "", &[("a", "b")], "ab").is_empty());
    }

    #[test]
    fn nothing_is_followed_outside_the_share() {
        assert_eq!(follow("new/", "new/", &[("old/a", "old/b"), ("old/", "new/")], "a"), ["b 0"]);
        assert!(follow("team/", "team/", &[("team/a", "private/a")], "a").is_empty());
        assert!(follow("team/d/", "team/", &[("own/a", "own/b"), ("own/", "team/d/")], "a").is_empty());
    }
}
