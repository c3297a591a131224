//! What is asked about before it is deleted.

use super::Engine;
use crate::error::{Error, Result};
use holdfast_client_sync::Side;

/// More deletions than this, and more than this share of all, are asked about before they are carried out.
const BRAKE_FILES: i64 = 50;
const BRAKE_SHARE: i64 = 2;

/// More are asked about, whatever share they are.
const BRAKE_MOST: i64 = 10_000;

/// As many as this are asked about where they are all there is, though they went one by one, or with one directory.
const BRAKE_ALL: i64 = 10;

impl Engine {
    /// Stops where much would be deleted, or all there is, until somebody has said that it is meant: at once, or by and by.
    /// How much is to be deleted on the server and here.
    pub(super) fn brake(&self) -> Result<(i64, i64)> {
        let (there, here) = self.store.deletions()?;
        let (before_there, before_here) = self.store.deleted(self.means.disk.now_ns())?;
        let sides = [
            (there, before_there, Side::Remote, "on the server"),
            (here, before_here, Side::Local, "in the directory"),
        ];
        for (now, before, side, place) in sides {
            let count = now + before;
            let Some(is_emptied) = self.is_emptied(side)?.filter(|_| !self.confirmed && now > 0) else {
                continue;
            };
            // To count all takes time where there is much.
            if count < BRAKE_ALL && !is_emptied {
                continue;
            }
            let all = before
                + match side {
                    // What the space has beside what was here says nothing of how much is deleted here.
                    Side::Remote => self.files() as i64 + now,
                    Side::Local => self.store.count(side)?,
                };
            if is_emptied
                || count >= all
                || count > BRAKE_MOST
                || (count > BRAKE_FILES && count * BRAKE_SHARE > all)
            {
                // Time is no answer: what was deleted lately counts for as long as this is asked.
                self.store.hold_deleted(self.means.disk.now_ns())?;
                self.store.keep()?;
                return Err(Error::Unconfirmed(format!(
                    "{count} of {all} files would be deleted {place}: if that is meant, \"hf sync confirm\", and \
                     \"hf sync confirm --undo\" if they are to come back"
                )));
            }
        }
        Ok((there, here))
    }

    /// Whether a side is to lose all of several things, as the other has nothing any more: to delete one is ordinary work, though
    /// it be the last. `None` where that was confirmed: what cannot be deleted is not asked about again and again.
    fn is_emptied(&self, side: Side) -> Result<Option<bool>> {
        let names = self.store.emptied_of(side)?;
        let was_meant = self.store.is_to_be_emptied(side)?;
        let is_meant = names > 0 && (was_meant || self.confirmed);
        if is_meant != was_meant {
            self.store.set_to_be_emptied(side, is_meant)?;
        }
        Ok((!is_meant).then_some(names > 1))
    }
}
