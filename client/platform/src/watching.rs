//! Hearing of what changes in a directory.

use crate::paths;
use holdfast_client_engine::{disk::INTERNAL, engine::ITSELF, system::Names};
use notify::{
    Config, ErrorKind, Event, EventKind, EventKindMask, RecommendedWatcher, RecursiveMode, Watcher,
    event::{AccessKind, AccessMode, CreateKind, ModifyKind, RenameMode},
};
use std::{
    fs::{self, File, FileTimes},
    io,
    path::{Path, PathBuf},
    sync::{
        Arc, Condvar, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, SystemTime},
};

/// FSEvents and `ReadDirectoryChangesW` watch a whole tree. inotify watches one directory.
const IS_RECURSIVE: bool = !cfg!(target_os = "linux");

/// Changes, and the closing of a file that was open for writing. By default, every `open` would wake the watcher too.
const EVENT_KINDS: EventKindMask = EventKindMask::CORE.union(EventKindMask::ACCESS_CLOSE);

/// The file in `.holdfast` that an [`Echo`] writes where the whole tree is watched.
const ECHO_FILE: &str = "echo";

/// What is heard of a directory.
pub enum Heard {
    Changed(Names),
    /// Something has, and nobody knows what.
    Anything,
    /// What an [`Echo`] waits for.
    Echo,
}

/// Waits until all is heard that has happened in a directory so far. The system tells of things in their order: so something is
/// done that nobody else does, and waited for, as Watchman does with its cookies.
#[derive(Clone)]
pub struct Echo {
    internal: PathBuf,
    /// Whether the last one has come.
    is_heard: Arc<(Mutex<bool>, Condvar)>,
}

impl Echo {
    /// It comes behind all else, of which there may be much. Where the last one never came, the directory is not watched.
    const PATIENCE: Duration = Duration::from_secs(3);
    const PATIENCE_UNHEARD: Duration = Duration::from_millis(50);

    pub fn new(directory: &Path) -> Self {
        let is_heard = Arc::new((Mutex::new(true), Condvar::new()));
        Self { internal: directory.join(paths::from_bytes(INTERNAL)), is_heard }
    }

    /// Returns whether the echo has come.
    pub fn wait(&self) -> bool {
        let (is_heard, changed) = &*self.is_heard;
        let mut is_heard = is_heard.lock().unwrap_or_else(PoisonError::into_inner);
        let patience = if std::mem::take(&mut *is_heard) { Self::PATIENCE } else { Self::PATIENCE_UNHEARD };
        let now = SystemTime::now();
        let times = FileTimes::new().set_accessed(now).set_modified(now);
        let sent = match IS_RECURSIVE {
            true => fs::write(self.internal.join(ECHO_FILE), "."),
            false => File::open(&self.internal).and_then(|internal| internal.set_times(times)),
        };
        sent.is_ok()
            && changed
                .wait_timeout_while(is_heard, patience, |is_heard| !*is_heard)
                .is_ok_and(|(is_heard, _)| *is_heard)
    }

    pub fn hear(&self) {
        let (is_heard, changed) = &*self.is_heard;
        *is_heard.lock().unwrap_or_else(PoisonError::into_inner) = true;
        changed.notify_all();
    }
}

/// Directories that are not watched yet: the watched one itself where something was not heard.
#[derive(Clone, Default)]
struct Unwatched(Arc<Mutex<Vec<PathBuf>>>);

impl Unwatched {
    fn add(&self, directory: &Path) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(directory.to_owned());
    }

    fn take(&self) -> Vec<PathBuf> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Watches a directory, as far as the system lets it be watched.
///
/// On Linux each directory in it is watched by itself, one after another: while notify watches a tree, it hears nothing, and the
/// walk through a large one is more than the system remembers for it.
pub struct Watching {
    directory: PathBuf,
    tell: Arc<dyn Fn(Heard) + Send + Sync>,
    watcher: Option<RecommendedWatcher>,
    unwatched: Unwatched,
    /// All its directories are watched.
    is_whole: bool,
    is_shared: bool,
    /// An event has come since the last look at everything.
    has_events: Arc<AtomicBool>,
}

impl Watching {
    /// Has `tell` be called with all that happens in a directory from now on.
    pub fn new(directory: &Path, tell: impl Fn(Heard) + Send + Sync + 'static) -> Self {
        // Events carry the real path.
        let directory = paths::canonical(directory).unwrap_or_else(|_| directory.to_owned());
        let mut watching = Self {
            is_shared: crate::fs::is_shared(&directory),
            directory,
            tell: Arc::new(tell),
            watcher: None,
            unwatched: Unwatched::default(),
            is_whole: true,
            has_events: Arc::default(),
        };
        watching.start_over();
        watching
    }

    /// Whether all that happens is heard.
    pub fn is_whole(&self) -> bool {
        self.is_whole && !self.is_shared
    }

    /// Whether the watch is checked with an [`Echo`] and with more frequent scans. Windows drops events when many come at once.
    pub const IS_FRAGILE: bool = cfg!(windows);

    /// Whether events may have been dropped since the last look at everything.
    pub fn may_have_missed(&self) -> bool {
        Self::IS_FRAGILE && self.has_events.load(Ordering::Relaxed)
    }

    /// Notes that a look at everything begins.
    pub fn begin_full_scan(&mut self) {
        self.has_events.store(false, Ordering::Relaxed);
        if Self::IS_FRAGILE || !self.is_whole() {
            self.start_over();
        }
    }

    /// Forgets what was watched, which may have moved unheard, and watches all there is. Who looks at everything then misses
    /// nothing.
    fn start_over(&mut self) {
        let (root, unwatched, tell) = (self.directory.clone(), self.unwatched.clone(), self.tell.clone());
        let has_events = self.has_events.clone();
        let handler = move |event: notify::Result<Event>| match event {
            Ok(event) if !event.need_rescan() => hear(&root, &event, &unwatched, &|heard| {
                has_events.fetch_or(!matches!(heard, Heard::Echo), Ordering::Relaxed);
                tell(heard);
            }),
            // More happened than the system remembers.
            other => {
                tracing::warn!(
                    error = other.err().map(tracing::field::display),
                    "change notifications were lost; rescanning the folder"
                );
                unwatched.add(&root);
                tell(Heard::Anything);
            }
        };
        // Each takes one of the few that a user may have.
        self.watcher = None;
        let watcher = RecommendedWatcher::new(handler, Config::default().with_event_kinds(EVENT_KINDS));
        self.watcher =
            watcher.inspect_err(|error| tracing::info!(%error, "cannot watch the folder for changes")).ok();
        let was_whole = std::mem::replace(&mut self.is_whole, self.watcher.is_some());
        self.watch(vec![self.directory.clone()], was_whole);
    }

    /// When this returns, directories are watched, too, whose making was heard of before: who looks at them then sees what
    /// happened in them before, and hears of the rest.
    pub fn catch_up(&mut self) {
        let unwatched = self.unwatched.take();
        match unwatched.contains(&self.directory) {
            true => self.start_over(),
            false => self.watch(unwatched, self.is_whole),
        }
    }

    /// Watches directories and all that are in them, and says so where it cannot and could before.
    fn watch(&mut self, left: Vec<PathBuf>, was_whole: bool) {
        if let Some(watcher) = &mut self.watcher {
            let internal = self.directory.join(paths::from_bytes(INTERNAL));
            self.is_whole &= match IS_RECURSIVE {
                true => left.iter().all(|root| watcher.watch(root, RecursiveMode::Recursive).is_ok()),
                false => watch_all(watcher, left, &internal),
            };
        }
        if was_whole && !self.is_whole {
            let hint = if IS_RECURSIVE { "" } else { "; raising fs.inotify.max_user_watches may help" };
            tracing::warn!("cannot watch the whole folder for changes; scanning it periodically{hint}");
        }
    }
}

/// Whether directories and all that are in them are watched now, but for one that is none of anybody's business.
fn watch_all(watcher: &mut RecommendedWatcher, tops: Vec<PathBuf>, internal: &Path) -> bool {
    // Only what is watched waits to be listed: no more paths are held than the system has watches.
    let (mut is_whole, mut unlisted) = (true, Vec::new());
    let mut found: Box<dyn Iterator<Item = PathBuf>> = Box::new(tops.into_iter());
    loop {
        let is_there = |path: &PathBuf| fs::symlink_metadata(path).is_ok_and(|found| found.is_dir());
        for directory in found.filter(|path| path != internal).filter(is_there) {
            if let Err(error) = watcher.watch(&directory, RecursiveMode::NonRecursive) {
                // It may have gone.
                is_whole &= matches!(error.kind, ErrorKind::PathNotFound);
                tracing::debug!(%error, "cannot watch a subfolder");
                if matches!(error.kind, ErrorKind::MaxFilesWatch) {
                    return false;
                }
            }
            unlisted.push(directory);
        }
        let Some(directory) = unlisted.pop() else { return is_whole };
        let inside =
            fs::read_dir(directory).inspect_err(|error| is_whole &= error.kind() == io::ErrorKind::NotFound);
        let entries = inside.into_iter().flatten().flatten();
        let directories = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
        found = Box::new(directories.map(|entry| entry.path()));
    }
}

fn hear(root: &Path, event: &Event, unwatched: &Unwatched, tell: &dyn Fn(Heard)) {
    // What is written through memory is not heard of before that ends.
    let is_written = matches!(event.kind, EventKind::Access(AccessKind::Close(AccessMode::Write)));
    if matches!(event.kind, EventKind::Access(_)) && !is_written {
        return;
    }
    // notify forgets a path when what had it is gone, though another directory may have it by then.
    let may_be_new = matches!(
        event.kind,
        EventKind::Create(CreateKind::Folder)
            | EventKind::Modify(ModifyKind::Name(RenameMode::To))
            | EventKind::Remove(_)
    );
    for path in &event.paths {
        let Ok(inside) = path.strip_prefix(root) else { continue };
        let mut names = paths::names(inside);
        match names.first() {
            None => tell(Heard::Anything),
            Some(first) if first == INTERNAL => {
                let is_echo = match IS_RECURSIVE {
                    true => matches!(names.as_slice(), [_, name] if name == ECHO_FILE.as_bytes()),
                    false => matches!(event.kind, EventKind::Modify(ModifyKind::Metadata(_))),
                };
                if is_echo {
                    tell(Heard::Echo);
                }
            }
            Some(_) => {
                if may_be_new && !IS_RECURSIVE {
                    unwatched.add(path);
                }
                // Only its time is another, as after each change that has come to it: what is in it may be a million files.
                let is_directory = || fs::symlink_metadata(path).is_ok_and(|found| found.is_dir());
                if matches!(event.kind, EventKind::Modify(ModifyKind::Data(_) | ModifyKind::Any))
                    && is_directory()
                {
                    names.push(ITSELF.to_vec());
                }
                // FSEvents may spell accented letters otherwise than a listing does.
                #[cfg(target_os = "macos")]
                tell(Heard::Changed(names.iter().map(|name| crate::unix::calls::composed(name)).collect()));
                tell(Heard::Changed(names));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[test]
    fn reading_files_does_not_overflow_the_event_queue() {
        let root = tempfile::tempdir().expect("a directory");
        let write = |name: &str| fs::write(root.path().join(name), "text").expect("it is written");
        write("a");
        write("b");
        // The watcher blocks on its first event, so all later ones wait in the kernel's queue.
        let (tell, heard) = std::sync::mpsc::sync_channel(0);
        let _watching = Watching::new(root.path(), move |what| drop(tell.send(what)));
        write("first");
        let limit = fs::read_to_string("/proc/sys/fs/inotify/max_queued_events").expect("it is read");
        // The kernel merges equal events in a row, so two files take turns.
        for name in ["a", "b"].iter().cycle().take(limit.trim().parse::<usize>().expect("a number") + 1000) {
            File::open(root.path().join(name)).expect("it opens");
        }
        write("last");
        let end =
            heard.into_iter().find(|what| !matches!(what, Heard::Changed(names) if *names == [b"first"]));
        assert!(matches!(end, Some(Heard::Changed(names)) if names == [b"last"]));
    }

    #[test]
    fn after_an_echo_all_is_heard_that_happened_before() {
        let root = tempfile::tempdir().expect("a directory");
        fs::create_dir(root.path().join(paths::from_bytes(INTERNAL))).expect("it is made");
        let (echo, (tell, heard)) = (Echo::new(root.path()), std::sync::mpsc::channel());
        let answer = echo.clone();
        let _watching = Watching::new(root.path(), move |what| match what {
            Heard::Changed(names) => drop(tell.send(names)),
            Heard::Anything => {}
            Heard::Echo => answer.hear(),
        });
        for round in 0..200 {
            let name = format!("{round}");
            fs::write(root.path().join(&name), "text").expect("it is written");
            echo.wait();
            assert!(heard.try_iter().any(|names| names == [name.as_bytes()]), "round {round}");
        }
    }
}
