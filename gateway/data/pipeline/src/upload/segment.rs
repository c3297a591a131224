//! Segments on their way into the metadata.

use crate::engine::Shared;
use holdfast_core::ids::{DomainId, SegmentId};
use holdfast_meta_raft_machine::{
    ask::PlainChunksOf,
    command::{Command, Request},
    records::ChunkRef,
};
use holdfast_meta_raft_server::MetaError;

/// A segment that a commit registers.
#[derive(Debug, Clone)]
pub struct NewSegment {
    pub id: SegmentId,
    pub chunks: Vec<ChunkRef>,
    /// What its chunks are before they are sealed; nothing where they are not, or with a key that the system does not have.
    pub plain: Vec<ChunkRef>,
}

impl NewSegment {
    /// Its chunks as devices know them.
    pub fn plain(&self) -> &[ChunkRef] {
        if self.plain.is_empty() { &self.chunks } else { &self.plain }
    }

    /// What registers it. The last request changes nothing for readers of S3: a cluster that is being upgraded may refuse it.
    pub fn register(&self, domain: DomainId) -> impl Iterator<Item = Request> + use<> {
        let register = Command::RegisterSegment { id: self.id, domain, chunks: self.chunks.clone() };
        let name = Command::NameChunks { segment: self.id, plain: self.plain.clone() };
        let name = (!self.plain.is_empty()).then(|| Request::idempotent(name));
        std::iter::once(Request::idempotent(register)).chain(name)
    }
}

impl Shared {
    /// What the chunks of a segment are before they are sealed; `None` where nobody has said it.
    ///
    /// # Errors
    /// Where the metadata cannot be read.
    pub async fn plain_chunks(&self, id: SegmentId) -> Result<Option<Vec<ChunkRef>>, MetaError> {
        match self.meta.ask(PlainChunksOf { id }).await {
            // A member of the version before has none.
            Err(MetaError::Refused(_)) => Ok(None),
            other => Ok(other?.map(|plain| plain.0)),
        }
    }
}
