//! Guesses which part of the old version each changed chunk resembles.

use holdfast_core::{ids::ChunkId, limits::CHUNK_BYTES_MAX};
use holdfast_proto::sync::Range;
use std::collections::BTreeMap;

type Chunk = (ChunkId, u32);

/// For each changed chunk, a range of the old version. It is never empty, and no longer than the server allows.
pub type Like = BTreeMap<ChunkId, Range>;

/// The chunks with their offsets.
fn placed(mut offset: u64, chunks: &[Chunk]) -> impl Iterator<Item = (ChunkId, Range)> {
    chunks.iter().map(move |(id, bytes)| {
        let start = offset;
        offset += u64::from(*bytes);
        (*id, Range { start, end: offset })
    })
}

/// Aligns two lists of chunks, each with the offset at which it begins. Chunks that the old list has exactly once are anchors,
/// and the bytes between two anchors correspond.
pub fn bases((old_start, old): (u64, &[Chunk]), (new_start, new): (u64, &[Chunk])) -> Like {
    let (mut anchors, mut old_end) = (BTreeMap::<ChunkId, Option<Range>>::new(), old_start);
    for (id, range) in placed(old_start, old) {
        anchors.entry(id).and_modify(|known| *known = None).or_insert(Some(range));
        old_end = range.end;
    }
    let (mut like, mut changed, mut new_end) = (Like::new(), Vec::new(), new_start);
    // Where the last anchor ends, in the old and in the new version.
    let mut last = (old_start, old_start.min(new_start));
    let mut close_gap = |changed: &mut Vec<(ChunkId, Range)>, from: (u64, u64), to: (u64, u64)| {
        // If the next anchor has moved forward, the bytes after the last one are the best guess.
        let end = if to.0 < from.0 { old_end.min(from.0 + to.1 - from.1) } else { to.0 };
        let gaps = (Range { start: from.0, end }, Range { start: from.1, end: to.1 });
        like.extend(changed.drain(..).filter_map(|(id, chunk)| Some((id, window(gaps, chunk)?))));
    };
    for (id, range) in placed(new_start, new) {
        match anchors.get(&id) {
            None => changed.push((id, range)),
            Some(None) => {}
            Some(Some(anchor)) => {
                close_gap(&mut changed, last, (anchor.start, range.start));
                last = (anchor.end, range.end);
            }
        }
        new_end = range.end;
    }
    close_gap(&mut changed, last, (old_end, new_end));
    like
}

/// The part of the old gap that corresponds to a chunk of the new gap.
fn window((old, new): (Range, Range), chunk: Range) -> Option<Range> {
    let [old_bytes, new_bytes, bytes] = [old, new, chunk].map(|range| range.end - range.start);
    // Insertions and deletions shift what follows them, so the window has some slack.
    let length =
        (bytes + old_bytes.abs_diff(new_bytes).min(bytes)).min(old_bytes).min(CHUNK_BYTES_MAX as u64);
    // It moves from the start of the old gap to its end as the chunk moves through the new gap.
    let moved = u128::from(chunk.start - new.start) * u128::from(old_bytes - length);
    let start = old.start + moved.checked_div((new_bytes - bytes).into()).unwrap_or_default() as u64;
    (length > 0).then_some(Range { start, end: start + length })
}

/// The guess for a file whose old chunks are not listed, because it is so large. Such files are written in place.
pub fn same_offsets(old_bytes: u64, (start, new): (u64, &[Chunk])) -> Like {
    let inside = placed(start, new).take_while(|(_, range)| range.start < old_bytes);
    inside.map(|(id, range)| (id, Range { end: range.end.min(old_bytes), ..range })).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Each chunk is as long as its number says.
    fn chunks(numbers: &[u8]) -> Vec<Chunk> {
        numbers.iter().map(|number| (ChunkId::of(&[*number]), u32::from(*number))).collect()
    }

    fn like(old: &[u8], new: &[u8]) -> Vec<(u8, u64, u64)> {
        let known = bases((0, &chunks(old)), (0, &chunks(new)));
        let of =
            |number: &u8| known.get(&ChunkId::of(&[*number])).map(|range| (*number, range.start, range.end));
        new.iter().filter_map(of).collect()
    }

    #[test]
    fn a_changed_chunk_resembles_the_bytes_between_the_same_neighbours() {
        assert_eq!(like(&[1, 10, 20, 2], &[1, 12, 18, 2]), [(12, 1, 13), (18, 13, 31)], "a boundary moved");
        assert_eq!(
            like(&[1, 30, 2], &[1, 20, 90, 21, 2]),
            [(20, 1, 31), (90, 1, 31), (21, 1, 31)],
            "inserted"
        );
        assert_eq!(like(&[1, 2], &[1, 9, 2]), [], "nothing was there");
        assert_eq!(like(&[], &[1]), []);
        assert_eq!(
            like(&[5, 1, 5, 10, 5, 2], &[5, 1, 5, 4, 6, 5, 2]),
            [(4, 11, 15), (6, 15, 21)],
            "equal chunks"
        );
    }

    proptest! {
        #[test]
        fn every_base_is_a_part_of_the_old_version(
            old in proptest::collection::vec(1u8..40, 0..60),
            new in proptest::collection::vec(1u8..40, 0..60),
            starts in (0u64..500, 0u64..500),
        ) {
            let (old, new) = (chunks(&old), chunks(&new));
            let end = starts.0 + crate::chunks::size(&old);
            for range in bases((starts.0, &old), (starts.1, &new)).into_values() {
                prop_assert!(starts.0 <= range.start && range.start < range.end && range.end <= end);
            }
        }
    }
}
