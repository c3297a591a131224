//! The record of a restore into the running site. The metadata stores it as JSON.

use crate::BackupError;
use holdfast_meta_raft_machine::{
    ask::BackupRestores,
    command::{BackupChange, Rejection, Request},
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Records that are kept. The oldest that has ended makes room for a new one.
const JOBS_MAX: usize = 20;

/// Files that a record names. The log has all.
const NAMED_MAX: usize = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RestoreState {
    #[default]
    Running,
    /// By an operator, or by `problem`. It can be resumed.
    Stopped,
    Done,
    /// It has ended, but some files or versions were not restored.
    Incomplete,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnrestoredFile {
    pub path: String,
    pub cause: String,
}

/// A restore of a file, a folder or a bucket. The path of a folder ends in `/`, and that of a bucket is empty.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct RestoreJob {
    pub id: u64,
    pub state: RestoreState,
    pub started_ms: u64,
    /// The recovery point, and its time.
    pub point: String,
    pub time_ms: u64,
    pub bucket: String,
    pub path: String,
    pub to_bucket: String,
    /// In hexadecimal. Another bucket that takes the name gets no files.
    pub to_bucket_id: String,
    pub to_path: String,
    pub overwrite: bool,
    /// Files to restore, with those in the trash. It is null until they are counted.
    pub files: Option<u64>,
    /// Files that have been handled, and the last of them in hexadecimal.
    pub files_done: u64,
    pub after: String,
    /// The versions that were written, and their size.
    pub versions: u64,
    pub bytes: u64,
    /// The size of the packs that were downloaded.
    pub fetched_bytes: u64,
    /// Files that were not restored whole, and the first of them.
    pub files_failed: u64,
    pub failures: Vec<UnrestoredFile>,
    /// Why it has stopped, or why it is being retried.
    pub problem: Option<String>,
    /// Sentences to show to the operator.
    pub notes: Vec<String>,
}

impl RestoreJob {
    pub(super) fn is_single_file(&self) -> bool {
        !self.path.is_empty() && !self.path.ends_with('/')
    }

    /// Where a key of the backup goes.
    pub(super) fn destination_of(&self, key: &[u8]) -> Vec<u8> {
        [self.to_path.as_bytes(), &key[self.path.len()..]].concat()
    }

    pub(super) fn note_failure(&mut self, key: &[u8], cause: String) {
        let path = String::from_utf8_lossy(key).into_owned();
        tracing::warn!(
            restore = self.id,
            bucket = self.bucket,
            ?path,
            cause,
            "cannot restore a file from the backup"
        );
        self.files_failed += 1;
        self.failures.extend((self.failures.len() < NAMED_MAX).then_some(UnrestoredFile { path, cause }));
    }
}

/// Each job with its stored text.
pub(super) fn parse(texts: Vec<String>) -> Vec<(RestoreJob, String)> {
    texts.into_iter().filter_map(|text| Some((serde_json::from_str(&text).ok()?, text))).collect()
}

/// All records, oldest first.
///
/// # Errors
/// If the metadata does not answer.
pub async fn jobs(meta: &Meta) -> Result<Vec<RestoreJob>, BackupError> {
    Ok(parse(meta.ask(BackupRestores {}).await?).into_iter().map(|(job, _)| job).collect())
}

/// Returns false if the record is no longer `was`.
async fn swap(
    meta: &Meta,
    id: u64,
    was: Option<String>,
    now: Option<&RestoreJob>,
) -> Result<bool, BackupError> {
    let now = now.map(|job| serde_json::json!(job).to_string());
    match meta
        .request(Request::idempotent(BackupChange::SetRestore { id, was, now }.into()))
        .await?
        .accepted()
    {
        Err(Rejection::PreconditionFailed) => Ok(false),
        outcome => Ok(outcome.map(|_| true)?),
    }
}

/// Stores a new job under the next ID.
pub(super) async fn add(meta: &Meta, mut job: RestoreJob) -> Result<RestoreJob, BackupError> {
    loop {
        let known = parse(meta.ask(BackupRestores {}).await?);
        // A command that is sent again after a lost answer is rejected.
        if known.iter().any(|(other, _)| {
            (other.id, other.started_ms, &other.to_path) == (job.id, job.started_ms, &job.to_path)
        }) {
            return Ok(job);
        }
        job.id = known.last().map_or(1, |(last, _)| last.id + 1);
        if known.len() >= JOBS_MAX {
            let ended = known.into_iter().find(|(other, _)| other.state != RestoreState::Running);
            let busy = || {
                BackupError::Refused(format!("{JOBS_MAX} restores are running: wait for one, or stop one"))
            };
            let (oldest, text) = ended.ok_or_else(busy)?;
            swap(meta, oldest.id, Some(text), None).await?;
        }
        if swap(meta, job.id, None, Some(&job)).await? {
            return Ok(job);
        }
    }
}

/// Changes a record, and returns the result.
///
/// # Errors
/// If there is no such record, or the metadata does not answer.
pub async fn update(
    meta: &Meta,
    id: u64,
    change: &(dyn Fn(&mut RestoreJob) + Sync),
) -> Result<RestoreJob, BackupError> {
    loop {
        let found = parse(meta.ask(BackupRestores {}).await?).into_iter().find(|(job, _)| job.id == id);
        let unknown =
            || BackupError::NotOffered(format!("there is no restore {id}: see \"holdfast backup restores\""));
        let (mut job, was) = found.ok_or_else(unknown)?;
        change(&mut job);
        if swap(meta, id, Some(was), Some(&job)).await? {
            return Ok(job);
        }
    }
}
