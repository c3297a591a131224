//! The last use of each access key. Gateways write it to the metadata now and then, so a request never waits for that.

use crate::recorder::{HOUR_MS, MINUTE_MS, read, update};
use holdfast_meta_raft_server::{Meta, MetaError};
use std::collections::HashMap;

/// A gateway writes the use of one key at most this often.
const PERIOD_MS: u64 = 15 * MINUTE_MS;

/// Keys that are written in one round. The others wait for the next.
const ROUND_MAX: usize = 200;

const KEPT_MS: u64 = 10 * 365 * 24 * HOUR_MS;

fn record_key(access: &str) -> String {
    format!("history/key-use/{access}")
}

/// `None` if the key was not used since `created_ms`. An earlier use was of another key with the same name.
pub(crate) async fn last_use(meta: &Meta, access: &str, created_ms: u64) -> Result<Option<u64>, MetaError> {
    Ok(Some(read::<u64>(meta, record_key(access)).await?).filter(|used_ms| *used_ms >= created_ms.max(1)))
}

#[derive(Default)]
pub(crate) struct KeyUses {
    unwritten: HashMap<String, u64>,
    written_at: HashMap<String, u64>,
}

impl KeyUses {
    /// Adds new uses, and writes those that are due.
    pub(crate) async fn write(&mut self, meta: &Meta, new: HashMap<String, u64>, now_ms: u64) {
        self.unwritten.extend(new);
        self.written_at.retain(|_, at_ms| at_ms.abs_diff(now_ms) < PERIOD_MS);
        let due = self.unwritten.iter().filter(|(access, _)| !self.written_at.contains_key(*access));
        let due: Vec<(String, u64)> =
            due.take(ROUND_MAX).map(|(access, used_ms)| (access.clone(), *used_ms)).collect();
        for (access, used_ms) in due {
            let raise = |stored: &mut u64| std::mem::replace(stored, used_ms) < used_ms;
            if update(meta, record_key(&access), KEPT_MS, raise).await.is_err() {
                return;
            }
            self.unwritten.remove(&access);
            self.written_at.insert(access, now_ms);
        }
    }
}
