//! Concurrent lookups share one call to the metadata service.
//!
//! A batch is what has queued while earlier calls were in flight, and what runnable tasks add at once. It is sent
//! after each of its lookups began, so the answers are linearizable. A batch is tried once. A lookup that gets no answer
//! from it is then sent alone, with the usual retries.

use super::{Inner, TRY, gather::gather};
use crate::partitions::wire;
use bytes::Bytes;
use futures::{StreamExt, stream};
use holdfast_core::codec;
use holdfast_meta_raft_machine::{
    ask::{Ask, Lookups},
    lookups::{BATCH_MAX, Lookup},
};
use holdfast_net::trace::Span;
use holdfast_proto::{self as proto, call::Method};
use std::sync::Arc;
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};

/// With two calls, the gateway prepares one batch while the member answers the other. More would make batches smaller.
const IN_FLIGHT: usize = 2;

/// Further lookups are sent alone, so that a long round trip does not limit the rate.
const QUEUE: usize = IN_FLIGHT * BATCH_MAX;

struct Job {
    lookup: Lookup,
    span: Span,
    answer: oneshot::Sender<Vec<u8>>,
}

/// The queue of lookups. Its task ends with the last clone.
#[derive(Clone)]
pub(super) struct Batcher(mpsc::Sender<Job>);

impl Batcher {
    pub(super) fn start(inner: Arc<Inner>) -> Self {
        let (queue, jobs) = mpsc::channel(QUEUE);
        let batches = stream::unfold(jobs, next_batch);
        tokio::spawn(batches.for_each_concurrent(IN_FLIGHT, move |batch| send(inner.clone(), batch)));
        Self(queue)
    }

    /// The encoded answer, or `None` if the query must be sent alone.
    pub(super) async fn ask(&self, ask: &Ask) -> Option<Vec<u8>> {
        let (lookup, (answer, answered)) = (Lookup::of(ask)?, oneshot::channel());
        self.0.try_send(Job { lookup, span: Span::current(), answer }).ok()?;
        // Long enough for a call ahead of this one to find that a member hangs.
        timeout(2 * TRY, answered).await.ok()?.ok()
    }
}

async fn next_batch(mut jobs: mpsc::Receiver<Job>) -> Option<(Vec<Job>, mpsc::Receiver<Job>)> {
    let mut batch = vec![jobs.recv().await?];
    gather(&jobs).await;
    batch.extend(std::iter::from_fn(|| jobs.try_recv().ok()).take(BATCH_MAX - 1));
    Some((batch, jobs))
}

async fn send(inner: Arc<Inner>, mut batch: Vec<Job>) {
    batch.retain(|job| !job.answer.is_closed());
    if batch.is_empty() {
        return;
    }
    let span = Span::first_of(batch.iter_mut().map(|job| &mut job.span));
    let (lookups, senders): (Vec<_>, Vec<_>) = batch.into_iter().map(|job| (job.lookup, job.answer)).unzip();
    let payload = Bytes::from(Ask::from(Lookups { lookups }).to_bytes());
    let Some(bytes) = span.wrap(call(&inner, payload)).await else { return };
    inner.retries.succeeded();
    let answers: Vec<Option<Vec<u8>>> = codec::decode("a metadata response", &bytes).unwrap_or_default();
    for (sender, answer) in senders.into_iter().zip(answers) {
        if let Some(answer) = answer {
            let _cancelled = sender.send(answer);
        }
    }
}

async fn call(inner: &Inner, payload: Bytes) -> Option<Bytes> {
    if let Some(member) = inner.nearby_reader() {
        return inner.ask_nearby(&member, payload, false).await;
    }
    let remote = inner.pick_reader()?;
    match remote.call(wire::wrap(inner.partition, Method::Ask(proto::Ask::default())), payload, TRY).await {
        Ok((_, bytes)) => Some(bytes),
        // If the member refuses the batch, each lookup learns the reason by itself.
        Err(error) => {
            inner.learn(&remote, &error);
            inner.change_reader();
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{GroupClient, remote::tests::tls};
    use futures::future::{BoxFuture, join_all};
    use holdfast_core::{
        buffer::BufferPool,
        ids::{ChunkId, DomainId},
        kv::MemStore,
        roles::Role,
    };
    use holdfast_meta_raft_machine::{ask::Deduplicates, cluster_version::BATCHED_LOOKUPS};
    use holdfast_net::{Answer, Caller, Handler, Listener, at_once, authority, serve};
    use holdfast_proto::{Done, Failure, failure::Code, reply};
    use std::sync::atomic::{AtomicUsize, Ordering};

    const LOOKUPS: usize = 20;

    struct Member {
        calls: AtomicUsize,
        knows_batches: bool,
    }

    impl Handler for Member {
        fn call(&self, _: Caller, _: Method, payload: Bytes) -> BoxFuture<'static, Answer> {
            self.calls.fetch_add(1, Ordering::SeqCst);
            let ask = Ask::from_bytes(&payload).expect("a query");
            if matches!(ask, Ask::Lookups(_)) && !self.knows_batches {
                return at_once(Err(Failure::new(Code::BadRequest, "unknown query")));
            }
            let answer = ask.answer(&MemStore::default()).expect("memory reads");
            at_once(Ok((reply::Result::Done(Done {}), Bytes::from(answer))))
        }
    }

    /// Makes concurrent lookups, checks that each gets its own answer, and counts the calls.
    async fn calls(version: u32, knows_batches: bool) -> usize {
        let authority = authority::make("c").expect("an authority");
        let listener = Listener::bind(([127, 0, 0, 1], 0).into(), tls(&authority, 1, Role::Meta)).await;
        let listener = listener.expect("a listener");
        let seeds = [listener.address().expect("an address").to_string()];
        let member = Arc::new(Member { calls: AtomicUsize::new(0), knows_batches });
        tokio::spawn(serve(listener, member.clone(), BufferPool::new(0)));
        let meta = GroupClient::start(tls(&authority, 9, Role::Gateway), &seeds, BufferPool::new(0));
        meta.inner.version.store(version, Ordering::Release);
        let query =
            |chunks: usize| Deduplicates { domain: DomainId(1), ids: vec![ChunkId::of(b"chunk"); chunks] };
        let answers = join_all((0..LOOKUPS).map(|chunks| meta.ask(query(chunks)))).await;
        for (chunks, answer) in answers.into_iter().enumerate() {
            assert_eq!(answer.expect("an answer"), vec![false; chunks]);
        }
        member.calls.load(Ordering::SeqCst)
    }

    #[tokio::test]
    async fn concurrent_lookups_share_a_call() {
        assert_eq!(calls(BATCHED_LOOKUPS, true).await, 1);
    }

    #[tokio::test]
    async fn an_older_cluster_gets_no_batches() {
        assert_eq!(calls(BATCHED_LOOKUPS - 1, false).await, LOOKUPS);
    }

    #[tokio::test]
    async fn the_lookups_of_a_failed_batch_are_sent_alone() {
        assert_eq!(calls(BATCHED_LOOKUPS, false).await, 1 + LOOKUPS);
    }
}
