//! The backup to a second site: turning it on and off, its limits, its verification and its status.

mod hand_over;
mod history;
mod restore;
mod target;

pub use holdfast_server_health::backup::{
    BackupState, BackupStatus, BackupVerification, HandOverStage, HandOverStatus,
};
pub use restore::{BackupPage, BrowseBackup};

use crate::{Admin, AdminError, Cluster, Code, error::fail, submit, submit_all};
use holdfast_gateway_backup::store::{Location, Protection};
use holdfast_gateway_common::{REGION, clock::unix_ms};
use holdfast_meta_raft_machine::{
    ask::{BackupHistoryNow, BackupNow, BackupReportNow, HasKeyring},
    cluster_version,
    command::{BackupChange, HistoryChange, Request},
    records::{Backup, BackupKey, BackupLimits, BackupPhase},
};
use holdfast_server_health::{Facts, backup};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

const DAY_MS: u64 = 24 * 60 * 60 * 1000;

/// A backup to turn on. It needs `remote` and `bucket`, or `dir`.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewBackup {
    pub remote: Option<String>,
    pub bucket: Option<String>,
    pub prefix: Option<String>,
    /// An absolute path that every host has mounted.
    pub dir: Option<String>,
    /// How far back a restore can go. The default is the previous value, or 14 days.
    pub retention_s: Option<u64>,
    /// The bandwidth limit of the whole cluster; 0 for none.
    pub bytes_per_s: Option<u64>,
    /// Start again on a blank disk at the current path. Also leave the current target during a refill, or after another
    /// site has taken it over.
    pub force: bool,
}

/// New limits. Absent ones stay as they are.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct BackupLimitsChange {
    pub retention_s: Option<u64>,
    /// 0 removes the limit.
    pub bytes_per_s: Option<u64>,
    /// Apply a shorter retention at once. Otherwise there is up to a day to take it back.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub now: bool,
    /// The time between the cluster's own drills; 0 for none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drill_every_s: Option<u64>,
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DisableBackup {
    /// Also during a refill, or after another site has taken the backup over.
    pub force: bool,
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct VerifyBackup {
    /// Read every pack, and not only a sample.
    pub all: bool,
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ClearBackupHistory {
    /// Without it, the request only says what it would delete.
    pub force: bool,
}

#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ResumeJobs {
    /// Also on a restored copy.
    pub force: Option<bool>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct BackupEnabled {
    pub status: BackupStatus,
    /// How the target resists an attacker with the cluster's credentials: `none`, `versions_deletable`, `versioned`,
    /// `locked` or `unknown`. It is null if the target was already in use. The first note describes it in either case.
    pub protection: Option<String>,
    /// The command that restores this backup.
    pub recover_command: String,
    /// Sentences to show to the operator.
    pub notes: Vec<String>,
}

impl BackupLimitsChange {
    fn applied_to(self, old: BackupLimits) -> Result<BackupLimits, AdminError> {
        let retention_ms = self.retention_s.map_or(old.retention_ms, |seconds| seconds.saturating_mul(1000));
        if !(BackupLimits { retention_ms, bytes_per_s: 0 }).is_valid() {
            return fail(Code::InvalidRequest, "the retention must be between 1 minute and 3650 days");
        }
        let limits = BackupLimits { retention_ms, bytes_per_s: self.bytes_per_s.unwrap_or(old.bytes_per_s) };
        if !limits.is_valid() {
            return fail(Code::InvalidRequest, "the bandwidth limit must be at least 64 KiB/s, or off");
        }
        Ok(limits)
    }
}

/// The name of a protection, and its meaning.
fn explain(protection: Protection, location: &Location) -> (&'static str, &'static str) {
    match protection {
        Protection::None if matches!(location, Location::Directory(_)) => (
            "none",
            "An attacker who controls this cluster can destroy the backup. To prevent that, take snapshots on the NAS, or \
             rotate disks and keep one unplugged.",
        ),
        Protection::None => (
            "none",
            "An attacker who controls this cluster can destroy the backup. To prevent that, use a bucket with versioning, \
             and credentials that cannot delete versions.",
        ),
        Protection::VersionsDeletable => (
            "versions_deletable",
            "The bucket keeps versions, but these credentials can delete them, so an attacker who controls this cluster can \
             destroy the backup. Deny them s3:DeleteObjectVersion and s3:PutBucketVersioning.",
        ),
        Protection::Versioned => (
            "versioned",
            "The bucket keeps versions that these credentials cannot delete. After an attack, \"holdfast backup rollback\" \
             brings the backup back.",
        ),
        Protection::Locked => (
            "locked",
            "The bucket's Object Lock protects each object for a period from its upload. Locks are not extended, so \
             older packs are unlocked while still in use: also deny these credentials s3:DeleteObjectVersion and \
             s3:PutBucketVersioning. After an attack, \"holdfast backup rollback\" brings the backup back.",
        ),
        Protection::Unknown => (
            "unknown",
            "The target did not say whether it keeps versions. Assume that an attacker who controls this cluster can destroy \
             the backup.",
        ),
    }
}

/// Refuses to leave a target that the cluster depends on, or that keeps it read-only.
fn check_may_leave(backup: &Backup, status: &BackupStatus, force: bool) -> Result<(), AdminError> {
    if backup.refilling && !force {
        return fail(
            Code::Conflict,
            "the disks are still being refilled, and some data is only in the current backup: wait until \"holdfast backup \
             status\" shows no refill, or pass --force to lose access to that data",
        );
    }
    if backup.phase == BackupPhase::Superseded && !force {
        return fail(
            Code::Conflict,
            "another site has taken the backup over, and this would make this site writable again: the two sites would \
             diverge. Stop the other site first, then pass --force",
        );
    }
    if status.hand_over.is_some() && !force {
        return fail(
            Code::Conflict,
            "this site hands over, and this would make it writable again: run \"holdfast backup hand-over --cancel\" first. If \
             the target is gone, make sure that no other site has taken over, and pass --force",
        );
    }
    Ok(())
}

/// A word for a POSIX shell.
fn quoted(word: &str) -> String {
    match word.chars().all(|c| c.is_ascii_alphanumeric() || "-_./:".contains(c)) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', "'\\''")),
    }
}

fn recover_command(location: &Location) -> String {
    let region = match location {
        Location::S3 { access, .. } if access.region != REGION => {
            format!(" --region {}", quoted(&access.region))
        }
        Location::S3 { .. } | Location::Directory(_) => String::new(),
    };
    format!("holdfast recover --from-backup {}{region} --key FILE", quoted(&location.to_string()))
}

impl Cluster {
    /// The backup's status, with its target.
    pub(crate) async fn backup_status_of(&self, facts: &Facts) -> Result<BackupStatus, AdminError> {
        let mut status = BackupStatus::of(facts);
        if status.state != BackupState::Off
            && let Some(backup) = self.meta.ask(BackupNow {}).await?
        {
            let location = Location::of(&backup.target, backup.access.as_ref());
            status.target = location.ok().map(|location| location.to_string());
        }
        Ok(status)
    }
}

impl Admin {
    /// The backup's status.
    ///
    /// # Errors
    /// If the metadata cannot be reached.
    pub async fn backup_status(&self) -> Result<BackupStatus, AdminError> {
        let (cluster, backup) = (self.look().await?, backup::read(&self.metadata()).await?);
        let facts =
            Facts { topology: cluster.topology.clone(), backup, now_ms: unix_ms(), ..Facts::default() };
        cluster.backup_status_of(&facts).await
    }

    /// The settings, which hold secrets.
    async fn backup_settings(&self) -> Result<Option<Backup>, AdminError> {
        let (meta, version) = (self.metadata(), cluster_version::BACKUP);
        if !meta.has_version(version).await? {
            let message = format!("a backup needs cluster version {version}: upgrade every host first");
            return fail(Code::UpgradeRequired, message);
        }
        let Some(mut backup) = meta.ask(BackupNow {}).await? else { return Ok(None) };
        self.meta.refresh().await?;
        for (_, answer) in meta.ask_others(BackupReportNow {}).await? {
            // A partition that is down may still need the backup's data.
            backup.refilling |= answer.is_none_or(|report| report.is_some_and(|report| report.refilling));
        }
        Ok(Some(backup))
    }

    async fn shipping_backup(&self) -> Result<Backup, AdminError> {
        let message =
            "this cluster writes no backup: see \"holdfast backup status\" and \"holdfast backup enable\"";
        let backup = self.backup_settings().await?.filter(|backup| backup.phase.ships());
        backup.ok_or_else(|| AdminError::new(Code::Conflict, message))
    }

    async fn change_backup(&self, change: BackupChange) -> Result<BackupStatus, AdminError> {
        // The other partitions copy the settings from the root, but not its requests.
        let is_request = matches!(
            change,
            BackupChange::RequestCheckpoint
                | BackupChange::RequestVerification { .. }
                | BackupChange::History(HistoryChange::AcknowledgeLoss)
        );
        submit(&self.metadata(), change.clone().into()).await?;
        if is_request {
            crate::partitions::submit_to_others(&self.metadata(), &change.into()).await?;
        }
        self.backup_status().await
    }

    /// Submits changes of the root in one entry.
    async fn submit_backup(
        &self,
        history: Vec<HistoryChange>,
        changes: Vec<BackupChange>,
    ) -> Result<(), AdminError> {
        let all = changes.into_iter().chain(history.into_iter().map(BackupChange::History));
        submit_all(&self.metadata(), all.map(|change| Request::idempotent(change.into())).collect()).await
    }

    /// Tests a target and starts the backup to it. For the current target it changes the limits, and reports its protection.
    ///
    /// # Errors
    /// If the target fails its test or is unsuitable, or the cluster must not leave its current target.
    pub async fn enable_backup(&self, new: NewBackup) -> Result<BackupEnabled, AdminError> {
        let (meta, known) = (self.metadata(), self.backup_settings().await?);
        let change = BackupLimitsChange {
            retention_s: new.retention_s,
            bytes_per_s: new.bytes_per_s,
            ..BackupLimitsChange::default()
        };
        let before = self.backup_status().await?;
        let limits = change.applied_to(known.as_ref().map(|known| known.limits).unwrap_or_default())?;
        let (target, access) = self.backup_target(&new).await?;
        let location = Location::of(&target, access.as_ref()).map_err(target::unusable)?;
        if !meta.ask(HasKeyring {}).await? {
            let message = "the cluster has no recovery key, which a restore needs: run \"holdfast cluster recovery-key\"";
            return fail(Code::Conflict, message);
        }
        let current = known.as_ref().filter(|known| known.phase != BackupPhase::Off);
        let (mut notes, mut protection) = (Vec::new(), None);
        let is_key_retired = meta.has_version(cluster_version::KEY_ROTATION).await?
            && meta.ask(BackupHistoryNow {}).await?.0.is_key_retired;
        let is_unchanged = match current.filter(|_| !is_key_retired) {
            Some(current) if current.target == target && current.phase.ships() => {
                !self.is_new_disk(current, &location, new.force).await?
            }
            // A script that runs at every start would run on a clone too, so this alone is no decision.
            Some(current) if current.target == target && current.phase == BackupPhase::Diverged => {
                return fail(
                    Code::Conflict,
                    "the backup has changes that this site lacks: see \"holdfast status\". To replace them with this \
                     site's state, run \"holdfast backup disable\" first",
                );
            }
            Some(current) if current.target == target => return Err(target::taken(&location)),
            Some(_) | None => false,
        };
        let changes = match is_unchanged {
            true => {
                notes.push(explain(target::current_protection(&location).await, &location).1.to_owned());
                vec![BackupChange::SetLimits(limits)]
            }
            false => {
                current.map_or(Ok(()), |current| check_may_leave(current, &before, new.force))?;
                let (name, meaning) = explain(
                    self.test_backup_target(&target, &location, known.as_ref(), is_key_retired).await?,
                    &location,
                );
                protection = Some(name.to_owned());
                notes.push(meaning.to_owned());
                notes.extend(self.shared_remote_warning(&target).await?);
                if current.is_some() {
                    notes.push("The previous target keeps its objects, and is no longer updated.".to_owned());
                }
                if self.member.is_none() {
                    notes.push(
                        "The target was tested from this computer. Every host must reach it too.".to_owned(),
                    );
                }
                self.try_to_withdraw(&before).await?;
                let (key, site) = (BackupKey(rand::random()), rand::random());
                let enable = BackupChange::Enable { target, access, limits, key, site };
                current.map(|_| BackupChange::Disable).into_iter().chain([enable]).collect()
            }
        };
        // The leader can take a blank disk for an emptied one while it is being tested.
        let is_blank = !is_unchanged
            && before.history_lost.is_none()
            && meta.has_version(cluster_version::BACKUP_HISTORY).await?;
        let history = self.hold_for(known.as_ref(), limits, &before).await?.into_iter();
        self.submit_backup(
            history.chain(is_blank.then_some(HistoryChange::AcknowledgeLoss)).collect(),
            changes,
        )
        .await?;
        self.until_partitions_follow_backup().await?;
        let hosts = self.look().await?.topology.hosts.iter().filter(|(_, host)| !host.revoked).count();
        notes.extend(advice(&location, limits, hosts));
        let status = self.backup_status().await?;
        Ok(BackupEnabled { status, protection, recover_command: recover_command(&location), notes })
    }

    /// Changes the retention, the bandwidth limit or the time between drills.
    ///
    /// # Errors
    /// If a limit is out of range, or there is no backup.
    pub async fn set_backup_limits(&self, change: BackupLimitsChange) -> Result<BackupStatus, AdminError> {
        let message = "there is no backup: see \"holdfast backup enable\"";
        let backup = self.backup_settings().await?.filter(|backup| backup.phase != BackupPhase::Off);
        let backup = backup.ok_or_else(|| AdminError::new(Code::Conflict, message))?;
        let limits = change.applied_to(backup.limits)?;
        let mut history =
            Vec::from_iter(self.hold_for(Some(&backup), limits, &self.backup_status().await?).await?);
        if change.now && self.metadata().has_version(cluster_version::BACKUP_HISTORY).await? {
            history = vec![HistoryChange::Hold { retention_ms: 0, for_ms: 0 }];
        }
        if let Some(every_s) = change.drill_every_s {
            self.require_backup_history().await?;
            if (1..60).contains(&every_s) {
                return fail(
                    Code::InvalidRequest,
                    "the time between drills must be at least a minute, or off",
                );
            }
            history.push(HistoryChange::SetDrillInterval { every_ms: every_s.saturating_mul(1000) });
        }
        self.submit_backup(history, vec![BackupChange::SetLimits(limits)]).await?;
        self.backup_status().await
    }

    /// Stops the backup. The target keeps its objects.
    ///
    /// # Errors
    /// Without `force`, during a refill or after another site has taken the backup over.
    pub async fn disable_backup(&self, force: bool) -> Result<BackupStatus, AdminError> {
        let backup = self.backup_settings().await?.filter(|backup| backup.phase != BackupPhase::Off);
        let Some(backup) = backup else { return self.backup_status().await };
        let status = self.backup_status().await?;
        check_may_leave(&backup, &status, force)?;
        self.try_to_withdraw(&status).await?;
        self.change_backup(BackupChange::Disable).await
    }

    /// Asks the metadata leader for a verification.
    ///
    /// # Errors
    /// If the cluster writes no backup.
    pub async fn verify_backup(&self, read_all: bool) -> Result<BackupStatus, AdminError> {
        self.shipping_backup().await?;
        self.change_backup(BackupChange::RequestVerification { read_all }).await
    }

    /// Asks the metadata leader for a checkpoint as soon as all changes so far are uploaded.
    ///
    /// # Errors
    /// If the cluster writes no backup.
    pub async fn checkpoint_backup(&self) -> Result<BackupStatus, AdminError> {
        self.shipping_backup().await?;
        self.change_backup(BackupChange::RequestCheckpoint).await
    }

    /// Resumes lifecycle rules, events, replication and mail after a restore.
    ///
    /// # Errors
    /// On a superseded site, and without `force` on a restored copy.
    pub async fn resume_jobs_after_restore(&self, force: bool) -> Result<BackupStatus, AdminError> {
        let backup = self.backup_settings().await?.filter(|backup| backup.jobs_paused);
        let Some(backup) = backup else { return self.backup_status().await };
        if backup.phase == BackupPhase::Superseded {
            return fail(
                Code::Conflict,
                "another site has replaced this one, so its jobs stay stopped: use that site",
            );
        }
        if self.backup_status().await?.state == BackupState::ReadOnly && !force {
            return fail(
                Code::Conflict,
                "this site is a copy, and would send events and replicas to the original site's targets. Leave its jobs \
                 paused. If the original site is gone, pass --force",
            );
        }
        holdfast_meta_raft_server::audit_log::outside_action(self.recheck_replicas()).await?;
        self.change_backup(BackupChange::ResumeJobs).await
    }
}

fn advice(location: &Location, limits: BackupLimits, hosts: usize) -> Vec<String> {
    let mut notes = vec![match location {
        Location::S3 { .. } => "Keep the recovery key (recovery.key) and the target's credentials off site. A restore needs \
                                both, and reads the credentials from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY."
            .to_owned(),
        Location::Directory(_) => {
            "Keep the recovery key (recovery.key) off site, and apart from the backup. A restore needs it.".to_owned()
        }
    }];
    if let Location::Directory(path) = location
        && hosts > 1
    {
        notes.push(format!("Each of the {hosts} hosts must mount the same directory at {}.", path.display()));
    }
    if limits.retention_ms < DAY_MS {
        notes.push(
            "The retention is less than a day, so damage that is noticed later cannot be undone.".to_owned(),
        );
    }
    notes
}
