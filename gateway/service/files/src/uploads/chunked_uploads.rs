//! Uploads that the client names, and whose chunks have any size and [names of its choice](crate::uploads::chunk_names).
//!
//! Each is a [resumable upload](crate::uploads), and each chunk is one of its parts, with the name in place of the MD5.
//! Expiring records list each user's uploads, and give the chunks of an upload their part numbers.

use crate::{
    Caller, Checksum, Files, NewUpload, OnConflict, Placed, Space, Upload, WriteOptions,
    content::write::{StoredFile, checksum_mismatch, too_large},
    fail,
    tree::paths::{explain, kept_changing},
    uploads::{
        Completion,
        chunk_names::{ChunkName, is_contiguous},
        format_id, missing, parse_id,
    },
};
use bytes::Bytes;
use futures::{Stream, stream};
use holdfast_boxed::boxed;
use holdfast_core::{
    ids::{BucketId, NodeId, PoolId, UploadId, VersionId},
    limits::{OBJECT_BYTES_MAX, PARTS_MAX},
};
use holdfast_gateway_bucket::{ErrorKind, Gateway, GatewayError, Result, lifecycle::RESUMABLE_UPLOAD_DAYS};
use holdfast_gateway_common::{clock::unix_ms, seal::Seal};
use holdfast_gateway_pipeline::upload::BoxError;
use holdfast_meta_raft_machine::{
    ask::{PartsOf, UploadWith},
    cluster_version::ATOMIC_UPLOAD_COMMITS,
    command::{Command, NewContent},
    records::{Attributes, Content, Etag, Extra, Part, SegmentRef, Version},
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Unfinished uploads of one user. One more cancels the oldest, so abandoned ones never block a new one. This many fit
/// into one record with the longest paths.
const UPLOADS_MAX: usize = 64;

const NAME_BYTES_MAX: usize = 128;

/// Larger files take longer to read than clients wait for an answer.
const VERIFIED_BYTES_MAX: u64 = 4 << 30;

/// In each round one of the racing requests wins, so this is also the number of requests that can race.
const RECORD_ATTEMPTS: usize = 64;

const DAY_MS: u64 = 24 * 60 * 60 * 1000;

/// Longer than an upload can be opened, so that its part numbers are never given out twice.
const RECORD_LIFETIME: Duration = Duration::from_millis((RESUMABLE_UPLOAD_DAYS + 1) * DAY_MS);

/// An item of a user's list of uploads, which has the oldest first.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct UploadRecord {
    name: String,
    bucket: BucketId,
    /// The multipart upload, the space and the key, from [`format_id`].
    id: String,
    started_ms: u64,
}

/// A durable chunk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChunkInfo {
    /// Exactly as the client sent it.
    pub name: String,
    pub bytes: u64,
    pub modified_ms: u64,
}

/// An unfinished chunked upload, opened by the user who started it.
pub struct ChunkedUpload {
    upload: Upload,
    record: UploadRecord,
}

fn list_key(user: &str) -> String {
    format!("chunked-uploads/{user}")
}

/// The record has the names in the order of their part numbers.
fn names_key(id: UploadId) -> String {
    format!("chunk-names/{id}")
}

/// The uploads that have not expired. The lifecycle worker aborts the others.
fn parse_list(value: &[u8]) -> Vec<UploadRecord> {
    let mut list: Vec<UploadRecord> = serde_json::from_slice(value).unwrap_or_default();
    list.retain(|record| unix_ms().saturating_sub(record.started_ms) < RESUMABLE_UPLOAD_DAYS * DAY_MS);
    list
}

/// Changes a record atomically. An empty value stands for no record.
async fn update_record<T>(
    gateway: &Gateway,
    key: &str,
    change: impl Fn(&mut Vec<u8>) -> Result<T>,
) -> Result<T> {
    for _ in 0..RECORD_ATTEMPTS {
        let before = gateway.get_expiring(key).await?;
        let mut value = before.clone().unwrap_or_default();
        let result = change(&mut value)?;
        let after = (!value.is_empty()).then_some(value);
        if after == before || gateway.swap_expiring(key, before, after, RECORD_LIFETIME).await? {
            return Ok(result);
        }
    }
    Err(kept_changing())
}

fn edit_list<T>(value: &mut Vec<u8>, edit: impl FnOnce(&mut Vec<UploadRecord>) -> Result<T>) -> Result<T> {
    let mut list = parse_list(value);
    let result = edit(&mut list)?;
    value.clear();
    if !list.is_empty() {
        serde_json::to_writer(value, &list)
            .map_err(|error| GatewayError::new(ErrorKind::Internal, error.to_string()))?;
    }
    Ok(result)
}

fn parse_chunk_name(text: &str) -> Result<ChunkName> {
    let message = "a chunk's name must be a number of up to 16 digits, or a range such as 0-999";
    ChunkName::parse(text).ok_or_else(|| GatewayError::new(ErrorKind::Invalid, message))
}

fn name_taken<T>() -> Result<T> {
    fail(ErrorKind::Exists, "an upload with this name exists: resume it, or delete it first")
}

impl Space {
    /// Starts an upload whose chunks count towards this space's quota. It can finish in any space. If `path` and
    /// `length` are known, a file that could not be written now is refused at once.
    ///
    /// # Errors
    /// `Exists` if the caller has an upload with this name. See also [`start_upload`](Self::start_upload).
    #[boxed]
    pub async fn start_chunked_upload(
        &self,
        name: &str,
        path: Option<&[u8]>,
        length: Option<u64>,
    ) -> Result<()> {
        let (files, user) = (&self.files, &self.caller.user);
        if name.is_empty() || name.len() > NAME_BYTES_MAX || name.contains('/') {
            let message = format!("an upload's name must have 1 to {NAME_BYTES_MAX} bytes, and no slash");
            return fail(ErrorKind::Invalid, message);
        }
        if self.gateway().is_before(ATOMIC_UPLOAD_COMMITS).await? {
            return fail(
                ErrorKind::Busy,
                "the cluster is being upgraded: try again after all hosts are upgraded",
            );
        }
        if let Some(record) = files.upload_record(user, name).await? {
            match files.open_recorded(&self.caller, record.clone()).await {
                Ok(_) => return name_taken(),
                // It was cancelled, or its chunks are in a space that the caller may no longer write.
                Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::Denied) => {
                    files.discard_upload(user, &record).await?;
                }
                Err(error) => return Err(error),
            }
        }
        // The space's list of unfinished uploads shows this in place of a path.
        let label = format!("Upload from an app ({name})");
        let file = NewUpload { bytes: length.unwrap_or(0), mtime_ns: None, on_conflict: OnConflict::Replace };
        let upload = self.begin_upload(path.unwrap_or(label.as_bytes()), file, true).await?;
        let record = UploadRecord {
            name: name.to_owned(),
            bucket: self.bucket.bucket.id,
            id: format_id(upload.id, &self.name, &upload.key),
            started_ms: unix_ms(),
        };
        let add = |list: &mut Vec<UploadRecord>| {
            if list.iter().any(|other| other.name == name) {
                return name_taken();
            }
            list.push(record.clone());
            Ok((list.len() > UPLOADS_MAX).then(|| list.remove(0)))
        };
        let added = update_record(self.gateway(), &list_key(user), |value| edit_list(value, add)).await;
        let surplus = match &added {
            Ok(oldest) => oldest.as_ref(),
            Err(_) => Some(&record),
        };
        if let Some(surplus) = surplus {
            files.discard_upload_or_warn(user, surplus).await;
        }
        added.map(drop)
    }
}

impl Files {
    /// Opens one of the caller's uploads, with the caller's current permissions.
    ///
    /// # Errors
    /// `NotFound` if it has finished or expired. `Denied` if the caller may no longer write where its chunks are.
    pub async fn open_chunked_upload(&self, caller: &Caller, name: &str) -> Result<ChunkedUpload> {
        let record = self.upload_record(&caller.user, name).await?.ok_or_else(missing)?;
        self.open_recorded(caller, record).await
    }

    /// Ends one of the caller's uploads and frees its chunks, also in a space that the caller has lost.
    ///
    /// # Errors
    /// `NotFound` if it has finished or expired.
    pub async fn cancel_chunked_upload(&self, caller: &Caller, name: &str) -> Result<()> {
        self.identify(caller).await?;
        let record = self.upload_record(&caller.user, name).await?.ok_or_else(missing)?;
        self.discard_upload(&caller.user, &record).await
    }

    async fn upload_record(&self, user: &str, name: &str) -> Result<Option<UploadRecord>> {
        let value = self.gateway().get_expiring(&list_key(user)).await?.unwrap_or_default();
        Ok(parse_list(&value).into_iter().find(|record| record.name == name))
    }

    #[boxed]
    async fn open_recorded(&self, caller: &Caller, record: UploadRecord) -> Result<ChunkedUpload> {
        let (id, space, key) = parse_id(&record.id).ok_or_else(missing)?;
        let space = self.open(caller, &space).await?;
        let path = space.to_path(key);
        // A shared folder has moved since.
        if path.is_empty() {
            return Err(missing());
        }
        Ok(ChunkedUpload { upload: space.open_upload(id, path).await?, record })
    }

    #[boxed]
    async fn discard_upload(&self, user: &str, record: &UploadRecord) -> Result<()> {
        if let Some((id, _, key)) = parse_id(&record.id) {
            let abort = Command::AbortUpload { bucket: record.bucket, key, id };
            match self.gateway().engine.run(abort).await.map_err(|error| explain(error.into())) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        self.forget_upload(user, record).await
    }

    async fn discard_upload_or_warn(&self, user: &str, record: &UploadRecord) {
        if let Err(error) = self.discard_upload(user, record).await {
            tracing::warn!(%error, "cannot remove a chunked upload, it remains until it expires");
        }
    }

    /// Removes the records of an upload that has ended.
    async fn forget_upload(&self, user: &str, record: &UploadRecord) -> Result<()> {
        let remove = |list: &mut Vec<UploadRecord>| {
            list.retain(|other| other != record);
            Ok(())
        };
        update_record(self.gateway(), &list_key(user), |value| edit_list(value, remove)).await?;
        let Some((id, ..)) = parse_id(&record.id) else { return Ok(()) };
        let clear = |value: &mut Vec<u8>| {
            value.clear();
            Ok(())
        };
        update_record(self.gateway(), &names_key(id), clear).await
    }
}

impl ChunkedUpload {
    /// The bucket that holds the chunks.
    pub fn bucket_name(&self) -> &str {
        self.upload.bucket_name()
    }

    /// The chunks with their part numbers, sorted by name.
    async fn parts(&self) -> Result<Vec<(ChunkName, u16, Part)>> {
        let parts = self.upload.space.meta().ask(PartsOf { id: self.upload.id }).await?;
        let named = |(number, part): (u16, Part)| Some((ChunkName::from_bytes(part.md5)?, number, part));
        let mut parts: Vec<_> = parts.into_iter().filter_map(named).collect();
        parts.sort_by_key(|(name, ..)| *name);
        Ok(parts)
    }

    async fn part(&self, name: ChunkName) -> Result<Option<(u16, Part)>> {
        let found = self.parts().await?.into_iter().find(|(other, ..)| *other == name);
        Ok(found.map(|(_, number, part)| (number, part)))
    }

    /// The chunks that have arrived completely, in numerical order.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn chunks(&self) -> Result<Vec<ChunkInfo>> {
        let info = |(name, _, part): (ChunkName, u16, Part)| ChunkInfo {
            name: name.to_string(),
            bytes: part.bytes,
            modified_ms: part.modified_ms,
        };
        Ok(self.parts().await?.into_iter().map(info).collect())
    }

    /// The part number that a name keeps for the life of the upload, and whether the name is new.
    async fn assign_number(&self, name: ChunkName) -> Result<(u16, bool)> {
        let name = name.to_bytes();
        let assign = |value: &mut Vec<u8>| {
            let (names, _) = value.as_chunks::<16>();
            let (known, count) = (names.iter().position(|other| *other == name), names.len());
            if known.is_none() {
                if count >= usize::from(PARTS_MAX) {
                    return fail(
                        ErrorKind::Invalid,
                        "an upload can have at most 10,000 chunks: use larger ones",
                    );
                }
                value.extend_from_slice(&name);
            }
            Ok((known.unwrap_or(count) as u16 + 1, known.is_none()))
        };
        update_record(self.upload.space.gateway(), &names_key(self.upload.id), assign).await
    }

    /// Stores a chunk, or replaces it. `length` is the body's length, if it is known.
    ///
    /// # Errors
    /// If the name is invalid, the body is cut off, the upload has 10,000 other chunks, or the quota is used up.
    pub async fn write_chunk<S>(&self, name: &str, length: Option<u64>, mut body: S) -> Result<()>
    where
        S: Stream<Item = Result<Bytes, BoxError>> + Send + Unpin,
    {
        let name = parse_chunk_name(name)?;
        let (number, is_new) = self.assign_number(name).await?;
        let replaced = if is_new { None } else { self.part(name).await? };
        let freed = replaced.map_or(0, |(_, part)| part.bytes);
        let room = self.upload.space.room_for(length.unwrap_or(0).saturating_sub(freed), None).await?;
        Box::pin(self.upload.put_part(number, name.to_bytes(), length, room + freed, &mut body)).await
    }

    /// # Errors
    /// `NotFound` if the upload has no such chunk.
    #[boxed]
    pub async fn delete_chunk(&self, name: &str) -> Result<()> {
        let Some((number, _)) = self.part(parse_chunk_name(name)?).await? else {
            return fail(ErrorKind::NotFound, "the upload has no chunk with this name");
        };
        // A part cannot be removed, so an empty one without a name replaces it.
        let mut nothing = stream::empty::<Result<Bytes, BoxError>>();
        self.upload.put_part(number, [0; 16], Some(0), 0, &mut nothing).await
    }

    /// Creates the file at `path` in `target`, and ends the upload. The checksum of a file above 4 GiB is ignored.
    ///
    /// # Errors
    /// `Conflict` if chunks are missing or overlap, or as [`Space::write_file`]. The upload then stays open, except after
    /// a wrong checksum: a client would resume it and fail again.
    #[boxed]
    pub async fn finish(&self, target: &Space, path: &[u8], options: WriteOptions) -> Result<Placed> {
        let WriteOptions { length, mtime_ns, placement, checksum } = options;
        let destination = target.destination(path, placement, false).await?;
        target.require_unlocked(&destination.key).await?;
        let encryption = target.encryption_over(destination.replaced_file()?).await?;
        let (version, segments) = self.assemble(length).await?;
        let checksum = checksum.filter(|_| version.bytes <= VERIFIED_BYTES_MAX);
        if let Some(checksum) = checksum {
            self.verify(&version, checksum).await?;
        }
        let (seal, mut extra) = (encryption.as_ref().map(|encryption| &encryption.seal), Extra::default());
        let content = if self.seal().as_ref() == seal && self.upload.shares_partition(target) {
            NewContent::Segments(segments)
        } else {
            let (engine, chunker) = (target.engine(), target.bucket.bucket.chunker);
            let copy =
                engine.rewritten(self.record.bucket, &version, self.seal(), seal, PoolId::FIRST, chunker);
            let ingested = copy.await.map_err(|error| explain(error.into()))?;
            ingested.name_plain(&mut extra);
            engine.register(ingested).await?
        };
        let file =
            StoredFile { bytes: version.bytes, etag: version.etag, mtime_ns, checksum, encryption, extra };
        // Reading the chunks can take minutes.
        let target = target.reopen().await?;
        let completion = Completion { space: &target, path, placement, file: &file, content: &content };
        let placed = self.upload.commit(completion).await?;
        if let Err(error) = target.files.forget_upload(&self.upload.space.caller.user, &self.record).await {
            tracing::warn!(%error, "cannot remove the records of a completed upload, they remain until they expire");
        }
        Ok(placed)
    }

    fn seal(&self) -> Option<Seal> {
        self.upload.encryption.as_ref().map(|encryption| encryption.seal.clone())
    }

    /// All chunks as a version that can be read but is not stored, and its segments.
    async fn assemble(&self, length: Option<u64>) -> Result<(Version, Vec<SegmentRef>)> {
        let parts = self.parts().await?;
        if parts.is_empty() {
            // Another request may have finished the upload, and an empty file must not replace its result.
            let (key, id) = (self.upload.key.clone(), self.upload.id);
            let query = UploadWith { bucket: self.record.bucket, key, id };
            self.upload.space.meta().ask(query).await?.ok_or_else(missing)?;
        }
        let sizes: Vec<(ChunkName, u64)> = parts.iter().map(|(name, _, part)| (*name, part.bytes)).collect();
        let bytes: u64 = sizes.iter().map(|(_, bytes)| bytes).sum();
        if !is_contiguous(&sizes) {
            return fail(
                ErrorKind::Conflict,
                "chunks of the upload are missing or overlap: send the file again",
            );
        }
        if let Some(length) = length.filter(|length| *length != bytes) {
            let message = format!("the upload has {bytes} bytes instead of {length}: send the file again");
            return fail(ErrorKind::Conflict, message);
        }
        if bytes > OBJECT_BYTES_MAX {
            return Err(too_large());
        }
        let segments: Vec<SegmentRef> = parts.into_iter().flat_map(|(.., part)| part.segments).collect();
        let version = Version {
            id: VersionId(0),
            node: NodeId(0),
            modified_ms: 0,
            bytes,
            etag: Etag::Multipart { md5: rand::random(), parts: sizes.len().max(1) as u16 },
            content: Content::Segments(segments.clone()),
            attributes: Attributes::default(),
            checksum: None,
            parts: Vec::new(),
            upload: None,
        };
        Ok((version, segments))
    }

    async fn verify(&self, version: &Version, checksum: Checksum) -> Result<()> {
        let space = &self.upload.space;
        let engine = &space.gateway().engine;
        let computed =
            engine.checksum(self.record.bucket, version, self.seal(), checksum.algorithm()).await?;
        if computed.value == checksum.digest() {
            return Ok(());
        }
        space.files.discard_upload_or_warn(&space.caller.user, &self.record).await;
        Err(checksum_mismatch())
    }
}
