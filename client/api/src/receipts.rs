//! What a server has given for chunks of large files. Whichever gateway is shown them, as after a restart, takes these chunks for
//! sent. A daemon writes them down, for whoever pulls the plug on both.

use holdfast_client_engine::error::Result;
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{Done, NameChange, name_change};
use std::{
    collections::HashMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

/// Receipts that are kept: of more, the last ones are missing, and their chunks are sent again.
const KEPT_MAX: usize = 1 << 20;

/// Keeps receipts beyond the end of the process.
pub trait ReceiptStore: Send {
    /// # Errors
    /// If they cannot be read.
    fn receipts(&self) -> Result<HashMap<ChunkId, Box<[u8]>>>;

    /// Stores the receipts of chunks, and removes those given as `None`.
    ///
    /// # Errors
    /// If they cannot be written.
    fn keep_receipts(&self, changes: &[(ChunkId, Option<&[u8]>)]) -> Result<()>;
}

#[derive(Default)]
pub struct Receipts {
    kept: Mutex<HashMap<ChunkId, Box<[u8]>>>,
    /// Where they outlast the process.
    database: Option<Mutex<Box<dyn ReceiptStore>>>,
}

impl Receipts {
    /// Those that are written down in a database, as all further ones will be.
    pub fn lasting(database: Box<dyn ReceiptStore>) -> Self {
        let kept = database.receipts().inspect_err(
            |error| tracing::warn!(%error, "cannot read upload progress; interrupted uploads may restart"),
        );
        Self { kept: Mutex::new(kept.unwrap_or_default()), database: Some(Mutex::new(database)) }
    }

    /// Writes down what the receipts of chunks are now. Where that fails, they are sent again after a restart.
    fn write_down(&self, changes: &[(ChunkId, Option<&[u8]>)]) {
        if let Some(database) = self.database.as_ref().filter(|_| !changes.is_empty())
            && let Err(error) = tokio::task::block_in_place(|| {
                database.lock().unwrap_or_else(PoisonError::into_inner).keep_receipts(changes)
            })
        {
            tracing::debug!(%error, "cannot save upload progress");
        }
    }

    fn kept(&self) -> MutexGuard<'_, HashMap<ChunkId, Box<[u8]>>> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Keeps those for the first chunks that were `sent`, which it takes from there.
    pub fn keep(&self, sent: &mut Vec<ChunkId>, done: &Done) {
        let mut kept = self.kept();
        // Gateways of the version before do not say it.
        let bytes = if done.receipt_bytes == 0 { 16 } else { done.receipt_bytes as usize };
        let receipts = done.receipts.chunks_exact(bytes);
        let room = KEPT_MAX.saturating_sub(kept.len());
        let given: Vec<_> = sent.drain(..receipts.len().min(sent.len())).zip(receipts).take(room).collect();
        kept.extend(given.iter().map(|(id, receipt)| (*id, (*receipt).into())));
        drop(kept);
        self.write_down(&given.into_iter().map(|(id, receipt)| (id, Some(receipt))).collect::<Vec<_>>());
    }

    /// One for each chunk, empty where there is none; nothing where there is none at all.
    pub fn show(&self, chunks: &[ChunkId]) -> Vec<Vec<u8>> {
        let kept = self.kept();
        match chunks.iter().any(|id| kept.contains_key(id)) {
            true => {
                chunks.iter().map(|id| kept.get(id).map(|kept| kept.to_vec()).unwrap_or_default()).collect()
            }
            false => Vec::new(),
        }
    }

    /// The chunks of changes of which there are any.
    pub fn of(&self, changes: &[NameChange]) -> Vec<ChunkId> {
        let kept = self.kept();
        let puts = changes.iter().filter_map(|change| match &change.change {
            Some(name_change::Change::Put(put)) if !kept.is_empty() => Some(put),
            _ => None,
        });
        let ids = puts.flat_map(|put| &put.chunks).filter_map(|chunk| ChunkId::from_slice(&chunk.id));
        ids.filter(|id| kept.contains_key(id)).collect()
    }

    /// Drops those that nobody needs any more.
    pub fn forget(&self, committed: &[ChunkId]) {
        let mut kept = self.kept();
        let gone: Vec<_> = committed.iter().filter_map(|id| kept.remove(id).map(|_| (*id, None))).collect();
        if kept.is_empty() {
            kept.shrink_to_fit();
        }
        drop(kept);
        self.write_down(&gone);
    }
}
