//! The files of cache entries. Everything here blocks.

use super::{
    ChunkCache, Key,
    index::{Slot, cost},
    lock,
};
use bytes::Bytes;
use holdfast_client_engine::error::{Error, Result, at};
use std::{
    fs::{self, DirBuilder, File},
    io::{self, ErrorKind, Read},
    os::unix::fs::{DirBuilderExt, MetadataExt},
    path::{Path, PathBuf},
    time::SystemTime,
};

/// Far more than any chunk or manifest page. A longer file is damaged, and is not read to its end.
const ENTRY_BYTES_MAX: u64 = 16 << 20;

/// Disk space that neither the cache nor drafts take. The database needs it to record uploads, which free space again.
pub(crate) const DISK_RESERVE: u64 = 32 << 20;

/// The free space on the disk of `directory`. A disk that does not tell counts as empty.
pub(crate) fn free_bytes(directory: &Path) -> u64 {
    let disk = rustix::fs::statvfs(directory).ok().filter(|disk| disk.f_blocks > 0);
    disk.map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize))
}

impl ChunkCache {
    pub(super) fn entries_path(&self) -> PathBuf {
        self.0.directory.join("entries")
    }

    pub(super) fn space_path(&self, space_id: u64) -> PathBuf {
        self.entries_path().join(space_id.to_string())
    }

    pub(super) fn entry_path(&self, slot: Slot) -> PathBuf {
        let name = format!("{:02x}/{:032x}", slot.hash[0], u128::from_be_bytes(slot.hash));
        self.space_path(slot.space_id).join(name)
    }

    /// Builds the index from the directory. Modification times carry the order of use over a restart.
    pub(super) fn load_entries(&self) -> Result<()> {
        let entries = self.entries_path();
        create_directory(&entries).map_err(at(&entries))?;
        for space in list(&entries)? {
            let Some(space_id) = file_name(&space).parse().ok().filter(|_| space.is_dir()) else { continue };
            for group in list(&space)?.iter().filter(|group| group.is_dir()) {
                for path in list(group)? {
                    let Ok(hash) = u128::from_str_radix(file_name(&path), 16) else { continue };
                    let Ok(metadata) = fs::metadata(&path) else { continue };
                    let slot = Slot { space_id, hash: hash.to_be_bytes() };
                    let length = u32::try_from(metadata.len()).unwrap_or(u32::MAX);
                    self.state().index.insert_used_at(slot, length, metadata.mtime().max(0) as u64);
                }
            }
        }
        Ok(())
    }

    /// Reads and verifies an entry, and removes it if it is damaged.
    pub(super) fn read_entry(&self, key: Key, is_use: bool) -> Result<Option<Bytes>> {
        let slot = key.slot();
        if !self.state().index.is_stored(slot) {
            return Ok(None);
        }
        let path = self.entry_path(slot);
        if let Some(data) = read_verified(&path, key, is_use)? {
            return Ok(Some(data));
        }
        // Another reader may have replaced it in the meantime.
        let _disk = lock(&self.0.disk);
        let found = read_verified(&path, key, is_use)?;
        if found.is_none() && self.state().index.remove(slot).is_some() {
            tracing::info!(path = %path.display(), "removed a damaged cache entry");
            let _ = fs::remove_file(&path);
        }
        Ok(found)
    }

    /// Makes sure that the disk has an intact copy of a pinned entry.
    pub(crate) fn write_if_missing(&self, key: Key, data: &[u8], generation: u64) -> Result<()> {
        match self.read_entry(key, false)? {
            Some(_) => Ok(()),
            None => self.write_entry(key, data, generation),
        }
    }

    /// Writes an entry, unless it is stored already or pins leave no space for it.
    pub(super) fn write_entry(&self, key: Key, data: &[u8], generation: u64) -> Result<()> {
        let _disk = lock(&self.0.disk);
        let (slot, length) = (key.slot(), data.len() as u32);
        let needed = {
            let state = self.state();
            if state.generation(key.space_id) != generation || state.index.is_stored(slot) {
                return Ok(());
            }
            let needed = if state.index.is_pinned(slot) { 0 } else { cost(length) };
            if needed > self.0.limit.saturating_sub(state.index.pinned_bytes) {
                return Ok(());
            }
            needed
        };
        self.evict_to(self.0.limit - needed);
        let path = self.entry_path(slot);
        let lacks_room = || free_bytes(&self.0.directory) < DISK_RESERVE + cost(length);
        if lacks_room() {
            // The disk filled up before the cache reached its limit.
            self.evict(2 * cost(length));
            if lacks_room() {
                return Err(at(&path)(ErrorKind::StorageFull.into()));
            }
        }
        self.write_file(&path, data).map_err(at(&path))?;
        self.state().index.insert(slot, length);
        Ok(())
    }

    /// Gives up `bytes` of disk space, as far as unpinned entries have them.
    pub(crate) fn shrink_by(&self, bytes: u64) {
        let _disk = lock(&self.0.disk);
        self.evict(bytes);
    }

    pub(crate) fn remove_unpinned(&self, key: Key) {
        let (_disk, slot) = (lock(&self.0.disk), key.slot());
        let mut state = self.state();
        if !state.index.is_pinned(slot) && state.index.remove(slot).is_some() {
            drop(state);
            let _ = fs::remove_file(self.entry_path(slot));
        }
    }

    fn evict(&self, bytes: u64) {
        let taken = {
            let state = self.state();
            state.index.unpinned_bytes + state.index.pinned_bytes
        };
        self.evict_to(taken.saturating_sub(bytes));
    }

    /// The caller holds the disk lock, or has the only handle.
    pub(super) fn evict_to(&self, bytes: u64) {
        loop {
            let Some(slot) = self.state().index.evict_above(bytes) else { return };
            let _ = fs::remove_file(self.entry_path(slot));
        }
    }

    /// The disk lock allows one write at a time, so a crash leaves at most this one file behind.
    pub(super) fn temporary_path(&self) -> PathBuf {
        self.0.directory.join("incoming")
    }

    fn write_file(&self, path: &Path, data: &[u8]) -> io::Result<()> {
        let temporary = self.temporary_path();
        let written = path
            .parent()
            .map_or(Ok(()), create_directory)
            .and_then(|()| fs::write(&temporary, data))
            .and_then(|()| fs::rename(&temporary, path));
        if written.is_err() {
            let _ = fs::remove_file(&temporary);
        }
        written
    }
}

fn read_verified(path: &Path, key: Key, is_use: bool) -> Result<Option<Bytes>> {
    let read = File::open(path).and_then(|file| {
        let mut data = Vec::with_capacity(file.metadata()?.len().min(ENTRY_BYTES_MAX) as usize);
        (&file).take(ENTRY_BYTES_MAX).read_to_end(&mut data)?;
        if is_use {
            let _ = file.set_modified(SystemTime::now());
        }
        Ok(data)
    });
    match read {
        Ok(data) => Ok(key.verifies(&data).then(|| Bytes::from(data))),
        // A lack of resources says nothing about the entry, which may be the only copy while offline.
        Err(error) if matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM)) => {
            Err(Error::File(path.display().to_string(), error))
        }
        Err(_) => Ok(None),
    }
}

/// Creates a directory and its parents, for this user only.
pub(crate) fn create_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

pub(crate) fn list(directory: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(directory).map_err(at(directory))?;
    entries.map(|entry| entry.map(|entry| entry.path()).map_err(at(directory))).collect()
}

pub(crate) fn file_name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}
