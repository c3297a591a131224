//! Keeps a rewind from showing a content to the readers of a folder that never had it: in the end, or between two steps.

use super::{Access, Difference, Planner, Problem};
use crate::{
    command::RewindAction,
    nodes::DEPTH_MAX,
    people,
    protection::{Log, goal::Goal},
    records::{FileImage, Location, NodeImage, UndoRecord},
    restrictions, trash,
};
use holdfast_core::{ids::NodeId, kv::KvError};
use std::collections::{BTreeMap, BTreeSet};

/// Records that are searched for the places of one content.
const CHANGES_MAX: usize = 1000;

/// Records that are searched for what happened in a folder while it was away. Beyond them, it does not return to a share.
const AWAY_MAX: usize = 10_000;

/// What one page has found out.
#[derive(Default)]
pub(super) struct Readers {
    /// False until every host knows these rules.
    pub apply: bool,
    has_restrictions: bool,
    /// Whether each node is or was in a folder that is closed to the caller.
    closed: BTreeMap<NodeId, bool>,
    /// Whether each folder, or one above it, has yet to move to another.
    moving: BTreeMap<NodeId, bool>,
    reveals: BTreeMap<NodeId, bool>,
    /// The keys of the folders with a share or a link. A deleted one has the key that it had.
    shared: Option<BTreeSet<Vec<u8>>>,
}

impl Readers {
    pub fn new(apply: bool, has_restrictions: bool) -> Self {
        Self { apply, has_restrictions, ..Self::default() }
    }
}

/// Whether a file needs other content, and whether it needs another folder.
pub(super) fn differences(current: &NodeImage, wanted: &NodeImage) -> (bool, bool) {
    (digest_of(Some(current)) != digest_of(Some(wanted)), current.location.parent != wanted.location.parent)
}

fn digest_of(image: Option<&NodeImage>) -> Option<[u8; 16]> {
    image?.file.as_ref().map(|file| file.digest)
}

impl Log<'_> {
    /// The folders around a node before the record at `position`.
    pub(in crate::protection) fn folders_at(
        self,
        node: NodeId,
        position: u64,
    ) -> Result<Vec<NodeId>, KvError> {
        let (mut folders, mut next) = (Vec::new(), self.image_at(node, position)?);
        while let Some(NodeImage { location: Location { parent, .. }, .. }) = next
            && parent != NodeId::ROOT
            && folders.len() < DEPTH_MAX
        {
            folders.push(parent);
            next = self.image_at(parent, position)?;
            // A folder that is made for a new file has its record after the file's.
            if next.is_none()
                && let Some(made) = self.positions_of(parent, position, 1)?.pop()
            {
                next = self.record(made)?.after;
            }
        }
        Ok(folders)
    }

    fn shared_folders(self) -> Result<BTreeSet<Vec<u8>>, KvError> {
        let shares = people::shares(self.view, Some(self.bucket), None)?;
        let shares = shares.into_iter().flat_map(|(_, _, shares)| shares.0).map(|share| share.path);
        let links = people::links(self.view, self.bucket)?.into_iter().map(|(_, link)| link.path);
        let former = |path: Vec<u8>| trash::former_path(&path).map(<[u8]>::to_vec).unwrap_or(path);
        Ok(shares.chain(links).map(former).filter(|path| path.ends_with(b"/")).collect())
    }
}

impl Planner<'_> {
    pub(super) fn goal(&mut self, node: NodeId) -> Result<Option<Goal>, KvError> {
        if self.is_closed(node)? {
            return Ok(None);
        }
        self.log.goal(self.cursor, node)?.map(|goal| self.guarded(node, goal)).transpose()
    }

    /// Whether a node is a closed folder, or has been in one since the chosen time.
    pub(super) fn is_closed(&mut self, node: NodeId) -> Result<bool, KvError> {
        let Some(mask) = self.mask else { return Ok(false) };
        if let Some(known) = self.readers.closed.get(&node) {
            return Ok(*known);
        }
        let (log, from) = (self.log, self.cursor.from);
        let mut is_closed = mask.closes_any([node])?;
        for position in
            [from, self.planned_at].into_iter().chain(log.positions_of(node, from, CHANGES_MAX)?)
        {
            is_closed = is_closed || mask.closes_any(log.folders_at(node, position)?)?;
        }
        self.readers.closed.insert(node, is_closed);
        Ok(is_closed)
    }

    /// Reports a closed node under a key that the caller may see. Without one, it is reported only to a caller who undoes
    /// changes of the caller's own, because that tells nothing new.
    pub(super) fn compare_closed(&mut self, position: u64, record: &UndoRecord) -> Result<(), KvError> {
        let (log, cursor, node) = (self.log, self.cursor, record.node);
        let Some(mask) = self.mask else { return Ok(()) };
        if log.positions_of(node, cursor.from, 1)? != [position] {
            return Ok(());
        }
        let image = self.image(node)?;
        if log.goal_from(cursor, record)?.is_none_or(|goal| goal.image == image) {
            return Ok(());
        }
        let mut key = None;
        for position in [self.planned_at, cursor.from] {
            if key.is_none() && !mask.closes_any(log.folders_at(node, position)?)? {
                key = log.path_at(node, position)?;
            }
        }
        let Some(key) = key.or(cursor.authors.as_ref().map(|_| Vec::new())) else { return Ok(()) };
        self.page.has_match = true;
        self.page.differences.push(Difference {
            key: Some(key.clone()),
            wanted_key: Some(key),
            needs_move: false,
            needs_restore: false,
            problem: Some(Problem::Restricted),
            access: Access::default(),
        });
        Ok(())
    }

    /// Leaves a node alone if its goal would reveal something. A rewind of everything cannot, because it only repeats a state.
    pub(super) fn guarded(&mut self, node: NodeId, goal: Goal) -> Result<Goal, KvError> {
        let is_partial = self.readers.apply && (self.cursor.root.is_some() || self.cursor.authors.is_some());
        let Some(wanted) = goal.image.as_ref().filter(|_| is_partial) else { return Ok(goal) };
        if let std::collections::btree_map::Entry::Vacant(unknown) = self.readers.reveals.entry(node) {
            // The goals of two folders can lie in each other.
            unknown.insert(false);
            let reveals = self.reveals(node, wanted)?;
            self.readers.reveals.insert(node, reveals);
        }
        if !self.readers.reveals[&node] || goal.problem == Some(Problem::ChangedMeanwhile) {
            return Ok(goal);
        }
        Ok(Goal { image: self.log.image_at(node, self.cursor.end)?, problem: Some(Problem::WouldReveal) })
    }

    fn reveals(&mut self, node: NodeId, wanted: &NodeImage) -> Result<bool, KvError> {
        let (log, end) = (self.log, self.cursor.end);
        // A folder that comes back is empty, and each of its files is judged by itself.
        if wanted.file.is_none() && log.image_at(node, end)?.is_none_or(|now| !differences(&now, wanted).1) {
            return Ok(false);
        }
        let above = self.folders_around(wanted.location.parent)?;
        let mut gained = self.shared_among(&above)?;
        if gained.is_empty() && !self.readers.has_restrictions {
            return Ok(false);
        }
        let positions = match &wanted.file {
            Some(file) => self.positions_with(node, file)?,
            None => vec![end],
        };
        // One place suffices in which no other restriction applied.
        let mut escapes = self.readers.has_restrictions;
        for position in positions {
            let had = log.folders_at(node, position)?;
            gained.retain(|folder| !had.contains(folder));
            let mut was_restricted = false;
            for left in had.iter().filter(|folder| escapes && !above.contains(folder)) {
                was_restricted |= restrictions::of_node(log.view, log.bucket, *left)?.is_some();
            }
            escapes &= was_restricted;
            if gained.is_empty() && !escapes {
                return Ok(false);
            }
        }
        Ok(wanted.file.is_some() || self.has_changed_inside(node)?)
    }

    /// A folder and those that will be above it.
    fn folders_around(&mut self, mut folder: NodeId) -> Result<Vec<NodeId>, KvError> {
        if self.readers.shared.is_none() {
            self.readers.shared = Some(self.log.shared_folders()?);
        }
        let matters = self.readers.has_restrictions || self.readers.shared.iter().flatten().next().is_some();
        let mut found = Vec::new();
        while matters && folder != NodeId::ROOT && found.len() < DEPTH_MAX {
            found.push(folder);
            let Some(image) = self.needed_folder(folder)? else { break };
            folder = image.location.parent;
        }
        Ok(found)
    }

    fn shared_among(&self, folders: &[NodeId]) -> Result<Vec<NodeId>, KvError> {
        let (Some(shared), mut found) = (&self.readers.shared, Vec::new()) else { return Ok(Vec::new()) };
        for folder in folders.iter().filter(|_| !shared.is_empty()) {
            // Shares have the keys from before this page's steps.
            let key = match self.log.path_at(*folder, self.planned_at)? {
                None => self.log.trash_key(*folder)?,
                key => key,
            };
            found.extend(key.filter(|key| shared.contains(key)).map(|_| *folder));
        }
        Ok(found)
    }

    /// Positions of the log at which a file had this content.
    fn positions_with(&self, node: NodeId, file: &FileImage) -> Result<Vec<u64>, KvError> {
        let (log, from, end) = (self.log, self.cursor.from, self.cursor.end);
        // A thinned version is replaced by one from shortly before the chosen time.
        let is_earlier = log
            .image_at(node, from)?
            .and_then(|then| then.file)
            .is_some_and(|then| file.version < then.version);
        let changes =
            log.positions_of(node, from, CHANGES_MAX)?.into_iter().filter(|position| *position < end);
        let mut found = Vec::from_iter(is_earlier.then_some(from));
        for position in [from, end].into_iter().chain(changes.flat_map(|position| [position, position + 1])) {
            if digest_of(log.image_at(node, position)?.as_ref()) == Some(file.digest) {
                found.push(position);
            }
        }
        Ok(found)
    }

    /// Whether a folder would keep anything that was written in it, or moved into it, after its first change.
    fn has_changed_inside(&self, folder: NodeId) -> Result<bool, KvError> {
        let (log, cursor) = (self.log, self.cursor);
        let Some(left) = log.positions_of(folder, cursor.from, 1)?.pop() else { return Ok(false) };
        let records = log.records(left..cursor.end, AWAY_MAX)?;
        if records.len() == AWAY_MAX {
            return Ok(true);
        }
        for node in BTreeSet::from_iter(records.iter().map(|(_, record)| record.node)) {
            if !log.folders_at(node, cursor.end)?.contains(&folder) {
                continue;
            }
            let kept = match log.goal(cursor, node)? {
                Some(goal) => goal.image,
                None => log.image_at(node, cursor.end)?,
            };
            let Some(kept) = kept else { continue };
            let mut is_old = false;
            for position in [cursor.from, left] {
                is_old |= log
                    .image_at(node, position)?
                    .is_some_and(|then| differences(&then, &kept) == (false, false));
            }
            if !is_old {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether a folder, or one above it, has yet to move to another folder.
    fn is_moving(&mut self, mut folder: NodeId) -> Result<bool, KvError> {
        let (mut below, mut is_moving) = (Vec::new(), false);
        while !is_moving && folder != NodeId::ROOT && below.len() < DEPTH_MAX {
            if let Some(known) = self.readers.moving.get(&folder) {
                is_moving = *known;
                break;
            }
            let Some(NodeImage { location, .. }) = self.image(folder)? else { break };
            let wanted = self.goal(folder)?.and_then(|goal| goal.image);
            is_moving = wanted.is_some_and(|wanted| wanted.location.parent != location.parent);
            below.push(std::mem::replace(&mut folder, location.parent));
        }
        self.readers.moving.extend(below.into_iter().map(|folder| (folder, is_moving)));
        Ok(is_moving)
    }

    /// Sends a file to the trash for the time of the rewind, if its steps would show a content in a folder that never had it.
    /// Other people may read that folder.
    pub(super) fn take_away(&mut self, node: NodeId, wanted: &NodeImage) -> Result<(), KvError> {
        let Some(current) = self.image(node)? else { return Ok(()) };
        let (changes, moves) = differences(&current, wanted);
        if !self.readers.apply
            || !((changes && moves) || ((changes || moves) && self.is_moving(current.location.parent)?))
        {
            return Ok(());
        }
        let access = self.access(node, Some(wanted))?;
        if access.version.is_some()
            && let Some(planned) = self.push(node, RewindAction::Remove, None)?
        {
            (planned.access, planned.is_aside) = (access, true);
        }
        Ok(())
    }

    /// Takes a folder out of one that is about to move, if it does not belong there, so that the readers of the new place
    /// never see it. It waits in a folder above its own, whose readers could already read it.
    pub(super) fn take_out(&mut self, node: NodeId, wanted: Option<NodeImage>) -> Result<(), KvError> {
        let Some(NodeImage { location, .. }) = self.image(node)? else { return Ok(()) };
        if !self.is_moving(location.parent)? {
            return Ok(());
        }
        let Some(wanted) = wanted else { return self.remove(node) };
        let mut parent = location.parent;
        while wanted.location.parent != location.parent
            && self.is_moving(parent)?
            && restrictions::of_node(self.log.view, self.log.bucket, parent)?.is_none()
            && let Some(image) = self.image(parent)?
        {
            parent = image.location.parent;
        }
        if parent == location.parent {
            return Ok(());
        }
        self.relocate(node, Location { parent, ..location.labelled("moving", node) }, true)?;
        // A newer folder around it may be empty now.
        self.settled.remove(&location.parent);
        self.remove(location.parent)
    }

    /// Returns a file that was taken away and could not be restored, unless its folder has moved meanwhile.
    pub(super) fn bring_back(&mut self, node: NodeId) -> Result<(), KvError> {
        let (log, end) = (self.log, self.cursor.end);
        let Some(was) = log.image_at(node, end)? else { return Ok(()) };
        let folder = was.location.parent;
        if self.image(node)?.is_some()
            || self.occupant(&was.location)?.is_some()
            || log.folders_at(folder, end)? != log.folders_at(folder, self.planned_at)?
        {
            return Ok(());
        }
        let steps = self.page.steps.len();
        self.restore(node, was)?;
        if let Some(planned) = self.page.steps.get_mut(steps) {
            (planned.access.former_key, planned.is_aside) = (None, true);
        }
        Ok(())
    }
}
