//! Tracks the journal heads of the spaces that clients follow. A task for each partition asks which buckets changed, and reads
//! only those.

use crate::identity_signals::IdentitySignals;
use holdfast_core::ids::{BucketId, PartitionId};
use holdfast_gateway_common::priority::spawn_shared;
use holdfast_meta_raft_machine::{ask::JournalHeads, changes::ChangeCursor};
use holdfast_meta_raft_server::{Meta, MetaError};
use holdfast_net_timers::next_tick;
use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::{
    sync::{Notify, watch},
    time::{Instant, sleep},
};

/// The shortest average time between two checks for changes. A gateway without a metadata member always polls at this rate.
const CHECK_PERIOD_MIN: Duration = Duration::from_millis(40);

/// The longest time between them, while the member in this process applies nothing.
const CHECK_PERIOD_MAX: Duration = Duration::from_millis(500);

/// Checks that can follow at once after a quiet time. Saving one file takes several entries, and only the last is news.
const CHECK_BURST: u32 = 4;

/// How often spaces are forgotten for which nobody waits any more.
const FORGET_EVERY: Duration = Duration::from_secs(5);

/// Spaces that are asked about at once.
const AT_ONCE: usize = 1000;

pub struct Heads {
    meta: Meta,
    followed: [Mutex<Followed>; PartitionId::COUNT],
    /// Wakes a partition's task when a space is newly followed.
    added: [Notify; PartitionId::COUNT],
    /// Kept current while any space is followed.
    pub identities: IdentitySignals,
}

#[derive(Default)]
struct Followed {
    /// `None` of a space that was not looked at yet.
    heads: HashMap<BucketId, watch::Sender<Option<u64>>>,
    /// Those that were not looked at yet.
    new: Vec<BucketId>,
    /// There is a task that looks.
    looks: bool,
}

impl Heads {
    pub fn new(meta: Meta) -> Self {
        Self {
            meta,
            followed: Default::default(),
            added: Default::default(),
            identities: IdentitySignals::default(),
        }
    }

    /// The number of the next record of a space's journal, and of the one after it when there is one. That of a space that is
    /// gone is none that anybody has heard of. The receiver also wakes when the bucket's settings or shares change.
    pub fn follow(self: &Arc<Self>, bucket: BucketId) -> watch::Receiver<Option<u64>> {
        let partition = bucket.partition();
        let mut followed = self.followed(partition);
        if let Some(head) = followed.heads.get(&bucket) {
            return head.subscribe();
        }
        let (head, receiver) = watch::channel(None);
        followed.heads.insert(bucket, head);
        followed.new.push(bucket);
        drop(followed);
        self.added[partition.number() as usize].notify_one();
        // The root's task also follows the identities.
        for id in [partition, PartitionId::ROOT] {
            if !std::mem::replace(&mut self.followed(id).looks, true) {
                spawn_shared(self.clone().look(id));
            }
        }
        receiver
    }

    fn followed(&self, partition: PartitionId) -> MutexGuard<'_, Followed> {
        self.followed[partition.number() as usize].lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Looks for as long as anybody waits.
    async fn look(self: Arc<Self>, partition: PartitionId) {
        let (mut seen, mut forgot) = (ChangeCursor::default(), Instant::now());
        // The cursor at which the identities were last checked, and the number of their last change.
        let (mut checked, mut identity_number) = (seen, None);
        let (mut is_failing, mut booked_until) = (false, Instant::now());
        loop {
            if forgot.elapsed() >= FORGET_EVERY {
                forgot = Instant::now();
                if !self.is_waited_for(partition) {
                    return;
                }
            }
            booked_until = booked_until.max(Instant::now()) + CHECK_PERIOD_MIN;
            let looked = self.look_once(partition, &mut seen).await;
            if let Err(error) = &looked {
                tracing::debug!(%error, "cannot check spaces for changes, will retry");
                // Watches have no timer. Their checks fail too, which tells devices that they are not up to date.
                if !is_failing {
                    for id in PartitionId::all().filter(|id| *id == partition || partition.is_root()) {
                        self.followed(id).heads.values().for_each(|head| head.send_modify(|_| {}));
                    }
                }
            }
            is_failing = looked.is_err();
            if partition.is_root() && checked != seen {
                match self.identities.catch_up(&self.meta, &mut identity_number).await {
                    // A member that refuses is too old for subscriptions.
                    Ok(()) | Err(MetaError::Refused(_)) => checked = seen,
                    Err(error) => tracing::debug!(%error, "cannot check users for changes, will retry"),
                }
            }
            if !is_failing {
                self.wait_for_news(partition, seen).await;
            }
            sleep(booked_until.duration_since(Instant::now() + CHECK_PERIOD_MIN * CHECK_BURST)).await;
        }
    }

    async fn wait_for_news(&self, partition: PartitionId, seen: ChangeCursor) {
        let meta = self.meta.partition(partition);
        tokio::select! {
            () = meta.until_changed(seen) => {}
            () = self.added[partition.number() as usize].notified() => {}
            () = next_tick(CHECK_PERIOD_MAX) => {}
        }
    }

    /// Forgets those for whom nobody waits. Whether there are others; if not, whoever comes starts another task.
    fn is_waited_for(&self, partition: PartitionId) -> bool {
        let mut followed = self.followed(partition);
        followed.heads.retain(|_, head| head.receiver_count() > 0);
        followed.looks = !followed.heads.is_empty()
            || (partition.is_root()
                && PartitionId::all().filter(|id| !id.is_root()).any(|id| self.followed(id).looks));
        followed.looks
    }

    /// Looks at the spaces that are new, or that changed since `seen`.
    async fn look_once(&self, partition: PartitionId, seen: &mut ChangeCursor) -> Result<(), MetaError> {
        let changes = self.meta.partition(partition).changed_buckets(*seen).await?;
        let due: Vec<BucketId> = {
            let mut followed = self.followed(partition);
            let new = std::mem::take(&mut followed.new);
            match changes.buckets {
                Some(changed) => {
                    changed.into_iter().filter(|id| followed.heads.contains_key(id)).chain(new).collect()
                }
                None => followed.heads.keys().copied().collect(),
            }
        };
        for some in due.chunks(AT_ONCE) {
            let heads = self
                .meta
                .ask(JournalHeads { buckets: some.to_vec() })
                .await
                .inspect_err(|_| *seen = ChangeCursor::default())?;
            let followed = self.followed(partition);
            for (bucket, next) in some.iter().zip(heads) {
                // Of a space that is gone, those who wait are told so when they look.
                let next = Some(next.unwrap_or(u64::MAX));
                if let Some(head) = followed.heads.get(bucket) {
                    head.send_replace(next);
                }
            }
        }
        *seen = changes.cursor;
        Ok(())
    }
}
