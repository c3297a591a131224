//! Buffers for packs and shards: large, aligned for direct I/O, and used again, since fresh pages cost as much as a copy.

use crate::limits::SHARD_ALIGN;
use aligned_vec::{AVec, ConstAlign};
use memmap2::MmapMut;
use std::sync::{Arc, Mutex, PoisonError};

/// Mapped buffers grow in steps of this size: a multiple of the huge page size that holds a full pack at 4+2.
const MAPPING_STEP: usize = 8 << 20;

#[derive(Debug)]
enum Storage {
    Heap(AVec<u8, ConstAlign<SHARD_ALIGN>>),
    Mapped(MmapMut),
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
    huge_pages: bool,
}

/// A growing, aligned run of bytes that goes back to its pool when dropped.
#[derive(Debug)]
pub struct Buffer {
    storage: Storage,
    pool: BufferPool,
}

impl BufferPool {
    pub fn new(idle_max: usize) -> Self {
        Self { idle: Arc::new(Mutex::new(Vec::new())), idle_max, huge_pages: false }
    }

    /// A pool for packs. Its buffers ask for transparent huge pages, which make page faults and direct I/O cheaper.
    pub fn with_huge_pages(idle_max: usize) -> Self {
        Self { huge_pages: true, ..Self::new(idle_max) }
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

/// At least `len` bytes of fresh memory, or `None` if the system refuses the mapping.
fn map_huge_pages(len: usize) -> Option<MmapMut> {
    let mapping = MmapMut::map_anon(len.next_multiple_of(MAPPING_STEP)).ok()?;
    // Without huge pages the mapping is only slower.
    #[cfg(target_os = "linux")]
    let _unsupported = mapping.advise(memmap2::Advice::HugePage);
    Some(mapping)
}

impl Buffer {
    /// Makes the buffer at least `len` bytes long.
    pub fn grow(&mut self, len: usize) {
        let old = self.as_ref();
        if old.len() >= len {
            return;
        }
        if let Some(mut mapping) = self.pool.huge_pages.then(|| map_huge_pages(len)).flatten() {
            mapping[..old.len()].copy_from_slice(old);
            self.storage = Storage::Mapped(mapping);
            return;
        }
        let mut bytes = match std::mem::take(&mut self.storage) {
            Storage::Heap(bytes) => bytes,
            Storage::Mapped(mapping) => AVec::from_slice(SHARD_ALIGN, &mapping),
        };
        bytes.resize(len, 0);
        self.storage = Storage::Heap(bytes);
    }

    pub fn as_mut_slice(&mut self) -> &mut [u8] {
        match &mut self.storage {
            Storage::Heap(bytes) => bytes,
            Storage::Mapped(mapping) => mapping,
        }
    }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        match &self.storage {
            Storage::Heap(bytes) => bytes,
            Storage::Mapped(mapping) => mapping,
        }
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        if self.as_ref().is_empty() {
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
    fn a_buffer_keeps_its_bytes_and_alignment_when_it_grows() {
        for pool in [BufferPool::new(1), BufferPool::with_huge_pages(1)] {
            let mut buffer = pool.take();
            buffer.grow(5);
            buffer.as_mut_slice()[..5].copy_from_slice(b"start");
            buffer.grow(MAPPING_STEP + 1);
            assert!(buffer.as_ref().len() > MAPPING_STEP && buffer.as_ref().starts_with(b"start"));
            assert!(buffer.as_ref().as_ptr().addr().is_multiple_of(SHARD_ALIGN));
            drop(buffer);
            assert!(pool.take().as_ref().len() > MAPPING_STEP, "the buffer is reused");
        }
    }
}
