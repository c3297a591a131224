//! Comparing what a device has with what the metadata says it should have, placement group by placement group.
//!
//! A device reads only the packs of its own groups, at a fixed rate and from a saved cursor, so the load on the metadata
//! does not grow with the stored data.

use super::Maintenance;
use holdfast_core::{
    codec,
    ids::{DeviceId, Epoch, PackId, PgId},
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::{
    ask::Packs,
    command::{Command, Outcome, Request},
    records::{Pack, Pg, PgSpec},
};
use holdfast_storage_node_server::Device;
use holdfast_storage_node_store::{Inventory, ShardError, ShardId};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
    time::Instant,
};
use tokio::time::sleep;

/// By how much the clock must have been ahead of whoever wrote a shard until it counts as old: clocks that are wrong by hours
/// are common, and what they wrote may be in use in a moment.
const FUTURE_MS: u64 = 7 * 24 * 3600 * 1000;

/// Packs that are compared at a time: bounds memory.
const PAGE: u32 = 1000;

/// Shards of a device that are read from its index at a time.
const INVENTORY_PAGE: usize = 1024;

/// Packs that one device compares, averaged over its rounds. A disk with 16 TB takes three and a half days.
const PACKS_PER_SECOND: usize = 100;

const CURSOR_NOTE: &str = "reconcile";

/// How much of a device is compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    /// One round's share, from the cursor on.
    Next,
    /// All of it, at full speed.
    Whole,
}

/// How far a device has been compared. It is stored in the device's index.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct Cursor {
    after: Option<PackId>,
    is_paced: bool,
}

/// Some packs of one group, and the range of names that they cover.
struct Span {
    packs: BTreeMap<PackId, Pack>,
    after: Option<PackId>,
    upto: PackId,
    last: bool,
}

impl Maintenance {
    pub(super) async fn reconcile_some(self, slot: DeviceId) -> Result<(), EngineError> {
        let Some(device) = self.engine.devices().local(slot) else { return Ok(()) };
        self.reconcile(&device, Extent::Next).await
    }

    /// Removes the shards that moved away from full devices, so that an added disk helps before the next round.
    pub(super) async fn clear_full_devices(self) -> Result<(), EngineError> {
        let mut full = self.engine.devices().in_service();
        full.retain(|device| device.nearly_full());
        for device in full {
            self.clear_other_groups(&device).await?;
        }
        Ok(())
    }

    /// Compares a device with a partition other than the root. The device's own duties do not wait for a partition that may be
    /// down, so this notices by itself that the device was opened again or that a scrub was asked for.
    pub(super) async fn reconcile_for_ever(self, slot: DeviceId) -> Result<(), EngineError> {
        let mut last: Option<(Weak<Device>, u64, Instant)> = None;
        loop {
            sleep(crate::PACE).await;
            let Some(device) = self.engine.devices().local(slot) else {
                last = Some((Weak::new(), 0, Instant::now()));
                continue;
            };
            let asked_ms = self.upkeep.settings().scrub_asked_ms;
            let extent = match &last {
                Some((known, known_ms, _))
                    if known.as_ptr() != Arc::as_ptr(&device) || *known_ms < asked_ms =>
                {
                    Extent::Whole
                }
                Some((_, _, at)) if at.elapsed() < self.config.reconcile_every => continue,
                Some(_) | None => Extent::Next,
            };
            match self.reconcile_if_mirrored(&device, extent).await {
                Ok(true) => last = Some((Arc::downgrade(&device), asked_ms, Instant::now())),
                Ok(false) => {}
                Err(error) => tracing::debug!(%error, "cannot compare a device with a partition; will retry"),
            }
        }
    }

    /// Until the partition knows of a replaced disk, it can still register packs that were written to the old one.
    async fn reconcile_if_mirrored(&self, device: &Arc<Device>, extent: Extent) -> Result<bool, EngineError> {
        let topology = self.engine.meta().shared_topology().await?;
        if !topology
            .devices
            .iter()
            .any(|(id, known)| (*id, known.incarnation) == (device.slot(), device.incarnation()))
        {
            return Ok(false);
        }
        self.reconcile(device, extent).await.map(|()| true)
    }

    fn cursor_note(&self) -> String {
        let partition = self.engine.partition();
        if partition.is_root() { CURSOR_NOTE.to_owned() } else { format!("{CURSOR_NOTE}.{partition}") }
    }

    /// Reports shards that the device lacks, and removes those that nothing needs.
    pub(super) async fn reconcile(&self, device: &Arc<Device>, extent: Extent) -> Result<(), EngineError> {
        self.engine.shared.placement.refresh().await?;
        self.compare_own_groups(device, extent).await?;
        self.clear_other_groups(device).await
    }

    /// Compares the groups that the device belongs to, from its cursor on.
    async fn compare_own_groups(&self, device: &Arc<Device>, extent: Extent) -> Result<(), EngineError> {
        let note = self.cursor_note();
        let Ok(saved) = device.blocking(move |device| device.index_note(&note)).await else { return Ok(()) };
        let saved: Option<Cursor> = saved.and_then(|bytes| {
            codec::decode("the saved progress of checking a device's shards against the metadata", &bytes)
                .ok()
        });
        // An index without a cursor is new or was rebuilt, and may lack much.
        let from_start = Cursor { after: None, is_paced: false };
        let mut cursor = saved.filter(|_| extent == Extent::Next).unwrap_or(from_start);
        let mut budget = PACKS_PER_SECOND * self.config.reconcile_every.as_secs().max(1) as usize;
        let placement = &self.engine.shared.placement;
        let first = cursor.after.map(|pack| pack.pg());
        let table = placement.table();
        for (id, _) in table.iter().filter(|(id, pg)| Some(*id) >= first && pg.uses(device.slot())) {
            loop {
                if cursor.is_paced && budget == 0 {
                    save_cursor(device, self.cursor_note(), cursor).await;
                    return Ok(());
                }
                let span = self.span(*id, cursor.after.filter(|pack| pack.pg() == *id)).await?;
                // As it is known now: the group may have moved since the last span.
                let Some(pg) = placement.pg(*id) else { break };
                let Some(missing) = self.compare(device, &pg, &span).await? else { return Ok(()) };
                // Where shards are missing, more may be, and the comparison does not wait.
                if missing == 0 {
                    budget = budget.saturating_sub(span.packs.len());
                }
                cursor.after = Some(span.upto);
                if !cursor.is_paced && !span.packs.is_empty() {
                    save_cursor(device, self.cursor_note(), cursor).await;
                }
                if span.last {
                    break;
                }
            }
        }
        save_cursor(device, self.cursor_note(), Cursor { after: None, is_paced: true }).await;
        Ok(())
    }

    /// Removes the device's shards of groups that it has left, or that were dropped. It reads only where there are some.
    async fn clear_other_groups(&self, device: &Arc<Device>) -> Result<(), EngineError> {
        let placement = &self.engine.shared.placement;
        let (dropped, mut done) = (placement.dropped_groups(), None);
        loop {
            let after = done.map(|pack| ShardId { pack, index: u8::MAX });
            let next = device.blocking(move |device| device.inventory(after, 1)).await;
            let Some(pack) = next.ok().and_then(|lines| Some(lines.first()?.id.pack)) else { return Ok(()) };
            let (id, end) = (pack.pg(), PackId::new(pack.pg(), [0xff; 12]));
            done = Some(end);
            match placement.pg(id) {
                // Only a pack's own partition can tell whether its shards are needed.
                _ if id.partition() != self.engine.partition() => {}
                Some(pg) if !pg.uses(device.slot()) && pg.previous.is_none() => {
                    let span = self.span(id, pack.before().filter(|before| before.pg() == id)).await?;
                    if self.compare(device, &pg, &span).await?.is_none() {
                        return Ok(());
                    }
                    done = Some(span.upto);
                }
                None if dropped.contains(&id) => {
                    let Some(left) = inventory_between(device, pack, false, end).await else { return Ok(()) };
                    // The metadata refuses to bar a pack that exists, so only orphans are deleted.
                    let span = Span { packs: BTreeMap::new(), after: None, upto: end, last: true };
                    let nowhere = Pg::from(PgSpec { epoch: Epoch(0), devices: Vec::new() });
                    self.remove_extra(device, left, &nowhere, &span).await?;
                }
                Some(_) | None => {}
            }
        }
    }

    /// The metadata is read before the inventory: a shard without a record may be newer than the records.
    async fn span(&self, pg: PgId, after: Option<PackId>) -> Result<Span, EngineError> {
        let page = self.engine.meta().ask(Packs { pg: Some(pg), after, limit: PAGE }).await?;
        let last = page.len() < PAGE as usize;
        let end = PackId::new(pg, [0xff; 12]);
        let upto = page.last().map(|(id, _)| *id).filter(|_| !last).unwrap_or(end);
        Ok(Span { packs: page.into_iter().collect(), after, upto, last })
    }

    /// The number of shards that the device was found to lack, or `None` if it could not be compared.
    async fn compare(
        &self,
        device: &Arc<Device>,
        pg: &Pg,
        span: &Span,
    ) -> Result<Option<usize>, EngineError> {
        let start = span.after.unwrap_or(PackId::new(span.upto.pg(), [0; 12]));
        let Some(inventory) = inventory_between(device, start, span.after.is_some(), span.upto).await else {
            return Ok(None);
        };
        let mine = |slot: &DeviceId| *slot == device.slot();
        let found: BTreeSet<ShardId> = inventory.iter().map(|entry| entry.id).collect();
        let mut expected: BTreeSet<ShardId> = BTreeSet::new();
        let mut missing = Vec::new();
        // A pack that is newer than the table is somewhere that the table does not know.
        for (id, pack) in span.packs.iter().filter(|(_, pack)| pack.epoch <= pg.epoch) {
            for (index, _) in pg.devices_at(pack.epoch).iter().enumerate().filter(|(_, slot)| mine(slot)) {
                let shard = ShardId { pack: *id, index: index as u8 };
                expected.insert(shard);
                if !found.contains(&shard) && pack.missing >> index & 1 == 0 {
                    missing.push((*id, pack.epoch, 1 << index));
                }
            }
        }
        let lacking = missing.len();
        if lacking > 0 {
            tracing::warn!(device = %device.slot(), shards = lacking, "shards missing from device: they will be rebuilt");
            let report = Command::ReportMissing { shards: missing };
            self.engine.meta().request(Request::idempotent(report)).await?;
        }
        // A group that moves has copies in two places, and the new ones may not be told of yet.
        let extra: Vec<Inventory> = if pg.previous.is_some() {
            Vec::new()
        } else {
            inventory.into_iter().filter(|entry| !expected.contains(&entry.id)).collect()
        };
        // What came back into its place while the inventory was read is no stray: the table is read once more.
        if !extra.is_empty() {
            self.engine.shared.placement.refresh().await?;
            let unmoved = self.engine.shared.placement.pg(span.upto.pg()).is_some_and(|now| now == *pg);
            if unmoved {
                self.remove_extra(device, extra, pg, span).await?;
            }
        }
        Ok(Some(lacking))
    }

    /// Deletes shards that are in the wrong place, and those whose pack does not exist once its name can never come into
    /// use.
    async fn remove_extra(
        &self,
        device: &Arc<Device>,
        extra: Vec<Inventory>,
        pg: &Pg,
        span: &Span,
    ) -> Result<(), EngineError> {
        let grace_ms = self.config().gc_grace.as_millis() as u64;
        let now_ms = unix_ms();
        // By a clock that was far ahead, what was written is of the future for as long.
        let old_enough = |entry: &&Inventory| {
            entry.written_ms.saturating_add(grace_ms) < now_ms
                || entry.written_ms > now_ms + grace_ms.max(FUTURE_MS)
        };
        let old: Vec<ShardId> = extra.iter().filter(old_enough).map(|entry| entry.id).collect();
        // Metadata that was reverted does not know the newer packs, or where older ones have moved.
        if old.is_empty() || !self.engine.meta().is_newer_than(&device.marks()).await? {
            return Ok(());
        }
        let (stray, orphans): (Vec<ShardId>, Vec<ShardId>) =
            old.into_iter().partition(|shard| span.packs.contains_key(&shard.pack));
        // Its right place must have it.
        let elsewhere = |shard: &ShardId| {
            span.packs
                .get(&shard.pack)
                .is_some_and(|pack| pack.epoch <= pg.epoch && pack.missing >> shard.index & 1 == 0)
        };
        let stray: Vec<ShardId> = stray.into_iter().filter(elsewhere).collect();
        delete(device, stray, "removing shards that moved to other devices").await;
        for some in orphans.chunks(PAGE as usize) {
            let bar = |id: &ShardId| Request::idempotent(Command::TombstonePacks { packs: vec![id.pack] });
            let outcomes = self.engine.meta().submit(some.iter().map(bar).collect()).await?;
            let barred = some.iter().zip(outcomes).filter(|(_, outcome)| *outcome == Outcome::Done);
            let barred: Vec<ShardId> = barred.map(|(id, _)| *id).collect();
            delete(device, barred, "removing shards that belong to no pack").await;
        }
        Ok(())
    }
}

async fn save_cursor(device: &Arc<Device>, note: String, cursor: Cursor) {
    if let Err(error) =
        device.blocking(move |device| device.set_index_note(&note, codec::encode(&cursor))).await
    {
        tracing::debug!(%error, "cannot save the progress of the device's inventory check");
    }
}

async fn delete(device: &Arc<Device>, shards: Vec<ShardId>, why: &str) {
    if shards.is_empty() {
        return;
    }
    tracing::info!(device = %device.slot(), shards = shards.len(), "{why}");
    if let Err(error) = device.blocking(move |device| device.delete(&shards)).await {
        tracing::warn!(%error, "cannot delete shards; will retry");
    }
}

/// A device's shards of packs from `start`, or above it, up to `upto`; `None` where the device fails.
async fn inventory_between(
    device: &Arc<Device>,
    start: PackId,
    above: bool,
    upto: PackId,
) -> Option<Vec<Inventory>> {
    let read = move |device: &Device| -> Result<Vec<Inventory>, ShardError> {
        let mut all: Vec<Inventory> = Vec::new();
        let first = if above { Some(start) } else { start.before() };
        let mut cursor = first.map(|pack| ShardId { pack, index: u8::MAX });
        loop {
            let page = device.inventory(cursor, INVENTORY_PAGE)?;
            let whole = page.len() == INVENTORY_PAGE;
            cursor = page.last().map(|entry| entry.id);
            let beyond = |entry: &Inventory| entry.id.pack > upto;
            let done = page.last().is_some_and(beyond);
            all.extend(page.into_iter().filter(|entry| !beyond(entry)));
            if done || !whole {
                return Ok(all);
            }
        }
    };
    let inventory = device.blocking(read).await;
    inventory.inspect_err(|error| tracing::warn!(%error, "cannot list the shards of a device")).ok()
}
