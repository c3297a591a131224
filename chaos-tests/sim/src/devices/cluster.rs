//! A simulated cluster: the production metadata machine behind a gateway in memory, and a network that loses questions and
//! answers.

mod backups;
mod changes;
mod matching;

pub use backups::Backup;

use super::{Planted, files::Files, people::Story};
use crate::{Rng, coverage::apply};
use async_trait::async_trait;
use bytes::Bytes;
use changes::{bytes_of, told, tree_command};
use holdfast_client_engine::{
    error::{Error, Result, plain},
    server::{Life, Listed, Receiving, Sending, Server},
    staging::segment_of,
};
use holdfast_client_link::{LinkError, failure};
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{BucketId, ChunkId, DomainId, NodeId, RequestId, VersionId},
    kv::{Durability, MemStore, Store},
};
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    command::{
        Changed, Command, Guarded, LogEntry, NewContent, NewObject, Outcome, Rejection, Request, TreeChange,
        Within,
    },
    list::{ListRequest, VersionItem, list_versions},
    names::{self, FileShown, Named},
    query,
    records::{Attributes, BucketConfig, Content, Etag, FILE, Versioning},
};
use holdfast_proto::sync::{
    self, Change, Changes, File, FilePart, FoundVersion, KeepSegments, Name, NameChange, NamedVersion, Names,
    Outcome as Told, Piece, Properties, Range, SoughtFile, Version, VersionOf, change, failure::Code,
    name_change,
};
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    future::poll_fn,
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::Poll,
};

const BUCKET: BucketId = BucketId(1);

/// Names, and changes, in one answer: few, so that there are many pages.
const PAGE: usize = 6;

/// What is on the server.
pub struct Cluster {
    store: MemStore,
    log: Vec<Command>,
    starts: u64,
    /// The starts that it remembers.
    lives: Vec<String>,
    /// Devices whose calls fail until they ask which life this is.
    cut_off: BTreeSet<String>,
    /// Devices whose commits are refused, and as what.
    pub refused: BTreeMap<String, Code>,
    /// Devices whose share has ended.
    pub unshared: BTreeSet<String>,
    /// The number of the share of each device that is a guest.
    pub grants: BTreeMap<String, u64>,
    /// What devices have sent since the gateway was started.
    sent: HashMap<String, HashMap<ChunkId, Bytes>>,
    /// What they have staged, by device and name.
    staged: HashMap<(String, Vec<u8>), Vec<u8>>,
    /// All contents that a commit brought, for ever.
    pub contents: BTreeSet<Vec<u8>>,
    /// Contents that each file had, and those that files had again, which nobody wrote again: nobody writes one twice.
    had: BTreeMap<u64, BTreeSet<Vec<u8>>>,
    pub again: BTreeMap<Vec<u8>, NodeId>,
    pub commits: usize,
    /// How often something of each path was fetched.
    pub fetched: BTreeMap<Vec<u8>, usize>,
    pub lost_answers: usize,
    /// How many in a hundred questions or answers are lost.
    pub loss: u64,
    /// Changes in one commit.
    pub changes_max: usize,
    pub planted: Planted,
    /// Happens when chunks come next, before their sender hears so.
    pub during_upload: Option<Box<dyn FnOnce() + Send>>,
    rng: Rng,
    story: Story,
}

impl Cluster {
    pub fn new(rng: Rng, story: Story) -> Self {
        let mut cluster = Self {
            store: MemStore::default(),
            log: Vec::new(),
            starts: 1,
            lives: vec![1.to_string()],
            cut_off: BTreeSet::new(),
            refused: BTreeMap::new(),
            unshared: BTreeSet::new(),
            grants: BTreeMap::new(),
            sent: HashMap::new(),
            staged: HashMap::new(),
            contents: BTreeSet::new(),
            during_upload: None,
            had: BTreeMap::new(),
            again: BTreeMap::new(),
            commits: 0,
            fetched: BTreeMap::new(),
            lost_answers: 0,
            loss: 0,
            changes_max: usize::MAX,
            planted: Planted::Nothing,
            rng,
            story,
        };
        cluster.run(Command::RaiseClusterVersion { version: CLUSTER_VERSION });
        let config = BucketConfig { versioning: Versioning::Enabled, ..BucketConfig::default() };
        let (name, chunker) = ("docs".to_owned(), ChunkerProfile::V1);
        cluster.run(Command::MakeBucket { name, domain: DomainId(1), chunker, config });
        cluster
    }

    fn run(&mut self, command: Command) -> Outcome {
        self.log.push(command.clone());
        let index = self.log.len() as u64;
        let id = RequestId::new(5_000_000, index);
        let requests = vec![Request { id: Some(id), command }];
        let entry = LogEntry { stamp_ms: 5_000_000 + index, elapsed_ms: 1, requests };
        let mut applied = apply(&self.store, index, Some(entry)).expect("memory reads");
        self.store.write(&applied.batch, Durability::Synced).expect("memory writes");
        applied.outcomes.pop().expect("an outcome")
    }

    /// The gateway is killed, and started again.
    pub fn restart(&mut self) {
        self.starts += 1;
        self.lives.push(self.starts.to_string());
        self.sent.clear();
        // It was away for days.
        if self.starts.is_multiple_of(3) {
            self.staged.clear();
        }
    }

    /// Where the journal ends.
    pub fn head(&self) -> u64 {
        query::usage(&self.store, BUCKET).expect("memory reads").unwrap_or_default().journal_next
    }

    /// All names, with their paths.
    fn paths(&self) -> Vec<(String, Named)> {
        let page = names::names(&self.store, BUCKET, b"", b"", usize::MAX).expect("memory reads");
        let by_node: BTreeMap<NodeId, &Named> = page.names.iter().map(|named| (named.node, named)).collect();
        let mut paths = Vec::new();
        for named in &page.names {
            let (mut path, mut at) = (vec![named.name.clone()], named.parent);
            while let Some(above) = by_node.get(&at) {
                path.push(above.name.clone());
                at = above.parent;
            }
            path.reverse();
            paths.push((String::from_utf8_lossy(&path.join(&b'/')).into_owned(), named.clone()));
        }
        paths
    }

    /// When each file was modified, and each directory of which that is known.
    pub fn times(&self) -> Vec<(String, i64)> {
        let time = |(path, named): (String, Named)| {
            let Some(file) = &named.file else { return Some((path, self.show(named).mtime_ns?)) };
            let properties = read(file.described.as_deref());
            Some((path, properties.mtime_ns.filter(|_| !properties.link)?))
        };
        self.paths().into_iter().filter_map(time).collect()
    }

    fn show(&self, named: Named) -> Name {
        let mtime_ns = names::time_of(&self.store, BUCKET, &named).expect("memory reads");
        Name {
            node: named.node.0,
            parent: named.parent.0,
            name: named.name,
            file: named.file.map(show_file),
            totals: None,
            mtime_ns,
        }
    }

    /// How many chunks all devices have sent, committed or not.
    pub fn chunks_sent(&self) -> usize {
        self.sent.values().map(HashMap::len).sum()
    }

    /// The bytes of chunks that a device has sent, one behind another.
    fn sent(&self, device: &str, chunks: impl Iterator<Item = ChunkId>) -> Result<Vec<u8>> {
        let found = chunks.map(|id| self.sent.get(device)?.get(&id).cloned());
        Ok(found.collect::<Option<Vec<Bytes>>>().ok_or_else(gone)?.concat())
    }

    /// All names, as paths: directories, and files with what they hold.
    pub fn tree(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (path, named) in self.paths() {
            lines.push(match &named.file {
                None => format!("{path}/"),
                Some(file) => {
                    let properties = read(file.described.as_deref());
                    let bytes = self.bytes(named.node, file.version).unwrap_or_default();
                    let text = String::from_utf8_lossy(&bytes).into_owned();
                    match (properties.link, properties.executable) {
                        (true, _) => format!("{path}>{text}"),
                        (false, true) => format!("{path}={text}*"),
                        (false, false) => format!("{path}={text}"),
                    }
                }
            });
        }
        lines.sort();
        lines
    }

    /// Restores a file from the trash, as the web app does. Whether the machine accepted that.
    pub fn undelete(&mut self, path: &str, node: NodeId) -> bool {
        let changes =
            vec![Guarded { change: TreeChange::Undelete { path: path.into(), node }, within: None }];
        self.run(tree_command("browser", Some(self.log.len() as u64), changes)).accepted().is_ok()
    }

    /// Which node has each path.
    pub fn nodes(&self) -> BTreeMap<String, NodeId> {
        self.paths().into_iter().map(|(path, named)| (path, named.node)).collect()
    }

    fn bytes(&self, node: NodeId, version: VersionId) -> Option<Vec<u8>> {
        query::inline(&self.store, BUCKET, node, version).expect("memory reads")
    }

    /// The version that a path leads to, or an older one of the same file.
    fn version(&self, path: &[u8], of: Option<VersionOf>) -> Result<(NodeId, VersionId, File)> {
        let missing = || refused(Code::NotFound, "there is no such file, or no such version of it");
        let (node, newest) =
            query::entry(&self.store, BUCKET, path).expect("memory reads").ok_or_else(missing)?;
        let id = match of {
            Some(of) if of.node != node.0 => return Err(missing()),
            Some(of) => VersionId(of.version),
            None => newest.version,
        };
        let found = query::version(&self.store, BUCKET, node, id).expect("memory reads");
        let (version, extra) = found.filter(|(_, extra)| !extra.marker).ok_or_else(missing)?;
        if !matches!(version.content, Content::Inline) {
            return Err(missing());
        }
        let described = extra.documents.get(FILE).cloned();
        let (bytes, modified_ms) = (version.bytes, version.modified_ms);
        let shown = FileShown { version: id, bytes, modified_ms, content: None, described };
        Ok((node, id, show_file(shown)))
    }

    fn commit(&mut self, device: &str, changes: Vec<NameChange>) -> Result<Vec<Told>> {
        assert!(changes.len() <= self.changes_max, "{device} commits {} changes", changes.len());
        let brings = |change: &NameChange| matches!(change.change, Some(name_change::Change::Put(_)));
        // A quota stops only what takes room.
        let is_meant = |code: &&Code| **code != Code::Quota || changes.iter().any(brings);
        if let Some(code) = self.refused.get(device).filter(is_meant) {
            return Err(refused(*code, "this device may not do that for now"));
        }
        let (mut planned, mut contents) = (Vec::new(), Vec::new());
        for change in changes {
            let guard =
                |within: sync::Within| within.node.map_or(Within::There, |node| Within::Node(NodeId(node)));
            let within = change.within.map(guard);
            planned.push(Guarded { change: self.plan(device, change, &mut contents)?, within });
        }
        let puts: Vec<Option<(Vec<u8>, bool)>> =
            planned.iter().map(|guarded| bytes_of(&guarded.change)).collect();
        let what: Vec<String> = planned.iter().map(|guarded| told(&guarded.change)).collect();
        let what = what.join(", ");
        if self.planted == Planted::AcknowledgedUnmade && self.rng.chance(5) {
            let none = Told { node: self.rng.below(1 << 32), version: Some(self.rng.below(1 << 32)) };
            return Ok(vec![none; planned.len()]);
        }
        let outcome = self.run(tree_command(device, None, planned));
        self.story.tell(device, &format!("commits {what}: {outcome:?}"));
        let changed = match outcome.accepted() {
            Ok(Outcome::Changed(changed)) => changed,
            Ok(_) => return plain("the machine answers something else"),
            Err(rejection) => {
                let overtaken = matches!(rejection, Rejection::Overtaken { .. });
                let code = if overtaken { Code::Overtaken } else { Code::Invalid };
                return Err(refused(code, &rejection.to_string()));
            }
        };
        for (put, changed) in puts.into_iter().zip(&changed) {
            let Some((bytes, was_there)) = put else { continue };
            let is_new = self.had.entry(changed.node.0).or_default().insert(bytes.clone());
            // What is made anew where it was deleted may be what somebody has kept.
            if was_there && !is_new {
                self.again.insert(bytes, changed.node);
            }
        }
        self.commits += 1;
        self.contents.extend(contents);
        let answer = |changed: &Changed| {
            let version = changed.version.map(|version| version.0);
            Told { node: changed.node.0, version }
        };
        Ok(changed.iter().map(answer).collect())
    }

    fn plan(&self, device: &str, change: NameChange, contents: &mut Vec<Vec<u8>>) -> Result<TreeChange> {
        let on = |of: VersionOf| (NodeId(of.node), VersionId(of.version));
        let none = || refused(Code::Malformed, "a change that is none");
        Ok(match change.change.ok_or_else(none)? {
            name_change::Change::MakeDirectory(make) => TreeChange::MakeDirectory { path: make.path },
            name_change::Change::Put(put) => {
                let ids = put.chunks.iter().filter_map(|chunk| ChunkId::from_slice(&chunk.id));
                let mut bytes = self.sent(device, ids)?;
                for segment in put.segments {
                    bytes.extend(self.staged.get(&(device.to_owned(), segment.content)).ok_or_else(gone)?);
                }
                contents.push(bytes.clone());
                let object = NewObject {
                    bytes: bytes.len() as u64,
                    etag: Etag::Md5([0; 16]),
                    content: NewContent::Inline(bytes),
                    attributes: Attributes::default(),
                    checksum: None,
                    parts: Vec::new(),
                };
                let extra = names::described(write(&put.properties.unwrap_or_default()));
                TreeChange::Put { path: put.path, on: put.on.map(on), object: Box::new(object), extra }
            }
            name_change::Change::Move(moved) => {
                TreeChange::Move { node: NodeId(moved.node), from: moved.from, to: moved.to }
            }
            name_change::Change::Describe(wanted) => TreeChange::Describe {
                path: wanted.path,
                on: on(wanted.on.ok_or_else(none)?),
                name: FILE.to_owned(),
                text: write(&wanted.properties.unwrap_or_default()),
            },
            name_change::Change::Touch(touch) => {
                let on = on(touch.on.ok_or_else(none)?);
                let mut extra = query::extra(&self.store, BUCKET, on.0, on.1).expect("memory reads");
                let was = extra.documents.remove(FILE);
                let text = write(&Properties { mtime_ns: Some(touch.mtime_ns), ..read(was.as_deref()) });
                TreeChange::Redescribe { path: touch.path, on, was, text }
            }
            name_change::Change::TouchDirectory(sync::TouchDirectory { node, path, mtime_ns }) => {
                TreeChange::TouchDirectory { node: NodeId(node), path, mtime_ns }
            }
            name_change::Change::RemoveFile(remove) => {
                TreeChange::RemoveFile { path: remove.path, on: on(remove.on.ok_or_else(none)?) }
            }
            name_change::Change::RemoveDirectory(remove) => {
                TreeChange::RemoveDirectory { node: NodeId(remove.node), path: remove.path }
            }
        })
    }

    /// What a version holds, as one chunk.
    fn chunks(&self, node: NodeId, version: VersionId) -> Vec<(ChunkId, Bytes)> {
        let bytes = self.bytes(node, version).unwrap_or_default();
        if bytes.is_empty() { Vec::new() } else { vec![(ChunkId::of(&bytes), bytes.into())] }
    }
}

fn gone() -> Error {
    refused(Code::ChunksGone, "chunks that it leans on were not sent")
}

fn refused(code: Code, text: &str) -> Error {
    LinkError::Refused(failure(code, text)).into()
}

/// The document of a file; what is in it is a gateway's own matter.
fn write(properties: &Properties) -> Option<String> {
    let Properties { mtime_ns, executable, link } = *properties;
    Some(format!("{} {executable} {link}", mtime_ns.unwrap_or_default()))
}

fn read(document: Option<&str>) -> Properties {
    let mut words = document.unwrap_or_default().split(' ');
    Properties {
        mtime_ns: words.next().and_then(|word| word.parse().ok()),
        executable: words.next() == Some("true"),
        link: words.next() == Some("true"),
    }
}

fn show_file(file: FileShown) -> File {
    let Properties { mtime_ns, executable, link } = read(file.described.as_deref());
    File {
        version: file.version.0,
        bytes: file.bytes,
        modified_ms: file.modified_ms,
        content: file.content.map(|content| content.to_vec()),
        mtime_ns,
        executable,
        link,
    }
}

/// The cluster, as one device calls it.
#[derive(Clone)]
pub struct Door {
    pub cluster: Arc<Mutex<Cluster>>,
    pub device: String,
    /// Whoever calls may be killed.
    pub files: Files,
}

impl Door {
    pub fn cluster(&self) -> MutexGuard<'_, Cluster> {
        self.cluster.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A call: others go on before it is heard and before it is answered, and it may get lost both ways.
    async fn call<T>(&self, what: impl FnOnce(&mut Cluster) -> Result<T>) -> Result<T> {
        self.on_its_way().await?;
        if self.cluster().unshared.contains(&self.device) {
            return Err(refused(Code::NotFound, "the folder is no longer shared with you"));
        }
        let done = what(&mut self.cluster());
        self.on_its_way().await?;
        done
    }

    async fn on_its_way(&self) -> Result<()> {
        let mut turns = self.cluster().rng.below(3);
        poll_fn(|context| {
            if turns == 0 {
                return Poll::Ready(());
            }
            turns -= 1;
            context.waker().wake_by_ref();
            Poll::Pending
        })
        .await;
        self.files.step();
        let mut cluster = self.cluster();
        let loss = cluster.loss;
        if cluster.cut_off.contains(&self.device) || loss > 0 && cluster.rng.chance(loss) {
            cluster.lost_answers += 1;
            return Err(LinkError::Io(io::ErrorKind::ConnectionReset.into()).into());
        }
        Ok(())
    }
}

#[async_trait]
impl Server for Door {
    fn copy_author(&self) -> String {
        self.device.clone()
    }

    async fn life(&self) -> Result<Life> {
        self.cluster().cut_off.remove(&self.device);
        self.call(|cluster| Ok(Life::new("epoch".to_owned(), cluster.lives.clone(), 0))).await
    }

    async fn names(&self, _space: &str, after: Vec<u8>) -> Result<Names> {
        self.call(|cluster| {
            let page = names::names(&cluster.store, BUCKET, b"", &after, PAGE).expect("memory reads");
            let names = page.names.into_iter().map(|named| cluster.show(named)).collect();
            Ok(Names { names, after: page.after, cursor: page.journal, space: 1, node: 0 })
        })
        .await
    }

    async fn changes(&self, _space: &str, cursor: u64, _mark: u64) -> Result<Changes> {
        self.call(|cluster| {
            let page = names::changes(&cluster.store, BUCKET, b"", cursor, PAGE).expect("memory reads");
            let shown = |change| match change {
                names::NameChange::Is(named) => change::Change::Is(cluster.show(named)),
                names::NameChange::Gone(node) => change::Change::Gone(node.0),
                names::NameChange::Moved(named) => change::Change::Moved(cluster.show(named)),
                names::NameChange::Passed(node) => change::Change::Passed(node.0),
                names::NameChange::Left(node) => change::Change::Left(node.0),
            };
            let shown = |change| Change { change: Some(shown(change)) };
            let mut changes: Vec<Change> = page.changes.into_iter().map(shown).collect();
            if cluster.planted == Planted::UnheardChanges && cluster.rng.chance(5) {
                changes.pop();
            }
            // Somebody was away for longer than the journal goes back.
            let lost = page.lost || cluster.rng.chance(2);
            let (cursor, head) = (page.next, page.head);
            let read_only = cluster.refused.get(&self.device) == Some(&Code::Denied);
            Ok(Changes {
                changes,
                cursor,
                head,
                lost,
                space: 1,
                versioned: true,
                read_only,
                grants: cluster.grants.get(&self.device).copied().into_iter().collect(),
                ..Changes::default()
            })
        })
        .await
    }

    async fn have(&self, _space: &str, chunks: &[ChunkId], versions: &[NamedVersion]) -> Result<Vec<bool>> {
        self.call(|cluster| {
            for named in versions {
                let Ok((node, version, _)) = cluster.version(&named.path, named.of) else { continue };
                let found = cluster.chunks(node, version);
                let sent = cluster.sent.entry(self.device.clone()).or_default();
                sent.extend(found.into_iter().filter(|(id, _)| chunks.contains(id)));
            }
            let sent = cluster.sent.get(&self.device);
            Ok(chunks.iter().map(|id| sent.is_some_and(|sent| sent.contains_key(id))).collect())
        })
        .await
    }

    async fn upload(&self, _space: &str, _bytes: u64) -> Result<Box<dyn Sending + '_>> {
        Ok(Box::new(Upward { door: self, chunks: Vec::new() }))
    }

    async fn keep_segments(&self, asked: KeepSegments) -> Result<Vec<bool>> {
        let names = asked.segments.into_iter().map(|segment| (self.device.clone(), segment.content));
        self.call(|cluster| Ok(names.map(|name| cluster.staged.contains_key(&name)).collect())).await
    }

    async fn stage(&self, _space: &str, chunks: &[(ChunkId, u32)], _: Option<FilePart>) -> Result<()> {
        self.call(|cluster| {
            let bytes = cluster.sent(&self.device, chunks.iter().map(|(id, _)| *id))?;
            cluster.staged.insert((self.device.clone(), segment_of(chunks).content), bytes);
            Ok(())
        })
        .await
    }

    async fn commit(&self, _space: &str, changes: Vec<NameChange>) -> Result<Vec<Told>> {
        self.call(|cluster| cluster.commit(&self.device, changes)).await
    }

    async fn manifest(&self, _space: &str, path: &[u8], of: Option<VersionOf>) -> Result<Listed> {
        self.call(|cluster| {
            let (node, version, file) = cluster.version(path, of)?;
            let chunks = cluster.chunks(node, version);
            let chunks = chunks.into_iter().map(|(id, bytes)| (id, bytes.len() as u32)).collect();
            Ok(Listed { node: node.0, file, chunks })
        })
        .await
    }

    async fn versions(&self, _space: &str, path: &[u8]) -> Result<Vec<Version>> {
        self.call(|cluster| {
            let (node, _, _) = cluster.version(path, None)?;
            let wanted = ListRequest { prefix: path.to_vec(), max: 1000, ..ListRequest::default() };
            let page = list_versions(&cluster.store, BUCKET, &wanted, None).expect("memory reads");
            let mine = page.items.into_iter().filter_map(|item| match item {
                VersionItem::Version(shown) if shown.key == path => Some(Version {
                    version: shown.id.0,
                    node: node.0,
                    bytes: shown.bytes,
                    modified_ms: shown.modified_ms,
                    deleted: shown.marker,
                    latest: shown.latest,
                    ..Version::default()
                }),
                VersionItem::Version(_) | VersionItem::CommonPrefix(_) => None,
            });
            Ok(mine.collect())
        })
        .await
    }

    async fn find_versions(&self, _space: &str, files: Vec<SoughtFile>) -> Result<Vec<FoundVersion>> {
        self.call(|cluster| Ok(cluster.find_versions(&files))).await
    }

    async fn fetch(
        &self,
        _space: &str,
        path: &[u8],
        of: VersionOf,
        ranges: Vec<Range>,
    ) -> Result<Box<dyn Receiving + '_>> {
        let pieces = self
            .call(|cluster| {
                let (node, version, _) = cluster.version(path, Some(of))?;
                *cluster.fetched.entry(path.to_vec()).or_default() += 1;
                let mut bytes = cluster.bytes(node, version).unwrap_or_default();
                // Some are damaged on their way.
                if let Some(first) = bytes.first_mut().filter(|_| cluster.loss > 0 && cluster.rng.chance(10))
                {
                    *first ^= 1;
                }
                let bytes = Bytes::from(bytes);
                let cut = |range: &Range| bytes.slice(range.start as usize..range.end as usize);
                Ok(ranges.iter().map(cut).rev().collect())
            })
            .await?;
        Ok(Box::new(Downward { door: self, pieces }))
    }

    async fn fetch_files(&self, _: &str, all: Vec<NamedVersion>) -> Result<Option<Box<dyn Receiving + '_>>> {
        let read = |cluster: &mut Cluster, file: &NamedVersion| {
            let (node, version, _) = cluster.version(&file.path, file.of).ok()?;
            *cluster.fetched.entry(file.path.clone()).or_default() += 1;
            Some(Bytes::from(cluster.bytes(node, version).unwrap_or_default()))
        };
        let mut pieces: Vec<Bytes> =
            self.call(|cluster| Ok(all.iter().map_while(|file| read(cluster, file)).collect())).await?;
        pieces.reverse();
        Ok(Some(Box::new(Downward { door: self, pieces })))
    }

    async fn signatures(&self, _: &str, _: &[u8], _: VersionOf, _: Vec<Range>) -> Result<Vec<Bytes>> {
        Err(refused(Code::Invalid, "files here are too small for deltas"))
    }
}

struct Upward<'a> {
    door: &'a Door,
    chunks: Vec<(ChunkId, Bytes)>,
}

#[async_trait]
impl Sending for Upward<'_> {
    async fn chunk(&mut self, id: ChunkId, data: Bytes) -> Result<()> {
        if ChunkId::of(&data) != id {
            return Err(refused(Code::Malformed, "a chunk is not what its id says"));
        }
        self.chunks.push((id, data));
        self.door.on_its_way().await
    }

    async fn delta(&mut self, _: ChunkId, _: Bytes, _: Piece) -> Result<()> {
        plain("files here have one chunk")
    }

    async fn finish(self: Box<Self>) -> Result<()> {
        let Self { door, chunks } = *self;
        let take = |cluster: &mut Cluster| {
            cluster.sent.entry(door.device.clone()).or_default().extend(chunks);
            cluster.during_upload.take().into_iter().for_each(|happen| happen());
            Ok(())
        };
        door.call(take).await
    }
}

struct Downward<'a> {
    door: &'a Door,
    /// The last comes first.
    pieces: Vec<Bytes>,
}

#[async_trait]
impl Receiving for Downward<'_> {
    async fn next(&mut self) -> Result<Option<Bytes>> {
        self.door.on_its_way().await?;
        Ok(self.pieces.pop())
    }
}
