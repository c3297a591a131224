//! Many deletions, some at a time: a merge takes in all that is in a directory that goes, and that may be a million files.
//!
//! Where nothing else is to be done, none of them depends on another: what one side has deleted, and the other has as both had
//! it, goes there too, from the innermost on. What is left in the end is merged. So many that they would not fit into
//! memory have been asked about: then all else is done first, but for what would take them into its merge.

use crate::engine::Engine;
use crate::{
    error::{Error, Result, at},
    state::State,
};
use holdfast_client_sync::{Id, Node, Side, Step, Tree};
use holdfast_core::ids::NodeId;
use std::collections::{BTreeMap, BTreeSet};

/// Times that a part is halved to find what makes it too large: each takes as long as a merge, and all of its nodes may.
const HALVINGS: usize = 64;

/// The same to find the changes that need a deletion, while a question waits. The others may have to wait for days.
const HALVINGS_WHILE_ASKING: usize = 512;

impl Engine {
    /// Takes back the deletion of directories that the other side has moved, and of what they hold, as a merge would: it is all
    /// new on the side that has it, and goes to the other some at a time.
    pub(in crate::engine) fn spare_moved(&self) -> Result<()> {
        for side in [Side::Remote, Side::Local] {
            let mut after = Id::Root;
            while let Some(directory) = self.store.moved_and_deleted(side, after)? {
                self.store.each_lacking(side, directory, |id| self.count_as_new(side, id))?;
                after = directory;
            }
        }
        Ok(())
    }

    fn count_as_new(&self, side: Side, id: Id) -> Result<()> {
        if matches!(id, Id::Fresh(_)) || self.store.is_hidden(id)? {
            return Ok(());
        }
        if side == Side::Local {
            let fresh = self.store.fresh()?;
            self.store.call(id, fresh)?;
            self.transfers.ways().call(id, fresh);
        }
        self.store.set_base(id, None)?;
        self.store.mark(id)
    }

    /// Whether what is left is to be merged in this pass.
    pub(in crate::engine) async fn sweep(&mut self, pass: i64) -> Result<bool> {
        if self.left().nodes <= self.pace.deletions {
            return Ok(true);
        }
        if !self.clear_the_way(pass).await? {
            // What has no room in memory may be swept when the file has been read.
            let is_too_much = self.left().nodes > self.merged_max as u64;
            return Ok(!(self.guard.confirmed && is_too_much && self.transfers.ways().reads()));
        }
        for side in [Side::Remote, Side::Local] {
            loop {
                let due = self.store.deleted_beyond(side, pass, self.pace.part)?;
                if due.is_empty() {
                    break;
                }
                let due = self.without_hidden(&due, pass)?;
                tracing::debug!(?side, count = due.len(), "applying deletions");
                let done = self.store.to_do_of(&due)?;
                self.remove(side, due, pass).await?;
                self.set_left(self.left().without(done));
                if self.is_late() {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Leaves out what is not selected. It was found while others were worked on, and is looked at in the next pass.
    pub(in crate::engine) fn without_hidden(&self, due: &[Id], pass: i64) -> Result<Vec<Id>> {
        let mut shown = Vec::new();
        for &id in due {
            match self.store.is_hidden(id)? {
                true => self.store.leave(id, pass, false, None)?,
                false => shown.push(id),
            }
        }
        Ok(shown)
    }

    /// Merges all else, where deletions are confirmed. Whether nothing is left that they depend on.
    async fn clear_the_way(&mut self, pass: i64) -> Result<bool> {
        if !self.guard.confirmed {
            return self.store.has_deletions_alone();
        }
        self.merge_beside_deletions(pass).await?;
        // Files that take long have been merged with what has their names. Nobody knows yet what a file is that is being read.
        Ok(!self.transfers.ways().reads())
    }

    /// Merges the open nodes that are more than deletions. Returns those that have to wait for the deletions.
    pub(in crate::engine) async fn merge_beside_deletions(&mut self, pass: i64) -> Result<BTreeSet<Id>> {
        let (mut after, mut halvings, mut held) = (Id::Root, 0, BTreeSet::new());
        loop {
            let others = self.store.due_beside_deletions(pass, after, self.pace.part)?;
            let Some(last) = others.last() else { return Ok(held) };
            after = *last;
            let mut open = vec![others.as_slice()];
            while let Some(some) = open.pop() {
                match self.merge_some(some, pass, self.pace.beside_deletions).await {
                    Err(error @ (Error::OutOfMemory | Error::Unconfirmed(_))) => {
                        let most = if matches!(error, Error::OutOfMemory) {
                            HALVINGS
                        } else {
                            HALVINGS_WHILE_ASKING
                        };
                        // One has left a directory that goes, or is in it, or has its name: it is merged when that is empty.
                        if some.len() == 1 || halvings >= most {
                            held.extend(some);
                        } else {
                            open.extend(some.chunks(some.len().div_ceil(2)).rev());
                            halvings += 1;
                        }
                    }
                    merged => merged?,
                }
            }
        }
    }

    /// Removes nodes from a side in which nothing is.
    async fn remove(&mut self, side: Side, due: Vec<Id>, pass: i64) -> Result<()> {
        self.load(side, &due)?;
        let steps = due.iter().map(|id| Step::Remove { id: *id }).collect();
        let done = match side {
            Side::Remote => self.change_server(steps).await.map(drop),
            Side::Local => self.change_disk(steps, &Tree::default()).await,
        };
        self.means.disk.settle().map_err(at(self.means.disk.path()))?;
        (self.pass.has_changed, self.pass.has_freed) = (true, true);
        if done.is_ok() {
            due.iter().try_for_each(|id| self.store.answered(*id))?;
        }
        self.take_note(due.into_iter().collect(), pass)?;
        done
    }

    /// Takes up nodes of one side, with the directories above them.
    fn load(&mut self, side: Side, due: &[Id]) -> Result<()> {
        let (mut state, mut nodes, mut seen) =
            (State::default(), BTreeMap::<Id, Node>::new(), BTreeSet::new());
        for id in due {
            if let Some(base) = self.store.base(*id)? {
                state.trees.synced.insert(*id, base);
            }
            let mut id = *id;
            while id != Id::Root && seen.insert(id) {
                let node = match side {
                    Side::Remote => self.store.seen(id)?.unwrap_or_default(),
                    Side::Local => self.store.local(id)?.and_then(|local| {
                        state.infos.insert(id, local.info);
                        local.node()
                    }),
                };
                if let (Id::Known(NodeId(node)), Some(remote)) = (id, self.store.remote(id)?) {
                    state.names.insert(node, remote);
                }
                let Some(node) = node else { break };
                let above = node.place.parent;
                nodes.insert(id, node);
                id = above;
            }
        }
        let tree = Tree::grow(nodes).0;
        match side {
            Side::Remote => state.trees.remote = tree,
            Side::Local => state.trees.local = tree,
        }
        self.state = state;
        Ok(())
    }
}
