//! Copies the partitions' audit entries into the root's log.
//!
//! An entry is written with its change, in the partition. The copy gives readers one log with one numbering.

use crate::{Groups, ROOT, Router};
use holdfast_meta_raft_machine::{
    ask::{AuditAfter, AuditEntries, AuditImported},
    audit_log::AuditPage,
    command::DirectoryChange,
};

impl<G: Groups> Router<'_, G> {
    /// Copies the new entries of all partitions that are up.
    pub async fn import_audit(&self) -> Result<(), G::Error> {
        for partition in self.ready().await?.into_iter().skip(1) {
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

    /// On a member, a first page includes everything that was acknowledged before the call. Only members may import.
    pub(crate) async fn audit_page(&self, query: AuditEntries) -> Result<AuditPage, G::Error> {
        if query.before.is_none() {
            let _the_leader_repeats_it = self.import_audit().await;
        }
        self.0.ask(ROOT, query).await
    }
}
