//! What is to be done so that both sides agree.

use crate::engine::{Engine, push::remote::id_of};
use crate::{
    chunks,
    error::{Error, Result},
    look::Looked,
    state::{Chunks, State, key_of},
    store::Life,
};
use holdfast_client_sync::{Conflicts, Content, Id, Label, Part, Place, Step, merge_part};
use holdfast_core::{file_names::database_of, ids::NodeId, manifest::content_of};
use holdfast_proto::sync::VersionOf;
use std::collections::{BTreeMap, BTreeSet};

/// What a merge came to.
enum Merged {
    All(Box<Part>),
    /// First it is to be known whether these are the same: a local file, and one of the server's.
    Doubted(Vec<(Id, Id)>),
    TooLarge,
}

impl Engine {
    /// Merges the part of the trees that some nodes belong to, and takes it up; it may have `most` nodes.
    pub(in crate::engine) async fn decide(&mut self, due: Vec<Id>, most: usize) -> Result<Part> {
        let mut cut = BTreeMap::new();
        loop {
            match self.merge(due.clone(), most, &mut cut)? {
                Merged::All(part) => return Ok(*part),
                Merged::Doubted(pairs) => self.compare(pairs, &mut cut).await?,
                Merged::TooLarge => return Err(Error::OutOfMemory),
            }
        }
    }

    /// The chunks of what is read for it are added to `cut`.
    fn merge(&mut self, due: Vec<Id>, most: usize, cut: &mut BTreeMap<Id, Chunks>) -> Result<Merged> {
        let label = self.label();
        let written = std::mem::take(&mut self.retries.written);
        let beside = (&*self.transfers, self.pace.slow_bytes);
        let looked = Looked::new(&self.store, &self.means.disk, written, &self.retries.others, beside);
        looked.room.set(most);
        let life = self.store.life()?;
        // Where there are no versions, whoever wrote before would be nowhere.
        let conflicts = self.root.conflicts.unwrap_or(self.conflicts);
        let loses = conflicts == Conflicts::LastWriter && !self.versioned;
        let conflicts = if loses { Conflicts::Copy } else { conflicts };
        // What was read for a part that is too large counts as read.
        let part = match merge_part(&looked, due, conflicts, Label(&label), life.next_fresh) {
            Err(Error::OutOfMemory) => None,
            part => Some(part?),
        };
        looked.settle()?;
        let Looked { cut: read, unread, outdated, written, waited_for, coming, doubted, .. } = looked;
        let (coming, read) = (coming.into_inner(), read.into_inner());
        for (id, chunks) in &read {
            // Until the server has it, it is not to be read again.
            if chunks::size(chunks) >= self.pace.slow_bytes {
                let content = Content(content_of(chunks.iter().copied()));
                self.transfers.ways().cut.insert(*id, (content, chunks.clone()));
            }
        }
        self.retries.written = written.into_inner();
        outdated.into_inner().into_iter().for_each(|names| self.dirty.add(names));
        cut.extend(read);
        let doubted = doubted.into_inner();
        if !doubted.is_empty() {
            return Ok(Merged::Doubted(doubted));
        }
        let Some(mut part) = part else { return Ok(Merged::TooLarge) };
        // What is not selected is in a part for being where something else was: it looks gone, and is not.
        for id in part.ids.clone() {
            if self.store.is_hidden(id)? {
                part.ids.remove(&id);
            }
        }
        let trees = std::mem::take(&mut part.merged.trees);
        let mut state = State { cut: std::mem::take(cut), trees, ..State::default() };
        state.unread.extend(waited_for.into_inner());
        state.unread.extend(&coming);
        coming.iter().try_for_each(|id| self.store.call_for(*id))?;
        self.pass.late.extend(coming);
        for (id, why) in unread.into_inner() {
            state.unread.insert(id);
            state.problems.insert(id, why);
        }
        for id in &part.ids {
            if let Some(local) = self.store.local(*id)? {
                state.infos.insert(*id, local.info);
            }
            if let (Id::Known(NodeId(node)), Some(remote)) = (*id, self.store.remote(*id)?) {
                state.names.insert(node, remote);
            }
        }
        self.store.set_life(&Life { next_fresh: part.merged.next_fresh, ..life })?;
        for (from, to) in &part.merged.renumbered {
            self.store.call(*from, *to)?;
            state.call(*from, *to);
            self.transfers.ways().call(*from, *to);
        }
        // What gets another name gets its base with it: who is stopped must not find the old one there.
        for (_, to) in &part.merged.renumbered {
            self.store.set_base(*to, state.trees.synced.get(to))?;
        }
        // With its base, a file of the server's that has no local counterpart any more would look deleted here.
        for id in part
            .before
            .synced
            .keys()
            .filter(|id| part.ids.contains(id) && !state.trees.synced.contains_key(id))
        {
            self.store.set_base(*id, None)?;
        }
        self.state = state;
        Ok(Merged::All(Box::new(part)))
    }

    /// As long as files are being read, nobody knows what was copied, replaced or renamed: until then nothing leaves its name on
    /// the server, and nothing takes the name of what stays, or of what is being read.
    pub(in crate::engine) fn hold_back(&mut self, there: &mut Vec<Step>, here: &mut Vec<Step>) -> Result<()> {
        let (State { trees, unread, .. }, late) = (&self.state, &mut self.pass.late);
        let leaves = |step: &Step| matches!(step, Step::Move { .. } | Step::Remove { .. });
        // A large journal is in no tree while it is being read, so the merge has seen its database without it.
        let mut databases = BTreeSet::new();
        for id in unread.intersection(late) {
            let Some(place) = self.store.local(*id)?.map(|local| local.place) else { continue };
            let Some(name) = database_of(&place.name) else { continue };
            let place = Place { parent: place.parent, name: name.to_vec() };
            databases.extend(trees.local.at(&place).into_iter().chain(trees.remote.at(&place)));
        }
        for steps in [&mut *there, &mut *here] {
            late.extend(
                steps.extract_if(.., |step| databases.contains(&id_of(step))).map(|step| id_of(&step)),
            );
        }
        let mut stays = BTreeSet::new();
        if self.transfers.ways().reads() {
            stays.extend(there.iter().filter(|step| leaves(step)).map(id_of));
            there.retain(|step| !leaves(step));
        }
        late.extend(&stays);
        let goal = |step: &Step| match step {
            Step::Create { node, .. } => Some(node.place.clone()),
            Step::Move { to, .. } => Some(to.clone()),
            Step::Edit { .. } | Step::Mark { .. } | Step::Remove { .. } => None,
        };
        let mut is_free = |step: &Step, holder: Option<Id>| {
            let is_read = |id: &Id| unread.contains(id) && late.contains(id);
            let holder = holder.filter(|holder| *holder != id_of(step));
            let waits = holder.is_some_and(|holder| stays.contains(&holder) || is_read(&holder));
            late.extend(waits.then(|| id_of(step)));
            !waits
        };
        there.retain(|step| is_free(step, goal(step).and_then(|place| trees.remote.at(&place))));
        let mut free = Vec::new();
        for step in here.drain(..) {
            // Of one that nobody has read yet, trees know nothing.
            let holder = goal(&step).map_or(Ok(None), |place| self.store.local_at(&place))?;
            if is_free(&step, holder.map(|(id, _)| id)) {
                free.push(step);
            }
        }
        *here = free;
        Ok(())
    }

    /// Reads those of these files whose content is not known, however large they are. Some may stay unread.
    pub(in crate::engine) async fn read_now(&mut self, ids: &[Id]) -> Result<()> {
        let doubted = {
            let beside = (&*self.transfers, u64::MAX);
            let looked =
                Looked::new(&self.store, &self.means.disk, BTreeMap::new(), &self.retries.others, beside);
            for &id in ids {
                if let Some(mut local) = self.store.local(id)?.filter(|local| local.unread) {
                    looked.read(id, &mut local)?;
                    looked.cut.borrow_mut().clear();
                }
            }
            looked.settle()?;
            looked.doubted.into_inner()
        };
        self.compare(doubted, &mut BTreeMap::new()).await
    }

    /// Finds out whether files here are what the server has and calls otherwise: what comes there in parts is cut at their ends,
    /// too, and the same bytes here are not.
    async fn compare(&mut self, pairs: Vec<(Id, Id)>, cut: &mut BTreeMap<Id, Chunks>) -> Result<()> {
        for (id, other) in pairs {
            let file = self.store.remote(other)?.and_then(|remote| remote.file);
            let (Some(mut local), Some(file)) = (self.store.local(id)?, file) else { continue };
            let (Some(here), Some(there)) = (local.content, file.content) else { continue };
            match self.chunks_of(other, file.version).await? {
                Some(chunks) if content_of(chunks.iter().copied()) == there && self.is_of(id, &chunks)? => {
                    cut.remove(&id);
                    local.content = Some(there);
                    self.store.put_local(id, &local)?;
                    let lengths: Vec<u32> = chunks.iter().map(|(_, length)| *length).collect();
                    self.store.put_cuts(there, &lengths)?;
                }
                Some(_) | None => drop(self.retries.others.insert((here, there))),
            }
        }
        Ok(())
    }

    /// The chunks of a version on the server; `None` where it does not tell.
    async fn chunks_of(&mut self, id: Id, version: u64) -> Result<Option<Chunks>> {
        let (Id::Known(NodeId(node)), Some(names)) = (id, self.store.remote_names(id)?) else {
            return Ok(None);
        };
        let of = VersionOf { node, version };
        match self.means.api.manifest(&self.means.space, &key_of(&names, false), Some(of)).await {
            Ok(listed) => Ok(Some(listed.chunks.into())),
            Err(error) if error.code().is_some() && !error.is_passing() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Whether a local file is made of these chunks.
    fn is_of(&self, id: Id, chunks: &Chunks) -> Result<bool> {
        let names = self.store.disk_names(id)?;
        let Ok((file, _)) = self.means.disk.read(&names) else { return Ok(false) };
        Ok(chunks::begun(&*file, chunks).0 == chunks.len())
    }

    /// Has nothing removed that the server still has, though no directory can hold it as it is there: nobody deleted it. What is
    /// in another's way, or in a directory that goes, goes all the same.
    pub(in crate::engine) fn spare_unseen(&self, here: &mut Vec<Step>) -> Result<()> {
        let (mut spared, mut leaving) = (BTreeSet::new(), BTreeSet::new());
        for step in here.iter() {
            let id = id_of(step);
            match step {
                Step::Remove { .. } if self.store.seen(id)?.is_err() => drop(spared.insert(id)),
                Step::Remove { .. } | Step::Move { .. } => drop(leaving.insert(id)),
                Step::Create { .. } | Step::Edit { .. } | Step::Mark { .. } => {}
            }
        }
        let local = &self.state.trees.local;
        spared.retain(|id| {
            let above = |id: &Id| local.get(*id).map(|node| node.place.parent);
            std::iter::successors(Some(*id), above).all(|id| !leaving.contains(&id))
        });
        here.retain(|step| !spared.contains(&id_of(step)));
        Ok(())
    }
}
