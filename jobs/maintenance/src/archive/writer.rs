//! Writing pieces of the archive: a pack each, and an object that keeps the pack alive.

use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{BucketId, ChunkId},
};
use holdfast_gateway_pipeline::engine::{Engine, EngineError, new_segment_id};
use holdfast_meta_raft_archive::{ATTEMPTS, ArchiveKey, BUCKET, DOMAIN, Origin, Piece, StreamId};
use holdfast_meta_raft_machine::{
    ask::{BucketNamed, CurrentVersion, DamagedObjects, DegradedPacks, Listing, PackOf},
    command::{Command, Condition, NewContent, NewObject, Outcome, Rejection, Request},
    health::{DamageCursor, DamagedVersion},
    list::ListRequest,
    records::{Archive, ArchivedState, Attributes, ChunkRef, Etag, Pool, SegmentRef},
};
use holdfast_meta_raft_server::{MetaError, MetaHandle};
use std::time::Duration;
use tokio::{task::JoinSet, time::Instant};

/// Plain bytes of records in one piece, roughly. With one more record it is below a pack's size, whatever does not compress.
pub const PAGE_BYTES: usize = 2 << 20;

/// Pages of a state that wait for the devices.
const PAGES: usize = 2;

/// Pieces of a state that are written at the same time: one for so many devices, within these bounds.
const DEVICES_PER_PIECE: usize = 12;
const PIECES_AT_ONCE: (usize, usize) = (2, 32);

/// How long a piece is tried again that the pool or the metadata does not take, and the pause between two tries. Giving up
/// ends the run, and with it a state that is half written.
const PATIENCE: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Keys that are looked at together.
const KEYS: usize = 1000;

/// Pages of the archive's objects that one search for lost pieces reads, so that it never holds up the log for long.
const SEARCH_PAGES: usize = 8;

/// Writes pieces for a leader. Cheap to clone.
#[derive(Clone)]
pub struct Writer {
    meta: MetaHandle,
    engine: Engine,
    key: ArchiveKey,
    /// The first pool as it was when the run began. The names of pieces depend on it.
    pub pool: Pool,
    pub origin: Origin,
    /// The archive's own.
    pub bucket: BucketId,
}

/// The object that keeps a piece: its stream, then its number, in hexadecimal.
fn key_of(stream: &StreamId, number: u64) -> Vec<u8> {
    format!("{}/{number:016x}", hex::encode(stream)).into_bytes()
}

/// Stream and number of a piece's object.
fn parse_key(key: &[u8]) -> Option<(StreamId, u64)> {
    let (stream, number) = std::str::from_utf8(key).ok()?.split_once('/')?;
    let mut bytes = [0; 16];
    hex::decode_to_slice(stream, &mut bytes).ok()?;
    Some((bytes, u64::from_str_radix(number, 16).ok()?))
}

/// Whether a recovery from `archive` reads this piece.
fn is_part_of(archive: &Archive, stream: &StreamId, number: u64) -> bool {
    archive.state.is_some_and(|state| state.stream == *stream)
        || archive.logs.iter().any(|log| log.stream == *stream && number >= log.piece)
}

impl Writer {
    pub async fn new(meta: MetaHandle, engine: Engine, key: ArchiveKey) -> Result<Self, EngineError> {
        let topology = meta.topology().await?;
        let origin = Origin::of(&topology);
        let pool = topology.pool.clone().ok_or(EngineError::Archive("there is no pool yet"))?;
        let named = BucketNamed { name: BUCKET.to_owned() };
        let bucket = match meta.ask(named).await? {
            Some(bucket) => bucket.id,
            None => {
                let chunker = ChunkerProfile::V1;
                let create = Command::CreateBucket { name: BUCKET.to_owned(), domain: DOMAIN, chunker };
                let made = meta.request(Request::idempotent(create)).await?.accepted()?;
                let Outcome::Bucket(id) = made else {
                    return Err(EngineError::Archive(
                        "cannot create the internal bucket that stores the metadata archive",
                    ));
                };
                id
            }
        };
        Ok(Self { meta, engine, key, pool, origin, bucket })
    }

    /// Has the metadata take commands, all of them.
    pub async fn commit(&self, commands: Vec<Command>) -> Result<(), EngineError> {
        let requests = commands.into_iter().map(Request::idempotent).collect();
        for outcome in self.meta.submit(requests).await? {
            outcome.accepted()?;
        }
        Ok(())
    }

    /// Writes a piece under one of its names; durable and known to the metadata when this returns, and then `note` too.
    pub async fn write(
        &self,
        stream: &StreamId,
        number: u64,
        piece: Piece,
        note: Option<Command>,
    ) -> Result<(), EngineError> {
        let (key, stream) = (self.key.clone(), *stream);
        let sealing = tokio::task::spawn_blocking(move || piece.seal(&key, &stream, number, rand::random()));
        let sealed = sealing.await.map_err(|_| EngineError::ShuttingDown)?;
        // Every try writes these same bytes, because an earlier one may have been registered.
        let sealed =
            sealed.map_err(|_| EngineError::Archive("a piece of the archive cannot be encrypted"))?;
        let given_up = Instant::now() + PATIENCE;
        while let Err(error) = self.write_sealed(&stream, number, &sealed).await {
            let may_pass = matches!(error, EngineError::Archive(_) | EngineError::Meta(MetaError::Busy));
            let is_current = self.meta.leads() && Origin::of(&*self.meta.local_topology()?) == self.origin;
            if !may_pass || !is_current || Instant::now() >= given_up {
                return Err(error);
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        // Only what is there is noted: commands of one submission do not share a fate.
        self.commit(note.into_iter().collect()).await
    }

    async fn write_sealed(&self, stream: &StreamId, number: u64, sealed: &[u8]) -> Result<(), EngineError> {
        let chunk = ChunkRef { id: ChunkId::of(sealed), plain: sealed.len() as u32 };
        // Groups that are whole first, then any that take it. A name is never used for anything else.
        for attempt in 0..ATTEMPTS {
            let id = self.key.name(stream, number, attempt, self.pool.pg_count, self.origin);
            let whole = attempt < ATTEMPTS / 2;
            let Some(pack) = self.engine.shared.write_named(id, DOMAIN, sealed, whole).await? else {
                continue;
            };
            let segment = new_segment_id();
            let content = vec![SegmentRef { id: segment, bytes: sealed.len() as u64 }];
            let commands = vec![
                Command::RegisterPack(pack),
                Command::RegisterSegment { id: segment, domain: DOMAIN, chunks: vec![chunk] },
                Command::PutObject {
                    bucket: self.bucket,
                    key: key_of(stream, number),
                    condition: Condition::Always,
                    object: NewObject {
                        bytes: sealed.len() as u64,
                        etag: Etag::Md5([0; 16]),
                        content: NewContent::Segments(content),
                        attributes: Attributes::default(),
                        checksum: None,
                        parts: Vec::new(),
                    },
                },
            ];
            match self.commit(commands).await {
                // Its group has moved meanwhile: under another name it is in another.
                Err(EngineError::Rejected(Rejection::StaleEpoch { .. })) => {
                    self.engine.shared.placement.refresh().await?
                }
                result => return result,
            }
        }
        Err(EngineError::Archive("no placement group is writable"))
    }

    /// Archives the whole state as it is now: where it is, and how many bytes it was.
    pub async fn write_state(self, stream: StreamId) -> Result<(ArchivedState, u64), EngineError> {
        let (send, mut pages) = tokio::sync::mpsc::channel(PAGES);
        let meta = self.meta.clone();
        let export = tokio::task::spawn_blocking(move || {
            meta.export(PAGE_BYTES, |page| send.blocking_send(page).is_ok())
        });
        let devices = self.meta.local_topology()?.devices.len();
        let at_once = (devices / DEVICES_PER_PIECE).clamp(PIECES_AT_ONCE.0, PIECES_AT_ONCE.1);
        let (mut writes, mut pieces, mut bytes) = (JoinSet::new(), 0, 0);
        while let Some(page) = pages.recv().await {
            bytes +=
                page.iter().map(|(key, value): &(Vec<u8>, Vec<u8>)| key.len() + value.len()).sum::<usize>();
            let this = self.clone();
            writes.spawn(async move { this.write(&stream, pieces, Piece::State(page), None).await });
            pieces += 1;
            if writes.len() >= at_once
                && let Some(written) = writes.join_next().await
            {
                written.map_err(|_| EngineError::ShuttingDown)??;
            }
        }
        while let Some(written) = writes.join_next().await {
            written.map_err(|_| EngineError::ShuttingDown)??;
        }
        let index = export.await.map_err(|_| EngineError::ShuttingDown)??;
        Ok((ArchivedState { stream, pieces, index }, bytes as u64))
    }

    /// Whether an archive's state is there, written with this key.
    pub async fn has(&self, archive: &Archive) -> Result<bool, EngineError> {
        let Some(state) = archive.state else { return Ok(false) };
        let first = CurrentVersion { bucket: self.bucket, key: key_of(&state.stream, 0) };
        if self.meta.ask(first).await?.is_none() {
            return Ok(false);
        }
        for attempt in 0..ATTEMPTS {
            let id = self.key.name(&state.stream, 0, attempt, self.pool.pg_count, self.origin);
            if self.meta.ask(PackOf { id }).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether a piece of `archive` is recorded as lost. Devices that are only down do not count. A large archive takes
    /// several calls, each of which continues at `search`.
    pub async fn has_lost_piece(
        &self,
        archive: &Archive,
        search: &mut Option<DamageCursor>,
    ) -> Result<bool, EngineError> {
        // Lost packs sort first, among those without a spare shard.
        let worst = self.meta.ask(DegradedPacks { after: None, limit: 1 }).await?;
        if worst.first().is_none_or(|(spare, _)| *spare > 0) {
            return Ok(false);
        }
        let is_needed = |found: &DamagedVersion| {
            found.bucket == BUCKET
                && parse_key(&found.key).is_some_and(|(stream, number)| is_part_of(archive, &stream, number))
        };
        for _ in 0..SEARCH_PAGES {
            let from = search.take().unwrap_or_else(|| DamageCursor::start_of(BUCKET.to_owned()));
            let question = DamagedObjects { unreachable: Vec::new(), from, limit: KEYS as u32 };
            let page = self.meta.ask(question).await?;
            if page.versions.iter().any(is_needed) {
                return Ok(true);
            }
            *search = page.next.filter(|next| next.bucket == BUCKET);
            if search.is_none() {
                break;
            }
        }
        Ok(false)
    }

    /// Deletes pieces that `archive` does not need, and that are not of the state that is being written.
    pub async fn clean(&self, archive: &Archive, writing: Option<StreamId>) -> Result<(), EngineError> {
        let needed = |stream: &StreamId, number: u64| {
            writing.is_some_and(|writing| writing == *stream) || is_part_of(archive, stream, number)
        };
        let mut after = Vec::new();
        loop {
            let wanted = ListRequest { after: after.clone(), max: KEYS, ..ListRequest::default() };
            let page = self.meta.ask(Listing { bucket: self.bucket, wanted }).await?;
            let keys: Vec<Vec<u8>> = page.items.iter().map(|item| item.name().to_vec()).collect();
            let stale = keys
                .iter()
                .filter(|key| parse_key(key).is_some_and(|(stream, number)| !needed(&stream, number)));
            let delete = |key: &Vec<u8>| Command::DeleteObject {
                bucket: self.bucket,
                key: key.clone(),
                condition: Condition::Always,
            };
            let requests: Vec<_> = stale.map(delete).map(Request::idempotent).collect();
            if !requests.is_empty() {
                for outcome in self.meta.submit(requests).await? {
                    match outcome.accepted() {
                        Ok(_) | Err(Rejection::NoSuchKey) => {}
                        Err(rejection) => return Err(rejection.into()),
                    }
                }
            }
            match keys.last() {
                Some(last) if page.truncated => after = last.clone(),
                Some(_) | None => return Ok(()),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_are_found_by_their_keys() {
        let stream = [0xa5; 16];
        assert_eq!(parse_key(&key_of(&stream, 77)), Some((stream, 77)));
        assert!(key_of(&stream, 9) < key_of(&stream, 10));
        assert_eq!(parse_key(b"else"), None);
    }
}
