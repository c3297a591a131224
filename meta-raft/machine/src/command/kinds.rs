//! What kinds of commands there are: since when they are known, and what they need.

use super::{Command, ConfigChange, Demand, Guarded, NewObject, NewPack, TreeChange};
use crate::records::{ChecksumAlgorithm, ENCRYPTION};

impl Command {
    /// The cluster version that knows what chunks are before they are sealed.
    pub const NAME_CHUNKS_SINCE: u32 = 15;

    /// The one that knows [`TreeChange::Redescribe`].
    pub const REDESCRIBE_SINCE: u32 = 17;

    /// The one that keeps segments for a commit that is still to come.
    pub const KEEP_SEGMENTS_SINCE: u32 = 17;

    /// The first cluster version whose journals say when [`Command::ChangeTree`] renamed something, and from what.
    pub const DATES_RENAMES_SINCE: u32 = 18;

    /// The one that knows [`TreeChange::TouchDirectory`].
    pub const DIRECTORY_TIMES_SINCE: u32 = 19;

    /// The first cluster version that knows the command, and what it holds.
    pub fn since_version(&self) -> u32 {
        self.kind_since().max(self.checksum().map_or(1, ChecksumAlgorithm::since_version))
    }

    /// Whether it has the metadata grow for somebody who could do without: where room is short, what removes things and what
    /// keeps them safe goes on alone.
    pub fn adds_data(&self) -> bool {
        if let Self::ChangeTree { changes, .. } = self {
            let adds =
                |of: &Guarded| matches!(of.change, TreeChange::Put { .. } | TreeChange::MakeDirectory { .. });
            return changes.iter().any(adds);
        }
        matches!(
            self,
            Self::CreateBucket { .. }
                | Self::MakeBucket { .. }
                | Self::PutObject { .. }
                | Self::PutVersion { .. }
                | Self::CreateUpload { .. }
                | Self::StartUpload { .. }
                | Self::PutPart { .. }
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
            | Self::SettlePg { .. } => 2,
            Self::SetKeyring { .. }
            | Self::NoteArchive { .. }
            | Self::TakeOver { .. }
            | Self::RestoreShards { .. }
            | Self::ChangeDuty { .. }
            | Self::SetSettings { .. }
            | Self::MakeAdminToken { .. }
            | Self::DropAdminToken { .. }
            | Self::LetHostIn { .. }
            | Self::ChangeRoles { .. } => 3,
            // Whoever does not know of encryption would hand out sealed bytes, or put plain ones beside them.
            Self::PutVersion { extra, .. } | Self::StartUpload { extra, .. }
                if extra.documents.contains_key(ENCRYPTION) =>
            {
                5
            }
            Self::ConfigureBucket { change: ConfigChange::Document(name, Some(_)), .. }
                if name == ENCRYPTION =>
            {
                5
            }
            Self::DeleteVersion { demand: Demand::Current, .. } => Demand::CURRENT_SINCE,
            Self::DeleteVersion { demand: Demand::Deleted(..), .. } => Demand::DELETED_SINCE,
            Self::NoteCursor { .. } => 5,
            Self::FoundClassPool { .. } | Self::SetDeviceClass { .. } | Self::MoveContent { .. } => 6,
            Self::KeepSegments { .. } => Self::KEEP_SEGMENTS_SINCE,
            Self::ChangeTree { changes, .. }
                if changes.iter().any(|of| matches!(of.change, TreeChange::TouchDirectory { .. })) =>
            {
                Self::DIRECTORY_TIMES_SINCE
            }
            Self::ChangeTree { changes, .. }
                if changes.iter().any(|of| matches!(of.change, TreeChange::Redescribe { .. })) =>
            {
                Self::REDESCRIBE_SINCE
            }
            Self::ChangeTree { .. }
            | Self::SetQuota { .. }
            | Self::Share { .. }
            | Self::MakeLink { .. }
            | Self::RemoveLink { .. }
            | Self::CountDownload { .. } => 7,
            Self::NameChunks { .. } => Self::NAME_CHUNKS_SINCE,
            Self::MakeBucket { .. }
            | Self::ConfigureBucket { .. }
            | Self::PutVersion { .. }
            | Self::DeleteVersion { .. }
            | Self::ChangeVersion { .. }
            | Self::RemoveBucket { .. }
            | Self::StartUpload { .. }
            | Self::ChangeIdentities { .. } => 4,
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
            | Self::RaiseClusterVersion { .. } => 1,
        }
    }
}
