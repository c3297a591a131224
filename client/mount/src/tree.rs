//! The state that a mount's requests and background tasks share, and the listing of folders.

use crate::{
    FileState, Status,
    cache::ChunkCache,
    content::{Contents, Locate},
    pins::PinState,
    store::{Entry, Invalidation, Listed, Space, Store},
};
use holdfast_client_api::Api;
use holdfast_client_engine::{
    error::{Error, Result, plain},
    server::Server,
};
use holdfast_proto::LinkError;
use std::{
    collections::HashMap,
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak, mpsc::SyncSender},
    time::Duration,
};
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    sync::{Notify, watch},
    task::block_in_place,
};

/// A listing is repeated if its folder moves meanwhile. The pauses let the journal bring the new path.
const LISTING_PAUSES_MS: [u64; 5] = [0, 50, 200, 500, 1500];

pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs long disk work without holding up the other tasks of this thread.
pub fn block<T>(work: impl FnOnce() -> T) -> T {
    if Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread {
        block_in_place(work)
    } else {
        work()
    }
}

pub struct Tree {
    pub api: Api,
    pub contents: Contents,
    pub cache: ChunkCache,
    pub online: watch::Sender<bool>,
    /// What keeps the mount from following the server, other than the network.
    pub problem: Mutex<Option<String>>,
    pub pins: PinState,
    /// Asks for an early check of the connection.
    pub check_connection: Notify,
    /// Signals that a space is now followed.
    pub followed: Notify,
    /// Carries the id of a space whose long poll must start again.
    pub restart_poll: tokio::sync::broadcast::Sender<u64>,
    store: Mutex<Store>,
    invalidations: SyncSender<Invalidation>,
    /// One lock for each folder that is being listed.
    listings: Mutex<HashMap<i64, Weak<tokio::sync::Mutex<()>>>>,
}

impl Tree {
    pub fn new(api: Api, store: Store, cache: ChunkCache, invalidations: SyncSender<Invalidation>) -> Self {
        let (online, is_online) = watch::channel(false);
        Self {
            contents: Contents::new(Arc::new(api.clone()), cache.clone(), is_online),
            api,
            cache,
            online,
            problem: Mutex::default(),
            pins: PinState::default(),
            check_connection: Notify::new(),
            followed: Notify::new(),
            restart_poll: tokio::sync::broadcast::channel(64).0,
            store: Mutex::new(store),
            invalidations,
            listings: Mutex::default(),
        }
    }

    pub fn read<T>(&self, read: impl FnOnce(&Store) -> Result<T>) -> Result<T> {
        read(&lock(&self.store))
    }

    /// Changes the store in one transaction, and then tells the kernel.
    pub fn write<T>(&self, write: impl FnOnce(&mut Store) -> Result<T>) -> Result<T> {
        let (value, invalidations) = lock(&self.store).transaction(write)?;
        for invalidation in invalidations {
            // If the queue is full, the kernel's entry expires by itself.
            self.invalidations.try_send(invalidation).ok();
        }
        Ok(value)
    }

    pub fn is_online(&self) -> bool {
        *self.online.borrow()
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

    pub fn status(&self) -> Status {
        let usage = self.cache.usage();
        let problem = lock(&self.problem).clone();
        Status {
            online: self.is_online(),
            cached_bytes: usage.bytes,
            pinned_bytes: usage.pinned_bytes,
            cache_limit: usage.limit,
            pending_pins: self.pins.pending(),
            problem: problem.or_else(|| self.pins.problem()),
        }
    }

    /// A pinned file counts as pinned once all of it is on disk.
    pub fn state_of(&self, entry: &Entry) -> Result<FileState> {
        let is_pinned = self.read(|store| store.is_pinned(entry.id))?;
        Ok(match (entry.file().map(|file| self.contents.is_cached(file)), is_pinned) {
            (Some(true) | None, true) => FileState::Pinned,
            (Some(true), false) => FileState::Cached,
            (Some(false), _) | (None, false) => FileState::Online,
        })
    }

    /// Follows a file through renames. A deleted file keeps its last path, where the server has its history.
    pub fn locator(self: &Arc<Self>, id: i64) -> Locate {
        let tree = self.clone();
        let find = move || {
            let found = tree.read(|store| store.locate(id)).ok().flatten();
            found.map(|(space, path)| (space.remote, path))
        };
        let last = Mutex::new(find());
        Arc::new(move || {
            let mut last = lock(&last);
            *last = find().or(last.take());
            last.clone()
        })
    }

    /// Removes a space with its names, pins and cached content.
    pub fn remove_space(&self, id: u64) -> Result<()> {
        // Content goes first, so that a crash in between leaves the space to be removed again.
        block(|| self.contents.forget_space(id))?;
        self.write(|store| store.remove_space(id))?;
        self.restart_poll.send(id).ok();
        self.pins.wake();
        Ok(())
    }

    /// Distrusts all that is known of a space, after a restore of the server or a revocation. Pins stay.
    pub fn reset_space(&self, id: u64) -> Result<()> {
        block(|| self.contents.forget_space(id))?;
        self.write(|store| {
            store.renew_inodes(id)?;
            store.mark_stale(id)
        })?;
        self.restart_poll.send(id).ok();
        self.pins.wake();
        Ok(())
    }

    /// Resets every space if the cluster was replaced or restored. Call it between a reply and its use.
    pub async fn check_life(&self) -> Result<()> {
        let life = self.api.life().await?;
        let known = self.read(|store| store.setting("life"))?;
        if known.as_ref() == Some(&life.text()) {
            return Ok(());
        }
        if known.is_some_and(|known| !life.follows(&known)) {
            tracing::info!("the server was restored or replaced; listing folders again");
            for space in self.read(Store::spaces)? {
                self.reset_space(space.id)?;
            }
        }
        self.write(|store| store.set_setting("life", &life.text()))
    }

    /// Starts to follow a space at the end of its journal. This precedes every listing, so that no change is missed.
    pub async fn start_following(&self, space: &Space) -> Result<()> {
        let changes = self.api.changes(&space.remote, 0, 0).await?;
        self.check_life().await?;
        if changes.space != space.id {
            return self.remove_space(space.id);
        }
        self.write(|store| match store.same_generation(space)? {
            Some(now) if now.position.is_none() => store.set_position(space.id, (changes.head, 0)),
            Some(_) | None => Ok(()),
        })?;
        self.followed.notify_one();
        Ok(())
    }

    /// Lists a folder unless its listing is current. A stale listing is used if the server is unavailable.
    pub async fn ensure_listed(&self, folder: &Entry) -> Result<()> {
        if folder.listed == Listed::Current {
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
        let folder = self.read(|store| store.entry(id))?;
        let Some(folder) = folder.filter(|folder| folder.listed != Listed::Current) else { return Ok(true) };
        let Some((first, _)) = self.read(|store| store.locate(id))? else { return Ok(false) };
        if first.position.is_none() {
            self.start_following(&first).await?;
        }
        let started = self.write(|store| store.tick())?;
        let mut after = Vec::new();
        loop {
            let Some((space, path)) = self.read(|store| store.locate(id))? else { return Ok(false) };
            let Some(position) = space.position else { return Ok(false) };
            let Ok(path) = String::from_utf8(path) else { return plain("the folder's path is not UTF-8") };
            let page = self.api.directory(&space.remote, &path, after).await?;
            self.check_life().await?;
            if folder.node != 0 && page.node != folder.node {
                return Ok(false);
            }
            let must_poll = self.write(|store| {
                let Some(now) = store.same_generation(&first)? else { return Ok(None) };
                store.add_page(space.id, id, &page.names)?;
                let is_behind = now.position.is_some_and(|(cursor, _)| cursor > position.0);
                if is_behind {
                    store.set_position(space.id, position)?;
                }
                let has_detached = page.after.is_none() && store.finish_listing(id, started)?;
                Ok(Some(is_behind || has_detached))
            })?;
            let Some(must_poll) = must_poll else { return Ok(false) };
            if must_poll {
                self.restart_poll.send(space.id).ok();
            }
            let Some(next) = page.after else { return Ok(true) };
            after = next;
        }
    }
}
