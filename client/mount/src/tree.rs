//! The state that a mount's requests and background tasks share, and the listing of folders.

use crate::{
    FileState, Options, Pause, Status,
    cache::{ChunkCache, lock},
    content::{Contents, FileVersion, Locate},
    draft::Drafts,
    follow,
    pins::PinState,
    restore,
    shared_store::SharedStore,
    store::{Entry, Kind, Listed, Space, Store},
    unsent,
    upload::Uploads,
};
use holdfast_client_api::Api;
use holdfast_client_engine::{
    error::{Error, Result},
    server::Server,
};
use holdfast_proto::LinkError;
use std::{
    collections::HashMap,
    io,
    path::PathBuf,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    sync::{Notify, RwLock, watch},
    task::block_in_place,
};

/// A listing is repeated if its folder moves meanwhile. The pauses let the journal bring the new path.
const LISTING_PAUSES_MS: [u64; 5] = [0, 50, 200, 500, 1500];

/// Runs long disk work without holding up the other tasks of this thread.
pub fn block<T>(work: impl FnOnce() -> T) -> T {
    if Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread) {
        block_in_place(work)
    } else {
        work()
    }
}

/// Why a space is reset.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Reset {
    Restore,
    Revocation,
}

pub struct Tree {
    pub api: Api,
    pub contents: Contents,
    pub cache: ChunkCache,
    pub online: watch::Sender<bool>,
    /// What keeps the mount from following the server, other than the network.
    pub problem: Mutex<Option<String>>,
    pub pins: PinState,
    pub thumbnails: crate::thumbnails::Queue,
    /// Asks for an early check of the connection.
    pub check_connection: Notify,
    /// Signals that a space is now followed.
    pub followed: Notify,
    /// Carries the id of a space whose long poll must start again.
    pub restart_poll: tokio::sync::broadcast::Sender<u64>,
    /// The user's role in each space, as last listed.
    pub roles: Mutex<HashMap<u64, String>>,
    pub store: Arc<SharedStore>,
    pub drafts: Drafts,
    pub uploads: Uploads,
    /// Counts this mount's commits. A commit holds it for writing until its result is in the store. A call for names holds
    /// it for reading until its reply is in the store, so that no older state replaces that result.
    pub commits: RwLock<u64>,
    /// Where files go whose changes can no longer be uploaded.
    pub unsent: PathBuf,
    pub pause: Pause,
    pub fsync_to_server: bool,
    /// The folder was unmounted, and the process only finishes its uploads.
    pub is_unmounted: AtomicBool,
    /// A new mount is going to finish them.
    pub is_handed_over: AtomicBool,
    /// Held while a space's unsent work is saved and dropped.
    abandoning: tokio::sync::Mutex<()>,
    /// One lock for each folder that is being listed.
    listings: Mutex<HashMap<i64, Weak<tokio::sync::Mutex<()>>>>,
}

impl Tree {
    pub fn new(api: Api, drafts: Drafts, options: &Options) -> Self {
        let (online, is_online) = watch::channel(false);
        let cache = drafts.cache.clone();
        Self {
            contents: Contents::new(Arc::new(api.clone()), cache.clone(), is_online),
            api,
            cache,
            online,
            problem: Mutex::default(),
            pins: PinState::default(),
            thumbnails: crate::thumbnails::Queue::default(),
            check_connection: Notify::new(),
            followed: Notify::new(),
            restart_poll: tokio::sync::broadcast::channel(64).0,
            roles: Mutex::default(),
            store: drafts.store.clone(),
            drafts,
            uploads: Uploads::default(),
            commits: RwLock::default(),
            unsent: options.unsent.clone(),
            pause: options.pause.clone(),
            fsync_to_server: options.fsync_to_server,
            is_unmounted: AtomicBool::new(false),
            is_handed_over: AtomicBool::new(false),
            abandoning: tokio::sync::Mutex::default(),
            listings: Mutex::default(),
        }
    }

    pub fn is_online(&self) -> bool {
        *self.online.borrow()
    }

    /// A pause does not hold up `fsync` or `hf unmount`, which wait for uploads.
    pub fn are_uploads_paused(&self) -> bool {
        self.pause.is_set() && !self.fsync_to_server && !self.uploads.is_demanded()
    }

    pub fn set_online(&self, online: bool) {
        if self.online.send_if_modified(|known| std::mem::replace(known, online) != online) {
            tracing::info!(online, "connection state changed");
            self.pins.wake();
        }
    }

    /// Runs calls to the server, and gives up as soon as the mount is offline.
    pub async fn while_online<T>(&self, calls: impl Future<Output = Result<T>>) -> Result<T> {
        let mut online = self.online.subscribe();
        let offline = async { online.wait_for(|online| !online).await.is_ok() };
        let result = tokio::select! {
            biased;
            _ = offline => {
                let cause = io::Error::new(io::ErrorKind::NetworkDown, "the server cannot be reached");
                return Err(LinkError::Io(cause).into());
            }
            result = calls => result,
        };
        if result.as_ref().is_err_and(Error::is_broken_link) {
            self.check_connection.notify_one();
        }
        result
    }

    pub fn status(&self) -> Result<Status> {
        let usage = self.cache.usage();
        let problem = lock(&self.problem).clone();
        let (pending_changes, pending_bytes) = self.store.read(Store::pending)?;
        let (pending, refused_changes) = self.uploads.describe(&self.store)?;
        Ok(Status {
            online: self.is_online(),
            paused: self.pause.is_set(),
            is_unmounted: self.is_unmounted.load(Ordering::Relaxed),
            has_unsaved_files: restore::has_lost_files(&self.drafts)?,
            cached_bytes: usage.bytes,
            pinned_bytes: usage.pinned_bytes,
            cache_limit: usage.limit,
            pending_pins: self.pins.pending(),
            problem: problem.or_else(|| self.uploads.problem()).or_else(|| self.pins.problem()),
            pending_changes,
            pending_bytes: pending_bytes.saturating_sub(self.uploads.sent_bytes()),
            pending,
            refused_changes,
            copies: self.store.read(Store::copies)?,
            traffic: holdfast_client_link::traffic(),
        })
    }

    /// A pinned file counts as pinned once all of it is on disk.
    pub fn state_of(&self, entry: &Entry) -> Result<FileState> {
        if entry.changes != 0 {
            return Ok(FileState::Uploading);
        }
        let is_pinned = self.store.read(|store| store.is_pinned(entry.id))?;
        let is_cached = entry.file().is_none_or(|file| self.contents.is_cached(file));
        Ok(match (is_cached, is_pinned) {
            (true, true) => FileState::Pinned,
            (true, false) if entry.kind != Kind::Folder => FileState::Cached,
            (_, _) => FileState::Online,
        })
    }

    /// Follows the source of entry `id` through renames. A deleted file keeps its last path, where the server has its history.
    pub fn locator(&self, id: i64, file: FileVersion) -> Locate {
        let shared = self.store.clone();
        let find = move || {
            let found = shared.read(|store| {
                let path = match store.path_of_node(file.space_id, file.node)? {
                    Some(path) => Some(path),
                    None => store.entry(id)?.and_then(|entry| entry.source_path),
                };
                Ok(store.space(file.space_id)?.map(|space| space.remote).zip(path))
            });
            found.ok().flatten()
        };
        let last = Mutex::new(find());
        Arc::new(move || {
            let mut last = lock(&last);
            *last = find().or(last.take());
            last.clone()
        })
    }

    /// Removes a space with its names, pins and cached content. Unsent work is saved first.
    pub async fn remove_space(&self, id: u64) -> Result<()> {
        let _alone = self.abandoning.lock().await;
        self.abandon(id, |store| store.remove_space(id)).await
    }

    /// Removes a space that the server denies or lacks. A restore may be the cause.
    pub async fn remove_lost_space(&self, id: u64) -> Result<()> {
        self.check_life().await?;
        self.remove_space(id).await
    }

    /// Distrusts all that is known of some spaces. Pins stay.
    ///
    /// A restored server can use a version's number for other content, so unsent work is saved instead of uploaded.
    /// A space is read-only until the server says otherwise.
    pub async fn reset_spaces(&self, ids: &[u64], cause: Reset) -> Result<()> {
        let _alone = self.abandoning.lock().await;
        for id in ids.iter().copied() {
            if cause == Reset::Restore || restore::has_lost_files(&self.drafts)? {
                restore::set_has_lost_files(&self.drafts, true)?;
                restore::save_lost_files(self, id).await?;
            }
            self.abandon(id, |store| {
                store.discard_changes(id)?;
                store.set_read_only(id, true)?;
                store.mark_stale(id)
            })
            .await?;
        }
        restore::set_has_lost_files(&self.drafts, false)
    }

    /// The caller holds `abandoning`.
    async fn abandon(&self, id: u64, forget: impl Fn(&mut Store) -> Result<()>) -> Result<()> {
        let (mut saved, mut closed) = (Vec::new(), Vec::new());
        // Programs may write until the very transaction that forgets the space.
        loop {
            let files = self.store.write(|store| {
                store.set_read_only(id, true)?;
                let mut files = store.unsent(id)?;
                files.retain(|entry| saved.binary_search(&entry.id).is_err());
                if files.is_empty() {
                    // Content goes first, so that a crash in between leaves the space to be removed again.
                    block(|| self.contents.forget_space(id))?;
                    store.undo_moves_to(id)?;
                    forget(store)?;
                }
                Ok(files)
            })?;
            if files.is_empty() {
                break;
            }
            // Saving closes these drafts, which lasts only while they are in memory.
            closed.extend(files.iter().filter_map(|entry| self.drafts.get(entry).ok()));
            if let Some(folder) =
                unsent::save(&self.drafts, &files, unsent::Which::Edited, &self.unsent).await?
            {
                self.uploads.report(format!(
                    "changes that can no longer be uploaded were saved in {}",
                    folder.display()
                ));
            }
            saved.extend(files.iter().map(|entry| entry.id));
            saved.sort_unstable();
        }
        self.restart_poll.send(id).ok();
        self.pins.wake();
        self.uploads.announce_progress();
        block(|| self.drafts.remove_dropped_layers())
    }

    /// Resets every space if the cluster was replaced or restored. Call it between a reply and its use.
    pub async fn check_life(&self) -> Result<()> {
        let life = self.api.life().await?;
        let known = self.store.read(|store| store.setting("life"))?;
        let is_interrupted = match self.abandoning.try_lock() {
            Ok(_idle) => restore::has_lost_files(&self.drafts)?,
            Err(_) => false,
        };
        if known.as_ref() == Some(&life.text()) && !is_interrupted {
            return Ok(());
        }
        if is_interrupted || known.is_some_and(|known| !life.follows(&known)) {
            tracing::info!("the server was restored or replaced; listing folders again");
            let ids = Vec::from_iter(self.store.read(Store::spaces)?.iter().map(|space| space.id));
            self.reset_spaces(&ids, Reset::Restore).await?;
        }
        self.store.write(|store| store.set_setting("life", &life.text()))
    }

    /// Starts to follow a space at the end of its journal. This precedes every listing, so that no change is missed.
    pub async fn start_following(&self, space: &Space) -> Result<()> {
        let changes = self.api.changes(&space.remote, 0, 0).await?;
        self.check_life().await?;
        if changes.space != space.id {
            return self.remove_space(space.id).await;
        }
        self.store.write(|store| match store.same_generation(space)? {
            Some(now) if now.position.is_none() => {
                store.set_rules(space.id, &changes)?;
                store.set_position(space.id, (changes.head, 0))
            }
            Some(_) | None => Ok(()),
        })?;
        self.followed.notify_one();
        Ok(())
    }

    /// Lists a folder unless its listing is current. A stale listing is used if the server is unavailable.
    pub async fn ensure_listed(&self, folder: &Entry) -> Result<()> {
        if folder.listed == Listed::Current || folder.server.is_none() && folder.space.is_some() {
            return Ok(());
        }
        match self.while_online(self.list(folder.id)).await {
            Err(error) if folder.listed == Listed::Stale && error.is_passing() => Ok(()),
            result => result,
        }
    }

    async fn list(&self, id: i64) -> Result<()> {
        let listing = self.listing_lock(id);
        let _guard = listing.lock().await;
        let mut failure = Error::Plain("the folder keeps moving on the server: try again".to_owned());
        for pause in LISTING_PAUSES_MS {
            if pause > 0 {
                tokio::time::sleep(Duration::from_millis(pause)).await;
            }
            match self.try_listing(id).await {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                Err(error) if error.is_passing() || error.is_lost_access() => {
                    if error.is_broken_link() {
                        self.check_connection.notify_one();
                    }
                    failure = error;
                }
                Err(error) => return Err(error),
            }
        }
        Err(failure)
    }

    fn listing_lock(&self, id: i64) -> Arc<tokio::sync::Mutex<()>> {
        let mut listings = lock(&self.listings);
        listings.retain(|_, listing| listing.strong_count() > 0);
        let listing = listings.get(&id).and_then(Weak::upgrade).unwrap_or_default();
        listings.insert(id, Arc::downgrade(&listing));
        listing
    }

    /// Returns false if the listing must be repeated.
    ///
    /// The journal is applied meanwhile, so a page can be older than the store when it arrives. The space's cursor
    /// then goes back to where it was before the page was requested, and the changes since then are applied again.
    async fn try_listing(&self, id: i64) -> Result<bool> {
        let folder = self.store.read(|store| store.entry(id))?;
        let Some(folder) = folder.filter(|folder| folder.listed != Listed::Current) else { return Ok(true) };
        let Some((first, _)) = self.store.read(|store| store.locate(id))? else { return Ok(false) };
        if first.position.is_none() {
            self.start_following(&first).await?;
        }
        let started = self.store.write(|store| store.tick())?;
        let mut after = Vec::new();
        loop {
            let no_commit = self.commits.read().await;
            let Some((space, path)) = self.store.read(|store| store.locate(id))? else { return Ok(false) };
            let Some(position) = space.position else { return Ok(false) };
            let page = self.api.directory(&space.remote, &path, after).await?;
            self.check_life().await?;
            if folder.server.as_ref().is_some_and(|known| known.node != 0 && known.node != page.node) {
                return Ok(false);
            }
            let outcome = self.store.write(|store| {
                let Some(now) = store.same_generation(&first)? else { return Ok(None) };
                store.add_page(space.id, id, &page.names)?;
                let is_behind = now.position.is_some_and(|(cursor, _)| cursor > position.0);
                if is_behind {
                    store.set_position(space.id, position)?;
                }
                let has_detached = page.after.is_none() && store.finish_listing(id, started)?;
                Ok(Some((is_behind, has_detached)))
            })?;
            drop(no_commit);
            let Some((is_behind, has_detached)) = outcome else { return Ok(false) };
            if folder.listed == Listed::Stale {
                // The page may have new versions of pinned files.
                self.pins.wake();
            }
            if is_behind || has_detached {
                self.restart_poll.send(space.id).ok();
            }
            if has_detached {
                follow::catch_up(self, space.id).await?;
            }
            let Some(next) = page.after else { return Ok(true) };
            after = next;
        }
    }
}
