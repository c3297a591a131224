//! A simulated hard disk that counts its I/O, and an index that can lie on it.

use holdfast_core::kv::{Batch, Durability, KvError, MemStore, Store, View, Visit};
use holdfast_storage_node_store::{Disk, HEADER_BYTES, SegmentId, Space};
use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    io,
    rc::Rc,
};

const SEEK_SECONDS: f64 = 0.008;
const BYTES_PER_SECOND: f64 = 200e6;

/// File names in one block of a directory. Each block counts as a seek.
const NAMES_PER_BLOCK: usize = 150;

/// The time that a hard disk takes for some I/O.
pub fn seconds(seeks: u64, bytes: u64) -> f64 {
    seeks as f64 * SEEK_SECONDS + bytes as f64 / BYTES_PER_SECOND
}

#[derive(Default)]
struct State {
    /// The written bytes by offset, without trailing zeros. A shard of zeros thus costs only its header.
    segments: BTreeMap<SegmentId, BTreeMap<u64, Vec<u8>>>,
    /// Where the last read ended.
    head: Option<(SegmentId, u64)>,
    cached_inodes: BTreeSet<SegmentId>,
    seeks: u64,
    bytes: u64,
}

impl State {
    fn touch_inode(&mut self, segment: SegmentId) {
        self.seeks += u64::from(self.cached_inodes.insert(segment));
    }
}

/// Only reads and file operations are counted, because no row measures writes.
#[derive(Clone, Default)]
pub struct HardDisk(Rc<RefCell<State>>);

impl HardDisk {
    /// The seeks and bytes since the last call. The head is elsewhere afterwards.
    pub fn take_counts(&self) -> (u64, u64) {
        let mut state = self.0.borrow_mut();
        state.head = None;
        (std::mem::take(&mut state.seeks), std::mem::take(&mut state.bytes))
    }

    /// Forgets the cached inodes.
    pub fn reboot(&self) {
        self.0.borrow_mut().cached_inodes.clear();
        self.take_counts();
    }

    fn count_elsewhere(&self, seeks: u64, bytes: u64) {
        let mut state = self.0.borrow_mut();
        (state.head, state.seeks, state.bytes) = (None, state.seeks + seeks, state.bytes + bytes);
    }
}

impl Disk for HardDisk {
    fn segments(&self) -> io::Result<Vec<SegmentId>> {
        let segments: Vec<SegmentId> = self.0.borrow().segments.keys().copied().collect();
        let blocks = segments.len().div_ceil(NAMES_PER_BLOCK) as u64;
        self.count_elsewhere(blocks, blocks * HEADER_BYTES as u64);
        Ok(segments)
    }

    fn reserve(&self, segment: SegmentId, _: u64, _: u64) -> io::Result<()> {
        let mut state = self.0.borrow_mut();
        state.segments.entry(segment).or_default();
        state.cached_inodes.insert(segment);
        Ok(())
    }

    fn write(&self, segment: SegmentId, offset: u64, parts: &[&[u8]]) -> io::Result<()> {
        let mut bytes = parts.concat();
        let used = bytes.chunks(HEADER_BYTES).rposition(|page| page != &[0; HEADER_BYTES][..page.len()]);
        bytes.truncate(used.map_or(0, |page| (page + 1) * HEADER_BYTES));
        bytes.shrink_to_fit();
        self.0.borrow_mut().segments.entry(segment).or_default().insert(offset, bytes);
        Ok(())
    }

    fn sync(&self, _: SegmentId) -> io::Result<()> {
        Ok(())
    }

    /// A read must lie within one write.
    fn read(&self, segment: SegmentId, offset: u64, into: &mut [u8]) -> io::Result<()> {
        let mut state = self.0.borrow_mut();
        state.touch_inode(segment);
        state.seeks += u64::from(state.head != Some((segment, offset)));
        state.bytes += into.len() as u64;
        state.head = Some((segment, offset + into.len() as u64));
        into.fill(0);
        let writes = state.segments.get(&segment).ok_or(io::ErrorKind::NotFound)?;
        if let Some((start, written)) = writes.range(..=offset).next_back() {
            let written = written.get((offset - start) as usize..).unwrap_or_default();
            let len = written.len().min(into.len());
            into[..len].copy_from_slice(&written[..len]);
        }
        Ok(())
    }

    fn read_medium(&self, segment: SegmentId, offset: u64, into: &mut [u8]) -> io::Result<()> {
        self.read(segment, offset, into)
    }

    fn punch(&self, segment: SegmentId, offset: u64, _: u64) -> io::Result<()> {
        self.0.borrow_mut().segments.entry(segment).or_default().remove(&offset);
        Ok(())
    }

    fn truncate(&self, segment: SegmentId, _: u64) -> io::Result<()> {
        self.0.borrow_mut().touch_inode(segment);
        Ok(())
    }

    fn remove(&self, segment: SegmentId) -> io::Result<()> {
        self.0.borrow_mut().segments.remove(&segment);
        Ok(())
    }

    fn space(&self) -> io::Result<Space> {
        Ok(Space { total: u64::MAX / 2, free: u64::MAX / 2 })
    }
}

/// An index that is far larger than its cache. On the hard disk, a lookup takes one seek and a scan is sequential.
#[derive(Clone)]
pub struct Index {
    records: MemStore,
    disk: HardDisk,
    pub is_on_ssd: Rc<Cell<bool>>,
}

impl Index {
    pub fn on(disk: &HardDisk) -> Self {
        Self { records: MemStore::default(), disk: disk.clone(), is_on_ssd: Rc::default() }
    }

    fn count(&self, bytes: usize) {
        if !self.is_on_ssd.get() {
            self.disk.count_elsewhere(1, bytes as u64);
        }
    }
}

impl View for Index {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, KvError> {
        self.count(HEADER_BYTES);
        self.records.get(key)
    }

    fn scan(&self, start: &[u8], end: &[u8], visit: Visit<'_>) -> Result<(), KvError> {
        let mut bytes = 0;
        self.records.scan(start, end, &mut |key, value| {
            bytes += key.len() + value.len();
            visit(key, value)
        })?;
        self.count(bytes);
        Ok(())
    }
}

impl Store for Index {
    fn write(&self, batch: &Batch, durability: Durability) -> Result<(), KvError> {
        self.records.write(batch, durability)
    }
}
