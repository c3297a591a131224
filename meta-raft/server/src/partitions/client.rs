//! The client of a whole cluster's metadata. It sends each command and query to the partition that its scope names.

use crate::{GroupClient, MetaError, MetaHandle, PartitionMembers, Reply, audit_log::outside_action};
use arc_swap::ArcSwap;
use futures::future::Either;
use holdfast_boxed::boxed;
use holdfast_core::{
    buffer::BufferPool,
    ids::{ChunkId, DomainId, PartitionId, RequestId},
};
use holdfast_meta_raft_machine::{
    ask::{AnyAnswer, Ask, HeaderNow, PartitionsNow, Question, Topology},
    changes::{BucketChanges, ChangeCursor},
    cluster_version::PARTITIONS,
    command::{Command, Outcome, Request},
    partitions::Partitions,
    scope::{Scope, Scoped},
};
use holdfast_meta_raft_router::{Call, Groups, Router, needs_router};
use holdfast_net::Tls;
use std::{
    ops::Deref,
    sync::{
        Arc, Mutex, OnceLock, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::time::timeout;

/// Names of buckets outside the root whose partition is remembered. Another name costs two more reads of the root.
const ROUTES_CACHED: usize = 65_536;

/// A partition that a caller can do without counts as down after this time, which allows for one member that hangs.
const DOWN_AFTER: Duration = Duration::from_secs(5);

/// The metadata behind the network. Cheap to clone.
///
/// A handle has a *chosen* partition, at first the root. That one gets whatever names no partition, and the ids of requests
/// are by its clock. Calls that concern hosts, such as heartbeats, are those of the root's [`GroupClient`].
#[derive(Clone)]
pub struct RemoteMeta {
    pub(super) all: Arc<Clients>,
    chosen: PartitionId,
}

pub(super) struct Clients {
    root: GroupClient,
    others: [OnceLock<GroupClient>; PartitionId::COUNT],
    /// Set when a partition has timed out, until it answers again.
    down: [AtomicBool; PartitionId::COUNT],
    /// The root's records as they were last read.
    records: ArcSwap<Partitions>,
    routes: Mutex<lru::LruCache<String, PartitionId>>,
}

impl Deref for RemoteMeta {
    type Target = GroupClient;

    fn deref(&self) -> &GroupClient {
        &self.all.root
    }
}

impl RemoteMeta {
    /// The metadata whose members are at `seeds`, at least one of them. Must be called within a runtime.
    pub fn start(tls: Tls, seeds: &[String], pool: BufferPool) -> Self {
        let (others, down, records) = Default::default();
        let (root, routes) = (GroupClient::start(tls, seeds, pool), Mutex::new(lru::LruCache::unbounded()));
        Self { all: Arc::new(Clients { root, others, down, records, routes }), chosen: PartitionId::ROOT }
    }

    /// Adds the root's member in this process to [`Self::local_members`].
    #[must_use]
    pub fn with_member(self, member: Option<MetaHandle>) -> Self {
        self.local.set(PartitionId::ROOT, member);
        self
    }

    /// The members in this process. Each is called without the network for as long as it is its group's only voter.
    pub fn local_members(&self) -> &PartitionMembers {
        &self.local
    }

    /// A handle with another chosen partition.
    #[must_use]
    pub fn partition(&self, chosen: PartitionId) -> Self {
        Self { all: self.all.clone(), chosen }
    }

    pub fn chosen(&self) -> PartitionId {
        self.chosen
    }

    /// The partitions as of the last [`Self::refresh`].
    pub fn known_partitions(&self) -> Arc<Partitions> {
        self.all.records.load_full()
    }

    /// Reads the root's topology and the list of partitions, and calls their members from then on.
    ///
    /// # Errors
    /// Like every call here: if no member of a partition that is needed answers in time.
    pub async fn refresh(&self) -> Result<Arc<Topology>, MetaError> {
        self.all.refresh().await
    }

    /// The chosen partition's topology. It is fetched only if it has changed.
    #[boxed(Sync)]
    pub async fn topology(&self) -> Result<Arc<Topology>, MetaError> {
        let topology = self.all.existing(self.chosen).await?.topology().await?;
        self.all.down(self.chosen).store(false, Ordering::Relaxed);
        Ok(topology)
    }

    pub(crate) async fn changed_buckets(&self, after: ChangeCursor) -> Result<BucketChanges, MetaError> {
        self.all.existing(self.chosen).await?.changed_buckets(after).await
    }

    /// The member of the chosen partition that runs in this process.
    pub(crate) fn local_member(&self) -> Option<Arc<MetaHandle>> {
        self.all.known(self.chosen)?.local_member()
    }

    /// The linearizable answer to a query.
    pub fn ask<Q: Question>(&self, query: Q) -> Reply<'_, Q::Answer> {
        Reply::new(self.answer(query.into()))
    }

    #[boxed(Sync)]
    pub(crate) async fn answer(&self, ask: Ask) -> Result<AnyAnswer, MetaError> {
        match ask.scope() {
            Scope::In(partition) => self.all.responsible(partition).await?.answer(ask).await,
            Scope::Chosen => self.all.existing(self.chosen).await?.answer(ask).await,
            Scope::Routed => {
                Router(&*self.all).answer(ask).expect("the router knows every routed query").await
            }
        }
    }

    /// See [`crate::Meta::seem_new`].
    pub(crate) async fn seem_new(&self, domain: DomainId, ids: &[ChunkId]) -> bool {
        let Some(client) = self.all.known(domain.partition()) else { return false };
        client.seem_new(domain, ids).await
    }

    /// See [`MetaHandle::submit`]. Requests that need steps in several partitions start when the future is polled, and keep
    /// only their order among themselves.
    pub fn submit(
        &self,
        requests: Vec<Request>,
    ) -> impl Future<Output = Result<Vec<Outcome>, MetaError>> + Send + use<> {
        let direct = |request: &Request| {
            let partition = request.command.scope().partition_or(self.chosen);
            (!needs_router(&request.command) && (request.id.is_none() || partition == self.chosen))
                .then_some(partition)
        };
        let partition = requests.iter().map(direct).reduce(|a, b| a.filter(|_| a == b)).flatten();
        match partition.and_then(|id| self.all.known(id)) {
            Some(client) => Either::Left(client.submit(requests)),
            None => Either::Right(self.clone().submit_in_turn(requests)),
        }
    }

    #[boxed(Sync)]
    async fn submit_in_turn(self, requests: Vec<Request>) -> Result<Vec<Outcome>, MetaError> {
        let mut outcomes = Vec::with_capacity(requests.len());
        for request in requests {
            outcomes.push(Router(&*self.all).run(self.chosen, request).await?);
        }
        Ok(outcomes)
    }
}

impl Clients {
    fn known(&self, id: PartitionId) -> Option<&GroupClient> {
        if id.is_root() { Some(&self.root) } else { self.others[id.number() as usize].get() }
    }

    fn down(&self, id: PartitionId) -> &AtomicBool {
        &self.down[id.number() as usize]
    }

    async fn find(&self, id: PartitionId) -> Result<Option<&GroupClient>, MetaError> {
        if self.known(id).is_none() {
            self.refresh().await?;
        }
        Ok(self.known(id))
    }

    async fn existing(&self, id: PartitionId) -> Result<&GroupClient, MetaError> {
        self.find(id).await?.ok_or_else(|| MetaError::Unreachable(format!("partition {id} is not running")))
    }

    /// A user can send an id of a partition that does not exist. The root then answers that there is no such thing.
    async fn responsible(&self, id: PartitionId) -> Result<&GroupClient, MetaError> {
        Ok(self.find(id).await?.unwrap_or(&self.root))
    }

    #[boxed(Sync)]
    async fn answer(&self, partition: PartitionId, ask: Ask) -> Result<AnyAnswer, MetaError> {
        self.responsible(partition).await?.answer(ask).await
    }

    #[boxed(Sync)]
    async fn refresh(&self) -> Result<Arc<Topology>, MetaError> {
        let topology = self.root.refresh().await?;
        if self.root.known_version() >= PARTITIONS {
            let records = self.root.ask(PartitionsNow {}).await?;
            for (id, record) in records.iter().filter(|(id, record)| !id.is_root() && record.is_running()) {
                let with_members = |client: &GroupClient| client.set_members(&record.enrolled, &self.root);
                with_members(self.others[id.number() as usize].get_or_init(|| {
                    let client = self.root.sibling(*id);
                    with_members(&client);
                    client
                }));
            }
            self.records.store(Arc::new(records));
        }
        Ok(topology)
    }

    /// Runs a call to a partition, unless that is down. Every host reads each topology twice a second, which ends that state.
    pub(super) async fn if_up<T>(
        &self,
        id: PartitionId,
        call: impl Future<Output = Result<T, MetaError>>,
    ) -> Result<Option<T>, MetaError> {
        if id.is_root() {
            return call.await.map(Some);
        }
        if self.down(id).load(Ordering::Relaxed) {
            return Ok(None);
        }
        match timeout(DOWN_AFTER, call).await {
            Ok(Ok(answer)) => Ok(Some(answer)),
            Ok(Err(error)) if !error.is_passing() => Err(error),
            Ok(Err(_)) | Err(_) => {
                self.down(id).store(true, Ordering::Relaxed);
                Ok(None)
            }
        }
    }
}

impl Groups for Clients {
    type Error = MetaError;

    fn ask<Q: Question>(&self, partition: PartitionId, query: Q) -> Call<'_, Q::Answer, MetaError> {
        Box::pin(Reply::new(self.answer(partition, query.into())))
    }

    fn ask_if_up<Q: Question>(
        &self,
        partition: PartitionId,
        query: Q,
    ) -> Call<'_, Option<Q::Answer>, MetaError> {
        Box::pin(self.if_up(partition, self.ask(partition, query)))
    }

    fn ask_directory<Q: Question<Answer: Default>>(&self, query: Q) -> Call<'_, Q::Answer, MetaError> {
        Box::pin(async move {
            if self.root.has_version(PARTITIONS).await? {
                self.root.ask(query).await
            } else {
                Ok(Default::default())
            }
        })
    }

    fn submit(&self, partition: PartitionId, mut request: Request) -> Call<'_, Outcome, MetaError> {
        Box::pin(async move {
            let client = self.existing(partition).await?;
            if let Some(id) = &mut request.id {
                *id = RequestId::new(
                    client.ask(HeaderNow {}).await?.map_or(0, |header| header.clock_ms),
                    rand::random(),
                );
            }
            client.submit(vec![request]).await?.pop().ok_or(MetaError::Stopped)
        })
    }

    fn step(&self, partition: PartitionId, command: Command) -> Call<'_, Outcome, MetaError> {
        Box::pin(outside_action(self.submit(partition, Request::idempotent(command))))
    }

    fn cached_route(&self, name: &str) -> PartitionId {
        self.routes.lock().unwrap_or_else(PoisonError::into_inner).get(name).copied().unwrap_or_default()
    }

    fn cache_route(&self, name: &str, partition: PartitionId) {
        let mut routes = self.routes.lock().unwrap_or_else(PoisonError::into_inner);
        if partition.is_root() {
            routes.pop(name);
        } else if routes.put(name.to_owned(), partition).is_none() && routes.len() > ROUTES_CACHED {
            routes.pop_lru();
        }
    }

    fn seems_partitioned(&self) -> bool {
        // A command that has just started knows nothing yet.
        !self.records.load().is_empty() || self.root.members().is_empty()
    }

    fn random(&self) -> u64 {
        rand::random()
    }
}
