//! The backup to a second site: the production state machine, tracker, retention and format, against a faulty target.
//!
//! The work of the leader and the shippers is cut into steps, between which anything may happen. At random steps the site is
//! destroyed, and the run continues on a site that is restored from the target's bytes. A standby follows, and
//! hand-overs race with their cancellations. When the faults end, everything that
//! has expired must leave the target.

mod follower;
mod hand_over;
mod leader;
mod prune;
mod restore;
mod shipper;
mod site;
mod target;

use crate::Rng;
use follower::Follower;
use hand_over::Takeover;
use holdfast_meta_raft_archive::backup::{CHECKPOINTS, CheckpointName, GENERATIONS, METADATA, Name, PACKS};
use holdfast_meta_raft_machine::{
    command::{BackupChange, BackupStep},
    records::{BackupKey, BackupLimits, BackupPhase, BackupTarget, Checkpoint, Generation, LogMark},
};
use leader::Leader;
use shipper::Shipper;
use site::{GROUPS, History, Records, Site};
use std::{collections::BTreeMap, fmt::Write as _};
use target::Target;

const KEY: BackupKey = BackupKey([7; 32]);
const RETENTION_MS: u64 = BackupLimits::RETENTION_MIN_MS;

/// A run lasts about four times the retention.
const STEPS: u64 = 1000;
const STEP_MS: u64 = 250;

/// After the faults, time passes faster. The limit is far more than expiry needs.
const CALM_STEPS_MAX: u64 = 2000;
const CALM_STEP_MS: u64 = 1000;

/// Steps between two audits of the target.
const AUDIT_EVERY: u64 = 20;

/// The events that a set of seeds must reach.
pub const EVENTS: [&str; 25] = [
    "object written",
    "pack compacted",
    "pack held",
    "pack uploaded",
    "pack already there",
    "checkpoint",
    "log resumed",
    "log gap",
    "late write",
    "deposed leader wrote",
    "released",
    "target wiped",
    "restarted",
    "local recovery",
    "restored newest",
    "restored to a time",
    "superseded",
    "orphans",
    "packs expired",
    "followed",
    "follower loaded",
    "hand-over cancelled",
    "hand-over taken",
    "takeover crashed",
    "takeover refused",
];

/// A bug that a run plants, to show that the checks would find it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Planted {
    Nothing,
    /// A checkpoint does not wait for queued packs.
    EarlyCheckpoint,
    /// A deleted pack leaves the target while a retained snapshot needs it.
    EarlyRemoteDeletion,
    /// A queued pack is deleted before its upload.
    DeletedQueuedPack,
    /// A cancelled hand-over ends without a look at the generations.
    UncheckedCancellation,
    /// A standby takes its log index into another generation.
    FollowedAcrossGenerations,
}

/// The result of a run. Equal seeds give equal reports.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    pub trace: String,
    /// How often each of [`EVENTS`] happened.
    pub counts: BTreeMap<&'static str, usize>,
    pub violation: Option<String>,
}

/// A call failed or its answer was lost, so it may have taken effect.
struct Failed;

type Call<T> = Result<T, Failed>;

/// Everything that outlives a site.
struct Env {
    rng: Rng,
    planted: Planted,
    now_ms: u64,
    is_calm: bool,
    target: Target,
    /// The true log of each generation.
    histories: BTreeMap<Generation, History>,
    /// Each application of the retention: its recovery point, and the checkpoints that it retained.
    plans: Vec<(CheckpointName, Vec<CheckpointName>)>,
    /// The mark before which each generation's times have expired.
    floors: BTreeMap<Generation, LogMark>,
    /// This generation and earlier ones were lost with the target.
    wiped: Option<Generation>,
    report: Report,
}

impl Env {
    fn note(&mut self, text: &str) {
        let _infallible = writeln!(self.report.trace, "{} {text}", self.now_ms);
    }

    fn count(&mut self, event: &'static str) {
        self.note(event);
        *self.report.counts.entry(event).or_default() += 1;
    }

    fn violate(&mut self, text: String) {
        self.note(&format!("VIOLATION {text}"));
        self.report.violation.get_or_insert(text);
    }

    /// A time up to `ms` from now.
    fn within(&mut self, ms: u64) -> u64 {
        self.now_ms + self.rng.below(ms)
    }
}

/// A site and its processes.
struct Cluster {
    site: Site,
    leader: Leader,
    /// An earlier leader, and when it notices.
    deposed: Option<(Leader, u64)>,
    shippers: Vec<Shipper>,
    /// The local archive's state, and when the metadata is lost and recovered from it.
    archive: Option<(Records, u64)>,
}

impl Cluster {
    fn new(site: Site) -> Self {
        let shippers = (0..GROUPS).map(Shipper::new).collect();
        Self { leader: Leader::new(site.term), site, deposed: None, shippers, archive: None }
    }

    fn step(&mut self, env: &mut Env) {
        let site = &mut self.site;
        match env.rng.below(40) {
            0..=6 if !env.is_calm => site.put(env),
            7 if !env.is_calm => site.delete(env),
            8 | 9 if !env.is_calm => site.compact(env),
            10..=12 => site.collect(env),
            // A recovery cannot bring back the shards of a deleted pack.
            13 | 14 if self.archive.is_none() => site.delete_packs(env),
            _ => {}
        }
        self.shippers.iter_mut().for_each(|shipper| shipper.step(site, env));
        self.leader.step(site, env);
        self.deposed.take_if(|(_, until_ms)| *until_ms < env.now_ms);
        if let Some((deposed, _)) = &mut self.deposed {
            deposed.step(site, env);
        }
        if let Some((records, _)) = self.archive.take_if(|(_, at_ms)| *at_ms < env.now_ms) {
            site.recover(records, env);
            (self.leader, self.deposed) = (Leader::new(site.term), None);
            env.count("local recovery");
        }
    }
}

struct World {
    env: Env,
    cluster: Cluster,
    /// A site that was given up, and when it returns.
    old: Option<(Cluster, u64)>,
    follower: Option<Follower>,
    takeover: Option<Takeover>,
}

fn backup_target() -> BackupTarget {
    BackupTarget::Directory { path: "/backup".into() }
}

/// Runs one seed.
pub fn run(seed: u64, planted: Planted) -> Report {
    let env = Env {
        rng: Rng::new(seed),
        planted,
        now_ms: 1_000_000,
        is_calm: false,
        target: Target::default(),
        histories: BTreeMap::new(),
        plans: Vec::new(),
        floors: BTreeMap::new(),
        wiped: None,
        report: Report::default(),
    };
    let mut world = World {
        cluster: Cluster::new(Site::found(env.now_ms)),
        env,
        old: None,
        follower: None,
        takeover: None,
    };
    if let Err(text) = world.run() {
        world.env.violate(text);
    }
    world.env.report
}

impl World {
    fn run(&mut self) -> Result<(), String> {
        for step in 0..STEPS {
            self.step(STEP_MS)?;
            self.disturb()?;
            if step.is_multiple_of(AUDIT_EVERY) {
                self.env.audit(&self.cluster.site)?;
            }
        }
        self.converge()?;
        self.env.audit(&self.cluster.site)?;
        self.env.restore_site(&self.cluster.site, None).map(drop)
    }

    fn step(&mut self, elapsed_ms: u64) -> Result<(), String> {
        self.env.now_ms += elapsed_ms;
        self.env.land_late_writes();
        self.cluster.step(&mut self.env);
        self.step_hand_over()?;
        let env = &mut self.env;
        if env.rng.chance(5) {
            self.follower = Follower::step(self.follower.take(), env)?;
        }
        if let Some((old, _)) = self.old.as_mut().filter(|(_, at_ms)| *at_ms <= env.now_ms) {
            old.step(env);
        }
        if self
            .old
            .take_if(|(old, _)| old.site.phase() == BackupPhase::Superseded && env.rng.chance(10))
            .is_some()
        {
            env.count("superseded");
        }
        match self.cluster.site.phase() {
            BackupPhase::Superseded if self.takeover.is_none() => {
                return Err("the newest site was superseded".to_owned());
            }
            BackupPhase::Off if env.rng.chance(3) => {
                let (target, site) = (backup_target(), env.rng.bits());
                let limits = BackupLimits { retention_ms: RETENTION_MS, bytes_per_s: 0 };
                let enable = BackupChange::Enable { target, access: None, limits, key: KEY, site };
                self.cluster.site.command(env.now_ms, enable.into());
            }
            BackupPhase::Off
            | BackupPhase::Scanning { .. }
            | BackupPhase::Seeding
            | BackupPhase::Following { .. }
            | BackupPhase::Diverged
            | BackupPhase::Superseded
            | BackupPhase::ReadOnly => {}
        }
        env.report.violation.clone().map_or(Ok(()), Err)
    }

    /// Sometimes starts a fault.
    fn disturb(&mut self) -> Result<(), String> {
        let (env, cluster) = (&mut self.env, &mut self.cluster);
        let Some(state) = cluster.site.backup() else { return Ok(()) };
        let reported = env.reported(&cluster.site);
        // These faults need an operator's decision during a hand-over, which accepts that changes are lost.
        let is_moving = self.takeover.is_some() || cluster.site.hand_over().is_some();
        match env.rng.below(2000) {
            51..=55 if is_moving => {}
            56..=61 if self.takeover.is_some() => {}
            62..=73
                if reported.is_some() && !is_moving && cluster.archive.is_none() && self.old.is_none() =>
            {
                cluster.site.command(env.now_ms, BackupChange::HandOver { id: env.rng.bits() }.into());
            }
            0..=3 => env.target.down_until_ms = env.within(20_000),
            4..=19 => env.target.flaky_until_ms = env.within(8_000),
            20..=31 => {
                let shipper = env.rng.below(u64::from(GROUPS)) as usize;
                cluster.shippers[shipper].stalled_until_ms = env.within(20_000);
            }
            32..=43 => {
                cluster.site.elect(env.now_ms);
                let earlier = std::mem::replace(&mut cluster.leader, Leader::new(cluster.site.term));
                cluster.deposed = Some((earlier, env.within(4_000)));
            }
            44..=47 => cluster.site.compacted = cluster.site.applied(),
            48..=50 if matches!(state.backup.phase, BackupPhase::Following { .. }) => {
                let release = BackupChange::Step { run: state.backup.run, step: BackupStep::Release };
                cluster.site.command(env.now_ms, release.into());
                env.count("released");
            }
            51 => {
                cluster.site.command(env.now_ms, BackupChange::Disable.into());
            }
            52..=54 if cluster.archive.is_none() => {
                cluster.archive = Some((cluster.site.records(), env.within(10_000)));
            }
            // A wipe also removes the markers that stop other writers, so there must be none.
            55 if reported.as_ref().is_some_and(|last| state.backup.continues(last))
                && cluster.archive.is_none()
                && cluster.deposed.is_none()
                && self.old.is_none() =>
            {
                (env.target, env.wiped) = (Target::default(), Some(state.backup.generation));
                env.count("target wiped");
            }
            56..=61 => {
                if let Some(reported) = reported {
                    self.destroy(&reported)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Gives the site up, and continues on a restored one.
    fn destroy(&mut self, reported: &Checkpoint) -> Result<(), String> {
        let env = &mut self.env;
        let number = env.target.generations().last().map_or(0, |last| last.number) + 1;
        let generation = Generation { number, site: env.rng.bits() };
        env.target.supersede(generation);
        let back_ms = env.rng.below(RETENTION_MS);
        let at = env.rng.chance(50).then_some(reported.mark.time_ms - back_ms);
        let site = env.restore_site(&self.cluster.site, at)?;
        let old = self.switch_to(site, generation);
        let env = &mut self.env;
        // If two sites write a marker at the same time, either may win.
        let returns = env.rng.chance(50) && !old.leader.is_claiming();
        let away_ms = if env.rng.chance(50) { 1 } else { 2 * RETENTION_MS };
        self.old = returns.then_some((old, env.within(away_ms)));
        Ok(())
    }

    /// Starts a restored site whose marker is on the target, and returns the old one.
    fn switch_to(&mut self, mut site: Site, generation: Generation) -> Cluster {
        let (now_ms, target) = (self.env.now_ms, backup_target());
        if let Some(hand_over) = site.hand_over() {
            site.command(now_ms, BackupChange::EndHandOver { id: hand_over.id }.into());
        }
        site.take_over(now_ms);
        site.command(
            now_ms,
            BackupChange::Restored { target, access: None, key: KEY, generation, read_only: false }.into(),
        );
        Cluster { deposed: None, archive: None, ..std::mem::replace(&mut self.cluster, Cluster::new(site)) }
    }

    /// Ends the faults, and waits until all that is on the target now has expired, except the site's packs.
    fn converge(&mut self) -> Result<(), String> {
        self.env.is_calm = true;
        let mut left = [CHECKPOINTS, METADATA, PACKS].map(|prefix| self.env.target.names(prefix)).concat();
        for step in 0..CALM_STEPS_MAX {
            self.step(CALM_STEP_MS)?;
            if !step.is_multiple_of(AUDIT_EVERY) {
                continue;
            }
            self.env.audit(&self.cluster.site)?;
            // A takeover that began among the faults can still bring back an earlier state, with other packs.
            let packs: Vec<Name> =
                self.cluster.site.packs().into_iter().map(|(id, _)| Name::Pack(id)).collect();
            left.retain(|name| self.env.target.object(*name).is_some() && !packs.contains(name));
            let reported = self.env.reported(&self.cluster.site);
            let is_current = reported.is_some_and(|last| last.mark.time_ms + RETENTION_MS > self.env.now_ms);
            if left.is_empty() && is_current && self.old.is_none() && self.takeover.is_none() {
                return Ok(());
            }
        }
        Err(format!(
            "the backup did not settle: left {left:?}, old site {:?}, markers {:?}, state {:?}",
            self.old.as_ref().map(|(old, _)| old.site.phase()),
            self.env.target.names(GENERATIONS),
            self.cluster.site.backup(),
        ))
    }
}
