//! How commands talk to a running mount: extended attributes, and one JSON message each way on a socket in its
//! state directory. A mount with `--read-only` cannot take `setxattr`.

use crate::{
    browsing::{self, Child},
    pins,
    tree::{Tree, block},
};
use futures::{StreamExt, stream::FuturesUnordered};
use holdfast_client_engine::{
    error::{Error, Result, at, plain},
    store::view::Known,
};
use rustix::io::Errno;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::{
    ffi::OsString,
    fmt,
    fs::{self, File},
    io::{self, ErrorKind, Write},
    net::Shutdown,
    os::{
        fd::AsRawFd,
        unix::{ffi::OsStringExt, fs::MetadataExt},
    },
    path::{Path, PathBuf},
    sync::atomic::Ordering,
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{UnixListener, UnixStream},
};

pub const STATE_ATTRIBUTE: &str = "user.holdfast.state";

/// Holds the path of the mount's state directory.
pub const DIRECTORY_ATTRIBUTE: &str = "user.holdfast.control";

const SOCKET: &str = "control.sock";

const TIMEOUT: Duration = Duration::from_secs(10);

const REQUEST_BYTES_MAX: u64 = 1024;

/// The state of a running mount.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    pub online: bool,
    /// The process of an older release does not report it.
    #[serde(default)]
    pub paused: bool,
    /// The folder was unmounted, and the process only finishes its uploads.
    #[serde(default)]
    pub is_unmounted: bool,
    /// The cache may have the only copy of files, after a restore of the server.
    #[serde(default)]
    pub has_unsaved_files: bool,
    pub cached_bytes: u64,
    pub pinned_bytes: u64,
    pub cache_limit: u64,
    /// Pinned files and folders that are not downloaded yet.
    pub pending_pins: u64,
    pub problem: Option<String>,
    /// Files and folders with changes that the server does not have yet.
    pub pending_changes: u64,
    pub pending_bytes: u64,
    /// The first of those changes, beginning with the refused ones.
    pub pending: Vec<PendingChange>,
    /// The changes that the server refused, or that wait for a refused one. They are retried.
    pub refused_changes: u64,
    /// The conflicted copies in the folders that were opened, relative to the mount point.
    #[serde(default)]
    pub copies: Vec<String>,
    /// The bytes that the process has sent and received.
    #[serde(default)]
    pub traffic: (u64, u64),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingChange {
    /// Relative to the mount point.
    pub path: String,
    pub error: Option<String>,
}

/// Where a file's content is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FileState {
    /// At least a part is only on the server.
    Online,
    /// All of it is on disk, and may be evicted.
    Cached,
    /// All of it is on disk, and stays. A folder has this state as soon as it is pinned.
    Pinned,
    /// It has changes that the server does not have yet.
    Uploading,
}

impl fmt::Display for FileState {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(match self {
            Self::Online => "online",
            Self::Cached => "cached",
            Self::Pinned => "pinned",
            Self::Uploading => "uploading",
        })
    }
}

#[derive(Serialize, Deserialize)]
enum Request {
    Status,
    UploadNow,
    Hurry,
    HandOver,
    SetPinned { inode: u64, pinned: bool },
    FreeSpace { inode: u64 },
    Children { inode: u64 },
    Revision { inode: u64 },
    OnServer { inode: u64 },
}

type Response<T = Status> = Result<T, String>;

/// The status of the mount with this state directory, or `None` if it is not running.
pub fn status(state: &Path) -> Result<Option<Status>> {
    status_after(state, &Request::Status)
}

/// Has a running mount upload everything without the usual delays. Returns at once, like [`status`].
/// It overrides a pause for five seconds.
pub fn upload_now(state: &Path) -> Result<Option<Status>> {
    status_after(state, &Request::UploadNow)
}

/// Like [`upload_now`], but a pause holds.
pub fn hurry(state: &Path) {
    let _stopped_or_older = call::<Status>(state, &Request::Hurry);
}

/// Ends a process that only finishes its uploads, so that a new mount can take them over.
pub fn hand_over(state: &Path) {
    let _stopped_or_older = call::<Status>(state, &Request::HandOver);
}

fn status_after(state: &Path, request: &Request) -> Result<Option<Status>> {
    match call(state, request) {
        Err(error) if is_stopped(&error) => Ok(None),
        response => response.map_err(at(state))?.map(Some).map_err(Error::Plain),
    }
}

/// The state of a file or folder in a mount.
pub fn state_of(path: &Path) -> Result<FileState> {
    let value = attribute(path, STATE_ATTRIBUTE)?;
    let states = [FileState::Online, FileState::Cached, FileState::Pinned, FileState::Uploading];
    states.into_iter().find(|state| state.to_string().as_bytes() == value).map_or_else(|| outside(path), Ok)
}

/// Pins or unpins a file or folder in a mount. The download runs in the background.
pub fn set_pinned(path: &Path, pinned: bool) -> Result<()> {
    let state = PathBuf::from(OsString::from_vec(attribute(path, DIRECTORY_ATTRIBUTE)?));
    let path = fs::canonicalize(path).map_err(at(path))?;
    ask::<Status>(&state, &path, |inode| Request::SetPinned { inode, pinned }).map(drop)
}

/// Unpins a file or folder of the mount with this state directory, and removes its downloaded content.
pub fn free_space(state: &Path, path: &Path) -> Result<()> {
    ask::<Status>(state, path, |inode| Request::FreeSpace { inode }).map(drop)
}

/// The entries of a folder, as far as it was listed. The mount then fetches their thumbnails.
pub fn children(state: &Path, folder: &Path) -> Result<Vec<Child>> {
    ask(state, folder, |inode| Request::Children { inode })
}

/// A number that changes when another device changes a folder, or its thumbnails arrive.
pub fn revision(state: &Path, folder: &Path) -> Result<u64> {
    ask(state, folder, |inode| Request::Revision { inode })
}

/// The name of a path's space in calls, and what the server has there. `None` if that is nothing.
pub fn on_server(state: &Path, path: &Path) -> Result<Option<(String, Known)>> {
    ask(state, path, |inode| Request::OnServer { inode })
}

fn ask<T: DeserializeOwned>(state: &Path, path: &Path, request: impl FnOnce(u64) -> Request) -> Result<T> {
    let found = fs::symlink_metadata(path).map_err(at(path))?;
    // An inode of another file system would name another file here.
    let inside = if found.is_symlink() { path.parent().unwrap_or(path) } else { path };
    if attribute(inside, DIRECTORY_ATTRIBUTE)
        .and_then(|own| fs::canonicalize(OsString::from_vec(own)).map_err(at(state)))?
        != fs::canonicalize(state).map_err(at(state))?
    {
        return outside(path);
    }
    match call(state, &request(found.ino())) {
        Err(error) if is_stopped(&error) => plain(
            "the mount did not answer. If hf was upgraded, log in to this computer again, which restarts the mount",
        ),
        response => response.map_err(at(state))?.or_else(|why| plain(format!("{}: {why}", path.display()))),
    }
}

fn is_stopped(error: &io::Error) -> bool {
    use ErrorKind::{BrokenPipe, ConnectionRefused, ConnectionReset, NotFound, UnexpectedEof};
    [NotFound, ConnectionRefused, ConnectionReset, BrokenPipe, UnexpectedEof].contains(&error.kind())
}

fn attribute(path: &Path, name: &str) -> Result<Vec<u8>> {
    let mut value = [0_u8; 4096];
    match rustix::fs::getxattr(path, name, &mut value[..]) {
        Ok(length) => Ok(value[..length].to_vec()),
        Err(Errno::NODATA | Errno::NOTSUP) => outside(path),
        Err(error) => Err(at(path)(error.into())),
    }
}

fn outside<T>(path: &Path) -> Result<T> {
    plain(format!("{} is not in a Holdfast mount: see \"hf mount --help\"", path.display()))
}

/// A socket's address has 108 bytes at most, so it is reached through the open directory.
fn socket_in(directory: &File) -> String {
    format!("/proc/self/fd/{}/{SOCKET}", directory.as_raw_fd())
}

fn call<T: DeserializeOwned>(state: &Path, request: &Request) -> io::Result<Response<T>> {
    let directory = File::open(state)?;
    let mut stream = std::os::unix::net::UnixStream::connect(socket_in(&directory))?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(&serde_json::to_vec(request)?)?;
    stream.shutdown(Shutdown::Write)?;
    Ok(serde_json::from_reader(io::BufReader::new(stream))?)
}

/// The caller must hold the state directory's lock.
pub fn listen(state: &Path) -> Result<UnixListener> {
    let directory = File::open(state).map_err(at(state))?;
    fs::remove_file(state.join(SOCKET)).ok();
    UnixListener::bind(socket_in(&directory)).map_err(at(state.join(SOCKET)))
}

/// Never returns.
pub async fn serve(tree: &Tree, listener: UnixListener) {
    let mut answers = FuturesUnordered::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((stream, _)) => answers.push(tokio::time::timeout(TIMEOUT, answer(tree, stream))),
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a command");
                    tokio::time::sleep(TIMEOUT / 10).await;
                }
            },
            Some(_) = answers.next() => {}
        }
    }
}

async fn answer(tree: &Tree, mut stream: UnixStream) -> io::Result<()> {
    let mut request = Vec::new();
    (&mut stream).take(REQUEST_BYTES_MAX).read_to_end(&mut request).await?;
    let response: Response<Value> =
        carry_out(tree, &serde_json::from_slice(&request)?).map_err(|error| error.to_string());
    stream.write_all(&serde_json::to_vec(&response)?).await
}

fn carry_out(tree: &Tree, request: &Request) -> Result<Value> {
    match *request {
        Request::Status => {}
        Request::UploadNow => tree.uploads.hurry_all(&tree.store)?,
        Request::Hurry => tree.uploads.end_delays(&tree.store)?,
        Request::HandOver => {
            tree.is_handed_over.fetch_or(tree.is_unmounted.load(Ordering::Relaxed), Ordering::Relaxed);
        }
        Request::SetPinned { inode, pinned } => pins::set_pinned(tree, inode, pinned)?,
        Request::FreeSpace { inode } => block(|| pins::free_space(tree, inode))?,
        Request::Children { inode } => return Ok(json!(block(|| browsing::children(tree, inode))?)),
        Request::Revision { inode } => return Ok(json!(tree.store.revision(inode))),
        Request::OnServer { inode } => return Ok(json!(browsing::on_server(tree, inode)?)),
    }
    Ok(json!(tree.status()?))
}
