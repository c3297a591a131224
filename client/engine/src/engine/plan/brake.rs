//! What is asked about before it is deleted.

use crate::engine::{Dirty, Engine, Passed};
use crate::{
    error::{Error, Result},
    question::{Question, QuestionKind},
    store::Brake,
};
use futures::future::select;
use holdfast_client_sync::{Id, Side};
use holdfast_core::file_changes::{DELETIONS_MIN, is_mass_deletion};
use std::pin::pin;

/// The most confirmed deletions that may stay undone without another question.
const LEFTOVERS_MAX: i64 = 10_000;

impl Engine {
    /// Holds all deletions until the user confirms them, if many or all files would be deleted, at once or gradually.
    /// Returns the number of deletions on the server and on this device.
    pub(in crate::engine) fn brake(&mut self) -> Result<(i64, i64)> {
        if self.store.brake(Side::Local)?.holds {
            // Somebody may have put the files back.
            self.store.relink_recreated()?;
        }
        let (there, here) = self.store.deletions()?;
        let mut question = None;
        for (side, now) in [(Side::Remote, there), (Side::Local, here)] {
            let was = self.store.brake(side)?;
            let is_emptied = now > 0 && self.store.is_emptied(side)?;
            let leftovers = if is_emptied { was.leftovers } else { 0 };
            let asked = match self.guard.confirmed || now <= leftovers {
                true => None,
                // To delete one name is ordinary work, though it be the last. Who leaves nothing of more may have lost them.
                false => self.word_question(side, now, was.holds || is_emptied && now > 1)?,
            };
            // A confirmation lets go when it has been carried out.
            let is = Brake { leftovers, holds: asked.is_some() || was.holds && self.guard.confirmed };
            if is != was {
                self.store.set_brake(side, is)?;
            }
            question = question.or(asked);
        }
        if question.is_some() {
            self.store.keep()?;
        }
        self.guard.question = question;
        Ok((there, here))
    }

    /// Syncs every change that needs no deletion. When none is left, the pass ends with the question.
    pub(in crate::engine) async fn sync_while_asking(&mut self, question: Question) -> Result<Passed> {
        self.waits = false;
        if self.store.has_deletions_alone()? {
            return Err(Error::Unconfirmed(question));
        }
        self.grow()?;
        let pass = self.begin_changes()?;
        if self.merge_patterns(pass).await? {
            return self.store.keep().map(|()| Passed::Again);
        }
        let held = self.merge_beside_deletions(pass).await?;
        self.let_go_of_transfers()?;
        self.store.keep()?;
        self.pass.is_under_way = false;
        let mut open =
            self.store.due_beside_deletions(pass + 1, Id::Root, held.len() + self.pass.late.len() + 1)?;
        open.retain(|id| !held.contains(id));
        if self.dirty == Dirty::Nothing {
            if open.is_empty() {
                return Err(Error::Unconfirmed(question));
            }
            self.waits = open.iter().all(|id| self.pass.late.contains(id));
        }
        if self.waits {
            select(pin!(self.transfers.wait()), self.driver.until_called()).await;
        }
        Ok(Passed::Again)
    }

    /// What is asked before so many nodes are deleted from a side: where they are too many, or `in_any_case`.
    fn word_question(&self, side: Side, now: i64, in_any_case: bool) -> Result<Option<Question>> {
        let (there, here) = self.store.deleted(self.means.disk.now_ns())?;
        let before = if side == Side::Remote { there } else { here };
        let count = now + before;
        // To count all takes time where there is much.
        if count.unsigned_abs() < DELETIONS_MIN && !in_any_case {
            return Ok(None);
        }
        let (all, place) = match side {
            // What the space has beside what was here says nothing of how much is deleted here.
            Side::Remote => (count + self.files() as i64, "on the server"),
            Side::Local => (before + self.store.count(side)?, "on this computer"),
        };
        if !in_any_case && !is_mass_deletion(count.unsigned_abs(), all.unsigned_abs()) {
            return Ok(None);
        }
        let folders = match self.store.deleted_directories(side)?.as_slice() {
            [] => String::new(),
            [only] => format!(", including the folder {:?}", self.called(*only)?),
            [first, ..] => format!(", including the folder {:?} and others", self.called(*first)?),
        };
        let summary =
            format!("{now} of {} files and folders would be deleted {place}{folders}", all - before);
        let answers = "run \"hf sync confirm\" to delete them, or \"hf sync confirm --undo\" to restore them";
        let kept = match (self.versioned, side) {
            (true, _) => "\"hf trash\" lists them, and \"hf restore --at\" restores them",
            (false, Side::Local) => "they are in .holdfast/trash",
            (false, Side::Remote) => {
                "this space keeps no versions, but other devices have them in .holdfast/trash"
            }
        };
        let advice = match before {
            0 if side == Side::Local && self.versioned => format!(
                "{answers}. If the space was just restored to an earlier time, they are the newer files: confirm"
            ),
            0 => answers.to_owned(),
            _ => format!(
                "{answers}. {before} more were already deleted in the last ten minutes, and --undo will not restore \
                 those: {kept}"
            ),
        };
        Ok(Some(Question { kind: QuestionKind::MassDeletion, summary, advice }))
    }

    /// Takes note of what a pass has deleted, which was to delete so much on the server and here.
    pub(in crate::engine) fn count_deleted(&mut self, (there, here): (i64, i64)) -> Result<()> {
        let was_confirmed = std::mem::take(&mut self.guard.confirmed);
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
        for (side, left) in [(Side::Remote, left_there), (Side::Local, left_here)] {
            self.store.set_brake(side, Brake { leftovers: left.min(LEFTOVERS_MAX), holds: false })?;
        }
        self.store.forget_deleted()
    }
}
