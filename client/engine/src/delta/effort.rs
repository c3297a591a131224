//! Limits what is spent on a file that was rewritten, where deltas save nothing.

/// The bytes whose signatures are requested together: while deltas pay, and when they are tried again after they did not.
const BATCH_BYTES: u64 = 8 << 20;
const PROBE_BYTES: u64 = 1 << 20;

/// Deltas pay if they save this fraction. Signatures cost less than a hundredth.
const SAVED_ONE_IN: u64 = 16;

#[derive(Default)]
pub(super) struct Effort {
    /// The length of the last pause in bytes, which doubles with each failure, and how much of it is left.
    pause: u64,
    left: u64,
    tried: u64,
    saved: u64,
}

impl Effort {
    /// Judges the last batch. Returns the bytes of the next one, or `None` during a pause.
    pub fn next_batch(&mut self) -> Option<u64> {
        if self.tried > 0 {
            let has_paid = self.saved >= self.tried / SAVED_ONE_IN;
            self.pause = if has_paid { 0 } else { self.pause.saturating_mul(2).max(PROBE_BYTES) };
            (self.left, self.tried, self.saved) = (self.pause, 0, 0);
        }
        (self.left == 0).then_some(if self.pause == 0 { BATCH_BYTES } else { PROBE_BYTES })
    }

    /// Counts a chunk of a batch.
    pub fn count(&mut self, bytes: u64, saved: u64) {
        self.tried += bytes;
        self.saved += saved;
    }

    /// Counts a chunk that travels whole during a pause.
    pub fn skip(&mut self, bytes: u64) {
        self.left = self.left.saturating_sub(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The bytes of a file that are compared, if deltas pay from an offset on.
    fn compared(size: u64, pays_from: u64) -> u64 {
        let (mut effort, mut offset, mut compared) = (Effort::default(), 0, 0);
        while offset < size {
            let batch = effort.next_batch();
            match batch {
                Some(bytes) => effort.count(bytes, if offset >= pays_from { bytes } else { 0 }),
                None => effort.skip(PROBE_BYTES),
            }
            offset += batch.unwrap_or(PROBE_BYTES);
            compared += batch.unwrap_or_default();
        }
        compared
    }

    #[test]
    fn a_rewritten_file_is_hardly_compared_and_a_rewritten_start_does_not_end_the_deltas() {
        assert!(compared(1 << 30, u64::MAX) < 20 << 20);
        assert!(compared(1 << 30, 100 << 20) > 800 << 20);
    }
}
