//! Chooses the one gateway that writes a shared index. The hosts' clocks need not agree: a lease has expired when another
//! gateway has seen no renewal for a while.

use super::Result;
use holdfast_core::ids::HostId;
use holdfast_gateway_identity::{
    IdentityError,
    attached::{Attached, Holder},
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

const RECORD: &str = "search-lease";

pub(super) const CHECK_EVERY: Duration = Duration::from_secs(2);

/// The time between renewals, and the longest that one may take.
const RENEW_EVERY: Duration = Duration::from_secs(10);

/// Longer than a holder goes on without a renewal.
const EXPIRES_AFTER: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Claim {
    host: HostId,
    renewal: u64,
}

pub(super) struct Lease {
    records: Attached,
    host: HostId,
    /// Another gateway's claim, and when it was first seen.
    seen: Option<(Claim, Instant)>,
}

/// Takes or renews the lease if it is free, this host's or `expired`. Otherwise returns the holder's claim.
fn take(stored: &mut Option<Claim>, host: HostId, expired: Option<Claim>) -> Option<Claim> {
    let holder = stored.filter(|claim| claim.host != host && Some(*claim) != expired);
    if holder.is_none() {
        *stored = Some(Claim { host, renewal: stored.map_or(0, |claim| claim.renewal.wrapping_add(1)) });
    }
    holder
}

impl Lease {
    pub fn new(meta: &Meta, host: HostId) -> Self {
        Self { records: Attached::new(meta, Holder::Cluster), host, seen: None }
    }

    /// Whether this gateway holds the lease now.
    pub async fn claim(&mut self) -> Result<bool> {
        let expired = self.seen.filter(|(_, since)| since.elapsed() > EXPIRES_AFTER).map(|(claim, _)| claim);
        let host = self.host;
        let change = move |stored: &mut Option<Claim>| Ok::<_, IdentityError>(take(stored, host, expired));
        let holder = self.records.update(RECORD, change).await?;
        if holder != self.seen.map(|(claim, _)| claim) {
            self.seen = holder.map(|claim| (claim, Instant::now()));
        }
        Ok(holder.is_none())
    }

    /// Renews the lease. Returns when it may be lost.
    pub async fn keep(&mut self) -> Result<()> {
        loop {
            sleep(RENEW_EVERY).await;
            if !timeout(RENEW_EVERY, self.claim()).await.unwrap_or(Ok(false))? {
                return Ok(());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_changes_hands_only_if_it_was_not_renewed() {
        let (first, second, mut stored) = (HostId(1), HostId(2), None);
        assert_eq!(take(&mut stored, first, None), None);
        let seen = take(&mut stored, second, None);
        assert_eq!(seen, stored);
        assert_eq!(take(&mut stored, first, None), None);
        let renewed = take(&mut stored, second, seen);
        assert!(renewed.is_some());
        assert_eq!(take(&mut stored, second, renewed), None);
        assert_eq!(take(&mut stored, first, None).map(|claim| claim.host), Some(second));
    }
}
