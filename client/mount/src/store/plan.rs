//! Turns the difference between the shown tree and the server's into the changes of one commit.
//!
//! Each step is valid after the steps before it, so a commit can take any prefix of a plan. An entry's step follows those
//! that it depends on: its folder is created first, and the entry that has its name leaves first.

use super::{ContentHash, DEPTH_MAX, Entry, Kind, Remote, Space, Store, change, clock_ms};
use holdfast_client_engine::{error::Result, params};
use holdfast_client_sync::with_suffix;
use holdfast_proto::sync::{self, NameChange, Properties, VersionOf, Within, name_change::Change};
use std::collections::{HashMap, HashSet};

/// Path components in one commit. The server takes 20,000.
const COMPONENTS_MAX: usize = 16_000;

/// A longer chain of entries that wait for each other's names is treated like a cycle.
const CHAIN_MAX: usize = 32;

/// How long a renamed file keeps its name on the server while a new file of that name is being written.
const SUCCESSOR_WAIT_MS: i64 = 10_000;

/// The content of a file, with all of its chunks on the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Snapshot {
    pub inode: u64,
    /// The highest layer that it includes.
    pub layer: u64,
    pub bytes: u64,
    pub content: ContentHash,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    MakeFolder,
    Write(Snapshot),
    Move,
    Describe,
    Touch,
    Remove,
}

#[derive(Debug, Clone)]
pub struct Step {
    pub id: i64,
    pub action: Action,
    /// A `Put` lacks its chunks.
    pub change: NameChange,
    /// The entry's server side afterwards, but for the node and the version, which the server assigns.
    pub(super) result: Remote,
}

pub struct Plan {
    pub steps: Vec<Step>,
    /// The entries that wait for something other than room in the commit, each with the refused entry in its way.
    pub waiting: Vec<(i64, Option<i64>)>,
}

pub struct Planning<'a> {
    pub space: &'a Space,
    pub snapshots: &'a HashMap<i64, Snapshot>,
    /// Entries that the server refused a short while ago.
    pub refused: &'a HashSet<i64>,
    /// The author and the date in the names of conflicted copies.
    pub label: &'a str,
    pub steps_max: usize,
    /// Renames up to this time do not wait for the rest of a save.
    pub hurried_ns: i64,
}

impl Store {
    /// Plans the changes of these entries, and resolves their conflicts. The store must be at the end of the journal.
    pub fn plan(&mut self, planning: &Planning<'_>, ids: &[i64]) -> Result<Plan> {
        let mut planner = Planner {
            store: self,
            planning,
            steps: Vec::new(),
            planned: HashMap::new(),
            names: HashMap::new(),
            finished: HashSet::new(),
            stack: Vec::new(),
            met_cycle: false,
            met_refused: None,
            components: 0,
        };
        let mut waiting = Vec::new();
        for &id in ids {
            planner.met_refused = None;
            if !planner.advance(id)? && !planner.is_full() {
                waiting.push((id, planner.met_refused));
            }
        }
        let mut steps = planner.steps;
        steps.truncate(planning.steps_max);
        steps.iter().try_for_each(|step| self.record_sent(step))?;
        Ok(Plan { steps, waiting })
    }
}

struct Planner<'a> {
    store: &'a mut Store,
    planning: &'a Planning<'a>,
    steps: Vec<Step>,
    /// The server side of entries after the steps so far. `None` for a removed one.
    planned: HashMap<i64, Option<Remote>>,
    /// The names that those steps give to entries.
    names: HashMap<(i64, Vec<u8>), i64>,
    finished: HashSet<i64>,
    /// The entries that wait for the one being planned.
    stack: Vec<i64>,
    met_cycle: bool,
    met_refused: Option<i64>,
    components: usize,
}

impl Planner<'_> {
    fn is_full(&self) -> bool {
        self.steps.len() >= self.planning.steps_max || self.components > COMPONENTS_MAX
    }

    /// Plans what can be done for an entry. Returns false if something remains.
    fn advance(&mut self, id: i64) -> Result<bool> {
        if self.finished.contains(&id) {
            return Ok(true);
        }
        if self.stack.contains(&id) {
            self.met_cycle = true;
            return Ok(false);
        }
        if self.planning.refused.contains(&id)
            && self.store.entry(id)?.is_some_and(|entry| !entry.is_deleted())
        {
            self.met_refused = Some(id);
            return Ok(false);
        }
        if self.is_full() {
            return Ok(false);
        }
        self.stack.push(id);
        let is_finished = self.advance_now(id);
        self.stack.pop();
        if matches!(is_finished, Ok(true)) {
            self.finished.insert(id);
        }
        is_finished
    }

    fn advance_now(&mut self, id: i64) -> Result<bool> {
        // Resolving a conflict changes the entry, so each round reads it again.
        loop {
            let Some(entry) = self.store.entry(id)? else { return Ok(true) };
            if entry.is_root() || entry.kind.is_special() {
                return Ok(true);
            }
            if self.server(&entry).is_some() && self.path(id)?.is_none() {
                return Ok(false);
            }
            let outcome = match self.wait_for_successor(&entry)? {
                Outcome::Finished if entry.is_deleted() => self.remove(&entry)?,
                Outcome::Finished => match self.place(&entry)? {
                    Outcome::Finished => self.describe(&entry)?,
                    other @ (Outcome::Waiting | Outcome::Again) => other,
                },
                other @ (Outcome::Waiting | Outcome::Again) => other,
            };
            if outcome != Outcome::Again {
                return Ok(outcome == Outcome::Finished);
            }
        }
    }

    /// Keeps a file that is being replaced from disappearing on the server in between.
    fn wait_for_successor(&mut self, entry: &Entry) -> Result<Outcome> {
        let is_leaving = |server: &Remote| entry.kind.has_content() && !entry.is_at(server);
        let Some(server) = self.server(entry).filter(is_leaving) else { return Ok(Outcome::Finished) };
        let successor = self.store.child(server.parent, &server.name)?;
        let Some(next) = successor.filter(|next| next.kind.has_content()) else {
            // Another entry may need the name.
            let waits = self.stack.len() == 1 && entry.is_recent_backup(self.planning.hurried_ns);
            return Ok(if waits { Outcome::Waiting } else { Outcome::Finished });
        };
        if self.store.can_copy_backup(entry)
            && !self.planned.contains_key(&entry.id)
            && self.can_succeed(&next, entry)?
        {
            return self.store.complete_save(entry, &next).map(|()| Outcome::Again);
        }
        if self.inherit(&next, entry)? {
            return Ok(Outcome::Again);
        }
        let is_unfinished = next.server.is_none() && self.snapshot(&next).is_none();
        let waits = is_unfinished && !entry.is_deleted() && clock_ms() < entry.since_ms + SUCCESSOR_WAIT_MS;
        Ok(if waits { Outcome::Waiting } else { Outcome::Finished })
    }

    /// Makes `heir` the next version of `old`, if that is a deleted file which has not changed on the server.
    fn inherit(&mut self, heir: &Entry, old: &Entry) -> Result<bool> {
        let can = old.is_deleted()
            && self.is_current(old)
            && self.can_succeed(heir, old)?
            && self.store.unsent_copy(old)?.is_none_or(|copy| copy.id == heir.id);
        if can {
            self.store.inherit(heir, old)?;
        }
        Ok(can)
    }

    fn is_current(&self, entry: &Entry) -> bool {
        let is_same = |server: &Remote| server.version == entry.base_version && server.detached.is_none();
        entry.kind.has_content()
            && !self.planned.contains_key(&entry.id)
            && entry.server.as_ref().is_none_or(is_same)
    }

    fn can_succeed(&self, heir: &Entry, old: &Entry) -> Result<bool> {
        if !(heir.has(change::PLACE) && self.is_current(heir) && heir.is_new_content()) {
            return Ok(false);
        }
        // Two files that are built on each other could never be uploaded.
        Ok(heir.source.is_none() || self.store.dependents(old)?.iter().all(|other| other.id == heir.id))
    }

    /// A file that was moved to another space stays on the server until its copy is there.
    fn waits_for_copy(&mut self, deleted: &Entry) -> Result<bool> {
        let Some(copy) = self.store.unsent_copy(deleted)? else { return Ok(false) };
        // Files that trade places would wait for each other, unless one is moved aside.
        self.met_cycle |= self.store.is_path_blocked(&copy)?;
        if self.planning.refused.contains(&copy.id) {
            self.met_refused = Some(copy.id);
        }
        Ok(true)
    }

    /// Plans the files that need a version before it is replaced or deleted. A bucket may keep no old versions.
    fn advance_all(&mut self, dependents: &[Entry]) -> Result<bool> {
        for dependent in dependents {
            if !self.advance(dependent.id)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn remove(&mut self, entry: &Entry) -> Result<Outcome> {
        let Some(server) = self.server(entry) else {
            return self.store.delete(entry).map(|()| Outcome::Finished);
        };
        let is_folder = entry.kind == Kind::Folder;
        // An edit wins over a deletion.
        let mut is_edited = !is_folder && server.version != entry.base_version;
        if is_folder {
            // The pages end when the commit is full.
            let first = "WHERE server_parent = ? AND detached IS NULL LIMIT 2000";
            for child in self.store.all(first, params![entry.id])? {
                let is_inside = |planner: &Self, child: &Entry| {
                    planner.server(child).is_some_and(|server| server.parent == entry.id)
                };
                if is_inside(self, &child) && child.parent != entry.id {
                    self.advance(child.id)?;
                }
                let Some(child) = self.store.entry(child.id)?.filter(|child| is_inside(self, child)) else {
                    continue;
                };
                if child.parent != entry.id {
                    return Ok(Outcome::Waiting);
                }
                is_edited = true;
                break;
            }
            // A child that left may have passed its place on the server to a deleted file.
            let is_inside =
                |child: &Entry| self.server(child).is_some_and(|server| server.parent == entry.id);
            if !is_edited && self.store.all(first, params![entry.id])?.iter().any(is_inside) {
                return Ok(Outcome::Again);
            }
        } else if !is_edited {
            let dependents = self.store.dependents(entry)?;
            if self.waits_for_copy(entry)? || !self.advance_all(&dependents)? {
                return Ok(Outcome::Waiting);
            }
        }
        // The steps above may have changed the entry, or moved it aside.
        if self.store.entry(entry.id)?.as_ref() != Some(entry) || self.server(entry).as_ref() != Some(&server)
        {
            return Ok(Outcome::Again);
        }
        if is_edited {
            return self.store.revert(entry, change::PLACE).map(|()| Outcome::Finished);
        }
        let Some(path) = self.path(entry.id)? else { return Ok(Outcome::Waiting) };
        let change = if is_folder {
            Change::RemoveDirectory(sync::RemoveDirectory { node: server.node, path })
        } else {
            Change::RemoveFile(sync::RemoveFile { path, on: Some(version_of(&server)) })
        };
        self.push(entry, Action::Remove, change, server)?;
        Ok(Outcome::Finished)
    }

    /// Creates or moves the entry, unless the server has it where it is shown.
    fn place(&mut self, entry: &Entry) -> Result<Outcome> {
        let (server, snapshot) = (self.server(entry), self.snapshot(entry));
        if let Some(server) = &server {
            if entry.has(change::CONTENT) && server.version != entry.base_version {
                // The content decides whether this is a conflict.
                if snapshot.is_none() || self.planned.contains_key(&entry.id) {
                    return Ok(Outcome::Waiting);
                }
                return self.store.split_off(entry).map(|_| Outcome::Again);
            }
            if entry.is_at(server) {
                return Ok(Outcome::Finished);
            }
        } else if entry.kind.has_content() && !entry.has(change::CONTENT) {
            // It was deleted on the server while it was open, and was then renamed.
            self.store.update(entry, |entry| entry.changes |= change::CONTENT)?;
            return Ok(Outcome::Waiting);
        }
        if let Some(other) = self.occupant(entry.parent, &entry.name)? {
            return self.clear_name(entry, &other);
        }
        if server.is_none() && entry.kind.has_content() && snapshot.is_none() {
            return Ok(Outcome::Waiting);
        }
        let Some(folder) = self.store.entry(entry.parent)? else { return Ok(Outcome::Waiting) };
        if self.server(&folder).is_none() {
            self.advance(folder.id)?;
            let exists = self.store.entry(folder.id)?.is_some_and(|folder| self.server(&folder).is_some());
            return Ok(if exists { Outcome::Again } else { Outcome::Waiting });
        }
        let Some(chain) = self.chain(folder.id)? else { return Ok(Outcome::Waiting) };
        if let Some(depth) = chain.iter().position(|(id, _)| *id == entry.id) {
            // Its new folder is still inside it.
            for (id, _) in &chain[..depth] {
                self.advance(*id)?;
            }
            let is_outside =
                self.chain(folder.id)?.is_some_and(|chain| chain.iter().all(|(id, _)| *id != entry.id));
            return Ok(if is_outside { Outcome::Again } else { Outcome::Waiting });
        }
        let placed =
            Remote { parent: entry.parent, name: entry.name.clone(), ..server.clone().unwrap_or_default() };
        match (server, snapshot) {
            (Some(_), _) => self.move_to(entry, placed),
            (None, Some(snapshot)) => self.write(entry, snapshot, placed, None),
            (None, None) => {
                let path = join(&chain, &entry.name, true);
                self.push(
                    entry,
                    Action::MakeFolder,
                    Change::MakeDirectory(sync::MakeDirectory { path }),
                    placed,
                )?;
                Ok(Outcome::Finished)
            }
        }
    }

    /// Deals with the entry `other`, which has the name on the server that `entry` has here.
    fn clear_name(&mut self, entry: &Entry, other: &Entry) -> Result<Outcome> {
        let Some(theirs) = self.server(other) else { return Ok(Outcome::Waiting) };
        if other.is_at(&theirs) {
            let is_same = match self.snapshot(entry) {
                Some(snapshot) => {
                    let wins = self.planning.space.last_writer && other.kind.has_content();
                    other.changes == 0 && (wins || theirs.content == Some(snapshot.content))
                }
                None if entry.has(change::CONTENT) => return Ok(Outcome::Waiting),
                None => entry.kind == Kind::Folder && other.kind == Kind::Folder,
            };
            let is_free = !self.store.is_being_written(other.id) && !self.planned.contains_key(&other.id);
            if entry.server.is_none() && is_same && is_free {
                // Planned steps may name the other folder by its id.
                if entry.kind == Kind::Folder
                    && self.planned.values().flatten().any(|at| at.parent == other.id)
                {
                    return Ok(Outcome::Waiting);
                }
                self.store.merge(entry, other)?;
            } else {
                self.store.rename_to_copy(entry, self.planning.label)?;
            }
            return Ok(Outcome::Again);
        }
        if self.inherit(entry, other)? {
            return Ok(Outcome::Again);
        }
        let outer = std::mem::replace(&mut self.met_cycle, self.stack.len() > CHAIN_MAX);
        if !self.met_cycle {
            self.advance(other.id)?;
        }
        let is_cycle = self.met_cycle;
        self.met_cycle |= outer;
        let now = self.occupant(entry.parent, &entry.name)?;
        if now.as_ref().is_none_or(|now| now.id != other.id || now.is_at(&theirs)) {
            return Ok(Outcome::Again);
        }
        if !is_cycle || self.is_full() || self.planning.refused.contains(&other.id) {
            return Ok(Outcome::Waiting);
        }
        let name = with_suffix(&theirs.name, &format!(" (moving {})", self.store.tick()?));
        Ok(match self.move_to(other, Remote { name, ..theirs })? {
            Outcome::Finished => Outcome::Again,
            other @ (Outcome::Waiting | Outcome::Again) => other,
        })
    }

    /// Sends the content and the attributes of an entry that is in its place.
    fn describe(&mut self, entry: &Entry) -> Result<Outcome> {
        let Some((mut server, path)) = self.server(entry).zip(self.path(entry.id)?) else {
            return Ok(Outcome::Waiting);
        };
        let on = Some(version_of(&server));
        if entry.has(change::CONTENT) {
            let mut dependents = self.store.dependents(entry)?;
            dependents.retain(|other| other.source == server.source() && !self.finished.contains(&other.id));
            if !dependents.is_empty() {
                return Ok(if self.advance_all(&dependents)? { Outcome::Again } else { Outcome::Waiting });
            }
            return match self.snapshot(entry) {
                // `place` has written it.
                Some(_) if entry.server.is_none() => Ok(Outcome::Finished),
                Some(snapshot) => self.write(entry, snapshot, server, on),
                None => Ok(Outcome::Waiting),
            };
        }
        if entry.has(change::EXECUTABLE) && entry.kind != server.kind {
            server.kind = entry.kind;
            let describe = sync::Describe { path: path.clone(), on, properties: Some(properties(entry)) };
            self.push(entry, Action::Describe, Change::Describe(describe), server.clone())?;
        }
        let (mtime_ns, is_folder) = (entry.mtime_ns, entry.kind == Kind::Folder);
        if entry.has(change::TIME) && is_folder {
            // The server clears a folder's time when its names change, and a new folder has no node yet.
            let moved = self.store.moved_children(entry.id)?;
            if entry.server.is_none() || moved.iter().any(|child| !self.finished.contains(&child.id)) {
                let refused =
                    moved.iter().map(|child| child.id).find(|id| self.planning.refused.contains(id));
                self.met_refused = self.met_refused.or(refused);
                return Ok(Outcome::Waiting);
            }
            let touch = Change::TouchDirectory(sync::TouchDirectory { node: server.node, path, mtime_ns });
            self.push(entry, Action::Touch, touch, Remote { mtime_ns: Some(mtime_ns), ..server })?;
        } else if entry.has(change::TIME) && server.mtime_ns != Some(mtime_ns) {
            let touch = Change::Touch(sync::Touch { path, on, mtime_ns });
            self.push(entry, Action::Touch, touch, Remote { mtime_ns: Some(mtime_ns), ..server })?;
        }
        if !self.planned.contains_key(&entry.id) {
            let cleared = self.store.update(entry, Entry::clear_sent_changes)?;
            if cleared.next_file().is_some() {
                self.store.follow_server(&cleared)?;
            }
        }
        Ok(Outcome::Finished)
    }

    fn write(
        &mut self,
        entry: &Entry,
        snapshot: Snapshot,
        place: Remote,
        on: Option<VersionOf>,
    ) -> Result<Outcome> {
        let Some(chain) = self.chain(place.parent)? else { return Ok(Outcome::Waiting) };
        let path = join(&chain, &place.name, false);
        let put = sync::Put { path, on, properties: Some(properties(entry)), ..sync::Put::default() };
        let (bytes, content, mtime_ns) = (snapshot.bytes, Some(snapshot.content), Some(entry.mtime_ns));
        let result = Remote { kind: entry.kind, bytes, content, mtime_ns, ..place };
        self.push(entry, Action::Write(snapshot), Change::Put(put), result).map(|()| Outcome::Finished)
    }

    fn move_to(&mut self, entry: &Entry, place: Remote) -> Result<Outcome> {
        let Some((from, chain)) = self.path(entry.id)?.zip(self.chain(place.parent)?) else {
            return Ok(Outcome::Waiting);
        };
        let to = join(&chain, &place.name, entry.kind == Kind::Folder);
        let change = Change::Move(sync::Move { node: place.node, from, to });
        self.push(entry, Action::Move, change, place).map(|()| Outcome::Finished)
    }

    fn push(&mut self, entry: &Entry, action: Action, change: Change, result: Remote) -> Result<()> {
        let old = self.server(entry);
        let folder = self.store.entry(result.parent)?.and_then(|folder| folder.server);
        let makes_name = old.is_none() || action == Action::Move;
        // A folder of this commit has no node yet.
        let within = makes_name.then(|| Within { node: folder.map(|folder| folder.node) });
        let depth =
            |planner: &Self, id| planner.chain(id).map(|chain| chain.map_or(0, |chain| chain.len()) + 2);
        self.components += depth(self, result.parent)?;
        if let Some(old) = old {
            self.components += if action == Action::Move { depth(self, old.parent)? } else { 0 };
            self.names.remove(&(old.parent, old.name));
        }
        let remains = action != Action::Remove;
        if remains {
            self.names.insert((result.parent, result.name.clone()), entry.id);
        }
        self.planned.insert(entry.id, remains.then(|| result.clone()));
        self.steps.push(Step {
            id: entry.id,
            action,
            change: NameChange { change: Some(change), within },
            result,
        });
        Ok(())
    }

    fn server(&self, entry: &Entry) -> Option<Remote> {
        self.planned.get(&entry.id).unwrap_or(&entry.server).clone()
    }

    fn snapshot(&self, entry: &Entry) -> Option<Snapshot> {
        let snapshot = self.planning.snapshots.get(&entry.id).copied();
        snapshot.filter(|snapshot| entry.has(change::CONTENT) && snapshot.inode == entry.inode())
    }

    /// The entry that has a name on the server after the steps so far.
    fn occupant(&self, parent: i64, name: &[u8]) -> Result<Option<Entry>> {
        if let Some(id) = self.names.get(&(parent, name.to_vec())) {
            return self.store.entry(*id);
        }
        Ok(self
            .store
            .on_server_at(parent, name)?
            .into_iter()
            .find(|other| !self.planned.contains_key(&other.id)))
    }

    /// The entry and the folders above it after the steps so far, nearest first and without the root.
    /// `None` if the server does not have it at a known place.
    fn chain(&self, mut id: i64) -> Result<Option<Vec<(i64, Remote)>>> {
        let mut chain = Vec::new();
        while id != self.planning.space.root {
            let server = match self.planned.get(&id) {
                Some(planned) => planned.clone(),
                None => self.store.entry(id)?.and_then(|entry| entry.server),
            };
            let Some(server) = server.filter(|server| server.detached.is_none() && chain.len() < DEPTH_MAX)
            else {
                return Ok(None);
            };
            chain.push((std::mem::replace(&mut id, server.parent), server));
        }
        Ok(Some(chain))
    }

    fn path(&self, id: i64) -> Result<Option<Vec<u8>>> {
        let Some(chain) = self.chain(id)? else { return Ok(None) };
        Ok(chain.split_first().map(|((_, own), above)| join(above, &own.name, own.kind == Kind::Folder)))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Finished,
    Waiting,
    /// Something has changed, so the entry must be planned again.
    Again,
}

/// The path of a name in the folder that `chain` leads to.
fn join(chain: &[(i64, Remote)], name: &[u8], is_folder: bool) -> Vec<u8> {
    let names = chain.iter().rev().map(|(_, folder)| folder.name.as_slice());
    names.chain([name]).chain(is_folder.then_some(&b""[..])).collect::<Vec<_>>().join(&b'/')
}

fn version_of(server: &Remote) -> VersionOf {
    VersionOf { node: server.node, version: server.version }
}

fn properties(entry: &Entry) -> Properties {
    Properties {
        mtime_ns: Some(entry.mtime_ns),
        executable: entry.kind == Kind::Executable,
        link: entry.kind == Kind::Link,
    }
}
