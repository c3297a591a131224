//! The health codes. The table in `docs/reference/health.md` is generated from them.

use crate::Level;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Severity {
    Critical,
    Warning,
    /// A warning that does not raise the cluster's level.
    Advice,
}

macro_rules! codes {
    ($($variant:ident $name:literal $severity:ident $healthy:literal $meaning:literal,)*) => {
        /// The kinds of reasons. Their names are stable.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Code { $($variant),* }

        impl Code {
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// Stands for a code of a later release. The reason keeps its own level, message and action.
            pub const UNKNOWN: Self = Self::MixedVersions;

            pub fn name(self) -> &'static str {
                match self { $(Self::$variant => $name),* }
            }

            pub(crate) fn severity(self) -> Severity {
                match self { $(Self::$variant => Severity::$severity),* }
            }

            /// Rolling restarts wait for `healthy`, so it stays true for what costs no redundancy.
            pub(crate) fn stays_healthy(self) -> bool {
                match self { $(Self::$variant => $healthy),* }
            }

            #[cfg(test)]
            pub(crate) fn meaning(self) -> &'static str {
                match self { $(Self::$variant => $meaning),* }
            }

            pub fn level(self) -> Level {
                if self.severity() == Severity::Critical { Level::Critical } else { Level::Warning }
            }
        }
    };
}

// Each line has the name, the severity, the field `healthy` and the meaning. Reports list reasons in this order.
codes! {
    NoQuorum "no_quorum" Critical false "Most metadata members are down, or they have no leader. All requests fail.",
    MetadataUnavailable "metadata_unavailable" Critical false "The metadata cannot be read for another reason.",
    PartitionUnavailable "partition_unavailable" Critical false "A [partition](../operations/partitions.md#while-a-partition-is-down) other than 0 has no quorum or does not answer. The state of its data is unknown.",
    NoPool "no_pool" Critical false "`holdfast pool create` has not been run.",
    BackupSuperseded "backup_superseded" Critical false "Another site was restored from the backup. This one is read-only, and its hosts are not ready.",
    DataLost "data_lost" Critical false "Packs have fewer than K intact shards. See [Damaged objects](../operations/monitoring.md#damaged-objects).",
    GroupsUnreadable "groups_unreadable" Critical false "More than M devices of a placement group are down.",
    PacksUnreadable "packs_unreadable" Critical false "Packs that already lacked shards need a device that is down.",
    WritesRefused "writes_refused" Critical false "No placement group of a pool has K+1 devices that are up and not full.",
    MetadataFull "metadata_full" Critical false "The metadata disk is full on at least half of the voters.",
    NoGateway "no_gateway" Critical false "Every gateway is down.",
    CertificateExpired "certificate_expired" Critical false "A host, authority, S3 or ACME certificate has expired.",
    AcmeOverdue "acme_overdue" Critical true "The [ACME certificate](../operations/tls.md#automatic-https) has less than 7 days and less than a tenth of its life left.",
    HistoryConflict "history_conflict" Warning false "A host does not serve, because it has [seen changes that the metadata lacks](../operations/virtual-machines.md).",
    HostDuplicated "host_duplicated" Warning false "Two instances of one host have sent heartbeats in the last 45 seconds. The later one stops.",
    HostDown "host_down" Warning false "A host has stopped, or has been silent for five seconds. `healthy` stays true if it has no vote and no serving device.",
    HostUnreachable "host_unreachable" Warning false "A storage host or a voter sends heartbeats, but others cannot connect to it, or their large packets do not arrive. If no gateway can reach it, its devices count as down.",
    KeyServiceFailing "key_service_failing" Warning false "A host [cannot use Vault](../operations/encryption.md#when-vault-fails), or lacks the settings for it.",
    MemberStopped "member_stopped" Warning false "A voter's host runs, but without its metadata.",
    MemberStalled "member_stalled" Warning false "For 10 seconds, a voter's disk has hung or its log has not caught up with the leader's. It does not count towards the quorum, and its host is not ready.",
    MemberJoining "member_joining" Warning false "A host has the role `meta`, but no vote yet. It gets one when it has copied the metadata, unless seven members vote.",
    TwoVoters "two_voters" Warning true "The metadata has two voters, so all requests fail if either stops.",
    MetadataDiskSlow "metadata_disk_slow" Warning true "Five syncs in a row of a voter's log took over 500 ms. If it leads, it hands over. `ok-to-stop` and `what-if` count it as down.",
    PartitionDegraded "partition_degraded" Warning false "A partition other than 0 has a member down, or is being copied to a member that it lacks.",
    ClockSkew "clock_skew" Warning true "A host's clock differs from the majority by more than 30 seconds.",
    ClockJump "clock_jump" Warning true "The [time has jumped](../operations/clocks.md#all-hosts-jump) by more than 5 minutes, so expiry and the ends of locks are delayed.",
    DeviceDown "device_down" Warning false "A device is out of service, or does not report its free space, on a host that is up.",
    DeviceHung "device_hung" Warning false "An operation on a [disk](../operations/disks-and-hosts.md#sick-disks) has taken 10 s. `healthy` stays true if it holds no shards.",
    DeviceSlow "device_slow" Warning true "A disk is much slower than the others.",
    DeviceReadErrors "device_read_errors" Warning true "A disk has read errors that were not acknowledged.",
    DeviceOut "device_out" Warning true "A device was down for longer than `out_after`. Its shards are rebuilt elsewhere.",
    DeviceFull "device_full" Warning false "A device takes no new data.",
    DeviceNearlyFull "device_nearly_full" Warning true "Less than 10% of a device is left for new data.",
    RebuildHeld "rebuild_held" Warning false "An [absent host](../operations/failures.md#absent-hosts) is not being rebuilt, because its data does not fit on the others.",
    NoRebuildRoom "no_rebuild_room" Warning true "A pool [could not absorb](../operations/pools.md#full-pools) the loss of its largest disk or failure domain.",
    MetadataDiskFull "metadata_disk_full" Warning false "The metadata disk of one voter is full.",
    MetadataDiskNearlyFull "metadata_disk_nearly_full" Warning true "Above its reserve, a member's metadata disk has less than a tenth left, and less than 1 GiB or a quarter of the metadata's size.",
    SyncConnectionsNearLimit "sync_connections_near_limit" Warning true "A gateway uses 80% of its [`sync_connections`](../operations/sync-service.md#connections).",
    SpoolFull "spool_full" Warning true "In the last 15 minutes, a [slow upload](../operations/memory.md#slow-uploads) found no room in a gateway's spool.",
    GroupsAtRisk "groups_at_risk" Warning false "Placement groups are [at risk](#placement-group-states).",
    GroupsDegraded "groups_degraded" Warning false "Placement groups are [degraded](#placement-group-states).",
    GroupsMoving "groups_moving" Warning false "Placement groups are [moving](#placement-group-states), or a drain has not ended.",
    PoolChanging "pool_changing" Warning false "A [pool change](../operations/pools.md) is not complete. Old data has the old layout until then.",
    PacksDegraded "packs_degraded" Warning false "Packs lack shards and wait for the rebuild.",
    PlacementStuck "placement_stuck" Warning false "There are too few devices to make a placement group whole, or none has room for a drain.",
    ArchiveBehind "archive_behind" Warning true "The [metadata archive](../operations/recovery.md) lags by over five minutes, or is being rewritten after a pool change or the loss of a piece.",
    BackupDiverged "backup_diverged" Warning true "The backup [has changes that this site lacks](../operations/virtual-machines.md#the-backup-is-ahead), and is not written.",
    BackupFailing "backup_failing" Warning true "A host reports an error, and the backup has made no progress for 30 seconds.",
    BackupBehind "backup_behind" Warning true "The recovery point is over 5 minutes old, or there is none and no pack was uploaded for 5 minutes.",
    BackupReseeding "backup_reseeding" Warning true "Disks ran short while packs waited for their upload, so the recovery point does not advance.",
    BackupDamaged "backup_damaged" Warning true "The last verification found missing or damaged objects that the recovery point needs, or such packs are not uploaded again yet.",
    BackupUnverified "backup_unverified" Warning true "The backup has not been verified for 3 days.",
    KeyRotationUnfinished "key_rotation_unfinished" Warning true "[Replacing the keys](../operations/compromise.md) was begun, and has not ended.",
    BackupStopped "backup_stopped" Warning true "The [keys were replaced](../operations/compromise.md), and the backup has no new target yet.",
    BackupHistoryLost "backup_history_lost" Warning true "Earlier times [cannot be restored](../operations/backup.md#lost-history), and nobody has acknowledged it.",
    BackupDrillFailed "backup_drill_failed" Warning true "The cluster's last [drill](../operations/backup.md#verify-the-backup) failed.",
    BackupDrillOverdue "backup_drill_overdue" Warning true "The drill is more than a day overdue.",
    BackupPacksLost "backup_packs_lost" Warning true "Packs have no good copy on the disks or in the backup.",
    BackupNotPruned "backup_not_pruned" Warning true "Expired objects cannot be deleted from the target.",
    BackupHandOver "backup_hand_over" Warning true "The site refuses all changes, because it [hands over](../operations/sites.md#move-to-the-other-site) to another.",
    StandbyBehind "standby_behind" Warning true "A [standby](../operations/sites.md#watch-the-standby) is more than 5 minutes behind the backup, or has stopped reporting.",
    BackupJobsPaused "backup_jobs_paused" Warning true "Lifecycle rules, events, replication and mail are paused after a restore. A copy and a superseded site do not report it.",
    BackupRefilling "backup_refilling" Warning true "The disks are being refilled after a restore, and reads use the backup.",
    JobPaused "job_paused" Warning true "Rebuild, rebalance, scrub or compaction is paused.",
    ReplicationFailing "replication_failing" Warning true "A [replication destination](../operations/replication.md#status-and-failures) has failed for 10 seconds.",
    ReplicationIncomplete "replication_incomplete" Warning true "Objects [failed to replicate, or were skipped](../operations/replication.md#status-and-failures).",
    EventsFailing "events_failing" Warning true "A [webhook or broker](../operations/notifications.md#the-backlog) has failed for 10 seconds.",
    DeliveryBehind "delivery_behind" Warning true "A change has waited 15 minutes for a destination, webhook or broker that works.",
    MailFailing "mail_failing" Warning true "[Mail](../operations/mail.md) has waited a minute for a mail server that fails, or 15 minutes beyond the bundling time for any other reason.",
    SearchFailing "search_failing" Warning true "A gateway cannot update its [search index](../operations/search.md#status-and-rebuild), so searches miss contents.",
    SettingsDamaged "settings_damaged" Warning true "A stored [setting](bucket-settings.md) or credential cannot be read, and grants no access. The leader checks when it is elected, and then hourly.",
    PolicyMalformed "policy_malformed" Warning true "A stored policy would be refused today, for example for a resource that can never match. It keeps its effect.",
    StateFileNotApplied "state_file_not_applied" Warning true "At its start, a host left out [a part of its state file](../operations/declared-state.md#apply-the-file-at-every-start).",
    CollectionStopped "collection_stopped" Warning false "Garbage collection stopped after a failed audit.",
    AcmeFailing "acme_failing" Warning true "The last [order or renewal](../operations/tls.md#when-an-order-fails) failed, or a gateway cannot load the certificate.",
    AcmePending "acme_pending" Warning true "The first ACME certificate is being ordered. Clients see a self-signed one.",
    CertificateExpiring "certificate_expiring" Warning true "A certificate has less than 21 days and less than a quarter of its life left.",
    MixedVersions "mixed_versions" Warning true "Hosts run different releases. An older `holdfast` command also shows this code for a reason that it does not know, with that reason's level and message.",
    Maintenance "maintenance" Warning true "A host is in [maintenance mode](../operations/disks-and-hosts.md#stop-a-host-for-maintenance).",
    LayoutUnsafe "layout_unsafe" Warning false "The loss of one unit of the pool's failure domain would make data unreadable. Or that of one node would, although the devices allow the domain `node`.",
    LayoutImprovable "layout_improvable" Advice true "The devices allow a larger failure domain.",
    LayoutBlocksWrites "layout_blocks_writes" Advice true "The pool takes no writes while one failure domain is down.",
    QuorumInOneZone "quorum_in_one_zone" Advice true "A pool is spread over zones, but one zone has half of the voters or more. Add a [witness](../operations/sites.md).",
    HostsNearLimit "hosts_near_limit" Advice true "The cluster has 80% of the hosts that it [can have](limits.md#cluster).",
    DevicesNearLimit "devices_near_limit" Advice true "The cluster has 80% of the devices that it [can have](limits.md#cluster).",
    MetadataNearLimit "metadata_near_limit" Advice true "A partition's metadata takes 80% of the 2 TB that one Raft group is designed for.",
    PartitionAdvised "partition_advised" Advice true "Every [partition](../operations/partitions.md) that is not closed has 400 GB of metadata, or a leader that is 48% busy.",
    ClockGap "clock_gap" Advice true "Expiry and the ends of locks lag [after a stop](../operations/clocks.md#after-a-stop-or-a-restore). It ends by itself.",
    SpacesUnprotected "spaces_unprotected" Advice true "Spaces have no [protection period](../operations/protection.md). Only the status has this reason and the next.",
    ProtectionFull "protection_full" Advice true "A protection period holds over 80 % of [its limit](../operations/protection.md#the-room-that-it-takes).",
    RecoveryKeyUnchecked "recovery_key_unchecked" Advice true "No [off-site copy of the current recovery key](../operations/recovery.md) has been tested.",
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
