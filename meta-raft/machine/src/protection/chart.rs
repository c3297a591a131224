//! Counts the changes in the undo log, by time and by author.

use super::{Log, rewind::Authors};
use crate::restrictions::Mask;
use holdfast_core::{
    ids::BucketId,
    kv::{KvError, View},
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, btree_map::Entry};

/// Records that one page reads.
const RECORDS: usize = 10_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Range {
    pub start_ms: u64,
    pub slot_ms: u64,
    pub now_ms: u64,
    /// Only their changes count in the slots.
    pub authors: Option<Authors>,
}

/// Files that were added, changed and deleted, and files and folders that were moved.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    pub added: u64,
    pub changed: u64,
    pub moved: u64,
    pub deleted: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chart {
    /// By the slot's number. Empty slots are left out.
    pub slots: BTreeMap<u64, Counts>,
    /// The number of changes by each author.
    pub authors: BTreeMap<String, u64>,
}

impl Chart {
    pub fn merge(&mut self, other: Self) {
        for (number, counts) in other.slots {
            let sum = self.slots.entry(number).or_default();
            sum.added += counts.added;
            sum.changed += counts.changed;
            sum.moved += counts.moved;
            sum.deleted += counts.deleted;
        }
        for (author, changes) in other.authors {
            *self.authors.entry(author).or_default() += changes;
        }
    }
}

/// A part of the chart, and the `from` of the next part.
///
/// # Errors
/// If the state cannot be read.
pub fn page(
    view: &dyn View,
    bucket: BucketId,
    range: &Range,
    from: Option<u64>,
) -> Result<(Chart, Option<u64>), KvError> {
    page_for(view, bucket, range, from, None)
}

/// [`page`] without the changes in the folders that `mask` closes.
pub(crate) fn page_for(
    view: &dyn View,
    bucket: BucketId,
    range: &Range,
    from: Option<u64>,
    mask: Option<&Mask<'_>>,
) -> Result<(Chart, Option<u64>), KvError> {
    let (log, mut chart) = (Log { view, bucket }, Chart::default());
    let (Some(state), now) = (log.active()?, log.now(range.now_ms)?) else { return Ok((chart, None)) };
    let from = from.map_or_else(|| log.position_after(&state, range.start_ms, now), Ok)?;
    let records = log.records(from..state.next, RECORDS)?;
    let next = records.get(RECORDS - 1).map(|(position, _)| position + 1);
    let mut closed = BTreeMap::new();
    for (position, record) in records {
        if let (Some(mask), Some(image)) = (mask, record.before.as_ref().or(record.after.as_ref())) {
            let at = position + u64::from(record.before.is_none());
            let is_closed = match closed.entry(image.location.parent) {
                Entry::Occupied(known) => *known.get(),
                Entry::Vacant(unknown) => *unknown.insert(mask.closes_any(log.folders_at(record.node, at)?)?),
            };
            if is_closed {
                continue;
            }
        }
        let is_moved =
            record.before.as_ref().zip(record.after.as_ref()).is_some_and(|(a, b)| a.location != b.location);
        let counter: fn(&mut Counts) -> &mut u64 = match record.files() {
            [None, Some(_)] => |counts| &mut counts.added,
            [Some(_), None] => |counts| &mut counts.deleted,
            [Some(before), Some(after)] if before.digest != after.digest => |counts| &mut counts.changed,
            _ if is_moved => |counts| &mut counts.moved,
            _ => continue,
        };
        if range.authors.as_ref().is_none_or(|authors| authors.includes(&record.author)) {
            // A rewind to the start of a slot undoes all changes in it.
            let age_ms =
                state.time_of(record.stamp, now).min(range.now_ms).saturating_sub(range.start_ms + 1);
            *counter(chart.slots.entry(age_ms / range.slot_ms.max(1)).or_default()) += 1;
        }
        *chart.authors.entry(record.author).or_default() += 1;
    }
    Ok((chart, next))
}
