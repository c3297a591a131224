//! The metadata leader's part of the backup: its phases, the log, checkpoints, and when the slower jobs run.

mod backlog;
mod following;
mod root_gate;
mod steps;

pub(crate) use steps::Steps;

use crate::{
    BackupError, Repository, history,
    pacer::{PACE, QUICK_PACE},
    problems::Problems,
};
use backlog::Backlog;
use following::Following;
use holdfast_boxed::boxed;
use holdfast_core::ids::PartitionId;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::targets::{Remote, is_same_store};
use holdfast_gateway_pipeline::engine::Engine;
use holdfast_meta_raft_machine::{
    ask::{BackupNow, BackupStateNow, IdentitiesAfter, PartitionsNow},
    backup::{BackupState, PACKS_MAX},
    command::{BackupChange, BackupStep, Request},
    records::{Backup, BackupPhase, BackupTarget, Checkpoint, Generation, RemoteAccess},
};
use holdfast_meta_raft_server::MetaHandle;
use holdfast_net_timers::next_tick;
use root_gate::RootGate;
use std::{
    collections::BTreeSet,
    path::PathBuf,
    time::{Duration, Instant},
};
use steps::submit;
use tokio::time::sleep;

/// How often the target is checked while there is no checkpoint to write.
const CHECK_EVERY: Duration = Duration::from_secs(30);

/// The scan of existing packs pauses while this many are queued.
const SCAN_AHEAD: u64 = 20_000;

/// With fewer queued packs, an awaited checkpoint is near, and the leader looks at the quick pace.
const NEARLY_SHIPPED: u64 = 500;

/// Runs on every metadata member, and works on the leader.
pub struct Coordinator {
    meta: MetaHandle,
    engine: Engine,
    cluster: String,
    scratch: PathBuf,
}

/// One leader's work under one version of the settings.
struct Session {
    term: u64,
    steps: Steps,
    gate: RootGate,
    /// No pack is queued below this index.
    queued_from: u64,
    checked: Option<Instant>,
    following: Option<Following>,
    /// The hand-over that it has announced on the target.
    announced: Option<u64>,
}

/// Whether the two differ in nothing that a session depends on.
fn is_same_session(a: &Backup, b: &Backup) -> bool {
    (a.run, a.generation, a.is_claimed, &a.access) == (b.run, b.generation, b.is_claimed, &b.access)
}

impl Coordinator {
    /// `cluster` is the cluster's name for itself. Drills replay the metadata below `scratch`.
    pub fn new(meta: MetaHandle, engine: Engine, cluster: String, scratch: PathBuf) -> Self {
        Self { meta: meta.with_reserve(), engine, cluster, scratch }
    }

    /// Works until the future is dropped.
    #[boxed]
    pub async fn run(self) {
        tokio::join!(self.keep_settings(), self.ship());
    }

    /// Does not use the target, so it goes on while a call to the target hangs.
    async fn keep_settings(&self) {
        let mut backlog = Backlog::default();
        loop {
            let has_changed = self.update_settings(&mut backlog).await.unwrap_or_else(|error| {
                tracing::debug!(%error, "cannot update the backup's settings; will retry");
                false
            });
            next_tick(if has_changed { QUICK_PACE } else { PACE }).await;
        }
    }

    /// Returns whether it took a step.
    async fn update_settings(&self, backlog: &mut Backlog) -> Result<bool, BackupError> {
        let state = self.meta.glance(&BackupStateNow { queued_from: backlog.queued_from })?;
        let Some(BackupState { backup, totals, progress, header, oldest_queued }) = state else {
            return Ok(false);
        };
        let is_behind = backlog.observe(Instant::now(), header.applied_index, oldest_queued);
        let leads = self.meta.status().leads;
        self.hold_log(&backup, progress.checkpoint.as_ref(), leads);
        if !leads || backup.phase == BackupPhase::Off || backup.phase == BackupPhase::Superseded {
            return Ok(false);
        }
        let must_release = is_behind && totals.queued_packs > 0 && self.has_full_pool()?;
        if let Some(step) = self.next_step(&backup, must_release).await? {
            return submit(&self.meta, backup.run, step).await.map(|()| true);
        }
        // The claim tells a new run from a continued one by its phase, so a new run scans only after it.
        if matches!(&backup.phase, BackupPhase::Scanning { after } if backup.is_claimed || after.is_some()) {
            self.scan(&backup).await
        } else {
            Ok(false)
        }
    }

    /// Keeps this member's log from being compacted beyond the last checkpoint.
    fn hold_log(&self, backup: &Backup, last: Option<&Checkpoint>, leads: bool) {
        let continued = last.filter(|last| backup.continues(last));
        let is_following = matches!(backup.phase, BackupPhase::Following { .. });
        // Before its first checkpoint, the leader says itself how much log it needs.
        if continued.is_some() || !is_following || !leads {
            self.meta.backed_up(continued.map_or(u64::MAX, |last| last.mark.index));
        }
    }

    fn has_full_pool(&self) -> Result<bool, BackupError> {
        let topology = self.meta.local_topology()?;
        let pools: BTreeSet<_> = topology.pgs.iter().map(|(id, _)| id.pool()).collect();
        Ok(pools.into_iter().any(|pool| self.engine.shared.placement.is_full(pool)))
    }

    /// The change of settings or phase that is due. With `must_release`, queued packs take up room that the cluster needs.
    async fn next_step(
        &self,
        backup: &Backup,
        must_release: bool,
    ) -> Result<Option<BackupStep>, BackupError> {
        let step = if self.meta.partition().is_root()
            && let Some(access) = self.changed_access(backup)?
        {
            BackupStep::SetAccess(access)
        } else if backup.refilling && crate::is_refilled(self.engine.meta()).await? {
            tracing::info!("the restore is complete: no pack is only in the backup");
            if backup.phase.ships() {
                // A refill into another profile has replaced the packs that were verified.
                let verify = BackupChange::RequestVerification { read_all: false };
                self.meta.request(Request::idempotent(verify.into())).await?.accepted()?;
            }
            BackupStep::Refilled
        } else if matches!(backup.phase, BackupPhase::Following { .. }) && must_release {
            tracing::warn!(
                "disks are nearly full and the backup is behind; it no longer holds deleted packs back"
            );
            BackupStep::Release
        } else if backup.phase == BackupPhase::Seeding && !must_release {
            BackupStep::Follow
        } else {
            return Ok(None);
        };
        Ok(Some(step))
    }

    /// Queues existing packs until enough are waiting. Returns whether it took a step.
    async fn scan(&self, backup: &Backup) -> Result<bool, BackupError> {
        let (began, mut has_scanned) = (Instant::now(), false);
        while began.elapsed() < PACE
            && self.meta.glance(&BackupStateNow { queued_from: u64::MAX })?.is_some_and(|state| {
                matches!(state.backup.phase, BackupPhase::Scanning { .. })
                    && state.totals.queued_packs < SCAN_AHEAD
            })
        {
            submit(&self.meta, backup.run, BackupStep::Scan { limit: PACKS_MAX as u32 }).await?;
            has_scanned = true;
        }
        Ok(has_scanned)
    }

    /// The remote's region and key, if they differ from the backup's copy. Only `backup enable` moves the backup to another URL.
    fn changed_access(&self, backup: &Backup) -> Result<Option<RemoteAccess>, BackupError> {
        let BackupTarget::S3 { remote, .. } = &backup.target else { return Ok(None) };
        let path = Remote::path(remote);
        let page = self.meta.glance(&IdentitiesAfter { prefix: path.clone(), after: String::new() })?;
        let text = page.records.into_iter().find(|(name, _)| *name == path).and_then(|(_, text)| text);
        let remote = text.and_then(|text| serde_json::from_str::<Remote>(&text).ok());
        let access = remote.map(|Remote { url, region, access_key, secret_key, .. }| RemoteAccess {
            url,
            region,
            access_key,
            secret_key,
        });
        Ok(access.filter(|new| {
            backup.access.as_ref().is_some_and(|old| old != new && is_same_store(&old.url, &new.url))
        }))
    }

    async fn ship(&self) {
        let (mut session, mut problems) = (None, Problems::default());
        loop {
            let pause = match self.step(&mut session).await {
                Ok(pause) => {
                    problems.succeeded();
                    pause
                }
                Err(error) => problems.failed(self.engine.meta(), &error).await,
            };
            sleep(pause).await;
        }
    }

    /// Returns the pause before the next step.
    async fn step(&self, slot: &mut Option<Session>) -> Result<Duration, BackupError> {
        let status = self.meta.status();
        let backup = self.meta.glance(&BackupNow {})?.filter(|backup| status.leads && backup.phase.ships());
        let Some(backup) = backup else {
            *slot = None;
            return Ok(PACE);
        };
        let session = match slot.take() {
            Some(session)
                if session.term == status.term && is_same_session(&session.steps.backup, &backup) =>
            {
                session
            }
            Some(_) | None => {
                let (meta, whole) = (self.meta.clone(), Repository::of(&backup, PartitionId::ROOT)?);
                let repository = whole.part(meta.partition(), backup.key);
                let (cluster, scratch) = (self.cluster.clone(), self.scratch.clone());
                let steps = Steps {
                    meta,
                    cluster_meta: self.engine.meta().clone(),
                    repository,
                    whole,
                    backup,
                    cluster,
                    scratch,
                };
                Session {
                    term: status.term,
                    steps,
                    gate: RootGate::default(),
                    queued_from: 0,
                    checked: None,
                    following: None,
                    announced: None,
                }
            }
        };
        let session = slot.insert(session);
        if !session.steps.backup.is_claimed {
            return self.claim(session).await.map(|()| QUICK_PACE);
        }
        let is_check_due = session.checked.is_none_or(|at| at.elapsed() > CHECK_EVERY);
        if is_check_due {
            session.steps.check_generation().await?;
            if session.checked.is_none() {
                let listed = session.steps.repository.checkpoint_names().await?;
                session.steps.check_not_rolled_back(&listed).await?;
            }
        }
        // The time is taken first: every change that was acknowledged before it is in the answer.
        let time_ms = unix_ms();
        let state = self.meta.ask(BackupStateNow { queued_from: session.queued_from }).await?;
        let Some(mut state) = state.filter(|state| is_same_session(&state.backup, &session.steps.backup))
        else {
            return Ok(QUICK_PACE);
        };
        session.steps.tend_hand_over(&mut session.announced).await?;
        let progress = &state.progress;
        let is_awaited = (progress.checkpoint.is_none() || progress.checkpoint_request.is_some())
            && state.totals.queued_packs < NEARLY_SHIPPED;
        let pause = if is_awaited { QUICK_PACE } else { PACE };
        session.queued_from = state.oldest_queued.unwrap_or(state.header.applied_index);
        // A partition that has not opened refers to nothing, and must not wait for the root's first upload.
        let id = self.meta.partition();
        if !id.is_root()
            && self.meta.root().ask(PartitionsNow {}).await?.get(&id).is_none_or(|own| own.is_ready())
        {
            let held = session.gate.held_from(self.meta.root(), state.header.applied_index).await?;
            if held.is_some() && is_awaited {
                root_gate::hurry(self.meta.root(), self.engine.meta()).await?;
            }
            state.oldest_queued = state.oldest_queued.into_iter().chain(held).min();
        }
        if !session.following.as_mut().is_some_and(|following| following.observe(&state, time_ms)) {
            session.following = Following::new(session.steps.clone(), &state, session.term, time_ms)?;
        }
        // This comes before any write, because it frees a full target.
        let upkeep = session.following.as_mut().map_or(Ok(()), |following| following.tend_upkeep(&state));
        if is_check_due {
            session.steps.keep_keys().await?;
            if let Some(last) = &state.progress.checkpoint {
                session.steps.rewrite_checkpoint(last, time_ms).await?;
            }
            session.checked = Some(Instant::now());
            if let Err(error) = session.steps.collect_reports().await {
                tracing::debug!(%error, "cannot read the standbys' reports; will retry");
            }
        }
        if let Some(following) = &mut session.following
            && !following.step(&state).await?
        {
            session.following = None;
        }
        upkeep?;
        Ok(pause)
    }

    /// Starts this site's next generation.
    async fn claim(&self, session: &Session) -> Result<(), BackupError> {
        let (steps, backup) = (&session.steps, &session.steps.backup);
        let listed = steps.repository.generations().await?;
        // This site's own marker counts by its name, so damage to it does not stop the backup.
        if !listed.iter().any(|own| own.site == backup.generation.site) {
            steps.repository.check_not_foreign(&listed, backup.generation.site).await?;
        }
        let generations = steps.check_not_superseded(listed).await?;
        // A recovery keeps the queue, which is right only if the target still has what was shipped.
        let state = self.meta.ask(BackupStateNow { queued_from: u64::MAX }).await?;
        let checkpoint = state.and_then(|state| state.progress.checkpoint);
        // A run that has just begun was ordered, or follows a check. One that a recovery continues may lack confirmed changes.
        if checkpoint.is_some() || backup.phase != (BackupPhase::Scanning { after: None }) {
            steps.check_history().await?;
        }
        if checkpoint.is_some_and(|last| !generations.contains(&last.generation)) {
            return steps.restart().await;
        }
        let newest = generations.last().map_or(0, |last| last.number);
        if steps.is_clearing().await? {
            history::clear(steps).await?;
        }
        history::Listing::read(steps).await?;
        steps.keep_keys().await?;
        steps.whole.keep_marker().await?;
        let after = newest.max(backup.generation.number);
        // The mark comes first, or a copy of this site would take the new generation for a lost one of its own.
        steps.put_mark(Generation { number: after.saturating_add(1), ..backup.generation }, 0, &[]).await?;
        let generation = steps.repository.claim(backup.generation.site, after).await?;
        steps.submit(BackupStep::Claimed(generation.number)).await
    }
}
