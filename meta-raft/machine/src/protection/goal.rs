//! Decides what a rewind should make of each file and folder. The preview, the plan and the final check all ask here.

use super::{
    Log, THINNING_MS, is_within,
    rewind::{Authors, Cursor, Problem},
};
use crate::{
    nodes::DEPTH_MAX,
    records::{FileImage, Location, NodeImage, UndoRecord},
};
use holdfast_core::{file_names::labelled, ids::NodeId, kv::KvError};
use std::collections::BTreeMap;

/// Changes of one node among which one author's can be told apart.
const CHANGES_MAX: usize = 100_000;

/// A rewind changes one node fewer times than this.
const OWN_CHANGES_MAX: usize = 16;

/// Records that are searched for the version before a thinned one.
const THINNED_MAX: usize = 10_000;

pub(super) struct Goal {
    /// `None` if the node should not exist.
    pub image: Option<NodeImage>,
    /// Why that is less than what was asked for.
    pub problem: Option<Problem>,
}

impl Location {
    /// The same folder with another name, which no other node gets.
    pub(super) fn labelled(&self, label: &str, node: NodeId) -> Self {
        let bare = self.name.strip_suffix(b"/");
        let mut name = labelled(bare.unwrap_or(&self.name), format!("{label} {}", node.0), bare.is_some());
        name.extend(bare.map(|_| b'/'));
        Self { parent: self.parent, name }
    }

    /// Where a node waits while a rewind gives its name to another.
    pub(super) fn aside(&self, node: NodeId) -> Self {
        self.labelled("replaced", node)
    }
}

impl Log<'_> {
    /// `None` if the rewind leaves the node alone.
    pub(super) fn goal(self, cursor: &Cursor, node: NodeId) -> Result<Option<Goal>, KvError> {
        let first = self.positions_of(node, cursor.from, 1)?.pop().filter(|first| *first < cursor.end);
        let Some(first) = first else { return Ok(None) };
        self.goal_from(cursor, &self.record(first)?)
    }

    /// The same, given the node's first record after the chosen time.
    pub(super) fn goal_from(self, cursor: &Cursor, first: &UndoRecord) -> Result<Option<Goal>, KvError> {
        let node = first.node;
        let goal = match &cursor.authors {
            None => Some(Goal { image: first.before.clone(), problem: None }),
            Some(authors) => self.without(authors, cursor, first)?,
        };
        let Some(goal) = goal else { return Ok(None) };
        let Some(mut goal) = self.confine(cursor, node, goal)? else { return Ok(None) };
        self.use_new_folder(cursor, &mut goal.image)?;
        if let Some(NodeImage { file: Some(wanted), location }) = &goal.image
            && self.content(node, wanted.version)?.is_none()
        {
            let current = self.image(node)?.and_then(|image| image.file);
            if current.as_ref() != Some(wanted) {
                let earlier = if first.is_follow_up { self.before_thinned(cursor, first)? } else { None };
                let problem = Some(if earlier.is_some() { Problem::Thinned } else { Problem::Erased });
                let image = earlier
                    .or(current)
                    .map(|file| NodeImage { location: location.clone(), file: Some(file) });
                goal = Goal { image, problem };
            }
        }
        for position in self.positions_of(node, cursor.end, OWN_CHANGES_MAX)? {
            if !self.record(position)?.is_rewind {
                let image = self.image(node)?;
                let problem =
                    if image == goal.image { goal.problem } else { Some(Problem::ChangedMeanwhile) };
                return Ok(Some(Goal { image, problem }));
            }
        }
        Ok(Some(goal))
    }

    /// Limits a goal to the chosen folder. What was moved in from elsewhere goes back, and keeps its content.
    fn confine(self, cursor: &Cursor, node: NodeId, mut goal: Goal) -> Result<Option<Goal>, KvError> {
        let Some(root) = &cursor.root else { return Ok(Some(goal)) };
        let is_inside = self.is_inside(cursor, node)?;
        let (Some(image), Some(at_start)) = (&mut goal.image, self.image_at(node, cursor.end)?) else {
            return Ok(is_inside.then_some(goal));
        };
        if Some(node) == root.node {
            image.location = at_start.location;
        } else if !is_inside {
            if !self.is_inside(cursor, at_start.location.parent)? {
                return Ok(None);
            }
            image.file = at_start.file;
        }
        Ok(Some(goal))
    }

    /// If a folder above the chosen path was deleted and created again, what returns goes into the new one.
    pub(super) fn use_new_folder(
        self,
        cursor: &Cursor,
        image: &mut Option<NodeImage>,
    ) -> Result<(), KvError> {
        if let (Some(root), Some(NodeImage { location, .. })) = (&cursor.root, image)
            && !root.new_folders.is_empty()
            && self.location(location.parent)?.is_none()
            && let Some(path) = self.path_at(location.parent, cursor.from)?
        {
            location.parent = root.new_folders.get(&path).copied().unwrap_or(location.parent);
        }
        Ok(())
    }

    /// Whether a node was in the chosen folder at the chosen time. A newer node belongs to the folder that it is in.
    fn is_inside(self, cursor: &Cursor, mut node: NodeId) -> Result<bool, KvError> {
        let Some(root) = &cursor.root else { return Ok(true) };
        for _ in 0..DEPTH_MAX {
            if Some(node) == root.node {
                return Ok(true);
            }
            if let Some(path) = self.path_at(node, cursor.from)? {
                return Ok(root.paths.iter().any(|root| is_within(&path, root)));
            }
            let Some(image) = self.image_at(node, cursor.end)? else { break };
            node = image.location.parent;
        }
        Ok(false)
    }

    /// The last version before the chosen time that is still kept.
    fn before_thinned(self, cursor: &Cursor, first: &UndoRecord) -> Result<Option<FileImage>, KvError> {
        let Some(state) = self.state()? else { return Ok(None) };
        let from =
            self.position_after(&state, first.stamp.wall_ms.saturating_sub(THINNING_MS), first.stamp)?;
        let positions = self.positions_of(first.node, from, THINNED_MAX)?;
        for position in positions.into_iter().rev().filter(|position| *position < cursor.from) {
            if let [Some(file), _] = self.record(position)?.files()
                && self.content(first.node, file.version)?.is_some()
            {
                return Ok(Some(file.clone()));
            }
        }
        Ok(None)
    }

    /// The node without the changes of `authors`. `None` if they made none.
    fn without(
        self,
        authors: &Authors,
        cursor: &Cursor,
        first: &UndoRecord,
    ) -> Result<Option<Goal>, KvError> {
        let positions = self.positions_of(first.node, cursor.from, CHANGES_MAX)?;
        if positions.len() == CHANGES_MAX {
            return Ok(Some(Goal { image: self.image(first.node)?, problem: Some(Problem::Refused) }));
        }
        let (mut replay, mut is_touched) =
            (Replay { image: first.before.clone(), ..Replay::default() }, false);
        for position in positions.into_iter().filter(|position| *position < cursor.end) {
            let record = self.record(position)?;
            // An earlier attempt with another time must not affect the result.
            let is_attempt = record.undoes.as_ref().is_some_and(|undone| authors.covers(undone));
            if is_attempt || authors.includes(&record.author) {
                is_touched = true;
                replay.skip(record);
            } else {
                replay.apply(record);
            }
        }
        Ok(is_touched.then_some(Goal {
            image: replay.image,
            problem: replay.is_mixed.then_some(Problem::EditedByOthers),
        }))
    }
}

/// Replays the changes of one node, except for some. The name and the content are followed separately.
#[derive(Default)]
struct Replay {
    image: Option<NodeImage>,
    /// Somebody saved on top of a skipped change of the content.
    is_mixed: bool,
    /// What `image` was when a skipped change produced each content and each location. A restore that returns to one of
    /// them is no new work, so it returns to that image.
    by_content: BTreeMap<[u8; 16], Option<NodeImage>>,
    by_location: BTreeMap<Option<Location>, Option<NodeImage>>,
}

fn location_of(image: Option<&NodeImage>) -> Option<Location> {
    image.map(|image| image.location.clone())
}

impl Replay {
    fn skip(&mut self, record: UndoRecord) {
        let [before, after] = record.files().map(|file| file.map(|file| file.digest));
        if let Some(digest) = after.filter(|_| before != after) {
            self.by_content.entry(digest).or_insert_with(|| self.image.clone());
        }
        let [from, to] = [&record.before, &record.after].map(|image| location_of(image.as_ref()));
        if from != to {
            self.by_location.entry(to).or_insert_with(|| self.image.clone());
        }
    }

    fn apply(&mut self, record: UndoRecord) {
        let [old, new] = record.files().map(|file| file.map(|file| file.digest));
        let changes_properties = record.files()[0] != record.files()[1];
        let UndoRecord { node, is_rewind, before, after, .. } = record;
        let is_damaged =
            self.image.as_ref().is_some_and(|image| image.file.as_ref().map(|file| file.digest) != old);
        let is_restore = is_rewind || before.is_none();
        let earlier_place = self.by_location.get(&location_of(after.as_ref())).filter(|_| is_restore);
        let Some(mut after) = after else {
            // Whoever deletes a damaged file does not mean to delete the original.
            if is_rewind || !is_damaged {
                self.image = earlier_place.cloned().flatten();
            }
            self.is_mixed = false;
            return;
        };
        let from = location_of(before.as_ref());
        let stays = from
            .is_some_and(|from| after.location == from || (is_rewind && after.location == from.aside(node)));
        let place = if stays { Some(&self.image) } else { earlier_place };
        let mut content = new.and_then(|digest| self.by_content.get(&digest));
        if old == new && before.is_some() && (is_damaged || !changes_properties) {
            content = Some(&self.image);
        } else if old != new {
            self.is_mixed = content.is_none() && !is_rewind && (is_damaged || self.is_mixed);
        }
        // Only the skipped changes created the node, and nobody has worked on it since.
        let is_theirs = matches!(if new.is_some() { content } else { place }, Some(None));
        if is_theirs && is_restore {
            self.image = None;
            return;
        }
        if let Some(Some(image)) = place {
            after.location = image.location.clone();
        }
        if let Some(Some(image)) = content {
            after.file.clone_from(&image.file);
        }
        self.image = Some(after);
    }
}
