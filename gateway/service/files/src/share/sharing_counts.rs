//! Counts the shares and links that a deletion would suspend.

use crate::{Space, tree::spelling::Prefer};
use holdfast_gateway_bucket::Result;

/// How many shares and links a deletion would suspend.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SharingCounts {
    pub shares: u64,
    pub links: u64,
}

impl Space {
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
