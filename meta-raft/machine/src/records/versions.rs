//! What versions and buckets are beyond plain objects: history, tags, locks, and what doors keep with them.

use super::{CUSTOM_PROPERTIES, FILE, Record};
use holdfast_core::{codec, ids::VersionId, kv::KvError};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Whether a bucket keeps what is overwritten and deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Versioning {
    #[default]
    Off,
    Enabled,
    /// What was kept stays; nothing more is kept.
    Suspended,
}

/// A version as clients name it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum VersionName {
    /// The one that was written while versions were not kept.
    Null,
    Id(VersionId),
}

impl VersionName {
    /// Where lists of versions go on that are done with a key: its oldest is before this.
    pub const BEHIND_ALL: Self = Self::Id(VersionId(0));
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum LockMode {
    /// Whoever has the permission may go around it.
    Governance,
    Compliance,
}

/// Until when a version may not be removed, on the wall clock in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    pub mode: LockMode,
    pub until_ms: u64,
}

/// What a version has beyond [`super::Version`]. A plain object of a bucket without versions has none.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Extra {
    /// It has an id of its own. The others are a key's null version, of which there is one at most.
    pub named: bool,
    /// The key was deleted here.
    pub marker: bool,
    pub tags: Vec<(String, String)>,
    pub retention: Option<Retention>,
    pub legal_hold: bool,
    /// Who wrote it; empty for the system's owner.
    pub owner: String,
    /// What doors keep with it, by name.
    pub documents: BTreeMap<String, String>,
}
record!(Extra, "the additional attributes of an object version");

/// The document of a bucket that says who is told of its events: with it, the journal tells more.
pub const NOTIFICATION: &str = "notification";

/// Marks a bucket on which a client has listened for events. From then on its journal has the same details as with [`NOTIFICATION`].
pub const LISTENED: &str = "listened";

/// The document of a bucket that names, line by line, the cursors of those for whom its journal keeps what they have not read.
pub const READERS: &str = "readers";

/// Under this name a version says which request made it, where its bucket tells others of that.
pub const MADE: &str = "made";

/// The document in which a version of a versioned bucket names the user and the device that saved it, on two lines.
pub const AUTHOR: &str = "author";

/// Documents of versions whose changes are events: grants, the storage class, and what became of copies elsewhere. The last
/// is also what a bucket calls its rules for copying.
pub const ACL: &str = "acl";
pub const STORAGE_CLASS: &str = "storage-class";
pub const REPLICATION: &str = "replication";

/// The document of a version whose tags or locks were changed after it was to be replicated. The journal reports its changes.
pub const AMENDED: &str = "replication-amended";

/// The document of a delete marker that a rule of the bucket's made.
pub const EXPIRED: &str = "expired";

/// What [`REPLICATION`] says of a version that could not be copied.
pub const UNCOPIED: &str = "FAILED";

/// The document that says how a version is encrypted, or what a bucket encrypts with.
pub const ENCRYPTION: &str = "encryption";

/// The document of an encrypted version that is kept inline: the name of its only chunk before it is sealed, in hexadecimal. See
/// [`super::PlainChunks`].
pub const PLAIN_CHUNK: &str = "plain-chunk";

/// The document of a version with very many chunks that has the name of its content, in hex: who lists it need not read them.
pub const CONTENT: &str = "content";

/// The document of a version that was replaced or deleted, and of a delete marker: the directories that the file was in then, from
/// the outermost on, as the numbers of their nodes with spaces between. The root is not among them. A number after `!` is a
/// directory that the same command moved the file into or out of: its restriction applies, and its shares do not.
pub const ENDED_IN: &str = "ended-in";

/// The document of the versions of a file that took the name of a deleted one, and so continues its node: the id of that
/// file's first version. Two versions of a node belong to one file if they agree in it.
pub const FILE_SINCE: &str = "file-since";

/// The document of a new version that repeats an earlier one: that version's [`FILE_SINCE`], which may be empty, or
/// [`ANOTHER_FILE`] if it is of another node. It is not stored.
pub const RESTORES: &str = "restores";
pub const ANOTHER_FILE: &str = "another";

/// The document of an upload that says who began it, by ARN.
pub const INITIATOR: &str = "initiator";

impl Extra {
    /// Identifies a version together with the attributes that can change later and that a successor takes over. The state
    /// of replication is left out, because it changes by itself.
    pub fn fingerprint(&self, version: VersionId) -> [u8; 16] {
        let documents = [ACL, STORAGE_CLASS, FILE, CUSTOM_PROPERTIES].map(|name| self.documents.get(name));
        let hash = blake3::hash(&codec::encode(&(version, &self.tags, documents)));
        std::array::from_fn(|at| hash.as_bytes()[at])
    }

    /// Whether the version may not be removed at `now_ms`, by whoever may or may not bypass governance.
    pub fn is_locked(&self, now_ms: u64, bypass: bool) -> bool {
        let retained = self.retention.filter(|retention| retention.until_ms > now_ms);
        self.legal_hold || retained.is_some_and(|retention| retention.mode == LockMode::Compliance || !bypass)
    }
}

/// What a bucket is set to. Its documents are the doors' business.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BucketConfig {
    /// The raft entry that changed it last: what is remembered of it elsewhere is known by it.
    pub number: u64,
    /// Empty for the system's owner.
    pub owner: String,
    pub versioning: Versioning,
    pub object_lock: bool,
    /// For how many milliseconds versions are retained that do not say so themselves.
    pub default_retention: Option<(LockMode, u64)>,
    pub documents: BTreeMap<String, String>,
}
record!(BucketConfig, "a bucket's configuration");
