//! What versions hold.

use super::{Answer, At, Refused, Session, refuse, say, shelf::Named, version_ref};
use bytes::Bytes;
use futures::TryStreamExt;
use holdfast_client_link::{Stream, failure};
use holdfast_core::ids::ChunkId;
use holdfast_gateway_bucket::{
    admission::{Party, Work},
    recheck::Recheck,
};
use holdfast_gateway_files::{FileInfo, Operation, Properties, no_such_file};
use holdfast_gateway_pipeline::engine::{EngineError, MIB};
use holdfast_meta_raft_machine::records::{Content, ENCRYPTION, Extra, FILE, Version};
use holdfast_proto::sync::{
    self, Chunk, ChunkRef, Fetch, Manifest, Range, ReadManifest, failure::Code, reply::Reply,
};

/// The bytes between two ranges that are read and dropped. No chunk is smaller.
const GAP_MAX: u64 = 128 << 10;

/// References in one frame.
const REFS: usize = 4096;

/// Ranges of one call, and bytes of one frame.
const RANGES_MAX: usize = 4096;
const PIECE: usize = MIB;

impl Session {
    pub(super) async fn read_manifest(&self, stream: &mut Stream, asked: ReadManifest) -> Answer {
        let at = self.at(&asked.space).await?;
        let (version, extra) = at.version_to_read(&asked.path, asked.of.map(version_ref)).await?;
        let mut refs: Vec<ChunkRef> = Vec::new();
        let file = describe_version(&version, &extra);
        let (mut first, mut node) = (Some(file), Some(version.node.0));
        // What chunks are called tells of what is in them.
        let seal = at.cipher_of(&extra).await?;
        match &version.content {
            Content::Inline => {
                let mut bytes = at.inline(&version).await?;
                if let Some(seal) = seal.filter(|_| !bytes.is_empty()) {
                    bytes = seal.open(bytes).map_err(|_| EngineError::OtherKey)?;
                }
                if !bytes.is_empty() {
                    let id = ChunkId::of(&bytes).as_bytes().to_vec();
                    refs.push(ChunkRef { id, bytes: bytes.len() as u32 });
                }
            }
            Content::Segments(segments) => {
                for segment in segments {
                    let Some((_, chunks)) = self.named(&at, segment.id, &extra).await? else {
                        return Err(unnamed(&extra).into());
                    };
                    refs.extend(chunks.into_iter().map(show_chunk));
                    if refs.len() >= REFS {
                        let chunks = std::mem::take(&mut refs);
                        let part = Manifest { chunks, file: first.take(), node: node.take() };
                        say(stream, Reply::Manifest(part)).await?;
                    }
                }
            }
        }
        say(stream, Reply::Manifest(Manifest { chunks: refs, file: first, node })).await
    }

    pub(super) async fn fetch(&self, stream: &mut Stream, asked: Fetch) -> Answer {
        let _one = self.one_of_few()?;
        let at = self.at(&asked.space).await?;
        let (version, extra) = match &asked.incoming {
            Some(content) => {
                let staged =
                    self.door.incoming.version(&at, &asked.path, content).ok_or_else(no_such_file)?;
                at.log_early_read(&asked.path);
                staged
            }
            None => at.version_to_read(&asked.path, asked.of.map(version_ref)).await?,
        };
        let seal = at.cipher_of(&extra).await?;
        if asked.ranges.len() > RANGES_MAX {
            refuse(Code::Malformed, "the request has too many byte ranges")?;
        }
        // Whoever asks for the same again and again is no sync client.
        let mut lengths = asked.ranges.iter().map(|range| range.end.saturating_sub(range.start));
        let wanted = lengths.try_fold(0u64, |sum, length| sum.checked_add(length));
        if wanted.is_none_or(|wanted| wanted > version.bytes.saturating_mul(2)) {
            refuse(Code::Malformed, "the requested byte ranges add up to more than twice the file's size")?;
        }
        if asked.ranges.iter().any(|range| range.start >= range.end || range.end > version.bytes) {
            refuse(Code::Malformed, "a requested byte range is outside the file")?;
        }
        // Ranges that are close together are read as one, because each read decodes whole chunks.
        let is_close =
            |first: &Range, next: &Range| next.start.checked_sub(first.end).is_some_and(|gap| gap <= GAP_MAX);
        let groups = || {
            asked.ranges.chunk_by(is_close).map(|group| (group[0].start..group[group.len() - 1].end, group))
        };
        self.admit_download(
            &at,
            groups().map(|(span, _)| span.end - span.start).fold(0, u64::saturating_add),
        )
        .await?;
        let (recheck, engine) = (Recheck::default(), &self.door.gateway().engine);
        for (span, group) in groups() {
            let mut offset = span.start;
            let mut content = engine.content(at.bucket().bucket.id, &version, span, seal.clone()).await?;
            let mut piece = Bytes::new();
            for range in group {
                while offset < range.end {
                    if piece.is_empty() {
                        let Some(next) = content.try_next().await? else { return Ok(()) };
                        piece = next;
                    }
                    let is_gap = offset < range.start;
                    let left = if is_gap { range.start } else { range.end } - offset;
                    let data = piece.split_to(left.min(piece.len().min(PIECE) as u64) as usize);
                    offset += data.len() as u64;
                    if is_gap {
                        continue;
                    }
                    if recheck.is_due(data.len() as u64) {
                        let again = self.at(&asked.space).await?;
                        again.require(Operation::Read, Some(&again.to_key(&asked.path)))?;
                    }
                    say(stream, Reply::Chunk(Chunk { data, ..Chunk::default() })).await?;
                }
            }
        }
        Ok(())
    }

    /// Counts the reading of stored bytes against the caller's share, whether they are sent or only compared.
    pub(super) async fn admit_download(&self, at: &At, bytes: u64) -> Result<(), Refused> {
        let party = Party::User(at.who.user.clone());
        self.door.gateway().admit(&party, Work::Download(bytes)).await.map_err(Refused::from)
    }
}

/// Why a version's chunks cannot be listed.
fn unnamed(extra: &Extra) -> Refused {
    match extra.documents.contains_key(ENCRYPTION) {
        true => Refused(failure(
            Code::Invalid,
            "the file is encrypted in a form that sync cannot read: download it with an S3 client",
        )),
        false => no_such_file().into(),
    }
}

pub(super) fn show_chunk(Named { plain, .. }: Named) -> ChunkRef {
    ChunkRef { id: plain.id.as_bytes().to_vec(), bytes: plain.plain }
}

/// A version as a client sees it, but for its content's name, which the chunks say.
fn describe_version(version: &Version, extra: &Extra) -> sync::File {
    crate::listing::encode_file(FileInfo {
        version: version.id,
        bytes: version.bytes,
        modified_ms: version.modified_ms,
        content: None,
        properties: Properties::parse(extra.documents.get(FILE).map(String::as_str)),
    })
}
