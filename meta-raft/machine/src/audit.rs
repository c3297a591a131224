//! The reference audit: checks every counter against what it counts, in one pass over one view and in constant memory.
//!
//! Each reference adds a hash of its target to a sum, and each counter subtracts that hash times its value. If all counters
//! are right, every sum ends at zero. Only the ids behind a sum that does not are recounted, to name the wrong counter.
//! A mismatch means that garbage collection would delete something alive, or never delete something dead.

use crate::{
    keys::{self, Table},
    protection::Section,
    records::{Chunk, Content, HeldVersion, Pack, Part, Pin, Record, Segment, SegmentUse, Version},
};
use holdfast_core::{
    ids::{ChunkId, DomainId, PackId, SegmentId},
    kv::{KvError, View},
};
use std::{collections::BTreeMap, ops::ControlFlow};

/// The number of sums. A recount holds one in so many counters in memory.
const SUMS: usize = 1 << 16;

/// A counter that does not count what is there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mismatch(pub String);

/// What an audit looked at.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Audited {
    pub segments: u64,
    pub chunks: u64,
    pub packs: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Counter {
    SegmentRefs(SegmentId),
    ChunkRefs(DomainId, ChunkId),
    PackChunks(PackId),
    PackBytes(PackId),
}

impl Counter {
    /// The index of its sum, and its hash. The hash is odd, so no single error cancels out.
    fn hash(&self) -> (usize, u64) {
        let (kind, domain, id): (u64, u64, &[u8]) = match self {
            Self::SegmentRefs(id) => (1, 0, &id.0),
            Self::ChunkRefs(domain, id) => (2, domain.0, &id.0),
            Self::PackChunks(id) => (3, 0, &id.0),
            Self::PackBytes(id) => (4, 0, &id.0),
        };
        let words = id.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word));
        let hash = words.fold(mix(mix(kind) ^ domain), |hash, word| mix(hash ^ word));
        (hash as usize % SUMS, mix(hash) | 1)
    }

    fn mismatch(&self, recorded: Option<u64>, found: u64) -> Mismatch {
        let (what, unit) = match self {
            Self::SegmentRefs(id) => (format!("segment {id}"), "references"),
            Self::ChunkRefs(_, id) => (format!("chunk {id}"), "references"),
            Self::PackChunks(id) => (format!("pack {id}"), "chunks"),
            Self::PackBytes(id) => (format!("pack {id}"), "live bytes"),
        };
        Mismatch(match recorded {
            Some(recorded) => format!("{what} has {recorded} {unit} recorded and {found} found"),
            None => format!("{what} has {found} {unit} and does not exist"),
        })
    }
}

/// One step of the `SplitMix64` generator.
fn mix(word: u64) -> u64 {
    let word = word.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    word ^ (word >> 31)
}

/// What a record says about a counter.
#[derive(Clone, Copy)]
enum Entry {
    /// The counter's value.
    Recorded(u64),
    /// Something that it should count.
    Found(u64),
}

/// Checks every counter. It reads every record of the state, so the store verifies all of its checksums on the way.
///
/// # Errors
/// Where the state cannot be read.
pub fn audit<V: View + ?Sized>(view: &V) -> Result<Result<Audited, Mismatch>, KvError> {
    let (mut sums, mut audited) = (vec![0u64; SUMS], Audited::default());
    let misplaced = walk(view, |counter, entry| {
        let (at, hash) = counter.hash();
        sums[at] = match entry {
            Entry::Found(amount) => sums[at].wrapping_add(hash.wrapping_mul(amount)),
            Entry::Recorded(value) => sums[at].wrapping_sub(hash.wrapping_mul(value)),
        };
        match (counter, entry) {
            (Counter::SegmentRefs(_), Entry::Recorded(_)) => audited.segments += 1,
            (Counter::ChunkRefs(..), Entry::Recorded(_)) => audited.chunks += 1,
            (Counter::PackChunks(_), Entry::Recorded(_)) => audited.packs += 1,
            (Counter::PackBytes(_), _) | (_, Entry::Found(_)) => {}
        }
    })?;
    match sums.iter().position(|sum| *sum != 0) {
        Some(at) => Ok(Err(recount(view, at)?)),
        None => Ok(misplaced.map_or(Ok(audited), Err)),
    }
}

/// Names a wrong counter among those of one sum.
fn recount<V: View + ?Sized>(view: &V, sum: usize) -> Result<Mismatch, KvError> {
    let mut counters: BTreeMap<Counter, (Option<u64>, u64)> = BTreeMap::new();
    walk(view, |counter, entry| {
        if counter.hash().0 == sum {
            let (recorded, found) = counters.entry(counter).or_default();
            match entry {
                Entry::Recorded(value) => *recorded = Some(value),
                Entry::Found(amount) => *found += amount,
            }
        }
    })?;
    let wrong = counters.into_iter().find(|(_, (recorded, found))| recorded.unwrap_or(0) != *found);
    let (counter, (recorded, found)) = wrong.ok_or_else(|| {
        KvError::Storage(
            "the metadata check read the same records twice and got different results".to_owned(),
        )
    })?;
    Ok(counter.mismatch(recorded, found))
}

/// Shows `visit` all entries of the state. Returns a chunk whose place in the queue of unreferenced chunks contradicts its
/// counter, if there is one.
fn walk<V: View + ?Sized>(
    view: &V,
    mut visit: impl FnMut(Counter, Entry),
) -> Result<Option<Mismatch>, KvError> {
    let (mut misplaced, mut result) = (None, Ok(()));
    view.scan(&[], &[0xff], &mut |key, value| {
        result = read_record(key, value, &mut visit, &mut misplaced);
        if result.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    result.map(|()| misplaced)
}

fn read_record(
    key: &[u8],
    value: &[u8],
    visit: &mut impl FnMut(Counter, Entry),
    misplaced: &mut Option<Mismatch>,
) -> Result<(), KvError> {
    let (is_in, id) = (|table| keys::is_in(table, key), key.get(keys::TABLE_LEN..).unwrap_or_default());
    let bad_key = |what: &str| {
        KvError::Storage(format!("a metadata record of {what} is damaged: its key has the wrong length"))
    };
    let mut refer = |segment: SegmentId| visit(Counter::SegmentRefs(segment), Entry::Found(1));
    if is_in(Table::Version) {
        if let Content::Segments(segments) = Version::from_bytes(value)?.content {
            segments.iter().for_each(|segment| refer(segment.id));
        }
    } else if is_in(Table::Part) {
        Part::from_bytes(value)?.segments.iter().for_each(|segment| refer(segment.id));
    } else if is_in(Table::Protection) && id.first() == Some(&(Section::Pin as u8)) {
        Pin::from_bytes(value)?
            .held
            .iter()
            .flat_map(HeldVersion::segments)
            .for_each(|segment| refer(segment.id));
    } else if is_in(Table::Release) {
        keys::parse_release(key).into_iter().for_each(refer);
    } else if is_in(Table::SegmentUse) {
        let id = SegmentId::from_slice(id).ok_or_else(|| bad_key("segments"))?;
        let SegmentUse { refs, zero_since_ms } = SegmentUse::from_bytes(value)?;
        visit(Counter::SegmentRefs(id), Entry::Recorded(refs));
        if refs > 0 && zero_since_ms.is_some() {
            *misplaced =
                Some(Mismatch(format!("segment {id} has {refs} references and is queued for collection")));
        }
    } else if is_in(Table::Segment) {
        let Segment { domain, chunks } = Segment::from_bytes(value)?;
        chunks.iter().for_each(|chunk| visit(Counter::ChunkRefs(domain, chunk.id), Entry::Found(1)));
    } else if is_in(Table::Chunk) {
        let (domain, id) = id.split_first_chunk().ok_or_else(|| bad_key("chunks"))?;
        let (id, chunk) =
            (ChunkId::from_slice(id).ok_or_else(|| bad_key("chunks"))?, Chunk::from_bytes(value)?);
        visit(Counter::ChunkRefs(DomainId(u64::from_be_bytes(*domain)), id), Entry::Recorded(chunk.refs));
        visit(Counter::PackChunks(chunk.pack), Entry::Found(1));
        visit(Counter::PackBytes(chunk.pack), Entry::Found(u64::from(chunk.stored)));
        if (chunk.refs == 0) != chunk.zero_since_ms.is_some() {
            let queued = if chunk.refs == 0 { "is not" } else { "is" };
            let text = format!("chunk {id} has {} references and {queued} queued for collection", chunk.refs);
            *misplaced = Some(Mismatch(text));
        }
    } else if is_in(Table::Pack) {
        let (id, pack) = (PackId::from_slice(id).ok_or_else(|| bad_key("packs"))?, Pack::from_bytes(value)?);
        visit(Counter::PackChunks(id), Entry::Recorded(u64::from(pack.entries)));
        visit(Counter::PackBytes(id), Entry::Recorded(pack.live));
    }
    Ok(())
}
