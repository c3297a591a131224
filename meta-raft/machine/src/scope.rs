//! Which partition applies each command and answers each query. A new one does not compile until it is listed here.

use crate::{
    ask,
    attached::{AttachedChange, Holder},
    command::Command,
    records::ARCHIVE_DOMAIN,
};
use holdfast_core::ids::{BucketId, DomainId, PartitionId};

/// Where a command or a query belongs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// In this partition, which is the root or follows from an id.
    In(PartitionId),
    /// It names no partition, so the caller chooses one. Examples are segments, leases and the topology.
    Chosen,
    /// The router finds the partition by a bucket's name, or merges the answers of several.
    Routed,
}

impl Scope {
    pub const ROOT: Self = Self::In(PartitionId::ROOT);

    /// The partition that the scope names, or else `chosen`.
    pub fn partition_or(self, chosen: PartitionId) -> PartitionId {
        if let Self::In(id) = self { id } else { chosen }
    }

    fn of_domain(domain: DomainId) -> Self {
        if domain == ARCHIVE_DOMAIN { Self::Chosen } else { Self::In(domain.partition()) }
    }

    fn of_filter(bucket: Option<BucketId>) -> Self {
        bucket.map_or(Self::Routed, |bucket| Self::In(bucket.partition()))
    }
}

/// A command or a query.
pub trait Scoped {
    fn scope(&self) -> Scope;
}

impl Holder {
    pub fn partition(&self) -> PartitionId {
        self.bucket().map_or(PartitionId::ROOT, BucketId::partition)
    }
}

macro_rules! scopes {
    ($($($name:ident),+ => |$query:ident| $scope:expr;)*) => {
        $($(impl Scoped for ask::$name {
            fn scope(&self) -> Scope {
                let $query = self;
                $scope
            }
        })+)*
    };
}

scopes! {
    AuthorityNow, TokenOf, HostOf, AccessKeys, IsToken, KeyringNow, SettingsNow, AdminTokens, AdminTokenOf,
    IdentitiesNow, MaintenanceNow, ExpiringValue, IdentitiesAfter, IdentityChanges, FileLogStateNow,
    FileLogEntries, HasKeyring, AuditStateNow, PartitionsNow, RouteOf, PresenceOf, UnsettledOwners,
    AuditImported, AuditEntries, IsRotatingKeys, RecoveryKeyNow
        => |_query| Scope::ROOT;
    CurrentVersion, InlineBytes, UploadOf, UploadsAfter, Listing, VersionListing, UsageOf, OwnedUploadsAfter,
    UploadWith, JournalFrom, CursorOf, VersionsOf, DocumentsOf, NamesAfter, NamesChanged, SharesFor, LinkOf,
    LinksOf, UploadsShown, JournalLines, NamesIn, OwnersOf, RenamesSince, DirectoryTimes, NamesMatching,
    RecentEvents, UploadLinkOf, UploadLinksOf, FileShareOf, IssuedSharesFor, IssuedFileShareOf, StoredIn,
    TrashBelow, DetailedEvents, FolderStatsOf, MatchingVersions, DatedSharesFor, ProtectionOf,
    HeldVersions, HeldEtags, RewindStart, RewindPage, ChangeChart, UnusualChanges, ArrivalOf, EarlierVersions,
    RestrictionsOf, SnapshotOf, KeptVersion, VisibleStatsOf, EmptyFolder, RenameReceipt
        => |query| Scope::In(query.bucket.partition());
    HeaderNow, SegmentOf, DegradedPacks, ReclaimablePacks, TopologyBefore3, PartsOf, ArchiveNow, BacklogNow,
    TopologyBefore6, UploadOwner, TopologyBefore21, PlainChunksOf, TopologyNow, RewriteLeft, PackDamageNow,
    TopologyUnless, BucketsChanged, QueuedPacks, NodesIndexed, BackupNow, BackupStateNow, BackupPackAccess,
    BackupQueue, BackupPackStates, BackupDeletions, BackupReportNow, Lookups, OwnerStateOf, MirrorNow,
    AuditAfter, TimeNow, BackupHistoryNow, BackupRestores, ProtectedBuckets, ForwardsOf, CompareMarks,
    HandOverNow
        => |_query| Scope::Chosen;
    BucketNamed, AllBuckets, LookAt, ConfiguredBuckets, AccountOf, JournalHeads, BucketsAfter, UsedByOwners,
    DamagedObjects, BucketUsageAfter, LookToRead, LinksAfter, GrantingBuckets, BucketOwners,
    CapsOf, AttachedValues, AttachedCounts, NodeStates
        => |_query| Scope::Routed;
    SharesOf, FileSharesOf, IssuedSharesOf, IssuedFileSharesOf => |query| Scope::of_filter(query.bucket);
    ShareListing => |query| Scope::of_filter(query.filter.bucket);
    ChunksOf, Locate, Deduplicates => |query| Scope::of_domain(query.domain);
    PackOf, TombstoneOf, BucketById => |query| Scope::In(query.id.partition());
    AsReader => |reader| Scope::In(reader.query.bucket().partition());
    KeyOfNode => |query| Scope::In(query.node.partition());
    AttachedRecords => |query| Scope::In(query.holder.partition());
    Packs => |query| query.pg.map_or(Scope::Chosen, |pg| Scope::In(pg.partition()));
}

impl Scoped for Command {
    fn scope(&self) -> Scope {
        match self {
            Self::PutObject { bucket, .. }
            | Self::DeleteObject { bucket, .. }
            | Self::CreateUpload { bucket, .. }
            | Self::PutPart { bucket, .. }
            | Self::CompleteUpload { bucket, .. }
            | Self::AbortUpload { bucket, .. }
            | Self::ConfigureBucket { bucket, .. }
            | Self::PutVersion { bucket, .. }
            | Self::DeleteVersion { bucket, .. }
            | Self::ChangeVersion { bucket, .. }
            | Self::RemoveBucket { bucket, .. }
            | Self::StartUpload { bucket, .. }
            | Self::NoteCursor { bucket, .. }
            | Self::MoveContent { bucket, .. }
            | Self::ChangeTree { bucket, .. }
            | Self::Share { bucket, .. }
            | Self::MakeLink { bucket, .. }
            | Self::RemoveLink { bucket, .. }
            | Self::CountDownload { bucket, .. }
            | Self::MakeUploadLink { bucket, .. }
            | Self::ShareFile { bucket, .. }
            | Self::ImportMarker { bucket, .. }
            | Self::ChangeShares { bucket, .. }
            | Self::ChangeTreeAs { bucket, .. }
            | Self::Protection { bucket, .. }
            | Self::DeleteObjectAs { bucket, .. } => Scope::In(bucket.partition()),
            Self::CommitUpload(commit) => Scope::In(commit.bucket.partition()),
            Self::RenameObject(rename) => Scope::In(rename.bucket.partition()),
            Self::EditLink(edit) => Scope::In(edit.bucket.partition()),
            Self::Attached(change) => match &**change {
                AttachedChange::Edit { holder, .. } => Scope::In(holder.partition()),
                AttachedChange::RemoveUser(_) => Scope::ROOT,
            },
            Self::Audited(audited) => {
                audited.command().ok().flatten().map_or(Scope::ROOT, |command| command.scope())
            }
            Self::RegisterPack(pack) => Scope::In(pack.id.partition()),
            Self::RegisterSegment { domain, .. } => Scope::of_domain(*domain),
            Self::RepairShards { pack, .. }
            | Self::PlacePack { pack, .. }
            | Self::RestoreShards { pack, .. } => Scope::In(pack.partition()),
            Self::ReassignPg { pg, .. } | Self::SettlePg { pg, .. } => Scope::In(pg.partition()),
            Self::CreateBucket { .. } | Self::DeleteBucket { .. } | Self::MakeBucket { .. } => Scope::Routed,
            Self::PutDevice { .. }
            | Self::ReplaceDevice { .. }
            | Self::FoundCluster { .. }
            | Self::MakeToken { .. }
            | Self::AdmitHost { .. }
            | Self::MoveHost { .. }
            | Self::RevokeHost { .. }
            | Self::AddDevice { .. }
            | Self::SetDuty { .. }
            | Self::Reweigh { .. }
            | Self::AllowReplacement { .. }
            | Self::SetKeyring { .. }
            | Self::BeginKeyRotation
            | Self::RaiseEpoch { .. }
            | Self::CancelReplacement { .. }
            | Self::ConfirmRecoveryKey { .. }
            | Self::ReplaceAuthority(_)
            | Self::ChangeDuty { .. }
            | Self::SetSettings { .. }
            | Self::MakeAdminToken { .. }
            | Self::DropAdminToken { .. }
            | Self::LetHostIn { .. }
            | Self::ChangeRoles { .. }
            | Self::ChangeIdentities { .. }
            | Self::SetDeviceClass { .. }
            | Self::SetQuota { .. }
            | Self::SetAuditRetention { .. }
            | Self::UpdateHost { .. }
            | Self::ReplaceFoundingKey { .. }
            | Self::RestoreDevice { .. }
            | Self::SetMaintenance { .. }
            | Self::SwapExpiring { .. }
            | Self::FileLog(_)
            | Self::SetCaps { .. }
            | Self::Directory(_) => Scope::ROOT,
            Self::HoldLease { .. }
            | Self::DropLease { .. }
            | Self::Collect { .. }
            | Self::DeletePacks { .. }
            | Self::TombstonePacks { .. }
            | Self::ReportShards { .. }
            | Self::CreatePool { .. }
            | Self::StopCollection { .. }
            | Self::ResumeCollection
            | Self::RaiseClusterVersion { .. }
            | Self::FoundPool { .. }
            | Self::ReportMissing { .. }
            | Self::NoteArchive { .. }
            | Self::TakeOver { .. }
            | Self::FoundClassPool { .. }
            | Self::NameChunks { .. }
            | Self::KeepSegments { .. }
            | Self::ChangePool { .. }
            | Self::BackfillNodes(_)
            | Self::ConfirmTime { .. }
            | Self::SettleTime
            | Self::BeginBranch { .. }
            | Self::Backup(_)
            | Self::Partition(_) => Scope::Chosen,
        }
    }
}
