//! The keys and queries of the backup to a second site.
//!
//! The table holds the settings, the totals, the progress, the upload queue by log index and by pack, and the deleted packs
//! whose copies are still on the target.

use crate::{
    keys::{self, Table},
    query,
    records::{
        Backup, BackupHistory, BackupKey, BackupPhase, BackupProgress, BackupTarget, BackupTotals, HandOver,
        Header, Pack, QueuedPack, Record, RemoteAccess,
    },
};
use holdfast_core::{
    ids::{PackId, PgId},
    kv::{Batch, KvError, View, prefix_end, scan_prefix},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, ops::ControlFlow};

/// Packs in one command or answer.
pub const PACKS_MAX: usize = 1000;

/// Queue entries that one query looks at.
const SCANNED_MAX: usize = 20_000;

fn key(kind: u8, rest: &[&[u8]]) -> Vec<u8> {
    [&keys::table(Table::Backup)[..], &[kind], &rest.concat()].concat()
}

pub(crate) fn settings_key() -> Vec<u8> {
    key(b's', &[])
}

pub(crate) fn totals_key() -> Vec<u8> {
    key(b't', &[])
}

pub(crate) fn progress_key() -> Vec<u8> {
    key(b'r', &[])
}

pub(crate) fn history_key() -> Vec<u8> {
    key(b'h', &[])
}

pub(crate) fn hand_over_key() -> Vec<u8> {
    key(b'o', &[])
}

pub(crate) fn former_site_key() -> Vec<u8> {
    key(b'f', &[])
}

pub(crate) fn former_group_key(id: PgId) -> Vec<u8> {
    key(b'g', &[&id.0.to_be_bytes()])
}

pub(crate) fn restore_key(id: u64) -> Vec<u8> {
    key(b'j', &[&id.to_be_bytes()])
}

pub(crate) fn queue_key(index: u64, id: PackId) -> Vec<u8> {
    key(b'q', &[&index.to_be_bytes(), &id.0])
}

pub(crate) fn queued_key(id: PackId) -> Vec<u8> {
    key(b'p', &[&id.0])
}

/// The value is the index of the deletion.
pub(crate) fn deleted_key(id: PackId) -> Vec<u8> {
    key(b'd', &[&id.0])
}

/// # Errors
/// If the state cannot be read. The same holds for all queries here.
pub fn settings(view: &(impl View + ?Sized)) -> Result<Option<Backup>, KvError> {
    query::read(view, &settings_key())
}

/// # Errors
/// See [`settings`].
pub fn hand_over(view: &(impl View + ?Sized)) -> Result<Option<HandOver>, KvError> {
    query::read(view, &hand_over_key())
}

/// All that the leader, the status and the health checks need. It has secrets. This is a wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupState {
    pub backup: Backup,
    pub totals: BackupTotals,
    pub progress: BackupProgress,
    pub header: Header,
    /// The lowest index under which a pack is queued.
    pub oldest_queued: Option<u64>,
}

/// The backup's state. The caller knows that no pack is queued below `queued_from`; 0 is always right.
///
/// # Errors
/// See [`settings`].
pub fn state(view: &(impl View + ?Sized), queued_from: u64) -> Result<Option<BackupState>, KvError> {
    let Some(backup) = settings(view)? else { return Ok(None) };
    let totals: BackupTotals = query::read(view, &totals_key())?.unwrap_or_default();
    let mut oldest_queued = None;
    if totals.queued_packs > 0 {
        scan_queue(view, (queued_from, PackId([0; 16])), |pack| {
            oldest_queued = Some(pack.index);
            ControlFlow::Break(())
        })?;
    }
    let progress = query::read(view, &progress_key())?.unwrap_or_default();
    let header = query::header(view)?.unwrap_or_default();
    Ok(Some(BackupState { backup, totals, progress, header, oldest_queued }))
}

/// The part of the settings that any host needs to ship and fetch packs. This is a wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackAccess {
    pub target: BackupTarget,
    pub access: Option<RemoteAccess>,
    pub pack_key: BackupKey,
    /// False until the leader has claimed the target, which may hold the backup of another cluster.
    pub ships: bool,
    pub refilling: bool,
    pub bytes_per_s: u64,
    /// Log indexes from an earlier run mean nothing.
    pub run: u64,
}

/// `None` while the backup is off.
///
/// # Errors
/// See [`settings`].
pub fn pack_access(view: &(impl View + ?Sized)) -> Result<Option<PackAccess>, KvError> {
    Ok(settings(view)?.filter(|backup| backup.phase != BackupPhase::Off).map(|backup| PackAccess {
        pack_key: backup.key.for_packs(),
        ships: backup.phase.ships() && backup.is_claimed,
        refilling: backup.refilling,
        bytes_per_s: backup.limits.bytes_per_s,
        run: backup.run,
        target: backup.target,
        access: backup.access,
    }))
}

fn scan_queue(
    view: &(impl View + ?Sized),
    (index, id): (u64, PackId),
    mut visit: impl FnMut(QueuedPack) -> ControlFlow<()>,
) -> Result<(), KvError> {
    let mut failure = None;
    view.scan(&queue_key(index, id), &prefix_end(&key(b'q', &[])), &mut |_, value| {
        match QueuedPack::from_bytes(value) {
            Ok(pack) => visit(pack),
            Err(error) => {
                failure = Some(error);
                ControlFlow::Break(())
            }
        }
    })?;
    failure.map_or(Ok(()), Err)
}

/// A part of the upload queue. This is a wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueuePage {
    pub packs: Vec<QueuedPack>,
    /// Where the next page begins, if there is one.
    pub next: Option<(u64, PackId)>,
    /// From the page's start on, no pack of any group is queued below this index, now or later.
    pub floor: u64,
}

/// The queued packs of `groups`, or of all groups, oldest first.
///
/// # Errors
/// See [`settings`].
pub fn queue(
    view: &(impl View + ?Sized),
    groups: Option<&BTreeSet<PgId>>,
    from: (u64, PackId),
    limit: usize,
) -> Result<QueuePage, KvError> {
    let floor = query::header(view)?.map_or(0, |header| header.applied_index);
    let (mut page, mut scanned) = (QueuePage { packs: Vec::new(), next: None, floor }, 0);
    scan_queue(view, from, |pack| {
        page.floor = page.floor.min(pack.index);
        if scanned == SCANNED_MAX || page.packs.len() >= limit.clamp(1, PACKS_MAX) {
            page.next = Some((pack.index, pack.id));
            return ControlFlow::Break(());
        }
        scanned += 1;
        if groups.is_none_or(|groups| groups.contains(&pack.id.pg())) {
            page.packs.push(pack);
        }
        ControlFlow::Continue(())
    })?;
    Ok(page)
}

/// A pack's state in the backup. This is a wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PackState {
    /// Queued, and it cannot be deleted before its upload.
    Held,
    Queued,
    /// The target should have it.
    Shipped,
    /// It has no live chunk or belongs to the metadata archive, so the target need not have it.
    NotNeeded,
    /// Its copy is removed when no retained snapshot needs it.
    Deleted,
    Unknown,
}

/// The state of each pack.
///
/// # Errors
/// See [`settings`].
pub fn pack_states(view: &(impl View + ?Sized), ids: &[PackId]) -> Result<Vec<PackState>, KvError> {
    let holds = settings(view)?.is_some_and(|backup| matches!(backup.phase, BackupPhase::Following { .. }));
    let state = |id: &PackId| {
        if view.get(&queued_key(*id))?.is_some() {
            return Ok(if holds { PackState::Held } else { PackState::Queued });
        }
        Ok(match query::pack(view, *id)? {
            Some(pack) if pack.needs_backup() => PackState::Shipped,
            Some(_) => PackState::NotNeeded,
            None if view.get(&deleted_key(*id))?.is_some() => PackState::Deleted,
            None => PackState::Unknown,
        })
    };
    ids.iter().map(state).collect()
}

/// Packs after `after` that were deleted at or before the log entry `upto`, and where to continue.
///
/// # Errors
/// See [`settings`].
pub fn deleted(
    view: &(impl View + ?Sized),
    after: Option<PackId>,
    upto: u64,
) -> Result<(Vec<PackId>, Option<PackId>), KvError> {
    let table = key(b'd', &[]);
    let start = after.map_or(table.clone(), |id| [deleted_key(id), vec![0]].concat());
    let (mut found, mut next, mut scanned) = (Vec::new(), None, 0);
    view.scan(&start, &prefix_end(&table), &mut |key, value| {
        let id = keys::tail(key).map(PackId);
        if keys::tail(value).is_some_and(|index| u64::from_be_bytes(index) <= upto) {
            found.extend(id);
        }
        scanned += 1;
        if scanned < SCANNED_MAX && found.len() < PACKS_MAX {
            return ControlFlow::Continue(());
        }
        next = id;
        ControlFlow::Break(())
    })?;
    Ok((found, next))
}

/// The history, and the metadata's clock.
///
/// # Errors
/// See [`settings`].
pub fn history(view: &(impl View + ?Sized)) -> Result<(BackupHistory, u64), KvError> {
    Ok((
        query::read(view, &history_key())?.unwrap_or_default(),
        query::header(view)?.unwrap_or_default().clock_ms,
    ))
}

/// The records of the restores into the running site, oldest first.
///
/// # Errors
/// See [`settings`].
pub fn restores(view: &(impl View + ?Sized)) -> Result<Vec<String>, KvError> {
    let found = scan_prefix(view, &key(b'j', &[]), usize::MAX)?;
    Ok(found.iter().map(|(_, text)| String::from_utf8_lossy(text).into_owned()).collect())
}

/// The packs that a restore of `view` needs, and no longer needs after `batch`, each with its size without parity.
///
/// # Errors
/// See [`settings`].
pub fn released(view: &(impl View + ?Sized), batch: &Batch) -> Result<Vec<(PackId, u64)>, KvError> {
    let (table, mut found) = (keys::table(Table::Pack), Vec::new());
    for (key, value) in batch.iter().filter(|(key, _)| key.starts_with(&table)) {
        if !value.map(Pack::from_bytes).transpose()?.is_some_and(|pack| pack.needs_backup())
            && let Some(id) = keys::tail(key).map(PackId)
            && let Some(pack) = query::pack(view, id)?.filter(Pack::needs_backup)
        {
            found.push((id, pack.bytes_without_parity()));
        }
    }
    Ok(found)
}
