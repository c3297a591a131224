//! Chooses the segments to merge by their bytes. tantivy's own policy counts documents, whose sizes differ too much here.

use super::directory::IndexDirectory;
use std::collections::BTreeMap;
use tantivy::SegmentMeta;
use tantivy::indexer::{MergeCandidate, MergePolicy};

/// The input of one merge. It bounds the merge's memory, time and temporary disk space.
const MERGE_BYTES_MAX: u64 = 128 << 20;

/// This many segments of a similar size are merged, so each byte is rewritten about four times.
const MERGE_SEGMENTS: usize = 8;

/// Segments count as at least this large, so that tiny ones share a tier.
const SEGMENT_BYTES_MIN: u64 = 32 << 10;

#[derive(Debug)]
pub struct TieredMerges(pub IndexDirectory);

impl MergePolicy for TieredMerges {
    fn compute_merge_candidates(&self, segments: &[SegmentMeta]) -> Vec<MergeCandidate> {
        let Ok(sizes) = self.0.segment_bytes() else { return Vec::new() };
        let mut merges = Vec::new();
        let mut tiers = BTreeMap::<u32, (u64, Vec<_>)>::new();
        for segment in segments {
            let stored = sizes.get(&segment.id().uuid_string()).copied().unwrap_or(0);
            let live = stored.saturating_mul(segment.num_docs().into()) / u64::from(segment.max_doc().max(1));
            if live <= MERGE_BYTES_MAX / 2 {
                let tier = live.max(SEGMENT_BYTES_MIN).ilog(MERGE_SEGMENTS as u64);
                let (bytes, ids) = tiers.entry(tier).or_default();
                if *bytes + live > MERGE_BYTES_MAX {
                    merges.push(MergeCandidate(std::mem::take(ids)));
                    *bytes = 0;
                }
                *bytes += live;
                ids.push(segment.id());
                if ids.len() == MERGE_SEGMENTS {
                    merges.push(MergeCandidate(std::mem::take(ids)));
                    *bytes = 0;
                }
            }
        }
        merges
    }
}
