//! The cache on the gateway's disk. Every function blocks, and every fault is only a miss.
//!
//! An entry is a file that is named by its key. It holds a checksum, one byte for the media type, and the content.
//! Its modification time is its last use. Entries are not synced: the checksum finds one that a crash has torn.

use crate::{
    key::Key,
    rendition::{Body, PIECE_BYTES, Rendition},
};
use lru::LruCache;
use std::{
    fs::{self, DirBuilder, File},
    io::{self, Read, Write},
    os::unix::fs::DirBuilderExt,
    path::PathBuf,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, SystemTime},
};

/// An entry that is unused for this long is removed, so the previews of purged files go away.
const UNUSED_MAX: Duration = Duration::from_secs(14 * 24 * 3600);

/// A temporary file of this age was left by a crash.
const TEMPORARY_AGE_MAX: Duration = Duration::from_secs(600);
const TEMPORARY_PREFIX: &str = "incomplete-";

/// Bounds the index, which takes about 100 bytes of memory for each entry.
const ENTRIES_MAX: usize = 250_000;

/// Files take whole blocks.
const BLOCK_BYTES: u64 = 4096;

/// Entries store a position in this list.
const MEDIA_TYPES: [&str; 5] =
    ["image/jpeg", "image/png", "application/pdf", "application/json", "application/octet-stream"];

const HEADER_BYTES: usize = blake3::OUT_LEN + 1;

pub(crate) struct DiskCache {
    directory: PathBuf,
    capacity: u64,
    index: Mutex<Index>,
    /// The last write failed. Only the first failure in a row is logged.
    is_failing: AtomicBool,
}

#[derive(Clone, Copy)]
struct Usage {
    bytes: u64,
    used: SystemTime,
}

impl Usage {
    fn new(file_bytes: u64, used: SystemTime) -> Self {
        Self { bytes: file_bytes.next_multiple_of(BLOCK_BYTES), used }
    }
}

struct Index {
    entries: LruCache<Key, Usage>,
    bytes: u64,
}

impl Index {
    fn new() -> Self {
        Self { entries: LruCache::unbounded(), bytes: 0 }
    }

    fn insert(&mut self, key: Key, usage: Usage) {
        self.bytes += usage.bytes;
        self.bytes -= self.entries.put(key, usage).map_or(0, |replaced| replaced.bytes);
    }

    fn remove(&mut self, key: Key) {
        self.bytes -= self.entries.pop(&key).map_or(0, |removed| removed.bytes);
    }
}

fn age(time: SystemTime, now: SystemTime) -> Duration {
    now.duration_since(time).unwrap_or_default()
}

/// The checksum includes the key, so an entry under another name is not valid.
fn hasher(key: Key, media_type: u8) -> blake3::Hasher {
    let mut hasher = blake3::Hasher::new_keyed(key.0.as_bytes());
    hasher.update(&[media_type]);
    hasher
}

impl DiskCache {
    pub(crate) fn new(directory: PathBuf, capacity: u64) -> Self {
        Self { directory, capacity, index: Mutex::new(Index::new()), is_failing: AtomicBool::new(false) }
    }

    fn index(&self) -> MutexGuard<'_, Index> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn path(&self, key: Key) -> PathBuf {
        self.directory.join(key.0.to_hex().as_str())
    }

    /// A verified entry. A damaged one is removed.
    pub(crate) fn get(&self, key: Key, now: SystemTime) -> Option<Rendition> {
        match self.read(key, now) {
            Ok(rendition) => {
                self.index().insert(key, Usage::new(HEADER_BYTES as u64 + rendition.bytes(), now));
                Some(rendition)
            }
            Err(error) => {
                if matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof) {
                    tracing::warn!(path = %self.path(key).display(), "damaged preview removed from the cache");
                    self.delete(key);
                }
                self.index().remove(key);
                None
            }
        }
    }

    fn read(&self, key: Key, now: SystemTime) -> io::Result<Rendition> {
        let mut file = File::open(self.path(key))?;
        let mut header = [0_u8; HEADER_BYTES];
        file.read_exact(&mut header)?;
        let [checksum @ .., position] = header;
        let (mut hasher, end) = (hasher(key, position), file.metadata()?.len());
        let body = if end <= PIECE_BYTES as u64 {
            let mut content = Vec::new();
            file.read_to_end(&mut content)?;
            hasher.update(&content);
            Some(Body::Memory(content.into()))
        } else {
            hasher.update_reader(&file)?;
            None
        };
        let media_type = MEDIA_TYPES.get(usize::from(position)).filter(|_| hasher.finalize() == checksum);
        let media_type = *media_type.ok_or(io::ErrorKind::InvalidData)?;
        // On a read-only disk the entry is still good.
        file.set_modified(now).ok();
        let body = body.unwrap_or_else(|| Body::File(Arc::new(file), HEADER_BYTES as u64..end));
        Ok(Rendition { media_type, body })
    }

    /// Stores an entry and returns it. `None` if the disk refuses it, or it would flush the cache.
    pub(crate) fn put(
        &self,
        key: Key,
        media_type: &'static str,
        content: &[u8],
        now: SystemTime,
    ) -> Option<Rendition> {
        let position = MEDIA_TYPES.iter().position(|known| *known == media_type)? as u8;
        let end = (HEADER_BYTES + content.len()) as u64;
        let usage = Usage::new(end, now);
        if usage.bytes > self.capacity / 2 {
            return None;
        }
        let written = self.write(key, position, content, now);
        let was_failing = self.is_failing.swap(written.is_err(), Ordering::Relaxed);
        if let Err(error) = &written
            && !was_failing
        {
            tracing::warn!(%error, directory = %self.directory.display(), "cannot write to the preview cache");
        }
        let file = written.ok()?;
        self.index().insert(key, usage);
        self.evict(now);
        Some(Rendition { media_type, body: Body::File(Arc::new(file), HEADER_BYTES as u64..end) })
    }

    fn write(&self, key: Key, position: u8, content: &[u8], now: SystemTime) -> io::Result<File> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.directory)?;
        holdfast_gateway_convert::check_free_space(&self.directory, content.len() as u64)?;
        // Only its owner can read a temporary file.
        let mut file = tempfile::Builder::new().prefix(TEMPORARY_PREFIX).tempfile_in(&self.directory)?;
        file.write_all(hasher(key, position).update(content).finalize().as_bytes())?;
        file.write_all(&[position])?;
        file.write_all(content)?;
        let file = file.persist(self.path(key)).map_err(|failed| failed.error)?;
        file.set_modified(now).ok();
        Ok(file)
    }

    fn delete(&self, key: Key) {
        // The next sweep finds a file that could not be removed.
        fs::remove_file(self.path(key)).ok();
    }

    /// Removes the least recently used entries until the limits hold.
    fn evict(&self, now: SystemTime) {
        while let Some(key) = self.take_victim(now) {
            self.delete(key);
        }
    }

    fn take_victim(&self, now: SystemTime) -> Option<Key> {
        let mut index = self.index();
        let (key, used) = index.entries.peek_lru().map(|(key, usage)| (*key, usage.used))?;
        if index.bytes <= self.capacity && index.entries.len() <= ENTRIES_MAX && age(used, now) < UNUSED_MAX {
            return None;
        }
        index.remove(key);
        Some(key)
    }

    /// Builds the index again from the directory, and applies the limits. Files with other names are left alone.
    pub(crate) fn sweep(&self, now: SystemTime) {
        let mut found = Vec::new();
        for entry in fs::read_dir(&self.directory).into_iter().flatten().flatten() {
            let (Ok(name), Ok(metadata)) = (entry.file_name().into_string(), entry.metadata()) else {
                continue;
            };
            let used = metadata.modified().unwrap_or(now);
            if let Ok(hash) = blake3::Hash::from_hex(&name) {
                found.push((Key(hash), Usage::new(metadata.len(), used)));
            } else if name.starts_with(TEMPORARY_PREFIX) && age(used, now) > TEMPORARY_AGE_MAX {
                fs::remove_file(entry.path()).ok();
            }
        }
        found.sort_by_key(|(_, usage)| usage.used);
        let mut rebuilt = Index::new();
        for (key, usage) in found {
            rebuilt.insert(key, usage);
        }
        let mut index = self.index();
        // The scan may have missed entries that were used meanwhile.
        for (key, usage) in index.entries.iter().rev().filter(|(_, usage)| usage.used >= now) {
            rebuilt.insert(*key, *usage);
        }
        *index = rebuilt;
        drop(index);
        self.evict(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use futures::TryStreamExt;
    use std::os::unix::fs::PermissionsExt;

    fn at(seconds: u64) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(1_800_000_000 + seconds)
    }

    /// Stores an entry of one block.
    fn put(cache: &DiskCache, number: u8, seconds: u64) -> bool {
        cache.put(Key::sample(number), "image/png", &[number; 100], at(seconds)).is_some()
    }

    fn stored(cache: &DiskCache) -> Vec<u8> {
        (0..10).filter(|number| cache.path(Key::sample(*number)).exists()).collect()
    }

    #[tokio::test]
    async fn entries_are_private_and_read_back_whole() {
        let root = tempfile::tempdir().unwrap();
        let cache = DiskCache::new(root.path().join("cache"), 1 << 20);
        for bytes in [1, PIECE_BYTES, 3 * PIECE_BYTES + 5] {
            let content: Vec<u8> = (0..bytes).map(|offset| (offset % 251) as u8).collect();
            let written = cache.put(Key::sample(1), "application/pdf", &content, at(0)).unwrap();
            for rendition in [written, cache.get(Key::sample(1), at(1)).unwrap()] {
                assert_eq!((rendition.media_type, rendition.bytes()), ("application/pdf", bytes as u64));
                let pieces: Vec<Bytes> = rendition.into_stream().try_collect().await.unwrap();
                assert!(pieces.concat() == content, "{bytes}");
            }
        }
        for path in [cache.directory.clone(), cache.path(Key::sample(1))] {
            assert_eq!(fs::metadata(path).unwrap().permissions().mode() & 0o077, 0);
        }
    }

    #[test]
    fn the_least_recently_used_and_the_expired_are_removed_across_restarts() {
        let root = tempfile::tempdir().unwrap();
        let open = |blocks: u64| DiskCache::new(root.path().to_owned(), blocks * BLOCK_BYTES);
        let cache = open(3);
        assert!(put(&cache, 0, 0) && put(&cache, 1, 1) && put(&cache, 2, 2));
        assert!(cache.get(Key::sample(0), at(3)).is_some() && put(&cache, 3, 4));
        assert_eq!(stored(&cache), [0, 2, 3]);

        let (foreign, torn) = (root.path().join("notes"), root.path().join("incomplete-1"));
        for path in [&foreign, &torn] {
            File::create(path).unwrap().set_modified(at(0)).unwrap();
        }
        let cache = open(2);
        cache.sweep(at(5));
        assert_eq!(stored(&cache), [0, 3]);
        cache.sweep(at(3) + UNUSED_MAX);
        assert_eq!(stored(&cache), [3]);
        assert!(foreign.exists() && !torn.exists());

        let off = open(0);
        off.sweep(at(6));
        assert!(!put(&off, 4, 7) && stored(&off).is_empty());
    }

    #[test]
    fn a_damaged_entry_is_a_miss() {
        let root = tempfile::tempdir().unwrap();
        let cache = DiskCache::new(root.path().to_owned(), 1 << 20);
        let (key, path) = (Key::sample(1), cache.path(Key::sample(1)));
        for bytes in [100, 2 * PIECE_BYTES] {
            for key in [key, Key::sample(2)] {
                assert!(cache.put(key, "image/png", &vec![7; bytes], at(0)).is_some());
            }
            let good = fs::read(&path).unwrap();
            let flipped = [0, HEADER_BYTES - 1, good.len() - 1].map(|offset| {
                let mut bad = good.clone();
                bad[offset] ^= 1;
                bad
            });
            let cut = [0, HEADER_BYTES, good.len() - 1].map(|length| good[..length].to_vec());
            let misplaced = fs::read(cache.path(Key::sample(2))).unwrap();
            for bad in flipped.into_iter().chain(cut).chain([misplaced]) {
                fs::write(&path, bad).unwrap();
                assert!(cache.get(key, at(1)).is_none() && !path.exists());
            }
        }
    }

    #[test]
    fn a_lost_or_unwritable_directory_costs_only_the_caching() {
        let root = tempfile::tempdir().unwrap();
        let cache = DiskCache::new(root.path().join("cache"), 1 << 20);
        assert!(put(&cache, 0, 0));
        fs::remove_dir_all(&cache.directory).unwrap();
        fs::write(&cache.directory, "a file is in the way").unwrap();
        cache.sweep(at(1));
        assert!(cache.get(Key::sample(0), at(1)).is_none() && !put(&cache, 1, 2));
        fs::remove_file(&cache.directory).unwrap();
        assert!(put(&cache, 2, 3));
        assert_eq!((stored(&cache), cache.index().bytes), (vec![2], BLOCK_BYTES));
    }
}
