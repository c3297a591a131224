//! What kinds of commands there are: since when they are known, and what they need.

use super::{
    Command, Condition, ConfigChange, Demand, FileLogChange, Guarded, MoveStep, NewObject, NewPack,
    TreeChange,
};
use crate::{
    cluster_version,
    records::{ChecksumAlgorithm, ENCRYPTION, IMPORT, QUOTA},
};

impl Command {
    /// The first cluster version that knows the command, and what it holds.
    pub fn since_version(&self) -> u32 {
        self.kind_since()
            .max(self.checksum().map_or(cluster_version::INITIAL, ChecksumAlgorithm::since_version))
    }

    /// Whether it has the metadata grow for somebody who could do without: where room is short, what removes things and what
    /// keeps them safe goes on alone.
    pub fn adds_data(&self) -> bool {
        if let Self::Partition(change) = self {
            return change.makes_bucket();
        }
        if let Self::ChangeTree { changes, .. } | Self::ChangeTreeAs { changes, .. } = self {
            let adds = |of: &Guarded| {
                matches!(
                    of.change,
                    TreeChange::Put { .. }
                        | TreeChange::MakeDirectory { .. }
                        | TreeChange::Transfer { step: MoveStep::Copy(_), .. }
                )
            };
            return changes.iter().any(adds);
        }
        if let Self::RenameObject(rename) = self {
            return rename.new_version.is_some();
        }
        if let Self::Attached(change) = self {
            return change.writes();
        }
        matches!(
            self,
            Self::CreateBucket { .. }
                | Self::MakeBucket { .. }
                | Self::BackfillNodes(_)
                | Self::PutObject { .. }
                | Self::PutVersion { .. }
                | Self::CreateUpload { .. }
                | Self::StartUpload { .. }
                | Self::PutPart { .. }
                | Self::FileLog(FileLogChange::Append(_))
                | Self::CommitUpload(_)
        )
    }

    /// Whether it creates, changes or deletes objects or buckets.
    pub fn changes_objects(&self) -> bool {
        if let Self::Partition(change) = self {
            return change.makes_bucket();
        }
        matches!(
            self,
            Self::MakeBucket { .. }
                | Self::RemoveBucket { .. }
                | Self::PutObject { .. }
                | Self::PutVersion { .. }
                | Self::DeleteObject { .. }
                | Self::DeleteObjectAs { .. }
                | Self::DeleteVersion { .. }
                | Self::ChangeVersion { .. }
                | Self::ImportMarker { .. }
                | Self::Protection { .. }
                | Self::CreateUpload { .. }
                | Self::StartUpload { .. }
                | Self::PutPart { .. }
                | Self::CompleteUpload { .. }
                | Self::CommitUpload(_)
                | Self::ChangeTree { .. }
                | Self::ChangeTreeAs { .. }
                | Self::RenameObject(_)
        )
    }

    /// Whether it is what comes before data is added.
    pub fn prepares_data(&self) -> bool {
        // What compaction packs anew takes the place of more.
        let is_new = |pack: &NewPack| pack.chunks.iter().any(|chunk| chunk.moved_from.is_none());
        matches!(self, Self::RegisterPack(pack) if is_new(pack))
            || matches!(self, Self::RegisterSegment { .. } | Self::NameChunks { .. })
    }

    /// The algorithm of the checksum that the command brings.
    fn checksum(&self) -> Option<ChecksumAlgorithm> {
        if let Self::CreateUpload { checksum, .. } | Self::StartUpload { checksum, .. } = self {
            return checksum.map(|(algorithm, _)| algorithm);
        }
        let (Self::PutObject { object: NewObject { checksum, .. }, .. }
        | Self::PutVersion { object: NewObject { checksum, .. }, .. }
        | Self::PutPart { checksum, .. }
        | Self::CompleteUpload { checksum, .. }) = self
        else {
            return None;
        };
        checksum.as_ref().map(|checksum| checksum.algorithm)
    }

    fn kind_since(&self) -> u32 {
        match self {
            Self::FoundCluster { .. }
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
            | Self::PlacePack { .. }
            | Self::ReportMissing { .. }
            | Self::SettlePg { .. } => cluster_version::MULTI_HOST,
            Self::SetKeyring { .. }
            | Self::NoteArchive { .. }
            | Self::TakeOver { .. }
            | Self::RestoreShards { .. }
            | Self::SetSettings { .. }
            | Self::MakeAdminToken { .. }
            | Self::DropAdminToken { .. }
            | Self::LetHostIn { .. }
            | Self::ChangeRoles { .. } => cluster_version::RECOVERY_AND_ADMIN,
            Self::RenameObject(_)
            | Self::PutObject { condition: Condition::Unchanged(_), .. }
            | Self::PutVersion { condition: Condition::Unchanged(_), .. } => {
                cluster_version::APPEND_AND_RENAME
            }
            Self::ChangeDuty { .. } => cluster_version::CONDITIONAL_DEVICE_STATE,
            Self::PutVersion { extra, .. } | Self::StartUpload { extra, .. }
                if extra.documents.contains_key(IMPORT) =>
            {
                cluster_version::IMPORTS
            }
            Self::ConfigureBucket { change: ConfigChange::Owner(_), .. } => cluster_version::ORGANIZATIONS,
            Self::ImportMarker { .. } => cluster_version::IMPORTS,
            // Whoever does not know of encryption would hand out sealed bytes, or put plain ones beside them.
            Self::PutVersion { extra, .. } | Self::StartUpload { extra, .. }
                if extra.documents.contains_key(ENCRYPTION) =>
            {
                cluster_version::ENCRYPTION
            }
            Self::ConfigureBucket { change: ConfigChange::Document(name, Some(_)), .. }
                if name == ENCRYPTION =>
            {
                cluster_version::ENCRYPTION
            }
            Self::DeleteVersion { demand: Demand::Current, .. } => cluster_version::LIFECYCLE_EXPIRATION,
            Self::DeleteVersion { demand: Demand::Deleted(..), .. } => {
                cluster_version::DELETE_MARKER_PRECONDITION
            }
            Self::NoteCursor { .. } => cluster_version::JOURNAL_CURSORS,
            Self::FoundClassPool { .. } | Self::SetDeviceClass { .. } | Self::MoveContent { .. } => {
                cluster_version::STORAGE_CLASSES
            }
            Self::Audited(audited) => {
                let inner = audited.command().ok().flatten();
                inner.map_or(0, |command| command.since_version()).max(cluster_version::AUDIT_LOG)
            }
            Self::CommitUpload(commit) => {
                let inner = commit.command().map_or(0, |command| command.since_version());
                inner.max(cluster_version::ATOMIC_UPLOAD_COMMITS)
            }
            Self::SetAuditRetention { .. } => cluster_version::AUDIT_LOG,
            Self::UpdateHost { .. } | Self::ReplaceFoundingKey { .. } => cluster_version::HOST_UPDATES,
            Self::RestoreDevice { .. } => cluster_version::RESUMED_DRAINS,
            Self::ChangePool { change: super::PoolChange::SetDevices { .. }, .. } => {
                cluster_version::POOL_DEVICES
            }
            Self::ChangePool { .. } => cluster_version::POOL_CHANGES,
            Self::SwapExpiring { .. } => cluster_version::EXPIRING_RECORDS,
            Self::MakeUploadLink { .. } => cluster_version::UPLOAD_LINKS,
            Self::ChangeShares { change: super::ShareChange::AdoptLink { .. }, .. } => cluster_version::TEAMS,
            Self::ChangeShares {
                change: super::ShareChange::Restrict { .. } | super::ShareChange::RestrictHistory { .. },
                ..
            } => cluster_version::RESTRICTED_FOLDERS,
            Self::ChangeShares { .. } => cluster_version::SHARE_ISSUERS,
            Self::FileLog(_) => cluster_version::FILE_LOG,
            Self::Attached(_) => cluster_version::ATTACHED_RECORDS,
            Self::EditLink(_) => cluster_version::LINK_SETTINGS,
            Self::Backup(change) => change.since_version(),
            Self::Directory(change) if matches!(**change, super::DirectoryChange::ReserveIn { .. }) => {
                cluster_version::PROTECTION_PERIOD
            }
            Self::Directory(_) | Self::Partition(_) => cluster_version::PARTITIONS,
            Self::ConfirmTime { .. } | Self::SettleTime => cluster_version::TRUSTED_TIME,
            Self::BeginKeyRotation | Self::ReplaceAuthority(_) => cluster_version::KEY_ROTATION,
            Self::Protection { .. } => cluster_version::PROTECTION_PERIOD,
            Self::BeginBranch { .. } | Self::RaiseEpoch { .. } => cluster_version::HISTORY,
            Self::CancelReplacement { .. } => cluster_version::CANCELLED_REPLACEMENTS,
            Self::ConfirmRecoveryKey { .. } => cluster_version::CHECKED_RECOVERY_KEY,
            Self::BackfillNodes(_) => cluster_version::NODE_INDEX,
            Self::SetCaps { .. } => cluster_version::BUCKET_QUOTAS,
            Self::ConfigureBucket { change: ConfigChange::Document(name, Some(_)), .. } if name == QUOTA => {
                cluster_version::BUCKET_QUOTAS
            }
            Self::ShareFile { .. } => cluster_version::FILE_SHARES,
            Self::SetMaintenance { .. } => cluster_version::MAINTENANCE_MODE,
            Self::KeepSegments { .. } => cluster_version::STAGED_SEGMENTS,
            Self::ChangeTree { changes, .. } | Self::ChangeTreeAs { changes, .. }
                if changes.iter().any(|of| matches!(of.change, TreeChange::Transfer { .. })) =>
            {
                cluster_version::SPACE_MOVES
            }
            Self::ChangeTreeAs { .. } | Self::DeleteObjectAs { .. } => cluster_version::RESTORABLE_DELETES,
            Self::ChangeTree { changes, .. } if changes.iter().any(|of| of.change.uses_trash_records()) => {
                cluster_version::RESTORABLE_DELETES
            }
            Self::ConfigureBucket { change: ConfigChange::Document(name, Some(_)), .. }
                if name == crate::trash::PURGE_RESERVED =>
            {
                cluster_version::RESTORABLE_DELETES
            }
            Self::ChangeTree { changes, .. }
                if changes.iter().any(|of| matches!(of.change, TreeChange::TouchDirectory { .. })) =>
            {
                cluster_version::DIRECTORY_MTIMES
            }
            Self::ChangeTree { changes, .. }
                if changes.iter().any(|of| matches!(of.change, TreeChange::Redescribe { .. })) =>
            {
                cluster_version::CONDITIONAL_FILE_ATTRIBUTES
            }
            Self::ChangeTree { .. }
            | Self::SetQuota { .. }
            | Self::Share { .. }
            | Self::MakeLink { .. }
            | Self::RemoveLink { .. }
            | Self::CountDownload { .. } => cluster_version::FILE_SYNC,
            Self::NameChunks { .. } => cluster_version::PLAINTEXT_CHUNK_IDS,
            Self::MakeBucket { .. }
            | Self::ConfigureBucket { .. }
            | Self::PutVersion { .. }
            | Self::DeleteVersion { .. }
            | Self::ChangeVersion { .. }
            | Self::RemoveBucket { .. }
            | Self::StartUpload { .. }
            | Self::ChangeIdentities { .. } => cluster_version::VERSIONING_AND_IAM,
            Self::CreateBucket { .. }
            | Self::DeleteBucket { .. }
            | Self::RegisterPack(_)
            | Self::RegisterSegment { .. }
            | Self::PutObject { .. }
            | Self::DeleteObject { .. }
            | Self::CreateUpload { .. }
            | Self::PutPart { .. }
            | Self::CompleteUpload { .. }
            | Self::AbortUpload { .. }
            | Self::HoldLease { .. }
            | Self::DropLease { .. }
            | Self::Collect { .. }
            | Self::DeletePacks { .. }
            | Self::TombstonePacks { .. }
            | Self::ReportShards { .. }
            | Self::RepairShards { .. }
            | Self::PutDevice { .. }
            | Self::ReplaceDevice { .. }
            | Self::CreatePool { .. }
            | Self::StopCollection { .. }
            | Self::ResumeCollection
            | Self::RaiseClusterVersion { .. } => cluster_version::INITIAL,
        }
    }
}
