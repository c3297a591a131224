//! Small objects that arrive together share a pack.
//!
//! Each domain has packs of its own, and a task that fills them, so that a pool that is slow delays no other.
//!
//! Full packs are written at once, several at a time. Partial packs are written one at a time, and what arrives meanwhile
//! shares the next one. An idle system writes at once. A busy one waits briefly for the clients of the previous pack.

use crate::{
    engine::{EngineError, MIB, Shared},
    pack_io::{PLACEMENT_RETRIES, Written},
    pack_run::PackRun,
};
use bytes::Bytes;
use futures::{FutureExt, future::BoxFuture};
use holdfast_boxed::boxed;
use holdfast_core::{
    ids::{ChunkId, DomainId},
    limits::PACK_BYTES,
};
use holdfast_gateway_common::priority::spawn_shared;
use holdfast_gateway_object::PackBuilder;
use holdfast_meta_raft_machine::command::{Command, Outcome, Rejection, Request};
use holdfast_meta_raft_server::MetaError;
use holdfast_net::trace::{Span, SpanKind};
use holdfast_storage_node_store::WriteClass;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot},
    task::{JoinHandle, JoinSet},
    time::{Instant, sleep_until},
};

/// Full packs of a domain that are written at once.
const FULL_IN_FLIGHT: usize = 8;

/// A pack counts as full from this size: about one largest chunk below its capacity.
const FULL_BYTES: usize = PACK_BYTES - MIB - (4 << 10);

/// With fewer concurrent jobs than this, a partial pack does not wait for more.
const LINGER_FROM: usize = 4;

/// A partial pack waits for more jobs this many times as long as the previous write took, up to `LINGER_MAX`. That pack's
/// clients need a commit and two lookups before they are back.
const LINGER_WRITES: u32 = 2;
const LINGER_MAX: Duration = Duration::from_millis(20);

/// Packs of a domain that are durable and not registered yet, whose bytes are kept until they are.
const UNREGISTERED_MAX: usize = 16;

/// Jobs that wait; more wait at their senders, who hold memory budget for them.
const QUEUE: usize = 16;

/// Jobs that are looked at for the next pack.
const WAITING_MAX: usize = 512;

/// Chunks of one small object, of which none is larger than a pack.
struct Job {
    chunks: Vec<(ChunkId, Bytes)>,
    span: Span,
    /// Told when the chunks' registration is queued: what is submitted afterwards may lean on it.
    done: oneshot::Sender<Result<(), Arc<EngineError>>>,
}

impl Job {
    fn bytes(&self) -> usize {
        self.chunks.iter().map(|(_, plain)| plain.len()).sum()
    }
}

/// The way to the tasks that pack.
#[derive(Clone)]
pub struct Packer {
    shared: Arc<Shared>,
    /// One for each domain that something was stored in; there are as many domains as pools.
    queues: Arc<Mutex<BTreeMap<DomainId, mpsc::Sender<Job>>>>,
}

impl Packer {
    pub fn new(shared: Arc<Shared>) -> Self {
        Self { shared, queues: Arc::default() }
    }

    fn queue(&self, domain: DomainId) -> mpsc::Sender<Job> {
        let mut queues = self.queues.lock().unwrap_or_else(PoisonError::into_inner);
        let start = || {
            let (queue, jobs) = mpsc::channel(QUEUE);
            spawn_shared(run(self.shared.clone(), domain, jobs));
            queue
        };
        queues.entry(domain).or_insert_with(start).clone()
    }

    /// Stores the chunks of a small object; when this returns, their shards are durable and their registration queued.
    #[boxed]
    pub async fn store(
        &self,
        domain: DomainId,
        chunks: Vec<(ChunkId, Bytes)>,
    ) -> Result<(), Arc<EngineError>> {
        let (done, outcome) = oneshot::channel();
        let gone = || Arc::new(EngineError::ShuttingDown);
        let span = Span::child("shared pack", SpanKind::Internal);
        self.queue(domain).send(Job { chunks, span: span.handle(), done }).await.map_err(|_| gone())?;
        outcome.await.map_err(|_| gone())?
    }
}

async fn run(shared: Arc<Shared>, domain: DomainId, mut jobs: mpsc::Receiver<Job>) {
    let mut waiting: VecDeque<Job> = VecDeque::new();
    let (mut full, mut partial) = (JoinSet::new(), JoinSet::new());
    let unregistered = Arc::new(Semaphore::new(UNREGISTERED_MAX));
    // The next partial pack waits for this many jobs, or until this time.
    let (mut expected, mut linger_until) = (0, Instant::now());
    let mut open = true;
    while open || !waiting.is_empty() || !full.is_empty() || !partial.is_empty() {
        waiting.retain(|job| !job.done.is_closed());
        while full.len() < FULL_IN_FLIGHT && fills_a_pack(&waiting) {
            full.spawn(write(shared.clone(), domain, next_batch(&mut waiting), unregistered.clone()));
        }
        let can_start = partial.is_empty() && !waiting.is_empty();
        let lingers = can_start && waiting.len() < expected && Instant::now() < linger_until;
        if can_start && !lingers {
            let batch = next_batch(&mut waiting);
            let (count, began) = (batch.len(), Instant::now());
            partial.spawn(
                write(shared.clone(), domain, batch, unregistered.clone()).map(move |()| (count, began)),
            );
        }
        tokio::select! {
            // What waits here is bounded: whoever sent it may have gone, and its memory been given to others.
            job = jobs.recv(), if open && waiting.len() < WAITING_MAX => match job {
                Some(job) => {
                    waiting.push_back(job);
                    while waiting.len() < WAITING_MAX
                        && let Ok(job) = jobs.try_recv()
                    {
                        waiting.push_back(job);
                    }
                }
                None => open = false,
            },
            Some(_) = full.join_next() => {}
            Some(written) = partial.join_next() => {
                if let Ok((count, began)) = written {
                    expected = Some(count + waiting.len()).filter(|jobs| *jobs >= LINGER_FROM).unwrap_or(0);
                    linger_until = Instant::now() + (began.elapsed() * LINGER_WRITES).min(LINGER_MAX);
                }
            }
            () = sleep_until(linger_until), if lingers => {}
            else => {}
        }
    }
}

fn fills_a_pack(waiting: &VecDeque<Job>) -> bool {
    waiting.iter().map(Job::bytes).sum::<usize>() >= FULL_BYTES
}

/// Jobs that fit a pack.
fn next_batch(waiting: &mut VecDeque<Job>) -> Vec<Job> {
    let mut batch: Vec<Job> = Vec::new();
    let mut bytes = 0;
    while let Some(job) = waiting.front() {
        if bytes + job.bytes() > PACK_BYTES && !batch.is_empty() {
            break;
        }
        bytes += job.bytes();
        batch.extend(waiting.pop_front());
    }
    batch
}

async fn write(shared: Arc<Shared>, domain: DomainId, mut batch: Vec<Job>, unregistered: Arc<Semaphore>) {
    let span = Span::first_of(batch.iter_mut().map(|job| &mut job.span));
    let store = async |builder| {
        let place = unregistered.clone().acquire_owned().await.ok();
        span.handle().wrap(shared.store_pack(PackRun::single(), builder, domain, place)).await.map(drop)
    };
    let mut builder = PackBuilder::new(shared.buffers.take());
    let mut result = Ok(());
    for (id, plain) in batch.iter().flat_map(|job| &job.chunks) {
        if !builder.fits(plain.len()) {
            let full = std::mem::replace(&mut builder, PackBuilder::new(shared.buffers.take()));
            result = result.and(store(full).await);
        }
        builder.add(*id, plain);
    }
    result = result.and(store(builder).await);
    let result = result.map_err(Arc::new);
    for job in batch {
        // Nobody may be waiting any more: the client went away, and the chunks are collected in time.
        let _unheard = job.done.send(result.clone());
    }
}

/// The registration of a pack that is durable.
pub struct Registration(JoinHandle<Result<(), EngineError>>);

impl Registration {
    /// Waits until the metadata knows the pack.
    pub async fn ended(self) -> Result<(), EngineError> {
        self.0.await.map_err(|_| EngineError::ShuttingDown)?
    }
}

impl Shared {
    /// Makes a pack durable and queues its registration: what is submitted afterwards may lean on it.
    ///
    /// Where the pack's placement group has changed by then, the metadata refuses it, and it is written again: until that has
    /// ended its bytes stay, and so does `memory`.
    pub(crate) fn store_pack<'a>(
        self: &'a Arc<Self>,
        run: PackRun,
        builder: PackBuilder,
        domain: DomainId,
        memory: Option<OwnedSemaphorePermit>,
    ) -> BoxFuture<'a, Result<Registration, EngineError>> {
        Box::pin(async move {
            let pack = self.write_pack_of(run, builder, domain, WriteClass::User).await?;
            let outcome = self.submit_pack(&pack);
            let shared = self.clone();
            Ok(Registration(tokio::spawn(async move {
                let _memory = memory;
                let id = pack.id();
                let ended = shared.register(pack, outcome).await;
                if let Err(error) = &ended {
                    // Whoever leans on it is told that its chunks are gone.
                    tracing::warn!(pack = %id, %error, "cannot register pack in the metadata");
                }
                ended
            })))
        })
    }

    fn submit_pack(
        &self,
        pack: &Written,
    ) -> impl Future<Output = Result<Vec<Outcome>, MetaError>> + Send + use<> {
        let register =
            || self.meta.submit(vec![Request::idempotent(Command::RegisterPack(pack.registration()))]);
        let (sent, epoch) = ((!pack.is_old()).then(register), pack.epoch());
        async move {
            match sent {
                Some(answer) => answer.await,
                // It is written again.
                None => Ok(vec![Outcome::Rejected(Rejection::StaleEpoch { given: epoch, current: epoch })]),
            }
        }
    }

    /// Sees to it that the metadata knows a pack, of which `outcome` is the first answer.
    async fn register(
        self: &Arc<Self>,
        mut pack: Written,
        outcome: impl Future<Output = Result<Vec<Outcome>, MetaError>>,
    ) -> Result<(), EngineError> {
        let mut outcomes = outcome.await?;
        for _ in 0..PLACEMENT_RETRIES {
            if !matches!(
                outcomes.as_slice(),
                [Outcome::Rejected(Rejection::StaleEpoch { .. } | Rejection::NoSuchPg)]
            ) {
                break;
            }
            pack = self.write_again(pack).await?;
            outcomes = self.submit_pack(&pack).await?;
        }
        Ok(outcomes.pop().ok_or(MetaError::Stopped)?.accepted().map(drop)?)
    }
}
