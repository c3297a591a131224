//! Browsing the backup, and restores into the running site.

use crate::{Admin, AdminError, Code, error::fail};
use holdfast_gateway_backup::{
    BackupError, Wanted,
    restore::{self, BackupListing, NewRestore, Opened, RestoreJob, RestoreState},
};
use holdfast_meta_raft_machine::{ask::BackupNow, cluster_version::BACKUP_HISTORY, records::BackupPhase};
use serde::{Deserialize, Serialize};
use std::{borrow::Borrow, sync::Arc, time::Duration};
use utoipa::ToSchema;

/// Shorter than the admin API's limit for a request.
const OPEN_WAIT: Duration = Duration::from_secs(20);

/// A folder at a time or a point. With neither, it is the recovery point.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct BrowseBackup {
    pub at_ms: Option<u64>,
    /// From an earlier listing of this bucket. It saves another replay.
    pub point: Option<String>,
    /// Empty for the list of buckets.
    pub bucket: String,
    pub path: String,
    pub after: String,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct BackupPage {
    /// Null while the metadata is being replayed: send the same request again.
    pub listing: Option<BackupListing>,
}

fn explain(error: impl Borrow<BackupError>) -> AdminError {
    let error = error.borrow();
    let code = if matches!(error, BackupError::NotOffered(_)) {
        Code::NotFound
    } else if matches!(error, BackupError::Meta(_)) {
        Code::MetadataUnavailable
    } else {
        Code::Conflict
    };
    AdminError::new(code, error.to_string())
}

fn point_of(text: &str) -> Result<Wanted, AdminError> {
    text.parse().map(Wanted::Point).map_err(AdminError::invalid)
}

impl Admin {
    /// `None` while the replay goes on.
    async fn open_backup(&self, wanted: Wanted, bucket: &str) -> Result<Option<Arc<Opened>>, AdminError> {
        let Some(browser) = &self.backup_browser else {
            return fail(
                Code::InvalidRequest,
                "a host of the cluster must open the backup: run this command on a metadata member with --data DIR, or use --admin URL",
            );
        };
        let backup = self.meta.ask(BackupNow {}).await?.filter(|backup| backup.phase != BackupPhase::Off);
        let Some(backup) = backup else {
            return fail(Code::Conflict, "there is no backup: see \"holdfast backup enable\"");
        };
        tokio::time::timeout(OPEN_WAIT, browser.open(backup, wanted, bucket))
            .await
            .ok()
            .transpose()
            .map_err(explain)
    }

    /// Lists the buckets or a folder in the backup.
    ///
    /// # Errors
    /// If the backup lacks the time or the folder, or its target fails.
    pub async fn browse_backup(&self, query: BrowseBackup) -> Result<BackupPage, AdminError> {
        let wanted = match (query.at_ms, &query.point) {
            (Some(_), Some(_)) => return fail(Code::InvalidRequest, "give either a time or a point"),
            (None, Some(point)) => point_of(point)?,
            (at_ms, None) => at_ms.map_or(Wanted::Newest, Wanted::Time),
        };
        let opened = self.open_backup(wanted, &query.bucket).await?;
        let listing = opened.map(|opened| opened.list(&query.bucket, &query.path, &query.after));
        Ok(BackupPage { listing: listing.transpose().map_err(explain)? })
    }

    /// Starts a restore into the running site.
    ///
    /// # Errors
    /// If the backup lacks the path, or the destination is unsuitable.
    pub async fn start_restore(&self, new: NewRestore) -> Result<RestoreJob, AdminError> {
        self.require_backup_history().await?;
        let Some(opened) = self.open_backup(point_of(&new.point)?, &new.bucket).await? else {
            return fail(
                Code::Conflict,
                "the backup is still being opened, and nothing was started: send the request again",
            );
        };
        restore::start(&self.metadata(), &opened, new).await.map_err(explain)
    }

    /// # Errors
    /// If the metadata cannot be reached.
    pub async fn restores(&self) -> Result<Vec<RestoreJob>, AdminError> {
        match self.metadata().has_version(BACKUP_HISTORY).await? {
            true => restore::jobs(&self.metadata()).await.map_err(explain),
            false => Ok(Vec::new()),
        }
    }

    /// Stops or resumes a restore. One that has ended stays as it is.
    ///
    /// # Errors
    /// If there is no such restore.
    pub async fn set_restore_state(&self, id: u64, state: RestoreState) -> Result<RestoreJob, AdminError> {
        self.require_backup_history().await?;
        let change = |job: &mut RestoreJob| {
            if matches!(job.state, RestoreState::Running | RestoreState::Stopped) && job.state != state {
                (job.state, job.problem) = (state, None);
            }
        };
        restore::update(&self.metadata(), id, &change).await.map_err(explain)
    }
}
