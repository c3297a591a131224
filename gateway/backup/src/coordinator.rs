//! The metadata leader's part of the backup: its phases, the log, checkpoints, and when the slower jobs run.

mod following;

use crate::{BackupError, Repository, problems::Problems};
use async_recursion::async_recursion as boxed;
use following::Following;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::targets::Remote;
use holdfast_gateway_pipeline::engine::Engine;
use holdfast_meta_raft_archive::backup::{Envelope, OpenedKeys};
use holdfast_meta_raft_machine::{
    ask::{BackupNow, BackupStateNow, IdentitiesAfter, KeyringNow},
    backup::{BackupState, PACKS_MAX},
    command::{BackupChange, BackupStep, Rejection, Request},
    records::{Backup, BackupPhase, BackupTarget, Generation, RemoteAccess},
};
use holdfast_meta_raft_server::MetaHandle;
use std::time::{Duration, Instant};
use tokio::time::sleep;

const PACE: Duration = Duration::from_secs(1);

/// How often the target is checked while there is no checkpoint to write.
const CHECK_EVERY: Duration = Duration::from_secs(30);

/// The scan of existing packs pauses while this many are queued.
const SCAN_AHEAD: u64 = 20_000;

/// With full disks, queued packs may be deleted once the recovery point is this old.
const RELEASE_AFTER_MS: u64 = 5 * 60 * 1000;

/// Runs on every metadata member, and works on the leader.
pub struct Coordinator {
    meta: MetaHandle,
    engine: Engine,
    cluster: String,
}

/// Submits the leader's steps in one run of the backup. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Steps {
    pub meta: MetaHandle,
    pub repository: Repository,
    run: u64,
    generation: Generation,
}

/// One leader's work under one version of the settings.
struct Session {
    term: u64,
    backup: Backup,
    steps: Steps,
    /// No pack is queued below this index.
    queued_from: u64,
    checked: Option<Instant>,
    following: Option<Following>,
}

async fn submit(meta: &MetaHandle, run: u64, step: BackupStep) -> Result<(), BackupError> {
    meta.request(Request::idempotent(BackupChange::Step { run, step }.into())).await?.accepted()?;
    Ok(())
}

impl Steps {
    pub async fn submit(&self, step: BackupStep) -> Result<(), BackupError> {
        submit(&self.meta, self.run, step).await
    }

    /// Submits a step after which the current work must not go on.
    async fn stop_with<T>(&self, step: BackupStep) -> Result<T, BackupError> {
        self.submit(step).await?;
        Err(Rejection::PreconditionFailed.into())
    }

    /// The target's generations. Fails, and makes this site read-only, if another site has started a later one.
    async fn generations(&self) -> Result<Vec<Generation>, BackupError> {
        let generations = self.repository.generations().await?;
        let own = self.generation;
        let later = generations.iter().rev().take_while(|other| other.site != own.site && **other > own);
        for other in Vec::from_iter(later.copied()) {
            if self.repository.is_authentic(other).await? {
                tracing::error!(
                    "another site was restored from this cluster's backup, so this cluster is now read-only"
                );
                return self.stop_with(BackupStep::Superseded).await;
            }
        }
        Ok(generations)
    }

    /// Fails unless this run may still write to the target.
    pub async fn check_generation(&self) -> Result<(), BackupError> {
        let generations = self.generations().await?;
        if generations.iter().rfind(|own| own.site == self.generation.site) == Some(&self.generation) {
            return Ok(());
        }
        self.restart().await
    }

    /// The target was emptied, exchanged or rolled back, or this cluster was.
    async fn restart<T>(&self) -> Result<T, BackupError> {
        tracing::warn!(
            "the backup's target does not have what was written to it last; checking every pack again"
        );
        self.stop_with(BackupStep::Restart).await
    }
}

/// Whether the two differ in nothing that a session depends on.
fn is_same_session(a: &Backup, b: &Backup) -> bool {
    (a.run, a.generation, a.is_claimed, &a.access) == (b.run, b.generation, b.is_claimed, &b.access)
}

impl Coordinator {
    /// `cluster` is the cluster's name for itself.
    pub fn new(meta: MetaHandle, engine: Engine, cluster: String) -> Self {
        Self { meta: meta.with_reserve(), engine, cluster }
    }

    /// Works until the future is dropped.
    #[boxed]
    pub async fn run(self) {
        tokio::join!(self.keep_settings(), self.ship());
    }

    /// Does not use the target, so it goes on while a call to the target hangs.
    async fn keep_settings(&self) {
        loop {
            if let Err(error) = self.update_settings().await {
                tracing::debug!(%error, "cannot update the backup's settings; will retry");
            }
            sleep(PACE).await;
        }
    }

    async fn update_settings(&self) -> Result<(), BackupError> {
        let state = self.meta.glance(&BackupStateNow { queued_from: u64::MAX })?;
        let Some(BackupState { backup, totals, progress, .. }) = state else { return Ok(()) };
        let last = progress.checkpoint.as_ref();
        let continued = last.filter(|last| backup.continues(last));
        let is_following = matches!(backup.phase, BackupPhase::Following { .. });
        let leads = self.meta.status().leads;
        // Before its first checkpoint, the leader says itself how much log it needs.
        if continued.is_some() || !is_following || !leads {
            self.meta.backed_up(continued.map_or(u64::MAX, |last| last.mark.index));
        }
        if !leads || backup.phase == BackupPhase::Off || backup.phase == BackupPhase::Superseded {
            return Ok(());
        }
        let topology = self.meta.local_topology()?;
        let needs_room = totals.queued_packs > 0
            && topology
                .pgs
                .iter()
                .map(|(id, _)| id.pool())
                .collect::<std::collections::BTreeSet<_>>()
                .into_iter()
                .any(|pool| self.engine.shared.placement.is_full(pool));
        let age_ms = unix_ms().saturating_sub(last.map_or(backup.changed_ms, |last| last.mark.time_ms));
        let is_behind = age_ms > RELEASE_AFTER_MS;
        let step = if let Some(access) = self.changed_access(&backup)? {
            BackupStep::SetAccess(access)
        } else if backup.refilling && crate::is_refilled(self.engine.meta()).await? {
            tracing::info!("the restore is complete: no pack is only in the backup");
            BackupStep::Refilled
        } else if is_following && needs_room && is_behind {
            tracing::warn!(
                "disks are nearly full and the backup is behind; it no longer holds deleted packs back"
            );
            BackupStep::Release
        } else if backup.phase == BackupPhase::Seeding && !(needs_room && is_behind) {
            BackupStep::Follow
        } else {
            return self.scan(&backup).await;
        };
        submit(&self.meta, backup.run, step).await
    }

    /// Queues existing packs until enough are waiting.
    async fn scan(&self, backup: &Backup) -> Result<(), BackupError> {
        let began = Instant::now();
        while began.elapsed() < PACE
            && self.meta.glance(&BackupStateNow { queued_from: u64::MAX })?.is_some_and(|state| {
                matches!(state.backup.phase, BackupPhase::Scanning { .. })
                    && state.totals.queued_packs < SCAN_AHEAD
            })
        {
            submit(&self.meta, backup.run, BackupStep::Scan { limit: PACKS_MAX as u32 }).await?;
        }
        Ok(())
    }

    /// The remote's address and key, if they differ from the backup's copy.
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
        Ok(access.filter(|access| backup.access.as_ref() != Some(access)))
    }

    async fn ship(&self) {
        let (mut session, mut problems) = (None, Problems::default());
        loop {
            let pause = match self.step(&mut session).await {
                Ok(()) => {
                    problems.succeeded();
                    PACE
                }
                Err(error) => problems.failed(self.engine.meta(), &error).await,
            };
            sleep(pause).await;
        }
    }

    async fn step(&self, slot: &mut Option<Session>) -> Result<(), BackupError> {
        let status = self.meta.status();
        let backup = self.meta.glance(&BackupNow {})?.filter(|backup| status.leads && backup.phase.ships());
        let Some(backup) = backup else {
            *slot = None;
            return Ok(());
        };
        let session = match slot.take() {
            Some(session) if session.term == status.term && is_same_session(&session.backup, &backup) => {
                session
            }
            Some(_) | None => {
                let repository = Repository::of(&backup)?;
                let steps = Steps {
                    meta: self.meta.clone(),
                    repository,
                    run: backup.run,
                    generation: backup.generation,
                };
                Session { term: status.term, backup, steps, queued_from: 0, checked: None, following: None }
            }
        };
        let session = slot.insert(session);
        if !session.backup.is_claimed {
            return self.claim(session).await;
        }
        if session.checked.is_none_or(|at| at.elapsed() > CHECK_EVERY) {
            session.steps.check_generation().await?;
            self.keep_keys(session).await?;
            session.checked = Some(Instant::now());
        }
        // The time is taken first: every change that was acknowledged before it is in the answer.
        let time_ms = unix_ms();
        let state = self.meta.ask(BackupStateNow { queued_from: session.queued_from }).await?;
        let Some(state) = state.filter(|state| is_same_session(&state.backup, &session.backup)) else {
            return Ok(());
        };
        session.queued_from = state.oldest_queued.unwrap_or(state.header.applied_index);
        if !session.following.as_mut().is_some_and(|following| following.observe(&state, time_ms)) {
            session.following = Following::new(session.steps.clone(), &state, session.term, time_ms)?;
        }
        let Some(following) = &mut session.following else { return Ok(()) };
        if !following.step(&state).await? {
            session.following = None;
        }
        Ok(())
    }

    /// Starts this site's next generation.
    async fn claim(&self, session: &Session) -> Result<(), BackupError> {
        let Session { steps, backup, .. } = session;
        let generations = steps.generations().await?;
        // A recovery keeps the queue, which is right only if the target still has what was shipped.
        let state = self.meta.ask(BackupStateNow { queued_from: u64::MAX }).await?;
        let checkpoint = state.and_then(|state| state.progress.checkpoint);
        if checkpoint.is_some_and(|last| !generations.contains(&last.generation)) {
            return steps.restart().await;
        }
        let listed = generations.last().map_or(0, |last| last.number);
        self.keep_keys(session).await?;
        let generation =
            steps.repository.claim(backup.generation.site, listed.max(backup.generation.number)).await?;
        steps.submit(BackupStep::Claimed(generation.number)).await
    }

    /// Makes sure that the current recovery key opens the backup. A new session replaces an envelope that may be damaged.
    async fn keep_keys(&self, session: &Session) -> Result<(), BackupError> {
        let repository = &session.steps.repository;
        let Some(keyring) = self.meta.ask(KeyringNow {}).await? else { return Ok(()) };
        if session.checked.is_none() || !repository.exists(Envelope::name(&keyring)).await? {
            let keys = OpenedKeys { key: session.backup.key, cluster: self.cluster.clone(), keyring };
            repository.put_keys(&keys).await?;
        }
        Ok(())
    }
}
