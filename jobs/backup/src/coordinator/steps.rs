//! What the leader's jobs share: commands in one run of the backup, and checks that the run may still use the target.

use crate::{BackupError, Repository};
use futures::{StreamExt, TryStreamExt};
use holdfast_boxed::boxed;
use holdfast_meta_raft_archive::backup::{CheckpointName, Name, OpenedKeys};
use holdfast_meta_raft_machine::{
    ask::{BackupHistoryNow, BackupNow, HandOverNow, HeaderNow, KeyringNow},
    cluster_version::{BACKUP_HISTORY, HISTORY},
    command::{BackupChange, BackupStep, Finding, Rejection, Request},
    records::{Backup, Checkpoint, Generation},
};
use holdfast_meta_raft_server::{Meta, MetaHandle};
use std::path::PathBuf;

/// A check writes the newest checkpoint again if it is this old. It is more than the time between an idle cluster's checkpoints.
const REWRITE_AFTER_MS: u64 = 45 * 1000;

const DELETIONS_AT_ONCE: usize = 16;

#[derive(Clone)]
pub(crate) struct Steps {
    pub meta: MetaHandle,
    /// Reaches the leaders of all partitions.
    pub cluster_meta: Meta,
    /// This partition's part of the target.
    pub repository: Repository,
    /// The target's root, which only the root partition can decrypt.
    pub whole: Repository,
    /// The settings when the session began.
    pub backup: Backup,
    pub cluster: String,
    /// The parent of scratch directories.
    pub scratch: PathBuf,
}

pub(super) async fn submit(meta: &MetaHandle, run: u64, step: BackupStep) -> Result<(), BackupError> {
    meta.request(Request::idempotent(BackupChange::Step { run, step }.into())).await?.accepted()?;
    Ok(())
}

impl Steps {
    pub async fn submit(&self, step: BackupStep) -> Result<(), BackupError> {
        submit(&self.meta, self.backup.run, step).await
    }

    /// Call it between reading metadata and uploading it. After this run has ended, the metadata can hold the successors of
    /// a stolen key.
    pub fn check_run(&self) -> Result<(), BackupError> {
        let now = self.meta.glance(&BackupNow {})?.filter(|now| now.run == self.backup.run);
        Ok(now.map(drop).ok_or(Rejection::PreconditionFailed)?)
    }

    pub fn records_findings(&self) -> bool {
        self.meta.cluster_version() >= BACKUP_HISTORY
    }

    pub async fn report(&self, finding: Finding) -> Result<(), BackupError> {
        if let Finding::Lost(cause) = &finding {
            tracing::warn!(cause, "earlier times in the backup cannot be restored");
        }
        if self.records_findings() { self.submit(BackupStep::Found(finding)).await } else { Ok(()) }
    }

    /// See [`Repository::keep_keys`].
    pub async fn keep_keys(&self) -> Result<Option<BackupError>, BackupError> {
        let Some(keyring) = self.meta.ask(KeyringNow {}).await? else { return Ok(None) };
        self.check_run()?;
        let keys = OpenedKeys { key: self.backup.key, cluster: self.cluster.clone(), keyring };
        let fault = self.repository.keep_keys(&keys).await?;
        Ok(fault.inspect(|fault| tracing::warn!(%fault, "repaired the backup's key")))
    }

    /// Whether an operator's order to delete all history holds for this session, and for the disk that is mounted.
    pub async fn is_clearing(&self) -> Result<bool, BackupError> {
        let Some((run, disk)) = self.meta.ask(BackupHistoryNow {}).await?.0.clearing else {
            return Ok(false);
        };
        let is_current =
            self.meta.ask(BackupNow {}).await?.is_some_and(|now| super::is_same_session(&now, &self.backup));
        Ok(is_current && run == self.backup.run && disk == self.whole.disk().await?)
    }

    /// Checks before each batch that no other site or leader has taken the backup over.
    #[boxed]
    pub async fn delete(&self, names: Vec<Name>) -> Result<(), BackupError> {
        for batch in Vec::from_iter(names.chunks(1000).map(<[Name]>::to_vec)) {
            if self.backup.is_claimed {
                self.check_generation().await?;
            } else if self.is_clearing().await? {
                self.check_not_superseded(self.repository.generations().await?).await?;
            } else {
                return Err(Rejection::PreconditionFailed.into());
            }
            let deletions = futures::stream::iter(batch).map(|name| self.repository.delete(name));
            deletions.buffer_unordered(DELETIONS_AT_ONCE).try_collect::<()>().await?;
        }
        Ok(())
    }

    /// Submits a step after which the current work must not go on.
    pub async fn stop_with<T>(&self, step: BackupStep) -> Result<T, BackupError> {
        self.submit(step).await?;
        Err(Rejection::PreconditionFailed.into())
    }

    /// Fails, and makes this site read-only, if another site has started a later generation. Returns the listed generations
    /// without the later ones whose markers are not authentic.
    pub(super) async fn check_not_superseded(
        &self,
        listed: Vec<Generation>,
    ) -> Result<Vec<Generation>, BackupError> {
        let (own, mut generations) = (self.backup.generation, Vec::new());
        for generation in listed {
            if generation <= own || self.repository.is_authentic(generation).await? {
                generations.push(generation);
            }
        }
        if generations.last().is_some_and(|last| *last > own && last.site != own.site) {
            // A takeover happens on a target that this site has written to.
            if generations.iter().all(|generation| generation.site != own.site) {
                return Err(BackupError::OtherSite);
            }
            tracing::error!(
                "another site was restored from this cluster's backup, so this cluster is now read-only"
            );
            return self.stop_with(BackupStep::Superseded).await;
        }
        Ok(generations)
    }

    /// Fails unless this run may still write to the target. Returns the marks there.
    pub async fn check_generation(&self) -> Result<Vec<Name>, BackupError> {
        let generations = self.check_not_superseded(self.repository.generations().await?).await?;
        let marks = self.check_history().await?;
        if generations.iter().rfind(|own| own.site == self.backup.generation.site)
            == Some(&self.backup.generation)
        {
            return Ok(marks);
        }
        self.restart().await
    }

    /// Covers checkpoints from before there were marks: if one of this generation is ahead of the log, the site was reverted.
    /// `listed` was read before the call.
    pub async fn check_not_rolled_back(&self, listed: &[CheckpointName]) -> Result<(), BackupError> {
        let applied = self.meta.ask(HeaderNow {}).await?.map_or(u64::MAX, |header| header.applied_index);
        if listed.iter().any(|name| name.generation == self.backup.generation && name.index > applied) {
            return if self.meta.cluster_version() >= HISTORY {
                self.diverge().await
            } else {
                self.restart().await
            };
        }
        Ok(())
    }

    /// Shows a restore that this site is running, although its recovery point does not advance.
    pub(super) async fn rewrite_checkpoint(&self, last: &Checkpoint, now_ms: u64) -> Result<(), BackupError> {
        if now_ms.abs_diff(last.written_ms) <= REWRITE_AFTER_MS {
            return Ok(());
        }
        // Shippers wait for it, so no later checkpoint would notice that it is gone.
        if !self.repository.exists(Name::Checkpoint(CheckpointName::of(last))).await? {
            return self.restart().await;
        }
        self.repository.put_checkpoint(&Checkpoint { written_ms: now_ms, ..last.clone() }).await
    }

    /// The target was emptied, exchanged or rolled back.
    pub async fn restart<T>(&self) -> Result<T, BackupError> {
        // Another site may be taking over on the target that is gone, and this one would never see that.
        if self.meta.root().glance(&HandOverNow {})?.is_some() {
            return Err(BackupError::Refused(
                "the target is not the one on which this site hands over: bring that one back. If it is lost, make sure that no \
                 other site has taken over, and run \"holdfast backup disable --force\""
                    .to_owned(),
            ));
        }
        tracing::warn!(
            "the backup's target does not match what this cluster wrote to it last; checking every pack again"
        );
        self.stop_with(BackupStep::Restart).await
    }
}
