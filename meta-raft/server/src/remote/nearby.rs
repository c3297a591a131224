//! A host whose zone has a member, but not the leader, reads from that member.
//!
//! Its answers are linearizable too. With three voters they take one round trip between the zones, and the leader's take two.
//! A member with a slow disk or a backlog can take longer than the leader, so the two are compared regularly.

use super::{GroupClient, Inner};
use crate::partitions::wire;
use arc_swap::{ArcSwap, ArcSwapOption};
use bytes::Bytes;
use holdfast_core::{
    codec,
    ids::{ChunkId, DomainId, HostId},
};
use holdfast_meta_raft_machine::ask::{Ask, Deduplicates, HeaderNow, Topology};
use holdfast_net::Remote;
use holdfast_proto::{self as proto, call::Method};
use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::Instant;

/// A member that takes longer is catching up or cut off.
const PATIENCE: Duration = Duration::from_secs(1);

/// How long reads avoid a member that has failed or lagged. It spans several comparisons, because a member that stalls
/// only some of the time passes single ones.
const REST: Duration = Duration::from_secs(30);

const COMPARE_EVERY: Duration = Duration::from_secs(5);

/// A member lags if its read takes this much longer than the leader's. With five voters, the two take equally long.
const LAG_MAX: Duration = Duration::from_millis(25);

#[derive(Default)]
pub(super) struct Nearby {
    /// The metadata hosts in this host's zone.
    pub hosts: ArcSwap<BTreeSet<HostId>>,
    failed_at: ArcSwapOption<Instant>,
    lagged_at: ArcSwapOption<Instant>,
    compared_at: ArcSwapOption<Instant>,
}

fn is_within(time: &ArcSwapOption<Instant>, period: Duration) -> bool {
    time.load().as_ref().is_some_and(|at| at.elapsed() < period)
}

fn set_to_now(time: &ArcSwapOption<Instant>) {
    time.store(Some(Arc::new(Instant::now())));
}

impl Nearby {
    fn is_resting(&self) -> bool {
        is_within(&self.failed_at, REST)
    }

    /// Whether reads must not go to the member in this host's zone.
    pub fn is_avoided(&self) -> bool {
        is_within(&self.lagged_at, REST) || self.is_resting()
    }

    pub fn follow(&self, own: Option<HostId>, topology: &Topology) {
        let zone = own.and_then(|own| topology.host(own)).map(|host| &host.place.zone);
        let hosts = topology.members().filter(|(_, host)| Some(&host.place.zone) == zone);
        self.hosts.store(Arc::new(hosts.map(|(id, _)| id).collect()));
    }
}

impl Inner {
    /// The member to read from, if that is better than the leader.
    pub(super) fn nearby_reader(&self) -> Option<Remote> {
        self.nearby_member().filter(|_| !self.nearby.is_avoided())
    }

    /// The member in this host's zone, if the leader may be in another. It answers hints at once even while it lags.
    fn nearby_member(&self) -> Option<Remote> {
        let (near, leader) = (self.nearby.hosts.load(), HostId(self.leader.load(Ordering::Relaxed)));
        let members = self.members.load();
        // Until a write is refused, a host may not know who leads.
        let may_be_far = !near.contains(&leader) && members.keys().any(|id| !near.contains(id));
        if !may_be_far || self.nearby.is_resting() {
            return None;
        }
        let up: Vec<&Remote> =
            near.iter().filter_map(|id| members.get(id)).filter(|member| !member.is_down()).collect();
        up.get(self.reader.load(Ordering::Relaxed) % up.len().max(1)).copied().cloned()
    }

    /// The encoded answer of a nearby member. Without one, the caller asks the leader, and learns any error there.
    pub(super) async fn ask_nearby(&self, member: &Remote, query: Bytes, is_hint: bool) -> Option<Bytes> {
        let _place = self.calls.try_acquire().ok()?;
        let call = wire::wrap(self.partition, Method::Ask(proto::Ask { is_hint, is_nearby: true }));
        let answer = member.call(call, query, PATIENCE).await;
        if let Err(error) = &answer {
            set_to_now(&self.nearby.failed_at);
            let _told_by_the_leader = self.learn(member, error);
        }
        answer.ok().map(|(_, bytes)| bytes)
    }

    /// The time that `member` takes for the smallest linearizable read.
    async fn read_time(&self, member: &Remote) -> Option<Duration> {
        let (began, call) = (Instant::now(), wire::wrap(self.partition, Method::Ask(proto::Ask::default())));
        member.call(call, Ask::from(HeaderNow {}).to_bytes().into(), PATIENCE).await.ok()?;
        Some(began.elapsed())
    }

    /// The leader, or any member in another zone while the leader is not known.
    fn distant_member(&self) -> Option<(HostId, Remote)> {
        let (near, members) = (self.nearby.hosts.load(), self.members.load());
        let leader = members.get_key_value(&HostId(self.leader.load(Ordering::Relaxed)));
        let found =
            leader.or_else(|| members.iter().find(|(id, member)| !near.contains(id) && !member.is_down()));
        found.map(|(id, member)| (*id, member.clone()))
    }

    async fn compare_with_leader(&self) {
        let Some((member, (id, distant))) = self.nearby_member().zip(self.distant_member()) else { return };
        let (near, far) = tokio::join!(self.read_time(&member), self.read_time(&distant));
        if far.is_some_and(|far| near.is_none_or(|near| near > far + LAG_MAX)) {
            // Calls go to the presumed leader. If that is a follower, it answers reads and redirects the first write.
            let _is_known = self.leader.compare_exchange(0, id.0, Ordering::Relaxed, Ordering::Relaxed);
            set_to_now(&self.nearby.lagged_at);
        }
    }
}

impl GroupClient {
    /// Finds out in the background whether the nearby member lags, unless that was done recently.
    pub(super) fn watch_nearby_member(&self) {
        let compared_at = &self.inner.nearby.compared_at;
        if !is_within(compared_at, COMPARE_EVERY) {
            set_to_now(compared_at);
            let inner = self.inner.clone();
            tokio::spawn(async move { inner.compare_with_leader().await });
        }
    }

    /// See [`crate::Meta::seem_new`].
    pub(crate) async fn seem_new(&self, domain: DomainId, ids: &[ChunkId]) -> bool {
        let Some(member) = self.inner.nearby_member().filter(|_| self.only_voter().is_none()) else {
            return false;
        };
        let query = Ask::from(Deduplicates { domain, ids: ids.to_vec() }).to_bytes();
        let answer = self.inner.ask_nearby(&member, query.into(), true).await;
        let known = answer.and_then(|bytes| codec::decode::<Vec<bool>>("a metadata response", &bytes).ok());
        known.is_some_and(|known| !known.contains(&true))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::remote::tests::tls;
    use futures::future::BoxFuture;
    use holdfast_core::{buffer::BufferPool, kv::MemStore, roles::Role};
    use holdfast_meta_raft_machine::cluster_version::BATCHED_LOOKUPS;
    use holdfast_net::{Answer, Caller, Handler, Listener, Target, authority, serve};
    use holdfast_proto::{Done, reply};
    use std::{collections::BTreeMap, sync::atomic::AtomicU64};

    #[derive(Default)]
    struct Member {
        calls: AtomicU64,
        delay_ms: AtomicU64,
    }

    impl Handler for Member {
        fn call(&self, _: Caller, _: Method, payload: Bytes) -> BoxFuture<'static, Answer> {
            self.calls.fetch_add(1, Ordering::SeqCst);
            let answer = Ask::from_bytes(&payload).expect("a query").answer(&MemStore::default());
            let delay = Duration::from_millis(self.delay_ms.load(Ordering::SeqCst));
            Box::pin(async move {
                tokio::time::sleep(delay).await;
                Ok((reply::Result::Done(Done {}), Bytes::from(answer.expect("memory reads"))))
            })
        }
    }

    #[tokio::test]
    async fn reads_leave_a_lagging_member_and_return_to_it_and_hints_stay() {
        let (authority, pool) = (authority::make("c").expect("an authority"), BufferPool::new(0));
        let (own, mut remotes) = (tls(&authority, 9, Role::Gateway), BTreeMap::new());
        let [leader, near] = [(); 2].map(|()| Arc::new(Member::default()));
        for (id, member) in [(1, &near), (2, &leader)] {
            let listener = Listener::bind(([127, 0, 0, 1], 0).into(), tls(&authority, id, Role::Meta)).await;
            let listener = listener.expect("a listener");
            let address = listener.address().expect("an address").to_string();
            remotes.insert(
                HostId(id),
                Remote::new(own.clone(), Target::Host(HostId(id)), address, pool.clone()),
            );
            tokio::spawn(serve(listener, member.clone(), pool.clone()));
        }
        let meta = GroupClient::start(own, &[], pool);
        meta.inner.members.store(Arc::new(remotes));
        meta.inner.version.store(BATCHED_LOOKUPS, Ordering::Relaxed);
        meta.inner.nearby.hosts.store(Arc::new(BTreeSet::from([HostId(1)])));
        // The host does not know the leader, and its random choice for lookups is the nearby member too.
        meta.inner.reader.store(2, Ordering::Relaxed);

        // One good comparison does not bring the reads back before the rest is over.
        for (delays_ms, has_rested, expected) in
            [([0, 500], false, [2, 1]), ([500, 0], false, [2, 1]), ([500, 0], true, [0, 3])]
        {
            if has_rested {
                meta.inner.nearby.lagged_at.store(Instant::now().checked_sub(REST).map(Arc::new));
            }
            leader.delay_ms.store(delays_ms[0], Ordering::SeqCst);
            near.delay_ms.store(delays_ms[1], Ordering::SeqCst);
            meta.inner.compare_with_leader().await;
            for member in [&leader, &near] {
                member.delay_ms.store(0, Ordering::SeqCst);
                member.calls.store(0, Ordering::SeqCst);
            }
            let (domain, ids) = (DomainId(1), vec![ChunkId::of(b"chunk")]);
            meta.ask(HeaderNow {}).await.expect("a single read");
            assert!(meta.seem_new(domain, &ids).await);
            meta.ask(Deduplicates { domain, ids }).await.expect("a batched read");
            assert_eq!([&leader, &near].map(|member| member.calls.load(Ordering::SeqCst)), expected);
        }
        set_to_now(&meta.inner.nearby.failed_at);
        meta.inner.compare_with_leader().await;
        let reader = meta.inner.pick_reader().expect("a member");
        assert_eq!(
            reader.address(),
            meta.inner.members.load()[&HostId(2)].address(),
            "a failed member rests"
        );
    }
}
