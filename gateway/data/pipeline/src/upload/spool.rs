//! Keeps what slow uploads have sent, until there is enough of it to store.
//!
//! Bytes are kept in blocks: in memory at first, and under pressure in one unnamed file that all uploads share. Blocks in
//! the file are encrypted with a key that dies with the process. Nothing here needs to be durable.

use crate::engine::{EngineError, MIB};
use bytes::Bytes;
use holdfast_gateway_common::seal::{Purpose, SEAL_BYTES, Seal};
use std::{
    collections::{BTreeSet, VecDeque},
    fs::File,
    io,
    mem::take,
    os::unix::fs::FileExt,
    path::Path,
    sync::{Arc, Mutex, MutexGuard, Once, PoisonError},
};
use tokio::{
    runtime::Handle,
    sync::{OwnedSemaphorePermit, Semaphore},
};

/// An upload keeps less than this outside all budgets.
const BLOCK_BYTES: usize = 16 << 10;

/// The file grows and shrinks in steps of this many blocks.
const STEP_BLOCKS: u64 = 1024;

/// Free space that the file leaves. The metadata can be on the same disk, and refuses writes below up to 4 GiB.
pub const DISK_RESERVE: u64 = 5 << 30;

/// Reads and writes at once, so that a disk that hangs blocks few threads.
const THREADS: usize = 8;

pub struct Spool {
    /// One permit for each block in memory.
    memory: Arc<Semaphore>,
    /// With this many permits left, blocks go to the file. The rest of the memory stands in if that fails.
    spare_blocks: usize,
    file: Option<Arc<SpoolFile>>,
    capacity: u64,
}

struct SpoolFile {
    file: File,
    reserve: u64,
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

/// A block in the file. Its tag stays in memory, so a read verifies that it is this very block.
struct Stored {
    file: Arc<SpoolFile>,
    slot: u64,
    tag: [u8; SEAL_BYTES as usize],
}

enum Block {
    Memory { bytes: Vec<u8>, _permit: OwnedSemaphorePermit },
    File(Stored),
}

/// One upload's bytes, first in and first out.
#[derive(Default)]
pub struct Spooled {
    blocks: VecDeque<Block>,
    tail: Vec<u8>,
}

impl Spool {
    /// Without a usable directory, it has only its memory.
    pub fn new(memory_mib: usize, dir: Option<&Path>, reserve: u64) -> Self {
        let opened = dir.map(|dir| SpoolFile::create(dir, reserve)).transpose().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot create a temporary file in the data directory, so fewer slow uploads fit at once");
            None
        });
        let (blocks, (file, disk_bytes)) =
            (memory_mib * MIB / BLOCK_BYTES, opened.filter(|(_, bytes)| *bytes > 0).unzip());
        Self {
            memory: Arc::new(Semaphore::new(blocks)),
            spare_blocks: blocks / 4 * 3,
            file: file.map(Arc::new),
            capacity: (memory_mib * MIB) as u64 + disk_bytes.unwrap_or(0),
        }
    }

    /// What it can hold, by the free space at the start.
    pub fn capacity_kib(&self) -> u32 {
        u32::try_from(self.capacity >> 10).unwrap_or(u32::MAX)
    }

    async fn store(&self, mut blocks: Vec<Vec<u8>>) -> Result<Vec<Block>, EngineError> {
        if let Some(file) = self.file.clone().filter(|_| self.memory.available_permits() <= self.spare_blocks)
        {
            let threads = file.threads.clone();
            let write =
                move || (blocks.iter().map(|bytes| file.write(bytes).map(Block::File)).collect(), blocks);
            match blocking(threads, write).await? {
                (Ok(stored), _) => return Ok(stored),
                (Err::<_, io::Error>(error), unwritten) => {
                    static WARNED: Once = Once::new();
                    WARNED.call_once(|| tracing::warn!(%error, "cannot keep slow uploads in the data directory, so they use memory"));
                    blocks = unwritten;
                }
            }
        }
        let keep =
            |bytes| Some(Block::Memory { bytes, _permit: self.memory.clone().try_acquire_owned().ok()? });
        blocks.into_iter().map(keep).collect::<Option<_>>().ok_or(EngineError::Busy)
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

fn spare_bytes(file: &File, reserve: u64) -> io::Result<u64> {
    let disk = rustix::fs::fstatvfs(file)?;
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize).saturating_sub(reserve))
}

impl SpoolFile {
    /// The file, and the size that it may be expected to reach.
    fn create(dir: &Path, reserve: u64) -> io::Result<(Self, u64)> {
        let (file, seal) = (tempfile::tempfile_in(dir)?, Seal::new(Purpose::Brought, &rand::random()));
        let bytes = spare_bytes(&file, reserve)? / 2;
        Ok((
            Self { file, reserve, seal, threads: Arc::new(Semaphore::new(THREADS)), slots: Mutex::default() },
            bytes,
        ))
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
        if slots.end.is_multiple_of(STEP_BLOCKS) && spare_bytes(&self.file, self.reserve)? == 0 {
            return Err(io::ErrorKind::StorageFull.into());
        }
        slots.end += 1;
        Ok(slots.end - 1)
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

    /// Appends bytes. After an error, some are missing.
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

    /// Appends bytes that stay outside the spool. No [`push`](Self::push) may follow.
    pub fn keep(&mut self, bytes: &[u8]) {
        self.tail.extend_from_slice(bytes);
    }

    /// Removes about a MiB of the oldest bytes.
    pub async fn pop(&mut self) -> Result<Option<Bytes>, EngineError> {
        if self.bytes() == 0 {
            return Ok(None);
        }
        let (threads, count) = (self.threads(), self.blocks.len().min(MIB / BLOCK_BYTES));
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
        let spool = Spool::new(1, Some(&std::env::temp_dir()), 0);
        let file = spool.file.clone().expect("the temporary directory has free space");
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
        assert_eq!((file.file.metadata().expect("a size").len(), spool.memory.available_permits()), (0, 64));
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

    #[tokio::test]
    async fn memory_stands_in_for_a_failing_disk_up_to_its_limit() {
        let ((mut spool, _), mut spooled) = (small_spool(), Spooled::default());
        let read_only = File::open(std::env::temp_dir()).expect("a directory");
        spool.file.as_mut().and_then(Arc::get_mut).expect("it is unused").file = read_only;
        for _ in 0..4 {
            spooled.push(&spool, &vec![7; MIB / 4]).await.expect("memory");
        }
        assert!(matches!(Spooled::default().push(&spool, &[0; BLOCK_BYTES]).await, Err(EngineError::Busy)));
        assert!(spooled.pop().await.expect("a read").expect("bytes") == vec![7; MIB]);
    }
}
