//! A host whose zone has a member, but not the leader, reads from that member.
//!
//! Its answers are linearizable too. With three voters they take one round trip between the zones, and the leader's take two.

use super::{GroupClient, Inner};
use crate::partitions::wire;
use arc_swap::{ArcSwap, ArcSwapOption};
use bytes::Bytes;
use holdfast_core::{
    codec,
    ids::{ChunkId, DomainId, HostId},
};
use holdfast_meta_raft_machine::ask::{Ask, Deduplicates, Topology};
use holdfast_net::Remote;
use holdfast_proto::{self as proto, call::Method};
use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::Instant;

/// A member that takes longer is catching up or cut off. The leader is then asked in its place for [`REST`].
const PATIENCE: Duration = Duration::from_secs(1);
const REST: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct Nearby {
    /// The metadata hosts in this host's zone.
    pub hosts: ArcSwap<BTreeSet<HostId>>,
    failed_at: ArcSwapOption<Instant>,
}

impl Nearby {
    pub fn follow(&self, own: Option<HostId>, topology: &Topology) {
        let zone = own.and_then(|own| topology.host(own)).map(|host| &host.place.zone);
        let hosts = topology.members().filter(|(_, host)| Some(&host.place.zone) == zone);
        self.hosts.store(Arc::new(hosts.map(|(id, _)| id).collect()));
    }
}

impl Inner {
    /// The member to read from, if that is better than the leader.
    pub(super) fn nearby_member(&self) -> Option<Remote> {
        let (near, leader) = (self.nearby.hosts.load(), HostId(self.leader.load(Ordering::Relaxed)));
        let members = self.members.load();
        // Until a write is refused, a host may not know who leads.
        let may_be_far = !near.contains(&leader) && members.keys().any(|id| !near.contains(id));
        if !may_be_far || self.nearby.failed_at.load().as_ref().is_some_and(|at| at.elapsed() < REST) {
            return None;
        }
        let up: Vec<&Remote> =
            near.iter().filter_map(|id| members.get(id)).filter(|member| !member.is_down()).collect();
        up.get(self.reader.load(Ordering::Relaxed) % up.len().max(1)).copied().cloned()
    }

    /// The encoded answer of a [nearby member](Self::nearby_member). Without one, the caller asks the leader, and learns any error there.
    pub(super) async fn ask_nearby(&self, member: &Remote, query: Bytes, is_hint: bool) -> Option<Bytes> {
        let _place = self.calls.try_acquire().ok()?;
        let call = wire::wrap(self.partition, Method::Ask(proto::Ask { is_hint, is_nearby: true }));
        let answer = member.call(call, query, PATIENCE).await;
        if let Err(error) = &answer {
            self.nearby.failed_at.store(Some(Arc::new(Instant::now())));
            let _told_by_the_leader = self.learn(member, error);
        }
        answer.ok().map(|(_, bytes)| bytes)
    }
}

impl GroupClient {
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
