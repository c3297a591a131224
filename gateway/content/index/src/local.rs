//! The engine inside the server: tantivy in a directory.

mod blocks;
mod cancel;
mod directory;
mod merge_policy;
mod open_index;
mod part_query;
mod schema;
mod writer;

use crate::{Change, Engine, Hit, IndexError, Order, Query, Result};
use async_trait::async_trait;
use directory::IndexDirectory;
use open_index::OpenIndex;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use tokio::sync::oneshot;
use writer::{Job, Writer};

/// An index on this host's disk. Only one engine at a time may use a directory.
pub struct LocalEngine {
    shared: Arc<Shared>,
}

struct Shared {
    directory: PathBuf,
    index: Mutex<Option<Arc<OpenIndex>>>,
    /// The queue of the writer thread, while it runs.
    jobs: Mutex<Option<mpsc::Sender<Job>>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Shared {
    /// The index, opened on first use.
    fn index(&self) -> Result<Arc<OpenIndex>> {
        let mut slot = lock(&self.index);
        if let Some(index) = &*slot {
            return Ok(index.clone());
        }
        let index = OpenIndex::open(&IndexDirectory::new(self.directory.clone()))?;
        Ok(slot.insert(Arc::new(index)).clone())
    }

    fn close(&self) {
        if let Some(index) = lock(&self.index).take() {
            index.directory.close();
        }
    }

    fn reset(&self) -> Result<()> {
        let mut slot = lock(&self.index);
        if let Some(index) = slot.take() {
            index.directory.close();
        }
        *slot = Some(Arc::new(OpenIndex::create(&IndexDirectory::new(self.directory.clone()))?));
        Ok(())
    }
}

/// Removes an index that no engine uses, and then its directory. Other files are left alone.
///
/// # Errors
/// If the directory is missing, cannot be changed, or holds other files.
pub fn remove_local_index(directory: &Path) -> std::io::Result<()> {
    IndexDirectory::new(directory.to_owned()).remove_files()?;
    std::fs::remove_dir(directory)
}

fn interrupted() -> IndexError {
    IndexError::Unavailable("its thread has stopped".to_owned())
}

impl LocalEngine {
    /// Does no I/O. [`Engine::reset`] creates the directory.
    pub fn new(directory: PathBuf) -> Self {
        Self { shared: Arc::new(Shared { directory, index: Mutex::default(), jobs: Mutex::default() }) }
    }

    async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce(&OpenIndex) -> tantivy::Result<T> + Send + 'static,
    ) -> Result<T> {
        // Dropping this future drops `waiting`, which ends the work.
        let (shared, waiting) = (self.shared.clone(), Arc::new(()));
        let caller = Arc::downgrade(&waiting);
        let task = tokio::task::spawn_blocking(move || {
            let index = shared.index()?;
            index.run(|| cancel::run(caller, || work(&index)).transpose())?.ok_or_else(interrupted)
        });
        task.await.map_err(|_| interrupted())?
    }

    async fn write(&self, work: impl FnOnce(&mut Writer) -> Result<()> + Send + 'static) -> Result<()> {
        let (sender, receiver) = oneshot::channel();
        writer::submit(&self.shared, Box::new(move |writer| drop(sender.send(work(writer)))))?;
        receiver.await.map_err(|_| interrupted())?
    }
}

impl Drop for LocalEngine {
    fn drop(&mut self) {
        *lock(&self.shared.jobs) = None;
        self.shared.close();
    }
}

#[async_trait]
impl Engine for LocalEngine {
    async fn commit(&self, changes: Vec<Change>, last: Vec<Change>) -> Result<()> {
        self.write(move |writer| writer.commit(changes.into_iter().chain(last))).await
    }

    async fn reset(&self) -> Result<()> {
        self.write(Writer::reset).await
    }

    async fn compact(&self) -> Result<()> {
        self.write(Writer::compact).await
    }

    async fn verify(&self) -> Result<()> {
        self.write(Writer::verify).await
    }

    async fn search(&self, query: &Query, order: Order, skip: usize, limit: usize) -> Result<Vec<Hit>> {
        let query = query.clone();
        self.read(move |index| index.search(&query, order, skip, limit)).await
    }

    async fn count(&self, query: &Query) -> Result<u64> {
        let query = query.clone();
        self.read(move |index| index.count(&query)).await
    }

    async fn records(&self, ids: &[String]) -> Result<Vec<Option<String>>> {
        let ids = ids.to_vec();
        self.read(move |index| index.records(&ids)).await
    }

    async fn texts(&self, ids: &[String]) -> Result<Vec<Option<(String, String)>>> {
        let ids = ids.to_vec();
        self.read(move |index| index.texts(&ids)).await
    }

    async fn bytes(&self) -> Result<u64> {
        self.read(|index| Ok(index.directory.segment_bytes()?.values().sum())).await
    }
}
