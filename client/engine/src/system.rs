//! File systems as an engine sees them: operations on directories that are open, each of which is done or not.

use futures::future::{BoxFuture, poll_fn};
use std::{
    any::Any,
    io::{self, Read},
    ops::Deref,
    path::Path,
    sync::{Arc, atomic::AtomicU64},
    task::Poll,
};

/// Names from the synced directory down.
pub type Names = Vec<Vec<u8>>;

/// The names in a directory, as they are read.
pub type Listing = Box<dyn Iterator<Item = io::Result<Vec<u8>>>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    Directory,
    File,
    Link,
    /// A FIFO, a socket, a device.
    Other,
}

/// What the system says of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stat {
    pub class: Class,
    pub inode: u64,
    pub device: u64,
    pub size: u64,
    pub mtime_ns: i64,
    /// When a directory was made, or another number that tells it from an earlier one with its inode; 0 if unknown.
    pub born_ns: i64,
    pub ctime_ns: i64,
    pub executable: bool,
}

impl Stat {
    /// The time by which it is known again. A directory that was moved is told by its birth from one that got a removed one's
    /// inode.
    pub fn dated_ns(&self) -> i64 {
        if self.class == Class::Directory { self.born_ns } else { self.mtime_ns }
    }
}

/// The file system that a synced directory is on.
pub trait System: Send + Sync {
    /// The synced directory, whatever it is called by now.
    fn root(&self) -> Arc<dyn Directory>;

    /// Whether it still has its name: an unmounted disk leaves an empty one behind.
    fn is_there(&self) -> bool;

    /// What it is called.
    fn path(&self) -> &Path;

    /// When this returns, all that is on the file system is durable.
    ///
    /// # Errors
    /// The system's.
    fn sync(&self) -> io::Result<()>;

    /// Whether [`System::sync`] works. Otherwise each file and directory is synced by itself.
    fn can_sync_all(&self) -> bool {
        true
    }

    /// Whether a file keeps its inode number from one mount to the next. FAT, FUSE and SMB make numbers up.
    fn has_lasting_inodes(&self) -> bool;

    /// Bytes that may still be written.
    ///
    /// # Errors
    /// The system's.
    fn free(&self) -> io::Result<u64>;

    /// Nanoseconds since 1970, as far as the clock is right.
    fn now_ns(&self) -> i64;

    /// Bytes that are going to be written to its file system, in this directory or others.
    fn promised(&self) -> Arc<AtomicU64>;

    /// Does what takes long, on another thread where there are any: whoever awaits it goes on with other things.
    fn elsewhere(&self, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()>;
}

/// A directory that is open. No name has a `/`, and none that is a link is followed.
///
/// Errors are those of the system.
pub trait Directory: Any + Send + Sync {
    /// Fails with [`io::ErrorKind::CrossesDevices`] where another file system is mounted.
    fn enter(&self, name: &[u8]) -> io::Result<Arc<dyn Directory>>;

    /// All names but `.` and `..`, in any order.
    fn names(&self) -> io::Result<Listing>;

    /// The same at once, where they are few.
    fn list(&self) -> io::Result<Vec<Vec<u8>>> {
        self.names()?.collect()
    }

    fn stat(&self, name: &[u8]) -> io::Result<Stat>;

    /// When the file at `name` got its inode number, if that is known. It is `i64::MIN` where numbers are never reused.
    fn born_ns(&self, name: &[u8]) -> Option<i64>;

    /// Opens what is there, whatever it is, to be read.
    fn open(&self, name: &[u8]) -> io::Result<Box<dyn File>>;

    /// Makes a file where nothing is, to be written and read.
    fn create(&self, name: &[u8]) -> io::Result<Box<dyn File>>;

    /// Opens a file to write on behind so many of its bytes: what is behind them is gone.
    fn extend(&self, name: &[u8], bytes: u64) -> io::Result<Box<dyn File>>;

    fn read_link(&self, name: &[u8]) -> io::Result<Vec<u8>>;

    /// Makes a link that was modified at that time, as far as the file system keeps one.
    fn make_link(&self, target: &[u8], name: &[u8], mtime_ns: i64) -> io::Result<()>;

    /// Makes a directory, which nobody else may enter if it is `private`.
    fn make_directory(&self, name: &[u8], private: bool) -> io::Result<()>;

    /// Moves what has a name to another one, of this or another directory: to where nothing is, or in exchange for what is
    /// there.
    fn rename(&self, name: &[u8], to: &dyn Directory, goal: &[u8], how: Rename) -> io::Result<()>;

    /// Copies the read and write permissions and the extended attributes of the file `other` to the file `name`. The
    /// executable setting of `name` is kept.
    fn admit_as(&self, name: &[u8], of: &dyn Directory, other: &[u8]) -> io::Result<()>;

    /// Gives the file `name` the group and the access list that a new file in the directory `goal` would get.
    fn inherit_from(&self, _name: &[u8], _goal: &dyn Directory) -> io::Result<()> {
        Ok(())
    }

    /// Whether the file's permissions keep its owner from writing to it.
    fn is_read_only(&self, name: &[u8]) -> io::Result<bool>;

    /// Takes the permission to write a file from everybody, or gives it to the owner.
    fn set_read_only(&self, name: &[u8], is_read_only: bool) -> io::Result<()>;

    fn remove_file(&self, name: &[u8]) -> io::Result<()>;

    fn remove_directory(&self, name: &[u8]) -> io::Result<()>;

    /// Says when it was modified, and leaves alone when it was read: watchers are told as of a write, then.
    fn set_modified(&self, mtime_ns: i64) -> io::Result<()>;

    /// When this returns, its names and its time are durable.
    fn sync(&self) -> io::Result<()>;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rename {
    /// Fails where something is.
    Alone,
    Exchange,
}

/// A file that is open.
pub trait File: Send + Sync {
    fn stat(&self) -> io::Result<Stat>;

    /// As many bytes as there are and have room; none at the end.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Bytes from `offset` on that are zeros and need not be read; 0 where nobody knows. Not for files that are appended to.
    fn hole_at(&self, offset: u64) -> u64;

    /// Writes behind what was written before.
    fn append(&self, bytes: &[u8]) -> io::Result<()>;

    /// Leaves so many zeros out behind what was written before: a hole, where the file system has any.
    fn skip(&self, bytes: u64) -> io::Result<()>;

    fn set_modified(&self, mtime_ns: i64) -> io::Result<()>;

    /// Has whoever may read it be able to run it, or nobody.
    fn mark(&self, executable: bool) -> io::Result<()>;

    /// Whether somebody may write to it who has opened it.
    fn has_writers(&self) -> bool;

    /// Whether the system can tell that. Otherwise [`File::has_writers`] is always false.
    fn knows_writers(&self) -> bool {
        true
    }

    /// When this returns, its bytes are durable.
    fn sync(&self) -> io::Result<()>;
}

/// A file from its beginning.
pub struct Reading<F> {
    file: F,
    offset: u64,
}

impl<F> Reading<F> {
    pub fn new(file: F) -> Self {
        Self::from(file, 0)
    }

    /// The same from an offset on.
    pub fn from(file: F, offset: u64) -> Self {
        Self { file, offset }
    }
}

impl<'a, F: Deref<Target = dyn File + 'a>> Read for Reading<F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(buffer, self.offset)?;
        self.offset += count as u64;
        Ok(count)
    }
}

/// Reads as many bytes as there is room for.
///
/// # Errors
/// Where there are fewer.
pub fn read_exact_at(file: &dyn File, buffer: &mut [u8], offset: u64) -> io::Result<()> {
    Reading { file, offset }.read_exact(buffer)
}

/// Lets others go on that are awaited together with the caller.
pub async fn yield_now() {
    let mut has_yielded = false;
    poll_fn(|context| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
