//! Questions as values, so that they can be asked of a metadata member in another process.
//!
//! A question is evaluated where the state is, on one consistent view. The variants of [`Ask`] and the shapes of their
//! answers are a wire format: a changed question is a new variant behind the others.

mod looked_up;
mod topology;

pub use looked_up::LookedUp;
pub use topology::{PoolShown, Topology, TopologyV2, TopologyV5, TopologyV20};

use crate::{
    activity::{self, EventPage},
    attached::{self, AttachedPage, Holder},
    audit_log::{self, AuditFilter, AuditPage},
    backup,
    buckets::{self, BucketPage},
    changes::{self, BucketChanges, ChangeCursor, TopologyDigest},
    command::Receipt,
    expiring,
    file_log::{self, FileLogFilter, FileLogPage},
    health::{self, DamageCursor, DamagePage, PackDamage},
    history,
    identities::{self, IdentityPage},
    layout::{self, Rewrite},
    list::{self, ListRequest, Page, VersionPage},
    moves,
    names::{self, ChangesPage, Named, NamesPage},
    nodes, partitions, people,
    prefetch::{Prefetched, prefetch},
    protection::{self, chart, rewind, snapshot, unusual},
    query,
    queues::{self, Queue},
    quotas,
    records::{
        AccessKey, Account, AdminToken, Archive, AuditEntry, AuditState, Authority, Bucket, BucketConfig,
        BucketRoute, BucketUsage, ChecksumAlgorithm, Chunk, Extra, FileLogState, FileShare, Header, Host,
        IssuedFileShare, IssuedShares, JournalLine, JournalRecord, Keyring, Link, Maintenance, Mirror, Pack,
        Part, PlainChunks, Presence, STORAGE_CLASS, Segment, Settings, Shares, Token, Tombstone, Upload,
        Version, VersionName,
    },
    renames::{self, RenamesPage},
    restrictions,
    scope::Scoped,
    search::{self, SearchPage},
};
use holdfast_core::{
    codec::{self, DecodeError},
    history::Mark,
    ids::{
        BucketId, ChunkId, DeviceId, DomainId, HostId, NodeId, PackId, PartitionId, PgId, PoolId, SegmentId,
        UploadId, VersionId,
    },
    kv::{KvError, View},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::collections::{BTreeMap, BTreeSet};

/// A question with an answer of one type.
pub trait Question: Into<Ask> + Scoped + Clone + Send + Sync + 'static {
    type Answer: Serialize + DeserializeOwned + Send + Sync + 'static;

    /// One lookup, or several at once, which need no snapshot to be consistent.
    const SINGLE: bool;

    /// # Errors
    /// Where the state cannot be read.
    fn answer(&self, view: &dyn View) -> Result<Self::Answer, KvError>;
}

/// The [`Question::Answer`] of the query that was asked. With it, one function serves all queries.
pub type AnyAnswer = Box<dyn std::any::Any + Send + Sync>;

fn decode_answer<T: DeserializeOwned + Send + Sync + 'static>(
    bytes: &[u8],
) -> Result<AnyAnswer, DecodeError> {
    Ok(Box::new(codec::decode::<T>("a metadata response", bytes)?))
}

macro_rules! questions {
    ($($(#[$doc:meta])* $single:literal $name:ident { $($field:ident: $type:ty),* } => $answer:ty: |$question:ident, $view:ident| $body:expr;)*) => {
        $(
            $(#[$doc])*
            #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
            pub struct $name { $(pub $field: $type),* }

            impl Question for $name {
                type Answer = $answer;
                const SINGLE: bool = $single;

                fn answer(&self, $view: &dyn View) -> Result<$answer, KvError> {
                    let $question = self;
                    $body
                }
            }

            impl From<$name> for Ask {
                fn from(question: $name) -> Self {
                    Self::$name(question)
                }
            }
        )*

        /// Any question.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        pub enum Ask { $($name($name)),* }

        impl Ask {
            /// See [`Question::SINGLE`].
            pub fn is_single(&self) -> bool {
                match self { $(Self::$name(_) => $single,)* }
            }

            /// The encoded answer.
            ///
            /// # Errors
            /// Where the state cannot be read.
            pub fn answer(&self, view: &dyn View) -> Result<Vec<u8>, KvError> {
                match self { $(Self::$name(question) => Ok(codec::encode(&question.answer(view)?)),)* }
            }

            /// The answer, for a caller in the same process.
            ///
            /// # Errors
            /// If the state cannot be read.
            pub fn local_answer(&self, view: &dyn View) -> Result<AnyAnswer, KvError> {
                match self { $(Self::$name(question) => Ok(Box::new(question.answer(view)?)),)* }
            }

            /// Decodes the result of [`Self::answer`].
            ///
            /// # Errors
            /// If the bytes are no answer to this query.
            pub fn decode_answer(&self, bytes: &[u8]) -> Result<AnyAnswer, DecodeError> {
                match self { $(Self::$name(_) => decode_answer::<$answer>(bytes),)* }
            }

            /// The name of the query's type.
            pub fn type_name(&self) -> &'static str {
                match self { $(Self::$name(_) => std::any::type_name::<$name>(),)* }
            }
        }

        impl Scoped for Ask {
            fn scope(&self) -> crate::scope::Scope {
                match self { $(Self::$name(question) => question.scope(),)* }
            }
        }
    };
}

impl Ask {
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// # Errors
    /// Where the bytes are no question that this binary knows.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode("a metadata query", bytes)
    }
}

/// What the cluster's own work has before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Backlog {
    /// Packs that lack shards, and bytes of these shards.
    pub degraded_packs: u64,
    pub degraded_bytes: u64,
    /// Packs that are not where they belong, and bytes of the shards that move.
    pub moving_packs: u64,
    pub moving_bytes: u64,
    /// Packs worth compacting.
    pub reclaimable_packs: u64,
    /// There is more than was looked at.
    pub truncated: bool,
}

impl std::iter::Sum for Backlog {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |a, b| Self {
            degraded_packs: a.degraded_packs + b.degraded_packs,
            degraded_bytes: a.degraded_bytes + b.degraded_bytes,
            moving_packs: a.moving_packs + b.moving_packs,
            moving_bytes: a.moving_bytes + b.moving_bytes,
            reclaimable_packs: a.reclaimable_packs + b.reclaimable_packs,
            truncated: a.truncated || b.truncated,
        })
    }
}

/// A chunk, and the pack it is in, of one view.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    pub chunk: Chunk,
    pub pack: Pack,
}

/// A version with all that belongs to it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object {
    pub version: Version,
    pub extra: Extra,
    /// It is the key's newest version.
    pub latest: bool,
}

/// A part of a bucket's journal.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct JournalPage {
    /// With their numbers, in order.
    pub records: Vec<(u64, JournalRecord)>,
    /// The number of the record that comes next.
    pub next: u64,
}

/// An upload in progress, as listings show it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UploadShown {
    pub key: Vec<u8>,
    pub id: UploadId,
    pub created_ms: u64,
    /// See [`Upload::checksum`].
    pub checksum: Option<(ChecksumAlgorithm, bool)>,
    /// Whose its object will be, and of which storage class.
    pub owner: String,
    pub class: Option<String>,
}

impl UploadShown {
    pub fn new((key, id, upload): (Vec<u8>, UploadId, Upload), mut extra: Extra) -> Self {
        let class = extra.documents.remove(STORAGE_CLASS);
        Self { key, id, created_ms: upload.created_ms, checksum: upload.checksum, owner: extra.owner, class }
    }
}

/// All that a request needs to be judged, of one view.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Look {
    pub bucket: Option<Bucket>,
    /// `None` where the bucket's configuration is as it was seen.
    pub config: Option<BucketConfig>,
    /// Of the last change of identities.
    pub identities: u64,
    pub object: LookedUp,
}

impl LookAt {
    /// Asks the root only for [`Look::identities`]. No bucket has an empty name.
    pub fn identities() -> Self {
        Self { bucket: String::new(), seen: None, key: None }
    }
}

fn look(view: &dyn View, question: &LookAt) -> Result<Look, KvError> {
    let identities = query::identity_number(view)?;
    let Some(bucket) = query::bucket(view, &question.bucket)? else {
        return Ok(Look { bucket: None, config: None, identities, object: LookedUp::NotAsked });
    };
    let config = query::bucket_config(view, bucket.id)?;
    let config = Some(config).filter(|config| question.seen != Some((bucket.id, config.number)));
    let object = match &question.key {
        Some((key, name)) => query::look_up(view, bucket.id, key, *name)?,
        None => LookedUp::NotAsked,
    };
    Ok(Look { bucket: Some(bucket), config, identities, object })
}

// Whether it is a single lookup, its name, its fields, its answer.
questions! {
    true HeaderNow {} => Option<Header>: |_question, view| query::header(view);
    true BucketNamed { name: String } => Option<Bucket>: |question, view| query::bucket(view, &question.name);
    false AllBuckets {} => Vec<Bucket>: |_question, view| query::buckets(view);
    /// The current version of a key.
    false CurrentVersion { bucket: BucketId, key: Vec<u8> } => Option<Version>:
        |question, view| query::object(view, question.bucket, &question.key);
    true InlineBytes { bucket: BucketId, node: NodeId, version: VersionId } => Option<Vec<u8>>:
        |question, view| protection::inline(view, question.bucket, (question.node, question.version));
    true SegmentOf { id: SegmentId } => Option<Segment>: |question, view| query::segment(view, question.id);
    /// In the order asked.
    true ChunksOf { domain: DomainId, ids: Vec<ChunkId> } => Vec<Option<Chunk>>:
        |question, view| query::chunks(view, question.domain, question.ids.iter().copied());
    /// Chunks with their packs, in the order asked.
    false Locate { domain: DomainId, ids: Vec<ChunkId> } => Vec<Option<Found>>:
        |question, view| query::locate(view, question.domain, &question.ids);
    /// See [`query::deduplicates`].
    true Deduplicates { domain: DomainId, ids: Vec<ChunkId> } => Vec<bool>:
        |question, view| query::deduplicates(view, question.domain, question.ids.iter().copied());
    true PackOf { id: PackId } => Option<Pack>: |question, view| query::pack(view, question.id);
    /// Packs above `after` in id order, of one placement group or all.
    false Packs { pg: Option<PgId>, after: Option<PackId>, limit: u32 } => Vec<(PackId, Pack)>:
        |question, view| query::packs(view, question.pg, question.after, question.limit as usize);
    false DegradedPacks { after: Option<(u8, PackId)>, limit: u32 } => Vec<(u8, PackId)>:
        |question, view| query::degraded(view, question.after, question.limit as usize);
    false ReclaimablePacks { limit: u32 } => Vec<PackId>:
        |question, view| query::reclaimable(view, question.limit as usize);
    /// [`TopologyNow`] as hosts of version 2 understand it.
    false TopologyBefore3 {} => TopologyV2: |_question, view| Ok(TopologyV2 {
        pool: query::pool(view)?,
        pgs: query::pgs(view)?.into_iter().map(|(id, pg)| (id, pg.into())).collect(),
        devices: query::devices(view)?,
        hosts: query::hosts(view)?,
    });
    true UploadOf { bucket: BucketId, key: Vec<u8>, id: UploadId } => Option<Upload>:
        |question, view| query::upload(view, question.bucket, &question.key, question.id);
    false UploadsAfter { bucket: BucketId, after: Option<(Vec<u8>, UploadId)>, limit: u32 } => Vec<(Vec<u8>, UploadId, Upload)>:
        |question, view| {
            let after = question.after.as_ref().map(|(key, id)| (key.as_slice(), *id));
            query::uploads(view, question.bucket, after, question.limit as usize)
        };
    false PartsOf { id: UploadId } => Vec<(u16, Part)>: |question, view| query::parts(view, question.id);
    false Listing { bucket: BucketId, wanted: ListRequest } => Page:
        |question, view| list::list(view, question.bucket, &question.wanted);
    true AuthorityNow {} => Option<Authority>: |_question, view| query::authority(view);
    true TokenOf { hash: [u8; 32] } => Option<Token>: |question, view| query::token(view, &question.hash);
    true HostOf { id: HostId } => Option<Host>: |question, view| query::host(view, question.id);
    false AccessKeys {} => Vec<AccessKey>: |_question, view| query::access_keys(view);
    true IsToken { hash: [u8; 32] } => bool: |question, view| query::is_token(view, &question.hash);
    true KeyringNow {} => Option<Keyring>: |_question, view| query::keyring(view);
    true ArchiveNow {} => Archive: |_question, view| query::archive(view);
    true SettingsNow {} => Settings: |_question, view| query::settings(view);
    false AdminTokens {} => Vec<([u8; 32], AdminToken)>: |_question, view| query::admin_tokens(view);
    /// What jobs have before them; at most so many packs are looked at.
    false BacklogNow { limit: u32 } => Backlog: |question, view| query::backlog(view, question.limit as usize);
    /// [`TopologyNow`] as hosts of versions 3 to 5 understand it.
    false TopologyBefore6 {} => TopologyV5: |_question, view| Ok(TopologyV5 {
        pool: query::pool(view)?,
        pgs: query::pgs(view)?,
        devices: query::devices(view)?,
        hosts: query::hosts(view)?,
    });
    true AdminTokenOf { hash: [u8; 32] } => Option<AdminToken>: |question, view| query::admin_token(view, &question.hash);
    true TombstoneOf { id: PackId } => Option<Tombstone>: |question, view| query::tombstone(view, question.id);
    /// A bucket, its configuration where it is not the one that was `seen`, and perhaps an object.
    false LookAt { bucket: String, seen: Option<(BucketId, u64)>, key: Option<(Vec<u8>, Option<VersionName>)> } => Look:
        |question, view| look(view, question);
    false VersionListing { bucket: BucketId, wanted: ListRequest, after: Option<VersionName> } => VersionPage:
        |question, view| list::list_versions(view, question.bucket, &question.wanted, question.after);
    true UsageOf { bucket: BucketId } => Option<BucketUsage>: |question, view| query::usage(view, question.bucket);
    /// The number of their last change, and all identities.
    false IdentitiesNow {} => (u64, Vec<(String, String)>):
        |_question, view| Ok((query::identity_number(view)?, query::identities(view)?));
    /// [`UploadsAfter`], each with whose its object will be.
    false OwnedUploadsAfter { bucket: BucketId, after: Option<(Vec<u8>, UploadId)>, limit: u32 } => Vec<(Vec<u8>, UploadId, Upload, String)>:
        |question, view| {
            let after = question.after.as_ref().map(|(key, id)| (key.as_slice(), *id));
            let uploads = query::uploads(view, question.bucket, after, question.limit as usize)?;
            let owned = |(key, id, upload)| Ok((key, id, upload, query::upload_extra(view, id)?.owner));
            uploads.into_iter().map(owned).collect()
        };
    /// Whose an upload's object will be.
    true UploadOwner { id: UploadId } => String:
        |question, view| Ok(query::upload_extra(view, question.id)?.owner);
    /// All buckets with their configurations.
    false ConfiguredBuckets {} => Vec<(Bucket, BucketConfig)>: |_question, view| {
        let with_config = |bucket: Bucket| query::bucket_config(view, bucket.id).map(|config| (bucket, config));
        query::buckets(view)?.into_iter().map(with_config).collect()
    };
    /// [`UploadOf`] with what its version will have.
    true UploadWith { bucket: BucketId, key: Vec<u8>, id: UploadId } => Option<(Upload, Extra)>:
        |question, view| match query::upload(view, question.bucket, &question.key, question.id)? {
            Some(upload) => Ok(Some((upload, query::upload_extra(view, question.id)?))),
            None => Ok(None),
        };
    /// A bucket's journal from a number on.
    false JournalFrom { bucket: BucketId, from: u64, limit: u32 } => JournalPage:
        |question, view| query::journal(view, question.bucket, question.from, question.limit as usize);
    /// How far a reader of a bucket's journal is.
    true CursorOf { bucket: BucketId, name: String } => Option<u64>:
        |question, view| query::cursor(view, question.bucket, &question.name);
    /// Versions that may be gone, in the order asked.
    false VersionsOf { bucket: BucketId, wanted: Vec<(NodeId, VersionId)> } => Vec<Option<(Version, Extra)>>: |question, view| {
        let find = |(node, version): &(NodeId, VersionId)| query::version(view, question.bucket, *node, *version);
        question.wanted.iter().map(find).collect()
    };
    /// [`TopologyNow`] as hosts of versions 6 to 20 understand it.
    false TopologyBefore21 {} => TopologyV20: |_question, view| Ok(TopologyV20 {
        pool: query::pool(view)?,
        pgs: query::pgs(view)?,
        devices: query::devices(view)?,
        hosts: query::hosts(view)?,
        class_pools: query::class_pools(view)?,
        device_classes: query::device_classes(view)?,
    });
    /// A document of versions that may be gone, by key, in the order asked.
    false DocumentsOf { bucket: BucketId, wanted: Vec<(Vec<u8>, Option<VersionName>)>, name: String } => Vec<Option<String>>:
        |question, view| {
            let find = |(key, version): &(Vec<u8>, Option<VersionName>)| {
                Ok(match query::look_up(view, question.bucket, key, *version)? {
                    LookedUp::Found(mut object) => object.extra.documents.remove(&question.name),
                    LookedUp::NotAsked | LookedUp::NoKey | LookedUp::NoVersion => None,
                })
            };
            question.wanted.iter().map(find).collect()
        };
    /// See [`names::names`].
    false NamesAfter { bucket: BucketId, base: Vec<u8>, after: Vec<u8>, limit: u32 } => NamesPage:
        |question, view| {
            names::names(view, question.bucket, &question.base, &question.after, question.limit as usize)
        };
    /// See [`names::changes`].
    false NamesChanged { bucket: BucketId, base: Vec<u8>, from: u64, limit: u32 } => ChangesPage:
        |question, view| {
            names::changes(view, question.bucket, &question.base, question.from, question.limit as usize)
        };
    /// What an owner of buckets stores; `None` where that is not limited.
    true AccountOf { owner: String } => Option<Account>: |question, view| people::account(view, &question.owner);
    /// What of a bucket is shared with a user.
    true SharesFor { bucket: BucketId, user: String } => Shares:
        |question, view| people::shares_for(view, question.bucket, &question.user);
    /// All shares of a bucket, or all shares with a user.
    false SharesOf { bucket: Option<BucketId>, user: Option<String> } => Vec<(BucketId, String, Shares)>:
        |question, view| people::shares(view, question.bucket, question.user.as_deref());
    true LinkOf { bucket: BucketId, id: [u8; 32] } => Option<Link>:
        |question, view| people::link(view, question.bucket, &question.id);
    false LinksOf { bucket: BucketId } => Vec<([u8; 32], Link)>: |question, view| people::links(view, question.bucket);
    /// The numbers of the next records of buckets' journals, in the order asked; `None` of those that are gone.
    true JournalHeads { buckets: Vec<BucketId> } => Vec<Option<u64>>: |question, view| {
        let next = |bucket: &BucketId| Ok(query::usage(view, *bucket)?.map(|usage| usage.journal_next));
        question.buckets.iter().map(next).collect()
    };
    /// Buckets with their configurations, by name, behind `after`: all, or one owner's. There are more where it says so.
    false BucketsAfter { owner: Option<String>, after: String } => (Vec<(Bucket, BucketConfig)>, bool):
        |question, view| buckets::page(view, question.owner.as_deref(), &question.after);
    false UploadsShown { bucket: BucketId, after: Option<(Vec<u8>, UploadId)>, limit: u32 } => Vec<UploadShown>:
        |question, view| {
            let after = question.after.as_ref().map(|(key, id)| (key.as_slice(), *id));
            let uploads = query::uploads(view, question.bucket, after, question.limit as usize)?;
            let shown = |of: (Vec<u8>, UploadId, Upload)| query::upload_extra(view, of.1).map(|extra| UploadShown::new(of, extra));
            uploads.into_iter().map(shown).collect()
        };
    /// [`JournalFrom`], with all that the lines say.
    false JournalLines { bucket: BucketId, from: u64, limit: u32 } => Vec<(u64, JournalLine)>:
        |question, view| query::lines(view, question.bucket, question.from, question.limit as usize);
    /// [`NamesAfter`] without what is in the directory's directories.
    false NamesIn { bucket: BucketId, base: Vec<u8>, after: Vec<u8>, limit: u32 } => NamesPage:
        |question, view| {
            names::names_in(view, question.bucket, &question.base, &question.after, question.limit as usize)
        };
    /// See [`people::used`].
    false UsedByOwners {} => BTreeMap<String, u64>: |_question, view| people::used(view);
    true PlainChunksOf { id: SegmentId } => Option<PlainChunks>: |question, view| query::plain_chunks(view, question.id);
    /// Whose objects are that may be gone, in the order asked.
    false OwnersOf { bucket: BucketId, keys: Vec<Vec<u8>> } => Vec<Option<String>>: |question, view| {
        let find = |key: &Vec<u8>| {
            let Some((node, current)) = query::entry(view, question.bucket, key)? else { return Ok(None) };
            Ok(Some(query::extra(view, question.bucket, node, current.version)?.owner))
        };
        question.keys.iter().map(find).collect()
    };
    /// See [`renames::renames`].
    false RenamesSince { bucket: BucketId, since_ms: u64, before: Option<u64> } => RenamesPage:
        |question, view| renames::renames(view, question.bucket, question.since_ms, question.before);
    /// [`names::time_of`] each, in the order asked.
    true DirectoryTimes { bucket: BucketId, wanted: Vec<Named> } => Vec<Option<i64>>: |question, view| {
        question.wanted.iter().map(|directory| names::time_of(view, question.bucket, directory)).collect()
    };
    true AuditStateNow {} => AuditState: |_question, view| audit_log::state(view);
    /// See [`audit_log::page`].
    false AuditEntries { filter: AuditFilter, before: Option<u64>, limit: u32 } => AuditPage:
        |question, view| audit_log::page(view, &question.filter, question.before, question.limit);
    false TopologyNow {} => Topology: |_question, view| Ok(Topology {
        layouts: layout::all(view)?,
        ..TopologyBefore21 {}.answer(view)?.into()
    });
    /// See [`layout::rewrite`].
    false RewriteLeft { pool: PoolId, limit: u32 } => Rewrite:
        |question, view| layout::rewrite(view, question.pool, question.limit as usize);
    /// See [`health::pack_damage`].
    false PackDamageNow { unreachable: Vec<DeviceId>, limit: u32 } => PackDamage:
        |question, view| health::pack_damage(view, &question.unreachable, question.limit);
    /// See [`health::damaged_objects`].
    false DamagedObjects { unreachable: Vec<DeviceId>, from: DamageCursor, limit: u32 } => DamagePage:
        |question, view| health::damaged_objects(view, &question.unreachable, &question.from, question.limit);
    /// See [`health::bucket_usage`].
    false BucketUsageAfter { after: String, limit: u32 } => (Vec<(String, BucketUsage)>, bool):
        |question, view| health::bucket_usage(view, &question.after, question.limit);
    false MaintenanceNow {} => Vec<(HostId, Maintenance)>: |_question, view| health::maintenance(view);
    /// See [`expiring::get`].
    true ExpiringValue { key: String } => Option<Vec<u8>>: |question, view| expiring::get(view, &question.key);
    /// See [`search::search`].
    false NamesMatching { bucket: BucketId, base: Vec<u8>, after: Vec<u8>, words: Vec<String>, limit: u32 } => SearchPage:
        |question, view| {
            search::search(view, question.bucket, (&question.base, &question.after), &question.words, question.limit as usize)
        };
    /// See [`activity::recent`].
    false RecentEvents { bucket: BucketId, base: Vec<u8>, before: Option<u64>, limit: u32 } => EventPage:
        |question, view| activity::recent(view, question.bucket, &question.base, question.before, question.limit as usize);
    true UploadLinkOf { bucket: BucketId, id: [u8; 32] } => Option<Link>:
        |question, view| people::upload_link(view, question.bucket, &question.id);
    false UploadLinksOf { bucket: BucketId } => Vec<([u8; 32], Link)>:
        |question, view| people::upload_links(view, question.bucket);
    true FileShareOf { bucket: BucketId, number: u64 } => Option<FileShare>:
        |question, view| people::file_share(view, question.bucket, question.number);
    /// See [`people::file_shares`].
    false FileSharesOf { bucket: Option<BucketId>, user: Option<String> } => Vec<(BucketId, u64, FileShare)>:
        |question, view| people::file_shares(view, question.bucket, question.user.as_deref());
    /// [`LookAt`], and the content records of the object if it is small.
    false LookToRead { at: LookAt } => (Look, Option<Prefetched>): |question, view| {
        let look = look(view, &question.at)?;
        let (Some(bucket), LookedUp::Found(object)) = (&look.bucket, &look.object) else { return Ok((look, None)) };
        let prefetched = prefetch(view, bucket.id, &object.version)?;
        Ok((look, prefetched))
    };
    /// See [`identities::page`].
    false IdentitiesAfter { prefix: String, after: String } => IdentityPage:
        |question, view| identities::page(view, &question.prefix, &question.after);
    /// See [`identities::changes`].
    false IdentityChanges { after: u64 } => Option<IdentityPage>: |question, view| identities::changes(view, question.after);
    /// See [`people::all_links`].
    false LinksAfter { after: Vec<u8> } => (Vec<people::PublicLink>, bool): |question, view| people::all_links(view, &question.after);
    /// The topology with its digest, unless that is the `known` one. A running member answers from its cache.
    false TopologyUnless { known: Option<TopologyDigest> } => Option<(TopologyDigest, Topology)>: |question, view| {
        let topology = TopologyNow {}.answer(view)?;
        let digest = changes::digest(&topology);
        Ok((Some(digest) != question.known).then_some((digest, topology)))
    };
    /// The buckets that changed after a cursor. A running member answers from memory; the state alone cannot tell.
    true BucketsChanged { after: ChangeCursor } => BucketChanges: |_question, _view| Ok(BucketChanges::default());
    /// See [`queues::packs`].
    false QueuedPacks { queue: Queue, groups: BTreeSet<PgId>, after: Option<(u8, PackId)>, limit: u32 } => Vec<(u8, PackId)>:
        |question, view| queues::packs(view, question.queue, &question.groups, question.after, question.limit as usize);
    /// See [`buckets::granting`].
    false GrantingBuckets { after: String } => BucketPage: |question, view| buckets::granting(view, &question.after);
    false BucketById { id: BucketId } => Option<(Bucket, BucketConfig)>: |question, view| buckets::by_id(view, question.id);
    /// The name and the owner of each bucket that exists.
    false BucketOwners { ids: BTreeSet<BucketId> } => BTreeMap<BucketId, (String, String)>: |question, view| {
        let found = question.ids.iter().filter_map(|id| buckets::by_id(view, *id).transpose());
        found.map(|found| found.map(|(bucket, config)| (bucket.id, (bucket.name, config.owner)))).collect()
    };
    /// [`SharesFor`] with issuers.
    true IssuedSharesFor { bucket: BucketId, user: String } => IssuedShares:
        |question, view| people::shares_for(view, question.bucket, &question.user).map(IssuedShares::from);
    /// [`SharesOf`] with issuers.
    false IssuedSharesOf { bucket: Option<BucketId>, user: Option<String> } => Vec<(BucketId, String, IssuedShares)>: |question, view| {
        let found = people::shares(view, question.bucket, question.user.as_deref())?;
        Ok(found.into_iter().map(|(bucket, user, shares)| (bucket, user, IssuedShares::from(shares))).collect())
    };
    /// [`FileShareOf`] with the issuer.
    true IssuedFileShareOf { bucket: BucketId, number: u64 } => Option<IssuedFileShare>:
        |question, view| Ok(people::file_share(view, question.bucket, question.number)?.map(IssuedFileShare::from));
    /// [`FileSharesOf`] with issuers.
    false IssuedFileSharesOf { bucket: Option<BucketId>, user: Option<String> } => Vec<(BucketId, u64, IssuedFileShare)>: |question, view| {
        let found = people::file_shares(view, question.bucket, question.user.as_deref())?;
        Ok(found.into_iter().map(|(bucket, number, share)| (bucket, number, IssuedFileShare::from(share))).collect())
    };
    /// See [`people::list_shares`].
    false ShareListing { filter: people::ShareFilter } => Vec<people::ListedShare>:
        |question, view| people::list_shares(view, &question.filter);
    true FileLogStateNow {} => FileLogState: |_question, view| file_log::state(view);
    /// See [`file_log::page`].
    false FileLogEntries { filter: FileLogFilter, before: Option<u64>, limit: u32 } => FileLogPage:
        |question, view| file_log::page(view, &question.filter, question.before, question.limit);
    /// What counts towards a bucket's quota.
    false StoredIn { bucket: BucketId } => (BucketUsage, crate::records::BucketCounts): |question, view| {
        let usage = UsageOf { bucket: question.bucket }.answer(view)?.unwrap_or_default();
        Ok((usage, quotas::bucket_counts(view, question.bucket)?))
    };
    /// See [`quotas::cap_status`].
    false CapsOf { owner: String } => quotas::CapStatus: |question, view| quotas::cap_status(view, &question.owner);
    /// See [`crate::trash::entries`].
    false TrashBelow { bucket: BucketId, root: Vec<u8>, after: Vec<u8> } => crate::trash::TrashEntries:
        |question, view| crate::trash::entries(view, question.bucket, &question.root, &question.after);
    /// See [`activity::detailed`].
    false DetailedEvents { bucket: BucketId, base: Vec<u8>, before: Option<u64> } => activity::DetailedPage:
        |question, view| activity::detailed(view, question.bucket, &question.base, question.before, usize::MAX);
    /// See [`nodes::is_complete`].
    true NodesIndexed {} => bool: |_question, view| nodes::is_complete(view);
    /// See [`nodes::stats`].
    false FolderStatsOf { bucket: BucketId, nodes: Vec<NodeId> } => Option<Vec<Option<nodes::FolderStats>>>:
        |question, view| nodes::stats(view, question.bucket, &question.nodes);
    /// [`nodes::key_of`], and whether the index is complete.
    false KeyOfNode { node: NodeId } => (Option<(BucketId, Vec<u8>)>, bool):
        |question, view| Ok((nodes::key_of(view, question.node)?, nodes::is_complete(view)?));
    /// See [`crate::matching::find`].
    false MatchingVersions { bucket: BucketId, sought: Vec<crate::matching::Sought> } => Vec<Option<crate::matching::Matched>>:
        |question, view| crate::matching::find(view, question.bucket, &question.sought);
    /// [`SharesFor`] with times and issuers.
    true DatedSharesFor { bucket: BucketId, user: String } => crate::records::DatedShares:
        |question, view| people::shares_for(view, question.bucket, &question.user).map(Into::into);
    true BackupNow {} => Option<crate::records::Backup>: |_question, view| backup::settings(view);
    /// See [`backup::state`].
    false BackupStateNow { queued_from: u64 } => Option<backup::BackupState>: |question, view| backup::state(view, question.queued_from);
    true BackupPackAccess {} => Option<backup::PackAccess>: |_question, view| backup::pack_access(view);
    /// See [`backup::queue`].
    false BackupQueue { groups: Option<BTreeSet<PgId>>, from: (u64, PackId), limit: u32 } => backup::QueuePage:
        |question, view| backup::queue(view, question.groups.as_ref(), question.from, question.limit as usize);
    false BackupPackStates { ids: Vec<PackId> } => Vec<backup::PackState>: |question, view| backup::pack_states(view, &question.ids);
    /// See [`backup::deleted`].
    false BackupDeletions { after: Option<PackId>, upto: u64 } => (Vec<PackId>, Option<PackId>):
        |question, view| backup::deleted(view, question.after, question.upto);
    false BackupReportNow {} => Option<crate::backup_report::BackupReport>: |_question, view| crate::backup_report::read(view);
    true HasKeyring {} => bool: |_question, view| Ok(query::keyring(view)?.is_some());
    false AttachedValues { wanted: Vec<(Holder, String)> } => Vec<Option<String>>: |question, view| attached::values(view, &question.wanted);
    false AttachedCounts { holders: Vec<Holder> } => Vec<u64>: |question, view| attached::counts(view, &question.holders);
    /// See [`attached::page`].
    false AttachedRecords { holder: Holder, prefix: String, after: Option<String>, limit: u32 } => AttachedPage:
        |question, view| attached::page(view, &question.holder, (&question.prefix, question.after.as_deref()), question.limit as usize);
    /// See [`crate::node_state::states`].
    false NodeStates { nodes: Vec<NodeId> } => Vec<Option<crate::node_state::NodeState>>:
        |question, view| crate::node_state::states(view, &question.nodes);
    /// See [`crate::lookups::answers`].
    false Lookups { lookups: Vec<crate::lookups::Lookup> } => Vec<Option<Vec<u8>>>:
        |question, view| Ok(crate::lookups::answers(view, &question.lookups));
    false PartitionsNow {} => partitions::Partitions: |_question, view| partitions::all(view);
    true RouteOf { name: String } => Option<BucketRoute>: |question, view| partitions::route(view, &question.name);
    true PresenceOf { subject: String } => Presence: |question, view| partitions::presence(view, &question.subject);
    false OwnerStateOf { owner: String } => partitions::OwnerState: |question, view| partitions::owner_state(view, &question.owner);
    /// See [`partitions::unsettled`].
    false UnsettledOwners { after: String } => Vec<(String, u64)>: |question, view| partitions::unsettled(view, &question.after);
    /// See [`partitions::mirror`].
    false MirrorNow {} => (u64, Mirror): |_question, view| partitions::mirror(view);
    /// The number of the last entry of a partition's audit log that the root has.
    true AuditImported { partition: PartitionId } => u64: |question, view| partitions::imported(view, question.partition);
    /// See [`audit_log::following`].
    false AuditAfter { after: u64 } => Vec<AuditEntry>: |question, view| audit_log::following(view, question.after);
    false TimeNow {} => crate::time::TrustedTime: |_question, view| crate::time::TrustedTime::read(view);
    /// See [`backup::history`].
    false BackupHistoryNow {} => (crate::records::BackupHistory, u64): |_question, view| backup::history(view);
    false BackupRestores {} => Vec<String>: |_question, view| backup::restores(view);
    false IsRotatingKeys {} => bool: |_question, view| Ok(view.get(&crate::keys::key_rotation())?.is_some());
    false ProtectionOf { bucket: BucketId, now_ms: u64 } => Option<protection::Status>:
        |question, view| protection::status(view, question.bucket, question.now_ms);
    /// See [`protection::statuses`].
    false ProtectedBuckets { from: BucketId, now_ms: u64 } => Vec<(BucketId, protection::Status)>:
        |question, view| protection::statuses(view, question.from, question.now_ms);
    /// See [`protection::held`].
    false HeldVersions { bucket: BucketId, root: Vec<u8>, saved_ms: std::ops::Range<u64>, after: Vec<u8> } => protection::HeldPage:
        |question, view| protection::held(view, question.bucket, &question.root, &question.saved_ms, &question.after);
    /// See [`rewind::start`].
    false RewindStart { bucket: BucketId, request: rewind::Request, now_ms: u64 } => Option<rewind::Cursor>:
        |question, view| rewind::start(view, question.bucket, &question.request, question.now_ms);
    /// See [`rewind::page`].
    false RewindPage { bucket: BucketId, cursor: rewind::Cursor } => Option<rewind::Page>:
        |question, view| rewind::page(view, question.bucket, &question.cursor);
    /// See [`chart::page`].
    false ChangeChart { bucket: BucketId, range: chart::Range, from: Option<u64> } => (chart::Chart, Option<u64>):
        |question, view| chart::page(view, question.bucket, &question.range, question.from);
    /// See [`unusual::find`].
    false UnusualChanges { bucket: BucketId, examined: Option<u64>, now_ms: u64 } => unusual::Findings:
        |question, view| unusual::find(view, question.bucket, question.examined, question.now_ms);
    /// See [`moves::arrival`].
    false ArrivalOf { bucket: BucketId, of: (NodeId, VersionId) } => Option<(crate::records::Arrival, u64)>:
        |question, view| moves::arrival(view, question.of);
    /// See [`moves::forwards`].
    false ForwardsOf { nodes: Vec<NodeId> } => Vec<(NodeId, crate::records::Forward, bool)>:
        |question, view| moves::forwards(view, &question.nodes);
    /// See [`moves::earlier_versions`].
    false EarlierVersions { bucket: BucketId, of: (NodeId, VersionId) } => Vec<VersionId>:
        |question, view| moves::earlier_versions(view, question.bucket, question.of);
    /// See [`history::compare`].
    false CompareMarks { marks: Vec<(PartitionId, Mark)> } => history::Comparison:
        |question, view| history::compare(view, &question.marks);
    /// [`Keyring::wrapped`], which every disk has too, and whether the operator has shown the key that opens it.
    false RecoveryKeyNow {} => Option<(Vec<u8>, bool)>: |_question, view| {
        let checked = view.get(&crate::keys::checked_keyring())?;
        Ok(query::keyring(view)?.map(|keyring| (keyring.wrapped.clone(), Some(keyring.wrapped) == checked)))
    };
    /// See [`protection::etags`].
    false HeldEtags { bucket: BucketId, wanted: Vec<(NodeId, VersionId)> } => Vec<Option<crate::records::Etag>>:
        |question, view| protection::etags(view, question.bucket, &question.wanted);
    /// See [`restrictions::page`].
    false RestrictionsOf { bucket: BucketId, after: NodeId } => restrictions::RestrictionPage:
        |question, view| restrictions::page(view, question.bucket, question.after);
    /// A query without the folders that are restricted to others than these users and groups.
    false AsReader { subjects: BTreeSet<String>, known: Option<restrictions::Verdicts>, query: restrictions::LimitedAsk }
        => restrictions::LimitedAnswer: |question, view| question.query.answer(view, &question.subjects, question.known.as_ref());
    /// See [`snapshot::page`].
    false SnapshotOf { bucket: BucketId, request: snapshot::Request } => Option<snapshot::Page>:
        |question, view| snapshot::page(view, question.bucket, &question.request);
    /// A version from a file's history or from the protection period.
    false KeptVersion { bucket: BucketId, of: (NodeId, VersionId) } => Option<(Version, Extra)>:
        |question, view| Ok(protection::kept(view, question.bucket, question.of)?.map(|kept| (kept.version, kept.extra)));
    /// [`nodes::stats_without`] for each folder and the closed ones below it.
    false VisibleStatsOf { bucket: BucketId, folders: Vec<(NodeId, Vec<NodeId>)> } => Vec<Option<nodes::FolderStats>>: |question, view| {
        question.folders.iter().map(|(node, closed)| nodes::stats_without(view, question.bucket, *node, closed)).collect()
    };
    false HandOverNow {} => Option<crate::records::HandOver>: |_question, view| backup::hand_over(view);
    /// See [`query::empty_folder`].
    false EmptyFolder { bucket: BucketId, path: Vec<u8> } => Option<(NodeId, u64)>:
        |question, view| query::empty_folder(view, question.bucket, &question.path);
    /// The [`Receipt::request`] of the rename that was made with a token.
    true RenameReceipt { bucket: BucketId, token: [u8; 16] } => Option<Vec<u8>>:
        |question, view| expiring::get(view, &Receipt::key(question.bucket, question.token));
}

#[cfg(test)]
mod tests;
