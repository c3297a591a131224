//! What devices call chunks, and what is stored of them: in a space that encrypts, chunks are sealed before they are named.
//! Devices have no keys, and know all chunks by their plain bytes.

use super::{At, DEVICE_CHUNKER, Refused, Session};
use bytes::Bytes;
use holdfast_client_link::failure;
use holdfast_core::ids::{ChunkId, DomainId, NodeId, PoolId, SegmentId, VersionId};
use holdfast_gateway_bucket::encryption::Encryption;
use holdfast_gateway_common::seal::{SEAL_BYTES, Seal};
use holdfast_gateway_pipeline::upload::NewSegment;
use holdfast_meta_raft_machine::{
    ask::{SegmentOf, VersionsOf},
    command::{NewContent, NewObject},
    records::{Attributes, ChunkRef, Content, ENCRYPTION, Etag, Extra, SegmentRef, Version},
};
use holdfast_proto::sync::{Failure, VersionOf, failure::Code};
use std::collections::BTreeMap;

/// Bytes of one commit that can be read, sealed and written again while a device waits.
pub(super) const SEALED_AGAIN_MAX: u64 = 128 << 20;

/// Where chunks are, and under which key: what is on one shelf is of no use to files on another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Shelf {
    pub domain: DomainId,
    /// Tells keys apart; `None` for chunks that are not sealed.
    key: Option<[u8; 16]>,
}

impl Shelf {
    pub fn new(domain: DomainId, seal: Option<&Seal>) -> Self {
        let key = seal.and_then(|seal| seal.id().first_chunk().copied());
        Self { domain, key }
    }

    pub fn is_sealed(&self) -> bool {
        self.key.is_some()
    }

    /// What tells it from others.
    pub fn name_bytes(&self) -> Vec<u8> {
        [self.domain.0.to_le_bytes().as_slice(), self.key.as_ref().map_or(&[], |key| key.as_slice())].concat()
    }

    /// A segment of chunks that are on it.
    pub fn segment(&self, id: SegmentId, chunks: &[Named]) -> NewSegment {
        let plain = chunks.iter().filter(|_| self.is_sealed()).map(|chunk| chunk.plain).collect();
        NewSegment { id, chunks: chunks.iter().map(|chunk| chunk.stored).collect(), plain }
    }

    /// A chunk on it that devices call `id`.
    pub fn name(&self, id: ChunkId, stored: ChunkRef) -> Named {
        let seal = if self.is_sealed() { SEAL_BYTES } else { 0 };
        Named { plain: ChunkRef { id, plain: stored.plain.saturating_sub(seal) }, stored }
    }
}

/// A chunk as devices know it, and as it is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Named {
    pub plain: ChunkRef,
    pub stored: ChunkRef,
}

impl From<ChunkRef> for Named {
    /// One that is not sealed.
    fn from(chunk: ChunkRef) -> Self {
        Self { plain: chunk, stored: chunk }
    }
}

/// How what devices write to a space is stored.
#[derive(Clone)]
pub(super) struct Writing {
    pub shelf: Shelf,
    pub encryption: Option<Encryption>,
}

impl Writing {
    /// Of whoever writes no bytes.
    pub fn nothing() -> Self {
        Self { shelf: Shelf::new(PoolId::FIRST.domain(), None), encryption: None }
    }

    /// A chunk that a device has sent, as it is to be stored.
    pub fn store(&self, id: ChunkId, data: Bytes) -> (Named, Bytes) {
        let plain = ChunkRef { id, plain: data.len() as u32 };
        match &self.encryption {
            None => (plain.into(), data),
            Some(encryption) => {
                let sealed = Bytes::from(encryption.seal.seal(&data));
                let stored = ChunkRef { id: ChunkId::of(&sealed), plain: sealed.len() as u32 };
                (Named { plain, stored }, sealed)
            }
        }
    }
}

/// Lets the pipeline read segments that no file has yet.
pub(super) fn unnamed_version(segments: Vec<SegmentRef>) -> Version {
    Version {
        id: VersionId(0),
        node: NodeId(0),
        modified_ms: 0,
        bytes: segments.iter().map(|segment| segment.bytes).sum(),
        etag: Etag::Md5([0; 16]),
        content: Content::Segments(segments),
        attributes: Attributes::default(),
        checksum: None,
        parts: Vec::new(),
        upload: None,
    }
}

impl Session {
    /// # Errors
    /// Where the caller may not use the key that the space encrypts with, or the cluster does not know yet what to keep of it.
    pub(super) async fn writing(&self, at: &At) -> Result<Writing, Refused> {
        let encryption = at.encryption().await?;
        let seal = encryption.as_ref().map(|encryption| &encryption.seal);
        Ok(Writing { shelf: Shelf::new(at.engine().domain(PoolId::FIRST), seal), encryption })
    }

    /// How files are encrypted by whose choice it was, as the space does not, by the numbers of the changes that replace them.
    ///
    /// # Errors
    /// Where a file's key is its writer's, or the caller may not use it.
    pub(super) async fn chosen(
        &self,
        at: &At,
        replaced: Vec<(u32, VersionOf)>,
    ) -> Result<BTreeMap<u32, Encryption>, Refused> {
        let mut chosen = BTreeMap::new();
        if replaced.is_empty() {
            return Ok(chosen);
        }
        let wanted = replaced.iter().map(|(_, of)| (NodeId(of.node), VersionId(of.version))).collect();
        let found = self.door.meta().ask(VersionsOf { bucket: at.bucket().bucket.id, wanted }).await?;
        for ((number, _), found) in replaced.iter().zip(&found) {
            let Some((_, extra)) = found else { continue };
            if !extra.documents.contains_key(ENCRYPTION) {
                continue;
            }
            let here = |refused: Refused| Refused(Failure { at: *number, ..refused.0 });
            let encryption = Encryption::as_before(self.door.gateway(), at.auth(), extra).await;
            let encryption = encryption.map_err(|error| here(error.into()))?;
            let text = "the file is encrypted with a customer-provided key (SSE-C): replace it with an S3 \
                 client and that key";
            chosen.insert(*number, encryption.ok_or_else(|| here(Refused(failure(Code::Invalid, text))))?);
        }
        Ok(chosen)
    }

    /// Has an object that a device has sent for such a file be of sealed chunks. Those that were sent, which are `sent`, lie in the
    /// clear until they are collected.
    ///
    /// # Errors
    /// Where they cannot be read and written again.
    pub(super) async fn seal_object(
        &self,
        at: &At,
        encryption: &Encryption,
        object: &mut NewObject,
        sent: &[NewSegment],
        extra: &mut Extra,
    ) -> Result<(), Refused> {
        let NewContent::Segments(segments) = &object.content else { return Ok(()) };
        let engine = &at.engine();
        engine.register_segments(sent, engine.domain(PoolId::FIRST)).await?;
        let unsealed = unnamed_version(segments.clone());
        let bucket = at.bucket().bucket.id;
        let seal = Some(&encryption.seal);
        let sealed = engine.rewritten(bucket, &unsealed, None, seal, PoolId::FIRST, DEVICE_CHUNKER).await?;
        sealed.name_plain(extra);
        object.content = engine.register(sealed).await?;
        Ok(())
    }

    /// The chunks of a version's segment, and their domain; `None` where it is gone, or nobody has said what they are before
    /// they are sealed.
    pub(super) async fn named(
        &self,
        at: &At,
        segment: SegmentId,
        extra: &Extra,
    ) -> Result<Option<(DomainId, Vec<Named>)>, Refused> {
        let Some(record) = at.engine().meta().ask(SegmentOf { id: segment }).await? else { return Ok(None) };
        if !extra.documents.contains_key(ENCRYPTION) {
            return Ok(Some((record.domain, record.chunks.into_iter().map(Named::from).collect())));
        }
        let plain = at.engine().shared.plain_chunks(segment).await?;
        let named = |plain: Vec<ChunkRef>| {
            let pairs = plain.into_iter().zip(record.chunks);
            (record.domain, pairs.map(|(plain, stored)| Named { plain, stored }).collect())
        };
        Ok(plain.map(named))
    }
}
