//! Shares watchers among synced folders. A user may have only 128 inotify instances, for all programs together.

use notify::{Config, Event, EventKindMask, RecommendedWatcher, Watcher};
use std::{
    collections::BTreeMap,
    ops::Bound,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
};

/// The folders of one watcher share its queue, and are all scanned when that overflows. So there are several.
const SHARED_MAX: usize = 8;

/// Changes, and the closing of a file that was open for writing. By default, every `open` would wake the watcher too.
const EVENT_KINDS: EventKindMask = EventKindMask::CORE.union(EventKindMask::ACCESS_CLOSE);

static POOL: Mutex<Vec<Weak<Shared>>> = Mutex::new(Vec::new());

/// Receives the events of one folder, or `None` if some were lost.
pub type Handler = Arc<dyn Fn(Option<&Event>) + Send + Sync>;

type Handlers = Mutex<BTreeMap<PathBuf, Handler>>;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

struct Shared {
    watcher: Mutex<RecommendedWatcher>,
    handlers: Arc<Handlers>,
}

impl Shared {
    fn new() -> notify::Result<Arc<Self>> {
        let handlers = Arc::<Handlers>::default();
        let (known, config) = (handlers.clone(), Config::default().with_event_kinds(EVENT_KINDS));
        let watcher = RecommendedWatcher::new(move |event| dispatch(&known, event), config)?;
        Ok(Arc::new(Self { watcher: Mutex::new(watcher), handlers }))
    }

    /// A new watcher while there are few, and then the one with the fewest folders.
    fn from_pool() -> notify::Result<Arc<Self>> {
        let mut pool = lock(&POOL);
        pool.retain(|shared| shared.strong_count() > 0);
        let least_used = pool.iter().min_by_key(|shared| shared.strong_count()).and_then(Weak::upgrade);
        match least_used {
            Some(shared) if pool.len() >= SHARED_MAX => Ok(shared),
            other => {
                Self::new().inspect(|new| pool.push(Arc::downgrade(new))).or_else(|error| other.ok_or(error))
            }
        }
    }
}

fn dispatch(handlers: &Handlers, event: notify::Result<Event>) {
    match event {
        Ok(event) if !event.need_rescan() => {
            // Synced folders are never nested, so the last one that sorts before a path is the only candidate.
            let of = |path: &PathBuf| {
                let handlers = lock(handlers);
                let (root, handler) = handlers
                    .range::<Path, _>((Bound::Unbounded, Bound::Included(path.as_path())))
                    .next_back()?;
                path.starts_with(root).then(|| handler.clone())
            };
            let mut concerned: Vec<Handler> = event.paths.iter().filter_map(of).collect();
            concerned.dedup_by(|one, other| Arc::ptr_eq(one, other));
            concerned.iter().for_each(|handler| handler(Some(&event)));
        }
        other => {
            tracing::warn!(
                error = other.err().map(tracing::field::display),
                "change notifications were lost; rescanning"
            );
            let all: Vec<Handler> = lock(handlers).values().cloned().collect();
            all.iter().for_each(|handler| handler(None));
        }
    }
}

/// One folder's part of a watcher. Dropping it removes the folder's watches.
pub struct Subscription {
    shared: Arc<Shared>,
    root: PathBuf,
}

impl Subscription {
    pub fn new(root: &Path, may_share: bool, handler: Handler) -> notify::Result<Self> {
        let shared = if may_share { Shared::from_pool() } else { Shared::new() }?;
        lock(&shared.handlers).insert(root.to_owned(), handler);
        Ok(Self { shared, root: root.to_owned() })
    }

    pub fn watcher(&self) -> MutexGuard<'_, RecommendedWatcher> {
        lock(&self.shared.watcher)
    }

    /// The folder's directories that are watched.
    pub fn watched(&self) -> Vec<PathBuf> {
        let all = self.watcher().watched_paths().unwrap_or_default();
        all.into_iter().map(|watched| watched.path).filter(|path| path.starts_with(&self.root)).collect()
    }

    pub fn unwatch(&self, directories: impl IntoIterator<Item = PathBuf>) {
        for directory in directories {
            let _may_be_gone = self.watcher().unwatch(&directory);
        }
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        // No other folder can join the watcher while the pool is locked.
        let is_last = {
            let mut pool = lock(&POOL);
            let is_last = Arc::strong_count(&self.shared) == 1;
            pool.retain(|shared| !is_last || shared.as_ptr() != Arc::as_ptr(&self.shared));
            is_last
        };
        lock(&self.shared.handlers).remove(&self.root);
        if !is_last {
            self.unwatch(self.watched());
        }
    }
}
