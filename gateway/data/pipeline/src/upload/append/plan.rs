//! Chooses the chunks that an append stores again.
//!
//! Released sync clients take an unchanged file for an edit unless they can follow its cuts. They can if the file is cut as
//! they would cut it, or if it is larger than the smallest chunk and has a *short* chunk, one below that size, before its last.
//! So an object is cut their way until its last chunk is short. That chunk stays as the *anchor*, and the short chunks that
//! follow it form a *run*, which is merged in steps.

use holdfast_core::{chunker::ChunkerProfile, limits::APPENDED_RUN_CHUNKS_MAX};

/// The fewest chunks of a full run that are merged. More follow while they are no larger than those together, so a byte is
/// rewritten a logarithmic number of times.
const MERGED_MIN: usize = 8;

/// The last segment is registered again by every append, so it is closed early: after the first number of chunks if no run
/// would be cut short by that, and after the second in any case.
const OPEN_CHUNKS: usize = 32;
const OPEN_CHUNKS_MAX: usize = 96;

fn is_short(bytes: u64) -> bool {
    bytes < ChunkerProfile::V1.min() as u64
}

/// Whether an object of this size must be a single chunk.
pub fn is_one_chunk(bytes: u64) -> bool {
    bytes <= ChunkerProfile::V1.min() as u64
}

pub struct Plan {
    /// The chunks of the last segment that stay.
    pub kept: usize,
    /// The bytes of the others.
    pub rewritten_bytes: u64,
    has_run: bool,
}

impl Plan {
    /// The plan for adding `added` bytes to a last segment whose chunks have these `lengths`.
    pub fn new(lengths: &[u64], added: u64) -> Self {
        let Some(anchor) = lengths.iter().position(|length| is_short(*length)) else {
            let rewritten_bytes = lengths.last().copied().unwrap_or_default();
            return Self { kept: lengths.len().saturating_sub(1), rewritten_bytes, has_run: false };
        };
        let run = || lengths[anchor + 1..].iter().rev().copied().take_while(|length| is_short(*length));
        let fills_chunk = !is_short(run().sum::<u64>() + added);
        let is_full = run().count() >= APPENDED_RUN_CHUNKS_MAX;
        let (mut count, mut bytes) = (0, 0);
        for length in run() {
            let is_merged = fills_chunk || is_full && (count < MERGED_MIN || length <= bytes + added);
            // Only another writer leaves a run that is as long as a chunk.
            if !is_merged || !is_short(bytes) {
                break;
            }
            (count, bytes) = (count + 1, bytes + length);
        }
        Self { kept: lengths.len() - count, rewritten_bytes: bytes, has_run: run().count() > 0 }
    }

    /// Whether so many new chunks join the kept ones in one segment.
    pub fn continues_segment(&self, new_chunks: usize) -> bool {
        (self.kept < OPEN_CHUNKS || self.has_run) && self.kept + new_chunks <= OPEN_CHUNKS_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::limits::device_chunks_max;
    use rand::{Rng, RngExt, SeedableRng, rngs::StdRng};

    fn cut(mut bytes: &[u8]) -> Vec<u64> {
        let mut lengths = Vec::new();
        while let Some(length) = ChunkerProfile::V1.cut(bytes, true).filter(|length| *length > 0) {
            lengths.push(length as u64);
            bytes = &bytes[length..];
        }
        lengths
    }

    /// The chunk lengths of each segment after `added` bytes, which are the end of `data`. Returns the bytes that are stored.
    fn append(segments: &mut Vec<Vec<u64>>, data: &[u8], added: usize) -> usize {
        let Some(mut last) = segments.pop().filter(|_| !is_one_chunk(data.len() as u64)) else {
            *segments = vec![cut(data)];
            return data.len();
        };
        let plan = Plan::new(&last, added as u64);
        let stored = added + plan.rewritten_bytes as usize;
        let new = cut(&data[data.len() - stored..]);
        last.truncate(plan.kept);
        match plan.continues_segment(new.len()) {
            true => segments.push([last, new].concat()),
            false => segments.extend([last, new].into_iter().filter(|chunks| !chunks.is_empty())),
        }
        stored
    }

    #[test]
    fn appends_leave_few_chunks_that_released_clients_can_follow() {
        for seed in 0..12 {
            let mut random = StdRng::seed_from_u64(seed);
            let mut data = vec![0; 16 << 20];
            random.fill_bytes(&mut data);
            let largest = [300, 8 << 10, 200 << 10, 3 << 20][seed as usize % 4];
            let mut size = [0, 100 << 10, 900 << 10][seed as usize % 3];
            let mut segments = Vec::from_iter((size > 0).then(|| cut(&data[..size])));
            for _ in 0..3000 {
                let most = if random.random_bool(0.9) { largest } else { 5000 };
                let added = random.random_range(1..=most);
                size += added;
                let Some(data) = data.get(..size) else { break };
                append(&mut segments, data, added);
                let lengths = segments.concat();
                assert_eq!(lengths.iter().sum::<u64>(), size as u64, "seed {seed}");
                let has_anchor = lengths.iter().rev().skip(1).any(|length| is_short(*length));
                assert!(
                    has_anchor && !is_one_chunk(size as u64) || lengths == cut(data),
                    "seed {seed}: {lengths:?}"
                );
                assert!(lengths.len() as u64 <= device_chunks_max(size as u64), "seed {seed}: {lengths:?}");
            }
        }
    }

    #[test]
    fn small_appends_are_stored_a_few_times_and_fill_segments() {
        let mut data = vec![0; 24 << 20];
        StdRng::seed_from_u64(1).fill_bytes(&mut data);
        for (added, count, times) in [(4096, 6000, 3), (100, 50_000, 7)] {
            let start = 128 << 10;
            let mut segments = vec![vec![start as u64 - 1]];
            let sizes = (1..=count).map(|number| start - 1 + number * added);
            let stored: usize = sizes.map(|size| append(&mut segments, &data[..size], added)).sum();
            assert!(stored <= times * count * added, "{added}: {stored} bytes");
            assert!(segments.len() <= count * added / (3 << 20) + 1, "{added}: {} segments", segments.len());
        }
    }
}
