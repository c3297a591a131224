//! Runs the restores one after another on the root's leader.

use super::{
    Browser, Opened, RestoreJob, RestoreState,
    copy::{CLASH, Copier, File, rejection_of},
    job,
    source::Source,
};
use crate::{BackupError, Wanted, pacer::PACE};
use futures::StreamExt;
use holdfast_boxed::boxed;
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::Gateway;
use holdfast_meta_raft_machine::{
    ask::{BackupNow, BackupRestores},
    command::{BackupChange, BackupStep, Command, Finding, Rejection, Request, TreeChange},
    list::{ListRequest, VersionItem, list_versions},
    names,
    records::{AuditClass, AuditEvent, BackupPhase},
};
use holdfast_meta_raft_server::MetaHandle;
use holdfast_net_timers::next_tick;
use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};
use tokio::{task::yield_now, time::sleep};

/// Versions or names that are listed at a time.
const PAGE: usize = 256;

/// Each takes some of the memory for uploads, which clients share.
const FILES_AT_ONCE: usize = 4;

const RETRY_AFTER: Duration = Duration::from_secs(5);

pub struct Restorer {
    meta: MetaHandle,
    gateway: Gateway,
    browser: Browser,
}

/// Whether only an operator can end the failure.
fn needs_operator(error: &BackupError) -> bool {
    let passes = |rejection: &Rejection| {
        matches!(
            rejection,
            Rejection::PreconditionFailed
                | Rejection::NoSuchKey
                | Rejection::ChunkGone(_)
                | Rejection::SegmentGone
                | Rejection::StaleEpoch { .. }
                | Rejection::RequestExpired
        )
    };
    error.is_damage()
        || matches!(error, BackupError::NotOffered(_) | BackupError::Scratch(_))
        || rejection_of(error).is_some_and(|rejection| !passes(rejection))
}

const HISTORY_LEFT_OUT: &str = "Earlier versions of some files were left out, because the destination has its own history of \
                                them. To get those versions, restore to a new folder or bucket.";

/// The job's next files after a key, each with all its versions.
fn files_after(
    opened: &Opened,
    bucket: BucketId,
    job: &RestoreJob,
    after: Vec<u8>,
) -> Result<Vec<File>, BackupError> {
    let mut request =
        ListRequest { prefix: job.path.clone().into_bytes(), after, max: PAGE, ..ListRequest::default() };
    let (mut files, mut last) = (Vec::<File>::new(), None);
    loop {
        let page = list_versions(opened.state(), bucket, &request, last)?;
        for item in page.items {
            let VersionItem::Version(shown) = item else { continue };
            (request.after, last) = (shown.key.clone(), Some(shown.name));
            if let Some(file) = files.last_mut().filter(|file| file.key == shown.key) {
                file.versions.push(shown.name);
            } else if files.len() == PAGE || (job.is_single_file() && shown.key != request.prefix) {
                return Ok(files);
            } else {
                files.push(File { key: shown.key, versions: vec![shown.name] });
            }
        }
        if !page.truncated {
            return Ok(files);
        }
    }
}

impl Restorer {
    pub fn new(meta: MetaHandle, gateway: Gateway, browser: Browser) -> Self {
        Self { meta, gateway, browser }
    }

    /// Works until the future is dropped.
    #[boxed]
    pub async fn run(self) {
        loop {
            self.browser.close_idle();
            let Some(id) = self.next_job() else {
                next_tick(PACE).await;
                continue;
            };
            let interrupted = async {
                while self.next_job() == Some(id) {
                    next_tick(PACE).await;
                }
            };
            tokio::select! {
                () = self.persist(id) => {}
                () = interrupted => {}
            }
        }
    }

    fn next_job(&self) -> Option<u64> {
        let texts = self.meta.status().leads.then(|| self.meta.glance(&BackupRestores {}).ok())??;
        job::parse(texts).iter().find(|(job, _)| job.state == RestoreState::Running).map(|(job, _)| job.id)
    }

    /// Tries until the job has ended.
    async fn persist(&self, id: u64) {
        let mut opened = None;
        while let Err(error) = self.attempt(id, &mut opened).await {
            tracing::warn!(restore = id, %error, "cannot restore from the backup");
            let record = |job: &mut RestoreJob| {
                if job.state == RestoreState::Running {
                    job.problem = Some(error.to_string());
                    job.state = if needs_operator(&error) { RestoreState::Stopped } else { job.state };
                }
            };
            if let Err(error) = job::update(self.gateway.meta(), id, &record).await {
                tracing::debug!(%error, "cannot record the restore's problem");
            }
            sleep(RETRY_AFTER).await;
        }
    }

    #[boxed]
    async fn attempt(&self, id: u64, kept: &mut Option<Arc<Opened>>) -> Result<(), Arc<BackupError>> {
        let jobs = job::jobs(self.gateway.meta()).await?;
        let Some(job) = jobs.into_iter().find(|job| job.id == id && job.state == RestoreState::Running)
        else {
            return Ok(());
        };
        let stop = |text: &str| BackupError::NotOffered(text.to_owned());
        let backup = self.meta.ask(BackupNow {}).await.map_err(BackupError::from)?;
        let backup = backup
            .filter(|backup| backup.phase != BackupPhase::Off)
            .ok_or_else(|| stop("the backup is off"))?;
        let opened = match kept.take() {
            Some(opened) => opened,
            None => {
                self.browser
                    .open(backup, Wanted::Point(job.point.parse().map_err(stop)?), &job.bucket)
                    .await?
            }
        };
        let (bucket, source) = (opened.bucket(&job.bucket)?.id, Source::new(kept.insert(opened).clone()));
        Ok(self.copy(&Copier { gateway: self.gateway.clone(), source, bucket, job }).await?)
    }

    /// Stores the progress, unless an operator has stopped the job.
    async fn save(&self, job: &RestoreJob) -> Result<(), BackupError> {
        let replace = |stored: &mut RestoreJob| {
            if stored.state == RestoreState::Running {
                *stored = RestoreJob { problem: None, ..job.clone() };
            }
        };
        job::update(self.gateway.meta(), job.id, &replace).await.map(drop)
    }

    #[boxed]
    async fn copy(&self, copier: &Copier) -> Result<(), BackupError> {
        let mut job = copier.job.clone();
        let next = |after| files_after(&copier.source.opened, copier.bucket, &copier.job, after);
        if job.files.is_none() {
            let (mut count, mut page) = (0, next(Vec::new())?);
            while let Some(last) = page.last() {
                (count, page) = (count + page.len() as u64, next(last.key.clone())?);
                yield_now().await;
            }
            job.files = Some(count);
            self.save(&job).await?;
        }
        let mut saved = Instant::now();
        loop {
            let page = next(hex::decode(&job.after).unwrap_or_default())?;
            if page.is_empty() {
                break;
            }
            let copies = futures::stream::iter(page)
                .map(|file| async move { (copier.restore(&file).await, file.key) });
            let mut copies = copies.buffered(FILES_AT_ONCE);
            while let Some((copied, key)) = copies.next().await {
                if copied.is_err() {
                    self.save(&job).await?;
                }
                let copied = copied?;
                copied.failure.into_iter().for_each(|cause| job.note_failure(&key, cause));
                if copied.lacks_history && !job.notes.iter().any(|note| note == HISTORY_LEFT_OUT) {
                    job.notes.push(HISTORY_LEFT_OUT.to_owned());
                }
                (job.files_done, job.after) = (job.files_done + 1, hex::encode(key));
                (job.versions, job.bytes) = (job.versions + copied.versions, job.bytes + copied.bytes);
                job.fetched_bytes += copier.source.fetched_bytes.swap(0, Ordering::Relaxed);
                if saved.elapsed() > PACE {
                    self.save(&job).await?;
                    saved = Instant::now();
                }
            }
        }
        if !job.is_single_file() {
            self.make_empty_folders(copier, &mut job).await?;
        }
        if let Some((fault, backup)) = copier.source.damage.get().zip(self.meta.glance(&BackupNow {})?) {
            let step = BackupStep::Found(Finding::Lost(fault.clone()));
            self.meta
                .request(Request::idempotent(BackupChange::Step { run: backup.run, step }.into()))
                .await?;
        }
        self.finish(job).await
    }

    /// Files bring their own folders along.
    async fn make_empty_folders(&self, copier: &Copier, job: &mut RestoreJob) -> Result<(), BackupError> {
        let (view, _) = copier.look(None).await?;
        // Each folder that is still to be read, with the name to continue after.
        let mut pending = vec![(job.path.clone().into_bytes(), Vec::new())];
        while let Some((folder, after)) = pending.pop() {
            let page = names::names_in(copier.source.opened.state(), copier.bucket, &folder, &after, PAGE)?;
            pending.extend(page.after.map(|after| (folder.clone(), after)));
            let inner = page.names.iter().filter(|named| named.file.is_none());
            pending.extend(inner.map(|named| ([&folder[..], &named.name, b"/"].concat(), Vec::new())));
            let path = job.destination_of(&folder);
            if page.names.is_empty() && after.is_empty() && !path.is_empty() {
                if copier.clashes(view.bucket.id, &folder).await? {
                    job.note_failure(&folder, CLASH.to_owned());
                    continue;
                }
                let changes = vec![TreeChange::MakeDirectory { path }.into()];
                let make =
                    Command::ChangeTree { bucket: view.bucket.id, owner: view.config.owner.clone(), changes };
                match self.gateway.meta().request(Request::idempotent(make)).await?.accepted() {
                    Ok(_) | Err(Rejection::Overtaken { .. }) => {}
                    Err(rejection) => job.note_failure(&folder, rejection.to_string()),
                }
            }
            yield_now().await;
        }
        Ok(())
    }

    async fn finish(&self, mut job: RestoreJob) -> Result<(), BackupError> {
        job.state = if job.files_failed == 0 { RestoreState::Done } else { RestoreState::Incomplete };
        let details = [
            ("id", job.id.to_string()),
            ("from", format!("{}/{}", job.bucket, job.path)),
            ("to", format!("{}/{}", job.to_bucket, job.to_path)),
            ("time", crate::show_time(job.time_ms)),
            ("files", job.files_done.to_string()),
        ];
        let event = AuditEvent {
            id: rand::random(),
            class: AuditClass::Admin,
            actor: "system".to_owned(),
            source: "local".to_owned(),
            action: "restore.end".to_owned(),
            details: details.map(|(name, value)| (name.to_owned(), value)).into(),
            error: (job.files_failed > 0)
                .then(|| format!("{} files were not restored whole", job.files_failed)),
        };
        self.meta.request(Request::idempotent(Command::audited(event, None))).await?;
        self.save(&job).await
    }
}
