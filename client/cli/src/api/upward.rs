//! Chunks on their way to the server: many go in parts, for each of which there are receipts.
//!
//! Nothing that was sent is kept here. After a failure the caller asks what the server has, and sends the rest.

use super::{Api, bulk::Bulk, unexpected};
use async_trait::async_trait;
use bytes::Bytes;
use holdfast_client_engine::{
    error::{Error, Result, plain},
    server::Sending,
};
use holdfast_client_link::{LinkError, PATIENCE, Stream};
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{Chunk, Have, Piece, Upload, call::Call as Asked, reply::Reply};
use std::{io, time::Duration};

/// Bytes that are sent in one part.
const PART_BYTES: u64 = 16 << 20;

pub(super) struct Upward<'a> {
    api: &'a Api,
    space: String,
    bulk: Option<Bulk>,
    /// Bytes that are still to be sent.
    left: u64,
    long: bool,
    part: Part,
    /// The part before, until it is durable.
    before: Option<Part>,
}

struct Part {
    stream: Stream,
    bytes: u64,
    chunks: Vec<ChunkId>,
}

impl<'a> Upward<'a> {
    pub async fn begin(api: &'a Api, space: &str, bytes: u64) -> Result<Self> {
        let long = bytes > PART_BYTES;
        let upload = Upload { space: space.to_owned(), bytes, receipts: long };
        let (stream, bulk) = api.begin_transfer(Asked::Upload(upload), bytes).await?;
        let part = Part { stream, bytes: 0, chunks: Vec::new() };
        Ok(Self { api, space: space.to_owned(), bulk, left: bytes, long, part, before: None })
    }

    async fn send(&mut self, id: ChunkId, data: Bytes, base: Option<Piece>) -> Result<()> {
        let bytes = data.len() as u64;
        if self.long && self.part.bytes >= PART_BYTES {
            self.begin_part().await?;
        }
        self.api.limits.up(data.len()).await;
        let chunk = Chunk { id: id.as_bytes().to_vec(), data, base };
        if let Err(error) = self.part.stream.send(&chunk).await {
            // Whoever refuses says why.
            self.api.next(&mut self.part.stream, Duration::from_secs(1)).await?;
            return Err(error.into());
        }
        self.left = self.left.saturating_sub(bytes);
        self.part.bytes += bytes;
        if self.long {
            self.part.chunks.push(id);
        }
        Ok(())
    }

    async fn begin_part(&mut self) -> Result<()> {
        let upload = Upload { space: self.space.clone(), bytes: self.left, receipts: true };
        let stream = match &self.bulk {
            Some(bulk) => bulk.say(Asked::Upload(upload)).await?,
            None => self.api.say(Asked::Upload(upload)).await?,
        };
        let mut ended = std::mem::replace(&mut self.part, Part { stream, bytes: 0, chunks: Vec::new() });
        ended.stream.finish().await?;
        match self.before.replace(ended) {
            Some(mut before) => settle(self.api, &mut before).await,
            None => Ok(()),
        }
    }

    async fn end(&mut self) -> Result<()> {
        self.part.stream.finish().await?;
        if let Some(before) = &mut self.before {
            settle(self.api, before).await?;
        }
        settle(self.api, &mut self.part).await?;
        match (&self.bulk, self.part.chunks.last()) {
            (Some(_), Some(last)) => self.check_same_gateway(*last).await,
            _ => Ok(()),
        }
    }

    /// A load balancer may lead TCP to another gateway than QUIC. The one that commits knows nothing of a chunk then, until it is
    /// shown the receipts.
    async fn check_same_gateway(&self, sent: ChunkId) -> Result<()> {
        let have =
            Have { space: self.space.clone(), chunks: vec![sent.as_bytes().to_vec()], ..Have::default() };
        match self.api.call(Asked::Have(have)).await? {
            Reply::Had(had) if had.known == [true] => Ok(()),
            Reply::Had(_) => {
                Err(LinkError::Io(io::Error::other("TCP leads to another gateway than UDP")).into())
            }
            _ => unexpected(),
        }
    }

    /// Has the next attempt go over QUIC, where this one has broken over TCP.
    async fn noted(&self, done: Result<()>) -> Result<()> {
        if self.bulk.is_some() && matches!(done, Err(Error::Link(LinkError::Io(_)))) {
            self.api.give_up_tcp().await;
        }
        done
    }
}

/// Waits until a part is durable.
async fn settle(api: &Api, part: &mut Part) -> Result<()> {
    match api.next(&mut part.stream, PATIENCE).await? {
        Some(Reply::Done(done)) => {
            api.receipts.keep(&part.chunks, &done);
            Ok(())
        }
        Some(_) | None => plain("the server did not take what was sent"),
    }
}

#[async_trait]
impl Sending for Upward<'_> {
    async fn chunk(&mut self, id: ChunkId, data: Bytes) -> Result<()> {
        let sent = self.send(id, data, None).await;
        self.noted(sent).await
    }

    async fn delta(&mut self, id: ChunkId, delta: Bytes, base: Piece) -> Result<()> {
        let sent = self.send(id, delta, Some(base)).await;
        self.noted(sent).await
    }

    async fn finish(mut self: Box<Self>) -> Result<()> {
        let ended = self.end().await;
        self.noted(ended).await
    }
}
