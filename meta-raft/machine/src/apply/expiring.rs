//! Writes [expiring records](crate::expiring), and removes the expired ones.

use super::{Step, Tx};
use crate::{
    command::{Outcome, Rejection},
    expiring::{Expiring, KEY_BYTES_MAX, VALUE_BYTES_MAX},
    keys,
};
use holdfast_core::kv::{View, scan_prefix};

/// Expired records that one write removes. More than one, so that they cannot pile up.
const REMOVED_PER_WRITE: usize = 4;

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn swap_expiring(
        &mut self,
        key: &str,
        (expected, value): (Option<Vec<u8>>, Option<Vec<u8>>),
        for_ms: u64,
    ) -> Step<Outcome> {
        if key.len() > KEY_BYTES_MAX || value.as_ref().is_some_and(|value| value.len() > VALUE_BYTES_MAX) {
            return Err(Rejection::TooLarge.into());
        }
        let old = self.read::<Expiring>(&keys::expiring(key))?;
        if old.as_ref().map(|old| &old.value) != expected.as_ref() {
            return Err(Rejection::PreconditionFailed.into());
        }
        if let Some(old) = old {
            self.kv.delete(keys::expiring(key));
            self.kv.delete(keys::expiry(old.until_ms, key));
        }
        if let Some(value) = value {
            let until_ms = self.now().saturating_add(for_ms);
            self.write(keys::expiring(key), &Expiring { value, until_ms });
            self.kv.put(keys::expiry(until_ms, key), keys::expiring(key));
        }
        let due = keys::expiry(self.now(), "");
        for (entry, record) in scan_prefix(&self.kv, &keys::expiries(), REMOVED_PER_WRITE)? {
            if entry < due {
                self.kv.delete(entry);
                self.kv.delete(record);
            }
        }
        Ok(Outcome::Done)
    }
}
