//! Limits on the requests and the bandwidth of users, groups and buckets.

use crate::{Admin, AdminError, buckets::find};
pub use holdfast_gateway_identity::rate_limits::{LimitKind, RateLimit};
use holdfast_gateway_identity::{current, groups, rate_limits};
use serde::Serialize;
use utoipa::ToSchema;

/// A limit, which each gateway enforces by itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct LimitShown {
    pub kind: LimitKind,
    pub name: String,
    pub requests_per_second: Option<u64>,
    /// Uploads and downloads together.
    pub bytes_per_second: Option<u64>,
}

impl LimitShown {
    fn new(kind: LimitKind, name: String, limit: RateLimit) -> Self {
        let RateLimit { requests_per_second, bytes_per_second } = limit;
        Self { kind, name, requests_per_second, bytes_per_second }
    }
}

impl Admin {
    /// All limits, by kind and name.
    pub async fn rate_limits(&self) -> Result<Vec<LimitShown>, AdminError> {
        let identities = current(&self.metadata()).await?;
        let shown = identities.rate_limits.iter().filter_map(|(key, limit)| {
            let (kind, name) = key.split_once('/')?;
            let kind = LimitKind::ALL.into_iter().find(|known| known.as_str() == kind)?;
            Some(LimitShown::new(kind, name.to_owned(), *limit))
        });
        Ok(shown.collect())
    }

    /// Replaces a limit. One without rates is removed. A group is `NAME` or `group:NAME`.
    pub async fn set_rate_limit(
        &self,
        kind: LimitKind,
        name: String,
        limit: RateLimit,
    ) -> Result<LimitShown, AdminError> {
        let meta = self.metadata();
        let group = groups::name_of(&name).filter(|_| matches!(kind, LimitKind::Group | LimitKind::Members));
        let name = group.unwrap_or(&name).to_owned();
        if kind == LimitKind::Bucket {
            // The limit of a deleted bucket can still be removed.
            let is_stored = current(&meta).await?.rate_limits.contains_key(&kind.key(&name));
            if !is_stored || limit != RateLimit::default() {
                find(&meta, &name).await?;
            }
        }
        rate_limits::set(&meta, kind, &name, limit).await?;
        Ok(LimitShown::new(kind, name, limit))
    }
}
