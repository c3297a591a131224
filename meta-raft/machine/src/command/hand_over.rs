//! The commands that a site still applies during a [hand-over](crate::records::HandOver).

use super::{BackupChange, Command, DirectoryChange, FileLogChange, PoolChange};
use crate::{
    attached::{AttachedChange, Holder},
    records::{ARCHIVE_DOMAIN, StandbyReport},
};
use holdfast_core::ids::BucketId;

/// Every start of a gateway changes this identity record. A device that has seen a lost start compares all its files.
const SYNC_RECORD: &str = "sync/door";

impl Command {
    /// Whether nobody would miss its effect at another site. `archive` is the bucket of the metadata archive.
    pub(crate) fn is_local_to_site(&self, archive: Option<BucketId>) -> bool {
        match self {
            Self::RegisterPack(pack) => pack.domain == ARCHIVE_DOMAIN,
            Self::RegisterSegment { domain, .. } => *domain == ARCHIVE_DOMAIN,
            Self::PutObject { bucket, .. } | Self::DeleteObject { bucket, .. } => Some(*bucket) == archive,
            Self::ChangeIdentities { changes, .. } => changes.iter().all(|(name, _)| name == SYNC_RECORD),
            // Reads need the limits on wrong passwords.
            Self::SwapExpiring { key, .. } => {
                ["history/", "login/", StandbyReport::KEY].iter().any(|start| key.starts_with(start))
            }
            // Reads are still logged. The command inside an entry of the audit log is checked when it is applied.
            Self::FileLog(change) => matches!(change, FileLogChange::Append(_)),
            Self::Audited(_) => true,
            Self::Attached(change) => matches!(**change, AttachedChange::Edit { holder: Holder::Cluster, .. }),
            Self::Backup(change) => change.is_local_to_site(),
            Self::Directory(change) => !matches!(
                **change,
                DirectoryChange::Add { .. } | DirectoryChange::Close { .. } | DirectoryChange::Reserve { .. } | DirectoryChange::ReserveIn { .. }
            ),
            Self::Partition(change) => !change.makes_bucket(),
            Self::ChangePool { change, .. } => !matches!(change, PoolChange::Set { .. } | PoolChange::SetDevices { .. }),
            // Upkeep
            Self::HoldLease { .. }
            | Self::DropLease { .. }
            | Self::KeepSegments { .. }
            | Self::Collect { .. }
            | Self::DeletePacks { .. }
            | Self::TombstonePacks { .. }
            | Self::ReportShards { .. }
            | Self::RepairShards { .. }
            | Self::StopCollection { .. }
            | Self::RaiseClusterVersion { .. }
            | Self::PlacePack { .. }
            | Self::ReportMissing { .. }
            | Self::SettlePg { .. }
            | Self::NoteArchive { .. }
            | Self::RestoreShards { .. }
            | Self::NoteCursor { .. }
            | Self::BackfillNodes(_)
            | Self::ConfirmTime { .. }
            | Self::SettleTime
            | Self::BeginBranch { .. }
            | Self::RaiseEpoch { .. }
            | Self::TakeOver { .. }
            // This site's hardware
            | Self::PutDevice { .. }
            | Self::ReplaceDevice { .. }
            | Self::CreatePool { .. }
            | Self::FoundCluster { .. }
            | Self::MakeToken { .. }
            | Self::AdmitHost { .. }
            | Self::MoveHost { .. }
            | Self::RevokeHost { .. }
            | Self::AddDevice { .. }
            | Self::SetDuty { .. }
            | Self::Reweigh { .. }
            | Self::AllowReplacement { .. }
            | Self::FoundPool { .. }
            | Self::ReassignPg { .. }
            | Self::ChangeDuty { .. }
            | Self::LetHostIn { .. }
            | Self::ChangeRoles { .. }
            | Self::SetDeviceClass { .. }
            | Self::UpdateHost { .. }
            | Self::RestoreDevice { .. }
            | Self::SetMaintenance { .. }
            | Self::CancelReplacement { .. } => true,
            Self::CreateBucket { .. }
            | Self::DeleteBucket { .. }
            | Self::CreateUpload { .. }
            | Self::PutPart { .. }
            | Self::CompleteUpload { .. }
            | Self::AbortUpload { .. }
            | Self::SetKeyring { .. }
            | Self::ResumeCollection
            | Self::SetSettings { .. }
            | Self::FoundClassPool { .. }
            | Self::MakeAdminToken { .. }
            | Self::DropAdminToken { .. }
            | Self::MakeBucket { .. }
            | Self::ConfigureBucket { .. }
            | Self::PutVersion { .. }
            | Self::DeleteVersion { .. }
            | Self::ChangeVersion { .. }
            | Self::RemoveBucket { .. }
            | Self::StartUpload { .. }
            | Self::MoveContent { .. }
            | Self::ChangeTree { .. }
            | Self::SetQuota { .. }
            | Self::Share { .. }
            | Self::MakeLink { .. }
            | Self::RemoveLink { .. }
            | Self::CountDownload { .. }
            | Self::NameChunks { .. }
            | Self::SetAuditRetention { .. }
            | Self::ReplaceFoundingKey { .. }
            | Self::MakeUploadLink { .. }
            | Self::ShareFile { .. }
            | Self::ImportMarker { .. }
            | Self::ChangeShares { .. }
            | Self::SetCaps { .. }
            | Self::CommitUpload(_)
            | Self::ChangeTreeAs { .. }
            | Self::DeleteObjectAs { .. }
            | Self::RenameObject(_)
            | Self::EditLink(_)
            | Self::BeginKeyRotation
            | Self::ReplaceAuthority(_)
            | Self::Protection { .. }
            | Self::ConfirmRecoveryKey { .. } => false,
        }
    }
}

impl BackupChange {
    fn is_local_to_site(&self) -> bool {
        match self {
            Self::Disable
            | Self::RequestVerification { .. }
            | Self::RequestCheckpoint
            | Self::Shipped { .. }
            | Self::Problem(_)
            | Self::Step { .. }
            | Self::Diverged
            | Self::HandOver { .. }
            | Self::CancelHandOver { .. }
            | Self::EndHandOver { .. } => true,
            Self::Enable { .. }
            | Self::SetLimits(_)
            | Self::ResumeJobs
            | Self::Restored { .. }
            | Self::History(_)
            | Self::SetRestore { .. }
            | Self::RetireKey => false,
        }
    }
}
