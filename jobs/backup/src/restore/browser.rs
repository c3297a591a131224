//! Keeps replayed recovery points open, and lists their buckets and folders.

use crate::{BackupError, Part, Repository, Scratch, Wanted, Workspace, show_time};
use futures::{
    FutureExt,
    future::{BoxFuture, Shared},
};
use holdfast_boxed::boxed;
use holdfast_core::ids::{BucketId, NodeId, PartitionId};
use holdfast_gateway_bucket::buckets::is_hidden;
use holdfast_kv::Family;
use holdfast_meta_raft_archive::backup::Point;
use holdfast_meta_raft_machine::{
    names, partitions, query,
    records::{Backup, Bucket},
};
use serde::{Deserialize, Serialize};
use std::{
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};
use tokio::task::JoinSet;
use utoipa::ToSchema;

/// Points that stay open. Each takes as much disk space as its metadata.
const OPEN_MAX: usize = 2;

/// A point is closed when nobody has used it for this long.
const IDLE_MAX: Duration = Duration::from_secs(15 * 60);

/// A caller that waits for a replay asks again within this time.
const ABANDONED_AFTER: Duration = Duration::from_secs(60);

const PAGE: usize = 1000;

/// A bucket, a folder or a file in the backup.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct BackupEntry {
    pub name: String,
    /// These two are null for buckets and folders.
    pub bytes: Option<u64>,
    pub modified_ms: Option<u64>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct BackupListing {
    /// Names this state in later requests for the same bucket.
    pub point: String,
    /// The listing has every change that was acknowledged before this time.
    pub time_ms: u64,
    pub entries: Vec<BackupEntry>,
    /// The `after` of the next page, if there is one.
    pub next: Option<String>,
}

/// The metadata of the partition that had a bucket at one recovery point.
pub struct Opened {
    pub(super) part: Part,
    pub(super) point: Point,
    /// Dropped after the state that it holds.
    _scratch: Scratch,
}

impl Opened {
    #[boxed]
    async fn open(
        backup: Backup,
        wanted: Wanted,
        bucket: String,
        parent: PathBuf,
    ) -> Result<Self, BackupError> {
        let (repository, scratch) = (Repository::of(&backup, PartitionId::ROOT)?, Scratch::below(&parent)?);
        let mut part = Part::root(&repository, &wanted, Workspace::Shared(&scratch)).await?;
        let mut point = Point([(PartitionId::ROOT, part.origin.position())].into());
        let mut shortfall = part.origin.shortfall.clone();
        if let Some(route) = partitions::route(part.state.state(), &bucket)? {
            part = part.partition(route.partition, &wanted, Workspace::Shared(&scratch)).await?;
            point.0.insert(route.partition, part.origin.position());
            shortfall = shortfall.or(part.origin.shortfall.clone());
        }
        if let Some(cause) = shortfall {
            let time = show_time(part.origin.place.time_ms);
            return Err(BackupError::NotOffered(format!(
                "{cause}. The nearest earlier time that works is {time}: pass --point {point}"
            )));
        }
        Ok(Self { part, point, _scratch: scratch })
    }

    pub(super) fn state(&self) -> &Family {
        self.part.state.state()
    }

    pub(super) fn time_ms(&self) -> u64 {
        self.part.origin.place.time_ms
    }

    pub(super) fn lacks(&self, what: &str) -> BackupError {
        let time = show_time(self.time_ms());
        BackupError::NotOffered(format!(
            "the backup has no {what} at {time}: check the name, or choose another time"
        ))
    }

    pub(super) fn bucket(&self, name: &str) -> Result<Bucket, BackupError> {
        query::bucket(self.state(), name)?
            .filter(|_| !is_hidden(name))
            .ok_or_else(|| self.lacks(&format!("bucket {name:?}")))
    }

    pub(super) fn folder_node(&self, bucket: BucketId, path: &[u8]) -> Result<Option<NodeId>, BackupError> {
        Ok(names::names_in(self.state(), bucket, path, &[], 1)?.base)
    }

    /// One page of a folder, or of the buckets if `bucket` is empty.
    ///
    /// # Errors
    /// If there is no such bucket, folder or file.
    pub fn list(&self, bucket: &str, path: &str, after: &str) -> Result<BackupListing, BackupError> {
        let (entries, next) =
            if bucket.is_empty() { self.buckets(after)? } else { self.folder(bucket, path, after)? };
        Ok(BackupListing { point: self.point.to_string(), time_ms: self.time_ms(), entries, next })
    }

    fn buckets(&self, after: &str) -> Result<(Vec<BackupEntry>, Option<String>), BackupError> {
        let mut names = Vec::from_iter(query::buckets(self.state())?.into_iter().map(|bucket| bucket.name));
        for id in partitions::all(self.state())?.into_keys() {
            names.extend(partitions::routed_to(self.state(), id)?);
        }
        names.retain(|name| name.as_str() > after && !is_hidden(name));
        names.sort_unstable();
        let next = (names.len() > PAGE).then(|| names[PAGE - 1].clone());
        Ok((
            names
                .into_iter()
                .take(PAGE)
                .map(|name| BackupEntry { name, bytes: None, modified_ms: None })
                .collect(),
            next,
        ))
    }

    fn folder(
        &self,
        bucket: &str,
        path: &str,
        after: &str,
    ) -> Result<(Vec<BackupEntry>, Option<String>), BackupError> {
        let id = self.bucket(bucket)?.id;
        let page = names::names_in(self.state(), id, as_folder(path).as_bytes(), after.as_bytes(), PAGE)?;
        if page.base.is_none() {
            let file = query::object(self.state(), id, path.as_bytes())?;
            let file = file.ok_or_else(|| self.lacks(&format!("file or folder {path:?}")))?;
            let name = path.rsplit('/').next().unwrap_or_default().to_owned();
            return Ok((
                vec![BackupEntry { name, bytes: Some(file.bytes), modified_ms: Some(file.modified_ms) }],
                None,
            ));
        }
        // S3 clients mark a folder with an object that has no name in it.
        let shown = page.names.iter().filter(|named| !named.name.is_empty() || named.file.is_none());
        let entries = shown.map(|named| BackupEntry {
            name: String::from_utf8_lossy(&named.name).into_owned(),
            bytes: named.file.as_ref().map(|file| file.bytes),
            modified_ms: named.file.as_ref().map(|file| file.modified_ms),
        });
        Ok((entries.collect(), page.after.map(|after| String::from_utf8_lossy(&after).into_owned())))
    }
}

/// A path that is empty or ends in `/`.
pub(super) fn as_folder(path: &str) -> String {
    if path.is_empty() || path.ends_with('/') { path.to_owned() } else { format!("{path}/") }
}

type Opening = Shared<BoxFuture<'static, Result<Arc<Opened>, Arc<BackupError>>>>;

struct Slot {
    /// The backup's run, the bucket, and what was asked for.
    key: (u64, String, Wanted),
    opening: Opening,
    used: Instant,
}

/// One member's open recovery points. Cheap to clone.
#[derive(Clone)]
pub struct Browser {
    scratch: PathBuf,
    /// The one that was used last is at the end.
    slots: Arc<Mutex<Vec<Slot>>>,
}

impl Browser {
    pub fn new(scratch: PathBuf) -> Self {
        Self { scratch, slots: Arc::default() }
    }

    /// Also closes the points that nobody uses.
    fn slots(&self) -> MutexGuard<'_, Vec<Slot>> {
        let mut slots = self.slots.lock().unwrap_or_else(PoisonError::into_inner);
        slots.retain(|slot| {
            slot.used.elapsed() < if slot.opening.peek().is_some() { IDLE_MAX } else { ABANDONED_AFTER }
        });
        slots
    }

    pub(super) fn close_idle(&self) {
        drop(self.slots());
    }

    /// Opens the partition that had `bucket`. If the caller stops waiting, the replay goes on for its next call.
    ///
    /// # Errors
    /// If the target fails, or cannot restore all that is wanted.
    #[boxed]
    pub async fn open(
        &self,
        backup: Backup,
        wanted: Wanted,
        bucket: &str,
    ) -> Result<Arc<Opened>, Arc<BackupError>> {
        let key = (backup.run, bucket.to_owned(), wanted.clone());
        let opening = {
            let mut slots = self.slots();
            let known = slots.iter().position(|slot| slot.key == key).map(|at| slots.remove(at).opening);
            let opening = known.unwrap_or_else(|| self.begin(backup, wanted, bucket));
            if slots.len() == OPEN_MAX {
                slots.remove(0);
            }
            slots.push(Slot { key: key.clone(), opening: opening.clone(), used: Instant::now() });
            opening
        };
        let result = opening.await;
        // A time can name a later state once the backup has grown, so only a point is answered from memory again.
        self.slots().retain_mut(|slot| match &result {
            _ if slot.key != key => true,
            Ok(opened) => {
                slot.key.2 = Wanted::Point(opened.point.clone());
                true
            }
            Err(_) => false,
        });
        result
    }

    fn begin(&self, backup: Backup, wanted: Wanted, bucket: &str) -> Opening {
        let mut task = JoinSet::new();
        task.spawn(Opened::open(backup, wanted, bucket.to_owned(), self.scratch.clone()));
        let opened = async move { task.join_next().await.expect("one task was started")? };
        opened.map(|result| result.map(Arc::new).map_err(Arc::new)).boxed().shared()
    }
}
