//! The protection period: an undo log from which a bucket's tree can be restored to any recent moment.
//!
//! `apply/undo_log.rs` derives the log from each command's writes, so it covers every way to change a file. A version
//! that the log needs is *pinned*. If a pinned version is removed, it is *held*: only a rewind can still reach it.
//! See docs/adr/0028-the-protection-period-is-an-undo-log.md.

pub mod chart;
mod goal;
pub mod rewind;
pub mod snapshot;
pub mod unusual;

use crate::{
    attached::counter,
    keys::{self, Table, Tree},
    nodes::{self, DEPTH_MAX},
    people, query,
    records::{
        BucketQuota, Content, DirEntry, Etag, FileImage, HeldVersion, Location, NodeImage, Period, Pin,
        Protection, Record, Stamp, UndoRecord,
    },
    time::TrustedTime,
};
use holdfast_core::{
    ids::{BucketId, NodeId, SegmentId, VersionId},
    kv::{KvError, View, prefix_end},
};
use serde::{Deserialize, Serialize};
use std::ops::{ControlFlow, Range};

/// Quick saves are thinned, except for the version at each multiple of this time.
pub(crate) const THINNING_MS: u64 = 10 * 60_000;

/// The protection may hold this many times the quota, and at least [`LIMIT_BYTES_MIN`].
const QUOTA_FACTOR: u64 = 3;
const LIMIT_BYTES_MIN: u64 = 1 << 30;

/// Records that one listing reads.
const PAGE: usize = 1000;

/// The parts of [`Table::Protection`], with the numbers that follow in a key.
#[derive(Clone, Copy)]
pub(crate) enum Section {
    /// Bucket.
    State = 0,
    /// Bucket and position.
    Log = 1,
    /// Bucket, node and position.
    ByNode = 2,
    /// Bucket, node and inverted version.
    Pin = 3,
    /// Bucket and node. The value is its location in the hidden tree. A deleted folder has an empty name in its hidden directory.
    Trash = 4,
    /// Time and bucket.
    Due = 5,
    /// Bucket and segment. It counts held versions, so that copies add to the size only once.
    Segment = 6,
    /// Owner. It sums the sizes of the owner's logs.
    Owner = 7,
    /// Owner. What the owner's logs may hold beyond their limit, after a lower quota or a hand-over.
    Credit = 8,
}

impl Section {
    pub(crate) fn key(self, numbers: &[u64]) -> Vec<u8> {
        let mut key = keys::table(Table::Protection);
        key.push(self as u8);
        numbers.iter().for_each(|number| key.extend_from_slice(&number.to_be_bytes()));
        key
    }
}

pub(crate) fn pin_key(bucket: BucketId, node: NodeId, version: VersionId) -> Vec<u8> {
    Section::Pin.key(&[bucket.0, node.0, !version.0])
}

pub(crate) fn segment_key(bucket: BucketId, segment: SegmentId) -> Vec<u8> {
    [Section::Segment.key(&[bucket.0]).as_slice(), segment.as_bytes()].concat()
}

pub(crate) fn owner_key(owner: &str) -> Vec<u8> {
    [Section::Owner.key(&[]).as_slice(), owner.as_bytes()].concat()
}

pub(crate) fn credit_key(owner: &str) -> Vec<u8> {
    [Section::Credit.key(&[]).as_slice(), owner.as_bytes()].concat()
}

/// What the logs under a quota may hold.
pub(crate) fn allowed_by(quota: u64) -> u64 {
    quota.saturating_mul(QUOTA_FACTOR).max(LIMIT_BYTES_MIN)
}

pub(crate) fn last_number(key: &[u8]) -> u64 {
    keys::tail(key).map_or(0, u64::from_be_bytes)
}

fn read<R: Record>(view: &dyn View, key: &[u8]) -> Result<Option<R>, KvError> {
    view.get(key)?.map(|bytes| R::from_bytes(&bytes)).transpose()
}

/// Up to `limit` records with their keys.
fn scan<R: Record>(view: &dyn View, keys: Range<&[u8]>, limit: usize) -> Result<Vec<(Vec<u8>, R)>, KvError> {
    let mut found = Vec::new();
    view.scan(keys.start, keys.end, &mut |key, value| {
        found.push(R::from_bytes(value).map(|record| (key.to_vec(), record)));
        if found.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    found.into_iter().collect()
}

/// The path of a node, from the location of each node on the way. `None` if one is unknown.
fn path_of(
    mut node: NodeId,
    mut locate: impl FnMut(NodeId) -> Result<Option<Location>, KvError>,
) -> Result<Option<Vec<u8>>, KvError> {
    let mut names = Vec::new();
    while node != NodeId::ROOT {
        let Some(Location { parent, name }) = locate(node)?.filter(|_| names.len() < DEPTH_MAX) else {
            return Ok(None);
        };
        names.push(name);
        node = parent;
    }
    names.reverse();
    Ok(Some(names.concat()))
}

/// Whether `path` is the file or folder `root`, or lies in it. `root` has no slash at its end.
fn is_within(path: &[u8], root: &[u8]) -> bool {
    root.is_empty() || matches!(path.strip_prefix(root), Some([] | [b'/', ..]))
}

/// Reads one bucket's undo log, and its tree as it is or was.
#[derive(Clone, Copy)]
pub(crate) struct Log<'a> {
    pub view: &'a dyn View,
    pub bucket: BucketId,
}

impl Log<'_> {
    pub fn state(self) -> Result<Option<Protection>, KvError> {
        read(self.view, &Section::State.key(&[self.bucket.0]))
    }

    /// The state, if changes are being logged.
    pub fn active(self) -> Result<Option<Protection>, KvError> {
        Ok(self.state()?.filter(|state| state.period.days > 0 && state.deleted.is_none()))
    }

    /// The present, given that the caller's clock reads `wall_ms`.
    fn now(self, wall_ms: u64) -> Result<Stamp, KvError> {
        let header = query::header(self.view)?.unwrap_or_default();
        let wall_ms = TrustedTime::at(self.view, &header)?.range(wall_ms).latest_ms;
        Ok(Stamp { wall_ms, clock_ms: header.clock_ms })
    }

    pub fn record(self, position: u64) -> Result<UndoRecord, KvError> {
        read(self.view, &Section::Log.key(&[self.bucket.0, position]))?
            .ok_or_else(|| KvError::Damaged(format!("record {position} of an undo log is missing")))
    }

    fn records(self, positions: Range<u64>, limit: usize) -> Result<Vec<(u64, UndoRecord)>, KvError> {
        if positions.is_empty() {
            return Ok(Vec::new());
        }
        let [start, end] = [positions.start, positions.end].map(|at| Section::Log.key(&[self.bucket.0, at]));
        let found = scan(self.view, &start[..]..&end[..], limit)?;
        Ok(found.into_iter().map(|(key, record)| (last_number(&key), record)).collect())
    }

    /// The first `limit` positions of a node's records from `from` on.
    pub fn positions_of(self, node: NodeId, from: u64, limit: usize) -> Result<Vec<u64>, KvError> {
        let [start, end] = [from, u64::MAX].map(|at| Section::ByNode.key(&[self.bucket.0, node.0, at]));
        let mut found = Vec::new();
        self.view.scan(&start, &end, &mut |key, _| {
            found.push(last_number(key));
            if found.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        Ok(found)
    }

    /// The position of the first record that is later than `time_ms`.
    fn position_after(self, state: &Protection, time_ms: u64, now: Stamp) -> Result<u64, KvError> {
        let (mut low, mut high) = (state.floor, state.next);
        while low < high {
            let middle = low.midpoint(high);
            if state.time_of(self.record(middle)?.stamp, now) <= time_ms {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        Ok(low)
    }

    fn entry(self, location: &Location) -> Result<Option<DirEntry>, KvError> {
        read(self.view, &keys::dir_entry(Tree::Live, self.bucket, location.parent, &location.name))
    }

    fn location(self, node: NodeId) -> Result<Option<Location>, KvError> {
        let place = nodes::place(self.view, node)?.filter(|place| place.bucket == self.bucket);
        Ok(place.map(|place| Location { parent: place.parent, name: place.name }))
    }

    fn image(self, node: NodeId) -> Result<Option<NodeImage>, KvError> {
        let Some(location) = self.location(node)? else { return Ok(None) };
        let mut file = None;
        if let Some(DirEntry::File { current, .. }) = self.entry(&location)? {
            let found = query::version(self.view, self.bucket, node, current.version)?;
            file = found.map(|(version, extra)| FileImage::of(&version, &extra));
        }
        Ok(Some(NodeImage { location, file }))
    }

    /// A node as it was before the record at `position`.
    fn image_at(self, node: NodeId, position: u64) -> Result<Option<NodeImage>, KvError> {
        match self.positions_of(node, position, 1)?.pop() {
            Some(next_change) => Ok(self.record(next_change)?.before),
            None => self.image(node),
        }
    }

    fn path_at(self, node: NodeId, position: u64) -> Result<Option<Vec<u8>>, KvError> {
        path_of(node, |node| Ok(self.image_at(node, position)?.map(|image| image.location)))
    }

    /// The key that a file had when this version stopped being current.
    fn key_at_end(self, node: NodeId, id: VersionId) -> Result<Option<Vec<u8>>, KvError> {
        let pin = read::<Pin>(self.view, &pin_key(self.bucket, node, id))?;
        pin.map_or(Ok(None), |pin| self.path_at(node, pin.position))
    }

    /// The key in the trash of a file or folder that was deleted during the period.
    pub fn trash_key(self, node: NodeId) -> Result<Option<Vec<u8>>, KvError> {
        path_of(node, |node| read(self.view, &Section::Trash.key(&[self.bucket.0, node.0])))
    }

    /// A version from the file's history, or a held one.
    pub fn content(self, node: NodeId, id: VersionId) -> Result<Option<HeldVersion>, KvError> {
        let Some((version, extra)) = query::version(self.view, self.bucket, node, id)? else {
            return Ok(read::<Pin>(self.view, &pin_key(self.bucket, node, id))?.and_then(|pin| pin.held));
        };
        let is_inline = version.content == Content::Inline;
        let inline = if is_inline { query::inline(self.view, self.bucket, node, id)? } else { None };
        Ok(Some(HeldVersion { version, extra, inline }))
    }

    /// The size above which the bucket accepts only deletions and rewinds. An owner's quota limits all of the owner's
    /// logs in this partition together.
    pub fn limit(self, state: &Protection) -> Result<Option<u64>, KvError> {
        if state.period.max_bytes.is_some() || state.period == Period::HOLD {
            return Ok(state.period.max_bytes);
        }
        let by_bucket = BucketQuota::of(&query::bucket_config(self.view, self.bucket)?).bytes.map(allowed_by);
        let Some(account) = people::account(self.view, &state.owner)? else { return Ok(by_bucket) };
        let in_others = counter(self.view, &owner_key(&state.owner))?.saturating_sub(state.bytes);
        let allowed =
            allowed_by(account.quota).saturating_add(counter(self.view, &credit_key(&state.owner))?);
        Ok(Some(allowed.saturating_sub(in_others).min(by_bucket.unwrap_or(u64::MAX))))
    }
}

/// A bucket's protection period.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    pub state: Protection,
    /// The earliest time that a rewind can reach.
    pub oldest_ms: u64,
    pub limit_bytes: Option<u64>,
}

/// # Errors
/// If the state cannot be read.
pub fn status(view: &dyn View, bucket: BucketId, now_ms: u64) -> Result<Option<Status>, KvError> {
    let log = Log { view, bucket };
    let Some(state) = log.state()? else { return Ok(None) };
    Ok(Some(Status {
        oldest_ms: state.time_of(state.since, log.now(now_ms)?),
        limit_bytes: log.limit(&state)?,
        state,
    }))
}

/// The next buckets from `from` on that have an undo log, including deleted ones. Empty at the end.
///
/// # Errors
/// If the state cannot be read.
pub fn statuses(view: &dyn View, from: BucketId, now_ms: u64) -> Result<Vec<(BucketId, Status)>, KvError> {
    let (start, end, mut found) = (Section::State.key(&[from.0]), Section::Log.key(&[]), Vec::new());
    for (key, _) in scan::<Protection>(view, &start[..]..&end[..], PAGE / 10)? {
        let bucket = BucketId(last_number(&key));
        found.extend(status(view, bucket, now_ms)?.map(|status| (bucket, status)));
    }
    Ok(found)
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Held {
    pub node: NodeId,
    pub version: VersionId,
    pub bytes: u64,
    pub key: Vec<u8>,
}

/// Versions, and the `after` of the next page.
pub type HeldPage = (Vec<Held>, Option<Vec<u8>>);

/// The held versions that were saved in `saved_ms` and whose file was at or below `root`, when they ended or when it last changed.
///
/// # Errors
/// If the state cannot be read.
pub fn held(
    view: &dyn View,
    bucket: BucketId,
    root: &[u8],
    saved_ms: &Range<u64>,
    after: &[u8],
) -> Result<HeldPage, KvError> {
    let (log, prefix) = (Log { view, bucket }, Section::Pin.key(&[bucket.0]));
    let (start, end) = ([&prefix[..], after, &[0]].concat(), prefix_end(&prefix));
    let pins = scan::<Pin>(view, if after.is_empty() { &prefix[..] } else { &start[..] }..&end[..], PAGE)?;
    let next = pins.get(PAGE - 1).map(|(key, _)| key[prefix.len()..].to_vec());
    let mut found = Vec::new();
    for (_, Pin { position, held, .. }) in pins {
        let Some(HeldVersion { version, .. }) =
            held.filter(|held| saved_ms.contains(&held.version.modified_ms))
        else {
            continue;
        };
        let newest = scan::<Pin>(view, &Section::Pin.key(&[bucket.0, version.node.0])[..]..&end[..], 1)?;
        for position in [position, u64::MAX - 1].into_iter().chain(newest.iter().map(|(_, pin)| pin.position))
        {
            let key = log.path_at(version.node, position)?.unwrap_or_default();
            if is_within(&key, root) {
                found.push(Held { node: version.node, version: version.id, bytes: version.bytes, key });
                break;
            }
        }
    }
    Ok((found, next))
}

/// The ETags of held versions.
///
/// # Errors
/// If the state cannot be read.
pub fn etags(
    view: &dyn View,
    bucket: BucketId,
    wanted: &[(NodeId, VersionId)],
) -> Result<Vec<Option<Etag>>, KvError> {
    let log = Log { view, bucket };
    wanted.iter().map(|(node, id)| Ok(log.content(*node, *id)?.map(|held| held.version.etag))).collect()
}

pub(crate) fn kept(
    view: &dyn View,
    bucket: BucketId,
    (node, id): (NodeId, VersionId),
) -> Result<Option<HeldVersion>, KvError> {
    Log { view, bucket }.content(node, id)
}

/// The bytes of a small version, also of a held one.
pub(crate) fn inline(
    view: &dyn View,
    bucket: BucketId,
    (node, id): (NodeId, VersionId),
) -> Result<Option<Vec<u8>>, KvError> {
    match query::inline(view, bucket, node, id)? {
        None => Ok(read::<Pin>(view, &pin_key(bucket, node, id))?.and_then(|pin| pin.held?.inline)),
        found => Ok(found),
    }
}
