//! Directories that have another name: so has all that is in them.
//!
//! The journal tells of a whole directory in two lines, of the name that it had and of its new one. What was written or
//! deleted in it since has lines of its own. What was renamed again before it was its turn is looked for where it is now.

use super::{COPIED, Entry, Event, Fresh};
use holdfast_core::ids::{BucketId, NodeId, VersionId};
use holdfast_meta_raft_machine::{
    ask::{JournalFrom, LookAt, LookedUp, Object, VersionListing},
    list::{ListRequest, VersionItem, VersionShown},
    records::{Attributes, Bucket, Change, Content, Etag, Extra, JournalRecord, Made, Version, VersionName},
};
use holdfast_meta_raft_server::{Meta, MetaError};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Versions that are looked at together.
const PAGE: usize = 256;

/// Lines that are read at once of what was renamed again.
const LINES: u32 = 1024;

/// Later deletions, and later writes, that a follower remembers. Beyond them, a file that is purged after the rename of its
/// folder is missed.
const KEYS_MAX: usize = 200_000;

/// Stands in for the delete marker of a record, if that was purged or removed by a restore.
pub fn lost_marker(node: NodeId, id: VersionId) -> (Version, Extra) {
    let version = Version {
        id,
        node,
        modified_ms: 0,
        bytes: 0,
        etag: Etag::Md5([0; 16]),
        content: Content::Segments(Vec::new()),
        attributes: Attributes::default(),
        checksum: None,
        parts: Vec::new(),
        upload: None,
    };
    (version, Extra { named: true, marker: true, ..Extra::default() })
}

/// The last deletion of a key.
#[derive(Clone, Copy)]
struct Deletion {
    number: u64,
    node: NodeId,
    version: VersionId,
}

/// Lines of a journal that are taken together.
pub enum Part<'a, 'b> {
    /// A directory has another name. The line of the one that it had is there where somebody asked for it.
    Renamed(Option<Entry<'a>>, Entry<'a>),
    /// It left a name, and its new one is on the next page.
    Left(Entry<'a>),
    Others(&'b [Entry<'a>]),
}

/// What comes after a directory's lines waits for them, as they do for what is before.
pub fn parts<'a, 'b>(entries: &'b [Entry<'a>]) -> impl Iterator<Item = Part<'a, 'b>> {
    let is_renaming = |record: &JournalRecord| {
        record.change == Change::Leave || record.change == Change::Move && record.key.ends_with(b"/")
    };
    let together = move |one: &Entry<'_>, next: &Entry<'_>| {
        one.record.change == Change::Leave || !is_renaming(one.record) && !is_renaming(next.record)
    };
    entries.chunk_by(together).map(move |part| match part {
        [old, line] if old.record.change == Change::Leave => Part::Renamed(Some(*old), *line),
        [old] if old.record.change == Change::Leave => Part::Left(*old),
        [line] if is_renaming(line.record) => Part::Renamed(None, *line),
        part => Part::Others(part),
    })
}

/// Names that were changed, as a journal tells them ahead of whoever follows it: what a directory held may be elsewhere by now.
#[derive(Default)]
pub struct Ahead {
    /// Where it was read up to.
    next: u64,
    /// What has another name, with its line's number and both names.
    renamed: VecDeque<(u64, Vec<u8>, Vec<u8>)>,
    /// What the last line says has left its name.
    left: Option<(NodeId, Vec<u8>)>,
    deleted: BTreeMap<Vec<u8>, Deletion>,
    written: BTreeSet<Vec<u8>>,
}

impl Ahead {
    /// Reads on to the journal's end, and forgets what is not behind a line.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn read(&mut self, meta: &Meta, bucket: BucketId, line: u64) -> Result<(), MetaError> {
        self.renamed.retain(|(number, ..)| *number > line);
        if self.next <= line {
            *self = Self { next: line + 1, ..Self::default() };
        }
        loop {
            let page = meta.ask(JournalFrom { bucket, from: self.next, limit: LINES }).await?;
            let Some((last, _)) = page.records.last() else { return Ok(()) };
            self.next = last + 1;
            for (number, record) in page.records {
                self.hear(number, record);
            }
        }
    }

    /// Whether a file may have got to its present key only after the rename of its folder. `fresh` is as of that rename.
    pub fn may_have_entered(&self, moved: &Moved, fresh: &Fresh) -> bool {
        let is_new = fresh.values().next_back().is_some_and(|from| moved.object.version.id.0 >= *from);
        let is_written = self.written.contains(&moved.key) || self.written.len() == KEYS_MAX;
        is_new && (!moved.object.extra.marker || is_written)
            || self.renamed.iter().any(|(.., to)| moved.key.starts_with(to))
    }

    /// The keys in these places that were deleted after a record, by their paths in the renamed directory.
    fn deleted_in(&self, places: &Places, after: u64) -> BTreeMap<Vec<u8>, (Vec<u8>, Deletion)> {
        let mut found = BTreeMap::<Vec<u8>, (Vec<u8>, Deletion)>::new();
        for (now, was) in places {
            let inside = self.deleted.range(now.clone()..).take_while(|(key, _)| is_within(key, now));
            for (key, deletion) in inside.filter(|(_, deletion)| deletion.number > after) {
                let path = [was, &key[now.len()..]].concat();
                if found.get(&path).is_none_or(|(_, known)| known.number < deletion.number) {
                    found.insert(path, (key.clone(), *deletion));
                }
            }
        }
        found
    }

    fn hear(&mut self, number: u64, record: JournalRecord) {
        let left = self.left.take();
        if record.change == Change::Put && self.written.len() < KEYS_MAX {
            self.written.insert(record.key.clone());
        }
        if record.change == Change::Delete && self.deleted.len() < KEYS_MAX {
            self.deleted
                .insert(record.key.clone(), Deletion { number, node: record.node, version: record.version });
        }
        match (record.change, left) {
            (Change::Leave | Change::Delete, _) => self.left = Some((record.node, record.key)),
            (Change::Move, Some((node, left))) if node == record.node => {
                self.renamed.push_back((number, left, record.key));
            }
            _ => {}
        }
    }
}

/// Where what was in a directory is now, with its path there, which is empty for the directory itself. What ends with a slash is
/// a directory. One name may have been that of several.
type Places = BTreeSet<(Vec<u8>, Vec<u8>)>;

/// Whether `key` is `top`, or is in the directory `top`.
fn is_within(key: &[u8], top: &[u8]) -> bool {
    key == top || top.ends_with(b"/") && key.starts_with(top)
}

/// What has a name or is, where that ends with a slash, in it.
fn inside<'a>(places: &'a Places, top: &'a [u8]) -> impl Iterator<Item = &'a (Vec<u8>, Vec<u8>)> {
    places.range((top.to_vec(), Vec::new())..).take_while(move |(now, _)| is_within(now, top))
}

/// Has what is in `places` go from one name to another.
fn follow(places: &mut Places, from: &[u8], to: &[u8]) {
    let going: Vec<_> = inside(places, from).cloned().collect();
    if !going.iter().any(|(now, _)| now == from) {
        // What is apart from the directory that it was in has a place of its own from now on.
        let above = from.iter().enumerate().filter(|(at, byte)| **byte == b'/' && at + 1 < from.len());
        let apart = above.rev().map(|(at, _)| from.split_at(at + 1)).find_map(|(above, rest)| {
            let of_it = inside(places, above).take_while(|(now, _)| now == above);
            let apart: Vec<_> = of_it.map(|(_, was)| (to.to_vec(), [was, rest].concat())).collect();
            (!apart.is_empty()).then_some(apart)
        });
        places.extend(apart.into_iter().flatten());
    }
    for place in going {
        places.remove(&place);
        places.insert(([to, &place.0[from.len()..]].concat(), place.1));
    }
}

/// A key in a directory, as if it had been renamed alone.
pub struct Moved {
    /// Of its old name, and of its new one where it still has that and has not been deleted since.
    pub records: Vec<JournalRecord>,
    pub object: Box<Object>,
    /// Where it is now.
    pub key: Vec<u8>,
}

impl Moved {
    /// The deletion of the old key and the copy to the new one. `number` is that of the directory's journal record.
    pub fn events<'a>(&'a self, number: u64, fresh: &Fresh) -> impl Iterator<Item = Event<'a>> + use<'a> {
        let Object { version, extra, .. } = &*self.object;
        // A file that was deleted after the rename still had the old key until then.
        let was_there = !extra.marker || fresh.values().next_back().is_some_and(|from| version.id.0 >= *from);
        self.records.iter().filter(move |_| was_there).map(move |record| Event {
            number,
            record,
            name: if record.change == Change::Move { COPIED } else { "ObjectRemoved:Delete" },
            version: Some((version, extra)),
            made: Some(Made::of(version, extra)),
            is_own: record.change == Change::Move,
        })
    }
}

/// What is in a directory that was renamed.
pub struct Renamed<'a> {
    meta: Meta,
    bucket: &'a Bucket,
    old: Option<&'a [u8]>,
    line: &'a JournalRecord,
    number: u64,
    /// Where what it held is now, as far as that was known at a line, and what of it is still to be looked at.
    all: Places,
    until: u64,
    places: Places,
    /// What was looked at last of it.
    last: (Vec<u8>, Option<VersionName>),
    /// Files that were deleted since, and that no listing has shown yet. Those that are left at the end were purged.
    deleted: BTreeMap<Vec<u8>, (Vec<u8>, Deletion)>,
}

impl<'a> Renamed<'a> {
    /// Finds what is in a directory that has left its `old` name for that of `line`.
    ///
    /// # Errors
    /// Where the metadata cannot be asked.
    pub async fn find(
        (meta, bucket): (Meta, &'a Bucket),
        ahead: &mut Ahead,
        old: Option<Entry<'a>>,
        line: Entry<'a>,
    ) -> Result<Self, MetaError> {
        ahead.read(&meta, bucket.id, line.number).await?;
        let mut places = Places::from([(line.record.key.clone(), Vec::new())]);
        let mut visited = places.clone();
        for (_, from, to) in &ahead.renamed {
            follow(&mut places, from, to);
            visited.extend(inside(&places, to).cloned());
        }
        let deleted = ahead.deleted_in(&visited, line.number);
        let old = old.map(|old| old.record.key.as_slice());
        let (all, until, last) = (places.clone(), ahead.next, (Vec::new(), None));
        let Entry { number, record: line, .. } = line;
        Ok(Self { meta, bucket, old, line, number, all, until, places, last, deleted })
    }

    /// Whether some of it was renamed again while it was looked at, and may not have been seen.
    ///
    /// # Errors
    /// Where the metadata cannot be asked.
    pub async fn is_overtaken(&self, ahead: &mut Ahead) -> Result<bool, MetaError> {
        ahead.read(&self.meta, self.bucket.id, self.number).await?;
        let (mut now, new) = (self.all.clone(), ahead.renamed.iter().filter(|(at, ..)| *at >= self.until));
        new.for_each(|(_, from, to)| follow(&mut now, from, to));
        Ok(now != self.all)
    }

    /// Some of what is in it; `None` when that was all.
    ///
    /// # Errors
    /// Where the metadata cannot be asked.
    pub async fn next(&mut self) -> Result<Option<Vec<Moved>>, MetaError> {
        let Some(place @ (now, was)) = self.places.first() else { return Ok(self.next_purged()) };
        let (after, marker) = std::mem::take(&mut self.last);
        let wanted = ListRequest { prefix: now.clone(), after, max: PAGE, ..ListRequest::default() };
        let page = self.meta.ask(VersionListing { bucket: self.bucket.id, wanted, after: marker }).await?;
        let is_file = !now.ends_with(b"/");
        let shown = page.items.iter().filter_map(|item| match item {
            VersionItem::Version(shown) => Some(shown),
            VersionItem::CommonPrefix(_) => None,
        });
        let of_place = shown.clone().take_while(|shown| !is_file || shown.key == *now);
        let mut moved = Vec::new();
        for shown in of_place.clone().filter(|shown| shown.latest) {
            if let Some(found) = self.moved(place, shown).await? {
                self.deleted.remove(&[was, &shown.key[now.len()..]].concat());
                moved.push(found);
            }
        }
        match of_place.last().filter(|_| page.truncated && !is_file) {
            Some(last) => self.last = (last.key.clone(), Some(last.name)),
            None => drop(self.places.pop_first()),
        }
        Ok(Some(moved))
    }

    /// Some files of which nothing is left, but which had the old key until the rename.
    fn next_purged(&mut self) -> Option<Vec<Moved>> {
        let (old, index) = (self.old?, self.line.index);
        let purged = |(path, (key, Deletion { node, version, .. })): (Vec<u8>, (Vec<u8>, Deletion))| {
            let record =
                JournalRecord { change: Change::Delete, key: [old, &path].concat(), node, version, index };
            // It is no marker: the file had the old key, however old the deleted version is.
            let ((version, _), extra) = (lost_marker(node, version), Extra::default());
            Moved { records: vec![record], object: Box::new(Object { version, extra, latest: true }), key }
        };
        let page = Vec::from_iter(std::iter::from_fn(|| self.deleted.pop_first()).take(PAGE).map(purged));
        (!page.is_empty()).then_some(page)
    }

    async fn moved(
        &self,
        (now, was): &(Vec<u8>, Vec<u8>),
        shown: &VersionShown,
    ) -> Result<Option<Moved>, MetaError> {
        let key = Some((shown.key.clone(), Some(shown.name)));
        let look = self.meta.ask(LookAt { bucket: self.bucket.name.clone(), seen: None, key }).await?;
        let LookedUp::Found(object) = look.object else { return Ok(None) };
        let record = |change, key| JournalRecord {
            change,
            key,
            node: object.version.node,
            version: object.version.id,
            index: self.line.index,
        };
        let rest = &shown.key[now.len()..];
        let before = self.old.map(|old| record(Change::Delete, [old, was, rest].concat()));
        // A later name has lines of its own.
        let is_named = was.is_empty() && *now == self.line.key;
        let now = (is_named && !object.extra.marker).then(|| record(Change::Move, shown.key.clone()));
        Ok(Some(Moved { records: before.into_iter().chain(now).collect(), object, key: shown.key.clone() }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_was_written_and_deleted_after_a_rename_may_have_entered() {
        let (mut ahead, node, version) = (Ahead::default(), NodeId::ROOT, VersionId(9));
        for (change, key) in [(Change::Delete, "d/old"), (Change::Put, "d/new"), (Change::Delete, "d/new")] {
            ahead.hear(1, JournalRecord { change, key: key.into(), node, version, index: 0 });
        }
        let has_entered = |key: &str| {
            let (version, extra) = lost_marker(node, version);
            let moved = Moved {
                records: Vec::new(),
                object: Box::new(Object { version, extra, latest: true }),
                key: key.into(),
            };
            ahead.may_have_entered(&moved, &Fresh::from([(0, 5)]))
        };
        assert_eq!(["d/old", "d/new"].map(has_entered), [false, true]);
    }

    #[test]
    fn what_was_in_a_directory_is_followed_through_its_names() {
        let (mut ahead, mut number) = (Ahead::default(), 0);
        let mut hear = |change, key: &str| {
            let (node, version) = (NodeId::ROOT, VersionId(0));
            number += 1;
            ahead.hear(number, JournalRecord { change, key: key.into(), node, version, index: 0 });
        };
        for (change, key) in [
            (Change::Put, "a/b/file"),
            (Change::Leave, "a/b/"),
            (Change::Move, "c/"),
            (Change::Delete, "c/deleted"),
            (Change::Put, "other"),
            (Change::Delete, "c/one"),
            (Change::Move, "two"),
            (Change::Delete, "c"),
            (Change::Move, "no part of it"),
            (Change::Leave, "c/d/"),
            (Change::Move, "x/y/"),
            (Change::Leave, "x/"),
            (Change::Move, "in/x/"),
            (Change::Delete, "two"),
            (Change::Put, "other"),
            (Change::Delete, "c/three"),
            (Change::Move, "two"),
        ] {
            hear(change, key);
        }
        let place = |was: &str, now: &str| (now.as_bytes().to_vec(), was.as_bytes().to_vec());
        let mut places = Places::from([place("", "a/b/")]);
        ahead.renamed.iter().for_each(|(_, from, to)| follow(&mut places, from, to));
        assert_eq!(
            places,
            Places::from([
                place("", "c/"),
                place("one", "two"),
                place("three", "two"),
                place("d/", "in/x/y/")
            ])
        );
    }
}
