//! What became of nodes that were worked on, written down.

use crate::engine::{Engine, apply::times::Timing};
use crate::{
    error::Result,
    scan::ends_of,
    state::{Local, State, disk_names},
    store::Agreed,
    system::Class,
};
use holdfast_client_sync::{Id, Kind, Side};
use holdfast_core::ids::NodeId;
use std::collections::BTreeSet;

impl Engine {
    /// Writes down what nodes are by now on both sides, and whether that is the same.
    pub(in crate::engine) fn take_note(&mut self, ids: BTreeSet<Id>, pass: i64) -> Result<()> {
        let timings = self.timings()?;
        let mut state = std::mem::take(&mut self.state);
        state.trees.agree();
        let State { trees, infos, unread, names, problems, tried, reused, denied, .. } = state;
        let mut unsure = Vec::new();
        // What could not be read is as it was found.
        let local: Vec<Id> = ids.iter().copied().filter(|id| !unread.contains(id)).collect();
        let mut emptied = Vec::new();
        for id in &local {
            match (trees.local.get(*id), self.store.local(*id)?) {
                (None, before) => {
                    emptied.extend(before.filter(|before| before.class == Class::Directory).map(|_| *id));
                    self.store.remove_local(*id)?;
                }
                // So that names can be exchanged.
                (Some(node), Some(before)) if before.place != node.place => self.store.detach(*id)?,
                (Some(_), _) => {}
            }
        }
        for id in local {
            let Some(node) = trees.local.get(id) else { continue };
            let info = infos.get(&id).copied();
            // What is aside and was tried in vain is not what it was, perhaps: it is read again.
            let strange =
                node.place.is_aside() && tried.contains(&id) || info.is_none_or(|info| info.is_unknown());
            let unread = strange && !node.kind.is_directory();
            if let Some((other, _)) = self.store.local_at(&node.place)?.filter(|(other, _)| *other != id) {
                // It could not be read, as it was gone by then: the place was free.
                self.store.detach(other)?;
                self.dirty.add(self.store.path(&node.place)?);
            }
            self.store.put_local(id, &Local::of(node, info.unwrap_or_default(), unread))?;
            if let (Kind::File { content }, Some(info), false) =
                (&node.kind, info, unread || self.means.disk.has_lasting_inodes())
                && let Some(hash) = ends_of(&self.means.disk, &disk_names(&trees.local, id), &info)
            {
                self.store.put_ends(content.0, hash)?;
            }
            if node.kind.is_directory() {
                self.store.notice_directory_time(id, None)?;
            }
            if unread {
                unsure.push(id);
            }
        }
        // What could not be read in a directory that went is gone as well: only an empty one goes.
        for directory in emptied {
            for id in self.store.inside(Side::Local, directory, b"")? {
                self.store.prune_local(id)?;
            }
        }
        for id in &ids {
            if let Id::Known(NodeId(node)) = id {
                self.store.hear(*node, names.get(node))?;
            }
        }
        for id in ids {
            let (here, there) = (trees.local.get(id), trees.remote.get(id));
            // As if the server had changed it: then it becomes here what it is there.
            let give_up = |base, what: &Agreed| here.map(|here| what.with(base, here));
            let base = denied.get(&id).into_iter().flatten().fold(trees.synced.get(&id).cloned(), give_up);
            self.store.set_base(id, base.as_ref())?;
            let seen = self.store.seen(id)?;
            let why = problems.get(&id).map(String::as_str).or(seen.as_ref().err().copied());
            // What was to be seen of the server may be another by what was just heard.
            let is_new = !self.store.is_hidden(id)? && seen.is_ok_and(|seen| seen.as_ref() != there);
            if let Some(Timing::Synced(times)) = timings.get(&id) {
                self.store.set_times(id, *times)?;
            }
            let is_same = here == there && !matches!(timings.get(&id), Some(Timing::Outdated(..)));
            match why {
                // What is not read, and nobody knows why, is being written: it is read soon.
                None if is_same && !is_new && !unread.contains(&id) => self.store.close(id)?,
                why => {
                    tracing::trace!(
                        ?id,
                        ?here,
                        ?there,
                        why,
                        unread = unread.contains(&id),
                        "file or folder is not synced yet"
                    );
                    self.store.leave(id, pass, tried.contains(&id), why)?;
                }
            }
        }
        for id in reused {
            self.store.mark(id)?;
        }
        // Whether both sides are the same is known when they have been read.
        for id in unsure {
            self.store.leave(id, pass, true, None)?;
        }
        self.record_retired()?;
        self.store.end()?;
        self.store.keep()
    }
}
