//! The connection between commands and the daemon: a Unix socket in the state directory.

use std::{
    fs::{self, File},
    io,
    os::fd::AsRawFd,
    path::{Path, PathBuf},
};
use tokio::net::{UnixListener, UnixStream};

const SOCKET: &str = "daemon.sock";
const SOCKET_PATH_MAX: usize = 100;

/// The daemon's end of a connection.
pub type Stream = UnixStream;

pub struct Listener {
    listener: UnixListener,
    path: PathBuf,
}

/// A path to the socket that is short enough for one. It is valid while the file is open.
fn short_path(directory: &Path) -> io::Result<(PathBuf, Option<File>)> {
    let path = directory.join(SOCKET);
    if path.as_os_str().len() <= SOCKET_PATH_MAX || !cfg!(target_os = "linux") {
        return Ok((path, None));
    }
    let directory = File::open(directory)?;
    Ok((format!("/proc/self/fd/{}/{SOCKET}", directory.as_raw_fd()).into(), Some(directory)))
}

impl Listener {
    /// The caller must hold the daemon's lock.
    ///
    /// # Errors
    /// If the socket cannot be created.
    pub fn bind(directory: &Path) -> io::Result<Self> {
        let path = directory.join(SOCKET);
        let _left_by_a_killed_daemon = fs::remove_file(&path);
        let (short, _open) = short_path(directory)?;
        Ok(Self { listener: UnixListener::bind(short)?, path })
    }

    /// # Errors
    /// If a connection fails.
    pub async fn accept(&mut self) -> io::Result<Stream> {
        Ok(self.listener.accept().await?.0)
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        let _gone = fs::remove_file(&self.path);
    }
}

/// # Errors
/// If no daemon listens.
pub async fn connect(directory: &Path) -> io::Result<UnixStream> {
    let (short, _open) = short_path(directory)?;
    UnixStream::connect(short).await
}
