//! The journals of buckets' changes: their lines, how far readers are, and when lines go.

use super::{Step, Tx};
use crate::{
    cluster_version,
    command::{FORGOTTEN, Outcome, Rejection},
    keys,
    records::{
        BucketConfig, Change, Dated, JournalLine, JournalRecord, LISTENED, Made, NOTIFICATION, READERS,
    },
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::View,
    limits::{CURSOR_NAME_MAX, JOURNAL_HELD_MAX, JOURNAL_RECORDS_MAX},
};

/// A journal is trimmed once in so many lines, by a few times as many at most: readers' cursors are not looked up for each line.
const TRIM_PACE: u64 = 256;
const TRIM_MAX: u64 = 4 * TRIM_PACE;

/// Under this name, which no reader can have, is kept which line is the oldest.
const OLDEST: &str = "";

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn note_cursor(&mut self, bucket: BucketId, name: &str, position: u64) -> Step<Outcome> {
        let usage = self.usage(bucket)?;
        let known = self.cursor(bucket, name)?;
        if name.is_empty() || name.len() > CURSOR_NAME_MAX {
            return Err(Rejection::Malformed.into());
        }
        if position == FORGOTTEN && self.header.cluster_version >= cluster_version::CURSOR_REMOVAL {
            self.kv.delete(keys::cursor(bucket, name));
        } else if known.is_none_or(|known| known < position) {
            self.kv.put(keys::cursor(bucket, name), position.to_be_bytes().to_vec());
            if self.header.cluster_version >= cluster_version::JOURNAL_RETAINS_UNREAD {
                self.trim_journal(bucket, usage.journal_next, TRIM_MAX)?;
            }
        }
        Ok(Outcome::Done)
    }

    /// Whether the journal tells aside what is only for those who read it for a `document` of the bucket's.
    pub(super) fn tells_aside(&self, config: &BucketConfig, document: &str) -> bool {
        self.header.cluster_version >= cluster_version::JOURNAL_EVENTS
            && config.documents.contains_key(document)
    }

    /// Whether a rule or a listener needs the details of the bucket's events.
    pub(super) fn records_events(&self, config: &BucketConfig) -> bool {
        self.tells_aside(config, NOTIFICATION)
            || self.header.cluster_version >= cluster_version::LISTENER_EVENTS
                && config.documents.contains_key(LISTENED)
    }

    /// Adds a line to a bucket's journal, of a name in the directory `parent`.
    pub(super) fn journal(
        &mut self,
        bucket: BucketId,
        change: Change,
        (node, version): (NodeId, VersionId),
        parent: NodeId,
        key: &[u8],
    ) -> Step<()> {
        self.journal_made(bucket, change, (node, version), parent, key, None)
    }

    /// The same of a version that is new, with what it was `made`.
    pub(super) fn journal_made(
        &mut self,
        bucket: BucketId,
        change: Change,
        (node, version): (NodeId, VersionId),
        parent: NodeId,
        key: &[u8],
        made: Option<Made>,
    ) -> Step<()> {
        let record = JournalRecord { change, node, version, key: key.to_vec(), index: self.index };
        self.append(
            bucket,
            JournalLine { record, parent: Some(parent), made, dated: None, acted: self.acting.clone() },
        )
    }

    /// The same of a name that changes without a version: it comes `from` another, or is a directory's that is made or removed.
    pub(super) fn journal_rename(
        &mut self,
        bucket: BucketId,
        change: Change,
        (node, version): (NodeId, VersionId),
        parent: NodeId,
        (from, key): (Option<&[u8]>, &[u8]),
    ) -> Step<()> {
        let record = JournalRecord { change, node, version, key: key.to_vec(), index: self.index };
        let dated = (self.header.cluster_version >= cluster_version::RENAME_HISTORY)
            .then(|| Dated { at_ms: self.wall_ms, from: from.map(<[u8]>::to_vec) });
        self.append(
            bucket,
            JournalLine { record, parent: Some(parent), made: None, dated, acted: self.acting.clone() },
        )
    }

    fn append(&mut self, bucket: BucketId, line: JournalLine) -> Step<()> {
        let mut usage = self.usage(bucket)?;
        let number = usage.journal_next;
        usage.journal_next += 1;
        if self.header.cluster_version >= cluster_version::DIRECTORY_JOURNAL {
            self.write(keys::journal(bucket, number), &line);
        } else {
            self.write(keys::journal(bucket, number), &line.record);
        }
        self.write(keys::bucket_usage(bucket), &usage);
        if self.header.cluster_version >= cluster_version::JOURNAL_RETAINS_UNREAD {
            if usage.journal_next.is_multiple_of(TRIM_PACE) {
                self.trim_journal(bucket, usage.journal_next, TRIM_MAX)?;
            }
        } else if let Some(oldest) = number.checked_sub(JOURNAL_RECORDS_MAX) {
            self.kv.delete(keys::journal(bucket, oldest));
        }
        Ok(())
    }

    /// Deletes up to `most` of the oldest lines, one after another, that are too many and that no reader of the bucket's still
    /// needs: how many went.
    pub(super) fn trim_journal(&mut self, bucket: BucketId, next: u64, most: u64) -> Step<u64> {
        let enough = next.saturating_sub(JOURNAL_RECORDS_MAX);
        if enough == 0 {
            return Ok(0);
        }
        let mut end = enough;
        for name in self.config(bucket)?.documents.get(READERS).iter().flat_map(|names| names.lines()) {
            // One that has not begun needs all.
            end = end.min(self.cursor(bucket, name)?.unwrap_or(0));
        }
        let end = end.max(next.saturating_sub(JOURNAL_HELD_MAX));
        // Earlier versions kept exactly so many, and did not write down which.
        let oldest = self.cursor(bucket, OLDEST)?.unwrap_or_else(|| enough.saturating_sub(TRIM_PACE));
        let end = end.clamp(oldest, oldest + most);
        assert!(end <= enough.max(oldest), "trimming keeps the newest records of a journal");
        (oldest..end).for_each(|number| self.kv.delete(keys::journal(bucket, number)));
        self.kv.put(keys::cursor(bucket, OLDEST), end.to_be_bytes().to_vec());
        Ok(end - oldest)
    }

    /// Has the journal be trimmed though nothing may ever be written to it again: others read it than before.
    pub(super) fn trim_journal_later(&mut self, bucket: BucketId) {
        if self.header.cluster_version >= cluster_version::JOURNAL_RETAINS_UNREAD {
            self.kv.put(keys::old_journal(bucket), Vec::new());
        }
    }

    fn cursor(&self, bucket: BucketId, name: &str) -> Step<Option<u64>> {
        Ok(crate::query::cursor(&self.kv, bucket, name)?)
    }
}
