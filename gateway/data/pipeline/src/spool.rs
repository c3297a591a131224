//! Keeps the bytes of slow transfers: those of an upload until they fill a pack, and those of a download until they are sent.
//!
//! Bytes are kept in blocks: in memory at first, and under pressure in one unnamed file that all transfers share. Blocks in
//! the file are encrypted with a key that dies with the process. Nothing here needs to be durable.

use crate::engine::{EngineError, MIB};
use bytes::Bytes;
use holdfast_gateway_common::{
    SMALL_BODY,
    seal::{Purpose, SEAL_BYTES, Seal},
};
use std::{
    collections::{BTreeSet, VecDeque},
    fs::File,
    io,
    mem::take,
    os::unix::fs::FileExt,
    path::Path,
    sync::{Arc, Mutex, MutexGuard, Once, PoisonError},
    time::{Duration, Instant},
};
use tokio::{
    runtime::Handle,
    sync::{OwnedSemaphorePermit, Semaphore},
};

const BLOCK_BYTES: usize = 16 << 10;

/// The file grows and shrinks in steps of this many blocks.
const STEP_BLOCKS: u64 = 1024;

/// Free space that the file leaves on a disk of this size. The metadata and devices can be there too, and need their reserves.
pub fn disk_reserve(total: u64) -> u64 {
    (total / 5).clamp(256 << 20, 5 << 30).max((total / 16).min(80 << 30))
}

/// Reads and writes at once, so that a disk that hangs blocks few threads.
const THREADS: usize = 8;

pub struct Spool {
    /// One permit for each block in memory.
    memory: Arc<Semaphore>,
    file: Option<Arc<SpoolFile>>,
    is_for_downloads: bool,
    /// When a block last found no room.
    full_at: Mutex<Option<Instant>>,
}

struct SpoolFile {
    file: File,
    reserve: fn(u64) -> u64,
    seal: Seal,
    threads: Arc<Semaphore>,
    /// Only blocking threads take this lock, because the file is truncated under it.
    slots: Mutex<Slots>,
}

#[derive(Default)]
struct Slots {
    /// Unused slots below `end`.
    free: BTreeSet<u64>,
    end: u64,
}

impl Slots {
    fn used(&self) -> u64 {
        self.end - self.free.len() as u64
    }
}

/// A block in the file. Its tag stays in memory, so a read verifies that it is this very block.
struct Stored {
    file: Arc<SpoolFile>,
    slot: u64,
    tag: [u8; SEAL_BYTES as usize],
}

enum Block {
    /// It has no permit if the spool was full.
    Memory {
        bytes: Vec<u8>,
        permit: Option<OwnedSemaphorePermit>,
    },
    File(Stored),
}

/// One transfer's bytes, first in and first out.
#[derive(Default)]
pub struct Spooled {
    blocks: VecDeque<Block>,
    tail: Vec<u8>,
}

impl Spool {
    /// Without a usable directory, it has only its memory.
    pub fn new(memory_bytes: usize, dir: Option<&Path>, reserve: fn(u64) -> u64) -> Self {
        let file = dir.map(|dir| SpoolFile::create(dir, reserve)).transpose().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot create a temporary file in the data directory, so fewer slow uploads fit at once");
            None
        });
        let memory = Arc::new(Semaphore::new(memory_bytes / BLOCK_BYTES));
        Self { memory, file: file.map(Arc::new), is_for_downloads: false, full_at: Mutex::default() }
    }

    /// The first half of the same file. A download can be read again, so the rest and the memory are left to uploads.
    pub fn for_downloads(&self) -> Self {
        Self {
            memory: Arc::new(Semaphore::new(0)),
            file: self.file.clone(),
            is_for_downloads: true,
            full_at: Mutex::default(),
        }
    }

    async fn store(&self, mut blocks: Vec<Vec<u8>>) -> Result<Vec<Block>, EngineError> {
        if let Some(file) = self.file.clone().filter(|_| self.memory.available_permits() < blocks.len()) {
            let (threads, is_for_downloads) = (file.threads.clone(), self.is_for_downloads);
            let write = move || (file.write_all(&blocks, is_for_downloads), blocks);
            match blocking(threads, write).await? {
                (Ok(stored), _) => return Ok(stored),
                (Err::<_, io::Error>(error), unwritten) => {
                    static WARNED: Once = Once::new();
                    WARNED.call_once(|| tracing::warn!(%error, "cannot write to the spool in the data directory: fewer slow uploads fit at once, and downloads are read repeatedly"));
                    blocks = unwritten;
                }
            }
        }
        let keep = |bytes| Block::Memory { bytes, permit: self.memory.clone().try_acquire_owned().ok() };
        let kept: Vec<Block> = blocks.into_iter().map(keep).collect();
        if kept.iter().any(|block| matches!(block, Block::Memory { permit: None, .. })) {
            *self.full_at.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
        }
        Ok(kept)
    }

    /// Whether a transfer has found no room in the last `period`.
    pub fn was_full_within(&self, period: Duration) -> bool {
        self.full_at.lock().unwrap_or_else(PoisonError::into_inner).is_some_and(|at| at.elapsed() < period)
    }
}

async fn blocking<T: Send + 'static>(
    threads: Arc<Semaphore>,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, EngineError> {
    let turn = threads.acquire_owned().await;
    let task = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        work()
    });
    task.await.map_err(|_| EngineError::ShuttingDown)
}

impl SpoolFile {
    fn create(dir: &Path, reserve: fn(u64) -> u64) -> io::Result<Self> {
        let (file, seal) = (tempfile::tempfile_in(dir)?, Seal::new(Purpose::Brought, &rand::random()));
        Ok(Self { file, reserve, seal, threads: Arc::new(Semaphore::new(THREADS)), slots: Mutex::default() })
    }

    /// Fails unless more than so many blocks are free beyond the reserve.
    fn require_free(&self, blocks: u64) -> io::Result<()> {
        let disk = rustix::fs::fstatvfs(&self.file)?;
        let reserve = (self.reserve)(disk.f_blocks.saturating_mul(disk.f_frsize));
        let free = disk.f_bavail.saturating_mul(disk.f_frsize).saturating_sub(reserve);
        if free <= blocks * BLOCK_BYTES as u64 {
            return Err(io::Error::other("the rest of the disk is reserved: free some space"));
        }
        Ok(())
    }

    fn slots(&self) -> MutexGuard<'_, Slots> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The lowest free slot, so that the file's end empties.
    fn allocate(&self) -> io::Result<u64> {
        let mut slots = self.slots();
        if let Some(slot) = slots.free.pop_first() {
            return Ok(slot);
        }
        // The file takes at most half of the free space.
        if slots.end.is_multiple_of(STEP_BLOCKS) {
            self.require_free(slots.end)?;
        }
        slots.end += 1;
        Ok(slots.end - 1)
    }

    fn write_all(self: &Arc<Self>, blocks: &[Vec<u8>], is_for_downloads: bool) -> io::Result<Vec<Block>> {
        if is_for_downloads {
            let used = self.slots().used();
            // The file is half full when its blocks are a quarter of the space.
            self.require_free(3 * used)?;
        }
        blocks.iter().map(|bytes| self.write(bytes).map(Block::File)).collect()
    }

    fn write(self: &Arc<Self>, bytes: &[u8]) -> io::Result<Stored> {
        let sealed = self.seal.seal(bytes);
        let (sealed, tag) = sealed.split_last_chunk().expect("sealed bytes end with their tag");
        let stored = Stored { file: self.clone(), slot: self.allocate()?, tag: *tag };
        self.file.write_all_at(sealed, stored.slot * BLOCK_BYTES as u64).map(|()| stored)
    }
}

impl Stored {
    fn read(&self) -> io::Result<Bytes> {
        let mut sealed = [&[0; BLOCK_BYTES][..], &self.tag].concat();
        self.file.file.read_exact_at(&mut sealed[..BLOCK_BYTES], self.slot * BLOCK_BYTES as u64)?;
        self.file
            .seal
            .open(sealed.into())
            .map_err(|_| io::Error::other("the disk returned other bytes than were written"))
    }
}

impl Drop for Stored {
    fn drop(&mut self) {
        let slots = &mut *self.file.slots();
        let steps = slots.end.div_ceil(STEP_BLOCKS);
        slots.free.insert(self.slot);
        while slots.end > 0 && slots.free.remove(&(slots.end - 1)) {
            slots.end -= 1;
        }
        if slots.end.div_ceil(STEP_BLOCKS) < steps {
            let _stays_longer = self.file.file.set_len(slots.end * BLOCK_BYTES as u64);
        }
    }
}

impl Spooled {
    pub fn bytes(&self) -> usize {
        self.blocks.len() * BLOCK_BYTES + self.tail.len()
    }

    /// Appends bytes, also if they [overflow](Self::overflows).
    pub async fn push(&mut self, spool: &Spool, mut bytes: &[u8]) -> Result<(), EngineError> {
        let mut full = Vec::new();
        while !bytes.is_empty() {
            let room = BLOCK_BYTES - self.tail.len();
            let (part, rest) = bytes.split_at(bytes.len().min(room));
            self.tail.reserve_exact(room);
            self.tail.extend_from_slice(part);
            full.extend((part.len() == room).then(|| take(&mut self.tail)));
            bytes = rest;
        }
        if !full.is_empty() {
            self.blocks.extend(spool.store(full).await?);
        }
        Ok(())
    }

    /// Whether more has found no room in the spool than any request may keep in memory.
    pub fn overflows(&self) -> bool {
        let outside = self.blocks.iter().filter(|block| matches!(block, Block::Memory { permit: None, .. }));
        outside.count() * BLOCK_BYTES > SMALL_BODY
    }

    /// Removes about a MiB of the oldest bytes.
    pub async fn pop(&mut self) -> Result<Option<Bytes>, EngineError> {
        self.pop_about(MIB).await
    }

    pub async fn pop_about(&mut self, bytes: usize) -> Result<Option<Bytes>, EngineError> {
        if self.bytes() == 0 {
            return Ok(None);
        }
        let (threads, count) = (self.threads(), self.blocks.len().min(bytes.div_ceil(BLOCK_BYTES)));
        let blocks = self.blocks.drain(..count).collect();
        let part =
            Self { blocks, tail: if self.blocks.is_empty() { take(&mut self.tail) } else { Vec::new() } };
        let joined = match threads {
            Some(threads) => blocking(threads, || part.join()).await?,
            None => part.join(),
        };
        joined.map(Some).map_err(EngineError::Spool)
    }

    fn join(mut self) -> io::Result<Bytes> {
        let mut joined = Vec::with_capacity(self.bytes());
        for block in take(&mut self.blocks) {
            match block {
                Block::Memory { bytes, .. } => joined.extend_from_slice(&bytes),
                Block::File(stored) => joined.extend_from_slice(&stored.read()?),
            }
        }
        joined.extend_from_slice(&self.tail);
        Ok(joined.into())
    }

    /// `None` if all blocks are in memory.
    fn threads(&self) -> Option<Arc<Semaphore>> {
        self.blocks.iter().find_map(|block| match block {
            Block::File(stored) => Some(stored.file.threads.clone()),
            Block::Memory { .. } => None,
        })
    }
}

impl Drop for Spooled {
    fn drop(&mut self) {
        if let Some(threads) = self.threads()
            && let Ok(runtime) = Handle::try_current()
        {
            let blocks = take(&mut self.blocks);
            runtime.spawn(blocking(threads, || drop(blocks)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A spool that puts blocks into its file after 256 KiB.
    fn small_spool() -> (Spool, Arc<SpoolFile>) {
        let spool = Spool::new(MIB / 4, Some(&std::env::temp_dir()), |_| 0);
        let file = spool.file.clone().expect("the temporary directory is writable");
        (spool, file)
    }

    #[tokio::test]
    async fn interleaved_uploads_get_their_own_bytes_back_and_leave_nothing() {
        let (spool, file) = small_spool();
        let mut uploads: [(Spooled, Vec<u8>); 3] = Default::default();
        for step in 0..600usize {
            let (spooled, expected) = &mut uploads[step % 3];
            if step < 500 && step % 101 != 0 {
                let bytes = vec![step as u8; [0, 1, BLOCK_BYTES, step * 499, 777][step % 5]];
                spooled.push(&spool, &bytes).await.expect("there is room");
                expected.extend_from_slice(&bytes);
            } else if let Some(bytes) = spooled.pop().await.expect("a read") {
                assert!(bytes == expected.drain(..bytes.len()).as_slice());
            }
            assert_eq!(spooled.bytes(), expected.len());
        }
        assert!(uploads.iter().all(|(_, expected)| expected.is_empty()));
        assert_eq!((file.file.metadata().expect("a size").len(), spool.memory.available_permits()), (0, 16));
    }

    #[tokio::test]
    async fn the_file_has_no_plaintext_and_a_misplaced_block_is_noticed() {
        let ((spool, file), mut spooled) = (small_spool(), Spooled::default());
        for number in 0..20 {
            spooled.push(&spool, &[number; BLOCK_BYTES]).await.expect("there is room");
        }
        let mut first = [0; BLOCK_BYTES];
        file.file.read_exact_at(&mut first, 0).expect("a block");
        assert!(!first.windows(16).any(|run| run.iter().all(|byte| *byte == run[0])));
        file.file.write_all_at(&first, BLOCK_BYTES as u64).expect("a write");
        assert!(matches!(spooled.pop().await, Err(EngineError::Spool(_))));
    }

    #[test]
    fn the_file_leaves_a_device_on_its_disk_more_than_that_reserves() {
        for total in (28..46).map(|bits| 1 << bits) {
            let device = holdfast_storage_node_store::StoreConfig::for_capacity(total);
            assert!(disk_reserve(total) > device.reserve_user, "{total}");
        }
    }

    #[tokio::test]
    async fn downloads_leave_room_for_uploads() {
        let (spool, file) = small_spool();
        let disk = rustix::fs::fstatvfs(&file.file).expect("a file system");
        // The sparse file pretends to hold half as much as is free.
        file.slots().end = disk.f_bavail * disk.f_frsize / 2 / BLOCK_BYTES as u64;
        for (spool, overflows) in [(spool.for_downloads(), true), (spool, false)] {
            let mut spooled = Spooled::default();
            spooled.push(&spool, &vec![7; MIB]).await.expect("memory");
            assert_eq!(spooled.overflows(), overflows);
        }
    }

    #[tokio::test]
    async fn a_failing_or_full_disk_loses_no_bytes() {
        let (mut failing, _) = small_spool();
        let read_only = File::open(std::env::temp_dir()).expect("a directory");
        failing.file.as_mut().and_then(Arc::get_mut).expect("it is unused").file = read_only;
        for spool in [failing, Spool::new(MIB / 4, Some(&std::env::temp_dir()), |total| total)] {
            let mut spooled = Spooled::default();
            for step in 0..4 {
                spooled.push(&spool, &vec![7; MIB / 4]).await.expect("memory");
                assert_eq!([spooled.overflows(), spool.was_full_within(Duration::MAX)], [step > 0; 2]);
            }
            assert!(spooled.pop().await.expect("a read").expect("bytes") == vec![7; MIB]);
        }
    }
}
