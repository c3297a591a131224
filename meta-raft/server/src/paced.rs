//! A view for long scans, which leaves most of a core and of the disk to requests.

use crossbeam_channel::{Receiver, RecvTimeoutError};
use holdfast_core::kv::{KvError, View, Visit};
use std::{convert::Infallible, ops::ControlFlow, time::Instant};

/// Records between two pauses: about ten milliseconds of work.
const STEP: usize = 10_000;

/// Scans in steps, and pauses after each for as long as it took. No iterator is held during a pause.
pub struct Paced<V> {
    /// A snapshot, because the steps must see one state.
    pub view: V,
    /// Scans fail once the sender is dropped.
    pub stop: Receiver<Infallible>,
}

impl<V: View> View for Paced<V> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, KvError> {
        self.view.get(key)
    }

    fn scan(&self, start: &[u8], end: &[u8], visit: Visit<'_>) -> Result<(), KvError> {
        let mut start = start.to_vec();
        loop {
            let (began, mut left, mut next) = (Instant::now(), STEP, None);
            self.view.scan(&start, end, &mut |key, value| {
                if left == 0 {
                    next = Some(key.to_vec());
                    return ControlFlow::Break(());
                }
                left -= 1;
                visit(key, value)
            })?;
            let Some(next) = next else { return Ok(()) };
            start = next;
            if self.stop.recv_timeout(began.elapsed()) == Err(RecvTimeoutError::Disconnected) {
                return Err(KvError::Storage("the scan was stopped".to_owned()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::kv::{Batch, Durability, MemStore, Store, scan_prefix};

    #[test]
    fn a_paced_scan_shows_each_record_once_until_it_is_stopped() {
        let (store, mut batch) = (MemStore::default(), Batch::default());
        (0..2 * STEP as u32 + 1).for_each(|number| batch.put(number.to_be_bytes().to_vec(), Vec::new()));
        store.write(&batch, Durability::Buffered).expect("memory writes");
        let (running, stop) = crossbeam_channel::bounded(0);
        let paced = Paced { view: &store, stop };
        for limit in [usize::MAX, STEP + 1] {
            assert_eq!(scan_prefix(&paced, &[0], limit), scan_prefix(&store, &[0], limit));
        }
        drop(running);
        assert!(scan_prefix(&paced, &[0], usize::MAX).is_err());
    }
}
