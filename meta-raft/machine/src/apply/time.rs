//! Stores the changes of [trusted time](crate::time). An accepted jump takes effect with the next entry.

use super::{Step, Tx};
use crate::{
    command::{Outcome, Rejection},
    keys,
    time::{TrustedTime, agree},
};
use holdfast_core::kv::{KvError, View};

impl<V: View + ?Sized> Tx<'_, V> {
    /// Sets the times that the entry's commands use.
    pub(super) fn observe_stamp(&mut self) -> Result<(), KvError> {
        let range = self.change_time(TrustedTime::observe)?.range(self.stamp_ms);
        assert!(
            (range.earliest_ms..=range.latest_ms).contains(&self.stamp_ms),
            "a clock jump only delays expiry and lengthens locks"
        );
        (self.expiry_ms, self.wall_ms) = (range.earliest_ms, range.latest_ms);
        Ok(())
    }

    pub(super) fn confirm_time(&mut self, time_ms: u64) -> Step<Outcome> {
        if !agree(time_ms, self.stamp_ms) {
            return Err(Rejection::PreconditionFailed.into());
        }
        self.change_time(TrustedTime::accept)?;
        Ok(Outcome::Done)
    }

    pub(super) fn settle_time(&mut self) -> Step<Outcome> {
        self.change_time(TrustedTime::settle)?;
        Ok(Outcome::Done)
    }

    pub(super) fn change_time(
        &mut self,
        change: fn(TrustedTime, u64) -> TrustedTime,
    ) -> Result<TrustedTime, KvError> {
        let before = TrustedTime::at(&self.kv, &self.header)?;
        let after = change(before, self.stamp_ms);
        if let Some(state) = after.state.filter(|_| after != before) {
            self.write(keys::time(), &state);
        }
        Ok(after)
    }
}
