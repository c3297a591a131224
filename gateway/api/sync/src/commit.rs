//! Commits: names changed all or none, which lean on chunks that are there.

use super::{
    Answer, At, Ended, Refused, Session, committed, refuse, say,
    shelf::{Named, SEALED_AGAIN_MAX, Shelf, Writing},
    stage::{SEGMENTS_MAX, StagedFile},
    store::chunk_id,
    version_ref,
};
use holdfast_client_link::{Stream, failure};
use holdfast_core::{
    ids::{ChunkId, NodeId, SegmentId},
    limits::SEGMENT_CHUNKS_MAX,
    manifest::content_of,
};
use holdfast_gateway_bucket::encryption::Encryption;
use holdfast_gateway_files::{Change, NewFile, Operation, Properties};
use holdfast_gateway_pipeline::{engine::new_segment_id, upload::NewSegment};
use holdfast_meta_raft_machine::{
    command::{Changed, Command, Guarded, NewContent, NewObject, Outcome, Rejection, Request, TreeChange},
    records::{Attributes, ChunkRef, Etag, Extra, SegmentRef},
};
use holdfast_proto::sync::{
    self, Commit, CommitChunks, Failure, Move, NameChange, Put, VersionOf, failure::Code, name_change,
};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::timeout;

/// Changes in one commit, and chunks that they name: it is one raft entry.
const CHANGES_MAX: usize = 512;
const CHUNKS_MAX: usize = 1 << 20;

/// Chunks in a frame, which has room for fewer whose ids are whole.
const CHUNKS_OF_FRAME: usize = 128 << 10;

/// How long the chunks of one commit may take to be named.
const MORE_WITHIN: Duration = Duration::from_secs(120);

/// Times that a commit is tried whose packs' registration is late: a change of leaders may have let it pass them, or they are
/// written again. Two seconds and more.
const COMMIT_TRIES: u32 = 10;

/// Reads the chunks of files that have more than one frame holds.
async fn more_chunks(stream: &mut Stream, changes: &mut [NameChange]) -> Result<(), Ended> {
    let mut count = count_chunks(changes);
    while let Some(CommitChunks { at, chunks }) = stream.receive().await? {
        count += chunks.len();
        let change = changes.get_mut(at as usize).and_then(|change| change.change.as_mut());
        let Some(name_change::Change::Put(put)) = change.filter(|_| count <= CHUNKS_MAX) else {
            return Ok(refuse(
                Code::Malformed,
                "the upload request lists too many chunks, or lists chunks without a file: update hf",
            )?);
        };
        put.chunks.extend(chunks);
    }
    Ok(())
}

/// The files that changes bring, with the numbers of those.
pub(super) fn puts_of(changes: &[NameChange]) -> impl Iterator<Item = (u32, &Put)> {
    (0..).zip(changes).filter_map(|(number, change)| match &change.change {
        Some(name_change::Change::Put(put)) => Some((number, put)),
        _ => None,
    })
}

fn count_chunks(changes: &[NameChange]) -> usize {
    puts_of(changes).map(|(_, put)| put.chunks.len()).sum()
}

/// The segments that a change names.
fn segments_of(guarded: &Guarded) -> Vec<SegmentId> {
    let TreeChange::Put { object, .. } = &guarded.change else { return Vec::new() };
    let NewContent::Segments(segments) = &object.content else { return Vec::new() };
    segments.iter().map(|segment| segment.id).collect()
}

/// Why change `number` of a commit is refused.
pub(super) fn not_sent(number: u32) -> Refused {
    Refused(Failure {
        at: number,
        ..failure(Code::ChunksGone, "the server is missing chunks of the file: upload it again")
    })
}

/// The object that a file of so many `chunks` is.
pub(super) fn file_of(segments: Vec<SegmentRef>, content: [u8; 32], chunks: usize) -> NewObject {
    let (md5, parts) = (std::array::from_fn(|at| content[at]), chunks.clamp(1, 10_000) as u16);
    NewObject {
        bytes: segments.iter().map(|segment| segment.bytes).sum(),
        // No MD5 of its bytes, which nobody here has seen together: S3's clients know such tags by their number.
        etag: Etag::Multipart { md5, parts },
        content: NewContent::Segments(segments),
        attributes: Attributes::default(),
        checksum: None,
        parts: Vec::new(),
    }
}

/// Refuses a file of too many small chunks.
pub(super) fn check_cuts(chunks: usize, bytes: u64) -> Result<(), Refused> {
    match chunks as u64 > holdfast_core::limits::device_chunks_max(bytes) {
        true => refuse(
            Code::Invalid,
            "the client uploaded the file in chunks below the server's minimum chunk size: update hf",
        ),
        false => Ok(()),
    }
}

/// Refuses the first file that is to be encrypted by choice and for which no time is left: a device waits for all of them.
fn too_large_to_seal(changes: &[NameChange], chosen: &BTreeMap<u32, Encryption>) -> Option<Refused> {
    let mut bytes = 0;
    for number in chosen.keys() {
        if let Some(name_change::Change::Put(put)) = &changes.get(*number as usize)?.change {
            bytes = put.bytes().saturating_add(bytes);
        }
        if bytes > SEALED_AGAIN_MAX {
            let text = "the file was encrypted over S3 and is too large to encrypt again during sync: turn \
                 on encryption for the whole space (aws s3api put-bucket-encryption), or upload the \
                 file with an S3 client";
            return Some(Refused(Failure { at: *number, ..failure(Code::Invalid, text) }));
        }
    }
    None
}

fn properties(sent: Option<sync::Properties>) -> Properties {
    let sync::Properties { mtime_ns, executable, link } = sent.unwrap_or_default();
    Properties { mtime_ns, executable, link, checksum: None }
}

impl Session {
    pub(super) async fn commit(&self, stream: &mut Stream, asked: Commit) -> Answer {
        let mut at = self.at(&asked.space).await?;
        if asked.changes.is_empty() || asked.changes.len() > CHANGES_MAX {
            refuse(Code::Malformed, format!("a commit must have 1 to {CHANGES_MAX} changes"))?;
        }
        let mut asked = asked;
        if count_chunks(&asked.changes) > CHUNKS_OF_FRAME {
            refuse(Code::Malformed, "the client listed too many chunks in one upload message: update hf")?;
        }
        if puts_of(&asked.changes).map(|(_, put)| put.segments.len()).sum::<usize>() > SEGMENTS_MAX {
            refuse(
                Code::Invalid,
                format!(
                    "a commit must have at most {SEGMENTS_MAX} segments: upload the file with an S3 \
                     client"
                ),
            )?;
        }
        if asked.more {
            at.require_write_access()?;
            let _one = self.large.acquire().await;
            let read = timeout(MORE_WITHIN, more_chunks(stream, &mut asked.changes)).await;
            read.map_err(|_| {
                Refused(holdfast_client_link::failure(
                    Code::Malformed,
                    "timed out waiting for the chunk list of a commit",
                ))
            })??;
            // Meanwhile it may have been revoked, or the directory moved.
            at = self.at(&asked.space).await?;
        }
        let mut room = CHUNKS_MAX;
        let mut staged = self.read_staged(&at, &asked.changes).await?;
        if !staged.is_empty() {
            at = self.at(&asked.space).await?;
        }
        let has_runs = puts_of(&asked.changes).any(|(_, put)| !put.runs.is_empty());
        let written_out = match has_runs {
            true => {
                let turn = self.door.expanding.acquire().await;
                // Who waited is judged anew.
                at = self.at(&asked.space).await?;
                Some(turn)
            }
            false => None,
        };
        let puts: Vec<_> = puts_of(&asked.changes).map(|(number, put)| (number, put.on)).collect();
        // To delete and to rename takes no key.
        let writing = if puts.is_empty() { Writing::nothing() } else { self.writing(&at).await? };
        let in_the_clear = puts.into_iter().filter(|_| writing.encryption.is_none());
        let replaced = in_the_clear.filter_map(|(number, on)| Some((number, on?)));
        let chosen = match self.chosen(&at, replaced.collect()).await {
            Ok(chosen) => chosen,
            Err(refused) => return self.give_up(&at, &writing, &asked.changes, refused).await,
        };
        for (number, change) in asked.changes.iter_mut().enumerate() {
            if let Some(name_change::Change::Put(put)) = &mut change.change {
                at.require(Operation::Write, Some(&at.to_key(&put.path)))?;
                let count = self.write_out(&at, &writing, put, number as u32, room).await?;
                room = room.saturating_sub(count);
            }
        }
        if let Some(refused) = too_large_to_seal(&asked.changes, &chosen) {
            return self.give_up(&at, &writing, &asked.changes, refused).await;
        }
        let mut segments = Vec::new();
        let mut changes = Vec::with_capacity(asked.changes.len());
        for (number, change) in asked.changes.into_iter().enumerate() {
            let within = change.within.map(|within| at.within(within.node.map(NodeId)));
            let how = (&writing, chosen.get(&(number as u32)), staged.remove(&(number as u32)));
            let change = self.change(&at, how, change, number as u32, &mut segments).await?;
            changes.push(Guarded { change, within });
        }
        let changed = self.change_tree(&at, writing.shelf, &segments, changes).await?;
        drop(written_out);
        say(stream, committed(changed)).await
    }

    /// Has the metadata make changes that were judged.
    async fn change_tree(
        &self,
        at: &At,
        shelf: Shelf,
        segments: &[NewSegment],
        changes: Vec<Guarded>,
    ) -> Result<Vec<Changed>, Refused> {
        let (sent, named) =
            (self.door.sent.by(&at.who, at.bucket()), changes.iter().flat_map(segments_of).collect());
        let command = at.batch(changes).await?;
        at.check_locks(&command).await?;
        match self.submit(at, shelf, segments, &command).await {
            Ok(Outcome::Changed(changed)) => {
                sent.staged.forget(named);
                Ok(changed)
            }
            Ok(_) => refuse(Code::Internal, "the metadata service gave an unexpected answer"),
            Err(refused) => {
                if refused.0.code() == Code::Quota {
                    sent.staged.release(&at.engine().shared, named).await?;
                }
                Err(refused)
            }
        }
    }

    /// Registers segments of chunks that the device has sent, and runs the command that leans on them.
    pub(super) async fn submit(
        &self,
        at: &At,
        shelf: Shelf,
        segments: &[NewSegment],
        command: &Command,
    ) -> Result<Outcome, Refused> {
        let (engine, sent) = (&at.engine(), self.door.sent.by(&at.who, at.bucket()));
        let is_gone = |outcome: &Result<Outcome, Rejection>| {
            matches!(outcome, Err(Rejection::SegmentGone | Rejection::ChunkGone(_)))
        };
        let (events, mut tries) = (at.pending_events(command), 0);
        let outcome = loop {
            let mut requests: Vec<Request> =
                segments.iter().flat_map(|segment| segment.register(shelf.domain)).collect();
            requests.push(Request { id: Some(engine.new_request_id().await?), command: command.clone() });
            let mut outcomes = engine.meta().submit(requests).await?.into_iter().map(Outcome::accepted);
            let outcome = match outcomes.next_back().unwrap_or(Ok(Outcome::Done)) {
                // To keep what is not there is no error of its own.
                kept @ Ok(Outcome::Kept(_)) => outcomes.find(Result::is_err).unwrap_or(kept),
                other => other,
            };
            if !is_gone(&outcome) || tries == COMMIT_TRIES {
                break outcome;
            }
            tokio::time::sleep(Duration::from_millis(50) * tries).await;
            tries += 1;
        };
        if outcome.is_ok() {
            events.confirm();
        } else {
            events.discard();
        }
        if is_gone(&outcome) {
            sent.forget();
        }
        // What there is no room for keeps no smaller file from being sent.
        if matches!(outcome, Ok(_) | Err(Rejection::OverQuota | Rejection::OverLimit(_))) {
            let leant_on = segments.iter().flat_map(NewSegment::plain).map(|chunk| chunk.id).collect();
            sent.committed(&engine.shared, shelf, leant_on).await?;
        }
        Ok(outcome?)
    }

    /// Refuses a commit for one of its changes. Nothing keeps what was sent for that.
    async fn give_up(&self, at: &At, writing: &Writing, changes: &[NameChange], refused: Refused) -> Answer {
        let (sent, shared) = (self.door.sent.by(&at.who, at.bucket()), &at.engine().shared);
        let found = puts_of(changes).find(|(number, _)| *number == refused.0.at);
        if let Some((_, put)) = found {
            let chunks = put.chunks.iter().filter_map(|chunk| ChunkId::from_slice(&chunk.id)).collect();
            let staged =
                put.segments.iter().map(|segment| self.staged(at, writing.shelf, segment).id).collect();
            sent.committed(shared, writing.shelf, chunks).await?;
            sent.staged.release(shared, staged).await?;
        }
        Err(refused.into())
    }

    /// A change as the metadata takes it, if the caller may make it; what it leans on is added to `segments`. A file may be
    /// encrypted by choice, where the space does not do that.
    async fn change(
        &self,
        at: &At,
        (writing, chosen, staged): (&Writing, Option<&Encryption>, Option<StagedFile>),
        change: NameChange,
        number: u32,
        segments: &mut Vec<NewSegment>,
    ) -> Result<TreeChange, Refused> {
        let malformed = || {
            Refused(holdfast_client_link::failure(
                Code::Malformed,
                "the commit contains an empty or incomplete change",
            ))
        };
        let on = |of: Option<VersionOf>| of.map(version_ref).ok_or_else(malformed);
        let change = match change.change.ok_or_else(malformed)? {
            name_change::Change::Put(put) => {
                at.require(Operation::Write, Some(&at.checked_key(&put.path)?))?;
                let (mut extra, before) = (Extra::default(), segments.len());
                let mut object = match staged {
                    None => self.object(at, writing.shelf, &put.chunks, number, segments)?,
                    Some(file) => {
                        file.object(at, writing.shelf, &mut extra).ok_or_else(|| not_sent(number))?
                    }
                };
                if let Some(chosen) = chosen {
                    self.seal_object(at, chosen, &mut object, &segments[before..], &mut extra).await?;
                }
                let file = NewFile {
                    path: &put.path,
                    replaces: put.on.map(version_ref),
                    object,
                    properties: properties(put.properties),
                    encryption: chosen.or(writing.encryption.as_ref()),
                    extra,
                };
                return Ok(at.authorize_file(file).await?);
            }
            name_change::Change::MakeDirectory(make) => Change::MakeDirectory { path: make.path },
            name_change::Change::Move(Move { node, from, to }) => {
                Change::Move { node: NodeId(node), from, to }
            }
            name_change::Change::Describe(wanted) => Change::SetProperties {
                on: on(wanted.on)?,
                properties: properties(wanted.properties),
                path: wanted.path,
            },
            name_change::Change::Touch(touch) => {
                Change::SetFileTime { on: on(touch.on)?, path: touch.path, mtime_ns: touch.mtime_ns }
            }
            name_change::Change::TouchDirectory(sync::TouchDirectory { node, path, mtime_ns }) => {
                Change::SetDirectoryTime { node: NodeId(node), path, mtime_ns }
            }
            name_change::Change::RemoveFile(remove) => {
                Change::RemoveFile { on: on(remove.on)?, path: remove.path }
            }
            name_change::Change::RemoveDirectory(remove) => {
                Change::RemoveDirectory { node: NodeId(remove.node), path: remove.path }
            }
        };
        Ok(at.authorize_change(change).await?)
    }

    /// Chunks as they are stored, if the device may lean on all of them.
    pub(super) fn sent_chunks(
        &self,
        at: &At,
        shelf: Shelf,
        chunks: &[sync::ChunkRef],
        number: u32,
    ) -> Result<Vec<Named>, Refused> {
        let plain = |chunk: &sync::ChunkRef| Ok(ChunkRef { id: chunk_id(&chunk.id)?, plain: chunk.bytes });
        let chunks = chunks.iter().map(plain).collect::<Result<Vec<_>, Refused>>()?;
        check_cuts(chunks.len(), chunks.iter().map(|chunk| u64::from(chunk.plain)).sum())?;
        let sent = self.door.sent.by(&at.who, at.bucket());
        let find = |chunk: &ChunkRef| sent.find(shelf, chunk.id).filter(|found| found.plain == *chunk);
        chunks.iter().map(find).collect::<Option<_>>().ok_or_else(|| not_sent(number))
    }

    /// An object of chunks that the device may lean on.
    fn object(
        &self,
        at: &At,
        shelf: Shelf,
        chunks: &[sync::ChunkRef],
        number: u32,
        segments: &mut Vec<NewSegment>,
    ) -> Result<NewObject, Refused> {
        let named = self.sent_chunks(at, shelf, chunks, number)?;
        let mut refs = Vec::new();
        for some in named.chunks(SEGMENT_CHUNKS_MAX) {
            let id = new_segment_id();
            refs.push(SegmentRef { id, bytes: some.iter().map(|chunk| u64::from(chunk.plain.plain)).sum() });
            segments.push(shelf.segment(id, some));
        }
        let content = content_of(named.iter().map(|chunk| (chunk.plain.id, chunk.plain.plain)));
        Ok(file_of(refs, content, named.len()))
    }
}
