//! Immutable pages in a temporary file, behind bounded caches.
//!
//! The pages hold secrets, so they are encrypted with a key that exists only in memory. That also verifies every read. The
//! file has no name, and disappears with the process.

use crate::bounded::BoundedCache;
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use holdfast_core::codec;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    fs::File,
    io,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

const PAGE_CACHE_BYTES: u64 = 4 << 20;
const LOOKUP_CACHE_BYTES: u64 = 8 << 20;

/// The sorted entries of a page.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Entries {
    text: String,
    /// For each entry, the start of its name, the start of its value, and its end.
    bounds: Vec<[usize; 3]>,
}

impl Entries {
    pub fn push(&mut self, name: &str, value: &str) {
        let start = self.text.len();
        self.text.extend([name, value]);
        self.bounds.push([start, start + name.len(), self.text.len()]);
    }

    pub fn len(&self) -> usize {
        self.bounds.len()
    }

    pub fn bytes(&self) -> usize {
        self.text.len()
    }

    pub fn get(&self, index: usize) -> Option<(&str, &str)> {
        let [name, value, end] = *self.bounds.get(index)?;
        Some((&self.text[name..value], &self.text[value..end]))
    }

    /// The index of the first name that is not below `name`.
    pub fn position(&self, name: &str) -> usize {
        self.bounds.partition_point(|[start, end, _]| &self.text[*start..*end] < name)
    }
}

#[derive(Default)]
struct Allocator {
    pages_written: u64,
    end: u64,
    /// The offsets of unused slots, by their size.
    free: BTreeMap<usize, Vec<u64>>,
}

pub(crate) struct PageFile {
    pub(super) file: File,
    directory: PathBuf,
    key: LessSafeKey,
    allocator: Mutex<Allocator>,
    pages: BoundedCache<u64, Arc<Entries>, PAGE_CACHE_BYTES>,
    /// Active users are spread over all pages, so their entries are cached without the rest of the page.
    lookups: BoundedCache<(u64, String), Option<String>, LOOKUP_CACHE_BYTES>,
}

impl PageFile {
    pub fn create_in(directory: &Path) -> io::Result<Arc<Self>> {
        let key = UnboundKey::new(&AES_256_GCM, &rand::random::<[u8; 32]>()).map_err(io::Error::other)?;
        Ok(Arc::new(Self {
            file: tempfile::tempfile_in(directory)?,
            directory: directory.to_owned(),
            key: LessSafeKey::new(key),
            allocator: Mutex::default(),
            pages: BoundedCache::default(),
            lookups: BoundedCache::default(),
        }))
    }

    fn allocator(&self) -> MutexGuard<'_, Allocator> {
        self.allocator.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn allocate(self: &Arc<Self>, last: &str, len: usize) -> Page {
        let (mut allocator, size) = (self.allocator(), len.next_power_of_two());
        let offset = allocator.free.entry(size).or_default().pop().unwrap_or(allocator.end);
        allocator.end = allocator.end.max(offset + size as u64);
        allocator.pages_written += 1;
        Page { last: last.into(), id: allocator.pages_written, offset, len, file: self.clone() }
    }

    /// Writes a page whose last name is `last`.
    pub(super) fn write(self: &Arc<Self>, entries: &Entries, last: &str) -> io::Result<Page> {
        let mut bytes = codec::encode(entries);
        let page = self.allocate(last, bytes.len() + AES_256_GCM.tag_len());
        self.key
            .seal_in_place_append_tag(page.nonce(), Aad::empty(), &mut bytes)
            .map_err(io::Error::other)?;
        self.file.write_all_at(&bytes, page.offset)?;
        Ok(page)
    }
}

/// A page in the file. Dropping it frees its slot.
pub(super) struct Page {
    pub last: Box<str>,
    /// Never used twice in one file, so it serves as the nonce and as the cache key.
    id: u64,
    offset: u64,
    len: usize,
    file: Arc<PageFile>,
}

impl Page {
    fn nonce(&self) -> Nonce {
        let mut nonce = [0; NONCE_LEN];
        nonce[..8].copy_from_slice(&self.id.to_le_bytes());
        Nonce::assume_unique_for_key(nonce)
    }

    /// Reads the page from the file, without the cache.
    pub fn read(&self) -> io::Result<Entries> {
        let mut bytes = vec![0; self.len];
        self.file.file.read_exact_at(&mut bytes, self.offset)?;
        let plain = self.file.key.open_in_place(self.nonce(), Aad::empty(), &mut bytes);
        codec::decode("a page of identities", plain.map_err(|_| io::Error::other("a page is damaged"))?)
            .map_err(io::Error::other)
    }

    /// Aborts the process if the page cannot be read. A record that seems absent could be a revocation or a second factor.
    pub fn entries(&self) -> Arc<Entries> {
        self.file.pages.get_or_load(self.id, || {
            let entries = self.read().unwrap_or_else(|error| {
                let path = self.file.directory.display();
                tracing::error!(%path, %error, "cannot read the identity cache: check this disk. The next start rebuilds the cache");
                std::process::abort()
            });
            let bytes = entries.bytes() + size_of_val(&entries.bounds[..]);
            (Arc::new(entries), bytes)
        })
    }

    pub fn get(&self, name: &str) -> Option<String> {
        self.file.lookups.get_or_load((self.id, name.to_owned()), || {
            let entries = self.entries();
            let value = entries
                .get(entries.position(name))
                .filter(|(found, _)| *found == name)
                .map(|(_, value)| value);
            (value.map(str::to_owned), super::memory_of(name, value))
        })
    }
}

impl Drop for Page {
    fn drop(&mut self) {
        self.file.allocator().free.entry(self.len.next_power_of_two()).or_default().push(self.offset);
    }
}
