//! Chunks that devices send.
//!
//! A device is asked for what it has not sent itself and what is in no version that it named and may read: a hash is no key to
//! anybody's bytes. What is there already is not stored again, and nobody learns of it.

use super::{
    Answer, At, DEVICE_CHUNKER, Refused, Session,
    arriving::Unwritten,
    receipts::Receipts,
    refuse, say,
    sent::SentBy,
    shelf::{Named, Shelf, Writing},
    version_ref,
};
use bytes::Bytes;
use holdfast_client_link::{LinkError, Stream};
use holdfast_core::{
    ids::ChunkId,
    limits::{KEY_BYTES_MAX, PACK_BYTES, PACK_CHUNKS_MAX},
};
use holdfast_gateway_common::seal::SEAL_BYTES;
use holdfast_gateway_pipeline::engine::{Engine, EngineError, MIB};
use holdfast_meta_raft_machine::{
    ask::AccountOf,
    command::Rejection,
    records::{Content, Extra, Version, Versioning},
};
use holdfast_proto::sync::{Chunk, Done, Had, Have, Range, Upload, failure::Code, reply::Reply};
use std::{
    collections::{HashSet, VecDeque},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{runtime::Handle, sync::OwnedSemaphorePermit, task::JoinHandle, time::timeout};

/// Chunks in one question.
const ASKED_MAX: usize = 4096;

/// Versions named in one question.
const VERSIONS_MAX: usize = 64;

/// Segments of named versions that are read for one answer.
const SEGMENTS_MAX: usize = 4096;

/// How long a device may be quiet until memory that was given to it goes to others.
const QUIET_AFTER: Duration = Duration::from_secs(1);

/// Bytes of one device that no commit leans on: more than the largest file has that is not staged.
const UNCOMMITTED_MAX: u64 = 2 << 40;

/// How long memory may be held by a device that sends too little to fill it, while others wait.
const HELD_AFTER: Duration = Duration::from_secs(3);

/// How long chunks are gathered at most: a device on a slow line waits to hear that they are durable.
const GATHERED_FOR: Duration = Duration::from_secs(10);

/// How long the next chunk may take: a device may be held to a thousand bytes in a second.
const SLOWEST: Duration = Duration::from_secs(20 * 60);

/// Bytes of the receipts of one upload.
const RECEIPTS_BYTES_MAX: usize = 1 << 20;

/// Packs of one upload that are written at once.
const WRITING_MAX: usize = 3;

pub(super) fn chunk_id(bytes: &[u8]) -> Result<ChunkId, Refused> {
    let malformed =
        || Refused(holdfast_client_link::failure(Code::Malformed, "a chunk ID must be 32 bytes long"));
    ChunkId::from_slice(bytes).ok_or_else(malformed)
}

/// The next chunk of an upload, of `most` bytes at most: for a larger one no memory is taken.
async fn next_chunk(stream: &mut Stream, most: usize) -> Result<Option<Chunk>, LinkError> {
    // Beside its bytes a frame has an id, and of a delta the path of what it builds on.
    match stream.length(SLOWEST, most + 2 * KEY_BYTES_MAX).await? {
        Some(length) => stream.body(length).await.map(Some),
        None => Ok(None),
    }
}

impl Session {
    pub(super) async fn have(&self, stream: &mut Stream, asked: Have) -> Answer {
        let at = self.at(&asked.space).await?;
        if asked.chunks.len() > ASKED_MAX || asked.versions.len() > VERSIONS_MAX {
            refuse(Code::Malformed, "the request lists too many items")?;
        }
        let (shared, writing) = (&at.engine().shared, self.writing(&at).await?);
        let shelf = writing.shelf;
        let sent = self.door.sent.by(&at.who, at.bucket());
        let wanted = asked.chunks.iter().map(|id| chunk_id(id)).collect::<Result<Vec<_>, _>>()?;
        // An upload that goes on may bring more and more of them, as of a file whose copy this asks about.
        let _unknown_are_sent_again = timeout(2 * GATHERED_FOR, sent.arriving.written(&wanted)).await;
        sent.keep(shared).await?;
        let mut unknown: HashSet<ChunkId> =
            wanted.iter().copied().filter(|id| sent.find(shelf, *id).is_none()).collect();
        if !asked.receipts.is_empty() {
            let shown = wanted.iter().zip(&asked.receipts).filter(|(id, _)| unknown.contains(id));
            let known = |(id, receipt): (&ChunkId, &Vec<u8>)| {
                Some((*id, self.door.receipts.known(&at.who.device, shelf, *id, receipt)?))
            };
            let shown: Vec<(ChunkId, ChunkId)> = shown.filter_map(known).collect();
            if !shown.is_empty() {
                let owner = at.bucket().config.owner.as_str().into();
                for id in sent.recall(shared, shelf, shown, &owner).await? {
                    unknown.remove(&id);
                }
            }
        }
        // Of versions, only what is asked for is remembered.
        let mut segments = SEGMENTS_MAX;
        for named in asked.versions {
            if unknown.is_empty() || segments == 0 {
                break;
            }
            let readable = at.version(&named.path, named.of.map(version_ref)).await;
            let Ok((version, extra)) = readable else { continue };
            self.find(&at, (&version, &extra, named.near), &writing, &sent, &mut unknown, &mut segments)
                .await?;
        }
        // What it has sent itself is there as long as its lease.
        let found: Vec<Option<Named>> = wanted.iter().map(|id| sent.find(shelf, *id)).collect();
        let stored = found.iter().flatten().map(|found| found.stored.id).collect();
        let mut alive = shared.know(shelf.domain, stored).await?.into_iter();
        let known = wanted.iter().zip(found).map(|(id, found)| {
            let is_there = found.is_some() && alive.next().unwrap_or(false);
            let known = is_there || sent.is_uncommitted(shelf, *id);
            if known {
                sent.awaits(shelf, *id);
            }
            known
        });
        say(stream, Reply::Had(Had { known: known.collect() })).await
    }

    /// Finds chunks in a version that the device may read.
    async fn find(
        &self,
        at: &At,
        (version, extra, near): (&Version, &Extra, Option<Range>),
        writing: &Writing,
        sent: &SentBy,
        unknown: &mut HashSet<ChunkId>,
        segments: &mut usize,
    ) -> Result<(), Refused> {
        let Content::Segments(parts) = &version.content else { return Ok(()) };
        // One that it may not open, or that is under another key, holds nothing for it.
        let Ok(seal) = at.cipher_of(extra).await else { return Ok(()) };
        if Shelf::new(writing.shelf.domain, seal.as_ref()) != writing.shelf {
            return Ok(());
        }
        let mut end = 0;
        for part in parts {
            end += part.bytes;
            if near.is_some_and(|near| end <= near.start || near.end <= end - part.bytes) {
                continue;
            }
            *segments -= 1;
            let named = self.named(at, part.id, extra).await?;
            // Of another domain they are not what a commit here can lean on.
            let here = named.filter(|(domain, _)| *domain == writing.shelf.domain);
            for chunk in here.into_iter().flat_map(|(_, chunks)| chunks) {
                if unknown.remove(&chunk.plain.id) {
                    sent.may_read(writing.shelf, [chunk]);
                }
            }
            if unknown.is_empty() || *segments == 0 {
                break;
            }
        }
        Ok(())
    }

    /// Refuses chunks for a space whose owner may not store them, of which so many bytes are to come; what was sent and never
    /// committed counts, too.
    pub(super) async fn check_room(&self, at: &At, sent: &SentBy, coming: u64) -> Result<(), Refused> {
        // Without versions, the chunks may replace as many bytes as they add, so only the commit can tell.
        if coming > 0 && at.bucket().config.versioning == Versioning::Enabled {
            at.require_bucket_growth(coming).await?;
        }
        let owner = &at.bucket().config.owner;
        let account = self.door.meta().ask(AccountOf { owner: owner.clone() }).await?;
        let is_over = |waiting: u64| {
            let stays = |used: u64| used.saturating_sub(sent.staged.replaced(owner));
            let wanted = |used: u64| stays(used).saturating_add(waiting).saturating_add(coming);
            account.as_ref().is_some_and(|account| wanted(account.used) > account.quota)
        };
        if is_over(sent.uncommitted_bytes(owner)) {
            sent.make_room(&at.engine().shared, Some(owner)).await?;
        }
        if is_over(sent.uncommitted_bytes(owner)) {
            return Err(Rejection::OverQuota.into());
        }
        if sent.is_full() {
            sent.make_room(&at.engine().shared, None).await?;
        }
        match sent.all_uncommitted_bytes() > UNCOMMITTED_MAX || sent.is_full() {
            true => refuse(
                Code::Quota,
                "too much data is waiting in unfinished uploads: try again when some have finished \
                 or expired",
            ),
            false => Ok(()),
        }
    }

    /// Has what has arrived be written, as far as the device may still send.
    async fn store(&self, space: &str, arrived: &mut Arrived) -> Result<At, super::Ended> {
        // Whoever lost the right to write meanwhile does not go on, and what came since is forgotten.
        let batch = arrived.take_batch();
        let at = self.at(space).await?;
        at.require_write_access()?;
        self.check_room(&at, &arrived.sent, 0).await?;
        if self.writing(&at).await?.shelf != arrived.how.shelf {
            refuse(Code::Busy, "the space's encryption settings changed during the upload: try again")?;
        }
        arrived.batch = batch;
        if arrived.writing.len() >= WRITING_MAX {
            arrived.settle_oldest().await?;
        }
        arrived.write();
        Ok(at)
    }

    pub(super) async fn upload(&self, stream: &mut Stream, asked: Upload) -> Answer {
        // A chunk is in memory before anybody gives it any.
        let _one = self.one_of_few()?;
        let mut at = self.at(&asked.space).await?;
        at.require_write_access()?;
        let sent = self.door.sent.by(&at.who, at.bucket());
        self.check_room(&at, &sent, asked.bytes).await?;
        let writing = self.writing(&at).await?;
        let (who, shelf, mut receipted) = (at.who.device.clone(), writing.shelf, 0);
        let done = |receipts| Done { receipts, receipt_bytes: Receipts::bytes_of(shelf) };
        let mut arrived = Arrived {
            engine: at.engine(),
            how: writing,
            owner: at.bucket().config.owner.as_str().into(),
            batch: Batch::of(&sent),
            sent,
            writing: VecDeque::new(),
            untold: None,
        };
        let mut has_deltas = false;
        loop {
            // While nothing comes, nothing is kept from others.
            let next = {
                let mut next = std::pin::pin!(next_chunk(stream, DEVICE_CHUNKER.max()));
                match timeout(QUIET_AFTER, &mut next).await {
                    Ok(next) => next?,
                    Err(_quiet) => {
                        at = self.store(&asked.space, &mut arrived).await?;
                        next.await?
                    }
                }
            };
            let Some(chunk) = next else { break };
            let id = chunk_id(&chunk.id)?;
            // A batch that overflows its pack would write a second, nearly empty one.
            if arrived.batch.bytes + chunk.data.len() + SEAL_BYTES as usize > PACK_BYTES {
                at = self.store(&asked.space, &mut arrived).await?;
            }
            if arrived.batch.memory.is_none() {
                // Memory for what arrives, and for the pack that it fills: past the budget, devices wait.
                let memory = arrived.engine.shared.upload_memory.clone();
                let memory = memory.acquire_many_owned((2 * PACK_BYTES / MIB) as u32).await;
                arrived.batch.memory = Some(memory.map_err(|_| EngineError::ShuttingDown)?);
                arrived.batch.since = Instant::now();
            }
            let data = match chunk.base {
                Some(base) => {
                    // A delta makes the server read its base, however few bytes were announced.
                    if !std::mem::replace(&mut has_deltas, true) {
                        self.admit_download(&at, u64::MAX).await?;
                    }
                    self.patched(&at, chunk.data, base).await?
                }
                None => chunk.data,
            };
            let fits = !data.is_empty() && data.len() <= DEVICE_CHUNKER.max();
            if !fits || ChunkId::of(&data) != id {
                refuse(Code::Malformed, "a chunk's content does not match its ID")?;
            }
            let (named, data) = arrived.how.store(id, data);
            if asked.receipts && receipted < RECEIPTS_BYTES_MAX {
                let receipt = self.door.receipts.of(&who, shelf, id, named.stored.id);
                receipted += receipt.len();
                arrived.batch.receipts.extend(receipt);
            }
            arrived.batch.unwritten.add(id);
            arrived.batch.bytes += data.len();
            arrived.batch.chunks.push((named, data));
            if arrived.is_due() {
                at = self.store(&asked.space, &mut arrived).await?;
            }
            while arrived.writing.front().is_some_and(JoinHandle::is_finished) {
                arrived.settle_oldest().await?;
            }
            if let Some(receipts) = arrived.untold.take_if(|_| asked.progress) {
                say(stream, Reply::Stored(done(receipts))).await?;
            }
        }
        arrived.write();
        while !arrived.writing.is_empty() {
            arrived.settle_oldest().await?;
        }
        say(stream, Reply::Done(done(arrived.untold.take().unwrap_or_default()))).await
    }
}

/// Chunks that have arrived, with the memory that they are in.
struct Batch {
    chunks: Vec<(Named, Bytes)>,
    unwritten: Unwritten,
    bytes: usize,
    /// They are given when the chunks are durable.
    receipts: Vec<u8>,
    memory: Option<OwnedSemaphorePermit>,
    /// When it was given that.
    since: Instant,
}

impl Batch {
    fn of(sent: &SentBy) -> Self {
        let (unwritten, since) = (sent.arriving.batch(), Instant::now());
        Self { chunks: Vec::new(), unwritten, bytes: 0, receipts: Vec::new(), memory: None, since }
    }
}

/// What of an upload has arrived, and what of that is being written.
struct Arrived {
    engine: Engine,
    how: Writing,
    /// Whose it will be.
    owner: Arc<str>,
    sent: Arc<SentBy>,
    batch: Batch,
    /// Batches in the order in which they came; each ends with its receipts.
    writing: VecDeque<JoinHandle<Result<Vec<u8>, EngineError>>>,
    /// The receipts of those that are durable, where the device has not heard of some.
    untold: Option<Vec<u8>>,
}

impl Drop for Arrived {
    /// What came before a line broke is kept: over one that breaks again and again, all would never come.
    fn drop(&mut self) {
        if Handle::try_current().is_ok() {
            self.write();
        }
    }
}

impl Arrived {
    fn take_batch(&mut self) -> Batch {
        std::mem::replace(&mut self.batch, Batch::of(&self.sent))
    }

    /// Whether the batch is to be written now.
    fn is_due(&self) -> bool {
        let (batch, age) = (&self.batch, self.batch.since.elapsed());
        let is_full = batch.bytes >= PACK_BYTES || batch.chunks.len() >= PACK_CHUNKS_MAX;
        is_full || age > GATHERED_FOR || age > HELD_AFTER && self.engine.shared.is_short_of_room()
    }

    /// Waits until the oldest batch that is being written is durable.
    async fn settle_oldest(&mut self) -> Answer {
        let Some(oldest) = self.writing.front_mut() else { return Ok(()) };
        let written = oldest.await;
        self.writing.pop_front();
        let receipts = written
            .map_err(|_| LinkError::Io(std::io::Error::other("the upload task stopped unexpectedly")))??;
        self.untold.get_or_insert_default().extend(receipts);
        Ok(())
    }

    /// Has what has arrived be written, and begins anew.
    fn write(&mut self) {
        let Batch { chunks, unwritten, receipts, memory, .. } = self.take_batch();
        if chunks.is_empty() {
            return;
        }
        let (engine, how, sent) = (self.engine.clone(), self.how.clone(), self.sent.clone());
        let owner = self.owner.clone();
        self.writing.push_back(tokio::spawn(async move {
            let _until_it_is_known = (memory, unwritten);
            sent.keep(&engine.shared).await?;
            let _until_known = sent.write().await;
            let (named, stored): (Vec<Named>, Vec<Bytes>) = chunks.into_iter().unzip();
            let ids: Vec<ChunkId> = named.iter().map(|chunk| chunk.stored.id).collect();
            let known = engine.shared.know(how.shelf.domain, ids.clone()).await?;
            let fresh = ids.into_iter().zip(stored).zip(known).filter(|(_, known)| !known);
            let fresh: Vec<_> = fresh.map(|(chunk, _)| chunk).collect();
            if !fresh.is_empty() {
                engine
                    .packer
                    .store(how.shelf.domain, fresh)
                    .await
                    .map_err(holdfast_gateway_pipeline::upload::unshare)?;
            }
            sent.has_sent(how.shelf, named, &owner);
            Ok(receipts)
        }));
    }
}
