//! Content-defined chunking: FastCDC (Xia et al., "The Design of Fast Content-Defined Chunking for Data
//! Deduplication Based Storage Systems", IEEE TPDS 2020) with a fixed, recorded profile.
//!
//! The same bytes must be cut the same way for ever, or deduplication silently ends. A profile is therefore named by a
//! number that every bucket records, golden cut points are kept in the tests, and the crate is pinned exactly.
//!
//! The search uses the crate's tables in loops without bounds checks. Tests compare it with the crate's own search.

use crate::limits::CHUNK_BYTES_MAX;
use fastcdc::v2020::{MASKS, get_gear_with_seed};
use serde::{Deserialize, Serialize};
use std::str::FromStr;
use thiserror::Error;

/// Sizes between which chunks are cut, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkerProfile {
    min: u32,
    average: u32,
    max: u32,
}

impl ChunkerProfile {
    /// Profile 1, the default. An average of 256 KiB keeps a terabyte's metadata under 500 MB; a minimum of half of it
    /// lets the chunker skip that much of every chunk.
    pub const V1: Self = Self { min: 128 << 10, average: 256 << 10, max: 1 << 20 };

    /// The profile for buckets of large objects. Chunks average 1.7 MiB, five times those of [`Self::V1`]. Any two of
    /// them fit into one pack, also when they are encrypted, so packs are about 85 % full.
    ///
    /// Sync clients always cut with [`Self::V1`]. Gateways cut with a [`BodyChunker`].
    pub const LARGE: Self = Self { min: 1280 << 10, average: 1408 << 10, max: (2 << 20) - (4 << 10) };

    /// The name that users see as a bucket's chunk size.
    pub fn name(&self) -> &'static str {
        if *self == Self::LARGE { "large" } else { "standard" }
    }

    /// No chunk is smaller, but for the last.
    pub fn min(&self) -> usize {
        self.min as usize
    }

    /// No chunk is larger.
    pub fn max(&self) -> usize {
        self.max as usize
    }

    /// Cuts the first chunk off `bytes`: its length, or `None` where more input could move the cut.
    ///
    /// `last` says that nothing follows `bytes`; then an answer is always given (0 for no bytes).
    pub fn cut(&self, bytes: &[u8], last: bool) -> Option<usize> {
        if bytes.len() < self.max() && !last {
            return None;
        }
        let window = &bytes[..bytes.len().min(self.max())];
        // Normalization level 1: a stricter mask before the average size, and a looser one after it.
        let bits = self.average.ilog2() as usize;
        let (min, average) = (self.min().min(window.len()), (self.average as usize).min(window.len()));
        let mut hash = 0;
        let early = find_boundary(&window[min..average], MASKS[bits + 1], &mut hash).map(|at| min + at);
        let late = || find_boundary(&window[average..], MASKS[bits - 1], &mut hash).map(|at| average + at);
        Some(early.or_else(late).unwrap_or(window.len()))
    }

    /// Like [`Self::cut`], but also searches fewer bytes than the largest chunk has. Less is left over, and a search
    /// that fails is repeated with the next call, so call it after large reads only.
    pub fn cut_early(&self, bytes: &[u8], last: bool) -> Option<usize> {
        self.cut(bytes, true).filter(|len| last || *len < bytes.len() || *len == self.max())
    }
}

/// A name that no profile has.
#[derive(Debug, Error, Clone, PartialEq, Eq)]
#[error("{0:?} is not a chunk size: use \"standard\" or \"large\"")]
pub struct UnknownChunkSize(String);

impl FromStr for ChunkerProfile {
    type Err = UnknownChunkSize;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let found = [Self::V1, Self::LARGE].into_iter().find(|profile| profile.name() == name);
        found.ok_or_else(|| UnknownChunkSize(name.to_owned()))
    }
}

/// Cuts one uploaded body from its start, in a way that released sync clients can follow.
///
/// A client names a file by its [`ChunkerProfile::V1`] chunks. It keeps the server's chunk lengths only if they look like
/// those of a multipart upload: a chunk that is not 1 MiB long ends at a multiple of 1 MiB. Without the lengths, it can
/// take an unchanged file for an edit. So with [`ChunkerProfile::LARGE`] the first chunk is exactly [`CHUNK_BYTES_MAX`]
/// long, and a body that is no longer than that is cut with `V1`.
#[derive(Debug, Clone)]
pub struct BodyChunker {
    profile: ChunkerProfile,
    needs_fixed_cut: bool,
}

impl BodyChunker {
    pub fn new(profile: ChunkerProfile) -> Self {
        Self { profile, needs_fixed_cut: profile == ChunkerProfile::LARGE }
    }

    /// The length of the next chunk, as [`ChunkerProfile::cut_early`]. `bytes` start at the previous cut.
    pub fn cut(&mut self, bytes: &[u8], last: bool) -> Option<usize> {
        if self.needs_fixed_cut {
            if bytes.len() > CHUNK_BYTES_MAX {
                self.needs_fixed_cut = false;
                return Some(CHUNK_BYTES_MAX);
            }
            if !last {
                return None;
            }
            *self = Self::new(ChunkerProfile::V1);
        }
        self.profile.cut_early(bytes, last)
    }
}

/// Stripes of a block, which are hashed side by side. One hash alone leaves the processor waiting for each step.
const STRIPES: usize = 4;

/// Pairs of bytes in a stripe. Longer stripes need fewer warm-ups, and waste more in the block that has the boundary.
const STRIPE_PAIRS: usize = 512;

/// The hash has 64 bits and shifts by one for each byte, so it depends only on the last 32 pairs.
const WARM_UP_PAIRS: usize = 32;

type Block = [[[u8; 2]; STRIPE_PAIRS]; STRIPES];
type Table = [u64; 256];

/// The first position in `bytes` where the gear hash matches `mask`. Without one, `state` becomes the hash at the end.
fn find_boundary(bytes: &[u8], mask: u64, state: &mut u64) -> Option<usize> {
    let (gear, shifted_gear) = get_gear_with_seed(0);
    let gear: &Table = gear.first_chunk().expect("an entry for each byte");
    let shifted_gear: &Table = shifted_gear.first_chunk().expect("an entry for each byte");
    let mut skipped = 0;
    for block in bytes.as_chunks::<2>().0.as_chunks::<STRIPE_PAIRS>().0.as_chunks::<STRIPES>().0 {
        let Some(hash) = skip_block(block, gear, shifted_gear, mask, *state) else { break };
        *state = hash;
        skipped += size_of::<Block>();
    }
    search(&bytes[skipped..], gear, shifted_gear, mask, state).map(|at| skipped + at)
}

/// The hash at the end of `block`, or `None` if the block has a boundary.
fn skip_block(block: &Block, gear: &Table, shifted_gear: &Table, mask: u64, state: u64) -> Option<u64> {
    let mut hashes = [state; STRIPES];
    for (hash, before) in hashes[1..].iter_mut().zip(block) {
        for [first, second] in &before[STRIPE_PAIRS - WARM_UP_PAIRS..] {
            let pair = shifted_gear[usize::from(*first)].wrapping_add(gear[usize::from(*second)]);
            *hash = (*hash << 2).wrapping_add(pair);
        }
    }
    for at in 0..STRIPE_PAIRS {
        for (hash, stripe) in hashes.iter_mut().zip(block) {
            let [first, second] = &stripe[at];
            *hash = (*hash << 2).wrapping_add(shifted_gear[usize::from(*first)]);
            if *hash & (mask << 1) == 0 {
                return None;
            }
            *hash = hash.wrapping_add(gear[usize::from(*second)]);
            if *hash & mask == 0 {
                return None;
            }
        }
    }
    Some(hashes[STRIPES - 1])
}

/// [`find_boundary`] with a single hash, which takes two bytes at a time.
fn search(bytes: &[u8], gear: &Table, shifted_gear: &Table, mask: u64, state: &mut u64) -> Option<usize> {
    let mut hash = *state;
    for (pair, [first, second]) in bytes.as_chunks().0.iter().enumerate() {
        hash = (hash << 2).wrapping_add(shifted_gear[usize::from(*first)]);
        if hash & (mask << 1) == 0 {
            return Some(2 * pair);
        }
        hash = hash.wrapping_add(gear[usize::from(*second)]);
        if hash & mask == 0 {
            return Some(2 * pair + 1);
        }
    }
    *state = hash;
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::PACK_BYTES;
    use fastcdc::v2020::{FastCDC, Normalization};
    use proptest::prelude::*;

    /// xorshift64*: bytes that every version of this test agrees on.
    fn noise(seed: u64, len: usize) -> Vec<u8> {
        let mut state = seed;
        let mut bytes = Vec::with_capacity(len + 8);
        while bytes.len() < len {
            state ^= state >> 12;
            state ^= state << 25;
            state ^= state >> 27;
            bytes.extend_from_slice(&state.wrapping_mul(0x2545_f491_4f6c_dd1d).to_le_bytes());
        }
        bytes.truncate(len);
        bytes
    }

    fn cuts(bytes: &[u8]) -> Vec<usize> {
        let mut cuts = Vec::new();
        let mut at = 0;
        while at < bytes.len() {
            at += ChunkerProfile::V1.cut(&bytes[at..], true).expect("the last bytes are always cut");
            cuts.push(at);
        }
        cuts
    }

    #[test]
    fn golden_cut_points_never_move() {
        assert_eq!(cuts(&noise(1, 3 << 20)), GOLDEN_NOISE);
        assert_eq!(cuts(&vec![0; 3 << 20]), [1 << 20, 2 << 20, 3 << 20]);
        assert_eq!(cuts(&noise(2, 100_000)), [100_000]);
        assert!(cuts(&[]).is_empty());
    }

    #[test]
    fn cuts_match_the_reference_implementation() {
        // With a small profile, every length and both masks occur often.
        let small = ChunkerProfile { min: 128, average: 256, max: 1024 };
        for (profile, step) in [(small, 1), (ChunkerProfile::V1, 33_333), (ChunkerProfile::LARGE, 66_667)] {
            let bytes = noise(4, 24 * profile.max());
            for (len, start) in (0..profile.max() + 2 * step).step_by(step).zip((0..).step_by(20 * step)) {
                let window = &bytes[start..start + len];
                let (min, average, max) = (profile.min(), profile.average as usize, profile.max());
                let reference = FastCDC::with_level(window, min, average, max, Normalization::Level1);
                assert_eq!(
                    profile.cut(window, true),
                    Some(reference.cut(0, len).1),
                    "{len} bytes at {start}"
                );
            }
        }
    }

    #[test]
    fn a_block_is_skipped_exactly_when_it_has_no_boundary() {
        let (gear, shifted_gear) = get_gear_with_seed(0);
        let gear: &Table = gear.first_chunk().expect("a table");
        let shifted_gear: &Table = shifted_gear.first_chunk().expect("a table");
        // With this mask, about every third block has no boundary.
        let (bytes, mask, mut skipped) = (noise(6, 4 << 20), MASKS[12], 0);
        for (state, block) in (1..).zip(bytes.as_chunks::<{ size_of::<Block>() }>().0) {
            let mut hash = state;
            let expected = search(block, gear, shifted_gear, mask, &mut hash).is_none().then_some(hash);
            let stripes = block.as_chunks::<2>().0.as_chunks::<STRIPE_PAIRS>().0;
            let block = stripes.first_chunk().expect("a whole block");
            assert_eq!(skip_block(block, gear, shifted_gear, mask, state), expected);
            skipped += usize::from(expected.is_some());
        }
        assert!((100..900).contains(&skipped), "{skipped} blocks");
    }

    const GOLDEN_NOISE: [usize; 7] =
        [362_950, 1_343_600, 1_633_102, 1_995_824, 2_512_415, 2_683_955, 3_145_728];

    /// The cuts of a body that arrives in pieces of `step` bytes.
    fn body_cuts(profile: ChunkerProfile, bytes: &[u8], step: usize) -> Vec<usize> {
        let (mut chunker, mut cuts) = (BodyChunker::new(profile), Vec::new());
        let (mut start, mut end) = (0, 0);
        while start < bytes.len() {
            match chunker.cut(&bytes[start..end], end == bytes.len()) {
                Some(len) => {
                    start += len;
                    cuts.push(start);
                }
                None => end = (end + step).min(bytes.len()),
            }
        }
        cuts
    }

    const GOLDEN_LARGE: [usize; 8] =
        [2_097_152, 4_061_149, 5_378_029, 7_173_488, 8_865_588, 10_513_605, 12_462_170, 12_582_912];

    #[test]
    fn golden_cut_points_of_the_large_profile_never_move() {
        let bytes = noise(1, 12 << 20);
        for step in [100_000, 1 << 20, 12 << 20] {
            assert_eq!(body_cuts(ChunkerProfile::LARGE, &bytes, step), GOLDEN_LARGE);
        }
        let zeros = body_cuts(ChunkerProfile::LARGE, &vec![0; 5 << 20], 1 << 20);
        assert_eq!(zeros, [2 << 20, (4 << 20) - 4096, 5 << 20]);
    }

    #[test]
    fn a_short_body_is_cut_with_the_standard_profile() {
        for len in [1, 900_000, CHUNK_BYTES_MAX] {
            let bytes = noise(1, len);
            assert_eq!(body_cuts(ChunkerProfile::LARGE, &bytes, 300_000), cuts(&bytes));
        }
        let longer = body_cuts(ChunkerProfile::LARGE, &noise(1, CHUNK_BYTES_MAX + 1), 1 << 20);
        assert_eq!(longer, [CHUNK_BYTES_MAX, CHUNK_BYTES_MAX + 1]);
    }

    #[test]
    fn the_large_profile_cuts_a_fifth_of_the_chunks_and_fills_packs() {
        let bytes = noise(5, 128 << 20);
        let [standard, large] =
            [ChunkerProfile::V1, ChunkerProfile::LARGE].map(|profile| body_cuts(profile, &bytes, 2 << 20));
        assert_eq!(standard, cuts(&bytes));
        let ratio = standard.len() as f64 / large.len() as f64;
        assert!((4.7..5.6).contains(&ratio), "{} and {} chunks", standard.len(), large.len());
        let (mut packs, mut filled, mut start) = (1, 0, 0);
        for end in large {
            // With more than encryption adds.
            let stored = end - start + 1024;
            if filled + stored > PACK_BYTES {
                (packs, filled) = (packs + 1, 0);
            }
            (filled, start) = (filled + stored, end);
        }
        assert!(bytes.len() / packs > PACK_BYTES / 5 * 4, "{packs} packs");
    }

    #[test]
    fn large_chunks_are_found_again_after_an_insertion() {
        let before = noise(3, 32 << 20);
        let after = [&[42], before.as_slice()].concat();
        let [old, new] = [&before, &after].map(|bytes| body_cuts(ChunkerProfile::LARGE, bytes, 2 << 20));
        let moved = new.iter().filter(|cut| !old.contains(&(**cut - 1))).count();
        assert!(moved <= 4, "{moved} cuts moved");
    }

    #[test]
    fn profiles_are_chosen_by_name() {
        assert_eq!(
            ["standard", "large"].map(str::parse),
            [Ok(ChunkerProfile::V1), Ok(ChunkerProfile::LARGE)]
        );
        let error = "huge".parse::<ChunkerProfile>().expect_err("no such profile");
        assert_eq!(error.to_string(), r#""huge" is not a chunk size: use "standard" or "large""#);
    }

    #[test]
    fn an_insertion_moves_only_the_cuts_near_it() {
        let before = noise(3, 8 << 20);
        let mut after = vec![42];
        after.extend_from_slice(&before);
        let old: std::collections::BTreeSet<_> = cuts(&before).into_iter().collect();
        let moved = cuts(&after).into_iter().filter(|cut| !old.contains(&(cut - 1))).count();
        assert!(moved <= 2, "{moved} cuts moved");
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]
        #[test]
        fn cuts_do_not_depend_on_how_the_bytes_arrive(seed in 1u64.., step in 1usize..2_000_000, early: bool) {
            let cut = if early { ChunkerProfile::cut_early } else { ChunkerProfile::cut };
            let step = if early { step / 8 + 10_000 } else { step };
            let bytes = noise(seed, 3 << 20);
            let whole = cuts(&bytes);
            let mut streamed = Vec::new();
            let (mut start, mut end) = (0, 0);
            while start < bytes.len() {
                match cut(&ChunkerProfile::V1, &bytes[start..end], end == bytes.len()) {
                    Some(len) if len > 0 => { start += len; streamed.push(start); }
                    _ => end = (end + step).min(bytes.len()),
                }
            }
            prop_assert_eq!(whole, streamed);
        }
    }
}
