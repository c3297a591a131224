//! The files of a synced folder on Windows.
//!
//! Directories are held by path, because an open handle would keep the user from renaming the folders above it. Paths have the
//! `\\?\` form, which allows more than 260 characters.

use super::win32;
use crate::{common, paths};
use futures::future::BoxFuture;
use holdfast_client_engine::system::{self, Class, Directory, Listing, Rename, Stat, System};
use std::{
    any::Any,
    fs::{self, File, OpenOptions},
    io::{self, ErrorKind, Seek, SeekFrom, Write},
    os::windows::fs::{FileExt, MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::{Arc, atomic::AtomicU64},
    time::{Duration, UNIX_EPOCH},
};
use windows_sys::Win32::{
    Foundation::{
        ERROR_ACCESS_DENIED, ERROR_INVALID_FUNCTION, ERROR_LOCK_VIOLATION, ERROR_NOT_SUPPORTED,
        ERROR_SHARING_VIOLATION,
    },
    Storage::FileSystem::{
        FILE_APPEND_DATA, FILE_ATTRIBUTE_DIRECTORY, FILE_ATTRIBUTE_HIDDEN, FILE_ATTRIBUTE_NORMAL,
        FILE_ATTRIBUTE_READONLY, FILE_ATTRIBUTE_REPARSE_POINT, FILE_FLAG_BACKUP_SEMANTICS,
        FILE_FLAG_OPEN_REPARSE_POINT, FILE_READ_ATTRIBUTES, FILE_READ_DATA, FILE_SHARE_DELETE,
        FILE_SHARE_READ, FILE_SHARE_WRITE, FILE_WRITE_ATTRIBUTES, SYNCHRONIZE,
    },
};

const SHARE_ALL: u32 = FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE;

/// The bit of a reparse tag that marks symbolic links, junctions and mount points.
const NAME_SURROGATE: u32 = 0x2000_0000;

/// Windows counts time in units of 100 ns since 1601.
const UNITS_BEFORE_1970: i64 = 116_444_736_000_000_000;

/// Virus scanners and indexers hold a new file open for a moment. A file that stays open is tried again in a later pass.
const BUSY_PAUSES_MS: [u64; 4] = [5, 20, 75, 200];

fn is_one_of(error: &io::Error, codes: &[u32]) -> bool {
    error.raw_os_error().is_some_and(|code| codes.contains(&code.cast_unsigned()))
}

fn in_use() -> io::Error {
    io::Error::new(
        ErrorKind::ResourceBusy,
        "another program has it open: it is synced after that program closes it",
    )
}

/// Repeats an operation while another program has the file open. Some operations report that as "access denied".
fn retrying<T>(mut operation: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    const BUSY: [u32; 2] = [ERROR_SHARING_VIOLATION, ERROR_LOCK_VIOLATION];
    let mut pauses = BUSY_PAUSES_MS.into_iter();
    loop {
        match (operation(), pauses.next()) {
            (Err(error), Some(pause))
                if is_one_of(&error, &BUSY) || is_one_of(&error, &[ERROR_ACCESS_DENIED]) =>
            {
                std::thread::sleep(Duration::from_millis(pause));
            }
            (Err(error), None) if is_one_of(&error, &BUSY) => return Err(in_use()),
            (result, _) => return result,
        }
    }
}

/// Opens a file or a directory without following a link.
fn open_with(path: &Path, access: u32) -> io::Result<File> {
    let flags = FILE_FLAG_BACKUP_SEMANTICS | FILE_FLAG_OPEN_REPARSE_POINT;
    OpenOptions::new().access_mode(access | SYNCHRONIZE).custom_flags(flags).open(path)
}

fn stat_of(file: &File) -> io::Result<Stat> {
    let (identity, times) = win32::information(file)?;
    let has = |attribute: u32| identity.dwFileAttributes & attribute != 0;
    // Other reparse points, such as deduplicated files, are ordinary files.
    let class = if has(FILE_ATTRIBUTE_REPARSE_POINT) && win32::reparse_tag(file)? & NAME_SURROGATE != 0 {
        Class::Other
    } else if has(FILE_ATTRIBUTE_DIRECTORY) {
        Class::Directory
    } else {
        Class::File
    };
    let join = |high: u32, low: u32| u64::from(high) << 32 | u64::from(low);
    let ns = |units: i64| units.saturating_sub(UNITS_BEFORE_1970).saturating_mul(100);
    Ok(Stat {
        class,
        inode: join(identity.nFileIndexHigh, identity.nFileIndexLow),
        device: identity.dwVolumeSerialNumber.into(),
        size: join(identity.nFileSizeHigh, identity.nFileSizeLow),
        mtime_ns: ns(times.LastWriteTime),
        born_ns: 0,
        // Some network drives keep no time of the last change.
        ctime_ns: ns(if times.ChangeTime == 0 { times.LastWriteTime } else { times.ChangeTime }),
        executable: false,
    })
}

fn set_modified(file: &File, mtime_ns: i64) -> io::Result<()> {
    let since = Duration::from_nanos(mtime_ns.unsigned_abs());
    file.set_modified(if mtime_ns < 0 { UNIX_EPOCH - since } else { UNIX_EPOCH + since })
}

/// Makes the names in a directory durable, on the file systems that can.
///
/// # Errors
/// If the disk fails.
pub fn sync_directory(path: &Path) -> io::Result<()> {
    match open_with(path, FILE_APPEND_DATA).and_then(|directory| directory.sync_all()) {
        Err(error)
            if is_one_of(
                &error,
                &[ERROR_ACCESS_DENIED, ERROR_SHARING_VIOLATION, ERROR_INVALID_FUNCTION, ERROR_NOT_SUPPORTED],
            ) =>
        {
            Ok(())
        }
        done => done,
    }
}

/// A synced folder on this computer.
pub struct Folder {
    root: Arc<Opened>,
    path: PathBuf,
    id: (u64, u64),
    promised: Arc<AtomicU64>,
}

impl Folder {
    /// The path itself may be a link or a junction, as after the folder was moved to another disk.
    ///
    /// # Errors
    /// If it is no directory.
    pub fn open(path: &Path) -> io::Result<Self> {
        let real = path.canonicalize()?;
        let handle = open_with(&real, FILE_READ_ATTRIBUTES)?;
        let stat = stat_of(&handle)?;
        if stat.class != Class::Directory {
            return Err(ErrorKind::NotADirectory.into());
        }
        let file_system = win32::file_system(&handle).unwrap_or_default();
        // There a file's id changes whenever the file is moved.
        if file_system.contains("FAT") {
            return Err(io::Error::other(format!(
                "on Windows, hf cannot sync a folder on {file_system}: choose one on an NTFS disk"
            )));
        }
        let has_unique_ids = common::has_unique_file_ids(&file_system, &real, super::fs::is_shared(&real));
        let root = Arc::new(Opened { path: real, has_unique_ids });
        let promised = common::reserved_on(stat.device);
        Ok(Self { root, path: path.to_owned(), id: (stat.device, stat.inode), promised })
    }

    /// The number of its volume.
    pub fn device(&self) -> u64 {
        self.id.0
    }

    /// The directory is never held open on Windows.
    pub fn release(&self) {}
}

impl System for Folder {
    fn root(&self) -> Arc<dyn Directory> {
        self.root.clone()
    }

    fn is_there(&self) -> bool {
        let now = Self::open(&self.path);
        now.is_ok_and(|now| now.id == self.id && now.root.path == self.root.path)
    }

    /// Folders on FAT are refused.
    fn has_lasting_inodes(&self) -> bool {
        true
    }

    fn path(&self) -> &Path {
        &self.path
    }

    fn sync(&self) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    /// Only an administrator can flush a volume.
    fn can_sync_all(&self) -> bool {
        false
    }

    fn free(&self) -> io::Result<u64> {
        win32::free_bytes(&self.root.path)
    }

    fn now_ns(&self) -> i64 {
        common::now_ns()
    }

    fn promised(&self) -> Arc<AtomicU64> {
        self.promised.clone()
    }

    fn elsewhere(&self, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        common::run_blocking(work)
    }
}

struct Opened {
    path: PathBuf,
    /// NTFS ids count how often their record was reused. Creation times are of no use, because copies keep them.
    has_unique_ids: bool,
}

impl Opened {
    /// The path of a name. It never leads out of this directory or to a stream of another file.
    fn child(&self, name: &[u8]) -> io::Result<PathBuf> {
        let is_plain =
            |name: &&str| !["", ".", ".."].contains(name) && !name.contains(['\\', '/', ':', '\0']);
        let name = str::from_utf8(name).ok().filter(is_plain).ok_or(ErrorKind::InvalidFilename)?;
        Ok(self.path.join(name))
    }

    fn of(directory: &dyn Directory) -> io::Result<&Self> {
        (directory as &dyn Any).downcast_ref::<Self>().ok_or(ErrorKind::CrossesDevices.into())
    }
}

/// Windows cannot swap two names in one step. The replaced file moves beside the new one first, so that it is never
/// overwritten: a file that a program has open stays where it is, and one that appears meanwhile keeps its name.
fn exchange(new: &Path, goal: &Path) -> io::Result<()> {
    let rename = |from: &Path, to: &Path| retrying(|| win32::rename(from, to));
    let mut replaced = new.as_os_str().to_owned();
    replaced.push(format!(".{:08x}.old", rand::random::<u32>()));
    let replaced = Path::new(&replaced);
    rename(goal, replaced)?;
    if let Err(error) = rename(new, goal) {
        rename(replaced, goal)?;
        return Err(error);
    }
    rename(replaced, new)
}

impl Directory for Opened {
    fn enter(&self, name: &[u8]) -> io::Result<Arc<dyn Directory>> {
        let path = self.child(name)?;
        match fs::symlink_metadata(&path)?.is_dir() {
            true => Ok(Arc::new(Self { path, has_unique_ids: self.has_unique_ids })),
            false => Err(ErrorKind::NotADirectory.into()),
        }
    }

    fn names(&self) -> io::Result<Listing> {
        Ok(Box::new(fs::read_dir(&self.path)?.map(|entry| Ok(paths::to_bytes(&entry?.file_name()).to_vec()))))
    }

    fn stat(&self, name: &[u8]) -> io::Result<Stat> {
        let found = self.child(name).and_then(|path| open_with(&path, FILE_READ_ATTRIBUTES));
        let stat = match found {
            Ok(file) => stat_of(&file)?,
            // One entry that cannot be looked at must not fail the listing. It is reported, and neither synced nor deleted.
            Err(error)
                if str::from_utf8(name).is_err()
                    || is_one_of(&error, &[ERROR_ACCESS_DENIED, ERROR_SHARING_VIOLATION]) =>
            {
                Stat {
                    class: Class::Other,
                    inode: 0,
                    ..stat_of(&open_with(&self.path, FILE_READ_ATTRIBUTES)?)?
                }
            }
            Err(error) if error.kind() == ErrorKind::InvalidFilename => {
                return Err(ErrorKind::NotFound.into());
            }
            Err(error) => return Err(error),
        };
        let is_unique = stat.class == Class::Directory && self.has_unique_ids;
        Ok(Stat { born_ns: if is_unique { stat.inode.cast_signed() } else { 0 }, ..stat })
    }

    fn born_ns(&self, _name: &[u8]) -> Option<i64> {
        self.has_unique_ids.then_some(i64::MIN)
    }

    fn open(&self, name: &[u8]) -> io::Result<Box<dyn system::File>> {
        let path = self.child(name)?;
        let link = retrying(|| open_with(&path, FILE_READ_DATA | FILE_READ_ATTRIBUTES))?;
        let is_filtered = link.metadata()?.file_attributes() & FILE_ATTRIBUTE_REPARSE_POINT != 0
            && stat_of(&link)?.class == Class::File;
        // The bytes of a deduplicated or compressed file come from a filter, which acts only on an ordinary open.
        Ok(Box::new(OpenFile(if is_filtered { File::open(path)? } else { link })))
    }

    fn create(&self, name: &[u8]) -> io::Result<Box<dyn system::File>> {
        Ok(Box::new(OpenFile(File::create_new(self.child(name)?)?)))
    }

    fn extend(&self, name: &[u8], bytes: u64) -> io::Result<Box<dyn system::File>> {
        let path = self.child(name)?;
        let file = retrying(|| {
            File::options().read(true).write(true).custom_flags(FILE_FLAG_OPEN_REPARSE_POINT).open(&path)
        })?;
        file.set_len(bytes)?;
        Ok(Box::new(OpenFile(file)))
    }

    fn read_link(&self, _name: &[u8]) -> io::Result<Vec<u8>> {
        Err(super::fs::no_links())
    }

    fn make_link(&self, _target: &[u8], _name: &[u8], _mtime_ns: i64) -> io::Result<()> {
        Err(super::fs::no_links())
    }

    fn make_directory(&self, name: &[u8], private: bool) -> io::Result<()> {
        let path = self.child(name)?;
        fs::create_dir(&path)?;
        // A leading dot hides nothing on Windows.
        if private && name.starts_with(b".") {
            win32::set_attributes(&path, FILE_ATTRIBUTE_HIDDEN)
        } else {
            Ok(())
        }
    }

    fn rename(&self, name: &[u8], to: &dyn Directory, goal: &[u8], how: Rename) -> io::Result<()> {
        let (from, goal) = (self.child(name)?, Self::of(to)?.child(goal)?);
        let folded = |path: &Path| path.to_string_lossy().to_uppercase();
        let renamed = match how {
            // Some file systems ignore a change of case alone. The engine then renames in two steps.
            Rename::Alone if folded(&from) == folded(&goal) && goal.exists() => {
                Err(ErrorKind::AlreadyExists.into())
            }
            Rename::Alone => retrying(|| win32::rename(&from, &goal)),
            Rename::Exchange => exchange(&from, &goal),
        };
        match renamed {
            // A directory cannot be renamed while a file in it is open.
            Err(error) if is_one_of(&error, &[ERROR_ACCESS_DENIED]) && from.is_dir() => Err(in_use()),
            renamed => renamed,
        }
    }

    fn admit_as(&self, name: &[u8], of: &dyn Directory, other: &[u8]) -> io::Result<()> {
        let (new, old) = (self.child(name)?, Self::of(of)?.child(other)?);
        let kept =
            fs::symlink_metadata(&old)?.file_attributes() & (FILE_ATTRIBUTE_HIDDEN | FILE_ATTRIBUTE_READONLY);
        if kept != 0 {
            win32::set_attributes(&new, kept)?;
        }
        if let Err(error) = win32::copy_access_list(&old, &new) {
            tracing::debug!(%error, path = %old.display(), "access control list not kept");
        }
        Ok(())
    }

    fn is_read_only(&self, name: &[u8]) -> io::Result<bool> {
        Ok(fs::symlink_metadata(self.child(name)?)?.permissions().readonly())
    }

    fn set_read_only(&self, name: &[u8], is_read_only: bool) -> io::Result<()> {
        let path = self.child(name)?;
        let others = fs::symlink_metadata(&path)?.file_attributes() & !FILE_ATTRIBUTE_READONLY;
        // Windows ignores `FILE_ATTRIBUTE_NORMAL` beside other attributes.
        let own = if is_read_only { FILE_ATTRIBUTE_READONLY } else { FILE_ATTRIBUTE_NORMAL };
        win32::set_attributes(&path, others | own)
    }

    fn remove_file(&self, name: &[u8]) -> io::Result<()> {
        let path = self.child(name)?;
        if fs::symlink_metadata(&path)?.permissions().readonly() {
            win32::set_attributes(&path, FILE_ATTRIBUTE_NORMAL)?;
        }
        retrying(|| fs::remove_file(&path))
    }

    fn remove_directory(&self, name: &[u8]) -> io::Result<()> {
        let path = self.child(name)?;
        // Explorer marks a folder as read-only when it has a desktop.ini.
        if fs::symlink_metadata(&path)?.permissions().readonly() {
            win32::set_attributes(&path, FILE_ATTRIBUTE_NORMAL)?;
        }
        retrying(|| fs::remove_dir(&path))
    }

    fn set_modified(&self, mtime_ns: i64) -> io::Result<()> {
        set_modified(&open_with(&self.path, FILE_WRITE_ATTRIBUTES)?, mtime_ns)
    }

    fn sync(&self) -> io::Result<()> {
        sync_directory(&self.path)
    }
}

/// An open file, as the engine reads and writes it.
pub struct OpenFile(pub File);

impl system::File for OpenFile {
    fn stat(&self) -> io::Result<Stat> {
        stat_of(&self.0)
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        retrying(|| self.0.seek_read(buffer, offset))
    }

    fn hole_at(&self, _offset: u64) -> u64 {
        0
    }

    fn append(&self, bytes: &[u8]) -> io::Result<()> {
        let mut file = &self.0;
        // Reading moves the cursor.
        file.seek(SeekFrom::End(0))?;
        file.write_all(bytes)
    }

    fn skip(&self, bytes: u64) -> io::Result<()> {
        self.0.set_len(self.0.metadata()?.len() + bytes)
    }

    fn set_modified(&self, mtime_ns: i64) -> io::Result<()> {
        // A time that is set through the writing handle is not updated again when that handle closes.
        match set_modified(&self.0, mtime_ns) {
            Err(error) if is_one_of(&error, &[ERROR_ACCESS_DENIED]) => {
                set_modified(&win32::reopen(&self.0, FILE_WRITE_ATTRIBUTES, SHARE_ALL)?, mtime_ns)
            }
            done => done,
        }
    }

    /// Windows has no executable bit. The engine notices that, and keeps the server's.
    fn mark(&self, _executable: bool) -> io::Result<()> {
        Ok(())
    }

    fn has_writers(&self) -> bool {
        let exclusive = win32::reopen(&self.0, FILE_READ_DATA, FILE_SHARE_READ | FILE_SHARE_DELETE);
        exclusive.is_err_and(|error| is_one_of(&error, &[ERROR_SHARING_VIOLATION]))
    }

    fn sync(&self) -> io::Result<()> {
        match self.0.sync_all() {
            // Flushing needs write access. A user's file that is read-only or locked is left to the system.
            Err(error) if is_one_of(&error, &[ERROR_ACCESS_DENIED]) => {
                win32::reopen(&self.0, FILE_APPEND_DATA, SHARE_ALL).map_or(Ok(()), |file| file.sync_all())
            }
            done => done,
        }
    }
}
