//! Checks, mounts and unmounts the directory.

use crate::{Options, filesystem::Adapter};
use fuser::{Config, MountOption, Session, SessionACL};
use holdfast_client_engine::error::{Result, at, plain};
use rustix::io::Errno;
use std::{
    env, fs,
    io::ErrorKind,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
    process::Command,
};

/// The source and subtype in the mount table.
const NAME: &str = "holdfast";

const HELPER: &str = "fusermount3";

/// Threads that read requests. They never wait for the server, or for a large file's fsync.
const THREADS: usize = 4;

/// As many as the kernel follows.
const LINKS_MAX: usize = 40;

/// Whether a Holdfast mount, live or dead, is at `directory`. It sends the mount no request.
pub fn is_mounted(directory: &Path) -> bool {
    let table = fs::read("/proc/self/mountinfo").unwrap_or_default();
    is_in_table(&table, &resolve(directory))
}

/// Unmounts `directory`, also if its process was killed. Returns false if no Holdfast mount is there.
/// With `force`, a mount that is in use is detached.
pub fn unmount(directory: &Path, force: bool) -> Result<bool> {
    let directory = resolve(directory);
    if !is_mounted(&directory) {
        return Ok(false);
    }
    let mut failure = run_helper(&directory, force)?;
    if failure.is_some() && !force && is_dead(&directory) {
        failure = run_helper(&directory, true)?;
    }
    let shown = directory.display();
    match failure.filter(|_| is_mounted(&directory)) {
        None => Ok(true),
        Some(why) if why.contains("busy") => {
            plain(format!("{shown} is in use: close the programs that use it, or unmount with --force"))
        }
        Some(why) => plain(format!("cannot unmount {shown}: {why}")),
    }
}

/// Makes sure that `directory` can be mounted on, and returns its real path.
pub fn prepare(directory: &Path) -> Result<PathBuf> {
    match fs::OpenOptions::new().read(true).write(true).open("/dev/fuse") {
        Ok(_) => {}
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            return plain(
                "you may not use /dev/fuse: ask your administrator for read and write access to it",
            );
        }
        Err(error) => {
            return plain(format!(
                "cannot open /dev/fuse: {error}. Run \"sudo modprobe fuse\", or start the container with --device /dev/fuse"
            ));
        }
    }
    if !env::split_paths(&env::var_os("PATH").unwrap_or_default()).any(|path| path.join(HELPER).is_file()) {
        return missing_helper();
    }
    let shown = directory.display();
    if is_mounted(directory) {
        if !is_dead(directory) && is_mounted(directory) {
            return plain(format!("{shown} is already mounted: run \"hf unmount {shown}\" first"));
        }
        unmount(directory, true)?;
    }
    fs::create_dir_all(directory).map_err(at(directory))?;
    if fs::read_dir(directory).map_err(at(directory))?.next().is_some() {
        return plain(format!("{shown} is not empty: choose an empty or new directory"));
    }
    fs::canonicalize(directory).map_err(at(directory))
}

/// It blocks until the kernel has greeted the file system.
///
/// A killed process leaves a dead mount point: fuser offers `auto_unmount` only together with `allow_other`.
pub fn mount(adapter: Adapter, directory: &Path, options: &Options) -> Result<Session<Adapter>> {
    let mut config = Config::default();
    config.n_threads = Some(THREADS);
    config.acl = if options.allow_other { SessionACL::All } else { SessionACL::Owner };
    config.mount_options = vec![
        MountOption::FSName(NAME.to_owned()),
        MountOption::Subtype(NAME.to_owned()),
        if options.read_only { MountOption::RO } else { MountOption::RW },
        MountOption::NoSuid,
        MountOption::NoDev,
        MountOption::DefaultPermissions,
    ];
    Session::new(adapter, directory, &config)
        .or_else(|error| plain(format!("cannot mount {}: {error}", directory.display())))
}

fn missing_helper<T>() -> Result<T> {
    plain(format!("{HELPER} was not found: install the fuse3 package"))
}

/// Returns the helper's message if it fails.
fn run_helper(directory: &Path, lazy: bool) -> Result<Option<String>> {
    let mut command = Command::new(HELPER);
    command.env("LC_ALL", "C").arg(if lazy { "-uz" } else { "-u" }).arg("--").arg(directory);
    match command.output() {
        Ok(output) if output.status.success() => Ok(None),
        Ok(output) => Ok(Some(String::from_utf8_lossy(&output.stderr).trim().to_owned())),
        Err(error) if error.kind() == ErrorKind::NotFound => missing_helper(),
        Err(error) => Err(at(HELPER)(error)),
    }
}

/// The kernel never caches `statfs`.
fn is_dead(directory: &Path) -> bool {
    matches!(rustix::fs::statfs(directory), Err(Errno::NOTCONN | Errno::CONNABORTED))
}

/// The path as the mount table spells it. Canonicalizing all of it could fail on a dead mount.
fn resolve(directory: &Path) -> PathBuf {
    let mut path = std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned());
    for _ in 0..LINKS_MAX {
        let Some((parent, name)) = path.parent().zip(path.file_name()) else {
            return fs::canonicalize(&path).unwrap_or(path);
        };
        let parent = fs::canonicalize(parent).unwrap_or_else(|_| parent.to_owned());
        let real = parent.join(name);
        let Ok(target) = fs::read_link(&real) else { return real };
        path = parent.join(target);
    }
    path
}

/// Only the topmost mount at `directory` counts.
fn is_in_table(table: &[u8], directory: &Path) -> bool {
    let mut escaped = Vec::new();
    for &byte in directory.as_os_str().as_bytes() {
        match byte {
            b' ' | b'\t' | b'\n' | b'\\' => escaped.extend(format!("\\{byte:03o}").bytes()),
            _ => escaped.push(byte),
        }
    }
    let topmost = table.rsplit(|byte| *byte == b'\n').find_map(|line| {
        let mut fields = line.split(|byte| *byte == b' ');
        (fields.nth(4)? == escaped).then_some(())?;
        let mut rest = fields.skip_while(|field| *field != b"-").skip(1);
        Some(rest.next()?.starts_with(b"fuse") && rest.next()? == NAME.as_bytes())
    });
    topmost == Some(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_our_topmost_mounts_are_recognized() {
        let table = b"1 0 0:5 / /my\\040files ro shared:1 - fuse.holdfast holdfast ro\n\
            2 0 0:6 / /covered ro - fuse.holdfast holdfast ro\n\
            3 2 0:7 / /covered rw - tmpfs tmpfs rw\n";
        assert!(is_in_table(table, Path::new("/my files")));
        assert!(!is_in_table(table, Path::new("/covered")));
        assert!(!is_in_table(table, Path::new("/my")));
    }
}
