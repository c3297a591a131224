//! Times of directories. They are synced when nothing else is left to do: whatever is done in a directory changes its time, and
//! programs that look at that must not see the last one before the last name has come.
//!
//! Before names are changed in one, that is written down ([`Store::stir`](crate::store::Store::stir)), so that whoever is stopped
//! in between does not take its own doing for the user's.

use crate::engine::{Engine, Passed};
use crate::{
    disk::ALONE,
    error::{Result, at},
    state::{Info, key_of, shown},
    system::{Class, Names},
};
use holdfast_client_sync::{DirectoryTime, Id, Side, Step, Tree};
use holdfast_core::ids::NodeId;
use holdfast_proto::sync::{NameChange, TouchDirectory, failure::Code, name_change::Change};

/// A directory that both sides have.
struct Due {
    node: NodeId,
    /// Where it is on the disk, and on the server.
    names: Names,
    key: Vec<u8>,
    /// Its time on the disk.
    here: i64,
    known: DirectoryTime,
}

/// The directories of a tree whose times a step changes on a side. On a disk a file is edited by putting another in its place.
pub(in crate::engine) fn stirred_by(
    step: &Step,
    tree: &Tree,
    side: Side,
) -> impl Iterator<Item = Id> + use<> {
    let above = |id: &Id| tree.get(*id).map(|node| node.place.parent);
    let stirred = match step {
        Step::Create { id, node } => [Some(node.place.parent), node.kind.is_directory().then_some(*id)],
        Step::Move { id, to } => [above(id), Some(to.parent)],
        Step::Remove { id } => [above(id), None],
        Step::Edit { id, .. } => [above(id).filter(|_| side == Side::Local), None],
        Step::Mark { .. } => [None, None],
    };
    stirred.into_iter().flatten()
}

impl Engine {
    /// Gives directories the times that they have on the other side.
    pub(in crate::engine) async fn change_directory_times(&mut self) -> Result<Passed> {
        let mut after = Id::Root;
        loop {
            let due = self.store.directory_times_due(after, self.pace.commit)?;
            let Some((last, _)) = due.last() else { return Ok(Passed::Done) };
            if after != Id::Root && due.len() == self.pace.commit && self.is_late() {
                return Ok(Passed::Again);
            }
            after = *last;
            let (mut here, mut there) = (Vec::new(), Vec::new());
            for (id, known) in due {
                match self.find_due(id, known)? {
                    Some((due, Some(Side::Local))) => here.push(due),
                    Some((due, Some(Side::Remote))) => there.push(due),
                    Some((due, None)) => self.leave_time(&due)?,
                    None => {}
                }
            }
            self.touch_directories_here(here)?;
            self.store.keep()?;
            self.touch_directories_there(&there).await?;
            self.store.keep()?;
        }
    }

    /// A directory as it is now, and which side is to take the other's time; `None` where there is nothing to do for now.
    fn find_due(&self, id: Id, known: DirectoryTime) -> Result<Option<(Due, Option<Side>)>> {
        let (Id::Known(node), Some(there)) = (id, self.store.remote_names(id)?) else {
            return self.store.forget_directory_time(id).map(|()| None);
        };
        let (Some(local), false) = (self.store.local(id)?, self.store.is_hidden(id)?) else {
            return self.store.settle_directory_time(id, known.there, None).map(|()| None);
        };
        let names = self.store.disk_names(id)?;
        let found = self.means.disk.glance(&names);
        // Another may have its name by now, which the next look shows.
        Ok(found.filter(|stat| stat.class == Class::Directory && stat.inode == local.info.inode).map(
            |stat| {
                let outdated = known.outdated(stat.mtime_ns, Info::of(&stat).may_be_on_fat());
                (Due { node, names, key: key_of(&there, true), here: stat.mtime_ns, known }, outdated)
            },
        ))
    }

    /// Has both sides keep the times that they have.
    fn leave_time(&self, due: &Due) -> Result<()> {
        self.store.settle_directory_time(Id::Known(due.node), due.known.there, Some(due.known.with(due.here)))
    }

    fn touch_directories_here(&self, mut directories: Vec<Due>) -> Result<()> {
        let disk = &self.means.disk;
        disk.together(directories.len() > ALONE);
        for due in &mut directories {
            let Some(there) = due.known.there else { continue };
            match disk.touch_directory(&due.names, there) {
                Ok(kept) => due.here = kept,
                // It is somebody else's, or the disk keeps no times.
                Err(error) => {
                    tracing::debug!(%error, path = shown(&due.names), "cannot set the modification time")
                }
            }
        }
        disk.together(false);
        // A time that a power cut takes back would be taken for the user's.
        disk.settle().map_err(at(disk.path()))?;
        directories.iter().try_for_each(|due| self.leave_time(due))
    }

    /// Commits times; one that was moved meanwhile keeps no other from the server.
    async fn touch_directories_there(&mut self, directories: &[Due]) -> Result<()> {
        let touch = |due: &Due| {
            let touch = TouchDirectory { node: due.node.0, path: due.key.clone(), mtime_ns: due.here };
            NameChange { change: Some(Change::TouchDirectory(touch)), within: None }
        };
        let changes: Vec<NameChange> = directories.iter().map(touch).collect();
        if changes.is_empty() {
            return Ok(());
        }
        let Err(error) = self.means.api.commit(&self.means.space, changes).await else {
            return directories.iter().try_for_each(|due| {
                let known = DirectoryTime { there: Some(due.here), ..due.known };
                self.store.settle_directory_time(Id::Known(due.node), known.there, Some(known.with(due.here)))
            });
        };
        match (error.code(), directories) {
            // It is due still when it has been heard where it is by now.
            (Some(Code::Overtaken), [_]) => Ok(()),
            // A viewer's stays on the device; and an older server knows of none.
            (Some(Code::Invalid), [_]) | (Some(Code::Denied | Code::Malformed), _) => {
                directories.iter().try_for_each(|due| self.leave_time(due))
            }
            (Some(Code::Overtaken | Code::Invalid), _) => {
                for half in directories.chunks(directories.len().div_ceil(2)) {
                    Box::pin(self.touch_directories_there(half)).await?;
                }
                Ok(())
            }
            _ => Err(error),
        }
    }
}
