//! Chunks of a device that have arrived and are not durable yet.
//!
//! A device whose line broke, or that was started again, asks at once what it has to send: sooner than the gateway has written
//! what came last, or has even seen that the upload is over. That question waits for them.

use holdfast_core::ids::ChunkId;
use std::collections::{HashMap, hash_map::Entry};
use tokio::sync::watch;

/// Those of one device, each with how often it has arrived.
#[derive(Clone, Default)]
pub(super) struct Arriving(watch::Sender<HashMap<ChunkId, usize>>);

impl Arriving {
    /// Begins a batch.
    pub fn batch(&self) -> Unwritten {
        Unwritten { of: self.clone(), ids: Vec::new() }
    }

    /// Waits until each of `ids` that has arrived is written, or has failed to be.
    pub async fn written(&self, ids: &[ChunkId]) {
        let is_over = |all: &HashMap<ChunkId, usize>| !ids.iter().any(|id| all.contains_key(id));
        let _sender_is_here = self.0.subscribe().wait_for(is_over).await.map(drop);
    }
}

/// The chunks of one batch, which are waited for until this is dropped.
pub(super) struct Unwritten {
    of: Arriving,
    ids: Vec<ChunkId>,
}

impl Unwritten {
    pub fn add(&mut self, id: ChunkId) {
        self.ids.push(id);
        self.of.0.send_if_modified(|all| {
            *all.entry(id).or_default() += 1;
            // Nobody waits for there to be more.
            false
        });
    }
}

impl Drop for Unwritten {
    fn drop(&mut self) {
        self.of.0.send_if_modified(|all| {
            for id in &self.ids {
                if let Entry::Occupied(mut count) = all.entry(*id) {
                    *count.get_mut() -= 1;
                    if *count.get() == 0 {
                        count.remove();
                    }
                }
            }
            // Most devices are idle most of the time.
            if all.is_empty() {
                all.shrink_to_fit();
            }
            !self.ids.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn a_chunk_is_waited_for_as_long_as_any_batch_has_it_and_no_other_is() {
        let (arriving, twice, other) = (Arriving::default(), ChunkId([1; 32]), ChunkId([2; 32]));
        let (mut first, mut second) = (arriving.batch(), arriving.batch());
        first.add(twice);
        second.add(twice);
        assert!(arriving.written(&[other]).now_or_never().is_some());
        let both = [other, twice];
        let mut written = Box::pin(arriving.written(&both));
        drop(first);
        assert!(written.as_mut().now_or_never().is_none());
        drop(second);
        assert!(written.now_or_never().is_some());
    }
}
