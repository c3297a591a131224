//! The backup's [marks](holdfast_core::history), which keep a reverted or cloned site from hiding what another has confirmed.
//!
//! A leader writes its mark and then lists the others, before it writes a checkpoint. So of two copies of a site that do this
//! at the same time, at least one sees the other.

use crate::{BackupError, coordinator::Steps};
use holdfast_core::{
    history::{LogPosition, Mark},
    ids::PartitionId,
};
use holdfast_meta_raft_archive::backup::Name;
use holdfast_meta_raft_machine::{
    ask::CompareMarks,
    command::{BackupChange, Rejection, Request},
    records::Generation,
};

impl Steps {
    /// Stops the backup if the target has seen changes that this site lacks. Returns the marks on the target.
    pub(crate) async fn check_history(&self) -> Result<Vec<Name>, BackupError> {
        let (listed, partition) = (self.repository.marks().await?, self.meta.partition());
        // Earlier generations were given up by a restore, a recovery or the operator.
        let current = listed.iter().filter_map(|name| {
            let Name::Mark(generation, position, branch) = *name else { return None };
            (generation.number >= self.backup.generation.number)
                .then(|| (*name, Mark { position, branch, ..Mark::default() }))
        });
        let current = Vec::from_iter(current);
        let marks = current.iter().map(|(_, mark)| (partition, *mark)).collect();
        let missing = self.meta.ask(CompareMarks { marks }).await?.missing;
        for (name, _) in current.into_iter().filter(|(_, mark)| missing.contains(mark)) {
            if !self.repository.is_forged(name).await? {
                return self.diverge().await;
            }
        }
        Ok(listed)
    }

    /// Writes the mark of the last change up to the entry `upto`, and returns its name. An older cluster has no marks.
    pub(crate) async fn put_mark(
        &self,
        generation: Generation,
        upto: u64,
        listed: &[Name],
    ) -> Result<Option<Name>, BackupError> {
        let Some(head) = self.meta.ask(CompareMarks { marks: Vec::new() }).await?.head else {
            return Ok(None);
        };
        let position = LogPosition { index: head.mark.position.index.min(upto), ..head.mark.position };
        let name = Name::Mark(generation, position, head.mark.branch);
        if listed.contains(&name) {
            return Ok(None);
        }
        self.repository.put_mark(name).await.map(|()| Some(name))
    }

    /// Comes before a checkpoint at the entry `upto`.
    pub(crate) async fn advance_mark(&self, upto: u64, listed: &[Name]) -> Result<(), BackupError> {
        let Some(own) = self.put_mark(self.backup.generation, upto, listed).await? else { return Ok(()) };
        match self.check_history().await {
            Ok(listed) => {
                for old in listed.into_iter().filter(|name| *name < own) {
                    self.repository.delete_mark(old).await?;
                }
                Ok(())
            }
            // The other site need not stop too.
            Err(error @ BackupError::Rejected(_)) => self.repository.delete_mark(own).await.and(Err(error)),
            Err(error) => Err(error),
        }
    }

    /// The root's settings stop all partitions.
    pub(crate) async fn diverge<T>(&self) -> Result<T, BackupError> {
        tracing::error!(
            "the backup has changes that this site lacks, so this site was reverted or cloned and no longer writes to it: see \
             \"holdfast status\""
        );
        let root = self.cluster_meta.partition(PartitionId::ROOT);
        root.request(Request::idempotent(BackupChange::Diverged.into())).await?;
        Err(Rejection::PreconditionFailed.into())
    }
}
