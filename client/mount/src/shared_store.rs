//! The store as threads share it: its transactions, and making them durable.

use crate::{
    cache::lock,
    errors::refuse,
    store::{Invalidation, Store},
};
use holdfast_client_engine::error::{Result, at};
use lru::LruCache;
use std::{
    fs::File,
    num::NonZeroUsize,
    path::{Path, PathBuf},
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering::SeqCst},
        mpsc::SyncSender,
    },
};
use tokio::sync::Notify;

/// The folders whose changes are counted for file managers.
const WATCHED_MAX: NonZeroUsize = NonZeroUsize::new(64).unwrap();

pub struct SharedStore {
    store: Mutex<Store>,
    invalidations: Option<SyncSender<Invalidation>>,
    /// See [`revision`](Self::revision).
    revisions: Mutex<LruCache<u64, u64>>,
    /// Signals a change that a program made.
    pub changed: Notify,
    /// Layers that the store no longer has, and whose files are still there.
    dropped_layers: Mutex<Vec<u64>>,
    /// SQLite's write-ahead log. Syncing it here keeps the store available meanwhile.
    log: File,
    log_path: PathBuf,
    transactions: AtomicU64,
    /// How many transactions are durable. `None` after a failed fsync, which is never retried.
    durable: Mutex<Option<u64>>,
}

impl SharedStore {
    pub fn open(path: &Path, invalidations: Option<SyncSender<Invalidation>>) -> Result<Self> {
        let store = Store::open(path)?;
        let mut log_path = path.as_os_str().to_owned();
        log_path.push("-wal");
        let log = File::open(&log_path).map_err(at(&log_path))?;
        Ok(Self {
            store: Mutex::new(store),
            invalidations,
            revisions: Mutex::new(LruCache::new(WATCHED_MAX)),
            changed: Notify::new(),
            dropped_layers: Mutex::default(),
            log,
            log_path: log_path.into(),
            transactions: AtomicU64::new(1),
            durable: Mutex::new(Some(0)),
        })
    }

    pub fn read<T>(&self, read: impl FnOnce(&Store) -> Result<T>) -> Result<T> {
        read(&lock(&self.store))
    }

    /// Changes the store in one transaction, and then tells the kernel.
    pub fn write<T>(&self, write: impl FnOnce(&mut Store) -> Result<T>) -> Result<T> {
        let (value, invalidations) = self.transaction(write)?;
        if let Some(kernel) = &self.invalidations {
            for invalidation in invalidations {
                let (Invalidation::Name { parent: inode, .. } | Invalidation::Attributes(inode)) =
                    &invalidation;
                self.note_change(*inode);
                // If the queue is full, the kernel's entry expires by itself.
                kernel.try_send(invalidation).ok();
            }
        }
        Ok(value)
    }

    /// Counts a folder's changes since the first call, apart from those that programs make. FUSE cannot report them to inotify.
    pub fn revision(&self, folder: u64) -> u64 {
        *lock(&self.revisions).get_or_insert(folder, || 0)
    }

    pub fn note_change(&self, folder: u64) {
        if let Some(revision) = lock(&self.revisions).peek_mut(&folder) {
            *revision += 1;
        }
    }

    /// Makes a program's change in one transaction. The kernel knows of it already.
    pub fn change<T>(&self, change: impl FnOnce(&mut Store) -> Result<T>) -> Result<T> {
        let (value, _) = self.transaction(change)?;
        self.changed.notify_one();
        Ok(value)
    }

    pub fn add_writer(&self, id: i64) {
        lock(&self.store).add_writer(id);
    }

    fn transaction<T>(&self, work: impl FnOnce(&mut Store) -> Result<T>) -> Result<(T, Vec<Invalidation>)> {
        let mut store = lock(&self.store);
        let (value, effects) = store.transaction(work)?;
        self.transactions.fetch_add(1, SeqCst);
        lock(&self.dropped_layers).extend(effects.dropped_layers);
        Ok((value, effects.invalidations))
    }

    /// Makes the transactions so far survive a power failure. Concurrent callers share an fsync. Blocks.
    pub fn sync(&self) -> Result<()> {
        let wanted = self.transactions.load(SeqCst);
        let mut durable = lock(&self.durable);
        match *durable {
            None => refuse(libc::EIO),
            Some(count) if count >= wanted => Ok(()),
            Some(_) => {
                let (count, synced) = (self.transactions.load(SeqCst), self.log.sync_data());
                *durable = synced.is_ok().then_some(count);
                synced.map_err(at(&self.log_path))
            }
        }
    }

    pub fn has_dropped_layers(&self) -> bool {
        !lock(&self.dropped_layers).is_empty()
    }

    /// Their files can be removed after a [`sync`](Self::sync).
    pub fn take_dropped_layers(&self) -> Vec<u64> {
        std::mem::take(&mut lock(&self.dropped_layers))
    }
}
