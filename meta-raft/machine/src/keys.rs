//! The layout of the state: every key starts with its table and its partition.
//!
//! The partition's two bytes are always 0, because each partition has a database of its own.

use crate::records::AuditClass;
use holdfast_core::ids::{
    BucketId, ChunkId, DeviceId, DomainId, HostId, LeaseId, NodeId, PackId, PgId, PoolId, RequestId,
    SegmentId, UploadId, VersionId,
};

const PARTITION: [u8; 2] = [0, 0];

/// The first byte of a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Table {
    Header = b'a',
    BucketName = b'b',
    Bucket = b'c',
    BucketUsage = b'd',
    DirEntry = b'e',
    Version = b'f',
    Inline = b'g',
    Journal = b'h',
    Upload = b'i',
    Part = b'j',
    Chunk = b'k',
    Segment = b'l',
    SegmentUse = b'm',
    Pack = b'n',
    Device = b'o',
    Pg = b'p',
    Pool = b'q',
    Lease = b'r',
    Request = b's',
    /// What nothing references, by the time since when.
    Zero = b't',
    /// Segment references to drop, by the time they were given up.
    Release = b'u',
    /// Packs with missing shards, the most endangered first.
    Degraded = b'v',
    /// Packs worth compacting, the emptiest first.
    Reclaim = b'w',
    Tombstone = b'x',
    /// Tombstones by the time since when.
    TombstoneTime = b'y',
    /// Journals of buckets that were deleted, and those that are to be trimmed.
    OldJournal = b'z',
    Host = b'A',
    /// Join tokens by the hash of their secret.
    Token = b'B',
    Authority = b'C',
    AccessKey = b'D',
    Keyring = b'E',
    Archive = b'F',
    Settings = b'G',
    /// Admin tokens by the hash of their secret.
    AdminToken = b'H',
    /// Whom a join token let in, by the hash of its secret.
    UsedToken = b'I',
    /// Names whose current version is a delete marker, laid out as [`Table::DirEntry`].
    HiddenEntry = b'J',
    /// What versions have beyond plain objects.
    Extra = b'K',
    BucketConfig = b'L',
    /// A node's null version, where it is not the current one.
    NullVersion = b'M',
    /// What an upload's version will have beyond a plain object.
    UploadExtra = b'N',
    /// Users, groups, roles, policies and keys, by name.
    Identity = b'O',
    /// The raft entry that changed an identity last.
    IdentityNumber = b'P',
    /// How far readers of a bucket's journal are.
    Cursor = b'Q',
    /// Pools beside the first one.
    ClassPool = b'R',
    DeviceClass = b'S',
    /// Devices that were draining when they were marked out.
    InterruptedDrain = b'5',
    /// What owners of buckets store, where that is limited.
    Account = b'T',
    /// What of a bucket is shared, by its user.
    Share = b'U',
    /// Links to what is in a bucket, by the hashes of their secrets, and file shares: see [`LinkKey`].
    Link = b'V',
    /// What the chunks of encrypted segments are before they are sealed.
    PlainChunks = b'W',
    /// How pools have changed.
    Layout = b'9',
    /// Hosts in maintenance mode.
    Maintenance = b'7',
    AuditState = b'0',
    /// Audit log entries, by class and position.
    AuditEntry = b'1',
    Expiring = b'2',
    /// The keys of expiring records, by the time at which they expire.
    Expiry = b'3',
    /// Changes of identities, by the number that each one follows.
    IdentityLog = b'4',
    /// The names of buckets, by owner.
    OwnedBucket = b'X',
    /// The names of buckets that have a policy or an access control list.
    GrantingBucket = b'Y',
    /// Shares of folders and of files, by guest.
    GuestShare = b'Z',
    /// Counters of buckets and owners, and owners' caps: see `quotas.rs`.
    Quota = b'+',
    /// The file log and its indexes: see [`crate::file_log`].
    FileLog = b'#',
    /// The place of each file and folder by its id, and folders' totals: see [`crate::nodes`].
    Node = b'@',
    /// Deleted folders: see [`crate::trash`].
    Trash = b'%',
    /// The backup to a second site: see [`crate::backup`].
    Backup = b'&',
    /// Comments, notifications and the like: see [`crate::attached`].
    Attached = b'*',
    /// See [`crate::partitions`].
    Partition = b'=',
    /// See [`crate::time`].
    Time = b':',
    /// See [`crate::protection`].
    Protection = b'<',
    /// See [`crate::moves`].
    Move = b'>',
    /// See [`crate::history`].
    History = b'^',
    /// See [`crate::restrictions`].
    Restriction = b'!',
}

/// A tree of names. Each has directories of its own; a name with versions is in one of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tree {
    /// Objects that are there.
    Live,
    /// Objects that were deleted, and have a history. Listings of what is there do not meet them.
    Hidden,
}

impl Tree {
    fn table(self) -> Table {
        match self {
            Self::Live => Table::DirEntry,
            Self::Hidden => Table::HiddenEntry,
        }
    }
}

/// Bytes of the table and the partition, with which every key begins.
pub const TABLE_LEN: usize = 3;

pub fn is_in(table: Table, key: &[u8]) -> bool {
    key.first() == Some(&(table as u8))
}

/// The bucket of a key that begins with one.
pub fn leading_bucket(key: &[u8]) -> Option<BucketId> {
    Some(BucketId(u64::from_be_bytes(*key.get(TABLE_LEN..)?.first_chunk()?)))
}

pub fn table(table: Table) -> Vec<u8> {
    vec![table as u8, PARTITION[0], PARTITION[1]]
}

fn key(of: Table, parts: &[&[u8]]) -> Vec<u8> {
    let mut key = Vec::with_capacity(3 + parts.iter().map(|part| part.len()).sum::<usize>());
    key.extend_from_slice(&[of as u8, PARTITION[0], PARTITION[1]]);
    parts.iter().for_each(|part| key.extend_from_slice(part));
    key
}

pub fn header() -> Vec<u8> {
    table(Table::Header)
}

pub fn audit_state() -> Vec<u8> {
    table(Table::AuditState)
}

pub fn audit_entry(class: AuditClass, position: u64) -> Vec<u8> {
    key(Table::AuditEntry, &[&[class as u8], &position.to_be_bytes()])
}

pub fn maintenance(host: HostId) -> Vec<u8> {
    key(Table::Maintenance, &[&host.0.to_be_bytes()])
}

pub fn expiring(name: &str) -> Vec<u8> {
    key(Table::Expiring, &[name.as_bytes()])
}

pub fn expiries() -> Vec<u8> {
    table(Table::Expiry)
}

pub fn expiry(until_ms: u64, name: &str) -> Vec<u8> {
    key(Table::Expiry, &[&until_ms.to_be_bytes(), name.as_bytes()])
}

pub fn account(owner: &str) -> Vec<u8> {
    key(Table::Account, &[owner.as_bytes()])
}

pub fn shares_of(bucket: BucketId) -> Vec<u8> {
    key(Table::Share, &[&bucket.0.to_be_bytes()])
}

pub fn share(bucket: BucketId, user: &str) -> Vec<u8> {
    key(Table::Share, &[&bucket.0.to_be_bytes(), user.as_bytes()])
}

pub fn parse_share(key: &[u8]) -> Option<(BucketId, String)> {
    Some((leading_bucket(key)?, String::from_utf8_lossy(key.get(TABLE_LEN + 8..)?).into_owned()))
}

pub fn owned_bucket(owner: &str, name: &str) -> Vec<u8> {
    key(Table::OwnedBucket, &[&(owner.len() as u32).to_be_bytes(), owner.as_bytes(), name.as_bytes()])
}

pub fn granting_bucket(name: &str) -> Vec<u8> {
    key(Table::GrantingBucket, &[name.as_bytes()])
}

pub fn guest_shares_of(user: &str) -> Vec<u8> {
    key(Table::GuestShare, &[&(user.len() as u32).to_be_bytes(), user.as_bytes()])
}

/// A guest's folder shares in a bucket, or with `file` the file share of that number.
pub fn guest_share(user: &str, bucket: BucketId, file: Option<u64>) -> Vec<u8> {
    let mut key = guest_shares_of(user);
    key.extend([bucket.0].into_iter().chain(file).flat_map(u64::to_be_bytes));
    key
}

pub fn links_of(bucket: BucketId) -> Vec<u8> {
    key(Table::Link, &[&bucket.0.to_be_bytes()])
}

pub fn link(bucket: BucketId, id: &[u8; 32]) -> Vec<u8> {
    key(Table::Link, &[&bucket.0.to_be_bytes(), id])
}

pub fn upload_link(bucket: BucketId, id: &[u8; 32]) -> Vec<u8> {
    key(Table::Link, &[&bucket.0.to_be_bytes(), id, b"u"])
}

pub fn file_share(bucket: BucketId, number: u64) -> Vec<u8> {
    key(Table::Link, &[&bucket.0.to_be_bytes(), &number.to_be_bytes()])
}

/// What a key of [`Table::Link`] names. The kinds share the table so that a rename or a deletion needs only one scan
/// to find everything that follows the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkKey {
    Download([u8; 32]),
    Upload([u8; 32]),
    FileShare(u64),
}

pub fn parse_link(key: &[u8]) -> Option<(BucketId, LinkKey)> {
    let (bucket, rest) = key.get(table(Table::Link).len()..)?.split_first_chunk()?;
    let kind = match rest.split_first_chunk() {
        Some((id, [])) => LinkKey::Download(*id),
        Some((id, [b'u'])) => LinkKey::Upload(*id),
        Some(_) => return None,
        None => LinkKey::FileShare(u64::from_be_bytes(rest.try_into().ok()?)),
    };
    Some((BucketId(u64::from_be_bytes(*bucket)), kind))
}

pub fn bucket_name(name: &str) -> Vec<u8> {
    key(Table::BucketName, &[name.as_bytes()])
}

pub fn bucket(id: BucketId) -> Vec<u8> {
    key(Table::Bucket, &[&id.0.to_be_bytes()])
}

pub fn bucket_usage(id: BucketId) -> Vec<u8> {
    key(Table::BucketUsage, &[&id.0.to_be_bytes()])
}

/// A directory's entries share this prefix. A component that is itself a directory ends in `/`, so that a walk in key
/// order visits objects in the byte order of their whole keys.
pub fn dir(tree: Tree, bucket: BucketId, parent: NodeId) -> Vec<u8> {
    key(tree.table(), &[&bucket.0.to_be_bytes(), &parent.0.to_be_bytes()])
}

/// All names of a bucket that are there.
pub fn dirs_of(bucket: BucketId) -> Vec<u8> {
    key(Table::DirEntry, &[&bucket.0.to_be_bytes()])
}

pub const DIR_PREFIX_LEN: usize = 3 + 8 + 8;

pub fn dir_entry(tree: Tree, bucket: BucketId, parent: NodeId, component: &[u8]) -> Vec<u8> {
    key(tree.table(), &[&bucket.0.to_be_bytes(), &parent.0.to_be_bytes(), component])
}

/// Newest first within a node.
pub fn version(bucket: BucketId, node: NodeId, version: VersionId) -> Vec<u8> {
    key(Table::Version, &[&bucket.0.to_be_bytes(), &node.0.to_be_bytes(), &(!version.0).to_be_bytes()])
}

pub fn inline(bucket: BucketId, node: NodeId, version: VersionId) -> Vec<u8> {
    key(Table::Inline, &[&bucket.0.to_be_bytes(), &node.0.to_be_bytes(), &(!version.0).to_be_bytes()])
}

/// All versions of a node.
pub fn versions_of(bucket: BucketId, node: NodeId) -> Vec<u8> {
    key(Table::Version, &[&bucket.0.to_be_bytes(), &node.0.to_be_bytes()])
}

pub fn extra(bucket: BucketId, node: NodeId, version: VersionId) -> Vec<u8> {
    key(Table::Extra, &[&bucket.0.to_be_bytes(), &node.0.to_be_bytes(), &(!version.0).to_be_bytes()])
}

/// The file and the version in a key of [`version`], [`inline`] or [`extra`].
pub fn parse_version(key: &[u8]) -> Option<(NodeId, VersionId)> {
    let node = u64::from_be_bytes(*key.get(TABLE_LEN + 8..)?.first_chunk()?);
    Some((NodeId(node), VersionId(!u64::from_be_bytes(tail(key)?))))
}

pub fn null_version(bucket: BucketId, node: NodeId) -> Vec<u8> {
    key(Table::NullVersion, &[&bucket.0.to_be_bytes(), &node.0.to_be_bytes()])
}

pub fn bucket_config(bucket: BucketId) -> Vec<u8> {
    key(Table::BucketConfig, &[&bucket.0.to_be_bytes()])
}

pub fn upload_extra(id: UploadId) -> Vec<u8> {
    key(Table::UploadExtra, &[&id.0])
}

pub fn identity(name: &str) -> Vec<u8> {
    key(Table::Identity, &[name.as_bytes()])
}

pub fn identity_change(after: u64) -> Vec<u8> {
    key(Table::IdentityLog, &[&after.to_be_bytes()])
}

pub fn identity_number() -> Vec<u8> {
    table(Table::IdentityNumber)
}

pub fn journal(bucket: BucketId, number: u64) -> Vec<u8> {
    key(Table::Journal, &[&bucket.0.to_be_bytes(), &number.to_be_bytes()])
}

pub fn cursor(bucket: BucketId, name: &str) -> Vec<u8> {
    key(Table::Cursor, &[&bucket.0.to_be_bytes(), name.as_bytes()])
}

pub fn cursors_of(bucket: BucketId) -> Vec<u8> {
    key(Table::Cursor, &[&bucket.0.to_be_bytes()])
}

pub fn uploads_of(bucket: BucketId) -> Vec<u8> {
    key(Table::Upload, &[&bucket.0.to_be_bytes()])
}

/// Uploads sort by object key, then by id. The key is escaped (`00` as `00 ff`) and ended by `00 01`, which keeps byte
/// order where one key is the beginning of another.
pub fn upload(bucket: BucketId, object: &[u8], id: UploadId) -> Vec<u8> {
    let mut escaped = Vec::with_capacity(object.len() + 2);
    for &byte in object {
        escaped.push(byte);
        if byte == 0 {
            escaped.push(0xff);
        }
    }
    escaped.extend_from_slice(&[0, 1]);
    key(Table::Upload, &[&bucket.0.to_be_bytes(), &escaped, id.as_bytes()])
}

/// The object key and id of a key of [`upload`].
pub fn parse_upload(key: &[u8]) -> Option<(Vec<u8>, UploadId)> {
    let body = key.get(3 + 8..)?;
    let id_at = body.len().checked_sub(UploadId::LEN)?;
    let id = UploadId::from_slice(&body[id_at..])?;
    let escaped = body[..id_at].strip_suffix(&[0, 1])?;
    let mut object = Vec::with_capacity(escaped.len());
    let mut bytes = escaped.iter();
    while let Some(&byte) = bytes.next() {
        object.push(byte);
        if byte == 0 {
            bytes.next();
        }
    }
    Some((object, id))
}

pub fn parts_of(upload: UploadId) -> Vec<u8> {
    key(Table::Part, &[upload.as_bytes()])
}

pub fn part(upload: UploadId, number: u16) -> Vec<u8> {
    key(Table::Part, &[upload.as_bytes(), &number.to_be_bytes()])
}

pub fn chunk(domain: DomainId, id: ChunkId) -> Vec<u8> {
    key(Table::Chunk, &[&domain.0.to_be_bytes(), id.as_bytes()])
}

pub fn segment(id: SegmentId) -> Vec<u8> {
    key(Table::Segment, &[id.as_bytes()])
}

pub fn plain_chunks(id: SegmentId) -> Vec<u8> {
    key(Table::PlainChunks, &[id.as_bytes()])
}

pub fn segment_use(id: SegmentId) -> Vec<u8> {
    key(Table::SegmentUse, &[id.as_bytes()])
}

pub fn pack(id: PackId) -> Vec<u8> {
    key(Table::Pack, &[id.as_bytes()])
}

pub fn device(id: DeviceId) -> Vec<u8> {
    key(Table::Device, &[&id.0.to_be_bytes()])
}

pub fn host(id: HostId) -> Vec<u8> {
    key(Table::Host, &[&id.0.to_be_bytes()])
}

pub fn token(hash: &[u8; 32]) -> Vec<u8> {
    key(Table::Token, &[hash])
}

pub fn used_token(hash: &[u8; 32]) -> Vec<u8> {
    key(Table::UsedToken, &[hash])
}

pub fn authority() -> Vec<u8> {
    table(Table::Authority)
}

/// Exists while a rotation of the keys is unfinished.
pub fn key_rotation() -> Vec<u8> {
    key(Table::Authority, &[b"rotation"])
}

pub fn keyring() -> Vec<u8> {
    table(Table::Keyring)
}

/// The wrapped key that the operator last opened with a copy of the recovery key.
pub fn checked_keyring() -> Vec<u8> {
    key(Table::Keyring, &[b"checked"])
}

pub fn archive() -> Vec<u8> {
    table(Table::Archive)
}

pub fn time() -> Vec<u8> {
    table(Table::Time)
}

pub fn settings() -> Vec<u8> {
    table(Table::Settings)
}

pub fn admin_token(hash: &[u8; 32]) -> Vec<u8> {
    key(Table::AdminToken, &[hash])
}

pub fn access_key(access: &str) -> Vec<u8> {
    key(Table::AccessKey, &[access.as_bytes()])
}

/// The packs of a placement group: their names begin with its number.
pub fn packs_of(pg: PgId) -> Vec<u8> {
    key(Table::Pack, &[&pg.0.to_be_bytes()])
}

pub fn pg(id: PgId) -> Vec<u8> {
    key(Table::Pg, &[&id.0.to_be_bytes()])
}

pub fn pool() -> Vec<u8> {
    table(Table::Pool)
}

/// A pool beside the first one.
pub fn class_pool(id: PoolId) -> Vec<u8> {
    key(Table::ClassPool, &[&[id.0]])
}

pub fn layout(id: PoolId) -> Vec<u8> {
    key(Table::Layout, &[&[id.0]])
}

/// The class of a device that has one.
pub fn interrupted_drain(id: DeviceId) -> Vec<u8> {
    key(Table::InterruptedDrain, &[&id.0.to_be_bytes()])
}

pub fn device_class(id: DeviceId) -> Vec<u8> {
    key(Table::DeviceClass, &[&id.0.to_be_bytes()])
}

pub fn lease(id: LeaseId) -> Vec<u8> {
    key(Table::Lease, &[id.as_bytes()])
}

pub fn request(id: RequestId) -> Vec<u8> {
    key(Table::Request, &[id.as_bytes()])
}

/// The end of the requests made before `unix_ms`.
pub fn requests_before(unix_ms: u64) -> Vec<u8> {
    key(Table::Request, &[&unix_ms.to_be_bytes()])
}

/// What nothing references.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unreferenced {
    Segment(SegmentId),
    Chunk(DomainId, ChunkId),
}

pub fn zero(since_ms: u64, what: Unreferenced) -> Vec<u8> {
    let since = since_ms.to_be_bytes();
    match what {
        Unreferenced::Segment(id) => key(Table::Zero, &[&since, &[0], id.as_bytes()]),
        Unreferenced::Chunk(domain, id) => {
            key(Table::Zero, &[&since, &[1], &domain.0.to_be_bytes(), id.as_bytes()])
        }
    }
}

/// The end of what has been unreferenced since before `ms`.
pub fn zero_before(ms: u64) -> Vec<u8> {
    key(Table::Zero, &[&ms.to_be_bytes()])
}

pub fn parse_zero(key: &[u8]) -> Option<Unreferenced> {
    match key.get(11..)? {
        [0, id @ ..] => SegmentId::from_slice(id).map(Unreferenced::Segment),
        [1, rest @ ..] if rest.len() == 40 => {
            let domain = DomainId(u64::from_be_bytes(rest[..8].try_into().ok()?));
            ChunkId::from_slice(&rest[8..]).map(|id| Unreferenced::Chunk(domain, id))
        }
        _ => None,
    }
}

pub fn release(since_ms: u64, number: u64, segment: SegmentId) -> Vec<u8> {
    key(Table::Release, &[&since_ms.to_be_bytes(), &number.to_be_bytes(), segment.as_bytes()])
}

/// The end of the releases made before `ms`.
pub fn release_before(ms: u64) -> Vec<u8> {
    key(Table::Release, &[&ms.to_be_bytes()])
}

pub fn parse_release(key: &[u8]) -> Option<SegmentId> {
    SegmentId::from_slice(key.get(3 + 16..)?)
}

pub fn degraded(spare: u8, pack: PackId) -> Vec<u8> {
    key(Table::Degraded, &[&[spare], pack.as_bytes()])
}

pub fn reclaim(level: u8, pack: PackId) -> Vec<u8> {
    key(Table::Reclaim, &[&[level], pack.as_bytes()])
}

/// The pack of a key of [`degraded`] or [`reclaim`].
pub fn parse_ranked_pack(key: &[u8]) -> Option<PackId> {
    PackId::from_slice(key.get(4..)?)
}

pub fn tombstone(pack: PackId) -> Vec<u8> {
    key(Table::Tombstone, &[pack.as_bytes()])
}

pub fn tombstone_time(since_ms: u64, pack: PackId) -> Vec<u8> {
    key(Table::TombstoneTime, &[&since_ms.to_be_bytes(), pack.as_bytes()])
}

/// The end of the tombstones since before `ms`.
pub fn tombstones_before(ms: u64) -> Vec<u8> {
    key(Table::TombstoneTime, &[&ms.to_be_bytes()])
}

pub fn old_journal(bucket: BucketId) -> Vec<u8> {
    key(Table::OldJournal, &[&bucket.0.to_be_bytes()])
}

pub fn journal_of(bucket: BucketId) -> Vec<u8> {
    key(Table::Journal, &[&bucket.0.to_be_bytes()])
}

/// The last `N` bytes of a key as an id's bytes.
pub fn tail<const N: usize>(key: &[u8]) -> Option<[u8; N]> {
    key.get(key.len().checked_sub(N)?..)?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn uploads_sort_by_object_key(a: Vec<u8>, b: Vec<u8>, x: [u8; 16], y: [u8; 16]) {
            let (low, high) = (upload(BucketId(1), &a, UploadId(x)), upload(BucketId(1), &b, UploadId(y)));
            prop_assert_eq!(low.cmp(&high), a.cmp(&b).then(x.cmp(&y)));
            prop_assert_eq!(parse_upload(&low), Some((a, UploadId(x))));
        }
    }

    #[test]
    fn queue_keys_can_be_read_back() {
        let (segment, chunk) = (SegmentId([3; 16]), ChunkId([9; 32]));
        let what = Unreferenced::Chunk(DomainId(7), chunk);
        assert_eq!(parse_zero(&zero(5, what)), Some(what));
        assert_eq!(
            parse_zero(&zero(5, Unreferenced::Segment(segment))),
            Some(Unreferenced::Segment(segment))
        );
        assert_eq!(parse_release(&release(5, 6, segment)), Some(segment));
        assert_eq!(parse_ranked_pack(&reclaim(1, PackId([4; 16]))), Some(PackId([4; 16])));
        assert_eq!(parse_zero(b"t"), None);
    }
}
