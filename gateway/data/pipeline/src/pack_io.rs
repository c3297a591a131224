//! Carrying out write and read sessions on devices.

use crate::{
    ReadFuture,
    engine::{EngineError, Shared, new_pack_id},
    fallback::Reader,
    pack_run::PackRun,
    placement::Group,
};
use bytes::Bytes;
use futures::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use holdfast_core::{
    ids::{ChunkId, DeviceId, DomainId, Epoch, PackId, PoolId},
    pack::Entry,
    profile::Profile,
};
use holdfast_erasure::ErasureCode;
use holdfast_gateway_common::clock::{Stopwatch, unix_ms};
use holdfast_gateway_object::{
    PackBuilder, ReadSession, SealedPack, WriteOutcome, WriteSession, open_chunk, suspects,
};
use holdfast_meta_raft_machine::{
    command::{Command, NewPack, PackChunk, Request},
    records::Pack,
};
use holdfast_storage_node_server::Flush;
use holdfast_storage_node_store::{Checksums, PutShard, ReadOptions, ShardError, ShardId, WriteClass};
use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

/// Times that a pack is written again because its placement group changed meanwhile.
pub const PLACEMENT_RETRIES: usize = 3;

/// The pause before devices that were busy are looked at again.
const BUSY_PAUSE: Duration = Duration::from_millis(50);

/// The pause before a zone that took no shard is looked at again.
const ZONE_PAUSE: Duration = Duration::from_millis(250);

/// A read that takes this long is hedged whatever the budget says.
const HUNG_AFTER: Duration = Duration::from_secs(2);

/// A prefetching read may take this long. Most are served from the cache, so beside them every seek would look late.
const PREFETCH_PATIENCE: Duration = Duration::from_millis(80);

/// Between the shards of a pack and its registration there are seconds, where nothing stops the process.
const WRITTEN_MAX: Duration = Duration::from_secs(30 * 60);

/// What writing the shards of one pack came to.
struct Attempt {
    outcome: WriteOutcome,
    stale: bool,
    full: bool,
}

/// A chunk to be read: where it is, and the pack it is in.
#[derive(Debug, Clone)]
pub struct Located {
    pub entry: Entry,
    pub pack: PackId,
    /// Tells where the pack's shards are.
    pub epoch: Epoch,
    pub shard_len: u32,
    /// Shards known to be missing.
    pub missing: u32,
}

/// A pack whose shards are durable, but for those `missing`. The metadata does not know it yet.
pub struct Written {
    sealed: SealedPack,
    profile: Profile,
    epoch: Epoch,
    missing: u32,
    since: SystemTime,
}

impl Written {
    /// Whether it was written so long ago that its shards may have been taken for nobody's: the process was suspended.
    pub fn is_old(&self) -> bool {
        self.since.elapsed().is_ok_and(|age| age > WRITTEN_MAX)
    }

    pub fn id(&self) -> PackId {
        self.sealed.id
    }

    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// What the metadata is to know of it.
    pub fn registration(&self) -> NewPack {
        let chunk = |entry: &Entry| PackChunk { entry: *entry, moved_from: None };
        NewPack {
            id: self.sealed.id,
            domain: self.sealed.domain,
            profile: self.profile,
            epoch: self.epoch,
            shard_len: self.sealed.shard_len,
            missing: self.missing,
            chunks: self.sealed.entries.iter().map(chunk).collect(),
        }
    }
}

impl Shared {
    /// Closes a pack and makes its shards durable.
    pub fn write_pack<'a>(
        self: &'a Arc<Self>,
        builder: PackBuilder,
        domain: DomainId,
        class: WriteClass,
    ) -> BoxFuture<'a, Result<Written, EngineError>> {
        self.write_pack_of(PackRun::single(), builder, domain, class)
    }

    pub(crate) fn write_pack_of<'a>(
        self: &'a Arc<Self>,
        run: PackRun,
        builder: PackBuilder,
        domain: DomainId,
        class: WriteClass,
    ) -> BoxFuture<'a, Result<Written, EngineError>> {
        Box::pin(async move {
            if class == WriteClass::User {
                self.config.foreground.served();
            }
            let choice = self.choose_group(run.seed, domain.pool(), class).await?;
            self.metrics.pack_fill.observe(builder.plain() as f64);
            self.metrics.plain_bytes.inc_by(builder.plain() as u64);
            self.metrics.stored_bytes.inc_by(builder.stored() as u64);
            let sealed = builder.seal(new_pack_id(choice.0.id), domain, &choice.0.pool.code);
            self.write_sealed(sealed, choice, class, run.flush()).await
        })
    }

    /// A group for a new pack, and the mask of its devices that take no writes. Where devices are only too busy for a quorum,
    /// they are waited for.
    async fn choose_group(
        &self,
        seed: u64,
        pool: PoolId,
        class: WriteClass,
    ) -> Result<(Group, u32), EngineError> {
        let for_user = class == WriteClass::User;
        let given_up = tokio::time::Instant::now() + self.config.write_timeout;
        loop {
            let choice = self.placement.choose_with(seed, pool, for_user).ok_or(EngineError::Full)?;
            if choice.0.has_quorum_without(choice.1)
                || !self.placement.has_able_group(pool, for_user)
                || tokio::time::Instant::now() >= given_up
            {
                return Ok(choice);
            }
            tokio::time::sleep(BUSY_PAUSE).await;
        }
    }

    /// Writes a pack again whose placement group changed before it was registered.
    pub fn write_again<'a>(
        self: &'a Arc<Self>,
        pack: Written,
    ) -> BoxFuture<'a, Result<Written, EngineError>> {
        Box::pin(async move {
            let class = WriteClass::User;
            let (sealed, choice) = self.place_again(pack.sealed, pack.profile, class).await?;
            self.write_sealed(sealed, choice, class, Flush::Now).await
        })
    }

    /// Reads the table again, and finds the pack's group at its new epoch. If the group was dropped because its pool
    /// changed, the pack is sealed for another one.
    async fn place_again(
        &self,
        sealed: SealedPack,
        profile: Profile,
        class: WriteClass,
    ) -> Result<(SealedPack, (Group, u32)), EngineError> {
        self.placement.refresh().await?;
        if let Some(group) = self.placement.group(sealed.id.pg()) {
            return Ok((sealed, (group, 0)));
        }
        let choice = self.choose_group(rand::random(), sealed.domain.pool(), class).await?;
        Ok((self.seal_again(&sealed, profile, &choice.0), choice))
    }

    /// Makes a pack's shards durable, in another group where this one turns out not to take it.
    async fn write_sealed(
        self: &Arc<Self>,
        mut sealed: SealedPack,
        (mut group, mut unavailable): (Group, u32),
        class: WriteClass,
        flush: Flush,
    ) -> Result<Written, EngineError> {
        let (id, mut was_full) = (sealed.domain.pool(), false);
        for _ in 0..PLACEMENT_RETRIES {
            let (profile, quorum) = (group.pool.profile(), group.pool.profile().write_quorum());
            let since = SystemTime::now();
            let attempt = self.write_to_live_zones(&sealed, &group, unavailable, class, flush).await;
            was_full = attempt.full;
            match attempt.outcome {
                WriteOutcome::Durable { missing } => {
                    return Ok(Written { sealed, profile, epoch: group.epoch, missing, since });
                }
                WriteOutcome::Failed { .. } if attempt.stale => {
                    (sealed, (group, unavailable)) = self.place_again(sealed, profile, class).await?;
                }
                // The shards that were written would use up the reserve of the other disks with each retry.
                WriteOutcome::Failed { .. } if attempt.full && class != WriteClass::User => {
                    for (index, slot) in
                        (0u8..).zip(&group.devices).filter(|(i, _)| unavailable >> i & 1 == 0)
                    {
                        if let Some(device) = self.placement.devices.get(*slot) {
                            let _left_to_reconciliation =
                                device.delete(vec![ShardId { pack: sealed.id, index }]).await;
                        }
                    }
                    return Err(EngineError::Full);
                }
                WriteOutcome::Failed { durable } => {
                    // Devices that seemed usable have failed or are full. Another group may do without them.
                    let choice = self.choose_group(rand::random(), id, class).await.ok();
                    let nobody_else = choice.as_ref().is_none_or(|(_, mask)| *mask != 0);
                    let able = |(other, mask): &(Group, u32)| {
                        other.id != group.id && other.has_quorum_without(*mask)
                    };
                    if let Some((other, mask)) = choice.filter(able) {
                        sealed = self.seal_again(&sealed, profile, &other);
                        (group, unavailable) = (other, mask);
                        continue;
                    }
                    let full = attempt.full || (nobody_else && self.placement.is_full(id));
                    return Err(if full {
                        EngineError::Full
                    } else {
                        EngineError::BelowQuorum { durable, quorum }
                    });
                }
            }
        }
        let quorum = group.pool.profile().write_quorum();
        Err(if was_full { EngineError::Full } else { EngineError::BelowQuorum { durable: 0, quorum } })
    }

    /// Writes one chunk as a pack of a given name; `None` where that name's placement group does not take it, or, where it
    /// must be `whole`, is not.
    pub fn write_named<'a>(
        self: &'a Arc<Self>,
        id: PackId,
        domain: DomainId,
        chunk: &'a [u8],
        whole: bool,
    ) -> BoxFuture<'a, Result<Option<NewPack>, EngineError>> {
        Box::pin(async move {
            let Some(group) = self.placement.group(id.pg()) else { return Ok(None) };
            let pool = &group.pool;
            let unavailable = self.placement.unavailable(&group.devices, false);
            if whole && unavailable != 0 {
                return Ok(None);
            }
            let mut builder = PackBuilder::new(self.buffers.take());
            builder.add(ChunkId::of(chunk), chunk);
            let sealed = builder.seal(id, domain, &pool.code);
            let (class, since) = (WriteClass::Maintenance, SystemTime::now());
            let attempt = self.write_shards(&sealed, &group, unavailable, class, Flush::Now).await;
            if attempt.stale {
                self.placement.refresh().await?;
            }
            let WriteOutcome::Durable { missing } = attempt.outcome else { return Ok(None) };
            let written = Written { sealed, profile: pool.profile(), epoch: group.epoch, missing, since };
            Ok(Some(written.registration()))
        })
    }

    /// The same pack for another group. What was written of the first is no pack's, and is removed in time.
    fn seal_again(&self, sealed: &SealedPack, profile: Profile, group: &Group) -> SealedPack {
        let data: Vec<u8> = sealed.shards[..profile.data()].concat();
        let mut builder = PackBuilder::new(self.buffers.take());
        for entry in &sealed.entries {
            let stored = &data[entry.offset as usize..(entry.offset + entry.stored) as usize];
            builder.add_stored(entry, stored);
        }
        builder.seal(new_pack_id(group.id), sealed.domain, &group.pool.code)
    }

    /// Writes the shards, and waits for a zone that took none until it is back, or the leader has it as down.
    ///
    /// After the write timeout the pack counts without that zone, so a fault that only this host sees stops no write.
    async fn write_to_live_zones(
        self: &Arc<Self>,
        sealed: &SealedPack,
        group: &Group,
        unavailable: u32,
        class: WriteClass,
        flush: Flush,
    ) -> Attempt {
        let deadline = tokio::time::Instant::now() + self.config.write_timeout;
        let mut attempt = self.write_shards(sealed, group, unavailable, class, flush).await;
        while let WriteOutcome::Durable { missing } = attempt.outcome
            && self.placement.skips_live_zone(group, missing)
            && !(attempt.stale || attempt.full)
            && tokio::time::Instant::now() < deadline
        {
            tokio::time::sleep(ZONE_PAUSE).await;
            let unavailable = self.placement.unavailable(&group.devices, class == WriteClass::User);
            if missing & !unavailable != 0 && self.placement.skips_live_zone(group, missing) {
                attempt = self.write_shards(sealed, group, unavailable, class, flush).await;
            }
        }
        attempt
    }

    async fn write_shards(
        self: &Arc<Self>,
        sealed: &SealedPack,
        group: &Group,
        unavailable: u32,
        class: WriteClass,
        flush: Flush,
    ) -> Attempt {
        let &Group { ref devices, epoch, ref pool, .. } = group;
        let watch = Stopwatch::start();
        let config = &self.config;
        let mut session = WriteSession::new(
            pool.profile(),
            unavailable,
            watch.now(),
            config.write_patience,
            config.write_timeout,
        );
        let mut puts = FuturesUnordered::new();
        for (index, payload) in sealed.shards.iter().enumerate().filter(|(i, _)| unavailable >> i & 1 == 0) {
            let Some(device) = self.placement.devices.get(devices[index]) else {
                session.handle_result(index, false);
                continue;
            };
            let id = ShardId { pack: sealed.id, index: index as u8 };
            let shard = PutShard { id, epoch, class, now_ms: unix_ms(), payload: payload.clone() };
            puts.push(async move { (index, device.put(shard, flush).await) });
        }
        let (mut stale, mut full) = (false, false);
        loop {
            let now = watch.now();
            let outcome = session.poll_outcome(now);
            let awaits_zone = !puts.is_empty()
                && now < config.write_timeout
                && matches!(outcome, Some(WriteOutcome::Durable { missing }) if self.placement.skips_live_zone(group, missing));
            if let Some(outcome) = outcome.filter(|_| !awaits_zone) {
                // Late shards go on in the background: what the devices have is reconciled with the metadata later. Of a pack that
                // is none, no more is written.
                if !puts.is_empty() && matches!(outcome, WriteOutcome::Durable { .. }) {
                    tokio::spawn(puts.for_each(|_| std::future::ready(())));
                } else if full && class != WriteClass::User {
                    // The caller deletes these shards, so they must have arrived.
                    let _timed_out = tokio::time::timeout(config.write_timeout, puts.count()).await;
                }
                return Attempt { outcome, stale, full };
            }
            tokio::select! {
                Some((index, result)) = puts.next() => {
                    match &result {
                        Ok(()) => {}
                        Err(ShardError::StaleEpoch { .. }) => stale = true,
                        Err(ShardError::Full { .. }) => full = true,
                        Err(error @ ShardError::Unreachable(_)) => {
                            tracing::debug!(pack = %sealed.id, index, %error, "shard write failed");
                        }
                        Err(error) => tracing::warn!(pack = %sealed.id, index, %error, "shard write failed"),
                    }
                    session.handle_result(index, result.is_ok());
                }
                () = tokio::time::sleep(ZONE_PAUSE), if awaits_zone => {}
                // The quorum waits for a disk. If that is sick, the caller tries another group.
                () = tokio::time::sleep(config.write_patience), if class == WriteClass::User && !full => {
                    if self.placement.has_healthier_group(sealed.domain.pool(), devices) {
                        (0..devices.len()).for_each(|index| session.handle_result(index, false));
                    }
                }
                () = tokio::time::sleep_until(watch.instant(session.poll_timeout(now))) => {}
            }
        }
    }

    /// Reads `len` bytes from `offset` of a pack's data, avoiding shards, and which shards gave them.
    fn read_range<'a>(
        self: &'a Arc<Self>,
        (pack, epoch): (PackId, Epoch),
        shard_len: u32,
        offset: u32,
        len: u32,
        (avoid, reserve): (u32, u32),
        options: ReadOptions,
    ) -> ReadFuture<'a, Result<(Vec<Bytes>, u32), EngineError>> {
        Box::pin(async move {
            let devices =
                self.placement.devices_of(pack, epoch).await?.ok_or(EngineError::Unreadable(pack))?;
            let code = &self.placement.pool_of(pack.pg()).ok_or(EngineError::Unreadable(pack))?.code;
            // Whoever names a reserve has chosen the devices already.
            let slow = if reserve == 0 { self.slow_shards(&devices, code.profile(), avoid) } else { 0 };
            let range = (pack, epoch, shard_len, offset, len);
            let read = |avoid| self.read_range_from(code, &devices, range, (avoid, reserve), options);
            if slow != 0
                && let Ok(found) = read(avoid | slow).await
            {
                return Ok(found);
            }
            read(avoid).await
        })
    }

    /// Shards on devices that are late time and again, no more than can be done without.
    fn slow_shards(&self, devices: &[DeviceId], profile: Profile, avoid: u32) -> u32 {
        let now = self.started.now();
        let mut spare = profile.parity().saturating_sub(avoid.count_ones() as usize);
        let mut slow = 0;
        for (shard, device) in devices.iter().enumerate().filter(|(shard, _)| avoid >> shard & 1 == 0) {
            if spare > 0 && self.stragglers.is_one(*device, now) {
                slow |= 1 << shard;
                spare -= 1;
            }
        }
        slow
    }

    async fn read_range_from(
        self: &Arc<Self>,
        code: &ErasureCode,
        devices: &[DeviceId],
        (pack, epoch, shard_len, offset, len): (PackId, Epoch, u32, u32, u32),
        (avoid, reserve): (u32, u32),
        options: ReadOptions,
    ) -> Result<(Vec<Bytes>, u32), EngineError> {
        let mut session = ReadSession::with_reserve(code, shard_len, (offset, len), avoid, reserve);
        let mut fetches = FuturesUnordered::new();
        let mut damaged = 0u32;
        let mut late_at: Option<tokio::time::Instant> = None;
        let began = self.started.now();
        self.hedges.count_read();
        loop {
            while let Some(fetch) = session.poll_fetch() {
                let device = devices.get(fetch.shard).and_then(|device| self.placement.devices.get(*device));
                let least = if options.prefetch { PREFETCH_PATIENCE } else { Duration::ZERO };
                let patience = self.latency.late_after(fetch.len, self.config.hedge_after).max(least);
                fetches.push(async move {
                    let Some(device) = device else { return (fetch, None) };
                    let id = ShardId { pack, index: fetch.shard as u8 };
                    let watch = Stopwatch::start();
                    let read = device.read_with(id, fetch.offset, fetch.len, options).await;
                    // A preloaded shard says nothing about its disk, and beside it every client's read would look late.
                    if read.is_ok() && reserve == 0 {
                        let taken = watch.now();
                        self.latency.record(fetch.len, taken);
                        if taken < patience {
                            self.stragglers.prompt(devices[fetch.shard]);
                        }
                    }
                    (fetch, Some(read))
                });
                late_at.get_or_insert_with(|| tokio::time::Instant::now() + patience);
            }
            if let Some(result) = session.poll_result() {
                if damaged != 0 {
                    self.report(pack, epoch, damaged);
                }
                if let Ok(pieces) = result {
                    return Ok((pieces, session.used()));
                }
                // The other shards that failed were never looked at, so they may be intact.
                let lost = avoid | damaged | (session.failed() & self.placement.removed(devices));
                let exceeds_parity = |mask: u32| mask.count_ones() as usize > code.profile().parity();
                if exceeds_parity(lost) {
                    return Err(EngineError::Unreadable(pack));
                }
                let long_away = session.failed() & self.placement.long_away(devices);
                return Err(EngineError::DisksUnreachable {
                    pack,
                    is_recent: !exceeds_parity(lost | long_away),
                });
            }
            tokio::select! {
                Some((fetch, read)) = fetches.next() => {
                    let bytes = match read {
                        Some(Ok(bytes)) => Some(bytes),
                        Some(Err(ShardError::Damaged | ShardError::NotFound | ShardError::Disk(_))) => {
                            damaged |= 1 << fetch.shard;
                            None
                        }
                        Some(Err(_)) | None => None,
                    };
                    session.handle_fetched(fetch, bytes);
                }
                () = tokio::time::sleep_until(late_at.unwrap_or_else(tokio::time::Instant::now)) => {
                    let now = self.started.now();
                    late_at = Some(tokio::time::Instant::now() + self.config.hedge_after);
                    if now < began + HUNG_AFTER && !self.hedges.take(now) {
                        continue;
                    }
                    let late = session.pending().filter_map(|shard| devices.get(shard));
                    late.for_each(|device| self.stragglers.late(*device, began, now));
                    self.metrics.hedged_reads.inc();
                    session.handle_late();
                }
            }
        }
    }

    /// Tells the metadata of shards found bad, without waiting.
    pub fn report(&self, pack: PackId, epoch: Epoch, mask: u32) {
        self.metrics.bad_shards.inc_by(u64::from(mask.count_ones()));
        tracing::warn!(%pack, mask, "missing or damaged shards found, reading from the others until they are repaired");
        let report = Command::ReportMissing { shards: vec![(pack, epoch, mask)] };
        let report = self.meta.submit(vec![Request::idempotent(report)]);
        tokio::spawn(async move {
            if let Err(error) = report.await {
                tracing::warn!(%error, "cannot report bad shards, a later read or scrub will find them again");
            }
        });
    }

    /// Reads chunks that follow one another in one pack; each is verified to be itself.
    ///
    /// # Errors
    /// [`EngineError::Unreadable`] or [`EngineError::DisksUnreachable`] if neither the disks nor the backup supply the
    /// chunks, [`EngineError::BackupUnavailable`] if the backup is needed and does not answer.
    pub(crate) async fn read_chunks(
        self: &Arc<Self>,
        run: &[Located],
        prefetch: bool,
    ) -> Result<Vec<Bytes>, EngineError> {
        let (Some(first), Some(last)) = (run.first(), run.last()) else { return Ok(Vec::new()) };
        let error = match self.read_chunks_from_devices(run, prefetch).await {
            Err(error) if error.is_failed_read() => error,
            other => return other,
        };
        let pack = self.fetch_from_backup(first.pack, first.epoch, Reader::Client).await?.ok_or(error)?;
        let range = first.entry.offset as usize..(last.entry.offset + last.entry.stored) as usize;
        // A copy, because a slice would keep the whole pack in memory.
        let chunks = pack.0.get(range).and_then(|bytes| open_run(run, &[Bytes::copy_from_slice(bytes)]));
        chunks.ok_or(EngineError::Unreadable(first.pack))
    }

    async fn read_chunks_from_devices(
        self: &Arc<Self>,
        run: &[Located],
        prefetch: bool,
    ) -> Result<Vec<Bytes>, EngineError> {
        let (Some(first), Some(last)) = (run.first(), run.last()) else { return Ok(Vec::new()) };
        self.config.foreground.served();
        let offset = first.entry.offset;
        let len = last.entry.offset + last.entry.stored - offset;
        let read = |avoid, checksums| {
            let options = ReadOptions { checksums, prefetch };
            self.read_range((first.pack, first.epoch), first.shard_len, offset, len, (avoid, 0), options)
        };
        let mut used = 0;
        // The chunks' hashes verify every byte. The blocks' checksums are needed only to find the damaged shard.
        for checksums in [Checksums::Skip, Checksums::Verify] {
            let (pieces, shards) = match read(first.missing, checksums).await {
                Err(error) if error.is_failed_read() && first.missing != 0 => read(0, checksums).await?,
                other => other?,
            };
            if let Some(chunks) = open_run(run, &pieces) {
                return Ok(chunks);
            }
            used = shards;
        }
        // Every block has its checksum, and still a chunk is not itself: a device lies.
        let pool = self.placement.pool_of(first.pack.pg());
        let parity = pool.map_or(0, |pool| pool.profile().parity());
        let mut failure = EngineError::Unreadable(first.pack);
        for avoid in suspects(used, parity) {
            let pieces = match read(avoid, Checksums::Verify).await {
                Ok((pieces, _)) => pieces,
                Err(error @ EngineError::DisksUnreachable { .. }) => {
                    failure = error;
                    continue;
                }
                Err(_) => continue,
            };
            if let Some(chunks) = open_run(run, &pieces) {
                tracing::error!(pack = %first.pack, mask = avoid, "disk returned wrong data with valid checksums");
                self.report(first.pack, first.epoch, avoid);
                return Ok(chunks);
            }
        }
        Err(failure)
    }

    /// All data shards of a pack, as one range, and what its table says of it. Table and chunks are verified, so that a
    /// device that lies is not believed when others are rebuilt from it. If the devices cannot supply the pack, the backup does.
    pub fn read_pack<'a>(
        self: &'a Arc<Self>,
        id: PackId,
        pack: &'a Pack,
    ) -> BoxFuture<'a, Result<(Bytes, holdfast_core::pack::Contents), EngineError>> {
        self.read_pack_sparing(id, pack, 0)
    }

    /// As [`Shared::read_pack`]. Unless `reserve` is empty, the other shards are preloaded, and are read first.
    pub(crate) fn read_pack_sparing<'a>(
        self: &'a Arc<Self>,
        id: PackId,
        pack: &'a Pack,
        reserve: u32,
    ) -> BoxFuture<'a, Result<(Bytes, holdfast_core::pack::Contents), EngineError>> {
        Box::pin(async move {
            let len = pack.shard_len * pack.profile.data() as u32;
            let mut avoid_sets = vec![pack.missing];
            if pack.missing != 0 {
                avoid_sets.push(0);
            }
            let options = ReadOptions { prefetch: reserve != 0, ..ReadOptions::VERIFIED };
            let read =
                |avoid| self.read_range((id, pack.epoch), pack.shard_len, 0, len, (avoid, reserve), options);
            // The first error counts: for a job, a shard that is recorded as missing is lost.
            let (mut lied, mut failure) = (false, None);
            for avoid in avoid_sets {
                match read(avoid).await.map(|(pieces, _)| whole_pack(id, pieces)) {
                    Ok(Some(found)) => return Ok(found),
                    Ok(None) => lied = true,
                    Err(error) => failure = failure.or(Some(error)),
                }
            }
            // Only where enough could be read, and was wrong, does a device lie: it is found by leaving some out.
            let all = ((1u64 << pack.profile.total()) - 1) as u32;
            for avoid in suspects(all, pack.profile.parity()).into_iter().filter(|_| lied) {
                let Ok((pieces, _)) = read(avoid).await else { continue };
                if let Some(found) = whole_pack(id, pieces) {
                    return Ok(found);
                }
            }
            let fetched = self.fetch_from_backup(id, pack.epoch, Reader::Job).await?;
            fetched.map(Arc::unwrap_or_clone).ok_or(failure.unwrap_or(EngineError::Unreadable(id)))
        })
    }
}

/// A pack's bytes and its table, where both are what they should be.
pub fn whole_pack(id: PackId, pieces: Vec<Bytes>) -> Option<(Bytes, holdfast_core::pack::Contents)> {
    let whole = Bytes::from(pieces.concat());
    let footer = &whole[whole.len().checked_sub(holdfast_core::pack::FOOTER_BYTES)?..];
    let tail = holdfast_core::pack::table_bytes(footer).ok()?;
    let table_at = whole.len().checked_sub(tail)?;
    let contents = holdfast_core::pack::contents(&whole[table_at..], whole.len()).ok()?;
    // Parity is of all bytes, those between chunks and table among them.
    let end = contents.entries.iter().map(|entry| (entry.offset + entry.stored) as usize).max();
    let is_filled = whole.get(end.unwrap_or(0)..table_at)?.iter().all(|byte| *byte == 0);
    let right =
        is_filled && contents.pack == id && contents.entries.iter().all(|entry| is_itself(&whole, entry));
    right.then_some((whole, contents))
}

/// Whether a pack holds the chunk that its table says.
fn is_itself(whole: &Bytes, entry: &Entry) -> bool {
    let stored = whole.slice(entry.offset as usize..(entry.offset + entry.stored) as usize);
    open_chunk(entry.chunk, entry.codec, stored, entry.plain as usize).is_ok()
}

/// Cuts a run's bytes into its chunks and verifies each; `None` where one is not itself.
fn open_run(run: &[Located], pieces: &[Bytes]) -> Option<Vec<Bytes>> {
    let base = run.first()?.entry.offset;
    run.iter()
        .map(|located| {
            let entry = &located.entry;
            let stored = slice(pieces, (entry.offset - base) as usize, entry.stored as usize)?;
            open_chunk(entry.chunk, entry.codec, stored, entry.plain as usize).ok()
        })
        .collect()
}

/// `len` bytes from `offset` of the pieces as a whole: shared where they lie in one piece.
fn slice(pieces: &[Bytes], mut offset: usize, len: usize) -> Option<Bytes> {
    let mut parts = Vec::new();
    let mut left = len;
    for piece in pieces {
        if offset >= piece.len() {
            offset -= piece.len();
            continue;
        }
        let take = left.min(piece.len() - offset);
        parts.push(piece.slice(offset..offset + take));
        offset = 0;
        left -= take;
        if left == 0 {
            break;
        }
    }
    match (left, parts.as_slice()) {
        (0, [one]) => Some(one.clone()),
        (0, _) => Some(Bytes::from(parts.concat())),
        (_, _) => None,
    }
}
