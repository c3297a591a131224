//! What can be asked of the metadata, and what it answers.
//!
//! Commands are idempotent: a repeated [`Request`] with the same id gets the first answer, and the commands without an
//! id (packs, segments, collection) change nothing when they are applied again.

use crate::records::{
    AccessKey, Archive, Attributes, Authority, BucketConfig, Checksum, ChecksumAlgorithm, ChunkRef,
    ClassPool, DeviceSpec, Duty, Etag, Extra, Host, Keyring, Link, LockMode, PgSpec, PoolSpec, Retention,
    SegmentRef, Settings, VersionName, Versioning,
};
use holdfast_core::{
    chunker::ChunkerProfile,
    codec::{self, DecodeError},
    ids::{
        BucketId, DeviceId, DomainId, Epoch, HostId, Incarnation, LeaseId, PackId, PgId, PoolId, RequestId,
        SegmentId, UploadId, VersionId,
    },
    roles::Roles,
    topology::{FailureDomain, Place},
};
use serde::{Deserialize, Serialize};

mod audited;
mod backup;
mod content;
mod demand;
mod file_log;
mod hand_over;
mod kinds;
mod link_edit;
mod shares;

pub use shares::ShareChange;
mod outcome;
mod partition;
mod pool;
mod protection;
mod rename;
mod tree;
pub mod upload_commit;

pub use audited::Audited;
pub use backup::{BackupChange, BackupStep, Finding, HistoryChange, Shipment};
pub use content::{NamedPart, NewContent, NewObject, NewPack, PackChunk};
pub use demand::Demand;
pub use file_log::FileLogChange;
pub use link_edit::LinkEdit;
pub use outcome::{Collected, Committed, Outcome, Rejection, Removed};
pub use partition::{DirectoryChange, PartitionChange};
pub use pool::PoolChange;
pub use protection::{ProtectionChange, RewindAction, RewindStep};
pub use rename::{Receipt, Rename};
pub use tree::{Actor, Changed, Guarded, MoveStep, MovedVersion, TreeChange, Within};

/// One raft entry: commands that share an fsync but not a fate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEntry {
    /// The hosts' wall clock, in milliseconds since 1970: see [`crate::time::TrustedTime::stamp`].
    pub stamp_ms: u64,
    /// Milliseconds since that leader proposed the entry before, on a clock that nobody can set.
    pub elapsed_ms: u64,
    pub requests: Vec<Request>,
}

#[derive(Serialize, Deserialize)]
enum VersionedEntry {
    V1(LogEntry),
}

impl LogEntry {
    pub fn to_bytes(self) -> Vec<u8> {
        codec::encode(&VersionedEntry::V1(self))
    }

    /// # Errors
    /// Where the bytes are no entry of a version that this binary knows.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        let VersionedEntry::V1(entry) = codec::decode("a raft entry", bytes)?;
        Ok(entry)
    }
}

/// Requests and outcomes between processes, under the versions of this module's types.
#[derive(Serialize, Deserialize)]
enum VersionedRequests {
    V1(Vec<Request>),
}

#[derive(Serialize, Deserialize)]
enum VersionedOutcomes {
    V1(Vec<Outcome>),
}

/// Requests as they are sent to another process.
pub fn encode_requests(requests: Vec<Request>) -> Vec<u8> {
    codec::encode(&VersionedRequests::V1(requests))
}

/// # Errors
/// Where the bytes are no requests that this binary knows.
pub fn decode_requests(bytes: &[u8]) -> Result<Vec<Request>, DecodeError> {
    let VersionedRequests::V1(requests) = codec::decode("requests", bytes)?;
    Ok(requests)
}

/// Outcomes as they are sent to another process.
pub fn encode_outcomes(outcomes: Vec<Outcome>) -> Vec<u8> {
    codec::encode(&VersionedOutcomes::V1(outcomes))
}

/// # Errors
/// Where the bytes are no outcomes that this binary knows.
pub fn decode_outcomes(bytes: &[u8]) -> Result<Vec<Outcome>, DecodeError> {
    let VersionedOutcomes::V1(outcomes) = codec::decode("outcomes", bytes)?;
    Ok(outcomes)
}

/// A command, and the name under which its outcome is remembered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    pub id: Option<RequestId>,
    pub command: Command,
}

impl Request {
    /// A request that needs no memory: applying it twice is applying it once.
    pub fn idempotent(command: Command) -> Self {
        Self { id: None, command }
    }
}

/// A condition on the object that a key names now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Default)]
pub enum Condition {
    #[default]
    Always,
    /// `If-None-Match: *`
    Absent,
    /// `If-Match: *`
    Present,
    /// `If-Match: "etag"`
    Matches(Etag),
    /// `If-None-Match: "etag"`
    Differs(Etag),
    /// The key still has the version with this [`fingerprint`](Extra::fingerprint).
    Unchanged([u8; 16]),
}

/// [`Condition`] with what only deletes can demand.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Default)]
pub struct Precondition {
    pub condition: Condition,
    /// Bytes that the object must have.
    pub size: Option<u64>,
    /// Seconds since 1970 at which it must have been written.
    pub modified_s: Option<u64>,
}

/// Uploads in progress that go with a bucket that is deleted. Of more, the others are ended before.
pub const UPLOADS_ENDED_MAX: u64 = 32;

/// Where the cursor is of whoever does not read a journal any more.
pub const FORGOTTEN: u64 = u64::MAX;

/// What of a version may change after it was written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum VersionChange {
    Tags(Vec<(String, String)>),
    Retention {
        retention: Option<Retention>,
        /// Governance may be gone around.
        bypass: bool,
    },
    LegalHold(bool),
    /// A door's own; `None` removes it.
    Document(String, Option<String>),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConfigChange {
    Versioning(Versioning),
    /// Versions can be locked from now on, for ever.
    ObjectLock,
    /// For how many milliseconds versions are retained that do not say so themselves.
    DefaultRetention(Option<(LockMode, u64)>),
    /// A door's own; `None` removes it.
    Document(String, Option<String>),
    /// Hands the bucket to another owner, whose quota it counts towards from now on.
    Owner(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    CreateBucket {
        name: String,
        domain: DomainId,
        chunker: ChunkerProfile,
    },
    DeleteBucket {
        name: String,
    },
    RegisterPack(NewPack),
    RegisterSegment {
        id: SegmentId,
        domain: DomainId,
        chunks: Vec<ChunkRef>,
    },
    PutObject {
        bucket: BucketId,
        key: Vec<u8>,
        condition: Condition,
        object: NewObject,
    },
    DeleteObject {
        bucket: BucketId,
        key: Vec<u8>,
        condition: Condition,
    },
    CreateUpload {
        bucket: BucketId,
        key: Vec<u8>,
        id: UploadId,
        attributes: Attributes,
        checksum: Option<(ChecksumAlgorithm, bool)>,
    },
    PutPart {
        bucket: BucketId,
        key: Vec<u8>,
        id: UploadId,
        number: u16,
        bytes: u64,
        md5: [u8; 16],
        checksum: Option<Checksum>,
        segments: Vec<SegmentRef>,
    },
    CompleteUpload {
        bucket: BucketId,
        key: Vec<u8>,
        id: UploadId,
        condition: Condition,
        parts: Vec<NamedPart>,
        etag: Etag,
        checksum: Option<Checksum>,
    },
    AbortUpload {
        bucket: BucketId,
        key: Vec<u8>,
        id: UploadId,
    },
    /// Makes or renews a lease. `since_ms` is on the metadata's clock.
    HoldLease {
        id: LeaseId,
        since_ms: u64,
        ttl_ms: u64,
    },
    DropLease {
        id: LeaseId,
    },
    /// Does up to `steps` steps of garbage collection.
    Collect {
        grace_ms: u64,
        steps: u32,
    },
    /// Deletes packs in which the index finds nothing.
    DeletePacks {
        packs: Vec<PackId>,
    },
    /// Bars the names of shards that no pack record knows.
    TombstonePacks {
        packs: Vec<PackId>,
    },
    /// Shards found missing or damaged: pack and mask.
    ReportShards {
        shards: Vec<(PackId, u32)>,
    },
    /// Shards written again on the devices of `epoch`.
    RepairShards {
        pack: PackId,
        epoch: Epoch,
        mask: u32,
    },
    PutDevice {
        id: DeviceId,
        device: DeviceSpec,
    },
    /// Another disk stands in the slot: its placement groups get new epochs.
    ReplaceDevice {
        id: DeviceId,
        incarnation: Incarnation,
    },
    CreatePool {
        pool: PoolSpec,
        pgs: Vec<(PgId, PgSpec)>,
    },
    StopCollection {
        reason: String,
    },
    ResumeCollection,
    RaiseClusterVersion {
        version: u32,
    },
    /// Makes this state a cluster's: its authority, its first host and its first key pair.
    FoundCluster {
        authority: Authority,
        host: Host,
        key: AccessKey,
    },
    MakeToken {
        /// BLAKE3 of the secret.
        hash: [u8; 32],
        roles: Roles,
        ttl_ms: u64,
    },
    /// Lets a host in, and uses up the token.
    AdmitHost {
        token: [u8; 32],
        host: Host,
    },
    /// What a host says of itself has changed.
    MoveHost {
        id: HostId,
        address: String,
        place: Place,
    },
    RevokeHost {
        id: HostId,
    },
    AddDevice {
        id: DeviceId,
        host: HostId,
        device: DeviceSpec,
    },
    SetDuty {
        id: DeviceId,
        duty: Duty,
    },
    Reweigh {
        id: DeviceId,
        weight: u64,
    },
    /// An empty disk may take the slot.
    AllowReplacement {
        id: DeviceId,
    },
    /// The pool of a cluster.
    FoundPool {
        pool: PoolSpec,
        domain: FailureDomain,
        pgs: Vec<(PgId, PgSpec)>,
    },
    /// Gives a placement group other devices; its packs move there one by one.
    ReassignPg {
        pg: PgId,
        /// At which the change was planned.
        epoch: Epoch,
        devices: Vec<DeviceId>,
    },
    /// A pack's shards are on the devices of `epoch`, but for `missing`. Its epoch and what it missed must be as they
    /// `was` when it was looked at.
    PlacePack {
        pack: PackId,
        was: (Epoch, u32),
        epoch: Epoch,
        missing: u32,
    },
    /// Shards found missing or damaged where a pack of this epoch has them: pack, epoch and mask.
    ReportMissing {
        shards: Vec<(PackId, Epoch, u32)>,
    },
    /// Looks at up to `steps` packs of a group that moves, and forgets where they were once none is left there.
    SettlePg {
        pg: PgId,
        epoch: Epoch,
        after: Option<PackId>,
        steps: u32,
    },
    /// The key under which the metadata is archived from now on.
    SetKeyring {
        keyring: Keyring,
    },
    /// How far the archive is.
    NoteArchive {
        archive: Archive,
    },
    /// The metadata goes on with one member, without those that were: their hosts have no part in it any more, and all
    /// placement groups skip epochs, so that nothing that follows the old ones is accepted by a device.
    TakeOver {
        id: HostId,
        host: Host,
        skip_epochs: u64,
    },
    /// Shards written again on the devices of `epoch`, of a pack whose epoch and missing shards are as they `was`.
    RestoreShards {
        pack: PackId,
        was: (Epoch, u32),
        epoch: Epoch,
        mask: u32,
    },
    /// [`Command::SetDuty`], if the duty is as it `was`.
    ChangeDuty {
        id: DeviceId,
        was: Duty,
        duty: Duty,
    },
    SetSettings {
        was: Settings,
        settings: Settings,
    },
    MakeAdminToken {
        /// BLAKE3 of the secret.
        hash: [u8; 32],
        name: String,
        read_only: bool,
        ttl_ms: u64,
    },
    DropAdminToken {
        hash: [u8; 32],
    },
    /// [`Command::AdmitHost`] that may be repeated by whoever has the same key.
    LetHostIn {
        token: [u8; 32],
        /// BLAKE3 of the certificate request.
        request: [u8; 32],
        host: Host,
    },
    /// The host keeps the metadata from now on, or no longer.
    ChangeRoles {
        id: HostId,
        roles: Roles,
    },
    /// [`Command::CreateBucket`] with what it is set to from its first moment.
    MakeBucket {
        name: String,
        domain: DomainId,
        chunker: ChunkerProfile,
        config: BucketConfig,
    },
    ConfigureBucket {
        bucket: BucketId,
        change: ConfigChange,
    },
    /// [`Command::PutObject`] with extras. Whether it is named follows from the bucket.
    PutVersion {
        bucket: BucketId,
        key: Vec<u8>,
        condition: Condition,
        object: NewObject,
        extra: Extra,
    },
    /// Deletes what a key names now, or for good one of its versions.
    DeleteVersion {
        bucket: BucketId,
        key: Vec<u8>,
        version: Option<VersionName>,
        precondition: Precondition,
        /// Governance may be gone around.
        bypass: bool,
        /// Of a delete marker.
        owner: String,
        demand: Demand,
    },
    ChangeVersion {
        bucket: BucketId,
        key: Vec<u8>,
        version: Option<VersionName>,
        /// The version that was found under that name when the change was allowed.
        judged: VersionId,
        change: VersionChange,
    },
    /// [`Command::DeleteBucket`] of the one that was looked at.
    RemoveBucket {
        bucket: BucketId,
    },
    /// [`Command::CreateUpload`] with what its version will have.
    StartUpload {
        bucket: BucketId,
        key: Vec<u8>,
        id: UploadId,
        attributes: Attributes,
        checksum: Option<(ChecksumAlgorithm, bool)>,
        extra: Extra,
    },
    /// Changes identities, if they are as they were at `number`; `None` removes one.
    ChangeIdentities {
        number: u64,
        changes: Vec<(String, Option<String>)>,
    },
    /// A reader of a bucket's journal needs nothing any more before `position`. It never goes back, and is forgotten where that is
    /// [`FORGOTTEN`].
    NoteCursor {
        bucket: BucketId,
        name: String,
        position: u64,
    },
    /// Makes a pool beside the first one.
    FoundClassPool {
        id: PoolId,
        pool: ClassPool,
        pgs: Vec<(PgId, PgSpec)>,
    },
    SetDeviceClass {
        id: DeviceId,
        class: Option<String>,
    },
    /// A version's bytes are elsewhere from now on: those of a class of storage, which is kept as this document.
    MoveContent {
        bucket: BucketId,
        key: Vec<u8>,
        version: VersionName,
        /// The version that was read.
        judged: VersionId,
        segments: Vec<SegmentRef>,
        /// The document that names the class.
        document: String,
        /// Its text, as it was when the version was read, and as it is from now on.
        from: Option<String>,
        to: Option<String>,
    },
    /// Changes names as a sync client asks, one after another: all of them, or none.
    ChangeTree {
        bucket: BucketId,
        /// Whose new versions are; empty for the system's owner.
        owner: String,
        changes: Vec<Guarded>,
    },
    /// Limits the bytes that an owner of buckets may store, or no longer does.
    SetQuota {
        owner: String,
        bytes: Option<u64>,
    },
    /// Lets a user see a directory of a bucket, and perhaps change what is in it; with `writes` of `None` no longer.
    Share {
        bucket: BucketId,
        path: Vec<u8>,
        user: String,
        writes: Option<bool>,
    },
    /// Lets whoever has a link read what it leads to. `id` is BLAKE3 of its secret.
    MakeLink {
        bucket: BucketId,
        id: [u8; 32],
        link: Box<Link>,
    },
    RemoveLink {
        bucket: BucketId,
        id: [u8; 32],
    },
    /// Takes one from the downloads that a link has left.
    CountDownload {
        bucket: BucketId,
        id: [u8; 32],
    },
    /// Says what the chunks of a segment are before they are sealed; since [`crate::cluster_version::PLAINTEXT_CHUNK_IDS`].
    NameChunks {
        segment: SegmentId,
        plain: Vec<ChunkRef>,
    },
    /// Has the grace period of those segments that nothing names begin so long from now. Unlike a lease, that keeps nothing
    /// else. Since [`crate::cluster_version::STAGED_SEGMENTS`].
    KeepSegments {
        ids: Vec<SegmentId>,
        for_ms: u64,
    },
    /// Applies a command and appends its entry to the audit log. See [`Command::audited`].
    Audited(Box<Audited>),
    /// Changes the audit log's limits; `None` keeps one.
    SetAuditRetention {
        max_age_ms: Option<u64>,
        max_entries: Option<u64>,
    },
    /// Changes a host's name and place. Its devices move with it.
    UpdateHost {
        id: HostId,
        name: String,
        place: Place,
    },
    /// Replaces the root key that the cluster was founded with.
    ReplaceFoundingKey {
        key: AccessKey,
    },
    /// Gives a device that is out the state that it had before: serving or draining.
    RestoreDevice {
        id: DeviceId,
    },
    /// One step of a pool's change.
    ChangePool {
        id: PoolId,
        change: PoolChange,
    },
    /// Starts or renews a host's maintenance window. A duration of 0 ends it.
    SetMaintenance {
        host: HostId,
        for_ms: u64,
        reason: String,
    },
    /// Replaces or removes an [expiring record](crate::expiring), if it has the expected value.
    SwapExpiring {
        key: String,
        expected: Option<Vec<u8>>,
        value: Option<Vec<u8>>,
        for_ms: u64,
    },
    /// Lets whoever has a link add files to a directory. [`Command::RemoveLink`] removes it.
    MakeUploadLink {
        bucket: BucketId,
        id: [u8; 32],
        link: Box<Link>,
    },
    /// [`Command::Share`] for a single file.
    ShareFile {
        bucket: BucketId,
        path: Vec<u8>,
        user: String,
        writes: Option<bool>,
    },
    /// Adds a delete marker from another store. `import` is an [`Import`](crate::records::Import) as text.
    ImportMarker {
        bucket: BucketId,
        key: Vec<u8>,
        owner: String,
        import: String,
    },
    /// Changes shares together with their issuers.
    ChangeShares {
        bucket: BucketId,
        change: ShareChange,
    },
    /// Appends to the file log, or changes its settings.
    FileLog(FileLogChange),
    /// Replaces the caps on an owner's records.
    SetCaps {
        owner: String,
        caps: crate::records::Caps,
    },
    /// Replaces a multipart upload with a file.
    CommitUpload(Box<upload_commit::UploadCommit>),
    /// Adds up to this many older directory entries to the [node index](crate::nodes).
    BackfillNodes(u32),
    /// [`Command::ChangeTree`] that records who made the changes, and keeps removed folders in the trash.
    ChangeTreeAs {
        bucket: BucketId,
        owner: String,
        changes: Vec<Guarded>,
        actor: Actor,
    },
    /// [`Command::DeleteVersion`] without a version, whose delete marker names its author.
    DeleteObjectAs {
        bucket: BucketId,
        key: Vec<u8>,
        precondition: Precondition,
        owner: String,
        /// An [`AUTHOR`](crate::records::AUTHOR) document.
        author: String,
    },
    Backup(Box<BackupChange>),
    Attached(Box<crate::attached::AttachedChange>),
    EditLink(Box<LinkEdit>),
    Directory(Box<DirectoryChange>),
    Partition(Box<PartitionChange>),
    /// Accepts a [jump](crate::time) of the clocks, if they still agree with the time that an operator confirmed.
    ConfirmTime {
        time_ms: u64,
    },
    /// Accepts a jump that has lasted for the settling time. The leader sends it only while a majority of clocks agrees.
    SettleTime,
    /// Records that the keys are no longer trusted, until [`Command::ReplaceAuthority`].
    BeginKeyRotation,
    /// Records the authority that the hosts have switched to, and ends all join tokens.
    ReplaceAuthority(Box<Authority>),
    Protection {
        bucket: BucketId,
        change: Box<ProtectionChange>,
    },
    /// A new leader's first command. `branch` is random.
    BeginBranch {
        term: u64,
        branch: u64,
    },
    /// A recovery gives up whatever this state lacks.
    RaiseEpoch {
        by: u64,
    },
    /// Undoes [`Command::AllowReplacement`], if the device still has this disk.
    CancelReplacement {
        id: DeviceId,
        incarnation: Incarnation,
    },
    /// The operator has shown a recovery key that opens this [`Keyring::wrapped`].
    ConfirmRecoveryKey {
        wrapped: Vec<u8>,
    },
    RenameObject(Box<Rename>),
}
