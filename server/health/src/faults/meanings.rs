//! The texts of faults that are one reason.

use super::Text;
use crate::{Code, Reason};

/// The reason's own message and action, unless they need knowledge of how data is stored.
pub(super) fn of(reason: &Reason) -> Text {
    let title = match reason.code {
        Code::DataLost => "some files are damaged, and Holdfast cannot repair them",
        Code::GroupsUnreadable | Code::PacksUnreadable => {
            "some files cannot be read, because too many disks are missing"
        }
        Code::WritesRefused => "there are too few working disks for new data",
        Code::NoPool => "the storage is not set up yet",
        Code::PlacementStuck => "data cannot move to the disks where it belongs",
        Code::PoolChanging => "stored data is being converted to new storage settings",
        Code::LayoutUnsafe => "the data is not spread widely enough",
        Code::BackupDamaged => "parts of the backup are missing or damaged",
        Code::BackupPacksLost => "some data is damaged both here and in the backup",
        Code::BackupRefilling => "the disks are being refilled from the backup after a restore",
        Code::JobPaused => &format!("the background job {}", reason.message),
        _ => &reason.message,
    };
    Text::new(title, effect(reason.code), &reason.action)
}

/// It is empty where the message says what the fault means.
fn effect(code: Code) -> &'static str {
    match code {
        Code::NoQuorum | Code::MetadataUnavailable => {
            "Nobody can open or save files until the metadata, which is the list of all files, is available again"
        }
        Code::NoGateway => "Nobody can reach the files",
        Code::NoPool | Code::WritesRefused | Code::MetadataFull => "Uploads fail",
        Code::DataLost | Code::BackupPacksLost => "The affected files are lost unless a good copy is found",
        Code::GroupsUnreadable | Code::PacksUnreadable => {
            "They can be read again when the disks return. Otherwise they may be lost"
        }
        Code::CertificateExpired => "Connections that check this certificate fail",
        Code::CertificateExpiring | Code::AcmeOverdue => {
            "Connections that check this certificate will then fail"
        }
        Code::KeyServiceFailing => "Requests for encrypted files can fail on this host",
        Code::MemberStopped | Code::MemberStalled | Code::PartitionDegraded | Code::MetadataDiskFull => {
            "The list of all files has one working copy less, so a further failure is more likely to stop the service"
        }
        Code::MetadataDiskSlow => "Requests can be slow",
        Code::MetadataDiskNearlyFull => "Uploads can fail when it is full",
        Code::ClockSkew => "With a large difference, requests are refused",
        Code::SyncConnectionsNearLimit => "At the limit, further computers cannot sync through it",
        Code::PlacementStuck => {
            "A repair, or the removal of a disk, cannot finish until there are more disks or more room"
        }
        Code::PoolChanging => "Older files keep their former protection until that ends",
        Code::LayoutUnsafe => "Files could not be read while a single host, rack or zone is down",
        Code::BackupDamaged | Code::BackupDrillFailed => {
            "A restore from the backup could be incomplete or fail"
        }
        Code::BackupUnverified | Code::BackupDrillOverdue => "Damage to the backup would go unnoticed",
        Code::BackupRefilling => "Files that are not back yet are read from the backup, which can be slower",
        Code::StandbyBehind => "A switch to that site would take longer",
        Code::ReplicationFailing | Code::ReplicationIncomplete => {
            "The other store lacks changes that were made here"
        }
        Code::EventsFailing | Code::DeliveryBehind => "The receiver has not heard of the latest changes",
        Code::MailFailing => "Invitations, password resets and alerts do not arrive",
        Code::SearchFailing => "Searches can miss files",
        Code::CollectionStopped => "Deleted files do not free their space",
        _ => "",
    }
}
