//! The identities of one process. They are read once, and then follow the metadata's log of changes.

use crate::Identities;
use arc_swap::ArcSwap;
use async_recursion::async_recursion as boxed;
use holdfast_meta_raft_machine::ask::{IdentitiesAfter, IdentitiesNow, IdentityChanges};
use holdfast_meta_raft_server::{Meta, MetaError};
use std::sync::Arc;
use tokio::sync::Mutex;

#[derive(Default)]
pub(crate) struct Cache {
    pub known: ArcSwap<Identities>,
    /// Requests that need the same change share one read.
    reading: Mutex<()>,
    /// Changes from this process take turns, so that they do not conflict with each other.
    pub changing: Mutex<()>,
    /// Set if the host has settings for an external key service.
    pub external_keys: std::sync::OnceLock<Arc<crate::external_keys::ExternalKeys>>,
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
    pub async fn at_least(&self, meta: &Meta, number: u64) -> Result<Arc<Identities>, MetaError> {
        let known = self.known.load_full();
        if known.number >= number { Ok(known) } else { self.read(meta, number).await }
    }

    #[boxed]
    async fn read(&self, meta: &Meta, number: u64) -> Result<Arc<Identities>, MetaError> {
        let _turn = self.reading.lock().await;
        let known = self.known.load_full();
        if known.number >= number {
            return Ok(known);
        }
        let read = match follow(meta, &known).await {
            Err(MetaError::Refused(_)) => from_old_member(meta).await?,
            read => read?,
        };
        self.known.store(Arc::new(read));
        Ok(self.known.load_full())
    }
}

async fn follow(meta: &Meta, known: &Identities) -> Result<Identities, MetaError> {
    let mut identities = if known.number == 0 { read_all(meta).await? } else { known.clone() };
    loop {
        let Some(page) = meta.ask(IdentityChanges { after: identities.number }).await? else {
            identities = read_all(meta).await?;
            continue;
        };
        identities.apply(page.records);
        identities.number = page.number;
        if !page.more {
            return Ok(identities);
        }
    }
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
        identities.apply(page.records);
        if !page.more {
            return Ok(identities);
        }
    }
}

/// Members before cluster version 21 send all identities at once, and those before version 4 have none.
async fn from_old_member(meta: &Meta) -> Result<Identities, MetaError> {
    let (number, records) = match meta.ask(IdentitiesNow {}).await {
        Err(MetaError::Refused(_)) => (0, Vec::new()),
        answer => answer?,
    };
    let mut identities = Identities::default();
    identities.apply(records.into_iter().map(|(name, text)| (name, Some(text))).collect());
    identities.number = number;
    Ok(identities)
}
