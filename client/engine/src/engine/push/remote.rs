//! Changes that the server is to make: files are sent, then changes committed, some at a time, each time all or none.

use super::batch::{Batch, apart};
use crate::engine::{
    Engine, apply::directory_times::stirred_by, key, node_of, server_name, server_names,
    transfers::EDIT_WEIGHT_ONE_IN, turns::TURN_NS, vain::Goes,
};
use crate::{
    chunks,
    driver::ActivityKind,
    error::{Error, Result, at},
    server::reference,
    staging,
    state::{Chunks, Remote, RemoteFile, disk_names, shown},
    store::Agreed,
    system::Names,
};
use holdfast_client_sync::{
    Base, Content, Id, Kind, Node, Place, Side, Step, Tree, Trees, is_copy_of, is_marked, start_of_copies,
};
use holdfast_core::ids::{ChunkId, NodeId};
use holdfast_proto::sync::{
    Describe, MakeDirectory, Move, NameChange, Outcome, Properties, Put, RemoveDirectory, RemoveFile,
    VersionOf, Within, failure::Code, name_change::Change,
};
use std::collections::{BTreeMap, BTreeSet};

/// Bytes of files in one commit, on the fastest line.
const BATCH_BYTES: u64 = 64 << 20;

/// Bytes that are on their way and not staged: the server remembers no more than 2^20 chunks of a device.
const UNDER_WAY_MAX: u64 = 240 << 30;

/// Files whose chunks are remembered from one pass to the next.
const CUTS_KEPT_MAX: usize = 4096;

/// Copies that are made of a file whose changes the server does not take.
const COPIES_MAX: usize = 5;

/// A change, and the bytes that it may have to be sent.
type Planned = (NameChange, u64);

/// What a step failed with, and the local file that it is about.
type Failed = (Names, Error);

/// The server's tree as it becomes.
struct Becoming {
    tree: Tree,
    /// What the server calls nodes that were made.
    made: BTreeMap<Id, u64>,
    /// Whether files that are edited may be run, where that changes as well: what is put says so, too.
    marked: BTreeMap<Id, bool>,
}

impl Becoming {
    fn new(tree: Tree, steps: &[Step]) -> Self {
        let edited = |step: &Step| matches!(step, Step::Edit { .. }).then(|| id_of(step));
        let edited: BTreeSet<Id> = steps.iter().filter_map(edited).collect();
        let marked = |step: &Step| match step {
            Step::Mark { id, executable } if edited.contains(id) => Some((*id, *executable)),
            Step::Create { .. }
            | Step::Move { .. }
            | Step::Edit { .. }
            | Step::Mark { .. }
            | Step::Remove { .. } => None,
        };
        Self { tree, made: BTreeMap::new(), marked: steps.iter().filter_map(marked).collect() }
    }
}

impl Engine {
    /// What nodes are called that got the server's names.
    pub(in crate::engine) async fn change_server(
        &mut self,
        mut steps: Vec<Step>,
    ) -> Result<BTreeMap<Id, Id>> {
        for step in &mut steps {
            if let Step::Move { to, .. } = step
                && to.is_aside()
            {
                *to = self.free_aside(to)?;
            }
        }
        let mut becoming = Becoming::new(self.state.trees.remote.clone(), &steps);
        let done = self.commit_all(steps, &mut becoming).await;
        // Also where not all went well.
        let mut made = BTreeMap::new();
        for (fresh, node) in becoming.made {
            let known = Id::Known(NodeId(node));
            // What was deleted there and is made anew there is the same node to the server. Here the old one may still stand,
            // among what is worked on or not: then the new one has no name yet, and is known again when it is heard of.
            if self.state.trees.local.contains(known) || self.store.local(known)?.is_some() {
                let _not_there = Step::Remove { id: fresh }.carry_out(&mut self.state.trees.remote);
                self.state.reused.extend([fresh, known]);
            } else {
                made.insert(fresh, known);
            }
        }
        for (fresh, known) in &made {
            let _not_here = self.state.trees.renumber(*fresh, *known);
            let _not_there = self.state.trees.remote.renumber(*fresh, *known);
            self.state.call(*fresh, *known);
            self.store.call(*fresh, *known)?;
        }
        done.map(|()| made)
    }

    /// The first place aside whose name nothing has on the server, or here: somebody may have restored what was deleted by it.
    fn free_aside(&self, place: &Place) -> Result<Place> {
        let mut number = 1;
        loop {
            let aside = place.aside(Side::Remote, number);
            let named = named(&aside);
            if self.store.ids_at(&named)?.is_empty() && self.store.local_at(&named)?.is_none() {
                return Ok(aside);
            }
            number += 1;
        }
    }

    async fn commit_all(&mut self, steps: Vec<Step>, becoming: &mut Becoming) -> Result<()> {
        self.send_ahead(&steps).await?;
        let began_ns = self.means.disk.now_ns();
        let (mut batch, mut has_flushed) = (Batch::default(), false);
        // What large files hold that are still on their way: as long as that is so, the server keeps it where it was.
        let (mut coming, mut is_kept) = (BTreeSet::new(), false);
        let mut steps = steps.into_iter();
        while let Some(step) = steps.next() {
            let has_had_turn =
                || self.pass.is_probing || self.means.disk.now_ns().abs_diff(began_ns) > TURN_NS;
            if std::mem::take(&mut has_flushed) && has_had_turn() && self.is_late() {
                // Every step before this one is committed or on its way. The others stay open for the next pass.
                self.keep_cuts([step].iter().chain(steps.as_slice()));
                return Ok(());
            }
            if self.is_held_by_ignore_file(&step) {
                continue;
            }
            let place = match &step {
                Step::Create { node, .. } => Some(node.place.clone()),
                Step::Edit { id, .. } | Step::Remove { id } => {
                    becoming.tree.get(*id).map(|node| node.place.clone())
                }
                Step::Move { .. } | Step::Mark { .. } => None,
            };
            if let Some(place) = place
                && self.waits_for_database(Side::Local, id_of(&step), &place)?
            {
                continue;
            }
            if let Step::Remove { id } = &step
                && !self.guard.confirmed
                && !batch.aside.contains(id)
            {
                let content = becoming.tree.get(*id).and_then(|node| node.kind.content());
                is_kept |= content.is_some_and(|content| coming.contains(&content));
                if is_kept {
                    self.pass.late.insert(*id);
                    continue;
                }
            }
            let is_there = step.brings().map_or(Ok(true), |(id, _)| self.is_there_already(id))?;
            let large = self.large(&step, is_there).filter(|_| batch.aside.is_empty());
            if let Some((id, content)) = large {
                if self.is_on_its_way(id, content) {
                    coming.insert(content);
                    continue;
                }
                // It is sent by itself.
                if !self.flush(&mut batch, becoming).await? {
                    return Ok(());
                }
            }
            if matches!(&step, Step::Mark { id, .. } if becoming.marked.contains_key(id)) {
                continue;
            }
            // Where something is aside for it, all is refused together or nothing.
            if batch.aside.is_empty() && self.is_in_vain(Goes::There, &step) {
                continue;
            }
            match self.plan(becoming, &step) {
                Ok(Some((change, bytes))) => {
                    if step.carry_out(&mut becoming.tree).is_err() {
                        // What it leans on was left out.
                        continue;
                    }
                    batch.add(step, change);
                    batch.bytes += bytes;
                    batch.sent_bytes += if is_there { 0 } else { bytes };
                }
                Ok(None) => {}
                Err((names, error)) => self.note(id_of(&step), &names, &error),
            }
            if batch.changes.len() == self.pace.commit_max && batch.goes_on(&becoming.tree, steps.as_slice())
            {
                // Others see what it is called meanwhile.
                batch.aside.clear();
            }
            let full = batch.changes.len() >= self.pace.commit
                || batch.bytes >= BATCH_BYTES
                || batch.sent_bytes >= self.turn_bytes(Side::Remote)
                || large.is_some();
            has_flushed = full && batch.aside.is_empty();
            if has_flushed && !self.flush(&mut batch, becoming).await? {
                // The reason has been noted, and the remaining steps stay open.
                return Ok(());
            }
            coming.extend(large.filter(|(id, _)| self.pass.late.contains(id)).map(|(_, content)| content));
        }
        self.flush(&mut batch, becoming).await.map(drop)
    }

    /// The large file that a step brings, and what it holds. If the server has its content, the line's speed does not matter.
    fn large(&self, step: &Step, is_there: bool) -> Option<(Id, Content)> {
        let counted = |size: u64| if is_there && size < self.pace.large_bytes { 0 } else { size };
        let is_large = |id: Id| {
            self.state.infos.get(&id).is_some_and(|info| self.is_large(Side::Remote, id, counted(info.size)))
        };
        step.brings().filter(|(id, _)| is_large(*id))
    }

    /// Keeps the chunks of files whose turn has not come, so that the next pass need not read them again.
    fn keep_cuts<'a>(&self, steps: impl Iterator<Item = &'a Step>) {
        let mut ways = self.transfers.ways();
        let known = steps
            .filter_map(Step::brings)
            .filter_map(|(id, content)| Some((id, (content, self.state.cut.get(&id)?.clone()))));
        let room = CUTS_KEPT_MAX.saturating_sub(ways.cut.len());
        ways.cut.extend(known.take(room));
    }

    /// Whether a large file is being sent, or waits for its turn. Of one that was, the chunks are known.
    fn is_on_its_way(&mut self, id: Id, content: Content) -> bool {
        let mut ways = self.transfers.ways();
        ways.there.keep(id, |(known, _)| *known == content);
        if let Some((_, chunks)) = ways.there.get(id) {
            self.state.cut.entry(id).or_insert_with(|| chunks.clone());
        }
        let is_known = ways.there.get(id).is_some();
        let size = self.state.infos.get(&id).map_or(0, |info| info.size);
        let sizes = ways.there.sizes().chain([size]).map(|size| size.min(self.pace.staged.edited));
        let weight = if self.state.file(id).is_some() { size / EDIT_WEIGHT_ONE_IN } else { size };
        let is_full = !ways.there.has_room_for(weight) || sizes.sum::<u64>() > UNDER_WAY_MAX;
        let goes = ways.there.goes(id) || !is_known && is_full;
        self.pass.late.extend(goes.then_some(id));
        goes
    }

    /// A step as the server takes it, and the bytes that it may have to be sent; `None` where there is nothing to send.
    fn plan(&self, becoming: &Becoming, step: &Step) -> std::result::Result<Option<Planned>, Failed> {
        let tree = &becoming.tree;
        let place_key = |place: &Place, is_directory: bool| -> Vec<u8> {
            let mut names = server_names(tree, place.parent);
            names.push(server_name(place));
            crate::state::key_of(&names, is_directory)
        };
        let here = |id: Id| disk_names(&self.state.trees.local, id);
        // What is made in the same commit has no node yet.
        let within = |place: &Place| Some(Within { node: node_of(place.parent, &becoming.made) });
        let change = match step {
            Step::Create { node, .. } if node.kind.is_directory() => {
                Change::MakeDirectory(MakeDirectory { path: place_key(&node.place, true) })
            }
            Step::Create { id, node } => {
                let (put, bytes) = self
                    .put(*id, node, place_key(&node.place, false), None)
                    .map_err(|error| (here(*id), error))?;
                let within = within(&node.place);
                return Ok(Some((NameChange { change: Some(Change::Put(put)), within }, bytes)));
            }
            Step::Edit { id, kind } => {
                let Some(on) = self.on(*id, becoming) else { return Ok(None) };
                let Some(now) = tree.get(*id) else { return Ok(None) };
                let executable = becoming.marked.get(id).copied().unwrap_or(now.executable);
                let node = Node { place: now.place.clone(), kind: kind.clone(), executable };
                let put = self.put(*id, &node, key(tree, *id), Some(on));
                let (put, bytes) = put.map_err(|error| (here(*id), error))?;
                return Ok(Some((NameChange { change: Some(Change::Put(put)), within: None }, bytes)));
            }
            Step::Mark { id, executable } => {
                let Some(on) = self.on(*id, becoming) else { return Ok(None) };
                // Its time stays the server's: the file here may be an older version.
                let file = self.state.file(*id);
                let (mtime_ns, link) = (file.map(|file| file.mtime_ns), file.is_some_and(|file| file.link));
                let properties = Some(Properties { mtime_ns, executable: *executable, link });
                Change::Describe(Describe { path: key(tree, *id), on: Some(on), properties })
            }
            Step::Move { id, to } => {
                let Some(node) = node_of(*id, &becoming.made) else { return Ok(None) };
                let to = place_key(to, tree.is_directory(*id));
                let from = match tree.get(*id) {
                    Some(now) => place_key(&now.place, tree.is_directory(*id)),
                    None => return Ok(None),
                };
                Change::Move(Move { node, from, to })
            }
            Step::Remove { id } if tree.is_directory(*id) => {
                let Some(node) = node_of(*id, &becoming.made) else { return Ok(None) };
                Change::RemoveDirectory(RemoveDirectory { node, path: removed_key(tree, *id, &place_key) })
            }
            Step::Remove { id } => {
                let Some(on) = self.on(*id, becoming) else { return Ok(None) };
                Change::RemoveFile(RemoveFile { path: removed_key(tree, *id, &place_key), on: Some(on) })
            }
        };
        let within = match step {
            Step::Create { node, .. } => within(&node.place),
            Step::Move { to, .. } => within(to),
            Step::Edit { .. } | Step::Mark { .. } | Step::Remove { .. } => None,
        };
        Ok(Some((NameChange { change: Some(change), within }, 0)))
    }

    fn on(&self, id: Id, becoming: &Becoming) -> Option<VersionOf> {
        let node = node_of(id, &becoming.made)?;
        Some(VersionOf { node, version: self.state.names.get(&node)?.file?.version })
    }

    /// The commit of a local file, and its size.
    fn put(&self, id: Id, node: &Node, path: Vec<u8>, on: Option<VersionOf>) -> Result<(Put, u64)> {
        let cut = self.cut(id, &node.kind)?;
        let mtime_ns = self.state.infos.get(&id).map(|info| info.mtime_ns);
        let (executable, link) = (node.executable, matches!(node.kind, Kind::Link { .. }));
        let properties = Some(Properties { mtime_ns, executable, link });
        let mut put = Put { path, on, properties, ..Put::default() };
        let bytes = chunks::size(&cut);
        match self.pace.staged.has(bytes, on.is_none()) {
            true => put.segments = staging::segments(&cut),
            false => put.chunks = cut.iter().map(reference).collect(),
        }
        Ok((put, bytes))
    }

    /// The chunks of a local file, which are known from when it was looked at.
    pub(in crate::engine) fn cut(&self, id: Id, kind: &Kind) -> Result<Chunks> {
        let names = disk_names(&self.state.trees.local, id);
        let same = self.state.trees.local.get(id).is_some_and(|node| node.kind == *kind);
        let changed = || Error::Changed(shown(&names));
        if !same {
            return Err(changed());
        }
        let read = || {
            let ways = self.transfers.ways();
            let (of, chunks) = ways.cut.get(&id)?;
            (kind.content() == Some(*of)).then(|| chunks.clone())
        };
        let cut = match self.state.cut.get(&id).cloned().or_else(read) {
            Some(chunks) => chunks,
            // It was looked at by an earlier process.
            None => match kind {
                Kind::Link { .. } => {
                    let target = self.means.disk.read_link(&names).map_err(at(shown(&names)))?;
                    vec![(ChunkId::of(&target), target.len() as u32)].into()
                }
                Kind::File { .. } | Kind::Directory => {
                    let (file, stat) = self.means.disk.read(&names).map_err(at(shown(&names)))?;
                    // That takes long: it is read again beside all others.
                    if stat.size >= self.pace.slow_bytes {
                        return Err(changed());
                    }
                    let cut = chunks::cut(&*file, stat.size);
                    cut.map_err(at(shown(&names)))?.chunks.into()
                }
            },
        };
        let content = holdfast_core::manifest::content_of(cut.iter().copied());
        if kind.content() != Some(Content(content)) {
            return Err(changed());
        }
        Ok(cut)
    }

    /// Sends and commits a batch. Whether what comes after it can be committed, too.
    async fn flush(&mut self, batch: &mut Batch, becoming: &mut Becoming) -> Result<bool> {
        let Batch { steps, changes, aside, .. } = std::mem::take(batch);
        if changes.is_empty() {
            return Ok(true);
        }
        if !self.patterns_hold() {
            return Ok(false);
        }
        // What is aside and does not get to where it goes stays where it is: all of it is thought about again.
        if !aside.is_empty() {
            for id in steps.iter().map(id_of) {
                let names = disk_names(&self.state.trees.local, id);
                self.note(id, &names, &Error::Changed(String::new()));
            }
            return Ok(false);
        }
        let sent = async {
            let told = self.shorten(&steps, &changes).await?;
            let is_sent = self.send(&steps, &changes, &told).await?;
            Ok(is_sent.then(|| told.into_iter().map(|told| told.change).collect()))
        };
        let told = match sent.await {
            // That may have taken long.
            Ok(Some(_)) if !self.patterns_hold() => return Ok(false),
            Ok(Some(told)) => told,
            // It is committed when all of it is there.
            Ok(None) => return Ok(true),
            Err(error) => {
                return self.refused(Batch { steps, changes, ..Batch::default() }, becoming, error).await;
            }
        };
        // Whoever is stopped before the answer knows by this what to make of what it hears.
        for (id, asked) in asked_for(&steps, &becoming.marked) {
            self.store.send(id, &asked, self.on(id, becoming).map(|on| on.version))?;
        }
        let stirred = steps.iter().flat_map(|step| stirred_by(step, &self.state.trees.remote, Side::Remote));
        self.store.stir(Side::Remote, stirred.collect::<BTreeSet<Id>>())?;
        self.store.keep()?;
        let outcomes = match self.means.api.commit(&self.means.space, told).await {
            Ok(outcomes) => outcomes,
            Err(error) => {
                return self.refused(Batch { steps, changes, ..Batch::default() }, becoming, error).await;
            }
        };
        for ((step, change), outcome) in steps.iter().zip(&changes).zip(&outcomes) {
            tracing::debug!(?step, ?outcome, "applied a change on the server");
            self.report(Side::Remote, step);
            self.committed(step, change, outcome, becoming);
        }
        steps.iter().try_for_each(|step| self.agree_if_aside(id_of(step)))?;
        Ok(true)
    }

    /// Has the name of what a commit has left aside count as agreed: it is nobody's rename, and gives way to what was done here.
    fn agree_if_aside(&mut self, id: Id) -> Result<()> {
        let Trees { remote, synced, .. } = &mut self.state.trees;
        let Some(node) = remote.get(id).filter(|node| node.place.is_aside()) else { return Ok(()) };
        let base = synced.entry(id).or_default();
        base.place = Some(named(&node.place));
        self.store.set_base(id, Some(base))
    }

    /// Finds what of a batch it is that cannot be: it keeps nothing else from being. Whether to go on.
    async fn refused(&mut self, batch: Batch, becoming: &mut Becoming, error: Error) -> Result<bool> {
        tracing::debug!(%error, steps = ?batch.steps, "refused by the server");
        let Batch { steps, changes, .. } = batch;
        if error.code() == Some(Code::ChunksGone) {
            self.retries.whole = true;
            return Ok(false);
        }
        // A server that is full takes deletions, which make room.
        let of_some =
            [Code::Overtaken, Code::Invalid, Code::Malformed, Code::Denied, Code::Quota, Code::Full];
        // Or a file was changed while it was read.
        if !matches!(error, Error::Changed(_)) && !error.code().is_some_and(|code| of_some.contains(&code)) {
            return Err(error);
        }
        if self.is_read_only && error.code() == Some(Code::Denied) {
            self.store.set_viewer_refused()?;
        }
        let mut parts = apart(steps, changes);
        if let [alone] = parts.as_slice() {
            for step in &alone.steps {
                let (id, names) = (id_of(step), disk_names(&self.state.trees.local, id_of(step)));
                let becomes_again = match error.code() {
                    Some(Code::Denied) => self.gives_way(step, &names, &error),
                    // The merge has chosen that name, and would choose it again.
                    Some(Code::Invalid) if matches!(step, Step::Move { to, .. } if is_marked(&to.name)) => {
                        Ok(true)
                    }
                    Some(Code::Overtaken) => Ok(matches!(step, Step::Remove { .. }) && self.has_unkept(id)?),
                    _ => Ok(false),
                };
                match becomes_again {
                    Ok(true) => self.state.denied.entry(id).or_default().push(Agreed::by(step)),
                    Ok(false) => {
                        self.give_up(Goes::There, step, &error);
                        self.note(id, &names, &error);
                    }
                    Err(changed) => self.note(id, &names, &changed),
                }
            }
            return Ok(true);
        }
        let rest = parts.split_off(parts.len() / 2);
        for half in [parts, rest] {
            if !Box::pin(self.flush(&mut Batch::of(half), becoming)).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether the server has something in a directory that is not kept here, and with it the directory.
    fn has_unkept(&self, directory: Id) -> Result<bool> {
        for id in self.store.inside(Side::Remote, directory, b"")? {
            if self.store.is_hidden(id)? || self.store.seen(id)?.is_err() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether what the server does not let this device change can be again what it is there. What was written here stays, as a
    /// copy beside it.
    fn gives_way(&mut self, step: &Step, names: &[Vec<u8>], refusal: &Error) -> Result<bool> {
        match step {
            // The server has nothing that it could be.
            Step::Create { .. } => Ok(false),
            // Nobody would see a copy there: it is made when the file has its place again.
            Step::Edit { id, .. }
                if self.state.trees.local.get(*id).is_some_and(|node| node.place.is_aside()) =>
            {
                Err(Error::Changed(shown(names)))
            }
            Step::Edit { .. } if self.has_many_copies(step) => Ok(false),
            Step::Edit { id, .. } => self.copy_beside(*id, names, refusal),
            Step::Move { .. } | Step::Mark { .. } | Step::Remove { .. } => {
                let path = server_names(&self.state.trees.remote, id_of(step));
                self.report_lock(ActivityKind::Locked, &path, refusal);
                Ok(true)
            }
        }
    }

    /// Whether a conflicted copy could be made of a file. [`Error::Changed`] where another may have had its name meanwhile.
    fn copy_beside(&mut self, id: Id, names: &[Vec<u8>], refusal: &Error) -> Result<bool> {
        let (disk, inode) = (self.means.disk.clone(), self.state.infos.get(&id).map(|info| info.inode));
        let look = || disk.stat(names).ok().flatten().filter(|stat| Some(stat.inode) == inode);
        let changed = || Error::Changed(shown(names));
        let before = look().ok_or_else(changed)?;
        match self.make_copy(names) {
            Ok(copy) => self.report_lock(ActivityKind::Conflict, &copy, refusal),
            Err(error) => {
                tracing::warn!(%error, "cannot save a refused edit as a conflicted copy; leaving the file unchanged");
                return Ok(false);
            }
        }
        if look() == Some(before) { Ok(true) } else { Err(changed()) }
    }

    /// Whether there are copies enough of a file: a program may write to it again and again.
    fn has_many_copies(&self, step: &Step) -> bool {
        let Some(place) = self.state.trees.local.get(id_of(step)).map(|node| node.place.clone()) else {
            return false;
        };
        let beside = self.store.inside(Side::Local, place.parent, &start_of_copies(&place.name, false));
        let is_copy = |id: &Id| {
            let local = self.store.local(*id).ok().flatten();
            local.is_some_and(|local| is_copy_of(&local.place.name, &place.name, false))
        };
        beside.is_ok_and(|beside| beside.iter().filter(|id| is_copy(id)).count() >= COPIES_MAX)
    }

    /// Takes note of a change that the server has made.
    fn committed(&mut self, step: &Step, change: &NameChange, outcome: &Outcome, becoming: &mut Becoming) {
        let id = id_of(step);
        if matches!(id, Id::Fresh(_)) {
            becoming.made.insert(id, outcome.node);
        }
        if step.carry_out(&mut self.state.trees.remote).is_err() {
            return;
        }
        if let Some(executable) = becoming.marked.get(&id).filter(|_| matches!(step, Step::Edit { .. })) {
            let mark = Step::Mark { id, executable: *executable };
            let _only_of_what_is_there = mark.carry_out(&mut self.state.trees.remote);
        }
        let Some(node) = self.state.trees.remote.get(id) else {
            self.state.names.remove(&outcome.node);
            return;
        };
        let parent = node_of(node.place.parent, &becoming.made).unwrap_or_default();
        let file = match (&change.change, outcome.version) {
            (Some(Change::Put(put)), Some(version)) => {
                let content = node.kind.content().map(|content| content.0);
                let properties = put.properties.unwrap_or_default();
                Some(RemoteFile {
                    version,
                    bytes: put.bytes(),
                    mtime_ns: properties.mtime_ns.unwrap_or_default(),
                    content,
                    executable: node.executable,
                    link: properties.link,
                })
            }
            (Some(_), _) => {
                let file = self.state.names.get(&outcome.node).and_then(|name| name.file);
                file.map(|file| RemoteFile { executable: node.executable, ..file })
            }
            (None, _) => None,
        };
        let name = server_name(&node.place);
        self.state.names.insert(outcome.node, Remote { parent, name, file });
        if matches!(change.change, Some(Change::Put(_))) {
            self.state.cut.remove(&id);
            self.transfers.ways().cut.remove(&id);
        }
    }
}

/// A place as the server calls it.
fn named(place: &Place) -> Place {
    Place { parent: place.parent, name: server_name(place) }
}

/// What of each node steps have the server take over from the disk. What else it has of them may be nowhere here yet.
fn asked_for(steps: &[Step], marked: &BTreeMap<Id, bool>) -> BTreeMap<Id, Base> {
    let mut asked: BTreeMap<Id, Base> = BTreeMap::new();
    for step in steps {
        let of = asked.entry(id_of(step)).or_default();
        match step {
            Step::Create { node, .. } => *of = Base::from(node.clone()),
            Step::Move { to, .. } => of.place = Some(named(to)),
            Step::Edit { id, kind } => {
                of.kind = Some(kind.clone());
                of.executable = marked.get(id).copied();
            }
            Step::Mark { executable, .. } => of.executable = Some(*executable),
            Step::Remove { .. } => *of = Base::default(),
        }
    }
    asked
}

/// The node that a step is about.
pub(in crate::engine) fn id_of(step: &Step) -> Id {
    match step {
        Step::Create { id, .. }
        | Step::Move { id, .. }
        | Step::Edit { id, .. }
        | Step::Mark { id, .. }
        | Step::Remove { id } => *id,
    }
}

/// The key of a node that may be aside.
fn removed_key(tree: &Tree, id: Id, place_key: &dyn Fn(&Place, bool) -> Vec<u8>) -> Vec<u8> {
    tree.get(id).map(|node| place_key(&node.place, tree.is_directory(id))).unwrap_or_default()
}

/// A step that was planned before nodes got the server's names.
pub(in crate::engine) fn renamed(step: Step, made: &BTreeMap<Id, Id>) -> Step {
    let now = |id: Id| made.get(&id).copied().unwrap_or(id);
    let at = |place: Place| Place { parent: now(place.parent), ..place };
    match step {
        Step::Create { id, node } => {
            Step::Create { id: now(id), node: Node { place: at(node.place), ..node } }
        }
        Step::Move { id, to } => Step::Move { id: now(id), to: at(to) },
        Step::Edit { id, kind } => Step::Edit { id: now(id), kind },
        Step::Mark { id, executable } => Step::Mark { id: now(id), executable },
        Step::Remove { id } => Step::Remove { id: now(id) },
    }
}
