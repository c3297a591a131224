//! Changes of the directory: each is made only if what it changes is still what was seen.

use crate::engine::{Engine, apply::fetch::Fetched, apply::heirs::close_up, push::remote::id_of, vain::Goes};
use crate::{
    databases::{check_closed, check_movable},
    disk::{ALONE, Temporary, UNTIL_CLOSED},
    error::{Error, Result, plain},
    git,
    names::{Rules, TOO_LONG},
    scan::MOUNTED,
    state::{Info, aside_names, disk_names, shown},
    system::{Class, Names, Stat},
};
use holdfast_client_sync::{Content, Id, Node, Place, Side, Step, Tree, Trees};
use std::{collections::BTreeMap, io};

/// Why something does not come that is called like another, but for upper and lower case.
pub(in crate::engine) const TWIN: &str = "the name differs from another only in case or accent encoding, which this file \
    system ignores: rename one of them";

/// Why nothing comes that is in a directory which does not.
pub(in crate::engine) const UNMADE: &str = "its parent folder cannot be created on this computer";

/// Why something does not come to a memory card.
const UNNAMEABLE: &str = "this file system allows only names that are valid on Windows: rename it in the web app or on another device";

/// Why something does not come whose name something has that is not synced.
const OCCUPIED: &str =
    "an ignored or unsynced local item has the same name: rename or remove one of them, or stop ignoring it";

/// Why a directory that was deleted on the server stays. The first is a problem, and the second is only a note.
const HOLDS_UNSENT: &str = "deleted on the server, but kept here because it contains unsynced files";
pub(crate) const HOLDS_IGNORED: &str = "deleted on the server, but kept here because of ignored files";

/// Bytes of files that are prepared together, on the fastest line.
const WINDOW_BYTES: u64 = 256 << 20;

/// Whether a step is carried out with bytes that are fetched for it.
pub(in crate::engine) fn needs_file(step: &Step) -> bool {
    match step {
        Step::Create { node, .. } => !node.kind.is_directory(),
        Step::Edit { .. } => true,
        Step::Move { .. } | Step::Mark { .. } | Step::Remove { .. } => false,
    }
}

impl Engine {
    /// `server` is the server's tree as its versions are fetched from.
    pub(in crate::engine) async fn change_disk(&mut self, steps: Vec<Step>, server: &Tree) -> Result<()> {
        self.means.disk.together(steps.len() > ALONE);
        let (steps, heirs) = close_up(steps, &self.state.trees.local);
        let done = self.change_all(&steps, &heirs, server).await;
        self.means.disk.together(false);
        done
    }

    /// How many of the next steps are prepared together: what leaves a name, with what gets it.
    fn window(&self, steps: &[Step], heirs: &BTreeMap<Id, Id>) -> usize {
        let mut size = self.window_at_least(steps);
        while size < steps.len() && heirs.get(&id_of(&steps[size - 1])) == Some(&id_of(&steps[size])) {
            size += 1;
        }
        size
    }

    fn window_at_least(&self, steps: &[Step]) -> usize {
        let (most, mut bytes) = (self.turn_bytes(Side::Local).min(WINDOW_BYTES), 0);
        for (at, step) in steps.iter().enumerate().take(self.pace.window) {
            if let Step::Create { id, .. } | Step::Edit { id, .. } = step {
                bytes += self.state.file(*id).map_or(0, |file| file.bytes);
            }
            if bytes >= most {
                return at + 1;
            }
        }
        steps.len().min(self.pace.window)
    }

    async fn change_all(
        &mut self,
        mut steps: &[Step],
        heirs: &BTreeMap<Id, Id>,
        server: &Tree,
    ) -> Result<()> {
        while !steps.is_empty() {
            let (window, rest) = steps.split_at(self.window(steps, heirs));
            steps = rest;
            let Fetched { mut ready, broken } = self.fetch_all(window, server).await;
            self.begin(window, &ready)?;
            self.change_some(window, heirs, &mut ready)?;
            for (_, left) in ready {
                self.means.disk.leave(&left);
            }
            // What came before has its place.
            if let Some(error) = broken {
                return Err(error);
            }
            if self.is_late() {
                break;
            }
        }
        Ok(())
    }

    /// Carries out steps, as far as their files are `ready`.
    fn change_some(
        &mut self,
        window: &[Step],
        heirs: &BTreeMap<Id, Id>,
        ready: &mut BTreeMap<Id, Temporary>,
    ) -> Result<()> {
        let mut replaced_next = None;
        for step in window {
            let (id, replaced) = (id_of(step), replaced_next.take());
            let heir = heirs.get(&id).copied().filter(|_| !needs_file(step));
            let is_here = |heir: &Id| ready.contains_key(heir) || self.state.trees.local.contains(*heir);
            if let Some(heir) = heir.filter(|heir| !is_here(heir)) {
                self.stay(id, heir)?;
                continue;
            }
            let is_known = self.pass.late.contains(&id) || self.state.problems.contains_key(&id);
            // Why it was not fetched is known.
            if is_known && needs_file(step) && !ready.contains_key(&id) {
                continue;
            }
            if let Step::Remove { .. } = step {
                if let Some(place) = self.state.trees.local.get(id).map(|node| node.place.clone())
                    && self.waits_for_database(Side::Remote, id, &place)?
                {
                    continue;
                }
                if !self.retries.unreplaced.contains(&id) && heir.is_some_and(|heir| self.is_on_server(heir))
                {
                    // It goes by the next step, so that its name is never free.
                    replaced_next = Some(id);
                    continue;
                }
            }
            match self.carry_out(step, replaced, ready.remove(&id)) {
                Ok(()) => drop(self.retries.unmade.remove(&id)),
                Err((names, error)) => {
                    self.give_up(Goes::Here, step, &error);
                    self.retries.unreplaced.extend(replaced.filter(|_| matches!(error, Error::File(..))));
                    replaced.into_iter().chain([id]).for_each(|id| self.note(id, &names, &error));
                    if matches!(step, Step::Create { node, .. } if node.kind.is_directory()) {
                        self.retries.unmade.insert(id);
                    }
                }
            }
        }
        Ok(())
    }

    fn waits_for_close(&self, id: Id) -> bool {
        let why = self.state.problems.get(&id).cloned().or_else(|| self.store.why(id).ok()?);
        why.is_some_and(|why| why.ends_with(UNTIL_CLOSED))
    }

    fn local_content(&self, id: Id) -> Option<[u8; 32]> {
        self.state.trees.local.get(id).and_then(|node| node.kind.content()).map(|content| content.0)
    }

    /// Whether a file that is about to be replaced or removed needs no copy in the local trash. Fails if it hides a write, which is then
    /// read and merged like any other.
    fn is_kept(&self, id: Id, names: &Names) -> Result<bool> {
        match self.hides_a_write(names, self.local_content(id)) {
            true => Err(Error::Changed(shown(names))),
            false => Ok(self.is_kept_by_server(self.local_content(id))),
        }
    }

    /// Whether a file is nothing here that it is not on the server, too.
    fn is_on_server(&self, id: Id) -> bool {
        let Trees { local, remote, .. } = &self.state.trees;
        local.get(id).is_none_or(|here| {
            let there = remote.get(id).map(|there| (&there.kind, there.executable));
            there == Some((&here.kind, here.executable)) && self.known(id, &disk_names(local, id)).is_some()
        })
    }

    /// What is known of a file, if it still is that. What is moved or marked is another by that: it is looked at just before.
    pub(in crate::engine) fn known(&self, id: Id, names: &Names) -> Option<Info> {
        let now = self.means.disk.stat(names).ok().flatten()?;
        self.state.infos.get(&id).copied().filter(|info| info.is(&now))
    }

    /// Has a file keep its name until the one is here that gets it.
    fn stay(&mut self, id: Id, heir: Id) -> Result<()> {
        if self.pass.late.contains(&heir) {
            self.pass.late.insert(id);
            self.store.call_for(heir)?;
        } else if let Some(why) = self.state.problems.get(&heir) {
            let why =
                format!("replaced on the server, but kept until the replacement can be downloaded: {why}");
            self.state.problems.insert(id, why);
        }
        Ok(())
    }

    /// Whether something has a place that nobody knows of: nothing is fetched for it, until it is known what that is.
    pub(in crate::engine) fn is_taken(&self, place: &Place) -> bool {
        self.state.trees.local.at(place).is_none()
            && self.names(place).is_some_and(|names| self.means.disk.is_taken(&names))
    }

    /// Where a place of the local tree is on the disk; `None` where its directory could not be made.
    fn names(&self, place: &Place) -> Option<Names> {
        if place.is_aside() {
            return Some(aside_names(place));
        }
        let local = &self.state.trees.local;
        if place.parent != Id::Root && !local.contains(place.parent) {
            return None;
        }
        let mut names = disk_names(local, place.parent);
        names.push(place.name.clone());
        Some(names)
    }

    /// Carries out a step, which may take the place of a file that is `replaced` by that.
    fn carry_out(
        &mut self,
        step: &Step,
        replaced: Option<Id>,
        mut ready: Option<Temporary>,
    ) -> std::result::Result<(), (Names, Error)> {
        let (id, local) = (id_of(step), &self.state.trees.local);
        let here = local.contains(id).then(|| disk_names(local, id));
        let place = match step {
            Step::Create { node: Node { place, .. }, .. } | Step::Move { to: place, .. } => Some(place),
            Step::Edit { .. } | Step::Mark { .. } | Step::Remove { .. } => None,
        };
        let goal = place.and_then(|place| self.names(place));
        let about = goal.clone().or(here.clone()).unwrap_or_default();
        // What has the place was to leave it, and did not, or went elsewhere by itself: that is found out first.
        let taken = place.and_then(|place| local.at(place));
        let is_nowhere = |place: &Place| goal.is_none() && self.state.problems.contains_key(&place.parent);
        let stays = |other: &Id| self.state.problems.contains_key(other);
        let done = if let Some(other) = taken.filter(|other| *other != id && Some(*other) != replaced) {
            if self.waits_for_close(other) {
                plain(format!("the file that it replaces is open for writing: {UNTIL_CLOSED}"))
            } else if stays(&other) {
                plain(format!("{}: {OCCUPIED}", shown(&about)))
            } else {
                Err(Error::Changed(shown(&about)))
            }
        } else if place.is_some_and(|place| self.store.is_left_behind(place).unwrap_or(false)) {
            plain(format!("{}: {OCCUPIED}", shown(&about)))
        } else if place.is_some_and(is_nowhere) {
            plain(UNMADE)
        } else if let Some(replaced) = replaced {
            self.replace(step, replaced, here, &about, &mut ready).map(Some)
        } else {
            self.on_disk(step, id, here, goal, &mut ready)
        };
        tracing::debug!(at = shown(&about), ?step, done = ?done.as_ref().map(drop), "applied a local change");
        if let Some(left) = ready {
            self.means.disk.leave(&left);
        }
        if done.is_ok() {
            self.report(Side::Local, step);
            if git::is_copy_of_reference(&about) {
                self.dirty.add(about.clone());
            }
        }
        match done {
            Ok(Some(mut info)) => {
                if self.is_read_only && needs_file(step) {
                    info = self.set_read_only(&about, info, true);
                }
                if let Some(replaced) = replaced.filter(|id| self.state.trees.local.remove(*id).is_ok()) {
                    self.state.infos.remove(&replaced);
                }
                if step.carry_out(&mut self.state.trees.local).is_ok() {
                    self.state.infos.insert(id, info);
                    self.state.timed.extend((needs_file(step) && !info.is_unknown()).then_some(id));
                }
                Ok(())
            }
            Ok(None) => {
                if step.carry_out(&mut self.state.trees.local).is_ok() {
                    self.state.infos.remove(&id);
                }
                Ok(())
            }
            Err(error) => Err((about, error)),
        }
    }

    /// Takes note of how the server cuts a file that has come, where that is otherwise than here.
    fn remember_cuts(&self, step: &Step, placed: Option<Temporary>) -> Result<()> {
        let cuts = placed.and_then(|placed| placed.cuts);
        match step.brings().zip(cuts) {
            Some(((_, Content(content)), cuts)) => self.store.put_cuts(content, &cuts),
            None => Ok(()),
        }
    }

    /// Whether something is there that is not synced.
    fn is_unsynced(&self, names: &Names) -> bool {
        let Ok(Some(stat)) = self.means.disk.stat(names) else { return false };
        stat.class == Class::Other || self.in_force.ignored.has(names, stat.class == Class::Directory)
    }

    /// Whether a directory holds only what is not synced, and the subdirectories and ignore files that stay for it.
    fn has_unsynced_alone(&self, id: Id, names: &Names) -> bool {
        let ignored = &self.in_force.ignored;
        let device = self.means.disk.device().ok();
        let stays = |name: Vec<u8>| {
            let (inside, _) = self.store.local_at(&Place { parent: id, name }).ok()??;
            self.state.problems.get(&inside).cloned().or(self.store.why(inside).ok()?)
        };
        let is_unsynced = |(name, stat): (Vec<u8>, Stat)| {
            let path = [names.as_slice(), std::slice::from_ref(&name)].concat();
            let is_directory = stat.class == Class::Directory;
            let is_mounted = is_directory && device.is_some_and(|device| device != stat.device);
            stat.class == Class::Other
                || is_mounted
                || ignored.has(&path, is_directory)
                || stays(name).is_some_and(|why| why.ends_with(HOLDS_IGNORED))
        };
        self.means
            .disk
            .entries(names)
            .is_ok_and(|mut entries| entries.all(|entry| entry.is_ok_and(is_unsynced)))
    }

    /// Removes a directory that was deleted on the server. The file manager's litter in it goes to the local trash.
    fn remove_directory(&self, id: Id, here: &Names) -> Result<()> {
        let (disk, is_occupied) =
            (&self.means.disk, |error: &io::Error| error.kind() == io::ErrorKind::DirectoryNotEmpty);
        let mut removed = disk.remove_directory(here);
        if removed.as_ref().is_err_and(is_occupied) && self.discard_litter(here) {
            removed = disk.remove_directory(here);
        }
        let has_open_file = || {
            Ok::<_, Error>(
                self.store
                    .inside(Side::Local, id, b"")?
                    .into_iter()
                    .any(|inside| self.waits_for_close(inside)),
            )
        };
        match removed {
            Err(error) if is_occupied(&error) && has_open_file()? => {
                plain(format!("deleted on the server, but a file in it is open for writing: {UNTIL_CLOSED}"))
            }
            Err(error) if is_occupied(&error) && self.has_leftovers(id)? => {
                plain(format!("{}: {HOLDS_UNSENT}", shown(here)))
            }
            Err(error) if is_occupied(&error) && self.has_unsynced_alone(id, here) => {
                plain(format!("{}: {HOLDS_IGNORED}", shown(here)))
            }
            removed => removed.map_err(|error| self.explain(error, Some(here), here)),
        }
    }

    /// Moves the disposable files of a directory to the local trash. Returns whether there were any.
    fn discard_litter(&self, directory: &Names) -> bool {
        let (disk, mut any) = (&self.means.disk, false);
        let entries = disk.entries(directory).into_iter().flatten().map_while(io::Result::ok);
        let files = entries.filter(|(_, stat)| stat.class == Class::File);
        let paths = files.map(|(name, stat)| ([directory.as_slice(), &[name]].concat(), stat));
        for (path, stat) in
            paths.filter(|(path, _)| self.in_force.ignored.is_disposable(path)).collect::<Vec<_>>()
        {
            any |= disk.remove_file(&path, &Info::of(&stat), false).unwrap_or(false);
        }
        any
    }

    /// Says in people's words why a change of what is `about` to have a path has failed, which may have come `from` another.
    fn explain(&self, error: io::Error, from: Option<&Names>, about: &Names) -> Error {
        use io::ErrorKind::{
            AlreadyExists, CrossesDevices, DirectoryNotEmpty, InvalidFilename, InvalidInput, NotFound,
        };
        let disk = &self.means.disk;
        // `ENAMETOOLONG`. Names that are invalid on Windows never get here.
        if error.kind() == InvalidFilename || disk.is_too_long(about) {
            return Error::File(shown(about), io::Error::new(InvalidFilename, TOO_LONG));
        }
        let is_there = |names: &[Vec<u8>]| names.is_empty() || disk.stat(names).is_ok_and(|it| it.is_some());
        // FAT and NTFS refuse such names, and do not say why.
        let is_unnameable = || {
            let Some((name, above)) = about.split_last() else { return false };
            let is_new = from.is_none_or(|from| from != about && is_there(from));
            Rules::Windows.refuse(name).is_some() && is_new && is_there(above)
        };
        // Somebody else may have been there meanwhile.
        let is_overtaken = [AlreadyExists, NotFound, DirectoryNotEmpty].contains(&error.kind());
        let why = if is_overtaken && disk.is_taken_by_twin(about) {
            TWIN
        } else if error.kind() == AlreadyExists && self.is_unsynced(about) {
            OCCUPIED
        } else if [NotFound, InvalidInput].contains(&error.kind()) && is_unnameable() {
            UNNAMEABLE
        } else if error.kind() == CrossesDevices {
            MOUNTED
        } else if is_overtaken {
            return Error::Changed(shown(about));
        } else {
            return Error::File(shown(about), error);
        };
        Error::File(shown(about), io::Error::other(why))
    }

    /// Has a file that is `ready`, or `here` already, take the place of another in one step. What it is then.
    fn replace(
        &self,
        step: &Step,
        replaced: Id,
        here: Option<Names>,
        goal: &Names,
        ready: &mut Option<Temporary>,
    ) -> Result<Info> {
        let (disk, changed) = (&self.means.disk, || Error::Changed(shown(goal)));
        let failed = |error| self.explain(error, here.as_ref(), goal);
        let expected = self.state.infos.get(&replaced).ok_or_else(changed)?;
        if let Some(here) = &here {
            let known = self.known(id_of(step), here);
            let moved =
                disk.move_over(here, goal, expected, self.is_kept(replaced, goal)?).map_err(failed)?;
            return Ok(as_known(known, &moved.ok_or_else(changed)?, disk.now_ns()));
        }
        let temporary = ready.as_ref().ok_or_else(changed)?;
        let placed =
            disk.replace(temporary, goal, expected, self.is_kept(replaced, goal)?).map_err(failed)?;
        let info = as_written(&temporary.stat, &placed.ok_or_else(changed)?, disk.now_ns());
        self.remember_cuts(step, ready.take()).map(|()| info)
    }

    /// Makes a change on the disk, and answers what the file is then; `None` where it is gone. What is `ready` is taken.
    fn on_disk(
        &self,
        step: &Step,
        id: Id,
        here: Option<Names>,
        goal: Option<Names>,
        ready: &mut Option<Temporary>,
    ) -> Result<Option<Info>> {
        let about = goal.clone().or(here.clone()).unwrap_or_default();
        let from = here.clone();
        let failed = |error| self.explain(error, from.as_ref(), &about);
        let changed = || Error::Changed(shown(&about));
        let not_fetched = || match self.means.disk.is_covered(&about) {
            true => failed(io::ErrorKind::CrossesDevices.into()),
            false => failed(io::ErrorKind::AlreadyExists.into()),
        };
        let info = self.state.infos.get(&id).copied();
        let expected = || info.as_ref().ok_or_else(changed);
        match (step, here, goal) {
            (Step::Create { node, .. }, None, Some(goal)) if node.kind.is_directory() => {
                self.means.disk.make_directory(&goal).map(|made| Some(Info::of(&made))).map_err(failed)
            }
            (Step::Create { .. }, None, Some(goal)) => {
                let temporary = ready.as_ref().ok_or_else(not_fetched)?;
                let placed = self.means.disk.place(temporary, &goal).map_err(failed)?;
                let written = temporary.stat;
                self.remember_cuts(step, ready.take())?;
                Ok(Some(as_written(&written, &placed, self.means.disk.now_ns())))
            }
            (Step::Move { .. }, Some(here), Some(goal)) => {
                let is_directory = self.state.trees.local.is_directory(id);
                if is_directory && self.would_show(&here, &goal) {
                    let text = "was renamed on the server, but its ignored files would be uploaded under the new \
                        name: add the new path to .hfignore";
                    return plain(format!("{} {text}", shown(&here)));
                }
                let known = self.known(id, &here);
                if !is_directory && self.would_show_file(id, &here, &goal) {
                    return Err(changed());
                }
                if !is_directory {
                    check_movable(&self.means.disk, &here).map_err(failed)?;
                }
                let moved = self.means.disk.relocate(&here, &goal).map_err(failed)?;
                Ok(Some(match moved {
                    Some(moved) if is_directory && moved.class == Class::Directory => Info::of(&moved),
                    Some(moved) => as_known(known, &moved, self.means.disk.now_ns()),
                    None => Info::gone(info),
                }))
            }
            // Nothing was fetched for it. No look reads it again where it is ignored.
            (Step::Edit { .. }, Some(_), _) if ready.is_none() && info.is_some_and(|info| info.racy) => {
                Err(changed())
            }
            (Step::Edit { .. }, Some(here), _) => {
                let temporary = ready.as_ref().ok_or_else(not_fetched)?;
                if let Ok((file, _)) = self.means.disk.read(&here) {
                    check_closed(&self.means.disk, &here, &*file, true).map_err(failed)?;
                }
                let placed = self
                    .means
                    .disk
                    .replace(temporary, &here, expected()?, self.is_kept(id, &here)?)
                    .map_err(failed)?;
                let placed = placed.ok_or_else(changed)?;
                let written = temporary.stat;
                self.remember_cuts(step, ready.take())?;
                Ok(Some(as_written(&written, &placed, self.means.disk.now_ns())))
            }
            (Step::Mark { executable, .. }, Some(here), _) => {
                let known = self.known(id, &here);
                let marked = self.means.disk.mark(&here, *executable).map_err(failed)?;
                Ok(Some(as_known(known, &marked, self.means.disk.now_ns())))
            }
            (Step::Remove { .. }, Some(here), _) => {
                if self.state.trees.local.is_directory(id) {
                    return self.remove_directory(id, &here).map(|()| None);
                }
                if self.hides_files(&here) {
                    return plain(format!("{}: {HOLDS_IGNORED}", shown(&here)));
                }
                let is_kept = self.is_kept(id, &here)?;
                match self.means.disk.remove_file(&here, expected()?, is_kept).map_err(failed)? {
                    true => Ok(None),
                    false => Err(changed()),
                }
            }
            // What it leans on was not done.
            _ => Err(changed()),
        }
    }
}

/// What a file is at its place. Somebody may have written to it since it was written aside.
fn as_written(written: &Stat, placed: &Stat, now_ns: i64) -> Info {
    let written = Info::of(written);
    if written.is_but_moved(placed) { Info::of_placed(placed, now_ns) } else { Info::unknown(placed) }
}

/// What a file is that was moved or marked, where it was what is known just before. Somebody may have written to it since,
/// or put another in its place: what is there then is not what is known.
fn as_known(info: Option<Info>, now: &Stat, now_ns: i64) -> Info {
    match info {
        Some(info) if info.is_but_moved(now) => Info::of_placed(now, now_ns),
        Some(_) | None => Info::unknown(now),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_written_to_behind_our_back_is_not_what_is_known() {
        let stat = Stat {
            class: Class::File,
            inode: 1,
            device: 2,
            size: 3,
            mtime_ns: 4,
            born_ns: 0,
            ctime_ns: 5,
            executable: false,
        };
        let moved = Stat { ctime_ns: 6, ..stat };
        let known = Info::of(&stat);
        assert_eq!(as_known(Some(known), &moved, 7), Info::of(&moved));
        assert_eq!(as_written(&stat, &moved, 7), Info::of(&moved));
        let others = [
            Stat { inode: 9, ..moved },
            Stat { size: 9, ..moved },
            Stat { mtime_ns: 9, ..moved },
            Stat { device: 9, ..moved },
            Stat { class: Class::Directory, inode: 9, ..moved },
        ];
        for other in others {
            for info in
                [as_known(Some(known), &other, 7), as_known(None, &other, 7), as_written(&stat, &other, 7)]
            {
                assert!(info.is_unknown() && !info.is(&other), "{other:?}");
            }
        }
    }
}
