//! A member as the rest of its process sees it.

use crate::{
    MetaConfig, MetaError, MetaMetrics, Reply,
    changes::{BucketChange, Changes, SharedTopology},
    clocks::Clocks,
    driver::{Driver, GroupStatus, Input, Peers},
    gate::Gated,
    progress::Probe,
    proposals::Submission,
    reads::Reads,
    retention,
    room::{Room, Rooms},
    snapshots::{END, Snapshots},
    store::{MetaStore, State},
    watermark,
};
use crossbeam_channel::{Sender, TrySendError, bounded};
use holdfast_boxed::boxed;
use holdfast_core::{
    codec,
    history::LogPosition,
    ids::{HostId, PartitionId},
    kv::View,
};
use holdfast_kv::{BlockCache, Family, durable, fail_stop};
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    ask::{AnyAnswer, Ask, BucketsChanged, Question, Topology, TopologyNow, TopologyUnless},
    changes::{BucketChanges, ChangeCursor},
    command::{Outcome, Request},
    query,
    records::Header,
    scope::{Scope, Scoped},
};
use holdfast_meta_raft_pump::{
    LogError, LoggedEntry, MemberChange, MemberId, Pump, PumpConfig, RaftLog, read_entries,
};
use std::{
    collections::VecDeque,
    ops::ControlFlow,
    sync::{
        Arc, PoisonError, RwLock,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};
use tokio::sync::oneshot;

/// Inputs that wait for the thread; more are refused, and their clients told to slow down.
const QUEUE: usize = 65_536;

/// Table files up to this size are verified before serving; larger ones are verified by the auditor while serving.
const VERIFY_AT_START_BYTES: u64 = 256 << 20;

/// Ticks without a leader before an election: 0.6 to 1.2 s.
const ELECTION_TICKS: usize = 12;
const HEARTBEAT_TICKS: usize = 2;

/// A running member.
pub struct MetaNode {
    handle: MetaHandle,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

/// How others in the process use the metadata. Cheap to clone.
#[derive(Clone)]
pub struct MetaHandle {
    inner: Arc<Inner>,
    /// What it submits may use what others leave free.
    has_reserve: bool,
}

struct Inner {
    state: State,
    inputs: Sender<Input>,
    status: Arc<RwLock<GroupStatus>>,
    snapshots: Snapshots,
    metrics: MetaMetrics,
    log: Family,
    known: Arc<Known>,
    partition: PartitionId,
    /// The root's member in this process, if this is another partition's.
    root: Option<MetaHandle>,
    cache: BlockCache,
}

/// What a member's thread and those who use it tell each other.
pub struct Known {
    /// The last entry in the archive, and until when, in milliseconds since 1970, all is there.
    pub archived: AtomicU64,
    pub archived_until: AtomicU64,
    /// The last entry that the backup to a second site no longer needs.
    pub backed_up: AtomicU64,
    /// The version that all members understand.
    pub cluster_version: AtomicU32,
    pub rooms: Rooms,
    pub clocks: Arc<Clocks>,
    pub changes: Changes,
    /// Another member is silent, or was a moment ago.
    pub member_away: AtomicBool,
}

impl MetaNode {
    /// Opens the store in `config.dir`, checks it, and starts the member. The only member of a group leads when this
    /// returns.
    ///
    /// # Errors
    /// Where the store is damaged or incomplete. Nothing has been changed then.
    pub fn start(
        config: &MetaConfig,
        peers: Arc<dyn Peers>,
        metrics: MetaMetrics,
    ) -> Result<Self, MetaError> {
        Self::start_with(config, peers, metrics, PartitionId::ROOT, None)
    }

    /// [`Self::start`] for another partition. It shares the block cache of `root`, the root's member in this process.
    ///
    /// # Errors
    /// As that, and if the store is another partition's.
    pub fn start_partition(
        config: &MetaConfig,
        peers: Arc<dyn Peers>,
        id: PartitionId,
        root: &MetaHandle,
    ) -> Result<Self, MetaError> {
        let metrics = MetaMetrics::new(&prometheus::Registry::new()).expect("a new registry has no series");
        Self::start_with(config, peers, metrics, id, Some(root))
    }

    fn start_with(
        config: &MetaConfig,
        peers: Arc<dyn Peers>,
        metrics: MetaMetrics,
        partition: PartitionId,
        root: Option<&MetaHandle>,
    ) -> Result<Self, MetaError> {
        let io = |source| MetaError::Io { path: config.dir.clone(), source };
        durable::create_dir(&config.dir).map_err(io)?;
        let mark_path = config.dir.join("watermark");
        let mark = watermark::read(&mark_path)
            .map_err(|source| MetaError::Io { path: mark_path.clone(), source })?;
        let cache = root.map_or_else(|| BlockCache::new(&config.tuning), |root| root.inner.cache.clone());
        let mut store = MetaStore::open_with(&config.dir.join("db"), &config.tuning, &cache)?;
        if store.database.table_bytes() <= VERIFY_AT_START_BYTES {
            store.database.verify()?;
        }
        let me = config.member;
        let snapshots = Snapshots::new(me, config.boot, store.state.clone());
        let first = [me];
        let bootstrap: &[MemberId] = if config.founds { &first } else { &[] };
        let log = RaftLog::open(store.log.clone(), snapshots.clone(), bootstrap, mark)?;
        store.install(log.compacted())?;
        let header = query::header(&*store.state.read().unwrap_or_else(PoisonError::into_inner))?;
        if let Some(found) = header.as_ref().map(Header::partition).filter(|found| *found != partition) {
            return Err(io(std::io::Error::other(format!(
                "it holds partition {found}, and not partition {partition}"
            ))));
        }
        let version = header.map_or(0, |header| header.cluster_version);
        // It would apply what it does not know as something else, and its state would be another than the others'.
        if version > CLUSTER_VERSION {
            return Err(MetaError::Version(version));
        }
        let applied = match store.applied()? {
            Some(applied) => applied,
            // Nothing was ever applied: so it must begin where every log begins.
            None if log.compacted() <= 1 => log.compacted(),
            None => {
                let text =
                    format!("it begins after entry {}, but the metadata state is missing", log.compacted());
                return Err(LogError::Damaged(text).into());
            }
        };
        let pump_config = PumpConfig {
            id: me,
            election_ticks: ELECTION_TICKS,
            heartbeat_ticks: HEARTBEAT_TICKS,
            // Each member draws its own sequence of election timeouts.
            seed: me.0,
            applied,
            floor: config.floor,
        };
        let pump = Pump::new(&pump_config, log)?;
        let keeper = watermark::Keeper::start(&mark_path, mark).map_err(io)?;

        let disk_bytes = durable::space(&config.dir).map_err(io)?.0;
        let log_bytes = config.log_bytes.unwrap_or_else(|| retention::default_limit(disk_bytes));

        let (sender, receiver) = bounded(QUEUE);
        let status = Arc::new(RwLock::new(GroupStatus::default()));
        let inner = Inner {
            state: store.state.clone(),
            inputs: sender.clone(),
            status: status.clone(),
            snapshots,
            metrics: metrics.clone(),
            log: store.log.clone(),
            partition,
            root: root.cloned(),
            cache,
            known: Arc::new(Known {
                archived: AtomicU64::new(u64::MAX),
                archived_until: AtomicU64::default(),
                backed_up: AtomicU64::new(u64::MAX),
                cluster_version: AtomicU32::new(version),
                rooms: Rooms::default(),
                clocks: root.map_or_else(
                    || Arc::new(Clocks::new(HostId(me.0))),
                    |root| root.inner.known.clocks.clone(),
                ),
                changes: Changes::new(applied),
                member_away: AtomicBool::new(true),
            }),
        };
        let handle = MetaHandle { inner: Arc::new(inner), has_reserve: false };
        let stop = Arc::new(AtomicBool::new(false));
        let mut driver = Driver {
            me,
            term: pump.term(),
            pump,
            store,
            inputs: receiver,
            back: sender,
            peers,
            runtime: tokio::runtime::Handle::try_current().ok(),
            status,
            snapshots: handle.inner.snapshots.clone(),
            keeper,
            stop: stop.clone(),
            metrics,
            boot: config.boot,
            pending: VecDeque::new(),
            marks: 0,
            reads: Reads::default(),
            probe: Probe::default(),
            appended_bytes: 0,
            compacted_at: Instant::now(),
            log_bytes,
            applied,
            last_entry: Instant::now(),
            gathering: false,
            branch_term: 0,
            known: handle.inner.known.clone(),
            dir: config.dir.clone(),
        };
        driver.drain()?;
        // Applying the log can take long, which is no stall.
        driver.probe = Probe::default();
        driver.publish();
        let work = move || {
            let _alive = EndsWithPanic;
            driver.run();
        };
        let thread = thread::Builder::new().name("raft".to_owned()).spawn(work).map_err(io)?;
        Ok(Self { handle, stop, thread: Some(thread) })
    }

    pub fn handle(&self) -> MetaHandle {
        self.handle.clone()
    }
}

/// Ends the process with its thread: a member that takes part no more must not go on looking as if it did.
struct EndsWithPanic;

impl Drop for EndsWithPanic {
    fn drop(&mut self) {
        if thread::panicking() {
            fail_stop("the metadata thread", &"it panicked");
        }
    }
}

impl Drop for MetaNode {
    /// Stops the thread, whoever still holds a handle: what they submit is refused from then on.
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Release);
        let _is_awake_already = self.handle.send(Input::Wake).is_err();
        if let Some(thread) = self.thread.take() {
            while !thread.is_finished() {
                if self.handle.status().progress.is_hung() {
                    return tracing::error!("the metadata disk does not answer: stopping without it");
                }
                thread::sleep(Duration::from_millis(2));
            }
            // It does not panic: see above.
            let _ended = thread.join();
        }
    }
}

impl MetaHandle {
    pub fn partition(&self) -> PartitionId {
        self.inner.partition
    }

    /// The root's member in this process. Every metadata host has one.
    pub fn root(&self) -> &Self {
        self.inner.root.as_ref().unwrap_or(self)
    }

    /// The root answers the queries about its own records, such as identities and keys.
    fn answering(&self, query: &impl Scoped) -> &Self {
        if query.scope() == Scope::ROOT { self.root() } else { self }
    }

    /// The time that this member has spent applying entries.
    pub fn busy_time(&self) -> Duration {
        Duration::from_secs_f64(self.inner.metrics.apply_seconds.get_sample_sum())
    }

    /// The same for what keeps the metadata safe: where there is little room, it goes on.
    pub fn with_reserve(self) -> Self {
        Self { has_reserve: true, ..self }
    }

    fn send(&self, input: Input) -> Result<(), MetaError> {
        self.inner.inputs.try_send(input).map_err(|error| match error {
            TrySendError::Full(_) => MetaError::Busy,
            TrySendError::Disconnected(_) => MetaError::Stopped,
        })
    }

    /// Has the group agree on `requests` and apply them; durable when the future ends. They are queued, in order and
    /// behind what was queued before, when this returns: whoever submits next is behind them.
    ///
    /// # Errors
    /// The future's: [`MetaError::NotLeader`] and [`MetaError::Busy`] where they were not proposed; otherwise it is
    /// unknown whether they are applied.
    pub fn submit(
        &self,
        requests: Vec<Request>,
    ) -> impl Future<Output = Result<Vec<Outcome>, MetaError>> + Send + use<> {
        let (answer, outcome) = oneshot::channel();
        let room = if self.has_reserve { Room::All } else { self.inner.known.rooms.of_group() };
        let mut gated = Gated::new(requests, self.cluster_version(), room);
        let requests = std::mem::take(&mut gated.allowed);
        let queued = match requests.is_empty() {
            true => Ok(false),
            false => self.send(Input::Submit(Submission { requests, answer })).map(|()| true),
        };
        async move {
            let outcomes = if queued? { outcome.await.map_err(|_| MetaError::Stopped)?? } else { Vec::new() };
            Ok(gated.merge(outcomes))
        }
    }

    /// Submits one request; see [`MetaHandle::submit`].
    ///
    /// # Errors
    /// As [`MetaHandle::submit`].
    pub async fn request(&self, request: Request) -> Result<Outcome, MetaError> {
        self.submit(vec![request]).await?.pop().ok_or(MetaError::Stopped)
    }

    /// The version that all members understand, as far as this one has applied; 0 before anything is.
    pub fn cluster_version(&self) -> u32 {
        self.inner.known.cluster_version.load(Ordering::Acquire)
    }

    /// Whether this member leads and is the only voter.
    pub fn leads_alone(&self) -> bool {
        self.inner.status.read().unwrap_or_else(PoisonError::into_inner).alone
    }

    /// Bytes in the table files of this member's state and log.
    pub fn stored_bytes(&self) -> u64 {
        self.inner.log.database().table_bytes()
    }

    /// Waits until this member's state is as new as any that was acknowledged before the call.
    async fn catch_up(&self) -> Result<(), MetaError> {
        // Nobody else can have led since, and what was acknowledged is applied.
        if self.leads_alone() {
            return Ok(());
        }
        let (reader, ready) = oneshot::channel();
        self.send(Input::Read(reader))?;
        ready.await.map_err(|_| MetaError::Stopped)
    }

    /// The linearizable answer to a question.
    ///
    /// # Errors
    /// Where the state cannot be read, or the member stops.
    pub fn ask<Q: Question>(&self, question: Q) -> Reply<'_, Q::Answer> {
        Reply::new(self.answer(question.into()))
    }

    #[boxed(Sync)]
    pub(crate) async fn answer(&self, ask: Ask) -> Result<AnyAnswer, MetaError> {
        let member = self.answering(&ask);
        member.catch_up().await?;
        member.read(ask.is_single(), |view| ask.local_answer(view))
    }

    /// As [`MetaHandle::ask`], encoded.
    ///
    /// # Errors
    /// As [`MetaHandle::ask`].
    pub async fn ask_any(&self, ask: &Ask) -> Result<Vec<u8>, MetaError> {
        self.catch_up().await?;
        if let Ask::TopologyUnless(TopologyUnless { known }) = ask {
            let SharedTopology { digest, topology } = self.shared_topology()?;
            return Ok(codec::encode(&(Some(digest) != *known).then_some((digest, &*topology))));
        }
        if let Ask::BucketsChanged(BucketsChanged { after }) = ask {
            return Ok(codec::encode(&self.inner.known.changes.buckets(BucketChange::Any, *after)));
        }
        self.glance_any(ask)
    }

    /// As [`MetaHandle::glance`], encoded.
    pub(crate) fn glance_any(&self, ask: &Ask) -> Result<Vec<u8>, MetaError> {
        self.read(ask.is_single(), |view| ask.answer(view))
    }

    /// The topology, linearizable. It is the same allocation for as long as it does not change.
    ///
    /// # Errors
    /// As [`MetaHandle::ask`].
    pub async fn topology(&self) -> Result<Arc<Topology>, MetaError> {
        self.catch_up().await?;
        self.local_topology()
    }

    /// As [`MetaHandle::topology`], but what this member knows, which may be old.
    ///
    /// # Errors
    /// If the state cannot be read.
    pub fn local_topology(&self) -> Result<Arc<Topology>, MetaError> {
        Ok(self.shared_topology()?.topology)
    }

    fn shared_topology(&self) -> Result<SharedTopology, MetaError> {
        let read = || {
            TopologyNow {}.answer(&self.inner.state.read().unwrap_or_else(PoisonError::into_inner).snapshot())
        };
        Ok(self.inner.known.changes.topology(read)?)
    }

    /// The buckets that changed after a cursor, linearizable.
    ///
    /// # Errors
    /// If the member stops.
    pub async fn changed_buckets(
        &self,
        kind: BucketChange,
        after: ChangeCursor,
    ) -> Result<BucketChanges, MetaError> {
        self.catch_up().await?;
        Ok(self.inner.known.changes.buckets(kind, after))
    }

    /// Waits until this member has applied an entry after `index`.
    pub(crate) async fn applied_after(&self, index: u64) {
        self.inner.known.changes.applied_after(index).await;
    }

    /// Tells the log whether to keep entries for a member that is away.
    pub(crate) fn set_member_away(&self, is_away: bool) {
        self.inner.known.member_away.store(is_away, Ordering::Release);
    }

    /// What this member knows, which may be old.
    ///
    /// # Errors
    /// Where the state cannot be read.
    pub fn glance<Q: Question>(&self, question: &Q) -> Result<Q::Answer, MetaError> {
        self.answering(question).read(Q::SINGLE, |view| question.answer(view))
    }

    fn read<T>(
        &self,
        single: bool,
        read: impl FnOnce(&dyn View) -> Result<T, holdfast_core::kv::KvError>,
    ) -> Result<T, MetaError> {
        let state = self.inner.state.read().unwrap_or_else(PoisonError::into_inner);
        // A single read is consistent by itself.
        Ok(if single { read(&*state)? } else { read(&state.snapshot())? })
    }

    /// What room a member's disk has, as far as it was heard of.
    pub fn room_of(&self, member: HostId) -> Room {
        self.inner.known.rooms.of(member)
    }

    /// Another member says what room it has.
    pub fn note_room(&self, member: HostId, room: Room) {
        let _news = self.inner.known.rooms.note(member, room);
    }

    pub(crate) fn clocks(&self) -> &Clocks {
        &self.inner.known.clocks
    }

    /// What the group looks like from here.
    pub fn status(&self) -> GroupStatus {
        self.inner.status.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Whether a host belongs to the group, with a vote or without.
    pub fn is_member(&self, host: HostId) -> bool {
        let status = self.inner.status.read().unwrap_or_else(PoisonError::into_inner);
        [&status.voters, &status.learners, &status.leaving].iter().any(|members| members.contains(&host.0))
    }

    pub fn leads(&self) -> bool {
        self.inner.status.read().unwrap_or_else(PoisonError::into_inner).leads
    }

    /// Takes a message of another member.
    ///
    /// # Errors
    /// Where too much waits, or the member stopped: the message is lost, as on a network.
    pub fn receive(&self, message: Vec<u8>) -> Result<(), MetaError> {
        self.send(Input::Raft(message))
    }

    /// A page of a snapshot that is held for another member.
    ///
    /// # Errors
    /// Where the store cannot be read.
    pub fn snapshot_page(&self, snapshot: u64, after: &[u8]) -> Result<Option<Vec<u8>>, MetaError> {
        self.inner.snapshots.page(snapshot, after)
    }

    /// Proposes a change of members.
    ///
    /// # Errors
    /// Where this member does not lead, or another change is under way.
    pub async fn change(&self, change: MemberChange) -> Result<(), MetaError> {
        let (answer, result) = oneshot::channel();
        self.send(Input::Change(change, answer))?;
        result.await.map_err(|_| MetaError::Stopped)?
    }

    /// Keeps this member from leading with a log that ends before `floor`, and from voting for one. An only voter whose log
    /// reaches it leads when this returns.
    ///
    /// # Errors
    /// If the member is overloaded or has stopped.
    pub async fn set_floor(&self, floor: LogPosition) -> Result<(), MetaError> {
        let (answer, done) = oneshot::channel();
        self.send(Input::Floor(floor, answer))?;
        done.await.map_err(|_| MetaError::Stopped)
    }

    /// Hands leadership to another voter.
    ///
    /// # Errors
    /// Where the member stopped.
    pub fn transfer_leader(&self, to: MemberId) -> Result<(), MetaError> {
        self.send(Input::TransferLeader(to))
    }

    /// Committed entries behind `after`, up to some `bytes` of them; `None` where they were compacted away.
    ///
    /// # Errors
    /// Where the log cannot be read.
    pub fn entries(&self, after: u64, bytes: usize) -> Result<Option<Vec<LoggedEntry>>, MetaError> {
        let applied = self.inner.status.read().unwrap_or_else(PoisonError::into_inner).applied;
        Ok(read_entries(&self.inner.log, after + 1, applied, bytes)?)
    }

    /// Tells the log how far the archive is: what is behind that is not compacted away.
    pub fn archived(&self, upto: u64) {
        self.inner.known.archived.store(upto, Ordering::Release);
    }

    /// Keeps the entries after `upto` for the backup to a second site, within the same limit as for the archive.
    pub fn backed_up(&self, upto: u64) {
        self.inner.known.backed_up.store(upto, Ordering::Release);
    }

    /// Takes note that everything committed before a time, in milliseconds since 1970, is in the archive; 0 where this member
    /// does not know.
    pub fn archived_until(&self, unix_ms: u64) {
        self.inner.metrics.archived_until.set((unix_ms / 1000) as i64);
        self.inner.known.archived_until.store(unix_ms, Ordering::Release);
    }

    /// What [`Self::archived_until`] last noted.
    pub fn known_archived_until(&self) -> u64 {
        self.inner.known.archived_until.load(Ordering::Acquire)
    }

    /// Gives the state as it is now, in pages of up to some `bytes` and in key order, to `take` until that answers false.
    /// Blocks. Returns the last entry in the state.
    ///
    /// # Errors
    /// Where the state cannot be read.
    pub fn export(
        &self,
        bytes: usize,
        mut take: impl FnMut(Vec<(Vec<u8>, Vec<u8>)>) -> bool,
    ) -> Result<u64, MetaError> {
        let state = self.state();
        let view = state.uncached_snapshot();
        let index = query::header(&view)?.map_or(0, |header| header.applied_index);
        let (mut page, mut size, mut wanted) = (Vec::new(), 0, true);
        view.scan(&[], &END, &mut |key, value| {
            size += key.len() + value.len();
            page.push((key.to_vec(), value.to_vec()));
            if size >= bytes {
                size = 0;
                wanted = take(std::mem::take(&mut page));
            }
            if wanted { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        if wanted && !page.is_empty() {
            take(page);
        }
        Ok(index)
    }

    /// The state as it is here now.
    pub(crate) fn state(&self) -> Family {
        self.inner.state.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn metrics(&self) -> &MetaMetrics {
        &self.inner.metrics
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NoPeers;
    use holdfast_core::kv::{Batch, Durability, Store};
    use holdfast_meta_raft_machine::{
        apply,
        records::{Header, Record},
    };

    #[test]
    fn a_binary_that_is_older_than_the_cluster_does_not_serve() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let config = MetaConfig::new(dir.path().join("meta"), MemberId(1), true, [1; 16]);
        durable::create_dir(&config.dir).expect("it is made");
        let store = MetaStore::open(&config.dir.join("db"), &config.tuning).expect("a store");
        let state = store.state.read().expect("nobody panicked").clone();
        // An entry without commands writes the header alone.
        let applied = apply(&state, 2, None).expect("it is applied");
        let header = Header { cluster_version: CLUSTER_VERSION + 1, ..applied.header };
        let mut batch = Batch::default();
        applied.batch.iter().for_each(|(key, _)| batch.put(key.to_vec(), header.to_bytes()));
        state.write(&batch, Durability::Synced).expect("it is written");
        drop((state, store));
        let metrics = MetaMetrics::new(&prometheus::Registry::new()).expect("metrics");
        let started = MetaNode::start(&config, Arc::new(NoPeers), metrics);
        assert!(matches!(started, Err(MetaError::Version(version)) if version == CLUSTER_VERSION + 1));
    }
}
