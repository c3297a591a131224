//! The table of cluster versions: one constant for each gated feature, in version order.
//!
//! Every raft member must compute the same state from the same log, even while a rolling upgrade mixes
//! binaries. The replicated state therefore stores a cluster version in
//! [`Header::cluster_version`](crate::records::Header::cluster_version). A feature is enabled when that
//! version is at least the feature's constant. `docs/formats/cluster-versions.md` has an overview.
//!
//! # How gating works
//!
//! - The leader proposes `Command::RaiseClusterVersion` once every host that is not revoked reports support
//!   for the leader's [`CLUSTER_VERSION`]. The version never decreases.
//! - [`Command::since_version`](crate::command::Command::since_version) returns the version that a command
//!   requires. The server rejects a command that is too new before proposing it, because older members could
//!   not decode it. The state machine checks again. Both return `Rejection::NeedsClusterVersion`.
//! - A change to an existing command compares the stored version with its constant, and keeps the old
//!   behaviour below that version. Replaying an old log then produces the same state.
//!
//! # Adding a version
//!
//! 1. Increase [`CLUSTER_VERSION`] by one. Never change a released version's number or behaviour.
//! 2. Add a documented constant for each new feature at the end of this file.
//! 3. Return the constant from `kind_since` in `command/kinds.rs` for a new command, or compare it with the
//!    stored version where behaviour changes. Append new enum variants last: they are encoded by position.
//! 4. Test the behaviour at the new version and at the version before it.
//! 5. Add a row to `docs/formats/cluster-versions.md` and an entry to `CHANGELOG.md`.

/// The newest cluster version that this binary can apply.
pub const CLUSTER_VERSION: u32 = 30;

/// The version of an empty state: buckets, objects, multipart uploads, packs, leases and garbage collection.
pub const INITIAL: u32 = 1;

/// Commands for clusters of several hosts: bootstrap, join tokens, hosts, disks and placement group moves.
pub const MULTI_HOST: u32 = 2;

/// Commands for the metadata archive, recovery, cluster settings, admin tokens and host roles, and the
/// retry-safe commands `LetHostIn` and `RestoreShards`.
pub const RECOVERY_AND_ADMIN: u32 = 3;

/// `Command::ChangeDuty` changes a disk's state only if the disk is in the expected state.
pub const CONDITIONAL_DEVICE_STATE: u32 = 3;

/// A host can adopt a disk whose previous host is revoked or unknown.
pub const DEVICE_ADOPTION: u32 = 3;

/// A placement group that is reassigned during a move remembers the disks of the unfinished move.
pub const PLACEMENT_HISTORY: u32 = 3;

/// Commands for object versions, object lock, tags, bucket configuration and identities.
pub const VERSIONING_AND_IAM: u32 = 4;

/// Objects, uploads and buckets can have encryption settings.
pub const ENCRYPTION: u32 = 5;

/// `Command::NoteCursor` stores the position of a journal reader.
pub const JOURNAL_CURSORS: u32 = 5;

/// Pools for storage classes, disk classes and transitions. A new pack must match its pool's domain and
/// erasure profile.
pub const STORAGE_CLASSES: u32 = 6;

/// Commands for file sync: atomic tree changes, quotas, shares and links.
pub const FILE_SYNC: u32 = 7;

/// The journal records directory changes and each entry's parent directory.
pub const DIRECTORY_JOURNAL: u32 = 7;

/// The checksum algorithms SHA-512, MD5, XXHASH64, XXHASH3 and XXHASH128.
pub const EXTRA_CHECKSUMS: u32 = 8;

/// The journal has entries that only notifications and replication need, such as tag and ACL changes.
pub const JOURNAL_EVENTS: u32 = 9;

/// `Demand::Current` marks a delete as a lifecycle expiration of the current version.
pub const LIFECYCLE_EXPIRATION: u32 = 9;

/// Tree changes do not move deleted histories that may be locked or do not fit at the destination. The
/// parent of a removed directory stays, and so does a directory that a link points to.
pub const TREE_CHANGE_GUARDS: u32 = 10;

/// Completing a multipart upload removes the initiator from the version's metadata.
pub const DROP_UPLOAD_INITIATOR: u32 = 10;

/// The server rejects commands with `Rejection::Full` when the metadata disk is short of space.
pub const METADATA_FULL_REJECTION: u32 = 10;

/// When a tree change reuses the name of a deleted file or directory, its links move with its history.
pub const LINKS_FOLLOW_DELETED: u32 = 11;

/// `TreeChange::Describe` accepts any S3 key, not only valid file names.
pub const DESCRIBE_ANY_KEY: u32 = 11;

/// `Demand::Deleted` removes a version only while a given delete marker is current.
pub const DELETE_MARKER_PRECONDITION: u32 = 12;

/// Deleting a bucket aborts its multipart uploads, up to `UPLOADS_ENDED_MAX` of them.
pub const BUCKET_DELETE_ABORTS_UPLOADS: u32 = 12;

/// An uploaded chunk replaces a stored copy whose pack is below the write quorum. Earlier versions replace
/// only unreadable copies.
pub const REPLACE_DEGRADED_CHUNKS: u32 = 12;

/// A non-empty directory cannot move to a path where the history of a deleted directory remains.
pub const MOVE_COLLISION_CHECK: u32 = 12;

/// The journal records a renamed directory's old path for notifications, as well as for replication.
pub const DIRECTORY_RENAME_EVENTS: u32 = 12;

/// In buckets with notifications, the journal records each new version's size, ETag, time and operation.
pub const JOURNAL_OBJECT_DETAILS: u32 = 13;

/// A file's links are removed when no version remains under its key.
pub const REMOVE_LINKS_WITH_FILE: u32 = 13;

/// The journal keeps unread entries, up to `JOURNAL_HELD_MAX` of them.
pub const JOURNAL_RETAINS_UNREAD: u32 = 14;

/// `Command::NameChunks` stores the plaintext chunk ids of encrypted segments, so that they can be synced.
pub const PLAINTEXT_CHUNK_IDS: u32 = 15;

/// `Command::NoteCursor` with the position `FORGOTTEN` removes the cursor.
pub const CURSOR_REMOVAL: u32 = 16;

/// `Command::KeepSegments` delays garbage collection of segments that are uploaded but not yet committed.
pub const STAGED_SEGMENTS: u32 = 17;

/// `TreeChange::Redescribe` updates a file's attributes if they still have the expected value.
pub const CONDITIONAL_FILE_ATTRIBUTES: u32 = 17;

/// The journal records the time and old path of renames, and the time of directory changes. A deleted file's
/// history is also renamed when a directory takes its name, and the reverse.
pub const RENAME_HISTORY: u32 = 18;

/// `TreeChange::TouchDirectory` sets a directory's modification time.
pub const DIRECTORY_MTIMES: u32 = 19;

/// A replaced or deleted version records the directories that contained it. This limits the history that the
/// guests of a share can see.
pub const SHARE_HISTORY_VISIBILITY: u32 = 20;

/// A link to a deleted file is removed when a different file is written under its key.
pub const REMOVE_LINKS_ON_KEY_REUSE: u32 = 20;

/// `Command::Audited` and `Command::SetAuditRetention` keep the audit log.
pub const AUDIT_LOG: u32 = 21;

/// Gateways read the root key from the identities, so it can be rotated. Only the admin API checks this constant.
pub const ROOT_KEY_ROTATION: u32 = 21;

/// `Command::UpdateHost` and `Command::ReplaceFoundingKey` apply changes of a host's configuration file.
pub const HOST_UPDATES: u32 = 21;

/// A drain continues after its device was out: see `Command::RestoreDevice`.
pub const RESUMED_DRAINS: u32 = 21;

/// `Command::ChangePool` changes a pool's profile, failure domain and number of placement groups.
pub const POOL_CHANGES: u32 = 21;

/// `Command::SetMaintenance` keeps the silent disks of a host from being marked out.
pub const MAINTENANCE_MODE: u32 = 21;

/// `Command::SwapExpiring` keeps login limits and WebDAV locks.
pub const EXPIRING_RECORDS: u32 = 21;

/// `Command::MakeUploadLink` creates a link that receives files.
pub const UPLOAD_LINKS: u32 = 21;

/// `Command::ShareFile` shares a single file with a user.
pub const FILE_SHARES: u32 = 21;

/// `Ask::LookToRead` returns the content records of a small object together with its version.
pub const READ_PREFETCH: u32 = 21;

/// A version or a delete marker can be an [`Import`](crate::records::Import), which keeps its modification time.
pub const IMPORTS: u32 = 21;

/// Changes of identities are logged, so gateways follow them instead of reading all. Identities may exceed 8 MiB.
pub const IDENTITY_LOG: u32 = 21;

/// Gateways know groups, one-time codes and single sign-on, and `ConfigChange::Owner` hands a bucket over.
pub const ORGANIZATIONS: u32 = 21;

/// A bucket may have the large chunker profile. Older gateways expect chunks of at most 1 MiB.
pub const LARGE_CHUNKS: u32 = 22;

/// Buckets are indexed by owner and by whether they grant access to other accounts, and shares by guest.
pub const BUCKET_INDEXES: u32 = 22;

/// Shares record their issuer, and gateways enforce the settings for public links.
pub const SHARE_ISSUERS: u32 = 23;

/// Buckets have quotas, and each owner's buckets, unfinished uploads, objects and custom properties are capped.
pub const BUCKET_QUOTAS: u32 = 23;

/// Gateways end credentials with their issuer, at a user's cut-off time, and when a provider's confirmation lapses.
pub const CREDENTIAL_REVOCATION: u32 = 23;

/// Gateways enforce limits on requests and bandwidth.
pub const RATE_LIMITS: u32 = 23;

/// `Command::FileLog` keeps the log of file access through the web app, WebDAV, sync and links.
pub const FILE_LOG: u32 = 23;

/// Files and folders can be found by id, and folders have totals and a tag.
pub const NODE_INDEX: u32 = 24;

/// Tree changes record who made them. A deleted folder keeps its id, shares and links, and can be restored.
pub const RESTORABLE_DELETES: u32 = 24;

/// Gateways treat a save by rename as a new version, and enforce locks in every front end for people.
pub const SAVES_AND_LOCKS: u32 = 24;

/// Spaces have display names, and every person has a personal space.
pub const PERSONAL_SPACES: u32 = 24;

/// A resumable upload becomes a file in one command.
pub const ATOMIC_UPLOAD_COMMITS: u32 = 24;

/// Members answer the query that finds a client's files in a bucket's history.
pub const VERSION_MATCHING: u32 = 24;

/// An external key service can wrap the versions of encryption keys.
pub const EXTERNAL_KEYS: u32 = 25;

/// The leader copies existing objects to replication destinations.
pub const EXISTING_OBJECT_REPLICATION: u32 = 25;

/// The leader stores a report on replication destinations and webhooks that fail or lag.
pub const DELIVERY_REPORTS: u32 = 25;

/// A recovery skips the ids and numbers that the lost history may have issued.
pub const UNIQUE_IDS_AFTER_RECOVERY: u32 = 25;

/// `Command::Backup` runs the backup to a second site. New packs are queued for it.
pub const BACKUP: u32 = 25;

/// Shares of folders record when they were given.
pub const SHARE_TIMES: u32 = 24;

/// `Command::Attached` keeps comments, notifications, favourites and the mail queue.
pub const ATTACHED_RECORDS: u32 = 26;

/// `Command::EditLink` changes a link. Gateways enforce the size limits of upload links.
pub const LINK_SETTINGS: u32 = 26;

/// Gateways know the identities, settings and event format that stand in for MinIO's. Only gateways and the admin API
/// check this constant.
pub const MINIO_COMPATIBILITY: u32 = 26;

/// Every member answers `NodeStates`, which the search index needs. Only gateways check this constant.
pub const SEARCH_INDEX: u32 = 27;

/// Every member answers `Lookups`, a batch of small queries. Only callers check this constant.
pub const BATCHED_LOOKUPS: u32 = 28;

/// Every member reports a bucket as changed when its shares change, which sync subscriptions need. Only gateways check this
/// constant.
pub const SUBSCRIPTIONS: u32 = 28;

/// The metadata can have several partitions, and each rejects the commands of the others.
pub const PARTITIONS: u32 = 28;

/// Locks and expiry follow [trusted time](crate::time).
pub const TRUSTED_TIME: u32 = 29;

/// Every host understands `{bucket}` in the URL of a remote. Only gateways and the admin API check this constant.
pub const VIRTUAL_HOSTED_REMOTES: u32 = 29;

/// The backup records its drills and lost history, and restores files into the running site.
pub const BACKUP_HISTORY: u32 = 29;

/// The journal reports changed locks of older versions, so that their replicas get them too.
pub const AMENDED_OLD_VERSIONS: u32 = 29;

/// The certificate authority and the backup's key can be replaced.
pub const KEY_ROTATION: u32 = 29;

/// A bucket can have a [protection period](crate::protection).
pub const PROTECTION_PERIOD: u32 = 29;

/// [Moves between buckets](crate::moves) keep versions and addresses.
pub const SPACE_MOVES: u32 = 29;

/// `ShareChange::AdoptLink`. Gateways know roles in team spaces, guests, followed folders and OAuth for mail.
pub const TEAMS: u32 = 29;

/// Gateways apply a bucket's MinIO defaults. Only gateways and the admin API check this constant.
pub const MINIO_DEFAULTS: u32 = 29;

/// `ReplaceDevice` with the recorded incarnation ends the permission to replace the device.
pub const REPLACEMENTS_EXPIRE: u32 = 29;

/// Garbage collection stops at a queued segment that has references.
pub const QUEUED_SEGMENTS_CHECKED: u32 = 29;

/// Groups are spread evenly over zones, racks and hosts. A moving group can get any other devices, and a pack that is
/// already on them need not move.
pub const EVEN_SPREAD: u32 = 30;

/// Members beyond the root partition's limit of voters stay learners. Only the leader checks this constant.
pub const BOUNDED_VOTERS: u32 = 30;

/// The state keeps its [history](crate::history), and the backup stops at a target that has seen another.
pub const HISTORY: u32 = 30;

/// An operator can withdraw the permission to replace a device.
pub const CANCELLED_REPLACEMENTS: u32 = 30;

/// The metadata records that the operator has a copy of the recovery key.
pub const CHECKED_RECOVERY_KEY: u32 = 30;

/// A site can [hand over](crate::records::HandOver) to another, and shows its standbys.
pub const HAND_OVER: u32 = 30;

/// A damaged protection period counts as the longest, instead of as none.
pub const CAUTIOUS_PROTECTION: u32 = 30;

/// Versions say [which file](crate::records::FILE_SINCE) they belong to, and a restore keeps where they ended. Every member
/// answers `HeldEtags`.
pub const PRIVATE_HISTORY: u32 = 30;

/// A bucket can be on a legal hold, and every member answers `SnapshotOf` and `KeptVersion`. A lower quota leaves room for
/// what the protection periods must keep.
pub const LEGAL_HOLDS: u32 = 30;

/// Folders can be [restricted](crate::restrictions), and a space's shares and links can belong to its team.
pub const RESTRICTED_FOLDERS: u32 = 30;

/// The journal has the details of events also for [listeners](crate::records::LISTENED).
pub const LISTENER_EVENTS: u32 = 30;

/// `RenameObject` and `Condition::Unchanged`. Every member answers `EmptyFolder` and `RenameReceipt`.
pub const APPEND_AND_RENAME: u32 = 30;

/// Disks queue background writes apart from those of clients, so moves can send many at once.
pub const BATCHED_MOVES: u32 = 30;

/// The pool of a storage class can move to another class of devices.
pub const POOL_DEVICES: u32 = 30;

/// A restore from the trash is an event without a new version, and sequencers keep growing after a recovery.
pub const RESTORE_EVENTS: u32 = 30;
