//! Says whether paths have shares and links, without naming them.

use crate::{Operation, Space, tree::spelling::Prefer};
use holdfast_gateway_bucket::Result;
use holdfast_meta_raft_machine::ask::LinksOf;
use std::collections::BTreeSet;

/// How many shares and links a deletion would suspend.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SharingCounts {
    pub shares: u64,
    pub links: u64,
}

impl Space {
    /// Which of these folders have a share or a download link of their own. Each path ends with a slash. Only those who may
    /// write to a folder are told, because their files would reach more people.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn are_shared_folders(&self, paths: &[Vec<u8>]) -> Result<Vec<bool>> {
        let bucket = self.bucket.bucket.id;
        let shares =
            self.files.folder_shares(Some(bucket), None).await?.into_iter().flat_map(|(.., shares)| shares.0);
        let links = self.meta().ask(LinksOf { bucket }).await?.into_iter().map(|(_, link)| link.path);
        let shared: BTreeSet<Vec<u8>> = shares.map(|share| share.path).chain(links).collect();
        let is_shared = |key: Vec<u8>| shared.contains(&key) && self.is_allowed(Operation::Write, Some(&key));
        Ok(paths.iter().map(|path| is_shared(self.to_key(path))).collect())
    }

    /// The shares and links at and below the paths. They are zero for callers who may not list them.
    ///
    /// # Errors
    /// If a path is invalid.
    pub async fn count_sharing(&self, paths: &[Vec<u8>]) -> Result<SharingCounts> {
        self.check_selection(paths)?;
        if self.require_owner().is_err() {
            return Ok(SharingCounts::default());
        }
        let resolved = self.resolve_all(paths, Prefer::Live).await?;
        let is_selected = |known: &[u8]| {
            resolved.iter().any(|path| matches!(known.strip_prefix(path.as_slice()), Some([] | [b'/', ..])))
        };
        let shares = self
            .list_shares()
            .await?
            .iter()
            .filter(|share| !share.in_trash && is_selected(&share.path))
            .count() as u64;
        let links =
            self.list_links().await?.iter().filter(|link| link.active && is_selected(&link.path)).count()
                as u64;
        Ok(SharingCounts { shares, links })
    }
}
