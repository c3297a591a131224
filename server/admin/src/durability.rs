//! The durability estimate, for `holdfast durability`, `status` and the admin API.

use crate::{AdminError, Cluster, Code, error::fail};
use holdfast_meta_raft_machine::ask::{BackupStateNow, DegradedPacks, PackOf};
use holdfast_meta_raft_server::MetaError;
use holdfast_server_health::{
    Facts,
    figures::{DurabilityReport, Figures},
    tolerance,
};

/// How many of the most endangered packs are read.
const PACKS_READ: u32 = 32;

impl Cluster {
    async fn figures(&self, facts: &Facts) -> Result<Option<Figures>, AdminError> {
        let mut packs = Vec::new();
        if facts.packs.degraded > 0 {
            let worst =
                self.metadata().ask_each(DegradedPacks { after: None, limit: PACKS_READ }).await?.concat();
            let reads: Vec<_> = worst.iter().map(|(_, id)| self.meta.ask(PackOf { id: *id })).collect();
            let found = futures::future::try_join_all(reads).await?;
            packs.extend(worst.iter().zip(found).filter_map(|((_, id), pack)| Some((*id, pack?))));
        }
        let Some(mut figures) = Figures::of(facts, &packs) else { return Ok(None) };
        match self.meta.ask(BackupStateNow { queued_from: u64::MAX }).await {
            Ok(Some(mut state)) => {
                // The report covers all partitions.
                if let Some(report) = &facts.backup {
                    (state.totals, state.progress) = (report.totals, report.progress.clone());
                }
                figures.observe_backup(&state, facts.now_ms);
            }
            // A member of an older release refuses the question. Its cluster has no backup.
            Ok(None) | Err(MetaError::Refused(_)) => {}
            Err(error) => return Err(error.into()),
        }
        Ok(Some(figures))
    }

    /// The `durable` line of `status`, if there is a pool.
    pub(super) async fn durability_line(&self, facts: &Facts) -> Result<Option<String>, AdminError> {
        Ok(self.figures(facts).await?.map(|figures| figures.report().line()))
    }

    /// The estimate, with some inputs overridden as NAME=VALUE.
    pub async fn durability(&self, what_if: &[String]) -> Result<DurabilityReport, AdminError> {
        let facts = self.facts().await?;
        let Some(mut figures) = self.figures(&facts).await? else {
            return fail(Code::NoPool, "there is no pool yet: create one with \"holdfast pool create\"");
        };
        for text in what_if {
            figures.suppose(text).map_err(AdminError::invalid)?;
        }
        let hosts_may_be_down = what_if.is_empty().then(|| tolerance::of_cluster(&facts, &facts.liveness()));
        let estimate = move || DurabilityReport {
            eleven_nines: Some(figures.eleven_nines()),
            hosts_may_be_down,
            ..figures.report()
        };
        match tokio::task::spawn_blocking(estimate).await {
            Ok(report) => Ok(report),
            Err(error) => fail(Code::Internal, format!("the estimate failed: {error}")),
        }
    }
}
