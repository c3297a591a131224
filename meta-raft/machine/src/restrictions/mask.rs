//! A bucket as one reader may see it: a closed folder is empty, in the trash too, and the versions that ended in one are absent.

use super::{Verdicts, at_path, of_node, origins};
use crate::{
    keys::{self, Table},
    nodes::{self, DEPTH_MAX, Place},
    query,
    records::{DeletedFolder, DirEntry, ENDED_IN, Record, Restriction},
    trash,
};
use holdfast_core::{
    ids::{BucketId, NodeId},
    kv::{KvError, View, Visit},
};
use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
};

/// Records that are read before they are judged. A scan cannot read other records while it runs.
const RECORDS_AT_ONCE: usize = 16;

/// It relies on how queries read: they reach a directory from the root, and scan one directory or one file at a time.
pub(crate) struct Mask<'a> {
    /// The whole state.
    pub view: &'a dyn View,
    bucket: BucketId,
    /// The reader's login and groups.
    subjects: &'a BTreeSet<String>,
    known: Option<&'a Verdicts>,
    closed: RefCell<BTreeMap<NodeId, bool>>,
    /// The same for live folders, with the folders above them.
    enclosed: RefCell<BTreeMap<NodeId, bool>>,
    /// The keys of the hidden directories that the query has met. They have nodes of their own.
    hidden: RefCell<BTreeMap<NodeId, Vec<u8>>>,
}

impl<'a> Mask<'a> {
    pub fn new(
        view: &'a dyn View,
        bucket: BucketId,
        subjects: &'a BTreeSet<String>,
        known: Option<&'a Verdicts>,
    ) -> Result<Self, KvError> {
        let known = match known {
            Some(known) if known.number == query::bucket_config(view, bucket)?.number => Some(known),
            Some(_) | None => None,
        };
        Ok(Self {
            view,
            bucket,
            subjects,
            known,
            closed: RefCell::default(),
            enclosed: RefCell::new(BTreeMap::from([(NodeId::ROOT, false)])),
            hidden: RefCell::new(BTreeMap::from([(NodeId::ROOT, Vec::new())])),
        })
    }

    fn excludes(&self, restriction: Option<Restriction>) -> bool {
        // A reserved key has no folder, so the trash there is that of another one.
        restriction.is_some_and(|found| {
            found.reserved_until_ms.is_none()
                && !found.members.keys().any(|member| self.subjects.contains(member))
        })
    }

    /// Whether one of these folders is restricted to others.
    pub fn closes_any(&self, folders: impl IntoIterator<Item = NodeId>) -> Result<bool, KvError> {
        for folder in folders.into_iter().filter(|folder| *folder != NodeId::ROOT) {
            let known = self.closed.borrow().get(&folder).copied();
            let is_closed = match known {
                Some(known) => known,
                None => self.excludes(of_node(self.view, self.bucket, folder)?),
            };
            self.closed.borrow_mut().insert(folder, is_closed);
            if is_closed {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn closes_live(&self, folder: NodeId) -> Result<bool, KvError> {
        match self.known {
            Some(known) => Ok(known.closed.binary_search(&folder).is_ok()),
            None => self.closes_any([folder]),
        }
    }

    /// Whether a live folder, or one above it, is closed.
    pub fn hides_content_of(&self, mut folder: NodeId) -> Result<bool, KvError> {
        let is_open = |folder| {
            self.known
                .is_some_and(|known| known.closed.is_empty() || known.open.binary_search(&folder).is_ok())
        };
        let (mut judged, mut below) = (self.enclosed.borrow_mut(), Vec::new());
        let is_hidden = loop {
            if let Some(is_hidden) = judged.get(&folder) {
                break *is_hidden;
            }
            if is_open(folder) {
                break false;
            }
            if below.len() > DEPTH_MAX || self.closes_live(folder)? {
                break true;
            }
            let Some(place) = nodes::place(self.view, folder)? else { break false };
            below.push(std::mem::replace(&mut folder, place.parent));
        };
        judged.extend(below.into_iter().map(|folder| (folder, is_hidden)));
        Ok(is_hidden)
    }

    fn hides_entry(&self, key: &[u8]) -> Result<bool, KvError> {
        let is_live = keys::is_in(Table::DirEntry, key);
        if !is_live && !keys::is_in(Table::HiddenEntry, key) {
            return Ok(false);
        }
        let Some(Place { parent, .. }) = Place::of_key(key) else { return Ok(true) };
        if is_live {
            return self.closes_live(parent);
        }
        match self.hidden.borrow().get(&parent) {
            Some(path) => Ok(self.excludes(at_path(self.view, self.bucket, path)?)),
            None => Ok(true),
        }
    }

    fn note_entry(&self, key: &[u8], value: &[u8]) {
        if keys::is_in(Table::HiddenEntry, key)
            && key.ends_with(b"/")
            && let (Some(place), Ok(entry)) = (Place::of_key(key), DirEntry::from_bytes(value))
        {
            let mut hidden = self.hidden.borrow_mut();
            let path = hidden.get(&place.parent).map(|above| [above.as_slice(), &place.name].concat());
            hidden.extend(path.map(|path| (entry.node(), path)));
        }
    }

    fn hides_version(&self, key: &[u8]) -> Result<bool, KvError> {
        let Some((node, id)) = keys::parse_version(key) else { return Ok(true) };
        let extra = query::extra(self.view, self.bucket, node, id)?;
        if !self.closes_any(extra.documents.get(ENDED_IN).into_iter().flat_map(|text| origins(text)))? {
            return Ok(false);
        }
        // A version that is current again still says where it once ended.
        let entry = nodes::place(self.view, node)?.map(|place| place.entry(self.view)).transpose()?.flatten();
        Ok(!matches!(entry, Some(DirEntry::File { current, .. }) if current.version == id))
    }

    /// Whether a hidden directory stands for a folder that was deleted in a closed one, which it may have left since.
    fn hides_deleted_folder(&self, value: &[u8]) -> Result<bool, KvError> {
        let entry = DirEntry::from_bytes(value)?;
        let record = if entry.is_directory() {
            self.view.get(&trash::folder_key(self.bucket, entry.node()))?
        } else {
            None
        };
        record
            .map_or(Ok(false), |bytes| self.closes_any(origins(&DeletedFolder::from_bytes(&bytes)?.ended_in)))
    }

    /// Scans versions or hidden entries, each of which is judged by another record.
    fn scan_history(&self, start: &[u8], end: &[u8], visit: Visit<'_>) -> Result<(), KvError> {
        let mut next = Some(start.to_vec());
        while let Some(start) = next {
            let mut found = Vec::new();
            self.view.scan(&start, end, &mut |key, value| {
                found.push((key.to_vec(), value.to_vec()));
                if found.len() < RECORDS_AT_ONCE { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            })?;
            next = found.get(RECORDS_AT_ONCE - 1).map(|(key, _)| [key.as_slice(), &[0]].concat());
            for (key, value) in found {
                let is_hidden = match keys::is_in(Table::Version, &key) {
                    true => self.hides_version(&key)?,
                    false => self.hides_deleted_folder(&value)?,
                };
                self.note_entry(&key, &value);
                if !is_hidden && visit(&key, &value).is_break() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}

impl View for Mask<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, KvError> {
        if self.hides_entry(key)? {
            return Ok(None);
        }
        Ok(self.view.get(key)?.inspect(|value| self.note_entry(key, value)))
    }

    fn scan(&self, start: &[u8], end: &[u8], visit: Visit<'_>) -> Result<(), KvError> {
        if self.hides_entry(start)? {
            return Ok(());
        }
        if keys::is_in(Table::Version, start) || keys::is_in(Table::HiddenEntry, start) {
            return self.scan_history(start, end, visit);
        }
        self.view.scan(start, end, visit)
    }
}
