//! The records of a [protection period](crate::protection).

use super::{Bucket, BucketConfig, Content, ENCRYPTION, Etag, Extra, FILE, Record, SegmentRef, Version};
use crate::time::AGREEMENT_MS;
use holdfast_core::{
    codec,
    ids::{BucketId, NodeId, VersionId},
    kv::KvError,
};
use serde::{Deserialize, Serialize};

/// The bucket document that holds a [`Period`].
pub const PROTECTION: &str = "protection";

/// The bucket document that puts it on a legal hold. It counts by being there.
pub const LEGAL_HOLD: &str = "legal-hold";

/// The document of a new bucket that names the deleted bucket whose id and undo log it takes. It is not stored.
pub const UNDELETES: &str = "undeletes";

impl BucketConfig {
    /// See [`UNDELETES`].
    pub fn undeletes(&self) -> Option<BucketId> {
        self.documents.get(UNDELETES)?.parse().ok().map(BucketId)
    }
}

impl BucketConfig {
    pub fn is_on_hold(&self) -> bool {
        self.documents.contains_key(LEGAL_HOLD)
    }
}

/// A bucket's setting.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Period {
    /// 0 turns the protection off.
    pub days: u32,
    /// Replaces the limit that follows from the quota.
    pub max_bytes: Option<u64>,
}

impl Period {
    pub const OF_NEW_SPACES: Self = Self { days: 30, max_bytes: None };
    pub const DAYS_MAX: u32 = 3650;

    /// The period in force during a [`LEGAL_HOLD`]. No setting can have it.
    pub const HOLD: Self = Self { days: u32::MAX, max_bytes: None };

    /// `None` if nobody has chosen one. A damaged one is the longest, so that it erases nothing.
    pub fn of(config: &BucketConfig) -> Option<Self> {
        let longest = Self { days: Self::DAYS_MAX, max_bytes: None };
        config.documents.get(PROTECTION).map(|text| Self::parse(text).unwrap_or(longest))
    }

    pub fn parse(document: &str) -> Option<Self> {
        let mut words = document.split(' ');
        Some(Self {
            days: words.next()?.parse().ok()?,
            max_bytes: words.next().and_then(|word| word.parse().ok()),
        })
    }

    pub fn applies_to(config: &BucketConfig) -> bool {
        Self::of(config).is_some_and(|period| period.days > 0) || config.is_on_hold()
    }

    pub fn to_document(self) -> String {
        self.max_bytes.map_or_else(|| self.days.to_string(), |bytes| format!("{} {bytes}", self.days))
    }

    pub fn millis(self) -> u64 {
        u64::from(self.days) * 24 * 3_600_000
    }
}

/// One moment on the wall clock and on the metadata's monotonic clock.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    pub wall_ms: u64,
    pub clock_ms: u64,
}

/// The state of a bucket's undo log. It outlives the bucket and the setting until the log is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Protection {
    pub period: Period,
    /// The owner whose total includes `bytes`.
    pub owner: String,
    /// The size of the log and of the held versions.
    pub bytes: u64,
    /// The positions of the stored records are `first..next`.
    pub first: u64,
    pub next: u64,
    /// The records from position `floor` on cover every change after `since`.
    pub floor: u64,
    pub since: Stamp,
    pub last_wall_ms: u64,
    /// The moments at which the wall clock was found to have been set back.
    pub corrections: Vec<Stamp>,
    /// Its place in the queue of logs to trim.
    pub due_ms: Option<u64>,
    pub deleted: Option<Box<DeletedBucket>>,
}
record!(Protection, "the state of a protection period");

impl Protection {
    /// The time of a stamp. If the wall clock was ahead then, it is counted back from a later stamp instead.
    pub fn time_of(&self, stamp: Stamp, now: Stamp) -> u64 {
        let counted_back =
            |later: &Stamp| later.wall_ms.checked_sub(later.clock_ms.checked_sub(stamp.clock_ms)?);
        let latest_ms = self.corrections.iter().chain([&now]).filter_map(counted_back).min();
        latest_ms
            .filter(|latest_ms| stamp.wall_ms.saturating_sub(*latest_ms) > AGREEMENT_MS)
            .unwrap_or(stamp.wall_ms)
    }
}

/// A deleted bucket's name, settings and journal position, kept for `protection undelete`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedBucket {
    pub bucket: Bucket,
    pub config: BucketConfig,
    pub journal_next: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Location {
    pub parent: NodeId,
    /// A folder's name ends with a slash.
    pub name: Vec<u8>,
}
record!(Location, "the location of an entry in the trash");

/// A file's current version.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FileImage {
    pub version: VersionId,
    pub etag: Etag,
    pub bytes: u64,
    /// A hash of the ETag, the size, the S3 attributes and the encryption.
    pub digest: [u8; 16],
    /// The [`FILE`] document, which can change without a new version.
    pub properties: Option<String>,
}

impl FileImage {
    pub fn of(version: &Version, extra: &Extra) -> Self {
        let Version { id, etag, bytes, attributes, .. } = version;
        let hash = blake3::hash(&codec::encode(&(etag, bytes, attributes, extra.documents.get(ENCRYPTION))));
        Self {
            version: *id,
            etag: *etag,
            bytes: *bytes,
            digest: std::array::from_fn(|at| hash.as_bytes()[at]),
            properties: extra.documents.get(FILE).cloned(),
        }
    }
}

/// A restored version equals its original, although it has another id.
impl PartialEq for FileImage {
    fn eq(&self, other: &Self) -> bool {
        (self.digest, &self.properties) == (other.digest, &other.properties)
    }
}

impl Eq for FileImage {}

/// The state of a file or folder that exists.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeImage {
    pub location: Location,
    /// `None` for a folder.
    pub file: Option<FileImage>,
}

/// One person, on one device or on all.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Authors {
    pub user: String,
    pub device: Option<String>,
}

impl Authors {
    pub(crate) fn includes(&self, author: &str) -> bool {
        let (user, device) = author.split_once('\n').unwrap_or_default();
        user == self.user && self.device.as_ref().is_none_or(|wanted| wanted == device)
    }

    pub(crate) fn covers(&self, other: &Self) -> bool {
        self == other || (self.user == other.user && self.device.is_none())
    }
}

/// What one command did to one file or folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoRecord {
    pub node: NodeId,
    pub stamp: Stamp,
    /// An [`AUTHOR`](super::AUTHOR) document. Empty for the server's own changes.
    pub author: String,
    pub is_rewind: bool,
    /// The rewind undid only their changes.
    pub undoes: Option<Authors>,
    /// The same author saved the version in `before` less than a minute earlier.
    pub is_follow_up: bool,
    pub before: Option<NodeImage>,
    pub after: Option<NodeImage>,
    /// The file came from another bucket, or went to one in which its owner still has it.
    pub is_routine_move: bool,
}
record!(UndoRecord, "a record of the undo log");

impl UndoRecord {
    /// The file before and after.
    pub fn files(&self) -> [Option<&FileImage>; 2] {
        [&self.before, &self.after].map(|image| image.as_ref()?.file.as_ref())
    }

    pub fn is_file(&self) -> bool {
        self.files().iter().any(Option::is_some)
    }

    /// The version that stopped being current.
    pub fn ended_version(&self) -> Option<VersionId> {
        let [before, after] = self.files().map(|file| file.map(|file| file.version));
        before.filter(|_| before != after)
    }
}

/// Says that the undo log needs a version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pin {
    /// The last record that needs it.
    pub position: u64,
    /// It is one of a series of quick saves, and is not held if a lifecycle rule removes it.
    pub may_be_thinned: bool,
    /// Set once the version is gone from the file's history.
    pub held: Option<HeldVersion>,
}
record!(Pin, "a version that the undo log needs");

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldVersion {
    pub version: Version,
    pub extra: Extra,
    pub inline: Option<Vec<u8>>,
}

impl HeldVersion {
    pub fn segments(&self) -> &[SegmentRef] {
        if let Content::Segments(segments) = &self.version.content { segments } else { &[] }
    }
}
