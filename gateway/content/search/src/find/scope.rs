//! The places that a search covers, and the authorization of each result.

use super::invalid;
use crate::{SearchRequest, SearchResult, terms};
use futures::future::try_join_all;
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_gateway_files::{Caller, Candidate, Files, SearchRoot, Space};
use std::collections::{BTreeMap, BTreeSet};

/// Folders that the `in:` filters of one search look up, at most, and at once.
const LOOKUPS_MAX: usize = 4000;
const LOOKUPS_AT_ONCE: usize = 32;

pub struct Scope {
    files: Files,
    caller: Caller,
    /// Those of wider spaces come first.
    pub roots: Vec<SearchRoot>,
    /// Some places are left out, because there are too many.
    pub is_cut: bool,
    /// The spaces that this request has opened. `None` if the caller cannot open one.
    spaces: BTreeMap<String, Option<Space>>,
}

/// The same for a root in every request.
pub fn id_of(root: &SearchRoot) -> (u64, u64) {
    (root.bucket.bucket.id.0, root.node.0)
}

/// The ids are compared too, because another folder or file can take the root's key during the request.
fn contains(root: &SearchRoot, candidate: &Candidate) -> bool {
    if candidate.bucket != root.bucket.bucket.id {
        false
    } else if root.is_file || candidate.key == root.key {
        root.includes_itself && candidate.entry.node == root.node
    } else {
        candidate.key.starts_with(&root.key)
            && (root.key.is_empty()
                || candidate.ancestors.as_ref().is_none_or(|above| above.contains(&root.node)))
    }
}

/// The path below `root` that remains if `place` begins with the name of the root's space.
fn after_space_name<'a>(root: &SearchRoot, place: &'a str) -> Option<&'a str> {
    let (first, rest) = place.split_once('/').unwrap_or((place, ""));
    (terms::normalize(first) == terms::normalize(&root.space_name) || first == root.space).then_some(rest)
}

impl Scope {
    pub async fn new(files: &Files, caller: &Caller, request: &SearchRequest) -> Result<Self> {
        let mut spaces = BTreeMap::new();
        let (roots, is_cut) = match &request.space {
            Some(name) => {
                let space = files.open(caller, name).await?;
                let root = space.search_root(&request.folder).await?;
                spaces.insert(name.clone(), Some(space));
                (vec![root], false)
            }
            None if request.folder.is_empty() => files.search_roots(caller).await?,
            None => return Err(invalid("a folder to search needs its space: name the space too")),
        };
        Ok(Self { files: files.clone(), caller: caller.clone(), roots, is_cut, spaces })
    }

    /// Keeps what is in one of `places`. Each is a space, a space with a path, or a path in any space.
    pub async fn narrow(&mut self, places: &[String]) -> Result<()> {
        if places.is_empty() {
            return Ok(());
        }
        let (roots, mut wanted) = (std::mem::take(&mut self.roots), Vec::new());
        for root in &roots {
            for place in places {
                wanted.extend(after_space_name(root, place).map(|path| (root, path)));
                wanted.extend((!root.is_file).then_some((root, place.as_str())));
            }
        }
        self.is_cut |= wanted.len() > LOOKUPS_MAX;
        wanted.truncate(LOOKUPS_MAX);
        for some in wanted.chunks(LOOKUPS_AT_ONCE) {
            let mut lookups = Vec::new();
            for (root, path) in some {
                lookups.push(self.files.search_root_below(root, path.as_bytes()));
            }
            self.roots.extend(try_join_all(lookups).await?.into_iter().flatten());
        }
        // The error must not tell whether a folder exists in a space or a folder that the caller cannot open.
        for (number, root) in self.roots.clone().iter().enumerate() {
            if self.space(number).await?.is_some_and(|space| !space.hides_root(root)) {
                return Ok(());
            }
        }
        Err(invalid(
            "in: names no space or folder that you can open: give the path with its exact spelling, as in \
             in:Projects/2026 or in:\"Team files\"",
        ))
    }

    /// The space of the root with this number, if the caller can open it now.
    pub async fn space(&mut self, root: usize) -> Result<Option<&Space>> {
        let name = &self.roots[root].space;
        if !self.spaces.contains_key(name) {
            let space = match self.files.open(&self.caller, name).await {
                Err(error) if error.kind() == ErrorKind::NotFound => None,
                opened => Some(opened?),
            };
            self.spaces.insert(name.clone(), space);
        }
        Ok(self.spaces.get(name).and_then(Option::as_ref))
    }

    /// The candidate as a result, with the number of its root, if the caller may read it. The widest space is chosen. A
    /// share of the file alone wins if only that lets the caller edit.
    pub async fn authorize(&mut self, candidate: &Candidate) -> Result<Option<(usize, SearchResult)>> {
        let mut best: Option<(usize, Vec<u8>, bool)> = None;
        for number in 0..self.roots.len() {
            let root = &self.roots[number];
            let can_improve = best.as_ref().is_none_or(|(_, _, can_edit)| root.is_file && !can_edit);
            if !can_improve || !contains(root, candidate) {
                continue;
            }
            let allowed = self.space(number).await?.and_then(|space| space.authorize_candidate(candidate));
            if let Some((path, can_edit)) = allowed.filter(|(_, can_edit)| best.is_none() || *can_edit) {
                best = Some((number, path, can_edit));
            }
        }
        Ok(best.map(|(number, path, can_edit)| {
            let root = &self.roots[number];
            let (space, space_name, entry) =
                (root.space.clone(), root.space_name.clone(), candidate.entry.clone());
            (
                number,
                SearchResult {
                    space,
                    space_name,
                    path,
                    entry,
                    can_edit,
                    is_near: false,
                    passage: Vec::new(),
                },
            )
        }))
    }

    /// Adds the totals of folders, with one query for each space that has some.
    pub async fn add_totals(&self, results: &mut [SearchResult]) -> Result<()> {
        let names: BTreeSet<String> = results.iter().map(|result| result.space.clone()).collect();
        for name in names {
            let Some(Some(space)) = self.spaces.get(&name) else { continue };
            let entries: Vec<_> = results
                .iter_mut()
                .filter(|result| result.space == name)
                .map(|result| &mut result.entry)
                .collect();
            space.add_totals_to_results(entries).await?;
        }
        Ok(())
    }
}
