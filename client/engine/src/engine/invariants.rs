//! Checks the engine's state after a pass. A violation is an error: the daemon then opens the engine again and rescans.

use super::{Dirty, Engine, Passed};
use crate::error::{Result, plain};

impl Engine {
    /// Checks all invariants after a pass that ended as `passed`. This reads the whole database, so it is for tests.
    ///
    /// # Errors
    /// If one does not hold, or the database cannot be read.
    pub fn check_thoroughly(&self, passed: Passed) -> Result<()> {
        self.check(passed, true)
    }

    /// Unless it is `thorough`, the cost does not depend on the number of files.
    pub(super) fn check(&self, passed: Passed, thorough: bool) -> Result<()> {
        let is_done = passed == Passed::Done;
        let in_memory = [
            ("the server's names were read", self.store.life()?.cursor.is_some()),
            ("no change is under way", !is_done || !self.pass.is_under_way),
            (
                "no question is pending",
                !is_done || self.guard.question.is_none() && !self.guard.asks_about_access,
            ),
            ("a confirmation is used once", !is_done || !self.guard.confirmed),
        ];
        let mut violated = in_memory.into_iter().find(|(_, holds)| !holds).map(|(invariant, _)| invariant);
        if violated.is_none() && is_done && self.dirty == Dirty::Nothing {
            violated = self.store.violated(thorough)?;
        }
        violated.map_or(Ok(()), |invariant| {
            plain(format!(
                "the sync state is inconsistent (expected: {invariant}). The folder will be scanned again. Please report \
                 this as a bug"
            ))
        })
    }
}
