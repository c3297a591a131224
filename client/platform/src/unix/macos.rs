//! The system calls of macOS that differ from Linux's.

use holdfast_client_engine::system::Listing;
use icu_normalizer::ComposingNormalizerBorrowed;
use rustix::{
    fs::{AtFlags, Mode, OFlags, fcntl_fullfsync, fstat, fstatfs, fsync, openat, statat},
    io::Errno,
};
use std::{
    ffi::CStr,
    fs::File,
    io,
    os::fd::{AsFd, OwnedFd},
    path::Path,
};

/// FSEvents does not report the changes that other computers make to a network volume.
pub fn is_shared(directory: &Path) -> bool {
    rustix::fs::statfs(directory).is_ok_and(|found| found.f_flags & libc::MNT_LOCAL as u32 == 0)
}

/// macOS has no `syncfs`.
pub fn can_sync_all(_root: &OwnedFd) -> bool {
    false
}

/// `SEEK_DATA` is unreliable on macOS, so holes are read like data.
pub fn reports_holes(_file: &File) -> bool {
    false
}

pub fn sync_all(_root: &OwnedFd) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// A plain `fsync` leaves the data in the disk's cache. It is used only where the file system lacks `F_FULLFSYNC`.
pub fn sync(file: impl AsFd) -> io::Result<()> {
    match fcntl_fullfsync(&file) {
        Err(Errno::NOTSUP | Errno::OPNOTSUPP | Errno::NOTTY | Errno::INVAL) => Ok(fsync(file)?),
        done => Ok(done?),
    }
}

/// Opens a subdirectory, unless another file system is mounted there.
pub fn enter(directory: &OwnedFd, name: &[u8], flags: OFlags) -> Result<OwnedFd, Errno> {
    let opened = openat(directory, name, flags, Mode::empty())?;
    if fstat(&opened)?.st_dev == fstat(directory)?.st_dev { Ok(opened) } else { Err(Errno::XDEV) }
}

/// A name in Unicode's composed form.
pub fn composed(name: &[u8]) -> Vec<u8> {
    match str::from_utf8(name) {
        Ok(text) if !text.is_ascii() => {
            ComposingNormalizerBorrowed::new_nfc().normalize(text).as_bytes().to_vec()
        }
        Ok(_) | Err(_) => name.to_vec(),
    }
}

fn is_of_type(directory: impl AsFd, name: &CStr) -> bool {
    fstatfs(directory)
        .is_ok_and(|found| found.f_fstypename.map(i8::cast_unsigned).starts_with(name.to_bytes_with_nul()))
}

/// HFS+ decomposes accented letters, which would look like a rename of every such file. Its names are listed composed, as most
/// systems write them. APFS keeps each name as it was given.
pub fn normalized(directory: &OwnedFd, names: Listing) -> io::Result<Listing> {
    Ok(if is_of_type(directory, c"hfs") { Box::new(names.map(|name| Ok(composed(&name?)))) } else { names })
}

pub fn start_writeback(_file: &File, _appended: u64) -> io::Result<()> {
    Ok(())
}

/// A number that tells a directory from an earlier one, or 0; and whether a mount hides behind the same device number.
///
/// The birth time is of no use, because setting an earlier modification time changes it. APFS and HFS+ do not reuse inodes.
pub fn origin(directory: impl AsFd, name: &[u8]) -> (i64, bool) {
    let found =
        statat(&directory, name, AtFlags::SYMLINK_NOFOLLOW).ok().filter(|_| has_lasting_inodes(&directory));
    (found.map_or(0, |found| found.st_ino.cast_signed()), false)
}

pub fn has_lasting_inodes(directory: impl AsFd) -> bool {
    is_of_type(&directory, c"apfs") || is_of_type(&directory, c"hfs")
}

/// Where inode numbers last, they are never reused.
pub fn born_ns(directory: &OwnedFd, _name: &[u8]) -> Option<i64> {
    has_lasting_inodes(directory).then_some(i64::MIN)
}

/// macOS has no cheap way to find a file's writers.
pub fn knows_writers(_file: &File) -> bool {
    false
}

pub fn has_writers(_file: &File) -> bool {
    false
}

#[expect(unsafe_code, reason = "rustix has no sysconf")]
pub fn memory_bytes() -> Option<u64> {
    // SAFETY: the call takes and returns integers.
    let (pages, size) = unsafe { (libc::sysconf(libc::_SC_PHYS_PAGES), libc::sysconf(libc::_SC_PAGESIZE)) };
    u64::try_from(pages).ok()?.checked_mul(u64::try_from(size).ok()?)
}

/// macOS does not tell who owns a TCP connection. The secret in the address is the only guard.
pub fn is_own_connection(_client_port: u16, _server_port: u16) -> bool {
    true
}
