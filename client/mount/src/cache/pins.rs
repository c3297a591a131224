//! Pins, which exempt entries from eviction, and the removal of a space.
//!
//! The file `pins/SPACE-NODE-VERSION-BYTES` lists a version's entries as 16 bytes of hash and a little-endian 32-bit
//! length each, followed by a checksum. It is written after the entries are durable.

use super::{
    ChunkCache, Key,
    disk::{create_directory, file_name, list},
    index::{Slot, cost},
    lock,
};
use crate::content::FileVersion;
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_core::ids::ChunkId;
use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

const RECORD_BYTES: usize = 20;

/// The entries of a pin in progress. Dropping it makes them evictable again.
pub(crate) struct Reservation {
    cache: ChunkCache,
    file: FileVersion,
    pub generation: u64,
    entries: Vec<(Slot, u32)>,
}

impl Reservation {
    /// Reserves space for entries of the given lengths.
    pub fn add(&mut self, entries: &[(Key, u32)]) -> Result<()> {
        let limit = self.cache.0.limit;
        let mut state = self.cache.state();
        if state.generation(self.file.space_id) != self.generation {
            return space_removed();
        }
        for &(key, length) in entries {
            let slot = key.slot();
            if !state.index.is_pinned(slot) && state.index.pinned_bytes + cost(length) > limit {
                return plain(format!(
                    "pinned files would exceed the cache limit of {} MiB: unpin some files, or mount with a larger cache",
                    limit >> 20
                ));
            }
            state.index.pin(slot, length);
            self.entries.push((slot, length));
        }
        Ok(())
    }

    /// Makes the entries durable, and then the pin. All entries must be stored. Blocks.
    pub fn commit(mut self) -> Result<()> {
        let cache = self.cache.clone();
        let mut directories = BTreeSet::from([cache.0.directory.clone()]);
        let mut body = Vec::with_capacity(self.entries.len() * RECORD_BYTES);
        for (slot, length) in &self.entries {
            let path = cache.entry_path(*slot);
            fsync(&path)?;
            let above = path.ancestors().skip(1).take_while(|above| *above != cache.0.directory);
            directories.extend(above.map(Path::to_path_buf));
            body.extend_from_slice(&slot.hash);
            body.extend_from_slice(&length.to_le_bytes());
        }
        directories.iter().try_for_each(|directory| fsync(directory))?;

        let _disk = lock(&cache.0.disk);
        if cache.generation(self.file.space_id) != self.generation {
            return space_removed();
        }
        let (temporary, path) = (cache.temporary_path(), cache.pin_path(self.file));
        fs::write(&temporary, pin_key(self.file).with_checksum(body)).map_err(at(&temporary))?;
        fsync(&temporary)?;
        fs::rename(&temporary, &path).map_err(at(&path))?;
        fsync(&cache.pins_path())?;
        // The pin takes over the references, unless an earlier pin of this version holds its own.
        if cache.state().index.pinned_files.insert(self.file) {
            self.entries.clear();
        }
        Ok(())
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let mut state = self.cache.state();
        if state.generation(self.file.space_id) == self.generation {
            self.entries.iter().for_each(|(slot, _)| state.index.unpin(*slot));
        }
    }
}

impl ChunkCache {
    pub(crate) fn reserve(&self, file: FileVersion) -> Reservation {
        Reservation {
            cache: self.clone(),
            file,
            generation: self.generation(file.space_id),
            entries: Vec::new(),
        }
    }

    pub(crate) fn is_pinned(&self, file: FileVersion) -> bool {
        self.state().index.pinned_files.contains(&file)
    }

    pub(crate) fn pinned(&self) -> Vec<FileVersion> {
        self.state().index.pinned_files.iter().copied().collect()
    }

    pub(crate) fn unpin(&self, file: FileVersion) -> Result<()> {
        let _disk = lock(&self.0.disk);
        if !self.is_pinned(file) {
            return Ok(());
        }
        // The entries of a damaged pin file stay pinned until the next start.
        let entries = self.read_pin(file)?.unwrap_or_default();
        let path = self.pin_path(file);
        ignore_missing(fs::remove_file(&path)).map_err(at(&path))?;
        {
            let mut state = self.state();
            state.index.pinned_files.remove(&file);
            entries.iter().for_each(|(slot, _)| state.index.unpin(*slot));
        }
        fsync(&self.pins_path())?;
        self.evict_to(self.0.limit);
        Ok(())
    }

    pub(crate) fn remove_space(&self, space_id: u64) -> Result<()> {
        let _disk = lock(&self.0.disk);
        {
            let mut state = self.state();
            *state.generations.entry(space_id).or_default() += 1;
            state.index.remove_space(space_id);
            state.unwritten.retain(|key, _| key.space_id != space_id);
            state.memory.clear();
            state.memory_bytes = 0;
        }
        for path in list(&self.pins_path())? {
            if parse_pin_name(file_name(&path)).is_some_and(|file| file.space_id == space_id) {
                fs::remove_file(&path).map_err(at(&path))?;
            }
        }
        fsync(&self.pins_path())?;
        let path = self.space_path(space_id);
        ignore_missing(fs::remove_dir_all(&path)).map_err(at(&path))?;
        // A reset server reuses version numbers, so old manifests must not come back after a crash.
        fsync(&self.entries_path())
    }

    pub(super) fn load_pins(&self) -> Result<()> {
        let pins = self.pins_path();
        create_directory(&pins).map_err(at(&pins))?;
        // The cache directory itself may be new.
        fsync(&self.0.directory.join(".."))?;
        for path in list(&pins)? {
            let Some(file) = parse_pin_name(file_name(&path)) else { continue };
            let Some(entries) = self.read_pin(file)? else {
                tracing::warn!(path = %path.display(), "removed a damaged pin");
                let _ = fs::remove_file(&path);
                continue;
            };
            let mut state = self.state();
            if state.index.pinned_files.insert(file) {
                entries.iter().for_each(|(slot, length)| state.index.pin(*slot, *length));
            }
        }
        Ok(())
    }

    /// `None` if the pin file is missing or damaged.
    fn read_pin(&self, file: FileVersion) -> Result<Option<Vec<(Slot, u32)>>> {
        let path = self.pin_path(file);
        let data = ignore_missing(fs::read(&path)).map_err(at(&path))?;
        if !pin_key(file).verifies(&data) {
            return Ok(None);
        }
        let (records, _) = data[..data.len() - ChunkId::LEN].as_chunks::<RECORD_BYTES>();
        let entries = records.iter().map(|&[hash @ .., a, b, c, d]| {
            (Slot { space_id: file.space_id, hash }, u32::from_le_bytes([a, b, c, d]))
        });
        Ok(Some(entries.collect()))
    }

    fn pins_path(&self) -> PathBuf {
        self.0.directory.join("pins")
    }

    fn pin_path(&self, file: FileVersion) -> PathBuf {
        self.pins_path().join(pin_name(file))
    }
}

fn pin_name(file: FileVersion) -> String {
    format!("{}-{}-{}-{}", file.space_id, file.node, file.version, file.bytes)
}

fn parse_pin_name(name: &str) -> Option<FileVersion> {
    let numbers: Vec<u64> = name.split('-').map(|number| number.parse().ok()).collect::<Option<_>>()?;
    let [space_id, node, version, bytes] = numbers[..] else { return None };
    Some(FileVersion { space_id, node, version, bytes })
}

fn pin_key(file: FileVersion) -> Key {
    Key::record(file.space_id, &pin_name(file))
}

fn fsync(path: &Path) -> Result<()> {
    File::open(path).and_then(|file| file.sync_all()).map_err(at(path))
}

fn ignore_missing<T: Default>(result: io::Result<T>) -> io::Result<T> {
    result.or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(T::default()) } else { Err(error) })
}

fn space_removed() -> Result<()> {
    plain("the space became unavailable while the file was being pinned")
}
