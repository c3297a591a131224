//! New files whose first segments are staged, which the uploader's other devices may fetch before the commit.
//!
//! The list is in one gateway's memory, and losing it only costs time. See "Incoming files" in docs/formats/sync-protocol.md.

use crate::{
    At,
    shelf::{Writing, unnamed_version},
    stage::SEGMENTS_MAX,
};
use holdfast_core::ids::BucketId;
use holdfast_meta_raft_machine::records::{Extra, SegmentRef, Version};
use holdfast_proto::sync::{FilePart, IncomingFile};
use std::{
    collections::HashMap,
    hash::{DefaultHasher, Hash, Hasher},
    time::{Duration, Instant},
};
use tokio::sync::watch;

/// Uploads of one user that are kept. A further one replaces the one that has been idle longest.
const OF_USER_MAX: usize = 8;

/// An upload is listed for this long after each segment. It may have been cancelled since, so no new download should start.
const LISTED_FOR: Duration = Duration::from_secs(30);

/// An upload that stages nothing for this long is forgotten.
const IDLE_MAX: Duration = Duration::from_secs(3600);

/// A staged segment wakes the watches of one shard of users.
const SHARDS: usize = 256;

struct Upload {
    device: String,
    bucket: BucketId,
    key: Vec<u8>,
    content: [u8; 32],
    bytes: u64,
    /// Says how the segments are encrypted.
    extra: Extra,
    /// From the start of the file, without a gap.
    segments: Vec<SegmentRef>,
    staged_bytes: u64,
    updated: Instant,
}

impl Upload {
    fn is_by(&self, at: &At, key: &[u8]) -> bool {
        self.device == at.who.device && self.bucket == at.bucket().bucket.id && self.key == key
    }

    /// Its path for another device of its user, if that device may read it.
    fn path_for(&self, at: &At) -> Option<Vec<u8>> {
        let is_offered = self.device != at.who.device
            && self.bucket == at.bucket().bucket.id
            && self.updated.elapsed() < IDLE_MAX;
        is_offered.then(|| at.path_if_readable(&self.key, &self.extra)).flatten()
    }
}

/// Each user's uploads, the most recently updated one last.
type ByUser = HashMap<String, Vec<Upload>>;

pub(crate) struct Incoming(Vec<watch::Sender<ByUser>>);

impl Default for Incoming {
    fn default() -> Self {
        Self((0..SHARDS).map(|_| watch::Sender::default()).collect())
    }
}

fn hash_of(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// The `incoming_mark` of a list.
pub(crate) fn mark_of(files: &[IncomingFile]) -> u64 {
    if files.is_empty() { 0 } else { hash_of(files) }
}

impl Incoming {
    fn shard(&self, user: &str) -> &watch::Sender<ByUser> {
        &self.0[hash_of(user) as usize % SHARDS]
    }

    fn change(&self, user: &str, change: impl FnOnce(&mut Vec<Upload>)) {
        self.shard(user).send_modify(|users| {
            change(users.entry(user.to_owned()).or_default());
            users.retain(|_, uploads| {
                uploads.retain(|upload| upload.updated.elapsed() < IDLE_MAX);
                !uploads.is_empty()
            });
        });
    }

    /// Lists a segment that the caller has staged, if it starts or continues a file that the caller may write.
    pub fn add(&self, at: &At, writing: &Writing, part: &FilePart, segment: SegmentRef) {
        let (Ok(key), Ok(content)) = (at.checked_key(&part.path), part.content.as_slice().try_into()) else {
            return;
        };
        if !at.may_write_key(&key) || part.offset.saturating_add(segment.bytes) > part.bytes {
            return;
        }
        let mut extra = Extra::default();
        if writing.encryption.as_ref().is_some_and(|encryption| encryption.keep(&mut extra).is_err()) {
            return;
        }
        self.change(&at.who.user, |uploads| {
            if part.offset == 0 {
                uploads.retain(|upload| !upload.is_by(at, &key));
                uploads.drain(..(uploads.len() + 1).saturating_sub(OF_USER_MAX));
                return uploads.push(Upload {
                    device: at.who.device.clone(),
                    bucket: at.bucket().bucket.id,
                    key,
                    content,
                    bytes: part.bytes,
                    extra,
                    segments: vec![segment],
                    staged_bytes: segment.bytes,
                    updated: Instant::now(),
                });
            }
            let continues = |upload: &Upload| {
                upload.is_by(at, &key)
                    && (upload.content, upload.bytes, upload.staged_bytes)
                        == (content, part.bytes, part.offset)
                    && upload.extra == extra
                    && upload.segments.len() < SEGMENTS_MAX
            };
            if let Some(index) = uploads.iter().position(continues) {
                let mut upload = uploads.remove(index);
                upload.segments.push(segment);
                upload.staged_bytes += segment.bytes;
                upload.updated = Instant::now();
                uploads.push(upload);
            }
        });
    }

    /// Stops listing a file that the caller is committing. From then on the version's own permissions apply, under any name.
    pub fn remove(&self, at: &At, content: [u8; 32]) {
        self.change(&at.who.user, |uploads| uploads.retain(|upload| upload.content != content));
    }

    /// The files that the caller should fetch.
    pub fn list(&self, at: &At) -> Vec<IncomingFile> {
        let show = |upload: &Upload| {
            Some(IncomingFile {
                path: upload.path_for(at)?,
                content: upload.content.to_vec(),
                bytes: upload.bytes,
                staged_bytes: upload.staged_bytes,
            })
        };
        let users = self.shard(&at.who.user).borrow();
        let uploads = users.get(&at.who.user).into_iter().flatten();
        uploads.filter(|upload| upload.updated.elapsed() < LISTED_FOR).filter_map(show).collect()
    }

    /// The staged part of a file that the caller may fetch.
    pub fn version(&self, at: &At, path: &[u8], content: &[u8]) -> Option<(Version, Extra)> {
        let users = self.shard(&at.who.user).borrow();
        let is_it = |upload: &&Upload| {
            upload.content == content && upload.path_for(at).is_some_and(|own| own == path)
        };
        let upload =
            users.get(&at.who.user)?.iter().filter(is_it).max_by_key(|upload| upload.staged_bytes)?;
        Some((unnamed_version(upload.segments.clone()), upload.extra.clone()))
    }

    /// Resolves once the user's uploads differ from what they are at this call.
    pub fn changed<'a>(&self, user: &'a str) -> impl Future<Output = ()> + use<'a> {
        let state = move |users: &ByUser| {
            users.get(user).map(|uploads| (uploads.len(), uploads.last().map(|last| last.updated)))
        };
        let mut users = self.shard(user).subscribe();
        let before = state(&users.borrow());
        async move {
            let _never_closed = users.wait_for(|users| state(users) != before).await.is_err();
        }
    }
}
