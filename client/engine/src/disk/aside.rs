//! What is written before it is anywhere to be seen, in `.holdfast/tmp`.

use super::{COPIED, Disk, INCOMING, PARTIAL, PARTIAL_NS, TMP};
use crate::system::{Class, Directory, File, Reading, Stat};
use std::{
    io::{self, Read},
    sync::atomic::{AtomicU64, Ordering},
};

/// A file that was written aside, to be taken to its place.
pub struct Temporary {
    pub(super) name: Vec<u8>,
    /// As it was written.
    pub stat: Stat,
    /// How long its chunks are, where it is cut otherwise elsewhere than here.
    pub cuts: Option<Vec<u32>>,
    /// The bytes that were downloaded for it.
    pub received: u64,
}

/// Room on the disk for what somebody is writing, as long as it is not written.
pub struct Room<'a> {
    promised: &'a AtomicU64,
    bytes: u64,
}

impl Room<'_> {
    /// So many bytes of it are written.
    pub fn fill(&mut self, bytes: u64) {
        let filled = bytes.min(self.bytes);
        self.bytes -= filled;
        self.promised.fetch_sub(filled, Ordering::Relaxed);
    }
}

impl Drop for Room<'_> {
    fn drop(&mut self) {
        self.fill(self.bytes);
    }
}

impl Disk {
    /// Goes on writing a temporary file, behind as many of its bytes as `kept` says; from nothing, where there is none.
    ///
    /// # Errors
    /// Where it cannot be written.
    pub fn go_on(&self, name: &[u8], kept: impl FnOnce(&dyn File) -> u64) -> io::Result<Box<dyn File>> {
        let tmp = self.internal(TMP)?;
        match tmp.open(name) {
            Ok(there) => {
                let is_closed = |error: io::Error| error.kind() == io::ErrorKind::PermissionDenied;
                if tmp.extend(name, there.stat()?.size).is_err_and(is_closed) {
                    // It was to take the place of a file that nobody may write to.
                    tmp.remove_file(name)?;
                    return tmp.create(name);
                }
                tmp.extend(name, kept(&*there))
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => tmp.create(name),
            Err(error) => Err(error),
        }
    }

    /// The temporary files whose names begin so, but for one, to be read.
    ///
    /// # Errors
    /// Where they cannot be looked for.
    pub fn temporaries(&self, prefix: &[u8], but: &[u8]) -> io::Result<Vec<Box<dyn File>>> {
        self.each_temporary(prefix, but, |tmp, name| tmp.open(name))
    }

    /// Removes the temporary files whose names begin so, but for one.
    ///
    /// # Errors
    /// Where the file system fails.
    pub fn remove_temporaries(&self, prefix: &[u8], but: &[u8]) -> io::Result<()> {
        self.each_temporary(prefix, but, |tmp, name| tmp.remove_file(name))
    }

    fn each_temporary<T, All: FromIterator<T>>(
        &self,
        prefix: &[u8],
        but: &[u8],
        each: impl Fn(&dyn Directory, &[u8]) -> io::Result<T>,
    ) -> io::Result<All> {
        let tmp = self.internal(TMP)?;
        let names = tmp.list()?.into_iter().filter(|name| name.starts_with(prefix) && name != but);
        names.map(|name| each(&*tmp, &name)).collect()
    }

    /// Writes a file aside, before it is anywhere to be seen: durably, or so that it is when it is settled.
    ///
    /// # Errors
    /// Where that fails: nothing is left then.
    pub fn write_aside(
        &self,
        write: impl FnOnce(&dyn File) -> io::Result<()>,
        mtime_ns: i64,
        executable: bool,
        settled: bool,
    ) -> io::Result<Temporary> {
        let (tmp, name) = (self.internal(TMP)?, self.unique(b"file"));
        let file = tmp.create(&name)?;
        let written = write(&*file).and_then(|()| self.finish(&name, &*file, mtime_ns, executable, settled));
        written.inspect_err(|_| {
            let _left = tmp.remove_file(&name);
        })
    }

    /// Ends a temporary file that is written whole: it is durable then, or when it is settled.
    ///
    /// # Errors
    /// Where the file system fails.
    pub fn finish(
        &self,
        name: &[u8],
        file: &dyn File,
        mtime_ns: i64,
        executable: bool,
        settled: bool,
    ) -> io::Result<Temporary> {
        // What others went on from may have been for another version.
        if (executable || name.starts_with(PARTIAL)) && !self.modeless.load(Ordering::Relaxed) {
            file.mark(executable)?;
        }
        file.set_modified(mtime_ns)?;
        if settled || self.is_alone() {
            file.sync()?;
        }
        Ok(Temporary { name: name.to_vec(), stat: file.stat()?, cuts: None, received: 0 })
    }

    /// Makes a link aside.
    ///
    /// # Errors
    /// Where that fails.
    pub fn link_aside(&self, target: &[u8], mtime_ns: i64) -> io::Result<Temporary> {
        let (tmp, name) = (self.internal(TMP)?, self.unique(b"link"));
        tmp.make_link(target, &name, mtime_ns)?;
        let stat = tmp.stat(&name)?;
        Ok(Temporary { name, stat, cuts: None, received: 0 })
    }

    /// Removes what was written aside and is not needed.
    pub fn discard(&self, temporary: &Temporary) {
        if let Err(error) = self.internal(TMP).and_then(|tmp| tmp.remove_file(&temporary.name)) {
            tracing::debug!(%error, "cannot delete a temporary file");
        }
    }

    /// The same, but for what others may go on from.
    pub fn leave(&self, temporary: &Temporary) {
        if !temporary.name.starts_with(PARTIAL) {
            self.discard(temporary);
        }
    }

    pub(super) fn copy_aside(&self, from: &[Vec<u8>]) -> io::Result<Temporary> {
        if let Some(link) = self.stat(from)?.filter(|stat| stat.class == Class::Link) {
            return self.link_aside(&self.read_link(from)?, link.mtime_ns);
        }
        let (file, stat) = self.read(from)?;
        let copy = |out: &dyn File| {
            let (mut from, mut buffer) = (Reading::new(&*file), vec![0; COPIED]);
            loop {
                match from.read(&mut buffer)? {
                    0 => return Ok(()),
                    count => out.append(&buffer[..count])?,
                }
            }
        };
        self.write_aside(copy, stat.mtime_ns, stat.executable, true)
    }

    /// Clears what somebody who was stopped left in the internal directory for temporary files, but for what others may go
    /// on from.
    pub fn tidy(&self) {
        let Ok(tmp) = self.internal(TMP) else { return };
        let is_old = |stat: Stat| self.now_ns().abs_diff(stat.ctime_ns) > PARTIAL_NS;
        for name in tmp.list().unwrap_or_default() {
            if !(name.starts_with(PARTIAL) || name.starts_with(INCOMING)) || tmp.stat(&name).is_ok_and(is_old)
            {
                let _left = tmp.remove_file(&name);
            }
        }
    }

    /// Removes what has come of files that nobody waits for.
    pub fn remove_partials(&self, is_awaited: impl Fn(u64) -> bool) {
        let Ok(tmp) = self.internal(TMP) else { return };
        for name in tmp.list().unwrap_or_default() {
            let Some(rest) = name.strip_prefix(PARTIAL) else { continue };
            let node = std::str::from_utf8(rest).ok().and_then(|rest| rest.split('-').next()?.parse().ok());
            if !node.is_some_and(&is_awaited) {
                let _left = tmp.remove_file(&name);
            }
        }
    }

    /// Keeps room for what will be written: what does not fit beside all that others will write is not begun.
    ///
    /// # Errors
    /// [`io::ErrorKind::StorageFull`] where there is not as much.
    pub fn reserve(&self, bytes: u64) -> io::Result<Room<'_>> {
        let free = self.system.free()?.saturating_sub(self.promised.load(Ordering::Relaxed));
        if free < bytes {
            let text = format!(
                "not enough disk space: {bytes} bytes are needed and {free} are free. Free up space on this disk"
            );
            return Err(io::Error::new(io::ErrorKind::StorageFull, text));
        }
        self.promised.fetch_add(bytes, Ordering::Relaxed);
        Ok(Room { promised: &self.promised, bytes })
    }
}
