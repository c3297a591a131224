//! The content records of a small object, read together with its version so that a GET needs one metadata call.

use crate::{
    ask::Found,
    query,
    records::{Content, Segment, Version},
};
use holdfast_core::{
    ids::BucketId,
    kv::{KvError, View},
};
use serde::{Deserialize, Serialize};

/// Larger objects are not prefetched: reading them takes much longer than another call.
const BYTES_MAX: u64 = 1 << 20;

/// Sync clients may send very small chunks. This bounds the lookups of one call.
const CHUNKS_MAX: usize = 16;

/// What a gateway needs to read a version. This is a wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Prefetched {
    Inline(Vec<u8>),
    /// The version's only segment, and the location of each of its chunks.
    Segment(Segment, Vec<Option<Found>>),
}

/// Reads the content records of a version, or returns `None` if it is not small.
///
/// # Errors
/// If the state cannot be read.
pub fn prefetch(view: &dyn View, bucket: BucketId, version: &Version) -> Result<Option<Prefetched>, KvError> {
    let segments = match &version.content {
        Content::Inline => {
            return Ok(query::inline(view, bucket, version.node, version.id)?.map(Prefetched::Inline));
        }
        Content::Segments(segments) => segments,
    };
    let segment = match segments.as_slice() {
        [only] if only.bytes <= BYTES_MAX => query::segment(view, only.id)?,
        _ => None,
    };
    let Some(segment) = segment.filter(|segment| segment.chunks.len() <= CHUNKS_MAX) else { return Ok(None) };
    let ids: Vec<_> = segment.chunks.iter().map(|chunk| chunk.id).collect();
    let found = query::locate(view, segment.domain, &ids)?;
    Ok(Some(Prefetched::Segment(segment, found)))
}
