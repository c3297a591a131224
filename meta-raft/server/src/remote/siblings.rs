//! The clients of other partitions, which use the root's connections, and the spreading of lookups over members.

use super::{GroupClient, Inner, SILENT};
use crate::MetaError;
use holdfast_core::ids::{HostId, PartitionId};
use holdfast_net::{NetError, Remote};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering},
};

impl GroupClient {
    /// A client of another partition. `self` is the root's.
    pub(crate) fn sibling(&self, partition: PartitionId) -> Self {
        let client = Self::start_for(
            partition,
            self.inner.tls.clone(),
            &[],
            self.inner.pool.clone(),
            self.local.clone(),
        );
        for inner in [&self.inner, &client.inner] {
            inner.reader.store(usize::from(rand::random::<u16>()) + 1, Ordering::Relaxed);
        }
        client
    }

    /// Calls these hosts from now on.
    pub(crate) fn set_members(&self, hosts: &BTreeSet<HostId>, root: &Self) {
        let mut members = BTreeMap::clone(&root.inner.members.load());
        members.retain(|id, _| hosts.contains(id));
        self.inner.members.store(Arc::new(members));
        self.inner.nearby.hosts.store(root.inner.nearby.hosts.load_full());
        self.inner.version.fetch_max(root.known_version(), Ordering::AcqRel);
    }

    /// The cluster version as it was last read.
    pub(crate) fn known_version(&self) -> u32 {
        self.inner.version.load(Ordering::Acquire)
    }
}

impl Inner {
    /// The member for a batch of lookups. In a partitioned cluster each host keeps to a random one. A follower's answer is
    /// linearizable too, and costs the leader one message for many batches.
    pub(super) fn pick_reader(&self) -> Option<Remote> {
        let (reader, members) = (self.reader.load(Ordering::Relaxed), self.members.load());
        let is_silent = |remote: &Remote| {
            self.silent.load().get(remote.address()).is_some_and(|at| at.elapsed() < SILENT)
        };
        let chosen = members.values().nth(reader % members.len().max(1));
        chosen
            .filter(|remote| {
                reader > 0 && !self.nearby.is_avoided() && !remote.is_down() && !is_silent(remote)
            })
            .cloned()
            .or_else(|| self.pick())
    }

    pub(super) fn change_reader(&self) {
        if self.reader.load(Ordering::Relaxed) > 0 {
            self.reader.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(super) fn unreachable(&self, error: &NetError) -> MetaError {
        MetaError::Unreachable(match self.partition.is_root() {
            true => error.to_string(),
            false => format!("partition {} does not answer: {error}", self.partition),
        })
    }
}
