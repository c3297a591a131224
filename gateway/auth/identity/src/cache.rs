//! The identities of one process. They are read once, and then follow the metadata's log of changes.
//!
//! A server moves them to a [`PageFile`] once they are large, so that its memory does not grow with the number of users.

use crate::{
    Identities,
    paged::{PageFile, PagedMap},
};
use arc_swap::ArcSwap;
use holdfast_boxed::boxed;
use holdfast_gateway_common::priority::spawn_shared;
use holdfast_meta_raft_machine::{
    ask::{IdentitiesAfter, IdentitiesNow, IdentityChanges},
    cluster_version::IDENTITY_LOG,
};
use holdfast_meta_raft_server::{Meta, MetaError};
use std::{path::Path, sync::Arc};
use tokio::sync::{Mutex, oneshot};

/// A map is moved to disk when its recent writes take this much memory.
const SPILL_BYTES: usize = 4 << 20;

#[derive(Default)]
pub(crate) struct Cache {
    pub known: ArcSwap<Identities>,
    /// Requests that need the same change share one read.
    reading: Arc<Mutex<()>>,
    /// Changes from this process take turns, so that they do not conflict with each other.
    pub changing: Mutex<crate::change::Turn>,
    file: std::sync::OnceLock<Arc<PageFile>>,
    /// Set if the host has settings for an external key service.
    pub external_keys: std::sync::OnceLock<Arc<crate::external_keys::ExternalKeys>>,
}

/// Lets this process keep identities in a temporary file in `directory`. Without that, all of them stay in memory.
pub fn cache_in(meta: &Meta, directory: &Path) {
    match PageFile::create_in(directory) {
        Ok(file) => drop(meta.shared::<Cache>().file.set(file)),
        Err(error) => {
            tracing::warn!(path = %directory.display(), %error, "cannot create the identity cache; keeping identities in memory")
        }
    }
}

/// All identities as of now.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn current(meta: &Meta) -> Result<Arc<Identities>, MetaError> {
    meta.shared::<Cache>().at_least(meta, u64::MAX).await
}

impl Cache {
    /// The identities with change `number`, or with the newest change if there is no such change yet.
    pub async fn at_least(self: &Arc<Self>, meta: &Meta, number: u64) -> Result<Arc<Identities>, MetaError> {
        let known = self.known.load_full();
        if known.number >= number { Ok(known) } else { self.clone().read(meta, number).await }
    }

    #[boxed]
    async fn read(self: Arc<Self>, meta: &Meta, number: u64) -> Result<Arc<Identities>, MetaError> {
        let turn = self.reading.clone().lock_owned().await;
        let known = self.known.load_full();
        if known.number >= number {
            return Ok(known);
        }
        // A long read must not start again each time that a caller gives up.
        let (meta, (sender, result)) = (meta.clone(), oneshot::channel());
        let read = async move {
            let _turn = turn;
            let read = match follow(&meta, &known).await {
                Err(MetaError::Refused(_)) if !meta.has_version(IDENTITY_LOG).await? => {
                    from_old_member(&meta).await?
                }
                read => read?,
            };
            self.known.store(Arc::new(read));
            Ok(self.known.load_full())
        };
        spawn_shared(async move { drop(sender.send(read.await)) });
        result.await.map_err(|_| MetaError::Stopped)?
    }
}

async fn follow(meta: &Meta, known: &Identities) -> Result<Identities, MetaError> {
    let mut identities = if known.number == 0 { read_all(meta).await? } else { known.clone() };
    loop {
        let Some(page) = meta.ask(IdentityChanges { after: identities.number }).await? else {
            identities = read_all(meta).await?;
            continue;
        };
        identities = apply(meta, identities, page.records).await?;
        identities.number = page.number;
        if !page.more {
            return Ok(identities);
        }
    }
}

/// Applies a page of records, and moves the maps that have grown large to disk.
async fn apply(
    meta: &Meta,
    mut identities: Identities,
    records: Vec<(String, Option<String>)>,
) -> Result<Identities, MetaError> {
    // Counting multiples spaces out the attempts while the disk is full.
    let level = |map: &mut PagedMap| map.recent_bytes() / SPILL_BYTES;
    let before: Vec<usize> = identities.maps().map(level).collect();
    identities.apply(records);
    let has_grown = identities.maps().map(level).zip(before).any(|(now, before)| now > before);
    let Some(file) = has_grown.then(|| meta.shared::<Cache>().file.get().cloned()).flatten() else {
        return Ok(identities);
    };
    let spill = tokio::task::spawn_blocking(move || {
        let result = identities
            .maps()
            .filter(|map| map.recent_bytes() >= SPILL_BYTES)
            .try_for_each(|map| map.spill(&file));
        if let Err(error) = result {
            tracing::warn!(%error, "cannot write the identity cache in the data directory; keeping identities in memory");
        }
        identities
    });
    spill.await.map_err(|_| MetaError::Stopped)
}

/// The result has the number of its first page. The changes since then make it consistent.
async fn read_all(meta: &Meta) -> Result<Identities, MetaError> {
    let (mut identities, mut after) = (Identities::default(), String::new());
    loop {
        let page = meta.ask(IdentitiesAfter { prefix: String::new(), after: after.clone() }).await?;
        if after.is_empty() {
            identities.number = page.number;
        }
        after = page.records.last().map(|(name, _)| name.clone()).unwrap_or_default();
        identities = apply(meta, identities, page.records).await?;
        if !page.more {
            return Ok(identities);
        }
    }
}

/// Members before cluster version 21 send all identities at once.
async fn from_old_member(meta: &Meta) -> Result<Identities, MetaError> {
    let (number, records) = meta.ask(IdentitiesNow {}).await?;
    let mut identities = Identities::default();
    identities.apply(records.into_iter().map(|(name, text)| (name, Some(text))).collect());
    identities.number = number;
    Ok(identities)
}
