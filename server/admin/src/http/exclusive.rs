//! Runs the changes of one resource one at a time, on whichever host or command they arrive.
//!
//! A handler reads the cluster, checks or merges, and then writes. Without this, two administrators could both pass a check
//! that only one of them may pass, or overwrite each other's fields.

use crate::{AdminError, Code};
use axum::http::Method;
use holdfast_gateway_identity::{
    IdentityError,
    attached::{Attached, Holder},
};
use holdfast_meta_raft_server::{Meta, audit_log::ADMIN_LEASES};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

const RENEW_EVERY: Duration = Duration::from_secs(2);

/// A lease that was not renewed for this long is taken over. The waiter measures it, so clocks need not agree.
const ABANDONED_AFTER: Duration = Duration::from_secs(8);

const WAIT_MAX: Duration = Duration::from_secs(25);

const POLL_EVERY: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Lease {
    holder: u64,
    renewals: u64,
}

/// What a request must have to itself. Devices, hosts and pools are one resource, because each check counts all of them.
pub fn resource_of(method: &Method, path: &str) -> Option<String> {
    let noun = path.split('/').nth(2)?;
    let is_topology = ["devices", "nodes", "members", "pools"].contains(&noun);
    if is_topology && !path.ends_with("/acknowledge") {
        return Some("topology".to_owned());
    }
    [Method::PUT, Method::PATCH].contains(method).then(|| blake3::hash(path.as_bytes()).to_string())
}

/// Runs `work` while no other request has `resource`.
pub async fn run<T>(meta: &Meta, resource: &str, work: impl Future<Output = T>) -> Result<T, AdminError> {
    let lock = Lock {
        records: Attached::new(meta, Holder::Cluster),
        name: format!("{ADMIN_LEASES}{resource}"),
        holder: rand::random(),
    };
    match lock.acquire().await {
        Ok(true) => {}
        Ok(false) => {
            let text = "another administrator's change is still running, so this one was not made: try again";
            return Err(AdminError::new(Code::Unavailable, text));
        }
        // An older cluster version or full metadata disks must not prevent the change that would cure them.
        Err(error) if is_refusal(&error) => return Ok(work.await),
        Err(error) => return Err(error.into()),
    }
    let result = tokio::select! {
        result = work => result,
        never = lock.keep() => match never {},
    };
    // If this fails, the next request takes the lease over.
    let _ = timeout(RENEW_EVERY, lock.change_own(|_| None)).await;
    Ok(result)
}

fn is_refusal(error: &IdentityError) -> bool {
    !matches!(error, IdentityError::Meta(error) if error.is_passing())
}

struct Lock {
    records: Attached,
    name: String,
    holder: u64,
}

impl Lock {
    /// Returns false if the others kept the lease for too long.
    async fn acquire(&self) -> Result<bool, IdentityError> {
        let began = Instant::now();
        let mut seen: Option<(Lease, Instant)> = None;
        while began.elapsed() < WAIT_MAX {
            let abandoned =
                seen.filter(|(_, since)| since.elapsed() > ABANDONED_AFTER).map(|(lease, _)| lease);
            let take = |stored: &mut Option<Lease>| {
                let other = stored.filter(|lease| Some(*lease) != abandoned);
                *stored = other.or(Some(Lease { holder: self.holder, renewals: 0 }));
                Ok::<_, IdentityError>(other)
            };
            let Some(other) = self.records.update(&self.name, take).await? else { return Ok(true) };
            if seen.is_none_or(|(lease, _)| lease != other) {
                seen = Some((other, Instant::now()));
            }
            sleep(POLL_EVERY).await;
        }
        Ok(false)
    }

    async fn keep(&self) -> std::convert::Infallible {
        loop {
            sleep(RENEW_EVERY).await;
            let _ = self.change_own(|lease| Some(Lease { renewals: lease.renewals + 1, ..lease })).await;
        }
    }

    async fn change_own(&self, change: fn(Lease) -> Option<Lease>) -> Result<(), IdentityError> {
        let edit = |stored: &mut Option<Lease>| {
            if let Some(own) = stored.filter(|lease| lease.holder == self.holder) {
                *stored = change(own);
            }
            Ok(())
        };
        self.records.update(&self.name, edit).await
    }
}
