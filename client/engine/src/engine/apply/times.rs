//! Times that change without a file's bytes: `touch`, and programs that set a time after they have written.
//!
//! They are no part of the trees. When both sides agree about all else of a file, one takes the other's time.

use crate::engine::{Engine, key};
use crate::{
    error::{Error, Result},
    state::{Info, disk_names, shown},
    system::Stat,
};
use holdfast_client_sync::{Id, Kind, Side, Times};
use holdfast_core::ids::NodeId;
use holdfast_proto::sync::{NameChange, Touch, VersionOf, failure::Code, name_change::Change};
use std::{collections::BTreeMap, io};

/// What is to be done about a file's times.
#[derive(Debug, Clone, Copy)]
pub(in crate::engine) enum Timing {
    /// Nothing: they are the same, or as near as they can be.
    Synced(Times),
    Outdated(Side, Times),
}

impl Engine {
    /// How the times stand of the files that are worked on, and of which both sides agree about all else.
    pub(in crate::engine) fn timings(&self) -> Result<BTreeMap<Id, Timing>> {
        let (state, mut timings) = (&self.state, BTreeMap::new());
        for (id, node) in state.trees.local.iter() {
            let is_same = matches!(node.kind, Kind::File { .. }) && state.trees.remote.get(id) == Some(node);
            let (Some(info), Some(file)) = (state.infos.get(&id), state.file(id)) else { continue };
            let is_timed = state.timed.contains(&id);
            if !is_same || state.unread.contains(&id) || info.is_unknown() && !is_timed {
                continue;
            }
            let times = Times { here: info.mtime_ns, there: file.mtime_ns };
            let outdated = match is_timed || times.here == times.there {
                true => None,
                false => times.outdated(self.store.times(id)?, info.may_be_on_fat()),
            };
            timings.insert(id, outdated.map_or(Timing::Synced(times), |side| Timing::Outdated(side, times)));
        }
        Ok(timings)
    }

    /// Gives files the times that they have on the other side.
    pub(in crate::engine) async fn change_times(&mut self) -> Result<()> {
        let (mut here, mut there) = (Vec::new(), Vec::new());
        for (id, timing) in self.timings()? {
            match (id, timing) {
                (_, Timing::Outdated(Side::Local, times)) => here.push((id, times.there)),
                (Id::Known(node), Timing::Outdated(Side::Remote, times)) => there.push((node, times.here)),
                _ => {}
            }
        }
        self.means.disk.together(here.len() > crate::disk::ALONE);
        here.into_iter().for_each(|(id, mtime_ns)| self.touch_here(id, mtime_ns));
        self.means.disk.together(false);
        for some in there.chunks(self.pace.commit) {
            self.touch_there(some).await?;
        }
        Ok(())
    }

    fn touch_here(&mut self, id: Id, mtime_ns: i64) {
        let names = disk_names(&self.state.trees.local, id);
        let known = self.state.infos.get(&id).map(|info| Info { racy: false, ..*info });
        let is_known = |stat: &Stat| known == Some(Info::of(stat));
        match self.means.disk.touch(&names, is_known, mtime_ns) {
            // The time that was set hides whoever wrote in that instant: it is read again.
            Ok(stat) => drop(self.state.infos.insert(id, Info::unknown(&stat))),
            Err(error)
                if error.kind() == io::ErrorKind::NotFound
                    || !self.means.disk.glance(&names).as_ref().is_some_and(is_known) =>
            {
                return self.note(id, &names, &Error::Changed(shown(&names)));
            }
            // It is somebody else's, or the disk keeps no times.
            Err(error) => tracing::debug!(%error, path = shown(&names), "cannot set the modification time"),
        }
        self.state.timed.insert(id);
    }

    /// Commits times; one that is refused keeps no other from the server.
    async fn touch_there(&mut self, files: &[(NodeId, i64)]) -> Result<()> {
        let touch = |&(node, mtime_ns): &(NodeId, i64)| {
            let id = Id::Known(node);
            let on = self.state.file(id).map(|file| VersionOf { node: node.0, version: file.version });
            let touch = Touch { path: key(&self.state.trees.remote, id), on, mtime_ns };
            NameChange { change: Some(Change::Touch(touch)), within: None }
        };
        let changes = files.iter().map(touch).collect();
        let Err(error) = self.means.api.commit(&self.means.space, changes).await else {
            for (node, mtime_ns) in files {
                if let Some(file) = self.state.names.get_mut(&node.0).and_then(|name| name.file.as_mut()) {
                    file.mtime_ns = *mtime_ns;
                }
            }
            return Ok(());
        };
        match (error.code(), files) {
            (Some(Code::Overtaken), [(node, _)]) => drop(self.state.tried.insert(Id::Known(*node))),
            // A viewer's stays on the device.
            (Some(Code::Denied), [(node, _)]) => drop(self.state.timed.insert(Id::Known(*node))),
            (Some(Code::Invalid), [_]) | (Some(Code::Malformed), _) => {
                let why =
                    format!("the server refused the modification time, and may need an upgrade: {error}");
                self.state.problems.extend(files.iter().map(|(node, _)| (Id::Known(*node), why.clone())));
            }
            (Some(Code::Overtaken | Code::Denied | Code::Invalid), _) => {
                for half in files.chunks(files.len().div_ceil(2)) {
                    Box::pin(self.touch_there(half)).await?;
                }
            }
            _ => return Err(error),
        }
        Ok(())
    }
}
