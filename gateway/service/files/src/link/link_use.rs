//! Counts the use of links. Visits are added up in memory and stored every few seconds.

use crate::{Files, LinkVisit};
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::attached::{self, Attached, Holder};
use holdfast_meta_raft_server::{Meta, audit_log::outside_action};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, HashMap},
    sync::{Mutex, MutexGuard, PoisonError},
};

/// The link's attached record that holds its [`Ledger`].
pub(crate) const LEDGER: &str = "use";

/// Links whose counts wait in memory, about 1 MB. Visits of further links are not counted until the next flush.
const PENDING_MAX: usize = 10_000;

/// Records that a flush writes at once.
const WRITES_AT_ONCE: usize = 32;

type LinkKey = (BucketId, [u8; 32]);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LinkUse {
    pub views: u64,
    pub downloads: u64,
    /// The files that an upload link has received, and their size.
    pub files: u64,
    pub bytes: u64,
    pub last_used_ms: Option<u64>,
}

impl LinkUse {
    fn add(&mut self, more: Self) {
        self.views = self.views.saturating_add(more.views);
        self.downloads = self.downloads.saturating_add(more.downloads);
        self.files = self.files.saturating_add(more.files);
        self.bytes = self.bytes.saturating_add(more.bytes);
        self.last_used_ms = self.last_used_ms.max(more.last_used_ms);
    }
}

/// A resumable upload that has reserved its size.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct OpenUpload {
    /// The multipart upload and its key, in the form of [`format_id`](crate::uploads::format_id).
    pub upload: String,
    pub bytes: u64,
    pub sender: Option<String>,
    /// The node of the received folder that it goes into.
    pub folder: Option<u64>,
    /// Set if the file may have been committed. Until this time, one request has the sole right to complete it.
    pub claimed_until_ms: Option<u64>,
}

/// Use and reservations share a record, so that one compare-and-swap enforces the size limit.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Ledger {
    pub usage: LinkUse,
    /// By the random id that the sender has.
    pub open: BTreeMap<String, OpenUpload>,
    /// The ids of the latest completed uploads, oldest first.
    pub done: Vec<String>,
    /// The names in all paths that were admitted under a total limit.
    pub names: u64,
}

impl Ledger {
    /// Ends a reservation. Its bytes stay charged if the file may have been committed.
    pub(crate) fn release(&mut self, id: &str) {
        if let Some(open) = self.open.remove(id).filter(|open| open.claimed_until_ms.is_some()) {
            self.usage.bytes = self.usage.bytes.saturating_add(open.bytes);
        }
    }

    /// The bytes that still fit under `limit`.
    pub(crate) fn room(&self, limit: u64) -> u64 {
        self.open
            .values()
            .fold(limit.saturating_sub(self.usage.bytes), |room, open| room.saturating_sub(open.bytes))
    }
}

pub(crate) fn records_of(meta: &Meta, bucket: BucketId, id: [u8; 32]) -> Attached {
    Attached::new(meta, Holder::Link { bucket, id })
}

#[derive(Default)]
pub(crate) struct PendingUse {
    counts: Mutex<HashMap<LinkKey, LinkUse>>,
    /// Held during a flush, so that a listing does not miss counts that are being stored.
    flushing: tokio::sync::Mutex<()>,
}

impl PendingUse {
    fn counts(&self) -> MutexGuard<'_, HashMap<LinkKey, LinkUse>> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, link: LinkKey, more: LinkUse) {
        let mut counts = self.counts();
        if counts.len() < PENDING_MAX || counts.contains_key(&link) {
            counts.entry(link).or_default().add(more);
        }
    }
}

async fn store(meta: &Meta, (bucket, id): LinkKey, more: LinkUse) -> Result<()> {
    if !attached::is_available(meta).await? {
        return Ok(());
    }
    let add = |ledger: &mut Option<Ledger>| -> Result<()> {
        ledger.get_or_insert_default().usage.add(more);
        Ok(())
    };
    outside_action(records_of(meta, bucket, id).update(LEDGER, add)).await
}

impl Files {
    /// Stores the waiting counts of one bucket's links, or of all. During an outage they keep waiting.
    pub(crate) async fn flush_link_use(&self, only: Option<BucketId>) {
        let (pending, meta) = (&self.0.link_use, self.gateway().meta());
        let _flushing = pending.flushing.lock().await;
        let links: Vec<LinkKey> =
            pending.counts().keys().filter(|link| only.is_none_or(|only| only == link.0)).copied().collect();
        for some in links.chunks(WRITES_AT_ONCE) {
            let mut writes = Vec::new();
            for &link in some {
                let more = pending.counts().remove(&link).unwrap_or_default();
                writes.push(async move {
                    let is_busy =
                        store(meta, link, more).await.is_err_and(|error| error.kind() == ErrorKind::Busy);
                    if is_busy {
                        pending.add(link, more);
                    }
                    is_busy
                });
            }
            if futures::future::join_all(writes).await.contains(&true) {
                tracing::warn!("cannot store the use of links: the counts wait in memory");
                return;
            }
        }
    }
}

impl LinkVisit {
    /// Counts one view of a page. It writes no metadata.
    pub fn count_view(&self) {
        self.count(LinkUse { views: 1, ..LinkUse::default() });
    }

    pub(crate) fn count(&self, more: LinkUse) {
        let more = LinkUse { last_used_ms: Some(unix_ms()), ..more };
        self.files.0.link_use.add((self.bucket.bucket.id, self.id), more);
    }
}
