//! Queries for health reports: damaged packs and objects, usage by bucket, hosts in maintenance.
//!
//! Each query does a bounded amount of work.

use crate::{
    keys::{self, Table},
    list::{self, ListRequest, VersionItem, VersionShown},
    query,
    records::{Bucket, BucketUsage, Content, Maintenance, Pack, Pg, Record, SegmentRef, VersionName},
};
use holdfast_core::{
    ids::{BucketId, DeviceId, HostId, PackId, PgId, VersionId},
    kv::{KvError, View, prefix_end, scan_prefix},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
};

/// The most buckets in one page.
pub const BUCKETS_MAX: u32 = 1000;

/// Object versions that one page of [`damaged_objects`] checks.
const VERSIONS_PER_PAGE: usize = 500;

/// Chunk lookups after which a page of [`damaged_objects`] ends.
const CHUNKS_PER_PAGE: usize = 20_000;

/// Counts of the packs that are recorded as lacking shards.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PackDamage {
    pub degraded: u64,
    /// Fewer than k shards are intact.
    pub lost: u64,
    /// Enough shards are intact, but too many of them are on unreachable devices.
    pub blocked: u64,
    /// How many more shards the most endangered pack can lose.
    pub worst_spare: Option<u8>,
}

/// The placement table, and the devices that cannot be read.
struct Reach {
    groups: BTreeMap<PgId, Pg>,
    unreachable: BTreeSet<DeviceId>,
}

impl Reach {
    fn new(view: &dyn View, unreachable: &[DeviceId]) -> Result<Self, KvError> {
        let groups = if unreachable.is_empty() { Vec::new() } else { query::pgs(view)? };
        Ok(Self { groups: groups.into_iter().collect(), unreachable: unreachable.iter().copied().collect() })
    }

    fn is_readable(&self, id: PackId, pack: &Pack) -> bool {
        let devices = self.groups.get(&id.pg()).map_or(&[][..], |pg| pg.devices_at(pack.epoch));
        let away = devices.iter().enumerate().filter(|(_, device)| self.unreachable.contains(device));
        let missing = away.fold(pack.missing, |mask, (shard, _)| mask | 1 << shard);
        missing.count_ones() as usize <= pack.profile.parity()
    }

    /// An upper bound on the unreachable shards of any pack in a group.
    fn unreachable_in(&self, id: PgId) -> usize {
        let Some(pg) = self.groups.get(&id) else { return 0 };
        self.unreachable.iter().filter(|device| pg.uses(**device)).count()
    }
}

/// Counts up to `limit` degraded packs, the most endangered first.
///
/// # Errors
/// Like every query here: if the state cannot be read.
pub fn pack_damage(view: &dyn View, unreachable: &[DeviceId], limit: u32) -> Result<PackDamage, KvError> {
    let degraded = query::degraded(view, None, limit as usize)?;
    let Some((worst, _)) = degraded.first() else { return Ok(PackDamage::default()) };
    let mut damage =
        PackDamage { degraded: degraded.len() as u64, worst_spare: Some(*worst), ..PackDamage::default() };
    let reach = Reach::new(view, unreachable)?;
    for (spare, id) in degraded {
        // The index stores 0 both for "can lose no more" and for "lost".
        if spare > 0 && usize::from(spare) >= reach.unreachable_in(id.pg()) {
            continue;
        }
        let Some(pack) = query::pack(view, id)?.filter(|pack| pack.entries > 0) else { continue };
        if pack.is_lost() {
            damage.lost += 1;
        } else if !reach.is_readable(id, &pack) {
            damage.blocked += 1;
        }
    }
    Ok(damage)
}

/// Up to `limit` buckets whose names are at or after `from`.
fn buckets_from(view: &dyn View, from: &str, limit: usize) -> Result<Vec<Bucket>, KvError> {
    let mut found = Vec::new();
    view.scan(&keys::bucket_name(from), &prefix_end(&keys::table(Table::BucketName)), &mut |_, value| {
        found.push(Bucket::from_bytes(value));
        if found.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    found.into_iter().collect()
}

/// One page of buckets with their usage, by name, and whether more follow.
pub fn bucket_usage(
    view: &dyn View,
    after: &str,
    limit: u32,
) -> Result<(Vec<(String, BucketUsage)>, bool), KvError> {
    let limit = limit.clamp(1, BUCKETS_MAX) as usize;
    let buckets = buckets_from(view, &format!("{after}\0"), limit + 1)?;
    let more = buckets.len() > limit;
    let with_usage = |bucket: Bucket| Ok((bucket.name, query::usage(view, bucket.id)?.unwrap_or_default()));
    Ok((buckets.into_iter().take(limit).map(with_usage).collect::<Result<_, KvError>>()?, more))
}

/// Hosts that were put into maintenance, including those whose time has run out.
pub fn maintenance(view: &dyn View) -> Result<Vec<(HostId, Maintenance)>, KvError> {
    let record = |(key, value): &(Vec<u8>, Vec<u8>)| {
        let id = keys::tail(key).ok_or_else(|| {
            KvError::Storage(
                "the metadata record of a maintenance window is damaged: its key is too short".to_owned(),
            )
        })?;
        Ok((HostId(u64::from_be_bytes(id)), Maintenance::from_bytes(value)?))
    };
    scan_prefix(view, &keys::table(Table::Maintenance), usize::MAX)?.iter().map(record).collect()
}

/// Where the search for damaged objects continues.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct DamageCursor {
    pub bucket: String,
    /// The last version that was checked completely.
    key: Vec<u8>,
    version: Option<VersionName>,
    /// The next version, if it was checked in part: the number of segments done, and the damage found.
    partial: Option<(VersionId, usize, DamagedBytes)>,
}

impl DamageCursor {
    /// The start of a bucket, or of the first bucket after that name.
    pub fn start_of(bucket: String) -> Self {
        Self { bucket, ..Self::default() }
    }
}

/// Bytes of an object that cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct DamagedBytes {
    /// In packs with fewer than k intact shards.
    pub lost: u64,
    /// In packs that need an unreachable device.
    pub blocked: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DamagedVersion {
    pub bucket: String,
    pub key: Vec<u8>,
    pub version: VersionName,
    pub latest: bool,
    pub bytes: u64,
    pub damage: DamagedBytes,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct DamagePage {
    /// Can be empty although `next` is set.
    pub versions: Vec<DamagedVersion>,
    pub next: Option<DamageCursor>,
}

/// Checks the object versions that follow `from` in one bucket. Returns up to `limit` damaged ones.
pub fn damaged_objects(
    view: &dyn View,
    unreachable: &[DeviceId],
    from: &DamageCursor,
    limit: u32,
) -> Result<DamagePage, KvError> {
    let mut buckets = buckets_from(view, &from.bucket, 2)?.into_iter();
    let Some(bucket) = buckets.next() else { return Ok(DamagePage::default()) };
    let mut at =
        if bucket.name == from.bucket { from.clone() } else { DamageCursor::start_of(bucket.name.clone()) };
    let reach = Reach::new(view, unreachable)?;
    let request = ListRequest { after: at.key.clone(), max: VERSIONS_PER_PAGE, ..ListRequest::default() };
    let listing = list::list_versions(view, bucket.id, &request, at.version)?;
    let (mut versions, mut lookups) = (Vec::new(), 0);
    for item in listing.items {
        let VersionItem::Version(shown) = item else { continue };
        if versions.len() >= limit.max(1) as usize {
            return Ok(DamagePage { versions, next: Some(at) });
        }
        let resumed = at.partial.take().filter(|(id, ..)| *id == shown.id);
        let (done, mut damage) = resumed.map(|(_, done, damage)| (done, damage)).unwrap_or_default();
        for (index, segment) in segments_of(view, bucket.id, &shown)?.iter().enumerate().skip(done) {
            if lookups >= CHUNKS_PER_PAGE {
                at.partial = Some((shown.id, index, damage));
                return Ok(DamagePage { versions, next: Some(at) });
            }
            lookups += check_segment(view, &reach, segment, &mut damage)?;
        }
        let VersionShown { key, name: version, latest, bytes, .. } = shown;
        (at.key, at.version) = (key.clone(), Some(version));
        if damage != DamagedBytes::default() {
            versions.push(DamagedVersion {
                bucket: bucket.name.clone(),
                key,
                version,
                latest,
                bytes,
                damage,
            });
        }
    }
    let next = match listing.truncated {
        true => Some(at),
        false => buckets.next().map(|bucket| DamageCursor::start_of(bucket.name)),
    };
    Ok(DamagePage { versions, next })
}

fn segments_of(view: &dyn View, bucket: BucketId, shown: &VersionShown) -> Result<Vec<SegmentRef>, KvError> {
    let Some((node, _)) = query::newest(view, bucket, &shown.key)? else { return Ok(Vec::new()) };
    Ok(match query::version(view, bucket, node, shown.id)?.map(|(version, _)| version.content) {
        Some(Content::Segments(segments)) => segments,
        Some(Content::Inline) | None => Vec::new(),
    })
}

/// Adds the unreadable bytes of a segment to `damage`. Returns the number of lookups.
fn check_segment(
    view: &dyn View,
    reach: &Reach,
    wanted: &SegmentRef,
    damage: &mut DamagedBytes,
) -> Result<usize, KvError> {
    let Some(segment) = query::segment(view, wanted.id)? else {
        damage.lost += wanted.bytes;
        return Ok(1);
    };
    let ids: Vec<_> = segment.chunks.iter().map(|chunk| chunk.id).collect();
    for (chunk, found) in segment.chunks.iter().zip(query::locate(view, segment.domain, &ids)?) {
        match found.filter(|found| !found.pack.is_lost()) {
            None => damage.lost += u64::from(chunk.plain),
            Some(found) if reach.is_readable(found.chunk.pack, &found.pack) => {}
            Some(_) => damage.blocked += u64::from(chunk.plain),
        }
    }
    Ok(1 + ids.len())
}
