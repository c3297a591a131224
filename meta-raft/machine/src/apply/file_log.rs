//! Appending to the file log, and removing what is past its retention.
//!
//! When the log is too large, the account that uses most of it loses its oldest batch. A busy user therefore cannot
//! push out the entries of anybody who has fewer.

use super::{Step, Tx};
use crate::{
    command::{FileLogChange, Outcome, Rejection},
    file_log::{self, Section},
    records::{FileBatch, FileLogAccount, FileLogState, FileOrigin, Record, StoredFileBatch},
};
use holdfast_core::kv::{View, scan_prefix};

/// What a batch's keys and index entries add to its size, roughly.
const INDEX_BYTES: u64 = 128;

/// Old batches that one new batch removes. Garbage collection removes the rest.
const TRIMMED_ON_APPEND: u32 = 16;

fn index_keys(origin: &FileOrigin, number: u64) -> [Vec<u8>; 4] {
    [
        Section::All.key("", !number),
        Section::ByUser.key(&origin.user, !number),
        Section::ByBucket.key(&origin.bucket, !number),
        Section::ByAccount.key(&origin.account(), number),
    ]
}

fn size_key(account: &str, bytes: u64) -> Vec<u8> {
    let mut key = Section::BySize.key("", !bytes);
    key.extend_from_slice(account.as_bytes());
    key
}

fn size_of_batch(stored: &StoredFileBatch) -> u64 {
    stored.to_bytes().len() as u64 + INDEX_BYTES
}

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn change_file_log(&mut self, change: FileLogChange) -> Step<Outcome> {
        let mut state = file_log::state(&self.kv)?;
        match change {
            FileLogChange::Append(_) if !state.enabled => return Ok(Outcome::Done),
            FileLogChange::Append(batches) => {
                for batch in batches {
                    self.append_file_batch(&mut state, batch)?;
                    self.trim_file_batches(&mut state, TRIMMED_ON_APPEND)?;
                }
            }
            FileLogChange::Configure { enabled, max_age_ms, max_bytes } => {
                state.enabled = enabled.unwrap_or(state.enabled);
                state.max_age_ms = max_age_ms.unwrap_or(state.max_age_ms);
                state.max_bytes = max_bytes.unwrap_or(state.max_bytes);
                if (1..FileLogState::AGE_MIN_MS).contains(&state.max_age_ms)
                    || state.max_bytes < FileLogState::BYTES_MIN
                {
                    return Err(Rejection::Malformed.into());
                }
            }
        }
        self.write(Section::State.prefix(""), &state);
        Ok(Outcome::Done)
    }

    fn append_file_batch(&mut self, state: &mut FileLogState, batch: FileBatch) -> Step<()> {
        if !(1..=FileBatch::EVENTS_MAX).contains(&batch.events.len()) {
            return Err(Rejection::Malformed.into());
        }
        let stored = StoredFileBatch { clock_ms: self.now(), batch };
        let (number, bytes) = (state.next, size_of_batch(&stored));
        self.write(Section::Batch.key("", number), &stored);
        for key in index_keys(&stored.batch.origin, number) {
            self.kv.put(key, Vec::new());
        }
        state.next += 1;
        state.bytes += bytes;
        state.entries += stored.batch.events.len() as u64;
        self.change_file_log_account(&stored.batch.origin.account(), |old| FileLogAccount {
            bytes: old.bytes + bytes,
            first: if old.bytes == 0 { number } else { old.first },
        })
    }

    fn change_file_log_account(
        &mut self,
        account: &str,
        change: impl FnOnce(FileLogAccount) -> FileLogAccount,
    ) -> Step<()> {
        let key = Section::Account.prefix(account);
        let old = self.read::<FileLogAccount>(&key)?.unwrap_or_default();
        let new = change(old);
        if old.bytes > 0 {
            self.kv.delete(size_key(account, old.bytes));
        }
        if new.bytes == 0 {
            self.kv.delete(key);
        } else {
            self.write(key, &new);
            self.kv.put(size_key(account, new.bytes), account.as_bytes().to_vec());
        }
        Ok(())
    }

    /// Removes up to `limit` batches, and returns how many. An empty log causes no write, so members without a file
    /// log compute the same state.
    pub(super) fn trim_file_log(&mut self, limit: u32) -> Step<u32> {
        let mut state = file_log::state(&self.kv)?;
        let removed = self.trim_file_batches(&mut state, limit)?;
        if removed > 0 {
            self.write(Section::State.prefix(""), &state);
        }
        Ok(removed)
    }

    fn trim_file_batches(&mut self, state: &mut FileLogState, limit: u32) -> Step<u32> {
        let mut removed = 0;
        while removed < limit {
            let Some(number) = self.surplus_file_batch(state)? else { break };
            let stored = file_log::batch(&self.kv, number)?;
            let bytes = size_of_batch(&stored);
            self.kv.delete(Section::Batch.key("", number));
            for key in index_keys(&stored.batch.origin, number) {
                self.kv.delete(key);
            }
            state.bytes = state.bytes.saturating_sub(bytes);
            state.entries = state.entries.saturating_sub(stored.batch.events.len() as u64);
            self.change_file_log_account(&stored.batch.origin.account(), |old| FileLogAccount {
                bytes: old.bytes.saturating_sub(bytes),
                first: number + 1,
            })?;
            removed += 1;
        }
        Ok(removed)
    }

    /// The next batch to remove. It is always the oldest of its account.
    fn surplus_file_batch(&self, state: &mut FileLogState) -> Step<Option<u64>> {
        if state.entries == 0 {
            return Ok(None);
        }
        let Some(oldest) = Section::Batch.numbers(&self.kv, "", state.first, 1)?.pop() else {
            return Ok(None);
        };
        state.first = oldest;
        let age_ms = self.now().saturating_sub(file_log::batch(&self.kv, oldest)?.clock_ms);
        if state.max_age_ms > 0 && age_ms > state.max_age_ms {
            return Ok(Some(oldest));
        }
        if state.bytes <= state.max_bytes {
            return Ok(None);
        }
        let Some((_, largest)) = scan_prefix(&self.kv, &Section::BySize.prefix(""), 1)?.pop() else {
            return Ok(None);
        };
        let largest = String::from_utf8_lossy(&largest);
        let account = self.read::<FileLogAccount>(&Section::Account.prefix(&largest))?.unwrap_or_default();
        Ok(Section::ByAccount.numbers(&self.kv, &largest, account.first, 1)?.pop())
    }
}
