//! Keeps the current version of every pinned file in the cache, and releases all other versions.

use crate::{
    cache::lock,
    content::FileVersion,
    store::{Entry, Kind, Store},
    tree::{Tree, block},
};
use futures::{StreamExt, stream};
use holdfast_client_engine::error::{Error, Result, plain};
use std::{
    collections::HashSet,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
    time::{Duration, Instant},
};
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};

/// Files that are downloaded at once. More would crowd out reads.
const DOWNLOADS: usize = 4;

/// Downloads that one scan queues, which bounds its memory. Another scan follows them.
const QUEUE_MAX: usize = 50_000;

const RETRY: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct PinState {
    changed: Notify,
    /// Interrupts the downloads when the user pins or unpins something.
    requested: Notify,
    requests: AtomicU64,
    /// The number of requests that the last complete scan covered.
    scanned: AtomicU64,
    missing: AtomicU64,
    problem: Mutex<Option<String>>,
}

impl PinState {
    pub fn wake(&self) {
        self.changed.notify_one();
    }

    /// The files and folders that still have to be fetched. It is not 0 before a new pin has been scanned.
    pub fn pending(&self) -> u64 {
        let is_unscanned = self.scanned.load(SeqCst) != self.requests.load(SeqCst);
        self.missing.load(SeqCst).max(u64::from(is_unscanned))
    }

    pub fn problem(&self) -> Option<String> {
        lock(&self.problem).clone()
    }
}

pub fn set_pinned(tree: &Tree, inode: u64, pinned: bool) -> Result<()> {
    tree.store.write(|store| {
        let Some(entry) = store.by_inode(inode)? else {
            return plain("the file has just changed on the server: try again");
        };
        if !pinned && store.is_pinned(entry.parent)? {
            return plain("it is in a pinned folder: unpin that folder instead");
        }
        store.set_pinned(entry.id, pinned)
    })?;
    block(|| tree.store.sync())?;
    tree.pins.requests.fetch_add(1, SeqCst);
    tree.pins.requested.notify_one();
    Ok(())
}

/// Never returns.
pub async fn run(tree: &Arc<Tree>) {
    loop {
        let work = async {
            let result = reconcile(tree).await;
            let problem = result.as_ref().err().filter(|error| !error.is_broken_link());
            *lock(&tree.pins.problem) = problem.map(|error| format!("cannot download pinned files: {error}"));
            match result {
                Ok(_) if tree.pins.missing.load(SeqCst) > 0 => {}
                Ok(scan_time) => {
                    // A busy space must not keep a core scanning a large pinned folder.
                    sleep(scan_time * 4 + Duration::from_millis(50)).await;
                    tree.pins.changed.notified().await;
                }
                Err(_) => {
                    sleep(RETRY / 10).await;
                    timeout(RETRY, tree.pins.changed.notified()).await.ok();
                }
            }
        };
        tokio::select! {
            () = work => {}
            () = tree.pins.requested.notified() => {}
        }
    }
}

#[derive(Default)]
struct Scan {
    /// Versions that the cache has pinned and that the scan has not met yet.
    unwanted: HashSet<FileVersion>,
    queue: Vec<(i64, FileVersion)>,
    missing: u64,
    /// The time spent waiting for listings.
    listing_time: Duration,
    failure: Option<Error>,
}

/// Returns how long the scan of the store took.
async fn reconcile(tree: &Arc<Tree>) -> Result<Duration> {
    let (started, requests) = (Instant::now(), tree.pins.requests.load(SeqCst));
    let mut scan = Scan { unwanted: tree.contents.pinned()?.into_iter().collect(), ..Scan::default() };
    for pin in tree.store.read(Store::pins)? {
        let above = tree.store.read(|store| store.ancestry(pin.parent))?;
        if above.iter().any(|folder| folder.pinned) {
            continue;
        }
        // The way to a pin must work offline too.
        for folder in above.iter().rev() {
            scan.list(tree, folder).await;
        }
        if let Some(pin) = tree.store.read(|store| store.entry(pin.id))? {
            scan.walk(tree, pin).await?;
        }
    }
    let Scan { unwanted, queue, missing, listing_time, mut failure } = scan;
    if !unwanted.is_empty() {
        block(|| unwanted.into_iter().try_for_each(|file| tree.contents.unpin(file)))?;
    }
    tree.pins.missing.store(missing, SeqCst);
    tree.pins.scanned.store(requests, SeqCst);
    let scan_time = started.elapsed().saturating_sub(listing_time);

    let mut downloads =
        stream::iter(queue).map(|(id, file)| download(tree.clone(), id, file)).buffer_unordered(DOWNLOADS);
    while let Some(result) = downloads.next().await {
        match result {
            Ok(()) => {
                tree.pins.missing.fetch_sub(1, SeqCst);
            }
            Err(error) => failure = Some(error),
        }
    }
    failure.map_or(Ok(scan_time), Err)
}

async fn download(tree: Arc<Tree>, id: i64, file: FileVersion) -> Result<()> {
    // The file may have been replaced or deleted while it was queued.
    if tree.store.read(|store| store.entry(id))?.and_then(|entry| entry.file()) != Some(file) {
        return Ok(());
    }
    tree.contents.pin(file, tree.locator(id, file)).await
}

impl Scan {
    async fn walk(&mut self, tree: &Tree, top: Entry) -> Result<()> {
        self.visit(tree, &top).await;
        // Each item is a folder and the last child that was read from it.
        let mut stack = vec![(top.id, 0)];
        while let Some((folder, after)) = stack.pop() {
            let children = tree.store.read(|store| store.children(folder, after))?;
            stack.extend(children.last().map(|last| (folder, last.id)));
            for child in &children {
                self.visit(tree, child).await;
                if child.kind == Kind::Folder {
                    stack.push((child.id, 0));
                }
            }
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    async fn visit(&mut self, tree: &Tree, entry: &Entry) {
        if entry.kind == Kind::Folder {
            return self.list(tree, entry).await;
        }
        let Some(file) = entry.file() else { return };
        if !(self.unwanted.remove(&file) && tree.contents.is_cached(file)) {
            self.missing += 1;
            if self.queue.len() < QUEUE_MAX {
                self.queue.push((entry.id, file));
            }
        }
    }

    async fn list(&mut self, tree: &Tree, folder: &Entry) {
        let started = Instant::now();
        if let Err(error) = tree.ensure_listed(folder).await {
            self.missing += 1;
            self.failure = Some(error);
        }
        self.listing_time += started.elapsed();
    }
}
