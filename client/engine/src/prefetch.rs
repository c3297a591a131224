//! Downloads the start of a large new file while another device is still uploading it.
//!
//! The bytes are cut and hashed as they arrive. The normal download continues behind them only if the committed version begins
//! with the same chunks. Any failure here only costs time.

use crate::{
    chunks,
    disk::{Disk, INCOMING, PrefetchFile, Room},
    download::write,
    error::{Result, at},
    names::Rules,
    server::Server,
    state::names_in,
    system::{File, yield_now},
};
use holdfast_client_sync::Content;
use holdfast_core::{chunker::ChunkerProfile, ids::ChunkId};
pub use holdfast_proto::sync::IncomingFile;
use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// Files of one folder that are prefetched at once.
const FILES_MAX: usize = 8;

/// A file that has not grown for this long is deleted. Its upload was probably abandoned.
const IDLE_NS_MAX: u64 = 3600 * 1_000_000_000;

/// The start of one incoming file.
struct Start {
    path: Vec<u8>,
    /// The size of the whole file.
    bytes: u64,
    out: PrefetchFile,
    written: Vec<(ChunkId, u32)>,
    /// Received bytes that are no whole chunk yet.
    rest: Vec<u8>,
    grown_ns: i64,
}

impl Start {
    fn received(&self) -> u64 {
        chunks::size(&self.written) + self.rest.len() as u64
    }

    fn append(&mut self, data: &[u8]) -> io::Result<()> {
        self.rest.extend_from_slice(data);
        // Cutting several chunks at once keeps the moved remainder small by comparison.
        if self.rest.len() < ChunkerProfile::V1.max() {
            return Ok(());
        }
        let mut done = 0;
        for chunk in chunks::split(&self.rest, false) {
            write(&*self.out.file, chunk)?;
            self.written.push((ChunkId::of(chunk), chunk.len() as u32));
            done += chunk.len();
        }
        self.rest.drain(..done);
        Ok(())
    }
}

#[derive(Default)]
struct State {
    by_content: BTreeMap<Vec<u8>, Start>,
    /// The paths of the folders that are not kept on this device.
    unselected: Vec<Vec<u8>>,
}

fn is_inside(path: &[u8], folders: &[Vec<u8>]) -> bool {
    folders
        .iter()
        .any(|folder| path.strip_prefix(folder.as_slice()).is_some_and(|rest| rest.starts_with(b"/")))
}

/// The prefetched files of one synced folder. They are deleted when this is dropped.
pub struct Prefetch {
    api: Arc<dyn Server>,
    disk: Arc<Disk>,
    state: Mutex<State>,
}

impl Prefetch {
    pub(crate) fn new(api: Arc<dyn Server>, disk: Arc<Disk>) -> Self {
        if let Err(error) = disk.remove_temporaries(INCOMING, b"") {
            tracing::debug!(%error, "cannot delete files that an earlier process prefetched");
        }
        Self { api, disk, state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Deletes the files that are idle, or inside the `unselected` folders, and fetches no more of the latter.
    pub(crate) fn tidy(&self, unselected: Vec<Vec<u8>>) {
        let mut state = self.state();
        state.by_content.retain(|_, start| {
            self.disk.now_ns().abs_diff(start.grown_ns) < IDLE_NS_MAX && !is_inside(&start.path, &unselected)
        });
        state.unselected = unselected;
    }

    /// [`Disk::reserve`] for a committed file. If room is short, the prefetched files are deleted first.
    pub(crate) fn make_room(&self, bytes: u64) -> io::Result<Room<'_>> {
        self.disk.reserve(bytes).or_else(|_| {
            self.state().by_content.clear();
            self.disk.reserve(bytes)
        })
    }

    /// Downloads what is staged of `file` and not here yet. Calls must not overlap.
    ///
    /// # Errors
    /// The network's, the server's and the disk's.
    pub async fn fetch(&self, space: &str, file: &IncomingFile) -> Result<()> {
        let received = self.begin(file).map_err(at(self.disk.path()))?;
        let Some(received) = received.filter(|received| *received < file.staged_bytes) else { return Ok(()) };
        let mut left = file.staged_bytes - received;
        let Some(mut receiving) = self.api.fetch_incoming(space, file, received) else { return Ok(()) };
        while let Some(data) = receiving.next().await? {
            let bytes = data.len() as u64;
            if bytes > left || !self.append(file, &data).map_err(at(self.disk.path()))? {
                break;
            }
            left -= bytes;
            yield_now().await;
        }
        Ok(())
    }

    /// How many bytes of `file` are here, or `None` if it is not to be prefetched.
    fn begin(&self, file: &IncomingFile) -> io::Result<Option<u64>> {
        let State { by_content, unselected } = &mut *self.state();
        if let Some(start) = by_content.get(&file.content) {
            return Ok(Some(start.received()));
        }
        // The file changed, and its upload began again.
        by_content.retain(|_, start| start.path != file.path);
        let names = names_in(&file.path);
        let all_bytes = by_content.values().fold(file.bytes, |sum, start| sum.saturating_add(start.bytes));
        let is_wanted = by_content.len() < FILES_MAX
            && !is_inside(&file.path, unselected)
            && names.iter().all(|name| Rules::HERE.refuse(name).is_none())
            && self.disk.stat(&names)?.is_none()
            && self.disk.reserve(all_bytes.saturating_mul(2)).is_ok();
        if !is_wanted {
            return Ok(None);
        }
        let start = Start {
            path: file.path.clone(),
            bytes: file.bytes,
            out: PrefetchFile::create(&self.disk)?,
            written: Vec::new(),
            rest: Vec::new(),
            grown_ns: self.disk.now_ns(),
        };
        by_content.insert(file.content.clone(), start);
        Ok(Some(0))
    }

    /// Returns whether the file is still wanted. A failed write deletes it.
    fn append(&self, file: &IncomingFile, data: &[u8]) -> io::Result<bool> {
        let mut state = self.state();
        let Some((content, mut start)) = state.by_content.remove_entry(&file.content) else {
            return Ok(false);
        };
        let _room = self.disk.reserve(data.len() as u64)?;
        start.append(data)?;
        start.grown_ns = self.disk.now_ns();
        state.by_content.insert(content, start);
        Ok(true)
    }

    /// Hands over the start of a committed version as the temporary file `name`, with its numbers of chunks and bytes.
    pub(crate) fn take(
        &self,
        content: Content,
        chunks: &[(ChunkId, u32)],
        name: &[u8],
    ) -> Option<(Box<dyn File>, usize, u64)> {
        let Start { out, written, .. } = self.state().by_content.remove(content.0.as_slice())?;
        let bytes = chunks::size(&written);
        if !chunks.starts_with(&written) || out.file.stat().ok()?.size != bytes {
            return None;
        }
        Some((out.keep_as(name).ok()?, written.len(), bytes))
    }
}
