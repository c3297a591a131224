//! The cache over a fake cluster that counts its fetches.

use super::*;
use std::{
    fs,
    sync::atomic::{AtomicUsize, Ordering},
};

const CHUNK: usize = 64 << 10;

fn bytes_of(number: u32) -> Bytes {
    number.to_le_bytes().repeat(CHUNK / 4).into()
}

fn chunk(number: u32) -> ChunkRef {
    ChunkRef { id: ChunkId::of(&bytes_of(number)), plain: CHUNK as u32 }
}

struct Fixture {
    cache: ReadCache,
    fetched: AtomicUsize,
}

impl Fixture {
    fn new(memory_bytes: u64, disk: Option<(PathBuf, u64)>) -> Self {
        let metrics = ReadCacheMetrics::new(&prometheus::Registry::new()).expect("metrics");
        let cache = ReadCache::open(&ReadCacheConfig { memory_bytes, disk }, metrics).expect("it opens");
        Self { cache: cache.expect("it is on"), fetched: AtomicUsize::new(0) }
    }

    /// Reads chunks and checks their bytes.
    async fn read(&self, numbers: &[u32]) {
        let chunks: Vec<ChunkRef> = numbers.iter().copied().map(chunk).collect();
        let fetch = |wanted: Vec<ChunkRef>| -> ReadFuture<'_, _> {
            Box::pin(async move {
                self.fetched.fetch_add(wanted.len(), Ordering::Relaxed);
                tokio::task::yield_now().await;
                let number = |wanted: &ChunkRef| numbers.iter().find(|number| chunk(**number) == *wanted);
                Ok(wanted.iter().filter_map(number).copied().map(bytes_of).collect())
            })
        };
        let read = self.cache.read(&chunks, &fetch).await.expect("the chunks");
        assert!(read.into_iter().eq(numbers.iter().copied().map(bytes_of)));
    }

    /// The number of chunks that were fetched since the last call.
    fn fetches(&self) -> usize {
        self.fetched.swap(0, Ordering::Relaxed)
    }

    async fn until_disk_holds(&self, chunks: usize) {
        let deadline = Instant::now() + Duration::from_secs(60);
        while self.cache.metrics.disk.bytes.get() != (chunks * CHUNK) as i64 {
            assert!(Instant::now() < deadline, "the cache directory never held {chunks} chunks");
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
}

fn files(dir: &std::path::Path) -> Vec<PathBuf> {
    let list =
        |dir: PathBuf| fs::read_dir(dir).expect("a directory").map(|entry| entry.expect("an entry").path());
    list(dir.join("holdfast-read-cache")).flat_map(list).collect()
}

#[tokio::test]
async fn only_missing_chunks_are_fetched() {
    let fixture = Fixture::new(8 << 20, None);
    fixture.read(&[1, 3, 1]).await;
    assert_eq!(fixture.fetches(), 2);
    fixture.read(&[1, 2, 3, 4]).await;
    assert_eq!(fixture.fetches(), 2);
}

#[tokio::test]
async fn concurrent_misses_share_one_fetch() {
    let fixture = Fixture::new(8 << 20, None);
    tokio::join!(fixture.read(&[1, 2]), fixture.read(&[3, 2, 1]), fixture.read(&[3]));
    assert_eq!(fixture.fetches(), 3);
    assert!(fixture.cache.in_flight().is_empty());
}

#[tokio::test]
async fn a_cancelled_or_stalled_read_does_not_block_others() {
    let fixture = Fixture::new(8 << 20, None);
    let mut cancelled = Box::pin(fixture.read(&[1]));
    let mut stalled = Box::pin(fixture.read(&[2]));
    let mut waiting = Box::pin(fixture.read(&[1, 2]));
    assert!(futures::poll!(&mut cancelled).is_pending() && futures::poll!(&mut stalled).is_pending());
    assert!(futures::poll!(&mut waiting).is_pending());
    drop(cancelled);
    waiting.await;
    assert_eq!(fixture.fetches(), 4);
}

#[tokio::test]
async fn a_scan_does_not_evict_hot_chunks_or_exceed_the_budget() {
    let fixture = Fixture::new(4 << 20, None);
    let hot: Vec<u32> = (0..16).collect();
    fixture.read(&hot).await;
    fixture.read(&hot).await;
    for number in 1000..1500 {
        fixture.read(&[number]).await;
    }
    assert!(fixture.cache.memory.weight() <= 4 << 20);
    fixture.fetches();
    fixture.read(&hot).await;
    assert_eq!(fixture.fetches(), 0);
    for _ in 0..5 {
        fixture.read(&[2000]).await;
    }
    assert_eq!(fixture.fetches(), 2, "a full cache admits a chunk at its second miss");
}

#[tokio::test]
async fn a_damaged_entry_in_memory_is_a_miss() {
    let fixture = Fixture::new(8 << 20, None);
    fixture.cache.memory.insert(chunk(1).id, Entry { bytes: bytes_of(2), checksum: checksum(&bytes_of(1)) });
    fixture.read(&[1]).await;
    assert_eq!((fixture.fetches(), fixture.cache.metrics.memory.damaged.get()), (1, 1));
}

#[tokio::test]
async fn the_directory_survives_a_restart_and_damaged_files_are_misses() {
    let dir = tempfile::tempdir().expect("a directory");
    let open = || Fixture::new(0, Some((dir.path().to_owned(), 8 << 20)));
    let first = open();
    first.read(&[1, 2, 3, 4]).await;
    first.until_disk_holds(4).await;
    drop(first);

    let second = open();
    second.until_disk_holds(4).await;
    let stored = files(dir.path());
    fs::write(&stored[0], bytes_of(9)).expect("wrong bytes");
    fs::write(&stored[1], b"torn").expect("a short file");
    fs::remove_file(&stored[2]).expect("a missing file");
    second.read(&[1, 2, 3, 4]).await;
    assert_eq!((second.fetches(), second.cache.metrics.disk.damaged.get()), (3, 2));
}

#[tokio::test]
async fn a_smaller_size_evicts_only_the_caches_own_files() {
    let dir = tempfile::tempdir().expect("a directory");
    fs::write(dir.path().join("notes.txt"), "mine").expect("a file");
    let large = Fixture::new(0, Some((dir.path().to_owned(), 8 << 20)));
    large.read(&(0..20).collect::<Vec<_>>()).await;
    large.until_disk_holds(20).await;
    drop(large);

    let _small = Fixture::new(0, Some((dir.path().to_owned(), 8 * CHUNK as u64)));
    let deadline = Instant::now() + Duration::from_secs(60);
    while files(dir.path()).len() > 8 {
        assert!(Instant::now() < deadline, "the directory stays too large");
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert!(dir.path().join("notes.txt").exists());
}

#[tokio::test]
async fn a_directory_that_hangs_is_skipped() {
    let dir = tempfile::tempdir().expect("a directory");
    let fixture = Fixture::new(0, Some((dir.path().to_owned(), 8 << 20)));
    fixture.read(&[1, 2]).await;
    fixture.until_disk_holds(2).await;
    // Opening a FIFO blocks until it has a writer.
    let name = hex::encode(chunk(1).id.as_bytes());
    let fifo = files(dir.path()).into_iter().find(|path| path.ends_with(&name)).expect("its file");
    fs::remove_file(&fifo).expect("it is removed");
    assert!(std::process::Command::new("mkfifo").arg(&fifo).status().expect("mkfifo runs").success());
    fixture.fetches();
    fixture.read(&[1]).await;
    fixture.read(&[2]).await;
    drop(fs::File::create(&fifo).expect("the blocked read ends"));
    assert_eq!(fixture.fetches(), 2);
}
