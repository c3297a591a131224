//! Files that are too large to be told in one commit: their segments are staged one by one, and the commit names those.
//! See docs/adr/0012.

use super::{
    Answer, At, Refused, Session,
    commit::{check_cuts, file_of, not_sent, puts_of},
    parked::keep_for,
    refuse, say, say_done,
    shelf::{Shelf, Writing},
};
use futures::{StreamExt, TryStreamExt, stream};
use holdfast_client_link::Stream;
use holdfast_core::{
    ids::{BucketId, SegmentId},
    limits::{OBJECT_BYTES_MAX, SEGMENT_CHUNKS_MAX, SEGMENTS_ASKED_MAX},
    manifest::{ContentHasher, content_of},
};
use holdfast_gateway_files::Operation;
use holdfast_gateway_pipeline::engine::{EngineError, Shared};
use holdfast_meta_raft_machine::{
    ask::{AccountOf, SegmentOf},
    command::{Command, NewObject, Outcome, Rejection},
    records::{CONTENT, ChunkRef, Extra, SegmentRef, Versioning},
};
use holdfast_proto::sync::{Had, KeepSegments, NameChange, Put, Segment, Stage, failure::Code, reply::Reply};
use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// How long a segment waits for its commit after it was asked about last: a laptop may sleep for a long weekend.
pub(super) const KEPT: Duration = Duration::from_secs(4 * 24 * 3600);

/// Segments that one commit names: they fit into a raft entry, and hold 5 TiB of chunks of the average size.
pub(super) const SEGMENTS_MAX: usize = 40_000;

/// Segments whose chunks are read at once.
const READ_AT_ONCE: usize = 8;

/// The segments of one device that no commit names yet, as far as this gateway has heard of them: they count for quotas.
#[derive(Default)]
pub(super) struct Staged {
    waiting: Mutex<HashMap<SegmentId, Waiting>>,
    /// By owner: bytes of the largest file that they are to replace, where that is not kept as a version, and when that was said.
    replaced: Mutex<HashMap<String, (u64, Instant)>>,
}

struct Waiting {
    owner: Arc<str>,
    bytes: u64,
    /// When it was kept last.
    since: Instant,
    /// When the device last staged anything for its owner: a file that goes on still needs its first segments.
    active: Instant,
}

impl Staged {
    fn waiting(&self) -> MutexGuard<'_, HashMap<SegmentId, Waiting>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn replacing(&self) -> MutexGuard<'_, HashMap<String, (u64, Instant)>> {
        self.replaced.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Bytes of an owner's that the commit will free, as the device says. The commit is held to the quota whatever it says.
    pub fn replaced(&self, owner: &str) -> u64 {
        self.replacing().get(owner).filter(|(_, said)| said.elapsed() < KEPT).map_or(0, |(bytes, _)| *bytes)
    }

    /// Takes note of a file that is to be replaced. A device that goes on with it says so every day.
    fn replaces(&self, owner: &str, bytes: u64) {
        if bytes >= self.replaced(owner) {
            self.replacing().insert(owner.to_owned(), (bytes, Instant::now()));
        }
    }

    /// Takes note of which `segments` the metadata says it has `kept`. The others are gone, or were committed elsewhere.
    fn add(&self, segments: &[SegmentRef], kept: &Outcome, owner: &str) {
        let Outcome::Kept(kept) = kept else { return };
        let (mut waiting, owner, since) = (self.waiting(), Arc::<str>::from(owner), Instant::now());
        waiting.retain(|_, segment| since - segment.since < KEPT);
        for SegmentRef { id, bytes } in segments {
            match kept.contains(id) {
                true => {
                    waiting.insert(*id, Waiting { owner: owner.clone(), bytes: *bytes, since, active: since })
                }
                false => waiting.remove(id),
            };
        }
    }

    /// Takes note that a file of an owner's goes on.
    fn goes_on(&self, owner: &str, now: Instant) {
        let mut waiting = self.waiting();
        waiting
            .values_mut()
            .filter(|segment| *segment.owner == *owner)
            .for_each(|segment| segment.active = now);
    }

    pub fn is_empty(&self) -> bool {
        self.waiting().values().all(|segment| segment.since.elapsed() >= KEPT)
    }

    /// Counts segments no longer. Those of them that were.
    pub fn forget(&self, mut ids: Vec<SegmentId>) -> Vec<SegmentId> {
        let mut waiting = self.waiting();
        ids.retain(|id| waiting.remove(id).is_some());
        if !ids.is_empty() && waiting.is_empty() {
            self.replacing().clear();
        }
        ids
    }

    /// Bytes that will be an owner's.
    pub fn bytes(&self, owner: &str) -> u64 {
        self.waiting().values().filter(|segment| *segment.owner == *owner).map(|segment| segment.bytes).sum()
    }

    /// Those of one `owner`, or of all, whose files have not gone on for longer than `pause`.
    pub fn idle(&self, owner: Option<&str>, pause: Duration) -> Vec<SegmentId> {
        let is_idle = |segment: &Waiting| {
            segment.active.elapsed() > pause && owner.is_none_or(|owner| *segment.owner == *owner)
        };
        self.waiting().iter().filter(|(_, segment)| is_idle(segment)).map(|(id, _)| *id).collect()
    }

    /// Has segments wait no longer: those that no commit has named are collected as any others.
    ///
    /// # Errors
    /// Where the metadata does not answer.
    pub async fn release(&self, shared: &Shared, ids: Vec<SegmentId>) -> Result<(), EngineError> {
        keep_for(shared, &self.forget(ids), Duration::ZERO).await
    }
}

fn keep(segments: &[SegmentRef]) -> Command {
    let ids = segments.iter().map(|segment| segment.id).collect();
    Command::KeepSegments { ids, for_ms: KEPT.as_millis() as u64 }
}

impl Session {
    /// The caller at a space in which it may stage more, and where that goes.
    async fn staging(&self, space: &str) -> Result<(At, Writing), Refused> {
        let at = self.at(space).await?;
        at.require_write_access()?;
        let sent = self.door.sent.by(&at.who, at.bucket());
        let is_full = || sent.staged.waiting().len() > 2 * SEGMENTS_MAX;
        if is_full() {
            sent.make_room(&at.engine().shared, None).await?;
        }
        if is_full() {
            refuse(
                Code::Quota,
                "too many large uploads are unfinished: try again when some have finished or expired",
            )?;
        }
        self.check_room(&at, &sent, 0).await?;
        let writing = self.writing(&at).await?;
        Ok((at, writing))
    }

    /// What the metadata calls a segment of the caller's.
    pub(super) fn staged(&self, at: &At, shelf: Shelf, segment: &Segment) -> SegmentRef {
        let id = self.door.receipts.segment(&at.who.device, at.bucket().bucket.id, shelf, segment);
        SegmentRef { id, bytes: segment.bytes }
    }

    pub(super) async fn stage(&self, stream: &mut Stream, asked: Stage) -> Answer {
        let (at, writing) = self.staging(&asked.space).await?;
        let shelf = writing.shelf;
        if !(1..=SEGMENT_CHUNKS_MAX).contains(&asked.chunks.len()) {
            refuse(Code::Malformed, format!("a segment must have 1 to {SEGMENT_CHUNKS_MAX} chunks"))?;
        }
        let named = self.sent_chunks(&at, shelf, &asked.chunks, 0)?;
        let content = content_of(named.iter().map(|chunk| (chunk.plain.id, chunk.plain.plain))).to_vec();
        let bytes = named.iter().map(|chunk| u64::from(chunk.plain.plain)).sum();
        let segment = self.staged(&at, shelf, &Segment { content, bytes });
        let kept = self.submit(&at, shelf, &[shelf.segment(segment.id, &named)], &keep(&[segment])).await?;
        let (sent, owner) = (self.door.sent.by(&at.who, at.bucket()), &at.bucket().config.owner);
        sent.staged.add(&[segment], &kept, owner);
        sent.staged.goes_on(owner, Instant::now());
        if let Some(part) = &asked.part {
            self.door.incoming.add(&at, &writing, part, segment);
        }
        say_done(stream).await
    }

    pub(super) async fn keep_segments(&self, stream: &mut Stream, asked: KeepSegments) -> Answer {
        let (at, Writing { shelf, .. }) = self.staging(&asked.space).await?;
        if asked.segments.len() > SEGMENTS_ASKED_MAX {
            refuse(Code::Malformed, "the request lists too many items")?;
        }
        let owner = &at.bucket().config.owner;
        let freed = if at.bucket().config.versioning == Versioning::Enabled { 0 } else { asked.bytes_before };
        let account = self.door.meta().ask(AccountOf { owner: owner.clone() }).await?;
        let more = asked.bytes.saturating_sub(freed);
        if more > 0 {
            at.require_bucket_growth(more).await?;
        }
        if account.is_some_and(|account| account.used.saturating_add(more) > account.quota) {
            return Err(Rejection::OverQuota.into());
        }
        let _one = self.large.acquire().await;
        let (engine, sent) = (&at.engine(), self.door.sent.by(&at.who, at.bucket()));
        let segments: Vec<_> =
            asked.segments.iter().map(|segment| self.staged(&at, shelf, segment)).collect();
        let ids: Vec<SegmentId> = segments.iter().map(|segment| segment.id).collect();
        let kept = engine.run(keep(&segments)).await?;
        sent.staged.add(&segments, &kept, owner);
        sent.staged.replaces(owner, freed);
        // Only now it is known how much that is.
        if let Err(refused) = self.check_room(&at, &sent, 0).await {
            sent.staged.release(&engine.shared, ids).await?;
            return Err(refused.into());
        }
        let known = stream::iter(ids).map(|id| self.is_durable(shelf, id)).buffered(READ_AT_ONCE);
        let known = known.try_collect().await?;
        say(stream, Reply::Had(Had { known })).await
    }

    /// Whether a segment is there, and its chunks are as durable as if they were sent now.
    async fn is_durable(&self, shelf: Shelf, id: SegmentId) -> Result<bool, Refused> {
        // Where the metadata is in this process, nothing else here lets other calls have their turn.
        tokio::task::yield_now().await;
        let shared = self.door.gateway().engine.in_partition(shelf.domain.partition()).shared;
        let Some(segment) = shared.meta.ask(SegmentOf { id }).await? else { return Ok(false) };
        let is_named = !shelf.is_sealed() || shared.plain_chunks(id).await?.is_some();
        let ids = segment.chunks.iter().map(|chunk| chunk.id).collect();
        Ok(is_named && !shared.know(shelf.domain, ids).await?.contains(&false))
    }

    /// The chunks of a segment as devices know them.
    async fn plain_chunks(&self, shelf: Shelf, id: SegmentId) -> Result<Option<Vec<ChunkRef>>, Refused> {
        tokio::task::yield_now().await;
        let shared = self.door.gateway().engine.in_partition(shelf.domain.partition()).shared;
        Ok(match shelf.is_sealed() {
            true => shared.plain_chunks(id).await?,
            false => shared.meta.ask(SegmentOf { id }).await?.map(|segment| segment.chunks),
        })
    }

    /// Reads the files of a commit that are told as segments. That takes seconds for each terabyte.
    pub(super) async fn read_staged(&self, at: &At, changes: &[NameChange]) -> Result<StagedFiles, Refused> {
        let mut files = StagedFiles::new();
        for (number, put) in puts_of(changes).filter(|(_, put)| !put.segments.is_empty()) {
            at.require(Operation::Write, Some(&at.to_key(&put.path)))?;
            let Some(_one) = self.door.staged.take(at.who.user.clone()) else {
                return refuse(
                    Code::Busy,
                    "other large files of yours are being saved: try again in a moment",
                );
            };
            files.insert(number, self.read_file(at, put, number).await?);
        }
        Ok(files)
    }

    async fn read_file(&self, at: &At, put: &Put, number: u32) -> Result<StagedFile, Refused> {
        if !put.chunks.is_empty() || !put.runs.is_empty() {
            return refuse(Code::Malformed, "a file must list either chunks or segments, not both");
        }
        if put.bytes() > OBJECT_BYTES_MAX {
            return refuse(Code::Invalid, "a file must not be larger than 5 TiB");
        }
        let shelf = self.writing(at).await?.shelf;
        let segments: Vec<_> = put.segments.iter().map(|segment| self.staged(at, shelf, segment)).collect();
        let read = stream::iter(segments.clone()).map(|segment| self.plain_chunks(shelf, segment.id));
        let mut read = read.buffered(READ_AT_ONCE);
        let (mut hasher, mut count) = (ContentHasher::default(), 0);
        while let Some(chunks) = read.try_next().await? {
            let chunks = chunks.ok_or_else(|| not_sent(number))?;
            chunks.iter().for_each(|chunk| hasher.update(chunk.id, chunk.plain));
            count += chunks.len();
        }
        check_cuts(count, put.bytes())?;
        let content = hasher.finish();
        self.door.incoming.remove(at, content);
        Ok(StagedFile {
            place: (at.bucket().bucket.id, shelf),
            content,
            object: file_of(segments, content, count),
        })
    }
}

/// Files of staged segments, by the numbers of their changes.
pub(super) type StagedFiles = HashMap<u32, StagedFile>;

pub(super) struct StagedFile {
    place: (BucketId, Shelf),
    content: [u8; 32],
    object: NewObject,
}

impl StagedFile {
    /// Its object, unless the space is another since it was read, or encrypts in another way.
    pub fn object(self, at: &At, shelf: Shelf, extra: &mut Extra) -> Option<NewObject> {
        extra.documents.insert(CONTENT.to_owned(), hex::encode(self.content));
        (self.place == (at.bucket().bucket.id, shelf)).then_some(self.object)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn room_is_made_at_the_cost_of_no_other_owner_and_of_no_file_that_goes_on() {
        let (staged, pause) = (Staged::default(), Duration::from_secs(20));
        let long_ago = Instant::now().checked_sub(2 * pause).expect("the machine has run for a minute");
        let (hers, his) = (SegmentId([1; 16]), SegmentId([2; 16]));
        for (id, owner) in [(hers, "alice"), (his, "bob")] {
            staged.add(&[SegmentRef { id, bytes: 1 }], &Outcome::Kept(vec![id]), owner);
            staged.goes_on(owner, long_ago);
        }
        assert_eq!(staged.idle(Some("bob"), pause), [his]);
        assert_eq!(staged.idle(None, pause).len(), 2);
        staged.goes_on("bob", Instant::now());
        assert_eq!(staged.idle(None, pause), [hers]);
    }
}
