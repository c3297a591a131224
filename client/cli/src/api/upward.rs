//! Chunks on their way to the server: many go in parts, for each of which there are receipts.
//!
//! Nothing that was sent is kept here. After a failure the caller asks what the server has, and sends the rest.

use super::{
    Api,
    bulk::{Bulk, TCP_PATIENCE},
};
use async_trait::async_trait;
use bytes::Bytes;
use holdfast_client_engine::{
    error::{Error, Result, plain},
    server::Sending,
};
use holdfast_client_link::{LinkError, PATIENCE, Stream};
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{Chunk, Piece, Upload, call::Call as Asked, reply::Reply};
use std::{
    io,
    time::{Duration, Instant},
};
use tokio::time::timeout;

/// Bytes that are sent in one part.
const PART_BYTES: u64 = 16 << 20;

pub(super) struct Upward<'a> {
    space: String,
    bulk: Bulk,
    /// Bytes that are still to be sent.
    left: u64,
    long: bool,
    part: Part<'a>,
    /// The part before, until it is durable.
    before: Option<Part<'a>>,
}

impl<'a> Upward<'a> {
    /// The first part goes as any call: over QUIC a refusal is heard at once, and it shows how fast the line is.
    pub async fn begin(api: &'a Api, space: &str, bytes: u64) -> Result<Self> {
        let long = bytes > PART_BYTES;
        let upload = Upload { space: space.to_owned(), bytes, receipts: long };
        let part = Part::new(api, api.say(Asked::Upload(upload)).await?, false);
        Ok(Self { space: space.to_owned(), bulk: Bulk::default(), left: bytes, long, part, before: None })
    }

    async fn send(&mut self, id: ChunkId, data: Bytes, base: Option<Piece>) -> Result<()> {
        if self.long && self.part.bytes >= PART_BYTES {
            self.begin_part().await?;
        }
        self.left = self.left.saturating_sub(data.len() as u64);
        self.part.chunks.extend(self.long.then_some(id));
        self.part.send(Chunk { id: id.as_bytes().to_vec(), data, base }).await
    }

    async fn begin_part(&mut self) -> Result<()> {
        self.part.finish().await?;
        let api = self.part.api;
        let asked = Asked::Upload(Upload { space: self.space.clone(), bytes: self.left, receipts: true });
        let is_fast = self.part.began.elapsed() < TCP_PATIENCE;
        let next = if is_fast && let Some(stream) = self.bulk.say(api, &asked, self.left).await {
            Part::new(api, stream, true)
        } else {
            Part::new(api, api.say(asked).await?, false)
        };
        match self.before.replace(std::mem::replace(&mut self.part, next)) {
            Some(before) => before.settle().await,
            None => Ok(()),
        }
    }
}

#[async_trait]
impl Sending for Upward<'_> {
    async fn chunk(&mut self, id: ChunkId, data: Bytes) -> Result<()> {
        self.send(id, data, None).await
    }

    async fn delta(&mut self, id: ChunkId, delta: Bytes, base: Piece) -> Result<()> {
        self.send(id, delta, Some(base)).await
    }

    async fn finish(self: Box<Self>) -> Result<()> {
        let Self { mut part, before, .. } = *self;
        part.finish().await?;
        if let Some(before) = before {
            before.settle().await?;
        }
        part.settle().await
    }
}

/// One call of an upload.
struct Part<'a> {
    api: &'a Api,
    stream: Stream,
    /// It goes over TCP, beside the connection of all other calls.
    is_bulk: bool,
    began: Instant,
    bytes: u64,
    chunks: Vec<ChunkId>,
}

impl<'a> Part<'a> {
    fn new(api: &'a Api, stream: Stream, is_bulk: bool) -> Self {
        Self { api, stream, is_bulk, began: Instant::now(), bytes: 0, chunks: Vec::new() }
    }

    async fn send(&mut self, chunk: Chunk) -> Result<()> {
        self.api.limits.up(chunk.data.len()).await;
        self.bytes += chunk.data.len() as u64;
        let patience = if self.is_bulk { TCP_PATIENCE } else { Duration::MAX };
        let error = match timeout(patience, self.stream.send(&chunk)).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(error)) => error,
            Err(late) => io::Error::from(late).into(),
        };
        // Whoever refuses says why.
        let why = self.stream.reply(Duration::from_secs(1)).await.err();
        Err(self.failed(why.unwrap_or(error)).await)
    }

    async fn finish(&mut self) -> Result<()> {
        match self.stream.finish().await {
            Ok(()) => Ok(()),
            Err(error) => Err(self.failed(error).await),
        }
    }

    /// Waits until it is durable.
    async fn settle(mut self) -> Result<()> {
        match self.stream.reply(PATIENCE).await {
            Ok(Some(Reply::Done(done))) => {
                self.api.receipts.keep(&self.chunks, &done);
                Ok(())
            }
            Ok(_) => plain("the server did not take what was sent"),
            Err(error) => Err(self.failed(error).await),
        }
    }

    /// Has the next attempt take another connection, where this one is at fault.
    async fn failed(&self, error: LinkError) -> Error {
        match error.code() {
            Some(_) => {}
            None if self.is_bulk => self.api.give_up_tcp().await,
            None => self.api.forget().await,
        }
        error.into()
    }
}
