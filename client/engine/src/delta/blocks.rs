//! Finds the blocks of a chunk, given as a librsync signature, in older bytes.
//!
//! A signature has a header of three big-endian 32-bit numbers: a magic number, the block size and the length of the strong
//! hashes. For each block, a rolling checksum of 4 bytes and a strong hash follow.

use fast_rsync::{Signature, SignatureOptions};
use std::{collections::BTreeMap, ops::Range};

const HEADER_BYTES: usize = 12;
const CHECKSUM_BYTES: usize = 4;
const MD4_BYTES: u32 = 16;

/// librsync adds this to each byte.
const BYTE_OFFSET: u32 = 31;

/// The search ends after this many checksums that match without their strong hash. Each costs a hash of a whole block.
const FALSE_MATCHES_MAX: usize = 1024;

/// The rolling checksum of a window of bytes.
struct Checksum(u32, u32);

impl Checksum {
    fn of(window: &[u8]) -> Self {
        window.iter().fold(Self(0, 0), |Self(sum, weighted), byte| {
            let sum = sum.wrapping_add(u32::from(*byte) + BYTE_OFFSET);
            Self(sum, weighted.wrapping_add(sum))
        })
    }

    fn roll(&mut self, length: u32, leaving: u8, entering: u8) {
        self.0 = self.0.wrapping_add(entering.into()).wrapping_sub(leaving.into());
        self.1 =
            self.1.wrapping_add(self.0).wrapping_sub(length.wrapping_mul(u32::from(leaving) + BYTE_OFFSET));
    }

    fn value(&self) -> u32 {
        self.1 << 16 | self.0 & 0xffff
    }
}

/// A position in the table that rules out most checksums.
fn slot(checksum: u32) -> usize {
    (checksum.wrapping_mul(0x9e37_79b1) >> 16) as usize
}

/// A chunk of `length` bytes with the blocks that `old` has filled in, and the ranges that are still missing. `None` if the
/// signature does not describe such a chunk. The caller must verify the completed chunk.
pub fn fill(signature: &[u8], length: usize, old: &[u8]) -> Option<(Vec<u8>, Vec<Range<usize>>)> {
    let (header, entries) = signature.split_first_chunk::<HEADER_BYTES>()?;
    let number = |at: usize| u32::from_be_bytes(std::array::from_fn(|index| header[at + index]));
    let options = SignatureOptions { block_size: number(4), crypto_hash_size: number(8) };
    let (block, entry_bytes) =
        (options.block_size as usize, CHECKSUM_BYTES + options.crypto_hash_size.min(MD4_BYTES) as usize);
    if block == 0
        || options.crypto_hash_size > MD4_BYTES
        || entries.len() != length.div_ceil(block) * entry_bytes
    {
        return None;
    }
    let entry_of =
        |bytes: &[u8]| Signature::calculate(bytes, options).into_serialized().split_off(HEADER_BYTES);
    let (mut blocks, mut is_possible) = (BTreeMap::<&[u8], Vec<usize>>::new(), vec![false; 1 << 16]);
    for (index, entry) in entries.chunks(entry_bytes).take(length / block).enumerate() {
        blocks.entry(entry).or_default().push(index);
        is_possible[slot(u32::from_be_bytes(*entry.first_chunk()?))] = true;
    }
    let (mut data, mut is_found) = (vec![0; length], vec![false; length.div_ceil(block)]);
    let (mut at, mut checksum, mut false_matches) = (0, None, 0);
    while let Some(window) = old.get(at..at + block).filter(|_| false_matches < FALSE_MATCHES_MAX) {
        let sum = checksum.get_or_insert_with(|| Checksum::of(window));
        let prefix = sum.value().to_be_bytes();
        let is_known =
            || blocks.range(&prefix[..]..).next().is_some_and(|(entry, _)| entry.starts_with(&prefix));
        if is_possible[slot(sum.value())] && is_known() {
            if let Some(indexes) = blocks.get_mut(entry_of(window).as_slice()) {
                for index in std::mem::take(indexes) {
                    data[index * block..][..block].copy_from_slice(window);
                    is_found[index] = true;
                }
                (at, checksum) = (at + block, None);
                continue;
            }
            false_matches += 1;
        }
        let Some(entering) = old.get(at + block) else { break };
        sum.roll(options.block_size, window[0], *entering);
        at += 1;
    }
    // A short last block is looked for only at the end.
    let (whole, rest) = (length / block, length % block);
    if let Some(tail) = old.len().checked_sub(rest).map(|start| &old[start..]).filter(|_| rest > 0)
        && entry_of(tail) == entries[whole * entry_bytes..]
    {
        data[whole * block..].copy_from_slice(tail);
        is_found[whole] = true;
    }
    let mut missing = Vec::<Range<usize>>::new();
    for index in (0..is_found.len()).filter(|index| !is_found[*index]) {
        let (start, end) = (index * block, length.min((index + 1) * block));
        match missing.last_mut() {
            Some(last) if last.end == start => last.end = end,
            Some(_) | None => missing.push(start..end),
        }
    }
    Some((data, missing))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{collection::vec, prelude::*};

    const BLOCK: usize = 16;

    fn signature(data: &[u8]) -> Vec<u8> {
        Signature::calculate(data, SignatureOptions { block_size: BLOCK as u32, crypto_hash_size: 8 })
            .into_serialized()
    }

    proptest! {
        #[test]
        fn only_the_blocks_around_an_edit_are_missing(
            old in vec(any::<u8>(), 0..600),
            inserted in vec(any::<u8>(), 0..40),
            (at, removed) in (0usize..600, 0usize..40),
        ) {
            let at = at.min(old.len());
            let new = [&old[..at], &inserted, &old[old.len().min(at + removed)..]].concat();
            let (mut data, missing) = fill(&signature(&new), new.len(), &old).expect("the signature is valid");
            prop_assert!(missing.iter().map(Range::len).sum::<usize>() <= inserted.len() + 3 * BLOCK);
            for range in missing {
                data[range.clone()].copy_from_slice(&new[range]);
            }
            prop_assert_eq!(data, new);
        }

        #[test]
        fn a_damaged_signature_gives_nothing_or_ranges_within_the_chunk(
            data in vec(0u8..3, 1..200),
            damage in vec((0usize..40, any::<u8>()), 1..4),
        ) {
            let mut signature = signature(&data);
            for (at, byte) in damage {
                let at = at % signature.len();
                signature[at] = byte;
            }
            if let Some((filled, missing)) = fill(&signature, data.len(), &data) {
                prop_assert!(filled.len() == data.len() && missing.iter().all(|range| range.end <= data.len()));
            }
        }
    }
}
