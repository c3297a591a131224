//! One synced directory: hears the server, looks at the disk, decides, and carries it out on both sides.
//!
//! What has changed is marked as open; open nodes are merged some at a time, each with what it depends on, so that a change
//! costs what it touches, and memory holds no whole tree.

use crate::{
    disk::Disk,
    driver::Driver,
    error::{Error, Result, at, plain},
    ignored::IGNORE_FILE,
    prefetch::Prefetch,
    question::Question,
    scan::RecentlyDeleted,
    server::Server,
    sql::Database,
    state::{Info, State, key_of, shown},
    store::{Left, Store},
    system::{Names, System},
};
use futures::future::select;
use holdfast_client_sync::{Conflicts, Id, Part, Place, Side, Step, Tree, steps};
use holdfast_core::ids::NodeId;
use holdfast_proto::sync::{REPLACED_MARK, failure::Code};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    pin::pin,
    sync::Arc,
};

mod activity;
mod apply;
mod groups;
mod invariants;
mod memory;
mod pace;
mod plan;
pub(crate) mod progress;
mod pull;
mod push;
mod scan;
mod transfers;
mod turns;
mod vain;

use apply::left::bring_back;
pub use apply::left::recover_all;
pub(crate) use apply::local::HOLDS_IGNORED;
pub use apply::under_way::put_down;
use apply::under_way::take_up;
use groups::{DeleteGuard, Pass, RetryState};
pub use memory::LEAST_MIB;
pub use pace::Pace;
pub use plan::conflicts::{HELD, Keep};
use progress::FileProgress;
pub use pull::renamed::address_by_id;
use scan::age::recognize;
pub use scan::dirty::{Called, Dirty, ITSELF};
pub(crate) use transfers::Transfers;

/// What a pass came to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Passed {
    /// Both sides are the same, but for what is listed as a problem.
    Done,
    /// Something changed meanwhile: another pass is due at once.
    Again,
}

/// The state of the space's journal, as far as the caller of a pass knows it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Journal {
    Unchanged,
    Unknown,
}

/// What steps are carried out with, by several at once.
#[derive(Clone)]
struct Means {
    api: Arc<dyn Server>,
    disk: Arc<Disk>,
    prefetch: Arc<Prefetch>,
    space: String,
    /// The progress of the large file that this clone transfers.
    progress: FileProgress,
    up: Arc<turns::Line>,
    down: Arc<turns::Line>,
}

impl Means {
    /// A clone for the transfer of one large file, and the progress that it will make.
    fn for_file(&self, size: u64, weight: u64) -> (Self, FileProgress) {
        let progress = FileProgress::new(size, weight);
        (Self { progress: progress.clone(), ..self.clone() }, progress)
    }
}

/// A directory that is synced with a space.
#[derive(Debug, Clone)]
pub struct Root {
    pub space: String,
    /// By which the directory is known again.
    pub mark: String,
    /// What becomes of files that both sides change; `None` for what the space says.
    pub conflicts: Option<Conflicts>,
}

/// One synced directory at work.
pub struct Engine {
    root: Root,
    store: Store,
    /// What is being worked on.
    state: State,
    means: Means,
    /// Where the journal ended when all names were read last.
    listed_to: u64,
    /// Known to be out of date: set by whoever watches, and by what failed.
    pub dirty: Dirty,
    /// Files that were closed after writing. See [`Engine::needs_reported_writes`].
    pub written: BTreeSet<Names>,
    /// The renames that the system has reported since the last scan, in order.
    pub renames: Vec<(Names, Names)>,
    has_scanned: bool,
    pub pace: Pace,
    driver: Arc<dyn Driver>,
    transfers: Arc<Transfers>,
    /// The space keeps what others took the place of, as it said last.
    versioned: bool,
    /// The user may change nothing in the space, as it said last.
    is_read_only: bool,
    /// What becomes of files that both sides change, as it said last.
    conflicts: Conflicts,
    /// Nothing was left to be done in the last pass but what large files on their way hold up.
    pub waits: bool,
    /// When the directory got older last, and whether it was changed since.
    grown_ns: i64,
    pub is_young: bool,
    in_force: scan::ignoring::InForce,
    /// Nodes that one merge may hold.
    merged_max: usize,
    recently_deleted: RecentlyDeleted,
    pass: Pass,
    retries: RetryState,
    guard: DeleteGuard,
}

/// The files that are not synced.
#[derive(Debug, Default)]
pub struct Problems {
    pub count: usize,
    /// Reasons by path. Of very many, only the first.
    pub listed: BTreeMap<String, String>,
    /// Folders that stay for their ignored files. They need no action and are not counted.
    pub notes: BTreeMap<String, String>,
    /// The listed files that wait for `hf conflicts resolve`.
    pub held: BTreeSet<String>,
}

impl Engine {
    /// # Errors
    /// Where the directory or the database cannot be read, or another daemon has the directory.
    pub fn open(
        root: Root,
        system: Arc<dyn System>,
        database: Box<dyn Database>,
        api: Arc<dyn Server>,
        driver: Arc<dyn Driver>,
    ) -> Result<Self> {
        let disk = Disk::new(system);
        if !disk.is_marked(&root.mark) {
            return plain(format!(
                "{} is not the folder that was synced: its .holdfast marker is missing or different. Nothing was \
                 deleted. Check that its disk is mounted. If you moved it, run \"hf sync move\"",
                disk.path().display()
            ));
        }
        disk.tidy();
        disk.probe().map_err(at(disk.path()))?;
        let store = Store::open(database)?;
        recognize(&disk, &store)?;
        take_up(&disk, &store)?;
        bring_back(&disk, &store)?;
        plan::selection::reconcile(&disk, &store)?;
        store.retry()?;
        store.prune_ends()?;
        let disk = Arc::new(disk);
        let prefetch = Arc::new(Prefetch::new(api.clone(), disk.clone()));
        let (progress, up, down) = Default::default();
        let means = Means { api, disk, prefetch, space: root.space.clone(), progress, up, down };
        Ok(Self {
            root,
            in_force: scan::ignoring::InForce::of(&store)?,
            store,
            state: State::default(),
            means,
            listed_to: 0,
            waits: false,
            grown_ns: 0,
            is_young: false,
            dirty: Dirty::All,
            written: BTreeSet::new(),
            renames: Vec::new(),
            has_scanned: false,
            pace: Pace::default(),
            driver,
            transfers: Arc::default(),
            versioned: false,
            is_read_only: false,
            conflicts: Conflicts::Copy,
            merged_max: usize::MAX,
            recently_deleted: RecentlyDeleted::default(),
            pass: Pass::default(),
            retries: RetryState::default(),
            guard: DeleteGuard::default(),
        })
    }

    pub fn path(&self) -> &Path {
        self.means.disk.path()
    }

    /// For the driver, which passes incoming files to it beside the passes.
    pub fn prefetch(&self) -> Arc<Prefetch> {
        self.means.prefetch.clone()
    }

    /// What is still to be synced, in whole files.
    fn left(&self) -> Left {
        self.transfers.ways().progress.whole_files
    }

    fn set_left(&self, left: Left) {
        self.driver.left(self.transfers.ways().recount(left));
    }

    /// How many files, directories and links there are.
    pub fn files(&self) -> usize {
        self.store.files()
    }

    /// What is not synced and why, by path, as far as lists go; and how much it is in all.
    ///
    /// # Errors
    /// Where the database cannot be read.
    pub fn problems(&self) -> Result<Problems> {
        let mut problems = Problems { count: self.store.problems()?, ..Problems::default() };
        if problems.count > 0 {
            for (place, why) in self.store.skipped()? {
                problems.listed.insert(shown(&self.store.path(&place)?), why);
            }
            for (id, why) in self.store.left()? {
                let path = self.called(id)?;
                let why = why.strip_prefix(&format!("{path}: ")).map_or(why.clone(), str::to_owned);
                problems.held.extend((why == plan::conflicts::HELD).then(|| path.clone()));
                match why.ends_with(apply::local::HOLDS_IGNORED) {
                    true => problems.notes.insert(path, apply::local::HOLDS_IGNORED.to_owned()),
                    false => problems.listed.insert(path, why),
                };
            }
            problems.count -= self.store.problems_with(apply::local::HOLDS_IGNORED)?;
        }
        for error in self.in_force.ignored.errors() {
            let path = shown(&[error.directory.as_slice(), &[IGNORE_FILE.to_vec()]].concat());
            let why =
                format!("uploads from this folder wait until the ignore file is corrected: {}", error.text);
            problems.count += usize::from(problems.listed.insert(path, why).is_none());
        }
        Ok(problems)
    }

    /// The question about a mass deletion, while it waits for an answer. Other changes are synced meanwhile.
    pub fn question(&self) -> Option<&Question> {
        self.guard.question.as_ref()
    }

    /// What a node is called, on whichever side it is.
    fn called(&self, id: Id) -> Result<String> {
        self.store.shown_path(id)
    }

    /// Has what could not be synced be tried again; where somebody `asked`, also what was in vain a moment ago.
    ///
    /// # Errors
    /// Where the database cannot be read.
    pub fn retry(&mut self, asked: bool) -> Result<()> {
        if asked {
            self.retries.vain.clear();
        }
        for (place, _) in self.store.skipped()? {
            let names = self.store.path(&place)?;
            self.dirty.list(names.clone());
            self.dirty.add(names);
        }
        self.store.retry()
    }

    /// Answers the question with yes: sends the local changes, or else allows the pending deletions.
    pub fn confirm(&mut self) {
        match self.guard.asks_about_access {
            true => self.guard.may_send = true,
            false => self.guard.confirmed = true,
        }
    }

    /// Answers the question with no: takes back the local changes, or else the pending deletions.
    ///
    /// # Errors
    /// If the database fails, or a file cannot be moved.
    pub fn undo(&mut self) -> Result<()> {
        self.guard.may_send = false;
        if self.guard.asks_about_access { self.keep_server_state() } else { self.unite() }
    }

    /// Has both sides be joined anew: what only one of them has comes to the other, and nothing is deleted.
    ///
    /// # Errors
    /// Where the database fails.
    pub fn unite(&mut self) -> Result<()> {
        self.begin_anew()?;
        self.guard.question = None;
        self.store.keep()
    }

    /// Hears, looks, decides, carries out.
    ///
    /// # Errors
    /// What keeps anything from being synced. Problems with single files are in the store. What [`Error::is_waited_for`] leaves
    /// the engine as it was: another pass goes on from there.
    pub async fn pass(&mut self) -> Result<Passed> {
        self.run_pass(Journal::Unknown).await
    }

    /// A [`pass`](Self::pass) that calls the server only if the scan finds a change. The last pass must have been done, and the
    /// caller must learn of the server's changes in another way.
    ///
    /// # Errors
    /// The same errors as a pass.
    pub async fn rescan(&mut self) -> Result<Passed> {
        self.run_pass(Journal::Unchanged).await
    }

    async fn run_pass(&mut self, journal: Journal) -> Result<Passed> {
        if !self.means.disk.is_marked(&self.root.mark) {
            return plain(
                "the folder is missing or was replaced. Nothing was deleted. Check that its disk is mounted",
            );
        }
        self.pass.is_under_way = false;
        let (transfers, driver) = (self.transfers.clone(), self.driver.clone());
        let passed = transfers.beside(&*driver, self.agree(journal)).await;
        if passed.is_err() {
            // Whatever they hold or wait for is free again. What has come of files is on the disk.
            let (here, there) = transfers.ways().give_up();
            drop(there);
            here.left().for_each(|left| self.means.disk.leave(&left));
            // Of what was deleted the disk has its room back.
            self.let_go_of_read()?;
        }
        // What was confirmed is what was to be done then.
        self.guard.confirmed &= passed.is_ok();
        if passed.as_ref().is_err_and(Error::is_waited_for) {
            self.store.undo()?;
            if self.pass.is_under_way {
                self.start_over()?;
            }
        }
        match &passed {
            Ok(passed) => self.check(*passed, false)?,
            Err(Error::Unconfirmed(question)) => {
                self.guard.asks_about_access = question.kind.is_about_sending();
            }
            Err(_) => {}
        }
        passed
    }

    /// Looks at everything anew, as an engine does that was just opened: what was under way has stopped anywhere.
    fn start_over(&mut self) -> Result<()> {
        self.means.disk.tidy();
        self.means.disk.look_anew();
        take_up(&self.means.disk, &self.store)?;
        bring_back(&self.means.disk, &self.store)?;
        self.store.retry()?;
        self.dirty = Dirty::All;
        self.listed_to = 0;
        self.retries.written.clear();
        self.retries.unmade.clear();
        self.retries.unreplaced.clear();
        self.store.keep()
    }

    fn scan_finds_nothing(&mut self) -> Result<bool> {
        Ok(self.look(true)?
            && self.dirty == Dirty::Nothing
            && !self.store.is_open()?
            && self.store.directory_times_due(Id::Root, 1)?.is_empty())
    }

    fn tidy_prefetched(&self) -> Result<()> {
        self.store.unselected().map(|folders| self.means.prefetch.tidy(folders.into_keys().collect()))
    }

    async fn agree(&mut self, journal: Journal) -> Result<Passed> {
        let awoke_ns = self.means.disk.now_ns();
        self.transfers.ways().grow_old();
        self.pass.late.clear();
        (self.pass.has_changed, self.pass.is_probing) = (false, false);
        if recognize(&self.means.disk, &self.store)? {
            self.dirty = Dirty::All;
            bring_back(&self.means.disk, &self.store)?;
        } else if journal == Journal::Unchanged && self.scan_finds_nothing()? {
            return self.tidy_prefetched().map(|()| Passed::Done);
        }
        if let Err(error) = self.hear().await {
            self.note_lost_access(&error)?;
            // What happens here meanwhile is written down: there is less to do then.
            if error.is_passing() {
                self.store.undo()?;
                if self.store.life()?.cursor.is_some() {
                    self.look(true)?;
                }
            }
            return Err(error);
        }
        self.tidy_prefetched()?;
        self.driver.heard(self.store.life()?.cursor);
        self.find_answers().await?;
        self.store.forget_unheard()?;
        self.store.link(awoke_ns)?;
        if !self.look(true)? {
            self.waits = false;
            return Ok(Passed::Again);
        }
        self.pass.began_ns = self.means.disk.now_ns();
        self.pass.looked_ns = self.pass.began_ns.abs_diff(awoke_ns);
        if !self.compare_with_history().await? {
            self.waits = false;
            return Ok(Passed::Again);
        }
        self.ask_before_sending().await?;
        self.withdraw()?;
        let (there, here) = self.brake()?;
        if let Some(question) = self.guard.question.clone() {
            return self.sync_while_asking(question).await;
        }
        self.grow()?;
        if there + here > 0 {
            self.spare_moved()?;
        }
        let pass = self.begin_changes()?;
        if self.merge_patterns(pass).await? {
            // What was confirmed is still to be done.
            self.waits = false;
            return self.store.keep().map(|()| Passed::Again);
        }
        if self.sweep(pass).await? {
            match self.merge_due(pass).await {
                Err(Error::OutOfMemory) if self.keep_apart()? => {}
                merged => merged?,
            }
        }
        if std::mem::take(&mut self.pass.has_freed) {
            [apply::local::TWIN, apply::local::UNMADE]
                .into_iter()
                .try_for_each(|why| self.store.retry_for(why))?;
        }
        let is_awaited = |node| {
            let id = Id::Known(NodeId(node));
            self.store.is_unsettled(id).unwrap_or(true) && !self.store.is_hidden(id).unwrap_or(false)
        };
        self.means.disk.remove_partials(is_awaited);
        self.let_go_of_transfers()?;
        self.count_deleted((there, here))?;
        self.store.forget_settled_matches()?;
        self.store.keep()?;
        if self.store.is_open()? {
            // Where nothing else is left to do, another pass is worth while when one of them has ended.
            let open = self.store.due(pass + 1, self.pass.late.len() + 1)?;
            // What is being read may hold up others, too.
            let reads =
                !self.pass.has_changed && self.retries.written.is_empty() && self.transfers.ways().reads();
            let is_held_up =
                reads || self.pass.is_probing || open.iter().all(|id| self.pass.late.contains(id));
            self.waits = self.dirty == Dirty::Nothing && is_held_up;
            if self.waits {
                select(pin!(self.transfers.wait()), self.driver.until_called()).await;
            }
            return Ok(Passed::Again);
        }
        (self.retries.whole, self.pass.is_under_way) = (false, false);
        self.guard.cleared.clear();
        self.apply_role()?;
        self.set_left(Left::default());
        self.change_directory_times().await
    }

    /// Counts the open nodes before the first change of a pass. Returns the number of the pass.
    fn begin_changes(&mut self) -> Result<i64> {
        self.pass.is_under_way = true;
        let mut life = self.store.life()?;
        life.pass += 1;
        self.store.set_life(&life)?;
        self.set_left(self.store.to_do()?);
        self.pass.counted_ns = self.means.disk.now_ns().abs_diff(self.pass.began_ns);
        let first = self.store.due(life.pass, 1)?.first().map(|id| self.called(*id));
        self.driver.pending(first.and_then(Result::ok).filter(|path| !path.is_empty()));
        Ok(life.pass)
    }

    /// Merges what is open, part by part, for as long as a pass lasts.
    async fn merge_due(&mut self, pass: i64) -> Result<()> {
        self.merge_some(&self.newest_changes(pass)?, pass, self.merged_max).await?;
        // What is new here does not wait for all that is to come.
        self.merge_some(&self.store.due_here(pass, self.pace.part)?, pass, self.merged_max).await?;
        loop {
            let due = self.store.due(pass, self.pace.part)?;
            // What only the server has gets its turn, however long that took.
            self.merge_some(&due, pass, self.merged_max).await?;
            if due.is_empty() || self.is_late() || !self.patterns_hold() {
                return Ok(());
            }
        }
    }

    /// Merges one part of `most` nodes at most, and says how much less is left by that.
    async fn merge_some(&mut self, due: &[Id], pass: i64, most: usize) -> Result<()> {
        if due.is_empty() {
            return Ok(());
        }
        let done = self.store.to_do_of(due)?;
        self.settle(due, pass, most).await?;
        // What is on its way is still to do.
        let done = done.without(self.store.to_do_of(due)?);
        self.set_left(self.left().without(done));
        Ok(())
    }

    /// Has both sides agree about some nodes, as far as that goes.
    async fn settle(&mut self, due: &[Id], pass: i64, most: usize) -> Result<()> {
        let seeds = self.without_hidden(due, pass)?;
        let Part { before, mut ids, merged } = self.decide(seeds, most).await?;
        let server = before.remote;
        let unread = |id: &Id| self.state.unread.contains(id);
        let mut there = steps(Side::Remote, &self.state.trees.remote, &merged.tree, &merged.held);
        let mut here = steps(Side::Local, &self.state.trees.local, &merged.tree, &merged.held);
        for some in [&mut there, &mut here] {
            some.retain(|step| !unread(&push::remote::id_of(step)));
        }
        if self.keep_secrets(&there, &merged.held)? {
            self.state = State::default();
            return self.store.keep();
        }
        let deletes = there.iter().chain(&here).any(|step| matches!(step, Step::Remove { .. }));
        if let Some(question) = self.guard.question.clone().filter(|_| deletes) {
            self.state = State::default();
            return self.store.keep().and(Err(Error::Unconfirmed(question)));
        }
        self.hold_back(&mut there, &mut here)?;
        self.spare_unseen(&mut here)?;
        // What has a problem is read no further; and what is being read may be no conflict any more.
        for id in merged.held.difference(&self.state.unread) {
            self.state.problems.insert(*id, plan::conflicts::HELD.to_owned());
        }
        let done = match self.change_server(there).await {
            Ok(made) => {
                let here: Vec<Step> =
                    here.into_iter().map(|step| push::remote::renamed(step, &made)).collect();
                // What comes back, and may come in part only for now, was not deleted here as far as the rest goes.
                for step in &here {
                    if let Step::Create { id, .. } = step {
                        self.state.trees.synced.remove(id);
                    }
                }
                self.change_disk(here, &server).await
            }
            Err(error) => Err(error),
        };
        let timed = if done.is_ok() { self.change_times().await } else { Ok(()) };
        // What is written down as changed is so after a power cut, too.
        self.means.disk.settle().map_err(at(self.means.disk.path()))?;
        let State { trees, .. } = &self.state;
        self.pass.has_changed |= trees.remote != server || trees.local != before.local;
        self.pass.has_freed |= has_left(&server, &trees.remote) || has_left(&before.local, &trees.local);
        ids.extend(trees.local.iter().chain(trees.remote.iter()).map(|(id, _)| id));
        if done.is_ok() {
            ids.iter().try_for_each(|id| self.store.answered(*id))?;
        }
        self.take_note(ids, pass)?;
        done.and(timed)
    }

    /// Says what is wrong with a file, or has it looked at again where it was changed meanwhile.
    fn note(&mut self, id: Id, names: &[Vec<u8>], error: &Error) {
        if matches!(error, Error::Changed(_)) || error.code() == Some(Code::Overtaken) {
            self.state.tried.insert(id);
            self.dirty.add(names.to_vec());
            if let (Error::Changed(_), Some(info)) = (error, self.state.infos.get_mut(&id)) {
                // What is written through memory may look as before: it is read again, whatever it looks like.
                *info = Info::gone(Some(*info));
            }
        } else {
            self.state.problems.insert(id, error.to_string());
        }
    }
}

/// Whether anything has left its place between two states of a tree.
fn has_left(before: &Tree, now: &Tree) -> bool {
    before.iter().any(|(id, was)| now.get(id).is_none_or(|is| is.place != was.place))
}

/// A strategy by its name.
///
/// # Errors
/// Where there is none of that name.
pub fn strategy(name: &str) -> Result<Conflicts> {
    match name {
        "copy" => Ok(Conflicts::Copy),
        "last-writer" => Ok(Conflicts::LastWriter),
        "manual" => Ok(Conflicts::Manual),
        _ => plain("the conflict strategy must be copy, last-writer or manual"),
    }
}

/// What the server calls a node.
fn node_of(id: Id, made: &BTreeMap<Id, u64>) -> Option<u64> {
    match id {
        Id::Known(NodeId(node)) => Some(node),
        Id::Fresh(_) => made.get(&id).copied(),
        Id::Root => Some(0),
    }
}

/// What the server calls the last name of a place. One that is aside is hardly seen by anybody, unless it is deleted there: then it is
/// what it is called in the trash.
fn server_name(place: &Place) -> Vec<u8> {
    match place.as_aside() {
        Some((number, name)) => [name, REPLACED_MARK, number, b")"].concat(),
        None => place.name.clone(),
    }
}

/// The names from the root down to a node, as the server has them in the middle of a commit.
fn server_names(tree: &Tree, id: Id) -> Names {
    let name = |id: Id| tree.get(id).map(|node| server_name(&node.place));
    let mut names: Names = name(id).into_iter().chain(tree.above(id).filter_map(name)).collect();
    names.reverse();
    names
}

/// The key of a node of a tree.
fn key(tree: &Tree, id: Id) -> Vec<u8> {
    key_of(&server_names(tree, id), tree.is_directory(id))
}
