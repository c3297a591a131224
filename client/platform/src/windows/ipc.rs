//! The connection between commands and the daemon: a named pipe.
//!
//! Its name is random and kept in the state directory, so that no other user can create it first. Only its creator and
//! administrators can write to it, and remote clients are refused.

use std::{
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{
    net::windows::named_pipe::{ClientOptions, NamedPipeClient, NamedPipeServer, ServerOptions},
    time::{Instant, sleep},
};
use windows_sys::Win32::Foundation::ERROR_PIPE_BUSY;

const NAME_FILE: &str = "daemon.pipe";

/// How long a client waits while the daemon serves others.
const BUSY_TIMEOUT: Duration = Duration::from_secs(30);

/// The daemon's end of a connection.
pub type Stream = NamedPipeServer;

pub struct Listener {
    name: String,
    name_file: PathBuf,
    /// The instance to which the next client connects.
    next: NamedPipeServer,
}

impl Listener {
    /// The caller must hold the daemon's lock.
    ///
    /// # Errors
    /// If the pipe cannot be created.
    pub fn bind(directory: &Path) -> io::Result<Self> {
        let name = format!(r"\\.\pipe\holdfast-{}", hex::encode(rand::random::<[u8; 16]>()));
        let next = ServerOptions::new().first_pipe_instance(true).create(&name)?;
        let name_file = directory.join(NAME_FILE);
        fs::write(&name_file, &name)?;
        Ok(Self { name, name_file, next })
    }

    /// # Errors
    /// If a connection fails.
    pub async fn accept(&mut self) -> io::Result<Stream> {
        let connected = self.next.connect().await;
        let stream = std::mem::replace(&mut self.next, ServerOptions::new().create(&self.name)?);
        connected.map(|()| stream)
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        let _gone = fs::remove_file(&self.name_file);
    }
}

/// # Errors
/// If no daemon listens.
pub async fn connect(directory: &Path) -> io::Result<NamedPipeClient> {
    let (name, deadline) = (fs::read_to_string(directory.join(NAME_FILE))?, Instant::now() + BUSY_TIMEOUT);
    loop {
        match ClientOptions::new().open(&name) {
            Err(error)
                if error.raw_os_error() == Some(ERROR_PIPE_BUSY.cast_signed())
                    && Instant::now() < deadline =>
            {
                sleep(Duration::from_millis(10)).await;
            }
            opened => return opened,
        }
    }
}
