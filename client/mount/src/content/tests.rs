//! The content reader and the cache, against a server in memory.

use super::{Contents, FileVersion, Locate, OpenContent};
use crate::{cache::ChunkCache, errors::errno};
use async_trait::async_trait;
use bytes::Bytes;
use holdfast_client_engine::{
    chunks::{self, ZEROS},
    error::{Result, plain},
    server::{Life, Listed, Receiving, Sending, Server},
};
use holdfast_client_link::failure;
use holdfast_core::ids::ChunkId;
use holdfast_proto::{
    LinkError,
    sync::{self, FilePart, Range, VersionOf, failure::Code},
};
use rand::{Rng, RngExt, SeedableRng, rngs::StdRng};
use std::{
    collections::VecDeque,
    fs,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};
use tempfile::TempDir;
use tokio::sync::{Notify, watch};

const KIB: usize = 1 << 10;
const MIB: u64 = 1 << 20;

enum Fault {
    Refuse(Code),
    Corrupt,
    Truncate,
    Hang,
}

#[derive(Default)]
struct MemoryServer {
    /// The chunks of each node.
    files: Mutex<Vec<Vec<(ChunkId, Bytes)>>>,
    /// One for each of the next fetches.
    faults: Mutex<VecDeque<Fault>>,
    /// The size of each fetch.
    fetches: Mutex<Vec<usize>>,
    hanging: Notify,
}

impl MemoryServer {
    fn bytes(&self, node: u64, range: &Range) -> Vec<u8> {
        let (mut offset, mut bytes) = (0, Vec::new());
        for (_, data) in &self.files.lock().unwrap()[node as usize] {
            let within = |at: u64| at.saturating_sub(offset).min(data.len() as u64) as usize;
            bytes.extend_from_slice(&data[within(range.start)..within(range.end)]);
            offset += data.len() as u64;
        }
        bytes
    }
}

struct Pieces(Bytes);

#[async_trait]
impl Receiving for Pieces {
    async fn next(&mut self) -> Result<Option<Bytes>> {
        tokio::task::yield_now().await;
        let length = self.0.len().min(50_000);
        Ok((length > 0).then(|| self.0.split_to(length)))
    }
}

#[async_trait]
impl Server for MemoryServer {
    async fn manifest(&self, _: &str, _: &[u8], of: Option<VersionOf>) -> Result<Listed> {
        let VersionOf { node, version } = of.unwrap();
        let files = self.files.lock().unwrap();
        let chunks: Vec<_> = files[node as usize].iter().map(|(id, data)| (*id, data.len() as u32)).collect();
        Ok(Listed {
            node,
            file: sync::File { version, bytes: chunks::size(&chunks), ..Default::default() },
            chunks,
        })
    }

    async fn fetch(
        &self,
        _: &str,
        path: &[u8],
        of: VersionOf,
        ranges: Vec<Range>,
    ) -> Result<Box<dyn Receiving + '_>> {
        let mut data = ranges.iter().map(|range| self.bytes(of.node, range)).collect::<Vec<_>>().concat();
        self.fetches.lock().unwrap().push(data.len());
        let fault = self.faults.lock().unwrap().pop_front();
        match fault.or((path != b"file").then_some(Fault::Refuse(Code::NotFound))) {
            Some(Fault::Refuse(code)) => return Err(LinkError::Refused(failure(code, "refused")).into()),
            Some(Fault::Corrupt) => data[0] ^= 1,
            Some(Fault::Truncate) => data.truncate(1),
            Some(Fault::Hang) => {
                self.hanging.notify_one();
                std::future::pending::<()>().await;
            }
            None => {}
        }
        Ok(Box::new(Pieces(data.into())))
    }

    fn copy_author(&self) -> String {
        String::new()
    }
    async fn life(&self) -> Result<Life> {
        plain("unused")
    }
    async fn names(&self, _: &str, _: Vec<u8>) -> Result<sync::Names> {
        plain("unused")
    }
    async fn changes(&self, _: &str, _: u64, _: u64) -> Result<sync::Changes> {
        plain("unused")
    }
    async fn have(&self, _: &str, _: &[ChunkId], _: &[sync::NamedVersion]) -> Result<Vec<bool>> {
        plain("unused")
    }
    async fn upload(&self, _: &str, _: u64) -> Result<Box<dyn Sending + '_>> {
        plain("unused")
    }
    async fn keep_segments(&self, _: sync::KeepSegments) -> Result<Vec<bool>> {
        plain("unused")
    }
    async fn stage(&self, _: &str, _: &[(ChunkId, u32)], _: Option<FilePart>) -> Result<()> {
        plain("unused")
    }
    async fn commit(&self, _: &str, _: Vec<sync::NameChange>) -> Result<Vec<sync::Outcome>> {
        plain("unused")
    }
    async fn versions(&self, _: &str, _: &[u8]) -> Result<Vec<sync::Version>> {
        plain("unused")
    }
    async fn find_versions(&self, _: &str, _: Vec<sync::SoughtFile>) -> Result<Vec<sync::FoundVersion>> {
        plain("unused")
    }
    async fn signatures(&self, _: &str, _: &[u8], _: VersionOf, _: Vec<Range>) -> Result<Vec<Bytes>> {
        plain("unused")
    }
}

struct Fixture {
    directory: TempDir,
    server: Arc<MemoryServer>,
    online: watch::Sender<bool>,
    cache: ChunkCache,
    contents: Contents,
    rng: StdRng,
}

impl Fixture {
    fn new(limit: u64, seed: u64) -> Self {
        let (directory, server) = (TempDir::new().unwrap(), Arc::new(MemoryServer::default()));
        let (online, receiver) = watch::channel(true);
        let cache = ChunkCache::open(directory.path(), limit).unwrap();
        let contents = Contents::new(server.clone(), cache.clone(), receiver);
        Self { directory, server, online, cache, contents, rng: StdRng::seed_from_u64(seed) }
    }

    async fn restart(&mut self) {
        self.cache.flush().await;
        self.cache = ChunkCache::open(self.directory.path(), self.cache.usage().limit).unwrap();
        self.contents = Contents::new(self.server.clone(), self.cache.clone(), self.online.subscribe());
    }

    /// Adds a file with random chunks of these lengths. Zero stands for a hole.
    fn add(&mut self, lengths: &[usize]) -> FileVersion {
        let (hole, mut chunks) = (Bytes::from(vec![0; ZEROS.1 as usize]), Vec::new());
        for &length in lengths {
            let mut data = vec![0; length];
            self.rng.fill_bytes(&mut data);
            chunks.push(if length == 0 {
                (ZEROS.0, hole.clone())
            } else {
                (ChunkId::of(&data), data.into())
            });
        }
        let bytes = chunks.iter().map(|(_, data)| data.len() as u64).sum();
        let mut files = self.server.files.lock().unwrap();
        files.push(chunks);
        FileVersion { space_id: 1, node: files.len() as u64 - 1, version: 7, bytes }
    }

    fn open(&self, file: FileVersion) -> OpenContent {
        self.contents.open(file, locate())
    }

    async fn check(&self, open: &OpenContent, offset: u64, length: u32) {
        let range = Range { start: offset, end: offset + u64::from(length) };
        let expected = self.server.bytes(open.source.file.node, &range);
        assert!(open.read(offset, length).await.unwrap() == expected, "wrong bytes in {range:?}");
    }

    async fn check_all(&self, file: FileVersion) {
        let open = self.open(file);
        for offset in (0..file.bytes).step_by(128 * KIB) {
            self.check(&open, offset, 128 << 10).await;
        }
        self.cache.flush().await;
    }

    fn fetches(&self) -> Vec<usize> {
        std::mem::take(&mut *self.server.fetches.lock().unwrap())
    }

    fn inject<const N: usize>(&self, faults: [Fault; N]) {
        self.server.faults.lock().unwrap().extend(faults);
    }

    fn entries(&self) -> Vec<PathBuf> {
        files_below(&self.directory.path().join("entries"))
    }
}

fn locate() -> Locate {
    Arc::new(|| Some(("space".to_owned(), b"file".to_vec())))
}

fn files_below(path: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(path) else { return vec![path.to_owned()] };
    let mut files: Vec<_> = entries.flat_map(|entry| files_below(&entry.unwrap().path())).collect();
    files.sort();
    files
}

#[tokio::test]
async fn random_reads_return_the_true_bytes_despite_eviction_and_damage() {
    for seed in 0..4 {
        let mut fixture = Fixture::new(96 << 10, seed);
        let lengths: Vec<usize> = (0..40).map(|_| fixture.rng.random_range(1..20 * KIB)).collect();
        let file = fixture.add(&lengths);
        for _ in 0..10 {
            let open = fixture.open(file);
            for _ in 0..10 {
                let offset = fixture.rng.random_range(0..file.bytes + 1000);
                let length = fixture.rng.random_range(0..30_000);
                fixture.check(&open, offset, length).await;
            }
            drop(open);
            fixture.restart().await;
            let entries = fixture.entries();
            assert!(entries.iter().map(|path| path.metadata().unwrap().len()).sum::<u64>() <= 96 << 10);
            for path in entries {
                let mut data = fs::read(&path).unwrap();
                let at = fixture.rng.random_range(0..data.len().max(1));
                match fixture.rng.random_range(0..6) {
                    0 if !data.is_empty() => data[at] ^= 1,
                    1 => data.truncate(at),
                    2 => {
                        fs::remove_file(&path).unwrap();
                        continue;
                    }
                    _ => continue,
                }
                fs::write(&path, data).unwrap();
            }
        }
    }
}

#[tokio::test]
async fn concurrent_reads_of_one_chunk_fetch_only_it_and_only_once() {
    let mut fixture = Fixture::new(MIB, 0);
    let file = fixture.add(&[64 * KIB; 8]);
    let (first, second) = (fixture.open(file), fixture.open(file));
    assert_eq!(first.read_cached(70_000, 4096).await.unwrap(), None);
    tokio::join!(fixture.check(&first, 70_000, 4096), fixture.check(&second, 80_000, 4096));
    assert!(first.read_cached(70_000, 4096).await.unwrap().is_some());
    assert_eq!(fixture.fetches(), [64 * KIB]);
}

#[tokio::test]
async fn sequential_reads_fetch_each_byte_once_in_growing_batches() {
    let mut fixture = Fixture::new(1024 * MIB, 0);
    let file = fixture.add(&[200 * KIB; 60]);
    fixture.check_all(file).await;
    let fetches = fixture.fetches();
    assert_eq!(fetches.iter().sum::<usize>() as u64, file.bytes);
    assert!(fetches.len() < 20 && fetches.iter().any(|bytes| *bytes > 1500 * KIB), "{fetches:?}");
    assert!(fixture.contents.is_cached(file));
}

#[tokio::test]
async fn holes_are_not_fetched_and_reads_cross_manifest_pages() {
    let mut fixture = Fixture::new(MIB, 0);
    let file = fixture.add(&[vec![1000], vec![0; 256], vec![2000]].concat());
    fixture.check(&fixture.open(file), 256 * MIB - 500, 8000).await;
    assert_eq!(fixture.fetches(), [2000]);
    fixture.contents.pin(file, locate()).await.unwrap();
    assert_eq!(fixture.fetches(), [1000]);
    assert_eq!(fixture.entries().len(), 4);
}

#[tokio::test]
async fn the_least_recently_used_file_is_evicted() {
    let mut fixture = Fixture::new(150 << 10, 0);
    let files = [(); 3].map(|()| fixture.add(&[64 * KIB]));
    for at in [0, 1, 0, 2] {
        fixture.check_all(files[at]).await;
    }
    assert_eq!(files.map(|file| fixture.contents.is_cached(file)), [true, false, true]);
}

#[tokio::test]
async fn pins_survive_eviction_and_restarts_within_the_limit() {
    let mut fixture = Fixture::new(300 << 10, 0);
    let (file, large) = (fixture.add(&[64 * KIB; 3]), fixture.add(&[64 * KIB; 4]));
    fixture.contents.pin(file, locate()).await.unwrap();
    let pinned_bytes = fixture.cache.usage().pinned_bytes;
    fixture.fetches();
    let error = fixture.contents.pin(large, locate()).await.unwrap_err();
    assert!(error.to_string().contains("cache limit"), "{error}");
    assert_eq!((fixture.cache.usage().pinned_bytes, fixture.fetches().len()), (pinned_bytes, 0));

    fixture.restart().await;
    fixture.check_all(large).await;
    fixture.online.send_replace(false);
    fixture.check_all(file).await;
    assert_eq!(fixture.contents.pinned().unwrap(), [file]);
    fixture.contents.unpin(file).unwrap();
    assert_eq!(fixture.cache.usage().pinned_bytes, 0);
    fixture.restart().await;
    assert!(fixture.contents.pinned().unwrap().is_empty());
}

#[tokio::test]
async fn forgetting_a_space_removes_only_its_content() {
    let mut fixture = Fixture::new(MIB, 0);
    let file = fixture.add(&[KIB]);
    let other = FileVersion { space_id: 2, ..file };
    for file in [file, other] {
        fixture.contents.pin(file, locate()).await.unwrap();
    }
    fixture.contents.forget_space(1).unwrap();
    assert_eq!(fixture.open(file).read_cached(0, 1).await.unwrap(), None);
    fixture.restart().await;
    assert_eq!(fixture.contents.pinned().unwrap(), [other]);
    assert_eq!([file, other].map(|file| fixture.contents.is_cached(file)), [false, true]);
}

#[tokio::test]
async fn an_unwritable_cache_fails_pins_but_not_reads() {
    let mut fixture = Fixture::new(MIB, 0);
    let file = fixture.add(&[64 * KIB; 3]);
    fs::create_dir(fixture.directory.path().join("incoming")).unwrap();
    fixture.check_all(file).await;
    assert!(fixture.contents.pin(file, locate()).await.is_err());
    assert!(!fixture.contents.is_cached(file));
}

#[tokio::test]
async fn going_offline_ends_a_fetch_and_prevents_new_ones() {
    let mut fixture = Fixture::new(MIB, 0);
    let file = fixture.add(&[KIB]);
    let open = fixture.open(file);
    fixture.inject([Fault::Hang]);
    let (read, ()) = tokio::join!(open.read(0, 1), async {
        fixture.server.hanging.notified().await;
        fixture.online.send_replace(false);
    });
    assert_eq!(errno(&read.unwrap_err()), libc::ENETDOWN);
    assert_eq!(errno(&open.read(0, 1).await.unwrap_err()), libc::ENETDOWN);
    assert_eq!(fixture.fetches().len(), 1);
}

#[tokio::test]
async fn transient_failures_are_retried_and_lasting_ones_reported() {
    let mut fixture = Fixture::new(MIB, 0);
    let file = fixture.add(&[KIB]);
    let open = fixture.open(file);
    fixture.inject([Fault::Corrupt, Fault::Corrupt, Fault::Refuse(Code::Denied)]);
    assert_eq!(errno(&open.read(0, 1).await.unwrap_err()), libc::EIO);
    assert_eq!(errno(&open.read(0, 1).await.unwrap_err()), libc::EACCES);
    fixture.inject([Fault::Truncate, Fault::Refuse(Code::Busy)]);
    fixture.check(&open, 0, 1024).await;
}

#[tokio::test]
async fn a_retry_uses_the_new_path_of_a_renamed_file() {
    let mut fixture = Fixture::new(MIB, 0);
    let file = fixture.add(&[KIB]);
    let server = fixture.server.clone();
    let locate: Locate = Arc::new(move || {
        let path = if server.fetches.lock().unwrap().is_empty() { "old" } else { "file" };
        Some(("space".to_owned(), path.as_bytes().to_vec()))
    });
    fixture.check(&fixture.contents.open(file, locate), 0, 1024).await;
    assert_eq!(fixture.fetches().len(), 2);
}

impl OpenContent {
    async fn read_cached(&self, offset: u64, length: u32) -> Result<Option<Bytes>> {
        super::read_cached(&self.source.shared.cache, self.source.file, offset, length).await
    }
}
