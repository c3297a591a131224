//! Files that go to the server segment by segment, so that no call, and nothing that a gateway remembers, grows with their size.
//! See docs/adr/0012.

use crate::{chunks::size, error::Result, server::Server};
use holdfast_core::{
    ids::ChunkId,
    limits::{SEGMENT_CHUNKS_MAX, SEGMENTS_ASKED_MAX},
    manifest::content_of,
};
use holdfast_proto::sync::{FilePart, KeepSegments, NamedVersion, Range, Segment};
use std::collections::{BTreeSet, VecDeque};

type Chunk = (ChunkId, u32);

/// From how many bytes on files are staged.
#[derive(Debug, Clone, Copy)]
pub struct StagedFrom {
    /// A file that builds on no version. All of it has to be sent, and what is staged outlasts its gateway.
    pub new: u64,
    /// One that does. A smaller one is told in runs, which costs an edit less than naming a segment's chunks.
    pub edited: u64,
}

impl Default for StagedFrom {
    fn default() -> Self {
        // The chunks of 8 GiB are named by a commit of about a megabyte.
        Self { new: 512 << 20, edited: 8 << 30 }
    }
}

impl StagedFrom {
    /// Whether a file of so many bytes is staged.
    pub fn has(self, bytes: u64, is_new: bool) -> bool {
        bytes >= if is_new { self.new } else { self.edited }
    }
}

/// How far from its place a chunk is looked for in other versions.
const NEAR: u64 = 4 << 30;

/// How often the server is told that what was staged is still wanted: it keeps that for some days.
const RENEWED_NS: u64 = 24 * 3600 * 1_000_000_000;

/// Cuts a list of chunks as bytes are cut, by what is in it: an insertion leaves the segments behind it as they were.
fn cut(mut chunks: &[Chunk]) -> impl Iterator<Item = &[Chunk]> {
    const LEAST: usize = SEGMENT_CHUNKS_MAX / 2;
    std::iter::from_fn(move || {
        let most = chunks.len().min(SEGMENT_CHUNKS_MAX);
        let end = (LEAST..most).find(|at| chunks[*at].0.as_bytes()[0] < 2).unwrap_or(most);
        chunks.split_off(..end).filter(|some| !some.is_empty())
    })
}

/// What a segment of these chunks is called.
pub fn segment_of(chunks: &[Chunk]) -> Segment {
    Segment { content: content_of(chunks.iter().copied()).to_vec(), bytes: size(chunks) }
}

/// A file as a commit names it once it is staged.
pub fn segments(chunks: &[Chunk]) -> Vec<Segment> {
    cut(chunks).map(segment_of).collect()
}

/// A segment that the server lacks.
pub struct Lacking<'a> {
    pub chunks: &'a [Chunk],
    /// Where in the file it is.
    pub range: Range,
    /// Bytes of all that the server lacks behind it.
    pub behind: u64,
    /// Offers it to the user's other devices.
    pub part: Option<FilePart>,
}

impl Lacking<'_> {
    /// The parts of versions that may hold its chunks.
    pub fn near(&self, versions: &[NamedVersion]) -> Vec<NamedVersion> {
        let near = Some(Range { start: self.range.start.saturating_sub(NEAR), end: self.range.end + NEAR });
        versions.iter().map(|version| NamedVersion { near, ..version.clone() }).collect()
    }
}

/// A file on its way. Its sender takes the [`next`](Self::next) segment, sends its chunks and [stages](Server::stage) it, until
/// there is none.
pub struct Staging<'a> {
    chunks: &'a [Chunk],
    bytes_before: u64,
    lacking: VecDeque<(&'a [Chunk], Range)>,
    asked_ns: Option<i64>,
    offered: Option<FilePart>,
}

impl<'a> Staging<'a> {
    /// Of a file that builds on a version of `bytes_before`.
    pub fn new(chunks: &'a [Chunk], bytes_before: u64) -> Self {
        Self { chunks, bytes_before, lacking: VecDeque::new(), asked_ns: None, offered: None }
    }

    /// Lets the user's other devices fetch the file at `path` during its upload, unless they can build it from `alike` versions.
    #[must_use]
    pub fn offered_at(self, path: &[u8], alike: &[NamedVersion]) -> Self {
        let offered = alike.is_empty().then(|| {
            let Segment { content, bytes } = segment_of(self.chunks);
            FilePart { path: path.to_vec(), content, bytes, offset: 0 }
        });
        Self { offered, ..self }
    }

    /// The next segment to be sent, when it is `now_ns`.
    ///
    /// # Errors
    /// The network's and the server's.
    pub async fn next(&mut self, api: &dyn Server, space: &str, now_ns: i64) -> Result<Option<Lacking<'a>>> {
        if self.asked_ns.is_none_or(|asked_ns| now_ns.abs_diff(asked_ns) > RENEWED_NS) {
            self.ask(api, space).await?;
            self.asked_ns = Some(now_ns);
        }
        let behind = self.lacking.iter().skip(1).map(|(_, range)| range.end - range.start).sum();
        let Some((chunks, range)) = self.lacking.pop_front() else { return Ok(None) };
        let part = self.offered.clone().map(|file| FilePart { offset: range.start, ..file });
        Ok(Some(Lacking { chunks, range, behind, part }))
    }

    /// Finds out which segments the server lacks, each once, and has it keep the others.
    async fn ask(&mut self, api: &dyn Server, space: &str) -> Result<()> {
        self.lacking.clear();
        let (bytes, bytes_before) = (size(self.chunks), self.bytes_before);
        let (all, mut seen, mut end) = (cut(self.chunks).collect::<Vec<_>>(), BTreeSet::new(), 0);
        for some in all.chunks(SEGMENTS_ASKED_MAX) {
            let (mut names, mut places) = (Vec::new(), Vec::new());
            for chunks in some {
                let name = segment_of(chunks);
                end += name.bytes;
                if seen.insert(name.content.clone()) {
                    places.push((*chunks, Range { start: end - name.bytes, end }));
                    names.push(name);
                }
            }
            let asked = KeepSegments { space: space.to_owned(), segments: names, bytes, bytes_before };
            let known = api.keep_segments(asked).await?;
            self.lacking
                .extend(places.into_iter().zip(known).filter(|(_, known)| !known).map(|(place, _)| place));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn chunks(numbers: std::ops::Range<u32>) -> Vec<Chunk> {
        numbers.map(|number| (ChunkId::of(&number.to_le_bytes()), 1)).collect()
    }

    proptest! {
        #[test]
        fn segments_are_the_file_and_all_but_the_last_half_full(first in 0u32..1 << 30, count in 0u32..5000) {
            let all = chunks(first..first + count);
            let parts: Vec<&[Chunk]> = cut(&all).collect();
            prop_assert!(parts.concat() == all);
            prop_assert!(parts.iter().all(|part| (1..=SEGMENT_CHUNKS_MAX).contains(&part.len())));
            prop_assert!(parts.iter().rev().skip(1).all(|part| part.len() >= SEGMENT_CHUNKS_MAX / 2));
        }
    }

    #[test]
    fn a_chunk_that_is_inserted_makes_one_other_segment() {
        let (old, new) = (segments(&chunks(1..100_000)), segments(&chunks(0..100_000)));
        assert_eq!(new.iter().filter(|segment| !old.contains(segment)).count(), 1);
    }
}
