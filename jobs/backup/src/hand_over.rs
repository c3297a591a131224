//! Decides between a site that cancels its hand-over and one that takes it.
//!
//! The first writes a withdrawal and then lists the generations. The second writes its generation and then looks for the
//! withdrawal. So at least one of them sees the other, and they never both accept changes.

use crate::{BackupError, Origin, Recovery, Repository, coordinator::Steps};
use holdfast_meta_raft_archive::backup::{CheckpointName, Name};
use holdfast_meta_raft_machine::{
    ask::{BackupStateNow, HandOverNow},
    backup,
    command::{BackupChange, BackupStep, Request},
    records::{Generation, HandOver},
};

impl Repository {
    /// Whether the newest checkpoint's site may be handing over. It spares a restore beside a running site the replay.
    ///
    /// # Errors
    /// If the target fails.
    pub async fn has_offer(&self) -> Result<bool, BackupError> {
        match self.catalog().await?.chains.last() {
            Some(newest) => self.exists(Name::Offer(newest.checkpoint.generation.site)).await,
            None => Ok(false),
        }
    }

    /// Whether a site other than `sites` has begun a generation since a hand-over began.
    async fn is_taken(&self, hand_over: HandOver, sites: &[u64]) -> Result<bool, BackupError> {
        for generation in self.generations().await? {
            if hand_over.is_taken_by(generation, sites) && self.is_authentic(generation).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl Steps {
    /// Announces a hand-over on the target before its first checkpoint, or withdraws it. `announced` is the session's last one.
    pub(crate) async fn tend_hand_over(&self, announced: &mut Option<u64>) -> Result<(), BackupError> {
        match self.meta.glance(&HandOverNow {})?.filter(|_| self.meta.partition().is_root()) {
            Some(own) if own.is_cancelled => self.withdraw(own).await?,
            Some(own) if *announced != Some(own.id) => {
                self.repository.put_empty(Name::Offer(self.backup.generation.site)).await?;
                *announced = Some(own.id);
            }
            Some(_) | None => {}
        }
        Ok(())
    }

    /// Lets the site accept changes again, unless another site has taken over.
    async fn withdraw(&self, cancelled: HandOver) -> Result<(), BackupError> {
        // Another disk, or an older copy of the target, would not show the other site.
        self.check_generation().await?;
        let last = self
            .meta
            .glance(&BackupStateNow { queued_from: u64::MAX })?
            .and_then(|state| state.progress.checkpoint);
        if let Some(last) = last
            && !self.repository.exists(Name::Checkpoint(CheckpointName::of(&last))).await?
        {
            return self.restart().await;
        }
        self.repository.put_empty(Name::Withdrawal(cancelled.id)).await?;
        if self.repository.is_taken(cancelled, &[self.backup.generation.site]).await? {
            return self.stop_with(BackupStep::Superseded).await;
        }
        if let Err(error) = self.repository.delete(Name::Offer(self.backup.generation.site)).await {
            tracing::debug!(%error, "cannot delete the offer of a withdrawn hand-over");
        }
        self.meta
            .request(Request::idempotent(BackupChange::EndHandOver { id: cancelled.id }.into()))
            .await?
            .accepted()?;
        Ok(())
    }
}

impl Recovery {
    /// The hand-over that every restored partition is in, if the new `site` can still take it.
    ///
    /// # Errors
    /// If the target fails.
    pub async fn hand_over(&self, site: u64) -> Result<Option<HandOver>, BackupError> {
        let Some(offered) = backup::hand_over(self.root.state.state())? else { return Ok(None) };
        for part in self.parts() {
            let own = backup::hand_over(part.state.state())?;
            // The site can have been made writable again later.
            if !part.origin.is_newest() || own.is_none_or(|own| own.id != offered.id || own.is_cancelled) {
                return Ok(None);
            }
        }
        Ok((self.lost.is_empty() && self.root.origin.may_take(offered, site).await?).then_some(offered))
    }
}

impl Origin {
    /// Whether a hand-over is neither withdrawn nor taken by a third site.
    async fn may_take(&self, hand_over: HandOver, site: u64) -> Result<bool, BackupError> {
        let sites = [self.chain().checkpoint.generation.site, site];
        Ok(!self.repository.is_taken(hand_over, &sites).await?
            && !self.repository.exists(Name::Withdrawal(hand_over.id)).await?)
    }

    /// Call it after the claim of `claimed`. If the hand-over is no longer open, it deletes that marker and returns false.
    ///
    /// # Errors
    /// If the target fails.
    pub async fn confirm_hand_over(
        &self,
        hand_over: HandOver,
        claimed: Generation,
    ) -> Result<bool, BackupError> {
        if self.may_take(hand_over, claimed.site).await? {
            return Ok(true);
        }
        self.repository.delete(Name::Generation(claimed)).await.map(|()| false)
    }
}
