//! Gives each member a wall clock that jumps by months, and checks locks and dates against the true time.

use super::{MEMBERS, Planted, put_into};
use crate::Rng;
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{BucketId, DomainId, VersionId},
    kv::MemStore,
};
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    command::{Command, Demand, LogEntry, Outcome, Precondition, Request},
    records::{BucketConfig, LockMode, VersionName, Versioning},
    time::TrustedTime,
};
use std::collections::BTreeMap;

const DAY_MS: u64 = 24 * 3_600_000;
const START_MS: u64 = 20_000 * DAY_MS;
const STEP_MS: u64 = 100;
const RETENTION_MS: u64 = 200 * STEP_MS;
const LOCKED: BucketId = BucketId(2);
const KEY: &str = "ledger";

/// The true time at a step of the simulation.
pub fn true_ms(step: u64) -> u64 {
    START_MS + step * STEP_MS
}

/// The real time and the state of the clocks when an entry was proposed.
struct Proposal {
    at_ms: u64,
    /// The leader heard a majority of right clocks.
    knew_time: bool,
    deleted: Option<Written>,
}

#[derive(Clone, Copy)]
struct Written {
    version: VersionId,
    at_ms: u64,
    modified_ms: u64,
}

pub struct Clocks {
    rng: Rng,
    planted: Planted,
    offsets_ms: [i64; MEMBERS.len()],
    /// The step at which each member last proposed or applied an entry, or started.
    pub last_entry: [u64; MEMBERS.len()],
    /// By the entry's context.
    proposals: BTreeMap<Vec<u8>, Proposal>,
    versions: Vec<Written>,
    pub jumps: usize,
    pub locks_ended: usize,
}

impl Clocks {
    pub fn new(rng: Rng, planted: Planted) -> Self {
        let (offsets_ms, last_entry, proposals, versions) = Default::default();
        Self { rng, planted, offsets_ms, last_entry, proposals, versions, jumps: 0, locks_ended: 0 }
    }

    /// Sets one clock or all, or corrects them. A cluster is founded with the right time.
    pub fn fault(&mut self) {
        let size_ms = ((30 + self.rng.below(400)) * DAY_MS).cast_signed();
        let offset_ms = if self.rng.chance(50) { size_ms } else { -size_ms };
        match self.rng.below(150) {
            _ if self.versions.is_empty() => return,
            0..3 => self.offsets_ms[self.rng.below(MEMBERS.len() as u64) as usize] = offset_ms,
            3 => self.offsets_ms.fill(offset_ms),
            4..7 => return self.correct(),
            _ => return,
        }
        self.jumps += 1;
    }

    pub fn correct(&mut self) {
        self.offsets_ms.fill(0);
    }

    /// The entry of a leader that hears the members `heard`. It writes a locked version, and tries to delete an earlier one.
    pub fn entry(
        &mut self,
        step: u64,
        context: &[u8],
        leader: usize,
        heard: &[usize],
        state: &MemStore,
    ) -> LogEntry {
        let at_ms = true_ms(step);
        let wall_ms = |member: &usize| at_ms.saturating_add_signed(self.offsets_ms[*member]);
        let readings: Vec<u64> = heard.iter().map(wall_ms).collect();
        let stamp_ms = match self.planted == Planted::LeaderClockTrusted {
            true => wall_ms(&leader),
            false => TrustedTime::read(state).expect("memory reads").stamp(
                wall_ms(&leader),
                &readings,
                MEMBERS.len(),
            ),
        };
        let config = BucketConfig {
            versioning: Versioning::Enabled,
            object_lock: true,
            default_retention: Some((LockMode::Compliance, RETENTION_MS)),
            ..BucketConfig::default()
        };
        let deleted = self.versions.get(self.rng.below(self.versions.len() as u64 + 1) as usize).copied();
        let mut commands = vec![
            Command::RaiseClusterVersion { version: CLUSTER_VERSION },
            Command::MakeBucket {
                name: "locked".into(),
                domain: DomainId(1),
                chunker: ChunkerProfile::V1,
                config,
            },
            match self.planted == Planted::JumpAccepted {
                true => Command::ConfirmTime { time_ms: stamp_ms },
                false => Command::SettleTime,
            },
            put_into(LOCKED, KEY, step),
        ];
        commands.extend(deleted.map(|written| Command::DeleteVersion {
            bucket: LOCKED,
            key: KEY.into(),
            version: Some(VersionName::Id(written.version)),
            precondition: Precondition::default(),
            bypass: true,
            owner: String::new(),
            demand: Demand::None,
        }));
        let knew_time = 2 * readings.iter().filter(|reading| **reading == at_ms).count() > MEMBERS.len();
        self.proposals.insert(context.to_vec(), Proposal { at_ms, knew_time, deleted });
        let elapsed_ms = (step - std::mem::replace(&mut self.last_entry[leader], step)) * STEP_MS;
        LogEntry { stamp_ms, elapsed_ms, requests: commands.into_iter().map(Request::idempotent).collect() }
    }

    /// Checks the outcomes of [`Self::entry`] when the first member applies it.
    pub fn check(&mut self, context: &[u8], outcomes: &[Outcome]) -> Result<(), String> {
        let Some(Proposal { at_ms, knew_time, deleted }) = self.proposals.remove(context) else {
            return Ok(());
        };
        let mut outcomes = outcomes.iter().skip_while(|outcome| !matches!(outcome, Outcome::Committed(_)));
        let Some(Outcome::Committed(new)) = outcomes.next() else { return Err("a write failed".to_owned()) };
        if new.modified_ms < at_ms || (knew_time && new.modified_ms != at_ms) {
            return Err(format!("a version of {at_ms} is dated {}", new.modified_ms));
        }
        self.versions.push(Written { version: new.version, at_ms, modified_ms: new.modified_ms });
        let Some(old) = deleted else { return Ok(()) };
        let is_deleted = matches!(outcomes.next(), Some(Outcome::Removed(_)));
        self.locks_ended += usize::from(is_deleted);
        if is_deleted && at_ms < old.at_ms + RETENTION_MS {
            return Err(format!("a locked version of {} was deleted at {at_ms}", old.at_ms));
        }
        if !is_deleted && knew_time && old.modified_ms + RETENTION_MS <= at_ms {
            return Err(format!("a version of {} is still locked at {at_ms}", old.modified_ms));
        }
        Ok(())
    }
}
