//! What fills a bucket: current data, old versions, the trash and unfinished uploads.
//!
//! The metadata counts only their sum, so the split comes from a scan of the bucket's versions.

use crate::{Admin, AdminError, buckets::find};
use holdfast_core::{codec, ids::BucketId};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{
    ask::{StoredIn, UploadsAfter, VersionListing},
    list::{ListRequest, VersionItem},
    records::VersionName,
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};
use utoipa::{IntoParams, ToSchema};

/// One request scans for this long, or until it has found so many folders.
const SCAN_TIME: Duration = Duration::from_secs(3);
const FOLDERS_MAX: usize = 1000;
const PAGE: u32 = 1000;

/// An unfinished upload is old after so many days. The file service aborts its own at the same age.
pub const OLD_UPLOAD_DAYS: u64 = 7;

/// Bytes before compression and deduplication.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
pub struct Split {
    pub current: u64,
    /// Earlier versions of objects that still exist.
    pub old_versions: u64,
    /// The versions of deleted objects.
    pub trash: u64,
}

impl Split {
    pub fn add(&mut self, other: Self) {
        self.current += other.current;
        self.old_versions += other.old_versions;
        self.trash += other.trash;
    }

    pub fn sum(&self) -> u64 {
        self.current + self.old_versions + self.trash
    }
}

/// The figures that a bucket has without a scan.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Totals {
    /// Bytes in the parts of unfinished uploads.
    pub unfinished: u64,
    /// All versions and those parts. Quotas count this.
    pub total: u64,
    /// Uploads that began more than seven days ago, among the first thousand.
    pub old_uploads: u64,
}

/// Add up the `versions` and the `folders` of all pages.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ContentsPage {
    pub versions: Split,
    /// The same by folder, one level below the prefix. Objects at the prefix itself are under the prefix. Empty in the console.
    pub folders: BTreeMap<String, Split>,
    /// Of the whole bucket.
    pub totals: Totals,
    /// Pass it as `after` to continue.
    pub next: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ContentsQuery {
    /// Only the keys that begin with this.
    pub prefix: Option<String>,
    pub after: Option<String>,
}

#[derive(Default, Serialize, Deserialize)]
struct Cursor {
    key: Vec<u8>,
    version: Option<VersionName>,
    /// The newest version of `key` is a delete marker.
    is_deleted: bool,
}

pub(crate) async fn totals(meta: &Meta, bucket: BucketId) -> Result<Totals, AdminError> {
    let (usage, counts) = meta.ask(StoredIn { bucket }).await?;
    let mut totals =
        Totals { unfinished: counts.part_bytes, total: usage.bytes + counts.part_bytes, old_uploads: 0 };
    if usage.uploads > 0 {
        let old_before = unix_ms().saturating_sub(OLD_UPLOAD_DAYS * 24 * 3_600_000);
        let uploads = meta.ask(UploadsAfter { bucket, after: None, limit: PAGE }).await?;
        totals.old_uploads =
            uploads.iter().filter(|(.., upload)| upload.created_ms < old_before).count() as u64;
    }
    Ok(totals)
}

fn folder_of(key: &[u8], prefix: &[u8]) -> String {
    let slash = key.iter().skip(prefix.len()).position(|byte| *byte == b'/');
    String::from_utf8_lossy(slash.map_or(prefix, |at| &key[..=prefix.len() + at])).into_owned()
}

impl Admin {
    /// One page of the scan of a bucket.
    pub async fn bucket_contents(
        &self,
        name: &str,
        query: ContentsQuery,
    ) -> Result<ContentsPage, AdminError> {
        let (meta, began, prefix) =
            (self.metadata(), Instant::now(), query.prefix.unwrap_or_default().into_bytes());
        let bucket = find(&meta, name).await?.bucket.id;
        let decode = |text: String| codec::decode("a cursor", &hex::decode(text).ok()?).ok();
        let cursor = query.after.map_or_else(|| Some(Cursor::default()), decode);
        let mut cursor = cursor.ok_or_else(|| {
            AdminError::invalid("`after` must be the value of `next` from the previous page")
        })?;
        let (mut versions, mut folders) = (Split::default(), BTreeMap::<String, Split>::new());
        let next = loop {
            let wanted = ListRequest {
                prefix: prefix.clone(),
                delimiter: Vec::new(),
                after: cursor.key.clone(),
                max: PAGE as usize,
            };
            let page = meta.ask(VersionListing { bucket, wanted, after: cursor.version }).await?;
            for item in page.items {
                let VersionItem::Version(version) = item else { continue };
                let is_deleted = if version.latest { version.marker } else { cursor.is_deleted };
                let split = match (is_deleted, version.latest) {
                    (true, _) => Split { trash: version.bytes, ..Split::default() },
                    (false, true) => Split { current: version.bytes, ..Split::default() },
                    (false, false) => Split { old_versions: version.bytes, ..Split::default() },
                };
                versions.add(split);
                folders.entry(folder_of(&version.key, &prefix)).or_default().add(split);
                cursor = Cursor { key: version.key, version: Some(version.name), is_deleted };
            }
            if !page.truncated || began.elapsed() > SCAN_TIME || folders.len() >= FOLDERS_MAX {
                break page.truncated.then(|| hex::encode(codec::encode(&cursor)));
            }
        };
        Ok(ContentsPage { versions, folders, totals: totals(&meta, bucket).await?, next })
    }
}
