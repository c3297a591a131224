//! Gets manifest pages and chunks from the cache or the server. Concurrent requests for one entry share a fetch.

use super::{
    FileVersion, Locate, Shared,
    earlier::CachedVersion,
    manifest::{Page, Paginator, Span, page_key, page_numbers},
};
use crate::cache::{ChunkCache, Key, lock};
use bytes::Bytes;
use holdfast_client_engine::{
    chunks::ZEROS,
    delta::{Lacking, Patching},
    download::Download,
    error::{Error, Result},
    server::Listed,
};
use holdfast_proto::{
    LinkError,
    sync::{self, VersionOf, failure::Code},
};
use std::{
    collections::{HashMap, VecDeque},
    io,
    ops::Range,
    sync::{Arc, LazyLock, Mutex},
    time::Duration,
};
use tokio::sync::watch;

/// Pauses before retries. Together they outlast the second in which a rename on another device becomes known.
const RETRY_DELAYS_MS: [u64; 5] = [20, 80, 200, 400, 800];

/// The protocol's limit on the ranges of one fetch.
const FETCH_CHUNKS_MAX: usize = 4096;

static HOLE: LazyLock<Bytes> = LazyLock::new(|| vec![0; ZEROS.1 as usize].into());

/// Receives an entry that is being fetched. It closes without a value if the fetch fails or is cancelled.
type Waiter = watch::Receiver<Option<Bytes>>;

#[derive(Clone, Default)]
pub(super) struct InFlight(Arc<Mutex<HashMap<Key, Waiter>>>);

impl InFlight {
    fn claim(&self, key: Key) -> Result<Claim, Waiter> {
        let mut waiters = lock(&self.0);
        if let Some(waiter) = waiters.get(&key) {
            return Err(waiter.clone());
        }
        let (sender, waiter) = watch::channel(None);
        waiters.insert(key, waiter);
        Ok(Claim { in_flight: self.clone(), key, sender })
    }
}

/// The exclusive right to fetch an entry.
struct Claim {
    in_flight: InFlight,
    key: Key,
    sender: watch::Sender<Option<Bytes>>,
}

impl Drop for Claim {
    fn drop(&mut self) {
        lock(&self.in_flight.0).remove(&self.key);
    }
}

async fn wait(mut waiter: Waiter) -> Option<Bytes> {
    let value = waiter.wait_for(Option::is_some).await.ok()?;
    Option::clone(&value)
}

#[derive(Clone)]
pub(super) struct Source {
    pub shared: Arc<Shared>,
    pub file: FileVersion,
    pub locate: Locate,
}

impl Source {
    /// The chunks that cover a range within the file.
    pub async fn spans(&self, range: &Range<u64>) -> Result<Vec<Span>> {
        let mut spans = Vec::new();
        for number in page_numbers(range) {
            self.page(number).await?.append_spans(range, &mut spans);
        }
        Ok(spans)
    }

    pub async fn page(&self, number: u64) -> Result<Page> {
        let key = page_key(self.file, number);
        loop {
            if let Some(data) = self.shared.cache.get(key).await? {
                return Ok(Page(data));
            }
            // One request brings all pages, so the first page's key stands for them all.
            match self.shared.in_flight.claim(page_key(self.file, 0)) {
                Ok(_claim) if self.shared.cache.contains(key) => {}
                Ok(_claim) => return self.while_online(self.fetch_manifest(key)).await,
                Err(waiter) => {
                    wait(waiter).await;
                }
            }
        }
    }

    pub async fn chunk(&self, span: Span) -> Result<Bytes> {
        let key = span.key(self.file);
        loop {
            if let Some(data) = cached_chunk(&self.shared.cache, self.file, span).await? {
                return Ok(data);
            }
            let waiter = match self.shared.in_flight.claim(key) {
                // Another fetch finished between the lookup and the claim.
                Ok(_claim) if self.shared.cache.contains(key) => continue,
                Ok(claim) => {
                    let waiter = claim.sender.subscribe();
                    let fetch = async {
                        let _permit = self.shared.read_permits.acquire().await;
                        self.fetch_chunks(VecDeque::from([(span, claim)])).await
                    };
                    self.while_online(fetch).await?;
                    waiter
                }
                Err(waiter) => waiter,
            };
            if let Some(data) = wait(waiter).await {
                return check_length(span, data);
            }
        }
    }

    /// Fetches, in one request, the chunks that are neither cached nor being fetched.
    pub async fn prefetch(&self, spans: &[Span]) -> Result<()> {
        let mut claims = VecDeque::new();
        for &span in spans {
            if !span.is_hole()
                && claims.len() < FETCH_CHUNKS_MAX
                && let Ok(claim) = self.shared.in_flight.claim(span.key(self.file))
                && !self.shared.cache.contains(claim.key)
            {
                claims.push_back((span, claim));
            }
        }
        if claims.is_empty() {
            return Ok(());
        }
        self.while_online(self.fetch_chunks(claims)).await
    }

    /// Caches all pages and returns the wanted one.
    async fn fetch_manifest(&self, wanted: Key) -> Result<Page> {
        let _permit = self.shared.read_permits.acquire().await;
        let generation = self.shared.cache.generation(self.file.space_id);
        let mut retries = 0;
        let listed = loop {
            match self.request_manifest().await {
                Ok(listed) => break listed,
                Err(error) => back_off(error, &mut retries).await?,
            }
        };
        let (pages, mut found) = (Paginator::new(self.file, listed)?, None);
        for (key, data) in pages {
            if key == wanted {
                found = Some(Page(data.clone()));
            }
            self.shared.cache.put(key, data, generation).await;
        }
        Ok(found.expect("the pages cover the file, and reads stay within it"))
    }

    async fn request_manifest(&self) -> Result<Listed> {
        let (space, path, of) = self.address()?;
        self.shared.server.manifest(&space, &path, Some(of)).await
    }

    async fn fetch_chunks(&self, mut claims: VecDeque<(Span, Claim)>) -> Result<()> {
        let generation = self.shared.cache.generation(self.file.space_id);
        let mut retries = 0;
        while !claims.is_empty() {
            let before = claims.len();
            if let Err(error) = self.request_chunks(&mut claims, generation).await {
                if claims.len() < before {
                    retries = 0;
                }
                back_off(error, &mut retries).await?;
            }
        }
        Ok(())
    }

    /// Removes each chunk from `claims` once it is verified and cached, so that a retry asks only for the rest.
    async fn request_chunks(&self, claims: &mut VecDeque<(Span, Claim)>, generation: u64) -> Result<()> {
        let (space, path, of) = self.address()?;
        let spans: Vec<Span> = claims.iter().map(|(span, _)| *span).collect();
        let earlier = self.shared.versions.before(self.file);
        let earlier = CachedVersion { cache: &self.shared.cache, file: earlier.unwrap_or(self.file) };
        let like = earlier.bases(self.file, &spans).await;
        let lacking = spans.iter().map(|span| Lacking {
            id: span.id,
            range: sync::Range { start: span.offset, end: span.end() },
            like: like.get(&span.id).copied(),
        });
        let from = Download { api: &*self.shared.server, space: &space, key: &path, of };
        let mut stream = Patching::new(from, &earlier, lacking.collect::<Vec<_>>());
        let mut piece = Bytes::new();
        while let Some((span, claim)) = claims.front() {
            // A copy: a slice of a frame would keep the whole frame in memory.
            let length = span.length as usize;
            let mut data = Vec::with_capacity(length);
            while data.len() < length {
                if piece.is_empty() {
                    let next = stream.next().await?;
                    piece = next.ok_or_else(|| LinkError::Io(io::ErrorKind::UnexpectedEof.into()))?;
                }
                let taken = piece.len().min(length - data.len());
                data.extend_from_slice(&piece.split_to(taken));
            }
            if !claim.key.verifies(&data) {
                return Err(Error::Damaged(format!(
                    "the server's copy of {}",
                    String::from_utf8_lossy(&path)
                )));
            }
            let data = Bytes::from(data);
            claim.sender.send_replace(Some(data.clone()));
            self.shared.cache.put(claim.key, data, generation).await;
            claims.pop_front();
        }
        // A TCP connection is reused only if its call was read to the end.
        let _ = stream.next().await;
        Ok(())
    }

    fn address(&self) -> Result<(String, Vec<u8>, VersionOf)> {
        let (space, path) = (self.locate)().ok_or_else(|| Error::Changed("the file".to_owned()))?;
        Ok((space, path, VersionOf { node: self.file.node, version: self.file.version }))
    }

    /// Runs `work`, unless the mount is offline or goes offline first.
    async fn while_online<T>(&self, work: impl Future<Output = Result<T>>) -> Result<T> {
        let mut online = self.shared.online.clone();
        let offline = async move {
            let is_closed = online.wait_for(|online| !*online).await.is_err();
            if is_closed {
                std::future::pending::<()>().await;
            }
        };
        tokio::select! {
            biased;
            () = offline => {
                let message = "the server is unreachable, and this part of the file is not cached";
                Err(LinkError::Io(io::Error::new(io::ErrorKind::NetworkDown, message)).into())
            }
            result = work => result,
        }
    }
}

pub(super) async fn cached_chunk(cache: &ChunkCache, file: FileVersion, span: Span) -> Result<Option<Bytes>> {
    if span.is_hole() {
        return Ok(Some(HOLE.clone()));
    }
    cache.get(span.key(file)).await?.map(|data| check_length(span, data)).transpose()
}

/// Waits before a retry, or returns the error if there should be none.
async fn back_off(error: Error, retries: &mut usize) -> Result<()> {
    let allowed = if error.is_broken_link() || matches!(error, Error::Damaged(_)) {
        // An attempt on a broken connection can take a whole timeout.
        1
    } else if error.is_passing() || error.code() == Some(Code::NotFound) {
        // A renamed file is not found until `locate` knows its new path.
        RETRY_DELAYS_MS.len()
    } else {
        0
    };
    if *retries >= allowed {
        return Err(error);
    }
    tokio::time::sleep(Duration::from_millis(RETRY_DELAYS_MS[*retries])).await;
    *retries += 1;
    Ok(())
}

/// A manifest could give the wrong length for a chunk that came from another file.
fn check_length(span: Span, data: Bytes) -> Result<Bytes> {
    if data.len() != span.length as usize {
        return Err(LinkError::Malformed("a chunk does not have its listed length").into());
    }
    Ok(data)
}
