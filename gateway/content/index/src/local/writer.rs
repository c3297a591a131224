//! The thread that changes the index. It runs at the lowest priority, and ends when it is idle.

use super::merge_policy::TieredMerges;
use super::open_index::OpenIndex;
use super::{Shared, lock};
use crate::{Change, IndexError, Result};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SendError};
use std::time::Duration;
use tantivy::IndexWriter;
use tantivy::indexer::{IndexWriterOptions, NoMergePolicy};

/// The writer's threads and memory are released after this long without work. Starting them takes milliseconds.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// The memory for new documents. A larger commit is written as several segments.
const MEMORY_BYTES: usize = 24 << 20;

/// The lowest CPU priority.
const NICE: i32 = 19;

pub type Job = Box<dyn FnOnce(&mut Writer) + Send>;

/// Queues the job, and starts the thread if it is not running.
pub fn submit(shared: &Arc<Shared>, mut job: Job) -> Result<()> {
    let mut jobs = lock(&shared.jobs);
    if let Some(sender) = &*jobs {
        match sender.send(job) {
            Ok(()) => return Ok(()),
            Err(SendError(returned)) => job = returned,
        }
    }
    let (sender, receiver) = mpsc::channel();
    let writer = Writer { shared: shared.clone(), active: None };
    std::thread::Builder::new()
        .name("search-writer".to_owned())
        .spawn(move || writer.serve(job, &receiver))
        .map_err(|error| IndexError::Unavailable(format!("cannot start a thread: {error}")))?;
    *jobs = Some(sender);
    Ok(())
}

pub struct Writer {
    shared: Arc<Shared>,
    active: Option<(Arc<OpenIndex>, IndexWriter)>,
}

impl Writer {
    fn serve(mut self, first: Job, jobs: &Receiver<Job>) {
        // On Linux this changes only the calling thread, and tantivy's threads inherit it.
        let _keeps_its_priority = rustix::process::setpriority_process(None, NICE);
        first(&mut self);
        loop {
            match jobs.recv_timeout(IDLE_TIMEOUT) {
                Ok(job) => job(&mut self),
                Err(RecvTimeoutError::Disconnected) => return,
                // Waiting for a merge would hold up the next commit.
                Err(RecvTimeoutError::Timeout)
                    if self.active.as_ref().is_some_and(|(index, _)| index.directory.is_writing()) => {}
                Err(RecvTimeoutError::Timeout) => {
                    let _next_call_reports_it = self.release();
                    let mut sender = lock(&self.shared.jobs);
                    let Ok(job) = jobs.try_recv() else {
                        *sender = None;
                        return;
                    };
                    drop(sender);
                    job(&mut self);
                }
            }
        }
    }

    /// Runs `work`. After an outage, the next call opens the index again at its last commit.
    fn change<T>(&self, index: &OpenIndex, work: impl FnOnce() -> tantivy::Result<T>) -> Result<T> {
        index.run(work).inspect_err(|error| match error {
            IndexError::Damaged(_) => index.directory.close(),
            IndexError::Unavailable(_) => self.shared.close(),
        })
    }

    /// Waits for the merges, and lets go of the files that they replaced.
    fn release(&mut self) -> Result<()> {
        let Some((index, writer)) = self.active.take() else { return Ok(()) };
        self.change(&index, || {
            writer.wait_merging_threads()?;
            index.reader.reload()
        })
    }

    pub fn commit(&mut self, changes: impl Iterator<Item = Change>) -> Result<()> {
        let (index, writer) = match self.active.take() {
            Some((index, writer)) => (index, Some(writer)),
            None => (self.shared.index()?, None),
        };
        let writer = self.change(&index, || {
            let mut writer = writer.map_or_else(|| start(&index), Ok)?;
            let commit = || {
                for change in changes {
                    index.fields.apply(&writer, change)?;
                }
                writer.commit()
            };
            if let Err(error) = commit() {
                // Gives the space of the unfinished segment back.
                let _keeps_the_files = writer.garbage_collect_files().wait();
                return Err(error);
            }
            index.reader.reload()?;
            Ok(writer)
        })?;
        self.active = Some((index, writer));
        Ok(())
    }

    pub fn reset(&mut self) -> Result<()> {
        self.active = None;
        self.shared.reset()
    }

    pub fn compact(&mut self) -> Result<()> {
        self.release()?;
        let index = self.shared.index()?;
        self.change(&index, || {
            let mut writer = start(&index)?;
            writer.set_merge_policy(Box::new(NoMergePolicy));
            let segments = index.index.searchable_segment_metas()?.into_iter();
            let ids: Vec<_> =
                segments.filter(|segment| segment.has_deletes()).map(|segment| segment.id()).collect();
            // One at a time, so that little extra disk space is needed.
            let merged = ids.into_iter().try_for_each(|id| {
                writer.merge(&[id]).wait()?;
                index.reader.reload()
            });
            writer.garbage_collect_files().wait()?;
            merged
        })
    }

    pub fn verify(&mut self) -> Result<()> {
        self.release()?;
        let index = self.shared.index()?;
        index.run(|| {
            index.reader.reload()?;
            Ok(index.directory.verify()?)
        })
    }
}

fn start(index: &OpenIndex) -> tantivy::Result<IndexWriter> {
    let options = IndexWriterOptions::builder()
        .memory_budget_per_thread(MEMORY_BYTES)
        .num_worker_threads(1)
        .num_merge_threads(1)
        .build();
    let writer: IndexWriter = index.index.writer_with_options(options)?;
    writer.set_merge_policy(Box::new(TieredMerges(index.directory.clone())));
    // A new writer gives its first operation the number of the last commit, so a merge would treat it as committed.
    writer.run([])?;
    // Removes the files of commits and merges that were interrupted.
    writer.garbage_collect_files().wait()?;
    Ok(writer)
}
