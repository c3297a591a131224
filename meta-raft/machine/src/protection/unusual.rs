//! Finds authors who have rewritten, renamed or deleted an unusual part of a bucket.

use super::Log;
use crate::{
    nodes::{self, DEPTH_MAX},
    records::{Location, NodeImage, UndoRecord},
};
use holdfast_core::{
    file_changes::{MASS_FILES_MIN, is_litter, is_unusual, may_be_checkout},
    ids::{BucketId, NodeId},
    kv::{KvError, View},
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// An author's changes belong to one burst until they pause for this long.
pub const PAUSE_MS: u64 = 10 * 60_000;

/// Records that one query examines. Half of them were examined before, so that no burst falls between two queries.
const RECORDS: u64 = 10_000;

/// Older changes raise no alert.
const AGE_MAX_MS: u64 = 24 * 3_600_000;

/// Names that mark the top of a working tree, in which a checkout changes many files.
const WORKING_TREE: [&[u8]; 5] = [b".git/", b".git", b".gitignore", b".hg/", b".svn/"];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Burst {
    pub author: String,
    /// Just before its first change.
    pub since_ms: u64,
    pub last_ms: u64,
    pub files: u64,
    pub is_rewind: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Findings {
    pub bursts: Vec<Burst>,
    /// For the next query.
    pub examined: Option<u64>,
    pub has_more: bool,
}

/// The unusual bursts among the records around the position `examined`, or among the first of the last day. Rewinds come last.
///
/// # Errors
/// If the state cannot be read.
pub fn find(
    view: &dyn View,
    bucket: BucketId,
    examined: Option<u64>,
    now_ms: u64,
) -> Result<Findings, KvError> {
    let log = Log { view, bucket };
    let Some(state) = log.state()?.filter(|state| state.period.days > 0) else {
        return Ok(Findings::default());
    };
    let now = log.now(now_ms)?;
    let recent = log.position_after(&state, now.wall_ms.saturating_sub(AGE_MAX_MS), now)?;
    let from = examined.unwrap_or(0).min(state.next).saturating_sub(RECORDS / 2).max(recent);
    let end = state.next.min(from + RECORDS);
    let mut findings = Findings { bursts: Vec::new(), examined: Some(end), has_more: end < state.next };
    if end - from < MASS_FILES_MIN || examined == Some(end) {
        return Ok(findings);
    }
    let mut records = log.records(from..end, RECORDS as usize)?;
    records.retain(|(_, record)| !record.is_routine_move && !record.author.is_empty());
    records.sort_by(|(_, a), (_, b)| (a.is_rewind, &a.author).cmp(&(b.is_rewind, &b.author)));
    let time_of = |(_, record): &(u64, UndoRecord)| state.time_of(record.stamp, now);
    for burst in records.chunk_by(|a, b| {
        (a.1.is_rewind, &a.1.author) == (b.1.is_rewind, &b.1.author)
            && time_of(b).abs_diff(time_of(a)) < PAUSE_MS
    }) {
        let [first, .., last] = burst else { continue };
        if examined.is_none_or(|examined| last.0 >= examined)
            && let Some(files) = affected_files(log, burst)?
        {
            let since_ms = time_of(first).saturating_sub(1).max(state.time_of(state.since, now));
            findings.bursts.push(Burst {
                author: first.1.author.clone(),
                since_ms,
                last_ms: time_of(last),
                files,
                is_rewind: first.1.is_rewind,
            });
        }
    }
    Ok(findings)
}

/// The number of files that a burst has affected, if that is unusual.
fn affected_files(log: Log<'_>, burst: &[(u64, UndoRecord)]) -> Result<Option<u64>, KvError> {
    let (mut added, mut copies, mut deleted) = (BTreeSet::new(), BTreeMap::new(), 0);
    // Whether each file is one that the burst itself has created.
    let mut is_own = BTreeMap::new();
    for (_, record) in burst {
        is_own.entry(record.node).or_insert(record.before.is_none());
        match (record.files(), &record.after) {
            ([None, Some(file)], Some(after)) => {
                added.insert(record.node);
                copies.insert(record.node, (file.etag.to_string(), &after.location.name));
            }
            ([Some(_), None], _) => {
                deleted += 1;
                // A copy that is deleted too excuses nothing.
                copies.remove(&record.node);
            }
            _ => {}
        }
    }
    let copies = BTreeSet::from_iter(copies.into_values());
    let files_now = nodes::folder(log.view, log.bucket, NodeId::ROOT)?.unwrap_or_default().totals.files;
    let files = files_now.max((files_now + deleted).saturating_sub(added.len() as u64));
    let (mut affected, mut markers) = (BTreeSet::new(), BTreeMap::new());
    for (position, record) in burst {
        let Some(NodeImage { location, file: Some(file) }) = &record.before else { continue };
        let name = &location.name;
        let is_affected = match &record.after {
            // S3 clients move a file by copying it.
            None => !is_own[&record.node] && !copies.contains(&(file.etag.to_string(), name)),
            Some(after) => {
                after.location.name != *name
                    || after.file.as_ref().is_some_and(|new| new.digest != file.digest)
            }
        };
        if !is_affected || record.is_follow_up || file.bytes == 0 || is_litter(name) {
            continue;
        }
        // A marker that the burst itself created covers only the burst's own files.
        let is_checkout = !record.is_rewind
            && may_be_checkout(name, record.after.as_ref().map(|after| &after.location.name[..]))
            && working_tree(log, location.parent, (burst[0].0, *position), &mut markers)?
                .is_some_and(|is_older| is_older || added.contains(&record.node));
        if !is_checkout {
            affected.insert(record.node);
        }
    }
    Ok(Some(affected.len() as u64).filter(|count| is_unusual(*count, files)))
}

/// If the folder was in a working tree at `position`, whether that tree existed at `start`.
fn working_tree(
    log: Log<'_>,
    folder: NodeId,
    (start, position): (u64, u64),
    known: &mut BTreeMap<NodeId, Option<bool>>,
) -> Result<Option<bool>, KvError> {
    let (mut next, mut found) = (Some(folder), None);
    for _ in 0..DEPTH_MAX {
        let Some(parent) = next.filter(|_| found != Some(true)) else { break };
        if let Some(above) = known.get(&parent) {
            found = found.max(*above);
            break;
        }
        for name in WORKING_TREE {
            if let Some(marker) = log.entry(&Location { parent, name: name.to_vec() })? {
                found = found.max(Some(log.image_at(marker.node(), start)?.is_some()));
            }
        }
        next = log.image_at(parent, position)?.map(|image| image.location.parent);
    }
    known.insert(folder, found);
    Ok(found)
}
