//! What a device sends of a file that it has changed: chunks as what they differ in from those before (rsync's algorithm;
//! Tridgell and Mackerras, "The rsync algorithm", 1996), and lists of chunks as runs of those before.

use super::{
    Answer, At, DEVICE_CHUNKER, Refused, Session,
    read::show_chunk,
    refuse, say,
    shelf::{Shelf, Writing},
    version_ref,
};
use bytes::Bytes;
use fast_rsync::{Signature, SignatureOptions, apply_limited};
use futures::TryStreamExt;
use holdfast_client_link::{Stream, failure};
use holdfast_core::limits::CHUNK_BYTES_MAX;
use holdfast_gateway_bucket::recheck::Recheck;
use holdfast_gateway_common::seal::Seal;
use holdfast_gateway_files::Operation;
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::records::{Content, Extra, Version};
use holdfast_proto::sync::{
    Chunk, ChunkRef, Failure, Piece, Put, Range, ReadSignatures, failure::Code, reply::Reply,
};

/// How signatures are made: of blocks of so many bytes, each with so many bytes of its MD4, which nobody has to trust: what
/// comes out is held against its name.
const SIGNATURE: SignatureOptions = SignatureOptions { block_size: 2048, crypto_hash_size: 8 };

/// Signatures of one call.
const SIGNATURES_MAX: usize = 1024;

impl Session {
    pub(super) async fn read_signatures(&self, stream: &mut Stream, asked: ReadSignatures) -> Answer {
        let _one = self.one_of_few()?;
        let at = self.at(&asked.space).await?;
        let (version, extra) = at.version_to_read(&asked.path, asked.of.map(version_ref)).await?;
        let seal = at.cipher_of(&extra).await?;
        if asked.ranges.len() > SIGNATURES_MAX {
            refuse(Code::Malformed, "the request has too many byte ranges")?;
        }
        let lengths = asked.ranges.iter().map(|range| range.end.saturating_sub(range.start));
        let wanted = lengths.fold(0u64, u64::saturating_add);
        if wanted > version.bytes.saturating_mul(2) {
            refuse(Code::Malformed, "the requested byte ranges add up to more than twice the file's size")?;
        }
        self.admit_download(&at, wanted).await?;
        let recheck = Recheck::default();
        for range in asked.ranges {
            if recheck.is_due(range.end.saturating_sub(range.start)) {
                self.at(&asked.space).await?.require(Operation::Read, Some(&at.to_key(&asked.path)))?;
            }
            let piece = self.piece(&at, &version, range, seal.clone()).await?;
            let made = tokio::task::spawn_blocking(move || Signature::calculate(&piece, SIGNATURE));
            let signature = made.await.map_err(|_| EngineError::ShuttingDown)?;
            let data = signature.into_serialized().into();
            say(stream, Reply::Chunk(Chunk { data, ..Chunk::default() })).await?;
        }
        Ok(())
    }

    async fn piece(
        &self,
        at: &At,
        version: &Version,
        range: Range,
        seal: Option<Seal>,
    ) -> Result<Vec<u8>, Refused> {
        let Range { start, end } = range;
        // A device asks for the chunks of the old version, which may be large ones.
        let most = CHUNK_BYTES_MAX as u64;
        if start >= end || end > version.bytes || end - start > most {
            return refuse(Code::Malformed, "a requested byte range is outside the file, or too large");
        }
        let engine = &self.door.gateway().engine;
        let content = engine.content(at.bucket().bucket.id, version, start..end, seal).await?;
        let mut content = std::pin::pin!(content);
        let mut bytes = Vec::with_capacity((end - start) as usize);
        while let Some(some) = content.try_next().await? {
            bytes.extend_from_slice(&some);
        }
        Ok(bytes)
    }

    /// The bytes of a chunk that was sent as a delta.
    pub(super) async fn patched(&self, at: &At, delta: Bytes, base: Piece) -> Result<Bytes, Refused> {
        let (version, extra) = at.version_to_read(&base.path, base.of.map(version_ref)).await?;
        let seal = at.cipher_of(&extra).await?;
        let old = self.piece(at, &version, base.range.unwrap_or_default(), seal).await?;
        let most = DEVICE_CHUNKER.max();
        let applied = tokio::task::spawn_blocking(move || {
            let mut new = Vec::with_capacity(old.len());
            apply_limited(&old, &delta, &mut new, most).map(|()| new)
        });
        match applied.await.map_err(|_| EngineError::ShuttingDown)? {
            Ok(new) => Ok(new.into()),
            Err(_) => refuse(Code::Malformed, "the delta does not apply to the stored version of the file"),
        }
    }

    /// Writes out the chunks of a file that were told as runs of those of the version that it builds on, which the device
    /// may read: `room` of them at most. How many there are.
    pub(super) async fn write_out(
        &self,
        at: &At,
        writing: &Writing,
        put: &mut Put,
        number: u32,
        room: usize,
    ) -> Result<usize, Refused> {
        if put.runs.is_empty() {
            return Ok(put.chunks.len());
        }
        let malformed = || {
            Refused(failure(Code::Malformed, "the delta upload has an invalid base version or chunk list"))
        };
        let of = put.on.ok_or_else(malformed)?;
        let overtaken = |text: &str| Refused(Failure { at: number, ..failure(Code::Overtaken, text) });
        let (version, extra) = match at.version(&put.path, Some(version_ref(of))).await.map_err(Refused::from)
        {
            Err(Refused(missing)) if missing.code() == Code::NotFound => {
                return Err(overtaken("the version that this change is based on no longer exists"));
            }
            other => other?,
        };
        let needed = put.runs.iter().filter_map(|run| Some(run.first? as usize + run.count as usize)).max();
        let old = self.refs(at, writing, (&version, &extra), needed.unwrap_or_default().min(room)).await?;
        let (mut fresh, mut chunks) = (std::mem::take(&mut put.chunks).into_iter(), Vec::new());
        for run in std::mem::take(&mut put.runs) {
            let count = run.count as usize;
            if chunks.len() + count > room {
                return refuse(Code::Invalid, "the file has too many chunks for one commit");
            }
            match run.first.map(|first| first as usize) {
                Some(first) => chunks.extend_from_slice(old.get(first..first + count).ok_or_else(malformed)?),
                None => {
                    let before = chunks.len();
                    chunks.extend(fresh.by_ref().take(count));
                    if chunks.len() - before != count {
                        return Err(malformed());
                    }
                }
            }
        }
        put.chunks = chunks;
        // What was read counts as what was told.
        Ok(put.chunks.len().max(old.len()))
    }

    /// The first chunks of a version, so many at least if it has them, which the device may lean on from now on.
    async fn refs(
        &self,
        at: &At,
        writing: &Writing,
        (version, extra): (&Version, &Extra),
        needed: usize,
    ) -> Result<Vec<ChunkRef>, Refused> {
        let gone = || {
            Refused(failure(
                Code::ChunksGone,
                "the previous version's chunks cannot be reused: upload the whole file",
            ))
        };
        let Content::Segments(segments) = &version.content else { return Err(gone()) };
        let seal = at.cipher_of(extra).await?;
        let (sent, mut refs) = (self.door.sent.by(&at.who, at.bucket()), Vec::new());
        for segment in segments {
            let (domain, chunks) = self.named(at, segment.id, extra).await?.ok_or_else(gone)?;
            if Shelf::new(domain, seal.as_ref()) != writing.shelf {
                return Err(gone());
            }
            sent.may_read(writing.shelf, chunks.iter().copied());
            refs.extend(chunks.into_iter().map(show_chunk));
            if refs.len() >= needed {
                break;
            }
        }
        Ok(refs)
    }
}
