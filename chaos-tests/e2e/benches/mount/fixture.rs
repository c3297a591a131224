//! The server of one row: fills its space, and sees over S3 when a client's upload has arrived.

use futures::{StreamExt, stream};
use holdfast_client_link::{Connection, Transport};
use holdfast_core::{chunker::ChunkerProfile, ids::ChunkId};
use holdfast_e2e::{
    Client, Server,
    client::Response,
    devices::{Device, World},
    door,
};
use holdfast_proto::sync::{ChunkRef, Commit, NameChange, Put, call::Call, name_change::Change};
use std::{
    ops::Range,
    thread::park_timeout,
    time::{Duration, Instant},
};

pub const SPACE: &str = "docs";

/// Indexing would take processor time from later runs, and the read cache would serve one run from another.
const SERVER_OPTIONS: &[&str] = &["--search-engine", "off", "--read-cache", "0"];

/// Changes in one commit, and concurrent commits.
const BATCH: usize = 500;
const COMMITS: usize = 8;

/// The resolution of the times until something is on the server or visible. Each poll costs the server a request.
pub const POLL: Duration = Duration::from_millis(10);
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(600);

pub struct Fixture {
    pub other_device: Device,
    pub world: World,
}

impl Fixture {
    pub fn start() -> Self {
        let world = World::with(SERVER_OPTIONS);
        let other_device = world.device("other");
        other_device.run(&["spaces", "create", SPACE]);
        Self { other_device, world }
    }

    pub fn server(&self) -> &Server {
        self.world.server.as_ref().expect("a running server")
    }

    fn s3(&self) -> Client {
        self.world.client()
    }

    fn with_connection(&self, transport: Transport, work: impl AsyncFnOnce(&Connection)) {
        tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
            let connection =
                Connection::open(&self.world.sync, None, Some(transport)).await.expect("a connection");
            door::sign_in(&connection, door::pair(&connection, "alice").await).await;
            work(&connection).await;
        });
    }

    /// Stores a file that has `content` `repeats` times, in the chunks that `hf` would cut. Each chunk is sent once.
    pub fn put_repeated(&self, path: &str, content: &[u8], repeats: usize) {
        let (mut rest, mut chunks) = (content, Vec::new());
        while !rest.is_empty() {
            let (chunk, after) = rest.split_at(ChunkerProfile::V1.cut(rest, true).expect("a cut"));
            chunks.push(chunk);
            rest = after;
        }
        let once: Vec<ChunkRef> = chunks.iter().copied().map(reference).collect();
        let upload: Vec<(&[u8], &[u8])> = once.iter().map(|chunk| chunk.id.as_slice()).zip(chunks).collect();
        let all: Vec<ChunkRef> = once.iter().cycle().take(once.len() * repeats).cloned().collect();
        self.with_connection(Transport::Tcp, async |connection| {
            commit(connection, &upload, vec![put(path, all)]).await;
        });
    }

    /// Stores `count` small files. `file` gives the path and the content for a number.
    pub fn put_many(&self, count: usize, file: impl Fn(usize) -> (String, Vec<u8>)) {
        self.with_connection(Transport::Quic, async |connection| {
            let batches = stream::iter((0..count).step_by(BATCH));
            let put_batch = |from: usize| {
                let files = (from..count.min(from + BATCH)).map(&file).collect();
                commit_small_files(connection, files)
            };
            batches.for_each_concurrent(COMMITS, put_batch).await;
        });
    }

    pub fn copy(&self, from: &str, to: &str) {
        let response = self.s3().with_headers("PUT", &url(to), &[("x-amz-copy-source", &url(from))], b"");
        assert!(response.text().contains("<CopyObjectResult"), "{}", response.text());
    }

    pub fn get(&self, path: &str) -> Vec<u8> {
        self.s3().get(&url(path))
    }

    pub fn get_range(&self, path: &str, range: &Range<usize>) -> Vec<u8> {
        let range = format!("bytes={}-{}", range.start, range.end - 1);
        let response = self.s3().with_headers("GET", &url(path), &[("range", &range)], b"");
        assert_eq!(response.status, 206, "{path}: {}", response.text());
        response.body
    }

    /// Polls until the file exists with this size and its headers satisfy `is_ready`. Returns its ETag.
    pub fn wait_for_file(&self, path: &str, bytes: usize, is_ready: impl Fn(&Response) -> bool) -> String {
        let (start, mut connection) = (Instant::now(), self.s3().connect().expect("a connection"));
        loop {
            let head = connection.request("HEAD", &url(path), &[], b"").expect("a response");
            if head.status == 200 && head.headers["content-length"] == bytes.to_string() && is_ready(&head) {
                return head.headers["etag"].clone();
            }
            assert!(start.elapsed() < UPLOAD_TIMEOUT, "{path} has not reached the server");
            park_timeout(POLL);
        }
    }

    /// Waits until the server has all these files with their sizes. They are sorted by path.
    ///
    /// Polling the whole listing would slow the upload. So this polls one missing file, and then lists a page after it.
    pub fn wait_for_files(&self, files: &[(String, Vec<u8>)]) {
        let wait_for =
            |(path, content): &(String, Vec<u8>)| self.wait_for_file(path, content.len(), |_| true);
        wait_for(files.last().expect("a file"));
        let mut rest = files;
        while let [first, after @ ..] = rest {
            wait_for(first);
            let query = [("list-type", "2"), ("start-after", first.0.as_str())];
            let page = self.s3().request("GET", &format!("/{SPACE}"), &query, b"");
            assert_eq!(page.status, 200, "{}", page.text());
            let listed = page.elements("Key").into_iter().zip(page.elements("Size"));
            let arrived = listed.filter(|(key, _)| !key.ends_with('/')).zip(after).take_while(
                |((key, size), (path, content))| key == path && *size == content.len().to_string(),
            );
            rest = &after[arrived.count()..];
        }
    }
}

fn url(path: &str) -> String {
    format!("/{SPACE}/{path}")
}

fn reference(chunk: &[u8]) -> ChunkRef {
    ChunkRef { id: ChunkId::of(chunk).as_bytes().to_vec(), bytes: chunk.len() as u32 }
}

fn put(path: &str, chunks: Vec<ChunkRef>) -> NameChange {
    let put = Put { path: path.as_bytes().to_vec(), chunks, ..Put::default() };
    NameChange { change: Some(Change::Put(put)), within: None }
}

async fn commit_small_files(connection: &Connection, files: Vec<(String, Vec<u8>)>) {
    let mut changes = Vec::new();
    let mut contents: Vec<(Vec<u8>, &[u8])> = Vec::new();
    for (path, content) in &files {
        let chunk = (!content.is_empty()).then(|| reference(content));
        contents.extend(chunk.as_ref().map(|chunk| (chunk.id.clone(), content.as_slice())));
        changes.push(put(path, chunk.into_iter().collect()));
    }
    let upload: Vec<(&[u8], &[u8])> =
        contents.iter().map(|(id, content)| (id.as_slice(), *content)).collect();
    commit(connection, &upload, changes).await;
}

async fn commit(connection: &Connection, chunks: &[(&[u8], &[u8])], changes: Vec<NameChange>) {
    if !chunks.is_empty() {
        door::send(connection, SPACE, chunks).await.expect("the chunks are uploaded");
    }
    let commit = Commit { space: SPACE.into(), changes, more: false };
    door::call(connection, Call::Commit(commit)).await.expect("the files are committed");
}
