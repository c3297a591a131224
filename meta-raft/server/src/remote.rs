//! One raft group, asked over the network: finds the leader, and tries again where that is safe.
//!
//! Every request may be sent twice: those with a name are carried out once, and the others change nothing the second
//! time. So a request goes on until it is answered or its patience ends, whoever leads meanwhile. Only a
//! known loss of the quorum ends it sooner.

mod batching;
mod gather;
mod nearby;
mod outage;
mod siblings;

pub use outage::in_background;

use crate::{
    BucketChange, MetaError, MetaHandle, PartitionMembers, Reply, changes::SharedTopology, conditions,
    gate::Gated, health_delta::Report, partitions::wire, room::Room,
};
use arc_swap::{ArcSwap, ArcSwapOption};
use batching::Batcher;
use bytes::Bytes;
use futures::{StreamExt, future::Either, stream::FuturesUnordered};
use holdfast_boxed::boxed;
use holdfast_core::{
    buffer::BufferPool,
    codec,
    ids::{HostId, PartitionId},
    kv::KvError,
    roles::Role,
};
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    ask::{
        AnyAnswer, Ask, BucketsChanged, HeaderNow, Question, Topology, TopologyBefore3, TopologyBefore6,
        TopologyBefore21, TopologyNow, TopologyUnless,
    },
    changes::{BucketChanges, ChangeCursor},
    cluster_version::BATCHED_LOOKUPS,
    command::{self, Outcome, Request},
};
use holdfast_net::{NetError, Remote, RetryBudget, Target, Tls, trace::Span};
use holdfast_proto::{
    self as proto, DeviceExceptions, HealthDelta, HealthNow, Message, call::Method, failure::Code, reply,
};
use nearby::Nearby;
use outage::Outage;
use std::{
    any::Any,
    collections::BTreeMap,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU32, AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::{Semaphore, mpsc, oneshot, watch},
    time::Instant,
};

/// How long a request goes on looking for somebody who answers.
const PATIENCE: Duration = Duration::from_secs(20);

/// How long one member may take.
const TRY: Duration = Duration::from_secs(3);

/// A member that left a call unanswered is passed over for so long, where there are others.
const SILENT: Duration = Duration::from_secs(10);

/// How long a seed may take to say whether it leads.
const FIND: Duration = Duration::from_secs(1);

/// The pause between rounds over all members.
const PAUSE: Duration = Duration::from_millis(40);

/// Submissions that share a call.
const BATCH: usize = 256;

/// Calls with submissions that are under way at once.
const SUBMITS: usize = 8;

/// Bytes of requests that share a call, but for a single one: a frame takes no more than [`holdfast_net::PAYLOAD_MAX`].
const CALL_BYTES: usize = 4 << 20;

/// Submissions that wait.
const QUEUE: usize = 16_384;

/// Calls to one partition other than the root. Partitions share connections, which one without a quorum must not fill.
const PARTITION_CALLS: usize = 64;

struct Job {
    requests: Vec<Request>,
    bytes: usize,
    span: Span,
    outage: Outage,
    answer: oneshot::Sender<Result<Vec<Outcome>, MetaError>>,
}

/// Cuts requests into parts that fit a call each, with their bytes.
fn parts_of(requests: Vec<Request>) -> Vec<(Vec<Request>, usize)> {
    let mut parts: Vec<(Vec<Request>, usize)> = Vec::new();
    for request in requests {
        let bytes = codec::encoded_len(&request);
        match parts.last_mut().filter(|(_, before)| before + bytes <= CALL_BYTES) {
            Some((part, before)) => {
                part.push(request);
                *before += bytes;
            }
            None => parts.push((vec![request], bytes)),
        }
    }
    parts
}

struct Inner {
    partition: PartitionId,
    calls: Semaphore,
    /// Selects the member that answers lookups. While it is 0, the leader does.
    reader: AtomicUsize,
    nearby: Nearby,
    tls: Tls,
    pool: BufferPool,
    seeds: Vec<Remote>,
    members: ArcSwap<BTreeMap<HostId, Remote>>,
    /// Who led when last heard; 0 where unknown.
    leader: AtomicU64,
    turn: AtomicUsize,
    /// When members, by their addresses, last left a call unanswered.
    silent: ArcSwap<BTreeMap<String, Instant>>,
    /// The version that all members understand, as last heard; 0 where it is not known.
    version: AtomicU32,
    /// As it was last read.
    topology: ArcSwapOption<SharedTopology>,
    /// The last health report, which the next one is a delta against.
    health: ArcSwap<Report>,
    retries: RetryBudget,
    is_quorum_lost: watch::Sender<bool>,
    started: Instant,
    /// See [`crate::Meta::shared`].
    shared: OnceLock<Arc<dyn Any + Send + Sync>>,
}

/// One partition's members behind the network. Cheap to clone.
#[derive(Clone)]
pub struct GroupClient {
    inner: Arc<Inner>,
    queue: mpsc::Sender<Job>,
    lookups: Batcher,
    /// The members in this process.
    pub(crate) local: PartitionMembers,
}

impl GroupClient {
    /// The metadata whose members are at `seeds`, at least one of them. Must be called within a runtime.
    pub(crate) fn start(tls: Tls, seeds: &[String], pool: BufferPool) -> Self {
        Self::start_for(PartitionId::ROOT, tls, seeds, pool, PartitionMembers::default())
    }

    fn start_for(
        partition: PartitionId,
        tls: Tls,
        seeds: &[String],
        pool: BufferPool,
        local: PartitionMembers,
    ) -> Self {
        let seed = |address: &String| {
            Remote::new(tls.clone(), Target::Any(Role::Meta), address.clone(), pool.clone())
        };
        let inner = Arc::new(Inner {
            partition,
            calls: Semaphore::new(if partition.is_root() { Semaphore::MAX_PERMITS } else { PARTITION_CALLS }),
            reader: AtomicUsize::new(0),
            nearby: Nearby::default(),
            seeds: seeds.iter().map(seed).collect(),
            tls,
            pool,
            members: ArcSwap::default(),
            leader: AtomicU64::new(0),
            turn: AtomicUsize::new(0),
            silent: ArcSwap::default(),
            version: AtomicU32::new(0),
            topology: ArcSwapOption::empty(),
            health: ArcSwap::default(),
            retries: RetryBudget::default(),
            is_quorum_lost: watch::Sender::new(false),
            started: Instant::now(),
            shared: OnceLock::new(),
        });
        let (queue, jobs) = mpsc::channel(QUEUE);
        tokio::spawn(run(inner.clone(), jobs));
        Self { lookups: Batcher::start(inner.clone()), inner, queue, local }
    }

    pub(crate) fn shared<T: Any + Default + Send + Sync>(&self) -> Arc<T> {
        self.inner.shared.get_or_init(|| Arc::new(T::default())).clone().downcast().unwrap_or_default()
    }

    /// The connections to the members, the leader first and those that failed last.
    pub fn members(&self) -> Vec<Remote> {
        let leader = HostId(self.inner.leader.load(Ordering::Relaxed));
        let mut members: Vec<_> =
            self.inner.members.load().iter().map(|(id, member)| (*id, member.clone())).collect();
        members.sort_by_key(|(id, member)| (member.is_down(), *id != leader));
        members.into_iter().map(|(_, member)| member).collect()
    }

    /// Asks all seeds at once which one leads, unless the members are known. A new client otherwise tries them in turn, and
    /// waits for [`TRY`] at each host that is switched off.
    pub async fn find_leader(&self) {
        let inner = &*self.inner;
        if inner.seeds.len() < 2 || !inner.members.load().is_empty() {
            return;
        }
        let ask = |turn: usize| {
            let request = proto::Health { exceptions_only: false, since: Some(inner.health.load().cursor) };
            async move { (turn, inner.seeds[turn].call(Method::Health(request), Bytes::new(), FIND).await) }
        };
        let mut answers: FuturesUnordered<_> = (0..inner.seeds.len()).map(ask).collect();
        while let Some((turn, answer)) = answers.next().await {
            match answer {
                Ok((reply::Result::Health(health), _)) if health.leads => {
                    inner.leader.store(health.leader, Ordering::Relaxed);
                    inner.turn.store(turn, Ordering::Relaxed);
                    return;
                }
                Ok(_) => {}
                Err(_) => inner.fell_silent(&inner.seeds[turn]),
            }
        }
    }

    fn only_voter(&self) -> Option<Arc<MetaHandle>> {
        self.local_member().filter(|member| member.leads_alone())
    }

    pub(crate) fn local_member(&self) -> Option<Arc<MetaHandle>> {
        self.local.get(self.inner.partition)
    }

    /// See [`crate::MetaHandle::submit`].
    ///
    /// # Errors
    /// The future's: where nobody answered in time, when it is unknown whether the requests are carried out.
    pub(crate) fn submit(
        &self,
        requests: Vec<Request>,
    ) -> impl Future<Output = Result<Vec<Outcome>, MetaError>> + Send + use<> {
        match self.only_voter() {
            Some(member) => Either::Left(member.submit(requests)),
            None => Either::Right(self.send(requests)),
        }
    }

    fn send(
        &self,
        requests: Vec<Request>,
    ) -> impl Future<Output = Result<Vec<Outcome>, MetaError>> + Send + use<> {
        let mut gated = Gated::new(requests, self.inner.version.load(Ordering::Acquire), Room::All);
        let parts = parts_of(std::mem::take(&mut gated.allowed));
        // All of them are queued, or none.
        let queued = self.inner.next_outage().and_then(|outage| {
            let places = self.queue.try_reserve_many(parts.len()).map_err(|error| match error {
                mpsc::error::TrySendError::Full(()) => MetaError::Busy,
                mpsc::error::TrySendError::Closed(()) => MetaError::Stopped,
            })?;
            let queue = |(place, (requests, bytes)): (mpsc::Permit<'_, Job>, _)| {
                let (answer, outcome) = oneshot::channel();
                place.send(Job { requests, bytes, span: Span::current(), outage: outage.clone(), answer });
                outcome
            };
            Ok((places.zip(parts).map(queue).collect::<Vec<_>>(), outage))
        });
        async move {
            let mut outcomes = Vec::new();
            let (answers, outage) = queued?;
            for answer in answers {
                let answer = async { answer.await.map_err(|_| MetaError::Stopped)? };
                outcomes.extend(outage.clone().interrupt(answer).await?);
            }
            Ok(gated.merge(outcomes))
        }
    }

    /// The linearizable answer to a question.
    ///
    /// # Errors
    /// Where nobody answered in time.
    pub(crate) fn ask<Q: Question>(&self, question: Q) -> Reply<'_, Q::Answer> {
        Reply::new(self.answer(question.into()))
    }

    #[boxed(Sync)]
    pub(crate) async fn answer(&self, ask: Ask) -> Result<AnyAnswer, MetaError> {
        if let Some(member) = self.only_voter() {
            return member.answer(ask).await;
        }
        let encoded = self.inner.next_outage()?.interrupt(self.encoded_answer(&ask)).await?;
        Ok(ask.decode_answer(&encoded).map_err(KvError::from)?)
    }

    async fn encoded_answer(&self, ask: &Ask) -> Result<Bytes, MetaError> {
        let began = Instant::now();
        if self.inner.version.load(Ordering::Acquire) >= BATCHED_LOOKUPS
            && let Some(answer) = self.lookups.ask(ask).await
        {
            return Ok(Bytes::from(answer));
        }
        let payload = Bytes::from(ask.to_bytes());
        if let Some(member) = self.inner.nearby_reader()
            && let Some(answer) = self.inner.ask_nearby(&member, payload.clone(), false).await
        {
            return Ok(answer);
        }
        let patience = PATIENCE.saturating_sub(began.elapsed());
        Ok(self.inner.call(Method::Ask(proto::Ask::default()), payload, patience).await?.1)
    }

    /// See [`crate::Meta::has_version`].
    pub(crate) async fn has_version(&self, version: u32) -> Result<bool, MetaError> {
        if self.inner.version.load(Ordering::Acquire) < version {
            let now = self.ask(HeaderNow {}).await?.map_or(0, |header| header.cluster_version);
            self.inner.version.fetch_max(now, Ordering::AcqRel);
        }
        Ok(self.inner.version.load(Ordering::Acquire) >= version)
    }

    /// Calls whichever member answers, the leader first.
    ///
    /// # Errors
    /// Where nobody answered in time, or it was refused.
    pub async fn call(&self, method: Method, payload: Bytes) -> Result<reply::Result, MetaError> {
        Ok(self.inner.call(method, payload, PATIENCE).await?.0)
    }

    /// How the cluster is, as the leader sees it.
    ///
    /// # Errors
    /// Where nobody answered in time.
    pub async fn health(&self) -> Result<HealthNow, MetaError> {
        let health = self.ask_health().await?;
        if health.leads || health.leader == 0 {
            return Ok(health);
        }
        // What only the leader knows, it says, if it can be reached.
        self.inner.leader.store(health.leader, Ordering::Relaxed);
        self.ask_health().await
    }

    async fn ask_health(&self) -> Result<HealthNow, MetaError> {
        let unexpected = || MetaError::Refused("unexpected response to a health request".to_owned());
        let known = self.inner.health.load_full();
        let request = proto::Health { exceptions_only: false, since: Some(known.cursor) };
        let (answer, payload) = self.inner.call(Method::Health(request), Bytes::new(), PATIENCE).await?;
        let reply::Result::Health(health) = answer else { return Err(unexpected()) };
        // An older member has sent the whole report.
        if payload.is_empty() {
            return Ok(health);
        }
        let Some(report) = HealthDelta::decode(payload).ok().and_then(|delta| known.apply(delta)) else {
            self.inner.health.store(Arc::default());
            return Err(unexpected());
        };
        let health = HealthNow { hosts: report.hosts.clone(), devices: report.devices.clone(), ..health };
        self.inner.health.store(Arc::new(report));
        Ok(health)
    }

    /// The devices of `topology` that are down, nearly full or backed up, as any member sees them.
    ///
    /// # Errors
    /// If nobody answered in time.
    pub async fn device_exceptions(&self, topology: &Topology) -> Result<DeviceExceptions, MetaError> {
        let request = proto::Health { exceptions_only: true, since: None };
        let answer = self.call(Method::Health(request), Bytes::new()).await?;
        let reply::Result::Health(HealthNow { exceptions, hosts, devices, .. }) = answer else {
            return Err(MetaError::Refused("unexpected response to a health request".to_owned()));
        };
        Ok(exceptions.unwrap_or_else(|| conditions::exceptions(topology, &hosts, &devices)))
    }

    /// See [`crate::Meta::changed_buckets`].
    pub(crate) async fn changed_buckets(&self, after: ChangeCursor) -> Result<BucketChanges, MetaError> {
        if let Some(member) = self.only_voter() {
            return member.changed_buckets(BucketChange::Any, after).await;
        }
        match self.ask(BucketsChanged { after }).await {
            // A member of release 0.1.0 can only tell whether anything changed.
            Err(MetaError::Refused(_)) => {
                let index = self.ask(HeaderNow {}).await?.map_or(0, |header| header.applied_index);
                let cursor = ChangeCursor { run: 0, index };
                Ok(BucketChanges { cursor, buckets: (cursor == after).then(Vec::new) })
            }
            other => other,
        }
    }

    /// Tells all members something that needs no answer.
    pub fn tell_all(&self, method: &Method) {
        let members = self.inner.members.load();
        let members: Vec<Remote> =
            if members.is_empty() { self.inner.seeds.clone() } else { members.values().cloned().collect() };
        members.iter().for_each(|member| member.tell(method.clone(), Bytes::new()));
    }

    /// Tells all members something, and waits until each of them has heard it or `patience` is over.
    pub async fn say_to_all(&self, method: &Method, patience: Duration) {
        let members = self.inner.members.load();
        let heard = members.values().map(|member| member.call(method.clone(), Bytes::new(), patience));
        // Whoever cannot be reached finds out by the silence.
        let _heard = futures::future::join_all(heard).await;
    }

    /// Who belongs to the cluster, and what is where. It is fetched only if it has changed.
    ///
    /// # Errors
    /// Where nobody answered in time.
    pub(crate) async fn topology(&self) -> Result<Arc<Topology>, MetaError> {
        if let Some(member) = self.only_voter() {
            return member.topology().await;
        }
        self.watch_nearby_member();
        let known = self.inner.topology.load_full();
        let (digest, topology) =
            match self.ask(TopologyUnless { known: known.as_ref().map(|known| known.digest) }).await {
                Ok(Some(changed)) => changed,
                Ok(None) if let Some(known) = &known => return Ok(known.topology.clone()),
                Ok(None) | Err(MetaError::Refused(_)) => return Ok(Arc::new(self.whole_topology().await?)),
                Err(error) => return Err(error),
            };
        let topology = Arc::new(topology);
        self.inner.topology.store(Some(Arc::new(SharedTopology { digest, topology: topology.clone() })));
        Ok(topology)
    }

    async fn whole_topology(&self) -> Result<Topology, MetaError> {
        // A member of a version before, in the middle of an upgrade, does not know the later questions.
        match self.ask(TopologyNow {}).await {
            Err(MetaError::Refused(_)) => {}
            other => return other,
        }
        match self.ask(TopologyBefore21 {}).await {
            Err(MetaError::Refused(_)) => {}
            other => return other.map(Topology::from),
        }
        match self.ask(TopologyBefore6 {}).await {
            Err(MetaError::Refused(_)) => Ok(self.ask(TopologyBefore3 {}).await?.into()),
            other => other.map(Topology::from),
        }
    }

    /// Reads who belongs to the cluster, and speaks with its members from then on.
    ///
    /// # Errors
    /// Where nobody answered in time.
    pub(crate) async fn refresh(&self) -> Result<Arc<Topology>, MetaError> {
        let topology = self.topology().await?;
        if self.inner.version.load(Ordering::Acquire) < CLUSTER_VERSION {
            let version = self.ask(HeaderNow {}).await?.map_or(0, |header| header.cluster_version);
            self.inner.version.fetch_max(version, Ordering::AcqRel);
        }
        let known = self.inner.members.load();
        let mut members = BTreeMap::new();
        for (id, host) in topology.members() {
            let remote = known.get(&id).filter(|remote| remote.address() == host.address).cloned();
            let remote = remote.unwrap_or_else(|| {
                let Inner { tls, pool, .. } = &*self.inner;
                Remote::new(tls.clone(), Target::Host(id), host.address.clone(), pool.clone())
            });
            members.insert(id, remote);
        }
        self.inner.members.store(Arc::new(members));
        self.inner.nearby.follow(self.inner.tls.host(), &topology);
        Ok(topology)
    }
}

impl Inner {
    /// Whom to try now: the leader where it is known, or else whoever answered last, or the next one.
    fn pick(&self) -> Option<Remote> {
        let members = self.members.load();
        let leader = HostId(self.leader.load(Ordering::Relaxed));
        if let Some(remote) = members.get(&leader) {
            return Some(remote.clone());
        }
        // Whoever answered is asked again: what is sent on one connection keeps its order.
        let turn = self.turn.load(Ordering::Relaxed);
        // The seeds too: the members that were known may all be gone, and another be found where one of them was.
        let count = members.len() + self.seeds.len();
        let in_turn = || {
            let all = members.values().chain(&self.seeds).cycle().enumerate();
            all.skip(turn % count.max(1)).take(count)
        };
        let silent = self.silent.load();
        let is_silent =
            |remote: &&Remote| silent.get(remote.address()).is_some_and(|at| at.elapsed() < SILENT);
        let awake = in_turn().find(|(_, remote)| !is_silent(remote));
        let (place, remote) = awake.or_else(|| in_turn().next())?;
        // It stays its turn when the silent one may be asked again.
        let _another = self.turn.compare_exchange(turn, place, Ordering::Relaxed, Ordering::Relaxed);
        Some(remote.clone())
    }

    /// What to make of a failed try with a member: `None` where another may do better.
    fn learn(&self, from: &Remote, error: &NetError) -> Option<MetaError> {
        match error {
            NetError::Failed(failure) => match failure.code() {
                // It may be one that is leaving, which nobody knows the way to.
                Code::NotLeader if !self.members.load().contains_key(&HostId(failure.given)) => {
                    self.pass_over(from);
                }
                Code::NotLeader => self.leader.store(failure.given, Ordering::Relaxed),
                Code::Busy | Code::Stopping | Code::Internal => self.pass_over(from),
                // Its clock may say so before ours.
                Code::Deadline => self.fell_silent(from),
                Code::Unknown
                | Code::Unimplemented
                | Code::Denied
                | Code::BadRequest
                | Code::NotFound
                | Code::Damaged
                | Code::StaleEpoch
                | Code::Full
                | Code::Range
                | Code::Disk
                | Code::Index
                | Code::NoDevice
                | Code::Another => return Some(MetaError::Refused(failure.message.clone())),
            },
            NetError::Unreachable { .. }
            | NetError::Broken(_)
            | NetError::Deadline(_)
            | NetError::Protocol(_) => self.fell_silent(from),
        }
        None
    }

    /// It left a call unanswered: nobody asks it for a while, where there are others.
    fn fell_silent(&self, from: &Remote) {
        self.silent.rcu(|silent| {
            let mut silent = BTreeMap::clone(silent);
            silent.insert(from.address().to_owned(), Instant::now());
            silent
        });
        self.pass_over(from);
    }

    /// Somebody else is to be asked next. Who leads is forgotten only where it was this one: calls that waited for the leader
    /// before end long after another was found.
    fn pass_over(&self, from: &Remote) {
        let leader = self.leader.load(Ordering::Relaxed);
        let members = self.members.load();
        if members.get(&HostId(leader)).is_some_and(|remote| remote.address() == from.address()) {
            let _another = self.leader.compare_exchange(leader, 0, Ordering::Relaxed, Ordering::Relaxed);
        }
        self.turn.fetch_add(1, Ordering::Relaxed);
    }

    #[boxed(Sync)]
    async fn call(
        &self,
        method: Method,
        payload: Bytes,
        patience: Duration,
    ) -> Result<(reply::Result, Bytes), MetaError> {
        let deadline = Instant::now() + patience;
        let mut tries = 0;
        let Ok(_place) = tokio::time::timeout_at(deadline, self.calls.acquire()).await else {
            return Err(MetaError::Busy);
        };
        let method = wire::wrap(self.partition, method);
        loop {
            let Some(remote) = self.pick() else {
                return Err(MetaError::Unreachable("no address of a metadata member is known".to_owned()));
            };
            let error = match remote.call(method.clone(), payload.clone(), TRY).await {
                Ok(answer) => {
                    self.retries.succeeded();
                    return Ok(answer);
                }
                Err(error) => error,
            };
            if let Some(refused) = self.learn(&remote, &error) {
                return Err(refused);
            }
            if Instant::now() + PAUSE >= deadline {
                return Err(self.unreachable(&error));
            }
            tries += 1;
            // A hint is followed at once; a whole round without an answer is followed by a pause.
            if tries % self.members.load().len().max(self.seeds.len()).max(1) == 0 {
                tokio::time::sleep(PAUSE).await;
            }
            while let Err(wait) = self.retries.take(self.started.elapsed()) {
                if Instant::now() + wait >= deadline {
                    return Err(self.unreachable(&error));
                }
                tokio::time::sleep(wait).await;
            }
        }
    }
}

/// Sends submissions, in order, many to a call.
async fn run(inner: Arc<Inner>, mut jobs: mpsc::Receiver<Job>) {
    let permits = Arc::new(Semaphore::new(SUBMITS));
    while let Some(first) = jobs.recv().await {
        let Ok(permit) = permits.clone().acquire_owned().await else { return };
        gather::gather(&jobs).await;
        let mut bytes = first.bytes;
        let mut batch = vec![first];
        while batch.len() < BATCH
            && bytes <= CALL_BYTES
            && let Ok(job) = jobs.try_recv()
        {
            bytes += job.bytes;
            batch.push(job);
        }
        // A write whose caller has had its error is not sent any more: it could overwrite that caller's next write.
        batch.retain(|job| !job.outage.has_begun());
        if batch.is_empty() {
            continue;
        }
        let outage = Outage::of_any(batch.iter().map(|job| &job.outage));
        let span = Span::first_of(batch.iter_mut().map(|job| &mut job.span));
        let mut counts = Vec::with_capacity(batch.len());
        let mut requests = Vec::new();
        for job in batch {
            counts.push((job.requests.len(), job.answer));
            requests.extend(job.requests);
        }
        let payload = Bytes::from(command::encode_requests(requests));
        // The first try is sent from here, so that calls leave in order.
        let method = || Method::Submit(proto::Submit {});
        let first = match inner.pick() {
            Some(remote) => Some((
                span.handle()
                    .wrap(remote.start(wire::wrap(inner.partition, method()), payload.clone(), TRY))
                    .await,
                remote,
            )),
            None => None,
        };
        let inner = inner.clone();
        tokio::spawn(async move {
            let _permit = permit;
            let tried = match first {
                Some((started, remote)) => {
                    let answer = async { started?.answer().await }.await;
                    answer.map_err(|error| inner.learn(&remote, &error))
                }
                None => Err(None),
            };
            let answer = match tried {
                Ok(answer) => Ok(answer),
                Err(Some(refused)) => Err(refused),
                Err(None) => outage.interrupt(span.wrap(inner.call(method(), payload, PATIENCE))).await,
            };
            let outcomes = answer.and_then(|(_, bytes)| {
                command::decode_outcomes(&bytes).map_err(|error| MetaError::Store(error.into()))
            });
            match outcomes {
                Ok(outcomes) => {
                    let mut outcomes = outcomes.into_iter();
                    for (count, answer) in counts {
                        let _unheard = answer.send(Ok(outcomes.by_ref().take(count).collect()));
                    }
                }
                Err(error) => {
                    for (_, answer) in counts {
                        let _unheard = answer.send(Err(MetaError::Unreachable(error.to_string())));
                    }
                }
            }
        });
    }
}

#[cfg(test)]
mod tests;
