//! The leader's deletion of expired objects, followed by the verification's search for orphans.

use super::{Call, Env, Failed, Planted, RETENTION_MS, leader::Session, site::Site};
use holdfast_core::ids::PackId;
use holdfast_meta_raft_archive::backup::{
    CheckpointName, METADATA, Name, PACKS, is_piece_needed, plan_expiry,
};
use holdfast_meta_raft_machine::{
    backup::{self, PackState},
    command::BackupStep,
    records::Checkpoint,
};

const DELETIONS_AT_ONCE: usize = 8;

enum Stage {
    Plan(CheckpointName),
    /// The retained checkpoints, and the last deletion of a pack that has expired.
    Pieces(Vec<CheckpointName>, Option<u64>),
    Packs(Option<u64>),
    Forget(Vec<PackId>),
    FindOrphans,
    Orphans(Vec<PackId>),
}

pub(super) struct Prune {
    stage: Stage,
    /// These are deleted before the stage begins.
    batch: Vec<Name>,
    /// The generation was checked for this batch.
    is_checked: bool,
}

impl Prune {
    pub fn new(current: CheckpointName) -> Self {
        Self { stage: Stage::Plan(current), batch: Vec::new(), is_checked: false }
    }

    /// Returns whether work is left.
    pub fn step(&mut self, session: Session, site: &mut Site, env: &mut Env) -> Call<bool> {
        if self.batch.is_empty() {
            self.is_checked = false;
            return self.advance(session, site, env);
        }
        if !self.is_checked {
            session.check_generation(site, env)?;
            self.is_checked = true;
            return Ok(true);
        }
        for _ in 0..self.batch.len().min(DELETIONS_AT_ONCE) {
            let name = self.batch.swap_remove(env.rng.below(self.batch.len() as u64) as usize);
            env.delete(name)?;
        }
        Ok(true)
    }

    fn advance(&mut self, session: Session, site: &mut Site, env: &mut Env) -> Call<bool> {
        self.stage = match std::mem::replace(&mut self.stage, Stage::FindOrphans) {
            Stage::Plan(current) => self.plan(current, site.backup().ok_or(Failed)?.header.clock_ms, env)?,
            Stage::Pieces(names, upto) => {
                let target = env.reach()?;
                let retained: Option<Vec<Checkpoint>> =
                    names.iter().map(|name| target.checkpoint(*name)).collect();
                if let Some(retained) = retained {
                    self.batch = target.names(METADATA);
                    self.batch.retain(|name| {
                        let Name::Piece(generation, stream, number) = *name else { return false };
                        !is_piece_needed(&retained, generation, stream, number)
                    });
                }
                Stage::Packs(if env.planted == Planted::EarlyRemoteDeletion { Some(u64::MAX) } else { upto })
            }
            Stage::Packs(None) => Stage::FindOrphans,
            Stage::Packs(Some(upto)) => {
                session.check_term(site)?;
                let (packs, _) = backup::deleted(&site.state, None, upto).expect("memory reads");
                self.batch = packs.iter().copied().map(Name::Pack).collect();
                if packs.is_empty() { Stage::FindOrphans } else { Stage::Forget(packs) }
            }
            Stage::Forget(packs) => {
                session.submit(BackupStep::Forget(packs), site, env)?;
                env.count("packs expired");
                Stage::FindOrphans
            }
            Stage::FindOrphans => {
                session.check_term(site)?;
                let pack = |name| if let Name::Pack(id) = name { Some(id) } else { None };
                let listed: Vec<PackId> = env.reach()?.names(PACKS).into_iter().filter_map(pack).collect();
                Stage::Orphans(site.packs_in_state(&listed, PackState::Unknown))
            }
            Stage::Orphans(packs) => {
                if !packs.is_empty() {
                    session.submit(BackupStep::Orphans(packs), site, env)?;
                    env.count("orphans");
                }
                return Ok(false);
            }
        };
        Ok(true)
    }

    fn plan(&mut self, current: CheckpointName, clock_ms: u64, env: &mut Env) -> Call<Stage> {
        let names = env.reach()?.checkpoint_names();
        let expiry = plan_expiry(names.clone(), current, clock_ms, RETENTION_MS);
        if expiry.retained.is_empty() {
            return Err(Failed);
        }
        let is_covered = |name: &CheckpointName| {
            let mut kept = expiry.retained.iter().filter(|kept| !expiry.checkpoints.contains(kept));
            kept.any(|kept| kept.shares_snapshot(name) && kept.index >= name.index)
                && expiry.floor.is_none_or(|floor| floor.index <= name.index)
        };
        let mut recent = names.iter().filter(|name| name.clock_ms + RETENTION_MS >= clock_ms);
        if let Some(name) = recent.find(|name| !is_covered(name)) {
            env.violate(format!("{name:?} expires within the retention"));
        }
        if let Some(Checkpoint { generation, mark, .. }) =
            expiry.floor.and_then(|name| env.target.checkpoint(name))
        {
            let known = env.floors.entry(generation).or_insert(mark);
            *known = std::cmp::max_by_key(*known, mark, |floor| floor.index);
        }
        env.plans.push((current, expiry.retained.clone()));
        self.batch = expiry.checkpoints.into_iter().map(Name::Checkpoint).collect();
        Ok(Stage::Pieces(expiry.retained, expiry.packs_upto))
    }
}
