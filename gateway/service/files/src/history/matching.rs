//! Tells a sync client which of its files the space's history already holds.

use crate::{Operation, Space, fail, history::Past};
use holdfast_core::ids::{NodeId, VersionId};
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_meta_raft_machine::{
    ask::MatchingVersions,
    cluster_version::VERSION_MATCHING,
    matching::{Candidate, Matched, Moves, Sought},
};
use std::collections::BTreeMap;

/// Files in one call, as many as in a page of a listing.
const FILES_MAX: usize = 1000;

/// Keys in one metadata query, so that a query stays short.
const KEYS_AT_ONCE: usize = 250;

/// A file that a client has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalFile {
    pub path: Vec<u8>,
    pub bytes: u64,
    /// `None` matches every version of that size.
    pub content: Option<[u8; 32]>,
}

/// A version that a client's file is a copy of.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionMatch {
    pub node: NodeId,
    pub version: VersionId,
    /// The file is in the trash.
    pub is_deleted: bool,
    /// How many of the folders above the file moved together with it, counted from the innermost.
    pub moved_folders: u32,
}

impl Space {
    /// Looks for each file among the versions of the files that have or had its path. Returns the matches by the files'
    /// positions. Versions that the caller may not read never match.
    ///
    /// # Errors
    /// If there are too many files, or the metadata cannot be read.
    pub async fn find_versions(&self, files: &[LocalFile]) -> Result<BTreeMap<usize, VersionMatch>> {
        if files.len() > FILES_MAX {
            return fail(ErrorKind::Invalid, format!("a request must name at most {FILES_MAX} files"));
        }
        let mut found = BTreeMap::new();
        if !self.is_allowed(Operation::ListHistory, None)
            || self.gateway().is_before(VERSION_MATCHING).await?
        {
            return Ok(found);
        }
        let (mut in_place, mut renamed) = (Vec::new(), Vec::new());
        for (at, file) in files.iter().enumerate() {
            if self.checked_key(&file.path).is_ok_and(|key| self.is_allowed(Operation::Read, Some(&key))) {
                in_place.push((at, Candidate { path: file.path.clone(), moved_folders: 0 }));
            }
        }
        self.match_candidates(files, &in_place, &mut found).await?;
        in_place.retain(|(at, _)| !found.contains_key(at));
        if !in_place.is_empty() {
            let moves = self.recent_moves().await?;
            for (at, Candidate { path, .. }) in in_place {
                renamed.extend(moves.follow(&path).into_iter().map(|candidate| (at, candidate)));
            }
            self.match_candidates(files, &renamed, &mut found).await?;
        }
        Ok(found)
    }

    /// Adds the first readable match of each file to `found`.
    async fn match_candidates(
        &self,
        files: &[LocalFile],
        candidates: &[(usize, Candidate)],
        found: &mut BTreeMap<usize, VersionMatch>,
    ) -> Result<()> {
        for some in candidates.chunks(KEYS_AT_ONCE) {
            let mut sought = Vec::new();
            for (at, candidate) in some {
                let LocalFile { bytes, content, .. } = files[*at];
                sought.push(Sought { key: self.to_key(&candidate.path), bytes, content });
            }
            let matches = self.meta().ask(MatchingVersions { bucket: self.bucket.bucket.id, sought }).await?;
            for ((at, candidate), matched) in some.iter().zip(matches) {
                let Some(matched) = matched else { continue };
                if !found.contains_key(at) && self.may_read_match(&candidate.path, &matched).await? {
                    let Matched { node, version, is_deleted, .. } = matched;
                    let moved_folders = candidate.moved_folders;
                    found.insert(*at, VersionMatch { node, version, is_deleted, moved_folders });
                }
            }
        }
        Ok(())
    }

    /// Whether [`version`](Self::version) would return it.
    async fn may_read_match(&self, path: &[u8], matched: &Matched) -> Result<bool> {
        let key = self.to_key(path);
        if matched.is_current {
            return Ok(self.is_allowed_on_object(Operation::Read, Some(&key), Some(&matched.extra)));
        }
        Ok(self.is_allowed(Operation::Read, Some(&key))
            && self.is_allowed_on_object(Operation::ReadVersion, Some(&key), Some(&matched.extra))
            && self.history_reader().await?.may_read(&key, Past::Version(matched.version, &matched.extra)))
    }

    pub(crate) async fn recent_moves(&self) -> Result<Moves> {
        let mut moves = Moves::new(self.base.clone(), self.share_around(&self.base));
        self.search_renames(|rename| moves.step_back(rename).is_break()).await?;
        Ok(moves)
    }
}
