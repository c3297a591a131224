//! Searches a space by name, and authorizes the results of a search across spaces.

pub(crate) mod search_roots;

use crate::{
    Entry, Operation, SearchRoot, Space, fail,
    tree::{listing::entry, paths::Node},
};
use holdfast_boxed::boxed;
use holdfast_core::ids::{BucketId, NodeId};
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_meta_raft_machine::{
    ask::{NamesMatching, VersionsOf},
    names::Named,
    node_state::NodeState,
    records::Extra,
};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

/// The cluster version from which every host knows the query.
const SEARCH_SINCE: u32 = 21;

/// Results of one page.
const RESULTS: usize = 100;

/// Bytes of a search text.
const TEXT_MAX: usize = 256;

/// A page ends after this time if it has a result, and after [`EMPTY_PAGE_AFTER`] in any case.
const PAGE_AFTER: Duration = Duration::from_millis(200);
const EMPTY_PAGE_AFTER: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchResults {
    /// Each entry with its path.
    pub found: Vec<(Vec<u8>, Entry)>,
    /// The path after which the next page starts; `None` on the last page. A page can be empty.
    pub after: Option<Vec<u8>>,
}

/// The current state of a file or folder that a search has found. It is not authorized yet.
#[derive(Debug, Clone)]
pub struct Candidate {
    pub bucket: BucketId,
    /// A folder's key ends with a slash.
    pub key: Vec<u8>,
    /// The folders above it, if it was found by its id.
    pub ancestors: Option<Vec<NodeId>>,
    pub entry: Entry,
    pub extra: Extra,
}

/// The parent is left out, because it can be outside a share.
fn lone_entry(named: Named) -> Entry {
    let parent = named.parent;
    entry(named, Some(parent), &BTreeMap::new())
}

impl From<NodeState> for Candidate {
    fn from(NodeState { bucket, key, ancestors, named, extra }: NodeState) -> Self {
        Self { bucket, key, ancestors: Some(ancestors), entry: lone_entry(named), extra }
    }
}

impl Space {
    /// The candidate's path without a slash at its end, and whether the caller may edit it. `None` unless it is in this
    /// space and the caller may read it.
    pub fn authorize_candidate(&self, candidate: &Candidate) -> Option<(Vec<u8>, bool)> {
        let (key, object) =
            (candidate.key.as_slice(), candidate.entry.file.as_ref().map(|_| &candidate.extra));
        let is_inside =
            self.file.as_ref().map_or_else(|| key.starts_with(&self.base), |share| share.path == key);
        if candidate.bucket != self.bucket.bucket.id
            || !is_inside
            // The key can be newer than the space's restrictions.
            || self.auth.clearance().is_some_and(|clearance| clearance.closes_any(candidate.ancestors.iter().flatten().copied()))
            || !self.is_allowed_on_object(Operation::Read, Some(key), object)
        {
            return None;
        }
        let mut path = self.to_path(key.to_vec());
        if object.is_none() {
            path.pop();
        }
        Some((path, self.is_allowed(Operation::Write, Some(key))))
    }

    /// The outermost folders of the bucket that are restricted to others.
    pub fn closed_folders(&self) -> Vec<NodeId> {
        let view = self.auth.clearance().map(|clearance| clearance.view());
        view.map(|view| view.closed_below(NodeId::ROOT).to_vec()).unwrap_or_default()
    }

    /// Whether `root` is inside a closed folder, so that the caller must not learn that it exists.
    pub fn hides_root(&self, root: &SearchRoot) -> bool {
        self.auth.clearance().is_some_and(|clearance| clearance.hides(&root.key))
    }

    /// Whether the caller may read the file or folder with this key. False if that cannot be told.
    #[boxed]
    pub async fn may_read_key(&self, key: &[u8]) -> bool {
        if key.ends_with(b"/") {
            return self.is_allowed(Operation::Read, Some(key));
        }
        self.version(&self.to_path(key.to_vec()), None).await.is_ok()
    }

    /// One step of a scan of `root`, which is in this space, for names that contain all `words`. Also returns the key
    /// after which the scan continues. Neither the candidates nor that key are authorized.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed]
    pub async fn scan_names(
        &self,
        root: &SearchRoot,
        words: Vec<String>,
        after: Vec<u8>,
    ) -> Result<(Vec<Candidate>, Option<Vec<u8>>)> {
        let (bucket, mut found) = (self.bucket.bucket.id, Vec::new());
        if root.is_file {
            let path = self.to_path(root.key.clone());
            if let Some(node) = self.node_at(&path).await?
                && let Node::File(object) = &node
                && after == root.key
            {
                let (key, extra) = (root.key.clone(), object.extra.clone());
                found.push(Candidate { bucket, key, ancestors: None, entry: node.entry(&path), extra });
            }
            return Ok((found, None));
        }
        self.files.require_cluster_version(SEARCH_SINCE).await?;
        if root.includes_itself && !root.key.is_empty() && after == root.key {
            let entry = Node::Folder(root.node).entry(root.key.strip_suffix(b"/").unwrap_or_default());
            found.push(Candidate {
                bucket,
                key: root.key.clone(),
                ancestors: None,
                entry,
                extra: Extra::default(),
            });
        }
        let query = NamesMatching { bucket, base: root.key.clone(), after, words, limit: RESULTS as u32 };
        let page = self.ask(query).await?;
        let wanted: Vec<_> = (page.matches.iter())
            .filter_map(|(_, named)| Some((named.node, named.file.as_ref()?.version)))
            .collect();
        let versions = if wanted.is_empty() {
            Vec::new()
        } else {
            self.meta().ask(VersionsOf { bucket, wanted }).await?
        };
        let mut versions = versions.into_iter();
        for (key, named) in page.matches {
            let extra = match named.file {
                Some(_) => versions.next().flatten().map(|(_, extra)| extra),
                None => Some(Extra::default()),
            };
            let entry = lone_entry(named);
            found.extend(extra.map(|extra| Candidate { bucket, key, ancestors: None, entry, extra }));
        }
        Ok((found, page.after))
    }

    /// Completes the folders among the results of a search in this space.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn add_totals_to_results(&self, entries: Vec<&mut Entry>) -> Result<()> {
        self.add_totals(entries).await
    }

    /// The files and directories whose names contain every word of `text`, ignoring case, accents and
    /// Unicode form. A metadata leader of an earlier release ignores only case.
    ///
    /// # Errors
    /// If the text is empty or too long.
    #[boxed]
    pub async fn search(&self, text: &str, after: &[u8]) -> Result<SearchResults> {
        let words: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
        if words.is_empty() || text.len() > TEXT_MAX {
            return fail(ErrorKind::Invalid, format!("the search text must be 1 to {TEXT_MAX} bytes long"));
        }
        if self.is_file() {
            return Ok(SearchResults { found: Vec::new(), after: None });
        }
        self.require(Operation::List, None)?;
        self.files.require_cluster_version(SEARCH_SINCE).await?;
        let mut found: Vec<(Vec<u8>, Entry)> = Vec::new();
        let (started, mut after) = (Instant::now(), self.to_key(after));
        loop {
            let (bucket, base, limit) =
                (self.bucket.bucket.id, self.base.clone(), (RESULTS - found.len()) as u32);
            let page = self.ask(NamesMatching { bucket, base, after, words: words.clone(), limit }).await?;
            let result = |(key, named)| (self.to_path(key), entry(named, None, &BTreeMap::new()));
            found.extend(page.matches.into_iter().map(result));
            let time_limit = if found.is_empty() { EMPTY_PAGE_AFTER } else { PAGE_AFTER };
            match page.after {
                Some(key) if found.len() < RESULTS && started.elapsed() < time_limit => after = key,
                next => {
                    self.add_totals(found.iter_mut().map(|(_, entry)| entry).collect()).await?;
                    return Ok(SearchResults { found, after: next.map(|key| self.to_path(key)) });
                }
            }
        }
    }
}
