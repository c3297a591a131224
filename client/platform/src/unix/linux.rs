//! The system calls that only Linux has.

use holdfast_client_engine::system::Listing;
use rustix::{
    fs::{
        Advice, AtFlags, Mode, OFlags, ResolveFlags, StatxAttributes, StatxFlags, fadvise, fstatfs, fsync,
        openat, openat2, statx, syncfs,
    },
    io::Errno,
};
use std::{
    fs::File,
    io::{self, Seek},
    num::NonZeroU64,
    os::fd::{AsFd, AsRawFd, OwnedFd},
    path::Path,
};

/// The disk starts to write a download in pieces of this size, which shortens the final sync.
const WRITEBACK_BYTES: u64 = 8 << 20;

/// The end of a download that stays in the page cache. Earlier pages are usually on the disk by then. Reusing them is cheaper
/// than taking new ones, and evicts no other program's data.
const CACHED_BYTES: u64 = 8 * WRITEBACK_BYTES;

// File system types, from statfs(2).
const FUSE: u32 = 0x6573_5546;
const NINE_P: u32 = 0x0102_1997;
const VIRTUALBOX: u32 = 0x786f_4256;
const NFS: u32 = 0x6969;
const NFS_AND_SMB: [u32; 4] = [NFS, 0x517b, 0xff53_4d42, 0xfe53_4d42];
const FAT_AND_EXFAT: [u32; 2] = [0x4d44, 0x2011_bab0];
/// Ceph, two of AFS, Lustre, GFS2 and OCFS2.
const CLUSTERED: [u32; 6] = [0x00c3_6400, 0x5346_414f, 0x6b41_4653, 0x0bd0_0bd0, 0x0116_1970, 0x7461_636f];
/// ext4, XFS, Btrfs, F2FS, tmpfs and OverlayFS.
const WITH_EXACT_HOLES: [u32; 6] = [0xef53, 0x5846_5342, 0x9123_683e, 0xf2f5_2010, 0x0102_1994, 0x794c_7630];

fn type_of(file: impl AsFd) -> Option<u32> {
    fstatfs(file).ok().map(|found| found.f_type as u32)
}

/// Whether other hosts or processes change a file system without the kernel's knowledge. It accepts watches all the same.
pub fn is_shared(directory: &Path) -> bool {
    let shared = [&[FUSE, NINE_P, VIRTUALBOX][..], &NFS_AND_SMB, &CLUSTERED].concat();
    rustix::fs::statfs(directory).is_ok_and(|found| shared.contains(&(found.f_type as u32)))
}

/// On FUSE and on a virtual machine's shared folders, `syncfs` succeeds without reaching the disk.
pub fn can_sync_all(root: &OwnedFd) -> bool {
    type_of(root).is_some_and(|found| ![FUSE, NINE_P, VIRTUALBOX].contains(&found))
}

/// These have no inodes of their own, or may number files in the order in which they are first looked at.
pub fn has_lasting_inodes(root: &OwnedFd) -> bool {
    let made_up = [&[FUSE, NINE_P, VIRTUALBOX][..], &FAT_AND_EXFAT, &NFS_AND_SMB].concat();
    type_of(root).is_some_and(|found| found == NFS || !made_up.contains(&found))
}

pub fn born_ns(directory: &OwnedFd, name: &[u8]) -> Option<i64> {
    Some(origin(directory, name).0).filter(|born_ns| *born_ns != 0)
}

/// Whether holes that the file system reports are trusted. Others, such as ZFS, have reported unflushed data as a hole.
pub fn reports_holes(file: &File) -> bool {
    type_of(file).is_some_and(|found| WITH_EXACT_HOLES.contains(&found))
}

pub fn sync_all(root: &OwnedFd) -> io::Result<()> {
    Ok(syncfs(root)?)
}

pub fn sync(file: impl AsFd) -> io::Result<()> {
    Ok(fsync(file)?)
}

/// Opens a subdirectory, unless another file system is mounted there.
pub fn enter(directory: &OwnedFd, name: &[u8], flags: OFlags) -> Result<OwnedFd, Errno> {
    match openat2(directory, name, flags, Mode::empty(), ResolveFlags::NO_XDEV) {
        // An older kernel, or a seccomp filter that does not know the call.
        Err(Errno::NOSYS | Errno::PERM) => openat(directory, name, flags, Mode::empty()),
        opened => opened,
    }
}

/// Linux tells Unicode's forms apart, so names stay as they are.
pub fn normalized(_directory: &OwnedFd, names: Listing) -> io::Result<Listing> {
    Ok(names)
}

/// Lets the disk begin to write, after `appended` bytes were added to a file.
pub fn start_writeback(mut file: &File, appended: u64) -> io::Result<()> {
    let end = file.stream_position()?;
    let [from, to] = [end - appended, end].map(|offset| offset / WRITEBACK_BYTES * WRITEBACK_BYTES);
    // The advice starts to write dirty pages, and drops clean ones.
    for offset in [Some(from), from.checked_sub(CACHED_BYTES)].into_iter().flatten() {
        let _only_a_hint =
            NonZeroU64::new(to - from).map(|length| fadvise(file, offset, Some(length), Advice::DontNeed));
    }
    Ok(())
}

/// When a file was made, in nanoseconds since 1970, or 0 where the file system does not know; and whether something is
/// mounted there.
pub fn origin(directory: impl AsFd, name: &[u8]) -> (i64, bool) {
    let Ok(found) = statx(directory, name, AtFlags::SYMLINK_NOFOLLOW, StatxFlags::BTIME) else {
        return (0, false);
    };
    let is_known = found.stx_mask & StatxFlags::BTIME.bits() != 0;
    let born = found.stx_btime;
    let born_ns = born.tv_sec.saturating_mul(1_000_000_000).saturating_add(born.tv_nsec.into());
    (if is_known { born_ns } else { 0 }, found.stx_attributes.contains(StatxAttributes::MOUNT_ROOT))
}

/// Sets the signal by which a lease's holder is told that it ends (`asm-generic/fcntl.h`): `libc` lacks it.
const F_SETSIG: libc::c_int = 10;

/// Whether a file is open for writing somewhere: a read lease is given only where it is not (fcntl(2)). Where the file system
/// has no leases, or the file is another user's, nobody knows, and it counts as closed.
#[expect(unsafe_code, reason = "no library has leases; these calls touch no memory")]
pub fn has_writers(file: &File) -> bool {
    let descriptor = file.as_raw_fd();
    // SAFETY: the descriptor is open for as long as the file is borrowed, and integers are all that is given.
    unsafe {
        // Whoever opens it for writing in between is told of to us, by a signal that ends no process.
        libc::fcntl(descriptor, F_SETSIG, libc::SIGURG);
        if libc::fcntl(descriptor, libc::F_SETLEASE, libc::F_RDLCK) != 0 {
            let is_refused = io::Error::last_os_error().kind() == io::ErrorKind::WouldBlock;
            return is_refused && knows_writers(file);
        }
        libc::fcntl(descriptor, libc::F_SETLEASE, libc::F_UNLCK);
        false
    }
}

/// Only a file's owner and root can take a lease.
pub fn knows_writers(file: &File) -> bool {
    let user = rustix::process::geteuid();
    let may_lease = user.is_root() || rustix::fs::fstat(file).is_ok_and(|stat| stat.st_uid == user.as_raw());
    may_lease && type_of(file).is_none_or(refusal_means_writers)
}

/// NFS and SMB also refuse a lease when their server has granted no delegation.
fn refusal_means_writers(file_system: u32) -> bool {
    !NFS_AND_SMB.contains(&file_system)
}

pub fn memory_bytes() -> Option<u64> {
    let machine = rustix::system::sysinfo();
    Some(machine.totalram as u64 * u64::from(machine.mem_unit))
}

/// Whether this user owns the client's end of a loopback connection.
pub fn is_own_connection(client_port: u16, server_port: u16) -> bool {
    let loopback = u32::from_ne_bytes([127, 0, 0, 1]);
    let [client, server] = [client_port, server_port].map(|port| format!("{loopback:08X}:{port:04X}"));
    let user = rustix::process::geteuid().as_raw().to_string();
    let tables =
        ["/proc/net/tcp", "/proc/net/tcp6"].map(|path| std::fs::read_to_string(path).unwrap_or_default());
    tables.iter().flat_map(|table| table.lines()).any(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        // State 01 is an established connection. Closed ones are listed as root's.
        matches!(fields[..], [_, from, to, "01", _, _, _, owner, ..]
            if from.ends_with(&client) && to.ends_with(&server) && owner == user)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_lease_says_nothing_on_network_file_systems() {
        const EXT4: u32 = 0xef53;
        assert!(refusal_means_writers(EXT4) && !refusal_means_writers(0x6969));
    }

    #[test]
    fn only_an_open_connection_has_an_owner() -> io::Result<()> {
        let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
        let server = listener.local_addr()?;
        let client = std::net::TcpStream::connect(server)?;
        assert!(is_own_connection(client.local_addr()?.port(), server.port()));
        assert!(!is_own_connection(server.port(), server.port()));
        let twin = ([127, 0, 0, 2], client.local_addr()?.port());
        assert!(!crate::process::is_own_connection(twin.into(), server.port()));
        Ok(())
    }
}
