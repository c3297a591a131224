//! Compares the packs that a state needs with the target's listing.

use crate::{BackupError, Repository};
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use holdfast_boxed::boxed;
use holdfast_core::{ids::PackId, kv::View};
use holdfast_meta_raft_archive::backup::{Name, OVERHEAD, PACKS};
use holdfast_meta_raft_machine::{backup::PACKS_MAX, query, records::Pack};

/// Missing packs that a [`PackCheck`] names.
const NAMED_MAX: usize = 10;

/// The packs that a restored state needs, compared with the target's listing.
#[derive(Debug, Default)]
pub struct PackCheck {
    pub packs: u64,
    pub bytes: u64,
    /// Absent, or of the wrong size.
    pub missing: u64,
    pub first_missing: Vec<PackId>,
}

/// Walks the target's packs beside the cluster's, which come in the same order.
pub(crate) struct PackListing<'a> {
    listed: BoxStream<'a, Result<(Name, u64), BackupError>>,
    /// An object that was read ahead.
    ahead: Option<(PackId, u64)>,
}

impl<'a> PackListing<'a> {
    pub fn new(repository: &'a Repository) -> Self {
        Self { listed: repository.list(PACKS).fuse().boxed(), ahead: None }
    }

    /// The next listed pack below `end`, or below no bound.
    pub async fn next_below(&mut self, end: Option<PackId>) -> Result<Option<PackId>, BackupError> {
        while self.ahead.is_none() {
            let Some((name, bytes)) = self.listed.try_next().await? else { return Ok(None) };
            if let Name::Pack(id) = name {
                self.ahead = Some((id, bytes));
            }
        }
        Ok(self.ahead.take_if(|(id, _)| end.is_none_or(|end| *id < end)).map(|(id, _)| id))
    }

    /// Whether the pack is listed with the right size. [`Self::next_below`] must have returned `None` for it.
    pub fn take(&mut self, id: PackId, pack: &Pack) -> bool {
        let listed = self.ahead.take_if(|(listed, _)| *listed == id);
        listed.is_some_and(|(_, bytes)| bytes == pack.bytes_without_parity() + OVERHEAD)
    }
}

impl Repository {
    /// Compares the packs that `state` needs with the target's listing.
    ///
    /// # Errors
    /// If the target fails, or the state cannot be read.
    #[boxed]
    pub async fn check_packs(&self, state: &(dyn View + Sync)) -> Result<PackCheck, BackupError> {
        let (mut check, mut listing, mut after) = (PackCheck::default(), PackListing::new(self), None);
        loop {
            let page = query::packs(state, None, after, PACKS_MAX)?;
            let Some((last, _)) = page.last() else { return Ok(check) };
            after = Some(*last);
            for (id, pack) in page {
                if !pack.needs_backup() {
                    continue;
                }
                while listing.next_below(Some(id)).await?.is_some() {}
                check.packs += 1;
                check.bytes += pack.bytes_without_parity();
                if !listing.take(id, &pack) {
                    check.missing += 1;
                    check.first_missing.extend((check.first_missing.len() < NAMED_MAX).then_some(id));
                }
            }
        }
    }
}
