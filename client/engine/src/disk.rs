//! What is done on the disk of a synced directory. Nothing outside is ever touched: every way down follows no link.

use crate::{
    state::Info,
    system::{Class, Directory, File, Listing, Names, Rename, Stat, System},
};
use futures::channel::oneshot;
use std::{
    io,
    path::Path,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering},
    },
};
use time::{Date, OffsetDateTime};

mod aside;
mod marks;
mod prefetched;
mod read_only;
mod retired;
mod spelling;

pub use aside::{Room, Temporary};
pub(crate) use prefetched::PrefetchFile;
pub use retired::Retired;
pub(crate) use retired::{UNTIL_CLOSED, refuse_if_open};
use spelling::{Spelling, may_be_one};

/// What `hf` keeps in a synced directory for itself: no client syncs it.
pub const INTERNAL: &[u8] = b".holdfast";

/// Where files are that nobody else is to see.
const TMP: &[u8] = b"tmp";
const ASIDE: &[u8] = b"aside";
const TRASH: &[u8] = b"trash";

/// How temporary files are called that others may go on from, and how long they may.
pub const PARTIAL: &[u8] = b"partial-";
const PARTIAL_NS: u64 = 7 * 24 * 3600 * 1_000_000_000;

/// The prefix of temporary files that hold the start of an incoming file.
pub(crate) const INCOMING: &[u8] = b"incoming-";

/// Bytes that are copied at once.
const COPIED: usize = 1 << 20;

/// A name in a directory and what has it, or why that cannot be said.
pub type Entry = io::Result<(Vec<u8>, Stat)>;

/// So many files are made durable one by one; more of them all at once, with all else that is on their file system.
pub const ALONE: usize = 8;

/// A synced directory.
pub struct Disk {
    system: Arc<dyn System>,
    next: AtomicU64,
    /// Bytes that are going to be written.
    promised: Arc<AtomicU64>,
    /// Names, and files aside, are made durable all at once, when [`Disk::settle`] is called.
    together: AtomicBool,
    unsettled: AtomicBool,
    /// What time it was by the server's clock when that was heard last, in nanoseconds since 1970.
    heard_ns: AtomicI64,
    /// The file system says of all files alike whether they may be executed, as exFAT does.
    modeless: AtomicBool,
    /// Every write changes a time that programs cannot set back.
    has_change_times: AtomicBool,
    retired: Mutex<Vec<Retired>>,
    spelling: Spelling,
}

fn date_of(ns: i64) -> Date {
    OffsetDateTime::from_unix_timestamp_nanos(ns.into()).unwrap_or(OffsetDateTime::UNIX_EPOCH).date()
}

/// Makes a directory that may be there.
fn ensure(directory: &dyn Directory, name: &[u8]) -> io::Result<()> {
    match directory.make_directory(name, true) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        Ok(()) | Err(_) => Ok(()),
    }
}

impl Disk {
    pub fn new(system: Arc<dyn System>) -> Self {
        // Whoever was there before has left names in the trash and of partial files.
        let next = AtomicU64::new(system.now_ns() as u64);
        let (together, unsettled) = (AtomicBool::new(false), AtomicBool::new(false));
        let (heard_ns, modeless) = (AtomicI64::new(0), AtomicBool::new(false));
        let promised = system.promised();
        Self {
            system,
            next,
            promised,
            together,
            unsettled,
            heard_ns,
            modeless,
            has_change_times: AtomicBool::new(true),
            retired: Mutex::default(),
            spelling: Spelling::default(),
        }
    }

    /// Today. It is no earlier than the server said, whatever the clock says.
    pub fn today(&self) -> Date {
        date_of(self.system.now_ns().max(self.heard_ns.load(Ordering::Relaxed)))
    }

    /// Takes note of what time it is by the server's clock. Whether another day has come by that.
    pub fn hear_time(&self, now_ms: u64) -> bool {
        let now_ns = i64::try_from(now_ms).unwrap_or_default().saturating_mul(1_000_000);
        date_of(self.heard_ns.swap(now_ns, Ordering::Relaxed)) != date_of(now_ns)
    }

    /// When this returns, all that is in the directory is durable.
    ///
    /// # Errors
    /// Where the file system fails.
    pub fn sync(&self) -> io::Result<()> {
        self.system.sync()
    }

    /// Whether what is changed from now on is made durable all at once.
    pub fn together(&self, together: bool) {
        self.together.store(together && self.can_sync_all(), Ordering::Relaxed);
    }

    /// See [`System::can_sync_all`].
    pub fn can_sync_all(&self) -> bool {
        self.system.can_sync_all()
    }

    /// See [`System::has_lasting_inodes`].
    pub fn has_lasting_inodes(&self) -> bool {
        self.system.has_lasting_inodes()
    }

    /// See [`Directory::born_ns`].
    pub fn birth_of(&self, names: &[Vec<u8>]) -> Option<i64> {
        self.parent(names).ok().and_then(|(parent, name)| parent.born_ns(name))
    }

    /// When this returns, all that was changed is durable.
    ///
    /// # Errors
    /// Where the file system fails.
    pub fn settle(&self) -> io::Result<()> {
        if self.unsettled.load(Ordering::Relaxed) {
            self.system.sync()?;
            self.unsettled.store(false, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Whether something is to be made durable by itself.
    fn is_alone(&self) -> bool {
        let together = self.together.load(Ordering::Relaxed);
        self.unsettled.fetch_or(together, Ordering::Relaxed);
        !together
    }

    /// Makes the names of a directory durable.
    fn keep_names(&self, directory: &dyn Directory) -> io::Result<()> {
        if self.is_alone() { directory.sync() } else { Ok(()) }
    }

    pub fn now_ns(&self) -> i64 {
        self.system.now_ns()
    }

    /// As [`System::elsewhere`], and what comes of it.
    pub async fn elsewhere<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let (tell, told) = oneshot::channel();
        self.system.elsewhere(Box::new(move || drop(tell.send(work())))).await;
        // It is left undone only where the process ends.
        let Ok(done) = told.await else { return std::future::pending().await };
        done
    }

    fn directory(&self, names: &[Vec<u8>]) -> io::Result<Arc<dyn Directory>> {
        names.iter().try_fold(self.system.root(), |at, name| at.enter(name))
    }

    /// The directory that something is in, and its name there.
    fn parent<'a>(&self, names: &'a [Vec<u8>]) -> io::Result<(Arc<dyn Directory>, &'a [u8])> {
        let (name, above) = names.split_last().ok_or(io::ErrorKind::InvalidInput)?;
        Ok((self.directory(above)?, name))
    }

    /// The names in a directory, but for what is internal; and what says of one what it is, unless it went meanwhile.
    ///
    /// # Errors
    /// Where it cannot be read.
    pub fn names(
        &self,
        names: &[Vec<u8>],
    ) -> io::Result<(Listing, impl Fn(Vec<u8>) -> Option<Entry> + use<>)> {
        let (directory, is_root) = (self.directory(names)?, names.is_empty());
        let is_internal = move |name: &Vec<u8>| is_root && name == INTERNAL;
        let listing = directory.names()?.filter(move |name| !name.as_ref().is_ok_and(is_internal));
        let look = move |name: Vec<u8>| match directory.stat(&name) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            stat => Some(stat.map(|stat| (name, stat))),
        };
        Ok((Box::new(listing), look))
    }

    /// What is in a directory, as it is read.
    ///
    /// # Errors
    /// Where it cannot be read.
    pub fn entries(&self, names: &[Vec<u8>]) -> io::Result<impl Iterator<Item = Entry> + use<>> {
        let (listing, look) = self.names(names)?;
        Ok(listing.filter_map(move |name| name.map_or_else(|error| Some(Err(error)), &look)))
    }

    /// Has nothing be taken for known of what others may have changed: to be called before what they did is looked at.
    pub fn look_anew(&self) {
        self.spelling.forget(&[]);
    }

    /// What is at a place.
    ///
    /// # Errors
    /// Where that cannot be said.
    pub fn stat(&self, names: &[Vec<u8>]) -> io::Result<Option<Stat>> {
        let look = || {
            let (parent, name) = self.parent(names)?;
            let stat = parent.stat(name)?;
            self.spelling.is_called(&*parent, names, &stat).map(|is_so| is_so.then_some(stat))
        };
        match look() {
            Ok(found) => Ok(found),
            Err(error) if [io::ErrorKind::NotFound, io::ErrorKind::NotADirectory].contains(&error.kind()) => {
                Ok(None)
            }
            // Nothing can have a name that is too long for the file system.
            Err(error) if error.kind() == io::ErrorKind::InvalidFilename => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The same however it is spelled, and whatever keeps it from being said.
    pub fn glance(&self, names: &[Vec<u8>]) -> Option<Stat> {
        self.parent(names).and_then(|(parent, name)| parent.stat(name)).ok()
    }

    /// Whether a path leads through what another file system is mounted at: nothing that is known is to be seen there, and what
    /// is there is somebody else's.
    pub fn is_covered(&self, names: &[Vec<u8>]) -> bool {
        self.stat(names).is_err_and(|error| error.kind() == io::ErrorKind::CrossesDevices)
    }

    /// Whether nothing can come to a place: something is there, whatever it is called, or another file system is mounted on the
    /// way there, or the name is too long.
    pub fn is_taken(&self, names: &[Vec<u8>]) -> bool {
        let exists = || {
            let (parent, name) = self.parent(names)?;
            // After a file is removed, FUSE answers `stat` for other spellings of its name from a cache. `open` is not cached.
            let is_removed = || parent.open(name).is_err_and(|error| error.kind() == io::ErrorKind::NotFound);
            io::Result::Ok(parent.stat(name)?.class != Class::File || !is_removed())
        };
        match exists() {
            Ok(exists) => exists,
            Err(error) => {
                [io::ErrorKind::CrossesDevices, io::ErrorKind::InvalidFilename].contains(&error.kind())
            }
        }
    }

    /// Whether a name in a path is longer than the file system allows.
    pub fn is_too_long(&self, names: &[Vec<u8>]) -> bool {
        let found = self.parent(names).and_then(|(parent, name)| parent.stat(name));
        found.is_err_and(|error| error.kind() == io::ErrorKind::InvalidFilename)
    }

    /// Whether something has a place that is called otherwise, for a file system that does not tell the two names apart.
    pub fn is_taken_by_twin(&self, names: &[Vec<u8>]) -> bool {
        let look = || {
            let (parent, name) = self.parent(names)?;
            self.spelling.is_called(&*parent, names, &parent.stat(name)?)
        };
        look().is_ok_and(|is_called| !is_called)
    }

    /// A file, to be read, and what it is.
    ///
    /// # Errors
    /// Where it is none, or cannot be read.
    pub fn read(&self, names: &[Vec<u8>]) -> io::Result<(Box<dyn File>, Stat)> {
        let (parent, name) = self.parent(names)?;
        let file = parent.open(name)?;
        let stat = file.stat()?;
        if stat.class == Class::File { Ok((file, stat)) } else { Err(io::ErrorKind::InvalidInput.into()) }
    }

    /// Makes the names of a directory durable that something is in.
    ///
    /// # Errors
    /// Where the file system fails.
    pub fn sync_names(&self, names: &[Vec<u8>]) -> io::Result<()> {
        self.parent(names)?.0.sync()
    }

    /// Where a link leads.
    ///
    /// # Errors
    /// Where it is none.
    pub fn read_link(&self, names: &[Vec<u8>]) -> io::Result<Vec<u8>> {
        let (parent, name) = self.parent(names)?;
        parent.read_link(name)
    }

    fn internal(&self, which: &[u8]) -> io::Result<Arc<dyn Directory>> {
        let own = self.system.root().enter(INTERNAL)?;
        match own.enter(which) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                // Somebody has cleared it away.
                ensure(&*own, which)?;
                own.enter(which)
            }
            entered => entered,
        }
    }

    fn unique(&self, name: &[u8]) -> Vec<u8> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let tail = &name[name.len().saturating_sub(150)..];
        // Windows and macOS refuse a name that begins in the middle of a character.
        let tail = &tail[tail.iter().take_while(|byte| *byte & 0xc0 == 0x80).count()..];
        [format!("{number}-").as_bytes(), tail].concat()
    }

    /// Takes what was written aside to a place where nothing is. What it is then.
    ///
    /// # Errors
    /// [`io::ErrorKind::AlreadyExists`] where something is there by now.
    pub fn place(&self, temporary: &Temporary, names: &[Vec<u8>]) -> io::Result<Stat> {
        let (tmp, (parent, name)) = (self.internal(TMP)?, self.parent(names)?);
        if temporary.stat.class == Class::File {
            tmp.inherit_from(&temporary.name, &*parent)?;
        }
        tmp.rename(&temporary.name, &*parent, name, Rename::Alone)?;
        self.keep_names(&*parent)?;
        parent.stat(name)
    }

    /// Takes what was written aside to the place of what is there, if that is still what `expected` says: looked at right
    /// before it is taken away, and again after that, so that nothing comes in between. What is there then; `None` where it
    /// was something else. What was there is in the local trash, unless it `is_kept` elsewhere.
    ///
    /// # Errors
    /// Where the file system fails.
    pub fn replace(
        &self,
        temporary: &Temporary,
        names: &[Vec<u8>],
        expected: &Info,
        is_kept: bool,
    ) -> io::Result<Option<Stat>> {
        let (tmp, (parent, name)) = (self.internal(TMP)?, self.parent(names)?);
        if temporary.stat.class == Class::File {
            match tmp.admit_as(&temporary.name, &*parent, name) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                Ok(()) | Err(_) => {}
            }
        }
        self.exchange((&*tmp, &temporary.name), (&*parent, names), expected, is_kept)
    }

    /// The same with a file that has a place, and leaves it. Who is stopped in the middle may find it in the local trash.
    ///
    /// # Errors
    /// Where the file system fails.
    pub fn move_over(
        &self,
        from: &[Vec<u8>],
        to: &[Vec<u8>],
        expected: &Info,
        is_kept: bool,
    ) -> io::Result<Option<Stat>> {
        let ((source, old), (parent, _)) = (self.parent(from)?, self.parent(to)?);
        let moved = self.exchange((&*source, old), (&*parent, to), expected, is_kept);
        self.spelling.forget(from);
        moved.and_then(|moved| self.keep_names(&*source).map(|()| moved))
    }

    fn exchange(
        &self,
        (source, old): (&dyn Directory, &[u8]),
        (parent, names): (&dyn Directory, &[Vec<u8>]),
        expected: &Info,
        is_kept: bool,
    ) -> io::Result<Option<Stat>> {
        let name = names.last().ok_or(io::ErrorKind::InvalidInput)?;
        // What was there comes to where nobody clears it: who is stopped in between loses nothing.
        let ((day, today), held) = (self.trash_of_today()?, self.unique(name));
        let comes = source.stat(old)?;
        // Before the other is moved: they may be two names of one file, whose time changes by that.
        if !retired::may_go(parent, name, expected)? {
            // Somebody has changed it. Nothing was touched, and the next scan finds the change.
            return Ok(None);
        }
        source.rename(old, &*today, &held, Rename::Alone)?;
        let exchange = || today.rename(&held, parent, name, Rename::Exchange);
        let back = || today.rename(&held, source, old, Rename::Alone);
        exchange().or_else(|error| back().and(Err(error)))?;
        let checked = today.stat(&held)?;
        if !expected.is_but_moved(&checked) {
            exchange()?;
            if today.stat(&held)?.inode == comes.inode {
                back()?;
            } else {
                // Somebody was there once more: that is what has the name now, and what it replaced stays in the trash.
                exchange()?;
            }
            return Ok(None);
        }
        parent.sync()?;
        self.retire((&day, &*today, &held), (names, &checked), is_kept)?;
        if !is_kept {
            today.sync()?;
        }
        parent.stat(name).map(Some)
    }

    /// # Errors
    /// [`io::ErrorKind::AlreadyExists`] where something is there by now.
    pub fn make_directory(&self, names: &[Vec<u8>]) -> io::Result<Stat> {
        let (parent, name) = self.parent(names)?;
        parent.make_directory(name, false)?;
        self.keep_names(&*parent)?;
        parent.stat(name)
    }

    /// Moves something to a place where nothing is. What is there then: nothing, if somebody took it away at once.
    ///
    /// # Errors
    /// [`io::ErrorKind::AlreadyExists`] where something is there by now. It was not moved, then.
    pub fn relocate(&self, from: &[Vec<u8>], to: &[Vec<u8>]) -> io::Result<Option<Stat>> {
        let ((source, old), (parent, name)) = (self.parent(from)?, self.parent(to)?);
        let moved = match source.rename(old, &*parent, name, Rename::Alone) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && self.is_taken_by_twin(to) => {
                self.respell((&*source, old), (&*parent, name))
            }
            done => done,
        };
        self.spelling.forget(from);
        moved?;
        self.keep_names(&*parent)?;
        self.keep_names(&*source)?;
        match parent.stat(name) {
            Ok(stat) => Ok(Some(stat)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Renames where the file system finds what is renamed at its new place already, and takes that for another.
    fn respell(&self, from: (&dyn Directory, &[u8]), to: (&dyn Directory, &[u8])) -> io::Result<()> {
        if !may_be_one(&from.0.stat(from.1)?, &to.0.stat(to.1)?) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        let (aside, name) = (self.internal(ASIDE)?, self.unique(from.1));
        from.0.rename(from.1, &*aside, &name, Rename::Alone)?;
        aside.rename(&name, to.0, to.1, Rename::Alone).or_else(|error| {
            aside.rename(&name, from.0, from.1, Rename::Alone)?;
            Err(error)
        })
    }

    /// Removes a file, if it is what `expected` says, as [`Disk::replace`]. Whether it was. It is in the local trash then, unless
    /// it `is_kept` elsewhere.
    ///
    /// # Errors
    /// Where the file system fails.
    pub fn remove_file(&self, names: &[Vec<u8>], expected: &Info, is_kept: bool) -> io::Result<bool> {
        let ((day, today), (parent, name)) = (self.trash_of_today()?, self.parent(names)?);
        let held = self.unique(name);
        if !retired::may_go(&*parent, name, expected)? {
            // Somebody has changed it. Nothing was touched, and the next scan finds the change.
            return Ok(false);
        }
        parent.rename(name, &*today, &held, Rename::Alone)?;
        self.spelling.forget(names);
        let stat = today.stat(&held)?;
        if !expected.is_but_moved(&stat) {
            today.rename(&held, &*parent, name, Rename::Alone)?;
            return Ok(false);
        }
        self.keep_names(&*parent)?;
        self.retire((&day, &*today, &held), (names, &stat), is_kept).map(|()| true)
    }

    /// Copies a file, durably, to a place where nothing is.
    ///
    /// # Errors
    /// Where it cannot be read, or something is there by now.
    pub fn copy(&self, from: &[Vec<u8>], to: &[Vec<u8>]) -> io::Result<Stat> {
        let temporary = self.copy_aside(from)?;
        let placed = self.place(&temporary, to);
        if placed.is_err() {
            self.discard(&temporary);
        }
        placed
    }

    /// Copies a file, durably, to the local trash.
    ///
    /// # Errors
    /// Where it cannot be read, or written.
    pub fn copy_to_trash(&self, names: &[Vec<u8>]) -> io::Result<()> {
        let name = names.last().ok_or(io::ErrorKind::InvalidInput)?;
        let temporary = self.copy_aside(names)?;
        let (tmp, (_, today)) = (self.internal(TMP)?, self.trash_of_today()?);
        tmp.rename(&temporary.name, &*today, &self.unique(name), Rename::Alone)?;
        today.sync()
    }

    /// Moves a conflicted copy to the local trash, after its bytes have become the next version of the file `replaced`, if one is
    /// given. That file's old bytes go to the local trash too.
    ///
    /// # Errors
    /// If the file system fails, or a program changes one of the files meanwhile.
    pub fn resolve_copy(&self, copy: &[Vec<u8>], replaced: Option<&Names>) -> io::Result<()> {
        let info =
            |names: &[Vec<u8>]| io::Result::Ok(Info::of(&self.stat(names)?.ok_or(io::ErrorKind::NotFound)?));
        let (of_copy, changed) =
            (info(copy)?, || io::Error::other("a program has just changed the file: try again"));
        if let Some(original) = replaced {
            let (of_original, temporary) = (info(original)?, self.copy_aside(copy)?);
            let placed = self
                .replace(&temporary, original, &of_original, false)
                .and_then(|placed| placed.ok_or_else(changed));
            placed.inspect_err(|_| self.discard(&temporary))?;
        }
        if self.remove_file(copy, &of_copy, false)? { Ok(()) } else { Err(changed()) }
    }

    /// The name of today's directory in the local trash, and the directory.
    fn trash_of_today(&self) -> io::Result<(String, Arc<dyn Directory>)> {
        let (trash, day) = (self.internal(TRASH)?, self.today().to_string());
        ensure(&*trash, day.as_bytes())?;
        trash.enter(day.as_bytes()).map(|today| (day, today))
    }

    /// Removes a directory that nothing is in.
    ///
    /// # Errors
    /// [`io::ErrorKind::DirectoryNotEmpty`] where something is.
    pub fn remove_directory(&self, names: &[Vec<u8>]) -> io::Result<()> {
        let (parent, name) = self.parent(names)?;
        parent.remove_directory(name)?;
        self.spelling.forget(names);
        self.keep_names(&*parent)
    }

    /// Has a file be one that may be run, or not.
    ///
    /// # Errors
    /// Where it is none.
    pub fn mark(&self, names: &[Vec<u8>], executable: bool) -> io::Result<Stat> {
        let (file, _) = self.read(names)?;
        if !self.modeless.load(Ordering::Relaxed) {
            file.mark(executable)?;
            // What a power cut takes back would be taken for the user's doing.
            if self.is_alone() {
                file.sync()?;
            }
        }
        file.stat()
    }

    /// Gives a file another time. What it is then.
    ///
    /// # Errors
    /// [`io::ErrorKind::NotFound`] where it is not the one that `is_known`.
    pub fn touch(&self, names: &[Vec<u8>], is_known: impl Fn(&Stat) -> bool, ns: i64) -> io::Result<Stat> {
        let (file, stat) = self.read(names)?;
        if !is_known(&stat) {
            return Err(io::ErrorKind::NotFound.into());
        }
        file.set_modified(ns)?;
        if self.is_alone() {
            file.sync()?;
        }
        file.stat()
    }

    /// Gives a directory another time, and answers what it has then.
    ///
    /// # Errors
    /// Where it is none, or somebody else's.
    pub fn touch_directory(&self, names: &[Vec<u8>], ns: i64) -> io::Result<i64> {
        let (parent, name) = self.parent(names)?;
        let directory = parent.enter(name)?;
        directory.set_modified(ns)?;
        let kept = parent.stat(name)?.mtime_ns;
        self.keep_names(&*directory).map(|()| kept)
    }

    /// Clears the local trash of what is older than so many days, by the server's clock alone: this device's may be years
    /// ahead.
    pub fn empty_trash(&self, days: i64) {
        let heard = date_of(self.heard_ns.load(Ordering::Relaxed));
        let Some(day) = heard.checked_sub(time::Duration::days(days)) else { return };
        let (Ok(trash), day) = (self.internal(TRASH), day.to_string().into_bytes()) else { return };
        for name in trash.list().unwrap_or_default() {
            let is_day =
                name.len() == day.len() && name.iter().all(|byte| byte.is_ascii_digit() || *byte == b'-');
            if !is_day || name >= day {
                continue;
            }
            let emptied = trash.enter(&name).and_then(|old| {
                for file in old.list()? {
                    old.remove_file(&file)?;
                }
                trash.remove_directory(&name)
            });
            if let Err(error) = emptied {
                tracing::warn!(%error, "cannot delete old files from .holdfast/trash");
            }
        }
    }

    pub fn path(&self) -> &Path {
        self.system.path()
    }
}
