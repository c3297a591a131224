//! Uploads local changes in the background.
//!
//! `prepare` sends the chunks of files, several at once, so that a large file holds up no other change. `commit` then
//! makes them and all changes of names visible, in one commit for each space at a time.

mod commit;
mod prepare;
mod progress;

pub use progress::Uploads;

use crate::{
    draft::IDLE,
    store::{Entry, PARKED, Store, clock_ms, now_ns},
    tree::{Tree, block},
};
use commit::Committer;
use holdfast_client_engine::{error::Result, ignored::Ignored};
use prepare::Prepared;
use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{task::JoinSet, time::sleep};

/// The server's limit on the changes in one commit.
const BATCH_MAX: usize = 512;

/// Smaller files share an upload.
const SMALL_BYTES_MAX: u64 = 1 << 20;
const GROUP_BYTES_MAX: u64 = 8 << 20;

/// Uploads at once, and how many of them may be of files that take long.
const TASKS_MAX: usize = 4;
const LARGE_TASKS_MAX: usize = 2;
const LARGE_BYTES_MIN: u64 = 32 << 20;

/// The least pause between two rounds, which makes the commits of a busy mount few and large.
const PACE: Duration = Duration::from_millis(50);

/// While this many changes are pending, programs are busy, and the pause is longer.
const BUSY_CHANGES: usize = 32;
const BUSY_PACE: Duration = Duration::from_millis(250);

const RETRY: Duration = Duration::from_secs(1);

/// How long the lock and temporary files of editors rest. Most are gone before that.
const TEMPORARY_DELAY_MS: i64 = 30_000;

/// When no upload has ended for this long, a small recent change gets an upload of its own. It is one of the newest so many.
const STALLED: Duration = Duration::from_secs(1);
const NEWEST_MAX: usize = 256;

/// The bytes of the task, and the result for each of its files. `None` for one to try again soon.
type Finished = (u64, Vec<(i64, Result<Option<Prepared>>)>);

struct Uploader {
    tree: Arc<Tree>,
    tasks: JoinSet<Finished>,
    /// The bytes of each task.
    sizes: Vec<u64>,
    last_end: Instant,
    last_start: Instant,
    preparing: HashSet<i64>,
    prepared: HashMap<i64, Prepared>,
    committer: Committer,
    temporary_names: Ignored,
}

/// Returns only if a task has panicked.
pub async fn run(tree: Arc<Tree>) {
    let mut uploader = Uploader {
        tree: tree.clone(),
        tasks: JoinSet::new(),
        sizes: Vec::new(),
        last_end: Instant::now(),
        last_start: Instant::now(),
        preparing: HashSet::new(),
        prepared: HashMap::new(),
        committer: Committer::default(),
        temporary_names: Ignored::new(Vec::new()),
    };
    loop {
        let round = uploader.round().await;
        tree.uploads.keep_sent(|id| uploader.preparing.contains(id) || uploader.prepared.contains_key(id));
        let freed = block(|| tree.drafts.remove_dropped_layers());
        let result = round.and_then(|has_more| freed.map(|()| has_more));
        let fault = result.as_ref().err().filter(|error| !error.is_broken_link());
        tree.uploads.set_fault(fault.map(|error| format!("cannot upload changes: {error}")));
        let has_room = uploader.has_room();
        let pause = async {
            match &result {
                Ok(true) => {}
                Ok(false) => wait_until_due(&tree, has_room).await,
                Err(error) => {
                    tracing::debug!(%error, "cannot upload changes");
                    sleep(if error.is_broken_link() { RETRY / 5 } else { RETRY }).await;
                }
            }
        };
        let mut finished = tokio::select! {
            () = pause => None,
            // `pause` ignores new content while there is no room.
            () = sleep(BUSY_PACE), if !has_room && result.is_ok() => None,
            Some(finished) = uploader.tasks.join_next() => Some(finished),
        };
        while let Some(task) = finished.take().or_else(|| uploader.tasks.try_join_next()) {
            let Ok(task) = task else { return };
            uploader.finish_task(task).await;
        }
    }
}

async fn wait_until_due(tree: &Tree, has_room: bool) {
    let due = async {
        loop {
            let is_busy = tree
                .store
                .read(|store| store.first_pending(BUSY_CHANGES))
                .is_ok_and(|ids| ids.len() == BUSY_CHANGES);
            sleep(if is_busy { BUSY_PACE } else { PACE }).await;
            if !tree.is_online() {
                // Deleting a draft must free its disk space also while offline.
                tokio::time::timeout(RETRY, tree.online.subscribe().wait_for(|online| *online))
                    .await
                    .map(drop)
                    .ok();
                return;
            }
            if tree.are_uploads_paused() {
                return sleep(RETRY).await;
            }
            let next = tree.store.read(|store| {
                Ok(store.next_due(false)?.min(if has_room { store.next_due(true)? } else { PARKED }))
            });
            let left = next.unwrap_or(0).saturating_sub(clock_ms());
            if left <= 0 || tree.store.has_dropped_layers() {
                return;
            }
            if left > PACE.as_millis() as i64 {
                let left = Duration::from_millis(left.min(3_600_000) as u64) - PACE;
                tokio::time::timeout(left, tree.store.changed.notified()).await.ok();
            }
        }
    };
    tokio::select! {
        () = due => {}
        () = tree.uploads.hurried() => {}
    }
}

impl Uploader {
    fn has_room(&self) -> bool {
        self.tasks.len() < TASKS_MAX && self.prepared.len() + self.preparing.len() < 2 * BATCH_MAX
    }

    /// Starts uploads and makes commits. Returns whether there is more to commit.
    async fn round(&mut self) -> Result<bool> {
        if !self.tree.is_online() || self.tree.are_uploads_paused() {
            return Ok(false);
        }
        // Starting the next uploads whenever one ends would make them many and small.
        if self.prepared.is_empty() || self.last_start.elapsed() >= BUSY_PACE {
            self.last_start = Instant::now();
            self.start_tasks()?;
        }
        let mut spaces: BTreeMap<u64, Vec<i64>> = BTreeMap::new();
        let mut files: Vec<(&i64, &Prepared)> = self.prepared.iter().collect();
        files.sort_unstable_by_key(|(id, _)| **id);
        for (id, prepared) in files {
            spaces.entry(prepared.space).or_default().push(*id);
        }
        for entry in self.tree.store.read(|store| store.due(false, BATCH_MAX))? {
            spaces.entry(entry.space.unwrap_or_default()).or_default().push(entry.id);
        }
        let (mut has_more, mut failure) = (false, None);
        for (space, ids) in spaces {
            match self.committer.commit(&self.tree, space, &ids, &mut self.prepared).await {
                Ok(is_partial) => has_more |= is_partial,
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(has_more), Err)
    }

    fn start_tasks(&mut self) -> Result<()> {
        if !self.has_room() {
            return self.start_express_task();
        }
        let tree = self.tree.clone();
        let mut groups: Vec<(u64, Vec<Entry>)> = Vec::new();
        let mut large_tasks = self.sizes.iter().filter(|bytes| **bytes >= LARGE_BYTES_MIN).count();
        tree.store.write(|store| {
            // The group that still takes small files, in each space.
            let mut open: HashMap<Option<u64>, usize> = HashMap::new();
            for entry in store.due(true, BATCH_MAX)? {
                let is_large = entry.bytes >= LARGE_BYTES_MIN;
                let is_busy = self.preparing.contains(&entry.id) || self.prepared.contains_key(&entry.id);
                if is_busy || is_large && large_tasks >= LARGE_TASKS_MAX {
                    store.set_due(entry.id, clock_ms() + RETRY.as_millis() as i64 / 4)?;
                    continue;
                }
                if let Some(due_ms) = self.delay_of(store, &entry)? {
                    store.set_due(entry.id, due_ms)?;
                    continue;
                }
                // A refused file goes alone, so that it does not take others with it.
                let shares = entry.bytes <= SMALL_BYTES_MAX && !tree.uploads.has_failed(entry.id);
                let fitting =
                    open.get(&entry.space).copied().filter(|at| shares && groups[*at].0 < GROUP_BYTES_MAX);
                if fitting.is_none() && self.tasks.len() + groups.len() == TASKS_MAX {
                    continue;
                }
                let at = fitting.unwrap_or_else(|| {
                    groups.push((0, Vec::new()));
                    groups.len() - 1
                });
                if shares {
                    open.insert(entry.space, at);
                }
                // Any further change schedules it again.
                store.set_due(entry.id, PARKED)?;
                large_tasks += usize::from(is_large);
                groups[at].0 += entry.bytes;
                groups[at].1.push(entry);
            }
            Ok(())
        })?;
        groups.into_iter().for_each(|(bytes, entries)| self.spawn(bytes, entries));
        Ok(())
    }

    /// Lets the newest change pass a backlog on a slow line, if it is much smaller than every running upload.
    fn start_express_task(&mut self) -> Result<()> {
        if self.last_end.elapsed() < STALLED || self.tasks.len() >= 2 * TASKS_MAX {
            return Ok(());
        }
        let most = self.sizes.iter().min().map_or(0, |smallest| smallest / 2);
        let is_free =
            |entry: &Entry| !self.preparing.contains(&entry.id) && !self.prepared.contains_key(&entry.id);
        let found = self.tree.store.write(|store| {
            for entry in store.newest_due(NEWEST_MAX)? {
                if entry.bytes < most && is_free(&entry) && self.delay_of(store, &entry)?.is_none() {
                    return store.set_due(entry.id, PARKED).map(|()| Some(entry));
                }
            }
            Ok(None)
        })?;
        found.into_iter().for_each(|entry| self.spawn(entry.bytes, vec![entry]));
        Ok(())
    }

    fn spawn(&mut self, bytes: u64, entries: Vec<Entry>) {
        if self.sizes.is_empty() {
            self.last_end = Instant::now();
        }
        self.sizes.push(bytes);
        self.preparing.extend(entries.iter().map(|entry| entry.id));
        let tree = self.tree.clone();
        self.tasks.spawn(async move { (bytes, prepare::run(&tree, entries).await) });
    }

    /// The later due time of a file that was refused, is the log of an open database, or has the name of a temporary file.
    fn delay_of(&self, store: &Store, entry: &Entry) -> Result<Option<i64>> {
        if let Some(retry_ms) = self.tree.uploads.retry_time(entry.id) {
            return Ok(Some(retry_ms));
        }
        let changed_ns = entry.posix.ctime_ns.unwrap_or_default();
        // On the server, the log of an open database could end up beside somebody else's version of that database.
        // Once a log is there, it must keep up with the database.
        if let Some(name) = entry.name.strip_suffix(b"-wal")
            && changed_ns > self.tree.uploads.hurried_ns()
            && entry.server.as_ref().is_none_or(|server| server.bytes == 0)
            && store.child(entry.parent, name)?.is_some_and(|database| store.is_being_written(database.id))
        {
            return Ok(Some(clock_ms() + RETRY.as_millis() as i64));
        }
        let age_ms = (now_ns() - changed_ns) / 1_000_000;
        let waits = (0..TEMPORARY_DELAY_MS).contains(&age_ms)
            && changed_ns > self.tree.uploads.hurried_ns()
            // The next version of that other file waits for it.
            && !entry.is_built_on_other()
            && self.temporary_names.has(&store.shown_names(entry.id)?, false);
        Ok(waits.then(|| clock_ms() + TEMPORARY_DELAY_MS - age_ms))
    }

    async fn finish_task(&mut self, (bytes, files): Finished) {
        if self.sizes.len() <= TASKS_MAX {
            self.last_end = Instant::now();
        }
        if let Some(at) = self.sizes.iter().position(|size| *size == bytes) {
            self.sizes.swap_remove(at);
        }
        for (id, result) in files {
            self.preparing.remove(&id);
            match result {
                Ok(Some(prepared)) => drop(self.prepared.insert(id, prepared)),
                Ok(None) => {
                    // If this fails, the file's next save schedules it.
                    self.tree
                        .store
                        .write(|store| store.unpark(id, clock_ms() + IDLE.as_millis() as i64))
                        .ok();
                }
                Err(error) => {
                    while let Err(error) = prepare::handle_failure(&self.tree, id, &error).await {
                        // Without a due time, the file would wait for its next change.
                        self.tree.uploads.set_fault(Some(format!("cannot upload changes: {error}")));
                        sleep(RETRY).await;
                    }
                }
            }
        }
    }
}
