//! Looks at all partitions, for health reports and background jobs. A partition that is down holds up none of this.

use crate::{Meta, MetaError};
use futures::future::try_join_all;
use holdfast_boxed::boxed;
use holdfast_core::ids::{BucketId, DeviceId, PartitionId};
use holdfast_meta_raft_machine::{
    ask::{Question, Topology},
    changes::ChangeCursor,
    partitions::Partitions,
    records::Partition,
};
use holdfast_meta_raft_router::Groups;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

const ARCHIVE_POLLS: u32 = 100;
const ARCHIVE_POLL_PAUSE: Duration = Duration::from_millis(100);
const CLOCK_MARGIN_MS: u64 = 15 * 60_000;

/// A [`ChangeCursor`] for each partition.
#[derive(Debug, Clone, Default)]
pub struct ChangeCursors {
    positions: BTreeMap<PartitionId, ChangeCursor>,
    /// The partitions that answered last time. A full scan covers only these: the others report when they are back.
    pub up: Vec<PartitionId>,
}

/// The state of the partitions besides the root. It is empty in a cluster that has none.
#[derive(Debug, Clone, Default)]
pub struct Survey {
    pub records: Arc<Partitions>,
    /// Those that do not answer. Nothing is known of their placement groups and packs.
    pub silent: BTreeSet<PartitionId>,
    /// Devices whose state some partition has not copied yet, so it may still place shards there.
    pub unmirrored: BTreeSet<DeviceId>,
}

impl Meta {
    /// A handle with another [chosen](crate::RemoteMeta) partition. A local handle has only its own.
    #[must_use]
    pub fn partition(&self, id: PartitionId) -> Self {
        match self {
            Self::Local(_) => self.clone(),
            Self::Remote(remote) => Self::Remote(remote.partition(id)),
        }
    }

    /// The handle for a bucket's segments, uploads and counters.
    #[must_use]
    pub fn of(&self, bucket: BucketId) -> Self {
        self.partition(bucket.partition())
    }

    pub fn chosen(&self) -> PartitionId {
        match self {
            Self::Local(handle) => handle.partition(),
            Self::Remote(remote) => remote.chosen(),
        }
    }

    /// The partitions besides the root whose records satisfied `is_wanted` a moment ago.
    pub fn other_partitions(&self, is_wanted: fn(&Partition) -> bool) -> Vec<PartitionId> {
        let Self::Remote(remote) = self else { return Vec::new() };
        remote
            .known_partitions()
            .iter()
            .filter(|(id, record)| !id.is_root() && is_wanted(record))
            .map(|(id, _)| *id)
            .collect()
    }

    /// The answer of each ready partition besides the root, with `None` for one that is down.
    ///
    /// # Errors
    /// Like every call here: if the root does not answer, or a member refuses.
    pub async fn ask_others<Q: Question>(
        &self,
        query: Q,
    ) -> Result<Vec<(PartitionId, Option<Q::Answer>)>, MetaError> {
        let Self::Remote(remote) = self else { return Ok(Vec::new()) };
        let ids = self.other_partitions(Partition::is_ready);
        let calls: Vec<_> = ids.iter().map(|id| remote.all.ask_if_up(*id, query.clone())).collect();
        Ok(ids.into_iter().zip(try_join_all(calls).await?).collect())
    }

    /// One partition's part of a listing.
    pub async fn ask_in<Q: Question>(&self, id: PartitionId, query: Q) -> Result<Q::Answer, MetaError> {
        match self {
            Self::Local(handle) => handle.ask(query).await,
            Self::Remote(remote) => remote.all.ask(id, query).await,
        }
    }

    /// The answers of the root and of the other partitions that are up.
    pub async fn ask_each<Q: Question>(&self, query: Q) -> Result<Vec<Q::Answer>, MetaError> {
        let (first, others) = (self.ask(query.clone()).await?, self.ask_others(query).await?);
        Ok([first].into_iter().chain(others.into_iter().filter_map(|(_, answer)| answer)).collect())
    }

    /// Adds the placement groups of the other partitions to the root's `topology`. Its pools keep the root's groups alone.
    #[boxed]
    pub async fn survey(&self, topology: &mut Topology) -> Result<Survey, MetaError> {
        let Self::Remote(remote) = self else { return Ok(Survey::default()) };
        let mut survey = Survey { records: remote.known_partitions(), ..Survey::default() };
        let handles: Vec<_> =
            self.other_partitions(Partition::is_running).into_iter().map(|id| remote.partition(id)).collect();
        let calls: Vec<_> =
            handles.iter().map(|handle| remote.all.if_up(handle.chosen(), handle.topology())).collect();
        for (other, handle) in try_join_all(calls).await?.into_iter().zip(&handles) {
            let Some(other) = other else {
                survey.silent.insert(handle.chosen());
                continue;
            };
            let copies: BTreeMap<_, _> = other.devices.iter().map(|(id, device)| (id, device)).collect();
            let stale = topology.devices.iter().filter(|(id, device)| copies.get(id) != Some(&device));
            survey.unmirrored.extend(stale.map(|(id, _)| *id));
            topology.pgs.extend(other.pgs.iter().cloned());
            for (pool, layout) in &mut topology.layouts {
                layout.retired.extend(other.layout(*pool).retired.iter().cloned());
                layout.awaits_archive |= other.layout(*pool).awaits_archive;
            }
        }
        topology.pgs.sort_by_key(|(id, _)| *id);
        Ok(survey)
    }

    /// Waits until the root's archive has a change that was made at about `made_ms`, if other partitions exist. Their
    /// archives are independent, so a recovery could otherwise keep data and lose the key that encrypts it.
    /// Returns false if there are no other partitions, so that nothing was checked.
    #[boxed]
    pub async fn until_root_archived(&self, made_ms: u64) -> Result<bool, MetaError> {
        let Self::Remote(remote) = self else { return Ok(false) };
        if remote.known_partitions().is_empty() {
            return Ok(false);
        }
        let mut rounds = BTreeSet::new();
        for _ in 0..ARCHIVE_POLLS {
            let until_ms = remote.health().await?.archived_until_ms;
            rounds.insert(until_ms);
            // The third round that is seen began after this call did, whatever the clocks say.
            if until_ms > made_ms + CLOCK_MARGIN_MS || (rounds.len() > 2 && until_ms != 0) {
                return Ok(true);
            }
            tokio::time::sleep(ARCHIVE_POLL_PAUSE).await;
        }
        Err(MetaError::Unreachable("a new key is not in the metadata archive yet".to_owned()))
    }

    /// [`Self::changed_buckets`] for all partitions. One that is down reports its changes when it is back.
    #[boxed]
    pub async fn changed_anywhere(
        &self,
        after: &ChangeCursors,
    ) -> Result<(ChangeCursors, Option<Vec<BucketId>>), MetaError> {
        let (mut cursors, mut changed) = (after.clone(), Some(Vec::new()));
        cursors.up.clear();
        for id in [vec![PartitionId::ROOT], self.other_partitions(Partition::is_ready)].concat() {
            let (handle, cursor) = (self.partition(id), cursors.positions.entry(id).or_default());
            let changes = match self {
                Self::Local(_) => Some(handle.changed_buckets(*cursor).await?),
                Self::Remote(remote) => remote.all.if_up(id, handle.changed_buckets(*cursor)).await?,
            };
            if let Some(changes) = changes {
                *cursor = changes.cursor;
                cursors.up.push(id);
                changed = changed.zip(changes.buckets).map(|(known, more)| [known, more].concat());
            }
        }
        Ok((cursors, changed))
    }
}
