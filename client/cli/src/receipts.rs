//! What a server has given for chunks of large files. Whichever gateway is shown them, as after a restart, takes these chunks for
//! sent.

use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{Done, NameChange, name_change};
use std::{
    collections::HashMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

/// Receipts that are kept: of more, the last ones are missing, and their chunks are sent again.
const KEPT_MAX: usize = 1 << 20;

#[derive(Default)]
pub struct Receipts(Mutex<HashMap<ChunkId, Box<[u8]>>>);

impl Receipts {
    fn kept(&self) -> MutexGuard<'_, HashMap<ChunkId, Box<[u8]>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Keeps those for the first chunks that were `sent`, which it takes from there.
    pub fn keep(&self, sent: &mut Vec<ChunkId>, done: &Done) {
        let mut kept = self.kept();
        // Gateways of the version before do not say it.
        let bytes = if done.receipt_bytes == 0 { 16 } else { done.receipt_bytes as usize };
        let receipts = done.receipts.chunks_exact(bytes);
        for (id, receipt) in sent.drain(..receipts.len().min(sent.len())).zip(receipts) {
            if kept.len() < KEPT_MAX {
                kept.insert(id, receipt.into());
            }
        }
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
        for id in committed {
            kept.remove(id);
        }
        if kept.is_empty() {
            kept.shrink_to_fit();
        }
    }
}
