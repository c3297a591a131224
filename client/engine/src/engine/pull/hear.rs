//! What the server's journal and its list of names say.

use crate::engine::{Dirty, Engine, apply::left::bring_back, strategy};
use crate::{
    error::{Error, Result},
    question::{Question, QuestionKind},
    state::Remote,
    store::Life,
};
use holdfast_client_sync::{Conflicts, Id};
use holdfast_core::ids::NodeId;
use holdfast_proto::sync::{Change, Name, change};
use std::collections::BTreeSet;

/// For how many days the local trash keeps what was deleted elsewhere.
const TRASH_DAYS: i64 = 30;

impl Engine {
    /// Takes over what the server has, as far as it changed.
    pub(in crate::engine) async fn hear(&mut self) -> Result<()> {
        let served = self.means.api.life().await?;
        if self.means.disk.hear_time(served.now_ms) {
            self.means.disk.empty_trash(TRASH_DAYS);
        }
        let life = self.store.life()?;
        if !served.follows(&life.epoch) {
            // Another cluster, or one that was set back: what was agreed with the other says nothing of this one.
            self.begin_anew()?;
        }
        if life.epoch != served.text() {
            self.store.set_life(&Life { epoch: served.text(), ..self.store.life()? })?;
        }
        while let life @ Life { cursor: Some(cursor), .. } = self.store.life()? {
            let page = self.read_changes(life.space, cursor, life.mark).await?;
            self.versioned = page.versioned;
            // One that nobody here knows loses nothing as a copy.
            self.conflicts = strategy(&page.conflicts).unwrap_or(Conflicts::Copy);
            let life = self.store.life()?;
            self.check_same(life.space, page.space)?;
            if page.space != life.space || cursor > page.head {
                // Another space of this name, or the server has gone back: nothing is deleted for what it lacks.
                self.begin_anew()?;
                return Box::pin(self.read_all_names()).await;
            }
            if page.lost {
                return Box::pin(self.read_all_names()).await;
            }
            let mut strange = false;
            for change in page.changes {
                strange |= self.hear_of(change, cursor)?;
            }
            if strange {
                return Box::pin(self.read_all_names()).await;
            }
            self.store.set_life(&Life { cursor: Some(page.cursor), mark: page.mark, ..life })?;
            if page.cursor >= page.head {
                if self.store.find_unselected()? {
                    self.keep_unselected()?;
                }
                self.note_grants(&page.grants, page.read_only)?;
                self.hear_role(page.read_only)?;
                return self.store.keep();
            }
        }
        Box::pin(self.read_all_names()).await
    }

    /// Takes a change over that was in the journal behind `cursor`. Whether there is more to it than it says.
    fn hear_of(&self, change: Change, cursor: u64) -> Result<bool> {
        // A directory that was moved while all names were read may have come, with what is in it, to where the list had been
        // read already.
        let while_listed = cursor < self.listed_to;
        let knows = |node: u64| Ok::<_, Error>(self.store.remote(Id::Known(NodeId(node)))?.is_some());
        match change.change {
            Some(change::Change::Is(name)) => {
                self.hear_name(name)?;
                Ok(false)
            }
            Some(change::Change::Moved(name)) => {
                // Into a directory that is followed by itself they come from where nothing is known.
                let unknown = self.root.space.contains('/') && !knows(name.node)?;
                self.hear_name(name)?;
                Ok(while_listed || unknown)
            }
            Some(change::Change::Passed(_)) => Ok(while_listed),
            Some(change::Change::Left(node)) => knows(node),
            Some(change::Change::Gone(node)) => {
                self.store.hear(node, None)?;
                Ok(false)
            }
            None => Ok(false),
        }
    }

    fn hear_name(&self, name: Name) -> Result<()> {
        if name.file.is_none() {
            self.store.hear_directory_time(Id::Known(NodeId(name.node)), name.mtime_ns)?;
        }
        self.store.hear(name.node, Some(&Remote::of(name)))
    }

    /// Another bucket of this name is another space, and perhaps somebody else's: nothing goes there before it is said that this
    /// is meant.
    fn check_same(&self, known: u64, found: u64) -> Result<()> {
        match known == 0 || known == found || self.guard.confirmed {
            true => Ok(()),
            false => Err(Error::Unconfirmed(Question {
                kind: QuestionKind::SpaceReplaced,
                summary: format!("{} was deleted or renamed, and a different one now has its name", self.root.space),
                advice: "it may belong to another user. Run \"hf sync confirm\" to upload all files of this folder to it \
                         and download its files, or \"hf sync remove\" to stop syncing"
                    .to_owned(),
            })),
        }
    }

    pub(in crate::engine) fn begin_anew(&mut self) -> Result<()> {
        self.dirty = Dirty::All;
        self.store.forget()?;
        // Who is stopped now must not read there of nodes that may be others.
        self.keep_unselected()?;
        // Nobody knows any more where it was to go.
        bring_back(&self.means.disk, &self.store)
    }

    async fn read_all_names(&mut self) -> Result<()> {
        let (mut after, mut first) = (Vec::new(), None);
        // It is kept when it is known to be of one moment.
        self.store.begin_listing()?;
        loop {
            let page = self.means.api.names(&self.root.space, after).await?;
            let (cursor, space) = *first.get_or_insert((page.cursor, page.space));
            let life = self.store.life()?;
            self.check_same(life.space, space)?;
            if life.space != space {
                self.begin_anew()?;
                self.store.set_life(&Life { space, ..self.store.life()? })?;
                // The user has agreed to sync with this space, or it is the first one.
                self.store.set_access_lost(false)?;
                self.store.set_grants(&BTreeSet::new())?;
                if life.space == 0 {
                    self.store.compare_after(Id::Root)?;
                }
            }
            for name in page.names {
                self.hear_name(name)?;
            }
            match page.after {
                Some(next) => after = next,
                None => {
                    self.store.end_listing()?;
                    self.store.find_unselected()?;
                    // Another server has other nodes.
                    self.keep_unselected()?;
                    self.store.set_life(&Life { cursor: Some(cursor), mark: 0, ..self.store.life()? })?;
                    self.listed_to = page.cursor;
                    break;
                }
            }
        }
        // What changed while they were read is in the journal.
        self.hear().await
    }
}
