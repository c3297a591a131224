//! Hearing of what changes in a directory.

mod pool;

use crate::paths;
use holdfast_client_engine::{
    disk::INTERNAL,
    engine::ITSELF,
    ignored::{Ignored, Rule},
    system::Names,
};
use notify::{
    ErrorKind, Event, EventKind, RecursiveMode, Watcher,
    event::{AccessKind, AccessMode, CreateKind, ModifyKind, RenameMode},
};
use pool::Subscription;
use std::{
    collections::HashSet,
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

/// The file in `.holdfast` that an [`Echo`] writes where the whole tree is watched.
const ECHO_FILE: &str = "echo";

/// What is heard of a directory.
pub enum Heard {
    Changed(Names),
    /// The file was written to, whatever it looks like. `Changed` follows.
    Written(Names),
    /// Something was renamed within the directory. `Changed` follows for both paths.
    Renamed(Names, Names),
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
    watcher: Option<Subscription>,
    /// Ignored directories are not watched.
    ignored: Ignored,
    /// The directory itself was removed, or its disk was unmounted.
    is_gone: Arc<AtomicBool>,
    unwatched: Unwatched,
    /// All its directories are watched.
    is_whole: bool,
    is_shared: bool,
    /// An event has come since the last look at everything.
    has_events: Arc<AtomicBool>,
}

impl Watching {
    /// Has `tell` be called with all that happens in a directory from now on.
    pub fn new(directory: &Path, rules: &[Rule], tell: impl Fn(Heard) + Send + Sync + 'static) -> Self {
        // Events carry the real path.
        let directory = paths::canonical(directory).unwrap_or_else(|_| directory.to_owned());
        let mut watching = Self {
            is_shared: crate::fs::is_shared(&directory),
            directory,
            tell: Arc::new(tell),
            watcher: None,
            ignored: Ignored::new(rules.to_vec()),
            is_gone: Arc::default(),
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

    /// Whether the directory that was watched has gone. One with its path is another.
    pub fn is_gone(&self) -> bool {
        self.is_gone.load(Ordering::Relaxed)
    }

    /// Follows the ignore rules. Returns whether changes may have been missed in directories that were ignored.
    pub fn follow(&mut self, rules: &[Rule]) -> bool {
        if IS_RECURSIVE || self.ignored.rules == rules {
            return false;
        }
        self.ignored = Ignored::new(rules.to_vec());
        self.start_over()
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

    fn subscribe(&self) -> Option<Subscription> {
        let (root, unwatched, tell) = (self.directory.clone(), self.unwatched.clone(), self.tell.clone());
        let (has_events, is_gone) = (self.has_events.clone(), self.is_gone.clone());
        let handler = move |event: Option<&Event>| {
            let Some(event) = event else {
                unwatched.add(&root);
                return tell(Heard::Anything);
            };
            is_gone.fetch_or(event.kind.is_remove() && event.paths.contains(&root), Ordering::Relaxed);
            hear(&root, event, &unwatched, &|heard| {
                has_events.fetch_or(!matches!(heard, Heard::Echo), Ordering::Relaxed);
                tell(heard);
            });
        };
        // A network file system that hangs would stop the events of the other folders.
        let subscription =
            Subscription::new(&self.directory, !IS_RECURSIVE && !self.is_shared, Arc::new(handler));
        subscription.inspect_err(|error| tracing::info!(%error, "cannot watch the folder for changes")).ok()
    }

    /// Watches all there is, and nothing else: directories may have moved unheard. Who looks at everything then misses nothing.
    /// Returns whether any directory was not watched before.
    fn start_over(&mut self) -> bool {
        if IS_RECURSIVE || self.watcher.is_none() {
            self.watcher = None;
            self.watcher = self.subscribe();
        }
        let was_whole = std::mem::replace(&mut self.is_whole, self.watcher.is_some());
        let (mut before, mut has_new) = (HashSet::new(), false);
        if let Some(watcher) = self.watcher.as_ref().filter(|_| !IS_RECURSIVE) {
            // First, so that their watches are free for the others.
            let (ignored, kept): (Vec<_>, Vec<_>) =
                watcher.watched().into_iter().partition(|path| self.is_left_out(path));
            watcher.unwatch(ignored);
            before.extend(kept);
        }
        // The other watches stay meanwhile, because a scan does not find every write.
        self.watch(vec![self.directory.clone()], was_whole, &mut |directory| {
            has_new |= !before.remove(directory)
        });
        if let Some(watcher) = &self.watcher {
            watcher.unwatch(before);
        }
        has_new
    }

    fn is_left_out(&self, directory: &Path) -> bool {
        let names = directory.strip_prefix(&self.directory).map(paths::names).unwrap_or_default();
        names.first().is_some_and(|first| first == INTERNAL || self.ignored.has(&names, true))
    }

    /// When this returns, directories are watched, too, whose making was heard of before: who looks at them then sees what
    /// happened in them before, and hears of the rest.
    pub fn catch_up(&mut self) {
        let unwatched = self.unwatched.take();
        match unwatched.contains(&self.directory) {
            true => drop(self.start_over()),
            false => self.watch(unwatched, self.is_whole, &mut |_| {}),
        }
    }

    /// Watches directories and all that are in them, and says so where it cannot and could before.
    fn watch(&mut self, left: Vec<PathBuf>, was_whole: bool, watched: &mut dyn FnMut(&Path)) {
        if let Some(watcher) = &self.watcher {
            self.is_whole &= match IS_RECURSIVE {
                true => {
                    left.iter().all(|root| watcher.watcher().watch(root, RecursiveMode::Recursive).is_ok())
                }
                false => self.watch_all(watcher, left, watched),
            };
        }
        if was_whole && !self.is_whole {
            let hint = if IS_RECURSIVE { "" } else { "; raising fs.inotify.max_user_watches may help" };
            tracing::warn!("cannot watch the whole folder for changes; scanning it periodically{hint}");
        }
    }

    /// Whether directories and all that are in them are watched now, but for those that are left out.
    fn watch_all(&self, watcher: &Subscription, tops: Vec<PathBuf>, watched: &mut dyn FnMut(&Path)) -> bool {
        // Only what is watched waits to be listed: no more paths are held than the system has watches.
        let (mut is_whole, mut unlisted) = (true, Vec::new());
        let mut found: Box<dyn Iterator<Item = PathBuf>> = Box::new(tops.into_iter());
        loop {
            let is_there = |path: &PathBuf| fs::symlink_metadata(path).is_ok_and(|found| found.is_dir());
            for directory in found.filter(is_there).filter(|path| !self.is_left_out(path)) {
                if let Err(error) = watcher.watcher().watch(&directory, RecursiveMode::NonRecursive) {
                    // It may have gone.
                    is_whole &= matches!(error.kind, ErrorKind::PathNotFound);
                    tracing::debug!(%error, "cannot watch a subfolder");
                    if matches!(error.kind, ErrorKind::MaxFilesWatch) {
                        return false;
                    }
                }
                watched(&directory);
                unlisted.push(directory);
            }
            let Some(directory) = unlisted.pop() else { return is_whole };
            let inside = fs::read_dir(directory)
                .inspect_err(|error| is_whole &= error.kind() == io::ErrorKind::NotFound);
            let entries = inside.into_iter().flatten().flatten();
            let directories = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
            found = Box::new(directories.map(|entry| entry.path()));
        }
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
    if let (EventKind::Modify(ModifyKind::Name(RenameMode::Both)), [from, to]) =
        (event.kind, event.paths.as_slice())
        && let (Ok(from), Ok(to)) = (from.strip_prefix(root), to.strip_prefix(root))
    {
        tell(Heard::Renamed(paths::names(from), paths::names(to)));
    }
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
                // Only Linux reports the closing of a file.
                if is_written || IS_RECURSIVE && matches!(event.kind, EventKind::Modify(ModifyKind::Data(_)))
                {
                    tell(Heard::Written(names.clone()));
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
        let _watching = Watching::new(root.path(), &[], move |what| drop(tell.send(what)));
        write("first");
        let limit = fs::read_to_string("/proc/sys/fs/inotify/max_queued_events").expect("it is read");
        // The kernel merges equal events in a row, so two files take turns.
        for name in ["a", "b"].iter().cycle().take(limit.trim().parse::<usize>().expect("a number") + 1000) {
            File::open(root.path().join(name)).expect("it opens");
        }
        write("last");
        let end = heard.into_iter().find(
            |what| !matches!(what, Heard::Changed(names) | Heard::Written(names) if *names == [b"first"]),
        );
        assert!(matches!(end, Some(Heard::Changed(names)) if names == [b"last"]));
    }

    #[test]
    fn after_an_echo_all_is_heard_that_happened_before() {
        let root = tempfile::tempdir().expect("a directory");
        fs::create_dir(root.path().join(paths::from_bytes(INTERNAL))).expect("it is made");
        let (echo, (tell, heard)) = (Echo::new(root.path()), std::sync::mpsc::channel());
        let answer = echo.clone();
        let _watching = Watching::new(root.path(), &[], move |what| match what {
            Heard::Changed(names) => drop(tell.send(names)),
            Heard::Written(_) | Heard::Renamed(..) | Heard::Anything => {}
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
