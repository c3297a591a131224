//! Decides what a caller may do in a bucket's [restricted folders](holdfast_meta_raft_machine::restrictions).

use crate::BucketView;
use holdfast_core::ids::{BucketId, NodeId};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{Principal, Who, teams::TeamRole};
use holdfast_meta_raft_machine::{
    ask::{AsReader, RestrictionsOf},
    nodes::Totals,
    records::{BucketConfig, ENDED_IN, Extra, Restriction},
    restrictions::{Limited, RESTRICTED, Verdicts, folders_of, origins},
};
use holdfast_meta_raft_server::{Meta, MetaError};
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    ops::Bound,
    sync::{Arc, Mutex, PoisonError},
};

/// Readers whose [`ReaderView`] is remembered, in a bucket with up to 1,000 restrictions. With more, they are fewer.
const READERS_MAX: usize = 4096;

/// What a caller may do in a restricted folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FolderAccess {
    Closed,
    Viewer,
    Editor,
}

/// The restrictions of one bucket, as of one number of its configuration.
#[derive(Default)]
pub struct RestrictedFolders {
    /// False for a bucket that was not looked up by its name. Every key is closed then.
    is_known: bool,
    number: u64,
    /// Each with the folders above it.
    all: BTreeMap<NodeId, (Restriction, Vec<NodeId>)>,
    /// Policies see keys as text, so two keys that are not UTF-8 can be one here.
    by_path: BTreeMap<Vec<u8>, Vec<NodeId>>,
    /// Those with former paths.
    moved: Vec<NodeId>,
    /// By the reader's login and groups.
    readers: Mutex<HashMap<BTreeSet<String>, Arc<ReaderView>>>,
}

/// The log index and the time of the last change in a folder.
pub type FolderStamp = (u64, u64);

/// What all restrictions of a bucket mean for one reader.
#[derive(Default)]
pub struct ReaderView {
    digest: u32,
    verdicts: Verdicts,
    /// The outermost closed folders below each live one.
    closed_below: HashMap<NodeId, Vec<NodeId>>,
    /// The totals of those live ones without the closed folders. Computing them takes a read for each closed folder.
    totals: Mutex<HashMap<NodeId, (FolderStamp, Totals)>>,
}

impl ReaderView {
    /// The outermost closed folders below a live one.
    pub fn closed_below(&self, folder: NodeId) -> &[NodeId] {
        self.closed_below.get(&folder).map_or(&[], Vec::as_slice)
    }

    /// What [`keep_totals`](Self::keep_totals) was last given for a folder.
    pub fn totals(&self, folder: NodeId) -> Option<(FolderStamp, Totals)> {
        self.totals.lock().unwrap_or_else(PoisonError::into_inner).get(&folder).copied()
    }

    pub fn keep_totals(&self, folder: NodeId, stamp: FolderStamp, totals: Totals) {
        self.totals.lock().unwrap_or_else(PoisonError::into_inner).insert(folder, (stamp, totals));
    }
}

fn as_text(key: &[u8]) -> std::borrow::Cow<'_, str> {
    String::from_utf8_lossy(key)
}

impl RestrictedFolders {
    /// `None` if the bucket has no restrictions.
    pub(crate) fn unknown(config: &BucketConfig) -> Option<Self> {
        config.documents.contains_key(RESTRICTED).then(Self::default)
    }

    /// `None` if the bucket's configuration no longer has this number.
    pub(crate) async fn load(meta: &Meta, bucket: BucketId, number: u64) -> Result<Option<Self>, MetaError> {
        let (mut loaded, mut has_more) = (Self { is_known: true, number, ..Self::default() }, true);
        while has_more {
            let after = loaded.all.keys().next_back().copied().unwrap_or(NodeId::ROOT);
            let page = meta.ask(RestrictionsOf { bucket, after }).await?;
            if page.number != number {
                return Ok(None);
            }
            for (record, above) in page.folders {
                if let Some(path) = &record.path {
                    loaded.by_path.entry(as_text(path).as_bytes().to_vec()).or_default().push(record.node);
                }
                loaded.moved.extend((!record.former_paths.is_empty()).then_some(record.node));
                loaded.all.insert(record.node, (record, above));
            }
            has_more = page.has_more;
        }
        Ok(Some(loaded))
    }

    pub fn get(&self, folder: NodeId) -> Option<&Restriction> {
        self.all.get(&folder).map(|(record, _)| record)
    }

    /// The restrictions of the folders on the way to `key`, from the outermost on. Reserved keys are among them.
    pub fn around(&self, key: &[u8]) -> Vec<&Restriction> {
        let text = as_text(key);
        let nodes = folders_of(text.as_bytes()).filter_map(|folder| self.by_path.get(folder)).flatten();
        let is_in_force =
            |record: &&Restriction| record.reserved_until_ms.is_none_or(|until_ms| unix_ms() < until_ms);
        nodes.filter_map(|node| self.get(*node)).filter(is_in_force).collect()
    }

    /// The restrictions whose keys begin with `prefix`, with their keys. Those in the trash are among them.
    pub fn below(&self, prefix: &[u8]) -> impl Iterator<Item = (&[u8], &Restriction)> + use<'_> {
        let prefix = as_text(prefix).as_bytes().to_vec();
        let following = self.by_path.range::<[u8], _>((Bound::Included(prefix.as_slice()), Bound::Unbounded));
        let nodes =
            following.take_while(move |(path, _)| path.starts_with(&prefix)).flat_map(|(_, nodes)| nodes);
        nodes
            .filter_map(|node| self.get(*node))
            .filter(|record| record.reserved_until_ms.is_none())
            .filter_map(|record| Some((record.path.as_deref()?, record)))
    }
}

impl BucketView {
    /// Whether `key` is a restricted folder, or is in one.
    pub fn is_restricted(&self, key: &[u8]) -> bool {
        self.restricted.as_ref().is_some_and(|folders| !folders.around(key).is_empty())
    }

    /// `None` if no restriction binds `who`: the bucket has none, or `who` is its owner, a manager or the root key.
    pub fn clearance<'a>(&'a self, who: &'a Who) -> Option<Clearance<'a>> {
        let (folders, owner) = (self.restricted.as_ref()?, &self.config.owner);
        match who {
            Who::Owner => None,
            Who::Anonymous => Some(Clearance { folders, reader: None }),
            Who::User(user) => {
                let manages = user.canonical == *owner
                    || user.team_role(self.bucket.id, owner) == Some(TeamRole::Manager);
                (!manages).then_some(Clearance { folders, reader: Some(user) })
            }
        }
    }
}

/// The restrictions of a bucket, and a reader whom they bind.
#[derive(Clone, Copy)]
pub struct Clearance<'a> {
    pub folders: &'a RestrictedFolders,
    /// `None` for the public.
    reader: Option<&'a Principal>,
}

impl Clearance<'_> {
    fn subjects(self) -> BTreeSet<String> {
        self.reader
            .into_iter()
            .flat_map(|user| user.groups.iter().chain([&user.canonical]))
            .cloned()
            .collect()
    }

    /// The reader's role in the list of one folder.
    pub fn role_in(self, restriction: &Restriction) -> FolderAccess {
        let is_own = |member: &String| {
            self.reader.is_some_and(|user| user.canonical == *member || user.groups.contains(member))
        };
        match restriction.members.iter().filter(|(member, _)| is_own(member)).map(|(_, writes)| *writes).max()
        {
            None => FolderAccess::Closed,
            Some(false) => FolderAccess::Viewer,
            Some(true) => FolderAccess::Editor,
        }
    }

    /// `None` outside restricted folders. All of them must list the reader, and the innermost gives the role.
    pub fn access(self, key: &[u8]) -> Option<FolderAccess> {
        if !self.folders.is_known {
            return Some(FolderAccess::Closed);
        }
        let roles = self.folders.around(key).into_iter().map(|restriction| self.role_in(restriction));
        roles.reduce(|outer, inner| if outer == FolderAccess::Closed { outer } else { inner })
    }

    /// Whether `key` is a closed folder, or is in one.
    pub fn closes(self, key: &[u8]) -> bool {
        self.access(key) == Some(FolderAccess::Closed)
    }

    /// Whether the reader may not even know that `key` exists. A closed folder's own name is visible.
    pub fn hides(self, key: &[u8]) -> bool {
        self.closes(key.strip_suffix(b"/").unwrap_or(key))
    }

    /// Whether one of these folders is restricted to others.
    pub fn closes_any(self, folders: impl IntoIterator<Item = NodeId>) -> bool {
        let mut restricted = folders.into_iter().filter_map(|folder| self.folders.get(folder));
        !self.folders.is_known
            || restricted.any(|restriction| self.role_in(restriction) == FolderAccess::Closed)
    }

    /// Whether an earlier version ended in a closed folder.
    pub fn hides_version(self, version: &Extra) -> bool {
        self.closes_any(version.documents.get(ENDED_IN).into_iter().flat_map(|text| origins(text)))
    }

    /// [`hides`](Self::hides) for the key of the journal record with this number. A closed folder may have moved since.
    pub fn hides_record(self, key: &[u8], number: u64) -> bool {
        let was_around = |restriction: &&Restriction| {
            let mut former = restriction.former_paths.iter();
            former.any(|(until, path)| number < *until && key.starts_with(path) && key != path)
        };
        let moved = self.folders.moved.iter().filter_map(|node| self.folders.get(*node));
        self.hides(key)
            || moved.filter(was_around).any(|restriction| self.role_in(restriction) == FolderAccess::Closed)
    }

    /// Whether a closed folder, or its trash, has a key that begins with `prefix`.
    pub fn closes_below(self, prefix: &[u8]) -> bool {
        self.folders.below(prefix).any(|(_, record)| self.role_in(record) == FolderAccess::Closed)
    }

    /// Changes when a folder is opened or closed to the reader. It is 0 if none is closed.
    pub fn digest(self) -> u32 {
        self.view().digest
    }

    pub fn view(self) -> Arc<ReaderView> {
        self.view_of(&self.subjects())
    }

    fn view_of(self, subjects: &BTreeSet<String>) -> Arc<ReaderView> {
        let mut known = self.folders.readers.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(view) = known.get(subjects) {
            return view.clone();
        }
        if known.len() * self.folders.all.len().div_ceil(1000).max(1) >= READERS_MAX {
            known.clear();
        }
        known.entry(subjects.clone()).or_insert(Arc::new(self.judge_all())).clone()
    }

    fn judge_all(self) -> ReaderView {
        let (mut view, mut closed) = (ReaderView::default(), Vec::new());
        for (node, (record, above)) in &self.folders.all {
            let is_closed =
                record.reserved_until_ms.is_none() && self.role_in(record) == FolderAccess::Closed;
            closed.extend(node.0.to_be_bytes().into_iter().filter(|_| is_closed));
            // A deleted folder has none above it.
            if above.is_empty() {
                continue;
            }
            let is_inside = self.closes_any(above.iter().copied());
            if is_closed || is_inside { &mut view.verdicts.closed } else { &mut view.verdicts.open }
                .push(*node);
            for folder in above.iter().filter(|_| is_closed && !is_inside) {
                view.closed_below.entry(*folder).or_default().push(*node);
            }
        }
        if view.verdicts.closed.is_empty() {
            view.verdicts.open = Vec::new();
        }
        view.verdicts.number = self.folders.number;
        let hash = blake3::hash(&closed).as_bytes().first_chunk().copied().map_or(1, u32::from_be_bytes);
        ReaderView { digest: if closed.is_empty() { 0 } else { hash.max(1) }, ..view }
    }
}

/// Runs a query without what is closed to the reader. The metadata judges that on the same state as the query, so a folder
/// that is renamed meanwhile stays closed.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn ask_as<Q: Limited>(
    meta: &Meta,
    clearance: Option<Clearance<'_>>,
    query: Q,
) -> Result<Q::Answer, MetaError> {
    let Some(clearance) = clearance else { return meta.ask(query).await };
    let subjects = clearance.subjects();
    let known = clearance.folders.is_known.then(|| clearance.view_of(&subjects).verdicts.clone());
    let answer = meta.ask(AsReader { subjects, known, query: query.wrap() }).await?;
    Q::unwrap(answer).ok_or_else(|| MetaError::Unreachable("unexpected response to a listing".to_owned()))
}
