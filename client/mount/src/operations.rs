//! The operations of the file system, on names and on open files.

use crate::{
    attributes::attributes,
    cache::lock,
    content::{FileVersion, OpenContent, read_cached},
    control::{DIRECTORY_ATTRIBUTE, STATE_ATTRIBUTE},
    draft::Draft,
    errors::{errno, refuse},
    indexers::{Program, is_indexer},
    store::{Attributes, Entry, Kind, Listed, NAME_BYTES_MAX, change, clock_ms},
    tree::{Tree, block},
};
use bytes::Bytes;
use fuser::FileAttr;
use holdfast_client_engine::{
    error::Result,
    server::{FolderKind, Server},
};
use std::{
    collections::HashMap,
    ffi::OsStr,
    os::unix::ffi::OsStrExt,
    path::PathBuf,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::time::Instant;

const HURRY_INTERVAL: Duration = Duration::from_millis(25);

/// The longest target of a symbolic link that Linux accepts.
const LINK_BYTES_MAX: u32 = 4095;

/// A smaller file is downloaded whole when it is first changed, so that the edit does not depend on the server's copy.
const WHOLE_BYTES_MAX: u64 = 4 << 20;

pub struct Operations {
    pub tree: Arc<Tree>,
    state: PathBuf,
    last_handle: AtomicU64,
    handles: Mutex<HashMap<u64, Arc<Handle>>>,
}

/// An open file.
pub struct Handle {
    pub draft: Arc<Draft>,
    pub is_writer: bool,
    /// It belongs to a desktop indexer.
    cached_only: bool,
    /// The source that it last read, with the state of its read-ahead.
    source: Mutex<Option<Arc<OpenContent>>>,
}

impl Operations {
    pub fn new(tree: Arc<Tree>, state: PathBuf) -> Self {
        Self { tree, state, last_handle: AtomicU64::new(0), handles: Mutex::default() }
    }

    /// `ESTALE` makes the kernel look the path up again, and so find a newer version.
    pub fn entry(&self, inode: u64) -> Result<Entry> {
        self.tree.store.read(|store| store.by_inode(inode))?.map_or_else(|| refuse(libc::ESTALE), Ok)
    }

    /// An open file keeps its attributes after it was deleted or replaced.
    pub fn getattr(&self, inode: u64) -> Result<FileAttr> {
        let (entry, exists) = match self.tree.drafts.loaded(inode) {
            Some(draft) => draft.entry(&self.tree.drafts)?,
            None => {
                let entry = self.entry(inode)?;
                let exists = !entry.is_deleted();
                (entry, exists)
            }
        };
        self.tree.store.read(|store| Ok(attributes(&entry, exists, store.is_read_only(&entry))))
    }

    pub async fn listed_folder(&self, inode: u64, caller: u32) -> Result<Entry> {
        let folder = self.entry(inode)?;
        if folder.listed != Listed::Current && is_indexer(caller) {
            return if folder.listed == Listed::Stale { Ok(folder) } else { refuse(libc::EACCES) };
        }
        self.tree.ensure_listed(&folder).await?;
        Ok(folder)
    }

    async fn child(&self, parent: u64, name: &[u8], caller: u32) -> Result<Option<Entry>> {
        if name.len() > NAME_BYTES_MAX {
            return refuse(libc::ENAMETOOLONG);
        }
        let folder = self.listed_folder(parent, caller).await?;
        self.tree.store.read(|store| store.child(folder.id, name))
    }

    pub async fn lookup(&self, parent: u64, name: &[u8], caller: u32) -> Result<FileAttr> {
        loop {
            let Some(entry) = self.child(parent, name, caller).await? else { return refuse(libc::ENOENT) };
            match self.getattr(entry.inode()) {
                // A new version has just arrived.
                Err(error) if errno(&error) == libc::ESTALE => {}
                result => return result,
            }
        }
    }

    pub fn attribute(&self, inode: u64, name: &OsStr) -> Result<Vec<u8>> {
        if name == STATE_ATTRIBUTE {
            Ok(self.tree.state_of(&self.entry(inode)?)?.to_string().into_bytes())
        } else if name == DIRECTORY_ATTRIBUTE {
            Ok(self.state.as_os_str().as_bytes().to_vec())
        } else {
            refuse(libc::ENODATA)
        }
    }

    /// Creates a folder, a FIFO or a socket.
    pub async fn make(
        &self,
        parent: u64,
        name: &[u8],
        kind: Kind,
        attributes: Attributes,
    ) -> Result<FileAttr> {
        let folder = self.listed_folder(parent, 0).await?;
        self.tree.drafts.make_room(0)?;
        let entry = self.tree.store.change(|store| store.create(folder.id, name, kind, attributes))?;
        self.getattr(entry.inode())
    }

    /// Creates a file or a symbolic link, and opens it for writing.
    pub async fn create(
        &self,
        parent: u64,
        name: &[u8],
        kind: Kind,
        attributes: Attributes,
    ) -> Result<(FileAttr, u64)> {
        let folder = self.listed_folder(parent, 0).await?;
        self.tree.drafts.make_room(0)?;
        let entry = self.tree.store.change(|store| store.create(folder.id, name, kind, attributes))?;
        self.tree.store.add_writer(entry.id);
        let handle = self.add_writer(&entry, true).await?;
        Ok((self.getattr(entry.inode())?, handle))
    }

    /// Creates a file or a symbolic link with its content.
    pub async fn make_file(
        &self,
        (parent, name): (u64, &[u8]),
        kind: Kind,
        attributes: Attributes,
        content: &[u8],
    ) -> Result<FileAttr> {
        let (created, handle) = self.create(parent, name, kind, attributes).await?;
        let written = self.write(handle, 0, content).await;
        written.and(self.release(handle).await)?;
        self.getattr(created.ino.0)
    }

    pub async fn remove(&self, parent: u64, name: &[u8], is_folder: bool) -> Result<()> {
        self.prepare_removal(parent, name).await?;
        self.tree.store.change(|store| store.remove(Entry::id_of(parent), name, is_folder))
    }

    /// Only a listed folder is known to be empty.
    async fn prepare_removal(&self, parent: u64, name: &[u8]) -> Result<bool> {
        let entry = self.child(parent, name, 0).await?;
        if let Some(folder) = entry.as_ref().filter(|entry| entry.kind == Kind::Folder && !entry.is_root()) {
            self.tree.ensure_listed(folder).await?;
        }
        Ok(entry.is_some())
    }

    pub async fn rename(&self, from: (u64, &[u8]), to: (u64, &[u8]), may_replace: bool) -> Result<()> {
        let moved = self.child(from.0, from.1, 0).await?;
        if let Some(folder) = moved.as_ref().filter(|entry| entry.kind == Kind::Folder) {
            self.keep_restricted_in_space(folder, Entry::id_of(to.0)).await?;
        }
        // A crash must not leave an empty file in place of the old one.
        if self.prepare_removal(to.0, to.1).await?
            && let Some(draft) = moved.and_then(|entry| self.tree.drafts.loaded(entry.inode()))
        {
            draft.save(&self.tree.drafts, false).await?;
        }
        let (from, to) = ((Entry::id_of(from.0), from.1), (Entry::id_of(to.0), to.1));
        self.tree.store.change(|store| store.rename(from, to, may_replace))
    }

    /// Programs answer EXDEV with a copy, which would be open to everyone in the other space.
    async fn keep_restricted_in_space(&self, folder: &Entry, parent: i64) -> Result<()> {
        let leaving = self.tree.store.read(|store| match store.entry(parent)? {
            Some(parent) if parent.space != folder.space && !folder.is_root() => store.locate(folder.id),
            Some(_) | None => Ok(None),
        })?;
        let Some((space, path)) = leaving else { return Ok(()) };
        let call = self.tree.api.find_folders(
            &space.remote,
            vec![[&path, &b"/"[..]].concat()],
            FolderKind::HasRestricted,
        );
        match self.tree.while_online(call).await {
            Ok(found) if found == [true] => {
                self.tree.uploads.report(format!(
                    "{} is or contains a restricted folder, and would be open in another space: restrict a folder there, and \
                     move the files into it",
                    String::from_utf8_lossy(&path)
                ));
                refuse(libc::EPERM)
            }
            // Nothing shows offline that the folder is restricted.
            Err(error) if !error.is_broken_link() => Err(error),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    pub async fn setattr(
        &self,
        inode: u64,
        handle: Option<u64>,
        size: Option<u64>,
        attributes: Attributes,
    ) -> Result<FileAttr> {
        if let Some(size) = size {
            match handle.and_then(|handle| self.handle(handle).ok()).filter(|handle| handle.is_writer) {
                Some(handle) => self.resize(&handle, size, false).await?,
                None => {
                    let number = self.open(inode, true, false, 0).await?;
                    let resized = self.resize(&*self.handle(number)?, size, false).await;
                    resized.and(self.release(number).await)?;
                }
            }
        }
        match self.tree.drafts.loaded(inode) {
            _ if size.is_some() && attributes == Attributes::default() => {}
            Some(draft) => draft.set_attributes(&self.tree.drafts, attributes).await?,
            None => self.tree.store.change(|store| match store.by_inode(inode)? {
                Some(entry) => store.set_attributes(&entry, attributes).map(drop),
                None => refuse(libc::ESTALE),
            })?,
        }
        self.getattr(inode)
    }

    pub async fn open(&self, inode: u64, is_writer: bool, truncates: bool, caller: u32) -> Result<u64> {
        if !is_writer && !truncates {
            return Ok(self.add_handle(self.reader(inode, caller)?));
        }
        let entry = self.tree.store.change(|store| {
            let Some(entry) = store.by_inode(inode)?.filter(|entry| !entry.is_deleted()) else {
                return refuse(libc::ESTALE);
            };
            store.require_writable(&entry)?;
            store.add_writer(entry.id);
            Ok(entry)
        })?;
        self.add_writer(&entry, truncates).await
    }

    /// Whether a file manager would download a file only to guess its type. GLib opens it with `O_NOATIME` for that, and not for
    /// a copy.
    pub fn is_sniffing(&self, inode: u64, flags: i32, caller: u32) -> bool {
        flags & libc::O_NOATIME != 0
            && Program::of(caller) == Some(Program::FileManager)
            && self
                .entry(inode)
                .is_ok_and(|entry| entry.file().is_some_and(|file| !self.tree.contents.is_cached(file)))
    }

    fn reader(&self, inode: u64, caller: u32) -> Result<Handle> {
        let draft = match self.tree.drafts.loaded(inode) {
            Some(draft) => draft,
            None => self.tree.drafts.get(&self.entry(inode)?)?,
        };
        let (entry, program) = (draft.entry(&self.tree.drafts)?.0, Program::of(caller));
        let (source, cached_only) = (entry.file(), program.is_some_and(Program::reads_unasked));
        if cached_only && source.is_some_and(|file| !self.tree.contents.is_cached(file)) {
            if program == Some(Program::Thumbnailer) {
                self.tree.thumbnails.request(entry.parent);
            }
            return refuse(libc::EACCES);
        }
        let handle = Handle { draft, is_writer: false, cached_only, source: Mutex::default() };
        // It must learn the file's path before the file can be deleted.
        if let Some(file) = source {
            self.source(&handle, file);
        }
        Ok(handle)
    }

    /// The store must already count the writer.
    async fn add_writer(&self, entry: &Entry, truncates: bool) -> Result<u64> {
        let opened = async {
            let draft = self.tree.drafts.get(entry)?;
            if truncates {
                draft.resize(&self.tree.drafts, 0, false).await?;
            }
            let handle = Handle { draft, is_writer: true, cached_only: false, source: Mutex::default() };
            if let Some(file) = entry.file() {
                self.source(&handle, file);
            }
            Ok(self.add_handle(handle))
        };
        let opened: Result<u64> = opened.await;
        if opened.is_err() {
            self.tree.store.write(|store| store.remove_writer(entry.id))?;
        }
        opened
    }

    fn add_handle(&self, handle: Handle) -> u64 {
        let number = self.last_handle.fetch_add(1, Relaxed) + 1;
        lock(&self.handles).insert(number, Arc::new(handle));
        number
    }

    pub fn handle(&self, number: u64) -> Result<Arc<Handle>> {
        lock(&self.handles).get(&number).cloned().map_or_else(|| refuse(libc::EBADF), Ok)
    }

    /// Saves what a memory mapping wrote after the file was closed.
    pub async fn release(&self, number: u64) -> Result<()> {
        let handle = lock(&self.handles).remove(&number);
        let Some(handle) = handle.filter(|handle| handle.is_writer) else { return Ok(()) };
        let saved = handle.draft.save(&self.tree.drafts, false).await;
        self.tree.store.write(|store| store.remove_writer(Entry::id_of(handle.draft.inode)))?;
        self.tree.store.changed.notify_one();
        saved.map(drop)
    }

    pub async fn read_link(&self, inode: u64, caller: u32) -> Result<Bytes> {
        let target = self.read(&self.reader(inode, caller)?, 0, LINK_BYTES_MAX + 1).await?;
        if target.len() > LINK_BYTES_MAX as usize { refuse(libc::ENAMETOOLONG) } else { Ok(target) }
    }

    pub async fn read(&self, handle: &Handle, offset: u64, length: u32) -> Result<Bytes> {
        match self.read_once(handle, offset, length).await {
            // Without versioning, this mount's own commit removes the version that was being read.
            Err(error) if errno(&error) == libc::ESTALE && self.has_new_source(handle)? => {
                self.read_once(handle, offset, length).await
            }
            result => result,
        }
    }

    fn has_new_source(&self, handle: &Handle) -> Result<bool> {
        let now = handle.draft.entry(&self.tree.drafts)?.0.file();
        Ok(lock(&handle.source).as_ref().map(|source| source.file()) != now)
    }

    async fn read_once(&self, handle: &Handle, offset: u64, length: u32) -> Result<Bytes> {
        let drafts = &self.tree.drafts;
        if let Some(file) = handle.draft.unchanged_source(drafts).await? {
            return self.read_source(handle, file, offset, length).await;
        }
        let mut part = handle.draft.read_layers(drafts, offset, length).await?;
        for gap in std::mem::take(&mut part.gaps) {
            let Some(file) = part.source else { break };
            part.fill(
                gap.start,
                &self.read_source(handle, file, gap.start, (gap.end - gap.start) as u32).await?,
            );
        }
        Ok(part.data.into())
    }

    async fn read_source(
        &self,
        handle: &Handle,
        file: FileVersion,
        offset: u64,
        length: u32,
    ) -> Result<Bytes> {
        if handle.cached_only {
            return read_cached(&self.tree.cache, file, offset, length)
                .await?
                .map_or_else(|| refuse(libc::EACCES), Ok);
        }
        self.source(handle, file).read(offset, length).await
    }

    fn source(&self, handle: &Handle, file: FileVersion) -> Arc<OpenContent> {
        let mut source = lock(&handle.source);
        source.take_if(|source| source.file() != file);
        let open =
            || self.tree.contents.open(file, self.tree.locator(Entry::id_of(handle.draft.inode), file));
        source.get_or_insert_with(|| Arc::new(open())).clone()
    }

    pub async fn write(&self, handle: u64, offset: u64, bytes: &[u8]) -> Result<()> {
        let handle = self.handle(handle)?;
        let first_of = handle.draft.write(&self.tree.drafts, offset, bytes).await?;
        self.complete_small_source(&handle, first_of);
        Ok(())
    }

    pub async fn drop_set_id(&self, handle: u64) -> Result<()> {
        let draft = &self.handle(handle)?.draft;
        if !draft.has_set_id() {
            return Ok(());
        }
        draft
            .set_attributes(&self.tree.drafts, Attributes { drops_set_id: true, ..Attributes::default() })
            .await
    }

    pub async fn resize(&self, handle: &Handle, size: u64, only_grow: bool) -> Result<()> {
        let first_of = handle.draft.resize(&self.tree.drafts, size, only_grow).await?;
        self.complete_small_source(handle, first_of);
        Ok(())
    }

    fn complete_small_source(&self, handle: &Handle, file: Option<FileVersion>) {
        if let Some(file) = file.filter(|file| (1..=WHOLE_BYTES_MAX).contains(&file.bytes)) {
            let source = self.source(handle, file);
            // Offline this fails, and the upload fetches what it needs.
            tokio::spawn(async move { source.read_alone(0, file.bytes as u32).await.is_ok() });
        }
    }

    pub async fn fsync(&self, handle: &Handle) -> Result<()> {
        let (tree, draft) = (&self.tree, &handle.draft);
        let layer = draft.save(&tree.drafts, self.tree.fsync_to_server).await?;
        block(|| tree.store.sync())?;
        if !self.tree.fsync_to_server {
            return Ok(());
        }
        let id = Entry::id_of(draft.inode);
        let is_pending = |entry: &Entry, layers: &[u64]| {
            let has_content =
                entry.has(change::CONTENT) && layers.iter().min().is_none_or(|lowest| *lowest <= layer);
            !entry.is_deleted() && (has_content || entry.has(!change::CONTENT))
        };
        self.wait_for_server(&[id], Some(draft), is_pending).await
    }

    pub async fn fsync_folder(&self, inode: u64) -> Result<()> {
        block(|| self.tree.store.sync())?;
        if !self.tree.fsync_to_server {
            return Ok(());
        }
        let id = Entry::id_of(inode);
        // The name of a file that is still being written reaches the server with its content.
        let children = self.tree.store.read(|store| {
            let mut children = store.moved_children(id)?;
            children.retain(|child| child.server.is_some() || !store.is_being_written(child.id));
            Ok(children)
        })?;
        // A file that replaces another is uploaded whole, and the caller cannot save it while it waits here.
        for draft in children.iter().filter_map(|child| self.tree.drafts.loaded(child.inode())) {
            draft.save(&self.tree.drafts, true).await?;
        }
        let ids: Vec<i64> = children.iter().map(|child| child.id).chain([id]).collect();
        self.wait_for_server(&ids, None, |entry, _| entry.has(change::PLACE)).await
    }

    /// Waits until none of the entries is pending, given the numbers of its layers.
    async fn wait_for_server(
        &self,
        ids: &[i64],
        draft: Option<&Draft>,
        is_pending: impl Fn(&Entry, &[u64]) -> bool,
    ) -> Result<()> {
        let (tree, started_ms) = (&self.tree, clock_ms());
        let mut progress = tree.uploads.subscribe();
        let (mut pending, mut next_hurry) = (ids.to_vec(), Instant::now());
        loop {
            if let Some(failure) =
                pending.iter().filter_map(|id| tree.uploads.failure(*id)).find(|at| at.at_ms >= started_ms)
            {
                return refuse(failure.errno);
            }
            if let Some(draft) = draft {
                // This fails if the file was given up. It also hands later writes of other threads to the uploader.
                draft.save(&tree.drafts, true).await?;
            }
            pending = tree.store.read(|store| {
                let mut left = Vec::new();
                for id in &pending {
                    let layers = store.layer_numbers(*id)?;
                    left.extend(
                        store.entry(*id)?.filter(|entry| is_pending(entry, &layers)).map(|entry| entry.id),
                    );
                }
                Ok(left)
            })?;
            if pending.is_empty() {
                return Ok(());
            }
            // A round that could not commit must not start the next one at once.
            tokio::time::sleep_until(next_hurry).await;
            next_hurry = Instant::now() + HURRY_INTERVAL;
            tree.uploads.hurry(&tree.store, &pending)?;
            tree.while_online(async { Ok(progress.changed().await.is_ok()) }).await?;
        }
    }
}
