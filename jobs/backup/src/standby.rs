//! A standby is a restore that keeps running. It applies each new checkpoint, and compares the state's hash with it.
//!
//! Each partition has a directory with its state and a [`Position`]. After a crash the state can be ahead of the position, but
//! never behind it.

use crate::{BackupError, Catalog, PackCheck, Repository, coordinator::Steps, scratch::remove_dir};
use futures::{StreamExt, TryStreamExt, future::ready};
use holdfast_boxed::boxed;
use holdfast_core::{
    codec,
    ids::{HostId, PackId, PartitionId},
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_kv::durable;
use holdfast_meta_raft_archive::backup::{Chain, next_chain};
use holdfast_meta_raft_machine::{
    ask::ExpiringValue,
    backup::{self, BackupState},
    cluster_version::HAND_OVER,
    command::{Command, Request},
    partitions, query,
    records::{Generation, Pack, StandbyReport},
};
use holdfast_meta_raft_server::{MemberId, MetaConfig, MetaError, Restore};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

const POSITION_FILE: &str = "position.json";

/// While packs may be missing, the target is listed this often. The main site uploads them again when it notices.
const LIST_AGAIN_MS: u64 = 10 * 60 * 1000;

/// The main site lists the packs daily. If it has not for this long, the standby does.
const LISTING_VALID_MS: u64 = 26 * 60 * 60 * 1000;

/// A promotion lists up to this many packs of a partition itself, which takes seconds.
const LISTED_AT_PROMOTION_MAX: u64 = 50_000;

const LOOKUPS_AT_ONCE: usize = 16;

/// The main site forgets a standby that has not reported for this long.
const REPORT_KEPT_MS: u64 = 3 * 24 * 60 * 60 * 1000;

/// The last checkpoint at which a partition's state was checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Position {
    generation: Generation,
    index: u64,
    /// The packs at the last listing, and the later ones.
    packs: u64,
    /// Packs that the state needs and the target lacks.
    missing_packs: u64,
    listed_ms: u64,
}

impl Position {
    /// When the standby or the main site last found all packs on the target, unless that is too long ago or one was missed since.
    fn found_all_ms(&self, backup: &BackupState, now_ms: u64) -> Option<u64> {
        let verified_ms = backup
            .progress
            .verification
            .as_ref()
            .filter(|last| last.is_clean())
            .map_or(0, |last| last.began_ms);
        let is_clean =
            self.missing_packs == 0 && backup.progress.requeued.is_none() && backup.totals.lost_packs == 0;
        Some(self.listed_ms.max(verified_ms))
            .filter(|at_ms| is_clean && now_ms.abs_diff(*at_ms) < LISTING_VALID_MS)
    }
}

/// One partition's state.
struct Follower {
    state: Restore,
    position: Position,
}

fn config_of(standby: &Path, id: PartitionId) -> MetaConfig {
    let mut config =
        MetaConfig::new(standby.join(id.to_string()), MemberId(HostId::LOCAL.0), false, rand::random());
    // All partitions share one process.
    (config.tuning.block_cache_bytes, config.tuning.open_files) = (128 << 20, 1024);
    config
}

impl Follower {
    /// `None` unless the directory has a whole state.
    fn open(config: &MetaConfig) -> Option<Self> {
        let position = serde_json::from_slice(&std::fs::read(config.dir.join(POSITION_FILE)).ok()?).ok()?;
        let state = Restore::resume(config)
            .inspect_err(|error| tracing::warn!(%error, "cannot open the standby's state"));
        Some(Self { state: state.ok()?, position })
    }

    /// Replaces the directory's contents with the state at the end of a chain.
    async fn load(repository: &Repository, chain: &Chain, config: &MetaConfig) -> Result<Self, BackupError> {
        // Without it, a directory that is half removed or half loaded is never used.
        let file = config.dir.join(POSITION_FILE);
        if file.exists() {
            let removed = std::fs::remove_file(&file).and_then(|()| durable::sync_dir(&config.dir));
            removed.map_err(|source| MetaError::Io { path: file, source })?;
        }
        let replay = repository.replay(chain, chain.end().index, config).await?;
        replay.damage.map_or(Ok(()), Err)?;
        let generation = chain.checkpoint.generation;
        let position =
            Position { generation, index: chain.end().index, packs: 0, missing_packs: 0, listed_ms: 0 };
        let mut follower = Self { state: replay.state, position };
        follower.list_packs(repository).await.map(|()| follower)
    }

    async fn list_packs(&mut self, repository: &Repository) -> Result<(), BackupError> {
        let PackCheck { packs, missing, .. } = repository.check_packs(self.state.state()).await?;
        self.position = Position { packs, missing_packs: missing, listed_ms: unix_ms(), ..self.position };
        Ok(())
    }

    /// Advances to the recovery point. `None` if no log leads there from this state.
    async fn advance(
        mut self,
        repository: &Repository,
        catalog: &Catalog,
    ) -> Result<Option<Self>, BackupError> {
        while let Some(chain) = next_chain(&catalog.chains, self.position.generation, self.position.index) {
            let replay = repository.continue_replay(chain, self.state, self.position.index).await?;
            self.state = replay.state;
            let registered = replay.registered.unwrap_or_default();
            self.position.packs += registered.len() as u64;
            self.position.missing_packs += self.count_missing(repository, registered).await?;
            self.position.index = chain.end().index;
            if Some(chain) == catalog.chains.last() {
                return Ok(Some(self));
            }
        }
        Ok(None)
    }

    async fn count_missing(&self, repository: &Repository, ids: Vec<PackId>) -> Result<u64, BackupError> {
        let (packs, mut needed) = (&repository.packs(), Vec::new());
        for id in ids {
            needed.extend(
                query::pack(self.state.state(), id)?
                    .filter(Pack::needs_backup)
                    .map(|pack| (id, pack.bytes_without_parity())),
            );
        }
        let lookups = futures::stream::iter(needed)
            .map(|(id, bytes)| packs.has(id, bytes))
            .buffer_unordered(LOOKUPS_AT_ONCE);
        lookups.try_fold(0, |missing, is_there| ready(Ok(missing + u64::from(!is_there)))).await
    }

    fn save(&self, config: &MetaConfig) -> Result<(), BackupError> {
        self.state.state().database().sync()?;
        let (path, text) = (config.dir.join(POSITION_FILE), serde_json::json!(self.position).to_string());
        Ok(durable::replace(&path, text.as_bytes(), 0o600)
            .map_err(|source| MetaError::Io { path, source })?)
    }

    fn found_all_ms(&self) -> Result<Option<u64>, BackupError> {
        let backup = backup::state(self.state.state(), u64::MAX)?;
        Ok(backup.and_then(|backup| self.position.found_all_ms(&backup, unix_ms())))
    }
}

/// A copy in `config.dir` of the standby's state of a partition, advanced to the recovery point, with its
/// [`crate::Origin::packs_found_ms`]. The standby stays as it is. `None` if the partition must be replayed from its snapshot.
#[boxed]
pub(crate) async fn promote(
    standby: &Path,
    id: PartitionId,
    repository: &Repository,
    catalog: &Catalog,
    config: &MetaConfig,
) -> Result<Option<(Restore, Option<u64>)>, BackupError> {
    let Some(Follower { state, position }) = Follower::open(&config_of(standby, id)) else { return Ok(None) };
    remove_dir(&config.dir)?;
    let copy = Follower { state: state.copy_to(config)?, position };
    drop(state);
    match copy.advance(repository, catalog).await {
        Ok(Some(copy)) => {
            let found_ms = copy.found_all_ms()?.filter(|_| copy.position.packs > LISTED_AT_PROMOTION_MAX);
            Ok(Some((copy.state, found_ms)))
        }
        Err(error @ (BackupError::Store(_) | BackupError::Refused(_))) => Err(error),
        Err(error) => {
            tracing::warn!(partition = %id, %error, "cannot use the standby's state; replaying the partition");
            Ok(None)
        }
        Ok(None) => Ok(None),
    }
}

/// The result of a round.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StandbyState {
    /// The site that it follows.
    pub site: u64,
    /// It has every change that was acknowledged before this time.
    pub time_ms: u64,
    pub missing_packs: u64,
    /// Every partition is in the same hand-over.
    pub is_handed_over: bool,
}

pub struct Standby {
    dir: PathBuf,
    repository: Repository,
    followers: BTreeMap<PartitionId, Follower>,
    /// The snapshots that it has loaded.
    pub loads: u64,
    /// How often a log was damaged, or gave another state than its checkpoint.
    pub faults: u64,
}

impl Standby {
    pub fn new(dir: PathBuf, repository: Repository) -> Self {
        Self { dir, repository, followers: BTreeMap::new(), loads: 0, faults: 0 }
    }

    /// Advances every partition to its newest checkpoint. It only reads the target.
    ///
    /// # Errors
    /// If the target or the disk fails, or a partition cannot be restored. The next call continues.
    #[boxed]
    pub async fn round(&mut self) -> Result<StandbyState, BackupError> {
        let (root, time_ms) = self.follow(PartitionId::ROOT, self.repository.clone()).await?;
        let (site, missing_packs) = (root.position.generation.site, root.position.missing_packs);
        let (records, hand_over) =
            (partitions::all(root.state.state())?, backup::hand_over(root.state.state())?);
        let offered = hand_over.filter(|own| !own.is_cancelled).map(|own| own.id);
        let mut state = StandbyState { site, time_ms, missing_packs, is_handed_over: offered.is_some() };
        for (id, record) in records.into_iter().filter(|(id, record)| !id.is_root() && record.is_ready()) {
            let repository = self.repository.part(id, self.repository.key().for_partition(record.nonce));
            let (part, time_ms) = self.follow(id, repository).await?;
            // A partition that has just opened has no time yet.
            state.time_ms = if time_ms == 0 { state.time_ms } else { state.time_ms.min(time_ms) };
            state.missing_packs += part.position.missing_packs;
            state.is_handed_over &= backup::hand_over(part.state.state())?.map(|own| own.id) == offered;
        }
        Ok(state)
    }

    /// Advances one partition, and returns it with its time.
    async fn follow(
        &mut self,
        id: PartitionId,
        repository: Repository,
    ) -> Result<(&Follower, u64), BackupError> {
        let (catalog, config) = (repository.catalog().await?, config_of(&self.dir, id));
        let newest = catalog.newest()?;
        let known = self.followers.remove(&id).or_else(|| Follower::open(&config));
        let saved = known.as_ref().map(|known| known.position);
        let advanced = match known {
            Some(known) => known.advance(&repository, &catalog).await,
            None => Ok(None),
        };
        let mut follower = match advanced {
            Ok(Some(follower)) => follower,
            Err(error) if !error.is_damage() && !matches!(error, BackupError::Meta(_)) => return Err(error),
            unusable => {
                if let Err(error) = unusable {
                    tracing::error!(partition = %id, %error, "the standby cannot continue from its state");
                    self.faults += 1;
                }
                tracing::info!(partition = %id, "loading the newest snapshot");
                self.loads += 1;
                Follower::load(&repository, &catalog.chains[newest.chain], &config).await?
            }
        };
        if follower.found_all_ms()?.is_none()
            && unix_ms().abs_diff(follower.position.listed_ms) > LIST_AGAIN_MS
        {
            follower.list_packs(&repository).await?;
        }
        if saved != Some(follower.position) {
            follower.save(&config)?;
        }
        Ok((self.followers.entry(id).or_insert(follower), newest.time_ms))
    }
}

impl Steps {
    /// Copies the reports of this site's standbys from the target to the metadata, where the status finds them.
    pub(crate) async fn collect_reports(&self) -> Result<(), BackupError> {
        if !self.meta.partition().is_root() || self.meta.cluster_version() < HAND_OVER {
            return Ok(());
        }
        let (mut reports, key) = (self.repository.reports().await?, StandbyReport::KEY.to_owned());
        reports.retain(|report| {
            report.site == self.backup.generation.site
                && unix_ms().saturating_sub(report.reported_ms) < REPORT_KEPT_MS
        });
        let value = (!reports.is_empty()).then(|| codec::encode(&reports));
        let expected = self.meta.ask(ExpiringValue { key: key.clone() }).await?;
        if value != expected {
            let swap = Command::SwapExpiring { key, expected, value, for_ms: REPORT_KEPT_MS };
            self.meta.request(Request::idempotent(swap)).await?.accepted()?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_meta_raft_machine::records::{Backup, BackupKey, BackupPhase, BackupTarget, Verification};

    #[test]
    fn only_a_recent_listing_without_a_later_miss_is_trusted() {
        const NOW_MS: u64 = 10 * LISTING_VALID_MS;
        let (generation, recent, old) =
            (Generation { number: 1, site: 1 }, NOW_MS - 1, NOW_MS - LISTING_VALID_MS);
        let backup = Backup {
            target: BackupTarget::Directory { path: String::new() },
            access: None,
            key: BackupKey([0; 32]),
            limits: Default::default(),
            phase: BackupPhase::Following { since: 1 },
            changed_ms: 0,
            run: 1,
            generation,
            is_claimed: true,
            refilling: false,
            jobs_paused: false,
        };
        let (totals, progress, header) = Default::default();
        let mut state = BackupState { backup, totals, progress, header, oldest_queued: None };
        for (listed_ms, missing_packs, began_ms, packs_missing, requeued, expected) in [
            (recent, 0, old, 0, None, Some(recent)),
            (old, 0, recent, 0, None, Some(recent)),
            (old, 0, old, 0, None, None),
            (old, 0, recent, 1, None, None),
            (recent, 1, recent, 0, None, None),
            (recent, 0, recent, 1, Some(1), None),
        ] {
            state.progress.verification =
                Some(Verification { began_ms, packs_missing, ..Verification::default() });
            state.progress.requeued = requeued;
            let position = Position { generation, index: 1, packs: 1, missing_packs, listed_ms };
            assert_eq!(position.found_all_ms(&state, NOW_MS), expected, "{position:?}, {:?}", state.progress);
        }
    }
}
