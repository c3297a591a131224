//! Chunks on their way to the server: many go in parts, and the server gives receipts as they become durable.
//!
//! Nothing that was sent is kept here. After a failure the caller asks what the server has, and sends the rest.

use super::{
    Api,
    bulk::{Bulk, TCP_PATIENCE},
};
use async_trait::async_trait;
use bytes::Bytes;
use holdfast_client_engine::{
    error::{Error, Result},
    server::Sending,
};
use holdfast_client_link::{LinkError, PATIENCE, Stream, patience_for};
use holdfast_core::{ids::ChunkId, limits::PACK_BYTES};
use holdfast_proto::sync::{Chunk, Piece, Upload, call::Call as Asked, reply::Reply};
use std::{
    collections::VecDeque,
    io,
    time::{Duration, Instant},
};
use tokio::time::timeout;

/// Bytes that are sent in one part.
const PART_BYTES: u64 = 16 << 20;

/// Finished parts that may still wait for their receipts. On a long path, one part is only about a window of data, so waiting
/// for it would drain the connection.
const UNSETTLED_MAX: usize = 2;

pub(super) struct Upward<'a> {
    space: String,
    bulk: Bulk,
    /// Bytes that are still to be sent.
    left: u64,
    /// It is more than the server stores in one go.
    long: bool,
    part: Part<'a>,
    /// Earlier parts until they are durable, oldest first.
    before: VecDeque<Part<'a>>,
}

impl<'a> Upward<'a> {
    /// The first part goes as any call: over QUIC a refusal is heard at once, and it shows how fast the line is.
    pub async fn begin(api: &'a Api, space: &str, bytes: u64) -> Result<Self> {
        let long = bytes > PACK_BYTES as u64;
        let upload = Upload { space: space.to_owned(), bytes, receipts: long, progress: true };
        let part = Part::new(api, api.say(Asked::Upload(upload)).await?, false);
        Ok(Self {
            space: space.to_owned(),
            bulk: Bulk::default(),
            left: bytes,
            long,
            part,
            before: VecDeque::new(),
        })
    }

    async fn send(&mut self, id: ChunkId, data: Bytes, base: Option<Piece>) -> Result<()> {
        if self.long && self.part.bytes >= PART_BYTES {
            self.begin_part().await?;
        }
        self.left = self.left.saturating_sub(data.len() as u64);
        self.part.chunks.extend(self.long.then_some(id));
        let mut sent = self.part.send(Chunk { id: id.as_bytes().to_vec(), data, base }).await;
        // After a failure, too: what has a receipt is not sent again.
        for before in &mut self.before {
            sent = sent.and(before.hear().await);
        }
        sent
    }

    async fn begin_part(&mut self) -> Result<()> {
        self.part.finish().await?;
        let api = self.part.api;
        let upload = Upload { space: self.space.clone(), bytes: self.left, receipts: true, progress: true };
        let asked = Asked::Upload(upload);
        let is_fast = self.part.began.elapsed() < TCP_PATIENCE;
        let next = if is_fast && let Some(stream) = self.bulk.say(api, &asked, self.left).await {
            Part::new(api, stream, true)
        } else {
            Part::new(api, api.say(asked).await?, false)
        };
        self.before.push_back(std::mem::replace(&mut self.part, next));
        if self.before.len() > UNSETTLED_MAX
            && let Some(oldest) = self.before.pop_front()
        {
            oldest.settle().await?;
        }
        Ok(())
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
        for before in before {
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
    /// Bytes of its largest chunk.
    largest: usize,
    /// Those that were sent, and have no receipt yet.
    chunks: Vec<ChunkId>,
    is_durable: bool,
}

impl<'a> Part<'a> {
    fn new(api: &'a Api, stream: Stream, is_bulk: bool) -> Self {
        let began = Instant::now();
        Self { api, stream, is_bulk, began, bytes: 0, largest: 0, chunks: Vec::new(), is_durable: false }
    }

    async fn send(&mut self, chunk: Chunk) -> Result<()> {
        self.api.limits.up(chunk.data.len()).await;
        self.bytes += chunk.data.len() as u64;
        self.largest = self.largest.max(chunk.data.len());
        let patience = if self.is_bulk { TCP_PATIENCE } else { Duration::MAX };
        let error = match timeout(patience, self.stream.send(&chunk)).await {
            Ok(Ok(())) => return self.hear().await,
            Ok(Err(error)) => error,
            Err(late) => io::Error::from(late).into(),
        };
        // Whoever refuses says why.
        let why = self.take_replies(Duration::from_secs(1)).await.err();
        Err(self.failed(why.unwrap_or(error)).await)
    }

    async fn finish(&mut self) -> Result<()> {
        match self.stream.finish().await {
            Ok(()) => Ok(()),
            Err(error) => Err(self.failed(error).await),
        }
    }

    /// Takes the replies that have come.
    async fn hear(&mut self) -> Result<()> {
        let heard = async {
            while !self.is_durable && self.stream.has_news().await? {
                self.take_reply(PATIENCE).await?;
            }
            Ok(())
        };
        match heard.await {
            Ok(()) => Ok(()),
            Err(error) => Err(self.failed(error).await),
        }
    }

    /// Waits until it is durable. Megabytes may still be in the connection's buffers, which takes minutes on a slow line: it is the
    /// pause between two replies that is limited.
    async fn settle(mut self) -> Result<()> {
        let patience = if self.is_bulk { PATIENCE } else { patience_for(self.largest) };
        match self.take_replies(patience).await {
            Ok(()) => Ok(()),
            Err(error) => Err(self.failed(error).await),
        }
    }

    async fn take_replies(&mut self, patience: Duration) -> Result<(), LinkError> {
        while !self.is_durable {
            self.take_reply(patience).await?;
        }
        Ok(())
    }

    async fn take_reply(&mut self, patience: Duration) -> Result<(), LinkError> {
        let reply = self.stream.reply(patience).await?;
        let Some(Reply::Stored(done) | Reply::Done(done)) = &reply else {
            return Err(io::Error::other("the server did not confirm the upload").into());
        };
        self.api.receipts.keep(&mut self.chunks, done);
        self.is_durable = matches!(reply, Some(Reply::Done(_)));
        Ok(())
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
