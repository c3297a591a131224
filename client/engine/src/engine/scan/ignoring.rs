//! When patterns count. A new one does at once, also for what waits to be sent. One that is gone counts a little longer: a program
//! that saves their file empties it first, or takes it away, and what is sent in that moment cannot be called back.

use crate::engine::{Dirty, Engine, push::remote::id_of, server_names};
use crate::{
    disk::Disk,
    error::{Error, Result},
    ignored::{IGNORE_FILE, Ignored, PatternFiles, Patterns, Rule, has_patterns},
    state::{Info, Local, disk_names},
    store::Store,
    system::{Class, Names},
};
use holdfast_client_sync::{Base, Id, Step, Times, Trees};
use std::{collections::BTreeSet, io};

/// How long a pattern must be gone until it counts as removed; and the same while somebody has its file open to write to it.
const REMOVED_NS: u64 = 2_000_000_000;
const WRITTEN_NS: u64 = 60_000_000_000;

/// The patterns that count.
pub(in crate::engine) struct InForce {
    pub ignored: Ignored,
    pub files: PatternFiles,
    /// Those of them that their files lack, and since when.
    lacking: Option<(Vec<Rule>, i64)>,
}

impl InForce {
    /// As they were when the directory was synced last.
    pub fn of(store: &Store) -> Result<Self> {
        let rules = store.rules()?;
        Ok(Self { files: PatternFiles::of(&rules), ignored: Ignored::new(rules), lacking: None })
    }

    /// What their files say, if that is something else by now.
    pub fn others(&self, disk: &Disk) -> Result<Option<Patterns>> {
        Ok(Some(self.files.read(disk)?).filter(|patterns| patterns.rules != self.ignored.rules))
    }

    /// Whether those that `patterns` lack have been gone for long enough.
    fn may_become(&mut self, patterns: &Patterns, now_ns: i64) -> bool {
        let kept: BTreeSet<&Rule> = patterns.rules.iter().collect();
        let gone: Vec<Rule> =
            self.ignored.rules.iter().filter(|rule| !kept.contains(rule)).cloned().collect();
        let since_ns =
            self.lacking.take().filter(|(known, _)| *known == gone).map_or(now_ns, |(_, since)| since);
        let patience_ns = if patterns.is_written { WRITTEN_NS } else { REMOVED_NS };
        if !gone.is_empty() && now_ns.abs_diff(since_ns) < patience_ns {
            self.lacking = Some((gone, since_ns));
        }
        self.lacking.is_none()
    }
}

impl Engine {
    /// The ignore rules that are in force.
    pub fn ignore_rules(&self) -> &[Rule] {
        &self.in_force.ignored.rules
    }

    /// Reads the patterns anew. Whether they count yet: nothing is to be looked at until they do.
    pub(in crate::engine) fn follow_patterns(&mut self) -> Result<bool> {
        let disk = &self.means.disk;
        disk.look_anew();
        self.in_force.files.refresh(disk, &self.in_force.ignored.rules)?;
        let Some(patterns) = self.in_force.others(disk)? else {
            self.in_force.lacking = None;
            return Ok(true);
        };
        if !self.in_force.may_become(&patterns, disk.now_ns()) {
            // Nobody has confirmed what is deleted until then.
            self.guard.confirmed = false;
            return Ok(false);
        }
        let ignored = Ignored::new(patterns.rules);
        self.go_over(Id::Root, &[], &ignored)?;
        self.call_back(&ignored)?;
        self.store.set_rules(&ignored.rules)?;
        self.store.keep()?;
        (self.in_force.ignored, self.dirty) = (ignored, Dirty::All);
        Ok(true)
    }

    /// Whether the patterns are still those by which all was looked at. Else nothing more is to be committed until it is again.
    pub(in crate::engine) fn patterns_hold(&mut self) -> bool {
        let hold = matches!(self.in_force.others(&self.means.disk), Ok(None));
        if !hold {
            self.dirty.add(vec![IGNORE_FILE.to_vec()]);
        }
        hold
    }

    /// Merges the files of patterns that the space has others of. They come first, and so count for all that this device brings.
    /// Whether any has come: all is to be looked at by it then.
    pub(in crate::engine) async fn merge_patterns(&mut self, pass: i64) -> Result<bool> {
        let mut due = Vec::new();
        for id in self.store.open_ignore_files()? {
            let there =
                self.store.seen(id)?.unwrap_or_default().filter(|there| has_patterns(&there.place.name));
            if there.is_some()
                && there.map(Base::from) != self.store.base(id)?
                && !self.store.is_hidden(id)?
            {
                due.push(id);
            }
        }
        match self.merge_some(&due, pass, self.merged_max).await {
            // It is part of something large, which is taken apart first.
            Err(Error::OutOfMemory | Error::Unconfirmed(_)) => return Ok(false),
            merged => merged?,
        }
        let has_come = due.iter().any(|id| !self.pass.late.contains(id));
        if has_come {
            self.dirty.add(vec![IGNORE_FILE.to_vec()]);
        }
        for id in due {
            if self.store.local(id)?.is_some() {
                self.in_force.files.add(&self.store.disk_names(id)?);
            }
        }
        Ok(has_come)
    }

    /// Whether a change on the server must wait, because an ignore file above it cannot be understood. It is listed as a
    /// problem then.
    pub(in crate::engine) fn is_held_by_ignore_file(&mut self, step: &Step) -> bool {
        let (id, trees) = (id_of(step), &self.state.trees);
        let is_above = |rule: &&Rule| {
            let is_inside =
                |path: &Names| path.len() > rule.directory.len() && path.starts_with(&rule.directory);
            [disk_names(&trees.local, id), server_names(&trees.remote, id)].iter().any(is_inside)
        };
        let Some(error) = self.in_force.ignored.errors().find(is_above) else { return false };
        self.state
            .problems
            .insert(id, format!("not uploaded until the ignore file is corrected: {}", error.text));
        true
    }

    /// Takes ignored files out of a merge that would bring their bytes to the server, or hold them until somebody decides: they
    /// were read before they were ignored, or because the server has changed them. Whether there were any: the merge is void then.
    pub(in crate::engine) fn keep_secrets(&self, there: &[Step], held: &BTreeSet<Id>) -> Result<bool> {
        let brought = there.iter().filter_map(Step::brings).map(|(id, _)| id);
        let mut found = false;
        for id in brought.chain(held.difference(&self.state.unread).copied()) {
            if self.in_force.ignored.has(&disk_names(&self.state.trees.local, id), false) {
                self.keep_secret(id)?;
                found = true;
            }
        }
        Ok(found)
    }

    fn keep_secret(&self, id: Id) -> Result<()> {
        let (base, local) = (self.store.base(id)?, self.store.local(id)?);
        let unchanged = self.store.seen(id)?.unwrap_or_default().map(Base::from) == base;
        let file = self.store.remote(id)?.and_then(|remote| remote.file).filter(|_| unchanged);
        let Some((file, local)) = file.zip(local).filter(|(file, local)| file.content != local.content)
        else {
            // From now on it is any ignored file, and what the server has is another.
            return self.store.let_go(id).and_then(|()| self.store.mark(id));
        };
        // It counts as what was synced, which it builds on when it is ignored no more. As it never looks the same, nothing
        // takes its place before it is read again.
        let info = Info { racy: true, ..local.info };
        self.store.set_times(id, Times { here: info.mtime_ns, there: file.mtime_ns })?;
        self.store.put_local(id, &Local { content: file.content, info, unread: false, ..local })
    }

    /// Has what is known in a directory, however deep, go by what is `ignored` from now on.
    fn go_over(&self, directory: Id, above: &[Vec<u8>], ignored: &Ignored) -> Result<()> {
        let mut page = self.store.local_behind(directory, b"")?;
        while let Some(after) = page.last().map(|(_, last)| last.place.name.clone()) {
            for (id, local) in page.into_iter().filter(|(_, local)| !local.place.is_aside()) {
                let names = [above, std::slice::from_ref(&local.place.name)].concat();
                let is_directory = local.class == Class::Directory;
                match (self.in_force.ignored.has(&names, is_directory), ignored.has(&names, is_directory)) {
                    (false, true) if self.store.is_unsettled(id)? => self.keep_back(id, &local)?,
                    // Nobody has looked there meanwhile. What was removed while it was ignored is not deleted.
                    (true, false) if matches!(self.means.disk.stat(&names), Ok(None)) => {
                        self.store.let_go(id)?
                    }
                    _ => {}
                }
                if is_directory {
                    self.go_over(id, &names, ignored)?;
                }
            }
            page = self.store.local_behind(directory, &after)?;
        }
        Ok(())
    }

    /// Has the server not hear of what is new, or of a file's new name. Both sides keep what they have.
    fn keep_back(&self, id: Id, local: &Local) -> Result<()> {
        let place = self.store.base(id)?.and_then(|base| base.place);
        let stays = place.is_some_and(|place| place == local.place || local.class == Class::Directory);
        if stays { Ok(()) } else { self.store.let_go(id) }
    }

    /// Has what was removed here while it was ignored come back, where it is not ignored any more. What could not be
    /// synced is tried again: it may have waited for that.
    fn call_back(&self, ignored: &Ignored) -> Result<()> {
        self.store.retry()?;
        self.store.each_let_gone(|id| {
            let names = self.store.remote_names(id)?;
            let is_directory = self.store.remote(id)?.is_some_and(|remote| remote.file.is_none());
            if names.is_some_and(|names| !ignored.has(&names, is_directory)) && !self.store.is_hidden(id)? {
                self.store.mark(id)?;
            }
            Ok(())
        })
    }

    /// Whether something in a directory is ignored, and would be synced from where the directory is to go: by the patterns that
    /// count, or by those that are about to.
    pub(in crate::engine) fn would_show(&self, here: &Names, goal: &Names) -> bool {
        self.by_any_patterns(|ignored| {
            (ignored.by_path || ignored.has(here, true))
                && shows(&self.means.disk, (ignored, here), (&ignored.after_move(here, goal), goal))
        })
    }

    /// The same of a file that has bytes of its own, or may have: what is ignored is not looked at.
    pub(in crate::engine) fn would_show_file(&self, id: Id, here: &Names, goal: &Names) -> bool {
        let Trees { remote, local, synced, .. } = &self.state.trees;
        let kind = local.get(id).map(|node| &node.kind);
        let is_there = kind == remote.get(id).map(|node| &node.kind)
            || kind == synced.get(&id).and_then(|base| base.kind.as_ref());
        let is_public = is_there && self.known(id, here).is_some();
        !is_public && self.by_any_patterns(|ignored| ignored.has(here, false) && !ignored.has(goal, false))
    }

    /// Whether a file is the ignore file of a subdirectory, and files there would be uploaded without it. Deleting a folder on
    /// another device must not have that effect.
    pub(in crate::engine) fn hides_files(&self, path: &Names) -> bool {
        let Some((_, directory)) =
            path.split_last().filter(|(name, above)| *name == IGNORE_FILE && !above.is_empty())
        else {
            return false;
        };
        let directory = &directory.to_vec();
        self.by_any_patterns(|ignored| {
            let others = ignored.rules.iter().filter(|rule| rule.directory != *directory).cloned().collect();
            shows(&self.means.disk, (ignored, directory), (&Ignored::new(others), directory))
        })
    }

    fn by_any_patterns(&self, holds: impl Fn(&Ignored) -> bool) -> bool {
        let others = self.in_force.others(&self.means.disk).ok().flatten();
        holds(&self.in_force.ignored) || others.is_some_and(|others| holds(&Ignored::new(others.rules)))
    }
}

/// Whether a directory holds an ignored file that would be synced under other rules, at another path.
fn shows(disk: &Disk, (ignored, here): (&Ignored, &Names), (moved, goal): (&Ignored, &Names)) -> bool {
    let below = |top: &Names, inside: &Names| [top.as_slice(), inside].concat();
    let mut open = vec![Names::new()];
    while let Some(inside) = open.pop() {
        let entries = disk.entries(&below(here, &inside));
        for (name, stat) in entries.into_iter().flatten().map_while(io::Result::ok) {
            let (path, is_directory) = (below(&inside, &vec![name]), stat.class == Class::Directory);
            match ignored.has(&below(here, &path), is_directory) {
                true if !moved.has(&below(goal, &path), is_directory) => return true,
                false if is_directory => open.push(path),
                true | false => {}
            }
        }
    }
    false
}
