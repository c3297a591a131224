//! Uploads the chunks of one file that the server lacks.

use crate::Api;
use bytes::Bytes;
use holdfast_client_engine::{
    chunks,
    delta::{Base, Encoder, bases, may_be_of_delta, same_offsets},
    error::Result,
    server::{Server, reference},
    staging::{StagedFrom, Staging, segments},
};
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{NamedVersion, Put};
use std::{collections::HashSet, time::UNIX_EPOCH};

type Chunk = (ChunkId, u32);

pub trait ChunkSource {
    /// The bytes of the chunk at `offset`, verified against its id.
    fn read_chunk(&self, offset: u64, chunk: Chunk) -> impl Future<Output = Result<Bytes>> + Send;
}

/// A file on its way to a space.
pub struct Outgoing<'a, S> {
    pub api: &'a Api,
    pub space: &'a str,
    /// The file's path on the server, if it is known before the commit.
    pub path: Option<&'a [u8]>,
    pub source: &'a S,
    /// The size of the version that it replaces.
    pub bytes_before: u64,
}

impl<S: ChunkSource> Outgoing<'_, S> {
    /// Sends the chunks that `versions` do not have. Returns a `Put` that has only the file's chunks or segments.
    ///
    /// # Errors
    /// The source's, the network's and the server's.
    pub async fn send(self, chunks: &[Chunk], versions: &[NamedVersion]) -> Result<Put> {
        if !StagedFrom::default().has(chunks::size(chunks), versions.is_empty()) {
            let base = self.base(chunks, versions).await?;
            self.send_chunks((0, chunks), (versions, base.as_slice()), 0).await?;
            return Ok(Put { chunks: chunks.iter().map(reference).collect(), ..Put::default() });
        }
        let mut staging = Staging::new(chunks, self.bytes_before);
        if let Some(path) = self.path {
            staging = staging.offered_at(path, versions);
        }
        let now_ns = || UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() as i64;
        while let Some(segment) = staging.next(self.api, self.space, now_ns()).await? {
            let chunks = (segment.range.start, segment.chunks);
            let base = Base::of(versions, self.bytes_before, same_offsets(self.bytes_before, chunks));
            self.send_chunks(chunks, (&segment.near(versions), base.as_slice()), segment.behind).await?;
            self.api.stage(self.space, segment.chunks, segment.part).await?;
        }
        Ok(Put { segments: segments(chunks), ..Put::default() })
    }

    /// The first of `versions`, as the base of deltas.
    async fn base(&self, chunks: &[Chunk], versions: &[NamedVersion]) -> Result<Option<Base>> {
        let Some(first) = versions.first() else { return Ok(None) };
        match self.api.manifest(self.space, &first.path, first.of).await {
            Ok(old) => Ok(Base::of(versions, old.file.bytes, bases((0, &old.chunks), (0, chunks)))),
            Err(error) if error.code().is_some() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Sends chunks that begin at an offset. The server refuses if it has no room for them and `coming` further bytes.
    async fn send_chunks(
        &self,
        chunks: (u64, &[Chunk]),
        (versions, bases): (&[NamedVersion], &[Base]),
        coming: u64,
    ) -> Result<()> {
        match self.send_missing(chunks, (versions, bases), coming).await {
            // An upload that broke over TCP continues over QUIC.
            Err(error) if error.is_broken_link() => {
                self.send_missing(chunks, (versions, bases), coming).await
            }
            Err(error) if !bases.is_empty() && may_be_of_delta(&error) => {
                self.send_missing(chunks, (versions, &[]), coming).await
            }
            done => done,
        }
    }

    async fn send_missing(
        &self,
        (mut offset, chunks): (u64, &[Chunk]),
        (versions, bases): (&[NamedVersion], &[Base]),
        coming: u64,
    ) -> Result<()> {
        let ids: Vec<_> = chunks.iter().map(|(id, _)| *id).collect();
        let known = self.api.have(self.space, &ids, versions).await?;
        let (mut missing, mut seen) = (Vec::new(), HashSet::new());
        for (chunk, is_known) in chunks.iter().zip(known) {
            if !is_known && seen.insert(chunk.0) {
                missing.push((offset, *chunk));
            }
            offset += u64::from(chunk.1);
        }
        if missing.is_empty() {
            return Ok(());
        }
        let bytes: u64 = missing.iter().map(|(_, (_, length))| u64::from(*length)).sum();
        let ids: Vec<ChunkId> = missing.iter().map(|(_, (id, _))| *id).collect();
        let mut sending = self.api.upload(self.space, bytes + coming).await?;
        let mut encoder = Encoder::new(self.api, self.space, bases);
        for (at, (offset, chunk)) in missing.into_iter().enumerate() {
            encoder.send(&mut *sending, &ids[at..], self.source.read_chunk(offset, chunk).await?).await?;
        }
        sending.finish().await
    }
}
