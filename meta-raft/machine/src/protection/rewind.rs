//! Plans a rewind, one page of the undo log at a time. Nothing but a [`Cursor`] is kept between pages.
//!
//! A gateway authorizes each page's steps and submits them. It need not track those that fail, because the last pass
//! compares every node with its goal. A preview is that pass alone.

mod readers;

use super::{Log, goal::Goal, path_of};
pub use crate::records::Authors;
use crate::{
    cluster_version::PRIVATE_HISTORY,
    command::{RewindAction, RewindStep},
    nodes, query,
    records::{DirEntry, ENCRYPTION, Extra, FILE, Location, NodeImage, UndoRecord},
    restrictions::{Mask, RESTRICTED},
};
use holdfast_core::{
    ids::{BucketId, NodeId},
    kv::{KvError, View},
};
use readers::{Readers, differences};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Records that one page reads.
const RECORDS: usize = 1000;

/// A page ends once it has so many steps, because other writes wait while they are applied.
const STEPS: usize = 250;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    pub at_ms: u64,
    /// The file or folder, without a slash at its end. Empty for the whole bucket.
    pub path: Vec<u8>,
    /// Only their changes are undone.
    pub authors: Option<Authors>,
    pub is_preview: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Pass {
    RemoveFiles,
    RestoreFolders,
    RestoreFiles,
    RemoveFolders,
    Compare,
    /// Comes before `RemoveFolders`.
    BringBack,
    /// Comes before `RestoreFolders`.
    TakeOutFolders,
}

/// The file or folder that a rewind is limited to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Root {
    /// The file or folder that is at the path now. It is renamed only if an older one must get its name back.
    pub node: Option<NodeId>,
    /// The paths that the name and the node had at the chosen time.
    pub paths: Vec<Vec<u8>>,
    /// The folders above it that are newer than the chosen time, by the paths that their names had then.
    pub new_folders: BTreeMap<Vec<u8>, NodeId>,
}

/// The progress of a rewind.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor {
    /// The records `from..end` are undone.
    pub(super) from: u64,
    pub(super) end: u64,
    /// The time of the last of them, to which a rewind undoes this one. A gateway's clock can differ from the log's.
    pub undo_ms: u64,
    pub(super) root: Option<Root>,
    pub(super) authors: Option<Authors>,
    pass: Pass,
    position: u64,
    /// A rejected step can succeed once the others are done, so the passes are repeated once.
    pub has_rejections: bool,
    /// The audit log already says that a file was not restored.
    pub has_failures: bool,
    is_repeat: bool,
    /// The path exists or the log knows it, and the authors have changed something there.
    pub has_match: bool,
}

/// Why a file or folder is not as it was.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Problem {
    Erased,
    Thinned,
    ChangedMeanwhile,
    EditedByOthers,
    NameTaken,
    Refused,
    /// Somebody would read what was written outside a share, or in a restricted folder.
    WouldReveal,
    /// It is or was in a folder that is closed to the caller.
    Restricted,
}

/// A file or folder that differs from what was asked for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference {
    /// Its key now, and the one that it should have. At least one is set.
    pub key: Option<Vec<u8>>,
    pub wanted_key: Option<Vec<u8>>,
    pub needs_move: bool,
    /// It has other content, or is missing.
    pub needs_restore: bool,
    pub problem: Option<Problem>,
    pub access: Access,
}

/// What a change reads besides its own key. The rewind and its preview authorize it alike.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    /// The attributes of the version that the file has afterwards.
    pub version: Option<Extra>,
    /// For a restore of a file, the key that it had with that version.
    pub former_key: Option<Vec<u8>>,
    /// Where the history of a deleted file is, which returns with it.
    pub trash_key: Option<Vec<u8>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Planned {
    pub step: RewindStep,
    pub access: Access,
    /// The step only frees a name, or takes something away that a later step puts in its place.
    pub is_aside: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    pub steps: Vec<Planned>,
    pub differences: Vec<Difference>,
    /// Restored files whose content is older than the bucket's encryption.
    pub unencrypted: Vec<Vec<u8>>,
    pub has_match: bool,
    pub next: Option<Cursor>,
}

/// `None` if the undo log does not reach back to the time.
///
/// # Errors
/// If the state cannot be read.
pub fn start(
    view: &dyn View,
    bucket: BucketId,
    request: &Request,
    now_ms: u64,
) -> Result<Option<Cursor>, KvError> {
    let log = Log { view, bucket };
    let (Some(state), now) = (log.active()?, log.now(now_ms)?) else { return Ok(None) };
    if request.at_ms < state.time_of(state.since, now) || !nodes::is_complete(view)? {
        return Ok(None);
    }
    let from = log.position_after(&state, request.at_ms, now)?;
    let root = if request.path.is_empty() { None } else { Some(root_at(log, &request.path, from)?) };
    Ok(Some(Cursor {
        from,
        end: state.next,
        undo_ms: state.time_of(
            if state.floor < state.next { log.record(state.next - 1)?.stamp } else { state.since },
            now,
        ),
        has_match: request.authors.is_none() && root.as_ref().is_none_or(|root| root.node.is_some()),
        root,
        authors: request.authors.clone(),
        pass: if request.is_preview { Pass::Compare } else { Pass::RemoveFiles },
        position: from,
        has_rejections: false,
        has_failures: false,
        is_repeat: false,
    }))
}

fn root_at(log: Log<'_>, path: &[u8], from: u64) -> Result<Root, KvError> {
    let (mut node, mut by_name, mut by_node) = (Some(NodeId::ROOT), Vec::new(), Vec::new());
    let (mut new_folders, mut is_new_folder) = (BTreeMap::new(), false);
    for name in path.split(|byte| *byte == b'/') {
        new_folders.extend(node.filter(|_| is_new_folder).map(|node| (by_node.clone(), node)));
        let folder = [name, b"/"].concat();
        let find = |name: &[u8]| {
            node.map_or(Ok(None), |parent| log.entry(&Location { parent, name: name.to_vec() }))
        };
        let entry = find(&folder)?.or(find(name)?);
        node = entry.as_ref().map(DirEntry::node);
        let former = node.map_or(Ok(None), |node| log.path_at(node, from))?;
        is_new_folder = former.is_none() && entry.is_some_and(|entry| entry.is_directory());
        by_name = [by_node, folder].concat();
        by_node = former.unwrap_or_else(|| by_name.clone());
    }
    let paths = [by_name, by_node].map(|path| path.strip_suffix(b"/").unwrap_or(&path).to_vec());
    Ok(Root { node, paths: paths.into(), new_folders })
}

/// `None` if the undo log no longer reaches back to the cursor's time.
///
/// # Errors
/// If the state cannot be read.
pub fn page(view: &dyn View, bucket: BucketId, cursor: &Cursor) -> Result<Option<Page>, KvError> {
    page_for(view, bucket, cursor, None)
}

/// [`page`] for a caller who must leave alone what is or was in the folders that `mask` closes.
pub(crate) fn page_for(
    view: &dyn View,
    bucket: BucketId,
    cursor: &Cursor,
    mask: Option<&Mask<'_>>,
) -> Result<Option<Page>, KvError> {
    let log = Log { view, bucket };
    let is_ordered = |floor, next| [floor, cursor.from, cursor.position, cursor.end, next].is_sorted();
    let Some(state) = log.active()?.filter(|state| is_ordered(state.floor, state.next)) else {
        return Ok(None);
    };
    let documents = query::bucket_config(view, bucket)?.documents;
    let is_private = query::header(view)?.unwrap_or_default().cluster_version >= PRIVATE_HISTORY;
    let mut planner = Planner {
        log,
        cursor,
        mask,
        planned_at: state.next,
        encrypts: documents.contains_key(ENCRYPTION),
        images: BTreeMap::new(),
        occupants: BTreeMap::new(),
        former: BTreeMap::new(),
        settled: BTreeSet::new(),
        readers: Readers::new(is_private, documents.contains_key(RESTRICTED)),
        page: Page { has_match: cursor.has_match, ..Page::default() },
    };
    let mut next = cursor.clone();
    for (position, record) in log.records(cursor.position..cursor.end, RECORDS)? {
        if planner.page.steps.len() >= STEPS {
            break;
        }
        planner.visit(position, &record)?;
        next.position = position + 1;
    }
    next.has_match = planner.page.has_match;
    if next.position == cursor.end {
        next.position = cursor.from;
        next.pass = match cursor.pass {
            Pass::RemoveFiles if planner.readers.apply => Pass::TakeOutFolders,
            Pass::RemoveFiles | Pass::TakeOutFolders => Pass::RestoreFolders,
            Pass::RestoreFolders => Pass::RestoreFiles,
            Pass::RestoreFiles if planner.readers.apply => Pass::BringBack,
            Pass::RestoreFiles | Pass::BringBack => Pass::RemoveFolders,
            Pass::RemoveFolders if cursor.has_rejections && !cursor.is_repeat => Pass::RemoveFiles,
            Pass::RemoveFolders => Pass::Compare,
            Pass::Compare => return Ok(Some(planner.page)),
        };
        next.is_repeat |= next.pass == Pass::RemoveFiles;
    }
    Ok(Some(Page { next: Some(next), ..planner.page }))
}

/// Plans one page, on the tree as it will be after the steps so far.
struct Planner<'a> {
    log: Log<'a>,
    cursor: &'a Cursor,
    mask: Option<&'a Mask<'a>>,
    planned_at: u64,
    encrypts: bool,
    images: BTreeMap<NodeId, Option<NodeImage>>,
    /// The names that steps have taken or freed.
    occupants: BTreeMap<Location, Option<NodeId>>,
    /// Locations at the chosen time.
    former: BTreeMap<NodeId, Option<Location>>,
    settled: BTreeSet<NodeId>,
    readers: Readers,
    page: Page,
}

impl Planner<'_> {
    fn visit(&mut self, position: u64, record: &UndoRecord) -> Result<(), KvError> {
        let (node, pass) = (record.node, self.cursor.pass);
        if pass != Pass::Compare
            && record.is_file() != matches!(pass, Pass::RemoveFiles | Pass::RestoreFiles | Pass::BringBack)
        {
            return Ok(());
        }
        if self.is_closed(node)? {
            return if pass == Pass::Compare { self.compare_closed(position, record) } else { Ok(()) };
        }
        if matches!(pass, Pass::RemoveFiles | Pass::RemoveFolders) && record.before.is_none() {
            self.remove(node)?;
        }
        if pass == Pass::RemoveFolders || self.log.positions_of(node, self.cursor.from, 1)? != [position] {
            return Ok(());
        }
        // Nearly all files are there, and their goals are not worth computing.
        if pass == Pass::BringBack && self.image(node)?.is_some() {
            return Ok(());
        }
        self.former.insert(node, record.before.as_ref().map(|image| image.location.clone()));
        let Some(goal) = self.log.goal_from(self.cursor, record)? else {
            return if pass == Pass::Compare { self.compare_ancestor(node) } else { Ok(()) };
        };
        self.page.has_match = true;
        let goal = self.guarded(node, goal)?;
        match goal.image {
            _ if pass == Pass::Compare => self.compare(node, goal),
            wanted if pass == Pass::TakeOutFolders => self.take_out(node, wanted),
            Some(image) if pass == Pass::RemoveFiles => self.take_away(node, &image),
            Some(_) if pass == Pass::BringBack => self.bring_back(node),
            Some(image) => self.settle(node, image),
            None => Ok(()),
        }
    }

    fn image(&mut self, node: NodeId) -> Result<Option<NodeImage>, KvError> {
        if let Some(known) = self.images.get(&node) {
            return Ok(known.clone());
        }
        Ok(self.images.entry(node).or_insert(self.log.image(node)?).clone())
    }

    fn former_location(&mut self, node: NodeId) -> Result<Option<Location>, KvError> {
        if let Some(known) = self.former.get(&node) {
            return Ok(known.clone());
        }
        let location = self.log.image_at(node, self.cursor.from)?.map(|image| image.location);
        Ok(self.former.entry(node).or_insert(location).clone())
    }

    fn key(&mut self, node: NodeId) -> Result<Option<Vec<u8>>, KvError> {
        path_of(node, |node| Ok(self.image(node)?.map(|image| image.location)))
    }

    fn occupant(&self, location: &Location) -> Result<Option<NodeId>, KvError> {
        match self.occupants.get(location) {
            Some(planned) => Ok(*planned),
            None => Ok(self.log.entry(location)?.map(|entry| entry.node())),
        }
    }

    /// Adds a step that leaves the node as `after`. Returns it, unless its folder is missing.
    fn push(
        &mut self,
        node: NodeId,
        action: RewindAction,
        after: Option<NodeImage>,
    ) -> Result<Option<&mut Planned>, KvError> {
        let expected = self.image(node)?;
        let Some(NodeImage { location, .. }) = after.as_ref().or(expected.as_ref()) else { return Ok(None) };
        let Some(folder) = self.key(location.parent)? else { return Ok(None) };
        let (key, parent) = ([&folder[..], &location.name].concat(), location.parent);
        if matches!(&action, RewindAction::Move { from } if from.ends_with(b"/") && key.starts_with(from)) {
            return Ok(None);
        }
        self.occupants.extend(expected.iter().map(|image| (image.location.clone(), None)));
        self.occupants.extend(after.iter().map(|image| (image.location.clone(), Some(node))));
        self.images.insert(node, after);
        let step = RewindStep { node, expected, planned_at: self.planned_at, key, parent, action };
        self.page.steps.push(Planned { step, access: Access::default(), is_aside: false });
        Ok(self.page.steps.last_mut())
    }

    /// Whether a folder holds nothing but an S3 marker, once this page's removals are done.
    fn is_empty(&self, node: NodeId, location: &Location) -> Result<bool, KvError> {
        let children = match self.log.entry(location)? {
            Some(
                DirEntry::Directory { children, .. }
                | DirEntry::Kept { children, .. }
                | DirEntry::Touched { children, .. },
            ) => children,
            Some(DirEntry::File { .. }) | None => return Ok(true),
        };
        let marker = Location { parent: node, name: Vec::new() };
        let mut changed = self.occupants.range(&marker..).take_while(|(location, _)| location.parent == node);
        let removed = changed.try_fold(0, |count, (_, occupant)| occupant.is_none().then_some(count + 1));
        let marker = u64::from(self.log.entry(&marker)?.is_some());
        Ok(removed.is_some_and(|removed| children == removed + marker))
    }

    /// Removes a node that should not exist. Removing a folder can empty the ones above it.
    fn remove(&mut self, mut node: NodeId) -> Result<(), KvError> {
        while let Some(image) = self.image(node)?
            && self.settled.insert(node)
            && matches!(self.log.goal(self.cursor, node)?, Some(Goal { image: None, .. }))
            && self.is_empty(node, &image.location)?
        {
            self.push(node, RewindAction::Remove, None)?;
            if image.file.is_some() {
                break;
            }
            node = image.location.parent;
            self.settled.remove(&node);
        }
        Ok(())
    }

    /// What a folder should be, given that something must be restored in it.
    fn needed_folder(&mut self, node: NodeId) -> Result<Option<NodeImage>, KvError> {
        let wanted = self.goal(node)?.and_then(|goal| goal.image).or(self.image(node)?);
        match self.log.positions_of(node, self.cursor.from, 1)?.pop() {
            Some(first) if wanted.is_none() => {
                let record = self.log.record(first)?;
                let mut image = record.before.or(record.after);
                self.log.use_new_folder(self.cursor, &mut image)?;
                Ok(image)
            }
            Some(_) | None => Ok(wanted),
        }
    }

    /// Gives a node its goal. The folders above it come first, so that no folder moves into itself.
    fn settle(&mut self, node: NodeId, image: NodeImage) -> Result<(), KvError> {
        let (mut chain, mut next) = (Vec::new(), Some((node, image)));
        while let Some((node, image)) = next.take().filter(|(node, _)| self.settled.insert(*node)) {
            let parent = image.location.parent;
            if parent != NodeId::ROOT && !self.settled.contains(&parent) {
                next = self.needed_folder(parent)?.map(|image| (parent, image));
            }
            chain.push((node, image));
        }
        chain.into_iter().rev().try_for_each(|(node, image)| self.settle_one(node, image))
    }

    fn settle_one(&mut self, node: NodeId, mut wanted: NodeImage) -> Result<(), KvError> {
        let current = self.image(node)?;
        // It could not be taken away, and either step alone would show a content in the wrong folder.
        if self.readers.apply
            && current.as_ref().is_some_and(|current| differences(current, &wanted) == (true, true))
        {
            return Ok(());
        }
        // The content comes first, so that it returns even if the rename is refused.
        if let Some(current) = current.as_ref().filter(|current| current.file != wanted.file) {
            self.restore(node, NodeImage { location: current.location.clone(), file: wanted.file.clone() })?;
        }
        if current.as_ref().is_some_and(|current| current.location == wanted.location) {
            return Ok(());
        }
        match self.obstacles(node, &wanted.location)? {
            Some(obstacles) => {
                for (other, location) in obstacles {
                    self.relocate(other, location.aside(other), true)?;
                }
            }
            None if self.is_root(node) && current.is_some() => return Ok(()),
            None => wanted.location = wanted.location.labelled("restored", node),
        }
        if current.is_some() {
            self.relocate(node, wanted.location, false)
        } else {
            self.restore(node, wanted)
        }
    }

    fn is_root(&self, node: NodeId) -> bool {
        self.cursor.root.as_ref().is_some_and(|root| root.node == Some(node))
    }

    /// The file and the folder that must give way before `node` gets a name. `None` if one of them stays.
    fn obstacles(
        &mut self,
        node: NodeId,
        wanted: &Location,
    ) -> Result<Option<Vec<(NodeId, Location)>>, KvError> {
        let (bare, mut found) = (wanted.name.strip_suffix(b"/").unwrap_or(&wanted.name), Vec::new());
        for name in [bare.to_vec(), [bare, b"/"].concat()].into_iter().filter(|name| !name.is_empty()) {
            let location = Location { parent: wanted.parent, name };
            let Some(other) = self.occupant(&location)?.filter(|other| *other != node) else { continue };
            let was_there = self.former_location(other)?.as_ref() == Some(&location);
            let leaves = |goal: Goal| goal.image.is_none_or(|image| image.location != location);
            if self.goal(other)?.is_some_and(leaves)
                || (self.is_root(other) && !was_there && self.cursor.authors.is_none())
            {
                found.push((other, location));
            } else if location == *wanted || !was_there {
                // Otherwise S3 had given one name to a file and a folder.
                return Ok(None);
            }
        }
        Ok(Some(found))
    }

    fn access(&mut self, node: NodeId, wanted: Option<&NodeImage>) -> Result<Access, KvError> {
        let Some(file) = wanted.and_then(|image| image.file.as_ref()) else { return Ok(Access::default()) };
        // When one author's changes are undone, the version can be another's, who saved it later and elsewhere.
        let is_later = self.cursor.authors.is_some()
            && self.log.image_at(node, self.cursor.from)?.and_then(|image| image.file).as_ref() != Some(file);
        let ended_at = if is_later { self.log.key_at_end(node, file.version)? } else { None };
        Ok(Access {
            version: self.log.content(node, file.version)?.map(|content| content.extra),
            former_key: ended_at.or(path_of(node, |node| self.former_location(node))?),
            trash_key: if self.image(node)?.is_none() { self.log.trash_key(node)? } else { None },
        })
    }

    fn relocate(&mut self, node: NodeId, location: Location, is_aside: bool) -> Result<(), KvError> {
        let (Some(current), Some(from)) = (self.image(node)?, self.key(node)?) else { return Ok(()) };
        if current.location == location {
            return Ok(());
        }
        let access = self.access(node, Some(&current))?;
        if let Some(planned) =
            self.push(node, RewindAction::Move { from }, Some(NodeImage { location, ..current }))?
        {
            (planned.access, planned.is_aside) = (access, is_aside);
        }
        Ok(())
    }

    fn restore(&mut self, node: NodeId, wanted: NodeImage) -> Result<(), KvError> {
        let Some(file) = &wanted.file else {
            return self.push(node, RewindAction::RestoreFolder, Some(wanted)).map(drop);
        };
        let access = self.access(node, Some(&wanted))?;
        let Some(mut extra) = access.version.clone() else { return Ok(()) };
        extra.documents.remove(FILE);
        extra.documents.extend(file.properties.clone().map(|text| (FILE.to_owned(), text)));
        let action = RewindAction::RestoreFile { version: file.version, extra, may_replace_original: false };
        if let Some(planned) = self.push(node, action, Some(wanted))? {
            planned.access = access;
        }
        Ok(())
    }

    fn compare(
        &mut self,
        node: NodeId,
        Goal { image: mut wanted, mut problem }: Goal,
    ) -> Result<(), KvError> {
        let current = self.image(node)?;
        let location = current.as_ref().map(|image| &image.location);
        if let Some(wanted) = wanted.as_mut().filter(|wanted| Some(&wanted.location) != location)
            && self.obstacles(node, &wanted.location)?.is_none()
        {
            match location.filter(|_| self.is_root(node)) {
                Some(aside) => wanted.location = aside.clone(),
                None => {
                    wanted.location = wanted.location.labelled("restored", node);
                    problem = problem.or(Some(Problem::NameTaken));
                }
            }
        }
        if current == wanted && problem.is_none() {
            return self.note_unencrypted(node, current);
        }
        // A newer folder stays for as long as anything in it does.
        if let (Some(location), None) = (location, &wanted)
            && !self.is_empty(node, location)?
        {
            return Ok(());
        }
        let key = self.key(node)?;
        let mut wanted_key = path_of(node, |at| {
            Ok(if at == node { wanted.clone() } else { self.needed_folder(at)? }.map(|image| image.location))
        })?;
        if wanted_key.is_none() && (wanted.is_some() || key.is_none()) {
            wanted_key =
                Some(path_of(node, |node| self.former_location(node))?.or(key.clone()).unwrap_or_default());
        }
        let access = self.access(node, wanted.as_ref())?;
        self.page.differences.push(Difference {
            access,
            key,
            wanted_key,
            needs_move: location.zip(wanted.as_ref()).is_some_and(|(now, wanted)| *now != wanted.location),
            needs_restore: wanted
                .is_some_and(|wanted| current.is_none_or(|current| current.file != wanted.file)),
            problem,
        });
        Ok(())
    }

    /// Names a folder that was above the chosen path, if it exists and something newer has its name. The files of the
    /// chosen time are then in it, and not at the chosen path.
    fn compare_ancestor(&mut self, node: NodeId) -> Result<(), KvError> {
        let (Some(root), Some(former)) = (&self.cursor.root, self.former_location(node)?) else {
            return Ok(());
        };
        if !former.name.ends_with(b"/") {
            return Ok(());
        }
        let (Some(path), Some(current)) =
            (path_of(node, |node| self.former_location(node))?, self.image(node)?)
        else {
            return Ok(());
        };
        let is_labelled = current.location.name == former.labelled("restored", node).name
            && self.log.image_at(node, self.cursor.end)?.is_none();
        if is_labelled || root.new_folders.contains_key(&path) {
            let (key, problem) = (self.key(node)?, Some(Problem::NameTaken));
            let wanted_key = key.clone();
            self.page.differences.push(Difference {
                key,
                wanted_key,
                needs_move: false,
                needs_restore: false,
                access: Access::default(),
                problem,
            });
        }
        Ok(())
    }

    fn note_unencrypted(&mut self, node: NodeId, current: Option<NodeImage>) -> Result<(), KvError> {
        if let Some(file) = current.and_then(|image| image.file).filter(|_| self.encrypts)
            && !query::extra(self.log.view, self.log.bucket, node, file.version)?
                .documents
                .contains_key(ENCRYPTION)
            && self.log.image_at(node, self.cursor.end)?.and_then(|image| image.file) != Some(file)
        {
            let key = self.key(node)?;
            self.page.unencrypted.extend(key);
        }
        Ok(())
    }
}
