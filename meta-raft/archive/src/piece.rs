//! Pieces: what one pack of the archive holds.

use crate::{
    ArchiveKey, Nonce, SealError, StreamId,
    key::{open, seal},
};
use holdfast_core::codec;
use serde::{Deserialize, Serialize};

/// Names that are tried for a piece before its stream is given up.
pub const ATTEMPTS: u32 = 16;

/// Plain bytes of a piece, at most: far more than is ever written into one.
const PLAIN_MAX: usize = 64 << 20;

const WHAT: &str = "archived piece";

/// A committed entry of the raft log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggedEntry {
    pub index: u64,
    pub term: u64,
    /// Empty where it changes nothing in the state.
    pub data: Vec<u8>,
}

/// What a pack of the archive holds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Piece {
    /// Records of a state, in key order.
    State(Vec<(Vec<u8>, Vec<u8>)>),
    /// Entries that follow one another.
    Log(Vec<LoggedEntry>),
}

fn place(stream: &StreamId, number: u64) -> Vec<u8> {
    [&stream[..], &number.to_le_bytes()].concat()
}

impl Piece {
    /// Whether this piece has another entry at the index of `entry`.
    pub fn contradicts(&self, entry: &LoggedEntry) -> bool {
        let Self::Log(entries) = self else { return false };
        let found = entries.binary_search_by_key(&entry.index, |own| own.index);
        found.is_ok_and(|at| entries[at] != *entry)
    }

    /// The piece as it is stored: compressed, then sealed for its place.
    ///
    /// # Errors
    /// Where it cannot be compressed.
    pub fn seal(
        &self,
        key: &ArchiveKey,
        stream: &StreamId,
        number: u64,
        nonce: Nonce,
    ) -> Result<Vec<u8>, SealError> {
        Ok(seal(&key.contents(), nonce, &place(stream, number), &self.compress()?))
    }

    pub(crate) fn compress(&self) -> Result<Vec<u8>, SealError> {
        zstd::bulk::compress(&codec::encode(self), 3).map_err(|_| SealError::Malformed(WHAT))
    }

    pub(crate) fn decompress(packed: &[u8]) -> Result<Self, SealError> {
        let malformed = || SealError::Malformed(WHAT);
        let plain = zstd::bulk::decompress(packed, PLAIN_MAX).map_err(|_| malformed())?;
        codec::decode(WHAT, &plain).map_err(|_| malformed())
    }

    /// The piece that was [sealed](Self::seal) for this place.
    ///
    /// # Errors
    /// Where it was sealed for another one, with another key, or is damaged.
    pub fn open(key: &ArchiveKey, stream: &StreamId, number: u64, sealed: &[u8]) -> Result<Self, SealError> {
        Self::decompress(&open(WHAT, &key.contents(), &place(stream, number), sealed)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::ids::BucketId;
    use holdfast_meta_raft_machine::{
        command::{Command, LogEntry, Request},
        history::is_change,
    };
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn pieces_open_in_their_place_only(
            records in prop::collection::vec((any::<Vec<u8>>(), any::<Vec<u8>>()), 0..20),
            number: u64,
            flip: prop::sample::Index,
        ) {
            let (key, stream) = (ArchiveKey::new([1; 32]), [2; 16]);
            let piece = Piece::State(records);
            let sealed = piece.seal(&key, &stream, number, [3; 12]).expect("it is compressed");
            prop_assert_eq!(Piece::open(&key, &stream, number, &sealed), Ok(piece));
            prop_assert!(Piece::open(&key, &stream, number ^ 1, &sealed).is_err());
            prop_assert!(Piece::open(&key, &[9; 16], number, &sealed).is_err());
            prop_assert!(Piece::open(&ArchiveKey::new([9; 32]), &stream, number, &sealed).is_err());
            let mut bad = sealed;
            let at = flip.index(bad.len());
            bad[at] ^= 1;
            prop_assert!(Piece::open(&key, &stream, number, &bad).is_err());
        }
    }

    #[test]
    fn only_another_entry_at_the_same_index_is_a_contradiction() {
        let entry = |index, term, data: u8| LoggedEntry { index, term, data: vec![data] };
        let piece = Piece::Log(vec![entry(5, 1, 0), entry(6, 2, 0)]);
        let entries = [entry(4, 1, 9), entry(5, 1, 0), entry(6, 1, 0), entry(6, 2, 9), entry(7, 2, 9)];
        assert_eq!(entries.map(|entry| piece.contradicts(&entry)), [false, false, true, true, false]);
    }

    #[test]
    fn the_archives_own_entries_are_no_reason_to_archive() {
        let entry =
            |command| LogEntry { stamp_ms: 0, elapsed_ms: 0, requests: vec![Request::idempotent(command)] };
        let delete = |bucket| Command::DeleteObject {
            bucket: BucketId(bucket),
            key: vec![1],
            condition: Default::default(),
        };
        assert!(!is_change(&entry(delete(7)), BucketId(7)));
        assert!(is_change(&entry(delete(8)), BucketId(7)));
        assert!(!is_change(&entry(Command::Collect { grace_ms: 1, steps: 1 }), BucketId(7)));
        assert!(is_change(&entry(Command::ResumeCollection), BucketId(7)));
        let swap =
            |key: &str| Command::SwapExpiring { key: key.into(), expected: None, value: None, for_ms: 1 };
        assert!(!is_change(&entry(swap("history/growth")), BucketId(7)));
        assert!(is_change(&entry(swap("other")), BucketId(7)));
    }
}
