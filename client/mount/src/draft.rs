//! The content of files as programs see it: up to two local layers over a version on the server.
//!
//! Writes go to the top layer. An upload freezes that layer, and later writes start a new one. When the commit is
//! recorded, the new version becomes the source and the frozen layer is dropped. A layer changes nothing of a version
//! that already includes it, so these two steps need not be atomic as long as the source changes first.

pub mod cut;
mod layer;
#[cfg(test)]
mod tests;

pub use layer::Layer;

use crate::{
    cache::{
        ChunkCache,
        disk::{DISK_RESERVE, create_directory, file_name, free_bytes, list},
        lock,
    },
    content::FileVersion,
    errors::refuse,
    shared_store::SharedStore,
    store::{Attributes, Entry, Store, now_ns},
    tree::block,
};
use holdfast_client_engine::error::{Result, at};
use holdfast_core::limits::OBJECT_BYTES_MAX;
use std::{
    collections::HashMap,
    fs,
    ops::Range,
    path::PathBuf,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
    time::{Duration, Instant},
};

/// A file that was not written for this long is taken to be between two changes.
pub const IDLE: Duration = Duration::from_secs(5);

/// The drafts of a mount. A draft is in memory while its file is open or being uploaded.
pub struct Drafts {
    pub store: Arc<SharedStore>,
    pub cache: ChunkCache,
    pub directory: PathBuf,
    last_number: AtomicU64,
    loaded: Arc<Mutex<HashMap<u64, Weak<Draft>>>>,
}

impl Drafts {
    /// Removes the files of layers that a crash kept from being saved or removed.
    pub fn open(directory: PathBuf, store: Arc<SharedStore>, cache: ChunkCache) -> Result<Self> {
        create_directory(&directory).map_err(at(&directory))?;
        store.write(|store| store.attach_cache(cache.clone()))?;
        // The last process may have dropped layers without making that durable.
        store.sync()?;
        let (highest, saved) = store.read(Store::layer_files)?;
        for path in list(&directory)? {
            if file_name(&path).parse().is_ok_and(|number| !saved.contains(&number)) {
                fs::remove_file(&path).map_err(at(&path))?;
            }
        }
        Ok(Self { store, cache, directory, last_number: AtomicU64::new(highest), loaded: Arc::default() })
    }

    pub fn get(&self, entry: &Entry) -> Result<Arc<Draft>> {
        let mut loaded = lock(&self.loaded);
        if let Some(draft) = loaded.get(&entry.inode()).and_then(Weak::upgrade) {
            return Ok(draft);
        }
        let (entry, saved) = self.store.read(|store| match store.by_inode(entry.inode())? {
            Some(now) => Ok((now, store.layers(entry.id)?)),
            None => refuse(libc::ESTALE),
        })?;
        let mut stack = Vec::new();
        for layer in saved {
            let path = self.layer_path(layer.number);
            stack.push(Layer::load(layer, path.clone()).map_err(at(path))?);
        }
        let layers = Layers { top: stack.pop(), frozen: stack.pop().map(Arc::new), ..Layers::default() };
        let draft = Arc::new(Draft {
            inode: entry.inode(),
            view: Mutex::new(View { entry, unsaved: None }),
            layers: tokio::sync::Mutex::new(layers),
            loaded: self.loaded.clone(),
        });
        loaded.insert(draft.inode, Arc::downgrade(&draft));
        Ok(draft)
    }

    /// The draft of an inode, if it is in memory.
    pub fn loaded(&self, inode: u64) -> Option<Arc<Draft>> {
        lock(&self.loaded).get(&inode).and_then(Weak::upgrade)
    }

    /// Saves the writes to files that are still open, and makes further ones fail.
    pub async fn close_all(&self) {
        let drafts: Vec<Arc<Draft>> = lock(&self.loaded).values().filter_map(Weak::upgrade).collect();
        for draft in drafts {
            let mut layers = draft.layers.lock().await;
            if layers.closed.is_none()
                && let Err(error) = draft.save_locked(self, &mut layers)
            {
                tracing::warn!(%error, "cannot save a file that is still open");
            }
            layers.closed.get_or_insert(libc::ENOTCONN);
        }
    }

    /// Fails with `ENOSPC` unless the disk has room for `bytes`, for which the cache gives way.
    pub fn make_room(&self, bytes: u64) -> Result<()> {
        let lacking = || (DISK_RESERVE + bytes).saturating_sub(free_bytes(&self.directory));
        if lacking() > 0 {
            block(|| self.cache.shrink_by(lacking() + DISK_RESERVE / 4));
            if lacking() > 0 {
                return refuse(libc::ENOSPC);
            }
        }
        Ok(())
    }

    /// Frees the disk space of the layers that were uploaded, replaced or deleted. Blocks.
    pub fn remove_dropped_layers(&self) -> Result<()> {
        let numbers = self.store.take_dropped_layers();
        if !numbers.is_empty() {
            self.store.sync()?;
        }
        for number in numbers {
            // The next start removes what remains.
            fs::remove_file(self.layer_path(number)).ok();
        }
        Ok(())
    }

    fn new_layer(&self, size: u64) -> Layer {
        let number = self.last_number.fetch_add(1, SeqCst) + 1;
        Layer::new(number, self.layer_path(number), size)
    }

    fn layer_path(&self, number: u64) -> PathBuf {
        self.directory.join(number.to_string())
    }
}

/// The content of one inode.
pub struct Draft {
    pub inode: u64,
    /// Never held during I/O on layers.
    view: Mutex<View>,
    /// Taken before the store.
    layers: tokio::sync::Mutex<Layers>,
    loaded: Arc<Mutex<HashMap<u64, Weak<Draft>>>>,
}

struct View {
    /// The entry as it was last seen. It serves an open file that the store no longer has.
    entry: Entry,
    /// The size and the modification time after writes that the store does not have.
    unsaved: Option<(u64, i64)>,
}

#[derive(Default)]
struct Layers {
    top: Option<Layer>,
    frozen: Option<Arc<Layer>>,
    /// Whether the top layer has changed since it was saved.
    is_unsaved: bool,
    last_change: Option<Instant>,
    /// The uploader waits for the top layer to be saved.
    is_awaited: bool,
    /// The error number of all further writes.
    closed: Option<i32>,
}

impl Layers {
    /// Freezes the top layer, unless another is frozen.
    fn freeze_top(&mut self) {
        assert!(self.top.is_none() || !self.is_unsaved, "only a saved layer is uploaded");
        if self.frozen.is_none() {
            self.frozen = self.top.take().map(Arc::new);
        }
    }
}

/// The result of reading a range from the layers.
pub struct Part {
    offset: u64,
    pub data: Vec<u8>,
    /// The ranges of the file that remain to be read from `source`.
    pub gaps: Vec<Range<u64>>,
    pub source: Option<FileVersion>,
}

impl Part {
    /// Reads from `layers`, the highest first.
    fn read<'a>(
        layers: impl Iterator<Item = &'a Layer>,
        source: Option<FileVersion>,
        offset: u64,
        length: u32,
    ) -> std::io::Result<Self> {
        let mut layers = layers.peekable();
        let size = layers.peek().map_or(source.map_or(0, |source| source.bytes), |top| top.size);
        let range = offset.min(size)..offset.saturating_add(length.into()).min(size);
        let mut data = vec![0; (range.end - range.start) as usize];
        let mut gaps = Vec::from_iter(Some(range.clone()).filter(|range| !range.is_empty()));
        for layer in layers {
            for gap in std::mem::take(&mut gaps) {
                layer.read(gap, (range.start, &mut data), &mut gaps)?;
            }
        }
        Ok(Self { offset: range.start, data, gaps, source })
    }

    pub fn fill(&mut self, offset: u64, bytes: &[u8]) {
        let start = (offset - self.offset) as usize;
        self.data[start..start + bytes.len()].copy_from_slice(bytes);
    }
}

/// A state of a file that no write changes.
pub struct Frozen {
    /// `None` if the file is its source.
    pub layer: Option<Arc<Layer>>,
    pub source: Option<FileVersion>,
}

impl Frozen {
    pub fn size(&self) -> u64 {
        self.layer.as_ref().map_or(self.source.map_or(0, |source| source.bytes), |layer| layer.size)
    }
}

impl Draft {
    /// The entry with the size and time of unsaved writes, and whether the mount still has it.
    pub fn entry(&self, drafts: &Drafts) -> Result<(Entry, bool)> {
        let mut view = lock(&self.view);
        let stored = drafts.store.read(|store| store.by_inode(self.inode))?;
        let exists = stored.as_ref().is_some_and(|entry| !entry.is_deleted());
        if let Some(stored) =
            stored.filter(|stored| exists || !view.entry.is_deleted() && stored.is_deleted())
        {
            view.entry = stored;
        }
        let mut entry = view.entry.clone();
        if let Some((bytes, mtime_ns)) = view.unsaved {
            entry.bytes = bytes;
            entry.set_write_time(mtime_ns);
        }
        Ok((entry, exists))
    }

    /// The source, if the file has no layers.
    pub async fn unchanged_source(&self, drafts: &Drafts) -> Result<Option<FileVersion>> {
        let layers = self.layers.lock().await;
        if layers.top.is_some() || layers.frozen.is_some() {
            return Ok(None);
        }
        Ok(self.entry(drafts)?.0.file())
    }

    pub async fn read_layers(&self, drafts: &Drafts, offset: u64, length: u32) -> Result<Part> {
        let layers = self.layers.lock().await;
        let source = self.entry(drafts)?.0.file();
        Part::read(layers.top.iter().chain(layers.frozen.as_deref()), source, offset, length)
            .map_err(at(&drafts.directory))
    }

    /// Returns the source if this is the first change to it.
    pub async fn write(&self, drafts: &Drafts, offset: u64, bytes: &[u8]) -> Result<Option<FileVersion>> {
        if offset.saturating_add(bytes.len() as u64) > OBJECT_BYTES_MAX {
            return refuse(libc::EFBIG);
        }
        drafts.make_room(bytes.len() as u64)?;
        self.change(drafts, |top| top.write(offset, bytes).map_err(at(&drafts.directory))).await
    }

    /// Sets the size, or with `only_grow` the least size. Returns the source if this is the first change to it.
    pub async fn resize(&self, drafts: &Drafts, size: u64, only_grow: bool) -> Result<Option<FileVersion>> {
        if size > OBJECT_BYTES_MAX {
            return refuse(libc::EFBIG);
        }
        let resize = |top: &mut Layer| {
            if size == 0 && !only_grow {
                // A new layer leaves the saved one intact, so a crash while a file is rewritten keeps its old content.
                *top = drafts.new_layer(0);
            } else if !only_grow || size > top.size {
                top.resize(size);
            }
            Ok(())
        };
        Ok(self.change(drafts, resize).await?.filter(|_| size > 0))
    }

    async fn change(
        &self,
        drafts: &Drafts,
        change: impl FnOnce(&mut Layer) -> Result<()>,
    ) -> Result<Option<FileVersion>> {
        let mut guard = self.layers.lock().await;
        let layers = &mut *guard;
        if let Some(errno) = layers.closed {
            return refuse(errno);
        }
        let mut first_of = None;
        let mut new = None;
        let top = match (&mut layers.top, &layers.frozen) {
            (Some(top), _) => top,
            (None, Some(frozen)) => new.insert(drafts.new_layer(frozen.size)),
            (None, None) => {
                first_of = self.entry(drafts)?.0.file();
                new.insert(drafts.new_layer(first_of.map_or(0, |source| source.bytes)))
            }
        };
        change(top)?;
        lock(&self.view).unsaved = Some((top.size, now_ns()));
        layers.top = new.or(layers.top.take());
        (layers.is_unsaved, layers.last_change) = (true, Some(Instant::now()));
        Ok(first_of)
    }

    pub async fn set_attributes(&self, drafts: &Drafts, attributes: Attributes) -> Result<()> {
        let _layers = self.layers.lock().await;
        let mut view = lock(&self.view);
        let stored = drafts.store.change(|store| {
            let entry = store.by_inode(self.inode)?.filter(|entry| !entry.is_deleted());
            entry.map(|entry| store.set_attributes(&entry, attributes)).transpose()
        })?;
        match stored {
            Some(entry) => view.entry = entry,
            None => attributes.apply(&mut view.entry),
        }
        if let (Some((_, mtime_ns)), Some(wanted)) = (&mut view.unsaved, attributes.mtime_ns) {
            *mtime_ns = wanted;
        }
        Ok(())
    }

    pub fn has_set_id(&self) -> bool {
        lock(&self.view).entry.posix.mode.is_some_and(|mode| mode & (libc::S_ISUID | libc::S_ISGID) != 0)
    }

    /// Whether [`save`](Self::save) may take long.
    pub fn is_slow_to_save(&self) -> bool {
        let is_slow =
            |layers: &Layers| layers.is_unsaved && layers.top.as_ref().is_some_and(|top| !top.is_inline());
        self.layers.try_lock().map_or(true, |layers| is_slow(&layers))
    }

    /// Makes the writes so far durable. With `for_upload`, the uploader gets them even if more writes follow at once.
    /// Returns the number of the highest layer, or 0.
    pub async fn save(&self, drafts: &Drafts, for_upload: bool) -> Result<u64> {
        let mut layers = self.layers.lock().await;
        layers.is_awaited |= for_upload;
        self.save_locked(drafts, &mut layers)?;
        let highest = layers.top.as_ref().or(layers.frozen.as_deref()).map_or(0, |layer| layer.number);
        if std::mem::take(&mut layers.is_awaited) {
            layers.freeze_top();
        }
        Ok(highest)
    }

    fn save_locked(&self, drafts: &Drafts, layers: &mut Layers) -> Result<()> {
        if let Some(errno) = layers.closed {
            return refuse(errno);
        }
        let Some(top) = layers.top.as_mut().filter(|_| layers.is_unsaved) else { return Ok(()) };
        let synced = if top.is_inline() { top.sync() } else { block(|| top.sync()) };
        // After a failed fsync, the kernel may have dropped the data and would report success.
        let saved = synced.map_err(at(&drafts.directory)).inspect_err(|_| layers.closed = Some(libc::EIO))?;
        let below = layers.frozen.as_ref().map(|frozen| frozen.number);
        let mut view = lock(&self.view);
        let mtime_ns = view.unsaved.map(|(_, mtime_ns)| mtime_ns);
        match drafts.store.change(|store| store.save_layer(self.inode, &saved, below, mtime_ns))? {
            Some(entry) => *view = View { entry, unsaved: None },
            None => top.unlink_on_drop(),
        }
        drop(view);
        drafts.store.sync()?;
        layers.is_unsaved = false;
        Ok(())
    }

    /// Freezes the saved state for an upload. Returns `None` if the file is in the middle of a change: the next save
    /// freezes it then. No earlier result may still be in use.
    pub async fn freeze(&self, drafts: &Drafts) -> Result<Option<Frozen>> {
        let mut guard = self.layers.lock().await;
        let layers = &mut *guard;
        if layers.is_unsaved && layers.frozen.is_none() {
            let is_idle = layers.last_change.is_some_and(|change| change.elapsed() >= IDLE);
            // Saved data must not wait for a save that may never come. A file that has none is not complete yet.
            if !is_idle || lock(&self.view).entry.bytes == 0 {
                layers.is_awaited = true;
                return Ok(None);
            }
            self.save_locked(drafts, layers)?;
        }
        if !layers.is_unsaved && layers.closed.is_none() {
            self.merge_layers(drafts, layers)?;
            layers.freeze_top();
        }
        if layers.frozen.is_none() && layers.top.is_some() {
            return refuse(layers.closed.unwrap_or(libc::EIO));
        }
        Ok(Some(Frozen { layer: layers.frozen.clone(), source: self.entry(drafts)?.0.file() }))
    }

    /// Makes one layer of two, after an upload that failed. If that is not possible, the lower one is uploaded first.
    fn merge_layers(&self, drafts: &Drafts, layers: &mut Layers) -> Result<()> {
        let (Some(top), Some(frozen)) = (&layers.top, &mut layers.frozen) else { return Ok(()) };
        let size = top.size;
        if top.kept > 0 {
            let written: u64 = top.written(0..top.size).map(|part| part.end - part.start).sum();
            let Some(lower) = Arc::get_mut(frozen).filter(|_| drafts.make_room(written).is_ok()) else {
                return Ok(());
            };
            // Until the result is saved, the top layer hides all that this changes in the lower one.
            block(|| lower.absorb(top))
                .map_err(at(&drafts.directory))
                .inspect_err(|_| layers.closed = Some(libc::EIO))?;
            layers.top = layers.frozen.take().and_then(Arc::into_inner);
        }
        assert!(
            layers.top.as_ref().is_some_and(|top| top.size == size),
            "a merged layer holds the whole draft"
        );
        (layers.frozen, layers.is_unsaved) = (None, true);
        self.save_locked(drafts, layers)
    }

    /// Drops the frozen layer, once the store has recorded its commit.
    pub async fn finish_upload(&self, drafts: &Drafts, uploaded: FileVersion, layer: u64) -> Result<()> {
        let mut layers = self.layers.lock().await;
        // A file that was deleted meanwhile keeps its source.
        if self.entry(drafts)?.0.file() == Some(uploaded) {
            layers.frozen.take_if(|frozen| frozen.number <= layer);
        }
        Ok(())
    }

    /// Makes all further writes fail. Returns whether the file has unsent content.
    pub async fn close_for_writing(&self) -> bool {
        let mut layers = self.layers.lock().await;
        layers.closed.get_or_insert(libc::ESTALE);
        layers.top.is_some() || layers.frozen.is_some()
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        let mut loaded = lock(&self.loaded);
        if loaded.get(&self.inode).is_some_and(|draft| draft.strong_count() == 0) {
            loaded.remove(&self.inode);
        }
    }
}
