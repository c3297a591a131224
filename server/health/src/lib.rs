//! The health model. `status`, the admin API, the probes and the metrics all come from [`assess`].
//!
//! Everything here is a pure function of [`Facts`]. `what-if` and `ok-to-stop` assess a copy of the facts in
//! which some hosts and devices are down.

mod acme;
pub mod backup;
pub mod capacity;
pub mod changes;
mod checks;
pub mod clocks;
mod delivery;
pub mod disk_faults;
mod facts;
pub mod figures;
pub mod history;
pub mod impact;
mod key_service;
mod layout;
pub mod limits;
pub mod load;
pub mod mail;
mod members;
pub mod model;
pub mod partitions;
pub mod quorum;
mod search;
mod settings;
#[cfg(test)]
pub(crate) mod tests;
pub mod tolerance;

pub use facts::{Facts, GroupState, Liveness};

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use utoipa::ToSchema;

/// How urgently an operator must act.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    #[default]
    Ok,
    /// Requests succeed, but the cluster needs attention.
    Warning,
    /// Reads or writes fail.
    Critical,
}

impl Level {
    pub fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Warning => "warning",
            Self::Critical => "critical",
        }
    }
}

macro_rules! codes {
    ($($variant:ident $name:literal $level:ident,)*) => {
        /// The kinds of reasons. Their names are stable. `docs/reference/health.md` explains each.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Code { $($variant),* }

        impl Code {
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// Stands for a code of a later release. The reason keeps its own level, message and action.
            pub const UNKNOWN: Self = Self::MixedVersions;

            pub fn name(self) -> &'static str {
                match self { $(Self::$variant => $name),* }
            }

            pub fn level(self) -> Level {
                match self { $(Self::$variant => Level::$level),* }
            }
        }
    };
}

// Reports list reasons in this order.
codes! {
    NoQuorum "no_quorum" Critical,
    MetadataUnavailable "metadata_unavailable" Critical,
    PartitionUnavailable "partition_unavailable" Critical,
    NoPool "no_pool" Critical,
    BackupSuperseded "backup_superseded" Critical,
    DataLost "data_lost" Critical,
    GroupsUnreadable "groups_unreadable" Critical,
    PacksUnreadable "packs_unreadable" Critical,
    WritesRefused "writes_refused" Critical,
    MetadataFull "metadata_full" Critical,
    NoGateway "no_gateway" Critical,
    CertificateExpired "certificate_expired" Critical,
    AcmeOverdue "acme_overdue" Critical,
    HistoryConflict "history_conflict" Warning,
    HostDuplicated "host_duplicated" Warning,
    HostDown "host_down" Warning,
    HostUnreachable "host_unreachable" Warning,
    KeyServiceFailing "key_service_failing" Warning,
    MemberStopped "member_stopped" Warning,
    MemberStalled "member_stalled" Warning,
    MemberJoining "member_joining" Warning,
    TwoVoters "two_voters" Warning,
    MetadataDiskSlow "metadata_disk_slow" Warning,
    PartitionDegraded "partition_degraded" Warning,
    ClockSkew "clock_skew" Warning,
    ClockJump "clock_jump" Warning,
    DeviceDown "device_down" Warning,
    DeviceHung "device_hung" Warning,
    DeviceSlow "device_slow" Warning,
    DeviceReadErrors "device_read_errors" Warning,
    DeviceOut "device_out" Warning,
    DeviceFull "device_full" Warning,
    DeviceNearlyFull "device_nearly_full" Warning,
    RebuildHeld "rebuild_held" Warning,
    NoRebuildRoom "no_rebuild_room" Warning,
    MetadataDiskFull "metadata_disk_full" Warning,
    MetadataDiskNearlyFull "metadata_disk_nearly_full" Warning,
    SyncConnectionsNearLimit "sync_connections_near_limit" Warning,
    GroupsAtRisk "groups_at_risk" Warning,
    GroupsDegraded "groups_degraded" Warning,
    GroupsMoving "groups_moving" Warning,
    PoolChanging "pool_changing" Warning,
    PacksDegraded "packs_degraded" Warning,
    PlacementStuck "placement_stuck" Warning,
    ArchiveBehind "archive_behind" Warning,
    BackupDiverged "backup_diverged" Warning,
    BackupFailing "backup_failing" Warning,
    BackupBehind "backup_behind" Warning,
    BackupReseeding "backup_reseeding" Warning,
    BackupDamaged "backup_damaged" Warning,
    BackupUnverified "backup_unverified" Warning,
    KeyRotationUnfinished "key_rotation_unfinished" Warning,
    BackupStopped "backup_stopped" Warning,
    BackupHistoryLost "backup_history_lost" Warning,
    BackupDrillFailed "backup_drill_failed" Warning,
    BackupDrillOverdue "backup_drill_overdue" Warning,
    BackupPacksLost "backup_packs_lost" Warning,
    BackupNotPruned "backup_not_pruned" Warning,
    BackupJobsPaused "backup_jobs_paused" Warning,
    BackupRefilling "backup_refilling" Warning,
    JobPaused "job_paused" Warning,
    ReplicationFailing "replication_failing" Warning,
    ReplicationIncomplete "replication_incomplete" Warning,
    EventsFailing "events_failing" Warning,
    DeliveryBehind "delivery_behind" Warning,
    MailFailing "mail_failing" Warning,
    SearchFailing "search_failing" Warning,
    SettingsDamaged "settings_damaged" Warning,
    PolicyMalformed "policy_malformed" Warning,
    StateFileNotApplied "state_file_not_applied" Warning,
    CollectionStopped "collection_stopped" Warning,
    AcmeFailing "acme_failing" Warning,
    AcmePending "acme_pending" Warning,
    CertificateExpiring "certificate_expiring" Warning,
    MixedVersions "mixed_versions" Warning,
    Maintenance "maintenance" Warning,
    LayoutUnsafe "layout_unsafe" Warning,
    LayoutImprovable "layout_improvable" Warning,
    LayoutBlocksWrites "layout_blocks_writes" Warning,
    QuorumInOneZone "quorum_in_one_zone" Warning,
    HostsNearLimit "hosts_near_limit" Warning,
    DevicesNearLimit "devices_near_limit" Warning,
    MetadataNearLimit "metadata_near_limit" Warning,
    PartitionAdvised "partition_advised" Warning,
    ClockGap "clock_gap" Warning,
    SpacesUnprotected "spaces_unprotected" Warning,
    ProtectionFull "protection_full" Warning,
    RecoveryKeyUnchecked "recovery_key_unchecked" Warning,
}

impl Serialize for Code {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for Code {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        Ok(Self::ALL.iter().copied().find(|code| code.name() == name).unwrap_or(Self::UNKNOWN))
    }
}

/// One finding about the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Reason {
    /// A stable name, such as `device_down`.
    #[schema(value_type = String)]
    pub code: Code,
    pub level: Level,
    /// Advice about the layout or the size. It does not raise the cluster's level.
    pub advisory: bool,
    pub message: String,
    /// What to do next.
    pub action: String,
    pub host: Option<String>,
    pub device: Option<u32>,
    /// The device's directory on its host.
    pub path: Option<String>,
    /// It makes `healthy` false.
    #[serde(skip)]
    pub is_problem: bool,
}

impl Reason {
    pub fn new(code: Code, message: impl Into<String>, action: impl Into<String>) -> Self {
        let advisory = matches!(
            code,
            Code::LayoutImprovable
                | Code::LayoutBlocksWrites
                | Code::QuorumInOneZone
                | Code::HostsNearLimit
                | Code::DevicesNearLimit
                | Code::MetadataNearLimit
                | Code::PartitionAdvised
                | Code::ClockGap
                | Code::SpacesUnprotected
                | Code::ProtectionFull
                | Code::RecoveryKeyUnchecked
        );
        // Rolling restarts wait for `healthy`, so it must not depend on what costs no redundancy.
        let costs_no_redundancy = matches!(
            code,
            Code::DeviceOut
                | Code::DeviceNearlyFull
                | Code::NoRebuildRoom
                | Code::MetadataDiskNearlyFull
                | Code::MetadataDiskSlow
                | Code::ClockJump
                | Code::SyncConnectionsNearLimit
                | Code::ArchiveBehind
                | Code::TwoVoters
                | Code::BackupDiverged
                | Code::BackupFailing
                | Code::BackupBehind
                | Code::BackupReseeding
                | Code::BackupDamaged
                | Code::BackupUnverified
                | Code::BackupHistoryLost
                | Code::BackupStopped
                | Code::KeyRotationUnfinished
                | Code::BackupDrillFailed
                | Code::BackupDrillOverdue
                | Code::BackupPacksLost
                | Code::BackupNotPruned
                | Code::BackupJobsPaused
                | Code::BackupRefilling
                | Code::JobPaused
                | Code::ReplicationFailing
                | Code::ReplicationIncomplete
                | Code::EventsFailing
                | Code::DeliveryBehind
                | Code::MailFailing
                | Code::SearchFailing
                | Code::SettingsDamaged
                | Code::PolicyMalformed
                | Code::StateFileNotApplied
                | Code::AcmeOverdue
                | Code::AcmeFailing
                | Code::AcmePending
                | Code::CertificateExpiring
                | Code::MixedVersions
                | Code::Maintenance
        );
        Self {
            code,
            level: code.level(),
            advisory,
            message: message.into(),
            action: action.into(),
            host: None,
            device: None,
            path: None,
            is_problem: !advisory && !costs_no_redundancy,
        }
    }

    fn on_host(self, name: &str) -> Self {
        Self { host: Some(name.to_owned()), ..self }
    }
}

/// The cluster's level, and the reasons for it with the worst first.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct Health {
    pub level: Level,
    pub reasons: Vec<Reason>,
}

impl Health {
    pub fn of(mut reasons: Vec<Reason>) -> Self {
        reasons.sort_by_key(|reason| reason.code);
        let levels = reasons.iter().filter(|reason| !reason.advisory).map(|reason| reason.level);
        Self { level: levels.max().unwrap_or_default(), reasons }
    }

    pub fn find(&self, code: Code) -> Option<&Reason> {
        self.reasons.iter().find(|reason| reason.code == code)
    }

    /// The messages of the reasons that make `healthy` false.
    pub fn problems(&self) -> Vec<String> {
        self.reasons.iter().filter(|reason| reason.is_problem).map(|reason| reason.message.clone()).collect()
    }
}

/// Judges a cluster.
pub fn assess(facts: &Facts) -> Health {
    let live = facts.liveness();
    let mut reasons = checks::all(facts, &live);
    reasons.extend(disk_faults::check(facts, &live));
    reasons.extend(layout::check(facts));
    reasons.extend(capacity::check(facts, &live));
    reasons.extend(clocks::check(&live));
    reasons.extend(clocks::check_jump(facts, &live));
    reasons.extend(members::check(facts, &live));
    reasons.extend(history::check(facts, &live));
    reasons.extend(limits::check(facts, &live));
    reasons.extend(partitions::check(facts, &live));
    reasons.extend(key_service::check(&live));
    reasons.extend(facts.is_rotating_keys.then(|| {
        Reason::new(
            Code::KeyRotationUnfinished,
            "the keys are not fully replaced: old ones may still work, and running hosts may show as down",
            "run `holdfast cluster rotate-keys --yes` again, with the same operator directory",
        )
    }));
    reasons.extend(facts.is_key_unchecked.then(|| {
        Reason::new(
            Code::RecoveryKeyUnchecked,
            "no off-site copy of the recovery key has been tested. Without one, lost metadata and the backup cannot be restored",
            "copy recovery.key off site, and run `holdfast cluster check-recovery-key FILE` with that copy",
        )
    }));
    reasons.extend(delivery::check(facts));
    reasons.extend(delivery::gaps(facts));
    reasons.extend(mail::check(&live));
    reasons.extend(search::check(&live));
    reasons.extend(settings::check(&live));
    reasons.extend(acme::check(facts, &live));
    reasons.extend(backup::check(facts, &live));
    Health::of(reasons)
}

/// Joins a few names, and counts the rest.
pub fn some_of(names: impl IntoIterator<Item = String>) -> String {
    const SHOWN: usize = 6;
    let names: Vec<String> = names.into_iter().collect();
    match names.len().saturating_sub(SHOWN) {
        0 => names.join(", "),
        more => format!("{} and {more} more", names[..SHOWN].join(", ")),
    }
}
