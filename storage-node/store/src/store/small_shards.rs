//! Keeps small shards out of an index that is on another disk. Several devices may share that disk, and its loss must not
//! take a shard from each of them.

use super::{Place, PutShard, ShardError, ShardStore, WriteClass};
use crate::{disk::Disk, record::block_sums};
use holdfast_core::{ids::Epoch, kv::Store};

/// The index has this note while it holds no shard's bytes.
const NO_SMALL_SHARDS: &str = "no-small-shards";

/// Index records that are read at a time. Their small shards share a sync.
const PAGE: usize = 4096;

impl<D: Disk, S: Store> ShardStore<D, S> {
    /// Writes small shards to segments from now on, and moves those that are in the index.
    ///
    /// # Errors
    /// If the disk is full or fails. Every shard is still in one of the two places then.
    pub fn keep_small_shards_in_segments(&mut self) -> Result<(), ShardError> {
        self.small_in_index = false;
        if self.note(NO_SMALL_SHARDS)?.is_some() {
            return Ok(());
        }
        let mut after = None;
        loop {
            let page = self.scan_shards(after, PAGE, |id, located| (id, located))?;
            let Some((last, _)) = page.last() else { break };
            after = Some(*last);
            let mut puts = Vec::new();
            for (id, located) in page {
                let Place::Small(payload) = located.place else { continue };
                // A damaged shard stays for the scrub to report. A copy would give it valid checksums.
                if block_sums(&payload) == located.blocks {
                    let epoch = self.allocator().epochs.get(&id.pack.pg()).copied().unwrap_or(Epoch(0));
                    let (class, now_ms) = (WriteClass::Maintenance, located.written_ms);
                    puts.push(PutShard { id, epoch, class, now_ms, payload: payload.into() });
                }
            }
            self.put(&puts)?.into_iter().collect::<Result<(), _>>()?;
        }
        self.set_note(NO_SMALL_SHARDS, Some(Vec::new()))
    }

    /// Lets the index hold small shards, which is the default.
    ///
    /// # Errors
    /// If the index fails.
    pub fn keep_small_shards_in_index(&mut self) -> Result<(), ShardError> {
        if self.note(NO_SMALL_SHARDS)?.is_some() {
            self.set_note(NO_SMALL_SHARDS, None)?;
        }
        self.small_in_index = true;
        Ok(())
    }
}
