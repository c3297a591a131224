//! Buffers for packs and shards: large, aligned for direct I/O, and used again, since fresh pages cost as much as a copy.

use crate::limits::SHARD_ALIGN;
use aligned_vec::{AVec, ConstAlign};
use memmap2::MmapMut;
use std::{
    ops::{Range, RangeInclusive},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

const HUGE_PAGE: usize = 2 << 20;

/// A pack's buffer grows in steps of this size, which holds a full pack at 4+2.
const PACK_STEP: usize = 4 * HUGE_PAGE;

/// Sizes of shards for which a huge page is worth its memory. The largest is that of a replicated pack.
const HUGE_SHARDS: RangeInclusive<usize> = (256 << 10)..=3 * HUGE_PAGE;

/// Memory that asks for transparent huge pages, which make page faults and direct I/O cheaper.
#[derive(Debug)]
struct Mapping {
    memory: MmapMut,
    /// The part that is aligned to huge pages. Older kernels do not align a mapping.
    usable: Range<usize>,
    /// The number of its pool's mappings.
    count: Arc<AtomicUsize>,
}

impl Mapping {
    /// `None` if the system refuses the mapping.
    fn new(len: usize, count: Arc<AtomicUsize>) -> Option<Self> {
        let memory = MmapMut::map_anon(len + HUGE_PAGE).ok()?;
        // Without huge pages the mapping is only slower.
        #[cfg(target_os = "linux")]
        let _unsupported = memory.advise(memmap2::Advice::HugePage);
        let address = memory.as_ptr().addr();
        let start = address.next_multiple_of(HUGE_PAGE) - address;
        count.fetch_add(1, Relaxed);
        Some(Self { memory, usable: start..start + len, count })
    }

    fn bytes(&self) -> &[u8] {
        &self.memory[self.usable.clone()]
    }

    fn bytes_mut(&mut self) -> &mut [u8] {
        &mut self.memory[self.usable.clone()]
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        self.count.fetch_sub(1, Relaxed);
    }
}

/// Which buffers of a pool are mappings.
#[derive(Debug, Clone, Copy)]
enum HugePages {
    Never,
    ForPacks,
    ForShards,
}

#[derive(Debug)]
enum Storage {
    Heap(AVec<u8, ConstAlign<SHARD_ALIGN>>),
    Mapped(Mapping),
}

impl Default for Storage {
    fn default() -> Self {
        Self::Heap(AVec::new(SHARD_ALIGN))
    }
}

/// Buffers that wait to be used again.
#[derive(Debug, Clone)]
pub struct BufferPool {
    idle: Arc<Mutex<Vec<Storage>>>,
    /// More are freed.
    idle_max: usize,
    huge_pages: HugePages,
    mappings: Arc<AtomicUsize>,
}

/// A growing, aligned run of bytes that goes back to its pool when dropped.
#[derive(Debug)]
pub struct Buffer {
    storage: Storage,
    pool: BufferPool,
}

impl BufferPool {
    pub fn new(idle_max: usize) -> Self {
        Self {
            idle: Arc::new(Mutex::new(Vec::new())),
            idle_max,
            huge_pages: HugePages::Never,
            mappings: Arc::default(),
        }
    }

    /// A pool whose buffers all use huge pages.
    pub fn for_packs(idle_max: usize) -> Self {
        Self { huge_pages: HugePages::ForPacks, ..Self::new(idle_max) }
    }

    /// A pool for shards that arrive to be written. A shard fills only part of its huge page, so about `idle_max` buffers get one.
    pub fn for_shards(idle_max: usize) -> Self {
        Self { huge_pages: HugePages::ForShards, ..Self::new(idle_max) }
    }

    fn map(&self, len: usize) -> Option<Mapping> {
        let step = match self.huge_pages {
            HugePages::ForPacks => PACK_STEP,
            HugePages::ForShards
                if HUGE_SHARDS.contains(&len) && self.mappings.load(Relaxed) < self.idle_max =>
            {
                HUGE_PAGE
            }
            HugePages::ForShards | HugePages::Never => return None,
        };
        Mapping::new(len.next_multiple_of(step), self.mappings.clone())
    }

    /// A buffer of unspecified content and length.
    pub fn take(&self) -> Buffer {
        let idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner).pop();
        Buffer { storage: idle.unwrap_or_default(), pool: self.clone() }
    }

    /// Frees what waits, for times without load.
    pub fn trim(&self) {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }
}

impl Buffer {
    /// Makes the buffer at least `len` bytes long.
    pub fn grow(&mut self, len: usize) {
        let old = self.as_ref();
        if old.len() >= len {
            return;
        }
        if let Some(mut mapping) = self.pool.map(len) {
            mapping.bytes_mut()[..old.len()].copy_from_slice(old);
            self.storage = Storage::Mapped(mapping);
            return;
        }
        let mut bytes = match std::mem::take(&mut self.storage) {
            Storage::Heap(bytes) => bytes,
            Storage::Mapped(mapping) => AVec::from_slice(SHARD_ALIGN, mapping.bytes()),
        };
        bytes.resize(len, 0);
        self.storage = Storage::Heap(bytes);
    }

    pub fn as_mut_slice(&mut self) -> &mut [u8] {
        match &mut self.storage {
            Storage::Heap(bytes) => bytes,
            Storage::Mapped(mapping) => mapping.bytes_mut(),
        }
    }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        match &self.storage {
            Storage::Heap(bytes) => bytes,
            Storage::Mapped(mapping) => mapping.bytes(),
        }
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        // This buffer is on the heap because all huge-page buffers were in use. Pooling it would displace one of them.
        let is_overflow =
            matches!((self.pool.huge_pages, &self.storage), (HugePages::ForShards, Storage::Heap(_)))
                && self.as_ref().len() >= *HUGE_SHARDS.start();
        if self.as_ref().is_empty() || is_overflow {
            return;
        }
        let mut idle = self.pool.idle.lock().unwrap_or_else(PoisonError::into_inner);
        if idle.len() < self.pool.idle_max {
            idle.push(std::mem::take(&mut self.storage));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bounded_number_of_large_shards_get_huge_pages() {
        let pool = BufferPool::for_shards(2);
        let mapped = |sizes: [usize; 3]| {
            let mut buffers = sizes.map(|len| {
                let mut buffer = pool.take();
                buffer.grow(len);
                buffer
            });
            buffers.reverse();
            let is_huge =
                |bytes: &&[u8]| bytes.len() == HUGE_PAGE && bytes.as_ptr().addr().is_multiple_of(HUGE_PAGE);
            buffers.iter().map(Buffer::as_ref).filter(is_huge).count()
        };
        assert_eq!(mapped([SHARD_ALIGN; 3]), 0);
        assert_eq!(mapped([1 << 20; 3]), 2);
        assert_eq!(mapped([SHARD_ALIGN; 3]), 2, "the mappings are kept after a burst");
    }

    #[test]
    fn a_buffer_keeps_its_bytes_and_alignment_when_it_grows() {
        for pool in [BufferPool::new(1), BufferPool::for_packs(1)] {
            let mut buffer = pool.take();
            buffer.grow(5);
            buffer.as_mut_slice()[..5].copy_from_slice(b"start");
            buffer.grow(PACK_STEP + 1);
            assert!(buffer.as_ref().len() > PACK_STEP && buffer.as_ref().starts_with(b"start"));
            assert!(buffer.as_ref().as_ptr().addr().is_multiple_of(SHARD_ALIGN));
            drop(buffer);
            assert!(pool.take().as_ref().len() > PACK_STEP, "the buffer is reused");
        }
    }
}
