//! Keeps the [history](crate::history) of the state.

use super::{Step, Tx};
use crate::{
    command::{Command, LogEntry, Outcome, Rejection},
    history, query,
    records::{ARCHIVE_BUCKET, BranchEnd, Head, Record},
};
use holdfast_core::{
    history::{LogPosition, Mark},
    ids::BucketId,
    kv::{KvError, View},
};

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn begin_branch(&mut self, term: u64, branch: u64) -> Step<Outcome> {
        let before = history::head(&self.kv)?;
        if let Some(Head { mark, .. }) = before {
            self.write(history::branch_key(&mark), &BranchEnd(mark));
        }
        let Head { epoch, mark } = before.unwrap_or_default();
        let mark = Mark { position: LogPosition { term, index: self.index }, branch, ..mark };
        self.write(history::head_key(), &Head { epoch, mark });
        Ok(Outcome::Done)
    }

    pub(super) fn raise_epoch(&mut self, by: u64) -> Step<Outcome> {
        let head = history::head(&self.kv)?.ok_or(Rejection::PreconditionFailed)?;
        self.write(history::head_key(), &Head { epoch: head.epoch.saturating_add(by), ..head });
        Ok(Outcome::Done)
    }

    /// See [`history::is_change`].
    pub(super) fn is_change(&self, entry: &LogEntry) -> Result<bool, KvError> {
        // Few entries have these commands, so the others are spared the read.
        let needs_bucket = entry.requests.iter().any(|request| {
            matches!(request.command, Command::PutObject { .. } | Command::DeleteObject { .. })
        });
        let archive = if needs_bucket { query::bucket(&self.kv, ARCHIVE_BUCKET)? } else { None };
        Ok(history::is_change(entry, archive.map_or(BucketId(0), |bucket| bucket.id)))
    }

    /// Makes this entry the last change.
    pub(super) fn advance_head(&mut self, is_election: bool) -> Result<(), KvError> {
        let Some(mut head) = history::head(&self.kv)? else { return Ok(()) };
        let numbers = [head.mark.hash, self.index, self.stamp_ms, self.header.clock_ms].map(u64::to_le_bytes);
        let mut hash = [0; 8];
        blake3::Hasher::new().update(numbers.as_flattened()).finalize_xof().fill(&mut hash);
        head.mark.position.index = self.index;
        // Nothing is lost with an election, so messages name the time of the change before it.
        if !is_election || head.mark.time_ms == 0 {
            head.mark.time_ms = self.stamp_ms;
        }
        head.mark.hash = u64::from_le_bytes(hash).max(1);
        self.kv.put(history::head_key(), head.to_bytes());
        Ok(())
    }
}
