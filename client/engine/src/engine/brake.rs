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
            let (names, leftovers) = (self.store.emptied_of(side)?, self.store.leftovers(side)?);
            if names == 0 && leftovers > 0 {
                self.store.set_leftovers(side, 0)?;
            }
            if self.confirmed || now == 0 || names > 0 && now <= leftovers {
                continue;
            }
            // To delete one thing is ordinary work, though it be the last. Who leaves nothing of several may have lost them.
            let is_emptied = names > 1;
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

    /// Takes note of what a pass has deleted, which was to delete so much on the server and here.
    pub(super) fn count_deleted(&mut self, (there, here): (i64, i64)) -> Result<()> {
        let was_confirmed = std::mem::take(&mut self.confirmed);
        if !was_confirmed && there + here == 0 {
            return Ok(());
        }
        let (left_there, left_here) = self.store.deletions()?;
        if !was_confirmed {
            // What could not be deleted will be counted when it is.
            let (there, here) = ((there - left_there).max(0), (here - left_here).max(0));
            return self.store.count_deleted(self.means.disk.now_ns(), there, here);
        }
        // Of what was confirmed nobody asks again: nor of directories that stay for what is not synced, and are all there is.
        self.store.set_leftovers(Side::Remote, left_there.min(BRAKE_MOST))?;
        self.store.set_leftovers(Side::Local, left_here.min(BRAKE_MOST))?;
        self.store.forget_deleted()
    }
}
