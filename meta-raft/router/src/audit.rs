//! Copies the partitions' audit entries into the root's log.
//!
//! An entry is written with its change, in the partition. The copy gives readers one log with one numbering.

use crate::{Groups, ROOT, Router};
use holdfast_meta_raft_machine::{
    ask::{AuditAfter, AuditImported},
    command::DirectoryChange,
};

impl<G: Groups> Router<'_, G> {
    /// Copies the new entries of all partitions that are up.
    pub async fn import_audit(&self) -> Result<(), G::Error> {
        for partition in self.ready().await?.into_iter().filter(|id| !id.is_root()) {
            let mut after = self.0.ask(ROOT, AuditImported { partition }).await?;
            // A bounded number of pages, so that a busy partition cannot hold up a reader.
            for _ in 0..crate::ATTEMPTS {
                let entries = self.0.ask_if_up(partition, AuditAfter { after }).await?.unwrap_or_default();
                let Some(last) = entries.last().map(|entry| entry.number) else { break };
                self.note(DirectoryChange::ImportAudit { partition, after, entries }).await?;
                after = last;
            }
        }
        Ok(())
    }
}
