//! Fetches packs from the backup when the devices cannot supply them.
//!
//! Each download is a task of its own, so a client that stops reading holds up no other reader of the same pack.

use crate::{
    ReadFuture,
    engine::{Engine, EngineError, MIB, Shared},
    metrics::GatewayMetrics,
    pack_io::whole_pack,
};
use bytes::Bytes;
use futures::future::BoxFuture;
use holdfast_core::{
    ids::{Epoch, PackId, PartitionId},
    pack::Contents,
};
use holdfast_meta_raft_machine::ask::PackOf;
use holdfast_meta_raft_server::MetaError;
use std::{
    collections::{HashMap, VecDeque},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::{
    sync::{Semaphore, watch},
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};

/// Packs that a host refills at a time. Each takes up to twice its size in memory.
pub const REFILL_AT_ONCE: usize = 24;

/// Downloads in flight on a host. A refill leaves the rest to clients.
const DOWNLOADS_MAX: usize = REFILL_AT_ONCE + 16;

/// A download that cannot start within this time fails, which bounds the queue.
const QUEUED_MAX: Duration = Duration::from_secs(30);

/// Memory for recent packs. A GET reads a pack in four runs or more.
const CACHE_BYTES: usize = 64 * MIB;

/// The least that a cached result counts for, which bounds their number.
const ENTRY_BYTES_MIN: usize = 4096;

/// How long a result is cached. A pack that the backup lacks is requested again after this time.
const CACHED_FOR: Duration = Duration::from_secs(20);

/// The backup counts as failing for this long after a failed download.
const FAILING_FOR: Duration = Duration::from_secs(60);

/// Whether packs can be fetched from a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackupMode {
    Off,
    On,
    /// After a restore, some packs are only in the backup.
    Refilling,
}

/// The backup's answer to a request for a pack.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BackupCopy {
    /// The pack without its parity.
    Found(Bytes),
    /// The target answered, and the pack is missing or damaged there.
    Lost,
    /// The target failed. The source logs the cause.
    Unavailable,
}

/// The backup, as the pipeline reads it.
pub trait BackupSource: Send + Sync {
    /// The answer may be a few seconds old.
    fn mode(&self, partition: PartitionId) -> ReadFuture<'_, Result<BackupMode, MetaError>>;

    fn get(&self, id: PackId) -> BoxFuture<'_, BackupCopy>;
}

/// A verified pack and its table.
type WholePack = Arc<(Bytes, Contents)>;

#[derive(Clone)]
enum Fetched {
    Whole(WholePack),
    Lost,
    Unavailable,
}

#[derive(Default)]
struct Downloads {
    /// Running and cached downloads. The value is `Unavailable` until the download has ended.
    results: HashMap<PackId, watch::Receiver<Fetched>>,
    /// The cached ones, oldest first, with their expiry and size.
    cached: VecDeque<(PackId, Instant, usize)>,
    bytes: usize,
    failed_at: Option<Instant>,
}

impl Downloads {
    fn cache(&mut self, id: PackId, bytes: usize) {
        let bytes = bytes.max(ENTRY_BYTES_MIN);
        self.cached.push_back((id, Instant::now() + CACHED_FOR, bytes));
        self.bytes += bytes;
        self.evict();
    }

    fn evict(&mut self) {
        while let Some(&(id, expiry, bytes)) = self.cached.front()
            && (self.bytes > CACHE_BYTES || expiry <= Instant::now())
        {
            self.cached.pop_front();
            self.results.remove(&id);
            self.bytes -= bytes;
        }
    }
}

/// Who reads a pack.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reader {
    /// Reads a part, and probably the next part soon.
    Client,
    /// Reads the pack once, so it is not cached.
    Job,
}

pub(crate) struct Fallback {
    source: Box<dyn BackupSource>,
    slots: Semaphore,
    downloads: Mutex<Downloads>,
    metrics: GatewayMetrics,
}

impl Fallback {
    fn downloads(&self) -> MutexGuard<'_, Downloads> {
        self.downloads.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn known(&self, id: PackId) -> Option<watch::Receiver<Fetched>> {
        self.downloads().results.get(&id).cloned()
    }

    /// Starts a download, unless another reader has just done so.
    fn start(self: &Arc<Self>, id: PackId, bytes: u64, reader: Reader) -> watch::Receiver<Fetched> {
        let mut downloads = self.downloads();
        let result = downloads.results.entry(id).or_insert_with(|| {
            let (sender, receiver) = watch::channel(Fetched::Unavailable);
            tokio::spawn(self.clone().run(id, bytes, reader, sender));
            receiver
        });
        result.clone()
    }

    async fn run(self: Arc<Self>, id: PackId, bytes: u64, reader: Reader, sender: watch::Sender<Fetched>) {
        let fetched = self.download(id, bytes).await;
        let cached_bytes = match &fetched {
            Fetched::Whole(_) => {
                self.metrics.backup_fetched_packs.inc();
                self.metrics.backup_fetched_bytes.inc_by(bytes);
                (reader == Reader::Client).then_some(bytes as usize)
            }
            Fetched::Lost => {
                self.metrics.backup_fetch_failures.with_label_values(&["lost"]).inc();
                Some(0)
            }
            Fetched::Unavailable => {
                self.metrics.backup_fetch_failures.with_label_values(&["unavailable"]).inc();
                self.downloads().failed_at = Some(Instant::now());
                None
            }
        };
        match cached_bytes {
            Some(bytes) => self.downloads().cache(id, bytes),
            None => drop(self.downloads().results.remove(&id)),
        }
        sender.send_replace(fetched);
        drop(sender);
        if cached_bytes.is_some() {
            sleep(CACHED_FOR).await;
            self.downloads().evict();
        }
    }

    async fn download(&self, id: PackId, bytes: u64) -> Fetched {
        let Ok(Ok(_slot)) = timeout(QUEUED_MAX, self.slots.acquire()).await else {
            return Fetched::Unavailable;
        };
        let data = match self.source.get(id).await {
            BackupCopy::Found(data) => data,
            BackupCopy::Lost => return Fetched::Lost,
            BackupCopy::Unavailable => return Fetched::Unavailable,
        };
        match spawn_blocking(move || whole_pack(id, vec![data])).await {
            Ok(Some(pack)) if pack.0.len() as u64 == bytes => Fetched::Whole(Arc::new(pack)),
            Ok(_) => {
                tracing::error!(pack = %id, "the backup's copy of a pack fails verification");
                Fetched::Lost
            }
            Err(_) => Fetched::Unavailable,
        }
    }
}

impl Engine {
    /// Lets the engine read from a backup. Only the first call has an effect.
    pub fn set_backup_source(&self, source: Box<dyn BackupSource>) {
        self.shared.fallback.get_or_init(|| {
            let (slots, metrics) = (Semaphore::new(DOWNLOADS_MAX), self.shared.metrics.clone());
            Arc::new(Fallback { source, slots, downloads: Mutex::default(), metrics })
        });
    }
}

impl Shared {
    /// Whether there is a backup to read from, as of a few seconds ago.
    ///
    /// # Errors
    /// If the metadata does not answer.
    pub async fn backup_mode(&self) -> Result<BackupMode, MetaError> {
        match self.fallback.get() {
            Some(fallback) => fallback.source.mode(self.meta.chosen()).await,
            None => Ok(BackupMode::Off),
        }
    }

    /// Whether a download has recently failed because the backup's target was unavailable.
    pub fn awaits_backup(&self) -> bool {
        let failed_at = self.fallback.get().and_then(|fallback| fallback.downloads().failed_at);
        failed_at.is_some_and(|at| at.elapsed() < FAILING_FOR)
    }

    /// The backup's copy of a pack that could not be read at `epoch`. It is `None` if there is no backup, if that has
    /// no intact copy, or if the pack was moved or deleted meanwhile.
    pub(crate) fn fetch_from_backup(
        &self,
        id: PackId,
        epoch: Epoch,
        reader: Reader,
    ) -> ReadFuture<'_, Result<Option<WholePack>, EngineError>> {
        Box::pin(async move {
            let Some(fallback) = self.fallback.get() else { return Ok(None) };
            if fallback.source.mode(self.meta.chosen()).await? == BackupMode::Off {
                return Ok(None);
            }
            let mut result = match fallback.known(id) {
                Some(result) => result,
                None => match self.meta.ask(PackOf { id }).await? {
                    Some(pack) if pack.epoch == epoch && pack.needs_backup() => {
                        fallback.start(id, pack.bytes_without_parity(), reader)
                    }
                    Some(_) | None => return Ok(None),
                },
            };
            result.changed().await.map_err(|_| EngineError::ShuttingDown)?;
            let fetched = result.borrow().clone();
            match fetched {
                Fetched::Whole(pack) => Ok(Some(pack)),
                Fetched::Lost => Ok(None),
                Fetched::Unavailable => Err(EngineError::BackupUnavailable),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::ids::PgId;

    #[test]
    fn the_cache_drops_its_oldest_packs_at_the_limit() {
        let id = |number| PackId::new(PgId(number), [0; 12]);
        let mut downloads = Downloads::default();
        for number in 0..20 {
            downloads.results.insert(id(number), watch::channel(Fetched::Lost).1);
            downloads.cache(id(number), CACHE_BYTES / 16);
        }
        assert_eq!((downloads.results.len(), downloads.bytes), (16, CACHE_BYTES));
        assert!(!downloads.results.contains_key(&id(3)) && downloads.results.contains_key(&id(4)));
    }
}
