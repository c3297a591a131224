//! The names that clients give to the chunks of an upload: a number, a byte offset, or a range `START-END`.

use std::fmt;

const DIGITS_MAX: usize = 32;

/// Leaves a byte of a `u64` for the number of digits.
const VALUE_END: u64 = 1 << 56;

/// A name in 16 bytes. Each half has a number's value, and its number of digits in the lowest byte. The second half is
/// zero unless the name is a range. Names sort by value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ChunkName(u64, u64);

fn pack(digits: &str) -> Option<u64> {
    let is_plain = digits.len() <= DIGITS_MAX && digits.bytes().all(|digit| digit.is_ascii_digit());
    let value = digits.parse::<u64>().ok().filter(|value| is_plain && *value < VALUE_END)?;
    Some((value << 8) | digits.len() as u64)
}

impl ChunkName {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        Some(match text.split_once('-') {
            Some((start, end)) => Self(pack(start)?, pack(end)?),
            None => Self(pack(text)?, 0),
        })
    }

    pub(crate) fn to_bytes(self) -> [u8; 16] {
        ((u128::from(self.0) << 64) | u128::from(self.1)).to_be_bytes()
    }

    /// `None` for zeros, which no name has.
    pub(crate) fn from_bytes(bytes: [u8; 16]) -> Option<Self> {
        let both = u128::from_be_bytes(bytes);
        (both != 0).then_some(Self((both >> 64) as u64, both as u64))
    }

    fn start(self) -> u64 {
        self.0 >> 8
    }

    fn end(self) -> Option<u64> {
        (self.1 != 0).then_some(self.1 >> 8)
    }
}

impl fmt::Display for ChunkName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:0width$}", self.start(), width = usize::from(self.0 as u8))?;
        match self.end() {
            Some(end) => write!(formatter, "-{end:0width$}", width = usize::from(self.1 as u8)),
            None => Ok(()),
        }
    }
}

/// Whether sorted chunks with these sizes have no gap and no overlap. They are either numbered from 0 or 1, or named by
/// their offsets. Clients disagree on whether a range includes its end.
pub(crate) fn is_contiguous(chunks: &[(ChunkName, u64)]) -> bool {
    let is_numbered_from = |first: u64| {
        chunks.iter().zip(first..).all(|((name, _), number)| name.start() == number && name.end().is_none())
    };
    let end_of_offsets = chunks.iter().try_fold(0, |offset: u64, (name, bytes)| {
        let next = offset + bytes;
        let has_size = name.end().is_none_or(|end| end == next || end + 1 == next);
        (name.start() == offset && has_size).then_some(next)
    });
    end_of_offsets.is_some() || is_numbered_from(0) || is_numbered_from(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_refused_or_stored_exactly() {
        let mut accepted = 0;
        for seed in 0..20_000_u32 {
            let hash = blake3::hash(&seed.to_le_bytes());
            let letters = hash.as_bytes().iter().take(seed as usize % 33);
            let text: String =
                letters.map(|byte| char::from(b"0000000123456789-+"[usize::from(*byte) % 18])).collect();
            if let Some(name) = ChunkName::parse(&text) {
                assert_eq!(ChunkName::from_bytes(name.to_bytes()).expect("a name").to_string(), text);
                accepted += 1;
            }
        }
        assert!(accepted > 1000);
        for text in ["", "-", "1-", "+1", "1-2-3", ".file", "72057594037927936"] {
            assert!(ChunkName::parse(text).is_none(), "{text}");
        }
    }

    #[test]
    fn gaps_and_overlaps_are_found_in_every_dialect() {
        let check = |names: &str| {
            let parse = |name: &str| (ChunkName::parse(name).expect("a name"), 10);
            is_contiguous(&names.split_whitespace().map(parse).collect::<Vec<_>>())
        };
        for names in ["", "0 1 2", "00001 00002", "0 10 20", "00-09 10-19", "0-10 10-20"] {
            assert!(check(names), "{names}");
        }
        for names in ["2 3", "1 3", "1 01 2", "0 20", "10 20", "0-9 20-29", "0-9 5-14", "0-9 10-29", "1-10"] {
            assert!(!check(names), "{names}");
        }
    }
}
