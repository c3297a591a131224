//! What devices have sent lately, or may read: they may lean on it in commits.

use super::{
    Signed,
    arriving::Arriving,
    parked::Parked,
    shelf::{Named, Shelf},
    stage::Staged,
};
use holdfast_core::{
    ids::{ChunkId, DomainId, PartitionId, SegmentId},
    limits::SEGMENT_CHUNKS_MAX,
};
use holdfast_gateway_bucket::BucketView;
use holdfast_gateway_pipeline::{
    engine::{EngineError, Shared, new_segment_id},
    upload::LeaseKeeper,
};
use holdfast_meta_raft_machine::{
    ask::ChunksOf,
    command::{Command, Rejection, Request},
    records::ChunkRef,
};
use std::{
    collections::{BTreeMap, HashMap, HashSet, hash_map::Entry},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::sync::{RwLock, RwLockReadGuard};

/// Chunks that are remembered of one device, which bounds the files that it can commit without staging them; and of all of them.
const REMEMBERED_MAX: usize = 1 << 20;
const REMEMBERED_BY_ALL: usize = 2 << 20;

/// What was sent and not committed is given up after so long: the largest file takes less over the slowest line.
const REMEMBERED_FOR: Duration = Duration::from_secs(7 * 24 * 3600);

/// And after so long where its owner has no room for more.
const KEPT_WITHOUT_ROOM: Duration = Duration::from_secs(3600);

/// A device in one partition. Leases and segments do not reach beyond a partition.
type Sender = (String, PartitionId);

/// Devices that have sent something lately.
#[derive(Default)]
pub(super) struct Sent {
    devices: Mutex<HashMap<Sender, Arc<SentBy>>>,
    /// Chunks that are remembered of all.
    total: Arc<AtomicUsize>,
}

/// What one device has sent, or may read.
pub(super) struct SentBy {
    known: Mutex<Known>,
    pub arriving: Arriving,
    pub staged: Staged,
    /// Keeps what it sent from being collected before it is committed.
    lease: tokio::sync::Mutex<Option<(LeaseKeeper, Instant)>>,
    /// The same once it has stopped sending.
    parked: tokio::sync::Mutex<Parked>,
    /// Held by whoever writes what it sends, until that is known here.
    writing: RwLock<()>,
    total: Arc<AtomicUsize>,
}

#[derive(Default)]
struct Known {
    chunks: HashMap<(Shelf, ChunkId), Chunk>,
    /// How many of them are uncommitted: a commit must not have to look at all.
    uncommitted: usize,
    /// And how many bytes those are, by whose they will be.
    uncommitted_bytes: HashMap<Arc<str>, u64>,
    touched: Option<Instant>,
    /// When it last went on with an upload.
    went_on: Option<Instant>,
}

impl Known {
    /// Forgets all other chunks.
    fn retain(&mut self, keep: impl Fn(&(Shelf, ChunkId), &Chunk) -> bool) {
        let mut chunks = std::mem::take(&mut self.chunks);
        chunks.retain(|id, chunk| {
            let is_kept = keep(id, chunk);
            if !is_kept {
                self.lean_on(chunk);
            }
            is_kept
        });
        self.chunks = chunks;
    }

    /// A chunk is no longer one that nothing leans on.
    fn lean_on(&mut self, chunk: &mut Chunk) {
        let Some(owner) = chunk.uncommitted.take() else { return };
        self.uncommitted -= 1;
        if let Entry::Occupied(mut bytes) = self.uncommitted_bytes.entry(owner) {
            *bytes.get_mut() -= u64::from(chunk.bytes);
            if *bytes.get() == 0 {
                bytes.remove();
            }
        }
    }
}

struct Chunk {
    bytes: u32,
    /// What is stored of it, where that is sealed.
    sealed: Option<Box<ChunkRef>>,
    /// It came from this device, and no commit has leant on it yet: whose it will be.
    uncommitted: Option<Arc<str>>,
    /// The device was told that it need not send this: a commit is to lean on it.
    awaited: bool,
    /// When it was sent, or asked for.
    touched: Instant,
}

impl Chunk {
    /// What is stored of it, which devices call `id`.
    fn stored(&self, id: ChunkId) -> ChunkRef {
        self.sealed.as_deref().copied().unwrap_or(ChunkRef { id, plain: self.bytes })
    }
}

impl Sent {
    pub fn by(&self, device: &Signed, bucket: &BucketView) -> Arc<SentBy> {
        let sender = (device.device.clone(), bucket.bucket.id.partition());
        let mut devices = self.devices.lock().unwrap_or_else(PoisonError::into_inner);
        let known = match devices.get(&sender) {
            Some(known) => {
                known.known().touched = Some(Instant::now());
                known.clone()
            }
            None => {
                let known = Known { touched: Some(Instant::now()), ..Known::default() };
                let fresh = Arc::new(SentBy {
                    known: Mutex::new(known),
                    staged: Staged::default(),
                    lease: tokio::sync::Mutex::default(),
                    parked: tokio::sync::Mutex::default(),
                    writing: RwLock::default(),
                    arriving: Arriving::default(),
                    total: self.total.clone(),
                });
                devices.insert(sender, fresh.clone());
                fresh
            }
        };
        if self.total.load(Ordering::Relaxed) + devices.len() > REMEMBERED_BY_ALL {
            make_room(&mut devices, &known);
        }
        known
    }

    pub fn all_in(&self, partition: PartitionId) -> Vec<Arc<SentBy>> {
        let devices = self.devices.lock().unwrap_or_else(PoisonError::into_inner);
        devices.iter().filter(|((_, of), _)| *of == partition).map(|(_, sent)| sent.clone()).collect()
    }
}

/// Forgets devices that were heard of least lately, but for one; whoever is at work goes on with what it has.
fn make_room(devices: &mut HashMap<Sender, Arc<SentBy>>, but: &Arc<SentBy>) {
    let size = |(name, by): (&Sender, &Arc<SentBy>)| {
        let known = by.known();
        (known.touched, known.chunks.len() + 1, name.clone())
    };
    let mut sizes: Vec<(Option<Instant>, usize, Sender)> =
        devices.iter().filter(|(_, by)| !Arc::ptr_eq(by, but)).map(size).collect();
    sizes.sort();
    let mut all = but.known().chunks.len() + sizes.iter().map(|(_, size, _)| size).sum::<usize>();
    for (_, size, name) in sizes {
        if all <= REMEMBERED_BY_ALL / 2 {
            break;
        }
        all -= size;
        match devices.get(&name) {
            // What it has staged counts on, and what is parked is still to be released.
            Some(by) if !by.staged.is_empty() || by.is_parked() => by.forget(),
            Some(_) | None => drop(devices.remove(&name)),
        }
    }
}

impl Drop for SentBy {
    fn drop(&mut self) {
        let chunks = self.known().chunks.len();
        self.total.fetch_sub(chunks, Ordering::Relaxed);
    }
}

impl SentBy {
    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, shelf: Shelf, chunks: impl IntoIterator<Item = Named>, uncommitted: Option<&Arc<str>>) {
        let mut known = self.known();
        let before = known.chunks.len();
        for Named { plain: ChunkRef { id, plain: bytes }, stored } in chunks {
            if known.chunks.len() >= REMEMBERED_MAX {
                known.retain(|_, chunk| chunk.uncommitted.is_some() || chunk.awaited);
                if known.chunks.len() >= REMEMBERED_MAX / 2 {
                    // What was named lately is asked for once more.
                    known.retain(|_, chunk| chunk.uncommitted.is_some());
                }
                if known.chunks.len() >= REMEMBERED_MAX {
                    break;
                }
            }
            let now = Instant::now();
            let sealed = shelf.is_sealed().then(|| Box::new(stored));
            let fresh = Chunk { bytes, sealed, uncommitted: None, awaited: false, touched: now };
            let chunk = known.chunks.entry((shelf, id)).or_insert(fresh);
            chunk.touched = now;
            if let (Some(owner), None) = (uncommitted, &chunk.uncommitted) {
                chunk.uncommitted = Some(owner.clone());
                known.uncommitted += 1;
                *known.uncommitted_bytes.entry(owner.clone()).or_default() += u64::from(bytes);
            }
        }
        self.count(before, known.chunks.len());
    }

    /// Takes note of how many chunks are remembered that were `before`.
    fn count(&self, before: usize, now: usize) {
        self.total.fetch_add(now.saturating_sub(before), Ordering::Relaxed);
        self.total.fetch_sub(before.saturating_sub(now), Ordering::Relaxed);
    }

    /// Bytes that it has sent and nothing leans on yet, which will be an owner's.
    pub fn uncommitted_bytes(&self, owner: &str) -> u64 {
        self.known().uncommitted_bytes.get(owner).copied().unwrap_or_default() + self.staged.bytes(owner)
    }

    pub fn all_uncommitted_bytes(&self) -> u64 {
        self.known().uncommitted_bytes.values().sum()
    }

    /// It may read these.
    pub fn may_read(&self, shelf: Shelf, chunks: impl IntoIterator<Item = Named>) {
        self.add(shelf, chunks, None);
    }

    /// It has sent these, which are durable, and will be `owner`'s.
    pub fn has_sent(&self, shelf: Shelf, chunks: impl IntoIterator<Item = Named>, owner: &Arc<str>) {
        self.add(shelf, chunks, Some(owner));
    }

    /// A chunk that it may lean on.
    pub fn find(&self, shelf: Shelf, id: ChunkId) -> Option<Named> {
        let known = self.known();
        let chunk = known.chunks.get(&(shelf, id))?;
        let plain = ChunkRef { id, plain: chunk.bytes };
        Some(Named { plain, stored: chunk.stored(id) })
    }

    /// It was told that it need not send a chunk.
    pub fn awaits(&self, shelf: Shelf, id: ChunkId) {
        if let Some(chunk) = self.known().chunks.get_mut(&(shelf, id)) {
            (chunk.awaited, chunk.touched) = (true, Instant::now());
        }
    }

    /// Gives up what was sent long ago and nothing leans on, as there is no room for more: of one `owner`, or of all.
    pub async fn make_room(&self, shared: &Shared, owner: Option<&str>) -> Result<(), EngineError> {
        let is_meant = |whose: Option<&str>| owner.is_none() || whose == owner;
        let before = self.known().uncommitted;
        self.retain(|_, chunk| {
            chunk.touched.elapsed() <= KEPT_WITHOUT_ROOM || !is_meant(chunk.uncommitted.as_deref())
        });
        if self.known().uncommitted < before {
            // What is left is parked anew.
            self.parked.lock().await.release(shared).await?;
        }
        self.staged.release(shared, self.staged.idle(owner, KEPT_WITHOUT_ROOM)).await
    }

    fn retain(&self, keep: impl Fn(&(Shelf, ChunkId), &Chunk) -> bool) {
        let mut known = self.known();
        let before = known.chunks.len();
        known.retain(keep);
        self.count(before, known.chunks.len());
    }

    /// To be held while something is written that it sent, until that is known.
    pub async fn write(&self) -> RwLockReadGuard<'_, ()> {
        self.writing.read().await
    }

    /// Whether it has sent a chunk that nothing leans on yet.
    pub fn is_uncommitted(&self, shelf: Shelf, id: ChunkId) -> bool {
        self.known().chunks.get(&(shelf, id)).is_some_and(|chunk| chunk.uncommitted.is_some())
    }

    /// No more chunks can be remembered that nothing leans on.
    pub fn is_full(&self) -> bool {
        self.known().uncommitted >= REMEMBERED_MAX
    }

    /// Takes note of what it has sent to another gateway, or before this one was started, as far as that is still there. Which
    /// of `ids` that is, each of which is named as the device knows it, and as it is stored.
    pub async fn recall(
        &self,
        shared: &Arc<Shared>,
        shelf: Shelf,
        ids: Vec<(ChunkId, ChunkId)>,
        owner: &Arc<str>,
    ) -> Result<Vec<ChunkId>, EngineError> {
        let domain = shelf.domain;
        let _until_known = self.write().await;
        let stored = ids.iter().map(|(_, stored)| *stored).collect();
        let found = shared.meta.ask(ChunksOf { domain, ids: stored }).await?;
        let there = ids.iter().zip(found);
        let there = there.filter_map(|((_, id), found)| Some(ChunkRef { id: *id, plain: found?.plain }));
        let names: HashMap<ChunkId, ChunkId> = ids.iter().map(|(id, stored)| (*stored, *id)).collect();
        let mut recalled = Vec::new();
        for chunks in there.collect::<Vec<_>>().chunks(SEGMENT_CHUNKS_MAX) {
            // From now on something refers to them: they are as good as others where they are as durable.
            let (_, chunks) = self.refer(shared, domain, chunks.to_vec()).await?;
            let known = shared.know(domain, chunks.iter().map(|chunk| chunk.id).collect()).await?;
            let alive = chunks.into_iter().zip(known).filter(|(_, known)| *known).map(|(chunk, _)| chunk);
            let alive: Vec<ChunkRef> = alive.collect();
            let named =
                alive.into_iter().filter_map(|stored| Some(shelf.name(*names.get(&stored.id)?, stored)));
            let named: Vec<Named> = named.collect();
            recalled.extend(named.iter().map(|chunk| chunk.plain.id));
            self.has_sent(shelf, named, owner);
        }
        Ok(recalled)
    }

    /// Some of it is gone, nobody knows what: all is to be sent again that no version has.
    pub fn forget(&self) {
        self.retain(|_, _| false);
    }

    /// A commit leans on these now. What ends with that is the lease, where nothing else needs it.
    pub async fn committed(
        &self,
        shared: &Arc<Shared>,
        shelf: Shelf,
        chunks: Vec<ChunkId>,
    ) -> Result<(), EngineError> {
        let open = {
            let mut known = self.known();
            for id in chunks {
                if let Some(mut chunk) = known.chunks.remove(&(shelf, id)) {
                    known.lean_on(&mut chunk);
                    known.chunks.insert((shelf, id), Chunk { awaited: false, ..chunk });
                }
            }
            known.uncommitted > 0
        };
        if !open {
            let ended = self.lease.lock().await.take();
            release(ended, shared).await?;
            self.parked.lock().await.release(shared).await?;
        }
        Ok(())
    }

    /// To be called as a device goes on: what it has sent is kept from being collected.
    pub async fn keep(&self, shared: &Arc<Shared>) -> Result<(), EngineError> {
        self.known().went_on = Some(Instant::now());
        let mut lease = self.lease.lock().await;
        match lease.as_mut() {
            None => *lease = Some((LeaseKeeper::start(shared).await?, Instant::now())),
            Some((_, since)) if since.elapsed() > shared.config.gc_grace => {
                let fresh = self.renew(shared).await?;
                release(lease.replace((fresh, Instant::now())), shared).await?;
            }
            Some((keeper, _)) => keeper.keep(shared).await?,
        }
        self.parked.lock().await.release(shared).await
    }

    fn is_parked(&self) -> bool {
        self.parked.try_lock().map_or(true, |parked| !parked.is_empty())
    }

    /// Has what nothing leans on wait for the device, where that has not gone on for a `pause`.
    pub async fn park(&self, shared: &Arc<Shared>, pause: Duration) -> Result<(), EngineError> {
        let mut parked = self.parked.lock().await;
        let (uncommitted, went_on) = {
            let known = self.known();
            (known.uncommitted, known.went_on)
        };
        if uncommitted == 0 {
            // It was forgotten, and counts for no quota any more.
            parked.release(shared).await?;
        } else if parked.is_empty() && went_on.is_some_and(|then| then.elapsed() >= pause) {
            let segments = self.refer_to_all(shared, |chunk| chunk.uncommitted.is_some()).await?;
            parked.keep(shared, segments).await?;
        }
        Ok(())
    }

    /// Begins another lease, and has segments refer to all that commits are to lean on. They are nobody's, and end with the
    /// grace period after this one.
    ///
    /// A lease keeps all that was deleted since it began, whoever did that: so none lasts for long, however long a device takes
    /// for a file.
    async fn renew(&self, shared: &Arc<Shared>) -> Result<LeaseKeeper, EngineError> {
        let _all_is_known = self.writing.write().await;
        let mut fresh = LeaseKeeper::start(shared).await?;
        fresh.hold(shared).await?;
        self.retain(|_, chunk| chunk.touched.elapsed() <= REMEMBERED_FOR);
        self.refer_to_all(shared, |chunk| chunk.uncommitted.is_some() || chunk.awaited).await?;
        Ok(fresh)
    }

    /// Has segments refer to some of the chunks that are remembered.
    async fn refer_to_all(
        &self,
        shared: &Arc<Shared>,
        is_meant: fn(&Chunk) -> bool,
    ) -> Result<Vec<SegmentId>, EngineError> {
        let mut waiting: BTreeMap<DomainId, Vec<ChunkRef>> = BTreeMap::new();
        for ((shelf, id), chunk) in self.known().chunks.iter().filter(|(_, chunk)| is_meant(chunk)) {
            waiting.entry(shelf.domain).or_default().push(chunk.stored(*id));
        }
        let mut segments = Vec::new();
        for (domain, chunks) in waiting {
            for chunks in chunks.chunks(SEGMENT_CHUNKS_MAX) {
                segments.extend(self.refer(shared, domain, chunks.to_vec()).await?.0);
            }
        }
        Ok(segments)
    }

    /// Has a segment refer to what is still there of `chunks`, and says which segment and what chunks. The device is asked again for the others.
    async fn refer(
        &self,
        shared: &Arc<Shared>,
        domain: DomainId,
        mut chunks: Vec<ChunkRef>,
    ) -> Result<(Option<SegmentId>, Vec<ChunkRef>), EngineError> {
        loop {
            let ids: Vec<ChunkId> = chunks.iter().map(|chunk| chunk.id).collect();
            let found = shared.meta.ask(ChunksOf { domain, ids: ids.clone() }).await?;
            let gone = ids.into_iter().zip(&found).filter(|(_, found)| found.is_none());
            let gone: HashSet<ChunkId> = gone.map(|(id, _)| id).collect();
            if !gone.is_empty() {
                chunks.retain(|chunk| !gone.contains(&chunk.id));
                self.retain(|(shelf, id), chunk| {
                    shelf.domain != domain || !gone.contains(&chunk.stored(*id).id)
                });
            }
            if chunks.is_empty() {
                return Ok((None, chunks));
            }
            let id = new_segment_id();
            let register = Command::RegisterSegment { id, domain, chunks: chunks.clone() };
            match shared.meta.request(Request::idempotent(register)).await?.accepted() {
                // It went meanwhile.
                Err(Rejection::ChunkGone(_)) => {}
                other => return Ok(other.map(|_| (Some(id), chunks))?),
            }
        }
    }
}

async fn release(lease: Option<(LeaseKeeper, Instant)>, shared: &Arc<Shared>) -> Result<(), EngineError> {
    if let Some(lease) = lease.and_then(|(keeper, _)| keeper.finish()) {
        shared.meta.request(lease.release()).await?;
    }
    Ok(())
}
