//! When patterns count. A new one does at once, also for what waits to be sent. One that is gone counts a little longer: a program
//! that saves their file empties it first, or takes it away, and what is sent in that moment cannot be called back.

use super::Engine;
use crate::{
    disk::{Disk, INTERNAL},
    error::Result,
    ignored::{Ignored, PatternFiles, Patterns},
    store::Store,
    system::{Class, Names},
};
use holdfast_client_sync::Id;
use std::{collections::BTreeSet, io};

/// How long a pattern must be gone until it counts as removed; and the same while somebody has its file open to write to it.
const REMOVED_NS: u64 = 2_000_000_000;
const WRITTEN_NS: u64 = 60_000_000_000;

/// The patterns that count.
pub(super) struct Rules {
    pub ignored: Ignored,
    files: PatternFiles,
    /// Those of them that their files lack, and since when.
    lacking: Option<(Vec<String>, i64)>,
}

impl Rules {
    /// As they were when the directory was synced last.
    pub fn of(store: &Store) -> Result<Self> {
        Ok(Self {
            ignored: Ignored::by_lines(store.patterns()?),
            files: PatternFiles::default(),
            lacking: None,
        })
    }

    /// What their files say, if that is something else by now.
    pub fn others(&self, disk: &Disk) -> Result<Option<Patterns>> {
        Ok(Some(self.files.read(disk)?).filter(|patterns| patterns.lines != self.ignored.lines))
    }

    /// Whether those that `patterns` lack have been gone for long enough.
    fn may_become(&mut self, patterns: &Patterns, now_ns: i64) -> bool {
        let kept: BTreeSet<&String> = patterns.lines.iter().collect();
        let gone: Vec<String> =
            self.ignored.lines.iter().filter(|line| !kept.contains(line)).cloned().collect();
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
    /// Reads the patterns anew. Whether they count yet: nothing is to be looked at until they do.
    pub(super) fn follow_patterns(&mut self) -> Result<bool> {
        let disk = &self.means.disk;
        self.rules.files = PatternFiles::find(disk)?;
        let Some(patterns) = self.rules.others(disk)? else {
            self.rules.lacking = None;
            return Ok(true);
        };
        if !self.rules.may_become(&patterns, disk.now_ns()) {
            // Nobody has confirmed what is deleted until then.
            self.confirmed = false;
            return Ok(false);
        }
        let ignored = Ignored::by_lines(patterns.lines);
        self.store.each_open_here(|id| self.keep_back(id, &ignored))?;
        self.call_back(&ignored)?;
        self.store.set_patterns(&ignored.lines)?;
        self.store.keep()?;
        self.rules.ignored = ignored;
        Ok(true)
    }

    /// Takes a node out of what is to be sent, if it is new or was written to, and is `ignored` from now on. It stays on the disk.
    fn keep_back(&self, id: Id, ignored: &Ignored) -> Result<()> {
        let Some(local) = self.store.local(id)? else { return Ok(()) };
        let (names, is_directory) = (self.store.disk_names(id)?, local.class == Class::Directory);
        let is_aside = names.first().is_some_and(|first| first == INTERNAL);
        if is_aside || !ignored.has(&names, is_directory) || self.rules.ignored.has(&names, is_directory) {
            return Ok(());
        }
        let base = self.store.base(id)?.unwrap_or_default();
        let synced = base.kind.and_then(|kind| kind.content()).map(|content| content.0);
        let is_written = !is_directory && (local.unread || local.content != synced);
        match id {
            // As if the pattern had been there first: what was moved into it is gone for others.
            Id::Fresh(_) => self.store.prune_local(id),
            Id::Known(_) if is_written && base.place == Some(local.place) => self.store.let_go(id),
            Id::Known(_) | Id::Root => Ok(()),
        }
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

    /// Whether something in a directory is ignored for its path, and would be synced from where the directory is to go: by the
    /// patterns that count, or by those that are about to.
    pub(super) fn would_show(&self, here: &Names, goal: &Names) -> bool {
        let disk = &self.means.disk;
        let coming = self.rules.others(disk).ok().flatten().map(|patterns| Ignored::by_lines(patterns.lines));
        coming
            .iter()
            .chain([&self.rules.ignored])
            .any(|ignored| ignored.by_path && shows(disk, ignored, here, goal))
    }
}

fn shows(disk: &Disk, ignored: &Ignored, here: &Names, goal: &Names) -> bool {
    let below = |top: &Names, inside: &Names| [top.as_slice(), inside].concat();
    let mut open = vec![Names::new()];
    while let Some(inside) = open.pop() {
        let entries = disk.entries(&below(here, &inside));
        for (name, stat) in entries.into_iter().flatten().map_while(io::Result::ok) {
            let (path, is_directory) = (below(&inside, &vec![name]), stat.class == Class::Directory);
            match ignored.has(&below(here, &path), is_directory) {
                true if !ignored.has(&below(goal, &path), is_directory) => return true,
                false if is_directory => open.push(path),
                true | false => {}
            }
        }
    }
    false
}
