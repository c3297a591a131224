//! Resumable uploads: a file arrives in pieces, in any order and through any gateway.
//!
//! The pieces are the parts of a multipart upload, which keeps their chunks and counts them towards the quota. The file
//! is then committed like any other, so that a taken name is handled atomically, and the multipart upload is aborted.
//! The lifecycle worker aborts those that are abandoned.

pub(crate) mod chunk_names;
pub(crate) mod chunked_uploads;
pub(crate) mod unfinished_uploads;

use crate::{
    Caller, Files, OnConflict, Operation, Placed, Placement, Space,
    content::write::{Body, StoredFile},
    fail,
    tree::paths::{ATTEMPTS, Node, explain, first_change, kept_changing, lost_race, split},
};
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use bytes::Bytes;
use futures::Stream;
use holdfast_core::{
    ids::{NodeId, UploadId},
    limits::PARTS_MAX,
};
use holdfast_gateway_bucket::{
    ErrorKind, GatewayError, Result, encryption::Encryption, lifecycle::RESUMABLE_UPLOAD,
};
use holdfast_gateway_pipeline::{digest::BodyDigest, engine::new_upload_id, upload::BoxError};
use holdfast_meta_raft_machine::{
    ask::{KeyOfNode, PartsOf, UploadWith},
    cluster_version::{ATOMIC_UPLOAD_COMMITS, NODE_INDEX},
    command::{Command, NewContent, Outcome, Rejection, Request},
    quotas::Limit,
    records::{Attributes, Etag, Extra, Part, Versioning},
};
use serde::{Deserialize, Serialize};

const MIB: u64 = 1 << 20;

/// Common proxies refuse request bodies of 100 MB.
const PIECE_BYTES_MAX: u64 = 95 * MIB;

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct NewUpload {
    pub bytes: u64,
    pub mtime_ns: Option<i64>,
    pub on_conflict: OnConflict,
}

impl NewUpload {
    fn placement(self) -> Placement {
        Placement { on_conflict: self.on_conflict, create_parents: true, expected: None }
    }
}

/// The document [`RESUMABLE_UPLOAD`] of the multipart upload.
#[derive(Serialize, Deserialize)]
struct Plan {
    user: String,
    /// The name by which the user opened the space. Empty in the uploads of older gateways.
    #[serde(default)]
    space: String,
    piece_bytes: u64,
    file: NewUpload,
    /// Whether the visitor of an upload link sends it in the user's name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    through_link: bool,
    /// Whether it holds a [`ChunkedUpload`](crate::ChunkedUpload), whose parts are not pieces.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    chunked: bool,
    /// The folder that the file goes into, if it existed at the start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    folder: Option<u64>,
}

/// An unfinished upload, opened by the user who started it.
pub struct Upload {
    pub(crate) space: Space,
    path: Vec<u8>,
    pub(crate) key: Vec<u8>,
    pub(crate) id: UploadId,
    plan: Plan,
    pub(crate) encryption: Option<Encryption>,
}

/// Small files get small pieces, so that a retry costs little. Large ones get large pieces, which need fewer commits.
fn piece_bytes(bytes: u64) -> Option<u64> {
    let preferred = (bytes / 64).clamp(8 * MIB, 32 * MIB);
    let size = preferred.max(bytes.div_ceil(u64::from(PARTS_MAX))).next_multiple_of(MIB);
    (size <= PIECE_BYTES_MAX).then_some(size)
}

pub(crate) fn format_id(id: UploadId, space: &str, path: &[u8]) -> String {
    let parts: [&[u8]; 4] = [&id.0, space.as_bytes(), &[0], path];
    BASE64_URL_SAFE_NO_PAD.encode(parts.concat())
}

impl Plan {
    fn of(extra: &Extra) -> Option<Self> {
        serde_json::from_str(extra.documents.get(RESUMABLE_UPLOAD)?).ok()
    }
}

/// The multipart upload, the space and the path that an id names. An id is no secret and grants nothing.
pub(crate) fn parse_id(text: &str) -> Option<(UploadId, String, Vec<u8>)> {
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?;
    let (id, rest) = bytes.split_first_chunk()?;
    let (space, path) = rest.split_at(rest.iter().position(|byte| *byte == 0)?);
    Some((UploadId(*id), String::from_utf8(space.to_vec()).ok()?, path[1..].to_vec()))
}

impl Space {
    /// Starts an upload. Missing parents are created when it completes.
    ///
    /// # Errors
    /// If the file could not be written now: see [`write_file`](Self::write_file).
    pub async fn start_upload(&self, path: &[u8], file: NewUpload) -> Result<Upload> {
        self.begin_upload(path, file, false).await
    }

    pub(crate) async fn begin_upload(&self, path: &[u8], file: NewUpload, chunked: bool) -> Result<Upload> {
        let path: &[u8] = &self.resolve(path).await?;
        let Some(piece_bytes) = piece_bytes(file.bytes) else {
            let limit = PIECE_BYTES_MAX * u64::from(PARTS_MAX) / 1_000_000_000;
            return fail(
                ErrorKind::Invalid,
                format!("an upload must not exceed {limit} GB: use hf or an S3 client for larger files"),
            );
        };
        let destination = self.destination(path, file.placement(), false).await?;
        let replaced = destination.replaced_file()?;
        self.require_unlocked(&destination.key).await?;
        // The pieces count towards the quota beside the file that they replace.
        self.room_for(file.bytes, None).await?;
        let encryption = self.encryption_over(replaced).await?;
        let folder = match self.node_at(split(path).0).await? {
            Some(Node::Folder(node)) if path.contains(&b'/') => Some(node.0),
            Some(_) | None => None,
        };
        let plan = Plan {
            folder,
            user: self.caller.user.clone(),
            space: self.name.clone(),
            piece_bytes,
            file,
            through_link: self.link.is_some(),
            chunked,
        };
        let document = serde_json::to_string(&plan)
            .map_err(|error| GatewayError::new(ErrorKind::Internal, error.to_string()))?;
        let extra = Extra { documents: [(RESUMABLE_UPLOAD.to_owned(), document)].into(), ..Extra::default() };
        let (id, key) = (new_upload_id(), self.entry_key(path)?);
        let version = self.prepare(&key, encryption.as_ref(), extra).await?;
        self.gateway()
            .engine
            .run(version.start_upload(id, Attributes::default(), None))
            .await
            .map_err(|error| explain(error.into()))?;
        Ok(Upload { space: self.clone(), path: path.to_vec(), key, id, plan, encryption })
    }
}

impl Files {
    /// Opens an upload by its [`id`](Upload::id), with the caller's current permissions.
    ///
    /// # Errors
    /// `NotFound` if it has finished, has expired or is another user's. `Denied` if the caller may no longer write it.
    pub async fn open_upload(&self, caller: &Caller, id: &str) -> Result<Upload> {
        let (id, space, path) = parse_id(id).ok_or_else(missing)?;
        let upload = self.open(caller, &space).await?.open_upload(id, path).await?;
        if upload.plan.chunked { Err(missing()) } else { Ok(upload) }
    }
}

pub(crate) fn missing() -> GatewayError {
    GatewayError::new(ErrorKind::NotFound, "the upload has finished or expired")
}

impl Space {
    pub(crate) async fn open_upload(self, id: UploadId, path: Vec<u8>) -> Result<Upload> {
        let key = self.entry_key(&path)?;
        let query = UploadWith { bucket: self.bucket.bucket.id, key: key.clone(), id };
        let (_, extra) = self.meta().ask(query).await?.ok_or_else(missing)?;
        let is_own = |plan: &Plan| plan.user == self.caller.user && plan.through_link == self.link.is_some();
        let plan = Plan::of(&extra).filter(is_own).ok_or_else(missing)?;
        self.require(Operation::Write, Some(&key))?;
        let encryption = Encryption::opened(self.gateway(), Some(&self.auth), None, &extra).await?;
        Ok(Upload { space: self, path, key, id, plan, encryption })
    }
}

/// Whether a commit failed for a quota in bytes, towards which the upload's own pieces count.
fn is_over_bytes(error: &GatewayError) -> bool {
    match error.rejection() {
        Some(Rejection::OverLimit(limit)) => matches!(limit, Limit::BucketBytes(_)),
        Some(_) | None => error.kind() == ErrorKind::Quota,
    }
}

/// The file that an upload becomes, and where it goes.
pub(crate) struct Completion<'a> {
    pub space: &'a Space,
    pub path: &'a [u8],
    pub placement: Placement,
    pub file: &'a StoredFile,
    pub content: &'a NewContent,
}

impl Upload {
    /// A URL-safe id for [`Files::open_upload`].
    pub fn id(&self) -> String {
        format_id(self.id, &self.space.name, &self.path)
    }

    /// The size of every piece but the last.
    pub fn piece_bytes(&self) -> u64 {
        self.plan.piece_bytes
    }

    pub fn bucket_name(&self) -> &str {
        &self.space.bucket().bucket.name
    }

    pub fn pieces(&self) -> u64 {
        self.plan.file.bytes.div_ceil(self.plan.piece_bytes)
    }

    /// `None` if the upload has no piece of this number.
    fn length_of(&self, number: u16) -> Option<u64> {
        let start = u64::from(number.checked_sub(1)?) * self.plan.piece_bytes;
        let rest = self.plan.file.bytes.checked_sub(start).filter(|rest| *rest > 0)?;
        Some(rest.min(self.plan.piece_bytes))
    }

    async fn parts(&self) -> Result<Vec<(u16, Part)>> {
        let mut parts = self.space.meta().ask(PartsOf { id: self.id }).await?;
        parts.retain(|(number, part)| self.length_of(*number) == Some(part.bytes));
        Ok(parts)
    }

    /// The numbers of the durable pieces, in order.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn received(&self) -> Result<Vec<u16>> {
        Ok(self.parts().await?.into_iter().map(|(number, _)| number).collect())
    }

    /// Stores a piece, or replaces it. Pieces are numbered from 1. `declared` is the body's length, if it is known.
    ///
    /// # Errors
    /// If the number or the length is wrong, the body is cut off, or the quota is used up.
    pub async fn write_piece<S>(&self, number: u16, declared: Option<u64>, mut body: S) -> Result<()>
    where
        S: Stream<Item = Result<Bytes, BoxError>> + Send + Unpin,
    {
        let Some(bytes) = self.length_of(number) else {
            return fail(
                ErrorKind::Invalid,
                format!("the upload has {} pieces, numbered from 1", self.pieces()),
            );
        };
        if declared.is_some_and(|declared| declared != bytes) {
            return fail(ErrorKind::Invalid, format!("piece {number} must have {bytes} bytes"));
        }
        // The ETag of a file in parts is no MD5 of its bytes, so nothing needs the MD5 of a piece.
        let md5 = rand::random();
        self.put_part(number, md5, Some(bytes), bytes, &mut body).await
    }

    /// Stores a part of exactly `length` bytes, or one of unknown length up to `room`.
    pub(crate) async fn put_part(
        &self,
        number: u16,
        md5: [u8; 16],
        length: Option<u64>,
        room: u64,
        body: Body<'_>,
    ) -> Result<()> {
        let (space, mut digest) = (&self.space, BodyDigest::none());
        let mut body = space.while_writable(&self.path, body);
        let stored = space.store(&mut body, length, room, self.encryption.as_ref(), &mut digest, false);
        let ingested = Box::pin(stored).await?;
        space.reauthorize(Operation::Write, &self.path, None).await?;
        let bytes = ingested.bytes;
        let command = |content| Command::PutPart {
            bucket: space.bucket.bucket.id,
            key: self.key.clone(),
            id: self.id,
            number,
            bytes,
            md5,
            checksum: None,
            segments: match content {
                NewContent::Segments(segments) => segments,
                NewContent::Inline(_) => Vec::new(),
            },
        };
        let committed = space.gateway().engine.commit(ingested, command).await;
        committed.map(drop).map_err(|error| explain(error.into()))
    }

    /// Creates the file from its pieces, and ends the upload.
    ///
    /// # Errors
    /// If a piece is missing, or the file cannot be written. The upload then stays open.
    pub async fn complete(&self) -> Result<Placed> {
        let parts = self.parts().await?;
        let (received, pieces) = (parts.len() as u64, self.pieces());
        if received != pieces {
            let message = format!("only {received} of {pieces} pieces have arrived: send the others first");
            return fail(ErrorKind::Conflict, message);
        }
        let file = StoredFile {
            bytes: self.plan.file.bytes,
            etag: Etag::Multipart { md5: rand::random(), parts: pieces.max(1) as u16 },
            mtime_ns: self.plan.file.mtime_ns,
            checksum: None,
            encryption: self.encryption.clone(),
            extra: Extra::default(),
        };
        let content = NewContent::Segments(parts.into_iter().flat_map(|(_, part)| part.segments).collect());
        let (space, path, placement) = (&self.space, &self.present_path().await?, self.plan.file.placement());
        self.commit(Completion { space, path, placement, file: &file, content: &content }).await
    }

    /// Follows the folder if it was moved, because other people may read what has its old name.
    async fn present_path(&self) -> Result<Vec<u8>> {
        let Some(node) = self.plan.folder.map(NodeId) else { return Ok(self.path.clone()) };
        let space = &self.space;
        if space.gateway().is_before(NODE_INDEX).await? {
            return Ok(self.path.clone());
        }
        match space.gateway().meta().ask(KeyOfNode { node }).await?.0 {
            None => Ok(self.path.clone()),
            Some((bucket, key)) if bucket == space.bucket.bucket.id && key.starts_with(&space.base) => {
                Ok([&space.to_path(key), split(&self.path).1].concat())
            }
            Some(_) => fail(
                ErrorKind::Conflict,
                "the folder was moved elsewhere during the upload: upload the file again",
            ),
        }
    }

    /// Whether a file in `space` can refer to this upload's segments.
    pub(crate) fn shares_partition(&self, space: &Space) -> bool {
        self.space.bucket.bucket.id.partition() == space.bucket.bucket.id.partition()
    }

    /// Gives the upload's content a name in any space, and ends the upload.
    pub(crate) async fn commit(&self, completion: Completion<'_>) -> Result<Placed> {
        let Completion { space, path, placement, file, content } = completion;
        let placed = match space.commit_file(path, placement, file, content).await {
            Ok(placed) => placed,
            Err(error) if is_over_bytes(&error) && self.shares_partition(space) => {
                return self.exchange(completion).await.map_err(explain);
            }
            Err(error) => return Err(explain(error)),
        };
        if let Err(error) = self.abort().await {
            tracing::warn!(%error, "cannot remove the pieces of a completed upload, they remain until it expires");
        }
        Ok(placed)
    }

    /// Completes an upload that fits into the quota only once. The pieces are released only if the file is committed.
    async fn exchange(&self, completion: Completion<'_>) -> Result<Placed> {
        let Completion { space, path, placement, file, content } = completion;
        // Chunked uploads, which can end at another path, do not start before this version.
        if space.gateway().is_before(ATOMIC_UPLOAD_COMMITS).await? {
            return self.exchange_in_two_commands(file, content).await;
        }
        for _ in 0..ATTEMPTS {
            let destination = space.destination(path, placement, false).await?;
            let pending = space.prepare_file(file, destination, placement).await?;
            let put = pending.command(space, content.clone());
            space.check_locks(&put).await?;
            let command =
                Command::commit_upload(self.space.bucket.bucket.id, self.key.clone(), self.id, &put);
            match space.run_logged(space.pending_events(&put), command).await {
                Err(error) if lost_race(&error) => {}
                outcome => return Ok(pending.placed(first_change(outcome?)?)),
            }
        }
        Err(kept_changing())
    }

    /// [`exchange`](Self::exchange) during a rolling upgrade. Both commands are in one submission, so the pieces' chunks
    /// are not collected in between.
    async fn exchange_in_two_commands(&self, file: &StoredFile, content: &NewContent) -> Result<Placed> {
        let (space, placement) = (&self.space, self.plan.file.placement());
        space.room_for(0, None).await?;
        space.require_bucket_growth(0).await?;
        let destination = space.destination(&self.path, placement, false).await?;
        // A refusal after the pieces are released would lose the upload.
        let keeps_versions =
            matches!(space.bucket.config.versioning, Versioning::Enabled | Versioning::Suspended);
        if keeps_versions || destination.replaced_file()?.is_none() {
            space.require_object_room(self.pieces()).await?;
        }
        let pending = space.prepare_file(file, destination, placement).await?;
        let id = Some(space.engine().new_request_id().await?);
        let put = Request { id, command: pending.command(space, content.clone()) };
        space.check_locks(&put.command).await?;
        let events = space.pending_events(&put.command);
        let mut outcomes = space.meta().submit(vec![Request::idempotent(self.abort_command()), put]).await?;
        let outcome = outcomes.pop().unwrap_or(Outcome::Done).accepted().map_err(GatewayError::from);
        events.settle(&outcome);
        match outcome {
            Err(error) if lost_race(&error) => space.commit_file(&self.path, placement, file, content).await,
            outcome => Ok(pending.placed(first_change(outcome?)?)),
        }
    }

    /// Ends the upload and frees its pieces.
    ///
    /// # Errors
    /// If it has ended meanwhile.
    pub async fn abort(&self) -> Result<()> {
        let aborted = self.space.gateway().engine.run(self.abort_command()).await;
        aborted.map(drop).map_err(|error| explain(error.into()))
    }

    fn abort_command(&self) -> Command {
        Command::AbortUpload { bucket: self.space.bucket.bucket.id, key: self.key.clone(), id: self.id }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_stay_under_100_mb_and_10_000_in_number() {
        for bytes in [0, 1, 10_000_000_000, 400_000_000_000, 996_000_000_000] {
            let size = piece_bytes(bytes).expect("a size");
            assert!(size < 100_000_000 && bytes.div_ceil(size) <= 10_000, "{bytes}");
        }
        assert_eq!(piece_bytes(997_000_000_000), None);
        assert_eq!(piece_bytes(u64::MAX), None);
    }
}
