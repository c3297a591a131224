//! The operators of a planned move. One cancels the hand-over and the other takes it, each at any time.

use super::{World, site::Site};
use holdfast_meta_raft_archive::backup::Name;
use holdfast_meta_raft_machine::{
    command::BackupChange,
    records::{BackupPhase, Generation, HandOver},
};

/// A restore at the other site, cut where it waits.
pub(super) struct Takeover {
    site: u64,
    stage: Stage,
    /// Its last marker, which stays on the target after a crash.
    marker: Option<Generation>,
}

enum Stage {
    Replay,
    Claim(Site, HandOver),
    Confirm(Site, HandOver),
}

impl World {
    pub(super) fn step_hand_over(&mut self) -> Result<(), String> {
        let env = &mut self.env;
        let old = self.old.iter_mut().map(|(old, _)| &mut old.site);
        for site in old.chain([&mut self.cluster.site]) {
            let is_racing = self.takeover.is_some() || site.is_replaced;
            if let Some(HandOver { id, .. }) = site.hand_over().filter(|own| !own.is_cancelled)
                && (env.is_calm || env.rng.below(if is_racing { 8 } else { 100 }) == 0)
            {
                site.command(env.now_ms, BackupChange::CancelHandOver { id }.into());
            }
        }
        let site = &self.cluster.site;
        let is_ready =
            site.hand_over().zip(env.reported(site)).is_some_and(|(own, last)| last.mark.index >= own.index);
        if self.takeover.is_none() && is_ready && !env.is_calm && env.rng.chance(20) {
            self.takeover = Some(Takeover { site: env.rng.bits(), stage: Stage::Replay, marker: None });
        }
        let Some(mut takeover) = self.takeover.take_if(|_| env.rng.chance(15)) else { return Ok(()) };
        if matches!(takeover.stage, Stage::Claim(..) | Stage::Confirm(..))
            && !env.is_calm
            && env.rng.chance(20)
        {
            takeover.stage = Stage::Replay;
            env.count("takeover crashed");
        }
        self.takeover = self.take_over(takeover)?;
        Ok(())
    }

    fn may_take(&self, hand_over: HandOver, restored: &Site, site: u64) -> bool {
        let sites = [restored.backup().map_or(0, |state| state.backup.generation.site), site];
        self.env.target.object(Name::Withdrawal(hand_over.id)).is_none()
            && !self.env.target.generations().into_iter().any(|marker| hand_over.is_taken_by(marker, &sites))
    }

    /// Takes one step. `None` if the restore has ended.
    fn take_over(
        &mut self,
        Takeover { site, stage, mut marker }: Takeover,
    ) -> Result<Option<Takeover>, String> {
        let stage = match stage {
            // If two sites write a marker at the same time, either may win.
            stage @ Stage::Claim(..) if self.cluster.leader.is_claiming() => stage,
            Stage::Replay => {
                let restored = self.env.restore_site(&self.cluster.site, None)?;
                match restored
                    .hand_over()
                    .filter(|own| !own.is_cancelled && self.may_take(*own, &restored, site))
                {
                    Some(hand_over) => Stage::Claim(restored, hand_over),
                    None if marker.is_some() => return self.force(),
                    None => return Ok(None),
                }
            }
            Stage::Claim(restored, hand_over) => {
                let number = self.env.target.generations().last().map_or(0, |last| last.number) + 1;
                self.env.target.supersede(*marker.insert(Generation { number, site }));
                Stage::Confirm(restored, hand_over)
            }
            Stage::Confirm(restored, hand_over) => {
                let generation = marker.expect("it has claimed");
                if self.may_take(hand_over, &restored, site) {
                    if restored.objects() != self.cluster.site.objects() {
                        return Err("a hand-over has lost an acknowledged change".to_owned());
                    }
                    let mut old = self.switch_to(restored, generation);
                    old.site.is_replaced = true;
                    self.old = Some((old, self.env.now_ms));
                    self.env.count("hand-over taken");
                    return Ok(None);
                }
                self.env.target.remove_marker(generation);
                self.env.count("takeover refused");
                let has_marker = self.env.target.generations().iter().any(|marker| marker.site == site);
                return if has_marker || self.cluster.site.phase() == BackupPhase::Superseded {
                    self.force()
                } else {
                    Ok(None)
                };
            }
        };
        Ok(Some(Takeover { site, stage, marker }))
    }

    /// A failed takeover has stopped the old site, so the operator restores with `--force`.
    fn force(&mut self) -> Result<Option<Takeover>, String> {
        let reported = self.env.reported(&self.cluster.site).ok_or("there is no recovery point")?;
        self.destroy(&reported).map(|()| None)
    }
}
