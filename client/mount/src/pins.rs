//! Keeps the current version of every pinned file in the cache, and releases all other versions.
//! A pinned file shows a new version only once that is downloaded.

use crate::{
    browsing,
    cache::lock,
    content::FileVersion,
    pause, restore,
    store::{Entry, Kind, Store},
    tree::{Tree, block},
};
use futures::{StreamExt, stream};
use holdfast_client_engine::error::{Error, Result, plain};
use std::{
    collections::{HashSet, VecDeque},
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

/// A long queue is scanned again after about this time, so that new versions do not wait for its end.
const RESCAN: Duration = Duration::from_secs(30);

/// How often a long queue is passed by a new version, and among how many outdated files that is looked for.
const EXPRESS_POLL: Duration = Duration::from_secs(1);
const EXPRESS_CANDIDATES: usize = 64;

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

/// Unpins a file or folder, and removes its downloaded content. Files with unsent changes keep theirs. Blocks.
pub fn free_space(tree: &Tree, inode: u64) -> Result<()> {
    if restore::has_lost_files(&tree.drafts)? {
        return plain("the server was restored, and this computer may have the only copy: see \"hf status\"");
    }
    set_pinned(tree, inode, false)?;
    let (mut open, mut files) = (vec![browsing::entry(tree, inode)?], Vec::new());
    while let Some(entry) = open.pop() {
        files.extend(entry.file().filter(|_| entry.changes == 0));
        if entry.kind == Kind::Folder {
            browsing::each_child(tree, entry.id, |child| {
                open.push(child);
                Ok(())
            })?;
        }
    }
    // All pins go first, because files can share chunks.
    let pinned: HashSet<FileVersion> = tree.contents.pinned()?.into_iter().collect();
    files.iter().filter(|file| pinned.contains(file)).try_for_each(|file| release(tree, *file))?;
    files.into_iter().for_each(|file| tree.contents.evict(file));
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
    queue: VecDeque<(i64, FileVersion)>,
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
        block(|| unwanted.into_iter().try_for_each(|file| release(tree, file)))?;
    }
    tree.pins.missing.store(missing, SeqCst);
    tree.pins.scanned.store(requests, SeqCst);
    let scan_time = started.elapsed().saturating_sub(listing_time);

    let deadline = Instant::now() + RESCAN.max(scan_time * 10);
    let queued: HashSet<FileVersion> = queue.iter().map(|(_, file)| *file).collect();
    let queue = queue.into_iter().take_while(move |_| Instant::now() < deadline);
    let mut downloads =
        stream::iter(queue).map(|(id, file)| download(tree.clone(), id, file)).buffer_unordered(DOWNLOADS);
    let mut express = std::pin::pin!(download_new_versions(tree, queued));
    loop {
        let result = tokio::select! {
            result = downloads.next() => result,
            error = &mut express => return Err(error),
        };
        match result {
            Some(Ok(())) => drop(tree.pins.missing.fetch_sub(1, SeqCst)),
            Some(Err(error)) => failure = Some(error),
            None => return failure.map_or(Ok(scan_time), Err),
        }
    }
}

/// Lets the versions that appear during a long queue pass it, smallest first. Returns only if the store fails.
async fn download_new_versions(tree: &Arc<Tree>, mut known: HashSet<FileVersion>) -> Error {
    loop {
        sleep(EXPRESS_POLL).await;
        let next = tree.store.read(|store| {
            for entry in store.outdated(EXPRESS_CANDIDATES)? {
                if let Some(file) = entry.next_file().filter(|file| !known.contains(file))
                    && store.is_pinned(entry.id)?
                {
                    return Ok(Some((entry.id, file)));
                }
            }
            Ok(None)
        });
        match next {
            Ok(Some((id, file))) => {
                known.insert(file);
                let _the_next_scan_retries = download(tree.clone(), id, file).await;
            }
            Ok(None) => {}
            Err(error) => return error,
        }
    }
}

async fn download(tree: Arc<Tree>, id: i64, file: FileVersion) -> Result<()> {
    loop {
        pause::until(|| !tree.pause.is_set()).await;
        tokio::select! {
            result = pin(&tree, id, file) => return result,
            () = pause::until(|| tree.pause.is_set()) => {}
        }
    }
}

async fn pin(tree: &Tree, id: i64, file: FileVersion) -> Result<()> {
    // The file may have been replaced or deleted while it was queued.
    let entry = tree.store.read(|store| store.entry(id))?;
    let entry = entry.filter(|entry| entry.next_file().or(entry.file()) == Some(file));
    let Some(shown) = entry.and_then(|entry| entry.file()) else { return Ok(()) };
    tree.contents.note_version(shown);
    match tree.contents.pin(file, tree.locator(id, file)).await {
        result if shown == file => result,
        Ok(()) => follow_server(tree, file),
        // The cache has room for only one of the two versions.
        Err(Error::Plain(_)) if file.bytes.saturating_sub(shown.bytes) < tree.cache.unpinned_capacity() => {
            block(|| release(tree, shown))?;
            tree.contents.pin(file, tree.locator(id, file)).await
        }
        Err(error) => Err(error),
    }
}

fn release(tree: &Tree, file: FileVersion) -> Result<()> {
    tree.contents.unpin(file)?;
    follow_server(tree, file)
}

/// Shows the file's newest version, unless something still holds it back.
fn follow_server(tree: &Tree, file: FileVersion) -> Result<()> {
    tree.store.write(|store| {
        let held = store.by_node(file.space_id, file.node)?.filter(|entry| entry.next_file().is_some());
        if let Some(entry) = held
            && store.follow_server(&entry)?.source != entry.source
        {
            tree.pins.wake();
        }
        Ok(())
    })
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
        let is_pinned = self.unwanted.remove(&file);
        match entry.next_file() {
            Some(next) => {
                self.unwanted.remove(&next);
                self.queue.push_front((entry.id, next));
            }
            None if is_pinned && tree.contents.is_cached(file) => return,
            None => self.queue.push_back((entry.id, file)),
        }
        self.missing += 1;
        self.queue.truncate(QUEUE_MAX);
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
