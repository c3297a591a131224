//! The commands and queries that each role of a host may send.

use crate::service::{ADDRESS_MAX, NAME_MAX};
use holdfast_core::roles::Role;
use holdfast_meta_raft_machine::{
    ask::Ask,
    command::{
        BackupChange, Command, Demand, DirectoryChange, FileLogChange, PartitionChange, ProtectionChange,
    },
};
use holdfast_net::Caller;

/// Who may give a command.
pub(crate) fn permitted(command: &Command, caller: Caller) -> bool {
    let (operator, meta) = (caller.has(Role::Operator), caller.has(Role::Meta));
    let (storage, gateway) = (caller.has(Role::Storage), caller.has(Role::Gateway));
    match command {
        // An erasure removes the copies of a content.
        Command::DeleteVersion { demand: Demand::Noncurrent(_), .. } if operator || meta => true,
        Command::CreateBucket { .. }
        | Command::DeleteBucket { .. }
        | Command::DeleteObject { .. }
        | Command::CreateUpload { .. }
        | Command::PutPart { .. }
        | Command::CompleteUpload { .. }
        | Command::AbortUpload { .. }
        | Command::DeleteVersion { .. }
        | Command::ChangeTreeAs { .. }
        | Command::DeleteObjectAs { .. }
        | Command::RenameObject(_)
        | Command::KeepSegments { .. }
        | Command::Share { .. }
        | Command::ShareFile { .. }
        | Command::MakeLink { .. }
        | Command::MakeUploadLink { .. }
        | Command::CountDownload { .. }
        | Command::EditLink(_)
        | Command::SwapExpiring { .. }
        | Command::StartUpload { .. } => gateway,
        Command::ChangeIdentities { .. }
        | Command::Attached(_)
        | Command::ChangeShares { .. }
        | Command::RemoveLink { .. }
        | Command::SetQuota { .. }
        | Command::SetCaps { .. }
        | Command::MakeBucket { .. }
        | Command::RemoveBucket { .. }
        | Command::ConfigureBucket { .. } => gateway || operator || meta,
        // Members restore files from the backup.
        Command::PutObject { .. }
        | Command::PutVersion { .. }
        | Command::ChangeTree { .. }
        | Command::ImportMarker { .. } => gateway || meta,
        Command::CommitUpload(commit) => {
            gateway && commit.command().is_ok_and(|command| permitted(&command, caller))
        }
        Command::Audited(audited) => {
            let inner = |command: Option<Command>| command.is_none_or(|command| permitted(&command, caller));
            (gateway || operator || meta) && audited.command().is_ok_and(inner)
        }
        Command::FileLog(FileLogChange::Append(_)) => gateway,
        Command::SetAuditRetention { .. } | Command::FileLog(FileLogChange::Configure { .. }) => {
            operator || meta
        }
        // Members carry out lifecycle rules, which move objects between pools.
        Command::MoveContent { .. } => meta,
        Command::NoteCursor { .. }
        | Command::ChangeVersion { .. }
        | Command::RegisterSegment { .. }
        | Command::NameChunks { .. }
        | Command::HoldLease { .. }
        | Command::DropLease { .. } => gateway || meta,
        Command::RegisterPack(_) => gateway || storage || meta,
        Command::ReportShards { .. } | Command::ReportMissing { .. } => gateway || storage || meta,
        Command::DeletePacks { .. }
        | Command::TombstonePacks { .. }
        | Command::RepairShards { .. }
        | Command::ReplaceDevice { .. }
        | Command::PlacePack { .. }
        | Command::RestoreShards { .. }
        | Command::SettlePg { .. } => storage,
        Command::Backup(change) => match **change {
            BackupChange::Shipped { .. } => storage,
            BackupChange::Problem(_) => storage || gateway || meta,
            BackupChange::Enable { .. }
            | BackupChange::Disable
            | BackupChange::SetLimits(_)
            | BackupChange::RequestVerification { .. }
            | BackupChange::RequestCheckpoint
            | BackupChange::History(_)
            | BackupChange::SetRestore { .. }
            | BackupChange::HandOver { .. }
            | BackupChange::CancelHandOver { .. }
            | BackupChange::ResumeJobs => operator || meta,
            BackupChange::RetireKey => operator,
            BackupChange::Diverged => meta,
            BackupChange::Restored { .. } | BackupChange::Step { .. } | BackupChange::EndHandOver { .. } => {
                false
            }
        },
        Command::Directory(change) => match **change {
            DirectoryChange::Reserve { .. }
            | DirectoryChange::DropRoute { .. }
            | DirectoryChange::NoteOwner { .. }
            | DirectoryChange::NoteGuest { .. } => gateway || operator || meta,
            DirectoryChange::Add { .. }
            | DirectoryChange::Close { .. }
            | DirectoryChange::ReserveIn { .. } => operator || meta,
            DirectoryChange::Update { .. }
            | DirectoryChange::Settled { .. }
            | DirectoryChange::ImportAudit { .. } => meta,
            DirectoryChange::RestoreRoute { .. } => false,
        },
        Command::Partition(change) => match **change {
            PartitionChange::MakeBucket { .. }
            | PartitionChange::Bar { .. }
            | PartitionChange::Allow { .. } => gateway || operator || meta,
            PartitionChange::Found(_)
            | PartitionChange::Mirror { .. }
            | PartitionChange::ResetBar { .. }
            | PartitionChange::RenameBucket { .. } => false,
        },
        Command::Protection { change, .. } => match **change {
            ProtectionChange::Rewind { .. } | ProtectionChange::DeleteVersion { .. } => gateway,
            ProtectionChange::Erase(_) => operator || meta,
        },
        // Only of itself.
        Command::MoveHost { id, address, .. } => caller.host() == Some(*id) && address.len() <= ADDRESS_MAX,
        Command::UpdateHost { id, name, .. } => caller.host() == Some(*id) && name.len() <= NAME_MAX,
        Command::BeginKeyRotation | Command::ReplaceAuthority(_) => operator,
        Command::ReplaceFoundingKey { .. } => meta,
        Command::AddDevice { host, .. } => caller.host() == Some(*host),
        Command::MakeToken { .. }
        | Command::RevokeHost { .. }
        | Command::SetDuty { .. }
        | Command::ChangeDuty { .. }
        | Command::SetSettings { .. }
        | Command::MakeAdminToken { .. }
        | Command::DropAdminToken { .. }
        | Command::SetKeyring { .. }
        | Command::ChangeRoles { .. }
        | Command::SetMaintenance { .. }
        | Command::Reweigh { .. }
        | Command::AllowReplacement { .. }
        | Command::CancelReplacement { .. }
        | Command::ConfirmRecoveryKey { .. }
        | Command::FoundPool { .. }
        | Command::FoundClassPool { .. }
        | Command::ChangePool { .. }
        | Command::SetDeviceClass { .. }
        | Command::ConfirmTime { .. }
        | Command::StopCollection { .. }
        | Command::ResumeCollection => operator || meta,
        // Members do these themselves, and nobody from outside.
        Command::FoundCluster { .. }
        | Command::AdmitHost { .. }
        | Command::LetHostIn { .. }
        | Command::NoteArchive { .. }
        | Command::TakeOver { .. }
        | Command::ReassignPg { .. }
        | Command::RestoreDevice { .. }
        | Command::Collect { .. }
        | Command::SettleTime
        | Command::BeginBranch { .. }
        | Command::RaiseEpoch { .. }
        | Command::BackfillNodes(_)
        | Command::PutDevice { .. }
        | Command::CreatePool { .. }
        | Command::RaiseClusterVersion { .. } => false,
    }
}

/// Who may know an answer: secrets are for those who need them.
pub(crate) fn may_know(ask: &Ask, caller: Caller) -> bool {
    match ask {
        Ask::AuthorityNow(_) | Ask::TokenOf(_) | Ask::IsToken(_) | Ask::KeyringNow(_) => false,
        Ask::AdminTokenOf(_) => false,
        Ask::DamagedObjects(_) | Ask::BucketUsageAfter(_) | Ask::LinksAfter(_) => {
            caller.has(Role::Operator) || caller.has(Role::Meta)
        }
        Ask::BackupNow(_) | Ask::BackupStateNow(_) | Ask::BackupDeletions(_) | Ask::BackupRestores(_) => {
            caller.has(Role::Operator) || caller.has(Role::Meta)
        }
        Ask::AdminTokens(_) => caller.has(Role::Operator),
        Ask::AuditStateNow(_)
        | Ask::AuditAfter(_)
        | Ask::AuditImported(_)
        | Ask::UnsettledOwners(_)
        | Ask::MirrorNow(_)
        | Ask::AuditEntries(_)
        | Ask::FileLogEntries(_)
        | Ask::ShareListing(_) => caller.has(Role::Operator) || caller.has(Role::Meta),
        Ask::AccessKeys(_)
        | Ask::IdentitiesNow(_)
        | Ask::IdentitiesAfter(_)
        | Ask::IdentityChanges(_)
        | Ask::AttachedValues(_)
        | Ask::AttachedCounts(_)
        | Ask::AttachedRecords(_)
        | Ask::ProtectionOf(_)
        | Ask::ProtectedBuckets(_)
        | Ask::HeldVersions(_)
        | Ask::HeldEtags(_)
        | Ask::RestrictionsOf(_)
        | Ask::AsReader(_)
        | Ask::SnapshotOf(_)
        | Ask::KeptVersion(_)
        | Ask::VisibleStatsOf(_)
        | Ask::EmptyFolder(_)
        | Ask::RenameReceipt(_)
        | Ask::RewindStart(_)
        | Ask::RewindPage(_)
        | Ask::ChangeChart(_)
        | Ask::UnusualChanges(_)
        | Ask::ArrivalOf(_)
        | Ask::ForwardsOf(_)
        | Ask::EarlierVersions(_)
        | Ask::NodeStates(_) => {
            [Role::Gateway, Role::Operator, Role::Meta].iter().any(|role| caller.has(*role))
        }
        Ask::HeaderNow(_)
        | Ask::PartitionsNow(_)
        | Ask::RouteOf(_)
        | Ask::PresenceOf(_)
        | Ask::OwnerStateOf(_)
        | Ask::BackupPackAccess(_)
        | Ask::BackupReportNow(_)
        | Ask::BackupHistoryNow(_)
        | Ask::HasKeyring(_)
        | Ask::BackupQueue(_)
        | Ask::BackupPackStates(_)
        | Ask::BucketNamed(_)
        | Ask::AllBuckets(_)
        | Ask::CurrentVersion(_)
        | Ask::InlineBytes(_)
        | Ask::SegmentOf(_)
        | Ask::OwnersOf(_)
        | Ask::RenamesSince(_)
        | Ask::NodesIndexed(_)
        | Ask::FolderStatsOf(_)
        | Ask::KeyOfNode(_)
        | Ask::PlainChunksOf(_)
        | Ask::UsedByOwners(_)
        | Ask::ChunksOf(_)
        | Ask::Locate(_)
        | Ask::Deduplicates(_)
        | Ask::PackOf(_)
        | Ask::Packs(_)
        | Ask::DegradedPacks(_)
        | Ask::PackDamageNow(_)
        | Ask::MaintenanceNow(_)
        | Ask::ReclaimablePacks(_)
        | Ask::TopologyNow(_)
        | Ask::TopologyBefore3(_)
        | Ask::TopologyBefore6(_)
        | Ask::TopologyBefore21(_)
        | Ask::RewriteLeft(_)
        | Ask::DocumentsOf(_)
        | Ask::NamesAfter(_)
        | Ask::NamesIn(_)
        | Ask::NamesMatching(_)
        | Ask::RecentEvents(_)
        | Ask::DetailedEvents(_)
        | Ask::TrashBelow(_)
        | Ask::ExpiringValue(_)
        | Ask::DirectoryTimes(_)
        | Ask::NamesChanged(_)
        | Ask::AccountOf(_)
        | Ask::StoredIn(_)
        | Ask::CapsOf(_)
        | Ask::SharesFor(_)
        | Ask::SharesOf(_)
        | Ask::LinkOf(_)
        | Ask::LinksOf(_)
        | Ask::UploadLinkOf(_)
        | Ask::UploadLinksOf(_)
        | Ask::FileShareOf(_)
        | Ask::FileSharesOf(_)
        | Ask::UploadOf(_)
        | Ask::UploadsAfter(_)
        | Ask::PartsOf(_)
        | Ask::Listing(_)
        | Ask::ArchiveNow(_)
        | Ask::SettingsNow(_)
        | Ask::TombstoneOf(_)
        | Ask::BacklogNow(_)
        | Ask::HostOf(_)
        | Ask::LookAt(_)
        | Ask::LookToRead(_)
        | Ask::Lookups(_)
        | Ask::VersionListing(_)
        | Ask::UsageOf(_)
        | Ask::JournalHeads(_)
        | Ask::OwnedUploadsAfter(_)
        | Ask::UploadOwner(_)
        | Ask::UploadsShown(_)
        | Ask::BucketsAfter(_)
        | Ask::ConfiguredBuckets(_)
        | Ask::UploadWith(_)
        | Ask::JournalFrom(_)
        | Ask::JournalLines(_)
        | Ask::CursorOf(_)
        | Ask::TopologyUnless(_)
        | Ask::BucketsChanged(_)
        | Ask::QueuedPacks(_)
        | Ask::GrantingBuckets(_)
        | Ask::BucketById(_)
        | Ask::BucketOwners(_)
        | Ask::IssuedSharesFor(_)
        | Ask::DatedSharesFor(_)
        | Ask::IssuedSharesOf(_)
        | Ask::IssuedFileShareOf(_)
        | Ask::IssuedFileSharesOf(_)
        | Ask::FileLogStateNow(_)
        | Ask::MatchingVersions(_)
        | Ask::TimeNow(_)
        | Ask::IsRotatingKeys(_)
        | Ask::CompareMarks(_)
        | Ask::RecoveryKeyNow(_)
        | Ask::HandOverNow(_)
        | Ask::VersionsOf(_) => true,
    }
}
