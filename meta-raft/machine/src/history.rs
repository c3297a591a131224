//! The state's own history, against which [marks](holdfast_core::history) are compared.
//!
//! Each leader begins a branch. The state keeps the last change of every branch, so a mark of any age can be looked up.

use crate::{
    command::{BackupChange, BackupStep, Command, LogEntry},
    keys::{self, Table},
    query,
    records::{ARCHIVE_DOMAIN, BranchEnd, Head, Record, StandbyReport},
};
use holdfast_core::{
    history::Mark,
    ids::{BucketId, PartitionId},
    kv::{KvError, View},
};
use serde::{Deserialize, Serialize};

pub(crate) fn head_key() -> Vec<u8> {
    keys::table(Table::History)
}

pub(crate) fn branch_key(mark: &Mark) -> Vec<u8> {
    [&head_key()[..], &mark.position.term.to_be_bytes(), &mark.branch.to_be_bytes()].concat()
}

/// The last change. `None` until a leader has begun a branch, which needs [`crate::cluster_version::HISTORY`].
///
/// # Errors
/// If the state cannot be read.
pub fn head(view: &(impl View + ?Sized)) -> Result<Option<Head>, KvError> {
    view.get(&head_key())?.map(|bytes| Head::from_bytes(&bytes)).transpose()
}

/// Whether the state includes the change that a mark names.
///
/// # Errors
/// If the state cannot be read.
pub fn contains(view: &(impl View + ?Sized), mark: &Mark) -> Result<bool, KvError> {
    if head(view)?.is_some_and(|head| head.mark.covers(mark)) {
        return Ok(true);
    }
    let end = view.get(&branch_key(mark))?.map(|bytes| BranchEnd::from_bytes(&bytes)).transpose()?;
    Ok(end.is_some_and(|end| end.0.covers(mark)))
}

/// This is a wire format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Comparison {
    pub head: Option<Head>,
    /// The marks that the state does not contain.
    pub missing: Vec<Mark>,
}

/// Looks up those of `marks` that belong to the state's partition.
///
/// # Errors
/// If the state cannot be read.
pub fn compare(view: &(impl View + ?Sized), marks: &[(PartitionId, Mark)]) -> Result<Comparison, KvError> {
    let partition = query::header(view)?.map(|header| header.partition());
    let mut comparison = Comparison { head: head(view)?, missing: Vec::new() };
    for (_, mark) in marks.iter().filter(|(id, _)| partition.is_none_or(|own| own == *id)) {
        if !contains(view, mark)? {
            comparison.missing.push(*mark);
        }
    }
    Ok(comparison)
}

/// Whether an entry changes anything that a recovery would miss. Other entries are no reason to write the archive or a mark,
/// so an idle cluster leaves its disks alone. `archive` is the archive's bucket.
///
/// The state depends on the answer, so another answer for an existing command needs a new cluster version.
pub fn is_change(entry: &LogEntry, archive: BucketId) -> bool {
    entry.requests.iter().any(|request| !is_routine(&request.command, archive))
}

/// Whether an entry only records that a new leader has begun.
pub(crate) fn is_election(entry: &LogEntry) -> bool {
    entry.requests.iter().all(|request| matches!(request.command, Command::BeginBranch { .. }))
}

/// Whether the archive's own writing causes a command, or it would be repeated if it were lost.
fn is_routine(command: &Command, archive: BucketId) -> bool {
    let again = matches!(
        command,
        Command::NoteArchive { .. }
            | Command::Collect { .. }
            | Command::HoldLease { .. }
            | Command::DropLease { .. }
    );
    let pack = matches!(command, Command::RegisterPack(pack) if pack.domain == ARCHIVE_DOMAIN);
    let segment = matches!(command, Command::RegisterSegment { domain, .. } if *domain == ARCHIVE_DOMAIN);
    let object = matches!(
        command,
        Command::PutObject { bucket, .. } | Command::DeleteObject { bucket, .. } if *bucket == archive
    );
    let checkpoint = matches!(
        command,
        Command::Backup(change) if matches!(**change, BackupChange::Step { step: BackupStep::Checkpoint(_), .. })
    );
    // The samples for the console's charts, and the standbys' reports, go with the next piece of the archive.
    let sample = matches!(command, Command::SwapExpiring { key, .. } if key.starts_with("history/") || key == StandbyReport::KEY);
    again || pack || segment || object || checkpoint || sample
}
